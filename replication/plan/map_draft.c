/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/plan/map_draft.h"

#include "base/cover.h"
#include "proto/region.h"
#include "replication/model/cluster_map.h"
#include "replication/model/tenure.h"

enum { MAP_DRAFT_SIZE_MAX = 8 << 20 };

static void *draft_alloc(struct map_draft *d, size_t size)
{
	void *p = arena_alloc(&d->arena, size);
	KV_ASSERT(p);
	return p;
}

static void *draft_copy(struct map_draft *d, const void *data, size_t size, size_t room)
{
	KV_ASSERT(size <= room);
	void *p = draft_alloc(d, room);
	if (size > 0)
		memcpy(p, data, size);
	return p;
}

static struct slice draft_text(struct map_draft *d, struct slice text)
{
	struct slice copy = arena_copy(&d->arena, text);
	KV_ASSERT(copy.size == text.size);
	return copy;
}

static void copy_texts(struct map_draft *d, struct map_node *node)
{
	node->name = draft_text(d, node->name);
	node->peer_address = draft_text(d, node->peer_address);
	node->client_address = draft_text(d, node->client_address);
	node->region = draft_text(d, node->region);
	node->zone = draft_text(d, node->zone);
	node->zone_next = draft_text(d, node->zone_next);
}

static void index_moves(struct map_draft *d)
{
	memset(d->move_of, 0, d->desc.partitions * sizeof d->move_of[0]);
	for (uint32_t i = 0; i < d->desc.move_count; i++)
		d->move_of[d->moves[i].partition] = (uint16_t)(i + 1);
}

void map_draft_init(struct map_draft *d, const struct map_desc *from)
{
	*d = (struct map_draft){.desc = *from, .arena = ARENA_INIT(MAP_DRAFT_SIZE_MAX)};
	d->desc.epoch = from->epoch + 1;
	d->desc.name = draft_text(d, from->name);
	d->desc.catalog_change = draft_text(d, from->catalog_change);
	for (uint32_t i = 0; i < from->region_count; i++)
		d->desc.regions[i].name = draft_text(d, from->regions[i].name);
	d->nodes =
		draft_copy(d, from->nodes, from->node_count * sizeof d->nodes[0], NODES_MAX * sizeof d->nodes[0]);
	for (struct map_node *node = d->nodes; node < d->nodes + from->node_count; node++) {
		copy_texts(d, node);
		if (node->state == NODE_REMOVED && node->removed_epoch == 0)
			node->removed_epoch = from->epoch;
	}
	d->rows = draft_copy(d, from->rows, map_cells(from) * sizeof d->rows[0],
			     (size_t)from->partitions * REPLICAS_MAX * sizeof d->rows[0]);
	d->epochs = draft_copy(d, from->config_epochs, from->partitions * sizeof d->epochs[0],
			       from->partitions * sizeof d->epochs[0]);
	d->moves = draft_copy(d, from->moves, from->move_count * sizeof d->moves[0],
			      from->partitions * sizeof d->moves[0]);
	d->move_of = draft_alloc(d, from->partitions * sizeof d->move_of[0]);
	d->desc.nodes = d->nodes;
	d->desc.rows = d->rows;
	d->desc.config_epochs = d->epochs;
	d->desc.moves = d->moves;
	index_moves(d);
}

void map_draft_release(struct map_draft *d)
{
	arena_release(&d->arena);
	*d = (struct map_draft){0};
}

void map_draft_add(struct map_draft *d, const struct map_node *node)
{
	KV_ASSERT(node->index <= d->desc.node_count && tenure_is_open(&d->desc, node->index));
	bool succeeds = COVER_IF(node->index < d->desc.node_count, index_reused);
	uint32_t tenure = succeeds ? tenure_newest(&d->desc) + 1 : 0;
	struct map_node *at = &d->nodes[node->index];
	d->desc.node_count += !succeeds;
	*at = *node;
	at->tenure = tenure;
	at->removed_epoch = 0;
	copy_texts(d, at);
}

void map_draft_address(struct map_draft *d, node_id node, struct slice peer, struct slice client)
{
	KV_ASSERT(node < d->desc.node_count);
	d->nodes[node].peer_address = draft_text(d, peer);
	d->nodes[node].client_address = draft_text(d, client);
}

void map_draft_stage_zone(struct map_draft *d, node_id node, struct slice zone)
{
	KV_ASSERT(node < d->desc.node_count);
	d->nodes[node].zone_staged = true;
	d->nodes[node].zone_next = draft_text(d, zone);
}

void map_draft_name_region(struct map_draft *d, struct slice name)
{
	KV_ASSERT(d->desc.region_count == 0 && d->desc.replicas_staged == 0);
	name = draft_text(d, name);
	d->desc.region_count = 1;
	d->desc.regions[0] =
		(struct map_region){.name = name, .replicas = d->desc.replicas, .replicas_next = d->desc.replicas};
	for (uint32_t i = 0; i < d->desc.node_count; i++)
		d->nodes[i].region = name;
}

/** Drops the regions that neither have replicas nor get any, and derives the staged replication factor from the others. */
static void sum_up_regions(struct map_desc *map)
{
	uint32_t kept = 0, replicas_next = 0;
	bool is_staged = false;
	for (uint32_t i = 0; i < map->region_count; i++) {
		const struct map_region region = map->regions[i];
		if (region.replicas == 0 && region.replicas_next == 0)
			continue;
		map->regions[kept++] = region;
		replicas_next += region.replicas_next;
		is_staged |= region.replicas != region.replicas_next;
	}
	map->region_count = kept;
	map->replicas_staged = is_staged ? replicas_next : 0;
}

