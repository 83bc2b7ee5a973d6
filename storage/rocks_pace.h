/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Compactions that leave room for requests: after each piece of its input a compaction rests for as long as that piece took, and again. On
 * processors or a disk that are busy a piece takes longer, and so does the rest. A store whose first level fills up rests less, then not at all.
 *
 * Included by the files of the engine on disk only. See docs/internals/performance.md.
 */
#ifndef KV_STORAGE_ROCKS_PACE_H
#define KV_STORAGE_ROCKS_PACE_H

#include <rocksdb/c.h>

#include "base/types.h"

/* Outlives the database whose options have its filter. */
struct rocks_pace {
	rocksdb_compactionfilter_t *filter; /* keeps every record; called on the thread that compacts */
	rocksdb_column_family_handle_t *table;
	_Atomic unsigned compacted;      /* public: files of its first level at a time */
	_Atomic bool hurried;            /* public: compactions do not rest */
	_Atomic usec_t hurried_until_us; /* public: nor do they before then, on the monotonic clock */
	_Atomic(rocksdb_t *) db;         /* NULL until it is open */
};

void rocks_pace_init(struct rocks_pace *p);

/** Once DB is open, and until its background work is over: TABLE is the one whose first level counts, COMPACTED files of it at a time. */
void rocks_pace_start(struct rocks_pace *p, rocksdb_t *db, rocksdb_column_family_handle_t *table,
		      unsigned compacted);

/** The database is closed. */
void rocks_pace_release(struct rocks_pace *p);

/** How long to rest after a piece that took TOOK_US, with so many FILES in the first level, of which COMPACTED make a compaction. */
usec_t rocks_pace_rest_us(usec_t took_us, unsigned files, unsigned compacted);

#endif
