/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/session/resp_call.h"

#include <stdarg.h>

#include "base/clock.h"
#include "server/access/audit.h"
#include "server/redis/session/resp_block.h"
#include "server/redis/session/resp_multi.h"
#include "server/redis/session/resp_slowlog.h"

static void charge(struct resp_call *call, size_t size)
{
	call->size += size;
	call->session->size += size;
}

/* One allocation holds the call, its arguments and their bytes. */
static struct resp_call *allocate(struct resp_session *s, uint32_t argc, size_t bytes, size_t *ret_size)
{
	size_t head_size = sizeof(struct resp_call);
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
	size_t size;
	struct resp_call *call = allocate(s, argc, command.size, &size);
	if (argc > 0) {
		uint8_t *bytes = memcpy(call->argv + argc, command.data, command.size);
		resp_split(bytes, command.size, argc, call->argv);
		call->command = s->shard->server->resp->table.find(call->argv[0]);
		clients_count(&s->shard->clients, s->conn->client, call->command ? call->command->name : "unknown");
	}
	call->arrived_us = clock_mono_us();
	call->muted = argc > 0 && s->replies != REPLIES_ON;
	if (call->muted || (call->command && (call->command->flags & (RESP_WRITE | RESP_COMMITS | RESP_WRAPS))))
		s->conn->presence.wants_no_reply = call->muted;
	s->replies = s->replies == REPLIES_SKIP ? REPLIES_ON : s->replies;
	ilist_push_back(&s->calls, &call->link);
	conn_request_began(s->conn);
	resp_call_charge(call, size);
	return call;
}

