/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "replication/model/held_row.h"

enum { NOW_MS = 100000000, HOUR_MS = 3600000 };

static int64_t error_ms(const struct clock_periods *p, uint32_t number)
{
	return NOW_MS - (int64_t)hlc_ms(clock_periods_correct(p, number, hlc_from_ms(NOW_MS)));
}

static void a_jump_concerns_the_earlier_periods_until_they_are_settled(void **state)
{
	struct clock_periods p = {0};
	uint32_t right = clock_periods_enter(&p);
	clock_periods_shift(&p, -HOUR_MS);
	uint32_t ahead = clock_periods_enter(&p);
	clock_periods_shift(&p, HOUR_MS);
	clock_periods_settle(&p);
	uint32_t last = clock_periods_enter(&p);
	clock_periods_shift(&p, 700);

	assert_int_equal(error_ms(&p, right), 0);
	assert_int_equal(error_ms(&p, ahead), HOUR_MS);
	assert_int_equal(error_ms(&p, last), 700);
}

static void a_confirmed_period_settles_the_earlier_ones_only(void **state)
{
	struct clock_periods p = {0};
	uint32_t earlier = clock_periods_enter(&p);
	clock_periods_shift(&p, 700);
	p.confirmed = clock_periods_enter(&p);
	clock_periods_shift(&p, 900);
	uint32_t later = clock_periods_enter(&p);
	clock_periods_settle_confirmed(&p);
	clock_periods_shift(&p, HOUR_MS);

	assert_int_equal(error_ms(&p, earlier), 700);
	assert_int_equal(error_ms(&p, p.confirmed), 0);
	assert_int_equal(error_ms(&p, later), HOUR_MS);
}

static void too_many_periods_lose_only_the_smallest_differences(void **state)
{
	enum { STEPS = 3 * CLOCK_PERIODS_MAX };
	struct clock_periods p = {0};
	uint32_t ahead = clock_periods_enter(&p), numbers[STEPS];
	clock_periods_shift(&p, HOUR_MS);
	for (uint32_t i = 0; i < STEPS; i++) {
		numbers[i] = clock_periods_enter(&p);
		clock_periods_shift(&p, 1);
	}

	assert_int_equal(error_ms(&p, ahead), HOUR_MS + STEPS);
	for (uint32_t i = 0; i < STEPS; i++)
		assert_in_range(error_ms(&p, numbers[i]), 1, STEPS - i);
}

static void a_summary_keeps_its_periods_beside_its_charges(void **state)
{
	struct held_sum sum = {.count = 1}, read;
	uint32_t number = clock_periods_enter(&sum.lead.periods);
	clock_periods_shift(&sum.lead.periods, -HOUR_MS);
	CLEANUP(buf_release) struct buf row = BUF_INIT;
	held_sum_append(&sum, slice_str("twelve bytes"), &row);

	struct slice charges;
	assert_true(held_sum_decode(buf_slice(&row), &read, &charges));
	assert_slice_equal(charges, slice_str("twelve bytes"));
	assert_int_equal(error_ms(&read.lead.periods, number), -HOUR_MS);

	row.data[row.size - 1] = CLOCK_PERIODS_MAX;
	assert_false(held_sum_decode(buf_slice(&row), &read, &charges));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_jump_concerns_the_earlier_periods_until_they_are_settled),
		cmocka_unit_test(a_confirmed_period_settles_the_earlier_ones_only),
		cmocka_unit_test(too_many_periods_lose_only_the_smallest_differences),
		cmocka_unit_test(a_summary_keeps_its_periods_beside_its_charges),
	};
	return test_run("clock_periods", tests);
}
