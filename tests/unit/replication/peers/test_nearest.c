/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "base/feature.h"
#include "replication/core/core.h"
#include "replication/model/quorum.h"
#include "replication/node_core.h"
#include "replication/peers/detector.h"
#include "replication/peers/nearest.h"

enum { COUNT = 4, OWN = 0 };

/** One core of four nodes in two zones: 0 and 2 in the first. Partition 0 is on nodes 3, 2, 1. */
struct bed {
	struct node_core *core;
	struct actions out;
	node_id nodes[COUNT];
	struct row row;
};

static struct bed bed_make(void)
{
	struct bed b = {.nodes = {3, 2, 1, 0}};
	struct map_node nodes[COUNT];
	node_id rows[16 * 3];
	uint64_t epochs[16];
	for (node_id i = 0; i < COUNT; i++) {
		nodes[i] = (struct map_node){.index = i,
					     .uuid = {{(uint8_t)(i + 1)}},
					     .state = NODE_NORMAL,
					     .zone = slice_str(i % 2 ? "z1" : "z0"),
					     .peer_address = slice_str("h:1")};
	}
	for (uint32_t i = 0; i < 16 * 3; i++)
		rows[i] = (node_id)(3 - i % 3);
	for (uint32_t i = 0; i < 16; i++)
		epochs[i] = 1;
	struct map_desc map = {.cluster = {{9}},
			       .epoch = 1,
			       .partitions = 16,
			       .feature_level = LEVEL_ADOPTED,
			       .replicas = 3,
			       .node_count = COUNT,
			       .nodes = nodes,
			       .rows = rows,
			       .config_epochs = epochs,
			       .voter_count = 1};
	struct core_config config = {.seed = 1,
				     .features = (1u << LEVEL_ADOPTED) - 1,
				     .shard_count = 1,
				     .node = {{OWN + 1}},
				     .incarnation = 1,
				     .boot_nonce = 1,
				     .map = &map};
	actions_init(&b.out);
	b.core = node_core_new(&config);
	node_core_start(b.core, (struct moment){USEC_PER_SEC, 1700000000ull * USEC_PER_SEC}, &b.out);
	return b;
}

static void bed_release(struct bed *b)
{
	node_core_free(b->core);
	actions_release(&b->out);
}

static struct row row_of(struct bed *b, uint32_t count)
{
	uint32_t all = (1u << count) - 1;
	return (struct row){.count = count, .nodes = b->nodes, .old = all, .next = all};
}

static struct peer *peer(struct bed *b, node_id node) { return &b->core->detector->peers[node]; }

/** Node that is read from, of the first COUNT of 3, 2, 1, 0. */
static int reader(struct bed *b, uint32_t count)
{
	struct row row = row_of(b, count);
	int at = nearest_reader(b->core, &row, row.old);
	return at < 0 ? -1 : row.nodes[at];
}

static int coordinator(struct bed *b)
{
	struct row row = row_of(b, 3);
	int at = nearest_coordinator(b->core, &row, row.old);
	return at < 0 ? -1 : row.nodes[at];
}

static void the_own_copy_comes_first_then_the_zone_then_what_is_fast(void **state)
{
	struct bed b = bed_make();
	for (node_id i = 1; i < COUNT; i++)
		peer(&b, i)->round_trip_us = 100u * i;
	assert_int_equal(reader(&b, 4), 0);
	assert_int_equal(reader(&b, 3), 2);
	peer(&b, 2)->state = PEER_DOWN;
	assert_int_equal(reader(&b, 3), 1);
	peer(&b, 1)->read_us = 5000; /* what reads take counts more than what heartbeats do */
	assert_int_equal(reader(&b, 3), 3);
	peer(&b, 3)->queue_us = 10000;
	assert_int_equal(reader(&b, 3), 1);
	peer(&b, 1)->state = peer(&b, 3)->state = PEER_DOWN;
	assert_int_equal(reader(&b, 3), -1);
	bed_release(&b);
}

