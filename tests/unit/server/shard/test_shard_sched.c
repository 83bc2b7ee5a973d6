/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <sched.h>

#include "server/shard/shard_sched.h"

static void start_in(int class) { assert_int_equal(sched_setscheduler(0, class, &(struct sched_param){0}), 0); }

/** The thread's class after a second of that. */
static int class_after(struct shard_sched *s, uint64_t messages, uint64_t rounds)
{
	s->messages += messages;
	s->rounds += rounds;
	shard_sched_choose(s, s->since_us + USEC_PER_SEC);
	return sched_getscheduler(0);
}

static void a_shard_waits_its_turn_while_many_ask_and_no_longer(void **state)
{
	struct shard_sched s = {0};
	start_in(SCHED_OTHER);
	assert_int_equal(class_after(&s, 20000, 5000), SCHED_BATCH);
	assert_int_equal(class_after(&s, 20000, 2000), SCHED_BATCH);
	assert_int_equal(class_after(&s, 0, 10), SCHED_OTHER);
}

static void one_fast_client_is_no_crowd_nor_are_a_few_bursts(void **state)
{
	struct shard_sched s = {0};
	start_in(SCHED_OTHER);
	assert_int_equal(class_after(&s, 50000, 50000), SCHED_OTHER);
	assert_int_equal(class_after(&s, 1000, 20), SCHED_OTHER);
}

static void a_class_that_the_operator_chose_stays(void **state)
{
	struct shard_sched s = {0};
	start_in(SCHED_BATCH);
	assert_int_equal(class_after(&s, 20000, 5000), SCHED_BATCH);
	assert_int_equal(class_after(&s, 0, 10), SCHED_BATCH);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_shard_waits_its_turn_while_many_ask_and_no_longer),
		cmocka_unit_test(one_fast_client_is_no_crowd_nor_are_a_few_bursts),
		cmocka_unit_test(a_class_that_the_operator_chose_stays),
	};
	return test_run("shard_sched", tests);
}
