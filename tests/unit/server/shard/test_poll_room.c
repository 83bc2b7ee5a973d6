/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "server/shard/poll_room.h"
#include "server/sys/server_limits.h"

enum { PAGE = 1 << 20, MEMORY = 64 << 20 };

static struct budget budget = {.limit = MEMORY};
static struct workspace_desk desk = {.budget = &budget};
static struct conn_set set = {.config.desk = &desk, .config.output_max = CONN_OUTPUT_MAX};

static void a_poll_that_was_refused_has_room_that_new_ones_cannot_take(void **state)
{
	struct conn c = {.set = &set};
	assert_true(poll_room_on(&c, VALUE_SIZE_MAX, 0));
	c.out.size = POLL_ROOM_FIRST;
	assert_false(poll_room_on(&c, PAGE, 0));
	assert_true(poll_room_on(&c, PAGE, 1));
	c.out.size = POLL_ROOM_FIRST + POLL_AGE_MAX * POLL_ROOM_STEP;
	assert_false(poll_room_on(&c, PAGE, UINT32_MAX));
	assert_true(poll_room_on(&c, POLL_SMALL_SIZE, 0));
}

static void a_large_reply_waits_while_memory_is_short(void **state)
{
	const struct conn c = {.set = &set};
	budget_charge(&budget, BUDGET_REPLIES, MEMORY + 1);
	assert_false(poll_room_on(&c, PAGE, POLL_AGE_MAX));
	assert_true(poll_room_on(&c, 4096, 0));
	budget_refund(&budget, BUDGET_REPLIES, MEMORY + 1);
}

static void refused_polls_get_turns_in_order_and_within_a_minute(void **state)
{
	struct conn c = {.set = &set};
	usec_t now_us = USEC_PER_SEC;
	for (uint32_t i = 1; i < 100; i++) {
		const struct msg m = poll_refusal(&c, OP_WATCH, i, POLL_RETRY_RATE, 0, now_us);
		assert_int_equal(m.result.status, KV_AGAIN);
		assert_int_equal(m.result.retry_after_ms, MIN(i, 60u) * 1000 + 1);
	}
	now_us += 2 * POLL_RETRY_MAX_US;
	assert_int_equal(poll_refusal(&c, OP_WAIT, 1, POLL_RETRY_RATE, 0, now_us).result.retry_after_ms, 1001);
}

static void a_poll_that_is_refused_again_and_again_backs_off(void **state)
{
	struct conn c = {.set = &set};
	for (uint32_t age = 1; age < 40; age++) {
		const struct msg m = poll_refusal(&c, OP_WATCH, age, 4096, age, age * USEC_PER_SEC);
		assert_int_equal(m.result.retry_after_ms, age < 10 ? 1u << age : 1024);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_poll_that_was_refused_has_room_that_new_ones_cannot_take),
		cmocka_unit_test(a_large_reply_waits_while_memory_is_short),
		cmocka_unit_test(refused_polls_get_turns_in_order_and_within_a_minute),
		cmocka_unit_test(a_poll_that_is_refused_again_and_again_backs_off),
	};
	return test_run("poll_room", tests);
}
