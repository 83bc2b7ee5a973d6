/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "replication/core/core.h"
#include "replication/model/catalog_rules.h"
#include "replication/op/op_limits.h"
#include "tests/unit/replication/core_cluster.h"

/** Keys with one hash tag share a leaf, so they are listed in the order of their names. */
static enum kv_status scan(struct cluster *c, node_id i, struct msg_request r)
{
	struct msg m = {.opcode = OP_SCAN, .id = 1, .request = r};
	m.request.partition = data_key("{t}").partition;
	m.request.deadline_ms = 2000;
	uint32_t before = c->answers;
	step(c, i, &(struct node_event){.kind = EV_REQUEST, .request = {CLIENT, &m, c->mono_us}});
	run(c);
	for (int ms = 0; c->answers == before && ms < 2000; ms += 10)
		pass(c, 10 * USEC_PER_MSEC);
	assert_int_equal(c->answers, before + 1);
	return c->result.status;
}

static void assert_lists(struct cluster *c, node_id i, struct msg_request r, const char *expected)
{
	assert_int_equal(scan(c, i, r), KV_OK);
	assert_string_equal(buf_cstr(&c->listed), expected);
}

/** Node 0 has missed a change of a, the deletion of b, and the new key d. */
static struct cluster *one_replica_behind(void)
{
	struct cluster *c = cluster_new(5, 0);
	assert_int_equal(call(c, 1, OP_PUT, "{t}a", "old", strong), KV_OK);
	assert_int_equal(call(c, 1, OP_PUT, "{t}b", "old", strong), KV_OK);
	assert_int_equal(call(c, 1, OP_PUT, "{t}c", "old", strong), KV_OK);
	drop(c, ANY, 0, OP_ACCEPT, FOR_REQUESTS);
	drop(c, ANY, 0, OP_PUSH, FOR_REQUESTS);
	assert_int_equal(call(c, 1, OP_PUT, "{t}a", "new", strong), KV_OK);
	assert_int_equal(call(c, 1, OP_DEL, "{t}b", NULL, strong), KV_OK);
	assert_int_equal(call(c, 1, OP_PUT, "{t}d", "new", strong), KV_OK);
	assert_lists(c, 0, (struct msg_request){0}, "{t}a=old {t}b=old {t}c=old ");
	return c;
}

static const char current[] = "{t}a=new {t}c=old {t}d=new ";

static void every_node_lists_what_was_acknowledged(void **state)
{
	for (node_id i = 0; i < 5; i++) {
		struct cluster *c = one_replica_behind();
		assert_lists(c, i, strong, current);
		assert_int_equal(c->cursor.size, 0);
		pass(c, USEC_PER_SEC);
		assert_int_equal(c->nodes[i].core->op_bytes, 0);
		cluster_free(c);
	}
}

static void pages_of_any_size_list_each_key_once(void **state)
{
	for (uint32_t limit = 1; limit <= 4; limit++) {
		struct cluster *c = one_replica_behind();
		CLEANUP(buf_release) struct buf all = BUF_INIT, cursor = BUF_INIT;
		do {
			struct msg_request r = {
				.level = LEVEL_STRONG, .limit = limit, .cursor = buf_slice(&cursor)};
			assert_int_equal(scan(c, 0, r), KV_OK);
			assert_in_range(c->result.item_count, 0, limit);
			buf_append_slice(&all, buf_slice(&c->listed));
			buf_clear(&cursor);
			buf_append_slice(&cursor, buf_slice(&c->cursor));
		} while (cursor.size > 0);
		assert_string_equal(buf_cstr(&all), current);
		cluster_free(c);
	}
}

static void a_silent_replica_is_replaced_by_another(void **state)
{
	for (node_id silent = 1; silent <= 2; silent++) {
		struct cluster *c = one_replica_behind();
		drop(c, 0, silent, OP_SCAN, FOR_REQUESTS);
		assert_lists(c, 0, strong, current);
		cluster_free(c);
	}
}

static void without_a_quorum_it_fails(void **state)
{
	struct cluster *c = one_replica_behind();
	drop(c, 0, ANY, OP_SCAN, FOR_REQUESTS);
	assert_int_equal(scan(c, 0, strong), KV_UNAVAILABLE);
	assert_false(c->result.in_doubt);
	assert_int_equal(scan(c, 0, (struct msg_request){.level = LEVEL_STRONG, .cursor = slice_str("x")}),
			 KV_INVALID);
	cluster_free(c);
}

/* The old replicas answer, but their newer map shows that they are no quorum any more. */
static void a_node_with_an_old_map_does_not_list_the_old_replicas(void **state)
{
	static const node_id next[] = {2, 3, 4};
	struct cluster *c = cluster_new(6, 0);
	c->hold_moves = true;
	assert_int_equal(call(c, 1, OP_PUT, "{t}a", "old", strong), KV_OK);
	drop(c, ANY, ANY, OP_MAP_PUSH, FOR_BOTH);
	drop(c, ANY, ANY, OP_MAP_PULL, FOR_BOTH);
	begin_move(c, next);
	for (node_id i = 0; i < 5; i++)
		give_map(c, i);
	assert_int_equal(scan(c, 5, strong), KV_UNAVAILABLE);
	cluster_free(c);
}

