/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/peers/detector.h"

#include <limits.h>

#include "proto/region.h"
#include "replication/core/core.h"
#include "replication/core/setback.h"

static struct peer *peer_of(struct node_core *core, node_id node)
{
	return node < NODES_MAX && core->detector->peers[node].known ? &core->detector->peers[node] : NULL;
}

static bool zone_is_ours(const struct node_core *core, const struct map_node *node)
{
	const struct map_node *self = cluster_map_node(core->map, core->self);
	return self && (self->zone.size > 0 || self->region.size > 0) && map_nodes_share_zone(self, node);
}

static void take_node(struct node_core *core, const struct map_node *node)
{
	struct peer *p = &core->detector->peers[node->index];
	if (node->index == core->self)
		return;
	if (node->state == NODE_REMOVED) {
		backlog_forget(&core->detector->reported, node->index);
		/* Its identity is spent, but must not come back under an older start either. */
		*p = (struct peer){.incarnation = p->incarnation, .boot_nonce = p->boot_nonce};
		return;
	}
	core->detector->peers_end = MAX(core->detector->peers_end, (node_id)(node->index + 1));
	if (!p->known) {
		/* Optimistic: what is not known to be down is asked. */
		*p = (struct peer){.known = true,
				   .state = PEER_UP,
				   .heard_us = core->now.mono_us,
				   .up_since_us = core->now.mono_us,
				   .incarnation = p->incarnation,
				   .boot_nonce = p->boot_nonce};
		core->detector->ping_us = core->now.mono_us;
	}
	p->same_zone = zone_is_ours(core, node);
}

void detector_forget(struct node_core *core, node_id node)
{
	backlog_forget(&core->detector->reported, node);
	core->detector->peers[node] = (struct peer){0};
}

void detector_set_map(struct node_core *core)
{
	KV_ASSERT(core->map);
	const struct map_desc *d = &core->map->desc;
	for (uint32_t i = 0; i < d->node_count; i++)
		take_node(core, &d->nodes[i]);
	if (core->detector->looked_us == 0)
		core->detector->looked_us = core->detector->ping_us = core->now.mono_us;
}

static void fill(struct node_core *core, struct msg_heartbeat *h)
{
	h->incarnation = core->config.incarnation;
	h->map_epoch = core->map ? core->map->desc.epoch : 0;
	h->shards = core->config.shard_count;
	h->core = core->config.shard;
	h->health = core->health->value;
	h->queue_us = (uint32_t)MIN(core->health->queue_us, (usec_t)UINT32_MAX);
	h->disk_p99_us = core->disk.state.p99_us;
	h->disk_free_pct = core->disk.state.free_pct;
	h->disk_low = core->disk.state.low;
	h->disk_stalled = core->disk.state.stalled;
	h->starting = !core->detector->welcomed || !core_is_ready(core);
	h->stopping = core->detector->stopping;
	h->building = core->detector->building;
	h->watermark = core->detector->watermark;
	h->has_bad_link = core->detector->has_bad_link;
	h->quorum_us = (uint32_t)core->detector->quorum_us;
	one_read_report(core, h);
}

static struct msg *heartbeat_for(struct node_core *core, uint32_t shard)
{
	struct msg *m = core_msg(core, OP_HEARTBEAT, core_next_id(core), /* reply= */ false);
	m->shard = shard;
	m->heartbeat = (struct msg_heartbeat){.seq = core->detector->seq, .sent_us = core->now.mono_us};
	fill(core, &m->heartbeat);
	return m;
}

static void send_heartbeat(struct node_core *core, node_id to, uint32_t shard, bool drained)
{
	struct msg *m = heartbeat_for(core, shard);
	m->heartbeat.drained = drained;
	m->heartbeat.backlog = core->detector->backlog;
	core_send(core, to, m);
	standing_asked(core, to, /* size= */ 0);
}

uint32_t detector_lane_count(const struct node_core *core, uint32_t shards)
{
	uint32_t own = core->config.shard_count, count = 1;
	while (shards > 0 && count * own % shards != 0 &&
	       core->config.shard + count * own < core->map->desc.partitions)
		count++;
	return count;
}

