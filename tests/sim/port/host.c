/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/port/host.h"

#include "base/cover.h"
#include "collection/page_key.h"
#include "replication/model/txn_record.h"
#include "replication/peers/peers_limits.h"
#include "server/redis/engine/resp_claims.h"
#include "server/redis/engine/resp_group.h"
#include "server/redis/engine/resp_request.h"
#include "storage/keyspace.h"
#include "storage/store_mem.h"
#include "tests/sim/node/wire.h"
#include "tests/sim/txn/request.h"

#define CROSSING_MAX_US  200u
#define ADMISSION_MAX_US (30 * USEC_PER_MSEC)
#define MEMORY_SIZE      (1u << 30)
#define PAGE_BYTES       1024u
#define SCARCE_PPM       200000u /* of processes: large requests run one at a time */

/* --- timers --- */

static void on_timer(struct sim *sim, struct sim_event *event)
{
	struct sim_timer *timer = event->arg;
	struct sim_node *n = &sim->nodes[event->node];
	timer->event = NULL;
	if (n->paused_until_us > sim->now_us) {
		sim_timer_set(timer, n, n->paused_until_us - sim->now_us);
		return;
	}
	timer->run(timer);
	sim_node_reap(n);
}

void sim_timer_set(struct sim_timer *timer, struct sim_node *n, usec_t in_us)
{
	sim_timer_cancel(timer);
	timer->sim = n->sim;
	timer->event = sim_event_new(SIM_FAULT);
	timer->event->fault = on_timer;
	timer->event->node = n->index;
	timer->event->arg = timer;
	sim_at(n->sim, timer->event, n->sim->now_us + in_us);
}

void sim_timer_cancel(struct sim_timer *timer)
{
	if (timer->event)
		iheap_remove(&timer->sim->queue, &timer->event->item);
	sim_event_free(TAKE_PTR(timer->event));
}

/* --- time --- */

static struct sim_shard *shard_of(struct resp_engine *e) { return container_of(e, struct sim_shard, engine); }

static struct sim_host *host_at(struct sim_guest *guest) { return container_of(guest, struct sim_host, guest); }

static struct rng *rng_of(struct sim_host *h) { return &h->node->sim->rng; }

/* Virtual time stands still during an event, so this clock goes ahead and then waits for it. */
static usec_t now_us(struct resp_engine *e)
{
	struct sim_host *h = shard_of(e)->host;
	usec_t mono_us = sim_node_now(h->node).mono_us;
	h->now_us = MAX(h->now_us, mono_us);
	if (h->now_us - mono_us < RESP_GROUP_US && rng_chance(rng_of(h), h->stall_ppm))
		h->now_us += rng_below(rng_of(h), 2 * RESP_SLICE_US);
	return h->now_us;
}

static hlc_t cluster_clock(struct resp_engine *e)
{
	return node_core_clock(e->core, sim_node_now(shard_of(e)->host->node).wall_us);
}

static uint64_t secret(struct resp_engine *e) { return rng_next(rng_of(shard_of(e)->host)); }

static bool is_stopping(struct resp_engine *e) { return false; }

static void on_soon(struct sim_timer *t) { resp_engine_tick(&container_of(t, struct sim_shard, soon)->engine); }

static void on_later(struct sim_timer *t) { resp_engine_tick(&container_of(t, struct sim_shard, later)->engine); }

static void wake(struct resp_engine *e, usec_t due_us)
{
	struct sim_shard *s = shard_of(e);
	struct sim_node *n = s->host->node;
	if (due_us != 0)
		sim_timer_set(&s->later, n, sim_node_time_of(n, due_us + 1) - n->sim->now_us);
	else if (!s->soon.event)
		sim_timer_set(&s->soon, n, rng_below(rng_of(s->host), CROSSING_MAX_US));
}

/* --- memory --- */

static void wake_desk(struct workspace_desk *desk)
{
	struct sim_shard *s = container_of(desk, struct sim_shard, desk);
	sim_timer_set(&s->memory, s->host->node, rng_below(rng_of(s->host), CROSSING_MAX_US));
}

