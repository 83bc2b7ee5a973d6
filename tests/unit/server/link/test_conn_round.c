/* SPDX-License-Identifier: Apache-2.0 */
/* A round of the loop reads all connections first and serves them then. The tests are the loop. */
#include "tests/support/test.h"

#include <sys/socket.h>
#include <unistd.h>

#include "proto/codec.h"
#include "server/link/conn.h"

enum { CLIENTS = CONN_ARRIVALS_MAX + 6, SEEN_MAX = 4096, GLANCES = 3, LARGE = 40 << 10 };

/** Requests are numbered by their ids, and their buckets say the same. */
static struct {
	struct loop loop;
	struct conn_set conns;
	struct budget budget;
	struct workspace_desk desk;
	struct server_stats stats;
	int fds[CLIENTS];
	struct conn *of[CLIENTS];
	uint64_t served[SEEN_MAX];
	size_t served_count;
	unsigned shown[SEEN_MAX]; /* how often, by number */
	size_t unshown;           /* served without that */
} t;

static void on_hello(void *owner, struct conn *c, const struct msg_hello *hello, struct msg *ret_reply)
{
	ret_reply->hello = *hello;
}

static size_t on_coming(void *owner, struct slice frames)
{
	struct msg_glance glances[GLANCES];
	size_t count, size = codec_glance_frames(frames, glances, GLANCES, &count);
	for (size_t i = 0; i < count; i++)
		t.shown[glances[i].bucket % SEEN_MAX]++;
	return size;
}

static void on_message(void *owner, struct conn *c, const struct frame_header *header, struct slice meta,
		       struct slice value, const struct msg *msg)
{
	KV_ASSERT(t.served_count < SEEN_MAX && msg->id < SEEN_MAX);
	t.served[t.served_count++] = msg->id;
	t.unshown += t.shown[msg->id] == 0;
	conn_request_began(c);
}

static const struct conn_events events = {.hello = on_hello, .coming = on_coming, .message = on_message};

static void add_put(struct buf *frames, uint32_t number, size_t value_size)
{
	static const uint8_t value[LARGE];
	const struct msg put = {
		.opcode = OP_PUT,
		.id = number,
		.request = {.key = slice_str("key"), .bucket = number, .value = slice_of(value, value_size)}};
	assert_int_equal(codec_encode(&put, frames), KV_OK);
}

static void arrive(size_t client, const uint8_t *bytes, size_t size)
{
	assert_int_equal(send(t.fds[client], bytes, size, 0), size);
	conn_read(t.of[client]);
}

static void arrive_puts(size_t client, uint32_t first, uint32_t count, size_t value_size)
{
	CLEANUP(buf_release) struct buf frames = BUF_INIT;
	for (uint32_t i = 0; i < count; i++)
		add_put(&frames, first + i, value_size);
	arrive(client, frames.data, frames.size);
}

static void assert_served_in_order(size_t count)
{
	assert_int_equal(t.served_count, count);
	for (size_t i = 0; i < count; i++)
		assert_int_equal(t.served[i], i + 1);
}

static int up(void **state)
{
	const struct msg hello = {.opcode = OP_HELLO,
				  .id = 1,
				  .hello = {.kind = HELLO_CLIENT,
					    .proto_min = PROTO_VERSION_MAX,
					    .proto_max = PROTO_VERSION_MAX,
					    .index = NODE_NONE}};
	CLEANUP(buf_release) struct buf frame = BUF_INIT;
	assert_int_equal(codec_encode(&hello, &frame), KV_OK);
	memset(&t, 0, sizeof t);
	budget_init(&t.budget, 64 << 20);
	workspace_desk_init(&t.desk, &t.budget, /* wake= */ NULL);
	assert_int_equal(loop_init(&t.loop, NULL), KV_OK);
	conn_set_init(&t.conns, &(struct conn_config){.loop = &t.loop,
						      .events = &events,
						      .desk = &t.desk,
						      .stats = &t.stats,
						      .inflight_max = SEEN_MAX,
						      .value_size_max = LARGE});
	for (size_t i = 0; i < CLIENTS; i++) {
		int pair[2];
		assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
		conn_accept(&t.conns, pair[0], HELLO_CLIENT);
		t.fds[i] = pair[1];
		t.of[i] = container_of(t.conns.all.head.prev, struct conn, all_link);
		arrive(i, frame.data, frame.size);
		conn_set_flush(&t.conns);
		assert_int_equal(t.of[i]->state, CONN_OPEN);
	}
	return 0;
}

static int down(void **state)
{
	for (size_t i = 0; i < CLIENTS; i++)
		close(t.fds[i]);
	conn_set_release(&t.conns);
	loop_release(&t.loop);
	return 0;
}

