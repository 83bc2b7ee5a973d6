/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/hash.h"
#include "server/link/conn.h"
#include "tests/support/wire.h"

enum { INFLIGHT = 4, VALUE_MAX = 2 << 20, OUTPUT_MAX = 4 << 20, PENDING_MAX = 4096 };

/**
 * A set of connections on a thread of its own, with an owner that answers by itself: GET at once with as many bytes as
 * the key says, PUT not before somebody sends DEL, CAS with more than the connection may hold.
 */
struct host {
	struct loop loop;
	struct conn_set conns;
	struct budget budget;
	struct workspace_desk desk;
	struct server_stats stats;
	pthread_t thread;
	uint8_t *filler;
	uint64_t pending_ids[PENDING_MAX]; /* of PUTs */
	size_t pending_count;
	_Atomic uint64_t seen;      /* requests that reached the owner */
	_Atomic uint64_t value_sum; /* hash of the last PUT's value */
};

static struct host *host;
static struct wire client;

static void on_hello(void *owner, struct conn *c, const struct msg_hello *hello, struct msg *ret_reply)
{
	ret_reply->hello.kind = HELLO_PEER;
	ret_reply->hello.proto_min = ret_reply->hello.proto_max = PROTO_VERSION_MAX;
	ret_reply->hello.index = NODE_NONE;
	if (hello->kind != HELLO_CLIENT)
		ret_reply->hello.status = KV_DENIED;
}

static void answer(struct conn *c, uint16_t opcode, uint64_t id, size_t size)
{
	const struct msg reply = {
		.opcode = opcode, .reply = true, .id = id, .result = {.value = slice_of(host->filler, size)}};
	conn_send(c, &reply);
}

/** The number that KEY is; no more of the frame than that, which may go on with a digit. */
static size_t size_asked(struct slice key)
{
	char digits[24];
	snprintf(digits, sizeof digits, "%.*s", (int)key.size, (const char *)key.data);
	return (size_t)strtoul(digits, NULL, 10);
}

static void on_message(void *owner, struct conn *c, const struct frame_header *header, struct slice meta,
		       struct slice value, const struct msg *msg)
{
	host->seen++;
	switch (msg->opcode) {
	case OP_GET:
		answer(c, OP_GET, msg->id, size_asked(msg->request.key));
		return;
	case OP_PUT:
		host->value_sum = hash64(msg->request.value);
		host->pending_ids[host->pending_count++] = msg->id;
		conn_request_began(c);
		return;
	case OP_CAS:
		for (int i = 0; i < 16 && c->state != CONN_DEAD; i++)
			answer(c, OP_CAS, msg->id, 1 << 20);
		return;
	default:
		answer(c, msg->opcode, msg->id, 0);
	}
}

static const struct conn_events events = {.hello = on_hello, .message = on_message};

static void after_round(void *data)
{
	workspace_serve(&host->desk);
	conn_set_read_in_turn(&host->conns);
	conn_set_flush(&host->conns);
	workspace_hand_out(&host->budget);
}

static void wake_host(struct workspace_desk *desk) { loop_wake(&host->loop); }

static void *host_main(void *data)
{
	loop_run(&host->loop);
	return NULL;
}

/** Runs FN on the host's thread and waits for it. */
struct call {
	struct loop_item item;
	void (*fn)(void);
	sem_t done;
};

static void run_call(struct loop_item *item, bool live)
{
	struct call *call = container_of(item, struct call, item);
	call->fn();
	sem_post(&call->done);
}

static void on_host(void (*fn)(void))
{
	struct call call = {.item.run = run_call, .fn = fn};
	sem_init(&call.done, 0, 0);
	loop_post(&host->loop, &call.item);
	sem_wait(&call.done);
	sem_destroy(&call.done);
}

static int accepted_fd;
static uint64_t accepted_handle;

