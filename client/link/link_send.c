/* SPDX-License-Identifier: Apache-2.0 */
/* A link's queue: which request is sent when, and the writes to the socket. */
#include "client/link/link_inside.h"

#include "base/hash.h"
#include "proto/codec.h"
#include "proto/request_facts.h"

enum {
	OUTPUT_HIGH = 1 << 20,  /* unwritten bytes at which requests wait in the queue */
	OVERLOAD_LEFT_MS = 750, /* time that a request needs at an overloaded node, at least */
};

/* ---- Frames out ---- */

/* A connection that is never quite drained would keep all it ever sent. What is left moves seldom: when it is the smaller part. */
static void link_drop_written(struct link *link)
{
	if (link->output_done < OUTPUT_HIGH || link->output_done < link->output.size - link->output_done)
		return;
	buf_consume(&link->output, link->output_done);
	link->output_done = 0;
}

void link_write(struct link *link)
{
	while (link->output_done < link->output.size) {
		const struct iovec part = {.iov_base = link->output.data + link->output_done,
					   .iov_len = link->output.size - link->output_done};
		size_t put;
		enum transport_result result = transport_write(&link->transport, &part, 1, &put);
		if (result == TRANSPORT_AGAIN) {
			link_drop_written(link);
			client_loop_want(&link->set->loop, &link->source, EPOLLOUT);
			return;
		}
		if (result != TRANSPORT_OK) {
			link_lose(link);
			return;
		}
		link->output_done += put;
		link->written_total += put;
		report_count(&link->set->counters.bytes_sent, (int64_t)put);
	}

	/* Requests that found the output full must not wait for a response. */
	if (link->output.size >= OUTPUT_HIGH && link->queue.count > 0)
		link_mark_dirty(link);

	link->output_done = 0;
	buf_clear(&link->output);
}

static bool has_room(const struct link *link)
{
	/* Late requests depend on the answer to a PING, so a wide window keeps a place for one. */
	uint32_t kept = link->window > CONGESTION_WINDOW_FIRST ? 1 : 0;
	return link_owed_count(link) + link->abandoned + kept < link->window &&
	       link->output.size - link->output_done < OUTPUT_HIGH;
}

/* True if T has too little time left for an overloaded node, whose latency varies widely. A young request is always tried. */
static bool is_too_late(const struct link *link, const struct link_try *t, usec_t now_us)
{
	if (t->keeps_place)
		return false;

	usec_t timeout_us = t->timeout_ms * USEC_PER_MSEC;
	usec_t least_us = MIN(timeout_us * 3 / 4, OVERLOAD_LEFT_MS * USEC_PER_MSEC);
	usec_t needed_us = MAX(3 * latency_high_us(&link->operation_latency), least_us);
	return now_us + timeout_us * 3 / 4 > t->deadline_us && now_us + needed_us > t->deadline_us;
}

/* The oldest request is too late, so the newest goes first, unless it has to keep its place. NULL: that is too late as well. */
static struct link_try *next_in_overload(const struct link *link, const struct ilist *lane, usec_t now_us)
{
	struct link_try *t = try_of(ilist_last(lane));
	if (!t->keeps_place)
		return is_too_late(link, t, now_us) ? NULL : t;

	t = try_of(ilist_first(lane));
	while (is_too_late(link, t, now_us))
		t = try_of(ilist_next(lane, &t->in_queue));
	return t;
}

static bool fits_congestion_window(const struct link *link, const struct link_try *t, usec_t now_us)
{
	if (!is_operation(t) || congestion_has_room(&link->congestion))
		return true;

	/* Requests without a quorum keep their place until they time out. They are no load, and must not shut out the others. */
	if (link_serves_only_some_keys(link) && !link_is_overloaded(link, now_us))
		return true;

	/* Other lanes may fill the window for seconds, with requests that wait for a lock. */
	return link->queue.in_flight[t->lane] == 0 && t->timeout_ms >= OVERLOAD_LEFT_MS;
}

/** A small blocking call whose time other lanes have used up, if FIRST, the oldest blocking call, is large. Otherwise FIRST. */
static struct link_try *most_pressed(const struct link *link, struct link_try *first, usec_t now_us)
{
	const struct send_queue *q = &link->queue;
	if (first->number >= q->passed_below || request_size(&first->msg->request) < SEND_LARGE_SIZE)
		return first;

