/* SPDX-License-Identifier: Apache-2.0 */
/** How a write of one key asks the quota of its bucket for room (bucket/quota.h). op_answer gives the reservation back. */
#ifndef KV_REPLICATION_OP_RESERVATION_H
#define KV_REPLICATION_OP_RESERVATION_H

#include "replication/op/op.h"
#include "schema/stored.h"

#define QUOTA_FULL_TEXT "the bucket has reached its quota; delete keys, or raise it with 'kvctl bucket set'"

/** What the key of OP counts in its bucket, if it EXISTS with a value of VALUE_SIZE bytes. */
static inline int64_t op_key_bytes(const struct op *op, bool exists, size_t value_size)
{
	return exists ? (int64_t)(op->key->size + value_size) : 0;
}

/** The same after OP, a PUT or a DEL. */
static inline int64_t op_put_bytes(const struct op *op)
{
	return op_key_bytes(op, op->opcode != OP_DEL, blob_slice(op->write.value).size);
}

/** True if OP may make its bucket grow by BYTES. It replaces an earlier reservation of OP. A full bucket takes the head of a deletion list. */
MUST_USE static inline bool op_reserve(struct node_core *core, struct op *op, int64_t bytes)
{
	return !core->hooks.reserve ||
	       stored_rules_of_key(op->bucket, blob_slice(op->key))->quota == ON_QUOTA_ADMIT ||
	       core->hooks.reserve(core, op->bucket, bytes, &op->reserved);
}

static inline void op_unreserve(struct node_core *core, struct op *op)
{
	if (op->reserved != 0 && core->hooks.reserve)
		core->hooks.reserve(core, op->bucket, 0, &op->reserved);
}

#endif
