/* SPDX-License-Identifier: Apache-2.0 */
/* The commands on streams (stream.h). A trim of any length is one change, so "~" trims as exactly as "=" does. */
#include "collection/patch.h"
#include "collection/stream.h"

#define ID_ERROR    "ERR Invalid stream ID specified as stream command argument"
#define ORDER_ERROR "ERR The ID specified in XADD is equal or smaller than the target stream top item"

static const struct stream_id lowest_id = {0, 0}, highest_id = {UINT64_MAX, UINT64_MAX};

struct stream {
	struct coll_view *view;
	uint32_t length; /* entries */
	struct stream_id last;
};

static bool is_before(struct stream_id a, struct stream_id b) { return a.ms != b.ms ? a.ms < b.ms : a.seq < b.seq; }

static struct stream_id successor(struct stream_id id)
{
	return (struct stream_id){id.ms + (id.seq == UINT64_MAX), id.seq + 1};
}

static struct slice member_of(struct coll_call *call, struct stream_id id)
{
	return stream_id_member(id, coll_zeroed(call, STREAM_ID_SIZE));
}

static bool parse_id(struct coll_call *call, struct slice text, uint64_t seq, struct stream_id *ret)
{
	return stream_id_parse(text, seq, ret) || coll_fail(call, ID_ERROR);
}

static bool open_stream(struct coll_call *call, uint32_t index, struct stream *s)
{
	*s = (struct stream){0};
	if (!coll_open(call, index, VALUE_STREAM, &s->view))
		return false;
	if (s->view->count > 0) {
		struct coll_item item = coll_tree_at(s->view->trees, s->view->count - 1);
		s->length = s->view->count - (item.value.size == 0);
		s->last = stream_id_of(item.member);
	}
	return coll_goes_on(call);
}

/** How many entries are below ID, or with OR_EQUAL not above it. */
static uint32_t count_below(const struct stream *s, struct stream_id id, bool or_equal)
{
	uint8_t bytes[STREAM_ID_SIZE];
	if (or_equal ? !is_before(id, s->last) : is_before(s->last, id))
		return s->length;
	if (!is_before(lowest_id, id))
		return 0;
	const struct coll_item item = {.member = stream_id_member(or_equal ? successor(id) : id, bytes)};
	uint32_t rank = coll_tree_rank(s->view->trees, coll_place_of(ORDER_MEMBER, &item));
	return MIN(rank, s->length);
}

void coll_xlen(struct coll_call *call)
{
	struct stream s;
	if (open_stream(call, 0, &s))
		resp_reply_integer(call->out, s.length);
}

/* ---- adding and trimming ---- */

struct options {
	enum { TRIM_NONE, TRIM_MAXLEN, TRIM_MINID } trim;
	bool approximate, has_limit, must_exist;
	int64_t maxlen, limit;
	struct stream_id minid, id;
	bool has_ms, has_seq; /* of `id` */
	uint32_t at;          /* the argument that is being read; at last XADD's ID */
};

static bool parse_amount(struct coll_call *call, uint32_t at, const char *name, int64_t *ret)
{
	return coll_integer(call, at, ret) &&
	       (*ret >= 0 || coll_fail(call, "ERR The %s argument must be >= 0.", name));
}

static bool parse_threshold(struct coll_call *call, struct options *o)
{
	if (o->trim != TRIM_NONE)
		return coll_fail(call, RESP_SYNTAX_ERROR
				 ", MAXLEN and MINID options at the same time are not compatible");
	o->trim = coll_arg_is(call, o->at++, "maxlen") ? TRIM_MAXLEN : TRIM_MINID;
	if (o->at + 1 < call->argc) {
		o->approximate = coll_arg_is(call, o->at, "~");
		o->at += o->approximate || coll_arg_is(call, o->at, "=");
	}
	return o->trim == TRIM_MAXLEN ? parse_amount(call, o->at, "MAXLEN", &o->maxlen)
				      : parse_id(call, call->argv[o->at], 0, &o->minid);
}

static void parse_new_id(struct coll_call *call, struct options *o)
{
	struct slice text = call->argv[o->at];
	bool is_open = text.size > 2 && memchr(text.data, '-', text.size) == text.data + text.size - 2 &&
		       text.data[text.size - 1] == '*';
	o->has_ms = !coll_arg_is(call, o->at, "*") &&
		    parse_id(call, slice_of(text.data, text.size - (is_open ? 2 : 0)), 0, &o->id);
	o->has_seq = o->has_ms && !is_open;
}

