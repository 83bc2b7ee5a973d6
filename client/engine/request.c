/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/request.h"

#include <stdarg.h>

#include "base/rng.h"
#include "client/engine/engine.h"
#include "client/engine/hedge.h"
#include "client/engine/pick.h"
#include "client/engine/recheck.h"
#include "client/engine/record_place.h"
#include "client/engine/refused_retry.h"
#include "client/engine/request_inside.h"
#include "proto/keyhash.h"
#include "proto/opcode.h"
#include "proto/request_facts.h"

void request_init(struct request *r, uint16_t opcode, enum request_target target, enum retry_safety safety,
		  void (*done)(struct request *r))
{
	*r = (struct request){
		.msg = {.opcode = opcode},
		.target = target,
		.safety = safety,
		.policy = &request_policy_usual,
		.tries_max = 1,
		.node = NODE_NONE,
		.done = done,
		.timer = {.fire = request_on_timer},
	};
}

struct kv_write_id request_write_id(const struct request *r)
{
	if (!opcode_is_client(r->msg.opcode) || !r->has_time)
		return (struct kv_write_id){0};
	const struct msg_request *m = &r->msg.request;
	return (struct kv_write_id){
		.t0 = m->t0,
		.client = m->rid.client,
		.seq = m->rid.seq,
		.attempt = r->attempts_before + r->sent_count,
	};
}

void request_set_id(struct request *r, const struct kv_write_id *id)
{
	struct msg_request *m = &r->msg.request;
	m->rid = (struct request_id){.client = id->client, .seq = id->seq};
	m->t0 = id->t0;
	r->attempts_before = id->attempt;
	r->has_time = true;
	/* `attempt` proves nothing: it may have been saved before a try that the caller does not know of. */
	r->id_given = request_is_write(r) && (r->msg.opcode != OP_TXN || txn_writes(&m->txn));
}

/* ---- Ending ---- */

static void set_in_doubt(const struct request *r, struct kv_error *error)
{
	error->in_doubt = true;
	error->write = request_write_id(r);
}

void request_not_accepted(const struct request *r, struct kv_error *err)
{
	if (r->id_given && err)
		set_in_doubt(r, err);
}

/* True if the error of R holds for every try: the request itself is wrong, or the refusal is its stored outcome. */
static bool fails_every_try(const struct request *r)
{
	bool answered = r->reply && r->reply->msg.opcode == r->msg.opcode;
	return r->error.status == KV_INVALID || (answered && retry_is_decided(&r->reply->msg.result));
}

void request_detach(struct request *r, bool gave_up)
{
	if (r->at)
		link_remove(TAKE_PTR(r->at), &r->on_link, gave_up);
	else if (ilink_is_linked(&r->place))
		ilist_remove(&r->place);
}

/*
 * The error of a request that found no node is that of whichever it tried last. KV_WRONG_CLUSTER is final, so it must say
 * something about the cluster: one empty or foreign node among the addresses is only an outage.
 */
static void judge_cluster(struct request *r)
{
	enum kv_status status = r->error.status;
	bool unreached = status == KV_WRONG_CLUSTER || status == KV_UNAVAILABLE || status == KV_DEADLINE;
	if (!unreached || r->target == TARGET_NODE || r->target == TARGET_ADDRESS)
		return;
	const struct link *other = engine_find_replacement(r->engine);
	if (other && !r->engine->route.map) {
		/* Another endpoint may be that of the right cluster, and only down. */
		bool all = true;
		for (uint32_t i = 0; i < r->engine->links.endpoint_count; i++)
			all &= r->engine->links.all[i]->foreign;
		(void)client_error(&r->error, all ? KV_WRONG_CLUSTER : KV_UNAVAILABLE, "%s", other->why);
	} else if (other) {
		r->error.status = KV_WRONG_CLUSTER;
		snprintf(
			r->error.message, sizeof r->error.message,
			"the cluster was restored or replaced: %.80s belongs to another one, and no node of the old "
			"one responds; restart this client",
			other->address);
	} else if (status == KV_WRONG_CLUSTER) {
		r->error.status = KV_UNAVAILABLE;
	}
}

