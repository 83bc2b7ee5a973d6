/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "base/mutant.h"
#include "proto/request_facts.h"
#include "replication/core/core.h"
#include "replication/index/index_limits.h"
#include "replication/model/intent.h"
#include "replication/range/range_limits.h"
#include "tests/unit/replication/core_cluster.h"

static const struct msg_request eventual = {.level = LEVEL_EVENTUAL};

static struct cluster *indexed_cluster(uint32_t node_count)
{
	struct cluster *c = cluster_new(node_count, /* hints_max= */ 0);
	pass(c, 100 * USEC_PER_MSEC);
	return c;
}

/** All nodes restart on stores without an index, such as those of the first release. A low disk keeps the builds from starting. */
static void lose_indexes(struct cluster *c)
{
	for (node_id i = 0; i < c->node_count; i++) {
		crash(c, i);
		assert_int_equal(store_remove_range(c->nodes[i].store, STORE_TREE, slice_of("\xFF\x00", 2),
						    slice_of("\xFF\x02", 2)),
				 KV_OK);
		c->nodes[i].disk_low = true;
		start_node(c, i, &c->map);
	}
	pass(c, 3 * USEC_PER_SEC);
}

static void allow_builds(struct cluster *c)
{
	for (node_id i = 0; i < c->node_count; i++)
		c->nodes[i].disk_low = false;
}

static void put(struct cluster *c, const char *key, const char *value)
{
	assert_int_equal(call(c, 1, OP_PUT, key, value, strong), KV_OK);
}

static enum kv_status scan(struct cluster *c, node_id i, struct msg_request r)
{
	struct msg m = {.opcode = OP_RANGE, .id = 1, .request = r};
	m.request.deadline_ms = 2000;
	uint32_t before = c->answers;
	step(c, i, &(struct node_event){.kind = EV_REQUEST, .request = {CLIENT, &m, c->mono_us}});
	run(c);
	for (int ms = 0; c->answers == before && ms < 2000; ms += 10)
		pass(c, 10 * USEC_PER_MSEC);
	assert_int_equal(c->answers, before + 1);
	return c->result.status;
}

/** Follows the cursors to the end. */
static void assert_lists(struct cluster *c, node_id i, struct msg_request r, const char *expected)
{
	CLEANUP(buf_release) struct buf all = BUF_INIT, cursor = BUF_INIT;
	do {
		r.cursor = buf_slice(&cursor);
		assert_int_equal(scan(c, i, r), KV_OK);
		assert_true(r.limit == 0 || c->result.item_count <= r.limit);
		buf_append_slice(&all, buf_slice(&c->listed));
		buf_clear(&cursor);
		buf_append_slice(&cursor, buf_slice(&c->cursor));
	} while (cursor.size > 0);
	assert_string_equal(buf_cstr(&all), expected);
}

static uint32_t index_rows(const struct cluster *c, node_id i)
{
	return rows_on_disk(c, i,
			    (struct disk_scan){.table = DISK_INDEX, .index.partitions = slice_str("\xFF\xFF")})
		->count;
}

static void cut_off_from_writes(struct cluster *c, node_id i)
{
	drop(c, ANY, i, OP_ACCEPT, FOR_REQUESTS);
	drop(c, ANY, i, OP_PUSH, FOR_REQUESTS);
}

/** Node 0 has missed a change of a, the deletion of b, and the new keys d and e. */
static struct cluster *one_replica_behind(void)
{
	struct cluster *c = indexed_cluster(5);
	put(c, "c", "old");
	put(c, "b", "old");
	put(c, "a", "old");
	cut_off_from_writes(c, 0);
	put(c, "a", "new");
	assert_int_equal(call(c, 1, OP_DEL, "b", NULL, strong), KV_OK);
	put(c, "d", "new");
	put(c, "e", "new");
	assert_lists(c, 0, eventual, "a=old b=old c=old ");
	return c;
}

static const char current[] = "a=new c=old d=new e=new ";

