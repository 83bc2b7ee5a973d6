/* SPDX-License-Identifier: Apache-2.0 */
/* The transactions of kvctl verify on real nodes that are killed and cut off. The history must be strictly serializable. */
#include "tests/cluster/harness.h"

#include <kv/catalog.h>

#include "cli/verify/verify_transfers.h"
#include "tests/cluster/cluster.h"
#include "verify/check_serial.h"

enum { NODES = 3, PROGRESS = 10, WAIT_MS = 60000, TIMEOUT_MS = 1000 };

static struct verify_transfers transfers;
static uint64_t goal;

static bool has_reached_goal(void *arg) { return transfers.committed >= goal; }

static void await_progress(void)
{
	goal = transfers.committed + PROGRESS;
	harness_await(has_reached_goal, NULL, WAIT_MS, "more committed transactions");
}

static void stop(void *arg) { verify_transfers_stop(&transfers); }

static void release(void *arg)
{
	verify_transfers_release(&transfers);
	for (unsigned i = 0; i < NODES; i++)
		kv_close(transfers.clients[i].kv, 0);
}

/* Client I always asks node I, so that each fault hits the coordinator of some transaction. */
static void start(struct cluster *c)
{
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	struct kv_error err;
	policy.strong_writes = 1;
	transfers = (struct verify_transfers){.client_count = NODES, .timeout_ms = harness_call_ms(TIMEOUT_MS)};
	assert_int_equal(kv_bucket_create(c->client, "bank", &policy, 0, &transfers.bucket, &err), KV_OK);
	for (unsigned i = 0; i < NODES; i++) {
		struct kv_config *config = kv_config_new();
		assert_int_equal(kv_config_set(config, "endpoints", proxy_client_address(c->net, i), &err), KV_OK);
		assert_int_equal(kv_config_set(config, "route", "endpoint", &err), KV_OK);
		assert_int_equal(kv_open(config, &transfers.clients[i].kv, &err), KV_OK);
		kv_config_free(config);
	}
	verify_transfers_start(&transfers, /* seed= */ 1);
	harness_at_teardown(release, NULL);
	harness_at_teardown(stop, NULL);
}

static void isolate(struct cluster *c, unsigned node)
{
	static const struct proxy_weather cut = {.cut = true};
	for (unsigned other = 0; other < NODES; other++) {
		if (other != node) {
			proxy_set(c->net, node, other, &cut);
			proxy_set(c->net, other, node, &cut);
		}
	}
}

static bool closes(void *arg) { return verify_transfers_close(&transfers, arg) == KV_OK; }

static void check_history(void)
{
	CLEANUP(buf_release) struct buf named = BUF_INIT;
	struct kv_error err;
	struct verdict v = {0};
	harness_end_now(stop, NULL);
	if (transfers.refused.status != KV_OK)
		fail_msg("a transaction was refused: %s", transfers.refused.message);
	harness_await(closes, &err, WAIT_MS, "the outcomes and the closing reads");
	if (check_serial(&transfers.history, &v))
		return;
	serial_print_named(&transfers.history, &v, &named);
	fail_msg("%s\n%s", v.message, buf_cstr(&named));
}

static void transfers_stay_whole_through_kills_and_partitions(void **state)
{
	struct cluster *c = cluster_new(&(struct cluster_options){.nodes = NODES, .shards = 2, .proxied = true});
	start(c);
	await_progress();
	for (unsigned round = 0; round < harness_rounds(1); round++) {
		process_kill(&c->nodes[round % NODES]);
		await_progress();
		cluster_restart(c, round % NODES);

		isolate(c, (round + 1) % NODES);
		await_progress();
		proxy_heal(c->net);
		await_progress();

		for (unsigned i = 0; i < NODES; i++)
			process_kill(&c->nodes[i]);
		for (unsigned i = 0; i < NODES; i++)
			cluster_start(c, i);
		cluster_await_together(c);
		await_progress();
	}
	check_history();
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(transfers_stay_whole_through_kills_and_partitions),
	};
	return harness_run(argc, argv, "transfers", tests);
}
