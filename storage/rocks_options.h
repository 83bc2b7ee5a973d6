/* SPDX-License-Identifier: Apache-2.0 */
/**
 * RocksDB's options for our tables. Each departure from a default has its reason in rocks_options.c.
 *
 * Included by the files of the engine on disk only: no other file sees RocksDB.
 */
#ifndef KV_STORAGE_ROCKS_OPTIONS_H
#define KV_STORAGE_ROCKS_OPTIONS_H

#include <rocksdb/c.h>

#include "storage/rocks_memtable.h"
#include "storage/store_rocks.h"

#define ROCKS_DATA_BLOCK_SIZE 8192u

struct rocks_options {
	rocksdb_options_t *db; /* of the database and of the column family "default" */
	rocksdb_options_t *tables[STORE_TABLE_COUNT];
	rocksdb_cache_t *cache; /* one for all tables */
};

/**
 * Builds all options. The database copies what it needs: release after opening. FILTER, of the data's compactions, is the caller's, and
 * needed until the database is closed.
 */
void rocks_options_init(struct rocks_options *o, const struct rocks_config *config,
			rocksdb_compactionfilter_t *filter);
void rocks_options_release(struct rocks_options *o);

/**
 * Charges the indexes and Bloom filters of the table files to the block cache. Indexes are partitioned, and evicted like any block.
 * Whole filters are faster, but must be pinned. So they are partitioned too if the store has a STORE_SIZE at which they could fill
 * half of the cache.
 */
void rocks_options_cache_metadata(struct rocks_options *o, const struct rocks_config *config, uint64_t store_size);

/** For an encrypted store: ciphertext does not compress, and trying costs CPU. */
void rocks_options_skip_compression(struct rocks_options *o);

/** Files of the first level of STORE_DATA that are compacted together. */
unsigned rocks_files_compacted(uint64_t write_buffer_size);

/*
 * On a small disk, sizes shrink so that a compaction fits into config->headroom: ENOSPC in a compaction stops the node.
 */

/** The size of a memtable of STORE_DATA: the configured one, or less. */
uint64_t rocks_write_buffer_size(const struct rocks_config *config);

/** The memtables that STORE_DATA starts with, and those for large rows, which need not be larger. */
struct rocks_memtables rocks_small_memtables(const struct rocks_config *config);
struct rocks_memtables rocks_large_memtables(const struct rocks_config *config);

/** As rocks_files_compacted, or fewer. */
unsigned rocks_data_files(const struct rocks_config *config);

/** Bytes of input that a compaction below the first level aims not to exceed. */
uint64_t rocks_step_limit(const struct rocks_config *config);

/** Replaces options of the database and of the data as TEXT says ("name=value;name=value"). False: *MESSAGE, to free, says why not. */
MUST_USE bool rocks_options_change(struct rocks_options *o, const char *text, char **message);

/* An encrypted store has this empty column family. Releases without encryption do not know it and refuse the store. */
#define ROCKS_GUARD_FAMILY "encrypted"

/** Name of a table's column family on disk. Never changes. */
const char *rocks_table_name(enum store_table table);

#endif
