/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Reads one page of rows from a range of a table, with a skip scan if only some keys are wanted.
 *
 * Data and ledger rows are ordered by leaf, so the keys of one bucket and prefix form one run in each leaf. The read
 * seeks from run to run. Other rows count towards no limit, and therefore have no effect on the result: whoever may
 * read only some keys learns nothing about the others from where a page ends. The cost is at most two seeks for each
 * leaf of the range, or for each bucket in each leaf if all buckets are wanted.
 *
 * A read that skips is no snapshot. Any thread. Errors are those of storage/store.h.
 */
#ifndef KV_STORAGE_ROW_READ_H
#define KV_STORAGE_ROW_READ_H

#include "storage/store.h"

/** A seek costs about as much as stepping over so many rows, or so many bytes. */
#define ROW_READ_STEPS_MAX      32u
#define ROW_READ_STEP_BYTES_MAX (16u << 10)

/** Matches the keys that have `bytes` at `offset`, and at least `tail_size` bytes after them. Zeroed: all keys. */
struct row_filter {
	size_t offset, tail_size;
	struct buf bytes;                                 /* the owner releases it */
	bool (*hides)(uint32_t bucket, struct slice key); /* exceptions, which are stepped over; may be NULL */
};

/** The data or ledger rows of BUCKET, or of all buckets, whose user key begins with PREFIX. */
struct row_filter row_filter_of(bool all_buckets, uint32_t bucket, struct slice prefix, size_t tail_size);

/** Everything is borrowed for the call. */
struct row_read {
	enum store_table table;
	struct slice first, end; /* as for store_scan_open */
	const struct row_filter *filter;
	uint32_t rows_max;
	uint32_t bytes_max; /* stop once the rows have so many bytes, when unpacked */
};

/** ROW is borrowed for the call. */
typedef void row_fn(void *owner, const struct store_row *row);

/** Calls TAKE for each row that matches. *RET_DONE is set if no such row is left in the range. */
enum kv_status row_read(struct store *s, const struct row_read *query, row_fn *take, void *owner, bool *ret_done);

#endif
