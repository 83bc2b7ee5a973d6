/* SPDX-License-Identifier: Apache-2.0 */
/* What a reply, or the loss of a connection, leads to: the end of the request, or another try. See request.h. */
#include "base/hash.h"
#include "client/engine/pick.h"
#include "client/engine/refused_retry.h"
#include "client/engine/request_inside.h"
#include "proto/opcode.h"
#include "proto/request_facts.h"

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

void request_set_error_of_reply(struct request *r)
{
	const struct answer last = answer_of(&r->reply->msg);
	set_error_of(r, &last);
}

/* True if A refuses this try. A node adds its doubt to these codes for every retry, and so for every try with a given ID. */
static bool refuses_try(const struct request *r, const struct answer *a)
{
	bool refusal = status_class(a->status) == STATUS_FINAL || a->status == KV_NO_SPACE ||
		       a->status == KV_OVERLOADED || a->status == KV_THROTTLED || a->status == KV_CLOCK;
	return !a->in_doubt || (refusal && r->id_given && r->attempts_before == 0);
}

/* Versions that exist now lie below the next ones of this client. */
static void observe_versions(struct cluster_clock *clock, const struct msg *m)
{
	if (!opcode_is_client(m->opcode) || m->opcode == OP_MAP)
		return;
	cluster_clock_observe_version(clock, m->result.version.hlc);
	for (uint32_t i = 0; i < m->result.item_count; i++)
		cluster_clock_observe_version(clock, m->result.items[i].org.hlc);
	for (uint32_t i = 0; i < m->result.txn.count; i++)
		cluster_clock_observe_version(clock, m->result.txn.results[i].version.hlc);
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
	/* A session's read waits for a replica to return. Another node may still reach it. */
	if (r->msg.opcode == OP_GET && r->msg.request.level == LEVEL_SESSION && a->status == KV_UNAVAILABLE &&
	    a->retry_after_ms > 0) {
		r->contentions++;
		return true;
	}

	/* An old map is no sign of overload. */
	bool budgeted = r->policy->budgeted && a->status != KV_STALE;
	if (budgeted)
		request_spend_budget(e);
	r->tries++;
	return r->tries < r->tries_max && retry_answer(r->safety, status_of_try(r, a), a->in_doubt) &&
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

/** Pings or dials the nodes that could serve R, apart from FROM, which may be NULL. Returns how long their responses take. */
static uint32_t reach_other_nodes(const struct request *r, const struct link *from)
{
	const struct engine *e = r->engine;

	/* If R is not local after all, another region may serve it. */
	bool stays = locality_binds(r);
	for (uint32_t i = 0; i < e->links.count; i++) {
		struct link *link = e->links.all[i];
		if (link != from && !link->aside && !(stays && locality_is_remote(&e->locality, link)))
			link_reach(link, clock_mono_us());
	}
	return stays ? 0 : (uint32_t)(e->links.span_us / USEC_PER_MSEC);
}

/*
 * The region of R has no majority, so some of its nodes are probably silent. R would wait for them in vain, and goes only to those that
 * respond first (pick.c). Returns how long that takes.
 */
static uint32_t check_own_region(struct request *r, const struct link *from, const struct answer *a)
{
	if (a->status != KV_UNAVAILABLE)
		return 0;

	r->no_quorum_us = link_heard_us(from);
	return reach_other_nodes(r, from);
}

bool request_checks_region_late(struct request *r)
{
	usec_t refused_us = r->refused_before_map_us;
	KV_ASSERT(refused_us != 0);
	if (!locality_may_bind(r))
		return false;

	uint32_t check_ms = reach_other_nodes(r, /* from= */ NULL);

	/* It may not be local, and then the next node serves it at once. Only one that is silent makes the pause worthwhile. */
	if (clock_mono_us() < refused_us + r->engine->config.connect_timeout_ms * USEC_PER_MSEC)
		return false;

	r->refused_before_map_us = 0;
	r->no_quorum_us = refused_us;
	request_back_off(r, check_ms);
	return true;
}

/** A node outside a cluster waits for an operator. Any other that is not ready has just started, or is about to hear some news. */
static bool will_be_ready(struct request *r, const struct link *from, const struct answer *a)
{
	bool is_member = r->reply->msg.epoch != 0 || link_is_of_member(from);
	return a->status == KV_NOT_READY && is_member && request_awaits_readiness(r);
}

/*
 * A node that starts or stops speaks only for itself, also with the time that it asks for. That is no sign of overload, so it counts neither
 * as a try nor against the budget. R goes to another node at once, or else waits until one is ready.
 */
static bool take_detour(struct request *r, struct link *from, const struct answer *a)
{
	if ((a->status != KV_NOT_READY && a->status != KV_CLOSED) || r->tries_max == 1 ||
	    (a->in_doubt && !retry_unanswered(r->safety)))
		return false;

	request_mark_tried(r, from);
	r->prefer = r->detours < DETOURS_MAX ? pick_link(r) : NULL;
	if (!r->prefer && !will_be_ready(r, from, a))
		return false;

	r->maybe_applied |= request_is_write(r) && a->in_doubt;
	if (r->prefer) {
		r->detours++;
		request_make_ready(r);
	} else {
		request_back_off(r, MAX(a->retry_after_ms, RETRY_UNREADY_MS));
	}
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
	request_follow_line(r);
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

/* The node has only had no time for R. That is no failure, so R may go back there, and it counts neither as a try nor against the budget. */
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

	/* Only this node would still have the item that the try has popped. */
	if (r->maybe_applied && r->msg.opcode == OP_UPDATE && !request_is_recoverable(r))
		r->prefer = from;
	request_pause_until(r, resume_us);
	return true;
}

static void refused(struct request *r, struct link *from, const struct answer *a)
{
	struct engine *e = r->engine;
	if (a->in_doubt && !r->maybe_applied && r->msg.opcode == OP_UPDATE && !request_is_recoverable(r))
		r->keeper = from;

	if (rejoin_chain(r, a) || ask_to_hold(r, from, a) || take_detour(r, from, a))
		return;
	request_follow_quorum(r);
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
		request_begin_round(r); /* the new row decides */
		request_park(r);
		engine_fetch_map(e, from);
		return;
	}

	r->refused_before_map_us = a->status == KV_UNAVAILABLE && !e->route.map ? link_heard_us(from) : 0;
	uint32_t check_ms = locality_may_bind(r) ? check_own_region(r, from, a) : check_other_regions(r, from, a);
	request_back_off(r, MAX(a->retry_after_ms, check_ms));
}

