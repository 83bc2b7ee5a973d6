/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How long a Redis client waits for a key that clients of all nodes write, in virtual time: before, while and after another
 * node is paused. The collections have pages, and are flushed all the time. KV_SIM_FIRST and KV_SIM_STALL_SEEDS choose other seeds.
 */
#include "tests/support/test.h"

#include <inttypes.h>

#include "collection/operand.h"
#include "server/redis/engine/resp_pipeline.h"
#include "server/redis/engine/resp_view.h"
#include "tests/sim/port/host.h"
#include "tests/sim/run/batch.h"
#include "tests/sim/txn/request.h"

#define CALM_US            (1 * USEC_PER_SEC)
#define PAUSE_US           (3 * USEC_PER_SEC) /* the others call the node down before that */
#define RETURN_US          (1 * USEC_PER_SEC)
#define CALM_WAIT_MAX_US   (250 * USEC_PER_MSEC)
#define PAUSED_WAIT_MAX_US (1 * USEC_PER_SEC)
#define THINK_MAX_US       (1 * USEC_PER_MSEC)

enum { SEEDS_DEFAULT = 2, NODES_MOST = 5, BACKLOG = 40, FIELDS = 300 };

enum load { LOAD_STRING, LOAD_HASH, LOAD_QUEUE, LOAD_STREAM, LOAD_SCRIPT };

struct writer {
	enum load load;
	struct sim_node *node;
	struct resp_pipeline pipeline;
	struct resp_op op;
	struct buf operand;
	struct sim_timer turn;
	uint32_t sent;
	bool was_paused; /* during its present request, which may therefore stay in doubt until its deadline */
	usec_t done_us, longest_us; /* its last success, and the longest time without one */
};

static struct txn_step step(struct resp_op *op, uint32_t index)
{
	const struct writer *w = container_of(op, struct writer, op);
	return (struct txn_step){STEP_UPDATE, SIM_TXN_BUCKET, slice_str(index == 0 ? "shared" : "other"),
				 .value = buf_slice(&w->operand),
				 .update.action = w->load == LOAD_STRING ? UPDATE_SET : UPDATE_COLLECTION};
}

static bool take(struct resp_op *op, uint32_t index, const struct msg_result *result)
{
	assert_true(result->value.size == 0 || result->value.data[0] != '-');
	return true;
}

static void forget(struct resp_op *op) {}

static enum resp_progress run_script(struct resp_op *op, struct resp_view *view) { return resp_view_run(view, op); }

static void note_wait(struct writer *w)
{
	if (!w->was_paused)
		w->longest_us = MAX(w->longest_us, w->node->sim->now_us - w->done_us);
}

static void on_done(struct resp_op *op, const struct msg_result *failure)
{
	struct writer *w = container_of(op, struct writer, op);
	struct sim *sim = w->node->sim;
	note_wait(w);
	w->done_us = failure && !w->was_paused ? w->done_us : sim->now_us;
	w->was_paused = false;
	sim_timer_set(&w->turn, w->node, rng_below(&sim->rng, THINK_MAX_US));
}

static void encode_command(struct writer *w)
{
	char item[16];
	snprintf(item, sizeof item, "%012u", (uint32_t)rng_below(&w->node->sim->rng, FIELDS));
	const char *const hset[] = {"hset", "", item, w->sent % 2 ? "a" : "b", NULL};
	const char *const push[] = {"rpush", "", item, NULL}, *const pop[] = {"lpop", "", NULL};
	const char *const xadd[] = {"xadd", "", "maxlen", "300", "*", "f", "v", NULL};
	bool pops = w->sent > BACKLOG && w->sent % 2;
	const char *const *words = w->load == LOAD_HASH ? hset : w->load == LOAD_STREAM ? xadd : pops ? pop : push;
	struct slice argv[ARRAY_SIZE(xadd)];
	struct coll_call call = {.command = coll_command_find(slice_str(words[0])), .argv = argv, .seed = 1};
	for (; words[call.argc]; call.argc++)
		argv[call.argc] = slice_str(words[call.argc]);
	buf_clear(&w->operand);
	coll_operand_encode(&call, &w->operand);
}

static void on_turn(struct sim_timer *timer)
{
	static const struct resp_op_events command = {
		.step = step, .take = take, .rewind = forget, .done = on_done};
	static const struct resp_op_events script = {
		.step = step, .take = take, .rewind = forget, .done = on_done, .run = run_script};
	struct writer *w = container_of(timer, struct writer, turn);
	w->sent++;
	encode_command(w);
	w->op = (struct resp_op){.events = w->load == LOAD_SCRIPT ? &script : &command,
				 .step_count = w->load == LOAD_SCRIPT ? 2 : 1,
				 .policy = {.level = LEVEL_STRONG, .strong_writes = true}};
	resp_pipeline_submit(&w->pipeline, &w->op);
	resp_pipeline_run(&w->pipeline);
}

static bool is_congested(const struct resp_pipeline *p) { return false; }

static void close_writer(struct sim_host *host)
{
	struct writer *w = (struct writer *)host->node->sim->on_answer_arg + host->node->index;
	resp_pipeline_release(&w->pipeline);
	sim_timer_cancel(&w->turn);
	buf_release(&w->operand);
}

/** Runs for US, and returns the longest wait at a node that is not paused. */
static usec_t measure(struct sim *sim, struct writer *writers, usec_t us)
{
	usec_t longest_us = 0;
	sim_until(sim, NULL, us);
	for (struct writer *w = writers; w != writers + sim->options.node_count; w++) {
		note_wait(w);
		longest_us = MAX(longest_us, w->node->paused_until_us > 0 ? 0 : w->longest_us);
		w->longest_us = 0;
	}
	return longest_us;
}

