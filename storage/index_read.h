/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Reads records in the order of their keys: a walk along the key index, with one lookup in the data table for each row.
 *
 * The walk and the lookups are no snapshot. A record may have changed or gone since its index row was read.
 * Any thread. Errors are those of storage/store.h.
 */
#ifndef KV_STORAGE_INDEX_READ_H
#define KV_STORAGE_INDEX_READ_H

#include "storage/store.h"

/** After so many rows of other partitions, one is reported without a record. That bounds the work of a call. */
#define INDEX_READ_SKIPS_MAX 256u

/** All slices are borrowed for the call. */
struct index_read {
	struct slice first, end; /* index keys, from keyspace_index_range */
	bool reverse;
	struct slice partitions; /* a bit for each partition whose records are wanted, lowest bit first */
	uint32_t rows_max;
	uint32_t bytes_max; /* stop once the rows have so many bytes, when unpacked */
	bool keys_only;     /* no record is looked up */
};

/** Takes a data key and its record, which is empty if there is none. Both are borrowed for the call. */
typedef void index_row_fn(void *owner, const struct store_row *row);

/** Calls TAKE for each row. *RET_DONE is set if no index row is left in the range. */
enum kv_status index_read(struct store *s, const struct index_read *query, index_row_fn *take, void *owner,
			  bool *ret_done);

#endif