static void records_come_from_memory_unless_one_is_missing(void **state)
{
	struct cluster *c = indexed_cluster(3);
	const struct disk_key a = data_key("a");
	put(c, "c", "3");
	c->record_cache_bytes = 1u << 20;
	crash(c, 0);
	start_node(c, 0, &c->map);
	pass(c, 3 * USEC_PER_SEC);
	put(c, "a", "1");
	put(c, "b", "2");
	for (uint32_t i = 0; i < LISTINGS_AFTER_MISS; i++)
		assert_lists(c, 0, eventual, "a=1 b=2 c=3 ");
	assert_reads(c, 0, "c", "3");
	row_damage(&c->nodes[0], &a, /* at= */ 20); /* reading it would stop the node */
	assert_lists(c, 0, strong, "a=1 b=2 c=3 ");
	assert_false(c->nodes[0].stopped);
	cluster_free(c);
}

static void pages_of_any_size_list_what_was_acknowledged(void **state)
{
	for (uint32_t limit = 0; limit < 4; limit++) {
		struct cluster *c = one_replica_behind();
		node_id asked = limit % 2 ? 0 : 4;
		struct msg_request r = {.level = LEVEL_STRONG, .limit = limit, .range.reverse = limit >= 2};
		assert_lists(c, asked, r, r.range.reverse ? "e=new d=new c=old a=new " : current);
		pass(c, USEC_PER_SEC);
		assert_int_equal(c->nodes[asked].core->op_bytes, 0);
		cluster_free(c);
	}
}

static void a_session_scan_needs_every_replica(void **state)
{
	struct cluster *c = one_replica_behind();
	const struct msg_request session = {.level = LEVEL_SESSION};
	assert_lists(c, 0, session, current);
	drop(c, 0, 2, OP_LIST, FOR_REQUESTS);
	assert_int_equal(scan(c, 0, session), KV_UNAVAILABLE);
	cluster_free(c);
}

static void a_silent_node_is_replaced_until_no_quorum_is_left(void **state)
{
	for (node_id silent = 1; silent <= 2; silent++) {
		struct cluster *c = one_replica_behind();
		drop(c, 0, silent, OP_LIST, FOR_REQUESTS);
		assert_lists(c, 0, strong, current);
		drop(c, 0, ANY, OP_LIST, FOR_REQUESTS);
		assert_int_equal(scan(c, 0, strong), KV_UNAVAILABLE);
		cluster_free(c);
	}
}

/* Node 0 never had the value, and only node 1 has the tombstone. Node 2 would bring the value back. */
static bool shown_deletion_takes_effect(void)
{
	struct cluster *c = indexed_cluster(3);
	cut_off_from_writes(c, 0);
	put(c, "a", "v");
	cut_off_from_writes(c, 2);
	ask(c, 1, OP_DEL, "a", NULL, strong);
	run(c);
	assert_true(on_disk(c, 1, "a").tombstone);
	crash(c, 1);
	start_node(c, 1, &c->map);
	heal(c);
	drop(c, ANY, ANY, OP_PUSH, FOR_REQUESTS);
	drop(c, 0, 2, OP_LIST, FOR_REQUESTS);
	drop(c, ANY, 2, OP_READ, FOR_REQUESTS);
	drop(c, ANY, ANY, OP_TREE_ROOTS, FOR_REQUESTS);
	pass(c, 1500 * USEC_PER_MSEC);
	assert_true(version_is_none(on_disk(c, 0, "a").ver));
	assert_lists(c, 0, strong, "");
	heal(c);
	crash(c, 1);
	bool gone = call(c, 2, OP_GET, "a", NULL, strong) == KV_NOT_FOUND;
	cluster_free(c);
	return gone;
}

static void a_stable_deletion_leaves_every_index(void **state)
{
	struct cluster *c = indexed_cluster(3);
	put(c, "a", "v");
	put(c, "b", "v");
	assert_int_equal(index_rows(c, 2), 2);
	assert_int_equal(call(c, 0, OP_DEL, "a", NULL, strong), KV_OK);
	assert_int_equal(call(c, 0, OP_DEL, "b", NULL, eventual), KV_OK);
	for (node_id i = 0; i < 3; i++)
		assert_int_equal(index_rows(c, i), 0);
	put(c, "a", "again");
	assert_lists(c, 0, strong, "a=again ");
	cluster_free(c);
}

