/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_wait.h"

#include "base/cover.h"
#include "base/mutant.h"
#include "proto/retry.h"
#include "replication/model/version.h"
#include "server/redis/engine/resp_claims.h"
#include "server/redis/engine/resp_group.h"
#include "server/redis/engine/resp_request.h"

#define RESP_WAIT_PAUSE_US (100 * USEC_PER_MSEC) /* after a WAIT has failed */
#define RESP_WAIT_BLIND_US (2 * USEC_PER_SEC)    /* when WAITs fail for this long, the waiters try for themselves */
#define RESP_WAIT_LOSSES   2u                    /* lost races after which a waiter claims the next turn */
#define RESP_HEAD_START_US (20 * USEC_PER_MSEC)  /* others give that waiter this time, plus some round trips */
#define RESP_HEAD_START_LAPSES 4u                /* times that an unused head start is doubled */
#define RESP_WAIT_KEEP_US      (RESP_WAIT_PARK_MS * USEC_PER_MSEC) /* that a line of many stays without waiters */

struct wait_place {
	struct ilink link;
	struct wait_line *line; /* NULL until the waiter has joined */
	struct resp_waiter *waiter;
	struct version seen; /* an attempt began after the key had this */
	bool is_skipped;     /* by the present evaluation */
};

/** It has at least one line. */
struct wait_key {
	struct hmap_node node;
	struct resp_engine *engine;
	uint32_t bucket;
	struct slice key; /* its bytes follow the struct */
	struct ilist lines;
	uint32_t line_count;
	struct resp_request *poll;
	usec_t failing_us; /* since when polls have failed; 0 if the last did not */

	struct version polled; /* of the last response, which may be that of a deletion */
	bool has_response, exists;
	bool may_be_overtaken;
	bool is_current; /* nothing speaks against that response */
	enum value_type type;
};

/** It outlives its waiters until the WAIT of its key returns, so that the next one can use that. */
struct wait_line {
	struct hmap_node node;
	struct ilink link;
	struct wait_key *key;
	uint64_t group;               /* of its waiters */
	struct ilist takers, readers; /* of places, oldest first */
	struct resp_timer timer;
	usec_t kept_us; /* it stays until then in any case */

	struct version quiet; /* in this version, the key has nothing for `question` */
	uint64_t question;
	struct version drained; /* a taker found nothing after the key had this */
	uint32_t awake, credit; /* takers that it has woken, and how many it may */
	usec_t yields_us;       /* the end of another shard's head start; 0: none has begun */
	uint32_t lapses;        /* head starts in a row that were too short; each doubles the next */
	uint64_t owner;         /* of its claim */
	const struct resp_waiter *claimer;
};

/** Of the key's value; none if it is absent, except for a GROUP. */
static struct version version_for(const struct wait_key *key, uint64_t group)
{
	return key && key->has_response && (key->exists || group != 0) ? key->polled : VERSION_NONE;
}

static struct version version_of(const struct wait_line *line) { return version_for(line->key, line->group); }

static struct wait_line *next_line(const struct wait_key *key, const struct wait_line *after)
{
	struct ilink *link = after ? ilist_next(&key->lines, &after->link) : ilist_first(&key->lines);
	return link ? container_of(link, struct wait_line, link) : NULL;
}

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
	place->line->awake += w->takes;
	resp_timer_set(w->engine, &w->timer, 0);
}

/** One that has not tried yet has to learn of a wrong type. */
static bool has_news(const struct wait_place *place)
{
	const struct resp_waiter *w = place->waiter;
	return !w->is_awake && version_less(place->seen, version_of(place->line)) &&
	       (w->type == place->line->key->type || !w->has_tried || w->group != 0);
}

