/* SPDX-License-Identifier: Apache-2.0 */
/* Batches of seeds with large collections, as kvsim --pages runs them. KV_SIM_FIRST and KV_SIM_PAGES_SEEDS choose others. */
#include "tests/support/test.h"

#include "tests/sim/pages/run.h"
#include "tests/sim/run/batch.h"

enum { SEEDS_DEFAULT = 32, MEMBERSHIP_ONE_IN = 4, FURTHER_SEEDS_MAX = 1000 };

static const char *const large_marks[] = {"page_flush_awaits_rival", "page_flush_in_parts", "page_flush_rests",
					  "page_txn_waits",          "page_txn_lacks_room", "evaluation_pauses",
					  "evaluation_outrun",       "txn_delta_applied"};

static void a_batch_of_seeds_with_large_collections_is_clean(void **state)
{
	static const char *const marks[] = {"page_read_strongly", "page_root_outdated", "page_anchor_moved",
					    "page_write_waits",   "page_flush_fails",   "page_swept",
					    "txn_loads_pages",    "page_tree_reported"};
	uint64_t first = batch_number("KV_SIM_FIRST", 1), count = batch_length("KV_SIM_PAGES_SEEDS", SEEDS_DEFAULT);
	struct cover cover = {0};
	for (uint64_t seed = first; seed < first + count; seed++) {
		struct sim_options options;
		batch_options(seed, /* membership= */ seed % MEMBERSHIP_ONE_IN == 0, &options);
		sim_options_make_pages(&options);
		assert_true(batch_run_is_clean(&options, &cover));
	}
	assert_false(batch_hit("txn_delta_lost"));
	if (count < SEEDS_DEFAULT)
		return;
	for (size_t i = 0; i < ARRAY_SIZE(marks); i++)
		assert_true(batch_hit(marks[i]));
	/* Few seeds have floods, so further ones of those run until each of their paths is reached. */
	uint64_t seed = first + count;
	for (size_t i = 0; i < ARRAY_SIZE(large_marks); i++) {
		while (!batch_hit(large_marks[i])) {
			struct sim_options options;
			do {
				batch_options(seed++, /* membership= */ false, &options);
				sim_options_make_pages(&options);
			} while (options.mix.flood_size == 0);
			assert_true(seed < first + count + FURTHER_SEEDS_MAX);
			assert_true(batch_run_is_clean(&options, &cover));
		}
	}
	assert_true(cover.ops_done > 30 * count && cover.ops_retried > 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_batch_of_seeds_with_large_collections_is_clean),
	};
	return test_run("sim_pages", tests);
}
