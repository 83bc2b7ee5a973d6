/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What operations hear of other nodes, and what they do not: answers find their operation, and the detector learns how long they took and
 * who is silent.
 */
#include "replication/core/setback.h"
#include "replication/op/op.h"
#include "replication/op/op_offer.h"
#include "replication/op/op_trace.h"
#include "replication/op/paxos/turn.h"
#include "replication/peers/detector.h"
#include "replication/peers/map_spread.h"

/** What a phase asks replicas for; 0 where it asks none. An answer to anything else has another body. */
static uint16_t phase_opcode(enum op_phase phase)
{
	switch (phase) {
	case PHASE_READING:
		return OP_READ;
	case PHASE_COPYING:
		return OP_COPY;
	case PHASE_PREPARING:
		return OP_PREPARE;
	case PHASE_ACCEPTING:
	case PHASE_DIRECT:
		return OP_ACCEPT;
	case PHASE_PUSHING:
		return OP_PUSH;
	case PHASE_BACKOFF:
	case PHASE_QUEUED:
	case PHASE_STORING:
	case PHASE_FORWARDING:
	case PHASE_SCANNING:
		return 0;
	}
	KV_UNREACHABLE("phases are these");
}

static enum replica_work work_of(uint16_t opcode)
{
	return opcode == OP_READ ? REPLICA_READ : opcode == OP_PREPARE ? REPLICA_PREPARE : REPLICA_WRITE;
}

/** True if the replica did nothing of what it was asked for, and may do it for somebody else or later. */
static bool is_refusal(enum replica_answer answer)
{
	return answer == ANSWER_EPOCH || answer == ANSWER_CLOCK || answer == ANSWER_BUSY;
}

static bool is_silent(const struct op *op, uint32_t position)
{
	return op->asked & 1u << position && !quorum_has(&op->quorum, position);
}

void op_note_silence(struct node_core *core, const struct op *op)
{
	usec_t timeout_us = detector_timeout_us(core);
	if (core->now.mono_us < op->phase_us + timeout_us)
		return;
	if (op->phase == PHASE_FORWARDING)
		detector_request_failed(core, op->forward_to);
	if (phase_opcode(op->phase) == 0)
		return;
	for (uint32_t i = 0; i < op->row.count; i++) {
		if (is_silent(op, i) && core->now.mono_us >= op_asked_us(op, i) + timeout_us)
			detector_request_failed(core, op->row.nodes[i]);
	}
}

bool op_round_is_stuck(const struct node_core *core, const struct op *op)
{
	if (!op->rejected || phase_opcode(op->phase) == 0 || op->phase == PHASE_READING ||
	    op->phase == PHASE_PUSHING)
		return false;

	/* Another round among the prompt replicas ends sooner than the wait for the casting vote of a slow one. */
	uint32_t expected = standing_better(core, &op->row, STANDING_SLOW);
	if (!row_majority(&op->row, expected))
		expected = standing_better(core, &op->row, STANDING_HUNG);

	return !row_majority(&op->row, op->quorum.yes | (expected & ~op->quorum.no));
}

bool op_was_only_delayed(const struct node_core *core, enum kv_status status, usec_t started_us, usec_t deadline_us,
			 const struct row *row)
{
	if (status != KV_CONFLICT && status != KV_DEADLINE && status != KV_IN_DOUBT && status != KV_UNAVAILABLE)
		return false;

	/* It has not run out of time. */
	if (2 * core->now.mono_us < started_us + deadline_us)
		return false;

	/* A try may get only the rest of its request's time. */
	usec_t timeout_us = DEADLINE_DEFAULT_AT_MS(distance_span_us(core)) * USEC_PER_MSEC;
	usec_t since_us = MIN(started_us, deadline_us - MIN(deadline_us, timeout_us));

	/* No other requests explain where the time went. */
	bool has_yielded = status == KV_CONFLICT || core->turns->completed_us > since_us;
	if (!has_yielded || core->disk.state.stalled)
		return false;

	return row ? standing_leaves_quorum(core, row) : standing_leaves_all_quorums(core);
}

