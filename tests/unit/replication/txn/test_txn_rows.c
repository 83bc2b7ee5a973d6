/* SPDX-License-Identifier: Apache-2.0 */
/* What a transaction need not store: rows for keys that stay absent, and the unchanged bytes of a collection. */
#include "tests/support/test.h"

#include "base/rng.h"
#include "collection/encoding.h"
#include "collection/operand.h"
#include "replication/feed/journal.h"
#include "replication/model/txn_record.h"
#include "replication/model/value_delta.h"
#include "replication/op/op_limits.h"
#include "replication/txn/txn_limits.h"
#include "tests/unit/replication/txn/bank.h"

enum { OLD_ITEM_SIZE = 3000 };

/** Not counting those of a and b. */
static uint32_t index_rows(const struct cluster *c)
{
	const struct disk_scan scan = {.table = DISK_INDEX, .index.partitions = slice_str("\xFF\xFF")};
	return rows_on_disk(c, 1, scan)->count - 2;
}

/** Node 1 notes changes as it does for a watch and for an archive. */
static void keep_notes(struct cluster *c)
{
	struct node *n = &c->nodes[1];
	n->core->out = &n->actions;
	journal_open(n->core, /* bucket= */ 0)->asked_us = c->mono_us;
	journal_open(n->core, FEED_ALL_BUCKETS)->asked_us = c->mono_us;
	n->core->out = NULL;
	pass(c, TICK_US);
}

static void a_key_that_stays_absent_gets_no_index_row_and_no_note(void **state)
{
	struct cluster *c = bank();
	keep_notes(c);
	die_with_locks(c, request(c, STEPS(add("a", 1), get("b"), get("c"))), /* decides= */ true);
	assert_true(is_locked(c, 1, "c"));
	assert_int_equal(index_rows(c), 0);
	pass(c, 4 * TXN_ORPHAN_US);
	assert_clean(c);
	assert_int_equal(index_rows(c), 0);
	assert_int_equal(stats_of(c, 1).index_unlisted, 0);
	assert_int_equal(stats_of(c, 1).feed_notes, 2); /* a, in both journals */
	cluster_free(c);
}

static void a_scan_finds_a_key_that_is_committed_and_still_locked(void **state)
{
	struct cluster *c = bank();
	die_with_locks(c, request(c, STEPS(get("a"), get("c"), put("c", "new"), get("c"), get("d"))),
		       /* decides= */ true);
	assert_int_equal(call(c, 0, OP_RANGE, "", NULL, strong), KV_OK);
	assert_slice_equal(buf_slice(&c->listed), slice_str("a=10 b=10 c=new "));
	assert_int_equal(on_disk(c, 1, "c").intent, has_intents ? INTENT_ON_ABSENT : INTENT_NONE);
	cluster_free(c);
}

static void a_value_that_replaces_such_a_lock_gets_its_row(void **state)
{
	struct cluster *c = bank();
	die_with_locks(c, request(c, STEPS(add("a", 1), get("c"))), /* decides= */ true);
	struct msg m = replica_msg(c, OP_PUSH, "c");
	m.replica.record = whole_record((struct version){clock_of(c, 1) + hlc_from_ms(1), 1}, "later");
	assert_int_equal(answer_at(c, 0, 1, &m).answer.answer, ANSWER_STORED);
	assert_int_equal(index_rows(c), 1);
	cluster_free(c);
}

static void a_value_that_a_transaction_deletes_or_finds_expired_loses_its_row(void **state)
{
	struct cluster *c = bank();
	const struct txn_step deletion = {STEP_UPDATE, .key = slice_str("d"), .update.action = UPDATE_DELETE};
	assert_int_equal(call(c, 0, OP_PUT, "c", "1", (struct msg_request){.level = LEVEL_STRONG, .ttl_ms = 10}),
			 KV_OK);
	assert_int_equal(call(c, 0, OP_PUT, "d", "1", strong), KV_OK);
	pass(c, 100 * USEC_PER_MSEC);
	assert_int_equal(index_rows(c), 2);
	assert_int_equal(transact(c, 0, STEPS(get("c"), deletion)), KV_OK);
	assert_int_equal(index_rows(c), 0);
	cluster_free(c);
}

