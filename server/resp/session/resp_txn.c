/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/session/resp_txn.h"

#include "replication/model/catalog.h"
#include "server/resp/commands/resp_update.h"

void resp_txn_add(struct resp_call *call, struct slice key, struct txn_step step)
{
	step.bucket = call->request.bucket;
	step.key = key;
	buf_append(&call->txn.steps, &step, sizeof step);
}

void resp_txn_store(struct resp_call *call, struct slice key, struct txn_step step)
{
	step.bucket = call->request.bucket;
	step.key = key;
	step.value.data =
		step.value.size > 0 ? memcpy(xmalloc(step.value.size), step.value.data, step.value.size) : NULL;
	buf_append(&call->txn.stores, &step, sizeof step);
}

void resp_txn_release(struct resp_txn *txn)
{
	const struct msg_txn stores = resp_txn_of(&txn->stores);
	for (uint32_t i = 0; i < stores.count; i++)
		free((void *)(uintptr_t)stores.steps[i].value.data);
	buf_release(&txn->stores);
	buf_release(&txn->steps);
}

/** Why the call's steps cannot be one transaction in this cluster, or NULL. Asking the core would count towards rate limits. */
static const char *flaw_of(const struct resp_call *call)
{
	const struct msg_txn txn = resp_txn_steps(&call->txn);
	const char *why;
	if (msg_txn_check(&txn, &why) != KV_OK)
		return why;
	return call->session->shard->feature_level == FEATURE_TXN ? msg_txn_beyond_level_3(&txn) : NULL;
}

void resp_txn_start(struct resp_call *call, resp_take_fn *take)
{
	call->txn.take = take;
	if (call->queued)
		return;
	const char *why = flaw_of(call);
	if (why)
		resp_call_fail(call, "%s %s", call->opcode == OP_TXN ? RESP_DISCARDED : RESP_TOO_LARGE, why);
	else if (resp_call_charge(call, call->txn.steps.size))
		resp_tasks_start_together(call);
}

/** The step that does what TASK's request would. Only the failure of a plain put fails the transaction. */
static struct txn_step step_of(const struct resp_call *call, const struct resp_task *task)
{
	const struct msg_request *r = &call->request;
	if (call->opcode == OP_GET && call->plan == &resp_plan_count)
		return (struct txn_step){STEP_CHECK, .if_present = true, .optional = true};
	if (call->opcode == OP_GET)
		return (struct txn_step){.kind = STEP_READ};
	if (call->opcode == OP_PUT)
		return (struct txn_step){STEP_UPDATE, .value = task->value, .update.action = UPDATE_SET,
					 .ttl_ms = r->ttl_ms};
	KV_ASSERT(call->opcode == OP_UPDATE);
	return (struct txn_step){STEP_UPDATE,
				 .value = task->value,
				 .update = r->update,
				 .delta = r->delta,
				 .ttl_ms = r->ttl_ms,
				 .has_expected = r->has_expected,
				 .if_present = r->if_present,
				 .optional = true};
}

static void take_for_each_key(struct resp_call *call, const struct step_result *results)
{
	struct resp_stats *stats = &call->session->shared->stats;
	for (uint32_t i = 0; i < call->task_count && !call->failed; i++) {
		const struct step_result *r = &results[i];
		const struct msg_result alone = {.status = r->status,
						 .version = r->version,
						 .value = r->value,
						 .type = r->type,
						 .expires_ms = r->expires_ms,
						 .update = {.refusal = r->refusal, .existed = r->existed}};
		if (call->opcode == OP_GET)
			resp_stats_add(r->status == KV_OK ? &stats->hits : &stats->misses, 1);
		if (status_class(r->status) == STATUS_DONE)
			call->plan->answered(&call->tasks[i], &alone);
		else
			resp_call_fail_result(call, &alone, /* in_doubt= */ false);
	}
}

static bool can_be_atomic(const struct resp_call *call)
{
	const struct resp_session *s = call->session;
	return call->task_count > 1 && call->task_count <= TXN_STEPS_MAX && s->bucket.policy.strong_writes &&
	       (call->opcode != OP_GET || resp_level_in_force(s).level == LEVEL_STRONG) &&
	       call->command->run != cmd_watch;
}

bool resp_txn_try(struct resp_call *call)
{
	if (!call->queued && !can_be_atomic(call))
		return false;
	for (uint32_t i = 0; i < call->task_count; i++)
		resp_txn_add(call, call->tasks[i].key, step_of(call, &call->tasks[i]));
	if (!call->queued && flaw_of(call)) {
		buf_release(&call->txn.steps);
		return false;
	}
	call->txn.may_split = true;
	resp_txn_start(call, take_for_each_key);
	return true;
}

/** A retry cannot recover the results of a large transaction, but those of plain puts say nothing. */
static void take_lost_results(struct resp_call *call)
{
	const struct msg_txn txn = resp_txn_steps(&call->txn);
	for (uint32_t i = 0; i < txn.count; i++) {
		if (!txn_step_is_blind(&txn.steps[i]) || txn.steps[i].update.action != UPDATE_SET ||
		    txn.steps[i].optional || txn.steps[i].chained) {
			resp_call_fail(
				call,
				"REPLYLOST the transaction was applied, but its reply was lost in a failover");
			return;
		}
	}
	CLEANUP(free_ptr) struct step_result *results = xcalloc(txn.count, sizeof *results);
	call->txn.take(call, results);
}

void resp_txn_answered(struct resp_call *call, const struct msg_result *result)
{
	if (result->status != KV_OK && call->opcode == OP_TXN)
		call->txn.take(call, NULL);
	else if (result->status != KV_OK)
		resp_call_fail(call, "TRYAGAIN the command was cancelled, and nothing was changed");
	else if (result->update.lost || result->txn.count != resp_txn_steps(&call->txn).count)
		take_lost_results(call);
	else
		call->txn.take(call, result->txn.results);
}

/* A transaction needs disk space, but deleting is how a full disk is emptied. */
bool resp_txn_splits(const struct resp_call *call, enum kv_status status)
{
	return call->txn.may_split && (status == KV_TOO_LARGE || (status == KV_NO_SPACE && call->opcode != OP_PUT));
}

bool resp_txn_check_bucket(struct resp_call *call, const char *code)
{
	const struct resp_session *s = call->session;
	if (s->bucket.policy.strong_writes)
		return true;
	const struct catalog *catalog = node_core_catalog(s->shard->node.core);
	const struct catalog_bucket *named = catalog ? catalog_bucket_numbered(catalog, s->bucket.number) : NULL;
	char number[16];
	snprintf(number, sizeof number, "%u", s->bucket.number);
	struct slice name = named ? named->name : slice_str(number);
	resp_call_fail(call,
		       "%s bucket %.*s accepts eventual writes, so it has no transactions; SELECT one made with "
		       "'kvctl bucket create NAME --strong-writes'",
		       code, RESP_QUOTE(name));
	return false;
}