void op_note_standing(struct node_core *core)
{
	for (struct hmap_node *node = hmap_first(&core->ops); node; node = hmap_next(&core->ops, node)) {
		struct op *op = container_of(node, struct op, node);
		if (!op->answered && op->class->is_stuck && op->class->is_stuck(core, op))
			op_set_timer(core, op, core->now.mono_us);
	}
}

void op_note_abandoned(struct node_core *core, const struct op *op)
{
	for (uint32_t i = 0; i < op->row.count; i++) {
		if (is_silent(op, i))
			detector_read_abandoned(core, op->row.nodes[i], core->now.mono_us - op_asked_us(op, i));
	}
}

const char *op_unreachable_text(const struct node_core *core, const struct op *op, const char *text)
{
	if (op->met_lock && op_reaches_majority(core, op))
		return op_stuck_text;

	for (uint32_t i = 0; i < op->row.count; i++) {
		if (detector_link_is_bad(core, op->row.nodes[i]))
			return "this node cannot reach replicas of the key that are up; use another node";
	}
	if (core->disk.state.stalled && op_reaches_majority(core, op))
		return OP_STALLED_TEXT;
	/* A strong read that has to write back cannot do so. */
	return setback_wait_ms(core) > 0 && op_reaches_majority(core, op) ? setback_text(core) : text;
}

/** A lock is a rival, as a higher ballot is. */
static void note_lock(struct op *op, uint32_t position, const struct msg_replica_reply *answer)
{
	op->met_lock = true;
	op->rejected |= 1u << position;
	if (answer->is_stuck)
		op->stuck |= 1u << position;
}

void op_unlocked(struct node_core *core, node_id from, const struct msg *m)
{
	struct op *op = turn_running(core, m->request.bucket, m->request.key);
	if (!op || !op->met_lock)
		return;

	COVER(lock_wakes_ballot);
	op->retries = 0;
	if (op->phase == PHASE_BACKOFF)
		op_set_timer(core, op, core->now.mono_us);
	else
		op->is_woken = true;
}

void op_replica_answer(struct node_core *core, node_id from, const struct msg *m)
{
	struct op *op = op_find(core, m->id);
	if (!op || m->opcode != phase_opcode(op->phase))
		return;
	int position = row_position(&op->row, from);
	if (position < 0)
		return;
	op_trace_replied(core, op, from, m);
	usec_t took_us = core->now.mono_us - op_asked_us(op, (uint32_t)position);
	if (is_refusal(m->answer.answer) && !m->answer.no_base)
		detector_request_refused(core, from);
	else if (m->answer.answer == ANSWER_LOCKED)
		note_lock(op, (uint32_t)position, &m->answer);
	else if (op->opcode != OP_REWRITE || !op->no_sync) /* else it was allowed to be slow */
		detector_replica_answered(core, from, work_of(m->opcode), took_us);
	/* The replicas have changed, and that replica knows it first: with the map the operation begins anew. */
	if (m->answer.answer == ANSWER_EPOCH && m->answer.config_epoch > op->row.config_epoch) {
		COVER(op_hears_of_epoch);
		map_spread_pull(core, from);
		return;
	}
	if (op->offer.awaited && from != core->self && !is_refusal(m->answer.answer))
		op_offer_answered(core, op, &m->answer);
	op->no_room |= m->answer.no_room;
	op->class->answer(core, op, (uint32_t)position, m);
}

void op_forward_answer(struct node_core *core, node_id from, const struct msg *m)
{
	struct op *op = op_find(core, m->id);
	if (!op || op->phase != PHASE_FORWARDING || op->opcode != m->opcode || op->forward_to != from)
		return;
	op_trace_replied(core, op, from, m);
	bool read = m->result.status == KV_OK || m->result.status == KV_NOT_FOUND;
	bool plain = m->opcode == OP_GET && op->level != LEVEL_STRONG;
	if (m->result.status == KV_OVERLOADED)
		detector_request_refused(core, from);
	else
		detector_request_answered(core, from, read && plain, core->now.mono_us - op->phase_us);
	op->class->answer(core, op, 0, m);
}
