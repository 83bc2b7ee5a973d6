/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/txn/clients.h"

#include "replication/replica/lock_table.h"
#include "storage/keyspace.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/txn/request.h"
#include "tests/sim/workload/value.h"

#define NONE        UINT32_MAX
#define PATIENCE_US (200 * USEC_PER_MSEC) /* beyond the deadline */

enum {
	CALM_DEADLINE_MS = 10000,
	CONTEND_COMMITS = 4,
	CALM_MARKS = 8,
	ALONE_COMMITS = 8, /* their times differ with the node that is asked */
	LOST_PCT = 5,      /* of successes: the response counts as lost */
	WATCHER_MOVES_PCT = 3,
	RID_CLIENT = 7000,
};

static bool percent(struct sim_txn_clients *all, uint32_t pct) { return rng_below(&all->sim->rng, 100) < pct; }

static void on_timer(struct sim *sim, struct sim_event *event);

static void schedule(struct sim_txn_clients *all, struct sim_txn_client *c, usec_t at_us)
{
	struct sim_event *event = sim_event_new(SIM_FAULT);
	event->fault = on_timer;
	event->client = c->index;
	event->token = ++c->turn;
	sim_at(all->sim, event, at_us);
}

static void pause_client(struct sim_txn_clients *all, struct sim_txn_client *c)
{
	struct sim *sim = all->sim;
	const struct sim_options *o = &sim->options;
	bool works = all->phase == SIM_TXN_WORK;
	usec_t at_us = sim->now_us + rng_below(&sim->rng, works && percent(all, 70) ? 2 * o->think_us : 100);
	if (works && o->tide_us && at_us % o->tide_us >= o->tide_active_us)
		at_us = (at_us / o->tide_us + 1) * o->tide_us + at_us % 1000;
	c->busy = false;
	schedule(all, c, at_us);
}

/* --- requests --- */

static void send_attempt(struct sim_txn_clients *all, struct sim_txn_client *c)
{
	struct sim *sim = all->sim;
	const struct sim_options *o = &sim->options;
	bool works = all->phase == SIM_TXN_WORK;
	uint32_t deadline_ms =
		works ? (uint32_t)rng_between(&sim->rng, o->deadline_min_ms, o->deadline_max_ms) : CALM_DEADLINE_MS;
	usec_t patience_us = sim_patience_us(sim, deadline_ms * USEC_PER_MSEC + PATIENCE_US);
	c->dies = works && rng_chance(&sim->rng, o->death_ppm);
	schedule(all, c, sim->now_us + (c->dies ? rng_below(&sim->rng, 20 * USEC_PER_MSEC) : patience_us));
	c->node = sim_node_left(
		sim, (uint16_t)((c->node + 1 + rng_below(&sim->rng, o->node_count - 1)) % o->node_count));

	struct sim_txn_request r;
	sim_txn_request_init(&r, &all->history, c->txn, c->asking);
	r.m.id = c->turn;
	r.m.request.deadline_ms = deadline_ms;
	if (r.m.opcode != OP_GET) {
		r.m.request.rid = (struct request_id){.client = RID_CLIENT, .seq = c->txn + 1};
		r.m.request.t0 = all->t0s[c->txn];
		r.m.request.attempt = c->doubt ? c->attempts : 0;
	}
	c->attempts++;
	trace_add(&sim->trace, sim->now_us, TRACE_invoke, c->index, c->node, c->txn, c->attempts);
	sim_send(sim, sim_client_end(sim, c->index), c->node, &r.m, c->turn);
	sim_txn_request_release(&r);
}

static void begin(struct sim_txn_clients *all, struct sim_txn_client *c, uint32_t txn, bool asking)
{
	struct sim *sim = all->sim;
	if (!cluster_clock_is_set(&c->clock)) /* the library has it from HELLO */
		cluster_clock_observe(&c->clock,
				      hlc_from_ms(sim_node_now(&sim->nodes[c->node]).wall_us / USEC_PER_MSEC),
				      sim->now_us);
	if (!asking) {
		all->t0s = xrealloc(all->t0s, all->history.txn_capacity * sizeof(all->t0s[0]));
		all->t0s[txn] = cluster_clock_issue(&c->clock, sim->now_us);
	}
	c->busy = true;
	c->asking = asking;
	c->txn = txn;
	c->doubt = false;
	c->attempts = 0;
	send_attempt(all, c);
}

