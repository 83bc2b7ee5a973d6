/* SPDX-License-Identifier: Apache-2.0 */
/* Hints while the nodes of the cluster and the replicas of partitions change, on whole cores. */
#include "tests/support/test.h"

#include "replication/core/core.h"
#include "replication/move/leaving.h"
#include "replication/op/hints.h"
#include "replication/peers/detector.h"
#include "replication/repair/repair_limits.h"
#include "storage/store_mem.h"
#include "tests/unit/replication/core_cluster.h"

static const struct msg_request eventual_majority = {.level = LEVEL_EVENTUAL, .acks = ACKS_MAJORITY};

static uint32_t hint_rows(const struct cluster *c, node_id i)
{
	return (uint32_t)store_mem_count(c->nodes[i].store, STORE_HINT);
}

/** The next map gives node I another state; nobody has it yet. */
static void next_state(struct cluster *c, node_id i, enum node_state state)
{
	c->map_nodes[i].state = state;
	c->map.epoch++;
}

/** Node 2 is down, and node 0 keeps hints for it. */
static struct cluster *cluster_with_hints(uint32_t nodes, uint64_t hints_max)
{
	struct cluster *c = cluster_new(nodes, hints_max);
	crash(c, 2);
	pass(c, 3 * USEC_PER_SEC);
	static const char *const keys[] = {"a", "b", "c", "d", "e", "f"};
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
		assert_int_equal(call(c, 0, OP_PUT, keys[i], "v", eventual_majority), KV_OK);
	pass(c, USEC_PER_SEC);
	assert_true(hint_rows(c, 0) > 0);
	return c;
}

/* ---- the receiver ---- */

/** What node 0 grants node FROM. */
static uint32_t granted(struct cluster *c, node_id from, uint64_t pending)
{
	keep(c, 0, from, OP_HINT_OPEN, FOR_REPLIES);
	struct msg m = {.opcode = OP_HINT_OPEN, .id = 900000, .hint.pending = pending};
	tell(c, from, 0, &m);
	struct arena arena;
	uint32_t keys = kept_msg(c, &arena).hint.granted;
	arena_release(&arena);
	frames_free(&c->kept);
	c->rule_count--;
	return keys;
}

static void senders_share_the_budget_however_often_they_ask(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	uint32_t keys[3] = {0};
	const uint32_t rate = 2048; /* keys a second */
	node_core_set_transfer_rate(c->nodes[0].core, 1 << 20);
	c->nodes[0].core->hints->mean_size = 512;
	for (uint32_t i = 0; i < 300; i++) {
		pass(c, TICK_US);
		for (uint32_t k = 0; k < 10; k++)
			keys[1] += granted(c, 1, UINT64_MAX);
		keys[2] += granted(c, 2, UINT64_MAX);
	}
	assert_true(keys[1] + keys[2] <= 4 * rate); /* three seconds, and what had gathered */
	assert_in_range(keys[2], rate, 4 * rate);
	assert_in_range(keys[1], keys[2] / 2, keys[2] * 2);
	cluster_free(c);
}

static void who_is_overloaded_grants_nothing(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	pass(c, USEC_PER_SEC);
	assert_true(granted(c, 1, 10) > 0);
	pass(c, USEC_PER_SEC);
	c->nodes[0].core->health->value = HEALTH_MAX;
	assert_int_equal(granted(c, 1, 10), 0);
	pass(c, 10 * USEC_PER_SEC);
	assert_true(granted(c, 1, 10) > 0);
	cluster_free(c);
}

/* ---- pages ---- */

/** Node 2 has missed COUNT keys with values of SIZE bytes, and is back. */
static struct cluster *cluster_that_missed(uint32_t count, size_t size)
{
	struct cluster *c = cluster_new(3, 0);
	char key[16], *value = memset(xcalloc(1, size + 1), 'v', size);
	crash(c, 2);
	pass(c, 3 * USEC_PER_SEC);
	for (uint32_t i = 0; i < count; i++) {
		snprintf(key, sizeof key, "k%u", i);
		assert_int_equal(call(c, 0, OP_PUT, key, value, eventual_majority), KV_OK);
	}
	free(value);
	pass(c, 3 * USEC_PER_SEC);
	assert_int_equal(hint_rows(c, 0), count);
	drop(c, ANY, ANY, OP_TREE_ROOTS, FOR_BOTH); /* only hints bring it up to date */
	start_node(c, 2, &c->map);
	return c;
}

