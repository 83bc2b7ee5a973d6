/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/workload/draw.h"

#include "base/hash.h"
#include "tests/sim/layouts/layout.h"
#include "tests/sim/sim.h"
#include "tests/sim/workload/value.h"

/* Pieces of a log are small: it is read and sent as a whole. */
#define PIECE_SIZE_MAX 8u

static bool percent(struct sim *sim, uint32_t pct) { return rng_below(&sim->rng, 100) < pct; }

/** In some runs, half of the TTLs outlast the run. What they leave on disk then does not go by itself. */
static uint64_t draw_ttl_ms(struct sim *sim, uint64_t least_ms, uint64_t most_ms)
{
	enum { LASTING_RUNS_ONE_IN = 4, MINUTE_MS = 60 * 1000, DAY_MS = 24 * 60 * MINUTE_MS };
	uint64_t ttl_ms = rng_between(&sim->rng, least_ms, most_ms);

	bool lasts = hash_u64(sim->options.seed) % LASTING_RUNS_ONE_IN == 0 && ttl_ms % 2 == 0;
	return lasts ? DAY_MS + ttl_ms * MINUTE_MS : ttl_ms;
}

/* --- kinds --- */

static void draw_write(struct sim *sim, struct history_op *op, enum history_kind kind)
{
	const struct sim_options *o = &sim->options;
	op->kind = kind;
	op->ttl_ms = 0;
	op->value = 0;
	if (kind == HISTORY_PUT || kind == HISTORY_APPEND)
		op->value = ++sim->work.values;
	if (kind == HISTORY_PUT) {
		op->size = value_size(op->value, o->value_size_max);
		op->ttl_ms = percent(sim, o->ttl_pct) ? draw_ttl_ms(sim, 100, 5000) : 0;
	} else if (kind == HISTORY_APPEND) {
		op->size = value_size(op->value, PIECE_SIZE_MAX);
	}
}

static void draw_add(struct sim *sim, struct history_op *op)
{
	draw_write(sim, op, HISTORY_ADD);
	op->delta = 1;
	if (sim->options.mix.delta == SIM_DELTA_UNIQUE)
		op->delta = (INT64_C(1) << 32) + (int64_t)++sim->work.values;
	else if (sim->options.mix.delta == SIM_DELTA_SIGNED)
		op->delta = percent(sim, 50) ? (int64_t)rng_between(&sim->rng, 1, 5)
					     : -(int64_t)rng_between(&sim->rng, 1, 5);
}

static void draw_plain(struct sim *sim, struct history_op *op)
{
	const struct sim_options *o = &sim->options;
	op->level = percent(sim, o->strong_pct) ? HISTORY_STRONG : HISTORY_EVENTUAL;
	op->acks = HISTORY_ACKS_DEFAULT;
	if (!history_is_strong(op))
		op->acks = (enum history_acks)rng_between(&sim->rng, HISTORY_ACKS_ONE, HISTORY_ACKS_ALL);
	if (percent(sim, o->get_pct))
		op->kind = HISTORY_GET;
	else if (percent(sim, o->delete_pct))
		draw_write(sim, op, HISTORY_DELETE);
	else
		draw_write(sim, op, HISTORY_PUT);
}

/* --- conditions, fences, levels --- */

/* A condition on what the client's last strong get of the key saw, or on absence and presence. */
static void draw_condition(struct sim *sim, const struct sim_client *c, struct history_op *op)
{
	struct history_condition *when = &op->when;
	bool seen = c->saw.known && c->saw.key == op->key;
	if (seen && percent(sim, 100 - sim->options.mix.presence_pct)) {
		when->has_value = c->saw.content != CONTENT_NONE && percent(sim, 30);
		when->has_version = !when->has_value || percent(sim, 10);
		when->version = c->saw.content == CONTENT_NONE ? (struct stamp){0, 0} : c->saw.version;
		when->value = c->saw.content;
		return;
	}
	when->present = percent(sim, 50);
	when->has_version = !when->present;
}

static void draw_fence(struct sim *sim, struct history_op *op)
{
	uint64_t *highest = &sim->work.fences[op->key];
	uint64_t low = *highest > 2 ? *highest - 2 : 1;
	op->fence = rng_between(&sim->rng, low, *highest + 1);
	*highest = MAX(*highest, op->fence);
}

