/* SPDX-License-Identifier: Apache-2.0 */
/* The commands that pick items of a hash, set or sorted set: at random, or by a pattern. */
#include <inttypes.h>

#include "base/resp_glob.h"
#include "base/rng.h"
#include "collection/call.h"

/** COUNT positions of VIEW in random order, which the caller frees. DISTINCT ones come from a partial Fisher-Yates shuffle. */
static uint32_t *draw(const struct coll_call *call, const struct coll_view *view, uint32_t count, bool distinct)
{
	KV_ASSERT(distinct ? count <= view->count : count == 0 || view->count > 0);
	bool shuffles = distinct && count > 1;
	uint32_t *positions = xmalloc((1 + (size_t)(shuffles ? view->count : count)) * sizeof *positions);
	struct rng rng;
	rng_init(&rng, call->seed);
	if (!shuffles) {
		for (uint32_t i = 0; i < count; i++)
			positions[i] = (uint32_t)rng_below(&rng, view->count);
		return positions;
	}
	for (uint32_t i = 0; i < view->count; i++)
		positions[i] = i;
	for (uint32_t i = 0; i < count; i++) {
		uint32_t other = i + (uint32_t)rng_below(&rng, view->count - i), picked = positions[other];
		positions[other] = positions[i];
		positions[i] = picked;
	}
	return positions;
}

static void reply_drawn(struct coll_call *call, const struct coll_view *view, const uint32_t *positions,
			uint32_t count, enum coll_shape shape)
{
	for (uint32_t i = 0; i < count && coll_may_reply(call); i++) {
		struct coll_item item = coll_view_at(view, positions[i]);
		coll_reply_item(call, view->type, shape, &item);
	}
}

/** WITH is the option that asks for pairs; NULL for a set. */
static bool parse_count(struct coll_call *call, const char *with, int64_t *ret)
{
	if (!with && call->argc > 3)
		return coll_fail(call, RESP_SYNTAX_ERROR);
	if (!coll_integer(call, 2, ret))
		return false;
	if (*ret == INT64_MIN)
		return coll_fail(call, "ERR value is out of range, value must between %" PRId64 " and %" PRId64,
				 -INT64_MAX, INT64_MAX);
	if (call->argc == 3)
		return true;
	if (call->argc > 4 || !coll_arg_is(call, 3, with))
		return coll_fail(call, RESP_SYNTAX_ERROR);
	return (*ret >= -INT64_MAX / 2 && *ret <= INT64_MAX / 2) || coll_fail(call, "ERR value is out of range");
}

static void pick(struct coll_call *call, enum value_type type, const char *with)
{
	COLL_VIEW(view);
	int64_t wanted = 1;
	if ((call->argc > 2 && !parse_count(call, with, &wanted)) || !coll_open(call, 0, type, &view))
		return;
	bool repeats = wanted < 0 && view.count > 0;
	if (repeats && -wanted > COLL_REPEATS_MAX) {
		coll_fail(call, "TOOLARGE a negative count may pick at most %u items; ask for fewer at a time",
			  COLL_REPEATS_MAX);
		return;
	}
	uint32_t count = (uint32_t)(repeats ? -wanted : MIN(MAX(wanted, 0), (int64_t)view.count));
	enum coll_shape shape = call->argc == 4 ? coll_pairs(call) : SHAPE_MEMBER;
	CLEANUP(free_ptr) uint32_t *positions = draw(call, &view, count, !repeats);
	if (call->argc > 2)
		coll_reply_head(call, shape, count);
	else if (count == 0)
		resp_reply_null(call->out, call->resp3);
	reply_drawn(call, &view, positions, count, shape);
}

void coll_hrandfield(struct coll_call *call) { pick(call, VALUE_HASH, "withvalues"); }

void coll_srandmember(struct coll_call *call) { pick(call, VALUE_SET, NULL); }

void coll_zrandmember(struct coll_call *call) { pick(call, VALUE_ZSET, "withscores"); }

static int ascending(const void *left, const void *right)
{
	uint32_t a = *(const uint32_t *)left, b = *(const uint32_t *)right;
	return (a > b) - (a < b);
}

