/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One page of a scan, and positions in the order in which every replica lists a partition: by leaf, bucket and key.
 *
 * A node's cursor is such a position (docs/protocol.md), so the client can compare the pages of different replicas and continue
 * after any key, on any replica.
 */
#ifndef KV_CLIENT_SCAN_PAGE_H
#define KV_CLIENT_SCAN_PAGE_H

#include "base/buf.h"
#include "client/reply.h"

struct scan_position {
	uint16_t leaf;
	uint32_t bucket;
	struct slice key; /* borrowed */
};

/** The position of ITEM, which came in response to REQUEST in a cluster of so many PARTITIONS. */
struct scan_position scan_position_of(const struct scan_item *item, const struct msg_request *request,
				      uint32_t partitions);

/** Less than, equal to or greater than 0 as A comes before, at or after B. */
int scan_position_compare(struct scan_position a, struct scan_position b);

/** Reads a node's cursor; *RET borrows from it. False if it is malformed. */
MUST_USE bool scan_position_parse(struct slice cursor, struct scan_position *ret);

/** Appends the cursor of a page that begins after POSITION. */
void scan_position_append(struct buf *out, struct scan_position position);

/** Owns everything that its items and cursor point to. Zero-initialised is an empty page. */
struct scan_page {
	struct scan_item *items;
	uint32_t item_count;
	struct slice cursor; /* where the next page begins; empty: the partition is done */
	struct reply *replies[ROW_MAX];
	uint32_t reply_count;
	struct kv_item *reads; /* results of strong reads of single keys */
	uint32_t read_count;
};

/** Frees what PAGE owns and leaves it empty. */
void scan_page_release(struct scan_page *page);

/** KV_UNSUPPORTED if REPLY is from a node that ignored the all_buckets of REQUEST. */
MUST_USE enum kv_status scan_page_check(const struct reply *reply, const struct msg_request *request,
					struct kv_error *err);

#endif
