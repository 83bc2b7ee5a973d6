/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Where a watch stands in each node's journals.
 *
 * Every write that takes effect is noted by at least two nodes, if there are two replicas. So a watch can do without
 * the notes of one node, and resyncs when it lacks notes of a second. A node that was removed stops counting once all
 * others have been read past its removal.
 */
#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/feed/watch_inside.h"
#include "replication/model/tenure.h"
#include "replication/peers/detector.h"

/** A stretch of one journal that the follower has passed and the watch still has to read: above FROM, up to UNTIL. */
struct lag {
	struct ilink link;
	struct core_call call;
	struct watch *watch;
	node_id node;
	uint32_t core;
	hlc_t from, until;
	usec_t rest_us;
	uint32_t
		parked; /* not 0: it is read once fewer partitions are impaired. Beside it, the journal may have an ordinary lag */
};

static bool is_removed(uint8_t state) { return state == CURSOR_GONE || state == CURSOR_DONE; }

static void lag_free(struct node_core *core, struct lag *lag)
{
	call_cancel(core, &lag->call);
	ilist_remove(&lag->link);
	free(lag);
}

static struct lag *find_lag(const struct watch *w, node_id node, uint32_t from_core, bool is_parked)
{
	for (struct ilink *link = ilist_first(&w->lags); link; link = ilist_next(&w->lags, link)) {
		struct lag *lag = container_of(link, struct lag, link);
		if (lag->node == node && lag->core == from_core && (lag->parked != 0) == is_parked)
			return lag;
	}
	return NULL;
}

static struct lag *add_lag(struct node_core *core, struct watch *w, node_id node, uint32_t from_core, hlc_t from,
			   hlc_t until)
{
	KV_ASSERT(from < until);
	watch_make_due(core, w);
	struct lag *lag = find_lag(w, node, from_core, /* is_parked= */ false);
	if (!lag) {
		lag = xmalloc(sizeof *lag);
		*lag = (struct lag){.watch = w, .node = node, .core = from_core, .from = from};
		ilist_push_back(&w->lags, &lag->link);
	}
	if (from < lag->from)
		call_cancel(core, &lag->call);
	lag->from = MIN(lag->from, from);
	lag->until = MAX(lag->until, until);
	return lag;
}

void watch_nodes_noted(struct watch *w, node_id node, uint32_t from_core, hlc_t stamp)
{
	struct watch_core *c = watch_find_core(w, node, from_core);
	if (c) {
		c->noted = MAX(c->noted, stamp);
	} else if (w->core_count < CURSOR_AHEAD_MAX) {
		w->cores = xrealloc(w->cores, (w->core_count + 1) * sizeof *w->cores);
		w->cores[w->core_count++] = (struct watch_core){
			.at = {.node = (uint8_t)node, .core = (uint8_t)from_core}, .noted = stamp};
	}
}

/** Returns whether there were any. */
static bool drop_lags(struct node_core *core, struct watch *w, node_id node)
{
	bool any = false;
	for (struct ilink *link = ilist_first(&w->lags), *next; link; link = next) {
		next = ilist_next(&w->lags, link);
		struct lag *lag = container_of(link, struct lag, link);
		if (lag->node != node)
			continue;
		lag_free(core, lag);
		any = true;
	}
	return any;
}

void watch_nodes_clear(struct node_core *core, struct watch *w)
{
	for (struct ilink *link; (link = ilist_first(&w->lags));)
		lag_free(core, container_of(link, struct lag, link));
	free(TAKE_PTR(w->cores));
	w->core_count = 0;
}

void watch_nodes_defer(struct node_core *core, struct watch *w, node_id node, uint32_t from_core, hlc_t stamp,
		       usec_t rest_us)
{
	if (!w->nodes[node].joined || from_core >= w->follow->nodes[node].count)
		return; /* its position is from before the note, and it starts there when it joins */
	/* After a read, later notes of the key may hide behind this one. */
	hlc_t until = MAX(stamp, w->follow->nodes[node].sources[from_core]->position);
	struct lag *lag = add_lag(core, w, node, from_core, stamp - 1, until);
	lag->rest_us = MAX(lag->rest_us, core->now.mono_us + rest_us);
}

