/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Acknowledged eventual writes against records of strong operations that change nothing, on whole cores, one step at a time.
 */
#include "tests/support/test.h"

#include "replication/core/core.h"
#include "replication/peers/detector.h"
#include "replication/replica/replica_limits.h"
#include "tests/unit/replication/core_cluster.h"

#define STRONG(...)             ((struct msg_request){.level = LEVEL_STRONG, __VA_ARGS__})
#define EVENTUAL(...)           ((struct msg_request){.level = LEVEL_EVENTUAL, __VA_ARGS__})
#define BY_CLIENT(number, time) .rid = {.client = 7, .seq = (number)}, .t0 = (time)

static struct cluster *settled_cluster(void)
{
	struct cluster *c = cluster_make(3);
	for (node_id i = 0; i < 3; i++)
		start_node(c, i, &c->map);
	pass(c, USEC_PER_SEC);
	return c;
}

static void cut_off(struct cluster *c, node_id i)
{
	drop(c, i, ANY, ANY, FOR_BOTH);
	drop(c, ANY, i, ANY, FOR_BOTH);
}

static void restart(struct cluster *c, node_id i)
{
	crash(c, i);
	start_node(c, i, &c->map);
	pass(c, 2 * USEC_PER_SEC);
}

/** OUTCOME of a request that nobody sent: the key's value, or its absence, is accepted under a new version. */
static void renew(struct cluster *c, node_id via)
{
	assert_int_equal(call(c, via, OP_OUTCOME, "k", NULL, STRONG(BY_CLIENT(99, clock_of(c, via)))), KV_OK);
	assert_int_equal(c->result.outcome, OUTCOME_NOT_APPLIED);
}

/** Without any read, every replica comes to hold VALUE, and no saved write is left. */
static void assert_settles_on(struct cluster *c, const char *value)
{
	heal(c);
	pass(c, 3 * USEC_PER_MINUTE);
	for (node_id i = 0; i < 3; i++) {
		assert_slice_equal(on_disk(c, i, "k").value, slice_str(value));
		assert_int_equal(stats_of(c, i).rescues_pending, 0);
	}
	assert_reads(c, 1, "k", value);
	cluster_free(c);
}

static void a_write_below_a_renewed_value_is_on_all_replicas_when_it_is_acknowledged(void **state)
{
	struct cluster *c = settled_cluster();
	assert_int_equal(call(c, 0, OP_PUT, "k", "old", strong), KV_OK);
	pass(c, 100 * USEC_PER_MSEC);
	hlc_t early = clock_of(c, 0);
	renew(c, 1);
	assert_int_equal(call(c, 0, OP_PUT, "k", "new", EVENTUAL(BY_CLIENT(1, early), .acks = ACKS_ALL)), KV_OK);
	struct version written = c->result.version;
	for (node_id i = 0; i < 3; i++)
		assert_true(version_equal(on_disk(c, i, "k").org, written));
	assert_settles_on(c, "new");
}

static void a_weak_write_is_settled_before_it_is_acknowledged(void **state)
{
	struct cluster *c = settled_cluster();
	hlc_t early = clock_of(c, 0) - hlc_from_ms(1);
	assert_int_equal(call(c, 1, OP_CAS, "k", "x", STRONG(.if_present = true)), KV_CONDITION_FAILED);
	assert_int_equal(call(c, 0, OP_PUT, "k", "new", EVENTUAL(BY_CLIENT(1, early), .acks = ACKS_MAJORITY)),
			 KV_OK);
	assert_false(on_disk(c, 0, "k").weak);
	assert_settles_on(c, "new");
}

static void a_lone_write_outlasts_ballots_that_found_nothing(void **state)
{
	struct cluster *c = settled_cluster();
	cut_off(c, 0);
	assert_int_equal(call(c, 0, OP_PUT, "k", "lone", EVENTUAL(BY_CLIENT(1, clock_of(c, 0)))), KV_OK);
	pass(c, USEC_PER_SEC);
	renew(c, 1);
	assert_settles_on(c, "lone");
}

