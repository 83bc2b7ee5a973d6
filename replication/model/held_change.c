/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/held_change.h"

#include "base/decimal.h"
#include "base/mutant.h"
#include "collection/command.h"
#include "replication/model/write.h"

enum { NOTE_EXISTED = 1, NOTE_ADDS = 2 };

bool held_value_equal(const struct held_value *a, const struct held_value *b)
{
	if (!a->exists || !b->exists)
		return a->exists == b->exists;
	return a->type == b->type && a->expires_ms == b->expires_ms && slice_equal(a->bytes, b->bytes);
}

bool held_value_merges(enum value_type type, struct slice bytes)
{
	if (type != VALUE_HASH && type != VALUE_SET)
		return type == VALUE_STRING;
	return !coll_is_root(type, bytes) && !coll_has_expiry(type, bytes);
}

const char *held_unfit_text(enum value_type type, struct slice bytes, uint32_t command_flags)
{
	return coll_has_expiry(type, bytes) || (command_flags & COLL_FIELD_EXPIRY) ? HELD_FIELD_EXPIRY_TEXT
										   : HELD_UNFIT_TEXT;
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
	uint64_t expires_ms; /* only the other side's fields can have one */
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
	const struct field_content found = {true, f->item.value, f->item.expires_ms};
	next_field(f);
	return found;
}

/** The fields that a command sets or removes whatever it finds, sorted. */
struct named_fields {
	enum value_type type;
	bool removes;
	struct slice *names;
	size_t count;
};

static void named_fields_release(struct named_fields *f) { free(f->names); }

