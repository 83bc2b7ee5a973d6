/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Eventual reads of several replicas, on whole cores.
 */
#include "tests/support/test.h"

#include "base/feature.h"
#include "tests/unit/replication/core_cluster.h"

static const struct msg_request plain = {0}, majority = {.replies = REPLIES_MAJORITY},
				all = {.replies = REPLIES_ALL};

static struct cluster *settled_cluster(void)
{
	struct cluster *c = cluster_make(5);
	for (node_id i = 0; i < c->node_count; i++)
		start_node(c, i, &c->map);
	pass(c, 2 * USEC_PER_SEC);
	return c;
}

static void put(struct cluster *c, node_id node, const char *value, enum msg_acks acks)
{
	assert_int_equal(call(c, node, OP_PUT, "k", value, (struct msg_request){.acks = acks}), KV_OK);
}

static void assert_gets(struct cluster *c, node_id node, struct msg_request how, const char *value)
{
	assert_int_equal(call(c, node, OP_GET, "k", NULL, how), KV_OK);
	assert_slice_equal(buf_slice(&c->value), slice_str(value));
}

/** Nodes 0 and 1 have "new", and node 2 still serves "old". */
static struct cluster *with_a_stale_replica(void)
{
	struct cluster *c = settled_cluster();
	put(c, 0, "old", ACKS_ALL);
	drop(c, 0, 2, OP_PUSH, FOR_REQUESTS);
	put(c, 0, "new", ACKS_MAJORITY);
	assert_gets(c, 2, plain, "old");
	return c;
}

static void a_majority_read_sees_a_majority_write_and_repairs_the_stale_replica(void **state)
{
	struct cluster *c = with_a_stale_replica();
	struct msg_request how = majority;
	how.receipt_wanted = true;
	assert_gets(c, 2, how, "new");
	assert_int_equal(c->receipt.replies, REPLIES_MAJORITY);
	assert_true(c->receipt.repaired);
	assert_slice_equal(on_disk(c, 2, "k").value, slice_str("new"));
	assert_int_equal(stats_of(c, 2).reads_of_majority, 1);
	cluster_free(c);
}

static void a_read_of_all_sees_a_write_on_one_replica(void **state)
{
	struct cluster *c = settled_cluster();
	put(c, 0, "old", ACKS_ALL);
	drop(c, 0, ANY, OP_PUSH, FOR_REQUESTS);
	put(c, 0, "new", ACKS_ONE);
	assert_gets(c, 2, plain, "old");
	assert_gets(c, 2, all, "new");
	cluster_free(c);
}

static void too_few_replicas_are_an_error(void **state)
{
	struct cluster *c = with_a_stale_replica();
	crash(c, 0);
	assert_int_equal(call(c, 2, OP_GET, "k", NULL, all), KV_UNAVAILABLE);
	assert_gets(c, 2, majority, "new");

	crash(c, 1);
	assert_int_equal(call(c, 2, OP_GET, "k", NULL, majority), KV_UNAVAILABLE);
	cluster_free(c);
}

static void a_majority_read_spares_a_replica_and_does_not_wait_for_a_silent_one(void **state)
{
	enum { READS = 40 };
	for (node_id silent = 1; silent < REPLICAS; silent++) {
		struct cluster *c = settled_cluster();
		put(c, 0, "new", ACKS_ALL);
		uint64_t before = stats_of(c, 1).replica_requests + stats_of(c, 2).replica_requests;
		for (int i = 0; i < READS; i++)
			assert_gets(c, 0, majority, "new");
		uint64_t asked = stats_of(c, 1).replica_requests + stats_of(c, 2).replica_requests - before;
		assert_in_range(asked, READS, READS + READS / 4);

		drop(c, silent, 0, OP_READ, FOR_REPLIES);
		for (int i = 0; i < READS; i++) {
			usec_t asked_us = c->mono_us;
			assert_gets(c, 0, majority, "new");
			assert_in_range(c->mono_us - asked_us, 0, 100 * USEC_PER_MSEC);
		}
		cluster_free(c);
	}
}

/* The row {0, 1, 2} has become {2, 3, 4}, but nodes 0 and 1 have not heard that the move is over. */
static void members_that_a_move_has_left_behind_are_no_majority(void **state)
{
	static const node_id next[] = {2, 3, 4};
	struct cluster *c = settled_cluster();
	c->hold_moves = true;
	put(c, 0, "old", ACKS_ALL);
	begin_move(c, next);
	give_map_to_all(c);
	join(c, 3, clock_of(c, 3));
	join(c, 4, clock_of(c, 4));
	pass(c, 20 * USEC_PER_MSEC);
	assert_gets(c, 0, majority, "old");
	assert_gets(c, 0, all, "old");

	end_move(c);
	for (size_t i = 0; i < ARRAY_SIZE(next); i++) {
		drop(c, next[i], 0, ANY, FOR_BOTH);
		drop(c, next[i], 1, ANY, FOR_BOTH);
		give_map(c, next[i]);
	}
	put(c, 2, "new", ACKS_MAJORITY);
	assert_int_equal(call(c, 0, OP_GET, "k", NULL, majority), KV_UNAVAILABLE);
	assert_gets(c, 3, majority, "new");
	cluster_free(c);
}

/* Session scans settle their keys so, and programs on the wire protocol may ask so too. */
static void acks_all_needs_no_member_that_is_still_joining(void **state)
{
	static const node_id next[] = {0, 1, 3};
	struct cluster *c = settled_cluster();
	c->hold_moves = true;
	put(c, 0, "old", ACKS_ALL);
	begin_move(c, next);
	give_map_to_all(c);
	join(c, 3, clock_of(c, 3));
	pass(c, 20 * USEC_PER_MSEC);
	crash(c, 3);

	assert_gets(c, 0, (struct msg_request){.acks = ACKS_ALL}, "old");
	assert_int_equal(call(c, 0, OP_GET, "k", NULL, all), KV_UNAVAILABLE);
	cluster_free(c);
}

static void other_levels_refuse_replies_unless_it_is_a_default(void **state)
{
	const struct msg_request others[] = {{.level = LEVEL_STRONG},
					     {.level = LEVEL_SESSION},
					     {.level = LEVEL_BOUNDED, .staleness_ms = 1000},
					     {.level = LEVEL_EVENTUAL, .available = true}};
	struct cluster *c = settled_cluster();
	put(c, 0, "new", ACKS_ALL);
	crash(c, 2);
	for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
		struct msg_request how = others[i];
		how.replies = REPLIES_ALL;
		assert_int_equal(call(c, 0, OP_GET, "k", NULL, how), KV_INVALID);
		how.replies_open = true;
		assert_gets(c, 0, how, "new");
	}
	assert_int_equal(call(c, 0, OP_PUT, "k", "newer", all), KV_OK);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_majority_read_sees_a_majority_write_and_repairs_the_stale_replica),
		cmocka_unit_test(a_read_of_all_sees_a_write_on_one_replica),
		cmocka_unit_test(too_few_replicas_are_an_error),
		cmocka_unit_test(a_majority_read_spares_a_replica_and_does_not_wait_for_a_silent_one),
		cmocka_unit_test(members_that_a_move_has_left_behind_are_no_majority),
		cmocka_unit_test(acks_all_needs_no_member_that_is_still_joining),
		cmocka_unit_test(other_levels_refuse_replies_unless_it_is_a_default),
	};
	return test_run("replies", tests);
}