/* A shard does this after each round. Here it is done now and then, while anybody waits. */
static void on_memory_timer(struct sim_timer *t)
{
	struct sim_shard *s = container_of(t, struct sim_shard, memory);
	workspace_hand_out(&s->host->budget);
	workspace_serve(&s->desk);
	if (!t->event && workspace_waiting_count(&s->host->budget) > 0)
		sim_timer_set(t, s->host->node, 1 + rng_below(rng_of(s->host), ADMISSION_MAX_US));
}

/* --- requests --- */

/** resp_request.host */
struct hosted {
	struct resp_request *request;
	struct ilink link;
	struct sim_timer timer;
	struct buf frame;       /* on its way between shards, */
	struct msg_local local; /* with what that lacks */
	uint64_t token;
	uint32_t core;
};

static struct hosted *hosted_of(struct resp_request *r)
{
	struct hosted *x = (struct hosted *)(void *)r->host;
	x->request = r;
	return x;
}

static void on_admitted(struct sim_timer *t)
{
	resp_request_admitted(container_of(t, struct hosted, timer)->request);
}

static bool admit(struct resp_request *r)
{
	struct sim_host *h = shard_of(r->engine)->host;
	if (!rng_chance(rng_of(h), h->delay_ppm))
		return true;
	hosted_of(r)->timer.run = on_admitted;
	sim_timer_set(&hosted_of(r)->timer, h->node, rng_below(rng_of(h), ADMISSION_MAX_US));
	return false;
}

static void withdraw(struct resp_request *r) { sim_timer_cancel(&hosted_of(r)->timer); }

static void deliver(struct hosted *x, const struct msg *m)
{
	struct sim_node *n = shard_of(x->request->engine)->host->node;
	trace_add(&n->sim->trace, n->sim->now_us, TRACE_deliver, n->index, n->index, wire_label(m), x->token);
	if (!m->reply) {
		sim_node_ask(n, x->core, x->token, m);
		return;
	}
	ilist_remove(&x->link);
	resp_request_answered(x->request, m);
}

static void on_crossed(struct sim_timer *timer)
{
	struct hosted *x = container_of(timer, struct hosted, timer);
	struct sim_event crossed = {.bytes = x->frame};
	x->frame = BUF_INIT;
	struct msg m = *sim_message(timer->sim, &crossed);
	*(m.reply ? &m.result.local : &m.request.local) = x->local;
	deliver(x, &m);
	buf_release(&crossed.bytes);
}

static void route(struct sim_host *h, struct hosted *x, const struct msg *m)
{
	if (x->request->engine == &h->shards[x->core].engine) {
		deliver(x, m);
		return;
	}
	host_encode(m, &x->frame);
	x->local = m->reply ? m->result.local : m->request.local;
	x->timer.run = on_crossed;
	sim_timer_set(&x->timer, h->node, rng_below(rng_of(h), CROSSING_MAX_US));
}

static void send_request(struct resp_request *r, const struct msg *m)
{
	struct sim_host *h = shard_of(r->engine)->host;
	struct hosted *x = hosted_of(r);
	/* A server would run the command with its pages. This answer leaves that to a view. */
	if (m->opcode == OP_GET && m->request.update.action == UPDATE_COLLECTION) {
		resp_request_answered(
			r, &(struct msg){.opcode = OP_GET, .reply = true, .result.status = KV_TOO_LARGE});
		return;
	}
	COVER_IF(m->opcode == OP_GET && page_key_is(m->request.key), port_page_read);
	x->token = ++h->last_token;
	x->core = wire_core(m, node_core_partitions(r->engine->core), h->node->sim->options.core_count);
	ilist_push_back(&h->sent, &x->link);
	route(h, x, m);
}

