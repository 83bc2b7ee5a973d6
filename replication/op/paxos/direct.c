/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A strong put or delete without a condition, without a ballot: one accept at a majority under a fresh version, one round trip
 * and one durable write a replica.
 *
 * Where a majority does not take it, the answers may still prove that it is nowhere and can go nowhere: then it is forgotten and
 * put again under a newer version. Mostly that is a clock that was behind. Otherwise the attempt may be somewhere, and only
 * ballots can tell what becomes of it (ballot.c).
 */
#include "base/mutant.h"
#include "replication/op/op.h"
#include "replication/op/paxos/fairness.h"
#include "replication/op/paxos/paxos.h"
#include "replication/op/paxos/turn.h"
#include "replication/op/reservation.h"

static void direct_put(struct node_core *core, struct op *op);

/** Mutants: a condition on the version is left to the replicas, each for itself. */
static bool direct_compares(const struct op *op)
{
	bool on = (MUTANT(cas1) || MUTANT(cas1all)) && (op->opcode == OP_PUT || op->opcode == OP_CAS);
	return on && op->write.condition.has_expected && !op->write.condition.has_hash && op->write.fence == 0;
}

/** Whether the operation may go without a ballot. */
static bool direct_is_allowed(const struct node_core *core, const struct op *op)
{
	/* Its successors can share a ballot with it, but would have to wait for a direct write. */
	if (chain_has(&op->chain))
		return false;
	if ((!write_is_blind(&op->write) && !direct_compares(op)) || op->retry)
		return false;
	return op->paxos.direct_tries < DIRECT_TRIES_MAX && !op->paxos.fenced &&
	       (!op_may_meet_locks(core, op) || MUTANT(txnblind));
}

static void direct_to_ballots(struct node_core *core, struct op *op)
{
	COVER(direct_to_ballots);
	core->stats.direct_failed++;
	op_update_start(core, op);
}

/** A ballot between regions takes so long that a stream of direct writes would preempt it every time. */
static bool direct_would_preempt(const struct node_core *core, const struct op *op)
{
	return distance_span_us(core) > 0 && (turn_is_taken(core, op) || fairness_wait_us(core, op) > 0);
}

/**
 * If another write replaces a direct one at some replicas, only all of them together may know whether it took effect (fate.h). Ballots leave
 * a lineage, which any quorum can read.
 */
static bool direct_risks_doubt(const struct node_core *core, const struct op *op)
{
	if (standing_is_prompt_everywhere(core) ||
	    standing_better(core, &op->row, STANDING_SLOW) == op_everyone(op))
		return false;

	/* Within a region, a PREPARE is a small price for every key while a replica is silent. */
	bool is_silent = standing_better(core, &op->row, STANDING_STALLED) != op_everyone(op);
	if (is_silent && distance_quorum_us(core, &op->row) == 0)
		return true;

	return turn_is_busy(core, op) || fairness_has_rival(core, op);
}

bool direct_applies(const struct node_core *core, const struct op *op)
{
	return direct_is_allowed(core, op) && !direct_risks_doubt(core, op);
}

void op_direct_start(struct node_core *core, struct op *op)
{
	if (!direct_applies(core, op) || BUGGIFY(core, never_direct) || !op_expects_majority(core, op) ||
	    direct_would_preempt(core, op) || !op_reserve(core, op, op_put_bytes(op)))
		op_update_start(core, op);
	else
		direct_put(core, op);
}

static void direct_put(struct node_core *core, struct op *op)
{
	struct version v;
	bool fresh = core_fresh_version(core, &v);
	/* A retry through another node counts on direct attempts to lie within a window above the client's t0. */
	if (!fresh || COVER_IF(op_is_overtaken(core, op), direct_window_over)) {
		op_update_start(core, op);
		return;
	}
	op->paxos.direct_tries++;
	core->stats.direct_puts++;
	op->version = v;
	op->paxos.attempts[0] = v;
	op->paxos.attempt_count = 1;
	op->paxos.attempt_open = true;
	op->holders = op->rejected = op->paxos.out = op->paxos.dead = 0;
	bool all = direct_compares(op) && MUTANT(cas1all);
	op_begin(core, op, PHASE_DIRECT, all ? need_all(&op->row) : op_majority(op));
	struct msg *m = op_message(core, op, OP_ACCEPT);
	m->replica.direct = true;
	if (direct_compares(op)) {
		m->replica.want_value = true;
		m->replica.next = op->write.condition.expected;
	}
	write_blindly(&op->write, op->value_hash, v, &m->replica.record);
	m->replica.record.rid = op->rid;
	m->replica.record.strong = true;
	core_lend_value(core, m, op->write.value);
	op_send_all(core, op, op_everyone(op), m);
	if (quorum_verdict(&op->quorum) == QUORUM_IMPOSSIBLE)
		direct_to_ballots(core, op);
}

