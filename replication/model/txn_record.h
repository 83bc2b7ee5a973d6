/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The value of a transaction record: the one register that decides a transaction
 * (docs/internals/storage-format.md).
 *
 *   absent -> ABORTED -> DECIDED -> FINISHED -> expired       (any state may be skipped)
 *
 * ABORTED rules out the attempts up to one, and leaves later ones open. DECIDED names the one attempt that counts, and holds
 * its response and its writes. FINISHED has dropped the writes, because every key has them.
 *
 * A record that is absent or ABORTED may become LINKED. It has then voted for an attempt, as a participant
 * of two-phase commit does, and the record of its parent decides. There are two kinds (tests/model/link.cc):
 *
 *   a part     holds some writes of a transaction that is too large for one record. The locks of those keys name the part
 *   a member   is the record of a request that commits in a group with others. The parent holds its response
 *
 * A LINKED record is replaced only by what txn_record_follow makes of it, by FINISHED once its keys have the writes, or by the link
 * of its coordinator's next attempt.
 *
 * Pure; results point into the arguments.
 */
#ifndef KV_REPLICATION_TXN_RECORD_H
#define KV_REPLICATION_TXN_RECORD_H

#include "replication/model/intent.h"

/** Numbers never change. */
enum txn_state { TXN_ABSENT = 0, TXN_ABORTED = 1, TXN_DECIDED = 2, TXN_FINISHED = 3, TXN_LINKED = 4 };

/** The parts of a transaction have the request IDs from {id, 0} to {id, count - 1}. The ID is a secret of the nodes. */
struct txn_parts {
	uint64_t id;
	uint32_t count;
};

struct txn_record {
	enum txn_state state;
	struct txn_name name;
	struct slice response;  /* replication/txn/response.h; of a group, a series of txn_member_append */
	struct slice writes;    /* DECIDED, LINKED: a series of txn_write_append */
	struct txn_parts parts; /* DECIDED: they hold the writes, unless there are none */
	struct txn_name parent; /* LINKED */
	bool member;            /* LINKED: and not a part */
};

static inline struct txn_name txn_part_name(const struct txn_name *parent, struct txn_parts parts, uint32_t index)
{
	KV_ASSERT(index < parts.count);
	return (struct txn_name){
		.rid = {.client = parts.id, .seq = index}, .t0 = parent->t0, .attempt = parent->attempt};
}

/** What a transaction makes of one key. */
struct txn_write {
	uint32_t bucket;
	struct slice key;
	struct version version;
	bool tombstone;
	enum value_type type;
	uint64_t expires_ms;
	uint64_t fence;
	struct slice value;
	uint8_t manner; /* enum write_manner */
	bool is_delta;  /* `value` is encoded against the value under the lock (value_delta.h) */

	/* Only under a journalled lock, where each replica makes the new record by itself. */
	struct version stored; /* the version of that record; none: the lock is an intent */
	struct version base;   /* the version of the record under the lock; if that is absent, the drop floor */
	bool is_first;         /* that record is absent */
	bool keeps_life; /* the bucket merges held writes, as the coordinator knows it, so the record notes its life (life.h) */
};

static inline bool txn_write_is_journalled(const struct txn_write *write)
{
	return !version_is_none(write->stored);
}

/** Bytes with their size before them. */
void sized_append(struct buf *out, struct slice bytes);
struct slice sized_take(struct reader *in);

void txn_record_append(struct buf *out, const struct txn_record *record);

/** TXN_ABSENT if VALUE is empty or malformed. */
struct txn_record txn_record_decode(struct slice value);

void txn_write_append(struct buf *out, const struct txn_write *write);

/** False at the end, and if the bytes are malformed. */
MUST_USE bool txn_write_take(struct reader *in, struct txn_write *ret);

/** Adds the RESPONSE of the member RID to that of its group. */
void txn_member_append(struct buf *out, struct request_id rid, struct slice response);

/** False if RID left the group before it was decided. */
MUST_USE bool txn_member_find(struct slice members, struct request_id rid, struct slice *ret_response);

static inline bool txn_record_is_decided(const struct txn_record *record)
{
	return record->state == TXN_DECIDED || record->state == TXN_FINISHED;
}

/** True if RECORD has decided for the attempt HOLDER. */
static inline bool txn_record_names(const struct txn_record *record, const struct txn_name *holder)
{
	return txn_record_is_decided(record) && txn_name_equal(&record->name, holder);
}

/** True if RECORD leaves it to its parent whether HOLDER commits. */
static inline bool txn_record_links(const struct txn_record *record, const struct txn_name *holder)
{
	return record->state == TXN_LINKED && txn_name_equal(&record->name, holder);
}

/** What the LINKED record CHILD stands for by PARENT. It is ABORTED unless PARENT has decided for it. */
struct txn_record txn_record_follow(const struct txn_record *child, const struct txn_record *parent);

/** Finds what HOLDER writes to a key. False if nothing, if it has not committed, or if RECORD has dropped its writes. */
MUST_USE bool txn_record_find(const struct txn_record *record, const struct txn_name *holder, uint32_t bucket,
			      struct slice key, struct txn_write *ret);

/**
 * Removes the lock of REC, and gives it WRITE (NULL: none) unless it has that or something newer already. The value of a delta is put
 * into MADE, which is empty.
 *
 * False if a delta does not fit the value under the lock; REC is then unlocked without the write. Such a copy comes from a ballot that
 * failed, and a quorum has a newer one.
 */
MUST_USE bool record_unlock(struct record *rec, const struct txn_write *write, struct buf *made);

/** True if a replica whose copy is HERE can make the record of WRITE, which is journalled, and has not got it yet. */
bool txn_write_fits(const struct txn_write *write, const struct record *here);

/** The memory that a record made by txn_write_make points into, besides its write and its base. */
struct txn_made {
	struct lineage lin[LIN_MAX];
	struct buf value; /* empty at first; the caller releases it */
};

/**
 * Makes *RET the record that WRITE leaves on HERE, which it fits. All replicas make the same. A delta needs the value of HERE. With
 * LIFE, which is that of HERE, the record carries its life on. False if the delta is damaged.
 */
MUST_USE bool txn_write_make(const struct txn_write *write, const struct record *here,
			     const struct record_life *life, struct txn_made *made, struct record *ret);

/** All that transactions write to a key forms one lane, so that it takes little room in the lineage. Nobody looks it up. */
static inline struct request_id txn_lineage_id(struct version ver)
{
	return (struct request_id){.client = UINT64_C(0x6574697277657200), .seq = REQUEST_LANE | ver.hlc};
}

/** What the record of a lock's holder says about it. */
enum txn_fate {
	TXN_FATE_OPEN,      /* it has not committed, and after an ABORT never will */
	TXN_FATE_COMMITTED, /* the record has its writes */
	TXN_FATE_OVER,      /* it cannot commit any more, and a quorum has all that it may have written */
	TXN_FATE_UNKNOWN,   /* there is no record, so it is open unless that has expired */
};

/** RECORD is that of HOLDER, followed if it is linked. */
enum txn_fate txn_record_fate(const struct txn_record *record, const struct txn_name *holder);

/**
 * Makes REC, which has its value, what the key holds according to RECORD. That is the transaction record which REC's intent names,
 * followed if it is linked. REC keeps its version and lineage. MADE and the result are those of record_unlock.
 */
MUST_USE bool txn_settle(struct record *rec, uint32_t bucket, struct slice key, const struct txn_record *record,
			 struct buf *made);

#endif
