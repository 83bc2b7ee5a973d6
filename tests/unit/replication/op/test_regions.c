/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Local requests on whole cores, one step at a time. East has the replicas A, B and C, and west has D and E. So C and west are a quorum
 * that does not meet the local quorum of A and B. A further node in east is empty until a move.
 */
#include "tests/support/test.h"

#include "base/mutant.h"
#include "proto/region.h"
#include "replication/core/core.h"
#include "replication/replica/partition.h"
#include "tests/unit/replication/core_cluster.h"

#define EVENTUAL(...) ((struct msg_request){.level = LEVEL_EVENTUAL, __VA_ARGS__})
#define IN(name)      .region = region_id(slice_str(name))
#define STALL_US      (10 * USEC_PER_SEC)
#define MOVE_MAX_US   (30 * USEC_PER_SEC)

enum { A, B, C, D, E, NEW, SET_SIZE = NEW, EAST_SIZE = D };

static const char key[] = "k";

struct world {
	struct cluster *c;
	uint16_t partition; /* of the key */
	node_id rows[PARTITIONS * REPLICAS_MAX];
	char message[256]; /* of the last response */
};

static struct world world;

static void keep_message(const struct cluster *c)
{
	snprintf(world.message, sizeof world.message, "%.*s", (int)c->result.message.size,
		 c->result.message.size > 0 ? (const char *)c->result.message.data : "");
}

/** The key has the value "old" on all replicas. */
static struct cluster *begin(void)
{
	struct cluster *c = cluster_make(NODES);
	world = (struct world){.c = c, .partition = data_key(key).partition};
	c->on_answer = keep_message;
	c->map.replicas = SET_SIZE;
	c->map.rows = world.rows;
	c->map.region_count = 2;
	c->map.regions[0] = (struct map_region){slice_str("east"), EAST_SIZE, EAST_SIZE};
	c->map.regions[1] = (struct map_region){slice_str("west"), SET_SIZE - EAST_SIZE, SET_SIZE - EAST_SIZE};
	for (uint32_t i = 0; i < PARTITIONS * SET_SIZE; i++)
		world.rows[i] = (node_id)(i % SET_SIZE);
	for (node_id i = 0; i < NODES; i++)
		c->map_nodes[i].region = slice_str(i == D || i == E ? "west" : "east");

	for (node_id i = 0; i < NODES; i++)
		start_node(c, i, &c->map);
	pass(c, USEC_PER_SEC);
	assert_int_equal(call(c, A, OP_PUT, key, "old", strong), KV_OK);
	pass(c, USEC_PER_SEC);
	return c;
}

static void cut_off(struct cluster *c, node_id i)
{
	drop(c, i, ANY, ANY, FOR_BOTH);
	drop(c, ANY, i, ANY, FOR_BOTH);
}

static void lose_west(struct cluster *c)
{
	crash(c, D);
	crash(c, E);
}

static void start(struct cluster *c, node_id first, node_id last)
{
	for (node_id i = first; i <= last; i++)
		start_node(c, i, &c->map);
	pass(c, 2 * USEC_PER_SEC);
}

static bool holds(const struct cluster *c, node_id i, const char *value)
{
	return slice_equal(on_disk(c, i, key).value, slice_str(value));
}

static bool reads_locally(struct cluster *c, node_id via, const char *value)
{
	assert_int_equal(call(c, via, OP_GET, key, NULL, EVENTUAL(.replies = REPLIES_LOCAL)), KV_OK);
	return slice_equal(buf_slice(&c->value), slice_str(value));
}

static void assert_says(const char *words)
{
	if (!strstr(world.message, words))
		fail_msg("'%s' lacks '%s'", world.message, words);
}

