/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "proto/request_id.h"
#include "replication/model/version.h"

static struct request_id made(uint64_t count, const char *user, enum request_label label)
{
	const struct request_id plain = {.client = 7, .seq = REQUEST_LANE | REQUEST_LANE_SETTLED | count};
	return request_id_make(plain, request_owner(slice_str(user)), label);
}

static void an_id_is_foreign_to_all_but_its_user(void **state)
{
	struct request_id of_node = request_id_make((struct request_id){7, 1}, OWNER_NODE, REQUEST_STRONG);
	assert_false(request_id_is_foreign(made(1, "ann", REQUEST_STRONG), slice_str("ann")));
	assert_true(request_id_is_foreign(made(1, "ann", REQUEST_STRONG), slice_str("bob")));
	assert_false(request_id_is_foreign(made(1, "", REQUEST_STRONG), slice_str("bob")));
	assert_true(request_id_is_foreign(of_node, slice_str("bob")));
	assert_false(of_node.seq & REQUEST_LANE);
}

static void counters_and_timestamps_have_no_label(void **state)
{
	const uint64_t counts[] = {1, 2, UINT32_MAX, UINT64_C(1800000000000) << 16, UINT64_C(1800000000000000001)};
	for (size_t i = 0; i < ARRAY_SIZE(counts); i++) {
		const struct request_id rid = {.client = 7, .seq = REQUEST_LANE | REQUEST_LANE_SETTLED | counts[i]};
		assert_int_equal(request_id_label(rid), REQUEST_UNLABELLED);
		assert_false(request_id_is_foreign(rid, slice_str("bob")));
	}
}

static void a_lane_keeps_its_order_whatever_the_labels(void **state)
{
	const uint64_t last = (1u << LABEL_COUNT_BITS) - 1;
	for (enum request_label label = REQUEST_STRONG; label <= REQUEST_SAVED; label++) {
		assert_int_equal(request_id_label(made(last, "ann", label)), label);
		assert_true(request_id_is_later(made(last, "ann", REQUEST_STRONG), made(last - 1, "ann", label)));
	}
	assert_int_not_equal(made(last + 2, "ann", REQUEST_STRONG).client, made(1, "ann", REQUEST_STRONG).client);
}

static void no_user_can_end_the_lane_of_another(void **state)
{
	struct request_id own = made(1, "ann", REQUEST_STRONG), forged = {.client = own.client, .seq = UINT64_MAX};
	assert_false(request_id_is_foreign(forged, slice_str("bob")));
	assert_false(request_id_is_later(forged, own));
	forged.seq = own.seq + 4;
	assert_true(request_id_is_later(forged, own));
	assert_true(request_id_is_foreign(forged, slice_str("bob")));
}

static void every_try_of_a_saved_id_is_a_retry(void **state)
{
	assert_true(request_is_retry(&(struct msg_request){.rid = made(1, "", REQUEST_SAVED)}));
	assert_false(request_is_retry(&(struct msg_request){.rid = made(1, "", REQUEST_STRONG)}));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_id_is_foreign_to_all_but_its_user),
		cmocka_unit_test(counters_and_timestamps_have_no_label),
		cmocka_unit_test(a_lane_keeps_its_order_whatever_the_labels),
		cmocka_unit_test(no_user_can_end_the_lane_of_another),
		cmocka_unit_test(every_try_of_a_saved_id_is_a_retry),
	};
	return test_run("request_id", tests);
}
