/* SPDX-License-Identifier: Apache-2.0 */
/* Transactions on whole cores: their cost, and what each way of dying leaves behind. */
#include "tests/support/test.h"

#include "base/mutant.h"
#include "proto/retry.h"
#include "replication/model/deletion_list.h"
#include "replication/model/rewrite.h"
#include "replication/model/value_delta.h"
#include "replication/op/op_limits.h"
#include "replication/txn/deleter.h"
#include "replication/txn/txn_limits.h"
#include "replication/txn/txns.h"
#include "tests/unit/replication/txn/bank.h"

static void assert_reads_at(struct cluster *c, enum msg_level level, const char *key, const char *value)
{
	struct msg_request r = {.level = level, .staleness_ms = level == LEVEL_BOUNDED ? 60000 : 0};
	assert_int_equal(call(c, 1, OP_GET, key, NULL, r), value ? KV_OK : KV_NOT_FOUND);
	assert_slice_equal(buf_slice(&c->value), slice_str(value ? value : ""));
}

static void a_transfer_is_answered_after_two_writes_in_sequence(void **state)
{
	struct cluster *c = bank();
	uint32_t answers = c->answers;
	uint64_t requests = stats_of(c, 1).replica_requests;
	for (node_id i = 0; i < 3; i++)
		c->nodes[i].hold_writes = true;
	ask(c, 0, OP_TXN, "", NULL, request(c, STEPS(add("a", -3), add("b", 3))));
	for (int writes = 2; writes > 0; writes--) { /* both locks, then the decision */
		assert_int_equal(c->answers, answers);
		for (int k = 0; k < 3 * writes; k++)
			do_one_job(c, (node_id)(k % 3));
		run(c);
	}
	assert_int_equal(c->answers, answers + 1);
	assert_string_equal(results, "ok:7 ok:13 ");
	for (node_id i = 0; i < 3; i++)
		c->nodes[i].hold_writes = false;
	run(c);
	assert_int_equal(stats_of(c, 1).replica_requests, requests + 3 + 6); /* PREPARE, ACCEPT */
	assert_int_equal(c->nodes[1].hurries, 0);
	assert_clean(c);
	cluster_free(c);
}

static void steps_see_each_other_and_a_refusal_writes_nothing(void **state)
{
	struct cluster *c = bank();
	struct txn_step create = put("a", "x"), next = put("b", "y"), copy = put("c", "");
	create.has_expected = create.optional = next.chained = copy.copies = true;
	assert_int_equal(transact(c, 1, STEPS(get("c"), create, next, add("a", 1), get("a"), copy, add("c", 1))),
			 KV_OK);
	assert_string_equal(results, "absent: refused: skipped: ok:11 ok:11 ok: ok:12 ");
	assert_int_equal(call(c, 1, OP_GET, "b", NULL, strong), KV_OK);
	struct version version = c->result.version;
	create.optional = false;
	assert_int_equal(transact(c, 1, STEPS(add("b", 1), create)), KV_CONDITION_FAILED);
	assert_int_equal(c->result.txn.failed, 2);
	assert_string_equal(results, "refused:11 ");
	assert_reads(c, 2, "b", "10");
	assert_true(version_equal(c->result.version, version));
	assert_clean(c);
	cluster_free(c);
}

static void a_lock_does_not_count_as_a_change_of_an_absent_key(void **state)
{
	struct cluster *c = bank();
	assert_int_equal(call(c, 1, OP_GET, "c", NULL, strong), KV_NOT_FOUND);
	const struct txn_step watch = {.kind = STEP_CHECK,
				       .key = slice_str("c"),
				       .has_expected = true,
				       .still_absent = true,
				       .expected = c->result.version};
	assert_int_equal(transact(c, 1, STEPS(watch, add("a", 1))), KV_OK);
	assert_int_equal(transact(c, 1, STEPS(watch, add("a", 1))), KV_OK);
	assert_int_equal(call(c, 1, OP_PUT, "c", "1", strong), KV_OK);
	assert_int_equal(call(c, 1, OP_DEL, "c", NULL, strong), KV_OK);
	assert_int_equal(transact(c, 1, STEPS(watch, add("a", 1))), KV_CONDITION_FAILED);
	cluster_free(c);
}

