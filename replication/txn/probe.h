/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Asks the coordinator of an attempt whether it still works on it.
 *
 * The problem: no timeout tells a dead lock holder from a slow or distant one, and waiters that abort live holders can keep all of them
 * from ever committing. So a waiter asks the core that the attempt's version names, and ends the lock only if that core has forgotten
 * the attempt or does not respond. The response is a hint: safety rests on the transaction record alone.
 *
 * A probe also carries a wound. An attempt that still waits for a lock then gives up all that it has, and begins again with its age.
 * That is cheaper than an abort, and the victim is back in every queue before a younger transaction can pass it.
 */
#ifndef KV_REPLICATION_TXN_PROBE_H
#define KV_REPLICATION_TXN_PROBE_H

#include "replication/core/call.h"

struct probe_target;

/** Numbers never change. */
enum probe_wound {
	WOUND_NONE = 0,
	WOUND_ALWAYS = 1,
	WOUND_IF_BLOCKED = 2, /* only an attempt that waits for a rival yields */
};

typedef void attempt_yield_fn(struct node_core *core, struct probe_target *target, enum probe_wound wound);

/** Makes an attempt of this core known to probes. Its owner embeds it zeroed, and clears it before freeing it. */
struct probe_target {
	struct hmap_node node;   /* private */
	struct version attempt;  /* private; none: not set */
	attempt_yield_fn *yield; /* takes a wound; the owner clears it once the attempt waits for no lock */
};

/** The node whose core made the version ATTEMPT; NODE_NONE if none can have. */
node_id attempt_node(struct version attempt);

/** True if the waiters of ATTEMPT, who have waited since SINCE_US, should not ask its coordinator. IS_FIRST: its transaction has made no other. */
bool attempt_is_overdue(const struct node_core *core, struct version attempt, bool is_first, usec_t since_us);

/** A fresh version for an attempt of this core. False as core_fresh_version. */
MUST_USE bool attempt_fresh(struct node_core *core, struct version *ret);

void probe_target_set(struct node_core *core, struct probe_target *target, struct version attempt,
		      attempt_yield_fn *yield);
void probe_target_clear(struct node_core *core, struct probe_target *target);

/** Starts CALL. False, and nothing happens, if the coordinator is down. */
MUST_USE bool txn_probe(struct node_core *core, struct core_call *call, struct version attempt,
			enum probe_wound wound, call_fn *done);

/** True if REPLY, which is NULL after a timeout, says that the coordinator will end the lock by itself. */
static inline bool txn_probe_found(const struct msg *reply) { return reply && reply->result.status == KV_OK; }

void txn_probe_asked(struct node_core *core, node_id from, const struct msg *m);

#endif
