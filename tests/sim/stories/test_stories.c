/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What rules of changing clusters and purges are for, each told as a story (tests/sim/stories/story.h). In a build with mutants each story
 * is told twice: without its rule it must end in a violation.
 */
#include "tests/support/test.h"

#include "replication/core/core.h"
#include "replication/move/leaving.h"
#include "replication/move/move.h"
#include "replication/replica/partition.h"
#include "replication/tree/tree.h"
#include "storage/keyspace.h"
#include "tests/sim/stories/story.h"
#include "tests/sim/workload/value.h"

/* --- what nodes have --- */

static bool has_copy(const struct story *s, uint16_t node) { return !stamp_is_none(story_copy(s, node).ver); }

static bool has_deletion(const struct story *s, uint16_t node) { return story_copy(s, node).tombstone; }

static const struct partition *partition_of(const struct story *s, uint16_t node)
{
	return partition_at(story_core(s, node), story_partition(s));
}

/* How node 3 takes the key's partition over; NULL when it does not. */
static const struct move *joining(const struct story *s)
{
	struct row row = story_row(s);
	return row.move ? moves_find(story_core(s, 3), story_partition(s), &row.move->session) : NULL;
}

static void change(struct story *s, enum change_kind kind)
{
	story_change(s, 2, (struct msg_change){.kind = kind, .node = NODE_NONE});
}

/* The replication factor becomes 1, and node 2 is to hold everything. */
static void shrink(struct story *s)
{
	story_change(s, 2, (struct msg_change){.kind = NODE_WEIGHT, .node = 2, .weight = WEIGHT_MAX});
	story_change(s, 2, (struct msg_change){.kind = CHANGE_REPLICAS, .node = NODE_NONE, .replicas = 1});
	change(s, CHANGE_COMMIT);
}

static bool has_shrunk(const struct story *s)
{
	return story_row(s).count == 1 && story_row(s).nodes[0] == 2 && story_knows(s, 2);
}

/* --- promises of members that were --- */

/* Nodes 0 and 1 promise a ballot for a value that only node 1 accepts. Nobody hears of node 1 until the story is over. */
static uint32_t promise_and_vanish(struct story *s)
{
	story_lose(s, 1, STORY_ANYONE, OP_ACCEPT);
	story_lose(s, 1, 2, OP_PREPARE);
	uint32_t update = story_ask(s, 1, STORY_STRONG(PUT, .when = {.has_version = true}));
	story_until(s, has_copy(s, 1));
	story_cut(s, 1, STORY_ANYONE);
	return update;
}

/*
 * Nodes 2 and 3 never saw UPDATE's ballot. They are given a value that is just older than it, by a client whose
 * clock is behind. If both held it for good, it would be read now, and later what UPDATE wrote, which was to be
 * written only where there is nothing.
 */
static void write_just_below(struct story *s, uint32_t update)
{
	story_until(s, has_shrunk(s) || (story_has_moved(s) && story_knows(s, 2) && story_knows(s, 3)));
	story_until(s, story_is_over(s, update));
	hlc_t before = story_copy(s, 1).ver.hi - 1;
	uint32_t late = story_ask_at(s, 2, STORY_EVENTUAL(PUT, .acks = HISTORY_ACKS_MAJORITY), before);
	story_until(s, story_is_over(s, late));
	story_call(s, 2, STORY_STRONG(GET));
}

static void tell_nofloor(struct story *s)
{
	uint32_t update = promise_and_vanish(s);
	story_replace(s, 2, 0);
	write_just_below(s, update);
}

static void a_new_member_is_bound_by_what_those_before_it_promised(void **state)
{
	story_needs(MUTANT_nofloor, tell_nofloor);
}

static void tell_shrinknofloor(struct story *s)
{
	uint32_t update = promise_and_vanish(s);
	shrink(s);
	write_just_below(s, update);
}

static void who_stays_in_a_smaller_set_is_bound_by_what_the_others_promised(void **state)
{
	story_needs(MUTANT_shrinknofloor, tell_shrinknofloor);
}