static void reads_pass_an_undecided_lock_and_a_write_aborts_it(void **state)
{
	struct cluster *c = bank();
	struct msg_request r = request(c, STEPS(add("a", -3), add("b", 3), put("c", "new")));
	die_with_locks(c, r, /* decides= */ false);
	for (enum msg_level level = LEVEL_EVENTUAL; level <= LEVEL_STRONG; level++) {
		assert_reads_at(c, level, "a", "10");
		assert_reads_at(c, level, "c", NULL);
	}
	assert_int_equal(stats_of(c, 0).txn_helped + stats_of(c, 1).txn_helped, 0);
	assert_int_equal(call(c, 0, OP_PUT, "a", "5", strong), KV_OK);
	assert_int_equal(outcome_of(c, r), OUTCOME_NOT_APPLIED);
	r.attempt = 1;
	assert_int_equal(call(c, 0, OP_TXN, "", NULL, r), KV_CONDITION_FAILED);
	pass(c, 3 * TXN_ORPHAN_US);
	assert_clean(c);
	assert_reads(c, 0, "a", "5");
	assert_reads(c, 0, "b", "10");
	cluster_free(c);
}

static void a_read_of_the_size_alone_sees_through_a_lock(void **state)
{
	for (int decides = 0; decides < 2; decides++) {
		struct cluster *c = bank();
		die_with_locks(c, request(c, STEPS(put("a", "longer"), put("new", "n"))), decides);
		struct msg_request head = {.level = LEVEL_EVENTUAL, .range.keys_only = true};
		assert_int_equal(call(c, 1, OP_GET, "a", NULL, head), KV_OK);
		assert_int_equal(c->result.value_size, strlen("10"));
		assert_int_equal(call(c, 1, OP_GET, "new", NULL, head), KV_NOT_FOUND);
		head.level = LEVEL_STRONG;
		assert_int_equal(call(c, 1, OP_GET, "a", NULL, head), KV_OK);
		assert_int_equal(c->result.value_size, strlen(decides ? "longer" : "10"));
		assert_int_equal(call(c, 1, OP_GET, "new", NULL, head), decides ? KV_OK : KV_NOT_FOUND);
		cluster_free(c);
	}
}

static void only_an_eventual_read_misses_a_decision(void **state)
{
	struct cluster *c = bank();
	struct msg_request r = request(c, STEPS(add("a", -3), add("b", 3)));
	die_with_locks(c, r, /* decides= */ true);
	assert_reads_at(c, LEVEL_EVENTUAL, "a", "10");
	struct msg_request scan = {
		.level = LEVEL_EVENTUAL, .partition = data_key("b").partition, .prefix = slice_str("b")};
	assert_int_equal(call(c, 0, OP_SCAN, "", NULL, scan), KV_OK);
	assert_slice_equal(buf_slice(&c->listed), slice_str("b=10 "));
	scan.level = LEVEL_STRONG;
	assert_int_equal(call(c, 0, OP_SCAN, "", NULL, scan), KV_OK);
	assert_slice_equal(buf_slice(&c->listed), slice_str("b=13 "));
	for (enum msg_level level = LEVEL_SESSION; level <= LEVEL_STRONG; level++)
		assert_reads_at(c, level, "a", "7");
	r.attempt = 1;
	assert_int_equal(call(c, 0, OP_TXN, "", NULL, r), KV_OK);
	assert_string_equal(results, "ok:7 ok:13 ");
	assert_int_equal(outcome_of(c, r), OUTCOME_COMMITTED);
	cluster_free(c);
}

enum { OTHER_KEYS = 200 };

