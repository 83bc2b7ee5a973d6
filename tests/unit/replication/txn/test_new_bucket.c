/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Transactions in a bucket that some node has not heard of, or heard of late. Such a node takes writes that know nothing of locks.
 * Bucket 0 gets the name. Node 0 is the only voter and the preferred coordinator, and node 1 runs the transactions.
 */
#include "tests/support/test.h"

#include "base/mutant.h"
#include "replication/core/core.h"
#include "replication/model/catalog.h"
#include "replication/txn/txns.h"
#include "tests/unit/replication/core_cluster.h"

#define SETTLE_US (5 * USEC_PER_SEC)

static char message[256];
static enum kv_status last_status;

static void note(const struct cluster *c)
{
	snprintf(message, sizeof message, "%.*s", (int)c->result.message.size,
		 c->result.message.size > 0 ? (const char *)c->result.message.data : "");
	last_status = c->result.status;
}

/** Keys a and b hold 10 each. */
static struct cluster *unnamed(uint32_t node_count)
{
	struct cluster *c = cluster_make(node_count);
	c->save_maps = true;
	c->on_answer = note;
	for (node_id i = 0; i < node_count; i++)
		start_node(c, i, &c->map);
	pass(c, 3 * USEC_PER_SEC);
	assert_int_equal(call(c, 0, OP_PUT, "a", "10", strong), KV_OK);
	assert_int_equal(call(c, 0, OP_PUT, "b", "10", strong), KV_OK);
	return c;
}

static void cut_off(struct cluster *c, node_id i)
{
	drop(c, i, ANY, ANY, FOR_BOTH);
	drop(c, ANY, i, ANY, FOR_BOTH);
}

static void ask_change(struct cluster *c, struct catalog_change change)
{
	const struct msg m = {.opcode = OP_CATALOG_CHANGE, .id = 1, .catalog_change.change = change};
	uint32_t answers = c->answers;
	step(c, 1,
	     &(struct node_event){.kind = EV_REQUEST,
				  .request = {.client = CLIENT, .msg = &m, .arrived_us = c->mono_us}});
	for (run(c); c->answers == answers;)
		pass(c, TICK_US);
}

static void create(struct cluster *c)
{
	ask_change(c, (struct catalog_change){.kind = CATALOG_BUCKET_CREATE,
					      .name = slice_str("bank"),
					      .policy.strong_writes = true});
	assert_int_equal(last_status, KV_OK);
}

/** Moves 3 from a to b. */
static struct msg_request transfer(const struct cluster *c)
{
	static struct txn_step steps[2];
	static uint64_t clients;
	steps[0] = (struct txn_step){
		.kind = STEP_UPDATE, .key = slice_str("a"), .delta = -3, .update.action = UPDATE_INCR};
	steps[1] = (struct txn_step){
		.kind = STEP_UPDATE, .key = slice_str("b"), .delta = 3, .update.action = UPDATE_INCR};
	return (struct msg_request){.rid = {.client = ++clients, .seq = 1},
				    .t0 = clock_of(c, 1),
				    .deadline_ms = 1500,
				    .txn = {.count = 2, .steps = steps}};
}

static struct msg_request eventual_at(hlc_t t0)
{
	return (struct msg_request){.level = LEVEL_EVENTUAL, .acks = ACKS_ONE, .rid = {1000, 1}, .t0 = t0};
}

static bool holds(struct cluster *c, const char *key, const char *value)
{
	assert_int_equal(call(c, 0, OP_GET, key, NULL, strong), KV_OK);
	return slice_equal(buf_slice(&c->value), slice_str(value));
}

/** Starts a transfer, which does not hear that it has its locks. False if it was refused. */
static bool lock_keys(struct cluster *c)
{
	uint32_t answers = c->answers;

	/* As after a conflict, its locks go through node 0. */
	struct txns *txns = c->nodes[1].core->txns;
	txns->contended_us = xrealloc(txns->contended_us, TXN_CONTENDED_KEYS * sizeof *txns->contended_us);
	for (uint32_t i = 0; i < TXN_CONTENDED_KEYS; i++)
		txns->contended_us[i] = USEC_NEVER;

	keep(c, 0, 1, OP_REWRITE, FOR_REPLIES);
	ask(c, 1, OP_TXN, "", NULL, transfer(c));
	return c->answers == answers;
}

