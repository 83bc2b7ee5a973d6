/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/session/resp_steps.h"

#include "server/redis/engine/resp_view.h"
#include "server/redis/session/resp_gate.h"
#include "server/redis/session/resp_naming.h"
#include "server/redis/session/resp_tracking.h"

const struct txn_step resp_step_changes = {STEP_UPDATE, .update.action = UPDATE_DELETE, .if_present = true};

/* ---- Events ---- */

struct txn_step resp_steps_at(struct resp_op *op, uint32_t index)
{
	const struct resp_call *call = resp_call_of_op(op);
	KV_ASSERT(index < op->step_count);
	if (call->steps.size > 0)
		return resp_steps_of(&call->steps).steps[op->watches.count + index];
	uint32_t at = resp_command_first_key(call->command) + index * (uint32_t)call->command->key_step;
	struct txn_step step = call->step;
	step.bucket = call->bucket;
	step.key = call->argv[at];
	if (call->command->key_step == 2)
		step.value = call->argv[at + 1];
	return step;
}

static void charge_reply(struct resp_call *call)
{
	call->op.reply_size = MAX(call->op.reply_size, call->reply.size);
	resp_call_charge_reply(call);
}

static bool is_plain_put(struct txn_step s) { return txn_step_is_blind(&s) && !s.optional && !s.chained; }

static bool take(struct resp_op *op, uint32_t index, const struct msg_result *result)
{
	struct resp_call *call = resp_call_of_op(op);
	bool is_exec = call->command->flags & RESP_COMMITS;
	if (call->failed)
		return true;
	if (call->session->tracking)
		resp_tracking_take(call, index, result);
	if (call->step.kind == STEP_READ || call->step.kind == STEP_CHECK)
		++*(result->status == KV_OK ? &call->hits : &call->misses);
	if (result->update.lost && op->method == METHOD_LOCKING && !is_plain_put(resp_steps_at(op, index)))
		resp_call_fail(call, "REPLYLOST the transaction was applied, but its reply was lost in a failover");
	else if (status_class(result->status) != STATUS_DONE && !is_exec)
		resp_call_fail_result(call, result);
	else
		call->plan->take(call, result);
	if (!call->failed && index + 1 == op->step_count && call->plan->finish)
		call->plan->finish(call);
	charge_reply(call);
	/* Otherwise an error is a reply like any other, which holds only if what was read is still true. */
	return !(call->failed && (is_exec || op->method == METHOD_DIRECT));
}

void resp_steps_rewind(struct resp_op *op)
{
	struct resp_call *call = resp_call_of_op(op);
	call->failed = false;
	call->tally = call->hits = call->misses = 0;
	buf_release(&call->reply);
	resp_call_charge_reply(call);
	if (call->plan->rewind)
		call->plan->rewind(call);
}

void resp_steps_done(struct resp_op *op, const struct msg_result *failure)
{
	struct resp_call *call = resp_call_of_op(op);
	bool is_refused = failure && failure->status == KV_CONDITION_FAILED;
	bool changed = is_refused && op->watches.count > 0;
	if (failure)
		resp_op_rewind(op);
	if (is_refused && !changed)
		resp_call_fail(call, "TRYAGAIN the command was cancelled, and nothing was changed");
	else if (failure && failure->status == KV_REFUSED && call->unnamed)
		resp_call_fail(call, RESP_UNNAMED_ERROR);
	else if (failure && !changed)
		resp_call_fail_result(call, failure);
	else if (!call->failed && call->plan->committed)
		call->plan->committed(call, changed);
	resp_call_resume(call);
}

enum resp_progress resp_steps_run(struct resp_op *op, struct resp_view *view)
{
	struct resp_call *call = resp_call_of_op(op);
	if (op->taken == 0 && resp_view_want_op(view, op))
		return PROGRESS_WAITS;
	if (!call->plan->compute)
		return resp_view_run(view, op);
	enum resp_progress progress = call->plan->compute(call, view);
	charge_reply(call);
	return progress;
}

static bool command(struct resp_op *op, struct coll_call *ret)
{
	struct resp_call *call = resp_call_of_op(op);
	return call->plan->command(call, ret);
}

static usec_t pace(struct resp_op *op, uint32_t index) { return resp_gate_pace(resp_call_of_op(op), index); }

static const struct resp_op_events fixed_events = {.step = resp_steps_at,
						   .take = take,
						   .rewind = resp_steps_rewind,
						   .done = resp_steps_done,
						   .command = command,
						   .pace = pace};
