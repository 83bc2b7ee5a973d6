/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/port/workers.h"

#include "base/cover.h"
#include "server/redis/engine/resp_claims.h"
#include "server/redis/engine/resp_wait.h"
#include "tests/sim/txn/request.h"
#include "tests/sim/workload/value.h"

#define FAIL(all, ...) verdict_fail(&(all)->port->sim->verdict, "wait", UINT32_MAX, __VA_ARGS__)

#define PARK_US        (RESP_WAIT_PARK_MS * USEC_PER_MSEC)
#define TIMEOUT_MAX_US (300 * USEC_PER_MSEC)
#define RACE_US        (20 * USEC_PER_MSEC) /* between the moves of a round */
#define LOOK_US        (100 * USEC_PER_MSEC)

enum {
	ROUNDS = 6,
	ROUND_MOVES = 4,
	WOKEN_MAX = 3,                /* on one shard, by one item */
	PASSED_MAX = 3 * SIM_WORKERS, /* items that may go to others during one wait */
	CONTEST_ITEMS = PASSED_MAX + SIM_WORKERS,
};

struct worker {
	struct sim_workers *all;
	struct sim_port_client *client;
	bool waits;
	struct resp_waiter waiter;
	struct resp_op op; /* only names the keys */
	uint32_t keys[2];
	char names[2][16];
	bool is_served;
	struct sim_timer report; /* of an attempt's result */
	uint32_t woken, passed;
};

struct sim_workers {
	struct sim_port *port;
	struct worker workers[SIM_WORKERS];
	bool compete;
};

/* --- one wait --- */

static struct txn_step step(struct resp_op *op, uint32_t index)
{
	struct worker *w = container_of(op, struct worker, op);
	return (struct txn_step){
		.kind = STEP_READ, .bucket = SIM_TXN_BUCKET, .key = value_key(w->keys[index], w->names[index])};
}

static void end_wait(struct sim_port_client *c)
{
	struct worker *w = c->owner;
	if (w->waits)
		resp_wait_end(&w->waiter);
	w->waits = false;
	sim_timer_cancel(&w->report);
	sim_port_think(c);
}

static void on_report(struct sim_timer *timer)
{
	struct worker *w = container_of(timer, struct worker, report);
	COVER_IF(w->is_served && w->waiter.has_tried && w->waiter.takes, port_taker_woken);
	COVER_IF(w->is_served && w->waiter.has_tried && !w->waiter.takes, port_reader_woken);
	if (w->is_served)
		end_wait(w->client);
	else
		resp_wait_again(&w->waiter);
}

/* A late report is as a slow response: a push may come between what the attempt saw and its end. */
static void on_attempted(struct sim_command *command)
{
	struct sim_port_client *c = command->owner;
	struct worker *w = c->owner;
	w->is_served =
		c->port->record.history.txns[command->txn].outcome != HISTORY_DONE || sim_command_has_item(command);
	ilist_remove(&command->link);
	sim_command_free(command);
	if (w->all->compete || sim_plan_percent(&c->port->plan, 50))
		on_report(&w->report);
	else
		sim_timer_set(&w->report, c->host->node, rng_below(&c->port->sim->rng, 3 * RACE_US));
}

static void attempt(struct resp_waiter *waiter)
{
	struct worker *w = container_of(waiter, struct worker, waiter);
	KV_ASSERT(w->waits && !w->report.event && ilist_is_empty(&w->client->commands));
	struct sim_command *command = xcalloc(1, sizeof *command);
	for (uint32_t i = 0; i < waiter->key_count; i++)
		command->actions[command->count++] = (struct sim_action){
			.verb = waiter->takes ? VERB_POP : VERB_PEEK, .key = w->keys[i], .amount = 1};
	command->is_script = command->stops_at_item = waiter->takes && waiter->key_count > 1;
	command->ending = PROGRESS_ENDED;
	command->declared = command->count;
	command->op.waiter = command->is_script ? waiter : NULL; /* as if two keys were many */
	w->woken++;
	sim_port_submit(w->client, command, on_attempted);
	resp_pipeline_run(&w->client->pipeline);
}

