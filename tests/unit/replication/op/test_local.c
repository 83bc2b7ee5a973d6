/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Local reads against ballots that do not meet their region, on whole cores. East has one replica and west has two, so west alone is a
 * quorum. The stories are counter-examples of tests/model/region.cc.
 */
#include "tests/support/test.h"

#include "proto/region.h"
#include "tests/unit/replication/move_story.h"

enum { WEST_A = STAYS_A, WEST_B = STAYS_B, EAST = LEAVES, NEW_EAST = JOINS, STORY_NODES, MOVE_MS = 20000 };

static const char key[] = "k0";

static struct story story_with_regions(void)
{
	struct cluster *c = cluster_make(STORY_NODES);
	c->map.region_count = 2;
	c->map.regions[0] = (struct map_region){.name = slice_str("east"), .replicas = 1, .replicas_next = 1};
	c->map.regions[1] = (struct map_region){.name = slice_str("west"), .replicas = 2, .replicas_next = 2};
	for (node_id i = 0; i < STORY_NODES; i++)
		c->map_nodes[i].region = slice_str(i < EAST ? "west" : "east");
	for (node_id i = 0; i < STORY_NODES; i++)
		start_node(c, i, &c->map);
	pass(c, USEC_PER_SEC);
	return story_in(c);
}

/** A version of that many milliseconds ago. */
static struct version ago(const struct cluster *c, uint32_t ms)
{
	return (struct version){.hlc = clock_of(c, EAST) - hlc_from_ms(ms), .id = 1};
}

static void promise(struct cluster *c, node_id at, struct version ballot)
{
	struct msg m = replica_msg(c, OP_PREPARE, key);
	m.replica.ballot = ballot;
	assert_int_equal(answer_at(c, at == WEST_A ? WEST_B : WEST_A, at, &m).answer.answer, ANSWER_PROMISE);
}

/** A ballot's ACCEPT arrives, and may be refused. */
static void accept_at(struct cluster *c, node_id at, struct version ballot, struct version origin,
		      const char *value)
{
	struct msg m = replica_msg(c, OP_ACCEPT, key);
	m.replica.record = whole_record(ballot, value);
	m.replica.record.org = origin;
	assert_int_equal(answer_at(c, at == WEST_A ? WEST_B : WEST_A, at, &m).opcode, OP_ACCEPT);
}

/** A local write reaches its keeper. No hint will bring it to the others. */
static void keep_in_east(struct cluster *c, struct version version, const char *value)
{
	struct msg m = replica_msg(c, OP_PUSH, key);
	m.replica.record = whole_record(version, value);
	m.replica.record.strong = false;
	m.replica.keep = true;
	assert_int_equal(answer_at(c, WEST_A, EAST, &m).opcode, OP_PUSH);
}

static void put_at(struct cluster *c, struct version version, enum msg_acks acks)
{
	struct msg_request put = EVENTUAL(.rid = {.client = 7, .seq = 1}, .t0 = version.hlc, .acks = acks);
	assert_int_equal(call(c, EAST, OP_PUT, key, "new", put), KV_OK);
}

/** East can finish no rescued write. */
static void hold_finishing(struct cluster *c)
{
	drop(c, EAST, WEST_A, OP_READ, FOR_REQUESTS);
	drop(c, EAST, WEST_B, OP_READ, FOR_REQUESTS);
}

static void assert_reads_locally(struct cluster *c, node_id via, const char *value)
{
	assert_int_equal(call(c, via, OP_GET, key, NULL, EVENTUAL(.replies = REPLIES_LOCAL)), KV_OK);
	assert_slice_equal(buf_slice(&c->value), slice_str(value));
}

/* ---- keepers ---- */

static void a_keeper_still_rescues_after_a_quorum_was_found_to_have_weak_copies(void **state)
{
	struct story s = story_with_regions();
	struct version old = ago(s.c, 40), write = ago(s.c, 30), attempt = ago(s.c, 20), ballot = ago(s.c, 10);
	promise(s.c, WEST_A, ballot);
	promise(s.c, WEST_B, ballot);
	put_at(s.c, write, ACKS_LOCAL);
	pass(s.c, 3 * USEC_PER_MINUTE);
	assert_true(on_disk(s.c, WEST_A, key).weak);

	hold_finishing(s.c);
	accept_at(s.c, EAST, attempt, attempt, "cancelled");
	accept_at(s.c, EAST, ballot, old, "old");
	assert_reads_locally(s.c, EAST, "new");
	story_end(&s);
}

