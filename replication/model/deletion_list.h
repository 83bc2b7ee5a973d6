/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A deletion list: the keys that a transaction deletes after its commit, because they are too many to lock
 * (docs/internals/transactions.md#deletion-lists). It is a redo log in hidden keys. Stored data depends on this format.
 *
 *   key    DELETION_HEAD_PREFIX or DELETION_CHUNK_PREFIX | {the list's ID} | STAGING_KEY_INFIX | the head's bucket | number,
 *          with 16, 8 and 8 hexadecimal digits
 *   head   number 0, in a bucket of the transaction: cutoff u64 | chunks u32. The commit sets the cutoff, which is 0 before
 *   chunk  numbers from 1, in TXN_BUCKET, which has no quota. For each key: bucket u32 | size u16 | key | 0, or 1 and a version
 *
 * The chunks of a list share its ID as their tag, and the ID puts them in the partition of a key that the list deletes. The head of a
 * *placed* list is with them: it has the chunks' prefix, and all numbers of the list have DELETION_PLACED added. Its ID also selects
 * DELETION_LEAF, so that a backup's heads can be found. The other heads, as release 0.11.0 writes them, all have one tag, and so one leaf.
 * Pure; results point into the arguments.
 */
#ifndef KV_REPLICATION_MODEL_DELETION_LIST_H
#define KV_REPLICATION_MODEL_DELETION_LIST_H

#include "replication/model/intent.h"
#include "schema/stored.h"

enum { DELETION_HEAD = 0, DELETION_HEAD_SIZE = 12, DELETION_LEAF = 0 };

#define DELETION_PLACED      (UINT32_C(1) << 31)
#define DELETION_PLACE_TRIES 4096u /* hashes in a step of deletion_place; a power of 16 */

struct deletion_name {
	uint32_t bucket; /* of the head */
	uint64_t id;
	bool is_placed;
};

struct deletion_head {
	hlc_t cutoff; /* later than every version that the list deletes */
	uint32_t chunk_count;
};

struct deletion {
	uint32_t bucket;
	struct slice key;
	struct version
		newest; /* a later write stays. To append, none stands for the last version before the cutoff */
};

/**
 * Changes *ID, which is random at first, until it puts a list in the partition of KEY, of which the cluster has PARTITIONS. One ID in all
 * leaves of the cluster does, so the search goes in steps: false means that the caller may serve others, and then calls again.
 */
MUST_USE bool deletion_place(uint64_t *id, struct slice key, uint32_t partitions);

/** The key of the head or of chunk NUMBER, written into BYTES. */
struct slice deletion_key_make(struct deletion_name name, uint32_t number, uint8_t bytes[DELETION_KEY_SIZE]);

static inline uint32_t deletion_key_bucket(struct deletion_name name, uint32_t number)
{
	return number == DELETION_HEAD ? name.bucket : TXN_BUCKET;
}

/** False unless those two can have given BUCKET and KEY. */
bool deletion_key_parse(uint32_t bucket, struct slice key, struct deletion_name *ret_name, uint32_t *ret_number);

struct slice deletion_head_encode(struct deletion_head head, uint8_t bytes[DELETION_HEAD_SIZE]);

/** A malformed VALUE gives a head that is not committed. */
struct deletion_head deletion_head_decode(struct slice value);

void deletion_append(struct buf *chunk, const struct deletion *deletion);

/** Takes the next entry of a list with CUTOFF. False at the end of CHUNK, or if the rest is malformed. */
MUST_USE bool deletion_take(struct reader *chunk, hlc_t cutoff, struct deletion *ret);

/** True if an entry with the version NEWEST deletes a value with ORIGIN. */
static inline bool deletion_covers(struct version newest, struct version origin)
{
	/* version_of_write cannot undo the two flushes that convert a collection from an eventual put. */
	if (version_is_of_request(newest))
		newest = version_of_flush(version_of_flush(newest));
	return version_at_most(version_of_write(origin), newest);
}

#endif
