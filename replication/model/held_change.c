/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/held_change.h"

#include "base/decimal.h"
#include "base/mutant.h"
#include "collection/command.h"
#include "replication/model/write.h"

enum { NOTE_EXISTED = 1, NOTE_ADDS = 2 };

bool held_value_merges(enum value_type type, struct slice bytes)
{
	return type == VALUE_STRING || ((type == VALUE_HASH || type == VALUE_SET) && !coll_is_root(type, bytes));
}

enum held_action held_action_of(enum update_action action, uint32_t command_flags)
{
	if (action == UPDATE_INCR || action == UPDATE_INCR_FLOAT || (command_flags & COLL_INCREMENTS))
		return HELD_INCREMENT;
	if (action == UPDATE_COLLECTION && !(command_flags & (COLL_STORES | COLL_BITMAP)))
		return HELD_FIELDS;
	return action == UPDATE_KEEP ? HELD_TOUCH : HELD_OTHER;
}

/* ---- Fields ---- */

/** The content of a field. Zeroed, it is absent. */
struct field_content {
	bool exists;
	struct slice bytes;
};

static bool same_content(struct field_content a, struct field_content b)
{
	return a.exists == b.exists && slice_equal(a.bytes, b.bytes);
}

/** Walks the fields of a value in order. */
struct field_walk {
	bool has_item;
	struct coll_item item;
	struct coll_iter rest;
};

static void next_field(struct field_walk *f)
{
	f->has_item = f->rest.type != VALUE_STRING && coll_iter_next(&f->rest, &f->item);
}

static struct field_walk fields_of(const struct held_value *v)
{
	struct field_walk f = {.has_item = v->exists, .item.value = v->bytes};
	if (v->exists && v->type != VALUE_STRING) {
		f.rest = coll_iter_of(v->type, v->bytes);
		next_field(&f);
	}
	return f;
}

static bool is_before(const struct field_walk *f, struct slice name)
{
	return f->has_item && slice_compare(f->item.member, name) < 0;
}

/** Moves F beyond the field NAME, and returns that. */
static struct field_content take_field(struct field_walk *f, struct slice name)
{
	while (is_before(f, name))
		next_field(f);
	if (!f->has_item || !slice_equal(f->item.member, name))
		return (struct field_content){0};
	const struct field_content found = {true, f->item.value};
	next_field(f);
	return found;
}

/** The fields that a command sets whatever it finds, sorted. */
struct named_fields {
	struct slice *names;
	size_t count;
};

static void named_fields_release(struct named_fields *f) { free(f->names); }

