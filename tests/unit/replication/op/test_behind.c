/* SPDX-License-Identifier: Apache-2.0 */
/* Weak reads through a node that has missed writes. */
#include "tests/support/test.h"

#include "replication/index/index.h"
#include "replication/repair/repair_limits.h"
#include "tests/unit/replication/core_cluster.h"

enum { RETURNED = 0, HINTING = 1, OUTSIDER = 3 };

static const struct msg_request eventual = {.level = LEVEL_EVENTUAL};

/** The node RETURNED has missed the key "k", and nothing delivers it. */
static struct cluster *with_returned_node(void)
{
	struct cluster *c = cluster_make(OUTSIDER + 1);
	for (node_id i = 0; i < c->node_count; i++)
		start_node(c, i, &c->map);
	pass(c, 2 * USEC_PER_SEC);
	crash(c, RETURNED);
	pass(c, 3 * USEC_PER_SEC);
	assert_int_equal(call(c, HINTING, OP_PUT, "k", "v", eventual), KV_OK);
	drop(c, ANY, RETURNED, OP_HINT_OPEN, FOR_REQUESTS);
	drop(c, ANY, ANY, OP_TREE_ROOTS, FOR_REQUESTS);
	start_node(c, RETURNED, &c->map);
	pass(c, 2 * USEC_PER_SEC);
	assert_true(version_is_none(on_disk(c, RETURNED, "k").ver));
	return c;
}

static void gets_and_scans_find_what_it_has_missed(void **state)
{
	for (node_id i = 0; i <= OUTSIDER; i++) {
		struct cluster *c = with_returned_node();
		assert_int_equal(call(c, i, OP_RANGE, "", NULL, eventual), KV_OK);
		assert_string_equal(buf_cstr(&c->listed), "k=v ");
		assert_int_equal(call(c, i, OP_GET, "k", NULL, eventual), KV_OK);
		assert_string_equal(buf_cstr(&c->value), "v");
		cluster_free(c);
	}
}

static void it_answers_in_time_when_the_others_fall_silent(void **state)
{
	struct cluster *c = with_returned_node();
	crash(c, 1);
	crash(c, 2);
	assert_int_equal(call(c, RETURNED, OP_GET, "k", NULL, (struct msg_request){.deadline_ms = 150}),
			 KV_NOT_FOUND);
	cluster_free(c);
}

static void it_asks_nobody_once_it_has_caught_up(void **state)
{
	struct cluster *c = with_returned_node();
	heal(c);
	pass(c, 6 * USEC_PER_SEC);
	keep(c, RETURNED, ANY, OP_READ, FOR_REQUESTS);
	assert_int_equal(call(c, RETURNED, OP_GET, "k", NULL, eventual), KV_OK);
	assert_int_equal(kept_count(c), 0);
	cluster_free(c);
}

static void assert_finds_the_key(struct cluster *c, enum msg_level level)
{
	assert_int_equal(call(c, RETURNED, OP_GET, "k", NULL, (struct msg_request){.level = level}), KV_OK);
	assert_string_equal(buf_cstr(&c->value), "v");
}

/** The same, but the node that has the hint has stopped, and counts as down. */
static struct cluster *without_the_hints(void)
{
	struct cluster *c = with_returned_node();
	crash(c, HINTING);
	pass(c, 4 * USEC_PER_SEC);
	return c;
}

static void it_stays_behind_when_the_node_with_its_hints_stops(void **state)
{
	for (enum msg_level level = LEVEL_EVENTUAL; level <= LEVEL_SESSION; level++) {
		struct cluster *c = without_the_hints();
		assert_int_equal(call(c, RETURNED, OP_RANGE, "", NULL, eventual), KV_OK);
		assert_string_equal(buf_cstr(&c->listed), "k=v ");
		assert_finds_the_key(c, level);
		cluster_free(c);
	}
}

static void it_stays_behind_when_it_restarts_meanwhile(void **state)
{
	struct cluster *c = without_the_hints();
	crash(c, RETURNED);
	start_node(c, RETURNED, &c->map);
	pass(c, 4 * USEC_PER_SEC);
	assert_finds_the_key(c, LEVEL_EVENTUAL);
	cluster_free(c);
}

