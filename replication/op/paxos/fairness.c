/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/paxos/fairness.h"

#include "replication/op/paxos/turn.h"
#include "replication/peers/distance.h"
#include "replication/replica/slot.h"

enum { READ_RETRIES_FREE = 4, READ_HOLD_SPANS = 4, RIVAL_COPIES = 16 };

usec_t fairness_lead_us(const struct node_core *core, const struct op *op)
{
	if (!op->rejected || op->clock_refused)
		return 0;

	/* The fate of a blind write may take the promises of all replicas (fate.h). */
	bool needs_all = op->paxos.attempt_open && op->paxos.direct_tries > 0;
	usec_t lead_us = needs_all ? distance_span_us(core) : distance_quorum_us(core, &op->row) * 3 / 4;
	return MIN(lead_us, BALLOT_LEAD_MAX_US);
}

/** The ballot that this replica has promised and whose ACCEPT is on its way, or none. */
static struct version pending_ballot(const struct node_core *core, const struct op *op)
{
	const struct slot *slot = slots_find(core->slots, op->bucket, blob_slice(op->key));
	if (!slot)
		return VERSION_NONE;
	const struct key_state *k = &slot->key_state;
	/* The last writer may have its next ballot promised ahead, and never use it. */
	bool pending =
		version_less(k->rec.ver, k->promised) && version_node(k->promised) != version_node(k->rec.ver);
	return pending ? k->promised : VERSION_NONE;
}

/** How long after the date of its ballot the ACCEPT of PROPOSER may arrive; 0 if that is not worth waiting for. */
static usec_t accept_delay_us(const struct node_core *core, node_id proposer)
{
	/* The PREPARE took half a round trip, and the ACCEPT follows a whole one later. */
	usec_t trip_us = distance_us(core, proposer);
	if (trip_us > 0)
		return trip_us * 7 / 4;

	/* A neighbour sends it once the other region has promised. */
	const struct map_desc *map = &core->map->desc;
	bool is_neighbour = map->region_count > 0 && proposer < map->node_count && proposer != core->self;
	return is_neighbour ? distance_own_quorum_us(core, proposer) * 5 / 4 : 0;
}

usec_t fairness_wait_us(const struct node_core *core, const struct op *op)
{
	struct version ballot = distance_span_us(core) > 0 ? pending_ballot(core, op) : VERSION_NONE;
	usec_t delay_us = version_is_none(ballot) ? 0 : accept_delay_us(core, version_node(ballot));
	if (delay_us == 0)
		return 0;

	/* A ballot with a long lead waits for longer. */
	usec_t due_us = hlc_ms(ballot.hlc) * USEC_PER_MSEC + delay_us;
	return MIN(due_us - MIN(core->now.wall_us, due_us), distance_span_us(core) * 3 / 2);
}

usec_t fairness_yield_us(const struct node_core *core, struct op *op)
{
	usec_t wait_us = op->paxos.yielded ? 0 : fairness_wait_us(core, op);
	op->paxos.yielded = wait_us > 0 && core->now.mono_us + 2 * wait_us < op->deadline_us;
	return op->paxos.yielded ? wait_us : 0;
}

bool fairness_read_yields(struct node_core *core, const struct op *op)
{
	KV_ASSERT(op->opcode == OP_GET);
	usec_t hold_us = READ_HOLD_SPANS * distance_span_us(core);
	if (hold_us == 0)
		return false;
	if (turn_holds_reads(core, op))
		return true;
	if (op->retries >= READ_RETRIES_FREE)
		turn_hold_reads(core, op, rng_between(&core->rng, hold_us, 2 * hold_us));
	return false;
}

void fairness_note_success(struct node_core *core, const struct op *op)
{
	/* The reads of clients may come without end, and writes need the pause between their ballots. */
	if (op_is_internal(op) && turn_holds_reads(core, op))
		turn_hold_reads(core, op, /* us= */ 0);
}

bool fairness_rival_is_better(const struct node_core *core, uint32_t bucket, struct slice key, node_id coordinator,
			      uint32_t rounds)
{
	usec_t trip_us = distance_us(core, coordinator), theirs_us = distance_own_quorum_us(core, coordinator);
	if (trip_us == 0 || theirs_us == 0 ||
	    trip_us + rounds * theirs_us > rounds * distance_own_quorum_us(core, core->self))
		return false;
	const struct slot *slot = slots_find(core->slots, bucket, key);
	struct version last = slot ? version_max(slot->key_state.promised, slot->key_state.rec.ver) : VERSION_NONE;
	return version_node(last) != core->self && last.hlc > core_ago(core, RIVAL_TRIPS * trip_us / USEC_PER_MSEC);
}

static bool is_of_rival(const struct node_core *core, struct version version)
{
	return version_node(version) != core->self && version.hlc > core_ago(core, CONTENTION_US / USEC_PER_MSEC);
}

bool fairness_has_rival(const struct node_core *core, const struct op *op)
{
	const struct slot *slot = slots_find(core->slots, op->bucket, blob_slice(op->key));
	if (!slot)
		return false;

	const struct key_state *k = &slot->key_state;
	for (uint32_t i = k->mem.count - MIN(k->mem.count, (uint32_t)RIVAL_COPIES); i < k->mem.count; i++) {
		if (is_of_rival(core, memories_at(&k->mem, i)->ver))
			return true;
	}
	return is_of_rival(core, k->rec.ver) || is_of_rival(core, k->promised);
}
