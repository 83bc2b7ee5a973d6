/* SPDX-License-Identifier: Apache-2.0 */
/* OUTCOME after restarts, when replicas have lost their memory of overwritten copies and only their records are left. */
#include "tests/support/test.h"

#include "replication/model/model_limits.h"
#include "replication/op/op_limits.h"
#include "tests/unit/replication/core_cluster.h"

#define SETTLED (REQUEST_LANE | REQUEST_LANE_SETTLED)

/** A strong write that CLIENT is about to send. */
static struct msg_request write_of(struct cluster *c, uint64_t client, uint64_t seq)
{
	pass(c, USEC_PER_MSEC);
	return (struct msg_request){.level = LEVEL_STRONG,
				    .rid = {.client = client, .seq = seq},
				    .t0 = clock_of(c, 0) - 1,
				    .deadline_ms = 3000};
}

static void restart(struct cluster *c, node_id i)
{
	crash(c, i);
	start_node(c, i, &c->map);
}

static void restart_all(struct cluster *c)
{
	for (node_id i = 0; i < 3; i++)
		restart(c, i);
	pass(c, 2 * USEC_PER_SEC);
}

static enum msg_outcome outcome_of(struct cluster *c, struct msg_request write)
{
	assert_int_equal(call(c, 0, OP_OUTCOME, "k", NULL, write), KV_OK);
	return c->result.outcome;
}

/** WRITE is reported as not applied, twice, and is refused when it arrives after all. */
static void assert_never_applied(struct cluster *c, struct msg_request write, const char *value)
{
	assert_int_equal(outcome_of(c, write), OUTCOME_NOT_APPLIED);
	assert_int_equal(outcome_of(c, write), OUTCOME_NOT_APPLIED);
	assert_int_equal(call(c, 1, OP_PUT, "k", "late", write), KV_CONDITION_FAILED);
	assert_reads(c, 2, "k", value);
}

static void a_key_that_a_ballot_created_had_no_earlier_write(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	struct msg_request lost = write_of(c, 7, 1), create = write_of(c, 8, 1);
	create.has_expected = true;
	assert_int_equal(call(c, 1, OP_CAS, "k", "theirs", create), KV_OK);
	restart_all(c);
	assert_never_applied(c, lost, "theirs");
	cluster_free(c);
}

static void a_lineage_that_was_cut_below_the_request_covers_it(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	assert_int_equal(call(c, 1, OP_PUT, "k", "1", strong), KV_OK);
	pass(c, (LIN_AGE_MS + 1000) * USEC_PER_MSEC);
	struct msg_request lost = write_of(c, 7, 1), add = write_of(c, 8, 1);
	add.delta = 1;
	assert_int_equal(call(c, 1, OP_ADD, "k", NULL, add), KV_OK);
	assert_int_equal(on_disk(c, 0, "k").lin_count, 0);
	restart_all(c);
	assert_never_applied(c, lost, "2");
	cluster_free(c);
}

static void the_previous_put_of_a_settled_lane_hides_nothing(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	assert_int_equal(call(c, 0, OP_PUT, "k", "first", write_of(c, 7, SETTLED | 1)), KV_OK);
	struct msg_request lost = write_of(c, 7, SETTLED | 2), other = write_of(c, 8, SETTLED | 2);
	restart_all(c);
	assert_int_equal(outcome_of(c, other), OUTCOME_EXPIRED);
	assert_never_applied(c, lost, "first");
	cluster_free(c);
}

static void a_previous_put_that_may_have_arrived_later_proves_nothing(void **state)
{
	for (int eventual = 0; eventual < 2; eventual++) {
		struct cluster *c = cluster_new(3, 0);
		uint64_t lane = eventual ? SETTLED : REQUEST_LANE;
		struct msg_request first = write_of(c, 7, lane | 1);
		first.level = eventual ? LEVEL_EVENTUAL : LEVEL_STRONG;
		assert_int_equal(call(c, 0, OP_PUT, "k", "first", first), KV_OK);
		struct msg_request lost = write_of(c, 7, lane | 2);
		restart_all(c);
		assert_int_equal(outcome_of(c, lost), OUTCOME_EXPIRED);
		cluster_free(c);
	}
}

/** Nodes 0 and 1 overwrite the key after the returned write was lost. Node 2 stays behind; only node 0 keeps its memory. */
static struct msg_request lose_write_with_a_stale_witness(struct cluster *c)
{
	assert_int_equal(call(c, 0, OP_PUT, "k", "old", strong), KV_OK);
	pass(c, USEC_PER_SEC);
	struct msg_request lost = write_of(c, 7, 1);
	drop(c, ANY, 2, OP_ACCEPT, FOR_REQUESTS);
	drop(c, ANY, 2, OP_PUSH, FOR_REQUESTS);
	assert_int_equal(call(c, 0, OP_PUT, "k", "new", write_of(c, 8, 1)), KV_OK);
	restart(c, 1);
	pass(c, 2 * USEC_PER_SEC);
	restart(c, 2);
	return lost;
}