/** A node answers a heartbeat only if its `core` is its `shard`, so a lane passes for a further core of this node. */
static void ask_other_lanes(struct node_core *core, node_id to)
{
	uint32_t count = detector_lane_count(core, core->detector->peers[to].shards);
	for (uint32_t lane = 1; lane < count; lane++) {
		struct msg *m = heartbeat_for(core, core->config.shard + lane * core->config.shard_count);
		m->heartbeat.core = m->shard;

		/* A lane may end, and then could not take these back. */
		m->heartbeat.starting = m->heartbeat.building = false;
		core_send(core, to, m);
	}
}

void detector_ping(struct node_core *core, node_id node)
{
	send_heartbeat(core, node, core->config.shard, core->detector->drained);
}

void detector_announce(struct node_core *core, node_id node)
{
	KV_ASSERT(core->config.shard == 0);
	if (core->detector->peers[node].shards <= 1) {
		detector_ping(core, node);
		return;
	}

	/* The number is above every lane. */
	struct msg *m = heartbeat_for(core, PARTITIONS_MAX * core->config.shard_count);
	m->heartbeat.drained = core->detector->drained;
	core_send(core, node, m);
}

static void send_heartbeats(struct node_core *core, bool drained)
{
	struct detector *d = core->detector;
	const struct map_node *self = cluster_map_node(core->map, core->self);
	/* Whoever may remove this node looks at it from a first core, which must hear all of ours. */
	bool report = self && self->state == NODE_LEAVING && core->config.shard != 0;
	d->seq++;
	for (node_id i = 0; i < d->peers_end; i++) {
		if (!d->peers[i].known)
			continue;
		send_heartbeat(core, i, core->config.shard, drained);
		ask_other_lanes(core, i);
		if (report)
			send_heartbeat(core, i, /* shard= */ 0, drained);
	}
}

/** Since then P has answered no heartbeat, and no transfer has explained that. */
static usec_t silent_since_us(const struct peer *p) { return MAX(p->heard_us, p->transfer_us); }

static void judge_silence(struct node_core *core, node_id node)
{
	struct peer *p = &core->detector->peers[node];
	usec_t silent_us = core->now.mono_us - MIN(silent_since_us(p), core->now.mono_us);
	bool silent = silent_us >= health_patience_us(core, PING_SUSPECT_US);
	if (p->state == PEER_UP && silent)
		p->state = PEER_SUSPECT;
	if (p->state == PEER_SUSPECT && silent_us >= health_patience_us(core, PING_DOWN_US)) {
		p->state = PEER_DOWN;
		backlog_forget(&core->detector->reported, node);
		p->answers = 0;
	}
	if (p->timeouts > 0 && core->now.mono_us >= p->timed_out_us + REQUEST_TIMEOUTS_US)
		p->timeouts = 0;
	probe_tick(core, node, silent);
}

/** Waits for locks grow with this. The delay of slow peers counts only if they are too many for quorums to do without. */
static usec_t farthest_us(const struct node_core *core)
{
	usec_t of_all_us = 0, of_prompt_us = 0;
	uint32_t slow_count = 0;
	for (node_id i = 0; i < core->detector->peers_end; i++) {
		const struct peer *p = &core->detector->peers[i];
		bool is_slow = p->known && standing_of(core, i) != STANDING_PROMPT;
		slow_count += is_slow;
		if (!p->known || p->state != PEER_UP)
			continue;

		of_all_us = MAX(of_all_us, p->round_trip_us);
		of_prompt_us = MAX(of_prompt_us, is_slow ? distance_us(core, i) : p->round_trip_us);
	}
	return MIN(2 * slow_count < core->map->desc.replicas ? of_prompt_us : of_all_us, ROUND_TRIP_MAX_US);
}

