/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the opcode table (opcodes.h) says about one request: its keys, whether it writes, its size and its routing key.
 * Access checks, rate limits, admission and routing ask here, so none of them needs a branch for a new opcode.
 *
 * Pure; any thread. M is a request with any opcode and has passed msg_check. Results borrow from it.
 */
#ifndef KV_PROTO_REQUEST_FACTS_H
#define KV_PROTO_REQUEST_FACTS_H

#include "proto/msg.h"

/** A key that a request touches, or the prefix of the keys that a page may hold. */
struct request_key {
	uint32_t bucket;
	struct slice key;
	uint32_t access;  /* ACCESS_*. A write whose outcome or reply depends on the stored value also reads. */
	bool all_buckets; /* of a page; `bucket` is ignored */
};

/** True if M is a read that `replies` can apply to. The level available decides by itself how many replicas it reads. */
static inline bool request_takes_replies(const struct msg *m)
{
	const struct msg_request *r = &m->request;
	if (m->opcode != OP_GET && m->opcode != OP_RANGE && m->opcode != OP_SCAN)
		return false;

	return r->level <= LEVEL_EVENTUAL && !r->available && !r->raw;
}

/** How many replicas the operation M has to read. REPLIES_DEFAULT: its level decides. */
static inline enum msg_replies request_replies(const struct msg *m)
{
	const struct msg_request *r = &m->request;
	enum msg_replies named =
		r->replies != REPLIES_DEFAULT && request_takes_replies(m) ? r->replies : REPLIES_DEFAULT;

	/* Nodes ask each other with `acks`, which every release understands in these two requests. */
	if (r->acks == ACKS_DEFAULT || r->level == LEVEL_STRONG || (m->opcode != OP_GET && m->opcode != OP_RANGE))
		return named;
	if (r->acks == ACKS_ALL)
		return REPLIES_ALL;
	return r->acks == ACKS_MAJORITY && !replies_are_several(named) ? REPLIES_MAJORITY : named;
}

/** True if the operation M waits for a majority in its region. */
static inline bool request_is_local(const struct msg *m)
{
	const struct msg_request *r = &m->request;
	if (r->acks == ACKS_LOCAL && (m->opcode == OP_PUT || m->opcode == OP_DEL))
		return request_level(m) != LEVEL_STRONG;

	return r->replies == REPLIES_LOCAL && request_replies(m) == REPLIES_LOCAL;
}

/** True if a request may have failed with RESULT for lack of a quorum. */
static inline bool result_may_lack_quorum(const struct msg_result *result)
{
	return result->status == KV_UNAVAILABLE ||
	       (!result->busy && (result->status == KV_DEADLINE || result->status == KV_IN_DOUBT));
}

static inline uint32_t request_key_count(const struct msg *m)
{
	uint32_t traits = opcode_row(m->opcode).traits;
	return traits & HAS_STEPS ? m->request.txn.count : traits & (HAS_KEY | HAS_PAGE) || m->opcode == OP_EXPLAIN;
}

static inline uint32_t request_write_access(const struct msg_request *r, uint32_t traits)
{
	bool reads = traits & IS_STRONG || r->has_expected || r->has_expected_hash || r->if_present ||
		     r->fence != 0 || r->update.want_old || r->update.if_match;
	return reads ? ACCESS_ALL : ACCESS_WRITE;
}

static inline uint32_t request_step_access(const struct msg_txn *txn, uint32_t index)
{
	bool is_copied = index + 1 < txn->count && txn->steps[index + 1].copies;
	if (txn->steps[index].kind != STEP_UPDATE)
		return ACCESS_READ;
	return txn_step_is_blind(&txn->steps[index]) && !is_copied ? ACCESS_WRITE : ACCESS_ALL;
}

/** INDEX is below request_key_count. */
static inline struct request_key request_key_at(const struct msg *m, uint32_t index)
{
	const struct opcode_row row = opcode_row(m->opcode);
	const struct msg_request *r = &m->request;
	if (row.traits & HAS_KEY) {
		uint32_t access = row.permission == PERMIT_READ ? ACCESS_READ : request_write_access(r, row.traits);
		return (struct request_key){r->bucket, r->key, .access = access};
	}
	if (row.traits & HAS_STEPS)
		return (struct request_key){r->txn.steps[index].bucket, r->txn.steps[index].key,
					    .access = request_step_access(&r->txn, index)};
	if (m->opcode == OP_EXPLAIN)
		return (struct request_key){m->explain.bucket, m->explain.key, .access = ACCESS_READ};
	bool has_key = m->opcode == OP_LEDGER && r->key.size > 0; /* other pages ignore that field */
	return (struct request_key){r->bucket, has_key ? r->key : r->prefix, ACCESS_READ, r->all_buckets};
}

/** True if M may change a value. */
static inline bool request_writes(const struct msg *m)
{
	return opcode_has(m->opcode, IS_WRITE) || (opcode_has(m->opcode, HAS_STEPS) && txn_writes(&m->request.txn));
}

/** The bytes of R's keys and values. */
static inline size_t request_size(const struct msg_request *r)
{
	return r->key.size + r->value.size + txn_size(&r->txn);
}

/** The memory that the request of RESULT has lacked (replication/core/room.h); 0 if that is not why it has ended. */
static inline uint32_t result_lacked_size(const struct msg_result *result)
{
	return result->status == KV_OVERLOADED && !result->in_doubt ? result->value_size : 0;
}

/** What the default deadline grows by for R, whose value or transaction may be large. 0 for a small one. */
static inline uint32_t request_extra_ms(const struct msg_request *r)
{
	return txn_extra_ms(&r->txn) + (uint32_t)(r->value.size / TXN_BYTES_PER_SEC) * 1000u;
}

/** The key whose partition serves M, which has ROUTE_KEY. */
static inline struct slice request_routing_key(const struct msg *m)
{
	if (opcode_has(m->opcode, HAS_STEPS))
		return m->request.txn.steps[0].key;
	return m->opcode == OP_EXPLAIN ? m->explain.key : m->request.key;
}

/*
 * The direct window of a strong write begins at its t0. Within it, a first try need not look for other tries, so a put takes one round. In
 * return, a retry waits for its end. A write may name a short window, and then fails over sooner.
 */
#define DIRECT_WINDOW_MS       300u
#define DIRECT_WINDOW_SHORT_MS 60u

static inline uint32_t direct_window_ms(const struct msg_request *r)
{
	return r->window_ms > 0 ? MIN(r->window_ms, DIRECT_WINDOW_MS) : DIRECT_WINDOW_MS;
}

#endif
