/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "replication/peers/backlog.h"

enum { TARGET = 9 };

static void hear(struct backlog_table *table, node_id from, uint32_t core, uint32_t shards, uint32_t pending)
{
	struct msg_heartbeat heartbeat = {
		.core = core, .shards = shards, .backlog = {pending > 0, {{TARGET, pending}}}};
	backlog_hear(table, from, &heartbeat);
}

static void the_latest_report_of_each_core_counts(void **state)
{
	struct backlog_table table = {0};
	hear(&table, 1, 0, 2, 10);
	hear(&table, 1, 1, 2, 20);
	hear(&table, 2, 0, 1, 5);
	hear(&table, 1, 0, 2, 11);
	assert_int_equal(backlog_pending(&table, TARGET), 36);
	assert_int_equal(backlog_pending(&table, 1), 0);
	hear(&table, 1, 0, 2, 0);
	assert_int_equal(backlog_pending(&table, TARGET), 25);
}

static void cores_and_nodes_that_are_gone_do_not_count(void **state)
{
	struct backlog_table table = {0};
	hear(&table, 1, 1, 2, 20);
	hear(&table, 2, 0, 1, 5);
	hear(&table, 1, 0, 1, 21); /* restarted with one shard */
	assert_int_equal(backlog_pending(&table, TARGET), 26);
	backlog_forget(&table, 1);
	assert_int_equal(backlog_pending(&table, TARGET), 5);
}

static void a_full_table_gives_a_lower_bound(void **state)
{
	struct backlog_table table = {0};
	for (uint32_t i = 0; i < BACKLOG_REPORTS_MAX + SHARDS_MAX; i++)
		hear(&table, (node_id)(i / SHARDS_MAX), i % SHARDS_MAX, SHARDS_MAX, 1);
	assert_int_equal(backlog_pending(&table, TARGET), BACKLOG_REPORTS_MAX);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_latest_report_of_each_core_counts),
		cmocka_unit_test(cores_and_nodes_that_are_gone_do_not_count),
		cmocka_unit_test(a_full_table_gives_a_lower_bound),
	};
	return test_run("backlog", tests);
}
