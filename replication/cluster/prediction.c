/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/cluster/prediction.h"
#include "proto/region.h"

#include <stdarg.h>

#include "replication/cluster/driver.h"
#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/peers/detector.h"
#include "replication/peers/reply_clock.h"
#include "replication/plan/membership_rules.h"
#include "replication/plan/voters.h"
#include "replication/tree/tree.h"

/* What a move costs beside its bytes: two maps, opening, comparing. Judged, not measured. */
enum { MOVE_OVERHEAD_MS = 300 };
enum { SHARD_RATE = 50 << 20 }; /* bytes a second that an idle shard is assumed to store */

enum { KEY_US = 10 }; /* of a shard, to store a key, or to send and remove it; measured */

/** A plan being drawn up. */
struct draft_plan {
	struct map_draft draft; /* the map with all that is staged begun */
	node_id *rows;          /* planned */
	struct msg_plan *plan;
	struct plan_node *nodes;
	uint64_t partition_bytes;    /* average of one replica; 0 not known */
	uint64_t partition_keys;     /* the same */
	uint32_t awaited[NODES_MAX]; /* moves that wait for the node */
	char text[MESSAGE_SIZE_MAX];
	size_t text_size;
};

static void PRINTF_LIKE(2, 3) mind(struct draft_plan *d, const char *format, ...)
{
	va_list args;
	size_t room = sizeof d->text - d->text_size;
	if (d->text_size > 0 && room > 3) {
		memcpy(d->text + d->text_size, "; ", 2);
		d->text_size += 2;
		room -= 2;
	}
	va_start(args, format);
	int size = vsnprintf(d->text + d->text_size, room, format, args);
	va_end(args);
	if (size > 0)
		d->text_size += MIN((size_t)size, room - 1);
}

/** What this core holds of its own partitions, taken for all. */
static void measure_partitions(struct draft_plan *d, const struct node_core *core)
{
	uint64_t key_sum = 0, sum = 0, count = 0;
	for (uint32_t p = 0; p < core->map->desc.partitions; p++) {
		uint64_t keys, bytes;
		struct row row = cluster_map_row(core->map, (uint16_t)p);
		bool ours =
			p % core->config.shard_count == core->config.shard && row_position(&row, core->self) >= 0;
		if (!ours || !tree_totals(core, (uint16_t)p, &keys, &bytes, NULL))
			continue;
		key_sum += keys;
		sum += bytes;
		count++;
	}
	d->partition_keys = count > 0 ? key_sum / count : 0;
	d->partition_bytes = count > 0 ? sum / count : 0;
}

static void count_move(struct draft_plan *d, uint32_t partition)
{
	const struct map_desc *map = &d->draft.desc;
	const node_id *from = map_row(map, partition), *to = d->rows + (size_t)partition * map->replicas;
	uint32_t from_count = map_row_size(map, partition), joining = 0, leaving = 0;
	for (uint32_t i = 0; i < map->replicas; i++) {
		d->nodes[to[i]].after++;
		d->awaited[to[i]] += rows_await(map, from, from_count, to, map->replicas, to[i]);
		if (row_has(from, from_count, to[i]))
			continue;
		d->nodes[to[i]].moves_in++;
		d->nodes[to[i]].bytes_in += d->partition_bytes;
		joining++;
	}
	for (uint32_t i = 0; i < from_count; i++) {
		d->nodes[from[i]].before++;
		if (row_has(to, map->replicas, from[i]))
			continue;
		d->nodes[from[i]].moves_out++;
		/* What a dead node had is copied from others, and what only shrinks is not copied. */
		if (leaving++ < joining && map->nodes[from[i]].state != NODE_REMOVED)
			d->nodes[from[i]].bytes_out += d->partition_bytes;
	}
	d->plan->moves += joining + leaving > 0;
	d->plan->bytes += joining * d->partition_bytes;
}

/** The busiest sender or receiver decides: so many partitions at a time, and RATE bytes a second on each of its SHARDS. */
static uint64_t estimate_ms(const struct draft_plan *d, uint64_t rate, uint32_t shards)
{
	uint64_t longest = 0, at_once = driver_moves_max(&d->draft.desc);
	for (uint32_t i = 0; i < d->draft.desc.node_count; i++) {
		uint32_t most = MAX(d->awaited[i], d->nodes[i].moves_out);
		uint64_t turns = (most + at_once - 1) / at_once;
		uint64_t bytes = MAX(d->nodes[i].bytes_in, d->nodes[i].bytes_out);
		uint64_t keys = bytes / MAX(d->partition_bytes, (uint64_t)1) * d->partition_keys;
		longest = MAX(longest, turns * MOVE_OVERHEAD_MS +
					       (bytes * 1000 / rate + keys * KEY_US / USEC_PER_MSEC) / shards);
	}
	return longest;
}

