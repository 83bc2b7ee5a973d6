/* SPDX-License-Identifier: Apache-2.0 */
/* The timer of a request: what it sees of progress (progress.h), its deadline, and when it leaves a node. See request.h. */
#include "client/engine/hedge.h"
#include "client/engine/pick.h"
#include "client/engine/request_inside.h"
#include "client/engine/roll_call.h"
#include "proto/opcode.h"
#include "proto/request_facts.h"

enum {
	UPLOAD_CHECK_MS = 100,
	TRUST_SHARE = 10, /* of the timeout, until a node that is trusted is judged again */
	SHARE_FIFTHS = 3, /* of the time that is left go to one node, and the rest is kept for others */
};

/* ---- The deadline ---- */

static void set_deadline(struct request *r, usec_t deadline_us)
{
	r->on_link.deadline_us = r->deadline_us = deadline_us;
}

static enum timeout_kind timeout_kind_of(const struct request *r)
{
	const struct kv_config *config = &r->engine->config;
	if ((r->timeout_ms == 0 || r->shares_default) && !config->has_timeout)
		return TIMEOUT_DEFAULT;
	return config->wait_transfers ? TIMEOUT_FIXED_BUT_FOR_BYTES : TIMEOUT_FIXED;
}

void request_start_timeout(struct request *r, usec_t start_us)
{
	r->began_us = start_us;
	progress_init(&r->progress, timeout_kind_of(r), start_us);

	bool grows = request_has_default_timeout(r) && r->timeout_ms == 0 && opcode_has(r->msg.opcode, HAS_VALUE);
	r->timeout_ms = options_timeout_ms(&r->engine->config, r->timeout_ms);
	if (grows)
		r->timeout_ms += request_extra_ms(&r->msg.request);

	r->deadline_us = start_us + r->timeout_ms * USEC_PER_MSEC;
	request_stretch_timeout(r);
}

static void lengthen_timeout(struct request *r, uint32_t wanted_ms)
{
	uint32_t more_ms = MIN(wanted_ms, DEADLINE_MAX_MS - MIN(r->timeout_ms, DEADLINE_MAX_MS));
	r->on_link.timeout_ms = r->timeout_ms += more_ms;
	set_deadline(r, r->deadline_us + more_ms * USEC_PER_MSEC);
}

void request_stretch_timeout(struct request *r)
{
	uint32_t stretch_ms = request_has_default_timeout(r) ? r->engine->links.stretch_ms : 0;
	if (stretch_ms <= r->stretch_ms)
		return;

	lengthen_timeout(r, stretch_ms - r->stretch_ms);
	r->stretch_ms = stretch_ms;
}

void request_note_wasted_try(struct request *r)
{
	if (progress_note_wasted_try(&r->progress, r->took_us, r->timeout_ms * USEC_PER_MSEC))
		lengthen_timeout(r, r->timeout_ms);
}

void request_note_progress(struct request *r, enum progress_sign sign, usec_t at_us)
{
	if (at_us <= r->progress.moved_us)
		return;

	if (progress_note(&r->progress, sign, at_us))
		set_deadline(r, MAX(r->deadline_us, at_us + r->timeout_ms * USEC_PER_MSEC));
	if (r->progress.moved_us == at_us)
		order_note_progress(r, at_us);
}

static void note_credit(struct request *r, struct progress_credit credit)
{
	if (credit.moved_us <= r->progress.moved_us && credit.earned_us <= r->progress.earned_us)
		return;

	if (progress_note_credit(&r->progress, credit))
		set_deadline(r, MAX(r->deadline_us, credit.moved_us + r->timeout_ms * USEC_PER_MSEC));
	order_note_credit(r, credit);
}

void request_follow_line(struct request *r) { note_credit(r, order_credit(r)); }

/** The requests ahead of R on LINK get their results. */
static void follow_results(struct request *r, const struct link *link)
{
	usec_t served_us = link_ahead_moved_us(link, &r->on_link);
	if (served_us <= r->progress.earned_us)
		return;

	if (link_lacks_quorum(link))
		note_credit(r,
			    progress_credit_without_quorum(&r->progress, served_us, r->timeout_ms * USEC_PER_MSEC));
	else
		request_note_progress(r, PROGRESS_AHEAD, served_us);
}

void request_follow_link(struct request *r, const struct link *link)
{
	/* A poll waits for an event, and not behind others. */
	if (request_is_poll(r))
		return;

	/* The caller's timeouts have to shorten the queue of an overloaded node. */
	usec_t bytes_us = link_wire_moved_us(link);
	if (bytes_us > r->on_link.queued_us &&
	    (request_has_default_timeout(r) || !link_is_overloaded(link, bytes_us)))
		request_note_progress(r, PROGRESS_BYTES, bytes_us);

	follow_results(r, link);
}

