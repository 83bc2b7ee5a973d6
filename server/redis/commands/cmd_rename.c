/* SPDX-License-Identifier: Apache-2.0 */
/* RENAME, RENAMENX and MSETNX. Each is a chain of steps: conditions, then writes that are skipped if one fails. */
#include "server/redis/commands/resp_update.h"

static const struct txn_step is_absent = {STEP_CHECK, .has_expected = true, .optional = true, .chained = true};
static const struct txn_step is_present = {STEP_CHECK, .if_present = true, .optional = true};

/** The steps after one that was refused are skipped. */
static void count_passed(struct resp_call *call, const struct msg_result *result)
{
	call->tally += result->status == KV_OK;
}

static void reply_all_passed(struct resp_call *call)
{
	resp_reply_integer(resp_out(call), call->tally == call->op.step_count);
}

static void reply_renamed(struct resp_call *call)
{
	if (call->tally == 0)
		resp_call_fail(call, "ERR no such key");
	else if (call->numbers[0])
		reply_all_passed(call);
	else
		resp_reply_status(resp_out(call), "OK");
}

static void rename_key(struct resp_call *call, bool if_absent)
{
	static const struct resp_plan plan = {.take = count_passed, .finish = reply_renamed};
	struct slice from = call->argv[1], to = call->argv[2];
	if (!resp_bucket_check_transactions(call, RESP_UNSUPPORTED))
		return;
	call->numbers[0] = if_absent;
	resp_steps_add(call, from, is_present);
	if (if_absent)
		resp_steps_add(call, to, is_absent);
	if (!slice_equal(from, to)) {
		resp_steps_add(call, from,
			       (struct txn_step){STEP_UPDATE, .update.action = UPDATE_DELETE, .chained = true});
		resp_steps_add(call, to,
			       (struct txn_step){STEP_UPDATE, .update.action = UPDATE_SET, .chained = true,
						 .copies = true});
	}
	resp_steps_end(call, &plan);
}

void cmd_rename(struct resp_call *call) { rename_key(call, /* if_absent= */ false); }

void cmd_renamenx(struct resp_call *call) { rename_key(call, /* if_absent= */ true); }

void cmd_msetnx(struct resp_call *call)
{
	static const struct resp_plan plan = {.take = count_passed, .finish = reply_all_passed};
	if (call->argc % 2 == 0) {
		resp_call_fail_arity(call);
		return;
	}
	if (call->argc == 3) {
		call->step.has_expected = true;
		resp_update_ask(call, UPDATE_SET, &resp_plan_count);
		return;
	}
	if (!resp_bucket_check_transactions(call, RESP_UNSUPPORTED))
		return;
	for (uint32_t i = 1; i < call->argc; i += 2) {
		struct txn_step check = is_absent;
		check.chained = i > 1;
		resp_steps_add(call, call->argv[i], check);
	}
	for (uint32_t i = 1; i < call->argc; i += 2)
		resp_steps_add(call, call->argv[i],
			       (struct txn_step){STEP_UPDATE, .value = call->argv[i + 1],
						 .update.action = UPDATE_SET, .chained = true});
	resp_steps_end(call, &plan);
}
