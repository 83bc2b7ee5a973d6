/* SPDX-License-Identifier: Apache-2.0 */
/* What the library checks and retries for a transaction. tests/keyspace/txn.py has the results of real nodes. */
#include "tests/support/test.h"

#include <kv/txn.h>

#include "base/types.h"
#include "schema/hidden_key.h"
#include "tests/support/bed.h"

static void fails_with(struct bed *b, struct kv_txn *txn, enum kv_status status, const char *text)
{
	assert_int_equal(kv_txn_commit(b->client, NULL, txn, NULL, &b->err), status);
	assert_non_null(strstr(b->err.message, text));
	assert_false(b->err.in_doubt);
	kv_txn_clear(txn);
}

static void an_invalid_transaction_is_not_sent(void **state)
{
	static const char large[KV_TXN_LARGE_SIZE_MAX / 2];
	struct bed b = bed_make(1, "20000");
	struct kv_txn *txn = kv_txn_new();
	struct kv_slice key = kv_slice_str("k");
	fails_with(&b, txn, KV_INVALID, "at least one step");
	kv_txn_get(txn, 1, key);
	kv_txn_get(txn, 1, kv_slice_str(""));
	assert_int_equal(kv_txn_get(txn, 1, key), 2);
	fails_with(&b, txn, KV_INVALID, "step 1: the key is empty");
	kv_txn_update(txn, NULL, key, NULL);
	fails_with(&b, txn, KV_INVALID, "step 0: the update is NULL");
	for (uint32_t bucket = 0; bucket <= KV_TXN_LARGE_KEYS_MAX; bucket++)
		kv_txn_del(txn, bucket, key);
	fails_with(&b, txn, KV_TOO_LARGE, "10000 keys");
	for (int i = 0; i <= KV_TXN_LARGE_STEPS_MAX; i++)
		kv_txn_add(txn, 1, key, 1);
	fails_with(&b, txn, KV_TOO_LARGE, "20000 steps");
	for (int i = 0; i < 2; i++)
		kv_txn_put(txn, 1, key, kv_slice_of(large, sizeof large), 0);
	fails_with(&b, txn, KV_TOO_LARGE, "16 MiB");
	for (uint32_t bucket = 0; bucket <= TXN_KEYS_SIZE_MAX / KEY_SIZE_MAX; bucket++)
		kv_txn_del(txn, bucket, kv_slice_of(large, KEY_SIZE_MAX));
	fails_with(&b, txn, KV_TOO_LARGE, "4 MiB together");
	assert_int_equal(fake_request_count(b.f), 0);
	kv_txn_free(txn);
	bed_free(&b);
}

/** The deadline that a node is told for a transaction of STEPS. */
static uint32_t deadline_ms_of(const char *configured, uint32_t timeout_ms, uint32_t steps)
{
	struct bed b = {.f = fake_start(1)};
	struct kv_config *config = kv_config_new();
	struct kv_options options = KV_OPTIONS_INIT;
	struct kv_txn *txn = kv_txn_new();
	assert_int_equal(kv_config_set(config, "endpoints", fake_endpoints(b.f), NULL), KV_OK);
	if (configured)
		assert_int_equal(kv_config_set(config, "timeout_ms", configured, NULL), KV_OK);
	assert_int_equal(kv_open(config, &b.client, NULL), KV_OK);
	options.timeout_ms = timeout_ms;
	for (uint32_t i = 0; i < steps; i++)
		kv_txn_add(txn, 1, kv_slice_str("k"), 1);
	bed_script_status(&b, "k", KV_REFUSED, /* in_doubt= */ false, 1);
	assert_int_equal(kv_txn_commit(b.client, &options, txn, NULL, NULL), KV_REFUSED);
	uint32_t deadline_ms = fake_request(b.f, 0).deadline_ms;
	kv_txn_free(txn);
	kv_config_free(config);
	bed_free(&b);
	return deadline_ms;
}

