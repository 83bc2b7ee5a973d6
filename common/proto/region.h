/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Regions, as clients and nodes see them in the cluster map (docs/decisions/regions.md). Pure; results borrow from the map.
 */
#ifndef KV_PROTO_REGION_H
#define KV_PROTO_REGION_H

#include "base/hash.h"
#include "proto/msg.h"

/** How requests name a region. It is 0 only for the empty name, and no two regions of a cluster share one. Never changes. */
static inline uint32_t region_id(struct slice name)
{
	if (name.size == 0)
		return 0;

	uint32_t id = (uint32_t)hash64(name);
	return id != 0 ? id : 1;
}

/** NULL unless the region has replicas, or is staged to get some. */
static inline const struct map_region *map_region_named(const struct map_desc *map, struct slice name)
{
	for (uint32_t i = 0; i < map->region_count; i++) {
		if (slice_equal(map->regions[i].name, name))
			return &map->regions[i];
	}
	return NULL;
}

/** The name of the region with ID; empty if no node of MAP is in it or has been. */
static inline struct slice map_region_name(const struct map_desc *map, uint32_t id)
{
	for (uint32_t i = 0; i < map->node_count; i++) {
		if (region_id(map->nodes[i].region) == id)
			return map->nodes[i].region;
	}
	return slice_of(NULL, 0);
}

/** Zones of different regions may have the same name. */
static inline bool map_nodes_share_zone(const struct map_node *a, const struct map_node *b)
{
	return slice_equal(a->zone, b->zone) && slice_equal(a->region, b->region);
}

#endif
