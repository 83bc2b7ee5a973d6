/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/session/resp_watch.h"

#include "base/clock.h"
#include "base/hash.h"
#include "proto/retry.h"
#include "server/redis/engine/resp_request.h"

#define RESP_WATCH_PAGE_ITEMS 256u /* events of one poll */
#define RESP_WATCH_TRIES      8u   /* failed polls, over at least RESP_DEADLINE_US, that end a watch */
#define RESP_WATCH_PARK_MS    10000u
#define RESP_WATCH_BEHIND_US  USEC_PER_SEC          /* of failed polls */
#define RESP_WATCH_PAUSE_US   (100 * USEC_PER_MSEC) /* after a poll failed or had to wait */

struct resp_watch {
	struct hmap_node node; /* in resp_shard.watches while it is open */
	bool is_open;          /* to new members */
	bool is_telling;       /* its members get a page, so it outlives the last of them */
	struct resp_shard *shared;
	const struct resp_watch_events *events;
	struct ilist members;
	struct resp_scope scope;
	uint64_t id;
	struct buf cursor;
	struct resp_request *poll; /* NULL between polls */
	struct loop_timer timer;
	uint64_t catalog_version; /* at the last page */
	uint32_t failures;        /* of polls, in a row */
	usec_t failing_us;        /* when the first of them failed */
	uint8_t prefix[];
};

size_t resp_watch_size(const struct resp_scope *scope) { return sizeof(struct resp_watch) + scope->prefix.size; }

struct msg_request resp_watch_request(const struct resp_scope *scope, uint64_t id, struct slice cursor)
{
	return (struct msg_request){.bucket = scope->bucket,
				    .prefix = scope->prefix,
				    .cursor = cursor,
				    .limit = RESP_WATCH_PAGE_ITEMS,
				    .deadline_ms = RESP_WATCH_PARK_MS,
				    .range.keys_only = true,
				    .watch = {.id = id, .initial = scope->initial, .one_key = scope->one_key}};
}

/* ---- Members ---- */

static void on_timer(void *watch);

static struct resp_watch *watch_new(struct resp_shard *shared, const struct resp_scope *scope, uint64_t id,
				    struct slice cursor, const struct resp_watch_events *events)
{
	struct resp_watch *w = xmalloc(resp_watch_size(scope));
	*w = (struct resp_watch){.shared = shared, .events = events, .scope = *scope, .id = id};
	if (scope->prefix.size > 0)
		w->scope.prefix.data = memcpy(w->prefix, scope->prefix.data, scope->prefix.size);
	buf_append_slice(&w->cursor, cursor);
	ilist_init(&w->members);
	loop_timer_init(&w->timer, &shared->shard->loop, on_timer, w);
	loop_timer_set(&w->timer, 0);
	return w;
}

static void close_to_new_members(struct resp_watch *w)
{
	if (!w->is_open)
		return;
	w->is_open = false;
	hmap_remove(&w->shared->watches, &w->node);
	if (w->shared->watches.count == 0)
		hmap_release(&w->shared->watches);
}

static void free_if_unused(struct resp_watch *w)
{
	if (w->is_telling || !ilist_is_empty(&w->members))
		return;
	close_to_new_members(w);
	resp_request_cancel(w->poll);
	loop_timer_release(&w->timer);
	buf_release(&w->cursor);
	free(w);
}

static uint64_t hash_of(const struct resp_scope *scope) { return hash64_seeded(scope->prefix, scope->bucket); }

/** With ESTABLISHED, only a watch that has a position. */
static struct resp_watch *find_open(const struct resp_shard *shared, const struct resp_scope *scope,
				    bool established)
{
	for (struct hmap_node *n = hmap_first_same(&shared->watches, hash_of(scope)); n; n = hmap_next_same(n)) {
		struct resp_watch *w = container_of(n, struct resp_watch, node);
		if (w->scope.bucket == scope->bucket && w->scope.one_key == scope->one_key &&
		    slice_equal(w->scope.prefix, scope->prefix) &&
		    strcmp(w->scope.database, scope->database) == 0 && w->failures == 0 &&
		    (!established || w->cursor.size > 0))
			return w;
	}
	return NULL;
}

