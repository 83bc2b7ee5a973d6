/* SPDX-License-Identifier: Apache-2.0 */
/* The commands that pick items of a hash, set or sorted set: at random, or by a pattern. */
#include <inttypes.h>

#include "base/hash.h"
#include "base/rng.h"
#include "collection/expired.h"
#include "resp/resp_glob.h"

enum { SCAN_COUNT_DEFAULT = 10, CURSOR_SHIFT = 32, MATCHED_BYTES_PER_COST = 32 };
enum { SCAN_BIN_SHIFT = 22, SCAN_BINS = 1 << (32 - SCAN_BIN_SHIFT) };

struct draw {
	struct rng rng;
	uint32_t removed; /* by SPOP */
};

/** Scales instead of dividing, so that a retry on a collection that has changed a little needs the same pages. */
static uint32_t draw_below(struct draw *d, uint32_t bound)
{
	uint64_t bits = rng_next(&d->rng);
	return (uint32_t)(((bits >> 32) * bound + ((bits & UINT32_MAX) * bound >> 32)) >> 32);
}

/** Collects COUNT random numbers below BOUND in the call's tuples. DISTINCT ones come from Floyd's algorithm, and are sorted. */
static bool draw(struct coll_call *call, struct draw *d, uint32_t bound, uint32_t count, bool distinct)
{
	KV_ASSERT(distinct ? count <= bound : count == 0 || bound > 0);
	struct coll_progress *p = call->progress;
	if (count > COLL_HELD_ITEMS_MAX)
		return coll_fail_as(call, FAILURE_TOO_LARGE, COLL_HELD_ERROR);
	if (p->tuples.count == 0)
		rng_init(&d->rng, call->seed);
	while (p->tuples.count < count) {
		if (!coll_step(&p->effort, COST_SEARCH))
			return false;
		uint32_t last = bound - (distinct ? count - p->tuples.count : 1), at = draw_below(d, last + 1);
		if (distinct && count > 1) {
			at = hmap_first_same(&p->table, hash_u64(at)) ? last : at; /* hash_u64 has no collisions */
			hmap_add(&p->table, coll_zeroed(call, sizeof(struct hmap_node)), hash_u64(at));
		}
		coll_sort_add(&p->tuples, NULL)->prefix = at;
	}
	return !distinct || coll_sort_run(&p->tuples, ORDER_NONE, &p->effort);
}

/** Shuffles them, unless they are so many that pages would be loaded repeatedly. */
static void reply_drawn(struct coll_call *call, struct draw *d, struct coll_view *view, enum coll_shape shape)
{
	const struct coll_sort *drawn = &call->progress->tuples;
	for (uint32_t i = 1; i < drawn->count && (!view->paged || drawn->count <= COLL_RESTART_PAGES); i++) {
		struct coll_tuple *other = &drawn->tuples[draw_below(d, i + 1)], tuple = *other;
		*other = drawn->tuples[i];
		drawn->tuples[i] = tuple;
	}
	coll_reply_tuples(call, view->type, view->trees, shape);
}

/** WITH is the option that asks for pairs; NULL for a set. */
static bool parse_count(struct coll_call *call, const char *with, int64_t *ret)
{
	if (!with && call->argc > 3)
		return coll_fail(call, REASON_SYNTAX);
	if (!coll_integer(call, 2, ret))
		return false;
	if (*ret == INT64_MIN)
		return coll_fail(call, "value is out of range, value must between %" PRId64 " and %" PRId64,
				 -INT64_MAX, INT64_MAX);
	if (call->argc == 3)
		return true;
	if (call->argc > 4 || !coll_arg_is(call, 3, with))
		return coll_fail(call, REASON_SYNTAX);
	return (*ret >= -INT64_MAX / 2 && *ret <= INT64_MAX / 2) || coll_fail(call, "value is out of range");
}

static void pick(struct coll_call *call, enum value_type type, const char *with)
{
	struct coll_view *view;
	int64_t wanted = 1;
	if ((call->argc > 2 && !parse_count(call, with, &wanted)) || !coll_open(call, 0, type, &view))
		return;
	uint32_t expired = coll_view_expired(view, call->now_ms), live = view->count - expired;
	if (!coll_find_expired(call, view, call->now_ms, live > 0 ? expired : 0))
		return;
	bool repeats = wanted < 0 && live > 0;
	if (repeats && -wanted > COLL_REPEATS_MAX) {
		coll_fail_as(call, FAILURE_TOO_LARGE,
			     "a negative count may pick at most %u items; ask for fewer at a time",
			     COLL_REPEATS_MAX);
		return;
	}
	uint32_t count = (uint32_t)(repeats ? -wanted : MIN(MAX(wanted, 0), (int64_t)live));
	enum coll_shape shape = call->argc == 4 ? coll_pairs(call) : SHAPE_MEMBER;
	struct draw *d = coll_state(call, sizeof *d);
	if (!draw(call, d, live, count, !repeats))
		return;
	for (uint32_t i = 0; expired > 0 && i < count; i++) {
		struct coll_tuple *drawn = &call->progress->tuples.tuples[i];
		drawn->prefix = coll_position_of_live(call, (uint32_t)drawn->prefix);
	}
	if (call->argc > 2)
		coll_reply_head(call, shape, count);
	else if (count == 0)
		resp_reply_null(call->out, call->resp3);
	reply_drawn(call, d, view, shape);
}

