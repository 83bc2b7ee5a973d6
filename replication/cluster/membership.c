/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/cluster/membership.h"

#include "base/hash.h"
#include "replication/cluster/form.h"
#include "replication/cluster/map_register.h"
#include "replication/cluster/prediction.h"
#include "replication/cluster/relocation.h"
#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/core/setback.h"
#include "replication/model/tenure.h"
#include "replication/peers/detector.h"
#include "replication/peers/reply_clock.h"
#include "replication/plan/map_draft.h"
#include "replication/plan/membership_rules.h"

enum { CHANGE_ARENA_MAX = 16 << 10 };

enum change_phase {
	CHANGE_RESERVING, /* asks the node that is to be added who it is */
	CHANGE_HELD,      /* another node has the address; it may be about to tell that it moved, too */
	CHANGE_WAITING,   /* for the register */
	CHANGE_PROPOSED,
};

enum change_origin {
	FROM_CLIENT,
	FROM_PLANNER, /* a client that wants to know what is staged, or what a change would do */
	FROM_NEWCOMER,
	FROM_NODE,
};

/** A change on its way into the map. */
struct change {
	struct ilink link;
	enum change_phase phase;
	enum change_origin origin;
	uint64_t client;     /* FROM_CLIENT, FROM_PLANNER */
	uint64_t message_id; /* FROM_NEWCOMER: of its request */
	uint32_t message_shard;
	struct change_order order; /* texts in arena */
	bool looked;               /* the map here is no older than the newest was when this was asked for */
	node_id index;             /* RESERVING: the link's, and the node's if nobody else comes first */
	struct slice token;        /* TOKEN: the text */
	uint64_t life;             /* FROM_NODE: the start of the node that told */
	struct slice was;          /* FROM_NODE: its peer address in the map then */
	usec_t deadline_us, resend_us;
	usec_t reach_us; /* RESERVING: the node can be reached by then */
	char why[200];   /* RESERVING: it could not be reached the last time; empty: it was */
	struct arena arena;
};

void membership_init(struct node_core *core) { ilist_init(&core->membership->changes); }

static void change_free(struct change *c)
{
	arena_release(&c->arena);
	free(c);
}

void membership_release(struct node_core *core)
{
	struct ilink *link;
	while ((link = ilist_pop_front(&core->membership->changes)))
		change_free(container_of(link, struct change, link));
	core->membership->count = 0;
	core->membership->proposed = NULL;
}

bool membership_is_busy(const struct node_core *core)
{
	for (struct ilink *l = ilist_first(&core->membership->changes); l;
	     l = ilist_next(&core->membership->changes, l)) {
		if (container_of(l, struct change, link)->phase >= CHANGE_WAITING)
			return true;
	}
	return false;
}

/* ---- answers ---- */

static void answer_client(struct node_core *core, uint64_t client, enum kv_status status, const char *text,
			  struct slice value)
{
	struct msg *m = core_msg(core, OP_CLUSTER_CHANGE, 0, /* reply= */ true);
	m->result.status = status;
	m->result.in_doubt = status == KV_IN_DOUBT;
	m->result.message = actions_copy_slice(core->out, slice_str(text));
	m->result.value = actions_copy_slice(core->out, value);
	core_reply(core, client, m);
}

static void answer_newcomer(struct node_core *core, struct slice address, uint64_t id, uint32_t shard,
			    enum kv_status status, const char *text)
{
	core_peer(core, NODE_GUEST, address);
	core->guest_until_us = core->now.mono_us + FORM_GUEST_US;
	struct msg *m = core_msg(core, OP_JOIN, id, /* reply= */ true);
	m->shard = shard;
	m->join.status = status;
	m->join.message = actions_copy_slice(core->out, slice_str(text));
	core_send(core, NODE_GUEST, m);
}

static void change_end(struct node_core *core, struct change *c, enum kv_status status, const char *text)
{
	struct membership *s = core->membership;
	if (c->origin == FROM_CLIENT)
		answer_client(core, c->client, status, text, status == KV_OK ? c->token : slice_of(NULL, 0));
	else if (c->origin == FROM_PLANNER)
		prediction_answer(core, c->client, c->order.kind ? &c->order : NULL, status, text);
	else if (c->origin == FROM_NEWCOMER)
		answer_newcomer(core, c->order.self.peer_address, c->message_id, c->message_shard, status, text);
	/* The link to a node that was asked who it is, unless it is the map's by now. */
	if (c->index != NODE_NONE && tenure_is_open(&core->map->desc, c->index))
		core_peer(core, c->index, slice_of(NULL, 0));
	if (s->proposed == c)
		s->proposed = NULL;
	ilist_remove(&c->link);
	s->count -= c->origin != FROM_NODE;
	change_free(c);
}

