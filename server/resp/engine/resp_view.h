/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The read set and write buffer of optimistic runs (resp_run.h).
 *
 * Commands are evaluated here as steps, by the code that evaluates a transaction. A key is read from the cluster when a
 * step first depends on it, and writes stay in the view. resp_view_commit then gives the one request that checks the
 * versions that mattered and stores the final values. Until that request has succeeded, nothing that was computed from
 * the view is known to be true, so the reads may be of any level.
 *
 * No I/O: the owner reads the keys that the view asks for. Its memory counts in limits.memory. For the shard's thread.
 */
#ifndef KV_SERVER_RESP_VIEW_H
#define KV_SERVER_RESP_VIEW_H

#include "replication/txn/steps.h"
#include "server/shard/shard.h"

struct view_key {
	uint32_t bucket;
	struct slice key;
	uint64_t hash;          /* resp_view_hash */
	struct version version; /* that was read; after resp_view_committed, the one that the key has */
	struct key_value now;   /* `written` if a step has changed it */

	/* private */
	struct hmap_node node;
	struct ilink link, wanted_link, changed_link;
	struct key_value before; /* while changed_link is linked: what resp_view_undo restores */
	bool asked, loaded;
	bool existed; /* when it was read */
	bool strong;  /* the read was */
	bool matters; /* a step depended on what was read */
};

struct resp_view {
	struct shard *shard;
	uint64_t expires_ms; /* read-only: no value here expires earlier; 0: none expires */

	/* private */
	struct hmap by_hash;
	struct ilist keys, wanted, changed;
	struct buf steps; /* of the commit, beginning with the watches */
	uint32_t watch_count;
	size_t size;
	bool out_of_memory;
};

static inline uint64_t resp_view_hash(uint32_t bucket, struct slice key) { return hash64_seeded(key, bucket); }

void resp_view_init(struct resp_view *v, struct shard *shard);
void resp_view_release(struct resp_view *v);

/** Iterates in the order of first use. AFTER is NULL for the first key; the result is NULL after the last. */
struct view_key *resp_view_next(const struct resp_view *v, const struct view_key *after);

/** Makes STEP, a check, a condition of the commit. Copies it. */
void resp_view_watch(struct resp_view *v, const struct txn_step *step);

/** True if the key has to be read first. resp_view_take_wanted then returns it. */
bool resp_view_want(struct resp_view *v, uint32_t bucket, struct slice key);

/** The same for the keys on which the steps of TXN depend. */
bool resp_view_want_steps(struct resp_view *v, const struct msg_txn *txn);

/** True if the owner has something to do: keys are wanted, or resp_view_check fails. */
bool resp_view_waits(const struct resp_view *v);

/** The next key to read, or NULL. The view may not be used again until resp_view_found was called for it. */
struct view_key *resp_view_take_wanted(struct resp_view *v);

/** RESULT, KV_OK or KV_NOT_FOUND, is that of a GET of KEY. */
void resp_view_found(struct resp_view *v, struct view_key *key, const struct msg_result *result, bool strong);

/** The bytes of the collections that the steps of TXN would find, once for each step. */
size_t resp_view_collections_size(struct resp_view *v, const struct msg_txn *txn);

/**
 * Evaluates TXN at NOW_MS, after resp_view_want_steps has returned false. With KV_OK, RESULTS has an entry for each step.
 * Otherwise nothing has changed. The response and the results point into SCRATCH.
 */
struct response resp_view_apply(struct resp_view *v, const struct msg_txn *txn, uint64_t now_ms,
				struct buf *scratch, struct step_result *results);

/** Keeps, or takes back, the writes since the last call of either. */
void resp_view_keep(struct resp_view *v);
void resp_view_undo(struct resp_view *v);

/** KV_OK, or KV_TOO_LARGE or KV_OVERLOADED with the reason in static storage if the view may not grow further. */
MUST_USE enum kv_status resp_view_check(const struct resp_view *v, const char **ret_text);

/** Builds the request that validates and applies the view. It points into the view. False if none is needed. */
MUST_USE bool resp_view_commit(struct resp_view *v, struct msg *ret);

enum view_verdict { VIEW_COMMITTED, VIEW_CONFLICT, VIEW_WATCH_CHANGED };

/** Judges RESULT, of class STATUS_DONE, of the commit M. With VIEW_CONFLICT, *RET_KEY is the key at fault, if known. */
enum view_verdict resp_view_committed(struct resp_view *v, const struct msg *m, const struct msg_result *result,
				      const struct view_key **ret_key);

#endif
