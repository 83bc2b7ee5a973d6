/* SPDX-License-Identifier: Apache-2.0 */
/* What becomes of a replica's copy when its partition has moved elsewhere, on whole cores. */
#include "tests/support/test.h"

#include "replication/move/leaving.h"
#include "replication/repair/repair_limits.h"
#include "replication/replica/partition.h"
#include "replication/replica/slot.h"
#include "tests/unit/replication/move_story.h"

static void who_left_removes_its_copy_when_all_others_know(void **state)
{
	struct story s = story_begin();
	fill(&s, "-1", STRONG());
	install_all(&s, map_with_move(&s, 1));
	assert_true(reach(&s, MOVE_DONE, 20000));
	const struct map_desc *after = map_after_move(&s);
	install(&s, LEAVES, after);
	install(&s, JOINS, after);
	pass(s.c, 5 * USEC_PER_SEC);
	assert_int_equal(rows_at(&s, LEAVES), KEYS);
	install(&s, STAYS_A, after);
	install(&s, STAYS_B, after);
	pass(s.c, 5 * USEC_PER_SEC);
	assert_int_equal(rows_at(&s, LEAVES), 0);
	assert_true(leaving_is_done(s.c->nodes[LEAVES].core));
	assert_filled(&s, LEAVES, "-1"); /* it asks the members */
	story_end(&s);
}

static void who_left_hands_over_what_only_it_acknowledged(void **state)
{
	struct story s = story_begin();
	const struct map_desc *joint = map_with_move(&s, 1);
	install_all(&s, joint);
	assert_true(reach(&s, MOVE_DONE, 20000));
	drop(s.c, LEAVES, ANY, OP_PUSH, FOR_REQUESTS);
	assert_int_equal(call(s.c, LEAVES, OP_PUT, s.keys[0], "mine", EVENTUAL(.acks = ACKS_ONE)), KV_OK);
	/* It stops before it has told anyone, or left a hint. */
	crash(s.c, LEAVES);
	heal(s.c);
	const struct map_desc *after = map_after_move(&s);
	install_all(&s, after);
	restart(&s, LEAVES, after);
	pass(s.c, 15 * USEC_PER_SEC);
	assert_int_equal(rows_at(&s, LEAVES), 0);
	assert_int_equal(call(s.c, JOINS, OP_GET, s.keys[0], NULL, EVENTUAL()), KV_OK);
	assert_slice_equal(buf_slice(&s.c->value), slice_str("mine"));
	story_end(&s);
}

/* Seed 2786 of clusters that change. It learns that it left and that it is to join again nearly at once. */
static void joins_anew(bool crashes)
{
	struct story s = story_begin();
	install_all(&s, map_with_move(&s, 1));
	assert_true(reach(&s, MOVE_DONE, 20000));
	const struct map_desc *after = map_after_move(&s);
	for (node_id i = 0; i <= JOINS; i++)
		if (i != LEAVES)
			install(&s, i, after);
	drop(s.c, LEAVES, ANY, OP_PUSH, FOR_REQUESTS);
	assert_int_equal(call(s.c, LEAVES, OP_PUT, s.keys[0], "mine", EVENTUAL(.acks = ACKS_ONE)), KV_OK);
	heal(s.c);
	if (crashes)
		crash(s.c, LEAVES);
	const struct map_desc *back = map_with_return(&s, 2);
	for (node_id i = 0; i <= JOINS; i++)
		if (i != LEAVES)
			install(&s, i, back);
	if (crashes) {
		restart(&s, LEAVES, back);
	} else {
		install(&s, LEAVES, after);
		install(&s, LEAVES, back);
	}
	pass(s.c, 15 * USEC_PER_SEC);
	assert_int_equal(call(s.c, STAYS_A, OP_GET, s.keys[0], NULL, STRONG()), KV_OK);
	assert_slice_equal(buf_slice(&s.c->value), slice_str("mine"));
	story_end(&s);
}

static void who_joins_anew_hands_over_before_it_begins_with_nothing(void **state)
{
	joins_anew(false);
	joins_anew(true);
}

