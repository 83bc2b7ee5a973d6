/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_op.h"

#include "base/mutant.h"
#include "collection/operand.h"
#include "replication/core/core.h"
#include "replication/peers/detector.h"
#include "server/redis/engine/resp_pipeline.h"

void resp_op_append_steps(struct resp_op *op, struct buf *steps)
{
	if (op->watches.count > 0)
		buf_append(steps, op->watches.steps, op->watches.count * sizeof(struct txn_step));
	for (uint32_t i = 0; i < op->step_count; i++) {
		const struct txn_step step = op->events->step(op, i);
		buf_append(steps, &step, sizeof step);
	}
}

static bool sets_blindly(const struct txn_step *s)
{
	return txn_step_is_blind(s) && s->update.action == UPDATE_SET;
}

/** A put needs one round less than an update. Its TTL counts from its version, which at level strong is not known before. */
static bool is_put(const struct txn_step *s)
{
	return sets_blindly(s) && s->update.expires_ms == 0 && !(s->update.manner & MANNER_ALL);
}

void resp_step_request(const struct txn_step *step, struct msg *m)
{
	struct msg_request *r = &m->request;
	KV_ASSERT(!step->chained && !step->copies && !step->still_absent);
	r->bucket = step->bucket;
	r->key = step->key;
	if (step->kind != STEP_UPDATE) {
		m->opcode = OP_GET;
		r->range.keys_only = step->kind == STEP_CHECK;
		return;
	}
	m->opcode = is_put(step) ? OP_PUT : OP_UPDATE;
	if (m->opcode == OP_UPDATE)
		r->update = step->update;
	r->value = step->value;
	r->type = step->type;
	r->local.wishes = WISH_PATIENT;
	r->delta = step->delta;
	r->ttl_ms = step->ttl_ms;
	r->has_expected = step->has_expected;
	r->expected = step->expected;
	r->if_present = step->if_present;
}

struct msg_result resp_step_result(const struct step_result *result)
{
	return (struct msg_result){.status = result->status,
				   .version = result->version,
				   .value = result->value,
				   .type = result->type,
				   .expires_ms = result->expires_ms,
				   .update = {.refusal = result->refusal, .existed = result->existed}};
}

bool resp_step_is_del(const struct txn_step *step)
{
	struct txn_step rest = *step;
	rest.if_present = false;
	return step->update.action == UPDATE_DELETE && step->if_present && step->optional && !step->chained &&
	       txn_step_is_blind(&rest);
}

/* Without strong writes, a replica stores such a write as data, and keeps hints for the others. */
static bool may_wait_elsewhere(const struct node_core *core, const struct bucket_policy *policy)
{
	bool has_hints = core->detector->reported.count > 0 || core->detector->backlog.count > 0;
	return policy->acks == ACKS_ANY || (core->map && detector_others_may_hold(core)) ||
	       (has_hints && !policy->strong_writes);
}

void resp_step_cover_absent(const struct resp_engine *e, const struct resp_op *op, struct txn_step *step)
{
	if (!resp_step_is_del(step) || !may_wait_elsewhere(e->core, &op->policy) || MUTANT(heldabsent))
		return;
	step->if_present = false;
	step->update.keep_ttl = true; /* only so that it is not blind, and learns whether the key existed */
}

bool resp_step_returns(const struct txn_step *step)
{
	enum update_action action = step->update.action;
	return step->kind == STEP_UPDATE && !MUTANT(portlost) &&
	       (step->update.want_old || action == UPDATE_INCR_FLOAT ||
		(action == UPDATE_COLLECTION && (coll_operand_flags(step->value) & COLL_RETURNS)));
}

bool resp_op_meets_large(struct resp_op *op, enum value_type type, struct slice value)
{
	if (!op->computes || !op->events->command || type == VALUE_STRING ||
	    (value.size <= RESP_LARGE_SIZE && !coll_is_root(type, value)))
		return false;
	op->pipeline->engine->large[op->hash % RESP_CONTENDED_SLOTS] = op->hash;
	op->is_large = true;
	return true;
}

bool resp_step_is_weak(const struct txn_step *step, const struct bucket_policy *policy)
{
	if (step->kind != STEP_UPDATE)
		return policy->level != LEVEL_STRONG;
	bool only_deletes =
		step->update.action == UPDATE_DELETE && !step->update.want_old && !step->update.if_match;
	return resp_level_of_puts(policy) != LEVEL_STRONG &&
	       (sets_blindly(step) || (only_deletes && policy->acks == ACKS_ANY));
}

void resp_op_examine(struct resp_op *op)
{
	KV_ASSERT(op->step_count > 0 || op->watches.count > 0 || op->events->run);
	KV_ASSERT(op->atomicity == ATOMIC_ALWAYS || (op->watches.count == 0 && !op->events->run));
	uint32_t count = op->atomicity == ATOMIC_NEVER ? 1 : op->step_count;
	op->one_key = count > 0 && count == op->step_count && op->watches.count == 0;
	for (uint32_t i = 0; i < count; i++) {
		const struct txn_step step = op->events->step(op, i);
		uint64_t hash = resp_key_hash(step.bucket, step.key);
		op->hash = i == 0 ? hash : op->hash;
		op->one_key &= hash == op->hash;
		op->size += step.key.size + step.value.size;
		op->writes |= step.kind == STEP_UPDATE;
		op->returns |= resp_step_returns(&step);
		op->weak = count == 1 && !op->strong && !op->events->run && resp_step_is_weak(&step, &op->policy);
	}
	op->is_large = op->computes && resp_engine_is_large(op->pipeline->engine, op->hash);
}

void resp_op_rewind(struct resp_op *op)
{
	op->events->rewind(op);
	op->now = op->reply_size = op->program_memory = 0;
	op->taken = op->answers = 0;
	op->presumed = op->evaluated = false;
}
