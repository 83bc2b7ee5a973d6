/* SPDX-License-Identifier: Apache-2.0 */
/* The regions of the cluster map, for <kv/admin.h>. */
#include <kv/admin.h>

#include "client/api/map_call.h"
#include "proto/region.h"

/** The result and all that it points to. Each region has a node, except in a map that no node would send. */
struct regions_block {
	struct kv_regions result;
	const struct kv_region *listed[REGIONS_MAX + NODES_MAX];
	struct kv_region regions[REGIONS_MAX + NODES_MAX];
	const char *node_regions[NODES_MAX];
	char node_texts[NODES_MAX][NAME_SIZE_MAX + 1];
};

/** Lists the region NAME, unless it is listed. */
static struct kv_region *list_region(struct regions_block *b, struct slice name)
{
	for (size_t i = 0; i < b->result.count; i++) {
		if (slice_equal(slice_str(b->regions[i].name), name))
			return &b->regions[i];
	}

	KV_ASSERT(b->result.count < ARRAY_SIZE(b->regions));
	struct kv_region *region = &b->regions[b->result.count];
	call_copy_text(region->name, sizeof region->name, name);
	b->listed[b->result.count++] = region;
	return region;
}

static void fill_block(struct regions_block *b, const struct map_desc *map)
{
	b->result = (struct kv_regions){.epoch = map->epoch,
					.regions = b->listed,
					.node_count = map->node_count,
					.node_regions = b->node_regions};

	for (uint32_t i = 0; i < map->region_count; i++) {
		struct kv_region *region = list_region(b, map->regions[i].name);
		region->replicas = map->regions[i].replicas;
		region->replicas_next = map->regions[i].replicas_next;
	}

	for (uint32_t i = 0; i < map->node_count; i++) {
		const struct map_node *node = &map->nodes[i];
		call_copy_text(b->node_texts[i], sizeof b->node_texts[i], node->region);
		b->node_regions[i] = b->node_texts[i];
		if (node->region.size > 0 && node->state != NODE_REMOVED)
			list_region(b, node->region)->node_count++;
	}
}

enum kv_status kv_regions_get(struct kv_client *client, struct kv_regions **ret_regions, struct kv_error *err)
{
	struct reply *source;
	enum kv_status status = map_get(client, /* timeout_ms= */ 0, &source, err);
	if (status != KV_OK)
		return status;

	struct regions_block *block = calloc(1, sizeof *block);
	if (block)
		fill_block(block, source->msg.map.map);
	reply_unref(source);
	if (!block)
		return client_no_memory(err);

	*ret_regions = &block->result;
	return KV_OK;
}

void kv_regions_free(struct kv_regions *regions) { free(regions); }