void coll_hrandfield(struct coll_call *call) { pick(call, VALUE_HASH, "withvalues"); }

void coll_srandmember(struct coll_call *call) { pick(call, VALUE_SET, NULL); }

void coll_zrandmember(struct coll_call *call) { pick(call, VALUE_ZSET, "withscores"); }

void coll_spop(struct coll_call *call)
{
	struct coll_view *view;
	int64_t wanted = 1;
	if (call->argc > 3)
		coll_fail(call, REASON_SYNTAX);
	if (call->failed || (call->argc == 3 && !coll_at_least(call, 2, 0, COLL_NEGATIVE_ERROR, &wanted)) ||
	    !coll_open(call, 0, VALUE_SET, &view))
		return;
	uint32_t count = (uint32_t)MIN(wanted, (int64_t)view->count);
	struct draw *d = coll_state(call, sizeof *d);
	if (!draw(call, d, view->count, count, /* distinct= */ true))
		return;
	for (; d->removed < count; d->removed++) {
		uint32_t at = (uint32_t)call->progress->tuples.tuples[d->removed].prefix;
		if (!coll_step(&call->progress->effort, COST_ITEM))
			return;
		coll_splice(call, 0, (struct coll_span){at, at + 1}, NULL);
	}
	if (call->argc == 3)
		resp_reply_set(call->out, call->resp3, count);
	else if (count == 0)
		resp_reply_null(call->out, call->resp3);
	reply_drawn(call, d, view, SHAPE_MEMBER);
}

/** True if strtoul would read all of TEXT. */
static bool parse_cursor(struct slice text, uint64_t *ret)
{
	uint64_t number = 0;
	bool has_sign = text.size > 1 && (text.data[0] == '+' || text.data[0] == '-');
	for (size_t i = has_sign; i < text.size; i++) {
		if (text.data[i] < '0' || text.data[i] > '9' || __builtin_mul_overflow(number, 10, &number) ||
		    __builtin_add_overflow(number, text.data[i] - '0', &number))
			return false;
	}
	*ret = has_sign && text.data[0] == '-' ? -number : number;
	return true;
}

struct scan_options {
	struct slice pattern;
	int64_t count;
	bool only_members;
};

/** Reads the option at the argument *AT, and steps over it. */
static bool parse_scan_option(struct coll_call *call, enum value_type type, uint32_t *at, struct scan_options *o)
{
	if (coll_take_option(call, at, "novalues", 0)) {
		o->only_members = true;
		return type == VALUE_HASH || coll_fail(call, "NOVALUES option can only be used in HSCAN");
	}
	if (coll_take_option(call, at, "noscores", 0)) {
		o->only_members = true;
		return type == VALUE_ZSET || coll_fail(call, "NOSCORES option can only be used in ZSCAN");
	}
	if (coll_take_option(call, at, "match", 1)) {
		o->pattern = call->argv[(*at)++];
		return true;
	}
	if (coll_take_option(call, at, "count", 1))
		return coll_integer(call, (*at)++, &o->count) && (o->count > 0 || coll_fail(call, REASON_SYNTAX));
	return coll_fail(call, REASON_SYNTAX);
}

static bool parse_scan_options(struct coll_call *call, enum value_type type, struct scan_options *o)
{
	for (uint32_t at = 3; at < call->argc;) {
		if (!parse_scan_option(call, type, &at, o))
			return false;
	}
	return o->pattern.size <= RESP_PATTERN_SIZE_MAX ||
	       coll_fail(call, "a pattern may have at most %u bytes", RESP_PATTERN_SIZE_MAX);
}

static uint64_t cursor_of(const struct coll_item *item)
{
	return coll_place_of(ORDER_HASH, item).prefix >> CURSOR_SHIFT;
}

/**
 * The items of a paged collection that one call visits. *CURSOR becomes that of the next.
 *
 * A cursor is the high half of a member's hash, which Lua and JavaScript can hold as a number. A call takes all members that share
 * one, so a scan returns each lasting member exactly once, however the pages change.
 */
