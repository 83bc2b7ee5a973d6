/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/bed.h"

#include "tests/support/test.h"

static struct kv_client *open_client(const char *endpoints, const char *timeout_ms, const char *ordered)
{
	struct kv_config *config = kv_config_new();
	struct kv_client *client = NULL;
	assert_int_equal(kv_config_set(config, "endpoints", endpoints, NULL), KV_OK);
	if (timeout_ms)
		assert_int_equal(kv_config_set(config, "timeout_ms", timeout_ms, NULL), KV_OK);
	assert_int_equal(kv_config_set(config, "connect_timeout_ms", "5000", NULL), KV_OK);
	assert_int_equal(kv_config_set(config, "ordered", ordered, NULL), KV_OK);
	/* Tests count requests, which a hedge on a busy machine would upset. */
	assert_int_equal(kv_config_set(config, "hedge_ms", "0", NULL), KV_OK);
	assert_int_equal(kv_open(config, &client, NULL), KV_OK);
	kv_config_free(config);
	return client;
}

struct kv_client *bed_open_client(const char *endpoints, const char *timeout_ms)
{
	return open_client(endpoints, timeout_ms, "true");
}

static struct bed make(uint32_t nodes, const char *timeout_ms, const char *ordered)
{
	struct bed b = {.f = fake_start(nodes)};
	b.client = open_client(fake_endpoints(b.f), timeout_ms, ordered);
	/* From here on the map is known. */
	struct kv_cluster_info info;
	assert_int_equal(kv_cluster_info(b.client, &info, NULL), KV_OK);
	return b;
}

struct bed bed_make(uint32_t nodes, const char *timeout_ms) { return make(nodes, timeout_ms, "true"); }

struct bed bed_make_unordered(uint32_t nodes, const char *timeout_ms) { return make(nodes, timeout_ms, "false"); }

void bed_free(struct bed *b)
{
	kv_close(b->client, 0);
	fake_stop(b->f);
}

void bed_script(struct bed *b, const char *key, enum fake_action action, uint32_t count)
{
	fake_script(b->f, fake_owner(b->f, key), (struct fake_step){.action = action, .count = count});
}

void bed_script_status(struct bed *b, const char *key, enum kv_status status, bool in_doubt, uint32_t count)
{
	struct fake_step step = {.action = FAKE_STATUS, .status = status, .in_doubt = in_doubt, .count = count};
	fake_script(b->f, fake_owner(b->f, key), step);
}
