/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <sched.h>
#include <unistd.h>

#include "base/machine.h"

static void a_limit_counts_if_it_is_one(void **state)
{
	assert_int_equal(machine_memory_within(1000, "500\n"), 500);
	assert_int_equal(machine_memory_within(1000, "1000"), 1000);
	assert_int_equal(machine_memory_within(1000, "9223372036854771712"), 1000);
	assert_int_equal(machine_memory_within(1000, "99999999999999999999999"), 1000);
	assert_int_equal(machine_memory_within(1000, "max\n"), 1000);
	assert_int_equal(machine_memory_within(1000, ""), 1000);
	assert_int_equal(machine_memory_within(1000, "0"), 1000);
}

static void this_machine_has_memory(void **state)
{
	uint64_t bytes = machine_memory();
	assert_true(bytes >= 16 << 20);
	assert_true(bytes <= (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE));
}

static void a_share_of_the_processors_is_rounded_up(void **state)
{
	assert_int_equal(machine_cores_within(64, "200000 100000\n"), 2);
	assert_int_equal(machine_cores_within(64, "250000 100000"), 3);
	assert_int_equal(machine_cores_within(64, "1000 100000"), 1);
	assert_int_equal(machine_cores_within(2, "400000 100000"), 2);
	assert_int_equal(machine_cores_within(64, "max 100000\n"), 64);
	assert_int_equal(machine_cores_within(64, "-1 100000"), 64); /* version 1 says so */
	assert_int_equal(machine_cores_within(64, "0 100000"), 64);
	assert_int_equal(machine_cores_within(64, "100000 0"), 64);
	assert_int_equal(machine_cores_within(64, ""), 64);
}

static void processors_that_it_may_not_run_on_do_not_count(void **state)
{
	cpu_set_t all, one;
	assert_int_equal(sched_getaffinity(0, sizeof all, &all), 0);
	assert_true(machine_cores() >= 1);
	assert_true(machine_cores() <= (uint64_t)CPU_COUNT(&all));
	CPU_ZERO(&one);
	for (int i = 0; i < CPU_SETSIZE && CPU_COUNT(&one) == 0; i++) {
		if (CPU_ISSET(i, &all))
			CPU_SET(i, &one);
	}
	assert_int_equal(sched_setaffinity(0, sizeof one, &one), 0);
	assert_int_equal(machine_cores(), 1);
	assert_int_equal(sched_setaffinity(0, sizeof all, &all), 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_limit_counts_if_it_is_one),
		cmocka_unit_test(this_machine_has_memory),
		cmocka_unit_test(a_share_of_the_processors_is_rounded_up),
		cmocka_unit_test(processors_that_it_may_not_run_on_do_not_count),
	};
	return test_run("machine", tests);
}
