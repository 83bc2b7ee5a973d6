/* SPDX-License-Identifier: Apache-2.0 */
/* The decision table of merge.h, in the order of the guide's and in the notation of merge_sides.h. The held writes land at time 1,000. */
#include "tests/support/test.h"

#include "tests/unit/replication/model/merge_sides.h"

enum { LANDS_MS = 1000, PURGED_MS = 500 };

struct decision {
	const char *history, *result;
	unsigned verdict;
};

static const struct decision table[] = {
	/* DEL */
	{"=a | !-", "", MERGED},
	{"=a/5000 | !- ~/6000", "", MERGED},
	{"=a/5000 | !- =b/6000", "", ENDS_LATER},
	{"| =a/5000 !- ~/6000", "", MERGED},
	{"=a/5000 | !- =b", "b", MERGED},
	{"=a | !- =b/5000", "b/5000", MERGED},
	{"=1/5000 | !- +1", "2/5000", LOST},
	{"=a/100 | !- @200 ?b/5000", "b/5000", MERGED},
	{"=a/5000 | !- - =b/5000", "b/5000", MERGED},
	{"=a/5000 | !- !=guest/5000 ~/6000", "guest/5000", MERGED},
	{"f:1 ~/5000 | !- f+1", "", ENDS_LATER},
	{"=a | !- ~/6000", "", MERGED},
	{"a* b* | !- c*", "c", ENDS_LATER},
	{"a* | !b* !- !d* c*", "c d", ENDS_LATER},
	{"a:1 b:1 | !- a:1 b:2", "a:1 b:2", LOST},
	{"a:1 | !- a:1", "a:1", LOST},
	{"=1 | !- +1 !=5", "5", MERGED},
	{"=1 | !!- !+5", "", ENDS_LATER},
	/* Their DEL */
	{"=a/5000 | - !=a/6000", "", LOST},
	{"=a/5000 | - =guest/5000 !=a/6000", "guest/5000", LOST},
	{"=a/5000 | - !~/6000", "", MERGED},
	{"=a | - !=b", "b", MERGED},
	{"=a | !=b -", "", MERGED},
	{"=1 | - !+1", "", LOST},
	/* SET */
	{"=a | =b !=c", "c", MERGED},
	{"=a | !=b =c", "c", MERGED},
	{"=a/5000 | !=b/5000 ~/6000", "b/6000", MERGED},
	{"=1 | !=5 +1", "2", LOST},
	{"=a/5000 | =b/100 @200 !=c/5000", "c/5000", MERGED},
	{"=a | !=b/100", "", MERGED},
	{"=a/5000 | !=b/100 ~/6000", "b/6000", MERGED},
	{"=a/5000 | !=b/100 @200 ~/6000", "", MERGED},
	{"=a/100 | !=b/150 ~/300 @200 ~/6000", "b/6000", MERGED},
	{"=a/5000 | =b/5000 !=c/5000 ~/6000", "c/6000", MERGED},
	{"| =b/5000 !=c/5000 ~/6000 ~/7000", "c/7000", MERGED},
	{"=a/5000 | =b/5000 !=c/5000 >x ~/6000", "bx/6000", LOST},
	{"=1 | !=5/100 +1", "2", LOST},
	{"=1 | !!=100 !+5", "100", ENDS_LATER},
	/* A SET whose first try has taken effect: both have the same time */
	{"| @10 =1 @10 !=1 ~/5000", "1/5000", MERGED},
	{"| @10 =1/5000 @10 !=1/5000 +1 ~", "2", MERGED},
	{"| @10 =1/100 @10 !=1/100 !~/5000", "1/5000", MERGED},
	{"| @10 =1 @10 !=1 !+2 +4", "7", MERGED},
	/* Increments and fields */
	{"=1 | !+2 +4 !+8", "15", MERGED},
	{"| !+2 +4", "6", MERGED},
	{"=1 | =10 !+2", "12", MERGED},
	{"=1 | !+2 =10", "10", LOST},
	{"=1 | =1.5 !+2", "3.5", MERGED},
	{"=1 | =text !+2", "text", LOST},
	{"=1 | +9223372036854775806 !+1", "9223372036854775807", LOST},
	{"a:1 | !b:2 c:3", "a:1 b:2 c:3", MERGED},
	{"a:1 b:2 | !a- c:3", "b:2 c:3", MAY_UNDO_LATER},
	{"a:1 b:2 | !a- b-", "", MAY_UNDO_LATER},
	{"a:1 | !a- b:2", "b:2", MAY_UNDO_LATER},
	{"a:1 | a- !b:2", "b:2", MERGED},
	{"a:1 | !a+2 a+4 !b+1 b+1", "a:7 b:2", MERGED},
	{"a:1 | !a:2 !b:2 a:3", "a:3 b:2", LOST},
	{"a:1 | !a:2 !a+1 a+1", "a:2", LOST},
	{"a:1 | !a:2 a:2", "a:2", MERGED},
	{"a:1 | b:2 !a:1", "a:1 b:2", MERGED},
	{"a:1 | a:2 !a:1", "a:2", LOST},
	{"a:1 b:2 | a- !a:1", "b:2", LOST},
	{"a:1 b:2 | a- !a- !a:1 !c:3", "b:2 c:3", LOST},
	{"a:1 b:2 | !a- a- a:1", "b:2", MAY_UNDO_LATER},
	{"a:1 | a:5 !a+1 !a+-1", "a:5", MERGED},
	{"a:1 | !b:1 !b- b:2", "a:1 b:2", LOST},
	{"| +1 !a:1", "1", LOST},
	{"| a:123456789012345678 !b:123456789012345678", "a:123456789012345678", LOST},
	{"a* b* | c* !a#", "b c", MERGED},
	{"a* | b* !b#", "a", MERGED},
	{"| b* !b#", "", MERGED},
	{"a* | b* !b# c*", "a b c", LOST},
	{"a* | !b# c*", "a c", MERGED},
	{"a* | !a# a# a*", "a", MERGED},
	/* Their fields that expire */
	{"a:1 b:1 | a@5000 !a+2", "a:3 b:1", MERGED},
	{"b:1 | a:7 a@100 @200 !a+2", "a:2 b:1", MERGED},
	{"b:1 | a:7 a@100 @200 !a:2", "a:2 b:1", MERGED},
	{"a:1 b:1 | a@100 @200 !a:2", "a:2 b:1", MERGED},
	{"a:5 b:1 | a@100 @200 !a+2", "a:2 b:1", MERGED},
	{"a:5 b:1 | a@100 !a+2 @200", "b:1", MERGED},
	/* Expiries */
	{"=a/5000 | !~/7000 ~/6000", "a/7000", MERGED},
	{"=a/5000 | !~/6000 ~/7000", "a/7000", MERGED},
	{"=a/5000 | !~/6000 ~", "a", MERGED},
	{"=a/5000 | !~/2000", "a/2000", MERGED},
	{"=a/100 | !~/5000", "a/5000", MERGED},
	{"a:1 ~/100 | b:2 !~/5000", "", LOST},
	{"a:1 ~/100 | !b:2 ~/5000", "a:1 b:2/5000", MERGED},
	{"a:1 ~/100 | ~ !b:2", "a:1 b:2", MERGED},
	{"=10/100 | +1 ~/5000 !+5", "16/5000", MERGED},
	{"=10/100 | !+5 ~/5000 @200 +1", "16/5000", MERGED},
	{"=10/100 | !+5 @200 +1 ~/5000 +1", "2/5000", MERGED},
	{"=10/100 | !+5 @200 =1/5000 +1", "2/5000", MERGED},
	{"a:1 ~/100 | ~ !b:2 @200 c:3", "a:1 b:2 c:3", MERGED},
	{"a:1 ~/100 | !b:2 @200 c:3", "c:3", MERGED},
	{"| a:1 ~/5000 !b:2", "a:1 b:2/5000", MERGED},
	{"=5/100 | !+1 @200 +1", "1", MERGED},
	{"=5/100 | !+1 @200 !+1 +1", "2", MERGED},
	{"=1 | +1 !~/6000", "2/6000", MERGED},
	{"=1 | !~/6000 +1", "2/6000", MAY_UNDO_LATER},
	{"=1/5000 | !~/2000 +1", "2/2000", MERGED},
	{"=a/5000 | =b !~/6000", "b/6000", MERGED},
	{"=1 | !~/100 @200 +1", "2", LOST},
	{"=1 | !~/6000 ~/5000 ~", "1", MERGED},
	{"a* | !~/6000 ~/5000 ~", "a", LOST},
	{"a* ~/2000 | b* !~/6000 !a#", "b/6000", MERGED},
	{"a* ~/100 | !b* !~/6000 @200 c*", "b c/6000", LOST | MAY_UNDO_LATER},
	{"| !+1 !~/100 +1 ~/5000", "2/5000", MERGED},
	{"a:1 ~/5000 | !~/6000 ~", "a:1", MAY_MISS_TTL},
	/* The repeat of an EXPIRE that ended in doubt */
	{"=a ~/5000 || !~/5001", "a/5001", MERGED},
	{"a:1 ~/5000 || !~/5001", "a:1/5001", MERGED},
	{"=a ~/100 || !~/101", "", MERGED},
	{"=a/9000 ~/5000 || !~/5001", "a/5001", MERGED},
	{"a:1 ~/5000 || !~/5001 b:2", "a:1 b:2", MAY_MISS_TTL},
	{"=1 ~/5000 || +1 !~/5001", "2", MAY_MISS_TTL},
	/* Anything else */
	{"| !?mine/5000", "mine/5000", MERGED},
	{"| ?theirs/5000 !?mine/6000", "theirs/5000", LOST},
	{"=a/5000 | !^b/5000 ~/6000", "b/6000", MERGED},
	{"=a | =c !^b", "c", LOST},
};

