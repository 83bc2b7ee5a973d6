/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/staleness.h"

#include "replication/model/catalog.h"
#include "replication/op/hints.h"
#include "replication/op/op.h"
#include "replication/peers/detector.h"
#include "replication/replica/partition.h"
#include "replication/replica/slot.h"

static uint64_t hash_of(const struct op *op) { return hash64_seeded(blob_slice(op->key), op->bucket) | 1; }

void staleness_release(struct node_core *core)
{
	free(core->staleness->checked);
	core->staleness->checked = NULL;
	for (node_id i = 0; i < NODES_MAX; i++)
		staleness_forget(core, i);
}

/* ---- telling ---- */

static bool is_write(const struct op *op)
{
	return opcode_has(op->opcode, IS_WRITE) || (op->opcode == OP_OUTCOME && !version_is_none(op->version));
}

/** True if OP was acknowledged and neither NODE nor a hint has it yet. */
static bool is_owed(const struct op *op, node_id node)
{
	if (!op->answered || !is_write(op) || op->phase == PHASE_FORWARDING)
		return false;
	int position = row_position(&op->row, node);
	return position >= 0 && !((op->holders | op->hinted) & 1u << position);
}

static usec_t owed_since_us(const struct node_core *core, node_id node)
{
	usec_t since_us = core->now.mono_us;
	const struct hmap_node *at = hmap_first(&core->ops);
	for (; at; at = hmap_next(&core->ops, at)) {
		const struct op *op = container_of(at, struct op, node);
		if (is_owed(op, node))
			since_us = MIN(since_us, op->started_us);
	}
	return since_us;
}

bool staleness_owes_quorum(struct node_core *core)
{
	for (const struct hmap_node *at = hmap_first(&core->ops); at; at = hmap_next(&core->ops, at)) {
		const struct op *op = container_of(at, struct op, node);
		if (!op->answered || !is_write(op) || op->holders == 0 || row_majority(&op->row, op->holders))
			continue;

		if (version_at_most(op->version, slots_floors(core->slots, op->partition)->promise))
			return true;
	}
	return false;
}

/** The life before may have known that it was behind, from a replica that cannot say so again. */
static void presume_behind(struct node_core *core)
{
	for (uint32_t p = core->config.shard; p < core->map->desc.partitions; p += core->config.shard_count) {
		struct row row = cluster_map_row(core->map, (uint16_t)p);
		if (row_position(&row, core->self) < 0)
			continue;

		for (uint32_t i = 0; i < row.count; i++) {
			if (row.nodes[i] != core->self)
				core->staleness->peers[row.nodes[i]].all.ahead_us =
					MAX(core->now.mono_us, (usec_t)1);
		}
	}
}

void staleness_set_map(struct node_core *core, const struct cluster_map *before)
{
	if (!before && core->config.incarnation > 1)
		presume_behind(core);

	uint32_t shards = core->config.shard_count;
	for (uint32_t p = core->config.shard; before && p < core->map->desc.partitions; p += shards) {
		struct row old = cluster_map_row(before, (uint16_t)p),
			   row = cluster_map_row(core->map, (uint16_t)p);
		int was = row_position(&old, core->self), is = row_position(&row, core->self);
		bool had = was >= 0 && old.old & 1u << was, has = is >= 0 && row.old & 1u << is;
		if (had || !has)
			continue;
		/* What the others told so far was about partitions that were here already. */
		COVER(staleness_new_copy);
		staleness_doubt(core, (uint16_t)p);
	}
}

void staleness_forget(struct node_core *core, node_id node)
{
	struct staleness_peer *p = &core->staleness->peers[node];
	free(p->lanes);
	*p = (struct staleness_peer){.missed_us = p->missed_us}; /* that ends with its hints */
}

void staleness_hinted(struct node_core *core, node_id node, usec_t since_us)
{
	struct staleness_peer *p = &core->staleness->peers[node];
	since_us = MAX(since_us, (usec_t)1);
	p->missed_us = p->missed_us ? MIN(p->missed_us, since_us) : since_us;
}

static hlc_t hlc_of_span(usec_t span_us) { return hlc_from_wall_us(span_us) + 1; }

hlc_t staleness_tell(struct node_core *core, node_id peer)
{
	struct staleness_peer *p = &core->staleness->peers[peer];
	if (!hints_are_counted(core, peer))
		return 0;
	if (hints_are_delivered(core, peer))
		p->missed_us = 0;
	usec_t since_us = owed_since_us(core, peer);
	if (p->missed_us)
		since_us = MIN(since_us, p->missed_us);
	hlc_t stamp = core_stamp(core), lag = hlc_of_span(core->now.mono_us - since_us);
	return lag < stamp ? stamp - lag : 0;
}

