/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Intents: the locks that transactions leave in the records of their keys (docs/internals/transactions.md).
 *
 * A locked record has record.intent set. Its value is the committed value followed by INTENT_SIZE bytes that name the
 * holder, and its origin stays that of the committed value. To the register it is an ordinary value that never expires,
 * so it is replicated, repaired and moved like any other, and never purged.
 *
 * Whatever shows a record to a client goes through record_committed. The holder may have committed already, which only
 * its transaction record tells (txn_record.h).
 *
 * Pure; results point into the arguments.
 */
#ifndef KV_REPLICATION_INTENT_H
#define KV_REPLICATION_INTENT_H

#include "base/bytes.h"
#include "replication/model/record.h"
#include "schema/hidden_key.h"

/** One attempt of a transaction. */
struct txn_name {
	struct request_id rid;
	hlc_t t0; /* its age */
	struct version attempt;
};

/**
 * Set in the ID of an attempt whose record serves one attempt after the other (txn/private_record.h). A higher attempt replaces
 * whatever such a record holds.
 */
#define ATTEMPT_REUSES (UINT64_C(1) << 47)

/** A cancellation has all bits, and is no attempt of a node. */
static inline bool attempt_reuses(struct version attempt)
{
	return (attempt.id & ATTEMPT_REUSES) && version_node(attempt) != VERSION_NODE_CLIENT;
}

/** Set in `tries` by a flush or a sweep, whose locks a nearly full disk accepts. */
#define INTENT_UPKEEP (UINT32_C(1) << 31)

/** Set in `tries` if the key is absent and no step of the holder can create it. Such a key needs no index row. */
#define INTENT_STAYS_ABSENT (UINT32_C(1) << 30)

/** Set in `tries` by a node of 0.11.0 whose transaction takes effect before its decision. */
#define INTENT_EARLY (UINT32_C(1) << 29)

struct intent {
	struct txn_name holder;
	uint32_t tries;         /* earlier attempts that were aborted */
	struct version version; /* of the ballot that locked the key; the key's version if the holder writes it */
	uint64_t fence;         /* of the key */
	uint64_t expires_ms;    /* of the committed value */
	uint64_t value_hash;    /* the same */
};

void intent_encode(const struct intent *intent, uint8_t bytes[INTENT_SIZE]);

/** Reads the intent at the end of VALUE, which has at least INTENT_SIZE bytes. */
struct intent intent_decode(struct slice value);

/**
 * REC without its lock, if it has one: a tombstone if the key is absent. Where REC's value is not at hand, the result has
 * the right size, but neither expiry nor hash.
 */
struct record record_committed(const struct record *rec);

/** The size of the committed value, where REC's own has VALUE_SIZE bytes. */
static inline uint32_t record_committed_size(const struct record *rec, uint32_t value_size)
{
	return rec->intent ? value_size - MIN(value_size, (uint32_t)INTENT_SIZE) : value_size;
}

static inline bool record_is_deleted(const struct record *rec)
{
	return rec->tombstone || rec->intent == INTENT_ON_ABSENT;
}

/** True if REC is a lock with INTENT_STAYS_ABSENT. False also where its value is not at hand. */
static inline bool record_stays_absent(const struct record *rec)
{
	return rec->intent == INTENT_ON_ABSENT && rec->has_value &&
	       intent_decode(rec->value).tries & INTENT_STAYS_ABSENT;
}

/** True if REC is a value, even an expired one, or a lock whose holder may have committed one. */
static inline bool record_may_exist(const struct record *rec)
{
	return !version_is_none(rec->ver) && !rec->tombstone && !record_stays_absent(rec);
}

static inline bool txn_name_equal(const struct txn_name *a, const struct txn_name *b)
{
	return request_id_equal(a->rid, b->rid) && version_equal(a->attempt, b->attempt);
}

/** The key of the record of transaction RID, written into BYTES. */
struct slice txn_record_key(struct request_id rid, uint8_t bytes[TXN_RECORD_KEY_SIZE]);

/** For the formats that contain these. */
void version_append(struct buf *out, struct version v);
struct version version_take(struct reader *in);
void txn_name_append(struct buf *out, const struct txn_name *name);
struct txn_name txn_name_take(struct reader *in);

#endif
