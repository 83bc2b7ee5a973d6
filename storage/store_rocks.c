/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store_rocks.h"

#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "base/bytes.h"
#include "storage/keyspace.h"
#include "storage/rocks_dir.h"
#include "storage/rocks_write.h"

/* Table numbers are cipher domains, which makes them part of an encrypted store's format. */
_Static_assert(STORE_DATA == 0 && STORE_META == 1 && STORE_TREE == 2 && STORE_HINT == 3 && STORE_LEDGER == 4,
	       "tables keep their numbers");

#define NOT_AUTHENTIC "Corruption: an encrypted value failed authentication"

struct store_scan {
	struct store_rocks *r;
	rocksdb_readoptions_t *options; /* lives as long as the iterator, which points into it */
	rocksdb_iterator_t *iterator;
	rocksdb_perfcontext_t *counters; /* of a short scan, which stays on one thread; else NULL */
	enum store_table table;
	struct buf file_start; /* the key at which the scan enters its next table file; empty: there is none */
	struct buf value;      /* of the current row, decrypted */
	size_t end_size, first_size;
	bool reverse;
	bool started;
	bool ended;
	uint8_t end[]; /* the upper bound's bytes, then the lower one's; RocksDB keeps the pointers */
};

static const struct store_class store_rocks_class;

struct store_rocks *store_rocks_of(struct store *s)
{
	KV_ASSERT(s);
	KV_ASSERT(s->class == &store_rocks_class);
	return container_of(s, struct store_rocks, store);
}

void rocks_stop_counting(void)
{
	static _Thread_local bool stopped;
	if (!stopped)
		rocksdb_set_perf_level(rocksdb_disable);
	stopped = true;
}

static void count(_Atomic uint64_t *counter, uint64_t add)
{
	atomic_fetch_add_explicit(counter, add, memory_order_relaxed);
}

static bool starts_with(const char *text, const char *prefix) { return strncmp(text, prefix, strlen(prefix)) == 0; }

enum kv_status rocks_status_of(const char *message)
{
	if (starts_with(message, "Corruption"))
		return KV_CORRUPT;
	if (starts_with(message, "Result incomplete"))
		return KV_AGAIN;
	return KV_IO;
}

bool rocks_is_cache_miss(const char *message)
{
	return rocks_status_of(message) == KV_AGAIN || starts_with(message, "Operation timed out");
}

enum kv_status store_rocks_fail(struct store_rocks *r, const char *what, char *message)
{
	KV_ASSERT(message);
	enum kv_status status = rocks_status_of(message) == KV_CORRUPT ? KV_CORRUPT : KV_IO;
	int error = pthread_mutex_lock(&r->failure_mutex);
	KV_ASSERT(error == 0);
	if (r->failure.status == KV_OK) {
		(void)error_set(&r->failure, status, "%s: %s", what, rocks_dir_strip(r->path, message));
		atomic_store(&r->failed, (int)status);
	}
	error = pthread_mutex_unlock(&r->failure_mutex);
	KV_ASSERT(error == 0);
	rocksdb_free(message);
	return status;
}

enum kv_status store_rocks_failed(struct store_rocks *r)
{
	return (enum kv_status)atomic_load_explicit(&r->failed, memory_order_relaxed);
}

bool store_rocks_failure(struct store *s, struct error *ret)
{
	struct store_rocks *r = store_rocks_of(s);
	int error = pthread_mutex_lock(&r->failure_mutex);
	KV_ASSERT(error == 0);
	bool any = r->failure.status != KV_OK;
	if (any)
		*ret = r->failure;
	error = pthread_mutex_unlock(&r->failure_mutex);
	KV_ASSERT(error == 0);
	return any;
}

bool store_rocks_is_encrypted(struct store *s) { return store_rocks_of(s)->cipher != NULL; }

bool store_rocks_torn(struct store *s, struct rocks_torn *ret)
{
	const struct store_rocks *r = store_rocks_of(s);
	if (r->torn.size > 0)
		*ret = r->torn;
	return r->torn.size > 0;
}

