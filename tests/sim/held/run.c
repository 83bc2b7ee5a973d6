/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/held/run.h"

#include "collection/builder.h"
#include "replication/model/version.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/held/judge.h"
#include "tests/sim/pages/run.h"
#include "tests/sim/txn/request.h"
#include "tests/sim/workload/value.h"

#define PATIENCE_US (200 * USEC_PER_MSEC) /* beyond the deadline */
#define WORK_MAX_US (1200 * USEC_PER_SEC)

enum {
	TXN_KEYS = 4,
	KEYS = TXN_KEYS + 1, /* the last one is in an ordinary bucket */
	PLAIN_BUCKET = SIM_TXN_BUCKET + 1,
	RID_CLIENT = 8000,
	HASTY_DEADLINE_MS = 16, /* so that a healthy node holds too, while its first try is in flight */
	CALM_DEADLINE_MS = 5000,
	LIST_ITEMS = 24,
};

struct client {
	bool busy;
	uint64_t turn; /* counts tries and pauses; older time-outs and responses are void */
	uint16_t node;
	struct uuid node_uuid; /* when the request was sent */
	uint32_t key, other_key;
	usec_t began_us;
	struct cluster_clock clock;
	struct msg request;
	struct sim_held_write *write;
	struct txn_step steps[3];
	struct buf value;
	struct {
		struct buf token;
		struct version origin;
	} sessions[KEYS]; /* as of the last held write that it wrote or read */
};

struct run {
	struct sim_held_judge judge;
	struct client clients[SIM_CLIENTS_MAX];
	char names[KEYS][16];
	uint32_t left; /* requests, or keys to read at the end */
	bool closing;
};

void sim_options_make_held(struct sim_options *o)
{
	sim_options_make_pages(o);
	o->mix.held = true;
	o->mix.flood_size = 0;
}

static uint32_t below(struct run *run, uint32_t end) { return (uint32_t)rng_below(&run->judge.sim->rng, end); }

static void on_timer(struct sim *sim, struct sim_event *event);

static void schedule(struct run *run, struct client *c, usec_t after_us)
{
	struct sim_event *event = sim_event_new(SIM_FAULT);
	event->fault = on_timer;
	event->client = (uint32_t)(c - run->clients);
	event->token = ++c->turn;
	sim_at(run->judge.sim, event, run->judge.sim->now_us + after_us);
}

/* --- requests --- */

static void send_try(struct run *run, struct client *c)
{
	struct sim *sim = run->judge.sim;
	struct msg_request *r = &c->request.request;
	r->deadline_ms =
		(uint32_t)rng_between(&sim->rng, sim->options.deadline_min_ms, sim->options.deadline_max_ms);
	if (run->closing)
		r->deadline_ms = CALM_DEADLINE_MS;
	else if (r->acks == ACKS_ANY && below(run, 3) == 0)
		r->deadline_ms = 1 + below(run, HASTY_DEADLINE_MS);
	if (r->attempt > 0 || below(run, 3) == 0)
		c->node = (uint16_t)below(run, sim->options.node_count);
	c->node = sim_node_left(sim, c->node);
	c->node_uuid = sim->nodes[c->node].uuid;
	schedule(run, c, sim_patience_us(sim, r->deadline_ms * USEC_PER_MSEC + PATIENCE_US));
	c->request.id = c->turn;
	sim_send(sim, sim_client_end(sim, (uint32_t)(c - run->clients)), c->node, &c->request, c->turn);
}

static void begin_write(struct run *run, struct client *c)
{
	struct sim *sim = run->judge.sim;
	struct msg_request *r = &c->request.request;
	if (!cluster_clock_is_set(&c->clock)) /* the library has it from HELLO */
		cluster_clock_observe(&c->clock, hlc_from_wall_us(sim_node_now(&sim->nodes[0]).wall_us),
				      sim->now_us);
	KV_ASSERT(run->judge.count < SIM_HELD_WRITES_MAX);
	buf_clear(&c->value);
	buf_append_le32(&c->value, run->judge.count);
	c->write = &run->judge.writes[run->judge.count++];
	c->write->key = c->key;
	r->rid = (struct request_id){.client = RID_CLIENT, .seq = run->judge.count};
	r->t0 = cluster_clock_issue(&c->clock, sim->now_us);
	r->after = MIN(c->clock.eventual, r->t0);
	r->value = buf_slice(&c->value);
	c->request.opcode = OP_PUT;
}

static hlc_t true_time(const struct sim *sim)
{
	const struct sim_node *n = &sim->nodes[0];
	return hlc_from_wall_us(sim_node_now(n).wall_us - (usec_t)(n->offset_us + n->skew_us));
}