static void a_late_unlist_spares_a_key_that_is_back(void **state)
{
	struct cluster *c = indexed_cluster(3);
	put(c, "a", "v");
	keep(c, ANY, ANY, OP_UNLIST, FOR_REQUESTS);
	assert_int_equal(call(c, 1, OP_DEL, "a", NULL, strong), KV_OK);
	put(c, "a", "again");
	release_kept(c);
	run(c);
	assert_lists(c, 0, eventual, "a=again ");
	cluster_free(c);
}

static void a_scan_has_the_rows_of_dead_keys_removed(void **state)
{
	struct cluster *c = indexed_cluster(3);
	put(c, "deleted", "v");
	assert_int_equal(call(c, 1, OP_PUT, "expired", "v", (struct msg_request){.ttl_ms = 100}), KV_OK);
	drop(c, ANY, ANY, OP_UNLIST, FOR_REQUESTS);
	assert_int_equal(call(c, 1, OP_DEL, "deleted", NULL, strong), KV_OK);
	heal(c);
	pass(c, 2 * USEC_PER_MSEC * INDEX_CLEANUP_AGE_MS);
	assert_int_equal(index_rows(c, 0), 2);
	assert_lists(c, 0, eventual, "");
	pass(c, 2 * USEC_PER_MSEC * INDEX_CLEANUP_AGE_MS);
	for (node_id i = 0; i < 3; i++)
		assert_int_equal(index_rows(c, i), 0);
	cluster_free(c);
}

enum { DEAD_KEYS = 3 * INDEX_CLEANUP_READS_MAX };

/** The one live key "m" has DEAD_KEYS expired ones on each side. */
static struct cluster *live_key_among_expired_ones(void)
{
	struct cluster *c = indexed_cluster(3);
	put(c, "m", "v");
	for (int i = 0; i < 2 * DEAD_KEYS; i++) {
		char key[16];
		snprintf(key, sizeof key, "%c%d", i % 2 ? 'a' : 'z', i);
		assert_int_equal(call(c, 1, OP_PUT, key, "v", (struct msg_request){.ttl_ms = 100}), KV_OK);
	}
	pass(c, 2 * USEC_PER_MSEC * INDEX_CLEANUP_AGE_MS);
	return c;
}

/** Asks for the first key, and returns how many index rows node 0 read for it. */
static uint64_t cost_of_first_key(struct cluster *c, struct msg_request r)
{
	uint64_t before = stats_of(c, 0).index_rows_read;
	r.limit = 1;
	assert_int_equal(scan(c, 0, r), KV_OK);
	assert_string_equal(buf_cstr(&c->listed), "m=v ");
	return stats_of(c, 0).index_rows_read - before;
}

static void one_page_passes_many_expired_keys_and_the_next_scan_does_not_meet_them(void **state)
{
	for (int i = 0; i < 4; i++) {
		struct cluster *c = live_key_among_expired_ones();
		const struct msg_request r = {.level = i % 2 ? LEVEL_STRONG : LEVEL_EVENTUAL,
					      .range.reverse = i >= 2};
		assert_true(cost_of_first_key(c, r) > DEAD_KEYS);
		pass(c, USEC_PER_SEC);
		assert_int_equal(cost_of_first_key(c, r), 1);
		cluster_free(c);
	}
}

static void a_page_keeps_its_progress_when_a_later_round_fails(void **state)
{
	struct cluster *c = live_key_among_expired_ones();
	const struct msg m = {.opcode = OP_RANGE, .id = 1, .request = {.level = LEVEL_SESSION, .limit = 1}};
	keep(c, 2, 0, OP_LIST, FOR_REPLIES);
	step(c, 0, &(struct node_event){.kind = EV_REQUEST, .request = {CLIENT, &m, c->mono_us}});
	run(c);
	heal(c);
	drop(c, 0, 2, OP_LIST, FOR_REQUESTS);
	release_kept(c);
	pass(c, USEC_PER_SEC);
	assert_int_equal(c->result.status, KV_OK);
	assert_int_equal(c->result.item_count, 0);
	assert_string_equal(buf_cstr(&c->cursor), "a1");
	cluster_free(c);
}