/* ---- into the map ---- */

static void fill_live(const struct node_core *core, bool live[NODES_MAX])
{
	for (node_id i = 0; i < NODES_MAX; i++)
		live[i] = detector_is_reachable(core, i);
}

/** IS_OPEN: the voters may still decide for its last proposal. */
static void change_give_up(struct node_core *core, struct change *c, bool is_open)
{
	if (is_open || c->order.may_have_happened)
		change_end(core, c, KV_IN_DOUBT,
			   "a quorum of the map voters did not respond in time, so the change may or may not have "
			   "been applied; check 'kvctl status' and retry");
	else
		change_end(core, c, KV_UNAVAILABLE, map_register_refusal(core, &(struct error){0}));
}

static void change_decided(struct node_core *core, void *owner, enum map_verdict verdict)
{
	struct change *c = owner;
	KV_ASSERT(core->membership->proposed == c);
	core->membership->proposed = NULL;
	c->phase = CHANGE_WAITING;
	if (verdict == MAP_DONE)
		change_end(core, c, KV_OK, "");
	else if (verdict != MAP_OTHER)
		change_give_up(core, c, verdict == MAP_OPEN);
	else /* If the next epoch has another map this one was not made; behind a later one it may lie unseen. */
		c->order.may_have_happened |= core->map->desc.epoch > core->map_register->base + 1;
}

/**
 * True for the word of a node about its address that something newer came after: a later start of the node was heard of, or the map
 * gives it another address than it did when it told. What it said may be undone by now, and it is not carried out on top: a
 * node whose address is still wrong tells again.
 */
static bool is_overtaken(const struct node_core *core, const struct change *c)
{
	KV_ASSERT(c->origin == FROM_NODE && c->order.node < NODES_MAX);
	const struct map_node *node = cluster_map_node(core->map, c->order.node);
	return !node || c->life < core->detector->peers[node->index].incarnation ||
	       !slice_equal(node->peer_address, c->was);
}

static void change_looked(struct node_core *core, void *owner, enum map_verdict verdict)
{
	struct change *c = owner;
	KV_ASSERT(core->membership->proposed == c);
	core->membership->proposed = NULL;
	c->phase = CHANGE_WAITING;
	if (verdict == MAP_DONE)
		c->looked = true;
	else if (verdict != MAP_OTHER)
		change_give_up(core, c, /* is_open= */ false);
}

/**
 * A map that is not the newest says nothing about what was staged, or made, since: whoever asks elsewhere than before would
 * hear that there is nothing to do, or that its token is unknown. True if the newest has to be found first.
 */
static bool change_look(struct node_core *core, struct change *c)
{
	if (c->origin == FROM_NODE || c->looked)
		return false;
	COVER(map_looked_for);
	c->phase = CHANGE_PROPOSED;
	core->membership->proposed = c;
	map_register_look(core, c->deadline_us, change_looked, c);
	return true;
}

/** For the region of the node that ORDER is about. */
static bool asks_for_one_replica(const struct node_core *core, const struct change_order *order)
{
	const struct initial_cluster *initial = &core->config.initial;
	const struct map_desc *map = &core->map->desc;
	struct slice region = order->node < map->node_count ? map->nodes[order->node].region : order->self.region;
	for (uint32_t i = 0; i < initial->region_count; i++) {
		if (slice_equal(initial->regions[i].name, region))
			return initial->regions[i].replicas == 1;
	}
	return initial->replicas == 1;
}

/** What nodes told of their addresses and the map does not have, by index. */
static void fill_told(const struct node_core *core, const struct change_order *told[NODES_MAX])
{
	memset(told, 0, NODES_MAX * sizeof *told);
	for (struct ilink *l = ilist_first(&core->membership->changes); l;
	     l = ilist_next(&core->membership->changes, l)) {
		const struct change *c = container_of(l, struct change, link);
		if (c->origin == FROM_NODE && !is_overtaken(core, c))
			told[c->order.node] = &c->order;
	}
}

/** Until the node has told all others in turn and is here again. */
static void hold(const struct node_core *core, struct change *c)
{
	c->phase = CHANGE_HELD;
	c->deadline_us =
		core->now.mono_us + CHANGE_DEADLINE_MS * USEC_PER_MSEC + core->map->desc.node_count * JOIN_RETRY_US;
}

