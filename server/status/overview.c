/* SPDX-License-Identifier: Apache-2.0 */
#include "server/status/overview.h"

#include "base/clock.h"
#include "server/shard/client_sweep.h"

_Static_assert(OVERVIEW_WAIT_US < OVERVIEW_FRESH_US, "a round ends before the next begins");

struct overview {
	struct node_waiter census;
	pthread_mutex_t mutex;    /* for all below */
	usec_t begun_us;          /* also the ID of the round's messages */
	bool ended;               /* nothing changes `round` any more */
	uint32_t asked, reported; /* nodes; `asked` is 0 until shard 0 has sent its requests */
	bool counting;            /* a census is running, which may outlast its round */
	struct overview_round round;
	struct arena arena; /* of the round */
};

static void on_census(struct node_waiter *waiter, const struct msg *reply)
{
	struct overview *o = container_of(waiter, struct overview, census);
	pthread_mutex_lock(&o->mutex);
	o->counting = false;
	if (!o->ended && reply->opcode == OP_BUCKET_USAGE && reply->usage.status == KV_OK) {
		o->round.has_usage = true;
		o->round.usage = arena_copy(&o->arena, reply->usage.rows);
	}
	pthread_mutex_unlock(&o->mutex);
}

struct overview *overview_new(void)
{
	struct overview *o = xcalloc(1, sizeof *o);
	o->census.answered = on_census;
	o->arena = ARENA_INIT(SIZE_MAX / 4);
	o->ended = true;
	pthread_mutex_init(&o->mutex, NULL);
	return o;
}

void overview_free(struct overview *o)
{
	if (!o)
		return;
	pthread_mutex_destroy(&o->mutex);
	arena_release(&o->arena);
	free(o);
}

static const struct msg_node_report *copy_report(const struct msg_node_report *report, struct arena *arena)
{
	struct msg_node_report *copy = arena_alloc(arena, sizeof *copy);
	struct client_row *rows = arena_alloc(arena, CLIENTS_BUSIEST * sizeof *rows);
	KV_ASSERT(copy && rows && report->busiest.count <= CLIENTS_BUSIEST);
	*copy = *report;
	copy->version = arena_copy(arena, report->version);
	copy->busiest.items = rows;
	for (uint32_t i = 0; i < report->busiest.count; i++)
		rows[i] = client_row_copy(&report->busiest.items[i], arena);
	return copy;
}

static void take_report(struct overview *o, node_id from, const struct msg *m)
{
	KV_ASSERT(from < NODES_MAX);
	pthread_mutex_lock(&o->mutex);
	if (!o->ended && m->id == o->begun_us && !o->round.reports[from]) {
		o->round.reports[from] = copy_report(&m->node_report, &o->arena);
		o->reported++;
	}
	pthread_mutex_unlock(&o->mutex);
}

/* ---- This node's report ---- */

struct reporting {
	struct client_sweep sweep;
	node_id to;
	uint64_t id;
	uint32_t count;
	struct client_row busiest[CLIENTS_BUSIEST + 1]; /* highest rate first; the last one has dropped out */
};

static bool rank_client(struct client_sweep *w, struct client *c, const struct client_row *row)
{
	struct reporting *r = container_of(w, struct reporting, sweep);
	if (row->rate <= r->busiest[CLIENTS_BUSIEST - 1].rate)
		return true;
	uint32_t at = r->count;
	for (; at > 0 && r->busiest[at - 1].rate < row->rate; at--)
		r->busiest[at] = r->busiest[at - 1];
	r->busiest[at] = client_row_copy(row, &w->arena);
	r->count = MIN(r->count + 1, CLIENTS_BUSIEST);
	return true;
}