static void accept_it(void)
{
	conn_accept(&host->conns, accepted_fd, HELLO_CLIENT);
	accepted_handle = container_of(host->conns.all.head.prev, struct conn, all_link)->handle;
}

static void stop_it(void) { loop_stop(&host->loop); }

static int host_up(void **state)
{
	host = xcalloc(1, sizeof *host);
	budget_init(&host->budget, 64 << 20);
	workspace_desk_init(&host->desk, &host->budget, wake_host);
	host->filler = xcalloc(1, VALUE_MAX);
	if (loop_init(&host->loop, NULL) != KV_OK)
		return -1;
	loop_set_after_round(&host->loop, after_round, NULL);
	conn_set_init(&host->conns, &(struct conn_config){.loop = &host->loop,
							  .events = &events,
							  .desk = &host->desk,
							  .stats = &host->stats,
							  .inflight_max = INFLIGHT,
							  .value_size_max = VALUE_MAX,
							  .output_max = OUTPUT_MAX});
	pthread_create(&host->thread, NULL, host_main, NULL);
	int pair[2];
	if (socketpair(AF_UNIX, SOCK_STREAM, 0, pair) != 0 || fcntl(pair[0], F_SETFL, O_NONBLOCK) != 0)
		return -1;
	accepted_fd = pair[0];
	on_host(accept_it);
	wire_init(&client, pair[1]);
	return 0;
}

static int host_down(void **state)
{
	wire_close(&client);
	on_host(stop_it);
	pthread_join(host->thread, NULL);
	conn_set_release(&host->conns);
	loop_release(&host->loop);
	bool balanced = budget_used(&host->budget) == 0 && stats_get(&host->stats.connections) == 0;
	free(host->filler);
	free(host);
	return balanced ? 0 : -1; /* what a connection takes it gives back */
}

static bool is_error(const struct msg *msg, uint16_t opcode, uint64_t id, enum kv_status status)
{
	return msg->opcode == opcode && msg->id == id && msg->result.status == status;
}

static void assert_alive(void)
{
	struct msg ping = {.opcode = OP_PING}, reply;
	assert_true(wire_call(&client, &ping, &reply));
	assert_int_equal(reply.opcode, OP_PING);
	assert_int_equal(reply.id, ping.id);
}

static void say_hello(void) { assert_int_equal(wire_hello(&client, HELLO_CLIENT), KV_OK); }

static struct msg request(uint16_t opcode, const char *key)
{
	return (struct msg){.opcode = opcode, .id = ++client.next_id, .request = {.key = slice_str(key)}};
}

static void encode(const struct msg *msg, struct buf *out) { assert_int_equal(codec_encode(msg, out), KV_OK); }

/** Recomputes the header's sum after a test changed it. */
static void seal(uint8_t *frame)
{
	uint8_t summed[28];
	memcpy(summed, frame, 4);
	memcpy(summed + 4, frame + 8, 24);
	store_le32(frame + 4, (uint32_t)hash64(slice_of(summed, sizeof summed)));
}

static void the_first_frame_must_be_hello(void **state)
{
	struct msg get = request(OP_GET, "1"), reply;
	assert_true(wire_send(&client, &get));
	assert_true(wire_receive(&client, &reply));
	assert_true(is_error(&reply, OP_ERROR, get.id, KV_INVALID));
	assert_true(wire_is_closed(&client));
}

static void a_refused_hello_is_answered_and_closed(void **state)
{
	assert_int_equal(wire_hello(&client, HELLO_PEER), KV_DENIED);
	assert_true(wire_is_closed(&client));
}

static void another_protocol_is_closed_without_an_answer(void **state)
{
	static const char http[] = "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n";
	struct msg reply;
	assert_true(wire_send_bytes(&client, http, sizeof http - 1));
	assert_false(wire_receive(&client, &reply));
}

