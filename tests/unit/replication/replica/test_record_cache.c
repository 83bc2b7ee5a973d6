/* SPDX-License-Identifier: Apache-2.0 */
/* Which records stay in memory after use, whole or not, for how long, and what they spare the disk. */
#include "tests/support/test.h"

#include "base/hash.h"
#include "replication/replica/slot.h"
#include "tests/unit/replication/core_cluster.h"

enum { VALUE_SIZE = 100, ROOM = 64 << 10 };

static struct blob *record_of(size_t value_size)
{
	uint8_t *value = xcalloc(1, value_size);
	struct record r = {.ver = {.hlc = 7},
			   .org = {.hlc = 7},
			   .has_value = true,
			   .value = slice_of(value, value_size),
			   .value_size = (uint32_t)value_size};
	r.value_hash = hash64(r.value);
	struct blob *bytes = record_encode(&r);
	assert_non_null(bytes);
	free(value);
	return bytes;
}

static struct slot nobody; /* to lend a place to */

static void cache(struct record_cache *c, uint16_t partition, const char *key, size_t value_size)
{
	struct loan loan = record_cache_lend(c, partition, 0, slice_str(key), &nobody);
	assert_false(loan.known);
	record_cache_keep(c, loan.place, record_of(value_size), 0);
}

static bool is_whole(const struct record_cache *c, const char *key)
{
	const struct cached *e = record_cache_peek(c, 0, slice_str(key));
	return e && e->left_out == 0;
}

static bool is_there(const struct record_cache *c, const char *key)
{
	return record_cache_peek(c, 0, slice_str(key)) != NULL;
}

static void cache_setup(struct record_cache *c, size_t room)
{
	record_cache_init(c, room);
	record_cache_set_partitions(c, PARTITIONS);
}

static void a_record_loses_its_value_before_it_goes(void **state)
{
	struct record_cache c;
	cache_setup(&c, 16 * VALUE_SIZE);
	cache(&c, 0, "first", VALUE_SIZE);
	char key[3] = "aa";
	for (; is_whole(&c, "first"); key[1]++)
		cache(&c, 0, key, VALUE_SIZE);
	const struct cached *head = record_cache_peek(&c, 0, slice_str("first"));
	assert_non_null(head);
	assert_int_equal(head->left_out, VALUE_SIZE);
	struct record r;
	record_reread(blob_slice(head->record), head->left_out, &r);
	assert_int_equal(r.ver.hlc, 7);
	assert_int_equal(r.value_size, VALUE_SIZE);
	assert_false(r.has_value);
	assert_null(record_cache_use(&c, 0, slice_str("first"), /* value: */ true));
	for (key[0] = 'b'; is_there(&c, "first"); key[1]++) {
		cache(&c, 0, key, VALUE_SIZE);
		assert_true(c.bytes <= c.bytes_max && c.heads_bytes <= c.bytes_max / 2);
	}
	record_cache_release(&c);
}

static void what_was_used_outlives_what_was_not(void **state)
{
	struct record_cache c;
	cache_setup(&c, 16 * VALUE_SIZE);
	cache(&c, 0, "used", VALUE_SIZE);
	cache(&c, 0, "not", VALUE_SIZE);
	assert_non_null(record_cache_use(&c, 0, slice_str("used"), /* value: */ true));
	for (char key[2] = "a"; is_whole(&c, "not"); key[0]++)
		cache(&c, 0, key, VALUE_SIZE);
	assert_true(is_whole(&c, "used"));
	record_cache_release(&c);
}

static void room_is_made_at_once_though_all_were_used(void **state)
{
	struct record_cache c;
	cache_setup(&c, ROOM);
	uint32_t count = 0;
	char key[16];
	for (; c.heads_bytes == 0; count++) {
		snprintf(key, sizeof key, "%u", count);
		cache(&c, 0, key, VALUE_SIZE);
		assert_non_null(record_cache_use(&c, 0, slice_str(key), /* value: */ true));
	}
	assert_true(count > 100); /* only few of them had another chance */
	assert_true(is_whole(&c, "0"));
	assert_false(is_whole(&c, "8"));
	record_cache_release(&c);
}

static void of_a_record_that_would_take_the_room_of_many_the_head_stays(void **state)
{
	struct record_cache c;
	cache_setup(&c, ROOM);
	cache(&c, 0, "small", ROOM / 4 - 100);
	cache(&c, 0, "large", ROOM / 4);
	assert_true(is_whole(&c, "small"));
	assert_true(is_there(&c, "large") && !is_whole(&c, "large"));
	record_cache_release(&c);
}