/** An acknowledged strong write is on a majority of its replicas; those that are given up, or down, may have been among them. */
static void count_spare(struct draft_plan *d, const struct node_core *core)
{
	const struct map_desc *map = &d->draft.desc;
	uint32_t spare = (map->replicas - 1) / 2;
	bool exhausted = false;
	for (uint32_t p = 0; p < map->partitions; p++) {
		const node_id *row = map_row(map, p);
		uint32_t size = map_row_size(map, p), dead = 0;
		for (uint32_t i = 0; i < size; i++)
			dead += map->nodes[row[i]].state == NODE_REMOVED ||
				detector_state(core, row[i]) == PEER_DOWN;
		uint32_t tolerated = (size - 1) / 2;
		spare = MIN(spare, tolerated - MIN(dead, tolerated));
		exhausted |= dead > 0 && size > 1 && dead >= tolerated;
	}
	d->plan->survives = spare;
	if (exhausted)
		mind(d, "some partitions are under-replicated because nodes are down or were removed by force: "
			"until those replicas are back or rebuilt, losing another node may lose acknowledged "
			"writes");
}

static bool is_usable(const struct map_node *node)
{
	return node->state == NODE_NORMAL || node->state == NODE_JOINING;
}

/** Zones in use in REGION; the least and the greatest sum of weights in one. */
static uint32_t measure_zones(const struct map_desc *map, struct slice region, uint32_t *ret_least,
			      uint32_t *ret_most)
{
	uint32_t zones = 0;
	*ret_least = UINT32_MAX;
	*ret_most = 0;
	for (uint32_t i = 0; i < map->node_count; i++) {
		uint32_t weight = 0;
		bool first = is_usable(&map->nodes[i]) && slice_equal(map->nodes[i].region, region);
		for (uint32_t j = 0; j < map->node_count && first; j++) {
			bool same =
				is_usable(&map->nodes[j]) && map_nodes_share_zone(&map->nodes[i], &map->nodes[j]);
			first = !same || j >= i;
			weight += same ? MAX(map->nodes[j].weight, 1u) : 0;
		}
		if (!first)
			continue;
		zones++;
		*ret_least = MIN(*ret_least, weight);
		*ret_most = MAX(*ret_most, weight);
	}
	return zones;
}

/** Returns how many zones REGION has. Its name is empty in a cluster without regions. */
static uint32_t mind_zones_of(struct draft_plan *d, struct slice region, uint32_t replicas)
{
	char where[NAME_SIZE_MAX + sizeof "region : "] = "";
	if (region.size > 0)
		snprintf(where, sizeof where, "region %.*s: ", (int)region.size, (const char *)region.data);

	uint32_t least, most;
	uint32_t zones = measure_zones(&d->draft.desc, region, &least, &most);
	if (zones > 1 && zones < replicas)
		mind(d, "%sfewer zones (%u) than replicas (%u): some zones hold more than one replica of a key",
		     where, zones, replicas);
	if (zones > 1 && zones <= replicas && most > least)
		mind(d,
		     "%szones are uneven: each zone holds a replica of every key, so nodes in small zones hold "
		     "more than their share",
		     where);
	return zones;
}

/** Among the nodes that can hold partitions. */
static bool is_first_of_region(const struct map_desc *map, const struct map_node *node)
{
	for (const struct map_node *other = map->nodes; other < node; other++) {
		if (is_usable(other) && slice_equal(other->region, node->region))
			return false;
	}
	return is_usable(node);
}

static void mind_regions(struct draft_plan *d)
{
	const struct map_desc *map = &d->draft.desc;
	for (const struct map_region *region = map->regions; region < map->regions + map->region_count; region++) {
		(void)mind_zones_of(d, region->name, region->replicas);
		if (map->region_count > 1 && 2 * region->replicas >= map->replicas)
			mind(d, "strong requests need region %.*s, which has %u of the %u replicas",
			     (int)region->name.size, (const char *)region->name.data, region->replicas,
			     map->replicas);
	}

	for (const struct map_node *node = map->nodes; node < map->nodes + map->node_count; node++) {
		if (is_first_of_region(map, node) && !map_region_named(map, node->region))
			mind(d,
			     "region %.*s has no replicas: its nodes hold nothing until 'kvctl region replicas' gives it some",
			     (int)node->region.size, (const char *)node->region.data);
	}
}

