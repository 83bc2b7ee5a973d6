/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "server/shard/memory_bound.h"

enum { FIXED_MIB = 500, LIMIT_MIB = 256, MARGIN_MIB = 256, BOUND_MIB = FIXED_MIB + LIMIT_MIB + MARGIN_MIB };

#define MIB ((uint64_t)1 << 20)

static struct budget budget;
static struct memory_bound bound;
static size_t held_size;
static usec_t now_us;

static void start(uint64_t machine_mib)
{
	budget_init(&budget, LIMIT_MIB * MIB);
	held_size = 0;
	bound = (struct memory_bound){
		.fixed_size = FIXED_MIB * MIB, .margin_size = MARGIN_MIB * MIB, .machine_size = machine_mib * MIB};
}

/** After a minute in which the process has RESIDENT_MIB, and requests hold HELD_MIB of that. */
static bool is_overdrawn_at(uint64_t resident_mib, uint64_t held_mib)
{
	budget_settle(&budget, BUDGET_REPLIES, &held_size, held_mib * MIB);
	for (int i = 0; i < 60; i++) {
		now_us += USEC_PER_SEC;
		memory_bound_judge(&bound, &budget, resident_mib * MIB, now_us);
	}
	return budget.is_overdrawn;
}

static void the_account_shrinks_while_requests_take_the_node_near_its_bound(void **state)
{
	start(/* machine_mib= */ 64 << 10);
	assert_false(is_overdrawn_at(FIXED_MIB, 0));
	assert_false(is_overdrawn_at(FIXED_MIB + LIMIT_MIB, LIMIT_MIB));
	assert_true(is_overdrawn_at(BOUND_MIB, LIMIT_MIB));
	assert_false(is_overdrawn_at(FIXED_MIB, 0));
}

static void what_a_calm_node_needs_slows_no_request_on_a_large_machine(void **state)
{
	start(/* machine_mib= */ 64 << 10);
	assert_false(is_overdrawn_at(2 * BOUND_MIB, 0));
	assert_int_not_equal(bound.tight_until_us, 0); /* freed memory still goes back at once */
	assert_false(is_overdrawn_at(2 * BOUND_MIB + LIMIT_MIB, LIMIT_MIB));
	assert_true(is_overdrawn_at(2 * BOUND_MIB + LIMIT_MIB + MARGIN_MIB, LIMIT_MIB));

	/* The allowance goes with the need. */
	assert_false(is_overdrawn_at(FIXED_MIB, 0));
	assert_true(is_overdrawn_at(BOUND_MIB, LIMIT_MIB));
}

static void a_machine_without_room_gets_no_allowance(void **state)
{
	start(/* machine_mib= */ BOUND_MIB);
	assert_true(is_overdrawn_at(BOUND_MIB - 1, 0));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_account_shrinks_while_requests_take_the_node_near_its_bound),
		cmocka_unit_test(what_a_calm_node_needs_slows_no_request_on_a_large_machine),
		cmocka_unit_test(a_machine_without_room_gets_no_allowance),
	};
	return test_run("memory_bound", tests);
}
