/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "replication/model/cluster_map.h"
#include "replication/plan/layout.h"
#include "server/backup/recovery.h"
#include "server/sys/server_limits.h"

enum { NODES = 5, PARTITIONS = 16, REPLICAS = 3, EPOCH = 7 };

struct fixture {
	struct map_node nodes[NODES];
	node_id rows[PARTITIONS * REPLICAS];
	uint64_t epochs[PARTITIONS];
	struct map_move move;
	struct map_desc map;
};

static const char *const names[NODES] = {"n0", "n1", "n2", "n3", "n4"};

/** Row p is p, p + 1, p + 2 on the ring of five; partition 0 is moving from 0, 1, 2 to 0, 1, 3. */
static void fixture_init(struct fixture *f)
{
	memset(f, 0, sizeof *f);
	for (node_id i = 0; i < NODES; i++)
		f->nodes[i] = (struct map_node){.index = i,
						.uuid = {.bytes = {(uint8_t)(i + 1)}},
						.state = NODE_NORMAL,
						.name = slice_str(names[i]),
						.peer_address = slice_str("h:1")};
	for (uint32_t p = 0; p < PARTITIONS; p++) {
		f->epochs[p] = 1 + p % EPOCH;
		for (uint32_t r = 0; r < REPLICAS; r++)
			f->rows[p * REPLICAS + r] = (node_id)((p + r) % NODES);
	}
	f->move = (struct map_move){.old_count = 3, .new_count = 3, .session = {.bytes = {9}}};
	memcpy(f->move.old_row, f->rows, 3 * sizeof(node_id));
	memcpy(f->move.new_row, (const node_id[]){0, 1, 3}, 3 * sizeof(node_id));
	f->map = (struct map_desc){
		.cluster = {.bytes = {1}},
		.name = slice_str("test"),
		.epoch = EPOCH,
		.partitions = PARTITIONS,
		.replicas = REPLICAS,
		.node_count = NODES,
		.nodes = f->nodes,
		.rows = f->rows,
		.config_epochs = f->epochs,
		.move_count = 1,
		.moves = &f->move,
		.voter_count = 3,
		.voters = {0, 1, 2},
		.token_count = 1,
	};
	assert_int_equal(cluster_map_check(&f->map, NULL), KV_OK);
}

static bool partition_has(const struct map_desc *map, uint32_t partition, node_id node)
{
	for (uint32_t r = 0; r < map->replicas; r++) {
		if (map->rows[partition * map->replicas + r] == node)
			return true;
	}
	return false;
}

static void what_kept_a_majority_stays_as_it_is_and_the_rest_goes_to_the_survivors(void **state)
{
	struct fixture f;
	fixture_init(&f);
	CLEANUP(recovery_release) struct recovery r = {0};
	const char *const survivors[] = {"n0", "1"};
	assert_int_equal(recovery_make(&f.map, &f.nodes[0].uuid, survivors, 2, &r, NULL), KV_OK);
	assert_int_equal(r.map.epoch, EPOCH + RECOVERY_EPOCHS);
	assert_int_equal(r.map.replicas, REPLICAS);
	assert_int_equal(r.survivors, 2);
	assert_int_equal(r.removed, 3);
	assert_int_equal(r.map.move_count + r.map.token_count, 0);
	assert_int_equal(r.map.voter_count, 1);
	assert_int_equal(r.map.nodes[1].state, NODE_NORMAL);
	assert_int_equal(r.map.nodes[2].state, NODE_REMOVED);
	uint32_t kept = 0, lost = 0;
	for (uint32_t p = 0; p < PARTITIONS; p++) {
		bool both = partition_has(&f.map, p, 0) && partition_has(&f.map, p, 1);
		bool same =
			memcmp(&r.map.rows[p * REPLICAS], &f.rows[p * REPLICAS], REPLICAS * sizeof(node_id)) == 0;
		assert_true(partition_has(&r.map, p, 0) && partition_has(&r.map, p, 1));
		assert_true(!both || same);
		bool untouched = both && p != 0; /* the move of 0 is given up */
		assert_int_equal(r.map.config_epochs[p], untouched ? f.epochs[p] : r.map.epoch);
		kept += both;
		lost += !partition_has(&f.map, p, 0) && !partition_has(&f.map, p, 1);
	}
	assert_int_equal(r.kept, kept);
	assert_int_equal(r.without_majority, PARTITIONS - kept);
	assert_int_equal(r.lost, lost);
	assert_int_equal(cluster_map_check_next(&f.map, &r.map, NULL), KV_OK);
}

static void every_survivor_makes_the_same_map(void **state)
{
	struct fixture f;
	fixture_init(&f);
	CLEANUP(recovery_release) struct recovery a = {0}, b = {0};
	const char *const one[] = {"n4", "n0", "n2"}, *const other[] = {"2", "4", "0"};
	assert_int_equal(recovery_make(&f.map, &f.nodes[0].uuid, one, 3, &a, NULL), KV_OK);
	assert_int_equal(recovery_make(&f.map, &f.nodes[4].uuid, other, 3, &b, NULL), KV_OK);
	assert_memory_equal(a.map.rows, b.map.rows, sizeof f.rows);
	assert_memory_equal(a.map.config_epochs, b.map.config_epochs, sizeof f.epochs);
	assert_int_equal(a.map.voter_count, 3);
	assert_memory_equal(a.map.voters, b.map.voters, sizeof a.map.voters);
	recovery_release(&b);
}

