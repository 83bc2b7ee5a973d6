/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Says how many files of level 0 may start a compaction, so that it fits its memory whatever the size of the rows.
 *
 * The problem: a compaction takes all files of level 0, and for each it holds a block and a buffer to read ahead. Both grow to the
 * largest row of that file. So 48 files take 12 MiB with small rows, and 384 MiB with rows of 4 MiB.
 *
 * The recent writes stand for the next ones. They are kept as a ring of windows, each of about one small memtable, with the largest row
 * in each. To judge a size of memtables, the windows are grouped into the usual number of files of that size. If their largest
 * rows together are twice too large, half as many files are allowed. For example, 128 MiB allow 4 files with rows of 4 MiB, and one such row among small ones changes nothing.
 *
 * No clock, no I/O and no errors. For one thread.
 */
#ifndef KV_STORAGE_MERGE_WIDTH_H
#define KV_STORAGE_MERGE_WIDTH_H

#include "base/base.h"

enum {
	MERGE_WINDOWS_MAX = 48,
	MERGE_ROW_COPIES = 2, /* the block and the buffer */
};

struct merge_window {
	uint64_t size;        /* of all rows */
	uint64_t largest_row; /* bytes */
};

/** All members are private. */
struct merge_width {
	uint64_t window_size;
	unsigned count, newest; /* of `closed` */
	struct merge_window open, closed[MERGE_WINDOWS_MAX];
};

/** Level 0 is usually compacted at FILES memtables of MEMTABLE_SIZE. */
void merge_width_init(struct merge_width *w, uint64_t memtable_size, unsigned files);

/** Counts one batch of rows. True if it has closed a window: only then can merge_width_files change. */
bool merge_width_note(struct merge_width *w, struct merge_window batch);

/**
 * The files from memtables of MEMTABLE_SIZE that may start a compaction: from 1 to USUAL. The throttle lets several times as many
 * gather (THROTTLE_STEEP), and those still fit MEMORY_SIZE, unless the result is 1.
 */
unsigned merge_width_files(const struct merge_width *w, uint64_t memtable_size, unsigned usual,
			   uint64_t memory_size);

#endif
