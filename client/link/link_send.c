/* SPDX-License-Identifier: Apache-2.0 */
/* A link's queue: which request is sent when, and the writes to the socket. */
#include "client/link/link_inside.h"

#include <event2/event.h>

#include "base/hash.h"
#include "client/engine/long_poll.h"
#include "client/link/credentials.h"
#include "proto/codec.h"

enum {
	OUTPUT_HIGH = 1 << 20,  /* unwritten bytes at which requests wait in the queue */
	OVERLOAD_LEFT_MS = 750, /* time that a request needs at an overloaded node, at least */
	TIME_FRESH_MS = 20,     /* a strong write that was queued for longer gets a new t0 */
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
			event_add(link->writable, NULL);
			return;
		}
		if (result != TRANSPORT_OK) {
			link_lose(link);
			return;
		}
		link->output_done += put;
		link->written_total += put;
	}
	link->output_done = 0;
	buf_clear(&link->output);
}

static bool has_room(const struct link *link)
{
	return link_owed_count(link) + link->abandoned < link->window &&
	       link->output.size - link->output_done < OUTPUT_HIGH;
}

static usec_t age_us(const struct request *r, usec_t now_us)
{
	usec_t began_us = r->deadline_us - r->timeout_ms * USEC_PER_MSEC;
	return now_us - MIN(began_us, now_us);
}

/* True if R has too little time left for an overloaded node, whose latency varies widely. A young request is always tried. */
static bool is_too_late(const struct link *link, const struct request *r, usec_t now_us)
{
	usec_t timeout_us = r->timeout_ms * USEC_PER_MSEC;
	usec_t least_us = MIN(timeout_us * 3 / 4, OVERLOAD_LEFT_MS * USEC_PER_MSEC);
	usec_t needed_us = MAX(3 * latency_high_us(&link->operation_latency), least_us);
	return age_us(r, now_us) > timeout_us / 4 && now_us + needed_us > r->deadline_us;
}

/*
 * A strong put loses its fast round DIRECT_WINDOW_MS after its t0. Nobody knows the t0 of a write that was never sent,
 * so the time in the queue need not count.
 */
static void renew_time(struct request *r, usec_t now_us)
{
	struct msg_request *m = &r->msg.request;
	if (r->in_lane && r->has_time && r->sent_count == 0 && m->level == LEVEL_STRONG &&
	    age_us(r, now_us) > TIME_FRESH_MS * USEC_PER_MSEC)
		m->t0 = MAX(m->t0, cluster_clock_issue(&r->engine->clock, clock_boot_us()));
}

/* Takes the request that is to be sent now out of the queue. NULL: none. */
static struct request *link_next(struct link *link, usec_t now_us)
{
	link->held_back = false;
	if (ilist_is_empty(&link->queue) || !has_room(link))
		return NULL;
	struct request *r = container_of(ilist_first(&link->queue), struct request, place);
	link->held_back = is_operation(r) && !congestion_has_room(&link->congestion);
	if (link->held_back)
		return NULL;
	if (is_operation(r) && link_is_overloaded(link, now_us) && is_too_late(link, r, now_us)) {
		r = container_of(ilist_last(&link->queue), struct request, place);
		link->moved_us = now_us; /* it is not the node's silence that keeps them here */
		congestion_prolong(&link->congestion, now_us);
		if (is_too_late(link, r, now_us))
			return NULL;
	}
	ilist_remove(&r->place);
	renew_time(r, now_us);
	return r;
}

