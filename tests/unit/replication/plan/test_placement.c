/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "base/rng.h"
#include "replication/plan/placement.h"

enum { NODES = 64 };

struct bed {
	struct map_node nodes[NODES];
	char zones[NODES][16];
	node_id rows[PARTITIONS_MAX * REPLICAS_MAX];
};

static void bed_init(struct bed *b, uint32_t nodes, uint32_t zones)
{
	for (uint32_t i = 0; i < nodes; i++) {
		snprintf(b->zones[i], sizeof b->zones[i], "z%u", i % zones);
		b->nodes[i] = (struct map_node){
			.index = (node_id)i, .state = NODE_NORMAL, .zone = slice_str(b->zones[i]), .weight = 1};
	}
}

static struct placement_input input(struct bed *b, uint32_t nodes, uint32_t partitions, uint32_t replicas)
{
	return (struct placement_input){
		.partitions = partitions, .replicas = replicas, .node_count = nodes, .nodes = b->nodes};
}

static uint32_t load_of(const node_id *rows, size_t cells, node_id node)
{
	uint32_t load = 0;
	for (size_t i = 0; i < cells; i++)
		load += rows[i] == node;
	return load;
}

static void rows_name_distinct_nodes_and_loads_differ_by_one_at_most(void **state)
{
	struct bed b;
	for (uint32_t nodes = 3; nodes <= 12; nodes++) {
		bed_init(&b, nodes, nodes); /* a zone each */
		struct placement_input in = input(&b, nodes, 256, 3);
		assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
		uint32_t least = UINT32_MAX, most = 0;
		for (node_id i = 0; i < nodes; i++) {
			uint32_t load = load_of(b.rows, 256 * 3, i);
			least = MIN(least, load);
			most = MAX(most, load);
		}
		assert_true(most - least <= 1);
		for (uint32_t p = 0; p < 256; p++) {
			const node_id *row = b.rows + p * 3;
			assert_true(row[0] != row[1] && row[1] != row[2] && row[0] != row[2]);
		}
	}
}

static void a_node_shares_its_partitions_with_nearly_all_of_other_zones(void **state)
{
	struct bed b;
	for (uint32_t nodes = 6; nodes <= 30; nodes += 3) {
		bed_init(&b, nodes, nodes % 2 ? 1 : 3);
		struct placement_input in = input(&b, nodes, PARTITIONS_DEFAULT, 3);
		assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
		uint64_t peers[NODES] = {0};
		for (const node_id *row = b.rows; row < b.rows + (size_t)PARTITIONS_DEFAULT * 3; row += 3) {
			for (uint32_t i = 0; i < 3; i++)
				peers[row[i]] |= UINT64_C(1) << row[(i + 1) % 3] | UINT64_C(1) << row[(i + 2) % 3];
		}
		for (uint32_t i = 0; i < nodes; i++)
			assert_in_range(__builtin_popcountll(peers[i]), nodes * 2 / 3 - nodes / 15, nodes);
	}
}

static void every_row_spans_the_zones(void **state)
{
	struct bed b;
	bed_init(&b, 9, 3);
	struct placement_input in = input(&b, 9, 512, 3);
	assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
	for (uint32_t p = 0; p < 512; p++) {
		const node_id *row = b.rows + p * 3;
		assert_true(row[0] % 3 != row[1] % 3 && row[1] % 3 != row[2] % 3 && row[0] % 3 != row[2] % 3);
	}
}

static void one_zone_for_all_still_gives_full_rows(void **state)
{
	struct bed b;
	bed_init(&b, 5, 1);
	struct placement_input in = input(&b, 5, 64, 5);
	assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
}

static void firsts_are_spread(void **state)
{
	struct bed b;
	bed_init(&b, 3, 3);
	struct placement_input in = input(&b, 3, 1024, 3);
	assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
	uint32_t firsts[3] = {0};
	for (uint32_t p = 0; p < 1024; p++)
		firsts[b.rows[p * 3]]++;
	for (int i = 0; i < 3; i++)
		assert_in_range(firsts[i], 340, 343);
}

