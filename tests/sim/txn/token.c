/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/txn/token.h"

#include "base/hash.h"
#include "tests/sim/regions/regions.h"
#include "tests/sim/txn/clients.h"
#include "tests/sim/txn/request.h"
#include "tests/sim/workload/value.h"

#define FIRST_TURN (1u << 30) /* movers share the connections of other clients, whose turns stay below this */

enum {
	PLACES_MAX = SIM_TOKEN_PLACES_MAX,
	DEADLINE_MS = 1000,
	PATIENCE_MS = 200, /* beyond it */
	LEASE_MAX_MS = 300,
	TRIES_MAX = 4,
	RID_CLIENT = 7100,
	NUMBER_SIZE = 12,
};

static const char *const key_names[PLACES_MAX] = {"token-0", "token-1", "token-2"};
static const char *const idle_names[] = {"idle-0", "idle-1", "idle-2"}; /* never written */

static void on_timer(struct sim *sim, struct sim_event *event);

static uint32_t index_of(const struct sim_token *t, const struct sim_token_mover *c)
{
	return (uint32_t)(c - t->clients);
}

static void schedule(struct sim_token *t, struct sim_token_mover *c, usec_t in_us)
{
	struct sim_event *event = sim_event_new(SIM_FAULT);
	event->fault = on_timer;
	event->client = index_of(t, c);
	event->token = ++c->turn;
	sim_at(t->sim, event, t->sim->now_us + in_us);
}

static void pause_mover(struct sim_token *t, struct sim_token_mover *c)
{
	c->does = SIM_TOKEN_IDLE;
	schedule(t, c, rng_below(&t->rng, 4 * t->sim->options.think_us + 10 * USEC_PER_MSEC));
}

/* --- requests --- */

static struct txn_step step_on(enum step_kind kind, const char *key)
{
	return (struct txn_step){.kind = kind, .bucket = SIM_TXN_BUCKET, .key = slice_str(key)};
}

/* The first step fails if the token has moved on. The first move instead requires that no key exists. */
static uint32_t fill_move(const struct sim_token *t, const struct sim_token_mover *c, struct txn_step *steps,
			  char numbers[2][NUMBER_SIZE])
{
	KV_ASSERT(t->key_count > 0 && t->key_count <= PLACES_MAX);
	struct txn_step *s = steps;
	snprintf(numbers[0], NUMBER_SIZE, "%u", c->seen);
	snprintf(numbers[1], NUMBER_SIZE, "%u", c->seen + 1);
	for (uint32_t i = 0; c->seen == 0 && i < t->key_count; i++) {
		*s = step_on(STEP_CHECK, key_names[i]);
		s++->has_expected = true;
	}
	if (c->seen > 0) {
		*s = step_on(STEP_UPDATE, key_names[c->seen % t->key_count]);
		s->value = slice_str(numbers[0]);
		s->update = (struct msg_update){
			.action = UPDATE_DELETE, .if_match = true, .match_size = (uint32_t)s->value.size};
		s++;
	}
	s[0] = step_on(STEP_UPDATE, key_names[(c->seen + 1) % t->key_count]);
	s[1] = step_on(STEP_UPDATE, "lease");
	s[0].update.action = s[1].update.action = UPDATE_SET;
	s[0].value = s[1].value = slice_str(numbers[1]);
	s[0].has_expected = true;
	s[1].ttl_ms = c->ttl_ms;
	return (uint32_t)(s + 2 - steps);
}

/** Appends enough checks for the move to take early locks. With three places, the third has to be empty. */
static uint32_t fill_checks(const struct sim_token *t, const struct sim_token_mover *c, struct txn_step *steps)
{
	for (uint32_t i = 0; i < ARRAY_SIZE(idle_names); i++) {
		bool is_place = i == 0 && t->key_count == PLACES_MAX;
		steps[i] = step_on(STEP_CHECK, is_place ? key_names[(c->seen + 2) % PLACES_MAX] : idle_names[i]);
		steps[i].has_expected = true;
	}
	return ARRAY_SIZE(idle_names);
}

static uint32_t fill_read_all(const struct sim_token *t, struct txn_step *steps)
{
	KV_ASSERT(t->key_count <= PLACES_MAX);
	for (uint32_t i = 0; i < t->key_count; i++)
		steps[i] = step_on(STEP_READ, key_names[i]);
	steps[t->key_count] = step_on(STEP_READ, "lease");
	return t->key_count + 1;
}

static uint16_t any_node(struct sim_token *t)
{
	return sim_node_left(t->sim, (uint16_t)rng_below(&t->rng, t->sim->options.node_count));
}

