/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/commands/resp_update.h"

bool resp_update_expiry(struct resp_call *call, int64_t time, unsigned form)
{
	struct txn_step *r = &call->step;
	if ((form & TIME_SECONDS) && __builtin_mul_overflow(time, 1000, &time))
		return false;
	if (time > (int64_t)TTL_MS_MAX)
		return false;
	if (time <= 0)
		r->update.expires_ms = 1;
	else if (form & TIME_ABSOLUTE)
		r->update.expires_ms = (uint64_t)time;
	else
		r->ttl_ms = (uint64_t)time;
	return true;
}

void resp_update_ask(struct resp_call *call, enum update_action action, const struct resp_plan *plan)
{
	call->step.update.action = action;
	call->step.optional = true;
	resp_steps_for_keys(call, STEP_UPDATE, plan);
}

static const char *refusal_text(enum update_refusal refusal)
{
	switch (refusal) {
	case REFUSAL_NOT_INTEGER:
		return RESP_INTEGER_ERROR;
	case REFUSAL_OVERFLOW:
		return "ERR increment or decrement would overflow";
	case REFUSAL_NOT_FLOAT:
		return "ERR value is not a valid float";
	case REFUSAL_NOT_FINITE:
		return "ERR increment would produce NaN or Infinity";
	default:
		return RESP_REFUSED " the command was not applied; the reason was lost in a failover";
	}
}

/* Only its condition can refuse these actions, so a retry need not have found the reason. */
bool resp_update_is_decided(struct resp_call *call, const struct msg_result *result)
{
	enum update_action action = call->step.update.action;
	bool computes = !update_can_return_old(action);
	if (result->status != KV_OK && computes)
		resp_call_fail(call, "%s", refusal_text(result->update.refusal));
	else if (result->update.lost && (computes || call->step.update.want_old))
		resp_call_fail(
			call,
			"REPLYLOST the command was %sapplied, but the value of its reply was lost in a failover",
			result->status == KV_OK ? "" : "not ");
	return !call->failed;
}

static void count_key(struct resp_call *call, const struct msg_result *result)
{
	call->tally += result->status == KV_OK;
}

static void reply_count(struct resp_call *call) { resp_reply_integer(resp_out(call), call->tally); }

static void reply_previous(struct resp_call *call, const struct msg_result *result)
{
	if (!resp_update_is_decided(call, result))
		return;
	if (result->update.existed)
		resp_reply_bulk(resp_out(call), result->value);
	else
		resp_reply_null(resp_out(call), call->session->resp3);
}

static void reply_integer(struct resp_call *call, const struct msg_result *result)
{
	int64_t number;
	if (!resp_update_is_decided(call, result))
		return;
	if (decimal_parse(result->value, &number))
		resp_reply_integer(resp_out(call), number);
	else
		resp_call_fail(call, "REPLYLOST the command was applied, but its coordinator returned no number");
}

static void reply_float(struct resp_call *call, const struct msg_result *result)
{
	if (resp_update_is_decided(call, result))
		resp_reply_bulk(resp_out(call), result->value);
}

const struct resp_plan resp_plan_count = {.take = count_key, .finish = reply_count};
const struct resp_plan resp_plan_previous = {.take = reply_previous};
const struct resp_plan resp_plan_integer = {.take = reply_integer};
const struct resp_plan resp_plan_float = {.take = reply_float};
