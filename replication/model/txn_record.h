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
 * Pure; results point into the arguments.
 */
#ifndef KV_REPLICATION_TXN_RECORD_H
#define KV_REPLICATION_TXN_RECORD_H

#include "replication/model/intent.h"

/** Numbers never change. */
enum txn_state { TXN_ABSENT = 0, TXN_ABORTED = 1, TXN_DECIDED = 2, TXN_FINISHED = 3 };

struct txn_record {
	enum txn_state state;
	struct txn_name name;
	struct slice response; /* replication/txn/response.h */
	struct slice writes;   /* a series of txn_write_append */
};

/** What a transaction makes of one key. */
struct txn_write {
	uint32_t bucket;
	struct slice key;
	struct version version;
	bool tombstone;
	uint64_t expires_ms;
	uint64_t fence;
	struct slice value;
};

/** Bytes with their size before them. */
void sized_append(struct buf *out, struct slice bytes);
struct slice sized_take(struct reader *in);

void txn_record_append(struct buf *out, const struct txn_record *record);

/** TXN_ABSENT if VALUE is empty or malformed. */
struct txn_record txn_record_decode(struct slice value);

void txn_write_append(struct buf *out, const struct txn_write *write);

/** False at the end, and if the bytes are malformed. */
MUST_USE bool txn_write_take(struct reader *in, struct txn_write *ret);

/** True if RECORD has decided for the attempt HOLDER. */
static inline bool txn_record_names(const struct txn_record *record, const struct txn_name *holder)
{
	return record->state >= TXN_DECIDED && txn_name_equal(&record->name, holder);
}

/** Finds what HOLDER writes to a key. False if nothing, if it has not committed, or if RECORD has dropped its writes. */
MUST_USE bool txn_record_find(const struct txn_record *record, const struct txn_name *holder, uint32_t bucket,
			      struct slice key, struct txn_write *ret);

/** REC without its lock, and with WRITE (NULL: none) unless it has that or something newer already. */
struct record record_unlocked(const struct record *rec, const struct txn_write *write);

/**
 * What the key holds according to RECORD, the value of the transaction record that REC's intent names, or empty. REC has its
 * value. The result keeps the version and lineage of REC.
 */
struct record txn_settle(const struct record *rec, uint32_t bucket, struct slice key, struct slice record);

#endif
