/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/handoff/hint_replay.h"

#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/handoff/hint_hand.h"
#include "replication/handoff/hint_push.h"
#include "replication/model/quorum.h"
#include "replication/op/staleness.h"
#include "replication/peers/detector.h"
#include "replication/peers/transfer.h"
#include "replication/repair/exchange.h"

/** Failed exchanges of a partition until all its records are pushed. */
enum { EXCHANGES_FAILED_MAX = 3 };

void hint_replay_at(struct hint_target *t, uint32_t partition, bool whole)
{
	t->partition = partition;
	t->whole = whole;
	t->whole_failed = false;
	t->has_after = false;
	t->page_last = false;
}

static disk_scan_fn hint_replay_scan_done;

void hint_replay_read(struct node_core *core, struct hint_target *t, enum hint_phase phase)
{
	KV_ASSERT(t->partition < core->map->desc.partitions);
	t->phase = phase;
	t->scan_outdated = false;
	struct disk_scan scan = {.table = t->whole ? DISK_DATA : DISK_HINT,
				 .chore = phase == HINT_COUNTING ? CHORE_NONE : CHORE_HINTS,
				 .target = t->node,
				 .partition = (uint16_t)t->partition,
				 .onward = phase == HINT_COUNTING,
				 .has_after = t->has_after,
				 .after = t->after,
				 .rows_max = BUGGIFY(core, hint_page_short) ? 1 : HINT_PAGE_ITEMS,
				 .bytes_max = SCAN_SIZE_MAX};
	scan.after.table = scan.table;
	actions_hold(core->out, t->after_key);
	core_scan(core, &scan, hint_replay_scan_done, t);
}

void hint_replay_remember(struct hint_target *t, const struct disk_key *key)
{
	struct blob *name = blob_new(key->key);
	KV_ASSERT(name);
	blob_unref(t->after_key);
	t->after_key = name;
	t->after = *key;
	t->after.key = blob_slice(name);
	t->has_after = true;
}

static void drop_rows(struct hint_target *t)
{
	struct ilink *link;
	while ((link = ilist_pop_front(&t->rows)))
		free(container_of(link, struct hint_row, link));
}

void hint_replay_release(struct node_core *core)
{
	for (size_t i = 0; i < NODES_MAX; i++) {
		if (core->hints->targets[i])
			drop_rows(core->hints->targets[i]);
	}
}

static void note_owed_since(struct hint_target *t, uint64_t since_ms)
{
	if (t->owed_since_ms == 0 || since_ms < t->owed_since_ms)
		t->owed_since_ms = since_ms;
}

/* ---- counting, at start ---- */

/** Reads on from where the target stands, or ends the count. A shard that owns no partition is at the end from the start. */
static void count_on(struct node_core *core, struct hint_target *t)
{
	if (t->partition < core->map->desc.partitions) {
		hint_replay_read(core, t, HINT_COUNTING);
		return;
	}

	t->phase = HINT_IDLE;
	if (t->pending > 0 || t->dirty_count > 0)
		staleness_hinted(core, t->node, /* since_us= */ 0);
}

void hint_replay_count(struct node_core *core, struct hint_target *t)
{
	hint_replay_at(t, core->config.shard, /* whole= */ false);
	count_on(core, t);
}

static bool is_ours(const struct node_core *core, uint32_t partition)
{
	return partition < core->map->desc.partitions && partition % core->config.shard_count == core->config.shard;
}

/**
 * Pages run across partitions, so a target without hints costs one read. Hints written meanwhile may be counted twice; the first
 * pass puts that right.
 */