static void only_the_default_timeout_grows_with_the_size(void **state)
{
	assert_in_range(deadline_ms_of(NULL, 0, KV_TXN_LARGE_STEPS_MAX), 20001, 41000);
	assert_in_range(deadline_ms_of("20000", 0, KV_TXN_LARGE_STEPS_MAX), 1, 20000);
	assert_in_range(deadline_ms_of(NULL, 20000, KV_TXN_LARGE_STEPS_MAX), 1, 20000);
}

static void every_try_has_the_same_id_and_doubt_reports_it(void **state)
{
	struct bed b = bed_make(1, "20000");
	struct kv_txn *txn = kv_txn_new();
	kv_txn_add(txn, 1, kv_slice_str("k"), 1);
	bed_script_status(&b, "k", KV_CONFLICT, /* in_doubt= */ false, 1);
	bed_script(&b, "k", FAKE_DROP, 3);
	assert_int_not_equal(kv_txn_commit(b.client, NULL, txn, NULL, &b.err), KV_OK);
	assert_true(b.err.in_doubt);
	assert_int_equal(fake_request_count(b.f), 4);
	for (uint32_t i = 0; i < 4; i++) {
		struct fake_request sent = fake_request(b.f, i);
		assert_int_equal(sent.opcode, OP_TXN);
		assert_int_equal(sent.rid.client, b.err.write.client);
		assert_int_equal(sent.rid.seq, b.err.write.seq);
		assert_int_equal(sent.t0, b.err.write.t0);
		assert_int_equal(sent.attempt > 0, i > 1);
	}
	char text[KV_WRITE_TEXT_SIZE(0)];
	enum kv_write_outcome outcome;
	assert_true(kv_write_id_format(&b.err.write, kv_slice_of(NULL, 0), text, sizeof text) < sizeof text);
	bed_script_status(&b, "k", KV_UNSUPPORTED, /* in_doubt= */ false, 1);
	assert_int_equal(kv_outcome_text(b.client, NULL, text, &outcome, NULL, NULL), KV_UNSUPPORTED);
	assert_int_equal(fake_request(b.f, 4).opcode, OP_TXN_OUTCOME);
	assert_int_equal(fake_request(b.f, 4).rid.seq, b.err.write.seq);
	kv_txn_free(txn);
	bed_free(&b);
}

/** Any user who knows the ID can cancel the transaction, and IDs end up in logs. */
static void an_id_tells_nothing_about_the_next_one(void **state)
{
	struct bed b = bed_make(1, "20000");
	struct kv_txn *txn = kv_txn_new();
	struct kv_write_id id;
	uint64_t clients[4];
	kv_txn_add(txn, 1, kv_slice_str("k"), 1);
	bed_script_status(&b, "k", KV_CONDITION_FAILED, /* in_doubt= */ false, 2);
	for (uint32_t i = 0; i < 2; i++) {
		assert_int_equal(kv_txn_commit(b.client, NULL, txn, NULL, NULL), KV_CONDITION_FAILED);
		clients[i] = fake_request(b.f, i).rid.client;
	}
	for (uint32_t i = 2; i < 4; i++) {
		assert_int_equal(kv_write_id_new(b.client, 0, &id, NULL), KV_OK);
		clients[i] = id.client;
	}
	for (uint32_t i = 0; i < 4; i++) {
		for (uint32_t j = 0; j < i; j++)
			assert_true(MAX(clients[i], clients[j]) - MIN(clients[i], clients[j]) > UINT16_MAX);
	}
	kv_txn_free(txn);
	bed_free(&b);
}

/* ---- The replicas of the record ---- */

enum { PLACED_COUNT = 40, KEY_TEXT_SIZE = 16 };

static struct kv_slice numbered_key(uint32_t number, char text[KEY_TEXT_SIZE])
{
	snprintf(text, KEY_TEXT_SIZE, "k%u", number);
	return kv_slice_str(text);
}

