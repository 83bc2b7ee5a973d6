/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/repair/repair.h"

#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/model/quorum.h"
#include "replication/op/hints.h"
#include "replication/op/staleness.h"
#include "replication/op/watermark.h"
#include "replication/peers/detector.h"
#include "replication/peers/distance.h"
#include "replication/repair/exchange.h"
#include "replication/repair/tree_serve.h"
#include "replication/replica/rescue.h"
#include "replication/tree/scrub.h"
#include "replication/tree/tree.h"

enum { WORD_BITS = 64, WORDS = PARTITIONS_MAX / WORD_BITS };

/* Once in so many rounds the one that is asked asks: of what differs only the asker hears when it is in step. */
enum { REPAIR_TURNS = 10 };

/** When this node and another one held the same. */
struct repair_known {
	node_id node;
	usec_t equal_us; /* 0: not in this life */
	hlc_t equal;     /* the same on this core's clock */
};

struct repair_peer;

/** An exchange under way. */
struct repair_task {
	struct exchange_task exchange;
	struct repair_peer *peer; /* NULL: none */
	uint16_t partition;
	usec_t began_us;
};

/** Comparing with one other node. */
struct repair_peer {
	node_id node;
	usec_t next_us;  /* when it is asked again */
	uint32_t rounds; /* in which it was to ask us */
	bool missed;     /* writes, by this node: see repair_missed */
	bool forced;     /* wanted now: also if it would ask us, and until it was done */
	bool asking;     /* a round is under way */
	usec_t ended_us; /* when the last one ended */
	uint64_t id;     /* of the question that is out */
	usec_t until_us; /* and how long it is waited for */
	usec_t asked_us;
	hlc_t asked_at; /* the same on this core's clock */
	uint64_t asked_epoch;
	uint32_t core;          /* core of the node that is asked */
	bool whole;             /* each root, not their sum */
	uint64_t asked[WORDS];  /* partitions of the question */
	uint64_t wanted[WORDS]; /* partitions that differ */
	uint32_t wanted_count;
	bool wanted_forced; /* found by a round that was forced */
	bool catching_up; /* the last exchange has repaired something, so the others need not wait for writes to settle */
	uint32_t next; /* where the search for the next one begins */
	usec_t up_us;  /* since when the node has been up, as last looked */
	struct repair_task tasks[REPAIR_EXCHANGES_MAX];
};

static bool has_bit(const uint64_t *bits, uint32_t p) { return bits[p / WORD_BITS] >> p % WORD_BITS & 1; }

static void set_bit(uint64_t *bits, uint32_t p) { bits[p / WORD_BITS] |= UINT64_C(1) << p % WORD_BITS; }

static void want(struct repair_peer *r, uint32_t p)
{
	r->wanted_count += !has_bit(r->wanted, p);
	set_bit(r->wanted, p);
}

static void want_no_more(struct repair_peer *r, uint32_t p)
{
	r->wanted_count -= has_bit(r->wanted, p);
	r->wanted[p / WORD_BITS] &= ~(UINT64_C(1) << p % WORD_BITS);
}

static struct repair_peer *peer_of(struct node_core *core, node_id node)
{
	struct repair_peer **at = &core->repair->peers[node];
	if (!*at) {
		*at = xcalloc(1, sizeof **at);
		(*at)->node = node;
		/* Two nodes that repair a third one begin at different partitions. */
		(*at)->next = (uint32_t)rng_below(&core->rng, PARTITIONS_MAX);
		(*at)->next_us = core->now.mono_us + rng_below(&core->rng, core->config.exchange_interval_us);
	}
	return *at;
}

void repair_release(struct node_core *core)
{
	for (size_t i = 0; i < NODES_MAX; i++)
		free(core->repair->peers[i]);
	free(core->repair->known);
	*core->repair = (struct repair){0};
}

/** Who left the row and joins it again has a range of its own by then. */
static void forget_strangers(const struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	struct repair_known *known = &core->repair->known[(size_t)partition * ROW_MAX];
	for (uint32_t i = 0; i < ROW_MAX; i++) {
		if (known[i].equal_us != 0 && row_position(&row, known[i].node) < 0)
			known[i] = (struct repair_known){0};
	}
}

void repair_set_map(struct node_core *core)
{
	struct repair *r = core->repair;
	uint32_t partitions = core->map->desc.partitions;
	KV_ASSERT(!r->known || r->count == partitions);
	if (!r->known)
		r->known = xcalloc((size_t)partitions * ROW_MAX, sizeof r->known[0]);
	r->count = partitions;
	for (uint32_t p = core->config.shard; p < partitions; p += core->config.shard_count)
		forget_strangers(core, (uint16_t)p);
}