static int compare_names(const void *a, const void *b)
{
	return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

static struct named_fields named_fields_of(const struct coll_call *call, enum value_type type)
{
	struct named_fields f = {0};
	uint32_t flag = type == VALUE_HASH ? COLL_SETS_FIELDS : type == VALUE_SET ? COLL_SETS_MEMBERS : 0;
	if (!call || !(call->command->flags & flag) || MUTANT(mergenamed))
		return f;
	f.names = xmalloc(call->argc * sizeof *f.names);
	for (uint32_t i = 1 + coll_key_count(call->command, call->argc, call->argv); i < call->argc;
	     i += type == VALUE_HASH ? 2 : 1)
		f.names[f.count++] = call->argv[i];
	qsort(f.names, f.count, sizeof *f.names, compare_names);
	return f;
}

static bool is_named(const struct named_fields *f, struct slice name)
{
	return f->count > 0 && bsearch(&name, f->names, f->count, sizeof name, compare_names);
}

bool held_call_sets_field(const struct coll_call *call, const struct held_value *v)
{
	CLEANUP(named_fields_release) struct named_fields named = named_fields_of(call, v->type);
	if (named.count == 0 || !held_value_merges(v->type, v->bytes))
		return named.count > 0;
	struct field_walk f = fields_of(v);
	while (f.has_item && !is_named(&named, f.item.member))
		next_field(&f);
	return f.has_item;
}

/* ---- Notes ---- */

struct field_note {
	struct slice name;
	struct field_content was;
	bool adds;
};

static bool take_note(struct reader *in, struct field_note *ret)
{
	ret->name = coll_read_sized(in);
	uint8_t bits = reader_u8(in);
	ret->was = (struct field_content){bits & NOTE_EXISTED, coll_read_sized(in)};
	ret->adds = bits & NOTE_ADDS;
	return !in->failed;
}

/** A field that was absent and is so again gets no note, so the notes are no larger than the two values. */
static void add_note(struct buf *out, const struct field_note *n, struct field_content now)
{
	if (same_content(n->was, now) && (n->adds || !now.exists))
		return;
	coll_append_number(out, n->name.size);
	buf_append_slice(out, n->name);
	buf_append_u8(out, (uint8_t)((n->was.exists ? NOTE_EXISTED : 0) | (n->adds ? NOTE_ADDS : 0)));
	coll_append_number(out, n->was.bytes.size);
	buf_append_slice(out, n->was.bytes);
}

struct held_change held_change_of(enum held_action action, const struct coll_call *call,
				  const struct held_value *before, const struct held_value *after, struct buf *room)
{
	KV_ASSERT(room->size == 0);
	if (action == HELD_BLIND)
		return (struct held_change){.flags = after->exists ? HELD_PUTS | HELD_TOUCHES : HELD_DELETES};
	struct held_change c = {.type = after->exists ? after->type : before->type};
	bool has_notes = action == HELD_FIELDS || action == HELD_INCREMENT;
	if (after->exists &&
	    (action == HELD_TOUCH || (!before->exists && !has_notes) || before->expires_ms != after->expires_ms))
		c.flags = HELD_TOUCHES;
	if (action == HELD_TOUCH ? after->exists : !before->exists && !after->exists)
		return c;
	if (!has_notes || !held_value_merges(before->type, before->bytes) ||
	    !held_value_merges(after->type, after->bytes)) {
		c.flags |= HELD_REPLACES;
		return c;
	}
	CLEANUP(named_fields_release) struct named_fields named = named_fields_of(call, c.type);
	for (struct field_walk a = fields_of(before), b = fields_of(after); a.has_item || b.has_item;) {
		struct slice name = !b.has_item || is_before(&a, b.item.member) ? a.item.member : b.item.member;
		const struct field_note n = {name, take_field(&a, name),
					     action == HELD_INCREMENT && !MUTANT(mergeadds)};
		const struct field_content now = take_field(&b, name);
		if (!same_content(n.was, now) || is_named(&named, name))
			add_note(room, &n, now);
	}
	c.notes = buf_slice(room);
	return c;
}

struct held_change held_change_join(const struct held_change *first, const struct held_change *next,
				    const struct held_value *after, struct buf *room)
{
	KV_ASSERT(room->size == 0);
	struct held_change c = *next;
	bool is_blind = next->flags & (HELD_DELETES | HELD_PUTS);
	c.flags |= is_blind ? first->flags & HELD_DELETES : first->flags;
	if (first->notes.size > 0 && next->notes.size > 0 && first->type != next->type && !is_blind) {
		c.flags |= HELD_REPLACES;
		return c;
	}
	if (is_blind || (next->flags & HELD_REPLACES) || first->notes.size == 0)
		return c;
	struct reader in_a = reader_of(first->notes), in_b = reader_of(next->notes);
	struct field_note a, b;
	struct field_walk now = fields_of(after);
	for (bool has_a = take_note(&in_a, &a), has_b = take_note(&in_b, &b); has_a || has_b;) {
		int order = has_a && has_b ? slice_compare(a.name, b.name) : (int)has_b - (int)has_a;
		a.adds &= order != 0 || b.adds;
		const struct field_note *n = order <= 0 ? &a : &b;
		add_note(room, n, take_field(&now, n->name));
		has_a = order <= 0 ? take_note(&in_a, &a) : has_a;
		has_b = order >= 0 ? take_note(&in_b, &b) : has_b;
	}
	c.type = first->type;
	c.notes = buf_slice(room);
	return c;
}

/* ---- Replaying ---- */

/** Adds OURS less WAS to *THEIRS, which then lies in TEXT. False if one of them, or the sum, is no number. */
static bool add_difference(struct field_content was, struct field_content ours, struct field_content *theirs,
			   char text[DECIMAL_FLOAT_SIZE])
{
	const struct field_content terms[] = {*theirs, ours, was};
	int64_t integers[ARRAY_SIZE(terms)] = {0};
	long double floats[ARRAY_SIZE(terms)] = {0};
	bool are_integers = true;
	for (size_t i = 0; i < ARRAY_SIZE(terms); i++) {
		if (terms[i].exists && !decimal_parse_float(terms[i].bytes, &floats[i]))
			return false;
		are_integers &= !terms[i].exists || decimal_parse(terms[i].bytes, &integers[i]);
	}
	__int128 sum = (__int128)integers[0] + integers[1] - integers[2];
	long double real = floats[0] + (floats[1] - floats[2]);
	if (are_integers ? sum < INT64_MIN || sum > INT64_MAX : !__builtin_isfinite(real))
		return false;
	*theirs = (struct field_content){true, are_integers ? write_number((int64_t)sum, text)
							    : decimal_format_float(real, text)};
	return true;
}

static void append_field(struct buf *out, enum value_type type, struct slice name, struct slice bytes)
{
	if (type == VALUE_STRING)
		buf_append_slice(out, bytes);
	else
		coll_append_item(out, type, &(struct coll_item){.member = name, .value = bytes});
}

/** Appends the merged fields to OUT, and returns their number. */
static uint32_t replay_fields(const struct held_change *c, struct field_walk ours, struct field_walk theirs,
			      struct buf *out, struct held_replay *r)
{
	uint32_t count = 0;
	struct field_note n;
	char text[DECIMAL_FLOAT_SIZE];
	for (struct reader in = reader_of(c->notes); take_note(&in, &n);) {
		for (; is_before(&theirs, n.name); next_field(&theirs), count++)
			append_field(out, c->type, theirs.item.member, theirs.item.value);
		const struct field_content own = take_field(&ours, n.name), found = take_field(&theirs, n.name);
		struct field_content merged = found;
		if (same_content(found, n.was))
			merged = own;
		else
			r->lost |= n.adds ? !add_difference(n.was, own, &merged, text) : !same_content(found, own);
		if (merged.exists)
			append_field(out, c->type, n.name, merged.bytes);
		count += merged.exists;
		n.was = found;
		add_note(&r->notes, &n, merged);
	}
	for (; theirs.has_item; next_field(&theirs), count++)
		append_field(out, c->type, theirs.item.member, theirs.item.value);
	return count;
}

static bool has_fields_of(const struct held_value *v, enum value_type type)
{
	return !v->exists || (v->type == type && held_value_merges(type, v->bytes));
}

void held_change_replay(const struct held_change *c, const struct held_value *ours, const struct held_value *theirs,
			uint32_t size_max, struct held_replay *ret)
{
	CLEANUP(buf_release) struct buf items = BUF_INIT;
	KV_ASSERT(ret->bytes.size == 0 && ret->notes.size == 0);
	ret->value = *theirs;
	ret->lost = c->notes.size > 0 && !(has_fields_of(ours, c->type) && has_fields_of(theirs, c->type));
	if (c->notes.size == 0 || ret->lost)
		return;
	uint32_t count = replay_fields(c, fields_of(ours), fields_of(theirs), &items, ret);
	if (c->type != VALUE_STRING)
		coll_append_header(&ret->bytes, count);
	buf_append_slice(&ret->bytes, buf_slice(&items));
	if (ret->bytes.size > MAX((size_t)size_max, theirs->bytes.size))
		ret->lost = true;
	else if (count > 0)
		ret->value = (struct held_value){true, c->type, buf_slice(&ret->bytes), theirs->expires_ms};
	else
		ret->value = (struct held_value){0};
}

void held_replay_release(struct held_replay *r)
{
	buf_release(&r->bytes);
	buf_release(&r->notes);
}
