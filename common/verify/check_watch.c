/* SPDX-License-Identifier: Apache-2.0 */
#include "verify/check_watch.h"

#include "verify/resolve.h"
#include "verify/writes.h"

#define CHECK "watch"

/* One watcher and one key. */
struct watched {
	const struct history *h; /* resolved */
	const struct watch_log *log;
	struct writes writes;
	uint32_t key;
	const struct history_op **ops; /* of the key, in order of invocation */
	uint32_t count;
	bool expires; /* some write gives the key a time to live */
	struct verdict *v;
};

static bool fail(const struct watched *w, const struct watch_log_event *e, const char *what)
{
	return verdict_fail(w->v, CHECK, w->key, "event %td of watcher %u %s", e - w->log->events, w->log->id,
			    what);
}

/* --- what the history says --- */

static bool may_apply(const struct history_op *op)
{
	return history_is_write(op) && op->outcome != HISTORY_REFUSED && op->outcome != HISTORY_FAILED;
}

/* A strong read or write whose response shows the state of the key. */
static bool is_witness(const struct history_op *op)
{
	return op->kind != HISTORY_ASK && history_is_strong(op) && history_is_answered(op);
}

static bool shows_value(const struct history_op *op)
{
	return op->outcome == HISTORY_DONE && op->kind != HISTORY_DELETE;
}

/* Whether the value of VERSION may have been deleted, or have expired, before the order number BY. */
static bool may_be_gone(const struct watched *w, struct stamp version, uint64_t by)
{
	for (uint32_t i = 0; i < w->count && w->ops[i]->invoke < by; i++) {
		const struct history_op *op = w->ops[i];
		if (!may_apply(op))
			continue;
		bool is_older = is_witness(op) && !stamp_is_none(op->version) && stamp_less(op->version, version);
		if (op->ttl_ms || (op->kind == HISTORY_DELETE && !is_older))
			return true;
	}
	return false;
}

/* Whether the key certainly had a value from the order number FROM to TO. */
static bool was_present(const struct watched *w, uint64_t from, uint64_t to)
{
	struct stamp newest = {0, 0};
	for (uint32_t i = 0; i < w->count && w->ops[i]->invoke < from; i++)
		if (is_witness(w->ops[i]) && shows_value(w->ops[i]) && w->ops[i]->complete < from)
			newest = stamp_max(newest, w->ops[i]->version);
	return !stamp_is_none(newest) && !may_be_gone(w, newest, to);
}

/* --- order --- */

/* LAST is the key's previous event and NEWEST the last one that had a version; either may be NULL. */
static bool check_order(const struct watched *w, const struct watch_log_event *e,
			const struct watch_log_event *last, const struct watch_log_event *newest)
{
	if (stamp_is_none(e->version))
		return e->type == WATCH_LOG_DELETE || fail(w, e, "has a value but no version");
	int order = newest ? stamp_compare(e->version, newest->version) : 1;
	if (order < 0)
		return fail(w, e, "goes back to an older version");
	if (order > 0)
		return true;
	if (e->type == WATCH_LOG_DELETE)
		return newest->type == WATCH_LOG_DELETE || w->expires ||
		       fail(w, e, "shows a deletion under the version of a value");
	if (last->type == WATCH_LOG_DELETE)
		return fail(w, e, "brings back a deleted value");
	return e->content == newest->content || fail(w, e, "shows another value under the same version");
}

/* --- effect --- */

static bool check_value(const struct watched *w, const struct watch_log_event *e)
{
	int64_t number;
	if (e->content != CONTENT_NONE && content_is_number(e->content, &number))
		return true;
	const struct history_link *link = history_link_of(w->h, e->content);
	const struct history_op *write = writes_find(&w->writes, link ? link->piece : e->content);
	if (!write || write->key != w->key || write->invoke > e->at)
		return fail(w, e, "shows a value that nobody had written");
	if (!may_apply(write))
		return fail(w, e, "shows a write that was reported as not applied");
	if (is_witness(write) && !stamp_is_none(write->version) && !stamp_equal(write->version, e->version) &&
	    !history_may_be_renewal(w->h, w->key, e->version))
		return fail(w, e, "shows a write under another version than the one that took effect");
	return true;
}

