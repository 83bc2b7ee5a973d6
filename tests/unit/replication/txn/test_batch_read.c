/* SPDX-License-Identifier: Apache-2.0 */
/* Batch reads on whole cores: what they cost, and what they leave to strong reads. */
#include "tests/support/test.h"

#include "replication/feed/feed_limits.h"
#include "replication/model/intent.h"
#include "replication/peers/peers_limits.h"
#include "replication/replica/read_many.h"
#include "replication/txn/txn_limits.h"
#include "tests/unit/replication/txn/bank.h"

enum { OUTSIDER = 3 }; /* a node that is no replica */

#define BOTH STEPS(get("a"), get("b"))

static struct cluster *cached_bank(void)
{
	struct cluster *c = cluster_make(OUTSIDER + 1);
	c->record_cache_bytes = 1u << 20;
	return bank_in(c);
}

static void restart_replicas(struct cluster *c)
{
	for (node_id i = 0; i < OUTSIDER; i++) {
		crash(c, i);
		start(c, i);
	}
	pass(c, 5 * USEC_PER_SEC);
}

static uint64_t strong_operations(const struct cluster *c)
{
	return stats_of(c, 0).ops_strong + stats_of(c, 1).ops_strong + stats_of(c, 2).ops_strong;
}

/** Node I finds EXPECTED. True if it needed no strong read for that. */
static bool reads_in_a_batch(struct cluster *c, node_id i, struct msg_txn steps, const char *expected)
{
	uint64_t before = strong_operations(c);
	assert_int_equal(transact(c, i, steps), KV_OK);
	assert_string_equal(results, expected);
	return strong_operations(c) == before;
}

/** The status of node 0's reply to a READ_MANY with KEYS, which are released. */
static enum kv_status status_for(struct cluster *c, struct buf *keys)
{
	const struct msg m = {
		.opcode = OP_READ_MANY, .id = 1, .epoch = c->map.epoch, .request.value = buf_slice(keys)};
	const struct msg reply = answer_at(c, 2, 0, &m);
	assert_int_equal(reply.opcode, OP_READ_MANY);
	buf_release(keys);
	return reply.result.status;
}

static enum kv_status status_of(struct cluster *c, const char *key)
{
	struct buf keys = BUF_INIT;
	read_many_append_key(&keys, 0, slice_str(key), /* want_value= */ true);
	return status_for(c, &keys);
}

static void a_replica_needs_one_message_for_all_keys(void **state)
{
	struct cluster *c = cached_bank();
	uint32_t answers = c->answers;
	keep(c, 0, ANY, OP_READ_MANY, FOR_REQUESTS);
	ask(c, 0, OP_TXN, "", NULL, request(c, BOTH));
	assert_int_equal(kept_count(c), 1);
	heal(c);
	drop(c, 0, ANY, OP_READ, FOR_REQUESTS);
	release_kept(c);
	assert_int_equal(c->answers, answers + 1);
	assert_string_equal(results, "ok:10 ok:10 ");
	assert_true(version_equal(first_version, on_disk(c, 0, "a").org));
	cluster_free(c);
}

static void any_node_reads_deleted_and_absent_keys(void **state)
{
	struct cluster *c = cached_bank();
	const struct msg_txn steps = STEPS(get("a"), get("b"), get("c"));
	assert_int_equal(call(c, 0, OP_DEL, "a", NULL, strong), KV_OK);
	assert_int_equal(call(c, 0, OP_GET, "a", NULL, strong), KV_NOT_FOUND);
	struct version deleted = c->result.version;
	for (node_id i = 0; i <= OUTSIDER; i++) {
		assert_true(reads_in_a_batch(c, i, steps, "absent: ok:10 absent: "));
		assert_true(version_equal(first_version, deleted));
	}
	cluster_free(c);
}

static void a_write_that_the_own_replica_missed_is_found(void **state)
{
	struct cluster *c = cached_bank();
	drop(c, 1, 0, OP_ACCEPT, FOR_REQUESTS);
	assert_int_equal(call(c, 1, OP_PUT, "b", "11", strong), KV_OK);
	assert_false(reads_in_a_batch(c, 0, BOTH, "ok:10 ok:11 "));
	cluster_free(c);
}

