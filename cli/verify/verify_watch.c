/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/verify/verify_watch.h"

#include "base/clock.h"
#include "cli/verify/verify_value.h"
#include "verify/check_watch.h"

enum {
	SAVE_AFTER = 20,    /* events after opening: the cursor is saved */
	RESTART_AFTER = 30, /* the watcher restarts from it */
	LATE_AFTER_OPS = 100,
	QUIET_MS = 100,
	STEP_EVENTS_MAX = 1000,
};

static enum kv_status watcher_open(struct verify_watch *w, struct verify_watcher *x)
{
	struct verify_load *l = w->load;
	char prefix[VERIFY_KEY_TEXT];
	snprintf(prefix, sizeof prefix, "%s/", verify_role_name(x->role));
	struct kv_watch_options o = KV_WATCH_OPTIONS_INIT;
	o.bucket = l->bucket;
	o.prefix = kv_slice_str(prefix);
	o.timeout_ms = l->timeout_ms;
	o.initial = x->log.initial;
	if (x->cursor.size > 0)
		o.cursor = kv_slice_of(x->cursor.data, x->cursor.size);
	pthread_mutex_lock(&l->lock);
	watch_log_poll(&x->log, &l->history);
	pthread_mutex_unlock(&l->lock);
	enum kv_status status = kv_watch_open(w->client, &o, &x->watch, &x->error);
	if (status != KV_OK) {
		x->watch = NULL;
		return status;
	}
	x->handled = 0;
	pthread_mutex_lock(&l->lock);
	watch_log_establish(&x->log, &l->history, clock_mono_us());
	pthread_mutex_unlock(&l->lock);
	return KV_OK;
}

static void watcher_record(struct verify_watch *w, struct verify_watcher *x, const struct kv_event *event)
{
	struct verify_load *l = w->load;
	struct watch_log_event e = {.version = {.hi = event->version.hlc, .lo = event->version.id}};
	if (event->type == KV_EVENT_DELETE || event->type == KV_EVENT_EXPIRE)
		e.type = WATCH_LOG_DELETE;
	else if (event->type == KV_EVENT_RESYNC)
		e.type = WATCH_LOG_RESYNC;
	else if (event->type == KV_EVENT_SYNCED)
		e.type = WATCH_LOG_SYNCED;
	else if (event->type != KV_EVENT_PUT)
		return;
	pthread_mutex_lock(&l->lock);
	l->history.key_count = l->plan.key_count;
	if (watch_log_event_has_key(&e) &&
	    !verify_plan_find(&l->plan, slice_of(event->key.data, event->key.size), &e.key)) {
		verdict_fail(&w->foreign, "watch", UINT32_MAX, "watcher %u received a key that nobody had written",
			     x->log.id);
	} else {
		if (e.type == WATCH_LOG_PUT)
			e.content = verify_value_content(&l->history,
							 slice_of(event->value.data, event->value.size), e.key);
		watch_log_add(&x->log, &l->history, e);
	}
	pthread_mutex_unlock(&l->lock);
	w->events++;
}

/* Returns false if no event came within WAIT_MS. */
static bool watcher_next(struct verify_watch *w, struct verify_watcher *x, uint32_t wait_ms)
{
	struct kv_event event;
	if (!x->watch && watcher_open(w, x) != KV_OK)
		return false;
	enum kv_status status = kv_watch_next(x->watch, wait_ms, &event, &x->error);
	if (status == KV_DEADLINE)
		x->error.status = KV_OK;
	if (status != KV_OK)
		return false;
	watcher_record(w, x, &event);
	if (++x->handled == SAVE_AFTER && !x->log.initial) {
		buf_clear(&x->cursor);
		buf_append_slice(&x->cursor, slice_of(event.cursor.data, event.cursor.size));
		x->cursor_count = x->log.count;
	}
	return true;
}

enum kv_status verify_watch_open(struct verify_watch *w, struct verify_load *load, struct kv_client *client,
				 struct kv_error *err)
{
	*w = (struct verify_watch){
		.load = load, .client = client, .watchers = {{.role = VERIFY_REGISTER}, {.role = VERIFY_MIXED}}};
	for (uint32_t i = 0; i < VERIFY_WATCHERS; i++)
		watch_log_init(&w->watchers[i].log, &load->history, i, /* initial= */ i > 0);
	enum kv_status status = watcher_open(w, &w->watchers[0]);
	*err = w->watchers[0].error;
	return status;
}

void verify_watch_step(struct verify_watch *w)
{
	for (struct verify_watcher *x = w->watchers; x < w->watchers + VERIFY_WATCHERS; x++) {
		if (x->log.initial && w->load->done < LATE_AFTER_OPS)
			continue;
		uint32_t taken = 0;
		while (taken < STEP_EVENTS_MAX && watcher_next(w, x, 0))
			taken++;
		if (x->watch && !x->log.initial && x->handled >= RESTART_AFTER) {
			kv_watch_close(TAKE_PTR(x->watch));
			watch_log_rewind(&x->log, x->cursor_count);
		}
	}
}

static enum kv_status watcher_check(struct verify_watch *w, struct verify_watcher *x, usec_t until_us,
				    bool (*stops)(void), struct verdict *v)
{
	const struct verify_load *l = w->load;
	for (uint32_t key = 0; key < l->plan.key_count; key++)
		if (verify_plan_role(&l->plan, key) == x->role)
			watch_log_cover(&x->log, key);
	for (uint32_t wait_ms = 0;; wait_ms = QUIET_MS) {
		bool is_late = clock_mono_us() >= until_us;
		if (watcher_next(w, x, wait_ms) && !is_late)
			continue;
		struct verdict found = {0};
		struct watch_log finished = x->log;
		watch_log_finish(&finished);
		if (x->watch && check_watch(&l->history, &finished, &found))
			return KV_OK;
		if (!check_watch(&l->history, &x->log, v) || stops())
			return KV_OK;
		bool may_recover = x->error.status == KV_UNAVAILABLE || x->error.status == KV_DEADLINE;
		if (x->error.status != KV_OK && (is_late || !may_recover))
			return x->error.status;
		if (is_late) {
			*v = found;
			return KV_OK;
		}
	}
}

enum kv_status verify_watch_check(struct verify_watch *w, unsigned ms, bool (*stops)(void), struct verdict *v,
				  struct kv_error *err)
{
	usec_t until_us = clock_mono_us() + ms * USEC_PER_MSEC;
	for (struct verify_watcher *x = w->watchers; x < w->watchers + VERIFY_WATCHERS && !v->violated; x++) {
		if (watcher_check(w, x, until_us, stops, v) != KV_OK) {
			*err = x->error;
			return err->status;
		}
	}
	if (w->foreign.violated && !v->violated)
		*v = w->foreign;
	return KV_OK;
}

void verify_watch_print(const struct verify_watch *w, uint32_t key, struct buf *out)
{
	for (const struct verify_watcher *x = w->watchers; x < w->watchers + VERIFY_WATCHERS; x++)
		if (verify_plan_role(&w->load->plan, key) == x->role)
			watch_log_print(&x->log, key, out);
}

void verify_watch_release(struct verify_watch *w)
{
	for (struct verify_watcher *x = w->watchers; x < w->watchers + VERIFY_WATCHERS; x++) {
		kv_watch_close(x->watch);
		watch_log_release(&x->log);
		buf_release(&x->cursor);
	}
	*w = (struct verify_watch){0};
}
