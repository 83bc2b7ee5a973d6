/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/session/resp_session.h"

#include "base/clock.h"
#include "replication/replica/ahead.h"
#include "server/resp/session/resp_access.h"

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

struct resp_session *resp_session_new(struct resp_port *port, struct shard *shard, struct conn *c)
{
	struct resp_session *s = xcalloc(1, sizeof *s);
	s->shard = shard;
	s->shared = &port->shards[shard->index];
	s->conn = c;
	s->id = atomic_fetch_add(&port->last_id, 1) + 1;
	ilist_init(&s->calls);
	resp_tasks_init(s);
	resp_notify_init(s);
	loop_timer_init(&s->silence, &shard->loop, on_silence, s);
	return s;
}

static struct resp_call *first_call(const struct resp_session *s)
{
	struct ilink *link = ilist_first(&s->calls);
	return link ? container_of(link, struct resp_call, link) : NULL;
}

void resp_session_free(struct resp_session *s)
{
	for (struct resp_call *call; (call = first_call(s));)
		resp_call_free(call);
	resp_multi_end(s);
	KV_ASSERT(s->size == 0);
	resp_tasks_release(s);
	resp_notify_release(s);
	loop_timer_release(&s->silence);
	resp_level_release(&s->level);
	buf_release(&s->name);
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
	buf_release(&s->name);
	resp_level_release(&s->level);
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
	resp_reply_error(conn_output_open(s->conn), "ERR %s", why);
	conn_output_close(s->conn);
}

static void send_replies(struct resp_session *s)
{
	if (TAKE_PTR(s->output))
		conn_output_close(s->conn);
	for (struct resp_call *call;
	     resp_session_is_open(s) && (call = first_call(s)) && call->state == CALL_DONE;) {
		if (call->reply.size > 0 && !call->muted)
			conn_send_bytes(s->conn, buf_slice(&call->reply));
		if (call == s->barrier)
			s->barrier = NULL;
		resp_call_free(call);
		conn_request_ended(s->conn);
	}
}

static bool barrier_is_due(const struct resp_session *s)
{
	return s->barrier && s->barrier == first_call(s) && s->barrier->state == CALL_WAITING;
}

static bool is_full(const struct resp_session *s)
{
	size_t size_max = admission_is_waiting(&s->tasks.ticket) ? RESP_QUEUE_SIZE_WAITING : RESP_QUEUE_SIZE_MAX;
	return s->closing || s->barrier || s->size - resp_multi_size(s) >= size_max;
}

void resp_session_settle(struct resp_session *s)
{
	send_replies(s);
	if (s->taking || !resp_session_is_open(s))
		return;
	conn_hold(s->conn, is_full(s));
	bool can_send = !ilist_is_empty(&s->tasks.ready) && !admission_is_waiting(&s->tasks.ticket);
	if (s->closing || s->conn->input_ended || barrier_is_due(s) || can_send)
		conn_wake(s->conn);
}

/** Queues an error as the last reply of the connection. */
static void end_with_error(struct resp_session *s, const char *code, const char *why)
{
	struct resp_call *call = resp_call_new(s, slice_of(NULL, 0), 0);
	resp_reply_error(&call->reply, "%s%s", code, why);
	call->state = CALL_DONE;
	s->closing = true;
}

/** Starts the command at the start of INPUT and returns its size; 0 if it is incomplete or ends the connection. */
static size_t take_command(struct resp_session *s, struct slice input)
{
	if (!s->caller.access)
		resp_session_reset(s);
	s->silent = false;
	enum resp_verdict verdict = resp_parse(&s->parser, input, resp_access_is_guest(s));
	if (verdict == RESP_MALFORMED)
		end_with_error(s, "ERR Protocol error: ", s->parser.why);
	else if (verdict == RESP_PARSED && s->shard->draining)
		end_with_error(s, "TRYAGAIN ", "the node is shutting down; reconnect and send the command again");
	if (verdict == RESP_INCOMPLETE || s->closing)
		return 0;
	size_t size = s->parser.size;
	if (s->parser.count > 0) {
		s->shard->sched.messages++;
		stats_add(&s->shard->server->stats.frames_received, 1);
		resp_call_start(resp_call_new(s, slice_of(input.data, size), s->parser.count));
	}
	s->parser = (struct resp_parser){0};
	return size;
}

static bool may_take(const struct resp_session *s)
{
	return resp_session_is_open(s) && !is_full(s) && s->conn->inflight < s->conn->set->config.inflight_max &&
	       !conn_is_backlogged(s->conn);
}

static void run_due_work(struct resp_session *s)
{
	do {
		send_replies(s);
		if (resp_session_is_open(s) && barrier_is_due(s))
			resp_call_start(s->barrier);
		send_replies(s);
		resp_tasks_send(s);
	} while (resp_session_is_open(s) && barrier_is_due(s));
}

/* Commands are taken in batches whose keys' memory is fetched together. */
size_t resp_session_take(struct resp_session *s, struct slice input)
{
	KV_ASSERT(!s->taking);
	s->taking = true;
	size_t taken = 0;
	bool starved = false;
	do {
		for (int i = 0; i < AHEAD_MANY && !starved && may_take(s); i++) {
			size_t size = taken == input.size
					      ? 0
					      : take_command(s, slice_of(input.data + taken, input.size - taken));
			taken += size;
			starved = size == 0;
		}
		run_due_work(s);
	} while (!starved && may_take(s));
	s->taking = false;
	if (!resp_session_is_open(s))
		return taken;
	s->closing |= starved && s->conn->input_ended;
	if (s->closing && ilist_is_empty(&s->calls)) {
		resp_notify_remove_all(s); /* PUBLISH does not count a connection that lingers */
		conn_finish(s->conn);
	} else {
		conn_hold(s->conn, is_full(s));
	}
	return taken;
}
