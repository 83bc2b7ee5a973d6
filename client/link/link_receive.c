/* SPDX-License-Identifier: Apache-2.0 */
/* From the bytes of a link's socket to frames, and from those to the requests that they answer. */
#include "client/link/link_inside.h"

#include "base/hash.h"

enum { READS_MAX = 16 /* a turn, so that one busy node does not starve the others */ };

static void link_goaway(struct link *link)
{
	link->draining = true;
	link_requeue(link);
	link_mark_dirty(link);
}

struct link_try *link_find_sent(const struct link *link, uint64_t id)
{
	/* Ids are the hash: unique on a connection, so the first is the only one. */
	struct hmap_node *node = hmap_first_same(&link->sent, hash_u64(id));
	return node ? container_of(node, struct link_try, by_id) : NULL;
}

/* A result that is no error but has retry_after_ms reports a backlog. */
static bool reports_backlog(const struct link *link, const struct msg_result *result)
{
	if (status_class(result->status) == STATUS_DONE)
		return result->retry_after_ms > 0;

	/* It may only have waited for the lock of a transaction that lacks a quorum, and sending less would not help. */
	bool has_queued = result->busy && !link_serves_only_some_keys(link);
	return result->status == KV_OVERLOADED || has_queued;
}

static void link_note_load(struct link *link, const struct link_try *t, const struct msg_result *result)
{
	bool done = status_class(result->status) == STATUS_DONE;
	usec_t now_us = clock_mono_us();
	if (done) {
		latency_add(&link->operation_latency, now_us - t->sent_us);
		link_survey_operation(link, now_us);
	}

	if (result->status == KV_OVERLOADED)
		congestion_refuse(&link->congestion, t->msg->request.value.size);

	if (reports_backlog(link, result))
		congestion_warn(&link->congestion, t->sent_us, now_us);
	else if (done && link->held_back)
		congestion_grow(&link->congestion, t->msg->request.value.size, now_us);
}

bool link_reply_is_progress(const struct msg *m)
{
	if (!opcode_has(m->opcode, IS_OPERATION))
		return false;

	const struct msg_result *r = &m->result;
	if (status_class(r->status) == STATUS_DONE || r->busy)
		return true;

	/* A refusal that applies to the request is its result too. */
	return status_class(r->status) == STATUS_FINAL || r->status == KV_NO_SPACE || r->status == KV_THROTTLED;
}

static void link_note_served(struct link *link, const struct link_try *t)
{
	link->served_us = link->heard_us;

	/* Eventual requests also succeed without a quorum, and must not keep the strong ones from failing then. */
	if (link->awaits_quorum && !is_strong(t))
		return;

	link->awaits_quorum = false;
	link->quorum_served_us = link->heard_us;
	struct link_try *next = try_in_flight(ilist_next(&link->in_flight, &t->in_flight));
	if (next)
		next->moved_us = link->heard_us;
}

usec_t link_ahead_moved_us(const struct link *link, const struct link_try *t)
{
	/* All that is in flight is ahead of the queue. If T has come from another node, it may have to wait for what was sent before. */
	if (t->sent_us == 0) {
		usec_t served_us = link->awaits_quorum && is_strong(t) ? link->quorum_served_us : link->served_us;
		return link->held_back || served_us > t->queued_us ? served_us : 0;
	}

	usec_t moved_us = t->moved_us;
	while (ilink_is_linked(&t->in_flight) && (t = try_in_flight(ilist_prev(&link->in_flight, &t->in_flight))))
		moved_us = MAX(moved_us, t->moved_us);
	return moved_us;
}

uint32_t link_arrived_pct(const struct link *link, const struct link_try *t)
{
	if (!link->incoming || link->incoming->header.request_id != t->msg->id)
		return 0;
	return (uint32_t)MAX(100 * link->incoming_size / reply_body_size(link->incoming), (size_t)1);
}

