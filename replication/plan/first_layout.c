/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/plan/first_layout.h"

#include "base/region_list.h"
#include "proto/region.h"
#include "replication/plan/placement.h"
#include "replication/plan/staged.h"

_Static_assert(REGION_NAME_SIZE_MAX == NAME_SIZE_MAX, "base/region_list.h repeats this limit");
_Static_assert(REGION_REPLICAS_MAX == REPLICAS_MAX, "base/region_list.h repeats this limit");
_Static_assert(REGION_REPLICAS_DEFAULT == REPLICAS_DEFAULT, "base/region_list.h repeats this default");

/** 0 if WISH does not name the region. */
static uint32_t wished_replicas(const struct layout_wish *wish, struct slice name)
{
	for (uint32_t i = 0; i < wish->region_count; i++) {
		if (slice_equal(wish->regions[i].name, name))
			return wish->regions[i].replicas;
	}
	return 0;
}

static enum kv_status add_region(struct map_desc *first, const struct layout_wish *wish, struct slice name,
				 struct error *err)
{
	if (!slice_equal(map_region_name(first, region_id(name)), name))
		return error_set(
			err, KV_INVALID,
			"the name of region %.*s has the same hash as another's; choose another node.region",
			(int)name.size, (const char *)name.data);

	if (wish->replicas != 0 && first->region_count > 0)
		return error_set(
			err, KV_INVALID,
			"the nodes are in several regions; give the replicas of each, such as east=3,west=3");

	uint32_t replicas = wish->region_count > 0 ? wished_replicas(wish, name) : wish->replicas;
	if (wish->region_count > 0 && replicas == 0)
		return error_set(err, KV_INVALID,
				 "region %.*s has nodes but no replicas; give it some, or add its nodes later",
				 (int)name.size, (const char *)name.data);
	if (replicas == 0)
		replicas = region_default_replicas(staged_node_count(first, name));

	first->replicas += replicas;
	if (first->replicas > REPLICAS_MAX)
		return error_set(
			err, KV_INVALID,
			"the regions would have more than %u replicas in all; give the replicas of each, such as east=3,west=3,north=1",
			REPLICAS_MAX);

	first->regions[first->region_count++] =
		(struct map_region){.name = name, .replicas = replicas, .replicas_next = replicas};
	return KV_OK;
}

static enum kv_status check_nodes_agree(const struct map_desc *first, struct error *err)
{
	for (uint32_t i = 1; i < first->node_count; i++) {
		bool has_region = first->nodes[i].region.size > 0;
		if (has_region == (first->nodes[0].region.size > 0))
			continue;

		struct slice address = first->nodes[has_region ? 0 : i].peer_address;
		return error_set(
			err, KV_INVALID,
			"the node at %.*s has no node.region, but others have; set it on all nodes or on none",
			(int)address.size, (const char *)address.data);
	}
	return KV_OK;
}

static enum kv_status check_spelling(const struct map_desc *first, struct error *err)
{
	for (const struct map_node *node = first->nodes; node < first->nodes + first->node_count; node++) {
		for (const struct map_node *other = first->nodes; other < node; other++) {
			if (region_names_clash(other->region, node->region))
				return region_refuse_clash(other->region, node->region, KV_INVALID, err);
		}
	}
	return KV_OK;
}

/** This comes first, because a misspelled name also leaves some region without replicas. */
static enum kv_status check_wish_has_nodes(const struct map_desc *first, const struct layout_wish *wish,
					   struct error *err)
{
	if (wish->region_count > 0 && first->nodes[0].region.size == 0)
		return error_set(err, KV_INVALID,
				 "the nodes have no regions; set node.region in their files, and restart them");

	for (const struct map_region *wished = wish->regions; wished < wish->regions + wish->region_count;
	     wished++) {
		if (wished->replicas > 0 && staged_node_count(first, wished->name) == 0)
			return placement_refuse_region(wished->name, wished->replicas, /* nodes= */ 0, KV_INVALID,
						       err);
	}
	return KV_OK;
}

enum kv_status first_layout_choose(struct map_desc *first, const struct layout_wish *wish, struct error *err)
{
	KV_ASSERT(first->node_count > 0 && first->replicas == 0 && first->region_count == 0);
	enum kv_status status = check_nodes_agree(first, err);
	if (status == KV_OK)
		status = check_spelling(first, err);
	if (status == KV_OK)
		status = check_wish_has_nodes(first, wish, err);
	for (uint32_t i = 0; status == KV_OK && i < first->node_count; i++) {
		struct slice name = first->nodes[i].region;
		if (name.size > 0 && !map_region_named(first, name))
			status = add_region(first, wish, name, err);
	}

	if (first->region_count == 0)
		first->replicas = wish->replicas != 0 ? wish->replicas : region_default_replicas(first->node_count);
	return status;
}
