/* SPDX-License-Identifier: Apache-2.0 */
/* Expiry and purges by the due index: they read no other keys, and come about whatever happens to the index. */
#include "tests/support/test.h"

#include "base/mutant.h"
#include "replication/feed/lazy_tombstones.h"
#include "replication/gc/gc_limits.h"
#include "replication/index/due.h"
#include "replication/tree/scrub.h"
#include "storage/keyspace.h"
#include "tests/support/upkeep.h"
#include "tests/unit/replication/core_cluster.h"

enum { GRACE_MS = 8000, TTL_MS = 8000, HOUR_MS = 3600 * 1000, OTHERS = 100 };

#define LARGE "a value that is large enough for a tombstone to be written when it has expired"

static void wait_ms(struct cluster *c, uint64_t ms) { pass(c, ms * USEC_PER_MSEC); }

static void start_all(struct cluster *c)
{
	for (node_id i = 0; i < REPLICAS; i++)
		start_node(c, i, &c->map);
	wait_ms(c, 2000);
}

static struct cluster *cluster_with(uint32_t grace_ms)
{
	struct cluster *c = cluster_make(REPLICAS);
	c->save_maps = true;
	c->gc_grace_ms = grace_ms;
	c->gc_interval_us = USEC_PER_SEC;
	start_all(c);
	return c;
}

static struct cluster *settled_cluster(void) { return cluster_with(GRACE_MS); }

static void put(struct cluster *c, const char *key, const char *value, uint32_t ttl_ms)
{
	assert_int_equal(
		call(c, 0, OP_PUT, key, value, (struct msg_request){.level = LEVEL_STRONG, .ttl_ms = ttl_ms}),
		KV_OK);
}

static void remove_rows(struct node *n, struct slice first, struct slice end)
{
	assert_int_equal(store_remove_range(n->store, STORE_TREE, first, end), KV_OK);
}

enum mishap { NONE, INDEX_LOST, ROWS_LOST, ROWS_DAMAGED };

static void befall(struct node *n, enum mishap mishap)
{
	for (uint8_t p = 0; mishap >= INDEX_LOST && p < PARTITIONS; p++) {
		const uint8_t first[] = {KEYSPACE_DUE, 0, p, mishap == INDEX_LOST ? DUE_MARK : DUE_EXPIRY},
			      end[] = {KEYSPACE_DUE, 0, p, DUE_KINDS};
		remove_rows(n, slice_of(first, sizeof first), slice_of(end, sizeof end));
		if (mishap == ROWS_DAMAGED)
			row_put(n, &(struct disk_put){
					   .key = {.table = DISK_DUE, .partition = p, .key = slice_str("\1\1")}});
	}
}

static void put_others(struct cluster *c, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		char key[32];
		snprintf(key, sizeof key, "other-%u", i);
		put(c, key, LARGE, HOUR_MS);
	}
}

static void fill(struct cluster *c)
{
	put_others(c, OTHERS);
	put(c, "small", "v", TTL_MS);
	put(c, "shortened", LARGE, HOUR_MS);
	put(c, "shortened", LARGE, TTL_MS);
	put(c, "extended", LARGE, TTL_MS * 3 / 4);
	put(c, "extended", LARGE, TTL_MS);
	put(c, "kept", LARGE, TTL_MS);
	put(c, "kept", LARGE, 0);
	put(c, "deleted", LARGE, 0);
	assert_int_equal(call(c, 0, OP_DEL, "deleted", NULL, strong), KV_OK);
}