static void the_second_round_finds_a_write_during_the_first(void **state)
{
	for (node_id i = 0; i <= OUTSIDER; i += OUTSIDER) {
		struct cluster *c = cached_bank();
		keep(c, ANY, i, OP_READ_MANY, FOR_REPLIES);
		ask(c, i, OP_TXN, "", NULL, request(c, BOTH));
		heal(c);
		assert_int_equal(call(c, 1, OP_PUT, "b", "11", strong), KV_OK);
		release_kept(c);
		assert_string_equal(results, "ok:10 ok:11 ");
		cluster_free(c);
	}
}

static void a_lost_message_costs_a_short_wait_and_many_end_the_tries(void **state)
{
	enum { READS = 64 };
	struct cluster *c = cached_bank();
	keep(c, 0, ANY, OP_READ_MANY, FOR_REQUESTS);
	uint32_t answers = c->answers;
	ask(c, 0, OP_TXN, "", NULL, request(c, BOTH));
	pass(c, READ_HEDGE_MIN_US + BATCH_READ_GRACE_US + 2 * BATCH_READ_KEY_GRACE_US +
			BATCH_READ_LOAD_MIN_MS * USEC_PER_MSEC);
	assert_int_equal(c->answers, answers + 1);
	for (int i = 0; i < READS; i++)
		assert_false(reads_in_a_batch(c, 0, BOTH, "ok:10 ok:10 "));
	assert_in_range(kept_count(c), BATCH_READ_FAILURES_MAX, READS / 2);
	heal(c);
	release_kept(c);
	for (int i = 0; !reads_in_a_batch(c, 0, BOTH, "ok:10 ok:10 "); i++)
		assert_true(i < 4 * READS);
	assert_true(reads_in_a_batch(c, 0, BOTH, "ok:10 ok:10 "));
	cluster_free(c);
}

static void a_value_that_may_have_expired_is_left_to_a_strong_read(void **state)
{
	struct cluster *c = cached_bank();
	assert_int_equal(call(c, 0, OP_PUT, "a", "1", (struct msg_request){.level = LEVEL_STRONG, .ttl_ms = 2500}),
			 KV_OK);
	assert_true(reads_in_a_batch(c, 0, BOTH, "ok:1 ok:10 "));
	pass(c, 2 * USEC_PER_SEC);
	assert_false(reads_in_a_batch(c, 0, BOTH, "ok:1 ok:10 "));
	cluster_free(c);
}

static void a_copy_counts_once_it_is_durable(void **state)
{
	struct cluster *c = cached_bank();
	c->nodes[0].hold_writes = true;
	assert_int_equal(call(c, 1, OP_PUT, "a", "11", strong), KV_OK);
	assert_int_equal(status_of(c, "a"), KV_CONFLICT);
	c->nodes[0].hold_writes = false;
	run(c);
	assert_int_equal(status_of(c, "a"), KV_OK);
	cluster_free(c);
}

static void a_weak_copy_does_not_count(void **state)
{
	struct cluster *c = cached_bank();
	struct msg prepare = replica_msg(c, OP_PREPARE, "a"), push = replica_msg(c, OP_PUSH, "a");
	prepare.replica.ballot = version_of_node(clock_of(c, 0), 2);
	push.replica.record = whole_record(version_of_node(clock_of(c, 0), 1), "11");
	assert_int_equal(answer_to(c, &prepare), ANSWER_PROMISE);
	assert_int_equal(answer_to(c, &push), ANSWER_STORED);
	assert_true(on_disk(c, 0, "a").weak);
	assert_int_equal(status_of(c, "a"), KV_NOT_READY);
	cluster_free(c);
}

static void a_locked_copy_does_not_count(void **state)
{
	struct cluster *c = cached_bank();
	drop(c, ANY, OUTSIDER, has_intents ? OP_REWRITE : OP_LOCK, FOR_REPLIES);
	ask(c, OUTSIDER, OP_TXN, "", NULL, request(c, STEPS(add("a", 1), add("b", 1))));
	while (!is_locked(c, 0, "a"))
		pass(c, LOCK_HEDGE_US);
	assert_int_equal(status_of(c, "a"), KV_CONFLICT);
	cluster_free(c);
}