static void a_member_that_cannot_be_reached_holds_the_range_for_a_while_only(void **state)
{
	struct story s = story_begin();
	const struct map_desc *joint = map_with_move(&s, 1);
	install_all(&s, joint);
	assert_true(reach(&s, MOVE_DONE, 20000));
	assert_int_equal(call(s.c, STAYS_A, OP_PUT, s.keys[0], "v", EVENTUAL()), KV_OK);
	install_all(&s, map_after_move(&s));
	drop(s.c, LEAVES, ANY, OP_TREE_LEAVES, FOR_REQUESTS);
	drop(s.c, LEAVES, ANY, OP_PUSH, FOR_REQUESTS);
	pass(s.c, 20 * USEC_PER_SEC);
	assert_int_equal(rows_at(&s, LEAVES), 1);
	pass(s.c, 10 * USEC_PER_MINUTE);
	assert_int_equal(rows_at(&s, LEAVES), 0);
	story_end(&s);
}

/** What is left of a row of three when one of them leaves, and whether it told the others before. */
static void leave_and_hand_over(struct story *s)
{
	heal(s->c);
	install_all(s, map_after_move(s));
	pass(s->c, 15 * USEC_PER_SEC);
	assert_int_equal(rows_at(s, LEAVES), 0);
}

/** Who is to leave acknowledges "mine", and a strong write of "attempt" reaches it alone. */
static struct version attempt_over_what_only_one_has(struct story *s)
{
	install_all(s, map_with_move(s, 1));
	assert_true(reach(s, MOVE_DONE, 20000));
	drop(s->c, LEAVES, ANY, OP_PUSH, FOR_REQUESTS);
	drop(s->c, LEAVES, ANY, OP_ACCEPT, FOR_REQUESTS);
	drop(s->c, LEAVES, ANY, OP_READ, FOR_REQUESTS); /* or the rescue of "mine" would spread the attempt */
	assert_int_equal(call(s->c, LEAVES, OP_PUT, s->keys[0], "mine", EVENTUAL(.acks = ACKS_ONE)), KV_OK);
	struct version mine = on_disk(s->c, LEAVES, s->keys[0]).ver;
	assert_int_equal(call(s->c, LEAVES, OP_PUT, s->keys[0], "attempt", STRONG()), KV_IN_DOUBT);
	assert_true(version_less(mine, on_disk(s->c, LEAVES, s->keys[0]).ver));
	return mine;
}

/* Seed 49506 of clusters that change. The attempt took the place of an acknowledged write, and went with who left. */
static void what_a_strong_attempt_replaced_is_not_lost_with_who_left(void **state)
{
	struct story s = story_begin();
	struct version mine = attempt_over_what_only_one_has(&s);
	leave_and_hand_over(&s);
	assert_reads(s.c, JOINS, s.keys[0], "mine");
	assert_true(version_less(mine, on_disk(s.c, STAYS_A, s.keys[0]).ver));
	story_end(&s);
}

static void an_attempt_that_is_handed_over_replaces_nothing_newer(void **state)
{
	struct story s = story_begin();
	(void)attempt_over_what_only_one_has(&s);
	const struct map_desc *after = map_after_move(&s);
	for (node_id i = 0; i <= JOINS; i++)
		if (i != LEAVES)
			install(&s, i, after);
	assert_int_equal(call(s.c, STAYS_A, OP_PUT, s.keys[0], "newer", STRONG()), KV_OK);
	leave_and_hand_over(&s);
	assert_reads(s.c, JOINS, s.keys[0], "newer");
	story_end(&s);
}

/** Members purge deletions that are old after a second. */
static void let_purge(struct story *s, const struct map_desc *map)
{
	s->c->gc_grace_ms = 1000;
	s->c->gc_interval_us = USEC_PER_SEC;
	for (node_id i = 0; i <= JOINS; i++) {
		if (i == LEAVES)
			continue;
		crash(s->c, i);
		restart(s, i, map);
	}
	pass(s->c, 30 * USEC_PER_SEC);
	assert_int_equal(rows_at(s, STAYS_A) + rows_at(s, STAYS_B) + rows_at(s, JOINS), 0);
}

