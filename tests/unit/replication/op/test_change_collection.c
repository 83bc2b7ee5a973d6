/* SPDX-License-Identifier: Apache-2.0 */
/* UPDATE_COLLECTION through three cores: what it stores, what it shares, and what a retry can still return. */
#include "tests/support/test.h"

#include "base/feature.h"
#include "collection/operand.h"
#include "replication/op/paxos/retry_response.h"
#include "replication/txn/txn_limits.h"
#include "schema/hidden_key.h"
#include "tests/unit/replication/core_cluster.h"

static struct cluster *settled_cluster(void)
{
	struct cluster *c = cluster_make(3);
	for (node_id i = 0; i < 3; i++)
		start_node(c, i, &c->map);
	pass(c, 3 * USEC_PER_SEC);
	return c;
}

/** The first attempt of a new client. */
static struct msg_request fresh(struct cluster *c)
{
	static uint64_t clients;
	return (struct msg_request){.update = {.action = UPDATE_COLLECTION, .keep_ttl = true},
				    .rid = {.client = ++clients, .seq = 1},
				    .t0 = clock_of(c, 0) - 1,
				    .after = 1,
				    .deadline_ms = 5000};
}

/** Sends the command in LINE, whose key is "k", to NODE. */
static void send_line(struct cluster *c, node_id node, const char *line, struct msg_request r)
{
	CLEANUP(buf_release) struct buf operand = BUF_INIT;
	struct slice argv[8];
	struct coll_call command = {.argv = argv};
	for (const char *at = line; *at; at += *at == ' ') {
		argv[command.argc] = slice_of(at, strcspn(at, " "));
		at += argv[command.argc++].size;
	}
	command.command = coll_command_find(argv[0]);
	coll_operand_encode(&command, &operand);
	r.value = buf_slice(&operand);
	ask(c, node, OP_UPDATE, "k", NULL, r);
}

/** A retry goes through another node. */
static void replies(struct cluster *c, const char *line, struct msg_request r, enum kv_status status,
		    const char *reply)
{
	uint32_t answers = c->answers;
	send_line(c, (node_id)r.attempt, line, r);
	pass(c, USEC_PER_SEC);
	assert_int_equal(c->answers, answers + 1);
	assert_int_equal(c->result.status, status);
	assert_slice_equal(buf_slice(&c->value), slice_str(reply));
}

static void it_needs_a_command_that_writes(void **state)
{
	struct cluster *c = settled_cluster();
	replies(c, "scard k", fresh(c), KV_INVALID, "");
	replies(c, "sadd k", fresh(c), KV_INVALID, "");
	assert_int_equal(call(c, 0, OP_UPDATE, "k", "sadd k a", fresh(c)), KV_INVALID);
	assert_int_equal(call(c, 0, OP_UPDATE, "k", NULL, fresh(c)), KV_INVALID);
	cluster_free(c);
}

static void a_command_that_earlier_nodes_lack_waits_for_its_level(void **state)
{
	for (uint64_t level = FEATURE_NEW_COMMANDS - 1; level <= FEATURE_NEW_COMMANDS; level++) {
		struct cluster *c = cluster_make(3);
		c->map.feature_level = level;
		for (node_id i = 0; i < 3; i++)
			start_node(c, i, &c->map);
		pass(c, 3 * USEC_PER_SEC);

		bool is_known = level == FEATURE_NEW_COMMANDS;
		replies(c, "pfadd k a", fresh(c), is_known ? KV_OK : KV_UNSUPPORTED, is_known ? ":1\r\n" : "");
		cluster_free(c);
	}
}

static void only_a_change_makes_a_version_and_the_last_removal_deletes(void **state)
{
	struct cluster *c = settled_cluster();
	replies(c, "lpop k", fresh(c), KV_CONDITION_FAILED, "$-1\r\n");
	struct msg_request expiring = fresh(c);
	expiring.ttl_ms = 60000;
	replies(c, "sadd k a", expiring, KV_OK, ":1\r\n");
	const struct record first = on_disk(c, 1, "k");
	assert_int_equal(first.type, VALUE_SET);
	replies(c, "sadd k a", fresh(c), KV_CONDITION_FAILED, ":0\r\n");
	assert_true(version_equal(on_disk(c, 1, "k").org, first.org));
	replies(c, "sadd k b", fresh(c), KV_OK, ":1\r\n");
	assert_true(first.expires_ms != 0 && on_disk(c, 1, "k").expires_ms == first.expires_ms);
	replies(c, "srem k a b", fresh(c), KV_OK, ":2\r\n");
	assert_true(on_disk(c, 1, "k").tombstone);
	cluster_free(c);
}