static int compare_names(const void *a, const void *b)
{
	return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

static struct named_fields named_fields_of(const struct coll_call *call)
{
	uint32_t flags = call ? call->command->flags : 0;
	if (!(flags & (COLL_NAMES_FIELDS | COLL_NAMES_MEMBERS)) || MUTANT(mergenamed))
		return (struct named_fields){0};

	struct named_fields f = {.type = flags & COLL_NAMES_FIELDS ? VALUE_HASH : VALUE_SET,
				 .removes = flags & COLL_SHRINKS,
				 .names = xmalloc(call->argc * sizeof *f.names)};
	uint32_t first = 1 + coll_key_count(call->command, call->argc, call->argv);
	bool has_values = f.type == VALUE_HASH && !f.removes;
	for (uint32_t i = first; i < call->argc; i += has_values ? 2 : 1)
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
	CLEANUP(named_fields_release) struct named_fields named = named_fields_of(call);
	if (named.count == 0 || (v->exists && v->type != named.type))
		return false;

	if (named.removes || !held_value_merges(v->type, v->bytes))
		return true;

	/* SMOVE sets its member only if the source has it. */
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
	ret->was = (struct field_content){.exists = bits & NOTE_EXISTED, .bytes = coll_read_sized(in)};
	ret->adds = bits & NOTE_ADDS;
	return !in->failed;
}

/** Appends N, the note of a field that has the content NOW. */
static void add_note(struct buf *out, const struct field_note *n, struct field_content now)
{
	/* Its increments have cancelled out. */
	if (n->adds && same_content(n->was, now))
		return;

	/* The other notes are no larger than the two values, but these would grow with the traffic. */
	if (!n->was.exists && !now.exists && out->size >= HELD_UNSEEN_NOTES_SIZE_MAX)
		return;

	coll_append_number(out, n->name.size);
	buf_append_slice(out, n->name);
	buf_append_u8(out, (uint8_t)((n->was.exists ? NOTE_EXISTED : 0) | (n->adds ? NOTE_ADDS : 0)));
	coll_append_number(out, n->was.bytes.size);
	buf_append_slice(out, n->was.bytes);
}

/** Notes the fields that differ in BEFORE and AFTER, and those of either that are NAMED. */
static void note_differences(struct field_walk before, struct field_walk after, const struct named_fields *named,
			     bool adds, struct buf *out)
{
	while (before.has_item || after.has_item) {
		bool is_gone = !after.has_item || is_before(&before, after.item.member);
		struct slice name = is_gone ? before.item.member : after.item.member;
		const struct field_note n = {name, take_field(&before, name), adds};
		const struct field_content now = take_field(&after, name);
		if (!same_content(n.was, now) || is_named(named, name))
			add_note(out, &n, now);
	}
}

/** Notes the removal of each NAMED field, even if BEFORE lacks it. */
static void note_removals(struct field_walk before, const struct named_fields *named, struct buf *out)
{
	for (size_t i = 0; i < named->count; i++) {
		struct slice name = named->names[i];
		if (i == 0 || !slice_equal(name, named->names[i - 1]))
			add_note(out, &(struct field_note){.name = name, .was = take_field(&before, name)},
				 (struct field_content){0});
	}
}

static bool chooses_expiry(enum held_action action, const struct held_value *before, const struct held_value *after)
{
	if (!after->exists)
		return false;

	/* SET NX gives its key the expiry that it names, or none. An increment that creates its key says nothing about that. */
	if (action == HELD_OTHER && !before->exists)
		return true;

	return action == HELD_TOUCH || before->expires_ms != after->expires_ms;
}

struct held_change held_change_of(enum held_action action, const struct coll_call *call,
				  const struct held_value *before, const struct held_value *after, struct buf *room)
{
	KV_ASSERT(room->size == 0);
	if (action == HELD_BLIND)
		return (struct held_change){.flags = after->exists ? HELD_PUTS | HELD_TOUCHES : HELD_DELETES};

	struct held_change c = {.type = after->exists ? after->type : before->type};
	if (chooses_expiry(action, before, after))
		c.flags = HELD_TOUCHES;

	/* These have left the value alone. */
	if (action == HELD_TOUCH && after->exists)
		return c;
	if (action == HELD_OTHER && !before->exists && !after->exists)
		return c;

	bool has_notes = action == HELD_FIELDS || action == HELD_INCREMENT;
	bool has_fields =
		held_value_merges(before->type, before->bytes) && held_value_merges(after->type, after->bytes);
	if (!has_notes || !has_fields) {
		c.flags |= HELD_REPLACES;
		return c;
	}

	CLEANUP(named_fields_release) struct named_fields named = named_fields_of(call);
	if (named.removes) {
		c.type = named.type;
		note_removals(fields_of(before), &named, room);
	} else {
		bool adds = action == HELD_INCREMENT && !MUTANT(mergeadds);
		note_differences(fields_of(before), fields_of(after), &named, adds, room);
	}
	c.notes = buf_slice(room);
	return c;
}

/** Walks notes in order. */
struct note_walk {
	bool has_note;
	struct field_note note;
	struct reader rest;
};

static void next_note(struct note_walk *w) { w->has_note = take_note(&w->rest, &w->note); }

static struct note_walk notes_of(const struct held_change *c)
{
	struct note_walk w = {.rest = reader_of(c->notes)};
	next_note(&w);
	return w;
}

static bool has_note_before(const struct note_walk *w, struct slice name)
{
	return w->has_note && slice_compare(w->note.name, name) < 0;
}

static bool has_note_of(const struct note_walk *w, struct slice name)
{
	return w->has_note && slice_equal(w->note.name, name);
}

/** A field with two notes keeps the earlier value of the first, and counts as added to only if both say so. */
static void join_notes(struct note_walk first, struct note_walk next, struct field_walk now, struct buf *out)
{
	for (; first.has_note; next_note(&first)) {
		for (; has_note_before(&next, first.note.name); next_note(&next))
			add_note(out, &next.note, take_field(&now, next.note.name));

		if (has_note_of(&next, first.note.name)) {
			first.note.adds = first.note.adds && next.note.adds;
			next_note(&next);
		}
		add_note(out, &first.note, take_field(&now, first.note.name));
	}
	for (; next.has_note; next_note(&next))
		add_note(out, &next.note, take_field(&now, next.note.name));
}

struct held_change held_change_join(const struct held_change *first, const struct held_change *next,
				    const struct held_value *after, struct buf *room)
{
	KV_ASSERT(room->size == 0);
	struct held_change c = *next;

	/* Only a delete still matters after a put or delete. */
	if (next->flags & (HELD_DELETES | HELD_PUTS)) {
		c.flags |= first->flags & HELD_DELETES;
		return c;
	}

	/* An expiry ends with its value. */
	c.flags |= first->flags;
	if (!after->exists)
		c.flags &= (uint8_t)~HELD_TOUCHES;

	if ((next->flags & HELD_REPLACES) || first->notes.size == 0)
		return c;

	/* The key was emptied, and created again with another type. */
	if (next->notes.size > 0 && first->type != next->type) {
		c.flags |= HELD_REPLACES;
		return c;
	}

	join_notes(notes_of(first), notes_of(next), fields_of(after), room);
	c.type = first->type;
	c.notes = buf_slice(room);
	return c;
}

struct held_change held_change_repeat(const struct held_change *c, const struct held_change *unsure,
				      const struct held_value *after, struct buf *room)
{
	KV_ASSERT(room->size == 0);
	if (c->type != unsure->type || (c->flags & ~HELD_TOUCHES))
		return *c;

	struct note_walk earlier = notes_of(unsure);
	struct field_walk fields = fields_of(after);
	for (struct note_walk own = notes_of(c); own.has_note; next_note(&own)) {
		const struct field_content now = take_field(&fields, own.note.name);
		while (has_note_before(&earlier, own.note.name))
			next_note(&earlier);

		if (has_note_of(&earlier, own.note.name) && same_content(own.note.was, now))
			own.note.was = earlier.note.was;
		add_note(room, &own.note, now);
	}
	return (struct held_change){c->flags, c->type, buf_slice(room)};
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
	theirs->exists = true;
	theirs->bytes = are_integers ? write_number((int64_t)sum, text) : decimal_format_float(real, text);
	return true;
}

/** OUT begins with the header, unless it is a string. */
static void append_field(struct buf *out, enum value_type type, const struct coll_item *field)
{
	if (type == VALUE_STRING)
		buf_append_slice(out, field->value);
	else
		coll_append_to_value(out, 0, type, field);
}

enum field_fate { FIELD_OURS, FIELD_THEIRS, FIELD_ADDS, FIELD_LOSES };

static enum field_fate fate_of_field(const struct field_note *n, struct field_content ours,
				     struct field_content theirs, enum held_order order)
{
	/* They have added it after our removal. */
	if (!ours.exists && order == HELD_BEFORE_THEIRS)
		return FIELD_THEIRS;

	/* They have given it an expiry, which setting it would remove. */
	if (theirs.expires_ms != 0 && ours.exists && !n->adds) {
		bool is_known = same_content(theirs, n->was) || same_content(theirs, ours);
		return is_known && order == HELD_AFTER_THEIRS ? FIELD_OURS : FIELD_LOSES;
	}

	/* It is as the holder found it. */
	if (same_content(theirs, n->was))
		return FIELD_OURS;

	if (n->adds)
		return FIELD_ADDS;

	/* Both sides have done the same. */
	if (same_content(theirs, ours))
		return FIELD_THEIRS;

	/* They had added it before our removal, although the holder has not seen that. */
	if (!ours.exists && !n->was.exists && order == HELD_AFTER_THEIRS)
		return FIELD_OURS;

	/* Their change may be the later one, or ours may have been computed from the old content. */
	return FIELD_LOSES;
}

/** Their field, which is stored until it is reaped, was gone when the holder wrote OURS. So is what the holder has seen of it. */
static void forget_expired(struct field_note *n, struct field_content ours, struct field_content *theirs)
{
	if (!n->adds && (same_content(*theirs, n->was) || same_content(*theirs, ours)))
		n->was = (struct field_content){0};
	*theirs = (struct field_content){0};
}

/** Appends the merged fields to OUT, and returns their number. */
static uint32_t replay_fields(const struct held_change *c, struct field_walk ours, struct field_walk theirs,
			      enum held_order order, uint64_t written_ms, struct buf *out, struct held_replay *r)
{
	uint32_t count = 0;
	struct field_note n;
	char text[DECIMAL_FLOAT_SIZE];
	for (struct reader in = reader_of(c->notes); take_note(&in, &n);) {
		for (; is_before(&theirs, n.name); next_field(&theirs), count++)
			append_field(out, c->type, &theirs.item);

		const struct field_content own = take_field(&ours, n.name);
		struct field_content found = take_field(&theirs, n.name);
		if (found.expires_ms != 0 && found.expires_ms <= written_ms)
			forget_expired(&n, own, &found);

		struct field_content merged = found;
		switch (fate_of_field(&n, own, found, order)) {
		case FIELD_OURS:
			merged = own;
			merged.expires_ms = n.adds ? found.expires_ms : 0;
			break;
		case FIELD_THEIRS:
			break;
		case FIELD_ADDS:
			if (!add_difference(n.was, own, &merged, text))
				r->lost = true;
			break;
		case FIELD_LOSES:
			r->lost = true;
			break;
		}

		if (merged.exists) {
			append_field(out, c->type,
				     &(struct coll_item){.member = n.name,
							 .value = merged.bytes,
							 .expires_ms = merged.expires_ms});
			count++;
		} else if (found.exists) {
			r->removes = true;
		}
		n.was = found;
		add_note(&r->notes, &n, merged);
	}
	for (; theirs.has_item; next_field(&theirs), count++)
		append_field(out, c->type, &theirs.item);
	return count;
}

static bool has_fields_of(const struct held_value *v, enum value_type type)
{
	if (!v->exists || v->type != type)
		return !v->exists;
	return type == VALUE_HASH ? !coll_is_root(type, v->bytes) : held_value_merges(type, v->bytes);
}

void held_change_replay(const struct held_change *c, const struct held_value *ours, const struct held_value *theirs,
			enum held_order order, uint64_t written_ms, uint32_t size_max, struct held_replay *ret)
{
	KV_ASSERT(ret->bytes.size == 0 && ret->notes.size == 0);
	ret->value = *theirs;
	ret->lost = c->notes.size > 0 && !(has_fields_of(ours, c->type) && has_fields_of(theirs, c->type));
	if (c->notes.size == 0 || ret->lost)
		return;
	if (c->type != VALUE_STRING)
		coll_append_header(&ret->bytes, 0);
	uint32_t count = replay_fields(c, fields_of(ours), fields_of(theirs), order, written_ms, &ret->bytes, ret);
	if (c->type != VALUE_STRING)
		store_le32(ret->bytes.data + 1, count);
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
