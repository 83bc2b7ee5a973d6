/* SPDX-License-Identifier: Apache-2.0 */
/* A batch of seeds with one hot key, as kvsim --hot runs them. KV_SIM_FIRST and KV_SIM_HOT_SEEDS choose others. */
#include "tests/support/test.h"

#include "base/hash.h"
#include "tests/sim/run/batch.h"
#include "tests/sim/run/hot.h"

enum { SEEDS_DEFAULT = 80, MEMBERSHIP_ONE_IN = 8 };

static void a_batch_of_seeds_with_a_hot_key_is_clean(void **state)
{
	uint64_t first = batch_number("KV_SIM_FIRST", 1), count = batch_length("KV_SIM_HOT_SEEDS", SEEDS_DEFAULT);
	struct cover cover = {0};
	for (uint64_t seed = first; seed < first + count; seed++) {
		struct sim_options options;
		batch_options(seed, /* membership= */ hash_u64(seed) % MEMBERSHIP_ONE_IN == 0, &options);
		sim_options_make_hot(&options);
		assert_true(batch_run_is_clean(&options, &cover));
	}
	if (count < SEEDS_DEFAULT)
		return;
	static const char *const marks[] = {"combine_answers", "combine_refuses",   "combine_again",
					    "combine_finds",   "delegate_forwards", "delegate_takes_back",
					    "fate_searched",   "stalled_forwards"};
	for (size_t i = 0; i < ARRAY_SIZE(marks); i++)
		assert_true(batch_hit(marks[i]));
	assert_true(cover.cores.ballots_combined > 20 * count);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_batch_of_seeds_with_a_hot_key_is_clean),
	};
	return test_run("sim_hot", tests);
}
