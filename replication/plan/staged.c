/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/plan/staged.h"

#include "replication/model/quorum.h"
#include "replication/plan/placement.h"

const struct map_node *staged_replacement_of(const struct map_desc *map, node_id node)
{
	for (uint32_t i = 0; i < map->node_count; i++) {
		if (map->nodes[i].state == NODE_STAGED && map->nodes[i].replaces == node)
			return &map->nodes[i];
	}
	return NULL;
}

enum node_state staged_state(const struct map_desc *map, node_id node)
{
	const struct map_node *n = &map->nodes[node];
	if (n->gone_staged || staged_replacement_of(map, node))
		return NODE_REMOVED;
	if (n->leave_staged)
		return NODE_LEAVING;
	if (n->keep_staged)
		return NODE_NORMAL;
	return n->state == NODE_STAGED ? NODE_JOINING : n->state;
}

uint32_t staged_node_count(const struct map_desc *map, struct slice region)
{
	uint32_t usable = 0;
	for (uint32_t i = 0; i < map->node_count; i++) {
		enum node_state state = staged_state(map, (node_id)i);
		bool stays = state == NODE_JOINING || state == NODE_NORMAL;
		usable += stays && slice_equal(map->nodes[i].region, region);
	}
	return usable;
}

static bool regions_suffice(const struct map_desc *map, struct error *err)
{
	for (const struct map_region *region = map->regions; region < map->regions + map->region_count; region++) {
		uint32_t usable = staged_node_count(map, region->name);
		if (usable < region->replicas_next) {
			(void)!placement_refuse_region(region->name, region->replicas_next, usable, KV_REFUSED,
						       err);
			return false;
		}
	}
	return true;
}

bool staged_nodes_suffice(const struct map_desc *map, struct error *err)
{
	if (map->region_count > 0)
		return regions_suffice(map, err);

	uint32_t usable = staged_node_count(map, slice_of(NULL, 0)),
		 replicas = map->replicas_staged ? map->replicas_staged : map->replicas;
	if (usable >= replicas)
		return true;
	(void)!error_set(err, KV_REFUSED,
			 "the node count would drop to %u, below the replication factor of %u; add nodes first, or "
			 "lower the factor with 'kvctl cluster replicas'",
			 usable, replicas);
	return false;
}

bool staged_majorities_stay(const struct map_desc *map, struct error *err)
{
	bool dead[NODES_MAX] = {false};
	uint32_t voters = 0;
	for (uint32_t i = 0; i < map->node_count; i++)
		dead[i] = staged_state(map, (node_id)i) == NODE_REMOVED;
	for (uint32_t i = 0; i < map->voter_count; i++)
		voters += !dead[map->voters[i]];
	if (voters < quorum_majority(map->voter_count)) {
		(void)!error_set(
			err, KV_REFUSED,
			"only %u of the %u map voters would remain, which is not a quorum; remove fewer nodes at "
			"a time ('kvctl node keep' cancels a removal)",
			voters, map->voter_count);
		return false;
	}
	for (uint32_t p = 0; p < map->partitions; p++) {
		uint32_t size = map_row_size(map, p), alive = 0;
		for (uint32_t i = 0; i < size; i++)
			alive += !dead[map_row(map, p)[i]];
		if (alive >= quorum_majority(size))
			continue;
		(void)!error_set(
			err, KV_REFUSED,
			"partition %u would keep only %u of %u replicas, which is not a quorum, so acknowledged "
			"writes could be lost; to accept that, see 'kvctl unsafe recover'",
			p, alive, size);
		return false;
	}
	return true;
}
