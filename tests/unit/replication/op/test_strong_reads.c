/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Whom a strong read asks (docs/decisions/0054), on whole cores.
 */
#include "tests/support/test.h"

#include "replication/model/model_limits.h"
#include "replication/peers/peers_limits.h"
#include "tests/unit/replication/core_cluster.h"

enum { READS = 320 };

/** Questions that nodes 1 and 2 were asked as replicas. */
static uint64_t asked_of_others(const struct cluster *c)
{
	return stats_of(c, 1).replica_requests + stats_of(c, 2).replica_requests;
}

static void a_strong_read_asks_one_other_replica_and_now_and_then_all(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	assert_int_equal(call(c, 0, OP_PUT, "k", "one", strong), KV_OK);
	uint64_t before = asked_of_others(c);
	for (int i = 0; i < READS; i++)
		assert_reads(c, 0, "k", "one");
	assert_in_range(asked_of_others(c) - before, READS + 1, READS + READS / 8);
	assert_int_equal(stats_of(c, 0).read_hedges, 0);
	cluster_free(c);
}

static void a_busy_node_asks_all_no_more_often_than_time_allows(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	assert_int_equal(call(c, 0, OP_PUT, "k", "one", strong), KV_OK);
	for (int burst = 0; burst < 3; burst++) {
		uint64_t before = asked_of_others(c);
		for (int i = 0; i < READS; i++) {
			ask(c, 0, OP_GET, "k", NULL, strong);
			run(c);
		}
		assert_int_equal(asked_of_others(c) - before, READS + 1);
		pass(c, READ_EXPLORE_PAUSE_US);
	}
	cluster_free(c);
}

static void a_receipt_tells_of_all_replicas(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	struct msg_request with_receipt = {.level = LEVEL_STRONG, .receipt_wanted = true};
	assert_int_equal(call(c, 0, OP_PUT, "k", "one", strong), KV_OK);
	uint64_t before = asked_of_others(c);
	for (int i = 0; i < READS; i++)
		assert_int_equal(call(c, 0, OP_GET, "k", NULL, with_receipt), KV_OK);
	assert_int_equal(asked_of_others(c) - before, 2 * READS);
	cluster_free(c);
}

/* Whichever of the two others does not answer, no read waits for it as long as for a replica that is lost. */
static void the_others_are_asked_when_the_nearest_take_long(void **state)
{
	for (node_id silent = 1; silent < 3; silent++) {
		struct cluster *c = cluster_new(3, 0);
		assert_int_equal(call(c, 0, OP_PUT, "k", "one", strong), KV_OK);
		for (int i = 0; i < 20; i++)
			assert_reads(c, 0, "k", "one");
		drop(c, silent, 0, OP_READ, FOR_REPLIES);
		usec_t longest_us = 0;
		for (int i = 0; i < 20; i++) {
			usec_t asked_us = c->mono_us;
			assert_reads(c, 0, "k", "one");
			longest_us = MAX(longest_us, c->mono_us - asked_us);
		}
		assert_in_range(longest_us, 0, 100 * USEC_PER_MSEC);
		/* It is known by then, and asked only after the other. */
		uint64_t hedges = stats_of(c, 0).read_hedges;
		heal(c);
		for (int i = 0; i < 20; i++)
			assert_reads(c, 0, "k", "one");
		assert_in_range(stats_of(c, 0).read_hedges - hedges, 0, 2);
		cluster_free(c);
	}
}

/* The two that are left are asked once, however long they take: there is nobody else to ask. */
static void with_one_replica_down_a_slow_read_is_not_begun_again(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	assert_int_equal(call(c, 0, OP_PUT, "k", "one", strong), KV_OK);
	crash(c, 2);
	pass(c, 5 * USEC_PER_SEC);
	uint64_t before = stats_of(c, 1).replica_requests;
	uint32_t answers = c->answers;
	keep(c, 1, 0, OP_READ, FOR_REPLIES);
	ask(c, 0, OP_GET, "k", NULL, strong);
	pass(c, 100 * USEC_PER_MSEC);
	assert_int_equal(c->answers, answers);
	release_kept(c);
	run(c);
	assert_int_equal(c->answers, answers + 1);
	assert_int_equal(stats_of(c, 1).replica_requests - before, 1);
	cluster_free(c);
}

/* The nearest two differ: what the read answers is at a majority then, as if all had been asked. */
static void a_strong_read_of_replicas_that_differ_makes_the_newest_stable(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	assert_int_equal(call(c, 0, OP_PUT, "k", "old", strong), KV_OK);
	drop(c, 0, 1, OP_ACCEPT, FOR_REQUESTS);
	drop(c, 0, 2, OP_ACCEPT, FOR_REQUESTS);
	drop(c, 0, ANY, OP_PREPARE, FOR_REQUESTS);
	ask(c, 0, OP_PUT, "k", "new", strong);
	run(c);
	assert_slice_equal(on_disk(c, 0, "k").value, slice_str("new"));
	assert_slice_equal(on_disk(c, 1, "k").value, slice_str("old"));
	c->rule_count = 0;
	uint32_t answers = c->answers;
	ask(c, 0, OP_GET, "k", NULL, strong);
	run(c);
	assert_int_equal(c->answers, answers + 1);
	assert_slice_equal(buf_slice(&c->value), slice_str("new"));
	uint32_t holders = 0;
	for (node_id i = 0; i < 3; i++)
		holders += slice_equal(on_disk(c, i, "k").value, slice_str("new"));
	assert_in_range(holders, 2, 3);
	cluster_free(c);
}

enum { LARGE = 50000 };

