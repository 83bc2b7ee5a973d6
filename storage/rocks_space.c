/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_space.h"

#include <stdatomic.h>

#include "base/bytes.h"
#include "storage/keyspace.h"
#include "storage/rocks_inside.h"

enum {
	DROPPED_SIZE_MIN = 16 << 10, /* the estimate for an empty range can be a block */
	BOTTOMMOST_SKIP = 0,         /* BottommostLevelCompaction::kSkip; c.h has no name for it */
	BOTTOMMOST_FORCE = 3,        /* kForceOptimized: rewrite the files that this compaction has not written */
};

static uint64_t property(struct store_rocks *r, enum store_table table, const char *name)
{
	uint64_t value;
	return rocksdb_property_int_cf(r->db, r->tables[table], name, &value) == 0 ? value : 0;
}

void rocks_space_measure(struct store *s, enum store_table table, struct rocks_space *ret)
{
	struct store_rocks *r = store_rocks_of(s);
	KV_ASSERT(table < STORE_TABLE_COUNT);
	struct rocks_totals totals = rocks_census_take(&r->census[table], r->db, r->tables[table]);
	const struct rocks_contents all = totals.all, first = totals.first;
	uint64_t in_memory = property(r, table, "rocksdb.cur-size-all-mem-tables");
	*ret = (struct rocks_space){
		.stored_size = all.size + in_memory,
		.entries = all.entries + property(r, table, "rocksdb.num-entries-active-mem-table"),
		.deletions = all.deletions + property(r, table, "rocksdb.num-deletes-active-mem-table"),
		.file_size = all.file_size,
		.memory_size = in_memory,
		.range_deletions = all.range_deletions,
		.first_files = first.files,
		.first_size = totals.merge_size,
		.first_stored_size = first.size,
		.first_entries = first.entries,
	};
	/* Below the base level a step reads about step_limit, and up to twice that. */
	ret->step_size = MAX(ret->first_size, MIN(ret->file_size, 2 * r->step_limit)) + in_memory;
	for (size_t i = 0; i < STORE_TABLE_COUNT; i++)
		ret->flush_size += property(r, (enum store_table)i, "rocksdb.cur-size-all-mem-tables");
}

const char *rocks_space_directory(struct store *s) { return container_of(s, struct store_rocks, store)->path; }

uint64_t rocks_space_backlog(struct store *s)
{
	return property(store_rocks_of(s), STORE_DATA, "rocksdb.estimate-pending-compaction-bytes");
}

struct rocks_delays rocks_space_delays(struct store *s)
{
	const struct rocks_throttle *t = &store_rocks_of(s)->throttle;
	return (struct rocks_delays){.total_us = atomic_load(&t->delayed_us),
				     .last_us = atomic_load(&t->last_delay_us)};
}

struct rocks_cache_use rocks_space_cache(struct store *s)
{
	struct store_rocks *r = store_rocks_of(s);
	return (struct rocks_cache_use){.limit = r->cache_size,
					.used = property(r, STORE_DATA, "rocksdb.block-cache-usage"),
					.pinned = property(r, STORE_DATA, "rocksdb.block-cache-pinned-usage")};
}

void rocks_space_fit_cache(struct store *s)
{
	struct store_rocks *r = store_rocks_of(s);
	uint64_t needed = rocksdb_cache_get_pinned_usage(r->cache) + r->cache_size / CACHE_UNPINNED_PARTS;
	rocksdb_cache_set_capacity(r->cache, MAX(r->cache_size, needed));
}

/** FIRST and LAST have KEY_SIZE bytes, or are NULL for all keys. */
static void compact_range(struct store_rocks *r, enum store_table table, const char *first, const char *last,
			  size_t key_size)
{
	rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();
	rocksdb_compactoptions_set_exclusive_manual_compaction(options, 0);
	/*
	 * Without snapshots the last level has no obsolete versions. But a file that overlaps no other is moved there with its deletion
	 * markers. That is rare among records, which are ordered by hash.
	 */
	rocksdb_compactoptions_set_bottommost_level_compaction(options, table == STORE_DATA ? BOTTOMMOST_SKIP
											    : BOTTOMMOST_FORCE);
	rocksdb_compact_range_cf_opt(r->db, r->tables[table], options, first, key_size, last, key_size);
	rocksdb_compactoptions_destroy(options);
}

bool rocks_space_flush(struct store *s)
{
	struct store_rocks *r = store_rocks_of(s);
	char *message = NULL;
	rocksdb_flushoptions_t *flush = rocksdb_flushoptions_create();
	for (size_t i = 0; i < STORE_TABLE_COUNT && !message; i++)
		rocksdb_flush_cf(r->db, flush, r->tables[i], &message);
	if (!message)
		rocksdb_flush_cf(r->db, flush, r->probe, &message); /* ROCKS_PACKED_KEY would keep its log */
	rocksdb_flushoptions_destroy(flush);
	bool flushed = !message;
	rocksdb_free(message); /* cancelled, or an error that RocksDB returns to the next write */
	return flushed;
}