static void mind_zones(struct draft_plan *d)
{
	uint32_t replicas = d->draft.desc.replicas;
	uint32_t zones = mind_zones_of(d, slice_of(NULL, 0), replicas);
	node_id voters[VOTERS_MAX];
	uint32_t count = voters_choose(&d->draft.desc, NULL, voters);
	const struct slice *zone = voters_dominant_zone(&d->draft.desc, voters, count);
	if (zones > 1 && replicas > 1 && zone)
		mind(d,
		     "zone \"%.*s\" will have most of the map's voters: without it, nodes, buckets and users cannot be changed",
		     (int)zone->size, (const char *)zone->data);
}

static void mind_nodes(struct draft_plan *d, const struct node_core *core)
{
	const struct map_desc *map = &d->draft.desc;
	uint32_t usable = 0;
	for (uint32_t i = 0; i < map->node_count; i++) {
		const struct map_node *node = &map->nodes[i];
		enum peer_state state = detector_state(core, node->index);
		bool here = state == PEER_UP || state == PEER_SELF;
		usable += is_usable(node);
		if (is_usable(node) && !here)
			mind(d, "node %.*s is not responding: moves to it wait until it is back",
			     (int)node->name.size, (const char *)node->name.data);
		/* It was down when it was staged. */
		if (node->state == NODE_REMOVED && core->map->desc.nodes[i].state != NODE_REMOVED && here)
			mind(d,
			     "node %.*s is up again: forced removal loses the writes that it has not replicated yet; "
			     "'kvctl cluster discard' keeps it",
			     (int)node->name.size, (const char *)node->name.data);
		if (node->state == NODE_LEAVING && !here)
			mind(d,
			     "node %.*s is not responding: it leaves only when it is back, or when it is removed by "
			     "force",
			     (int)node->name.size, (const char *)node->name.data);
	}
	if (usable == map->replicas)
		mind(d, "the node count equals the replication factor: every node holds every key, and none can "
			"take over for another");
	if (map->paused)
		mind(d, "moves are paused: none starts until 'kvctl cluster resume'");
}

/** What NODE would hold, in thousandths of its share of its region's copies. */
static uint64_t part_of_share(const struct draft_plan *d, const struct map_node *node)
{
	const struct map_desc *map = &d->draft.desc;
	const struct map_region *region = map_region_named(map, node->region);
	uint64_t weights = 0, cells = (uint64_t)map->partitions * (region ? region->replicas : map->replicas);
	for (const struct map_node *other = map->nodes; other < map->nodes + map->node_count; other++)
		weights +=
			is_usable(other) && slice_equal(other->region, node->region) ? MAX(other->weight, 1u) : 0;

	uint64_t share = cells * MAX(node->weight, 1u);
	return share > 0 ? (uint64_t)d->nodes[node->index].after * weights * 1000 / share : 0;
}

static void mind_balance(struct draft_plan *d)
{
	const struct map_desc *map = &d->draft.desc;
	uint64_t worst = 0;
	node_id fullest = NODE_NONE;
	for (uint32_t i = 0; i < map->node_count; i++) {
		if (!is_usable(&map->nodes[i]))
			continue;
		uint64_t part = part_of_share(d, &map->nodes[i]);
		if (part > worst) {
			worst = part;
			fullest = (node_id)i;
		}
	}
	if (worst > 1050)
		mind(d, "node %.*s will hold %llu.%02llu times its share", (int)map->nodes[fullest].name.size,
		     (const char *)map->nodes[fullest].name.data, (unsigned long long)worst / 1000,
		     (unsigned long long)worst % 1000 / 10);
}

