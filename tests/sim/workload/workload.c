/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/workload/workload.h"

#include "base/hash.h"
#include "base/mutant.h"
#include "proto/keyhash.h"
#include "proto/request_facts.h"
#include "proto/request_id.h"
#include "proto/retry.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/layouts/layout.h"
#include "tests/sim/node/wire.h"
#include "tests/sim/sim.h"
#include "tests/sim/workload/draw.h"
#include "tests/sim/workload/update.h"
#include "tests/sim/workload/value.h"

/* How long a client waits beyond the deadline it gave. */
#define PATIENCE_US (200 * USEC_PER_MSEC)

/* Closing reads have time: nothing fails any more. */
#define CLOSING_DEADLINE_MS 2000u

/* --- asking --- */

static struct history_op *client_op(struct sim *sim, const struct sim_client *c)
{
	KV_ASSERT(c->busy);
	return &sim->history.ops[c->op];
}

/* The client's next look at the world, at AT_US; whatever was scheduled before is void. */
static void client_schedule(struct sim *sim, struct sim_client *c, usec_t at_us)
{
	struct sim_event *event = sim_event_new(SIM_CLIENT);
	event->client = c->index;
	event->token = ++c->turn;
	sim_at(sim, event, at_us);
}

/* Not before the next tide, if this one is over. */
static usec_t at_tide(const struct sim *sim, usec_t at_us)
{
	usec_t tide_us = sim->options.tide_us;
	if (tide_us == 0 || sim->work.final || at_us % tide_us < sim->options.tide_active_us)
		return at_us;
	return (at_us / tide_us + 1) * tide_us + at_us % 1000;
}

static void client_think(struct sim *sim, struct sim_client *c)
{
	usec_t think_us = rng_between(&sim->rng, 0, 2 * sim->options.think_us);
	if (rng_chance(&sim->rng, 300000))
		think_us = rng_between(&sim->rng, 0, 100); /* bursts find what a steady pace does not */
	client_schedule(sim, c, at_tide(sim, sim->now_us + (sim->work.final ? 1000 : think_us)));
}

static bool percent(struct sim *sim, uint32_t pct) { return rng_below(&sim->rng, 100) < pct; }

static uint16_t opcode_of(const struct history_op *op)
{
	switch (op->kind) {
	case HISTORY_GET:
		return OP_GET;
	case HISTORY_PUT:
		return history_is_conditional(op) ? OP_CAS : OP_PUT;
	case HISTORY_DELETE:
		return OP_DEL;
	case HISTORY_ADD:
		return OP_ADD;
	case HISTORY_APPEND:
		return OP_APPEND;
	case HISTORY_EXPIRE:
		return OP_UPDATE;
	case HISTORY_ASK:
		break;
	}
	return OP_OUTCOME;
}

static enum msg_level level_of(const struct history_op *op)
{
	static const enum msg_level levels[] = {
		[HISTORY_EVENTUAL] = LEVEL_EVENTUAL,
		[HISTORY_SESSION] = LEVEL_SESSION,
		[HISTORY_BOUNDED] = LEVEL_BOUNDED,
		[HISTORY_STRONG] = LEVEL_STRONG,
	};
	return levels[op->level];
}

static void fill_condition(const struct sim_client *c, const struct history_condition *when, struct msg_request *r)
{
	r->has_expected = when->has_version;
	r->expected = (struct version){.hlc = when->version.hi, .id = when->version.lo};
	r->has_expected_hash = when->has_value;
	r->expected_hash = when->has_value ? c->hash : 0;
	r->if_present = when->present;
}

/* A third of the writes name a short direct window, the same in every try. OUTCOME does not know which. */
static uint32_t window_of(const struct sim_client *c, const struct history_op *op)
{
	bool may_choose = c->t0 != 0 && op->kind != HISTORY_ASK;
	return may_choose && op->index % 3 == 2 ? DIRECT_WINDOW_SHORT_MS : 0;
}

