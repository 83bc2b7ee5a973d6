/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/regions/stopwatch.h"

#include "base/hash.h"
#include "tests/sim/layouts/layout.h"
#include "tests/sim/regions/regions.h"
#include "tests/sim/txn/request.h"
#include "tests/support/test.h"

#define SETTLE_US (5 * USEC_PER_SEC)

enum { KEY_TEXT_SIZE = 32, RID_CLIENT = 9000 };

static struct slice key_of(const struct stopwatch *w, const struct timed_client *c, char name, char *text)
{
	snprintf(text, KEY_TEXT_SIZE, c->key ? "%c/shared/%u" : "%c/%u", name, c->key ? c->key : (uint32_t)w->sent);
	return slice_str(text);
}

static void send_next(struct sim *sim, struct sim_event *event)
{
	static const uint16_t opcodes[] = {[TIMED_GET] = OP_GET,
					   [TIMED_PUT] = OP_PUT,
					   [TIMED_INCREMENT] = OP_ADD,
					   [TIMED_CAS] = OP_CAS,
					   [TIMED_TXN] = OP_TXN};
	struct stopwatch *w = sim->on_answer_arg;
	struct timed_client *c = &w->clients[event->client];
	if (!w->running)
		return;
	char left[KEY_TEXT_SIZE], right[KEY_TEXT_SIZE];
	struct msg m = {.opcode = opcodes[c->kind], .id = ++w->sent, .request.level = LEVEL_STRONG};
	struct msg_request *r = &m.request;
	struct txn_step steps[2] = {
		{.kind = STEP_UPDATE, .bucket = SIM_TXN_BUCKET, .update.action = UPDATE_INCR, .delta = 1}};
	steps[1] = steps[0];
	steps[0].key = key_of(w, c, 'l', left);
	steps[1].key = key_of(w, c, 'r', right);
	if (c->kind == TIMED_TXN)
		r->txn = (struct msg_txn){.count = ARRAY_SIZE(steps), .steps = steps};
	else
		r->key = steps[0].key;
	if (c->kind == TIMED_PUT || c->kind == TIMED_CAS)
		r->value = slice_str("1");
	if (c->local) {
		r->level = LEVEL_EVENTUAL;
		r->acks = c->kind == TIMED_PUT ? ACKS_LOCAL : ACKS_DEFAULT;
		r->replies = c->kind == TIMED_GET ? REPLIES_LOCAL : REPLIES_DEFAULT;
	}
	r->has_expected = c->kind == TIMED_CAS; /* that the key is absent */
	r->delta = c->kind == TIMED_INCREMENT;
	if (c->kind != TIMED_GET && !c->unnamed) {
		r->rid = (struct request_id){.client = RID_CLIENT, .seq = w->sent};
		r->t0 = hlc_from_wall_us(sim_node_now(&sim->nodes[c->node]).wall_us);
	}
	r->deadline_ms = (uint32_t)DEADLINE_DEFAULT_AT_MS(node_core_span_us(sim->nodes[c->node].cores[0].core));
	c->sent_us = sim->now_us;
	sim_send(sim, sim_client_end(sim, event->client), c->node, &m, m.id);
}

static void schedule(struct stopwatch *w, uint32_t client, usec_t think_us)
{
	struct sim_event *event = sim_event_new(SIM_FAULT);
	event->fault = send_next;
	event->client = client;
	sim_at(w->sim, event, w->sim->now_us + rng_between(&w->sim->rng, think_us / 2, think_us * 3 / 2));
}

static void on_answer(struct sim *sim, const struct sim_event *event, const struct msg *m)
{
	struct stopwatch *w = sim->on_answer_arg;
	struct timed_client *c = &w->clients[event->client];
	const struct msg_result *r = &m->result;
	usec_t took_us = sim->now_us - c->sent_us;
	bool done = r->status == KV_OK || r->status == KV_NOT_FOUND;
	assert_true(c->sent_us != 0);
	c->slowest_us = MAX(c->slowest_us, took_us);
	c->stall_us = MAX(c->stall_us, sim->now_us - c->done_us);
	c->done_us = done ? sim->now_us : c->done_us;
	c->done += done;
	c->doubted += r->in_doubt;
	c->refused += !done && !r->in_doubt;
	c->last_doubt_us = r->in_doubt ? c->sent_us : c->last_doubt_us;
	c->sent_us = 0;
	if (done)
		buf_append(&c->took, &took_us, sizeof took_us);
	struct slice sum = c->kind == TIMED_TXN && done ? r->txn.results[0].value : r->value;
	char text[KEY_TEXT_SIZE];
	snprintf(text, sizeof text, "%.*s", (int)sum.size, sum.size ? (const char *)sum.data : "");
	if (done)
		c->sum = MAX(c->sum, (int64_t)strtoll(text, NULL, 10));
	schedule(w, event->client, done ? c->think_us : MAX(c->think_us, 20 * USEC_PER_MSEC));
}

