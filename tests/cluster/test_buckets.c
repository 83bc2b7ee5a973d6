/* SPDX-License-Identifier: Apache-2.0 */
/* The policy of buckets as the library and bare connections meet it, on nodes with several shards. */
#include "tests/cluster/harness.h"

#include <kv/catalog.h>

#include "tests/cluster/cluster.h"

enum { CALL_MS = 20000, KEYS = 40 };

#define MUST(call)                                                                                                 \
	do {                                                                                                       \
		if ((call) != KV_OK)                                                                               \
			fail_msg("%s: %s", #call, err.message);                                                    \
	} while (0)

static struct kv_error err;
static struct cluster *c;

static int setup(void **state)
{
	c = cluster_new(&(struct cluster_options){.nodes = 4, .partitions = 16, .shards = 2});
	return 0;
}

static struct kv_options create(const char *name, const struct kv_bucket_policy *policy)
{
	struct kv_options options = KV_OPTIONS_INIT;
	options.receipt = true;
	MUST(kv_bucket_create(c->client, name, policy, CALL_MS, NULL, &err));
	MUST(kv_bucket_find(c->client, name, CALL_MS, &options.bucket, &err));
	return options;
}

static enum kv_level level_of_put(struct kv_client *client, const struct kv_options *options)
{
	struct kv_item item;
	MUST(kv_put(client, options, kv_slice_str("key"), kv_slice_str("value"), &item, &err));
	enum kv_level level = item.receipt->asked;
	kv_item_release(&item);
	return level;
}

static void an_open_client_follows_each_change_at_once(void **state)
{
	static const enum kv_level levels[] = {KV_LEVEL_STRONG, KV_LEVEL_SESSION, KV_LEVEL_STRONG,
					       KV_LEVEL_EVENTUAL, KV_LEVEL_DEFAULT};
	struct kv_options options = create("changing", NULL);
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	for (size_t i = 0; i < ARRAY_SIZE(levels); i++) {
		policy.level = levels[i];
		MUST(kv_bucket_set(c->client, "changing", &policy, KV_POLICY_LEVEL, CALL_MS, &err));
		enum kv_level expected = levels[i] == KV_LEVEL_DEFAULT ? KV_LEVEL_STRONG : levels[i];
		struct kv_item item;
		assert_int_equal(level_of_put(c->client, &options), expected);
		MUST(kv_get(c->client, &options, kv_slice_str("key"), &item, &err));
		assert_int_equal(item.receipt->asked, expected);
		kv_item_release(&item);
	}
}

static void a_configured_level_overrides_the_default_but_not_strong_writes(void **state)
{
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	policy.level = KV_LEVEL_STRONG;
	struct kv_options preferred = create("preferred", &policy);
	policy.strong_writes = true;
	struct kv_options required = create("required", &policy);
	struct kv_config *config = kv_config_new();
	struct kv_client *client;
	MUST(kv_config_set(config, "endpoints", c->endpoints, &err));
	MUST(kv_config_set(config, "level", "eventual", &err));
	MUST(kv_config_set(config, "no_sync", "true", &err));
	MUST(kv_config_set(config, "timeout_ms", "20000", &err));
	MUST(kv_open(config, &client, &err));
	kv_config_free(config);
	assert_int_equal(level_of_put(client, &preferred), KV_LEVEL_EVENTUAL);
	assert_int_equal(level_of_put(client, &required), KV_LEVEL_STRONG);
	kv_close(client, 0);
}

/* One of the four nodes is no replica of the key, and forwards. */
static void every_node_applies_the_policy_to_a_bare_request(void **state)
{
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	policy.strong_writes = true;
	policy.ttl_ms = 3600000;
	uint32_t bucket = create("bare", &policy).bucket;
	for (unsigned i = 0; i < c->count; i++) {
		struct wire w;
		struct msg m = {.opcode = OP_PUT}, reply;
		m.request = (struct msg_request){
			.bucket = bucket, .key = slice_str("key"), .receipt_wanted = true, .deadline_ms = 5000};
		cluster_connect(&w, c->nodes[i].client);
		assert_int_equal(wire_hello(&w, HELLO_CLIENT), KV_OK);
		assert_true(wire_call(&w, &m, &reply));
		assert_int_equal(reply.result.status, KV_OK);
		assert_int_equal(reply.result.receipt->asked, LEVEL_STRONG);
		m.request.level = LEVEL_EVENTUAL;
		assert_true(wire_call(&w, &m, &reply));
		assert_int_equal(reply.result.status, KV_REFUSED);
		m.opcode = OP_GET;
		m.request.level = LEVEL_STRONG;
		assert_true(wire_call(&w, &m, &reply));
		assert_int_not_equal(reply.result.expires_ms, 0);
		wire_close(&w);
	}
}

static bool expires(const struct kv_options *options, const char *key)
{
	struct kv_item item;
	MUST(kv_get(c->client, options, kv_slice_str(key), &item, &err));
	bool has_expiry = item.expires_ms != 0;
	kv_item_release(&item);
	return has_expiry;
}

static void increments_and_appends_give_the_default_ttl_only_to_new_keys(void **state)
{
	struct kv_options options = create("brief", NULL);
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	options.level = KV_LEVEL_STRONG;
	policy.ttl_ms = 3600000;
	MUST(kv_add(c->client, &options, kv_slice_str("before"), 1, NULL, NULL, &err));
	MUST(kv_bucket_set(c->client, "brief", &policy, KV_POLICY_TTL, CALL_MS, &err));
	MUST(kv_add(c->client, &options, kv_slice_str("before"), 1, NULL, NULL, &err));
	MUST(kv_add(c->client, &options, kv_slice_str("sum"), 1, NULL, NULL, &err));
	MUST(kv_append(c->client, &options, kv_slice_str("log"), kv_slice_str("line"), NULL, NULL, &err));
	assert_false(expires(&options, "before"));
	assert_true(expires(&options, "sum"));
	assert_true(expires(&options, "log"));
}

static enum kv_status put_numbered(const struct kv_options *options, unsigned i)
{
	char key[16];
	snprintf(key, sizeof key, "key%02u", i);
	return kv_put(c->client, options, kv_slice_str(key), kv_slice_str("value"), NULL, &err);
}

/* Deletes what is accepted, so that the size stays what it is. */
static bool all_are_refused(void *options)
{
	for (unsigned i = 0; i < KEYS; i++) {
		struct kv_slice key = kv_slice_str((char[]){'n', (char)('0' + i), '\0'});
		if (kv_put(c->client, options, key, kv_slice_str("value"), NULL, &err) == KV_NO_SPACE)
			continue;
		MUST(kv_del(c->client, options, key, NULL, &err));
		return false;
	}
	return true;
}

static void sizes_are_added_up_over_nodes_and_shards(void **state)
{
	struct kv_options options = create("counted", NULL);
	struct kv_usage *usage;
	options.acks = KV_ACKS_ALL;
	for (unsigned i = 0; i < KEYS + 1; i++)
		MUST(put_numbered(&options, i));
	MUST(kv_del(c->client, &options, kv_slice_str("key40"), NULL, &err));
	MUST(kv_usage_get(c->client, CALL_MS, &usage, &err));
	struct kv_bucket_usage found = {0};
	for (size_t i = 0; i < usage->count; i++)
		found = usage->buckets[i].number == options.bucket ? usage->buckets[i] : found;
	kv_usage_free(usage);
	assert_int_equal(found.keys, KEYS);
	assert_int_equal(found.bytes, KEYS * strlen("key00value"));

	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	policy.quota_bytes = found.bytes;
	MUST(kv_bucket_set(c->client, "counted", &policy, KV_POLICY_QUOTA, CALL_MS, &err));
	harness_await(all_are_refused, &options, CALL_MS, "every shard to learn that the bucket is full");
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_open_client_follows_each_change_at_once),
		cmocka_unit_test(a_configured_level_overrides_the_default_but_not_strong_writes),
		cmocka_unit_test(every_node_applies_the_policy_to_a_bare_request),
		cmocka_unit_test(increments_and_appends_give_the_default_ttl_only_to_new_keys),
		cmocka_unit_test(sizes_are_added_up_over_nodes_and_shards),
	};
	return harness_run_shared(argc, argv, "buckets", tests, setup);
}