/** Takes PINNED over, the stored value of KEY. KV_CORRUPT if it is not authentic. */
static enum kv_status take_pinned(struct store_rocks *r, enum store_table table, struct slice key,
				  rocksdb_pinnableslice_t *pinned, struct buf *ret)
{
	if (!pinned)
		return KV_NOT_FOUND;
	size_t size;
	const char *value = rocksdb_pinnableslice_value(pinned, &size);
	bool authentic = true;
	if (r->cipher)
		authentic = cipher_open(r->cipher, (uint8_t)table, key, slice_of(value, size), ret);
	else
		buf_append(ret, value, size);
	rocksdb_pinnableslice_destroy(pinned);
	return authentic ? KV_OK : KV_CORRUPT;
}

static const rocksdb_readoptions_t *disk_read_options(struct store_rocks *r, enum store_table table,
						      struct slice key)
{
	return table != STORE_DATA || cache_admission_admits(&r->admission, key) ? r->read_any : r->read_passing;
}

static enum kv_status store_rocks_get(struct store *s, enum store_table table, struct slice key, bool cache_only,
				      struct buf *ret)
{
	struct store_rocks *r = store_rocks_of(s);
	KV_ASSERT(table < STORE_TABLE_COUNT);
	KV_ASSERT(key.size > 0);
	if (store_rocks_failed(r) != KV_OK)
		return store_rocks_failed(r);
	rocks_stop_counting();
	striped_count(&r->reads, 1);
	char *message = NULL;
	rocksdb_pinnableslice_t *pinned =
		rocksdb_get_pinned_cf(r->db, cache_only ? r->read_cached : disk_read_options(r, table, key),
				      r->tables[table], (const char *)key.data, key.size, &message);
	if (message) {
		KV_ASSERT(!pinned);
		if (!cache_only || !rocks_is_cache_miss(message))
			return store_rocks_fail(r, "read", message);
		striped_count(&r->reads_again, 1);
		rocksdb_free(message);
		return KV_AGAIN;
	}
	enum kv_status status = take_pinned(r, table, key, pinned, ret);
	return status == KV_CORRUPT ? store_rocks_fail(r, "read", xstrdup(NOT_AUTHENTIC)) : status;
}

/** No failure of the store: it is told, and whoever needs the key finds out for himself. */
static enum kv_status store_rocks_look(struct store *s, enum store_table table, struct slice key, struct buf *ret)
{
	struct store_rocks *r = store_rocks_of(s);
	KV_ASSERT(table < STORE_TABLE_COUNT);
	KV_ASSERT(key.size > 0);
	rocks_stop_counting();
	striped_count(&r->reads, 1);
	char *message = NULL;
	rocksdb_pinnableslice_t *pinned = rocksdb_get_pinned_cf(r->db, r->read_any, r->tables[table],
								(const char *)key.data, key.size, &message);
	if (!message)
		return take_pinned(r, table, key, pinned, ret);
	KV_ASSERT(!pinned);
	enum kv_status status = rocks_status_of(message) == KV_CORRUPT ? KV_CORRUPT : KV_IO;
	rocksdb_free(message);
	return status;
}

static rocksdb_readoptions_t *scan_options(struct slice end)
{
	rocksdb_readoptions_t *options = rocksdb_readoptions_create();
	rocksdb_readoptions_set_total_order_seek(options, 1);
	/* A scan reads each block once: it should not push out those that gets need. */
	rocksdb_readoptions_set_fill_cache(options, 0);
	rocksdb_readoptions_set_background_purge_on_iterator_cleanup(options, 1);
	if (end.size > 0)
		rocksdb_readoptions_set_iterate_upper_bound(options, (const char *)end.data, end.size);
	return options;
}

/** True if all keys from FIRST up to END begin with the same partition number. */
static bool is_in_one_partition(struct slice first, struct slice end)
{
	if (first.size < PARTITION_KEY_SIZE || end.size < PARTITION_KEY_SIZE || first.data[0] != end.data[0])
		return false;
	return end.data[1] == first.data[1] || (end.data[1] == first.data[1] + 1 && end.size == PARTITION_KEY_SIZE);
}

