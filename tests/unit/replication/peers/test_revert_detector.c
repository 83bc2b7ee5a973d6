/* SPDX-License-Identifier: Apache-2.0 */
/* Rollback detection between three nodes. The cores only supply the map. */
#include "tests/support/test.h"

#include "replication/core/core.h"
#include "replication/hello.h"
#include "replication/peers/revert_detector.h"
#include "tests/unit/replication/core_cluster.h"

enum { A, B, X, COUNT, APART };

enum greeting { HELLO, WELCOME, REFUSAL };

static struct cluster *c;
static uint64_t nonce;
static struct machine {
	struct revert_detector witness;
	struct buf row; /* durable */
	struct moment now;
	bool alone; /* its messages are lost, both ways */
	enum revert_verdict heard;
} machines[COUNT];

static struct node_core *core_of(node_id i) { return c->nodes[i].core; }

static void restart(node_id i)
{
	assert_true(revert_detector_init(&machines[i].witness, buf_slice(&machines[i].row), ++nonce));
}

static enum revert_verdict say_hello(node_id from, node_id to, enum greeting kind, struct error *err)
{
	bool reply = kind != HELLO;
	struct progress_mark room[HELLO_MARKS_MAX];
	struct msg_hello hello;
	hello_fill(core_of(from), &hello);
	hello.marks = revert_detector_greet(&machines[from].witness, core_of(from), to, reply, room);
	hello.status = kind == REFUSAL ? KV_NOT_READY : KV_OK;
	return revert_detector_judge(&machines[to].witness, core_of(to), &hello, reply, err);
}

/** FROM dials TO. Returns the node that is found reverted, APART if only the connection is refused, or NODE_NONE. */
static node_id dial(node_id from, node_id to)
{
	enum revert_verdict verdict = say_hello(from, to, HELLO, NULL);
	assert_int_not_equal(verdict, REVERT_OF_SELF);
	if (verdict == REVERT_OF_SENDER)
		return from;
	if (verdict == REVERT_DISPUTED)
		return say_hello(to, from, REFUSAL, NULL) == REVERT_OF_SELF ? from : APART;
	verdict = say_hello(to, from, WELCOME, NULL);
	assert_int_not_equal(verdict, REVERT_OF_SENDER);
	return verdict == REVERT_NONE ? NODE_NONE : from;
}

static void deliver(void *arg, node_id to, const struct msg *m)
{
	struct machine *from = arg, *at = &machines[to];
	if (!from->alone && !at->alone)
		at->heard = revert_detector_hear(&at->witness, core_of(to), (node_id)(from - machines),
						 &m->progress, NULL);
}

/** US pass on node I. True if it has begun a write, which has reached its disk if LANDS. */
static bool tick(node_id i, usec_t us, bool stored, bool lands)
{
	struct machine *m = &machines[i];
	CLEANUP(buf_release) struct buf row = BUF_INIT;
	m->now.mono_us += us;
	m->now.wall_us += us;
	bool writes = revert_detector_tick(&m->witness, core_of(i), m->now, stored, &row);
	if (writes && lands) {
		buf_clear(&m->row);
		buf_append_slice(&m->row, buf_slice(&row));
	}
	return writes;
}

static void written(node_id i) { revert_detector_written(&machines[i].witness, core_of(i), deliver, &machines[i]); }

static void advance(node_id i, uint32_t marks)
{
	for (uint32_t k = 0; k < marks; k++) {
		assert_true(tick(i, REVERT_DETECTOR_IDLE_US, /* stored= */ false, /* lands= */ true));
		written(i);
	}
}

static int begin(void **state)
{
	c = cluster_make(COUNT);
	for (node_id i = A; i < COUNT; i++) {
		machines[i] = (struct machine){.now = now_of(c, i)};
		start_node(c, i, &c->map);
		restart(i);
	}
	for (node_id i = A; i < COUNT; i++)
		assert_int_equal(dial(i, (node_id)((i + 1) % COUNT)), NODE_NONE);
	return 0;
}

static int end(void **state)
{
	for (node_id i = A; i < COUNT; i++)
		buf_release(&machines[i].row);
	cluster_free(c);
	return 0;
}

