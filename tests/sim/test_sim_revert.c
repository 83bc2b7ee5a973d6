/* SPDX-License-Identifier: Apache-2.0 */
/* A batch of seeds with rollback detection, as kvsim --reverts runs them. KV_SIM_FIRST and KV_SIM_REVERT_SEEDS choose others. */
#include "tests/support/test.h"

#include "base/hash.h"
#include "tests/sim/run/batch.h"

enum { SEEDS_DEFAULT = 100, MEMBERSHIP_ONE_IN = 8 };

static void a_batch_of_seeds_keeps_out_only_reverted_nodes(void **state)
{
	uint64_t first = batch_number("KV_SIM_FIRST", 1),
		 count = batch_length("KV_SIM_REVERT_SEEDS", SEEDS_DEFAULT);
	struct cover cover = {0};
	for (uint64_t seed = first; seed < first + count; seed++) {
		struct sim_options options;
		batch_options(seed, /* membership= */ hash_u64(seed) % MEMBERSHIP_ONE_IN == 0, &options);
		options.reverts = true;
		assert_true(batch_run_is_clean(&options, &cover));
	}
	if (count < SEEDS_DEFAULT)
		return;
	assert_true(batch_hit("witness_self_reverted") && batch_hit("witness_sender_reverted"));
	assert_true(batch_hit("witness_gap"));
	assert_true(cover.reverts > count / 4 && cover.crashes_losing > 0 && cover.power_cuts > 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_batch_of_seeds_keeps_out_only_reverted_nodes),
	};
	return test_run("sim_revert", tests);
}
