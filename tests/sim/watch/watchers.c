/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/watch/watchers.h"

#include "replication/model/version.h"
#include "tests/sim/regions/regions.h"
#include "tests/sim/sim.h"
#include "tests/sim/workload/value.h"
#include "verify/check_watch.h"

#define STALL_MAX_US    (4 * USEC_PER_SEC)
#define QUIET_US        (3 * USEC_PER_SEC) /* longer than a lost message delays a note */
#define CATCH_UP_MAX_US (60 * USEC_PER_SEC)
#define EXPIRY_SLACK_MS 2000u /* clocks differ */

uint64_t sim_watchers_age_ms(const struct sim_options *o)
{
	uint64_t draw = hash_u64(o->seed + 6);
	return o->watches && draw % 3 == 0 ? 200 + (draw >> 8) % 2000 : 0;
}

static void on_timer(struct sim *sim, struct sim_event *event);

static void set_timer(struct sim *sim, struct sim_watcher *w, usec_t us, bool polling)
{
	struct sim_event *event = sim_event_new(SIM_FAULT);
	event->fault = on_timer;
	event->a = w->log.id;
	event->b = ++w->turn;
	w->polling = polling;
	sim_at(sim, event, sim->now_us + us);
}

static void change_node(struct sim *sim, struct sim_watcher *w)
{
	w->node = (uint16_t)rng_below(&sim->watchers.rng, sim->options.node_count);
}

/** The end of a poll drops its reads. One takes three round trips if it goes to a distant replica, which copies the record. */
static uint32_t calm_poll_ms(const struct sim *sim)
{
	return 1000 + (uint32_t)(3 * sim_regions_span_us(&sim->options) / USEC_PER_MSEC);
}

static void send_poll(struct sim *sim, struct sim_watcher *w)
{
	struct rng *rng = &sim->watchers.rng;
	struct msg m = {.opcode = w->waits ? OP_WAIT : OP_WATCH, .id = w->turn + 1, .request = w->request};
	m.request.deadline_ms = sim->healed ? calm_poll_ms(sim) : (uint32_t)rng_between(rng, 20, 2000);
	if (w->waits) {
		m.request.key = slice_str(w->prefix);
	} else {
		m.request.prefix = slice_str(w->prefix);
		m.request.cursor = buf_slice(&w->cursor);
	}
	w->node = sim_node_left(sim, w->node);
	w->asked_us = sim->now_us;
	watch_log_poll(&w->log, &sim->history);
	set_timer(sim, w, (m.request.deadline_ms + 300) * USEC_PER_MSEC, /* polling= */ true);
	sim_send(sim, sim_client_end(sim, 0), w->node, &m, UINT64_C(1) << 44 | (uint64_t)w->log.id << 32 | w->turn);
}

static void on_timer(struct sim *sim, struct sim_event *event)
{
	struct sim_watcher *w = &sim->watchers.all[event->a];
	if (event->b != w->turn)
		return;
	if (w->polling && rng_chance(&sim->watchers.rng, 500000))
		change_node(sim, w);
	if (w->polling)
		w->quiet_since_us = sim->now_us;
	send_poll(sim, w);
}

static void start_watcher(struct sim *sim, uint32_t id)
{
	struct rng *rng = &sim->watchers.rng;
	struct sim_watcher *w = &sim->watchers.all[id];
	uint64_t kind = rng_below(rng, 8);
	w->key = (uint32_t)rng_below(rng, sim->options.key_count);
	w->waits = kind == 0;
	w->hops = rng_chance(rng, 300000);
	w->stall_ppm = rng_chance(rng, 500000) ? 30000 : 0;
	w->request.watch = (struct msg_watch){
		.id = rng_next(rng) | 1, .one_key = kind == 1, .initial = !w->waits && rng_chance(rng, 500000)};
	w->request.limit = rng_chance(rng, 500000) ? (uint32_t)rng_between(rng, 1, 3) : 0;
	value_key(kind <= 2 ? w->key : 0, w->prefix);
	if (kind > 2)
		w->prefix[kind == 3 ? 0 : strlen("key-")] = '\0';
	watch_log_init(&w->log, &sim->history, id, w->request.watch.initial);
	for (uint32_t key = 0; key < sim->options.key_count; key++) {
		char text[16];
		value_key(key, text);
		if (kind <= 1 ? key == w->key : strncmp(text, w->prefix, strlen(w->prefix)) == 0)
			watch_log_cover(&w->log, key);
	}
	change_node(sim, w);
	set_timer(sim, w, rng_chance(rng, 500000) ? 0 : rng_below(rng, STALL_MAX_US), /* polling= */ false);
}