/** The restart empties the heap of expiry, so that only the index knows the keys. */
static bool keys_end_after(enum mishap mishap)
{
	struct cluster *c = settled_cluster();
	fill(c);
	wait_ms(c, 2000);
	for (node_id i = 0; i < REPLICAS; i++) {
		crash(c, i);
		befall(&c->nodes[i], mishap);
	}
	start_all(c);
	wait_ms(c, TTL_MS - 4500);
	assert_false(on_disk(c, 0, "shortened").tombstone || on_disk(c, 0, "extended").tombstone);
	wait_ms(c, 1500);
	bool right = mishap == ROWS_LOST ||
		     (on_disk(c, 0, "shortened").tombstone && on_disk(c, 0, "extended").tombstone);
	if (mishap == ROWS_LOST) {
		wait_ms(c, GRACE_MS);
		scrub_all(c->nodes[0].core);
	}
	wait_ms(c, (uint64_t)3 * GRACE_MS);
	for (node_id i = 0; i < REPLICAS; i++) {
		right &= stats_of(c, i).record_count == OTHERS + 1 && stats_of(c, i).gc_purged == 4;
		right &= mishap == ROWS_LOST || !upkeep_broken(c->nodes[i].store, /* replayed= */ false);
		right &= mishap != NONE || c->nodes[i].records_scanned == 0;
		assert_reads(c, i, "kept", LARGE);
	}
	cluster_free(c);
	return right;
}

static void a_restart_expiry_and_purges_scan_no_record(void **state) { assert_true(keys_end_after(NONE)); }

static void a_lost_index_is_built_again(void **state) { assert_true(keys_end_after(INDEX_LOST)); }

static void a_damaged_index_is_built_again(void **state) { assert_true(keys_end_after(ROWS_DAMAGED)); }

static void the_scrub_adds_rows_that_are_missing(void **state) { assert_true(keys_end_after(ROWS_LOST)); }

static void seeded_bugs_of_the_index_are_noticed(void **state)
{
	static const enum mutant mutants[] = {MUTANT_dueshorten, MUTANT_duemove, MUTANT_duecursor, MUTANT_duelost};
	for (size_t i = 0; mutant_is_built() && i < ARRAY_SIZE(mutants); i++) {
		assert_true(mutant_switch(mutants[i]));
		bool right = keys_end_after(mutants[i] == MUTANT_duelost ? INDEX_LOST : NONE);
		assert_true(mutant_switch(MUTANT_NONE));
		assert_false(right);
	}
}

static void touching_a_session_writes_next_to_no_rows(void **state)
{
	struct cluster *c = settled_cluster();
	struct rng rng;
	rng_init(&rng, 1);
	put(c, "session", LARGE, HOUR_MS);
	for (uint32_t jitter_ms = 0; jitter_ms <= HOUR_MS / 10; jitter_ms += HOUR_MS / 10) {
		c->nodes[0].due_changes = 0;
		for (uint32_t i = 0; i < 300; i++) {
			put(c, "session", LARGE, HOUR_MS - (uint32_t)rng_below(&rng, jitter_ms + 1));
			wait_ms(c, 10);
		}
		assert_in_range(c->nodes[0].due_changes, 0, jitter_ms > 0 ? 3 : 0);
		assert_null(upkeep_broken(c->nodes[0].store, /* replayed= */ false));
	}
	cluster_free(c);
}

static void change_bucket(struct cluster *c, struct catalog_change change)
{
	uint32_t answers = c->answers;
	change.name = slice_str("small");
	const struct msg m = {.opcode = OP_CATALOG_CHANGE, .id = 1, .catalog_change.change = change};
	step(c, 0,
	     &(struct node_event){.kind = EV_REQUEST,
				  .request = {.client = CLIENT, .msg = &m, .arrived_us = c->mono_us}});
	wait_ms(c, 2000);
	assert_int_equal(c->answers, answers + 1);
	assert_int_equal(c->result.status, KV_OK);
}

