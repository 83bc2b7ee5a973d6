/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "cli/admin/backup_cover.h"

enum { ALL = 7, STEADY = 2 };

static bool has(const void *arg, uint16_t node) { return *(const unsigned *)arg >> node & 1; }

/** Of partitions on nodes 0, 1, 2 and on 1, 2, 3, by the nodes whose bits are set. */
static uint32_t lacks(const struct kv_location *second_after, unsigned nodes)
{
	struct kv_location rows[STEADY] = {
		{.node_count = 3, .nodes = {0, 1, 2}, .members = ALL, .members_next = ALL},
		{.node_count = 3, .nodes = {1, 2, 3}, .members = ALL, .members_next = ALL}};
	struct kv_location later[STEADY] = {rows[0], second_after ? *second_after : rows[1]};
	const struct backup_cover before = {.partitions = STEADY, .rows = rows},
				  after = {.partitions = STEADY, .rows = later};
	return backup_cover_lacks(&before, &after, has, &nodes);
}

static void partitions_without_a_majority_are_counted(void **state)
{
	assert_int_equal(lacks(NULL, 0xF), 0);
	assert_int_equal(lacks(NULL, 1 << 1 | 1 << 2), 0);
	assert_int_equal(lacks(NULL, 1 << 0 | 1 << 1), 1);
	assert_int_equal(lacks(NULL, 1 << 1), 2);
}

static void the_old_replicas_cover_a_partition_that_is_moving(void **state)
{
	const struct kv_location moving = {
		.node_count = 4, .nodes = {1, 2, 3, 0}, .members = ALL, .members_next = 0xB};
	assert_int_equal(lacks(&moving, 0xF), 0);
	assert_int_equal(lacks(&moving, 1 << 0 | 1 << 1), 1); /* node 0 may still be copying */
}

static void after_a_move_only_the_replicas_that_stayed_count(void **state)
{
	const struct kv_location other_order = {
		.node_count = 3, .nodes = {3, 1, 2}, .members = ALL, .members_next = ALL};
	const struct kv_location moved = {.node_count = 3, .nodes = {0, 1, 2}, .members = ALL, .members_next = ALL};
	const struct kv_location far = {.node_count = 3, .nodes = {0, 4, 2}, .members = ALL, .members_next = ALL};
	const struct kv_location wider = {
		.node_count = 5, .nodes = {1, 2, 3, 0, 4}, .members = 0x1F, .members_next = 0x1F};
	assert_int_equal(lacks(&other_order, 0xF), 0);
	assert_int_equal(lacks(&moved, 0xF), 0);
	assert_int_equal(lacks(&moved, 0xF & ~(1u << 2)), 1);
	assert_int_equal(lacks(&far, 0x1F), 1);
	assert_int_equal(lacks(&wider, 0x1F), 0);
	assert_int_equal(lacks(&wider, 0x1F & ~(1u << 3)), 1);
}

static void half_of_six_replicas_cover_a_partition(void **state)
{
	struct kv_location row = {
		.node_count = 6, .nodes = {0, 1, 2, 3, 4, 5}, .members = 0x3F, .members_next = 0x3F};
	const struct backup_cover cover = {.partitions = 1, .rows = &row};
	assert_int_equal(backup_cover_lacks(&cover, &cover, has, &(unsigned){0x7}), 0);
	assert_int_equal(backup_cover_lacks(&cover, &cover, has, &(unsigned){0x3}), 1);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(partitions_without_a_majority_are_counted),
		cmocka_unit_test(the_old_replicas_cover_a_partition_that_is_moving),
		cmocka_unit_test(half_of_six_replicas_cover_a_partition),
		cmocka_unit_test(after_a_move_only_the_replicas_that_stayed_count),
	};
	return test_run("backup_cover", tests);
}
