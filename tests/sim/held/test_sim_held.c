/* SPDX-License-Identifier: Apache-2.0 */
/* Batches of seeds with held writes, as kvsim --held runs them. KV_SIM_FIRST and KV_SIM_HELD_SEEDS choose others. */
#include "tests/support/test.h"

#include "tests/sim/held/run.h"
#include "tests/sim/run/batch.h"

enum { SEEDS_DEFAULT = 48, MEMBERSHIP_ONE_IN = 3 };

static void a_batch_of_seeds_with_held_writes_is_clean(void **state)
{
	uint64_t first = batch_number("KV_SIM_FIRST", 1), count = batch_length("KV_SIM_HELD_SEEDS", SEEDS_DEFAULT);
	struct cover cover = {0};
	for (uint64_t seed = first; seed < first + count; seed++) {
		struct sim_options options;
		batch_options(seed, /* membership= */ seed % MEMBERSHIP_ONE_IN == 0, &options);
		sim_options_make_held(&options);
		assert_true(batch_run_is_clean(&options, &cover));
	}
	if (count < SEEDS_DEFAULT)
		return;
	assert_true(cover.cores.held_landed > count && cover.cores.txn_started > count);
	assert_true(cover.cores.gc_purged > 0 && cover.cores.moves_done > 0 && batch_hit("page_swept"));
}

/* Their holders' clocks jump. */
static void seeds_that_once_failed_are_clean(void **state)
{
	static const uint64_t seeds[] = {380, 475, 482, 10144, 730111};
	for (size_t i = 0; i < ARRAY_SIZE(seeds); i++) {
		struct sim_options options;
		batch_options(seeds[i], /* membership= */ false, &options);
		sim_options_make_held(&options);
		assert_true(batch_run_is_clean(&options, &(struct cover){0}));
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_batch_of_seeds_with_held_writes_is_clean),
		cmocka_unit_test(seeds_that_once_failed_are_clean),
	};
	return test_run("sim_held", tests);
}