static void dropping_a_small_bucket_scans_no_record(void **state)
{
	enum { BUCKET = 9, MANY = 8 * OTHERS };
	const struct msg_request in_bucket = {.level = LEVEL_STRONG, .bucket = BUCKET};
	struct cluster *c = settled_cluster();
	put_others(c, MANY);
	change_bucket(c, (struct catalog_change){.kind = CATALOG_BUCKET_CREATE, .number = BUCKET});
	assert_int_equal(call(c, 0, OP_PUT, "value", "v", in_bucket), KV_OK);
	assert_int_equal(call(c, 0, OP_PUT, "deleted", "v", in_bucket), KV_OK);
	assert_int_equal(call(c, 0, OP_DEL, "deleted", NULL, in_bucket), KV_OK);
	assert_int_equal(stats_of(c, 0).record_count, MANY + 2);
	change_bucket(c, (struct catalog_change){.kind = CATALOG_BUCKET_DROP});
	for (node_id i = 0; i < REPLICAS; i++) {
		assert_int_equal(stats_of(c, i).record_count, MANY);
		assert_int_equal(c->nodes[i].records_scanned, 0);
	}
	cluster_free(c);
}

static void a_new_quota_ends_values_that_were_left_to_the_purge(void **state)
{
	struct cluster *c = settled_cluster();
	put(c, "small", "v", 100);
	wait_ms(c, 2000);
	assert_false(on_disk(c, 0, "small").tombstone);
	change_bucket(c, (struct catalog_change){.kind = CATALOG_BUCKET_CREATE, .policy.quota_bytes = 1 << 20});
	assert_true(on_disk(c, 0, "small").tombstone);
	cluster_free(c);
}

/* ---- stale rows ---- */

/** Of the first node, in all partitions. */
static uint32_t rows_of_kind(const struct cluster *c, uint8_t kind)
{
	const uint8_t after[] = {kind - 1, UINT8_MAX}, end[] = {kind + 1};
	uint32_t count = 0;
	for (uint16_t p = 0; p < PARTITIONS; p++) {
		const struct disk_scan scan = {
			.table = DISK_DUE,
			.partition = p,
			.has_after = true,
			.after = {.table = DISK_DUE, .partition = p, .key = slice_of(after, sizeof after)},
			.name_end = slice_of(end, sizeof end)};
		count += rows_on_disk(c, 0, scan)->count;
	}
	return count;
}

static void restart_all(struct cluster *c)
{
	for (node_id i = 0; i < REPLICAS; i++)
		crash(c, i);
	start_all(c);
}

static void a_ttl_that_ends_early_takes_its_row_along(void **state)
{
	struct cluster *c = settled_cluster();
	for (uint32_t i = 0; i < 20; i++) {
		put(c, "overwritten", "v", HOUR_MS + i);
		put(c, "overwritten", "v", 0);
		put(c, "deleted", "v", HOUR_MS + i);
		assert_int_equal(call(c, 0, OP_DEL, "deleted", NULL, strong), KV_OK);
		assert_int_equal(rows_of_kind(c, DUE_EXPIRY), 0);
	}
	cluster_free(c);
}

static void a_counter_that_expires_again_and_again_has_one_row(void **state)
{
	struct cluster *c = settled_cluster();
	for (uint32_t i = 0; i < 5; i++) {
		put(c, "rate", "1", 100);
		wait_ms(c, 1000);
		assert_int_equal(rows_of_kind(c, DUE_EXPIRY), 0);
		assert_int_equal(rows_of_kind(c, DUE_PURGE), 1);
	}
	cluster_free(c);
}

/** The TTLs are extended before they end, so no write knows their rows. */
static void leave_stale_rows(struct cluster *c, const char *key, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		put(c, key, LARGE, HOUR_MS + 1 + i);
		put(c, key, LARGE, 2 * HOUR_MS);
		put(c, key, LARGE, 0);
	}
}

static bool stale_rows_are_pruned(void)
{
	struct cluster *c = settled_cluster();
	leave_stale_rows(c, "session", 100);
	put(c, "session", LARGE, 3 * HOUR_MS);
	put(c, "session", LARGE, HOUR_MS);
	assert_int_equal(rows_of_kind(c, DUE_EXPIRY), 102);

	wait_ms(c, 3000);
	bool right = rows_of_kind(c, DUE_EXPIRY) == 1 && c->nodes[0].records_scanned == 0;

	/* The row that was rounded down has moved, so a shorter TTL needs another. */
	put(c, "session", LARGE, HOUR_MS - 3100);
	right &= !upkeep_broken(c->nodes[0].store, /* replayed= */ false);
	cluster_free(c);
	return right;
}