bool watch_nodes_can_park(const struct watch *w, node_id node, uint32_t from_core)
{
	const struct watch_node *n = &w->nodes[node];
	return n->joined && !n->resharded && from_core < w->follow->nodes[node].count;
}

void watch_nodes_park(struct watch *w, node_id node, uint32_t from_core, hlc_t stamp)
{
	KV_ASSERT(w->follow->impaired > 0 && watch_nodes_can_park(w, node, from_core));
	struct lag *lag = find_lag(w, node, from_core, /* is_parked= */ true);
	if (!lag) {
		lag = xmalloc(sizeof *lag);
		*lag = (struct lag){.watch = w, .node = node, .core = from_core, .from = stamp - 1, .until = stamp};
		ilist_push_back(&w->lags, &lag->link);
	}
	lag->parked = MAX(lag->parked, w->follow->impaired);
	lag->from = MIN(lag->from, stamp - 1);
	lag->until = MAX(lag->until, MAX(stamp, w->follow->nodes[node].sources[from_core]->position));
}

static void unpark(struct node_core *core, struct watch *w)
{
	for (struct ilink *link = ilist_first(&w->lags), *next; link; link = next) {
		struct lag *lag = container_of(link, struct lag, link);
		next = ilist_next(&w->lags, link);
		if (lag->parked == 0)
			continue;

		if (w->follow->impaired >= lag->parked) {
			lag->parked = w->follow->impaired;
		} else {
			add_lag(core, w, lag->node, lag->core, lag->from, lag->until);
			lag_free(core, lag);
		}
	}
}

bool watch_nodes_has_all_notes(const struct watch *w, node_id node)
{
	KV_ASSERT(node < w->node_count);
	bool has_skipped = w->late.until != 0 && w->late.node == node;
	if (w->nodes[node].state != CURSOR_READING || has_skipped)
		return false;

	for (const struct ilink *link = ilist_first(&w->lags); link; link = ilist_next(&w->lags, link)) {
		if (container_of(link, const struct lag, link)->node == node)
			return false;
	}
	return true;
}

/* ---- holes ---- */

/** Has the watch resync if it lacks too much. Returns false then. */
static bool judge(struct node_core *core, struct watch *w)
{
	uint32_t lacking = 0;
	watch_late_judge(core, w);
	for (uint32_t i = 0; i < w->node_count; i++)
		lacking += w->nodes[i].state == CURSOR_HOLE || w->nodes[i].state == CURSOR_GONE;
	if (lacking < (w->unreplicated ? 1 : MIN(core->map->desc.replicas, 2u)) || MUTANT(feedgap))
		return true;
	COVER(watch_resyncs);
	watch_lose(core, w);
	return false;
}

static bool miss(struct node_core *core, struct watch *w, node_id node)
{
	COVER(watch_hole);
	w->nodes[node].state = CURSOR_HOLE;
	archive_mark_missed(w, node);
	return judge(core, w);
}

static hlc_t least_position(const struct followed_node *n)
{
	hlc_t least = HLC_NEVER;
	for (uint32_t i = 0; i < n->count; i++)
		least = MIN(least, n->sources[i]->position);
	return least;
}

static void join(struct node_core *core, struct watch *w, node_id node)
{
	const struct followed_node *n = &w->follow->nodes[node];
	struct watch_node *own = &w->nodes[node];
	if (is_removed(own->state))
		return; /* by a newer map than this node's */
	own->joined = true;
	if (own->state == CURSOR_UNHEARD) {
		own->state = CURSOR_HOLE;
		own->position = least_position(n);
		return;
	}
	for (uint32_t i = 0; i < n->count; i++) {
		const struct watch_core *ahead = watch_find_core(w, node, i);
		hlc_t from = MAX(own->position, ahead ? ahead->at.position : 0);
		if (from < n->sources[i]->position)
			add_lag(core, w, node, i, from, n->sources[i]->position);
	}
}

static void forget_cores(struct watch *w, node_id node)
{
	for (uint32_t i = w->core_count; i-- > 0;) {
		if (w->cores[i].at.node == node)
			w->cores[i] = w->cores[--w->core_count];
	}
}