/* Otherwise a conditional write that saw the value alive could still take effect after the scan has shown it gone. */
static void an_expired_value_gets_its_tombstone_before_it_is_left_out(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	assert_int_equal(
		call(c, 1, OP_PUT, "{t}a", "v", (struct msg_request){.level = LEVEL_STRONG, .ttl_ms = 100}), KV_OK);
	assert_lists(c, 0, strong, "{t}a=v ");
	pass(c, 200 * USEC_PER_MSEC);
	assert_false(on_disk(c, 0, "{t}a").tombstone);
	assert_lists(c, 0, strong, "");
	for (node_id i = 0; i < 3; i++)
		assert_true(on_disk(c, i, "{t}a").tombstone);
	cluster_free(c);
}

static void one_page_passes_many_dead_keys(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	for (int i = 0; i < 100; i++) {
		char key[16];
		snprintf(key, sizeof key, "{t}%d", i);
		assert_int_equal(call(c, 1, OP_PUT, key, "v", (struct msg_request){.ttl_ms = 100}), KV_OK);
		assert_true(i % 2 == 0 || call(c, 1, OP_DEL, key, NULL, strong) == KV_OK);
	}
	assert_int_equal(call(c, 1, OP_PUT, "{t}a", "v", strong), KV_OK);
	assert_int_equal(call(c, 1, OP_PUT, "{t}b", "v", strong), KV_OK);
	pass(c, 200 * USEC_PER_MSEC);
	for (int i = 0; i < 2; i++) {
		struct msg_request r = {.level = i ? LEVEL_STRONG : LEVEL_EVENTUAL, .limit = 1};
		assert_lists(c, 0, r, "{t}a=v ");
		CLEANUP(buf_release) struct buf cursor = BUF_INIT;
		buf_append_slice(&cursor, buf_slice(&c->cursor));
		r.cursor = buf_slice(&cursor);
		assert_lists(c, 0, r, "{t}b=v ");
	}
	cluster_free(c);
}

/* The large values make the partition so large that a page covers only some of its leaves. */
static void pages_of_a_large_partition_list_each_key_once(void **state)
{
	static char large[VALUE_SIZE_DEFAULT_MAX / 2];
	memset(large, 'x', sizeof large - 1);
	struct cluster *c = cluster_new(3, 0);
	uint32_t stored = 0, large_count = 4 * SCAN_SPAN_SIZE / sizeof large;
	for (int i = 0; stored < 2 * large_count; i++) {
		char key[16];
		snprintf(key, sizeof key, "k%d", i);
		if (data_key(key).partition != data_key("{t}").partition)
			continue;
		const struct msg_request r = {.level = LEVEL_STRONG, .bucket = stored++ % 2};
		assert_int_equal(call(c, 1, OP_PUT, key, r.bucket == 0 ? "v" : large, r), KV_OK);
	}
	for (int i = 0; i < 2; i++) {
		CLEANUP(buf_release) struct buf cursor = BUF_INIT;
		uint32_t pages = 0, listed = 0;
		do {
			const struct msg_request r = {.level = i ? LEVEL_STRONG : LEVEL_EVENTUAL,
						      .cursor = buf_slice(&cursor)};
			assert_int_equal(scan(c, 0, r), KV_OK);
			pages++;
			listed += c->result.item_count;
			buf_clear(&cursor);
			buf_append_slice(&cursor, buf_slice(&c->cursor));
		} while (cursor.size > 0);
		assert_int_equal(listed, large_count);
		assert_in_range(pages, 4, 8);
	}
	cluster_free(c);
}

static void records_of_a_dropped_bucket_are_not_listed(void **state)
{
	struct cluster *c = cluster_new(3, 0);
	assert_int_equal(call(c, 0, OP_PUT, "{t}kept", "v", strong), KV_OK);
	assert_int_equal(
		call(c, 0, OP_PUT, "{t}gone", "v", (struct msg_request){.level = LEVEL_STRONG, .bucket = 7}),
		KV_OK);
	struct catalog_change change = {.kind = CATALOG_BUCKET_CREATE, .name = slice_str("b"), .number = 7};
	const struct catalog *named = catalog_apply(catalog_empty(), &change, 1);
	change.kind = CATALOG_BUCKET_DROP;
	const struct catalog *dropped = catalog_apply(named, &change, 2), *before[3];
	for (node_id i = 0; i < 3; i++) {
		before[i] = c->nodes[i].core->catalog_stored;
		c->nodes[i].core->catalog_stored = dropped; /* the records have not been removed yet */
	}
	assert_lists(c, 0, (struct msg_request){.level = LEVEL_STRONG, .all_buckets = true}, "{t}kept=v ");
	for (node_id i = 0; i < 3; i++)
		c->nodes[i].core->catalog_stored = before[i];
	catalog_unref(named);
	catalog_unref(dropped);
	cluster_free(c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_node_lists_what_was_acknowledged),
		cmocka_unit_test(pages_of_any_size_list_each_key_once),
		cmocka_unit_test(a_silent_replica_is_replaced_by_another),
		cmocka_unit_test(without_a_quorum_it_fails),
		cmocka_unit_test(a_node_with_an_old_map_does_not_list_the_old_replicas),
		cmocka_unit_test(an_expired_value_gets_its_tombstone_before_it_is_left_out),
		cmocka_unit_test(one_page_passes_many_dead_keys),
		cmocka_unit_test(pages_of_a_large_partition_list_each_key_once),
		cmocka_unit_test(records_of_a_dropped_bucket_are_not_listed),
	};
	return test_run("strong_scans", tests);
}