	/* There it would only end in doubt. */
	if (link_is_overloaded(link, now_us))
		return first;

	for (struct link_try *t = first; t && t->blocks_caller && t->number < q->passed_below;
	     t = try_of(ilist_next(&q->lanes[SEND_BLOCKING], &t->in_queue))) {
		usec_t timeout_us = t->timeout_ms * USEC_PER_MSEC;
		bool is_pressed = !t->keeps_place && now_us >= t->queued_us + timeout_us / 2;
		bool would_starve_first = t->queued_us > first->queued_us + timeout_us;
		if (is_pressed && !would_starve_first && request_size(&t->msg->request) <= SEND_SMALL_SIZE)
			return t;
	}
	return first;
}

/** The request of LANE that may be sent now. NULL: none. */
static struct link_try *next_of_lane(struct link *link, const struct ilist *lane, usec_t now_us)
{
	struct link_try *t = try_of(ilist_first(lane));
	if (t && !fits_congestion_window(link, t, now_us)) {
		link->held_back = true;
		return NULL;
	}

	if (t && is_operation(t) && link_is_overloaded(link, now_us) && is_too_late(link, t, now_us)) {
		t = next_in_overload(link, lane, now_us);
		link->moved_us = now_us; /* it is not the node's silence that keeps them here */
		congestion_prolong(&link->congestion, now_us);
	} else if (t && t->lane == SEND_BLOCKING) {
		t = most_pressed(link, t, now_us);
	}
	return t && link->verifying && t->writes ? NULL : t;
}

/** The lane whose first request came first. The queue is not empty. */
static inline const struct ilist *oldest_lane(const struct send_queue *q)
{
	const struct ilist *oldest = NULL;
	uint64_t least = UINT64_MAX;
	for (const struct ilist *lane = q->lanes; lane < q->lanes + SEND_LANES; lane++) {
		const struct link_try *first = try_of(ilist_first(lane));
		if (first && first->number < least) {
			least = first->number;
			oldest = lane;
		}
	}

	KV_ASSERT(oldest);
	return oldest;
}

static struct link_try *next_in_order(struct link *link, usec_t now_us)
{
	struct link_try *t = next_of_lane(link, oldest_lane(&link->queue), now_us);
	return t ? t : next_of_lane(link, &link->queue.lanes[SEND_CONTROL], now_us);
}

static struct link_try *next_in_turn(struct link *link, usec_t now_us)
{
	struct send_queue *q = &link->queue;
	struct link_try *t = NULL;
	for (int i = 0; i < SEND_LANES && !t; i++) {
		q->turn = (q->turn + 1) % SEND_LANES;

		/* A patient request has no reason to use up the time of an earlier one. */
		if (q->turn == SEND_PATIENT)
			t = next_of_lane(link, oldest_lane(q), now_us);
		if (!t)
			t = next_of_lane(link, &q->lanes[q->turn], now_us);
	}

	if (!t)
		return NULL;

	t->has_passed = oldest_lane(q) != &q->lanes[t->lane];
	if (t->has_passed && t->lane != SEND_BLOCKING)
		q->passed_below = MAX(q->passed_below, t->number);
	return t;
}

/* Takes the request that is to be sent now out of the queue. NULL: none. */
static struct link_try *link_next(struct link *link, usec_t now_us)
{
	link->held_back = false;
	if (link->queue.count == 0 || !has_room(link))
		return NULL;

	struct link_try *t = link->queue.takes_turns ? next_in_turn(link, now_us) : next_in_order(link, now_us);
	if (t)
		send_queue_remove(&link->queue, &t->in_queue);
	return t;
}

static void on_backlog(struct timer *timer)
{
	struct link *link = container_of(timer, struct link, backlog_timer);
	link->queue.takes_turns = true;
	link->queue.pays_back = false;
	link_mark_dirty(link);
}

/** A default timeout waits for its turn. */
static uint32_t patience_ms(const struct link_try *t) { return t->keeps_place ? UINT32_MAX : t->timeout_ms; }