void watch_nodes_rewind(struct node_core *core, struct watch *w, node_id node, hlc_t position)
{
	struct watch_node *n = &w->nodes[node];
	KV_ASSERT(n->state == CURSOR_READING);
	drop_lags(core, w, node);
	forget_cores(w, node);
	n->position = MIN(n->position, position);
	if (n->joined)
		join(core, w, node);
}

hlc_t watch_nodes_reach(const struct watch *w, node_id node, uint16_t partition)
{
	if (node >= w->node_count || is_removed(w->nodes[node].state) || w->follow->nodes[node].count == 0)
		return 0;
	const struct watch_core *ahead = watch_find_core(w, node, partition % w->follow->nodes[node].count);
	return MAX(w->nodes[node].position, ahead ? ahead->at.position : 0);
}

hlc_t watch_nodes_after_now(const struct node_core *core)
{
	return core_clock(core) + hlc_from_ms((uint64_t)2 * MAX_DRIFT_MS);
}

static void set_gone(const struct node_core *core, struct watch_node *n)
{
	*n = (struct watch_node){.state = CURSOR_GONE, .position = watch_nodes_after_now(core)};
}

void watch_nodes_begin(struct watch *w)
{
	KV_ASSERT(ilist_is_empty(&w->lags) && w->dirty_count == 0);
	for (uint32_t i = 0; i < w->node_count; i++) {
		const struct followed_node *n = &w->follow->nodes[i];
		if (n->heard)
			w->nodes[i] = (struct watch_node){.position = least_position(n), .joined = true};
		else
			w->nodes[i] = (struct watch_node){.state = n->count > 0 ? CURSOR_UNHEARD : CURSOR_DONE};
	}
}

static bool is_successor(const struct node_core *core, const struct cursor *c, node_id node)
{
	return core->map->desc.nodes[node].tenure > c->tenure;
}

bool watch_nodes_can_resume(const struct node_core *core, const struct cursor *c)
{
	for (node_id i = 0; i < core->map->desc.node_count; i++) {
		if (is_successor(core, c, i) && (i >= c->node_count || c->nodes[i].state != CURSOR_DONE))
			return false;
	}
	return tenure_shows_all_since(&core->map->desc, c->tenure);
}

/** W owes nothing for the last holder of the index. It reads the new one from the start, like any node that is added. */
static void begin_successor(struct watch *w, node_id node)
{
	COVER(watch_meets_successor);
	forget_cores(w, node);
	w->nodes[node] = (struct watch_node){0};
	w->late.floor = MAX(w->late.floor, w->late.others_floor);
}

void watch_nodes_resume(struct node_core *core, struct watch *w, const struct cursor *c)
{
	KV_ASSERT(!w->cores && c->node_count <= w->node_count);
	w->core_count = c->ahead_count;
	w->cores = c->ahead_count > 0 ? xcalloc(c->ahead_count, sizeof *w->cores) : NULL;
	for (uint32_t i = 0; i < c->ahead_count; i++)
		w->cores[i] = (struct watch_core){.at = c->ahead[i], .noted = c->ahead[i].position};
	w->late = c->late;
	for (node_id i = 0; i < w->node_count; i++) {
		if (is_successor(core, c, i))
			begin_successor(w, i);
		else if (i < c->node_count)
			w->nodes[i] =
				(struct watch_node){.position = c->nodes[i].position, .state = c->nodes[i].state};
		if (w->follow->nodes[i].heard)
			join(core, w, i);
		else if (w->follow->nodes[i].count == 0 && !is_removed(w->nodes[i].state))
			set_gone(core, &w->nodes[i]);
	}
	if (w->late.floor == 0)
		w->late.floor = watch_nodes_after_now(core);
	judge(core, w);
}

static hlc_t core_position(const struct watch *w, node_id node, uint32_t from_core)
{
	hlc_t position = w->follow->nodes[node].sources[from_core]->position;
	for (const struct ilink *link = ilist_first(&w->lags); link; link = ilist_next(&w->lags, link)) {
		const struct lag *lag = container_of(link, const struct lag, link);
		if (lag->node == node && lag->core == from_core)
			position = MIN(position, lag->from);
	}
	return position;
}

