/* SPDX-License-Identifier: Apache-2.0 */
/* The commands on lists. */
#include "collection/call.h"

static bool open_list(struct coll_call *call, uint32_t index, struct coll_view *view)
{
	return coll_open(call, index, VALUE_LIST, view);
}

static uint64_t magnitude(int64_t number) { return number < 0 ? -(uint64_t)number : (uint64_t)number; }

static void push(struct coll_call *call, bool at_tail, bool creates)
{
	COLL_VIEW(view);
	struct coll_key *key = call->keys;
	if (!open_list(call, 0, &view))
		return;
	if (key->exists || creates) {
		coll_begin(key, VALUE_LIST, COLL_CHANGED);
		if (at_tail)
			coll_put_span(key, &view, coll_view_all(&view));
		for (uint32_t i = 2; i < call->argc; i++)
			coll_put(key, &(struct coll_item){.member = call->argv[at_tail ? i : call->argc + 1 - i]});
		if (!at_tail)
			coll_put_span(key, &view, coll_view_all(&view));
	}
	resp_reply_integer(call->out, key->made_count);
}

void coll_lpush(struct coll_call *call) { push(call, /* at_tail= */ false, /* creates= */ true); }

void coll_rpush(struct coll_call *call) { push(call, /* at_tail= */ true, /* creates= */ true); }

void coll_lpushx(struct coll_call *call) { push(call, /* at_tail= */ false, /* creates= */ false); }

void coll_rpushx(struct coll_call *call) { push(call, /* at_tail= */ true, /* creates= */ false); }

static void pop(struct coll_call *call, bool at_tail)
{
	COLL_VIEW(view);
	int64_t count = 1;
	bool counted = call->argc == 3;
	if (call->argc > 3)
		coll_fail_arity(call);
	if (call->failed || (counted && !coll_at_least(call, 2, 0, COLL_NEGATIVE_ERROR, &count)) ||
	    !open_list(call, 0, &view))
		return;
	struct coll_span span = coll_view_end(&view, at_tail, count);
	if (view.count == 0 && counted)
		resp_reply_null_array(call->out, call->resp3);
	else if (view.count == 0)
		resp_reply_null(call->out, call->resp3);
	else if (counted)
		coll_reply_span(call, &view, span, at_tail, SHAPE_MEMBER);
	else
		resp_reply_bulk(call->out, coll_view_at(&view, span.from).member);
	coll_splice(call->keys, &view, span, NULL);
}

void coll_lpop(struct coll_call *call) { pop(call, /* at_tail= */ false); }

void coll_rpop(struct coll_call *call) { pop(call, /* at_tail= */ true); }

void coll_lmpop(struct coll_call *call)
{
	COLL_VIEW(view);
	struct coll_mpop m;
	if (!coll_mpop(call, "left", "right", &m) || !open_list(call, m.key, &view))
		return;
	struct coll_span span = coll_view_end(&view, m.from_end, m.count);
	resp_reply_array(call->out, 2);
	resp_reply_bulk(call->out, call->argv[coll_key_position(call->command, m.key)]);
	coll_reply_span(call, &view, span, m.from_end, SHAPE_MEMBER);
	coll_splice(&call->keys[m.key], &view, span, NULL);
}