static void a_write_for_each_region_is_kept_by_a_replica_that_has_only_a_later_attempt(void **state)
{
	struct story s = story_with_regions();
	struct version old = ago(s.c, 50), write = ago(s.c, 40), attempt = ago(s.c, 30), ballot = ago(s.c, 20);
	struct version later = ago(s.c, 10);
	accept_at(s.c, EAST, attempt, attempt, "cancelled");
	accept_at(s.c, WEST_A, later, later, "later");
	accept_at(s.c, WEST_B, later, later, "later");
	hold_finishing(s.c);
	put_at(s.c, write, ACKS_EACH);

	accept_at(s.c, EAST, ballot, old, "old");
	assert_reads_locally(s.c, EAST, "new");
	story_end(&s);
}

/* ---- moves ---- */

/** Ends the move as soon as it can end. Its faults last for as long as they let it. */
static void end_move_and_read(struct story *s, const char *value)
{
	if (!reach(s, MOVE_DONE, MOVE_MS))
		heal(s->c);
	assert_true(reach(s, MOVE_DONE, MOVE_MS));

	crash(s->c, EAST);
	install_all(s, map_after_move(s));
	assert_reads_locally(s->c, NEW_EAST, value);
	story_end(s);
}

static void a_check_does_not_end_on_a_ballot_that_missed_the_write_of_its_witness(void **state)
{
	struct story s = story_with_regions();
	keep_in_east(s.c, ago(s.c, 20), "new");
	promise(s.c, WEST_A, ago(s.c, 10));
	promise(s.c, WEST_B, ago(s.c, 10));

	drop(s.c, NEW_EAST, EAST, OP_MOVE_PULL, FOR_REQUESTS);
	drop(s.c, NEW_EAST, NEW_EAST, OP_PUSH, FOR_REQUESTS);
	drop(s.c, NEW_EAST, EAST, OP_PREPARE, FOR_REQUESTS);
	install_all(&s, map_with_move(&s, 1));
	end_move_and_read(&s, "new");
}

static void a_move_waits_for_a_later_rescued_write_that_stands_for_an_earlier_one(void **state)
{
	struct story s = story_with_regions();
	struct version old = ago(s.c, 20);
	keep_in_east(s.c, ago(s.c, 10), "acknowledged");

	drop(s.c, NEW_EAST, ANY, OP_TREE_LEAVES, FOR_REQUESTS);
	install_all(&s, map_with_move(&s, 1));
	assert_true(reach(&s, MOVE_CHECKING, MOVE_MS));
	pass(s.c, USEC_PER_SEC);

	heal(s.c);
	hold_finishing(s.c);
	keep_in_east(s.c, ago(s.c, 20), "later");
	for (node_id i = 0; i < STORY_NODES; i++)
		accept_at(s.c, i, ago(s.c, 10), old, "old");
	end_move_and_read(&s, "later");
}

static void a_rescued_write_is_finished_although_a_new_member_refuses_the_stable_record(void **state)
{
	struct story s = story_with_regions();
	struct version later = ago(s.c, 10);
	for (node_id i = 0; i < REPLICAS; i++)
		accept_at(s.c, i, later, later, "later");

	drop(s.c, NEW_EAST, ANY, OP_MOVE_PULL, FOR_REQUESTS);
	drop(s.c, EAST, NEW_EAST, OP_PREPARE, FOR_REQUESTS);
	install_all(&s, map_with_move(&s, 1));
	assert_true(reach(&s, MOVE_COPYING, MOVE_MS));
	keep_in_east(s.c, (struct version){.hlc = later.hlc - 1, .id = 1}, "new");
	assert_int_equal(stats_of(s.c, EAST).rescues, 1);

	pass(s.c, USEC_PER_SEC);
	assert_int_equal(stats_of(s.c, EAST).rescues_pending, 0);
	assert_false(on_disk(s.c, NEW_EAST, key).weak);
	assert_slice_equal(on_disk(s.c, NEW_EAST, key).value, slice_str("later"));
	story_end(&s);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_keeper_still_rescues_after_a_quorum_was_found_to_have_weak_copies),
		cmocka_unit_test(a_write_for_each_region_is_kept_by_a_replica_that_has_only_a_later_attempt),
		cmocka_unit_test(a_check_does_not_end_on_a_ballot_that_missed_the_write_of_its_witness),
		cmocka_unit_test(a_move_waits_for_a_later_rescued_write_that_stands_for_an_earlier_one),
		cmocka_unit_test(a_rescued_write_is_finished_although_a_new_member_refuses_the_stable_record),
	};
	return test_run("local", tests);
}
