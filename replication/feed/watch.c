/* SPDX-License-Identifier: Apache-2.0 */
#include "base/key_place.h"
#include "base/mutant.h"
#include "replication/core/room.h"
#include "replication/feed/watch_inside.h"
#include "replication/model/intent.h"
#include "replication/model/tenure.h"
#include "replication/peers/detector.h"
#include "replication/peers/isolation.h"

#define WATCH_POSITIONS_SIZE 256u
#define WATCH_STRAGGLERS_MAX 2u                    /* running reads that a page drops after WATCH_GATHER_US */
#define WATCH_GATHER_BUSY_US (200 * USEC_PER_MSEC) /* it waits so long for more of them */
#define WATCH_GATHER_TRIPS   4u /* further, after reads were dropped: for the rest of such a read, and the next */

void watches_init(struct node_core *core)
{
	ilist_init(&core->feed->watches.due);
	ilist_init(&core->feed->watches.list_line);
}

/* ---- finding the watches of a key ---- */

static struct watch_group *find_group(const struct node_core *core, uint64_t bucket, struct slice prefix)
{
	struct hmap_node *node = hmap_first_same(&core->feed->watches.groups, hash64_seeded(prefix, bucket));
	for (; node; node = hmap_next_same(node)) {
		struct watch_group *g = container_of(node, struct watch_group, node);
		if (g->bucket == bucket && slice_equal(slice_of(g->prefix, g->size), prefix))
			return g;
	}
	return NULL;
}

/** Counts a group whose prefix has SIZE bytes in or out. A key is looked up once for each size in use. */
static void count_size(struct follow *f, size_t size, bool added)
{
	uint32_t at = 0;
	while (at < f->size_count && f->sizes[at].size != size)
		at++;
	if (at == f->size_count) {
		KV_ASSERT(added);
		f->sizes = xrealloc(f->sizes, ++f->size_count * sizeof *f->sizes);
		f->sizes[at] = (struct prefix_size){.size = (uint32_t)size};
	}
	if (added)
		f->sizes[at].groups++;
	else if (--f->sizes[at].groups == 0)
		f->sizes[at] = f->sizes[--f->size_count];
}

static void join_group(struct node_core *core, struct watch *w, struct slice prefix)
{
	uint64_t bucket = w->follow->bucket;
	struct watch_group *g = find_group(core, bucket, prefix);
	if (!g) {
		g = xmalloc(sizeof *g + prefix.size);
		*g = (struct watch_group){.bucket = bucket, .size = prefix.size};
		if (prefix.size > 0)
			memcpy(g->prefix, prefix.data, prefix.size);
		ilist_init(&g->watches);
		hmap_add(&core->feed->watches.groups, &g->node, hash64_seeded(prefix, bucket));
		count_size(w->follow, prefix.size, /* added= */ true);
	}
	ilist_push_back(&g->watches, &w->group_link);
	w->group = g;
}

static void leave_group(struct node_core *core, struct watch *w)
{
	ilist_remove(&w->group_link);
	if (!ilist_is_empty(&w->group->watches))
		return;
	count_size(w->follow, w->group->size, /* added= */ false);
	hmap_remove(&core->feed->watches.groups, &w->group->node);
	free(w->group);
}

void watches_note(struct node_core *core, const struct source *source, const struct note *note)
{
	const struct follow *f = source->follow;
	struct blob *key = NULL;
	for (uint32_t i = 0; i < f->size_count; i++) {
		if (f->sizes[i].size > note->key.size)
			continue;
		struct watch_group *g = find_group(core, f->bucket, slice_of(note->key.data, f->sizes[i].size));
		for (struct ilink *link = g ? ilist_first(&g->watches) : NULL; link;
		     link = ilist_next(&g->watches, link)) {
			struct watch *w = container_of(link, struct watch, group_link);
			if (w->nodes[source->node].joined &&
			    !watch_keys_add(core, w, source->node, source->core, note, &key) &&
			    !MUTANT(feedoverflow))
				watch_nodes_defer(core, w, source->node, source->core, note->stamp, 0);
		}
	}
	blob_unref(key);
}

/* ---- life ---- */

static struct watch *find(const struct node_core *core, uint64_t id)
{
	struct hmap_node *node = hmap_first_same(&core->feed->watches.by_id, hash_u64(id));
	return node ? container_of(node, struct watch, node) : NULL; /* hash_u64 is a permutation */
}