static void that_a_key_does_not_exist_is_kept_too(void **state)
{
	struct record_cache c;
	cache_setup(&c, ROOM);
	record_cache_keep(&c, record_cache_lend(&c, 0, 0, slice_str("k"), &nobody).place, NULL, 0);
	const struct cached *e = record_cache_use(&c, 0, slice_str("k"), /* value: */ true);
	assert_non_null(e);
	assert_null(e->record);
	assert_false(is_there(&c, "other"));
	record_cache_release(&c);
}

static void a_range_that_is_removed_takes_its_records_along(void **state)
{
	struct record_cache c;
	cache_setup(&c, ROOM);
	cache(&c, 1, "one", VALUE_SIZE);
	cache(&c, 2, "two", VALUE_SIZE);
	record_cache_drop(&c, 1);
	assert_false(is_there(&c, "one"));
	assert_true(is_there(&c, "two"));
	cache(&c, 1, "one", VALUE_SIZE); /* the partition has come back, and nothing was known of the key */
	assert_true(is_there(&c, "one"));
	record_cache_release(&c);
}

static void a_slot_that_is_old_leaves_its_record_once_floors_stand_for_its_promise(void **state)
{
	struct slots s;
	slots_init(&s, ROOM);
	slots_set_partitions(&s, PARTITIONS, (struct version){.hlc = 1});
	cache(&s.cache, 2, "k", VALUE_SIZE);
	struct slot *slot = slots_add(&s, 2, 0, 0, slice_str("k"), 0);
	assert_int_equal(slot->state, SLOT_READY);
	assert_int_equal(slot->key_state.rec.value_size, VALUE_SIZE);
	assert_false(is_there(&s.cache, "k"));
	slot->key_state.promised = (struct version){.hlc = 50};
	slots_settle(&s, slot);
	assert_false(is_there(&s.cache, "k"));
	slots_sweep(&s, MEM_AGE_US, 100);
	assert_int_equal(s.count, 0);
	assert_true(is_whole(&s.cache, "k"));
	assert_int_equal(slots_floors(&s, 2)->promise.hlc, 50);
	slots_release(&s);
}

static void a_large_value_does_not_stay_beside_a_promise(void **state)
{
	struct slots s;
	slots_init(&s, 0);
	slots_set_partitions(&s, PARTITIONS, (struct version){.hlc = 1});
	struct slot *slot = slots_add(&s, 2, 0, 0, slice_str("k"), 0);
	slot->state = SLOT_READY;
	slot->bytes = record_of(SLOT_VALUE_KEEP + 1);
	record_reread(blob_slice(slot->bytes), 0, &slot->key_state.rec);
	slot->key_state.promised = (struct version){.hlc = 50};
	slots_settle(&s, slot);
	assert_int_equal(slot->state, SLOT_HEAD);
	assert_int_equal(slot->key_state.rec.ver.hlc, 7);
	assert_false(slot->key_state.rec.has_value);
	assert_true(slot->bytes->size < SLOT_VALUE_KEEP);
	slots_release(&s);
}

static void large_values_stay_beside_promises_within_a_share_of_the_cache(void **state)
{
	struct slots s;
	slots_init(&s, SLOT_VALUES_SHARE * 3 * SLOT_VALUE_KEEP);
	slots_set_partitions(&s, PARTITIONS, (struct version){.hlc = 1});
	for (uint8_t key = 0; key < 3; key++) {
		struct slot *slot = slots_add(&s, 2, 0, 0, slice_of(&key, 1), 0);
		slot->state = SLOT_READY;
		slot->bytes = record_of(SLOT_VALUE_KEEP + 1);
		record_reread(blob_slice(slot->bytes), 0, &slot->key_state.rec);
		slot->key_state.promised = (struct version){.hlc = 50};
		slots_settle(&s, slot);
		slots_settle(&s, slot);
		assert_int_equal(slot->state, key < 2 ? SLOT_READY : SLOT_HEAD);
	}
	slots_sweep(&s, MEM_AGE_US, 0);
	assert_int_equal(s.cache.lent_bytes, 0);
	assert_in_range(s.cache.bytes, 2 * SLOT_VALUE_KEEP, 4 * SLOT_VALUE_KEEP);
	slots_release(&s);
}

static struct cluster *new_cluster(void)
{
	struct cluster *c = cluster_make(3);
	c->record_cache_bytes = ROOM;
	for (node_id i = 0; i < 3; i++)
		start_node(c, i, &c->map);
	pass(c, 10 * USEC_PER_SEC);
	return c;
}