/** Lets node 0 push until it waits for answers, which are kept back. */
static const struct hint_target *push_unanswered(struct cluster *c)
{
	const struct hint_target *t = c->nodes[0].core->hints->targets[2];
	keep(c, 2, 0, OP_PUSH, FOR_REPLIES);
	for (uint32_t i = 0; i < 1000 && t->in_flight == 0; i++)
		pass(c, TICK_US);
	pass(c, 10 * TICK_US);
	return t;
}

static void pages_of_many_partitions_are_in_flight_and_stay_owed_until_answered(void **state)
{
	struct cluster *c = cluster_that_missed(2 * HINT_PAGE_ITEMS + 100, 1);
	const struct hint_target *t = push_unanswered(c);
	assert_int_equal(t->in_flight, 2 * HINT_PAGE_ITEMS);
	for (uint32_t p = 0; p < PARTITIONS; p++)
		assert_true(hints_owe_node(c->nodes[0].core, 2, p));
	frames_free(&c->kept);
	heal(c);
	assert_int_equal(hint_rows(c, 0), 2 * HINT_PAGE_ITEMS + 100);
	pass(c, 3 * USEC_PER_SEC);
	assert_int_equal(hint_rows(c, 0), 0);
	assert_true(hints_are_delivered(c->nodes[0].core, 2));
	cluster_free(c);
}

/** Half of a round trip of 80 ms. */
static void hop(struct cluster *c)
{
	pass(c, 40 * USEC_PER_MSEC);
	release_kept(c);
}

static void a_distant_node_gets_many_pages_in_a_round_trip(void **state)
{
	enum { PAGES = 40, COUNT = PAGES * HINT_PAGE_ITEMS };
	struct cluster *c = cluster_that_missed(COUNT, 1);
	drop(c, ANY, ANY, OP_HINT_OPEN, FOR_BOTH);
	keep(c, ANY, ANY, OP_HEARTBEAT, FOR_BOTH);
	for (uint32_t i = 0; i < 2000 && distance_us(c->nodes[0].core, 2) < FAR_US; i++)
		hop(c);

	heal(c);
	drop(c, ANY, ANY, OP_TREE_ROOTS, FOR_BOTH);
	keep(c, ANY, ANY, ANY, FOR_BOTH);
	for (uint32_t i = 0; i < 1000 && hint_rows(c, 0) == COUNT; i++)
		hop(c);

	uint32_t hops = 0;
	for (; hint_rows(c, 0) > 0 && hops < 1000; hops++)
		hop(c);
	assert_in_range(hops / 2, 1, PAGES / 3);
	cluster_free(c);
}

static void large_values_narrow_the_window(void **state)
{
	enum { SIZE = 256 << 10 };
	struct cluster *c = cluster_that_missed(40, SIZE);
	assert_in_range(push_unanswered(c)->in_flight, 2, HINT_WINDOW_SIZE / SIZE + 1);
	cluster_free(c);
}

static void the_ceiling_holds_hints_back_until_it_is_raised(void **state)
{
	enum { SIZE = 64 << 10, COUNT = 100 };
	for (node_id limited = 0; limited <= 2; limited += 2) { /* the sender, then the receiver */
		struct cluster *c = cluster_that_missed(COUNT, SIZE);
		node_core_set_transfer_rate(c->nodes[limited].core, 16 * SIZE);
		for (uint32_t i = 0; i < 1000 && hint_rows(c, 0) == COUNT; i++)
			pass(c, TICK_US);
		pass(c, 2 * USEC_PER_SEC);
		assert_in_range(COUNT - hint_rows(c, 0), 24, 48);
		node_core_set_transfer_rate(c->nodes[limited].core, TRANSFER_RATE_DEFAULT);
		pass(c, 1500 * USEC_PER_MSEC);
		assert_int_equal(hint_rows(c, 0), 0);
		cluster_free(c);
	}
}

