/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "server/link/flow.h"

enum { BACKLOG = 6 << 20, SAMPLES = 10 };

/** How many samples show a transfer, if STEP bytes of the backlog are acknowledged before each, and MOST in all. */
static uint32_t count_transfers(size_t step, size_t most)
{
	struct flow_out f = {.written = BACKLOG};
	uint32_t count = 0;
	assert_true(flow_out_has_burst(&f, 0));
	flow_out_mark(&f, 0, 1);
	for (size_t i = 1; i <= SAMPLES && f.marked_us != 0; i++)
		count += flow_out_sample(&f, BACKLOG - MIN(i * step, most), 0, 1 + i * FLOW_SAMPLE_US);
	return count;
}

static void only_a_backlog_that_drains_slowly_is_a_transfer(void **state)
{
	assert_int_equal(count_transfers(1000, BACKLOG), SAMPLES - 1);
	assert_int_equal(count_transfers(BACKLOG, BACKLOG), 0);
	assert_int_equal(count_transfers(BACKLOG, BACKLOG / 2), 0);
	assert_false(flow_out_has_burst(&(struct flow_out){.written = 1000}, 0));
}

static void only_a_frame_that_arrives_slowly_is_a_transfer(void **state)
{
	struct flow_in f = {0};
	assert_false(flow_in_partial(&f, USEC_PER_SEC));
	assert_false(flow_in_partial(&f, USEC_PER_SEC + FLOW_SLOW_US - 1));
	assert_true(flow_in_partial(&f, USEC_PER_SEC + FLOW_SLOW_US));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_backlog_that_drains_slowly_is_a_transfer),
		cmocka_unit_test(only_a_frame_that_arrives_slowly_is_a_transfer),
	};
	return test_run("flow", tests);
}