/** Its group may be shared, but it also has positions in the journals of some nodes. */
static size_t watch_size(struct slice prefix)
{
	return sizeof(struct watch) + sizeof(struct watch_group) + prefix.size + WATCH_POSITIONS_SIZE;
}

static struct watch *watch_new(struct node_core *core, struct follow *f, const struct msg_request *r)
{
	struct watches *all = &core->feed->watches;
	struct watch *w = xmalloc(sizeof *w);
	*w = (struct watch){.follow = f,
			    .id = r->watch.id,
			    .serial = core_span(core, core_next_id(core)),
			    .one_key = r->watch.one_key,
			    .initial = r->watch.initial || r->all_buckets,
			    .nodes = xcalloc(f->node_count, sizeof *w->nodes),
			    .node_count = f->node_count,
			    .window = WATCH_WINDOW_FIRST};
	w->ticket = w->serial;
	w->mark = r->all_buckets ? archive_mark_new(w) : NULL;
	ilist_init(&w->lags);
	ilist_init(&w->waiting);
	ilist_init(&w->reading);
	hmap_add(&all->by_id, &w->node, hash_u64(w->id));
	ilist_push_back(&f->watches, &w->follow_link);
	join_group(core, w, r->prefix);
	all->bytes += watch_size(r->prefix);
	if (!all->given)
		all->given = xcalloc(WATCH_GIVEN_MAX, sizeof *all->given);
	if (w->mark && !all->newest)
		all->newest = xcalloc(ARCHIVE_NEWEST_MAX, sizeof *all->newest);
	return w;
}

static void forget_all(struct node_core *core, struct watch *w)
{
	if (ilink_is_linked(&w->list_link))
		ilist_remove(&w->list_link);
	watch_list_stop(core, w);
	watch_keys_clear(core, w);
	watch_nodes_clear(core, w);
	watch_reply_clear(w);
	watch_list_forget(w);
}

static void watch_free(struct node_core *core, struct watch *w)
{
	struct watches *all = &core->feed->watches;
	forget_all(core, w);
	archive_mark_free(core, w);
	all->bytes -= watch_size(watch_prefix(w));
	leave_group(core, w);
	ilist_remove(&w->follow_link);
	if (ilink_is_linked(&w->due_link))
		ilist_remove(&w->due_link);
	timer_cancel(core, &w->timer);
	hmap_remove(&all->by_id, &w->node);
	free(w->nodes);
	free(w);
}

void watches_release(struct node_core *core)
{
	struct watches *all = &core->feed->watches;
	for (struct hmap_node *node = hmap_first(&all->by_id), *next; node; node = next) {
		next = hmap_next(&all->by_id, node);
		watch_free(core, container_of(node, struct watch, node));
	}
	KV_ASSERT(all->bytes == 0 && all->dirty_bytes == 0 && all->groups.count == 0 && all->list_turns == 0);
	hmap_release(&all->by_id);
	hmap_release(&all->groups);
	hmap_release(&all->dirty);
	free(all->given);
	free(all->newest);
}

void watch_lose(struct node_core *core, struct watch *w)
{
	forget_all(core, w);
	/* Until the RESYNC is delivered, its cursors lead to one as well. */
	for (uint32_t i = 0; i < w->node_count; i++)
		w->nodes[i] = (struct watch_node){.state = CURSOR_HOLE};
	w->late = (struct cursor_late){0};
	archive_mark_reset(core, w, core_epoch(core));
	w->stage = WATCH_LOST;
	w->serial = core_span(core, core_next_id(core));
	watch_make_due(core, w);
}

/* ---- polls ---- */

void watch_make_due(struct node_core *core, struct watch *w)
{
	if (!w->poll.open || ilink_is_linked(&w->due_link))
		return;
	ilist_push_back(&core->feed->watches.due, &w->due_link);
	core->feed_due = true;
}

/** The open poll has something to do, or the watch has not been polled for WATCH_IDLE_US. */
static void on_timer(struct node_core *core, struct core_timer *timer)
{
	struct watch *w = container_of(timer, struct watch, timer);
	if (w->poll.open) {
		watch_make_due(core, w);
		return;
	}
	watch_free(core, w);
	if (core->feed->watches.by_id.count > 0)
		return;
	free(TAKE_PTR(core->feed->watches.given));
	free(TAKE_PTR(core->feed->watches.newest));
}

