/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/route.h"

#include "proto/region.h"

void route_release(struct route *r)
{
	reply_unref(r->source);
	*r = (struct route){0};
}

bool route_adopt(struct route *r, struct reply *source)
{
	const struct map_desc *map = source->msg.map.map;
	KV_ASSERT(map);
	if (map->epoch <= route_epoch(r))
		return false;
	if (r->map && !uuid_equal(&r->map->cluster, &map->cluster))
		return false;
	reply_unref(r->source);
	r->source = reply_ref(source);
	r->map = map;
	memset(r->links, 0, sizeof r->links);
	return true;
}

static void row_add(node_id ret_row[ROW_MAX], uint32_t *count, node_id node)
{
	for (uint32_t i = 0; i < *count; i++) {
		if (ret_row[i] == node)
			return;
	}
	if (node != NODE_NONE && *count < ROW_MAX)
		ret_row[(*count)++] = node;
}

uint32_t route_row(const struct map_desc *map, uint16_t partition, node_id ret_row[ROW_MAX])
{
	KV_ASSERT(partition < map->partitions);
	uint32_t count = 0;
	for (uint32_t i = 0; i < map_row_size(map, partition); i++)
		row_add(ret_row, &count, map_row(map, partition)[i]);
	for (uint32_t i = 0; i < map->move_count; i++) {
		const struct map_move *move = &map->moves[i];
		if (move->partition != partition)
			continue;
		for (uint16_t n = 0; n < move->new_count; n++)
			row_add(ret_row, &count, move->new_row[n]);
	}
	return count;
}

/** Moves the nodes whose positions are in PREFERRED, one bit each, to the front. */
void route_prefer(node_id *row, uint32_t count, uint32_t preferred)
{
	KV_ASSERT(count <= ROW_MAX);
	node_id others[ROW_MAX];
	uint32_t front_count = 0, other_count = 0;
	for (uint32_t i = 0; i < count; i++) {
		if (preferred & 1u << i)
			row[front_count++] = row[i];
		else
			others[other_count++] = row[i];
	}
	memcpy(row + front_count, others, other_count * sizeof row[0]);
}

void route_prefer_zone(const struct map_desc *map, const char *zone, node_id *row, uint32_t count)
{
	if (!zone || zone[0] == '\0')
		return;

	uint32_t preferred = 0;
	for (uint32_t i = 0; i < count; i++) {
		if (row[i] < map->node_count && slice_equal(map->nodes[row[i]].zone, slice_str(zone)))
			preferred |= 1u << i;
	}
	route_prefer(row, count, preferred);
}

void route_prefer_region(const struct map_desc *map, uint32_t region, node_id *row, uint32_t count)
{
	uint32_t preferred = 0;
	for (uint32_t i = 0; i < count; i++) {
		if (row[i] < map->node_count && region_id(map->nodes[row[i]].region) == region)
			preferred |= 1u << i;
	}
	route_prefer(row, count, preferred);
}

uint32_t route_find_node(const struct map_desc *map, const char *text, node_id *ret)
{
	struct uuid identity;
	bool is_identity = uuid_parse(text, &identity);
	uint32_t count = 0;
	for (int staged = 0; staged <= 1 && count == 0; staged++) {
		for (const struct map_node *node = map->nodes; node < map->nodes + map->node_count; node++) {
			bool matches = slice_equal(node->name, slice_str(text)) ||
				       (is_identity && uuid_equal(&node->uuid, &identity));
			if (!matches || node->state == NODE_REMOVED || (node->state == NODE_STAGED) != staged)
				continue;
			*ret = node->index;
			count++;
		}
	}
	return count;
}
