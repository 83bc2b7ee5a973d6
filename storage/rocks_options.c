/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_options.h"

#include "storage/keyspace.h"
#include "storage/rocks_crc.h"

extern __typeof(rocks_crc_extend) rocks_crc_extend __attribute__((weak)); /* NULL unless it is linked in */

#define MIB ((uint64_t)1 << 20)

/* Of table files below the first level: all of them stay open. */
#define FILE_SIZE_MIN (32 * MIB)

/* What the first level of the data holds before it is compacted, and that of another table. Each compaction writes anew what lies below, so
   the more comes at a time the less is written; and each file more is one more for a read to look into. */
#define LEVEL0_DATA_SIZE (192 * MIB)
#define LEVEL0_TREE_SIZE (64 * MIB) /* its journal and indexes get a row with most records */
#define LEVEL0_SIZE      (16 * MIB)

/* What a compaction reads of a file at a time, instead of a block of 8 KiB; it has some twenty files open. */
#define COMPACTION_READ (256 << 10)

/* Of logs beyond two memtables. A larger memtable would be flushed for the sake of its log. */
#define LOGS_SIZE                   (32 * MIB)
#define LARGE_WRITE_BUFFER_SIZE_MAX LOGS_SIZE

#define MEMTABLE_BLOOM_RATIO 0.01 /* of a memtable's size: 14 bits for a record of 100 bytes */

/*
 * Parts of the headroom. A compaction of the first level takes that level and the next, a step each. Both should fit into half of the
 * headroom, because deletions and purges on a full disk use the other half.
 */
#define HEADROOM_STEPS          5
#define HEADROOM_LOGS           3
#define HEADROOM_PER_COMPACTION (3 * STEP_SIZE_MAX)
#define HEADROOM_FILES          16
#define STEP_SIZE_MAX           (25 * FILE_SIZE_MIN) /* RocksDB's default */
#define WRITE_BUFFER_SIZE_MIN   (MIB / 4)

enum {
	BLOOM_BITS_PER_KEY = 10,
	STORE_PER_FILTER = 48, /* bytes of table files for each byte of their filters, with the smallest records */
	LEVELS_BASE_FILES = 4, /* memtables' worth of a table file */
	WRITE_BUFFERS = 6,     /* memtables of a table: one that is written to, others on their way to the disk */
	LARGE_WRITE_BUFFERS = 2,
	CORES_PER_FLUSH = 8,
	CORES_PER_COMPACTION = 4,
	LEVEL0_FILES_MIN = 4,
	LEVEL0_FILES_MAX = MERGE_WINDOWS_MAX,
	LEVEL0_FILES_UNLIMITED = 1 << 30, /* rocks_throttle.h slows writes instead */
	LEVEL0_TREE_FILES = 16,           /* without filters, a seek reads each */
	CHECKSUM_CRC32C = 1,              /* ChecksumType of RocksDB's table format; c.h has no names for them */
	CHECKSUM_XXH3 = 4,
	FORMAT_VERSION = 5, /* of table files: full bloom filters that stay accurate when large */
	/* FATAL. A line that RocksDB cannot write into its own log, because the disk is full, makes its next line fail an
	   assertion in builds that have them, Debian's for one. It logs a full disk as a warning and as an error, so at
	   those levels the node may end before it can say why. */
	INFO_LOG_LEVEL = 4,
};

const char *rocks_table_name(enum store_table table)
{
	static const char *const names[STORE_TABLE_COUNT] = {
		[STORE_DATA] = "data", [STORE_META] = "meta",     [STORE_TREE] = "tree",
		[STORE_HINT] = "hint", [STORE_LEDGER] = "ledger",
	};
	KV_ASSERT(table < STORE_TABLE_COUNT);
	return names[table];
}

/** What keeps acknowledged writes. */
static void set_safety(rocksdb_options_t *o)
{
	/* A log that is damaged before its end is refused; the default drops everything behind the damage in silence,
	   and a replica that forgets what it accepted breaks its quorum's promises. */
	rocksdb_options_set_wal_recovery_mode(o, rocksdb_tolerate_corrupted_tail_records_recovery);
	/* Reused log files end in old records, which that recovery mode cannot tell from damage. */
	rocksdb_options_set_recycle_log_file_num(o, 0);
	rocksdb_options_set_paranoid_checks(o, 1);
	/* All table files stay open: with a limit, a cache-only read of a closed file answers OK and an empty value. */
	rocksdb_options_set_max_open_files(o, -1);
	rocksdb_options_set_manual_wal_flush(o, 0);
	rocksdb_options_set_unordered_write(o, 0);
	rocksdb_options_set_enable_pipelined_write(o, 0);
	rocksdb_options_set_wal_compression(o, rocksdb_no_compression);
}