/* The node that refused the last try of a membership change knows of no other, and may say that nothing was changed. */
static void blame_earlier_try(struct kv_error *error)
{
	const struct kv_error last = *error;
	snprintf(error->message, sizeof error->message, "an earlier try was not confirmed; the last try: %.190s",
		 last.message);
}

/* Polls and the engine's own requests say nothing about what the program has asked for. */
static bool is_counted(const struct request *r) { return !r->internal && !request_is_poll(r); }

static void count_end(const struct request *r)
{
	struct client_counters *c = &r->engine->links.counters;
	report_count(&c->requests, 1);
	report_count(&c->requests_pending, -1);
	report_count(&c->requests_failed, status_class(r->error.status) != STATUS_DONE);
	report_count(&c->requests_in_doubt, r->error.in_doubt);
}

/** R is known to be applied. If the try for its value has failed, R ends with that earlier reply. */
static void end_search_for_value(struct request *r)
{
	if (r->error.status == KV_OK) {
		reply_unref(TAKE_PTR(r->applied));
		return;
	}

	request_drop_reply(r);
	r->reply = TAKE_PTR(r->applied);
	r->error.status = KV_OK;
}

void request_finish(struct request *r, bool answered_in_doubt)
{
	KV_ASSERT(r->phase != REQUEST_DONE);
	struct engine *e = r->engine;
	if (r->applied)
		end_search_for_value(r);

	if (r->error.status != KV_OK) {
		judge_cluster(r);
		locality_explain(r);
		defaults_explain(r);
	}
	enum kv_status status = r->error.status;
	bool ok = status_class(status) == STATUS_DONE;
	bool sent_elsewhere = !ok && r->id_given && !fails_every_try(r);
	r->error.in_doubt = false;
	bool doubted = request_is_write(r) && !ok && (r->maybe_applied || answered_in_doubt);
	if (doubted || sent_elsewhere)
		set_in_doubt(r, &r->error);
	/* The code tells what became of this call's own tries, and must not claim that nothing happened. */
	bool all_refused = r->id_given && r->refused_count == r->sent_count;
	if (doubted && !all_refused && status_class(status) != STATUS_DOUBT) {
		r->error.status = KV_IN_DOUBT;
		if (r->msg.opcode == OP_CLUSTER_CHANGE)
			blame_earlier_try(&r->error);
	}
	if (status == KV_OK)
		r->error.message[0] = '\0';
	lanes_leave(&e->lanes, &r->lane, r->error.in_doubt);
	r->phase = REQUEST_DONE;
	r->at = NULL;
	timer_clear(&e->links, &r->timer);
	ilist_remove(&r->active);
	if (is_counted(r))
		count_end(r);
	write_chain_leave(r);
	order_leave(r);
	if (!recheck_start(r))
		ilist_push_back(&e->finished, &r->place);
	hedge_cancel(r);
	refused_retry_cancel(r);
}

void request_set_error(struct request *r, enum kv_status status, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	r->error.status = status;
	vsnprintf(r->error.message, sizeof r->error.message, format, args);
	va_end(args);
}

void request_drop_reply(struct request *r)
{
	bool timed = r->reply && r->msg.request.timeline_wanted && opcode_is_client(r->msg.opcode) &&
		     r->reply->msg.opcode == r->msg.opcode && r->reply->msg.result.timeline;
	if (timed) {
		reply_unref(r->timed);
		r->timed = r->reply;
	} else {
		reply_unref(r->reply);
	}
	r->reply = NULL;
}