static void an_unlist_that_meets_such_a_lock_removes_the_row(void **state)
{
	struct cluster *c = bank();
	assert_int_equal(call(c, 0, OP_PUT, "c", "1", strong), KV_OK);
	drop(c, ANY, ANY, OP_UNLIST, FOR_REQUESTS);
	assert_int_equal(call(c, 0, OP_DEL, "c", NULL, strong), KV_OK);
	struct msg late = replica_msg(c, OP_UNLIST, "c");
	late.replica.ballot = c->result.version;
	die_with_locks(c, request(c, STEPS(add("a", 1), get("c"))), /* decides= */ true);
	assert_int_equal(index_rows(c), 1);
	tell(c, 0, 1, &late);
	run(c);
	assert_int_equal(index_rows(c), 0);
	cluster_free(c);
}

/** RPUSH of ITEM to the key "list". The step points into OPERAND. */
static struct txn_step pushing(struct slice item, struct buf *operand)
{
	const struct slice argv[] = {slice_str("rpush"), slice_str("list"), item};
	buf_clear(operand);
	coll_operand_encode(&(struct coll_call){.command = coll_command_find(argv[0]), .argc = 3, .argv = argv},
			    operand);
	return (struct txn_step){STEP_UPDATE, .key = argv[1], .value = buf_slice(operand),
				 .update = {.action = UPDATE_COLLECTION, .keep_ttl = true}};
}

/** Node 2 commits a second item to the list, and dies. Returns the size of the transaction's record. */
static size_t die_in_a_push(struct cluster *c)
{
	CLEANUP(buf_release) struct buf operand = BUF_INIT, item = BUF_INIT;
	while (item.size < OLD_ITEM_SIZE)
		buf_printf(&item, "%4zu,", item.size);
	assert_int_equal(transact(c, 0, STEPS(pushing(buf_slice(&item), &operand))), KV_OK);
	pass(c, 2 * PROMISE_AGE_US);
	struct msg_request r = request(c, STEPS(get("a"), pushing(slice_str("new"), &operand)));
	r.typed = true;
	die_with_locks(c, r, /* decides= */ true);
	const struct disk_work *all = rows_on_disk(c, 1, (struct disk_scan){.table = DISK_DATA, .onward = true});
	size_t largest = 0;
	for (uint32_t i = 0; i < all->count; i++) {
		if (all->rows[i].key.bucket == TXN_BUCKET)
			largest = MAX(largest, all->rows[i].value.size);
	}
	return largest;
}

static void assert_is_pushed(struct slice list)
{
	struct coll_iter it = coll_iter_of(VALUE_LIST, list);
	struct coll_item item;
	assert_true(coll_iter_next(&it, &item) && item.member.size == OLD_ITEM_SIZE);
	assert_true(coll_iter_next(&it, &item) && slice_equal(item.member, slice_str("new")));
	assert_false(coll_iter_next(&it, &item));
}

static void reads_and_survivors_complete_a_push_from_a_small_record(void **state)
{
	struct cluster *c = bank();
	assert_true(die_in_a_push(c) < OLD_ITEM_SIZE / 4);
	assert_int_equal(call(c, 1, OP_GET, "list", NULL, strong), KV_OK);
	assert_is_pushed(buf_slice(&c->value));
	assert_int_equal(on_disk(c, 1, "list").intent, has_intents ? INTENT_ON_VALUE : INTENT_NONE);
	pass(c, 4 * TXN_ORPHAN_US);
	assert_clean(c);
	assert_is_pushed(on_disk(c, 1, "list").value);
	cluster_free(c);
}