/* ---- age ---- */

/** A target that was away for longer than hints are kept is told by comparing whole partitions, and lacks nothing. */
static void hints_that_are_too_old_become_marks(void **state)
{
	struct cluster *c = cluster_with_hints(3, 0);
	uint64_t owed = stats_of(c, 0).hints_pending;
	assert_true(owed > 0);
	c->mono_us += HINT_AGE_MS * USEC_PER_MSEC;
	start_node(c, 2, &c->map);
	pass(c, 60 * USEC_PER_SEC);
	assert_int_equal(stats_of(c, 0).hints_expired, owed);
	assert_int_equal(stats_of(c, 0).hints_pending + stats_of(c, 0).partitions_dirty, 0);
	assert_int_equal(hint_rows(c, 0), 0);
	static const char *const keys[] = {"a", "b", "c", "d", "e", "f"};
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
		assert_slice_equal(on_disk(c, 2, keys[i]).value, slice_str("v"));
	cluster_free(c);
}

/* ---- nodes that go ---- */

static void what_is_owed_to_a_removed_node_goes_with_its_rows(void **state)
{
	struct cluster *c = cluster_with_hints(4, 1); /* one hint, and marks */
	assert_true(stats_of(c, 0).partitions_dirty > 0);
	next_state(c, 2, NODE_REMOVED);
	give_map_to_all(c);
	pass(c, USEC_PER_SEC);
	assert_int_equal(stats_of(c, 0).hints_pending + stats_of(c, 0).partitions_dirty, 0);
	assert_int_equal(hint_rows(c, 0), 0);
	assert_int_equal(call(c, 0, OP_PUT, "a", "w", eventual_majority), KV_OK); /* the row names it still */
	pass(c, USEC_PER_SEC);
	assert_int_equal(hint_rows(c, 0), 0);
	cluster_free(c);
}

/** Seed 93344 of changing clusters: a key hinted again during a pass counts twice until the next one, and there was none. */
static void a_count_that_is_too_high_does_not_outlive_the_hints(void **state)
{
	struct cluster *c = cluster_with_hints(4, 0);
	start_node(c, 2, &c->map);
	pass(c, 30 * USEC_PER_SEC);
	assert_int_equal(hint_rows(c, 0), 0);
	crash(c, 2);
	pass(c, 3 * USEC_PER_SEC);
	c->nodes[0].core->hints->targets[2]->pending = 1;
	next_state(c, 2, NODE_REMOVED);
	give_map_to_all(c);
	pass(c, USEC_PER_SEC);
	assert_int_equal(stats_of(c, 0).hints_pending, 0);
	cluster_free(c);
}

static void hints_found_at_start_for_a_removed_node_go_too(void **state)
{
	struct cluster *c = cluster_with_hints(4, 0);
	next_state(c, 2, NODE_REMOVED);
	crash(c, 0);
	start_node(c, 0, &c->map);
	pass(c, USEC_PER_SEC);
	assert_int_equal(hint_rows(c, 0), 0);
	cluster_free(c);
}

/* ---- replicas that change ---- */

/** Retries come later than what was written since. Its hint took the place of the newer one, and was delivered. */
static void a_hint_names_the_newest_of_two_writes_whichever_came_last(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	drop(c, ANY, 2, OP_PUSH, FOR_REQUESTS);
	hlc_t now = clock_of(c, 0);
	for (uint64_t i = 0; i < 2; i++) {
		const struct msg_request at = {.level = LEVEL_EVENTUAL,
					       .acks = ACKS_MAJORITY,
					       .rid = {.client = 7, .seq = i + 1},
					       .t0 = now - i};
		assert_int_equal(call(c, 0, OP_PUT, "k", "v", at), KV_OK);
		pass(c, 6 * USEC_PER_SEC);
	}
	uint32_t hints = 0;
	const struct disk_work *all =
		rows_on_disk(c, 0, (struct disk_scan){.table = DISK_HINT, .target = 2, .onward = true});
	assert_int_equal(all->count, hint_rows(c, 0));
	for (const struct disk_row *row = all->rows; row < all->rows + all->count; row++) {
		struct version ver;
		hlc_t created;
		if (row->key.leaf == HINT_MARK_LEAF)
			continue;
		assert_true(hints_parse(row->value, &ver, &created));
		assert_true(ver.hlc >= now);
		hints++;
	}
	assert_int_equal(hints, 1);
	cluster_free(c);
}