struct resp_call *resp_call_of(struct resp_session *s, const struct slice *argv, uint32_t argc, struct ilist *queue)
{
	const struct resp_command *row = s->shard->server->resp->table.find(argv[0]);
	size_t bytes = 0, size;
	for (uint32_t i = 0; i < argc; i++)
		bytes += argv[i].size;
	struct resp_call *copy = allocate(s, argc, bytes, &size);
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

static enum budget_use use_of(const struct resp_call *call) { return call->is_kept ? BUDGET_KEPT : BUDGET_INPUT; }

void resp_call_charge(struct resp_call *call, size_t size)
{
	charge(call, size);
	budget_charge(conn_budget(call->session->conn), use_of(call), size);
}

bool resp_call_keep(struct resp_call *call, size_t more)
{
	struct budget *budget = conn_budget(call->session->conn);
	size_t size = call->size - call->reply_charge;
	KV_ASSERT(!call->is_kept);

	if (size + more > MEMORY_TRIFLE_SIZE && !budget_may_keep(budget, size + more)) {
		resp_call_fail(call,
			       "TRYAGAIN the node has no memory for more blocked commands of this size; retry "
			       "later, or raise limits.memory");
		return false;
	}

	budget_refund(budget, BUDGET_INPUT, size);
	budget_charge(budget, BUDGET_KEPT, size);
	call->is_kept = true;
	return true;
}

void resp_call_charge_reply(struct resp_call *call)
{
	charge(call, call->reply.size - call->reply_charge);
	budget_settle(conn_budget(call->session->conn), BUDGET_KEPT, &call->reply_charge, call->reply.size);
}

void resp_call_free_all(struct ilist *calls)
{
	for (struct resp_call *call; (call = resp_call_at(ilist_first(calls)));)
		resp_call_free(call);
}

void resp_call_free(struct resp_call *call)
{
	struct resp_session *s = call->session;
	resp_block_free(call->block);
	resp_call_free_all(&call->effects);
	resp_stats_add(&s->shared->stats.hits, call->hits);
	resp_stats_add(&s->shared->stats.misses, call->misses);
	KV_ASSERT(s->size >= call->size);
	s->size -= call->size;
	budget_refund(conn_budget(s->conn), use_of(call), call->size - call->reply_charge);
	budget_settle(conn_budget(s->conn), BUDGET_KEPT, &call->reply_charge, 0);
	ilist_remove(&call->link);
	if (call->audit)
		audit_end(call->audit, KV_IN_DOUBT, slice_str("the connection closed before the command ended"));
	if (call->work)
		call->plan->release(call->work);
	buf_release(&call->invalidations.keys);
	buf_release(&call->operand);
	buf_release(&call->parts);
	buf_release(&call->steps);
	buf_release(&call->reply);
	free_ptr(&call->glob);
	free(call);
}

struct buf *resp_out(struct resp_call *call)
{
	struct resp_session *s = call->session;
	KV_ASSERT(call->pending <= 1);
	KV_ASSERT(!call->failed);
	if (!resp_call_is_first(call) || call->muted || call->op.method == METHOD_OPTIMISTIC ||
	    !resp_session_is_open(s))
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

static bool has_failed_with(const struct resp_call *call, const char *code)
{
	return call->failed &&
	       slice_equal(slice_of(call->reply.data, MIN(call->reply.size, strlen(code))), slice_str(code));
}

bool resp_call_is_denied(const struct resp_call *call)
{
	return has_failed_with(call, "-NOPERM ") || has_failed_with(call, "-NOAUTH ");
}

static const char *error_code(const struct resp_call *call, enum kv_status status)
{
	if (status == KV_DENIED)
		return "NOPERM";
	if (status == KV_NO_SPACE)
		return "OOM";
	if (status == KV_CHECK_FAILED)
		return "CORRUPT";
	const struct catalog *catalog = node_core_catalog(call->session->shard->node.core);
	if (status == KV_REFUSED && (call->command->flags & (RESP_WRITE | RESP_COMMITS)) && catalog &&
	    catalog->standby.active)
		return "READONLY";
	if (status_class(status) == STATUS_RETRY || status == KV_DEADLINE)
		return "TRYAGAIN";
	if (!(call->command->flags & (RESP_WRITE | RESP_COMMITS)))
		return "ERR";
	return status == KV_TOO_LARGE ? RESP_TOO_LARGE : RESP_REFUSED;
}

#define AVAILABLE_ADVICE ". Strings, hashes and sets work without a quorum after KV.CONSISTENCY available"

struct bucket_policy resp_call_policy(const struct resp_call *call)
{
	const struct resp_session *s = call->session;
	struct bucket_policy policy =
		call->has_choice ? resp_level_in_force(&call->choice, s->bucket.policy) : resp_session_policy(s);
	if (s->multi) { /* what is read after WATCH must not be older than the versions that EXEC compares */
		policy.level = LEVEL_STRONG;
		policy.available = false;
	}
	return policy;
}

void resp_call_fail_stranded(struct resp_call *call)
{
	const struct resp_session *s = call->session;
	KV_ASSERT(s->shard->stranded);
	if (resp_session_is_weak(s))
		resp_call_fail(
			call,
			"TRYAGAIN %s, and this command is strong; send it again later, or to another node" AVAILABLE_ADVICE,
			s->shard->stranded);
	else
		resp_call_fail(call, RESP_LEAVE_FORMAT AVAILABLE_ADVICE, s->shard->stranded);
}

/** True if CALL is strong, and the node is stranded. */
static bool needs_other_node(const struct resp_call *call)
{
	const struct resp_session *s = call->session;
	if (!s->shard->stranded || !call->command || call->op.local || call->throttled ||
	    !(call->command->flags & (RESP_READ | RESP_WRITE | RESP_COMMITS)))
		return false;
	bool is_weak = call->begun && call->op.events
			       ? call->op.weak
			       : (call->command->flags & RESP_READ) && resp_call_policy(call).level != LEVEL_STRONG;
	return !is_weak;
}

void resp_call_fail_result(struct resp_call *call, const struct msg_result *result)
{
	struct slice why = result->message.size > 0 ? result->message : slice_str(status_text(result->status));
	uint32_t flags = call->command->flags;
	bool in_doubt = result->in_doubt && status_class(result->status) != STATUS_DONE;
	bool is_held_in_part = in_doubt && call->op.local && !call->op.one_key;
	bool partial =
		is_held_in_part ||
		((flags & RESP_WRITE) && call->begun && strcmp(error_code(call, result->status), "READONLY") != 0 &&
		 ((flags & RESP_ALL_KEYS) || (call->op.method == METHOD_DIRECT && call->op.step_count > 1)));
	call->throttled |= result->status == KV_THROTTLED;
	if (in_doubt || partial)
		resp_call_fail(call, "%s %s: %.*s", in_doubt ? "INDOUBT" : error_code(call, result->status),
			       partial ? "some of the keys may have been changed" : status_text(KV_IN_DOUBT),
			       (int)why.size, (const char *)why.data);
	else if (resp_failure_is_outage(result) && needs_other_node(call))
		resp_call_fail_stranded(call);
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
	bool aborts = call->command->flags & RESP_COMMITS;
	if (aborts)
		resp_multi_end(call->session);
	else if (call->session->in_multi && !call->queued) /* an earlier script is no part of the open block */
		resp_multi_spoil(call->session);
	if (call->argc > 1 + RESP_KEYLESS_ARGS_MAX && !resp_command_has_keys(call->command))
		resp_call_fail(call, RESP_TOO_LARGE " a command without keys may have at most %u arguments",
			       RESP_KEYLESS_ARGS_MAX);
	resp_call_fail(call, "%s wrong number of arguments for '%s' command", aborts ? RESP_DISCARDED : "ERR",
		       call->command->name);
}

/** The client may have sent further commands that count on CALL, which has failed. */
static void guard_later_commands(const struct resp_call *call)
{
	struct resp_session *s = call->session;
	if (resp_multi_takes(call))
		resp_multi_spoil(s);
	else if (call->command && (call->command->flags & RESP_WATCHES) && call->argc > 1 && !s->in_multi)
		s->watch_failed = true;
}

/* A client that got an error for a queued command has been warned, as it would be by Redis. */
static bool is_unexpected_abort(const struct resp_call *call)
{
	return call->failed && call->command && (call->command->flags & RESP_COMMITS) && call->plan &&
	       !slice_equal(buf_slice(&call->reply), slice_str("-" RESP_SPOILED "\r\n"));
}

static void count(const struct resp_call *call)
{
	struct resp_stats *stats = &call->session->shared->stats;
	bool is_error =
		resp_session_count_error(call->session, &call->reply); /* a script may return one, and not fail */
	if (!call->command)
		return;
	struct resp_command_stats *own =
		&stats->commands[call->command - call->session->shard->server->resp->table.rows];
	if (call->state == CALL_WAITING) {
		resp_stats_add(&own->rejected, 1);
		return;
	}
	resp_stats_add(&own->calls, 1);
	resp_stats_add(&own->failed, is_error);
	usec_t took_us = clock_mono_us() - call->arrived_us;
	resp_stats_add(&own->took_us, took_us);
	if (MAX(took_us, (usec_t)1) >= call->session->shard->node.slow_us) /* a trace.slow of 0 is kept as 1 */
		resp_slowlog_add(call, took_us);
}

void resp_call_complete(struct resp_call *call)
{
	resp_block_free(TAKE_PTR(call->block));
	count(call);
	call->state = CALL_DONE;
	/* Any MULTI that has followed CALL is unrelated to it, and a client that has sent more is not silent. */
	bool is_last = ilist_last(&call->session->calls) == &call->link;
	if (call->failed && is_last)
		guard_later_commands(call);
	bool is_outage = has_failed_with(call, "-TRYAGAIN ") || has_failed_with(call, "-INDOUBT ");
	bool stranded = is_outage && needs_other_node(call);
	bool stays = stranded && resp_session_is_weak(call->session);
	if (stranded && !stays)
		call->session->closing = true; /* only that makes a client ask its balancer or Sentinels again */
	if (!stays && is_last && is_unexpected_abort(call))
		resp_session_close_if_silent(call->session);
	if (call->audit) /* one that failed after it had begun may have done a part */
		audit_end(TAKE_PTR(call->audit),
			  !call->failed ? KV_OK
			  : call->begun ? KV_IN_DOUBT
					: KV_REFUSED,
			  buf_slice(&call->reply));
	resp_call_charge_reply(call);
}

bool resp_call_check_key(struct resp_call *call, struct slice key)
{
	if (key.size == 0 || key.size > KEY_SIZE_MAX)
		resp_call_fail(call, "%s a key must have 1 to %u bytes, but this one has %zu",
			       error_code(call, key.size == 0 ? KV_INVALID : KV_TOO_LARGE), KEY_SIZE_MAX, key.size);
	return !call->failed;
}

void resp_call_resume(struct resp_call *call)
{
	KV_ASSERT(call->pending > 0);
	if (--call->pending > 0)
		return;
	if (!call->failed && !call->op.events && call->plan->finish)
		call->plan->finish(call);
	if (call->state == CALL_RUNNING)
		resp_call_complete(call);
	resp_session_settle(call->session);
}

bool resp_call_has_time(struct resp_call *call)
{
	usec_t now_us = clock_mono_us();
	call->waiting_us = call->waiting_us != 0 ? call->waiting_us : now_us;
	return now_us - call->waiting_us < RESP_DEADLINE_US && !call->session->shard->draining &&
	       !needs_other_node(call);
}

bool resp_call_pause(struct resp_call *call, void (*then)(struct resp_call *call))
{
	struct resp_session *s = call->session;
	KV_ASSERT(call == s->barrier);
	if (!resp_call_has_time(call))
		return false;
	s->after_pause = then;
	loop_timer_set(&s->pause, clock_mono_us() + RESP_PAUSE_US);
	resp_call_suspend(call);
	return true;
}
