/* SPDX-License-Identifier: Apache-2.0 */
/* The send queue of a link, written to a transport that takes as many bytes as the test allows. */
#include "tests/support/test.h"

#include "base/blob.h"
#include "proto/frame.h"
#include "server/link/peerq.h"

enum { VALUE_SIZE = 64 << 10, FRAMES_MAX = 1024, BUDGET = 64 << 20 };

static struct budget budget;
static struct peerq q;
static struct blob *value;
static struct buf written;
static size_t allowed;
static struct frame_header frames[FRAMES_MAX];

static enum transport_result take(struct transport *t, const struct iovec *parts, int count, size_t *ret_size)
{
	if (allowed == 0)
		return TRANSPORT_AGAIN;
	*ret_size = MIN(parts[0].iov_len, allowed);
	buf_append(&written, parts[0].iov_base, *ret_size);
	allowed -= *ret_size;
	return TRANSPORT_OK;
}

static enum transport_result let_through(size_t size)
{
	static const struct transport_class class = {.write = take};
	size_t sent;
	allowed = size;
	return peerq_write(&q, &(struct transport){.class = &class}, &sent);
}

/** Writes the rest, and returns how many frames were written in all. Each must be whole. */
static size_t drain(void)
{
	assert_int_equal(let_through(SIZE_MAX), TRANSPORT_OK);
	assert_int_equal(budget_used(&budget), 0);
	size_t count = 0;
	for (size_t at = 0; at < written.size; at += frame_size(&frames[count++])) {
		assert_true(count < FRAMES_MAX);
		struct frame_header *h = &frames[count];
		assert_int_equal(frame_header_decode(written.data + at, &FRAME_LIMITS_OPEN(PAGE_SIZE_MAX), h),
				 FRAME_OK);
		struct slice meta = slice_of(written.data + at + FRAME_HEADER_SIZE, h->meta_size);
		assert_true(frame_body_check(h, meta, slice_of(meta.data + meta.size, h->value_size)));
	}
	return count;
}

static int set_up(void **state)
{
	static const uint8_t bytes[VALUE_SIZE];
	atomic_store(&budget.limit, BUDGET);
	q = (struct peerq){.budget = &budget};
	value = blob_new(slice_of(bytes, sizeof bytes));
	return 0;
}

static int tear_down(void **state)
{
	peerq_clear(&q);
	blob_unref(value);
	buf_release(&written);
	return budget_used(&budget) == 0 ? 0 : -1;
}

static struct msg write_of(uint64_t id)
{
	const struct record record = {.ver = {1, 1},
				      .org = {1, 1},
				      .has_value = true,
				      .value_size = VALUE_SIZE,
				      .value = blob_slice(value)};
	return (struct msg){.opcode = OP_PUSH,
			    .id = id,
			    .value_in = value,
			    .replica = {.key = slice_str("k"), .record = record}};
}

static enum kv_status add_write(struct peerq *to, uint64_t id)
{
	const struct msg m = write_of(id);
	return peerq_add(to, &m);
}

static enum kv_status add_heartbeat(void)
{
	return peerq_add(&q, &(struct msg){.opcode = OP_HEARTBEAT, .id = 1, .heartbeat.incarnation = 1});
}

static void heartbeats_and_replies_overtake_values(void **state)
{
	const struct msg ack = {.opcode = OP_ACCEPT, .reply = true, .id = 1, .answer.answer = ANSWER_ACK};
	for (uint64_t id = 1; id <= 100; id++)
		assert_int_equal(add_write(&q, id), KV_OK);
	assert_int_equal(let_through(10 * VALUE_SIZE + 7), TRANSPORT_AGAIN);
	assert_int_equal(add_heartbeat(), KV_OK);
	assert_int_equal(peerq_add(&q, &ack), KV_OK);
	assert_int_equal(drain(), 102);
	uint64_t writes = 0;
	for (size_t i = 0; i < 102; i++) {
		if (frames[i].opcode == OP_PUSH)
			assert_int_equal(frames[i].request_id, ++writes);
		else
			assert_true(writes <= 10 + PEERQ_SLICE_SIZE / VALUE_SIZE);
	}
}

