/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/plan/membership_rules.h"

#include "base/cover.h"
#include "base/region_list.h"
#include "base/status.h"
#include "collection/page_key.h"
#include "proto/region.h"
#include "replication/model/model_limits.h"
#include "replication/model/tenure.h"
#include "replication/plan/region_rules.h"
#include "replication/plan/staged.h"

static enum change_effect refuse(struct error *err, enum kv_status status, const char *text)
{
	(void)!error_set(err, status, "%s", text);
	return CHANGE_REFUSED;
}

/** NODE is called by its name, if it has one. */
static enum change_effect refuse_node(const struct map_desc *map, struct error *err, enum kv_status status,
				      node_id node, const char *text)
{
	struct slice name = node < map->node_count ? map->nodes[node].name : (struct slice){0};
	if (name.size > 0)
		(void)!error_set(err, status, "node %.*s %s", (int)name.size, (const char *)name.data, text);
	else
		(void)!error_set(err, status, "node %u %s", node, text);
	return CHANGE_REFUSED;
}

/**
 * An earlier try may have been made, and undone or used since: to make it again would do what nobody asked for twice, or begin
 * what nobody looked at.
 */
static enum change_effect refuse_in_doubt(struct error *err)
{
	return refuse(err, KV_IN_DOUBT,
		      "the change conflicted with other membership changes and may or may not have been "
		      "applied; check 'kvctl status' and retry");
}

/* ---- a factor that follows the nodes ---- */

/** How many nodes of REGION hold partitions or are getting them, whatever is staged. */
static uint32_t member_count(const struct map_desc *map, struct slice region)
{
	uint32_t count = 0;
	for (const struct map_node *node = map->nodes; node < map->nodes + map->node_count; node++) {
		bool is_member = node->state != NODE_STAGED && node->state != NODE_REMOVED;
		count += is_member && slice_equal(node->region, region);
	}
	return count;
}

/**
 * True if the region NAME, or a cluster without regions, has one replica for lack of nodes. The map does not record who chose its
 * factor, and need not: with fewer than three nodes there was nothing to choose from, and with more there was.
 */
static bool lacked_nodes(const struct map_desc *map, struct slice name)
{
	/* A small region beside larger ones breaks ties, and more replicas there would change which regions make a quorum. */
	if (map->replicas >= REPLICAS_DEFAULT)
		return false;

	const struct map_region *region = map_region_named(map, name);
	bool has_one = map->region_count == 0 || (region && region->replicas == 1);
	return has_one && member_count(map, name) < REPLICAS_DEFAULT;
}

/**
 * O has staged or cancelled the arrival or departure of a node of the region NAME, which was to have BEFORE nodes. Only the step to
 * or from three counts, so a fourth node does not overrule an operator who has cancelled the new factor.
 */
static void follow_nodes(struct map_draft *d, const struct change_order *o, struct slice name, uint32_t before)
{
	const struct map_desc *map = &d->desc;
	if (o->keeps_one_replica || !lacked_nodes(map, name))
		return;

	uint32_t after = staged_node_count(map, name);
	uint32_t total = map->replicas_staged != 0 ? map->replicas_staged : map->replicas;
	uint32_t next = map->region_count > 0 ? map_region_named(map, name)->replicas_next : total;
	bool grows = before < REPLICAS_DEFAULT && after >= REPLICAS_DEFAULT && next == 1 &&
		     total - next + REPLICAS_DEFAULT <= REPLICAS_MAX;
	bool shrinks = before >= REPLICAS_DEFAULT && after < REPLICAS_DEFAULT && next == REPLICAS_DEFAULT;
	if (!grows && !shrinks)
		return;

	if (map->region_count > 0)
		map_draft_stage_region(d, name, grows ? REPLICAS_DEFAULT : 1);
	else
		d->desc.replicas_staged = grows ? REPLICAS_DEFAULT : 0;
}

/* ---- nodes that come ---- */

static const struct map_node *find_node(const struct map_desc *map, const struct uuid *uuid)
{
	for (uint32_t i = 0; i < map->node_count; i++) {
		if (uuid_equal(&map->nodes[i].uuid, uuid))
			return &map->nodes[i];
	}
	return NULL;
}