enum scan_kind { SCAN_LONG, SCAN_SHORT, SCAN_SHORT_REVERSE };

static enum kv_status scan_open(struct store *s, enum store_table table, struct slice first, struct slice end,
				enum scan_kind kind, struct store_scan **ret)
{
	struct store_rocks *r = store_rocks_of(s);
	KV_ASSERT(table < STORE_TABLE_COUNT);
	if (store_rocks_failed(r) != KV_OK)
		return store_rocks_failed(r);
	rocks_stop_counting();
	struct store_scan *scan = xmalloc(sizeof *scan + end.size + first.size);
	*scan = (struct store_scan){
		.r = r, .table = table, .end_size = end.size, .reverse = kind == SCAN_SHORT_REVERSE};
	scan->first_size = scan->reverse ? first.size : 0;
	buf_append_slice(&scan->file_start, scan->reverse ? end : first);
	rocks_starts_next(&r->starts, r->db, table, scan->reverse, &scan->file_start);
	if (end.size > 0)
		memcpy(scan->end, end.data, end.size);
	scan->options = scan_options(slice_of(scan->end, end.size));
	/* The seek then passes over the files whose Bloom filter lacks the partition. */
	if (kind == SCAN_LONG && table == STORE_DATA && is_in_one_partition(first, end))
		rocksdb_readoptions_set_total_order_seek(scan->options, 0);
	/* The tree table is read a few rows a partition at a time, so neighbours need the same blocks. */
	rocksdb_readoptions_set_fill_cache(scan->options, kind != SCAN_LONG || table == STORE_TREE);
	if (kind != SCAN_LONG) {
		rocksdb_set_perf_level(rocksdb_enable_count);
		scan->counters = rocksdb_perfcontext_create();
		rocksdb_perfcontext_reset(scan->counters);
	}
	if (scan->reverse && first.size > 0)
		rocksdb_readoptions_set_iterate_lower_bound(
			scan->options, memcpy(scan->end + end.size, first.data, first.size), first.size);
	scan->iterator = rocksdb_create_iterator_cf(r->db, scan->options, r->tables[table]);
	count(&r->scans_open, 1);
	if (end.size > 0 && slice_compare(first, end) >= 0)
		scan->ended = true;
	else if (scan->reverse)
		rocksdb_iter_seek_to_last(scan->iterator);
	else
		rocksdb_iter_seek(scan->iterator, first.size > 0 ? (const char *)first.data : "", first.size);
	*ret = scan;
	return KV_OK;
}

static enum kv_status store_rocks_scan_open(struct store *s, enum store_table table, struct slice first,
					    struct slice end, struct store_scan **ret)
{
	return scan_open(s, table, first, end, SCAN_LONG, ret);
}

static enum kv_status store_rocks_seek_open(struct store *s, enum store_table table, struct slice first,
					    struct slice end, bool reverse, struct store_scan **ret)
{
	KV_ASSERT(end.size > 0);
	return scan_open(s, table, first, end, reverse ? SCAN_SHORT_REVERSE : SCAN_SHORT, ret);
}

/** True if the scan has reached START when it is at KEY, or at its end if KEY is empty. */
static bool has_reached(const struct store_scan *scan, struct slice start, struct slice key)
{
	if (scan->reverse)
		return slice_compare(start,
				     key.size > 0 ? key : slice_of(scan->end + scan->end_size, scan->first_size)) >=
		       0;
	if (key.size > 0)
		return slice_compare(start, key) <= 0;
	return scan->end_size == 0 || slice_compare(start, slice_of(scan->end, scan->end_size)) < 0;
}

