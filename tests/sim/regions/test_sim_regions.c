/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Clusters across regions: latency in round trips, fairness, progress when a region is cut off, and batches of seeds as
 * kvsim --regions runs them. KV_SIM_FIRST and KV_SIM_REGION_SEEDS choose other seeds.
 */
#include "tests/support/test.h"

#include "replication/peers/peers_limits.h"
#include "tests/sim/regions/regions.h"
#include "tests/sim/regions/stopwatch.h"
#include "tests/sim/run/batch.h"
#include "tests/sim/run/hot.h"
#include "tests/sim/txn/run.h"

#define MS       USEC_PER_MSEC
#define LOCAL_US (3 * MS) /* for the disks and the hops within a region */

enum { SEEDS_DEFAULT = 12, SHARED_KEYS = 4 };

static const char *const names[] = {"get", "put", "increment", "CAS", "transaction"};

static usec_t quorum_us(const struct stopwatch *w, uint32_t node)
{
	const struct sim_options *o = &w->sim->options;
	uint32_t own = sim_region_of(o, node);
	return MIN(sim_regions_trip_us(o, own, (own + 1) % SIM_REGIONS),
		   sim_regions_trip_us(o, own, (own + 2) % SIM_REGIONS));
}

static usec_t longest_us(const struct stopwatch *w) { return sim_regions_span_us(&w->sim->options); }

static void print_clients(struct stopwatch *w)
{
	for (struct timed_client *c = w->clients; c < w->clients + w->count; c++)
		print_message("# %s at node %u: %u done, %u refused, %u in doubt; p50 %u, p90 %u, slowest %u ms\n",
			      names[c->kind], c->node, c->done, c->refused, c->doubted,
			      c->done ? (unsigned)(stopwatch_percentile_us(c, 50) / MS) : 0,
			      c->done ? (unsigned)(stopwatch_percentile_us(c, 90) / MS) : 0,
			      (unsigned)(c->slowest_us / MS));
}

static void run(struct stopwatch *w, usec_t us)
{
	sim_until(w->sim, NULL, us);
	stopwatch_stop(w);
	print_clients(w);
}

static void check_rounds(uint32_t nodes, uint32_t ab, uint32_t ac, uint32_t bc)
{
	static const uint32_t rounds[] = {
		[TIMED_GET] = 1, [TIMED_PUT] = 1, [TIMED_INCREMENT] = 2, [TIMED_CAS] = 2, [TIMED_TXN] = 3};
	struct stopwatch w;
	stopwatch_init(&w, nodes, ab, ac, bc);
	for (enum timed_kind kind = 0; kind < TIMED_KINDS; kind++) {
		for (uint16_t node = 0; node < SIM_REGIONS; node++)
			stopwatch_add(&w, (struct timed_client){.kind = kind, .node = node, .think_us = 50 * MS});
		run(&w, 30 * longest_us(&w));
		for (struct timed_client *c = w.clients; c < w.clients + w.count; c++) {
			usec_t trip_us = quorum_us(&w, c->node);
			assert_int_equal(c->refused + c->doubted, 0);
			assert_in_range(stopwatch_percentile_us(c, 90), trip_us,
					rounds[kind] * trip_us + trip_us / 4 + LOCAL_US);
		}
		stopwatch_clear(&w);
	}
	stopwatch_release(&w);
}

static void requests_take_their_rounds_to_the_nearest_quorum(void **state) { check_rounds(3, 20, 70, 90); }

static void nodes_forward_within_their_region(void **state) { check_rounds(9, 20, 70, 90); }

static void default_deadlines_allow_for_400_ms(void **state) { check_rounds(3, 400, 400, 400); }

/** The keys differ in the order of their replicas. The client in the last region is busy, or writes now and then. */
static void check_contention(enum timed_kind kind, uint32_t ab, uint32_t ac, uint32_t bc, uint32_t p90_trips)
{
	struct stopwatch w;
	stopwatch_init(&w, 3, ab, ac, bc);
	for (uint32_t key = 1; key <= SHARED_KEYS; key++) {
		stopwatch_add(&w, (struct timed_client){.kind = kind, .node = 0, .key = key});
		if (key > 2)
			stopwatch_add(&w, (struct timed_client){.kind = kind, .node = 1, .key = key});
		stopwatch_add(
			&w, (struct timed_client){
				    .kind = kind, .node = 2, .key = key, .think_us = key % 2 * 5 * longest_us(&w)});
		run(&w, 150 * longest_us(&w));
		int64_t done = 0, sum = 0;
		for (struct timed_client *c = w.clients; c < w.clients + w.count; c++) {
			assert_int_equal(c->refused + c->doubted, 0);
			assert_in_range(stopwatch_percentile_us(c, 90), 0, p90_trips * longest_us(&w));
			done += c->done;
			sum = MAX(sum, c->sum);
		}
		if (kind != TIMED_PUT)
			assert_int_equal(sum, done);
		stopwatch_clear(&w);
	}
	stopwatch_release(&w);
}