void watches_wake(struct node_core *core, struct follow *f)
{
	for (struct ilink *link = ilist_first(&f->watches); link; link = ilist_next(&f->watches, link))
		watch_make_due(core, watch_of_follow(link));
}

/** Reads that are still running began before the next poll, so their results must not be used. */
static void close_poll(struct node_core *core, struct watch *w)
{
	w->dropped_reads = w->reading_count > 0;
	watch_list_stop(core, w);
	watch_keys_stop(w);
	watch_reply_clear(w);
	w->poll = (struct poll){0};
	if (ilink_is_linked(&w->due_link))
		ilist_remove(&w->due_link);
	timer_set(core, &w->timer, core->now.mono_us + WATCH_IDLE_US, on_timer);
}

static uint64_t bucket_of(const struct msg_request *r) { return r->all_buckets ? FEED_ALL_BUCKETS : r->bucket; }

static enum kv_status admit(const struct node_core *core, uint64_t bucket, const char **ret_text)
{
	enum kv_status status = feed_admit(core, (uint32_t)bucket, ret_text);
	if (status != KV_OK || bucket != FEED_ALL_BUCKETS)
		return status;
	if (detector_clock_is_off(core)) {
		*ret_text = "this node's clock is off, and would give a mark a wrong time; use another node";
		return KV_CLOCK;
	}
	if (core->catalog->archive.active)
		return KV_OK;
	if (core->catalog->version < core->map->desc.catalog_version) {
		*ret_text = CATALOG_UNKNOWN_TEXT;
		return KV_NOT_READY;
	}
	*ret_text =
		"the cluster is not archived, so it keeps no changes of all buckets; take the archiver's lock first";
	return KV_REFUSED;
}

static bool has_one_partition(const struct watch *w) { return w->one_key || key_has_tag(watch_prefix(w)); }

bool watch_is_impaired(const struct node_core *core, const struct watch *w)
{
	if (w->follow->impaired == 0)
		return false;

	return !has_one_partition(w) || !follow_hears_quorum(core, w->follow, watch_prefix(w));
}

uint32_t watch_outage_ms(const struct node_core *core, const struct watch *w)
{
	bool is_impaired = watch_is_impaired(core, w);
	if (!is_impaired && w->follow->judged_us != 0)
		return 0;

	usec_t impaired_us = is_impaired ? core->now.mono_us - w->follow->impaired_us : 0;
	if (impaired_us >= WATCH_IMPAIRED_US)
		return (uint32_t)MIN((FEED_SILENT_US + impaired_us) / USEC_PER_MSEC, (usec_t)UINT32_MAX);

	/* A new follower cannot tell an outage from nodes that have yet to answer, but the failure detector can. */
	bool lacks_quorum = has_one_partition(w)
				    ? !isolation_has_quorum(core, core_locate(core, watch_prefix(w)).partition)
				    : isolation_count(core) > 0;
	return lacks_quorum ? (uint32_t)(FEED_SILENT_US / USEC_PER_MSEC) : 0;
}

static bool is_impaired(const struct node_core *core, const struct watch *w)
{
	return watch_is_impaired(core, w) || w->poll.failing;
}

static void finish(struct node_core *core, struct watch *w)
{
	struct poll *p = &w->poll;
	const char *text = NULL;
	bool stuck = w->stage == WATCH_NEW ||
		     (is_impaired(core, w) && core->now.mono_us >= p->arrived_us + WATCH_IMPAIRED_US);
	enum kv_status status = p->count > 0 ? KV_OK : admit(core, w->follow->bucket, &text);
	if (status != KV_OK)
		watch_refuse(core, p->client, p->id, status, text);
	else if (p->count == 0 && stuck)
		watch_reply_outage(core, w);
	else
		watch_reply_send(core, w);
	close_poll(core, w);
}