static void another_frame_version_is_told_so(void **state)
{
	CLEANUP(buf_release) struct buf frame = BUF_INIT;
	struct msg get = request(OP_GET, "1"), reply;
	encode(&get, &frame);
	frame.data[2] = 9;
	seal(frame.data);
	assert_true(wire_send_bytes(&client, frame.data, frame.size));
	assert_true(wire_receive(&client, &reply));
	assert_true(is_error(&reply, OP_ERROR, 0, KV_VERSION));
	assert_true(wire_is_closed(&client));
}

static void a_damaged_header_closes(void **state)
{
	say_hello();
	CLEANUP(buf_release) struct buf frame = BUF_INIT;
	struct msg get = request(OP_GET, "1"), reply;
	encode(&get, &frame);
	frame.data[20] ^= 1;
	assert_true(wire_send_bytes(&client, frame.data, frame.size));
	assert_true(wire_receive(&client, &reply));
	assert_int_equal(reply.result.status, KV_CORRUPT);
	assert_int_equal(stats_get(&host->stats.frames_bad), 1);
	assert_true(wire_is_closed(&client));
}

static void a_damaged_body_is_answered_and_closes(void **state)
{
	say_hello();
	CLEANUP(buf_release) struct buf frame = BUF_INIT;
	struct msg get = request(OP_GET, "1"), reply;
	encode(&get, &frame);
	frame.data[frame.size - 1] ^= 1;
	assert_true(wire_send_bytes(&client, frame.data, frame.size));
	assert_true(wire_receive(&client, &reply));
	assert_true(is_error(&reply, OP_GET, get.id, KV_CORRUPT));
	assert_true(wire_is_closed(&client));
	assert_int_equal(host->seen, 0);
}

static void an_unknown_opcode_is_answered_and_the_connection_goes_on(void **state)
{
	say_hello();
	uint8_t frame[FRAME_HEADER_SIZE];
	const struct frame_header header = {.request_id = 77,
					    .opcode = 0x01F0,
					    .body_sum = frame_body_sum(slice_of(NULL, 0), slice_of(NULL, 0))};
	frame_header_encode(&header, frame);
	struct msg reply;
	assert_true(wire_send_bytes(&client, frame, sizeof frame));
	assert_true(wire_receive(&client, &reply));
	assert_true(is_error(&reply, OP_ERROR, 77, KV_UNSUPPORTED));
	assert_true(reply.result.message.size > 0);
	assert_alive();
}

static void a_malformed_request_is_answered_and_the_connection_goes_on(void **state)
{
	say_hello();
	uint8_t frame[FRAME_HEADER_SIZE + 3] = {0};
	const uint8_t meta[3] = {0xff, 0xff, 0xff};
	const struct frame_header header = {.request_id = 78,
					    .opcode = OP_GET,
					    .meta_size = sizeof meta,
					    .body_sum =
						    frame_body_sum(slice_of(meta, sizeof meta), slice_of(NULL, 0))};
	frame_header_encode(&header, frame);
	memcpy(frame + FRAME_HEADER_SIZE, meta, sizeof meta);
	struct msg reply;
	assert_true(wire_send_bytes(&client, frame, sizeof frame));
	assert_true(wire_receive(&client, &reply));
	assert_true(is_error(&reply, OP_GET, 78, KV_INVALID));
	assert_alive();
}

static void a_value_over_the_limit_is_refused_and_skipped(void **state)
{
	say_hello();
	uint8_t *big = xcalloc(1, VALUE_MAX + 1);
	struct msg put = request(OP_PUT, "k"), reply;
	put.request.value = slice_of(big, VALUE_MAX + 1);
	assert_true(wire_send(&client, &put));
	assert_true(wire_receive(&client, &reply));
	assert_true(is_error(&reply, OP_PUT, put.id, KV_TOO_LARGE));
	assert_int_equal(stats_get(&host->stats.frames_bad), 0); /* that is no damage */
	assert_alive();
	assert_int_equal(host->seen, 1);
	free(big);
}