/**
 * True if a read finds a = 50 and the next one b = 10, and the transfer then commits although it found a = 10. No order of the
 * four explains that.
 */
static bool is_torn(struct cluster *c)
{
	bool early = holds(c, "a", "50") && holds(c, "b", "10");
	heal(c);
	release_kept(c);
	pass(c, SETTLE_US);
	return early && holds(c, "a", "50") && holds(c, "b", "13");
}

/** Node 2 misses the creation, and takes an eventual put while a transfer runs. */
static bool a_stale_node_tears(bool restarts)
{
	struct cluster *c = unnamed(3);
	cut_off(c, 2);
	if (restarts)
		crash(c, 2);
	create(c);
	if (restarts)
		start_node(c, 2, &c->map);
	pass(c, SETTLE_US);
	if (!lock_keys(c)) {
		assert_int_equal(last_status, KV_UNAVAILABLE);
		assert_non_null(strstr(message, "node n2:1 has confirmed"));
	}
	pass(c, TICK_US);
	assert_int_equal(call(c, 2, OP_PUT, "a", "50", eventual_at(0)), KV_OK);
	/* Repair brings it to the others. */
	struct msg push = replica_msg(c, OP_PUSH, "a");
	push.replica.record = whole_record(on_disk(c, 2, "a").ver, "50");
	push.replica.record.strong = false;
	tell(c, 2, 0, &push);
	tell(c, 2, 1, &push);
	bool torn = is_torn(c);
	if (!torn) {
		assert_int_equal(call(c, 2, OP_TXN, "", NULL, transfer(c)), KV_OK);
		assert_reads(c, 0, "a", "47"); /* the acknowledged write was not lost either */
	}
	cluster_free(c);
	return torn;
}

static void an_eventual_write_of_a_node_that_missed_the_creation_tears_no_transaction(void **state)
{
	assert_false(a_stale_node_tears(/* restarts= */ false));
	assert_false(a_stale_node_tears(/* restarts= */ true));
	if (!mutant_switch(MUTANT_confirmsome))
		return;
	assert_true(a_stale_node_tears(/* restarts= */ false));
	assert_true(mutant_switch(MUTANT_NONE));
}

/** Node I reaches the others, but hears of no new map. */
static void withhold_maps(struct cluster *c, node_id i)
{
	drop(c, ANY, i, OP_MAP_PUSH, FOR_BOTH);
	drop(c, ANY, i, OP_MAP_PULL, FOR_BOTH);
}

static void a_put_without_a_ballot_tears_no_transaction(void **state)
{
	struct cluster *c = unnamed(3);
	cut_off(c, 2);
	create(c);
	heal(c);
	withhold_maps(c, 2);
	pass(c, SETTLE_US);
	assert_false(lock_keys(c));
	assert_int_equal(last_status, KV_NOT_READY);
	assert_int_equal(call(c, 2, OP_PUT, "a", "50", strong), KV_OK);
	assert_int_equal(stats_of(c, 2).direct_puts, 1);
	assert_false(is_torn(c));
	assert_int_equal(call(c, 2, OP_PUT, "a", "50", strong), KV_OK);
	assert_int_equal(stats_of(c, 2).direct_puts, 1);
	assert_int_equal(call(c, 2, OP_TXN, "", NULL, transfer(c)), KV_OK);
	cluster_free(c);
}

static hlc_t bound_at(const struct cluster *c, node_id i)
{
	const struct catalog_bucket *bucket = catalog_bucket_numbered(node_core_catalog(c->nodes[i].core), 0);
	assert_non_null(bucket);
	return bucket->bound;
}

/** The write stays on node 2, and its time has not come for the others when they hear of that node again. */
static void the_bound_lies_above_a_write_that_is_ahead_of_the_other_clocks(void **state)
{
	struct cluster *c = unnamed(3);
	c->nodes[2].wall_us = 300 * USEC_PER_MSEC;
	pass(c, SETTLE_US);
	cut_off(c, 2);
	create(c);
	heal(c);
	withhold_maps(c, 2);
	pass(c, SETTLE_US);
	drop(c, 2, ANY, OP_PUSH, FOR_REQUESTS);
	hlc_t t0 = clock_of(c, 2) + hlc_from_ms(MAX_DRIFT_MS - 10);
	assert_int_equal(call(c, 2, OP_PUT, "a", "50", eventual_at(t0)), KV_OK);
	c->rules[0] = c->rules[2];
	c->rule_count = 1;
	while (bound_at(c, 0) == 0)
		pass(c, TICK_US);
	assert_true(bound_at(c, 0) > t0 && t0 > clock_of(c, 0));
	cluster_free(c);
}