/* R is queued on LINK, or waits for a map that is asked for there. */
static const struct link *link_awaited(const struct request *r)
{
	const struct request *asking = r->phase == REQUEST_PARKED ? &r->engine->map_request : r;
	return asking->phase == REQUEST_QUEUED ? asking->at : NULL;
}

static bool is_any_login_pending(const struct link_set *links)
{
	bool pending = false;
	for (uint32_t i = 0; i < links->count; i++)
		pending |= links->all[i]->hello != NULL;
	return pending;
}

void request_note_opened(struct request *r, const struct link *link)
{
	if (link_awaited(r) != link && !request_is_in_line(r))
		return;
	request_stretch_timeout(r);
	request_note_progress(r, PROGRESS_LOGIN, clock_mono_us());
}

static bool is_last_try(const struct request *r) { return r->tries + 1 >= r->tries_max; }

/** True if R can pass by its node without using up a try. */
static bool may_detour(const struct request *r)
{
	return link_lags(r->at) && r->tries_max > 1 && r->detours < DETOURS_MAX;
}

/** True if R has a try or a detour left for another node. */
static bool may_move(const struct request *r)
{
	if (!r->at)
		return true;

	if (r->phase == REQUEST_SENT && !retry_unanswered(r->safety))
		return false;

	return !is_last_try(r) || may_detour(r);
}

/** True if R gets more time while the cluster has its quorums. */
static bool waits_for_quorum(const struct request *r)
{
	if (!request_has_default_timeout(r) || !opcode_has(r->msg.opcode, IS_OPERATION) || request_is_poll(r))
		return false;

	/* It may be waiting for one particular replica, or region. */
	const struct msg_request *m = &r->msg.request;
	if (m->acks == ACKS_ALL || m->acks == ACKS_EACH)
		return false;

	return request_replies(&r->msg) != REPLIES_ALL && m->level != LEVEL_SESSION;
}

/** The latest link_quorum_us of the nodes that could serve R. */
static usec_t latest_quorum_us(const struct request *r)
{
	if (r->target == TARGET_NODE || r->target == TARGET_ADDRESS)
		return r->at ? link_quorum_us(r->at) : 0;

	const struct engine *e = r->engine;
	if (!locality_binds(r))
		return e->links.quorum_us;

	usec_t latest_us = 0;
	for (uint32_t i = 0; i < e->links.count; i++) {
		if (e->links.all[i]->region == e->locality.region)
			latest_us = MAX(latest_us, link_quorum_us(e->links.all[i]));
	}
	return latest_us;
}

/** What a node has said before this time may stem from before it noticed the failure that R waits for. */
static usec_t reports_count_from_us(const struct request *r)
{
	return (r->progress.moved_us + clock_mono_us()) / 2;
}

void request_follow_quorum(struct request *r)
{
	if (r->engine->links.quorum_us <= r->progress.moved_us || !waits_for_quorum(r))
		return;

	usec_t quorum_us = may_move(r) ? latest_quorum_us(r) : link_quorum_us(r->at);
	if (quorum_us >= reports_count_from_us(r))
		request_note_progress(r, PROGRESS_BUSY, quorum_us);
}

/** Sets the timer of R to AT_US at the latest. If R has gone without progress for a node's share of its time, asks for the quorums. */
static void wait_until(struct request *r, usec_t now_us, usec_t at_us)
{
	usec_t ask_us = r->deadline_us - r->timeout_ms * USEC_PER_MSEC * (5 - SHARE_FIFTHS) / 5;
	if (now_us < ask_us)
		at_us = MIN(at_us, ask_us);
	else if (waits_for_quorum(r))
		link_ask_quorums(&r->engine->links, now_us);

	timer_set(&r->engine->links, &r->timer, MIN(at_us, r->deadline_us));
}

void request_wait(struct request *r) { wait_until(r, clock_mono_us(), USEC_NEVER); }

/** Looks at whatever R is waiting for. */
static void follow_progress(struct request *r, usec_t now_us)
{
	if (r->phase != REQUEST_SENT) /* the node goes by the deadline that it was sent */
		request_stretch_timeout(r);

	if (r->at)
		request_follow_link(r, r->at);
	if (request_is_in_line(r))
		request_follow_line(r);

	const struct link *awaited = link_awaited(r);
	if (request_is_in_line(r) ? is_any_login_pending(&r->engine->links) : awaited && awaited->hello)
		request_note_progress(r, PROGRESS_LOGIN, now_us);
}

