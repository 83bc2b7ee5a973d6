/* SPDX-License-Identifier: Apache-2.0 */
/* The commands on lists. */
#include "collection/call.h"

static bool open_list(struct coll_call *call, uint32_t index, struct coll_view **view)
{
	return coll_open(call, index, VALUE_LIST, view);
}

static uint64_t magnitude(int64_t number) { return number < 0 ? -(uint64_t)number : (uint64_t)number; }

static void push(struct coll_call *call, bool at_tail, bool creates)
{
	struct coll_view *view;
	uint32_t *pushed = coll_state(call, sizeof *pushed);
	if (!open_list(call, 0, &view))
		return;
	for (; (view->count > 0 || creates) && *pushed < call->argc - 2; ++*pushed) {
		const struct coll_item item = {
			.member = call->argv[at_tail ? 2 + *pushed : call->argc - 1 - *pushed]};
		if (!coll_step(&call->progress->effort, COST_ITEM))
			return;
		coll_splice(call, 0, coll_view_end(view, at_tail, 0), &item);
	}
	resp_reply_integer(call->out, (int64_t)view->count + *pushed);
}

void coll_lpush(struct coll_call *call) { push(call, /* at_tail= */ false, /* creates= */ true); }

void coll_rpush(struct coll_call *call) { push(call, /* at_tail= */ true, /* creates= */ true); }

void coll_lpushx(struct coll_call *call) { push(call, /* at_tail= */ false, /* creates= */ false); }

void coll_rpushx(struct coll_call *call) { push(call, /* at_tail= */ true, /* creates= */ false); }

static void pop(struct coll_call *call, bool at_tail)
{
	struct coll_view *view;
	int64_t count = 1;
	bool counted = call->argc == 3;
	if (call->argc > 3)
		coll_fail_arity(call);
	if (call->failed || (counted && !coll_at_least(call, 2, 0, COLL_NEGATIVE_ERROR, &count)) ||
	    !open_list(call, 0, &view))
		return;
	struct coll_span span = coll_view_end(view, at_tail, count);
	if (view->count == 0 && counted)
		resp_reply_null_array(call->out, call->resp3);
	else if (view->count == 0)
		resp_reply_null(call->out, call->resp3);
	else if (counted)
		coll_reply_span(call, view, span, at_tail, SHAPE_MEMBER);
	else
		coll_reply_items(call, view, span, /* reverse= */ false, SHAPE_MEMBER);
	coll_splice(call, 0, span, NULL);
}

void coll_lpop(struct coll_call *call) { pop(call, /* at_tail= */ false); }

void coll_rpop(struct coll_call *call) { pop(call, /* at_tail= */ true); }

void coll_lmpop(struct coll_call *call)
{
	struct coll_view *view;
	struct coll_mpop m;
	if (!coll_mpop(call, "left", "right", &m) || !open_list(call, m.key, &view))
		return;
	struct coll_span span = coll_view_end(view, m.from_end, m.count);
	resp_reply_array(call->out, 2);
	resp_reply_bulk(call->out, call->argv[coll_key_position(call->command, m.key)]);
	coll_reply_span(call, view, span, m.from_end, SHAPE_MEMBER);
	coll_splice(call, m.key, span, NULL);
}

static void move(struct coll_call *call, bool from_tail, bool to_tail)
{
	struct coll_view *source;
	struct coll_view *target;
	if (!call->keys[0].exists) {
		resp_reply_null(call->out, call->resp3);
		return;
	}
	if (!open_list(call, 0, &source) || !open_list(call, 1, &target))
		return;
	struct coll_span taken = coll_view_end(source, from_tail, 1), end = coll_view_end(target, to_tail, 0);
	struct coll_item item = coll_tree_at(source->trees, taken.from);
	if (!coll_goes_on(call))
		return;
	coll_tree_keep(source->trees, &call->progress->arena, &item);
	if (!to_tail)
		coll_splice(call, 1, end, &item);
	coll_splice(call, slice_equal(call->argv[1], call->argv[2]) ? 1 : 0, taken, NULL);
	if (to_tail)
		coll_splice(call, 1, end, &item);
	resp_reply_bulk(call->out, item.member);
}

void coll_lmove(struct coll_call *call)
{
	bool from_tail, to_tail;
	if (coll_either(call, 3, "left", "right", &from_tail) && coll_either(call, 4, "left", "right", &to_tail))
		move(call, from_tail, to_tail);
}

