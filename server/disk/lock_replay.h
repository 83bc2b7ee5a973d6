/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finds the locks that a store's lock journals may still hold (replication/txn/locks/journal.h).
 *
 * A start turns them into rows before the cores run, so a core never reads a journal, and the number of cores may change. Whoever
 * reads a store that no node runs on needs both those rows and the journals.
 */
#ifndef KV_SERVER_DISK_LOCK_REPLAY_H
#define KV_SERVER_DISK_LOCK_REPLAY_H

#include "replication/index/lock_row.h"
#include "storage/store.h"

/**
 * Calls TAKE for each such lock. It replaces any row of its key, and what an earlier call has said of that key. KV_CORRUPT if a journal
 * is damaged: a committed write may depend on its locks.
 */
enum kv_status lock_journals_read(struct store *store, lock_row_fn *take, void *owner);

/** Writes those rows, durably. The caller then removes the journals. It fails as lock_journals_read, or as the store does. */
enum kv_status lock_replay(struct store *store);

#endif