static void a_replica_with_an_older_record_never_had_the_write(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	struct msg_request lost = lose_write_with_a_stale_witness(c);
	pass(c, 2 * USEC_PER_SEC);
	assert_never_applied(c, lost, "new");
	cluster_free(c);
}

static void a_replica_that_refuses_the_first_ballot_is_asked_again(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	struct msg_request lost = lose_write_with_a_stale_witness(c);
	assert_int_equal(outcome_of(c, lost), OUTCOME_NOT_APPLIED);
	cluster_free(c);
}

/** The disks are the same whether or not the first write happened. */
static void a_blind_write_and_restarts_leave_nothing_to_decide_by(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	struct msg_request applied = write_of(c, 7, SETTLED | 1), lost = write_of(c, 9, SETTLED | 1);
	assert_int_equal(call(c, 0, OP_PUT, "k", "mine", applied), KV_OK);
	assert_int_equal(call(c, 0, OP_PUT, "k", "theirs", write_of(c, 8, SETTLED | 1)), KV_OK);
	restart_all(c);
	assert_int_equal(outcome_of(c, applied), OUTCOME_EXPIRED);
	assert_int_equal(outcome_of(c, lost), OUTCOME_EXPIRED);
	cluster_free(c);
}

static struct cluster *cluster_that_cuts(void)
{
	struct cluster *c = cluster_make(3);
	for (node_id i = 0; i < 3; i++)
		start_node(c, i, &c->map);
	pass(c, 3 * USEC_PER_SEC);
	return c;
}

/** A retry takes a ballot, as every put does in a bucket with strong writes. */
static void put_by_ballot(struct cluster *c, uint64_t client)
{
	struct msg_request put = write_of(c, client, 1);
	put.attempt = 1;
	assert_int_equal(call(c, 0, OP_PUT, "k", "theirs", put), KV_OK);
	pass(c, 50 * USEC_PER_MSEC);
}

static void a_blind_ballot_keeps_only_recent_ancestors(void **state)
{
	struct cluster *c = cluster_that_cuts();
	for (uint64_t client = 1; client <= 20; client++)
		put_by_ballot(c, client);
	assert_in_range(on_disk(c, 1, "k").lin_count, 1, 3);
	pass(c, LIN_BLIND_AGE_MS * USEC_PER_MSEC);
	struct version last = on_disk(c, 1, "k").ver;
	put_by_ballot(c, 21);
	assert_int_equal(on_disk(c, 1, "k").lin_count, 0);
	assert_true(version_equal(on_disk(c, 1, "k").lin_floor, last));
	cluster_free(c);
}

/** Node 2 never had the two increments, and node 1 is gone. So only node 0 can tell that the put was built on them. */
static void one_replica_remembers_what_a_blind_ballot_cut_off(void **state)
{
	struct cluster *c = cluster_that_cuts();
	drop(c, ANY, 2, OP_PREPARE, FOR_REQUESTS);
	drop(c, ANY, 2, OP_ACCEPT, FOR_REQUESTS);
	drop(c, ANY, 2, OP_PUSH, FOR_REQUESTS);
	struct msg_request adds[2];
	for (uint64_t i = 0; i < ARRAY_SIZE(adds); i++) {
		adds[i] = write_of(c, 7 + i, 1);
		adds[i].delta = 1;
		assert_int_equal(call(c, 0, OP_ADD, "k", NULL, adds[i]), KV_OK);
	}
	pass(c, 2 * LIN_BLIND_AGE_MS * USEC_PER_MSEC);
	put_by_ballot(c, 9);
	assert_int_equal(on_disk(c, 0, "k").lin_count, 0);
	crash(c, 1);
	heal(c);
	for (uint64_t i = 0; i < ARRAY_SIZE(adds); i++)
		assert_int_equal(outcome_of(c, adds[i]), OUTCOME_COMMITTED);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_blind_ballot_keeps_only_recent_ancestors),
		cmocka_unit_test(one_replica_remembers_what_a_blind_ballot_cut_off),
		cmocka_unit_test(a_key_that_a_ballot_created_had_no_earlier_write),
		cmocka_unit_test(a_lineage_that_was_cut_below_the_request_covers_it),
		cmocka_unit_test(the_previous_put_of_a_settled_lane_hides_nothing),
		cmocka_unit_test(a_previous_put_that_may_have_arrived_later_proves_nothing),
		cmocka_unit_test(a_replica_with_an_older_record_never_had_the_write),
		cmocka_unit_test(a_replica_that_refuses_the_first_ballot_is_asked_again),
		cmocka_unit_test(a_blind_write_and_restarts_leave_nothing_to_decide_by),
	};
	return test_run("outcome", tests);
}
