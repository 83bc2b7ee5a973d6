/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/pick.h"

#include "client/engine/engine.h"
#include "client/engine/roll_call.h"
#include "proto/keyhash.h"
#include "proto/region.h"

static bool was_tried(const struct request *r, const struct link *link)
{
	return r->tried[link->number / 64] & UINT64_C(1) << link->number % 64;
}

/** True if the node has been silent since R was refused for lack of a quorum, and may be one of those that were missing. */
static bool may_be_cut_off(const struct request *r, const struct link *link)
{
	if (link_heard_us(link) >= r->no_quorum_us)
		return false;

	if (locality_may_bind(r))
		return true;

	/* Only distant nodes are suspect, and a new connection would prove itself. */
	return !r->maybe_applied && link_is_open(link) && link_distance_us(link) > 0;
}

static bool is_eligible(const struct request *r, const struct link *link)
{
	return link && !link->draining && !was_tried(r, link) && !may_be_cut_off(r, link) &&
	       !locality_bars(r, link);
}

/** Strong writes that build on what is there meet their rivals at the first replica that suits, whatever its zone. */
static bool wants_coordinator(const struct request *r)
{
	const struct msg_request *m = &r->msg.request;
	uint16_t opcode = r->msg.opcode;
	if (request_is_get(r))
		return false;

	return r->seat.chain || opcode_has(opcode, KEY_UPDATE) || opcode == OP_TXN || opcode == OP_OUTCOME ||
	       (opcode_is_client(opcode) && opcode != OP_MAP &&
		(m->has_expected || m->has_expected_hash || m->if_present));
}

static enum link_health health_of(const struct request *r, const struct link *link, usec_t now_us)
{
	if (roll_call_missed(r, link) || link_has_stranger(link))
		return LINK_FAILING;

	/* Rivals must agree on their coordinator, so they leave it only if all can see that it is slow. */
	enum link_health health = link_health(link, now_us);
	return health == LINK_SLOW && wants_coordinator(r) ? LINK_HEALTHY : health;
}

/* A link that is passed by gets a probe in place of the request. */
static bool is_candidate(const struct request *r, struct link *link, usec_t now_us, enum link_health worst)
{
	if (!is_eligible(r, link))
		return false;
	if (health_of(r, link, now_us) <= worst)
		return true;
	link_probe(link, now_us);
	return false;
}

static struct slice zone_of(const struct link *link)
{
	const struct map_desc *map = link->set->map;
	return map && link->expected != NODE_NONE ? map->nodes[link->expected].zone : slice_of(NULL, 0);
}

static usec_t region_distance_us(const struct link_set *set, uint32_t region)
{
	if (region == region_id(slice_str(set->config->region)))
		return 0;

	usec_t us = DISTANCE_UNKNOWN;
	for (uint32_t i = 0; i < set->count; i++) {
		if (set->all[i]->region == region)
			us = MIN(us, link_distance_us(set->all[i]));
	}
	return us;
}

/** A node that has never responded is taken to be as far away as the others of its region, or else of its zone. */
static usec_t distance_us(const struct link *link)
{
	const struct link_set *set = link->set;
	struct slice zone = zone_of(link);
	usec_t us = link_distance_us(link);
	if (us == DISTANCE_UNKNOWN && link->region != 0)
		return region_distance_us(set, link->region);
	if (us != DISTANCE_UNKNOWN || zone.size == 0)
		return us;
	if (slice_equal(zone, slice_str(set->config->zone)))
		return 0;
	for (uint32_t i = 0; i < set->count; i++) {
		if (slice_equal(zone_of(set->all[i]), zone))
			us = MIN(us, link_distance_us(set->all[i]));
	}
	return us;
}

/**
 * The distance up to which one of LINKS counts as nearest; any, in one data centre. A near node that is only late still beats another
 * region. Links whose distance could change the choice are measured meanwhile.
 */
static usec_t radius_us(const struct request *r, struct link *const *links, uint32_t count, usec_t now_us,
			enum link_health worst)
{
	usec_t nearest_us = DISTANCE_UNKNOWN;
	for (uint32_t i = 0; i < count && r->engine->links.spread; i++) {
		struct link *link = links[i];
		if (!is_eligible(r, link) || link->aside || health_of(r, link, now_us) > MAX(worst, LINK_LATE))
			continue;
		usec_t us = distance_us(link);
		if (us == DISTANCE_UNKNOWN ? nearest_us > 0 : link_is_open(link))
			link_measure(link, now_us);
		nearest_us = MIN(nearest_us, us);
	}
	return nearest_us == DISTANCE_UNKNOWN ? DISTANCE_UNKNOWN : nearest_us + FAR_US;
}

static bool is_within(const struct link *link, usec_t radius_us)
{
	return radius_us == DISTANCE_UNKNOWN || distance_us(link) <= radius_us;
}

/** Puts replicas of other regions last until they are connected, and connects to the near ones meanwhile. */
static void prefer_reached(struct engine *e, node_id *row, uint32_t count, usec_t now_us)
{
	uint32_t reached = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct link *link = e->route.links[row[i]];
		if (!link || !locality_is_remote(&e->locality, link) || link_is_open(link))
			reached |= 1u << i;
		else if (reached == 0 && (!e->links.spread || distance_us(link) == 0))
			link_reach(link, now_us);
	}
	route_prefer(row, count, reached);
}