void repair_forget(struct node_core *core, node_id node)
{
	struct repair *r = core->repair;
	for (size_t i = 0; i < (size_t)r->count * ROW_MAX; i++) {
		if (r->known[i].node == node)
			r->known[i] = (struct repair_known){0};
	}
	if (r->peers[node])
		r->peers[node]->asking = false;
}

/* ---- what is known ---- */

static struct repair_known *find_known(const struct node_core *core, uint16_t partition, node_id node)
{
	struct repair_known *known = &core->repair->known[(size_t)partition * ROW_MAX];
	for (uint32_t i = 0; i < ROW_MAX; i++) {
		if (known[i].equal_us != 0 && known[i].node == node)
			return &known[i];
	}
	return NULL;
}

/** A place for another node: a free one, or that of one that is no replica any more. */
static struct repair_known *add_known(const struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	struct repair_known *known = &core->repair->known[(size_t)partition * ROW_MAX];
	for (uint32_t i = 0; i < ROW_MAX; i++) {
		if (known[i].equal_us == 0 || row_position(&row, known[i].node) < 0)
			return &known[i];
	}
	KV_UNREACHABLE("a row has no more than ROW_MAX nodes, this one among them");
}

/** The latest time at which this node and enough others to make a quorum had the same; 0 if there is none. */
static usec_t common_us(const struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	usec_t equal_us[ROW_MAX], latest_us = 0;
	for (uint32_t i = 0; i < row.count; i++) {
		const struct repair_known *known = find_known(core, partition, row.nodes[i]);
		equal_us[i] = row.nodes[i] == core->self ? core->now.mono_us : known ? known->equal_us : 0;
	}
	for (uint32_t i = 0; i < row.count; i++) {
		uint32_t same = 0;
		for (uint32_t j = 0; j < row.count; j++)
			same |= equal_us[j] >= equal_us[i] ? 1u << j : 0;
		if (row_majority(&row, same))
			latest_us = MAX(latest_us, equal_us[i]);
	}
	return latest_us;
}

/** The latest time by which every other replica has had the same as this node; 0 if one has not. */
static usec_t all_equal_us(const struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	usec_t earliest_us = core->now.mono_us;
	for (uint32_t i = 0; i < row.count; i++) {
		const struct repair_known *known = find_known(core, partition, row.nodes[i]);
		if (row.nodes[i] != core->self)
			earliest_us = MIN(earliest_us, known ? known->equal_us : 0);
	}
	return earliest_us;
}

void repair_note_equal(struct node_core *core, uint16_t partition, node_id node, usec_t at_us, hlc_t at)
{
	struct repair_known *known = find_known(core, partition, node);
	if (!known)
		known = add_known(core, partition);
	known->node = node;
	known->equal_us = MAX(known->equal_us, at_us);
	known->equal = MAX(known->equal, at);
	core->hooks.equal(core, partition);

	usec_t quorum_us = common_us(core, partition);
	rescue_note_common(core, partition, quorum_us);
	staleness_note_common(core, partition, quorum_us);
	watermark_note_equal(core, partition, quorum_us, all_equal_us(core, partition));
}

void repair_note_all_equal(struct node_core *core, node_id node, uint32_t shard, uint32_t shards)
{
	for (uint32_t p = core->config.shard; p < core->map->desc.partitions; p += core->config.shard_count) {
		if (p % shards == shard && roots_share(core, (uint16_t)p, node))
			repair_note_equal(core, (uint16_t)p, node, core->now.mono_us, core_clock(core));
	}
}

/* ---- asking ---- */

void repair_missed(struct node_core *core, const struct row *row)
{
	for (uint32_t i = 0; i < row->count; i++) {
		if (row->nodes[i] != core->self)
			peer_of(core, row->nodes[i])->missed = true;
	}
}

/** Any of the others may be the only one that has a write, so a quorum is not enough. */
static bool check_partition(struct node_core *core, uint16_t partition)
{
	const struct row row = cluster_map_row(core->map, partition);
	if (row_position(&row, core->self) < 0)
		return true;

	bool is_compared = true;
	for (uint32_t i = 0; i < row.count; i++) {
		node_id node = row.nodes[i];
		if (node == core->self || core->map->desc.nodes[node].state == NODE_REMOVED)
			continue;

		if (!find_known(core, partition, node)) {
			peer_of(core, node)->missed = true;
			is_compared = false;
		}
	}
	return is_compared;
}

