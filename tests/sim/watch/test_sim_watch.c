/* SPDX-License-Identifier: Apache-2.0 */
/* A batch of seeds with watchers, as kvsim --watches runs them. KV_SIM_FIRST and KV_SIM_WATCH_SEEDS choose others. */
#include "tests/support/test.h"

#include "tests/sim/run/batch.h"

enum { SEEDS_DEFAULT = 20, MEMBERSHIP_ONE_IN = 4 };

static void a_batch_of_seeds_with_watchers_is_clean(void **state)
{
	uint64_t first = batch_number("KV_SIM_FIRST", 1), count = batch_length("KV_SIM_WATCH_SEEDS", SEEDS_DEFAULT);
	struct cover cover = {0};
	for (uint64_t seed = first; seed < first + count; seed++) {
		struct sim_options options;
		batch_options(seed, /* membership= */ seed % MEMBERSHIP_ONE_IN == 0, &options);
		options.watches = true;
		assert_true(batch_run_is_clean(&options, &cover));
	}
	if (count < SEEDS_DEFAULT)
		return;
	static const char *const marks[] = {"watch_catches_up", "watch_hole", "watch_resyncs", "watch_skips"};
	for (size_t i = 0; i < ARRAY_SIZE(marks); i++)
		assert_true(batch_hit(marks[i]));
	assert_true(cover.cores.watch_events > 20 * count);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_batch_of_seeds_with_watchers_is_clean),
	};
	return test_run("sim_watch", tests);
}