static void replies_twice(struct cluster *c, const char *line, const char *reply)
{
	struct msg_request r = fresh(c);
	replies(c, line, r, KV_OK, reply);
	r.attempt = 1;
	replies(c, line, r, KV_OK, reply);
	assert_false(c->result.update.lost);
}

static void a_retry_has_no_second_effect_and_returns_the_reply(void **state)
{
	struct cluster *c = settled_cluster();
	replies_twice(c, "rpush k a long b", ":3\r\n");
	replies_twice(c, "lpop k", "$1\r\na\r\n");
	replies_twice(c, "lpop k", "$4\r\nlong\r\n");
	replies_twice(c, "lset k 0 c", "+OK\r\n");
	replies(c, "rpop k 5", fresh(c), KV_OK, "*1\r\n$1\r\nc\r\n");
	replies_twice(c, "hincrby k a -36028797018963968", ":-36028797018963968\r\n");
	replies_twice(c, "hincrby k b 36028797018963967", ":36028797018963967\r\n");
	replies_twice(c, "hincrby k b 1", ":36028797018963968\r\n");
	cluster_free(c);
}

static void a_retry_returns_bit_fields(void **state)
{
	struct cluster *c = settled_cluster();
	replies_twice(c, "bitfield k incrby u32 0 70000", "*1\r\n:70000\r\n");
	replies_twice(c, "bitfield k set u32 0 1", "*1\r\n:70000\r\n");
	replies_twice(c, "bitfield k incrby i64 64 -36028797018963968", "*1\r\n:-36028797018963968\r\n");
	cluster_free(c);
}

static enum msg_outcome outcome_of(struct cluster *c, struct msg_request write)
{
	const struct msg_request question = {.rid = write.rid, .t0 = write.t0};
	assert_int_equal(call(c, 0, OP_OUTCOME, "k", NULL, question), KV_OK);
	return c->result.outcome;
}

/* "Committed" would tell the loser of HSETNX that the field is its own. */
static void changes_nothing(uint32_t chain_index)
{
	struct cluster *c = settled_cluster();
	replies(c, "hsetnx k f winner", fresh(c), KV_OK, ":1\r\n");

	struct msg_request loser = fresh(c);
	loser.chain.id = loser.chain.index = chain_index;
	for (loser.attempt = 0; loser.attempt < 3; loser.attempt++)
		replies(c, "hsetnx k f loser", loser, KV_CONDITION_FAILED, ":0\r\n");

	assert_int_equal(outcome_of(c, loser), OUTCOME_NOT_APPLIED);
	cluster_free(c);
}

static void a_command_without_effect_keeps_its_reply_and_is_not_applied(void **state)
{
	changes_nothing(/* chain_index= */ 0);
}

static void so_does_one_in_a_pipeline(void **state) { changes_nothing(/* chain_index= */ 1); }

static void a_sum_with_the_tag_of_such_a_command_is_committed(void **state)
{
	struct cluster *c = settled_cluster();
	struct msg_request add = fresh(c);
	add.update = (struct msg_update){0};
	add.delta = (int64_t)PACKED_UNCHANGED << PACKED_TAG_SHIFT;
	assert_int_equal(call(c, 0, OP_ADD, "k", NULL, add), KV_OK);
	assert_int_equal(outcome_of(c, add), OUTCOME_COMMITTED);
	cluster_free(c);
}

static void a_coordinator_remembers_what_its_own_attempt_popped(void **state)
{
	struct cluster *c = settled_cluster();
	replies(c, "rpush k first second", fresh(c), KV_OK, ":2\r\n");
	uint32_t answers = c->answers;
	drop(c, ANY, 0, OP_ACCEPT, FOR_REPLIES);
	send_line(c, 0, "lpop k", fresh(c));
	assert_int_equal(c->answers, answers);
	heal(c);
	pass(c, 3 * USEC_PER_SEC);
	assert_slice_equal(buf_slice(&c->value), slice_str("$5\r\nfirst\r\n"));
	replies(c, "lpop k", fresh(c), KV_OK, "$6\r\nsecond\r\n");
	cluster_free(c);
}