static void a_request_that_is_cut_short_or_too_long_is_refused(void **state)
{
	struct cluster *c = cached_bank();
	struct buf keys = BUF_INIT;
	for (size_t cut = 1; cut < 8; cut++) {
		read_many_append_key(&keys, 0, slice_str("a"), /* want_value= */ true);
		keys.size -= cut;
		assert_int_equal(status_for(c, &keys), KV_NOT_READY);
	}
	assert_int_equal(status_of(c, ""), KV_NOT_READY);
	for (uint32_t count = BATCH_READ_KEYS_MAX; count <= BATCH_READ_KEYS_MAX + 1; count++) {
		for (uint32_t i = 0; i < count; i++)
			read_many_append_key(&keys, 0, slice_str("a"), /* want_value= */ true);
		assert_int_equal(status_for(c, &keys), count == BATCH_READ_KEYS_MAX ? KV_OK : KV_NOT_READY);
	}
	cluster_free(c);
}

/* ---- Keys that are only checked ---- */

enum { CHECKED = 80 };

static const char *name_of(uint32_t i)
{
	static char names[CHECKED][8];
	snprintf(names[i], sizeof names[i], "q%u", i);
	return names[i];
}

/** Every replica knows that the keys of name_of are absent. */
static struct cluster *bank_with_absent_keys(void)
{
	struct cluster *c = cached_bank();
	for (uint32_t i = 0; i < CHECKED; i++)
		assert_int_equal(call(c, 0, OP_GET, name_of(i), NULL, (struct msg_request){.acks = ACKS_ALL}),
				 KV_NOT_FOUND);
	return c;
}

/** Checks that they still are, and if it WRITES, adds 1 to a. */
static struct msg_request checking(const struct cluster *c, bool writes)
{
	static struct txn_step steps[CHECKED + 1];
	for (uint32_t i = 0; i < CHECKED; i++)
		steps[i] = (struct txn_step){STEP_CHECK, .key = slice_str(name_of(i)), .has_expected = true};
	steps[CHECKED] = add("a", 1);
	struct msg_request r = request(c, (struct msg_txn){CHECKED + writes, steps});
	r.range.keys_only = true;
	return r;
}

static bool is_untouched(const struct cluster *c, const char *key)
{
	return version_is_none(on_disk(c, 0, key).ver);
}

static void checked_keys_store_nothing(void **state)
{
	struct cluster *c = bank_with_absent_keys();
	assert_int_equal(call(c, 0, OP_TXN, "", NULL, checking(c, /* writes= */ true)), KV_OK);
	assert_true(is_untouched(c, "q0"));
	assert_int_equal(call(c, 1, OP_PUT, "q7", "1", strong), KV_OK);
	assert_int_equal(call(c, 0, OP_TXN, "", NULL, checking(c, /* writes= */ true)), KV_CONDITION_FAILED);
	assert_reads(c, 1, "a", "11");
	assert_clean(c);
	cluster_free(c);
}

static void checked_keys_are_read_from_the_disks(void **state)
{
	for (node_id i = 0; i <= OUTSIDER; i += OUTSIDER) {
		struct cluster *c = cached_bank();
		assert_int_equal(call(c, i, OP_TXN, "", NULL, checking(c, /* writes= */ true)), KV_OK);
		assert_true(is_untouched(c, "q0"));
		assert_reads(c, 1, "a", "11");
		cluster_free(c);
	}
}

static void a_checked_key_that_only_the_disks_have_is_found(void **state)
{
	struct cluster *c = cached_bank();
	assert_int_equal(call(c, 1, OP_PUT, "q7", "1", strong), KV_OK);
	restart_replicas(c);

	assert_int_equal(call(c, 0, OP_TXN, "", NULL, checking(c, /* writes= */ true)), KV_CONDITION_FAILED);
	assert_true(is_untouched(c, "q0"));
	assert_reads(c, 1, "a", "10");
	cluster_free(c);
}

/* ---- Uncached and unsettled keys ---- */

#define FOUR STEPS(get("a"), get("b"), get("c"), get("d"))

static void any_node_reads_uncached_and_absent_keys_in_a_batch(void **state)
{
	for (node_id i = 0; i <= OUTSIDER; i += OUTSIDER) {
		struct cluster *c = cached_bank();
		restart_replicas(c);
		assert_true(reads_in_a_batch(c, i, FOUR, "ok:10 ok:10 absent: absent: "));
		cluster_free(c);
	}
}