void sim_watchers_start(struct sim *sim)
{
	struct sim_watchers *s = &sim->watchers;
	if (!sim->options.watches)
		return;
	rng_init(&s->rng, hash_u64(sim->options.seed + 7));
	s->count = (uint32_t)rng_between(&s->rng, 1, SIM_WATCHERS_MAX);
	for (uint32_t i = 0; i < s->count; i++)
		start_watcher(sim, i);
}

void sim_watchers_stop(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->watchers.count; i++)
		sim->watchers.all[i].turn++;
}

void sim_watchers_release(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->watchers.count; i++) {
		watch_log_release(&sim->watchers.all[i].log);
		buf_release(&sim->watchers.all[i].cursor);
		buf_release(&sim->watchers.all[i].saved);
	}
}

/* ---- answers ---- */

static void take_event(struct sim *sim, struct sim_watcher *w, const struct scan_item *item)
{
	struct watch_log_event e = {.version = {item->org.hlc, item->org.id}};
	if (!watch_event_has_key(item->event)) {
		e.type = item->event == WATCH_RESYNC ? WATCH_LOG_RESYNC : WATCH_LOG_SYNCED;
		if (e.type == WATCH_LOG_RESYNC)
			memset(w->expires_ms, 0, sizeof w->expires_ms);
		watch_log_add(&w->log, &sim->history, e);
		return;
	}
	char text[16];
	while (e.key < sim->options.key_count && !slice_equal(value_key(e.key, text), item->key))
		e.key++;
	if (e.key == sim->options.key_count) {
		verdict_fail(&sim->verdict, "watch", UINT32_MAX, "watcher %u got a key of another bucket",
			     w->log.id);
		return;
	}
	e.type = item->event == WATCH_PUT ? WATCH_LOG_PUT : WATCH_LOG_DELETE;
	if (e.type == WATCH_LOG_PUT)
		e.content = value_content(&sim->history, item->type, item->value, e.key);
	w->expires_ms[e.key] = item->expires_ms;
	watch_log_add(&w->log, &sim->history, e);
}

/** Returns whether the result was news. */
static bool take_wait(struct sim *sim, struct sim_watcher *w, const struct msg_result *r)
{
	bool first = w->log.count == 0;
	bool absent = !first && w->log.events[w->log.count - 1].type == WATCH_LOG_DELETE;
	if (!first && (r->status == KV_NOT_FOUND ? absent : version_equal(r->version, w->request.expected)))
		return false;
	/* An absent key has nothing to report at first. */
	if (first && r->status == KV_NOT_FOUND)
		return false;
	w->request.expected = r->status == KV_OK ? r->version : VERSION_NONE;
	take_event(sim, w,
		   &(struct scan_item){.event = r->status == KV_OK ? WATCH_PUT : WATCH_DELETE,
				       .key = slice_str(w->prefix),
				       .value = r->value,
				       .type = r->type,
				       .org = r->version,
				       .expires_ms = r->expires_ms});
	return true;
}

static void set_bytes(struct buf *to, struct slice bytes)
{
	buf_clear(to);
	buf_append_slice(to, bytes);
}

static bool take_page(struct sim *sim, struct sim_watcher *w, const struct msg_result *r)
{
	struct rng *rng = &sim->watchers.rng;
	watch_log_establish(&w->log, &sim->history, sim->now_us);
	for (uint32_t i = 0; i < r->item_count; i++)
		take_event(sim, w, &r->items[i]);
	set_bytes(&w->cursor, r->cursor);
	if (w->saved.size == 0 || rng_chance(rng, 100000)) {
		set_bytes(&w->saved, r->cursor);
		w->saved_count = w->log.count;
	} else if (!sim->healed && rng_chance(rng, 20000)) {
		set_bytes(&w->cursor, buf_slice(&w->saved));
		watch_log_rewind(&w->log, w->saved_count);
		w->saved_count = w->log.count;
		w->request.watch.id = rng_next(rng) | 1;
		memset(w->expires_ms, 0, sizeof w->expires_ms);
	}
	return r->item_count > 0;
}

