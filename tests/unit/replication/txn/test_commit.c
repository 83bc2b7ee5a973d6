/* SPDX-License-Identifier: Apache-2.0 */
/* Transactions on whole cores that queue, commit in groups, and commit in parts. */
#include "tests/support/test.h"

#include "base/mutant.h"
#include "replication/model/rewrite.h"
#include "replication/op/op_limits.h"
#include "replication/txn/txn_limits.h"
#include "tests/unit/replication/txn/bank.h"

#define HOP_US (30 * USEC_PER_MSEC)

enum { CLIENTS = 64, MANY_KEYS = 2 * TXN_RECORD_KEYS_MAX + 1 };

static void hop(struct cluster *c)
{
	pass(c, HOP_US);
	release_kept(c);
}

/** From now on a message between nodes takes one hop, and the nodes have measured that. */
static void spread_out(struct cluster *c)
{
	keep(c, ANY, ANY, ANY, FOR_BOTH);
	for (usec_t us = 0; us < 3 * USEC_PER_SEC; us += HOP_US)
		hop(c);
}

/** The hops until COUNT more transactions have succeeded. */
static uint32_t hops_until(struct cluster *c, uint32_t count)
{
	uint32_t hops = 0;
	for (uint32_t before = successes; successes < before + count; hops++) {
		assert_true(hops < 300);
		hop(c);
	}
	return hops;
}

static struct msg_request patient(const struct cluster *c, struct msg_txn txn)
{
	struct msg_request r = request(c, txn);
	r.deadline_ms = 10000;
	return r;
}

static void many_distant_clients_take_a_few_turns_together(void **state)
{
	struct cluster *c = bank();
	spread_out(c);
	ask(c, 1, OP_TXN, "", NULL, patient(c, STEPS(add("a", 1), add("b", 1))));
	uint32_t alone = hops_until(c, 1);
	for (uint32_t i = 0; i < CLIENTS; i++)
		ask(c, (node_id)(i % 3), OP_TXN, "", NULL, patient(c, STEPS(add("a", 1), add("b", 1))));
	/* Each node commits its first one, and then the others as a group. */
	assert_in_range(hops_until(c, CLIENTS), alone, 16 * alone);
	heal(c);
	release_kept(c);
	assert_reads(c, 0, "a", "75");
	assert_reads(c, 0, "b", "75");
	assert_clean(c);
	cluster_free(c);
}

static void a_holder_that_is_at_work_keeps_its_lock(void **state)
{
	struct cluster *c = bank();
	keep(c, ANY, 2, has_intents ? OP_ACCEPT : OP_LOCK, FOR_REPLIES);
	ask(c, 2, OP_TXN, "", NULL, patient(c, STEPS(add("a", 1))));
	successes = 0;
	ask(c, 0, OP_TXN, "", NULL, patient(c, STEPS(add("a", 100))));
	pass(c, 2 * TXN_PATIENCE_US);
	assert_int_equal(successes, 0);
	heal(c);
	release_kept(c);
	pass(c, TXN_PATIENCE_US);
	assert_int_equal(successes, 2);
	assert_string_equal(results, "ok:111 ");
	assert_int_equal(stats_of(c, 2).txn_restarts + stats_of(c, 0).txn_helped, 0);
	cluster_free(c);
}

static void a_younger_holder_yields_without_an_abort(void **state)
{
	struct cluster *c = bank();
	const struct txn_step step = add("a", 1);
	struct msg_request older = patient(c, (struct msg_txn){1, &step});
	pass(c, TICK_US);
	spread_out(c);
	ask(c, 2, OP_TXN, "", NULL, patient(c, STEPS(add("b", 1))));
	hop(c);
	hop(c);
	hop(c);
	heal(c);
	keep(c, ANY, 2, OP_ACCEPT, FOR_REPLIES);
	release_kept(c);
	/* This one gets a, and waits for b. */
	ask(c, 1, OP_TXN, "", NULL, patient(c, STEPS(add("a", 100), add("b", 100))));
	successes = 0;
	ask(c, 0, OP_TXN, "", NULL, older);
	pass(c, TXN_PATIENCE_US);
	assert_int_equal(successes, 1);
	assert_string_equal(results, "ok:11 ");
	assert_int_equal(stats_of(c, 1).txn_restarts, 1);
	assert_int_equal(stats_of(c, 0).txn_helped, 0);
	heal(c);
	release_kept(c);
	pass(c, USEC_PER_SEC);
	assert_reads(c, 0, "a", "111");
	assert_reads(c, 0, "b", "111");
	cluster_free(c);
}

