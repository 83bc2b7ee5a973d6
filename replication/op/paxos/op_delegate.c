/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/paxos/op_delegate.h"

#include "base/mutant.h"
#include "replication/op/paxos/combine.h"
#include "replication/op/paxos/fairness.h"
#include "replication/op/paxos/large_value.h"
#include "replication/op/paxos/paxos.h"
#include "replication/op/paxos/turn.h"
#include "replication/peers/detector.h"
#include "replication/peers/distance.h"
#include "replication/peers/nearest.h"
#include "replication/replica/slot.h"

static void take_back(struct node_core *core, struct op *op, bool in_doubt)
{
	COVER(delegate_takes_back);
	turn_end_contention(core, op);
	op->paxos.attempt_open = in_doubt && op->any.lands;
	op->retry |= in_doubt && !op->any.lands && !MUTANT(delegatetwice);

	/* The client knows of no doubt, so it would take a refusal for proof that nothing was applied. */
	if (in_doubt)
		op->room = ROOM_ANY;

	op_update_start(core, op);
}

/** True if STATUS is about the node that sent it, so that this one may do better. */
static bool is_local_trouble(enum kv_status status)
{
	return status == KV_UNAVAILABLE || status == KV_CLOCK || status == KV_NOT_READY || status == KV_STALE ||
	       status == KV_UNSUPPORTED;
}

static void delegate_on_answer(struct node_core *core, struct op *op, uint32_t position, const struct msg *m)
{
	if (m->result.in_doubt || is_local_trouble(m->result.status))
		take_back(core, op, m->result.in_doubt);
	else
		op_forward_class.answer(core, op, position, m);
}

static bool delegate_is_stuck(const struct node_core *core, const struct op *op)
{
	return standing_of(core, op->forward_to) >= STANDING_STALLED;
}

/** True if the other node probably still works on a very large value. Taking OP back would preempt its ballot. */
static bool deserves_more_time(struct node_core *core, const struct op *op)
{
	/* Such work makes a busy node look hung, so only the failure detector counts. */
	if (detector_state(core, op->forward_to) != PEER_UP)
		return false;

	/* After one more wait, there has to be time for a try of its own. */
	if (core->now.mono_us + 2 * core->config.replica_timeout_us > op->deadline_us)
		return false;

	return core->now.mono_us < op->phase_us + large_value_extra_us(core, op);
}

/** The newest that this replica has promised or accepted on the key of OP. */
static struct version newest_ballot(const struct node_core *core, const struct op *op)
{
	const struct slot *slot = slots_find(core->slots, op->bucket, blob_slice(op->key));
	return slot ? version_max(slot->key_state.promised, slot->key_state.rec.ver) : VERSION_NONE;
}

static bool is_recent_ballot_of(const struct node_core *core, struct version ballot, node_id node)
{
	return version_node(ballot) == node &&
	       ballot.hlc > core_ago(core, core->config.replica_timeout_us / USEC_PER_MSEC);
}

/** True if OP has to wait in the other node's queue. Here the rest of its chain would be refused, in doubt. If the message was lost, the client sends it again. */
static bool waits_in_queue(const struct node_core *core, const struct op *op)
{
	return chain_has(&op->chain) && !op_is_late(core, op) && !delegate_is_stuck(core, op);
}

static void delegate_on_timer(struct node_core *core, struct op *op)
{
	if (deserves_more_time(core, op))
		op_set_timer(core, op, core->now.mono_us + core->config.replica_timeout_us);
	else if (waits_in_queue(core, op))
		op_await(core, op);
	else
		take_back(core, op, /* in_doubt= */ true);
}

/** The other node goes on with the new replicas, or says that it is none of them. */
static void delegate_restart(struct node_core *core, struct op *op) { KV_ASSERT(op->phase == PHASE_FORWARDING); }

static const struct op_class delegate_class = {.answer = delegate_on_answer,
					       .timer = delegate_on_timer,
					       .restart = delegate_restart,
					       .is_stuck = delegate_is_stuck};

/** True if a retry could take OP back, and find its whole result in the record (retry_response.h). */
static bool is_recoverable(const struct op *op) { return op->t0 != 0 && write_is_recoverable(&op->write); }

/** True if OP is better passed to NODE, the preferred coordinator. ROUNDS is what it takes. */
static bool meets_rival(struct node_core *core, const struct op *op, node_id node, uint32_t rounds)
{
	/* A pipeline keeps its promise and is seldom preempted, so it would starve a distant node. Its retries stay with its other writes. */
	if (chain_has(&op->chain) && distance_us(core, node) > 0) {
		if (is_recent_ballot_of(core, newest_ballot(core, op), node))
			turn_note_collision(core, op);
	} else if (op->retry) {
		return false;
	}

	return turn_is_contended(core, op) ||
	       fairness_rival_is_better(core, op->bucket, blob_slice(op->key), node, rounds);
}

bool op_delegate(struct node_core *core, struct op *op, const struct msg *m)
{
	/* A direct write waits in no turn, and collides only with other regions. */
	bool blind = direct_applies(core, op);
	if ((blind && distance_span_us(core) == 0) || m->request.forwarded || !is_recoverable(op))
		return false;
	KV_ASSERT((op->level == LEVEL_STRONG || op->any.lands) && row_position(&op->row, core->self) >= 0);
	int position = nearest_coordinator(core, &op->row, op->row.old);
	node_id node = position < 0 ? core->self : op->row.nodes[position];
	if (node == core->self || (blind && distance_us(core, node) == 0))
		return false;
	if (!meets_rival(core, op, node, blind ? 1 : 2))
		return false;
	COVER(delegate_forwards);
	op->class = &delegate_class;
	op->paxos.attempt_open = true;
	op_forward_start(core, op, m);
	op_await(core, op);
	return true;
}
