/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "replication/core/core.h"

enum { TICKS_PER_SEC = 100, CLIENTS_PER_TICK = 10, MIB = 1 << 20 };

/** A machine on which client latency is LATENCY_US, and ten times as much while more than SPARE bytes a second move. */
struct machine {
	uint32_t clients; /* operations a tick */
	usec_t latency_us;
	uint64_t spare;
	uint64_t demand; /* bytes a second that a transfer would move without a limit */
};

static struct node_core *core_new(void)
{
	struct node_core *core = xcalloc(1, sizeof *core);
	core->config = (struct core_config){
		.shard_count = 1, .ops_max = 100, .tick_us = TICK_US, .transfer_rate = TRANSFER_RATE_DEFAULT};
	core->now.mono_us = 10 * USEC_PER_SEC;
	pace_init(core);
	return core;
}

/** Returns the bytes a second that were transferred. */
static uint64_t seconds(struct node_core *core, uint32_t count, struct machine m)
{
	uint64_t total = 0;
	for (uint32_t i = 0; i < count * TICKS_PER_SEC; i++) {
		core->now.mono_us += TICK_US;
		pace_tick(core);
		uint64_t moved = 0;
		for (; moved < m.demand / TICKS_PER_SEC && pace_allows(core, PACE_OUT); moved += 1024)
			pace_spend(core, PACE_OUT, 1024);
		for (uint32_t k = 0; k < m.clients; k++)
			pace_observe(&core->pace, m.latency_us * (moved * TICKS_PER_SEC > m.spare ? 10 : 1));
		total += moved;
	}
	return total / count;
}

static const struct machine at_rest = {.clients = CLIENTS_PER_TICK, .latency_us = 3000, .spare = UINT64_MAX};

static struct machine transferring(usec_t latency_us, uint64_t spare)
{
	return (struct machine){CLIENTS_PER_TICK, latency_us, spare, UINT64_MAX};
}

static void without_clients_the_rate_is_the_ceiling_which_may_change(void **state)
{
	struct node_core *core = core_new();
	struct machine idle = {.demand = UINT64_MAX};
	assert_in_range(seconds(core, 2, idle), 250 * MIB, 260 * MIB);
	core->config.transfer_rate = 8 * MIB;
	assert_in_range(seconds(core, 2, idle), 7 * MIB, 9 * MIB);
	core->config.shard_count = 64; /* each has less than the usual minimum */
	assert_in_range(seconds(core, 2, idle), MIB / 10, MIB / 7);
	free(core);
}

static void the_rate_settles_below_the_spare_capacity(void **state)
{
	struct node_core *core = core_new();
	seconds(core, 3, at_rest);
	assert_in_range(seconds(core, 1, transferring(3000, 20 * MIB)), TRANSFER_RATE_MIN,
			2 * MIB); /* it starts slowly */
	seconds(core, 2, transferring(3000, 20 * MIB));
	assert_in_range(seconds(core, 10, transferring(3000, 20 * MIB)), 10 * MIB, 20 * MIB);
	seconds(core, 1, transferring(3000, 4 * MIB));
	assert_in_range(seconds(core, 10, transferring(3000, 4 * MIB)), 2 * MIB, 4 * MIB);
	free(core);
}

static void a_transfer_gets_the_minimum_under_any_load(void **state)
{
	struct node_core *core = core_new();
	seconds(core, 3, at_rest);
	core->op_count = 60;
	assert_in_range(seconds(core, 5, transferring(3000, 0)), TRANSFER_RATE_MIN * 9 / 10,
			TRANSFER_RATE_MIN * 11 / 10);
	free(core);
}

static void latency_that_the_transfer_does_not_cause_becomes_the_baseline(void **state)
{
	struct node_core *core = core_new();
	seconds(core, 3, at_rest);
	seconds(core, 3, transferring(3000, 20 * MIB));
	seconds(core, 10, transferring(30000, 20 * MIB));
	assert_in_range(seconds(core, 10, transferring(30000, 20 * MIB)), 10 * MIB, 20 * MIB);
	free(core);
}

static void a_load_that_has_become_lighter_is_protected(void **state)
{
	struct node_core *core = core_new();
	seconds(core, 3, (struct machine){.clients = CLIENTS_PER_TICK, .latency_us = 50000, .spare = UINT64_MAX});
	seconds(core, 3, transferring(3000, 8 * MIB));
	assert_in_range(seconds(core, 5, transferring(3000, 8 * MIB)), 4 * MIB, 8 * MIB);
	free(core);
}

static void clients_that_arrive_during_a_transfer_slow_it_at_once(void **state)
{
	struct node_core *core = core_new();
	seconds(core, 3, (struct machine){.demand = 100 * MIB});
	seconds(core, 1, transferring(3000, 8 * MIB));
	assert_in_range(seconds(core, 5, transferring(3000, 8 * MIB)), 4 * MIB, 8 * MIB);
	free(core);
}