bool repair_check_past(struct node_core *core)
{
	if (core->config.incarnation == 1 || core->repair->has_checked_past || MUTANT(markcrash))
		return true;

	bool is_compared = true;
	for (uint32_t p = core->config.shard; p < core->map->desc.partitions; p += core->config.shard_count)
		is_compared &= check_partition(core, (uint16_t)p);
	core->repair->has_checked_past = is_compared;
	return is_compared;
}

static void end_round(struct node_core *core, struct repair_peer *r, bool done)
{
	usec_t interval_us = core->config.exchange_interval_us;
	r->asking = false;
	r->id = 0;
	r->ended_us = core->now.mono_us;
	if (r->forced && !done) {
		r->next_us = core->now.mono_us + core->config.exchange_settle_us;
		return;
	}
	r->wanted_forced = r->forced;
	r->forced = false;
	r->next_us = core->now.mono_us + interval_us - interval_us / 8 + rng_below(&core->rng, interval_us / 4 + 1);
}

static bool is_for(const struct node_core *core, const struct repair_peer *r, uint32_t p, uint32_t shards)
{
	return p % shards == r->core && roots_share(core, (uint16_t)p, r->node);
}

/** Puts roots of what is shared with the core asked into M: all that are ready, or, if SUM, one for all. */
static bool fill_roots(struct node_core *core, struct repair_peer *r, uint32_t shards, struct msg *m)
{
	struct tree_root *roots = actions_alloc(core->out, core->map->desc.partitions * sizeof roots[0]);
	uint32_t count = 0;
	memset(r->asked, 0, sizeof r->asked);
	for (uint32_t p = core->config.shard; p < core->map->desc.partitions; p += core->config.shard_count) {
		if (!is_for(core, r, p, shards) || !tree_is_ready(core, (uint16_t)p))
			continue;
		set_bit(r->asked, p);
		roots[count++] = (struct tree_root){
			.partition = (uint16_t)p,
			.config_epoch = cluster_map_row(core->map, (uint16_t)p).config_epoch,
		};
	}
	m->tree.roots = roots;
	m->tree.root_count = count;
	if (count == 0)
		return false;
	uint64_t sum;
	if (!r->whole && roots_sum(core, r->node, r->core, shards, &sum)) {
		m->tree.root_count = 1;
		roots[0].config_epoch = 0;
		roots[0].hash = sum;
		return true;
	}
	r->whole = true;
	for (uint32_t i = 0; i < count; i++)
		roots[i].hash = tree_root(core, roots[i].partition);
	return true;
}

/** Asks core r->core, or the next one that shares anything; ends the round behind the last. */
static void ask(struct node_core *core, struct repair_peer *r)
{
	uint32_t shards = core->detector->peers[r->node].shards;
	for (; r->core < shards; r->core++, r->whole = false) {
		struct msg *m = core_msg(core, OP_TREE_ROOTS, core_next_id(core), /* reply= */ false);
		if (!fill_roots(core, r, shards, m))
			continue;
		r->id = m->id;
		r->asked_us = core->now.mono_us;
		r->asked_at = core_clock(core);
		r->asked_epoch = core->map->desc.epoch;
		r->until_us = core->now.mono_us + EXCHANGE_TIMEOUT_US;
		core->stats.roots_sent += m->tree.root_count;
		/* The other one takes it that this node has all that, whatever happens. */
		tree_send_durable(core, r->node, m);
		return;
	}
	core->stats.comparisons++;
	end_round(core, r, /* done= */ true);
}

void repair_roots_told(struct node_core *core, node_id from, const struct msg *m)
{
	struct repair_peer *r = core->repair->peers[from];
	if (!r || !r->asking || m->id == 0 || m->id != r->id)
		return;
	r->id = 0;
	if (r->asked_epoch != core->map->desc.epoch) {
		end_round(core, r, /* done= */ false);
		return;
	}
	if (!r->whole && m->tree.root_count > 0) {
		r->whole = true;
		ask(core, r);
		return;
	}
	for (uint32_t i = 0; i < m->tree.root_count; i++) {
		const struct tree_root *root = &m->tree.roots[i];
		if (root->partition >= core->map->desc.partitions || !has_bit(r->asked, root->partition))
			continue;
		r->asked[root->partition / WORD_BITS] &= ~(UINT64_C(1) << root->partition % WORD_BITS);
		if (root->config_epoch == cluster_map_row(core->map, root->partition).config_epoch)
			want(r, root->partition);
	}
	for (uint32_t p = 0; p < core->map->desc.partitions; p++) {
		if (has_bit(r->asked, p))
			repair_note_equal(core, (uint16_t)p, from, r->asked_us, r->asked_at);
	}
	r->core++;
	r->whole = false;
	ask(core, r);
}