static bool a_drop_leaves_no_row(void)
{
	enum { BUCKET = 9 };
	struct cluster *c = settled_cluster();
	put_others(c, OTHERS);
	change_bucket(c, (struct catalog_change){.kind = CATALOG_BUCKET_CREATE, .number = BUCKET});
	for (uint32_t ttl_ms = HOUR_MS; ttl_ms <= 2 * HOUR_MS; ttl_ms += HOUR_MS) {
		const struct msg_request in_bucket = {.level = LEVEL_STRONG, .bucket = BUCKET, .ttl_ms = ttl_ms};
		assert_int_equal(call(c, 0, OP_PUT, "other-0", "v", in_bucket), KV_OK);
	}

	change_bucket(c, (struct catalog_change){.kind = CATALOG_BUCKET_DROP});
	wait_ms(c, 2000);
	bool right = rows_of_kind(c, DUE_EXPIRY) == OTHERS;
	cluster_free(c);
	return right;
}

static void a_key_with_many_stale_rows_is_left_with_one(void **state) { assert_true(stale_rows_are_pruned()); }

static void a_dropped_bucket_leaves_no_row_among_many_others(void **state) { assert_true(a_drop_leaves_no_row()); }

static void seeded_bugs_of_pruning_are_noticed(void **state)
{
	static const enum mutant mutants[] = {MUTANT_duestale, MUTANT_dueuncounted, MUTANT_dueprune,
					      MUTANT_duerecent, MUTANT_duedropped};
	for (size_t i = 0; mutant_is_built() && i < ARRAY_SIZE(mutants); i++) {
		assert_true(mutant_switch(mutants[i]));
		bool right = mutants[i] == MUTANT_duedropped ? a_drop_leaves_no_row() : stale_rows_are_pruned();
		assert_true(mutant_switch(MUTANT_NONE));
		if (right)
			fail_msg("%s goes unnoticed", mutant_name(mutants[i]));
	}
}

static void a_stored_tally_spares_a_start_the_count_and_keeps_the_bound(void **state)
{
	enum { LIVE = PRUNE_STORED_ROWS_MIN };
	struct cluster *c = settled_cluster();
	for (uint32_t i = 0; i < LIVE; i++) {
		char key[32];
		snprintf(key, sizeof key, "{tag}%u", i);
		put(c, key, "v", HOUR_MS);
	}
	leave_stale_rows(c, "{tag}a", LIVE * 3 / 4);
	wait_ms(c, 2000);
	assert_int_equal(rows_of_kind(c, DUE_TALLY), 1);

	c->nodes[0].due_scanned = 0;
	restart_all(c);
	wait_ms(c, 1000);
	assert_true(c->nodes[0].due_scanned < LIVE);

	/* Only the rows of both lives together are too many. */
	leave_stale_rows(c, "{tag}b", LIVE * 3 / 2);
	wait_ms(c, 3000);
	assert_int_equal(rows_of_kind(c, DUE_EXPIRY), LIVE);
	cluster_free(c);
}

static void a_partition_that_leaves_without_records_takes_its_stale_rows_along(void **state)
{
	struct cluster *c = cluster_new(REPLICAS + 1, /* hints_max= */ 0);
	const struct disk_key key = data_key("gone");
	const struct due_time at = {DUE_EXPIRY, hlc_ms(clock_of(c, 0)) + HOUR_MS};
	row_put(&c->nodes[0], &(struct disk_put){.key = due_row_key(&c->nodes[0].actions, &key, at)});
	assert_int_equal(rows_of_kind(c, DUE_EXPIRY), 1);

	begin_move(c, (const node_id[]){1, 2, 3});
	give_map_to_all(c);
	wait_ms(c, 1000);
	end_move(c);
	give_map_to_all(c);
	wait_ms(c, 20000);
	assert_int_equal(rows_of_kind(c, DUE_EXPIRY), 0);
	cluster_free(c);
}