static void each_request_is_seen_coming_once_and_served_when_the_round_ends(void **state)
{
	arrive_puts(0, 1, 1, 10);
	arrive_puts(1, 2, 7, 10);
	arrive_puts(2, 9, 2, 10);
	assert_int_equal(t.served_count, 0);
	conn_set_flush(&t.conns);
	assert_served_in_order(10);
	assert_int_equal(t.unshown, 0);
	for (size_t number = 1; number <= 10; number++)
		assert_int_equal(t.shown[number], 1);
}

static void more_than_can_wait_is_served_meanwhile(void **state)
{
	static const size_t value_sizes[] = {10, LARGE}; /* too many reads, too many bytes */
	for (uint32_t round = 0; round < ARRAY_SIZE(value_sizes); round++) {
		for (uint32_t i = 0; i < CLIENTS; i++)
			arrive_puts(i, round * CLIENTS + i + 1, 1, value_sizes[round]);
		assert_true(t.served_count > round * CLIENTS);
		conn_set_flush(&t.conns);
		assert_served_in_order((round + 1) * CLIENTS);
	}
}

static void what_a_connection_sent_that_is_closed_meanwhile_is_passed_over(void **state)
{
	arrive_puts(0, 1, 1, 10);
	arrive_puts(1, 100, 3, 10);
	arrive_puts(2, 2, 1, 10);
	conn_close(t.of[1]);
	conn_set_flush(&t.conns);
	assert_served_in_order(2);
}

static void what_waits_behind_a_window_that_closes_is_kept(void **state)
{
	t.conns.config.inflight_max = 2;
	arrive_puts(0, 1, 2, 10);
	arrive_puts(0, 4, 2, 10);
	arrive_puts(1, 3, 1, 10);
	conn_set_flush(&t.conns);
	assert_served_in_order(3);
	conn_request_ended(t.of[0]);
	conn_request_ended(t.of[0]);
	conn_set_flush(&t.conns);
	conn_read(t.of[0]);
	conn_set_flush(&t.conns);
	assert_served_in_order(5);
}

static void a_refused_body_is_skipped_though_the_window_closes_meanwhile(void **state)
{
	CLEANUP(buf_release) struct buf frames = BUF_INIT;
	add_put(&frames, 100, LARGE);
	t.conns.config.inflight_max = 1;
	arrive(0, frames.data, LARGE / 4);
	conn_set_flush(&t.conns);
	conn_refuse_frame(t.of[0]);
	arrive(0, frames.data + LARGE / 4, frames.size - LARGE / 4);
	conn_request_began(t.of[0]);
	conn_set_flush(&t.conns);
	assert_int_equal(t.of[0]->state, CONN_OPEN);
	conn_request_ended(t.of[0]);
	arrive_puts(0, 1, 1, 10);
	conn_set_flush(&t.conns);
	assert_served_in_order(1);
}

static void nothing_is_read_behind_whole_frames_that_were_kept(void **state)
{
	t.conns.config.inflight_max = 1;
	arrive_puts(0, 1, 4, 10);
	conn_set_serve(&t.conns);
	t.conns.config.inflight_max = SEEN_MAX;
	conn_request_ended(t.of[0]);
	arrive_puts(0, 5, 1, 10);
	conn_set_flush(&t.conns);
	conn_read(t.of[0]);
	conn_set_flush(&t.conns);
	assert_served_in_order(5);
}

/** Two frames in three pieces, cut anywhere; the last two are read in one round, with another client's request between them. */
static void a_second_read_does_not_overtake_the_first(void **state)
{
	CLEANUP(buf_release) struct buf frames = BUF_INIT;
	add_put(&frames, 1, 10);
	add_put(&frames, 2, 10);
	for (size_t one = 1; one < frames.size; one++) {
		for (size_t two = one + 1; two < frames.size; two++) {
			t.served_count = t.of[0]->inflight = t.of[1]->inflight = 0;
			arrive(0, frames.data, one);
			conn_set_flush(&t.conns);
			arrive(0, frames.data + one, two - one);
			arrive_puts(1, 3, 1, 10);
			arrive(0, frames.data + two, frames.size - two);
			conn_set_flush(&t.conns);
			assert_int_equal(t.served_count, 3);
			assert_int_equal(t.served[2], 2);
		}
	}
}

#define round_test(fn) cmocka_unit_test_setup_teardown(fn, up, down)

int main(void)
{
	static const struct CMUnitTest tests[] = {
		round_test(each_request_is_seen_coming_once_and_served_when_the_round_ends),
		round_test(more_than_can_wait_is_served_meanwhile),
		round_test(what_a_connection_sent_that_is_closed_meanwhile_is_passed_over),
		round_test(what_waits_behind_a_window_that_closes_is_kept),
		round_test(a_refused_body_is_skipped_though_the_window_closes_meanwhile),
		round_test(nothing_is_read_behind_whole_frames_that_were_kept),
		round_test(a_second_read_does_not_overtake_the_first),
	};
	return test_run("conn_round", tests);
}
