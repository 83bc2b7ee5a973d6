/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Moves writes to a second connection while the slow response to a request that has passed them holds them up.
 *
 * The problem: a get passes a burst (send_queue.h), and its value turns out to have 4 MB. A frame cannot be interrupted, so at 5 Mbit/s the burst
 * stands still for 6 s, although it needed only one more second. Two connections to the node share the wire instead.
 *
 * The second connection is opened only then, and stays open for the next time. It takes the writes that the get has passed, whether
 * they are queued or in flight, as far as the engine allows. Later requests stay: they would have come after the get anyway.
 *
 * Writes use the direction that the response leaves idle, and take from it only their acknowledgements. Reads stay, because their values
 * could take half of the wire, and so double the wait of every call behind the response.
 */
#include "client/link/link_inside.h"

enum {
	WATCH_ROUND_TRIPS =
		4, /* until the rate of a transfer means something; a new connection takes about as many */
	LOOK_AGAIN_MS = 10,
	SPARE_SHARE = 8, /* the response keeps this part of its time in reserve */
};

/** What waits for one slow response. */
struct jam {
	size_t moving_count;
	bool has_timed_bystander; /* a request in flight that would stay, and has a timeout of the caller's */
};

/** True if T may move, and belongs to the burst that SLOW has passed, not to those that have passed it too. */
static bool would_move(const struct link *link, struct link_try *t, const struct link_try *slow)
{
	return t->number < slow->number && !t->has_passed && link->set->events->may_bypass(t);
}

/** Stops counting a long queue once more than COUNT_MAX would move. */
static struct jam jam_behind(const struct link *link, const struct link_try *slow, size_t count_max)
{
	struct jam jam = {0};
	for (struct ilink *l = ilist_first(&link->in_flight); l; l = ilist_next(&link->in_flight, l)) {
		struct link_try *t = try_in_flight(l);
		if (would_move(link, t, slow))
			jam.moving_count++;
		else if (t != slow && !t->keeps_place)
			jam.has_timed_bystander = true;
	}

	for (const struct ilist *lane = link->queue.lanes; lane < link->queue.lanes + SEND_LANES; lane++) {
		for (struct ilink *l = ilist_first(lane); l && jam.moving_count <= count_max;
		     l = ilist_next(lane, l)) {
			if (would_move(link, try_of(l), slow))
				jam.moving_count++;
		}
	}
	return jam;
}

/** True if the writes that SLOW has passed should go on beside its response, which is arriving. */
static bool is_worth_moving(const struct link *link, const struct link_try *slow, usec_t now_us)
{
	usec_t least_us = MAX(SEND_BACKLOG_MS * USEC_PER_MSEC, WATCH_ROUND_TRIPS * link->distance.fastest_us);
	usec_t took_us = now_us - link->incoming_us;
	if (took_us < least_us || link->incoming_size == 0)
		return false;

	size_t left_size = reply_body_size(link->incoming) - link->incoming_size;
	bool ends_soon = took_us * left_size / link->incoming_size < least_us;
	if (ends_soon)
		return false;

	/* A burst of more bytes than the response loses little by waiting. */
	size_t count_max = left_size / MAX(link->queue.usual_size, (size_t)1);
	struct jam jam = jam_behind(link, slow, count_max);
	if (jam.moving_count == 0 || jam.moving_count > count_max)
		return false;

	/* The size of a bystander's response is unknown, and so is the time that it can spare. */
	if (jam.has_timed_bystander)
		return false;

	/* The default timeout lasts while bytes arrive. */
	if (slow->keeps_place)
		return true;

	size_t moving_size = jam.moving_count * link->queue.usual_size;
	usec_t shared_us = took_us * (left_size + moving_size) / link->incoming_size;
	return now_us + shared_us + shared_us / SPARE_SHARE < slow->deadline_us;
}

/** The second link to the node of LINK, if it can take requests. Otherwise NULL, and it is being connected if that makes sense. */
static struct link *ready_bypass(struct link *link, usec_t now_us)
{
	if (!link->twin)
		link->twin = link_add(link->set, link->address);

	struct link *bypass = link->twin;
	if (!bypass)
		return NULL;

	bypass->is_bypass = true;
	bypass->twin = link;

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

	/* Behind an earlier burst, a repeat could get too old. */
	if (bypass->queue.count > 0)
		return NULL;

	return bypass;
}

static void move_passed(struct link *link, const struct link_try *slow, struct link *bypass)
{
	for (struct ilink *l = ilist_first(&link->in_flight), *next; l; l = next) {
		next = ilist_next(&link->in_flight, l);
		if (would_move(link, try_in_flight(l), slow))
			link->set->events->bypass(try_in_flight(l), bypass);
	}

	for (const struct ilist *lane = link->queue.lanes; lane < link->queue.lanes + SEND_LANES; lane++) {
		for (struct ilink *l = ilist_first(lane), *next; l; l = next) {
			next = ilist_next(lane, l);
			if (would_move(link, try_of(l), slow))
				link->set->events->bypass(try_of(l), bypass);
		}
	}
}

void link_watch_transfer(struct link *link)
{
	KV_ASSERT(link->incoming);
	usec_t now_us = link->heard_us;
	if (link->is_bypass || now_us < link->watch_again_us)
		return;

	link->watch_again_us = now_us + LOOK_AGAIN_MS * USEC_PER_MSEC;
	const struct link_try *slow = link_find_sent(link, link->incoming->header.request_id);
	if (!slow || !slow->has_passed || !is_worth_moving(link, slow, now_us))
		return;

	struct link *bypass = ready_bypass(link, now_us);
	if (!bypass)
		return;

	move_passed(link, slow, bypass);
	link->watch_again_us = USEC_NEVER;
}