void map_draft_stage_region(struct map_draft *d, struct slice name, uint32_t replicas)
{
	struct map_desc *map = &d->desc;
	const struct map_region *known = map_region_named(map, name);
	KV_ASSERT(map->region_count > 0 && (known || map->region_count < REGIONS_MAX));
	if (known)
		map->regions[known - map->regions].replicas_next = replicas;
	else
		map->regions[map->region_count++] =
			(struct map_region){.name = draft_text(d, name), .replicas_next = replicas};
	sum_up_regions(map);
}

void map_draft_unstage_replicas(struct map_draft *d)
{
	for (uint32_t i = 0; i < d->desc.region_count; i++)
		d->desc.regions[i].replicas_next = d->desc.regions[i].replicas;
	sum_up_regions(&d->desc);
}

const struct map_move *map_draft_move_of(const struct map_draft *d, uint32_t partition)
{
	KV_ASSERT(partition < d->desc.partitions);
	uint16_t number = d->move_of[partition];
	return number ? &d->moves[number - 1] : NULL;
}

void map_draft_move(struct map_draft *d, uint32_t partition, const node_id *new_row, const struct uuid *session)
{
	uint32_t replicas = d->desc.replicas;
	KV_ASSERT(!map_draft_move_of(d, partition));
	KV_ASSERT(!uuid_is_zero(session));
	struct map_move *move = &d->moves[d->desc.move_count++];
	*move = (struct map_move){.partition = (uint16_t)partition,
				  .old_count = (uint16_t)map_row_size(&d->desc, partition),
				  .new_count = (uint16_t)replicas,
				  .session = *session};
	memcpy(move->old_row, map_row(&d->desc, partition), move->old_count * sizeof move->old_row[0]);
	memcpy(move->new_row, new_row, replicas * sizeof move->new_row[0]);
	d->move_of[partition] = (uint16_t)d->desc.move_count;
	d->epochs[partition] = d->desc.epoch;
}

void map_draft_end(struct map_draft *d, uint32_t partition, bool arrived)
{
	uint32_t number = d->move_of[partition];
	KV_ASSERT(number > 0);
	const struct map_move *move = &d->moves[number - 1];
	uint32_t width = map_width(&d->desc);
	KV_ASSERT(move->new_count == d->desc.replicas);
	for (uint32_t i = 0; arrived && i < width; i++)
		d->rows[(size_t)partition * width + i] = i < move->new_count ? move->new_row[i] : NODE_NONE;
	cluster_map_narrow(&d->desc, d->rows);
	d->epochs[partition] = d->desc.epoch;
	uint32_t behind = d->desc.move_count - number;
	memmove(&d->moves[number - 1], &d->moves[number], behind * sizeof d->moves[0]);
	d->desc.move_count--;
	index_moves(d);
}

/** Whoever is staged to take NODE's place takes it. */
static void retire(struct map_draft *d, node_id node)
{
	KV_ASSERT(node < d->desc.node_count);
	d->nodes[node].state = NODE_REMOVED;
	map_node_unstage(&d->nodes[node]);
}

/** Moves that would take something from the node end where they began. What it has given away already the next plan gives it back. */
static void stay(struct map_draft *d, struct map_node *node)
{
	for (uint32_t i = d->desc.move_count; i-- > 0;) {
		const struct map_move *move = &d->moves[i];
		if (row_has(move->old_row, move->old_count, node->index) &&
		    !row_has(move->new_row, move->new_count, node->index)) {
			COVER(move_turned_round);
			map_draft_end(d, move->partition, /* arrived= */ false);
		}
	}
	node->keep_staged = false;
	node->state = row_has(d->rows, (uint32_t)map_cells(&d->desc), node->index) ? NODE_NORMAL : NODE_JOINING;
}

/** Moves under way lead to sets of the size before, so they end where they began. Rows keep their size until they move. */
static void commit_replicas(struct map_draft *d)
{
	while (d->desc.move_count > 0)
		map_draft_end(d, d->moves[d->desc.move_count - 1].partition, /* arrived= */ false);
	cluster_map_widen(&d->desc, d->rows);
	d->desc.replicas = d->desc.replicas_staged;
	for (uint32_t i = 0; i < d->desc.region_count; i++)
		d->desc.regions[i].replicas = d->desc.regions[i].replicas_next;
	sum_up_regions(&d->desc);
	cluster_map_narrow(&d->desc, d->rows);
}

static void commit_placement(struct map_node *node)
{
	if (node->weight_staged != 0)
		node->weight = node->weight_staged;
	if (node->zone_staged)
		node->zone = node->zone_next;
	node->weight_staged = 0;
	node->zone_staged = false;
	node->zone_next = (struct slice){0};
}

uint32_t map_draft_commit(struct map_draft *d)
{
	uint32_t changed = 0;
	if (d->desc.replicas_staged != 0)
		commit_replicas(d);
	for (uint32_t i = 0; i < d->desc.node_count; i++) {
		struct map_node *node = &d->nodes[i];
		commit_placement(node);
		if (node->state == NODE_STAGED) {
			if (node->replaces != NODE_NONE && node->replaces < d->desc.node_count)
				retire(d, node->replaces);
			node->replaces = 0;
			node->state = NODE_JOINING;
			changed++;
		} else if (node->gone_staged) {
			retire(d, node->index);
			changed++;
		} else if (node->leave_staged) {
			node->leave_staged = false;
			node->state = NODE_LEAVING;
			changed++;
		} else if (node->keep_staged) {
			stay(d, node);
			changed++;
		}
	}
	return changed;
}
