/* SPDX-License-Identifier: Apache-2.0 */
/* Journalled locks on whole cores: what they cost, and that a committed write outlasts every fault. */
#include "tests/support/test.h"

#include "collection/operand.h"
#include "replication/core/actions.h"
#include "replication/index/lock_row.h"
#include "replication/txn/txn_limits.h"
#include "tests/unit/replication/txn/bank.h"

static struct msg_request transfer(const struct cluster *c)
{
	static struct txn_step steps[2];
	steps[0] = add("a", -1);
	steps[1] = add("b", 1);
	return request(c, (struct msg_txn){ARRAY_SIZE(steps), steps});
}

static void restart(struct cluster *c, node_id i)
{
	if (c->nodes[i].core)
		crash(c, i);
	start(c, i);
}

static void assert_stored(const struct cluster *c, node_id i, const char *key, const char *value)
{
	assert_slice_equal(on_disk(c, i, key).value, slice_str(value));
}

static void keys_need_no_ballot_and_are_stored_once(void **state)
{
	struct cluster *c = bank();
	const struct version before = on_disk(c, 0, "a").ver;
	uint64_t ballots = stats_of(c, 0).ballots;

	keep(c, ANY, 0, OP_LOCK, FOR_REPLIES);
	ask(c, 0, OP_TXN, "", NULL, transfer(c));
	assert_int_equal(kept_count(c), 1); /* for both keys, from the other member of the nearest quorum */
	assert_true(is_locked(c, 0, "a"));
	assert_true(version_equal(on_disk(c, 0, "a").ver, before));

	heal(c);
	release_kept(c);
	assert_string_equal(results, "ok:9 ok:11 ");
	assert_in_range(stats_of(c, 0).ballots - ballots, 1, 2); /* of its record */
	for (node_id i = 0; i < 3; i++) {
		assert_stored(c, i, "a", "9");
		assert_true(version_equal(on_disk(c, i, "a").ver, on_disk(c, 0, "a").ver));
	}
	assert_clean(c);
	cluster_free(c);
}

static void a_committed_write_outlasts_a_power_cut(void **state)
{
	struct cluster *c = bank();
	die_with_locks(c, transfer(c), /* decides= */ true);

	for (int cuts = 0; cuts < 2; cuts++) {
		crash(c, 0);
		crash(c, 1);
		start(c, 0);
		start(c, 1);
	}
	pass(c, 4 * TXN_ORPHAN_US);

	for (node_id i = 0; i < 2; i++) {
		assert_stored(c, i, "a", "9");
		assert_stored(c, i, "b", "11");
	}
	assert_clean(c);
	cluster_free(c);
}

static void a_read_sees_a_write_that_only_the_record_has(void **state)
{
	struct cluster *c = bank();
	die_with_locks(c, transfer(c), /* decides= */ true);

	assert_stored(c, 0, "a", "10");
	assert_reads(c, 0, "a", "9");
	assert_reads(c, 1, "b", "11");
	cluster_free(c);
}

static void a_read_that_overtakes_the_writes_leaves_no_hint(void **state)
{
	struct cluster *c = bank();
	keep(c, 0, ANY, OP_APPLY, FOR_REQUESTS);
	assert_int_equal(call(c, 0, OP_TXN, "", NULL, transfer(c)), KV_OK);
	assert_reads(c, 1, "a", "9");
	assert_reads(c, 2, "a", "9");

	heal(c);
	release_kept(c);
	pass(c, 4 * TXN_ORPHAN_US);
	for (node_id i = 0; i < 3; i++)
		assert_int_equal(stats_of(c, i).hints_written, 0);
	cluster_free(c);
}

static void an_update_builds_on_a_write_that_only_the_record_has(void **state)
{
	struct cluster *c = bank();
	die_with_locks(c, transfer(c), /* decides= */ true);

	const struct msg_request increment = {.level = LEVEL_STRONG, .delta = 100, .update.action = UPDATE_INCR};
	uint32_t answers = c->answers;
	ask(c, 0, OP_UPDATE, "a", NULL, increment);
	pass(c, USEC_PER_SEC);

	assert_int_equal(c->answers, answers + 1);
	assert_reads(c, 1, "a", "109");
	cluster_free(c);
}

static void a_scan_finds_a_key_that_only_the_record_has(void **state)
{
	struct cluster *c = bank();
	die_with_locks(c, request(c, STEPS(add("a", 1), put("new", "1"))), /* decides= */ true);

	uint32_t answers = c->answers;
	ask(c, 0, OP_RANGE, "", NULL, strong);
	pass(c, 100 * USEC_PER_MSEC);

	assert_int_equal(c->answers, answers + 1);
	assert_non_null(strstr(buf_cstr(&c->listed), "new=1 "));
	cluster_free(c);
}