/* ---- going through what differs ---- */

static void exchanged(struct node_core *core, void *owner, bool complete, hlc_t began)
{
	struct repair_task *task = container_of(owner, struct repair_task, exchange);
	if (complete)
		repair_note_equal(core, task->partition, task->peer->node, task->began_us, began);
	else
		task->peer->missed |= task->peer->wanted_forced || task->exchange.hasty;
	task->peer->catching_up = task->exchange.repaired;
	task->peer = NULL;
}

static bool is_marked(const struct node_core *core, node_id node, uint32_t partition)
{
	const struct hint_target *t = core->hints->targets[node];
	return t && hints_is_dirty(t, partition);
}

/** The next partition that differs and has no exchange, one with a mark first; the number of partitions if there is none. */
static uint32_t pick(const struct node_core *core, const struct repair_peer *r)
{
	uint32_t partitions = core->map->desc.partitions, found = partitions;
	for (uint32_t i = 0; i < partitions; i++) {
		uint32_t p = (r->next + i) % partitions;
		bool marked = is_marked(core, r->node, p);
		if (!has_bit(r->wanted, p) || (!marked && found < partitions) ||
		    exchange_is_running(core, (uint16_t)p))
			continue;
		if (COVER_IF(marked, repair_marked_first))
			return p;
		found = p;
	}
	return found;
}

static struct repair_task *free_task(struct repair_peer *r)
{
	for (size_t i = 0; i < ARRAY_SIZE(r->tasks); i++) {
		if (!r->tasks[i].peer)
			return &r->tasks[i];
	}
	KV_UNREACHABLE("a peer has no more exchanges than may be under way in all");
}

/** True while this node and NODE deliver hints to each other. Repair would send the same records again. */
static bool hints_flow(const struct node_core *core, node_id node)
{
	const struct hint_target *t = core->hints->targets[node];
	usec_t asked_us = core->hints->asked_us[node];
	return (t && t->pending >= HINT_PAGE_ITEMS) ||
	       (asked_us != 0 && core->now.mono_us < asked_us + HINT_SENDER_US);
}

/** An exchange mostly waits, for writes under way to settle or for a distant node: several go on beside each other. */
static void start_some(struct node_core *core, struct repair_peer *r)
{
	uint32_t trip_ms = (uint32_t)(distance_us(core, r->node) / USEC_PER_MSEC);
	uint32_t width = MIN(REPAIR_EXCHANGES + REPAIR_EXCHANGES_PER_MS * trip_ms, REPAIR_EXCHANGES_MAX);
	r->catching_up &= !hints_flow(core, r->node);
	while (r->wanted_count > 0 && core->exchanges->background < (r->catching_up ? width : REPAIR_EXCHANGES)) {
		uint32_t p = pick(core, r);
		if (p == core->map->desc.partitions)
			return;
		struct row row = cluster_map_row(core->map, (uint16_t)p);
		int position = row_position(&row, r->node);
		struct repair_task *task = free_task(r);
		r->next = p + 1;
		want_no_more(r, p);
		*task = (struct repair_task){.peer = r, .partition = (uint16_t)p, .began_us = core->now.mono_us};
		task->exchange = (struct exchange_task){.hasty = r->catching_up};
		if (position < 0 ||
		    !exchange_start_background(core, (uint16_t)p, 1u << position, exchanged, &task->exchange))
			task->peer = NULL;
	}
	r->catching_up &= r->wanted_count > 0;
}

/** Has the next round come early if this node has missed writes and its disk is fit to make up for it. */
static void make_up(const struct node_core *core, struct repair_peer *r)
{
	if (!r->missed || r->forced || r->asking || core->disk.state.degraded)
		return;
	COVER(repair_missed);
	r->missed = false;
	r->forced = true;
	r->next_us = MIN(r->next_us,
			 MAX(core->now.mono_us + core->config.exchange_settle_us, r->ended_us + REPAIR_MISSED_US));
}

static void tick_peer(struct node_core *core, node_id node)
{
	struct repair_peer *r = peer_of(core, node);
	usec_t now = core->now.mono_us;
	bool up = detector_state(core, node) == PEER_UP && core->detector->peers[node].shards > 0;
	if (r->asking && (!up || (r->id != 0 && now >= r->until_us)))
		end_round(core, r, /* done= */ false);
	if (!up || core_yields(core))
		return;
	/* What has come back is compared soon. */
	if (r->up_us != core->detector->peers[node].up_since_us) {
		r->up_us = core->detector->peers[node].up_since_us;
		r->next_us = MIN(r->next_us, now + core->config.exchange_settle_us);
	}
	make_up(core, r);
	if (!r->asking && now >= r->next_us) {
		r->core = 0;
		r->whole = false;
		r->asking = core->self < node || r->forced || ++r->rounds % REPAIR_TURNS == 0;
		if (r->asking)
			ask(core, r);
		else
			end_round(core, r, /* done= */ true);
	}
	start_some(core, r);
}