static uint32_t replicas_moved(const node_id *before, const node_id *after, uint32_t partitions, uint32_t replicas)
{
	uint32_t moved = 0;
	for (uint32_t p = 0; p < partitions; p++) {
		for (uint32_t i = 0; i < replicas; i++) {
			node_id now = after[p * replicas + i];
			moved += load_of(before + p * replicas, replicas, now) == 0;
		}
	}
	return moved;
}

static void adding_a_node_moves_only_its_share(void **state)
{
	static node_id before[1024 * 3];
	struct bed b;
	bed_init(&b, 5, 5);
	struct placement_input in = input(&b, 4, 1024, 3);
	assert_int_equal(placement_plan(&in, before, NULL), KV_OK);
	in.node_count = 5;
	in.rows = before;
	assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
	assert_in_range(replicas_moved(before, b.rows, 1024, 3), 610, 620); /* ideal: 1024 x 3 / 5 */
}

static void a_leaving_node_loses_its_rows(void **state)
{
	static node_id before[256 * 3];
	struct bed b;
	bed_init(&b, 5, 5);
	struct placement_input in = input(&b, 5, 256, 3);
	assert_int_equal(placement_plan(&in, before, NULL), KV_OK);
	b.nodes[2].state = NODE_LEAVING;
	in.rows = before;
	assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
	assert_int_equal(load_of(b.rows, 256 * 3, 2), 0);
	assert_in_range(replicas_moved(before, b.rows, 256, 3), 153, 156);
}

static void weight_decides_the_share(void **state)
{
	struct bed b;
	bed_init(&b, 6, 6);
	b.nodes[0].weight = 2;
	struct placement_input in = input(&b, 6, 1024, 3);
	assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
	uint32_t heavy = load_of(b.rows, 1024 * 3, 0);
	assert_in_range(heavy, 870, 885); /* 3072 x 2 / 7 */
}

static void the_same_input_gives_the_same_table(void **state)
{
	static node_id again[512 * 3];
	struct bed b;
	bed_init(&b, 7, 3);
	struct placement_input in = input(&b, 7, 512, 3);
	assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
	assert_int_equal(placement_plan(&in, again, NULL), KV_OK);
	assert_memory_equal(b.rows, again, sizeof again);
}

static void what_cannot_be_placed_is_refused_with_a_reason(void **state)
{
	struct bed b;
	struct error err;
	bed_init(&b, 2, 2);
	struct placement_input in = input(&b, 2, 64, 3);
	assert_int_equal(placement_plan(&in, b.rows, &err), KV_INVALID);
	assert_non_null(strstr(err.message, "the node count, 2, is below the replication factor of 3"));
	in = input(&b, 2, 63, 1);
	assert_int_equal(placement_plan(&in, b.rows, &err), KV_INVALID);
	assert_non_null(strstr(err.message, "power of two"));
	in = input(&b, 2, 64, 2);
	assert_int_equal(placement_plan(&in, b.rows, &err), KV_INVALID);
	assert_non_null(strstr(err.message, "odd"));
}

/* ---- properties over many shapes ---- */

/** Nodes of BED that get partitions. */
static uint32_t usable(const struct bed *b, uint32_t nodes)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < nodes; i++)
		count += b->nodes[i].state == NODE_NORMAL;
	return count;
}

static void expect_balance(const struct bed *b, const node_id *rows, uint32_t nodes, uint32_t partitions,
			   uint32_t replicas)
{
	uint32_t cells = partitions * replicas, count = usable(b, nodes);
	uint32_t loads[NODES] = {0};
	for (uint32_t i = 0; i < cells; i++)
		loads[rows[i]]++;
	for (uint32_t i = 0; i < nodes; i++) {
		bool full = b->nodes[i].state == NODE_NORMAL;
		uint32_t least = full ? cells / count : 0, most = full ? (cells + count - 1) / count : 0;
		if (loads[i] < least || loads[i] > most)
			fail_msg("%u nodes: node %u holds %u, not %u to %u", nodes, i, loads[i], least, most);
	}
}