static void a_frame_that_claims_four_gigabytes_closes(void **state)
{
	say_hello();
	uint8_t frame[FRAME_HEADER_SIZE];
	frame_header_encode(&(struct frame_header){.request_id = 5, .opcode = OP_PUT}, frame);
	store_le32(frame + 24, UINT32_MAX);
	seal(frame);
	struct msg reply;
	assert_true(wire_send_bytes(&client, frame, sizeof frame));
	assert_true(wire_receive(&client, &reply));
	assert_true(is_error(&reply, OP_PUT, 5, KV_TOO_LARGE));
	assert_true(wire_is_closed(&client));
}

static void frames_may_arrive_in_any_pieces(void **state)
{
	say_hello();
	CLEANUP(buf_release) struct buf frames = BUF_INIT;
	for (int i = 0; i < 3; i++) {
		struct msg get = request(OP_GET, "10");
		encode(&get, &frames);
	}
	for (size_t i = 0; i < frames.size; i++)
		assert_true(wire_send_bytes(&client, frames.data + i, 1));
	struct msg reply;
	for (uint64_t i = 3; i > 0; i--) {
		assert_true(wire_receive(&client, &reply));
		assert_int_equal(reply.id, client.next_id - i + 1);
		assert_int_equal(reply.result.value.size, 10);
	}
}

static void a_large_value_arrives_whole(void **state)
{
	say_hello();
	uint8_t *value = xmalloc(VALUE_MAX);
	for (size_t i = 0; i < VALUE_MAX; i++)
		value[i] = (uint8_t)(i * 31 >> 3);
	struct msg put = request(OP_PUT, "k");
	put.request.value = slice_of(value, VALUE_MAX);
	assert_true(wire_send(&client, &put));
	assert_alive(); /* behind it on the same connection */
	assert_int_equal(host->value_sum, hash64(put.request.value));
	free(value);
}

static void answer_pending(void)
{
	struct conn *c = conn_find(&host->conns, accepted_handle);
	size_t count = host->pending_count;
	for (size_t i = 0; i < count; i++) {
		answer(c, OP_PUT, host->pending_ids[i], 0);
		conn_request_ended(c);
	}
	memmove(host->pending_ids, host->pending_ids + count, (host->pending_count - count) * sizeof(uint64_t));
	host->pending_count -= count;
}

static void no_more_requests_than_the_window_reach_the_owner(void **state)
{
	say_hello();
	enum { REQUESTS = 3 * INFLIGHT };
	uint64_t first = client.next_id + 1;
	CLEANUP(buf_release) struct buf frames = BUF_INIT;
	for (int i = 0; i < REQUESTS; i++) {
		struct msg put = request(OP_PUT, "k");
		encode(&put, &frames);
	}
	assert_true(wire_send_bytes(&client, frames.data, frames.size));
	for (uint64_t answered = 0; answered < REQUESTS; answered += INFLIGHT) {
		while (host->seen < answered + INFLIGHT)
			sched_yield();
		assert_int_equal(host->seen, answered + INFLIGHT);
		on_host(answer_pending);
		struct msg reply;
		for (uint64_t i = 0; i < INFLIGHT; i++) {
			assert_true(wire_receive(&client, &reply));
			assert_int_equal(reply.id, first + answered + i);
		}
	}
}

static void a_client_that_takes_no_answers_is_not_read(void **state)
{
	say_hello();
	enum { REQUESTS = 200 };
	for (int i = 0; i < REQUESTS; i++) {
		struct msg get = request(OP_GET, "65536");
		assert_true(wire_send(&client, &get));
	}
	/* 12.5 MiB are asked for; the owner saw no more than fits into socket, pause mark and output limit. */
	while (budget_used(&host->budget) < 1 << 20)
		sched_yield();
	assert_true(host->seen < REQUESTS);
	assert_true(budget_used(&host->budget) < OUTPUT_MAX);
	struct msg reply;
	for (int i = 0; i < REQUESTS; i++) {
		assert_true(wire_receive(&client, &reply));
		assert_int_equal(reply.result.value.size, 65536);
	}
}