const struct request_policy request_policy_usual = {.budgeted = true,
						    .attempt_end_us = request_share_end_us,
						    .attempt_passed = request_share_passed,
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

/** Another node has found the update applied, but only the node that left it in doubt may still have its value. True if that is asked. */
static bool return_to_keeper(struct request *r, const struct link *from)
{
	if (!r->keeper || r->keeper == from || r->applied || !r->reply->msg.result.update.lost)
		return false;

	/* The later writes of a chain have their answers, and wait for this one. */
	if (r->seat.chain)
		return false;

	/* The value is not worth a long wait. */
	if (!link_is_open(r->keeper) || link_health(r->keeper, clock_mono_us()) == LINK_FAILING)
		return false;

	r->applied = TAKE_PTR(r->reply);
	request_begin_round(r);
	r->prefer = TAKE_PTR(r->keeper);
	r->tries = 0;
	request_make_ready(r);
	return true;
}

void request_answered(struct link_try *t, struct reply *reply)
{
	struct request *r = request_of(t);
	KV_ASSERT(r->phase == REQUEST_SENT);
	request_drop_reply(r);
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
		request_stay_behind(r);
	else
		request_take_answer(r);
}

void request_take_answer(struct request *r)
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
	if (a.status == KV_OK && (pass_empty_node(r, from) || return_to_keeper(r, from)))
		return;
	if (!value_is_whole(&reply->msg))
		a = (struct answer){.status = KV_CORRUPT,
				    .message = slice_str("the value does not match its hash")};
	set_error_of(r, &a);
	if (status_class(a.status) == STATUS_DONE) {
		observe_versions(&e->clock, &reply->msg);
		defaults_confirm(r);
		if (!opcode_has(r->msg.opcode, IS_OPERATION))
			defaults_overhear(r, &reply->msg);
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
	if (next == DEFAULTS_IN_DOUBT || next == DEFAULTS_FALLS_SHORT) {
		request_set_error(r, KV_IN_DOUBT, "%s",
				  next == DEFAULTS_IN_DOUBT ? WEAK_TRY_TEXT : STRONG_TRY_TEXT);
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
		request_give_up(r);
	else
		request_make_ready(r);
}