static void send_attempt(struct sim_token *t, struct sim_token_mover *c)
{
	struct txn_step steps[PLACES_MAX + 2 + ARRAY_SIZE(idle_names)];
	char numbers[2][NUMBER_SIZE];
	usec_t distance_us = sim_regions_span_us(&t->sim->options) * 2 * DEADLINE_TRIPS;
	uint32_t deadline_ms = DEADLINE_MS + (uint32_t)(distance_us / USEC_PER_MSEC);
	schedule(t, c, (deadline_ms + PATIENCE_MS) * USEC_PER_MSEC);
	struct msg m = {.opcode = OP_TXN, .id = c->turn, .request.deadline_ms = deadline_ms};
	struct msg_request *r = &m.request;
	if (c->does == SIM_TOKEN_READ_ONE) {
		m.opcode = OP_GET;
		r->bucket = SIM_TXN_BUCKET;
		r->key = slice_str(key_names[c->key]);
		r->level = LEVEL_STRONG;
	} else {
		r->txn.steps = steps;
		r->txn.count =
			c->does == SIM_TOKEN_MOVE ? fill_move(t, c, steps, numbers) : fill_read_all(t, steps);
		r->range.keys_only = c->does == SIM_TOKEN_MOVE && c->seen > 0 && c->seq % 2 == 0;
		if (r->range.keys_only)
			r->txn.count += fill_checks(t, c, steps + r->txn.count);
		r->rid = (struct request_id){.client = RID_CLIENT + index_of(t, c), .seq = c->seq};
		r->t0 = c->t0;
		r->attempt = c->doubt ? c->attempts : 0;
	}
	c->attempts++;
	sim_send(t->sim, sim_client_end(t->sim, index_of(t, c)), any_node(t), &m, c->turn);
}

static void begin(struct sim_token *t, struct sim_token_mover *c)
{
	struct sim *sim = t->sim;
	uint64_t draw = t->mode == SIM_TOKEN_CLOSE ? 0 : rng_below(&t->rng, 5);
	if (c->closed || (t->mode == SIM_TOKEN_WORK && c->seq >= sim->options.op_count) ||
	    (t->mode == SIM_TOKEN_WORK && t->seen >= SIM_TOKEN_MOVES_MAX))
		return;
	if (!cluster_clock_is_set(&c->clock))
		cluster_clock_observe(&c->clock,
				      hlc_from_ms(sim_node_now(&sim->nodes[any_node(t)]).wall_us / USEC_PER_MSEC),
				      sim->now_us);
	c->does = draw < 2 ? SIM_TOKEN_READ_ALL : draw < 4 ? SIM_TOKEN_MOVE : SIM_TOKEN_READ_ONE;
	c->seen = t->seen;
	c->expired = t->expired;
	c->key = (uint32_t)rng_below(&t->rng, t->key_count);
	c->ttl_ms = (uint32_t)rng_between(&t->rng, 1, LEASE_MAX_MS);
	c->attempts = 0;
	c->doubt = false;
	c->seq++;
	c->t0 = cluster_clock_issue(&c->clock, sim->now_us);
	t->movers[c->seen + 1] += c->does == SIM_TOKEN_MOVE;
	send_attempt(t, c);
}

/* --- judging --- */

#define FAIL(t, ...) verdict_fail(&(t)->sim->verdict, "token", UINT32_MAX, __VA_ARGS__)

/* A response proves that the token has reached NUMBER. */
static void prove(struct sim_token *t, uint32_t number)
{
	if (number > SIM_TOKEN_MOVES_MAX + 1 || t->movers[number] == 0)
		FAIL(t, "the token has reached %u, but every move there was refused", number);
	else
		t->seen = MAX(t->seen, number);
}

static uint32_t saw_token(struct sim_token *t, const struct sim_token_mover *c, uint32_t key, struct slice value)
{
	int64_t number = 0;
	if (!value_number(value, &number) || number < MAX(c->seen, 1u) || number % t->key_count != key)
		FAIL(t, "token-%u holds \"%.*s\" after the token had reached %u", key, (int)value.size,
		     (const char *)value.data, c->seen);
	else
		prove(t, (uint32_t)number);
	return (uint32_t)number;
}

static void judge_read_one(struct sim_token *t, const struct sim_token_mover *c, const struct msg_result *r)
{
	if (r->status == KV_OK)
		saw_token(t, c, c->key, r->value);
	else if (c->seen > 0 && c->seen % t->key_count == c->key)
		prove(t, c->seen + 1);
}

static void judge_read_all(struct sim_token *t, const struct sim_token_mover *c, const struct msg_txn_result *r)
{
	uint32_t count = 0, number = 0;
	int64_t leased = 0;
	if (r->count != t->key_count + 1) {
		FAIL(t, "a read of all keys has %u results", r->count);
		return;
	}
	for (uint32_t i = 0; i < t->key_count; i++) {
		if (r->results[i].status != KV_OK)
			continue;
		number = saw_token(t, c, i, r->results[i].value);
		count++;
	}
	const struct step_result *lease = &r->results[t->key_count];
	if (count > 1 || (count == 0 && c->seen > 0))
		FAIL(t, "%u tokens exist after the token had reached %u", count, c->seen);
	else if (lease->status != KV_OK)
		t->expired = MAX(t->expired, number);
	else if (!value_number(lease->value, &leased) || leased != number)
		FAIL(t, "the token is at %u, but the lease at %d", number, (int)leased);
	else if (number <= c->expired)
		FAIL(t, "the lease of %u is back after it had expired", number);
}