/** Makes sure that the files which the scan has reached at KEY were entered: see rocks_starts.h. */
static enum kv_status check_files_passed(struct store_scan *scan, struct slice key)
{
	struct store_rocks *r = scan->r;
	while (scan->file_start.size > 0) {
		struct slice start = buf_slice(&scan->file_start);
		if (!has_reached(scan, start, key))
			break;
		char *message = NULL;
		/* Otherwise each file would cost another pass over the deletion markers that follow. */
		rocksdb_readoptions_set_max_skippable_internal_keys(scan->options, 1);
		rocksdb_iterator_t *second =
			rocksdb_create_iterator_cf(r->db, scan->options, r->tables[scan->table]);
		(scan->reverse ? rocksdb_iter_seek_for_prev : rocksdb_iter_seek)(second, (const char *)start.data,
										 start.size);
		rocksdb_iter_get_error(second, &message);
		rocksdb_iter_destroy(second);
		if (message && rocks_status_of(message) == KV_AGAIN)
			rocksdb_free(TAKE_PTR(message));
		if (message)
			return store_rocks_fail(r, "scan", message);
		rocks_starts_next(&r->starts, r->db, scan->table, scan->reverse, &scan->file_start);
	}
	return KV_OK;
}

static bool store_rocks_scan_next(struct store_scan *scan, struct store_row *ret, enum kv_status *ret_status)
{
	*ret_status = store_rocks_failed(scan->r);
	if (*ret_status != KV_OK || scan->ended)
		return false;
	if (scan->started && scan->reverse)
		rocksdb_iter_prev(scan->iterator);
	else if (scan->started)
		rocksdb_iter_next(scan->iterator);
	scan->started = true;
	if (!rocksdb_iter_valid(scan->iterator)) {
		scan->ended = true;
		char *message = NULL;
		rocksdb_iter_get_error(scan->iterator, &message);
		*ret_status = message ? store_rocks_fail(scan->r, "scan", message)
				      : check_files_passed(scan, (struct slice){0});
		return false;
	}
	size_t key_size, value_size;
	const char *key = rocksdb_iter_key(scan->iterator, &key_size);
	const char *value = rocksdb_iter_value(scan->iterator, &value_size);
	*ret_status = check_files_passed(scan, slice_of(key, key_size));
	if (*ret_status != KV_OK)
		return false;
	struct store_row row = {.key = slice_of(key, key_size), .value = slice_of(value, value_size)};
	if (scan->r->cipher) {
		buf_clear(&scan->value);
		if (!cipher_open(scan->r->cipher, (uint8_t)scan->table, row.key, row.value, &scan->value)) {
			*ret_status = store_rocks_fail(scan->r, "scan", xstrdup(NOT_AUTHENTIC));
			return false;
		}
		row.value = buf_slice(&scan->value);
	}
	*ret = row;
	return true;
}

static void store_rocks_scan_close(struct store_scan *scan)
{
	if (scan->counters) {
		count(&scan->r->markers_passed,
		      rocksdb_perfcontext_metric(scan->counters, rocksdb_internal_delete_skipped_count));
		rocksdb_perfcontext_destroy(scan->counters);
		rocksdb_set_perf_level(rocksdb_disable);
	}
	rocksdb_iter_destroy(scan->iterator);
	rocksdb_readoptions_destroy(scan->options);
	buf_release(&scan->file_start);
	buf_release(&scan->value);
	uint64_t before = atomic_fetch_sub_explicit(&scan->r->scans_open, 1, memory_order_relaxed);
	KV_ASSERT(before > 0);
	free(scan);
}

/** Sets RET to the last key of a table; KV_NOT_FOUND if it is empty. */
static enum kv_status last_key(struct store_rocks *r, enum store_table table, struct buf *ret)
{
	rocksdb_readoptions_t *options = scan_options((struct slice){0});
	rocksdb_iterator_t *iterator = rocksdb_create_iterator_cf(r->db, options, r->tables[table]);
	rocksdb_iter_seek_to_last(iterator);
	enum kv_status status = KV_OK;
	if (rocksdb_iter_valid(iterator)) {
		size_t size;
		const char *key = rocksdb_iter_key(iterator, &size);
		buf_append(ret, key, size);
	} else {
		char *message = NULL;
		rocksdb_iter_get_error(iterator, &message);
		status = message ? store_rocks_fail(r, "scan", message) : KV_NOT_FOUND;
	}
	rocksdb_iter_destroy(iterator);
	rocksdb_readoptions_destroy(options);
	return status;
}

