/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The decision table of merge.h.
 *
 * A history is a list of writes, one millisecond apart. The holder's copy is the key as it was at "|". After that, a write with "!" is held,
 * and the others go to the quorum. The held write lands at the end, at time 1,000.
 *
 *   =v  SET      ?v  a conditional SET      -  DEL      +n  INCRBY      f:v  HSET      f+n  HINCRBY      f-  HDEL      ~  EXPIRE or PERSIST
 *
 * "/t" after a write or a result is its time of expiry. "@t" lets the time pass until t.
 */
#include "tests/support/test.h"

#include "collection/operand.h"
#include "replication/model/merge.h"
#include "replication/model/write.h"

enum { LANDS_MS = 1000, VALUE_MAX = 40, TEXT_SIZE = 128 };
enum verdict { MERGED, LOST, ENDS_LATER };

static const struct {
	const char *history, *result;
	enum verdict verdict;
} table[] = {
	/* DEL */
	{"=a | !-", "", MERGED},
	{"=a/5000 | !- ~/6000", "", MERGED},
	{"=a/5000 | !- =b/6000", "", ENDS_LATER},
	{"| =a/5000 !- ~/6000", "", ENDS_LATER},
	{"=a/5000 | !- =b", "b", MERGED},
	{"=a | !- =b/5000", "b/5000", MERGED},
	{"=1/5000 | !- +1", "2/5000", MERGED},
	{"=a/100 | !- @200 ?b/5000", "b/5000", MERGED},
	{"=a/5000 | !- - =b/5000", "b/5000", MERGED},
	{"=a/5000 | !- !=guest/5000 ~/6000", "guest/5000", MERGED},
	{"f:1 ~/5000 | !- f+1", "", ENDS_LATER},
	/* Their DEL */
	{"=a/5000 | - !=a/6000", "", LOST},
	{"=a/5000 | - =guest/5000 !=a/6000", "guest/5000", LOST},
	{"=a/5000 | - !~/6000", "", MERGED},
	{"=a | - !=b", "b", MERGED},
	{"=a | !=b -", "", LOST},
	{"=1 | - !+1", "", LOST},
	/* SET */
	{"=a | =b !=c", "c", MERGED},
	{"=a | !=b =c", "c", LOST},
	{"=a/5000 | !=b/5000 ~/6000", "b/6000", MERGED},
	{"=1 | !=5 +1", "2", LOST},
	{"=a/5000 | =b/100 @200 !=c/5000", "c/5000", MERGED},
	{"=a | !=b/100", "", MERGED},
	/* Increments and fields */
	{"=1 | !+2 +4 !+8", "15", MERGED},
	{"| !+2 +4", "6", MERGED},
	{"=1 | =10 !+2", "12", MERGED},
	{"=1 | !+2 =10", "10", LOST},
	{"=1 | =1.5 !+2", "3.5", MERGED},
	{"=1 | =text !+2", "text", LOST},
	{"=1 | +9223372036854775806 !+1", "9223372036854775807", LOST},
	{"a:1 | !b:2 c:3", "a:1 b:2 c:3", MERGED},
	{"a:1 b:2 | !a- c:3", "b:2 c:3", MERGED},
	{"a:1 b:2 | !a- b-", "", MERGED},
	{"a:1 | !a- b:2", "b:2", MERGED},
	{"a:1 | a- !b:2", "b:2", MERGED},
	{"a:1 | !a+2 a+4 !b+1 b+1", "a:7 b:2", MERGED},
	{"a:1 | !a:2 !b:2 a:3", "a:3 b:2", LOST},
	{"a:1 | !a:2 !a+1 a+1", "a:2", LOST},
	{"a:1 | !a:2 a:2", "a:2", MERGED},
	{"a:1 | b:2 !a:1", "a:1 b:2", MERGED},
	{"a:1 | a:2 !a:1", "a:2", LOST},
	{"a:1 b:2 | a- !a:1", "b:2", LOST},
	{"a:1 b:2 | a- !a- !a:1 !c:3", "b:2 c:3", LOST},
	{"a:1 b:2 | !a- a- a:1", "b:2", MERGED},
	{"a:1 | a:5 !a+1 !a+-1", "a:5", MERGED},
	{"a:1 | !b:1 !b- b:2", "a:1 b:2", MERGED},
	{"| +1 !a:1", "1", LOST},
	{"| a:123456789012345678 !b:123456789012345678", "a:123456789012345678", LOST},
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
	/* Anything else */
	{"| !?mine/5000", "mine/5000", MERGED},
	{"| ?theirs/5000 !?mine/6000", "theirs/5000", LOST},
	{"=a/5000 | !?b/5000 ~/6000", "b/6000", MERGED},
	{"=a | =c !?b", "c", LOST},
};

struct sides {
	struct blob *record, *copy, *row;
	uint64_t now_ms;
};

static struct record record_in(const struct blob *bytes)
{
	struct record rec = {0};
	if (bytes)
		assert_int_equal(record_decode(blob_slice(bytes), &rec), KV_OK);
	return rec;
}

static void replace(struct blob **slot, struct blob *bytes)
{
	blob_unref(*slot);
	*slot = bytes;
}

