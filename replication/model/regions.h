/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The quorums of regions (docs/decisions/regions.md). Pure.
 *
 * A local quorum is a majority of those replicas that are in one region, so any two in the same region intersect. While the partition
 * moves it is a majority of both sets, as every quorum is. A region is given as the positions of its replicas in the row, one bit each.
 * Without regions all replicas are in the same one.
 */
#ifndef KV_REPLICATION_MODEL_REGIONS_H
#define KV_REPLICATION_MODEL_REGIONS_H

#include "replication/model/quorum.h"

/** The replicas of ROW in the region with that region_id. */
static inline uint32_t row_region(const struct cluster_map *map, const struct row *row, uint32_t id)
{
	if (map->desc.region_count == 0)
		return row_everyone(row);

	uint32_t region = 0;
	for (uint32_t i = 0; i < row->count; i++)
		region |= map->region_of[row->nodes[i]] == id ? 1u << i : 0;
	return region;
}

/** A majority of REGION in each set that has any of it. */
static inline struct need need_local(const struct row *row, uint32_t region)
{
	uint32_t old = quorum_count(row->old & region), next = quorum_count(row->next & region);
	return (struct need){.old = old > 0 ? quorum_majority(old) : 0,
			     .next = next > 0 && !MUTANT(nojoint) ? quorum_majority(next) : 0,
			     .outside = ~region};
}

/** The positions of those among the COUNT NODES that were given up, and will never respond again. */
static inline uint32_t map_removed_among(const struct map_desc *map, const node_id *nodes, uint32_t count)
{
	uint32_t removed = 0;
	for (uint32_t i = 0; i < count; i++)
		removed |= map->nodes[nodes[i]].state == NODE_REMOVED ? 1u << i : 0;
	return removed;
}

/** A replica of the first region in which BITS have no local quorum; NODE_NONE if they have one in each that was not given up. */
static inline node_id row_region_short_of(const struct cluster_map *map, const struct row *row, uint32_t bits)
{
	uint32_t left = row_everyone(row) & ~map_removed_among(&map->desc, row->nodes, row->count);
	while (left != 0) {
		node_id node = row->nodes[__builtin_ctz(left)];
		uint32_t region = row_region(map, row, map->region_of[node]);
		if (!row_meets(row, bits, need_local(row, region)))
			return node;
		left &= ~region;
	}
	return NODE_NONE;
}

/**
 * The positions in the old set of MOVE whose local writes NODE takes over. They are those of its own region, and those of each region
 * that the new set lacks, since nobody is left there to do it. None without regions, where a quorum has all that counts.
 */
static inline uint32_t map_move_witnesses(const struct map_desc *map, const struct map_move *move, node_id node)
{
	if (map->region_count == 0)
		return 0;

	uint32_t witnesses = map_region_mates(map, move->old_row, move->old_count, node);
	for (uint32_t i = 0; i < move->old_count; i++) {
		if (map_region_mates(map, move->new_row, move->new_count, move->old_row[i]) == 0)
			witnesses |= 1u << i;
	}
	return witnesses;
}

/**
 * True if HEARD, positions in the old set of MOVE, have between them every local write that is left for NODE to take over. In each region
 * of its witnesses they are a majority, or all that were not given up.
 */
static inline bool map_move_is_witnessed(const struct map_desc *map, const struct map_move *move, uint32_t heard,
					 node_id node)
{
	uint32_t silent = map_move_witnesses(map, move, node) & ~heard;
	silent &= ~map_removed_among(map, move->old_row, move->old_count);
	for (uint32_t i = 0; i < move->old_count && !MUTANT(regionblind); i++) {
		if (!(silent & 1u << i))
			continue;

		uint32_t region = map_region_mates(map, move->old_row, move->old_count, move->old_row[i]);
		if (quorum_count(heard & region) < quorum_majority(quorum_count(region)))
			return false;
	}
	return true;
}

#endif