/** Returns how many records a node has scanned to find them. */
static uint64_t end_locks_after_a_restart(bool lacks_due_index)
{
	struct cluster *c = bank();
	c->lacks_due_index = lacks_due_index;
	for (int i = 0; i < OTHER_KEYS; i++) {
		char key[32];
		snprintf(key, sizeof key, "other-%d", i);
		assert_int_equal(call(c, 0, OP_PUT, key, "v", strong), KV_OK);
	}
	pass(c, 12 * USEC_PER_SEC);
	uint64_t scanned = c->nodes[0].records_scanned;
	die_with_locks(c, request(c, STEPS(add("a", -3), add("b", 3))), /* decides= */ true);
	crash(c, 0);
	crash(c, 1);
	for (node_id i = 0; i < 3; i++)
		start(c, i);
	pass(c, 12 * USEC_PER_SEC);
	assert_clean(c);
	assert_reads_at(c, LEVEL_EVENTUAL, "a", "7");
	assert_reads_at(c, LEVEL_EVENTUAL, "b", "13");
	scanned = c->nodes[0].records_scanned - scanned;
	cluster_free(c);
	return scanned;
}

static void locks_that_nobody_meets_end_even_after_a_restart_of_all_nodes(void **state)
{
	assert_true(end_locks_after_a_restart(/* lacks_due_index= */ true) >= OTHER_KEYS);
	assert_int_equal(end_locks_after_a_restart(/* lacks_due_index= */ false), 0);
}

static void a_lock_that_arrives_late_does_not_write_again(void **state)
{
	struct cluster *c = bank();
	die_with_locks(c, request(c, STEPS(add("a", -3), add("b", 3))), /* decides= */ true);
	struct record locked = on_disk(c, 0, "a");
	const struct rewrite lock = {.kind = REWRITE_LOCK, .name = intent_decode(locked.value).holder};
	assert_int_equal(call(c, 0, OP_PUT, "a", "5", strong), KV_OK);
	struct blob *command = rewrite_encode(&lock);
	const struct msg late = {
		.opcode = OP_REWRITE, .id = 1, .request = {.key = slice_str("a"), .value = blob_slice(command)}};
	tell(c, 1, 0, &late);
	run(c);
	blob_unref(command);
	assert_int_equal(on_disk(c, 0, "a").intent, INTENT_ON_VALUE);
	assert_reads(c, 0, "a", "5");
	assert_int_equal(call(c, 0, OP_ADD, "a", NULL, (struct msg_request){.delta = 1}), KV_OK);
	assert_reads(c, 0, "a", "6");
	cluster_free(c);
}

/** Node 0 is told to end the lock of KEY with a committed delta that appends "!" to BASE. */
static void unlock_with_delta(struct cluster *c, const char *key, const char *base)
{
	CLEANUP(buf_release) struct buf value = BUF_INIT, delta = BUF_INIT, body = BUF_INIT;
	const struct intent intent = intent_decode(on_disk(c, 0, key).value);
	buf_printf(&value, "%s!", base);
	assert_true(value_delta_make(slice_str(base), buf_slice(&value), &delta));
	txn_write_append(&body, &(struct txn_write){.key = slice_str(key),
						    .version = intent.version,
						    .value = buf_slice(&delta),
						    .is_delta = true});
	struct blob *command = rewrite_encode(
		&(struct rewrite){.kind = REWRITE_UNLOCK, .name = intent.holder, .body = buf_slice(&body)});
	tell(c, 1, 0,
	     &(struct msg){.opcode = OP_REWRITE,
			   .id = (uint8_t)key[0],
			   .request = {.key = slice_str(key), .value = blob_slice(command)}});
	run(c);
	blob_unref(command);
}

#define LONG_VALUE "a value that is worth a delta"

