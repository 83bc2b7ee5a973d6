/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_memtable.h"

#include "storage/rocks_inside.h"

enum {
	JUDGED_FILES_MIN = 8, /* a few may come from flushes that were asked for */
	GROW_ROW_SIZE = 1024, /* the least average of the rows in level 0 */
	KEEP_ROW_SIZE = 512,
	GROW_LEFT_PERCENT = 50, /* the most that a flush leaves of a memtable */
	KEEP_LEFT_PERCENT = 75,
};

bool rocks_memtable_should_be_large(const struct rocks_space *data, uint64_t size, bool large)
{
	KV_ASSERT(size > 0);
	if (data->first_files < (large ? 1 : JUDGED_FILES_MIN) || data->first_entries == 0)
		return large;
	uint64_t row_size = data->first_stored_size / data->first_entries;
	uint64_t left_percent = 100 * data->first_stored_size / (data->first_files * size);
	if (large)
		return row_size >= KEEP_ROW_SIZE && left_percent <= KEEP_LEFT_PERCENT;
	return row_size >= GROW_ROW_SIZE && left_percent <= GROW_LEFT_PERCENT;
}

static bool resize(struct store_rocks *r, struct rocks_memtables to)
{
	char size[24], count[24], *message = NULL;
	snprintf(size, sizeof size, "%ju", (uintmax_t)to.size);
	snprintf(count, sizeof count, "%u", to.count);
	const char *const names[] = {"write_buffer_size", "max_write_buffer_number"}, *const values[] = {size,
													 count};
	rocksdb_set_options_cf(r->db, r->tables[STORE_DATA], ARRAY_SIZE(names), names, values, &message);
	bool resized = !message;
	rocksdb_free(message); /* after a disk error, the next write fails too */
	return resized;
}

uint64_t rocks_memtable_fit(struct store *s, const struct rocks_space *data)
{
	struct store_rocks *r = store_rocks_of(s);
	const struct rocks_memtables *kinds = r->memtables;
	bool large =
		kinds[true].size > kinds[false].size &&
		rocks_memtable_should_be_large(data, kinds[r->has_large_memtables].size, r->has_large_memtables);
	if (large != r->has_large_memtables && resize(r, kinds[large]))
		r->has_large_memtables = large;
	return kinds[r->has_large_memtables].size;
}
