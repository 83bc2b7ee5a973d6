/* SPDX-License-Identifier: Apache-2.0 */
/* The commands on the members and the ends of sorted sets. See also cmd_zrange.c, cmd_pick.c and cmd_combine.c. */
#include "collection/patch.h"

enum {
	ZADD_NX = 1 << 0,
	ZADD_XX = 1 << 1,
	ZADD_GT = 1 << 2,
	ZADD_LT = 1 << 3,
	ZADD_CH = 1 << 4,
	ZADD_INCR = 1 << 5
};

static uint32_t zadd_flag(const struct coll_call *call, uint32_t index)
{
	static const char *const words[] = {"nx", "xx", "gt", "lt", "ch", "incr"};
	for (uint32_t i = 0; i < ARRAY_SIZE(words); i++) {
		if (coll_arg_is(call, index, words[i]))
			return 1u << i;
	}
	return 0;
}

struct zadd {
	uint32_t checked, added; /* pairs */
	int64_t counted;
};

/** The pairs of a score and a member start at argument FIRST. */
static bool check_zadd(struct coll_call *call, uint32_t flags, uint32_t first, struct zadd *z)
{
	uint32_t rest = call->argc - first, exclusive = flags & (ZADD_NX | ZADD_GT | ZADD_LT);
	double score;
	if (rest == 0 || rest % 2 != 0)
		return coll_fail(call, REASON_SYNTAX);
	if ((flags & ZADD_NX) && (flags & ZADD_XX))
		return coll_fail(call, "XX and NX options at the same time are not compatible");
	if (exclusive & (exclusive - 1))
		return coll_fail(call, "GT, LT, and/or NX options at the same time are not compatible");
	if ((flags & ZADD_INCR) && rest > 2)
		return coll_fail(call, "INCR option supports a single increment-element pair");
	for (uint32_t i = first + 2 * z->checked; i < call->argc; i += 2, z->checked++) {
		if (!coll_step(&call->progress->effort, COST_ITEM))
			return false;
		if (!decimal_parse_double(call->argv[i], &score))
			return coll_fail(call, COLL_FLOAT_ERROR);
	}
	return true;
}

enum outcome { SKIPPED, SAME, UPDATED, ADDED, NOT_A_NUMBER };

static enum outcome add_member(struct coll_entry *entry, uint32_t flags, double score)
{
	if (flags & (entry->present ? ZADD_NX : ZADD_XX))
		return SKIPPED;
	if (entry->present) {
		double old = entry->item.score;
		score += flags & ZADD_INCR ? old : 0;
		if (__builtin_isnan(score))
			return NOT_A_NUMBER;
		if (((flags & ZADD_GT) && score <= old) || ((flags & ZADD_LT) && score >= old))
			return SKIPPED;
		if (!(score < old || score > old))
			return SAME;
	}
	return coll_entry_set(entry, slice_of(NULL, 0), score) ? ADDED : UPDATED;
}

static void add(struct coll_call *call, uint32_t flags)
{
	struct coll_patch *patch;
	struct zadd *z = coll_state(call, sizeof *z);
	uint32_t first = 2;
	for (uint32_t flag; (flag = zadd_flag(call, first)); first++)
		flags |= flag;
	if (!check_zadd(call, flags, first, z) ||
	    !coll_patch_open(&patch, call, 0, VALUE_ZSET, first + 1, /* step= */ 2))
		return;
	enum outcome outcome = SKIPPED;
	for (uint32_t i = first + 2 * z->added; i < call->argc; i += 2, z->added++) {
		if (!coll_step(&call->progress->effort, COST_ITEM))
			return;
		double score;
		bool checked = decimal_parse_double(call->argv[i], &score);
		KV_ASSERT(checked);
		outcome = add_member(coll_patch_entry(patch, i + 1), flags, score);
		z->counted += outcome == ADDED || (outcome == UPDATED && (flags & ZADD_CH));
	}
	if (!(flags & ZADD_INCR))
		resp_reply_integer(call->out, z->counted);
	else if (outcome == NOT_A_NUMBER)
		coll_fail(call, "resulting score is not a number (NaN)");
	else if (outcome == SKIPPED)
		resp_reply_null(call->out, call->resp3);
	else
		resp_reply_double(call->out, call->resp3, patch->entries->item.score);
}

