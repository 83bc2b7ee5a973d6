/* SPDX-License-Identifier: Apache-2.0 */
/** What a commit (commit.h) asks of those who lock the keys of one attempt: locks/acquire.h, or before the finalize intent_locks.h. */
#ifndef KV_REPLICATION_TXN_LOCK_ORDER_H
#define KV_REPLICATION_TXN_LOCK_ORDER_H

#include "replication/txn/txn.h"

enum lock_outcome {
	LOCKS_HELD,    /* each key has what it holds, and its next version */
	LOCKS_RENEWED, /* some copies differed. The next attempt will find them equal, if it takes the locks over */
	LOCKS_REFUSED, /* for now; another attempt may succeed */
	LOCKS_UNREACHABLE, /* a key has no quorum */
	LOCKS_FAILED,
};

struct lock_order;

/** Called once, never within the function that starts the locking. Unless the locks are held, STATUS and TEXT, which is borrowed, say why. */
typedef void lock_order_fn(struct node_core *core, struct lock_order *order, enum lock_outcome outcome,
			   enum kv_status status, struct slice text);

struct lock_order {
	struct ilist members; /* of struct txn; one, unless it is a group */
	bool is_group;
	struct steps *keys;
	struct txn_parts parts;
	usec_t deadline_us; /* the latest of the members' */
	hlc_t bound;        /* the highest of theirs; every write lies above it */

	struct txn_name name;    /* its attempt is none before the first one */
	struct version dead;     /* its record rules out the attempts up to this one */
	struct version replaced; /* the attempt before this one, which never commits; may be none */
	uint32_t tries;          /* earlier attempts */
	lock_order_fn *done;
};

/** NULL once all have left. */
static inline struct txn *lock_order_first(const struct lock_order *order)
{
	return txn_of_queue(ilist_first(&order->members));
}

/** False if there is no memory for a value of SIZE bytes, of which there may be PENDING more. */
MUST_USE bool lock_order_has_room(struct node_core *core, const struct lock_order *order, size_t size,
				  uint32_t pending);

/** Gives a patient transaction the time that values of SIZE bytes take. */
void lock_order_allow(struct lock_order *order, uint64_t size);

/** Sets what the steps need of KEY besides its value, once it has taken that. SIZE is that of the value. */
void lock_order_note(const struct node_core *core, struct step_key *key, size_t size);

#endif
