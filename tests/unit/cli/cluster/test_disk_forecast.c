/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "cli/cluster/disk_forecast.h"

static const struct kv_plan_node nodes[] = {{.node = 0, .before = 10, .after = 15, .moves_in = 5},
					    {.node = 2, .before = 10, .after = 5, .moves_out = 5}};
static const struct kv_plan plan = {.node_count = 2, .nodes = nodes};
static const struct disk_reports reported = {{
	[0] = {.size = 1000, .used = 700, .limit = 900, .held = 400, .transient = 100},
	[2] = {.size = 1000, .used = 950, .limit = 100, .held = 800},
}};

static void a_node_gains_what_the_giver_loses_and_its_garbage_counts_as_free(void **state)
{
	assert_int_equal(disk_forecast_used(&reported, &plan, &nodes[0]), 1000);
	assert_int_equal(disk_forecast_used(&reported, &plan, &nodes[1]), 550);
	assert_int_equal(disk_forecast_missing(&reported, &plan, &nodes[0]), 100);
}

static void a_full_node_that_only_gives_is_no_obstacle(void **state)
{
	assert_int_equal(disk_forecast_missing(&reported, &plan, &nodes[1]), 0);
}

static void the_partitions_of_a_dead_node_are_as_large_as_the_others(void **state)
{
	struct disk_reports disks = reported;
	disks.of[2] = (struct disk_report){0};
	assert_int_equal(disk_forecast_used(&disks, &plan, &nodes[0]), 800);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_node_gains_what_the_giver_loses_and_its_garbage_counts_as_free),
		cmocka_unit_test(a_full_node_that_only_gives_is_no_obstacle),
		cmocka_unit_test(the_partitions_of_a_dead_node_are_as_large_as_the_others),
	};
	return test_run("reclaim", tests);
}