static struct kv_location location_of(struct bed *b, struct kv_slice key)
{
	struct kv_location location;
	assert_int_equal(kv_locate(b->client, key, &location, NULL), KV_OK);
	return location;
}

static struct kv_location location_of_record(struct bed *b, uint64_t client, uint64_t seq)
{
	uint8_t bytes[TXN_RECORD_KEY_SIZE];
	struct slice key = txn_record_key_of(client, seq, bytes);
	return location_of(b, kv_slice_of(key.data, key.size));
}

/** A bit for each node. */
static uint32_t replicas_of(struct kv_location location)
{
	uint32_t bits = 0;
	for (uint16_t i = 0; i < location.node_count; i++)
		bits |= 1u << location.nodes[i];
	return bits;
}

/** Commits a transaction on two keys, which the first node that gets it refuses. Returns the ID that it had. */
static struct request_id id_of_transfer(struct bed *b, struct kv_slice from, struct kv_slice to)
{
	for (uint32_t node = 0; node < FAKE_NODES_MAX; node++)
		fake_script(b->f, node, (struct fake_step){FAKE_STATUS, .count = 1, .status = KV_CONDITION_FAILED});

	struct kv_txn *txn = kv_txn_new();
	kv_txn_add(txn, 1, from, -1);
	kv_txn_add(txn, 1, to, 1);
	assert_int_equal(kv_txn_commit(b->client, NULL, txn, NULL, NULL), KV_CONDITION_FAILED);
	kv_txn_free(txn);

	for (uint32_t node = 0; node < FAKE_NODES_MAX; node++)
		fake_heal(b->f, node);
	return fake_request(b->f, fake_request_count(b->f) - 1).rid;
}

static void the_record_has_the_replicas_of_the_first_key(void **state)
{
	struct bed b = bed_make(FAKE_NODES_MAX, "20000");
	char text[KEY_TEXT_SIZE];
	for (uint32_t i = 0; i < PLACED_COUNT; i++) {
		struct request_id rid = id_of_transfer(&b, numbered_key(i, text), kv_slice_str("other"));
		assert_int_equal(replicas_of(location_of_record(&b, rid.client, rid.seq)),
				 replicas_of(location_of(&b, kv_slice_str(text))));
	}
	bed_free(&b);
}

static void so_has_that_of_a_clients_first_request(void **state)
{
	struct bed b = {.f = fake_start(FAKE_NODES_MAX)};
	char text[KEY_TEXT_SIZE];
	for (uint32_t i = 0; i < PLACED_COUNT; i++) {
		b.client = bed_open_client(fake_address(b.f, 0), "20000");
		struct request_id rid = id_of_transfer(&b, numbered_key(i, text), kv_slice_str("other"));
		assert_int_equal(replicas_of(location_of_record(&b, rid.client, rid.seq)),
				 replicas_of(location_of(&b, kv_slice_str(text))));
		kv_close(b.client, 0);
	}
	fake_stop(b.f);
}

enum { DEAD_NODES = 0x3 }; /* a bit for each */

/** Half of the keys have no quorum, and the client has noticed that. */
static struct bed bed_without_two_nodes(void)
{
	struct bed b = bed_make(FAKE_NODES_MAX, "20000");
	for (uint32_t node = 0; node < 2; node++) {
		fake_kill(b.f, node);

		/* The first may only find the old connection closed. */
		for (uint32_t i = 0; i < 2; i++)
			assert_int_not_equal(kv_ping(b.client, fake_address(b.f, node), 0, NULL, NULL), KV_OK);
	}
	return b;
}

static bool has_quorum(struct kv_location location) { return (replicas_of(location) & DEAD_NODES) != DEAD_NODES; }

