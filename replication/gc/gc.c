/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Which partition's tombstones are collected, when, and by which of its replicas.
 */
#include "replication/gc/gc.h"

#include "base/mutant.h"
#include "replication/gc/gc_session.h"
#include "replication/gc/prune.h"
#include "replication/op/staleness.h"
#include "replication/peers/detector.h"
#include "replication/peers/distance.h"
#include "replication/replica/partition.h"
#include "replication/tree/tree.h"

enum {
	LOOKS_A_TICK = 64, /* partitions */
	/* Of each replica for those before it. More than some ticks: of two sessions that begin at once neither comes to an end, and both would
	   rest equally long before the next. */
	PATIENCE_MIN_US = 250 * 1000,
	PATIENCE_TRIPS = 4, /* between regions, their rests can begin a whole session apart */
	HANDOFF_STALL_US = 30 * 1000 * 1000,
};

_Static_assert(GC_NOTHING == DUE_NEVER, "due_end_of gives the times of a purge");

void gc_stored(struct node_core *core, uint16_t partition, const struct record *rec)
{
	hlc_t end = due_end_of(rec);
	if (end == GC_NOTHING) /* most are so, and the partition's memory is not needed */
		return;
	struct gc_partition *g = &core->gc->items[partition];
	g->oldest = MIN(g->oldest, end);
}

bool gc_is_up(const struct node_core *core, node_id node)
{
	enum peer_state state = detector_state(core, node);
	return state == PEER_UP || state == PEER_SELF;
}

/* ---- when ---- */

/** Between two looks at a partition. */
static usec_t look_interval_us(const struct node_core *core)
{
	const struct core_config *c = &core->config;
	return c->gc_interval_us ? c->gc_interval_us : MIN(GC_INTERVAL_US, c->gc_grace_ms * USEC_PER_MSEC / 4);
}

static uint32_t slack_ms(const struct node_core *core)
{
	return MIN(core->config.gc_grace_ms / 16, (uint32_t)(GC_REST_MAX_US / USEC_PER_MSEC));
}

/** What became of no use before then may be collected. */
static hlc_t grace_end(const struct node_core *core) { return core_ago(core, core->config.gc_grace_ms); }

/** What became of no use before then is worth a session: a little more, so that one collects many. */
static hlc_t worth_end(const struct node_core *core)
{
	return core_ago(core, (uint64_t)core->config.gc_grace_ms + slack_ms(core));
}

static bool has_mortals(const struct node_core *core, uint16_t partition)
{
	struct due_mortals mortals = due_mortals_of(core, partition);
	return mortals.ttls > 0 || mortals.tombstones > 0;
}

/** A seal that no drop floor has followed: some record may be missing somewhere, and pushes of it are refused. */
static bool is_unfinished(struct node_core *core, uint16_t partition)
{
	const struct partition *p = partition_at(core, partition);
	return version_less(p->drop, p->seal);
}

static node_id first_away(const struct node_core *core, const struct row *row)
{
	for (uint32_t i = 0; i < row->count; i++) {
		if (!gc_is_up(core, row->nodes[i]))
			return row->nodes[i];
	}
	return NODE_NONE;
}

/** How many of the replicas come before this node. */
static uint32_t rank_of(const struct node_core *core, const struct row *row)
{
	uint32_t rank = 0;
	for (uint32_t i = 0; i < row->count; i++)
		rank += row->nodes[i] < core->self;
	return rank;
}

static bool is_my_turn(const struct node_core *core, const struct gc_partition *g, const struct row *row)
{
	usec_t least_us = distance_allow_us(core, PATIENCE_MIN_US, PATIENCE_TRIPS);
	usec_t patience_us = rank_of(core, row) * MAX(2 * look_interval_us(core), least_us);
	return core->now.mono_us >= MAX(g->due_us, g->rest_us) + patience_us || MUTANT(gctime);
}

/** True if a session may begin, as far as others are concerned; notes who stands in its way. */
static bool others_let(const struct node_core *core, struct gc_partition *g, const struct row *row)
{
	node_id away = MUTANT(gctime) || MUTANT(gcnoall) ? NODE_NONE : first_away(core, row);
	if (away != NODE_NONE)
		g->blocked_by = away;
	return away == NODE_NONE && is_my_turn(core, g, row);
}