static void who_is_in_trouble_comes_last_this_node_too(void **state)
{
	struct bed b = bed_make();
	peer(&b, 2)->state = PEER_SUSPECT;
	assert_int_equal(reader(&b, 3), 3);
	peer(&b, 2)->state = PEER_UP;
	peer(&b, 2)->health = HEALTH_POOR;
	assert_int_equal(reader(&b, 3), 3);
	peer(&b, 2)->health = 0;
	peer(&b, 2)->disk.degraded = true;
	assert_int_equal(reader(&b, 3), 3);
	peer(&b, 3)->state = peer(&b, 1)->state = PEER_SUSPECT;
	assert_int_equal(reader(&b, 3), 3); /* degraded is last, and still better than nothing: */
	peer(&b, 3)->state = peer(&b, 1)->state = PEER_DOWN;
	assert_int_equal(reader(&b, 3), 2);
	b.core->disk.state.degraded = true;
	assert_int_equal(reader(&b, 4), 0); /* both are: the own copy is nearer */
	peer(&b, 2)->disk.degraded = false;
	assert_int_equal(reader(&b, 4), 2);
	bed_release(&b);
}

static void coordinators_are_taken_in_the_order_of_the_row(void **state)
{
	struct bed b = bed_make();
	assert_int_equal(coordinator(&b), 3);
	peer(&b, 3)->disk.degraded = true;
	assert_int_equal(coordinator(&b), 2);
	peer(&b, 2)->state = PEER_SUSPECT;
	assert_int_equal(coordinator(&b), 1);
	peer(&b, 1)->state = PEER_DOWN;
	assert_int_equal(coordinator(&b), 2);
	peer(&b, 2)->state = PEER_DOWN;
	assert_int_equal(coordinator(&b), 3);
	peer(&b, 3)->state = PEER_DOWN;
	assert_int_equal(coordinator(&b), -1);
	bed_release(&b);
}

static void members_outside_the_bits_are_not_taken(void **state)
{
	struct bed b = bed_make();
	struct row row = row_of(&b, 3);
	assert_int_equal(nearest_reader(b.core, &row, 0x5), 0); /* not node 2 at position 1 */
	assert_int_equal(nearest_coordinator(b.core, &row, 0x6), 1);
	assert_int_equal(nearest_reader(b.core, &row, 0), -1);
	bed_release(&b);
}

static void now_and_then_another_sound_one_is_tried(void **state)
{
	struct bed b = bed_make();
	struct row row = row_of(&b, 3);
	peer(&b, 3)->disk.degraded = true;
	uint32_t seen[3] = {0};
	for (uint32_t i = 0; i < 16000; i++) {
		int at = nearest_reader_explored(b.core, &row, row.old);
		assert_in_range(at, 0, 2);
		seen[at]++;
	}
	assert_int_equal(seen[0], 0); /* not the degraded one */
	assert_in_range(seen[2], 700, 1300);
	bed_release(&b);
}

static void the_nearest_majority_is_one_of_both_sets(void **state)
{
	struct bed b = bed_make();
	peer(&b, 3)->read_us = 300;
	peer(&b, 2)->read_us = 200; /* the own zone */
	peer(&b, 1)->read_us = 100;
	struct row row = row_of(&b, 3);
	assert_int_equal(nearest_majority(b.core, &row, 0x7), 0x6); /* nodes 2 and 1 */
	assert_int_equal(nearest_majority(b.core, &row, 0x5), 0x5);
	assert_int_equal(nearest_majority(b.core, &row, 0x1), 0x1); /* none: whoever is left */
	row = row_of(&b, 4);
	row.old = 0x7;
	row.next = 0xB; /* node 0 takes the place of node 1 */
	uint32_t bits = nearest_majority(b.core, &row, 0xF);
	assert_true(row_majority(&row, bits));
	assert_true(bits & 0x8);
	bed_release(&b);
}

static void take_read(struct bed *b, node_id node, usec_t took_us)
{
	detector_request_answered(b->core, node, /* read= */ true, took_us);
}

static void patience_grows_with_how_much_reads_differ(void **state)
{
	struct bed b = bed_make();
	struct row row = row_of(&b, 3);
	assert_int_equal(nearest_patience_us(b.core, &row, 0x7, 0), READ_HEDGE_MIN_US);
	for (int i = 0; i < 100; i++)
		take_read(&b, 3, 50000);
	assert_in_range(nearest_patience_us(b.core, &row, 0x1, 0), 50000, 51000);
	assert_int_equal(nearest_patience_us(b.core, &row, 0x6, 0), READ_HEDGE_MIN_US);
	for (int i = 0; i < 100; i++)
		take_read(&b, 3, i % 2 ? 40000 : 60000);
	assert_in_range(nearest_patience_us(b.core, &row, 0x1, 0), 80000, 100000);
	/* Nobody waits longer for a slow one than a spared one takes. */
	assert_in_range(nearest_patience_us(b.core, &row, 0x1, 0x6), 80000, 100000); /* not known */
	for (int i = 0; i < 100; i++)
		take_read(&b, 2, 5000);
	assert_in_range(nearest_patience_us(b.core, &row, 0x1, 0x6), 5000, 6000);
	bed_release(&b);
}