/* A write that was begun at feature level 8 loses where only the details could decide. */
static const struct decision without_details[] = {
	{"=1 | !+2 +4", "7", MERGED},
	{"=a | !=b =c", "c", MERGED},
	{"=a/5000 | !=b/100 ~/6000", "b/6000", MERGED},
	{"=a/5000 | !~/7000 ~/6000", "a/7000", MERGED},
	{"=a/5000 | !~/6000 ~", "a", LOST},
	{"=1 | +1 !~/6000", "2", LOST},
	{"a* b* | !- c*", "a b c", LOST},
	{"=a/5000 | =b/5000 !=c/5000 ~/6000", "b/6000", LOST},
};

/* The holder is no longer a replica, and a purge has reached the time 500. */
static const struct decision after_purge[] = {
	{"=1 | !+1", "2", MERGED},
	{"=1 | !+1 +1", "2", LOST},
	{"| !-", "", MERGED},
	{"=1 | @600 !+1 +1", "3", MERGED},
	{"=a/5000 | @600 =b/5000 !=c/5000", "c/5000", MERGED},
	{"=a/5000 | - =guest/5000 @600 !=a/5000", "guest/5000", LOST},
};

static struct sides sides_of(const char *history)
{
	struct sides s = {0};
	sides_play_history(&s, history);
	return s;
}