/** The node that stays and is reached at ADDRESS, or NULL. EXCEPT does not count. */
static const struct map_node *node_at(const struct map_desc *map, struct slice address, node_id except)
{
	for (uint32_t i = 0; i < map->node_count; i++) {
		const struct map_node *node = &map->nodes[i];
		if (node->index != except && staged_state(map, node->index) != NODE_REMOVED &&
		    slice_equal(node->peer_address, address))
			return node;
	}
	return NULL;
}

/** The node that stays and has NAME, or NULL. EXCEPT does not count. */
static const struct map_node *namesake_of(const struct map_desc *map, struct slice name, node_id except)
{
	for (node_id i = 0; name.size > 0 && i < map->node_count; i++) {
		if (i != except && staged_state(map, i) != NODE_REMOVED && slice_equal(map->nodes[i].name, name))
			return &map->nodes[i];
	}
	return NULL;
}

static bool may_be_given_up(const struct map_desc *map, const struct change_order *o, struct error *err)
{
	if (o->node >= map->node_count)
		(void)refuse_node(map, err, KV_INVALID, o->node, "is not in the cluster");
	else if (map->nodes[o->node].state == NODE_STAGED)
		(void)refuse_node(map, err, KV_REFUSED, o->node,
				  "is only staged; 'kvctl cluster discard' cancels that");
	else if (o->live[o->node])
		(void)refuse_node(map, err, KV_REFUSED, o->node,
				  "is still up; move its data away with 'kvctl node remove', or stop it first");
	else
		return true;
	return false;
}

static bool use_token(struct map_desc *map, const struct change_order *o)
{
	for (uint32_t i = 0; i < map->token_count; i++) {
		if (map->tokens[i].hash != o->token_hash || map->tokens[i].expires_ms <= o->now_ms)
			continue;
		map->tokens[i] = map->tokens[--map->token_count];
		return true;
	}
	return false;
}

/**
 * A newcomer that was started at another address before it had its first map would wait for that map where nobody sends it: it has
 * no map to compare with, and asks to be added again. Nodes that have one tell their address themselves.
 */
static enum change_effect move_newcomer(struct map_draft *d, const struct map_node *known,
					const struct change_order *o, struct error *err)
{
	struct slice peer = o->self.peer_address, client = o->self.client_address;
	bool waits = known->state == NODE_STAGED || known->state == NODE_JOINING;
	if (!waits || peer.size == 0 || slice_equal(peer, known->peer_address))
		return CHANGE_NOTHING;
	const struct map_node *other = node_at(&d->desc, peer, known->index);
	if (other && other->index != o->node)
		return refuse_node(&d->desc, err, KV_REFUSED, other->index, "already has that address");
	map_draft_address(d, known->index, peer, client);
	return CHANGE_DRAFTED;
}

/** Somebody with this identity is known. */
static enum change_effect add_again(struct map_draft *d, const struct map_node *known, const struct change_order *o,
				    struct error *err)
{
	if (known->state == NODE_REMOVED)
		return refuse_node(
			&d->desc, err, KV_REFUSED, known->index,
			"had that identity, which cannot be reused; start the node with an empty data directory");
	enum change_effect effect = move_newcomer(d, known, o, err);
	if (effect == CHANGE_REFUSED || o->node == NODE_NONE ||
	    (known->state == NODE_STAGED && known->replaces == o->node))
		return effect;
	if (known->state != NODE_STAGED)
		return refuse_node(&d->desc, err, KV_REFUSED, known->index, "is already part of the cluster");
	d->nodes[known->index].replaces = o->node;
	return CHANGE_DRAFTED;
}

