/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/replication/model/merge_sides.h"

#include "tests/support/test.h"

#include "collection/operand.h"
#include "replication/model/held_coalescing.h"
#include "replication/model/write.h"

static struct record record_in(const struct blob *bytes)
{
	struct record rec = {0};
	if (bytes)
		record_reread(blob_slice(bytes), /* left_out= */ 0, &rec);
	return rec;
}

static struct held_entry entry_in(const struct blob *bytes)
{
	struct held_entry entry = {0};
	if (bytes)
		assert_true(held_entry_decode(blob_slice(bytes), &entry));
	return entry;
}

static void replace(struct blob **slot, struct blob *bytes)
{
	blob_unref(*slot);
	*slot = bytes;
}

/* ---- Commands ---- */

struct command command_parse(const char *word)
{
	struct command c = {0};
	snprintf(c.word, sizeof c.word, "%s", word);
	if (*word >= 'a' && *word <= 'z')
		c.field = *word++;
	c.sign = *word++;

	int size = (int)strcspn(word, "/");
	snprintf(c.operand, sizeof c.operand, "%.*s", size, word);
	if (word[size] == '/')
		c.expires_ms = strtoull(word + size + 1, NULL, 10);
	return c;
}

/** It points into C and ARGV. */
static struct coll_call call_of(const struct command *c, struct slice argv[6])
{
	static const char *const names[] = {[':'] = "hset", ['+'] = "hincrby", ['-'] = "hdel",
					    ['*'] = "sadd", ['#'] = "srem",    ['@'] = "hpexpireat"};
	argv[0] = slice_str(names[(uint8_t)c->sign]);
	argv[1] = slice_str("k");
	if (c->sign == '@') {
		argv[2] = slice_str(c->operand);
		argv[3] = slice_str("fields");
		argv[4] = slice_str("1");
		argv[5] = slice_of(&c->field, 1);
		return (struct coll_call){.command = coll_command_find(argv[0]), .argc = 6, .argv = argv};
	}

	argv[2] = slice_of(&c->field, 1);
	argv[3] = slice_str(c->operand);
	return (struct coll_call){.command = coll_command_find(argv[0]), .argc = *c->operand ? 4 : 3, .argv = argv};
}

/** CALL is NULL unless C has a field. The caller owns the write's value. */
static struct write write_of(const struct command *c, const struct coll_call *call)
{
	static const enum update_action actions[] = {
		['='] = UPDATE_SET,    ['?'] = UPDATE_SET,  ['^'] = UPDATE_SET, ['>'] = UPDATE_APPEND,
		['-'] = UPDATE_DELETE, ['+'] = UPDATE_INCR, ['~'] = UPDATE_KEEP};
	if (call) {
		CLEANUP(buf_release) struct buf operand = BUF_INIT;
		coll_operand_encode(call, &operand);
		return (struct write){.update = {.action = UPDATE_COLLECTION, .keep_ttl = true},
				      .value = blob_new(buf_slice(&operand))};
	}

	bool persists = c->sign == '~' && c->expires_ms == 0;
	return (struct write){.update = {.action = actions[(uint8_t)c->sign],
					 .expires_ms = c->expires_ms,
					 .if_ttl = persists ? IF_TTL_SOME : 0,
					 .keep_ttl = c->sign == '+' || c->sign == '>'},
			      .condition = {.has_expected = c->sign == '?', .present = c->sign == '^'},
			      .delta = strtoll(c->operand, NULL, 10),
			      .value = blob_new(slice_str(c->operand))};
}

/** The record after W on OLD, which points into E. It has the value of OLD if W is refused. */
static struct record evaluate(const struct sides *s, enum side side, const struct write *w,
			      const struct record *old, struct write_effect *e)
{
	hlc_t now = hlc_from_ms(s->now_ms);
	bool exists = !record_hidden(old, now);
	const struct write_context context = {.now_ms = s->now_ms, .value_size_max = SIDES_VALUE_MAX};
	assert_true(write_apply(w, exists ? old : NULL, &context, e));

	struct record rec = exists ? *old : (struct record){.tombstone = true};
	rec.ver = version_of_node(now, (node_id)side);
	rec.org = side == QUORUM ? rec.ver : version_of_request(now, (struct request_id){1, now});
	rec.life = life_of(old);
	if (e->status == KV_OK)
		write_fill(w, e, &rec);
	return rec;
}

static bool write_strongly(struct sides *s, const struct write *w)
{
	CLEANUP(write_effect_release) struct write_effect e = {0};
	const struct record old = sides_record(s);
	struct record rec = evaluate(s, QUORUM, w, &old, &e);
	if (e.status != KV_OK)
		return false;

	if (!s->lacks_details)
		life_note_touch(&rec, &old);
	life_shorten(&rec);
	replace(&s->stored[QUORUM], record_encode(&rec));
	return true;
}