/** A new member may have missed what purges left as their floor: no member tells of them any more. */
static void forget_drop_floors(struct story *s)
{
	drop(s->c, ANY, ANY, OP_GC, FOR_BOTH); /* the next purge would tell them again */
	for (node_id i = 0; i <= JOINS; i++) {
		if (i == LEAVES)
			continue;
		struct node_core *core = s->c->nodes[i].core;
		slots_floors(core->slots, s->partition)->drop = VERSION_NONE;
		partition_at(core, s->partition)->drop = VERSION_NONE;
	}
}

static void come_back_after_a_purge(bool floors_are_known)
{
	struct story s = story_begin();
	install_all(&s, map_with_move(&s, 1));
	assert_true(reach(&s, MOVE_DONE, 20000));
	fill(&s, "-1", STRONG());
	crash(s.c, LEAVES);
	const struct map_desc *after = map_after_move(&s);
	for (node_id i = 0; i <= JOINS; i++)
		if (i != LEAVES)
			install(&s, i, after);
	for (uint32_t i = 0; i < KEYS; i++)
		assert_int_equal(call(s.c, STAYS_A, OP_DEL, s.keys[i], NULL, STRONG()), KV_OK);
	let_purge(&s, after);
	if (!floors_are_known)
		forget_drop_floors(&s);
	restart(&s, LEAVES, after);
	assert_int_equal(rows_at(&s, LEAVES), KEYS);
	pass(s.c, 15 * USEC_PER_SEC);
	assert_int_equal(rows_at(&s, LEAVES), 0);
	assert_int_equal(rows_at(&s, STAYS_A) + rows_at(&s, JOINS), 0);
	for (uint32_t i = 0; i < KEYS; i++)
		assert_reads(s.c, JOINS, s.keys[i], NULL);
	story_end(&s);
}

static void what_was_deleted_and_purged_since_does_not_come_back_with_who_left(void **state)
{
	come_back_after_a_purge(/* floors_are_known= */ true);
	come_back_after_a_purge(/* floors_are_known= */ false);
}

/* Nobody has the write but who left, and the hints of it, which know no values. */
static void hand_over_after_hours(bool restarts)
{
	struct story s = story_begin();
	install_all(&s, map_with_move(&s, 1));
	assert_true(reach(&s, MOVE_DONE, 20000));
	drop(s.c, LEAVES, ANY, ANY, FOR_BOTH);
	drop(s.c, ANY, LEAVES, ANY, FOR_BOTH);
	assert_int_equal(call(s.c, LEAVES, OP_PUT, s.keys[0], "mine", EVENTUAL(.acks = ACKS_ONE)), KV_OK);
	pass(s.c, 2 * USEC_PER_HOUR);
	if (restarts)
		restart(&s, LEAVES, &s.maps[s.map_count - 1].desc);
	leave_and_hand_over(&s);
	assert_reads(s.c, JOINS, s.keys[0], "mine");
	story_end(&s);
}

static void who_was_cut_off_for_hours_hands_over_what_it_acknowledged(void **state)
{
	hand_over_after_hours(/* restarts= */ false);
	hand_over_after_hours(/* restarts= */ true);
}

/** An eventual write, so old, that another node had alone and pushed to who is to leave: no hint names it. */
static void take_alone(struct story *s, const char *key, usec_t age_us)
{
	struct record mine = whole_record(
		version_of_node(clock_of(s->c, LEAVES) - hlc_from_ms(age_us / USEC_PER_MSEC), JOINS_TOO), "mine");
	struct msg m = replica_msg(s->c, OP_PUSH, key);
	m.id = 0; /* nobody waits for the answer */
	m.replica.record = mine;
	tell(s->c, JOINS, LEAVES, &m);
	run(s->c);
	assert_int_equal(version_compare(on_disk(s->c, LEAVES, key).ver, mine.ver), 0);
}

/** All members are found to have the same; then the partition moves and who is to leave hears nobody. */
static void move_without_who_leaves(struct story *s)
{
	assert_int_equal(call(s->c, STAYS_A, OP_PUT, s->keys[1], "ours", EVENTUAL(.acks = ACKS_ALL)), KV_OK);
	pass(s->c, 15 * USEC_PER_MINUTE);
	drop(s->c, LEAVES, ANY, ANY, FOR_BOTH);
	drop(s->c, ANY, LEAVES, ANY, FOR_BOTH);
	install_all(s, map_with_move(s, 1));
	assert_true(reach(s, MOVE_DONE, 60000));
}