/** Has COUNT REQUESTS wait on node 2 behind a transaction on a, which adds nothing. They form a group once its writes go on. */
static void line_up(struct cluster *c, const struct msg_request *requests, uint32_t count)
{
	c->nodes[0].hold_writes = c->nodes[1].hold_writes = true;
	ask(c, 2, OP_TXN, "", NULL, request(c, STEPS(add("a", 0))));
	for (uint32_t i = 0; i < count; i++)
		ask(c, 2, OP_TXN, "", NULL, requests[i]);
	successes = 0;
}

static void let_go(struct cluster *c)
{
	c->nodes[0].hold_writes = c->nodes[1].hold_writes = false;
	run(c);
}

static struct version retried_version(struct cluster *c, struct msg_request r, const char *expected)
{
	r.attempt = 1;
	assert_int_equal(call(c, 0, OP_TXN, "", NULL, r), KV_OK);
	assert_string_equal(results, expected);
	return first_version;
}

/** True if two members of a group that write one key get versions in their order. */
static bool members_have_their_own_versions(void)
{
	struct cluster *c = bank();
	struct txn_step steps[] = {add("a", 1), put("a", "never"), add("a", 2), add("b", 5)};
	steps[1].has_expected = true;
	struct msg_request r[] = {request(c, (struct msg_txn){1, &steps[0]}),
				  request(c, (struct msg_txn){1, &steps[1]}),
				  request(c, (struct msg_txn){2, &steps[2]})};
	line_up(c, r, ARRAY_SIZE(r));
	let_go(c);
	assert_int_equal(successes, 3);
	assert_int_equal(stats_of(c, 2).txn_grouped, 3);
	struct version first = retried_version(c, r[0], "ok:11 "), last = retried_version(c, r[2], "ok:13 ok:15 ");
	assert_int_equal(outcome_of(c, r[1]), OUTCOME_NOT_APPLIED);
	assert_int_equal(outcome_of(c, r[2]), OUTCOME_COMMITTED);
	assert_reads(c, 1, "a", "13");
	assert_true(version_equal(c->result.version, last));
	assert_clean(c);
	cluster_free(c);
	return version_less(first, last);
}

static void each_member_of_a_group_has_its_own_result_and_version(void **state)
{
	assert_true(members_have_their_own_versions());
	if (!mutant_switch(MUTANT_txnsame))
		return;
	assert_false(members_have_their_own_versions());
	assert_true(mutant_switch(MUTANT_NONE));
}

static bool two_tries_in_one_line_count_once(void)
{
	struct cluster *c = bank();
	const struct txn_step step = add("a", 1);
	struct msg_request r = request(c, (struct msg_txn){1, &step});
	line_up(c, (struct msg_request[]){r, r}, 2);
	let_go(c);
	assert_int_equal(successes, 3);
	assert_int_equal(call(c, 0, OP_GET, "a", NULL, strong), KV_OK);
	bool once = slice_equal(buf_slice(&c->value), slice_str("11"));
	cluster_free(c);
	return once;
}

static void two_tries_of_a_request_never_share_a_group(void **state)
{
	assert_true(two_tries_in_one_line_count_once());
	if (!mutant_switch(MUTANT_txnpair))
		return;
	assert_false(two_tries_in_one_line_count_once());
	assert_true(mutant_switch(MUTANT_NONE));
}

