/* SPDX-License-Identifier: Apache-2.0 */
/* The journal of unfinished keys: a lock costs no row, and a start finds it whatever has happened to the journal. */
#include "tests/support/test.h"

#include "base/mutant.h"
#include "replication/index/due.h"
#include "replication/index/index_limits.h"
#include "replication/index/unfinished_row.h"
#include "tests/support/upkeep.h"
#include "tests/unit/replication/txn/bank.h"

enum { SURVIVORS = 2, ROWS_MAX = 16, OTHERS = 50 };

enum mishap { NONE, CLOSED, SECOND_JOURNAL, LOST, FIRST_ROW_LOST, GAP, BIT_FLIPPED, MISHAP_COUNT };

/** Returns how many rows the journals of node I have, and fills RET with the first of them. */
static uint32_t journal_rows_of(const struct cluster *c, node_id i, struct disk_key ret[ROWS_MAX])
{
	const struct disk_work *all = rows_on_disk(c, i, (struct disk_scan){.table = DISK_JOURNAL});
	uint32_t count = 0;
	for (uint32_t k = 0; k < all->count; k++) {
		if (!unfinished_row_is(&all->rows[k].key))
			continue;
		if (count < ROWS_MAX)
			ret[count] = all->rows[k].key;
		count++;
	}
	return count;
}

/** Makes them old for one tick. */
static void close_journals(struct cluster *c)
{
	struct disk_key rows[ROWS_MAX];
	for (node_id i = 0; i < SURVIVORS; i++) {
		struct core_config *config = &c->nodes[i].core->config;
		uint32_t grace_ms = config->gc_grace_ms;
		config->gc_grace_ms = 1;
		pass(c, TICK_US);
		config->gc_grace_ms = grace_ms;
		assert_int_equal(journal_rows_of(c, i, rows), 0);
	}
}

static void befall(struct cluster *c, node_id i, enum mishap mishap)
{
	struct disk_key rows[ROWS_MAX];
	uint32_t count = journal_rows_of(c, i, rows);
	assert_int_equal(count, mishap == CLOSED ? 0 : 3);

	for (uint32_t k = 0; k < count; k++) {
		if (mishap == LOST || (mishap == FIRST_ROW_LOST && k == 0) || (mishap == GAP && k == 1))
			row_put(&c->nodes[i], &(struct disk_put){.key = rows[k], .remove = true});
	}
	if (mishap == BIT_FLIPPED)
		row_damage(&c->nodes[i], &rows[count - 1], 0);
}

/** The transaction is undecided, so no record leads to its locks. */
static bool locks_end_after(enum mishap mishap)
{
	struct cluster *c = bank();
	for (int i = 0; i < OTHERS; i++) {
		char key[32];
		snprintf(key, sizeof key, "other-%d", i);
		assert_int_equal(call(c, 0, OP_PUT, key, "v", strong), KV_OK);
	}
	pass(c, 12 * USEC_PER_SEC); /* the trees are saved */

	if (mishap == SECOND_JOURNAL) {
		assert_int_equal(transact(c, 0, STEPS(add("x", 1), add("y", 1))), KV_OK);
		close_journals(c);
	}
	die_with_locks(c, request(c, STEPS(add("a", -3), add("b", 3), add("c", 1))), /* decides= */ false);
	if (mishap == CLOSED)
		close_journals(c);

	for (node_id i = 0; i < SURVIVORS; i++) {
		crash(c, i);
		befall(c, i, mishap);
		c->nodes[i].records_scanned = 0;
	}
	for (node_id i = 0; i < SURVIVORS; i++)
		start(c, i);
	assert_int_not_equal(on_disk(c, 0, "a").intent, INTENT_NONE);
	bool right = !upkeep_broken(c->nodes[0].store, /* replayed= */ true);

	pass(c, 12 * USEC_PER_SEC);
	right &= !on_disk(c, 0, "a").intent && !on_disk(c, 0, "b").intent && !on_disk(c, 0, "c").intent;
	right &= (c->nodes[0].records_scanned >= OTHERS) == (mishap >= LOST);
	cluster_free(c);
	return right;
}

static void a_start_finds_every_lock_and_scans_records_only_after_damage(void **state)
{
	for (enum mishap mishap = NONE; mishap < MISHAP_COUNT; mishap++) {
		if (!locks_end_after(mishap))
			fail_msg("not after mishap %d", (int)mishap);
	}
}

static void seeded_bugs_of_the_journal_are_noticed(void **state)
{
	static const struct {
		enum mutant mutant;
		enum mishap mishap;
	} cases[] = {
		{MUTANT_lockoldest, NONE}, {MUTANT_locktrim, CLOSED}, {MUTANT_lockshards, SECOND_JOURNAL},
		{MUTANT_locklost, LOST},   {MUTANT_lockgap, GAP},     {MUTANT_lockdamaged, BIT_FLIPPED},
	};
	for (size_t i = 0; mutant_is_built() && i < ARRAY_SIZE(cases); i++) {
		assert_true(mutant_switch(cases[i].mutant));
		bool right = locks_end_after(cases[i].mishap);
		assert_true(mutant_switch(MUTANT_NONE));
		if (right)
			fail_msg("%s goes unnoticed", mutant_name(cases[i].mutant));
	}
}

static uint64_t due_changes_of_a_transfer(void)
{
	struct cluster *c = bank();
	uint64_t least = UINT64_MAX;

	/* The first record of a partition also writes its mark. */
	for (uint32_t i = 0; i <= PARTITIONS; i++) {
		c->nodes[1].due_changes = 0;
		assert_int_equal(transact(c, 0, STEPS(add("a", -1), add("b", 1))), KV_OK);
		least = MIN(least, c->nodes[1].due_changes);
	}
	cluster_free(c);
	return least;
}

static void only_the_purge_of_its_record_costs_a_transaction_a_due_row(void **state)
{
	assert_int_equal(due_changes_of_a_transfer(), 1);
}

static void a_large_journal_is_closed(void **state)
{
	struct cluster *c = bank();
	struct disk_key rows[ROWS_MAX];
	char key[KEY_SIZE_MAX + 1] = {0};
	memset(key, 'k', KEY_SIZE_MAX);

	for (uint32_t i = 0; i < UNFINISHED_JOURNAL_SIZE / KEY_SIZE_MAX; i++)
		assert_int_equal(transact(c, 0, STEPS(add("a", 1), add(key, 1))), KV_OK);
	assert_int_not_equal(journal_rows_of(c, 1, rows), 0);
	pass(c, TICK_US);
	assert_int_equal(journal_rows_of(c, 1, rows), 0);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		WITH_INTENTS(a_start_finds_every_lock_and_scans_records_only_after_damage),
		WITH_INTENTS(seeded_bugs_of_the_journal_are_noticed),
		WITH_BOTH(only_the_purge_of_its_record_costs_a_transaction_a_due_row),
		WITH_INTENTS(a_large_journal_is_closed),
	};
	return test_run("unfinished", tests);
}