/* An eventual operation may be one of a session, and an eventual get may have a bound. */
static void draw_level(struct sim *sim, const struct sim_client *c, struct history_op *op)
{
	const struct sim_mix *m = &sim->options.mix;
	if (op->level != HISTORY_EVENTUAL)
		return;
	if (percent(sim, m->session_pct)) {
		op->level = HISTORY_SESSION;
		op->session = 1 + c->index % m->session_count;
	} else if (op->kind == HISTORY_GET && percent(sim, m->bounded_pct)) {
		op->level = HISTORY_BOUNDED;
		op->bound_ms = rng_between(&sim->rng, 1, percent(sim, 50) ? 200 : 5000);
	}
}

/* Drawn from the operation's number: all else stays as the seed has it, also where operations are left out. */
static void draw_sync(const struct sim *sim, struct history_op *op)
{
	const struct sim_options *o = &sim->options;
	uint32_t number = o->op_count - sim->work.ops_left;
	bool may = history_is_write(op) && op->level == HISTORY_EVENTUAL && op->session == 0;
	op->no_sync = may && hash_u64(o->seed ^ hash_u64(number)) % 100 < o->no_sync_pct;
}

/* An eventual get has drawn how many replicas it reads. Most say that with `replies`, the others with `acks`, as nodes do. */
static void draw_replies(const struct sim *sim, struct history_op *op)
{
	const struct sim_options *o = &sim->options;
	uint32_t number = o->op_count - sim->work.ops_left;
	if (op->kind != HISTORY_GET || op->level != HISTORY_EVENTUAL || number % 4 == 0)
		return;

	op->replies = (enum history_replies)op->acks;
	op->acks = HISTORY_ACKS_DEFAULT;
}

/* --- roles --- */

static void draw_get(struct sim *sim, struct history_op *op)
{
	op->kind = HISTORY_GET;
	op->level = percent(sim, MAX(sim->options.strong_pct, 50u)) ? HISTORY_STRONG : HISTORY_EVENTUAL;
}

static void draw_any(struct sim *sim, const struct sim_client *c, struct history_op *op)
{
	const struct sim_mix *m = &sim->options.mix;
	draw_plain(sim, op);
	if (!history_is_strong(op) || !history_is_write(op))
		return;
	if (percent(sim, m->add_pct))
		draw_add(sim, op);
	else if (percent(sim, m->append_pct))
		draw_write(sim, op, HISTORY_APPEND);
	else if (percent(sim, m->condition_pct))
		draw_condition(sim, c, op);
	if (percent(sim, m->fence_pct))
		draw_fence(sim, op);
}

static void draw_cas(struct sim *sim, const struct sim_client *c, struct history_op *op)
{
	op->level = HISTORY_STRONG;
	draw_write(sim, op, percent(sim, sim->options.delete_pct / 2) ? HISTORY_DELETE : HISTORY_PUT);
	draw_condition(sim, c, op);
}

/* Short lives, so that many end while they are being changed. */
static void draw_expiring(struct sim *sim, struct history_op *op)
{
	uint64_t at = rng_below(&sim->rng, 100), ttl_ms = draw_ttl_ms(sim, 20, 2000);
	if (at < 30) {
		op->kind = HISTORY_GET;
		op->judge_ttl = true;
		return;
	}
	op->form = HISTORY_UPDATE;
	if (at < 60) {
		draw_write(sim, op, HISTORY_EXPIRE);
		op->ttl_ms = percent(sim, 65) ? ttl_ms : 0;
		op->when.present = true;
		op->when.ttl = percent(sim, 25);
		op->when.no_ttl = !op->when.ttl && percent(sim, 30);
	} else if (at < 80) {
		draw_write(sim, op, HISTORY_PUT);
		op->keep_ttl = percent(sim, 50);
		op->ttl_ms = !op->keep_ttl && percent(sim, 60) ? ttl_ms : 0;
	} else if (at < 92) {
		draw_add(sim, op);
		op->ttl_ms = ttl_ms;
	} else {
		draw_write(sim, op, HISTORY_DELETE);
		op->when.present = true;
		op->form = percent(sim, 50) ? HISTORY_UPDATE : HISTORY_UPDATE_OTHER;
	}
}

