/* SPDX-License-Identifier: Apache-2.0 */
/* Commands that read keys. Each takes what it needs from the value or its expiry. */
#include "collection/page.h"
#include "server/redis/commands/resp_update.h"

static void append_value(struct buf *out, bool resp3, const struct msg_result *result)
{
	if (result->status == KV_OK && result->type == VALUE_STRING)
		resp_reply_bulk(out, result->value);
	else
		resp_reply_null(out, resp3);
}

static void reply_value(struct resp_call *call, const struct msg_result *result)
{
	if (resp_call_is_string(call, result))
		append_value(resp_out(call), call->session->resp3, result);
}

const struct resp_plan resp_plan_value = {.take = reply_value};

void cmd_get(struct resp_call *call) { resp_steps_for_keys(call, STEP_READ, &resp_plan_value); }

static void keep_value(struct resp_call *call, const struct msg_result *result)
{
	size_t size = result->type == VALUE_STRING ? result->value.size : 0;
	if (call->reply.size == 0)
		resp_reply_array(&call->reply, call->op.step_count);
	call->tally += (int64_t)size;
	if (call->tally > RESP_LIST_SIZE_MAX)
		resp_call_fail(call, RESP_TOO_LARGE " " RESP_LIST_TOO_LARGE_TEXT);
	else
		append_value(&call->reply, call->session->resp3, result);
}

void cmd_mget(struct resp_call *call)
{
	static const struct resp_plan plan = {.take = keep_value};
	resp_steps_for_keys(call, STEP_READ, &plan);
}

/** For commands that need the size or the expiry at most, so that no value travels. */
static void ask_about(struct resp_call *call, const struct resp_plan *plan)
{
	call->op.keys_only = true;
	resp_steps_for_keys(call, STEP_READ, plan);
}

/* A transaction returns the value itself. */
static void reply_length(struct resp_call *call, const struct msg_result *result)
{
	if (resp_call_is_string(call, result))
		resp_reply_integer(resp_out(call), (int64_t)MAX(result->value.size, (size_t)result->value_size));
}

const struct resp_plan resp_plan_length = {.take = reply_length};

void cmd_strlen(struct resp_call *call) { ask_about(call, &resp_plan_length); }

/* As in Redis 7, an end before the start of the value counts as its first byte. */
static void reply_range(struct resp_call *call, const struct msg_result *result)
{
	int64_t start = call->numbers[0], end = call->numbers[1], size = (int64_t)result->value.size;
	bool reversed = start < 0 && end < 0 && start > end;
	start = start < 0 ? MAX(size + start, 0) : start;
	end = MIN(end < 0 ? MAX(size + end, 0) : end, size - 1);
	struct slice range = {0};
	if (!reversed && start <= end)
		range = slice_of(result->value.data + start, (size_t)(end - start + 1));
	if (resp_call_is_string(call, result))
		resp_reply_bulk(resp_out(call), range);
}

void cmd_getrange(struct resp_call *call)
{
	static const struct resp_plan plan = {.take = reply_range};
	if (resp_call_integer(call, 2, &call->numbers[0]) && resp_call_integer(call, 3, &call->numbers[1]))
		resp_steps_for_keys(call, STEP_READ, &plan);
}

void cmd_exists(struct resp_call *call)
{
	call->step.if_present = call->step.optional = true;
	resp_steps_for_keys(call, STEP_CHECK, &resp_plan_count);
}

static void reply_type(struct resp_call *call, const struct msg_result *result)
{
	resp_reply_status(resp_out(call), result->status == KV_OK ? value_type_name(result->type) : "none");
}

void cmd_type(struct resp_call *call)
{
	static const struct resp_plan plan = {.take = reply_type};
	ask_about(call, &plan);
}

/* The root of a large collection has its size, so no page is read. */
static void reply_usage(struct resp_call *call, const struct msg_result *result)
{
	struct coll_root root;
	bool is_large = coll_is_root(result->type, result->value) && coll_root_read(result->value, &root);
	if (result->status == KV_OK)
		resp_reply_integer(resp_out(call),
				   (int64_t)(call->argv[2].size + (is_large ? root.size : result->value.size)));
	else
		resp_reply_null(resp_out(call), call->session->resp3);
}

void cmd_memory(struct resp_call *call)
{
	static const struct resp_subcommand subcommands[] = {{"usage", 3, 5}, {NULL, 0, 0}};
	static const struct resp_plan plan = {.take = reply_usage};
	int64_t samples;
	if (!resp_command_check_sub(call, subcommands))
		return;
	if (call->argc > 3 && (call->argc != 5 || !resp_is(call->argv[3], "samples") ||
			       !resp_call_integer(call, 4, &samples) || samples < 0))
		resp_call_fail(call, RESP_SYNTAX_ERROR);
	resp_steps_add(call, call->argv[2], (struct txn_step){.kind = STEP_READ});
	resp_steps_end(call, &plan);
}

static void reply_expiry(struct resp_call *call, const struct msg_result *result)
{
	int64_t form = call->numbers[0], time = (int64_t)result->expires_ms;
	if (result->status != KV_OK || time == 0) {
		resp_reply_integer(resp_out(call), result->status == KV_OK ? -1 : -2);
		return;
	}
	if (!(form & TIME_ABSOLUTE))
		time -= MIN(time, resp_session_now_ms(call->session));
	resp_reply_integer(resp_out(call), form & TIME_SECONDS ? (time + 500) / 1000 : time);
}

static void ask_expiry(struct resp_call *call, unsigned form)
{
	static const struct resp_plan plan = {.take = reply_expiry};
	call->numbers[0] = form;
	ask_about(call, &plan);
}

void cmd_ttl(struct resp_call *call) { ask_expiry(call, TIME_SECONDS); }

void cmd_pttl(struct resp_call *call) { ask_expiry(call, TIME_MS); }

void cmd_expiretime(struct resp_call *call) { ask_expiry(call, TIME_ABSOLUTE | TIME_SECONDS); }

void cmd_pexpiretime(struct resp_call *call) { ask_expiry(call, TIME_ABSOLUTE | TIME_MS); }