static void judge_move(struct sim_token *t, const struct sim_token_mover *c, const struct msg_result *r)
{
	uint32_t to = c->seen + 1;
	if (r->status == KV_OK) {
		if (t->won[to])
			FAIL(t, "two moves to %u have succeeded", to);
		t->won[to] = true;
		prove(t, to);
		return;
	}
	t->movers[to]--;
	if (c->seen > 0 && r->txn.failed > 1)
		FAIL(t, "the token is at %u, but the next key exists too", c->seen);
	else if (r->txn.failed > 0 || t->seen >= to) /* so another move has got there */
		prove(t, to);
}

/* --- responses --- */

static void on_error(struct sim_token *t, struct sim_token_mover *c, bool in_doubt)
{
	c->doubt |= in_doubt;
	if (c->does == SIM_TOKEN_MOVE && c->attempts < TRIES_MAX) {
		send_attempt(t, c);
		return;
	}
	if (c->does == SIM_TOKEN_MOVE && !c->doubt)
		judge_move(t, c, &(struct msg_result){.status = KV_UNAVAILABLE});
	pause_mover(t, c);
}

bool sim_token_on_answer(struct sim_token *t, const struct sim_event *event, const struct msg *m)
{
	if (event->token < FIRST_TURN)
		return false;
	KV_ASSERT(event->client < SIM_TOKEN_MOVERS);
	struct sim_token_mover *c = &t->clients[event->client];
	const struct msg_result *r = &m->result;
	if (event->token != c->turn)
		return true;
	cluster_clock_observe(&c->clock, m->hlc, t->sim->now_us);
	if (r->status == KV_CLOCK)
		cluster_clock_correct(&c->clock, m->hlc, t->sim->now_us);
	if (r->status == KV_INVALID || r->status == KV_UNSUPPORTED || r->status == KV_TOO_LARGE)
		FAIL(t, "a request was rejected: %.*s", (int)r->message.size, (const char *)r->message.data);
	if (r->in_doubt || (status_class(r->status) != STATUS_DONE && r->status != KV_CONDITION_FAILED)) {
		on_error(t, c, r->in_doubt);
		return true;
	}
	if (c->does == SIM_TOKEN_MOVE)
		judge_move(t, c, r);
	else if (c->does == SIM_TOKEN_READ_ALL)
		judge_read_all(t, c, &r->txn);
	else
		judge_read_one(t, c, r);
	c->closed = t->mode == SIM_TOKEN_CLOSE;
	pause_mover(t, c);
	return true;
}

static void on_timer(struct sim *sim, struct sim_event *event)
{
	struct sim_txn_clients *all = sim->on_answer_arg;
	struct sim_token_mover *c = all ? &all->token.clients[event->client] : NULL;
	if (!c || event->token != c->turn)
		return;
	if (c->does == SIM_TOKEN_IDLE)
		begin(&all->token, c);
	else
		on_error(&all->token, c, /* in_doubt= */ true);
}

/* --- life --- */

void sim_token_init(struct sim_token *t, struct sim *sim)
{
	*t = (struct sim_token){.sim = sim};
	rng_init(&t->rng, hash_u64(sim->options.seed + RID_CLIENT));
	if (rng_below(&t->rng, 2) == 0 && sim->options.client_count >= SIM_TOKEN_MOVERS)
		t->key_count = (uint32_t)rng_between(&t->rng, 2, PLACES_MAX);
	for (uint32_t i = 0; i < SIM_TOKEN_MOVERS; i++)
		t->clients[i].turn = FIRST_TURN;
}

void sim_token_set_mode(struct sim_token *t, enum sim_token_mode mode)
{
	t->mode = t->key_count > 0 ? mode : SIM_TOKEN_REST;
	for (struct sim_token_mover *c = t->clients; c < t->clients + SIM_TOKEN_MOVERS; c++) {
		c->turn++;
		c->closed = false;
		c->clock = (struct cluster_clock){0};
		if (t->mode != SIM_TOKEN_REST)
			pause_mover(t, c);
	}
}

uint32_t sim_token_place_of(struct slice key)
{
	uint32_t place = 0;
	while (place < PLACES_MAX && !slice_equal(key, slice_str(key_names[place])))
		place++;
	return place;
}

bool sim_token_is_done(const struct sim_token *t)
{
	for (uint32_t i = 0; t->mode == SIM_TOKEN_CLOSE && i < SIM_TOKEN_MOVERS; i++)
		if (!t->clients[i].closed)
			return false;
	return true;
}
