/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/port/clients.h"

#include "base/cover.h"
#include "tests/sim/txn/request.h"

#define RECONNECT_US (20 * USEC_PER_MSEC)

void sim_port_think(struct sim_port_client *c)
{
	struct sim *sim = c->port->sim;
	usec_t us = rng_below(&sim->rng, 2 * sim->options.think_us);
	sim_timer_set(&c->turn,
		      c->host ? c->host->node : &sim->nodes[rng_below(&sim->rng, sim->options.node_count)],
		      c->host ? us : us + RECONNECT_US);
}

void sim_port_disconnect(struct sim_port_client *c)
{
	COVER_IF(c->pipeline.running > 0, port_closed_in_flight);
	resp_pipeline_release(&c->pipeline);
	for (struct ilink *link; (link = ilist_pop_front(&c->commands)); c->port->sim->cover.ops_unanswered++)
		sim_command_free(container_of(link, struct sim_command, link));
	if (c->closed)
		c->closed(c);
	c->host = NULL;
	c->is_congested = false;
	sim_port_think(c);
}

static void close_all(struct sim_host *host)
{
	struct sim_port *r = host->node->sim->on_answer_arg;
	for (struct sim_port_client *c = r->clients; c < r->clients + SIM_PORT_CLIENTS; c++)
		if (c->host == host)
			sim_port_disconnect(c);
}

static bool is_congested(const struct resp_pipeline *p)
{
	return container_of(p, struct sim_port_client, pipeline)->is_congested;
}

bool sim_port_connect(struct sim_port_client *c)
{
	struct sim_port *r = c->port;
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
	if (sim_plan_percent(&r->plan, r->plan.by_key_pct))
		c->pipeline.order = c->connection % 2 == 0 ? RESP_ORDER_KEY : RESP_ORDER_SCRIPT_KEY;
	return true;
}

static void on_ended(struct sim_command *command)
{
	struct sim_port_client *c = command->owner;
	ilist_remove(&command->link);
	sim_command_free(command);
	if (ilist_is_empty(&c->commands))
		sim_port_think(c);
}

void sim_port_submit(struct sim_port_client *c, struct sim_command *command,
		     void (*ended)(struct sim_command *command))
{
	command->node = c->host->node;
	command->record = &c->port->record;
	command->ended = ended;
	command->owner = c;
	command->must_succeed = c->port->is_calm;
	ilist_push_back(&c->commands, &command->link);
	sim_command_submit(command, &c->pipeline, c->connection);
}

static void send_burst(struct sim_port_client *c)
{
	struct sim_port *r = c->port;
	for (uint64_t left = rng_between(&r->sim->rng, 1, r->plan.burst_max); left > 0 && r->drawn < r->wanted;
	     left--) {
		struct sim_command *command = xcalloc(1, sizeof *command);
		sim_plan_draw(&r->plan, (uint32_t)(c - r->clients), command);
		if (sim_options_skips(&r->sim->options, r->drawn++))
			sim_command_free(command);
		else
			sim_port_submit(c, command, on_ended);
	}
}

static void on_turn(struct sim_timer *timer)
{
	struct sim_port_client *c = container_of(timer, struct sim_port_client, turn);
	struct sim_port *r = c->port;
	bool has_more = r->drawn < r->wanted;
	if (!c->host) {
		if (has_more) {
			sim_port_connect(c);
			sim_port_think(c);
		}
		return;
	}
	if (has_more && sim_plan_percent(&r->plan, r->plan.close_pct)) {
		sim_port_disconnect(c);
		return;
	}
	send_burst(c);
	c->is_congested = has_more && sim_plan_percent(&r->plan, 5);
	if (has_more &&
	    (c->is_congested || ilist_is_empty(&c->commands) || sim_plan_percent(&r->plan, r->plan.eager_pct)))
		sim_port_think(c);
	resp_pipeline_run(&c->pipeline);
}

/* --- all clients --- */

static const struct sim_command *unanswered(const struct sim_port *r)
{
	for (const struct sim_port_client *c = r->clients; c < r->clients + SIM_PORT_CLIENTS; c++)
		if (!ilist_is_empty(&c->commands))
			return container_of(ilist_first(&c->commands), struct sim_command, link);
	return NULL;
}

bool sim_port_is_done(const struct sim *sim)
{
	const struct sim_port *r = sim->on_answer_arg;
	return r->drawn == r->wanted && !unanswered(r);
}

void sim_port_start_work(struct sim_port *r, uint32_t count)
{
	r->wanted = r->drawn + count;
	for (uint32_t i = 0; i < r->sim->options.client_count; i++)
		sim_port_think(&r->clients[i]);
}

bool sim_port_finish_work(struct sim_port *r)
{
	struct verdict *v = &r->sim->verdict;
	if (sim_port_is_done(r->sim) || sim_until(r->sim, sim_port_is_done, SIM_PORT_CALM_MAX_US))
		return !v->violated;
	return unanswered(r) ? verdict_fail(v, "liveness", UINT32_MAX, "T%u never ends", unanswered(r)->txn)
			     : verdict_fail(v, "liveness", UINT32_MAX, "no client can connect");
}

void sim_port_send(struct sim_port *r, uint32_t client, enum sim_verb verb, uint32_t key, uint32_t amount)
{
	struct sim_port_client *c = &r->clients[client];
	if (!c->host && !sim_port_connect(c)) {
		verdict_fail(&r->sim->verdict, "liveness", UINT32_MAX, "a node is not ready after healing");
		return;
	}
	struct sim_command *command = xcalloc(1, sizeof *command);
	command->actions[command->count++] = (struct sim_action){.verb = verb, .key = key, .amount = amount};
	sim_port_submit(c, command, on_ended);
	resp_pipeline_wake(&c->pipeline);
}

void sim_port_init(struct sim_port *r, struct sim *sim)
{
	*r = (struct sim_port){.sim = sim};
	sim_record_init(&r->record, &sim->verdict);
	sim_plan_init(&r->plan, &sim->rng);
	for (struct sim_port_client *c = r->clients; c < r->clients + SIM_PORT_CLIENTS; c++) {
		*c = (struct sim_port_client){.port = r, .turn.run = on_turn};
		ilist_init(&c->commands);
	}
	sim->on_answer_arg = r;
}

void sim_port_release(struct sim_port *r)
{
	for (uint32_t i = 0; i < r->sim->options.node_count; i++)
		sim_host_stop(&r->sim->nodes[i]);
	for (uint32_t i = 0; i < SIM_PORT_CLIENTS; i++)
		sim_timer_cancel(&r->clients[i].turn);
	sim_record_release(&r->record);
	r->sim->on_answer_arg = NULL;
}