/** The caller owns its value. */
static struct write parse(char *word, bool exists)
{
	CLEANUP(buf_release) struct buf operand = BUF_INIT;
	char *expiry = strchr(word, '/');
	struct write w = {.update.expires_ms = expiry ? strtoull(expiry + 1, NULL, 10) : 0};
	if (expiry)
		*expiry = '\0';
	if (*word == '=' || *word == '?') {
		w.update.action = UPDATE_SET;
		w.condition.has_expected = *word == '?' && !exists;
		buf_append_str(&operand, word + 1);
	} else if (*word == '-' || *word == '~') {
		w.update.action = *word == '-' ? UPDATE_DELETE : UPDATE_KEEP;
	} else if (*word == '+') {
		w.update = (struct msg_update){.action = UPDATE_INCR, .keep_ttl = true};
		w.delta = strtoll(word, NULL, 10);
	} else {
		const struct slice argv[] = {slice_str(word[1] == ':'   ? "hset"
						       : word[1] == '+' ? "hincrby"
									: "hdel"),
					     slice_str("k"), slice_of(word, 1), slice_str(word + 2)};
		w.update = (struct msg_update){.action = UPDATE_COLLECTION, .keep_ttl = true};
		coll_operand_encode(&(struct coll_call){.command = coll_command_find(argv[0]),
							.argc = word[2] ? 4 : 3,
							.argv = argv},
				    &operand);
	}
	w.value = blob_new(buf_slice(&operand));
	return w;
}

static void play(struct sides *s, char *word, bool is_held)
{
	CLEANUP(buf_release) struct buf own = BUF_INIT, joined = BUF_INIT;
	CLEANUP(write_effect_release) struct write_effect e = {0};
	hlc_t now = hlc_from_ms(++s->now_ms);
	struct record old = record_in(is_held ? s->copy : s->record);
	struct held_entry entry = {.count = 1, .writes = {merge_begin(&old, now)}};
	if (is_held && s->row)
		assert_true(held_entry_decode(blob_slice(s->row), &entry));
	old = entry.writes[0].rec;
	bool exists = !record_hidden(&old, now);
	const struct write w = parse(word, exists);
	assert_true(write_apply(&w, exists ? &old : NULL,
				&(struct write_context){.now_ms = s->now_ms, .value_size_max = VALUE_MAX}, &e));
	struct record rec = {.ver = version_of_node(now, 1),
			     .org = version_of_request(now, (struct request_id){1, now}),
			     .life = life_of(&old)};
	write_fill(&w, &e, &rec);
	life_shorten(&rec);
	if (is_held) {
		const struct held_value before = exists ? held_value_of(&old) : (struct held_value){0},
					after = held_value_of(&rec);
		enum held_action action = *word == '=' || *word == '-'
						  ? HELD_BLIND
						  : held_action_of(w.update.action, write_command_flags(&w));
		struct coll_call call = {0};
		CLEANUP(free_ptr)
		struct slice *argv = action == HELD_FIELDS ? coll_operand_decode(blob_slice(w.value), &call) : NULL;
		const struct held_change change =
			held_change_of(action, argv ? &call : NULL, &before, &after, &own);
		merge_extend(&entry.writes[0], &change, &rec, &joined);
		replace(&s->row, held_entry_encode(&entry));
	} else {
		replace(&s->record, record_encode(&rec));
	}
	blob_unref(w.value);
}

static struct sides sides_of(const char *history)
{
	struct sides s = {0};
	char text[TEXT_SIZE], *rest = text;
	snprintf(text, sizeof text, "%s", history);
	for (char *word; (word = strsep(&rest, " "));) {
		if (*word == '|')
			s.copy = blob_ref(s.record);
		else if (*word == '@')
			s.now_ms = strtoull(word + 1, NULL, 10);
		else
			play(&s, word + (*word == '!'), *word == '!');
	}
	return s;
}

static void sides_release(struct sides *s)
{
	blob_unref(s->record);
	blob_unref(s->copy);
	blob_unref(s->row);
}

static const char *text_of(const struct record *rec, struct buf *out)
{
	struct coll_item item;
	if (record_hidden(rec, hlc_from_ms(LANDS_MS)))
		return "";
	if (rec->type == VALUE_STRING)
		buf_append_slice(out, rec->value);
	else
		for (struct coll_iter it = coll_iter_of(rec->type, rec->value); coll_iter_next(&it, &item);)
			buf_printf(out, "%s%c:%.*s", out->size > 0 ? " " : "", *item.member.data,
				   (int)item.value.size, item.value.data);
	if (rec->expires_ms != 0)
		buf_printf(out, "/%u", (unsigned)rec->expires_ms);
	return buf_cstr(out);
}

static void land(const struct sides *s, uint64_t purged_ms, struct merge *ret)
{
	struct held_write w;
	const struct record found = record_in(s->record);
	assert_true(held_row_decode(blob_slice(s->row), &w));
	merge_decide(&found, &w, &(struct merge_context){hlc_from_ms(LANDS_MS), hlc_from_ms(purged_ms), VALUE_MAX},
		     ret);
}

