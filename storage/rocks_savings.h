/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Counts the bytes that packed rows (packed_row.h) save in the data table. RocksDB knows only their stored sizes.
 *
 * Any thread, beside everything but store_close. S was made by store_rocks_open.
 */
#ifndef KV_STORAGE_ROCKS_SAVINGS_H
#define KV_STORAGE_ROCKS_SAVINGS_H

#include "storage/store.h"

/** Of some rows of STORE_DATA. */
struct rocks_savings {
	uint64_t full_size;  /* of their keys and values as they would be stored without packing */
	uint64_t saved_size; /* by which they are smaller */
};

/** False if S has never had a packed row. */
bool rocks_savings_exist(struct store *s);

/** Of all rows that were written since S was opened. */
struct rocks_savings rocks_savings_written(struct store *s);

/** Reads all live rows, and decompresses none. Errors are those of storage/store.h. */
MUST_USE enum kv_status rocks_savings_count(struct store *s, struct rocks_savings *ret);

/** The same for a sample of about SIZE full bytes: the first rows of many partitions, which are ordered by hash. */
MUST_USE enum kv_status rocks_savings_sample(struct store *s, uint64_t size, struct rocks_savings *ret);

#endif
