/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The steps of a transaction, and what they make of the values that its keys were found to hold.
 *
 * Each step is judged by the rules of a single UPDATE (model/write.h), so both always agree. Nothing here sends or stores anything.
 */
#ifndef KV_REPLICATION_TXN_STEPS_H
#define KV_REPLICATION_TXN_STEPS_H

#include "collection/draft.h"
#include "replication/model/page_set.h"
#include "replication/model/txn_record.h"
#include "replication/txn/response.h"
#include "replication/txn/txn_limits.h"

/** What a key holds. The coordinator sets it to what it found, and the steps change it. */
struct key_value {
	bool exists;
	bool written;
	uint8_t manner; /* of its writes together: enum write_manner */
	struct version version;
	struct version next; /* its version if it is written */
	uint64_t expires_ms, fence;
	enum value_type type;
	struct blob *value; /* owned; NULL if the key is absent or its value is not wanted */
};

/** The manner of the writes of V, once one in manner NEXT has followed them. */
uint8_t key_value_manner(const struct key_value *v, unsigned next);

/** What a write needs of a key's journalled lock (locks/acquire.h). Zeroed under an intent. */
struct step_lock {
	struct version ballot; /* the write's record has at least this version */
	struct version base;   /* as in struct txn_write */
	bool is_first, keeps_life;
	struct version
		expiry; /* the origin of the tombstone that an expired value gets unless the key is written; or none */
};

struct step_key {
	uint32_t bucket;
	struct blob *key;
	uint64_t hash; /* of both */
	bool wants_value;
	bool gets_no_value; /* its steps only check, read or delete it */
	bool is_checked;    /* it has only the checks of steps_spare_values */
	bool is_unsettled;  /* a batch read leaves it to a strong read (batch_read.h) */
	uint32_t size;      /* bytes of its steps */
	uint32_t part;      /* parts.h */
	struct key_value now;
	struct step_lock lock;
	struct blob
		*base; /* owned: the value under its lock, if the record may store a delta against it; or NULL */
	/* Only within a run: commands in a row change a root without encoding it. */
	struct coll_draft draft;
	bool drafted; /* now.value lacks those changes */
	bool shrinks; /* its collection has not grown, whatever its root has (roots.h) */
	uint32_t
		found_bytes; /* what it counted in its bucket when it was locked; for buckets with a quota (reservation.h) */
	uint32_t reserved; /* for its bucket, if it is the first key there */
};

struct step {
	struct txn_step fields; /* without key and value */
	struct blob *value;
	struct step_key *key;
};

/** Stands for the first step of a flush or a sweep, and may change the value of its KEY. False fails the transaction. */
typedef bool upkeep_fn(struct key_value *key, struct slice operand);

struct steps {
	uint32_t count, key_count;
	bool recallable; /* as in msg_request */
	bool whole;      /* results hold plain values in place of roots */
	bool typed; /* the client understands types; else a step that would return a collection fails the transaction */
	upkeep_fn *upkeep;      /* NULL for a client's transaction */
	struct page_set *pages; /* for commands on roots. A run after which it lacks pages is void */
	struct step *items;
	struct step_key *keys;
	size_t found_size; /* of the values that the keys were found to hold; it counts in txns->bytes */
};

/** Copies TXN, which has passed msg_txn_check. */
void steps_init(struct steps *steps, const struct msg_txn *txn);
void steps_release(struct steps *steps);

/** For request_validates: a key whose steps only check its version or presence needs no value, not even to report a failure. */
void steps_spare_values(struct steps *steps);

/** The number of keys that it has found to be such. */
uint32_t steps_checked_count(const struct steps *steps);

/** A key that holds nothing. It owns a copy of KEY. */
struct step_key step_key_of(uint32_t bucket, struct slice key);

/** Makes room for COUNT keys that no step names, and returns the first for the caller to set. The other keys move. */
struct step_key *steps_add_keys(struct steps *steps, uint32_t count);

/** A copy of what the keys hold, if one of them is a root; else NULL. */
struct step_key *steps_save(const struct steps *steps);

/** Frees SAVED. If RESTORES, the keys first get back what they held. */
void steps_unsave(struct steps *steps, struct step_key *saved, bool restores);

/** Replaces the root V, whose pages are in BUCKET, by its plain value, unless pages are lacking. False if that is too large. */
MUST_USE bool steps_flatten(const struct node_core *core, struct steps *steps, uint32_t bucket,
			    struct key_value *v);
extern const char steps_copy_too_large_text[], steps_written_too_large_text[];

/** After a run: no key counts as written. */
void steps_drop_writes(struct steps *steps);

/** The key of STEPS that equals LIKE, or NULL. For a few keys only. */
struct step_key *steps_find(const struct steps *steps, const struct step_key *like);

/** KEY, which holds nothing so far, holds FOUND and VALUE. False if the values would be too large together. */
MUST_USE bool steps_take(struct node_core *core, struct steps *steps, struct step_key *key, struct key_value found,
			 struct slice value);
extern const char steps_found_too_large_text[];

/** Undoes steps_take, for KEY before the steps have run, or for all keys. */
void steps_forget_key(struct node_core *core, struct steps *steps, struct step_key *key);
void steps_forget(struct node_core *core, struct steps *steps);

/** Runs the steps on the keys' values. The response points into RESULTS. Unless it says KV_OK, no key counts as written. */
struct response steps_run(const struct node_core *core, struct steps *steps, struct buf *results);

/** The same as if the cluster's clock read NOW_MS. Of CORE it uses only the limits and the buckets' policies. */
struct response steps_run_at(const struct node_core *core, struct steps *steps, uint64_t now_ms,
			     struct buf *results);

/** Bytes of results that a record keeps for retries. A recallable transaction has room for a number from each step besides. */
static inline size_t steps_kept_max(const struct steps *steps)
{
	enum { RESULT_WITH_NUMBER_SIZE = 56 };
	return TXN_RESULTS_KEPT_MAX + (steps->recallable ? (size_t)steps->count * RESULT_WITH_NUMBER_SIZE : 0);
}

/** True if the STEPS, which have run, return a value or items of a key that they write. */
bool steps_take_results(const struct steps *steps);

/** Tells requests apart. A client that does not know SALT cannot aim for a collision. */
uint64_t steps_digest(const struct steps *steps, uint64_t salt);

static inline bool step_key_is_stored(const struct step_key *key)
{
	return key->now.written || !version_is_none(key->lock.expiry);
}

/** What becomes of KEY, which is stored. Points into it. */
struct txn_write step_key_write(const struct step_key *key);

#endif
