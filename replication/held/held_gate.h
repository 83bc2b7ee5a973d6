/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Keeps a client's request back while this node may hold a write of its keys (held.h).
 *
 * The problem: a strong request that overtakes a held write would not see it, and the held write could land on top of its result.
 * So a strong request or a transaction waits until those writes have landed, before it is forwarded anywhere. It asks the cores that own
 * the keys with HELD_WAIT. An eventual or session get only waits for the key's row, and then shows it.
 *
 * Where held writes merge, the key's holder may be another replica (holder.h), so those that report held writes are asked too. They
 * get only a part of the request's time, since a quorum must be enough. A get, put or delete at level available waits in the same way, and
 * goes to the holder if its write does not land.
 *
 * That is not enough just after an outage. A node that was away does not know who holds writes, and the holder needs some heartbeats to
 * see its quorum. So for HELD_RETURN_US, a request at level available also asks the replicas that have not reported yet, and gets
 * KV_NOT_READY rather than overtake a held write. A node whose link has failed cannot be asked, and is not waited for.
 *
 * The gate keeps a copy of the request. Nothing passes through it while no node holds anything.
 */
#ifndef KV_REPLICATION_HELD_HELD_GATE_H
#define KV_REPLICATION_HELD_HELD_GATE_H

#include "replication/core/core.h"
#include "replication/peers/peers_limits.h"

#define HELD_RETURN_US PING_DOWN_US /* nodes that reach each other again know that by then */

/** What the gate knows of another node. */
struct held_gate_peer {
	usec_t holds_until_us;   /* until then, it is taken to hold writes */
	usec_t returns_until_us; /* until then, it may not have noticed that an outage is over */
	bool is_unheard;         /* it has not reported since this core was away */
};

/** All private. */
struct held_gate {
	struct ilist parked;
	uint32_t count;
	usec_t returns_until_us; /* the same for this core */
	usec_t any_until_us;     /* after that, no other node is asked */
	struct held_gate_peer peers[NODES_MAX];
};

#define HELD_CROWDED_TEXT "too many requests wait for held writes on this node; slow down or use another node"

/** Where a request comes from, and what the gate has found for it. */
struct arrival {
	uint64_t client;
	node_id from; /* the node that forwarded it; NODE_NONE: `client` asks */
	usec_t arrived_us;
	uint64_t holders;   /* the cores of this node whose held writes it has yet to look at, as bits */
	bool asks_others;   /* it has yet to ask the other nodes that may hold its keys */
	bool has_holder;    /* the key has a write that did not land, */
	node_id holder;     /* on this node */
	struct blob *shown; /* borrowed: the held record for held_show; or NULL */
};

typedef void held_gate_fn(struct node_core *core, const struct arrival *arrival, const struct msg *m);

void held_gate_init(struct node_core *core);
void held_gate_release(struct node_core *core);

/** NODE has held writes. */
void held_gate_note_holder(struct node_core *core, node_id node);

/** NODE has answered a heartbeat, which the failure detector has yet to see. */
void held_gate_note_report(struct node_core *core, node_id node, bool holds_nothing);

/** What this node reports to ASKER. */
bool held_gate_holds_nothing(const struct node_core *core, node_id asker);

/** The link to NODE has failed. NODE may be no member. */
void held_gate_note_unreached(struct node_core *core, node_id node);

/** This core has just started, or has stood still for so long that others may have served without it. */
void held_gate_note_absence(struct node_core *core);

static inline bool held_gate_knows_holders(const struct node_core *core)
{
	return core->now.mono_us < core->held_gate->any_until_us;
}

/** Makes the request M point into a new blob, which the caller owns. */
struct blob *held_gate_copy(struct msg *m);

/**
 * Returns false if the valid request M can go on at once. Otherwise the gate either answers it with an error, or passes it to RESUME
 * with no holders left, which may be within this call.
 */
MUST_USE bool held_gate_takes(struct node_core *core, const struct arrival *arrival, const struct msg *m,
			      held_gate_fn *resume);

#endif
