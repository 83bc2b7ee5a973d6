/* SPDX-License-Identifier: Apache-2.0 */
/* Expiry on whole cores: when a value gives its space back, what that costs, and which clock decides. */
#include "tests/support/test.h"

#include "replication/feed/feed.h"
#include "replication/node_core.h"
#include "tests/unit/replication/core_cluster.h"

#define PAGE   "a value that is long enough for its tombstone to free some disk space"
#define DAY_US (86400 * USEC_PER_SEC)

static const struct msg_request eventual = {.level = LEVEL_EVENTUAL};

static struct cluster *settled_cluster(void)
{
	struct cluster *c = cluster_make(REPLICAS);
	for (node_id i = 0; i < REPLICAS; i++)
		start_node(c, i, &c->map);
	pass(c, USEC_PER_SEC);
	return c;
}

static void put(struct cluster *c, const char *key, const char *value, uint64_t ttl_ms)
{
	const struct msg_request r = {.level = LEVEL_EVENTUAL, .acks = ACKS_ONE, .ttl_ms = ttl_ms};
	assert_int_equal(call(c, 1, OP_PUT, key, value, r), KV_OK);
	pass(c, TICK_US);
}

static uint32_t tombstones(const struct cluster *c, const char *key)
{
	uint32_t count = 0;
	for (node_id i = 0; i < REPLICAS; i++)
		count += on_disk(c, i, key).tombstone;
	return count;
}

static void an_expiry_costs_one_ballot_and_no_scan(void **state)
{
	struct cluster *c = settled_cluster();
	put(c, "ends", PAGE, 1000);
	put(c, "small", "1", 1000);
	put(c, "renewed", PAGE, 1000);
	put(c, "renewed", PAGE, 60000);
	put(c, "kept", PAGE, 1000);
	put(c, "kept", PAGE, 0);
	for (usec_t us = 0; us < 4 * USEC_PER_SEC; us += TICK_US) {
		for (node_id i = 0; i < REPLICAS; i++)
			assert_int_equal(c->nodes[i].core->feed->expiry.due.count, 0);
		pass(c, TICK_US);
	}
	assert_int_equal(tombstones(c, "ends"), REPLICAS);
	assert_int_equal(tombstones(c, "small") + tombstones(c, "renewed") + tombstones(c, "kept"), 0);
	assert_int_equal(stats_of(c, 0).ballots + stats_of(c, 1).ballots + stats_of(c, 2).ballots, 1);
	cluster_free(c);
}

static void put_all(struct cluster *c, uint32_t count, uint64_t ttl_ms)
{
	const struct msg_request r = {.level = LEVEL_EVENTUAL, .acks = ACKS_ALL, .ttl_ms = ttl_ms};
	for (uint32_t i = 0; i < count; i++) {
		char key[16];
		snprintf(key, sizeof key, "k%u", i);
		assert_int_equal(call(c, 1, OP_PUT, key, PAGE, r), KV_OK);
	}
}

static void keys_that_end_together_are_read_a_few_at_first(void **state)
{
	struct cluster *c = settled_cluster();
	put_all(c, 600, 1000);
	drop(c, ANY, ANY, OP_READ, FOR_REQUESTS);
	pass(c, 1200 * USEC_PER_MSEC);
	const struct expiry_schedule *first = &c->nodes[0].core->feed->expiry;
	assert_in_range(first->reads, EXPIRY_READS_MIN, EXPIRY_READS_MAX * 3 / 4);
	pass(c, 600 * USEC_PER_MSEC);
	assert_int_equal(first->reads, EXPIRY_READS_MAX);
	heal(c);
	pass(c, 10 * USEC_PER_SEC);
	assert_int_equal(first->keys.count, 0);
	assert_int_equal(tombstones(c, "k0") + tombstones(c, "k99"), 2 * REPLICAS);
	cluster_free(c);
}

static void a_key_that_finds_no_memory_expires_with_its_leaf(void **state)
{
	struct cluster *c = settled_cluster();
	for (node_id i = 0; i < REPLICAS; i++)
		c->nodes[i].core->feed->expiry.keys_size += (size_t)EXPIRY_KEYS_SIZE_MAX / 4 * 3;
	put(c, "k", PAGE, 1000);
	assert_int_equal(c->nodes[0].core->feed->expiry.keys.count, 0);
	pass(c, 2 * USEC_PER_SEC);
	assert_int_equal(tombstones(c, "k"), REPLICAS);
	cluster_free(c);
}