size_t link_arriving_batch_size(const struct link *link)
{
	if (!link->incoming || link->incoming->header.opcode != OP_TXN)
		return 0;

	size_t size = reply_body_size(link->incoming);
	return size >= LINK_TRANSFER_SIZE_MIN ? size : 0;
}

static void link_take_push(struct link *link, const struct msg *m)
{
	/* A frame of this client is still arriving (server/link/flow.h). */
	if (m->opcode == OP_PING)
		link->bytes_moved_us = link->heard_us;

	/* A node that has no room for another connection says GOAWAY instead of a welcome. */
	if (m->opcode == OP_GOAWAY && link->state == LINK_OPEN)
		link_goaway(link);
	else if (m->opcode == OP_GOAWAY || m->opcode == OP_ERROR)
		link_break(link, m->result.status == KV_OK ? KV_UNAVAILABLE : m->result.status,
			   "%s closed the connection: %.*s", link->address, (int)MIN(m->result.message.size, 100u),
			   (const char *)m->result.message.data);
}

/* Takes over REPLY, whole and undecoded. */
static void link_take_frame(struct link *link, struct reply *reply)
{
	enum kv_status status = reply_decode(reply);
	bool is_reply = reply->header.flags & FRAME_REPLY;
	if (status == KV_UNSUPPORTED && !is_reply) {
		reply_unref(reply); /* news of a later version */
		return;
	}
	if (status != KV_OK) {
		link_break(link, KV_CORRUPT, "%s sent a malformed frame: %s", link->address, status_text(status));
		reply_unref(reply);
		return;
	}
	const struct msg *m = &reply->msg;
	struct link_try *t = is_reply ? link_find_sent(link, m->id) : NULL;
	if (m->opcode != OP_HELLO || !link_is_of_other_cluster(link, &m->hello.cluster))
		link->set->events->received(link, m, t ? t->sent_us : 0);
	if (link->state == LINK_GREETING && is_reply && m->opcode == link->awaited) {
		if (m->opcode == OP_AUTH)
			link_take_login(link, &m->auth);
		else if (m->opcode == OP_MAP)
			link_take_map(link, m);
		else if (!link->hello)
			link_welcome(link, reply);
		reply_unref(reply);
		return;
	}
	if (!is_reply || (link->state == LINK_GREETING && m->opcode == OP_ERROR)) {
		link_take_push(link, m);
		reply_unref(reply);
		return;
	}
	if (!t) {
		/* Given up before; the node is alive after all. */
		if (link->abandoned > 0 && !opcode_has(m->opcode, IS_POLL))
			link->abandoned--;
		/* If all replies are late, only these can stop the load that makes them so. Each one counts. */
		if (opcode_has(m->opcode, IS_OPERATION) && reports_backlog(link, &m->result))
			congestion_warn(&link->congestion, USEC_NEVER, clock_mono_us());
		if (m->opcode == OP_PING)
			link_note_quorum(link, &m->result);
		link_note_pong(link, m->id);
		link_mark_dirty(link); /* there is room for another one */
		reply_unref(reply);
		return;
	}
	if (m->opcode != t->msg->opcode && m->opcode != OP_ERROR) {
		link_break(link, KV_CORRUPT, "%s responded with the wrong opcode", link->address);
		reply_unref(reply);
		return;
	}
	if (is_operation(t))
		link_note_load(link, t, &m->result);
	link_note_response(link, link->heard_us - MIN(t->sent_us, link->heard_us));
	if (link_reply_is_progress(m) && !is_poll(t))
		link_note_served(link, t);
	link_pay_back(link, t, reply_body_size(reply));
	link_forget_sent(link, t);
	link->failures = 0;
	link->paused_until_us = 0;
	if (t->msg->opcode == OP_GET)
		latency_add(&link->latency, clock_mono_us() - t->sent_us);
	link->set->events->answered(t, reply);
	link_mark_dirty(link);
}