static enum change_effect add_node(struct map_draft *d, const struct change_order *o, struct error *err)
{
	const struct map_desc *map = &d->desc;
	const struct map_node *known = find_node(map, &o->self.uuid);
	bool replaces = o->node != NODE_NONE;
	if (known && (!replaces || known->state == NODE_REMOVED))
		return add_again(d, known, o, err);
	if (o->by_token && !use_token(&d->desc, o))
		return refuse(err, KV_DENIED,
			      "the join token is unknown, already used or expired; create a new one with 'kvctl "
			      "cluster token'");
	if (replaces && !may_be_given_up(map, o, err))
		return CHANGE_REFUSED;
	const struct map_node *rival = replaces ? staged_replacement_of(map, o->node) : NULL;
	if (rival && rival != known)
		return refuse_node(&d->desc, err, KV_REFUSED, o->node, "is already being replaced");
	enum change_effect effect = CHANGE_DRAFTED;
	if (known) {
		if (!region_admits(map, known, o->node, err))
			return CHANGE_REFUSED;
		effect = add_again(d, known, o, err);
	} else {
		const struct map_node *other = node_at(map, o->self.peer_address, o->node);
		if (other)
			return refuse_node(
				&d->desc, err, KV_REFUSED, other->index,
				"already has that address; if it is dead, replace it with 'kvctl node replace'");
		other = namesake_of(map, o->self.name, o->node);
		if (other)
			return refuse_node(
				&d->desc, err, KV_REFUSED, other->index,
				"already has that name; give the new node another node.name, or run 'kvctl node replace'");
		if (feature_level_of(o->self.features) < map->feature_level) {
			(void)!error_set(
				err, KV_REFUSED,
				"the cluster is at feature level %llu, but that node supports only level %u; upgrade it",
				(unsigned long long)map->feature_level, feature_level_of(o->self.features));
			return CHANGE_REFUSED;
		}
		if (!region_admits(map, &o->self, o->node, err))
			return CHANGE_REFUSED;
		struct map_node node = o->self;
		node.index = tenure_next_index(map, o->fresh_max ? o->fresh_max : NODES_MAX);
		if (node.index == NODE_NONE)
			return refuse(err, KV_REFUSED, NO_INDEX_TEXT);
		node.state = NODE_STAGED;
		node.replaces = o->node;
		node.weight = MAX(node.weight, 1u);
		map_node_unstage(&node);
		uint32_t before = staged_node_count(map, node.region);
		map_draft_add(d, &node);
		follow_nodes(d, o, node.region, before);
	}
	if (effect == CHANGE_DRAFTED && replaces && !staged_majorities_stay(map, err))
		return CHANGE_REFUSED;
	return effect;
}

static const struct map_node *node_named(const struct map_desc *map, struct slice name)
{
	for (uint32_t i = 0; i < map->node_count; i++) {
		if (map->nodes[i].state != NODE_REMOVED && slice_equal(map->nodes[i].name, name))
			return &map->nodes[i];
	}
	return NULL;
}

/**
 * Stages and commits in one map, so that nothing is left half done and nobody else's change is committed. A name alone could be a
 * mistake in a configuration; a node that also has the member's address has taken its place.
 */
static enum change_effect add_automatically(struct map_draft *d, const struct change_order *o, struct error *err)
{
	const struct map_node *known = find_node(&d->desc, &o->self.uuid);
	if (known)
		return add_again(d, known, o, err);
	if (cluster_map_is_staged(&d->desc))
		return refuse(err, KV_CONFLICT,
			      "other changes are staged; run 'kvctl cluster commit' or 'kvctl cluster discard'");
	const struct map_node *before = node_named(&d->desc, o->self.name);
	if (before && !slice_equal(before->peer_address, o->self.peer_address))
		return refuse_node(
			&d->desc, err, KV_REFUSED, before->index,
			"is a member at another address; choose another node.name, or run 'kvctl node replace'");
	if (before && o->live[before->index])
		return refuse_node(&d->desc, err, KV_CONFLICT, before->index, "is not known to be down yet");
	struct change_order add = *o;
	add.node = before ? before->index : NODE_NONE;
	enum change_effect effect = add_node(d, &add, err);
	if (effect == CHANGE_DRAFTED) {
		COVER(joined_automatically);
		(void)map_draft_commit(d);
	}
	return effect;
}

/* ---- nodes that go ---- */

static enum change_effect leave(struct map_draft *d, const struct change_order *o, struct error *err)
{
	if (o->node >= d->desc.node_count)
		return refuse_node(&d->desc, err, KV_INVALID, o->node, "is not in the cluster");
	struct map_node *node = &d->nodes[o->node];
	if (node->state == NODE_STAGED)
		return refuse_node(&d->desc, err, KV_REFUSED, o->node,
				   "is only staged; 'kvctl cluster discard' cancels that");
	if (node->gone_staged)
		return refuse_node(&d->desc, err, KV_REFUSED, o->node, "is staged for forced removal");
	bool leaves = node->leave_staged || node->state == NODE_LEAVING || node->state == NODE_REMOVED;
	if (leaves && !node->keep_staged)
		return CHANGE_NOTHING;
	uint32_t before = staged_node_count(&d->desc, node->region);
	node->leave_staged = node->state != NODE_LEAVING;
	node->keep_staged = false;
	follow_nodes(d, o, node->region, before);
	return staged_nodes_suffice(&d->desc, err) ? CHANGE_DRAFTED : CHANGE_REFUSED;
}

