/* SPDX-License-Identifier: Apache-2.0 */
/* Changes of the replication factor, of weights and of zones, from the staged map to the last move. */
#include "tests/support/test.h"

#include "replication/cluster/driver.h"
#include "replication/model/cluster_map.h"
#include "replication/plan/map_image.h"
#include "replication/plan/membership_rules.h"
#include "replication/plan/placement.h"
#include "replication/plan/voters.h"

enum { PARTITIONS = 256, NODES = 20 };

struct bed {
	struct cluster_map *map;
	struct driver_view view;
	enum move_health moves[PARTITIONS];
	node_id plan[PARTITIONS * REPLICAS_MAX];
	uint32_t copies; /* replicas that moves have made */
	struct error err;
};

static void bed_init(struct bed *b, uint32_t count, uint32_t replicas, uint32_t zones)
{
	static const char *const names[] = {"z0", "z1", "z2", "z3", "z4"};
	struct map_node nodes[NODES];
	uint64_t epochs[PARTITIONS];
	*b = (struct bed){0};
	for (node_id i = 0; i < count; i++) {
		nodes[i] = (struct map_node){.index = i,
					     .uuid = {{(uint8_t)(i + 1)}},
					     .state = NODE_NORMAL,
					     .peer_address = slice_str("h:1"),
					     .zone = slice_str(names[i % zones]),
					     .weight = 100};
		b->view.live[i] = b->view.fit[i] = true;
	}
	for (uint32_t p = 0; p < PARTITIONS; p++)
		epochs[p] = 1;
	struct placement_input in = {
		.partitions = PARTITIONS, .replicas = replicas, .node_count = count, .nodes = nodes};
	assert_int_equal(placement_plan(&in, b->plan, NULL), KV_OK);
	struct map_desc desc = {.cluster = {{9}},
				.epoch = 1,
				.feature_level = LEVEL_ADOPTED,
				.partitions = PARTITIONS,
				.replicas = replicas,
				.node_count = count,
				.nodes = nodes,
				.rows = b->plan,
				.config_epochs = epochs};
	desc.voter_count = voters_choose(&desc, NULL, desc.voters);
	b->map = cluster_map_new(&desc);
}

/** DRAFT comes into force as a voter would store it. */
static void take(struct bed *b, const struct map_draft *draft)
{
	CLEANUP(buf_release) struct buf image = BUF_INIT;
	struct arena arena = ARENA_INIT(1 << 20);
	struct map_desc read;
	map_image_encode(&draft->desc, &image);
	assert_true(map_image_decode(buf_slice(&image), &arena, &read));
	if (cluster_map_check(&read, &b->err) != KV_OK ||
	    cluster_map_check_next(&b->map->desc, &read, &b->err) != KV_OK)
		fail_msg("%s", b->err.message);
	for (uint32_t p = 0; p < PARTITIONS; p++) {
		for (uint32_t i = 0; i < map_row_size(&read, p); i++)
			b->copies += !row_has(map_row(&b->map->desc, p), map_row_size(&b->map->desc, p),
					      map_row(&read, p)[i]);
	}
	cluster_map_free(b->map);
	b->map = cluster_map_new(&read);
	arena_release(&arena);
}

static enum change_effect apply(struct bed *b, struct change_order order)
{
	CLEANUP(map_draft_release) struct map_draft draft;
	map_draft_init(&draft, &b->map->desc);
	order.live = b->view.live;
	enum change_effect effect = change_apply(&draft, &order, &b->err);
	if (effect == CHANGE_DRAFTED)
		take(b, &draft);
	return effect;
}

#define APPLY(b, kind_, ...) apply((b), (struct change_order){.kind = (kind_), __VA_ARGS__})

static void resize(struct bed *b, uint32_t replicas)
{
	assert_int_equal(APPLY(b, CHANGE_REPLICAS, .replicas = replicas), CHANGE_DRAFTED);
	assert_int_equal(APPLY(b, CHANGE_COMMIT), CHANGE_DRAFTED);
}

/** All moves arrive and the next ones begin; false if there is nothing to do. */
static bool step(struct bed *b)
{
	CLEANUP(map_draft_release) struct map_draft draft;
	map_draft_init(&draft, &b->map->desc);
	assert_int_equal(driver_plan(&b->map->desc, b->plan, NULL), KV_OK);
	for (uint32_t i = 0; i < PARTITIONS; i++)
		b->moves[i] = MOVE_ARRIVED;
	b->view.moves = b->moves;
	b->view.plan = b->plan;
	b->view.seed++;
	bool changed = driver_next(&draft, &b->view);
	if (changed)
		take(b, &draft);
	return changed;
}

static void run(struct bed *b)
{
	for (uint32_t maps = 0; step(b); maps++)
		assert_true(maps < PARTITIONS);
}

static uint32_t held(const struct bed *b, node_id node)
{
	uint32_t count = 0;
	for (size_t i = 0; i < map_cells(&b->map->desc); i++)
		count += b->map->desc.rows[i] == node;
	return count;
}

static void every_change_ends_in_balance_and_copies_little_more_than_it_must(void **state)
{
	static const uint32_t cases[][3] = {{3, 1, 3}, {3, 3, 1}, {5, 3, 5},  {5, 5, 3},  {7, 1, 7},
					    {8, 7, 3}, {9, 3, 5}, {20, 3, 5}, {20, 5, 3}, {20, 3, 1}};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		uint32_t count = cases[i][0], from = cases[i][1], to = cases[i][2];
		struct bed b;
		bed_init(&b, count, from, 1);
		resize(&b, to);
		run(&b);
		assert_false(b.map->desc.resizing);
		for (node_id n = 0; n < count; n++)
			assert_in_range(held(&b, n), PARTITIONS * to / count, PARTITIONS * to / count + 1);
		uint32_t least = to > from ? PARTITIONS * (to - from) : 0;
		assert_in_range(b.copies, least, least + PARTITIONS / 10);
		cluster_map_free(b.map);
	}
}