static void expired(struct resp_waiter *waiter)
{
	struct worker *w = container_of(waiter, struct worker, waiter);
	KV_ASSERT(w->waits && !w->report.event && ilist_is_empty(&w->client->commands));
	COVER(port_wait_expired);
	if (w->woken == 0 || resp_engine_now_us(w->client->pipeline.engine) < waiter->deadline_us)
		FAIL(w->all, "connection %u timed out early, or without an attempt", w->client->connection);
	end_wait(w->client);
}

static void begin_wait(struct worker *w)
{
	static const struct resp_op_events keys = {.step = step};
	static const struct resp_waiter_events events = {.attempt = attempt, .expired = expired};
	struct sim_plan *plan = &w->all->port->plan;
	struct resp_engine *e = w->client->pipeline.engine;
	uint32_t odd_pct = w->all->compete ? 0 : 25;
	uint32_t first = sim_plan_percent(plan, odd_pct);
	w->keys[0] = SIM_QUEUES + first;
	w->keys[1] = SIM_QUEUES + 1 - first;
	w->op = (struct resp_op){.events = &keys, .step_count = ARRAY_SIZE(w->keys)};
	w->waiter = (struct resp_waiter){
		.events = &events, .op = &w->op, .type = VALUE_LIST, .deadline_us = USEC_NEVER};
	w->waiter.key_count = plan->has_transactions && sim_plan_percent(plan, odd_pct) ? 2 : 1;
	w->waiter.takes = !sim_plan_percent(plan, odd_pct);
	if (sim_plan_percent(plan, odd_pct)) {
		w->waiter.deadline_us = resp_engine_now_us(e);
		w->waiter.deadline_us += rng_below(plan->rng, TIMEOUT_MAX_US);
	}
	w->waits = true;
	w->woken = w->passed = 0;
	if (resp_wait_begin(e, &w->waiter))
		attempt(&w->waiter);
}

static void on_turn(struct sim_timer *timer)
{
	struct sim_port_client *c = container_of(timer, struct sim_port_client, turn);
	struct worker *w = c->owner;
	if (c->port->sim->healed || c->port->drawn == c->port->wanted)
		return;
	if (!c->host)
		sim_port_connect(c);
	else if (sim_plan_percent(&c->port->plan, c->port->plan.close_pct / 4))
		sim_port_disconnect(c);
	else if (!w->waits && c->port->record.history.txn_count < 2 * c->port->wanted)
		begin_wait(w);
	sim_port_think(c);
}

struct sim_workers *sim_workers_new(struct sim_port *port)
{
	struct sim_workers *all = xcalloc(1, sizeof *all);
	all->port = port;
	for (uint32_t i = 0; i < SIM_WORKERS; i++) {
		struct sim_port_client *c = &port->clients[SIM_CLIENTS_MAX + i];
		all->workers[i] = (struct worker){.all = all, .client = c, .report.run = on_report};
		c->owner = &all->workers[i];
		c->closed = end_wait;
		c->turn.run = on_turn;
	}
	return all;
}

void sim_workers_start(struct sim_workers *all)
{
	for (uint32_t i = 0; i < SIM_WORKERS; i++)
		sim_port_think(all->workers[i].client);
}

/* --- progress --- */

static const struct worker *unsettled(const struct sim_workers *all)
{
	for (const struct worker *w = all->workers; w < all->workers + SIM_WORKERS; w++) {
		for (uint32_t i = 0; w->waits && i < w->waiter.key_count; i++) {
			if (w->waiter.is_awake || w->waiter.deadline_us != USEC_NEVER ||
			    all->port->record.lengths[w->keys[i] - SIM_QUEUES] > 0)
				return w;
		}
	}
	return NULL;
}

