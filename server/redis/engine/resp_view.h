/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The read set and write buffer of an optimistic commit (resp_group.h).
 *
 * Commands are evaluated here as steps, by the code that evaluates a transaction. A key is read from the cluster when a
 * step first depends on it, and writes stay in the view. resp_view_commit then gives the one request that checks the
 * versions that mattered and stores the final values. Until that request has succeeded, nothing that was computed from
 * the view is known to be true, so the reads may be of any level.
 *
 * It charges its memory to its owner's room, and waits once that has lacked any.
 * A view that passes a limit, or whose read fails, has a `failure` and cannot commit.
 */
#ifndef KV_SERVER_REDIS_VIEW_H
#define KV_SERVER_REDIS_VIEW_H

#include "collection/draft.h"
#include "replication/model/held_change.h"
#include "replication/txn/steps.h"
#include "server/redis/engine/resp_op.h"
#include "server/redis/engine/resp_room.h"

#define RESP_FLUSH_PAUSE_US (80 * USEC_PER_MSEC) /* a commit waits this long for a full root to be flushed */
#define RESP_PREFETCH_KEYS  1024u                /* declared keys that are read before a script starts */

/** What a view that merges has done to a key. */
struct view_change {
	struct held_change held;
	struct blob *notes; /* owned: where its notes lie */
};

struct view_key {
	uint32_t bucket;
	struct slice key;
	uint64_t hash;          /* resp_key_hash */
	struct version version; /* that was read; after resp_view_committed, the one that the key has */
	struct key_value now;   /* `written` if a step has changed it */

	/* private to this folder */
	struct hmap_node node;
	struct ilink link, wanted_link, changed_link;
	struct key_value before; /* while changed_link is linked: what resp_view_undo restores */
	struct view_change change, change_before;
	struct coll_draft draft;
	size_t draft_size;   /* that is charged for it */
	size_t draft_memory; /* and what it counts in the room */
	bool is_drafted;     /* the draft is newer than now.value */
	bool was_drafted;    /* and so `before` is not */
	bool asked, loaded;
	bool is_optional;         /* only resp_view_foresee has asked for it */
	bool existed;             /* when it was read */
	bool awaits_flush;        /* core_awaits_flush of what was read */
	bool matters;             /* a step depended on what was read */
	bool is_presumed;         /* the commit depends on `existed` and `version`, which no read has told */
	bool deleted;             /* a step was to delete it */
	bool read_held;           /* a local view has read a held write, */
	bool read_unfit;          /* or what held_value_merges refuses */
	bool is_blind, was_blind; /* a plain put or delete has replaced it there; the second goes with `before` */
	bool is_deferrable;       /* its deletion may go to the deletion list */
};

struct resp_view {
	bool strong;                      /* the level of its reads; the owner sets these two before the first */
	bool hurried;                     /* they are not retried */
	bool available;                   /* the same; see resp_request */
	bool local;                       /* the same. It reads held writes too, and resp_local.h commits it */
	bool merges;                      /* the same. It is local, and its held writes will merge */
	bool presumes;                    /* the same. See resp_view_presume */
	struct resp_deletions *deletions; /* the same. NULL, or where its deletions go; then it cannot undo */
	size_t owner_memory;              /* what the owner holds for it, at any time */

	/* read-only */
	struct resp_engine *engine;
	struct resp_room *room;
	uint64_t expires_ms;    /* no value here expires earlier; 0: none expires */
	size_t size;            /* of its keys and values */
	uint32_t deleted_count; /* of its keys */
	uint32_t largest_count; /* of the items of a collection in pages that it has read */
	bool returns;           /* see resp_op */
	struct error failure;
	const struct view_key
		*outdated; /* it cannot commit, since this key was presumed wrongly or its pages are gone, */
	usec_t retry_us;   /* or since the root is full: then the next view should wait until this time */
	bool met_flush;    /* the commit of one key was refused only because its root has been flushed */
	usec_t waited_us;  /* for reads that have ended */

	/* private to this folder */
	struct resp_timer *loaded;
	struct hmap by_hash;
	struct ilist keys, wanted, changed, reads;
	uint32_t read_count;
	usec_t reading_since_us;
	bool declines;       /* it reads no more optional keys */
	size_t largest_size; /* 1 + that of the values that were read; 0 before the first */
	struct buf steps;    /* of the commit, beginning with the watches */
	uint32_t watch_count;
	enum held_action action;      /* of the step or command that is being evaluated */
	uint64_t misses_before;       /* see page_loss_note */
	struct view_command *command; /* resp_collection.h */
	size_t draft_memory;          /* of all keys */
	size_t command_memory;
};

/** The timer `starved` of ROOM also runs after each read. */
void resp_view_init(struct resp_view *v, struct resp_engine *e, struct resp_room *room);
void resp_view_release(struct resp_view *v);

