/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/range/range_plan.h"

#include "replication/core/core.h"
#include "replication/model/regions.h"
#include "replication/op/staleness.h"
#include "replication/op/watermark.h"
#include "replication/peers/detector.h"

#define RANK_UNREACHABLE UINT64_MAX

/** Lower is better. No two nodes that can be reached have the same. */
static uint64_t rank_of(const struct node_core *core, node_id node, uint8_t failures)
{
	if (!detector_is_reachable(core, node))
		return RANK_UNREACHABLE;
	const struct peer *p = &core->detector->peers[node];
	bool other = node != core->self;
	bool troubled = detector_state(core, node) == PEER_SUSPECT || detector_is_degraded(core, node);
	uint64_t rank = (uint64_t)failures << 4 | (uint64_t)troubled << 3 |
			(uint64_t)staleness_is_behind(core, node) << 2 | (uint64_t)other << 1 |
			(uint64_t)(other && !p->same_zone);
	return (rank << 32 | MIN(p->round_trip_us, (usec_t)UINT32_MAX)) << 16 | node;
}

/** Adds the best replicas of SET to *CHOSEN until it has NEED of them. False if there are too few. */
static bool choose(const struct row *row, const uint64_t *ranks, uint32_t set, uint32_t need, uint32_t *chosen)
{
	for (uint32_t have = quorum_count(*chosen & set); have < need; have++) {
		uint64_t best = RANK_UNREACHABLE;
		uint32_t bit = 0;
		for (uint32_t i = 0; i < row->count; i++) {
			if (set & ~*chosen & 1u << i && ranks[row->nodes[i]] < best) {
				best = ranks[row->nodes[i]];
				bit = 1u << i;
			}
		}
		if (bit == 0)
			return false;
		*chosen |= bit;
	}
	return true;
}

static uint32_t healthy_of(const struct node_core *core, const struct row *row, const uint8_t failures[NODES_MAX])
{
	uint32_t healthy = 0;
	for (uint32_t i = 0; i < row->count; i++) {
		enum peer_state state = detector_state(core, row->nodes[i]);
		healthy |= (uint32_t)((state == PEER_UP || state == PEER_SELF) && failures[row->nodes[i]] == 0)
			   << i;
	}
	return healthy & row->old;
}

static struct need need_of(const struct row *row, enum range_cover cover)
{
	if ((cover == COVER_QUORUM || cover == COVER_HEALTHY) && !MUTANT(rangeone))
		return need_majority(row);
	if (cover == COVER_BOTH)
		return need_all(row);
	return need_old(cover == COVER_ALL ? quorum_count(row->old) : 1);
}

/** Sets *CHOSEN to all reachable replicas. False if they may lack something of PAST. */
static bool choose_for_session(const struct node_core *core, const struct row *row, const struct session_past *past,
			       uint32_t *chosen)
{
	*chosen = 0;
	for (uint32_t i = 0; i < row->count; i++)
		*chosen |= detector_is_reachable(core, row->nodes[i]) ? 1u << i : 0;

	const struct watermark_need need = watermark_need_of(core, past, row);
	return watermark_need_is_met(&need, row, *chosen);
}

void range_plan_release(struct range_plan *plan)
{
	free(plan->shares);
	free(plan->copies);
	*plan = (struct range_plan){0};
}

struct range_share *range_plan_find(const struct range_plan *plan, node_id node)
{
	for (uint32_t i = 0; i < plan->share_count; i++) {
		if (plan->shares[i].node == node)
			return &plan->shares[i];
	}
	return NULL;
}

bool range_plan_asks_old_set(const struct range_plan *plan, const struct row *row, uint16_t partition)
{
	for (uint32_t old = row->old; old != 0; old &= old - 1) {
		const struct range_share *share = range_plan_find(plan, row->nodes[__builtin_ctz(old)]);
		if (!share || !partition_set_has(&share->partitions, partition))
			return false;
	}
	return true;
}

bool range_plan_make(struct range_plan *plan, const struct node_core *core, uint32_t first, uint32_t end,
		     enum range_cover cover, uint32_t region_id, const struct session_past *past,
		     const uint8_t failures[NODES_MAX])
{
	const struct map_desc *map = &core->map->desc;
	KV_ASSERT(first < end && end <= map->partitions);
	uint64_t ranks[NODES_MAX];
	struct range_share *share_of[NODES_MAX] = {0};
	for (node_id node = 0; node < map->node_count; node++)
		ranks[node] = rank_of(core, node, failures[node]);
	range_plan_release(plan);
	plan->shares = xcalloc(map->node_count, sizeof *plan->shares);
	plan->copies = xcalloc(map->partitions, sizeof *plan->copies);
	plan->partitions = end - first;
	for (uint32_t p = first; p < end; p++) {
		struct row row = cluster_map_row(core->map, (uint16_t)p);
		struct need need = cover == COVER_LOCAL ? need_local(&row, row_region(core->map, &row, region_id))
							: need_of(&row, cover);
		uint32_t chosen = 0;
		bool is_covered = need.old > 0 && choose(&row, ranks, row.old & ~need.outside, need.old, &chosen);
		if (is_covered && row.move)
			is_covered = choose(&row, ranks, row.next & ~need.outside, need.next, &chosen);
		if (!is_covered && !(past && choose_for_session(core, &row, past, &chosen)))
			return false;
		chosen |= cover == COVER_HEALTHY ? healthy_of(core, &row, failures) : 0;
		plan->copies[p] = (uint8_t)quorum_count(chosen);
		for (; chosen != 0; chosen &= chosen - 1) {
			node_id node = row.nodes[__builtin_ctz(chosen)];
			if (!share_of[node])
				share_of[node] = &plan->shares[plan->share_count++];
			struct range_share *share = share_of[node];
			share->node = node;
			share->epoch = MAX(share->epoch, row.config_epoch);
			share->count++;
			share->partitions.bits[p / 8] |= (uint8_t)(1u << p % 8);
		}
	}
	KV_ASSERT(plan->share_count > 0 && plan->share_count <= map->node_count);
	return true;
}

/** Keys fall into a share by hash, so their number is binomial: this is its mean plus three standard deviations. */
uint32_t range_plan_rows(const struct range_plan *plan, const struct range_share *share, uint32_t limit)
{
	uint32_t mean = limit * share->count / plan->partitions + 1, root = 1;
	while (root * root < mean)
		root++;
	return MIN(mean + 3 * root, limit);
}