bool rocks_space_compact(struct store *s, enum store_table table)
{
	KV_ASSERT(table < STORE_TABLE_COUNT);
	struct store_rocks *r = store_rocks_of(s);
	uint64_t interruptions = atomic_load(&r->interruptions);
	if (!rocks_space_flush(s))
		return false;

	compact_range(r, table, NULL, NULL, 0);
	return atomic_load(&r->interruptions) == interruptions;
}

/*
 * The C API cannot compact one level. But keys are ordered by hash, so the files of level 0 overlap, and compacting any key of one
 * takes them all. Further down it takes one file of each level.
 */
void rocks_space_merge_first(struct store *s)
{
	struct store_rocks *r = store_rocks_of(s);
	rocksdb_column_family_metadata_t *all = rocksdb_get_column_family_metadata_cf(r->db, r->tables[STORE_DATA]);
	rocksdb_level_metadata_t *level = rocksdb_column_family_metadata_get_level_metadata(all, 0);
	rocksdb_sst_file_metadata_t *file = rocksdb_level_metadata_get_sst_file_metadata(level, 0);
	if (file) {
		size_t size;
		char *key = rocksdb_sst_file_metadata_get_smallestkey(file, &size);
		compact_range(r, STORE_DATA, key, key, size);
		rocksdb_free(key);
		rocksdb_sst_file_metadata_destroy(file);
	}
	rocksdb_level_metadata_destroy(level);
	rocksdb_column_family_metadata_destroy(all);
}

uint64_t rocks_range_size(struct store_rocks *r, struct slice first, struct slice end)
{
	const char *first_key = (const char *)first.data, *end_key = (const char *)end.data;
	char *message = NULL;
	uint64_t size = 0;
	rocksdb_approximate_sizes_cf(r->db, r->tables[STORE_DATA], 1, &first_key, &first.size, &end_key, &end.size,
				     &size, &message);
	if (message)
		size = UINT64_MAX;
	rocksdb_free(message);
	return size;
}

/** Small partitions share their files, so the compaction of one often leaves nothing to do for the next. */
static void compact_partition(struct store_rocks *r, uint16_t partition)
{
	char first[PARTITION_KEY_SIZE], end[PARTITION_KEY_SIZE];
	store_be16(first, partition);
	store_be16(end, (uint16_t)MIN(partition + 1, UINT16_MAX));
	if (rocks_range_size(r, slice_of(first, sizeof first), slice_of(end, sizeof end)) >= DROPPED_SIZE_MIN)
		compact_range(r, STORE_DATA, first, end, PARTITION_KEY_SIZE);
}

bool rocks_space_compact_dropped(struct store *s)
{
	struct store_rocks *r = store_rocks_of(s);
	uint64_t dropped[ARRAY_SIZE(r->dropped)], any = 0;
	for (size_t i = 0; i < ARRAY_SIZE(dropped); i++) {
		dropped[i] = atomic_exchange(&r->dropped[i], 0);
		any |= dropped[i];
	}
	uint64_t interruptions = atomic_load(&r->interruptions);
	if (!any || !rocks_space_flush(s))
		return false;

	bool interrupted = false;
	for (uint32_t partition = 0; partition <= UINT16_MAX; partition++) {
		uint64_t bit = UINT64_C(1) << partition % 64;
		if (!(dropped[partition / 64] & bit))
			continue;

		if (!interrupted)
			compact_partition(r, (uint16_t)partition);
		interrupted = atomic_load(&r->interruptions) != interruptions;
		if (interrupted)
			atomic_fetch_or(&r->dropped[partition / 64], bit); /* for the next call */
	}
	return !interrupted;
}

void rocks_space_hurry(struct store *s, bool hurried) { atomic_store(&store_rocks_of(s)->pace.hurried, hurried); }

void rocks_space_interrupt(struct store *s)
{
	struct store_rocks *r = store_rocks_of(s);
	atomic_fetch_add(&r->interruptions, 1);
	rocksdb_disable_manual_compaction(r->db); /* returns once none is running */
	rocksdb_enable_manual_compaction(r->db);
}

bool rocks_space_pause(struct store *s, bool paused)
{
	struct store_rocks *r = store_rocks_of(s);
	atomic_store(&r->throttle.paused, paused);
	const char *name = "disable_auto_compactions", *value = paused ? "true" : "false";
	char *message = NULL;
	rocksdb_set_options_cf(r->db, r->tables[STORE_DATA], 1, &name, &value, &message);
	rocksdb_set_options_cf(r->db, r->tables[STORE_TREE], 1, &name, &value, &message);

	bool stored = !message;
	rocksdb_free(message);
	return stored;
}

void rocks_space_cancel(struct store *s)
{
	struct store_rocks *r = store_rocks_of(s);
	atomic_store(&r->is_cancelled, true);
	rocksdb_cancel_all_background_work(r->db, /* wait= */ 0);
}