/* A third of the simulations have clients that send plain tokens, as those of third parties do. The others keep one key or two. */
static uint32_t session_capacity(const struct sim *sim) { return (uint32_t)(sim->options.seed % 3); }

/* A session with a reserve forgets only what is on a quorum, so most have none. */
static uint32_t session_reserve(const struct sim *sim)
{
	return sim->options.seed % 4 == 3 ? SESSION_RESERVE_WAYS : 0;
}

static bool is_alone_in_session(struct sim *sim, const struct sim_client *c, uint32_t session)
{
	for (uint32_t i = 0; i < sim->options.client_count; i++) {
		struct sim_client *other = &sim->work.clients[i];
		if (other != c && other->busy && client_op(sim, other)->session == session)
			return false;
	}
	return true;
}

/** Any key may be read next, so the session has to cover all of them, whatever OP is about. */
static void check_summary(struct sim *sim, const struct sim_session *session, const struct history_op *op)
{
	for (uint32_t key = 0; key < ARRAY_SIZE(session->copies); key++) {
		const char *gap = session_token_gap(session, &session->memory, key)
					  ?: session_token_gap(session, &session->forgetful, key);
		if (gap)
			verdict_fail(&sim->verdict, "summary", key, "at #%u, the token for a read %s", op->index,
				     gap);
	}
}

static void fill_token(struct sim *sim, struct sim_client *c, struct history_op *op, struct buf *token)
{
	struct sim_session *session = &sim->work.sessions[op->session - 1];
	bool is_rare = rng_chance(&sim->rng, 50000);
	if (session_capacity(sim) == 0) {
		session_token(session, op->key, /* without= */ is_rare, token);
		op->floor = is_rare ? (struct stamp){0, 0} : session->copies[op->key];
		return;
	}

	if (is_rare && is_alone_in_session(sim, c, op->session))
		session_move(session, session_capacity(sim), session_reserve(sim));
	bool is_bound = op->kind == HISTORY_GET && op->level == HISTORY_SESSION;
	size_t batch_size = op->index % 4 == 0 ? SESSION_BATCH_LARGE + 1 : 1;
	c->session_since = session_own_token(session, op->key, is_bound, batch_size, token);
	check_summary(sim, session, op);

	/* A summary demands as much as the entry did. */
	bool is_blind = session->memory.overflowed && session_entry_count(buf_slice(token)) == 0;
	op->floor = is_blind ? (struct stamp){0, 0} : session->copies[op->key];
}

/* Fills what the operation asks for; VALUE and TOKEN hold bytes until it is sent. */
static void fill_request(struct sim *sim, struct sim_client *c, struct history_op *op, struct buf *value,
			 struct buf *token, struct msg_request *r)
{
	r->level = level_of(op);
	r->acks = (enum msg_acks)op->acks;
	r->replies = (enum msg_replies)op->replies;
	r->region = sim_layout_request_region(sim, op);
	r->no_sync = op->no_sync;
	r->deadline_ms = c->deadline_ms;
	r->attempt = MUTANT(norid) ? 0 : op->attempts - 1;
	r->staleness_ms = (uint32_t)op->bound_ms;
	r->receipt_wanted = rng_chance(&sim->rng, sim->options.receipt_ppm);
	if (op->kind != HISTORY_GET) {
		r->rid = c->rid;
		r->t0 = c->t0;
		r->window_ms = window_of(c, op);
		r->after = history_is_strong(op) ? c->clock.eventual : 0;
		if (MUTANT(norid) && op->attempts > 1)
			r->rid.client = op->attempts;
	}
	if (op->session) {
		fill_token(sim, c, op, token);
		r->session = buf_slice(token);
	}
	if (!history_is_write(op))
		return;
	r->fence = op->fence;
	r->delta = op->delta;
	fill_condition(c, &op->when, r);
	if (op->kind == HISTORY_PUT || op->kind == HISTORY_APPEND) {
		if (sim_mix_is_typed(&sim->options.mix, op->key))
			r->type = value_write_typed(op->value, op->key, op->size, value);
		else
			value_write(op->value, op->key, op->size, value);
		r->value = buf_slice(value);
		r->value_hash = hash64(r->value);
	}
	if (op->kind == HISTORY_PUT)
		r->ttl_ms = op->ttl_ms;
}

