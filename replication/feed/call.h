/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A request from this core to any core of any node, its own included, with a time-out. Either message may be lost.
 *
 * The caller owns the struct, which starts zeroed, and cancels it before freeing it. The callback runs once for each
 * start, never within call_start, and may free the struct or start it again.
 */
#ifndef KV_REPLICATION_FEED_CALL_H
#define KV_REPLICATION_FEED_CALL_H

#include "replication/core/core.h"

struct call;

/** REPLY is NULL after the time-out. */
typedef void call_fn(struct node_core *core, struct call *call, const struct msg *reply);

/** All private. */
struct call {
	struct hmap_node node;
	struct iheap_item timer;
	uint64_t id; /* 0: not running */
	node_id to;
	uint16_t opcode;
	call_fn *done;
};

struct calls {
	struct hmap by_id;
	struct iheap timers;
};

/** Sends M to the core TO_CORE of node TO, without waiting for anything. */
void call_send(struct node_core *core, node_id to, uint32_t to_core, struct msg *m);

/** The same for a request, whose id is set here. */
void call_start(struct node_core *core, struct call *call, node_id to, uint32_t to_core, struct msg *m,
		usec_t timeout_us, call_fn *done);

static inline bool call_is_running(const struct call *call) { return call->id != 0; }

/** The callback will not run. Accepts a call that is not running. */
void call_cancel(struct node_core *core, struct call *call);

/** False if no call waits for the reply M. */
MUST_USE bool calls_answered(struct node_core *core, node_id from, const struct msg *m);

void calls_tick(struct node_core *core);
void calls_release(struct node_core *core);

#endif