/** Pairs of one row that share a zone. */
static uint32_t zone_pairs(const struct bed *b, const node_id *rows, uint32_t partitions, uint32_t replicas)
{
	uint32_t pairs = 0;
	for (uint32_t p = 0; p < partitions; p++) {
		for (uint32_t i = 0; i < replicas; i++) {
			for (uint32_t j = 0; j < i; j++)
				pairs += slice_equal(b->nodes[rows[p * replicas + i]].zone,
						     b->nodes[rows[p * replicas + j]].zone);
		}
	}
	return pairs;
}

/** Plans for 3 to 50 nodes. *RET_ABOVE: of so many the fullest holds more than 1.01 times the mean. Returns the greatest such ratio
 *  in ten-thousandths. */
static uint32_t worst_balance(uint32_t partitions, uint32_t *ret_above)
{
	static struct bed b;
	uint32_t worst = 0, cells = partitions * 3;
	*ret_above = 0;
	for (uint32_t nodes = 3; nodes <= 50; nodes++) {
		bed_init(&b, nodes, nodes);
		struct placement_input in = input(&b, nodes, partitions, 3);
		assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
		expect_balance(&b, b.rows, nodes, partitions, 3);
		uint32_t most = 0;
		for (node_id i = 0; i < nodes; i++)
			most = MAX(most, load_of(b.rows, cells, i));
		worst = MAX(worst, most * nodes * 10000 / cells);
		*ret_above += most * nodes * 100 > 101 * cells;
	}
	return worst;
}

/** Loads are one replica apart, which is the best there is. With 1,024 partitions that is 1.012 at 37, 42 and 45 nodes; from 2,048
 *  partitions on it is 1.01 or less everywhere. */
static void the_fullest_of_3_to_50_nodes_is_near_the_mean(void **state)
{
	uint32_t above;
	assert_in_range(worst_balance(1024, &above), 10000, 10118);
	assert_int_equal(above, 3);
	assert_in_range(worst_balance(2048, &above), 10000, 10100);
	assert_int_equal(above, 0);
}

/** Grows from 3 nodes to 50, one at a time: each step moves the share of the new node and nothing else. */
static void growing_moves_what_the_new_node_holds(void **state)
{
	static struct bed b;
	static node_id before[1024 * 3];
	bed_init(&b, 50, 50);
	struct placement_input in = input(&b, 3, 1024, 3);
	assert_int_equal(placement_plan(&in, before, NULL), KV_OK);
	for (uint32_t nodes = 4; nodes <= 50; nodes++) {
		in = input(&b, nodes, 1024, 3);
		in.rows = before;
		assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
		expect_balance(&b, b.rows, nodes, 1024, 3);
		uint32_t moved = replicas_moved(before, b.rows, 1024, 3), ideal = 3072 / nodes;
		if (moved > ideal + ideal / 50 + 1)
			fail_msg("%u nodes: %u replicas moved, ideal is %u", nodes, moved, ideal);
		memcpy(before, b.rows, sizeof before);
	}
}

/** Shrinks from 50 nodes to 3, a random one at a time: each step moves what that node held. */
static void shrinking_moves_what_the_leaver_held(void **state)
{
	static struct bed b;
	static node_id before[1024 * 3];
	struct rng rng;
	rng_init(&rng, 7);
	bed_init(&b, 50, 50);
	struct placement_input in = input(&b, 50, 1024, 3);
	assert_int_equal(placement_plan(&in, before, NULL), KV_OK);
	in.rows = before;
	for (uint32_t left = 49; left >= 3; left--) {
		uint32_t leaver = (uint32_t)rng_below(&rng, 50);
		while (b.nodes[leaver].state != NODE_NORMAL)
			leaver = (leaver + 1) % 50;
		uint32_t held = load_of(before, 1024 * 3, (node_id)leaver);
		b.nodes[leaver].state = NODE_LEAVING;
		assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
		expect_balance(&b, b.rows, 50, 1024, 3);
		uint32_t moved = replicas_moved(before, b.rows, 1024, 3);
		if (moved > held + held / 50)
			fail_msg("%u nodes left: %u replicas moved, the leaver held %u", left, moved, held);
		memcpy(before, b.rows, sizeof before);
	}
}

