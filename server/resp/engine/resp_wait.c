/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/engine/resp_wait.h"

#include "base/mutant.h"
#include "proto/retry.h"
#include "replication/model/version.h"
#include "server/resp/engine/resp_claims.h"
#include "server/resp/engine/resp_group.h"
#include "server/resp/engine/resp_request.h"

#define RESP_WAIT_PAUSE_US     (100 * USEC_PER_MSEC) /* after a WAIT has failed */
#define RESP_WAIT_BLIND_US     (2 * USEC_PER_SEC) /* when WAITs fail for this long, the waiters try for themselves */
#define RESP_WAIT_LOSSES       2u                 /* lost races after which a waiter claims the next turn */
#define RESP_HEAD_START_US     (20 * USEC_PER_MSEC) /* others give that waiter this time, plus some round trips */
#define RESP_HEAD_START_LAPSES 4u                   /* times that an unused head start is doubled */

struct wait_place {
	struct ilink link;
	struct wait_line *line;
	struct resp_waiter *waiter;
	struct version seen; /* an attempt began after the key had this */
};

/** It outlives its waiters until its WAIT returns, so that the next one can use that. */
struct wait_line {
	struct hmap_node node;
	struct resp_engine *engine;
	uint32_t bucket;
	struct slice key;             /* its bytes follow the struct */
	uint64_t group;               /* of its waiters */
	struct ilist takers, readers; /* of places, oldest first */
	struct resp_request *poll;
	usec_t failing_us; /* since when polls have failed; 0 if the last did not */
	struct resp_timer timer;

	struct version polled;  /* of the last response, which may be that of a deletion */
	struct version version; /* of the key's value; none if it is absent, except for a group */
	enum value_type type;
	struct version drained; /* a taker found nothing after the key had this */
	uint32_t awake, credit; /* takers that it has woken, and how many it may */
	usec_t yields_us;       /* the end of another shard's head start; 0: none has begun */
	uint32_t lapses;        /* head starts in a row that were too short; each doubles the next */
	uint64_t owner;         /* of its claim */
	const struct resp_waiter *claimer;
};

static struct wait_place *next_place(const struct ilist *list, const struct wait_place *after)
{
	struct ilink *link = after ? ilist_next(list, &after->link) : ilist_first(list);
	return link ? container_of(link, struct wait_place, link) : NULL;
}

/* ---- Waking ---- */

static void wake(struct wait_place *place)
{
	struct resp_waiter *w = place->waiter;
	KV_ASSERT(!w->is_awake);
	w->is_awake = true;
	w->waker = place;
	place->seen = place->line->version;
	place->line->awake += w->takes;
	resp_timer_set(w->engine, &w->timer, 0);
}

/** One that has not tried yet has to learn of a wrong type. */
static bool has_news(const struct wait_place *place)
{
	const struct resp_waiter *w = place->waiter;
	return !w->is_awake && version_less(place->seen, place->line->version) &&
	       (w->type == place->line->type || !w->has_tried || w->group != 0);
}

/** True, with the timer set, while an older taker elsewhere has its head start over W. */
static bool yields(struct wait_line *line, const struct resp_waiter *w)
{
	struct resp_engine *e = line->engine;
	if (!resp_claims_has_turn(e, line->node.hash, w->since, line->owner)) {
		line->lapses = 0;
		return false;
	}
	usec_t now_us = resp_engine_now_us(e);
	if (line->yields_us == 0)
		line->yields_us = now_us + (RESP_HEAD_START_US << line->lapses) +
				  RESP_CLAIM_ATTEMPTS * node_core_span_us(e->core);
	if (now_us < line->yields_us)
		resp_timer_set(e, &line->timer, now_us + RESP_POLL_US);
	return now_us < line->yields_us;
}

static void wake_takers(struct resp_timer *timer)
{
	struct wait_line *line = container_of(timer, struct wait_line, timer);
	if (!version_less(line->drained, line->version)) {
		if (line->yields_us != 0 && resp_engine_now_us(line->engine) >= line->yields_us)
			line->lapses = MIN(line->lapses + 1, RESP_HEAD_START_LAPSES);
		line->yields_us = 0;
		line->credit = 1;
		return;
	}
	for (struct wait_place *p = NULL; line->awake < line->credit && (p = next_place(&line->takers, p));) {
		if (has_news(p) && yields(line, p->waiter))
			return;
		if (has_news(p))
			wake(p);
	}
}

/** With IS_FORCED they all try, and so learn what is wrong. */
static void wake_all(struct ilist *places, bool is_forced)
{
	for (struct wait_place *p = NULL; (p = next_place(places, p));) {
		if (is_forced ? !p->waiter->is_awake : has_news(p))
			wake(p);
	}
}