static void make_any(struct run *run, struct client *c)
{
	struct msg_request *r = &c->request.request;
	uint32_t pct = below(run, 100);
	begin_write(run, c);
	r->level = LEVEL_SESSION;
	r->acks = ACKS_ANY;
	c->clock.eventual = r->t0;
	c->write->any = true;
	c->write->made = true_time(run->judge.sim);
	c->write->origin = version_of_request(r->t0, r->rid);
	if (pct < 25) {
		c->request.opcode = OP_DEL;
		c->write->deletes = true;
		r->value = slice_of(NULL, 0);
	} else if (pct < 40) {
		CLEANUP(coll_builder_release) struct coll_builder list = coll_builder_of(VALUE_LIST);
		for (uint32_t i = 0; i < LIST_ITEMS; i++)
			coll_builder_add(&list, &(struct coll_item){.member = slice_str("an item of the list")});
		buf_clear(&c->value);
		coll_builder_finish(&list, &c->value);
		r->value = buf_slice(&c->value);
		r->type = VALUE_LIST;
	}
}

/** Reads another key, whose shard coordinates, and reads and writes its own. */
static void make_transaction(struct run *run, struct client *c)
{
	struct msg_request *r = &c->request.request;
	begin_write(run, c);
	c->other_key = below(run, TXN_KEYS);
	c->steps[0] = (struct txn_step){STEP_READ, .bucket = r->bucket,
					.key = value_key(c->other_key, run->names[c->other_key])};
	c->steps[1] = (struct txn_step){STEP_READ, .bucket = r->bucket, .key = r->key};
	c->steps[2] = (struct txn_step){STEP_UPDATE, .bucket = r->bucket, .key = r->key, .value = r->value,
					.update.action = UPDATE_SET};
	r->key = r->value = slice_of(NULL, 0);
	r->txn = (struct msg_txn){.count = ARRAY_SIZE(c->steps), .steps = c->steps};
	c->request.opcode = OP_TXN;
}

static void next_request(struct run *run, struct client *c)
{
	struct msg_request *r = &c->request.request;
	uint32_t pct = run->closing ? 100 : below(run, 100);
	if (run->closing)
		c->key = run->left - 1;
	else if (below(run, 3) == 0)
		c->key = below(run, KEYS);
	run->left -= !run->closing;
	c->request = (struct msg){.opcode = OP_GET,
				  .request = {.bucket = c->key < TXN_KEYS ? SIM_TXN_BUCKET : PLAIN_BUCKET,
					      .key = value_key(c->key, run->names[c->key]),
					      .level = LEVEL_STRONG,
					      .typed = true}};
	c->write = NULL;
	if (pct < 40) {
		make_any(run, c);
	} else if (pct < 58 && c->key < TXN_KEYS) {
		make_transaction(run, c);
	} else if (pct < 62) {
		begin_write(run, c);
	} else if (pct < 82) {
		r->level = LEVEL_SESSION;
		r->session = buf_slice(&c->sessions[c->key].token);
	}
	c->busy = true;
	c->began_us = run->judge.sim->now_us;
	send_try(run, c);
}

/* --- responses --- */

static void finish(struct run *run, struct client *c)
{
	struct sim *sim = run->judge.sim;
	c->busy = false;
	schedule(run, c,
		 run->closing ? PATIENCE_US
			      : rng_below(&sim->rng, below(run, 2) ? 2 * sim->options.think_us : 100));
}

static void on_error(struct run *run, struct client *c)
{
	if (c->request.request.acks == ACKS_ANY && ++c->request.request.attempt < WORKLOAD_ATTEMPTS_MAX)
		send_try(run, c);
	else
		finish(run, c);
}

static void on_strong_write(struct run *run, struct client *c, const struct msg_result *r)
{
	struct sim *sim = run->judge.sim;
	c->write->origin = r->version;
	if (r->txn.count > 0) {
		const struct step_result *results = r->txn.results;
		sim_held_judge_read(&run->judge, c->other_key, &results[0], c->node, c->began_us);
		sim_held_judge_read(&run->judge, c->key, &results[1], c->node, c->began_us);
		c->write->base = results[1].status == KV_OK ? results[1].version : VERSION_NONE;
		c->write->origin = results[2].version;
	}
	c->write->stable_us = sim->now_us;
	if (!version_is_none(c->write->origin) && c->write->origin.hlc <= c->request.request.after)
		verdict_fail(&sim->verdict, "order", c->key, "write %td lies below an earlier one of its client",
			     c->write - run->judge.writes);
}