/** What is staged about the node is taken back at once; what was committed, by a commit. */
static enum change_effect keep(struct map_draft *d, const struct change_order *o, struct error *err)
{
	if (o->node >= d->desc.node_count)
		return refuse_node(&d->desc, err, KV_INVALID, o->node, "is not in the cluster");
	struct map_node *node = &d->nodes[o->node];
	if (node->state == NODE_REMOVED)
		return refuse_node(
			&d->desc, err, KV_REFUSED, o->node,
			"was removed and its identity cannot be reused; start it with an empty data directory "
			"and add it again");
	if (node->state == NODE_STAGED)
		return refuse_node(&d->desc, err, KV_REFUSED, o->node,
				   "is only staged; run 'kvctl cluster commit' to let it join");
	if (staged_replacement_of(&d->desc, o->node))
		return refuse_node(&d->desc, err, KV_REFUSED, o->node,
				   "is being replaced; 'kvctl cluster discard' cancels that");
	bool was_staged = node->leave_staged || node->gone_staged;
	bool leaves = node->state == NODE_LEAVING && !node->keep_staged;
	uint32_t before = staged_node_count(&d->desc, node->region);
	node->leave_staged = node->gone_staged = false;
	node->keep_staged = node->state == NODE_LEAVING;
	follow_nodes(d, o, node->region, before);
	return was_staged || leaves ? CHANGE_DRAFTED : CHANGE_NOTHING;
}

static enum change_effect give_up(struct map_draft *d, const struct change_order *o, struct error *err)
{
	if (o->node < d->desc.node_count &&
	    (d->nodes[o->node].gone_staged || d->nodes[o->node].state == NODE_REMOVED))
		return CHANGE_NOTHING;
	if (!may_be_given_up(&d->desc, o, err))
		return CHANGE_REFUSED;
	struct map_node *node = &d->nodes[o->node];
	uint32_t before = staged_node_count(&d->desc, node->region);
	node->gone_staged = true;
	node->leave_staged = node->keep_staged = false;
	follow_nodes(d, o, node->region, before);
	bool may = staged_nodes_suffice(&d->desc, err) && staged_majorities_stay(&d->desc, err);
	return may ? CHANGE_DRAFTED : CHANGE_REFUSED;
}

/* ---- the shape ---- */

/** Asking for the present value takes back what is staged, here and for weights and zones. */
static enum change_effect stage_replicas(struct map_draft *d, const struct change_order *o, struct error *err)
{
	if (d->desc.region_count > 0)
		return refuse(
			err, KV_REFUSED,
			"each region of this cluster has its own number of replicas; use 'kvctl region replicas'");

	uint32_t staged = o->replicas == d->desc.replicas ? 0 : o->replicas,
		 usable = staged_node_count(&d->desc, slice_of(NULL, 0));
	if (o->replicas > REPLICAS_MAX || o->replicas % 2 == 0) {
		(void)!error_set(err, KV_INVALID, "the replication factor is %u: must be odd and at most %u",
				 o->replicas, REPLICAS_MAX);
		return CHANGE_REFUSED;
	}
	if (staged == d->desc.replicas_staged)
		return CHANGE_NOTHING;
	if (usable < o->replicas) {
		(void)!error_set(err, KV_REFUSED,
				 "a replication factor of %u needs as many nodes, but the cluster would have %u; "
				 "stage more with 'kvctl node add' first",
				 o->replicas, usable);
		return CHANGE_REFUSED;
	}
	d->desc.replicas_staged = staged;
	return CHANGE_DRAFTED;
}

static bool names_member(const struct map_desc *map, const struct change_order *o, struct error *err)
{
	if (o->node < map->node_count && map->nodes[o->node].state != NODE_REMOVED)
		return true;
	(void)refuse_node(map, err, KV_INVALID, o->node, "is not in the cluster");
	return false;
}

static bool weight_is_valid(uint32_t weight, struct error *err)
{
	if (weight >= 1 && weight <= WEIGHT_MAX)
		return true;
	(void)!error_set(err, KV_INVALID, "weight is %u: must be 1 to %u", weight, WEIGHT_MAX);
	return false;
}