/* Nodes 0 and 1 acknowledge a write that nobody can send to node 2, which then becomes the only replica. */
static void tell_shrinkblind(struct story *s)
{
	story_lose(s, 0, 2, STORY_WRITES);
	story_lose(s, 1, 2, STORY_WRITES);
	story_call(s, 0, STORY_STRONG(PUT));
	shrink(s);
	story_until(s, has_shrunk(s));
	story_call(s, 2, STORY_STRONG(GET));
}

static void who_stays_in_a_smaller_set_fetches_what_it_missed(void **state)
{
	story_needs(MUTANT_shrinkblind, tell_shrinkblind);
}

/*
 * The move is begun twice. In the first try node 0 tells its fence, but that is long on its way. Before it hears of
 * the second try it promises a ballot. Taken for an answer to the second try, what it said would let node 3 join
 * below that ballot.
 */
static void tell_nosession(struct story *s)
{
	uint32_t mute = story_lose(s, STORY_ANYONE, 3, STORY_ANSWER(OP_MOVE_OPEN));
	story_replace(s, 2, 0);
	story_until(s, story_row(s).move && story_knows(s, 0));
	story_let(s, mute);
	uint32_t answer = story_hold(s, 0, 3, STORY_ANSWER(OP_MOVE_OPEN));
	mute = story_lose(s, STORY_ANYONE, 3, STORY_ANSWER(OP_MOVE_OPEN));
	story_until(s, story_met(s, answer));
	change(s, CHANGE_PAUSE);
	story_until(s, !story_row(s).move && sim_maps_are_known(s->sim));
	story_let(s, mute);

	/* Only nodes 2 and 3 hear of the second try. */
	uint32_t apart = story_lose(s, STORY_ANYONE, 0, STORY_MAPS);
	story_cut(s, 1, 2);
	story_cut(s, 1, 3);
	change(s, CHANGE_RESUME);
	story_until(s, joining(s) && joining(s)->opened);

	/* The ballot is above what the clocks of the two show when node 3 joins. */
	apart |= story_cut(s, 0, 2) | story_cut(s, 0, 3);
	story_set_clock(s, 0, 300);
	story_set_clock(s, 1, 300);
	uint32_t update = promise_and_vanish(s);
	story_let(s, answer);
	story_pass(s, USEC_PER_MSEC);
	story_let(s, apart);
	write_just_below(s, update);
}

static void an_answer_to_an_earlier_try_of_a_move_does_not_count(void **state)
{
	story_needs(MUTANT_nosession, tell_nosession);
}

/*
 * A move is given up and begun again while node 1 asks who has the key. In the first try node 3 alone had a
 * deletion, and said so; for the second one it began with nothing. There it may not be counted among those that
 * have the deletion.
 */
static void tell_phasemix(struct story *s)
{
	story_call(s, 1, STORY_STRONG(PUT));
	uint32_t compares =
		story_lose(s, 3, STORY_ANYONE, OP_TREE_LEAVES); /* so the first try does not end by itself */
	story_replace(s, 2, 0);
	story_until(s, joining(s) && joining(s)->step == MOVE_IS_CHECKING && has_copy(s, 3));
	story_lose(s, 3, STORY_ANYONE, OP_ACCEPT);
	story_lose(s, 3, STORY_ANYONE, OP_PREPARE);
	uint32_t deletion = story_ask(s, 3, STORY_STRONG(DELETE));
	story_until(s, has_deletion(s, 3) && story_knows(s, 1));

	/* Of the answers only that of node 3 comes in time. */
	uint32_t others = story_hold(s, 0, 1, STORY_ANSWER(OP_READ)) | story_hold(s, 2, 1, STORY_ANSWER(OP_READ));
	uint32_t told = story_hold(s, 3, 1, STORY_ANSWER(OP_READ));
	s->deadline_ms = 20000;
	uint32_t read = story_ask(s, 1, STORY_STRONG(GET));
	story_until(s, story_met(s, others) == 2 && story_met(s, told));
	story_let(s, told);

	change(s, CHANGE_PAUSE);
	story_until(s, !story_row(s).move && sim_maps_are_known(s->sim) && !has_copy(s, 3));
	story_until(s, story_is_over(s, deletion));
	uint32_t reports = story_lose(s, 3, STORY_ANYONE, OP_MOVE_REPORT);
	story_let(s, compares);
	change(s, CHANGE_RESUME);
	story_until(s, joining(s) && joining(s)->step == MOVE_IS_REPORTING && story_knows(s, 1));

	/* Node 3 has compared what it has. A write now needs it, or node 2, for a majority of the new row. */
	story_lose(s, 1, 2, STORY_WRITES);
	story_lose(s, 1, 3, STORY_WRITES);
	story_let(s, others);
	story_until(s, story_is_over(s, read));
	story_cut(s, 1, STORY_ANYONE);
	story_let(s, reports);
	story_until(s, story_has_moved(s) && story_knows(s, 2) && story_knows(s, 3));
	story_call(s, 2, STORY_STRONG(GET));
}

