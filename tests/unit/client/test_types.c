/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <kv/types.h>
#include <math.h>

static void members_come_back_in_their_order(void **state)
{
	const struct kv_member members[] = {{kv_slice_str("b"), .score = 1},
					    {kv_slice_str("a"), .score = INFINITY},
					    {kv_slice_str("b"), .score = 2}};
	static const char *const orders[] = {
		[KV_TYPE_HASH] = "ab", [KV_TYPE_SET] = "ab", [KV_TYPE_ZSET] = "ba", [KV_TYPE_LIST] = "bab"};
	for (enum kv_type type = KV_TYPE_HASH; type <= KV_TYPE_LIST; type++) {
		struct kv_slice value;
		struct kv_member member;
		char names[4] = "";
		assert_int_equal(kv_collection_encode(type, members, ARRAY_SIZE(members), &value, NULL), KV_OK);
		for (size_t at = 0, i = 0; kv_collection_next(type, value, &at, &member); i++) {
			assert_true(i < ARRAY_SIZE(members));
			names[i] = *(const char *)member.name.data;
			assert_true(type != KV_TYPE_ZSET || member.score > 1);
		}
		assert_string_equal(names, orders[type]);
		assert_false(kv_collection_next(KV_TYPE_STRING, value, &(size_t){0}, &member));
		assert_false(kv_collection_next(type, kv_slice_of(value.data, 6), &(size_t){0}, &member));
		free((void *)(uintptr_t)value.data);
	}
}

static void what_is_no_collection_is_refused(void **state)
{
	const struct kv_member member = {kv_slice_str("a"), .score = NAN}, huge = {.name = {"", 16 << 20}};
	struct kv_slice value;
	assert_int_equal(kv_collection_encode(KV_TYPE_STRING, &member, 1, &value, NULL), KV_INVALID);
	assert_int_equal(kv_collection_encode(KV_TYPE_SET, &member, 0, &value, NULL), KV_INVALID);
	assert_int_equal(kv_collection_encode(KV_TYPE_ZSET, &member, 1, &value, NULL), KV_INVALID);
	assert_int_equal(kv_collection_encode(KV_TYPE_LIST, &huge, 1, &value, NULL), KV_TOO_LARGE);
	const struct kv_member entry = {.name = kv_slice_str("an ID, 16 bytes.")}, twice[] = {entry, entry};
	assert_int_equal(kv_collection_encode(KV_TYPE_STREAM, twice, 2, &value, NULL), KV_INVALID);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(members_come_back_in_their_order),
		cmocka_unit_test(what_is_no_collection_is_refused),
	};
	return test_run("client_types", tests);
}
