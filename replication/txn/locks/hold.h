/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Grants and ends the locks of this core's replica. A *hold* is what one attempt, or one part of it, has and waits for here.
 *
 * Attempts that wait for a key get it in order of age, and wound a younger holder (fate.h).
 *
 * A ballot does not wait here: it is refused, and tries again. On a busy key it would never find the gap between two locks. So a lock that
 * has refused one is followed by a *pause*, in which no lock is granted, and its coordinator is told. The pause ends when a copy is stored,
 * or after about two round trips. A promise that leads to nothing earns one more pause, since another replica may have refused that ballot.
 *
 * The core owns all holds, and frees one at the end of a step in which it has lost its last lock and request. Nothing fails.
 */
#ifndef KV_REPLICATION_TXN_LOCKS_HOLD_H
#define KV_REPLICATION_TXN_LOCKS_HOLD_H

#include "replication/index/lock_row.h"
#include "replication/txn/locks/fate.h"
#include "replication/txn/locks/locks.h"

struct hold {
	struct lock_holder holder;
	struct hmap_node node;
	bool is_repeated;      /* LOCK_REPEATED */
	struct ilist requests; /* of struct lock_request */
	struct fate fate;
	struct core_timer review;

	/* journal.h */
	struct ilink journal_link;
	uint32_t first_entry;
	usec_t first_entry_us;
	uint64_t token; /* of the write that makes its locks durable */
};

struct lock_wish;

/** The lock is granted, or with LOCK_STUCK refused. It may only take note of that, and set a timer. */
typedef void wish_fn(struct node_core *core, struct lock_wish *wish, enum lock_answer answer);

/** A wait for one key. The caller embeds it zeroed, and cancels it before freeing it. All private. */
struct lock_wish {
	struct ilink link;
	struct hold *hold;
	wish_fn *done;
};

static inline struct hold *hold_of(const struct lock_holder *holder)
{
	return holder ? container_of(holder, struct hold, holder) : NULL;
}

/** Its lock after AFTER, or its first one; NULL at the end. */
static inline struct key_lock *hold_next_lock(const struct hold *hold, const struct key_lock *after)
{
	const struct ilist *locks = &hold->holder.locks;
	struct ilink *link = after ? ilist_next(locks, &after->link) : ilist_first(locks);

	return link ? container_of(link, struct key_lock, link) : NULL;
}

/** NULL if there is none. */
struct hold *hold_find(const struct node_core *core, const struct txn_name *name);

/** Makes one if there is none. */
struct hold *hold_open(struct node_core *core, const struct txn_name *name);

/** HOLD may have lost its last lock or request. */
void hold_review(struct node_core *core, struct hold *hold);

/**
 * Locks KEY for HOLD, also if the attempt REPLACES of the same record has it. Returns NULL then. Otherwise it returns the lock that WISH
 * waits for, and calls DONE later.
 */
const struct key_lock *hold_ask(struct node_core *core, struct hold *hold, const struct disk_key *key,
				struct version replaces, struct lock_wish *wish, wish_fn *done);

static inline void hold_cancel_wish(struct lock_wish *wish)
{
	if (ilink_is_linked(&wish->link))
		ilist_remove(&wish->link);
}

/** Ends the lock on a key, if HOLDER has it. */
void hold_end_lock(struct node_core *core, const struct txn_name *holder, uint32_t bucket, struct slice key);

/** Ends all its locks. */
void hold_end_locks(struct node_core *core, struct hold *hold);

/** Refuses all who wait for its locks with LOCK_STUCK. */
void hold_turn_away(struct node_core *core, struct hold *hold);

/** The most urgent of those who wait for its locks. */
enum hold_rival hold_rival(const struct hold *hold);

/* The hooks lock_found and lock_refused (core/hooks.h). */
void hold_restore(struct node_core *core, const struct lock_row *row);
bool hold_note_refusal(struct node_core *core, struct key_lock *lock, node_id from);

/** The replica stores a copy of KEY. */
void hold_note_stored(struct node_core *core, const struct disk_key *key);

/** Ends the locks in the partitions that this node has left. The new replica sets have what they need of them. */
void holds_set_map(struct node_core *core);

/** None has a request or a look any more. */
void hold_free_all(struct node_core *core);

#endif
