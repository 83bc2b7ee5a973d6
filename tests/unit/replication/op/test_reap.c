/* SPDX-License-Identifier: Apache-2.0 */
/* Hash fields that expire, through three cores. tests/collections/field_expiry.py has hashes with pages. */
#include "tests/support/test.h"

#include "base/feature.h"
#include "collection/operand.h"
#include "replication/model/reaped_origin.h"
#include "tests/unit/replication/core_cluster.h"

enum { TTL_MS = 2000 };

static struct cluster *settled_cluster(uint64_t feature_level)
{
	struct cluster *c = cluster_make(3);
	c->map.feature_level = feature_level;
	c->record_cache_bytes = 1 << 20;
	for (node_id i = 0; i < 3; i++)
		start_node(c, i, &c->map);
	pass(c, 3 * USEC_PER_SEC);
	return c;
}

/** A hash of "a" and "b", which expire in TTL_MS, and perhaps of "c", which does not. */
static enum kv_status put_hash(struct cluster *c, bool with_lasting, enum msg_level level)
{
	CLEANUP(buf_release) struct buf hash = BUF_INIT;
	coll_append_header(&hash, with_lasting ? 3 : 2);
	for (const char *name = "abc"; *name && (with_lasting || *name != 'c'); name++) {
		const struct coll_item field = {.member = slice_of(name, 1),
						.expires_ms = *name == 'c' ? 0 : hlc_ms(clock_of(c, 0)) + TTL_MS};
		coll_append_to_value(&hash, 0, VALUE_HASH, &field);
	}
	return call(c, 0, OP_PUT, "k", NULL,
		    (struct msg_request){.level = level, .type = VALUE_HASH, .value = buf_slice(&hash)});
}

static void assert_reaped(const struct cluster *c, node_id node, struct version written)
{
	const struct record rec = on_disk(c, node, "k");
	assert_slice_equal(rec.value, slice_of("\1\1\0\0\0\1c\0", 8));
	assert_true(version_equal(rec.org, version_of_reaping(written, 2)));
}

static void fields_go_without_a_read_and_are_no_write(void **state)
{
	static const enum msg_level levels[] = {LEVEL_STRONG, LEVEL_EVENTUAL};
	for (size_t i = 0; i < ARRAY_SIZE(levels); i++) {
		struct cluster *c = settled_cluster(LEVEL_HIGHEST);
		assert_int_equal(put_hash(c, /* with_lasting= */ true, levels[i]), KV_OK);
		const struct version written = c->result.version;
		pass(c, TTL_MS / 2 * USEC_PER_MSEC);
		assert_true(version_equal(on_disk(c, 0, "k").org, written));

		pass(c, TTL_MS * USEC_PER_MSEC);
		for (node_id node = 0; node < 3; node++)
			assert_reaped(c, node, written);
		assert_int_equal(call(c, 0, OP_LEDGER, "", NULL, (struct msg_request){0}), KV_OK);
		assert_int_equal(c->result.item_count, 0);
		cluster_free(c);
	}
}

static void any_two_replicas_do_that_even_after_a_restart(void **state)
{
	for (node_id down = 0; down < 3; down++) {
		struct cluster *c = settled_cluster(LEVEL_HIGHEST);
		assert_int_equal(put_hash(c, /* with_lasting= */ true, LEVEL_STRONG), KV_OK);
		const struct version written = c->result.version;
		for (node_id node = 0; node < 3; node++)
			crash(c, node);
		start_node(c, (node_id)((down + 1) % 3), &c->map);
		start_node(c, (node_id)((down + 2) % 3), &c->map);
		pass(c, 10 * USEC_PER_SEC);
		assert_reaped(c, (node_id)((down + 1) % 3), written);
		cluster_free(c);
	}
}

static void a_lapsed_hash_is_absent_for_a_read_without_the_value(void **state)
{
	const struct msg_request exists = {.level = LEVEL_EVENTUAL, .range.keys_only = true};
	struct cluster *c = settled_cluster(LEVEL_HIGHEST);
	assert_int_equal(put_hash(c, /* with_lasting= */ false, LEVEL_STRONG), KV_OK);
	assert_int_equal(call(c, 1, OP_GET, "k", NULL, exists), KV_OK);

	drop(c, ANY, ANY, OP_PREPARE, FOR_BOTH);
	pass(c, (TTL_MS + 1) * USEC_PER_MSEC);
	assert_int_equal(call(c, 1, OP_GET, "k", NULL, exists), KV_NOT_FOUND);
	assert_false(on_disk(c, 1, "k").tombstone);

	heal(c);
	pass(c, 20 * USEC_PER_SEC);
	assert_true(on_disk(c, 1, "k").tombstone);
	cluster_free(c);
}

static void a_strong_read_makes_the_lapse_permanent(void **state)
{
	struct cluster *c = settled_cluster(LEVEL_HIGHEST);
	assert_int_equal(put_hash(c, /* with_lasting= */ false, LEVEL_STRONG), KV_OK);
	const struct version written = c->result.version;
	pass(c, (TTL_MS + 1) * USEC_PER_MSEC);
	assert_false(on_disk(c, 2, "k").tombstone);
	assert_int_equal(
		call(c, 2, OP_GET, "k", NULL, (struct msg_request){.level = LEVEL_STRONG, .range.keys_only = true}),
		KV_NOT_FOUND);
	assert_true(version_equal(on_disk(c, 2, "k").org, version_of_expiry(written)));
	cluster_free(c);
}

static void nothing_stores_the_format_below_its_level(void **state)
{
	CLEANUP(buf_release) struct buf operand = BUF_INIT;
	const struct slice argv[] = {slice_str("hgetdel"), slice_str("k"), slice_str("fields"), slice_str("1"),
				     slice_str("a")};
	coll_operand_encode(
		&(struct coll_call){.command = coll_command_find(argv[0]), .argc = ARRAY_SIZE(argv), .argv = argv},
		&operand);
	const struct msg_request command = {.update.action = UPDATE_COLLECTION, .value = buf_slice(&operand)};

	struct cluster *c = settled_cluster(FEATURE_FIELD_EXPIRY - 1);
	assert_int_equal(put_hash(c, /* with_lasting= */ true, LEVEL_STRONG), KV_UNSUPPORTED);
	assert_int_equal(put_hash(c, /* with_lasting= */ true, LEVEL_EVENTUAL), KV_UNSUPPORTED);
	assert_int_equal(call(c, 0, OP_UPDATE, "k", NULL, command), KV_UNSUPPORTED);
	cluster_free(c);
}

static void no_count_of_fields_passes_for_a_flush(void **state)
{
	const struct version written = version_of_node(1000, 2);
	assert_false(version_same_write(written, reaped_origin(written, 32768)));

	struct version org = written;
	for (uint32_t total = 256; total <= 200000; total += 256) {
		const struct version next = reaped_origin(org, 256);
		assert_true(version_less(version_of_expiry(org), next));
		assert_true(version_less(version_of_write(org), version_of_write(next)));
		assert_true(version_equal(version_of_write(next), reaped_origin(written, total)));
		org = version_of_flush(next);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(fields_go_without_a_read_and_are_no_write),
		cmocka_unit_test(any_two_replicas_do_that_even_after_a_restart),
		cmocka_unit_test(a_lapsed_hash_is_absent_for_a_read_without_the_value),
		cmocka_unit_test(a_strong_read_makes_the_lapse_permanent),
		cmocka_unit_test(nothing_stores_the_format_below_its_level),
		cmocka_unit_test(no_count_of_fields_passes_for_a_flush),
	};
	return test_run("reap", tests);
}