bool detector_tick(struct node_core *core, bool drained)
{
	struct detector *d = core->detector;
	usec_t now = core->now.mono_us;
	/* Time that this core itself slept through says nothing about the others. */
	usec_t gap_us = now - d->looked_us;
	usec_t slept_us = COVER_IF(gap_us > PING_INTERVAL_US, detector_slept) ? gap_us : 0;
	d->looked_us = now;
	d->drained = drained;
	d->has_bad_link = false;
	for (node_id i = 0; i < d->peers_end; i++) {
		if (!d->peers[i].known)
			continue;
		d->peers[i].heard_us += slept_us;
		judge_silence(core, i);
		if (d->peers[i].state != PEER_UP && detector_link_is_bad(core, i))
			d->has_bad_link = true;
	}
	bool has_fallen = standing_tick(core, gap_us);
	d->farthest_us = farthest_us(core);
	rejoin_tick(core);
	if (now >= d->ping_us) {
		health_interval(core);
		distance_survey(core);
		send_heartbeats(core, drained);
		d->ping_us = now + PING_INTERVAL_US;
	}
	return has_fallen;
}

void detector_hear_life(struct peer *p, uint64_t incarnation, usec_t now_us)
{
	if (incarnation <= p->incarnation)
		return;
	bool first = p->incarnation == 0;
	p->incarnation = incarnation;
	p->boot_nonce = 0; /* its HELLO to this core is still to come */
	if (first)
		return;
	p->restarted_us = now_us;
	p->round_trip_us = p->read_us = p->read_off_us = p->refused_us = 0;
	p->timeouts = 0;
	p->delayed = 0;
	p->health = p->queue_us = 0;
	p->disk = (struct disk_state){0};
	p->welcome = (struct rejoin){0};
	p->one_read = (struct one_read_peer){0};
	p->starting_cores = p->building_cores = 0;
	p->drained_cores = 0;
	p->drained = p->stopping = false;
}

/** Only while it leaves: other cores than the first report no more once it stays, and what they said last is no word for later. */
static void take_drained(struct node_core *core, node_id from, const struct msg_heartbeat *h)
{
	struct peer *p = &core->detector->peers[from];
	const struct map_node *node = cluster_map_node(core->map, from);
	if (!node || node->state != NODE_LEAVING) {
		p->drained_cores = 0;
		p->drained = false;
		return;
	}
	if (h->core >= MIN(h->shards, 64u))
		return;
	uint64_t bit = UINT64_C(1) << h->core;
	p->drained_cores = h->drained ? p->drained_cores | bit : p->drained_cores & ~bit;
	p->drained = (uint32_t)__builtin_popcountll(p->drained_cores) == h->shards;
}

/** What a node says about itself, asking or answering. */
static void take_word(struct node_core *core, node_id from, const struct msg_heartbeat *h)
{
	struct peer *p = &core->detector->peers[from];
	if (h->incarnation < p->incarnation || h->shards == 0)
		return;
	detector_hear_life(p, h->incarnation, core->now.mono_us);
	p->health = MIN(h->health, HEALTH_MAX);
	p->queue_us = h->queue_us;
	p->stopping |= h->stopping;
	p->has_bad_link = h->has_bad_link;
	p->distance.quorum_us = h->quorum_us;
	p->disk.free_pct = MIN(h->disk_free_pct, 100u);
	p->disk.low = h->disk_low;
	p->disk.stalled = h->disk_stalled;
	disk_state_note(&p->disk, h->disk_p99_us, core->now.mono_us);
	one_read_hear(core, &p->one_read, h);
	take_drained(core, from, h);

	/* New lanes do not wait for the next interval. */
	uint32_t shards = MIN(h->shards, SHARDS_MAX);
	if (shards != p->shards && detector_lane_count(core, shards) > 1)
		core->detector->ping_us = core->now.mono_us;
	p->shards = shards;
}