static void on_result(struct run *run, struct client *c, const struct msg_result *r)
{
	struct sim *sim = run->judge.sim;
	const struct step_result found = {
		.status = r->status, .version = r->version, .value = r->value, .type = r->type};
	if (c->write && r->held) {
		c->write->held_us = sim->now_us;
		c->write->holder = c->node;
		c->write->holder_uuid = c->node_uuid;
	} else if (c->write && c->write->any) {
		c->write->stable_us = c->key < TXN_KEYS ? sim->now_us : 0;
	} else if (c->write) {
		on_strong_write(run, c, r);
	} else if (c->request.request.level == LEVEL_STRONG) {
		sim_held_judge_read(&run->judge, c->key, &found, run->closing ? SIM_HELD_ALL_NODES : c->node,
				    c->began_us);
		run->left -= run->closing;
	} else if (sim_held_identify(&run->judge, c->key, &found) &&
		   version_less(r->version, c->sessions[c->key].origin)) {
		verdict_fail(&sim->verdict, "session", c->key, "a session goes back behind a held write");
	}
	if (r->held) {
		buf_clear(&c->sessions[c->key].token);
		buf_append_slice(&c->sessions[c->key].token, r->session);
		c->sessions[c->key].origin = r->version;
	}
	sim->cover.ops_done++;
	if (!run->closing)
		faults_answered(sim);
	finish(run, c);
}

static void on_answer(struct sim *sim, const struct sim_event *event, const struct msg *m)
{
	struct run *run = sim->on_answer_arg;
	struct client *c = &run->clients[event->client];
	if (!c->busy || event->token != c->turn)
		return;
	cluster_clock_observe(&c->clock, m->hlc, sim->now_us);
	if (m->result.status == KV_CLOCK)
		cluster_clock_correct(&c->clock, m->hlc, sim->now_us);
	if (m->result.status == KV_OK || m->result.status == KV_NOT_FOUND)
		on_result(run, c, &m->result);
	else
		on_error(run, c);
}

static void on_timer(struct sim *sim, struct sim_event *event)
{
	struct run *run = sim->on_answer_arg;
	struct client *c = run ? &run->clients[event->client] : NULL;
	if (!c || event->token != c->turn)
		return;
	if (c->busy)
		on_error(run, c);
	else if (run->left > 0 && (!run->closing || c == run->clients))
		next_request(run, c);
}

/* --- phases --- */

static bool is_over(const struct sim *sim)
{
	const struct run *run = sim->on_answer_arg;
	for (uint32_t i = 0; i < sim->options.client_count; i++)
		if (run->clients[i].busy)
			return false;
	return run->left == 0;
}

static bool work(struct run *run, bool closing)
{
	struct sim *sim = run->judge.sim;
	run->closing = closing;
	run->left = closing ? KEYS : MIN(sim->options.op_count, (uint32_t)SIM_HELD_WRITES_MAX);
	for (uint32_t i = 0; i < sim->options.client_count; i++)
		schedule(run, &run->clients[i], 0);
	sim->on_answer = on_answer;
	sim->on_answer_arg = run;
	if (!sim_until(sim, is_over, WORK_MAX_US))
		verdict_fail(&sim->verdict, "liveness", UINT32_MAX, "the clients do not finish");
	sim->on_answer = NULL;
	sim->on_answer_arg = NULL;
	return !sim->verdict.violated;
}

bool sim_held_run(struct sim *sim, struct buf *explanation)
{
	struct run *run = xcalloc(1, sizeof *run);
	run->judge.sim = sim;
	if (sim_start(sim) && sim_catalog_create_strong(sim, SIM_TXN_BUCKET)) {
		faults_start(sim);
		if (work(run, /* closing= */ false) && sim_finish(sim) && work(run, /* closing= */ true))
			sim_held_judge_transactions(&run->judge);
	} else {
		verdict_fail(&sim->verdict, "liveness", UINT32_MAX, "the cluster does not come up");
	}
	if (sim->verdict.violated)
		sim_held_print(&run->judge, sim->verdict.key, explanation);
	for (struct client *c = run->clients; c < run->clients + SIM_CLIENTS_MAX; c++) {
		buf_release(&c->value);
		for (uint32_t key = 0; key < KEYS; key++)
			buf_release(&c->sessions[key].token);
	}
	free(run);
	sim->cover.runs++;
	sim->cover.events += sim->handled;
	sim->cover.virtual_seconds += sim->now_us / USEC_PER_SEC;
	return !sim->verdict.violated;
}