static void a_lone_replica_acknowledges_a_write_below_its_record_and_keeps_it_through_a_crash(void **state)
{
	struct cluster *c = settled_cluster();
	hlc_t early = clock_of(c, 0);
	renew(c, 1);
	cut_off(c, 0);
	assert_int_equal(call(c, 0, OP_PUT, "k", "lone", EVENTUAL(BY_CLIENT(1, early))), KV_OK);
	restart(c, 0);
	assert_int_equal(stats_of(c, 0).rescues_pending, 1);
	assert_settles_on(c, "lone");
}

static void a_get_of_all_replicas_sees_a_write_that_is_only_rescued(void **state)
{
	struct cluster *c = settled_cluster();
	hlc_t early = clock_of(c, 0);
	renew(c, 1);
	cut_off(c, 0);
	assert_int_equal(call(c, 0, OP_PUT, "k", "lone", EVENTUAL(BY_CLIENT(1, early))), KV_OK);
	heal(c);
	drop(c, ANY, ANY, OP_PREPARE, FOR_REQUESTS);
	pass(c, 3 * USEC_PER_SEC);

	assert_int_equal(stats_of(c, 0).rescues_pending, 1);
	assert_int_equal(call(c, 1, OP_GET, "k", NULL, EVENTUAL(.replies = REPLIES_ALL)), KV_OK);
	assert_string_equal(buf_cstr(&c->value), "lone");
	cluster_free(c);
}

static void cancel_attempt_over_lone_write(bool restarts)
{
	struct cluster *c = settled_cluster();
	drop(c, 0, ANY, OP_PUSH, FOR_REQUESTS);
	drop(c, 0, ANY, OP_TREE_ROOTS, FOR_BOTH);
	drop(c, ANY, 0, OP_TREE_ROOTS, FOR_BOTH);
	assert_int_equal(call(c, 0, OP_PUT, "k", "lone", EVENTUAL(BY_CLIENT(1, clock_of(c, 0)))), KV_OK);
	if (restarts)
		restart(c, 0);
	pass(c, USEC_PER_SEC);
	cut_off(c, 0);
	struct msg_request attempt = STRONG(BY_CLIENT(2, clock_of(c, 0)));
	assert_int_equal(call(c, 0, OP_PUT, "k", "attempt", attempt), KV_IN_DOUBT);
	assert_slice_equal(on_disk(c, 0, "k").value, slice_str("attempt"));
	assert_int_equal(call(c, 1, OP_OUTCOME, "k", NULL, attempt), KV_OK);
	assert_int_equal(c->result.outcome, OUTCOME_NOT_APPLIED);
	assert_settles_on(c, "lone");
}

static void a_lone_write_outlasts_an_attempt_that_is_cancelled(void **state)
{
	cancel_attempt_over_lone_write(false);
}

static void it_does_so_after_a_restart_too(void **state) { cancel_attempt_over_lone_write(true); }

static void a_rescued_write_does_not_replace_a_later_one(void **state)
{
	struct cluster *c = settled_cluster();
	hlc_t early = clock_of(c, 0);
	renew(c, 1);
	cut_off(c, 0);
	assert_int_equal(call(c, 0, OP_PUT, "k", "lone", EVENTUAL(BY_CLIENT(1, early))), KV_OK);
	assert_int_equal(call(c, 1, OP_DEL, "k", NULL, strong), KV_OK);
	assert_int_equal(call(c, 1, OP_PUT, "k", "later", strong), KV_OK);
	assert_settles_on(c, "later");
}

