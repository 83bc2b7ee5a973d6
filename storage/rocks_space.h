/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Disk space of the engine on disk: what a table takes, and manual compaction. server/disk/reclaim.h decides when to compact.
 *
 * Any thread, beside everything but store_close. S was made by store_rocks_open.
 * Calls that flush, compact, interrupt or pause wait for the disk or for other writes, so no event loop may make them.
 */
#ifndef KV_STORAGE_ROCKS_SPACE_H
#define KV_STORAGE_ROCKS_SPACE_H

#include "base/types.h"
#include "storage/store.h"

/** All counts include the table's memtables. */
struct rocks_space {
	uint64_t
		stored_size; /* keys and values of all versions, obsolete ones too, before RocksDB compresses them */
	uint64_t entries;    /* versions, deletion markers included */
	uint64_t deletions;  /* deletion markers */
	uint64_t file_size;  /* of the table files alone */
	uint64_t memory_size;     /* of the memtables alone, which their logs take on the disk */
	uint64_t range_deletions; /* range tombstones in the table files */
	uint64_t flush_size;      /* what rocks_space_compact writes first, for all tables together, at most */
	uint64_t step_size;       /* what one step of it then writes before it deletes the step's input, at most */
	uint64_t first_files;     /* in level 0: a read may have to ask each of them */
	uint64_t first_size;      /* of the files that rocks_space_merge_first rewrites */
	uint64_t first_stored_size, first_entries; /* of the files in level 0 alone */
};

/** Cheap unless a level of many files has changed. It also updates store_stats.bytes_live. */
void rocks_space_measure(struct store *s, enum store_table table, struct rocks_space *ret);

/** The path whose file system holds the store. It lives as long as S. */
const char *rocks_space_directory(struct store *s);

/** Bytes that RocksDB's own compactions have yet to rewrite in STORE_DATA; its estimate, and cheap to ask for. */
uint64_t rocks_space_backlog(struct store *s);

/** The waits of writes for compactions (storage/rocks_throttle.h). */
struct rocks_delays {
	usec_t total_us;
	usec_t last_us; /* on the monotonic clock; 0: there was none */
};

struct rocks_delays rocks_space_delays(struct store *s);

/** Bytes of the block cache, which also holds the indexes and filters of the table files. */
struct rocks_cache_use {
	uint64_t limit, used;
	uint64_t pinned; /* of `used`: cannot be evicted, even above the limit */
};

struct rocks_cache_use rocks_space_cache(struct store *s);

enum { CACHE_UNPINNED_PARTS = 4 };

/** Keeps one of so many parts of the limit for other blocks, however much is pinned. Without any, each read would go to the files. */
void rocks_space_fit_cache(struct store *s);

/** Flushes all memtables. False if it was cancelled, or after an error, which makes the next write fail. */
bool rocks_space_flush(struct store *s);

/**
 * Flushes all memtables, which frees the logs, and compacts TABLE into its last level, which drops obsolete versions. May take
 * hours. A disk error, ENOSPC included, makes the next write to the store fail. False if it did not run to its end.
 */
bool rocks_space_compact(struct store *s, enum store_table table);

/** Merges level 0 of STORE_DATA into the level below. Errors as for rocks_space_compact; no step is larger than one of that. */
void rocks_space_merge_first(struct store *s);

/**
 * Compacts the key ranges of the partitions that were removed from STORE_DATA since the last call, or since the store was opened. It
 * rewrites level 0 and the files that hold such a range. False if there were none, or if it was interrupted.
 * Errors and steps as for rocks_space_compact.
 */
bool rocks_space_compact_dropped(struct store *s);

/** While HURRIED, compactions do not rest for the sake of requests (storage/rocks_pace.h). */
void rocks_space_hurry(struct store *s, bool hurried);

/** Stops the manual compaction that is running. Its finished steps stay done, and the output of the present step is deleted. */
void rocks_space_interrupt(struct store *s);

/**
 * While PAUSED, RocksDB starts no compaction of the records or the index by itself, and stalls no write for the lack of one. False if the
 * setting could not be stored, and may not be in force.
 */
MUST_USE bool rocks_space_pause(struct store *s, bool paused);

/** Makes manual compactions and rocks_savings_measure return soon, now and in the future. No write to the store may follow. */
void rocks_space_cancel(struct store *s);

#endif
