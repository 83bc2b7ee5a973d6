/* SPDX-License-Identifier: Apache-2.0 */
/* The recipe for a crash of the caller: an ID is saved before the write, and a new client repeats the write with it. */
#include "tests/cluster/harness.h"

#include <kv/catalog.h>
#include <kv/txn.h>
#include <semaphore.h>

#include "tests/cluster/cluster.h"

enum { ROUNDS = 10, CALL_MS = 20000 };

static uint32_t bank;

static struct kv_write_id new_id(struct cluster *c)
{
	struct kv_write_id id;
	assert_int_equal(kv_write_id_new(c->client, CALL_MS, &id, NULL), KV_OK);
	return id;
}

/** Returns the sum. */
static int64_t add_anew(struct cluster *c, const char *key, int64_t delta, const struct kv_write_id *id)
{
	struct kv_client *client = cluster_open_client(c->endpoints, CALL_MS);
	struct kv_options o = KV_OPTIONS_INIT;
	int64_t sum;
	o.write = id;
	enum kv_status status = kv_add(client, &o, kv_slice_str(key), delta, &sum, NULL, NULL);
	kv_close(client, 0);
	assert_int_equal(status, KV_OK);
	return sum;
}

static void an_increment_counts_once(void **state)
{
	struct cluster *c = cluster_new(NULL);
	for (unsigned round = 0; round < ROUNDS; round++) {
		const char key[] = {(char)('a' + round), '\0'};
		const struct kv_write_id id = new_id(c);
		assert_int_equal(add_anew(c, key, 1000, &id), 1000);
		assert_int_equal(add_anew(c, key, 1, NULL), 1001);
		assert_int_equal(add_anew(c, key, 1000, &id), 1000);
		assert_int_equal(add_anew(c, key, 0, NULL), 1001);
	}
}

static void a_put_does_not_undo_a_later_one(void **state)
{
	struct cluster *c = cluster_new(NULL);
	const struct kv_write_id id = new_id(c);
	struct kv_options saved = KV_OPTIONS_INIT, strong = KV_OPTIONS_INIT;
	saved.write = &id;
	saved.timeout_ms = strong.timeout_ms = CALL_MS;
	strong.level = KV_LEVEL_STRONG;
	assert_int_equal(kv_put(c->client, &saved, kv_slice_str("k"), kv_slice_str("1"), NULL, NULL), KV_OK);
	assert_int_equal(kv_put(c->client, &strong, kv_slice_str("k"), kv_slice_str("2"), NULL, NULL), KV_OK);
	assert_int_equal(kv_put(c->client, &saved, kv_slice_str("k"), kv_slice_str("1"), NULL, NULL), KV_OK);
	assert_int_equal(add_anew(c, "k", 0, NULL), 2);
}

static void an_eventual_put_that_names_its_level_each_time_does_not_undo_a_later_one(void **state)
{
	struct cluster *c = cluster_new(NULL);
	const struct kv_write_id id = new_id(c);
	struct kv_options saved = KV_OPTIONS_INIT, strong = KV_OPTIONS_INIT;
	saved.write = &id;
	saved.level = KV_LEVEL_EVENTUAL;
	saved.acks = KV_ACKS_ALL;
	saved.timeout_ms = strong.timeout_ms = CALL_MS;
	strong.level = KV_LEVEL_STRONG;
	assert_int_equal(kv_put(c->client, &saved, kv_slice_str("k"), kv_slice_str("1"), NULL, NULL), KV_OK);
	assert_int_equal(kv_put(c->client, &strong, kv_slice_str("k"), kv_slice_str("2"), NULL, NULL), KV_OK);
	assert_int_equal(kv_put(c->client, &saved, kv_slice_str("k"), kv_slice_str("1"), NULL, NULL), KV_OK);
	assert_int_equal(add_anew(c, "k", 0, NULL), 2);
}

static enum kv_status pay(struct cluster *c, const struct kv_write_id *id, struct kv_error *err)
{
	struct kv_options o = KV_OPTIONS_INIT;
	struct kv_txn *txn = kv_txn_new();
	o.write = id;
	kv_txn_add(txn, bank, kv_slice_str("alice"), -10);
	kv_txn_add(txn, bank, kv_slice_str("bob"), 10);
	enum kv_status status = kv_txn_commit(c->client, &o, txn, NULL, err);
	kv_txn_free(txn);
	return status;
}

