/* SPDX-License-Identifier: Apache-2.0 */
/* Batches of seeds with transactions, as kvsim --txn runs them. KV_SIM_FIRST and KV_SIM_TXN_SEEDS choose others. */
#include "tests/support/test.h"

#include "base/hash.h"
#include "tests/sim/run/batch.h"
#include "tests/sim/txn/run.h"

enum { SEEDS_DEFAULT = 24, SEEDS_MORE_MAX = 200, MEMBERSHIP_ONE_IN = 4 };

/* Longer than a finished transaction's record is kept. */
#define FORGOTTEN_US (11 * 60 * USEC_PER_SEC)

static void run_with_transactions(uint64_t seed, struct cover *cover)
{
	struct sim_options options;
	batch_options(seed, /* membership= */ hash_u64(seed) % MEMBERSHIP_ONE_IN == 0, &options);
	sim_options_make_txn(&options);
	assert_true(batch_run_is_clean(&options, cover));
}

static void a_batch_of_seeds_with_transactions_is_clean(void **state)
{
	uint64_t first = batch_number("KV_SIM_FIRST", 1), count = batch_length("KV_SIM_TXN_SEEDS", SEEDS_DEFAULT);
	struct cover cover = {0};
	for (uint64_t seed = first; seed < first + count; seed++)
		run_with_transactions(seed, &cover);
	if (count < SEEDS_DEFAULT)
		return;

	/* Few seeds have a key that is cold on one replica only while a batch reads it. */
	for (uint64_t more = 0; more < SEEDS_MORE_MAX && !batch_hit("batch_offer_taken"); more++)
		run_with_transactions(first + count + more, &cover);

	assert_true(batch_hit("stalled_delegates"));
	assert_true(batch_hit("txn_reads_batch") && batch_hit("prepare_hedges"));
	assert_true(batch_hit("txn_reads_confirmed") && batch_hit("batch_offer_taken"));
	assert_true(batch_hit("txn_key_stays_absent"));
	assert_true(batch_hit("batch_read_loaded"));
	assert_true(batch_hit("lock_renews_key") && batch_hit("lock_taken_over") && batch_hit("lock_restored"));
	assert_true(batch_hit("lock_ends_by_record") && batch_hit("lock_ends_by_quorum"));
	assert_true(batch_hit("lock_seen_through") && batch_hit("lock_wounds") && batch_hit("lock_gets_row"));
	assert_true(cover.ops_done > 50 * count);
	assert_true(cover.ops_failed > 0 && cover.ops_doubt > 0 && cover.ops_retried > 0);
	assert_true(cover.told_committed > 0 && cover.told_never > 0);
	assert_true(cover.cores.marks_taken > count && cover.cores.marks_failed > 0);
}

static void finished_records_are_removed(void **state)
{
	CLEANUP(buf_release) struct buf explanation = BUF_INIT;
	struct sim *sim = xcalloc(1, sizeof(*sim));
	struct sim_options options;
	sim_options_draw(/* seed= */ 1, /* nodes= */ 3, &options);
	sim_options_add_changes(&options); /* only such runs purge deletions */
	sim_options_take_out(&options, SIM_CLASS_change);
	sim_options_make_txn(&options);
	sim_init(sim, &options);
	assert_true(sim_txn_run(sim, &explanation));
	assert_true(sim_txn_records(sim) > 0);
	sim_until(sim, NULL, FORGOTTEN_US);
	assert_false(sim->verdict.violated);
	assert_int_equal(sim_txn_records(sim), 0);
	sim_release(sim);
	free(sim);
}

static void an_archive_loses_its_place_during_a_pause(void **state)
{
	struct sim_options options;
	batch_options(1798917139037, /* membership= */ true, &options);
	sim_options_make_txn(&options);
	assert_true(batch_run_is_clean(&options, &(struct cover){0}));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_batch_of_seeds_with_transactions_is_clean),
		cmocka_unit_test(finished_records_are_removed),
		cmocka_unit_test(an_archive_loses_its_place_during_a_pause),
	};
	return test_run("sim_txn", tests);
}
