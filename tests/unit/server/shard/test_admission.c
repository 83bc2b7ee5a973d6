/* SPDX-License-Identifier: Apache-2.0 */
/* Admission control on a simulated clock, in front of a model server: one queue, a service time and a network delay. */
#include "tests/support/test.h"

#include "proto/request_facts.h"
#include "server/shard/admission.h"
#include "server/shard/intake.h"

#define MS USEC_PER_MSEC

enum { COUNT_MAX = 4096, TICKETS = 64, SMALL = 100, LARGE = 64 << 10 };

static struct admission a;
static usec_t now_us;
static struct admission_ticket tickets[TICKETS];

/* The model server. Requests end in the order in which they entered. */
static struct {
	struct admission_pass pass;
	usec_t end_us;
} running[COUNT_MAX];
static uint64_t entered, ended;
static usec_t free_us;

struct load {
	enum admission_class class;
	size_t size, reply_size;
	usec_t service_us, network_us;
};

struct outcome {
	uint64_t served;
	usec_t slowest_us;
};

static int set_up(void **state)
{
	admission_init(&a, COUNT_MAX);
	now_us = USEC_PER_SEC;
	entered = ended = free_us = 0;
	memset(tickets, 0, sizeof tickets);
	return 0;
}

static int tear_down(void **state)
{
	for (int i = 0; i < TICKETS; i++)
		admission_cancel(&a, &tickets[i]);
	admission_release(&a);
	return 0;
}

/** Offers more than can be served for SECONDS, and returns what happened in the last one. */
static struct outcome flood(struct load load, int seconds)
{
	struct outcome last = {0};
	for (int ms = 0; ms < seconds * 1000; ms++, now_us += MS) {
		if (ms % 1000 == 0)
			last = (struct outcome){0};
		admission_round(&a);
		for (; ended < entered && running[ended % COUNT_MAX].end_us <= now_us; ended++) {
			const struct admission_pass *pass = &running[ended % COUNT_MAX].pass;
			last.served++;
			last.slowest_us = MAX(last.slowest_us, now_us - pass->entered_us);
			admission_leave(&a, pass, /* served= */ true, load.reply_size, now_us);
		}
		for (; admission_is_open(&a, load.class); entered++) {
			free_us = MAX(free_us, now_us) + load.service_us;
			running[entered % COUNT_MAX].pass =
				admission_enter(&a, load.class, load.size, /* key_count= */ 1, now_us);
			running[entered % COUNT_MAX].end_us = free_us + load.network_us;
		}
	}
	return last;
}

static void assert_busy_and_quick(struct load load, int seconds, usec_t slowest_us)
{
	struct outcome last = flood(load, seconds);
	assert_true(last.served >= USEC_PER_SEC / load.service_us * 95 / 100);
	assert_in_range(last.slowest_us, 1, slowest_us);
}

static void small_requests_keep_the_server_busy_with_a_short_queue(void **state)
{
	assert_busy_and_quick((struct load){ADMISSION_WRITE, SMALL, 0, 100, 2 * MS}, 3, 80 * MS);
}

static void a_slow_node_that_starts_into_a_flood_finishes_its_first_requests_in_time(void **state)
{
	assert_busy_and_quick((struct load){ADMISSION_WRITE, SMALL, 0, 700, 2 * MS}, 1, 300 * MS);
}

static void large_requests_are_limited_by_their_bytes(void **state)
{
	assert_busy_and_quick((struct load){ADMISSION_WRITE, SMALL, 0, 20, 2 * MS}, 2, 80 * MS);
	assert_busy_and_quick((struct load){ADMISSION_WRITE, LARGE, 0, 3 * MS, 2 * MS}, 3, 100 * MS);
}

static void reads_are_limited_by_the_bytes_of_their_replies(void **state)
{
	assert_busy_and_quick((struct load){ADMISSION_READ, 20, LARGE, 2 * MS, 0}, 8, 100 * MS);
}

static void a_long_path_is_not_taken_for_a_queue(void **state)
{
	assert_busy_and_quick((struct load){ADMISSION_WRITE, SMALL, 0, 100, 120 * MS}, 4, 300 * MS);
}

static void a_path_that_becomes_longer_is_learned(void **state)
{
	flood((struct load){ADMISSION_WRITE, SMALL, 0, 100, MS}, 2);
	assert_busy_and_quick((struct load){ADMISSION_WRITE, SMALL, 0, 100, 120 * MS}, 8, 300 * MS);
}

static void the_window_recovers_from_a_slow_disk_within_seconds(void **state)
{
	flood((struct load){ADMISSION_WRITE, SMALL, 0, 100, 20 * MS}, 1);
	flood((struct load){ADMISSION_WRITE, SMALL, 0, 2 * MS, 20 * MS}, 10);
	assert_true(a.windows[ADMISSION_WRITE].limit < 2 * ADMISSION_WINDOW_MIN);
	assert_busy_and_quick((struct load){ADMISSION_WRITE, SMALL, 0, 50, 20 * MS}, 3, 120 * MS);
}