void coll_rpoplpush(struct coll_call *call) { move(call, /* from_tail= */ true, /* to_tail= */ false); }

void coll_llen(struct coll_call *call) { coll_reply_count(call, VALUE_LIST); }

/** Finds the element at the index in argument 2. *RET is empty if there is none; Redis then ignores the argument of an absent key. */
static bool open_at_index(struct coll_call *call, struct coll_view **view, struct coll_span *ret)
{
	int64_t index = 0;
	if (!open_list(call, 0, view) || ((*view)->count > 0 && !coll_integer(call, 2, &index)))
		return false;
	*ret = coll_view_ranks(*view, index, index);
	return true;
}

void coll_lindex(struct coll_call *call)
{
	struct coll_view *view;
	struct coll_span span;
	if (!open_at_index(call, &view, &span))
		return;
	if (coll_span_count(span) == 0)
		resp_reply_null(call->out, call->resp3);
	else
		coll_reply_items(call, view, span, /* reverse= */ false, SHAPE_MEMBER);
}

void coll_lset(struct coll_call *call)
{
	struct coll_view *view;
	struct coll_span span;
	if (!open_at_index(call, &view, &span))
		return;
	if (coll_span_count(span) == 0) {
		coll_fail(call, "%s", view->count == 0 ? "no such key" : "index out of range");
		return;
	}
	const struct coll_item old = coll_tree_at(view->trees, span.from);
	if (!coll_goes_on(call))
		return;
	coll_edits_of(call, 0)->freed_size = coll_item_size(VALUE_LIST, &old);
	coll_splice(call, 0, span, &(struct coll_item){.member = call->argv[3]});
	resp_reply_status(call->out, "OK");
}

static bool open_range(struct coll_call *call, struct coll_view **view, struct coll_span *ret)
{
	int64_t first, last;
	if (!coll_integer(call, 2, &first) || !coll_integer(call, 3, &last) || !open_list(call, 0, view))
		return false;
	*ret = coll_view_ranks(*view, first, last);
	return true;
}

void coll_lrange(struct coll_call *call)
{
	struct coll_view *view;
	struct coll_span span;
	if (open_range(call, &view, &span))
		coll_reply_span(call, view, span, /* reverse= */ false, SHAPE_MEMBER);
}

void coll_ltrim(struct coll_call *call)
{
	struct coll_view *view;
	struct coll_span span;
	if (!open_range(call, &view, &span))
		return;
	if (call->keys->exists)
		coll_edits_of(call, 0); /* as in Redis, it is a write even if it removes nothing */
	coll_splice(call, 0, (struct coll_span){0, span.from}, NULL);
	coll_splice(call, 0, (struct coll_span){span.to, view->count}, NULL);
	resp_reply_status(call->out, "OK");
}

/** A search for an element, in the terms of LPOS. */
struct lpos {
	int64_t rank;   /* of the first match that counts; negative from the tail */
	int64_t count;  /* 0: all; -1: one, and not as an array */
	int64_t maxlen; /* 0: all */
};

struct list_search {
	uint32_t searched, matches, found;
	uint32_t removed; /* tuples, by LREM */
};

/** Adjacent matches share a tuple, whose prefix holds their span. */
static struct coll_span matches_at(const struct coll_call *call, uint32_t tuple)
{
	uint64_t prefix = call->progress->tuples.tuples[tuple].prefix;
	return (struct coll_span){(uint32_t)(prefix >> 32), (uint32_t)prefix};
}

static void note_match(struct coll_call *call, uint32_t at)
{
	struct coll_sort *tuples = &call->progress->tuples;
	struct coll_span span = {at, at + 1}, last = tuples->count > 0 ? matches_at(call, tuples->count - 1) : span;
	if (last.to == span.from)
		span.from = last.from;
	else if (last.from == span.to)
		span.to = last.to;
	else
		coll_sort_add(tuples, NULL);
	tuples->tuples[tuples->count - 1].prefix = (uint64_t)span.from << 32 | span.to;
}

