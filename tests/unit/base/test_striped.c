/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <pthread.h>

#include "base/striped.h"

enum { THREADS = STRIPES + 8, ROUNDS = 1000, TAKEN = 700, GIVEN = 200 };

static struct striped gauge, counter;

static void *take_and_give(void *data)
{
	for (unsigned i = 0; i < ROUNDS; i++) {
		striped_add(&gauge, TAKEN);
		striped_add(&gauge, -GIVEN);
		striped_count(&counter, 1);
	}
	return NULL;
}

static void sums_and_limits_are_exact_with_more_threads_than_stripes(void **state)
{
	pthread_t threads[THREADS];
	for (unsigned i = 0; i < THREADS; i++)
		assert_int_equal(pthread_create(&threads[i], NULL, take_and_give, NULL), 0);
	for (unsigned i = 0; i < THREADS; i++)
		assert_int_equal(pthread_join(threads[i], NULL), 0);
	const int64_t sum = (int64_t)THREADS * ROUNDS * (TAKEN - GIVEN);
	assert_int_equal(striped_sum(&counter), THREADS * ROUNDS);
	assert_int_equal(striped_sum(&gauge), sum);
	assert_in_range(striped_bound(&gauge), sum, sum + 2 * STRIPED_ERROR_MAX);
	striped_add(&gauge, -sum);
	assert_int_equal(striped_sum(&gauge), 0);
	assert_in_range(striped_bound(&gauge), 0, 2 * STRIPED_ERROR_MAX);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(sums_and_limits_are_exact_with_more_threads_than_stripes),
	};
	return test_run("striped", tests);
}