/** Nothing would wake it when the other threads have returned their memory. */
static void a_native_client_is_not_paused_for_the_memory_of_others(void **state)
{
	const struct conn native = {
		.set = &host->conns, .state = CONN_OPEN, .kind = HELLO_CLIENT, .out.size = 2 * CONN_OUTPUT_FAIR};

	budget_charge(&host->budget, BUDGET_REPLIES, host->budget.limit);
	assert_true(budget_is_full(&host->budget, /* size= */ 0));
	assert_false(conn_is_paused(&native));
	budget_refund(&host->budget, BUDGET_REPLIES, host->budget.limit);
}

static void let_output_stand(void) { conn_set_check_times(&host->conns, clock_mono_us() + CONN_UNREAD_US); }

static void too_much_unsent_output_closes(void **state)
{
	say_hello();
	struct msg cas = request(OP_CAS, "k");
	assert_true(wire_send(&client, &cas));
	while (budget_used(&host->budget) < OUTPUT_MAX)
		sched_yield();
	assert_int_equal(stats_get(&host->stats.connections_overrun), 0);
	on_host(let_output_stand);
	assert_true(wire_is_closed(&client));
	assert_int_equal(stats_get(&host->stats.connections_overrun), 1);
}

static struct workspace rival;

/** Another request that is larger than the memory is being received. */
static void take_the_lead(void)
{
	host->budget.limit = VALUE_MAX / 2;
	rival = (struct workspace){.desk = &host->desk, .stage = WORKSPACE_INPUT};
	assert_true(workspace_resize(&rival, VALUE_MAX) && rival.leads);
}

static void give_up_the_lead(void) { workspace_release(&rival); }

static void let_input_wait(void) { conn_set_check_times(&host->conns, clock_mono_us() + CONN_WAIT_US); }

/** Sends the start of a large put, and its rest after THEN has run while it waits for memory. Returns its ID. */
static uint64_t put_behind_a_leader(void (*then)(void))
{
	say_hello();
	on_host(take_the_lead);

	struct msg put = request(OP_PUT, "k");
	put.request.value = slice_of(host->filler, VALUE_MAX);
	CLEANUP(buf_release) struct buf frame = BUF_INIT;
	encode(&put, &frame);
	assert_true(wire_send_bytes(&client, frame.data, 100));
	while (workspace_waiting_count(&host->budget) == 0)
		sched_yield();

	on_host(then);
	assert_true(wire_send_bytes(&client, frame.data + 100, frame.size - 100));
	return put.id;
}

static void a_request_that_is_larger_than_the_memory_gets_its_turn(void **state)
{
	put_behind_a_leader(give_up_the_lead);
	while (host->seen == 0)
		sched_yield();

	struct msg reply;
	on_host(answer_pending);
	assert_true(wire_receive(&client, &reply));
	assert_int_equal(reply.result.status, KV_OK);
}

static void a_request_that_waits_too_long_for_memory_is_refused_and_skipped(void **state)
{
	uint64_t id = put_behind_a_leader(let_input_wait);

	struct msg reply;
	assert_true(wire_receive(&client, &reply));
	assert_true(is_error(&reply, OP_PUT, id, KV_OVERLOADED));
	assert_true(reply.result.retry_after_ms > 0);
	assert_true(reply.result.busy);
	assert_alive();
	on_host(give_up_the_lead);
}

static bool handle_is_gone;

static void look_for_handle(void) { handle_is_gone = conn_find(&host->conns, accepted_handle) == NULL; }