/* Until it loses patience, or dies. */
static void client_wait(struct sim *sim, struct sim_client *c)
{
	usec_t us = c->deadline_ms * USEC_PER_MSEC + PATIENCE_US;
	if (history_is_write(client_op(sim, c)) && c->t0)
		us = sim_patience_us(sim, us);
	c->dies = !sim->work.final && rng_chance(&sim->rng, sim->options.death_ppm);
	if (c->dies)
		us = rng_below(&sim->rng, 20 * USEC_PER_MSEC);
	client_schedule(sim, c, sim->now_us + us);
}

static bool is_scan(const struct sim *sim, const struct history_op *op)
{
	bool compares = history_is_strong(op) || op->replies >= HISTORY_REPLIES_MAJORITY;
	return sim->options.scans && !sim->work.final && op->kind == HISTORY_GET && compares && !op->session &&
	       op->index % 2 == 1;
}

/* Turns the get M into a scan of the keys that begin with its key. */
static void scan_request(const struct sim *sim, struct msg *m)
{
	m->opcode = OP_SCAN;
	m->request.partition = hash_partition(key_hash(m->request.key), sim->options.partitions);
	m->request.prefix = m->request.key;
	m->request.key = slice_of(NULL, 0);
}

/* What a get would have been told, going by PAGE. */
static struct msg_result scan_result(const struct history_op *op, const struct msg_result *page)
{
	char text[16];
	for (uint32_t i = 0; i < page->item_count; i++) {
		const struct scan_item *item = &page->items[i];
		if (slice_equal(item->key, value_key(op->key, text)))
			return (struct msg_result){.version = item->org,
						   .value = item->value,
						   .type = item->type,
						   .expires_ms = item->expires_ms};
	}
	return (struct msg_result){.status = page->cursor.size == 0 ? KV_NOT_FOUND : KV_UNAVAILABLE};
}

static void client_send(struct sim *sim, struct sim_client *c)
{
	struct history_op *op = client_op(sim, c);
	char key[16];
	struct buf value = BUF_INIT, token = BUF_INIT;
	op->attempts++;
	c->sent_us = sim->now_us;
	client_wait(sim, c);
	struct msg m = {.opcode = opcode_of(op), .id = c->turn, .request = {.key = value_key(op->key, key)}};
	fill_request(sim, c, op, &value, &token, &m.request);
	if (update_is_used(sim, op))
		update_request(sim, op, &value, &m);
	if (is_scan(sim, op))
		scan_request(sim, &m);
	trace_add(&sim->trace, sim->now_us, TRACE_invoke, c->index, op->node, op->index, op->attempts);
	sim_send(sim, sim_client_end(sim, c->index), op->node, &m, c->turn);
	buf_release(&value);
	buf_release(&token);
}

/* As request_assign_time in libkvclient. A client that has heard no node yet leaves the time to the coordinator. */
static hlc_t client_time(struct sim *sim, struct sim_client *c, const struct history_op *op)
{
	if (!history_is_write(op) || !cluster_clock_is_set(&c->clock))
		return 0;
	hlc_t seen = op->session ? sim->work.sessions[op->session - 1].copies[op->key].hi : 0;
	hlc_t issued = cluster_clock_issue(&c->clock, sim->now_us);
	hlc_t t0 = MAX(issued, seen + 1);
	if (!history_is_strong(op))
		c->clock.eventual = MAX(c->clock.eventual, t0);
	return t0;
}