/* ---- Lines ---- */

/** With NULL it ends the claim. */
static void claim_turn(struct wait_line *line, const struct resp_waiter *w)
{
	line->claimer = w;
	resp_claims_announce_turn(line->engine, line->owner, line->bucket, line->key, w ? w->since : 0);
}

static void count_loss(struct wait_line *line, struct resp_waiter *w)
{
	if (++w->losses >= RESP_WAIT_LOSSES && !line->claimer && line->group == 0)
		claim_turn(line, w);
}

static void line_free(struct wait_line *line)
{
	KV_ASSERT(ilist_is_empty(&line->takers) && ilist_is_empty(&line->readers) && line->awake == 0);
	resp_request_cancel(line->poll);
	resp_timer_set(line->engine, &line->timer, USEC_NEVER);
	hmap_remove(&line->engine->waits, &line->node);
	budget_give(line->engine->budget, sizeof *line + sizeof(struct resp_request) + line->key.size);
	free(line);
}

void resp_wait_free_all(struct resp_engine *e)
{
	for (struct hmap_node *node = hmap_first(&e->waits), *next; node; node = next) {
		next = hmap_next(&e->waits, node);
		line_free(container_of(node, struct wait_line, node));
	}
	hmap_release(&e->waits);
}

static bool build_poll(struct resp_request *r, struct msg *m)
{
	const struct wait_line *line = r->owner;
	m->request = (struct msg_request){.bucket = line->bucket,
					  .key = line->key,
					  .has_expected = true,
					  .expected = line->polled,
					  .deadline_ms = RESP_WAIT_PARK_MS,
					  .range.keys_only = true};
	return true;
}

static void start_poll(struct wait_line *line);

static void take_failure(struct wait_line *line, enum kv_status status)
{
	usec_t now_us = resp_engine_now_us(line->engine);
	bool passes = status == KV_DEADLINE || retry_answer(RETRY_READ, status, /* in_doubt= */ false);
	line->failing_us = line->failing_us != 0 ? line->failing_us : now_us;
	resp_request_postpone(line->poll, RESP_WAIT_PAUSE_US);
	if (passes && now_us - line->failing_us < RESP_WAIT_BLIND_US)
		return;
	line->failing_us = now_us;
	wake_all(&line->takers, /* is_forced= */ true);
	wake_all(&line->readers, /* is_forced= */ true);
}

static void on_poll(struct resp_request *r, const struct msg *reply)
{
	struct wait_line *line = r->owner;
	const struct msg_result *result = &reply->result;
	line->poll = NULL;
	if (ilist_is_empty(&line->takers) && ilist_is_empty(&line->readers)) {
		line_free(line);
		return;
	}
	start_poll(line);
	if (status_class(result->status) != STATUS_DONE) {
		take_failure(line, result->status);
		return;
	}
	line->failing_us = 0;
	/* An item that came and went unseen wakes nobody, but the oldest taker has lost it. */
	if (result->status == KV_NOT_FOUND && version_is_none(line->version) && line->polled.hlc != 0 &&
	    version_less(line->polled, result->version) && !ilist_is_empty(&line->takers))
		count_loss(line, next_place(&line->takers, NULL)->waiter);
	line->polled = result->version;
	line->version = result->status == KV_OK || line->group != 0 ? result->version : (struct version){0};
	line->type = result->type;
	if (line->claimer)
		claim_turn(line, line->claimer);
	if (line->group != 0 && result->status == KV_NOT_FOUND) /* an expiry makes no new version */
		wake_all(&line->takers, /* is_forced= */ true);
	wake_all(&line->readers, /* is_forced= */ false);
	wake_takers(&line->timer);
}

static void start_poll(struct wait_line *line)
{
	static const struct resp_request_events events = {.build = build_poll, .done = on_poll};
	line->poll = resp_request_start(line->engine, OP_WAIT, &events, line);
	line->poll->retries = RETRIES_NONE;
}

static struct wait_line *find_line(struct resp_engine *e, const struct txn_step *step, uint64_t group)
{
	for (struct hmap_node *node = hmap_first_same(&e->waits, resp_key_hash(step->bucket, step->key)); node;
	     node = hmap_next_same(node)) {
		struct wait_line *line = container_of(node, struct wait_line, node);
		if (line->bucket == step->bucket && line->group == group && slice_equal(line->key, step->key))
			return line;
	}
	return NULL;
}

