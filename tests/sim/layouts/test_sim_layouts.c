/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Regions with their own replicas: local requests in virtual time, whatever becomes of the other region, and batches of seeds as
 * kvsim --layouts runs them. KV_SIM_FIRST and KV_SIM_LAYOUT_SEEDS choose other seeds.
 */
#include "tests/support/test.h"

#include "tests/sim/layouts/layout.h"
#include "tests/sim/regions/regions.h"
#include "tests/sim/regions/stopwatch.h"
#include "tests/sim/run/batch.h"

#define MS        USEC_PER_MSEC
#define LOCAL_US  (10 * MS) /* for the disks and the hops within a region */
#define THINK_US  (30 * MS)
#define OUTAGE_US (20 * USEC_PER_SEC)

enum { SEEDS_DEFAULT = 40, TRIP_MS = 80, AWAY = 1, SHARED_KEY = 1 };

enum outage { OUTAGE_CUT, OUTAGE_FREEZE, OUTAGE_KILL, OUTAGE_KINDS };

static void begin(struct stopwatch *w, uint8_t machines)
{
	stopwatch_init_layout(w, (uint8_t[SIM_REGIONS]){3, 3}, (uint8_t[SIM_REGIONS]){machines, machines}, TRIP_MS);
}

static void add_local_clients(struct stopwatch *w, uint16_t node, uint32_t key)
{
	for (enum timed_kind kind = TIMED_GET; kind <= TIMED_PUT; kind++)
		stopwatch_add(w,
			      (struct timed_client){
				      .kind = kind, .node = node, .key = key, .local = true, .think_us = THINK_US});
}

static void check_local_clients(struct stopwatch *w)
{
	stopwatch_stop(w);
	for (struct timed_client *c = w->clients; c < w->clients + w->count; c++) {
		if (!c->local)
			continue;
		assert_true(c->done > 0);
		assert_int_equal(c->refused + c->doubted, 0);
		assert_in_range(c->slowest_us, 0, LOCAL_US);
	}
	stopwatch_clear(w);
}

static void begin_outage(struct sim *sim, enum outage outage)
{
	if (outage == OUTAGE_CUT)
		sim_regions_isolate(sim, AWAY, /* cut= */ true);
	if (outage == OUTAGE_FREEZE)
		sim_regions_freeze(sim, AWAY, OUTAGE_US);
	for (uint32_t i = 0; outage == OUTAGE_KILL && i < sim->options.node_count; i++) {
		if (sim_region_of(&sim->options, i) == AWAY)
			sim_node_crash(&sim->nodes[i]);
	}
}

static void end_outage(struct sim *sim)
{
	sim_regions_isolate(sim, AWAY, /* cut= */ false);
	for (uint32_t i = 0; i < sim->options.node_count; i++) {
		if (!sim->nodes[i].up)
			sim_node_start(&sim->nodes[i]);
	}
}

/** Strong writes from both regions run on the shared key. With four machines, some requests are forwarded. */
static void local_requests_never_wait_for_the_other_region(void **state)
{
	for (enum outage outage = 0; outage < OUTAGE_KINDS; outage++) {
		struct stopwatch w;
		begin(&w, /* machines= */ 4);
		add_local_clients(&w, 0, /* key= */ 0);
		add_local_clients(&w, 1, SHARED_KEY);
		add_local_clients(&w, 3, SHARED_KEY);
		stopwatch_add(&w, (struct timed_client){.kind = TIMED_PUT, .node = 2, .key = SHARED_KEY});
		stopwatch_add(&w, (struct timed_client){.kind = TIMED_GET, .node = 1, .key = SHARED_KEY});
		sim_until(w.sim, NULL, 3 * USEC_PER_SEC);

		begin_outage(w.sim, outage);
		sim_until(w.sim, NULL, OUTAGE_US);
		end_outage(w.sim);
		sim_until(w.sim, NULL, 5 * USEC_PER_SEC);
		check_local_clients(&w);
		stopwatch_release(&w);
	}
}

static void restart(struct sim *sim, uint16_t node)
{
	sim_node_crash(&sim->nodes[node]);
	sim_until(sim, NULL, USEC_PER_SEC);
	sim_node_start(&sim->nodes[node]);
	sim_until(sim, NULL, 2 * USEC_PER_SEC);
}

/** Each node restarts in turn. The one before it then serves the clients, and needs the one before that for its majority. */
static void local_nodes_may_restart_without_the_other_region(void **state)
{
	for (enum outage outage = 0; outage < OUTAGE_KINDS; outage++) {
		struct stopwatch w;
		begin(&w, /* machines= */ 3);
		begin_outage(w.sim, outage);
		for (uint16_t turn = 0; turn < 4; turn++) {
			uint16_t before = (uint16_t)((turn + 2) % 3);
			add_local_clients(&w, before, /* key= */ 0);
			add_local_clients(&w, before, SHARED_KEY);
			sim_until(w.sim, NULL, USEC_PER_SEC);
			restart(w.sim, turn % 3);
			check_local_clients(&w);
		}
		stopwatch_release(&w);
	}
}

/** The keepers of a local write are such neighbours too, when they finish it. */
static void neighbours_with_a_distant_quorum_do_not_preempt_each_other(void **state)
{
	struct stopwatch w;
	begin(&w, /* machines= */ 3);
	for (uint16_t node = 0; node < 2; node++)
		stopwatch_add(&w,
			      (struct timed_client){
				      .kind = TIMED_INCREMENT, .node = node, .key = SHARED_KEY, .unnamed = true});
	sim_until(w.sim, NULL, 10 * USEC_PER_SEC);
	stopwatch_stop(&w);

	for (struct timed_client *c = w.clients; c < w.clients + w.count; c++) {
		assert_int_equal(c->refused + c->doubted, 0);
		assert_in_range(stopwatch_percentile_us(c, 90), 0, 5 * TRIP_MS * MS);
	}
	stopwatch_release(&w);
}

/* In this seed four distant replicas are left of six, and each reads the same keys by ballots of its own. */
static void replicas_do_not_preempt_each_other_for_ever(void **state)
{
	struct sim_options options;
	batch_options(/* seed= */ 11183, /* membership= */ false, &options);
	sim_options_add_layout(&options);
	assert_true(batch_run_is_clean(&options, &(struct cover){0}));
}

static void a_batch_of_seeds_with_layouts_is_clean(void **state)
{
	uint64_t first = batch_number("KV_SIM_FIRST", 1),
		 count = batch_length("KV_SIM_LAYOUT_SEEDS", SEEDS_DEFAULT);
	struct cover cover = {0};
	for (uint64_t seed = first; seed < first + count; seed++) {
		struct sim_options options;
		batch_options(seed, /* membership= */ seed % 3 == 0, &options);
		sim_options_add_layout(&options);
		assert_true(batch_run_is_clean(&options, &cover));
	}
	if (count < SEEDS_DEFAULT)
		return;

	assert_true(cover.regions_lost > 0 && cover.regions_slow > 0 && cover.regions_resized > 0);
	assert_true(cover.cores.reads_of_region > 10 * count && cover.cores.rescues > 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(local_requests_never_wait_for_the_other_region),
		cmocka_unit_test(local_nodes_may_restart_without_the_other_region),
		cmocka_unit_test(neighbours_with_a_distant_quorum_do_not_preempt_each_other),
		cmocka_unit_test(replicas_do_not_preempt_each_other_for_ever),
		cmocka_unit_test(a_batch_of_seeds_with_layouts_is_clean),
	};
	return test_run("sim_layouts", tests);
}