static void an_older_transaction_passes_those_that_wait(void **state)
{
	struct cluster *c = bank();
	const struct txn_step steps[] = {add("a", 1), put("a", "young"), put("a", "old")};
	struct msg_request r[ARRAY_SIZE(steps)];
	for (size_t i = 0; i < ARRAY_SIZE(steps); i++)
		r[i] = request(c, (struct msg_txn){1, &steps[i]});
	r[2].t0 -= hlc_from_ms(10);

	line_up(c, r, ARRAY_SIZE(r));
	let_go(c);
	assert_reads(c, 0, "a", "young");
	cluster_free(c);
}

static void a_member_that_is_cancelled_or_late_leaves_its_group(void **state)
{
	struct cluster *c = bank();
	const struct txn_step steps[] = {add("a", 1), add("a", 20), add("a", 300), add("a", 4000)};
	struct msg_request r[ARRAY_SIZE(steps)];
	for (size_t i = 0; i < ARRAY_SIZE(steps); i++)
		r[i] = request(c, (struct msg_txn){1, &steps[i]});
	r[2].deadline_ms = 50;
	assert_int_equal(outcome_of(c, r[1]), OUTCOME_NOT_APPLIED);
	line_up(c, r, ARRAY_SIZE(r));
	pass(c, 100 * USEC_PER_MSEC);
	assert_int_equal(c->result.status, KV_CONFLICT);
	assert_false(c->result.in_doubt);
	let_go(c);
	assert_int_equal(successes, 3);
	assert_reads(c, 0, "a", "4011");
	cluster_free(c);
}

static void a_member_does_not_fail_for_the_key_of_another(void **state)
{
	struct cluster *c = bank();
	char *large = memset(xcalloc(1, VALUE_SIZE_DEFAULT_MAX), 'x', VALUE_SIZE_DEFAULT_MAX - 1);
	char names[TXN_FOUND_MAX / VALUE_SIZE_DEFAULT_MAX + 1][4];
	struct txn_step steps[1 + ARRAY_SIZE(names)] = {add("a", 1)};
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		snprintf(names[i], sizeof names[i], "%zu", i);
		assert_int_equal(call(c, 0, OP_PUT, names[i], large, strong), KV_OK);
		steps[1 + i] = get(names[i]);
	}
	struct msg_request r[] = {request(c, (struct msg_txn){ARRAY_SIZE(steps), steps}),
				  request(c, (struct msg_txn){1, steps})};
	line_up(c, r, ARRAY_SIZE(r));
	let_go(c);
	pass(c, USEC_PER_SEC);
	assert_int_equal(stats_of(c, 2).txn_grouped, 2);
	assert_int_equal(successes, 2);
	assert_reads(c, 0, "a", "11");
	free(large);
	cluster_free(c);
}

struct many {
	char names[MANY_KEYS][8];
	struct txn_step steps[MANY_KEYS];
};

static struct msg_txn put_many(struct many *m)
{
	for (uint32_t i = 0; i < MANY_KEYS; i++) {
		snprintf(m->names[i], sizeof m->names[i], "k%u", i);
		m->steps[i] = put(m->names[i], "v");
	}
	return (struct msg_txn){MANY_KEYS, m->steps};
}

/** Returns whether the transaction, whose coordinator dies after so many hops, has committed. It must be whole either way. */
static bool commits_if_it_dies_after(uint32_t hops)
{
	static struct many m;
	struct cluster *c = bank();
	struct msg_request r = patient(c, put_many(&m));
	keep(c, ANY, ANY, ANY, FOR_BOTH);
	ask(c, 2, OP_TXN, "", NULL, r);
	for (uint32_t i = 0; i < hops; i++)
		hop(c);
	crash(c, 2);
	heal(c);
	release_kept(c);
	bool seen = call(c, 0, OP_GET, m.names[0], NULL, strong) == KV_OK;
	bool committed = outcome_of(c, r) == OUTCOME_COMMITTED;
	assert_true(committed || !seen);
	assert_reads(c, 1, m.names[MANY_KEYS - 1], committed ? "v" : NULL);
	pass(c, 6 * TXN_ORPHAN_US);
	assert_clean(c);
	for (uint32_t i = 0; i < MANY_KEYS; i++) {
		struct record rec = on_disk(c, 0, m.names[i]);
		assert_int_equal(rec.intent, INTENT_NONE);
		assert_int_equal(!rec.tombstone && !version_is_none(rec.ver), committed);
	}
	cluster_free(c);
	return committed;
}