void coll_spop(struct coll_call *call)
{
	COLL_VIEW(view);
	int64_t wanted = 1;
	if (call->argc > 3)
		coll_fail(call, RESP_SYNTAX_ERROR);
	if (call->failed || (call->argc == 3 && !coll_at_least(call, 2, 0, COLL_NEGATIVE_ERROR, &wanted)) ||
	    !coll_open(call, 0, VALUE_SET, &view))
		return;
	uint32_t count = (uint32_t)MIN(wanted, (int64_t)view.count), kept = 0;
	CLEANUP(free_ptr) uint32_t *positions = draw(call, &view, count, /* distinct= */ true);
	if (call->argc == 3)
		resp_reply_set(call->out, call->resp3, count);
	else if (count == 0)
		resp_reply_null(call->out, call->resp3);
	if (count == 0)
		return;
	reply_drawn(call, &view, positions, count, SHAPE_MEMBER);
	qsort(positions, count, sizeof *positions, ascending);
	coll_begin(call->keys, VALUE_SET, COLL_CHANGED);
	for (uint32_t i = 0; i < count; i++) {
		coll_put_span(call->keys, &view, (struct coll_span){kept, positions[i]});
		kept = positions[i] + 1;
	}
	coll_put_span(call->keys, &view, (struct coll_span){kept, view.count});
}

/** True if strtoul would read all of TEXT. */
static bool is_cursor(struct slice text)
{
	uint64_t number = 0;
	bool has_sign = text.size > 1 && (text.data[0] == '+' || text.data[0] == '-');
	for (size_t i = has_sign; i < text.size; i++) {
		if (text.data[i] < '0' || text.data[i] > '9' || __builtin_mul_overflow(number, 10, &number) ||
		    __builtin_add_overflow(number, text.data[i] - '0', &number))
			return false;
	}
	return true;
}

static bool parse_scan_options(struct coll_call *call, struct slice *pattern)
{
	for (uint32_t i = 3; i < call->argc; i += 2) {
		int64_t count = 0;
		bool has_value = i + 1 < call->argc;
		if (has_value && coll_arg_is(call, i, "match"))
			*pattern = call->argv[i + 1];
		else if (!has_value || !coll_arg_is(call, i, "count") || !coll_integer(call, i + 1, &count) ||
			 count < 1)
			return coll_fail(call, RESP_SYNTAX_ERROR);
	}
	return pattern->size <= RESP_PATTERN_SIZE_MAX ||
	       coll_fail(call, "ERR a pattern may have at most %u bytes", RESP_PATTERN_SIZE_MAX);
}

/** Each call would read the whole value again, so the first returns every match, as Redis does for a small collection. */
static void scan(struct coll_call *call, enum value_type type)
{
	COLL_VIEW(view);
	struct slice pattern = slice_str("*");
	if (!is_cursor(call->argv[2]))
		coll_fail(call, "ERR invalid cursor");
	if (call->failed || !coll_open(call, 0, type, &view) ||
	    (view.count > 0 && !parse_scan_options(call, &pattern)))
		return;
	CLEANUP(free_ptr) struct resp_glob *glob = resp_glob_new(pattern);
	CLEANUP(free_ptr) uint32_t *matches = xmalloc((1 + (size_t)view.count) * sizeof *matches);
	uint32_t count = 0;
	for (uint32_t i = 0; i < view.count; i++) {
		if (resp_glob_match(glob, coll_view_at(&view, i).member))
			matches[count++] = i;
	}
	enum coll_shape shape = type == VALUE_SET ? SHAPE_MEMBER : SHAPE_FLAT;
	bool resp3 = call->resp3;
	resp_reply_array(call->out, 2);
	resp_reply_text(call->out, "0");
	coll_reply_head(call, shape, count);
	call->resp3 = false; /* these scores are strings in both protocols */
	reply_drawn(call, &view, matches, count, shape);
	call->resp3 = resp3;
}

void coll_hscan(struct coll_call *call) { scan(call, VALUE_HASH); }

void coll_sscan(struct coll_call *call) { scan(call, VALUE_SET); }

void coll_zscan(struct coll_call *call) { scan(call, VALUE_ZSET); }