static void a_record_is_asked_of_the_disk_once(void **state)
{
	struct cluster *c = new_cluster();
	assert_int_equal(call(c, 0, OP_PUT, "k", "one", strong), KV_OK);
	pass(c, 30 * USEC_PER_SEC);
	crash(c, 1);
	start_node(c, 1, &c->map);
	pass(c, 30 * USEC_PER_SEC);
	struct core_stats before[3], after[3];
	for (node_id i = 0; i < 3; i++)
		before[i] = stats_of(c, i);
	assert_int_equal(before[0].slots, 0);
	assert_reads(c, 1, "k", "one");
	assert_reads(c, 1, "k", "one");
	for (node_id i = 0; i < 3; i++)
		after[i] = stats_of(c, i);
	/* Here the write was done; there the node has started anew since. */
	assert_int_equal(after[0].disk_reads - before[0].disk_reads, 0);
	assert_int_equal(after[1].disk_reads - before[1].disk_reads, 1);
	assert_int_equal(after[1].record_cache_hits - before[1].record_cache_hits, 1);
	assert_int_equal(after[1].records_cached, 1);
	cluster_free(c);
}

static void a_record_in_memory_is_what_was_written_last(void **state)
{
	struct cluster *c = new_cluster();
	assert_int_equal(call(c, 0, OP_PUT, "k", "one", strong), KV_OK);
	pass(c, 30 * USEC_PER_SEC);
	assert_int_equal(call(c, 1, OP_PUT, "k", "two", strong), KV_OK);
	pass(c, 30 * USEC_PER_SEC);
	assert_reads(c, 2, "k", "two");
	assert_int_equal(call(c, 2, OP_DEL, "k", NULL, strong), KV_OK);
	pass(c, 30 * USEC_PER_SEC);
	assert_reads(c, 0, "k", NULL);
	for (node_id i = 0; i < 3; i++)
		assert_true(stats_of(c, i).record_cache_hits > 0);
	cluster_free(c);
}

static void an_answer_that_waits_for_the_disk_keeps_the_landing_marks_of_its_record(void **state)
{
	static const char *const marks[] = {"the first marks.", "the second marks", "the third marks."};
	struct cluster *c = new_cluster();
	c->nodes[0].hold_writes = true;
	keep(c, 0, 2, OP_READ, FOR_REPLIES);

	/* The third record is written over the first, unless the answer holds that. */
	for (uint64_t i = 0; i < ARRAY_SIZE(marks); i++) {
		struct msg accept = replica_msg(c, OP_ACCEPT, "k"), read = replica_msg(c, OP_READ, "k");
		accept.replica.record = whole_record((struct version){clock_of(c, 2), i + 1}, "value");
		accept.replica.record.life = (struct record_life){.born = 1, .marks = slice_str(marks[i])};
		tell(c, 2, 0, &accept);
		if (i == 0)
			tell(c, 2, 0, &read);
		run(c);
	}
	c->nodes[0].hold_writes = false;
	run(c);

	struct arena arena;
	assert_true(slice_equal(kept_msg(c, &arena).answer.record.life.marks, slice_str(marks[0])));
	arena_release(&arena);
	cluster_free(c);
}

static void records_make_room_for_a_cache_that_shares_the_limit(void **state)
{
	enum { LIMIT = 1 << 16 };
	struct record_cache c;
	struct slot slot = {0};
	size_t others = 0;
	record_cache_init(&c, LIMIT);
	record_cache_set_partitions(&c, 1);
	c.other_bytes = &others;
	for (uint32_t i = 0; i < 4000; i++) {
		others = i < 2000 ? 0 : LIMIT / 4;
		record_cache_keep(&c, record_cache_lend(&c, 0, 0, slice_of(&i, sizeof i), &slot).place, NULL, 0);
		assert_in_range(c.bytes + others, i < 1000 ? 1 : LIMIT * 9 / 10, LIMIT);
	}
	record_cache_release(&c);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(records_make_room_for_a_cache_that_shares_the_limit),
		cmocka_unit_test(a_record_loses_its_value_before_it_goes),
		cmocka_unit_test(what_was_used_outlives_what_was_not),
		cmocka_unit_test(room_is_made_at_once_though_all_were_used),
		cmocka_unit_test(of_a_record_that_would_take_the_room_of_many_the_head_stays),
		cmocka_unit_test(that_a_key_does_not_exist_is_kept_too),
		cmocka_unit_test(a_range_that_is_removed_takes_its_records_along),
		cmocka_unit_test(a_slot_that_is_old_leaves_its_record_once_floors_stand_for_its_promise),
		cmocka_unit_test(a_large_value_does_not_stay_beside_a_promise),
		cmocka_unit_test(large_values_stay_beside_promises_within_a_share_of_the_cache),
		cmocka_unit_test(a_record_is_asked_of_the_disk_once),
		cmocka_unit_test(an_answer_that_waits_for_the_disk_keeps_the_landing_marks_of_its_record),
		cmocka_unit_test(a_record_in_memory_is_what_was_written_last),
	};
	return test_run("record_cache", tests);
}