/* What the operation sends besides what was drawn: an id of its own and a reading of the clock, or those asked about. */
static void client_identify(struct sim *sim, struct sim_client *c, struct history_op *op)
{
	c->rid = (struct request_id){.client = 1000 + c->index + 100 * c->lives, .seq = op->index + 1};
	/* Half of them say that they never have two requests under way. */
	if (c->index % 2)
		c->rid.seq |= REQUEST_LANE;
	/* Half of those abandon a lane after a write in doubt, as libkvclient does. */
	if (c->index % 4 == 1) {
		c->rid.client += (uint64_t)c->lanes << 32;
		c->rid.seq |= REQUEST_LANE_SETTLED;
	}
	/* The others make every other ID in advance, so that all its tries are retries. */
	if (c->index % 4 == 3)
		c->rid = request_id_make(c->rid, OWNER_NONE, op->index % 2 ? REQUEST_SAVED : REQUEST_STRONG);
	c->t0 = client_time(sim, c, op);
	if (op->kind == HISTORY_ASK) {
		const struct sim_client *whose = &sim->work.clients[sim->history.ops[op->about].client];
		KV_ASSERT(whose->wrote.op == op->about);
		c->rid = whose->wrote.rid;
		c->t0 = whose->wrote.t0;
	} else if (history_is_write(op) && history_is_strong(op)) {
		c->wrote.known = true;
		c->wrote.op = op->index;
		c->wrote.key = op->key;
		c->wrote.rid = c->rid;
		c->wrote.t0 = c->t0;
	}
	op->rid = (struct stamp){.hi = c->rid.client, .lo = c->rid.seq};
	c->hash = c->saw.hash;
}

static void client_begin(struct sim *sim, struct sim_client *c, struct history_op *op)
{
	c->busy = true;
	c->op = op->index;
	op->life = c->lives;
	c->doubt = false;
	client_identify(sim, c, op);
}

uint32_t workload_ask(struct sim *sim, uint32_t client, const struct history_op *wish, hlc_t t0,
		      uint32_t deadline_ms)
{
	struct sim_client *c = &sim->work.clients[client];
	KV_ASSERT(!c->busy);
	struct history_op *op = history_invoke(&sim->history, sim->now_us);
	op->client = client;
	op->node = wish->node;
	op->key = wish->key;
	op->kind = wish->kind;
	op->level = wish->level;
	op->acks = wish->acks;
	op->replies = wish->replies;
	op->region = wish->region;
	op->when = wish->when;
	if (op->kind == HISTORY_PUT) {
		op->value = ++sim->work.values;
		op->size = value_size(op->value, sim->options.value_size_max);
	}
	client_begin(sim, c, op);
	if (t0)
		c->t0 = t0;
	c->deadline_ms = deadline_ms;
	client_send(sim, c);
	return c->op;
}

static void client_next(struct sim *sim, struct sim_client *c)
{
	struct workload *w = &sim->work;
	if (w->ops_left == 0 || (w->final && c->index != 0))
		return;
	/* What is left out of a run is drawn all the same: the rest stays as it was. */
	while (!w->final && w->ops_left && sim_options_skips(&sim->options, sim->options.op_count - w->ops_left)) {
		struct history_op unused = {0};
		draw_op(sim, c, &unused);
		w->ops_left--;
	}
	if (w->ops_left == 0)
		return;
	w->ops_left--;
	struct history_op *op = history_invoke(&sim->history, sim->now_us);
	op->client = c->index;
	if (w->final)
		draw_final(sim, op);
	else
		draw_op(sim, c, op);
	client_begin(sim, c, op);
	const struct sim_options *o = &sim->options;
	c->deadline_ms = w->final ? CLOSING_DEADLINE_MS
				  : (uint32_t)rng_between(&sim->rng, o->deadline_min_ms, o->deadline_max_ms);
	client_send(sim, c);
}

/* --- answers --- */

