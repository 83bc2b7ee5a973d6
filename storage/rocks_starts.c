/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_starts.h"

#include "base/clock.h"

#define LIST_AGE_MAX_US (10 * USEC_PER_SEC)

struct rocks_start {
	const char *table; /* its name */
	struct slice key;
};

static int compare_starts(const void *first, const void *second)
{
	const struct rocks_start *a = first, *b = second;
	int order = strcmp(a->table, b->table);
	return order != 0 ? order : slice_compare(a->key, b->key);
}

void rocks_starts_release(struct rocks_starts *s)
{
	if (s->files)
		rocksdb_livefiles_destroy(TAKE_PTR(s->files));
	free(TAKE_PTR(s->sorted));
	s->count = 0;
}

static void list_files(struct rocks_starts *s, rocksdb_t *db)
{
	rocks_starts_release(s);
	s->files = rocksdb_livefiles(db);
	s->count = (size_t)rocksdb_livefiles_count(s->files);
	s->sorted = xcalloc(s->count + 1, sizeof *s->sorted);
	for (size_t i = 0; i < s->count; i++) {
		size_t size;
		const char *key = rocksdb_livefiles_smallestkey(s->files, (int)i, &size);
		s->sorted[i] = (struct rocks_start){.table = rocksdb_livefiles_column_family_name(s->files, (int)i),
						    .key = slice_of(key, size)};
	}
	qsort(s->sorted, s->count, sizeof *s->sorted, compare_starts);
}

void rocks_starts_next(struct rocks_starts *s, rocksdb_t *db, enum store_table table, struct buf *key)
{
	const struct rocks_start after = {.table = rocks_table_name(table), .key = buf_slice(key)};
	usec_t now_us = clock_mono_us();
	pthread_mutex_lock(&s->mutex);
	if (!s->files || now_us > s->listed_us + LIST_AGE_MAX_US) {
		list_files(s, db);
		s->listed_us = now_us;
	}
	size_t low = 0, high = s->count;
	while (low < high) {
		size_t middle = low + (high - low) / 2;
		if (compare_starts(&s->sorted[middle], &after) <= 0)
			low = middle + 1;
		else
			high = middle;
	}
	buf_clear(key);
	if (low < s->count && strcmp(s->sorted[low].table, after.table) == 0)
		buf_append_slice(key, s->sorted[low].key);
	pthread_mutex_unlock(&s->mutex);
}
