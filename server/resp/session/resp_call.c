/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/session/resp_call.h"

#include <stdarg.h>

#include "base/clock.h"
#include "server/access/audit.h"
#include "server/resp/commands/resp_commands.h"
#include "server/resp/program/resp_run.h"
#include "server/resp/session/resp_access.h"
#include "server/resp/session/resp_channel.h"

/** The first argument of an array, without splitting the rest. Empty for an inline command. */
static struct slice peek_name(struct slice command)
{
	if (command.size == 0 || command.data[0] != '*')
		return slice_of(NULL, 0);
	const uint8_t *at = rawmemchr(command.data, '$');
	size_t length = 0;
	while (*++at != '\r')
		length = length * 10 + (size_t)(*at - '0');
	return slice_of(at + 2, length);
}

static void charge(struct resp_call *call, size_t size)
{
	call->size += size;
	call->session->size += size;
}

/* One allocation holds the call, its tasks, its arguments and their bytes. */
static struct resp_call *allocate(struct resp_session *s, uint32_t task_room, uint32_t argc, size_t bytes,
				  size_t *ret_size)
{
	size_t head_size = sizeof(struct resp_call) + task_room * sizeof(struct resp_task);
	*ret_size = head_size + argc * sizeof(struct slice) + bytes;
	struct resp_call *call = xmalloc(*ret_size);
	memset(call, 0, head_size);
	call->session = s;
	call->argc = argc;
	ilist_init(&call->effects);
	call->argv = (struct slice *)(void *)((uint8_t *)call + head_size);
	return call;
}

struct resp_call *resp_call_new(struct resp_session *s, struct slice command, uint32_t argc)
{
	struct slice name = peek_name(command);
	const struct resp_command *row = resp_command_find(name);
	uint32_t task_room = MAX(name.data ? resp_command_key_count(row, argc) : argc, 1u);
	size_t size;
	struct resp_call *call = allocate(s, task_room, argc, command.size, &size);
	if (argc > 0) {
		uint8_t *bytes = memcpy(call->argv + argc, command.data, command.size);
		resp_split(bytes, command.size, argc, call->argv);
		call->command = name.data ? row : resp_command_find(call->argv[0]);
	}
	call->arrived_us = clock_mono_us();
	call->muted = argc > 0 && s->replies != REPLIES_ON;
	s->replies = s->replies == REPLIES_SKIP ? REPLIES_ON : s->replies;
	ilist_push_back(&s->calls, &call->link);
	conn_request_began(s->conn);
	resp_call_charge(call, size);
	return call;
}

struct resp_call *resp_call_of(struct resp_session *s, const struct slice *argv, uint32_t argc, struct ilist *queue)
{
	const struct resp_command *row = resp_command_find(argv[0]);
	size_t bytes = 0, size;
	for (uint32_t i = 0; i < argc; i++)
		bytes += argv[i].size;
	struct resp_call *copy = allocate(s, MAX(resp_command_key_count(row, argc), 1u), argc, bytes, &size);
	uint8_t *at = (uint8_t *)(copy->argv + argc);
	for (uint32_t i = 0; i < argc; i++) {
		copy->argv[i] = slice_of(at, argv[i].size);
		if (argv[i].size > 0)
			memcpy(at, argv[i].data, argv[i].size);
		at += argv[i].size;
	}
	copy->command = row;
	copy->queued = true;
	ilist_push_back(queue, &copy->link);
	resp_call_charge(copy, size);
	return copy;
}

bool resp_call_copy(const struct resp_call *call, struct ilist *queue)
{
	return !resp_call_of(call->session, call->argv, call->argc, queue)->failed;
}

bool resp_call_charge(struct resp_call *call, size_t size)
{
	charge(call, size);
	if (budget_take_always(&call->session->shard->server->budget, size) || call->size <= RESP_SMALL_SIZE)
		return true;
	resp_call_fail(call, RESP_MEMORY_ERROR);
	return false;
}

void resp_call_drop_effects(struct resp_call *call)
{
	for (struct ilink *link; (link = ilist_first(&call->effects));)
		resp_call_free(container_of(link, struct resp_call, link));
}

void resp_call_free(struct resp_call *call)
{
	struct resp_session *s = call->session;
	resp_run_free(call->run);
	resp_call_drop_effects(call);
	KV_ASSERT(s->size >= call->size);
	s->size -= call->size;
	budget_give(&s->shard->server->budget, call->size);
	ilist_remove(&call->link);
	if (call->audit)
		audit_end(call->audit, KV_IN_DOUBT, slice_str("the connection closed before the command ended"));
	if (call->work)
		call->plan->release(call->work);
	for (uint32_t i = 0; i < call->task_count; i++)
		buf_release(&call->tasks[i].part);
	buf_release(&call->operand);
	resp_txn_release(&call->txn);
	buf_release(&call->reply);
	free(call->glob);
	free(call);
}

