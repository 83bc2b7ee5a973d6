/* SPDX-License-Identifier: Apache-2.0 */
/* Which replicas get a PREPARE, on whole cores. */
#include "tests/support/test.h"

#include "replication/peers/peers_limits.h"
#include "tests/unit/replication/core_cluster.h"

enum { WRITES = 16 };

static const char *key_of(int number)
{
	static char key[16];
	snprintf(key, sizeof key, "k%d", number);
	return key;
}

/** Starts a ballot on node 0. True if it has succeeded without any time passing. */
static bool appends_at_once(struct cluster *c, int number)
{
	uint32_t answers = c->answers;
	ask(c, 0, OP_APPEND, key_of(number), "x", strong);
	return c->answers > answers && c->result.status == KV_OK;
}

static uint64_t asked_of_others(const struct cluster *c)
{
	return stats_of(c, 1).replica_requests + stats_of(c, 2).replica_requests;
}

static void a_quorum_promises_and_all_accept(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	uint64_t before = asked_of_others(c);
	for (int i = 0; i < WRITES; i++) {
		assert_true(appends_at_once(c, i));
		for (node_id node = 0; node < 3; node++)
			assert_int_equal(on_disk(c, node, key_of(i)).value_size, 1);
	}
	assert_in_range(asked_of_others(c) - before, 3 * WRITES, 3 * WRITES + 1);
	cluster_free(c);
}

static void a_silent_replica_delays_one_write_briefly(void **state)
{
	for (node_id silent = 1; silent < 3; silent++) {
		struct cluster *c = cluster_new(3, 0);
		uint32_t answers = c->answers, delayed = 0;
		drop(c, 0, silent, ANY, FOR_BOTH);
		for (int i = 0; i < WRITES; i++) {
			delayed += !appends_at_once(c, i);
			pass(c, READ_HEDGE_MIN_US);
			assert_int_equal(c->answers, ++answers);
			assert_int_equal(c->result.status, KV_OK);
		}
		assert_in_range(delayed, 0, 1);
		assert_int_equal(stats_of(c, 0).ballot_retries, 0);
		cluster_free(c);
	}
}

static void after_a_refusal_the_others_are_asked_at_once(void **state)
{
	for (node_id refuser = 1; refuser < 3; refuser++) {
		struct cluster *c = cluster_new(3, 0);
		struct msg rival = replica_msg(c, OP_PREPARE, key_of(0));
		rival.replica.ballot = version_of_node(clock_of(c, 0) + hlc_from_ms(10), 3 - refuser);
		assert_int_equal(answer_at(c, 3 - refuser, refuser, &rival).answer.answer, ANSWER_PROMISE);
		assert_true(appends_at_once(c, 0));
		cluster_free(c);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_quorum_promises_and_all_accept),
		cmocka_unit_test(a_silent_replica_delays_one_write_briefly),
		cmocka_unit_test(after_a_refusal_the_others_are_asked_at_once),
	};
	return test_run("prepare", tests);
}
