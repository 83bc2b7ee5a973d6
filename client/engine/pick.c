/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/pick.h"

#include "client/engine/engine.h"
#include "proto/keyhash.h"

static bool was_tried(const struct request *r, const struct link *link)
{
	return r->tried[link->number / 64] & UINT64_C(1) << link->number % 64;
}

/* A link that is passed by gets a probe in place of the request. */
static bool is_candidate(const struct request *r, struct link *link, usec_t now_us, enum link_health worst)
{
	if (!link || link->draining || was_tried(r, link))
		return false;
	if (link_health(link, now_us) <= worst)
		return true;
	link_probe(link, now_us);
	return false;
}

/** Strong writes that build on what is there meet their rivals at the row's first, wherever that is. */
static bool wants_coordinator(const struct request *r)
{
	const struct msg_request *m = &r->msg.request;
	uint16_t opcode = r->msg.opcode;
	return opcode_has(opcode, KEY_UPDATE) || opcode == OP_TXN ||
	       (opcode_is_client(opcode) && opcode != OP_MAP && opcode != OP_GET &&
		(m->has_expected || m->has_expected_hash || m->if_present));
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
	for (uint32_t i = 0; i < count; i++) {
		if (is_candidate(r, route->links[row[i]], now_us, worst))
			return route->links[row[i]];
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

/* Those that are connected first, beginning at another one each time. */
static struct link *pick_of_all(const struct request *r, usec_t now_us, enum link_health worst)
{
	struct engine *e = r->engine;
	struct link *first_open = NULL, *first_other = NULL, *next_open = NULL, *next_other = NULL;
	uint32_t start = e->links.count ? e->turn_start++ % e->links.count : 0;
	for (uint32_t i = 0; i < e->links.count; i++) {
		struct link *link = e->links.all[i];
		if (link->aside || !is_candidate(r, link, now_us, worst))
			continue;
		struct link **first = link_is_open(link) ? &first_open : &first_other;
		struct link **next = link_is_open(link) ? &next_open : &next_other;
		if (!*first)
			*first = link;
		if (!*next && i >= start)
			*next = link;
	}
	if (first_open)
		return next_open ? next_open : first_open;
	return next_other ? next_other : first_other;
}

struct link *pick_hedge(const struct request *r)
{
	KV_ASSERT(r->target == TARGET_KEY);
	usec_t now_us = clock_mono_us();
	if (r->engine->config.route == ROUTE_TO_ENDPOINT || !r->engine->route.map)
		return pick_of_endpoints(r, now_us, LINK_HEALTHY);
	return pick_of_row(r, now_us, LINK_HEALTHY);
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
		if (!link && r->target != TARGET_ROW)
			link = pick_of_all(r, now_us, worst);
		if (link)
			return link;
	}
	return NULL;
}
