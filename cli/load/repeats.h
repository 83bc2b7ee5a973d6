/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Counts the rows of a file whose key an earlier row has, since a key column that is not unique loses all but the last of them.
 *
 * It keeps 64-bit hashes in a table with linear probing. A file may be larger than memory, so only its first keys are remembered.
 */
#ifndef KV_CLI_LOAD_REPEATS_H
#define KV_CLI_LOAD_REPEATS_H

#include "cli/text/rows.h"

enum { REPEATS_KEYS_MAX = 500000 };

/** Zeroed, it has seen no row. */
struct repeats {
	uint64_t count;      /* read-only */
	uint64_t first_line; /* private, and all below */
	struct buf first_key;
	uint64_t *slots; /* 0: free */
	size_t keys;
};

/** ROW is in LINE, and goes to DEFAULT_BUCKET unless it has one. */
void repeats_note(struct repeats *r, const struct row *row, uint32_t default_bucket, uint64_t line);

/** Appends the count and the first such row. The count is above 0. */
void repeats_describe(const struct repeats *r, struct buf *out);

void repeats_release(struct repeats *r);

#endif