static void counted_page(struct node_core *core, struct hint_target *t, const struct disk_row *rows, uint32_t count,
			 bool done)
{
	for (uint32_t i = 0; i < count; i++) {
		if (!is_ours(core, rows[i].key.partition))
			continue;
		if (rows[i].key.leaf == HINT_MARK_LEAF) {
			hints_found_mark(t, rows[i].key.partition);
			continue;
		}
		hints_set_keyed(t, rows[i].key.partition, true);
		if (t->pending < core->config.hints_max)
			t->pending++;

		hlc_t created;
		if (hints_parse(rows[i].value, &(struct version){0}, &created))
			note_owed_since(t, hlc_ms(created));
	}
	KV_ASSERT(done || count > 0);
	uint32_t next = done ? core->map->desc.partitions : rows[count - 1].key.partition;
	/* The rest of another shard's partition is not read. */
	while (next < core->map->desc.partitions && !is_ours(core, next))
		next++;
	hint_replay_at(t, next, /* whole= */ false);
	if (!done && next == rows[count - 1].key.partition)
		hint_replay_remember(t, &rows[count - 1].key);
	count_on(core, t);
}

/* ---- passes ---- */

/**
 * The positions in ROW from which this node fetches what it missed, or 0 if it must wait. They form a quorum with this node, so one of them
 * has each write that a quorum of the others stored. An exchange with a full disk would not complete.
 */
static uint32_t own_sources(const struct node_core *core, const struct row *row)
{
	int own = row_position(row, core->self);
	KV_ASSERT(own >= 0);

	uint32_t sources = 0;
	for (uint32_t i = 0; i < row->count; i++) {
		if (detector_state(core, row->nodes[i]) == PEER_UP && !detector_disk_is_low(core, row->nodes[i]))
			sources |= 1u << i;
	}
	return row_old_majority(row, sources | 1u << own) ? sources : 0;
}

/** True if it is time to settle the target's mark of the partition: not while the target copies it in any case. */
static bool may_settle(const struct node_core *core, const struct hint_target *t, uint32_t partition)
{
	struct row row = cluster_map_row(core->map, (uint16_t)partition);
	int at = row_position(&row, t->node);
	return at >= 0 && row.old & 1u << at;
}

/** The first partition at or behind FROM of which there is something to tell; the map's count if there is none. */
static uint32_t next_owed(const struct node_core *core, const struct hint_target *t, uint32_t from)
{
	uint32_t p = from;
	for (; p < core->map->desc.partitions; p += core->config.shard_count) {
		if (hints_is_keyed(t, p) || (hints_is_dirty(t, p) && may_settle(core, t, p)))
			return p;
	}
	return core->map->desc.partitions;
}

static call_fn hint_replay_granted;

static void ask_credit(struct node_core *core, struct hint_target *t)
{
	/* Credit shares a receiver among its senders. This node's own pass is bounded by its window, and starts with the next tick. */
	if (t->node == core->self) {
		t->credit = UINT32_MAX;
		t->nearby_count = HINT_READS_MAX;
		t->phase = HINT_PUSHING;
		return;
	}

	t->phase = HINT_ASKING;
	struct msg *m = core_msg(core, OP_HINT_OPEN, 0, /* reply= */ false);
	m->shard = t->partition; /* names the partition's shard on both nodes, however many each has */
	m->hint.pending = MAX(t->pending, t->left) + t->dirty_count;
	call_start(core, &t->ask, t->node, core->config.shard, m, detector_timeout_us(core), hint_replay_granted);
	call_wait_while(&t->ask, transfer_delays_call);
}

/** Reads the hints of the partition at which the pass stands; those added from now on make it keyed again. */
static void scan_partition(struct node_core *core, struct hint_target *t)
{
	hints_set_keyed(t, t->partition, false);
	hint_replay_read(core, t, HINT_SCANNING);
}