/** True, with the timer set, while an older taker elsewhere has its head start over W. */
static bool yields(struct wait_line *line, const struct resp_waiter *w)
{
	struct resp_engine *e = line->key->engine;
	if (!resp_claims_has_turn(e, line->key->node.hash, w->since, line->owner)) {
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
	if (!version_less(line->drained, version_of(line))) {
		if (line->yields_us != 0 && resp_engine_now_us(line->key->engine) >= line->yields_us)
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
	resp_claims_announce_turn(line->key->engine, line->owner, line->key->bucket, line->key->key,
				  w ? w->since : 0);
}

static void count_loss(struct wait_line *line, struct resp_waiter *w)
{
	if (++w->losses >= RESP_WAIT_LOSSES && !line->claimer && line->group == 0)
		claim_turn(line, w);
}

static bool has_waiters(const struct wait_line *line)
{
	return !ilist_is_empty(&line->takers) || !ilist_is_empty(&line->readers);
}

static void line_free(struct wait_line *line)
{
	struct resp_engine *e = line->key->engine;
	KV_ASSERT(!has_waiters(line) && line->awake == 0);
	resp_timer_set(e, &line->timer, USEC_NEVER);
	hmap_remove(&e->wait_lines, &line->node);
	ilist_remove(&line->link);
	line->key->line_count--;
	budget_refund(resp_engine_budget(e), BUDGET_KEPT, sizeof *line);
	free(line);
}

/* ---- Keys ---- */

static void key_free(struct wait_key *key)
{
	for (struct wait_line *line; (line = next_line(key, NULL));)
		line_free(line);
	resp_request_cancel(key->poll);
	hmap_remove(&key->engine->waits, &key->node);
	budget_refund(resp_engine_budget(key->engine), BUDGET_KEPT,
		      sizeof *key + sizeof(struct resp_request) + key->key.size);
	free(key);
}

void resp_wait_free_all(struct resp_engine *e)
{
	for (struct hmap_node *node = hmap_first(&e->waits), *next; node; node = next) {
		next = hmap_next(&e->waits, node);
		key_free(container_of(node, struct wait_key, node));
	}
	hmap_release(&e->waits);
	hmap_release(&e->wait_lines);
}

static bool build_poll(struct resp_request *r, struct msg *m)
{
	const struct wait_key *key = r->owner;
	m->request = (struct msg_request){.bucket = key->bucket,
					  .key = key->key,
					  .has_expected = true,
					  .expected = key->polled,
					  .deadline_ms = RESP_WAIT_PARK_MS,
					  .range.keys_only = true};
	return true;
}

static void start_poll(struct wait_key *key);

static void take_failure(struct wait_key *key, enum kv_status status)
{
	usec_t now_us = resp_engine_now_us(key->engine);
	bool passes = status == KV_DEADLINE || retry_answer(RETRY_READ, status, /* in_doubt= */ false);
	key->is_current = false;
	key->failing_us = key->failing_us != 0 ? key->failing_us : now_us;
	resp_request_postpone(key->poll, RESP_WAIT_PAUSE_US);
	if (passes && now_us - key->failing_us < RESP_WAIT_BLIND_US)
		return;
	key->failing_us = now_us;
	for (struct wait_line *line = NULL; (line = next_line(key, line));) {
		wake_all(&line->takers, /* is_forced= */ true);
		wake_all(&line->readers, /* is_forced= */ true);
	}
}

static void take_response(struct wait_key *key, const struct msg_result *result)
{
	/* An item that came and went unseen wakes nobody, but the oldest taker has lost it. */
	bool was_missed = result->status == KV_NOT_FOUND && !key->exists && key->polled.hlc != 0 &&
			  version_less(key->polled, result->version);
	key->failing_us = 0;
	key->polled = result->version;
	key->has_response = key->is_current = true;
	key->exists = result->status == KV_OK;
	key->type = result->type;
	for (struct wait_line *line = NULL; (line = next_line(key, line));) {
		if (was_missed && !ilist_is_empty(&line->takers))
			count_loss(line, next_place(&line->takers, NULL)->waiter);
		if (line->claimer)
			claim_turn(line, line->claimer);
		if (line->group != 0 && !key->exists) /* an expiry makes no new version */
			wake_all(&line->takers, /* is_forced= */ true);
		wake_all(&line->readers, /* is_forced= */ false);
		wake_takers(&line->timer);
	}
}

static void on_poll(struct resp_request *r, const struct msg *reply)
{
	struct wait_key *key = r->owner;
	usec_t now_us = resp_engine_now_us(key->engine);
	key->poll = NULL;
	for (struct wait_line *line = next_line(key, NULL), *next; line; line = next) {
		next = next_line(key, line);
		if (!has_waiters(line) && now_us >= line->kept_us)
			line_free(line);
	}
	if (key->line_count == 0) {
		key_free(key);
		return;
	}
	start_poll(key);
	if (status_class(reply->result.status) == STATUS_DONE)
		take_response(key, &reply->result);
	else
		take_failure(key, reply->result.status);
}

static void start_poll(struct wait_key *key)
{
	static const struct resp_request_events events = {.build = build_poll, .done = on_poll};
	key->poll = resp_request_start(key->engine, OP_WAIT, &events, key);
	key->poll->retries = RETRIES_NONE;
}

static struct wait_key *find_key(const struct resp_engine *e, uint32_t bucket, struct slice name)
{
	for (struct hmap_node *node = hmap_first_same(&e->waits, resp_key_hash(bucket, name)); node;
	     node = hmap_next_same(node)) {
		struct wait_key *key = container_of(node, struct wait_key, node);
		if (key->bucket == bucket && slice_equal(key->key, name))
			return key;
	}
	return NULL;
}

/** NULL if nobody waits for key number INDEX of W. */
static struct wait_key *key_at(const struct resp_waiter *w, uint32_t index)
{
	if (w->places[index].line)
		return w->places[index].line->key;
	const struct txn_step step = w->op->events->step(w->op, index);
	return find_key(w->engine, step.bucket, step.key);
}

/** KEY may be NULL. */
static struct wait_line *find_line(const struct wait_key *key, uint64_t group)
{
	struct hmap_node *node = key ? hmap_first_same(&key->engine->wait_lines, key->node.hash ^ group) : NULL;
	while (node && container_of(node, struct wait_line, node)->key != key)
		node = hmap_next_same(node);
	return node ? container_of(node, struct wait_line, node) : NULL;
}

static struct wait_key *key_new(struct resp_engine *e, const struct txn_step *step)
{
	struct wait_key *key = xmalloc(sizeof *key + step->key.size);
	*key = (struct wait_key){.engine = e,
				 .bucket = step->bucket,
				 .key = slice_of(memcpy(key + 1, step->key.data, step->key.size), step->key.size),
				 .polled.id = 1}; /* with none, a WAIT ignores deletions */
	budget_charge(resp_engine_budget(e), BUDGET_KEPT,
		      sizeof *key + sizeof(struct resp_request) + key->key.size);
	ilist_init(&key->lines);
	hmap_add(&e->waits, &key->node, resp_key_hash(step->bucket, step->key));
	start_poll(key);
	return key;
}

/** For key number INDEX of W. */
static struct wait_line *line_of(struct resp_waiter *w, uint32_t index)
{
	struct resp_engine *e = w->engine;
	const struct txn_step step = w->op->events->step(w->op, index);
	struct wait_key *key = find_key(e, step.bucket, step.key);
	struct wait_line *line = find_line(key, w->group);
	if (line)
		return line;
	line = xmalloc(sizeof *line);
	*line = (struct wait_line){.key = key ? key : key_new(e, &step),
				   .group = w->group,
				   .timer.run = wake_takers,
				   .credit = 1,
				   .owner = rng_next(&e->rng) | 1};
	budget_charge(resp_engine_budget(e), BUDGET_KEPT, sizeof *line);
	ilist_init(&line->takers);
	ilist_init(&line->readers);
	ilist_push_back(&line->key->lines, &line->link);
	line->key->line_count++;
	hmap_add(&e->wait_lines, &line->node, line->key->node.hash ^ w->group);
	return line;
}

/* ---- Sparing reads ---- */

bool resp_wait_spares_read(struct resp_waiter *w, uint32_t index, struct resp_view *v)
{
	if (index >= w->key_count)
		return false;
	const struct wait_key *key = key_at(w, index);
	w->places[index].is_skipped = false;
	if (!key || !key->is_current)
		return false;
	if (!key->exists)
		return COVER_IF(resp_view_presume(v, key->bucket, key->key, /* exists= */ false, key->polled),
				port_presumed_absent);
	const struct wait_line *line = w->questions && w->questions[index] != 0 ? find_line(key, w->group) : NULL;
	w->places[index].is_skipped = line && line->question == w->questions[index] &&
				      !version_less(line->quiet, key->polled) &&
				      resp_view_presume(v, key->bucket, key->key, /* exists= */ true, line->quiet);
	return w->places[index].is_skipped;
}

bool resp_wait_skips(const struct resp_waiter *w, uint32_t index)
{
	KV_ASSERT(index < w->key_count);
	return w->places[index].is_skipped;
}

void resp_wait_note_quiet(struct resp_waiter *w, const struct view_key *k, uint64_t question)
{
	struct wait_line *line = find_line(find_key(w->engine, k->bucket, k->key), w->group);
	if (!line || !k->now.exists || k->now.written || k->now.type != w->type)
		return;
	line->quiet = k->version;
	line->question = question;
}

void resp_wait_doubt(struct resp_engine *e, const struct view_key *k)
{
	struct wait_key *key = find_key(e, k->bucket, k->key);
	if (key)
		key->is_current = false;
}

/* ---- Waiters ---- */

bool resp_wait_is_crowded(const struct resp_waiter *w)
{
	const struct wait_key *key = w->group != 0 ? key_at(w, 0) : NULL;
	return key && key->line_count >= RESP_WAIT_MANY;
}

bool resp_wait_lets_overtake(struct resp_engine *e, uint64_t hash)
{
	struct hmap_node *node = e->waits.count > 0 ? hmap_first_same(&e->waits, hash) : NULL;
	struct wait_key *key = node ? container_of(node, struct wait_key, node) : NULL;
	if (!key || !key->may_be_overtaken)
		return false;
	key->may_be_overtaken = false;
	return true;
}

/** An attempt looks at all keys, so none needs to wake W again for the version that it has now. */
static void begin_attempt(struct resp_waiter *w)
{
	for (uint32_t i = 0; i < w->key_count; i++)
		w->places[i].seen = version_for(key_at(w, i), w->group);
}

static void on_timer(struct resp_timer *timer)
{
	struct resp_waiter *w = container_of(timer, struct resp_waiter, timer);
	w->is_awake |= !w->has_tried;
	if (w->is_awake)
		begin_attempt(w);
	(w->is_awake ? w->events->attempt : w->events->expired)(w);
}

/** The next command of its client will want the same lines, even if a WAIT returns in between. */
static void keep_lines(struct resp_waiter *w)
{
	usec_t kept_us = resp_engine_now_us(w->engine) + RESP_WAIT_KEEP_US;
	for (uint32_t i = 0; i < w->key_count; i++)
		(w->places[i].line ? w->places[i].line : line_of(w, i))->kept_us = kept_us;
}

static void join_lines(struct resp_waiter *w)
{
	for (uint32_t i = 0; !w->has_joined && i < w->key_count; i++) {
		struct wait_line *line = w->places[i].line = line_of(w, i);
		w->places[i].waiter = w;
		ilist_push_back(w->takes ? &line->takers : &line->readers, &w->places[i].link);
	}
	w->has_joined = true;
}

/** Its keys may have changed while it was awake. */
static void fall_asleep(struct resp_waiter *w)
{
	w->is_awake = false;
	resp_timer_set(w->engine, &w->timer, w->deadline_us);
	for (struct wait_place *p = w->places; p != w->places + w->key_count; p++) {
		if (w->takes)
			resp_timer_set(w->engine, &p->line->timer, 0);
		else if (has_news(p) && resp_engine_now_us(w->engine) < w->deadline_us)
			wake(p);
	}
}

/** True if W has to let older takers of key number INDEX go first. */
static bool must_queue(struct resp_waiter *w, uint32_t index)
{
	const struct txn_step step = w->op->events->step(w->op, index);
	const struct wait_line *line = find_line(find_key(w->engine, step.bucket, step.key), w->group);
	const struct ilink *last = line ? ilist_last(&line->takers) : NULL;
	return (last && !container_of(last, const struct wait_place, link)->waiter->is_awake) ||
	       resp_claims_has_turn(w->engine, resp_key_hash(step.bucket, step.key), w->since, /* owner= */ 0);
}

size_t resp_wait_places_size(uint32_t key_count) { return key_count * sizeof(struct wait_place); }

size_t resp_wait_lines_size(const struct resp_engine *e, struct resp_op *op, uint32_t key_count)
{
	enum { CORE_WAIT_SIZE = 512 };
	const size_t fixed_size =
		sizeof(struct wait_key) + sizeof(struct wait_line) + sizeof(struct resp_request) + CORE_WAIT_SIZE;

	size_t size = 0;
	for (uint32_t i = 0; i < key_count; i++) {
		const struct txn_step step = op->events->step(op, i);
		if (!find_key(e, step.bucket, step.key))
			size += fixed_size + 2 * step.key.size;
	}
	return size;
}

bool resp_wait_begin(struct resp_engine *e, struct resp_waiter *w)
{
	KV_ASSERT(w->key_count > 0 && w->key_count <= w->op->step_count && w->deadline_us != 0);
	w->engine = e;
	w->timer.run = on_timer;
	w->since = e->host->clock(e);
	w->is_awake = true;
	w->places = xcalloc(w->key_count, sizeof *w->places);
	/* Such a waiter needs its lines even if it never gets to sleep. */
	if (w->questions || resp_wait_is_crowded(w))
		keep_lines(w);
	bool may_queue = w->takes && (w->group == 0 || w->key_count == 1); /* another key may lack the group */
	for (uint32_t i = 0; may_queue && i < w->key_count; i++) {
		if (must_queue(w, i)) {
			join_lines(w);
			fall_asleep(w);
			return false;
		}
	}
	begin_attempt(w);
	return true;
}

void resp_wait_again(struct resp_waiter *w)
{
	KV_ASSERT(w->is_awake);
	struct wait_place *waker = TAKE_PTR(w->waker);
	w->has_tried = true;
	join_lines(w);
	for (struct wait_place *p = w->places; w->takes && p != w->places + w->key_count; p++) {
		if (w->type == p->line->key->type)
			p->line->drained =
				version_max(p->line->drained, MUTANT(portwake) ? version_of(p->line) : p->seen);
	}
	if (waker && w->takes) {
		waker->line->awake--;
		waker->line->credit = 1;
		count_loss(waker->line, w);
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
	if (!w->places) /* it has ended before */
		return;
	bool is_crowded = resp_wait_is_crowded(w);
	if (is_crowded)
		key_at(w, 0)->may_be_overtaken = true;
	if (w->has_joined && (w->key_count >= RESP_WAIT_MANY || is_crowded))
		keep_lines(w);
	for (uint32_t i = 0; w->has_joined && i < w->key_count; i++) {
		ilist_remove(&w->places[i].link);
		if (w->places[i].line->claimer == w)
			claim_turn(w->places[i].line, NULL);
	}
	w->has_joined = false;
	free(TAKE_PTR(w->places));
}