/** HOLDS_WITH_RULE is true, and false with the seeded bug. */
static void check_rule(enum mutant mutant, bool (*holds_with_rule)(void))
{
	assert_true(holds_with_rule());
	cluster_free(world.c);
	if (!mutant_switch(mutant))
		return;

	assert_false(holds_with_rule());
	cluster_free(world.c);
	assert_true(mutant_switch(MUTANT_NONE));
}

/* ---- rescued writes ---- */

/** A ballot stores the old value under a higher version on all replicas, and then A and B take a local write that is below it. */
static void hide_write(struct cluster *c)
{
	hlc_t early = clock_of(c, A);
	pass(c, 10 * USEC_PER_MSEC);
	struct msg_request renew = {.level = LEVEL_STRONG, .rid = {7, 1}, .t0 = clock_of(c, C)};
	assert_int_equal(call(c, C, OP_OUTCOME, key, NULL, renew), KV_OK);

	lose_west(c);
	crash(c, C);
	struct msg_request put = EVENTUAL(.acks = ACKS_LOCAL, .rid = {7, 2}, .t0 = early);
	assert_int_equal(call(c, A, OP_PUT, key, "new", put), KV_OK);
	for (node_id i = A; i <= B; i++)
		assert_true(!holds(c, i, "new") && stats_of(c, i).rescues_pending == 1);
}

/** Three of five would be a quorum, so the write must not be finished. */
static void hold_finishing(struct cluster *c) { drop(c, ANY, ANY, OP_PREPARE, FOR_REQUESTS); }

static void ask_scan(struct cluster *c, node_id via, uint16_t opcode)
{
	buf_clear(&c->listed);
	ask(c, via, opcode, "", NULL, EVENTUAL(.replies = REPLIES_LOCAL, .partition = world.partition));
}

static bool lists_new(const struct cluster *c) { return slice_equal(buf_slice(&c->listed), slice_str("k=new ")); }

static bool finds_rescued_write(void)
{
	struct cluster *c = begin();
	hide_write(c);
	hold_finishing(c);
	crash(c, B);
	crash(c, A);
	start(c, B, C);

	ask_scan(c, C, OP_SCAN);
	return lists_new(c) && reads_locally(c, C, "new");
}

static void local_gets_and_scans_find_a_rescued_write_without_the_other_region(void **state)
{
	check_rule(MUTANT_localversion, finds_rescued_write);
}

static void an_ordered_scan_finds_a_rescued_write_behind_a_deletion(void **state)
{
	struct cluster *c = begin();
	assert_int_equal(call(c, A, OP_DEL, key, NULL, strong), KV_OK);
	pass(c, STALL_US);
	hide_write(c);
	ask_scan(c, A, OP_RANGE);
	assert_true(lists_new(c));

	for (node_id i = A; i <= B; i++) {
		struct msg unlist = replica_msg(c, OP_UNLIST, key);
		unlist.replica.ballot = on_disk(c, i, key).org;
		tell(c, C, i, &unlist);
	}
	run(c);
	ask_scan(c, A, OP_RANGE);
	assert_true(lists_new(c));
	cluster_free(c);
}

static void a_scan_finds_a_write_that_was_finished_while_it_read_the_disk(void **state)
{
	const uint16_t opcodes[] = {OP_SCAN, OP_RANGE};
	for (uint32_t k = 0; k < ARRAY_SIZE(opcodes); k++) {
		struct cluster *c = begin();
		hide_write(c);
		hold_finishing(c);
		start(c, C, E);
		crash(c, C);
		pass(c, STALL_US);

		c->nodes[A].hold_reads = c->nodes[B].hold_reads = true;
		struct msg_request scan =
			EVENTUAL(.replies = REPLIES_LOCAL, .partition = world.partition, .deadline_ms = 20000);
		ask(c, A, opcodes[k], "", NULL, scan);
		struct disk_work *reads[2];
		for (node_id i = A; i <= B; i++) {
			reads[i] = disk_work_of(ilist_pop_front(&c->nodes[i].jobs));
			assert_true(reads[i] && reads[i]->kind == ACT_SCAN);
			c->nodes[i].hold_reads = false;
		}
		struct node_event done[] = {disk_work_finish(reads[A], c->nodes[A].store),
					    disk_work_finish(reads[B], c->nodes[B].store)};

		heal(c);
		for (uint32_t i = 0; i < 100 && stats_of(c, A).rescues_pending + stats_of(c, B).rescues_pending > 0;
		     i++)
			pass(c, TICK_US);
		assert_true(holds(c, A, "new") && holds(c, B, "new"));

		for (node_id i = A; i <= B; i++) {
			step(c, i, &done[i]);
			disk_work_free(reads[i]);
		}
		pass(c, USEC_PER_SEC);
		assert_true(lists_new(c));
		cluster_free(c);
	}
}

