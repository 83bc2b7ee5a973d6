/* SPDX-License-Identifier: Apache-2.0 */
/* A strong kv_mget against real nodes: its gets share a request, and return what single ones do. */
#include "tests/cluster/harness.h"

#include <kv/catalog.h>
#include <kv/types.h>

#include "tests/cluster/cluster.h"

enum { TRIES_MAX = 300 }; /* a busy machine may miss the shared request's deadline, and the client then pauses */

static const char *const names[] = {"plain", "empty", "expiring", "deleted", "absent", "plain", "large", "hash"};
enum { COUNT = ARRAY_SIZE(names), SMALL_COUNT = 6 };

static struct kv_options strong_in(struct cluster *c, uint32_t rate)
{
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	struct kv_options options = KV_OPTIONS_INIT;
	policy.strong_writes = true;
	policy.rate = rate;

	options.level = KV_LEVEL_STRONG;
	assert_int_equal(kv_bucket_create(c->client, "b", &policy, 0, &options.bucket, NULL), KV_OK);
	return options;
}

static void put(struct cluster *c, const struct kv_options *options, const char *key, struct kv_slice value)
{
	assert_int_equal(kv_put(c->client, options, kv_slice_str(key), value, NULL, NULL), KV_OK);
}

static void fill_small(struct cluster *c, struct kv_options options)
{
	put(c, &options, "plain", kv_slice_str("v"));
	put(c, &options, "empty", kv_slice_str(""));
	put(c, &options, "deleted", kv_slice_str("v"));
	assert_int_equal(kv_del(c->client, &options, kv_slice_str("deleted"), NULL, NULL), KV_OK);

	options.ttl_ms = 3600 * 1000;
	put(c, &options, "expiring", kv_slice_str("v"));
}

static uint64_t strong_operations(struct cluster *c)
{
	uint64_t count = 0;
	for (unsigned i = 0; i < c->count; i++)
		count += cluster_counter_of(c, i, "ops_strong");
	return count;
}

static void assert_like_get(struct cluster *c, const struct kv_options *options, struct kv_slice key,
			    const struct kv_outcome *got)
{
	struct kv_outcome alone;
	(void)kv_mget(c->client, options, &key, 1, &alone, NULL);
	struct kv_item item = alone.item;
	const struct kv_error error = alone.error;

	assert_int_equal(got->error.status, error.status);
	assert_memory_equal(got->error.message, error.message,
			    strcspn(error.message, ":") + 1); /* up to the port */

	assert_int_equal(got->item.value.data == NULL, item.value.data == NULL);
	assert_slice_equal(slice_of(got->item.value.data, got->item.value.size),
			   slice_of(item.value.data, item.value.size));
	assert_memory_equal(&got->item.version, &item.version, sizeof item.version);
	assert_int_equal(got->item.expires_ms, item.expires_ms);
	assert_int_equal(got->item.staleness_ms > 0, item.staleness_ms > 0);
	assert_int_equal(kv_item_type(&got->item), kv_item_type(&item));
	kv_item_release(&item);
}

/** Returns how many strong operations the nodes have needed for the first COUNT names. */
static uint64_t mget_like_gets(struct cluster *c, const struct kv_options *options, size_t count)
{
	struct kv_slice keys[COUNT];
	struct kv_outcome outcomes[COUNT];
	for (size_t i = 0; i < count; i++)
		keys[i] = kv_slice_str(names[i]);

	uint64_t before = strong_operations(c);
	(void)kv_mget(c->client, options, keys, count, outcomes, NULL);
	uint64_t operations = strong_operations(c) - before;

	for (size_t i = 0; i < count; i++)
		assert_like_get(c, options, keys[i], &outcomes[i]);
	kv_outcomes_release(outcomes, count);
	return operations;
}

static void assert_needs_at_most(struct cluster *c, const struct kv_options *options, size_t count, uint64_t most)
{
	for (int tries = 1; mget_like_gets(c, options, count) > most; tries++)
		assert_true(tries < TRIES_MAX);
}

static void gets_share_a_request_in_any_bucket(void **state)
{
	struct cluster *c = cluster_new(NULL);
	struct kv_options options = KV_OPTIONS_INIT;
	options.level = KV_LEVEL_STRONG;
	fill_small(c, options);

	assert_needs_at_most(c, &options, SMALL_COUNT, /* most= */ 0);
}

static void a_large_value_and_a_collection_get_their_own(void **state)
{
	static const char large[1 << 20];
	const struct kv_slice hset[] = {kv_slice_str("HSET"), kv_slice_str("hash"), kv_slice_str("f"),
					kv_slice_str("v")};
	struct cluster *c = cluster_new(NULL);
	const struct kv_options options = strong_in(c, /* rate= */ 0);
	fill_small(c, options);
	put(c, &options, "large", kv_slice_of(large, sizeof large));
	assert_int_equal(kv_command(c->client, &options, hset, ARRAY_SIZE(hset), NULL, NULL), KV_OK);

	assert_needs_at_most(c, &options, COUNT, /* most= */ COUNT - SMALL_COUNT);
}

static void a_rate_limit_admits_each_key_by_itself(void **state)
{
	enum { MANY = 100 };
	struct cluster *c = cluster_new(NULL);
	const struct kv_options options = strong_in(c, /* rate= */ 10);
	struct kv_slice keys[MANY];
	struct kv_outcome outcomes[MANY];
	for (size_t i = 0; i < MANY; i++)
		keys[i] = kv_slice_str("absent");

	assert_int_equal(kv_mget(c->client, &options, keys, MANY, outcomes, NULL), KV_THROTTLED);
	size_t admitted = 0;
	for (size_t i = 0; i < MANY; i++)
		admitted += outcomes[i].error.status == KV_NOT_FOUND;
	assert_in_range(admitted, 1, MANY - 1);
	kv_outcomes_release(outcomes, MANY);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(gets_share_a_request_in_any_bucket),
		harness_test(a_large_value_and_a_collection_get_their_own),
		harness_test(a_rate_limit_admits_each_key_by_itself),
	};
	return harness_run(argc, argv, "mget", tests);
}
