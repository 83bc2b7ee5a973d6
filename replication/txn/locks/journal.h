/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The lock journal: a redo log, with checkpoints, that makes a core's locks durable.
 *
 * The problem: a lock lasts for milliseconds, and only a restart reads it. A row for each would cost as much as the write itself.
 *
 * So all locks of one request make one entry, and a group commit makes one row of its entries. The end of a lock writes nothing. Each entry
 * names the oldest one that still has a lock, and a start restores the locks from that one on. Some of those have ended, which does no
 * harm: they end again (fate.h). A lock that stays gets a row. A journal is closed when it is large or old: the locks that are left
 * get rows too, and it is removed. The host does the same before the cores start (server/disk/lock_replay.h).
 *
 * The invariant: a lock that was reported as granted has a row, or is in an entry that no later one has passed. Writes are durable in order,
 * so nothing that forgets a lock outlives the write that has ended it. index/lock_row.h has the bytes. Nothing fails.
 */
#ifndef KV_REPLICATION_TXN_LOCKS_JOURNAL_H
#define KV_REPLICATION_TXN_LOCKS_JOURNAL_H

#include "replication/txn/locks/hold.h"

/** Starts the write that makes all locks of HOLD durable, and sets its token. False if an earlier one does. */
bool lock_journal_add(struct node_core *core, struct hold *hold);

/** LOCK ends, or passes to another holder. */
void lock_journal_note_end(struct node_core *core, struct key_lock *lock);

/** HOLD has no locks any more. */
void lock_journal_forget(struct hold *hold);

/** Notes which locks have ended, and closes the journal if that is due. */
void lock_journal_tick(struct node_core *core);

#endif
