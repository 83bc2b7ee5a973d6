/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/paxos/refusals.h"

#include "replication/op/paxos/fate.h"
#include "replication/op/paxos/paxos.h"
#include "replication/op/paxos/turn.h"

/** In the order of the turn, beginning with the leader. */
struct refused {
	uint32_t count;
	struct op *ops[BALLOT_WRITES_MAX];
};

/** No other try of OP is known, so nothing has to be ruled out by a ballot. */
static bool takes_provisional(const struct op *op)
{
	return op->chain.place.provisional && !op->retry && op->paxos.attempt_count == 0;
}

static bool follows(const struct refused *all, const struct op *op)
{
	if (chain_is_due(&op->chain))
		return true;

	const struct chain_member *before = chain_predecessor(&op->chain);
	for (uint32_t i = all->count; i-- > 0;) {
		if (&all->ops[i]->chain == before)
			return true;
	}
	return false;
}

/** True if the waiting OP may be judged on what the leader has read. */
static bool shares_read(const struct node_core *core, const struct refused *all, struct op *op,
			const struct record *m)
{
	const struct op *leader = all->ops[0];
	if (!takes_provisional(op) || !follows(all, op))
		return false;

	/* M may have been replaced before it was sent. */
	if (op->started_us >= leader->phase_us)
		return false;

	/* A quorum is known to have only the fence that the leader has met. */
	if (op->write.fence != leader->write.fence)
		return false;

	struct fate_of past = fate_judge_unasked(core, op, m, /* dead= */ 0);
	return past.fate == FATE_DEAD && !past.traced;
}

static bool is_refused(struct node_core *core, const struct op *leader, struct op *op, const struct record *m)
{
	struct write_effect effect;
	if (!update_change(core, op, m, /* visible= */ true, leader->fence_max, &effect))
		return false;
	if (effect.status == KV_OK || !chain_is_decision(effect.status, effect.update.refusal))
		return false;

	update_note_failure(op, &effect);
	op->asked_hlc = leader->asked_hlc;
	return op_take_best(core, op, m, leader->best.value);
}

static void answer_all(struct node_core *core, const struct refused *all)
{
	/* The leader goes last, or the next write would take its turn. */
	for (uint32_t i = all->count; i-- > 0;) {
		all->ops[i]->paxos.provisional = true;
		update_answer_failed(core, all->ops[i]);
		op_free(core, all->ops[i]);
	}
}

bool refusals_spare_accept(struct node_core *core, struct op *leader, const struct record *m)
{
	KV_ASSERT(update_is_stable(leader, m));
	if (!takes_provisional(leader) || m->value.size <= REFUSAL_STORED_MAX ||
	    op_judge(core, leader) != SIGHT_VISIBLE)
		return false;

	/* The successors usually arrive just after the first PREPARE has left, and a second one serves them all. */
	struct op *op = turn_first_waiting(leader);
	if (op && op->started_us >= leader->phase_us && leader->rounds == 1) {
		update_prepare(core, leader);
		return true;
	}

	struct refused all = {.count = 1, .ops = {leader}};
	for (; op && all.count < BALLOT_WRITES_MAX && shares_read(core, &all, op, m); op = turn_next_waiting(op)) {
		/* The value is going to be stored in any case. */
		if (!is_refused(core, leader, op, m))
			return false;
		all.ops[all.count++] = op;
	}

	answer_all(core, &all);
	return true;
}