static void some_slow_requests_do_not_shrink_the_window(void **state)
{
	for (int i = 0; i < 100; i++, now_us += 10 * MS) {
		struct admission_pass slow =
			admission_enter(&a, ADMISSION_WRITE, SMALL, /* key_count= */ 1, now_us - 60 * MS);
		struct admission_pass quick =
			admission_enter(&a, ADMISSION_WRITE, SMALL, /* key_count= */ 1, now_us - MS);
		admission_leave(&a, &quick, /* served= */ true, 0, now_us);
		admission_leave(&a, &slow, /* served= */ i % 2, 0, now_us);
	}
	assert_in_range(a.windows[ADMISSION_WRITE].limit, ADMISSION_WINDOW_IDLE, 2 * ADMISSION_WINDOW_IDLE);
}

static void time_outs_shrink_the_window_despite_quick_errors(void **state)
{
	a.windows[ADMISSION_WRITE].limit = ADMISSION_WINDOW_IDLE;
	for (int i = 0; i < 20; i++) {
		struct admission_pass slow =
			admission_enter(&a, ADMISSION_WRITE, SMALL, /* key_count= */ 1, now_us);
		now_us += USEC_PER_SEC;
		struct admission_pass invalid =
			admission_enter(&a, ADMISSION_WRITE, SMALL, /* key_count= */ 1, now_us);
		admission_leave(&a, &invalid, /* served= */ false, 0, now_us);
		admission_leave(&a, &slow, /* served= */ false, 0, now_us);
		now_us += 50 * MS;
	}
	assert_int_equal(a.windows[ADMISSION_WRITE].limit, ADMISSION_WINDOW_MIN);
}

static void stalled_writes_do_not_hold_up_reads(void **state)
{
	for (unsigned i = 0; i < ADMISSION_COUNT_MIN; i++)
		(void)admission_enter(&a, ADMISSION_WRITE, 16 << 20, /* key_count= */ 1, now_us);
	assert_false(admission_has_room(&a, ADMISSION_WRITE));
	assert_true(admission_is_open(&a, ADMISSION_READ));
}

/* ---- The queues ---- */

static void queue(int index, enum admission_lane lane, usec_t stale_us)
{
	tickets[index] = (struct admission_ticket){
		.class = ADMISSION_WRITE, .lane = lane, .size = LARGE, .arrived_us = now_us, .stale_us = stale_us};
	admission_wait(&a, &tickets[index]);
}

/** The index of the next ticket, whose request is over at once. */
static long next(void)
{
	struct admission_ticket *ticket = admission_next(&a, now_us);
	assert_non_null(ticket);
	struct admission_pass pass = admission_enter(&a, ticket->class, ticket->size, /* key_count= */ 1, now_us);
	admission_leave(&a, &pass, /* served= */ false, 0, now_us);
	return ticket - tickets;
}

static void a_standing_queue_is_served_newest_first_until_it_is_short(void **state)
{
	a.windows[ADMISSION_WRITE].burst = 3 * LARGE + LARGE / 2;
	for (int i = 0; i < 8; i++)
		queue(i, ADMISSION_PIPELINED, now_us + 500 * MS);
	assert_false(admission_is_open(&a, ADMISSION_WRITE));
	assert_int_equal(next(), 0);
	now_us += 500 * MS;
	static const long order[] = {7, 6, 5, 4, 1, 2, 3};
	for (size_t i = 0; i < ARRAY_SIZE(order); i++)
		assert_int_equal(next(), order[i]);
	assert_null(admission_next(&a, now_us));
	assert_true(admission_is_open(&a, ADMISSION_WRITE));
}

static void followers_are_named_in_the_order_of_service(void **state)
{
	for (int i = 0; i < 4; i++)
		queue(i, ADMISSION_PIPELINED, now_us + 500 * MS);
	assert_ptr_equal(admission_follower(&a, &tickets[next()]), &tickets[1]);
	assert_ptr_equal(admission_follower(&a, &tickets[1]), &tickets[2]);
	assert_null(admission_follower(&a, &tickets[3]));
	now_us += 500 * MS;
	assert_ptr_equal(admission_follower(&a, &tickets[next()]), &tickets[2]);
	assert_ptr_equal(admission_follower(&a, &tickets[2]), &tickets[1]);
	assert_int_equal(next(), 2);
	assert_null(admission_follower(&a, &tickets[next()]));
}