struct buf *resp_out(struct resp_call *call)
{
	struct resp_session *s = call->session;
	KV_ASSERT(call->pending <= 1);
	KV_ASSERT(!call->failed);
	if (!resp_call_is_first(call) || call->muted || !resp_session_is_open(s))
		return &call->reply;
	if (!s->output)
		s->output = conn_output_open(s->conn);
	return s->output;
}

void resp_call_fail(struct resp_call *call, const char *format, ...)
{
	if (call->failed)
		return;
	char text[MESSAGE_SIZE_MAX + 256];
	va_list args;
	va_start(args, format);
	vsnprintf(text, sizeof text, format, args);
	va_end(args);
	call->failed = true;
	buf_clear(&call->reply);
	resp_reply_error(&call->reply, "%s", text);
}

void resp_call_fail_as(struct resp_call *call, struct slice reply)
{
	KV_ASSERT(reply.size > 0 && reply.data[0] == '-');
	if (call->failed)
		return;
	call->failed = true;
	buf_clear(&call->reply);
	buf_append_slice(&call->reply, reply);
}

bool resp_call_is_denied(const struct resp_call *call)
{
	struct slice code = slice_of(call->reply.data, MIN(call->reply.size, sizeof "-NOPERM"));
	return call->failed &&
	       (slice_equal(code, slice_str("-NOPERM ")) || slice_equal(code, slice_str("-NOAUTH ")));
}

static const char *error_code(const struct resp_call *call, enum kv_status status)
{
	if (status == KV_DENIED)
		return "NOPERM";
	if (status == KV_NO_SPACE)
		return "OOM";
	const struct catalog *catalog = node_core_catalog(call->session->shard->node.core);
	if (status == KV_REFUSED && (call->command->flags & RESP_WRITE) && catalog && catalog->standby.active)
		return "READONLY";
	if (status_class(status) == STATUS_RETRY || status == KV_DEADLINE)
		return "TRYAGAIN";
	if (!(call->command->flags & RESP_WRITE) && call->opcode != OP_TXN)
		return "ERR";
	return status == KV_TOO_LARGE ? RESP_TOO_LARGE : RESP_REFUSED;
}

void resp_call_fail_result(struct resp_call *call, const struct msg_result *result, bool in_doubt)
{
	struct slice why = result->message.size > 0 ? result->message : slice_str(status_text(result->status));
	bool partial = (call->command->flags & RESP_WRITE) && (call->task_count > 1 || call->work) &&
		       call->txn.steps.size == 0 && !call->run;
	if (in_doubt || partial)
		resp_call_fail(call, "%s %s: %.*s", in_doubt ? "INDOUBT" : error_code(call, result->status),
			       partial ? "some of the keys may have been changed" : status_text(KV_IN_DOUBT),
			       (int)why.size, (const char *)why.data);
	else if (result->status == KV_WRONG_TYPE)
		resp_call_fail(call, RESP_TYPE_ERROR);
	else if (result->update.refusal == REFUSAL_TOO_LARGE)
		resp_call_fail(call, RESP_SIZE_ERROR);
	else
		resp_call_fail(call, "%s %.*s", error_code(call, result->status), (int)why.size,
			       (const char *)why.data);
}

bool resp_call_is_string(struct resp_call *call, const struct msg_result *result)
{
	if (result->type != VALUE_STRING)
		resp_call_fail(call, RESP_TYPE_ERROR);
	return result->type == VALUE_STRING;
}

bool resp_call_integer(struct resp_call *call, uint32_t index, int64_t *ret)
{
	KV_ASSERT(index < call->argc);
	if (decimal_parse(call->argv[index], ret))
		return true;
	resp_call_fail(call, RESP_INTEGER_ERROR);
	return false;
}