enum meanwhile { RUNS, RESTARTS, SLEEPS };

static void take_alone_and_leave(usec_t age_us, usec_t later_us, enum meanwhile meanwhile)
{
	struct story s = story_begin();
	move_without_who_leaves(&s);
	take_alone(&s, s.keys[0], age_us);
	/* While a machine sleeps only the time of day goes on. */
	for (node_id i = 0; meanwhile == SLEEPS && i <= JOINS; i++)
		s.c->nodes[i].wall_us += later_us;
	pass(s.c, meanwhile == SLEEPS ? USEC_PER_SEC : later_us);
	if (meanwhile == RESTARTS)
		restart(&s, LEAVES, &s.maps[s.map_count - 1].desc);
	leave_and_hand_over(&s);
	assert_reads(s.c, JOINS, s.keys[0], "mine");
	story_end(&s);
}

/* It went by the age of the write: what was older than an hour was taken for repaired, or named by a hint. */
static void what_no_hint_names_is_handed_over_after_hours(void **state)
{
	take_alone_and_leave(0, 2 * USEC_PER_HOUR, RUNS);
	take_alone_and_leave(0, 2 * USEC_PER_HOUR, RESTARTS);
	take_alone_and_leave(0, 2 * USEC_PER_HOUR, SLEEPS);
}

/* Two nodes that leave: the first hands over to the second, which is the only one to have it then. */
static void what_came_in_late_is_handed_on(void **state) { take_alone_and_leave(2 * USEC_PER_HOUR, 0, RUNS); }

enum moving { MOVES, GOES_ON, HAS_MOVED };

/** Every partition has one replica, ours LEAVES: it moves to JOINS; that goes on under a map about others; and is over. */
static const struct map_desc *map_of_one(struct story *s, enum moving how)
{
	uint64_t since = how == GOES_ON ? s->maps[s->map_count - 1].epochs[s->partition] : 0;
	const struct map_desc *desc = how == HAS_MOVED ? map_after_move(s) : map_with_move(s, 1);
	struct story_map *map = &s->maps[s->map_count - 1];
	map->desc.replicas = 1;
	memset(map->rows, 0, sizeof map->rows);
	map->rows[s->partition] = how == HAS_MOVED ? JOINS : LEAVES;
	map->move.old_count = map->move.new_count = 1;
	map->move.old_row[0] = LEAVES;
	map->move.new_row[0] = JOINS;
	if (how == GOES_ON)
		map->epochs[s->partition] = since;
	return desc;
}

/* Any map that came meanwhile made it count as known to the new member. */
static void what_came_in_late_at_the_only_replica_is_handed_on(void **state)
{
	struct story s = story_begin();
	install_all(&s, map_of_one(&s, MOVES));
	assert_true(reach(&s, MOVE_DONE, 60000));
	drop(s.c, LEAVES, ANY, ANY, FOR_BOTH);
	drop(s.c, ANY, LEAVES, ANY, FOR_BOTH);
	take_alone(&s, s.keys[0], 2 * USEC_PER_HOUR);
	pass(s.c, USEC_PER_SEC);
	install_all(&s, map_of_one(&s, GOES_ON));
	heal(s.c);
	install_all(&s, map_of_one(&s, HAS_MOVED));
	pass(s.c, 15 * USEC_PER_SEC);
	assert_int_equal(rows_at(&s, LEAVES), 0);
	assert_reads(s.c, JOINS, s.keys[0], "mine");
	story_end(&s);
}

/* All had the same at a moment that lay in the future. */
static void who_had_a_clock_that_was_ahead_takes_nothing_for_known(void **state)
{
	struct story s = story_begin();
	s.c->nodes[LEAVES].wall_us += USEC_PER_HOUR;
	pass(s.c, 3 * EXCHANGE_INTERVAL_US);
	s.c->nodes[LEAVES].wall_us -= USEC_PER_HOUR;
	move_without_who_leaves(&s);
	take_alone(&s, s.keys[0], 0);
	pass(s.c, USEC_PER_MINUTE);
	leave_and_hand_over(&s);
	assert_reads(s.c, JOINS, s.keys[0], "mine");
	story_end(&s);
}

