/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finds out within tens of milliseconds that a node lags behind the others, so that its requests can leave.
 *
 * A late request may only be waiting for a lock or a disk, so PINGs decide. For example, a put to n3 has no response after 10 ms, and n3
 * gets a PING. That has no response after 10 ms either, so n1 and n2 get one, and answer in 1 ms. When n3 has missed its PING for 20 ms and
 * four times that 1 ms, it lags. A node gets more time for the work that it was given, and as much as the others usually take.
 */
#include "client/link/link_inside.h"
#include "proto/request_facts.h"

enum {
	DELAY_FACTOR = 4,     /* a node may take so many times as long as another for a PING */
	REQUEST_US = 500,     /* and this for each request in flight, */
	BYTES_PER_US = 20,    /* and for their values */
	PING_AGAIN_SHARE = 4, /* a node that answers is pinged again after this part of the oldest request's age */
};

static usec_t step_us(const struct link *link) { return link->set->config->hedge_ms * USEC_PER_MSEC / 2; }

static usec_t work_us(const struct link *link)
{
	usec_t us = 0;
	for (struct ilink *l = ilist_first(&link->in_flight); l; l = ilist_next(&link->in_flight, l)) {
		const struct link_try *t = try_in_flight(l);
		us += REQUEST_US + (is_operation(t) ? request_size(&t->msg->request) / BYTES_PER_US : 0);
	}
	return us;
}

/** True if OTHER has answered a PING since the comparison of LINK began, and may be compared with it. */
static bool is_yardstick(const struct link *link, const struct link *other)
{
	/* It was measured on a full wire, and may lead to the same node. */
	if (other->is_bypass)
		return false;

	return other != link && link_is_open(other) && !link_lags(other) &&
	       other->distance.ponged_us >= link->compared_us;
}

/** What the quickest of the other nodes allows LINK; USEC_NEVER if none has answered its PING. */
static usec_t others_allow_us(const struct link *link)
{
	usec_t least_us = USEC_NEVER;
	for (uint32_t i = 0; i < link->set->count; i++) {
		const struct link *other = link->set->all[i];
		if (!is_yardstick(link, other))
			continue;

		/* Its PING has waited in a queue, which may be that of a wire that all nodes share. */
		usec_t took_us = other->distance.pong_took_us,
		       queue_us = took_us - MIN(took_us, other->distance.fastest_us);
		if (link->bytes_moved_us > link->compared_us && queue_us > step_us(link) / 2)
			continue;

		least_us = MIN(least_us, took_us + DELAY_FACTOR * queue_us + latency_high_us(&other->latency));
	}
	return least_us;
}

static bool misses_ping(const struct link *link)
{
	if (link->distance.unanswered)
		return link->distance.ponged_us < link->compared_us;

	/* A full window has no room for a PING, and then any response counts as the answer. */
	return link->heard_us < link->compared_us;
}

static bool is_behind_others(const struct link *link, usec_t now_us)
{
	/* It has said why it is late, and its requests would overload the next. */
	if (link_is_overloaded(link, now_us))
		return false;

	usec_t allowed_us = others_allow_us(link);
	if (allowed_us == USEC_NEVER)
		return false;

	/* It may be busy for other clients, as with a hot key. */
	allowed_us += latency_high_us(&link->operation_latency);

	/* Without a PING, the answer takes rounds between the nodes. */
	if (!link->distance.unanswered)
		allowed_us += DELAY_FACTOR * link->set->span_us;

	allowed_us += 2 * step_us(link) + 2 * link->distance.fastest_us + work_us(link);
	return now_us >= link->compared_us + link->excused_us + allowed_us;
}

/**
 * True if a response on LINK fills a wire that all nodes share. A connection that was opened meanwhile has seen no faster PING, so its
 * queue looks like distance. But no node is farther away than the node of LINK and the span together.
 */
static bool fills_shared_wire(const struct link *link)
{
	usec_t farthest_us = link->distance.fastest_us + link->set->span_us + FAR_US;
	for (uint32_t i = 0; i < link->set->count; i++) {
		const struct link *other = link->set->all[i];
		if (is_yardstick(link, other) && other->distance.pong_took_us <= farthest_us)
			return false;
	}
	return link->bytes_moved_us > link->compared_us;
}

static void release_requests(struct link *link)
{
	/* The others can get past that response, but a copy of it would be no faster. */
	bool keeps_arriving = fills_shared_wire(link);

	for (struct ilink *l = ilist_first(&link->in_flight), *next; l; l = next) {
		next = ilist_next(&link->in_flight, l);
		if (!keeps_arriving || link_arrived_pct(link, try_in_flight(l)) == 0)
			link->set->events->lags(try_in_flight(l));
	}

	for (const struct ilist *lane = link->queue.lanes; lane < link->queue.lanes + SEND_LANES; lane++) {
		for (struct ilink *l = ilist_first(lane), *next; l; l = next) {
			next = ilist_next(lane, l);
			link->set->events->lags(try_of(l));
		}
	}
}

/** True if OLDEST has taken longer than usual, or the node has fallen silent. */
static bool is_late(const struct link *link, const struct link_try *oldest, usec_t now_us)
{
	usec_t usual_end_us = oldest->sent_us + latency_high_us(&link->operation_latency);
	usec_t since_us = MAX(oldest->sent_us, MIN(link->heard_us, usual_end_us));
	return now_us >= since_us + step_us(link) + link_distance_us(link) + link->set->span_us;
}

/** Takes the next step of the comparison, and returns the time until the one after it. */
static usec_t compare(struct link *link, const struct link_try *oldest, usec_t now_us)
{
	usec_t pause_us = MAX(step_us(link), (now_us - oldest->sent_us) / PING_AGAIN_SHARE);

	if (link->compared_us != 0 && !misses_ping(link)) {
		link->compared_us = 0;
		return pause_us;
	}

	if (link->compared_us == 0) {
		if (is_late(link, oldest, now_us)) {
			link->compared_us = now_us;
			link->excused_us = 0;
			link_check(link);
			return step_us(link) + link_distance_us(link);
		}
		return step_us(link);
	}

	if (!is_behind_others(link, now_us)) {
		link_survey_others(link, now_us);
		return pause_us / 2;
	}

	snitch_condemn(&link->snitch, &link->set->survey, now_us);
	release_requests(link);
	link->compared_us = 0;
	return link_patience_us(link);
}

static void on_lag_timer(struct timer *timer)
{
	struct link *link = container_of(timer, struct link, lag_timer);
	const struct link_try *oldest = try_in_flight(ilist_first(&link->in_flight));
	if (!oldest || !link_is_open(link)) {
		link->compared_us = 0;
		return;
	}

	/* This client was held up itself, and may not have read the answer yet. */
	usec_t now_us = clock_mono_us(), late_us = now_us - MIN(now_us, timer->item.key);
	if (link->compared_us != 0 && late_us > step_us(link))
		link->excused_us += late_us;

	timer_set(link->set, timer, now_us + compare(link, oldest, now_us));
}

void link_lag_watch(struct link *link, usec_t now_us)
{
	const struct link_set *set = link->set;
	if (iheap_contains(&link->lag_timer.item))
		return;

	/* The program wants no early retries, or there is no other node. */
	if (set->config->hedge_ms == 0 || set->config->retry_attempts == 1 || set->count < 2)
		return;

	link->lag_timer.fire = on_lag_timer;
	timer_set(link->set, &link->lag_timer, now_us + step_us(link));
}
