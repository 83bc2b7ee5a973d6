/* SPDX-License-Identifier: Apache-2.0 */
/** What store_rocks.c, rocks_open.c, rocks_write.c, rocks_space.c, rocks_memtable.c and rocks_convert.c share. */
#ifndef KV_STORAGE_ROCKS_INSIDE_H
#define KV_STORAGE_ROCKS_INSIDE_H

#include <pthread.h>

#include "base/striped.h"
#include "storage/cache_admission.h"
#include "storage/packed_row.h"
#include "storage/rocks_census.h"
#include "storage/rocks_pace.h"
#include "storage/rocks_savings.h"
#include "storage/rocks_starts.h"
#include "storage/rocks_throttle.h"
#include "storage/store_rocks.h"
#include "storage/sync_point.h"

/* The column family "default" gets this empty row in the batch of the first packed row. */
#define ROCKS_PACKED_KEY "packed"

struct store_rocks {
	struct store store; /* first: struct store is what callers hold */
	rocksdb_t *db;
	rocksdb_column_family_handle_t *probe; /* column family "default" */
	rocksdb_column_family_handle_t *guard; /* column family "encrypted", or NULL */
	rocksdb_column_family_handle_t *tables[STORE_TABLE_COUNT];
	rocksdb_writeoptions_t *write_synced;
	rocksdb_writeoptions_t *write_unsynced;
	rocksdb_readoptions_t *read_any;
	rocksdb_readoptions_t *read_passing; /* as read_any, but adds nothing to the block cache */
	rocksdb_readoptions_t *read_cached;
	struct rocks_writer *writers[1 + STORE_PARTS_MAX]; /* NULL before their first use */
	struct cipher *cipher;                             /* NULL: the store is not encrypted */
	char *path;
	struct rocks_pace pace;
	struct rocks_throttle throttle;
	int directory;              /* open, and locked unless the store is read-only; -1 before that */
	struct sync_file sync_file; /* inactive if the store is read-only */
	struct rocks_torn torn;
	struct rocks_starts starts;
	struct rocks_census census[STORE_TABLE_COUNT];
	rocksdb_cache_t *cache; /* NULL before the database is open */
	uint64_t cache_size;    /* as configured */
	uint64_t step_limit;    /* rocks_step_limit of its configuration */
	struct rocks_sizing sizing;

	struct striped reads, reads_again;
	_Atomic uint64_t batches, syncs, ops, markers_passed;
	_Atomic uint64_t
		dropped[(UINT16_MAX + 1) / 64]; /* a bit for each partition whose removal is not compacted yet */
	_Atomic uint64_t written_full_size, written_saved_size; /* rocks_savings_written */
	_Atomic bool has_packed_rows;                           /* ROCKS_PACKED_KEY is stored */
	_Atomic uint64_t scans_open;
	_Atomic uint64_t interruptions; /* calls of rocks_space_interrupt */
	_Atomic bool is_cancelled;      /* rocks_space_cancel was called */

	_Atomic int failed; /* enum kv_status of failure, KV_OK before */
	pthread_mutex_t failure_mutex;
	struct error failure;             /* guarded by failure_mutex */
	struct cache_admission admission; /* of the gets of STORE_DATA that may use the disk */
};

struct store_rocks *store_rocks_of(struct store *s);

/** Adds ROW of STORE_DATA, which is not sealed, to SUM. */
static inline void rocks_savings_add(const struct store_rocks *r, struct store_row row, struct rocks_savings *sum)
{
	size_t full_size = packed_row_full_size(row.value);
	sum->full_size += row.key.size + full_size + (r->cipher ? CIPHER_OVERHEAD : 0);
	sum->saved_size += full_size - row.value.size;
}

/** About what the keys of STORE_DATA from FIRST up to END take in the table files; UINT64_MAX if RocksDB cannot tell. */
uint64_t rocks_range_size(struct store_rocks *r, struct slice first, struct slice end);

/** RocksDB's C API tells errors apart by their text alone. */
enum kv_status rocks_status_of(const char *message);

/** True if MESSAGE, the error of a read with `read_cached`, only says that the disk is needed. */
bool rocks_is_cache_miss(const char *message);

/** Takes MESSAGE, keeps it if it is the first, and returns the status. From here on every call fails. */
enum kv_status store_rocks_fail(struct store_rocks *r, const char *what, char *message);

/** The status of that first failure, or KV_OK. */
enum kv_status store_rocks_failed(struct store_rocks *r);

/**
 * RocksDB counts each comparison of keys, in memory of the thread's own that takes a call to find. Nobody reads these
 * counters: they are off for each thread that reads or writes here, except during a short scan.
 */
void rocks_stop_counting(void);

/** A store without a database yet. */
struct store_rocks *store_rocks_alloc(void);

/** Frees what there is, of a half-opened store as well. */
void store_rocks_free(struct store_rocks *r);

#endif