bool watch_nodes_have_given(const struct watch *w, node_id node, uint32_t from_core, hlc_t position)
{
	return w->nodes[node].joined && from_core < w->follow->nodes[node].count &&
	       core_position(w, node, from_core) >= position;
}

/**
 * A core is held back only by its own notes. Keys are read journal by journal, so the node's oldest note may wait for many pages.
 * If it held back all cores, a client that resumes after each page would get the same page forever.
 * HELD is, for each node, below the notes that are not dealt with.
 */
static void advance_cores(struct watch *w, const hlc_t *held)
{
	hlc_t held_cores[CURSOR_AHEAD_MAX];
	memset(held_cores, 0xFF, sizeof held_cores);
	watch_keys_hold_back_cores(w, held_cores);

	/* Backwards, so that a removal moves only a core that is done. */
	for (uint32_t i = w->core_count; i-- > 0;) {
		struct cursor_ahead *at = &w->cores[i].at;
		const struct watch_node *n = &w->nodes[at->node];
		hlc_t bound = n->resharded ? held[at->node] : held_cores[i];

		if (n->position >= w->cores[i].noted || is_removed(n->state))
			w->cores[i] = w->cores[--w->core_count];
		else if (n->joined && at->core < w->follow->nodes[at->node].count)
			at->position = MAX(at->position, MIN(bound, core_position(w, at->node, at->core)));
	}
}

void watch_nodes_advance(struct watch *w)
{
	hlc_t held[NODES_MAX], positions[NODES_MAX], least = HLC_NEVER;
	memset(held, 0xFF, w->node_count * sizeof *held);
	watch_keys_hold_back(w, held);
	for (uint32_t i = 0; i < w->node_count; i++)
		positions[i] = w->nodes[i].joined ? MIN(held[i], least_position(&w->follow->nodes[i])) : 0;
	for (struct ilink *link = ilist_first(&w->lags); link; link = ilist_next(&w->lags, link)) {
		const struct lag *lag = container_of(link, struct lag, link);
		positions[lag->node] = MIN(positions[lag->node], lag->from);
	}
	for (uint32_t i = 0; i < w->node_count; i++) {
		w->nodes[i].position = MAX(w->nodes[i].position, positions[i]);
		if (!is_removed(w->nodes[i].state))
			least = MIN(least, w->nodes[i].position);
	}
	advance_cores(w, held);
	for (uint32_t i = 0; i < w->node_count; i++) {
		if (w->nodes[i].state == CURSOR_GONE && w->nodes[i].position <= least)
			w->nodes[i] = (struct watch_node){.state = CURSOR_DONE};
	}
	watch_late_advance(w);
}

/* ---- what the follower tells ---- */

#define FOR_RUNNING(w, f)                                                                                          \
	for (struct ilink *link_ = ilist_first(&(f)->watches); link_; link_ = ilist_next(&(f)->watches, link_))    \
		if (((w) = watch_of_follow(link_))->stage == WATCH_RUNNING)

void watches_missed(struct node_core *core, struct follow *f, node_id node)
{
	struct watch *w;
	FOR_RUNNING(w, f)
	{
		if (w->nodes[node].joined)
			miss(core, w, node);
	}
}

void watches_nodes_added(struct follow *f)
{
	for (struct ilink *link = ilist_first(&f->watches); link; link = ilist_next(&f->watches, link)) {
		struct watch *w = watch_of_follow(link);
		w->nodes = xrealloc(w->nodes, f->node_count * sizeof *w->nodes);
		for (; w->node_count < f->node_count; w->node_count++)
			w->nodes[w->node_count] = (struct watch_node){0};
	}
}

void watches_node_heard(struct node_core *core, struct follow *f, node_id node)
{
	struct watch *w;
	FOR_RUNNING(w, f)
	{
		join(core, w, node);
		judge(core, w);
	}
	watches_wake(core, f);
}