/** Each is within the drift limit of node 1, so none is off, but the bounds of node 2 are too far ahead for node 0. */
static void clocks_that_are_far_apart_only_delay_the_confirmation(void **state)
{
	struct cluster *c = unnamed(3);
	c->nodes[1].wall_us = 350 * USEC_PER_MSEC;
	c->nodes[2].wall_us = 700 * USEC_PER_MSEC;
	pass(c, SETTLE_US);
	create(c);
	pass(c, SETTLE_US);
	assert_int_not_equal(bound_at(c, 1), 0);
	cluster_free(c);
}

/** Sent again later, or delayed, it could be stored above a bound that its coordinator reports meanwhile. */
static void a_write_too_far_ahead_of_its_coordinator_is_not_sent(void **state)
{
	struct cluster *c = unnamed(3);
	keep(c, 2, ANY, OP_PUSH, FOR_REQUESTS);
	hlc_t t0 = clock_of(c, 2) + hlc_from_ms(MAX_DRIFT_MS + 10);
	assert_int_equal(call(c, 2, OP_PUT, "a", "50", eventual_at(t0)), KV_CLOCK);
	assert_false(c->result.in_doubt);
	assert_int_equal(kept_count(c), 0);
	cluster_free(c);
}

static void a_transaction_can_follow_the_creation_and_needs_only_a_quorum(void **state)
{
	struct cluster *c = unnamed(3);
	create(c);
	for (node_id i = 0; i < 3; i++)
		assert_int_not_equal(bound_at(c, i), 0);
	struct cluster_map *map = cluster_map_new(&c->nodes[0].core->map->desc);
	for (node_id i = 0; i < 3; i++)
		crash(c, i);
	start_node(c, 0, &map->desc);
	start_node(c, 1, &map->desc);
	pass(c, SETTLE_US);
	assert_int_equal(call(c, 1, OP_TXN, "", NULL, transfer(c)), KV_OK);
	cluster_map_free(map);
	cluster_free(c);
}

/** True if the removal of node 3 confirms the bucket while node 2 still takes what node 3 sends. */
static bool a_removal_confirms_early(void)
{
	struct cluster *c = unnamed(4);
	cut_off(c, 3);
	create(c);
	pass(c, SETTLE_US);
	assert_int_equal(call(c, 1, OP_TXN, "", NULL, transfer(c)), KV_UNAVAILABLE);
	struct cluster_map *before = cluster_map_new(&c->nodes[0].core->map->desc);
	c->map = before->desc;
	c->map.epoch++;
	c->map.nodes = c->map_nodes;
	c->map_nodes[3].state = NODE_REMOVED;
	withhold_maps(c, 2);
	give_map(c, 0);
	pass(c, SETTLE_US);
	bool early = bound_at(c, 0) != 0;
	c->rule_count = 2;
	pass(c, SETTLE_US);
	assert_int_equal(call(c, 1, OP_TXN, "", NULL, transfer(c)), KV_OK);
	cluster_map_free(before);
	cluster_free(c);
	return early;
}

static void removing_a_dead_node_confirms_the_bucket_once_all_know_of_that(void **state)
{
	assert_false(a_removal_confirms_early());
	if (!mutant_switch(MUTANT_confirmold))
		return;
	assert_true(a_removal_confirms_early());
	assert_true(mutant_switch(MUTANT_NONE));
}

static void a_client_cannot_confirm_a_bucket(void **state)
{
	struct cluster *c = unnamed(3);
	cut_off(c, 2);
	create(c);
	ask_change(c, (struct catalog_change){.kind = CATALOG_CONFIRM, .bound = 1});
	assert_int_equal(last_status, KV_INVALID);
	assert_int_equal(bound_at(c, 1), 0);
	cluster_free(c);
}

/* ---- reads in an unconfirmed bucket ---- */

static struct cluster *unconfirmed(void)
{
	struct cluster *c = unnamed(3);
	cut_off(c, 2);
	create(c);
	pass(c, SETTLE_US);
	assert_int_equal(bound_at(c, 1), 0);
	return c;
}

static char found[32];

