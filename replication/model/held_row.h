/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The name of the META row in which a node stores a held write (replication/held/held.h):
 *
 *   "held/" | partition u16 | leaf u16 | bucket u32 | key
 *
 * The numbers are big-endian, so these rows have the order of the data. A row's value is the record of an eventual write
 * (record.h), whose version is its origin. Rows are written from FEATURE_HELD on.
 */
#ifndef KV_REPLICATION_MODEL_HELD_ROW_H
#define KV_REPLICATION_MODEL_HELD_ROW_H

#include "base/buf.h"

#define HELD_ROW_PREFIX "held/"
#define HELD_ROW_END    "held0" /* the first name after all of them */

struct held_row {
	uint16_t partition, leaf;
	uint32_t bucket;
	struct slice key;
};

/** Appends the name of ROW. */
void held_row_name(struct buf *out, const struct held_row *row);

/** False if NAME is not that of a held write. ret->key points into NAME. */
MUST_USE bool held_row_parse(struct slice name, struct held_row *ret);

#endif
