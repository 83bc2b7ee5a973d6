/* SPDX-License-Identifier: Apache-2.0 */
/*
 * GEOSEARCH, and its older forms GEORADIUS and GEORADIUSBYMEMBER. A search finds the positions of the ranges that cover its
 * area (geo.h), collects the members there that lie in it, sorts them by their distance, and replies with them or stores them.
 */
#include "base/decimal.h"
#include "collection/geo_call.h"

enum { CORNERS_MIN = 3, CORNERS_PER_COST = 16 };

enum origin { FROM_NOWHERE, FROM_MEMBER, FROM_POINT, FROM_POLYGON };
enum direction { UNSORTED, NEAREST_FIRST, FARTHEST_FIRST };

struct geo_query {
	bool is_general; /* GEOSEARCH, which has the area among its options */
	bool stores;
	struct coll_view *view;
	enum origin origin;
	struct geo_area area;
	double unit; /* metres */
	enum direction direction;
	int64_t count; /* 0: all */
	bool takes_any, stores_distances;
	bool with_distance, with_score, with_point;
};

struct geo_hit {
	struct coll_item item;
	double distance; /* in the query's unit */
};

struct geo_search {
	struct geo_query query;
	enum { SEARCH_PARSES, SEARCH_LOCATES, SEARCH_COLLECTS, SEARCH_SORTS, SEARCH_DELIVERS } stage;
	uint32_t span_count;
	struct coll_span spans[GEO_RANGES_MAX];
	uint32_t span, position; /* that it reads next */
	uint32_t delivered;
};

/* ---- Arguments. Each function reads from the argument *AT on, and steps over what it has read ---- */

static bool parse_point(struct coll_call *call, uint32_t *at, struct geo_query *q)
{
	q->origin = FROM_POINT;
	*at += 2;
	return geo_parse_point(call, *at - 2, &q->area.centre);
}

static bool parse_member(struct coll_call *call, uint32_t *at, struct geo_query *q)
{
	const struct slice member = call->argv[(*at)++];
	struct coll_item item;
	uint32_t position;
	q->origin = FROM_MEMBER;
	if (q->view->count == 0)
		return true;
	if (!coll_view_find(q->view, member, &position, &item))
		return coll_fail(call, "member %.*s does not exist", RESP_QUOTE(member));
	q->area.centre = geo_point_of(item.score);
	return coll_goes_on(call);
}

static bool parse_length(struct coll_call *call, uint32_t *at, const char *name, double *ret)
{
	return decimal_parse_double(call->argv[(*at)++], ret) || coll_fail(call, "need numeric %s", name);
}

static bool parse_circle(struct coll_call *call, uint32_t *at, struct geo_query *q)
{
	if (!parse_length(call, at, "radius", &q->area.radius))
		return false;
	if (q->area.radius < 0)
		return coll_fail(call, "radius cannot be negative");
	if (!geo_parse_unit(call, (*at)++, &q->unit))
		return false;
	q->area.shape = GEO_CIRCLE;
	q->area.radius *= q->unit;
	return true;
}

static bool parse_box(struct coll_call *call, uint32_t *at, struct geo_query *q)
{
	if (!parse_length(call, at, "width", &q->area.width) || !parse_length(call, at, "height", &q->area.height))
		return false;
	if (q->area.width < 0 || q->area.height < 0)
		return coll_fail(call, "height or width cannot be negative");
	if (!geo_parse_unit(call, (*at)++, &q->unit))
		return false;
	q->area.shape = GEO_BOX;
	q->area.width *= q->unit;
	q->area.height *= q->unit;
	return true;
}