void sim_watchers_on_answer(struct sim *sim, uint64_t token, const struct msg *m)
{
	struct rng *rng = &sim->watchers.rng;
	struct sim_watcher *w = &sim->watchers.all[token >> 32 & 0xFF];
	const struct msg_result *r = &m->result;
	/* Now and then it gives a poll up just as the answer comes. */
	if ((uint32_t)token != w->turn || (!sim->healed && rng_chance(rng, 20000)))
		return;
	bool known = r->status == KV_OK || (w->waits && r->status == KV_NOT_FOUND);
	if (!known && r->status != KV_NOT_READY && r->status != KV_UNAVAILABLE && r->status != KV_OVERLOADED)
		verdict_fail(&sim->verdict, "watch", UINT32_MAX, "watcher %u was refused: %s, %.*s", w->log.id,
			     status_name(r->status), (int)r->message.size, (const char *)r->message.data);
	if (!known || (w->waits ? take_wait(sim, w, r) : take_page(sim, w, r)))
		w->quiet_since_us = sim->now_us;
	else
		w->quiet_until_us = w->asked_us;
	/* A wait that has seen a value owes every later change. */
	if (w->waits && w->log.count > 0)
		watch_log_establish(&w->log, &sim->history, sim->now_us);
	bool hops = w->hops && r->item_count > 0 && rng_chance(rng, 500000);
	if (!known || hops || (!sim->healed && rng_chance(rng, 30000)))
		change_node(sim, w);
	usec_t pause_us = known ? rng_below(rng, 2 * USEC_PER_MSEC) : 100 * USEC_PER_MSEC;
	if (!sim->healed && rng_chance(rng, w->stall_ppm))
		pause_us = rng_below(rng, STALL_MAX_US);
	set_timer(sim, w, pause_us, /* polling= */ false);
}

/* ---- the end ---- */

/** A key that some watcher believes to have a value whose TTL has ended or is about to; UINT32_MAX if none. */
static uint32_t overdue_key(const struct sim *sim)
{
	uint64_t now_ms = sim_node_now(&sim->nodes[0]).wall_us / USEC_PER_MSEC;
	for (uint32_t i = 0; i < sim->watchers.count; i++) {
		for (uint32_t key = 0; key < sim->options.key_count; key++) {
			uint64_t expires_ms = sim->watchers.all[i].expires_ms[key];
			if (expires_ms != 0 && expires_ms < now_ms + EXPIRY_SLACK_MS)
				return key;
		}
	}
	return UINT32_MAX;
}

static bool none_is_overdue(const struct sim *sim) { return overdue_key(sim) == UINT32_MAX; }

void sim_watchers_await_expiry(struct sim *sim)
{
	if (!none_is_overdue(sim) && !sim_until(sim, none_is_overdue, CATCH_UP_MAX_US))
		verdict_fail(&sim->verdict, "watch", overdue_key(sim),
			     "a watcher never heard that the value expired");
}

static bool have_caught_up(const struct sim *sim)
{
	for (uint32_t i = 0; i < sim->watchers.count; i++) {
		const struct sim_watcher *w = &sim->watchers.all[i];
		if (w->quiet_until_us < MAX(w->quiet_since_us, sim->watchers.closed_us) + QUIET_US)
			return false;
	}
	return true;
}

void sim_watchers_finish(struct sim *sim)
{
	struct sim_watchers *s = &sim->watchers;
	if (s->count == 0)
		return;
	s->closed_us = sim->now_us;
	if (!sim_until(sim, have_caught_up, CATCH_UP_MAX_US))
		verdict_fail(&sim->verdict, "liveness", UINT32_MAX, "a watcher does not come to rest");
	for (uint32_t i = 0; i < s->count && !sim->verdict.violated; i++) {
		watch_log_finish(&s->all[i].log);
		check_watch(&sim->history, &s->all[i].log, &sim->verdict);
	}
}

void sim_watchers_print(const struct sim *sim, uint32_t key, struct buf *out)
{
	for (uint32_t i = 0; i < sim->watchers.count; i++) {
		buf_printf(out, "watcher %u%s:\n", i, sim->watchers.all[i].waits ? ", by WAIT" : "");
		watch_log_print(&sim->watchers.all[i].log, key, out);
	}
}
