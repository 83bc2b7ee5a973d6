/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A watch is a cursor, one page of events, and at most one poll (long_poll.h). The next poll is sent when the page has been
 * consumed: by kv_watch_next, or on the I/O thread after the callbacks. So a slow consumer holds one page, and failover
 * is the same poll at another node.
 *
 * The consumer (the thread in kv_watch_next, or the I/O thread) owns the page, the cursor and, unless `polling`, the
 * request. `lock` guards what other threads see. A watch holds a reference to its client, so kv_close may run at any
 * time: it fails the poll in flight, and the next one is refused.
 */
#include "client/api/watch.h"

#include <errno.h>
#include <kv/types.h>

#include "client/engine/fork.h"
#include "client/engine/long_poll.h"

_Static_assert(KV_EVENT_PUT == (int)WATCH_PUT && KV_EVENT_SYNCED == (int)WATCH_SYNCED &&
		       KV_WATCH_CURSOR_SIZE_MAX == WATCH_CURSOR_SIZE_MAX,
	       "the public header repeats the protocol's numbers");

struct kv_watch {
	enum kv_type type; /* of the value of the last event */
	/* Immutable. */
	struct kv_client *client;
	struct kv_watch_options options; /* complete; the prefix is `prefix` below */
	kv_watch_callback callback;      /* NULL: blocking */
	void *arg;
	uint64_t id;
	bool all_buckets;
	unsigned generation; /* fork_generation of the process that owns it */

	/* The consumer's. */
	struct request request;
	struct link *home;             /* the node that served the last poll, and has the watch's soft state */
	struct buf cursor;             /* from before `page` */
	struct reply *page;            /* NULL: none */
	uint32_t position;             /* of the next event in it */
	bool established;              /* a poll has succeeded */
	bool progress_due;             /* before the page's events */
	enum kv_event_type outage_due; /* before that: an outage has begun or ended; 0: neither */
	uint64_t mark_given;           /* the number of the last mark */
	bool in_outage;                /* the last poll failed, or said that some keys have no quorum */
	bool over;                     /* `trouble` is final */
	struct kv_error trouble;       /* of the last poll */

	pthread_mutex_t lock;
	pthread_cond_t changed;
	atomic_bool cancelled; /* set under the lock */
	_Atomic uint64_t mark_wanted;
	bool polling;  /* the request is submitted, and its `done` has not begun */
	bool answered; /* blocking: the request's outcome is yet to be taken */
	bool final;    /* blocking: poll_is_final of that outcome */
	bool calling;  /* the last callback has not returned */
	bool orphaned; /* closed without waiting, so the I/O thread frees it */
	uint8_t prefix[];
};

const char *kv_event_type_name(enum kv_event_type type)
{
	static const char *const names[] = {"unknown", "put",      "delete",      "expire", "resync",
					    "synced",  "progress", "unavailable", "resumed"};
	return names[(size_t)type < ARRAY_SIZE(names) ? type : 0];
}

/* ---- Life cycle ---- */

static enum kv_status complete_options(const struct kv_client *client, const struct kv_watch_options *given,
				       struct kv_watch_options *ret, struct kv_error *err)
{
	struct kv_watch_options o = KV_WATCH_OPTIONS_INIT;
	enum kv_status status = given ? options_copy(given, &o, sizeof o, err) : KV_OK;
	if (status == KV_OK)
		status = options_check_timeout(o.timeout_ms, err);
	if (status == KV_OK && (o.one_key || o.prefix.size > 0))
		status = call_check_sizes(&(struct call_what){.key = slice_in(o.prefix)}, err);
	if (status != KV_OK)
		return status;
	if (o.cursor.size > WATCH_CURSOR_SIZE_MAX)
		return client_error(err, KV_INVALID, "the cursor has %zu bytes, so it is not one of a watch",
				    o.cursor.size);
	if (o.page_items > SCAN_ITEMS_MAX)
		return client_error(err, KV_INVALID, "page_items is %u: at most %u are allowed", o.page_items,
				    SCAN_ITEMS_MAX);
	*ret = o;
	return KV_OK;
}