static void note_values(const struct cluster *c)
{
	note(c);
	const struct step_result *r = c->result.txn.results;
	if (c->result.txn.count == 2)
		snprintf(found, sizeof found, "%.*s %.*s", (int)r[0].value.size, (const char *)r[0].value.data,
			 (int)r[1].value.size, (const char *)r[1].value.data);
}

/** Node 1 reads a and b. Its reads go no further than next_round lets them. */
static void begin_reading(struct cluster *c)
{
	static struct txn_step steps[2];
	steps[0] = (struct txn_step){.kind = STEP_READ, .key = slice_str("a")};
	steps[1] = (struct txn_step){.kind = STEP_READ, .key = slice_str("b")};
	found[0] = '\0';
	c->on_answer = note_values;
	keep(c, 0, 1, ANY, FOR_REPLIES);
	ask(c, 1, OP_TXN, "", NULL, (struct msg_request){.deadline_ms = 1500, .txn = {.count = 2, .steps = steps}});
}

/** Sets the keys whose names KEYS lists to ROUND, and then delivers the responses that node 1 is waiting for. */
static void next_round(struct cluster *c, const char *keys, int round)
{
	char value[16];
	snprintf(value, sizeof value, "%d", round);
	for (; *keys; keys++)
		assert_int_equal(call(c, 0, OP_PUT, (char[]){*keys, '\0'}, value, strong), KV_OK);
	release_kept(c);
	run(c);
}

static void a_read_of_an_unconfirmed_bucket_ends_only_when_its_keys_stand_still(void **state)
{
	struct cluster *c = unconfirmed();
	begin_reading(c);
	for (int round = 1; round <= 8; round++) {
		next_round(c, "ab", round);
		assert_string_equal(found, "");
		assert_false(on_disk(c, 0, "a").intent || on_disk(c, 0, "b").intent);
	}
	for (int round = 0; round < 4; round++)
		next_round(c, "", 0);
	assert_string_equal(found, "8 8");
	cluster_free(c);
}

static void one_hot_key_does_not_starve_a_read_of_an_unconfirmed_bucket(void **state)
{
	struct cluster *c = unconfirmed();
	begin_reading(c);
	for (int round = 1; round <= 3; round++)
		next_round(c, "a", round);
	assert_string_equal(found, "1 10");
	cluster_free(c);
}

static void the_refusal_of_a_write_advises_no_removal_that_would_be_refused(void **state)
{
	struct cluster *c = unconfirmed();
	assert_int_equal(call(c, 1, OP_TXN, "", NULL, transfer(c)), KV_UNAVAILABLE);
	assert_non_null(strstr(message, "bring the node back or replace it"));
	cluster_free(c);
}

/* ---- the spare bucket ---- */

static struct spare_bucket spare_at(const struct cluster *c, node_id i)
{
	return node_core_catalog(c->nodes[i].core)->spare;
}

/** A cluster whose first map had no catalog, as that of an early release. */
static struct cluster *with_spare(void)
{
	struct cluster *c = cluster_make(3);
	c->save_maps = c->keeps_spare = true;
	c->on_answer = note;
	for (node_id i = 0; i < 3; i++)
		start_node(c, i, &c->map);
	pass(c, SETTLE_US);
	assert_true(spare_at(c, 2).number != 0 && spare_at(c, 2).bound != 0);
	return c;
}

static struct msg_request eventual_in(uint32_t bucket)
{
	struct msg_request r = eventual_at(0);
	r.bucket = bucket;
	return r;
}

static void a_bucket_that_takes_the_spare_number_needs_only_a_quorum(void **state)
{
	struct cluster *c = with_spare();
	uint32_t number = spare_at(c, 0).number;
	cut_off(c, 2);
	ask_change(c, (struct catalog_change){.kind = CATALOG_BUCKET_CREATE,
					      .name = slice_str("bank"),
					      .number = number,
					      .policy.strong_writes = true});
	assert_int_equal(last_status, KV_OK);
	const struct txn_step put = {.kind = STEP_UPDATE,
				     .bucket = number,
				     .key = slice_str("a"),
				     .value = slice_str("1"),
				     .update.action = UPDATE_SET};
	assert_int_equal(call(c, 1, OP_TXN, "", NULL, (struct msg_request){.txn = {.count = 1, .steps = &put}}),
			 KV_OK);
	/* The node that missed the creation can replace no lock. */
	assert_int_equal(call(c, 2, OP_PUT, "a", "50", eventual_in(number)), KV_NOT_READY);
	heal(c);
	withhold_maps(c, 2);
	pass(c, SETTLE_US);
	ask(c, 2, OP_PUT, "a", "50", (struct msg_request){.level = LEVEL_STRONG, .bucket = number});
	assert_int_equal(stats_of(c, 2).direct_puts, 0);
	heal(c);
	pass(c, 2 * SETTLE_US);
	assert_true(spare_at(c, 2).number != number && spare_at(c, 2).bound != 0);
	cluster_free(c);
}

