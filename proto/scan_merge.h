/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The merge step of a strong scan, which is a quorum read of a range of keys.
 *
 * Every replica lists a partition in one order: by leaf, bucket and key. A node's cursor is a position in that order
 * (docs/reference/protocol.md), so the pages of different replicas can be compared, and a scan can continue on any
 * replica.
 *
 * One replica may have missed writes and deletions. Every acknowledged strong write is on a quorum, which intersects
 * the quorum whose raw pages are merged. A key of which all these replicas hold the same stable copy is taken as it is.
 * Every other key is marked weak. The caller settles it with a strong get, which knows about weak copies and purged
 * tombstones, and repairs the replicas.
 *
 * Pure: nothing is allocated, and results point into the arguments. Inline, because replication/ links only base/.
 */
#ifndef KV_PROTO_SCAN_MERGE_H
#define KV_PROTO_SCAN_MERGE_H

#include "base/buf.h"
#include "base/bytes.h"
#include "proto/keyhash.h"
#include "proto/msg.h"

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

/** The raw pages that the replicas of a quorum returned for one request. Each cursor is empty or well-formed. */
struct scan_merge {
	const struct msg_request *request;
	uint32_t partitions;
	const struct msg *replies[ROW_MAX];
	uint32_t reply_count;
};

/* ---- Private ---- */

struct scan_merger {
	const struct scan_merge *in;
	uint32_t next[ROW_MAX]; /* index of each reply's first item that is not merged yet */
};

/** The replicas' pages end at different keys. The merged page ends at the first of these, up to which all are complete. */
static inline struct slice scan_merge_cursor(const struct scan_merge *in, struct scan_position *ret_end)
{
	struct slice first = {0};
	for (uint32_t i = 0; i < in->reply_count; i++) {
		struct slice cursor = in->replies[i]->result.cursor;
		struct scan_position end;
		if (scan_position_parse(cursor, &end) &&
		    (first.size == 0 || scan_position_compare(end, *ret_end) < 0)) {
			first = cursor;
			*ret_end = end;
		}
	}
	return first;
}

/** The next item of reply INDEX, or NULL. */
static inline const struct scan_item *scan_merge_head(const struct scan_merger *m, uint32_t index,
						      struct scan_position *ret_position)
{
	const struct msg_result *result = &m->in->replies[index]->result;
	if (m->next[index] == result->item_count)
		return NULL;
	*ret_position = scan_position_of(&result->items[m->next[index]], m->in->request, m->in->partitions);
	return &result->items[m->next[index]];
}

static inline bool scan_merge_least(const struct scan_merger *m, struct scan_position *ret)
{
	bool found = false;
	for (uint32_t i = 0; i < m->in->reply_count; i++) {
		struct scan_position head;
		if (scan_merge_head(m, i, &head) && (!found || scan_position_compare(head, *ret) < 0)) {
			*ret = head;
			found = true;
		}
	}
	return found;
}

/** Consumes the copies of the key at POSITION. The result is marked weak unless all replicas hold the same stable copy. */
static inline struct scan_item scan_merge_key(struct scan_merger *m, struct scan_position position)
{
	struct scan_item merged = {0};
	uint32_t copies = 0;
	for (uint32_t i = 0; i < m->in->reply_count; i++) {
		struct scan_position head;
		const struct scan_item *item = scan_merge_head(m, i, &head);
		if (!item || scan_position_compare(head, position) != 0)
			continue;
		m->next[i]++;
		if (copies++ == 0)
			merged = *item;
		merged.weak |= item->weak || item->ver.hlc != merged.ver.hlc || item->ver.id != merged.ver.id;
		merged.strong |= item->strong;
		merged.fence = MAX(merged.fence, item->fence);
	}
	KV_ASSERT(copies > 0);
	merged.weak |= copies < m->in->reply_count;
	merged.bucket = position.bucket;
	return merged;
}

/* ---- Merging ---- */

/** The most items that scan_merge_run can return. */
static inline size_t scan_merge_capacity(const struct scan_merge *m)
{
	size_t capacity = 0;
	for (uint32_t i = 0; i < m->reply_count; i++)
		capacity += m->replies[i]->result.item_count;
	return capacity;
}

/**
 * Fills ITEMS with the live keys and the keys that are marked weak, each with its bucket, and returns their number.
 * *RET_CURSOR is where the next page begins; it is empty at the end of the partition.
 */
static inline uint32_t scan_merge_run(const struct scan_merge *m, struct scan_item *items, struct slice *ret_cursor)
{
	KV_ASSERT(m->reply_count > 0 && m->reply_count <= ROW_MAX);
	struct scan_merger merge = {.in = m};
	struct scan_position position = {0}, end = {0};
	uint32_t count = 0;
	hlc_t now = 0;
	for (uint32_t i = 0; i < m->reply_count; i++)
		now = MAX(now, m->replies[i]->hlc);
	*ret_cursor = scan_merge_cursor(m, &end);
	while (scan_merge_least(&merge, &position) &&
	       (ret_cursor->size == 0 || scan_position_compare(position, end) <= 0)) {
		struct scan_item item = scan_merge_key(&merge, position);
		/* A value expires by a ballot, which a get runs, as soon as any clock may have reached its end. */
		item.weak |= !item.tombstone && item.expires_ms != 0 &&
			     hlc_from_ms(item.expires_ms) <= now + hlc_from_ms(2 * (uint64_t)MAX_DRIFT_MS);
		if (item.weak || !item.tombstone)
			items[count++] = item;
	}
	return count;
}

#endif
