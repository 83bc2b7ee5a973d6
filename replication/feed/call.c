/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/feed/call.h"

#include "replication/core/actions.h"
#include "replication/feed/feed.h"

void call_send(struct node_core *core, node_id to, uint32_t to_core, struct msg *m)
{
	core_send_shard(core, to, to_core, m);
}

void call_start(struct node_core *core, struct call *call, node_id to, uint32_t to_core, struct msg *m,
		usec_t timeout_us, call_fn *done)
{
	struct calls *all = &core->feed->calls;
	KV_ASSERT(!call_is_running(call) && !m->reply);
	call->id = m->id = core_next_id(core);
	call->to = to;
	call->opcode = m->opcode;
	call->done = done;
	hmap_add(&all->by_id, &call->node, hash_u64(call->id));
	iheap_add(&all->timers, &call->timer, core->now.mono_us + timeout_us);
	call_send(core, to, to_core, m);
}

void call_cancel(struct node_core *core, struct call *call)
{
	if (!call_is_running(call))
		return;
	hmap_remove(&core->feed->calls.by_id, &call->node);
	iheap_remove(&core->feed->calls.timers, &call->timer);
	call->id = 0;
}

bool calls_answered(struct node_core *core, node_id from, const struct msg *m)
{
	struct hmap_node *node = hmap_first_same(&core->feed->calls.by_id, hash_u64(m->id));
	struct call *call = node ? container_of(node, struct call, node) : NULL; /* hash_u64 is a permutation */
	if (!call || call->to != from || call->opcode != m->opcode)
		return false;
	call_cancel(core, call);
	call->done(core, call, m);
	return true;
}

void calls_tick(struct node_core *core)
{
	struct iheap_item *item;
	while ((item = iheap_first(&core->feed->calls.timers)) && item->key <= core->now.mono_us) {
		struct call *call = container_of(item, struct call, timer);
		call_cancel(core, call);
		call->done(core, call, NULL);
	}
}

void calls_release(struct node_core *core)
{
	KV_ASSERT(core->feed->calls.by_id.count == 0);
	hmap_release(&core->feed->calls.by_id);
	iheap_release(&core->feed->calls.timers);
}
