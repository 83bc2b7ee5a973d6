/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Names for what `raw`, `if_present` and `keys_only` mean in each request. Released nodes read those fields, so the meanings cannot move
 * (peer.proto lists them). A new meaning gets a field of its own. Where `keys_only` just leaves out values, it needs no other name.
 *
 * Pure; any thread. M is a request whose opcode is set.
 */
#ifndef KV_PROTO_REQUEST_FLAGS_H
#define KV_PROTO_REQUEST_FLAGS_H

#include "proto/msg.h"

/** A scan lists all that one replica stores, with tombstones, expired values and weak copies. */
static inline bool request_lists_copies(const struct msg *m)
{
	return opcode_has(m->opcode, HAS_PAGE) && m->request.raw;
}

static inline void request_set_lists_copies(struct msg *m, bool lists)
{
	KV_ASSERT(m->opcode == OP_SCAN || !lists);
	m->request.raw = lists;
}

/** A forwarded GET includes the receiver's copy in its quorum, and reports the fence and an expiry (replication/feed/key_read.h). */
static inline void request_set_for_feed(struct msg *m, bool for_feed)
{
	KV_ASSERT(m->opcode == OP_GET && m->request.forwarded);
	m->request.raw = for_feed;
}

/** A forwarded PUT or DEL with ACKS_ANY comes from the node that has held it (replication/held/landing.h). */
static inline bool request_was_held(const struct msg_request *r)
{
	return r->forwarded && r->acks == ACKS_ANY && r->raw;
}

static inline void request_set_was_held(struct msg_request *r, bool was_held)
{
	KV_ASSERT(r->acks == ACKS_ANY);
	r->raw = was_held;
}

/** Such a write concerns a shared value, so the rule for logouts applies (replication/model/derived.h). */
static inline void request_set_is_shared(struct msg_request *r, bool is_shared)
{
	KV_ASSERT(request_was_held(r));
	r->if_present = is_shared;
}

/** A REWRITE ends with KV_CONFLICT at the first sign of a rival. */
static inline void request_set_defers(struct msg *m, bool defers)
{
	KV_ASSERT(m->opcode == OP_REWRITE || !defers);
	m->request.raw = defers;
}

/** A TXN reports no value of the keys that it only checks (steps_spare_values). */
static inline bool request_validates(const struct msg *m)
{
	return m->opcode == OP_TXN && m->request.range.keys_only;
}

static inline void request_set_validates(struct msg *m, bool validates)
{
	KV_ASSERT(m->opcode == OP_TXN);
	m->request.range.keys_only = validates;
}

#endif
