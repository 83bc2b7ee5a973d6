/* SPDX-License-Identifier: Apache-2.0 */
#include "server/link/conn.h"

#include <stdarg.h>

#include "base/clock.h"
#include "base/klog.h"
#include "proto/codec.h"
#include "proto/opcode.h"

enum { OUTPUT_PAUSE = 1 << 20 }; /* unsent output from which on a connection is not read */

#define UNENCODABLE_LOG_INTERVAL_US (10 * USEC_PER_SEC)
#define UNREAD_LOG_INTERVAL_US      USEC_PER_SEC

/* Of a pipeline whose client does not read, the node holds the replies or the commands, whichever are smaller. */
bool conn_is_backlogged(const struct conn *c)
{
	return c->out.size > OUTPUT_PAUSE + c->credit ||
	       (c->stream && c->out.size > CONN_OUTPUT_FAIR && budget_is_full(conn_budget(c), /* size= */ 0));
}

bool conn_is_paused(const struct conn *c)
{
	if (c->state == CONN_CLOSING)
		return false; /* what arrives is thrown away */
	return c->held || c->inflight >= c->set->config.inflight_max || conn_is_backlogged(c);
}

void conn_wake(struct conn *c)
{
	if (c->state != CONN_DEAD && !ilink_is_linked(&c->resume_link))
		ilist_push_back(&c->set->resume, &c->resume_link);
}

void conn_hold(struct conn *c, bool held)
{
	c->held = held;
	conn_update_reading(c);
}

void conn_update_reading(struct conn *c)
{
	bool has_room = !conn_is_paused(c) && !c->ahead;
	if (ilink_is_linked(&c->upload.link) || c->held_size > 0)
		has_room = conn_memory_allows_reading(c, has_room);
	has_room = has_room || (c->awaits_end && !conn_memory_is_short(c->set));

	bool wanted = c->ahead ? conn_ahead_update(c) : has_room && !c->input_ended;
	if (c->state == CONN_DEAD || wanted == c->reading)
		return;
	c->reading = wanted;
	conn_presence_note_reading(c);
	if (!wanted) {
		event_del(&c->read_event);
		return;
	}
	event_add(&c->read_event, NULL);
	if (c->in.size > 0)
		conn_wake(c);
}

static void on_readable(evutil_socket_t fd, short what, void *data)
{
	if (!conn_takes_turn(data))
		conn_read(data);
}

static void on_writable(evutil_socket_t fd, short what, void *data)
{
	struct conn *c = data;
	if (ilink_is_linked(&c->dirty_link))
		ilist_remove(&c->dirty_link);
	conn_flush(c);
}

void conn_start(struct conn *c)
{
	struct event_base *base = c->set->config.loop->base;
	event_assign(&c->read_event, base, c->transport.fd, EV_READ | EV_PERSIST, on_readable, c);
	event_assign(&c->write_event, base, c->transport.fd, EV_WRITE | EV_PERSIST, on_writable, c);
	event_add(&c->read_event, NULL);
	c->reading = true;
}

static void mark_dirty(struct conn *c)
{
	if (!c->writing && !ilink_is_linked(&c->dirty_link))
		ilist_push_back(&c->set->dirty, &c->dirty_link);
}

void conn_log_unread(const struct conn *c, const char *limit)
{
	static struct log_limit repeats;
	uint64_t suppressed;
	if (!log_limit_pass(&repeats, clock_mono_us(), UNREAD_LOG_INTERVAL_US, &suppressed))
		return;
	char from[ADDRESS_TEXT_SIZE];
	conn_format_remote(c, from);
	log_warn("connection.unread", L_STR("from", from), L_STR("limit", limit),
		 L_U64("unsent_bytes", c->out.size + c->socket.output_size),
		 L_STR("action", "make the client read its replies sooner"), L_U64("suppressed", suppressed));
}

void conn_log_silent(const struct conn *c, size_t held_size)
{
	static struct log_limit repeats;
	uint64_t suppressed;
	if (!log_limit_pass(&repeats, clock_mono_us(), UNREAD_LOG_INTERVAL_US, &suppressed))
		return;

	char from[ADDRESS_TEXT_SIZE];
	conn_format_remote(c, from);
	log_warn("connection.silent", L_STR("from", from), L_U64("held_bytes", held_size),
		 L_STR("action", "make the client send its requests without a pause, or raise limits.memory"),
		 L_U64("suppressed", suppressed));
}

void conn_note_overrun(const struct conn *c, const char *limit)
{
	stats_add(&c->set->config.stats->connections_overrun, 1);
	conn_log_unread(c, limit);
}

void conn_note_progress(struct conn *c)
{
	if (c->watch == &c->set->stall_watch)
		conn_watch(c, c->watch);
}

void conn_charge_output(struct conn *c)
{
	size_t size = outq_memory(&c->out) + c->socket.output_size;
	budget_settle(conn_budget(c), conn_output_use(c), &c->out_taken, size);
	c->is_pushed &= size > 0;
}

static void output_added(struct conn *c, size_t size)
{
	if (size == 0)
		return;
	conn_charge_output(c);
	striped_count(&c->set->config.stats->frames_sent, 1);
	mark_dirty(c);
	conn_update_reading(c);
}