struct payment {
	struct cluster *cluster;
	struct kv_write_id id;
};

static bool is_paid(void *arg)
{
	struct payment *p = arg;
	return pay(p->cluster, &p->id, NULL) == KV_OK;
}

struct told_outcome {
	sem_t done;
	enum kv_write_outcome outcome;
};

static void on_outcome(struct kv_client *client, const struct kv_error *error, const struct kv_item *item,
		       void *arg)
{
	struct told_outcome *told = arg;
	told->outcome = kv_item_outcome(item);
	sem_post(&told->done);
}

static void assert_committed(struct told_outcome *told)
{
	while (sem_wait(&told->done) != 0)
		continue;
	assert_int_equal(told->outcome, KV_WRITE_COMMITTED);
}

/** Asks in the default bucket, in both forms of the call. */
static void assert_found(struct cluster *c, struct kv_slice key, const struct kv_write_id *id)
{
	const struct kv_options o = {.size = sizeof o, .timeout_ms = CALL_MS};
	struct told_outcome told;
	assert_int_equal(kv_outcome(c->client, &o, key, id, &told.outcome, NULL, NULL), KV_OK);
	assert_int_equal(told.outcome, KV_WRITE_COMMITTED);
	sem_init(&told.done, 0, 0);
	assert_int_equal(kv_outcome_async(c->client, &o, key, id, on_outcome, &told, NULL), KV_OK);
	assert_committed(&told);
}

/** Writes with IDs as 0.6.0 makes them at high counts. They seem to name a transaction, a small bucket or a large one. */
static void assert_old_ids_are_found(struct cluster *c)
{
	static const struct {
		uint64_t client, count;
	} plain[] = {{1, 2 << 24}, {UINT64_C(9) << 48, 3 << 24}, {UINT64_C(5000) << 48, 3 << 24}};
	for (size_t i = 0; i < sizeof plain / sizeof *plain; i++) {
		struct kv_write_id id = new_id(c);
		id.client = plain[i].client;
		id.seq = id.seq >> 28 << 28 | plain[i].count << 2; /* the layout of proto/request_id.h */
		const struct kv_options o = {.size = sizeof o, .bucket = bank, .write = &id, .timeout_ms = CALL_MS};
		assert_int_equal(kv_add(c->client, &o, kv_slice_str("old"), 1, NULL, NULL, NULL), KV_OK);
		assert_found(c, kv_slice_str("old"), &id);
	}
}

static void a_committed_transaction_is_never_reported_as_not_applied(void **state)
{
	struct cluster *c = cluster_new(NULL);
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	struct kv_error err;
	policy.strong_writes = true;
	assert_int_equal(kv_bucket_create(c->client, "bank", &policy, CALL_MS, NULL, NULL), KV_OK);
	assert_int_equal(kv_bucket_find(c->client, "bank", CALL_MS, &bank, NULL), KV_OK);
	struct payment p = {.cluster = c, .id = new_id(c)};
	harness_await(is_paid, &p, CALL_MS, "the nodes confirm the bucket");
	const struct kv_write_id added = new_id(c);
	const struct kv_options in_bank = {
		.size = sizeof in_bank, .bucket = bank, .write = &added, .timeout_ms = CALL_MS};
	assert_int_equal(kv_add(c->client, &in_bank, kv_slice_str("fees"), 1, NULL, NULL, NULL), KV_OK);
	assert_found(c, kv_slice_str("fees"), &added);
	assert_found(c, kv_slice_str("fees"), &p.id);
	assert_old_ids_are_found(c);
	struct told_outcome told;
	sem_init(&told.done, 0, 0);
	assert_int_equal(kv_txn_outcome_async(c->client,
					      &(struct kv_options){.size = sizeof in_bank, .timeout_ms = CALL_MS},
					      &p.id, on_outcome, &told, NULL),
			 KV_OK);
	assert_committed(&told);
	process_kill(&c->nodes[1]);
	process_kill(&c->nodes[2]);
	assert_int_not_equal(pay(c, &p.id, &err), KV_OK);
	assert_true(err.in_doubt);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(an_increment_counts_once),
		harness_test(a_put_does_not_undo_a_later_one),
		harness_test(an_eventual_put_that_names_its_level_each_time_does_not_undo_a_later_one),
		harness_test(a_committed_transaction_is_never_reported_as_not_applied),
	};
	return harness_run(argc, argv, "saved_id", tests);
}
