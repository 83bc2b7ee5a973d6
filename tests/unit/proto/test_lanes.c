/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "proto/lanes.h"

enum { KEY = 12345 };

static void a_write_that_is_over_makes_room_in_its_lane(void **state)
{
	struct lanes l;
	lanes_init(&l, 100);
	struct request_id one = lanes_take(&l, KEY);
	lanes_end(&l, one, /* in_doubt= */ false);
	struct request_id two = lanes_take(&l, KEY);
	assert_true(two.client == one.client);
	assert_true(two.seq > one.seq);
	assert_true(two.seq & REQUEST_LANE);
	lanes_release(&l);
}

static void writes_under_way_are_in_lanes_of_their_own(void **state)
{
	struct lanes l;
	struct request_id rid[50];
	lanes_init(&l, UINT64_MAX - 10);
	for (size_t i = 0; i < ARRAY_SIZE(rid); i++) {
		rid[i] = lanes_take(&l, KEY);
		assert_true(rid[i].client != 0);
		for (size_t j = 0; j < i; j++)
			assert_true(rid[i].client != rid[j].client);
	}
	for (size_t i = 0; i < ARRAY_SIZE(rid); i++)
		lanes_end(&l, rid[i], /* in_doubt= */ false);
	lanes_release(&l);
}

static void a_lane_in_doubt_is_never_used_again(void **state)
{
	struct lanes l;
	lanes_init(&l, 7);
	struct request_id doubt = lanes_take(&l, KEY);
	lanes_end(&l, doubt, /* in_doubt= */ true);
	for (int i = 0; i < 5; i++) {
		struct request_id rid = lanes_take(&l, KEY);
		assert_true(rid.client != doubt.client);
		lanes_end(&l, rid, /* in_doubt= */ false);
	}
	lanes_release(&l);
}

/** Otherwise a key's lineage would gain an entry with almost every write of a busy client. */
static void a_key_keeps_its_lane_among_other_writes(void **state)
{
	struct lanes l;
	struct request_id first[100], second[ARRAY_SIZE(first)];
	lanes_init(&l, 7);
	for (size_t key = 0; key < ARRAY_SIZE(first); key++)
		first[key] = lanes_take(&l, key);
	for (size_t key = 0; key < ARRAY_SIZE(first); key++)
		lanes_end(&l, first[key], /* in_doubt= */ false);
	for (size_t key = 0; key < ARRAY_SIZE(first); key++) {
		second[key] = lanes_take(&l, key);
		assert_true(second[key].client == first[key].client);
	}
	lanes_release(&l);
}

static void keys_get_new_lanes_after_many_writes_in_doubt(void **state)
{
	struct lanes l;
	lanes_init(&l, 7);
	struct request_id slow = lanes_take(&l, KEY), doubts[LANES_LOST_MAX];
	for (size_t key = 0; key < ARRAY_SIZE(doubts); key++) {
		doubts[key] = lanes_take(&l, key);
		lanes_end(&l, doubts[key], /* in_doubt= */ true);
	}
	struct request_id beside = lanes_take(&l, KEY);
	assert_true(beside.client != slow.client);
	lanes_end(&l, slow, /* in_doubt= */ false);
	assert_true(lanes_take(&l, KEY).client != beside.client);

	struct request_id one = lanes_take(&l, 0), other = lanes_take(&l, 1);
	lanes_end(&l, one, /* in_doubt= */ false);
	lanes_end(&l, other, /* in_doubt= */ false);
	assert_true(lanes_take(&l, 0).client == one.client);
	for (size_t key = 0; key < ARRAY_SIZE(doubts); key++)
		assert_true(one.client != doubts[key].client && other.client != doubts[key].client);
	lanes_release(&l);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_write_that_is_over_makes_room_in_its_lane),
		cmocka_unit_test(writes_under_way_are_in_lanes_of_their_own),
		cmocka_unit_test(a_lane_in_doubt_is_never_used_again),
		cmocka_unit_test(a_key_keeps_its_lane_among_other_writes),
		cmocka_unit_test(keys_get_new_lanes_after_many_writes_in_doubt),
	};
	return test_run("lanes", tests);
}