void coll_zadd(struct coll_call *call) { add(call, 0); }

void coll_zincrby(struct coll_call *call) { add(call, ZADD_INCR); }

void coll_zrem(struct coll_call *call) { coll_remove_members(call, VALUE_ZSET); }

void coll_zcard(struct coll_call *call) { coll_reply_count(call, VALUE_ZSET); }

static void reply_scores(struct coll_call *call, bool as_array)
{
	struct coll_patch *patch;
	if (!coll_patch_open(&patch, call, 0, VALUE_ZSET, /* first= */ 2, /* step= */ 1))
		return;
	if (as_array)
		resp_reply_array(call->out, call->argc - 2);
	for (uint32_t i = 2; i < call->argc; i++) {
		const struct coll_entry *entry = coll_patch_entry(patch, i);
		if (entry->present)
			resp_reply_double(call->out, call->resp3, entry->item.score);
		else
			resp_reply_null(call->out, call->resp3);
	}
}

void coll_zscore(struct coll_call *call) { reply_scores(call, /* as_array= */ false); }

void coll_zmscore(struct coll_call *call) { reply_scores(call, /* as_array= */ true); }

static void reply_rank(struct coll_call *call, bool reverse)
{
	struct coll_patch *patch;
	bool with_score = call->argc > 3;
	if (call->argc > 4)
		coll_fail_arity(call);
	else if (with_score && !coll_arg_is(call, 3, "withscore"))
		coll_fail(call, REASON_SYNTAX);
	if (call->failed || !coll_patch_open(&patch, call, 0, VALUE_ZSET, /* first= */ 2, /* step= */ 2))
		return;

	if (!patch->entries->present) {
		(with_score ? resp_reply_null_array : resp_reply_null)(call->out, call->resp3);
		return;
	}
	uint32_t at = coll_tree_rank(patch->view->trees, coll_place_of(ORDER_SCORE, &patch->entries->item));
	if (with_score)
		resp_reply_array(call->out, 2);
	resp_reply_integer(call->out, reverse ? patch->view->count - 1 - at : at);
	if (with_score)
		resp_reply_double(call->out, call->resp3, patch->entries->item.score);
}

void coll_zrank(struct coll_call *call) { reply_rank(call, /* reverse= */ false); }

void coll_zrevrank(struct coll_call *call) { reply_rank(call, /* reverse= */ true); }

static void pop_from(struct coll_call *call, const struct coll_mpop *m, enum coll_shape shape)
{
	struct coll_view *view;
	if (!coll_open(call, m->key, VALUE_ZSET, &view))
		return;
	struct coll_span span = coll_view_end(view, m->from_end, m->count);
	coll_reply_span(call, view, span, m->from_end, shape);
	coll_splice(call, m->key, span, NULL);
}

static void pop(struct coll_call *call, bool highest)
{
	struct coll_mpop m = {.from_end = highest, .count = 1};
	if (call->argc > 3)
		coll_fail(call, REASON_SYNTAX);
	else if (call->argc == 2)
		pop_from(call, &m, SHAPE_FLAT);
	else if (coll_at_least(call, 2, 0, COLL_NEGATIVE_ERROR, &m.count))
		pop_from(call, &m, coll_pairs(call));
}

void coll_zpopmin(struct coll_call *call) { pop(call, /* highest= */ false); }

void coll_zpopmax(struct coll_call *call) { pop(call, /* highest= */ true); }

void coll_zmpop(struct coll_call *call)
{
	struct coll_mpop m;
	if (!coll_mpop(call, "min", "max", &m))
		return;
	resp_reply_array(call->out, 2);
	resp_reply_bulk(call->out, call->argv[coll_key_position(call->command, m.key)]);
	pop_from(call, &m, SHAPE_NESTED);
}