/* Begins with the frame at BYTES. Returns how many bytes of them it took, 0 if it needs more or the link broke. */
static size_t link_take_header(struct link *link, const uint8_t *bytes, size_t size)
{
	static const struct frame_limits limits = FRAME_LIMITS_OPEN(VALUE_SIZE_MAX);
	if (link->state == LINK_GREETING && size >= 5 && (memcmp(bytes, "HTTP/", 5) == 0 || bytes[0] == '-')) {
		link_break(link, KV_CORRUPT,
			   "%s speaks %s, not the kvd protocol: "
			   "use the node's client port (listen.client, 7001 by default)",
			   link->address, bytes[0] == '-' ? "the Redis protocol" : "HTTP");
		return 0;
	}
	if (size < FRAME_HEADER_SIZE)
		return 0;
	struct frame_header header;
	enum frame_error error = frame_header_decode(bytes, &limits, &header);
	if (error != FRAME_OK) {
		link_break(link, KV_CORRUPT, "%s does not speak the kvd protocol: %s", link->address,
			   frame_error_text(error));
		return 0;
	}
	struct reply *reply = reply_new(&header);
	if (!reply) {
		link_break(link, KV_OVERLOADED, "out of memory for a response from %s", link->address);
		return 0;
	}
	size_t take = MIN(reply_body_size(reply), size - FRAME_HEADER_SIZE);
	memcpy(reply->body, bytes + FRAME_HEADER_SIZE, take);
	if (take < reply_body_size(reply)) {
		link->incoming = reply;
		link->incoming_size = take;
		link->incoming_us = link->watch_again_us = link->heard_us;
	} else {
		link_take_frame(link, reply);
	}
	return FRAME_HEADER_SIZE + take;
}

/* GOT bytes were read, the body under way first. */
static void link_take_bytes(struct link *link, size_t got)
{
	if (link->incoming) {
		size_t take = MIN(got, reply_body_size(link->incoming) - link->incoming_size);
		if (reply_body_size(link->incoming) >= LINK_TRANSFER_SIZE_MIN)
			link->bytes_moved_us = link->heard_us;
		link->incoming_size += take;
		got -= take;
		if (link->incoming_size < reply_body_size(link->incoming)) {
			link_watch_transfer(link);
			return;
		}
		link_take_frame(link, TAKE_PTR(link->incoming));
	}
	if (link->state == LINK_IDLE)
		return;
	link->input_size += got;
	size_t at = 0;
	while (!link->incoming) {
		size_t took = link_take_header(link, link->input + at, link->input_size - at);
		if (link->state == LINK_IDLE)
			return;
		if (took == 0)
			break;
		at += took;
	}
	memmove(link->input, link->input + at, link->input_size - at);
	link->input_size -= at;
}

static void link_read(struct link *link)
{
	for (int i = 0; i < READS_MAX && link->state >= LINK_GREETING; i++) {
		struct iovec parts[2];
		int count = 0;
		if (link->incoming) {
			parts[count].iov_base = link->incoming->body + link->incoming_size;
			parts[count++].iov_len = reply_body_size(link->incoming) - link->incoming_size;
		}
		size_t room = LINK_INPUT_SIZE - link->input_size;
		parts[count].iov_base = link->input + link->input_size;
		parts[count++].iov_len = room;
		size_t got;
		enum transport_result result = transport_read(&link->transport, parts, count, &got);
		if (result == TRANSPORT_AGAIN)
			return;
		if (result != TRANSPORT_OK) {
			link_lose(link);
			return;
		}
		if (link->state == LINK_OPEN)
			link_heard(link);
		if (link->verifying) {
			link->verifying = false;
			timer_clear(link->set, &link->timer);
			link_mark_dirty(link);
		}
		report_count(&link->set->counters.bytes_received, (int64_t)got);
		link_take_bytes(link, got);
		if (got < room)
			return;
	}
}

void link_on_readable(void *arg)
{
	struct link *link = arg;
	struct link_set *set = link->set;
	if (!set->events->enter(set))
		return;
	if (link->state == LINK_GREETING && !link->hello)
		link_note_reached(link);
	link_read(link);
	set->events->leave(set);
}
