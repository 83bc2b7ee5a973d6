/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/commands/resp_substeps.h"

static struct txn_step step_at(struct resp_op *op, uint32_t index)
{
	KV_ASSERT(index < op->step_count);
	return resp_steps_of(&container_of(op, struct resp_substeps, op)->steps).steps[index];
}

static bool drop_result(struct resp_op *op, uint32_t index, const struct msg_result *result) { return true; }

void resp_substeps_begin(struct resp_substeps *s, const struct resp_call *call)
{
	static const struct resp_op_events events = {.step = step_at, .take = drop_result};
	KV_ASSERT(call->op.now != 0);

	/* Like the commands of a script, they depend on what was read before them. */
	s->op = (struct resp_op){
		.events = &events, .policy = call->op.policy, .scripted = true, .now = call->op.now};
	buf_clear(&s->steps);
}

void resp_substeps_add(struct resp_substeps *s, struct txn_step step)
{
	buf_append(&s->steps, &step, sizeof step);
	s->op.step_count++;
}

void resp_substeps_release(struct resp_substeps *s) { buf_release(&s->steps); }