static void the_handle_of_a_closed_connection_finds_nothing(void **state)
{
	say_hello();
	on_host(look_for_handle);
	assert_false(handle_is_gone);
	shutdown(client.fd, SHUT_RDWR);
	while (stats_get(&host->stats.connections) > 0)
		sched_yield();
	on_host(look_for_handle);
	assert_true(handle_is_gone);
	/* The slot is used again, under another handle. */
	int pair[2];
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
	uint64_t old = accepted_handle;
	accepted_fd = pair[0];
	on_host(accept_it);
	assert_int_equal((uint32_t)accepted_handle, (uint32_t)old);
	assert_int_not_equal(accepted_handle, old);
	close(pair[1]);
}

static void *open_stream(const struct conn_stream *stream, void *owner, struct conn *c) { return NULL; }

static void finish_a_stream(void)
{
	static const struct conn_stream stream = {.open = open_stream, .free = free};
	conn_accept_stream(&host->conns, accepted_fd, HELLO_CLIENT, &stream);
	struct conn *c = container_of(ilist_last(&host->conns.all), struct conn, all_link);
	conn_send_bytes(c, slice_of(host->filler, VALUE_MAX));
	conn_finish(c);
	conn_set_flush(&host->conns);
	conn_read(c);
	conn_set_check_times(&host->conns, clock_mono_us() + 2 * CONN_LINGER_US);
}

static void a_stream_that_ends_has_time_to_read_its_replies(void **state)
{
	int pair[2];
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
	assert_int_equal(fcntl(pair[0], F_SETFL, O_NONBLOCK), 0);
	assert_int_equal(shutdown(pair[1], SHUT_WR), 0);
	accepted_fd = pair[0];
	on_host(finish_a_stream);
	assert_int_equal(recv(pair[1], host->filler, VALUE_MAX, MSG_WAITALL), VALUE_MAX);
	close(pair[1]);
}

static void expire(void) { conn_set_check_times(&host->conns, UINT64_MAX / 2); }

static void who_says_no_hello_in_time_is_closed(void **state)
{
	on_host(expire);
	assert_true(wire_is_closed(&client));
	assert_int_equal(stats_get(&host->stats.connections_timed_out), 1);
}

/** A few bytes and a promise of more set aside memory for ever: the whole of limits.memory for a few hundred connections. */
static void a_large_frame_that_does_not_end_in_time_closes(void **state)
{
	say_hello();
	uint8_t *value = xcalloc(1, VALUE_MAX);
	struct msg put = request(OP_PUT, "k");
	put.request.value = slice_of(value, VALUE_MAX);
	CLEANUP(buf_release) struct buf frame = BUF_INIT;
	encode(&put, &frame);
	assert_true(wire_send_bytes(&client, frame.data, 100));
	while (budget_used(&host->budget) < VALUE_MAX)
		sched_yield();
	on_host(expire);
	assert_true(wire_is_closed(&client));
	assert_int_equal(stats_get(&host->stats.connections_timed_out), 1);
	assert_int_equal(budget_used(&host->budget), 0);
	free(value);
}

static void queue_command(void)
{
	struct conn *c = conn_find(&host->conns, accepted_handle);
	conn_expect(c, /* expected_size= */ 0, c->held_size + 1);
}

static void expire_later(void) { conn_set_check_times(&host->conns, UINT64_MAX / 2 + CONN_INPUT_US); }

static void a_transaction_that_queues_commands_is_not_slow(void **state)
{
	say_hello();
	uint8_t *value = xcalloc(1, VALUE_MAX);
	struct msg put = request(OP_PUT, "k");
	put.request.value = slice_of(value, VALUE_MAX);
	CLEANUP(buf_release) struct buf frame = BUF_INIT;
	encode(&put, &frame);
	assert_true(wire_send_bytes(&client, frame.data, 100));
	while (budget_used(&host->budget) < VALUE_MAX)
		sched_yield();

	on_host(queue_command);
	on_host(expire);
	assert_int_equal(stats_get(&host->stats.connections_timed_out), 0);

	on_host(expire_later);
	assert_true(wire_is_closed(&client));
	free(value);
}