/** True while a replica that has returned gets its hints. A seal would refuse them, and SYNC is much slower. */
static bool awaits_handoff(const struct node_core *core, const struct row *row)
{
	bool returned = false, behind = false;
	for (uint32_t i = 0; i < row->count; i++) {
		node_id node = row->nodes[i];
		const struct peer *p = &core->detector->peers[node];
		if (!gc_is_up(core, node) ||
		    detector_disk_is_low(core, node)) /* a full disk needs the purge first */
			return false;
		behind |= staleness_is_behind(core, node) || (node != core->self && !p->welcome.answers);
		returned |= node != core->self && core->now.mono_us < p->up_since_us + GC_HANDOFF_US;
	}
	return returned && behind;
}

/**
 * A tombstone that an interrupted purge has left here is refused by the replicas that have dropped it, so they seem to stay behind.
 * If the handoff takes long, such tombstones are purged under the present SEAL, which refuses no further hint.
 */
static bool may_stall_handoff(const struct node_core *core, const struct gc_partition *g, struct version seal)
{
	return !version_is_none(seal) && g->oldest <= seal.hlc && core->now.mono_us >= g->due_us + HANDOFF_STALL_US;
}

static void nothing_to_do(const struct node_core *core, struct gc_partition *g)
{
	g->due_us = 0;
	g->blocked_by = NODE_NONE;
	g->clean_us = core->now.mono_us;
}

void gc_looked_after(struct node_core *core, uint16_t partition)
{
	struct gc_partition *g = &core->gc->items[partition];
	/* Longer than it takes between two steps that are heard of here. */
	usec_t while_us = MAX(2 * look_interval_us(core), GC_STEP_US);
	g->due_us = 0;
	g->rest_us = MAX(g->rest_us, core->now.mono_us + while_us);
}

/* ---- sessions ---- */

static struct gc_session **session_of(struct node_core *core, uint16_t partition)
{
	for (uint32_t i = 0; i < GC_SESSIONS_MAX; i++) {
		struct gc_session *s = core->gc->sessions[i];
		if (s && s->partition == partition)
			return &core->gc->sessions[i];
	}
	return NULL;
}

static struct gc_session **free_place(struct node_core *core)
{
	for (uint32_t i = 0; i < GC_SESSIONS_MAX; i++) {
		if (!core->gc->sessions[i])
			return &core->gc->sessions[i];
	}
	return NULL;
}

static void end_session(struct node_core *core, struct gc_session *s)
{
	struct gc_session **place = session_of(core, s->partition);
	KV_ASSERT(place && *place == s);
	*place = NULL;
	gc_session_free(core, s);
}

void gc_session_looked(struct node_core *core, struct gc_session *s)
{
	uint16_t partition = s->partition;
	struct gc_partition *g = &core->gc->items[partition];
	struct row row = cluster_map_row(core->map, partition);
	g->oldest = MIN(g->oldest, s->found);
	if (g->oldest <= s->old && others_let(core, g, &row)) {
		gc_session_go(core, s);
		return;
	}
	if (g->oldest > s->old)
		nothing_to_do(core, g);
	end_session(core, s);
}

void gc_session_complete(struct node_core *core, struct gc_session *s)
{
	struct gc_partition *g = &core->gc->items[s->partition];
	COVER(gc_complete);
	core->stats.gc_sessions++;
	g->oldest = MIN(g->oldest, s->found);
	g->rest_us = core->now.mono_us + slack_ms(core) * USEC_PER_MSEC;
	nothing_to_do(core, g);
	end_session(core, s);
}

void gc_session_abort(struct node_core *core, struct gc_session *s, node_id node)
{
	struct gc_partition *g = &core->gc->items[s->partition];
	COVER(gc_aborted);
	core->stats.gc_aborted++;
	g->oldest = 0;
	if (node != NODE_NONE)
		g->blocked_by = node;
	end_session(core, s);
}

/* ---- the pass over all partitions ---- */

static bool can_be_looked_at(struct node_core *core, uint16_t partition, const struct row *row)
{
	return row_position(row, core->self) >= 0 && !row->move && partition_serves(core, partition) &&
	       tree_is_ready(core, partition) && !due_is_loading(core, partition) && !session_of(core, partition);
}

/** True if the partition has, or may have, something that is worth a session. */
static bool is_due(struct node_core *core, uint16_t partition)
{
	struct gc_partition *g = &core->gc->items[partition];
	struct due_partition *rows = due_is_complete(core, partition) ? &core->due->of[partition] : NULL;
	if (rows && rows->added_ms != DUE_NEVER) {
		g->oldest = MIN(g->oldest, hlc_from_ms(rows->added_ms));
		rows->added_ms = DUE_NEVER;
	}
	if (g->oldest == 0 && !has_mortals(core, partition))
		g->oldest = GC_NOTHING;
	if (g->oldest > worth_end(core) && !is_unfinished(core, partition)) {
		nothing_to_do(core, g);
		return false;
	}
	if (g->due_us == 0)
		g->due_us = core->now.mono_us;
	return core->now.mono_us >= g->rest_us;
}