static void client_finish(struct sim *sim, struct sim_client *c, enum history_outcome outcome,
			  enum kv_status status)
{
	history_complete(&sim->history, c->op, sim->now_us, outcome, status);
	uint64_t *const counters[] = {
		[HISTORY_PENDING] = &sim->cover.ops_unanswered, [HISTORY_DONE] = &sim->cover.ops_done,
		[HISTORY_ABSENT] = &sim->cover.ops_absent,      [HISTORY_DOUBT] = &sim->cover.ops_doubt,
		[HISTORY_REFUSED] = &sim->cover.ops_refused,    [HISTORY_FAILED] = &sim->cover.ops_failed,
	};
	++*counters[outcome];
	c->lanes += history_is_write(client_op(sim, c)) && (outcome == HISTORY_DOUBT || outcome == HISTORY_PENDING);
	if (sim->work.final && outcome != HISTORY_DONE && outcome != HISTORY_ABSENT) {
		sim->work.final_failed++;
		sim->work.final_key = sim->history.ops[c->op].key;
	}
	c->busy = false;
	client_think(sim, c);
}

/* Asks another node under the same id and time. A write whose time the client did not fix would be a second write. */
static bool client_retry(struct sim *sim, struct sim_client *c)
{
	struct history_op *op = client_op(sim, c);
	uint32_t pct = history_is_strong(op) ? sim->options.mix.retry_pct : sim->options.retry_pct;
	uint32_t most = WORKLOAD_ATTEMPTS_MAX;
	if (sim->now_us < sim->storm_until_us) {
		pct = pct ? 100 : 0;
		most = WORKLOAD_STORM_ATTEMPTS_MAX;
	}
	if (!history_is_write(op) || !c->t0 || op->attempts >= most || !percent(sim, pct))
		return false;
	uint32_t others = sim->options.node_count - 1;
	op->node = (uint16_t)((op->node + 1 + rng_below(&sim->rng, others)) % sim->options.node_count);
	if (sim->options.membership)
		op->node = sim_node_left(sim, op->node);
	sim->cover.ops_retried++;
	client_send(sim, c);
	return true;
}

static uint64_t content_of(struct sim *sim, const struct history_op *op, const struct msg_result *r)
{
	uint64_t content = value_content(&sim->history, r->type, r->value, op->key);
	if (content == CONTENT_FOREIGN)
		verdict_fail(&sim->verdict, "value", op->key, "#%u saw bytes that no client wrote", op->index);
	return content;
}

static void client_on_get(struct sim *sim, struct sim_client *c, struct history_op *op, const struct msg_result *r)
{
	bool found = r->status == KV_OK;
	op->version = (struct stamp){.hi = r->version.hlc, .lo = r->version.id};
	op->stale_ms = r->staleness_ms;
	if (found) {
		op->value = content_of(sim, op, r);
		op->ttl_ms = r->expires_ms != 0;
	}
	if (history_is_strong(op)) {
		c->saw.known = true;
		c->saw.key = op->key;
		c->saw.version = op->version;
		c->saw.content = op->value;
		c->saw.hash = found ? hash64(r->value) : 0;
		c->chains = true;
	}
}

/* The number an addition, an append or the outcome of one is answered with. */
static void client_on_number(struct sim *sim, struct history_op *op, const struct msg_result *r)
{
	op->has_result = value_number(r->value, &op->result);
	if (!op->has_result)
		verdict_fail(&sim->verdict, "value", op->key, "#%u was answered with something else than a number",
			     op->index);
}

static void client_on_outcome(struct sim *sim, struct history_op *op, const struct msg_result *r)
{
	const struct history_op *about = &sim->history.ops[op->about];
	switch (r->outcome) {
	case OUTCOME_COMMITTED:
		op->told = HISTORY_TOLD_COMMITTED;
		op->version = (struct stamp){.hi = r->version.hlc, .lo = r->version.id};
		if ((about->kind == HISTORY_ADD && about->form != HISTORY_UPDATE_OTHER &&
		     !sim_mix_counts_in_hash(&sim->options.mix, about->key)) ||
		    about->kind == HISTORY_APPEND)
			client_on_number(sim, op, r);
		sim->cover.told_committed++;
		break;
	case OUTCOME_NOT_APPLIED:
		op->told = HISTORY_TOLD_NEVER;
		sim->cover.told_never++;
		break;
	case OUTCOME_EXPIRED:
		op->told = HISTORY_TOLD_EXPIRED;
		sim->cover.told_expired++;
		break;
	case OUTCOME_NONE:
		verdict_fail(&sim->verdict, "value", op->key, "#%u was answered without an outcome", op->index);
		break;
	}
}