static void lower_window(void)
{
	conn_request_ended(conn_find(&host->conns, accepted_handle));
	host->conns.config.inflight_max = 1;
}

static void raise_window(void) { host->conns.config.inflight_max = INFLIGHT; }

/** Reading had gone on by then, in name only: the next bytes were put where there was no room. */
static void a_window_that_is_lowered_as_it_opens_stays_closed(void **state)
{
	say_hello();
	CLEANUP(buf_release) struct buf frames = BUF_INIT;
	for (int i = 0; i < INFLIGHT + 2; i++) {
		struct msg put = request(OP_PUT, "k");
		encode(&put, &frames);
	}
	assert_true(wire_send_bytes(&client, frames.data, frames.size));
	while (host->seen < INFLIGHT)
		sched_yield();
	on_host(lower_window);
	on_host(expire); /* who waits for answers is not slow */
	struct msg put = request(OP_PUT, "k"), reply;
	assert_true(wire_send(&client, &put));
	on_host(expire);
	assert_int_equal(host->seen, INFLIGHT);
	on_host(raise_window);
	host->pending_count--; /* one was ended above */
	on_host(answer_pending);
	while (host->seen < INFLIGHT + 3)
		sched_yield();
	on_host(answer_pending);
	for (int i = 0; i < INFLIGHT + 2; i++)
		assert_true(wire_receive(&client, &reply));
}

static void lower_value_size(void) { host->conns.config.value_size_max = VALUE_MAX / 4; }

/** Its body had come; what followed was skipped in its place. */
static void a_value_that_a_lowered_limit_refuses_late_takes_nothing_with_it(void **state)
{
	say_hello();
	CLEANUP(buf_release) struct buf frames = BUF_INIT;
	struct msg put = request(OP_PUT, "k"), ping = {.opcode = OP_PING, .id = ++client.next_id}, reply;
	put.request.value = slice_of(host->filler, VALUE_MAX / 2);
	encode(&put, &frames);
	size_t half = frames.size / 2;
	assert_true(wire_send_bytes(&client, frames.data, half));
	while (budget_used(&host->budget) == 0)
		sched_yield();
	on_host(lower_value_size);
	encode(&ping, &frames);
	assert_true(wire_send_bytes(&client, frames.data + half, frames.size - half));
	assert_true(wire_receive(&client, &reply));
	assert_true(is_error(&reply, OP_PUT, put.id, KV_TOO_LARGE));
	assert_true(wire_receive(&client, &reply));
	assert_int_equal(reply.id, ping.id);
}

static void drain(void) { conn_set_drain(&host->conns); }

static void draining_tells_clients_to_go(void **state)
{
	say_hello();
	struct msg put = request(OP_PUT, "k"), said;
	assert_true(wire_send(&client, &put));
	while (host->seen < 1)
		sched_yield();
	on_host(drain);
	assert_true(wire_receive(&client, &said));
	assert_int_equal(said.opcode, OP_GOAWAY);
	assert_int_equal(said.result.status, KV_CLOSED);
	on_host(answer_pending);
	assert_true(wire_receive(&client, &said));
	assert_int_equal(said.id, put.id);
}

#define host_test(fn) cmocka_unit_test_setup_teardown(fn, host_up, host_down)

/* ---- Encrypted ---- */

enum { HANDSHAKES = 4 };

/** A socket that is closed with unread bytes resets. OpenSSL 3.2 and later read no more than the header of a bad record. */
static bool is_closed(int fd)
{
	char byte;
	ssize_t got = recv(fd, &byte, 1, MSG_DONTWAIT);
	return got == 0 || (got < 0 && errno == ECONNRESET);
}