/** An answer that keeps no limit (a page too large) becomes an error, so that the request is not left open. */
static void send_unencodable(struct conn *c, const struct msg *msg, enum kv_status status)
{
	static struct log_limit limit;
	uint64_t suppressed;
	KV_ASSERT(msg->opcode != OP_ERROR);
	if (log_limit_pass(&limit, clock_mono_us(), UNENCODABLE_LOG_INTERVAL_US, &suppressed))
		log_error("answer.unencodable", L_STR("opcode", opcode_name(msg->opcode)),
			  L_STR("status", status_name(status)), L_U64("suppressed", suppressed));
	if (c->state != CONN_DEAD)
		conn_send_error(c, 0, msg->id, status, "cannot send the response to %s: %s",
				opcode_name(msg->opcode), status_text(status));
}

void conn_send(struct conn *c, const struct msg *msg)
{
	if (c->state != CONN_DEAD && c->state != CONN_CLOSING) {
		size_t added;
		enum kv_status status = outq_message(&c->out, msg, &added);
		output_added(c, added);
		if (status != KV_OK)
			send_unencodable(c, msg, status);
	}
}

void conn_send_bytes(struct conn *c, struct slice frame)
{
	if (c->state != CONN_DEAD && c->state != CONN_CLOSING) {
		outq_append(&c->out, frame.data, frame.size);
		output_added(c, frame.size);
	}
}

void conn_send_shared(struct conn *c, struct outq_share *share, struct slice bytes)
{
	KV_ASSERT(c->stream && c->state == CONN_OPEN);
	outq_append_shared(&c->out, share, bytes);
	mark_dirty(c);
}

struct buf *conn_output_open(struct conn *c)
{
	KV_ASSERT(c->state != CONN_DEAD && c->state != CONN_CLOSING);
	return outq_open(&c->out);
}

void conn_output_close(struct conn *c) { output_added(c, outq_close(&c->out)); }

struct msg conn_error(uint16_t opcode, uint64_t request_id, enum kv_status status, struct slice text)
{
	uint32_t pause_ms = status == KV_NOT_READY ? RETRY_UNREADY_MS : 1000;
	return (struct msg){
		.opcode = opcode_body(opcode, /* reply: */ true) == BODY_RESULT ? opcode : OP_ERROR,
		.reply = request_id != 0,
		.id = request_id,
		.result = {.status = status,
			   .message = text,
			   .retry_after_ms = status_class(status) == STATUS_RETRY ? pause_ms : 0},
	};
}

void conn_send_error(struct conn *c, uint16_t opcode, uint64_t request_id, enum kv_status status,
		     const char *format, ...)
{
	char text[256];
	va_list args;
	va_start(args, format);
	vsnprintf(text, sizeof text, format, args);
	va_end(args);
	if (c->stream) {
		c->stream->refuse(c->session, text);
		return;
	}

	const struct msg msg = conn_error(opcode, request_id, status, slice_str(text));
	conn_send(c, &msg);
}

void conn_request_began(struct conn *c) { c->inflight++; }

void conn_request_ended(struct conn *c)
{
	KV_ASSERT(c->inflight > 0);
	c->inflight--;
	conn_update_reading(c);
}

/** All is sent on a connection that is to close: leaves the other side time to read the last answer. */
static void linger(struct conn *c)
{
	if (c->ended)
		return;
	c->ended = true;
	transport_end(&c->transport);
	conn_watch_end(c);
}

void conn_finish(struct conn *c)
{
	if (c->state == CONN_DEAD || c->state == CONN_CLOSING)
		return;
	c->state = CONN_CLOSING;
	conn_memory_release(c);
	conn_ahead_free(c);
	conn_watch_end(c);
	mark_dirty(c);
	conn_update_reading(c);
}

static void set_writing(struct conn *c, bool writing)
{
	if (writing == c->writing)
		return;
	c->writing = writing;
	if (writing)
		event_add(&c->write_event, NULL);
	else
		event_del(&c->write_event);
}

void conn_flush(struct conn *c)
{
	size_t sent;
	bool may_have_paused = c->out.size > CONN_OUTPUT_FAIR;
	enum transport_result result = outq_write(&c->out, &c->transport, &sent);
	if (sent > 0) {
		striped_count(&c->set->config.stats->bytes_sent, sent);
		conn_socket_note_output(c, sent);
		conn_charge_output(c);
		c->presence.sent_us = c->set->polled_us;
		c->credit = c->out.size > 0 ? c->credit - MIN(c->credit, sent) : 0;
		c->stalled = false;
		conn_note_progress(c);
	}
	if (result == TRANSPORT_CLOSED || result == TRANSPORT_FAILED) {
		conn_close(c);
		return;
	}
	set_writing(c, result == TRANSPORT_AGAIN);
	if (c->stream && may_have_paused && sent > 0 && !conn_is_backlogged(c))
		conn_wake(c);
	if (c->state == CONN_OPEN) {
		if (!c->writing && c->watch)
			conn_watch(c, NULL);
		else if (c->writing && !c->watch)
			conn_watch(c, &c->set->stall_watch);
	}
	if (c->state == CONN_CLOSING && !c->writing)
		linger(c);
	else
		conn_update_reading(c);
}
