/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "client/link/congestion.h"

#define TRIP_US (10 * USEC_PER_MSEC)

static usec_t now_us = USEC_PER_SEC;

/** Fills the window with values of SIZE bytes and answers them all. Returns how many there were. */
static uint32_t round_trip(struct congestion *c, size_t size, bool warned)
{
	uint32_t count = 0;
	usec_t sent_us = ++now_us;
	for (; congestion_has_room(c); count++)
		congestion_sent(c, size);
	now_us += TRIP_US;
	for (uint32_t i = 0; i < count; i++) {
		if (warned)
			congestion_warn(c, sent_us, now_us);
		else
			congestion_grow(c, size, now_us);
		congestion_ended(c, size);
	}
	return count;
}

static void a_new_window_doubles_each_round_trip(void **state)
{
	struct congestion small = {0}, large = {0};
	for (uint32_t i = 0; i < 4; i++) {
		assert_int_equal(round_trip(&small, 100, false), CONGESTION_WINDOW_FIRST << i);
		assert_int_equal(round_trip(&large, 1 << 20, false),
				 CONGESTION_WINDOW_FIRST / CONGESTION_COST_MAX << i);
	}
	assert_false(congestion_is_recent(&small, now_us));
}

static void warnings_shrink_it_once_a_round_trip_down_to_one_request(void **state)
{
	struct congestion c = {0};
	assert_int_equal(round_trip(&c, 100, true), 16);
	assert_int_equal(round_trip(&c, 100, true), 12);
	assert_int_equal(round_trip(&c, 100, true), 9);
	for (int i = 0; i < 20; i++)
		round_trip(&c, 100, true);
	assert_int_equal(round_trip(&c, 100, true), 1);
	assert_int_equal(round_trip(&c, 16 << 20, true), 1);
}

static void after_a_warning_it_grows_slowly_for_a_while(void **state)
{
	struct congestion c = {0};
	round_trip(&c, 100, true);
	assert_int_equal(round_trip(&c, 100, false), 12);
	assert_int_equal(round_trip(&c, 100, false), 13);
	now_us += CONGESTION_MEMORY_US;
	assert_false(congestion_is_recent(&c, now_us));
	assert_int_equal(round_trip(&c, 100, false), 15);
	assert_int_equal(round_trip(&c, 100, false), 30);
}

static void late_warnings_leave_the_window_of_an_idle_link_alone(void **state)
{
	struct congestion c = {0};
	congestion_warn(&c, USEC_NEVER, ++now_us);
	assert_int_equal(round_trip(&c, 0, false), CONGESTION_WINDOW_FIRST);
}

static void each_refusal_takes_its_place_out_of_the_window(void **state)
{
	struct congestion c = {0};
	for (int i = 0; i < 12; i++)
		congestion_refuse(&c, 100);
	assert_int_equal(round_trip(&c, 100, true), CONGESTION_WINDOW_FIRST - 12);

	congestion_refuse(&c, 16 << 20);
	assert_int_equal(round_trip(&c, 100, true), 1);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_window_doubles_each_round_trip),
		cmocka_unit_test(late_warnings_leave_the_window_of_an_idle_link_alone),
		cmocka_unit_test(warnings_shrink_it_once_a_round_trip_down_to_one_request),
		cmocka_unit_test(each_refusal_takes_its_place_out_of_the_window),
		cmocka_unit_test(after_a_warning_it_grows_slowly_for_a_while),
	};
	return test_run("congestion", tests);
}