/** An attempt may ask for a lock twice, and its first ballot may have reached one replica before another write. */
static void a_read_of_a_failed_lock_on_another_value_asks_a_quorum(void **state)
{
	CLEANUP(buf_release) struct buf other = BUF_INIT;
	struct cluster *c = bank();
	die_in_a_push(c);
	struct record failed = on_disk(c, 1, "list");
	buf_append_slice(&other, failed.value);
	other.data[OLD_ITEM_SIZE / 2] ^= 1;
	failed.value = buf_slice(&other);
	failed.value_hash = hash64(failed.value);
	failed.ver.hlc--;
	struct blob *row = record_encode(&failed);
	row_put(&c->nodes[2], &(struct disk_put){.key = data_key("list"), .value = blob_slice(row)});
	blob_unref(row);
	start(c, 2);
	pass(c, USEC_PER_SEC);
	assert_true(version_equal(on_disk(c, 2, "list").ver, failed.ver));
	assert_int_equal(call(c, 2, OP_GET, "list", NULL, (struct msg_request){.level = LEVEL_SESSION}), KV_OK);
	assert_is_pushed(buf_slice(&c->value));
	assert_int_not_equal(c->value.data[OLD_ITEM_SIZE / 2], other.data[OLD_ITEM_SIZE / 2]);
	cluster_free(c);
}

static void a_busy_list_is_locked_without_a_prepare(void **state)
{
	static const char item[PROMISE_VALUE_MAX];
	CLEANUP(buf_release) struct buf operand = BUF_INIT;
	struct cluster *c = bank();
	for (int i = 0; i < 3; i++) {
		uint64_t ballots = stats_of(c, 0).ballots;
		struct msg_request r = request(c, STEPS(pushing(slice_of(item, sizeof item), &operand)));
		r.typed = true;
		assert_int_equal(call(c, 0, OP_TXN, "", NULL, r), KV_OK);
		assert_int_equal(stats_of(c, 0).ballots - ballots,
				 i == 0 ? 2 : 1); /* the record always needs one */
	}
	cluster_free(c);
}

static void append_random(struct rng *rng, uint32_t letters, size_t size_max, struct buf *out)
{
	for (size_t size = rng_between(rng, 1, size_max); size > 0; size--)
		buf_append_u8(out, (uint8_t)rng_below(rng, letters));
}

static void a_delta_gives_its_value_or_nothing(void **state)
{
	struct rng rng;
	rng_init(&rng, 1);
	for (uint32_t round = 0; round < 3000; round++) {
		CLEANUP(buf_release)
		struct buf base = BUF_INIT, value = BUF_INIT, delta = BUF_INIT, made = BUF_INIT;
		uint32_t letters = 1u << round % 9;
		append_random(&rng, letters, 2000, &base);
		size_t from = rng_below(&rng, base.size), kept = rng_between(&rng, 1, base.size - from);
		append_random(&rng, letters, 100, &value);
		buf_append(&value, base.data + from, kept);
		append_random(&rng, letters, 100, &value);
		if (!value_delta_make(buf_slice(&base), buf_slice(&value), &delta)) {
			assert_true(delta.size == 0 && (kept < 100 || kept < base.size / 8 * 7));
			continue;
		}
		assert_true(delta.size < value.size);
		assert_true(value_delta_apply(buf_slice(&base), buf_slice(&delta), &made));
		assert_slice_equal(buf_slice(&made), buf_slice(&value));
		buf_clear(&made);
		assert_false(value_delta_apply(slice_of(NULL, 0), buf_slice(&delta), &made));
		assert_false(value_delta_apply(buf_slice(&base), slice_of(delta.data, rng_below(&rng, delta.size)),
					       &made));
		delta.data[rng_below(&rng, delta.size)] ^= 1;
		bool fits = value_delta_apply(buf_slice(&base), buf_slice(&delta), &made);
		assert_true(fits ? slice_equal(buf_slice(&made), buf_slice(&value)) : made.size == 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		WITH_BOTH(a_key_that_stays_absent_gets_no_index_row_and_no_note),
		WITH_BOTH(a_scan_finds_a_key_that_is_committed_and_still_locked),
		WITH_INTENTS(a_value_that_replaces_such_a_lock_gets_its_row),
		WITH_BOTH(a_value_that_a_transaction_deletes_or_finds_expired_loses_its_row),
		WITH_INTENTS(an_unlist_that_meets_such_a_lock_removes_the_row),
		WITH_BOTH(reads_and_survivors_complete_a_push_from_a_small_record),
		WITH_INTENTS(a_read_of_a_failed_lock_on_another_value_asks_a_quorum),
		WITH_INTENTS(a_busy_list_is_locked_without_a_prepare),
		WITH_BOTH(a_delta_gives_its_value_or_nothing),
	};
	return test_run("txn_rows", tests);
}