static void uncached_keys_beyond_the_first_wave_take_one_request(void **state)
{
	static struct txn_step steps[CHECKED];
	struct cluster *c = cached_bank();
	uint64_t operations = strong_operations(c);
	uint32_t answers = c->answers;

	for (uint32_t i = 0; i < CHECKED; i++)
		steps[i] = get(name_of(i));
	keep(c, 0, ANY, OP_READ_MANY, FOR_REQUESTS);
	ask(c, 0, OP_TXN, "", NULL, request(c, (struct msg_txn){CHECKED, steps}));
	assert_int_equal(kept_count(c), 1);

	heal(c);
	drop(c, 0, ANY, OP_READ_MANY, FOR_REQUESTS);
	release_kept(c);
	assert_int_equal(c->answers, answers + 1);
	assert_int_equal(strong_operations(c), operations);
	cluster_free(c);
}

static void a_disk_that_hangs_delays_a_read_only_briefly(void **state)
{
	struct cluster *c = cached_bank();
	restart_replicas(c);
	uint32_t answers = c->answers;

	c->nodes[0].hold_reads = true;
	ask(c, 0, OP_TXN, "", NULL, request(c, FOUR));
	pass(c, 20 * USEC_PER_MSEC);
	assert_true(strong_operations(c) > 0);

	c->nodes[0].hold_reads = false;
	run(c);
	assert_int_equal(c->answers, answers + 1);
	assert_string_equal(results, "ok:10 ok:10 absent: absent: ");
	cluster_free(c);
}

#define LARGE STEPS(get("x"), get("y"), get("z"))

/** Only one of the LARGE values fits into a batch. */
static struct cluster *bank_with_large_values(void)
{
	static char large[BATCH_READ_SIZE_MAX * 2 / 3];
	struct cluster *c = cluster_make(OUTSIDER + 1);
	c->record_cache_bytes = 64u << 20;
	bank_in(c);

	memset(large, 'v', sizeof large - 1);
	assert_int_equal(call(c, 0, OP_PUT, "x", large, strong), KV_OK);
	assert_int_equal(call(c, 0, OP_PUT, "y", large, strong), KV_OK);
	assert_int_equal(call(c, 0, OP_PUT, "z", large, strong), KV_OK);
	return c;
}

static void large_values_do_not_end_the_tries(void **state)
{
	struct cluster *c = bank_with_large_values();

	for (uint32_t i = 0; i < 2 * BATCH_READ_FAILURES_MAX; i++)
		assert_int_equal(transact(c, 0, LARGE), KV_OK);
	assert_true(reads_in_a_batch(c, 0, BOTH, "ok:10 ok:10 "));
	cluster_free(c);
}

static void no_other_node_is_asked_for_the_smaller_part_of_the_keys(void **state)
{
	struct cluster *c = bank_with_large_values();
	uint32_t answers = c->answers;

	keep(c, 0, ANY, OP_READ_MANY, FOR_REQUESTS);
	ask(c, 0, OP_TXN, "", NULL, request(c, LARGE));
	assert_int_equal(kept_count(c), 0);
	assert_int_equal(c->answers, answers + 1);
	cluster_free(c);
}

static void strong_reads_find_the_sizes_of_medium_values_in_two_round_trips(void **state)
{
	static char medium[TXN_FOUND_MAX / CHECKED];
	static struct txn_step steps[CHECKED];
	struct cluster *c = cached_bank();

	memset(medium, 'v', sizeof medium - 1);
	for (uint32_t i = 0; i < CHECKED; i++) {
		assert_int_equal(call(c, 0, OP_PUT, name_of(i), medium, strong), KV_OK);
		steps[i] = get(name_of(i));
	}

	uint64_t operations = strong_operations(c);
	keep(c, 0, ANY, OP_READ, FOR_REQUESTS);
	ask(c, 0, OP_TXN, "", NULL, request(c, (struct msg_txn){CHECKED, steps}));
	assert_true(strong_operations(c) < operations + CHECKED / 2);

	release_kept(c);
	assert_int_equal(strong_operations(c), operations + CHECKED);
	cluster_free(c);
}