static void move(struct coll_call *call, bool from_tail, bool to_tail)
{
	COLL_VIEW(source);
	COLL_VIEW(target);
	if (!call->keys[0].exists) {
		resp_reply_null(call->out, call->resp3);
		return;
	}
	if (!open_list(call, 0, &source) || !open_list(call, 1, &target))
		return;
	struct coll_span taken = coll_view_end(&source, from_tail, 1), stays = coll_view_all(&target);
	struct coll_item item = coll_view_at(&source, taken.from);
	if (slice_equal(call->argv[1], call->argv[2]))
		stays = coll_view_end(&target, !from_tail, target.count - 1);
	else
		coll_splice(&call->keys[0], &source, taken, NULL);
	coll_begin(&call->keys[1], VALUE_LIST, COLL_CHANGED);
	if (!to_tail)
		coll_put(&call->keys[1], &item);
	coll_put_span(&call->keys[1], &target, stays);
	if (to_tail)
		coll_put(&call->keys[1], &item);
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
static bool open_at_index(struct coll_call *call, struct coll_view *view, struct coll_span *ret)
{
	int64_t index = 0;
	if (!open_list(call, 0, view) || (view->count > 0 && !coll_integer(call, 2, &index)))
		return false;
	*ret = coll_view_ranks(view, index, index);
	return true;
}

void coll_lindex(struct coll_call *call)
{
	COLL_VIEW(view);
	struct coll_span span;
	if (!open_at_index(call, &view, &span))
		return;
	if (coll_span_count(span) == 0)
		resp_reply_null(call->out, call->resp3);
	else
		resp_reply_bulk(call->out, coll_view_at(&view, span.from).member);
}

void coll_lset(struct coll_call *call)
{
	COLL_VIEW(view);
	struct coll_span span;
	if (!open_at_index(call, &view, &span))
		return;
	if (coll_span_count(span) == 0) {
		coll_fail(call, "ERR %s", view.count == 0 ? "no such key" : "index out of range");
		return;
	}
	coll_splice(call->keys, &view, span, &(struct coll_item){.member = call->argv[3]});
	resp_reply_status(call->out, "OK");
}

static bool open_range(struct coll_call *call, struct coll_view *view, struct coll_span *ret)
{
	int64_t first, last;
	if (!coll_integer(call, 2, &first) || !coll_integer(call, 3, &last) || !open_list(call, 0, view))
		return false;
	*ret = coll_view_ranks(view, first, last);
	return true;
}

void coll_lrange(struct coll_call *call)
{
	COLL_VIEW(view);
	struct coll_span span;
	if (open_range(call, &view, &span))
		coll_reply_span(call, &view, span, /* reverse= */ false, SHAPE_MEMBER);
}

void coll_ltrim(struct coll_call *call)
{
	COLL_VIEW(view);
	struct coll_span span;
	if (!open_range(call, &view, &span))
		return;
	if (coll_span_count(span) < view.count) {
		coll_begin(call->keys, VALUE_LIST, COLL_CHANGED);
		coll_put_span(call->keys, &view, span);
	}
	resp_reply_status(call->out, "OK");
}

void coll_linsert(struct coll_call *call)
{
	COLL_VIEW(view);
	bool after;
	uint32_t at;
	if (!coll_either(call, 2, "before", "after", &after) || !open_list(call, 0, &view))
		return;
	if (!coll_view_find(&view, call->argv[3], &at)) {
		resp_reply_integer(call->out, view.count == 0 ? 0 : -1);
		return;
	}
	coll_splice(call->keys, &view, (struct coll_span){at + after, at + after},
		    &(struct coll_item){.member = call->argv[4]});
	resp_reply_integer(call->out, call->keys->made_count);
}

static bool is_at(const struct coll_view *view, uint32_t position, struct slice element)
{
	return slice_equal(coll_view_at(view, position).member, element);
}

void coll_lrem(struct coll_call *call)
{
	COLL_VIEW(view);
	int64_t count;
	if (!coll_integer(call, 2, &count) || !open_list(call, 0, &view))
		return;
	/* All matches among the `searched` elements at that end go. */
	uint32_t searched = 0, removed = 0;
	for (; searched < view.count && (count == 0 || removed < magnitude(count)); searched++)
		removed += is_at(&view, count < 0 ? view.count - 1 - searched : searched, call->argv[3]);
	resp_reply_integer(call->out, removed);
	if (removed == 0)
		return;
	struct coll_span span = coll_view_end(&view, count < 0, searched);
	uint32_t kept = 0;
	coll_begin(call->keys, VALUE_LIST, COLL_CHANGED);
	for (uint32_t i = span.from; i < span.to; i++) {
		if (!is_at(&view, i, call->argv[3]))
			continue;
		coll_put_span(call->keys, &view, (struct coll_span){kept, i});
		kept = i + 1;
	}
	coll_put_span(call->keys, &view, (struct coll_span){kept, view.count});
}

struct lpos {
	int64_t rank;
	int64_t count;  /* 0: all; -1: one, and not as an array */
	int64_t maxlen; /* 0: all */
};

static bool parse_lpos_option(struct coll_call *call, uint32_t at, struct lpos *o)
{
	bool has_value = at + 1 < call->argc;
	if (has_value && coll_arg_is(call, at, "count"))
		return coll_at_least(call, at + 1, 0, "ERR COUNT can't be negative", &o->count);
	if (has_value && coll_arg_is(call, at, "maxlen"))
		return coll_at_least(call, at + 1, 0, "ERR MAXLEN can't be negative", &o->maxlen);
	if (!has_value || !coll_arg_is(call, at, "rank"))
		return coll_fail(call, RESP_SYNTAX_ERROR);
	if (!coll_integer(call, at + 1, &o->rank))
		return false;
	return o->rank != 0 ||
	       coll_fail(call, "ERR RANK can't be zero: use 1 to start from the first match, 2 from the "
			       "second ... or use negative to start from the end of the list");
}

void coll_lpos(struct coll_call *call)
{
	COLL_VIEW(view);
	CLEANUP(buf_release) struct buf positions = BUF_INIT;
	struct lpos o = {.rank = 1, .count = -1};
	for (uint32_t i = 3; i < call->argc; i += 2) {
		if (!parse_lpos_option(call, i, &o))
			return;
	}
	if (!open_list(call, 0, &view))
		return;
	uint32_t searched = o.maxlen == 0 ? view.count : (uint32_t)MIN(o.maxlen, (int64_t)view.count);
	uint32_t matches = 0, found = 0;
	for (uint32_t i = 0; i < searched && (o.count == 0 || found < magnitude(o.count)); i++) {
		uint32_t at = o.rank < 0 ? view.count - 1 - i : i;
		if (!is_at(&view, at, call->argv[2]) || ++matches < magnitude(o.rank))
			continue;
		resp_reply_integer(&positions, at);
		found++;
	}
	if (o.count >= 0)
		resp_reply_array(call->out, found);
	else if (found == 0)
		resp_reply_null(call->out, call->resp3);
	buf_append_slice(call->out, buf_slice(&positions));
}