static void what_a_majority_had_is_not_sent_again(void **state)
{
	struct story s = story_begin();
	move_without_who_leaves(&s);
	pass(s.c, USEC_PER_HOUR);
	install_all(&s, map_after_move(&s));
	heal(s.c);
	drop(s.c, LEAVES, ANY, OP_TREE_LEAVES, FOR_REQUESTS);
	drop(s.c, LEAVES, ANY, OP_PUSH, FOR_REQUESTS);
	pass(s.c, 15 * USEC_PER_SEC);
	assert_int_equal(rows_at(&s, LEAVES), 0);
	story_end(&s);
}

/** Stores an eventual write of the first key at NODES, a bit each. Neither hints nor anti-entropy spread it. */
static void push_eventual(struct story *s, uint32_t nodes, const char *value)
{
	drop(s->c, ANY, ANY, OP_TREE_ROOTS, FOR_BOTH);
	pass(s->c, TICK_US);
	struct msg m = replica_msg(s->c, OP_PUSH, s->keys[0]);
	m.replica.record = whole_record(version_of_node(clock_of(s->c, LEAVES), JOINS_TOO), value);
	m.replica.record.strong = false;
	for (node_id i = 0; i < JOINS; i++) {
		if (nodes & 1u << i)
			tell(s->c, JOINS, i, &m);
	}
	run(s->c);
}

static void only_leaves_that_a_majority_lacks_are_handed_over(void **state)
{
	struct story s = story_begin();
	fill(&s, "-1", EVENTUAL(.acks = ACKS_ALL));
	install_all(&s, map_with_move(&s, 1));
	assert_true(reach(&s, MOVE_DONE, 20000));
	push_eventual(&s, 1u << LEAVES, "mine");
	keep(s.c, LEAVES, JOINS, OP_PUSH, FOR_REQUESTS);
	install_all(&s, map_after_move(&s));
	pass(s.c, 5 * USEC_PER_SEC);
	assert_int_equal(kept_count(s.c), 1);
	assert_int_equal(rows_at(&s, LEAVES), 0);
	assert_slice_equal(on_disk(s.c, STAYS_A, s.keys[0]).value, slice_str("mine"));
	story_end(&s);
}

static void a_leaf_that_only_one_member_has_is_handed_over(void **state)
{
	struct story s = story_begin();
	install_all(&s, map_with_move(&s, 1));
	assert_true(reach(&s, MOVE_DONE, 20000));
	push_eventual(&s, 1u << LEAVES | 1u << STAYS_A, "ours");
	install_all(&s, map_after_move(&s));
	pass(s.c, 5 * USEC_PER_SEC);
	assert_int_equal(rows_at(&s, LEAVES), 0);
	assert_slice_equal(on_disk(s.c, STAYS_B, s.keys[0]).value, slice_str("ours"));
	story_end(&s);
}

static void a_majority_that_answers_is_enough(void **state)
{
	struct story s = story_begin();
	install_all(&s, map_with_move(&s, 1));
	assert_true(reach(&s, MOVE_DONE, 20000));
	fill(&s, "-1", EVENTUAL());
	install_all(&s, map_after_move(&s));
	drop(s.c, LEAVES, ANY, OP_TREE_LEAVES, FOR_REQUESTS);
	drop(s.c, STAYS_A, LEAVES, OP_PUSH, FOR_REPLIES);
	pass(s.c, 15 * USEC_PER_SEC);
	assert_int_equal(rows_at(&s, LEAVES), 0);
	story_end(&s);
}

/* Without the one that is down there is no majority of the new members: the node itself takes no part until it has handed over. */
static void a_member_that_restarts_is_waited_for(void **state)
{
	struct story s = story_begin();
	(void)attempt_over_what_only_one_has(&s);
	install_all(&s, map_after_move(&s));
	const struct map_desc *back = map_with_return(&s, 2);
	install_all(&s, back);
	crash(s.c, STAYS_A);
	heal(s.c);
	drop(s.c, LEAVES, ANY, OP_PUSH, FOR_REQUESTS);
	pass(s.c, 20 * USEC_PER_SEC);
	restart(&s, STAYS_A, back);
	pass(s.c, 20 * USEC_PER_SEC);
	assert_reads(s.c, STAYS_B, s.keys[0], "mine");
	story_end(&s);
}