/** Node 0 has missed that KEY is 11. */
static void write_past_node_0(struct cluster *c, const char *key)
{
	drop(c, 1, 0, OP_ACCEPT, FOR_REQUESTS);
	assert_int_equal(call(c, 1, OP_PUT, key, "11", strong), KV_OK);
	heal(c);
}

static void a_key_whose_copies_differ_is_read_alone_and_once(void **state)
{
	struct cluster *c = cached_bank();
	write_past_node_0(c, "b");

	uint64_t operations = strong_operations(c);
	assert_false(reads_in_a_batch(c, 0, FOUR, "ok:10 ok:11 absent: absent: "));
	assert_int_equal(strong_operations(c), operations + 1);
	cluster_free(c);
}

static void a_key_that_is_locked_everywhere_is_not_taken_for_absent(void **state)
{
	struct cluster *c = cached_bank();
	die_with_locks(c, request(c, STEPS(add("a", 1), add("b", 1))), /* decides= */ true);

	assert_int_equal(transact(c, 0, FOUR), KV_OK);
	assert_string_equal(results, "ok:11 ok:11 absent: absent: ");
	cluster_free(c);
}

/* b becomes 12 only after a has become 11, so the result must not have the old a with the new b. */
static void the_batch_is_confirmed_after_the_strong_read(void **state)
{
	struct cluster *c = cached_bank();
	write_past_node_0(c, "b");

	keep(c, 0, ANY, OP_READ, FOR_REQUESTS);
	ask(c, 0, OP_TXN, "", NULL, request(c, FOUR));
	heal(c);
	assert_int_equal(call(c, 1, OP_PUT, "a", "11", strong), KV_OK);
	assert_int_equal(call(c, 1, OP_PUT, "b", "12", strong), KV_OK);

	release_kept(c);
	assert_string_equal(results, "ok:11 ok:12 absent: absent: ");
	assert_true(is_untouched(c, "c"));
	cluster_free(c);
}

#define FIVE STEPS(get("a"), get("b"), get("c"), get("d"), get("e"))

/** Node 0 reads FIVE, while a and b get the same new value before each of its strong reads. It stops when it has asked for locks. */
static struct cluster *reader_that_turns_to_locks(void)
{
	struct cluster *c = cached_bank();
	write_past_node_0(c, "a");
	write_past_node_0(c, "b");

	keep(c, 0, ANY, OP_READ, FOR_REQUESTS);
	ask(c, 0, OP_TXN, "", NULL, request(c, FIVE));
	for (int round = 0; kept_count(c) > 0; round++) {
		assert_true(round < 10);
		heal(c);
		assert_int_equal(call(c, 1, OP_PUT, "a", "12", strong), KV_OK);
		assert_int_equal(call(c, 1, OP_PUT, "b", "12", strong), KV_OK);
		keep(c, 0, ANY, OP_READ, FOR_REQUESTS);
		release_kept(c);
	}
	heal(c);
	return c;
}

static void only_the_keys_that_keep_changing_get_locks(void **state)
{
	struct cluster *c = reader_that_turns_to_locks();

	assert_string_equal(results, "ok:12 ok:12 absent: absent: absent: ");
	assert_true(is_untouched(c, "c") && is_untouched(c, "d") && is_untouched(c, "e"));
	assert_clean(c);
	cluster_free(c);
}

/* ---- Gets that share a request ---- */

static enum kv_status read_apart(struct cluster *c, node_id i, struct msg_txn steps)
{
	struct msg_request r = request(c, steps);
	r.apart = true;
	return call(c, i, OP_TXN, "", NULL, r);
}

static void keys_read_apart_are_answered_or_skipped_without_strong_reads(void **state)
{
	struct cluster *c = cached_bank();
	write_past_node_0(c, "b");
	uint64_t operations = strong_operations(c);

	assert_int_equal(read_apart(c, 0, FOUR), KV_OK);
	assert_string_equal(results, "ok:10 skipped: absent: absent: ");
	assert_int_equal(strong_operations(c), operations);
	cluster_free(c);
}