static void answers_of_two_rows_do_not_add_up(void **state) { story_needs(MUTANT_phasemix, tell_phasemix); }

/* --- deletions --- */

/*
 * Only node 0 has the deletion that node 1 is asked about, and node 1 has nothing: it missed the value as well.
 * "Deleted" is true only once node 1 has the deletion too, for node 2 still has the value.
 */
static void tell_gcabsent(struct story *s)
{
	story_lose(s, STORY_ANYONE, 1, STORY_WRITES);
	story_call(s, 0, STORY_STRONG(PUT));
	story_until(s, has_copy(s, 2));
	story_lose(s, 0, STORY_ANYONE, OP_ACCEPT);
	story_lose(s, 0, STORY_ANYONE, OP_PREPARE);
	story_ask(s, 0, STORY_STRONG(DELETE));
	story_until(s, has_deletion(s, 0) && !has_copy(s, 1) && !has_deletion(s, 2));
	uint32_t away = story_cut(s, 2, STORY_ANYONE);
	story_call(s, 1, STORY_STRONG(GET));
	story_let(s, away);
	story_cut(s, 0, STORY_ANYONE);
	story_call(s, 1, STORY_STRONG(GET));
}

static void a_replica_without_the_key_does_not_hold_its_deletion(void **state)
{
	story_needs(MUTANT_gcabsent, tell_gcabsent);
}

static bool all_have_deletion(const struct story *s)
{
	return has_deletion(s, 0) && has_deletion(s, 1) && has_deletion(s, 2);
}

static bool all_have_purged(const struct story *s, hlc_t floor)
{
	return partition_of(s, 0)->drop.hlc >= floor && partition_of(s, 1)->drop.hlc >= floor &&
	       partition_of(s, 2)->drop.hlc >= floor;
}

/*
 * Nodes 0 and 1 promise a ballot to an update of the value that is there. A deletion with an older version comes to
 * them after that: it is weak, as the update may yet be accepted on top of it without having seen it. Were it
 * forgotten, all would read that there is nothing, and then the update.
 */
static void tell_gcweak(struct story *s)
{
	story_call(s, 2, STORY_STRONG(PUT));
	story_until(s, has_copy(s, 0) && has_copy(s, 1));
	hlc_t deleted = story_copy(s, 2).ver.hi + 1;
	story_pass(s, 3 * USEC_PER_SEC); /* the purge's floor will lie between the deletion and the ballot */
	story_lose(s, 0, 2, OP_PREPARE);
	story_lose(s, 0, 2, OP_ACCEPT);
	uint32_t update = story_hold(s, 0, 1, OP_ACCEPT);
	story_ask(s, 0, STORY_STRONG(PUT, .when = {.present = true}));
	story_until(s, story_met(s, update));
	story_crash(s, 0);
	story_ask_at(s, 1, STORY_EVENTUAL(DELETE, .acks = HISTORY_ACKS_ONE), deleted);
	story_until(s, all_have_deletion(s));
	story_until(s, all_have_purged(s, deleted));
	story_call(s, 2, STORY_STRONG(GET));
	story_let(s, update);
	story_call(s, 1, STORY_STRONG(GET));
}

