/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The first key of each table file, which a scan needs in order to notice damage that RocksDB hides.
 *
 * When an iterator of RocksDB 7.8 moves on to the next file of a level and cannot read its first block, it drops the error and goes
 * on without the rest of that level. Rows are then missing, or outdated, with no sign of it. A seek does report the error. So a scan
 * seeks to the first key of each file that it passes, with a second iterator. A reverse scan does the same with last keys.
 *
 * The list is some seconds old at most. A file that it lacks has only just been written.
 *
 * Any thread. Included by the files of the engine on disk only.
 */
#ifndef KV_STORAGE_ROCKS_STARTS_H
#define KV_STORAGE_ROCKS_STARTS_H

#include <pthread.h>

#include "base/types.h"
#include "storage/rocks_options.h"

/** All members are private. */
struct rocks_starts {
	pthread_mutex_t mutex;
	const rocksdb_livefiles_t *files; /* NULL before the first use */
	struct rocks_start *sorted; /* first keys by table and key, then last keys likewise; points into FILES */
	size_t count;
	usec_t listed_us;
};

#define ROCKS_STARTS_INIT ((struct rocks_starts){.mutex = PTHREAD_MUTEX_INITIALIZER})

void rocks_starts_release(struct rocks_starts *s);

/**
 * Replaces KEY by the least first key above it among the files of TABLE in DB, or with REVERSE by the greatest last key below it.
 * Empties KEY if there is none.
 */
void rocks_starts_next(struct rocks_starts *s, rocksdb_t *db, enum store_table table, bool reverse,
		       struct buf *key);

#endif