static enum change_effect stage_weight(struct map_draft *d, const struct change_order *o, struct error *err)
{
	if (!names_member(&d->desc, o, err) || !weight_is_valid(o->weight, err))
		return CHANGE_REFUSED;
	struct map_node *node = &d->nodes[o->node];
	uint32_t staged = o->weight == node->weight ? 0 : o->weight;
	if (staged == node->weight_staged)
		return CHANGE_NOTHING;
	node->weight_staged = staged;
	return CHANGE_DRAFTED;
}

static enum change_effect stage_zone(struct map_draft *d, const struct change_order *o, struct error *err)
{
	if (!names_member(&d->desc, o, err))
		return CHANGE_REFUSED;
	if (!place_name_is_valid(o->zone))
		return refuse(err, KV_INVALID, "a zone may contain only letters, digits, '-', '_' and '.'");
	struct map_node *node = &d->nodes[o->node];
	if (slice_equal(o->zone, node->zone_staged ? node->zone_next : node->zone))
		return CHANGE_NOTHING;
	node->zone_staged = false;
	node->zone_next = (struct slice){0};
	if (!slice_equal(o->zone, node->zone))
		map_draft_stage_zone(d, o->node, o->zone);
	return CHANGE_DRAFTED;
}

/* ---- what is staged ---- */

static enum change_effect commit(struct map_draft *d, const struct change_order *o, struct error *err)
{
	if (o->may_have_happened)
		return refuse_in_doubt(err);
	if (!cluster_map_is_staged(&d->desc))
		return refuse(err, KV_INVALID, "nothing is staged: add, remove or replace a node first");
	uint64_t present = d->desc.epoch - 1;
	if (o->epoch > present)
		return refuse(err, KV_UNAVAILABLE,
			      "this node has not yet received the map that the plan is based on; retry shortly");
	if (o->epoch != 0 && o->epoch != present)
		return refuse(err, KV_CONFLICT,
			      "the cluster has changed since that plan was made; review the plan again");
	if (!staged_nodes_suffice(&d->desc, err) || !staged_majorities_stay(&d->desc, err))
		return CHANGE_REFUSED;
	(void)map_draft_commit(d);
	return CHANGE_DRAFTED;
}

/** Stages and commits a removal in one map. No other commit can take it along, and it takes no other change along. */
static enum change_effect drain(struct map_draft *d, const struct change_order *o, struct error *err)
{
	const struct map_node *node = o->node < d->desc.node_count ? &d->nodes[o->node] : NULL;
	if (node && (node->state == NODE_LEAVING || node->state == NODE_REMOVED) && !map_node_is_staged(node))
		return CHANGE_NOTHING;
	if (cluster_map_is_staged(&d->desc))
		return refuse(
			err, KV_REFUSED,
			"other changes are staged; review them with 'kvctl cluster plan', then commit or discard them");
	enum change_effect effect = leave(d, o, err);
	return effect == CHANGE_DRAFTED ? commit(d, o, err) : effect;
}

static enum change_effect discard(struct map_draft *d)
{
	bool staged = cluster_map_is_staged(&d->desc);
	map_draft_unstage_replicas(d);
	for (uint32_t i = 0; i < d->desc.node_count; i++) {
		struct map_node *node = &d->nodes[i];
		map_node_unstage(node);
		if (node->state == NODE_STAGED) {
			node->state = NODE_REMOVED;
			node->replaces = 0;
		}
	}
	return staged ? CHANGE_DRAFTED : CHANGE_NOTHING;
}

/* ---- the rest ---- */

static enum change_effect pause(struct map_draft *d, bool paused)
{
	if (d->desc.paused == paused)
		return CHANGE_NOTHING;
	d->desc.paused = paused;
	return CHANGE_DRAFTED;
}

static void drop_expired(struct map_desc *map, uint64_t now_ms)
{
	uint32_t kept = 0;
	for (uint32_t i = 0; i < map->token_count; i++) {
		if (map->tokens[i].expires_ms > now_ms)
			map->tokens[kept++] = map->tokens[i];
	}
	map->token_count = kept;
}

static enum change_effect make_token(struct map_draft *d, const struct change_order *o, struct error *err)
{
	for (uint32_t i = 0; i < d->desc.token_count; i++) {
		if (d->desc.tokens[i].hash == o->token_hash)
			return CHANGE_NOTHING;
	}
	drop_expired(&d->desc, o->now_ms);
	if (d->desc.token_count == TOKENS_MAX)
		return refuse(err, KV_REFUSED,
			      "the limit of 16 unused join tokens is reached; use them, or wait until they expire");
	d->desc.tokens[d->desc.token_count++] =
		(struct map_token){.hash = o->token_hash, .expires_ms = o->expires_ms};
	return CHANGE_DRAFTED;
}