static void streams_keep_their_order(void **state)
{
	for (int i = 0; i < 8; i++)
		queue(i, ADMISSION_STREAM, USEC_NEVER);
	now_us += 60 * USEC_PER_SEC;
	assert_null(admission_expired(&a, now_us));
	for (int i = 0; i < 8; i++)
		assert_int_equal(next(), i);
}

static void chained_writes_keep_their_order_in_a_standing_queue(void **state)
{
	for (int i = 0; i < TICKETS; i++)
		queue(i, ADMISSION_CHAINED, now_us);
	for (int i = 0; i < TICKETS; i++)
		assert_int_equal(next(), i);
}

static void a_light_client_waits_one_turn_at_most(void **state)
{
	for (int i = 1; i < TICKETS; i++)
		queue(i, ADMISSION_PIPELINED, USEC_NEVER);
	assert_int_equal(next(), 1);
	queue(0, ADMISSION_LIGHT, USEC_NEVER);
	for (unsigned before = 0; next() != 0; before++)
		assert_true(before < ADMISSION_TURN);
}

static void late_requests_yield_to_fresh_ones_in_a_standing_queue(void **state)
{
	queue(0, ADMISSION_LATE, USEC_NEVER);
	for (int i = 1; i < TICKETS; i++)
		queue(i, ADMISSION_PIPELINED, now_us);
	for (int i = TICKETS - 1; i >= 0; i--)
		assert_int_equal(next(), i);
}

static void retries_in_doubt_start_in_order_beside_a_standing_queue(void **state)
{
	const struct msg retry = {.opcode = OP_PUT, .request = {.level = LEVEL_STRONG, .t0 = 1, .attempt = 1}};
	enum admission_lane lane = intake_lane_of(&retry, /* is_alone= */ false, hlc_from_ms(2 * DIRECT_WINDOW_MS));
	for (int i = 0; i < TICKETS; i++)
		queue(i, i < TICKETS / 2 ? lane : ADMISSION_PIPELINED, now_us);

	int retries = 0;
	for (unsigned i = 0; i < 2 * ADMISSION_TURN; i++) {
		long started = next();
		if (started < TICKETS / 2)
			assert_int_equal(started, retries++);
	}
	assert_int_equal(retries, ADMISSION_TURN);
}

static uint32_t reported_backlog_ms(void)
{
	struct admission_pass pass = admission_enter(&a, ADMISSION_WRITE, SMALL, /* key_count= */ 1, now_us);
	admission_leave(&a, &pass, /* served= */ false, 0, now_us);
	return pass.backlog_ms;
}

static void a_long_wait_of_native_requests_is_reported(void **state)
{
	queue(0, ADMISSION_STREAM, USEC_NEVER);
	now_us += USEC_PER_SEC;
	queue(1, ADMISSION_PIPELINED, USEC_NEVER);
	now_us += ADMISSION_WARN_US - 1;
	assert_int_equal(reported_backlog_ms(), 0);
	now_us += 1;
	assert_int_equal(reported_backlog_ms(), ADMISSION_WARN_US / MS);
}

static void tickets_expire_by_their_own_deadlines(void **state)
{
	for (unsigned i = 0; i < ADMISSION_COUNT_MIN; i++)
		(void)admission_enter(&a, ADMISSION_WRITE, 16 << 20, /* key_count= */ 1, now_us);
	assert_true(admission_due_us(&a) == USEC_NEVER);
	for (int i = 0; i < 3; i++) {
		queue(i, ADMISSION_PIPELINED, USEC_NEVER);
		admission_expire_at(&a, &tickets[i], now_us + (usec_t)(3 - i) * MS);
	}
	admission_cancel(&a, &tickets[1]);
	assert_null(admission_next(&a, now_us));
	assert_null(admission_expired(&a, now_us));
	assert_int_equal(admission_due_us(&a), now_us + MS);
	assert_ptr_equal(admission_expired(&a, now_us + 2 * MS), &tickets[2]);
	assert_null(admission_expired(&a, now_us + 2 * MS));
	assert_ptr_equal(admission_expired(&a, now_us + 3 * MS), &tickets[0]);
	assert_int_equal(a.windows[ADMISSION_WRITE].waiting, 0);
}

static void a_round_of_the_loop_is_bounded(void **state)
{
	unsigned count = 0;
	for (; admission_is_open(&a, ADMISSION_WRITE); count++) {
		assert_true(count < ADMISSION_ROUND_MAX);
		struct admission_pass pass =
			admission_enter(&a, ADMISSION_WRITE, SMALL, /* key_count= */ 1, now_us);
		admission_leave(&a, &pass, /* served= */ true, 0, now_us);
	}
	queue(0, ADMISSION_LIGHT, USEC_NEVER);
	assert_null(admission_next(&a, now_us));
	admission_round(&a);
	assert_int_equal(admission_due_us(&a), 0);
	assert_int_equal(next(), 0);
}