static bool waits_are_short(enum load load, uint64_t seed)
{
	struct writer writers[NODES_MOST];
	struct sim *sim = xcalloc(1, sizeof *sim);
	uint32_t nodes = seed % 4 == 0 ? NODES_MOST : 3;
	sim_host_start_cluster(sim, seed, nodes);
	sim->on_answer_arg = writers;
	for (uint32_t i = 0; i < nodes; i++) {
		struct sim_host *host = sim_host_of(&sim->nodes[i], close_writer);
		host->delay_ppm = host->stall_ppm = 0;
		writers[i] = (struct writer){load, host->node, .turn.run = on_turn, .done_us = sim->now_us};
		resp_pipeline_init(&writers[i].pipeline, &host->shards[0].engine, is_congested);
		sim_timer_set(&writers[i].turn, host->node, 0);
	}
	usec_t calm_us = measure(sim, writers, CALM_US);
	sim->nodes[seed % nodes].paused_until_us = sim->now_us + PAUSE_US;
	writers[seed % nodes].was_paused = true;
	usec_t paused_us = measure(sim, writers, PAUSE_US);
	paused_us = MAX(paused_us, measure(sim, writers, RETURN_US));
	sim->nodes[seed % nodes].paused_until_us = 0;
	calm_us = MAX(calm_us, measure(sim, writers, 2 * CALM_US));
	printf("# seed %" PRIu64 ", %u nodes: %" PRIu64 " ms without a fault, %" PRIu64 " ms with a pause\n", seed,
	       nodes, calm_us / USEC_PER_MSEC, paused_us / USEC_PER_MSEC);
	for (uint32_t i = 0; i < nodes; i++)
		sim_host_stop(&sim->nodes[i]);
	assert_false(sim->verdict.violated);
	sim_release(sim);
	free(sim);
	return calm_us < CALM_WAIT_MAX_US && paused_us < PAUSED_WAIT_MAX_US;
}

static void check_load(enum load load)
{
	uint64_t first = batch_number("KV_SIM_FIRST", 3), stalled = 0;
	for (uint64_t i = 0; i < batch_length("KV_SIM_STALL_SEEDS", SEEDS_DEFAULT); i++)
		stalled += !waits_are_short(load, first + i);
	assert_int_equal(stalled, 0);
}

static void a_string_does_not_stall(void **state) { check_load(LOAD_STRING); }

static void a_hash_does_not_stall(void **state) { check_load(LOAD_HASH); }

static void a_queue_does_not_stall(void **state) { check_load(LOAD_QUEUE); }

static void a_stream_does_not_stall(void **state) { check_load(LOAD_STREAM); }

static void a_script_on_two_queues_does_not_stall(void **state) { check_load(LOAD_SCRIPT); }

static void those_runs_have_met_flushes_and_hung_nodes(void **state)
{
	assert_true(batch_hit("port_met_flush") && batch_hit("page_flush_rests") && batch_hit("peer_hangs"));
}

/** Its first attempt outlasts the deadline. */
static enum resp_progress run_slowly(struct resp_op *op, struct resp_view *view)
{
	const struct writer *w = container_of(op, struct writer, op);
	return w->node->sim->now_us <= w->done_us + RESP_DEADLINE_US ? PROGRESS_WAITS : resp_view_run(view, op);
}

static void count_success(struct resp_op *op, const struct msg_result *failure)
{
	container_of(op, struct writer, op)->sent += !failure;
}

static void a_slow_script_runs_again_after_one_conflict(void **state)
{
	static const struct resp_op_events events[] = {
		{.step = step, .take = take, .rewind = forget, .done = count_success, .run = run_slowly},
		{.step = step, .take = take, .rewind = forget, .done = count_success}};
	struct writer writers[ARRAY_SIZE(events)];
	struct sim *sim = xcalloc(1, sizeof *sim);
	sim_host_start_cluster(sim, /* seed= */ 1, /* nodes= */ 3);
	sim->on_answer_arg = writers;
	for (uint32_t i = 0; i < ARRAY_SIZE(writers); i++) {
		struct sim_host *host = sim_host_of(&sim->nodes[i], close_writer);
		struct writer *w = &writers[i];
		host->delay_ppm = host->stall_ppm = 0;
		*w = (struct writer){LOAD_QUEUE, host->node, .done_us = sim->now_us};
		w->op = (struct resp_op){.events = &events[i],
					 .step_count = 1,
					 .policy = {.level = LEVEL_STRONG, .strong_writes = true}};
		encode_command(w);
		resp_pipeline_init(&w->pipeline, &host->shards[0].engine, is_congested);
		resp_pipeline_submit(&w->pipeline, &w->op);
		resp_pipeline_run(&w->pipeline);
		sim_until(sim, NULL, CALM_US);
	}
	sim_until(sim, NULL, RESP_DEADLINE_US);
	for (uint32_t i = 0; i < ARRAY_SIZE(writers); i++) {
		assert_int_equal(writers[i].sent, 1);
		sim_host_stop(&sim->nodes[i]);
	}
	sim_release(sim);
	free(sim);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_slow_script_runs_again_after_one_conflict),
		cmocka_unit_test(a_string_does_not_stall),
		cmocka_unit_test(a_hash_does_not_stall),
		cmocka_unit_test(a_queue_does_not_stall),
		cmocka_unit_test(a_stream_does_not_stall),
		cmocka_unit_test(a_script_on_two_queues_does_not_stall),
		cmocka_unit_test(those_runs_have_met_flushes_and_hung_nodes),
	};
	return test_run("sim_stalls", tests);
}
