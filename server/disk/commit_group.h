/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The writes of one group commit, and whether one thread writes them or several.
 *
 * One thread that fills the memtable keeps up with about four busy cores. Beyond that its groups grow. A group is split by shard
 * once the rows that other threads would take over need longer than the sync that this adds (store_write_parts). A shard's writes
 * stay in one part and in order. Writes of different shards have no order, unless one has no lane: its group is not split.
 *
 * The deltas that a shard adds to the journal of its trees become one row, because a row costs far more than its bytes.
 *
 * Zero-initialised is empty. The commit thread only; nothing fails.
 */
#ifndef KV_SERVER_COMMIT_GROUP_H
#define KV_SERVER_COMMIT_GROUP_H

#include "server/disk/commit.h"

enum {
	/* A longer queue makes several groups, so that memory for the batch stays bounded. */
	GROUP_BYTES_MAX = 2 << 20,
	GROUP_OPS_MAX = 16384,
	GROUP_SPLIT_OPS_MIN = 32, /* beside the largest part; fewer do not pay for waking the threads */
	GROUP_OP_US = 4,          /* about what a row takes */
};

/** All members are read-only. They borrow from the writes. */
struct commit_group {
	struct store_op *ops;
	size_t count, capacity;
	size_t writes, bytes;
	struct buf joined;                        /* the values of those rows */
	bool has_data;                            /* a record changes */
	struct store_part parts[STORE_PARTS_MAX]; /* of OPS */
	size_t part_count;                        /* below 2: not split */
	usec_t sync_us;                           /* about the least that a sync has taken lately */
};

/** Takes the writes from FIRST on, until the group is full, or one drops a range or is not ready. Returns the first that it left, or NULL. */
struct mpsc_node *commit_group_gather(struct commit_group *g, struct mpsc_node *first);

/** The group was durable after TOOK_US. */
void commit_group_took(struct commit_group *g, usec_t took_us);

void commit_group_release(struct commit_group *g);

#endif
