/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The rule that a store holds what is live: after a rest, the rows of each kind in schema/stored.h are bounded by the live keys or by a
 * constant, and none is of a dropped bucket. The simulator and the tests of real nodes share it.
 *
 * One store cannot tell whether a page still has its root, or a note is within its retention. The tests of collections and feeds do.
 */
#ifndef KV_TESTS_SUPPORT_LIVE_ROWS_H
#define KV_TESTS_SUPPORT_LIVE_ROWS_H

#include "schema/stored.h"
#include "storage/store.h"

/** The caller sets the first four fields, and zeroes the others. */
struct live_rows {
	uint64_t ended_ms; /* what has ended before then had time to go */
	uint32_t shards;
	const uint32_t *dropped; /* buckets; borrowed */
	uint32_t dropped_count;

	uint64_t rows[STORED_UNKNOWN + 1];
	uint64_t dead[STORED_UNKNOWN + 1]; /* of those: each is one too many by itself */
	uint64_t records, mortals, tree_marks, due_marks, index_marks, anchors, unfinished_size;
	uint64_t lock_journal_size;
};

/** Counts one row of the store, and returns its kind. An ordinary key that begins with the byte ff, as hidden keys do, is of none. */
enum stored_kind live_rows_add(struct live_rows *l, enum store_table table, struct store_row row);

/** How many rows of KIND are too many, once all rows were counted. */
uint64_t live_rows_excess(const struct live_rows *l, enum stored_kind kind);

#endif