static void begin_pass(struct node_core *core, struct hint_target *t)
{
	uint32_t first = next_owed(core, t, core->config.shard);
	if (first >= core->map->desc.partitions) {
		/* What is left waits for its target to become a full member. */
		t->has_backlog = false;
		t->next_us = core->now.mono_us + HINT_PASS_US;
		return;
	}

	/* A whole pass has delivered all that was owed when it began, although steady writes may never let the hints run out. */
	if (t->left == 0 && t->dirty_count == 0 && !t->pass_is_partial)
		t->owed_since_ms = MAX(t->owed_since_ms, t->pass_began_ms);

	t->added = 0;
	t->left = 0;
	t->pass_is_partial = false;
	t->pass_began_ms = core->now.wall_us / USEC_PER_MSEC;
	hint_replay_at(t, first, /* whole= */ false);
	ask_credit(core, t);
}

static void end_pass(struct node_core *core, struct hint_target *t)
{
	/* A key hinted again during the pass counts twice until the next one; the hints on disk never exceed the bound. */
	t->pending = MIN(t->left + t->added, core->config.hints_max);
	t->has_backlog &= t->pass_is_partial;
	t->phase = HINT_IDLE;
	t->next_us = core->now.mono_us + HINT_PASS_US;
}

static void exchanged(struct node_core *core, void *owner, bool complete, hlc_t began);

/** Compares the partition with the target's; false if that cannot be now. */
static bool exchange_partition(struct node_core *core, struct hint_target *t)
{
	struct row row = cluster_map_row(core->map, (uint16_t)t->partition);
	int at = row_position(&row, t->node);
	if (at < 0 || row_position(&row, core->self) < 0)
		return false;
	uint32_t peers = t->node == core->self ? own_sources(core, &row) : 1u << at;
	if (peers == 0 || !exchange_start(core, (uint16_t)t->partition, peers, EXCHANGE_PUSH, exchanged, t))
		return false;
	COVER(hint_exchange);
	t->phase = HINT_EXCHANGING;
	return true;
}

/** True if the partition's records can only be brought in step by pushing them all. */
static bool must_push_all(const struct node_core *core, const struct hint_target *t)
{
	if (t->node == core->self)
		return false;

	struct row row = cluster_map_row(core->map, (uint16_t)t->partition);
	return row_position(&row, core->self) < 0 || t->exchanges_failed >= EXCHANGES_FAILED_MAX;
}

static void next_partition(struct node_core *core, struct hint_target *t)
{
	hint_replay_at(t, next_owed(core, t, t->partition + core->config.shard_count), /* whole= */ false);
	if (t->partition >= core->map->desc.partitions)
		end_pass(core, t);
	else
		scan_partition(core, t);
}

static void settle_partition(struct node_core *core, struct hint_target *t)
{
	hint_replay_at(t, t->partition, /* whole= */ true);

	/* The only replica has nobody to catch up with: what it did not store has failed. */
	if (t->node == core->self && cluster_map_row(core->map, (uint16_t)t->partition).count == 1) {
		hints_set_dirty(core, t, t->partition, false);
		next_partition(core, t);
		return;
	}

	if (COVER_IF(must_push_all(core, t), hint_whole_partition)) {
		hint_replay_read(core, t, HINT_SCANNING);
		return;
	}
	if (exchange_partition(core, t))
		return;
	/* Its turn comes with the next pass. A tree gets ready and another exchange ends, but a move may be stuck. */
	t->exchanges_failed += cluster_map_row(core->map, (uint16_t)t->partition).move != NULL;
	t->pass_is_partial = true;
	next_partition(core, t);
}

static void end_whole(struct node_core *core, struct hint_target *t, bool complete)
{
	KV_ASSERT(t->whole);
	if (complete && !t->whole_failed)
		hints_set_dirty(core, t, t->partition, false);
	t->exchanges_failed = complete ? 0 : t->exchanges_failed + 1;
	next_partition(core, t);
}

static void exchanged(struct node_core *core, void *owner, bool complete, hlc_t began)
{
	struct hint_target *t = owner;
	if (t->phase != HINT_EXCHANGING)
		return;
	t->pass_is_partial |= began == 0;
	if (began == 0)
		next_partition(core, t);
	else
		end_whole(core, t, complete);
}