static bool parse_polygon(struct coll_call *call, uint32_t *at, struct geo_query *q)
{
	int64_t count;
	if (!decimal_parse(call->argv[(*at)++], &count) || count < INT32_MIN || count > INT32_MAX)
		return coll_fail(call, "invalid number of vertices");
	if (count < CORNERS_MIN || count > (call->argc - *at) / 2)
		return coll_fail(call, "GEOSEARCH BYPOLYGON must have at least %d vertices", CORNERS_MIN);
	if (count > COLL_CORNERS_MAX)
		return coll_fail_as(call, FAILURE_TOO_LARGE, "a polygon may have at most %u vertices; simplify it",
				    COLL_CORNERS_MAX);

	struct geo_point *corners = coll_zeroed(call, (size_t)count * sizeof *corners);
	for (int64_t i = 0; i < count; i++, *at += 2) {
		if (!geo_parse_point(call, *at, &corners[i]))
			return false;
	}
	q->origin = FROM_POLYGON;
	q->area = (struct geo_area){GEO_POLYGON, .corners = corners, .corner_count = (uint32_t)count};
	q->area.centre = geo_centre_of(&q->area);
	return true;
}

static bool parse_count(struct coll_call *call, uint32_t *at, struct geo_query *q)
{
	return coll_integer(call, (*at)++, &q->count) && (q->count > 0 || coll_fail(call, "COUNT must be > 0"));
}

/** An option of GEOSEARCH about its area. It may be repeated, but excludes those of another kind. */
static bool parse_area_option(struct coll_call *call, uint32_t *at, struct geo_query *q)
{
	enum origin origin = q->origin;
	enum geo_shape shape = q->area.shape;
	if ((!origin || origin == FROM_MEMBER) && coll_take_option(call, at, "frommember", 1))
		return parse_member(call, at, q);
	if ((!origin || origin == FROM_POINT) && coll_take_option(call, at, "fromlonlat", 2))
		return parse_point(call, at, q);
	if ((!shape || shape == GEO_CIRCLE) && coll_take_option(call, at, "byradius", 2))
		return parse_circle(call, at, q);
	if ((!shape || shape == GEO_BOX) && coll_take_option(call, at, "bybox", 3))
		return parse_box(call, at, q);
	if ((shape == GEO_POLYGON || (!shape && !origin)) && coll_take_option(call, at, "bypolygon", 2))
		return parse_polygon(call, at, q);
	return coll_fail(call, REASON_SYNTAX);
}

/** In the older forms a key follows, which the caller has made the first argument. */
static bool take_store_option(const struct coll_call *call, uint32_t *at, struct geo_query *q)
{
	uint32_t keys = q->is_general ? 0 : 1;
	bool stores_distances = coll_take_option(call, at, "storedist", keys);
	if (!stores_distances && (q->is_general || !coll_take_option(call, at, "store", keys)))
		return false;
	q->stores_distances = stores_distances;
	*at += keys;
	return true;
}

static bool parse_option(struct coll_call *call, uint32_t *at, struct geo_query *q)
{
	if (coll_take_option(call, at, "withdist", 0))
		q->with_distance = true;
	else if (coll_take_option(call, at, "withhash", 0))
		q->with_score = true;
	else if (coll_take_option(call, at, "withcoord", 0))
		q->with_point = true;
	else if (coll_take_option(call, at, "any", 0))
		q->takes_any = true;
	else if (coll_take_option(call, at, "asc", 0))
		q->direction = NEAREST_FIRST;
	else if (coll_take_option(call, at, "desc", 0))
		q->direction = FARTHEST_FIRST;
	else if (coll_take_option(call, at, "count", 1))
		return parse_count(call, at, q);
	else if (!q->stores || !take_store_option(call, at, q))
		return q->is_general ? parse_area_option(call, at, q) : coll_fail(call, REASON_SYNTAX);
	return true;
}

