/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/session/resp_session.h"

#include "base/clock.h"
#include "server/redis/engine/resp_request.h"
#include "server/redis/session/resp_multi.h"
#include "server/redis/session/resp_naming.h"
#include "server/redis/session/resp_tracking.h"

static void on_silence(void *data)
{
	struct resp_session *s = data;
	if (!s->silent || s->notify.active > 0)
		return;
	s->closing = true;
	resp_session_settle(s);
}

void resp_session_close_if_silent(struct resp_session *s)
{
	loop_timer_set(&s->silence, clock_mono_us() + RESP_SILENCE_US);
	s->silent = true;
}

static void on_pause(void *data)
{
	struct resp_session *s = data;
	s->after_pause(s->barrier);
	resp_call_resume(s->barrier);
}

/* Without order, replies can pile up behind one command. That one must still be able to run. */
static bool is_congested(const struct resp_pipeline *p)
{
	const struct resp_session *s = container_of(p, const struct resp_session, pipeline);
	return !resp_session_is_open(s) || conn_is_backlogged(s->conn) ||
	       (s->size >= 2 * RESP_QUEUE_SIZE_MAX && p->running > 0);
}

static bool is_unread(const struct resp_pipeline *p)
{
	return conn_is_backlogged(container_of(p, const struct resp_session, pipeline)->conn);
}

static enum presence presence(const struct resp_pipeline *p, usec_t at_us)
{
	return conn_presence(container_of(p, const struct resp_session, pipeline)->conn, at_us);
}

static bool awaits_bucket(struct resp_op *op, uint32_t bucket, enum resp_need need)
{
	return resp_naming_delays(container_of(op, struct resp_call, op), bucket, need);
}

struct resp_session *resp_session_new(struct resp_port *port, struct shard *shard, struct conn *c)
{
	struct resp_session *s = xcalloc(1, sizeof *s);
	s->shard = shard;
	s->shared = &port->shards[shard->index];
	s->conn = c;
	stats_add(&port->accepted, 1);
	clients_enter(shard, c, &s->caller);
	s->id = c->client->id;
	ilist_init(&s->calls);
	ilist_init(&s->requests);
	ilist_push_back(&s->shared->sessions, &s->link);
	resp_pipeline_init(&s->pipeline, &s->shared->engine, is_congested);
	resp_room_init(&s->room, &s->shared->engine);
	s->pipeline.client = s->id;
	s->pipeline.is_unread = is_unread;
	s->pipeline.presence = presence;
	s->pipeline.awaits_bucket = awaits_bucket;
	loop_timer_init(&s->pause, &shard->loop, on_pause, s);
	resp_notify_init(s);
	loop_timer_init(&s->silence, &shard->loop, on_silence, s);
	return s;
}

static struct resp_call *first_call(const struct resp_session *s) { return resp_call_at(ilist_first(&s->calls)); }

void resp_session_stop(struct resp_session *s)
{
	ilist_remove(&s->link);
	resp_request_cancel_all(&s->requests);
	resp_room_release(&s->room);
	resp_notify_stop(s);
	resp_tracking_release(s);
	resp_pipeline_release(&s->pipeline);
	resp_call_free_all(&s->calls);
}

void resp_session_free(struct resp_session *s)
{
	if (ilink_is_linked(&s->link))
		resp_session_stop(s);
	resp_multi_end(s);
	KV_ASSERT(s->size == 0);
	resp_notify_release(s);
	loop_timer_release(&s->silence);
	loop_timer_release(&s->pause);
	free(s);
}

void resp_session_reset(struct resp_session *s)
{
	caller_init(&s->caller, s->shard->server->access, &s->conn->transport);
	s->caller.port = "redis";
	s->resp3 = false;
	s->replies = REPLIES_ON;
	s->setting_denied = false;
	resp_multi_end(s);
	s->bucket = (struct resp_bucket){0};
	resp_notify_remove_all(s);
	resp_tracking_release(s);
	client_set_name(s->conn->client, slice_of(NULL, 0));
	resp_level_release(&s->pipeline.level);
	s->pipeline.order = s->shard->server->config->redis_ordered ? RESP_ORDER_CONNECTION : RESP_ORDER_KEY;
}

struct bucket_policy resp_session_policy(const struct resp_session *s)
{
	return resp_level_in_force(&s->pipeline.level.choice, s->bucket.policy);
}

hlc_t resp_session_clock(const struct resp_session *s)
{
	return s->frozen != 0 ? s->frozen : node_core_clock(s->shard->node.core, clock_wall_us());
}

int64_t resp_session_now_ms(const struct resp_session *s) { return (int64_t)hlc_ms(resp_session_clock(s)); }

/* With replies outstanding the client would take the error for one of them, so it only sees the connection close. */
void resp_session_refuse(struct resp_session *s, const char *why)
{
	if (!ilist_is_empty(&s->calls))
		return;
	CLEANUP(buf_release) struct buf reply = BUF_INIT;
	resp_reply_error(&reply, "ERR %s", why);
	resp_session_count_error(s, &reply);
	conn_send_bytes(s->conn, buf_slice(&reply));
}

static void send_replies(struct resp_session *s)
{
	if (TAKE_PTR(s->output))
		conn_output_close(s->conn);
	for (struct resp_call *call;
	     resp_session_is_open(s) && (call = first_call(s)) && call->state == CALL_DONE;) {
		CLEANUP(buf_release) struct buf reply = call->reply;
		call->reply = BUF_INIT;
		resp_call_charge_reply(call); /* the connection charges it from now on */
		if (reply.size > 0 && !call->muted)
			conn_send_bytes(s->conn, buf_slice(&reply));
		if (s->tracking)
			resp_tracking_answered(call);
		if (call == s->barrier) {
			s->barrier = NULL;
			resp_room_release(&s->room);
		}
		resp_call_free(call);
		conn_request_ended(s->conn);
	}
}

bool resp_session_barrier_is_due(const struct resp_session *s)
{
	return s->barrier && s->barrier == first_call(s) && s->barrier->state == CALL_WAITING;
}

bool resp_session_is_full(const struct resp_session *s)
{
	size_t size = s->size - resp_multi_size(s);
	if (size >= RESP_QUEUE_SIZE_SHORT && s->conn->set->reads_little)
		return true;

	size_t size_max = s->pipeline.unadmitted > 0 ? RESP_QUEUE_SIZE_WAITING : RESP_QUEUE_SIZE_MAX;
	return s->closing || s->barrier || size >= size_max;
}

void resp_session_pace_input(struct resp_session *s)
{
	size_t argv_size = s->parser.count * sizeof(struct slice);
	conn_expect(s->conn, s->parser.expected_size + argv_size, resp_multi_size(s));
	conn_hold(s->conn, resp_session_is_full(s));
}

void resp_session_settle(struct resp_session *s)
{
	send_replies(s);
	if (s->taking || !resp_session_is_open(s))
		return;
	resp_session_pace_input(s);
	if (s->closing || s->conn->input_ended || resp_session_barrier_is_due(s))
		conn_wake(s->conn);
}