static void fewer_survivors_than_a_majority_of_the_replicas_are_fewer_replicas(void **state)
{
	struct fixture f;
	fixture_init(&f);
	CLEANUP(recovery_release) struct recovery r = {0};
	const char *const survivors[] = {"n2"};
	assert_int_equal(recovery_make(&f.map, &f.nodes[2].uuid, survivors, 1, &r, NULL), KV_OK);
	assert_int_equal(r.map.replicas, 1);
	assert_int_equal(r.kept, 0);
	for (uint32_t p = 0; p < PARTITIONS; p++)
		assert_int_equal(r.map.rows[p], 2);
	assert_int_equal(r.map.voters[0], 2);
}

static void rows_keep_their_size_while_the_replication_factor_changes(void **state)
{
	struct fixture f;
	fixture_init(&f);
	node_id rows[PARTITIONS * REPLICAS_MAX];
	memcpy(rows, f.rows, sizeof f.rows);
	f.map.rows = rows;
	f.map.move_count = 0;
	f.map.feature_level = LEVEL_LOWEST;
	cluster_map_widen(&f.map, rows);
	f.map.replicas = 1;
	f.map.replicas_staged = 5;
	rows[1] = rows[2] = NODE_NONE; /* partition 0 has shrunk to node 0 */
	CLEANUP(recovery_release) struct recovery r = {0};
	const char *const survivors[] = {"n1", "n2"};
	assert_int_equal(recovery_make(&f.map, &f.nodes[1].uuid, survivors, 2, &r, NULL), KV_OK);
	assert_true(r.map.resizing && r.map.replicas == 1 && r.map.replicas_staged == 0);
	assert_int_equal(map_row_size(&r.map, 0), 1);
	assert_in_range(map_row(&r.map, 0)[0], 1, 2);
	assert_int_equal(map_row_size(&r.map, 1), 3);
	assert_memory_equal(map_row(&r.map, 1), map_row(&f.map, 1), 3 * sizeof(node_id));
}

static void a_list_that_may_be_a_mistake_is_refused(void **state)
{
	struct fixture f;
	fixture_init(&f);
	struct recovery r;
	struct error err;
	const char *const unknown[] = {"n0", "n9"}, *const without_self[] = {"n1", "n2"}, *const twins[] = {"twin"};
	assert_int_equal(recovery_make(&f.map, &f.nodes[0].uuid, unknown, 2, &r, &err), KV_INVALID);
	recovery_release(&r);
	assert_int_equal(recovery_make(&f.map, &f.nodes[0].uuid, without_self, 2, &r, &err), KV_INVALID);
	recovery_release(&r);
	assert_int_equal(recovery_make(&f.map, &f.nodes[0].uuid, NULL, 0, &r, &err), KV_INVALID);
	recovery_release(&r);
	f.nodes[0].name = f.nodes[1].name = slice_str("twin");
	assert_int_equal(recovery_make(&f.map, &f.nodes[0].uuid, twins, 1, &r, &err), KV_INVALID);
	assert_non_null(strstr(err.message, "both node 0 and node 1"));
	recovery_release(&r);
	f.nodes[1].state = NODE_REMOVED;
	assert_int_equal(recovery_make(&f.map, &f.nodes[0].uuid, twins, 1, &r, &err), KV_OK);
	recovery_release(&r);
}

enum { SPREAD_NODES = 9, EAST = 4, WEST = 4 };

/** Four nodes in east, four in west and one in north. */
struct spread {
	struct map_node nodes[SPREAD_NODES];
	node_id rows[PARTITIONS * REPLICAS_MAX];
	uint64_t epochs[PARTITIONS];
	struct map_desc map;
};

static const char *const numbers[SPREAD_NODES] = {"0", "1", "2", "3", "4", "5", "6", "7", "8"};

static void spread_init(struct spread *f, const uint32_t replicas[3])
{
	static const char *const regions[] = {"east", "west", "north"};
	*f = (struct spread){.map = {.cluster = {.bytes = {1}},
				     .epoch = EPOCH,
				     .feature_level = LEVEL_LOWEST,
				     .partitions = PARTITIONS,
				     .node_count = SPREAD_NODES,
				     .nodes = f->nodes,
				     .rows = f->rows,
				     .config_epochs = f->epochs,
				     .voter_count = 1}};
	for (node_id i = 0; i < SPREAD_NODES; i++)
		f->nodes[i] = (struct map_node){.index = i,
						.uuid = {.bytes = {(uint8_t)(i + 1)}},
						.state = NODE_NORMAL,
						.weight = 100,
						.region = slice_str(regions[i / EAST]),
						.peer_address = slice_str("h:1")};
	for (size_t i = 0; i < ARRAY_SIZE(regions); i++) {
		if (replicas[i] > 0)
			f->map.regions[f->map.region_count++] =
				(struct map_region){slice_str(regions[i]), replicas[i], replicas[i]};
		f->map.replicas += replicas[i];
	}
	for (uint32_t p = 0; p < PARTITIONS; p++)
		f->epochs[p] = 1;
	assert_int_equal(layout_plan(&f->map, NULL, f->rows, NULL), KV_OK);
	assert_int_equal(cluster_map_check(&f->map, NULL), KV_OK);
}