struct msg *detector_heartbeat(struct node_core *core, node_id from, const struct msg *m)
{
	struct peer *p = peer_of(core, from);
	if (p) {
		p->asked_us = core->now.mono_us;
		/* It has the map by now; perhaps it had not when it was asked first, and this node waits for its word. */
		if (p->clock_us == 0 && core->clock.limit == 0)
			core->detector->ping_us = core->now.mono_us;
		take_word(core, from, &m->heartbeat);
		rejoin_asked(p, m);
		if (m->heartbeat.core == m->shard && p->state != PEER_DOWN)
			backlog_hear(&core->detector->reported, from, &m->heartbeat);
	}
	if (m->heartbeat.core != m->shard)
		return NULL; /* only a report; whoever would hear the answer has not asked */
	struct msg *reply = core_msg(core, OP_HEARTBEAT, m->id, true);
	reply->shard = m->shard;
	reply->heartbeat = m->heartbeat;
	reply->heartbeat.backlog.count = 0;
	fill(core, &reply->heartbeat);
	return reply;
}

static usec_t smooth(usec_t before_us, usec_t sample_us)
{
	return before_us ? (before_us * 7 + sample_us) / 8 : MAX(sample_us, (usec_t)1);
}

/**
 * The first heartbeats have waited for the connection, and others for a node that stood still. They are not averaged, since every
 * wait for a lock grows with the round trip.
 */
static void note_round_trip(struct peer *p, uint64_t seq, usec_t took_us)
{
	bool restarts = p->distance.samples < DISTANCE_SAMPLES && took_us < p->round_trip_us;
	restarts |= took_us < FAR_US && p->round_trip_us > 2 * FAR_US;
	p->round_trip_us = smooth(restarts ? 0 : p->round_trip_us, took_us);
	distance_measured(&p->distance, seq, took_us);
}

#define LINK_DELAY_US                                                                                              \
	(150 * USEC_PER_MSEC) /* above HEALTH_LAG_US, and below TCP's shortest retransmission timeout */
#define LINK_QUEUE_US (HEALTH_LAG_US / 2)
#define LINK_FAR_US   (2 * FAR_US)

/** A delay is the link's if neither end has stalled or has a queue. */
static void note_delay(struct node_core *core, node_id from, usec_t took_us)
{
	struct peer *p = &core->detector->peers[from];
	const struct health *own = core->health;
	bool busy = p->health > 0 || own->value > 0 || MAX((usec_t)p->queue_us, own->queue_us) > LINK_QUEUE_US;
	p->delayed = p->delayed << 1 | (!busy && took_us > distance_us(core, from) + LINK_DELAY_US);
}

/** A steady delay looks like distance. It is a fault if NODE is in this node's zone, and some other peer is near. */
static bool is_too_far(const struct node_core *core, node_id node)
{
	const struct map_desc *map = core->map ? &core->map->desc : NULL;
	if (!map || MAX(node, core->self) >= map->node_count || distance_us(core, node) < LINK_FAR_US ||
	    !map_nodes_share_zone(&map->nodes[node], &map->nodes[core->self]))
		return false;
	for (node_id other = 0; other < map->node_count; other++) {
		if (other != core->self && core->detector->peers[other].distance.samples >= DISTANCE_SAMPLES &&
		    distance_us(core, other) == 0)
			return true;
	}
	return false;
}

uint32_t detector_link_delays(const struct node_core *core, node_id node)
{
	KV_ASSERT(node < NODES_MAX);
	uint64_t delayed = core->detector->peers[node].delayed;
	if (is_too_far(core, node))
		return sizeof delayed * CHAR_BIT;
	return (uint32_t)__builtin_popcountll(delayed & ~(delayed >> 1));
}

static bool is_slow(const struct peer *p) { return p->timeouts >= REQUEST_TIMEOUTS_MAX; }

/*
 * The peer read its clock at some time between our heartbeat and now, so the offset lies in an interval as wide as the
 * round trip (Cristian). The estimate moves only as far as that proves it wrong: delay is no evidence about a clock.
 */
static void note_clock(const struct node_core *core, struct peer *p, const struct msg *m)
{
	usec_t now = core->now.mono_us;
	int64_t round_trip_ms = (int64_t)((now - MIN(m->heartbeat.sent_us, now)) / USEC_PER_MSEC);
	p->clock_least_ms = (int64_t)hlc_ms(m->hlc) - (int64_t)(core->now.wall_us / USEC_PER_MSEC);
	p->clock_ahead_ms = MIN(MAX(p->clock_ahead_ms, p->clock_least_ms), p->clock_least_ms + round_trip_ms);
	p->clock_read = m->hlc;
	p->clock_us = now;
}