static void a_far_increment_does_not_starve(void **state) { check_contention(TIMED_INCREMENT, 20, 70, 90, 4); }

static void a_far_put_does_not_starve(void **state) { check_contention(TIMED_PUT, 20, 70, 90, 4); }

static void a_far_transaction_does_not_starve(void **state) { check_contention(TIMED_TXN, 20, 70, 90, 8); }

static void an_increment_from_400_ms_away_does_not_starve(void **state)
{
	check_contention(TIMED_INCREMENT, 20, 400, 400, 4);
}

static void increments_at_equal_distances_do_not_starve(void **state)
{
	check_contention(TIMED_INCREMENT, 100, 100, 100, 6);
}

static void far_reads_and_writes_that_cannot_be_delegated_do_not_starve(void **state)
{
	struct stopwatch w;
	stopwatch_init(&w, 3, 20, 70, 90);
	for (uint32_t key = 1; key <= SHARED_KEYS; key++) {
		enum timed_kind kind = key % 2 ? TIMED_GET : TIMED_INCREMENT;
		stopwatch_add(
			&w, (struct timed_client){.kind = TIMED_INCREMENT, .node = 0, .key = key, .unnamed = true});
		stopwatch_add(&w, (struct timed_client){.kind = kind, .node = 2, .key = key, .unnamed = true});
		run(&w, 100 * longest_us(&w));
		for (struct timed_client *c = w.clients; c < w.clients + w.count; c++) {
			assert_int_equal(c->refused + c->doubted, 0);
			assert_in_range(stopwatch_percentile_us(c, 90), 0, 4 * longest_us(&w));
		}
		stopwatch_clear(&w);
	}
	stopwatch_release(&w);
}

/** Checks the clients with keys of their own. Returns how much later than usual the shared keys had their next commit. */
static usec_t check_stalls(const struct stopwatch *w, uint32_t lost)
{
	usec_t txn_us =
		3 * sim_regions_trip_us(&w->sim->options, (lost + 1) % SIM_REGIONS, (lost + 2) % SIM_REGIONS);
	usec_t shared_us = USEC_NEVER;
	for (const struct timed_client *c = w->clients; c < w->clients + w->count; c++) {
		if (c->node == lost)
			continue;
		assert_true(w->sim->now_us - c->done_us < USEC_PER_SEC + 4 * txn_us);
		if (c->key) {
			shared_us = MIN(shared_us, c->stall_us);
			continue;
		}
		assert_int_equal(c->refused + c->doubted, 0);
		assert_in_range(c->stall_us, 0, txn_us + 2 * OVERDUE_US);
	}
	print_message("# without region %u: %u ms between commits\n", lost, (unsigned)(shared_us / MS));
	return shared_us - MIN(shared_us, txn_us);
}

/**
 * All regions want the same keys, so the lost one may hold their locks, or be where the others queue. In that last case both others
 * clean up after it, which takes just over a second if they get in each other's way.
 */
static void transactions_stall_for_under_a_second_when_a_region_is_cut_off(void **state)
{
	struct stopwatch w;
	stopwatch_init(&w, 3, 20, 70, 90);
	uint32_t long_stalls = 0;
	for (uint32_t round = 0; round < 4 * SIM_REGIONS; round++) {
		uint32_t lost = round % SIM_REGIONS;
		for (uint16_t node = 0; node < SIM_REGIONS; node++) {
			stopwatch_add(&w, (struct timed_client){.kind = TIMED_TXN, .node = node, .key = 1 + round});
			stopwatch_add(&w,
				      (struct timed_client){.kind = TIMED_TXN, .node = node, .think_us = 50 * MS});
		}
		sim_until(w.sim, NULL, 1000 * MS + round * 137 * MS);
		sim_regions_isolate(w.sim, lost, /* cut= */ true);
		for (struct timed_client *c = w.clients; c < w.clients + w.count; c++)
			c->stall_us = 0;
		run(&w, 3 * USEC_PER_SEC);
		usec_t stall_us = check_stalls(&w, lost);
		assert_in_range(stall_us, 0, lost == 2 ? USEC_PER_SEC / 2 : 3 * USEC_PER_SEC / 2);
		long_stalls += stall_us >= USEC_PER_SEC;
		stopwatch_clear(&w);
		sim_regions_isolate(w.sim, lost, /* cut= */ false);
		sim_until(w.sim, NULL, 3 * USEC_PER_SEC);
	}
	assert_in_range(long_stalls, 0, 1);
	stopwatch_release(&w);
}

