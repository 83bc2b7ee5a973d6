/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The orders of a scan, and positions in them.
 *
 * Every replica lists a partition in one order: by leaf, bucket and key. The cursor of a SCAN is a position in that order
 * (docs/reference/protocol.md), so a scan can continue on any replica. The cursor of a RANGE is just a key.
 *
 * Pure functions. Inline, because replication/ links only base/.
 */
#ifndef KV_PROTO_SCAN_POSITION_H
#define KV_PROTO_SCAN_POSITION_H

#include "base/buf.h"
#include "base/bytes.h"
#include "proto/keyhash.h"
#include "proto/msg.h"

enum scan_order { SCAN_ASCENDING, SCAN_DESCENDING, SCAN_BY_LEAF };

struct scan_position {
	uint16_t leaf;
	uint32_t bucket;
	struct slice key; /* borrowed */
};

/** The position of ITEM, which came in response to REQUEST in a cluster of so many PARTITIONS. */
static inline struct scan_position scan_position_of(const struct scan_item *item, const struct msg_request *request,
						    uint32_t partitions)
{
	return (struct scan_position){
		.leaf = hash_leaf(key_hash(item->key), partitions),
		.bucket = request->all_buckets ? item->bucket : request->bucket,
		.key = item->key,
	};
}

/** Less than, equal to or greater than 0 as A comes before, at or after B. */
static inline int scan_position_compare(struct scan_position a, struct scan_position b)
{
	if (a.leaf != b.leaf)
		return a.leaf < b.leaf ? -1 : 1;
	if (a.bucket != b.bucket)
		return a.bucket < b.bucket ? -1 : 1;
	return slice_compare(a.key, b.key);
}

/** Reads a node's cursor; *RET borrows from it. False if it is malformed. */
MUST_USE static inline bool scan_position_parse(struct slice cursor, struct scan_position *ret)
{
	struct reader in = reader_of(cursor);
	uint16_t leaf = reader_le16(&in);
	uint32_t bucket = reader_le32(&in);
	if (in.failed || in.rest.size == 0 || in.rest.size > KEY_SIZE_MAX)
		return false;
	*ret = (struct scan_position){.leaf = leaf, .bucket = bucket, .key = in.rest};
	return true;
}

/** Appends the cursor of a page that begins after POSITION. */
static inline void scan_position_append(struct buf *out, struct scan_position position)
{
	KV_ASSERT(position.key.size > 0);
	buf_append_le16(out, position.leaf);
	buf_append_le32(out, position.bucket);
	buf_append_slice(out, position.key);
}

/** Appends the cursor of a page that begins with LEAF: the last possible position in the leaf before it. */
static inline void scan_position_append_leaf(struct buf *out, uint32_t leaf)
{
	KV_ASSERT(leaf > 0 && leaf < LEAVES_PER_PARTITION);
	buf_append_le16(out, (uint16_t)(leaf - 1));
	buf_append_le32(out, UINT32_MAX);
	memset(buf_extend(out, KEY_SIZE_MAX), UINT8_MAX, KEY_SIZE_MAX);
}

/** How many rows to read next, after a read of ROWS found only dead ones. */
static inline uint32_t scan_rows_after_dead(uint32_t rows) { return MIN(rows * SCAN_ROWS_GROWTH, SCAN_ITEMS_MAX); }

#endif