static struct wait_line *line_of(struct resp_engine *e, const struct txn_step *step, uint64_t group)
{
	struct wait_line *line = find_line(e, step, group);
	if (line)
		return line;
	line = xmalloc(sizeof *line + step->key.size);
	*line = (struct wait_line){
		.engine = e,
		.bucket = step->bucket,
		.key = slice_of(memcpy(line + 1, step->key.data, step->key.size), step->key.size),
		.group = group,
		.timer.run = wake_takers,
		.polled.id = 1, /* with none, a WAIT ignores deletions */
		.credit = 1,
		.owner = rng_next(&e->rng) | 1};
	budget_take_always(e->budget, sizeof *line + sizeof(struct resp_request) + line->key.size);
	ilist_init(&line->takers);
	ilist_init(&line->readers);
	hmap_add(&e->waits, &line->node, resp_key_hash(step->bucket, step->key));
	start_poll(line);
	return line;
}

/* ---- Waiters ---- */

static void on_timer(struct resp_timer *timer)
{
	struct resp_waiter *w = container_of(timer, struct resp_waiter, timer);
	w->is_awake |= !w->has_tried;
	(w->is_awake ? w->events->attempt : w->events->expired)(w);
}

static void join_lines(struct resp_waiter *w)
{
	w->places = xcalloc(w->key_count, sizeof *w->places);
	for (uint32_t i = 0; i < w->key_count; i++) {
		const struct txn_step step = w->op->events->step(w->op, i);
		struct wait_line *line = line_of(w->engine, &step, w->group);
		w->places[i] = (struct wait_place){.line = line, .waiter = w};
		ilist_push_back(w->takes ? &line->takers : &line->readers, &w->places[i].link);
	}
}

/** Its keys may have changed while it was awake. */
static void fall_asleep(struct resp_waiter *w)
{
	w->is_awake = false;
	resp_timer_set(w->engine, &w->timer, w->deadline_us);
	if (!w->places)
		join_lines(w);
	for (struct wait_place *p = w->places; p != w->places + w->key_count; p++) {
		if (w->takes)
			resp_timer_set(w->engine, &p->line->timer, 0);
		else if (has_news(p) && resp_engine_now_us(w->engine) < w->deadline_us)
			wake(p);
	}
}

bool resp_wait_begin(struct resp_engine *e, struct resp_waiter *w)
{
	KV_ASSERT(w->key_count > 0 && w->key_count <= w->op->step_count && w->deadline_us != 0);
	w->engine = e;
	w->timer.run = on_timer;
	w->since = e->host->clock(e);
	w->is_awake = true;
	bool may_queue = w->takes && (w->group == 0 || w->key_count == 1); /* another key may lack the group */
	for (uint32_t i = 0; may_queue && i < w->key_count; i++) {
		const struct txn_step step = w->op->events->step(w->op, i);
		const struct wait_line *line = find_line(e, &step, w->group);
		const struct ilink *last = line ? ilist_last(&line->takers) : NULL;
		if ((last && !container_of(last, const struct wait_place, link)->waiter->is_awake) ||
		    resp_claims_has_turn(e, resp_key_hash(step.bucket, step.key), w->since, /* owner= */ 0)) {
			fall_asleep(w);
			return false;
		}
	}
	return true;
}

void resp_wait_again(struct resp_waiter *w)
{
	KV_ASSERT(w->is_awake);
	struct wait_place *waker = TAKE_PTR(w->waker);
	w->has_tried = true;
	if (waker && w->takes) {
		struct wait_line *line = waker->line;
		line->awake--;
		line->credit = 1;
		if (w->type == line->type)
			line->drained = version_max(line->drained, MUTANT(portwake) ? line->version : waker->seen);
		count_loss(line, w);
	}
	fall_asleep(w);
	if (resp_engine_now_us(w->engine) >= w->deadline_us) { /* before its lines can wake it */
		resp_wait_end(w);
		resp_timer_set(w->engine, &w->timer, 0);
	}
}

/* One that was woken passes that on, whether it has taken an item or not. */
void resp_wait_end(struct resp_waiter *w)
{
	struct wait_place *waker = TAKE_PTR(w->waker);
	resp_timer_set(w->engine, &w->timer, USEC_NEVER);
	if (waker && w->takes) {
		struct wait_line *line = waker->line;
		line->awake--;
		line->credit = MIN(line->credit + 1, RESP_GROUP_PROGRAMS);
		resp_timer_set(w->engine, &line->timer, 0);
	}
	for (uint32_t i = 0; w->places && i < w->key_count; i++) {
		ilist_remove(&w->places[i].link);
		if (w->places[i].line->claimer == w)
			claim_turn(w->places[i].line, NULL);
	}
	free(TAKE_PTR(w->places));
}
