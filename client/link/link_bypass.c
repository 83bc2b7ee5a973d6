/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Moves a backlog to a second connection while one slow response holds it up.
 *
 * The problem: a get passes a burst (send_queue.h), and its value turns out to have 4 MB. A frame cannot be interrupted, so at 5 Mbit/s the burst
 * stands still for 6 s, although it needed only one more second. Two connections to the node share the wire instead.
 *
 * The second connection is opened only then, and stays open for the next time. It is offered the queue, and those requests in flight that the
 * get has passed, since their responses are stuck too. The engine decides which of them may move.
 */
#include "client/link/link_inside.h"

enum {
	WATCH_ROUND_TRIPS =
		4,          /* until the rate of a transfer means something; a new connection takes about as many */
	BACKLOG_FACTOR = 2, /* a backlog of so many times the response loses too little to move */
	SPARE_SHARE = 8,    /* the response keeps this part of its time in reserve */
};

/** The requests beside the one whose response is arriving. */
static size_t waiting_count(const struct link *link)
{
	return link->queue.count + link_owed_count(link) - MIN(link_owed_count(link), (size_t)1);
}

/** True if the backlog of LINK should go on beside the response to T, which is arriving. */
static bool is_worth_moving(const struct link *link, const struct link_try *t, usec_t now_us)
{
	usec_t least_us = MAX(SEND_BACKLOG_MS * USEC_PER_MSEC, WATCH_ROUND_TRIPS * link->distance.fastest_us);
	usec_t took_us = now_us - link->incoming_us;
	if (took_us < least_us || link->incoming_size == 0)
		return false;

	size_t left_size = reply_body_size(link->incoming) - link->incoming_size;
	size_t backlog_size = waiting_count(link) * link->queue.usual_size;
	bool ends_soon = took_us * left_size / link->incoming_size < least_us;
	if (ends_soon || backlog_size > BACKLOG_FACTOR * left_size)
		return false;

	/* The default timeout lasts while bytes arrive. */
	if (t->keeps_place)
		return true;

	/* The backlog takes at most half of the wire. */
	usec_t shared_us = took_us * (left_size + MIN(backlog_size, left_size)) / link->incoming_size;
	return now_us + shared_us + shared_us / SPARE_SHARE < t->deadline_us;
}

/** The second link to the node of LINK, if it can take requests. Otherwise NULL, and it is being connected if that makes sense. */
static struct link *ready_bypass(struct link *link, usec_t now_us)
{
	if (!link->bypass)
		link->bypass = link_add(link->set, link->address);

	struct link *bypass = link->bypass;
	if (!bypass)
		return NULL;

	if (!link_is_open(bypass)) {
		link_reach(bypass, now_us);
		return NULL;
	}

	/* A load balancer may have chosen another node. */
	if (!uuid_equal(&bypass->node, &link->node))
		return NULL;

	if (link_is_paused(bypass, now_us)) {
		link_probe(bypass, now_us);
		return NULL;
	}

	/* It was measured on a full wire. Its delay would pass for distance, and LINK for a node that lags (link_lag.c). */
	bypass->distance.fastest_us = MIN(bypass->distance.fastest_us, link->distance.fastest_us);
	return bypass;
}

static void offer(struct link *link, const struct link_try *slow, struct link *bypass)
{
	for (struct ilink *l = ilist_first(&link->in_flight), *next; l; l = next) {
		next = ilist_next(&link->in_flight, l);
		struct link_try *t = try_in_flight(l);

		/* One that has passed others itself may have a large response too, which would then come twice. */
		if (t->number < slow->number && !t->has_passed)
			link->set->events->offered(t, bypass);
	}

	for (const struct ilist *lane = link->queue.lanes; lane < link->queue.lanes + SEND_LANES; lane++) {
		for (struct ilink *l = ilist_first(lane), *next; l; l = next) {
			next = ilist_next(lane, l);
			link->set->events->offered(try_of(l), bypass);
		}
	}
}

void link_watch_transfer(struct link *link)
{
	KV_ASSERT(link->incoming);

	/* A link that is aside is no node's usual one, and may be a bypass itself. */
	if (waiting_count(link) == 0 || link->aside || link->heard_us < link->bypass_again_us)
		return;

	/* What has passed nobody would have come first in any case. */
	const struct link_try *t = link_find_sent(link, link->incoming->header.request_id);
	if (!t || !t->has_passed || !is_worth_moving(link, t, link->heard_us))
		return;

	struct link *bypass = ready_bypass(link, link->heard_us);
	if (!bypass)
		return;

	/* Some requests have to stay, and are not to be offered again after each read. */
	link->bypass_again_us = link->heard_us + SEND_BACKLOG_MS * USEC_PER_MSEC;
	offer(link, t, bypass);
}
