/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/feed/follow.h"

#include "replication/feed/feed.h"
#include "replication/model/quorum.h"
#include "replication/model/tenure.h"
#include "replication/peers/detector.h"

void follows_init(struct node_core *core) { ilist_init(&core->feed->follows.all); }

struct msg *follow_request(struct node_core *core, uint64_t bucket, uint32_t to_core)
{
	struct msg *m = core_msg(core, OP_FEED, 0, /* reply= */ false);
	m->shard = to_core;
	m->feed = (struct msg_feed){.bucket = bucket, .core = core->config.shard};
	return m;
}

static call_fn on_reply;

static void ask(struct node_core *core, struct source *s)
{
	struct msg *m = follow_request(core, s->follow->bucket, s->core);
	m->feed.after = s->position;
	m->feed.from_now = !s->heard;
	m->feed.waits = s->heard;
	usec_t timeout_us = distance_allow_us(core, s->heard ? FEED_PARK_US + FEED_RESEND_US : FEED_RESEND_US, 1);
	call_start(core, &s->call, s->node, s->core, m, timeout_us, on_reply);
}

/** Keeps the first KEPT sources of NODE, and adds new ones up to COUNT. */
static void resize(struct node_core *core, struct follow *f, node_id node, uint32_t kept, uint32_t count)
{
	struct followed_node *n = &f->nodes[node];
	KV_ASSERT(kept <= count && kept <= n->count);
	for (; n->count > kept; n->count--) {
		call_cancel(core, &n->sources[n->count - 1]->call);
		call_cancel(core, &n->sources[n->count - 1]->barrier);
		free(n->sources[n->count - 1]);
	}
	n->heard = false;
	n->sources = xrealloc(n->sources, MAX(count, 1u) * sizeof(struct source *));
	for (; n->count < count; n->count++) {
		struct source *s = n->sources[n->count] = xmalloc(sizeof *s);
		*s = (struct source){.follow = f, .node = node, .core = n->count};
		ask(core, s);
	}
}

static void take_first_reply(struct node_core *core, struct source *s, const struct msg_feed *reply)
{
	struct follow *f = s->follow;
	struct followed_node *n = &f->nodes[s->node];
	s->heard = true;
	s->position = reply->upto;
	if (n->count < reply->cores)
		resize(core, f, s->node, n->count, reply->cores);
	n->heard = true;
	for (uint32_t i = 0; i < n->count; i++)
		n->heard &= n->sources[i]->heard;
	if (n->heard)
		watches_node_heard(core, f, s->node);
}

static void take_notes(struct node_core *core, struct source *s, const struct msg_feed *reply)
{
	if (reply->floor > s->position)
		watches_missed(core, s->follow, s->node);
	struct reader in = reader_of(reply->notes);
	for (struct note note; note_take(&in, &note);)
		watches_note(core, s, &note);
	if (!in.failed)
		s->position = MAX(s->position, reply->upto);
}

static void on_reply(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct source *s = container_of(call, struct source, call);
	struct follow *f = s->follow;
	if (!m || m->feed.cores == 0)
		return; /* the next tick asks again */
	if (m->feed.cores != f->nodes[s->node].count && (s->heard || s->core > 0)) {
		/* The node has restarted with another number of shards, and so with new journals. */
		node_id node = s->node;
		watches_node_reset(core, f, node);
		resize(core, f, node, 0, 1);
		return;
	}
	s->heard_us = core->now.mono_us;
	s->drained = m->feed.drained && m->epoch >= core_epoch(core);
	if (s->heard)
		take_notes(core, s, &m->feed);
	else
		take_first_reply(core, s, &m->feed);
	bool few = m->feed.notes.size > 0 && m->feed.notes.size < FEED_NOTES_SIZE_MAX / 2;
	if (f->bucket != FEED_ALL_BUCKETS || !few || core->now.mono_us < f->hurried_until_us)
		ask(core, s);
}

static bool is_drained(const struct followed_node *n)
{
	bool drained = n->heard;
	for (uint32_t i = 0; i < n->count; i++)
		drained &= n->sources[i]->drained;
	return drained;
}