void request_time_out(struct request *r)
{
	KV_ASSERT(r->at || (r->phase != REQUEST_QUEUED && r->phase != REQUEST_SENT));
	char why[sizeof r->error.message] = "not sent: ";
	const struct link *awaited = link_awaited(r);
	if (awaited && !link_is_open(awaited))
		link_describe_wait(awaited, why + strlen(why), sizeof why - strlen(why));
	else if (r->phase == REQUEST_NEW || (r->expired_in_line && r->sent_count == 0))
		snprintf(why, sizeof why, "not sent: earlier writes of the key have not finished");
	else if (r->phase == REQUEST_BEHIND || r->expired_in_line)
		snprintf(why, sizeof why, "earlier writes of the key have not finished");
	else if (r->phase == REQUEST_QUEUED && r->at->verifying)
		snprintf(why, sizeof why, "not sent: no response from %.80s", r->at->address);
	else if (r->phase == REQUEST_SENT)
		snprintf(why, sizeof why, "no response from %.80s", r->at->address);
	else if (r->phase == REQUEST_QUEUED)
		snprintf(why, sizeof why, "not sent: too many requests are in flight to %.80s", r->at->address);
	else
		snprintf(why, sizeof why, "%.110s", r->error.message[0] ? r->error.message : "not sent");
	bool unreached = awaited && !link_is_open(awaited) && (awaited->failures > 0 || (r->at && r->at->overdue));
	request_detach(r, /* gave_up= */ true);

	/* Its pause was to end in time, so the rate limit is still the reason. */
	bool is_throttled = r->phase == REQUEST_PAUSED && r->error.status == KV_THROTTLED;
	enum kv_status status = is_throttled ? KV_THROTTLED : KV_DEADLINE;
	request_fail(r, unreached ? KV_UNAVAILABLE : status, "timed out after %u ms: %s", r->timeout_ms, why);
}

/* ---- Leaving a node ---- */

static void leave_node(struct request *r)
{
	bool was_sent = r->phase == REQUEST_SENT;
	r->maybe_applied |= was_sent && request_is_write(r);

	/* Nodes that have their quorums are only slow. If R leaves all of them, it queues again instead of giving up. */
	r->answered_in_round |= was_sent || latest_quorum_us(r) >= r->progress.moved_us;

	request_mark_tried(r, r->at);
	request_detach(r, /* gave_up= */ true);
	request_make_ready(r);
}

/** True if the node of R has only had no time for it, and has not advised another. */
static bool is_at_sound_node(const struct request *r)
{
	usec_t since_us = reports_count_from_us(r);
	return link_is_sound(r->at, since_us) && link_quorum_us(r->at) >= since_us;
}

/** The node that R would go to next. Its last try may be at a lagging node only because the others have refused it, which is long ago now. */
static const struct link *pick_at_deadline(const struct request *r)
{
	struct request retry = *r;
	if (is_last_try(r))
		request_begin_round(&retry);

	return pick_other(&retry);
}

/** The time of R is up. True if it gets more, and has left for a node that would do better. */
static bool outlast_deadline(struct request *r, usec_t now_us)
{
	usec_t since_us = reports_count_from_us(r);
	const struct link *other = r->at && may_move(r) && !is_at_sound_node(r) ? pick_at_deadline(r) : NULL;

	request_follow_quorum(r);
	if (now_us >= r->deadline_us || !other || !link_is_sound(other, since_us))
		return false;

	if (is_last_try(r)) {
		r->detours++;
		request_begin_round(r);
	} else {
		r->tries += r->phase == REQUEST_SENT;
	}

	leave_node(r);
	return true;
}

/** True if R is better left with its node, although that has had its share of the time. */
static bool trusts_node(const struct request *r, usec_t now_us)
{
	/* A node that is alive refuses what it cannot start within a third of its deadline, so it is not silent for longer. */
	if (link_is_silent(r->at, r->timeout_ms * USEC_PER_MSEC / 3, now_us))
		return false;

	/* A second coordinator would only preempt the first. */
	bool takes_ballot = r->safety == RETRY_FOUND || r->msg.opcode == OP_OUTCOME || r->msg.opcode == OP_TXN;
	if (takes_ballot && link_is_sound(r->at, reports_count_from_us(r)))
		return true;

	/* It has said why it is late, and R would add to the load of the next. */
	if (link_is_overloaded(r->at, now_us))
		return true;

	if (r->phase == REQUEST_QUEUED)
		return !link_is_stuck(r->at, &r->on_link);

	/* A second try could lose a popped item. */
	return r->msg.opcode == OP_UPDATE && !request_is_recoverable(r);
}

