/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/port/run.h"

#include "base/cover.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/port/plan.h"
#include "tests/sim/txn/request.h"
#include "tests/sim/txn/run.h"

/* Longest parts of a run, in virtual time. */
#define WORK_MAX_US  (30 * USEC_PER_SEC)
#define CALM_MAX_US  (300 * USEC_PER_SEC)
#define RECONNECT_US (20 * USEC_PER_MSEC)

enum { NODES = 5, CLIENTS_MIN = 4, CALM_COMMANDS = 40, ALL_ITEMS = 1000000 };

struct client {
	struct run *run;
	struct sim_host *host; /* NULL without a connection */
	uint32_t connection;
	struct resp_pipeline pipeline;
	struct ilist commands; /* without a reply */
	struct sim_timer turn;
	bool is_congested;
};

struct run {
	struct sim *sim;
	struct sim_record record;
	struct sim_plan plan;
	struct client clients[SIM_CLIENTS_MAX];
	uint32_t connections;
	uint32_t drawn, wanted; /* commands */
	bool is_calm;
};

void sim_options_make_port(struct sim_options *o)
{
	o->mix.port = true;
	o->core_count = SIM_CORES_MAX;
	o->client_count = MAX(o->client_count, (uint32_t)CLIENTS_MIN);
	o->slots_max = 0; /* that limit is checked against the plain workload's keys */
	if (o->nodes == 0 && !o->membership)
		o->node_count = NODES;
}

/* --- clients --- */

static void think(struct client *c)
{
	struct sim *sim = c->run->sim;
	usec_t us = rng_below(&sim->rng, 2 * sim->options.think_us);
	sim_timer_set(&c->turn,
		      c->host ? c->host->node : &sim->nodes[rng_below(&sim->rng, sim->options.node_count)],
		      c->host ? us : us + RECONNECT_US);
}

static void disconnect(struct client *c)
{
	COVER_IF(c->pipeline.running > 0, port_closed_in_flight);
	resp_pipeline_release(&c->pipeline);
	for (struct ilink *link; (link = ilist_pop_front(&c->commands)); c->run->sim->cover.ops_unanswered++)
		sim_command_free(container_of(link, struct sim_command, link));
	c->host = NULL;
	c->is_congested = false;
	think(c);
}

static void close_all(struct sim_host *host)
{
	struct run *r = host->node->sim->on_answer_arg;
	for (struct client *c = r->clients; c < r->clients + SIM_CLIENTS_MAX; c++)
		if (c->host == host)
			disconnect(c);
}

static bool is_congested(const struct resp_pipeline *p)
{
	return container_of(p, struct client, pipeline)->is_congested;
}

static bool try_connect(struct client *c)
{
	struct run *r = c->run;
	struct sim *sim = r->sim;
	bool crowds = sim_plan_percent(&r->plan, r->plan.crowd_pct);
	struct sim_node *n = &sim->nodes[sim_node_left(
		sim, crowds ? 0 : (uint16_t)rng_below(&sim->rng, sim->options.node_count))];
	uint64_t shard = crowds ? 0 : rng_below(&sim->rng, sim->options.core_count);
	const struct catalog *catalog = sim_node_is_ready(n) ? node_core_catalog(n->cores[shard].core) : NULL;
	if (!catalog || !catalog_bucket_numbered(catalog, SIM_TXN_BUCKET))
		return false;
	c->host = sim_host_of(n, close_all);
	c->connection = r->connections++;
	resp_pipeline_init(&c->pipeline, &c->host->shards[shard].engine, is_congested);
	c->pipeline.by_key = sim_plan_percent(&r->plan, r->plan.by_key_pct);
	return true;
}

static void on_ended(struct sim_command *command)
{
	struct client *c = command->owner;
	ilist_remove(&command->link);
	sim_command_free(command);
	if (ilist_is_empty(&c->commands))
		think(c);
}

static void submit(struct client *c, struct sim_command *command)
{
	command->node = c->host->node;
	command->record = &c->run->record;
	command->ended = on_ended;
	command->owner = c;
	command->must_succeed = c->run->is_calm;
	ilist_push_back(&c->commands, &command->link);
	sim_command_submit(command, &c->pipeline, c->connection);
}

static void send_burst(struct client *c)
{
	struct run *r = c->run;
	for (uint64_t left = rng_between(&r->sim->rng, 1, r->plan.burst_max); left > 0 && r->drawn < r->wanted;
	     left--) {
		struct sim_command *command = xcalloc(1, sizeof *command);
		sim_plan_draw(&r->plan, (uint32_t)(c - r->clients), command);
		if (sim_options_skips(&r->sim->options, r->drawn++))
			sim_command_free(command);
		else
			submit(c, command);
	}
}

static void on_turn(struct sim_timer *timer)
{
	struct client *c = container_of(timer, struct client, turn);
	struct run *r = c->run;
	bool has_more = r->drawn < r->wanted;
	if (!c->host) {
		if (has_more) {
			try_connect(c);
			think(c);
		}
		return;
	}
	if (has_more && sim_plan_percent(&r->plan, r->plan.close_pct)) {
		disconnect(c);
		return;
	}
	send_burst(c);
	c->is_congested = has_more && sim_plan_percent(&r->plan, 5);
	if (has_more &&
	    (c->is_congested || ilist_is_empty(&c->commands) || sim_plan_percent(&r->plan, r->plan.eager_pct)))
		think(c);
	resp_pipeline_run(&c->pipeline);
}