/* After an unsafe recovery, the survivors may have a lock that a failed ballot has put on an older value. */
static void a_delta_that_does_not_fit_is_reported(void **state)
{
	struct cluster *c = bank();
	assert_int_equal(call(c, 0, OP_PUT, "b", LONG_VALUE, strong), KV_OK);
	pass(c, 2 * PROMISE_AGE_US);
	die_with_locks(c, request(c, STEPS(put("a", "x"), put("b", "y"))), /* decides= */ false);
	unlock_with_delta(c, "b", LONG_VALUE);
	assert_reads(c, 0, "b", LONG_VALUE "!");
	assert_int_equal(stats_of(c, 0).txn_writes_lost, 0);
	unlock_with_delta(c, "a", LONG_VALUE);
	assert_reads(c, 0, "a", "10");
	const struct core_stats stats = stats_of(c, 0);
	assert_int_equal(stats.txn_writes_lost, 1);
	assert_slice_equal(slice_of(stats.lost_writes[0].key.start, stats.lost_writes[0].key.size), slice_str("a"));
	cluster_free(c);
}

static void an_older_transaction_does_not_wait_for_a_younger_one(void **state)
{
	struct cluster *c = bank();
	struct msg_request older = request(c, STEPS(add("a", 1)));
	pass(c, TICK_US);
	lock_through_node_0(c);
	keep(c, ANY, 2, has_intents ? OP_REWRITE : OP_LOCK, FOR_REPLIES);
	ask(c, 2, OP_TXN, "", NULL, request(c, STEPS(add("a", 100), add("b", 100))));
	successes = 0;
	ask(c, 0, OP_TXN, "", NULL, request(c, STEPS(add("b", 1))));
	ask(c, 0, OP_TXN, "", NULL, older);
	pass(c, TXN_PATIENCE_US / 2);
	assert_int_equal(successes, 2); /* the holder has given up both its locks */
	assert_string_equal(results, "ok:11 ");
	heal(c);
	release_kept(c);
	pass(c, TXN_PATIENCE_US / 4);
	assert_int_equal(successes, 3);
	assert_int_equal(stats_of(c, 2).txn_restarts, 1);
	assert_reads(c, 0, "a", "111");
	assert_reads(c, 0, "b", "111");
	cluster_free(c);
}

/** True if a put is answered while a transaction that has read its key can still commit. */
static bool put_overtakes_a_lock(void)
{
	struct cluster *c = bank();
	lock_through_node_0(c);
	keep(c, ANY, 2, has_intents ? OP_REWRITE : OP_LOCK, FOR_REPLIES);
	ask(c, 2, OP_TXN, "", NULL, request(c, STEPS(get("a"), add("b", 1))));
	successes = 0;
	ask(c, 0, OP_PUT, "a", "5", strong);
	bool overtakes = successes > 0;
	heal(c);
	release_kept(c);
	assert_int_equal(successes, 2);
	assert_int_equal(stats_of(c, 2).txn_restarts, 0);
	assert_reads(c, 1, "a", "5");
	cluster_free(c);
	return overtakes;
}

static void a_put_waits_for_a_lock(void **state)
{
	assert_false(put_overtakes_a_lock());
	if (!mutant_switch(MUTANT_txnblind))
		return;
	assert_true(put_overtakes_a_lock());
	assert_true(mutant_switch(MUTANT_NONE));
}

/** True if a key is locked below the bound of its bucket, where that is AHEAD_MS ahead of all clocks. */
static bool locks_below_the_bound(uint64_t ahead_ms)
{
	struct cluster *c = bank();
	assert_int_equal(call(c, 0, OP_PUT, "a", "10", strong), KV_OK);
	assert_int_equal(transact(c, 0, STEPS(add("a", 1))), KV_OK); /* it may leave a ballot promised */
	hlc_t bound = clock_of(c, 0) + hlc_from_ms(ahead_ms);
	for (node_id i = 0; i < 3; i++)
		give_catalog(c, i, bound);
	assert_int_equal(transact(c, 1, STEPS(add("a", 1))), KV_OK);
	assert_reads(c, 0, "a", "12");
	bool below = c->result.version.hlc <= bound;
	cluster_free(c);
	return below;
}