/** Somebody moved: what was held may be possible now. */
static void let_go(struct node_core *core)
{
	for (struct ilink *l = ilist_first(&core->membership->changes); l;
	     l = ilist_next(&core->membership->changes, l)) {
		struct change *c = container_of(l, struct change, link);
		if (c->phase == CHANGE_HELD)
			c->phase = CHANGE_WAITING;
	}
}

/** Proposes the change, or ends it if it cannot be made or has been. */
static void change_propose(struct node_core *core, struct change *c)
{
	if (c->origin == FROM_NODE && is_overtaken(core, c)) {
		change_end(core, c, KV_OK, "");
		return;
	}
	if (c->origin == FROM_PLANNER) {
		if (!change_look(core, c))
			change_end(core, c, KV_OK, "");
		return;
	}
	bool live[NODES_MAX];
	const struct change_order *told[NODES_MAX];
	struct error err = {0};
	CLEANUP(map_draft_release) struct map_draft draft;
	fill_live(core, live);
	fill_told(core, told);
	c->order.live = live;
	c->order.told = told;
	c->order.fresh_max = core->config.fresh_indexes;
	c->order.keeps_one_replica = asks_for_one_replica(core, &c->order);
	c->order.now_ms = hlc_ms(detector_time(core));
	c->order.clock_offset_max_ms = setback_offset_max_ms(core);
	map_draft_init(&draft, &core->map->desc);
	enum change_effect effect = change_apply(&draft, &c->order, &err);
	c->order.live = NULL;
	c->order.told = NULL;
	if (effect == CHANGE_DRAFTED && cluster_map_check(&draft.desc, &err) != KV_OK)
		effect = CHANGE_REFUSED;
	if (effect != CHANGE_DRAFTED && change_look(core, c))
		return;
	if (effect == CHANGE_NOTHING) {
		change_end(core, c, KV_OK, "");
	} else if (effect == CHANGE_REFUSED && err.status == KV_REFUSED && c->origin == FROM_NODE) {
		hold(core, c);
	} else if (effect == CHANGE_REFUSED) {
		change_end(core, c, err.status, err.message);
	} else {
		c->phase = CHANGE_PROPOSED;
		core->membership->proposed = c;
		map_register_propose(core, &draft.desc, c->deadline_us, change_decided, c);
	}
}

static void propose_first(struct node_core *core)
{
	struct ilink *link = ilist_first(&core->membership->changes);
	while (link && !map_register_is_busy(core)) {
		struct change *c = container_of(link, struct change, link);
		link = ilist_next(&core->membership->changes, link);
		if (c->phase == CHANGE_WAITING)
			change_propose(core, c);
	}
}

/* ---- asking for one ---- */

static struct change *change_new(struct node_core *core, enum change_origin origin, enum change_kind kind,
				 usec_t deadline_us)
{
	struct membership *s = core->membership;
	if (origin != FROM_NODE && s->count == CHANGES_MAX)
		return NULL;
	struct change *c = xcalloc(1, sizeof *c);
	c->origin = origin;
	c->phase = CHANGE_WAITING;
	c->order.kind = kind;
	c->order.node = NODE_NONE;
	c->index = NODE_NONE;
	c->deadline_us = deadline_us;
	c->arena = ARENA_INIT(CHANGE_ARENA_MAX);
	ilist_push_back(&s->changes, &c->link);
	s->count += origin != FROM_NODE;
	return c;
}

static struct slice keep(struct change *c, struct slice text)
{
	struct slice copy = arena_copy(&c->arena, text);
	KV_ASSERT(copy.size == text.size);
	return copy;
}

static void keep_self(struct change *c, const struct map_node *self)
{
	c->order.self = *self;
	map_node_unstage(&c->order.self);
	c->order.self.name = keep(c, self->name);
	c->order.self.peer_address = keep(c, self->peer_address);
	c->order.self.client_address = keep(c, self->client_address);
	c->order.self.region = keep(c, self->region);
	c->order.self.zone = keep(c, self->zone);
}

static void send_reserve(struct node_core *core, struct change *c)
{
	struct msg *m = core_msg(core, OP_INIT_RESERVE, core_next_id(core), /* reply= */ false);
	m->init = (struct msg_init){.cluster = core->map->desc.cluster,
				    .from = core->self,
				    .index = c->index,
				    .from_address = core->config.peer_address};
	core_peer(core, c->index,
		  c->order.address); /* again, because a farewell to its last holder may have ended */
	core_send(core, c->index, m);
	c->resend_us = core->now.mono_us + FORM_RESEND_US;
}