static void set_map(struct node_core *core, struct follow *f)
{
	const struct map_desc *map = &core->map->desc;
	uint32_t known = f->node_count;
	if (map->node_count > known) {
		f->nodes = xrealloc(f->nodes, map->node_count * sizeof *f->nodes);
		memset(f->nodes + known, 0, (map->node_count - known) * sizeof *f->nodes);
		f->node_count = map->node_count;
		watches_nodes_added(f);
	}
	for (node_id i = 0; i < map->node_count; i++) {
		struct followed_node *n = &f->nodes[i];
		bool removed = map->nodes[i].state == NODE_REMOVED;
		bool succeeds = map->nodes[i].tenure > f->tenure;
		if (succeeds) {
			if (n->count > 0 || i >= known) {
				resize(core, f, i, 0, 0);
				watches_node_removed(core, f, i, /* drained= */ false);
			}
			watches_node_succeeded(core, f, i, tenure_shows_all_since(map, f->tenure));
		}
		bool is_new = succeeds || i >= known;
		if (removed && (n->count > 0 || is_new)) {
			bool drained = is_drained(n);
			resize(core, f, i, 0, 0);
			watches_node_removed(core, f, i, drained);
		} else if (is_new) {
			resize(core, f, i, 0, 1);
		} else if (n->count > 0 && cluster_map_holds(map, i)) {
			for (uint32_t c = 0; c < n->count; c++)
				n->sources[c]->drained = false;
		}
	}
	f->tenure = tenure_newest(map);
	watches_map_changed(core, f);
}

void follows_set_map(struct node_core *core)
{
	struct ilist *all = &core->feed->follows.all;
	for (struct ilink *link = ilist_first(all); link; link = ilist_next(all, link))
		set_map(core, container_of(link, struct follow, link));
}

struct follow *follow_open(struct node_core *core, uint64_t bucket)
{
	struct follows *all = &core->feed->follows;
	for (struct ilink *link = ilist_first(&all->all); link; link = ilist_next(&all->all, link)) {
		if (container_of(link, struct follow, link)->bucket == bucket)
			return container_of(link, struct follow, link);
	}
	if (all->count >= FEED_FOLLOWS_MAX)
		return NULL;
	struct follow *f = xmalloc(sizeof *f);
	*f = (struct follow){.bucket = bucket, .began_us = core->now.mono_us};
	ilist_init(&f->watches);
	ilist_push_back(&all->all, &f->link);
	all->count++;
	set_map(core, f);
	return f;
}

static void follow_free(struct node_core *core, struct follow *f)
{
	KV_ASSERT(ilist_is_empty(&f->watches));
	for (node_id i = 0; i < f->node_count; i++) {
		resize(core, f, i, 0, 0);
		free(f->nodes[i].sources);
	}
	ilist_remove(&f->link);
	core->feed->follows.count--;
	free(f->nodes);
	free(f->sizes);
	free(f);
}

void follows_release(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->feed->follows.all));)
		follow_free(core, container_of(link, struct follow, link));
}

static bool is_silent(const struct node_core *core, const struct followed_node *n)
{
	bool silent = !n->heard;
	for (uint32_t i = 0; i < n->count; i++)
		silent |= core->now.mono_us > n->sources[i]->heard_us + distance_allow_us(core, FEED_SILENT_US, 1);
	return silent;
}

/** The number of partitions that have no quorum that answers. Their writes could go unnoticed for as long as that lasts. */
static uint32_t count_impaired(const struct node_core *core, const struct follow *f)
{
	bool silent[NODES_MAX], any = false;
	for (node_id i = 0; i < f->node_count; i++) {
		silent[i] = is_silent(core, &f->nodes[i]);
		any |= silent[i];
	}
	uint32_t count = 0;
	for (uint32_t p = 0; any && p < core->map->desc.partitions; p++) {
		struct row row = cluster_map_row(core->map, (uint16_t)p);
		uint32_t heard = 0;
		for (uint32_t i = 0; i < row.count; i++)
			heard |= silent[row.nodes[i]] ? 0 : 1u << i;
		if (!row_old_majority(&row, heard))
			count++;
	}
	return count;
}