/** The shortest patience in LANE, which is not empty. */
static uint32_t least_patience_ms(struct send_queue *q, enum send_lane lane)
{
	struct ilink *tightest = q->tightest[lane];
	if (!tightest) {
		tightest = ilist_first(&q->lanes[lane]);
		for (struct ilink *l = tightest; l; l = ilist_next(&q->lanes[lane], l)) {
			if (patience_ms(try_of(l)) <= patience_ms(try_of(tightest)))
				tightest = l;
		}
		q->tightest[lane] = tightest;
	}
	return patience_ms(try_of(tightest));
}

/** Ends the paying back before a request that would otherwise pass has waited for too much of its timeout. */
static void limit_paying_back(struct link *link)
{
	struct send_queue *q = &link->queue;
	const struct ilist *oldest = oldest_lane(q);
	usec_t until_us = link->backlog_timer.item.key;

	for (enum send_lane lane = SEND_HURRIED; lane <= SEND_BLOCKING; lane++) {
		const struct link_try *t = try_of(ilist_first(&q->lanes[lane]));
		if (!t || &q->lanes[lane] == oldest)
			continue;

		/* The first has waited longest, but one behind it may have less time. */
		until_us = MIN(until_us,
			       t->queued_us + least_patience_ms(q, lane) * USEC_PER_MSEC / SEND_PAYING_SHARE);
	}

	if (until_us < link->backlog_timer.item.key)
		timer_set(link->set, &link->backlog_timer, until_us);
}

static void watch_backlog(struct link *link, usec_t now_us)
{
	if (link->queue.count == 0) {
		link->queue.takes_turns = link->queue.pays_back = false;
		timer_clear(link->set, &link->backlog_timer);
	} else if (link->queue.pays_back) {
		limit_paying_back(link);
	} else if (!link->queue.takes_turns && !iheap_contains(&link->backlog_timer.item)) {
		link->backlog_timer.fire = on_backlog;
		timer_set(link->set, &link->backlog_timer, now_us + SEND_BACKLOG_MS * USEC_PER_MSEC);
	}
}

void link_pay_back(struct link *link, const struct link_try *t, size_t response_size)
{
	struct send_queue *q = &link->queue;
	size_t size = t->size + response_size, extra_size = size - MIN(size, q->usual_size);
	q->usual_size = (15 * q->usual_size + size) / 16;
	if (!t->has_passed || q->count == 0 || is_poll(t))
		return;

	/* The times of requests that were in flight together overlap, so the longest of them covers all. */
	usec_t now_us = clock_mono_us(), took_us = now_us - t->sent_us;
	usec_t delayed_us = took_us - MIN(took_us, link->distance.fastest_us);
	usec_t from_us = iheap_contains(&link->backlog_timer.item) ? link->backlog_timer.item.key : now_us;
	usec_t until_us = MIN(from_us + extra_size * SEND_BYTE_US_MAX, now_us + delayed_us);
	if (until_us <= from_us)
		return;

	q->takes_turns = false;
	q->pays_back = true;
	timer_set(link->set, &link->backlog_timer, until_us);
	limit_paying_back(link);
}

static void link_fill(struct link *link)
{
	usec_t now_us = link->queue.count == 0 ? 0 : clock_mono_us();
	for (struct link_try *t; (t = link_next(link, now_us));) {
		uint64_t start = link->written_total + (link->output.size - link->output_done);
		uint64_t id = link->next_id;
		if (!link->set->events->encode(t, id, &link->output))
			continue;
		link->next_id += 2;
		link->moved_us = t->sent_us;
		if (is_poll(t))
			link->polls++;
		else
			ilist_push_back(&link->in_flight, &t->in_flight);
		if (link->owed_since_us == 0 && !t->parks)
			link->owed_since_us = t->sent_us;
		link->awaits_quorum |= is_strong(t);
		t->frame_start = start;
		t->size = link->written_total + (link->output.size - link->output_done) - start;
		link->queue.in_flight[t->lane]++;
		hmap_add(&link->sent, &t->by_id, hash_u64(id));
		if (is_operation(t))
			congestion_sent(&link->congestion, t->msg->request.value.size);
	}
	watch_backlog(link, now_us);
	if (now_us != 0)
		link_lag_watch(link, now_us);
}