static bool is_borrowed(const struct node_core *core, node_id index)
{
	const struct ilist *all = &core->membership->changes;
	struct ilink *l = ilist_first(all);
	while (l && container_of(l, struct change, link)->index != index)
		l = ilist_next(all, l);
	return l != NULL;
}

/** An index whose link neither the map nor another change needs; NODE_NONE if there is none. */
static node_id free_index(const struct node_core *core)
{
	const struct map_desc *map = &core->map->desc;
	uint32_t first =
		core->config.fresh_indexes ? tenure_next_index(map, core->config.fresh_indexes) : map->node_count;
	for (uint32_t i = 0; i < NODES_MAX; i++) {
		node_id index = (node_id)((first + i) % NODES_MAX);
		if (tenure_is_open(map, index) && !is_borrowed(core, index))
			return index;
	}
	return NODE_NONE;
}

static void start_reserve(struct node_core *core, struct change *c)
{
	node_id index = free_index(core);
	if (index == NODE_NONE) {
		change_end(core, c, KV_REFUSED, NO_INDEX_TEXT);
		return;
	}
	c->index = index;
	c->phase = CHANGE_RESERVING;
	c->reach_us = core->now.mono_us + JOIN_REACH_US;
	send_reserve(core, c);
}

static uint64_t token_hash(struct slice text) { return hash64(text); }

static void make_token(struct node_core *core, struct change *c, uint64_t ttl_ms)
{
	char *text = arena_alloc(&c->arena, 40);
	KV_ASSERT(text);
	int size = snprintf(text, 40, "kvd-%016llx%016llx", (unsigned long long)rng_next(&core->rng),
			    (unsigned long long)rng_next(&core->rng));
	KV_ASSERT(size > 0 && size < 40);
	c->token = slice_of(text, (size_t)size);
	c->order.token_hash = token_hash(c->token);
	c->order.expires_ms = hlc_ms(detector_time(core)) + (ttl_ms ? ttl_ms : (uint64_t)TOKEN_TTL_DEFAULT_MS);
}

void membership_change(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us)
{
	const struct msg_change *in = &m->change;
	if (!core->map) {
		answer_client(core, client, KV_NOT_READY,
			      "the node is not part of a cluster yet; run 'kvctl cluster init'", slice_of(NULL, 0));
		return;
	}
	if (in->kind == NODE_ADD && in->address.size == 0) {
		answer_client(core, client, KV_INVALID, "the address of the node to add is missing",
			      slice_of(NULL, 0));
		return;
	}
	if (in->kind == CHANGE_TOKEN && in->ttl_ms > TOKEN_TTL_MAX_MS) {
		answer_client(core, client, KV_INVALID, "a join token can be valid for at most 7 days",
			      slice_of(NULL, 0));
		return;
	}
	/* OP_CONFIG_SET has no deadline, so its client would give up first, in doubt. */
	if (in->kind == CHANGE_SETTINGS && in->deadline_ms == 0 && map_register_lacks_quorum(core)) {
		answer_client(core, client, KV_UNAVAILABLE, map_register_refusal(core, &(struct error){0}),
			      slice_of(NULL, 0));
		return;
	}
	usec_t patience_us = (in->deadline_ms ? in->deadline_ms : CHANGE_DEADLINE_MS) * USEC_PER_MSEC;
	struct change *c = change_new(core, FROM_CLIENT, in->kind, arrived_us + patience_us);
	if (!c) {
		answer_client(core, client, KV_OVERLOADED,
			      "too many membership changes are in progress on this node; retry shortly",
			      slice_of(NULL, 0));
		return;
	}
	c->client = client;
	c->order.node = in->node;
	c->order.address = keep(c, in->address);
	c->order.client_address = keep(c, in->client_address);
	c->order.features = in->features;
	c->order.weight = in->weight;
	c->order.replicas = in->replicas;
	c->order.zone = keep(c, in->zone);
	c->order.region = keep(c, in->region);
	c->order.epoch = in->epoch;
	c->order.at_once = in->at_once;
	c->order.settings = in->settings;
	if (in->kind == CHANGE_TOKEN)
		make_token(core, c, in->ttl_ms);
	if (in->kind == NODE_ADD)
		start_reserve(core, c);
	propose_first(core);
}

