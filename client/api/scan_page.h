/* SPDX-License-Identifier: Apache-2.0 */
/** One page of a scan. */
#ifndef KV_CLIENT_SCAN_PAGE_H
#define KV_CLIENT_SCAN_PAGE_H

#include "client/model/reply.h"
#include "proto/scan_merge.h"

/** Owns everything that its items and cursor point to. Zero-initialised is an empty page. */
struct scan_page {
	struct scan_item *items;
	uint32_t item_count;
	struct slice cursor; /* where the next page begins; empty: the partition is done */
	struct reply *reply; /* of one node; or the rest, for the pages of a quorum */
	struct scan_merge merge;
	struct buf merged_cursor;
};

/** Frees what PAGE owns and leaves it empty. */
void scan_page_release(struct scan_page *page);

/** KV_UNSUPPORTED if REPLY is from a node that ignored the all_buckets of REQUEST. */
enum kv_status scan_page_check(const struct reply *reply, const struct msg_request *request, struct kv_error *err);

#endif