/** A coordinator that is in doubt names the record of its attempt. This finds the last one that is decided. */
static bool note_decision(void *arg, struct slice name, struct slice value)
{
	struct msg_doubt *last = arg;
	CLEANUP(buf_release) struct buf aligned = BUF_INIT;
	struct keyspace_key key;
	struct record rec;

	buf_append_slice(&aligned, value);
	if (!keyspace_data_parse(name, &key) || key.bucket != TXN_BUCKET ||
	    record_decode(buf_slice(&aligned), &rec) != KV_OK)
		return true;

	const struct txn_record record = txn_record_decode(rec.value);
	if (txn_record_is_decided(&record) && version_less(last->attempt, record.name.attempt))
		*last = (struct msg_doubt){.record = record.name.rid, .attempt = record.name.attempt};
	return true;
}

static void on_answered(struct sim_guest *guest, uint64_t token, const struct msg *reply)
{
	struct sim_host *h = host_at(guest);
	struct ilink *link = ilist_first(&h->sent);
	while (link && container_of(link, struct hosted, link)->token != token)
		link = ilist_next(&h->sent, link);
	KV_ASSERT(link && reply->reply);
	h->has_lacked_space |= reply->result.status == KV_NO_SPACE;
	struct msg doubt = {
		.opcode = OP_TXN, .id = 1, .reply = true, .result = {.status = KV_IN_DOUBT, .in_doubt = true}};
	if (h->loses_commit && reply->opcode == OP_TXN && reply->result.status == KV_OK) {
		store_mem_foreach(h->node->store, STORE_DATA, note_decision, &doubt.result.local.doubt);
		h->loses_commit = false;
		reply = &doubt;
	}
	route(h, container_of(link, struct hosted, link), reply);
}

static void on_claim(struct sim *sim, struct sim_event *event)
{
	struct sim_node *n = &sim->nodes[event->node];
	COVER(port_claim);
	if (n->guest)
		resp_claims_hear(host_at(n->guest)->claims, &sim_message(sim, event)->request,
				 sim_node_now(n).mono_us);
}

static void broadcast(struct resp_engine *e, const struct msg *m)
{
	struct sim_node *n = shard_of(e)->host->node;
	for (uint16_t to = 0; n->guest && !n->dying && to < n->sim->options.node_count; to++) {
		usec_t delays_us[2];
		if (to == n->index || net_send(&n->sim->net, n->index, to, /* may_repeat= */ false, delays_us) == 0)
			continue;
		struct sim_event *event = sim_event_new(SIM_FAULT);
		event->fault = on_claim;
		event->node = to;
		host_encode(m, &event->bytes);
		usec_t *at_us = &shard_of(e)->host->claimed_us[to];
		*at_us = MAX(*at_us, n->sim->now_us + delays_us[0]);
		sim_at(n->sim, event, *at_us);
	}
}

/* --- life --- */

void sim_host_calm_options(uint64_t seed, uint32_t nodes, struct sim_options *ret)
{
	struct sim_options o;
	sim_options_draw(seed, nodes, &o);
	for (int kind = 0; kind < SIM_CLASS_COUNT; kind++)
		(void)sim_options_take_out(&o, (enum sim_class)kind);
	o.mix.txn = true;
	o.mix.page_size = PAGE_BYTES;
	o.replicas = 3;
	o.record_cache_bytes = 1 << 20;
	o.codec = false;
	o.tick_us = 0;
	o.net_base_us = o.net_tail_us = 100;
	o.disk_min_us = 300;
	o.disk_max_us = 1000;
	*ret = o;
}

void sim_host_start_cluster(struct sim *sim, uint64_t seed, uint32_t nodes)
{
	struct sim_options options;
	sim_host_calm_options(seed, nodes, &options);
	sim_host_start_with(sim, &options);
}

void sim_host_start_with(struct sim *sim, const struct sim_options *options)
{
	sim_init(sim, options);
	bool is_ready = sim_start(sim) && sim_catalog_create_strong(sim, SIM_TXN_BUCKET);
	KV_ASSERT(is_ready);
	sim_until(sim, NULL, 2 * USEC_PER_SEC + rng_below(&sim->rng, PING_INTERVAL_US));
	sim->healed = true;
}

