/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/plan/region_rules.h"

#include "base/region_list.h"
#include "proto/region.h"
#include "replication/plan/staged.h"

#define UNNAMED_TEXT "the cluster has no regions yet; give its nodes one with 'kvctl region name'"

static bool refuse(struct error *err, const char *text)
{
	(void)!error_set(err, KV_REFUSED, "%s", text);
	return false;
}

static bool refuse_named(struct error *err, const char *before, struct slice name, const char *after)
{
	(void)!error_set(err, KV_REFUSED, "%s%.*s%s", before, (int)name.size, (const char *)name.data, after);
	return false;
}

/** A region that has nodes may get more, whatever the others are called. */
static bool is_spelled_well(const struct map_desc *map, struct slice name, struct error *err)
{
	const struct map_node *clashing = NULL;
	for (const struct map_node *node = map->nodes; node < map->nodes + map->node_count; node++) {
		if (node->state == NODE_REMOVED)
			continue;
		if (slice_equal(node->region, name))
			return true;
		if (region_names_clash(node->region, name))
			clashing = node;
	}

	if (clashing && !map_region_named(map, name))
		return region_refuse_clash(clashing->region, name, KV_REFUSED, err) == KV_OK;
	return true;
}

bool region_admits(const struct map_desc *map, const struct map_node *node, node_id replaces, struct error *err)
{
	if (map->region_count == 0)
		return node->region.size == 0 || refuse(err, "that node has a node.region, but " UNNAMED_TEXT);

	if (node->region.size == 0)
		return refuse(
			err, "the cluster has regions, but that node has none; set its node.region and restart it");

	if (replaces != NODE_NONE && !slice_equal(node->region, map->nodes[replaces].region))
		return refuse_named(err, "the node to replace is in region ", map->nodes[replaces].region,
				    "; give the new node the same node.region");

	struct slice same_id = map_region_name(map, region_id(node->region));
	if (same_id.size > 0 && !slice_equal(same_id, node->region))
		return refuse_named(err, "the name of that node's region has the same hash as ", same_id,
				    "; choose another node.region");

	return is_spelled_well(map, node->region, err);
}

static bool may_name(const struct map_desc *map, struct slice name, struct error *err)
{
	if (map->region_count > 0)
		return refuse_named(
			err, "the cluster already has regions, such as ", map->regions[0].name,
			"; to add one, add nodes with that node.region and run 'kvctl region replicas'");

	if (!place_name_is_valid(name))
		return refuse(err, "a region may contain only letters, digits, '-', '_' and '.'");

	if (map->replicas_staged != 0)
		return refuse(
			err,
			"a replication factor is staged; run 'kvctl cluster commit' or 'kvctl cluster discard' first");

	return true;
}

enum change_effect region_name(struct map_draft *d, const struct change_order *o, struct error *err)
{
	if (d->desc.region_count == 1 && slice_equal(d->desc.regions[0].name, o->region))
		return CHANGE_NOTHING;
	if (!may_name(&d->desc, o->region, err))
		return CHANGE_REFUSED;

	map_draft_name_region(d, o->region);
	return CHANGE_DRAFTED;
}

static uint32_t replicas_next(const struct map_desc *map, struct slice name)
{
	const struct map_region *region = map_region_named(map, name);
	return region ? region->replicas_next : 0;
}

static bool may_stage(const struct map_desc *map, struct slice name, uint32_t replicas, struct error *err)
{
	if (map->region_count == 0)
		return refuse(err, UNNAMED_TEXT);

	if (!slice_equal(map_region_name(map, region_id(name)), name))
		return refuse_named(err, "no node is in region ", name,
				    "; 'kvctl status' lists the regions, and 'kvctl node add' adds nodes");

	uint64_t total = map->replicas_staged != 0 ? map->replicas_staged : map->replicas;
	total = total - replicas_next(map, name) + replicas;
	if (total == 0)
		return refuse_named(err, "region ", name,
				    " has the only replicas; give another region replicas first");
	if (total > REPLICAS_MAX) {
		(void)!error_set(
			err, KV_REFUSED,
			"the regions would have %llu replicas in all, but the limit is %u; give another region fewer first",
			(unsigned long long)total, REPLICAS_MAX);
		return false;
	}
	return true;
}

/** Asking for the present number takes back what is staged. */
enum change_effect region_stage_replicas(struct map_draft *d, const struct change_order *o, struct error *err)
{
	if (!may_stage(&d->desc, o->region, o->replicas, err))
		return CHANGE_REFUSED;
	if (replicas_next(&d->desc, o->region) == o->replicas)
		return CHANGE_NOTHING;

	map_draft_stage_region(d, o->region, o->replicas);
	return staged_nodes_suffice(&d->desc, err) ? CHANGE_DRAFTED : CHANGE_REFUSED;
}

static bool may_remove(const struct map_node *node, const struct change_order *o, struct error *err)
{
	if (node->state == NODE_STAGED)
		return refuse_named(err, "node ", node->name,
				    " of that region is only staged; 'kvctl cluster discard' cancels that");

	if (o->kind == REGION_GONE && o->live[node->index])
		return refuse_named(
			err, "node ", node->name,
			" of that region is still up; move the data away with 'kvctl region remove', or stop the node first");

	return true;
}

/** True if that changes anything. A forced removal of a node stays one. */
static bool stage_departure(struct map_node *node, bool is_gone)
{
	const struct map_node before = *node;
	node->gone_staged |= is_gone;
	node->leave_staged = !node->gone_staged && node->state != NODE_LEAVING;
	node->keep_staged = false;
	return node->gone_staged != before.gone_staged || node->leave_staged != before.leave_staged ||
	       before.keep_staged;
}

enum change_effect region_stage_removal(struct map_draft *d, const struct change_order *o, struct error *err)
{
	if (!may_stage(&d->desc, o->region, /* replicas= */ 0, err))
		return CHANGE_REFUSED;

	bool changes = replicas_next(&d->desc, o->region) != 0;
	map_draft_stage_region(d, o->region, /* replicas= */ 0);
	for (struct map_node *node = d->nodes; node < d->nodes + d->desc.node_count; node++) {
		if (node->state == NODE_REMOVED || !slice_equal(node->region, o->region))
			continue;
		if (!may_remove(node, o, err))
			return CHANGE_REFUSED;
		changes |= stage_departure(node, o->kind == REGION_GONE);
	}

	if (!staged_majorities_stay(&d->desc, err))
		return CHANGE_REFUSED;
	return changes ? CHANGE_DRAFTED : CHANGE_NOTHING;
}