/** Collects the matches in the call's tuples, in the order of the search. NULL if the call does not go on. */
static struct list_search *search(struct coll_call *call, struct coll_view *view, struct slice element,
				  struct lpos o)
{
	struct list_search *s = coll_state(call, sizeof *s);
	int64_t end = o.maxlen == 0 ? view->count : MIN(o.maxlen, (int64_t)view->count);
	bool reverse = o.rank < 0;
	for (; s->searched < end && (o.count == 0 || s->found < magnitude(o.count)); s->searched++) {
		/* A search that may end early reads only as far ahead as it has come. */
		int64_t ahead = o.count == 0 ? end : MIN(end, 2 * (int64_t)s->searched + 1);
		const struct coll_span span = coll_view_end(view, reverse, ahead);
		uint32_t skipped =
			call->sieve ? coll_tree_skip(view->trees, span, reverse, s->searched, element, call->sieve)
				    : 0;
		if (skipped > 0) {
			s->searched += skipped - 1;
			continue;
		}
		struct coll_item item;
		if (!coll_may_hold(call) || !coll_tree_read(view->trees, span, reverse, s->searched, &item))
			return NULL;
		if (!slice_equal(item.member, element) || ++s->matches < magnitude(o.rank))
			continue;
		note_match(call, reverse ? view->count - 1 - s->searched : s->searched);
		s->found++;
	}
	return s;
}

void coll_linsert(struct coll_call *call)
{
	struct coll_view *view;
	bool after;
	if (!coll_either(call, 2, "before", "after", &after) || !open_list(call, 0, &view) ||
	    !search(call, view, call->argv[3], (struct lpos){.rank = 1, .count = 1}))
		return;
	if (call->progress->tuples.count == 0) {
		resp_reply_integer(call->out, view->count == 0 ? 0 : -1);
		return;
	}
	uint32_t at = matches_at(call, 0).from + after;
	coll_splice(call, 0, (struct coll_span){at, at}, &(struct coll_item){.member = call->argv[4]});
	resp_reply_integer(call->out, (int64_t)view->count + 1);
}

void coll_lrem(struct coll_call *call)
{
	struct coll_view *view;
	int64_t count;
	if (!coll_integer(call, 2, &count) || !open_list(call, 0, &view))
		return;
	struct list_search *s =
		search(call, view, call->argv[3], (struct lpos){.rank = count < 0 ? -1 : 1, .count = count});
	if (!s)
		return;
	for (uint32_t tuples = call->progress->tuples.count; s->removed < tuples; s->removed++) {
		if (!coll_step(&call->progress->effort, COST_ITEM))
			return;
		coll_splice(call, 0, matches_at(call, count < 0 ? tuples - 1 - s->removed : s->removed), NULL);
	}
	resp_reply_integer(call->out, s->found);
}

static bool parse_lpos_option(struct coll_call *call, uint32_t at, struct lpos *o)
{
	bool has_value = at + 1 < call->argc;
	if (has_value && coll_arg_is(call, at, "count"))
		return coll_at_least(call, at + 1, 0, "COUNT can't be negative", &o->count);
	if (has_value && coll_arg_is(call, at, "maxlen"))
		return coll_at_least(call, at + 1, 0, "MAXLEN can't be negative", &o->maxlen);
	if (!has_value || !coll_arg_is(call, at, "rank"))
		return coll_fail(call, REASON_SYNTAX);
	if (!coll_integer(call, at + 1, &o->rank))
		return false;
	return o->rank != 0 ||
	       coll_fail(call, "RANK can't be zero: use 1 to start from the first match, 2 from the "
			       "second ... or use negative to start from the end of the list");
}

void coll_lpos(struct coll_call *call)
{
	struct coll_view *view;
	struct lpos o = {.rank = 1, .count = -1};
	for (uint32_t i = 3; i < call->argc; i += 2) {
		if (!parse_lpos_option(call, i, &o))
			return;
	}
	if (!open_list(call, 0, &view))
		return;
	const struct list_search *s = search(call, view, call->argv[2], o);
	if (!s)
		return;
	if (o.count >= 0)
		resp_reply_array(call->out, s->found);
	else if (s->found == 0)
		resp_reply_null(call->out, call->resp3);
	for (uint32_t tuple = 0; tuple < call->progress->tuples.count; tuple++) {
		struct coll_span span = matches_at(call, tuple);
		for (uint32_t i = 0; i < coll_span_count(span) && coll_may_reply(call); i++)
			resp_reply_integer(call->out, o.rank < 0 ? span.to - 1 - i : span.from + i);
	}
}
