/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The bodies and size limits of an opcode, from the table in proto/opcodes.h. Stateless; any thread.
 */
#ifndef KV_PROTO_OPCODE_H
#define KV_PROTO_OPCODE_H

#include "proto/msg.h"

/** Total: any number gives an answer. */
enum msg_body opcode_body(uint16_t opcode, bool reply);

/** True for client opcodes that are answered with a page of items, of one partition on the node asked. */
static inline bool opcode_has_page(uint16_t op) { return opcode_has(op, HAS_PAGE); }

/** True for opcodes whose meta part may have META_SIZE_ADMIN_MAX bytes. */
static inline bool opcode_is_admin_sized(uint16_t op)
{
	return opcode_has(op, HAS_LARGE_META) || opcode_has_page(op) || op >> 8 == 3 || op >> 8 == 5;
}

/** The largest meta part that any receiver reads. Its limits may be lower. */
static inline uint32_t opcode_meta_max(uint16_t op)
{
	return op == OP_TXN ? META_SIZE_TXN_MAX : META_SIZE_ADMIN_MAX;
}

/** Largest value section: PAGE_SIZE_MAX where it is a page of keys or records between nodes, else VALUE_SIZE_MAX. */
static inline uint32_t opcode_value_max(uint16_t op)
{
	return opcode_has(op, HAS_BULK) ? PAGE_SIZE_MAX : VALUE_SIZE_MAX;
}

#endif