static void a_spare_bucket_that_is_written_to_is_given_up(void **state)
{
	struct cluster *c = with_spare();
	uint32_t number = spare_at(c, 0).number;
	assert_int_equal(call(c, 2, OP_PUT, "a", "50", eventual_in(number)), KV_NOT_READY);
	pass(c, TICK_US);
	assert_int_equal(call(c, 2, OP_PUT, "a", "50", eventual_in(number)), KV_OK);
	pass(c, SETTLE_US);
	assert_true(spare_at(c, 1).number != number && spare_at(c, 1).bound != 0);
	ask_change(c, (struct catalog_change){.kind = CATALOG_SPARE});
	assert_int_equal(last_status, KV_INVALID);
	cluster_free(c);
}

/* No gate stands before these cores. */
static void a_standby_reads_a_bucket_without_a_name_and_its_cores_refuse_every_write(void **state)
{
	struct cluster *c = cluster_make(3);
	c->save_maps = true;
	c->on_answer = note;
	for (node_id i = 0; i < 3; i++)
		start_node(c, i, &c->map);
	pass(c, 3 * USEC_PER_SEC);
	ask_change(c, (struct catalog_change){.kind = CATALOG_STANDBY_BEGIN, .number = 1});
	assert_int_equal(
		call(c, 0, OP_PUT, "a", "10", (struct msg_request){.level = LEVEL_STRONG, .standby_token = 1}),
		KV_OK);
	for (uint16_t opcode = 1; opcode != 0; opcode++) {
		if (!opcode_has(opcode, IS_WRITE) && opcode != OP_TXN)
			continue;
		assert_int_equal(call(c, 1, opcode, opcode == OP_TXN ? "" : "a", NULL,
				      opcode == OP_TXN ? transfer(c) : strong),
				 KV_REFUSED);
		assert_non_null(strstr(message, "read-only standby"));
	}
	const struct txn_step reads[] = {{.kind = STEP_READ, .key = slice_str("a")},
					 {.kind = STEP_READ, .key = slice_str("b")}};
	assert_int_equal(call(c, 1, OP_TXN, "", NULL, (struct msg_request){.txn = {.count = 2, .steps = reads}}),
			 KV_OK);
	assert_true(holds(c, "a", "10"));
	cluster_free(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_eventual_write_of_a_node_that_missed_the_creation_tears_no_transaction),
		cmocka_unit_test(a_put_without_a_ballot_tears_no_transaction),
		cmocka_unit_test(the_bound_lies_above_a_write_that_is_ahead_of_the_other_clocks),
		cmocka_unit_test(clocks_that_are_far_apart_only_delay_the_confirmation),
		cmocka_unit_test(a_write_too_far_ahead_of_its_coordinator_is_not_sent),
		cmocka_unit_test(a_transaction_can_follow_the_creation_and_needs_only_a_quorum),
		cmocka_unit_test(removing_a_dead_node_confirms_the_bucket_once_all_know_of_that),
		cmocka_unit_test(a_client_cannot_confirm_a_bucket),
		cmocka_unit_test(a_read_of_an_unconfirmed_bucket_ends_only_when_its_keys_stand_still),
		cmocka_unit_test(one_hot_key_does_not_starve_a_read_of_an_unconfirmed_bucket),
		cmocka_unit_test(the_refusal_of_a_write_advises_no_removal_that_would_be_refused),
		cmocka_unit_test(a_bucket_that_takes_the_spare_number_needs_only_a_quorum),
		cmocka_unit_test(a_spare_bucket_that_is_written_to_is_given_up),
		cmocka_unit_test(a_standby_reads_a_bucket_without_a_name_and_its_cores_refuse_every_write),
	};
	return cmocka_run_group_tests_name("core_new_bucket", tests, NULL, NULL);
}
