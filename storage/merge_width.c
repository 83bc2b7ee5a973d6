/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/merge_width.h"

#include "storage/throttle_policy.h"

void merge_width_init(struct merge_width *w, uint64_t memtable_size, unsigned files)
{
	KV_ASSERT(memtable_size > 0);
	KV_ASSERT(files > 0 && files <= MERGE_WINDOWS_MAX);
	*w = (struct merge_width){.window_size = memtable_size, .count = files};
}

static void extend(struct merge_window *window, struct merge_window more)
{
	window->size += more.size;
	window->largest_row = MAX(window->largest_row, more.largest_row);
}

bool merge_width_note(struct merge_width *w, struct merge_window batch)
{
	KV_ASSERT(batch.largest_row <= batch.size);
	extend(&w->open, batch);
	if (w->open.size < w->window_size)
		return false;

	w->newest = (w->newest + 1) % w->count;
	w->closed[w->newest] = w->open;
	w->open = (struct merge_window){0};
	return true;
}

unsigned merge_width_files(const struct merge_width *w, uint64_t memtable_size, unsigned usual,
			   uint64_t memory_size)
{
	KV_ASSERT(usual > 0);
	struct merge_window file = {0};
	uint64_t rows_size = 0; /* the largest of each file */
	unsigned files = 0;

	for (unsigned age = 0; age < w->count && files < usual; age++) {
		extend(&file, w->closed[(w->newest + w->count - age) % w->count]);
		if (file.size < memtable_size)
			continue;

		rows_size += file.largest_row;
		file = (struct merge_window){0};
		files++;
	}

	uint64_t room_size = memory_size / (MERGE_ROW_COPIES * (uint64_t)THROTTLE_STEEP);
	if (rows_size <= room_size)
		return usual;

	return (unsigned)MAX(usual * room_size / rows_size, (uint64_t)1);
}
