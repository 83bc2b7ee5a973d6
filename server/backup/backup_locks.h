/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The journalled locks of one store, in the order of their keys' rows.
 *
 * A committed write may be in no row yet, but only in the record of its transaction. A quorum of its key then has a lock that names that
 * record. A lock that has ended does no harm here: its write is older than what the key holds, or was never committed.
 *
 * They are few, so they are held in memory. A zeroed struct has none.
 */
#ifndef KV_SERVER_BACKUP_LOCKS_H
#define KV_SERVER_BACKUP_LOCKS_H

#include "base/arena.h"
#include "replication/model/intent.h"
#include "storage/store.h"

struct backup_lock {
	struct slice row_key; /* in STORE_DATA */
	struct txn_name holder;
};

struct backup_locks {
	struct arena keys;
	struct buf sorted; /* of struct backup_lock */
};

/** Some of them that follow each other. It borrows. */
struct backup_lock_range {
	const struct backup_lock *first, *end;
};

/** Reads the rows and the journals. KV_CORRUPT if one is damaged, or the store's error. LOCKS is released after an error, too. */
enum kv_status backup_locks_load(struct backup_locks *locks, struct store *store, uint32_t partitions);

void backup_locks_release(struct backup_locks *locks);

/** Those from the row key FIRST up to END. An empty one is no bound. */
struct backup_lock_range backup_locks_between(const struct backup_locks *locks, struct slice first,
					      struct slice end);

struct backup_lock_range backup_locks_of(const struct backup_locks *locks, struct slice row_key);

#endif