/* Nobody waits for the answer, which counts as that of an abandoned request. With a full window the late answers are the probe. */
static void link_ping(struct link *link)
{
	link->pinged_us = clock_mono_us();
	if (link_owed_count(link) + link->abandoned >= link->window)
		return;
	const struct msg m = {.opcode = OP_PING, .id = link->next_id, .epoch = link_epoch(link)};
	enum kv_status status = codec_encode(&m, &link->output);
	KV_ASSERT(status == KV_OK);

	/* The oldest is timed. On a slow link, each would otherwise be replaced before its response. */
	if (!link->distance.unanswered) {
		link->distance.ping_id = m.id;
		link->distance.unanswered = true;
		link->distance.pinged_us = link->pinged_us;
	}
	link->next_id += 2;
	link->abandoned++;
}

static bool has_failed_too_often(const struct link *link)
{
	/* The responses that it owes are behind a large one, which is still moving. */
	if (link->incoming && clock_mono_us() < link->bytes_moved_us + link_patience_us(link))
		return false;

	return link->abandoned > link->window / 2 && link->failures >= LINK_FAILURES_MAX;
}

void link_flush(struct link *link)
{
	if (has_failed_too_often(link))
		link_break(link, KV_UNAVAILABLE, "%s failed to respond to too many requests", link->address);
	bool probe = link->probe_wanted;
	link->probe_wanted = false;
	if (probe && link_is_open(link) && link->pinged_us == 0)
		link_ping(link);
	else if (probe && link_is_open(link) && link->sent.count == 0)
		link_break(link, KV_UNAVAILABLE, "%s does not respond", link->address);
	if (link->state == LINK_IDLE && clock_mono_us() < link->login_at_us)
		link_refuse_queue(link);
	else if (link->state == LINK_IDLE && (probe || link->dial_next || link->queue.count > 0))
		link_start(link);
	if (link_is_open(link) && link != link->set->renewing)
		link_fill(link);
	if (link->state >= LINK_GREETING && !(link->source.wanted & EPOLLOUT))
		link_write(link);
	if (link->draining && link_owed_count(link) == 0 && link->output.size == 0) {
		snprintf(link->why, sizeof link->why, "%.80s is shutting down", link->address);
		report_event(link->set->config, KV_LOG_INFO, "connection.closed", "%s", link->why);
		link_lose_sent(link, KV_UNAVAILABLE);
		link_close(link);
		link_pause(link, 0);
	}
}

/* ---- Requests ---- */

/** The entry of LANE that T is to follow. */
static struct ilink *place_for(struct ilist *lane, const struct link_try *t)
{
	if (!t->is_retry || !t->keeps_place)
		return lane->head.prev;

	struct ilink *l = ilist_first(lane);
	while (l && try_of(l)->is_retry)
		l = ilist_next(lane, l);
	return l ? l->prev : lane->head.prev;
}

/** T has just entered its lane. */
static void note_timeout(struct send_queue *q, struct link_try *t)
{
	const struct link_try *tightest = try_of(q->tightest[t->lane]);
	if (tightest && patience_ms(t) <= patience_ms(tightest))
		q->tightest[t->lane] = &t->in_queue;
}

void link_submit(struct link *link, struct link_try *t)
{
	KV_ASSERT(!link->draining && t->lane < SEND_LANES);
	link->witness = false;
	link_verify(link);
	if (ilist_is_empty(&link->in_flight) && link->queue.count == 0)
		link->awaits_quorum = false;

	ilist_insert_after(place_for(&link->queue.lanes[t->lane], t), &t->in_queue);
	link->queue.count++;
	t->number = link->queue.entered_count++;
	note_timeout(&link->queue, t);
	link_mark_dirty(link);
}

void link_remove(struct link *link, struct link_try *t, bool gave_up)
{
	if (ilink_is_linked(&t->in_queue)) {
		send_queue_remove(&link->queue, &t->in_queue);
		link_mark_dirty(link); /* link_next sees only the ends of a lane */
		if (gave_up && link_is_stuck(link, t))
			link_note_silence(link, t->queued_us);
		else if (gave_up && !link_is_open(link))
			link->suspect = true; /* until the attempt to connect succeeds */
		return;
	}
	link_pay_back(link, t, /* response_size= */ 0);
	link_forget_sent(link, t);
	if (is_poll(t)) {
		link->suspect |= gave_up && link->pinged_us != 0;
		link_mark_dirty(link);
		return;
	}
	link->abandoned++;
	if (gave_up)
		link_note_silence(link, t->sent_us);
	if (has_failed_too_often(link))
		link_mark_dirty(link);
}