static void direct_again(struct node_core *core, struct op *op)
{
	KV_ASSERT(op->paxos.forgotten_count < DIRECT_TRIES_MAX);
	COVER(direct_again);
	op->paxos.forgotten[op->paxos.forgotten_count++] = op->version;
	op->paxos.attempt_count = 0;
	op->paxos.attempt_open = false;
	op->version = VERSION_NONE;

	/* From far away it would be too old again, and only a ballot can be dated ahead. */
	if (direct_applies(core, op) && fairness_lead_us(core, op) == 0)
		direct_put(core, op);
	else
		direct_to_ballots(core, op);
}

static void direct_done(struct node_core *core, struct op *op)
{
	op_answer_written(core, op, op->version, /* result= */ 0);
	if (quorum_complete(&op->quorum))
		op_finish_write(core, op);
	else
		op_linger(core, op);
}

static void direct_advance(struct node_core *core, struct op *op)
{
	bool nowhere = op->paxos.out == op_everyone(op) || row_blocks_all(&op->row, op->paxos.dead);
	enum quorum_verdict verdict = quorum_verdict(&op->quorum);
	if (verdict == QUORUM_REACHED)
		direct_done(core, op);
	else if (nowhere || (MUTANT(naive) && verdict == QUORUM_IMPOSSIBLE))
		direct_again(core, op);
	else if ((verdict == QUORUM_IMPOSSIBLE && quorum_complete(&op->quorum)) || op_round_is_stuck(core, op))
		direct_to_ballots(core, op);
}

/**
 * A replica that holds something newer and has promised nothing above that. If so many do that no majority forms without them, no
 * ballot can have been built on the attempt and still be accepted: it was promised by one of them before that one held what it
 * holds now, so it lies below that. Which is a limit for the others only if they hold the same.
 */
static void direct_note_dead(struct op *op, uint32_t position, const struct msg_replica_reply *a)
{
	if (!a->out || !a->above || (!a->no_promise && !MUTANT(deadprom)))
		return;
	if (op->paxos.dead != 0 && !version_equal(a->stored, op->paxos.dead_under) && !MUTANT(deadmixed))
		return;
	op->paxos.dead |= 1u << position;
	op->paxos.dead_under = a->stored;
}

static void direct_on_answer(struct node_core *core, struct op *op, uint32_t position, const struct msg *m)
{
	const struct msg_replica_reply *a = &m->answer;
	bool acked = a->answer == ANSWER_ACK, rejected = a->answer == ANSWER_REJECT;
	op->holders |= acked ? 1u << position : 0;
	op->clock_refused |= a->answer == ANSWER_CLOCK;
	if (!quorum_add(&op->quorum, position, acked))
		return;
	if (op->answered) {
		if (quorum_complete(&op->quorum))
			op_finish_write(core, op);
		return;
	}
	if (rejected) {
		/* Nothing newer and no promise: a fence, which no such put passes. */
		op->paxos.fenced |= a->out && !a->above && a->no_promise;
		op->rejected |= 1u << position;
		op->paxos.out |= a->out ? 1u << position : 0;
		direct_note_dead(op, position, a);
		if (!op->paxos.fenced && distance_span_us(core) > 0)
			turn_note_collision(core, op);
	}
	direct_advance(core, op);
}

static void direct_on_timer(struct node_core *core, struct op *op)
{
	if (op->answered)
		op_finish_write(core, op);
	else
		direct_to_ballots(core, op);
}

/** Where the put may be, ballots of the new row tell. */
static void direct_restart(struct node_core *core, struct op *op)
{
	KV_ASSERT(op->phase == PHASE_DIRECT && op->paxos.attempt_open);
	direct_to_ballots(core, op);
}

const struct op_class op_direct_class = {.answer = direct_on_answer,
					 .timer = direct_on_timer,
					 .restart = direct_restart,
					 .is_stuck = op_round_is_stuck};