/** SIZE, or one of so many PARTS of the headroom if that is less. */
static uint64_t fitted(const struct rocks_config *config, uint64_t size, unsigned parts)
{
	return config->headroom == 0 ? size : MIN(size, MAX(config->headroom / parts, WRITE_BUFFER_SIZE_MIN));
}

/** What bounds memory, disk and noise. */
static void set_resources(rocksdb_options_t *o, const struct rocks_config *config)
{
	/* All memtables of all tables together: near it the oldest is written out, however little it holds. */
	rocksdb_options_set_db_write_buffer_size(o, config->memory - config->cache_size);
	/* Small steps of write-back, so that a commit's sync does not wait behind a whole compaction's pages. */
	rocksdb_options_set_bytes_per_sync(o, MIB);
	rocksdb_options_compaction_readahead_size(o, COMPACTION_READ);
	/* A table that is hardly written would else keep old logs, and make the next start replay them. */
	rocksdb_options_set_max_total_wal_size(o, 2 * config->write_buffer_size +
							  fitted(config, LOGS_SIZE, HEADROOM_LOGS));
	rocksdb_options_set_max_manifest_file_size(o, 16 * MIB);
	rocksdb_options_set_keep_log_file_num(o, 4);
	rocksdb_options_set_max_log_file_size(o, 8 * MIB);
	rocksdb_options_set_info_log_level(o, INFO_LOG_LEVEL);
	rocksdb_options_set_stats_dump_period_sec(o, 0);
	rocksdb_options_set_stats_persist_period_sec(o, 0);
}

/** Files of the first level that make SIZE. */
static unsigned first_level_files(uint64_t size, uint64_t write_buffer_size)
{
	return (unsigned)MIN(MAX(size / write_buffer_size, (uint64_t)LEVEL0_FILES_MIN), (uint64_t)LEVEL0_FILES_MAX);
}

unsigned rocks_files_compacted(uint64_t write_buffer_size)
{
	return first_level_files(LEVEL0_DATA_SIZE, write_buffer_size);
}

uint64_t rocks_write_buffer_size(const struct rocks_config *config)
{
	return fitted(config, config->write_buffer_size, HEADROOM_FILES);
}

struct rocks_memtables rocks_small_memtables(const struct rocks_config *config)
{
	return (struct rocks_memtables){config->write_buffer_size, WRITE_BUFFERS, rocks_data_files(config)};
}

/* One takes most of the memory, because RocksDB flushes the second early if the first is still there. */
struct rocks_memtables rocks_large_memtables(const struct rocks_config *config)
{
	uint64_t size = MIN((config->memory - config->cache_size) / 4 * 3, LARGE_WRITE_BUFFER_SIZE_MAX);
	return (struct rocks_memtables){fitted(config, size, HEADROOM_FILES), LARGE_WRITE_BUFFERS,
					rocks_data_files(config)};
}

unsigned rocks_data_files(const struct rocks_config *config)
{
	return first_level_files(fitted(config, LEVEL0_DATA_SIZE, HEADROOM_STEPS), config->write_buffer_size);
}

uint64_t rocks_step_limit(const struct rocks_config *config)
{
	return fitted(config, STEP_SIZE_MAX, HEADROOM_STEPS);
}

static void set_first_level(rocksdb_options_t *o, unsigned files)
{
	rocksdb_options_set_level0_file_num_compaction_trigger(o, (int)files);
	rocksdb_options_set_level0_slowdown_writes_trigger(o, LEVEL0_FILES_UNLIMITED);
	rocksdb_options_set_level0_stop_writes_trigger(o, LEVEL0_FILES_UNLIMITED);
}

/** What every table has. The block cache is always on: without one, cache-only reads answer wrongly. */
static void set_blocks(rocksdb_options_t *o, rocksdb_cache_t *cache, size_t block_size, bool bloom)
{
	rocksdb_block_based_table_options_t *blocks = rocksdb_block_based_options_create();
	rocksdb_block_based_options_set_block_cache(blocks, cache);
	rocksdb_block_based_options_set_no_block_cache(blocks, 0);
	rocksdb_block_based_options_set_block_size(blocks, block_size);
	/* Whichever is faster in this program. A file names its own, and every build reads both. */
	rocksdb_block_based_options_set_checksum(blocks, rocks_crc_extend ? CHECKSUM_CRC32C : CHECKSUM_XXH3);
	rocksdb_block_based_options_set_format_version(blocks, FORMAT_VERSION);
	/* The block options own the filter; one policy is never set twice. */
	if (bloom)
		rocksdb_block_based_options_set_filter_policy(
			blocks, rocksdb_filterpolicy_create_bloom_full(BLOOM_BITS_PER_KEY));
	rocksdb_options_set_block_based_table_factory(o, blocks);
	rocksdb_block_based_options_destroy(blocks);
}