void repair_tick(struct node_core *core)
{
	/* Whoever comes first may take all exchanges there may be. */
	uint32_t end = core->detector->peers_end, first = core->repair->first++;
	for (uint32_t i = 0; i < end; i++) {
		node_id node = (node_id)((first + i) % end);
		if (core->detector->peers[node].known)
			tick_peer(core, node);
	}
}

/* ---- telling ---- */

struct pair_list {
	struct repair_pair *pairs;
	uint32_t count;
};

/** Keeps the oldest pairs, oldest first. */
static void add_pair(struct pair_list *l, const struct repair_pair *pair)
{
	uint32_t at = l->count;
	while (at > 0 && l->pairs[at - 1].equal_age_ms < pair->equal_age_ms)
		at--;
	if (at == REPAIR_PAIRS_MAX)
		return;
	uint32_t behind = MIN(l->count, REPAIR_PAIRS_MAX - 1) - at;
	memmove(&l->pairs[at + 1], &l->pairs[at], behind * sizeof l->pairs[0]);
	l->pairs[at] = *pair;
	l->count = MIN(l->count + 1, REPAIR_PAIRS_MAX);
}

hlc_t repair_equal_at(const struct node_core *core, uint16_t partition, node_id node)
{
	const struct repair_known *known = find_known(core, partition, node);
	return known ? known->equal : 0;
}

uint64_t repair_equal_age_ms(const struct node_core *core, uint16_t partition, node_id node)
{
	const struct repair_known *known = find_known(core, partition, node);
	return known ? (core->now.mono_us - known->equal_us) / USEC_PER_MSEC : UINT64_MAX;
}

static void report_partition(const struct node_core *core, uint16_t partition, struct msg_repair *ret,
			     struct pair_list *list)
{
	struct row row = cluster_map_row(core->map, partition);
	uint64_t tombstones;
	if (row_position(&row, core->self) < 0)
		return;
	ret->partitions++;
	if (tree_totals(core, partition, NULL, NULL, &tombstones))
		ret->tombstones += tombstones;
	for (uint32_t i = 0; i < row.count; i++) {
		/* A removed node stays in the row while too few others are left, and is never compared. */
		if (row.nodes[i] == core->self || core->map->desc.nodes[row.nodes[i]].state == NODE_REMOVED)
			continue;
		struct repair_pair pair = {.partition = partition, .peer = row.nodes[i]};
		pair.equal_age_ms = repair_equal_age_ms(core, partition, pair.peer);
		ret->oldest_ms = MAX(ret->oldest_ms, pair.equal_age_ms);
		add_pair(list, &pair);
	}
}

static void report(struct node_core *core, struct msg_repair *ret)
{
	struct pair_list list = {.pairs = actions_alloc(core->out, REPAIR_PAIRS_MAX * sizeof list.pairs[0])};
	*ret = (struct msg_repair){
		.status = KV_OK,
		.shard = core->config.shard,
		.shards = core->config.shard_count,
		.building = trees_building(core),
		.exchanges = core->stats.exchanges,
		.differing = core->stats.exchange_leaves,
		.repaired = core->stats.records_repaired,
		.scrubbed = core->stats.records_scrubbed,
		.corrupt = core->stats.records_corrupt,
	};
	for (uint32_t p = core->config.shard; p < core->map->desc.partitions; p += core->config.shard_count)
		report_partition(core, (uint16_t)p, ret, &list);
	ret->pairs = list.pairs;
	ret->pair_count = list.count;
}

struct msg *repair_asked(struct node_core *core, const struct msg *m)
{
	struct msg *reply = core_msg(core, OP_REPAIR, m->id, /* reply= */ true);
	if (!core->map) {
		reply->repair = (struct msg_repair){.status = KV_NOT_READY, .shards = core->config.shard_count};
		return reply;
	}
	for (node_id i = 0; m->repair.run && i < core->detector->peers_end; i++) {
		struct repair_peer *r = core->detector->peers[i].known ? peer_of(core, i) : NULL;
		if (!r)
			continue;
		r->forced = true;
		r->next_us = core->now.mono_us;
	}
	if (m->repair.scrub)
		scrub_all(core);
	report(core, &reply->repair);
	return reply;
}
