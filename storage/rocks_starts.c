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
	s->sorted = xcalloc(2 * s->count + 1, sizeof *s->sorted);
	for (size_t i = 0; i < s->count; i++) {
		size_t size;
		const char *key = rocksdb_livefiles_smallestkey(s->files, (int)i, &size);
		const char *table = rocksdb_livefiles_column_family_name(s->files, (int)i);
		s->sorted[i] = (struct rocks_start){.table = table, .key = slice_of(key, size)};
		key = rocksdb_livefiles_largestkey(s->files, (int)i, &size);
		s->sorted[s->count + i] = (struct rocks_start){.table = table, .key = slice_of(key, size)};
	}
	qsort(s->sorted, s->count, sizeof *s->sorted, compare_starts);
	qsort(s->sorted + s->count, s->count, sizeof *s->sorted, compare_starts);
}

void rocks_starts_next(struct rocks_starts *s, rocksdb_t *db, enum store_table table, bool reverse, struct buf *key)
{
	const struct rocks_start after = {.table = rocks_table_name(table), .key = buf_slice(key)};
	usec_t now_us = clock_mono_us();
	pthread_mutex_lock(&s->mutex);
	if (!s->files || now_us > s->listed_us + LIST_AGE_MAX_US) {
		list_files(s, db);
		s->listed_us = now_us;
	}
	const struct rocks_start *sorted = reverse ? s->sorted + s->count : s->sorted;
	size_t low = 0, high = s->count;
	while (low < high) {
		size_t middle = low + (high - low) / 2;
		int order = compare_starts(&sorted[middle], &after);
		if (order < 0 || (order == 0 && !reverse))
			low = middle + 1;
		else
			high = middle;
	}
	buf_clear(key);
	size_t at = reverse ? low - 1 : low; /* wraps if there is none below */
	if (at < s->count && strcmp(sorted[at].table, after.table) == 0)
		buf_append_slice(key, sorted[at].key);
	pthread_mutex_unlock(&s->mutex);
}