static void on_crashed(struct sim_guest *guest) { sim_host_stop(host_at(guest)->node); }

struct sim_host *sim_host_of(struct sim_node *n, void (*close_all)(struct sim_host *host))
{
	static const struct resp_host calls = {.now_us = now_us,
					       .clock = cluster_clock,
					       .secret = secret,
					       .is_stopping = is_stopping,
					       .wake = wake,
					       .admit = admit,
					       .withdraw = withdraw,
					       .send = send_request,
					       .broadcast = broadcast,
					       .request_size = sizeof(struct hosted)};
	static const uint32_t rates_ppm[] = {0, 0, 20000, 200000};
	if (n->guest)
		return host_at(n->guest);
	struct sim_host *h = xcalloc(1, sizeof *h);
	h->guest = (struct sim_guest){.answered = on_answered, .crashed = on_crashed};
	h->node = n;
	bool is_scarce = rng_chance(&n->sim->disk_rng, SCARCE_PPM);
	budget_init(&h->budget, is_scarce ? MEMORY_TRIFLE_SIZE : MEMORY_SIZE);
	h->kept_size = is_scarce && n->index % 2 == 0 ? MEMORY_TRIFLE_SIZE / 8 * 7 : 0;
	budget_charge(&h->budget, BUDGET_KEPT, h->kept_size);
	h->claims = resp_claims_new();
	h->delay_ppm = rates_ppm[rng_below(rng_of(h), ARRAY_SIZE(rates_ppm))];
	h->stall_ppm = rates_ppm[rng_below(rng_of(h), ARRAY_SIZE(rates_ppm))] / 4;
	h->close_all = close_all;
	ilist_init(&h->sent);
	for (uint32_t i = 0; i < n->sim->options.core_count; i++) {
		struct sim_shard *s = &h->shards[i];
		s->host = h;
		s->soon.run = on_soon;
		s->later.run = on_later;
		s->engine.host = &calls;
		s->engine.core = n->cores[i].core;
		s->memory.run = on_memory_timer;
		workspace_desk_init(&s->desk, &h->budget, wake_desk);
		s->engine.desk = &s->desk;
		s->engine.claims = h->claims;
		resp_engine_init(&s->engine, rng_next(rng_of(h)));
	}
	n->guest = &h->guest;
	return h;
}

void sim_host_stop(struct sim_node *n)
{
	if (!n->guest)
		return;
	struct sim_host *h = host_at(TAKE_PTR(n->guest));
	h->close_all(h);
	for (struct ilink *link; (link = ilist_pop_front(&h->sent));) {
		struct hosted *x = container_of(link, struct hosted, link);
		sim_timer_cancel(&x->timer);
		buf_release(&x->frame);
	}
	for (struct sim_shard *s = h->shards; s < h->shards + n->sim->options.core_count; s++) {
		resp_engine_release(&s->engine);
		sim_timer_cancel(&s->soon);
		sim_timer_cancel(&s->later);
		sim_timer_cancel(&s->memory);
	}
	if (budget_used(&h->budget) != h->kept_size)
		verdict_fail(&n->sim->verdict, "leftovers", UINT32_MAX,
			     "the port of node %u ended without returning its memory", n->index);
	resp_claims_free(h->claims);
	free(h);
}

bool sim_host_is_idle(const struct sim_node *n)
{
	static const uint16_t no_writers[RESP_WRITER_SLOTS];
	const struct sim_host *h = n->guest ? host_at(n->guest) : NULL;
	for (uint32_t i = 0; h && i < n->sim->options.core_count; i++) {
		const struct resp_engine *e = &h->shards[i].engine;
		if (!ilist_is_empty(&e->requests) || !ilist_is_empty(&e->groups) ||
		    memcmp(e->writers, no_writers, sizeof no_writers) != 0)
			return false;
	}
	return !h || budget_used(&h->budget) == h->kept_size;
}

bool sim_host_has_lacked_space(const struct sim_node *n) { return host_at(n->guest)->has_lacked_space; }
