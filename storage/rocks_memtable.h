/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Sizes the memtables of STORE_DATA, and with them the files of its level 0.
 *
 * A memtable is small so that searching it stays in the CPU's cache. For two loads, the same memory is used for fewer and larger ones:
 * - Large rows that are overwritten at once, as a transaction does with the pages of a collection, fill a memtable with few keys and
 *   many obsolete versions. Level 0 then reaches its number of files with a fraction of its bytes, and the level below is rewritten
 *   that much more often.
 * - With very large rows, a compaction has memory for few files only (merge_width.h). It starts at that number, and larger files keep
 *   it from starting much more often.
 * The thresholds for the two directions are apart, because each change holds writes up for some milliseconds.
 *
 * If RocksDB refuses a change, the next call tries again.
 */
#ifndef KV_STORAGE_ROCKS_MEMTABLE_H
#define KV_STORAGE_ROCKS_MEMTABLE_H

#include <pthread.h>

#include "storage/merge_width.h"
#include "storage/rocks_space.h"

struct rocks_config;
struct store_rocks;

/** The memtables that STORE_DATA may have at a time, and their files. */
struct rocks_memtables {
	uint64_t size; /* bytes of each */
	unsigned count;
	unsigned files; /* in level 0, which start a compaction */
};

/** All members are private. */
struct rocks_sizing {
	struct rocks_memtables small, large; /* set once; `large` need not be larger */
	uint64_t merge_memory;               /* likewise */
	struct merge_width width;            /* of the thread that writes */

	pthread_mutex_t mutex; /* guards the rest */
	bool has_overwritten_rows;
	unsigned fitting_files; /* large ones, while the usual small ones do not fit merge_memory; otherwise 0 */
	struct rocks_memtables present;
};

void rocks_sizing_init(struct rocks_sizing *z, const struct rocks_config *config);

/** The policy for overwritten rows; a pure function. DATA was measured while memtables had SIZE, and the last answer was LARGE. */
bool rocks_memtable_should_be_large(const struct rocks_space *data, uint64_t size, bool large);

/**
 * Applies that to S, which store_rocks_open made for writing, and returns the size of its next memtable. A change writes small
 * files, so the disk must have room. Any thread, beside everything but store_close.
 */
uint64_t rocks_memtable_fit(struct store *s, const struct rocks_space *data);

/** Counts a BATCH of rows of STORE_DATA that R is about to write. On the thread that writes. */
void rocks_memtable_note(struct store_rocks *r, struct merge_window batch);

#endif