static struct kv_slice find_key(struct bed *b, bool with_quorum, char text[KEY_TEXT_SIZE])
{
	uint32_t number = 0;
	while (has_quorum(location_of(b, numbered_key(number, text))) != with_quorum)
		number++;
	return kv_slice_str(text);
}

static void the_record_passes_a_key_without_a_quorum(void **state)
{
	struct bed b = bed_without_two_nodes();
	char texts[2][KEY_TEXT_SIZE];
	struct kv_slice lost = find_key(&b, /* with_quorum= */ false, texts[0]);
	struct kv_slice healthy = find_key(&b, /* with_quorum= */ true, texts[1]);

	struct request_id rid = id_of_transfer(&b, lost, healthy);
	assert_int_equal(replicas_of(location_of_record(&b, rid.client, rid.seq)),
			 replicas_of(location_of(&b, healthy)));
	bed_free(&b);
}

static void an_id_that_is_made_in_advance_avoids_dead_nodes(void **state)
{
	struct bed b = bed_without_two_nodes();
	for (uint32_t i = 0; i < PLACED_COUNT; i++) {
		struct kv_write_id id;
		assert_int_equal(kv_write_id_new(b.client, 0, &id, NULL), KV_OK);
		assert_true(has_quorum(location_of_record(&b, id.client, id.seq)));
	}
	bed_free(&b);
}

static void an_id_that_is_made_for_a_key_has_its_partition(void **state)
{
	struct bed b = bed_make(FAKE_NODES_MAX, "20000");
	struct kv_write_id id;
	char text[KEY_TEXT_SIZE];
	for (uint32_t i = 0; i < PLACED_COUNT; i++) {
		assert_int_equal(kv_write_id_new_for(b.client, numbered_key(i, text), 0, &id, NULL), KV_OK);
		assert_int_equal(location_of_record(&b, id.client, id.seq).partition,
				 location_of(&b, kv_slice_str(text)).partition);
	}
	assert_int_equal(kv_write_id_new_for(b.client, kv_slice_str(""), 0, &id, &b.err), KV_INVALID);
	assert_non_null(strstr(b.err.message, "the key is empty"));
	bed_free(&b);
}

/* ---- With a callback ---- */

static void note_status(struct kv_client *client, const struct kv_error *error, const struct kv_item *item,
			void *arg)
{
	*(enum kv_status *)arg = error->status;
}

static void an_asynchronous_commit_outlives_its_transaction(void **state)
{
	struct bed b = bed_make(1, "20000");
	struct kv_txn *txn = kv_txn_new();
	enum kv_status status = KV_INTERNAL;
	kv_txn_put(txn, 1, kv_slice_str("k"), kv_slice_str("v"), 0);
	bed_script(&b, "k", FAKE_DROP, 1);
	bed_script_status(&b, "k", KV_CONDITION_FAILED, /* in_doubt= */ false, 1);
	assert_int_equal(kv_txn_commit_async(b.client, NULL, txn, note_status, &status, NULL), KV_OK);
	kv_txn_free(txn);
	kv_close(TAKE_PTR(b.client), 20000);
	assert_int_equal(status, KV_CONDITION_FAILED);
	bed_free(&b);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_invalid_transaction_is_not_sent),
		cmocka_unit_test(only_the_default_timeout_grows_with_the_size),
		cmocka_unit_test(every_try_has_the_same_id_and_doubt_reports_it),
		cmocka_unit_test(an_id_tells_nothing_about_the_next_one),
		cmocka_unit_test(the_record_has_the_replicas_of_the_first_key),
		cmocka_unit_test(so_has_that_of_a_clients_first_request),
		cmocka_unit_test(the_record_passes_a_key_without_a_quorum),
		cmocka_unit_test(an_id_that_is_made_in_advance_avoids_dead_nodes),
		cmocka_unit_test(an_id_that_is_made_for_a_key_has_its_partition),
		cmocka_unit_test(an_asynchronous_commit_outlives_its_transaction),
	};
	return test_run("client_txn", tests);
}