/** True if the pass may leave the partition with pushes in flight. Settling a mark and ending a pass need their results. */
static bool may_go_ahead(const struct node_core *core, const struct hint_target *t)
{
	return !t->whole && !hints_is_dirty(t, t->partition) &&
	       next_owed(core, t, t->partition + core->config.shard_count) < core->map->desc.partitions;
}

/** The partition's rows are all pushed: goes on to its mark, or to the next one. */
static void end_partition(struct node_core *core, struct hint_target *t)
{
	if (t->whole)
		end_whole(core, t, /* complete= */ true);
	else if (hints_is_dirty(t, t->partition) && may_settle(core, t, t->partition))
		settle_partition(core, t);
	else
		next_partition(core, t);
}

static void push_rows(struct node_core *core, struct hint_target *t)
{
	struct ilink *link;
	while (t->credit > 0 && hint_push_has_room(core, t) && (link = ilist_pop_front(&t->rows))) {
		struct hint_row *row = container_of(link, struct hint_row, link);
		t->credit--;
		hint_push_start(core, t, row);
		free(row);
	}
	if (!ilist_is_empty(&t->rows)) {
		if (t->credit == 0 && core->now.mono_us >= t->next_us)
			ask_credit(core, t);
		return;
	}
	if (!t->page_last && t->has_after)
		hint_replay_read(core, t, HINT_SCANNING);
	else if (!t->page_last)
		scan_partition(core, t); /* the pass has just got its credit */
	else if (t->in_flight == 0 || COVER_IF(may_go_ahead(core, t), hint_goes_ahead))
		end_partition(core, t);
}

void hint_replay_continue(struct node_core *core, struct hint_target *t)
{
	if (t->phase == HINT_PUSHING)
		push_rows(core, t);
}

static void stop_pass(struct node_core *core, struct hint_target *t)
{
	if (t->phase == HINT_EXCHANGING)
		exchange_cancel(core, t);
	call_cancel(core, &t->ask);
	drop_rows(t);
	if (t->partition < core->map->desc.partitions)
		hints_set_keyed(t, t->partition, true); /* there may be some that were read and not told */
	t->credit = 0;
	t->phase = HINT_IDLE;
	t->next_us = core->now.mono_us + HINT_REPLAY_DELAY_US + rng_below(&core->rng, HINT_REPLAY_DELAY_US);
}

/** The target answers and has done so for a while. */
static bool is_settled(const struct node_core *core, const struct hint_target *t)
{
	usec_t since_us = core->detector->peers[t->node].up_since_us;
	return core->now.mono_us >= since_us + HINT_REPLAY_DELAY_US;
}

static bool can_receive(const struct node_core *core, const struct hint_target *t)
{
	if (t->node == core->self)
		return !hints_disk_is_unfit(core);
	return detector_state(core, t->node) == PEER_UP;
}

/** True while the target cannot take writes, and for a moment after its return. */
static bool is_away(const struct node_core *core, const struct hint_target *t)
{
	if (!can_receive(core, t) || !is_settled(core, t) || detector_disk_is_low(core, t->node))
		return true;

	/* A quick restart goes unnoticed by the failure detector. */
	return core->now.mono_us < core->detector->peers[t->node].restarted_us + HINT_REPLAY_DELAY_US;
}

static void track_backlog(const struct node_core *core, struct hint_target *t)
{
	if (is_away(core, t))
		t->has_backlog = t->pass_is_partial = true;
	else if (t->has_backlog && hints_are_delivered(core, t->node))
		t->has_backlog = false;

	if (t->pending > 0 || t->dirty_count > 0)
		note_owed_since(t, core->now.wall_us / USEC_PER_MSEC);
	else
		t->owed_since_ms = 0;
}

