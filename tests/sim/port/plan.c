/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/port/plan.h"

#include "replication/txn/txn_limits.h"

enum { LARGE_ITEMS = 4, POP_MAX = 3 };

static uint32_t between(struct sim_plan *p, uint32_t low, uint32_t high)
{
	return (uint32_t)rng_between(p->rng, low, high);
}

static uint32_t share(struct sim_plan *p, uint32_t most)
{
	return sim_plan_percent(p, 60) ? between(p, 1, most) : 0;
}

void sim_plan_init(struct sim_plan *p, struct rng *rng)
{
	*p = (struct sim_plan){.rng = rng};
	p->has_transactions = sim_plan_percent(p, 80);
	p->has_workers = sim_plan_percent(p, 40);
	p->hot_key = sim_plan_percent(p, 30) ? SIM_COUNTERS : sim_plan_percent(p, 50) ? SIM_LOGS : SIM_QUEUES;
	p->hot_pct = share(p, 100);
	p->repeat_pct = share(p, 90);
	p->queue_pct = share(p, 90);
	p->read_pct = between(p, 10, 60);
	p->push_pct = between(p, 55, 90);
	p->failing_pct = share(p, 10);
	p->multi_pct = share(p, 50);
	p->watch_pct = p->has_transactions ? share(p, 15) : 0;
	p->script_pct = share(p, 100);
	p->odd_pct = share(p, 30);
	p->by_key_pct = share(p, 60);
	p->crowd_pct = share(p, 100);
	p->close_pct = share(p, 20);
	p->eager_pct = share(p, 80);
	p->burst_max = 1 + share(p, 24) + share(p, 4);
	p->large_left = sim_plan_percent(p, 25) ? LARGE_ITEMS : 0;
}

static uint32_t draw_key(struct sim_plan *p, uint32_t client)
{
	if (sim_plan_percent(p, p->repeat_pct))
		return p->last_key;
	if (sim_plan_percent(p, p->hot_pct))
		return p->hot_key;
	if (sim_plan_percent(p, p->queue_pct))
		return between(p, SIM_QUEUES, SIM_PORT_KEYS - 1);
	return sim_plan_percent(p, 15) ? SIM_REGISTERS + client : between(p, 0, SIM_QUEUES - 1);
}

static enum sim_verb draw_verb(struct sim_plan *p, uint32_t client, uint32_t key)
{
	if (sim_plan_percent(p, p->failing_pct))
		return (enum sim_verb)between(p, VERB_MISMATCH, VERB_STRAY);
	if (key >= SIM_QUEUES)
		return sim_plan_percent(p, p->read_pct / 2) ? VERB_PEEK
		       : sim_plan_percent(p, p->push_pct)   ? VERB_PUSH
							    : VERB_POP;
	if (sim_plan_percent(p, p->read_pct))
		return VERB_READ;
	if (key >= SIM_REGISTERS && key < SIM_LOGS)
		return key == SIM_REGISTERS + client ? VERB_PUT : VERB_READ;
	return key < SIM_REGISTERS ? VERB_INCR : VERB_APPEND;
}

static void draw_action(struct sim_plan *p, uint32_t client, bool is_first, struct sim_action *a)
{
	a->key = p->last_key = is_first || p->has_transactions ? draw_key(p, client) : p->last_key;
	a->verb = draw_verb(p, client, a->key);
	a->amount = a->verb == VERB_POP ? between(p, 1, POP_MAX) : SIM_ITEM_SIZE;
	if (a->verb == VERB_PUSH && p->large_left > 0 && sim_plan_percent(p, 15)) {
		p->large_left--;
		a->amount = between(p, TXN_RESULTS_KEPT_MAX * 3 / 4, TXN_RESULTS_KEPT_MAX * 3 / 2);
	}
}

void sim_plan_draw(struct sim_plan *p, uint32_t client, struct sim_command *c)
{
	static const enum resp_progress odd_endings[] = {PROGRESS_UNDONE, PROGRESS_ABORTED, PROGRESS_VOID};
	if (sim_plan_percent(p, p->watch_pct))
		c->actions[c->count++] =
			(struct sim_action){.verb = VERB_WATCH, .key = between(p, 0, SIM_REGISTERS - 1)};
	bool only_pushes = c->count == 0;
	for (uint32_t left = sim_plan_percent(p, p->multi_pct) ? between(p, 2, SIM_ACTIONS_MAX - 1) : 1; left > 0;
	     left--) {
		draw_action(p, client, c->count == 0, &c->actions[c->count]);
		only_pushes &= c->actions[c->count++].verb == VERB_PUSH;
	}
	c->is_script = sim_plan_percent(p, p->script_pct);
	c->ending = sim_plan_percent(p, p->odd_pct) ? odd_endings[between(p, 0, 2)] : PROGRESS_ENDED;
	c->declared = sim_plan_percent(p, p->odd_pct) ? between(p, 0, c->count) : c->count;
	c->slow_at = sim_plan_percent(p, p->odd_pct / 3) ? between(p, 1, c->count + 1) : 0;
	/* The checks of queues assume no atomicity. */
	if (only_pushes && c->count > 1 && !c->is_script)
		c->op.atomicity = sim_plan_percent(p, 50) ? ATOMIC_NEVER : ATOMIC_IF_POSSIBLE;
}