void membership_plan(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us)
{
	const struct change_order drain = {.kind = NODE_LEAVE, .node = m->change.node, .at_once = true};
	const struct change_order *order = m->opcode == OP_CHANGE_PLAN ? &drain : NULL;
	if (order && m->change.kind != NODE_LEAVE) {
		prediction_answer(core, client, order, KV_UNSUPPORTED,
				  "only a removal can be planned before it is staged");
		return;
	}
	if (!core->map) {
		prediction_answer(core, client, order, KV_NOT_READY,
				  "the node is not part of a cluster yet; run 'kvctl cluster init'");
		return;
	}
	struct change *c = change_new(core, FROM_PLANNER, 0, arrived_us + PLAN_DEADLINE_MS * USEC_PER_MSEC);
	if (!c) {
		prediction_answer(core, client, order, KV_OVERLOADED,
				  "too many membership changes are in progress on this node; retry shortly");
		return;
	}
	c->client = client;
	if (order)
		c->order = *order;
	propose_first(core);
}

bool membership_reserved(struct node_core *core, const struct msg *m)
{
	const struct msg_init *in = &m->init;
	if (!core->map || !uuid_equal(&in->cluster, &core->map->desc.cluster))
		return false;
	for (struct ilink *l = ilist_first(&core->membership->changes); l;
	     l = ilist_next(&core->membership->changes, l)) {
		struct change *c = container_of(l, struct change, link);
		if (c->phase != CHANGE_RESERVING || c->index != in->index)
			continue;
		if (in->status != KV_OK) {
			char text[240];
			snprintf(text, sizeof text, "cannot add the node at %.*s: %.*s",
				 (int)MIN(c->order.address.size, 100u), (const char *)c->order.address.data,
				 (int)MIN(in->message.size, 100u), (const char *)in->message.data);
			change_end(core, c, KV_REFUSED, text);
			return true;
		}
		keep_self(c, &in->self);
		c->phase = CHANGE_WAITING;
		propose_first(core);
		return true;
	}
	return false;
}

void membership_told(struct node_core *core, node_id from, const struct msg *m)
{
	const struct msg_change *in = &m->change;
	uint64_t life = m->id >> 40; /* message ids count up from the number of the start */
	const struct map_node *node = cluster_map_node(core->map, from);
	if (in->kind != CHANGE_ADDRESS || in->node != from || !node)
		return;
	struct peer *p = &core->detector->peers[from];
	if (life < p->incarnation)
		return; /* late or doubled: the node has been started anew since, maybe elsewhere */
	if (from != core->self) {
		detector_hear_life(p, life, core->now.mono_us);
		/* At once: its vote may be needed for the map that says so to everyone. */
		if (in->address.size > 0)
			core_peer(core, from, in->address);
	}
	if (relocation_is_known(node, in->address, in->client_address, in->features))
		return; /* only this node's link was wrong */
	for (struct ilink *l = ilist_first(&core->membership->changes); l;
	     l = ilist_next(&core->membership->changes, l)) {
		struct change *c = container_of(l, struct change, link);
		if (c->origin != FROM_NODE || c->order.node != from || c->life != life)
			continue;
		if (c->phase == CHANGE_HELD)
			hold(core, c);
		return; /* asked again */
	}
	struct change *c =
		change_new(core, FROM_NODE, CHANGE_ADDRESS, core->now.mono_us + CHANGE_DEADLINE_MS * USEC_PER_MSEC);
	if (!c)
		return;
	c->life = life;
	c->was = keep(c, node->peer_address);
	c->order.node = from;
	c->order.address = keep(c, in->address);
	c->order.features = in->features;
	c->order.client_address = keep(c, in->client_address);
	let_go(core);
	propose_first(core);
}

void membership_unreached(struct node_core *core, node_id node, struct slice why)
{
	for (struct ilink *l = ilist_first(&core->membership->changes); l;
	     l = ilist_next(&core->membership->changes, l)) {
		struct change *c = container_of(l, struct change, link);
		if (c->phase == CHANGE_RESERVING && c->index == node)
			snprintf(c->why, sizeof c->why, "%.*s", (int)MIN(why.size, sizeof c->why),
				 (const char *)why.data);
	}
}

/* ---- nodes that ask to join ---- */

