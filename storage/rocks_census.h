/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the files of a table hold, without visiting them all each time.
 *
 * RocksDB sums up its files under the mutex that writes need, which takes tens of milliseconds at 500 GB. So the sums are kept by level.
 * Nothing is counted again while the table has the same files. A level of many files is counted again only when their number, or their
 * size in MiB, has changed; a flush therefore costs no more in a large store than in a small one.
 *
 * Any thread. No call fails. Included by the files of the engine on disk only.
 */
#ifndef KV_STORAGE_ROCKS_CENSUS_H
#define KV_STORAGE_ROCKS_CENSUS_H

#include <pthread.h>

#include "base/types.h"
#include "storage/rocks_options.h"

enum { ROCKS_LEVELS = 7 }; /* RocksDB's default */

/** Of some table files. */
struct rocks_contents {
	uint64_t files, file_size;
	uint64_t size; /* of keys and values, without compression */
	uint64_t entries, deletions, range_deletions;
};

struct rocks_totals {
	struct rocks_contents all, first; /* of all levels, and of level 0 */
	uint64_t merge_size;              /* of the files of level 0 and of the level that it is merged with */
};

struct rocks_census {
	_Atomic uint64_t live_size; /* read-only: RocksDB's estimate at the last count. The rest is private */
	pthread_mutex_t mutex;
	uint64_t version; /* of the set of files that was counted; 0: none was */
	struct rocks_contents levels[ROCKS_LEVELS];
	uint64_t level_mib[ROCKS_LEVELS];
	struct rocks_totals totals;
};

#define ROCKS_CENSUS_INIT ((struct rocks_census){.mutex = PTHREAD_MUTEX_INITIALIZER})

/** Brings C, which always goes with the same TABLE, up to date. */
struct rocks_totals rocks_census_take(struct rocks_census *c, rocksdb_t *db, rocksdb_column_family_handle_t *table);

/** The files in level 0 of TABLE. It visits none. */
unsigned rocks_first_files(rocksdb_t *db, rocksdb_column_family_handle_t *table);

#endif