static void a_lock_lies_above_the_bound_of_its_bucket(void **state)
{
	assert_false(locks_below_the_bound(MAX_DRIFT_MS / 2));
	assert_false(locks_below_the_bound(MAX_DRIFT_MS + 200));
	if (!mutant_switch(MUTANT_confirmlow))
		return;
	assert_true(locks_below_the_bound(MAX_DRIFT_MS / 2));
	assert_true(mutant_switch(MUTANT_NONE));
}

static void hold_all(struct cluster *c, usec_t until_us)
{
	for (node_id i = 0; i < 3; i++)
		node_core_hold_transactions(c->nodes[i].core, until_us);
}

static void a_transaction_takes_no_lock_during_the_hold_of_a_backup(void **state)
{
	struct cluster *c = bank();
	hold_all(c, c->mono_us + 10 * USEC_PER_SEC);
	assert_int_equal(transact(c, 2, STEPS(add("a", 1))), KV_DEADLINE);
	assert_false(c->result.in_doubt);
	ask(c, 2, OP_TXN, "", NULL, request(c, STEPS(add("a", -5), add("b", 5))));
	pass(c, 100 * USEC_PER_MSEC);
	assert_clean(c);
	assert_int_equal(call(c, 0, OP_PUT, "a", "20", strong), KV_OK);
	hold_all(c, 0);
	pass(c, 500 * USEC_PER_MSEC);
	assert_reads(c, 0, "a", "15");
	assert_reads(c, 0, "b", "15");
	cluster_free(c);
}

static void a_value_keeps_its_expiry_under_a_lock(void **state)
{
	struct cluster *c = bank();
	assert_int_equal(call(c, 0, OP_PUT, "a", "1", (struct msg_request){.level = LEVEL_STRONG, .ttl_ms = 1000}),
			 KV_OK);
	die_with_locks(c, request(c, STEPS(put("a", "2"))), /* decides= */ false);
	assert_reads(c, 0, "a", "1");
	assert_int_not_equal(c->result.expires_ms, 0);
	pass(c, USEC_PER_SEC + TICK_US);
	assert_reads_at(c, LEVEL_EVENTUAL, "a", NULL);
	assert_reads(c, 0, "a", NULL);
	assert_true(on_disk(c, 0, "a").tombstone);
	cluster_free(c);
}

static void a_transaction_older_than_its_record_is_never_applied(void **state)
{
	struct cluster *c = bank();
	struct msg_request r = request(c, STEPS(add("a", 1)));
	r.t0 -= hlc_from_ms(TXN_KEEP_MS - 500);
	assert_int_equal(call(c, 0, OP_TXN, "", NULL, r), KV_OK);
	pass(c, USEC_PER_SEC);
	r.attempt = 1;
	assert_int_equal(call(c, 1, OP_TXN, "", NULL, r), KV_IN_DOUBT);
	assert_int_equal(outcome_of(c, r), OUTCOME_EXPIRED);
	assert_reads(c, 0, "a", "11");
	assert_clean(c);
	cluster_free(c);
}

static void a_recallable_transaction_keeps_the_numbers_of_all_its_steps(void **state)
{
	enum { COUNT = 3000 };
	struct cluster *c = bank();
	CLEANUP(free_ptr) struct txn_step *steps = xcalloc(COUNT, sizeof *steps);
	for (size_t i = 0; i < COUNT; i++)
		steps[i] = add("a", 1);
	struct msg_request r = request(c, (struct msg_txn){COUNT, steps});
	r.recallable = true;
	c->on_answer = NULL;
	for (; r.attempt < 2; r.attempt++) {
		assert_int_equal(call(c, (node_id)r.attempt, OP_TXN, "", NULL, r), KV_OK);
		assert_int_equal(c->result.txn.count, COUNT);
	}
	assert_reads(c, 0, "a", "3010");
	cluster_free(c);
}

