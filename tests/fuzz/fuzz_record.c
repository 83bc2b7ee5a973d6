/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A stored record. Bit 0 of byte 0 says whether the checksum is made right first, so that mutations get past it; the
 * rest is the record. What decodes must encode to a record that decodes to the same. Its value is also read as a
 * transaction's record and as a command of one. The same bytes are also read as the row of a held write, and merged.
 */
#include "base/bytes.h"
#include "replication/model/held_coalescing.h"
#include "replication/model/merge.h"
#include "replication/model/rewrite.h"
#include "tests/fuzz/fuzz.h"

enum { SUM_OFFSET = 4, SUM_END = 8 };

static void make_right(struct blob *bytes)
{
	if (bytes->size < SUM_END)
		return;
	uint64_t sum = hash64_two(slice_of(bytes->data, SUM_OFFSET),
				  slice_of(bytes->data + SUM_END, bytes->size - SUM_END));
	store_le32(bytes->data + SUM_OFFSET, (uint32_t)sum);
}

static void check_round_trip(const struct record *r)
{
	struct blob *again = record_encode(r);
	KV_ASSERT(again);
	struct record back;
	KV_ASSERT(record_decode(blob_slice(again), &back) == KV_OK);
	KV_ASSERT(version_equal(back.ver, r->ver));
	KV_ASSERT(version_equal(back.org, r->org));
	KV_ASSERT(back.weak == r->weak && back.tombstone == r->tombstone && back.strong == r->strong);
	KV_ASSERT(back.lin_count == r->lin_count);
	KV_ASSERT(slice_equal(back.value, r->value));
	blob_unref(again);
}

static void check_transaction(const struct record *r)
{
	struct txn_record decision = txn_record_decode(record_committed(r).value);
	if (decision.state == TXN_LINKED) {
		const struct txn_record parent = txn_record_decode(decision.response);
		decision = txn_record_follow(&decision, &parent);
	}
	CLEANUP(buf_release) struct buf made = BUF_INIT;
	struct record settled = *r;
	bool fits = txn_settle(&settled, 0, slice_str("k"), &decision, &made);
	KV_ASSERT(fits || made.size == 0);
	KV_ASSERT(!settled.intent);
	struct rewrite cmd;
	if (!rewrite_decode(settled.value, &cmd))
		return;
	struct record changed = *r;
	enum rewrite_verdict verdict = rewrite_judge(&cmd, r);
	if (verdict == VERDICT_SAME || verdict == VERDICT_CHANGES)
		blob_unref(rewrite_apply(&cmd, &changed));
}

/** A write that has landed must be recognized when it comes again. */
static void check_merge(const struct held_write *w)
{
	const struct record found = {.ver = {9, 1},
				     .org = {9, 1},
				     .has_value = true,
				     .value = slice_str("7"),
				     .value_size = 1,
				     .life = {.born = 5}};
	const struct merge_context context = {.now = 20, .value_size_max = 4096};
	struct merge first = {0};
	struct merge second = {0};
	merge_decide(&found, w, &context, &first);
	merge_decide(&first.rec, w, &context, &second);
	KV_ASSERT(second.repeats && second.lost == first.lost);
	merge_release(&second);
	merge_release(&first);
}

static struct blob *held_increment(void)
{
	const struct record before = {
		.ver = {8, 1}, .org = {8, 1}, .has_value = true, .value = slice_str("1"), .life = {.born = 5}};
	const struct record after = {
		.ver = {12, 1}, .org = version_floor(12), .has_value = true, .value = slice_str("3")};
	const struct held_value from = held_value_of(&before);
	const struct held_value to = held_value_of(&after);
	CLEANUP(buf_release) struct buf notes = BUF_INIT;
	CLEANUP(held_coalescing_room_release) struct held_coalescing_room room = {0};
	const struct held_change change = held_change_of(HELD_INCREMENT, /* call= */ NULL, &from, &to, &notes);
	struct held_entry entry = {0};
	held_coalescing_add(&entry, &(struct held_coalescing_context){.copy = &before}, &change, &after, &room);
	entry.writes[0].arrivals[entry.writes[0].arrival_count++] = (struct held_arrival){12, 11, 1};
	return held_entry_encode(&entry);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size < 1)
		return 0;
	struct blob *bytes = blob_new(slice_of(data + 1, size - 1));
	KV_ASSERT(bytes);
	if (data[0] & 1)
		make_right(bytes);
	struct record r;
	enum kv_status status = record_decode(blob_slice(bytes), &r);
	KV_ASSERT(status == KV_OK || status == KV_CORRUPT);
	if (status == KV_OK) {
		check_round_trip(&r);
		check_transaction(&r);
	}
	struct held_write held;
	if (held_row_decode(blob_slice(bytes), &held) && held.merges)
		check_merge(&held);
	struct held_sum sum;
	struct slice charges;
	if (held_sum_decode(blob_slice(bytes), &sum, &charges))
		(void)clock_periods_correct(&sum.lead.periods, clock_periods_enter(&sum.lead.periods), sum.oldest);
	blob_unref(bytes);
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	if (index > 5)
		return false;
	static const struct lineage lin[2] = {{.ver = {3, 1}, .rid = {1, 2}}, {.ver = {2, 1}}};
	struct record r = {
		.ver = {9, 1}, .org = {9, 1}, .rid = {7, 8}, .has_value = true, .value = slice_str("value")};
	if (index == 1)
		r = (struct record){
			.ver = {9, 1}, .org = {5, 1}, .tombstone = true, .weak = true, .lin = lin, .lin_count = 2};
	if (index == 2)
		r.expires_ms = r.fence = r.result = r.lin_floor.hlc = 1;
	static const uint8_t locked[62 + INTENT_SIZE] = {REWRITE_UNLOCK}; /* a command, then an intent */
	if (index == 3) {
		r.value = slice_of(locked, sizeof locked);
		r.intent = INTENT_ON_VALUE;
	}
	if (index == 4)
		r.life = (struct record_life){.born = 5, .set = 6, .deleted = 4};
	struct blob *bytes = index == 5 ? held_increment() : record_encode(&r);
	KV_ASSERT(bytes);
	buf_append_u8(out, 1);
	buf_append_slice(out, blob_slice(bytes));
	blob_unref(bytes);
	return true;
}