/** X announces 3 marks, then LOST more that only A hears of, and is reverted to the third. */
static void revert_x(uint32_t lost)
{
	struct buf snapshot = BUF_INIT;
	advance(X, 3);
	buf_append_slice(&snapshot, buf_slice(&machines[X].row));
	machines[B].alone = true;
	advance(X, lost);
	machines[B].alone = false;
	buf_release(&machines[X].row);
	machines[X].row = snapshot;
	restart(X);
}

static void one_lost_mark_is_found_whoever_dials(void **state)
{
	revert_x(1);
	assert_int_equal(dial(X, A), X);
	assert_int_equal(dial(A, X), APART);
	assert_int_equal(dial(X, B), NODE_NONE);
	struct error err;
	assert_int_equal(say_hello(X, A, HELLO, &err), REVERT_OF_SENDER);
	assert_non_null(strstr(err.message, "keep its files"));
}

static void marks_outlive_restarts_and_travel_second_hand(void **state)
{
	revert_x(1);
	advance(A, 1);
	advance(B, 1);
	assert_int_equal(machines[X].heard, REVERT_OF_SELF);
	restart(A);
	restart(B);
	assert_int_equal(dial(X, A), X);
	assert_int_equal(dial(X, B), X);
}

static void catching_up_and_restarting_hide_nothing(void **state)
{
	revert_x(5);
	machines[A].alone = true;
	for (uint32_t starts = 0; starts < 3; starts++) {
		assert_int_equal(dial(X, B), NODE_NONE);
		advance(X, 10);
		restart(X);
	}
	machines[A].alone = false;
	advance(B, 1); /* A hears of the later run first */
	assert_int_equal(dial(X, A), X);
	assert_int_equal(dial(A, X), APART);
}

static void a_node_that_hears_of_both_histories_keeps_the_proof(void **state)
{
	revert_x(5);
	machines[A].alone = true;
	assert_int_equal(dial(X, B), NODE_NONE);
	advance(X, 10);
	machines[A].alone = false;
	machines[X].alone = true;
	advance(A, 1);
	advance(B, 1);
	restart(B);
	assert_int_equal(dial(B, X), APART);
	assert_int_equal(dial(X, B), X);
}

static void advance_all(uint32_t marks)
{
	for (node_id i = A; i < COUNT; i++)
		advance(i, marks);
}

static void a_copy_from_a_drill_stops_only_itself(void **state)
{
	static struct revert_detector real[COUNT];
	struct buf snapshots[COUNT] = {0};
	advance_all(3);
	for (node_id i = A; i < COUNT; i++)
		buf_append_slice(&snapshots[i], buf_slice(&machines[i].row));
	advance_all(2);
	for (node_id i = A; i < COUNT; i++) {
		real[i] = machines[i].witness;
		buf_release(&machines[i].row);
		machines[i].row = snapshots[i];
		restart(i);
	}
	assert_int_equal(dial(A, X), NODE_NONE);
	advance_all(10);
	machines[A].witness = real[A];
	machines[B].witness = real[B];
	for (int again = 0; again < 2; again++) {
		assert_int_equal(dial(A, X), APART);
		assert_int_equal(dial(B, X), APART);
		assert_int_equal(dial(X, A), APART);
	}
	assert_int_equal(dial(X, B), X);
	machines[X].witness = real[X];
	assert_int_equal(dial(A, X), NODE_NONE);
}

static void a_resumed_memory_snapshot_is_found(void **state)
{
	advance(X, 3);
	static struct revert_detector memory;
	memory = machines[X].witness;
	advance(X, 10);
	machines[X].witness = memory;
	assert_int_equal(dial(X, A), X);
	machines[X].alone = true; /* its clock is right, and it passes the lost marks before it meets anybody */
	advance(X, 20);
	assert_int_equal(dial(X, A), X);
	assert_int_equal(dial(A, X), APART);
}

