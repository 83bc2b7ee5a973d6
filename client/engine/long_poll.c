/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/long_poll.h"

#include "client/engine/engine.h"
#include "client/engine/request_inside.h"

/* A poll that starts a watch with a short time-out cannot wait for the keep-alive, and is timed like any read. */
static bool is_parked_poll(const struct request *r)
{
	return r->park_ms > POLL_AT_ONCE_MS || r->timeout_ms >= POLL_GRACE_MS;
}

static usec_t attempt_end_us(const struct request *r, usec_t now_us)
{
	return is_parked_poll(r) ? MIN(r->deadline_us, now_us + POLL_CHECK_MS * USEC_PER_MSEC)
				 : request_policy_usual.attempt_end_us(r, now_us);
}

/* A parked poll stays for as long as its node shows signs of life. */
static void attempt_passed(struct request *r)
{
	KV_ASSERT(r->phase == REQUEST_SENT);
	usec_t now_us = clock_mono_us();
	char why[128];
	if (!is_parked_poll(r)) {
		request_policy_usual.attempt_passed(r);
	} else if (link_keep_alive(r->at, now_us)) {
		request_wait_for_node(r, now_us, attempt_end_us(r, now_us));
	} else {
		link_remove(r->at, &r->on_link, /* gave_up= */ true);
		snprintf(why, sizeof why, "%.80s stopped responding", r->at->address);
		request_lost(&r->on_link, /* sent= */ true, KV_UNAVAILABLE, why);
	}
}

/** The time spent so far is taken from the time that it may be parked. */
static uint32_t park_left_ms(const struct request *r, uint32_t left_ms)
{
	uint32_t spent_ms = r->timeout_ms - MIN(left_ms, r->timeout_ms);
	uint32_t least_ms = r->msg.opcode == OP_WATCH ? POLL_JUDGED_MS : POLL_READ_MS;
	return MAX(r->park_ms - MIN(spent_ms, r->park_ms), MIN(r->park_ms, least_ms));
}

bool poll_reports_outage(const struct request *r)
{
	return r->reply && r->reply->msg.opcode == OP_WATCH && r->reply->msg.result.staleness_ms > 0;
}

/* KV_AGAIN: the node had no room for the reply. That is no failure: the poll returns there in its turn, with all its time. */
static void refused(struct request *r, struct link *from, const struct answer *a)
{
	/* Another node would repeat the events since the outage began. */
	if (a->status == KV_UNAVAILABLE && poll_reports_outage(r)) {
		request_finish(r, /* answered_in_doubt= */ false);
		return;
	}

	/* A watch is to hear of an outage as soon as no node is left to ask. */
	r->last_round = r->msg.opcode == OP_WATCH && r->park_ms > POLL_AT_ONCE_MS && a->status == KV_UNAVAILABLE;
	if (a->status != KV_AGAIN) {
		request_policy_usual.refused(r, from, a);
		return;
	}
	usec_t resume_us = clock_mono_us() + MIN(MAX(a->retry_after_ms, 1u), DEADLINE_MAX_MS) * USEC_PER_MSEC;
	r->attempts_before++;
	r->prefer = from;
	r->deadline_us = MIN(resume_us + r->timeout_ms * USEC_PER_MSEC, r->limit_us ? r->limit_us : USEC_NEVER);
	request_pause_until(r, MIN(resume_us, r->deadline_us));
}

static const struct request_policy policy = {.attempt_end_us = attempt_end_us,
					     .attempt_passed = attempt_passed,
					     .node_deadline_ms = park_left_ms,
					     .refused = refused};

void poll_init(struct request *r, uint16_t opcode, uint32_t park_ms, bool after_failure,
	       void (*done)(struct request *r))
{
	KV_ASSERT(opcode_has(opcode, IS_POLL));
	KV_ASSERT(park_ms > 0 && park_ms <= POLL_PARK_MS);
	request_init(r, opcode, opcode_has(opcode, HAS_KEY) ? TARGET_KEY : TARGET_ANY, RETRY_READ, done);
	r->policy = &policy;
	r->park_ms = park_ms;
	r->timeout_ms = park_ms + POLL_GRACE_MS;
	r->tries_max = POLL_TRIES;
	r->delay_ms = after_failure ? POLL_RETRY_MIN_MS : 0;
}

bool poll_is_final(const struct request *r)
{
	switch (r->error.status) {
	case KV_DENIED:
	case KV_REFUSED:
	case KV_INVALID:
	case KV_UNSUPPORTED:
	case KV_TOO_LARGE:
	case KV_WRONG_CLUSTER:
		return true;
	default: /* a node that shuts down says KV_CLOSED too */
		return r->error.status == KV_CLOSED && r->engine->draining;
	}
}
