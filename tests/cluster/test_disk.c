/* SPDX-License-Identifier: Apache-2.0 */
/* Disks that fail, fill up, hang or lose what was not synced, under one of three replicas. */
#include "tests/cluster/harness.h"

#include <signal.h>

#include "tests/cluster/disk.h"
#include "tests/cluster/judge.h"

enum { VICTIM = 1, PROGRESS = 20, ROUNDS = 4, HANG_MS = 6500, END_MS = 15000, LOG_SIZE_MIN = 8 << 10 };
enum { HUNG_MS = 300 }; /* for a request while disks hang */
enum { ABORTED = 128 + SIGABRT, FAILED = 1 };

static struct cluster *new_cluster(void) { return cluster_new(&(struct cluster_options){.faulty = true}); }

static struct load *start(struct cluster *c, const char *prefix)
{
	struct load *load = load_start(c, &(struct load_options){.prefix = prefix});
	load_await_progress(load, /* strong: */ true, PROGRESS);
	return load;
}

/** The fault stops the node, says WHY, and stops nothing else; mended, the node is one of three again. */
static void fail_and_judge(struct cluster *c, struct load *load, _Atomic uint32_t *fault, const char *why)
{
	struct process *p = &c->nodes[VICTIM];
	*fault = 1;
	assert_int_equal(process_wait(p, END_MS), ABORTED);
	/* A read meets the same error once the commit has failed, and its thread may be the first to log it. */
	assert_true(harness_file_has(p->log, "event=commit.failed") ||
		    harness_file_has(p->log, "event=read.failed"));
	assert_true(harness_file_has(p->log, why));
	load_await_progress(load, /* strong: */ true, 2 * PROGRESS);

	/* It does not start on a disk like that. */
	process_spawn(p);
	assert_int_equal(process_wait(p, END_MS), FAILED);
	assert_true(harness_file_has(p->log, "event=server.refused status=IO"));
	*fault = 0;
	cluster_restart(c, VICTIM);
	load_await_progress(load, /* strong: */ true, PROGRESS);
	judge(c, load);
}

static void a_node_whose_sync_fails_stops_and_loses_nothing(void **state)
{
	struct cluster *c = new_cluster();
	struct load *load = start(c, "sync");
	fail_and_judge(c, load, &c->nodes[VICTIM].faults->sync_fails, "Input/output error");
}

static void a_node_whose_disk_is_full_stops_and_loses_nothing(void **state)
{
	struct cluster *c = new_cluster();
	struct load *load = start(c, "full");
	c->nodes[VICTIM].faults->log_delay_us = 100000; /* RocksDB's threads must not end the node meanwhile */
	fail_and_judge(c, load, &c->nodes[VICTIM].faults->disk_full, "No space left on device");
}

static bool all_live(void *arg)
{
	cluster_check_alive(arg);
	return true;
}

struct look {
	struct cluster *cluster;
	unsigned at;
	bool degraded;
};

/** Whether the node AT says of VICTIM that its disk is degraded, or no longer. */
static bool is_told_so(void *arg)
{
	const struct look *look = arg;
	CLEANUP(cluster_status_free) struct kv_node_status *victim = cluster_status(look->cluster, VICTIM);
	CLEANUP(cluster_status_free) struct kv_node_status *status = cluster_status(look->cluster, look->at);
	for (size_t i = 0; victim && status && i < status->peer_count; i++) {
		if (status->peers[i].node == victim->index)
			return status->peers[i].degraded == look->degraded;
	}
	return false;
}

static void a_slow_disk_is_told_to_the_others_until_it_is_well_again(void **state)
{
	struct cluster *c = new_cluster();
	struct preload_control *faults = c->nodes[VICTIM].faults;
	struct look look = {.cluster = c, .at = 0};
	harness_await(is_told_so, &look, END_MS, "a disk that is well");
	faults->sync_delay_us = 300000;
	look.degraded = true;
	harness_await(is_told_so, &look, 3 * END_MS, "a slow disk that others hear of");
	look.at = VICTIM;
	harness_await(is_told_so, &look, END_MS, "a slow disk that its own node reports");
	faults->sync_delay_us = 0;
	look = (struct look){.cluster = c, .at = 0};
	harness_await(is_told_so, &look, 3 * END_MS, "a disk that is well again");
}

static void a_disk_that_hangs_or_is_slow_stops_nothing(void **state)
{
	struct cluster *c = new_cluster();
	struct load *load = start(c, "slow");
	struct preload_control *faults = c->nodes[VICTIM].faults;
	faults->sync_delay_us = 300000;
	load_await_progress(load, /* strong: */ true, 3 * PROGRESS);
	faults->sync_delay_us = 0;
	faults->sync_hangs = 1;
	assert_true(harness_holds(all_live, c, HANG_MS));
	load_await_progress(load, /* strong: */ true, PROGRESS);
	faults->sync_hangs = 0;
	load_await_progress(load, /* strong: */ true, PROGRESS);
	judge(c, load);
}

static void hang_all(struct cluster *c, bool hang)
{
	for (unsigned i = 0; i < c->count; i++)
		c->nodes[i].faults->sync_hangs = hang;
}

static enum kv_status get(struct cluster *c, enum kv_level level, unsigned timeout_ms)
{
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_options options = KV_OPTIONS_INIT;
	options.level = level;
	options.timeout_ms = timeout_ms;
	enum kv_status status = kv_get(c->client, &options, kv_slice_str("cached"), &item, NULL);
	if (status == KV_OK)
		assert_true(item.value.size == 3 && memcmp(item.value.data, "now", 3) == 0);
	return status;
}

