/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One page of an ordered scan (RANGE), coordinated by any core: a scatter-gather over the nodes' key indexes.
 *
 * The core picks enough replicas of every partition for the level (range_plan.h), asks each of those nodes for one page
 * (listing.h) and merges the pages (range_merge.h). A key on which the replicas differ is settled by a get at the same
 * level. If a node refuses or is silent, the round begins again with a new plan that avoids it.
 *
 * The cursor is the last key examined, and nothing is kept between pages. A page ends early, with a cursor, when a get
 * fails or time runs short. Errors are KV_UNSUPPORTED (no usable index) and KV_UNAVAILABLE.
 */
#ifndef KV_REPLICATION_RANGE_RANGE_H
#define KV_REPLICATION_RANGE_RANGE_H

#include "replication/op/op.h"

/** All private. */
struct ranges {
	struct ilist all; /* of struct range */
	uint32_t count;
};

extern const struct op_class range_class;

void ranges_init(struct node_core *core);

/** After the operations were freed. */
void ranges_release(struct node_core *core);

/** Takes over OP, which is of range_class, and answers it. */
void range_start(struct node_core *core, struct op *op, const struct msg *m);

/** A reply to LIST. */
void range_listed(struct node_core *core, node_id from, const struct msg *m);

/** A reply to GET; false if no ordered scan waits for it. */
bool range_got(struct node_core *core, const struct msg *m);

#endif
