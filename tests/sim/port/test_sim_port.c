/* SPDX-License-Identifier: Apache-2.0 */
/* Batches of seeds with the Redis port, as kvsim --port runs them. KV_SIM_FIRST and KV_SIM_PORT_SEEDS choose others. */
#include "tests/support/test.h"

#include "tests/sim/port/run.h"
#include "tests/sim/run/batch.h"

enum { SEEDS_DEFAULT = 40 };

static void a_batch_of_seeds_with_pipelines_is_clean(void **state)
{
	static const char *const marks[] = {"port_taker_woken",      "port_reader_woken",     "port_wait_expired",
					    "port_page_read",        "port_direct",           "port_locking",
					    "port_optimistic",       "port_watch_held",       "port_claim",
					    "port_presumed",         "port_presumed_wrongly", "port_large_result",
					    "port_closed_in_flight", "port_presumed_absent"};
	uint64_t first = batch_number("KV_SIM_FIRST", 1), count = batch_length("KV_SIM_PORT_SEEDS", SEEDS_DEFAULT);
	struct cover cover = {0};
	for (uint64_t seed = first; seed < first + count; seed++) {
		struct sim_options options;
		batch_options(seed, /* membership= */ false, &options);
		sim_options_make_port(&options);
		assert_true(batch_run_is_clean(&options, &cover));
	}
	if (count < SEEDS_DEFAULT)
		return;
	for (size_t i = 0; i < ARRAY_SIZE(marks); i++)
		if (!batch_hit(marks[i]))
			fail_msg("no seed reached %s", marks[i]);
	assert_true(cover.ops_done > 100 * count);
	assert_true(cover.ops_refused > 0 && cover.crashes > 0 && cover.cuts > 0 && cover.pauses > 0);
}

static void the_ledger_is_checked_while_an_index_scan_falls_due(void **state)
{
	struct sim_options options;
	batch_options(1798917139021, /* membership= */ false, &options);
	sim_options_make_port(&options);
	assert_true(batch_run_is_clean(&options, &(struct cover){0}));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_batch_of_seeds_with_pipelines_is_clean),
		cmocka_unit_test(the_ledger_is_checked_while_an_index_scan_falls_due),
	};
	return test_run("sim_port", tests);
}