static void it_catches_up_without_the_node_that_has_its_hints(void **state)
{
	struct cluster *c = without_the_hints();
	heal(c);
	pass(c, 2 * REPAIR_MISSED_US);
	keep(c, RETURNED, ANY, OP_READ, FOR_REQUESTS);
	assert_finds_the_key(c, LEVEL_EVENTUAL);
	assert_int_equal(kept_count(c), 0);
	cluster_free(c);
}

static bool has_backlog(const struct cluster *c) { return stats_of(c, HINTING).peer_backlog[RETURNED]; }

static void the_backlog_lasts_until_the_hints_are_delivered(void **state)
{
	struct cluster *c = with_returned_node();
	pass(c, 5 * USEC_PER_SEC);
	assert_true(has_backlog(c));

	heal(c);
	pass(c, 4 * USEC_PER_SEC);
	assert_false(has_backlog(c));
	assert_false(version_is_none(on_disk(c, RETURNED, "k").ver));
	cluster_free(c);
}

/** The returned node refuses a write now and then, so there is always a hint for it. */
static void steady_writes_do_not_prolong_the_backlog(void **state)
{
	enum { WRITES = 60, WRITES_TO_CATCH_UP = 40 };
	struct cluster *c = with_returned_node();
	heal(c);

	for (uint32_t i = 0; i < WRITES; i++) {
		c->nodes[RETURNED].wall_us = -10 * USEC_PER_SEC;
		assert_int_equal(call(c, HINTING, OP_PUT, "busy", "v", eventual), KV_OK);
		c->nodes[RETURNED].wall_us = 0;
		assert_true(stats_of(c, HINTING).hints_pending > 0);
		assert_true(i < WRITES_TO_CATCH_UP || !has_backlog(c));
		pass(c, 100 * USEC_PER_MSEC);
	}
	assert_false(version_is_none(on_disk(c, RETURNED, "k").ver));
	cluster_free(c);
}

static bool is_named_by_mark(struct cluster *c, hlc_t floor)
{
	const struct msg ask = {.opcode = OP_MARK, .id = 1, .epoch = c->map.epoch, .mark.floor = floor};
	const struct msg report = answer_at(c, 1, 0, &ask);
	assert_int_equal(report.opcode, OP_MARK);
	return report.mark.held;
}

static void a_mark_that_has_missed_notes_names_a_node_that_still_waits_for_a_quorum(void **state)
{
	struct cluster *c = cluster_new(3, /* hints_max= */ 0);
	pass(c, 3 * USEC_PER_SEC);
	drop(c, 0, 1, OP_PUSH, FOR_REQUESTS);
	drop(c, 0, 2, OP_PUSH, FOR_REQUESTS);
	assert_int_equal(call(c, 0, OP_PUT, "k", "v", (struct msg_request){.level = LEVEL_EVENTUAL}), KV_OK);
	const hlc_t written = c->result.version.hlc;
	assert_int_equal(stats_of(c, 0).hints_pending, 0);

	assert_false(is_named_by_mark(c, /* floor= */ 0));
	assert_true(is_named_by_mark(c, written));
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(gets_and_scans_find_what_it_has_missed),
		cmocka_unit_test(it_answers_in_time_when_the_others_fall_silent),
		cmocka_unit_test(it_asks_nobody_once_it_has_caught_up),
		cmocka_unit_test(it_stays_behind_when_the_node_with_its_hints_stops),
		cmocka_unit_test(it_stays_behind_when_it_restarts_meanwhile),
		cmocka_unit_test(it_catches_up_without_the_node_that_has_its_hints),
		cmocka_unit_test(the_backlog_lasts_until_the_hints_are_delivered),
		cmocka_unit_test(steady_writes_do_not_prolong_the_backlog),
		cmocka_unit_test(a_mark_that_has_missed_notes_names_a_node_that_still_waits_for_a_quorum),
	};
	return test_run("behind", tests);
}
