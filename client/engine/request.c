/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/request.h"

#include <stdarg.h>

#include "base/hash.h"
#include "base/rng.h"
#include "client/engine/engine.h"
#include "client/engine/hedge.h"
#include "client/engine/pick.h"
#include "client/engine/recheck.h"
#include "client/engine/refused_retry.h"
#include "client/engine/request_inside.h"
#include "proto/keyhash.h"
#include "proto/opcode.h"
#include "proto/request_facts.h"

#define WEAK_TRY_TEXT                                                                                              \
	"the write must be strong, but a try at a weaker level may have been applied; read the key, or write it again with a new request ID"

static void take_answer(struct request *r);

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

/* True if A refuses this try. A node adds its doubt to these codes for every retry, and so for every try with a given ID. */
static bool refuses_try(const struct request *r, const struct answer *a)
{
	bool refusal = status_class(a->status) == STATUS_FINAL || a->status == KV_NO_SPACE ||
		       a->status == KV_OVERLOADED || a->status == KV_THROTTLED || a->status == KV_CLOCK;
	return !a->in_doubt || (refusal && r->id_given && r->attempts_before == 0);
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
		client_error(&r->error, all ? KV_WRONG_CLUSTER : KV_UNAVAILABLE, "%s", other->why);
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

void request_finish(struct request *r, bool answered_in_doubt)
{
	KV_ASSERT(r->phase != REQUEST_DONE);
	struct engine *e = r->engine;
	judge_cluster(r);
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

/* The outcome is not this answer. What it told of its time is kept, for it may be all that is known in the end. */
static void drop_reply(struct request *r)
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

/** True if R keeps an answer that is its outcome. A provisional refusal is dropped if an earlier write may be evaluated after it. */
static bool has_answer(struct request *r)
{
	if (r->keeps_answer && r->reply->msg.result.provisional && !write_chain_confirms(r))
		r->keeps_answer = false;
	return r->keeps_answer;
}

void request_fail(struct request *r, enum kv_status status, const char *format, ...)
{
	/* Neither its deadline nor the end of the client changes an outcome that has come already. */
	if (has_answer(r)) {
		request_detach(r, /* gave_up= */ false);
		take_answer(r);
		if (r->phase == REQUEST_DONE)
			return;
	}

	if (r->phase == REQUEST_SENT && request_is_write(r))
		r->maybe_applied = true;
	request_detach(r, /* gave_up= */ false);
	drop_reply(r);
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
	drop_reply(r);
	r->reply = TAKE_PTR(hedge->reply);
	r->error = hedge->error;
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

static void park(struct request *r)
{
	r->phase = REQUEST_PARKED;
	r->at = NULL;
	timer_set(&r->engine->links, &r->timer, r->deadline_us);
	ilist_push_back(&r->engine->parked, &r->place);
}

static void stay_behind(struct request *r)
{
	KV_ASSERT(write_chain_is_follower(r));
	r->phase = REQUEST_BEHIND;
	timer_set(&r->engine->links, &r->timer, r->deadline_us);
}

/* Ends R with the error it has, at the end of its tries. */
static void give_up(struct request *r)
{
	drop_reply(r);
	request_finish(r, false);
}

void request_pause_until(struct request *r, usec_t resume_us)
{
	r->phase = REQUEST_PAUSED;
	timer_set(&r->engine->links, &r->timer, resume_us);
}

/* A retry after a pause, unless that would only end at the deadline. */
static void pause_request(struct request *r, uint32_t at_least_ms)
{
	uint32_t try = MAX(r->tries + r->contentions, 1u);
	usec_t resume_us = clock_mono_us() + retry_pause_us(&r->engine->links.rng, try, at_least_ms);
	if (resume_us >= r->deadline_us)
		give_up(r);
	else
		request_pause_until(r, resume_us);
}

static void begin_round(struct request *r) { memset(r->tried, 0, sizeof r->tried); }

void request_mark_tried(struct request *r, const struct link *link)
{
	if (link)
		r->tried[link->number / 64] |= UINT64_C(1) << link->number % 64;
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
		park(r);
		engine_fetch_map(r->engine, next);
		return;
	}
	if (!r->has_time) {
		request_fail(r, KV_NOT_READY, "no node has reported the cluster time yet");
		return;
	}
	r->msg.request.rid = request_id_make(r->lane.plain, r->engine->owner, REQUEST_SAVED);
	request_set_error(r, KV_OK, "%s", "");
	request_finish(r, false);
}

/* True if R was parked or ended because it needs a map that is not there, or one that has what it names. */
static bool settle_map_needs(struct request *r)
{
	struct engine *e = r->engine;
	/* Which nodes are near stands in the map. */
	bool is_choosy = e->config.zone[0] && r->target == TARGET_KEY && !e->route.map && !r->mapless;
	if (!request_needs_map(r) && !is_choosy)
		return false;
	if (!e->route.map) {
		r->mapless = is_choosy; /* once: without a map it goes to any */
		park(r);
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

static struct answer answer_of(const struct msg *m);
static void set_error_of(struct request *r, const struct answer *a);

static void queue_on(struct request *r, struct link *link)
{
	r->at = link;
	r->phase = REQUEST_QUEUED;
	r->on_link = (struct link_try){&r->msg,
				       r->deadline_us,
				       r->timeout_ms,
				       .parks = r->park_ms > POLL_AT_ONCE_MS,
				       .writes = request_is_write(r),
				       .is_retry = r->sent_count > 0,
				       .keeps_place = request_has_default_timeout(r) || r->seat.chain};
	link_submit(link, &r->on_link);
	request_wait_in_queue(r);
	write_chain_note_queued(r);
}

static void route_follower(struct request *r)
{
	struct link *link = write_chain_link(r);
	if (link)
		queue_on(r, link);
	else
		stay_behind(r);
}

void request_route(struct request *r)
{
	KV_ASSERT(r->phase == REQUEST_READY);
	if (has_answer(r)) {
		take_answer(r);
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
	struct link *link = pick_link(r);
	if (!link && r->last_round) {
		const struct answer last = answer_of(&r->reply->msg);
		set_error_of(r, &last);
		give_up(r);
		return;
	}
	if (!link && r->answered_in_round) {
		/* All have been asked, some answered: begin again. */
		begin_round(r);
		r->answered_in_round = false;
		link = pick_link(r);
	}
	if (link) {
		queue_on(r, link);
		return;
	}
	if (r->error.message[0] == '\0')
		request_set_error(r, KV_UNAVAILABLE, "no node can be reached");
	begin_round(r);
	/* Silence refuses nothing, so only the timeout ends the wait, unless the caller has limited the attempts. */
	r->tries += !r->timed_out_in_round || r->tries_max == 1 || r->engine->config.has_connect_timeout;
	r->timed_out_in_round = false;
	if (r->tries >= r->tries_max)
		give_up(r);
	else
		pause_request(r, 0);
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
	request_note_progress(r, PROGRESS_AHEAD, order_moved_us(r));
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
		timer_set(&engine->links, &r->timer, r->deadline_us);
		return;
	}
	if (r->delay_ms == 0)
		request_make_ready(r);
	else
		request_pause_until(r, start_us);
	name_write(r);
}

void request_requeue(struct link_try *t)
{
	struct request *r = request_of(t);
	if (r->at)
		request_follow_link(r, r->at);
	request_make_ready(r);
}

/* ---- What happened ---- */

/* The outcome column of MSG_BODIES. */
#define ANSWER_OF_NONE(body)    .status = KV_OK
#define ANSWER_OF_STATUS(body)  .status = (body).status
#define ANSWER_OF_MESSAGE(body) ANSWER_OF_STATUS(body), .message = (body).message
#define ANSWER_OF_RESULT(body)                                                                                     \
	ANSWER_OF_MESSAGE(body), .in_doubt = (body).in_doubt, .retry_after_ms = (body).retry_after_ms
#define ANSWER_CASE(name, member, type, proto, codec, outcome)                                                     \
	case BODY_##name:                                                                                          \
		return (struct answer){ANSWER_OF_##outcome(m->member)};

static struct answer answer_of(const struct msg *m)
{
	switch (opcode_body(m->opcode, /* reply= */ true)) {
		MSG_BODIES(ANSWER_CASE) /* NOLINT(bugprone-branch-clone): many bodies have no status */
	case BODY_NONE:
		return (struct answer){.status = KV_OK};
	case BODY_UNKNOWN:
		break;
	}
	KV_UNREACHABLE("a decoded reply has a body");
}

static void set_error_of(struct request *r, const struct answer *a)
{
	if (a->status == KV_OK)
		r->error.status = KV_OK; /* request_finish leaves no message */
	else if (a->message.size > 0)
		request_set_error(r, a->status, "%.*s (from %.80s)", (int)MIN(a->message.size, 150u),
				  (const char *)a->message.data, r->served_by->address);
	else
		request_set_error(r, a->status, "%s (from %.80s)", status_text(a->status), r->served_by->address);
}

/* Versions that exist now lie below the next ones of this client. */
static void observe_versions(struct cluster_clock *clock, const struct msg *m)
{
	if (!opcode_is_client(m->opcode) || m->opcode == OP_MAP)
		return;
	cluster_clock_observe_version(clock, m->result.version.hlc);
	for (uint32_t i = 0; i < m->result.item_count; i++)
		cluster_clock_observe_version(clock, m->result.items[i].org.hlc);
}

static bool value_is_whole(const struct msg *m)
{
	return (m->opcode != OP_GET && m->opcode != OP_WAIT) || m->result.status != KV_OK ||
	       m->result.value_hash == 0 || hash64(m->result.value) == m->result.value_hash;
}

/* A refusal that is no failure. */
static bool must_only_wait(const struct request *r, const struct answer *a)
{
	if (a->status != KV_THROTTLED)
		return retry_is_contention(a->status, a->in_doubt);

	/* A scan, a chain and the search for an outcome send as fast as they can, so a rate limit sets their pace. */
	bool searches = r->msg.opcode == OP_OUTCOME && r->msg.request.searching;
	return searches || r->seat.chain || opcode_has(r->msg.opcode, HAS_PAGE) || r->engine->config.wait_throttled;
}

/** A node goes by the deadline that it was sent. If progress has moved that since, only this try has failed. */
static enum kv_status status_of_try(const struct request *r, const struct answer *a)
{
	bool has_more_time = request_has_default_timeout(r) && r->progress.moved_us > r->on_link.sent_us;
	return a->status == KV_DEADLINE && has_more_time ? KV_UNAVAILABLE : a->status;
}

/* Counts the refusal. False if there is to be no further try. */
static bool may_retry(struct request *r, const struct answer *a)
{
	struct engine *e = r->engine;
	if (must_only_wait(r, a)) {
		/* A change of the cluster that goes by an outdated map stays in conflict. */
		if (!opcode_is_client(r->msg.opcode))
			return false;
		r->contentions++;
		return true; /* until the deadline */
	}
	/* An old map is no sign of overload. */
	bool budgeted = r->policy->budgeted && a->status != KV_STALE;
	if (budgeted)
		request_spend_budget(e);
	r->tries++;
	/* Another node can hold what this one has left in doubt. */
	enum retry_safety safety = request_may_be_held(r) && r->safety == RETRY_SAME ? RETRY_FOUND : r->safety;
	return r->tries < r->tries_max && retry_answer(safety, status_of_try(r, a), a->in_doubt) &&
	       (!budgeted || retry_budget_allows(&e->budget));
}

/*
 * The node may have no quorum because this region is cut off. A write to another region would then get no response and end in doubt,
 * so it goes only to those that respond to a PING first (pick.c). Returns how long that takes.
 */
static uint32_t check_other_regions(struct request *r, const struct link *from, const struct answer *a)
{
	struct link_set *links = &r->engine->links;
	if (links->span_us == 0 || a->status != KV_UNAVAILABLE || !request_is_write(r) || r->maybe_applied)
		return 0;
	usec_t longest_us = 0;
	r->no_quorum_us = link_heard_us(from);
	for (uint32_t i = 0; i < links->count; i++) {
		struct link *link = links->all[i];
		if (link == from || !link_is_open(link) || link_distance_us(link) == 0)
			continue;
		link_check(link);
		longest_us = MAX(longest_us, MIN(link_distance_us(link), ROUND_TRIP_MAX_US) + FAR_US);
	}
	return (uint32_t)(longest_us / USEC_PER_MSEC);
}

/*
 * A node that starts or stops speaks only for itself, also with the time that it asks for. That is no sign of overload, so if
 * another node is left to ask, R goes there at once, and it counts neither as a try nor against the budget.
 */
static bool take_detour(struct request *r, struct link *from, const struct answer *a)
{
	if ((a->status != KV_NOT_READY && a->status != KV_CLOSED) || r->tries_max == 1 ||
	    r->detours == DETOURS_MAX || (a->in_doubt && !retry_unanswered(r->safety)))
		return false;
	request_mark_tried(r, from);
	r->prefer = pick_link(r);
	if (!r->prefer)
		return false;
	r->detours++;
	r->maybe_applied |= request_is_write(r) && a->in_doubt;
	request_make_ready(r);
	return true;
}

/*
 * An update whose key has no quorum goes to that node once more, to be held. No record will name that try, so it is never repeated
 * in doubt. If it is refused, the next try is strong again.
 */
static bool ask_to_hold(struct request *r, struct link *from, const struct answer *a)
{
	struct msg_request *m = &r->msg.request;
	if (!r->could_hold || a->in_doubt || r->maybe_applied)
		return false;
	if (m->hold != HOLD_NONE) {
		m->hold = HOLD_NONE;
		r->safety = RETRY_FOUND;
		return false;
	}
	if (!r->reply->msg.result.can_hold)
		return false;
	if (!m->may_hold) {
		request_set_error(
			r, a->status,
			"the key has no quorum (from %.80s); to let one replica take this update and merge it later, "
			"set may_hold, or pass --may-hold to kvctl",
			from->address);
		return false;
	}
	m->hold = HOLD_FIRST;
	r->safety = RETRY_ONCE;
	r->prefer = from;
	request_make_ready(r);
	return true;
}

/* The node has refused R because of the earlier writes of its run. That is no failure of R, and the next run is shorter. */
static bool rejoin_chain(struct request *r, const struct answer *a)
{
	if (!r->seat.chain || r->msg.request.chain.index <= 1)
		return false;
	if (a->status != KV_CONFLICT && a->status != KV_THROTTLED && a->status != KV_OVERLOADED)
		return false;
	if (a->in_doubt && (r->tries_max == 1 || !retry_unanswered(r->safety)))
		return false;

	r->maybe_applied |= a->in_doubt;
	request_note_progress(r, PROGRESS_AHEAD, order_moved_us(r));
	request_make_ready(r);
	return true;
}

/** When the node that has refused R with A was last known to be serving others in its place; 0 if A has another reason. */
static usec_t busy_at_us(const struct request *r, const struct link *from, const struct answer *a)
{
	if (a->busy)
		return link_heard_us(from);

	/* A rate limit is no result for a write that may have been applied. */
	if (a->status == KV_THROTTLED && r->maybe_applied)
		return link_heard_us(from);

	return a->status == KV_OVERLOADED ? MAX(link_served_us(from), link_quorum_us(from)) : 0;
}

/* The node has only had no time for R. That is no failure, so R goes back there, and it counts neither as a try nor against the budget. */
static bool wait_for_busy_node(struct request *r, struct link *from, const struct answer *a)
{
	if (!request_has_default_timeout(r) || r->tries_max == 1 || (a->in_doubt && !retry_unanswered(r->safety)))
		return false;

	usec_t busy_us = busy_at_us(r, from, a), now_us = clock_mono_us();
	request_note_progress(r, PROGRESS_BUSY, busy_us);

	/* It may also have stopped. Half of the timeout is kept for other nodes. */
	usec_t resume_us = now_us + retry_pause_us(&r->engine->links.rng, /* try= */ 1, a->retry_after_ms);
	if (busy_us == 0 || resume_us > MIN(busy_us, r->progress.moved_us) + r->timeout_ms * USEC_PER_MSEC / 2)
		return false;

	/* A transaction has given up its locks, whereas other requests have only waited. */
	if (r->msg.opcode == OP_TXN && a->busy && a->status != KV_OVERLOADED)
		request_note_wasted_try(r);

	r->maybe_applied |= request_is_write(r) && a->in_doubt;
	request_pause_until(r, resume_us);
	return true;
}

static void refused(struct request *r, struct link *from, const struct answer *a)
{
	struct engine *e = r->engine;
	if (rejoin_chain(r, a) || ask_to_hold(r, from, a) || take_detour(r, from, a))
		return;
	request_follow_quorum(r, from);
	if (wait_for_busy_node(r, from, a))
		return;
	if (a->status == KV_CLOCK && r->reply->msg.hlc != 0)
		cluster_clock_correct(&e->clock, r->reply->msg.hlc + hlc_from_wall_us(link_unread_us(from)),
				      clock_boot_us());
	if (!may_retry(r, a)) {
		if (!refused_retry_start(r, a))
			request_finish(r, a->in_doubt);
		return;
	}
	if (request_is_write(r) && a->in_doubt)
		r->maybe_applied = true;
	if (!must_only_wait(r, a))
		request_mark_tried(r, from);
	if (a->status == KV_STALE && r->reply->msg.epoch > route_epoch(&e->route)) {
		begin_round(r); /* the new row decides */
		park(r);
		engine_fetch_map(e, from);
		return;
	}
	uint32_t check_ms = check_other_regions(r, from, a);
	pause_request(r, MAX(a->retry_after_ms, check_ms));
}

/** The node's last word has to get back in time. */
static uint32_t time_at_node_ms(const struct request *r, uint32_t left_ms)
{
	usec_t trip_ms = request_has_default_timeout(r) ? link_distance_us(r->at) / USEC_PER_MSEC : 0;
	return left_ms - (uint32_t)MIN(trip_ms, (usec_t)left_ms / 2);
}

const struct request_policy request_policy_usual = {.budgeted = true,
						    .attempt_end_us = request_share_end_us,
						    .attempt_passed = request_share_passed,
						    .node_deadline_ms = time_at_node_ms,
						    .refused = refused};

/* An empty node, such as one whose disk is not mounted, must not hide the cluster of the other endpoints. */
static bool pass_empty_node(struct request *r, struct link *from)
{
	const struct msg *m = &r->reply->msg;
	if (m->opcode != OP_MAP || m->map.map || r->engine->route.map || r->detours == DETOURS_MAX)
		return false;
	request_mark_tried(r, from);
	struct link *next = pick_link(r);
	if (!next || link_is_paused(next, clock_mono_us()))
		return false;
	r->prefer = next;
	r->detours++;
	r->answered_in_round = true;
	request_make_ready(r);
	return true;
}

void request_answered(struct link_try *t, struct reply *reply)
{
	struct request *r = request_of(t);
	KV_ASSERT(r->phase == REQUEST_SENT);
	drop_reply(r);
	r->reply = reply;
	r->served_by = TAKE_PTR(r->at);
	r->took_us = clock_mono_us() - r->on_link.sent_us;

	request_follow_link(r, r->served_by);
	if (link_reply_is_progress(&reply->msg))
		order_note_progress(r, link_heard_us(r->served_by));

	/* A node answers the writes of a ballot in any order, and the program hears of them in that of its calls. */
	r->keeps_answer = write_chain_is_follower(r) && reply->msg.opcode == r->msg.opcode &&
			  retry_is_decided(&reply->msg.result);
	if (r->keeps_answer)
		stay_behind(r);
	else
		take_answer(r);
}

/* Ends or retries R, which is in no list, as its reply says. */
static void take_answer(struct request *r)
{
	struct engine *e = r->engine;
	struct link *from = r->served_by;
	struct reply *reply = r->reply;
	r->keeps_answer = false;

	struct answer a = answer_of(&reply->msg);
	a.busy = opcode_has(reply->msg.opcode, IS_OPERATION) && reply->msg.result.busy;
	if (reply->msg.opcode == OP_ERROR && a.status == KV_OK)
		a.status = KV_INTERNAL;
	/* A node that is cut off denies that the cluster is archived. Its old map shows that another node knows better. */
	if (a.status == KV_REFUSED && r->msg.opcode == OP_WATCH && r->msg.request.all_buckets &&
	    reply->msg.epoch < e->heard_epoch)
		a = (struct answer){.status = KV_NOT_READY,
				    .message = slice_str("the node has an old cluster map")};
	if (a.status == KV_OK && pass_empty_node(r, from))
		return;
	if (!value_is_whole(&reply->msg))
		a = (struct answer){.status = KV_CORRUPT,
				    .message = slice_str("the value does not match its hash")};
	set_error_of(r, &a);
	if (status_class(a.status) == STATUS_DONE) {
		observe_versions(&e->clock, &reply->msg);
		defaults_confirm(r);
		/* Nodes cannot rule out an eventual write. */
		if (r->msg.opcode == OP_OUTCOME && reply->msg.result.outcome == OUTCOME_NOT_APPLIED &&
		    request_id_label(r->msg.request.rid) == REQUEST_WEAK)
			reply->msg.result.outcome = OUTCOME_EXPIRED;
		if (a.status == KV_OK && opcode_has(r->msg.opcode, KEY_WRITE))
			cluster_clock_acknowledged(&e->clock, reply->msg.result.version.hlc);
		if (r->policy->budgeted)
			retry_budget_succeeded(&e->budget);
		if (!r->hedged && r->policy->budgeted)
			retry_budget_succeeded(&e->hedge_budget);
		request_finish(r, false);
		return;
	}
	enum defaults_next next = defaults_learn(r, &reply->msg);
	if (next == DEFAULTS_IN_DOUBT) {
		request_set_error(r, KV_IN_DOUBT, WEAK_TRY_TEXT);
		request_finish(r, /* answered_in_doubt= */ true);
		return;
	}
	if (next == DEFAULTS_RESEND) {
		r->sent_count--;
		r->prefer = from;
		request_make_ready(r);
		return;
	}
	if (!status_is_known((uint32_t)a.status))
		a.in_doubt = true; /* a newer node's code: the careful reading */
	r->refused_count += refuses_try(r, &a);
	r->answered_in_round = true;
	r->policy->refused(r, from, &a);
}

void request_refused(struct link_try *t, enum kv_status status, const char *why)
{
	request_of(t)->at = NULL;
	request_fail(request_of(t), status, "%s", why);
}

void request_lost(struct link_try *t, bool sent, enum kv_status status, const char *why)
{
	struct request *r = request_of(t);
	struct link *from = TAKE_PTR(r->at);
	request_follow_link(r, from);
	request_mark_tried(r, from);
	request_set_error(r, status, "%s", why);
	if (!sent) {
		r->timed_out_in_round |= from->timed_out && r->target != TARGET_NODE && r->target != TARGET_ADDRESS;
		request_make_ready(r);
		return;
	}
	if (request_is_write(r))
		r->maybe_applied = true;
	r->tries++;
	r->answered_in_round = true;
	if (!retry_unanswered(r->safety) || r->tries >= r->tries_max)
		give_up(r);
	else
		request_make_ready(r);
}