void resp_call_fail_arity(struct resp_call *call)
{
	bool aborts = call->command->run == cmd_exec;
	if (aborts)
		resp_multi_end(call->session);
	else if (call->session->in_multi)
		resp_multi_spoil(call->session);
	resp_call_fail(call, "%s wrong number of arguments for '%s' command", aborts ? RESP_DISCARDED : "ERR",
		       call->command->name);
}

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
	if (!resp_access_require(call, PERMIT_USER)) {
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
	else if (command->arity > 0 ? call->argc != (uint32_t)command->arity
				    : call->argc < (uint32_t)-command->arity)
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

static bool is_to_be_queued(const struct resp_call *call)
{
	return call->session->in_multi && !(call->command && (call->command->flags & RESP_IN_MULTI));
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

static void run(struct resp_call *call)
{
	struct resp_session *s = call->session;
	bool has_data = call->command->flags & (RESP_READ | RESP_WRITE);
	bool lacks_bucket = has_data && (!resp_bucket_resolve(s) || resp_bucket_needs_name(call));
	if (lacks_bucket || (call->command->flags & RESP_ALONE) || must_follow_writes(call)) {
		s->barrier = call;
		if (!resp_call_is_first(call))
			return;
	}
	call->state = CALL_RUNNING;
	call->request = (struct msg_request){.bucket = s->bucket.number};
	if (lacks_bucket)
		resp_bucket_create(call);
	else if (waits_for_catalog(call))
		resp_bucket_await_catalog(call);
	else if (!is_to_be_queued(call))
		call->command->run(call);
	else if (!publishes(call) || resp_publish_admit(call))
		resp_multi_queue(call);
}

/** The client may have sent further commands that count on CALL, which has failed. */
static void guard_later_commands(const struct resp_call *call)
{
	struct resp_session *s = call->session;
	if (call->plan && call->plan->awaits_catalog)
		s->closing = true;
	else if (is_to_be_queued(call))
		resp_multi_spoil(s);
	else if (call->command && call->command->run == cmd_watch && call->argc > 1 && !s->in_multi)
		s->watch_failed = true;
}

/* A client that got an error for a queued command has been warned, as it would be by Redis. */
static bool is_unexpected_abort(const struct resp_call *call)
{
	return call->failed && call->command && call->command->run == cmd_exec && call->plan &&
	       !slice_equal(buf_slice(&call->reply), slice_str("-" RESP_SPOILED "\r\n"));
}

static void count(const struct resp_call *call)
{
	struct resp_stats *stats = &call->session->shared->stats;
	resp_stats_add(&stats->errors, call->failed);
	if (!call->command)
		return;
	struct resp_command_stats *own = &stats->commands[call->command - resp_commands];
	if (call->state == CALL_WAITING) {
		resp_stats_add(&own->rejected, 1);
		return;
	}
	resp_stats_add(&own->calls, 1);
	resp_stats_add(&own->failed, call->failed);
	resp_stats_add(&own->took_us, clock_mono_us() - call->arrived_us);
}

static void complete(struct resp_call *call)
{
	count(call);
	call->state = CALL_DONE;
	if (call->failed)
		guard_later_commands(call);
	if (is_unexpected_abort(call))
		resp_session_close_if_silent(call->session);
	if (call->audit) /* one that failed after it had begun may have done a part */
		audit_end(TAKE_PTR(call->audit),
			  !call->failed ? KV_OK
			  : call->begun ? KV_IN_DOUBT
					: KV_REFUSED,
			  buf_slice(&call->reply));
	charge(call, call->reply.size);
	budget_take_always(&call->session->shard->server->budget, call->reply.size);
}

void resp_call_start(struct resp_call *call)
{
	KV_ASSERT(call->state == CALL_WAITING);
	if (is_admitted(call))
		run(call);
	if (call->pending == 0 && (call->failed || call->state == CALL_RUNNING))
		complete(call);
}

bool resp_call_check_key(struct resp_call *call, struct slice key)
{
	if (key.size == 0 || key.size > KEY_SIZE_MAX)
		resp_call_fail(call, "%s a key must have 1 to %u bytes, but this one has %zu",
			       error_code(call, key.size == 0 ? KV_INVALID : KV_TOO_LARGE), KEY_SIZE_MAX, key.size);
	return !call->failed;
}

/** A command with several keys changes none of them if one is invalid or denied. */
static bool check_task(struct resp_call *call, const struct resp_task *task)
{
	uint32_t value_size_max = call->session->conn->set->config.value_size_max;
	if (!resp_call_check_key(call, task->key))
		return false;
	if (call->opcode == OP_PUT && task->value.size > value_size_max)
		resp_call_fail(call, RESP_TOO_LARGE " the value has %zu bytes, but limits.value_size is %u",
			       task->value.size, value_size_max);
	else if (call->task_count > 1 && !call->queued) /* EXEC is checked as a whole */
		return resp_access_check_ahead(call, call->opcode, task->key);
	return !call->failed;
}

bool resp_call_take_keys(struct resp_call *call, uint16_t opcode, const struct resp_plan *plan)
{
	uint32_t step = (uint32_t)call->command->key_step;
	call->opcode = opcode;
	call->plan = plan;
	call->task_count = resp_command_key_count(call->command, call->argc);
	KV_ASSERT(call->task_count > 0);
	for (uint32_t i = 0; i < call->task_count; i++) {
		struct resp_task *task = &call->tasks[i];
		task->call = call;
		task->key = call->argv[1 + i * step];
		task->value = step == 2 ? call->argv[2 + i * step] : call->request.value;
		if (!check_task(call, task))
			return false;
	}
	return true;
}

void resp_call_ask(struct resp_call *call, uint16_t opcode, const struct resp_plan *plan)
{
	if (!resp_call_take_keys(call, opcode, plan) || resp_txn_try(call))
		return;
	for (uint32_t i = 0; i < call->task_count; i++)
		resp_task_start(call, &call->tasks[i]);
}

void resp_call_task_ended(struct resp_call *call)
{
	KV_ASSERT(call->pending > 0);
	if (--call->pending > 0)
		return;
	void (*finish)(struct resp_call *) = call->txn.take_turn ? call->txn.finish : call->plan->finish;
	if (!call->failed && finish)
		finish(call);
	if (call->state == CALL_RUNNING)
		complete(call);
}