/* ---- hearing ---- */

/** What was known of all of the node's shards holds for each of its new ones. */
static void make_lanes(struct staleness_peer *p, uint32_t shards, uint32_t count)
{
	p->shards = shards;
	p->lanes = xrealloc(p->lanes, count * sizeof *p->lanes);
	for (uint32_t i = 0; i < count; i++)
		p->lanes[i] = p->all;
}

static void take_report(const struct node_core *core, struct staleness_report *lane, const struct msg *m)
{
	const struct msg_heartbeat *h = &m->heartbeat;
	uint64_t lag_ms = hlc_ms(m->hlc - h->stored_hlc) + 1;
	bool is_ahead = lag_ms > distance_allow_us(core, STALENESS_BEHIND_US, 1) / USEC_PER_MSEC;
	lane->ahead_us = is_ahead ? MAX(core->now.mono_us, (usec_t)1) : 0;

	if (h->map_epoch != core->map->desc.epoch)
		return;

	/* A lock may last long without any write, so it does not make this node behind. */
	lag_ms = MAX(lag_ms, (uint64_t)h->lock_age_ms);
	if (lag_ms >= h->sent_us / USEC_PER_MSEC || h->sent_us - lag_ms * USEC_PER_MSEC < lane->known_us)
		return;
	lane->known_us = h->sent_us - lag_ms * USEC_PER_MSEC;
	lane->told_us = h->sent_us;
}

static struct staleness_report worst_of(const struct staleness_report *lanes, uint32_t count)
{
	struct staleness_report worst = lanes[0];
	for (uint32_t i = 1; i < count; i++) {
		worst.known_us = MIN(worst.known_us, lanes[i].known_us);
		worst.told_us = MIN(worst.told_us, lanes[i].told_us);
		worst.ahead_us = MAX(worst.ahead_us, lanes[i].ahead_us);
	}
	return worst;
}

void staleness_hear(struct node_core *core, node_id from, const struct msg *m)
{
	const struct msg_heartbeat *h = &m->heartbeat;
	struct staleness_peer *p = &core->staleness->peers[from];
	/* An answer to an earlier life of this core carries the time of another clock. */
	bool ours = m->id > core->config.incarnation << 40 && h->sent_us <= core->now.mono_us;
	if (!ours || h->incarnation < p->incarnation || h->shards == 0 || h->shards > SHARDS_MAX)
		return;
	if (h->incarnation > p->incarnation) {
		p->incarnation = h->incarnation;
		p->life_us = core->now.mono_us;
	}
	if (h->stored_hlc == 0 || h->stored_hlc > m->hlc)
		return;

	uint32_t lane = m->shard / core->config.shard_count, count = detector_lane_count(core, h->shards);
	if (lane >= count)
		return; /* asked when the node had other shards */

	if (p->shards != h->shards)
		make_lanes(p, h->shards, count);
	take_report(core, &p->lanes[lane], m);
	p->all = worst_of(p->lanes, count);
	catch_up_hear(core, from, h->sent_us, /* is_ahead= */ p->all.ahead_us != 0);
}

void staleness_note_common(struct node_core *core, uint16_t partition, usec_t at_us)
{
	usec_t *common_us = &core->staleness->common_us[partition];
	*common_us = MAX(*common_us, at_us);
}

static bool is_behind_node(const struct node_core *core, uint16_t partition, node_id node)
{
	const struct staleness *s = core->staleness;
	usec_t ahead_us = s->peers[node].all.ahead_us;
	if (ahead_us == 0)
		return false;

	/* A silent node delivers no hints. What a quorum has acknowledged is here all the same after a comparison with a quorum. */
	return detector_state(core, node) != PEER_DOWN || s->common_us[partition] < ahead_us;
}

bool staleness_lags_in(const struct node_core *core, uint16_t partition, const struct row *row)
{
	const struct hint_target *own = core->hints->targets[core->self];
	bool has_own_hints = own && (own->pending > 0 || own->dirty_count > 0);
	if (has_own_hints && hints_owe_node(core, core->self, partition))
		return true;

	for (uint32_t i = 0; i < row->count; i++) {
		if (is_behind_node(core, partition, row->nodes[i]))
			return true;
	}
	return false;
}