/**
 * Most of the new members have just left: each waits until it has handed over, and takes part in no ballot until then. They asked for one
 * about what the old members have long had, and strong requests failed for seconds.
 */
static void most_of_a_row_that_left_and_joins_anew_is_soon_back(void **state)
{
	struct story s = story_of(5);
	fill(&s, "-1", STRONG());
	install_all(&s, map_with_two(&s, 1));
	assert_true(reach(&s, MOVE_DONE, 20000));
	install_all(&s, map_after_two(&s));
	const struct map_desc *back = map_with_move(&s, 2);
	struct map_move *move = &s.maps[s.map_count - 1].move;
	memcpy(move->old_row, (node_id[]){STAYS_A, JOINS, JOINS_TOO}, 3 * sizeof(node_id));
	memcpy(move->new_row, (node_id[]){STAYS_A, STAYS_B, LEAVES}, 3 * sizeof(node_id));
	install_all(&s, back);
	uint32_t waited_ms = 0;
	for (; waited_ms < 20000 && !(stage_at(&s, STAYS_B) && stage_at(&s, LEAVES)); waited_ms += 10)
		pass(s.c, 10 * USEC_PER_MSEC);
	assert_in_range(waited_ms, 0, 1500);
	assert_int_equal(call(s.c, STAYS_A, OP_PUT, s.keys[0], "v", STRONG()), KV_OK);
	story_end(&s);
}

/** Writes more than two pages of the partition. LAST is the key that a scan meets last. */
static void fill_pages(struct story *s, char last[NAME_SIZE])
{
	char name[NAME_SIZE];
	for (uint32_t i = 0; rows_at(s, LEAVES) <= 2 * LEAVING_PAGE_ROWS; i++) {
		snprintf(name, sizeof name, "page%u", i);
		if (data_key(name).partition == s->partition)
			assert_int_equal(call(s->c, STAYS_A, OP_PUT, name, "v", STRONG()), KV_OK);
	}
	const struct disk_work *all =
		rows_on_disk(s->c, LEAVES, (struct disk_scan){.table = DISK_DATA, .partition = s->partition});
	struct slice key = all->rows[all->count - 1].key.key;
	snprintf(last, NAME_SIZE, "%.*s", (int)key.size, (const char *)key.data);
}

static void ballots_that_never_end_hold_up_no_move_however_long_the_range_is(void **state)
{
	struct story s = story_begin();
	char last[NAME_SIZE];
	install_all(&s, map_with_move(&s, 1));
	assert_true(reach(&s, MOVE_DONE, 20000));
	fill_pages(&s, last);
	drop(s.c, LEAVES, ANY, OP_ACCEPT, FOR_REQUESTS);
	drop(s.c, LEAVES, ANY, OP_PUSH, FOR_REQUESTS);
	assert_int_equal(call(s.c, LEAVES, OP_PUT, last, "attempt", STRONG()), KV_IN_DOUBT);
	install_all(&s, map_after_move(&s));
	install_all(&s, map_with_return(&s, 2));
	pass(s.c, USEC_PER_MINUTE);
	assert_int_equal(stage_at(&s, LEAVES), MOVE_DONE);
	story_end(&s);
}

static void what_only_a_member_to_be_took_is_handed_over_still(void **state)
{
	struct story s = story_of(JOINS_TOO + 1);
	(void)attempt_over_what_only_one_has(&s);
	const struct map_desc *after = map_after_move(&s);
	for (node_id i = 0; i <= JOINS_TOO; i++)
		if (i != LEAVES)
			install(&s, i, after);
	const struct map_desc *joint = map_with_another(&s, 2);
	heal(s.c);
	for (node_id to = 0; to <= JOINS; to++)
		drop(s.c, LEAVES, to, OP_ACCEPT, FOR_REQUESTS);
	install_all(&s, joint);
	pass(s.c, 10 * USEC_PER_SEC);
	assert_int_equal(on_disk(s.c, JOINS_TOO, s.keys[0]).value.size, strlen("attempt"));
	install_all(&s, map_after_move(&s));
	heal(s.c);
	pass(s.c, 30 * USEC_PER_SEC);
	assert_reads(s.c, JOINS, s.keys[0], "attempt");
	story_end(&s);
}