/* What is wrong with E, which has a version, given the witness OP; NULL if nothing. */
static const char *contradiction(const struct watched *w, const struct watch_log_event *e,
				 const struct history_op *op)
{
	bool is_later = op->invoke > e->at, is_put = e->type == WATCH_LOG_PUT;
	if (stamp_is_none(op->version)) {
		bool is_lost = is_later && is_put && op->outcome == HISTORY_ABSENT &&
			       !may_be_gone(w, e->version, op->complete);
		return is_lost ? "shows a write that never took effect" : NULL;
	}
	int order = stamp_compare(op->version, e->version);
	if (order < 0)
		return is_later ? "shows a write that never took effect" : NULL;
	if (order > 0 && op->complete < e->asked)
		return "shows a state that had been replaced before it was requested";
	if (order > 0) {
		bool skips = history_is_write(op) && op->when.has_version && !stamp_is_none(op->when.version) &&
			     stamp_less(op->when.version, e->version);
		return skips ? "shows a write that never took effect" : NULL;
	}
	if (is_put != shows_value(op))
		return w->expires ? NULL : "disagrees about whether its version is a deletion";
	bool has_content = op->kind == HISTORY_GET || op->kind == HISTORY_PUT;
	return is_put && has_content && op->value != e->content ? "shows the wrong value for its version" : NULL;
}

static bool check_effect(const struct watched *w, const struct watch_log_event *e,
			 const struct watch_log_event *last)
{
	if (e->type == WATCH_LOG_PUT && !check_value(w, e))
		return false;
	if (e->type == WATCH_LOG_DELETE) {
		bool had_value = last && last->type == WATCH_LOG_PUT;
		if (was_present(w, e->asked, e->at) || (had_value && !may_be_gone(w, last->version, e->at)))
			return fail(w, e, "shows a deletion that did not happen");
	}
	for (uint32_t i = 0; i < w->count && !stamp_is_none(e->version); i++) {
		const char *problem = is_witness(w->ops[i]) ? contradiction(w, e, w->ops[i]) : NULL;
		if (problem)
			return verdict_fail(w->v, CHECK, w->key, "event %td of watcher %u %s: see #%u",
					    e - w->log->events, w->log->id, problem, w->ops[i]->index);
	}
	return true;
}

static bool check_events(const struct watched *w)
{
	const struct watch_log_event *last = NULL, *newest = NULL;
	for (uint32_t i = 0; i < w->log->count; i++) {
		const struct watch_log_event *e = &w->log->events[i];
		if (!watch_log_event_has_key(e) || e->key != w->key)
			continue;
		if (!watch_log_covers(w->log, w->key))
			return fail(w, e, "is about a key that is not watched");
		if (!check_order(w, e, last, newest) || !check_effect(w, e, last))
			return false;
		last = e;
		newest = stamp_is_none(e->version) ? newest : e;
	}
	return true;
}

/* --- listing and final state --- */

/* What the consumer knows of the key. */
struct knowledge {
	const struct watch_log_event *event; /* NULL: nothing */
	bool listed;                         /* a listing has begun: a key without an event is absent */
	bool listing;                        /* it has not ended */
	uint64_t listing_from;
};

/* Applies the events as the consumer does, and checks each listing at its end. */
static bool replay(const struct watched *w, struct knowledge *ret)
{
	const struct watch_log *log = w->log;
	struct knowledge k = {.listed = log->initial, .listing = log->initial};
	k.listing_from = log->count ? MIN(log->events[0].asked, log->established) : 0;
	for (uint32_t i = 0; i < log->count; i++) {
		const struct watch_log_event *e = &log->events[i];
		if (e->forgotten)
			continue;
		if (e->type == WATCH_LOG_RESYNC) {
			k = (struct knowledge){.listed = true, .listing = true, .listing_from = e->asked};
		} else if (e->type == WATCH_LOG_SYNCED) {
			if (!k.listing)
				return fail(w, e, "ends a listing that never began");
			if (!k.event && was_present(w, k.listing_from, e->at))
				return fail(w, e, "ends a listing that lacks the key");
			k.listing = false;
		} else if (e->key == w->key) {
			k.event = e;
		}
	}
	*ret = k;
	return true;
}