void request_fail(struct request *r, enum kv_status status, const char *format, ...)
{
	/* Neither its deadline nor the end of the client changes an outcome that has come already. */
	if (r->keeps_answer) {
		request_detach(r, /* gave_up= */ false);
		request_take_answer(r);
		if (r->phase == REQUEST_DONE)
			return;
	}

	if (r->phase == REQUEST_SENT && request_is_write(r))
		r->maybe_applied = true;
	request_detach(r, /* gave_up= */ false);
	request_drop_reply(r);
	va_list args;
	va_start(args, format);
	vsnprintf(r->error.message, sizeof r->error.message, format, args);
	va_end(args);
	r->error.status = status;
	request_finish(r, /* answered_in_doubt= */ false);
}

void request_adopt(struct request *r, struct request *hedge)
{
	KV_ASSERT(!request_is_write(r));
	request_detach(r, /* gave_up= */ true);
	request_drop_reply(r);
	r->reply = TAKE_PTR(hedge->reply);
	r->error = hedge->error;
	r->served_by = hedge->served_by;
	r->sent_count += hedge->sent_count;
	r->took_us = hedge->took_us;
	request_finish(r, /* answered_in_doubt= */ false);
}

/* ---- Waiting ---- */

void request_make_ready(struct request *r)
{
	r->phase = REQUEST_READY;
	r->at = NULL;
	timer_set(&r->engine->links, &r->timer, r->deadline_us);
	ilist_push_back(&r->engine->ready, &r->place);
}

void request_park(struct request *r)
{
	r->phase = REQUEST_PARKED;
	r->at = NULL;
	timer_set(&r->engine->links, &r->timer, r->deadline_us);
	ilist_push_back(&r->engine->parked, &r->place);
}

void request_stay_behind(struct request *r)
{
	KV_ASSERT(write_chain_is_follower(r));
	r->phase = REQUEST_BEHIND;
	request_wait(r);
}

void request_give_up(struct request *r)
{
	request_drop_reply(r);
	request_finish(r, false);
}

void request_pause_until(struct request *r, usec_t resume_us)
{
	r->phase = REQUEST_PAUSED;
	timer_set(&r->engine->links, &r->timer, resume_us);
}

void request_back_off(struct request *r, uint32_t at_least_ms)
{
	uint32_t try = MAX(r->tries + r->contentions, 1u);
	usec_t resume_us = clock_mono_us() + retry_pause_us(&r->engine->links.rng, try, at_least_ms);

	/* A try that has no time to see progress would turn a refusal into a write in doubt. */
	uint32_t needed_ms = request_has_default_timeout(r) ? ATTEMPT_MIN_MS + r->stretch_ms / 2 : 0;
	if (resume_us + needed_ms * USEC_PER_MSEC >= r->deadline_us)
		request_give_up(r);
	else
		request_pause_until(r, resume_us);
}

bool request_awaits_readiness(struct request *r)
{
	usec_t now_us = clock_mono_us();
	if (r->unready_us == 0)
		r->unready_us = now_us;

	return r->tries_max > 1 && now_us < r->unready_us + READY_WAIT_MS * USEC_PER_MSEC;
}

void request_begin_round(struct request *r) { memset(r->tried, 0, sizeof r->tried); }

static void mark_one_tried(struct request *r, const struct link *link)
{
	r->tried[link->number / 64] |= UINT64_C(1) << link->number % 64;
}

void request_mark_tried(struct request *r, const struct link *link)
{
	if (!link)
		return;

	mark_one_tried(r, link);
	if (link->twin)
		mark_one_tried(r, link->twin);
}

void request_spend_budget(struct engine *e)
{
	retry_budget_refill(&e->budget, clock_mono_us());
	retry_budget_failed(&e->budget);
}

/* ---- Routing ---- */

/* The link to the node that is asked as the NTH, or NULL. */
static struct link *nth_link(const struct engine *e, uint32_t nth)
{
	for (uint32_t i = 0; i < e->route.map->node_count; i++) {
		if (e->route.links[i] && nth-- == 0)
			return e->route.links[i];
	}
	return NULL;
}