static bool check_query(struct coll_call *call, const struct geo_query *q)
{
	const char *name = q->stores ? "GEOSEARCHSTORE" : "GEOSEARCH";
	if (q->stores && (q->with_distance || q->with_score || q->with_point))
		return coll_fail(call, "%s is not compatible with WITHDIST, WITHHASH and WITHCOORD options",
				 q->is_general ? name : "STORE option in GEORADIUS");
	if (q->origin == FROM_NOWHERE)
		return coll_fail(call, "exactly one of FROMMEMBER or FROMLONLAT can be specified for %s", name);
	if (q->is_general && q->area.shape == GEO_NO_SHAPE)
		return coll_fail(call, "exactly one of BYRADIUS, BYBOX and BYPOLYGON can be specified for %s",
				 name);
	return !q->takes_any || q->count > 0 || coll_fail(call, "the ANY argument requires COUNT argument");
}

/** In the older forms the centre, which is of the kind FIXED, and the radius precede the options. */
static bool parse(struct coll_call *call, enum origin fixed, struct geo_query *q)
{
	*q = (struct geo_query){
		.is_general = fixed == FROM_NOWHERE, .stores = call->command->flags & COLL_STORES, .unit = 1};
	uint32_t source = q->stores ? 1 : 0, at = 2 + source;
	if (!coll_open(call, source, VALUE_ZSET, &q->view))
		return false;

	if (fixed == FROM_MEMBER && q->view->count == 0) { /* Valkey then ignores the radius */
		q->origin = FROM_MEMBER;
		at += 3;
	} else if (!q->is_general) {
		if (!(fixed == FROM_POINT ? parse_point : parse_member)(call, &at, q) ||
		    !parse_circle(call, &at, q))
			return false;
	}

	/* Options may be repeated, and each FROMMEMBER searches the set without a pause. */
	for (uint32_t count = 0; at < call->argc; count++) {
		if (count == COLL_GEO_OPTIONS_MAX)
			return coll_fail_as(call, FAILURE_TOO_LARGE,
					    "a search may have at most %u options; give each once",
					    COLL_GEO_OPTIONS_MAX);
		if (!parse_option(call, &at, q))
			return false;
	}
	if (q->count > 0 && !q->takes_any && q->direction == UNSORTED)
		q->direction = NEAREST_FIRST;
	return check_query(call, q);
}

/* ---- The search ---- */

static uint32_t count_below(struct coll_view *view, uint64_t score)
{
	return coll_tree_rank(view->trees, coll_place_of(ORDER_SCORE, &(struct coll_item){.score = (double)score}));
}

/** One run asks for the pages of all ranges. */
static bool locate(struct coll_call *call, struct geo_search *s)
{
	struct coll_view *view = s->query.view;
	struct geo_range ranges[GEO_RANGES_MAX];
	s->span_count = view->count > 0 ? geo_cover(&s->query.area, ranges) : 0;
	for (uint32_t i = 0; i < s->span_count; i++) {
		uint32_t from = count_below(view, ranges[i].from), to = count_below(view, ranges[i].to);
		s->spans[i] = (struct coll_span){from, MAX(from, to)};
	}
	return coll_goes_on(call);
}

static void test_member(struct coll_call *call, const struct geo_query *q, const struct coll_item *item)
{
	struct coll_progress *p = call->progress;
	const struct geo_point point = geo_point_of(item->score);
	p->effort.spent += COST_ITEM + q->area.corner_count / CORNERS_PER_COST;
	if (!geo_area_has(&q->area, point))
		return;

	struct geo_hit *hit = coll_collect(call, q->view->trees, item, sizeof *hit);
	hit->distance = geo_distance(q->area.centre, point) / q->unit;
	uint64_t rank = coll_place_of(ORDER_SCORE, &(struct coll_item){.score = hit->distance}).prefix;
	p->tuples.tuples[p->tuples.count - 1].prefix = q->direction == FARTHEST_FIRST ? ~rank : rank;
}

