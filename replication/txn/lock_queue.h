/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Lock wait queues: the locks that this core knows of, the operations that wait for them, and how they end if their holder does not end them.
 *
 * A replica notes each lock and each unfinished transaction record that it stores. Operations that meet a lock wait here in order
 * of age, and go on when the replica stores the key without it. A lock is ended by aborting its holder at the transaction record,
 * which instead reveals the writes if it has committed. Before that, the holder's coordinator is asked (probe.h):
 *
 *   - after TXN_WOUND_US if an older transaction waits. The holder yields, unless it has all its locks. This is wound-wait:
 *     there is no deadlock, and the oldest transaction always wins;
 *   - after TXN_PATIENCE_US if anything waits. The lock is ended only if the coordinator does not respond, or has given it up;
 *   - in the same way TXN_ORPHAN_US or up to twice that later if nothing waits.
 *
 * Each time is longer by what a lock takes at the measured round trips.
 *
 * All of this is soft state. The safety of transactions rests on the registers alone, so a queue may be outdated or missing.
 * Archive marks ask for more (pause.h).
 */
#ifndef KV_REPLICATION_TXN_LOCK_QUEUE_H
#define KV_REPLICATION_TXN_LOCK_QUEUE_H

#include "replication/op/op.h"

/** This core's replica has REC, with its value, for KEY. */
void lock_queue_note(struct node_core *core, uint32_t bucket, struct slice key, const struct record *rec);

/** True if a key is known to be locked. Unfinished transaction records do not count. */
bool lock_queue_has_lock(const struct node_core *core);

/** True if KEY is known to be locked by a flush or sweep of another node. */
bool lock_queue_is_foreign_upkeep(const struct node_core *core, uint32_t bucket, struct slice key);

/** OP, which has found the locked record REC, waits. It starts anew when the lock is gone, or ends at its deadline. */
void lock_queue_wait(struct node_core *core, struct op *op, const struct record *rec);

/** The hook `held` (core/hooks.h): as lock_queue_wait, if a lock is known that the write OP would meet. It may also answer an UNLOCK. */
bool lock_queue_wait_if_known(struct node_core *core, struct op *op);

/** Ends OP as overloaded, and returns true, if its waiting could leave no room for the operations that it waits for. */
bool lock_queue_turns_away(struct node_core *core, struct op *op);

/** Starts the operations that have stopped waiting. */
void lock_queues_resume(struct node_core *core);

void lock_queue_free_all(struct node_core *core);

/** Begins to end the lock on KEY, if this core knows of one and its coordinator is overdue (peers/distance.h). */
void lock_queue_end_if_overdue(struct node_core *core, uint32_t bucket, struct slice key);

#endif
