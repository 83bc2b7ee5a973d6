/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One page of a scan that a core coordinates: a scatter-gather over replicas. The core need not be a replica itself.
 *
 * An ordered scan (RANGE) covers all partitions, and sends LIST to the nodes' key indexes (listing.h). A strong SCAN
 * covers one partition, and sends the raw SCAN that every release serves. The rest is the same for both.
 *
 * The core picks enough replicas of each partition for the level (range_plan.h), asks each of those nodes for one page
 * and merges the pages (proto/scan_merge.h). A key on which the replicas differ is settled by a get at the same level.
 * If a node refuses or is silent, the round begins again with a new plan that avoids it.
 *
 * An eventual scan through a node with held writes merges those too (range_held.h), so its SCAN is also coordinated here.
 *
 * A round that finds only deleted and expired keys is followed by a larger one, up to SCAN_READS_MAX of them.
 *
 * The cursor is the last position examined, and nothing is kept between pages. A page ends early, with a cursor, when a
 * get fails or time runs short. Errors are KV_UNSUPPORTED (no usable index) and KV_UNAVAILABLE.
 */
#ifndef KV_REPLICATION_RANGE_RANGE_H
#define KV_REPLICATION_RANGE_RANGE_H

#include "replication/op/op.h"

/** All private. */
struct ranges {
	struct ilist all; /* of struct range */
	uint32_t ordered; /* how many of them are ordered scans */
};

extern const struct op_class range_class;

void ranges_init(struct node_core *core);

/** After the operations were freed. */
void ranges_release(struct node_core *core);

/** Takes over OP, which is of range_class, and answers it. */
void range_start(struct node_core *core, struct op *op, const struct msg *m);

/**
 * The same for a client's M, if it reads one replica, and this node's held writes are to be shown. HELD is their number in the
 * partition of a SCAN. OP may be of any class. Returns false, and leaves OP alone, for any other M.
 */
MUST_USE bool range_start_with_held(struct node_core *core, struct op *op, const struct msg *m, uint64_t held);

#endif
