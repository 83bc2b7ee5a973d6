/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How far the nodes' disks have come, for rollback detection (replication/peers/revert_detector.h). Included by proto/msg.h.
 */
#ifndef KV_PROTO_MSG_PROGRESS_H
#define KV_PROTO_MSG_PROGRESS_H

#include "proto/msg_types.h"

/** In its run RUN, NODE has made the values FIRST to COUNT of its counter durable. */
struct progress_mark {
	node_id node;
	bool forked; /* two of its runs have announced the same value */
	uint64_t run, first, count;
};

static inline bool progress_mark_is_valid(const struct progress_mark *mark)
{
	return mark->node < NODES_MAX && mark->first > 0 && mark->first <= mark->count;
}

struct progress_marks {
	const struct progress_mark *items;
	uint32_t count;
};

/** OP_PROGRESS, between nodes. It has no reply, and the server takes it before any core. */
struct msg_progress {
	struct progress_marks marks; /* the sender's own, the receiver's, and those of some other nodes */
	bool stored; /* the sender has stored records since its last progress mark, so store this one soon */
};

#endif
