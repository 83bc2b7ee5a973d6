/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "client/engine/progress.h"

#define START_US (100 * USEC_PER_SEC)

enum { SECONDS_MAX = 1000 };

/** How often SIGN starts the timeout again if it is seen each second. */
static uint32_t restarts(enum timeout_kind kind, enum progress_sign sign)
{
	struct progress p;
	progress_init(&p, kind, START_US);

	uint32_t count = 0;
	for (uint32_t second = 1; second <= SECONDS_MAX; second++)
		count += progress_note(&p, sign, START_US + second * USEC_PER_SEC);
	return count;
}

static void only_the_results_ahead_count_for_ever(void **state)
{
	assert_int_equal(restarts(TIMEOUT_DEFAULT, PROGRESS_AHEAD), SECONDS_MAX);
	assert_int_equal(restarts(TIMEOUT_DEFAULT, PROGRESS_BYTES), 300);
	assert_int_equal(restarts(TIMEOUT_DEFAULT, PROGRESS_BUSY), 30);
	assert_int_equal(restarts(TIMEOUT_DEFAULT, PROGRESS_LOGIN), 10);
}

static void the_timeout_of_a_caller_is_kept(void **state)
{
	for (enum progress_sign sign = 0; sign < PROGRESS_SIGNS; sign++) {
		assert_int_equal(restarts(TIMEOUT_FIXED, sign), 0);
		assert_int_equal(restarts(TIMEOUT_FIXED_BUT_FOR_BYTES, sign), sign == PROGRESS_BYTES ? 300 : 0);
	}
}

static void a_sign_counts_once_and_not_from_before_the_start(void **state)
{
	struct progress p;
	progress_init(&p, TIMEOUT_DEFAULT, START_US);

	assert_false(progress_note(&p, PROGRESS_BUSY, 1));
	assert_true(progress_note(&p, PROGRESS_BUSY, START_US + 1));
	assert_false(progress_note(&p, PROGRESS_BUSY, START_US + 1));
}

static void time_in_a_queue_does_not_count_as_starvation(void **state)
{
	struct progress p;
	progress_init(&p, TIMEOUT_DEFAULT, START_US);

	assert_true(progress_note(&p, PROGRESS_BUSY, START_US + USEC_PER_SEC));
	assert_true(progress_note(&p, PROGRESS_AHEAD, START_US + 60 * USEC_PER_SEC));
	assert_true(progress_note(&p, PROGRESS_BUSY, START_US + 61 * USEC_PER_SEC));
}

static bool note_without_quorum(struct progress *p, usec_t at_us, usec_t timeout_us)
{
	return progress_note_credit(p, progress_credit_without_quorum(p, at_us, timeout_us));
}

static void without_a_quorum_one_timeout_of_lost_time_is_excused(void **state)
{
	const usec_t timeout_us = USEC_PER_SEC, try_us = 600 * USEC_PER_MSEC;
	struct progress p;
	progress_init(&p, TIMEOUT_DEFAULT, START_US);

	progress_note_arrival(&p, START_US + try_us);
	assert_true(note_without_quorum(&p, START_US + try_us, timeout_us));
	assert_int_equal(p.moved_us, START_US + try_us);

	progress_note_arrival(&p, START_US + 2 * try_us);
	assert_true(note_without_quorum(&p, START_US + 2 * try_us, timeout_us));
	assert_int_equal(p.moved_us, START_US + timeout_us);

	progress_note_arrival(&p, START_US + 3 * try_us);
	assert_false(note_without_quorum(&p, START_US + 3 * try_us, timeout_us));
	assert_int_equal(p.earned_us, START_US);
}

static void without_a_quorum_the_wait_behind_others_does_not_count(void **state)
{
	const usec_t timeout_us = USEC_PER_SEC, lost_us = 1500 * USEC_PER_MSEC;
	const usec_t served_us = START_US + 60 * USEC_PER_SEC;
	struct progress p;
	progress_init(&p, TIMEOUT_DEFAULT, START_US);
	progress_note_arrival(&p, START_US + lost_us);

	assert_true(note_without_quorum(&p, served_us, timeout_us));
	assert_false(note_without_quorum(&p, served_us, timeout_us));
	assert_int_equal(p.moved_us, served_us - (lost_us - timeout_us));
	assert_int_equal(p.earned_us, served_us - lost_us);

	/* Real progress settles the account. */
	assert_true(progress_note(&p, PROGRESS_BUSY, served_us + 1));
	assert_true(note_without_quorum(&p, served_us + 2, timeout_us));
	assert_int_equal(p.earned_us, served_us + 2);
}

static void wasted_tries_double_a_default_timeout_twice(void **state)
{
	struct progress p;
	progress_init(&p, TIMEOUT_DEFAULT, START_US);

	assert_false(progress_note_wasted_try(&p, USEC_PER_MSEC, USEC_PER_SEC));
	assert_true(progress_note_wasted_try(&p, USEC_PER_SEC, USEC_PER_SEC));
	assert_true(progress_note_wasted_try(&p, 2 * USEC_PER_SEC, 2 * USEC_PER_SEC));
	assert_false(progress_note_wasted_try(&p, 4 * USEC_PER_SEC, 4 * USEC_PER_SEC));

	progress_init(&p, TIMEOUT_FIXED, START_US);
	assert_false(progress_note_wasted_try(&p, USEC_PER_SEC, USEC_PER_SEC));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_the_results_ahead_count_for_ever),
		cmocka_unit_test(the_timeout_of_a_caller_is_kept),
		cmocka_unit_test(a_sign_counts_once_and_not_from_before_the_start),
		cmocka_unit_test(time_in_a_queue_does_not_count_as_starvation),
		cmocka_unit_test(without_a_quorum_one_timeout_of_lost_time_is_excused),
		cmocka_unit_test(without_a_quorum_the_wait_behind_others_does_not_count),
		cmocka_unit_test(wasted_tries_double_a_default_timeout_twice),
	};
	return test_run("progress", tests);
}