static void who_refuses_is_asked_after_others_for_a_while(void **state)
{
	struct bed b = bed_make();
	peer(&b, 2)->read_us = 100;
	assert_int_equal(reader(&b, 3), 2);
	detector_request_refused(b.core, 2);
	assert_int_equal(reader(&b, 3), 3);
	assert_int_equal(peer(&b, 2)->read_us, 100); /* and nothing was learned of its reads */
	b.core->now.mono_us += READ_REFUSED_US;
	assert_int_equal(reader(&b, 3), 2);
	bed_release(&b);
}

static void a_read_that_nobody_waits_for_any_more_took_that_long_at_least(void **state)
{
	struct bed b = bed_make();
	take_read(&b, 2, 1000);
	detector_read_abandoned(b.core, 2, 500);
	assert_int_equal(peer(&b, 2)->read_us, 1000);
	detector_read_abandoned(b.core, 2, 9000);
	assert_int_equal(peer(&b, 2)->read_us, 2000);
	bed_release(&b);
}

static void measure(struct bed *b, node_id node, usec_t round_trip_us, uint32_t times)
{
	while (times-- > 0)
		distance_measured(&peer(b, node)->distance, ++b->core->detector->seq, round_trip_us);
	distance_survey(b->core);
}

static int writer(struct bed *b)
{
	struct row row = row_of(b, 3);
	return row.nodes[nearest_writer(b->core, &row, row.old)];
}

static void load_is_not_distance_but_a_lasting_delay_is(void **state)
{
	struct bed b = bed_make();
	measure(&b, 3, 300 * USEC_PER_MSEC, DISTANCE_SAMPLES - 1);
	assert_int_equal(distance_span_us(b.core), 0);
	measure(&b, 3, FAR_US - 1, 1);
	measure(&b, 3, 80 * USEC_PER_MSEC, DISTANCE_WINDOW);
	assert_int_equal(distance_span_us(b.core), 0);
	assert_int_equal(writer(&b), 3);
	measure(&b, 3, 80 * USEC_PER_MSEC, DISTANCE_WINDOW);
	assert_int_equal(distance_span_us(b.core), 80 * USEC_PER_MSEC);
	assert_int_equal(writer(&b), 2);
	bed_release(&b);
}

static void early_heartbeats_of_a_busy_peer_make_no_distance(void **state)
{
	struct bed b = bed_make();
	measure(&b, 3, 100, DISTANCE_SAMPLES);

	struct msg response = {.opcode = OP_HEARTBEAT};
	response.heartbeat.seq = b.core->detector->seq;
	for (uint32_t i = 0; i < 3 * DISTANCE_WINDOW; i++) {
		response.heartbeat.sent_us = b.core->now.mono_us;
		b.core->now.mono_us += 2 * FAR_US;
		assert_true(detector_answer(b.core, 3, &response));
	}

	assert_int_equal(distance_us(b.core, 3), 0);
	bed_release(&b);
}

static void rivals_meet_nearest_to_a_quorum_once_all_replicas_report_it(void **state)
{
	struct bed b = bed_make();
	peer(&b, 3)->distance.quorum_us = 70 * USEC_PER_MSEC;
	peer(&b, 2)->distance.quorum_us = 25 * USEC_PER_MSEC;
	assert_int_equal(coordinator(&b), 3);
	peer(&b, 1)->distance.quorum_us = 20 * USEC_PER_MSEC;
	assert_int_equal(coordinator(&b), 2);
	peer(&b, 2)->state = PEER_SUSPECT;
	assert_int_equal(coordinator(&b), 1);
	bed_release(&b);
}