static void a_strong_write_ends_above_the_clients_eventual_write(void **state)
{
	struct cluster *c = settled_cluster();
	for (int i = 0; i < 3; i++)
		assert_int_equal(call(c, 1, OP_APPEND, "k", "x", strong), KV_OK);
	pass(c, 10 * USEC_PER_MSEC);
	drop(c, 0, ANY, OP_PUSH, FOR_REQUESTS);
	hlc_t first = clock_of(c, 0);
	assert_int_equal(call(c, 0, OP_PUT, "k", "first", EVENTUAL(BY_CLIENT(1, first))), KV_OK);
	struct msg_request second = STRONG(BY_CLIENT(2, first + 1), .after = first, .if_present = true);
	assert_int_equal(call(c, 1, OP_CAS, "k", "second", second), KV_OK);
	assert_settles_on(c, "second");
}

static void nothing_is_rescued_from_a_healthy_cluster(void **state)
{
	struct cluster *c = settled_cluster();
	assert_int_equal(call(c, 0, OP_PUT, "k", "eventual", EVENTUAL(BY_CLIENT(1, clock_of(c, 0)))), KV_OK);
	pass(c, 10 * USEC_PER_MSEC);
	assert_int_equal(call(c, 0, OP_PUT, "k", "strong", strong), KV_OK);
	for (node_id i = 0; i < 3; i++)
		assert_int_equal(stats_of(c, i).rescues + stats_of(c, i).ballots, 0);
	cluster_free(c);
}

static void a_distant_quorum_finishes_many_windows_of_rescues_in_a_round_trip(void **state)
{
	enum { COUNT = 40 * RESCUE_RUNNING_MAX };
	const usec_t hop_us = 40 * USEC_PER_MSEC;
	struct cluster *c = settled_cluster();
	hlc_t early = clock_of(c, 0);
	char key[16];
	for (uint32_t i = 0; i < COUNT; i++) {
		snprintf(key, sizeof key, "k%u", i);
		assert_int_equal(
			call(c, 1, OP_OUTCOME, key, NULL, STRONG(BY_CLIENT(COUNT + 1 + i, clock_of(c, 1)))), KV_OK);
	}

	cut_off(c, 0);
	for (uint32_t i = 0; i < COUNT; i++) {
		snprintf(key, sizeof key, "k%u", i);
		assert_int_equal(call(c, 0, OP_PUT, key, "lone", EVENTUAL(BY_CLIENT(1 + i, early))), KV_OK);
	}
	assert_int_equal(stats_of(c, 0).rescues_pending, COUNT);

	heal(c);
	keep(c, ANY, ANY, ANY, FOR_BOTH);
	for (node_id i = 1; i < 3; i++)
		c->nodes[0].core->detector->peers[i].distance =
			(struct distance){.least_us = {2 * hop_us, 2 * hop_us}, .samples = DISTANCE_SAMPLES};

	/* The nearby window alone takes four hops for each RESCUE_RUNNING_MAX. */
	uint32_t hops = 0;
	for (; stats_of(c, 0).rescues_pending > 0 && hops < 1000; hops++) {
		pass(c, hop_us);
		release_kept(c);
	}
	assert_in_range(hops, 1, 2 * COUNT / RESCUE_RUNNING_MAX);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_write_below_a_renewed_value_is_on_all_replicas_when_it_is_acknowledged),
		cmocka_unit_test(a_weak_write_is_settled_before_it_is_acknowledged),
		cmocka_unit_test(a_lone_write_outlasts_ballots_that_found_nothing),
		cmocka_unit_test(a_lone_replica_acknowledges_a_write_below_its_record_and_keeps_it_through_a_crash),
		cmocka_unit_test(a_get_of_all_replicas_sees_a_write_that_is_only_rescued),
		cmocka_unit_test(a_lone_write_outlasts_an_attempt_that_is_cancelled),
		cmocka_unit_test(it_does_so_after_a_restart_too),
		cmocka_unit_test(a_rescued_write_does_not_replace_a_later_one),
		cmocka_unit_test(a_strong_write_ends_above_the_clients_eventual_write),
		cmocka_unit_test(nothing_is_rescued_from_a_healthy_cluster),
		cmocka_unit_test(a_distant_quorum_finishes_many_windows_of_rescues_in_a_round_trip),
	};
	return test_run("rescue", tests);
}