/*
 * One range tombstone. Compaction frees the space as it meets it. Deleting whole table files first would free it at
 * once, but a crash before the tombstone is written could bring back older values from the files that stay.
 */
static enum kv_status store_rocks_remove_range(struct store *s, enum store_table table, struct slice first,
					       struct slice end)
{
	struct store_rocks *r = store_rocks_of(s);
	KV_ASSERT(table < STORE_TABLE_COUNT);
	if (store_rocks_failed(r) != KV_OK)
		return store_rocks_failed(r);
	CLEANUP(buf_release) struct buf last = BUF_INIT;
	bool to_table_end = end.size == 0;
	if (to_table_end) {
		/* A tombstone needs an end: the last key, which goes by itself. */
		enum kv_status status = last_key(r, table, &last);
		if (status != KV_OK)
			return status == KV_NOT_FOUND ? KV_OK : status;
		end = buf_slice(&last);
	}
	rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
	int order = slice_compare(first, end);
	if (order < 0)
		rocksdb_writebatch_delete_range_cf(batch, r->tables[table],
						   first.size > 0 ? (const char *)first.data : "", first.size,
						   (const char *)end.data, end.size);
	if (order <= 0 && to_table_end)
		rocksdb_writebatch_delete_cf(batch, r->tables[table], (const char *)end.data, end.size);
	bool any = rocksdb_writebatch_count(batch) > 0;
	enum kv_status status = any ? rocks_write_batch(r, batch) : KV_OK;
	if (table == STORE_DATA && first.size == PARTITION_KEY_SIZE) {
		uint16_t partition = load_be16(first.data);
		atomic_fetch_or(&r->dropped[partition / 64], UINT64_C(1) << partition % 64);
	}
	rocksdb_writebatch_destroy(batch);
	return status;
}

static void store_rocks_stats(struct store *s, struct store_stats *ret)
{
	struct store_rocks *r = store_rocks_of(s);
	*ret = (struct store_stats){
		.batches = atomic_load_explicit(&r->batches, memory_order_relaxed),
		.syncs = atomic_load_explicit(&r->syncs, memory_order_relaxed),
		.ops = atomic_load_explicit(&r->ops, memory_order_relaxed),
		.reads = striped_sum(&r->reads),
		.reads_again = striped_sum(&r->reads_again),
		.markers_passed = atomic_load_explicit(&r->markers_passed, memory_order_relaxed),
	};
	for (size_t table = 0; table < STORE_TABLE_COUNT; table++) {
		uint64_t size;
		ret->bytes_live += atomic_load_explicit(&r->census[table].live_size, memory_order_relaxed);
		if (rocksdb_property_int_cf(r->db, r->tables[table], "rocksdb.cur-size-all-mem-tables", &size) == 0)
			ret->bytes_live += size;
	}
	uint64_t stopped;
	if (rocksdb_property_int(r->db, "rocksdb.is-write-stopped", &stopped) == 0)
		ret->write_stopped = stopped != 0;
	uint64_t rate; /* bytes a second; 0: as fast as they come */
	if (rocksdb_property_int(r->db, "rocksdb.actual-delayed-write-rate", &rate) == 0)
		ret->write_slowed = rate != 0;
	ret->write_stopped |= store_rocks_failed(r) != KV_OK;
}

