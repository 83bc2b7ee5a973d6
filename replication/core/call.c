/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/call.h"

#define DELAY_CHECK_US (250 * USEC_PER_MSEC)

static void on_timeout(struct node_core *core, struct core_timer *timer)
{
	struct core_call *call = container_of(timer, struct core_call, timer);
	if (call->is_delayed && call->is_delayed(core, call)) {
		timer_set(core, timer, core->now.mono_us + DELAY_CHECK_US, on_timeout);
		return;
	}

	call_cancel(core, call);
	call->done(core, call, NULL);
}

uint64_t call_open(struct node_core *core, struct core_call *call, uint16_t opcode, usec_t timeout_us,
		   call_fn *done)
{
	KV_ASSERT(!call_is_running(call));
	call->id = core_next_id(core);
	call->opcode = opcode;
	call->shared = true;
	call->done = done;
	call->is_delayed = NULL;
	hmap_add(&core->calls, &call->node, hash_u64(call->id));
	if (timeout_us != USEC_NEVER)
		timer_set(core, &call->timer, core->now.mono_us + timeout_us, on_timeout);
	return call->id;
}

void call_start(struct node_core *core, struct core_call *call, node_id to, uint32_t to_core, struct msg *m,
		usec_t timeout_us, call_fn *done)
{
	KV_ASSERT(!m->reply);
	m->id = call_open(core, call, m->opcode, timeout_us, done);
	call->shared = false;
	call->from = to;
	core_send_shard(core, to, to_core, m);
}

void call_wait_while(struct core_call *call, call_delay_fn *is_delayed)
{
	KV_ASSERT(call_is_running(call));
	call->is_delayed = is_delayed;
	call->due_us = timer_due_us(&call->timer);
}

void call_cancel(struct node_core *core, struct core_call *call)
{
	if (!call_is_running(call))
		return;
	hmap_remove(&core->calls, &call->node);
	timer_cancel(core, &call->timer);
	call->id = 0;
}

bool calls_answered(struct node_core *core, node_id from, const struct msg *m)
{
	KV_ASSERT(m->reply);
	struct hmap_node *node = hmap_first_same(&core->calls, hash_u64(m->id));
	struct core_call *call =
		node ? container_of(node, struct core_call, node) : NULL; /* hash_u64 is a permutation */
	if (!call || call->opcode != m->opcode || (!call->shared && call->from != from))
		return false;
	call->from = from;
	if (!call->shared)
		call_cancel(core, call);
	call->done(core, call, m);
	return true;
}
