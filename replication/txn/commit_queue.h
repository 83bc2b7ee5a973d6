/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Group commit for transactions that want the same keys.
 *
 * The problem: a lock passes from one transaction to the next in several round trips. If many clients wait for it, their deadlines
 * pass before their turn comes, and the more so the farther apart the nodes are.
 *
 * For example, T1 is committing the keys a and b when T2 (b, c) and T3 (a) arrive. Both wait for T1. They then lock a, b and c
 * once, and commit together.
 *
 * So a transaction that shares a key with a commit of this core waits in that commit's line. When the commit ends, its line becomes the
 * next one: a group that locks each key once and runs its members in the line's order. Only one commit for each core then competes
 * for the locks, and a transaction waits for the one before it rather than for all of them.
 *
 * The oldest transaction is first in the line. If the line is longer than a timeout, a retry would otherwise join its end each time, and
 * never get a turn.
 *
 * Keys are compared by their hashes; a collision only makes a transaction wait. Large transactions neither wait here nor have a line.
 */
#ifndef KV_REPLICATION_TXN_COMMIT_QUEUE_H
#define KV_REPLICATION_TXN_COMMIT_QUEUE_H

#include "replication/txn/txn.h"

/** Of a commit. All private. */
struct commit_queue {
	struct ilist waiting; /* of struct txn */
	struct busy_key *keys;
	uint32_t key_count;
};

static inline bool commit_queue_has_waiters(const struct commit_queue *line)
{
	return !ilist_is_empty(&line->waiting);
}

/** Takes over TXN, which needs locks. */
void commit_queue_enter(struct node_core *core, struct txn *txn);

/** From now on, transactions that want one of KEYS wait in LINE, behind those that it takes from WAITING. That may be NULL. */
void commit_queue_open(struct node_core *core, struct commit_queue *line, const struct steps *keys,
		       struct ilist *waiting);

/** Ends LINE. With PROCEEDS those in it go on; otherwise the core is being freed, and they are left to txn_free_all. */
void commit_queue_close(struct node_core *core, struct commit_queue *line, bool proceeds);

#endif