bool staleness_is_behind(const struct node_core *core, node_id node)
{
	if (hints_pending(core, node) > 0 || hints_dirty(core, node) > 0)
		return true;

	return node == core->self ? core->staleness->is_behind
				  : backlog_pending(&core->detector->reported, node) > 0;
}

static bool has_ahead_peer(const struct node_core *core)
{
	for (node_id i = 0; i < core->detector->peers_end; i++) {
		if (core->staleness->peers[i].all.ahead_us != 0)
			return true;
	}
	return false;
}

/** Returns whether this node is behind in PARTITION, and can catch up. Without a quorum there is nothing to compare it with. */
static bool catch_up(struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	if (row_position(&row, core->self) < 0)
		return false;

	uint32_t reachable = 0, ahead = 0;
	for (uint32_t i = 0; i < row.count; i++) {
		reachable |= detector_is_reachable(core, row.nodes[i]) ? 1u << i : 0;
		ahead |= is_behind_node(core, partition, row.nodes[i]) ? 1u << i : 0;
	}
	if (!row_majority(&row, reachable))
		return false;

	if ((ahead & ~reachable) != 0)
		core->hooks.missed(core, &row);
	return ahead != 0;
}

void staleness_tick(struct node_core *core)
{
	struct staleness *s = core->staleness;
	s->is_behind &= has_ahead_peer(core);
	if (!has_ahead_peer(core) || core->now.mono_us < s->looked_us + STALENESS_LOOK_US)
		return;

	s->looked_us = core->now.mono_us;
	s->is_behind = false;
	for (uint32_t p = core->config.shard; p < core->map->desc.partitions; p += core->config.shard_count)
		s->is_behind |= catch_up(core, (uint16_t)p);
}

/* ---- this node's own copy ---- */

static int own_find(const struct staleness *s, uint64_t hash)
{
	for (uint32_t i = 0; i < s->own_count; i++) {
		if (s->own[i].hash == hash)
			return (int)i;
	}
	return -1;
}

/** This node's copy has VER of the key, or a newer one. */
static void own_has(struct staleness *s, uint64_t hash, struct version ver)
{
	int at = own_find(s, hash);
	if (at >= 0 && version_at_most(s->own[at].ver, ver))
		s->own[at] = s->own[--s->own_count];
}

void staleness_doubt(struct node_core *core, uint16_t partition)
{
	core->staleness->joined_us[partition] = MAX(core->now.mono_us, (usec_t)1);
}

void staleness_write_answered(struct node_core *core, const struct op *op)
{
	struct staleness *s = core->staleness;
	int own = row_position(&op->row, core->self);
	if (!is_write(op) || own < 0 || op->phase == PHASE_FORWARDING || op->holders & 1u << own)
		return;
	uint64_t hash = hash_of(op);
	int at = own_find(s, hash);
	if (at >= 0) {
		s->own[at].ver = version_max(s->own[at].ver, op->version);
		return;
	}
	if (s->own_count == STALENESS_OWN_MAX) {
		s->own_count = 0;
		s->own_lost_us = core->now.mono_us;
		return;
	}
	s->own[s->own_count++] = (struct staleness_own){.hash = hash, .ver = op->version};
}

void staleness_write_over(struct node_core *core, const struct op *op)
{
	int own = row_position(&op->row, core->self);
	if (core->staleness->own_count > 0 && own >= 0 && op->holders & 1u << own)
		own_has(core->staleness, hash_of(op), op->version);
}

/**
 * What was acknowledged before the read began is known. While the row changes a majority of each set must have answered: the new
 * members may have gone on alone, and only they refuse who does not know that yet.
 */
static bool told_majority(const struct op *op)
{
	uint32_t bits = 0;
	for (uint32_t i = 0; i < op->row.count; i++)
		bits |= op->replies[i].valid ? 1u << i : 0;
	return row_majority(&op->row, bits);
}

/** Position of this node's own copy in the operation's row; -1 if it has none, or one that is still being filled. */
static int own_copy(const struct node_core *core, const struct op *op)
{
	int own = row_position(&op->row, core->self);
	return own >= 0 && (op->row.old & 1u << own) ? own : -1;
}

