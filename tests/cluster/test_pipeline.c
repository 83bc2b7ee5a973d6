/* SPDX-License-Identifier: Apache-2.0 */
/* Asynchronous writes of one key share ballots and keep their order, also when their coordinator dies. */
#include "tests/cluster/harness.h"

#include <kv/catalog.h>
#include <kv/txn.h>
#include <kv/types.h>
#include <stdatomic.h>

#include "tests/cluster/cluster.h"

#define S kv_slice_str

enum { WRITES = 1200, CALL_MS = 20000, ITEM_SIZE = 200, NODES = 3 };

static struct result {
	struct kv_error error;
	int64_t number;
	unsigned position; /* among the callbacks */
} results[WRITES];

static atomic_uint ended;
static struct kv_options options;

static void on_done(struct kv_client *client, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	struct result *result = arg;
	struct kv_txn_result step;
	struct kv_reply reply;
	*result = (struct result){.error = *error, .position = ended};

	if (kv_txn_result(item, 0, &step))
		result->number = step.number;
	else if (kv_reply_next(item->value, &(size_t){0}, &reply))
		result->number = reply.number;
	ended++;
}

static bool have_ended(void *count) { return ended >= *(unsigned *)count; }

static void await_results(unsigned count) { harness_await(have_ended, &count, 2 * CALL_MS, "the callbacks"); }

static bool takes_transactions(void *client)
{
	struct kv_txn *txn = kv_txn_new();
	kv_txn_del(txn, options.bucket, S("probe"));
	enum kv_status status = kv_txn_commit(client, NULL, txn, NULL, NULL);
	kv_txn_free(txn);
	return status == KV_OK;
}

static struct cluster *cluster_with_bucket(void)
{
	struct cluster *c = cluster_new(&(struct cluster_options){.partitions = 16, .shards = 2});
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	policy.strong_writes = true;
	options = (struct kv_options){.size = sizeof options, .timeout_ms = harness_call_ms(CALL_MS)};
	ended = 0;

	assert_int_equal(kv_bucket_create(c->client, "b", &policy, CALL_MS, NULL, NULL), KV_OK);
	assert_int_equal(kv_bucket_find(c->client, "b", CALL_MS, &options.bucket, NULL), KV_OK);
	harness_await(takes_transactions, c->client, CALL_MS, "the nodes confirm the bucket");
	return c;
}

static void begin_command(struct cluster *c, unsigned i, const char *name, unsigned item_number)
{
	char item[ITEM_SIZE + 1];
	snprintf(item, sizeof item, "%0*u", ITEM_SIZE, item_number);
	const struct kv_slice words[] = {S(name), S("k"), S(item)};
	assert_int_equal(kv_command_async(c->client, &options, words, 3, on_done, &results[i], NULL), KV_OK);
}

static void assert_result(unsigned i, int64_t number)
{
	assert_string_equal(results[i].error.message, "");
	assert_int_equal(results[i].number, number);
	assert_int_equal(results[i].position, i);
}

struct count {
	struct cluster *cluster;
	const char *counter;
};

static bool is_counted(void *arg)
{
	const struct count *count = arg;
	for (unsigned i = 0; i < NODES; i++) {
		if (cluster_counter_of(count->cluster, i, count->counter) > 0)
			return true;
	}
	return false;
}

/** The node with the highest COUNTER, which is not 0. Counters are published a moment late. */
static unsigned busiest(struct cluster *c, const char *counter)
{
	struct count count = {c, counter};
	harness_await(is_counted, &count, CALL_MS, counter);

	unsigned node = 0;
	for (unsigned i = 1; i < NODES; i++) {
		if (cluster_counter_of(c, i, counter) > cluster_counter_of(c, node, counter))
			node = i;
	}
	return node;
}

static void commands_that_change_nothing_keep_their_place_while_a_set_grows_pages(void **state)
{
	static const char *const names[] = {"SREM", "SADD", "SADD"};
	struct cluster *c = cluster_with_bucket();
	for (unsigned i = 0; i < WRITES; i++)
		begin_command(c, i, names[i % 3], i / 3 * 7919 % WRITES);

	await_results(WRITES);
	for (unsigned i = 0; i < WRITES; i++)
		assert_result(i, i % 3 == 1);
	busiest(c, "ballots_combined");
}

static void transactions_form_groups_in_order(void **state)
{
	enum { COUNT = WRITES / 4 };
	struct cluster *c = cluster_with_bucket();
	struct kv_txn *txn = kv_txn_new();
	kv_txn_append(txn, options.bucket, S("k"), S("x"));
	kv_txn_put(txn, options.bucket, S("other"), S("x"), 0);
	const struct kv_options patient = {.size = sizeof patient, .timeout_ms = options.timeout_ms};
	for (unsigned i = 0; i < COUNT; i++)
		assert_int_equal(kv_txn_commit_async(c->client, &patient, txn, on_done, &results[i], NULL), KV_OK);
	kv_txn_free(txn);

	await_results(COUNT);
	for (unsigned i = 0; i < COUNT; i++)
		assert_result(i, i + 1);
	busiest(c, "txn_grouped");
}

static void pushes_keep_their_order_when_the_coordinator_dies(void **state)
{
	struct cluster *c = cluster_with_bucket();
	for (unsigned i = 0; i < WRITES / 2; i++)
		begin_command(c, i, "RPUSH", i);
	await_results(WRITES / 2);
	unsigned coordinator = busiest(c, "ballots_combined");

	for (unsigned i = WRITES / 2; i < WRITES; i++)
		begin_command(c, i, "RPUSH", i);
	await_results(WRITES / 2 + 2);
	process_kill(&c->nodes[coordinator]);

	await_results(WRITES);
	for (unsigned i = 0; i < WRITES; i++)
		assert_result(i, i + 1);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(commands_that_change_nothing_keep_their_place_while_a_set_grows_pages),
		harness_test(transactions_form_groups_in_order),
		harness_test(pushes_keep_their_order_when_the_coordinator_dies),
	};
	return harness_run(argc, argv, "pipeline", tests);
}