static bool parse_options(struct coll_call *call, bool adds, struct options *o)
{
	for (*o = (struct options){.at = 2}; o->at < call->argc && !call->failed; o->at++) {
		bool has_value = o->at + 1 < call->argc;
		if (has_value && (coll_arg_is(call, o->at, "maxlen") || coll_arg_is(call, o->at, "minid"))) {
			parse_threshold(call, o);
		} else if (has_value && coll_arg_is(call, o->at, "limit")) {
			o->has_limit = parse_amount(call, ++o->at, "LIMIT", &o->limit);
		} else if (!adds) {
			coll_fail(call, RESP_SYNTAX_ERROR);
		} else if (coll_arg_is(call, o->at, "nomkstream")) {
			o->must_exist = true;
		} else {
			parse_new_id(call, o);
			break;
		}
	}
	if (o->limit != 0 && o->trim == TRIM_NONE)
		coll_fail(call, RESP_SYNTAX_ERROR ", LIMIT cannot be used without specifying a trimming strategy");
	if (!adds && o->trim == TRIM_NONE)
		coll_fail(call, RESP_SYNTAX_ERROR ", XTRIM must be called with a trimming strategy");
	if (o->has_limit && !o->approximate)
		coll_fail(call, RESP_SYNTAX_ERROR ", LIMIT cannot be used without the special ~ option");
	return !call->failed;
}

/** How many of the oldest entries go. If the command ADDS one, that may be among them. */
static uint32_t count_trimmed(const struct stream *s, const struct options *o, bool adds)
{
	int64_t count = 0;
	if (o->trim == TRIM_MAXLEN)
		count = MAX((int64_t)s->length + adds - o->maxlen, 0);
	else if (o->trim == TRIM_MINID)
		count = count_below(s, o->minid, /* or_equal= */ false) + (adds && is_before(o->id, o->minid));
	return (uint32_t)(o->limit > 0 ? MIN(count, o->limit) : count);
}

/** A clock that is behind the last ID only counts on from it. */
static bool complete_id(struct coll_call *call, const struct stream *s, struct options *o)
{
	if (!is_before(s->last, highest_id))
		return coll_fail(call,
				 "ERR The stream has exhausted the last possible ID, unable to add more items");
	if (!o->has_ms)
		o->id = call->seed > s->last.ms ? (struct stream_id){.ms = call->seed} : successor(s->last);
	else if (!o->has_seq && o->id.ms == s->last.ms)
		o->id.seq = s->last.seq + 1;
	return is_before(s->last, o->id) || coll_fail(call, ORDER_ERROR);
}

static struct slice encode_fields(struct coll_call *call, uint32_t first)
{
	CLEANUP(buf_release) struct buf fields = BUF_INIT;
	coll_append_header(&fields, call->argc - first);
	for (uint32_t i = first; i < call->argc; i++)
		coll_append_item(&fields, VALUE_LIST, &(struct coll_item){.member = call->argv[i]});
	return coll_copy(call, buf_slice(&fields));
}

void coll_xadd(struct coll_call *call)
{
	char text[STREAM_ID_TEXT_SIZE];
	struct options o;
	struct stream s;
	if (parse_options(call, /* adds= */ true, &o) && (o.at + 3 > call->argc || (call->argc - o.at) % 2 == 0))
		coll_fail_arity(call);
	if (o.has_seq && !is_before(lowest_id, o.id))
		coll_fail(call, "ERR The ID specified in XADD must be greater than 0-0");
	if (call->failed || !open_stream(call, 0, &s) || !complete_id(call, &s, &o))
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
	coll_splice(call, 0, (struct coll_span){s.length, s.view->count}, &item);
	resp_reply_bulk(call->out, stream_id_format(o.id, text));
}

void coll_xtrim(struct coll_call *call)
{
	struct options o;
	struct stream s;
	if (!parse_options(call, /* adds= */ false, &o) || !open_stream(call, 0, &s))
		return;
	uint32_t trimmed = count_trimmed(&s, &o, /* adds= */ false);
	const struct coll_item last = {.member = member_of(call, s.last)};
	if (coll_goes_on(call) && trimmed > 0)
		coll_splice(call, 0, (struct coll_span){0, trimmed}, trimmed == s.view->count ? &last : NULL);
	resp_reply_integer(call->out, trimmed);
}

void coll_xdel(struct coll_call *call)
{
	struct slice *members = coll_state(call, call->argc * sizeof *members);
	struct coll_patch *patch = call->progress->patches;
	struct stream s;
	struct stream_id id;
	int64_t removed = 0;
	if (!open_stream(call, 0, &s))
		return;
	for (uint32_t i = 2; i < call->argc && call->keys->exists && !patch->words; i++) {
		if (!parse_id(call, call->argv[i], 0, &id))
			return;
		members[i] = member_of(call, id);
	}
	patch->words = members;
	if (!coll_patch_open(&patch, call, 0, VALUE_STREAM, /* first= */ 2, /* step= */ 1))
		return;
	bool has_last = s.length == s.view->count;
	for (uint32_t i = 2; i < call->argc; i++) {
		struct coll_entry *entry = coll_patch_entry(patch, i);
		if (is_before(stream_id_of(members[i]), s.last)) {
			removed += coll_entry_remove(entry);
		} else if (entry->present && has_last) {
			coll_entry_set(entry, slice_of(NULL, 0), 0);
			has_last = false;
			removed++;
		}
	}
	resp_reply_integer(call->out, removed);
}