static void a_large_transaction_is_whole_wherever_its_coordinator_dies(void **state)
{
	uint32_t hops = 3;
	assert_false(commits_if_it_dies_after(hops));
	for (hops = 12; !commits_if_it_dies_after(hops); hops += 2)
		assert_true(hops < 30);
	assert_true(commits_if_it_dies_after(hops + 4));
}

/** Has node 0 run CMD on its record, as if node 1 had asked. Returns what the record then holds. */
static enum txn_state rewrite_record(struct cluster *c, struct rewrite cmd, const struct txn_record *body)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	static uint64_t id;
	uint8_t key[TXN_RECORD_KEY_SIZE];
	if (body)
		txn_record_append(&bytes, body);
	cmd.body = buf_slice(&bytes);
	struct blob *command = rewrite_encode(&cmd);
	const struct msg m = {.opcode = OP_REWRITE,
			      .id = ++id,
			      .request = {.bucket = TXN_BUCKET,
					  .key = txn_record_key(cmd.name.rid, key),
					  .value = blob_slice(command)}};
	keep(c, 0, 1, OP_REWRITE, FOR_REPLIES);
	tell(c, 1, 0, &m);
	run(c);
	heal(c);
	blob_unref(command);
	CLEANUP(arena_release) struct arena arena = ARENA_INIT(SIZE_MAX);
	struct slice value = kept_msg(c, &arena).result.value;
	enum txn_state held = value.size == 0 && body ? body->state : txn_record_decode(value).state;
	frames_free(&c->kept);
	return held;
}

static enum txn_state store_record(struct cluster *c, struct txn_record record)
{
	return rewrite_record(c, (struct rewrite){.kind = REWRITE_DECIDE, .name = record.name}, &record);
}

static struct txn_name name_of(const struct cluster *c, uint64_t client, uint64_t attempt)
{
	return (struct txn_name){.rid = {.client = client}, .t0 = clock_of(c, 0), .attempt = {.hlc = attempt}};
}

static void a_part_is_not_given_up_while_its_parent_is_linked_to_a_group(void **state)
{
	struct cluster *c = bank();
	const struct txn_name group = name_of(c, 101, 1), member = name_of(c, 102, 1), large = name_of(c, 102, 2),
			      part = name_of(c, 103, 2);
	assert_int_equal(store_record(c, (struct txn_record){TXN_LINKED, member, .parent = group, .member = true}),
			 TXN_LINKED);
	assert_int_equal(store_record(c, (struct txn_record){TXN_LINKED, part, .parent = large}), TXN_LINKED);
	pass(c, 3 * TXN_ORPHAN_US);
	assert_int_equal(rewrite_record(c, (struct rewrite){.kind = REWRITE_OPEN, .name = part}, NULL),
			 TXN_ABORTED);
	assert_int_equal(store_record(c, (struct txn_record){.state = TXN_FINISHED, .name = large}), TXN_ABORTED);
	cluster_free(c);
}

/** True if a group can commit after the outcome of a member, whose own time has run out, was asked for. */
static bool commits_after_the_outcome(void)
{
	struct cluster *c = bank();
	struct txn_name group = name_of(c, 101, 1), member = name_of(c, 102, 1);
	member.t0 -= hlc_from_ms(TXN_KEEP_MS - 500);
	assert_int_equal(store_record(c, (struct txn_record){TXN_LINKED, member, .parent = group, .member = true}),
			 TXN_LINKED);
	pass(c, USEC_PER_SEC);
	enum msg_outcome outcome = outcome_of(c, (struct msg_request){.rid = member.rid, .t0 = member.t0});
	assert_int_not_equal(outcome, OUTCOME_COMMITTED);
	bool commits = store_record(c, (struct txn_record){.state = TXN_FINISHED, .name = group}) == TXN_FINISHED;
	cluster_free(c);
	return commits;
}