/** A write that is sent before any response is missed cannot know. */
static void an_isolated_region_refuses_strong_writes(void **state)
{
	struct stopwatch w;
	stopwatch_init(&w, 3, 20, 70, 90);
	for (uint16_t lost = 0; lost < SIM_REGIONS; lost++) {
		for (enum timed_kind kind = TIMED_PUT; kind < TIMED_KINDS; kind++)
			stopwatch_add(&w, (struct timed_client){.kind = kind, .node = lost, .think_us = 20 * MS});
		sim_until(w.sim, NULL, USEC_PER_SEC);
		usec_t cut_us = w.sim->now_us, noticed_us = cut_us + 3 * longest_us(&w) + OVERDUE_US;
		sim_regions_isolate(w.sim, lost, /* cut= */ true);
		sim_until(w.sim, NULL, noticed_us - cut_us);
		for (enum timed_kind kind = TIMED_PUT; kind < TIMED_KINDS; kind++)
			stopwatch_add(&w, (struct timed_client){.kind = kind, .node = lost});
		run(&w, 3 * USEC_PER_SEC);
		for (uint32_t i = 0; i < w.count; i++) {
			assert_true(w.clients[i].refused > 0 && w.clients[i].last_doubt_us < noticed_us);
			if (i >= w.count / 2)
				assert_true(w.clients[i].done == 0 && w.clients[i].slowest_us < OVERDUE_US);
		}
		stopwatch_clear(&w);
		sim_regions_isolate(w.sim, lost, /* cut= */ false);
		sim_until(w.sim, NULL, 3 * USEC_PER_SEC);
	}
	stopwatch_release(&w);
}

/* This seed has five replicas and one key, which all watchers read after each change. */
static void many_reads_of_one_key_do_not_preempt_each_other_for_ever(void **state)
{
	struct cover cover = {0};
	struct sim_options options;
	batch_options(/* seed= */ 7, /* membership= */ false, &options);
	sim_options_add_regions(&options);
	options.watches = true;
	assert_true(batch_run_is_clean(&options, &cover));
}

static void a_batch_of_seeds_across_regions_is_clean(void **state)
{
	uint64_t first = batch_number("KV_SIM_FIRST", 1),
		 count = batch_length("KV_SIM_REGION_SEEDS", SEEDS_DEFAULT);
	struct cover cover = {0};
	for (uint64_t seed = first; seed < first + count; seed++) {
		struct sim_options options;
		batch_options(seed, /* membership= */ seed % 6 == 0, &options);
		if (seed % 4 == 1)
			sim_options_make_hot(&options);
		if (seed % 4 == 2)
			sim_options_make_txn(&options);
		sim_options_add_regions(&options);
		options.watches = seed % 4 == 3;
		assert_true(batch_run_is_clean(&options, &cover));
	}
	if (count >= SEEDS_DEFAULT)
		assert_true(cover.regions_lost > 0 && cover.ops_done > 30 * count);
}

static void two_distant_replicas_do_not_abort_each_others_purge_for_ever(void **state)
{
	struct sim_options options;
	batch_options(1798918378132, /* membership= */ true, &options);
	sim_options_add_regions(&options);
	assert_true(batch_run_is_clean(&options, &(struct cover){0}));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(requests_take_their_rounds_to_the_nearest_quorum),
		cmocka_unit_test(nodes_forward_within_their_region),
		cmocka_unit_test(default_deadlines_allow_for_400_ms),
		cmocka_unit_test(a_far_increment_does_not_starve),
		cmocka_unit_test(a_far_put_does_not_starve),
		cmocka_unit_test(a_far_transaction_does_not_starve),
		cmocka_unit_test(an_increment_from_400_ms_away_does_not_starve),
		cmocka_unit_test(increments_at_equal_distances_do_not_starve),
		cmocka_unit_test(far_reads_and_writes_that_cannot_be_delegated_do_not_starve),
		cmocka_unit_test(transactions_stall_for_under_a_second_when_a_region_is_cut_off),
		cmocka_unit_test(an_isolated_region_refuses_strong_writes),
		cmocka_unit_test(many_reads_of_one_key_do_not_preempt_each_other_for_ever),
		cmocka_unit_test(two_distant_replicas_do_not_abort_each_others_purge_for_ever),
		cmocka_unit_test(a_batch_of_seeds_across_regions_is_clean),
	};
	return test_run("sim_regions", tests);
}
