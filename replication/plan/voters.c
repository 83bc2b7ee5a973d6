/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/plan/voters.h"

#include "proto/region.h"

static bool may_vote(const struct map_node *node)
{
	return node->state == NODE_NORMAL || node->state == NODE_JOINING;
}

static bool is_in_empty_region(const struct map_desc *map, const struct map_node *node)
{
	const struct map_region *region = map_region_named(map, node->region);
	return map->region_count > 0 && (!region || region->replicas == 0);
}

/** Nodes of a region without replicas do not raise the number, or the map could depend on a region that no key needs. */
static uint32_t voters_wanted(const struct map_desc *map)
{
	uint32_t eligible = 0, counted = 0;
	for (const struct map_node *node = map->nodes; node < map->nodes + map->node_count; node++) {
		if (!may_vote(node))
			continue;
		eligible++;
		if (!is_in_empty_region(map, node))
			counted++;
	}

	if (counted >= 5)
		return 5;
	return counted >= 3 ? 3 : MIN(eligible, 1u);
}

static bool names(const node_id *nodes, uint32_t count, node_id node)
{
	for (uint32_t i = 0; i < count; i++) {
		if (nodes[i] == node)
			return true;
	}
	return false;
}

static uint32_t count_in_zone(const struct map_desc *map, const node_id *voters, uint32_t count,
			      const struct map_node *node)
{
	uint32_t found = 0;
	for (uint32_t i = 0; i < count; i++)
		found += map_nodes_share_zone(&map->nodes[voters[i]], node);
	return found;
}

static uint32_t count_in_region(const struct map_desc *map, const node_id *voters, uint32_t count,
				struct slice region)
{
	uint32_t found = 0;
	for (uint32_t i = 0; i < count; i++)
		found += slice_equal(map->nodes[voters[i]].region, region);
	return found;
}

const struct slice *voters_dominant_zone(const struct map_desc *map, const node_id *voters, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		const struct map_node *node = &map->nodes[voters[i]];
		if (2 * count_in_zone(map, voters, count, node) > count)
			return &node->zone;
	}
	return NULL;
}

/** True if the data would survive the loss of some region, and the map would not. */
static bool depends_on_region(const struct map_desc *map, const node_id *voters, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		struct slice name = map->nodes[voters[i]].region;
		const struct map_region *region = map_region_named(map, name);
		bool data_survives = !region || 2 * region->replicas < map->replicas;
		if (data_survives && 2 * count_in_region(map, voters, count, name) > count)
			return true;
	}
	return false;
}

/** True if three of the five VOTERS, the best first, survive a loss that all five do not. */
static bool three_are_safer(const struct map_desc *map, const node_id *voters)
{
	if (map->region_count > 1)
		return depends_on_region(map, voters, 5) && !depends_on_region(map, voters, 3);

	return map->replicas <= 3 && voters_dominant_zone(map, voters, 5) && !voters_dominant_zone(map, voters, 3);
}

/** Divisible by 1, 3, 5, 7 and 9, so that claims are exact. */
enum { CLAIM_SCALE = 315, CLAIM_MAX = REPLICAS_MAX * CLAIM_SCALE };

/** The claim of NODE's region to one more voter beside the COUNT VOTERS: the quotient of Sainte-Laguë's method. */
static uint32_t region_claim(const struct map_desc *map, const node_id *voters, uint32_t count,
			     const struct map_node *node)
{
	const struct map_region *region = map_region_named(map, node->region);
	if (!region)
		return 0;

	return region->replicas * CLAIM_SCALE / (2 * count_in_region(map, voters, count, node->region) + 1);
}

static void sort(node_id *nodes, uint32_t count)
{
	for (uint32_t i = 1; i < count; i++) {
		for (uint32_t j = i; j > 0 && nodes[j - 1] > nodes[j]; j--) {
			node_id swap = nodes[j];
			nodes[j] = nodes[j - 1];
			nodes[j - 1] = swap;
		}
	}
}

/** Fills RET with WANTED voters, the best first. */
static void pick(const struct map_desc *map, const bool *fit, uint32_t wanted, node_id ret[VOTERS_MAX])
{
	KV_ASSERT(wanted <= VOTERS_MAX);
	for (uint32_t count = 0; count < wanted; count++) {
		node_id best = NODE_NONE;
		uint32_t best_rank = 0;
		for (uint32_t i = 0; i < map->node_count; i++) {
			const struct map_node *node = &map->nodes[i];
			if (!may_vote(node) || names(ret, count, (node_id)i))
				continue;
			uint32_t rank = !fit || fit[i];
			rank = (CLAIM_MAX + 1) * rank + region_claim(map, ret, count, node);
			rank = (VOTERS_MAX + 1) * rank + VOTERS_MAX - count_in_zone(map, ret, count, node);
			rank = 2 * rank + names(map->voters, map->voter_count, (node_id)i);
			if (rank > best_rank) {
				best = (node_id)i;
				best_rank = rank;
			}
		}
		KV_ASSERT(best != NODE_NONE);
		ret[count] = best;
	}
}

uint32_t voters_choose(const struct map_desc *map, const bool *fit, node_id ret[VOTERS_MAX])
{
	/* The number follows the layout alone, so that an outage does not change it. */
	uint32_t wanted = voters_wanted(map);
	pick(map, /* fit= */ NULL, wanted, ret);
	if (wanted == 5 && three_are_safer(map, ret))
		wanted = 3;
	pick(map, fit, wanted, ret);
	for (uint32_t i = wanted; i < VOTERS_MAX; i++)
		ret[i] = 0;
	sort(ret, wanted);
	return wanted;
}
