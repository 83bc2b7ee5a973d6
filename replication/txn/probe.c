/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/probe.h"

#include "replication/txn/txns.h"

/* The cores of a node have separate clocks, so the ID of an attempt's version has the shard below the node. */
enum { NODE_SHIFT = 48, SHARD_MASK = 0xFFFF };

node_id attempt_node(struct version attempt)
{
	uint64_t node = attempt.id >> NODE_SHIFT;
	return node < NODES_MAX ? (node_id)node : NODE_NONE;
}

bool attempt_is_overdue(const struct node_core *core, struct version attempt, bool is_first, usec_t since_us)
{
	node_id node = attempt_node(attempt);
	enum peer_standing standing = node == NODE_NONE ? STANDING_PROMPT : standing_of(core, node);
	if (standing >= STANDING_HUNG)
		return true;

	/* Its own work may be what holds its node up, and it must get through in the end. So only a first attempt is given up earlier. */
	if (!is_first)
		return false;

	usec_t usual_us = STALL_MIN_US + core->op_count * STALL_PER_OPERATION_US + 2 * txns_lock_us(core);
	return standing >= STANDING_SLOW && core->now.mono_us >= since_us + usual_us;
}

bool attempt_fresh(struct node_core *core, struct version *ret)
{
	if (!core_fresh_version(core, ret))
		return false;
	KV_ASSERT(ret->id == (uint64_t)core->self << NODE_SHIFT && core->config.shard <= SHARD_MASK);
	ret->id |= core->config.shard;
	return true;
}

void probe_target_set(struct node_core *core, struct probe_target *target, struct version attempt,
		      attempt_yield_fn *yield)
{
	KV_ASSERT(!version_is_none(attempt));
	probe_target_clear(core, target);
	target->attempt = attempt;
	target->yield = yield;
	hmap_add(&core->txns->attempts, &target->node, hash_u64(attempt.hlc));
}

void probe_target_clear(struct node_core *core, struct probe_target *target)
{
	if (!version_is_none(target->attempt))
		hmap_remove(&core->txns->attempts, &target->node);
	target->attempt = VERSION_NONE;
}

bool txn_probe(struct node_core *core, struct core_call *call, struct version attempt, enum probe_wound wound,
	       call_fn *done)
{
	node_id node = attempt_node(attempt);
	uint16_t shard = attempt.id & SHARD_MASK;
	if (node == NODE_NONE || shard >= SHARDS_MAX || standing_of(core, node) >= STANDING_HUNG)
		return false;
	struct msg *m = core_msg(core, OP_TXN_PROBE, 0, /* reply= */ false);
	/* A node routes by the partition modulo its number of shards. */
	m->request =
		(struct msg_request){.partition = shard, .has_expected = true, .expected = attempt, .delta = wound};
	call_start(core, call, node, shard % core->config.shard_count, m,
		   TXN_PATIENCE_US + 2 * core->detector->farthest_us, done);
	return true;
}

static struct probe_target *find(const struct node_core *core, struct version attempt)
{
	struct hmap_node *node = hmap_first_same(&core->txns->attempts, hash_u64(attempt.hlc));
	while (node && !version_equal(container_of(node, struct probe_target, node)->attempt, attempt))
		node = hmap_next_same(node);
	return node ? container_of(node, struct probe_target, node) : NULL;
}

void txn_probe_asked(struct node_core *core, node_id from, const struct msg *m)
{
	struct probe_target *target = find(core, m->request.expected);
	struct msg *reply = core_msg(core, OP_TXN_PROBE, m->id, /* reply= */ true);
	reply->shard = m->shard;
	reply->result.status = target ? KV_OK : KV_NOT_FOUND;
	core_send_shard(core, from, m->shard, reply);
	if (COVER_IF(target && target->yield && m->request.delta != WOUND_NONE, txn_yields))
		target->yield(core, target, m->request.delta == WOUND_IF_BLOCKED ? WOUND_IF_BLOCKED : WOUND_ALWAYS);
}