/* Each new ballot would send the value again, and slow the replicas down further. */
static void replicas_get_more_time_for_a_large_value(void **state)
{
	enum { SIZE = 1000 << 10 };
	struct cluster *c = settled_cluster();
	CLEANUP(buf_release) struct buf line = BUF_INIT;
	buf_append_str(&line, "rpush k ");
	memset(buf_extend(&line, SIZE), 'x', SIZE);
	const char *const lines[] = {buf_cstr(&line), "rpush k small"};
	for (size_t i = 0; i < ARRAY_SIZE(lines); i++) {
		uint64_t sent = c->nodes[0].sent_bytes;
		uint32_t answers = c->answers;
		keep(c, ANY, 0, OP_ACCEPT, FOR_REPLIES);
		send_line(c, 0, lines[i], fresh(c));
		pass(c, REPLICA_TIMEOUT_US * 3 / 2);
		heal(c);
		release_kept(c);
		assert_in_range(c->nodes[0].sent_bytes - sent, 0, 3 * SIZE);
		assert_int_equal(c->answers, answers + 1);
		assert_int_equal(c->result.status, KV_OK);
	}
	cluster_free(c);
}

static struct buf heard;

static void note(const struct cluster *c) { buf_append_slice(&heard, buf_slice(&c->value)); }

static void waiting_commands_share_a_ballot_and_each_gets_its_own_reply(void **state)
{
	static const char *const lines[] = {"rpush k one", "lpop k",     "lpop k",
					    "sadd k two",  "sadd k two", "spop k"};
	struct cluster *c = settled_cluster();
	c->on_answer = note;
	keep(c, ANY, 0, OP_PREPARE, FOR_REPLIES);
	for (size_t i = 0; i < ARRAY_SIZE(lines); i++)
		send_line(c, 0, lines[i], fresh(c));
	heal(c);
	release_kept(c);
	assert_int_equal(stats_of(c, 0).ballots_combined, ARRAY_SIZE(lines) - 1);
	/* The leader of the ballot is answered last. */
	assert_string_equal(buf_cstr(&heard), "$3\r\none\r\n$-1\r\n:1\r\n:0\r\n$3\r\ntwo\r\n:1\r\n");
	assert_true(on_disk(c, 1, "k").tombstone);
	buf_release(&heard);
	cluster_free(c);
}

/* ---- Stored replies ---- */

static void restart(struct cluster *c, node_id node)
{
	crash(c, node);
	start_node(c, node, &c->map);
}

static void retry_of(struct cluster *c, node_id node, struct msg_request r, const char *reply)
{
	r.attempt = node;
	replies(c, "lpop k", r, KV_OK, reply);
}

static void combined_pops_survive_their_coordinator_and_a_restart_of_the_others(void **state)
{
	struct cluster *c = settled_cluster();
	replies(c, "rpush k apricot banana cherry damson", fresh(c), KV_OK, ":4\r\n");
	const struct msg_request pops[] = {fresh(c), fresh(c), fresh(c)};
	keep(c, ANY, 0, OP_PREPARE, FOR_REPLIES);
	for (size_t i = 0; i < ARRAY_SIZE(pops); i++)
		send_line(c, 0, "lpop k", pops[i]);
	heal(c);
	release_kept(c);
	assert_int_equal(stats_of(c, 0).ballots_combined, ARRAY_SIZE(pops) - 1);

	crash(c, 0);
	restart(c, 1);
	restart(c, 2);
	pass(c, 3 * USEC_PER_SEC);
	retry_of(c, 1, pops[1], "$6\r\nbanana\r\n");
	retry_of(c, 2, pops[0], "$7\r\napricot\r\n");
	retry_of(c, 1, pops[2], "$6\r\ncherry\r\n");
	retry_of(c, 1, fresh(c), "$6\r\ndamson\r\n");
	cluster_free(c);
}

/* Otherwise another ballot could finish the pop from the coordinator's own copy. */
static void no_replica_has_a_pop_before_a_quorum_has_its_reply(void **state)
{
	struct cluster *c = settled_cluster();
	replies(c, "rpush k apricot banana", fresh(c), KV_OK, ":2\r\n");
	const struct version pushed = on_disk(c, 0, "k").ver;
	keep(c, 0, 1, OP_ACCEPT, FOR_REQUESTS);
	keep(c, 0, 2, OP_ACCEPT, FOR_REQUESTS);
	send_line(c, 0, "lpop k", fresh(c));
	assert_true(kept_count(c) > 0);
	assert_true(version_equal(on_disk(c, 0, "k").ver, pushed));

	heal(c);
	release_kept(c);
	assert_slice_equal(buf_slice(&c->value), slice_str("$7\r\napricot\r\n"));
	cluster_free(c);
}

