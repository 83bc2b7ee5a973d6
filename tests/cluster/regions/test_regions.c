/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The client library on a cluster across regions. Each node is a region, and the client is in that of node NEAR. The nodes' counters
 * show where requests went; tests/sim/regions measures the times.
 */
#include "tests/cluster/harness.h"

#include "tests/cluster/cluster.h"

enum { NODES = 3, NEAR = 1, ONE_WAY_MS = 60, KEYS = 12, WAIT_MS = 30000 };

static struct cluster *cluster;
static struct kv_client *client;

/** Between the region of NEAR, with its clients, and the others. */
static void set_border(bool cut)
{
	const struct proxy_weather weather = {.cut = cut, .delay_ms = ONE_WAY_MS};
	for (unsigned far = 0; far < NODES; far++) {
		if (far == NEAR)
			continue;
		proxy_set(cluster->net, far, NEAR, &weather);
		proxy_set(cluster->net, NEAR, far, &weather);
		proxy_set(cluster->net, far, PROXY_CLIENTS, &weather);
		proxy_set(cluster->net, PROXY_CLIENTS, far, &weather);
	}
}

/* Distances are minima, so they must be there before the nodes first hear of each other. */
static int setup(void **state)
{
	struct kv_error err;
	cluster = cluster_new_unformed(&(struct cluster_options){.nodes = NODES, .proxied = true});
	set_border(/* cut= */ false);
	assert_int_equal(cluster_form(cluster, NEAR, /* partitions= */ 64, &err), KV_OK);
	cluster_await_together(cluster);
	return 0;
}

static enum kv_status write_key(const char *prefix, unsigned i, bool increments, struct kv_error *err)
{
	struct kv_options options = KV_OPTIONS_INIT;
	char key[32];
	snprintf(key, sizeof key, "%s%u", prefix, i);
	options.level = KV_LEVEL_STRONG;
	return increments ? kv_add(client, &options, kv_slice_str(key), 1, NULL, NULL, err)
			  : kv_put(client, &options, kv_slice_str(key), kv_slice_str("v"), NULL, err);
}

static uint64_t started_far_away(void)
{
	uint64_t count = 0;
	for (unsigned i = 0; i < NODES; i++)
		count += i == NEAR ? 0 : cluster_counter_of(cluster, i, "ops_started");
	return count;
}

static bool all_stay_near(void *arg)
{
	struct kv_options eventual = KV_OPTIONS_INIT;
	eventual.level = KV_LEVEL_EVENTUAL;
	uint64_t before = started_far_away();
	for (unsigned i = 0; i < KEYS; i++) {
		char key[32];
		snprintf(key, sizeof key, "absent%u", i);
		if (kv_get(client, &eventual, kv_slice_str(key), NULL, NULL) != KV_NOT_FOUND ||
		    write_key("counter", i, /* increments= */ true, NULL) != KV_OK)
			return false;
	}
	return started_far_away() == before;
}

static void a_client_without_a_zone_finds_its_region(void **state)
{
	/* It is given a distant node only. */
	client = cluster_open_client(proxy_client_address(cluster->net, 0), harness_call_ms(5000));
	harness_await(all_stay_near, NULL, WAIT_MS, "all requests to go to the near node");
}

static bool is_refused_for_certain(void *arg)
{
	struct kv_error err;
	enum kv_status status = write_key("cut", 0, /* increments= */ true, &err);
	assert_int_not_equal(status, KV_OK);
	assert_false(err.in_doubt);
	return status == KV_UNAVAILABLE;
}

static void a_region_that_is_cut_off_refuses_strong_writes_and_serves_others(void **state)
{
	struct kv_error err;
	/* By now HELLO reports that the cluster spans regions. */
	kv_close(client, 0);
	client = cluster_open_client(proxy_client_address(cluster->net, 0), harness_call_ms(5000));
	harness_await(all_stay_near, NULL, WAIT_MS, "all requests to go to the near node");
	set_border(/* cut= */ true);
	harness_await(is_refused_for_certain, NULL, WAIT_MS, "a refusal");
	for (unsigned i = 0; i < KEYS / 2; i++) {
		assert_int_equal(write_key("cut", i, /* increments= */ i % 2, &err), KV_UNAVAILABLE);
		assert_false(err.in_doubt);
	}
	struct kv_options eventual = KV_OPTIONS_INIT;
	eventual.level = KV_LEVEL_EVENTUAL;
	assert_int_equal(kv_put(client, &eventual, kv_slice_str("eventual"), kv_slice_str("v"), NULL, &err), KV_OK);
	set_border(/* cut= */ false);
	harness_await(all_stay_near, NULL, WAIT_MS, "strong writes to work again");
	kv_close(client, 0);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_client_without_a_zone_finds_its_region),
		cmocka_unit_test(a_region_that_is_cut_off_refuses_strong_writes_and_serves_others),
	};
	return harness_run_shared(argc, argv, "cluster_regions", tests, setup);
}