static unsigned land_both(struct sides *s)
{
	unsigned first = sides_land(s, HOLDER);
	return first | sides_land(s, SECOND_HOLDER);
}

/** Each of the COUNT histories, played from START, has its result and lands once. */
static void check_decisions(const struct decision *decisions, size_t count, struct sides start)
{
	for (const struct decision *d = decisions; d != decisions + count; d++) {
		CLEANUP(sides_release) struct sides s = start;
		CLEANUP(buf_release) struct buf text = BUF_INIT;
		sides_play_history(&s, d->history);
		s.now_ms = LANDS_MS;

		unsigned verdict = land_both(&s);
		const char *result = sides_text(&s, &text);
		if (strcmp(result, d->result) != 0 || verdict != d->verdict)
			fail_msg("%s gives \"%s\" and the verdict %u", d->history, result, verdict);

		sides_play_history(&s, "-");
		const struct version deleted = sides_record(&s).ver;
		assert_int_equal(land_both(&s), verdict & LOST);
		assert_true(version_equal(sides_record(&s).ver, deleted));
	}
}

static void each_history_has_its_result_and_lands_once(void **state)
{
	check_decisions(table, ARRAY_SIZE(table), (struct sides){0});
}

static void writes_without_details_land(void **state)
{
	check_decisions(without_details, ARRAY_SIZE(without_details), (struct sides){.lacks_details = true});
}