/** Gives a watch without a position the present one. Returns false if the poll is over. */
static bool begin(struct node_core *core, struct watch *w)
{
	bool first = w->stage == WATCH_NEW;
	w->stage = WATCH_RUNNING;
	w->unreplicated = false;
	watch_nodes_begin(w);
	watch_late_begin(core, w);
	archive_mark_reset(core, w, core_epoch(core));
	if (w->initial || !first)
		watch_list_begin(w);
	if (first) {
		watch_reply_send(core, w); /* the client has a cursor before it has an event */
		close_poll(core, w);
		return false;
	}
	core->stats.watch_resyncs++;
	watch_reply_add(core, w, (struct reply_event){.type = WATCH_RESYNC});
	return true;
}

/** The time at which the poll is answered, unless something happens before. */
static usec_t end_us(const struct node_core *core, const struct watch *w)
{
	const struct poll *p = &w->poll;
	if (w->stage == WATCH_NEW)
		return p->arrived_us + distance_allow_us(core, FEED_FIRST_US, 3);
	if (p->count == 0 && p->may_want_mark && !is_impaired(core, w) && w->reading_count == 0 &&
	    !watch_nodes_are_fetched(w))
		return MIN(p->deadline_us, p->arrived_us + MARK_NOTICE_US);
	if (p->count == 0)
		return is_impaired(core, w) ? MIN(p->deadline_us, p->arrived_us + WATCH_IMPAIRED_US)
					    : p->deadline_us;
	/* The notes that other replicas have of its events would repeat them after a failover. */
	bool fetches = watch_nodes_are_fetched(w);
	if (!fetches && (p->full || p->count >= p->limit || (!w->listing && w->reading_count == 0)))
		return 0;
	/* The end of a page drops its running reads. On busy nodes they would be dropped again and again. */
	usec_t gather_us = w->reading_count > WATCH_STRAGGLERS_MAX ? WATCH_GATHER_BUSY_US : WATCH_GATHER_US;
	/* So would a read that takes more round trips than that of a busy key. */
	uint32_t trips = w->dropped_reads ? WATCH_GATHER_TRIPS : 0;
	return MIN(p->deadline_us,
		   p->first_us + distance_allow_us(core, w->mark ? ARCHIVE_GATHER_US : gather_us, trips));
}

static void advance(struct node_core *core, struct watch *w)
{
	KV_ASSERT(w->poll.open);
	w->wake_us = USEC_NEVER;
	if (w->stage != WATCH_RUNNING && follow_is_settled(core, w->follow, watch_is_impaired(core, w)) &&
	    !begin(core, w))
		return;
	if (core->now.mono_us >= end_us(core, w)) {
		finish(core, w);
		return;
	}
	if (w->poll.full || w->poll.count >= w->poll.limit) {
		timer_set(core, &w->timer, end_us(core, w), on_timer);
		return;
	}
	/* Changes wait for the end of a listing: one key is never read in two ways at once. */
	if (w->stage != WATCH_RUNNING) {
		watch_wake_at(w, core->now.mono_us + TICK_US);
	} else if (w->listing) {
		watch_list_next(core, w);
	} else if (archive_mark_advance(core, w) && w->poll.count == 0) {
		watch_keys_read(core, w);
		watch_nodes_catch_up(core, w);
	}
	timer_set(core, &w->timer, MIN(w->wake_us, end_us(core, w)), on_timer);
}

/** What is wrong with the poll R, whose cursor is read into RET. */
static enum kv_status check(struct node_core *core, const struct msg_request *r, struct cursor *ret,
			    const char **ret_text)
{
	enum kv_status status = admit(core, bucket_of(r), ret_text);
	if (status != KV_OK)
		return status;
	if (r->watch.id == 0 || (r->watch.one_key && r->prefix.size == 0)) {
		*ret_text = "a watch needs an ID, and a watch of one key needs the key";
		return KV_INVALID;
	}
	if (r->all_buckets && (r->prefix.size > 0 || r->range.keys_only)) {
		*ret_text = "a watch of all buckets has no prefix, and always has values";
		return KV_INVALID;
	}
	if (r->watch.one_key && txn_record_is(r->bucket, r->prefix)) {
		*ret_text = FEED_RESERVED_TEXT;
		return KV_REFUSED;
	}
	if (r->cursor.size == 0)
		return KV_OK;
	if (!cursor_decode(r->cursor, ret)) {
		*ret_text = "that is not the cursor of a watch; pass one unchanged, or start without one";
		return KV_INVALID;
	}
	bool here = ret->cluster == watch_cluster(core);
	if (here && (ret->scope != watch_scope(bucket_of(r), r->prefix, r->watch.one_key) ||
		     ret->partition >= core->map->desc.partitions)) {
		*ret_text = "the cursor belongs to a watch of another bucket, prefix or key";
		return KV_INVALID;
	}
	*ret_text = "the cursor comes from a node with a newer cluster map; try again shortly";
	return here && (ret->node_count > core->map->desc.node_count ||
			ret->tenure > tenure_newest(&core->map->desc))
		       ? KV_NOT_READY
		       : KV_OK;
}

