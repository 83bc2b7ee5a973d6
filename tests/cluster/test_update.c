/* SPDX-License-Identifier: Apache-2.0 */
/* kv_update against real nodes. */
#include "tests/cluster/harness.h"

#include <kv/catalog.h>
#include <kv/txn.h>
#include <kv/update.h>
#include <stdatomic.h>

#include "tests/cluster/cluster.h"

static struct kv_item item;

static enum kv_status run(struct cluster *c, const struct kv_options *options, const struct kv_update *update)
{
	kv_item_release(&item);
	return kv_update(c->client, options, kv_slice_str("k"), update, &item, NULL);
}

static void assert_value(const char *text)
{
	assert_non_null(item.value.data);
	assert_slice_equal(slice_of(item.value.data, item.value.size), slice_str(text));
}

static void updates_compare_and_a_retry_returns_the_same_value(void **state)
{
	struct cluster *c = cluster_new(NULL);
	struct kv_options o = KV_OPTIONS_INIT;
	struct kv_update add = KV_UPDATE_INIT(KV_UPDATE_ADD_FLOAT), set = KV_UPDATE_INIT(KV_UPDATE_SET);
	struct kv_slice expected = kv_slice_str("1000000.5");
	add.value = kv_slice_str("1000000.25");
	assert_int_equal(run(c, NULL, &add), KV_OK);
	assert_value("1000000.25");

	set.value = kv_slice_str("new");
	set.if_value = &expected;
	set.return_old = true;
	assert_int_equal(run(c, NULL, &set), KV_CONDITION_FAILED);
	assert_value("1000000.25");
	o.level = KV_LEVEL_EVENTUAL;
	assert_int_equal(run(c, &o, &set), KV_INVALID);

	struct kv_write_id id;
	assert_int_equal(kv_write_id_new(c->client, 0, &id, NULL), KV_OK);
	o.level = KV_LEVEL_DEFAULT;
	o.if_present = true;
	o.write = &id;
	expected = add.value;
	assert_int_equal(run(c, &o, &set), KV_OK);
	assert_true(kv_item_existed(&item) && !kv_item_is_lost(&item));
	assert_value("1000000.25");

	id.attempt = 1;
	assert_int_equal(run(c, &o, &set), KV_OK);
	assert_true(kv_item_existed(&item) && !kv_item_is_lost(&item));
	assert_value("1000000.25");
	kv_item_release(&item);
}

struct answer {
	atomic_uint calls;
	enum kv_status status;
	char value[16];
};

static void on_answer(struct kv_client *client, const struct kv_error *error, const struct kv_item *result,
		      void *arg)
{
	struct answer *answer = arg;
	answer->status = error->status;
	if (result->value.size > 0)
		memcpy(answer->value, result->value.data, MIN(result->value.size, sizeof answer->value - 1));
	answer->calls++;
}

static bool is_answered(void *arg) { return ((struct answer *)arg)->calls > 0; }

static void an_asynchronous_update_copies_its_arguments(void **state)
{
	static struct answer applied, refused;
	struct cluster *c = cluster_new(&(struct cluster_options){.partitions = 16});
	char key[] = "k", value[] = "new", old[] = "old";
	struct kv_update set = KV_UPDATE_INIT(KV_UPDATE_SET);
	struct kv_slice expected = kv_slice_str(old);
	set.value = expected;
	assert_int_equal(run(c, NULL, &set), KV_OK);

	set.value = kv_slice_str(value);
	set.if_value = &expected;
	set.return_old = true;
	assert_int_equal(kv_update_async(c->client, NULL, kv_slice_str(key), &set, on_answer, &applied, NULL),
			 KV_OK);
	key[0] = value[0] = old[0] = 'x';
	harness_await(is_answered, &applied, 10000, "the update");
	assert_int_equal(applied.status, KV_OK);
	assert_string_equal(applied.value, "old");

	struct kv_options eventual = KV_OPTIONS_INIT;
	eventual.level = KV_LEVEL_EVENTUAL;
	assert_int_equal(kv_update_async(c->client, &eventual, kv_slice_str("k"), &set, on_answer, &refused, NULL),
			 KV_INVALID);
	assert_int_equal(kv_update_async(c->client, NULL, kv_slice_str("k"), &set, on_answer, &refused, NULL),
			 KV_OK);
	harness_await(is_answered, &refused, 10000, "the refusal");
	assert_int_equal(refused.status, KV_CONDITION_FAILED);
	assert_string_equal(refused.value, "new");
	assert_int_equal(applied.calls + refused.calls, 2);
	kv_item_release(&item);
}

static enum kv_refusal refusal_of_put(struct cluster *c, const struct kv_options *options)
{
	kv_item_release(&item);
	assert_int_equal(kv_put(c->client, options, kv_slice_str("k"), kv_slice_str("v"), &item, NULL),
			 KV_CONDITION_FAILED);
	return kv_item_refusal(&item);
}