static bool hold(struct sides *s, enum side holder, const struct write *w, enum held_action action,
		 const struct coll_call *call)
{
	CLEANUP(write_effect_release) struct write_effect e = {0};
	CLEANUP(buf_release) struct buf notes = BUF_INIT;
	CLEANUP(held_coalescing_room_release) struct held_coalescing_room room = {0};
	struct held_entry entry = entry_in(s->stored[holder]);
	const struct record shown = entry.count > 0 ? held_entry_last(&entry)->rec : record_in(s->copy);
	const struct record rec = evaluate(s, holder, w, &shown, &e);
	const struct held_value before = held_value_at(&shown, rec.org.hlc);
	const struct held_value after = held_value_of(&rec);
	if (e.status != KV_OK && !held_call_sets_field(call, &before))
		return false;

	const struct held_change change = held_change_of(action, call, &before, &after, &notes);
	const struct held_coalescing_context context = {.copy = entry.count > 0 ? NULL : &shown};
	held_coalescing_add(&entry, &context, &change, &rec, &room);
	for (uint32_t i = 0; s->lacks_details && i < entry.count; i++) {
		entry.writes[i].detailed = false;
		entry.writes[i].cleared = (struct held_change){0};
	}
	replace(&s->stored[holder], held_entry_encode(&entry));
	return true;
}

bool sides_play(struct sides *s, enum side side, const struct command *c)
{
	struct slice argv[6];
	const struct coll_call on_field = c->field ? call_of(c, argv) : (struct coll_call){0};
	const struct coll_call *call = c->field ? &on_field : NULL;
	const struct write w = write_of(c, call);

	enum held_action action = held_action_of(w.update.action, call ? call->command->flags : 0);
	if (c->sign == '=' || write_deletes(&w))
		action = HELD_BLIND;

	s->now_ms++;
	bool has_written = side == QUORUM ? write_strongly(s, &w) : hold(s, side, &w, action, call);
	blob_unref(w.value);
	return has_written;
}

void sides_play_history(struct sides *s, const char *history)
{
	CLEANUP(free_ptr) char *text = xstrdup(history);
	struct blob *before = NULL;
	for (char *rest = text, *word; (word = strsep(&rest, " "));) {
		if (*word == '|') {
			replace(&s->copy, blob_ref(s->stored[QUORUM]));
			if (word[1] == '|')
				replace(&s->stored[QUORUM], blob_ref(before));
		} else if (*word == '@') {
			s->now_ms = strtoull(word + 1, NULL, 10);
		} else {
			size_t side = strspn(word, "!");
			const struct command c = command_parse(word + side);
			replace(&before, blob_ref(s->stored[QUORUM]));
			sides_play(s, (enum side)side, &c);
		}
	}
	blob_unref(before);
}

/* ---- Landing ---- */

unsigned sides_land(struct sides *s, enum side holder)
{
	const struct held_entry entry = entry_in(s->stored[holder]);
	const struct merge_context context = {hlc_from_ms(++s->now_ms), hlc_from_ms(s->purged_ms), SIDES_VALUE_MAX};
	unsigned verdict = MERGED;

	for (uint32_t i = 0; i < entry.count; i++) {
		CLEANUP(merge_release) struct merge merge = {0};
		const struct record found = sides_record(s);
		merge_decide(&found, &entry.writes[i], &context, &merge);

		if (merge.lost) {
			const struct record loser = merge_loser(&entry.writes[i], context.now);
			verdict |= record_expired(&loser, context.now) ? LOST_AND_EXPIRED : LOST;
		}
		if (merge.ends_later)
			verdict |= ENDS_LATER;
		else if (merge.may_undo_later)
			verdict |= MAY_UNDO_LATER;
		if (merge.may_miss_ttl)
			verdict |= MAY_MISS_TTL;
		if (!merge.repeats)
			replace(&s->stored[QUORUM], record_encode(&merge.rec));
	}
	return verdict;
}

struct record sides_record(const struct sides *s) { return record_in(s->stored[QUORUM]); }

const char *sides_text(const struct sides *s, struct buf *out)
{
	const struct record rec = sides_record(s);
	if (record_hidden(&rec, hlc_from_ms(s->now_ms)))
		return "";

	if (rec.type == VALUE_STRING) {
		buf_append_slice(out, rec.value);
	} else {
		struct coll_item item;
		for (struct coll_iter it = coll_iter_of(rec.type, rec.value); coll_iter_next(&it, &item);) {
			if (coll_item_has_expired(&item, s->now_ms))
				continue;
			buf_printf(out, "%s%c", out->size > 0 ? " " : "", *item.member.data);
			if (rec.type == VALUE_HASH)
				buf_printf(out, ":%.*s", (int)item.value.size, item.value.data);
		}
	}
	if (rec.expires_ms != 0)
		buf_printf(out, "/%u", (unsigned)rec.expires_ms);
	return buf_cstr(out);
}

struct sides sides_clone(const struct sides *s)
{
	for (int side = 0; side < SIDES; side++)
		blob_ref(s->stored[side]);
	blob_ref(s->copy);
	return *s;
}

void sides_release(struct sides *s)
{
	for (int side = 0; side < SIDES; side++)
		blob_unref(s->stored[side]);
	blob_unref(s->copy);
}