static void only_a_distant_peer_becomes_overdue_and_a_response_ends_that(void **state)
{
	struct bed b = bed_make();
	measure(&b, 3, 50 * USEC_PER_MSEC, DISTANCE_SAMPLES);
	measure(&b, 2, 100, DISTANCE_SAMPLES);
	standing_asked(b.core, 3, /* size= */ 0);
	standing_asked(b.core, 2, /* size= */ 0);
	b.core->now.mono_us += OVERDUE_US;
	assert_false(standing_of(b.core, 3) == STANDING_CUT_OFF);
	b.core->now.mono_us += 2 * OVERDUE_US;
	assert_true(standing_of(b.core, 3) == STANDING_CUT_OFF);
	assert_false(standing_of(b.core, 2) == STANDING_CUT_OFF);
	assert_int_equal(coordinator(&b), 2);
	standing_answered(b.core, 3);
	assert_false(standing_of(b.core, 3) == STANDING_CUT_OFF);
	standing_asked(b.core, 3, TXN_BYTES_PER_SEC);
	b.core->now.mono_us += USEC_PER_SEC;
	assert_false(standing_of(b.core, 3) == STANDING_CUT_OFF);
	b.core->now.mono_us += 3 * OVERDUE_US;
	assert_true(standing_of(b.core, 3) == STANDING_CUT_OFF);
	bed_release(&b);
}

static void slow_first_heartbeats_that_differ_make_no_peer_overdue(void **state)
{
	struct bed b = bed_make();
	for (uint32_t i = 1; i <= DISTANCE_SAMPLES; i++)
		measure(&b, 3, 40 * USEC_PER_MSEC * i, 1);
	standing_asked(b.core, 3, /* size= */ 0);
	b.core->now.mono_us += USEC_PER_SEC;
	assert_false(standing_of(b.core, 3) == STANDING_CUT_OFF);
	measure(&b, 3, 90 * USEC_PER_MSEC, DISTANCE_WINDOW / 2);
	assert_true(standing_of(b.core, 3) == STANDING_CUT_OFF);
	bed_release(&b);
}

/** Node 3 owes a response and is silent. Returns after how many milliseconds it has reached STANDING. */
static usec_t ms_until(enum peer_standing standing, bool others_answer, uint32_t op_count)
{
	struct bed b = bed_make();
	for (node_id node = 1; node < COUNT; node++)
		measure(&b, node, 100, DISTANCE_SAMPLES);
	b.core->out = &b.out;
	b.core->op_count = op_count;

	usec_t start_us = b.core->now.mono_us;
	standing_asked(b.core, 3, /* size= */ 0);
	while (standing_of(b.core, 3) < standing && b.core->now.mono_us < start_us + USEC_PER_SEC) {
		b.core->now.mono_us += OVERDUE_CHECK_US;
		standing_tick(b.core, b.core->config.tick_us);
		for (node_id node = 1; node < 3 && others_answer; node++)
			standing_answered(b.core, node);
	}

	usec_t took_us = b.core->now.mono_us - start_us;
	b.core->out = NULL;
	b.core->op_count = 0;
	bed_release(&b);
	return took_us / USEC_PER_MSEC;
}

static void a_silent_peer_is_judged_against_the_others_and_the_load(void **state)
{
	assert_int_equal(ms_until(STANDING_STALLED, /* others_answer= */ true, /* op_count= */ 0), 30);
	assert_int_equal(ms_until(STANDING_STALLED, /* others_answer= */ true, /* op_count= */ 400), 130);
	assert_int_equal(ms_until(STANDING_STALLED, /* others_answer= */ false, /* op_count= */ 0), 250);
	assert_int_equal(ms_until(STANDING_HUNG, /* others_answer= */ true, /* op_count= */ 0), 250);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_own_copy_comes_first_then_the_zone_then_what_is_fast),
		cmocka_unit_test(who_is_in_trouble_comes_last_this_node_too),
		cmocka_unit_test(coordinators_are_taken_in_the_order_of_the_row),
		cmocka_unit_test(members_outside_the_bits_are_not_taken),
		cmocka_unit_test(the_nearest_majority_is_one_of_both_sets),
		cmocka_unit_test(patience_grows_with_how_much_reads_differ),
		cmocka_unit_test(who_refuses_is_asked_after_others_for_a_while),
		cmocka_unit_test(a_read_that_nobody_waits_for_any_more_took_that_long_at_least),
		cmocka_unit_test(now_and_then_another_sound_one_is_tried),
		cmocka_unit_test(a_silent_peer_is_judged_against_the_others_and_the_load),
		cmocka_unit_test(load_is_not_distance_but_a_lasting_delay_is),
		cmocka_unit_test(early_heartbeats_of_a_busy_peer_make_no_distance),
		cmocka_unit_test(rivals_meet_nearest_to_a_quorum_once_all_replicas_report_it),
		cmocka_unit_test(slow_first_heartbeats_that_differ_make_no_peer_overdue),
		cmocka_unit_test(only_a_distant_peer_becomes_overdue_and_a_response_ends_that),
	};
	return test_run("nearest", tests);
}