static void a_weak_deletion_is_not_forgotten(void **state) { story_needs(MUTANT_gcweak, tell_gcweak); }

/* --- what is handed on --- */

static bool hands_over(const struct story *s, uint16_t node)
{
	return story_core(s, node)->leaving->phase == LEAVING_PUSHING;
}

/* Node 0 alone has acknowledged a write, and hears that it is no replica any more before anybody has heard of the write. */
static void tell_dropearly(struct story *s)
{
	uint32_t away = story_cut(s, 0, STORY_ANYONE);
	story_call(s, 0, STORY_EVENTUAL(PUT, .acks = HISTORY_ACKS_ONE));
	story_replace(s, 1, 0);
	story_until(s, story_has_moved(s));
	uint32_t pushes = story_lose(s, 0, STORY_ANYONE, OP_PUSH);
	story_let(s, away);
	story_until(s, hands_over(s, 0) || !has_copy(s, 0));
	story_let(s, pushes);
}

static void who_leaves_a_row_hands_over_what_it_alone_has(void **state)
{
	story_needs(MUTANT_dropearly, tell_dropearly);
}

static bool has_index_row(const struct story *s, uint16_t node)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT, value = BUF_INIT;
	char text[16];
	keyspace_index_key(&name, &(struct keyspace_key){.key = value_key(0, text)});
	return store_get(s->sim->nodes[node].store, STORE_TREE, buf_slice(&name), /* cache_only= */ false,
			 &value) == KV_OK;
}

/* Node 0 loses the partition and gets it back before it has removed its old range. The key is deleted in between. */
static void tell_return(struct story *s)
{
	story_call(s, 0, STORY_STRONG(PUT));
	story_until(s, has_copy(s, 0) && has_index_row(s, 0));
	uint32_t away = story_cut(s, 0, STORY_ANYONE);
	shrink(s);
	story_until(s, has_shrunk(s) && maps_are_settled(&s->sim->maps));
	story_call(s, 2, STORY_STRONG(DELETE));
	story_change(s, 2, (struct msg_change){.kind = CHANGE_REPLICAS, .node = NODE_NONE, .replicas = 3});
	change(s, CHANGE_COMMIT);
	story_let(s, away);
	story_until(s, !has_copy(s, 0));
	if (has_index_row(s, 0))
		verdict_fail(&s->sim->verdict, "index", 0, "node 0 has removed the record but not its index row");
}

static void a_partition_that_returns_leaves_no_old_index_rows(void **state)
{
	for (uint64_t seed = 1; seed <= STORY_SEEDS; seed++)
		assert_null(story_run(tell_return, seed, MUTANT_NONE));
}

static bool has_compared_in_vain(const struct move *move)
{
	return move && move->step == MOVE_IS_CHECKING && move->failed > 0;
}

/*
 * Node 2 missed a write, and it is node 2 from which node 3 copies. A comparison with the other two would show it,
 * but they have just started and still read what they have: until that is done their hash trees are empty.
 */
static void tell_treeunready(struct story *s)
{
	uint32_t deaf = story_lose(s, STORY_ANYONE, 2, STORY_WRITES);
	story_call(s, 0, STORY_STRONG(PUT));
	story_until(s, has_copy(s, 1));
	uint32_t scans = story_hold_scans(s, 0) | story_hold_scans(s, 1);
	story_crash(s, 0);
	story_crash(s, 1);
	story_until(s, sim_node_is_ready(&s->sim->nodes[0]) && sim_node_is_ready(&s->sim->nodes[1]));
	story_replace(s, 1, 0);
	story_until(s, has_compared_in_vain(joining(s)) || story_has_moved(s));
	story_let(s, scans);
	story_until(s, story_has_moved(s) && story_knows(s, 2) && story_knows(s, 3));
	story_cut(s, 1, STORY_ANYONE);
	story_let(s, deaf);
	story_call(s, 3, STORY_STRONG(GET));
}