static void a_replica_that_has_missed_a_write_is_no_base(void **state)
{
	for (node_id stale = 0; stale < 3; stale++) {
		struct cluster *c = bank();
		drop(c, ANY, stale, ANY, FOR_REQUESTS);
		assert_int_equal(call(c, (node_id)((stale + 1) % 3), OP_PUT, "a", "50",
				      (struct msg_request){.level = LEVEL_STRONG, .forwarded = true}),
				 KV_OK);
		heal(c);
		crash(c, (node_id)((stale + 1) % 3));
		assert_stored(c, stale, "a", "10");

		successes = 0;
		ask(c, stale, OP_TXN, "", NULL, transfer(c));
		pass(c, USEC_PER_SEC);

		assert_int_equal(successes, 1);
		assert_string_equal(results, "ok:49 ok:11 ");
		assert_stored(c, stale, "a", "49");
		assert_stored(c, (node_id)((stale + 2) % 3), "a", "49");
		cluster_free(c);
	}
}

static void a_replica_that_has_missed_a_write_takes_the_next(void **state)
{
	struct cluster *c = bank();
	drop(c, ANY, 2, OP_PUSH, FOR_REQUESTS);
	drop(c, ANY, 2, OP_APPLY, FOR_REQUESTS);
	assert_int_equal(call(c, 0, OP_TXN, "", NULL, transfer(c)), KV_OK);
	heal(c);
	drop(c, ANY, 2, OP_PUSH, FOR_REQUESTS);
	assert_stored(c, 2, "a", "10");

	const struct version missed = on_disk(c, 0, "a").ver;
	assert_int_equal(call(c, 0, OP_TXN, "", NULL, transfer(c)), KV_OK);
	assert_stored(c, 2, "a", "8");
	assert_true(version_equal(on_disk(c, 2, "a").ver, on_disk(c, 0, "a").ver));
	const struct record copy = on_disk(c, 2, "a");
	assert_true(record_has_ancestor(&copy, missed));
	assert_int_equal(copy.lin_count, on_disk(c, 0, "a").lin_count);
	cluster_free(c);
}

/* Node 1 keeps its lock while the others finish. It must not then be part of a quorum that has neither the lock nor the write. */
static void a_replica_gets_the_write_after_the_record_has_dropped_it(void **state)
{
	struct cluster *c = bank();
	die_with_locks(c, transfer(c), /* decides= */ true);
	crash(c, 1);
	restart(c, 2);
	pass(c, 8 * TXN_ORPHAN_US);

	drop(c, ANY, 1, OP_PUSH, FOR_REQUESTS);
	restart(c, 1);
	pass(c, 4 * TXN_ORPHAN_US);

	assert_false(is_locked(c, 1, "a"));
	assert_stored(c, 1, "a", "9");
	cluster_free(c);
}

static void a_younger_holder_yields_without_an_abort(void **state)
{
	struct cluster *c = bank();
	const struct txn_step step = add("a", 1);
	const struct msg_request older = request(c, (struct msg_txn){1, &step});
	pass(c, TICK_US);

	keep(c, ANY, 1, OP_LOCK, FOR_REPLIES);
	ask(c, 1, OP_TXN, "", NULL, request(c, STEPS(add("a", 100), add("b", 100))));
	successes = 0;
	ask(c, 0, OP_TXN, "", NULL, older);
	pass(c, TXN_PATIENCE_US / 2);
	assert_int_equal(successes, 1);
	assert_string_equal(results, "ok:11 ");
	assert_int_equal(stats_of(c, 0).txn_helped, 0);

	heal(c);
	release_kept(c);
	pass(c, USEC_PER_SEC);
	assert_reads(c, 0, "a", "111");
	assert_reads(c, 0, "b", "110");
	cluster_free(c);
}

static void a_lock_whose_record_has_no_quorum_is_reported(void **state)
{
	struct cluster *c = bank();
	die_with_locks(c, request(c, STEPS(add("a", 1))), /* decides= */ true);
	crash(c, 1);
	pass(c, 4 * TXN_ORPHAN_US);

	const struct core_stats stats = stats_of(c, 0);
	assert_int_equal(stats.txn_locks_stuck, 1);
	assert_slice_equal(slice_of(stats.stuck_key.start, stats.stuck_key.size), slice_str("a"));

	const struct msg explain = {.opcode = OP_EXPLAIN, .id = 1, .explain.key = slice_str("a")};
	step(c, 0,
	     &(struct node_event){.kind = EV_REQUEST,
				  .request = {.client = CLIENT, .msg = &explain, .arrived_us = c->mono_us}});
	run(c);
	assert_true(c->explained.is_stuck);

	start(c, 1);
	pass(c, 4 * TXN_ORPHAN_US);
	assert_int_equal(stats_of(c, 0).txn_locks_stuck, 0);
	assert_reads(c, 0, "a", "11");
	cluster_free(c);
}

static struct txn_step command(struct buf *operand, const char *const *words)
{
	struct slice argv[8];
	struct coll_call call = {.command = coll_command_find(slice_str(words[0])), .argv = argv};

	for (; words[call.argc]; call.argc++)
		argv[call.argc] = slice_str(words[call.argc]);
	buf_clear(operand);
	coll_operand_encode(&call, operand);
	return (struct txn_step){STEP_UPDATE, .key = argv[1], .value = buf_slice(operand),
				 .update = {.action = UPDATE_COLLECTION, .keep_ttl = true}};
}

