/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/peers/rejoin.h"

#include "proto/region.h"
#include "replication/core/core.h"
#include "replication/peers/detector.h"

_Static_assert(SHARDS_MAX <= 64, "a bit for each core");

void rejoin_asked(struct peer *p, const struct msg *m)
{
	const struct msg_heartbeat *h = &m->heartbeat;
	if (h->core != m->shard || h->core >= SHARDS_MAX || h->incarnation != p->incarnation)
		return;
	uint64_t bit = UINT64_C(1) << h->core;
	p->starting_cores = h->starting ? p->starting_cores | bit : p->starting_cores & ~bit;
	p->building_cores = h->building ? p->building_cores | bit : p->building_cores & ~bit;
	if (!p->welcome.answers)
		return;
	uint32_t i = 0;
	while (i < PING_UP_COUNT && p->welcome.asked[i] & bit)
		i++;
	p->welcome.asked[i] |= bit;
}

/** True if those cores of P that send their heartbeats to this one have it up. */
static bool counts_us(const struct node_core *core, const struct peer *p)
{
	for (uint32_t i = core->config.shard; i < MIN(p->shards, SHARDS_MAX); i += core->config.shard_count) {
		if (!(p->welcome.asked[PING_UP_COUNT] >> i & 1))
			return false;
	}
	return p->welcome.answers && p->state != PEER_DOWN;
}

/** What keeps the core from being welcomed. */
struct lack {
	node_id node; /* NODE_NONE: nothing does */
	bool majority;
};

static bool is_member(const struct map_node *node)
{
	return node->state != NODE_REMOVED && node->state != NODE_STAGED;
}

/** Local requests need only the members of a region that has replicas. */
static bool is_in_own_region(const struct node_core *core, node_id node)
{
	const struct map_desc *map = &core->map->desc;
	const struct map_region *own = map_region_named(map, map->nodes[core->self].region);
	return own && own->replicas > 0 && slice_equal(map->nodes[node].region, own->name);
}

/** True if NODE is down for the others too. A node that WORKS_ALONE may have nobody to ask. */
static bool is_dead(const struct node_core *core, node_id node, bool works_alone)
{
	const struct peer *p = &core->detector->peers[node];
	bool answered = p->probe.asked > 0 && p->probe.answered == (1u << p->probe.asked) - 1;
	if (p->state != PEER_DOWN || !(answered || works_alone))
		return false;

	/* A region that cannot reach another one is alone, even if a firewall lets the other's heartbeats in. */
	if (is_in_own_region(core, core->self) && !is_in_own_region(core, node))
		return !detector_others_hear(core, node);

	return !detector_link_is_bad(core, node);
}

static struct lack find_lack(const struct node_core *core)
{
	const struct map_desc *map = &core->map->desc;
	uint32_t members = 0, local_members = 0;
	for (node_id i = 0; i < map->node_count; i++) {
		members += is_member(&map->nodes[i]);
		local_members += is_member(&map->nodes[i]) && is_in_own_region(core, i);
	}

	/* A single replica shares no quorum with anybody, and the only node of a region no local one. */
	bool works_alone = map->replicas == 1 || local_members == 1;
	uint32_t counting = 0, local_counting = 0;
	node_id alive = NODE_NONE, dead = NODE_NONE;
	for (node_id i = 0; i < map->node_count; i++) {
		if (!is_member(&map->nodes[i]))
			continue;
		if (i == core->self || counts_us(core, &core->detector->peers[i])) {
			counting++;
			local_counting += is_in_own_region(core, i);
		} else if (is_dead(core, i, works_alone)) {
			dead = i;
		} else {
			alive = i;
		}
	}

	bool lacks_majority = !works_alone && 2 * counting <= members && 2 * local_counting <= local_members;
	return (struct lack){.node = alive == NODE_NONE && lacks_majority ? dead : alive,
			     .majority = lacks_majority};
}

void rejoin_tick(struct node_core *core)
{
	KV_ASSERT(core->map);
	if (core->detector->welcomed)
		return;
	struct lack lack = find_lack(core);
	core->detector->welcomed = lack.node == NODE_NONE;
	if (core->detector->welcomed || lack.majority)
		return;
	/* A probe that found no helper when the node started is not repeated for seconds. */
	struct probe *probe = &core->detector->peers[lack.node].probe;
	if (probe->asked == 0)
		probe->next_us = 0;
}

node_id rejoin_awaited(const struct node_core *core)
{
	return core->map && !core->detector->welcomed ? find_lack(core).node : NODE_NONE;
}
