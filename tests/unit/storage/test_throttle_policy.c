/* SPDX-License-Identifier: Apache-2.0 */
/* The policy against a model of level 0, for ten minutes of simulated time. */
#include "tests/support/test.h"

#include "storage/throttle_policy.h"

enum { LEVEL_SIZE = 192 << 20, WRITE_SIZE = 500 << 10, SECONDS = 600, WARM_UP_SECONDS = 120 };

/** Rates are in MB/s. */
struct load {
	double offered;  /* by the writers */
	double capacity; /* of compactions */
	double deeper;   /* the share of their time that goes to the levels below, after level 0 is freed */
};

struct outcome {
	double mean, least; /* of the seconds */
	double backlog_max, settled_backlog_max;
	usec_t wait_max_us;
};

/** One thread compacts all of level 0 at a time. */
struct level {
	double size, compacting;
	usec_t freed_us, idle_us;
};

static void compact(struct level *level, struct load load, usec_t now_us)
{
	if (now_us >= level->freed_us) {
		level->size -= level->compacting;
		level->compacting = 0;
	}
	if (now_us < level->idle_us || level->size < LEVEL_SIZE)
		return;

	level->compacting = level->size;
	level->freed_us = now_us + (usec_t)(level->size / load.capacity * (1 - load.deeper));
	level->idle_us = now_us + (usec_t)(level->size / load.capacity);
}

static struct outcome run(struct load load)
{
	struct throttle_policy policy;
	struct level level = {0};
	struct outcome o = {.least = load.offered};
	double seconds[SECONDS] = {0};
	throttle_policy_init(&policy, LEVEL_SIZE, 0);

	for (usec_t now_us = 0; now_us < SECONDS * USEC_PER_SEC;) {
		compact(&level, load, now_us);
		double backlog = level.size / LEVEL_SIZE;
		if (throttle_policy_wants_look(&policy, now_us))
			throttle_policy_look(&policy, backlog, now_us);
		usec_t wait_us = throttle_policy_admit(&policy, WRITE_SIZE, now_us);

		o.wait_max_us = MAX(o.wait_max_us, wait_us);
		o.backlog_max = MAX(o.backlog_max, backlog);
		if (now_us > WARM_UP_SECONDS * USEC_PER_SEC)
			o.settled_backlog_max = MAX(o.settled_backlog_max, backlog);
		seconds[now_us / USEC_PER_SEC] += WRITE_SIZE / 1e6;
		level.size += WRITE_SIZE;
		now_us += wait_us + (usec_t)(WRITE_SIZE / load.offered);
	}

	for (size_t i = 0; i < SECONDS; i++) {
		o.mean += seconds[i] / SECONDS;
		o.least = MIN(o.least, seconds[i]);
	}
	print_message("# %.0f of %.0f MB/s: at least %.0f, backlog %.1f, later %.1f\n", o.mean, load.offered,
		      o.least, o.backlog_max, o.settled_backlog_max);
	return o;
}

static void writers_get_what_compactions_manage_in_every_second(void **state)
{
	static const struct load loads[] = {{60, 50, 0},    {100, 50, 0},  {100, 50, 0.7},
					    {250, 50, 0.3}, {30, 10, 0.5}, {2000, 400, 0.5}};
	for (size_t i = 0; i < ARRAY_SIZE(loads); i++) {
		struct outcome o = run(loads[i]);
		assert_true(o.mean > 0.95 * loads[i].capacity);
		assert_true(o.least > o.mean / 4);
		assert_true(o.wait_max_us < 200 * USEC_PER_MSEC);
		assert_true(o.backlog_max < THROTTLE_STEEP + 1);
		assert_true(o.settled_backlog_max < THROTTLE_STEEP + 0.5);
	}
}

static void a_load_that_compactions_manage_never_waits(void **state)
{
	assert_int_equal(run((struct load){35, 50, 0}).wait_max_us, 0);
	assert_int_equal(run((struct load){48, 50, 0.7}).wait_max_us, 0);
}

static void compactions_that_hang_leave_a_trickle(void **state)
{
	struct outcome o = run((struct load){100, 0.001, 0});
	assert_true(o.backlog_max < 3 * THROTTLE_STEEP);
	assert_in_range(o.wait_max_us, THROTTLE_WAIT_MAX_US / 2, THROTTLE_WAIT_MAX_US);
}

static void a_light_writer_does_not_wait_for_the_backlog_of_others(void **state)
{
	struct throttle_policy policy;
	throttle_policy_init(&policy, LEVEL_SIZE, 0);
	for (usec_t now_us = USEC_PER_SEC; now_us < 60 * USEC_PER_SEC; now_us += USEC_PER_MSEC) {
		throttle_policy_look(&policy, THROTTLE_STEEP, now_us);
		assert_int_equal(throttle_policy_admit(&policy, 500, now_us), 0);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(writers_get_what_compactions_manage_in_every_second),
		cmocka_unit_test(a_load_that_compactions_manage_never_waits),
		cmocka_unit_test(compactions_that_hang_leave_a_trickle),
		cmocka_unit_test(a_light_writer_does_not_wait_for_the_backlog_of_others),
	};
	return test_run("throttle_policy", tests);
}