static void crashes_pauses_and_forgotten_runs_are_no_rollback(void **state)
{
	advance(X, 2);
	machines[A].alone = true; /* it keeps an old mark */
	for (uint32_t i = 0; i < 2 * REVERT_DETECTOR_RUNS_MAX; i++) {
		assert_true(tick(X, i % 3 ? REVERT_DETECTOR_IDLE_US : 2 * REVERT_DETECTOR_GAP_US,
				 /* stored= */ false,
				 /* lands= */ i % 2));
		assert_int_equal(dial(X, B), NODE_NONE);
		restart(X);
		assert_int_equal(dial(X, A), NODE_NONE);
		assert_int_equal(dial(B, X), NODE_NONE);
		advance(X, 1);
		advance(B, 1);
		assert_int_equal(machines[X].heard, REVERT_NONE);
	}
}

static void stored_records_hurry_the_mark_and_its_witnesses_once(void **state)
{
	for (node_id i = A; i < COUNT; i++)
		advance(i, 1);
	assert_false(tick(X, REVERT_DETECTOR_BUSY_US, /* stored= */ false, /* lands= */ true));
	assert_true(tick(X, 1, /* stored= */ true, /* lands= */ true));
	written(X);
	assert_true(tick(A, REVERT_DETECTOR_BUSY_US, /* stored= */ false, /* lands= */ true));
	written(A);
	assert_false(tick(X, REVERT_DETECTOR_BUSY_US, /* stored= */ false, /* lands= */ true));
}

static void a_snapshot_without_marks_is_found(void **state)
{
	advance(X, 1);
	buf_clear(&machines[X].row); /* a snapshot of a release that kept no marks */
	restart(X);
	assert_int_equal(dial(A, X), APART);
	assert_int_equal(dial(X, A), X);
}

/** What X makes of HELLO if it has a mark of X that X never announced. */
static enum revert_verdict judge_false_mark(struct msg_hello hello)
{
	const struct progress_mark mark = {.node = X, .run = 7, .first = 1, .count = 1000};
	hello.marks = (struct progress_marks){&mark, 1};
	return revert_detector_judge(&machines[X].witness, core_of(X), &hello, /* reply= */ true, NULL);
}

static void only_a_member_is_believed(void **state)
{
	struct msg_hello member;
	hello_fill(core_of(A), &member);
	struct msg_hello stranger = member;
	memset(&stranger.node, 0x5A, sizeof stranger.node);
	stranger.map_epoch++;
	const node_id claimed[] = {COUNT, NODE_NONE, A, X};
	for (size_t i = 0; i < ARRAY_SIZE(claimed); i++) {
		stranger.index = claimed[i];
		assert_int_equal(judge_false_mark(stranger), claimed[i] == X ? REVERT_NONE : REVERT_DISPUTED);
	}
	assert_int_equal(judge_false_mark(member), REVERT_OF_SELF);
}

static void a_damaged_row_is_refused(void **state)
{
	advance(A, 1);
	advance(X, 1);
	struct machine *m = &machines[X];
	assert_false(revert_detector_init(&m->witness, slice_of(m->row.data, m->row.size - 1), 1));
	m->row.data[2] = 0xFF; /* the number of runs */
	assert_false(revert_detector_init(&m->witness, buf_slice(&m->row), 1));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(one_lost_mark_is_found_whoever_dials, begin, end),
		cmocka_unit_test_setup_teardown(marks_outlive_restarts_and_travel_second_hand, begin, end),
		cmocka_unit_test_setup_teardown(catching_up_and_restarting_hide_nothing, begin, end),
		cmocka_unit_test_setup_teardown(a_node_that_hears_of_both_histories_keeps_the_proof, begin, end),
		cmocka_unit_test_setup_teardown(a_resumed_memory_snapshot_is_found, begin, end),
		cmocka_unit_test_setup_teardown(crashes_pauses_and_forgotten_runs_are_no_rollback, begin, end),
		cmocka_unit_test_setup_teardown(stored_records_hurry_the_mark_and_its_witnesses_once, begin, end),
		cmocka_unit_test_setup_teardown(a_snapshot_without_marks_is_found, begin, end),
		cmocka_unit_test_setup_teardown(only_a_member_is_believed, begin, end),
		cmocka_unit_test_setup_teardown(a_copy_from_a_drill_stops_only_itself, begin, end),
		cmocka_unit_test_setup_teardown(a_damaged_row_is_refused, begin, end),
	};
	return test_run("witness", tests);
}
