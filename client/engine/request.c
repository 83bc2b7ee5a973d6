/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/request.h"

#include <stdarg.h>

#include "base/hash.h"
#include "base/rng.h"
#include "client/engine/defaults.h"
#include "client/engine/engine.h"
#include "client/engine/hedge.h"
#include "client/engine/long_poll.h"
#include "client/engine/pick.h"
#include "proto/codec.h"
#include "proto/keyhash.h"
#include "proto/opcode.h"

enum {
	ATTEMPT_MIN_MS = 20, /* less than this left: no try after the present one */
};

#define WEAK_TRY_TEXT                                                                                              \
	"the write must be strong, but a try at a weaker level may have been applied; read the key, or write it again with a new request ID"

static void on_timer(struct timer *timer);

/** True if R's name may be that of a transaction. A node that knows no owners lets any user cancel it by its name. */
static bool needs_secret_name(const struct request *r)
{
	return r->msg.opcode == OP_TXN || r->target == TARGET_CLOCK;
}

void request_init(struct request *r, uint16_t opcode, enum request_target target, enum retry_safety safety,
		  void (*done)(struct request *r))
{
	*r = (struct request){
		.msg = {.opcode = opcode},
		.target = target,
		.safety = safety,
		.tries_max = 1,
		.node = NODE_NONE,
		.done = done,
		.timer = {.fire = on_timer},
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

/* The code alone must not claim that nothing happened. */
static void set_in_doubt(const struct request *r, struct kv_error *error)
{
	error->in_doubt = true;
	error->write = request_write_id(r);
	if (status_class(error->status) != STATUS_DOUBT)
		error->status = KV_IN_DOUBT;
}

enum kv_status request_refuse(const struct request *r, enum kv_status status, struct kv_error *err)
{
	if (!r->id_given)
		return status;
	if (err)
		set_in_doubt(r, err);
	return KV_IN_DOUBT;
}

/* True if the error of R holds for every try: the request itself is wrong, or the refusal is its stored outcome. */
static bool fails_every_try(const struct request *r)
{
	const struct msg *reply = r->reply && r->reply->msg.opcode == r->msg.opcode ? &r->reply->msg : NULL;
	return r->error.status == KV_INVALID ||
	       (reply && (reply->result.txn.failed > 0 || reply->result.update.refusal == REFUSAL_TOO_LARGE));
}

/* Takes R out of the list or link it is in. */
static void request_detach(struct request *r, bool gave_up)
{
	switch (r->phase) {
	case REQUEST_QUEUED:
	case REQUEST_SENT:
		if (r->at)
			link_remove(r->at, r, gave_up);
		break;
	case REQUEST_READY:
	case REQUEST_PARKED:
		if (ilink_is_linked(&r->place))
			ilist_remove(&r->place);
		break;
	case REQUEST_NEW:
	case REQUEST_PAUSED:
	case REQUEST_DONE:
		break;
	}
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
	if (other) {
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

/* Every path ends here, once. R is detached, its error filled but for in_doubt. */
static void request_finish(struct request *r, bool answered_in_doubt)
{
	KV_ASSERT(r->phase != REQUEST_DONE);
	struct engine *e = r->engine;
	judge_cluster(r);
	enum kv_status status = r->error.status;
	bool ok = status_class(status) == STATUS_DONE;
	bool sent_elsewhere = !ok && r->id_given && !fails_every_try(r);
	r->error.in_doubt = false;
	if (request_is_write(r) && !ok && (r->maybe_applied || answered_in_doubt || sent_elsewhere))
		set_in_doubt(r, &r->error);
	if (status == KV_OK)
		r->error.message[0] = '\0';
	if (r->in_lane && !needs_secret_name(r))
		lanes_end(&e->lanes, r->lane, r->error.in_doubt);
	r->in_lane = false;
	r->phase = REQUEST_DONE;
	r->at = NULL;
	engine_timer_clear(e, &r->timer);
	ilist_remove(&r->active);
	ilist_push_back(&e->finished, &r->place);
	hedge_cancel(r);
}

static void set_error(struct request *r, enum kv_status status, const char *format, ...) PRINTF_LIKE(3, 4);

static void set_error(struct request *r, enum kv_status status, const char *format, ...)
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

void request_fail(struct request *r, enum kv_status status, const char *format, ...)
{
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

static void make_ready(struct request *r)
{
	r->phase = REQUEST_READY;
	r->at = NULL;
	engine_timer_set(r->engine, &r->timer, r->deadline_us);
	ilist_push_back(&r->engine->ready, &r->place);
}

static void park(struct request *r)
{
	r->phase = REQUEST_PARKED;
	r->at = NULL;
	engine_timer_set(r->engine, &r->timer, r->deadline_us);
	ilist_push_back(&r->engine->parked, &r->place);
}

/* Ends R with the error it has, at the end of its tries. */
static void give_up(struct request *r)
{
	drop_reply(r);
	request_finish(r, false);
}

/* A retry after a pause, unless that would only end at the deadline. */
static void pause_request(struct request *r, uint32_t at_least_ms)
{
	uint32_t try = MAX(r->tries + r->contentions, 1u);
	usec_t resume_us = clock_mono_us() + retry_pause_us(&r->engine->rng, try, at_least_ms);
	if (resume_us >= r->deadline_us) {
		give_up(r);
		return;
	}
	r->phase = REQUEST_PAUSED;
	r->at = NULL;
	engine_timer_set(r->engine, &r->timer, resume_us);
}

static void deadline_passed(struct request *r)
{
	char why[128] = "";
	if (r->phase == REQUEST_SENT)
		snprintf(why, sizeof why, "no response from %.80s", r->at->address);
	else if (r->phase == REQUEST_QUEUED && link_is_open(r->at))
		snprintf(why, sizeof why, "not sent: too many requests are in flight to %.80s", r->at->address);
	else if (r->phase == REQUEST_QUEUED && r->at->hello)
		snprintf(why, sizeof why, "not sent: %.80s has not checked the password yet", r->at->address);
	else if (r->phase == REQUEST_QUEUED)
		snprintf(why, sizeof why, "not sent: no connection to %.80s", r->at->address);
	else
		snprintf(why, sizeof why, "%.110s", r->error.message[0] ? r->error.message : "not sent");
	if (r->phase == REQUEST_SENT && request_is_write(r))
		r->maybe_applied = true;
	request_detach(r, /* gave_up= */ true);
	drop_reply(r);
	set_error(r, KV_DEADLINE, "timed out after %u ms: %s", r->timeout_ms, why);
	request_finish(r, false);
}

static void begin_round(struct request *r) { memset(r->tried, 0, sizeof r->tried); }

void request_mark_tried(struct request *r, const struct link *link)
{
	if (link)
		r->tried[link->number / 64] |= UINT64_C(1) << link->number % 64;
}

/* A node that is alive refuses what it cannot start within a third of its deadline, so it is not silent for longer. */
static bool is_forsaken(const struct request *r, usec_t now_us)
{
	return link_is_silent(r->at, r->timeout_ms * USEC_PER_MSEC / 3, now_us);
}

/* The node did not answer in its share of the time: another may. */
static void attempt_passed(struct request *r)
{
	struct link *from = r->at;
	usec_t now_us = clock_mono_us();
	set_error(r, KV_DEADLINE, "no response from %.80s in time", from->address);
	retry_budget_failed(&r->engine->budget);
	/* A node that is overloaded and still responds has not lost the request, and a second one would add to the load. */
	bool busy = link_is_overloaded(from, now_us) && !link_is_paused(from, now_us) && !is_forsaken(r, now_us);
	if (busy || !retry_budget_allows(&r->engine->budget)) {
		engine_timer_set(r->engine, &r->timer, r->deadline_us); /* then wait for this one */
		return;
	}
	if (request_is_write(r))
		r->maybe_applied = true;
	r->tries++;
	request_mark_tried(r, from);
	r->answered_in_round = true;
	link_remove(from, r, /* gave_up= */ true);
	make_ready(r);
}

/* A poll that starts a watch with a short time-out cannot wait for the keep-alive, and is timed like any read. */
static bool is_parked_poll(const struct request *r)
{
	return r->park_ms > POLL_AT_ONCE_MS || (request_is_poll(r) && r->timeout_ms >= POLL_GRACE_MS);
}

/* How long to wait for this node before another is asked; the rest of the time is kept for that. */
static usec_t attempt_deadline_us(const struct request *r, usec_t now_us)
{
	bool has_others = r->target != TARGET_NODE && r->target != TARGET_ADDRESS;
	usec_t left_us = r->deadline_us - MIN(r->deadline_us, now_us);
	if (is_parked_poll(r))
		return MIN(r->deadline_us, now_us + POLL_CHECK_MS * USEC_PER_MSEC);
	if (!has_others || r->tries + 1 >= r->tries_max || left_us < ATTEMPT_MIN_MS * USEC_PER_MSEC)
		return r->deadline_us;
	return now_us + left_us * 3 / 5;
}

/* Waits for the link R is on until END_US, or until a hedge is due. */
static void wait_for_node(struct request *r, usec_t now_us, usec_t end_us)
{
	r->attempt_end_us = end_us;
	engine_timer_set(r->engine, &r->timer, MIN(end_us, hedge_due_us(r, now_us)));
}

static void wait_in_queue(struct request *r)
{
	r->queued_us = clock_mono_us();
	/* Looking again and again is costly in the long queue of an overloaded node, so there it is done once. */
	bool last = link_is_overloaded(r->at, r->queued_us) &&
		    r->queued_us + r->timeout_ms * USEC_PER_MSEC / 2 > r->deadline_us;
	wait_for_node(r, r->queued_us, last ? r->deadline_us : attempt_deadline_us(r, r->queued_us));
}

/* A node that takes nothing leaves the request to another: no byte of it is on its way. */
static void turn_passed(struct request *r)
{
	struct link *from = r->at;
	usec_t now_us = clock_mono_us();
	/* The queue of an overloaded node may stand still while the node responds. */
	bool stuck = !link_is_overloaded(from, now_us) && link_is_stuck(from, r);
	if (!stuck && !is_forsaken(r, now_us)) {
		wait_in_queue(r);
		return;
	}
	set_error(r, KV_UNAVAILABLE, "not sent: %.80s is not accepting requests", from->address);
	request_mark_tried(r, from);
	link_remove(from, r, /* gave_up= */ true);
	make_ready(r);
}

/* A parked poll stays for as long as its node shows signs of life. */
static void poll_passed(struct request *r)
{
	struct link *from = r->at;
	usec_t now_us = clock_mono_us();
	if (link_keep_alive(from, now_us)) {
		wait_for_node(r, now_us, attempt_deadline_us(r, now_us));
		return;
	}
	link_remove(from, r, /* gave_up= */ true);
	r->at = from;
	char why[128];
	snprintf(why, sizeof why, "%.80s stopped responding", from->address);
	request_lost(r, /* sent= */ true, KV_UNAVAILABLE, why);
}

static void hedge_passed(struct request *r)
{
	hedge_start(r);
	engine_timer_set(r->engine, &r->timer, r->attempt_end_us);
}

static void on_timer(struct timer *timer)
{
	struct request *r = container_of(timer, struct request, timer);
	usec_t now_us = clock_mono_us();
	if (now_us >= r->deadline_us)
		deadline_passed(r);
	else if (r->at && now_us < r->attempt_end_us)
		hedge_passed(r);
	else if (r->phase == REQUEST_PAUSED)
		make_ready(r);
	else if (r->phase == REQUEST_SENT && is_parked_poll(r))
		poll_passed(r);
	else if (r->phase == REQUEST_SENT)
		attempt_passed(r);
	else if (r->phase == REQUEST_QUEUED)
		turn_passed(r);
	else
		engine_timer_set(r->engine, &r->timer, r->deadline_us);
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

/* The label fits the last try that may have had an effect. */
static void label_id(struct request *r, uint64_t owner)
{
	struct msg_request *m = &r->msg.request;
	enum request_label label = m->level == LEVEL_STRONG ? REQUEST_STRONG : REQUEST_WEAK;
	if (r->in_lane && !r->maybe_applied)
		m->rid = request_id_make(r->lane, owner, r->target == TARGET_CLOCK ? REQUEST_SAVED : label);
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
	label_id(r, r->engine->owner);
	set_error(r, KV_OK, "%s", "");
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
		set_error(r, KV_OK, "%s", "");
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

void request_route(struct request *r)
{
	KV_ASSERT(r->phase == REQUEST_READY);
	if (would_outgrow_id(r)) {
		request_fail(r, KV_IN_DOUBT, WEAK_TRY_TEXT);
		return;
	}
	if (settle_map_needs(r))
		return;
	struct link *link = pick_link(r);
	if (!link && r->answered_in_round) {
		/* All have been asked, some answered: begin again. */
		begin_round(r);
		r->answered_in_round = false;
		link = pick_link(r);
	}
	if (link) {
		link_submit(link, r);
		wait_in_queue(r);
		return;
	}
	if (r->error.message[0] == '\0')
		set_error(r, KV_UNAVAILABLE, "no node can be reached");
	begin_round(r);
	r->tries++;
	if (r->tries >= r->tries_max)
		give_up(r);
	else
		pause_request(r, 0);
}

/* The ID follows when the write is sent, because its label depends on the connection and the level. */
static void take_lane(struct request *r)
{
	struct lanes *lanes = &r->engine->lanes;
	r->in_lane = true;
	r->lane = needs_secret_name(r) ? lanes_take_secret(lanes, rng_entropy()) : lanes_take(lanes, r->key_hash);
}

void request_start(struct request *r, struct engine *engine)
{
	KV_ASSERT(r->phase == REQUEST_NEW);
	KV_ASSERT(r->timeout_ms > 0);
	KV_ASSERT(r->tries_max > 0);
	r->engine = engine;
	usec_t start_us = clock_mono_us() + r->delay_ms * USEC_PER_MSEC;
	r->deadline_us = start_us + r->timeout_ms * USEC_PER_MSEC;
	ilist_push_back(&engine->active, &r->active);
	if (request_is_write(r) && opcode_is_client(r->msg.opcode) && !r->has_time)
		take_lane(r);
	defaults_apply(r);
	request_assign_time(r);
	if (r->delay_ms == 0) {
		make_ready(r);
		return;
	}
	r->phase = REQUEST_PAUSED;
	engine_timer_set(engine, &r->timer, start_us);
}

void request_requeue(struct request *r) { make_ready(r); }

/* ---- Sending ---- */

void request_assign_time(struct request *r)
{
	struct engine *e = r->engine;
	if (r->has_time || !request_is_write(r) || !opcode_is_client(r->msg.opcode))
		return;
	if (!cluster_clock_is_set(&e->clock))
		return;
	/* The session may come from another client, whose clock is ahead of this one's or, in a damaged token, of all: other writes go by ours. */
	hlc_t seen = session_token_hlc(r->msg.request.session);
	r->msg.request.t0 = MAX(cluster_clock_issue(&e->clock, clock_boot_us()), seen + 1);
	if (r->msg.request.level == LEVEL_STRONG)
		r->msg.request.after = e->clock.eventual;
	else
		e->clock.eventual = MAX(e->clock.eventual, r->msg.request.t0);
	r->has_time = true;
}

/** For a node that waits for another one: it is to say which did not answer before nobody listens any more. */
static uint32_t answer_within_ms(uint32_t left_ms) { return MAX(left_ms - left_ms / 10, 1u); }

/** The time spent so far is taken from the time that it may be parked. */
static uint32_t park_left_ms(const struct request *r, uint32_t left_ms)
{
	uint32_t spent_ms = r->timeout_ms - MIN(left_ms, r->timeout_ms);
	return MAX(r->park_ms - MIN(spent_ms, r->park_ms), MIN(r->park_ms, (uint32_t)POLL_READ_MS));
}

bool request_encode(struct request *r, uint64_t id, struct buf *out)
{
	struct engine *e = r->engine;
	struct msg *m = &r->msg;
	usec_t now_us = clock_mono_us();
	usec_t left_us = r->deadline_us > now_us ? r->deadline_us - now_us : 1;
	uint32_t left_ms = (uint32_t)((left_us + USEC_PER_MSEC - 1) / USEC_PER_MSEC);
	m->id = id;
	m->epoch = route_epoch(&e->route);
	if (opcode_body(m->opcode, false) == BODY_REQUEST) {
		m->request.deadline_ms = request_is_poll(r) ? park_left_ms(r, left_ms) : left_ms;
		/* A node cannot rule out what a retry's first try did, so it doubts where it could refuse. A try that was
		 * refused did nothing, and the next one is the first again. */
		m->request.attempt = r->attempts_before + (r->maybe_applied ? r->sent_count : 0);
		m->request.attempt = MAX(m->request.attempt, (uint32_t)r->id_given);
		label_id(r, r->at->owner);
		request_assign_time(r);
		if (request_is_write(r) && !r->has_time)
			r->safety = RETRY_ONCE; /* the node makes a name for it, another one each time */
	} else if (m->opcode == OP_CLUSTER_INIT) {
		m->cluster_init.deadline_ms = answer_within_ms(left_ms);
	} else if (m->opcode == OP_CLUSTER_CHANGE) {
		m->change.deadline_ms = MIN(answer_within_ms(left_ms), DEADLINE_MAX_MS);
	} else if (m->opcode == OP_CATALOG_CHANGE) {
		m->catalog_change.deadline_ms = MIN(answer_within_ms(left_ms), DEADLINE_MAX_MS);
	} else if (m->opcode == OP_CATALOG_LIST) {
		m->catalog_list.deadline_ms = MIN(answer_within_ms(left_ms), DEADLINE_MAX_MS);
	}
	enum kv_status status = codec_encode(m, out);
	if (status != KV_OK) {
		r->phase = REQUEST_READY; /* in no list */
		request_fail(r, status, "the request cannot be sent: %s", kv_status_text(status));
		return false;
	}
	r->phase = REQUEST_SENT;
	r->sent_count++;
	r->sent_us = now_us;
	wait_for_node(r, now_us, retry_unanswered(r->safety) ? attempt_deadline_us(r, now_us) : r->deadline_us);
	return true;
}

/* ---- What happened ---- */

struct answer {
	enum kv_status status;
	bool in_doubt;
	uint32_t retry_after_ms;
	struct slice message;
};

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

/* A refusal that is no failure. A scan sends its pages as fast as it can, so a rate limit sets its pace. */
static bool must_only_wait(const struct request *r, const struct answer *a)
{
	return retry_is_contention(a->status, a->in_doubt) ||
	       (a->status == KV_THROTTLED &&
		(r->engine->config.wait_throttled || opcode_has(r->msg.opcode, HAS_PAGE)));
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
	if (request_is_poll(r))
		return ++r->tries < r->tries_max && retry_answer(r->safety, a->status, a->in_doubt);
	/* An old map is no sign of overload. */
	bool stale = a->status == KV_STALE;
	if (!stale)
		retry_budget_failed(&e->budget);
	r->tries++;
	return r->tries < r->tries_max && retry_answer(r->safety, a->status, a->in_doubt) &&
	       (stale || retry_budget_allows(&e->budget));
}

/* The node had no room for the poll's reply. That is no failure: the poll returns there in its turn, with all its time. */
static void poll_crowded_out(struct request *r, struct link *from, uint32_t turn_ms)
{
	usec_t resume_us = clock_mono_us() + MIN(MAX(turn_ms, 1u), DEADLINE_MAX_MS) * USEC_PER_MSEC;
	r->attempts_before++;
	r->prefer = from;
	r->deadline_us = resume_us + r->timeout_ms * USEC_PER_MSEC;
	if (r->limit_us != 0)
		r->deadline_us = MIN(r->deadline_us, r->limit_us);
	r->phase = REQUEST_PAUSED;
	engine_timer_set(r->engine, &r->timer, MIN(resume_us, r->deadline_us));
}

static void refused(struct request *r, struct link *from, const struct answer *a)
{
	struct engine *e = r->engine;
	r->answered_in_round = true;
	if (a->status == KV_AGAIN && request_is_poll(r)) {
		poll_crowded_out(r, from, a->retry_after_ms);
		return;
	}
	if (a->status == KV_CLOCK)
		cluster_clock_correct(&e->clock, r->reply->msg.hlc, clock_boot_us());
	if (!may_retry(r, a)) {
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
	pause_request(r, a->retry_after_ms);
}

void request_answered(struct request *r, struct reply *reply)
{
	KV_ASSERT(r->phase == REQUEST_SENT);
	struct link *from = TAKE_PTR(r->at);
	struct engine *e = r->engine;
	drop_reply(r);
	r->reply = reply;
	r->served_by = from;
	r->took_us = clock_mono_us() - r->sent_us;
	struct answer a = answer_of(&reply->msg);
	if (reply->msg.opcode == OP_ERROR && a.status == KV_OK)
		a.status = KV_INTERNAL;
	if (!value_is_whole(&reply->msg))
		a = (struct answer){.status = KV_CORRUPT,
				    .message = slice_str("the value does not match its hash")};
	if (a.status != KV_OK && a.message.size > 0)
		set_error(r, a.status, "%.*s (from %.80s)", (int)MIN(a.message.size, 150u),
			  (const char *)a.message.data, from->address);
	else
		set_error(r, a.status, "%s (from %.80s)", kv_status_text(a.status), from->address);
	if (status_class(a.status) == STATUS_DONE) {
		observe_versions(&e->clock, &reply->msg);
		/* Nodes cannot rule out an eventual write. */
		if (r->msg.opcode == OP_OUTCOME && reply->msg.result.outcome == OUTCOME_NOT_APPLIED &&
		    request_id_label(r->msg.request.rid) == REQUEST_WEAK)
			reply->msg.result.outcome = OUTCOME_EXPIRED;
		if (a.status == KV_OK && opcode_has(r->msg.opcode, KEY_WRITE))
			cluster_clock_acknowledged(&e->clock, reply->msg.result.version.hlc);
		if (!request_is_poll(r))
			retry_budget_succeeded(&e->budget);
		if (!r->hedged && !request_is_poll(r))
			retry_budget_succeeded(&e->hedge_budget);
		request_finish(r, false);
		return;
	}
	enum defaults_next next = defaults_learn(r, &reply->msg);
	if (next == DEFAULTS_IN_DOUBT) {
		set_error(r, KV_IN_DOUBT, WEAK_TRY_TEXT);
		request_finish(r, /* answered_in_doubt= */ true);
		return;
	}
	if (next == DEFAULTS_RESEND) {
		r->sent_count--;
		r->prefer = from;
		make_ready(r);
		return;
	}
	if (!status_is_known((uint32_t)a.status))
		a.in_doubt = true; /* a newer node's code: the careful reading */
	refused(r, from, &a);
}

void request_lost(struct request *r, bool sent, enum kv_status status, const char *why)
{
	struct link *from = TAKE_PTR(r->at);
	request_mark_tried(r, from);
	set_error(r, status, "%s", why);
	if (!sent) {
		make_ready(r);
		return;
	}
	if (request_is_write(r))
		r->maybe_applied = true;
	r->tries++;
	r->answered_in_round = true;
	if (!retry_unanswered(r->safety) || r->tries >= r->tries_max)
		give_up(r);
	else
		make_ready(r);
}