void store_rocks_free(struct store_rocks *r)
{
	rocks_write_release(r);
	if (r->db)
		rocksdb_cancel_all_background_work(r->db, /* wait= */ 1);
	for (size_t i = 0; i < STORE_TABLE_COUNT; i++)
		if (r->tables[i])
			rocksdb_column_family_handle_destroy(r->tables[i]);
	if (r->probe)
		rocksdb_column_family_handle_destroy(r->probe);
	if (r->guard)
		rocksdb_column_family_handle_destroy(r->guard);
	if (r->db)
		rocksdb_close(r->db);
	if (r->cache)
		rocksdb_cache_destroy(r->cache);
	sync_file_end(&r->sync_file, /* clean= */ store_rocks_failed(r) == KV_OK);
	if (r->directory >= 0)
		close(r->directory);
	cipher_free(r->cipher);
	free(r->path);
	cache_admission_release(&r->admission);
	rocks_pace_release(&r->pace);
	rocks_starts_release(&r->starts);
	rocksdb_writeoptions_destroy(r->write_synced);
	rocksdb_writeoptions_destroy(r->write_unsynced);
	rocksdb_readoptions_destroy(r->read_any);
	rocksdb_readoptions_destroy(r->read_passing);
	rocksdb_readoptions_destroy(r->read_cached);
	int error = pthread_mutex_destroy(&r->failure_mutex);
	KV_ASSERT(error == 0);
	free(r);
}

/*
 * Memtables are written out first: without that, logs are linked too, and this version does not sync them (fixed in 9.4). What is written meanwhile is
 * in a log that is copied, and synced.
 */
enum kv_status store_rocks_checkpoint(struct store *s, const char *path, struct error *err)
{
	struct store_rocks *r = store_rocks_of(s);
	char *message = NULL;
	rocksdb_checkpoint_t *checkpoint = rocksdb_checkpoint_object_create(r->db, &message);
	if (!message)
		rocksdb_checkpoint_create(checkpoint, path, /* log_size_for_flush= */ 0, &message);
	if (checkpoint)
		rocksdb_checkpoint_object_destroy(checkpoint);
	if (!message)
		return r->cipher ? keyring_copy(r->path, path, err) : KV_OK;
	rocks_dir_strip(r->path, rocks_dir_strip(path, message));
	enum kv_status status =
		error_set(err, KV_IO, "cannot create a checkpoint in %.100s: %.100s", path, message);
	rocksdb_free(message);
	return status;
}

static void store_rocks_close(struct store *s)
{
	struct store_rocks *r = store_rocks_of(s);
	KV_ASSERT(atomic_load(&r->scans_open) == 0);
	/* Nobody was promised the unsynced tail, so an error here takes nothing from anyone. */
	if (r->sync_file.active)
		(void)rocks_write(s, NULL, 0, /* sync= */ true);
	store_rocks_free(r);
}

static const struct store_class store_rocks_class = {
	.write = rocks_write,
	.write_parts = rocks_write_parts,
	.get = store_rocks_get,
	.look = store_rocks_look,
	.scan_open = store_rocks_scan_open,
	.seek_open = store_rocks_seek_open,
	.scan_next = store_rocks_scan_next,
	.scan_close = store_rocks_scan_close,
	.remove_range = store_rocks_remove_range,
	.stats = store_rocks_stats,
	.close = store_rocks_close,
};

struct store_rocks *store_rocks_alloc(void)
{
	struct store_rocks *r = xcalloc(1, sizeof *r);
	r->store.class = &store_rocks_class;
	r->directory = -1;
	r->starts = ROCKS_STARTS_INIT;
	for (size_t i = 0; i < STORE_TABLE_COUNT; i++)
		r->census[i] = ROCKS_CENSUS_INIT;
	int error = pthread_mutex_init(&r->failure_mutex, NULL);
	KV_ASSERT(error == 0);
	rocks_pace_init(&r->pace);
	r->write_synced = rocksdb_writeoptions_create();
	rocksdb_writeoptions_set_sync(r->write_synced, 1);
	r->write_unsynced = rocksdb_writeoptions_create();
	r->read_any = rocksdb_readoptions_create();
	r->read_passing = rocksdb_readoptions_create();
	rocksdb_readoptions_set_fill_cache(r->read_passing, 0);
	r->read_cached = rocksdb_readoptions_create();
	rocksdb_readoptions_set_read_tier(r->read_cached, 1); /* kBlockCacheTier */
	/* That tier still reads the partitions of an index from the disk. A deadline that has passed prevents it. */
	rocksdb_readoptions_set_deadline(r->read_cached, 1);
	return r;
}