/** True if R, which was sent, has nowhere better to go, or if retries are paused. Otherwise its next try is paid for. */
static bool forgoes_retry(struct request *r)
{
	if (roll_call_found_no_other(r))
		return true;

	request_spend_budget(r->engine);
	return !retry_budget_allows(&r->engine->budget) && !roll_call_missed(r, r->at);
}

/* The node has not answered R, or not taken it, in its share of the time: another may. */
void request_share_passed(struct request *r)
{
	usec_t now_us = clock_mono_us();
	bool was_sent = r->phase == REQUEST_SENT, is_trusted = trusts_node(r, now_us);
	if (!was_sent && is_trusted) {
		request_wait_in_queue(r);
		return;
	}

	if (!was_sent) {
		request_set_error(r, KV_UNAVAILABLE, "not sent: %.80s is not accepting requests", r->at->address);
		leave_node(r);
		return;
	}

	request_set_error(r, KV_DEADLINE, "no response from %.80s in time", r->at->address);
	if (is_trusted) {
		link_check(r->at);
		wait_until(r, now_us, now_us + r->timeout_ms * USEC_PER_MSEC / TRUST_SHARE);
	} else if (forgoes_retry(r)) {
		request_wait(r);
	} else {
		r->tries++;
		leave_node(r);
	}
}

/* How long to wait for this node before another is asked; the rest of the time is kept for that. */
usec_t request_share_end_us(const struct request *r, usec_t now_us)
{
	bool has_others = r->target != TARGET_NODE && r->target != TARGET_ADDRESS;
	usec_t left_us = r->deadline_us - MIN(r->deadline_us, now_us);
	if (!has_others || is_last_try(r) || left_us < ATTEMPT_MIN_MS * USEC_PER_MSEC)
		return r->deadline_us;
	return now_us + left_us * SHARE_FIFTHS / 5;
}

/** The record of a transaction keeps only so many bytes of its results. */
static bool returns_values(const struct msg_txn *txn)
{
	for (uint32_t i = 0; i < txn->count; i++) {
		const struct txn_step *step = &txn->steps[i];
		if (step->kind == STEP_READ || step->update.want_old || step->update.action >= UPDATE_COLLECTION)
			return true;
	}
	return false;
}

/** True if nothing is lost by sending R again, although its node may only be late. */
static bool is_cheap_to_repeat(const struct request *r)
{
	const struct msg_request *m = &r->msg.request;

	/* Its own bytes may be what holds the node up, and would then hold up the next. */
	if (request_size(m) >= LINK_TRANSFER_SIZE_MIN && link_bytes_moved_us(r->at) > r->on_link.sent_us)
		return false;
	if (!request_is_write(r))
		return true;

	/* A retry that is refused ends in doubt, and a new client knows too little of its node to risk that. */
	if (!link_is_established(r->at))
		return false;
	if (r->msg.opcode == OP_TXN)
		return retry_unanswered(r->safety) && (!txn_writes(&m->txn) || !returns_values(&m->txn));

	return retry_unanswered(r->safety) && request_is_recoverable(r) && defaults_are_confirmed(r);
}

void request_lags(struct link_try *t)
{
	struct request *r = request_of(t);
	struct retry_budget *budget = &r->engine->hedge_budget;
	if (!opcode_has(r->msg.opcode, IS_OPERATION) || r->tries_max == 1 || r->detours == DETOURS_MAX ||
	    !pick_other(r))
		return;

	/* The other node may be behind the same slow link, and would have to send all of the response. */
	if (r->phase == REQUEST_SENT && request_is_get(r)) {
		if (!r->hedged && link_arrived_pct(r->at, &r->on_link) < 50)
			hedge_start(r);
		return;
	}

	if (r->phase == REQUEST_SENT) {
		if (!is_cheap_to_repeat(r) || !retry_budget_allows(budget))
			return;
		retry_budget_failed(budget);
	}

	request_set_error(r, KV_DEADLINE, "%.80s responds much later than other nodes", r->at->address);
	request_follow_link(r, r->at);
	r->detours++;
	leave_node(r);
}

/** The refusal of a condition carries the value that was found. */
static bool has_condition(const struct msg_request *m)
{
	for (uint32_t i = 0; i < m->txn.count; i++) {
		const struct txn_step *step = &m->txn.steps[i];
		if (step->has_expected || step->fence != 0 || step->update.if_match || step->update.if_ttl)
			return true;
	}
	return m->has_expected || m->has_expected_hash || m->fence != 0 || m->update.if_match || m->update.if_ttl;
}