static void a_rescued_write_stays_until_the_own_record_has_it(void **state)
{
	struct cluster *c = begin();
	hide_write(c);
	cut_off(c, A);
	start(c, C, E);
	pass(c, STALL_US);

	/* B has finished it for a quorum, which A now finds. */
	heal(c);
	c->nodes[A].hold_writes = true;
	pass(c, 2 * USEC_PER_SEC);
	assert_true(holds(c, D, "new") && holds(c, A, "old"));
	assert_int_equal(stats_of(c, A).rescues_pending, 1);

	c->nodes[A].hold_writes = false;
	pass(c, STALL_US);
	assert_true(holds(c, A, "new"));
	assert_int_equal(stats_of(c, A).rescues_pending, 0);
	cluster_free(c);
}

/* ---- moves ---- */

static void begin_move_to(struct cluster *c, const node_id *next, uint32_t count)
{
	c->moves[0] = (struct map_move){.partition = world.partition,
					.old_count = SET_SIZE,
					.old_row = {A, B, C, D, E},
					.new_count = (uint8_t)count,
					.session = {{1}}};
	memcpy(c->moves[0].new_row, next, count * sizeof *next);
	c->map.moves = c->moves;
	c->map.move_count = 1;
	c->epochs[world.partition] = ++c->map.epoch;
	give_map_to_all(c);
}

static void replace_a(struct cluster *c) { begin_move_to(c, (node_id[]){NEW, B, C, D, E}, SET_SIZE); }

static bool is_done_within(struct cluster *c, node_id i, usec_t us)
{
	const struct partition *p = partition_at(c->nodes[i].core, world.partition);
	for (usec_t end_us = c->mono_us + us; c->mono_us < end_us && p->stage != MOVE_DONE;)
		pass(c, TICK_US);
	return p->stage == MOVE_DONE;
}

static void a_move_waits_for_the_rescued_write_of_a_witness(void **state)
{
	struct cluster *c = begin();
	hide_write(c);
	hold_finishing(c);
	start(c, C, E);
	replace_a(c);
	assert_false(is_done_within(c, NEW, STALL_US));

	heal(c);
	assert_true(is_done_within(c, NEW, MOVE_MAX_US));
	assert_true(holds(c, NEW, "new"));
	cluster_free(c);
}

static bool new_replica_gets_local_write(void)
{
	struct cluster *c = begin();
	lose_west(c);
	crash(c, C);
	assert_int_equal(call(c, A, OP_PUT, key, "new", EVENTUAL(.acks = ACKS_LOCAL)), KV_OK);
	cut_off(c, A);
	cut_off(c, B);
	start(c, C, E);
	replace_a(c);

	if (!is_done_within(c, NEW, STALL_US))
		heal(c);
	assert_true(is_done_within(c, NEW, MOVE_MAX_US));
	return holds(c, NEW, "new");
}

static void a_new_replica_waits_for_a_majority_of_its_region(void **state)
{
	check_rule(MUTANT_regionblind, new_replica_gets_local_write);
}

