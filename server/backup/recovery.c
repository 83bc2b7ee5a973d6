/* SPDX-License-Identifier: Apache-2.0 */
#include "server/backup/recovery.h"

#include "collection/page_key.h"
#include "proto/region.h"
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

static uint32_t survivors_in(const struct bench *b, struct slice region)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < b->from->node_count; i++)
		count += b->stays[i] && slice_equal(b->from->nodes[i].region, region);
	return count;
}

/** At most SIZE, and so few that the survivors are a majority of them. */
static uint32_t size_for_survivors(const struct recovery *r, uint32_t size)
{
	return MIN(size, 2 * r->survivors - 1);
}

/** The region whose survivors hold the most copies. */
static struct slice fullest_region(const struct bench *b)
{
	const struct map_desc *from = b->from;
	uint32_t copies[NODES_MAX] = {0};
	for (size_t i = 0; i < map_cells(from); i++) {
		if (from->rows[i] != NODE_NONE)
			copies[from->rows[i]]++;
	}

	struct slice best = slice_of(NULL, 0);
	uint32_t most = 0;
	for (uint32_t i = 0; i < from->node_count; i++) {
		uint32_t sum = 0;
		for (uint32_t k = 0; k < from->node_count; k++)
			sum += b->stays[k] && slice_equal(from->nodes[k].region, from->nodes[i].region) ? copies[k]
													: 0;
		if (b->stays[i] && (best.size == 0 || sum > most)) {
			best = from->nodes[i].region;
			most = sum;
		}
	}
	return best;
}

static void add_region(struct bench *b, struct slice name, uint32_t wanted)
{
	struct map_desc *map = &b->to->map;
	uint32_t replicas = MIN(wanted, survivors_in(b, name));
	if (replicas == 0)
		return;

	map->regions[map->region_count++] =
		(struct map_region){.name = name, .replicas = replicas, .replicas_next = replicas};
	map->replicas += replicas;
}

/** A region gets no more replicas than it has survivors, because one that lacks nodes would stop the moves of all regions. */
static void set_replicas(struct bench *b)
{
	const struct map_desc *from = b->from;
	struct map_desc *map = &b->to->map;
	map->replicas_staged = 0;
	if (from->region_count == 0) {
		map->replicas = size_for_survivors(b->to, from->replicas);
		return;
	}

	map->replicas = map->region_count = 0;
	memset(map->regions, 0, sizeof map->regions);
	for (uint32_t i = 0; i < from->region_count; i++)
		add_region(b, from->regions[i].name, from->regions[i].replicas);

	/* Only regions that were being removed or added are left. */
	if (map->region_count == 0)
		add_region(b, fullest_region(b), REPLICAS_DEFAULT);
	KV_ASSERT(map->replicas > 0);
}

/** A replica set that is being rebuilt. */
struct new_row {
	node_id *nodes;
	uint32_t size;
};

/** Appends the nodes of ROW in REGION that stay, or those that do not, and are not there yet, until RET has MAX. */
static void append(const struct bench *b, const node_id *row, uint32_t count, struct slice region, bool staying,
		   struct new_row *ret, uint32_t max)
{
	for (uint32_t i = 0; i < count && ret->size < max; i++) {
		bool fits = b->stays[row[i]] == staying && slice_equal(b->from->nodes[row[i]].region, region);
		if (fits && !row_has(ret->nodes, ret->size, row[i]))
			ret->nodes[ret->size++] = row[i];
	}
}

/** The survivor of REGION outside ROW that is named least. */
static node_id least_loaded(const struct bench *b, struct slice region, const struct new_row *row)
{
	node_id best = NODE_NONE;
	for (uint32_t i = 0; i < b->from->node_count; i++) {
		bool fits = b->stays[i] && slice_equal(b->from->nodes[i].region, region);
		if (fits && !row_has(row->nodes, row->size, (node_id)i) &&
		    (best == NODE_NONE || b->load[i] < b->load[best]))
			best = (node_id)i;
	}
	return best;
}

/** The positions of the survivors in ROW. */
static uint32_t staying_among(const struct bench *b, const node_id *row, uint32_t count)
{
	uint32_t staying = 0;
	for (uint32_t i = 0; i < count; i++)
		staying |= b->stays[row[i]] ? 1u << i : 0;
	return staying;
}

static const struct map_move *move_of(const struct map_desc *map, uint32_t partition)
{
	for (uint32_t i = 0; i < map->move_count; i++) {
		if (map->moves[i].partition == partition)
			return &map->moves[i];
	}
	return NULL;
}

/** Appends COUNT nodes of REGION: who has something of the partition, other survivors, lost nodes to keep the size. */
static void force_part(const struct bench *b, uint32_t partition, struct slice region, uint32_t count,
		       struct new_row *ret)
{
	const node_id *old = map_row(b->from, partition);
	const struct map_move *move = move_of(b->from, partition);
	uint32_t old_count = map_row_size(b->from, partition), max = ret->size + count;
	KV_ASSERT(max <= REPLICAS_MAX);

	append(b, old, old_count, region, /* staying= */ true, ret, max);
	if (move)
		append(b, move->new_row, move->new_count, region, /* staying= */ true, ret, max);
	for (node_id next; ret->size < max && (next = least_loaded(b, region, ret)) != NODE_NONE;)
		ret->nodes[ret->size++] = next;
	append(b, old, old_count, region, /* staying= */ false, ret, max);
	KV_ASSERT(ret->size == max);
}