/** Charges all that V holds. False if it has lacked memory. */
bool resp_view_charge(struct resp_view *v);

/** Iterates in the order of first use. AFTER is NULL for the first key; the result is NULL after the last. */
struct view_key *resp_view_next(const struct resp_view *v, const struct view_key *after);

/** Makes STEP, a check, a condition of the commit. Copies it. */
void resp_view_watch(struct resp_view *v, const struct txn_step *step);

static inline size_t resp_view_key_count(const struct resp_view *v) { return v->by_hash.count; }

/** NULL if the view has not used KEY. */
const struct view_key *resp_view_find(const struct resp_view *v, uint32_t bucket, struct slice key);

/** True if KEY has been written, or the commit depends on it. It then exists only if resp_view_next says so. */
bool resp_view_knows(const struct resp_view *v, uint32_t bucket, struct slice key);

/** What its deletions and its largest collection add to the time limits of an operation. */
usec_t resp_view_extra_us(const struct resp_view *v);

/** Runs its timer, as the end of a read does. */
static inline void resp_view_wake(struct resp_view *v) { resp_timer_set(v->engine, v->loaded, 0); }

/** Has the commit store VALUE under KEY, which is new in the view, on condition that KEY has the version EXPECTED. */
void resp_view_replace(struct resp_view *v, uint32_t bucket, struct slice key, struct version expected,
		       struct slice value);

/** Only the first failure counts. */
void resp_view_fail(struct resp_view *v, enum kv_status status, struct slice message);

/** Asks for KEY, which may never be needed. If it cannot be read, or the view is getting large, it just stays unloaded. */
void resp_view_foresee(struct resp_view *v, uint32_t bucket, struct slice key);

/** Asks for the keys on which the steps of OP depend. Returns resp_view_waits. */
bool resp_view_want_op(struct resp_view *v, struct resp_op *op);

/**
 * Saves the read of KEY by a guess, which the commit checks. An absent key then counts as read. One that EXISTS, at VERSION, is
 * still read if somebody wants it. False if the view does not take the guess, as when it has asked for the key.
 */
MUST_USE bool resp_view_presume(struct resp_view *v, uint32_t bucket, struct slice key, bool exists,
				struct version version);

/** True if nothing may be evaluated: keys are yet to be read, or the view has failed. */
bool resp_view_waits(const struct resp_view *v);

/** Reads the keys that are wanted. False while reads are in flight. */
MUST_USE bool resp_view_load(struct resp_view *v);

/** The instant of the next operation. No two of an engine get the same microsecond, and what the view holds is alive. */
hlc_t resp_view_instant(struct resp_view *v);

/** Evaluates the steps of OP at op->now, from where it stopped. OP need not be in a pipeline, so a program can use this. */
enum resp_progress resp_view_run(struct resp_view *v, struct resp_op *op);

/** Keeps, or takes back, the writes since the last call of either. */
void resp_view_keep(struct resp_view *v);
bool resp_view_undo(struct resp_view *v);

/** Encodes the drafts. Without that since the last keep, resp_view_undo may return false, and the view is then useless. */
void resp_view_settle(struct resp_view *v);

/** The check or the write that commits K. It points into the view. */
struct txn_step resp_view_step(const struct resp_view *v, const struct view_key *k);

/** Builds the request that validates and applies the view. It points into the view. False if none is needed, or it has failed. */
MUST_USE bool resp_view_commit(struct resp_view *v, struct msg *ret);

enum view_verdict { VIEW_COMMITTED, VIEW_CONFLICT, VIEW_WATCH_CHANGED };

/** Judges RESULT, of class STATUS_DONE, of the commit M. With VIEW_CONFLICT, *RET_KEY is the key at fault, if known. */
enum view_verdict resp_view_committed(struct resp_view *v, const struct msg *m, const struct msg_result *result,
				      const struct view_key **ret_key);

/* ---- For commands on collections ---- */

/** KEY, which was asked for. The commit depends on it. */
struct view_key *resp_view_read(struct resp_view *v, uint32_t bucket, struct slice key);

/** Notes what resp_view_undo has to restore. */
void resp_view_will_change(struct resp_view *v, struct view_key *k);

/** The running command has left K as it was. In a view that merges, that is a write if it has set a field. */
void resp_view_rewrite(struct resp_view *v, struct view_key *k);

/** Evaluates STEP, a blind write, at NOW. A refusal fails the view. */
void resp_view_write(struct resp_view *v, const struct txn_step *step, hlc_t now);

/** A part of the view has changed its size. */
void resp_view_resize(struct resp_view *v, size_t from, size_t to);

struct resp_request_events;

/** A GET whose `done` has to call the second. */
void resp_view_start_read(struct resp_view *v, const struct resp_request_events *events, void *data);
void resp_view_end_read(struct resp_view *v, const struct msg_result *result);

#endif