static void a_rate_that_is_not_used_does_not_grow(void **state)
{
	struct node_core *core = core_new();
	struct machine m = at_rest;
	seconds(core, 3, m);
	m.demand = 2 * MIB;
	seconds(core, 10, m);
	assert_in_range(core->pace.rate, 2 * MIB, 6 * MIB);
	free(core);
}

/** Twenty operations a second, of which every STRAY_EVERY-th is slow by chance. Returns the bytes a second that moved. */
static uint64_t light_seconds(struct node_core *core, uint32_t count, uint32_t stray_every, struct machine m)
{
	uint64_t total = 0;
	for (uint32_t i = 0; i < count * TICKS_PER_SEC; i++) {
		core->now.mono_us += TICK_US;
		pace_tick(core);
		uint64_t moved = 0;
		for (; moved < m.demand / TICKS_PER_SEC && pace_allows(core, PACE_OUT); moved += 1024)
			pace_spend(core, PACE_OUT, 1024);
		bool slow = moved * TICKS_PER_SEC > m.spare || i / 5 % stray_every == stray_every - 1;
		if (i % 5 == 0)
			pace_observe(&core->pace, m.latency_us * (slow ? 10 : 1));
		total += moved;
	}
	return total / count;
}

static void a_light_load_leaves_the_spare_capacity_to_the_transfer(void **state)
{
	struct node_core *core = core_new();
	light_seconds(core, 3, UINT32_MAX, at_rest);
	light_seconds(core, 8, 30, transferring(3000, 20 * MIB));
	assert_in_range(light_seconds(core, 20, 30, transferring(3000, 20 * MIB)), 10 * MIB, 20 * MIB);
	light_seconds(core, 4, 30, transferring(3000, 4 * MIB));
	assert_in_range(light_seconds(core, 20, 30, transferring(3000, 4 * MIB)), 2 * MIB, 4 * MIB);
	free(core);
}

static void a_small_window_that_is_a_little_slow_needs_a_second_one(void **state)
{
	struct node_core *core = core_new();
	light_seconds(core, 3, UINT32_MAX, at_rest);
	light_seconds(core, 5, UINT32_MAX, transferring(3000, UINT64_MAX));
	light_seconds(core, 1, UINT32_MAX, transferring(9000, UINT64_MAX));
	uint64_t rate = core->pace.rate;
	light_seconds(core, 2, UINT32_MAX, transferring(3000, UINT64_MAX));
	assert_true(core->pace.rate >= rate * 3 / 2);
	light_seconds(core, 1, UINT32_MAX, transferring(9000, UINT64_MAX));
	rate = core->pace.rate;
	light_seconds(core, 2, UINT32_MAX, transferring(9000, UINT64_MAX));
	assert_true(core->pace.rate <= rate / 2);
	free(core);
}

static void an_overdraft_is_paid_off(void **state)
{
	struct node_core *core = core_new();
	core->config.transfer_rate = MIB;
	pace_tick(core);
	assert_true(pace_allows(core, PACE_IN));
	pace_spend(core, PACE_IN, 4 * MIB);
	assert_false(pace_allows(core, PACE_IN));
	assert_true(pace_tick_us(core) < TICK_US);
	assert_true(pace_allows(core, PACE_OUT)); /* the directions do not share */
	uint32_t ticks = 0;
	for (; !pace_allows(core, PACE_IN); ticks++) {
		core->now.mono_us += TICK_US;
		pace_tick(core);
	}
	assert_int_equal(pace_tick_us(core), TICK_US);
	assert_in_range(ticks, 3 * TICKS_PER_SEC, 5 * TICKS_PER_SEC);
	free(core);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(without_clients_the_rate_is_the_ceiling_which_may_change),
		cmocka_unit_test(the_rate_settles_below_the_spare_capacity),
		cmocka_unit_test(a_transfer_gets_the_minimum_under_any_load),
		cmocka_unit_test(latency_that_the_transfer_does_not_cause_becomes_the_baseline),
		cmocka_unit_test(a_load_that_has_become_lighter_is_protected),
		cmocka_unit_test(clients_that_arrive_during_a_transfer_slow_it_at_once),
		cmocka_unit_test(a_rate_that_is_not_used_does_not_grow),
		cmocka_unit_test(a_light_load_leaves_the_spare_capacity_to_the_transfer),
		cmocka_unit_test(a_small_window_that_is_a_little_slow_needs_a_second_one),
		cmocka_unit_test(an_overdraft_is_paid_off),
	};
	return test_run("pace", tests);
}