/** West would also go on serving local reads that miss later writes with acks=each. */
static void a_region_is_not_removed_before_the_others_have_its_local_writes(void **state)
{
	struct cluster *c = begin();
	for (node_id i = A; i <= C; i++)
		crash(c, i);
	assert_int_equal(call(c, D, OP_PUT, key, "new", EVENTUAL(.acks = ACKS_LOCAL)), KV_OK);
	cut_off(c, D);
	cut_off(c, E);
	start(c, A, C);

	cluster_map_widen(&c->map, world.rows);
	c->map.replicas = EAST_SIZE;
	c->map.region_count = 1;
	begin_move_to(c, (node_id[]){A, B, C}, EAST_SIZE);
	assert_false(is_done_within(c, A, STALL_US));

	heal(c);
	assert_true(is_done_within(c, A, MOVE_MAX_US));
	assert_true(holds(c, A, "new"));
	cluster_free(c);
}

/* ---- the request's region ---- */

static void a_request_is_forwarded_into_the_region_that_it_names(void **state)
{
	struct cluster *c = begin();
	drop(c, ANY, A, OP_PUSH, FOR_REQUESTS);
	drop(c, ANY, B, OP_PUSH, FOR_REQUESTS);
	drop(c, ANY, C, OP_PUSH, FOR_REQUESTS);
	assert_int_equal(call(c, A, OP_PUT, key, "new", EVENTUAL(.acks = ACKS_LOCAL, IN("west"))), KV_OK);
	assert_true(holds(c, D, "new") && holds(c, E, "new") && holds(c, A, "old"));

	const node_id entries[] = {A, NEW};
	for (uint32_t i = 0; i < ARRAY_SIZE(entries); i++) {
		struct msg_request get = EVENTUAL(.replies = REPLIES_LOCAL, IN("west"));
		assert_int_equal(call(c, entries[i], OP_GET, key, NULL, get), KV_OK);
		assert_slice_equal(buf_slice(&c->value), slice_str("new"));
		assert_true(reads_locally(c, entries[i], "old"));
	}
	cluster_free(c);
}

static void assert_fails_at_once(struct cluster *c, node_id via, uint16_t opcode, struct msg_request r)
{
	usec_t began_us = c->mono_us;
	r.partition = world.partition;
	assert_int_equal(call(c, via, opcode, opcode == OP_SCAN ? "" : key, opcode == OP_PUT ? "new" : NULL, r),
			 KV_UNAVAILABLE);
	assert_int_equal(c->mono_us, began_us);
	assert_false(c->result.in_doubt);
	assert_says("region west has no majority");
}

static void a_region_without_a_majority_fails_at_once_and_is_named(void **state)
{
	struct cluster *c = begin();
	for (node_id lost = E; lost >= D; lost--) {
		crash(c, lost);
		pass(c, STALL_US);
		for (node_id via = C; via < lost; via++) {
			assert_fails_at_once(c, via, OP_PUT, EVENTUAL(.acks = ACKS_LOCAL, IN("west")));
			assert_fails_at_once(c, via, OP_PUT, EVENTUAL(.acks = ACKS_EACH));
			assert_fails_at_once(c, via, OP_GET, EVENTUAL(.replies = REPLIES_LOCAL, IN("west")));
			assert_fails_at_once(c, via, OP_SCAN, EVENTUAL(.replies = REPLIES_LOCAL, IN("west")));
		}
	}

	assert_int_equal(call(c, A, OP_GET, key, NULL, EVENTUAL(.replies = REPLIES_LOCAL, IN("north"))),
			 KV_INVALID);
	assert_says("name one of: east west");
	cluster_free(c);
}

/* ---- a region that returns ---- */

static bool awaits_east(const struct cluster *c, node_id i) { return stats_of(c, i).peers[A].owes_region; }

static void put_in_east(struct cluster *c)
{
	assert_int_equal(call(c, A, OP_PUT, key, "new", EVENTUAL(.acks = ACKS_LOCAL)), KV_OK);
}

