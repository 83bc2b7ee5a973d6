/* SPDX-License-Identifier: Apache-2.0 */
/* Clients of one counter share fsyncs, also if they reach it through different nodes. test_increments.c adds crashes. */
#include "tests/cluster/harness.h"

#include <pthread.h>

#include "tests/cluster/cluster.h"

enum { THREADS = 48, ADDS_EACH = 25, ADDS = THREADS * ADDS_EACH, ADD_MS = 30000 };

/* An fsync during which the other clients have time to arrive, however busy the machine is. */
enum { SYNC_US = 20000 };

struct adder {
	struct kv_client *client;
	pthread_t thread;
	struct kv_error error; /* the first */
	int64_t sums[ADDS_EACH];
	struct kv_version versions[ADDS_EACH];
};

static void *add_all(void *arg)
{
	struct adder *a = arg;
	for (unsigned i = 0; i < ADDS_EACH; i++) {
		struct kv_item item;
		struct kv_error err;
		if (kv_add(a->client, NULL, kv_slice_str("counter"), 1, &a->sums[i], &item, &err) != KV_OK) {
			a->error = err;
			break;
		}
		a->versions[i] = item.version;
		kv_item_release(&item);
	}
	return NULL;
}

/** A client that sends everything to one node, as a Redis client does. */
static struct kv_client *client_of(const struct process *node)
{
	struct kv_error err;
	struct kv_client *client = NULL;
	char timeout[16];
	struct kv_config *config = kv_config_new();
	snprintf(timeout, sizeof timeout, "%u", harness_call_ms(ADD_MS));
	assert_int_equal(kv_config_set(config, "endpoints", node->client, &err), KV_OK);
	assert_int_equal(kv_config_set(config, "route", "endpoint", &err), KV_OK);
	assert_int_equal(kv_config_set(config, "timeout_ms", timeout, &err), KV_OK);
	assert_int_equal(kv_open(config, &client, &err), KV_OK);
	kv_config_free(config);
	return client;
}

/** Every sum from 1 to ADDS was returned once, and the versions rise with the sums. */
static void check_sums(const struct adder adders[THREADS])
{
	uint64_t hlcs[ADDS + 1] = {0};
	for (const struct adder *a = adders; a < adders + THREADS; a++) {
		if (a->error.status != KV_OK)
			fail_msg("an increment failed: %s: %s", kv_status_name(a->error.status), a->error.message);
		for (unsigned i = 0; i < ADDS_EACH; i++) {
			assert_in_range(a->sums[i], 1, ADDS);
			assert_int_equal(hlcs[a->sums[i]], 0);
			hlcs[a->sums[i]] = a->versions[i].hlc;
		}
	}
	for (unsigned sum = 1; sum <= ADDS; sum++)
		assert_true(hlcs[sum - 1] < hlcs[sum]);
}

static void increments_through_all_nodes_share_ballots_and_count_once(void **state)
{
	struct cluster *c = cluster_new(&(struct cluster_options){.faulty = true});
	struct kv_client *clients[CLUSTER_NODES_MAX] = {0};
	static struct adder adders[THREADS];
	uint64_t before = cluster_counter_of(c, 0, "commit_records"), forwarded = 0;
	for (unsigned i = 0; i < c->count; i++) {
		clients[i] = client_of(&c->nodes[i]);
		c->nodes[i].faults->sync_delay_us = SYNC_US;
	}
	for (unsigned i = 0, node = 0; i < THREADS; i++, node = node + 1 < c->count ? node + 1 : 0) {
		adders[i].client = clients[node];
		assert_int_equal(pthread_create(&adders[i].thread, NULL, add_all, &adders[i]), 0);
	}
	for (unsigned i = 0; i < THREADS; i++)
		pthread_join(adders[i].thread, NULL);
	for (unsigned i = 0; i < c->count; i++) {
		kv_close(clients[i], 0);
		forwarded += cluster_counter_of(c, i, "ops_forwarded");
	}
	check_sums(adders);
	uint64_t records = cluster_counter_of(c, 0, "commit_records") - before;
	fprintf(stderr, "# %d increments, %llu records written, %llu increments delegated\n", ADDS,
		(unsigned long long)records, (unsigned long long)forwarded);
	assert_true(records < ADDS / 2);
	assert_true(forwarded > 0);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(increments_through_all_nodes_share_ballots_and_count_once),
	};
	return harness_run(argc, argv, "hot_key", tests);
}