static void a_smaller_set_keeps_a_replica_in_each_zone(void **state)
{
	struct bed b;
	bed_init(&b, 6, 5, 3);
	resize(&b, 3);
	run(&b);
	for (uint32_t p = 0; p < PARTITIONS; p++) {
		const node_id *row = map_row(&b.map->desc, p);
		assert_int_equal(1u << row[0] % 3 | 1u << row[1] % 3 | 1u << row[2] % 3, 7);
	}
	cluster_map_free(b.map);
}

static void a_set_does_not_shrink_to_a_node_that_is_down(void **state)
{
	struct bed b;
	bed_init(&b, 3, 3, 1);
	b.view.live[2] = false;
	resize(&b, 1);
	run(&b);
	assert_true(b.map->desc.resizing);
	for (uint32_t p = 0; p < PARTITIONS; p++)
		assert_true(map_row_size(&b.map->desc, p) == 3 || map_row(&b.map->desc, p)[0] != 2);
	assert_int_equal(APPLY(&b, NODE_GONE, .node = 2), CHANGE_DRAFTED);
	assert_int_equal(APPLY(&b, CHANGE_COMMIT), CHANGE_DRAFTED);
	run(&b);
	assert_int_equal(held(&b, 0) + held(&b, 1), PARTITIONS);
	cluster_map_free(b.map);
}

static void a_change_can_be_turned_round_half_way(void **state)
{
	struct bed b;
	bed_init(&b, 7, 3, 1);
	resize(&b, 7);
	assert_true(step(&b) && step(&b));
	assert_true(b.map->desc.move_count > 0);
	resize(&b, 5);
	assert_int_equal(b.map->desc.move_count, 0);
	assert_true(step(&b) && step(&b));
	resize(&b, 3);
	run(&b);
	assert_false(b.map->desc.resizing);
	assert_int_equal(b.map->desc.replicas, 3);
	cluster_map_free(b.map);
}

static void what_is_staged_counts_when_nodes_are_counted(void **state)
{
	struct bed b;
	bed_init(&b, 3, 3, 1);
	assert_int_equal(APPLY(&b, CHANGE_REPLICAS, .replicas = 5), CHANGE_REFUSED);
	assert_int_equal(APPLY(&b, CHANGE_REPLICAS, .replicas = 2), CHANGE_REFUSED);
	assert_int_equal(APPLY(&b, CHANGE_REPLICAS, .replicas = 3), CHANGE_NOTHING);
	assert_int_equal(APPLY(&b, NODE_LEAVE, .node = 2), CHANGE_REFUSED);
	assert_int_equal(APPLY(&b, CHANGE_REPLICAS, .replicas = 1), CHANGE_DRAFTED);
	assert_int_equal(APPLY(&b, NODE_LEAVE, .node = 2), CHANGE_DRAFTED);
	assert_int_equal(APPLY(&b, CHANGE_REPLICAS, .replicas = 3), CHANGE_REFUSED);
	assert_int_equal(APPLY(&b, NODE_WEIGHT, .node = 0, .weight = 7), CHANGE_DRAFTED);
	assert_int_equal(APPLY(&b, NODE_ZONE, .node = 1), CHANGE_DRAFTED);
	assert_false(step(&b));
	assert_int_equal(APPLY(&b, CHANGE_DISCARD), CHANGE_DRAFTED);
	assert_false(cluster_map_is_staged(&b.map->desc));
	cluster_map_free(b.map);
}

static void a_weight_and_a_zone_count_from_the_commit(void **state)
{
	struct bed b;
	bed_init(&b, 4, 1, 1);
	assert_int_equal(APPLY(&b, NODE_ZONE, .node = 2, .zone = slice_str("far")), CHANGE_DRAFTED);
	assert_int_equal(APPLY(&b, NODE_ZONE, .node = 2, .zone = slice_str("z0")), CHANGE_DRAFTED);
	assert_false(cluster_map_is_staged(&b.map->desc));
	assert_int_equal(APPLY(&b, NODE_WEIGHT, .node = 0, .weight = 300), CHANGE_DRAFTED);
	assert_int_equal(APPLY(&b, NODE_ZONE, .node = 1, .zone = slice_str("far")), CHANGE_DRAFTED);
	assert_int_equal(APPLY(&b, CHANGE_COMMIT), CHANGE_DRAFTED);
	run(&b);
	assert_in_range(held(&b, 0), PARTITIONS / 2 - 1, PARTITIONS / 2 + 1);
	assert_true(slice_equal(b.map->desc.nodes[1].zone, slice_str("far")));
	cluster_map_free(b.map);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_change_ends_in_balance_and_copies_little_more_than_it_must),
		cmocka_unit_test(a_smaller_set_keeps_a_replica_in_each_zone),
		cmocka_unit_test(a_set_does_not_shrink_to_a_node_that_is_down),
		cmocka_unit_test(a_change_can_be_turned_round_half_way),
		cmocka_unit_test(what_is_staged_counts_when_nodes_are_counted),
		cmocka_unit_test(a_weight_and_a_zone_count_from_the_commit),
	};
	return test_run("shape", tests);
}
