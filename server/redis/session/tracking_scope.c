/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The watches behind client tracking: one on each shard for each bucket and prefix.
 *
 * A watch covers the writes that begin after it is established. An earlier one may be noted but not yet on disk, so that a strong read misses
 * it, and no event follows. A watch with `initial` waits for such writes before it lists anything. So a scope opens a second watch, of a
 * single key, and is ready when that one is synced.
 */
#include "base/clock.h"
#include "base/hash.h"
#include "server/redis/session/tracking_inside.h"

#define SCOPE_LINGER_US (10 * USEC_PER_SEC) /* without members, until its next page ends it */
#define BARRIER_KEY     "kv-tracking"       /* any key will do */

enum { KEPT_EIGHTHS_MAX = 6 }; /* of limits.memory, as for subscriptions */

struct tracking_scope {
	struct hmap_node node;
	struct tracking_shard *shard;
	uint32_t bucket;
	struct resp_watcher events, barrier;
	bool is_established, is_ready;
	uint64_t catalog_version; /* at the last page */
	usec_t wanted_us;
	struct ilist members;
	struct slice prefix;
	uint8_t bytes[];
};

struct tracking_member {
	struct ilink scope_link, tracking_link;
	struct tracking_scope *scope;
	struct resp_tracking *tracking;
};

static struct shard *shard_of(const struct tracking_shard *shard) { return shard->shared->shard; }

static struct budget *budget_of(const struct tracking_shard *shard) { return &shard_of(shard)->server->budget; }

static size_t scope_size(struct slice prefix)
{
	return sizeof(struct tracking_scope) + prefix.size +
	       2 * resp_watch_size(&(struct resp_scope){.prefix = prefix});
}

static uint64_t catalog_version(const struct tracking_shard *shard)
{
	const struct catalog *catalog = node_core_catalog(shard_of(shard)->node.core);
	return catalog ? catalog->version : 0;
}

/* ---- Members ---- */

static struct tracking_member *member_of_scope(struct ilink *link)
{
	return link ? container_of(link, struct tracking_member, scope_link) : NULL;
}

static struct tracking_member *member_of_tracking(struct ilink *link)
{
	return link ? container_of(link, struct tracking_member, tracking_link) : NULL;
}

/** AFTER is NULL for the first. */
static struct tracking_member *next_in_scope(const struct tracking_scope *scope,
					     const struct tracking_member *after)
{
	return member_of_scope(after ? ilist_next(&scope->members, &after->scope_link)
				     : ilist_first(&scope->members));
}

static struct tracking_member *next_of(const struct resp_tracking *t, const struct tracking_member *after)
{
	return member_of_tracking(after ? ilist_next(&t->members, &after->tracking_link)
					: ilist_first(&t->members));
}

static void leave(struct tracking_member *m)
{
	KV_ASSERT(m->tracking->member_count > 0);
	m->tracking->member_count--;
	m->scope->wanted_us = clock_mono_us();
	if (m->tracking->mode.bcast)
		resp_stats_subtract(&m->scope->shard->shared->stats.tracking_prefixes, 1);
	budget_refund(budget_of(m->scope->shard), BUDGET_KEPT, sizeof *m);
	ilist_remove(&m->scope_link);
	ilist_remove(&m->tracking_link);
	free(m);
}

void tracking_scope_leave_all(struct resp_tracking *t)
{
	for (struct tracking_member *m = next_of(t, NULL), *next; m; m = next) {
		next = next_of(t, m);
		leave(m);
	}
}

bool tracking_scope_leave_others(struct resp_tracking *t, uint32_t bucket)
{
	uint32_t before = t->member_count;
	for (struct tracking_member *m = next_of(t, NULL), *next; m; m = next) {
		next = next_of(t, m);
		if (m->scope->bucket != bucket)
			leave(m);
	}
	return t->member_count < before;
}

bool tracking_scope_has_bucket(const struct resp_tracking *t, uint32_t bucket)
{
	for (const struct tracking_member *m = NULL; (m = next_of(t, m));) {
		if (m->scope->bucket == bucket)
			return true;
	}
	return false;
}