static void each_history_has_its_result_and_lands_once(void **state)
{
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		CLEANUP(sides_release) struct sides s = sides_of(table[i].history);
		CLEANUP(merge_release) struct merge first = {0}, again = {0};
		CLEANUP(buf_release) struct buf text = BUF_INIT;
		land(&s, /* purged_ms= */ 0, &first);
		const char *result = text_of(&first.rec, &text);
		enum verdict verdict = first.lost ? LOST : first.ends_later ? ENDS_LATER : MERGED;
		if (strcmp(result, table[i].result) != 0 || verdict != table[i].verdict)
			fail_msg("%s gives \"%s\" and the verdict %d", table[i].history, result, verdict);
		replace(&s.record, record_encode(&first.rec));
		play(&s, (char[]){"-"}, /* is_held= */ false);
		land(&s, /* purged_ms= */ 0, &again);
		assert_true(!first.repeats && again.repeats && again.lost == first.lost && again.rec.tombstone);
	}
}

static void a_write_that_a_purge_has_passed_lands_only_on_what_it_read(void **state)
{
	CLEANUP(sides_release)
	struct sides same = sides_of("=1 | !+1"), changed = sides_of("=1 | !+1 +1"), gone = sides_of("| !-");
	CLEANUP(merge_release) struct merge a = {0}, b = {0}, c = {0};
	land(&same, LANDS_MS / 2, &a);
	land(&changed, LANDS_MS / 2, &b);
	land(&gone, LANDS_MS / 2, &c);
	assert_true(!a.lost && b.lost && !c.lost);
	assert_true(version_equal(c.rec.org, version_floor(hlc_from_ms(LANDS_MS / 2))));
}

static void the_later_change_of_another_holder_is_kept_as_a_loser(void **state)
{
	static const char *const histories[] = {"=1 | !=100", "=1 | !-"};
	for (size_t i = 0; i < ARRAY_SIZE(histories); i++) {
		CLEANUP(sides_release)
		struct sides earlier = sides_of(histories[i]), later = sides_of("=1 | @50 !+5");
		CLEANUP(merge_release) struct merge first = {0}, second = {0};
		struct held_entry entry;
		assert_true(held_entry_decode(blob_slice(later.row), &entry));
		entry.writes[0].rec.ver = version_of_node(entry.writes[0].rec.ver.hlc, 2);
		replace(&later.row, held_entry_encode(&entry));
		land(&later, /* purged_ms= */ 0, &first);
		replace(&earlier.record, record_encode(&first.rec));
		land(&earlier, /* purged_ms= */ 0, &second);
		assert_true(!first.lost && !first.ends_later && second.ends_later);
	}
}

static void plain_puts_and_deletes_do_not_grow_a_record(void **state)
{
	static const char *const histories[] = {"=a", "=a =b", "=a/5000", "=a/5000 ~/6000 -"};
	for (size_t i = 0; i < ARRAY_SIZE(histories); i++) {
		CLEANUP(sides_release) struct sides s = sides_of(histories[i]);
		assert_int_equal(s.record->data[0], RECORD_FORMAT);
	}
}

static void a_damaged_row_is_refused_and_a_damaged_message_does_no_harm(void **state)
{
	CLEANUP(sides_release) struct sides s = sides_of("a:1 b:2 | !a+1 !b- !c:3 a+1");
	CLEANUP(buf_release) struct buf head = BUF_INIT, body = BUF_INIT;
	const struct record found = record_in(s.record);
	struct held_write w;
	KV_ASSERT(s.row);
	assert_true(held_row_decode(blob_slice(s.row), &w));
	held_write_append(&w, &head, &body);
	for (size_t bit = 0; bit < 8 * (size_t)s.row->size; bit++) {
		s.row->data[bit / 8] ^= (uint8_t)(1u << bit % 8);
		assert_false(held_row_decode(blob_slice(s.row), &w));
		s.row->data[bit / 8] ^= (uint8_t)(1u << bit % 8);
	}
	for (size_t bit = 0; bit < 8 * (head.size + body.size); bit++) {
		CLEANUP(merge_release) struct merge merge = {0};
		uint8_t *byte = bit / 8 < head.size ? &head.data[bit / 8] : &body.data[bit / 8 - head.size];
		*byte ^= (uint8_t)(1u << bit % 8);
		if (held_write_take(buf_slice(&head), buf_slice(&body), &w))
			merge_decide(&found, &w, &(struct merge_context){hlc_from_ms(LANDS_MS), 0, VALUE_MAX},
				     &merge);
		assert_true(merge.rec.value.size <= VALUE_MAX);
		*byte ^= (uint8_t)(1u << bit % 8);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_history_has_its_result_and_lands_once),
		cmocka_unit_test(a_write_that_a_purge_has_passed_lands_only_on_what_it_read),
		cmocka_unit_test(the_later_change_of_another_holder_is_kept_as_a_loser),
		cmocka_unit_test(plain_puts_and_deletes_do_not_grow_a_record),
		cmocka_unit_test(a_damaged_row_is_refused_and_a_damaged_message_does_no_harm),
	};
	return test_run("merge", tests);
}