/** A node without a disk goes on for less than a second, since its clock needs one: a busy machine may have to try again. */
static bool is_put_while_disks_hang(void *arg)
{
	struct cluster *c = arg;
	struct kv_options options = KV_OPTIONS_INIT;
	options.acks = KV_ACKS_ALL;
	options.no_sync = true;
	options.timeout_ms = HUNG_MS;
	hang_all(c, true);
	if (kv_put(c->client, &options, kv_slice_str("cached"), kv_slice_str("now"), NULL, NULL) == KV_OK)
		return true;
	hang_all(c, false);
	return false;
}

static bool is_read_strongly(void *arg) { return get(arg, KV_LEVEL_STRONG, 0) == KV_OK; }

static void a_put_without_sync_waits_for_no_disk_and_a_strong_get_of_it_does(void **state)
{
	struct cluster *c = new_cluster();
	harness_await(is_put_while_disks_hang, c, END_MS, "a put that needs no disk");
	assert_int_equal(get(c, KV_LEVEL_EVENTUAL, 0), KV_OK);
	enum kv_status status = get(c, KV_LEVEL_STRONG, HUNG_MS);
	assert_true(status != KV_OK && status != KV_NOT_FOUND);
	hang_all(c, false);
	harness_await(is_read_strongly, c, END_MS, "a strong get of what is on disk");
}

static bool is_listed(struct cluster *c, struct kv_slice key)
{
	struct kv_scan *scan;
	struct kv_entry entry;
	struct kv_scan_options options = KV_SCAN_OPTIONS_INIT;
	options.level = KV_LEVEL_EVENTUAL;
	options.prefix = key;
	assert_int_equal(kv_scan_open(c->client, &options, &scan, NULL), KV_OK);
	bool found = kv_scan_next(scan, &entry, NULL) == KV_OK;
	kv_scan_close(scan);
	return found;
}

static void a_scan_shows_what_is_still_on_its_way_to_the_disk(void **state)
{
	struct cluster *c = new_cluster();
	struct kv_options options = KV_OPTIONS_INIT;
	options.acks = KV_ACKS_ALL;
	options.no_sync = true;
	for (unsigned i = 0; i < c->count; i++)
		c->nodes[i].faults->sync_delay_us = 100000;
	for (char key[] = "scanned-0"; key[8] < '5'; key[8]++) {
		assert_int_equal(kv_put(c->client, &options, kv_slice_str(key), kv_slice_str("v"), NULL, NULL),
				 KV_OK);
		assert_true(is_listed(c, kv_slice_str(key)));
	}
}

/** Killed in the middle of a sync, and then the part of the log that was not synced is lost too. */
static void a_power_cut_loses_nothing_acknowledged(void **state)
{
	struct cluster *c = new_cluster();
	struct rng rng;
	rng_init(&rng, 1);
	uint64_t lost = 0;
	struct load *load = start(c, "power");
	for (unsigned round = 0; round < harness_rounds(ROUNDS); round++) {
		/* One node, then two, then all: what is acknowledged is on disk, wherever it is. */
		for (unsigned i = 0; i <= round % c->count; i++) {
			struct process *p = &c->nodes[i];
			p->faults->sync_hangs = 1;
			harness_await(disk_has_unsynced, p, END_MS, "a write that is not synced");
		}
		for (unsigned i = 0; i <= round % c->count; i++) {
			process_kill(&c->nodes[i]);
			lost += disk_lose_unsynced(&c->nodes[i], &rng);
		}
		for (unsigned i = 0; i <= round % c->count; i++) {
			c->nodes[i].faults->sync_hangs = 0;
			cluster_start(c, i);
		}
		cluster_await_together(c);
		load_await_progress(load, /* strong: */ true, PROGRESS);
	}
	assert_true(lost > 0);
	judge(c, load);
}

static bool log_is_long(void *arg) { return disk_log_synced(arg) > LOG_SIZE_MIN; }

static void a_damaged_log_is_refused_and_the_others_go_on(void **state)
{
	struct cluster *c = new_cluster();
	struct process *p = &c->nodes[VICTIM];
	struct load *load = start(c, "damaged");
	harness_await(log_is_long, p, END_MS, "a long log");
	process_kill(p);
	disk_damage_log(p);
	process_spawn(p);
	assert_int_equal(process_wait(p, END_MS), FAILED);
	assert_true(harness_file_has(p->log, "status=CORRUPT"));
	load_await_progress(load, /* strong: */ true, 2 * PROGRESS);
	/* Still refused, not half repaired. */
	process_spawn(p);
	assert_int_equal(process_wait(p, END_MS), FAILED);
	disk_damage_log(p);
	cluster_restart(c, VICTIM);
	load_await_progress(load, /* strong: */ true, PROGRESS);
	judge(c, load);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(a_node_whose_sync_fails_stops_and_loses_nothing),
		harness_test(a_node_whose_disk_is_full_stops_and_loses_nothing),
		harness_test(a_disk_that_hangs_or_is_slow_stops_nothing),
		harness_test(a_slow_disk_is_told_to_the_others_until_it_is_well_again),
		harness_test(a_scan_shows_what_is_still_on_its_way_to_the_disk),
		harness_test(a_put_without_sync_waits_for_no_disk_and_a_strong_get_of_it_does),
		harness_test(a_power_cut_loses_nothing_acknowledged),
		harness_test(a_damaged_log_is_refused_and_the_others_go_on),
	};
	return harness_run(argc, argv, "disk", tests);
}