/**
 * Gives the node the addresses that it told. Whoever has them in the map and told of others itself goes there in the same map, and so
 * on: so nodes can change places. Returns who is in the way in the end, NULL: nobody.
 */
static const struct map_node *move_to(struct map_draft *d, const struct change_order *o)
{
	const struct map_node *other = NULL;
	const struct change_order *at = o;
	for (uint32_t i = 0; at && i <= d->desc.node_count; i++) {
		struct map_node *node = &d->nodes[at->node];
		map_draft_address(d, at->node, at->address.size > 0 ? at->address : node->peer_address,
				  at->client_address.size > 0 ? at->client_address : node->client_address);
		node->features = at->features;
		other = node_at(&d->desc, node->peer_address, at->node);
		at = other && o->told ? o->told[other->index] : NULL;
	}
	return other;
}

static enum change_effect set_address(struct map_draft *d, const struct change_order *o, struct error *err)
{
	if (o->node >= d->desc.node_count || d->nodes[o->node].state == NODE_REMOVED)
		return refuse_node(&d->desc, err, KV_INVALID, o->node, "is not in the cluster");
	const struct map_node *node = &d->nodes[o->node];
	struct slice peer = o->address.size > 0 ? o->address : node->peer_address;
	struct slice client = o->client_address.size > 0 ? o->client_address : node->client_address;
	bool same = slice_equal(peer, node->peer_address) && slice_equal(client, node->client_address);
	if (same && node->features == o->features)
		return CHANGE_NOTHING;
	if (same) {
		d->nodes[o->node].features = o->features;
		return CHANGE_DRAFTED;
	}
	const struct map_node *other = move_to(d, o);
	if (other)
		return refuse_node(&d->desc, err, KV_REFUSED, other->index, "already has that address");
	return CHANGE_DRAFTED;
}

/** Only upwards: what a level brought may be on disk from then on. Nodes that are still to come are asked too. */
static enum change_effect finalize(struct map_draft *d, struct error *err)
{
	uint32_t lowest = 64, highest = 0;
	node_id behind = NODE_NONE;
	for (uint32_t i = 0; i < d->desc.node_count; i++) {
		const struct map_node *node = &d->nodes[i];
		if (node->state == NODE_REMOVED)
			continue;
		uint32_t level = feature_level_of(node->features);
		highest = MAX(highest, level);
		if (level < lowest) {
			lowest = level;
			behind = node->index;
		}
	}
	if (lowest < highest) {
		const struct map_node *node = &d->nodes[behind];
		(void)!error_set(
			err, KV_REFUSED,
			"node %.*s supports feature level %u, but others support %u; upgrade every node first",
			(int)MIN(node->name.size, 64u), (const char *)node->name.data, lowest, highest);
		return CHANGE_REFUSED;
	}
	if (lowest <= d->desc.feature_level)
		return CHANGE_NOTHING;
	d->desc.feature_level = lowest;
	return CHANGE_DRAFTED;
}

/** Raising the offset too far expires values early, and lowering it pauses writes: both are bounded. */
static enum change_effect check_clock_offset(const struct map_draft *d, const struct change_order *o,
					     struct error *err)
{
	uint64_t now_ms = d->desc.settings.clock_offset_ms, asked_ms = o->settings.clock_offset_ms;
	if (asked_ms > o->clock_offset_max_ms) {
		(void)!error_set(
			err, KV_REFUSED,
			"clock.offset can be at most %llus: more would move the cluster clock past its highest "
			"reading, and values would expire early",
			(unsigned long long)(o->clock_offset_max_ms / 1000));
		return CHANGE_REFUSED;
	}
	if (asked_ms + CLOCK_OFFSET_DROP_MS < now_ms) {
		(void)!error_set(
			err, KV_REFUSED,
			"lowering clock.offset pauses all writes for the same amount of time, so one change can "
			"lower it by at most %us, to %llums",
			CLOCK_OFFSET_DROP_MS / 1000, (unsigned long long)(now_ms - CLOCK_OFFSET_DROP_MS));
		return CHANGE_REFUSED;
	}
	return CHANGE_DRAFTED;
}

