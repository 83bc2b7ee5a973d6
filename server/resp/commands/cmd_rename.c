/* SPDX-License-Identifier: Apache-2.0 */
/* RENAME, RENAMENX and MSETNX. Each is a chain of steps: conditions, then writes that are skipped if one fails. */
#include "server/resp/commands/resp_commands.h"

static const struct txn_step is_absent = {STEP_CHECK, .has_expected = true, .optional = true, .chained = true};
static const struct txn_step is_present = {STEP_CHECK, .if_present = true, .optional = true};

/** call->numbers[0] becomes the number of steps before the first that was refused. */
static void count_passed(struct resp_call *call, const struct step_result *results)
{
	uint32_t count = resp_txn_steps(&call->txn).count;
	while (call->numbers[0] < count && results[call->numbers[0]].status == KV_OK)
		call->numbers[0]++;
}

static bool have_all_passed(const struct resp_call *call)
{
	return call->numbers[0] == resp_txn_steps(&call->txn).count;
}

static void reply_all_passed(struct resp_call *call) { resp_reply_integer(resp_out(call), have_all_passed(call)); }

static void reply_renamed(struct resp_call *call)
{
	if (call->numbers[0] == 0)
		resp_call_fail(call, "ERR no such key");
	else if (call->command->run == cmd_renamenx)
		reply_all_passed(call);
	else
		resp_reply_status(resp_out(call), "OK");
}

static void rename_key(struct resp_call *call, bool if_absent)
{
	static const struct resp_plan plan = {.finish = reply_renamed};
	struct slice from = call->argv[1], to = call->argv[2];
	if (!resp_txn_check_bucket(call, RESP_UNSUPPORTED) || !resp_call_take_keys(call, OP_UPDATE, &plan))
		return;
	resp_txn_add(call, from, is_present);
	if (if_absent)
		resp_txn_add(call, to, is_absent);
	if (!slice_equal(from, to)) {
		resp_txn_add(call, from,
			     (struct txn_step){STEP_UPDATE, .update.action = UPDATE_DELETE, .chained = true});
		resp_txn_add(call, to,
			     (struct txn_step){STEP_UPDATE, .update.action = UPDATE_SET, .chained = true,
					       .copies = true});
	}
	resp_txn_start(call, count_passed);
}

void cmd_rename(struct resp_call *call) { rename_key(call, /* if_absent= */ false); }

void cmd_renamenx(struct resp_call *call) { rename_key(call, /* if_absent= */ true); }

void cmd_msetnx(struct resp_call *call)
{
	static const struct resp_plan plan = {.finish = reply_all_passed};
	if (call->argc % 2 == 0) {
		resp_call_fail_arity(call);
		return;
	}
	if (call->argc == 3) {
		cmd_setnx(call);
		return;
	}
	if (!resp_txn_check_bucket(call, RESP_UNSUPPORTED) || !resp_call_take_keys(call, OP_PUT, &plan))
		return;
	for (uint32_t i = 0; i < call->task_count; i++) {
		struct txn_step check = is_absent;
		check.chained = i > 0;
		resp_txn_add(call, call->tasks[i].key, check);
	}
	for (uint32_t i = 0; i < call->task_count; i++)
		resp_txn_add(call, call->tasks[i].key,
			     (struct txn_step){STEP_UPDATE, .value = call->tasks[i].value,
					       .update.action = UPDATE_SET, .chained = true});
	resp_txn_start(call, count_passed);
}