static rocksdb_options_t *table_options(rocksdb_cache_t *cache, uint64_t write_buffer_size, size_t block_size,
					bool bloom)
{
	rocksdb_options_t *o = rocksdb_options_create();
	set_blocks(o, cache, block_size, bloom);
	rocksdb_options_set_write_buffer_size(o, write_buffer_size);
	rocksdb_options_set_max_write_buffer_number(o, WRITE_BUFFERS);
	set_first_level(o, first_level_files(LEVEL0_SIZE, write_buffer_size));
	rocksdb_options_set_target_file_size_base(o, MAX(write_buffer_size, FILE_SIZE_MIN));
	rocksdb_options_set_max_bytes_for_level_base(o, LEVELS_BASE_FILES * MAX(write_buffer_size, FILE_SIZE_MIN));
	/* Levels sized from the last one up: about a tenth of dead space instead of a half. */
	rocksdb_options_set_level_compaction_dynamic_level_bytes(o, 1);
	rocksdb_options_set_compression(o, rocksdb_lz4_compression);
	return o;
}

static void set_data_sizes(rocksdb_options_t *o, const struct rocks_config *config)
{
	set_first_level(o, rocks_data_files(config));
	uint64_t file_size = rocksdb_options_get_target_file_size_base(o);
	/* RocksDB also compacts the first level when it has this size. */
	uint64_t level_size = MAX(rocksdb_options_get_max_bytes_for_level_base(o), LEVEL0_DATA_SIZE);
	rocksdb_options_set_target_file_size_base(o, fitted(config, file_size, HEADROOM_FILES));
	rocksdb_options_set_max_bytes_for_level_base(o, fitted(config, level_size, HEADROOM_STEPS));
	rocksdb_options_set_max_compaction_bytes(o, rocks_step_limit(config));
}

/** Replaces *O by a copy with the changes of TEXT. */
static void change_options(rocksdb_options_t **o, const char *text, char **message)
{
	rocksdb_options_t *changed = rocksdb_options_create();
	rocksdb_get_options_from_string(*o, text, changed, message);
	rocksdb_options_destroy(*o);
	*o = changed;
}

/**
 * A seek reads a block of every table file, and a block is at least as large as its values. Without these options, a scan of all
 * partitions would read each large value once for every partition before it. With them, the Bloom filter of a file also names its
 * partitions, and a large value starts a block of its own.
 */
static void set_partition_filter(rocksdb_options_t **o)
{
	_Static_assert(PARTITION_KEY_SIZE == 2, "the size of the prefix below");
	char *message = NULL;
	change_options(o, "prefix_extractor=fixed:2;block_based_table_factory={block_size_deviation=99}", &message);
	KV_ASSERT(!message);
}

/** With any filter RocksDB rewrites every file after 30 days, so that the filter sees it. Ours only sets the pace. */
static void set_filter(rocksdb_options_t **o, rocksdb_compactionfilter_t *filter)
{
	char *message = NULL;
	change_options(o, "periodic_compaction_seconds=0", &message); /* c.h has no setter */
	KV_ASSERT(!message);
	rocksdb_options_set_compaction_filter(*o, filter);
}

/** Each compaction needs headroom of its own. Where there is little, one compaction is divided among the threads instead. */
static void set_threads(rocksdb_options_t **o, const struct rocks_config *config)
{
	uint64_t threads = MAX(config->cores / CORES_PER_COMPACTION, 1u);
	uint64_t fit = config->headroom ? config->headroom / HEADROOM_PER_COMPACTION : threads;
	uint64_t compactions = MAX(MIN(fit, threads / 2), (uint64_t)1);
	rocksdb_options_set_max_background_compactions(*o, (int)compactions);
	rocksdb_options_set_max_subcompactions(*o, (uint32_t)(threads / compactions));
	rocksdb_options_set_max_background_flushes(
		*o, MIN(1 + (int)config->cores / CORES_PER_FLUSH, WRITE_BUFFERS - 1));
	/* For storage/rocks_write.h: the parts wait for an fsync, which is too long to spin, and they all fit one record. */
	rocksdb_options_set_allow_concurrent_memtable_write(*o, 1);
	rocksdb_options_set_enable_write_thread_adaptive_yield(*o, 0);
	char *message = NULL;
	change_options(o, "max_write_batch_group_size_bytes=32M", &message);
	KV_ASSERT(!message);
}