/* ---- Pages ---- */

static void end_scope(struct tracking_scope *scope)
{
	struct tracking_shard *shard = scope->shard;
	for (struct tracking_member *m = next_in_scope(scope, NULL), *next; m; m = next) {
		next = next_in_scope(scope, m);
		tracking_lose(m->tracking);
		leave(m);
	}

	resp_watch_leave(&scope->events);
	resp_watch_leave(&scope->barrier);
	hmap_remove(&shard->scopes, &scope->node);
	budget_refund(budget_of(shard), BUDGET_KEPT, scope_size(scope->prefix));
	free(scope);
}

static bool always(struct resp_watcher *watcher) { return true; }

static bool is_synced(const struct resp_watch_page *page)
{
	for (uint32_t i = 0; i < page->item_count; i++) {
		if (page->items[i].event == WATCH_SYNCED)
			return true;
	}
	return false;
}

static bool on_barrier(struct resp_watcher *watcher, const struct resp_watch_page *page)
{
	struct tracking_scope *scope = container_of(watcher, struct tracking_scope, barrier);
	if (page->code) {
		end_scope(scope);
	} else if (is_synced(page)) {
		resp_watch_leave(watcher);
		scope->is_ready = true;
		for (struct tracking_member *m = NULL; (m = next_in_scope(scope, m));)
			tracking_forget_all(m->tracking);
	}
	return false;
}

static void start_barrier(struct tracking_scope *scope)
{
	static const struct resp_watch_events events = {.may_poll = always, .page = on_barrier};
	const struct resp_scope key = {
		.bucket = scope->bucket, .prefix = slice_str(BARRIER_KEY), .one_key = true, .initial = true};
	resp_watch_start(scope->shard->shared, &scope->barrier, &key, &events);
}

static uint64_t print_of(const struct tracking_scope *scope, const struct scan_item *item)
{
	return tracking_fingerprint(scope->shard, scope->bucket, item->key, item->ver, item->event != WATCH_PUT);
}

/** The grant is checked each time, because the connection may have logged in as another user. */
static void broadcast(const struct tracking_scope *scope, struct resp_tracking *t,
		      const struct resp_watch_page *page)
{
	if (!tracking_is_granted(t, scope->bucket, scope->prefix, /* one_key= */ false)) {
		tracking_lose(t);
		return;
	}

	for (uint32_t i = 0; i < page->item_count; i++) {
		if (watch_event_has_key(page->items[i].event))
			tracking_send_key(t, page->items[i].key, print_of(scope, &page->items[i]));
	}
}

static void deliver(struct tracking_scope *scope, const struct resp_watch_page *page)
{
	for (uint32_t i = 0; scope->prefix.size == 0 && i < page->item_count; i++) {
		const struct scan_item *item = &page->items[i];
		if (watch_event_has_key(item->event))
			tracking_table_changed(scope->shard, scope->bucket, item->key, print_of(scope, item));
	}

	for (struct tracking_member *m = NULL; (m = next_in_scope(scope, m));) {
		struct resp_tracking *t = m->tracking;
		if (t->is_lost)
			continue;
		if (t->mode.bcast)
			broadcast(scope, t, page);
		if (page->is_behind && (t->mode.bcast || !ilist_is_empty(&t->entries)))
			tracking_forget_all(t);
	}
}

static bool is_over(const struct tracking_scope *scope, const struct resp_watch_page *page)
{
	if (page->code)
		return true;

	/* A standby may have got the bucket of its database 0 by now. */
	if (scope->bucket == RESP_ABSENT_BUCKET && scope->catalog_version != catalog_version(scope->shard))
		return true;

	return ilist_is_empty(&scope->members) && clock_mono_us() >= scope->wanted_us + SCOPE_LINGER_US;
}