static struct link *pick_of_row(const struct request *r, usec_t now_us, enum link_health worst)
{
	const struct route *route = &r->engine->route;
	if (!route->map)
		return NULL;
	uint16_t partition =
		r->target == TARGET_ROW ? r->partition : hash_partition(r->key_hash, route->map->partitions);
	node_id row[ROW_MAX];
	uint32_t count = route_row(route->map, partition, row);
	if (!wants_coordinator(r))
		route_prefer_zone(route->map, r->engine->config.zone, row, count);

	/* A firewall may hide other regions, however near, so no request waits for a connection to one. */
	uint32_t region = r->engine->locality.region;
	if (region != 0 && wants_coordinator(r))
		prefer_reached(r->engine, row, count, now_us);
	else if (region != 0)
		route_prefer_region(route->map, region, row, count);

	struct link *links[ROW_MAX] = {0};
	for (uint32_t i = 0; i < count; i++)
		links[i] = route->links[row[i]];
	usec_t near_us = radius_us(r, links, count, now_us, worst);
	for (uint32_t i = 0; i < count; i++) {
		if (!is_candidate(r, links[i], now_us, worst) || !is_within(links[i], near_us))
			continue;
		if (link_is_open(links[i]))
			link_measure(links[i],
				     now_us); /* the nodes may not know that they are far from this client */
		return links[i];
	}
	return NULL;
}

static struct link *pick_of_endpoints(const struct request *r, usec_t now_us, enum link_health worst)
{
	struct engine *e = r->engine;
	uint32_t count = e->config.endpoint_count, start = e->turn_start++ % count;
	for (uint32_t i = 0; i < count; i++) {
		struct link *link = link_to_address(&e->links, e->config.endpoints[(start + i) % count]);
		if (is_candidate(r, link, now_us, worst))
			return link;
	}
	return NULL;
}

/** From best to worst. */
enum rank { RANK_OPEN, RANK_CLOSED, RANK_REMOTE_OPEN, RANK_REMOTE_CLOSED, RANK_NONE };

static enum rank rank_of(const struct engine *e, const struct link *link)
{
	if (locality_is_remote(&e->locality, link))
		return link_is_open(link) ? RANK_REMOTE_OPEN : RANK_REMOTE_CLOSED;

	return link_is_open(link) ? RANK_OPEN : RANK_CLOSED;
}

/* One of the best rank, beginning at another one each time. */
static struct link *pick_of_all(const struct request *r, usec_t now_us, enum link_health worst)
{
	struct engine *e = r->engine;
	uint32_t start = e->links.count ? e->turn_start++ % e->links.count : 0;
	usec_t near_us = radius_us(r, e->links.all, e->links.count, now_us, worst);

	struct link *best = NULL;
	enum rank best_rank = RANK_NONE;
	for (uint32_t i = 0; i < e->links.count; i++) {
		struct link *link = e->links.all[(start + i) % e->links.count];
		if (link->aside || !is_candidate(r, link, now_us, worst) || !is_within(link, near_us))
			continue;

		if (rank_of(e, link) < best_rank) {
			best = link;
			best_rank = rank_of(e, link);
		}
	}
	return best;
}

struct link *pick_hedge(const struct request *r)
{
	KV_ASSERT(r->target == TARGET_KEY);
	usec_t now_us = clock_mono_us();
	if (r->engine->config.route == ROUTE_TO_ENDPOINT || !r->engine->route.map)
		return pick_of_endpoints(r, now_us, LINK_HEALTHY);
	return pick_of_row(r, now_us, LINK_HEALTHY);
}

/** A node answers a raw scan from its own disk. It passes other requests on. */
static bool any_node_serves(const struct request *r) { return r->target != TARGET_ROW || !r->msg.request.raw; }

struct link *pick_other(const struct request *r)
{
	struct request retry = *r;
	request_mark_tried(&retry, r->at);
	retry.prefer = NULL;

	struct link *other = pick_link(&retry);
	return other && health_of(r, other, clock_mono_us()) <= LINK_SLOW ? other : NULL;
}

struct link *pick_link(struct request *r)
{
	struct engine *e = r->engine;
	usec_t now_us = clock_mono_us();
	struct link *prefer = TAKE_PTR(r->prefer);
	if (is_candidate(r, prefer, now_us, LINK_FAILING))
		return prefer;
	if (r->target == TARGET_ADDRESS || r->target == TARGET_NODE) {
		struct link *link =
			r->target == TARGET_NODE ? e->route.links[r->node] : link_to_address(&e->links, r->address);
		return is_candidate(r, link, now_us, LINK_FAILING) ? link : NULL;
	}
	for (enum link_health worst = LINK_HEALTHY; worst <= LINK_FAILING; worst++) {
		struct link *link = NULL;
		if ((r->target == TARGET_KEY || request_is_poll(r)) && e->config.route == ROUTE_TO_ENDPOINT)
			link = pick_of_endpoints(r, now_us, worst);
		if (!link && r->target != TARGET_ANY)
			link = pick_of_row(r, now_us, worst);
		if (!link && any_node_serves(r))
			link = pick_of_all(r, now_us, worst);
		if (link)
			return link;
	}
	return NULL;
}
