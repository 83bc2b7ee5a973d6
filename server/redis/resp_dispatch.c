/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/resp_dispatch.h"

#include "replication/replica/ahead.h"
#include "server/redis/commands/resp_commands.h"
#include "server/redis/session/resp_gate.h"
#include "server/redis/session/resp_multi.h"
#include "server/redis/session/resp_tracking.h"

/* ---- Starting a command ---- */

/* Such a command is admitted again afterwards. */
static bool waits_for_catalog(const struct resp_call *call)
{
	return (call->command->flags & (RESP_READ | RESP_WRITE | RESP_SETS)) &&
	       !node_core_catalog(call->session->shard->node.core);
}

/* If logins stop being required in the middle of a pipeline, its rest must not run without its MULTI or SELECT. */
static bool check_login(struct resp_call *call)
{
	struct resp_session *s = call->session;
	if ((call->command->flags & RESP_GUEST) || waits_for_catalog(call))
		return true;
	if (!resp_gate_require(call, PERMIT_USER)) {
		s->setting_denied |= (call->command->flags & RESP_SETS) != 0;
		return false;
	}
	if (!s->setting_denied)
		return true;
	resp_call_fail(call, "TRYAGAIN an earlier command was refused for lack of a login; reconnect");
	s->closing = true;
	return false;
}

/** False, with the call failed, if it may not run at all. */
static bool is_admitted(struct resp_call *call)
{
	const struct resp_command *command = call->command;
	if (!command)
		resp_command_refuse(call);
	else if (!resp_command_allows(command, call->argc))
		resp_call_fail_arity(call);
	else if (!check_login(call))
		return false;
	else if (resp_session_is_subscriber(call->session) && !(command->flags & RESP_SUBSCRIBED))
		resp_call_fail(
			call,
			"ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context",
			command->name);
	return !call->failed;
}

static bool publishes(const struct resp_call *call)
{
	return call->command && (call->command->flags & RESP_PUBLISHES);
}

/* A subscriber that gets a message may count on the writes that the publisher sent before it. */
static bool must_follow_writes(const struct resp_call *call)
{
	const struct ilink *before = publishes(call) ? ilist_prev(&call->session->calls, &call->link) : NULL;
	const struct resp_call *previous = before ? container_of(before, const struct resp_call, link) : NULL;
	return previous && (!publishes(previous) || previous->failed); /* one that was refused has not waited */
}

static bool must_follow_message(const struct resp_call *call)
{
	struct resp_session *s = call->session;
	s->has_published = publishes(call) || (s->has_published && !resp_call_is_first(call));
	return s->has_published && (s->pipeline.order == RESP_ORDER_CONNECTION || s->in_multi) &&
	       resp_command_has_keys(call->command);
}

static bool runs_alone(const struct resp_call *call)
{
	uint32_t flags = call->command->flags;
	return (flags & RESP_ALONE) || waits_for_catalog(call) ||
	       ((flags & RESP_COMMITS) && resp_multi_needs_barrier(call->session));
}

/* A program has submitted itself, and its commands pass the gate one by one. */
static void call_function(struct resp_call *call)
{
	struct resp_session *s = call->session;
	if (s->tracking)
		resp_tracking_begin(call);

	call->command->run(call);
	if (call->failed || !call->op.events || call->pending > 0 || !resp_command_check_choice(call) ||
	    !resp_gate_admit_steps(call))
		return;

	if (s->tracking)
		resp_tracking_note(call, call);
	resp_steps_submit(call);
}

static void run(struct resp_call *call)
{
	struct resp_session *s = call->session;
	bool has_data = call->command->flags & (RESP_READ | RESP_WRITE);
	bool lacks_bucket = has_data && (!resp_bucket_resolve(s) || resp_bucket_needs_name(call));
	if (must_follow_message(call) || lacks_bucket || runs_alone(call) || must_follow_writes(call)) {
		s->barrier = call;
		if (!resp_call_is_first(call))
			return;
	}
	s->uses_server |= !(call->command->flags & (RESP_GUEST | RESP_SUBSCRIBED | RESP_MONITORS));
	call->state = CALL_RUNNING;
	call->bucket = s->bucket.number;
	if (lacks_bucket)
		resp_bucket_create(call);
	else if (waits_for_catalog(call))
		resp_bucket_await_catalog(call);
	else if (resp_multi_takes(call))
		resp_multi_queue(call);
	else
		call_function(call);
}