static bool on_page(struct resp_watcher *watcher, const struct resp_watch_page *page)
{
	struct tracking_scope *scope = container_of(watcher, struct tracking_scope, events);
	if (is_over(scope, page)) {
		end_scope(scope);
		return false;
	}

	if (!scope->is_established && !page->has_failed) {
		scope->is_established = true;
		start_barrier(scope);
	}
	deliver(scope, page);
	return false;
}

/* ---- Scopes ---- */

static struct tracking_scope *find(const struct tracking_shard *shard, uint32_t bucket, struct slice prefix)
{
	uint64_t hash = hash64_seeded(prefix, shard->seed ^ bucket);
	for (struct hmap_node *n = hmap_first_same(&shard->scopes, hash); n; n = hmap_next_same(n)) {
		struct tracking_scope *scope = container_of(n, struct tracking_scope, node);
		if (scope->bucket == bucket && slice_equal(scope->prefix, prefix))
			return scope;
	}
	return NULL;
}

/** NULL if there is no room. */
static struct tracking_scope *find_or_start(struct tracking_shard *shard, uint32_t bucket, struct slice prefix)
{
	static const struct resp_watch_events events = {.may_poll = always, .page = on_page};
	struct tracking_scope *scope = find(shard, bucket, prefix);
	if (scope)
		return scope;
	if (shard->scopes.count >= RESP_TRACKING_WATCHES_MAX ||
	    !budget_use_is_within(budget_of(shard), BUDGET_KEPT, scope_size(prefix), KEPT_EIGHTHS_MAX))
		return NULL;

	budget_charge(budget_of(shard), BUDGET_KEPT, scope_size(prefix));
	scope = xcalloc(1, sizeof *scope + prefix.size);
	scope->shard = shard;
	scope->bucket = bucket;
	scope->catalog_version = catalog_version(shard);
	if (prefix.size > 0)
		memcpy(scope->bytes, prefix.data, prefix.size);
	scope->prefix = slice_of(scope->bytes, prefix.size);
	ilist_init(&scope->members);
	hmap_add(&shard->scopes, &scope->node, hash64_seeded(prefix, shard->seed ^ bucket));
	resp_watch_start(shard->shared, &scope->events, &(struct resp_scope){.bucket = bucket, .prefix = prefix},
			 &events);
	return scope;
}

enum scope_state tracking_scope_want(struct tracking_shard *shard, uint32_t bucket, struct slice prefix)
{
	struct tracking_scope *scope = find_or_start(shard, bucket, prefix);
	if (!scope)
		return SCOPE_NO_ROOM;

	scope->wanted_us = clock_mono_us();
	return scope->is_ready ? SCOPE_READY : SCOPE_STARTING;
}

bool tracking_scope_join(struct resp_tracking *t, uint32_t bucket, struct slice prefix)
{
	struct tracking_scope *scope = find_or_start(t->shard, bucket, prefix);
	if (!scope)
		return false;
	for (const struct tracking_member *m = NULL; (m = next_of(t, m));) {
		if (m->scope == scope)
			return true;
	}
	if (!budget_use_is_within(budget_of(t->shard), BUDGET_KEPT, sizeof(struct tracking_member),
				  KEPT_EIGHTHS_MAX))
		return false;

	struct tracking_member *m = xmalloc(sizeof *m);
	*m = (struct tracking_member){.scope = scope, .tracking = t};
	ilist_push_back(&scope->members, &m->scope_link);
	ilist_push_back(&t->members, &m->tracking_link);
	t->member_count++;
	if (t->mode.bcast)
		resp_stats_add(&t->shard->shared->stats.tracking_prefixes, 1);
	budget_charge(budget_of(t->shard), BUDGET_KEPT, sizeof *m);
	return true;
}

void tracking_scope_stop_all(struct tracking_shard *shard)
{
	for (struct hmap_node *n = hmap_first(&shard->scopes), *next; n; n = next) {
		next = hmap_next(&shard->scopes, n);
		end_scope(container_of(n, struct tracking_scope, node));
	}
	hmap_release(&shard->scopes);
}
