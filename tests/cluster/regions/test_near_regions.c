/* SPDX-License-Identifier: Apache-2.0 */
/* Where the client library sends rival writes while regions are near each other. Each node is a region. */
#include "tests/cluster/harness.h"

#include <kv/update.h>

#include "replication/model/version.h"
#include "tests/cluster/cluster.h"

enum { NODES = 3, WAIT_MS = 30000 };

static struct cluster *cluster;
static struct kv_client *clients[NODES]; /* each of the region of the node with its index */

static void give_region(struct process *p, unsigned index)
{
	static const char *const regions[NODES] = {"a", "b", "c"};
	p->region = regions[index];
}

static int setup(void **state)
{
	cluster = cluster_new(&(struct cluster_options){.nodes = NODES, .prepare = give_region});
	return 0;
}

/** The nodes that coordinate when each client updates one key, as a set of bits. */
static unsigned coordinators_of(const struct kv_update *update)
{
	unsigned nodes = 0;
	for (unsigned i = 0; i < NODES; i++) {
		CLEANUP(kv_item_release) struct kv_item item = {0};
		assert_int_equal(kv_update(clients[i], NULL, kv_slice_str("k"), update, &item, NULL), KV_OK);
		nodes |= 1u << version_node((struct version){.hlc = item.version.hlc, .id = item.version.id});
	}
	return nodes;
}

static bool swaps_meet(void *arg)
{
	struct kv_update swap = KV_UPDATE_INIT(KV_UPDATE_SET);
	swap.value = kv_slice_str("1");
	swap.return_old = true;
	return __builtin_popcount(coordinators_of(&swap)) == 1;
}

static bool increments_meet(void *arg)
{
	struct kv_update increment = KV_UPDATE_INIT(KV_UPDATE_ADD);
	increment.delta = 1;
	return __builtin_popcount(coordinators_of(&increment)) == 1;
}

static void rivals_of_near_regions_meet_at_one_node(void **state)
{
	for (unsigned i = 0; i < NODES; i++)
		clients[i] = cluster_open_client(cluster->nodes[i].client, harness_call_ms(5000));

	harness_await(swaps_meet, NULL, WAIT_MS, "all swaps to go to one node");
	harness_await(increments_meet, NULL, WAIT_MS, "all increments to go to one node");

	for (unsigned i = 0; i < NODES; i++)
		kv_close(clients[i], 0);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(rivals_of_near_regions_meet_at_one_node),
	};
	return harness_run_shared(argc, argv, "cluster_near_regions", tests, setup);
}