/** Even zones: growing by a node in each, every row spans three zones at every step and nothing moves for that. */
static void zones_are_kept_apart_while_nodes_come_and_go(void **state)
{
	static struct bed b;
	static node_id before[512 * 3];
	for (uint32_t zones = 3; zones <= 6; zones++) {
		bed_init(&b, 8 * zones, zones);
		struct placement_input in = input(&b, zones, 512, 3);
		assert_int_equal(placement_plan(&in, before, NULL), KV_OK);
		in.rows = before;
		for (uint32_t nodes = 2 * zones; nodes <= 8 * zones; nodes += zones) {
			in.node_count = nodes;
			assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
			assert_int_equal(zone_pairs(&b, b.rows, 512, 3), 0);
			expect_balance(&b, b.rows, nodes, 512, 3);
			uint32_t moved = replicas_moved(before, b.rows, 512, 3);
			uint32_t ideal = 512 * 3 * zones / nodes;
			if (moved > ideal + ideal / 50 + zones)
				fail_msg("%u nodes in %u zones: %u moved, ideal is %u", nodes, zones, moved, ideal);
			memcpy(before, b.rows, sizeof before);
		}
		for (uint32_t i = 0; i < 3; i++) {
			b.nodes[i * zones].state = NODE_LEAVING;
			assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
			assert_int_equal(zone_pairs(&b, b.rows, 512, 3), 0);
			memcpy(before, b.rows, sizeof before);
		}
	}
}

static void zones_that_come_later_part_the_rows(void **state)
{
	static struct bed b;
	static node_id before[256 * 3];
	bed_init(&b, 9, 3);
	for (uint32_t i = 0; i < 9; i++)
		snprintf(b.zones[i], sizeof b.zones[i], "%s", i < 3 ? "old" : i < 6 ? "new" : "third");
	for (uint32_t i = 0; i < 9; i++)
		b.nodes[i].zone = slice_str(b.zones[i]);
	struct placement_input in = input(&b, 3, 256, 3);
	assert_int_equal(placement_plan(&in, before, NULL), KV_OK);
	in.node_count = 9;
	in.rows = before;
	assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
	assert_int_equal(zone_pairs(&b, b.rows, 256, 3), 0);
	expect_balance(&b, b.rows, 9, 256, 3);
	assert_int_equal(replicas_moved(before, b.rows, 256, 3), 512);
}

/** 2 + 1 + 1 nodes in three zones: two nodes share what each other one holds alone. */
static void uneven_zones_are_balanced_within_each(void **state)
{
	static struct bed b;
	bed_init(&b, 4, 3); /* zones 0, 1, 2, 0 */
	struct placement_input in = input(&b, 4, 1024, 3);
	assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
	assert_int_equal(zone_pairs(&b, b.rows, 1024, 3), 0);
	assert_int_equal(load_of(b.rows, 3072, 1), 1024);
	assert_int_equal(load_of(b.rows, 3072, 2), 1024);
	assert_in_range(load_of(b.rows, 3072, 0), 512, 512);
}

/** Moves are started and ended a few at a time and planned anew each time: no more moves than planned at first. */
static uint32_t zones_of_row(const struct bed *b, const node_id *row, uint32_t replicas)
{
	uint32_t zones = 0;
	for (uint32_t i = 0; i < replicas; i++) {
		uint32_t j = 0;
		while (!slice_equal(b->nodes[row[i]].zone, b->nodes[row[j]].zone))
			j++;
		zones += j == i;
	}
	return zones;
}

/** Zones in which there are nodes that get partitions. */
static uint32_t zones_in_use(const struct bed *b, uint32_t nodes)
{
	node_id all[NODES];
	uint32_t count = 0;
	for (uint32_t i = 0; i < nodes; i++) {
		if (b->nodes[i].state == NODE_NORMAL)
			all[count++] = (node_id)i;
	}
	return zones_of_row(b, all, count);
}

static void expect_zones(const struct bed *b, uint32_t nodes, uint32_t replicas)
{
	uint32_t most = MIN(zones_in_use(b, nodes), replicas);
	for (uint32_t p = 0; p < 128; p++) {
		uint32_t zones = zones_of_row(b, b->rows + p * replicas, replicas);
		if (zones != most)
			fail_msg("partition %u of %u nodes is in %u zones of %u", p, nodes, zones, most);
	}
}

