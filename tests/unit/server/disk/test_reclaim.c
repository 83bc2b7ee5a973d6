/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "server/disk/reclaim.h"

#define MIB ((uint64_t)1 << 20)

static const struct reclaim_facts roomy = {.free_size = 10000 * MIB};

static struct reclaim_table table_of(uint64_t live_mib, uint64_t garbage_mib)
{
	return (struct reclaim_table){.space = {.stored_size = (live_mib + garbage_mib) * MIB,
						.file_size = (live_mib + garbage_mib) * MIB,
						.step_size = 300 * MIB},
				      .live_size = live_mib * MIB};
}

static enum reclaim_verdict decide(struct reclaim_table table, struct reclaim_facts facts)
{
	uint64_t needed_size;
	return reclaim_decide(&table, &facts, &needed_size);
}

static void garbage_is_compacted_once_it_is_a_quarter_of_the_live_data(void **state)
{
	assert_int_equal(decide(table_of(1000, 249), roomy), RECLAIM_WAIT);
	assert_int_equal(decide(table_of(1000, 250), roomy), RECLAIM_COMPACT);
	assert_int_equal(decide(table_of(0, 7), roomy), RECLAIM_WAIT);
}

static void a_busy_store_is_left_to_its_own_compactions(void **state)
{
	struct reclaim_table table = table_of(100, 200);
	table.recent_size = 20 * MIB;
	assert_int_equal(decide(table, roomy), RECLAIM_WAIT);
}

static void a_pause_between_bursts_compacts_only_garbage_as_large_as_the_live_data(void **state)
{
	struct reclaim_table less = table_of(1000, 999), enough = table_of(1000, 1000);
	less.pausing = enough.pausing = true;
	assert_int_equal(decide(less, roomy), RECLAIM_WAIT);
	assert_int_equal(decide(enough, roomy), RECLAIM_COMPACT);
	assert_int_equal(decide(less, (struct reclaim_facts){.free_size = 900 * MIB, .disk_low = true}),
			 RECLAIM_COMPACT);
}

static void garbage_that_a_compaction_left_starts_no_other(void **state)
{
	struct reclaim_table table = table_of(100, 50);
	table.left_size = 50 * MIB;
	assert_int_equal(decide(table, roomy), RECLAIM_WAIT);
}

static void on_a_low_disk_little_garbage_is_enough(void **state)
{
	const struct reclaim_facts low = {.free_size = 900 * MIB, .disk_low = true};
	assert_int_equal(decide(table_of(1000000, 64), low), RECLAIM_COMPACT);
	assert_int_equal(decide(table_of(10, 1), low), RECLAIM_COMPACT);
	assert_int_equal(decide(table_of(10, 0), low), RECLAIM_WAIT);
}

static void garbage_that_compression_may_hide_counts_only_on_a_low_disk(void **state)
{
	const struct reclaim_facts low = {.free_size = 900 * MIB, .disk_low = true};
	struct reclaim_table table = table_of(1000, 0);
	table.saved_size = 2000 * MIB;
	assert_int_equal(decide(table, low), RECLAIM_WAIT);

	table.doubt_size = 500 * MIB;
	assert_int_equal(decide(table, low), RECLAIM_COMPACT);
	assert_int_equal(decide(table, roomy), RECLAIM_WAIT);
}

static void near_the_reserve_garbage_as_large_as_the_room_is_enough(void **state)
{
	const struct reclaim_facts near = {.free_size = 1200 * MIB, .reserve_size = 1000 * MIB, .disk_tight = true};
	assert_int_equal(decide(table_of(20000, 199), near), RECLAIM_WAIT);
	assert_int_equal(decide(table_of(20000, 200), near), RECLAIM_COMPACT);
}

static void no_compaction_starts_that_could_fill_the_disk(void **state)
{
	const struct reclaim_facts tight = {.free_size = 50 * MIB, .disk_low = true};
	assert_int_equal(decide(table_of(500, 500), tight), RECLAIM_BLOCKED);
	assert_int_equal(decide(table_of(10, 990), tight), RECLAIM_COMPACT);
}

static struct reclaim_facts beside_backup(uint64_t shared_mib, uint64_t free_mib)
{
	return (struct reclaim_facts){
		.shared_size = shared_mib * MIB, .free_size = free_mib * MIB, .keep_size = 2000 * MIB};
}

static void a_compaction_of_shared_files_leaves_the_reserve_unless_it_frees_space(void **state)
{
	assert_int_equal(decide(table_of(6000, 2000), beside_backup(8000, 8000)), RECLAIM_PINNED);
	assert_int_equal(decide(table_of(6000, 2000), beside_backup(8000, 8500)), RECLAIM_COMPACT);
	assert_int_equal(decide(table_of(6000, 2000), beside_backup(100, 500)), RECLAIM_COMPACT);
	assert_int_equal(decide(table_of(6000, 2000), beside_backup(1000, 500)), RECLAIM_PINNED);

	const struct rocks_space index = {.entries = 1000000, .file_size = 900 * MIB, .step_size = 20 * MIB};
	const struct reclaim_facts tight = beside_backup(8000, 2500), wide = beside_backup(8000, 3000);
	assert_false(reclaim_compacts_index(300000, &index, &tight));
	assert_true(reclaim_compacts_index(300000, &index, &wide));
}

/** A million rows, all of which a merge would rewrite. */
static bool merges(struct reclaim_reads *seen, uint64_t reads, uint64_t ops, uint64_t files, uint64_t free_size)
{
	const struct rocks_space space = {.entries = 1000000,
					  .file_size = 100 * MIB,
					  .step_size = 100 * MIB,
					  .first_size = 100 * MIB,
					  .first_files = files};
	const struct store_stats stats = {.reads = seen->reads + reads, .ops = seen->ops + ops};
	return reclaim_merges_first(seen, &stats, &space, &(struct reclaim_facts){.free_size = free_size});
}