static bool expired_value_is_not_listed(void)
{
	struct cluster *c = indexed_cluster(3);
	assert_int_equal(call(c, 1, OP_PUT, "a", "v", (struct msg_request){.level = LEVEL_STRONG, .ttl_ms = 100}),
			 KV_OK);
	assert_lists(c, 0, strong, "a=v ");
	pass(c, 200 * USEC_PER_MSEC);
	assert_lists(c, 0, eventual, "");
	bool gone = scan(c, 0, strong) == KV_OK && c->result.item_count == 0;
	cluster_free(c);
	return gone;
}

/* The old replicas respond, but their newer map shows that they are no quorum any more. */
static bool old_map_is_refused(void)
{
	static const node_id next[] = {2, 3, 4};
	struct cluster *c = indexed_cluster(6);
	c->hold_moves = true;
	put(c, "a", "old");
	drop(c, ANY, ANY, OP_MAP_PUSH, FOR_BOTH);
	drop(c, ANY, ANY, OP_MAP_PULL, FOR_BOTH);
	begin_move(c, next);
	for (node_id i = 0; i < 5; i++)
		give_map(c, i);
	bool refused = scan(c, 5, strong) == KV_UNAVAILABLE;
	cluster_free(c);
	return refused;
}

static void rows_move_with_their_partitions(void **state)
{
	static const node_id next[] = {1, 2, 3};
	struct cluster *c = indexed_cluster(4);
	put(c, "a", "v");
	put(c, "b", "v");
	begin_move(c, next);
	give_map_to_all(c);
	pass(c, 3 * USEC_PER_SEC);
	assert_lists(c, 3, strong, "a=v b=v ");
	end_move(c);
	give_map_to_all(c);
	pass(c, 10 * USEC_PER_SEC);
	assert_lists(c, 3, eventual, "a=v b=v ");
	assert_int_equal(index_rows(c, 3), 2);
	assert_int_equal(index_rows(c, 0), 0);
	cluster_free(c);
}

static bool build_resumes_before_anything_is_listed(void)
{
	static char large[INDEX_BATCH_SIZE + 1]; /* a page of the build has one such record */
	const struct msg_request keys = {.level = LEVEL_EVENTUAL, .range.keys_only = true};
	memset(large, 'x', INDEX_BATCH_SIZE);
	struct cluster *c = indexed_cluster(3);
	for (char key[] = "a"; key[0] <= 'd'; key[0]++)
		put(c, key, large);
	lose_indexes(c);
	assert_int_equal(index_rows(c, 0), 0);
	allow_builds(c);
	while (index_rows(c, 0) < 2)
		pass(c, TICK_US);
	for (node_id i = 0; i < 3; i++)
		c->nodes[i].disk_low = true; /* which stops the build */
	bool refused = scan(c, 0, keys) == KV_UNSUPPORTED;
	assert_int_equal(index_rows(c, 0), 2);
	crash(c, 0);
	c->nodes[0].disk_low = false;
	start_node(c, 0, &c->map);
	pass(c, 2 * USEC_PER_SEC);
	assert_int_equal(stats_of(c, 0).index_built, 2);
	assert_lists(c, 0, keys, "a= b= c= d= ");
	cluster_free(c);
	return refused;
}

/* The purge of such a record would leave its row behind. */
static void the_build_gives_no_row_to_the_record_of_a_transaction(void **state)
{
	struct cluster *c = indexed_cluster(3);
	put(c, "a", "v");

	uint8_t key[TXN_RECORD_KEY_SIZE];
	const struct record rec = on_disk(c, 0, "a");
	struct blob *bytes = record_encode(&rec);
	struct disk_put row = {.key = data_key("a"), .value = blob_slice(bytes)};
	row.key.bucket = TXN_BUCKET;
	row.key.key = txn_record_key((struct request_id){.client = 1, .seq = 1}, key);
	row_put(&c->nodes[0], &row);
	blob_unref(bytes);

	lose_indexes(c);
	allow_builds(c);
	pass(c, 2 * USEC_PER_SEC);
	assert_int_equal(stats_of(c, 0).index_built, 1);
	cluster_free(c);
}