/** Also where there are fewer zones than replicas, and where balance would want it otherwise. */
static void every_row_is_in_as_many_zones_as_there_are(void **state)
{
	static struct bed b;
	static node_id before[128 * 5];
	struct rng rng;
	rng_init(&rng, 5);
	for (uint32_t round = 0; round < 300; round++) {
		uint32_t replicas = rng_chance(&rng, 500000) ? 3 : 5;
		uint32_t nodes = (uint32_t)rng_between(&rng, replicas + 2, 20);
		bed_init(&b, nodes, (uint32_t)rng_between(&rng, 1, replicas + 1));
		for (uint32_t i = 0; i < nodes; i++) /* of any size */
			b.nodes[i].zone = slice_str(b.zones[rng_below(&rng, rng_between(&rng, 1, nodes))]);
		struct placement_input in = input(&b, nodes - 2, 128, replicas);
		assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
		expect_zones(&b, nodes - 2, replicas);
		memcpy(before, b.rows, sizeof before);
		in.rows = before;
		in.node_count = nodes;
		b.nodes[rng_below(&rng, nodes)].state = NODE_LEAVING;
		assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
		expect_zones(&b, nodes, replicas);
	}
}

/** Three nodes in one zone and one in another: a copy of everything is in each. */
static void two_zones_of_different_size_both_have_everything(void **state)
{
	static struct bed b;
	bed_init(&b, 4, 4);
	for (uint32_t i = 1; i < 3; i++)
		b.nodes[i].zone = b.nodes[0].zone;
	struct placement_input in = input(&b, 4, 1024, 3);
	assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
	assert_int_equal(load_of(b.rows, 3072, 3), 1024);
	for (node_id i = 0; i < 3; i++)
		assert_in_range(load_of(b.rows, 3072, i), 682, 683);
}

static void planning_anew_half_way_moves_nothing_twice(void **state)
{
	static struct bed b;
	static node_id present[1024 * 3];
	struct rng rng;
	rng_init(&rng, 11);
	bed_init(&b, 12, 4);
	struct placement_input in = input(&b, 8, 1024, 3);
	assert_int_equal(placement_plan(&in, present, NULL), KV_OK);
	in.node_count = 12;
	in.rows = present;
	b.nodes[2].state = NODE_LEAVING;
	assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
	uint32_t planned = replicas_moved(present, b.rows, 1024, 3), moved = 0;
	for (uint32_t round = 0; round < 4000 && memcmp(present, b.rows, sizeof present) != 0; round++) {
		uint32_t p = (uint32_t)rng_below(&rng, 1024);
		for (uint32_t i = 0; i < 3; i++)
			moved += load_of(present + p * 3, 3, b.rows[p * 3 + i]) == 0;
		memcpy(present + p * 3, b.rows + p * 3, 3 * sizeof present[0]);
		if (round % 8 == 0)
			assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
	}
	while (memcmp(present, b.rows, sizeof present) != 0) {
		moved += replicas_moved(present, b.rows, 1024, 3);
		memcpy(present, b.rows, sizeof present);
		assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
	}
	assert_in_range(moved, planned, planned + planned / 50);
}

static void a_table_that_needs_no_change_keeps_every_row_as_it_is(void **state)
{
	static struct bed b;
	static node_id before[1024 * 3];
	bed_init(&b, 7, 7);
	struct placement_input in = input(&b, 7, 1024, 3);
	assert_int_equal(placement_plan(&in, before, NULL), KV_OK);
	for (uint32_t p = 0; p < 1024; p++) { /* any order */
		node_id swap = before[p * 3];
		before[p * 3] = before[p * 3 + p % 3];
		before[p * 3 + p % 3] = swap;
	}
	in.rows = before;
	assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
	assert_memory_equal(before, b.rows, sizeof before);
}