bool detector_answer(struct node_core *core, node_id from, const struct msg *m)
{
	struct peer *p = peer_of(core, from);
	if (!p)
		return false;
	if (m->shard != core->config.shard)
		return true; /* of another lane */

	usec_t now = core->now.mono_us;
	const struct msg_heartbeat *h = &m->heartbeat;
	take_word(core, from, h);
	usec_t took_us = now - MIN(h->sent_us, now);
	note_round_trip(p, h->seq, took_us);
	note_delay(core, from, took_us);
	standing_measured(core, from, took_us);
	p->heard_us = now;
	p->map_epoch = h->map_epoch;
	note_clock(core, p, m);
	p->answers++;
	p->welcome.answers = true;
	p->starting_answer = h->starting;
	p->holds_nothing = h->holds_nothing;
	if (p->state == PEER_DOWN && p->answers < PING_UP_COUNT)
		return true;
	if (is_slow(p)) {
		p->state = PEER_SUSPECT;
		return true;
	}
	if (p->state != PEER_UP)
		p->up_since_us = now;
	p->state = PEER_UP;
	return true;
}

static void note_read(struct peer *p, usec_t took_us)
{
	usec_t off_us = took_us > p->read_us ? took_us - p->read_us : p->read_us - took_us;
	p->read_off_us = smooth(p->read_off_us, off_us);
	p->read_us = smooth(p->read_us, took_us);
}

void detector_read_abandoned(struct node_core *core, node_id node, usec_t waited_us)
{
	struct peer *p = peer_of(core, node);
	if (p && waited_us > p->read_us)
		note_read(p, waited_us);
}

void detector_request_refused(struct node_core *core, node_id node)
{
	struct peer *p = peer_of(core, node);
	if (!p)
		return;
	p->timeouts = 0;
	p->refused_us = core->now.mono_us;
}

void detector_request_answered(struct node_core *core, node_id node, bool read, usec_t took_us)
{
	struct peer *p = peer_of(core, node);
	if (!p)
		return;
	p->timeouts = 0;
	if (read)
		note_read(p, took_us);
}

void detector_replica_answered(struct node_core *core, node_id node, enum replica_work work, usec_t took_us)
{
	KV_ASSERT(work < REPLICA_WORK_COUNT);
	struct peer *p = peer_of(core, node);
	if (!p)
		return;
	p->took[work].count++;
	p->took[work].us += took_us;
	if (work == REPLICA_WRITE)
		standing_wrote(core, node);
	detector_request_answered(core, node, work != REPLICA_WRITE, took_us);
}

void detector_request_failed(struct node_core *core, node_id node)
{
	struct peer *p = peer_of(core, node);
	if (!p)
		return;
	p->timeouts++;
	p->timed_out_us = core->now.mono_us;
	if (p->state == PEER_UP && COVER_IF(is_slow(p), detector_requests_time_out))
		p->state = PEER_SUSPECT;
}

usec_t detector_timeout_us(const struct node_core *core)
{
	return distance_allow_us(core, core->config.replica_timeout_us, 1);
}

enum peer_state detector_state(const struct node_core *core, node_id node)
{
	if (node == core->self)
		return PEER_SELF;
	if (node >= NODES_MAX || !core->detector->peers[node].known)
		return PEER_DOWN;
	return core->detector->peers[node].state;
}

uint64_t detector_silent_ms(const struct node_core *core, node_id node)
{
	KV_ASSERT(node < NODES_MAX);
	const struct peer *p = &core->detector->peers[node];
	if (!p->known || p->state == PEER_UP)
		return 0;
	return (core->now.mono_us - MIN(p->heard_us, core->now.mono_us)) / USEC_PER_MSEC;
}