static void send_report(struct client_sweep *w, bool live)
{
	const struct reporting *r = container_of(w, struct reporting, sweep);
	if (!live)
		return;
	struct server *server = w->home->server;
	CLEANUP(free_ptr) struct status *s = xcalloc(1, sizeof *s);
	status_collect_counts(server, s);
	struct msg m = {.opcode = OP_NODE_REPORT, .reply = true, .id = r->id};
	m.node_report = (struct msg_node_report){
		.version = s->version,
		.cpu_milli = atomic_load(&server->cpu.milli),
		.memory_bytes = process_resident_size(),
		.connections = s->numbers.connections,
		.connections_max = s->numbers.connections_max,
		.rate = w->rate,
		.counted = s->core.trees_building == 0,
		.keys = s->numbers.keys,
		.data_bytes = s->numbers.data_bytes,
		.busiest = {r->count, r->busiest},
	};
	if (r->to == node_core_index(w->home->node.core))
		take_report(server->overview, r->to, &m);
	else
		peer_send(&w->home->peers, r->to, &m);
}

static void report_to(struct shard *s, node_id to, uint64_t id)
{
	struct reporting *r = xcalloc(1, sizeof *r);
	r->sweep.visit = rank_client;
	r->sweep.done = send_report;
	r->to = to;
	r->id = id;
	client_sweep_start(&r->sweep, s, &(struct msg_client_query){0});
}

void overview_hear(struct shard *s, node_id from, const struct msg *m)
{
	if (from >= NODES_MAX || !node_core_has(s->node.core, from))
		return;
	if (m->reply)
		take_report(s->server->overview, from, m);
	else
		report_to(s, from, m->id);
}

/* ---- Rounds ---- */

struct overview_order {
	struct loop_item item;
	struct shard *shard;
	uint64_t id;
};

static uint32_t ask_nodes(struct shard *s, uint64_t id)
{
	const struct core_stats *core = &s->status.core;
	uint32_t count = 1;
	report_to(s, node_core_index(s->node.core), id);
	for (uint32_t i = 0; i < core->peer_count; i++) {
		if (core->peers[i].state != STATUS_PEER_UP && core->peers[i].state != STATUS_PEER_SUSPECT)
			continue;
		peer_send(&s->peers, core->peers[i].index, &(struct msg){.opcode = OP_NODE_REPORT, .id = id});
		count++;
	}
	return count;
}

static void run_round(struct loop_item *item, bool live)
{
	CLEANUP(free_ptr) struct overview_order *order = container_of(item, struct overview_order, item);
	struct shard *s = order->shard;
	if (!live || s->draining || node_core_index(s->node.core) == NODE_NONE)
		return;
	struct overview *o = s->server->overview;
	uint32_t asked = ask_nodes(s, order->id);
	pthread_mutex_lock(&o->mutex);
	bool was_counting = o->counting;
	o->counting = true;
	o->asked = asked;
	pthread_mutex_unlock(&o->mutex);
	const struct node_origin origin = {
		.shard = s->index, .id = 1, .opcode = OP_BUCKET_USAGE, .waiter = &o->census};
	if (!was_counting)
		node_request(&s->node, &origin, &(struct msg){.opcode = OP_BUCKET_USAGE, .id = 1}, clock_mono_us());
}

static void begin_round(struct overview *o, struct shard *first, usec_t now_us)
{
	arena_reset(&o->arena);
	o->round = (struct overview_round){0};
	o->begun_us = now_us;
	o->ended = false;
	o->asked = o->reported = 0;
	struct overview_order *order = xmalloc(sizeof *order);
	*order = (struct overview_order){.item.run = run_round, .shard = first, .id = now_us};
	loop_post(&first->loop, &order->item);
}

const struct overview_round *overview_take(struct server *server, usec_t asked_us)
{
	struct overview *o = server->overview;
	usec_t now_us = clock_mono_us();
	pthread_mutex_lock(&o->mutex);
	if (asked_us > o->begun_us + OVERVIEW_FRESH_US)
		begin_round(o, server->shards[0], now_us);
	bool complete = o->asked > 0 && o->reported >= o->asked && !o->counting;
	o->ended |= complete || now_us >= o->begun_us + OVERVIEW_WAIT_US;
	const struct overview_round *round = o->ended ? &o->round : NULL;
	pthread_mutex_unlock(&o->mutex);
	return round;
}
