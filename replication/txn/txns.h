/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Transactions: two-phase locking with one decisive write, as a layer above the register
 * (docs/internals/transactions.md).
 *
 *   txn.h            a client's request; admit.h checks it, steps.h computes it, response.h stores its result
 *   delegate.h       passes it to another region, if its keys are contended
 *   snapshot.h       reads its keys without locks, if it only reads; batch_read.h is its fast path, and batch_serve.h answers that
 *   commit_queue.h   makes groups of the requests that wait for the same keys on this core
 *   commit.h         locks the keys of a request or a group, and decides it; group.h runs a group, parts.h splits a large one
 *   locks/           the locks themselves; lock_order.h is what a commit asks of them, and intent_locks.h serves until the finalize
 *   private_record.h places and reuses the records that no client names
 *   roots.h          keeps one owner for the pages of a large collection; page_load.h reads them
 *   probe.h          asks the coordinator of a lock whether it is still at work
 *   release.h        unlocks the keys once an attempt is over
 *   lock_queue.h     queues the operations that meet an intent, and ends intents and records that are in the way or forgotten
 *   record_lookup.h  fetches the record of a lock's holder, once for all its locks
 *   lock_recovery.h  finds those after a restart
 *   deleter.h        deletes the keys that were too many to lock, after the commit
 *   locked_read.h    reads through an intent
 *   pause.h          holds transactions back for an archive mark
 *   stored_reply.h   keeps the long reply of a write of one key in such a record, for retries
 *   call.h           the requests to registers that all of them make
 *
 * This header has a core's state for all of them.
 */
#ifndef KV_REPLICATION_TXNS_H
#define KV_REPLICATION_TXNS_H

#include "replication/core/core.h"
#include "replication/core/timer.h"
#include "replication/model/rewrite.h"
#include "replication/peers/detector.h"
#include "replication/txn/txn_limits.h"

struct lock_recovery {
	uint32_t passed;        /* how many of this core's partitions have been searched */
	uint32_t leaves_passed; /* of those with heads of deletion lists, which come first */
	bool has_heads;         /* all such leaves have been searched */
	bool scanning;
	struct due_walk *walk; /* of the current partition; may be NULL */
	struct blob *cursor;   /* where the search continues in the current partition; NULL: at its start */
};

struct txn_pause {
	bool active;
	struct core_timer end;
	struct ilist waiting;  /* of struct txn */
	uint64_t locks_stored; /* how many locks this core's replica has stored since it started */
};

struct stored_replies {
	struct ilist transfers; /* of struct reply_transfer */
	struct ilist bulky;     /* of struct bulky_record, oldest first */
	uint32_t bulky_count;
	struct core_timer sweep;
};

struct reused_records {
	struct ilist idle, busy; /* of struct reused_record; the idle ones oldest first */
	struct hmap by_replicas; /* the idle ones */
};

struct txns {
	struct hmap lock_queues; /* of struct lock_queue, by bucket and key */
	struct buf woken;      /* IDs of operations that have stopped waiting for a lock, in the order they go on */
	struct hmap attempts;  /* of struct probe_target: those that this core works on */
	struct hmap inquiries; /* of struct record_lookup, by holder */
	struct txn_window *help; /* for ending locks and records that nobody waits for */
	struct hmap busy;        /* of struct busy_key: the keys of its commits, by their hash */
	struct ilist running, commits, releases, looks, deleters;
	uint32_t count;           /* the number of running transactions */
	uint64_t bytes;           /* the size of the values kept by them and by the release of their locks */
	size_t locked_size;       /* a moving average of the values that locks have found */
	size_t page_bytes;        /* the memory held by page loads and their commands */
	struct ilist sliced;      /* of the loads that wait to run a slice, oldest first */
	uint64_t batch_failures;  /* batch reads in a row that asked other cores in vain */
	struct ilist batch_loads; /* of the READ_MANY requests that wait for the disk */
	uint32_t batch_load_keys; /* that they have asked it for */
	struct lock_recovery search;
	struct txn_pause pause;
	struct stored_replies replies;
	struct reused_records records;
	usec_t *contended_us; /* by key hash: until when a key counts as contended (call.h); may be NULL */
};

void txns_init(struct node_core *core);
void txns_release(struct node_core *core);

/** The operation, if it still waits in PHASE_QUEUED under OP_ID, starts again at the end of the step. */
static inline void txns_wake(struct node_core *core, uint64_t op_id) { buf_append_le64(&core->txns->woken, op_id); }

/** What distance adds to the time that a request for a free lock takes. */
static inline usec_t txns_lock_us(const struct node_core *core)
{
	return TXN_LOCK_TRIPS * core->detector->farthest_us;
}

/** True if the record of NAME may have expired by some node's clock. */
static inline bool txn_may_have_ended(const struct node_core *core, const struct txn_name *name)
{
	return txn_end_ms(name->t0) <= hlc_ms(core_clock(core)) + 2 * (uint64_t)MAX_DRIFT_MS;
}

/** The hook of that name (core/hooks.h). */
void txns_locked(struct node_core *core, struct op *op, const struct record *rec);

#endif
