/* SPDX-License-Identifier: Apache-2.0 */
/* The commands on the entries of streams (stream.h). A trim of any length is one change, so "~" trims as exactly as "=" does. */
#include "collection/patch.h"
#include "collection/stream_call.h"

#define ORDER_ERROR "The ID specified in XADD is equal or smaller than the target stream top item"

static struct slice member_of(struct coll_call *call, struct stream_id id)
{
	return stream_id_member(id, coll_zeroed(call, STREAM_ID_SIZE));
}

void coll_xlen(struct coll_call *call)
{
	struct stream s;
	if (stream_open(call, 0, &s))
		resp_reply_integer(call->out, s.length);
}

/* ---- adding and trimming ---- */

struct stream_options {
	enum { TRIM_NONE, TRIM_MAXLEN, TRIM_MINID } trim;
	bool approximate, has_limit, must_exist;
	int64_t maxlen, limit;
	struct stream_id minid, id;
	bool has_ms, has_seq; /* of `id` */
	uint32_t at;          /* the argument that is being read; at last XADD's ID */
};

static bool parse_amount(struct coll_call *call, uint32_t at, const char *name, int64_t *ret)
{
	return coll_integer(call, at, ret) && (*ret >= 0 || coll_fail(call, "The %s argument must be >= 0.", name));
}

static bool parse_threshold(struct coll_call *call, struct stream_options *o)
{
	if (o->trim != TRIM_NONE)
		return coll_fail(call,
				 REASON_SYNTAX ", MAXLEN and MINID options at the same time are not compatible");
	o->trim = coll_arg_is(call, o->at++, "maxlen") ? TRIM_MAXLEN : TRIM_MINID;
	if (o->at + 1 < call->argc) {
		o->approximate = coll_arg_is(call, o->at, "~");
		o->at += o->approximate || coll_arg_is(call, o->at, "=");
	}
	return o->trim == TRIM_MAXLEN ? parse_amount(call, o->at, "MAXLEN", &o->maxlen)
				      : stream_parse_id(call, call->argv[o->at], 0, &o->minid);
}

static void parse_new_id(struct coll_call *call, struct stream_options *o)
{
	struct slice text = call->argv[o->at];
	bool is_open = text.size > 2 && memchr(text.data, '-', text.size) == text.data + text.size - 2 &&
		       text.data[text.size - 1] == '*';
	o->has_ms = !coll_arg_is(call, o->at, "*") &&
		    stream_parse_id(call, slice_of(text.data, text.size - (is_open ? 2 : 0)), 0, &o->id);
	o->has_seq = o->has_ms && !is_open;
}

static bool parse_options(struct coll_call *call, bool adds, struct stream_options *o)
{
	for (*o = (struct stream_options){.at = 2}; o->at < call->argc && !call->failed; o->at++) {
		bool has_value = o->at + 1 < call->argc;
		if (has_value && (coll_arg_is(call, o->at, "maxlen") || coll_arg_is(call, o->at, "minid"))) {
			parse_threshold(call, o);
		} else if (has_value && coll_arg_is(call, o->at, "limit")) {
			o->has_limit = parse_amount(call, ++o->at, "LIMIT", &o->limit);
		} else if (!adds) {
			coll_fail(call, REASON_SYNTAX);
		} else if (coll_arg_is(call, o->at, "nomkstream")) {
			o->must_exist = true;
		} else {
			parse_new_id(call, o);
			break;
		}
	}
	if (o->limit != 0 && o->trim == TRIM_NONE)
		coll_fail(call, REASON_SYNTAX ", LIMIT cannot be used without specifying a trimming strategy");
	if (!adds && o->trim == TRIM_NONE)
		coll_fail(call, REASON_SYNTAX ", XTRIM must be called with a trimming strategy");
	if (o->has_limit && !o->approximate)
		coll_fail(call, REASON_SYNTAX ", LIMIT cannot be used without the special ~ option");
	return !call->failed;
}

/** How many of the oldest entries go. If the command ADDS one, that may be among them. */
static uint32_t count_trimmed(const struct stream *s, const struct stream_options *o, bool adds)
{
	int64_t count = 0;
	if (o->trim == TRIM_MAXLEN)
		count = MAX((int64_t)s->length + adds - o->maxlen, 0);
	else if (o->trim == TRIM_MINID)
		count = stream_count_below(s, o->minid, /* or_equal= */ false) +
			(adds && stream_id_before(o->id, o->minid));
	return (uint32_t)(o->limit > 0 ? MIN(count, o->limit) : count);
}