static enum kv_status transact_typed(struct cluster *c, struct msg_txn steps)
{
	struct msg_request r = request(c, steps);
	r.typed = true;
	return call(c, 0, OP_TXN, "", NULL, r);
}

static void a_hash_whose_fields_have_expired_is_absent(void **state)
{
	static char large[2000];
	CLEANUP(buf_release) struct buf operand = BUF_INIT;
	struct cluster *c = bank();
	memset(large, 'x', sizeof large - 1);

	assert_int_equal(
		transact_typed(c, STEPS(command(&operand, (const char *[]){"hset", "h", "old", large, NULL}))),
		KV_OK);
	assert_int_equal(transact_typed(c, STEPS(command(&operand, (const char *[]){"hpexpire", "h", "5", "fields",
										    "1", "old", NULL}))),
			 KV_OK);
	pass(c, 10 * USEC_PER_MSEC);
	assert_true(on_disk(c, 0, "h").value_size > sizeof large);

	assert_int_equal(transact_typed(c, STEPS(get("h"), command(&operand, (const char *[]){"hset", "h", "new",
											      "1", NULL}))),
			 KV_OK);
	assert_memory_equal(results, "absent: ok:", strlen("absent: ok:"));
	assert_false(is_locked(c, 0, "h"));
	assert_in_range(on_disk(c, 0, "h").value_size, 1, sizeof large / 2);
	cluster_free(c);
}

static void an_upgrade_is_finalized_under_a_transaction(void **state)
{
	struct cluster *c = bank();
	die_with_locks(c, transfer(c), /* decides= */ true);
	c->map.feature_level++;
	c->map.epoch++;
	give_map_to_all(c);

	successes = 0;
	ask(c, 0, OP_TXN, "", NULL, transfer(c));
	pass(c, 4 * TXN_ORPHAN_US);

	assert_int_equal(successes, 1);
	assert_string_equal(results, "ok:8 ok:12 ");
	assert_clean(c);
	cluster_free(c);
}

static void count_lock(void *owner, const struct lock_row *lock) { ++*(uint32_t *)owner; }

static void a_journal_gives_its_open_locks_or_is_refused(void **state)
{
	enum { JOURNAL = 7, ENTRIES = 4, OLDEST_OPEN = 2 };
	CLEANUP(buf_release) struct buf keys = BUF_INIT, all = BUF_INIT;
	CLEANUP(actions_release) struct actions memory;
	const struct txn_name holder = {.rid = {1, 2}, .t0 = 3, .attempt = version_of_node(4, 1)};
	uint32_t count = 0;

	actions_init(&memory);
	lock_key_append(&keys, &(struct lock_key){.key = slice_str("a")});
	for (uint32_t i = 0; i < ENTRIES; i++)
		buf_append_slice(&all, lock_entry_encode(&memory, (struct lock_place){JOURNAL, i},
							 MIN(i, (uint32_t)OLDEST_OPEN), &holder, buf_slice(&keys)));

	assert_true(lock_journal_replay(JOURNAL, buf_slice(&all), count_lock, &count));
	assert_int_equal(count, ENTRIES - OLDEST_OPEN);

	count = 0;
	const size_t entry_size = all.size / ENTRIES;
	assert_false(lock_journal_replay(JOURNAL, slice_of(all.data + entry_size, all.size - entry_size),
					 count_lock, &count));
	for (size_t at = 0; at < all.size; at++) {
		all.data[at] ^= 1;
		assert_false(lock_journal_replay(JOURNAL, buf_slice(&all), count_lock, &count));
		all.data[at] ^= 1;
	}
	assert_int_equal(count, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		WITH_JOURNAL(keys_need_no_ballot_and_are_stored_once),
		WITH_JOURNAL(a_committed_write_outlasts_a_power_cut),
		WITH_JOURNAL(a_read_sees_a_write_that_only_the_record_has),
		WITH_JOURNAL(an_update_builds_on_a_write_that_only_the_record_has),
		WITH_JOURNAL(a_scan_finds_a_key_that_only_the_record_has),
		WITH_JOURNAL(a_replica_that_has_missed_a_write_is_no_base),
		WITH_JOURNAL(a_replica_gets_the_write_after_the_record_has_dropped_it),
		WITH_JOURNAL(a_younger_holder_yields_without_an_abort),
		WITH_JOURNAL(a_lock_whose_record_has_no_quorum_is_reported),
		WITH_JOURNAL(a_hash_whose_fields_have_expired_is_absent),
		WITH_JOURNAL(a_replica_that_has_missed_a_write_takes_the_next),
		WITH_JOURNAL(a_read_that_overtakes_the_writes_leaves_no_hint),
		WITH_INTENTS(an_upgrade_is_finalized_under_a_transaction),
		cmocka_unit_test(a_journal_gives_its_open_locks_or_is_refused),
	};
	return test_run("locks", tests);
}