/** A row for a partition that lost its majority. */
static void force_row(const struct bench *b, uint32_t partition, struct new_row *ret)
{
	const struct map_desc *from = b->from, *to = &b->to->map;
	const node_id *old = map_row(from, partition);
	uint32_t old_count = map_row_size(from, partition);
	if (from->region_count == 0) {
		force_part(b, partition, slice_of(NULL, 0), size_for_survivors(b->to, old_count), ret);
		return;
	}

	/* No full copy is left, so the row is the one that the regions want. */
	if (staying_among(b, old, old_count) == 0) {
		for (uint32_t i = 0; i < to->region_count; i++)
			force_part(b, partition, to->regions[i].name, to->regions[i].replicas, ret);
		return;
	}

	/* Only regions that have a copy are in the row. Any other gets it by a move, and serves no empty local reads meanwhile. */
	for (uint32_t left = staying_among(b, old, old_count); left != 0;) {
		node_id node = old[__builtin_ctz(left)];
		struct slice region = from->nodes[node].region;
		uint32_t mates = map_region_mates(from, old, old_count, node);
		force_part(b, partition, region, MIN((uint32_t)__builtin_popcount(mates), survivors_in(b, region)),
			   ret);
		left &= ~mates;
	}
}

/** Leaves out one lost node, so that the survivors are the only majority. That meets every majority of the old row. */
static void tip_row(const struct bench *b, const node_id *old, uint32_t old_count, struct new_row *ret)
{
	uint32_t left_out = (uint32_t)__builtin_ctz(~staying_among(b, old, old_count));
	KV_ASSERT(left_out < old_count);
	for (uint32_t i = 0; i < old_count; i++) {
		if (i != left_out)
			ret->nodes[ret->size++] = old[i];
	}
}

static bool has_any_copy(const struct bench *b, uint32_t partition, const struct map_move *move)
{
	if (staying_among(b, map_row(b->from, partition), map_row_size(b->from, partition)) != 0)
		return true;
	return move && staying_among(b, move->new_row, move->new_count) != 0;
}

/** Fills ROW, which has room for REPLICAS_MAX nodes, and the partition's epoch. */
static void set_row(struct bench *b, uint32_t partition, node_id *row)
{
	struct recovery *r = b->to;
	const node_id *old = map_row(b->from, partition);
	const struct map_move *move = move_of(b->from, partition);
	uint32_t size = map_row_size(b->from, partition);
	uint32_t left = (uint32_t)__builtin_popcount(staying_among(b, old, size));
	struct new_row made = {.nodes = row};
	for (uint32_t i = 0; i < REPLICAS_MAX; i++)
		row[i] = NODE_NONE;
	b->epochs[partition] = r->map.epoch;

	if (2 * left > size) {
		memcpy(row, old, size * sizeof *row);
		r->kept++;
		if (!move)
			b->epochs[partition] = b->from->config_epochs[partition];
	} else if (2 * left == size) {
		tip_row(b, old, size, &made);
		/* The lost half may have ended the move, and then had a quorum of the new set to itself. */
		if (move)
			r->without_majority++;
		else
			r->halved++;
	} else {
		force_row(b, partition, &made);
		r->without_majority++;
		r->lost += !has_any_copy(b, partition, move);
	}

	for (uint32_t i = 0; i < size_for_survivors(r, size) && row[i] != NODE_NONE; i++)
		b->load[row[i]]++;
}

static void set_rows(struct bench *b)
{
	struct recovery *r = b->to;
	r->map.resizing = true;
	b->rows = allocate(r, map_cells(&r->map), sizeof *b->rows);
	b->epochs = allocate(r, r->map.partitions, sizeof *b->epochs);
	for (uint32_t p = 0; p < r->map.partitions; p++)
		set_row(b, p, b->rows + (size_t)p * REPLICAS_MAX);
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
	set_replicas(&b);
	ret->map.epoch = map->epoch + RECOVERY_EPOCHS;
	ret->map.moves = NULL;
	ret->map.move_count = 0;
	ret->map.token_count = 0;
	set_rows(&b);
	set_voters(&b);
	/* The sweeper would take a live collection whose anchor is lost for a deleted one. Without a catalog there is none. */
	if (ret->without_majority > 0 && map->catalog_version > 0)
		ret->map.settings.keep_pages = SWITCH_ON;
	return cluster_map_check(&ret->map, err);
}

uint32_t recovery_local_losses(const struct map_desc *before, const struct recovery *r, struct slice region)
{
	uint32_t losses = 0;
	for (uint32_t p = 0; p < before->partitions; p++) {
		uint32_t held = 0, left = 0;
		for (uint32_t i = 0; i < map_row_size(before, p); i++) {
			const struct map_node *node = &r->map.nodes[map_row(before, p)[i]];
			bool is_local = slice_equal(node->region, region);
			held += is_local;
			left += is_local && node->state != NODE_REMOVED;
		}
		losses += 2 * left < held;
	}
	return losses;
}

void recovery_release(struct recovery *r)
{
	arena_release(&r->arena);
	*r = (struct recovery){0};
}
