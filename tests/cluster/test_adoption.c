/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Stores below the lowest feature level. The nodes first run as the release before this one, which is the first argument after the
 * usual ones, and the level of their maps is then lowered on the disk.
 */
#include "tests/cluster/harness.h"

#include <ftw.h>
#include <kv/admin.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/feature.h"
#include "base/hash.h"
#include "tests/cluster/plant.h"

enum { OLD_LEVEL = 10, END_MS = 20000, TOLD_MS = 20000, REFUSED = 11 };

static void run_before(struct process *p, unsigned index) { p->kvd = harness_argument(1); }

static struct cluster *cluster_with_a_key(void)
{
	struct cluster *c = cluster_new(&(struct cluster_options){.prepare = run_before});
	struct kv_error err;
	assert_int_equal(kv_put(c->client, NULL, kv_slice_str("key"), kv_slice_str("value"), NULL, &err), KV_OK);
	return c;
}

/** Kills the node, and leaves it with an old store and this release. */
static void install(struct cluster *c, unsigned index)
{
	process_kill(&c->nodes[index]);
	plant_feature_level(&c->nodes[index], OLD_LEVEL);
	c->nodes[index].kvd = NULL;
}

static void assert_refuses(struct process *p, const char *why)
{
	process_spawn(p);
	assert_int_equal(process_wait(p, END_MS), REFUSED);
	assert_true(harness_file_has(p->log, why));
}

static uint64_t directory_sum; /* nftw passes no argument */

static int add_to_sum(const char *path, const struct stat *about, int kind, struct FTW *at)
{
	const int64_t facts[] = {about->st_size, about->st_ctim.tv_sec, about->st_ctim.tv_nsec};
	directory_sum += hash64(slice_str(path)) ^ hash64(slice_of(facts, sizeof facts));
	return 0;
}

/** Changes with any write to the data directory. */
static uint64_t sum_of(const struct process *p)
{
	directory_sum = 0;
	assert_int_equal(nftw(p->data_dir, add_to_sum, 16, FTW_PHYS), 0);
	return directory_sum;
}

struct served {
	struct cluster *cluster;
	uint64_t level;
};

static bool serves_the_key(void *arg)
{
	const struct served *s = arg;
	struct kv_client *client = cluster_open_client(s->cluster->endpoints, harness_call_ms(1000));
	struct kv_cluster_info info;
	struct kv_error err;
	struct kv_item item;
	bool found = kv_get(client, NULL, kv_slice_str("key"), &item, &err) == KV_OK;
	if (found)
		kv_item_release(&item);
	found = found && kv_cluster_info(client, &info, &err) == KV_OK && info.feature_level == s->level;
	kv_close(client, 0);
	return found;
}

static void await_level(struct cluster *c, uint64_t level)
{
	struct served served = {.cluster = c, .level = level};
	cluster_await_together(c);
	harness_await(serves_the_key, &served, TOLD_MS, "the key, and a map of the expected level");
}

static void an_old_store_opens_only_after_all_nodes_have_stopped(void **state)
{
	struct cluster *c = cluster_with_a_key();
	install(c, 0);
	uint64_t before = sum_of(&c->nodes[0]);
	assert_refuses(&c->nodes[0], "runs an earlier release, and this store has feature level 10");
	assert_true(harness_file_has(c->nodes[0].log, "stop all nodes"));
	assert_int_equal(sum_of(&c->nodes[0]), before);

	/* One is enough. */
	install(c, 1);
	assert_refuses(&c->nodes[1], "runs an earlier release");

	/* The second start meets a node of this release, and the third one that is starting. */
	install(c, 2);
	cluster_start(c, 0);
	process_spawn(&c->nodes[1]);
	cluster_start(c, 2);
	await_level(c, LEVEL_ADOPTED);
	cluster_check_serves(c);
}

static void a_silent_node_is_not_awaited_and_there_is_no_way_back(void **state)
{
	struct cluster *c = cluster_with_a_key();
	install(c, 0);
	install(c, 1);
	process_pause(&c->nodes[2]);
	cluster_start(c, 0);

	/* It has not heard from any node, so the level on its disk is of its own making. */
	process_kill(&c->nodes[0]);
	run_before(&c->nodes[0], 0);
	assert_refuses(&c->nodes[0], "finalized at feature level 12");

	c->nodes[0].kvd = NULL;
	cluster_start(c, 0);
	cluster_start(c, 1);
	process_resume(&c->nodes[2]);
	install(c, 2);
	cluster_start(c, 2);
	await_level(c, LEVEL_ADOPTED);
}

static bool second_node_is_upgraded(void *arg)
{
	const struct cluster *c = arg;
	struct kv_client *client = cluster_open_client(c->nodes[1].client, harness_call_ms(1000));
	struct kv_node *nodes;
	size_t count;
	struct kv_error err;
	bool upgraded = false;
	if (kv_nodes(client, &nodes, &count, &err) == KV_OK) {
		upgraded = nodes[1].feature_level == LEVEL_HIGHEST;
		kv_nodes_free(nodes);
	}
	kv_close(client, 0);
	return upgraded;
}

static void a_node_that_missed_the_last_finalize_joins_the_others(void **state)
{
	struct cluster *c = cluster_with_a_key();
	install(c, 0);
	assert_refuses(&c->nodes[0], "start this node with 0.11.0, run kvctl upgrade finalize");

	for (unsigned i = 1; i < c->count; i++) {
		process_kill(&c->nodes[i]);
		c->nodes[i].kvd = NULL;
		cluster_restart(c, i);
	}
	harness_await(second_node_is_upgraded, c, TOLD_MS, "a later map, as after a finalize");
	cluster_start(c, 0);
	await_level(c, LEVEL_LOWEST);
	cluster_check_serves(c);
}

static void an_empty_node_at_the_address_of_another_does_not_count(void **state)
{
	struct cluster *c = cluster_with_a_key();
	for (unsigned i = 0; i < c->count; i++)
		install(c, i);

	struct process *stranger = &c->nodes[c->count++];
	process_init(stranger, c->directory, "stranger");
	run_before(stranger, 0);
	stranger->listen_peer = c->nodes[2].peer;
	process_start(stranger);

	cluster_start(c, 0);
	cluster_start(c, 1);
	cluster_await_ready(c, 0);
	assert_true(harness_file_has(c->nodes[0].log, "the node at this address is not in this cluster"));
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(an_old_store_opens_only_after_all_nodes_have_stopped),
		harness_test(a_silent_node_is_not_awaited_and_there_is_no_way_back),
		harness_test(an_empty_node_at_the_address_of_another_does_not_count),
		harness_test(a_node_that_missed_the_last_finalize_joins_the_others),
	};
	return harness_run(argc, argv, "adoption", tests);
}