static void a_link_lasts_as_long_as_its_group_can_commit(void **state)
{
	assert_false(commits_after_the_outcome());
	if (!mutant_switch(MUTANT_txnguess))
		return;
	assert_true(commits_after_the_outcome());
	assert_true(mutant_switch(MUTANT_NONE));
}

static void a_large_transaction_leaves_room_for_others(void **state)
{
	static struct many m;
	struct cluster *c = bank();
	spread_out(c);
	ask(c, 2, OP_TXN, "", NULL, patient(c, STEPS(add("b", 1))));
	uint32_t alone = hops_until(c, 1);
	ask(c, 2, OP_TXN, "", NULL, patient(c, put_many(&m)));
	assert_in_range(stats_of(c, 2).ops_in_flight, 1, TXN_WINDOW_CALLS + 4);
	ask(c, 2, OP_TXN, "", NULL, patient(c, STEPS(add("a", 1))));
	assert_int_equal(hops_until(c, 1), alone);
	assert_string_equal(results, "ok:11 ");
	hops_until(c, 1);
	cluster_free(c);
}

enum { LARGE = 64 << 10 };

/** LARGE times LETTER, in static storage. */
static const char *large(char letter)
{
	static char text[LARGE + 1];
	return memset(text, letter, LARGE);
}

/** The copies of a large value that the nodes send to each other for TXN. */
static uint64_t copies_for(struct cluster *c, struct msg_txn txn)
{
	uint64_t bytes = 0;
	for (node_id i = 0; i < 3; i++)
		c->nodes[i].sent_bytes = 0;
	assert_int_equal(transact(c, 1, txn), KV_OK);
	for (node_id i = 0; i < 3; i++)
		bytes += c->nodes[i].sent_bytes;
	return bytes / LARGE;
}

static void assert_all_hold(const struct cluster *c, const char *key, const char *value)
{
	for (node_id i = 0; i < 3; i++) {
		struct record rec = on_disk(c, i, key);
		assert_int_equal(rec.intent, 0);
		assert_true(slice_equal(rec.value, slice_str(value)));
	}
}

static void a_lock_does_not_move_the_old_value(void **state)
{
	struct cluster *c = bank();
	assert_int_equal(transact(c, 0, STEPS(put("a", large('x')))), KV_OK);
	pass(c, 2 * PROMISE_AGE_US);
	/* The record and the unlock, to two replicas each. */
	assert_int_equal(copies_for(c, STEPS(put("a", large('y')))), 4);
	assert_int_equal(copies_for(c, STEPS(put("a", "short"), put("b", "too"))), 0);
	assert_all_hold(c, "a", "short");
	cluster_free(c);
}

static void a_replica_that_missed_the_old_value_gets_the_whole_lock(void **state)
{
	for (node_id behind = 0; behind < 3; behind++) {
		struct cluster *c = bank();
		drop(c, ANY, behind, OP_ACCEPT, FOR_REQUESTS);
		drop(c, ANY, behind, OP_PUSH, FOR_REQUESTS);
		assert_int_equal(transact(c, behind == 0, STEPS(put("a", large('x')))), KV_OK);
		heal(c);
		drop(c, ANY, behind, OP_PUSH, FOR_REQUESTS);
		drop(c, 1, 2, OP_PREPARE, FOR_REQUESTS);
		assert_int_not_equal(on_disk(c, behind, "a").value_size, LARGE);
		ask(c, 1, OP_TXN, "", NULL, patient(c, STEPS(get("a"), add("b", 1))));
		pass(c, USEC_PER_SEC);
		assert_string_equal(results, "ok:xxxxxxxxxxxxxxxx ok:11 ");
		assert_all_hold(c, "a", large('x'));
		cluster_free(c);
	}
}

