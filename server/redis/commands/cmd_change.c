/* SPDX-License-Identifier: Apache-2.0 */
/* Commands that change part of a value, a key's expiry, or delete keys. Each is one OP_UPDATE for each key. */
#include "server/redis/commands/resp_update.h"

static void change_value(struct resp_call *call, enum update_action action, const struct resp_plan *plan)
{
	call->step.update.keep_ttl = true;
	resp_update_ask(call, action, plan);
}

static void increment(struct resp_call *call, int64_t delta)
{
	call->step.delta = delta;
	change_value(call, UPDATE_INCR, &resp_plan_integer);
}

void cmd_incr(struct resp_call *call) { increment(call, 1); }

void cmd_decr(struct resp_call *call) { increment(call, -1); }

void cmd_incrby(struct resp_call *call)
{
	int64_t delta;
	if (resp_call_integer(call, 2, &delta))
		increment(call, delta);
}

void cmd_decrby(struct resp_call *call)
{
	int64_t delta;
	if (!resp_call_integer(call, 2, &delta))
		return;
	if (delta == INT64_MIN)
		resp_call_fail(call, "ERR decrement would overflow");
	else
		increment(call, -delta);
}

void cmd_incrbyfloat(struct resp_call *call)
{
	call->step.value = call->argv[2];
	change_value(call, UPDATE_INCR_FLOAT, &resp_plan_float);
}

void cmd_append(struct resp_call *call)
{
	call->step.value = call->argv[2];
	change_value(call, UPDATE_APPEND, &resp_plan_integer);
}

/* As in Redis, a wrong type is reported before the size. */
static void refuse_offset(struct resp_call *call, const struct msg_result *result)
{
	if (!resp_call_is_string(call, result))
		return;
	if (call->numbers[0] >= INT64_C(512) << 20) /* Redis refuses it too */
		resp_call_fail(call, "ERR string exceeds maximum allowed size (proto-max-bulk-len)");
	else
		resp_call_fail(call, RESP_SIZE_ERROR);
}

void cmd_setrange(struct resp_call *call)
{
	static const struct resp_plan too_far = {.take = refuse_offset};
	int64_t offset;
	if (!resp_call_integer(call, 2, &offset))
		return;
	if (offset < 0) {
		resp_call_fail(call, "ERR offset is out of range");
	} else if (call->argv[3].size == 0) {
		call->op.keys_only = true;
		resp_steps_for_keys(call, STEP_READ, &resp_plan_length);
	} else if (offset >= VALUE_SIZE_MAX) {
		call->numbers[0] = offset;
		call->op.keys_only = true;
		resp_steps_for_keys(call, STEP_READ, &too_far);
	} else {
		call->step.value = call->argv[3];
		call->step.update.offset = (uint32_t)offset;
		change_value(call, UPDATE_SPLICE, &resp_plan_integer);
	}
}

/* A delete may write a tombstone although its key is absent (resp_step_cover_absent). */
static void count_deleted(struct resp_call *call, const struct msg_result *result)
{
	call->tally += result->status == KV_OK && result->update.existed;
}

static void reply_deleted(struct resp_call *call) { resp_reply_integer(resp_out(call), call->tally); }

/** For deletes that MULTI has merged. numbers[0] counts the results. */
static void count_part(struct resp_call *call, const struct msg_result *result)
{
	KV_ASSERT((size_t)call->numbers[0] < call->parts.size);
	count_deleted(call, result);
	if (call->parts.data[call->numbers[0]++]) {
		resp_reply_integer(&call->reply, call->tally);
		call->tally = 0;
	}
}

static void rewind_parts(struct resp_call *call) { call->numbers[0] = 0; }

void cmd_del(struct resp_call *call)
{
	static const struct resp_plan merged = {.take = count_part, .rewind = rewind_parts};
	static const struct resp_plan single = {.take = count_deleted, .finish = reply_deleted};
	call->step.if_present = true;
	resp_update_ask(call, UPDATE_DELETE, call->parts.size > 0 ? &merged : &single);
}

void cmd_getdel(struct resp_call *call)
{
	call->step.if_present = true;
	call->step.update.want_old = true;
	resp_update_ask(call, UPDATE_DELETE, &resp_plan_previous);
}

void cmd_delifeq(struct resp_call *call)
{
	call->step.value = call->argv[2];
	call->step.update.if_match = true;
	call->step.update.match_size = (uint32_t)call->argv[2].size;
	resp_update_ask(call, UPDATE_DELETE, &resp_plan_count);
}

static uint32_t ttl_condition(struct slice word)
{
	if (resp_is(word, "nx"))
		return IF_TTL_NONE;
	if (resp_is(word, "xx"))
		return IF_TTL_SOME;
	if (resp_is(word, "gt"))
		return IF_TTL_LATER;
	return resp_is(word, "lt") ? IF_TTL_EARLIER : 0;
}

static bool parse_ttl_conditions(struct resp_call *call)
{
	uint32_t all = 0;
	for (uint32_t i = 3; i < call->argc; i++) {
		uint32_t condition = ttl_condition(call->argv[i]);
		if (condition == 0)
			resp_call_fail(call, "ERR Unsupported option %.*s", RESP_QUOTE(call->argv[i]));
		all |= condition;
	}
	if ((all & IF_TTL_NONE) && all != IF_TTL_NONE)
		resp_call_fail(call, "ERR NX and XX, GT or LT options at the same time are not compatible");
	if ((all & IF_TTL_LATER) && (all & IF_TTL_EARLIER))
		resp_call_fail(call, "ERR GT and LT options at the same time are not compatible");
	call->step.update.if_ttl = all;
	return !call->failed;
}

static void expire(struct resp_call *call, unsigned form)
{
	int64_t time;
	if (!parse_ttl_conditions(call) || !resp_call_integer(call, 2, &time))
		return;
	if (resp_update_expiry(call, time, form))
		resp_update_ask(call, UPDATE_KEEP, &resp_plan_count);
	else
		resp_call_fail(call, RESP_EXPIRY_ERROR, call->command->name);
}

void cmd_expire(struct resp_call *call) { expire(call, TIME_SECONDS); }

void cmd_pexpire(struct resp_call *call) { expire(call, TIME_MS); }

void cmd_expireat(struct resp_call *call) { expire(call, TIME_ABSOLUTE | TIME_SECONDS); }

void cmd_pexpireat(struct resp_call *call) { expire(call, TIME_ABSOLUTE | TIME_MS); }

void cmd_persist(struct resp_call *call)
{
	call->step.update.if_ttl = IF_TTL_SOME;
	resp_update_ask(call, UPDATE_KEEP, &resp_plan_count);
}
