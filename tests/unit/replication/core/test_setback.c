/* SPDX-License-Identifier: Apache-2.0 */
/* Clocks that were an hour ahead are corrected: what is served meanwhile, and how clock.offset ends the wait. */
#include "tests/support/test.h"

#include "replication/core/setback.h"
#include "replication/plan/map_image.h"
#include "tests/unit/replication/core_cluster.h"

#define HOUR_MS (USEC_PER_HOUR / USEC_PER_MSEC)

static const struct msg_request eventual = {.level = LEVEL_EVENTUAL};

static void set_clocks(struct cluster *c, usec_t ahead_us)
{
	for (node_id i = 0; i < 3; i++)
		c->nodes[i].wall_us = ahead_us;
}

static void restart_all(struct cluster *c)
{
	for (node_id i = 0; i < 3; i++) {
		crash(c, i);
		start_node(c, i, &c->map);
	}
}

/** "k" and a "lease" of a minute were written an hour ahead; the clocks have been right for two seconds. */
static struct cluster *corrected_cluster(bool by_restart)
{
	struct cluster *c = cluster_new(3, 0);
	set_clocks(c, USEC_PER_HOUR);
	pass(c, 5 * USEC_PER_SEC);
	assert_int_equal(call(c, 0, OP_PUT, "k", "old", strong), KV_OK);
	assert_int_equal(
		call(c, 0, OP_PUT, "lease", "held", (struct msg_request){.level = LEVEL_STRONG, .ttl_ms = 60000}),
		KV_OK);
	set_clocks(c, 0);
	if (by_restart)
		restart_all(c);
	pass(c, 2 * USEC_PER_SEC);
	return c;
}

static void set_offset(struct cluster *c, uint64_t offset_ms)
{
	c->map.epoch++;
	c->map.settings = (struct map_settings){.has_clock_offset = true, .clock_offset_ms = offset_ms};
	give_map_to_all(c);
	pass(c, 2 * USEC_PER_SEC);
}

static void reads_are_served_and_writes_refused(void **state)
{
	const struct msg_request reads[] = {eventual,
					    {.level = LEVEL_EVENTUAL, .acks = ACKS_ALL},
					    {.level = LEVEL_SESSION},
					    {.level = LEVEL_BOUNDED, .staleness_ms = 100},
					    strong};
	for (int by_restart = 0; by_restart < 2; by_restart++) {
		struct cluster *c = corrected_cluster(by_restart);
		assert_in_range(setback_wait_ms(c->nodes[1].core), HOUR_MS - 3000, HOUR_MS);
		for (size_t i = 0; i < ARRAY_SIZE(reads); i++) {
			assert_int_equal(call(c, 1, OP_GET, "k", NULL, reads[i]), KV_OK);
			assert_slice_equal(buf_slice(&c->value), slice_str("old"));
		}
		assert_int_equal(call(c, 1, OP_PUT, "k", "new", eventual), KV_CLOCK);
		assert_false(c->result.in_doubt);
		assert_int_equal(call(c, 1, OP_PUT, "fresh", "new", strong), KV_CLOCK);
		assert_false(c->result.in_doubt);
		cluster_free(c);
	}
}

static void an_offset_resumes_writes_above_all_earlier_versions(void **state)
{
	for (int by_restart = 0; by_restart < 2; by_restart++) {
		struct cluster *c = corrected_cluster(by_restart);
		struct version old = on_disk(c, 0, "k").ver;
		uint64_t most_ms = setback_offset_max_ms(c->nodes[0].core);
		assert_in_range(most_ms, HOUR_MS, HOUR_MS + 3000);
		set_offset(c, most_ms);
		assert_int_equal(call(c, 1, OP_PUT, "k", "new", eventual), KV_OK);
		assert_true(version_less(old, c->result.version));
		assert_reads(c, 2, "k", "new");
		assert_reads(c, 2, "lease", "held");
		restart_all(c);
		pass(c, USEC_PER_MINUTE);
		assert_int_equal(call(c, 2, OP_PUT, "k", "newer", strong), KV_OK);
		assert_reads(c, 2, "lease", NULL);
		cluster_free(c);
	}
}

static void the_wait_ends_by_itself(void **state)
{
	struct cluster *c = corrected_cluster(/* by_restart: */ false);
	set_offset(c, HOUR_MS - 10000);
	assert_int_equal(call(c, 1, OP_PUT, "k", "new", strong), KV_CLOCK);
	pass(c, 8 * USEC_PER_SEC);
	assert_int_equal(call(c, 1, OP_PUT, "k", "new", strong), KV_OK);
	cluster_free(c);
}

/** The others go on writing, and this node can store none of it. */
static void a_node_whose_clock_alone_went_back_serves_no_reads(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	set_clocks(c, USEC_PER_HOUR);
	pass(c, 5 * USEC_PER_SEC);
	assert_int_equal(call(c, 0, OP_PUT, "k", "old", strong), KV_OK);
	c->nodes[1].wall_us = 0;
	pass(c, 2 * USEC_PER_SEC);
	assert_int_equal(call(c, 0, OP_PUT, "k", "new", strong), KV_OK);
	assert_int_equal(call(c, 1, OP_GET, "k", NULL, strong), KV_CLOCK);
	assert_int_equal(call(c, 1, OP_GET, "k", NULL, eventual), KV_UNAVAILABLE);
	cluster_free(c);
}

static void a_voter_remembers_the_offset(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	CLEANUP(arena_release) struct arena arena = ARENA_INIT(1 << 20);
	struct map_desc back;
	c->map.settings = (struct map_settings){.has_clock_offset = true, .clock_offset_ms = CLOCK_OFFSET_MAX_MS};
	map_image_encode(&c->map, &bytes);
	assert_true(map_image_decode(buf_slice(&bytes), &arena, &back));
	assert_true(back.settings.has_clock_offset);
	assert_int_equal(back.settings.clock_offset_ms, CLOCK_OFFSET_MAX_MS);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(reads_are_served_and_writes_refused),
		cmocka_unit_test(an_offset_resumes_writes_above_all_earlier_versions),
		cmocka_unit_test(the_wait_ends_by_itself),
		cmocka_unit_test(a_node_whose_clock_alone_went_back_serves_no_reads),
		cmocka_unit_test(a_voter_remembers_the_offset),
	};
	return test_run("setback", tests);
}
