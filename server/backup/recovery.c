/* SPDX-License-Identifier: Apache-2.0 */
#include "server/backup/recovery.h"

#include "collection/page_key.h"
#include "replication/model/cluster_map.h"
#include "server/sys/server_limits.h"

enum { ARENA_MAX = 4 << 20 };

/** Work on one map. */
struct bench {
	const struct map_desc *from;
	struct recovery *to;
	bool stays[NODES_MAX];
	uint32_t load[NODES_MAX]; /* rows that name the node */
	struct map_node *nodes;
	node_id *rows;
	uint64_t *epochs;
};

static void *allocate(struct recovery *r, size_t count, size_t size)
{
	void *at = arena_alloc(&r->arena, count * size + 1);
	KV_ASSERT(at); /* sized for the largest map */
	return at;
}

static bool is_named(const struct map_node *node, const char *name)
{
	char text[UUID_TEXT_SIZE], number[16];
	uuid_format(&node->uuid, text);
	snprintf(number, sizeof number, "%u", node->index);
	return slice_equal(node->name, slice_str(name)) || strcmp(text, name) == 0 || strcmp(number, name) == 0;
}

static enum kv_status find_survivor(struct bench *b, const char *name, struct error *err)
{
	node_id found = NODE_NONE;
	for (uint32_t i = 0; i < b->from->node_count; i++) {
		const struct map_node *node = &b->from->nodes[i];
		if (!is_named(node, name) || node->state == NODE_REMOVED)
			continue;
		if (found != NODE_NONE)
			return error_set(
				err, KV_INVALID,
				"\"%.60s\" matches both node %u and node %u; use the identity from DATA_DIR/IDENTITY",
				name, found, i);
		found = (node_id)i;
	}
	if (found == NODE_NONE)
		return error_set(err, KV_INVALID, "\"%.60s\" is not in this node's cluster map", name);
	b->stays[found] = true;
	return KV_OK;
}

static enum kv_status find_survivors(struct bench *b, const struct uuid *self, const char *const *survivors,
				     size_t count, struct error *err)
{
	for (size_t i = 0; i < count; i++) {
		enum kv_status status = find_survivor(b, survivors[i], err);
		if (status != KV_OK)
			return status;
	}
	for (uint32_t i = 0; i < b->from->node_count; i++) {
		if (b->stays[i] && uuid_equal(&b->from->nodes[i].uuid, self))
			return KV_OK;
	}
	return error_set(err, KV_INVALID, "the node that owns this data directory is not in the list of survivors");
}

static void set_nodes(struct bench *b)
{
	struct recovery *r = b->to;
	b->nodes = allocate(r, b->from->node_count, sizeof *b->nodes);
	for (uint32_t i = 0; i < b->from->node_count; i++) {
		struct map_node *node = &b->nodes[i];
		*node = b->from->nodes[i];
		map_node_unstage(node);
		r->survivors += b->stays[i];
		if (!b->stays[i]) {
			r->removed += node->state != NODE_REMOVED;
			node->state = NODE_REMOVED;
		} else if (node->state == NODE_STAGED) {
			node->state = NODE_JOINING;
		} else if (node->state == NODE_LEAVING) {
			node->state = NODE_NORMAL;
		}
	}
	r->map.nodes = b->nodes;
}

/** Appends the nodes of ROW that stay, or those that do not, and are not there yet, until RET has MAX. */
static uint32_t append(const struct bench *b, const node_id *row, uint32_t count, bool staying, node_id *ret,
		       uint32_t size, uint32_t max)
{
	for (uint32_t i = 0; i < count && size < max; i++) {
		if (b->stays[row[i]] == staying && !row_has(ret, size, row[i]))
			ret[size++] = row[i];
	}
	return size;
}

/** The survivor outside RET that is named least. */
static node_id least_loaded(const struct bench *b, const node_id *ret, uint32_t size)
{
	node_id best = NODE_NONE;
	for (uint32_t i = 0; i < b->from->node_count; i++) {
		if (b->stays[i] && !row_has(ret, size, (node_id)i) &&
		    (best == NODE_NONE || b->load[i] < b->load[best]))
			best = (node_id)i;
	}
	return best;
}