static struct coll_span scan_span(struct coll_tree *tree, int64_t count, uint64_t *cursor)
{
	KV_ASSERT(tree->order == ORDER_HASH);
	struct coll_span span = {tree->rope.count, tree->rope.count};
	if (*cursor <= UINT32_MAX)
		span.from = coll_tree_rank(tree, (struct coll_place){.prefix = *cursor << CURSOR_SHIFT});
	*cursor = 0;
	if (coll_halted(tree->effort) || count >= coll_span_count(span))
		return span;
	struct coll_item last = coll_tree_at(tree, span.from + (uint32_t)count - 1);
	*cursor = (uint32_t)(cursor_of(&last) + 1);
	if (*cursor != 0 && !coll_halted(tree->effort))
		span.to = coll_tree_rank(tree, (struct coll_place){.prefix = *cursor << CURSOR_SHIFT});
	span.to = MAX(span.from, span.to);
	return span;
}

struct scan_state {
	uint32_t visited, counted;
	uint32_t bins[]; /* for scan_end */
};

/**
 * A plain value is not in hash order, so a histogram finds the cursor *RET that is about COUNT items
 * after FROM. That reads all items, but a scan takes at most SCAN_BINS calls. False if it has paused.
 */
static bool scan_end(struct coll_view *view, struct scan_state *state, uint64_t from, int64_t count, uint64_t *ret)
{
	for (struct coll_item item; state->counted < view->count; state->counted++) {
		if (!coll_tree_read(view->trees, coll_view_all(view), /* reverse= */ false, state->counted, &item))
			return false;
		uint64_t at = cursor_of(&item);
		state->bins[at >> SCAN_BIN_SHIFT] += at >= from;
	}
	uint64_t bin = 0;
	for (int64_t left = count; bin < SCAN_BINS && (left > 0 || state->bins[bin] == 0); bin++)
		left -= state->bins[bin];
	*ret = bin << SCAN_BIN_SHIFT;
	return true;
}

/** A compact plain value comes whole, whatever the cursor is, as in Redis. */
static void scan(struct coll_call *call, enum value_type type)
{
	struct coll_view *view;
	struct scan_options o = {.pattern = slice_str("*"), .count = SCAN_COUNT_DEFAULT};
	uint64_t cursor = 0;
	if (!parse_cursor(call->argv[2], &cursor))
		coll_fail(call, "invalid cursor");
	if (call->failed || !coll_open(call, 0, type, &view) ||
	    (view->count > 0 && !parse_scan_options(call, type, &o)))
		return;
	struct coll_tree *tree = view->paged ? coll_view_members(view) : view->trees;
	struct coll_span span = view->paged ? scan_span(tree, o.count, &cursor) : coll_view_all(view);
	bool sifts = !view->paged && coll_view_compactness(view) == COMPACT_NOT;
	struct scan_state *state = coll_state(call, sizeof *state + (sifts ? SCAN_BINS * sizeof *state->bins : 0));
	uint64_t from = cursor;
	if (sifts && !scan_end(view, state, from, o.count, &cursor))
		return;
	CLEANUP(free_ptr) struct resp_glob *glob = resp_glob_new(o.pattern);
	for (; state->visited < coll_span_count(span); state->visited++) {
		struct coll_item item;
		if (!coll_may_hold(call) ||
		    !coll_tree_read(tree, span, /* reverse= */ false, state->visited, &item))
			return;
		tree->effort->spent += item.member.size / MATCHED_BYTES_PER_COST;
		if (sifts && (cursor_of(&item) < from || cursor_of(&item) >= cursor))
			continue;
		if (!coll_item_has_expired(&item, call->now_ms) && resp_glob_match(glob, item.member))
			coll_collect(call, tree, &item, sizeof item);
	}
	enum coll_shape shape = type == VALUE_SET || o.only_members ? SHAPE_MEMBER : SHAPE_TEXT;
	char text[sizeof "4294967295"];
	snprintf(text, sizeof text, "%" PRIu32, view->paged || sifts ? (uint32_t)cursor : 0);
	resp_reply_array(call->out, 2);
	resp_reply_text(call->out, text);
	coll_reply_head(call, shape, call->progress->tuples.count);
	coll_reply_tuples(call, type, NULL, shape);
}

void coll_hscan(struct coll_call *call) { scan(call, VALUE_HASH); }

void coll_sscan(struct coll_call *call) { scan(call, VALUE_SET); }

void coll_zscan(struct coll_call *call) { scan(call, VALUE_ZSET); }