static void wide_requests_count_by_their_keys_and_leave_room_for_small_ones(void **state)
{
	unsigned count = 0;
	for (; admission_is_open(&a, ADMISSION_WIDE_WRITE); count++)
		(void)admission_enter(&a, ADMISSION_WIDE_WRITE, SMALL, /* key_count= */ 1000, now_us);

	assert_int_equal(count, ADMISSION_WIDE_COUNT_MIN);
	assert_true(admission_is_open(&a, ADMISSION_WRITE));
}

static void streams_go_newest_first_while_clients_give_up_and_the_oldest_still_gets_turns(void **state)
{
	for (int i = 0; i < TICKETS; i++)
		queue(i, ADMISSION_STREAM, USEC_NEVER);
	now_us += USEC_PER_SEC;
	admission_desert(&a, &tickets[0], now_us);

	for (unsigned i = 1; i < ADMISSION_TURN; i++)
		assert_int_equal(next(), TICKETS - i);
	assert_int_equal(next(), 1);

	now_us += ADMISSION_MEMORY_US;
	assert_int_equal(next(), 2);
}

static void a_request_with_little_time_is_too_late_only_while_others_queue(void **state)
{
	flood((struct load){ADMISSION_WRITE, SMALL, 0, 100, 2 * MS}, 2);
	assert_false(admission_is_too_late(&a, ADMISSION_WRITE, /* key_count= */ 1, 50 * MS, now_us));

	queue(0, ADMISSION_PIPELINED, USEC_NEVER);
	now_us += ADMISSION_WARN_US;
	admission_leave(&a, &running[ended++ % COUNT_MAX].pass, /* served= */ true, 0, now_us);
	while (!admission_has_room(&a, ADMISSION_WRITE))
		admission_leave(&a, &running[ended++ % COUNT_MAX].pass, /* served= */ true, 0, now_us);
	assert_true(reported_backlog_ms() > 0);

	assert_true(admission_is_too_late(&a, ADMISSION_WRITE, /* key_count= */ 1, 50 * MS, now_us));
	assert_false(admission_is_too_late(&a, ADMISSION_WRITE, /* key_count= */ 1, USEC_PER_SEC, now_us));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static void one_huge_request_leaves_room_for_small_ones(void **state)
{
	enum { HUGE_SIZE = 8 << 20, SMALL_COUNT = 50 };
	running[0].pass = admission_enter(&a, ADMISSION_WRITE, HUGE_SIZE, /* key_count= */ 1, now_us);
	for (int i = 1; i <= SMALL_COUNT; i++) {
		admission_round(&a);
		assert_true(admission_is_open(&a, ADMISSION_WRITE));
		running[i].pass = admission_enter(&a, ADMISSION_WRITE, SMALL, /* key_count= */ 1, now_us);
	}

	running[SMALL_COUNT + 1].pass = admission_enter(&a, ADMISSION_WRITE, HUGE_SIZE, /* key_count= */ 1, now_us);
	admission_round(&a);
	assert_false(admission_is_open(&a, ADMISSION_WRITE));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(small_requests_keep_the_server_busy_with_a_short_queue),
		TEST(a_slow_node_that_starts_into_a_flood_finishes_its_first_requests_in_time),
		TEST(large_requests_are_limited_by_their_bytes),
		TEST(reads_are_limited_by_the_bytes_of_their_replies),
		TEST(a_long_path_is_not_taken_for_a_queue),
		TEST(a_path_that_becomes_longer_is_learned),
		TEST(the_window_recovers_from_a_slow_disk_within_seconds),
		TEST(some_slow_requests_do_not_shrink_the_window),
		TEST(time_outs_shrink_the_window_despite_quick_errors),
		TEST(stalled_writes_do_not_hold_up_reads),
		TEST(a_standing_queue_is_served_newest_first_until_it_is_short),
		TEST(followers_are_named_in_the_order_of_service),
		TEST(streams_keep_their_order),
		TEST(chained_writes_keep_their_order_in_a_standing_queue),
		TEST(a_light_client_waits_one_turn_at_most),
		TEST(late_requests_yield_to_fresh_ones_in_a_standing_queue),
		TEST(retries_in_doubt_start_in_order_beside_a_standing_queue),
		TEST(a_long_wait_of_native_requests_is_reported),
		TEST(tickets_expire_by_their_own_deadlines),
		TEST(one_huge_request_leaves_room_for_small_ones),
		TEST(a_round_of_the_loop_is_bounded),
		TEST(wide_requests_count_by_their_keys_and_leave_room_for_small_ones),
		TEST(streams_go_newest_first_while_clients_give_up_and_the_oldest_still_gets_turns),
		TEST(a_request_with_little_time_is_too_late_only_while_others_queue),
	};
	return test_run("admission", tests);
}