static void every_refused_write_has_a_reason(void **state)
{
	struct cluster *c = cluster_new(NULL);
	struct kv_options o = KV_OPTIONS_INIT;
	o.level = KV_LEVEL_STRONG;
	o.if_present = true;
	assert_int_equal(refusal_of_put(c, &o), KV_REFUSAL_CONDITION);
	assert_int_equal(item.version.hlc, 0);

	kv_item_release(&item);
	o.if_present = false;
	o.fence = 2;
	assert_int_equal(kv_put(c->client, &o, kv_slice_str("k"), kv_slice_str("v"), &item, NULL), KV_OK);
	assert_int_equal(kv_item_refusal(&item), KV_REFUSAL_NONE);
	kv_item_release(&item);
	assert_int_equal(kv_add(c->client, &o, kv_slice_str("k"), 1, NULL, &item, NULL), KV_CONDITION_FAILED);
	assert_int_equal(kv_item_refusal(&item), KV_REFUSAL_NOT_INTEGER);
	o.fence = 1;
	assert_int_equal(refusal_of_put(c, &o), KV_REFUSAL_FENCE);

	struct kv_write_id id;
	enum kv_write_outcome outcome;
	assert_int_equal(kv_write_id_new(c->client, 0, &id, NULL), KV_OK);
	assert_int_equal(kv_outcome(c->client, NULL, kv_slice_str("k"), &id, &outcome, NULL, NULL), KV_OK);
	o.write = &id;
	assert_int_equal(refusal_of_put(c, &o), KV_REFUSAL_UNKNOWN);
	kv_item_release(&item);
}

static void a_repeated_refusal_reports_what_the_key_has(void **state)
{
	struct cluster *c = cluster_new(&(struct cluster_options){.partitions = 16});
	struct kv_options o = KV_OPTIONS_INIT;
	struct kv_update set = KV_UPDATE_INIT(KV_UPDATE_SET);
	struct kv_write_id id;
	set.value = kv_slice_str("old");
	assert_int_equal(run(c, NULL, &set), KV_OK);
	const struct kv_version current = item.version;
	o.if_absent = true;
	o.write = &id;
	for (int as_update = 0; as_update < 2; as_update++) {
		assert_int_equal(kv_write_id_new(c->client, 0, &id, NULL), KV_OK);
		for (id.attempt = 0; id.attempt < 3; id.attempt++) {
			if (as_update)
				assert_int_equal(run(c, &o, &set), KV_CONDITION_FAILED);
			else
				refusal_of_put(c, &o);
			assert_int_equal(kv_version_compare(item.version, current), 0);
			assert_int_equal(kv_item_refusal(&item), KV_REFUSAL_CONDITION);
			assert_int_equal(kv_item_existed(&item), as_update);
			assert_value("old");
		}
	}
	/* The key that made it fail is gone, so nothing that is there now explains the refusal. */
	struct kv_options strong = KV_OPTIONS_INIT;
	strong.level = KV_LEVEL_STRONG;
	assert_int_equal(kv_del(c->client, &strong, kv_slice_str("k"), NULL, NULL), KV_OK);
	assert_int_equal(run(c, &o, &set), KV_CONDITION_FAILED);
	assert_true(kv_item_refusal(&item) == KV_REFUSAL_UNKNOWN && kv_item_is_lost(&item));
	kv_item_release(&item);
}

static void a_session_forgets_older_versions_when_the_results_of_its_commit_are_lost(void **state)
{
	static const char large[100000];
	struct cluster *c = cluster_new(&(struct cluster_options){.partitions = 16});
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	struct kv_options o = KV_OPTIONS_INIT;
	struct kv_write_id id;
	policy.strong_writes = 1;
	assert_int_equal(kv_bucket_create(c->client, "bank", &policy, 0, &o.bucket, NULL), KV_OK);
	o.level = KV_LEVEL_STRONG;
	assert_int_equal(kv_put(c->client, &o, kv_slice_str("large"), kv_slice_of(large, sizeof large), NULL, NULL),
			 KV_OK);
	struct kv_session *session = o.session = kv_session_new();
	assert_int_equal(kv_put(c->client, &o, kv_slice_str("k"), kv_slice_str("old"), NULL, NULL), KV_OK);

	/* The first try, whose response the session never gets. */
	struct kv_txn *txn = kv_txn_new();
	kv_txn_get(txn, o.bucket, kv_slice_str("large"));
	kv_txn_put(txn, o.bucket, kv_slice_str("k"), kv_slice_str("new"), 0);
	assert_int_equal(kv_write_id_new(c->client, 0, &id, NULL), KV_OK);
	o.write = &id;
	o.session = NULL;
	assert_int_equal(kv_txn_commit(c->client, &o, txn, NULL, NULL), KV_OK);
	id.attempt = 1;
	o.session = session;
	assert_int_equal(kv_txn_commit(c->client, &o, txn, &item, NULL), KV_OK);
	assert_true(kv_item_is_lost(&item));
	kv_txn_free(txn);
	kv_item_release(&item);

	/* The token says that it has forgotten keys. */
	uint8_t token[KV_SESSION_TOKEN_SIZE_MAX];
	assert_true(kv_session_export(session, token) >= 2);
	assert_int_equal(token[1], 1);
	o.write = NULL;
	o.level = KV_LEVEL_SESSION;
	assert_int_equal(kv_get(c->client, &o, kv_slice_str("k"), &item, NULL), KV_OK);
	assert_value("new");
	kv_item_release(&item);
	kv_session_free(session);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(updates_compare_and_a_retry_returns_the_same_value),
		harness_test(an_asynchronous_update_copies_its_arguments),
		harness_test(every_refused_write_has_a_reason),
		harness_test(a_repeated_refusal_reports_what_the_key_has),
		harness_test(a_session_forgets_older_versions_when_the_results_of_its_commit_are_lost),
	};
	return harness_run(argc, argv, "update", tests);
}