struct slice resp_watch_position(const struct resp_shard *shared, const struct resp_scope *scope)
{
	const struct resp_watch *w = find_open(shared, scope, /* established= */ true);
	return w ? buf_slice(&w->cursor) : slice_of(NULL, 0);
}

static void add_member(struct resp_watch *w, struct resp_watcher *m)
{
	KV_ASSERT(!m->watch);
	m->watch = w;
	ilist_push_back(&w->members, &m->link);
}

void resp_watch_join(struct resp_shard *shared, struct resp_watcher *m, const struct resp_scope *scope, uint64_t id,
		     struct slice cursor, const struct resp_watch_events *events)
{
	struct resp_watch *w = find_open(shared, scope, /* established= */ cursor.size > 0);
	if (!w) {
		w = watch_new(shared, scope, id, cursor, events);
		w->is_open = true;
		hmap_add(&shared->watches, &w->node, hash_of(scope));
	}
	KV_ASSERT(w->events == events);
	add_member(w, m);
}

void resp_watch_start(struct resp_shard *shared, struct resp_watcher *m, const struct resp_scope *scope,
		      const struct resp_watch_events *events)
{
	add_member(watch_new(shared, scope, rng_next(&shared->engine.rng) | 1, slice_of(NULL, 0), events), m);
}

void resp_watch_leave(struct resp_watcher *m)
{
	struct resp_watch *w = TAKE_PTR(m->watch);
	if (!w)
		return;
	ilist_remove(&m->link);
	free_if_unused(w);
}

/** NULL if W has several. */
static struct resp_watcher *only_member(const struct resp_watch *w)
{
	struct ilink *first = ilist_first(&w->members);
	KV_ASSERT(first);
	return first == ilist_last(&w->members) ? container_of(first, struct resp_watcher, link) : NULL;
}

bool resp_watch_try_leave(struct resp_watcher *m)
{
	if (m->watch && m->watch->poll && only_member(m->watch)) {
		close_to_new_members(m->watch);
		return false;
	}
	resp_watch_leave(m);
	return true;
}

static void split_off(struct resp_watch *w, struct resp_watcher *m)
{
	uint64_t id = rng_next(&w->shared->engine.rng) | 1;
	struct resp_watch *own = watch_new(w->shared, &w->scope, id, buf_slice(&w->cursor), w->events);
	resp_watch_leave(m);
	add_member(own, m);
}

/* ---- Polls ---- */

/** W's cursor is past PAGE. W may be freed. */
static void tell(struct resp_watch *w, const struct resp_watch_page *page)
{
	w->is_telling = true;
	for (struct ilink *link = ilist_first(&w->members), *next; link; link = next) {
		next = ilist_next(&w->members, link);
		struct resp_watcher *m = container_of(link, struct resp_watcher, link);
		if (w->events->page(m, page) && !only_member(w) && !w->events->may_poll(m))
			split_off(w, m);
	}
	w->is_telling = false;
	KV_ASSERT(!page->code || ilist_is_empty(&w->members));
	free_if_unused(w);
}

/* A node that cannot serve its watches for long sends the subscribers to another one. */
static void take_failure(struct resp_watch *w, const struct msg_result *result)
{
	struct resp_watch_page page = {.checks_grants = true, .has_failed = true};
	usec_t now_us = clock_mono_us();
	bool passing = result->status == KV_DEADLINE || retry_answer(RETRY_READ, result->status, false);
	if (w->failures++ == 0)
		w->failing_us = now_us;
	/* The core has waited before it gives that status. */
	page.is_behind = result->status == KV_UNAVAILABLE || now_us - w->failing_us >= RESP_WATCH_BEHIND_US;
	/* Time alone does not tell, because a slow subscriber is not polled. */
	if (passing && (now_us - w->failing_us < RESP_DEADLINE_US || w->failures < RESP_WATCH_TRIES)) {
		loop_timer_set(&w->timer, now_us + RESP_WATCH_PAUSE_US);
	} else {
		page.code = passing ? "TRYAGAIN" : "ERR";
		page.why = result->message.size > 0 ? result->message : slice_str(status_text(result->status));
	}
	tell(w, &page);
}