void membership_admit(struct node_core *core, const struct msg *m)
{
	const struct msg_join *in = &m->join;
	if (in->self.peer_address.size == 0 || uuid_is_zero(&in->self.uuid))
		return;
	bool automatic = in->token.size == 0;
	if (automatic && !core->map)
		return; /* both wait for the cluster to be formed */
	if (automatic && !core->config.join_automatic) {
		answer_newcomer(
			core, in->self.peer_address, m->id, m->shard, KV_DENIED,
			"the contacted member does not have join.automatic; set it there, or run 'kvctl node add' "
			"or 'kvctl node replace'");
		return;
	}
	if (!core->map) {
		answer_newcomer(core, in->self.peer_address, m->id, m->shard, KV_NOT_READY,
				"the contacted node is not in a cluster itself");
		return;
	}
	for (struct ilink *l = ilist_first(&core->membership->changes); l;
	     l = ilist_next(&core->membership->changes, l)) {
		const struct change *c = container_of(l, struct change, link);
		if (c->order.kind == NODE_ADD && uuid_equal(&c->order.self.uuid, &in->self.uuid))
			return; /* asked again */
	}
	struct change *c =
		change_new(core, FROM_NEWCOMER, NODE_ADD, core->now.mono_us + CHANGE_DEADLINE_MS * USEC_PER_MSEC);
	if (!c)
		return;
	c->message_id = m->id;
	c->message_shard = m->shard;
	c->order.by_token = !automatic;
	c->order.automatic = automatic;
	c->order.token_hash = token_hash(in->token);
	keep_self(c, &in->self);
	propose_first(core);
}

/* ---- the map, time ---- */

void membership_map_changed(struct node_core *core)
{
	struct membership *s = core->membership;
	if (core->config.shard != 0)
		return;
	let_go(core);
	/* A map that does not have what a node has told here has pointed the link to it back to where it was. */
	for (struct ilink *l = ilist_first(&s->changes); l; l = ilist_next(&s->changes, l)) {
		const struct change *c = container_of(l, struct change, link);
		if (c->origin == FROM_NODE && c->order.node != core->self && c->order.address.size > 0 &&
		    !is_overtaken(core, c))
			core_peer(core, c->order.node, c->order.address);
	}
}

/** The node that is to be added has not said who it is. One that has the map already says so to whoever takes it for another. */
static void end_reserve(struct node_core *core, struct change *c)
{
	const struct map_desc *map = &core->map->desc;
	const char *why = c->why[0] ? c->why : "it did not respond in time; check that it is running";
	if (!c->why[0] && form_is_hidden_from(core, c->order.address))
		why = "it cannot reply to this node's loopback address; set listen.peer here, and restart with --moved";
	bool staged = false;
	for (uint32_t i = 0; i < map->node_count; i++) {
		const struct map_node *node = &map->nodes[i];
		if (node->state == NODE_REMOVED || node->index == c->order.node ||
		    !slice_equal(node->peer_address, c->order.address))
			continue;
		why = "it is already part of the cluster";
		staged = node->state == NODE_STAGED && node->replaces == c->order.node;
	}
	char text[sizeof c->why + ADDRESS_SIZE_MAX + 64];
	snprintf(text, sizeof text, "cannot add the node at %.*s: %s", (int)c->order.address.size,
		 (const char *)c->order.address.data, why);
	change_end(core, c, staged ? KV_OK : KV_REFUSED, staged ? "" : text);
}

static void change_tick(struct node_core *core, struct change *c)
{
	bool late = core->now.mono_us >= c->deadline_us;
	bool unreached = c->why[0] && core->now.mono_us >= c->reach_us;
	if (c->phase == CHANGE_RESERVING && (late || unreached))
		end_reserve(core, c);
	else if (c->phase == CHANGE_RESERVING && !tenure_is_open(&core->map->desc, c->index))
		start_reserve(core, c); /* another node has the index by now */
	else if (c->phase == CHANGE_RESERVING && core->now.mono_us >= c->resend_us)
		send_reserve(core, c);
	else if (c->phase == CHANGE_HELD && late)
		change_end(core, c, KV_REFUSED, "another node has that address");
	else if (c->phase == CHANGE_WAITING && map_register_is_too_late(core, c->deadline_us))
		change_give_up(core, c, /* is_open= */ false);
}

void membership_tick(struct node_core *core)
{
	if (core->config.shard != 0 || !core->map)
		return;
	relocation_tick(core);
	struct ilink *link = ilist_first(&core->membership->changes);
	while (link) {
		struct change *c = container_of(link, struct change, link);
		link = ilist_next(&core->membership->changes, link);
		change_tick(core, c);
	}
	propose_first(core);
}
