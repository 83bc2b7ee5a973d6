/* SPDX-License-Identifier: Apache-2.0 */
#include "server/backup/backup_locks.h"

#include "proto/keyhash.h"
#include "schema/stored.h"
#include "server/disk/lock_replay.h"
#include "storage/keyspace.h"

struct lock_loading {
	struct backup_locks *locks;
	uint32_t partitions;
};

static void add(void *owner, const struct lock_row *row)
{
	const struct lock_loading *loading = owner;
	const uint64_t hash = key_hash(row->key);
	const struct keyspace_key key = {.partition = hash_partition(hash, loading->partitions),
					 .leaf = hash_leaf(hash, loading->partitions),
					 .bucket = row->bucket,
					 .key = row->key};
	CLEANUP(buf_release) struct buf row_key = BUF_INIT;
	keyspace_data_key(&row_key, &key);

	const struct backup_lock lock = {.row_key = arena_copy(&loading->locks->keys, buf_slice(&row_key)),
					 .holder = row->holder};
	KV_ASSERT(lock.row_key.data);
	buf_append(&loading->locks->sorted, &lock, sizeof lock);
}

static enum kv_status add_rows(struct lock_loading *loading, struct store *store)
{
	struct store_scan *scan = NULL;
	enum kv_status status = store_scan_open(store, STORE_META, slice_str(META_PREFIX(META_LOCK)),
						slice_str(META_END(META_LOCK)), &scan);

	for (struct store_row row; status == KV_OK && store_scan_next(store, scan, &row, &status);) {
		struct lock_row lock;
		if (lock_row_read(row.key, row.value, &lock))
			add(loading, &lock);
		else
			status = KV_CORRUPT;
	}

	store_scan_close(store, scan);
	return status;
}

static int compare(const void *a, const void *b)
{
	return slice_compare(((const struct backup_lock *)a)->row_key, ((const struct backup_lock *)b)->row_key);
}

static size_t count_of(const struct backup_locks *locks) { return locks->sorted.size / sizeof(struct backup_lock); }

enum kv_status backup_locks_load(struct backup_locks *locks, struct store *store, uint32_t partitions)
{
	KV_ASSERT(count_of(locks) == 0);
	struct lock_loading loading = {.locks = locks, .partitions = partitions};
	locks->keys = ARENA_INIT(SIZE_MAX);

	enum kv_status status = add_rows(&loading, store);
	if (status == KV_OK)
		status = lock_journals_read(store, add, &loading);

	if (count_of(locks) > 0)
		qsort(locks->sorted.data, count_of(locks), sizeof(struct backup_lock), compare);
	return status;
}

void backup_locks_release(struct backup_locks *locks)
{
	arena_release(&locks->keys);
	buf_release(&locks->sorted);
}

/** How many sort before ROW_KEY. */
static size_t rank_of(const struct backup_locks *locks, struct slice row_key)
{
	const struct backup_lock *all = (const void *)locks->sorted.data;
	size_t low = 0, high = count_of(locks);

	while (low < high) {
		size_t middle = low + (high - low) / 2;
		if (slice_compare(all[middle].row_key, row_key) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

struct backup_lock_range backup_locks_between(const struct backup_locks *locks, struct slice first,
					      struct slice end)
{
	const struct backup_lock *all = (const void *)locks->sorted.data;
	if (count_of(locks) == 0)
		return (struct backup_lock_range){0};

	return (struct backup_lock_range){.first = all + rank_of(locks, first),
					  .end = all + (end.size > 0 ? rank_of(locks, end) : count_of(locks))};
}

struct backup_lock_range backup_locks_of(const struct backup_locks *locks, struct slice row_key)
{
	const struct backup_lock_range rest = backup_locks_between(locks, row_key, slice_of(NULL, 0));
	struct backup_lock_range range = {.first = rest.first, .end = rest.first};

	while (range.end != rest.end && slice_equal(range.end->row_key, row_key))
		range.end++;
	return range;
}
