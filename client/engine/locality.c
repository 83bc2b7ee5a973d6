/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/locality.h"

#include "client/engine/engine.h"
#include "proto/region.h"
#include "proto/request_facts.h"

void locality_init(struct locality *l, const struct kv_config *config)
{
	*l = (struct locality){.region = region_id(slice_str(config->region))};
}

void locality_note_opened(struct locality *l, const struct link *link)
{
	if (l->region != 0 || !uuid_is_zero(&l->first_node) || uuid_is_zero(&link->cluster))
		return;

	l->first_node = link->node;
	l->region = link->region;
}

void locality_note_map(struct locality *l, const struct map_desc *map, const struct link *source)
{
	if (l->region != 0 || map->region_count == 0)
		return;

	for (uint32_t i = 0; i < map->node_count; i++) {
		if (uuid_equal(&map->nodes[i].uuid, &l->first_node))
			l->region = region_id(map->nodes[i].region);
	}

	/* The first node has left before the cluster got regions. */
	if (l->region == 0)
		l->region = source->region;
}

static bool has_regions_to_choose(const struct request *r)
{
	const struct map_desc *map = r->engine->route.map;
	if (!map || map->region_count == 0 || r->target == TARGET_NODE || r->target == TARGET_ADDRESS)
		return false;

	return opcode_has(r->msg.opcode, IS_OPERATION);
}

bool locality_binds(const struct request *r) { return has_regions_to_choose(r) && request_is_local(&r->msg); }

bool locality_may_bind(const struct request *r)
{
	if (!has_regions_to_choose(r))
		return false;

	bool leaves_replies_open = r->msg.request.replies == REPLIES_DEFAULT && request_takes_replies(&r->msg);
	return leaves_replies_open || request_is_local(&r->msg);
}

static bool has_usable_link(const struct engine *e)
{
	uint32_t count = e->config.route == ROUTE_TO_ENDPOINT ? e->links.endpoint_count : e->links.count;
	usec_t now_us = clock_mono_us();
	for (uint32_t i = 0; i < count; i++) {
		const struct link *link = e->links.all[i];
		if (link->region == e->locality.region && !link->aside && link_health(link, now_us) < LINK_FAILING)
			return true;
	}
	return false;
}

bool locality_bars(const struct request *r, const struct link *link)
{
	return locality_is_remote(&r->engine->locality, link) && locality_binds(r) && has_usable_link(r->engine);
}

static void put_before(struct kv_error *error, const char *text)
{
	const struct kv_error plain = *error;
	snprintf(error->message, sizeof error->message, "%.100s: %.135s", text, plain.message);
}

void locality_explain(struct request *r)
{
	const struct engine *e = r->engine;
	const struct map_desc *map = e->route.map;
	enum kv_status status = r->error.status;
	if (!map || map->region_count == 0 || status_class(status) == STATUS_DONE)
		return;

	/* A node gets only the hash of the name. Its bucket may have made a read local. */
	struct slice name = map_region_name(map, e->locality.region);
	char text[NAME_SIZE_MAX + 32];
	bool is_unknown = e->config.region[0] && name.size == 0;
	if (is_unknown && status == KV_INVALID && r->reply && opcode_has(r->msg.opcode, IS_OPERATION)) {
		snprintf(text, sizeof text, "region \"%s\"", e->config.region);
		put_before(&r->error, text);
		return;
	}

	/* A node that lacks the majority names the region itself, but a silent one cannot. */
	bool is_unreached = status == KV_UNAVAILABLE || status == KV_DEADLINE;
	if (name.size == 0 || !is_unreached || !locality_binds(r))
		return;

	snprintf(text, sizeof text, "region %.*s", (int)name.size, (const char *)name.data);
	if (!strstr(r->error.message, text))
		put_before(&r->error, text);
}