void staleness_read_over(struct node_core *core, const struct op *op)
{
	struct staleness *s = core->staleness;
	int own = own_copy(core, op);
	if (own < 0 || !told_majority(op))
		return;
	const struct op_reply *reply = &op->replies[own];
	if (!reply->valid || !version_equal(reply->ver, op->best.rec.ver))
		return;
	uint64_t hash = hash_of(op);
	own_has(s, hash, reply->ver);
	if (!s->checked) {
		s->checked_capacity = core->config.checked_max ? core->config.checked_max : STALENESS_KEYS_MAX;
		s->checked = xcalloc(s->checked_capacity, sizeof s->checked[0]);
	}
	s->checked[hash / 2 % s->checked_capacity] =
		(struct staleness_key){.hash = hash, .read_us = op->read.read_us};
}

/** When the read began that last found this node's copy of the key the newest of a majority; 0: none known. */
static usec_t checked_us(const struct staleness *s, uint64_t hash)
{
	if (!s->checked)
		return 0;
	const struct staleness_key *k = &s->checked[hash / 2 % s->checked_capacity];
	return k->hash == hash ? k->read_us : 0;
}

usec_t staleness_known_us(struct node_core *core, const struct op *op)
{
	const struct staleness *s = core->staleness;
	uint64_t hash = hash_of(op);
	if (own_copy(core, op) < 0 || own_find(s, hash) >= 0)
		return 0;
	usec_t known_us = core->now.mono_us;
	usec_t joined_us = s->joined_us[op->partition];
	/* Earlier lives of this core were over when it started, before any read of this one. */
	usec_t check_us = MAX(s->own_lost_us, (usec_t)(core->config.incarnation > 1));
	check_us = MAX(check_us, joined_us);
	/* Who has left the row may owe something still, and is not asked about it. */
	check_us = MAX(check_us, partition_at(core, op->partition)->row_us);
	for (uint32_t i = 0; i < op->row.count; i++) {
		const struct staleness_peer *p = &s->peers[op->row.nodes[i]];
		if (op->row.nodes[i] == core->self)
			continue;
		known_us = MIN(known_us, p->all.told_us >= joined_us ? p->all.known_us : 0);
		if (p->incarnation > 1)
			check_us = MAX(check_us, p->life_us);
	}
	return checked_us(s, hash) >= check_us ? known_us : 0;
}

/** True if NODE may have acknowledged a write before the bound of OP that this node's copy lacks. */
static bool may_owe(const struct node_core *core, const struct op *op, node_id node)
{
	const struct staleness *s = core->staleness;
	if (node == core->self)
		return s->own_lost_us > checked_us(s, hash_of(op)) || own_find(s, hash_of(op)) >= 0;

	const struct staleness_peer *p = &s->peers[node];
	if (p->all.known_us == 0 || p->all.told_us < s->joined_us[op->partition])
		return true;
	return core->now.mono_us - p->all.known_us > op->read.staleness_max_us;
}

/** True if each acknowledged write of BUCKET is on a quorum. One that promotes writes has taken eventual ones before it got its name. */
static bool has_only_strong_writes(const struct node_core *core, uint32_t bucket)
{
	const struct catalog_bucket *named = core->catalog ? catalog_bucket_numbered(core->catalog, bucket) : NULL;
	if (!named || !named->policy.strong_writes)
		return false;

	return !catalog_bucket_is_unconfirmed(named) && !named->policy.promotes;
}

uint32_t staleness_owing(const struct node_core *core, const struct op *op)
{
	KV_ASSERT(op->level == LEVEL_BOUNDED);
	if (has_only_strong_writes(core, op->bucket))
		return 0;

	uint32_t up = 0, responsive = standing_better(core, &op->row, STANDING_HUNG);
	bool is_owed_any = false;
	for (uint32_t i = 0; i < op->row.count; i++) {
		enum peer_state state = detector_state(core, op->row.nodes[i]);
		if ((state != PEER_UP && state != PEER_SELF) || !(responsive & 1u << i))
			continue;
		up |= 1u << i;
		is_owed_any |= may_owe(core, op, op->row.nodes[i]);
	}

	int own = own_copy(core, op);
	return own < 0 || is_owed_any ? up : 1u << own;
}

uint32_t staleness_of_read(const struct node_core *core, const struct op *op)
{
	if (op->level == LEVEL_STRONG)
		return 1;
	/* What is known is known of the own copy: nothing, if that has not answered. */
	int own = own_copy(core, op);
	usec_t own_us = own >= 0 && op->replies[own].valid ? op->read.known_us : 0;
	usec_t known_us = told_majority(op) ? op->read.read_us : own_us;
	if (known_us == 0)
		return 0;
	usec_t age_us = core->now.mono_us - known_us;
	return (uint32_t)MIN(age_us / USEC_PER_MSEC + 1, (usec_t)UINT32_MAX);
}