static void bulk_data_gets_a_fifth_of_a_busy_link(void **state)
{
	const struct msg page = {.opcode = OP_MOVE_PULL, .reply = true, .id = 1, .move.page = blob_slice(value)};
	for (int i = 0; i < 100; i++)
		assert_int_equal(peerq_add(&q, &page), KV_OK);
	for (uint64_t id = 1; id <= 100; id++)
		assert_int_equal(add_write(&q, id), KV_OK);
	assert_int_equal(drain(), 200);
	size_t pages = 0;
	for (size_t i = 10; i < 110; i++)
		pages += frames[i].opcode == OP_MOVE_PULL;
	assert_in_range(pages, 16, 24);
}

static void hints_are_bulk_data(void **state)
{
	struct msg hint = write_of(2);
	hint.replica.hinted = true;
	for (int i = 0; i < 100; i++)
		assert_int_equal(peerq_add(&q, &hint), KV_OK);
	assert_int_equal(add_write(&q, 1), KV_OK);
	assert_int_equal(drain(), 101);
	for (size_t i = 10; i < 101; i++)
		assert_int_equal(frames[i].request_id, 2);
}

static void links_share_a_quarter_of_the_budget(void **state)
{
	struct peerq other = {.budget = &budget};
	while (add_write(&q, 1) == KV_OK)
		assert_true(q.size < BUDGET);
	assert_in_range(q.size, BUDGET / 4, BUDGET / 4 + 2 * VALUE_SIZE);
	assert_int_equal(budget_used(&budget), q.size);
	assert_int_equal(add_heartbeat(), KV_OK);
	/* A slow node does not cut the others off. */
	while (add_write(&other, 1) == KV_OK)
		assert_true(other.size < BUDGET);
	assert_in_range(other.size, PEERQ_SIZE_FAIR, PEERQ_SIZE_FAIR + 2 * VALUE_SIZE);
	peerq_clear(&other);
	assert_int_equal(let_through(4 * VALUE_SIZE), TRANSPORT_AGAIN);
	assert_int_equal(add_write(&q, 1), KV_OK);
}

static void one_link_is_bounded_in_a_large_budget(void **state)
{
	atomic_store(&budget.limit, (uint64_t)1 << 40);
	while (add_write(&q, 1) == KV_OK)
		assert_true(q.size < 2 * PEERQ_SIZE_MAX);
	assert_true(q.size >= PEERQ_SIZE_MAX);
	while (add_heartbeat() == KV_OK)
		assert_true(q.size < 2 * PEERQ_SIZE_MAX);
	assert_true(q.size >= PEERQ_SIZE_MAX + PEERQ_URGENT_MAX);
}

static void a_moved_queue_keeps_its_order_and_its_budget(void **state)
{
	struct peerq early = {.budget = &budget};
	for (uint64_t id = 1; id <= 10; id++)
		assert_int_equal(add_write(&early, id), KV_OK);
	peerq_move(&q, &early);
	peerq_clear(&early);
	assert_int_equal(budget_used(&budget), q.size);
	assert_int_equal(add_write(&q, 11), KV_OK);
	assert_int_equal(drain(), 11);
	for (size_t i = 0; i < 11; i++)
		assert_int_equal(frames[i].request_id, i + 1);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(heartbeats_and_replies_overtake_values, set_up, tear_down),
		cmocka_unit_test_setup_teardown(hints_are_bulk_data, set_up, tear_down),
		cmocka_unit_test_setup_teardown(bulk_data_gets_a_fifth_of_a_busy_link, set_up, tear_down),
		cmocka_unit_test_setup_teardown(links_share_a_quarter_of_the_budget, set_up, tear_down),
		cmocka_unit_test_setup_teardown(one_link_is_bounded_in_a_large_budget, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_moved_queue_keeps_its_order_and_its_budget, set_up, tear_down),
	};
	return test_run("peerq", tests);
}