static struct sim_options calm_options(uint32_t nodes, uint32_t ab, uint32_t ac, uint32_t bc)
{
	struct sim_options o;
	sim_options_draw(/* seed= */ 1, nodes, &o);
	sim_options_add_regions(&o);
	for (int class = 0; class < SIM_CLASS_COUNT; class++)
		(void)sim_options_take_out(&o, (enum sim_class)class);
	o.trips_us[0] = ab * USEC_PER_MSEC;
	o.trips_us[1] = ac * USEC_PER_MSEC;
	o.trips_us[2] = bc * USEC_PER_MSEC;
	o.mix.txn = true;
	o.replicas = SIM_REGIONS;
	o.core_count = 1;
	o.client_count = SIM_CLIENTS_MAX;
	o.codec = true;
	o.disk_min_us = o.disk_max_us = 500;
	return o;
}

static void start(struct stopwatch *w, const struct sim_options *o)
{
	*w = (struct stopwatch){.sim = xcalloc(1, sizeof(*w->sim))};
	sim_init(w->sim, o);
	assert_true(sim_start(w->sim));
	assert_true(sim_catalog_create_strong(w->sim, SIM_TXN_BUCKET));
	sim_until(w->sim, NULL, SETTLE_US);
	w->sim->on_answer = on_answer;
	w->sim->on_answer_arg = w;
}

void stopwatch_init(struct stopwatch *w, uint32_t nodes, uint32_t ab, uint32_t ac, uint32_t bc)
{
	const struct sim_options o = calm_options(nodes, ab, ac, bc);
	start(w, &o);
}

void stopwatch_init_layout(struct stopwatch *w, const uint8_t replicas[SIM_REGIONS],
			   const uint8_t machines[SIM_REGIONS], uint32_t trip_ms)
{
	struct sim_options o = calm_options(SIM_REGIONS, trip_ms, trip_ms, trip_ms);
	sim_options_set_layout(&o, replicas, machines);
	start(w, &o);
}

void stopwatch_release(struct stopwatch *w)
{
	stopwatch_clear(w);
	assert_false(w->sim->verdict.violated);
	sim_release(w->sim);
	free(w->sim);
}

struct timed_client *stopwatch_add(struct stopwatch *w, struct timed_client client)
{
	KV_ASSERT(w->count < SIM_CLIENTS_MAX);
	w->clients[w->count] = client;
	w->clients[w->count].done_us = w->sim->now_us;
	w->running = true;
	schedule(w, w->count, client.think_us);
	return &w->clients[w->count++];
}

static bool all_are_idle(const struct sim *sim)
{
	const struct stopwatch *w = sim->on_answer_arg;
	for (uint32_t i = 0; i < w->count; i++)
		if (w->clients[i].sent_us != 0)
			return false;
	return true;
}

void stopwatch_stop(struct stopwatch *w)
{
	usec_t think_us = 20 * USEC_PER_MSEC;
	w->running = false;
	if (!sim_until(w->sim, all_are_idle, 2 * SETTLE_US))
		fail_msg("a request got no response: %s", w->sim->verdict.message);
	for (uint32_t i = 0; i < w->count; i++)
		think_us = MAX(think_us, w->clients[i].think_us);
	sim_until(w->sim, NULL, 2 * think_us); /* their timers find the stopwatch stopped */
}

void stopwatch_clear(struct stopwatch *w)
{
	KV_ASSERT(!w->running);
	while (w->count > 0)
		buf_release(&w->clients[--w->count].took);
}

static int compare_us(const void *a, const void *b)
{
	usec_t x = *(const usec_t *)a, y = *(const usec_t *)b;
	return (x > y) - (x < y);
}

usec_t stopwatch_percentile_us(struct timed_client *c, uint32_t percent)
{
	usec_t *took_us = (void *)c->took.data;
	assert_true(c->done > 0);
	qsort(took_us, c->done, sizeof *took_us, compare_us);
	return took_us[MIN(c->done * percent / 100, c->done - 1)];
}