static void next_work(struct sim_txn_clients *all, struct sim_txn_client *c)
{
	const struct sim_options *o = &all->sim->options;
	const struct sim_txn_client *other = &all->clients[rng_below(&all->sim->rng, all->count)];
	while (all->next < o->op_count && sim_options_skips(o, all->next))
		all->next++;
	if (all->next == o->op_count)
		return;
	all->next++;
	if (c->txn != NONE && serial_is_open(&all->history, c->txn) && percent(all, all->ask_pct))
		begin(all, c, c->txn, /* asking= */ true);
	else if (other->txn != NONE && serial_writes(&all->history, other->txn) && percent(all, all->meddle_pct))
		begin(all, c, other->txn, /* asking= */ true);
	else
		begin(all, c, serial_plan_draw(&all->plan, &all->history, c->index), /* asking= */ false);
}

static uint32_t next_open(const struct sim_txn_clients *all)
{
	uint32_t txn = all->next;
	while (txn < all->history.txn_count && !serial_is_open(&all->history, txn))
		txn++;
	return txn;
}

static bool has_more(const struct sim_txn_clients *all)
{
	switch (all->phase) {
	case SIM_TXN_WORK:
		return all->next < all->sim->options.op_count;
	case SIM_TXN_OUTCOMES:
		return next_open(all) < all->history.txn_count;
	case SIM_TXN_CLOSE:
		return all->next < serial_plan_closing_count(&all->plan);
	case SIM_TXN_CATCH_UP:
		return all->count < all->sim->options.client_count &&
		       !sim_txn_watcher_is_current(&all->watcher, &all->history);
	case SIM_TXN_MARKS:
		return all->archiver.mark_count < all->next;
	case SIM_TXN_ALONE:
		return all->clients[0].commits < ALONE_COMMITS;
	case SIM_TXN_CONTEND:
		break;
	}
	for (uint32_t i = 0; i < all->count; i++)
		if (all->clients[i].commits < CONTEND_COMMITS)
			return true;
	return false;
}

static void next_request(struct sim_txn_clients *all, struct sim_txn_client *c)
{
	struct serial_history *h = &all->history;
	if (!has_more(all))
		return;
	if (all->phase == SIM_TXN_WORK)
		next_work(all, c);
	else if (all->phase == SIM_TXN_CONTEND || all->phase == SIM_TXN_MARKS ||
		 (c->index == 0 && all->phase == SIM_TXN_ALONE))
		begin(all, c, serial_plan_transfer(&all->plan, h, c->index), /* asking= */ false);
	else if (c->index == 0 && all->phase == SIM_TXN_OUTCOMES)
		begin(all, c, next_open(all), /* asking= */ true);
	else if (c->index == 0 && all->phase == SIM_TXN_CLOSE)
		begin(all, c, serial_plan_closing(&all->plan, h, 0, all->next), /* asking= */ false);
}

/* The watcher is never busy: a phase may end while it polls. */
static void send_poll(struct sim_txn_clients *all, struct sim_txn_client *c)
{
	struct sim *sim = all->sim;
	struct msg m = sim_txn_watcher_poll(&all->watcher);
	schedule(all, c, sim->now_us + SIM_TXN_POLL_MS * USEC_PER_MSEC + PATIENCE_US);
	if (c->attempts++ > 0 || percent(all, WATCHER_MOVES_PCT))
		c->node = (uint16_t)rng_below(&sim->rng, sim->options.node_count);
	c->node = sim_node_left(sim, c->node);
	m.id = c->turn;
	sim_send(sim, sim_client_end(sim, c->index), c->node, &m, c->turn);
}

/* --- responses --- */

static void on_page(struct sim_txn_clients *all, struct sim_txn_client *c, const struct msg_result *r)
{
	if (r->status == KV_OK) {
		sim_txn_watcher_take(&all->watcher, &all->history, c->index, r, &all->sim->verdict);
		c->attempts = 0;
	}
	schedule(all, c, all->sim->now_us + (r->status == KV_OK ? 0 : PATIENCE_US));
}

static bool retry(struct sim_txn_clients *all, struct sim_txn_client *c)
{
	bool storms = all->sim->now_us < all->sim->storm_until_us;
	uint32_t pct = all->phase != SIM_TXN_WORK || (storms && all->retry_pct) ? 100 : all->retry_pct;
	if (c->asking || c->attempts >= (storms ? WORKLOAD_STORM_ATTEMPTS_MAX : WORKLOAD_ATTEMPTS_MAX) ||
	    !percent(all, pct))
		return false;
	all->sim->cover.ops_retried++;
	send_attempt(all, c);
	return true;
}

static void on_error(struct sim_txn_clients *all, struct sim_txn_client *c, bool in_doubt)
{
	c->doubt |= in_doubt && serial_writes(&all->history, c->txn);
	if (retry(all, c))
		return;
	if (!c->asking) {
		serial_complete(&all->history, c->txn, c->doubt ? HISTORY_DOUBT : HISTORY_REFUSED);
		all->sim->cover.ops_doubt += c->doubt;
		all->sim->cover.ops_refused += !c->doubt;
	}
	pause_client(all, c);
}