static void look_at(struct node_core *core, uint16_t partition, struct gc_session **place)
{
	struct gc_partition *g = &core->gc->items[partition];
	struct row row = cluster_map_row(core->map, partition);
	if (row_position(&row, core->self) < 0)
		nothing_to_do(core, g);
	if (!can_be_looked_at(core, partition, &row) || !is_due(core, partition))
		return;
	bool unfinished = is_unfinished(core, partition), known = g->oldest != 0;
	if ((known || unfinished) && !others_let(core, g, &row))
		return;
	struct version seal = partition_at(core, partition)->seal;
	bool keeps_seal = !unfinished && awaits_handoff(core, &row);
	if (keeps_seal && !COVER_IF(may_stall_handoff(core, g, seal), gc_during_handoff))
		return;
	struct version floor = keeps_seal ? seal : version_max(version_floor(grace_end(core)), seal);
	struct gc_session *s = *place =
		gc_session_new(core, partition, floor, keeps_seal ? seal.hlc : worth_end(core));
	if (unfinished)
		gc_session_go(core, s);
	else
		gc_session_look(core, s);
}

static void end_pass(struct gc *gc)
{
	gc->blocked = 0;
	for (uint32_t i = 0; i < gc->count; i++)
		gc->blocked += gc->items[i].blocked_by != NODE_NONE;
}

static void walk(struct node_core *core)
{
	struct gc *gc = core->gc;
	struct gc_session **place;
	for (uint32_t looks = 0; gc->next < gc->count && looks < LOOKS_A_TICK; looks++) {
		if (!(place = free_place(core)))
			return;
		look_at(core, (uint16_t)gc->next, place);
		gc->next += core->config.shard_count;
	}
	if (gc->next >= gc->count)
		end_pass(gc);
}

void gc_tick(struct node_core *core)
{
	struct gc *gc = core->gc;
	for (uint32_t i = 0; i < GC_SESSIONS_MAX; i++) {
		if (gc->sessions[i])
			gc_session_tick(core, gc->sessions[i]);
	}
	unfinished_tick(core);
	prune_tick(core, look_interval_us(core));
	bool able = partitions_are_loaded(core) && core_is_ready(core) && !detector_clock_is_off(core);
	if (!able || core_yields(core))
		return;
	if (gc->next < gc->count) {
		walk(core);
	} else if (core->now.mono_us >= gc->pass_us + look_interval_us(core)) {
		gc->pass_us = core->now.mono_us;
		gc->next = core->config.shard;
	}
}

/* ---- life ---- */

static void end_sessions(struct node_core *core)
{
	for (uint32_t i = 0; i < GC_SESSIONS_MAX; i++) {
		if (core->gc->sessions[i])
			gc_session_abort(core, core->gc->sessions[i], NODE_NONE);
	}
}

void gc_set_map(struct node_core *core)
{
	struct gc *gc = core->gc;
	end_sessions(core);
	if (gc->items)
		return;
	gc->count = core->map->desc.partitions;
	gc->next = gc->count;
	gc->pass_us = core->now.mono_us;
	gc->items = xcalloc(gc->count, sizeof gc->items[0]);
	for (uint32_t i = 0; i < gc->count; i++)
		gc->items[i].runner = gc->items[i].blocked_by = NODE_NONE;
}

void gc_release(struct node_core *core)
{
	for (uint32_t i = 0; i < GC_SESSIONS_MAX; i++) {
		if (core->gc->sessions[i])
			end_session(core, core->gc->sessions[i]);
	}
	gc_member_release(core);
	prune_release(core);
	free(core->gc->items);
	core->gc->items = NULL;
}

static uint64_t clean_age_ms(const struct node_core *core, const struct gc_partition *g)
{
	if (g->due_us == 0)
		return 0;
	return g->clean_us == 0 ? UINT64_MAX : (core->now.mono_us - g->clean_us) / USEC_PER_MSEC;
}

void gc_report(struct node_core *core, struct msg_repair *ret)
{
	ret->purge_age_ms = 0;
	ret->purge_blocked = 0;
	ret->purge_blocked_by = NODE_NONE;
	for (uint32_t i = core->config.shard; i < core->gc->count; i += core->config.shard_count) {
		const struct gc_partition *g = &core->gc->items[i];
		ret->purge_age_ms = MAX(ret->purge_age_ms, clean_age_ms(core, g));
		if (g->blocked_by == NODE_NONE)
			continue;
		ret->purge_blocked++;
		ret->purge_blocked_by = g->blocked_by;
	}
}