static void large_values_are_limited_and_not_kept_for_a_retry(void **state)
{
	struct cluster *c = bank();
	char *large = xcalloc(1, VALUE_SIZE_DEFAULT_MAX);
	memset(large, 'x', VALUE_SIZE_DEFAULT_MAX - 1);
	assert_int_equal(transact(c, 1, STEPS(put("a", large))), KV_OK);
	struct msg_request r = request(c, STEPS(put("c", "new"), get("a")));
	assert_int_equal(call(c, 1, OP_TXN, "", NULL, r), KV_OK);
	assert_string_equal(results, "ok: ok:xxxxxxxxxxxxxxxx ");
	r.attempt = 1;
	assert_int_equal(call(c, 2, OP_TXN, "", NULL, r), KV_OK);
	assert_true(c->result.update.lost);
	struct txn_step steps[TXN_SIZE_MAX / VALUE_SIZE_DEFAULT_MAX + 2] = {add("b", 1)};
	for (size_t i = 1; i < ARRAY_SIZE(steps); i++)
		steps[i] = get("a");
	assert_int_equal(transact(c, 1, (struct msg_txn){ARRAY_SIZE(steps), steps}), KV_TOO_LARGE);
	assert_true(retry_is_decided(&c->result));
	assert_reads(c, 0, "b", "10");
	free(large);
	cluster_free(c);
}

static void a_large_value_that_a_transaction_takes_is_kept_for_a_retry(void **state)
{
	struct cluster *c = bank();
	CLEANUP(free_ptr) char *large = xcalloc(1, 2 * TXN_RESULTS_KEPT_MAX + 1);
	memset(large, 'x', 2 * TXN_RESULTS_KEPT_MAX);
	assert_int_equal(transact(c, 1, STEPS(put("a", large))), KV_OK);

	struct msg_request r = request(c, STEPS(get("a"), put("a", "taken")));
	for (; r.attempt < 2; r.attempt++) {
		assert_int_equal(call(c, (node_id)r.attempt, OP_TXN, "", NULL, r), KV_OK);
		assert_false(c->result.update.lost);
		assert_string_equal(results, "ok:xxxxxxxxxxxxxxxx ok: ");
	}
	cluster_free(c);
}

static void a_short_request_cannot_make_large_values_without_bound(void **state)
{
	struct cluster *c = bank();
	struct txn_step steps[TXN_MADE_MAX / VALUE_SIZE_DEFAULT_MAX + 1];
	for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
		steps[i] = put("a", "x");
		steps[i].update =
			(struct msg_update){.action = UPDATE_SPLICE, .offset = VALUE_SIZE_DEFAULT_MAX - 1};
	}
	assert_int_equal(transact(c, 0, (struct msg_txn){ARRAY_SIZE(steps), steps}), KV_TOO_LARGE);
	assert_reads(c, 0, "a", "10");
	cluster_free(c);
}

static void other_steps_under_the_same_id_learn_nothing(void **state)
{
	struct cluster *c = bank();
	struct msg_request r = request(c, STEPS(add("a", 1)));
	assert_int_equal(call(c, 0, OP_TXN, "", NULL, r), KV_OK);
	const struct txn_step other = add("b", 1);
	r.txn.steps = &other;
	for (r.attempt = 0; r.attempt < 2; r.attempt++) {
		assert_int_equal(call(c, 1, OP_TXN, "", NULL, r), KV_INVALID);
		assert_string_equal(results, "");
	}
	assert_reads(c, 0, "b", "10");
	cluster_free(c);
}