static void on_outcome(struct sim_txn_clients *all, struct sim_txn_client *c, enum msg_outcome outcome)
{
	struct cover *cover = &all->sim->cover;
	if (outcome == OUTCOME_NONE)
		verdict_fail(&all->sim->verdict, "value", UINT32_MAX, "the response about T%u has no outcome",
			     c->txn);
	else if (outcome != OUTCOME_EXPIRED)
		serial_tell(&all->history, c->txn, outcome == OUTCOME_COMMITTED);
	cover->told_committed += outcome == OUTCOME_COMMITTED;
	cover->told_never += outcome == OUTCOME_NOT_APPLIED;
	cover->told_expired += outcome == OUTCOME_EXPIRED;
	if (all->phase == SIM_TXN_OUTCOMES)
		all->next = c->txn + 1;
	pause_client(all, c);
}

/** A scan also finds the keys that have a journalled lock. It waits for a core that is still loading those. */
static bool is_locked(const struct sim *sim, const struct sim_node *n, struct slice key)
{
	for (uint32_t i = 0; i < sim->options.core_count; i++) {
		const struct node_core *core = n->cores[i].core;
		if (!node_core_is_ready(core) || lock_table_holder(core, SIM_TXN_BUCKET, key))
			return true;
	}
	return false;
}

/** A read of the cache sees every row here, and leaves a planned fault to the node. */
static bool is_indexed(const struct sim *sim, uint32_t key)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT, value = BUF_INIT;
	char text[16];
	keyspace_index_key(&name, &(struct keyspace_key){.bucket = SIM_TXN_BUCKET, .key = value_key(key, text)});
	for (const struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++) {
		if (!n->up || is_locked(sim, n, value_key(key, text)) ||
		    store_get(n->store, STORE_TREE, buf_slice(&name), /* cache_only= */ true, &value) !=
			    KV_NOT_FOUND)
			return true;
	}
	return false;
}

/** A scan seldom falls between the commit that creates a key and its unlock, so this looks at the disks while all nodes are up. */
static void check_index(struct sim_txn_clients *all, uint32_t txn)
{
	const struct serial_txn *t = &all->history.txns[txn];
	for (uint32_t i = 0; i < t->count; i++) {
		const struct serial_step *s = &all->history.steps[t->first + i];
		if (s->kind != SERIAL_READ && s->kind != SERIAL_EXPECT && !is_indexed(all->sim, s->key))
			verdict_fail(&all->sim->verdict, "index", UINT32_MAX,
				     "T%u has committed a key that no index has", txn);
	}
}

static void on_result(struct sim_txn_clients *all, struct sim_txn_client *c, const struct msg_result *r)
{
	bool done = r->status != KV_CONDITION_FAILED;
	if (all->phase == SIM_TXN_WORK && serial_writes(&all->history, c->txn) && percent(all, LOST_PCT)) {
		faults_answered(all->sim);
		if (done)
			serial_tell(&all->history, c->txn, /* committed= */ true);
		on_error(all, c, /* in_doubt= */ true);
		return;
	}
	sim_txn_record(&all->history, c->txn, r, &all->sim->verdict);
	if (done)
		check_index(all, c->txn);
	serial_plan_learn(&all->plan, &all->history, c->txn);
	all->sim->cover.ops_done += done;
	all->sim->cover.ops_failed += !done;
	c->commits += done;
	all->next += all->phase == SIM_TXN_CLOSE;
	if (all->phase == SIM_TXN_WORK)
		faults_answered(all->sim);
	pause_client(all, c);
}

static void on_answer(struct sim *sim, const struct sim_event *event, const struct msg *m)
{
	struct sim_txn_clients *all = sim->on_answer_arg;
	struct sim_txn_client *c = &all->clients[event->client];
	const struct msg_result *r = &m->result;
	if (sim_archiver_on_answer(&all->archiver, event, m) || sim_token_on_answer(&all->token, event, m))
		return;
	if (c->index == all->count && event->token == c->turn)
		on_page(all, c, r);
	if (!c->busy || event->token != c->turn)
		return;
	trace_add(&sim->trace, sim->now_us, TRACE_answer, c->index, c->txn, r->status, r->in_doubt);
	cluster_clock_observe(&c->clock, m->hlc, sim->now_us);
	if (r->status == KV_CLOCK)
		cluster_clock_correct(&c->clock, m->hlc, sim->now_us);
	if (m->opcode == OP_RANGE && (r->status == KV_UNSUPPORTED || (r->item_count == 0 && r->cursor.size > 0)))
		on_error(all, c, /* in_doubt= */ false); /* no index yet, or the page ended before any key */
	else if (r->status == KV_INVALID || r->status == KV_UNSUPPORTED || r->status == KV_TOO_LARGE)
		verdict_fail(&sim->verdict, "value", UINT32_MAX, "T%u was rejected with %s: %.*s", c->txn,
			     status_name(r->status), (int)r->message.size, (const char *)r->message.data);
	else if (c->asking && r->status == KV_OK)
		on_outcome(all, c, r->outcome);
	else if (!c->asking && !r->in_doubt &&
		 (status_class(r->status) == STATUS_DONE || r->status == KV_CONDITION_FAILED))
		on_result(all, c, r);
	else
		on_error(all, c, r->in_doubt);
}

