/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A row of the data table whose value is compressed with zstd, before the log and before encryption. RocksDB would compress a large
 * value again in each flush and compaction, and could not compress it at all once it is encrypted.
 *
 *    0  u32  PACKED_ROW_MAGIC, with which no record begins
 *    4  u32  low bits of the XXH3 of all that follows
 *    8  u32  size of the head
 *   12  u32  size of the value
 *   16       the record's head as it is, so that what needs no value decompresses nothing
 *            a zstd frame with the value
 *
 * The engines store and return such rows like any other, so whoever decodes a record from the data table unpacks it first. A damaged
 * row stays as it is, and then fails to decode as any damaged record does. Any thread.
 */
#ifndef KV_STORAGE_PACKED_ROW_H
#define KV_STORAGE_PACKED_ROW_H

#include "base/buf.h"
#include "base/bytes.h"

#define PACKED_ROW_MAGIC 0x7a766bf2u

enum {
	PACKED_ROW_HEAD_SIZE_AT = 8,
	PACKED_ROW_VALUE_SIZE_AT = 12,
	PACKED_ROW_HEADER_SIZE = 16,
	PACKED_ROW_VALUE_MIN = 4096, /* a smaller value compresses better with its neighbours in a block */
	PACKED_ROW_VALUE_MAX = 16 << 20,
};

/** True if STORED has the header of a packed row. The rest may still be damaged. */
static inline bool packed_row_is(struct slice stored)
{
	if (stored.size < PACKED_ROW_HEADER_SIZE || load_le32(stored.data) != PACKED_ROW_MAGIC)
		return false;

	size_t head_size = load_le32(stored.data + PACKED_ROW_HEAD_SIZE_AT);
	size_t value_size = load_le32(stored.data + PACKED_ROW_VALUE_SIZE_AT);
	if (head_size > stored.size - PACKED_ROW_HEADER_SIZE || value_size > PACKED_ROW_VALUE_MAX)
		return false;

	return head_size + value_size > stored.size;
}

/** The size of the record that STORED stands for, whether it is packed or not. Never less than its own. */
static inline size_t packed_row_full_size(struct slice stored)
{
	if (!packed_row_is(stored))
		return stored.size;
	return (size_t)load_le32(stored.data + PACKED_ROW_HEAD_SIZE_AT) +
	       load_le32(stored.data + PACKED_ROW_VALUE_SIZE_AT);
}

/** False if VALUE has the wrong size, or looks compressed or encrypted already. It reads a few hundred bytes. */
bool packed_row_is_promising(struct slice value);

/** Appends RECORD, which ends with a value of VALUE_SIZE, to OUT as a packed row. False, with nothing appended, if that saves too little. */
MUST_USE bool packed_row_pack(struct slice record, size_t value_size, struct buf *out);

/** Appends the record of STORED to OUT; or STORED itself, unless it is an intact packed row. */
void packed_row_append_record(struct slice stored, struct buf *out);

/** The same in place. */
void packed_row_unpack(struct buf *row);

/** Points *RET to the record's head in STORED. False unless that is an intact packed row. */
MUST_USE bool packed_row_head(struct slice stored, struct slice *ret);

#endif
