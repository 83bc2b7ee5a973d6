/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/peers/catch_up.h"

#include "replication/core/core.h"
#include "replication/peers/detector.h"

#define TRICKLE_HINTS_MAX 256u
#define TRICKLE_US        (5 * USEC_PER_SEC) /* several passes of hinted handoff */

static bool share_region(const struct node_core *core, node_id a, node_id b)
{
	const struct map_desc *map = &core->map->desc;
	KV_ASSERT(MAX(a, b) < map->node_count);
	return slice_equal(map->nodes[a].region, map->nodes[b].region);
}

/** This goes by the time of the question, since old answers arrive when a link heals or this process resumes. */
static bool was_apart_from(const struct node_core *core, node_id node)
{
	for (node_id i = 0; i < core->map->desc.node_count; i++) {
		usec_t asked_us = core->detector->peers[i].catch_up.asked_us;
		if (asked_us != 0 && core->now.mono_us < asked_us + PING_DOWN_US && share_region(core, i, node))
			return false;
	}
	return true;
}

static void mark_region_of(struct node_core *core, node_id node)
{
	for (node_id i = 0; i < core->map->desc.node_count; i++) {
		if (!share_region(core, i, node))
			continue;

		struct catch_up *c = &core->detector->peers[i].catch_up;
		c->marked_us = MAX(core->now.mono_us, (usec_t)1);
		c->hints_least = UINT64_MAX;
	}
}

/** The hints that FROM has for the nodes of this region. Nobody waits for a node that cannot take them. */
static uint64_t hints_for_region(const struct node_core *core, node_id from)
{
	const struct backlog_table *table = &core->detector->reported;
	uint64_t count = 0;
	for (const struct backlog_report *r = table->reports; r < table->reports + table->count; r++) {
		if (r->from != from || r->target >= core->map->desc.node_count)
			continue;

		node_id target = (node_id)r->target;
		bool takes_hints = detector_is_reachable(core, target) && !detector_disk_is_low(core, target);
		if (takes_hints && share_region(core, target, core->self))
			count += r->pending;
	}
	return count;
}

/** Notes the progress of the marked peer FROM, and returns whether it has more to deliver. */
static bool track_backlog(struct node_core *core, node_id from, bool is_ahead)
{
	struct catch_up *c = &core->detector->peers[from].catch_up;
	KV_ASSERT(c->marked_us != 0);

	/* After a long outage, it owes whole partitions in place of hints. */
	uint64_t hints = hints_for_region(core, from);
	if (hints == 0)
		return is_ahead;

	if (hints < c->hints_least) {
		c->hints_least = hints;
		c->progress_us = core->now.mono_us;
	}
	return hints > TRICKLE_HINTS_MAX || core->now.mono_us < c->progress_us + TRICKLE_US;
}

void catch_up_hear(struct node_core *core, node_id from, usec_t sent_us, bool is_ahead)
{
	KV_ASSERT(core->map);
	if (MAX(from, core->self) >= core->map->desc.node_count || share_region(core, from, core->self))
		return;

	if (was_apart_from(core, from))
		mark_region_of(core, from);

	struct peer *p = &core->detector->peers[from];
	p->catch_up.asked_us = MAX(sent_us, (usec_t)1);
	p->catch_up.has_backlog = p->catch_up.marked_us != 0 && track_backlog(core, from, is_ahead);

	/* Its reports of hints count only while it is up. */
	bool is_current = p->state == PEER_UP && sent_us >= MAX(p->catch_up.marked_us, p->up_since_us);
	if (is_current && !p->catch_up.has_backlog)
		p->catch_up.marked_us = 0;
}

bool catch_up_awaits(const struct node_core *core, node_id node)
{
	KV_ASSERT(node < NODES_MAX);
	return core->detector->peers[node].catch_up.has_backlog && detector_is_reachable(core, node);
}