/* ---- small values that have expired ---- */

static void small_expired_values_get_tombstones_at_a_limited_rate(void **state)
{
	enum {
		COUNT = 600,
		STEP_MS = 100,
		STEP_KEYS_MAX = STEP_MS * USEC_PER_MSEC / TICK_US * REPLICAS * LAZY_TOMBSTONE_READS_MAX
	};
	struct cluster *c = cluster_with(HOUR_MS);
	char keys[COUNT][16];
	for (uint32_t i = 0; i < COUNT; i++) {
		snprintf(keys[i], sizeof keys[i], "rate:%u", i);
		put(c, keys[i], "1", 100);
	}
	wait_ms(c, LAZY_TOMBSTONE_AGE_MS);
	assert_int_equal(stats_of(c, 0).tombstone_count, 0);
	put(c, keys[0], "again", HOUR_MS);

	for (uint32_t ms = 0; ms < 4000; ms += STEP_MS) {
		uint64_t before = stats_of(c, 0).tombstone_count;
		wait_ms(c, STEP_MS);
		assert_in_range(stats_of(c, 0).tombstone_count - before, 0, STEP_KEYS_MAX);
	}
	for (node_id i = 0; i < REPLICAS; i++)
		assert_int_equal(stats_of(c, i).tombstone_count, COUNT - 1);
	assert_int_equal(rows_of_kind(c, DUE_PURGE), COUNT - 1);
	assert_reads(c, 0, keys[0], "again");
	cluster_free(c);
}

static void a_small_expired_value_gets_its_tombstone_after_a_restart_and_failed_reads(void **state)
{
	struct cluster *c = cluster_with(HOUR_MS);
	put(c, "rate", "1", 100);
	wait_ms(c, 2000);
	restart_all(c);

	drop(c, ANY, ANY, OP_READ, FOR_BOTH);
	drop(c, ANY, ANY, OP_PREPARE, FOR_BOTH);
	wait_ms(c, (uint64_t)3 * LAZY_TOMBSTONE_AGE_MS);
	assert_false(on_disk(c, 0, "rate").tombstone);

	heal(c);
	wait_ms(c, LAZY_TOMBSTONE_AGE_MS);
	assert_true(on_disk(c, 0, "rate").tombstone);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_restart_expiry_and_purges_scan_no_record),
		cmocka_unit_test(a_lost_index_is_built_again),
		cmocka_unit_test(a_damaged_index_is_built_again),
		cmocka_unit_test(the_scrub_adds_rows_that_are_missing),
		cmocka_unit_test(seeded_bugs_of_the_index_are_noticed),
		cmocka_unit_test(touching_a_session_writes_next_to_no_rows),
		cmocka_unit_test(dropping_a_small_bucket_scans_no_record),
		cmocka_unit_test(a_new_quota_ends_values_that_were_left_to_the_purge),
		cmocka_unit_test(a_ttl_that_ends_early_takes_its_row_along),
		cmocka_unit_test(a_counter_that_expires_again_and_again_has_one_row),
		cmocka_unit_test(a_key_with_many_stale_rows_is_left_with_one),
		cmocka_unit_test(a_dropped_bucket_leaves_no_row_among_many_others),
		cmocka_unit_test(seeded_bugs_of_pruning_are_noticed),
		cmocka_unit_test(a_stored_tally_spares_a_start_the_count_and_keeps_the_bound),
		cmocka_unit_test(a_partition_that_leaves_without_records_takes_its_stale_rows_along),
		cmocka_unit_test(small_expired_values_get_tombstones_at_a_limited_rate),
		cmocka_unit_test(a_small_expired_value_gets_its_tombstone_after_a_restart_and_failed_reads),
	};
	return test_run("due", tests);
}