static void a_hash_tree_says_nothing_before_it_is_complete(void **state)
{
	story_needs(MUTANT_treeunready, tell_treeunready);
}

/* --- one key --- */

/* What a client wants to be there: nothing. */
#define IF_ABSENT .when = {.has_version = true}

/* A node that has just started puts writes off until it has read what it needs for them. */
static bool takes_writes(const struct story *s, uint16_t node)
{
	return partitions_are_loaded(story_core(s, node)) && tree_is_ready(story_core(s, node), story_partition(s));
}

/*
 * Node 1 promised a ballot, so that nothing older is accepted there, and starts again. An older update, all but
 * forgotten, comes then. Both updates were to be made only where there is nothing.
 */
static void tell_crashprom(struct story *s)
{
	story_lose(s, 0, 2, OP_PREPARE);
	story_lose(s, 0, 2, OP_ACCEPT);
	uint32_t older = story_hold(s, 0, 1, OP_ACCEPT);
	story_ask(s, 0, STORY_STRONG(PUT, IF_ABSENT));
	story_until(s, story_met(s, older));
	story_lose(s, 2, 0, OP_PREPARE);
	story_lose(s, 2, 1, OP_ACCEPT);
	story_call(s, 2, STORY_STRONG(PUT, IF_ABSENT));
	story_crash(s, 1);
	story_until(s, takes_writes(s, 1));
	story_pass(s, 50 * USEC_PER_MSEC); /* it is busy until its first reads have ended too */
	story_let(s, older);
	story_pass(s, USEC_PER_SEC);
}

static void a_promise_outlives_a_restart(void **state) { story_needs(MUTANT_crashprom, tell_crashprom); }

/*
 * A put has reached node 1 alone, where an update replaces it. Nodes 0 and 2 refuse the put: an eventual write with
 * a newer version is there. At node 2 that write is weak, as the update was promised there: it proves nothing, and
 * the put may not be made again.
 */
static void tell_deadprom(struct story *s)
{
	uint32_t newer = story_hold(s, 0, 2, OP_PUSH);
	uint32_t refusal = story_hold(s, 0, 1, STORY_ANSWER(OP_ACCEPT));
	uint32_t mute = story_lose(s, 0, STORY_ANYONE, STORY_ANYTHING);
	uint32_t accepts = story_hold(s, 1, 2, OP_ACCEPT);
	hlc_t ahead = core_clock(story_core(s, 0)) + hlc_from_ms(100);
	story_ask_at(s, 0, STORY_EVENTUAL(PUT, .acks = HISTORY_ACKS_ONE), ahead);
	story_until(s, has_copy(s, 0));
	story_ask(s, 1, STORY_STRONG(PUT));
	story_until(s, has_copy(s, 1) && story_met(s, accepts) && story_met(s, refusal));
	story_let(s, refusal | mute);
	story_until(s, core_clock(story_core(s, 1)) > ahead);
	story_lose(s, 1, 0, OP_PREPARE);
	story_lose(s, 0, STORY_ANYONE, OP_READ); /* the rescue of the eventual write would spread the update */
	story_call(s, 1, STORY_STRONG(PUT, .when = {.has_version = true, .version = story_copy(s, 1).ver}));
	story_let(s, newer);
	story_until(s, has_copy(s, 2));
	story_let(s, accepts);
	story_pass(s, USEC_PER_SEC);
}

static void a_refusal_for_a_promise_proves_nothing(void **state) { story_needs(MUTANT_deadprom, tell_deadprom); }

/*
 * Node 2 has a first update, node 0 a second one; both were to be made only where there is nothing. A reader at
 * node 1 takes up the first, and gets no further: node 1 has a copy that was built on it. The second one wins. So
 * node 1 may not say that it has the first.
 */