static void tick_target(struct node_core *core, struct hint_target *t)
{
	track_backlog(core, t);

	usec_t now = core->now.mono_us;
	bool up = can_receive(core, t);
	switch (t->phase) {
	case HINT_IDLE:
		if (hint_hand_tick(core, t))
			return;
		/* Counted twice, or delivered while nobody looked: without a partition that has hints there are none. */
		if (t->keyed_count == 0 && t->in_flight == 0)
			t->pending = 0;
		if (up && is_settled(core, t) && now >= t->next_us &&
		    (t->pending > 0 || t->keyed_count > 0 || t->dirty_count > 0))
			begin_pass(core, t);
		return;
	case HINT_PUSHING:
		if (up)
			push_rows(core, t);
		else
			stop_pass(core, t);
		return;
	case HINT_ASKING:
	case HINT_EXCHANGING:
		if (!up)
			stop_pass(core, t);
		return;
	case HINT_COUNTING:
	case HINT_SCANNING:
	case HINT_DROPPING:
		return;
	}
}

void hint_replay_tick(struct node_core *core)
{
	for (size_t i = 0; i < core->hints->targets_end; i++) {
		if (core->hints->targets[i])
			tick_target(core, core->hints->targets[i]);
	}
}

static void hint_replay_granted(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct hint_target *t = container_of(call, struct hint_target, ask);
	KV_ASSERT(t->phase == HINT_ASKING);
	if (!m) {
		stop_pass(core, t);
		return;
	}
	t->credit = m->hint.granted;
	/* Two pages, so that one is read while the other is committed. Many senders get small pages each. */
	t->nearby_count = 2 * MIN(MAX(t->credit, HINT_GRANT_MIN), HINT_PAGE_ITEMS);
	t->next_us = core->now.mono_us + MIN(m->hint.pace_ms, HINT_PACE_MAX_MS) * USEC_PER_MSEC;
	t->phase = HINT_PUSHING;
	if (t->credit == 0)
		return; /* the next tick after next_us asks again */
	push_rows(core, t);
}

static void add_row(struct hint_target *t, const struct disk_key *key, struct version ver)
{
	struct hint_row *row = xmalloc(sizeof *row + key->key.size);
	*row = (struct hint_row){.partition = key->partition,
				 .leaf = key->leaf,
				 .bucket = key->bucket,
				 .ver = ver,
				 .key_size = key->key.size};
	memcpy(row->key, key->key.data, key->key.size);
	ilist_push_back(&t->rows, &row->link);
}

static void take_row(struct node_core *core, struct hint_target *t, const struct disk_row *in)
{
	if (!t->whole && in->key.leaf == HINT_MARK_LEAF)
		return;
	struct version ver = VERSION_NONE;
	hlc_t created = 0;
	if (!t->whole) {
		bool valid = hints_parse(in->value, &ver, &created);
		if (!valid || created + hlc_from_ms(HINT_AGE_MS) < detector_time(core)) {
			core->stats.hints_expired++;
			hints_set_dirty(core, t, in->key.partition, true);
			hints_remove(core, t, &in->key);
			return;
		}
		t->left++;
	}
	add_row(t, &in->key, ver);
}

static void hint_replay_scan_done(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
				  bool done)
{
	struct hint_target *t = owner;
	KV_ASSERT(ilist_is_empty(&t->rows));
	if (t->phase == HINT_COUNTING) {
		counted_page(core, t, rows, count, done);
		return;
	}
	if (t->phase == HINT_DROPPING) {
		hint_hand_dropped(core, t, rows, count, done);
		return;
	}
	KV_ASSERT(t->phase == HINT_SCANNING);
	if (t->scan_outdated) {
		hint_replay_read(core, t, HINT_SCANNING);
		return;
	}
	for (uint32_t i = 0; i < count; i++)
		take_row(core, t, &rows[i]);
	if (count > 0)
		hint_replay_remember(t, &rows[count - 1].key);
	t->page_last = done;
	t->phase = HINT_PUSHING;
	push_rows(core, t);
}
