/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The content of a segment: rows, one after another, with little-endian numbers. A stored segment has each key once.
 *
 *   flags (u8) | type (u8) | key size (u16) | value size (u32) | bucket (u32) | [expiry (u64)] | [fencing token (u64)] | key | value
 *
 * The flags are 1 (deleted), 2 (has an expiry time) and 4 (has a fencing token).
 */
#ifndef KV_CLI_ARCHIVE_SEGMENT_H
#define KV_CLI_ARCHIVE_SEGMENT_H

#include <kv/archive.h>

#include "base/buf.h"
#include "base/bytes.h"

struct segment_row {
	struct slice key, value;
	uint64_t expires_ms; /* since 1970; 0: never */
	uint64_t fence;      /* 0: none */
	uint32_t bucket;
	uint8_t type;
	bool deleted;
};

void segment_append(struct buf *segment, const struct segment_row *row);

/** CHANGE is a put or a deletion. */
void segment_append_change(struct buf *segment, const struct kv_change *change);

/** Takes the next row, which points into what R reads. False at the end, or with r->failed if the row is malformed. */
MUST_USE bool segment_next(struct reader *r, struct segment_row *ret);

/** Counts the rows of SEGMENT, which may be any bytes. False if it is malformed. */
MUST_USE bool segment_count(struct slice segment, uint64_t *ret_rows);

/** Removes each row that a later one of the same key supersedes. Returns the number of rows that are left. */
uint64_t segment_compact(struct buf *segment);

#endif
