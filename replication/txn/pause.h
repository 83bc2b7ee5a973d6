/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What transactions do for an archive mark (feed/archive_mark.c): a core starts none for a moment, and tells whether its replica
 * is free of locks.
 *
 * The pause only makes an archive mark likely to succeed. It ends by itself, and a transaction waits at most once, for at most half the time
 * that it has left. Safety rests on two facts: a transaction is decided only while a quorum stores the lock of each key that it
 * writes, and a replica knows each of its locks until it or a quorum has stored the write (locks/locks.h, lock_queue.h).
 */
#ifndef KV_REPLICATION_TXN_PAUSE_H
#define KV_REPLICATION_TXN_PAUSE_H

#include "replication/txn/txn.h"

/** Replaces the present pause by one of TIME_US, which may be 0. */
void pause_set(struct node_core *core, usec_t time_us);

/** True if TXN, which is about to lock its keys, has to wait. It is given to commit_queue_enter again afterwards. */
bool pause_holds(struct node_core *core, struct txn *txn);

/** Fills all of RET that is about transactions. */
void pause_report(const struct node_core *core, struct msg_mark *ret);

/** Lets go of the waiting transactions, without starting them. */
void pause_release(struct node_core *core);

#endif