/** Says what changes besides the members. MAP is the one in force. */
static void mind_shape(struct draft_plan *d, const struct map_desc *map)
{
	for (const struct map_region *region = map->regions; region < map->regions + map->region_count; region++) {
		if (region->replicas_next != region->replicas)
			mind(d, "the replicas of region %.*s change from %u to %u", (int)region->name.size,
			     (const char *)region->name.data, region->replicas, region->replicas_next);
	}
	if (map->replicas_staged != 0 && map->replicas_staged != map->replicas)
		mind(d, "the replication factor changes from %u to %u", map->replicas, map->replicas_staged);
	else if (map->resizing)
		mind(d, "the replication factor is changing to %u", map->replicas);
	if (d->draft.desc.replicas == 1)
		mind(d, "with one replica, a node that fails takes its keys with it");
	for (uint32_t i = 0; i < map->node_count; i++) {
		const struct map_node *node = &map->nodes[i];
		if (node->weight_staged != 0)
			mind(d, "the weight of node %.*s changes from %u to %u", (int)node->name.size,
			     (const char *)node->name.data, node->weight, node->weight_staged);
		if (node->zone_staged)
			mind(d, "the zone of node %.*s changes from \"%.*s\" to \"%.*s\"", (int)node->name.size,
			     (const char *)node->name.data, (int)node->zone.size, (const char *)node->zone.data,
			     (int)node->zone_next.size, (const char *)node->zone_next.data);
	}
}

static void draw_up(struct node_core *core, const struct change_order *order, struct draft_plan *d)
{
	struct error err = {0};
	const struct map_desc *map = &d->draft.desc;
	enum kv_status status = KV_OK;
	if (!order)
		(void)map_draft_commit(&d->draft);
	else if (change_apply(&d->draft, order, &err) == CHANGE_REFUSED)
		status = err.status;
	for (uint32_t i = 0; i < map->node_count; i++)
		d->nodes[i].index = (node_id)i;
	if (status == KV_OK)
		status = driver_plan(map, d->rows, &err);
	if (status != KV_OK) {
		d->plan->status = status;
		mind(d, "%s", err.message);
		return;
	}
	mind_shape(d, &core->map->desc);
	measure_partitions(d, core);
	for (uint32_t p = 0; p < map->partitions; p++)
		count_move(d, p);
	uint64_t idle_rate = MIN(pace_ceiling(core), (uint64_t)SHARD_RATE);
	d->plan->duration_ms = estimate_ms(d, idle_rate, core->config.shard_count);
	d->plan->duration_busy_ms = estimate_ms(d, pace_minimum(core), core->config.shard_count);
	count_spare(d, core);
	if (map->region_count > 0)
		mind_regions(d);
	else
		mind_zones(d);
	mind_nodes(d, core);
	mind_balance(d);
}

/** Nodes that were removed long ago are of no interest. Returns how many are left. */
static uint32_t leave_out_removed(const struct map_desc *map, struct plan_node *nodes)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < map->node_count; i++) {
		if (map->nodes[i].state != NODE_REMOVED)
			nodes[count++] = nodes[i];
	}
	return count;
}

static bool holds_anything(const struct node_core *core)
{
	for (uint32_t p = 0; p < core->map->desc.partitions; p++) {
		struct row row = cluster_map_row(core->map, (uint16_t)p);
		if (row_position(&row, core->self) >= 0)
			return true;
	}
	return false;
}

static void predict(struct node_core *core, const struct change_order *order, struct msg_plan *plan)
{
	struct draft_plan *d = actions_alloc(core->out, sizeof *d);
	memset(d, 0, sizeof *d);
	const struct map_desc *map = &core->map->desc;
	map_draft_init(&d->draft, map);
	d->plan = plan;
	d->rows = actions_alloc(core->out, (size_t)map->partitions * REPLICAS_MAX * sizeof *d->rows);
	d->nodes = actions_alloc(core->out, map->node_count * sizeof *d->nodes);
	memset(d->nodes, 0, map->node_count * sizeof *d->nodes);
	plan->epoch = map->epoch;
	plan->staged = !order && cluster_map_is_staged(map);
	draw_up(core, order, d);
	plan->node_count = leave_out_removed(map, d->nodes);
	plan->nodes = d->nodes;
	plan->message = slice_of(d->text, d->text_size);
	map_draft_release(&d->draft);
}

void prediction_answer(struct node_core *core, uint64_t client, const struct change_order *order,
		       enum kv_status status, const char *message)
{
	struct msg *reply = core_msg(core, order ? OP_CHANGE_PLAN : OP_CLUSTER_PLAN, 0, /* reply= */ true);
	if (status == KV_OK && !holds_anything(core)) {
		status = KV_NOT_READY;
		message = "this node holds no data and cannot estimate the size of the moves; ask another node";
	}
	reply->plan.status = status;
	reply->plan.message = actions_copy_slice(core->out, slice_str(message));
	if (status == KV_OK)
		predict(core, order, &reply->plan);
	core_reply(core, client, reply);
}