static void a_new_member_is_owed_what_another_member_is(void **state)
{
	struct cluster *c = cluster_with_hints(4, 0);
	const node_id next[] = {0, 1, 3};
	assert_int_equal(stats_of(c, 0).partitions_dirty, 0);
	c->hold_moves = true;
	begin_move(c, next);
	give_map_to_all(c);
	uint16_t owed = data_key("a").partition;
	assert_true(hints_is_dirty(c->nodes[0].core->hints->targets[3], owed));
	assert_true(hints_owe_node(c->nodes[0].core, 3, owed));
	/* Only where something is owed. */
	assert_true(stats_of(c, 0).partitions_dirty < PARTITIONS);
	cluster_free(c);
}

/** Moves all partitions from node 0 to node 3. */
static void replace_node_0(struct cluster *c)
{
	const node_id next[] = {3, 1, 2};
	c->hold_moves = true;
	begin_move(c, next);
	c->map_nodes[0].state = NODE_LEAVING;
	give_map_to_all(c);
	join(c, 3, clock_of(c, 0));
	pass(c, USEC_PER_SEC);
	end_move(c);
	c->hold_moves = false;
	give_map_to_all(c);
}

static void a_node_that_leaves_hands_on_what_it_owes_to_a_node_that_is_down(void **state)
{
	struct cluster *c = cluster_with_hints(4, 0);
	assert_false(leaving_is_drained(c->nodes[0].core));
	replace_node_0(c);
	for (uint32_t i = 0; i < 60 && !leaving_is_drained(c->nodes[0].core); i++)
		pass(c, USEC_PER_SEC);
	assert_true(leaving_is_drained(c->nodes[0].core));
	pass(c, USEC_PER_SEC); /* others hear of it */
	assert_int_equal(hint_rows(c, 0), 0);
	assert_true(hint_rows(c, 1) + hint_rows(c, 3) > 0);
	assert_true(c->nodes[1].core->detector->peers[0].drained);
	crash(c, 0); /* it is gone for good */
	start_node(c, 2, &c->map);
	for (uint32_t i = 0; i < 60 && hint_rows(c, 1) + hint_rows(c, 3) > 0; i++)
		pass(c, USEC_PER_SEC);
	assert_slice_equal(on_disk(c, 2, "a").value, slice_str("v"));
	assert_slice_equal(on_disk(c, 2, "f").value, slice_str("v"));
	assert_int_equal(hint_rows(c, 1) + hint_rows(c, 3), 0);
	cluster_free(c);
}

/** A node routes HINT_OPEN by `shard` modulo its number of shards. */
static void a_mark_goes_to_its_partition_on_a_node_with_other_shards(void **state)
{
	struct cluster *c = cluster_with_hints(4, 0);
	keep(c, 0, ANY, OP_HINT_OPEN, FOR_REQUESTS);
	replace_node_0(c);
	frames_free(&c->kept);
	for (uint32_t i = 0; i < 1000 && kept_count(c) == 0; i++) {
		c->nodes[0].core->detector->peers[1].shards = c->nodes[0].core->detector->peers[3].shards = 3;
		pass(c, TICK_US);
	}

	CLEANUP(arena_release) struct arena arena;
	struct msg m = kept_msg(c, &arena);
	assert_true(m.hint.mark);
	assert_int_equal(m.shard, m.hint.partition);
	cluster_free(c);
}