static void link_fill(struct link *link)
{
	usec_t now_us = ilist_is_empty(&link->queue) ? 0 : clock_mono_us();
	for (struct request *r; (r = link_next(link, now_us));) {
		if (r->msg.opcode == OP_CATALOG_CHANGE && r->msg.catalog_change.password.size > 0 &&
		    !credentials_may_travel(&link->engine->config, &link->transport)) {
			r->phase = REQUEST_READY; /* in no list */
			request_fail(r, KV_REFUSED, PASSWORD_KEPT_BACK, link->address);
			continue;
		}
		uint64_t start = link->written_total + (link->output.size - link->output_done);
		uint64_t id = link->next_id;
		if (!request_encode(r, id, &link->output))
			continue;
		link->next_id += 2;
		link->moved_us = r->sent_us;
		link->polls += request_is_poll(r);
		if (link->owed_since_us == 0 && r->park_ms <= POLL_AT_ONCE_MS)
			link->owed_since_us = r->sent_us;
		r->frame_start = start;
		hmap_add(&link->sent, &r->by_id, hash_u64(id));
		if (is_operation(r))
			congestion_sent(&link->congestion, r->msg.request.value.size);
	}
}

/* Nobody waits for the answer, which counts as that of an abandoned request. With a full window the late answers are the probe. */
static void link_ping(struct link *link)
{
	link->pinged_us = clock_mono_us();
	if (link_owed_count(link) + link->abandoned >= link->window)
		return;
	const struct msg m = {.opcode = OP_PING, .id = link->next_id, .epoch = route_epoch(&link->engine->route)};
	enum kv_status status = codec_encode(&m, &link->output);
	KV_ASSERT(status == KV_OK);
	link->next_id += 2;
	link->abandoned++;
}

void link_flush(struct link *link)
{
	bool probe = link->probe_wanted;
	link->probe_wanted = false;
	if (probe && link_is_open(link) && link->pinged_us == 0)
		link_ping(link);
	else if (probe && link_is_open(link) && link->sent.count == 0)
		link_break(link, KV_UNAVAILABLE, "%s does not respond", link->address);
	if (link->state == LINK_IDLE && clock_mono_us() < link->login_at_us)
		link_refuse_queue(link);
	else if (link->state == LINK_IDLE && (probe || link->dial_next || !ilist_is_empty(&link->queue)))
		link_start(link);
	if (link_is_open(link))
		link_fill(link);
	if (link->state >= LINK_GREETING && !event_pending(link->writable, EV_WRITE, NULL))
		link_write(link);
	if (link->draining && link_owed_count(link) == 0 && link->output.size == 0) {
		if (link->polls > 0)
			snprintf(link->why, sizeof link->why, "%.80s is shutting down", link->address);
		link_lose_sent(link, KV_UNAVAILABLE);
		link_close(link);
		link_pause(link, 0);
	}
}

/* ---- Requests ---- */

void link_submit(struct link *link, struct request *r)
{
	KV_ASSERT(!link->draining);
	r->at = link;
	r->phase = REQUEST_QUEUED;
	if (!is_operation(r) && (link->held_back || link_is_overloaded(link, clock_mono_us())))
		ilist_push_front(&link->queue, &r->place); /* the window is not for it */
	else
		ilist_push_back(&link->queue, &r->place);
	engine_mark_dirty(link->engine, link);
}

void link_remove(struct link *link, struct request *r, bool gave_up)
{
	KV_ASSERT(r->at == link);
	r->at = NULL;
	if (r->phase == REQUEST_QUEUED) {
		ilist_remove(&r->place);
		engine_mark_dirty(link->engine, link); /* link_next sees only the ends of the queue */
		if (gave_up && link_is_stuck(link, r))
			link_note_silence(link, r->queued_us);
		else if (gave_up && !link_is_open(link))
			link->suspect = true; /* until the attempt to connect succeeds */
		return;
	}
	KV_ASSERT(r->phase == REQUEST_SENT);
	link_forget_sent(link, r);
	if (request_is_poll(r)) {
		link->suspect |= gave_up && link->pinged_us != 0;
		engine_mark_dirty(link->engine, link);
		return;
	}
	link->abandoned++;
	if (gave_up)
		link_note_silence(link, r->sent_us);
	if (link->abandoned > link->window / 2 && link->failures >= LINK_FAILURES_MAX)
		link_break(link, KV_UNAVAILABLE, "%s failed to respond to too many requests", link->address);
}