/** The story ends well, and badly with the seeded bug where this build has it. */
static void assert_needs_rule(bool (*story)(void), enum mutant mutant)
{
	assert_true(story());
	if (!mutant_switch(mutant))
		return;
	bool ended_well = story();
	assert_true(mutant_switch(MUTANT_NONE));
	assert_false(ended_well);
}

static void a_deletion_that_a_scan_has_shown_takes_effect(void **state)
{
	assert_needs_rule(shown_deletion_takes_effect, MUTANT_unlistearly);
}

static void an_expired_value_is_not_listed(void **state)
{
	assert_needs_rule(expired_value_is_not_listed, MUTANT_rangeexpired);
}

static void a_node_with_an_old_map_does_not_list_the_old_replicas(void **state)
{
	assert_needs_rule(old_map_is_refused, MUTANT_listnoepoch);
}

static void the_build_resumes_and_nothing_is_listed_before_its_end(void **state)
{
	assert_needs_rule(build_resumes_before_anything_is_listed, MUTANT_indexearly);
}

static void heartbeats_tell_which_node_is_still_building(void **state)
{
	struct cluster *c = indexed_cluster(3);
	put(c, "a", "old");
	lose_indexes(c);
	c->nodes[0].disk_low = c->nodes[1].disk_low = false;
	pass(c, 3 * USEC_PER_SEC);
	assert_false(stats_of(c, 0).peer_building[1]);
	assert_true(stats_of(c, 0).peer_building[2]);
	c->nodes[2].disk_low = false;
	pass(c, 3 * USEC_PER_SEC);
	assert_false(stats_of(c, 0).peer_building[2]);
	cluster_free(c);
}

static bool has_no_room(void *host, enum core_use use, size_t size) { return use != USE_CLIENT; }

static void a_scan_that_lacks_memory_says_how_much(void **state)
{
	static char large[4 * MEMORY_TRIFLE_SIZE];
	struct cluster *c = indexed_cluster(3);
	struct node_core *core = c->nodes[0].core;
	memset(large, 'v', sizeof large - 1);
	put(c, "large", large);

	core->config.has_room = has_no_room;
	assert_int_equal(scan(c, 0, strong), KV_OVERLOADED);
	assert_true(result_lacked_size(&c->result) >= sizeof large - 1);

	uint32_t answers = c->answers;
	const struct msg m = {
		.opcode = OP_RANGE, .id = 1, .request = {.level = LEVEL_STRONG, .local.room = ROOM_ANY}};
	step(c, 0, &(struct node_event){.kind = EV_REQUEST, .request = {CLIENT, &m, c->mono_us}});
	pass(c, 10 * USEC_PER_MSEC);
	assert_int_equal(c->answers, answers + 1);
	assert_int_equal(c->result.item_count, 1);
	assert_int_equal(node_core_memory(core).operations, 0);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(records_come_from_memory_unless_one_is_missing),
		cmocka_unit_test(pages_of_any_size_list_what_was_acknowledged),
		cmocka_unit_test(a_session_scan_needs_every_replica),
		cmocka_unit_test(a_silent_node_is_replaced_until_no_quorum_is_left),
		cmocka_unit_test(a_deletion_that_a_scan_has_shown_takes_effect),
		cmocka_unit_test(a_stable_deletion_leaves_every_index),
		cmocka_unit_test(a_late_unlist_spares_a_key_that_is_back),
		cmocka_unit_test(a_scan_has_the_rows_of_dead_keys_removed),
		cmocka_unit_test(one_page_passes_many_expired_keys_and_the_next_scan_does_not_meet_them),
		cmocka_unit_test(a_page_keeps_its_progress_when_a_later_round_fails),
		cmocka_unit_test(a_scan_that_lacks_memory_says_how_much),
		cmocka_unit_test(an_expired_value_is_not_listed),
		cmocka_unit_test(a_node_with_an_old_map_does_not_list_the_old_replicas),
		cmocka_unit_test(rows_move_with_their_partitions),
		cmocka_unit_test(heartbeats_tell_which_node_is_still_building),
		cmocka_unit_test(the_build_gives_no_row_to_the_record_of_a_transaction),
		cmocka_unit_test(the_build_resumes_and_nothing_is_listed_before_its_end),
	};
	return test_run("range", tests);
}
