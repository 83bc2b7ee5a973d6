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
enum kv_status rocks_savings_count(struct store *s, struct rocks_savings *ret);

/** What a row takes beyond the user's key and the record. */
uint64_t rocks_savings_row_overhead(struct store *s);

/** The live rows of one leaf, as its Merkle tree knows them. */
struct rocks_leaf {
	uint16_t partition, leaf;
	uint32_t rows;
	uint64_t full_size; /* as in struct rocks_savings */
};

/**
 * What the live rows of LEAF take as they are stored. A hash tag can make a leaf as large as the store, so this reads only until the
 * rows so far explain the size of the leaf in the table files. KV_AGAIN after rocks_space_cancel; other errors as above.
 */
enum kv_status rocks_savings_measure(struct store *s, const struct rocks_leaf *leaf, uint64_t *ret_size);

#endif