/* Draws nothing in a run without updates, so that its seed keeps its meaning. */
static void draw_form(struct sim *sim, struct history_op *op)
{
	uint32_t pct = sim->options.mix.update_pct;
	if (pct && op->form == HISTORY_PLAIN && history_is_strong(op) && history_is_write(op) && percent(sim, pct))
		op->form = percent(sim, 70) ? HISTORY_UPDATE : HISTORY_UPDATE_OTHER;
}

static void draw_by_role(struct sim *sim, const struct sim_client *c, struct history_op *op)
{
	enum sim_role role = sim->options.mix.roles[op->key];
	op->level = HISTORY_STRONG;
	/* A TTL is only as exact as the clocks, so no value has one where they jump. */
	if (sim->options.mix.expiring_keys & 1u << op->key && !sim->options.jump_every_us) {
		draw_expiring(sim, op);
	} else if (role == SIM_ROLE_ANY) {
		draw_any(sim, c, op);
	} else if (percent(sim, sim->options.get_pct)) {
		draw_get(sim, op);
	} else if (role == SIM_ROLE_COUNTER) {
		draw_add(sim, op);
	} else if (role == SIM_ROLE_LOG) {
		draw_write(sim, op, HISTORY_APPEND);
	} else if (role == SIM_ROLE_CAS) {
		draw_cas(sim, c, op);
	} else {
		draw_write(sim, op, percent(sim, sim->options.delete_pct / 2) ? HISTORY_DELETE : HISTORY_PUT);
		draw_fence(sim, op);
	}
}

/* --- outcomes --- */

/* What became of the last strong write of a client: its own after doubt, anyone's at times, even one still under way. */
static bool draw_ask(struct sim *sim, struct sim_client *c, struct history_op *op)
{
	const struct sim_options *o = &sim->options;
	const struct sim_client *whose = c;
	bool asks = c->asks;
	c->asks = false;
	if (!asks && percent(sim, o->mix.ask_any_pct)) {
		whose = &sim->work.clients[rng_below(&sim->rng, o->client_count)];
		asks = whose->wrote.known;
	}
	if (!asks || !whose->wrote.known)
		return false;
	op->kind = HISTORY_ASK;
	op->level = HISTORY_STRONG;
	op->about = whose->wrote.op;
	op->key = whose->wrote.key;
	return true;
}

/* Clients know the map: they seldom ask a machine that is not part of the cluster. */
static uint16_t draw_node(struct sim *sim)
{
	uint16_t index = (uint16_t)rng_below(&sim->rng, sim->options.node_count);
	if (sim->options.mix.home_pct && percent(sim, sim->options.mix.home_pct))
		index = (uint16_t)(sim->options.seed % sim->options.node_count);
	return sim->options.membership && percent(sim, 95) ? sim_node_left(sim, index) : index;
}

void draw_op(struct sim *sim, struct sim_client *c, struct history_op *op)
{
	const struct sim_options *o = &sim->options;
	op->node = draw_node(sim);
	op->key = (uint32_t)rng_below(&sim->rng, o->key_count);
	if (draw_ask(sim, c, op))
		return;
	if (c->chains && percent(sim, o->mix.chain_pct) && o->mix.roles[c->saw.key] <= SIM_ROLE_ANY) {
		c->chains = false;
		op->key = c->saw.key;
		draw_cas(sim, c, op);
		draw_form(sim, op);
		return;
	}
	c->chains = false;
	draw_by_role(sim, c, op);
	draw_level(sim, c, op);
	draw_sync(sim, op);
	draw_replies(sim, op);
	sim_layout_draw(sim, o->op_count - sim->work.ops_left, op);
	draw_form(sim, op);
}

void draw_final(struct sim *sim, struct history_op *op)
{
	uint32_t next = sim->work.final_next++;
	op->kind = HISTORY_GET;
	op->level = HISTORY_STRONG;
	op->node = sim_node_left(sim, (uint16_t)(next % sim->options.node_count));
	op->key = next / sim->options.node_count;
}