static const char *large_value(void)
{
	static char value[LARGE + 1];
	return memset(value, 'v', LARGE);
}

static uint64_t bytes_sent(const struct cluster *c)
{
	uint64_t bytes = 0;
	for (node_id i = 0; i < c->node_count; i++)
		bytes += c->nodes[i].sent_bytes;
	return bytes;
}

/* One of the four nodes is no replica, and forwards the read. */
static void a_read_of_the_size_alone_moves_no_value(void **state)
{
	struct cluster *c = cluster_new(4, 0);
	const struct msg_request for_an_hour = {.level = LEVEL_STRONG, .ttl_ms = 3600000};
	assert_int_equal(call(c, 0, OP_PUT, "k", large_value(), for_an_hour), KV_OK);
	assert_int_equal(call(c, 0, OP_GET, "k", NULL, strong), KV_OK);
	const struct msg_result whole = c->result;
	uint64_t before = bytes_sent(c);
	for (node_id i = 0; i < 8; i++) {
		const struct msg_request head = {.level = i < 4 ? LEVEL_STRONG : LEVEL_EVENTUAL,
						 .range.keys_only = true};
		assert_int_equal(call(c, i % 4, OP_GET, "k", NULL, head), KV_OK);
		assert_int_equal(c->value.size, 0);
		assert_int_equal(c->result.value_size, LARGE);
		assert_int_equal(c->result.expires_ms, whole.expires_ms);
		assert_true(version_equal(c->result.version, whole.version));
		assert_int_equal(call(c, i % 4, OP_GET, "absent", NULL, head), KV_NOT_FOUND);
	}
	assert_in_range(bytes_sent(c) - before, 1, LARGE - 1);
	cluster_free(c);
}

static void a_strong_read_of_the_size_alone_makes_the_newest_stable_too(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	assert_int_equal(call(c, 0, OP_PUT, "k", "old", strong), KV_OK);
	drop(c, 0, 1, OP_ACCEPT, FOR_REQUESTS);
	drop(c, 0, 2, OP_ACCEPT, FOR_REQUESTS);
	drop(c, 0, ANY, OP_PREPARE, FOR_REQUESTS);
	ask(c, 0, OP_PUT, "k", "newer", strong);
	run(c);
	c->rule_count = 0;
	ask(c, 0, OP_GET, "k", NULL, (struct msg_request){.level = LEVEL_STRONG, .range.keys_only = true});
	run(c);
	assert_int_equal(c->result.value_size, strlen("newer"));
	uint32_t holders = 0;
	for (node_id i = 0; i < 3; i++)
		holders += slice_equal(on_disk(c, i, "k").value, slice_str("newer"));
	assert_in_range(holders, 2, 3);
	cluster_free(c);
}

/** Deletes "k" with a ballot, after COUNT increments by as many clients. */
static void delete_hot_key(struct cluster *c, uint32_t count)
{
	for (uint64_t client = 1; client <= count; client++) {
		const struct msg_request add = {
			.level = LEVEL_STRONG, .delta = 1, .rid = {client, 1}, .t0 = clock_of(c, 0)};
		assert_int_equal(call(c, 0, OP_ADD, "k", NULL, add), KV_OK);
	}

	const struct msg_request del = {
		.level = LEVEL_STRONG, .has_expected = true, .expected = on_disk(c, 0, "k").org};
	assert_int_equal(call(c, 0, OP_DEL, "k", NULL, del), KV_OK);
	assert_int_equal(on_disk(c, 0, "k").lin_count, count);
}

static void a_long_lineage_does_not_travel_for_a_comparison(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	struct arena arena;
	delete_hot_key(c, 2 * LIN_DIGEST_MAX);

	keep(c, ANY, 0, OP_READ, FOR_REPLIES);
	ask(c, 0, OP_GET, "k", NULL, strong);
	run(c);
	assert_int_equal(kept_msg(c, &arena).answer.record.lin_count, 0);

	arena_release(&arena);
	frames_free(&c->kept);
	cluster_free(c);
}

static void a_read_copies_a_tombstone_with_its_whole_lineage(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	drop(c, ANY, 2, OP_PREPARE, FOR_REQUESTS);
	drop(c, ANY, 2, OP_ACCEPT, FOR_REQUESTS);
	drop(c, ANY, 2, OP_PUSH, FOR_REQUESTS);
	delete_hot_key(c, 2 * LIN_DIGEST_MAX);
	crash(c, 0);
	assert_true(version_is_none(on_disk(c, 2, "k").ver));

	assert_int_equal(call(c, 2, OP_GET, "k", NULL, strong), KV_NOT_FOUND);
	assert_int_equal(on_disk(c, 2, "k").lin_count, 2 * LIN_DIGEST_MAX);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_strong_read_asks_one_other_replica_and_now_and_then_all),
		cmocka_unit_test(a_busy_node_asks_all_no_more_often_than_time_allows),
		cmocka_unit_test(a_long_lineage_does_not_travel_for_a_comparison),
		cmocka_unit_test(a_read_copies_a_tombstone_with_its_whole_lineage),
		cmocka_unit_test(a_receipt_tells_of_all_replicas),
		cmocka_unit_test(the_others_are_asked_when_the_nearest_take_long),
		cmocka_unit_test(with_one_replica_down_a_slow_read_is_not_begun_again),
		cmocka_unit_test(a_strong_read_of_replicas_that_differ_makes_the_newest_stable),
		cmocka_unit_test(a_read_of_the_size_alone_moves_no_value),
		cmocka_unit_test(a_strong_read_of_the_size_alone_makes_the_newest_stable_too),
	};
	return test_run("strong_reads", tests);
}