static void client_on_session(struct sim *sim, const struct sim_client *c, struct history_op *op,
			      const struct msg_result *r)
{
	struct sim_session *session = &sim->work.sessions[op->session - 1];
	bool is_token =
		session_capacity(sim) == 0 || session_memory_absorb(&session->memory, r->session, c->session_since);
	if (!is_token || !session_take(session, op->key, r->session, &op->token))
		verdict_fail(&sim->verdict, "value", op->key, "#%u was answered with a malformed session token",
			     op->index);

	if (session_capacity(sim) > 0 &&
	    session_memory_absorb(&session->forgetful, r->session, SESSION_SINCE_EVER)) {
		session_memory_forget_all(&session->forgetful);
		check_summary(sim, session, op);
	}
}

static void client_on_success(struct sim *sim, struct sim_client *c, struct history_op *op,
			      const struct msg_result *r)
{
	if (op->session)
		client_on_session(sim, c, op, r);
	if (op->kind == HISTORY_GET)
		client_on_get(sim, c, op, r);
	else if (op->kind == HISTORY_ASK)
		client_on_outcome(sim, op, r);
	else
		op->version = (struct stamp){.hi = r->version.hlc, .lo = r->version.id};
	if (update_is_used(sim, op))
		update_done(sim, op, r);
	else if (op->kind == HISTORY_ADD || op->kind == HISTORY_APPEND)
		client_on_number(sim, op, r);
	if (history_is_strong(op))
		faults_answered(sim);
	bool absent = op->kind == HISTORY_GET && r->status == KV_NOT_FOUND;
	client_finish(sim, c, absent ? HISTORY_ABSENT : HISTORY_DONE, r->status);
}

static bool says(const struct msg_result *r, const char *words)
{
	return r->message.size > 0 && memmem(r->message.data, r->message.size, words, strlen(words));
}

/* A condition did not hold, or something else kept the write from happening for ever: a retry hears only that it did not. */
static void client_on_failure(struct sim *sim, struct sim_client *c, struct history_op *op,
			      const struct msg_result *r)
{
	bool absent = says(r, "absent");
	bool fence = says(r, "fencing token");
	op->fenced_off = fence;
	op->version = (struct stamp){.hi = r->version.hlc, .lo = r->version.id};
	if (stamp_is_none(op->version)) {
		op->has_found = absent;
	} else if (r->value.size > 0) {
		op->has_found = true;
		op->found_ends = r->expires_ms != 0;
		op->found = content_of(sim, op, r);
	}
	bool told = op->has_found || fence || !stamp_is_none(op->version);
	client_finish(sim, c, told ? HISTORY_FAILED : HISTORY_REFUSED, r->status);
}

static void client_on_error(struct sim *sim, struct sim_client *c, const struct msg_result *r)
{
	struct history_op *op = client_op(sim, c);
	c->doubt |= history_is_write(op) && r->in_doubt;
	if (client_retry(sim, c))
		return;
	if (c->doubt && history_is_strong(op))
		c->asks = percent(sim, sim->options.mix.ask_pct);
	client_finish(sim, c, c->doubt ? HISTORY_DOUBT : HISTORY_REFUSED, r->status);
}

/* As libkvclient does with a response. With lag, the reading is as old as if the response had taken that much longer. */
static void client_on_clock(struct sim *sim, struct sim_client *c, const struct msg *m)
{
	uint64_t lag_ms = 0;
	if (m->hlc && sim->options.lag_max_ms && !sim->work.final && rng_chance(&sim->rng, 500000))
		lag_ms = rng_below(&sim->rng, sim->options.lag_max_ms);
	cluster_clock_observe(&c->clock, m->hlc - hlc_from_ms(lag_ms), sim->now_us);
	if (status_class(m->result.status) == STATUS_DONE)
		cluster_clock_observe_version(&c->clock, m->result.version.hlc);
	if (m->result.status == KV_OK && opcode_has(m->opcode, KEY_WRITE))
		cluster_clock_acknowledged(&c->clock, m->result.version.hlc);
	if (m->result.status == KV_CLOCK)
		cluster_clock_correct(&c->clock, m->hlc, sim->now_us);
	struct history *h = &sim->history;
	usec_t age_us = sim->now_us - c->sent_us + lag_ms * USEC_PER_MSEC;
	h->clock_bound_us = MAX(h->clock_bound_us, h->skew_us + age_us);
}

