/* SPDX-License-Identifier: Apache-2.0 */
/* The commands on a range of a sorted set. Each turns its range into a span of positions, and then counts, lists or removes that. */
#include "collection/call.h"

enum range_by { BY_RANK, BY_SCORE, BY_LEX };

struct bound {
	int64_t rank;
	double score;
	struct slice member;
	int infinity; /* BY_LEX: -1 for "-" and 1 for "+" */
	bool exclusive;
};

struct query {
	enum range_by by;
	bool reverse, with_scores;
	int64_t offset, limit; /* a negative limit is none */
	struct bound low, high;
};

static bool parse_bound(struct coll_call *call, uint32_t index, enum range_by by, struct bound *ret)
{
	struct slice text = call->argv[index];
	uint8_t mark = text.size > 0 ? text.data[0] : 0;
	struct slice rest = text.size > 0 ? slice_of(text.data + 1, text.size - 1) : text;
	*ret = (struct bound){.member = rest, .exclusive = mark == '('};
	if (by == BY_RANK)
		return coll_integer(call, index, &ret->rank);
	if (by == BY_SCORE)
		return decimal_parse_bound(ret->exclusive ? rest : text, &ret->score) ||
		       coll_fail(call, "min or max is not a float");
	if (rest.size == 0)
		ret->infinity = (mark == '+') - (mark == '-');
	return mark == '(' || mark == '[' || ret->infinity != 0 ||
	       coll_fail(call, "min or max not valid string range item");
}

/** How many items are below BOUND, or with OR_EQUAL not above it. */
static uint32_t count_below(struct coll_view *view, enum range_by by, const struct bound *bound, bool or_equal)
{
	if (by == BY_SCORE) {
		struct coll_place place = coll_place_of(ORDER_SCORE, &(struct coll_item){.score = bound->score});
		place.prefix += or_equal;
		return coll_tree_rank(view->trees, place);
	}
	if (bound->infinity != 0)
		return bound->infinity < 0 ? 0 : view->count;
	uint32_t low = 0, high = view->count;
	while (low < high && !coll_halted(view->trees->effort)) {
		uint32_t middle = low + (high - low) / 2;
		int order = slice_compare(coll_tree_at(view->trees, middle).member, bound->member);
		if (order < 0 || (order == 0 && or_equal))
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static struct coll_span span_of(struct coll_view *view, const struct query *q)
{
	if (q->by == BY_RANK) {
		struct coll_span span = coll_view_ranks(view, q->low.rank, q->high.rank);
		return q->reverse ? (struct coll_span){view->count - span.to, view->count - span.from} : span;
	}
	uint32_t from = count_below(view, q->by, &q->low, q->low.exclusive);
	uint32_t to = count_below(view, q->by, &q->high, !q->high.exclusive);
	if (from >= to || q->offset < 0 || q->offset >= to - from)
		return (struct coll_span){0, 0};
	uint32_t skipped = (uint32_t)q->offset, count = to - from - skipped;
	if (q->limit >= 0 && q->limit < count)
		count = (uint32_t)q->limit;
	from = q->reverse ? to - skipped - count : from + skipped;
	return (struct coll_span){from, from + count};
}

/** Opens key number INDEX, which the two bounds follow. */
static bool open_span(struct coll_call *call, uint32_t index, struct query *q, struct coll_view **view,
		      struct coll_span *ret)
{
	bool swapped = q->reverse && q->by != BY_RANK;
	if (!parse_bound(call, index + 2, q->by, swapped ? &q->high : &q->low) ||
	    !parse_bound(call, index + 3, q->by, swapped ? &q->low : &q->high) ||
	    !coll_open(call, index, VALUE_ZSET, view))
		return false;
	*ret = span_of(*view, q);
	return coll_goes_on(call);
}

/** Only ZRANGE and ZRANGESTORE are GENERAL: they choose the kind of range and its direction by options. */
static bool parse_options(struct coll_call *call, uint32_t first, bool general, struct query *q)
{
	bool stores = call->command->flags & COLL_WRITES;
	for (uint32_t i = first; i < call->argc; i++) {
		if (!stores && coll_arg_is(call, i, "withscores")) {
			q->with_scores = true;
		} else if (i + 2 < call->argc && coll_arg_is(call, i, "limit")) {
			if (!coll_integer(call, i + 1, &q->offset) || !coll_integer(call, i + 2, &q->limit))
				return false;
			i += 2;
		} else if (general && !q->reverse && coll_arg_is(call, i, "rev")) {
			q->reverse = true;
		} else if (general && q->by == BY_RANK && coll_arg_is(call, i, "byscore")) {
			q->by = BY_SCORE;
		} else if (general && q->by == BY_RANK && coll_arg_is(call, i, "bylex")) {
			q->by = BY_LEX;
		} else {
			return coll_fail(call, REASON_SYNTAX);
		}
	}
	if (q->limit != -1 && q->by == BY_RANK)
		return coll_fail(call, REASON_SYNTAX
				 ", LIMIT is only supported in combination with either BYSCORE or BYLEX");
	if (q->with_scores && q->by == BY_LEX)
		return coll_fail(call, REASON_SYNTAX ", WITHSCORES not supported in combination with BYLEX");
	return true;
}

static void list(struct coll_call *call, enum range_by by, bool reverse)
{
	struct coll_view *view;
	struct query q = {.by = by, .reverse = reverse, .limit = -1};
	struct coll_span span;
	if (parse_options(call, 4, /* general= */ by == BY_RANK && !reverse, &q) &&
	    open_span(call, 0, &q, &view, &span))
		coll_reply_span(call, view, span, q.reverse, q.with_scores ? coll_pairs(call) : SHAPE_MEMBER);
}

void coll_zrange(struct coll_call *call) { list(call, BY_RANK, /* reverse= */ false); }

void coll_zrevrange(struct coll_call *call) { list(call, BY_RANK, /* reverse= */ true); }

void coll_zrangebyscore(struct coll_call *call) { list(call, BY_SCORE, /* reverse= */ false); }

void coll_zrevrangebyscore(struct coll_call *call) { list(call, BY_SCORE, /* reverse= */ true); }

void coll_zrangebylex(struct coll_call *call) { list(call, BY_LEX, /* reverse= */ false); }

void coll_zrevrangebylex(struct coll_call *call) { list(call, BY_LEX, /* reverse= */ true); }

void coll_zrangestore(struct coll_call *call)
{
	struct coll_view *view;
	struct query q = {.limit = -1};
	struct coll_span span;
	if (!parse_options(call, 5, /* general= */ true, &q) || !open_span(call, 1, &q, &view, &span))
		return;
	coll_store_span(call, view, span);
}

/** Replies with the number of items in the range. The commands that write remove them. */
static void count(struct coll_call *call, enum range_by by)
{
	struct coll_view *view;
	struct query q = {.by = by, .limit = -1};
	struct coll_span span;
	if (!open_span(call, 0, &q, &view, &span))
		return;
	if (call->command->flags & COLL_WRITES)
		coll_splice(call, 0, span, NULL);
	resp_reply_integer(call->out, coll_span_count(span));
}

void coll_zcount(struct coll_call *call) { count(call, BY_SCORE); }

void coll_zlexcount(struct coll_call *call) { count(call, BY_LEX); }

void coll_zremrangebyrank(struct coll_call *call) { count(call, BY_RANK); }

void coll_zremrangebyscore(struct coll_call *call) { count(call, BY_SCORE); }

void coll_zremrangebylex(struct coll_call *call) { count(call, BY_LEX); }