bool detector_is_reachable(const struct node_core *core, node_id node)
{
	return detector_state(core, node) != PEER_DOWN;
}

node_id detector_first_unreachable(const struct node_core *core)
{
	for (node_id i = 0; i < core->map->desc.node_count; i++) {
		if (core->map->desc.nodes[i].state != NODE_REMOVED && !detector_is_reachable(core, i))
			return i;
	}
	return NODE_NONE;
}

bool detector_others_hear(const struct node_core *core, node_id node)
{
	KV_ASSERT(node < NODES_MAX);
	usec_t reached_us = core->detector->peers[node].probe.reached_us;
	usec_t believed_us = distance_allow_us(core, PROBE_AGAIN_US + PROBE_TIMEOUT_US, 1);
	return reached_us != 0 && core->now.mono_us < reached_us + believed_us;
}

/** True if the heartbeats of P arrive. */
static bool asks(const struct node_core *core, const struct peer *p)
{
	return p->asked_us != 0 && core->now.mono_us < p->asked_us + PING_SUSPECT_US;
}

bool detector_link_is_bad(const struct node_core *core, node_id node)
{
	if (node >= NODES_MAX || !core->detector->peers[node].known)
		return false;
	const struct peer *p = &core->detector->peers[node];
	bool silent = core->now.mono_us >= silent_since_us(p) + PING_SUSPECT_US;
	return silent && (asks(core, p) || detector_others_hear(core, node));
}

/** Its answers would take the same link as its heartbeats, so it is ours that do not arrive. */
static bool is_one_way(const struct node_core *core, node_id node)
{
	const struct peer *p = &core->detector->peers[node];
	return p->state == PEER_DOWN && asks(core, p) && detector_link_is_bad(core, node);
}

bool detector_others_may_hold(const struct node_core *core)
{
	const struct map_desc *map = &core->map->desc;
	for (uint32_t i = 0; i < map->node_count; i++) {
		const struct peer *p = &core->detector->peers[map->nodes[i].index];
		bool has_said = p->holds_nothing && core->now.mono_us < p->heard_us + 2 * PING_INTERVAL_US;
		if (p->known && map->nodes[i].state != NODE_STAGED && !has_said)
			return true;
	}
	return false;
}

bool detector_disk_is_low(const struct node_core *core, node_id node)
{
	if (node == core->self)
		return core->disk.state.low;
	return node < NODES_MAX && core->detector->peers[node].disk.low;
}

bool detector_is_degraded(const struct node_core *core, node_id node)
{
	if (node == core->self)
		return core->disk.state.degraded;
	return node < NODES_MAX && core->detector->peers[node].disk.degraded;
}

bool detector_is_stalled(const struct node_core *core, node_id node)
{
	if (node == core->self)
		return core->disk.state.stalled;
	return node < NODES_MAX && core->detector->peers[node].disk.stalled;
}

bool detector_is_unsure(const struct node_core *core, node_id node)
{
	KV_ASSERT(node < NODES_MAX);
	const struct peer *p = &core->detector->peers[node];
	return p->state != PEER_UP || !p->welcome.answers || p->starting_cores != 0 || p->starting_answer ||
	       p->disk.stalled || core->now.mono_us >= p->heard_us + PROBE_FRESH_US;
}

void detector_tell(const struct node_core *core, node_id node, struct status_peer *ret)
{
	KV_ASSERT(node < NODES_MAX);
	const struct peer *p = &core->detector->peers[node];
	const struct disk_state *disk = node == core->self ? &core->disk.state : &p->disk;
	*ret = (struct status_peer){
		.index = node,
		.state = detector_state(core, node),
		.round_trip_us = p->round_trip_us,
		.link_bad = detector_link_is_bad(core, node),
		.degraded = disk->degraded,
		.health = node == core->self ? core->health->value : p->health,
		.disk_p99_us = disk->p99_us,
		.disk_free_pct = disk->free_pct,
		.disk_low = disk->low,
		.one_way = is_one_way(core, node),
		.owes_region = catch_up_awaits(core, node),
	};
}