static void ballots_lost_outside_the_row_do_not_count_once_it_names_the_node(void **state)
{
	struct story s = story_begin();
	(void)attempt_over_what_only_one_has(&s);
	install_all(&s, map_after_move(&s));
	pass(s.c, 15 * USEC_PER_SEC);
	assert_int_equal(rows_at(&s, LEAVES), 1);
	install_all(&s, map_with_return(&s, 2));
	pass(s.c, 2 * USEC_PER_SEC); /* the ballot under way ends */
	heal(s.c);
	pass(s.c, 15 * USEC_PER_SEC);
	assert_reads(s.c, STAYS_A, s.keys[0], "mine");
	story_end(&s);
}

/* Partitions are given up one after the other: the time that a range may take counts from its turn. */
static void a_range_whose_turn_comes_late_is_handed_over_all_the_same(void **state)
{
	struct story s = story_begin();
	install_all(&s, map_with_move(&s, 1));
	assert_true(reach(&s, MOVE_DONE, 20000));
	drop(s.c, LEAVES, ANY, OP_PUSH, FOR_REQUESTS);
	assert_int_equal(call(s.c, LEAVES, OP_PUT, s.keys[0], "mine", EVENTUAL(.acks = ACKS_ONE)), KV_OK);
	s.c->nodes[LEAVES].hold_reads = true;
	install_all(&s, map_after_move(&s));
	pass(s.c, 11 * USEC_PER_MINUTE);
	s.c->nodes[LEAVES].hold_reads = false;
	heal(s.c);
	pass(s.c, 15 * USEC_PER_SEC);
	assert_int_equal(rows_at(&s, LEAVES), 0);
	assert_reads(s.c, JOINS, s.keys[0], "mine");
	story_end(&s);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(who_left_removes_its_copy_when_all_others_know),
		cmocka_unit_test(who_left_hands_over_what_only_it_acknowledged),
		cmocka_unit_test(who_joins_anew_hands_over_before_it_begins_with_nothing),
		cmocka_unit_test(what_a_strong_attempt_replaced_is_not_lost_with_who_left),
		cmocka_unit_test(an_attempt_that_is_handed_over_replaces_nothing_newer),
		cmocka_unit_test(what_was_deleted_and_purged_since_does_not_come_back_with_who_left),
		cmocka_unit_test(who_was_cut_off_for_hours_hands_over_what_it_acknowledged),
		cmocka_unit_test(what_no_hint_names_is_handed_over_after_hours),
		cmocka_unit_test(what_came_in_late_is_handed_on),
		cmocka_unit_test(what_came_in_late_at_the_only_replica_is_handed_on),
		cmocka_unit_test(who_had_a_clock_that_was_ahead_takes_nothing_for_known),
		cmocka_unit_test(what_a_majority_had_is_not_sent_again),
		cmocka_unit_test(only_leaves_that_a_majority_lacks_are_handed_over),
		cmocka_unit_test(a_leaf_that_only_one_member_has_is_handed_over),
		cmocka_unit_test(a_majority_that_answers_is_enough),
		cmocka_unit_test(a_member_that_restarts_is_waited_for),
		cmocka_unit_test(most_of_a_row_that_left_and_joins_anew_is_soon_back),
		cmocka_unit_test(ballots_that_never_end_hold_up_no_move_however_long_the_range_is),
		cmocka_unit_test(what_only_a_member_to_be_took_is_handed_over_still),
		cmocka_unit_test(ballots_lost_outside_the_row_do_not_count_once_it_names_the_node),
		cmocka_unit_test(a_range_whose_turn_comes_late_is_handed_over_all_the_same),
		cmocka_unit_test(a_member_that_cannot_be_reached_holds_the_range_for_a_while_only),
	};
	return test_run("leaving", tests);
}