static void level_0_is_merged_once_reads_have_paid_for_it(void **state)
{
	struct reclaim_reads seen = {0};
	assert_false(merges(&seen, 150000, 0, 40, roomy.free_size));
	assert_true(merges(&seen, 50000, 0, 40, roomy.free_size));
	assert_false(merges(&seen, 150000, 0, 40, roomy.free_size));
	assert_false(merges(&seen, 100000, 0, 30, roomy.free_size)); /* RocksDB has merged it meanwhile */
}

static void level_0_stays_under_writes_with_few_files_and_on_a_full_disk(void **state)
{
	struct reclaim_reads seen = {0};
	assert_false(merges(&seen, 9000000, 9000000, 40, roomy.free_size));
	assert_false(merges(&seen, 9000000, 0, 40, 100 * MIB));
	assert_false(merges(&seen, 9000000, 0, 4, roomy.free_size));
}

static void the_index_is_compacted_once_scans_have_paid_for_its_markers(void **state)
{
	const struct rocks_space large = {.entries = 1000000, .step_size = 20 * MIB}, small = {.entries = 100};
	assert_false(reclaim_compacts_index(200000, &large, &roomy));
	assert_true(reclaim_compacts_index(300000, &large, &roomy));
	assert_false(reclaim_compacts_index(300000, &large, &(struct reclaim_facts){.free_size = 10 * MIB}));
	assert_false(reclaim_compacts_index(100, &small, &roomy));
	assert_int_equal(reclaim_markers_at_rest(299000, 300000), 300000);
	assert_int_equal(reclaim_markers_at_rest(250000, 300000), 0);
	assert_int_equal(reclaim_markers_at_rest(5000, 5000), 0);
}

static void after_a_move_less_garbage_is_enough(void **state)
{
	struct reclaim_table table = table_of(1000, 40);
	assert_int_equal(decide(table, roomy), RECLAIM_WAIT);
	table.after_move = true;
	assert_int_equal(decide(table, roomy), RECLAIM_COMPACT);
}

static void compactions_wait_for_moves_but_not_for_ever_nor_without_space(void **state)
{
	struct reclaim_moves seen = {0};
	struct reclaim_facts moving = {0};
	usec_t now_us = USEC_PER_SEC;
	unsigned chances = 0;
	assert_false(reclaim_awaits_moves(&seen, &moving, now_us));
	for (; now_us < 12 * USEC_PER_MINUTE; now_us += RECLAIM_LOOK_US) {
		moving.moved_size++;
		chances += !reclaim_awaits_moves(&seen, &moving, now_us);
	}
	assert_int_equal(chances, 2);
	now_us += RECLAIM_LOOK_US;
	assert_false(reclaim_awaits_moves(&seen, &moving, now_us));
	moving.undercounted = true;
	assert_true(reclaim_awaits_moves(&seen, &moving, now_us));
	moving.disk_tight = true;
	assert_false(reclaim_awaits_moves(&seen, &moving, now_us));
}

static void only_live_data_that_grows_into_the_reserve_is_growth(void **state)
{
	const struct reclaim_facts full = {.free_size = 90 * MIB, .reserve_size = 100 * MIB};
	const struct reclaim_table start = table_of(1000, 5), littered = table_of(1000, 20);
	struct reclaim_table grown = table_of(1015, 3);
	uint64_t least_size = 0;
	assert_int_equal(reclaim_growth(&least_size, &start, &full), 0);
	assert_int_equal(reclaim_growth(&least_size, &littered, &full), 0);
	assert_int_equal(reclaim_growth(&least_size, &grown, &full), 10 * MIB);

	grown.doubt_size = 4 * MIB;
	assert_int_equal(reclaim_growth(&least_size, &grown, &full), 6 * MIB);

	assert_int_equal(reclaim_growth(&least_size, &grown, &roomy), 0);
	assert_int_equal(reclaim_growth(&least_size, &grown, &full), 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(compactions_wait_for_moves_but_not_for_ever_nor_without_space),
		cmocka_unit_test(garbage_is_compacted_once_it_is_a_quarter_of_the_live_data),
		cmocka_unit_test(a_busy_store_is_left_to_its_own_compactions),
		cmocka_unit_test(a_pause_between_bursts_compacts_only_garbage_as_large_as_the_live_data),
		cmocka_unit_test(garbage_that_a_compaction_left_starts_no_other),
		cmocka_unit_test(on_a_low_disk_little_garbage_is_enough),
		cmocka_unit_test(garbage_that_compression_may_hide_counts_only_on_a_low_disk),
		cmocka_unit_test(near_the_reserve_garbage_as_large_as_the_room_is_enough),
		cmocka_unit_test(no_compaction_starts_that_could_fill_the_disk),
		cmocka_unit_test(a_compaction_of_shared_files_leaves_the_reserve_unless_it_frees_space),
		cmocka_unit_test(level_0_is_merged_once_reads_have_paid_for_it),
		cmocka_unit_test(level_0_stays_under_writes_with_few_files_and_on_a_full_disk),
		cmocka_unit_test(the_index_is_compacted_once_scans_have_paid_for_its_markers),
		cmocka_unit_test(only_live_data_that_grows_into_the_reserve_is_growth),
		cmocka_unit_test(after_a_move_less_garbage_is_enough),
	};
	return test_run("reclaim", tests);
}
