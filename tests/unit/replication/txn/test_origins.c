/* SPDX-License-Identifier: Apache-2.0 */
/* The origin of a write is its time. Neither a ballot that was promised ahead nor a restart may falsify it. */
#include "tests/support/test.h"

#include "replication/op/op_limits.h"
#include "tests/unit/replication/txn/bank.h"

#define REST_US (PROMISE_AGE_US / 2)

static hlc_t wall_of(const struct cluster *c) { return hlc_from_wall_us(now_of(c, 0).wall_us); }

/** Node 0 has kept a ballot for key a since REST_US. */
static struct cluster *with_old_promise(void)
{
	struct cluster *c = bank();
	for (int i = 0; i < 3; i++)
		assert_int_equal(call(c, 0, OP_PUT, "a", "10", strong), KV_OK);
	assert_int_not_equal(stats_of(c, 0).ballots_ahead, 0);
	pass(c, REST_US);
	return c;
}

static void assert_dated_now(struct cluster *c, uint16_t opcode, struct msg_request r)
{
	hlc_t began = wall_of(c);
	r.level = LEVEL_STRONG;
	r.after = 1; /* the client has made no eventual write */
	assert_int_equal(call(c, 0, opcode, opcode == OP_PUT ? "a" : "", opcode == OP_PUT ? "11" : NULL, r), KV_OK);
	assert_reads(c, 0, "a", "11");
	assert_in_range(c->result.version.hlc, began - hlc_from_ms(CACHED_WINDOW_MS), wall_of(c) + hlc_from_ms(1));
}

static void a_transaction_takes_no_old_ballot(void **state)
{
	struct cluster *c = with_old_promise();
	assert_dated_now(c, OP_TXN, request(c, STEPS(add("a", 1), add("b", 1))));
	cluster_free(c);
}

static void a_write_without_a_time_takes_no_old_ballot(void **state)
{
	struct cluster *c = with_old_promise();
	assert_dated_now(c, OP_PUT, strong);
	cluster_free(c);
}

static void a_write_of_a_client_that_lags_takes_no_old_ballot(void **state)
{
	struct cluster *c = with_old_promise();
	assert_int_equal(call(c, 0, OP_PUT, "a", "10", strong), KV_OK);
	const struct msg_request r = request(c, (struct msg_txn){0});
	pass(c, DIRECT_WINDOW_MS / 2 * USEC_PER_MSEC);
	assert_dated_now(c, OP_PUT, r);
	cluster_free(c);
}

/* TTLs and the idle times of streams go by the same clock. */
static void a_replica_that_restarts_draws_no_clock_ahead(void **state)
{
	struct cluster *c = bank();
	crash(c, 1);
	start(c, 1);
	for (int i = 0; i < 30; i++) {
		assert_dated_now(c, OP_PUT, strong);
		pass(c, 50 * USEC_PER_MSEC);
	}
	cluster_free(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		WITH_BOTH(a_transaction_takes_no_old_ballot),
		WITH_BOTH(a_write_without_a_time_takes_no_old_ballot),
		WITH_BOTH(a_write_of_a_client_that_lags_takes_no_old_ballot),
		WITH_BOTH(a_replica_that_restarts_draws_no_clock_ahead),
	};
	return test_run("origins", tests);
}