static void a_retried_update_does_not_return_the_intent(void **state)
{
	struct cluster *c = bank();
	assert_int_equal(call(c, 0, OP_PUT, "a", "more than 7 bytes", strong), KV_OK);
	struct msg_request r = request(c, (struct msg_txn){0});
	r.update = (struct msg_update){.action = UPDATE_KEEP, .want_old = true};
	assert_int_equal(call(c, 0, OP_UPDATE, "a", NULL, r), KV_OK);
	die_with_locks(c, request(c, STEPS(put("a", "2"))), /* decides= */ false);
	r.attempt = 1;
	assert_int_equal(call(c, 1, OP_UPDATE, "a", NULL, r), KV_OK);
	assert_slice_equal(buf_slice(&c->value), slice_str("more than 7 bytes"));
	cluster_free(c);
}

static void a_retry_finds_its_write_under_a_lock_that_outlasts_its_time(void **state)
{
	struct cluster *c = bank();
	struct msg_request r = request(c, (struct msg_txn){0});
	assert_int_equal(call(c, 0, OP_PUT, "a", "1", r), KV_OK);
	pass(c, USEC_PER_SEC);
	die_with_locks(c, request(c, STEPS(put("a", "2"))), /* decides= */ false);

	r.attempt = 1;
	r.deadline_ms = TXN_PATIENCE_US / 2 / USEC_PER_MSEC;
	assert_int_equal(call(c, 1, OP_PUT, "a", "1", r), KV_OK);
	cluster_free(c);
}

static void nearly_full_disks_end_locks_and_take_no_new_ones(void **state)
{
	struct cluster *c = bank();
	die_with_locks(c, request(c, STEPS(add("a", -3), add("b", 3))), /* decides= */ false);
	c->nodes[0].disk_low = c->nodes[1].disk_low = true;
	pass(c, TICK_US);
	assert_int_equal(call(c, 0, OP_DEL, "a", NULL, strong), KV_OK);
	pass(c, 3 * TXN_ORPHAN_US);
	assert_clean(c);
	assert_int_equal(transact(c, 0, STEPS(add("b", 1))), KV_NO_SPACE);
	cluster_free(c);
}

static void other_buckets_and_the_records_themselves_are_refused(void **state)
{
	struct cluster *c = bank();
	struct txn_step elsewhere = add("b", 1);
	elsewhere.bucket = 5;
	assert_int_equal(transact(c, 0, STEPS(add("a", 1), elsewhere)), KV_REFUSED);
	assert_int_equal(
		call(c, 0, OP_PUT, "\xFFkvd.txn0123456789abcdef", "x", (struct msg_request){.bucket = TXN_BUCKET}),
		KV_REFUSED);
	assert_int_equal(call(c, 0, OP_WAIT, "\xFFkvd.txn0123456789abcdef", NULL,
			      (struct msg_request){.bucket = TXN_BUCKET}),
			 KV_REFUSED);
	assert_int_equal(call(c, 0, OP_PUT, "other", "x", (struct msg_request){.bucket = TXN_BUCKET}), KV_OK);
	assert_int_equal(transact(c, 0, STEPS(add("a", 1))), KV_OK);
	for (uint32_t p = 0; p < PARTITIONS; p++) {
		struct msg_request scan = {
			.all_buckets = true, .raw = true, .partition = (uint16_t)p, .prefix = slice_str("\xFF")};
		assert_int_equal(call(c, 0, OP_SCAN, "", NULL, scan), KV_OK);
		assert_int_equal(c->listed.size, 0);
	}
	cluster_free(c);
}

static void an_unknown_bucket_is_ordinary_unless_the_client_knows_better(void **state)
{
	struct cluster *c = bank();
	struct msg_request r = {.bucket = 5, .defaults = DEFAULTS_NONE | DEFAULTS_STRONG_WRITES};
	assert_int_equal(call(c, 0, OP_PUT, "k", "v", r), KV_NOT_READY);
	assert_int_equal(stats_of(c, 0).direct_puts, 0);
	r = (struct msg_request){.level = LEVEL_STRONG, .bucket = BUCKET_PICKED_FIRST};
	assert_int_equal(call(c, 0, OP_PUT, "k", "v", r), KV_OK);
	assert_int_equal(stats_of(c, 0).direct_puts, 1);
	cluster_free(c);
}

