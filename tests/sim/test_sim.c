/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The simulator as a test: a batch of seeds, the seeds that once found something, and runs that must come out the same
 * twice. KV_SIM_SEEDS and KV_SIM_FIRST choose another batch.
 */
#include "tests/support/test.h"

#include "tests/sim/run/batch.h"
#include "tests/sim/workload/ranges.h"

#define SEEDS_DEFAULT 2000u

static void check_reached(const struct cover *c)
{
	const uint64_t reached[] = {
		c->crashes_losing,
		c->crashes_in_step,
		c->power_cuts,
		c->syncs_failed,
		c->full_disks,
		c->lost_disks,
		c->corrupt_records,
		c->cuts,
		c->bridges,
		c->swizzles,
		c->clock_jumps,
		c->pauses,
		c->storms,
		c->clients_died,
		c->ops_doubt,
		c->cores.copies,
		c->cores.hints_replayed,
		c->updates_done,
		c->updates_on_hashes,
		c->told_never,
		c->cores.offers_taken,
		c->told_expired,
		c->told_committed,
		c->slow_links,
		c->cores.ballot_retries,
		c->frames_repeated,
	};
	for (size_t i = 0; i < ARRAY_SIZE(reached); i++)
		assert_true(reached[i] > 0);
	batch_print_marks();
}

static void a_batch_of_seeds_is_clean(void **state)
{
	uint64_t count = batch_number("KV_SIM_SEEDS", SEEDS_DEFAULT);
	struct cover cover = {0};
	uint64_t failed = batch_run(batch_number("KV_SIM_FIRST", 1), count, /* membership= */ false, &cover);
	assert_int_equal(failed, 0);
	/* A batch that lost no unsynced write, met no partition or no undecided outcome proves little. */
	if (count >= SEEDS_DEFAULT) {
		check_reached(&cover);
		assert_true(cover.linear_undecided < count / 10);
	}
}

/* Seeds that once found a bug, whatever the batch is. As they did: before records stayed in memory. */
static void seeds_that_once_failed_are_clean(void **state)
{
	static const uint64_t seeds[] = {4,    6,    30,   62,    95,  196, 391, 445, 970, 1268, 1361,
					 1405, 1458, 2046, 25347, 255, 450, 479, 799, 802, 38690};
	struct cover cover = {0};
	for (size_t i = 0; i < ARRAY_SIZE(seeds); i++)
		assert_true(batch_seed_is_clean(seeds[i], /* membership= */ false,
						SIM_CLASS_BIT(SIM_CLASS_cache) | SIM_CLASS_BIT(SIM_CLASS_update),
						&cover));
}

/** Every request is one of a session that has room for one key, or two. */
static void sessions_that_forget_never_go_back(void **state)
{
	struct cover cover = {0};
	for (uint64_t seed = 1; seed <= (SANITIZED ? 6 : 45); seed++) {
		if (seed % 3 == 0) /* its clients send plain tokens */
			continue;

		struct sim_options options;
		struct run_result result;
		batch_options(seed, /* membership= */ seed % 5 == 0, &options);
		options.key_count = 4;
		options.strong_pct = 0;
		options.get_pct = 60;
		options.mix = (struct sim_mix){.session_count = 1, .session_pct = 100};
		runner_check(&options, &cover, &result);
		if (!result.clean)
			fail_msg("seed %u in sessions: %s", (unsigned)seed, buf_cstr(&result.text));
		buf_release(&result.text);
	}
}

static void strong_scans_are_linearizable(void **state)
{
	struct cover cover = {0};
	for (uint64_t seed = 1; seed <= (SANITIZED ? 4 : 20); seed++) {
		struct sim_options options;
		struct run_result result;
		batch_options(seed, /* membership= */ seed % 4 == 0, &options);
		options.scans = true;
		runner_check(&options, &cover, &result);
		if (!result.clean)
			fail_msg("seed %u with --scans: %s", (unsigned)seed, buf_cstr(&result.text));
		buf_release(&result.text);
	}
}

static void a_batch_of_seeds_with_ordered_scans_is_clean(void **state)
{
	struct cover cover = {0};
	for (uint64_t seed = 1; seed <= (SANITIZED ? 6 : 40); seed++) {
		struct sim_options options;
		batch_options(seed, /* membership= */ seed % 3 == 0, &options);
		sim_options_add_ranges(&options);
		assert_true(batch_run_is_clean(&options, &cover));
	}
}

static void one_seed_gives_one_run(void **state)
{
	for (uint64_t seed = 1; seed <= 10; seed++) {
		struct sim_options options;
		struct run_result first, second;
		struct cover cover = {0};
		sim_options_draw(seed, 0, &options);
		runner_run(&options, RUNNER_BRIEF, &cover, &first);
		runner_run(&options, RUNNER_BRIEF, &cover, &second);
		assert_true(first.hash == second.hash);
		assert_true(first.events == second.events);
		buf_release(&first.text);
		buf_release(&second.text);
	}
}

static void different_seeds_give_different_runs(void **state)
{
	struct sim_options options;
	struct run_result first, second;
	struct cover cover = {0};
	sim_options_draw(1, 0, &options);
	runner_run(&options, RUNNER_BRIEF, &cover, &first);
	sim_options_draw(2, 0, &options);
	runner_run(&options, RUNNER_BRIEF, &cover, &second);
	assert_true(first.hash != second.hash);
	buf_release(&first.text);
	buf_release(&second.text);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_seed_gives_one_run),
		cmocka_unit_test(different_seeds_give_different_runs),
		cmocka_unit_test(seeds_that_once_failed_are_clean),
		cmocka_unit_test(sessions_that_forget_never_go_back),
		cmocka_unit_test(strong_scans_are_linearizable),
		cmocka_unit_test(a_batch_of_seeds_with_ordered_scans_is_clean),
		cmocka_unit_test(a_batch_of_seeds_is_clean),
	};
	return test_run("sim", tests);
}