/** Bytes of the values of the transaction records on the disk of NODE, which all lie in the partition of the key. */
static size_t stored_size(const struct cluster *c, node_id node)
{
	size_t size = 0;
	for (uint16_t p = 0; p < PARTITIONS; p++) {
		const struct disk_work *all =
			rows_on_disk(c, node, (struct disk_scan){.table = DISK_DATA, .partition = p});
		for (const struct disk_row *row = all->rows; row != all->rows + all->count; row++) {
			if (!txn_record_is(row->key.bucket, row->key.key))
				continue;
			assert_int_equal(p, data_key("k").partition);
			size += record_value_size(row->value);
		}
	}
	return size;
}

static void a_reply_may_fill_several_records_which_go_after_a_minute(void **state)
{
	enum { SIZE = REPLY_RECORD_SIZE + 1000 };
	struct cluster *c = cluster_make(3);
	c->map.settings.value_size_max = VALUE_SIZE_MAX;
	for (node_id i = 0; i < 3; i++)
		start_node(c, i, &c->map);
	pass(c, 3 * USEC_PER_SEC);

	CLEANUP(free_ptr) char *large = xcalloc(1, SIZE + 1);
	memset(large, 'x', SIZE);
	assert_int_equal(call(c, 0, OP_PUT, "k", large, strong), KV_OK);
	pass(c, USEC_PER_SEC);

	struct msg_request take = fresh(c);
	take.update = (struct msg_update){.action = UPDATE_DELETE, .want_old = true};
	for (node_id node = 0; node < 2; take.attempt = ++node) {
		assert_int_equal(call(c, node, OP_UPDATE, "k", NULL, take), KV_OK);
		assert_slice_equal(buf_slice(&c->value), slice_str(large));
		pass(c, USEC_PER_SEC);
	}

	assert_true(stored_size(c, 2) > SIZE);
	pass(c, REPLY_BULKY_US);
	assert_int_equal(stored_size(c, 2), 0);
	cluster_free(c);
}

static void a_pop_works_on_disks_that_have_no_room_for_its_reply(void **state)
{
	struct cluster *c = settled_cluster();
	replies(c, "rpush k apricot banana", fresh(c), KV_OK, ":2\r\n");
	for (node_id i = 0; i < 3; i++)
		c->nodes[i].disk_low = c->nodes[i].disk_exhausted = true;
	pass(c, 3 * USEC_PER_SEC);
	replies(c, "lpop k", fresh(c), KV_OK, "$7\r\napricot\r\n");
	assert_int_equal(stored_size(c, 0), 0);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(it_needs_a_command_that_writes),
		cmocka_unit_test(a_command_that_earlier_nodes_lack_waits_for_its_level),
		cmocka_unit_test(only_a_change_makes_a_version_and_the_last_removal_deletes),
		cmocka_unit_test(a_retry_has_no_second_effect_and_returns_the_reply),
		cmocka_unit_test(a_retry_returns_bit_fields),
		cmocka_unit_test(a_command_without_effect_keeps_its_reply_and_is_not_applied),
		cmocka_unit_test(so_does_one_in_a_pipeline),
		cmocka_unit_test(a_sum_with_the_tag_of_such_a_command_is_committed),
		cmocka_unit_test(a_coordinator_remembers_what_its_own_attempt_popped),
		cmocka_unit_test(replicas_get_more_time_for_a_large_value),
		cmocka_unit_test(waiting_commands_share_a_ballot_and_each_gets_its_own_reply),
		cmocka_unit_test(combined_pops_survive_their_coordinator_and_a_restart_of_the_others),
		cmocka_unit_test(no_replica_has_a_pop_before_a_quorum_has_its_reply),
		cmocka_unit_test(a_reply_may_fill_several_records_which_go_after_a_minute),
		cmocka_unit_test(a_pop_works_on_disks_that_have_no_room_for_its_reply),
	};
	return test_run("change_collection", tests);
}