static void start(struct resp_call *call)
{
	KV_ASSERT(call->state == CALL_WAITING);
	if (call->command && (call->command->flags & RESP_WRAPS) && !resp_gate_is_guest(call->session))
		call->command->run(call);
	if (is_admitted(call))
		run(call);
	if (call->pending == 0 && (call->failed || call->state == CALL_RUNNING))
		resp_call_complete(call);
}

/* ---- Reading commands ---- */

/** Queues an error as the last reply of the connection. */
static void end_with_error(struct resp_session *s, const char *code, const char *why)
{
	struct resp_call *call = resp_call_new(s, slice_of(NULL, 0), 0);
	resp_reply_error(&call->reply, "%s%s", code, why);
	resp_session_count_error(s, &call->reply);
	call->state = CALL_DONE;
	s->closing = true;
}

/** Starts the command at the start of INPUT and returns its size; 0 if it is incomplete or ends the connection. */
static size_t take_command(struct resp_session *s, struct slice input)
{
	if (!s->caller.access)
		resp_session_reset(s);
	s->silent = false;
	enum resp_verdict verdict = resp_parse(&s->parser, input, resp_gate_is_guest(s));
	if (verdict == RESP_MALFORMED)
		end_with_error(s, "ERR Protocol error: ", s->parser.why);
	else if (verdict == RESP_PARSED && s->shard->draining)
		end_with_error(s, "TRYAGAIN ", "the node is shutting down; reconnect and send the command again");
	if (verdict == RESP_INCOMPLETE || s->closing)
		return 0;
	size_t size = s->parser.size;
	if (s->parser.count > 0) {
		s->shard->sched.messages++;
		striped_count(&s->shard->server->stats.frames_received, 1);
		start(resp_call_new(s, slice_of(input.data, size), s->parser.count));
	}
	s->parser = (struct resp_parser){0};
	return size;
}

static bool may_take(const struct resp_session *s)
{
	return resp_session_is_open(s) && !resp_session_is_full(s) &&
	       s->conn->inflight < s->conn->set->config.inflight_max && !conn_is_backlogged(s->conn);
}

/** Fetches the memory of the keys of the last calls, which are about to be sent. */
static void look_ahead(struct resp_session *s, size_t call_count)
{
	struct msg_glance glances[AHEAD_MANY];
	size_t count = 0;
	for (struct ilink *link = ilist_last(&s->calls); link && call_count-- > 0;
	     link = ilist_prev(&s->calls, link)) {
		const struct resp_call *call = resp_call_at(link);
		if (call->op.events && call->command->key_step == 0)
			glances[count++] =
				(struct msg_glance){.key = call->argv[resp_command_first_key(call->command)],
						    .bucket = call->bucket,
						    .opcode = call->op.writes ? OP_PUT : OP_GET};
	}
	if (count > 1)
		ahead_many(s->shard->node.core, glances, count);
}

static void run_due_work(struct resp_session *s)
{
	do {
		resp_session_settle(s);
		if (resp_session_is_open(s) && resp_session_barrier_is_due(s))
			start(s->barrier);
		resp_session_settle(s);
		resp_pipeline_run(&s->pipeline);
	} while (resp_session_is_open(s) && resp_session_barrier_is_due(s));
}

/* In order, all commands that have arrived are taken before any runs, so that they can form a batch. */
size_t resp_dispatch(struct resp_session *s, struct slice input)
{
	KV_ASSERT(!s->taking);
	s->taking = true;
	size_t taken = 0;
	bool starved = false;
	do {
		size_t count = 0;
		for (; count < AHEAD_MANY && !starved && may_take(s); count++) {
			size_t size = taken == input.size
					      ? 0
					      : take_command(s, slice_of(input.data + taken, input.size - taken));
			taken += size;
			starved = size == 0;
		}
		look_ahead(s, count - starved);
		resp_session_settle(s);
		if (starved || s->pipeline.order != RESP_ORDER_CONNECTION || !may_take(s))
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
		resp_session_pace_input(s);
	}
	return taken;
}
