/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/layouts/procedures.h"

#include "proto/region.h"
#include "tests/sim/layouts/layout.h"
#include "tests/sim/regions/regions.h"
#include "tests/sim/sim.h"

static bool percent(struct sim *sim, uint32_t pct) { return rng_below(&sim->change_rng, 100) < pct; }

static struct msg_change change_of(enum change_kind kind, struct slice region)
{
	return (struct msg_change){.kind = kind, .node = NODE_NONE, .region = region};
}

bool procedures_name(const struct sim *sim, struct msg_change *ret)
{
	*ret = change_of(REGION_NAME, sim_layout_name(0));
	return sim->options.layout.on && sim->maps.newest->desc.region_count == 0;
}

static bool is_lost(const struct sim *sim, struct slice region)
{
	const struct map_desc *d = &sim->maps.newest->desc;
	bool has_any = false;
	for (const struct map_node *node = d->nodes; node < d->nodes + d->node_count; node++) {
		if (node->state == NODE_REMOVED || !slice_equal(node->region, region))
			continue;
		if (node->state == NODE_STAGED || node->gone_staged || !maps_is_dead(&sim->maps, &node->uuid))
			return false;
		has_any = true;
	}
	return has_any;
}

bool procedures_give_up(struct sim *sim, struct msg_change *ret)
{
	for (uint32_t i = 0; sim->options.layout.on && i < SIM_REGIONS; i++) {
		if (is_lost(sim, sim_layout_name(i)) && percent(sim, 70)) {
			sim->cover.regions_given_up++;
			*ret = change_of(REGION_GONE, sim_layout_name(i));
			return true;
		}
	}
	return false;
}

/** True if the data and the map would keep their quorums, now and with all that may be under way. */
static bool may_destroy(const struct sim *sim, struct slice name)
{
	const struct map_desc *d = &sim->maps.newest->desc;
	const struct map_region *region = map_region_named(d, name);
	if (!region || 2 * region->replicas >= d->replicas)
		return false;
	if (!maps_have_layout(&sim->maps) || cluster_map_is_staged(d) || !sim_maps_are_known(sim))
		return false;

	uint32_t voters = 0;
	for (uint32_t i = 0; i < d->voter_count; i++)
		voters += slice_equal(d->nodes[d->voters[i]].region, name);
	return 2 * voters < d->voter_count;
}

static void destroy(struct sim *sim, uint32_t region)
{
	sim->cover.regions_destroyed++;
	for (uint32_t i = 0; i < sim->options.node_count; i++) {
		if (sim_region_of(&sim->options, i) == region && sim_node_is_member(&sim->nodes[i]))
			sim_node_lose_disk(&sim->nodes[i]);
	}
}

bool procedures_draw(struct sim *sim, struct msg_change *ret)
{
	if (procedures_name(sim, ret))
		return true;

	/* Mostly a region that has nodes. */
	uint32_t machine = (uint32_t)rng_below(&sim->change_rng, sim->options.node_count);
	uint32_t number = sim_region_of(&sim->options, machine);
	struct slice name = sim_layout_name(number);
	uint32_t live = maps_live_in(&sim->maps, name);
	if (maps_dead_left(&sim->maps) > 0 || (live == 0 && percent(sim, 90)))
		return false;

	if (percent(sim, 30) && may_destroy(sim, name)) {
		destroy(sim, number);
		return false;
	}
	if (percent(sim, 12)) {
		sim->cover.regions_removed++;
		*ret = change_of(REGION_LEAVE, name);
		return true;
	}

	/* At times none, or more than it has nodes. */
	uint32_t least = live == 0 || percent(sim, 15) ? 0 : 1, most = percent(sim, 5) ? live + 1 : live;
	sim->cover.regions_resized++;
	*ret = change_of(REGION_REPLICAS, name);
	ret->replicas = (uint32_t)rng_between(&sim->change_rng, least, MIN(most, REPLICAS_MAX));
	return true;
}

bool procedures_are_reckless(const struct sim *sim)
{
	const struct map_desc *d = &sim->maps.newest->desc;
	if (d->region_count == 0 || d->replicas_staged == 0)
		return false;

	uint32_t dead = 0;
	for (const struct map_node *node = d->nodes; node < d->nodes + d->node_count; node++)
		dead += node->state != NODE_REMOVED && !node->gone_staged && maps_is_dead(&sim->maps, &node->uuid);
	return 2 * dead >= d->replicas_staged;
}