static const struct resp_op_events computed_events = {
	.step = resp_steps_at, .run = resp_steps_run, .rewind = resp_steps_rewind, .done = resp_steps_done};

void resp_steps_count_reply(struct resp_call *call, size_t size)
{
	call->op.reply_size += size;
	if (call->op.reply_size > RESP_REPLIES_SIZE_MAX)
		resp_call_fail(call, "%s the replies and messages of a transaction may have at most %u MiB",
			       resp_op_is_tentative(&call->op) ? RESP_TOO_LARGE : "REPLYLOST it was applied, but",
			       RESP_REPLIES_SIZE_MAX >> 20);
}

/* ---- Describing ---- */

/** A command with several keys changes none of them if one is invalid. */
static void check_step(struct resp_call *call, const struct txn_step *step)
{
	uint32_t size_max = call->session->conn->set->config.value_size_max;
	size_t size = step->value.size - step->update.match_size;
	if (resp_call_check_key(call, step->key) && step->update.action == UPDATE_SET && size > size_max)
		resp_call_fail(call, RESP_TOO_LARGE " the value has %zu bytes, but limits.value_size is %u", size,
			       size_max);
}

const char *resp_steps_flaw(const struct buf *steps)
{
	const struct msg_txn txn = resp_steps_of(steps);
	const char *why;
	return msg_txn_check(&txn, &why) != KV_OK ? why : NULL;
}

static enum resp_atomicity atomicity_of(struct resp_call *call)
{
	struct resp_op *op = &call->op;
	CLEANUP(buf_release) struct buf steps = BUF_INIT;
	if (op->step_count == 1 || call->queued)
		return ATOMIC_ALWAYS;
	if (op->step_count > TXN_STEPS_MAX || !op->policy.strong_writes || (call->command->flags & RESP_WATCHES) ||
	    resp_step_is_weak(&call->step, &op->policy))
		return ATOMIC_NEVER;
	resp_op_append_steps(op, &steps);
	return resp_steps_flaw(&steps) ? ATOMIC_NEVER : ATOMIC_IF_POSSIBLE;
}

void resp_steps_for_keys(struct resp_call *call, enum step_kind kind, const struct resp_plan *plan)
{
	uint32_t key_step = (uint32_t)call->command->key_step;
	struct resp_op *op = &call->op;
	call->plan = plan;
	call->step.kind = kind;
	op->step_count = key_step == 0 ? 1 : (call->argc - 1) / key_step;
	for (uint32_t i = 0; i < op->step_count && !call->failed; i++) {
		const struct txn_step step = resp_steps_at(op, i);
		check_step(call, &step);
	}
	if (call->failed)
		return;
	op->events = &fixed_events;
	op->policy = resp_call_policy(call);
	if (key_step == 2 && op->policy.acks == ACKS_ANY) /* MSET stays atomic where it can be */
		op->policy.acks = ACKS_ONE;
	op->atomicity = atomicity_of(call);
}

void resp_steps_add(struct resp_call *call, struct slice key, struct txn_step step)
{
	step.bucket = call->bucket;
	step.key = key;
	resp_steps_add_in(call, step);
}

void resp_steps_add_in(struct resp_call *call, struct txn_step step)
{
	check_step(call, &step);
	if (resp_steps_of(&call->steps).count <= TXN_STEPS_MAX) /* one more shows the flaw */
		buf_append(&call->steps, &step, sizeof step);
}

void resp_steps_end(struct resp_call *call, const struct resp_plan *plan)
{
	const char *why = call->failed ? NULL : resp_steps_flaw(&call->steps);
	call->plan = plan;
	if (why)
		resp_call_fail(call, RESP_TOO_LARGE " %s", why);
	if (call->failed)
		return;
	resp_call_charge(call, call->steps.size);
	call->op.events = plan->compute ? &computed_events : &fixed_events;
	call->op.step_count = resp_steps_of(&call->steps).count - call->op.watches.count;
	call->op.policy = resp_call_policy(call);
	call->op.strong = true;
}

bool resp_steps_describe(struct resp_call *call)
{
	KV_ASSERT(call->queued && !call->op.events);
	call->bucket = call->session->bucket.number;
	call->command->run(call);
	return call->op.events != NULL;
}

void resp_steps_submit(struct resp_call *call)
{
	struct resp_session *s = call->session;
	KV_ASSERT(call->op.events && !call->queued && !call->failed);
	s->pipeline.user = resp_call_user(call);
	call->op.bucket = call->bucket;
	resp_call_suspend(call);
	resp_pipeline_submit(&s->pipeline, &call->op);
}