static bool collect(struct coll_call *call, struct geo_search *s)
{
	const struct geo_query *q = &s->query;
	for (; s->span < s->span_count; s->span++, s->position = 0) {
		for (struct coll_item item; s->position < coll_span_count(s->spans[s->span]); s->position++) {
			if (q->takes_any && call->progress->tuples.count == q->count)
				return true;

			/* A search that may stop early reads only as far ahead as it has come. */
			struct coll_span span = s->spans[s->span];
			if (q->takes_any)
				span.to = span.from + MIN(coll_span_count(span), 2 * s->position + 1);
			if (!coll_may_hold(call) ||
			    !coll_tree_read(q->view->trees, span, /* reverse= */ false, s->position, &item))
				return false;
			test_member(call, q, &item);
		}
	}
	return true;
}

static bool sort(struct coll_call *call, const struct geo_query *q)
{
	struct coll_sort *hits = &call->progress->tuples;
	if (q->direction != UNSORTED && !coll_sort_run(hits, ORDER_NONE, &call->progress->effort))
		return false;
	coll_sort_keep(hits, q->count > 0 ? (uint32_t)MIN(q->count, (int64_t)hits->count) : hits->count);
	return true;
}

static struct geo_hit *hit_at(const struct coll_call *call, uint32_t index)
{
	return container_of(call->progress->tuples.tuples[index].item, struct geo_hit, item);
}

static void store(struct coll_call *call, struct geo_search *s)
{
	struct coll_progress *p = call->progress;
	for (; s->delivered < p->tuples.count; s->delivered++) {
		struct geo_hit *hit = hit_at(call, s->delivered);
		if (!coll_step(&p->effort, COST_ITEM))
			return;
		if (s->query.stores_distances)
			hit->item.score = hit->distance;
		p->tuples_size += coll_item_size(VALUE_ZSET, &hit->item);
	}
	if (coll_may_store(call))
		coll_store_tuples(call, VALUE_ZSET);
}

static void reply(struct coll_call *call, struct geo_search *s)
{
	const struct geo_query *q = &s->query;
	uint32_t count = call->progress->tuples.count;
	int details = q->with_distance + q->with_score + q->with_point;
	if (call->progress->replied == 0)
		resp_reply_array(call->out, count);

	for (; s->delivered < count && coll_replies_on(call, details > 0 ? COST_PAGE : COST_ITEM); s->delivered++) {
		const struct geo_hit *hit = hit_at(call, s->delivered);
		if (details > 0)
			resp_reply_array(call->out, 1 + (size_t)details);
		resp_reply_bulk(call->out, hit->item.member);
		if (q->with_distance)
			geo_reply_distance(call, hit->distance);
		if (q->with_score) /* only the pages of a damaged set have a score outside the ranges */
			resp_reply_integer(call->out, (int64_t)MIN(MAX(hit->item.score, 0.0), 0x1p62));
		if (q->with_point)
			geo_reply_point(call, geo_point_of(hit->item.score));
	}
}

static void search(struct coll_call *call, enum origin fixed)
{
	struct geo_search *s = coll_state(call, sizeof *s);
	if (s->stage == SEARCH_PARSES && parse(call, fixed, &s->query))
		s->stage = SEARCH_LOCATES;
	if (s->stage == SEARCH_LOCATES && locate(call, s))
		s->stage = SEARCH_COLLECTS;
	if (s->stage == SEARCH_COLLECTS && collect(call, s))
		s->stage = SEARCH_SORTS;
	if (s->stage == SEARCH_SORTS && sort(call, &s->query))
		s->stage = SEARCH_DELIVERS;
	if (s->stage == SEARCH_DELIVERS)
		(s->query.stores ? store : reply)(call, s);
}

void coll_geosearch(struct coll_call *call) { search(call, FROM_NOWHERE); }

void coll_geosearchstore(struct coll_call *call) { search(call, FROM_NOWHERE); }

void coll_georadius_ro(struct coll_call *call) { search(call, FROM_POINT); }

void coll_georadiusinto(struct coll_call *call) { search(call, FROM_POINT); }

void coll_georadiusbymember_ro(struct coll_call *call) { search(call, FROM_MEMBER); }

void coll_georadiusbymemberinto(struct coll_call *call) { search(call, FROM_MEMBER); }
