/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/handoff/hint_map.h"

#include "replication/core/core.h"
#include "replication/handoff/hint_push.h"
#include "replication/handoff/hint_replay.h"
#include "replication/op/staleness.h"

void hints_set_map(struct node_core *core)
{
	const struct map_desc *d = &core->map->desc;
	for (uint32_t i = 0; i < d->node_count; i++) {
		node_id node = d->nodes[i].index;
		if (core->hints->targets[node])
			continue;
		hint_replay_count(core, hints_target(core, node));
	}
}

static bool owe_others(const struct node_core *core, const struct row *row, node_id but, uint32_t partition)
{
	for (uint32_t i = 0; i < row->count; i++) {
		if (row->nodes[i] != but && hints_owe_node(core, row->nodes[i], partition))
			return true;
	}
	return false;
}

static void row_changed(struct node_core *core, uint16_t partition, const struct row *old, const struct row *row)
{
	int own = row_position(row, core->self);
	if (own < 0 || !(row->old & 1u << own) || row_position(old, core->self) < 0)
		return;
	for (uint32_t i = 0; i < row->count; i++) {
		node_id node = row->nodes[i];
		if (node == core->self || row_position(old, node) >= 0)
			continue;
		/* It copies from one member, who may be the one that misses what this node has acknowledged. */
		if (!COVER_IF(owe_others(core, row, node, partition), hint_for_new_member))
			continue;
		staleness_hinted(core, node, /* since_us= */ 0);
		hints_set_dirty(core, hints_target(core, node), partition, true);
	}
}

void hints_map_changed(struct node_core *core, const struct cluster_map *before)
{
	uint32_t shards = core->config.shard_count;
	for (uint32_t p = core->config.shard; before && p < core->map->desc.partitions; p += shards) {
		struct row old = cluster_map_row(before, (uint16_t)p);
		struct row row = cluster_map_row(core->map, (uint16_t)p);
		if (old.config_epoch != row.config_epoch)
			row_changed(core, (uint16_t)p, &old, &row);
	}
}

void hints_release(struct node_core *core)
{
	hint_replay_release(core);
	for (size_t i = 0; i < NODES_MAX; i++) {
		struct hint_target *t = core->hints->targets[i];
		if (!t)
			continue;
		hint_push_release(core, t);
		call_cancel(core, &t->ask);
		call_cancel(core, &t->hand.call);
		blob_unref(t->after_key);
		free(t);
	}
}