static void a_write_loses_only_to_what_a_purge_may_have_taken(void **state)
{
	check_decisions(after_purge, ARRAY_SIZE(after_purge), (struct sides){.purged_ms = PURGED_MS});

	CLEANUP(sides_release) struct sides gone = sides_of("| !- @1000");
	gone.purged_ms = PURGED_MS;
	sides_land(&gone, HOLDER);
	assert_true(version_equal(sides_record(&gone).org, version_floor(hlc_from_ms(PURGED_MS))));
}

static void plain_puts_and_deletes_do_not_grow_a_record(void **state)
{
	static const char *const histories[] = {"=a", "=a =b", "=a/5000", "=a/5000 ~/6000 -"};
	for (size_t i = 0; i < ARRAY_SIZE(histories); i++) {
		CLEANUP(sides_release) struct sides s = sides_of(histories[i]);
		assert_int_equal(s.stored[QUORUM]->data[0], RECORD_FORMAT);
	}
}

static void a_damaged_row_is_refused_and_a_damaged_message_does_no_harm(void **state)
{
	CLEANUP(sides_release) struct sides s = sides_of("a:1 b:2 | !- !a+1 !b- !c:3 d+1");
	CLEANUP(buf_release) struct buf head = BUF_INIT, body = BUF_INIT;
	const struct record found = sides_record(&s);
	struct blob *row = s.stored[HOLDER];
	struct held_write w;
	KV_ASSERT(row);
	assert_true(held_row_decode(blob_slice(row), &w));
	held_write_append(&w, &head, &body);
	for (size_t bit = 0; bit < 8 * (size_t)row->size; bit++) {
		row->data[bit / 8] ^= (uint8_t)(1u << bit % 8);
		assert_false(held_row_decode(blob_slice(row), &w));
		row->data[bit / 8] ^= (uint8_t)(1u << bit % 8);
	}
	for (size_t bit = 0; bit < 8 * (head.size + body.size); bit++) {
		CLEANUP(merge_release) struct merge merge = {0};
		uint8_t *byte = bit / 8 < head.size ? &head.data[bit / 8] : &body.data[bit / 8 - head.size];
		*byte ^= (uint8_t)(1u << bit % 8);
		if (held_write_take(buf_slice(&head), buf_slice(&body), &w))
			merge_decide(&found, &w, &(struct merge_context){hlc_from_ms(LANDS_MS), 0, SIDES_VALUE_MAX},
				     &merge);
		assert_true(merge.rec.value.size <= SIDES_VALUE_MAX);
		*byte ^= (uint8_t)(1u << bit % 8);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_history_has_its_result_and_lands_once),
		cmocka_unit_test(writes_without_details_land),
		cmocka_unit_test(a_write_loses_only_to_what_a_purge_may_have_taken),
		cmocka_unit_test(plain_puts_and_deletes_do_not_grow_a_record),
		cmocka_unit_test(a_damaged_row_is_refused_and_a_damaged_message_does_no_harm),
	};
	return test_run("merge", tests);
}
