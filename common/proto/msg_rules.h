/* SPDX-License-Identifier: Apache-2.0 */
/**
 * For writing the rules of a message body, which msg_check applies before encoding and after decoding. Only proto/
 * includes this. The rules of a body stand in msg_check.c or beside its codec.
 */
#ifndef KV_PROTO_MSG_RULES_H
#define KV_PROTO_MSG_RULES_H

#include "proto/msg.h"

/* One function for every body in proto/opcodes.h. Pure; returns KV_OK, KV_INVALID or KV_TOO_LARGE. */
#define BODY_CHECK_DECLARE(name, member, ...) enum kv_status body_check_##member(const struct msg *m);
MSG_BODIES(BODY_CHECK_DECLARE)

/** Leaves the calling function with a status other than KV_OK. */
#define CHECK(expr)                                                                                                \
	do {                                                                                                       \
		enum kv_status checked_ = (expr);                                                                  \
		if (checked_ != KV_OK)                                                                             \
			return checked_;                                                                           \
	} while (0)

static inline enum kv_status valid(bool holds) { return holds ? KV_OK : KV_INVALID; }

static inline enum kv_status at_most(uint64_t number, uint64_t max) { return number <= max ? KV_OK : KV_TOO_LARGE; }

static inline enum kv_status check_key(struct slice key)
{
	CHECK(valid(key.size > 0));
	return at_most(key.size, KEY_SIZE_MAX);
}

#endif