/** West has missed a write and is back, but E gets no hints yet. */
static struct cluster *with_returned_west(bool restarts)
{
	struct cluster *c = begin();
	cut_off(c, D);
	cut_off(c, E);
	pass(c, 3 * USEC_PER_SEC);
	put_in_east(c);
	pass(c, USEC_PER_SEC);
	assert_false(awaits_east(c, D));

	heal(c);
	drop(c, ANY, E, OP_HINT_OPEN, FOR_REQUESTS);
	if (restarts) {
		lose_west(c);
		start(c, D, E);
	} else {
		pass(c, 2 * USEC_PER_SEC);
	}
	return c;
}

static void a_region_catches_up_until_all_its_nodes_have_their_hints(void **state)
{
	for (int restarts = 0; restarts <= 1; restarts++) {
		struct cluster *c = with_returned_west(restarts);
		pass(c, 2 * USEC_PER_SEC);
		assert_true(holds(c, D, "new"));
		assert_true(awaits_east(c, D) && awaits_east(c, E));
		assert_false(stats_of(c, A).peers[D].owes_region);

		heal(c);
		pass(c, 4 * USEC_PER_SEC);
		assert_true(holds(c, E, "new"));
		assert_false(awaits_east(c, D) || awaits_east(c, E));
		cluster_free(c);
	}
}

/** E refuses a write now and then, so there is always a hint for it. */
static void steady_writes_do_not_keep_a_region_catching_up(void **state)
{
	enum { WRITES = 130, WRITES_TO_CATCH_UP = 100 };
	struct cluster *c = with_returned_west(/* restarts= */ true);
	heal(c);

	for (uint32_t i = 0; i < WRITES; i++) {
		c->nodes[E].wall_us = -10 * USEC_PER_SEC;
		put_in_east(c);
		c->nodes[E].wall_us = 0;
		assert_true(stats_of(c, A).hints_pending > 0);
		assert_true(i < WRITES_TO_CATCH_UP || !awaits_east(c, E));
		pass(c, 100 * USEC_PER_MSEC);
	}
	cluster_free(c);
}

static void a_region_that_cannot_reach_the_other_knows_the_direction_and_starts_alone(void **state)
{
	struct cluster *c = begin();
	for (node_id i = 0; i < NODES; i++) {
		if (i != D && i != E) {
			drop(c, D, i, ANY, FOR_BOTH);
			drop(c, E, i, ANY, FOR_BOTH);
		}
	}
	lose_west(c);
	start(c, D, E);
	pass(c, STALL_US);

	assert_true(stats_of(c, D).peers[A].one_way);
	assert_false(stats_of(c, A).peers[D].one_way);
	assert_false(stats_of(c, D).starting);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(local_gets_and_scans_find_a_rescued_write_without_the_other_region),
		cmocka_unit_test(an_ordered_scan_finds_a_rescued_write_behind_a_deletion),
		cmocka_unit_test(a_scan_finds_a_write_that_was_finished_while_it_read_the_disk),
		cmocka_unit_test(a_rescued_write_stays_until_the_own_record_has_it),
		cmocka_unit_test(a_move_waits_for_the_rescued_write_of_a_witness),
		cmocka_unit_test(a_new_replica_waits_for_a_majority_of_its_region),
		cmocka_unit_test(a_region_is_not_removed_before_the_others_have_its_local_writes),
		cmocka_unit_test(a_request_is_forwarded_into_the_region_that_it_names),
		cmocka_unit_test(a_region_without_a_majority_fails_at_once_and_is_named),
		cmocka_unit_test(a_region_catches_up_until_all_its_nodes_have_their_hints),
		cmocka_unit_test(steady_writes_do_not_keep_a_region_catching_up),
		cmocka_unit_test(a_region_that_cannot_reach_the_other_knows_the_direction_and_starts_alone),
	};
	return test_run("core_regions", tests);
}
