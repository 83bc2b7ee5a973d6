/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/tenure.h"

uint32_t tenure_newest(const struct map_desc *map)
{
	uint32_t newest = 0;
	for (uint32_t i = 0; i < map->node_count; i++)
		newest = MAX(newest, map->nodes[i].tenure);
	return newest;
}

bool tenure_shows_all_since(const struct map_desc *map, uint32_t known)
{
	uint32_t shown = 0;
	for (uint32_t i = 0; i < map->node_count; i++)
		shown += map->nodes[i].tenure > known;
	return known + shown == tenure_newest(map);
}

bool tenure_is_open(const struct map_desc *map, node_id index)
{
	if (index >= map->node_count)
		return index < NODES_MAX;
	if (map->nodes[index].state != NODE_REMOVED)
		return false;
	for (uint32_t i = 0; i < map->node_count; i++) {
		if (map->nodes[i].state == NODE_STAGED && map->nodes[i].replaces == index)
			return false;
	}
	return !row_has(map->voters, map->voter_count, index) && !cluster_map_holds(map, index);
}

/** A node that was removed in the present map has no epoch yet. */
static uint64_t removed_epoch(const struct map_node *node)
{
	return node->removed_epoch != 0 ? node->removed_epoch : UINT64_MAX;
}

node_id tenure_next_index(const struct map_desc *map, uint32_t fresh_max)
{
	KV_ASSERT(fresh_max <= NODES_MAX);
	node_id fresh = map->node_count < NODES_MAX ? (node_id)map->node_count : NODE_NONE, oldest = NODE_NONE;
	if (map->node_count < fresh_max || tenure_newest(map) == TENURE_MAX)
		return fresh;
	for (node_id i = 0; i < map->node_count; i++) {
		bool older =
			oldest == NODE_NONE || removed_epoch(&map->nodes[i]) < removed_epoch(&map->nodes[oldest]);
		if (older && tenure_is_open(map, i))
			oldest = i;
	}
	return oldest != NODE_NONE ? oldest : fresh;
}
