/* SPDX-License-Identifier: Apache-2.0 */
/* The geospatial commands on named members of a sorted set (geo.h). cmd_geo_search.c has the searches. */
#include "collection/geo_call.h"
#include "collection/patch.h"

enum { WORDS_PER_PLACE = 3 }; /* longitude, latitude, member */

struct geoadd {
	uint32_t first; /* the argument with the first longitude */
	bool only_new, only_old, counts_changes;
	uint32_t checked, added; /* places */
	int64_t counted;
};

static bool parse_geoadd(struct coll_call *call, struct geoadd *g)
{
	for (g->first = 2;; g->first++) {
		if (coll_arg_is(call, g->first, "nx"))
			g->only_new = true;
		else if (coll_arg_is(call, g->first, "xx"))
			g->only_old = true;
		else if (coll_arg_is(call, g->first, "ch"))
			g->counts_changes = true;
		else
			break;
	}
	uint32_t rest = call->argc - g->first;
	if (rest == 0 || rest % WORDS_PER_PLACE != 0 || (g->only_new && g->only_old))
		return coll_fail(call, REASON_SYNTAX);

	for (struct geo_point point; g->checked < rest / WORDS_PER_PLACE; g->checked++) {
		if (!coll_step(&call->progress->effort, COST_ITEM) ||
		    !geo_parse_point(call, g->first + g->checked * WORDS_PER_PLACE, &point))
			return false;
	}
	return true;
}

/** True if the reply counts it. */
static bool add_place(const struct geoadd *g, struct coll_entry *entry, double score)
{
	if (entry->present ? g->only_new : g->only_old)
		return false;
	if (entry->present && !__builtin_islessgreater(entry->item.score, score))
		return false;
	return coll_entry_set(entry, slice_of(NULL, 0), score) || g->counts_changes;
}

void coll_geoadd(struct coll_call *call)
{
	struct geoadd *g = coll_state(call, sizeof *g);
	struct coll_patch *patch;
	if (!parse_geoadd(call, g) || !coll_patch_open(&patch, call, 0, VALUE_ZSET, g->first + 2, WORDS_PER_PLACE))
		return;

	for (struct geo_point point; g->added < g->checked; g->added++) {
		uint32_t at = g->first + g->added * WORDS_PER_PLACE;
		if (!coll_step(&call->progress->effort, COST_ITEM) || !geo_parse_point(call, at, &point))
			return;
		g->counted += add_place(g, coll_patch_entry(patch, at + 2), (double)geo_score_of(point));
	}
	resp_reply_integer(call->out, g->counted);
}

static void reply_geohash(struct coll_call *call, struct geo_point point)
{
	char text[GEO_TEXT_SIZE];
	geo_format(point, text);
	resp_reply_text(call->out, text);
}

static void reply_members(struct coll_call *call, void (*reply_point)(struct coll_call *, struct geo_point),
			  void (*reply_absent)(struct buf *, bool))
{
	struct coll_view *view;
	struct coll_patch *patch;
	if (call->argc == 2) {
		if (coll_open(call, 0, VALUE_ZSET, &view))
			resp_reply_array(call->out, 0);
		return;
	}
	if (!coll_patch_open(&patch, call, 0, VALUE_ZSET, /* first= */ 2, /* step= */ 1))
		return;

	uint32_t *done = coll_state(call, sizeof *done);
	if (call->progress->replied == 0)
		resp_reply_array(call->out, call->argc - 2);
	for (; 2 + *done < call->argc && coll_replies_on(call, COST_PAGE); ++*done) {
		const struct coll_entry *entry = coll_patch_entry(patch, 2 + *done);
		if (entry->present)
			reply_point(call, geo_point_of(entry->item.score));
		else
			reply_absent(call->out, call->resp3);
	}
}

void coll_geopos(struct coll_call *call) { reply_members(call, geo_reply_point, resp_reply_null_array); }

void coll_geohash(struct coll_call *call) { reply_members(call, reply_geohash, resp_reply_null); }

void coll_geodist(struct coll_call *call)
{
	struct coll_view *view;
	double unit = 1;
	if (call->argc > 5)
		coll_fail(call, REASON_SYNTAX);
	if (call->failed || (call->argc == 5 && !geo_parse_unit(call, 4, &unit)) ||
	    !coll_open(call, 0, VALUE_ZSET, &view))
		return;

	struct coll_item a, b;
	uint32_t position;
	bool has_a = coll_view_find(view, call->argv[2], &position, &a);
	bool has_b = coll_view_find(view, call->argv[3], &position, &b);
	if (has_a && has_b)
		geo_reply_distance(call, geo_distance(geo_point_of(a.score), geo_point_of(b.score)) / unit);
	else
		resp_reply_null(call->out, call->resp3);
}