static struct kv_watch *watch_new(struct kv_client *client, const struct kv_watch_options *o)
{
	CANCEL_POSTPONED;
	struct kv_watch *w = xcalloc(1, sizeof *w + o->prefix.size);
	if (o->prefix.size > 0)
		memcpy(w->prefix, o->prefix.data, o->prefix.size);
	buf_append_slice(&w->cursor, slice_in(o->cursor));
	w->client = client_ref(client);
	w->options = *o;
	w->options.prefix.data = w->prefix;
	w->options.cursor = kv_slice_of(NULL, 0);
	w->id = rng_entropy() | 1;
	w->generation = fork_generation();
	pthread_mutex_init(&w->lock, NULL);
	pthread_condattr_t attributes;
	pthread_condattr_init(&attributes);
	pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
	pthread_cond_init(&w->changed, &attributes);
	pthread_condattr_destroy(&attributes);
	return w;
}

static void watch_free(struct kv_watch *w)
{
	KV_ASSERT(!w->polling && !w->calling);
	reply_unref(w->request.reply);
	reply_unref(w->page);
	buf_release(&w->cursor);
	pthread_cond_destroy(&w->changed);
	pthread_mutex_destroy(&w->lock);
	client_unref(w->client);
	free(w);
}

/** The I/O thread's last act on W. Takes the held lock, and frees an orphan. */
static void let_go(struct kv_watch *w)
{
	bool orphaned = w->orphaned;
	pthread_cond_broadcast(&w->changed);
	pthread_mutex_unlock(&w->lock);
	if (orphaned)
		watch_free(w);
}

/* ---- Polls and pages ---- */

/** Sends the next poll, or sets `over`. The lock is held. */
static void send_poll(struct kv_watch *w, void (*done)(struct request *r))
{
	KV_ASSERT(!w->polling && !w->page && !w->over);
	const struct kv_watch_options *o = &w->options;
	struct request *r = &w->request;
	bool failed = w->trouble.status != KV_OK;
	uint64_t mark = w->mark_wanted;
	mark = mark > w->mark_given ? mark : 0;
	uint32_t park_ms = w->in_outage ? POLL_JUDGED_MS : POLL_PARK_MS;
	poll_init(r, OP_WATCH, w->established ? park_ms : POLL_AT_ONCE_MS, failed, done);
	if (!w->established) {
		r->timeout_ms = o->timeout_ms;
		r->limit_us = clock_mono_us() +
			      options_timeout_ms(&w->client->engine.config, o->timeout_ms) * USEC_PER_MSEC;
		r->tries_max = w->client->engine.config.retry_attempts;
	}
	r->prefer = w->home;
	r->cancelled = &w->cancelled;
	r->msg.request = (struct msg_request){
		.bucket = o->bucket,
		.prefix = slice_in(o->prefix),
		.cursor = buf_slice(&w->cursor),
		.limit = o->page_items,
		.range.keys_only = o->keys_only,
		.all_buckets = w->all_buckets,
		.typed = w->all_buckets,
		.watch = {.id = w->id, .mark = mark, .initial = o->initial, .one_key = o->one_key},
	};
	w->polling = engine_submit(&w->client->engine, &r, 1, &w->trouble) == KV_OK;
	w->over = !w->polling;
}

/** Takes the outcome of the poll. FINAL is poll_is_final. */
static void take_poll(struct kv_watch *w, bool final)
{
	struct request *r = &w->request;
	bool failed = r->error.status != KV_OK;
	bool is_partial = poll_reports_outage(r), in_outage = failed || is_partial;
	if (w->options.outages && (w->established || !failed) && !final && in_outage != w->in_outage)
		w->outage_due = in_outage ? KV_EVENT_UNAVAILABLE : KV_EVENT_RESUMED;
	w->in_outage = in_outage;
	w->trouble = r->error;
	if (failed) {
		reply_unref(TAKE_PTR(r->reply));
		w->home = is_partial ? r->served_by : NULL;
		w->over = final || !w->established;
		return;
	}
	w->home = r->served_by;
	w->page = TAKE_PTR(r->reply);
	w->position = 0;
	w->progress_due = w->options.progress && (!w->established || w->page->msg.result.item_count == 0);
	w->established = true;
}