/* --- the run --- */

static const struct sim_command *unanswered(const struct run *r)
{
	for (const struct client *c = r->clients; c < r->clients + SIM_CLIENTS_MAX; c++)
		if (!ilist_is_empty(&c->commands))
			return container_of(ilist_first(&c->commands), struct sim_command, link);
	return NULL;
}

static bool is_done(const struct sim *sim)
{
	const struct run *r = sim->on_answer_arg;
	return r->drawn == r->wanted && !unanswered(r);
}

static void start_work(struct run *r, uint32_t count)
{
	r->wanted = r->drawn + count;
	for (uint32_t i = 0; i < r->sim->options.client_count; i++)
		think(&r->clients[i]);
}

static bool is_idle(const struct sim *sim)
{
	for (uint32_t i = 0; i < sim->options.node_count; i++)
		if (!sim_host_is_idle(&sim->nodes[i]))
			return false;
	return true;
}

static bool comes_to_rest(struct run *r)
{
	struct verdict *v = &r->sim->verdict;
	if (!sim_until(r->sim, is_done, CALM_MAX_US))
		return unanswered(r) ? verdict_fail(v, "liveness", UINT32_MAX, "T%u never ends", unanswered(r)->txn)
				     : verdict_fail(v, "liveness", UINT32_MAX, "no client can connect");
	if (!sim_until(r->sim, is_idle, CALM_MAX_US))
		return verdict_fail(v, "leftovers", UINT32_MAX, "an engine without commands keeps memory or work");
	return !v->violated;
}

static bool reads_all(struct run *r)
{
	struct client *c = &r->clients[0];
	if (!c->host && !try_connect(c))
		return verdict_fail(&r->sim->verdict, "liveness", UINT32_MAX, "a node is not ready after healing");
	for (uint32_t key = 0; key < SIM_PORT_KEYS; key++) {
		struct sim_command *command = xcalloc(1, sizeof *command);
		command->actions[command->count++] = (struct sim_action){
			.verb = key < SIM_QUEUES ? VERB_READ : VERB_POP, .key = key, .amount = ALL_ITEMS};
		submit(c, command);
	}
	think(c);
	return comes_to_rest(r);
}

static bool works_and_recovers(struct run *r)
{
	struct sim *sim = r->sim;
	const struct catalog_change bucket = {.kind = CATALOG_BUCKET_CREATE,
					      .name = slice_str("port"),
					      .number = SIM_TXN_BUCKET,
					      .policy.strong_writes = r->plan.has_transactions};
	rng_init(&sim->catalog.rng, rng_next(&sim->rng));
	if (!sim_start(sim) || !sim_catalog_commit(sim, &bucket))
		return verdict_fail(&sim->verdict, "liveness", UINT32_MAX, "the cluster does not come up");
	faults_start(sim);
	start_work(r, sim->options.op_count);
	sim_until(sim, is_done, WORK_MAX_US);
	r->wanted = r->drawn;
	if (sim->verdict.violated)
		return false;
	faults_heal(sim);
	for (uint32_t i = 0; i < sim->options.node_count; i++)
		sim_host_heal(&sim->nodes[i]);
	/* Such disks, or so few operations, could use up a command's deadline. */
	sim->options.disk_max_us = MIN(sim->options.disk_max_us, sim->options.disk_min_us + 5 * USEC_PER_MSEC);
	sim_txn_lift_limit(sim);
	if (!comes_to_rest(r) || !sim_finish(sim))
		return false;
	r->is_calm = true;
	start_work(r, CALM_COMMANDS);
	return comes_to_rest(r) && reads_all(r) && sim_record_judge(&r->record);
}

bool sim_port_run(struct sim *sim, struct buf *explanation)
{
	struct run r = {.sim = sim};
	sim_record_init(&r.record, &sim->verdict);
	sim_plan_init(&r.plan, &sim->rng);
	for (struct client *c = r.clients; c < r.clients + SIM_CLIENTS_MAX; c++) {
		*c = (struct client){.run = &r, .turn.run = on_turn};
		ilist_init(&c->commands);
	}
	sim->on_answer_arg = &r;
	if (!works_and_recovers(&r))
		serial_print_named(&r.record.history, &sim->verdict, explanation);
	for (uint32_t i = 0; i < sim->options.node_count; i++)
		sim_host_stop(&sim->nodes[i]);
	for (uint32_t i = 0; i < SIM_CLIENTS_MAX; i++)
		sim_timer_cancel(&r.clients[i].turn);
	sim_record_release(&r.record);
	sim->on_answer_arg = NULL;
	sim->cover.runs++;
	sim->cover.events += sim->handled;
	sim->cover.virtual_seconds += sim->now_us / USEC_PER_SEC;
	return !sim->verdict.violated;
}