bool follow_hears_quorum(const struct node_core *core, const struct follow *f, struct slice key)
{
	if (f->impaired == 0)
		return true;

	const struct row row = core_locate(core, key).row;
	uint32_t heard = 0;
	for (uint32_t i = 0; i < row.count; i++)
		heard |= is_silent(core, &f->nodes[row.nodes[i]]) ? 0 : 1u << i;
	return row_old_majority(&row, heard);
}

bool follow_is_settled(const struct node_core *core, const struct follow *f, bool is_impaired)
{
	bool patient = core->now.mono_us < f->began_us + distance_allow_us(core, FEED_SETTLE_US, 2), all = true;
	for (node_id i = 0; i < f->node_count; i++) {
		if (f->nodes[i].count == 0 || f->nodes[i].heard)
			continue;
		if (patient && detector_is_reachable(core, i))
			return false;
		all = false;
	}
	return all || (f->judged_us != 0 && !is_impaired);
}

static void on_barrier(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct source *s = container_of(call, struct source, barrier);
	(void)core;
	if (m)
		s->barrier_passed = s->barrier_asked;
}

static bool pass_barrier(struct node_core *core, struct source *s, uint64_t barrier)
{
	if (s->barrier_passed >= barrier)
		return true;
	if (!call_is_running(&s->barrier) && detector_is_reachable(core, s->node)) {
		struct msg *m = follow_request(core, s->follow->bucket, s->core);
		m->feed.from_now = m->feed.waits = true;
		s->barrier_asked = s->follow->barrier_last;
		call_start(core, &s->barrier, s->node, s->core, m, WATCH_LIST_US, on_barrier);
	}
	return false;
}

bool follow_pass_barrier(struct node_core *core, struct follow *f, uint64_t barrier)
{
	uint32_t behind = 0;
	bool awaited = false;
	for (node_id i = 0; i < f->node_count; i++) {
		bool passed = f->nodes[i].heard || f->nodes[i].count == 0;
		for (uint32_t c = 0; f->nodes[i].heard && c < f->nodes[i].count; c++)
			passed &= pass_barrier(core, f->nodes[i].sources[c], barrier);
		behind += !passed;
		awaited |= !passed && detector_is_reachable(core, i); /* a scan asks no other node */
	}
	return !awaited || behind < MIN(core->map->desc.replicas, 2u);
}

static void ask_idle(struct node_core *core, struct follow *f)
{
	for (node_id i = 0; i < f->node_count; i++) {
		for (uint32_t c = 0; c < f->nodes[i].count && detector_is_reachable(core, i); c++) {
			if (!call_is_running(&f->nodes[i].sources[c]->call))
				ask(core, f->nodes[i].sources[c]);
		}
	}
}

void follow_hurry(struct node_core *core, struct follow *f, usec_t until_us)
{
	f->hurried_until_us = until_us;

	/* A hurry can end inside on_reply, whose source only looks idle. */
	if (core->now.mono_us < until_us)
		ask_idle(core, f);
}

static void follow_tick(struct node_core *core, struct follow *f)
{
	ask_idle(core, f);
	if (core->now.mono_us < MAX(f->judged_us, f->began_us) + FEED_JUDGE_US)
		return;
	f->judged_us = core->now.mono_us;
	uint32_t before = f->impaired;
	f->impaired = count_impaired(core, f);
	if (before == 0)
		f->impaired_us = core->now.mono_us;
	if (f->impaired != before)
		watches_wake(core, f);
}

void follows_tick(struct node_core *core)
{
	struct ilist *all = &core->feed->follows.all;
	for (struct ilink *link = ilist_first(all), *next; link; link = next) {
		next = ilist_next(all, link);
		struct follow *f = container_of(link, struct follow, link);
		if (ilist_is_empty(&f->watches))
			follow_free(core, f);
		else
			follow_tick(core, f);
	}
}