static const struct history_op *closing_read(const struct watched *w)
{
	for (uint32_t i = w->count; i-- > 0;)
		if (w->ops[i]->kind == HISTORY_GET && is_witness(w->ops[i]))
			return w->ops[i];
	return NULL;
}

/* Whether PUT's value was certainly still there when the watch was established, because only its expiry can have removed it. */
static bool outlived_start(const struct watched *w, const struct history_op *put)
{
	if (put->kind != HISTORY_PUT || put->keep_ttl || !put->ttl_ms ||
	    put->invoke_us + put->ttl_ms * USEC_PER_MSEC <=
		    w->log->established_us + 2 * w->h->skew_us + USEC_PER_MSEC)
		return false;
	for (uint32_t i = 0; i < w->count && w->ops[i]->invoke < w->log->established; i++) {
		const struct history_op *op = w->ops[i];
		if (op != put && may_apply(op) && !(is_witness(op) && op->complete < put->invoke))
			return false;
	}
	return true;
}

/* Whether the key certainly reached the state that FINAL read after the watch was established. */
static bool has_changed(const struct watched *w, const struct history_op *final)
{
	for (uint32_t i = 0; i < w->count; i++) {
		const struct history_op *op = w->ops[i];
		bool is_after = op->invoke > w->log->established;
		if (is_after && may_apply(op) && shows_value(final) &&
		    (op->kind == HISTORY_PUT
			     ? op->value == final->value
			     : op->outcome == HISTORY_DONE && stamp_equal(op->version, final->version)))
			return true;
		if (!is_witness(op) || op->complete > final->invoke)
			continue;
		if (is_after && shows_value(op) != shows_value(final))
			return true;
		if (is_after && shows_value(op) &&
		    (history_is_write(op) || stamp_less(op->version, final->version)))
			return true;
		if (!shows_value(final) && outlived_start(w, op))
			return true;
	}
	return false;
}

/* Whether the consumer's last event E, or NULL, is the state that FINAL read, or one that can have followed it. */
static bool is_current(const struct watched *w, const struct watch_log_event *e, const struct history_op *final)
{
	bool has_value = e && e->type == WATCH_LOG_PUT;
	if (!shows_value(final))
		return !has_value || (e->at > final->invoke && stamp_less(final->version, e->version));
	if (e && !stamp_is_none(e->version))
		return has_value ? !stamp_less(e->version, final->version)
				 : stamp_less(final->version, e->version) ||
					   (w->expires && stamp_equal(final->version, e->version));
	return final->ttl_ms != 0;
}

static bool check_final(const struct watched *w, const struct knowledge *k)
{
	const struct history_op *final = closing_read(w);
	if (k->listing)
		return verdict_fail(w->v, CHECK, w->key, "a listing of watcher %u never ended", w->log->id);
	if (!final)
		return true;
	bool is_owed = k->listed || k->event || has_changed(w, final);
	if (!is_owed || ((k->listed || k->event) && is_current(w, k->event, final)))
		return true;
	return verdict_fail(w->v, CHECK, w->key, "watcher %u never received the final %s, which #%u read",
			    w->log->id, shows_value(final) ? "value" : "deletion or expiry", final->index);
}

static void watched_select(struct watched *w, uint32_t key)
{
	w->key = key;
	w->count = 0;
	w->expires = false;
	for (uint32_t i = 0; i < w->h->count; i++) {
		const struct history_op *op = &w->h->ops[i];
		if (op->key != key)
			continue;
		w->ops[w->count++] = op;
		w->expires |= may_apply(op) && op->ttl_ms;
	}
}

bool check_watch(const struct history *h, const struct watch_log *log, struct verdict *v)
{
	struct history resolved;
	resolve(h, &resolved);
	struct watched w = {
		.h = &resolved, .log = log, .ops = xcalloc((size_t)h->count + 1, sizeof(w.ops[0])), .v = v};
	writes_init(&w.writes, &resolved);
	for (uint32_t key = 0; key < h->key_count && !v->violated; key++) {
		struct knowledge k = {0};
		watched_select(&w, key);
		if (check_events(&w) && watch_log_covers(log, key) && replay(&w, &k) && log->caught_up)
			check_final(&w, &k);
	}
	writes_release(&w.writes);
	free(w.ops);
	resolve_release(&resolved);
	return !v->violated;
}