void coll_xload(struct coll_call *call)
{
	struct stream s;
	if (call->argc % 2 != 0)
		coll_fail_arity(call);
	if (call->failed || !open_stream(call, 0, &s))
		return;
	for (uint32_t i = 2; i < call->argc && !call->failed; i += 2) {
		const struct coll_item item = {.member = call->argv[i], .value = call->argv[i + 1]};
		if (!stream_item_is_valid(&item, /* is_last= */ i + 2 == call->argc))
			coll_fail(call, "ERR an entry of the stream is malformed");
		else if (!is_before(s.last, stream_id_of(item.member)) && (i > 2 || call->keys->exists))
			coll_fail(call, ORDER_ERROR);
		coll_splice(call, 0, (struct coll_span){i == 2 ? s.length : s.view->count, s.view->count}, &item);
		s.last = stream_id_of(item.member);
	}
	if (!call->failed)
		resp_reply_status(call->out, "OK");
}

/* ---- reading ---- */

struct bound {
	struct stream_id id;
	bool exclusive;
};

static bool parse_bound(struct coll_call *call, uint32_t at, bool is_end, struct bound *ret)
{
	struct slice text = call->argv[at];
	*ret = (struct bound){coll_arg_is(call, at, "+") ? highest_id : lowest_id,
			      text.size > 1 && text.data[0] == '('};
	if (coll_arg_is(call, at, "-") || coll_arg_is(call, at, "+"))
		return true;
	if (!parse_id(call, ret->exclusive ? slice_of(text.data + 1, text.size - 1) : text, is_end ? UINT64_MAX : 0,
		      &ret->id))
		return false;
	return !ret->exclusive || (is_end ? is_before(lowest_id, ret->id) : is_before(ret->id, highest_id)) ||
	       coll_fail(call, "ERR invalid %s ID for the interval", is_end ? "end" : "start");
}

static void range(struct coll_call *call, bool reverse)
{
	struct bound start, end;
	struct stream s;
	int64_t count = INT64_MAX;
	if (!parse_bound(call, 2 + reverse, /* is_end= */ false, &start) ||
	    !parse_bound(call, 3 - reverse, /* is_end= */ true, &end))
		return;
	for (uint32_t i = 4; i < call->argc && !call->failed; i += 2) {
		if (i + 1 == call->argc || !coll_arg_is(call, i, "count") || !coll_integer(call, i + 1, &count))
			coll_fail(call, RESP_SYNTAX_ERROR);
	}
	if (call->failed || !open_stream(call, 0, &s))
		return;
	if (count <= 0 && call->keys->exists) {
		resp_reply_null_array(call->out, call->resp3);
		return;
	}
	uint32_t from = count_below(&s, start.id, start.exclusive), to = count_below(&s, end.id, !end.exclusive);
	uint32_t taken = from < to ? (uint32_t)MIN(count, (int64_t)to - from) : 0;
	from = reverse ? to - taken : from;
	coll_reply_span(call, s.view, (struct coll_span){from, from + taken}, reverse, SHAPE_ENTRY);
}

void coll_xrange(struct coll_call *call) { range(call, /* reverse= */ false); }

void coll_xrevrange(struct coll_call *call) { range(call, /* reverse= */ true); }

struct follow {
	uint32_t located, found, listed; /* keys */
	uint32_t position;               /* in the span of the next to list */
	struct followed {
		struct stream_id after;
		struct coll_span span;
	} keys[];
};

static bool locate(struct coll_call *call, uint32_t index, int64_t count, struct followed *ret)
{
	struct stream s = {0};
	uint32_t at = 2 + call->progress->key_count + index;
	bool is_ignored = call->keys[index].type != VALUE_STREAM && coll_arg_is(call, call->argc - 1, XREAD_AGAIN);
	if (!coll_step(&call->progress->effort, COST_SEARCH) || (!is_ignored && !open_stream(call, index, &s)))
		return false;
	if (coll_arg_is(call, at, ">"))
		return coll_fail(
			call,
			"ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.");
	ret->after = s.last;
	if (!coll_arg_is(call, at, "$") && !parse_id(call, call->argv[at], 0, &ret->after))
		return false;
	uint32_t from = s.view ? count_below(&s, ret->after, /* or_equal= */ true) : 0;
	ret->span =
		(struct coll_span){from, count > 0 && count < s.length - from ? from + (uint32_t)count : s.length};
	return coll_goes_on(call);
}

/** Goes on with the reply of the run before. */
static void list_found(struct coll_call *call, struct follow *f)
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
	struct follow *f = coll_state(call, sizeof *f + key_count * sizeof *f->keys);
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