void rocks_options_init(struct rocks_options *o, const struct rocks_config *config,
			rocksdb_compactionfilter_t *filter)
{
	KV_ASSERT(config->cache_size > 0);
	KV_ASSERT(config->write_buffer_size > 0);
	KV_ASSERT(config->memory > config->cache_size);
	uint64_t small = MAX(config->write_buffer_size / 8, MIB);

	*o = (struct rocks_options){.cache = rocksdb_cache_create_lru(config->cache_size)};
	o->db = table_options(o->cache, MIB, 4096, /* bloom= */ false);
	set_safety(o->db);
	set_resources(o->db, config);
	set_threads(&o->db, config);
	rocksdb_options_set_create_if_missing(o->db, config->create_if_missing);
	/* A store may be older than a table, or a crash while it was made left some out; a damaged one fails its own checks. */
	rocksdb_options_set_create_missing_column_families(o->db, 1);

	/* Most reads of data are for one key, and many for keys that do not exist yet. */
	o->tables[STORE_DATA] =
		table_options(o->cache, config->write_buffer_size, ROCKS_DATA_BLOCK_SIZE, /* bloom= */ true);
	set_data_sizes(o->tables[STORE_DATA], config);
	/* Searching a memtable takes as long as asking twenty files' filters, and it seldom has a key that is not cached. */
	rocksdb_options_set_memtable_prefix_bloom_size_ratio(o->tables[STORE_DATA], MEMTABLE_BLOOM_RATIO);
	rocksdb_options_set_memtable_whole_key_filtering(o->tables[STORE_DATA], 1);
	set_partition_filter(&o->tables[STORE_DATA]);
	set_filter(&o->tables[STORE_DATA], filter);
	if (config->compression == ROCKS_ZSTD)
		rocksdb_options_set_bottommost_compression(o->tables[STORE_DATA], rocksdb_zstd_compression);
	o->tables[STORE_META] = table_options(o->cache, MIB, 4096, /* bloom= */ false);
	uint64_t tree_level = MAX(fitted(config, LEVEL0_TREE_SIZE, HEADROOM_FILES), LEVEL0_SIZE);
	uint64_t tree_buffer = MAX(small, MIN(config->write_buffer_size, tree_level / LEVEL0_TREE_FILES));
	o->tables[STORE_TREE] = table_options(o->cache, tree_buffer, 4096, /* bloom= */ false);
	set_first_level(o->tables[STORE_TREE],
			MIN(first_level_files(tree_level, tree_buffer), (unsigned)LEVEL0_TREE_FILES));
	rocksdb_options_set_disable_auto_compactions(o->tables[STORE_DATA], config->paused);
	rocksdb_options_set_disable_auto_compactions(o->tables[STORE_TREE], config->paused);
	o->tables[STORE_HINT] = table_options(o->cache, small, 4096, /* bloom= */ false);
	o->tables[STORE_LEDGER] = table_options(o->cache, small, 4096, /* bloom= */ false);
}

void rocks_options_cache_metadata(struct rocks_options *o, const struct rocks_config *config, uint64_t store_size)
{
	char *message = NULL;
	/*
	 * What is not partitioned stays pinned, or a get could have to read hundreds of KB. A partition has room for several of the
	 * longest keys, since a compaction keeps many copies of each partition's last key.
	 */
	for (size_t i = 0; i < STORE_TABLE_COUNT && !message; i++)
		change_options(
			&o->tables[i],
			"block_based_table_factory={cache_index_and_filter_blocks=true;"
			"index_type=kTwoLevelIndexSearch;index_block_restart_interval=4;metadata_block_size=16384;"
			"metadata_cache_options={top_level_index_pinning=kAll;unpartitioned_pinning=kAll}}",
			&message);
	/* With the block_size_deviation of the data, a filter's partition has a hundredth of metadata_block_size. */
	if (!message && store_size / STORE_PER_FILTER > config->cache_size / 2)
		change_options(&o->tables[STORE_DATA],
			       "block_based_table_factory={partition_filters=true;metadata_block_size=262144;"
			       "pin_l0_filter_and_index_blocks_in_cache=true}",
			       &message);
	KV_ASSERT(!message);
}

void rocks_options_skip_compression(struct rocks_options *o)
{
	for (size_t i = 0; i < STORE_TABLE_COUNT; i++) {
		rocksdb_options_set_compression(o->tables[i], rocksdb_no_compression);
		rocksdb_options_set_bottommost_compression(o->tables[i], rocksdb_no_compression);
	}
}

bool rocks_options_change(struct rocks_options *o, const char *text, char **message)
{
	rocksdb_options_t **each[] = {&o->db, &o->tables[STORE_DATA]};
	for (size_t i = 0; i < ARRAY_SIZE(each); i++) {
		change_options(each[i], text, message);
		if (*message)
			return false;
	}
	return true;
}

void rocks_options_release(struct rocks_options *o)
{
	if (o->db)
		rocksdb_options_destroy(o->db);
	for (size_t i = 0; i < STORE_TABLE_COUNT; i++)
		if (o->tables[i])
			rocksdb_options_destroy(o->tables[i]);
	if (o->cache)
		rocksdb_cache_destroy(o->cache);
	*o = (struct rocks_options){0};
}