static void a_restart_finds_the_heads_of_deletion_lists_first(void **state)
{
	struct cluster *c = bank();
	char deleted[] = "a", key[DELETION_KEY_SIZE + 1] = {0};
	uint8_t value[DELETION_HEAD_SIZE];
	struct deletion_name name = {.is_placed = true};
	while (data_key(deleted).partition != PARTITIONS - 1)
		deleted[0]++;
	while (!deletion_place(&name.id, slice_str(deleted), PARTITIONS))
		continue;
	deletion_key_make(name, DELETION_HEAD, (uint8_t *)key);
	assert_int_equal(data_key(key).partition, PARTITIONS - 1);
	assert_int_equal(data_key(key).leaf, DELETION_LEAF);

	drop(c, ANY, ANY, OP_READ, FOR_BOTH); /* so that nobody finishes the list */
	struct msg_request r = strong;
	r.value = deletion_head_encode((struct deletion_head){.cutoff = clock_of(c, 0)}, value);
	assert_int_equal(call(c, 0, OP_PUT, key, NULL, r), KV_OK);
	for (node_id i = 0; i < 3; i++)
		crash(c, i);

	start(c, 0);
	const struct node_core *core = c->nodes[0].core;
	while (!deleter_is_pending(core) && core->txns->search.passed == 0)
		pass(c, TICK_US);
	assert_int_equal(core->txns->search.passed, 0);
	cluster_free(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		WITH_INTENTS(a_transfer_is_answered_after_two_writes_in_sequence),
		WITH_BOTH(steps_see_each_other_and_a_refusal_writes_nothing),
		WITH_BOTH(a_lock_does_not_count_as_a_change_of_an_absent_key),
		WITH_BOTH(reads_pass_an_undecided_lock_and_a_write_aborts_it),
		WITH_BOTH(a_read_of_the_size_alone_sees_through_a_lock),
		WITH_BOTH(only_an_eventual_read_misses_a_decision),
		WITH_BOTH(locks_that_nobody_meets_end_even_after_a_restart_of_all_nodes),
		WITH_INTENTS(a_lock_that_arrives_late_does_not_write_again),
		WITH_INTENTS(a_delta_that_does_not_fit_is_reported),
		WITH_BOTH(an_older_transaction_does_not_wait_for_a_younger_one),
		WITH_BOTH(a_put_waits_for_a_lock),
		WITH_BOTH(a_lock_lies_above_the_bound_of_its_bucket),
		WITH_BOTH(a_transaction_takes_no_lock_during_the_hold_of_a_backup),
		WITH_BOTH(a_value_keeps_its_expiry_under_a_lock),
		WITH_BOTH(a_transaction_older_than_its_record_is_never_applied),
		WITH_BOTH(a_recallable_transaction_keeps_the_numbers_of_all_its_steps),
		WITH_BOTH(large_values_are_limited_and_not_kept_for_a_retry),
		WITH_BOTH(a_large_value_that_a_transaction_takes_is_kept_for_a_retry),
		WITH_BOTH(a_short_request_cannot_make_large_values_without_bound),
		WITH_BOTH(other_steps_under_the_same_id_learn_nothing),
		WITH_BOTH(a_retried_update_does_not_return_the_intent),
		WITH_BOTH(a_retry_finds_its_write_under_a_lock_that_outlasts_its_time),
		WITH_BOTH(nearly_full_disks_end_locks_and_take_no_new_ones),
		WITH_BOTH(other_buckets_and_the_records_themselves_are_refused),
		WITH_BOTH(an_unknown_bucket_is_ordinary_unless_the_client_knows_better),
		WITH_JOURNAL(a_restart_finds_the_heads_of_deletion_lists_first),
	};
	return test_run("core_txn", tests);
}
