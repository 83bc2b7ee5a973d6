/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/peers/isolation.h"

#include "replication/core/core.h"
#include "replication/core/setback.h"
#include "replication/peers/detector.h"

/* A node that has just responded again is about to be up, so requests should wait for it. */
static bool is_reached(const struct node_core *core, node_id node)
{
	return detector_is_reachable(core, node) ||
	       (core->detector->peers[node].known &&
		detector_silent_ms(core, node) * USEC_PER_MSEC < PING_SUSPECT_US);
}

static bool is_quorum(uint32_t reached, uint32_t members)
{
	KV_ASSERT(members != 0);
	return 2 * __builtin_popcount(reached & members) > __builtin_popcount(members);
}

bool isolation_has_quorum(const struct node_core *core, uint16_t partition)
{
	const struct row row = cluster_map_row(core->map, partition);
	uint32_t reached = 0;
	for (uint32_t i = 0; i < row.count; i++)
		reached |= (uint32_t)is_reached(core, row.nodes[i]) << i;
	return is_quorum(reached, row.old) && is_quorum(reached, row.next);
}

bool isolation_has_replica(const struct node_core *core, uint16_t partition)
{
	const struct row row = cluster_map_row(core->map, partition);
	for (uint32_t i = 0; i < row.count; i++) {
		if ((row.old & 1u << i) && is_reached(core, row.nodes[i]))
			return true;
	}
	return false;
}

static bool is_cut_off(const struct node_core *core)
{
	const struct map_desc *map = &core->map->desc;
	uint32_t members = 0, reached = 0, served = 0;
	for (node_id i = 0; i < map->node_count; i++) {
		bool is_member = map->nodes[i].state != NODE_REMOVED && map->nodes[i].state != NODE_STAGED;
		members += is_member;
		reached += is_member && is_reached(core, i);
	}
	uint32_t needed = 2 * reached < members ? (map->partitions + 1) / 2 : 1;
	KV_ASSERT(needed <= map->partitions);
	for (uint32_t p = 0; p < map->partitions && served < needed; p++)
		served += isolation_has_quorum(core, (uint16_t)p);
	return served < needed;
}

uint32_t isolation_count(const struct node_core *core)
{
	uint32_t count = 0;
	if (detector_first_unreachable(core) == NODE_NONE)
		return 0;
	for (uint32_t p = 0; p < core->map->desc.partitions; p++)
		count += !isolation_has_quorum(core, (uint16_t)p);
	return count;
}

const char *isolation_find(const struct node_core *core)
{
	if (!core->map)
		return NULL;
	if (is_cut_off(core))
		return "the node cannot reach a quorum";
	if (detector_clock_is_off(core))
		return "the node's clock differs from those of the other nodes";
	return setback_wait_ms(core) > 0 ? "the node's clock went back, and has not caught up yet" : NULL;
}

bool isolation_hears_all_quorums(const struct node_core *core)
{
	if (!core->map)
		return false;

	/* No key depends on its links. */
	if (core->config.shard >= core->map->desc.partitions)
		return true;

	/* Disks do not count, because only a core that writes can tell a slow one from one that hangs. */
	uint32_t silent = 0;
	for (node_id node = 0; node < core->detector->peers_end; node++) {
		if (core->detector->peers[node].known && standing_of(core, node) >= STANDING_HUNG)
			silent++;
	}
	return 2 * silent < core->map->desc.replicas;
}

void isolation_fill_pong(const struct node_core *core, struct sibling_trouble siblings, struct msg_result *pong)
{
	bool has_quorums = core->map && !core->disk.state.stalled && standing_leaves_all_quorums(core) &&
			   !siblings.lacks_quorum;
	bool is_slow = core->disk.state.degraded || siblings.hangs;
	pong->try_other = !has_quorums || is_slow;
	pong->busy = has_quorums && is_slow;
}
