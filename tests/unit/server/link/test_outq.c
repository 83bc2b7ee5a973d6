/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <errno.h>

#include "base/blob.h"
#include "proto/codec.h"
#include "server/link/outq.h"

/** A transport that takes at most `room` bytes a call and `total` in all, and remembers them. */
struct sink {
	struct transport transport;
	struct buf taken;
	size_t room, total;
	unsigned calls;
};

static enum transport_result sink_write(struct transport *t, const struct iovec *parts, int count, size_t *ret_size)
{
	struct sink *sink = container_of(t, struct sink, transport);
	size_t left = MIN(sink->room, sink->total - sink->taken.size);
	if (left == 0)
		return TRANSPORT_AGAIN;
	sink->calls++;
	*ret_size = 0;
	for (int i = 0; i < count && left > 0; i++) {
		size_t size = MIN(left, parts[i].iov_len);
		buf_append(&sink->taken, parts[i].iov_base, size);
		left -= size;
		*ret_size += size;
	}
	return TRANSPORT_OK;
}

static const struct transport_class sink_class = {.write = sink_write};

static void fill(struct outq *q, struct buf *same, unsigned count, size_t size)
{
	for (unsigned i = 0; i < count; i++) {
		uint8_t *bytes = xmalloc(size);
		memset(bytes, (int)('a' + i % 26), size);
		outq_append(q, bytes, size);
		buf_append(same, bytes, size);
		free(bytes);
	}
}

static void many_small_messages_leave_in_one_call(void **state)
{
	struct sink sink = {.transport.class = &sink_class, .room = SIZE_MAX, .total = SIZE_MAX};
	CLEANUP(outq_release) struct outq q = {0};
	CLEANUP(buf_release) struct buf same = BUF_INIT;
	fill(&q, &same, 1000, 100);
	assert_int_equal(q.size, 100000);
	size_t sent;
	assert_int_equal(outq_write(&q, &sink.transport, &sent), TRANSPORT_OK);
	assert_int_equal(sent, 100000);
	assert_int_equal(q.size, 0);
	assert_int_equal(sink.calls, 1);
	assert_slice_equal(buf_slice(&sink.taken), buf_slice(&same));
	buf_release(&sink.taken);
}

static void bytes_keep_their_order_whatever_the_socket_takes(void **state)
{
	static const size_t rooms[] = {1, 7, 4096, 16384, 70000};
	for (size_t i = 0; i < ARRAY_SIZE(rooms); i++) {
		struct sink sink = {.transport.class = &sink_class, .room = rooms[i], .total = 5000};
		CLEANUP(outq_release) struct outq q = {0};
		CLEANUP(buf_release) struct buf same = BUF_INIT;
		fill(&q, &same, 50, 333);
		size_t sent;
		assert_int_equal(outq_write(&q, &sink.transport, &sent), TRANSPORT_AGAIN);
		assert_int_equal(sent, 5000);
		assert_int_equal(q.size, same.size - 5000);
		fill(&q, &same, 3, 40000);
		sink.total = SIZE_MAX;
		assert_int_equal(outq_write(&q, &sink.transport, &sent), TRANSPORT_OK);
		assert_slice_equal(buf_slice(&sink.taken), buf_slice(&same));
		buf_release(&sink.taken);
	}
}

static void a_queue_moves_behind_another(void **state)
{
	struct sink sink = {.transport.class = &sink_class, .room = SIZE_MAX, .total = SIZE_MAX};
	CLEANUP(outq_release) struct outq first = {0};
	CLEANUP(outq_release) struct outq second = {0};
	outq_append(&first, "one ", 4);
	outq_append(&second, "two", 3);
	outq_move(&first, &second);
	assert_int_equal(second.size, 0);
	assert_int_equal(first.size, 7);
	outq_move(&first, &second); /* nothing moves nothing */
	outq_append(&second, "again", 5);
	size_t sent;
	assert_int_equal(outq_write(&first, &sink.transport, &sent), TRANSPORT_OK);
	assert_slice_equal(buf_slice(&sink.taken), slice_str("one two"));
	buf_release(&sink.taken);
}

static void an_open_that_adds_nothing_changes_nothing(void **state)
{
	CLEANUP(outq_release) struct outq q = {0};
	struct sink sink = {.transport.class = &sink_class, .room = SIZE_MAX, .total = SIZE_MAX};
	outq_open(&q);
	assert_int_equal(outq_close(&q), 0);
	assert_int_equal(q.size, 0);
	outq_append(&q, "x", 1);
	size_t sent;
	assert_int_equal(outq_write(&q, &sink.transport, &sent), TRANSPORT_OK);
	assert_slice_equal(buf_slice(&sink.taken), slice_str("x"));
	buf_release(&sink.taken);
}

/** Answers with values of all sizes, from where they lie or copied: the same frames in the same order. */
static void large_values_are_sent_from_where_they_lie(void **state)
{
	static const size_t sizes[] = {100000, 1, 8191, 8192, 0, 300000};
	static const size_t rooms[] = {1000, 70000, SIZE_MAX};
	for (size_t r = 0; r < ARRAY_SIZE(rooms); r++) {
		struct sink sink = {.transport.class = &sink_class, .room = rooms[r], .total = SIZE_MAX};
		CLEANUP(outq_release) struct outq q = {0};
		CLEANUP(buf_release) struct buf same = BUF_INIT;
		for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) {
			struct blob *value = blob_new_uninit(sizes[i] + 10);
			memset(value->data, (int)('a' + i), value->size);
			struct msg m = {.opcode = OP_GET,
					.reply = true,
					.id = i + 1,
					.value_in = value,
					.result = {.value = slice_of(value->data + 5, sizes[i])}};
			size_t added, before = same.size;
			assert_int_equal(codec_encode(&m, &same), KV_OK);
			assert_int_equal(outq_message(&q, &m, &added), KV_OK);
			assert_int_equal(added, same.size - before);
			blob_unref(value); /* the queue keeps it */
		}
		size_t sent;
		assert_int_equal(q.size, same.size);
		assert_int_equal(outq_write(&q, &sink.transport, &sent), TRANSPORT_OK);
		assert_slice_equal(buf_slice(&sink.taken), buf_slice(&same));
		buf_release(&sink.taken);
	}
}

static void a_queue_counts_what_it_needs_for_shared_bytes(void **state)
{
	enum { MESSAGES = 1000 };
	static const uint8_t message[20000];
	struct outq_share share = {.refs = 1};
	struct outq q = {0};

	for (size_t i = 0; i < MESSAGES; i++) {
		outq_append_shared(&q, &share, slice_of(message, sizeof message));
		assert_true(outq_open(&q)->capacity < OUTQ_SHARE_COST);
		outq_close(&q);
	}
	assert_int_equal(q.size, MESSAGES * sizeof message);
	assert_int_equal(outq_memory(&q), MESSAGES * OUTQ_SHARE_COST);

	outq_release(&q);
	assert_int_equal(share.refs, 1);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(many_small_messages_leave_in_one_call),
		cmocka_unit_test(bytes_keep_their_order_whatever_the_socket_takes),
		cmocka_unit_test(a_queue_moves_behind_another),
		cmocka_unit_test(an_open_that_adds_nothing_changes_nothing),
		cmocka_unit_test(large_values_are_sent_from_where_they_lie),
		cmocka_unit_test(a_queue_counts_what_it_needs_for_shared_bytes),
	};
	return test_run("outq", tests);
}