static void any_quorum_expires_a_value_also_after_a_restart_and_an_outage(void **state)
{
	for (node_id down = 0; down < REPLICAS; down++) {
		struct cluster *c = settled_cluster();
		put(c, "k", PAGE, 5000);
		for (node_id i = 0; i < REPLICAS; i++)
			crash(c, i);
		drop(c, ANY, ANY, OP_READ, FOR_REQUESTS);
		start_node(c, (node_id)((down + 1) % REPLICAS), &c->map);
		start_node(c, (node_id)((down + 2) % REPLICAS), &c->map);
		pass(c, GC_INTERVAL_US + 10 * USEC_PER_SEC);
		assert_int_equal(tombstones(c, "k"), 0);
		heal(c);
		pass(c, 10 * USEC_PER_SEC);
		assert_int_equal(tombstones(c, "k"), REPLICAS - 1);
		cluster_free(c);
	}
}

static void an_expiry_displaces_no_eventual_write_that_it_missed(void **state)
{
	struct cluster *c = settled_cluster();
	put(c, "k", PAGE, 1000);
	drop(c, 1, ANY, ANY, FOR_BOTH);
	drop(c, ANY, 1, ANY, FOR_BOTH);
	put(c, "k", "newer", 0);
	pass(c, 5 * USEC_PER_SEC);
	assert_int_equal(tombstones(c, "k"), REPLICAS - 1);
	heal(c);
	pass(c, 20 * USEC_PER_SEC);
	assert_reads(c, 0, "k", "newer");
	cluster_free(c);
}

/** Every kind of read that node 0 serves, or contributes to, with a wrong clock. */
static void assert_shows(struct cluster *c, bool alive)
{
	const struct msg_request reads[] = {eventual, {.level = LEVEL_SESSION}};
	for (size_t i = 0; i < ARRAY_SIZE(reads); i++)
		assert_int_equal(call(c, 0, OP_GET, "k", NULL, reads[i]), alive ? KV_OK : KV_NOT_FOUND);
	struct msg_request page = {.level = LEVEL_EVENTUAL, .partition = data_key("k").partition};
	assert_int_equal(call(c, 0, OP_SCAN, "", NULL, page), KV_OK);
	assert_int_equal(c->result.item_count, alive);
	assert_int_equal(call(c, 0, OP_RANGE, "", NULL, eventual), KV_OK);
	assert_int_equal(c->result.item_count, alive);
	const struct msg_request wide = {.level = LEVEL_EVENTUAL, .acks = ACKS_MAJORITY};
	assert_int_equal(call(c, 1, OP_RANGE, "", NULL, wide), KV_OK);
	assert_int_equal(c->result.item_count, alive);
}

static void a_clock_that_is_ahead_expires_nothing_early(void **state)
{
	for (int one_down = 0; one_down <= 1; one_down++) {
		struct cluster *c = settled_cluster();
		put(c, "k", PAGE, 30000);
		if (one_down)
			crash(c, 2);
		pass(c, 10 * USEC_PER_SEC);
		c->nodes[0].wall_us = DAY_US;
		assert_shows(c, /* alive= */ true);
		pass(c, 19 * USEC_PER_SEC);
		assert_shows(c, /* alive= */ true);
		assert_int_equal(stats_of(c, 0).ballots, 0);
		pass(c, 2 * USEC_PER_SEC);
		assert_shows(c, /* alive= */ false);
		cluster_free(c);
	}
}

static void a_clock_that_is_behind_keeps_nothing_alive(void **state)
{
	struct cluster *c = settled_cluster();
	put(c, "k", "1", 15000);
	crash(c, 0);
	pass(c, 20 * USEC_PER_SEC);
	c->nodes[0].wall_us -= 15 * USEC_PER_SEC;
	start_node(c, 0, &c->map);
	pass(c, 2 * USEC_PER_SEC);
	assert_int_equal(call(c, 0, OP_GET, "k", NULL, eventual), KV_NOT_FOUND);
	uint64_t right_ms = now_of(c, 1).wall_us / USEC_PER_MSEC;
	assert_in_range(hlc_ms(node_core_clock(c->nodes[0].core, now_of(c, 0).wall_us)), right_ms - 50,
			right_ms + 50);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_expiry_costs_one_ballot_and_no_scan),
		cmocka_unit_test(keys_that_end_together_are_read_a_few_at_first),
		cmocka_unit_test(a_key_that_finds_no_memory_expires_with_its_leaf),
		cmocka_unit_test(any_quorum_expires_a_value_also_after_a_restart_and_an_outage),
		cmocka_unit_test(an_expiry_displaces_no_eventual_write_that_it_missed),
		cmocka_unit_test(a_clock_that_is_ahead_expires_nothing_early),
		cmocka_unit_test(a_clock_that_is_behind_keeps_nothing_alive),
	};
	return test_run("expiry", tests);
}