void watches_node_reset(struct node_core *core, struct follow *f, node_id node)
{
	struct watch *w;
	FOR_RUNNING(w, f)
	{
		watch_nodes_advance(w);
		drop_lags(core, w, node);
		w->nodes[node].joined = false;
		w->nodes[node].resharded = true;
	}
}

static bool has_notes_of(const struct watch *w, node_id node)
{
	hlc_t positions[NODES_MAX];
	memset(positions, 0xFF, sizeof positions);
	watch_keys_hold_back(w, positions);
	return positions[node] != HLC_NEVER;
}

void watches_node_removed(struct node_core *core, struct follow *f, node_id node, bool drained)
{
	struct watch *w;
	FOR_RUNNING(w, f)
	{
		struct watch_node *n = &w->nodes[node];
		bool lagged = drop_lags(core, w, node);
		if (is_removed(n->state))
			continue;
		bool skipped = w->late.until != 0 && w->late.node == node;
		if (drained && n->joined && n->state == CURSOR_READING && !lagged && !skipped &&
		    !has_notes_of(w, node))
			*n = (struct watch_node){.state = CURSOR_DONE};
		else
			set_gone(core, n);
		judge(core, w);
	}
}

void watches_node_succeeded(struct node_core *core, struct follow *f, node_id node, bool whole)
{
	struct watch *w;
	FOR_RUNNING(w, f)
	{
		if (whole && w->nodes[node].state == CURSOR_DONE)
			begin_successor(w, node);
		else
			watch_lose(core, w);
	}
}

/* ---- catching up ---- */

static void on_notes(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct lag *lag = container_of(call, struct lag, call);
	struct watch *w = lag->watch;
	watch_make_due(core, w);
	if (!m || m->feed.cores != w->follow->nodes[lag->node].count) {
		lag->rest_us = core->now.mono_us + FEED_REST_US;
		return;
	}
	COVER(watch_catches_up);
	if (m->feed.floor > lag->from && !miss(core, w, lag->node))
		return;
	struct reader in = reader_of(m->feed.notes);
	hlc_t upto = m->feed.upto;
	bool room = true;
	for (struct note note; room && note_take(&in, &note) && note.stamp <= lag->until;) {
		struct blob *key = NULL;
		room = watch_keys_add(core, w, lag->node, lag->core, &note, &key);
		blob_unref(key);
		upto = room ? upto : note.stamp - 1;
	}
	if (!in.failed)
		lag->from = MAX(lag->from, upto);
	if (lag->from >= lag->until)
		lag_free(core, lag);
}

bool watch_nodes_are_fetched(const struct watch *w)
{
	for (struct ilink *link = ilist_first(&w->lags); link; link = ilist_next(&w->lags, link)) {
		if (call_is_running(&container_of(link, struct lag, link)->call))
			return true;
	}
	return false;
}

void watch_nodes_catch_up(struct node_core *core, struct watch *w)
{
	unpark(core, w);

	/* All replicas of a key are read together, so that its event is made once. */
	if (!ilist_is_empty(&w->lags) && w->follow->impaired == 0 &&
	    !follow_is_settled(core, w->follow, /* is_impaired= */ false)) {
		watch_wake_at(w, core->now.mono_us + TICK_US);
		return;
	}
	/* Otherwise the end of a read comes first. */
	if (w->dirty_count > watch_dirty_max(w) / 2 || !watch_keys_have_room(core, w))
		return;
	for (struct ilink *link = ilist_first(&w->lags); link; link = ilist_next(&w->lags, link)) {
		struct lag *lag = container_of(link, struct lag, link);
		if (lag->parked != 0 || call_is_running(&lag->call))
			continue;
		if (lag->rest_us > core->now.mono_us || !detector_is_reachable(core, lag->node)) {
			watch_wake_at(w, MAX(lag->rest_us, core->now.mono_us + FEED_REST_US));
			continue;
		}
		struct msg *m = follow_request(core, w->follow->bucket, lag->core);
		m->feed.after = lag->from;
		m->feed.prefix = actions_copy_slice(core->out, watch_prefix(w));
		call_start(core, &lag->call, lag->node, lag->core, m, distance_allow_us(core, FEED_CALL_US, 1),
			   on_notes);
	}
}
