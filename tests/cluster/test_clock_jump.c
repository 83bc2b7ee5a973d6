/* SPDX-License-Identifier: Apache-2.0 */
/* Clocks that jump while the nodes run, by minutes and by less than what makes a clock wrong. */
#include "tests/cluster/harness.h"

#include <kv/admin.h>

#include "base/rng.h"
#include "tests/cluster/judge.h"

enum { VICTIM = 1, PROGRESS = 20, JUMP_MS = 600000, WHILE_MS = 2500, ROUNDS = 10, UNEASY_MS = 240 };

static struct cluster *new_cluster(void) { return cluster_new(&(struct cluster_options){.faulty = true}); }

static void set_clock(struct cluster *c, unsigned node, int64_t offset_ms)
{
	c->nodes[node].faults->wall_offset_us = offset_ms * 1000;
}

static bool all_live(void *arg)
{
	cluster_check_alive(arg);
	return true;
}

static struct load *start(struct cluster *c, const char *prefix)
{
	struct load *load = load_start(c, &(struct load_options){.prefix = prefix});
	load_await_progress(load, /* strong: */ true, PROGRESS);
	return load;
}

static void a_jump_back_breaks_nothing(void **state)
{
	struct cluster *c = new_cluster();
	struct load *load = start(c, "back");
	set_clock(c, VICTIM, -JUMP_MS);
	load_await_progress(load, /* strong: */ true, 2 * PROGRESS);
	assert_true(harness_holds(all_live, c, WHILE_MS));
	load_await_progress(load, /* strong: */ true, PROGRESS);
	set_clock(c, VICTIM, 0);
	load_await_progress(load, /* strong: */ true, PROGRESS);
	judge(c, load);
}

/** Corrected, the node waits until the times that it gave out have come: here, until all clocks are set ahead. */
static void a_jump_ahead_breaks_nothing(void **state)
{
	struct cluster *c = new_cluster();
	struct load *load = start(c, "ahead");
	set_clock(c, VICTIM, JUMP_MS);
	load_await_progress(load, /* strong: */ true, 2 * PROGRESS);
	assert_true(harness_holds(all_live, c, WHILE_MS));
	set_clock(c, VICTIM, 0);
	load_await_progress(load, /* strong: */ true, PROGRESS);
	for (unsigned i = 0; i < c->count; i++)
		set_clock(c, i, JUMP_MS + WHILE_MS);
	load_await_progress(load, /* strong: */ true, PROGRESS);
	judge(c, load);
}

enum { HOUR_MS = 3600 * 1000, SETTLE_MS = 20000 };

static void set_clocks(struct cluster *c, int64_t offset_ms)
{
	for (unsigned i = 0; i < c->count; i++)
		set_clock(c, i, offset_ms);
}

static void restart_all(struct cluster *c, int64_t offset_ms)
{
	for (unsigned i = 0; i < c->count; i++)
		process_kill(&c->nodes[i]);
	set_clocks(c, offset_ms);
	for (unsigned i = 0; i < c->count; i++)
		cluster_start(c, i);
}

static bool takes_a_write(void *arg)
{
	struct cluster *c = arg;
	struct kv_options all = KV_OPTIONS_INIT;
	all.acks = KV_ACKS_ALL;
	return kv_put(c->client, &all, kv_slice_str("k"), kv_slice_str("v"), NULL, NULL) == KV_OK;
}

static bool refuses_writes_for_an_hour(void *arg)
{
	struct cluster *c = arg;
	struct kv_error err;
	struct kv_options eventual = KV_OPTIONS_INIT;
	eventual.level = KV_LEVEL_EVENTUAL;
	enum kv_status status = kv_put(c->client, &eventual, kv_slice_str("other"), kv_slice_str("v"), NULL, &err);
	return status == KV_CLOCK && (strstr(err.message, "for 59m") || strstr(err.message, "for 1h00m"));
}

static bool serves_reads(void *arg)
{
	struct cluster *c = arg;
	struct kv_options options = KV_OPTIONS_INIT;
	bool all = true;
	for (int strong = 0; strong < 2 && all; strong++) {
		struct kv_item item;
		options.level = strong ? KV_LEVEL_STRONG : KV_LEVEL_EVENTUAL;
		all = kv_get(c->client, &options, kv_slice_str("k"), &item, NULL) == KV_OK;
		if (all)
			kv_item_release(&item);
	}
	return all;
}

/** Does what kvctl does with the advice of its doctor. */
static bool sets_offset(void *arg)
{
	struct cluster *c = arg;
	unsigned longest = 0;
	uint64_t wait_ms = 0, offset_ms = cluster_counter_of(c, 0, "clock_offset_ms");
	for (unsigned i = 0; i < c->count; i++) {
		uint64_t own_ms = cluster_counter_of(c, i, "clock_wait_ms");
		longest = own_ms > wait_ms ? i : longest;
		wait_ms = MAX(wait_ms, own_ms);
	}
	if (wait_ms == 0)
		return false; /* the counters are up to SHARD_PUBLISH_US old, and the doctor has no advice yet */
	char value[32];
	snprintf(value, sizeof value, "%llums", (unsigned long long)(offset_ms + wait_ms));
	return kv_setting_set(c->client, c->nodes[longest].client, "clock.offset", value, harness_call_ms(5000),
			      NULL) == KV_OK;
}

/** The clients of the load stay connected throughout, and their whole history is checked. */
static void correct_all_clocks(bool by_restart)
{
	struct cluster *c = new_cluster();
	set_clocks(c, HOUR_MS);
	harness_await(takes_a_write, c, SETTLE_MS, "a write an hour ahead");
	struct load *load = start(c, "setback");
	if (by_restart)
		restart_all(c, 0);
	else
		set_clocks(c, 0);
	harness_await(refuses_writes_for_an_hour, c, SETTLE_MS, "an error that names the wait");
	harness_await(serves_reads, c, SETTLE_MS, "reads during the wait");
	harness_await(sets_offset, c, SETTLE_MS, "clock.offset in the map");
	load_await_progress(load, /* strong: */ true, PROGRESS);
	restart_all(c, 0);
	cluster_await_together(c);
	load_await_progress(load, /* strong: */ true, PROGRESS);
	judge(c, load);
}

static void clocks_corrected_under_running_nodes_need_only_an_offset(void **state)
{
	correct_all_clocks(/* by_restart: */ false);
}

static void clocks_corrected_before_a_restart_need_only_an_offset(void **state)
{
	correct_all_clocks(/* by_restart: */ true);
}

/** To and fro by so little that no clock counts as wrong. */
static void uneasy_clocks_stop_nothing(void **state)
{
	struct cluster *c = new_cluster();
	struct load *load = start(c, "uneasy");
	struct rng rng;
	rng_init(&rng, 1);
	for (unsigned round = 0; round < harness_rounds(ROUNDS); round++) {
		for (unsigned i = 0; i < c->count; i++)
			set_clock(c, i, (int64_t)rng_below(&rng, 2 * UNEASY_MS) - UNEASY_MS);
		load_await_progress(load, /* strong: */ true, PROGRESS / 2);
	}
	judge(c, load);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(a_jump_back_breaks_nothing),
		harness_test(a_jump_ahead_breaks_nothing),
		harness_test(clocks_corrected_under_running_nodes_need_only_an_offset),
		harness_test(clocks_corrected_before_a_restart_need_only_an_offset),
		harness_test(uneasy_clocks_stop_nothing),
	};
	return harness_run(argc, argv, "clock_jump", tests);
}