/** Who connects and says nothing has a place only until others want it. */
static void one_handshake_too_many_ends_the_oldest(void **state)
{
	struct loop loop;
	struct conn_set conns;
	struct budget budget = {.limit = 64 << 20};
	struct server_stats stats = {0};
	struct tls *tls;
	int mine[HANDSHAKES + 2], theirs[2];
	assert_int_equal(tls_new(&(struct tls_files){.ca = NULL}, &tls, NULL), KV_OK);
	assert_int_equal(loop_init(&loop, NULL), KV_OK);
	conn_set_init(&conns, &(struct conn_config){.loop = &loop,
						    .events = &events,
						    .desk = &(struct workspace_desk){.budget = &budget},
						    .stats = &stats,
						    .tls = tls,
						    .silent_max = {[HELLO_CLIENT] = HANDSHAKES, [HELLO_PEER] = 1},
						    .inflight_max = 1});
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, theirs), 0);
	int node = theirs[1];
	conn_accept(&conns, theirs[0], HELLO_PEER);
	for (int i = 0; i < HANDSHAKES + 2; i++) {
		assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, theirs), 0);
		mine[i] = theirs[1];
		conn_accept(&conns, theirs[0], HELLO_CLIENT);
		assert_int_equal(conns.count, 1 + MIN(i + 1, HANDSHAKES));
		if (i > 0)
			continue;
		/* Noise is refused, and keeps its place no longer than silence. */
		assert_int_equal(send(mine[0], "words that are long enough", 26, 0), 26);
		conn_read(container_of(conns.all.head.prev, struct conn, all_link));
		conn_set_flush(&conns);
	}
	for (int i = 0; i < HANDSHAKES + 2; i++) {
		char answer[512];
		assert_int_equal(recv(mine[i], answer, sizeof answer, MSG_DONTWAIT) > 0, i == 0);
		assert_int_equal(is_closed(mine[i]), i < 2);
		close(mine[i]);
	}
	assert_int_equal(stats.connections_timed_out, 2);
	assert_false(is_closed(node)); /* a crowd of clients does not push nodes out */
	close(node);
	conn_set_release(&conns);
	loop_release(&loop);
	tls_free(tls);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		host_test(the_first_frame_must_be_hello),
		host_test(a_refused_hello_is_answered_and_closed),
		host_test(another_protocol_is_closed_without_an_answer),
		host_test(another_frame_version_is_told_so),
		host_test(a_damaged_header_closes),
		host_test(a_damaged_body_is_answered_and_closes),
		host_test(an_unknown_opcode_is_answered_and_the_connection_goes_on),
		host_test(a_malformed_request_is_answered_and_the_connection_goes_on),
		host_test(a_value_over_the_limit_is_refused_and_skipped),
		host_test(a_frame_that_claims_four_gigabytes_closes),
		host_test(frames_may_arrive_in_any_pieces),
		host_test(a_large_value_arrives_whole),
		host_test(no_more_requests_than_the_window_reach_the_owner),
		host_test(a_client_that_takes_no_answers_is_not_read),
		host_test(a_native_client_is_not_paused_for_the_memory_of_others),
		host_test(too_much_unsent_output_closes),
		host_test(a_request_that_waits_too_long_for_memory_is_refused_and_skipped),
		host_test(a_request_that_is_larger_than_the_memory_gets_its_turn),
		host_test(the_handle_of_a_closed_connection_finds_nothing),
		host_test(a_stream_that_ends_has_time_to_read_its_replies),
		host_test(who_says_no_hello_in_time_is_closed),
		host_test(a_large_frame_that_does_not_end_in_time_closes),
		host_test(a_transaction_that_queues_commands_is_not_slow),
		host_test(a_window_that_is_lowered_as_it_opens_stays_closed),
		host_test(a_value_that_a_lowered_limit_refuses_late_takes_nothing_with_it),
		host_test(draining_tells_clients_to_go),
		cmocka_unit_test(one_handshake_too_many_ends_the_oldest),
	};
	return test_run("conn", tests);
}