/** Within US, all that still wait are asleep for good, on empty queues. */
static bool settles(struct sim_workers *all, usec_t us)
{
	struct sim *sim = all->port->sim;
	for (usec_t end_us = sim->now_us + us, pause_us = LOOK_US; sim_port_finish_work(all->port);
	     pause_us += LOOK_US) {
		sim_until(sim, NULL, pause_us);
		for (uint32_t key = SIM_QUEUES; key < SIM_PORT_KEYS; key++)
			sim_port_send(all->port, 0, VERB_PEEK, key, 0);
		const struct worker *w = sim_port_finish_work(all->port) ? unsettled(all) : NULL;
		if (!w)
			break;
		if (sim->now_us > end_us)
			FAIL(all, "connection %u %s", w->client->connection,
			     w->waiter.is_awake                    ? "never stops trying"
			     : w->waiter.deadline_us != USEC_NEVER ? "never times out"
								   : "sleeps beside an item");
	}
	return !sim->verdict.violated;
}

static bool dismiss(struct sim_workers *all)
{
	for (struct worker *w = all->workers; w < all->workers + SIM_WORKERS; w++)
		if (w->client->host)
			sim_port_disconnect(w->client);
	return !all->port->sim->verdict.violated;
}

static void summon(struct sim_workers *all, uint64_t count)
{
	for (struct worker *w = all->workers; w < all->workers + count; w++)
		if (!w->waits && (w->client->host || sim_port_connect(w->client)))
			begin_wait(w);
}

static bool empties_queues(struct sim_workers *all)
{
	for (uint32_t key = SIM_QUEUES; key < SIM_PORT_KEYS; key++)
		sim_port_send(all->port, 0, VERB_POP, key, SIM_ALL_ITEMS);
	return sim_port_finish_work(all->port);
}

bool sim_workers_recover(struct sim_workers *all) { return settles(all, 3 * PARK_US) && dismiss(all); }

bool sim_workers_race(struct sim_workers *all)
{
	struct sim_plan *plan = &all->port->plan;
	for (uint32_t round = 0; round < ROUNDS && empties_queues(all); round++) {
		summon(all, rng_between(plan->rng, 1, SIM_WORKERS));
		for (uint64_t left = rng_between(plan->rng, 1, ROUND_MOVES); left > 0; left--) {
			uint32_t client = (uint32_t)left, key = SIM_QUEUES + sim_plan_percent(plan, 25);
			struct sim_port_client *leaver = all->workers[rng_below(plan->rng, SIM_WORKERS)].client;
			sim_port_send(all->port, client, VERB_PUSH, key, SIM_ITEM_SIZE);
			sim_until(all->port->sim, NULL, rng_below(plan->rng, RACE_US / 8));
			if (left > 1 && sim_plan_percent(plan, 70))
				sim_port_send(all->port, client, VERB_POP, key, 1);
			sim_until(all->port->sim, NULL, rng_below(plan->rng, RACE_US));
			if (leaver->host && sim_plan_percent(plan, 25))
				sim_port_disconnect(leaver);
		}
		if (!settles(all, PARK_US / 2) || !dismiss(all))
			return false;
	}
	return dismiss(all);
}

static void check_contest(struct sim_workers *all)
{
	for (struct worker *w = all->workers; w < all->workers + SIM_WORKERS; w++) {
		uint32_t woken = 0;
		for (const struct worker *v = all->workers; v < all->workers + SIM_WORKERS; v++)
			woken += v->client->pipeline.engine == w->client->pipeline.engine ? v->woken : 0;
		if (woken > WOKEN_MAX)
			FAIL(all, "one item woke %u takers on the shard of connection %u", woken,
			     w->client->connection);
		if (w->waits && ++w->passed > PASSED_MAX)
			FAIL(all, "connection %u starves: %u items went to others", w->client->connection,
			     w->passed);
	}
}

bool sim_workers_compete(struct sim_workers *all)
{
	all->compete = true;
	sim_until(all->port->sim, NULL, RESP_TURN_US); /* a fault may have lost the end of a claim */
	if (!empties_queues(all))
		return false;
	for (uint32_t item = 0; item < CONTEST_ITEMS; item++) {
		summon(all, SIM_WORKERS);
		if (!sim_port_finish_work(all->port))
			return false;
		for (uint32_t i = 0; i < SIM_WORKERS; i++)
			all->workers[i].woken = 0;
		sim_port_send(all->port, 0, VERB_PUSH, SIM_QUEUES, SIM_ITEM_SIZE);
		if (settles(all, PARK_US / 2))
			check_contest(all);
	}
	return dismiss(all);
}