static void on_timer(struct sim *sim, struct sim_event *event)
{
	struct sim_txn_clients *all = sim->on_answer_arg;
	struct sim_txn_client *c = all ? &all->clients[event->client] : NULL;
	if (!c || event->token != c->turn)
		return;
	if (c->index == all->count) {
		send_poll(all, c);
		return;
	}
	if (!c->busy) {
		next_request(all, c);
		return;
	}
	trace_add(&sim->trace, sim->now_us, TRACE_timeout, c->index, c->txn, c->dies, 0);
	if (!c->dies) {
		on_error(all, c, /* in_doubt= */ true);
		return;
	}
	sim->cover.clients_died++;
	c->clock = (struct cluster_clock){0};
	c->txn = NONE;
	pause_client(all, c);
}

/* --- life --- */

void sim_txn_clients_init(struct sim_txn_clients *all, struct sim *sim)
{
	struct rng *rng = &sim->rng;
	*all = (struct sim_txn_clients){.sim = sim};
	struct serial_mix mix = {0};
	mix.account_count = (uint32_t)rng_between(rng, 2, 4);
	mix.list_count = (uint32_t)rng_between(rng, 2, SERIAL_LISTS_MAX);
	mix.single_pct = percent(all, 20) ? 0 : (uint32_t)rng_between(rng, 20, 60);
	mix.transfer_pct = (uint32_t)rng_between(rng, 10, 90);
	mix.deposits = percent(all, 50);
	mix.overwrites = percent(all, 50);
	serial_plan_init(&all->plan, &all->history, rng_next(rng), &mix);
	all->retry_pct = percent(all, 80) && !(sim->options.without & SIM_CLASS_BIT(SIM_CLASS_retry)) ? 80 : 0;
	all->count = sim->options.client_count - (percent(all, 30) && sim->options.client_count > 1);
	all->ask_pct = percent(all, 60) ? 70 : 0;
	all->meddle_pct = percent(all, 40) ? 10 : 0;
	for (uint32_t i = 0; i < SIM_CLIENTS_MAX; i++)
		all->clients[i] = (struct sim_txn_client){.index = i, .txn = NONE};
	sim_token_init(&all->token, sim);
	sim_archiver_init(&all->archiver, sim, &all->history, &all->token);
	sim->on_answer_arg = all;
}

void sim_txn_clients_release(struct sim_txn_clients *all)
{
	serial_release(&all->history);
	sim_archiver_release(&all->archiver);
	buf_release(&all->watcher.cursor);
	free(all->t0s);
}

static bool phase_is_over(const struct sim *sim)
{
	const struct sim_txn_clients *all = sim->on_answer_arg;
	for (uint32_t i = 0; i < sim->options.client_count; i++)
		if (all->clients[i].busy)
			return false;
	return !has_more(all) && sim_token_is_done(&all->token);
}

bool sim_txn_clients_run(struct sim_txn_clients *all, enum sim_txn_phase phase, usec_t us)
{
	struct sim *sim = all->sim;
	all->phase = phase;
	all->next = phase == SIM_TXN_MARKS ? all->archiver.mark_count + CALM_MARKS : 0;
	for (uint32_t i = 0; i < sim->options.client_count; i++) {
		all->clients[i].commits = 0;
		all->clients[i].clock = (struct cluster_clock){0};
		pause_client(all, &all->clients[i]);
	}
	if (phase == SIM_TXN_WORK || phase == SIM_TXN_CLOSE)
		sim_token_set_mode(&all->token, phase == SIM_TXN_WORK ? SIM_TOKEN_WORK : SIM_TOKEN_CLOSE);
	if (phase == SIM_TXN_WORK || phase == SIM_TXN_MARKS)
		sim_archiver_start(&all->archiver, /* reckless= */ phase == SIM_TXN_WORK);
	sim->on_answer = on_answer;
	bool over = sim_until(sim, phase_is_over, us);
	sim->on_answer = NULL;
	sim_archiver_stop(&all->archiver);
	sim_token_set_mode(&all->token, SIM_TOKEN_REST);
	for (uint32_t i = 0; i < sim->options.client_count; i++)
		all->clients[i].turn++;
	return over && !sim->verdict.violated;
}