/** STAYING has a bit for each survivor. */
static void recover(const struct spread *f, uint32_t staying, struct recovery *ret)
{
	const char *survivors[SPREAD_NODES];
	size_t count = 0;
	for (uint32_t i = 0; i < SPREAD_NODES; i++) {
		if (staying >> i & 1)
			survivors[count++] = numbers[i];
	}
	assert_int_equal(
		recovery_make(&f->map, &f->nodes[__builtin_ctz(staying)].uuid, survivors, count, ret, NULL), KV_OK);
}

static uint32_t nodes_of(const struct map_desc *map, uint32_t partition)
{
	uint32_t nodes = 0;
	for (uint32_t i = 0; i < map_row_size(map, partition); i++)
		nodes |= 1u << map_row(map, partition)[i];
	return nodes;
}

static void any_survivors_of_regions_get_a_map_with_quorums_and_a_plan(void **state)
{
	static const uint32_t layouts[][3] = {{3, 3, 0}, {3, 2, 0}, {3, 3, 1}, {2, 2, 1}, {1, 1, 0}, {4, 0, 0}};
	for (size_t i = 0; i < ARRAY_SIZE(layouts); i++) {
		struct spread f;
		spread_init(&f, layouts[i]);
		for (uint32_t staying = 1; staying < 1u << SPREAD_NODES; staying++) {
			CLEANUP(recovery_release) struct recovery r = {0};
			node_id plan[PARTITIONS * REPLICAS_MAX];
			recover(&f, staying, &r);
			assert_int_equal(cluster_map_check_next(&f.map, &r.map, NULL), KV_OK);
			assert_int_equal(r.kept + r.halved + r.without_majority, PARTITIONS);
			for (uint32_t p = 0; p < PARTITIONS; p++) {
				uint32_t holders = nodes_of(&f.map, p) & staying, row = nodes_of(&r.map, p);
				assert_int_equal(row & holders, holders);
				assert_true(2 * __builtin_popcount(row & staying) > __builtin_popcount(row));
			}
			if (staying % 7 == 0) /* plans take time */
				assert_int_equal(layout_plan(&r.map, r.map.rows, plan, NULL), KV_OK);
		}
	}
}

static void a_quorum_of_the_surviving_half_meets_every_old_quorum(void **state)
{
	struct spread f;
	spread_init(&f, (const uint32_t[]){3, 3, 0});
	CLEANUP(recovery_release) struct recovery r = {0};
	const uint32_t east = (1u << EAST) - 1;
	recover(&f, east, &r);
	assert_true(r.map.region_count == 1 && r.map.replicas == 3);
	assert_true(r.halved == PARTITIONS && r.without_majority == 0);
	for (uint32_t p = 0; p < PARTITIONS; p++) {
		assert_int_equal(map_row_size(&r.map, p), 5);
		assert_int_equal(nodes_of(&r.map, p) & east, nodes_of(&f.map, p) & east);
	}
	assert_int_equal(recovery_local_losses(&f.map, &r, slice_str("east")), 0);
	assert_int_equal(recovery_local_losses(&f.map, &r, slice_str("west")), PARTITIONS);
}

static void the_smaller_region_may_lack_strong_writes(void **state)
{
	struct spread f;
	spread_init(&f, (const uint32_t[]){3, 2, 0});
	CLEANUP(recovery_release) struct recovery r = {0};
	recover(&f, ((1u << WEST) - 1) << EAST, &r);
	assert_true(r.map.replicas == 2 && !r.map.resizing);
	assert_true(r.without_majority == PARTITIONS && r.lost == 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_kept_a_majority_stays_as_it_is_and_the_rest_goes_to_the_survivors),
		cmocka_unit_test(every_survivor_makes_the_same_map),
		cmocka_unit_test(fewer_survivors_than_a_majority_of_the_replicas_are_fewer_replicas),
		cmocka_unit_test(rows_keep_their_size_while_the_replication_factor_changes),
		cmocka_unit_test(any_survivors_of_regions_get_a_map_with_quorums_and_a_plan),
		cmocka_unit_test(a_quorum_of_the_surviving_half_meets_every_old_quorum),
		cmocka_unit_test(the_smaller_region_may_lack_strong_writes),
		cmocka_unit_test(a_list_that_may_be_a_mistake_is_refused),
	};
	return test_run("recovery", tests);
}
