/* SPDX-License-Identifier: Apache-2.0 */
/* A client on a machine that was suspended: only its clocks are made to say so. */
#include "tests/support/test.h"

#include <kv/client.h>
#include <stdatomic.h>
#include <time.h>

#include "base/clock.h"
#include "tests/support/bed.h"

static atomic_int suspended_seconds;

int __real_clock_gettime(clockid_t id, struct timespec *ret);
int __wrap_clock_gettime(clockid_t id, struct timespec *ret);

int __wrap_clock_gettime(clockid_t id, struct timespec *ret)
{
	int result = __real_clock_gettime(id, ret);
	if (id == CLOCK_BOOTTIME)
		ret->tv_sec += suspended_seconds;
	return result;
}

static void the_first_write_after_it_is_not_older_than_those_of_others(void **state)
{
	struct bed b = bed_make(1, "20000");
	struct kv_slice key = kv_slice_str("k");
	assert_int_equal(kv_put(b.client, NULL, key, key, NULL, &b.err), KV_OK);
	suspended_seconds = 3600;
	assert_int_equal(kv_put(b.client, NULL, key, key, NULL, &b.err), KV_OK);
	assert_true(fake_request(b.f, 1).t0 >= FAKE_HLC + hlc_from_ms(3600 * 1000));
	bed_free(&b);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_first_write_after_it_is_not_older_than_those_of_others),
	};
	return test_run("suspend", tests);
}