static enum change_effect set_settings(struct map_draft *d, const struct change_order *o, struct error *err)
{
	struct map_settings *now = &d->desc.settings;
	const struct map_settings next = {
		.deletes_keep_ms = o->settings.deletes_keep_ms ? o->settings.deletes_keep_ms : now->deletes_keep_ms,
		.value_size_max = o->settings.value_size_max ? o->settings.value_size_max : now->value_size_max,
		.has_clock_offset = o->settings.has_clock_offset || now->has_clock_offset,
		.clock_offset_ms =
			o->settings.has_clock_offset ? o->settings.clock_offset_ms : now->clock_offset_ms,
		.keep_pages = o->settings.keep_pages ? o->settings.keep_pages : now->keep_pages,
	};
	if (o->settings.has_clock_offset && check_clock_offset(d, o, err) == CHANGE_REFUSED)
		return CHANGE_REFUSED;
	if (next.deletes_keep_ms == now->deletes_keep_ms && next.value_size_max == now->value_size_max &&
	    next.clock_offset_ms == now->clock_offset_ms && next.keep_pages == now->keep_pages)
		return CHANGE_NOTHING;
	*now = next;
	return CHANGE_DRAFTED;
}

static enum change_effect set_weight(struct map_draft *d, const struct change_order *o, struct error *err)
{
	if (!names_member(&d->desc, o, err) || !weight_is_valid(o->weight, err))
		return CHANGE_REFUSED;
	if (d->nodes[o->node].weight == o->weight)
		return CHANGE_NOTHING;
	d->nodes[o->node].weight = o->weight;
	return CHANGE_DRAFTED;
}

static enum change_effect apply(struct map_draft *draft, const struct change_order *order, struct error *err)
{
	switch (order->kind) {
	case NODE_ADD:
		return order->automatic ? add_automatically(draft, order, err) : add_node(draft, order, err);
	case NODE_LEAVE:
		return order->at_once ? drain(draft, order, err) : leave(draft, order, err);
	case NODE_GONE:
		return give_up(draft, order, err);
	case NODE_KEEP:
		return keep(draft, order, err);
	case CHANGE_COMMIT:
		return commit(draft, order, err);
	case CHANGE_DISCARD:
		return discard(draft);
	case CHANGE_PAUSE:
		return pause(draft, true);
	case CHANGE_RESUME:
		return pause(draft, false);
	case CHANGE_TOKEN:
		return make_token(draft, order, err);
	case CHANGE_ADDRESS:
		return set_address(draft, order, err);
	case CHANGE_WEIGHT:
		return set_weight(draft, order, err);
	case CHANGE_FINALIZE:
		return finalize(draft, err);
	case CHANGE_SETTINGS:
		return set_settings(draft, order, err);
	case CHANGE_REPLICAS:
		return stage_replicas(draft, order, err);
	case NODE_WEIGHT:
		return stage_weight(draft, order, err);
	case NODE_ZONE:
		return stage_zone(draft, order, err);
	case REGION_NAME:
		return region_name(draft, order, err);
	case REGION_REPLICAS:
		return region_stage_replicas(draft, order, err);
	case REGION_LEAVE:
	case REGION_GONE:
		return region_stage_removal(draft, order, err);
	}
	return refuse(err, KV_UNSUPPORTED, "this version does not support that change; upgrade the node");
}

/** Changes that mean something else when they are made again after others. The rest sets what is to be, or is known by its node. */
static bool is_made_once(enum change_kind kind)
{
	return kind == NODE_LEAVE || kind == NODE_GONE || kind == NODE_KEEP || kind == CHANGE_COMMIT ||
	       kind == CHANGE_DISCARD || kind == CHANGE_TOKEN || kind == CHANGE_REPLICAS || kind == NODE_WEIGHT ||
	       kind == NODE_ZONE || kind == REGION_REPLICAS || kind == REGION_LEAVE || kind == REGION_GONE;
}

enum change_effect change_apply(struct map_draft *draft, const struct change_order *order, struct error *err)
{
	KV_ASSERT(order->live || order->kind == NODE_LEAVE);
	enum change_effect effect = apply(draft, order, err);
	bool again = effect == CHANGE_DRAFTED && order->may_have_happened && is_made_once(order->kind);
	return again ? refuse_in_doubt(err) : effect;
}
