/* SPDX-License-Identifier: Apache-2.0 */
/* A commit loses its response, and its results are too large for the retry to recover. The session must still read its writes. */
#include "tests/support/test.h"

#include "proto/keyhash.h"
#include "replication/model/version.h"
#include "replication/txn/txn_limits.h"
#include "server/redis/engine/resp_pipeline.h"
#include "tests/sim/port/host.h"
#include "tests/sim/txn/request.h"

enum { MANY_STEPS = TXN_RESULTS_KEPT_MAX / 30 }; /* a result takes more bytes than that */

static struct resp_pipeline pipeline;
static bool has_ended;

static struct txn_step step(struct resp_op *op, uint32_t index)
{
	static char keys[MANY_STEPS][16];
	snprintf(keys[index], sizeof keys[index], "k%u", index);
	return (struct txn_step){STEP_UPDATE, SIM_TXN_BUCKET, slice_str(keys[index]), .value = slice_str("v"),
				 .update.action = UPDATE_SET};
}

static bool take(struct resp_op *op, uint32_t index, const struct msg_result *result) { return true; }

static void forget(struct resp_op *op) {}

static void on_done(struct resp_op *op, const struct msg_result *failure)
{
	assert_null(failure);
	has_ended = true;
}

static bool is_done(const struct sim *sim) { return has_ended; }

static bool is_congested(const struct resp_pipeline *p) { return false; }

static void close_pipeline(struct sim_host *host) { resp_pipeline_release(&pipeline); }

static bool is_forgotten(const struct bucket_policy *policy, struct slice key)
{
	struct msg get = {.opcode = OP_GET, .request = {.bucket = SIM_TXN_BUCKET, .key = key}};
	struct session told = {0};
	const char *why;
	resp_level_apply(&pipeline.level, policy, &get);
	assert_int_equal(session_decode(get.request.session, session_key_hash(SIM_TXN_BUCKET, key), &told, &why),
			 KV_OK);
	return told.overflowed && version_is_none(told.seen);
}

static void the_session_trusts_no_entry_after_an_optimistic_commit(void **state)
{
	static const struct resp_op_events events = {.step = step, .take = take, .rewind = forget, .done = on_done};
	CLEANUP(free_ptr) struct sim *sim = xcalloc(1, sizeof *sim);
	sim_host_start_cluster(sim, /* seed= */ 1, /* nodes= */ 3);
	struct sim_host *host = sim_host_of(&sim->nodes[0], close_pipeline);
	host->loses_commit = true;
	struct resp_op op = {.events = &events,
			     .step_count = MANY_STEPS,
			     .prefers_view = true,
			     .policy = {.level = LEVEL_SESSION, .strong_writes = true}};
	resp_pipeline_init(&pipeline, &host->shards[0].engine, is_congested);
	assert_false(is_forgotten(&op.policy, slice_str("k2")));
	resp_pipeline_submit(&pipeline, &op);
	resp_pipeline_run(&pipeline);
	assert_true(sim_until(sim, is_done, RESP_DOUBT_US) && !host->loses_commit);
	assert_true(is_forgotten(&op.policy, slice_str("k2")));
	sim_host_stop(host->node);
	assert_false(sim->verdict.violated);
	sim_release(sim);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_session_trusts_no_entry_after_an_optimistic_commit),
	};
	return test_run("sim_session", tests);
}
