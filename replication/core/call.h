/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A request from this core to other cores, with a callback for the response and a timeout. One table by message ID matches
 * responses to calls, so a subsystem needs no branch in inbox.c to receive its own. Any message may be lost or duplicated.
 *
 * The caller embeds a zeroed struct core_call, and cancels it before freeing it. The callback never runs within the function that
 * starts the call. It may free the struct once the call has ended, or start it again.
 */
#ifndef KV_REPLICATION_CORE_CALL_H
#define KV_REPLICATION_CORE_CALL_H

#include "replication/core/timer.h"

struct core_call;

/** REPLY is borrowed. It is NULL after the timeout, which ends the call. */
typedef void call_fn(struct node_core *core, struct core_call *call, const struct msg *reply);

/** True if the response to CALL, whose timeout has passed, may still be on its way. */
typedef bool call_delay_fn(const struct node_core *core, const struct core_call *call);

struct core_call {
	struct hmap_node node;     /* private */
	struct core_timer timer;   /* private */
	call_fn *done;             /* private */
	call_delay_fn *is_delayed; /* private */
	usec_t due_us;             /* read-only, after call_wait_while: the end of its timeout */
	uint64_t id;               /* read-only: the ID of its request and response; 0: not running */
	uint16_t opcode;           /* private */
	bool shared;               /* private: started by call_open */
	node_id from; /* read-only: the node that must respond; in a shared call, the one that just did */
};

/**
 * Sends the request M, whose ID is set here, to the core TO_CORE of node TO, which may be this one. The first response ends the
 * call. TIMEOUT_US may be USEC_NEVER.
 */
void call_start(struct node_core *core, struct core_call *call, node_id to, uint32_t to_core, struct msg *m,
		usec_t timeout_us, call_fn *done);

/**
 * Starts a call that several requests share, and returns their ID. The caller sends them, to any nodes. DONE sees every response
 * with that ID and OPCODE, duplicates included, until the call is cancelled or times out.
 */
uint64_t call_open(struct node_core *core, struct core_call *call, uint16_t opcode, usec_t timeout_us,
		   call_fn *done);

/** CALL, which has just started with a timeout, does not time out while IS_DELAYED says so. */
void call_wait_while(struct core_call *call, call_delay_fn *is_delayed);

static inline bool call_is_running(const struct core_call *call) { return call->id != 0; }

/** The callback will not run. Accepts a call that is not running. */
void call_cancel(struct node_core *core, struct core_call *call);

/** Hands the response M to its call. False if no call waits for it. */
MUST_USE bool calls_answered(struct node_core *core, node_id from, const struct msg *m);

#endif