static void tell_linack(struct story *s)
{
	story_lose(s, 2, 0, OP_ACCEPT);
	uint32_t first = story_hold(s, 2, 1, OP_ACCEPT);
	story_ask(s, 2, STORY_STRONG(PUT, IF_ABSENT));
	story_until(s, has_copy(s, 2));

	uint32_t apart = story_lose(s, 0, 2, OP_PREPARE);
	uint32_t second = story_hold(s, 0, 1, OP_ACCEPT) | story_hold(s, 0, 2, OP_ACCEPT);
	uint32_t winner = story_ask(s, 0, STORY_STRONG(PUT, IF_ABSENT));
	story_until(s, story_met(s, second) == 2);

	story_lose(s, 1, 0, OP_READ);
	story_lose(s, 1, 0, OP_PREPARE);
	story_lose(s, 1, STORY_ANYONE, OP_ACCEPT);
	story_ask(s, 1, STORY_STRONG(GET));
	story_until(s, has_copy(s, 1));
	story_lose(s, 1, 2, OP_PREPARE);

	story_let(s, second | apart);
	story_lose(s, 0, 1, OP_PREPARE);
	story_lose(s, 0, 1, OP_ACCEPT);
	story_until(s, story_is_over(s, winner));
	story_let(s, first);
	story_pass(s, USEC_PER_SEC);
}

static void a_descendant_is_not_the_write_itself(void **state) { story_needs(MUTANT_linack, tell_linack); }

/*
 * Node 2 alone has a deletion, says so, and loses its disk. Though it gets all that others have before it answers
 * again, what it said is still on its way and counts.
 */
static void tell_losedisk2(struct story *s)
{
	story_call(s, 0, STORY_STRONG(PUT));
	story_until(s, has_copy(s, 1) && has_copy(s, 2));
	story_lose(s, 0, 1, OP_ACCEPT);
	uint32_t deletion = story_hold(s, 0, 2, OP_ACCEPT);
	story_ask(s, 0, STORY_STRONG(DELETE));
	story_until(s, story_met(s, deletion));
	story_crash(s, 0);
	story_let(s, deletion);
	story_until(s, has_deletion(s, 2) && !has_deletion(s, 0) && !has_deletion(s, 1));
	uint32_t away = story_cut(s, 0, 1);
	uint32_t told = story_hold(s, 2, 1, STORY_ANSWER(OP_READ));
	uint32_t read = story_ask(s, 1, STORY_STRONG(GET));
	story_until(s, story_met(s, told));
	sim_node_lose_disk(&s->sim->nodes[2]);
	story_let(s, told);
	story_until(s, story_is_over(s, read));
	story_until(s, s->sim->lost_count || sim_node_is_ready(&s->sim->nodes[2]));
	story_let(s, away);
	story_cut(s, 1, STORY_ANYONE);
	read = story_ask(s, 0, STORY_STRONG(GET));
	story_until(s, story_is_over(s, read));
}

static void who_lost_its_disk_is_another(void **state) { story_needs(MUTANT_losedisk2, tell_losedisk2); }

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_member_is_bound_by_what_those_before_it_promised),
		cmocka_unit_test(who_stays_in_a_smaller_set_is_bound_by_what_the_others_promised),
		cmocka_unit_test(who_stays_in_a_smaller_set_fetches_what_it_missed),
		cmocka_unit_test(an_answer_to_an_earlier_try_of_a_move_does_not_count),
		cmocka_unit_test(answers_of_two_rows_do_not_add_up),
		cmocka_unit_test(a_replica_without_the_key_does_not_hold_its_deletion),
		cmocka_unit_test(a_weak_deletion_is_not_forgotten),
		cmocka_unit_test(who_leaves_a_row_hands_over_what_it_alone_has),
		cmocka_unit_test(a_partition_that_returns_leaves_no_old_index_rows),
		cmocka_unit_test(a_hash_tree_says_nothing_before_it_is_complete),
		cmocka_unit_test(a_promise_outlives_a_restart),
		cmocka_unit_test(a_refusal_for_a_promise_proves_nothing),
		cmocka_unit_test(a_descendant_is_not_the_write_itself),
		cmocka_unit_test(who_lost_its_disk_is_another),
	};
	return test_run("stories", tests);
}
