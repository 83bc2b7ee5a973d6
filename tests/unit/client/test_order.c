/* SPDX-License-Identifier: Apache-2.0 */
/* The writes of one key take effect in the order of the calls. */
#include "tests/support/test.h"

#include <kv/txn.h>
#include <semaphore.h>

#include "tests/support/bed.h"

#define S kv_slice_str

static sem_t ended;

static void on_done(struct kv_client *client, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	if (arg)
		*(struct kv_error *)arg = *error;
	sem_post(&ended);
}

static void await(int count)
{
	while (count > 0)
		count -= sem_wait(&ended) == 0;
}

/** One node, which holds back the replies to its first HELD requests. */
static struct bed bed_holding(uint32_t held)
{
	struct bed b = bed_make(1, "20000");
	sem_init(&ended, 0, 0);
	bed_script(&b, "k", FAKE_HOLD, held);
	return b;
}

/** The requests that were free to go so far: a ping follows them on the connection. */
static uint32_t sent(const struct bed *b)
{
	assert_int_equal(kv_ping(b->client, NULL, 0, NULL, NULL), KV_OK);
	return fake_request_count(b->f);
}

static void a_write_waits_only_for_earlier_ones_of_its_key(void **state)
{
	struct bed b = bed_holding(1);
	const struct kv_options elsewhere = {.size = sizeof elsewhere, .bucket = 2};
	assert_int_equal(kv_append_async(b.client, NULL, S("k"), S("a"), on_done, NULL, NULL), KV_OK);
	const struct kv_options eventual = {sizeof eventual, .level = KV_LEVEL_EVENTUAL}; /* so it joins no chain */
	assert_int_equal(kv_del_async(b.client, &eventual, S("k"), on_done, NULL, NULL), KV_OK);
	assert_int_equal(sent(&b), 1);
	assert_int_equal(kv_put(b.client, NULL, S("other"), S("v"), NULL, NULL), KV_OK);
	assert_int_equal(kv_put(b.client, &elsewhere, S("k"), S("v"), NULL, NULL), KV_OK);
	assert_int_equal(kv_get(b.client, NULL, S("k"), NULL, NULL), KV_OK);
	fake_release(b.f);
	await(2);
	assert_int_equal(kv_get(b.client, NULL, S("k"), NULL, NULL), KV_NOT_FOUND);
	bed_free(&b);
}

static void increments_run_together_but_do_not_pass_a_put(void **state)
{
	struct bed b = bed_holding(8);
	int64_t sum;
	for (int i = 0; i < 8; i++)
		assert_int_equal(kv_add_async(b.client, NULL, S("k"), 1, on_done, NULL, NULL), KV_OK);
	assert_int_equal(kv_put_async(b.client, NULL, S("k"), S("100"), on_done, NULL, NULL), KV_OK);
	assert_int_equal(kv_add_async(b.client, NULL, S("k"), 1, on_done, NULL, NULL), KV_OK);
	assert_int_equal(sent(&b), 8);
	fake_release(b.f);
	await(10);
	assert_int_equal(kv_add(b.client, NULL, S("k"), 0, &sum, NULL, NULL), KV_OK);
	assert_int_equal(sum, 101);
	bed_free(&b);
}

static void eventual_puts_run_together_once_one_has_stayed_eventual(void **state)
{
	struct bed b = bed_holding(8);
	const struct kv_options o = {sizeof o, .acks = KV_ACKS_ONE}; /* the bucket may still make them strong */
	for (int i = 0; i < 8; i++)
		assert_int_equal(kv_put_async(b.client, &o, S("k"), S("v"), on_done, NULL, NULL), KV_OK);
	assert_int_equal(sent(&b), 1);
	fake_release(b.f);
	await(1);
	assert_int_equal(sent(&b), 8);
	for (uint32_t i = 1; i < 8; i++)
		assert_true(fake_request(b.f, i).t0 > fake_request(b.f, i - 1).t0);
	bed_free(&b);
}

static void a_transaction_stands_in_the_lines_of_all_its_keys(void **state)
{
	struct bed b = bed_holding(1);
	struct kv_txn *txn = kv_txn_new();
	kv_txn_add(txn, 0, S("other"), 1);
	kv_txn_add(txn, 0, S("k"), 1);
	kv_txn_del(txn, 0, S("k"));
	assert_int_equal(kv_add_async(b.client, NULL, S("k"), 1, on_done, NULL, NULL), KV_OK);
	assert_int_equal(kv_txn_commit_async(b.client, NULL, txn, on_done, NULL, NULL), KV_OK);
	assert_int_equal(kv_del_async(b.client, NULL, S("other"), on_done, NULL, NULL), KV_OK);
	assert_int_equal(sent(&b), 1);
	fake_release(b.f);
	await(3);
	assert_int_equal(fake_request(b.f, 1).opcode, OP_TXN);
	assert_int_equal(fake_request(b.f, 2).opcode, OP_DEL);
	kv_txn_free(txn);
	bed_free(&b);
}

static void a_write_that_ends_in_line_is_not_in_doubt(void **state)
{
	struct bed b = bed_holding(1);
	const struct kv_options hasty = {.size = sizeof hasty, .timeout_ms = 20};
	struct kv_error first, last;
	assert_int_equal(kv_append_async(b.client, NULL, S("k"), S("a"), on_done, &first, NULL), KV_OK);
	const struct kv_options eventual = {sizeof eventual, .level = KV_LEVEL_EVENTUAL}; /* so it joins no chain */
	assert_int_equal(kv_del_async(b.client, &eventual, S("k"), on_done, &last, NULL), KV_OK);
	assert_int_equal(kv_del(b.client, &hasty, S("k"), NULL, &b.err), KV_DEADLINE);
	assert_false(b.err.in_doubt);
	assert_non_null(strstr(b.err.message, "earlier writes"));
	bed_free(&b);
	assert_true(first.in_doubt);
	assert_int_equal(last.status, KV_CLOSED);
}

static void a_hot_key_leaves_room_in_the_queue_for_others(void **state)
{
	static const char value[1 << 20];
	const struct kv_slice large = kv_slice_of(value, sizeof value);
	struct bed b = bed_holding(1);
	while (kv_append_async(b.client, NULL, S("k"), large, on_done, NULL, &b.err) == KV_OK)
		assert_int_equal(sent(&b), 1);

	assert_int_equal(b.err.status, KV_OVERLOADED);
	assert_non_null(strstr(b.err.message, "for this key"));
	assert_int_equal(kv_put(b.client, NULL, S("other"), large, NULL, NULL), KV_OK);
	bed_free(&b);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_write_waits_only_for_earlier_ones_of_its_key),
		cmocka_unit_test(increments_run_together_but_do_not_pass_a_put),
		cmocka_unit_test(eventual_puts_run_together_once_one_has_stayed_eventual),
		cmocka_unit_test(a_transaction_stands_in_the_lines_of_all_its_keys),
		cmocka_unit_test(a_write_that_ends_in_line_is_not_in_doubt),
		cmocka_unit_test(a_hot_key_leaves_room_in_the_queue_for_others),
	};
	return test_run("client_order", tests);
}