/** A clock that is behind the last ID only counts on from it. */
static bool complete_id(struct coll_call *call, const struct stream *s, struct stream_options *o)
{
	if (!stream_id_before(s->last, STREAM_ID_MAX))
		return coll_fail(call, "The stream has exhausted the last possible ID, unable to add more items");
	if (!o->has_ms)
		o->id = call->seed > s->last.ms ? (struct stream_id){.ms = call->seed} : stream_id_next(s->last);
	else if (!o->has_seq && o->id.ms == s->last.ms)
		o->id.seq = s->last.seq + 1;
	return stream_id_before(s->last, o->id) || coll_fail(call, ORDER_ERROR);
}

static struct slice encode_fields(struct coll_call *call, uint32_t first)
{
	CLEANUP(buf_release) struct buf fields = BUF_INIT;
	coll_append_header(&fields, call->argc - first);
	for (uint32_t i = first; i < call->argc; i++)
		coll_append_item(&fields, VALUE_LIST, &(struct coll_item){.member = call->argv[i]});
	return coll_copy(call, buf_slice(&fields));
}

static void replace_last(const struct stream *s, bool with_trailer)
{
	const struct coll_item last = stream_copy_item(s, s->last_item, with_trailer);
	coll_splice(s->call, 0, (struct coll_span){s->first_control - 1, s->first_control}, &last);
}

void coll_xadd(struct coll_call *call)
{
	char text[STREAM_ID_TEXT_SIZE];
	struct stream_options o;
	struct stream s;
	if (parse_options(call, /* adds= */ true, &o) && (o.at + 3 > call->argc || (call->argc - o.at) % 2 == 0))
		coll_fail_arity(call);
	if (o.has_seq && !stream_id_before(STREAM_ID_MIN, o.id))
		coll_fail(call, "The ID specified in XADD must be greater than 0-0");
	if (call->failed || !stream_open(call, 0, &s) || !complete_id(call, &s, &o))
		return;
	if (o.must_exist && !call->keys->exists) {
		resp_reply_null(call->out, call->resp3);
		return;
	}
	uint32_t trimmed = count_trimmed(&s, &o, /* adds= */ true);
	if (!coll_goes_on(call))
		return;
	struct coll_item item = {.member = member_of(call, o.id)};
	if (trimmed <= s.length)
		item.value = encode_fields(call, o.at + 1);
	coll_splice(call, 0, (struct coll_span){0, MIN(trimmed, s.length)}, NULL);
	if (s.has_trailer && trimmed < s.length && s.length == s.first_control)
		replace_last(&s, /* with_trailer= */ false);
	s.counters.count = stream_count_up(s.counters.count);
	if (stream_needs_trailer(&s, /* removes= */ trimmed > 0))
		item = stream_copy_item(&s, item, /* with_trailer= */ true);
	coll_splice(call, 0, (struct coll_span){s.length, s.first_control}, &item);
	if (s.has_counters) {
		item = stream_control_encode(&s.counters, &call->progress->stored);
		coll_splice(call, 0, (struct coll_span){s.first_control, s.first_control + 1}, &item);
	}
	resp_reply_bulk(call->out, stream_id_format(o.id, text));
}

void coll_xtrim(struct coll_call *call)
{
	struct stream_options o;
	struct stream s;
	if (!parse_options(call, /* adds= */ false, &o) || !stream_open(call, 0, &s))
		return;
	uint32_t trimmed = count_trimmed(&s, &o, /* adds= */ false);
	if (coll_goes_on(call) && trimmed > 0) {
		bool with_trailer = stream_needs_trailer(&s, /* removes= */ true),
		     trims_last = trimmed == s.first_control;
		coll_splice(call, 0, (struct coll_span){0, trimmed - trims_last}, NULL);
		if (trims_last)
			s.last_item.value.size = 0;
		if (trims_last || with_trailer != s.has_trailer)
			replace_last(&s, with_trailer);
	}
	resp_reply_integer(call->out, trimmed);
}

void coll_xdel(struct coll_call *call)
{
	struct {
		uint32_t done, removed;
		struct stream_id highest; /* of those removed */
	} *state = coll_state(call, sizeof *state);
	struct stream s;
	if (!stream_open(call, 0, &s))
		return;
	for (uint32_t i = 2 + state->done; call->keys->exists && i < call->argc && stream_step(call); i++) {
		struct stream_id id;
		struct coll_item entry;
		bool exists = stream_parse_id(call, call->argv[i], 0, &id) && stream_find_entry(&s, id, &entry);
		if (!coll_goes_on(call))
			continue;
		if (exists) {
			stream_drop_entry(&s, id, /* keeps_id= */ stream_id_equal(id, s.last));
			state->highest = stream_id_before(state->highest, id) ? id : state->highest;
			state->removed++;
		}
		stream_advance(call, &state->done);
	}
	if (!coll_goes_on(call))
		return;
	if (stream_id_before(s.counters.id, state->highest))
		s.counters.id = state->highest;
	if (state->removed > 0 && s.has_counters)
		stream_put_counters(&s);
	else if (state->removed > 0 && stream_needs_trailer(&s, /* removes= */ true))
		stream_put_trailer(&s, /* exists= */ true);
	resp_reply_integer(call->out, state->removed);
}