static void nodes_of_any_weight_and_zone_get_whole_rows(void **state)
{
	static struct bed b;
	static node_id before[128 * 5];
	struct rng rng;
	rng_init(&rng, 3);
	for (uint32_t round = 0; round < 200; round++) {
		uint32_t nodes = (uint32_t)rng_between(&rng, 6, 24), replicas = rng_chance(&rng, 500000) ? 3 : 5;
		bed_init(&b, nodes, (uint32_t)rng_between(&rng, 1, nodes));
		for (uint32_t i = 0; i < nodes; i++)
			b.nodes[i].weight = (uint32_t)rng_between(&rng, 1, 4);
		struct placement_input in = input(&b, nodes, 128, replicas);
		assert_int_equal(placement_plan(&in, before, NULL), KV_OK);
		in.rows = before;
		for (uint32_t i = 0; i < 3 && usable(&b, nodes) > replicas; i++)
			b.nodes[rng_below(&rng, nodes)].state =
				rng_chance(&rng, 500000) ? NODE_LEAVING : NODE_REMOVED;
		if (usable(&b, nodes) < replicas)
			continue;
		assert_int_equal(placement_plan(&in, b.rows, NULL), KV_OK);
		for (uint32_t p = 0; p < 128; p++) {
			const node_id *row = b.rows + p * replicas;
			for (uint32_t i = 0; i < replicas; i++) {
				assert_true(b.nodes[row[i]].state == NODE_NORMAL);
				assert_int_equal(load_of(row, replicas, row[i]), 1);
			}
		}
	}
}

/* ---- shards ---- */

/** The shards of NODE that have less than half of an even share of eight or more, over all numbers of shards up to SHARDS_END. */
static uint32_t starved_shards(const node_id *rows, uint32_t partitions, node_id node, uint32_t shards_end)
{
	uint32_t load = load_of(rows, partitions * 3, node), starved = 0;
	for (uint32_t shards = 2; shards <= MIN(shards_end, load / 8); shards++) {
		uint32_t counts[SHARDS_MAX] = {0};
		for (uint32_t p = 0; p < partitions; p++)
			counts[p % shards] += load_of(rows + p * 3, 3, node);
		for (uint32_t i = 0; i < shards; i++)
			starved += 2 * counts[i] * shards < load;
	}
	return starved;
}

/** Starts the first moves of PLAN, so many into each node as the driver would, and ends them. Returns the replicas copied. */
static uint32_t move_some(node_id *present, const node_id *plan, uint32_t partitions)
{
	uint32_t arriving[NODES] = {0}, moved = 0;
	for (uint32_t p = 0; p < partitions; p++) {
		bool may_start = true;
		for (uint32_t i = p * 3; i < p * 3 + 3; i++)
			may_start &= load_of(present + p * 3, 3, plan[i]) == 1 || arriving[plan[i]] < 32;
		if (!may_start)
			continue;

		for (uint32_t i = p * 3; i < p * 3 + 3; i++)
			arriving[plan[i]] += load_of(present + p * 3, 3, plan[i]) == 0;
		moved += replicas_moved(present + p * 3, plan + p * 3, 1, 3);
		memcpy(present + p * 3, plan + p * 3, 3 * sizeof *plan);
	}
	return moved;
}

/** Brings PRESENT to what IN asks for, and plans anew after each batch of moves. Returns the replicas copied. */
static uint32_t rebalance(struct bed *b, struct placement_input in, node_id *present)
{
	uint32_t moved = 0, more;
	in.rows = present;
	do {
		assert_int_equal(placement_plan(&in, b->rows, NULL), KV_OK);
		more = move_some(present, b->rows, in.partitions);
		moved += more;
	} while (more > 0);
	return moved;
}

static void expect_busy_shards(const node_id *rows, uint32_t partitions, uint32_t nodes)
{
	for (node_id i = 0; i < nodes; i++) {
		if (starved_shards(rows, partitions, i, SHARDS_MAX) > 0)
			fail_msg("node %u of %u has a shard with too few of %u partitions", i, nodes, partitions);
	}
}