/** True if R is a write whose response has no value, and is therefore small. */
static bool is_only_acknowledged(const struct request *r)
{
	const struct msg_request *m = &r->msg.request;
	if (!request_is_write(r) || !opcode_has(r->msg.opcode, IS_OPERATION) || has_condition(m))
		return false;

	return r->msg.opcode == OP_TXN ? !returns_values(&m->txn) : request_is_recoverable(r);
}

bool request_may_bypass(struct link_try *t)
{
	const struct request *r = request_of(t);
	if (!is_only_acknowledged(r) || order_binds_to_link(r))
		return false;

	if (r->sent_count == 0)
		return true;

	/* The replicas might no longer know its outcome when the repeat arrives. */
	bool is_first_try = r->phase == REQUEST_SENT && r->sent_count == 1;
	if (!is_first_try || clock_mono_us() > t->sent_us + REPEAT_AGE_US_MAX)
		return false;

	return r->tries_max > 1 && r->detours < DETOURS_MAX && is_cheap_to_repeat(r);
}

void request_bypass(struct link_try *t, struct link *bypass)
{
	struct request *r = request_of(t);
	KV_ASSERT(request_is_write(r));

	if (r->phase == REQUEST_SENT) {
		request_set_error(r, KV_DEADLINE, "a large response from %.80s is in the way", r->at->address);
		r->maybe_applied = true;
		r->detours++;
	}

	request_follow_link(r, r->at);
	request_detach(r, /* gave_up= */ false);
	r->prefer = bypass;
	request_make_ready(r);
}

/* ---- The timer ---- */

void request_wait_for_node(struct request *r, usec_t now_us, usec_t end_us)
{
	r->attempt_end_us = end_us;
	r->late_us = roll_call_applies(r) ? roll_call_due_us(r, now_us) : hedge_due_us(r, now_us);
	wait_until(r, now_us, MIN(end_us, r->late_us));
}

void request_wait_in_queue(struct request *r)
{
	r->on_link.queued_us = clock_mono_us();
	/* Looking again and again is costly in the long queue of an overloaded node, so there it is done once. */
	bool last = link_is_overloaded(r->at, r->on_link.queued_us) &&
		    r->on_link.queued_us + r->timeout_ms * USEC_PER_MSEC / 2 > r->deadline_us;
	request_wait_for_node(r, r->on_link.queued_us,
			      last ? r->deadline_us : r->policy->attempt_end_us(r, r->on_link.queued_us));
}

static void usual_time_passed(struct request *r)
{
	r->late_us = USEC_NEVER;

	if (roll_call_applies(r))
		roll_call_start(r);
	else
		hedge_if_useful(r);
}

/** R is on a link, and has time left. It looks again by CHECK_US. */
static void watch_node(struct request *r, usec_t now_us, usec_t check_us)
{
	/* The node's share of the time counts from the last progress too. */
	usec_t since_us = r->phase == REQUEST_SENT ? r->on_link.sent_us : r->on_link.queued_us;
	if (r->progress.moved_us > since_us)
		r->attempt_end_us = MAX(r->attempt_end_us, request_try_end_us(r, r->progress.moved_us));

	if (now_us < r->attempt_end_us) {
		if (now_us >= r->late_us)
			usual_time_passed(r);
		wait_until(r, now_us, MIN(MIN(r->attempt_end_us, r->late_us), check_us));
	} else if (r->phase == REQUEST_SENT) {
		r->policy->attempt_passed(r);
	} else {
		request_share_passed(r);
	}
}

void request_on_timer(struct timer *timer)
{
	struct request *r = container_of(timer, struct request, timer);
	struct link_set *links = &r->engine->links;
	usec_t now_us = clock_mono_us();
	bool uploads = r->at && link_check_upload(r->at, now_us);
	follow_progress(r, now_us);
	if (now_us >= r->deadline_us && outlast_deadline(r, now_us))
		return;

	/* The writes ahead of it keep the same rule, and pass their progress on when they end. The next may have a timeout of its own. */
	if (request_is_in_line(r) && request_has_default_timeout(r) && !order_awaits_fixed_timeout(r))
		timer_set(links, timer, now_us + r->timeout_ms * USEC_PER_MSEC * SHARE_FIFTHS / 5);
	else if (now_us >= r->deadline_us)
		request_time_out(r);
	else if (r->at)
		watch_node(r, now_us, uploads ? now_us + UPLOAD_CHECK_MS * USEC_PER_MSEC : USEC_NEVER);
	else if (r->phase == REQUEST_PAUSED)
		request_make_ready(r);
	else
		request_wait(r);
}