/* ---- setting what is stored ---- */

/** Reads the options of XSETID into COUNTERS. */
static bool parse_counters(struct coll_call *call, struct stream_id last, struct stream_control *counters)
{
	for (uint32_t i = 3; i < call->argc && !call->failed; i += 2) {
		bool is_count = coll_arg_is(call, i, "entriesadded");
		if (i + 1 == call->argc || (!is_count && !coll_arg_is(call, i, "maxdeletedid")))
			coll_fail(call, REASON_SYNTAX);
		else if (is_count && coll_integer(call, i + 1, &counters->count) && counters->count < 0)
			coll_fail(call, "entries_added must be positive");
		else if (!is_count && stream_parse_id(call, call->argv[i + 1], 0, &counters->id) &&
			 stream_id_before(last, counters->id))
			coll_fail(call,
				  "The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
	}
	return !call->failed;
}

void coll_xsetid(struct coll_call *call)
{
	struct stream_control counters = {STREAM_COUNTERS, .count = STREAM_COUNT_UNKNOWN};
	struct stream_id last;
	struct stream s;
	if (!stream_parse_id(call, call->argv[2], 0, &last) || !parse_counters(call, last, &counters) ||
	    !stream_open(call, 0, &s))
		return;
	struct stream_id newest =
		s.length > 0 ? stream_id_of(coll_tree_at(s.view->trees, s.length - 1).member) : STREAM_ID_MIN;
	counters.count = counters.count == STREAM_COUNT_UNKNOWN ? s.counters.count : counters.count;
	counters.id = stream_id_equal(counters.id, STREAM_ID_MIN) ? s.counters.id : counters.id;
	if (!call->keys->exists)
		coll_fail(call, "no such key");
	else if (stream_id_before(last, s.counters.id)) /* or the ID of a deleted entry could be given out again */
		coll_fail(call, "The ID specified in XSETID is smaller than current max_deleted_entry_id");
	else if (stream_id_before(last, newest))
		coll_fail(call, "The ID specified in XSETID is smaller than the target stream top item");
	else if (counters.count < s.length)
		coll_fail(call, "The entries_added specified in XSETID is smaller than the target stream length");
	if (!coll_goes_on(call))
		return;
	if (s.length < s.first_control)
		stream_drop_entry(&s, s.last, /* keeps_id= */ false);
	if (s.length == 0 || stream_id_before(newest, last))
		stream_drop_entry(&s, last, /* keeps_id= */ true);
	s.counters = counters;
	stream_put_counters(&s);
	resp_reply_status(call->out, "OK");
}

/* Entries are appended. A control item replaces the one with its key. */
void coll_xload(struct coll_call *call)
{
	struct stream s;
	struct coll_item previous = {0};
	if (call->argc % 2 != 0)
		coll_fail_arity(call);
	if (call->failed || !stream_open(call, 0, &s))
		return;
	bool has_entries = !stream_is_control(call->argv[2]);
	if (has_entries && s.first_control > 0 && !stream_id_before(s.last, stream_id_of(call->argv[2])))
		coll_fail(call, ORDER_ERROR);
	if (has_entries && s.length < s.first_control)
		stream_drop_entry(&s, s.last, /* keeps_id= */ false);
	for (uint32_t i = 2; i < call->argc && !call->failed; i += 2) {
		const struct coll_item item = {.member = call->argv[i], .value = call->argv[i + 1]};
		const char *flaw = stream_item_flaw(&item, i > 2 ? &previous : NULL);
		if (flaw)
			coll_fail(call, "%s", flaw);
		else if (coll_compare(VALUE_STREAM, &previous, &item) >= 0)
			coll_fail(call, ORDER_ERROR);
		coll_edits_set(coll_edits_of(call, 0), &item, /* exists= */ true);
		previous = item;
	}
	if (!call->failed)
		resp_reply_status(call->out, "OK");
}

void coll_xunload(struct coll_call *call) { coll_remove_members(call, VALUE_STREAM); }

/* ---- reading ---- */

static void range(struct coll_call *call, bool reverse)
{
	struct stream_id start, end;
	struct stream s;
	int64_t count = INT64_MAX;
	if (!stream_parse_bound(call, 2 + reverse, /* is_end= */ false, &start) ||
	    !stream_parse_bound(call, 3 - reverse, /* is_end= */ true, &end))
		return;
	for (uint32_t i = 4; i < call->argc && !call->failed; i += 2) {
		if (i + 1 == call->argc || !coll_arg_is(call, i, "count") || !coll_integer(call, i + 1, &count))
			coll_fail(call, REASON_SYNTAX);
	}
	if (call->failed || !stream_open(call, 0, &s))
		return;
	if (count <= 0 && call->keys->exists) {
		resp_reply_null_array(call->out, call->resp3);
		return;
	}
	uint32_t from = stream_count_below(&s, start, /* or_equal= */ false),
		 to = stream_count_below(&s, end, /* or_equal= */ true);
	uint32_t taken = from < to ? (uint32_t)MIN(count, (int64_t)to - from) : 0;
	from = reverse ? to - taken : from;
	coll_reply_span(call, s.view, (struct coll_span){from, from + taken}, reverse, SHAPE_ENTRY);
}

void coll_xrange(struct coll_call *call) { range(call, /* reverse= */ false); }

void coll_xrevrange(struct coll_call *call) { range(call, /* reverse= */ true); }

struct stream_follow {
	uint32_t located, found, listed; /* keys */
	uint32_t position;               /* in the span of the next to list */
	struct followed {
		struct stream_id after;
		struct coll_span span;
	} keys[];
};

/** The ID just before LAST, which is that of a stream with entries. */
static struct stream_id before_last(struct stream_id last)
{
	last.ms -= last.seq == 0;
	last.seq--;
	return last;
}

static bool locate(struct coll_call *call, uint32_t index, int64_t count, struct followed *ret)
{
	struct stream s = {0};
	uint32_t at = 2 + call->progress->key_count + index;
	bool is_ignored = call->keys[index].type != VALUE_STREAM && coll_arg_is(call, call->argc - 1, XREAD_AGAIN);
	if (!coll_step(&call->progress->effort, COST_SEARCH) || (!is_ignored && !stream_open(call, index, &s)))
		return false;
	if (coll_arg_is(call, at, ">"))
		return coll_fail(
			call,
			"The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.");
	ret->after = s.last;
	if (coll_arg_is(call, at, "+"))
		ret->after = s.length > 0 ? before_last(s.last) : (struct stream_id){0};
	else if (!coll_arg_is(call, at, "$") && !stream_parse_id(call, call->argv[at], 0, &ret->after))
		return false;
	uint32_t from = s.view ? stream_count_below(&s, ret->after, /* or_equal= */ true) : 0;
	ret->span =
		(struct coll_span){from, count > 0 && count < s.length - from ? from + (uint32_t)count : s.length};
	return coll_goes_on(call);
}

/** Goes on with the reply of the run before. */
static void list_found(struct coll_call *call, struct stream_follow *f)
{
	struct coll_progress *p = call->progress;
	if (p->replied == 0 && call->resp3)
		resp_reply_map(call->out, call->resp3, f->found);
	else if (p->replied == 0)
		resp_reply_array(call->out, f->found);
	for (; f->listed < p->key_count; f->listed++, f->position = 0) {
		struct coll_span span = f->keys[f->listed].span;
		for (struct coll_item item; f->position < coll_span_count(span); f->position++) {
			if (!coll_may_reply(call) || !coll_tree_read(p->views[f->listed]->trees, span,
								     /* reverse= */ false, f->position, &item))
				return;
			if (f->position == 0 && !call->resp3)
				resp_reply_array(call->out, 2);
			if (f->position == 0) {
				resp_reply_bulk(call->out, call->argv[2 + f->listed]);
				resp_reply_array(call->out, coll_span_count(span));
			}
			coll_reply_item(call, VALUE_STREAM, SHAPE_ENTRY, &item);
			p->replied = call->out->size - call->start;
		}
	}
}

void coll_xfollow(struct coll_call *call)
{
	char text[STREAM_ID_TEXT_SIZE];
	uint32_t key_count = call->progress->key_count;
	struct stream_follow *f = coll_state(call, sizeof *f + key_count * sizeof *f->keys);
	int64_t count;
	if (call->argc != 2 * key_count + 4)
		coll_fail_arity(call);
	if (call->failed || !coll_integer(call, call->argc - 2, &count))
		return;
	for (; f->located < key_count; f->located++) {
		if (!locate(call, f->located, count, &f->keys[f->located]))
			return;
		f->found += coll_span_count(f->keys[f->located].span) > 0;
	}
	if (f->found > 0) {
		list_found(call, f);
	} else if (coll_arg_is(call, call->argc - 1, XREAD_ONCE)) {
		resp_reply_null_array(call->out, call->resp3);
	} else {
		buf_append_u8(call->out, '+');
		for (uint32_t i = 0; i < key_count; i++)
			buf_printf(call->out, "%s ", (const char *)stream_id_format(f->keys[i].after, text).data);
		buf_append_str(call->out, "\r\n");
	}
}