/** Growth copies only what the new nodes hold. In each story, a positive step is the new node count, and a negative one a leaver. */
static void after_any_change_each_shard_has_half_of_its_share(void **state)
{
	static const int stories[][4] = {
		{3, 9, -1, 15}, {3, 15, 18, -4}, {3, 6, 12, -2}, {9, -2, 12, 30}, {6, 7, -1, 9}};
	static struct bed b;
	static node_id present[1024 * 3];
	for (uint32_t run = 0; run < 4 * ARRAY_SIZE(stories); run++) {
		const int *steps = stories[run / 4];
		uint32_t partitions = run % 2 ? 256 : 1024, zones = run % 4 < 2 ? 1 : 3, nodes = (uint32_t)steps[0];
		bed_init(&b, NODES, zones);
		struct placement_input in = input(&b, nodes, partitions, 3);
		assert_int_equal(placement_plan(&in, present, NULL), KV_OK);
		expect_busy_shards(present, partitions, nodes);

		for (uint32_t i = 1; i < ARRAY_SIZE(stories[0]); i++) {
			if (steps[i] < 0)
				b.nodes[-steps[i]].state = NODE_LEAVING;
			else
				in.node_count = (uint32_t)steps[i];
			uint32_t moved = rebalance(&b, in, present), of_new_nodes = 0;
			expect_busy_shards(present, partitions, in.node_count);

			for (; nodes < in.node_count; nodes++)
				of_new_nodes += load_of(present, partitions * 3, (node_id)nodes);
			if (steps[i] > 0)
				assert_in_range(moved, of_new_nodes, of_new_nodes + of_new_nodes / 50);
		}
	}
}

/** As 0.10.0 could leave it. Doubling a node's weight and setting it back is what doctor advises. */
static void a_skewed_table_stays_until_a_change_of_weight_evens_it_out(void **state)
{
	static struct bed b;
	static node_id present[1024 * 3];
	for (uint32_t zones = 1; zones <= 3; zones += 2) {
		bed_init(&b, 9, zones);
		for (uint32_t i = 0; i < 1024 * 3; i++)
			present[i] = (node_id)(i % 3 + (i / 3 >= 682 ? 0 : 3 + i / 3 % 2 * 3));
		struct placement_input in = input(&b, 9, 1024, 3);
		assert_int_equal(rebalance(&b, in, present), 0);
		assert_true(starved_shards(present, 1024, 3, /* shards_end= */ 2) > 0);

		for (node_id i = 0; i < 9; i++) {
			if (starved_shards(present, 1024, i, SHARDS_MAX) == 0)
				continue;
			b.nodes[i].weight = 2;
			rebalance(&b, in, present);
			b.nodes[i].weight = 1;
			rebalance(&b, in, present);
		}
		expect_busy_shards(present, 1024, 9);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(rows_name_distinct_nodes_and_loads_differ_by_one_at_most),
		cmocka_unit_test(a_node_shares_its_partitions_with_nearly_all_of_other_zones),
		cmocka_unit_test(every_row_spans_the_zones),
		cmocka_unit_test(one_zone_for_all_still_gives_full_rows),
		cmocka_unit_test(firsts_are_spread),
		cmocka_unit_test(adding_a_node_moves_only_its_share),
		cmocka_unit_test(a_leaving_node_loses_its_rows),
		cmocka_unit_test(weight_decides_the_share),
		cmocka_unit_test(the_same_input_gives_the_same_table),
		cmocka_unit_test(what_cannot_be_placed_is_refused_with_a_reason),
		cmocka_unit_test(the_fullest_of_3_to_50_nodes_is_near_the_mean),
		cmocka_unit_test(growing_moves_what_the_new_node_holds),
		cmocka_unit_test(shrinking_moves_what_the_leaver_held),
		cmocka_unit_test(zones_are_kept_apart_while_nodes_come_and_go),
		cmocka_unit_test(zones_that_come_later_part_the_rows),
		cmocka_unit_test(uneven_zones_are_balanced_within_each),
		cmocka_unit_test(every_row_is_in_as_many_zones_as_there_are),
		cmocka_unit_test(two_zones_of_different_size_both_have_everything),
		cmocka_unit_test(planning_anew_half_way_moves_nothing_twice),
		cmocka_unit_test(a_table_that_needs_no_change_keeps_every_row_as_it_is),
		cmocka_unit_test(nodes_of_any_weight_and_zone_get_whole_rows),
		cmocka_unit_test(after_any_change_each_shard_has_half_of_its_share),
		cmocka_unit_test(a_skewed_table_stays_until_a_change_of_weight_evens_it_out),
	};
	return test_run("placement", tests);
}