/** True if the client that sends R has all that W has delivered, and nothing from elsewhere. */
static bool continues(const struct watch *w, const struct msg_request *r, const struct cursor *c)
{
	return r->cursor.size > 0 && (c->ticket == w->ticket || MUTANT(feedticket)) && w->poll.count == 0 &&
	       w->stage != WATCH_NEW && w->follow->bucket == bucket_of(r) && w->one_key == r->watch.one_key &&
	       slice_equal(watch_prefix(w), r->prefix);
}

static void resume(struct node_core *core, struct watch *w, const struct cursor *c)
{
	if (c->cluster != watch_cluster(core) || !watch_nodes_can_resume(core, c)) {
		watch_lose(core, w);
		return;
	}
	w->stage = WATCH_RUNNING;
	w->unreplicated = c->unreplicated;
	w->listing = c->listing != LISTING_NONE;
	w->list_barrier = follow_new_barrier(w->follow);
	scan_pager_seek(&w->list, c->listing == LISTING_BY_KEY, c->partition, c->after);
	archive_mark_reset(core, w, MAX(c->marked_epoch, (uint64_t)1));
	watch_nodes_resume(core, w, c);
}

/** The watch that R polls, without an open poll. NULL if there are too many. */
static struct watch *watch_for(struct node_core *core, const struct msg_request *r, const struct cursor *c)
{
	struct watch *w = find(core, r->watch.id);
	bool kept = w && continues(w, r, c);
	if (w && w->poll.open) {
		watch_refuse(core, w->poll.client, w->poll.id, KV_UNAVAILABLE,
			     "another poll of this watch has arrived");
		close_poll(core, w);
	}
	if (kept)
		return w;
	if (w)
		watch_free(core, w);

	bool has_room = core->feed->watches.by_id.count < WATCHES_MAX &&
			core_has_room(core, USE_POLL, watch_size(r->prefix));
	struct follow *f = has_room ? follow_open(core, bucket_of(r)) : NULL;
	if (!f)
		return NULL;
	w = watch_new(core, f, r);
	if (r->cursor.size > 0)
		resume(core, w, c);
	return w;
}

void watch_asked(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us)
{
	const struct msg_request *r = &m->request;
	struct cursor c = {0};
	const char *text = NULL;
	enum kv_status status = check(core, r, &c, &text);
	struct watch *w = status == KV_OK ? watch_for(core, r, &c) : NULL;
	if (!w) {
		watch_refuse(core, client, m->id, status == KV_OK ? KV_OVERLOADED : status,
			     status == KV_OK
				     ? "this node serves too many watches; use another node, or raise limits.memory"
				     : text);
		return;
	}
	w->poll = (struct poll){
		.open = true,
		.keys_only = r->range.keys_only,
		.unfolds = r->typed && r->large == LARGE_REFUSE, /* as unfold.c sets it for every such poll */
		.may_want_mark = r->all_buckets && r->watch.mark == 0,
		.client = client,
		.id = m->id,
		.arrived_us = arrived_us,
		.deadline_us = feed_deadline_us(r, arrived_us),
		.limit = MIN(r->limit ? r->limit : SCAN_ITEMS_MAX, SCAN_ITEMS_MAX - 1)}; /* and SYNCED or MARK */
	archive_mark_want(core, w, r->watch.mark);
	watch_make_due(core, w);
}

void watches_run(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_pop_front(&core->feed->watches.due));)
		advance(core, container_of(link, struct watch, due_link));
}

void watches_answer_all(struct node_core *core)
{
	struct hmap *by_id = &core->feed->watches.by_id;
	for (struct hmap_node *node = hmap_first(by_id); node; node = hmap_next(by_id, node)) {
		struct watch *w = container_of(node, struct watch, node);
		if (w->poll.open)
			finish(core, w);
	}
}