enum { CLOCK_STEP_MS = MAX_DRIFT_MS / 5 }; /* less is left to the heartbeats */

void detector_clock_gained(struct node_core *core, int64_t gained_us)
{
	int64_t gained_ms = gained_us / (int64_t)USEC_PER_MSEC;
	if (gained_ms > -CLOCK_STEP_MS && gained_ms < CLOCK_STEP_MS)
		return;
	if (gained_ms > 0) {
		core->detector->jumped_from =
			hlc_from_wall_us(core->now.wall_us - MIN((usec_t)gained_us, core->now.wall_us));
		core->detector->jumped_ms = (uint64_t)gained_ms;
	} else {
		core->detector->set_back_ms += (uint64_t)-gained_ms;
	}
	for (node_id i = 0; i < core->detector->peers_end; i++) {
		struct peer *p = &core->detector->peers[i];
		if (p->clock_us == 0)
			continue;
		p->clock_ahead_ms -= gained_ms;
		core->detector->ping_us = core->now.mono_us;
	}
}

bool detector_clock_differs(const struct node_core *core, node_id node)
{
	KV_ASSERT(node < NODES_MAX);
	/* A hybrid clock may run ahead of its physical one by the drift it allows, never behind it. */
	int64_t ahead_ms = core->detector->peers[node].clock_ahead_ms;
	return ahead_ms > 2 * (int64_t)MAX_DRIFT_MS || ahead_ms < -(int64_t)MAX_DRIFT_MS;
}

bool detector_clock_is_off(const struct node_core *core)
{
	uint32_t disagree = 0, others = 0;
	for (node_id i = 0; i < core->detector->peers_end; i++) {
		const struct peer *p = &core->detector->peers[i];
		disagree += p->known && p->state == PEER_UP && detector_clock_differs(core, i);
		others += p->known;
	}
	return disagree * 2 > others + 1;
}

hlc_t detector_time(const struct node_core *core)
{
	int64_t far_ms[NODES_MAX]; /* in ascending order */
	uint32_t count = 0, nodes = 1;
	for (node_id i = 0; i < core->detector->peers_end; i++) {
		const struct peer *p = &core->detector->peers[i];
		nodes += p->known;
		if (!p->known || !detector_clock_differs(core, i))
			continue;
		uint32_t at = count++;
		for (; at > 0 && far_ms[at - 1] > p->clock_ahead_ms; at--)
			far_ms[at] = far_ms[at - 1];
		far_ms[at] = p->clock_ahead_ms;
	}
	uint32_t half = nodes / 2;
	if (count <= half)
		return core_clock(core);
	int64_t median_ms = far_ms[half] < 0 ? far_ms[half] : MAX(far_ms[count - 1 - half], (int64_t)0);
	int64_t now_ms = (int64_t)(core->now.wall_us / USEC_PER_MSEC) + median_ms;
	return median_ms == 0 ? core_clock(core) : hlc_from_ms((uint64_t)MAX(now_ms, (int64_t)0));
}

bool detector_confirms_clock(const struct node_core *core, usec_t since_us, int64_t ms)
{
	uint32_t agree = 0, others = 0;
	for (node_id i = 0; i < core->detector->peers_end; i++) {
		const struct peer *p = &core->detector->peers[i];
		agree += p->known && p->clock_us != 0 && p->clock_us >= since_us && p->clock_least_ms >= -ms;
		others += p->known;
	}
	return agree > 0 && (others - agree) * 2 <= others + 1;
}

bool detector_is_ahead_of_most(const struct node_core *core, int64_t ms)
{
	uint32_t behind = 0, others = 0;
	for (node_id i = 0; i < core->detector->peers_end; i++) {
		const struct peer *p = &core->detector->peers[i];
		behind += p->known && p->state == PEER_UP && p->clock_ahead_ms < -ms;
		others += p->known;
	}
	return behind * 2 > others + 1;
}

bool detector_confirms_setback(const struct node_core *core)
{
	return setback_wait_ms(core) > 0 && !detector_clock_is_off(core);
}