/** Who owes no hints may still be the only one that has eventual writes of the partitions it is leaving. */
static void a_heartbeat_does_not_say_drained_because_no_hints_are_left(void **state)
{
	struct cluster *c = cluster_new(4, 0);
	pass(c, USEC_PER_SEC);
	assert_int_equal(hints_pending(c->nodes[0].core, 2), 0);
	assert_false(c->nodes[1].core->detector->peers[0].drained);
	const node_id next[] = {3, 1, 2};
	c->hold_moves = true;
	begin_move(c, next);
	c->map_nodes[0].state = NODE_LEAVING;
	give_map_to_all(c);
	pass(c, USEC_PER_SEC);
	assert_false(leaving_is_drained(c->nodes[0].core));
	assert_false(c->nodes[1].core->detector->peers[0].drained);
	cluster_free(c);
}

static void a_node_that_leaves_delivers_what_it_owes(void **state)
{
	struct cluster *c = cluster_with_hints(4, 0);
	drop(c, 0, 2, OP_HINT_OPEN, FOR_BOTH);
	start_node(c, 2, &c->map);
	pass(c, 3 * USEC_PER_SEC);
	replace_node_0(c);
	pass(c, 5 * USEC_PER_SEC);
	assert_false(leaving_is_drained(c->nodes[0].core)); /* node 2 is up: nobody else is asked to */
	heal(c);
	for (uint32_t i = 0; i < 60 && !leaving_is_drained(c->nodes[0].core); i++)
		pass(c, USEC_PER_SEC);
	assert_true(leaving_is_drained(c->nodes[0].core));
	assert_slice_equal(on_disk(c, 2, "a").value, slice_str("v"));
	cluster_free(c);
}

static void a_mark_is_taken_by_members_only_and_once_it_is_durable(void **state)
{
	struct cluster *c = cluster_new(4, 0);
	uint16_t partition = data_key("a").partition;
	struct msg m = {.opcode = OP_HINT_OPEN, .id = 900000, .hint = {.mark = true, .partition = partition}};
	struct arena arena;
	static const struct {
		node_id at, target;
		bool hold;
		uint32_t granted;
	} cases[] = {{3, 2, false, 0}, {0, 3, false, 0}, {0, 0, false, 0}, {0, 2, true, 0}, {0, 2, false, 1}};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		c->nodes[cases[i].at].hold_writes = cases[i].hold;
		run(c);
		keep(c, cases[i].at, 1, OP_HINT_OPEN, FOR_REPLIES);
		m.hint.target = cases[i].target;
		tell(c, 1, cases[i].at, &m);
		assert_int_equal(kept_msg(c, &arena).hint.granted, cases[i].granted);
		arena_release(&arena);
		frames_free(&c->kept);
		c->rule_count--;
	}
	assert_int_equal(stats_of(c, 0).partitions_dirty, 1);
	assert_int_equal(stats_of(c, 3).partitions_dirty, 0);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(senders_share_the_budget_however_often_they_ask),
		cmocka_unit_test(who_is_overloaded_grants_nothing),
		cmocka_unit_test(pages_of_many_partitions_are_in_flight_and_stay_owed_until_answered),
		cmocka_unit_test(a_distant_node_gets_many_pages_in_a_round_trip),
		cmocka_unit_test(large_values_narrow_the_window),
		cmocka_unit_test(the_ceiling_holds_hints_back_until_it_is_raised),
		cmocka_unit_test(hints_that_are_too_old_become_marks),
		cmocka_unit_test(what_is_owed_to_a_removed_node_goes_with_its_rows),
		cmocka_unit_test(a_count_that_is_too_high_does_not_outlive_the_hints),
		cmocka_unit_test(hints_found_at_start_for_a_removed_node_go_too),
		cmocka_unit_test(a_hint_names_the_newest_of_two_writes_whichever_came_last),
		cmocka_unit_test(a_new_member_is_owed_what_another_member_is),
		cmocka_unit_test(a_node_that_leaves_hands_on_what_it_owes_to_a_node_that_is_down),
		cmocka_unit_test(a_mark_goes_to_its_partition_on_a_node_with_other_shards),
		cmocka_unit_test(a_heartbeat_does_not_say_drained_because_no_hints_are_left),
		cmocka_unit_test(a_node_that_leaves_delivers_what_it_owes),
		cmocka_unit_test(a_mark_is_taken_by_members_only_and_once_it_is_durable),
	};
	return test_run("hints", tests);
}