static void no_key_is_read_apart_without_a_quorum_or_under_a_lock(void **state)
{
	struct cluster *c = cached_bank();
	die_with_locks(c, request(c, STEPS(add("a", 1), add("b", 1))), /* decides= */ true);
	assert_int_equal(read_apart(c, 0, FOUR), KV_OK);
	assert_string_equal(results, "skipped: skipped: absent: absent: ");

	drop(c, 0, ANY, OP_READ_MANY, FOR_REQUESTS);
	assert_int_equal(read_apart(c, 0, FOUR), KV_OK);
	assert_string_equal(results, "skipped: skipped: skipped: skipped: ");
	cluster_free(c);
}

static void only_reads_run_apart(void **state)
{
	struct cluster *c = cached_bank();
	assert_int_equal(read_apart(c, 0, STEPS(get("a"), add("b", 1))), KV_INVALID);
	assert_reads(c, 1, "b", "10");
	cluster_free(c);
}

/* ---- Parked waits ---- */

static void idle_waits_need_no_reads_to_notice_a_missed_write(void **state)
{
	struct cluster *c = bank_with_absent_keys();
	uint32_t answers = c->answers;
	for (uint32_t i = 0; i < CHECKED; i++)
		ask(c, 0, OP_WAIT, name_of(i), NULL, (struct msg_request){.deadline_ms = DEADLINE_MAX_MS});
	pass(c, 3 * WAIT_RECHECK_US);
	assert_int_equal(stats_of(c, 0).watch_reads, CHECKED);
	drop(c, ANY, 0, OP_ACCEPT, FOR_REQUESTS);
	drop(c, ANY, 0, OP_PUSH, FOR_REQUESTS);
	assert_int_equal(call(c, 1, OP_PUT, "q7", "1", strong), KV_OK);
	assert_true(is_untouched(c, "q7"));
	pass(c, WAIT_RECHECK_US * 5 / 4);
	assert_int_equal(c->answers, answers + 2);
	assert_int_equal(stats_of(c, 0).watch_reads, CHECKED + 1);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		WITH_BOTH(a_replica_needs_one_message_for_all_keys),
		WITH_BOTH(any_node_reads_deleted_and_absent_keys),
		WITH_BOTH(a_write_that_the_own_replica_missed_is_found),
		WITH_BOTH(the_second_round_finds_a_write_during_the_first),
		WITH_BOTH(a_lost_message_costs_a_short_wait_and_many_end_the_tries),
		WITH_BOTH(a_value_that_may_have_expired_is_left_to_a_strong_read),
		WITH_BOTH(a_copy_counts_once_it_is_durable),
		WITH_BOTH(a_weak_copy_does_not_count),
		WITH_BOTH(a_locked_copy_does_not_count),
		WITH_BOTH(a_request_that_is_cut_short_or_too_long_is_refused),
		WITH_JOURNAL(checked_keys_store_nothing),
		WITH_JOURNAL(checked_keys_are_read_from_the_disks),
		WITH_JOURNAL(a_checked_key_that_only_the_disks_have_is_found),
		WITH_BOTH(any_node_reads_uncached_and_absent_keys_in_a_batch),
		WITH_BOTH(uncached_keys_beyond_the_first_wave_take_one_request),
		WITH_BOTH(a_disk_that_hangs_delays_a_read_only_briefly),
		WITH_BOTH(large_values_do_not_end_the_tries),
		WITH_BOTH(no_other_node_is_asked_for_the_smaller_part_of_the_keys),
		WITH_BOTH(strong_reads_find_the_sizes_of_medium_values_in_two_round_trips),
		WITH_BOTH(a_key_whose_copies_differ_is_read_alone_and_once),
		WITH_BOTH(a_key_that_is_locked_everywhere_is_not_taken_for_absent),
		WITH_BOTH(the_batch_is_confirmed_after_the_strong_read),
		WITH_JOURNAL(only_the_keys_that_keep_changing_get_locks),
		WITH_BOTH(keys_read_apart_are_answered_or_skipped_without_strong_reads),
		WITH_BOTH(no_key_is_read_apart_without_a_quorum_or_under_a_lock),
		WITH_BOTH(only_reads_run_apart),
		WITH_BOTH(idle_waits_need_no_reads_to_notice_a_missed_write),
	};
	return test_run("batch_read", tests);
}