/** Appends the channel to CHANNELS, which may still move. So the result has only the channel's size. */
static struct resp_notice notice_of(const struct resp_watch *w, const char *kind, struct slice subject,
				    struct slice payload, struct buf *channels)
{
	size_t before = channels->size;
	buf_printf(channels, "%s%s__:", kind, w->scope.database);
	buf_append_slice(channels, subject);
	return (struct resp_notice){.channel.size = channels->size - before, .payload = payload};
}

static void take_events(struct resp_watch *w, const struct msg_result *result)
{
	static const char *const names[] = {
		[WATCH_PUT] = "set", [WATCH_DELETE] = "del", [WATCH_EXPIRE] = "expired"};
	CLEANUP(buf_release) struct buf channels = BUF_INIT;
	CLEANUP(free_ptr)
	struct resp_notice *notices = xcalloc(2 * (size_t)result->item_count + 1, sizeof *notices);
	const struct catalog *catalog = node_core_catalog(w->shared->shard->node.core);
	uint64_t version = catalog ? catalog->version : 0;
	struct resp_watch_page page = {.notices = notices,
				       .items = result->items,
				       .item_count = result->item_count,
				       .checks_grants = result->item_count == 0 || version != w->catalog_version};
	for (uint32_t i = 0; i < result->item_count; i++) {
		const struct scan_item *item = &result->items[i];
		if (item->event == WATCH_RESYNC) {
			page.code = "ERR";
			page.why = slice_str("notifications were lost; subscribe again, and read the keys");
		} else if (watch_event_has_key(item->event) && w->scope.database[0] != '\0') {
			struct slice name = slice_str(names[item->event]);
			notices[page.count++] = notice_of(w, RESP_KEYSPACE, item->key, name, &channels);
			notices[page.count++] = notice_of(w, RESP_KEYEVENT, name, item->key, &channels);
		}
	}
	for (size_t i = 0, at = 0; i < page.count; at += notices[i++].channel.size)
		notices[i].channel.data = channels.data + at;
	w->catalog_version = version;
	w->failures = 0;
	buf_clear(&w->cursor);
	buf_append_slice(&w->cursor, result->cursor);
	loop_timer_set(&w->timer, 0);
	tell(w, &page);
}

static void on_reply(struct resp_request *r, const struct msg *reply)
{
	struct resp_watch *w = r->owner;
	KV_ASSERT(w->poll == r);
	w->poll = NULL;
	if (reply->result.status == KV_OK)
		take_events(w, &reply->result);
	else
		take_failure(w, &reply->result);
}

static bool build_poll(struct resp_request *r, struct msg *m)
{
	const struct resp_watch *w = r->owner;
	m->request = resp_watch_request(&w->scope, w->id, buf_slice(&w->cursor));
	return true;
}

static void on_timer(void *watch)
{
	static const struct resp_request_events events = {.build = build_poll, .done = on_reply};
	struct resp_watch *w = watch;
	struct resp_watcher *only = only_member(w);
	KV_ASSERT(!w->poll);
	if (only && !w->events->may_poll(only)) {
		close_to_new_members(w); /* it falls behind */
		loop_timer_set(&w->timer, clock_mono_us() + RESP_WATCH_PAUSE_US);
		return;
	}
	w->poll = resp_request_start(&w->shared->engine, OP_WATCH, &events, w);
	w->poll->retries = RETRIES_NONE;
}