static struct txn_step put_set(const char *key)
{
	static const char one_member[] = "\x01\x01\0\0\0\x01m";
	struct txn_step step = put(key, "");
	step.value = slice_of(one_member, sizeof one_member - 1);
	step.type = VALUE_SET;
	return step;
}

static void assert_type(struct cluster *c, const char *key, enum value_type type)
{
	assert_int_equal(call(c, 1, OP_GET, key, NULL, strong), KV_OK);
	assert_int_equal(c->result.type, type);
}

static void the_type_survives_locks_whose_holder_died(void **state)
{
	bool committed = false;
	for (uint32_t hops = 1; !committed; hops++) {
		struct cluster *c = bank();
		assert_true(hops < 30);
		assert_int_equal(transact(c, 0, STEPS(put_set("a"))), KV_OK);
		spread_out(c);
		const struct msg_txn swap = STEPS(put("a", "text"), put_set("b"));
		const struct msg_request r = patient(c, swap);
		ask(c, 2, OP_TXN, "", NULL, r);
		for (uint32_t i = 0; i < hops; i++)
			hop(c);
		crash(c, 2);
		heal(c);
		release_kept(c);
		committed = outcome_of(c, r) == OUTCOME_COMMITTED;
		for (int settled = 0; settled < 2; settled++) {
			assert_type(c, "a", committed ? VALUE_STRING : VALUE_SET);
			assert_type(c, "b", committed ? VALUE_SET : VALUE_STRING);
			pass(c, 6 * TXN_ORPHAN_US);
		}
		assert_clean(c);
		cluster_free(c);
	}
}

static void a_collection_needs_its_encoding_and_a_reader_that_knows_types(void **state)
{
	struct cluster *c = bank();
	struct txn_step cut = put_set("a"), peek = get("a");
	cut.value.size--;
	peek.optional = true;
	assert_int_equal(transact(c, 0, STEPS(cut)), KV_INVALID);
	assert_int_equal(call(c, 0, OP_PUT, "a", "text", (struct msg_request){.type = VALUE_LIST}), KV_INVALID);
	assert_int_equal(transact(c, 0, STEPS(put_set("a"))), KV_OK);
	assert_int_equal(transact(c, 0, STEPS(add("b", 1), peek)), KV_WRONG_TYPE);
	assert_reads(c, 1, "b", "10");
	cluster_free(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		WITH_BOTH(the_type_survives_locks_whose_holder_died),
		WITH_BOTH(a_collection_needs_its_encoding_and_a_reader_that_knows_types),
		WITH_BOTH(many_distant_clients_take_a_few_turns_together),
		WITH_BOTH(a_holder_that_is_at_work_keeps_its_lock),
		WITH_INTENTS(a_younger_holder_yields_without_an_abort),
		WITH_BOTH(each_member_of_a_group_has_its_own_result_and_version),
		WITH_BOTH(two_tries_of_a_request_never_share_a_group),
		WITH_BOTH(an_older_transaction_passes_those_that_wait),
		WITH_BOTH(a_member_that_is_cancelled_or_late_leaves_its_group),
		WITH_BOTH(a_member_does_not_fail_for_the_key_of_another),
		WITH_BOTH(a_large_transaction_is_whole_wherever_its_coordinator_dies),
		WITH_BOTH(a_part_is_not_given_up_while_its_parent_is_linked_to_a_group),
		WITH_BOTH(a_link_lasts_as_long_as_its_group_can_commit),
		WITH_BOTH(a_large_transaction_leaves_room_for_others),
		WITH_BOTH(a_lock_does_not_move_the_old_value),
		WITH_INTENTS(a_replica_that_missed_the_old_value_gets_the_whole_lock),
	};
	return test_run("core_commit", tests);
}