/* A node that has told the map has told the time as well, unless it waits for its own clock, or others disagree with it: then others tell. */
static void settle_clock(struct request *r)
{
	request_assign_time(r);
	struct link *next = r->has_time ? NULL : nth_link(r->engine, r->tries++);
	if (next) {
		request_park(r);
		engine_fetch_map(r->engine, next);
		return;
	}
	if (!r->has_time) {
		request_set_error(r, KV_NOT_READY, "no node has reported the cluster time yet");
		r->tries = 0;
		if (request_awaits_readiness(r))
			request_back_off(r, RETRY_UNREADY_MS);
		else
			request_give_up(r);
		return;
	}
	record_place_saved(r);
	request_set_error(r, KV_OK, "%s", "");
	request_finish(r, false);
}

/** True if R should go to certain nodes, which only the map can name. */
static bool has_preference(const struct request *r)
{
	const struct kv_config *config = &r->engine->config;
	if (config->region[0])
		return r->target == TARGET_KEY || r->msg.opcode == OP_CATALOG_LIST;

	return r->target == TARGET_KEY && (config->zone[0] || request_is_local(&r->msg));
}

/* True if R was parked or ended because it needs a map that is not there, or one that has what it names. */
static bool settle_map_needs(struct request *r)
{
	struct engine *e = r->engine;
	bool is_choosy = !e->route.map && !r->mapless && has_preference(r);
	if (!request_needs_map(r) && !is_choosy)
		return false;
	if (!e->route.map) {
		r->mapless = is_choosy; /* once: without a map it goes to any */
		request_park(r);
		engine_fetch_map(e, NULL);
		return true;
	}
	if (r->target == TARGET_MAP) {
		r->reply = reply_ref(e->route.source);
		request_set_error(r, KV_OK, "%s", "");
		request_finish(r, false);
		return true;
	}
	if (r->target == TARGET_CLOCK) {
		settle_clock(r);
		return true;
	}
	if (r->target == TARGET_NODE && (r->node >= NODES_MAX || !e->route.links[r->node])) {
		request_fail(r, KV_INVALID, "the cluster map has no node %u", r->node);
		return true;
	}
	if (r->target == TARGET_ROW && r->partition >= e->route.map->partitions) {
		request_fail(r, KV_INVALID, "partition %u does not exist: the cluster has %u", r->partition,
			     e->route.map->partitions);
		return true;
	}
	return false;
}

/* A strong try would not find what a weaker one did, and could apply the write a second time. */
static bool would_outgrow_id(const struct request *r)
{
	const struct msg_request *m = &r->msg.request;
	return r->id_given && m->level == LEVEL_STRONG && request_id_label(m->rid) == REQUEST_WEAK;
}

static enum send_lane lane_of(const struct request *r)
{
	if (!opcode_has(r->msg.opcode, IS_OPERATION))
		return SEND_CONTROL;

	/* It must not pass the earlier writes of its chain. */
	return r->seat.chain ? SEND_PATIENT : order_lane(r);
}

static void queue_on(struct request *r, struct link *link)
{
	r->at = link;
	r->phase = REQUEST_QUEUED;
	r->on_link = (struct link_try){&r->msg,
				       r->deadline_us,
				       r->timeout_ms,
				       .parks = r->park_ms > POLL_AT_ONCE_MS,
				       .writes = request_is_write(r),
				       .blocks_caller = r->blocks_caller,
				       .is_retry = r->sent_count > 0,
				       .lane = lane_of(r),
				       .keeps_place = request_has_default_timeout(r) || r->seat.chain};
	link_submit(link, &r->on_link);
	request_wait_in_queue(r);
	progress_note_arrival(&r->progress, r->on_link.queued_us);
	write_chain_note_queued(r);
}

static void route_follower(struct request *r)
{
	struct link *link = write_chain_link(r);
	if (link)
		queue_on(r, link);
	else
		request_stay_behind(r);
}