static const struct map_move *move_of(const struct map_desc *map, uint32_t partition)
{
	for (uint32_t i = 0; i < map->move_count; i++) {
		if (map->moves[i].partition == partition)
			return &map->moves[i];
	}
	return NULL;
}

/** At most SIZE, and so few that the survivors are a majority of them. */
static uint32_t size_for_survivors(const struct recovery *r, uint32_t size)
{
	return MIN(size, 2 * r->survivors - 1);
}

/** A row for a partition that lost its majority: who has something of it, other survivors, lost nodes to keep the size. */
static void force_row(struct bench *b, const node_id *old, uint32_t old_count, const struct map_move *move,
		      node_id *ret)
{
	uint32_t replicas = size_for_survivors(b->to, old_count);
	uint32_t size = append(b, old, old_count, /* staying= */ true, ret, 0, replicas);
	if (move)
		size = append(b, move->new_row, move->new_count, /* staying= */ true, ret, size, replicas);
	b->to->lost += size == 0;
	for (node_id next; size < replicas && (next = least_loaded(b, ret, size)) != NODE_NONE;)
		ret[size++] = next;
	size = append(b, old, old_count, /* staying= */ false, ret, size, replicas);
	KV_ASSERT(size == replicas);
}

static void set_rows(struct bench *b)
{
	struct recovery *r = b->to;
	const struct map_desc *from = b->from;
	r->map.resizing = true;
	b->rows = allocate(r, map_cells(&r->map), sizeof *b->rows);
	b->epochs = allocate(r, from->partitions, sizeof *b->epochs);
	for (uint32_t p = 0; p < from->partitions; p++) {
		const node_id *old = map_row(from, p);
		const struct map_move *move = move_of(from, p);
		node_id *row = b->rows + (size_t)p * REPLICAS_MAX;
		uint32_t size = map_row_size(from, p), left = 0;
		for (uint32_t i = 0; i < REPLICAS_MAX; i++)
			row[i] = NODE_NONE;
		for (uint32_t i = 0; i < size; i++)
			left += b->stays[old[i]];
		bool keeps = left > size / 2;
		if (keeps)
			memcpy(row, old, size * sizeof *row);
		else
			force_row(b, old, size, move, row);
		r->kept += keeps;
		r->without_majority += !keeps;
		b->epochs[p] = keeps && !move ? from->config_epochs[p] : r->map.epoch;
		for (uint32_t i = 0; i < size_for_survivors(r, size); i++)
			b->load[row[i]]++;
	}
	r->map.rows = b->rows;
	r->map.config_epochs = b->epochs;
	cluster_map_narrow(&r->map, b->rows);
}

static void set_voters(struct bench *b)
{
	struct map_desc *map = &b->to->map;
	uint32_t wanted = b->to->survivors >= 5 ? 5 : b->to->survivors >= 3 ? 3 : 1;
	map->voter_count = 0;
	for (uint32_t i = 0; i < map->node_count && map->voter_count < wanted; i++) {
		if (b->stays[i])
			map->voters[map->voter_count++] = (node_id)i;
	}
}

enum kv_status recovery_make(const struct map_desc *map, const struct uuid *self, const char *const *survivors,
			     size_t count, struct recovery *ret, struct error *err)
{
	*ret = (struct recovery){.map = *map, .arena = ARENA_INIT(ARENA_MAX)};
	struct bench b = {.from = map, .to = ret};
	enum kv_status status = find_survivors(&b, self, survivors, count, err);
	if (status != KV_OK)
		return status;
	set_nodes(&b);
	ret->map.replicas = size_for_survivors(ret, map->replicas);
	ret->map.replicas_staged = 0;
	ret->map.epoch = map->epoch + RECOVERY_EPOCHS;
	ret->map.moves = NULL;
	ret->map.move_count = 0;
	ret->map.token_count = 0;
	set_rows(&b);
	set_voters(&b);
	/* The sweeper would take a live collection whose anchor is lost for a deleted one. Without a catalog there is none. */
	if (ret->without_majority > 0 && map->catalog_version > 0 && map->feature_level >= FEATURE_PAGE_REPAIR)
		ret->map.settings.keep_pages = SWITCH_ON;
	return cluster_map_check(&ret->map, err);
}

void recovery_release(struct recovery *r)
{
	arena_release(&r->arena);
	*r = (struct recovery){0};
}