/** False at the end of the page, which is then dropped. */
static bool next_event(struct kv_watch *w, struct kv_event *ret)
{
	if (w->outage_due) {
		*ret = (struct kv_event){.type = w->outage_due, .cursor = slice_out(buf_slice(&w->cursor))};
		w->outage_due = 0;
		w->type = KV_TYPE_STRING;
		return true;
	}
	if (!w->page)
		return false;
	const struct msg_result *page = &w->page->msg.result;
	if (w->progress_due) {
		w->progress_due = false;
		w->type = KV_TYPE_STRING;
		*ret = (struct kv_event){.type = KV_EVENT_PROGRESS};
	} else if (w->position < page->item_count) {
		const struct scan_item *item = &page->items[w->position++];
		w->type = (enum kv_type)item->type;
		if (item->event == WATCH_MARK)
			w->mark_given = item->org.id;
		bool has_value = item->event == WATCH_PUT && !w->options.keys_only;
		*ret = (struct kv_event){
			.type = (enum kv_event_type)item->event,
			.key = slice_out(item->key),
			.value = has_value && item->value.size == 0 ? kv_slice_str("") : slice_out(item->value),
			.version = {.hlc = item->org.hlc, .id = item->org.id},
			.expires_ms = item->expires_ms,
		};
	} else {
		buf_clear(&w->cursor);
		buf_append_slice(&w->cursor, page->cursor);
		reply_unref(TAKE_PTR(w->page));
		return false;
	}
	/* The page's cursor covers all its events. */
	ret->cursor = slice_out(w->position == page->item_count ? page->cursor : buf_slice(&w->cursor));
	return true;
}

enum kv_type kv_watch_type(const struct kv_watch *watch) { return watch->type; }

static void notice_cancel(struct kv_watch *w)
{
	if (!w->cancelled || w->over)
		return;
	(void)client_error(&w->trouble, KV_CLOSED, "the watch was cancelled");
	w->over = true;
}

/* ---- Blocking ---- */

static void on_poll_for_thread(struct request *r)
{
	struct kv_watch *w = container_of(r, struct kv_watch, request);
	pthread_mutex_lock(&w->lock);
	w->polling = false;
	w->answered = true;
	w->final = poll_is_final(r);
	let_go(w);
}

/** Waits for an event or the end of the watch, with the lock held. False if UNTIL_US comes first. */
static bool await_page(struct kv_watch *w, usec_t until_us)
{
	CANCEL_POSTPONED;
	const struct timespec until = {.tv_sec = (time_t)(until_us / USEC_PER_SEC),
				       .tv_nsec = (long)(until_us % USEC_PER_SEC * 1000)};
	for (bool late = false;;) {
		if (w->answered)
			take_poll(w, w->final);
		w->answered = false;
		notice_cancel(w);
		if (!w->page && !w->over && !w->polling)
			send_poll(w, on_poll_for_thread);
		bool news = w->page || w->over || w->outage_due;
		if (news || late)
			return news;
		if (until_us == USEC_NEVER)
			pthread_cond_wait(&w->changed, &w->lock);
		else
			late = pthread_cond_timedwait(&w->changed, &w->lock, &until) == ETIMEDOUT;
	}
}

static enum kv_status report_trouble(const struct kv_watch *w, struct kv_error *err)
{
	if (err)
		*err = w->trouble;
	return w->trouble.status;
}

static enum kv_status open_blocking(struct kv_client *client, const struct kv_watch_options *options,
				    bool all_buckets, struct kv_watch **ret_watch, struct kv_error *err)
{
	struct kv_watch_options o = KV_WATCH_OPTIONS_INIT;
	enum kv_status status = complete_options(client, options, &o, err);
	if (status == KV_OK)
		status = call_may_wait(client, err);
	if (status != KV_OK)
		return status;
	struct kv_watch *w = watch_new(client, &o);
	w->all_buckets = all_buckets;
	pthread_mutex_lock(&w->lock);
	await_page(w, USEC_NEVER);
	pthread_mutex_unlock(&w->lock);
	status = report_trouble(w, err);
	if (status == KV_OK)
		*ret_watch = w;
	else
		watch_free(w);
	return status;
}

enum kv_status kv_watch_open(struct kv_client *client, const struct kv_watch_options *options,
			     struct kv_watch **ret_watch, struct kv_error *err)
{
	return open_blocking(client, options, /* all_buckets= */ false, ret_watch, err);
}

enum kv_status watch_open_all(struct kv_client *client, struct kv_slice cursor, struct kv_watch **ret_watch,
			      struct kv_error *err)
{
	struct kv_watch_options options = KV_WATCH_OPTIONS_INIT;
	options.cursor = cursor;
	options.timeout_ms = CHANGE_DEADLINE_MS;
	return open_blocking(client, &options, /* all_buckets= */ true, ret_watch, err);
}

uint64_t watch_want_mark(struct kv_watch *w) { return ++w->mark_wanted; }

const struct scan_item *watch_last_item(const struct kv_watch *w)
{
	KV_ASSERT(w->page && w->position > 0);
	return &w->page->msg.result.items[w->position - 1];
}

