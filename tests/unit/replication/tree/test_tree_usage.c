/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "replication/model/catalog_rules.h"
#include "replication/tree/tree_limits.h"
#include "replication/tree/tree_usage.h"

static void a_bucket_is_listed_while_it_has_a_record(void **state)
{
	struct tree_usage u = {0};
	tree_usage_add(&u, 9, 100, false, NULL);
	tree_usage_add(&u, 3, 10, false, NULL);
	tree_usage_add(&u, 3, 0, false, NULL);
	tree_usage_take(&u, 3, 10, false);
	assert_int_equal(u.count, 2);
	assert_int_equal(u.entries[0].bucket, 3);
	assert_int_equal(u.entries[0].keys + u.entries[0].bytes, 0);
	tree_usage_take(&u, 3, 0, false);
	assert_int_equal(u.count, 1);
	assert_int_equal(u.entries[0].bytes, 100);
	tree_usage_clear(&u);
}

static void beyond_the_limit_only_named_buckets_are_counted(void **state)
{
	enum { NAMED = USAGE_BUCKETS_MAX + 1 };
	const struct catalog_change create = {
		.kind = CATALOG_BUCKET_CREATE, .name = slice_str("a"), .number = NAMED};
	const struct catalog *c = catalog_apply(catalog_empty(), &create, 1);
	struct tree_usage u = {0};
	for (uint32_t bucket = 0; bucket <= NAMED; bucket++)
		tree_usage_add(&u, bucket, 10, false, c);
	tree_usage_take(&u, USAGE_BUCKETS_MAX, 10, false);
	assert_int_equal(u.count, USAGE_BUCKETS_MAX + 1);
	assert_int_equal(u.entries[USAGE_BUCKETS_MAX].bucket, NAMED);
	tree_usage_clear(&u);
	catalog_unref(c);
}

static void only_whole_entries_in_order_are_decoded(void **state)
{
	struct tree_usage u = {0}, read = {0};
	uint8_t bytes[40];
	tree_usage_add(&u, 1, 10, false, NULL);
	tree_usage_add(&u, 2, 20, false, NULL);
	assert_int_equal(tree_usage_size(&u), sizeof bytes);
	tree_usage_encode(&u, bytes);
	for (size_t size = 0; size <= sizeof bytes; size++) {
		assert_int_equal(tree_usage_decode(&read, slice_of(bytes, size)), size % 20 == 0);
		assert_int_equal(tree_usage_equal(&u, &read), size == sizeof bytes);
		tree_usage_clear(&read);
	}
	bytes[0] = 2;
	assert_false(tree_usage_decode(&read, slice_of(bytes, sizeof bytes)));
	tree_usage_clear(&read);
	tree_usage_clear(&u);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_bucket_is_listed_while_it_has_a_record),
		cmocka_unit_test(beyond_the_limit_only_named_buckets_are_counted),
		cmocka_unit_test(only_whole_entries_in_order_are_decoded),
	};
	return test_run("tree_usage", tests);
}
