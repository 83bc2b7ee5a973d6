/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/plan/layout.h"

#include "replication/plan/placement.h"

/** ROWS in the width that placement_input calls `resizing`, with only the nodes of REGION. NULL if it has none; the caller frees it. */
static node_id *rows_of_region(const struct map_desc *map, const node_id *rows, struct slice region)
{
	node_id *own = xmalloc((size_t)map->partitions * REPLICAS_MAX * sizeof *own);
	bool has_any = false;
	for (size_t p = 0; p < map->partitions; p++) {
		uint32_t count = 0;
		for (uint32_t i = 0; i < map_width(map); i++) {
			node_id node = rows[p * map_width(map) + i];
			if (node != NODE_NONE && slice_equal(map->nodes[node].region, region))
				own[p * REPLICAS_MAX + count++] = node;
		}

		has_any |= count > 0;
		while (count < REPLICAS_MAX)
			own[p * REPLICAS_MAX + count++] = NODE_NONE;
	}

	if (!has_any)
		free(TAKE_PTR(own));
	return own;
}

/** Where region NUMBER begins in the row of PARTITION. The regions take turns at coming first, as preferred coordinators. */
static uint32_t first_cell(const struct map_desc *map, uint32_t number, uint32_t partition)
{
	uint32_t cell = 0;
	for (uint32_t i = partition % map->region_count; i != number; i = (i + 1) % map->region_count)
		cell += map->regions[i].replicas;
	return cell;
}

static enum kv_status plan_region(const struct map_desc *map, uint32_t number, const node_id *rows,
				  node_id *ret_rows, struct error *err)
{
	const struct map_region *region = &map->regions[number];
	CLEANUP(free_ptr) node_id *present = rows ? rows_of_region(map, rows, region->name) : NULL;
	CLEANUP(free_ptr) node_id *planned = xcalloc((size_t)map->partitions * REPLICAS_MAX, sizeof *planned);
	const struct placement_input in = {.partitions = map->partitions,
					   .replicas = region->replicas,
					   .node_count = map->node_count,
					   .nodes = map->nodes,
					   .region = region->name,
					   .rows = present,
					   .resizing = present != NULL};
	enum kv_status status = placement_plan(&in, planned, err);
	if (status != KV_OK)
		return status;

	for (uint32_t p = 0; p < map->partitions; p++) {
		uint32_t cell = first_cell(map, number, p);
		KV_ASSERT(cell + region->replicas <= map->replicas);
		memcpy(ret_rows + (size_t)p * map->replicas + cell, planned + (size_t)p * region->replicas,
		       region->replicas * sizeof *planned);
	}
	return KV_OK;
}

enum kv_status layout_plan(const struct map_desc *map, const node_id *rows, node_id *ret_rows, struct error *err)
{
	if (map->region_count == 0) {
		const struct placement_input in = {.partitions = map->partitions,
						   .replicas = map->replicas,
						   .node_count = map->node_count,
						   .nodes = map->nodes,
						   .rows = rows,
						   .resizing = map->resizing};
		return placement_plan(&in, ret_rows, err);
	}

	enum kv_status status = KV_OK;
	for (uint32_t i = 0; status == KV_OK && i < map->region_count; i++) {
		if (map->regions[i].replicas > 0)
			status = plan_region(map, i, rows, ret_rows, err);
	}
	return status;
}