enum kv_status kv_watch_next(struct kv_watch *w, uint32_t wait_ms, struct kv_event *ret_event, struct kv_error *err)
{
	if (w->callback || w->generation != fork_generation())
		return client_error(err, KV_INVALID,
				    "kv_watch_next needs a watch that this process made with kv_watch_open");
	enum kv_status status = wait_ms > 0 && !w->over ? call_may_wait(w->client, err) : KV_OK;
	if (status != KV_OK)
		return status;
	usec_t until_us = wait_ms == KV_WAIT_FOREVER ? USEC_NEVER : clock_mono_us() + wait_ms * USEC_PER_MSEC;
	bool found = false;
	pthread_mutex_lock(&w->lock);
	while (!found && await_page(w, until_us) && !w->over)
		found = next_event(w, ret_event);
	pthread_mutex_unlock(&w->lock);
	if (found)
		return client_ok(err);
	if (w->over)
		return report_trouble(w, err);
	if (w->in_outage && w->home)
		return client_error(err, KV_UNAVAILABLE,
				    "some keys have no quorum, and their events wait; see 'kvctl status'");
	if (w->in_outage)
		return client_error(err, KV_UNAVAILABLE, "no node can serve the watch at present: %.190s",
				    w->trouble.message);
	return client_error(err, KV_DEADLINE, "no event arrived within %u ms", wait_ms);
}

/* ---- With a callback ---- */

static void on_poll_for_callback(struct request *r)
{
	static const struct kv_error no_error;
	struct kv_watch *w = container_of(r, struct kv_watch, request);
	pthread_mutex_lock(&w->lock);
	w->polling = false;
	pthread_mutex_unlock(&w->lock);
	take_poll(w, poll_is_final(r));
	for (struct kv_event event; !w->cancelled && next_event(w, &event);) {
		w->callback(w, &no_error, &event, w->arg);
		if (w->generation != fork_generation())
			return;
	}
	pthread_mutex_lock(&w->lock);
	notice_cancel(w);
	if (!w->over)
		send_poll(w, on_poll_for_callback);
	pthread_mutex_unlock(&w->lock);
	if (!w->over)
		return;
	w->callback(w, &w->trouble, NULL, w->arg);
	if (w->generation != fork_generation())
		return;
	pthread_mutex_lock(&w->lock);
	w->calling = false;
	let_go(w);
}

enum kv_status kv_watch_start(struct kv_client *client, const struct kv_watch_options *options,
			      kv_watch_callback callback, void *arg, struct kv_watch **ret_watch,
			      struct kv_error *err)
{
	if (!callback)
		return client_error(err, KV_INVALID, "kv_watch_start needs a callback");
	struct kv_watch_options o = KV_WATCH_OPTIONS_INIT;
	enum kv_status status = complete_options(client, options, &o, err);
	if (status != KV_OK)
		return status;
	struct kv_watch *w = watch_new(client, &o);
	w->callback = callback;
	w->arg = arg;
	pthread_mutex_lock(&w->lock); /* the first callback waits for it, and so finds *ret_watch set */
	send_poll(w, on_poll_for_callback);
	w->calling = w->polling;
	status = report_trouble(w, err);
	if (status == KV_OK)
		*ret_watch = w;
	pthread_mutex_unlock(&w->lock);
	if (status != KV_OK)
		watch_free(w);
	return status;
}

/* ---- Ending ---- */

static void cancel_locked(struct kv_watch *w)
{
	w->cancelled = true;
	if (w->polling)
		engine_cancel_polls(&w->client->engine);
	pthread_cond_broadcast(&w->changed);
}

void kv_watch_cancel(struct kv_watch *w)
{
	if (w->generation != fork_generation())
		return;
	pthread_mutex_lock(&w->lock);
	cancel_locked(w);
	pthread_mutex_unlock(&w->lock);
}

void kv_watch_close(struct kv_watch *w)
{
	CANCEL_POSTPONED;
	/* In a child its lock may be held by a thread that does not exist, and the engine may still list its request. */
	if (!w || w->generation != fork_generation())
		return;
	pthread_mutex_lock(&w->lock);
	cancel_locked(w);
	if (w->calling && !w->client->engine.config.base && call_may_wait(w->client, NULL) == KV_OK) {
		while (w->calling)
			pthread_cond_wait(&w->changed, &w->lock);
	}
	bool orphaned = w->orphaned = w->polling || w->calling;
	pthread_mutex_unlock(&w->lock);
	if (!orphaned)
		watch_free(w);
}