/** R has found no node to send to. */
static bool round_is_an_attempt(struct request *r)
{
	/* A node that has just started takes no logins yet. */
	if (r->error.status == KV_NOT_READY)
		return !request_awaits_readiness(r);

	/* Silence refuses nothing, so only the timeout ends the wait, unless the caller has limited the attempts. */
	return !r->timed_out_in_round || r->tries_max == 1 || r->engine->config.has_connect_timeout;
}

void request_route(struct request *r)
{
	KV_ASSERT(r->phase == REQUEST_READY);
	if (r->keeps_answer) {
		request_take_answer(r);
		return;
	}
	if (r->expired_in_line) {
		request_time_out(r);
		return;
	}
	if (would_outgrow_id(r)) {
		request_fail(r, KV_IN_DOUBT, WEAK_TRY_TEXT);
		return;
	}
	if (write_chain_is_follower(r)) {
		route_follower(r);
		return;
	}
	if (settle_map_needs(r))
		return;
	if (r->refused_before_map_us != 0 && request_checks_region_late(r))
		return;

	struct link *link = pick_link(r);
	if (!link && r->last_round) {
		request_set_error_of_reply(r);
		request_give_up(r);
		return;
	}
	if (!link && r->answered_in_round) {
		/* All have been asked, some answered: begin again. */
		request_begin_round(r);
		r->answered_in_round = false;
		link = pick_link(r);
	}
	if (link) {
		queue_on(r, link);
		return;
	}
	if (r->error.message[0] == '\0')
		request_set_error(r, KV_UNAVAILABLE, "no node can be reached");
	request_begin_round(r);
	r->tries += round_is_an_attempt(r);
	r->timed_out_in_round = false;
	if (r->tries >= r->tries_max)
		request_give_up(r);
	else
		request_back_off(r, 0);
}

static void name_write(struct request *r)
{
	if (request_is_write(r) && opcode_is_client(r->msg.opcode) && !r->has_time)
		r->lane = lanes_enter(&r->engine->lanes, r->key_hash,
				      r->msg.opcode == OP_TXN || r->target == TARGET_CLOCK ? rng_entropy() : 0);
	defaults_apply(r);
	request_assign_time(r);
}

void request_take_turn(struct request *r)
{
	KV_ASSERT(request_is_in_line(r) && r->order.blocked == 0);
	bool begins = r->phase == REQUEST_NEW;

	/* It has got as far as the writes before it. If they have timed out, then so has R, unless it is younger. */
	request_stretch_timeout(r);
	request_follow_line(r);
	r->expired_in_line = clock_mono_us() >= r->deadline_us;

	request_make_ready(r);
	if (begins)
		name_write(r);
}

void request_start(struct request *r, struct engine *engine)
{
	KV_ASSERT(r->phase == REQUEST_NEW);
	KV_ASSERT(r->tries_max > 0);
	r->engine = engine;
	usec_t start_us = clock_mono_us() + r->delay_ms * USEC_PER_MSEC;
	request_start_timeout(r, start_us);
	ilist_push_back(&engine->active, &r->active);
	report_count(&engine->links.counters.requests_pending, is_counted(r));
	if (!order_enter(r)) {
		request_fail(r, KV_OVERLOADED, "the client is out of memory");
		return;
	}
	if (r->order.blocked > 0 || r->seat.chain) {
		request_wait(r);
		return;
	}
	if (r->delay_ms == 0)
		request_make_ready(r);
	else
		request_pause_until(r, start_us);
	name_write(r);
}

void request_move_if_waiting(struct request *r, struct link *link)
{
	if (r->phase != REQUEST_QUEUED || link_is_open(r->at))
		return;

	request_detach(r, /* gave_up= */ false);
	r->prefer = link;
	request_make_ready(r);
}

void request_requeue(struct link_try *t)
{
	struct request *r = request_of(t);
	if (r->at)
		request_follow_link(r, r->at);
	request_make_ready(r);
}