void workload_on_answer(struct sim *sim, struct sim_event *event)
{
	struct sim_client *c = &sim->work.clients[event->client];
	if (!c->busy || event->token != c->turn)
		return;
	struct arena arena = ARENA_INIT(0);
	struct msg m;
	host_decode(buf_slice(&event->bytes), &arena, &m);
	const struct msg_result *r = &m.result;
	struct history_op *op = client_op(sim, c);
	if (m.opcode == OP_SCAN && r->status == KV_OK)
		m.result = scan_result(op, r);
	trace_add(&sim->trace, sim->now_us, TRACE_answer, c->index, op->index, r->status, r->in_doubt);
	client_on_clock(sim, c, &m);
	if (r->status == KV_OK || r->status == KV_NOT_FOUND)
		client_on_success(sim, c, op, r);
	else if (r->status == KV_CONDITION_FAILED && !r->in_doubt)
		client_on_failure(sim, c, op, r);
	else
		client_on_error(sim, c, r);
	arena_release(&arena);
}

/* Never heard of again; another client comes in its place. */
static void client_die(struct sim *sim, struct sim_client *c)
{
	sim->cover.clients_died++;
	c->lives++;
	c->clock = (struct cluster_clock){0};
	c->saw.known = c->chains = c->asks = false;
	client_finish(sim, c, HISTORY_PENDING, KV_OK);
}

void workload_on_client(struct sim *sim, const struct sim_event *event)
{
	struct sim_client *c = &sim->work.clients[event->client];
	if (event->token != c->turn)
		return;
	if (!c->busy) {
		client_next(sim, c);
		return;
	}
	trace_add(&sim->trace, sim->now_us, TRACE_timeout, c->index, c->op, c->dies, 0);
	if (c->dies) {
		client_die(sim, c);
		return;
	}
	c->doubt = true;
	if (client_retry(sim, c))
		return;
	if (history_is_strong(client_op(sim, c)) && history_is_write(client_op(sim, c)))
		c->asks = percent(sim, sim->options.mix.ask_pct);
	client_finish(sim, c, HISTORY_PENDING, KV_OK);
}

/* --- life --- */

void workload_init(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->options.client_count; i++)
		sim->work.clients[i] = (struct sim_client){.index = i};
	for (uint32_t i = 0; i < SESSIONS_MAX && session_capacity(sim) > 0; i++) {
		session_memory_init(&sim->work.sessions[i].memory, session_capacity(sim), session_reserve(sim));
		session_memory_init(&sim->work.sessions[i].forgetful, /* capacity= */ 1, /* reserve_max= */ 0);
	}
}

void workload_release(struct sim *sim)
{
	for (uint32_t i = 0; i < SESSIONS_MAX; i++)
		session_memory_release(&sim->work.sessions[i].memory);
}

void workload_start(struct sim *sim)
{
	sim->work.ops_left = sim->options.op_count;
	for (uint32_t i = 0; i < sim->options.client_count; i++)
		client_think(sim, &sim->work.clients[i]);
}

bool workload_is_done(const struct sim *sim)
{
	for (uint32_t i = 0; i < sim->options.client_count; i++)
		if (sim->work.clients[i].busy)
			return false;
	return sim->work.ops_left == 0;
}

void workload_read_all(struct sim *sim)
{
	KV_ASSERT(workload_is_done(sim));
	sim->work.final = true;
	sim->work.final_next = sim->work.final_failed = 0;
	sim->work.ops_left = sim->options.key_count * sim->options.node_count;
	client_think(sim, &sim->work.clients[0]);
}
