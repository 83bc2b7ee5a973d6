/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Merges the pages that the nodes of a plan returned into one list of keys, in the order of the scan.
 *
 * The pages end at different keys. The list ends at the first of these, up to which all are complete. A key is settled
 * if every replica that was asked for its partition has the same stable copy. Any other key needs a get, and that
 * includes a key which one of them does not list.
 *
 * The merge copies what it keeps. Its owner releases it; `arena.used` is its size.
 */
#ifndef KV_REPLICATION_RANGE_RANGE_MERGE_H
#define KV_REPLICATION_RANGE_RANGE_MERGE_H

#include "base/arena.h"
#include "replication/range/range_plan.h"

struct range_entry {
	struct scan_item item;
	uint16_t partition;
	node_id node;    /* that listed it */
	bool settled;    /* `item` is the result; a tombstone if the key is absent */
	uint64_t get_id; /* for the merge's owner */
};

struct range_merge {
	bool reverse;
	struct arena arena;
	struct range_entry *entries;
	uint32_t count;
	struct slice end; /* the last key that all pages cover; empty: they cover the rest of the range */
};

void range_merge_init(struct range_merge *m, bool reverse);
void range_merge_release(struct range_merge *m);

/** A copy of BYTES that lives as long as the merge. */
struct slice range_merge_copy(struct range_merge *m, struct slice bytes);

/** Takes the page of SHARE, one of PLAN's. */
void range_merge_add(struct range_merge *m, const struct range_plan *plan, const struct range_share *share,
		     const struct msg_result *page);

/** After the last page: leaves one entry for each key up to `end`, in order. With TRUSTING any copy settles its key. */
void range_merge_run(struct range_merge *m, const struct range_plan *plan, bool trusting);

#endif
