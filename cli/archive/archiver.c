/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/archiver.h"

#include "base/clock.h"
#include "cli/archive/recorder.h"
#include "cli/archive/retention.h"
#include "cli/archive/segment.h"
#include "cli/text/interrupt.h"
#include "cli/text/timestamp.h"
#include "collection/page_key.h"

enum { WAIT_MS = 50, ONCE_PATIENCE_MS = 60000 };

struct archiver {
	struct term *term;
	struct recorder *recorder;
	struct kv_changes *changes;
	struct recorder_batch batch;
	uint64_t requested;      /* the mark that is awaited; 0: none */
	uint64_t requested_base; /* the base that had ended before it */
	usec_t requested_us;
	usec_t due_us;      /* of the next request */
	struct buf catalog; /* of the last mark */
	struct buf cursor;  /* after the last change */
	usec_t draft_us;    /* when the next draft is due */
	unsigned catalog_failures;
	usec_t unavailable_us; /* since when no node serves the changes; 0: one does */
};

/* ---- Marks ---- */

static void request_mark_if_due(struct archiver *a)
{
	uint64_t base;
	if (a->requested != 0 || !recorder_may_mark(a->recorder, &base))
		return;
	usec_t now_us = clock_mono_us();
	if (now_us < a->due_us && (base == 0 || base == a->requested_base))
		return;
	a->requested_base = base;
	a->requested_us = now_us;
	a->requested = kv_changes_mark(a->changes);
	a->due_us = now_us + a->term->interval_ms * USEC_PER_MSEC;
}

static enum kv_status cluster_time(const struct archiver *a, uint64_t *ret_ms, struct kv_error *err)
{
	struct kv_archive_info info = {.size = sizeof info};
	enum kv_status status = kv_archive_info(a->term->ctl->client, &info, err);
	*ret_ms = info.now_ms;
	return status;
}

/**
 * The catalog is read after the mark has ended. If it has changed, the mark takes the later time. Otherwise a restore to just before a
 * bucket was dropped could pick a mark that lacks it. The node that tells the time may have a wrong clock, so the time since the request
 * bounds the step.
 */
static enum kv_status add_catalog(struct archiver *a, struct kv_error *err)
{
	CLEANUP(free_ptr) char *text = NULL;
	uint64_t now_ms = 0;
	enum kv_status status = kv_archive_catalog(a->term->ctl->client, &text, err);
	if (status == KV_OK && !slice_equal(slice_str(text), buf_slice(&a->catalog)))
		status = cluster_time(a, &now_ms, err);
	if (status != KV_OK)
		return status;
	uint64_t latest_ms = a->batch.time_ms + (clock_mono_us() - a->requested_us) / USEC_PER_MSEC + 1;
	a->batch.time_ms = MAX(a->batch.time_ms, MIN(now_ms, latest_ms));
	buf_clear(&a->catalog);
	buf_append_str(&a->catalog, text);
	buf_append_str(&a->batch.catalog, text);
	return KV_OK;
}

static void take_mark(struct archiver *a, const struct kv_change *mark)
{
	struct kv_error err;
	a->requested = 0;
	a->batch.time_ms = mark->ended_ms;
	if (add_catalog(a, &err) != KV_OK) {
		if (term_retry_request(a->term, a->term->once ? ++a->catalog_failures : 1, "read the catalog",
				       &err))
			a->due_us = MIN(a->due_us, clock_mono_us() + USEC_PER_SEC);
		return;
	}
	a->batch.end = BATCH_MARK;
	a->batch.lacks = mark_lacks_of(mark->lacks);
	a->batch.base = a->requested_base;
	buf_append_slice(&a->batch.cursor, ctl_bytes(mark->cursor));
	recorder_submit(a->recorder, &a->batch);
}

/* ---- Changes ---- */

static void submit_draft_if_due(struct archiver *a)
{
	if (a->cursor.size == 0 || !recorder_wants_draft(a->recorder) || clock_mono_us() < a->draft_us)
		return;
	a->batch.end = BATCH_DRAFT;
	buf_append_slice(&a->batch.cursor, buf_slice(&a->cursor));
	recorder_submit(a->recorder, &a->batch);
	a->draft_us = clock_mono_us() + MIN(a->term->interval_ms, (uint64_t)ARCHIVE_DRAFT_MS_MAX) * USEC_PER_MSEC;
}

static void take_change(struct archiver *a, const struct kv_change *change)
{
	buf_clear(&a->cursor);
	buf_append_slice(&a->cursor, ctl_bytes(change->cursor));
	if (change->kind == KV_CHANGE_PUT || change->kind == KV_CHANGE_DELETE) {
		segment_append_change(&a->batch.rows, change);
		if (a->batch.rows.size >= ARCHIVE_SEGMENT_SIZE)
			recorder_submit(a->recorder, &a->batch);
	} else if (change->kind == KV_CHANGE_MARK && change->mark == a->requested) {
		take_mark(a, change);
	} else if (change->kind == KV_CHANGE_RESYNC) {
		batch_release(&a->batch);
		a->batch.end = BATCH_RESYNC;
		if (cluster_time(a, &a->batch.time_ms, NULL) != KV_OK)
			a->batch.time_ms = clock_wall_us() / USEC_PER_MSEC;
		recorder_submit(a->recorder, &a->batch);
		a->requested = 0; /* the request after the base replaces it */
	}
}

static void note_availability(struct archiver *a, enum kv_status status, const struct kv_error *err)
{
	struct term *t = a->term;
	if (status == KV_UNAVAILABLE && a->unavailable_us == 0) {
		ctl_say(t->ctl, "waiting for the cluster: %s", err->message);
		a->unavailable_us = clock_mono_us();
	} else if (status == KV_OK && a->unavailable_us != 0) {
		ctl_say(t->ctl, "the cluster responds again");
		a->unavailable_us = 0;
	}
}

static void follow_changes(struct archiver *a)
{
	struct term *t = a->term;
	struct error why;
	usec_t heard_us = clock_mono_us();
	while (!term_is_over(t)) {
		const struct kv_change *change;
		struct kv_error err;
		request_mark_if_due(a);
		submit_draft_if_due(a);
		enum kv_status status = kv_changes_next(a->changes, WAIT_MS, &change, &err);
		note_availability(a, status, &err);
		if (status == KV_OK) {
			take_change(a, change);
		} else if (status != KV_DEADLINE && status != KV_UNAVAILABLE) {
			(void)error_set(&why, status, "cannot follow the changes: %.200s", err.message);
			term_end(t, &why);
		}
		if (t->once && (a->requested == 0 || status == KV_OK)) {
			heard_us = clock_mono_us();
		} else if (t->once && clock_mono_us() - heard_us > ONCE_PATIENCE_MS * USEC_PER_MSEC) {
			(void)error_set(&why, KV_UNAVAILABLE,
					"the cluster did not complete a mark; run kvctl doctor");
			term_end(t, &why);
		}
	}
}

/* ---- Resuming ---- */

struct archiver_resumption {
	struct mark_list marks;
	struct archive_mark newest;
	bool readable, whole; /* the newest mark, and all that it needs */
	struct archive_draft draft;
	bool has_draft;
};

/** New marks would build on what is missing, and none of them could be restored. So this looks before it continues. */
static enum kv_status inspect_archive(struct term *t, struct archiver_resumption *r, struct error *err)
{
	CLEANUP(segment_list_release) struct segment_list segments = {0};
	enum kv_status status = owner_check(t->archive, &t->identity, err);
	if (status == KV_OK || archive_is_damage(status))
		status = archive_list_marks(t->archive, NULL, &r->marks, err);
	if (status == KV_OK)
		status = owner_check_marks(t->archive, &r->marks, err);
	if (status != KV_OK || r->marks.count == 0)
		return status;
	status = archive_read_mark(t->archive, r->marks.ids[r->marks.count - 1], &r->newest, err);
	r->readable = status == KV_OK;
	if (status == KV_OK)
		status = archive_list_segments(t->archive, &r->newest, NULL, &segments, err);
	r->whole = status == KV_OK;
	if (!archive_is_damage(status))
		return status;
	ctl_say(t->ctl, "%s", err->message);
	return KV_OK;
}

/** A draft that cannot be used costs only a new base. It fails only if the storage does. */
static enum kv_status inspect_draft(struct term *t, struct archiver_resumption *r, struct error *err)
{
	const struct mark_id newest = r->marks.count > 0 ? r->marks.ids[r->marks.count - 1] : (struct mark_id){0};
	const struct archive_mark *state = &r->draft.state;
	enum kv_status status = archive_read_draft(t->archive, &r->draft, err);
	r->has_draft = status == KV_OK && state->id.token == newest.token && state->id.number == newest.number &&
		       state->generation.key_id == envelope_keys_id(t->archive->keys) &&
		       (r->whole || !r->draft.follows_mark);
	return archive_is_damage(status) || term_is_refusal(status) || status == KV_DENIED ? KV_OK : status;
}

static bool resume(struct term *t, struct archiver_resumption *r)
{
	struct error why;
	for (unsigned failures = 1; inspect_archive(t, r, &why) != KV_OK || inspect_draft(t, r, &why) != KV_OK;
	     failures++) {
		if (!term_retry(t, failures, &why))
			return false;
	}
	t->token = MAX(t->lock_token, r->marks.count > 0 ? r->marks.ids[r->marks.count - 1].token + 1 : 1);
	if (r->whole)
		t->mark_ms = r->newest.id.time_ms;
	if (r->has_draft) {
		t->token = MAX(t->token, r->draft.state.last.token + 1);
		r->whole = r->draft.follows_mark;
	}
	if (r->whole)
		ctl_say(t->ctl, "continuing from the mark of %s", timestamp_of(r->newest.id.time_ms).text);
	return true;
}

static bool open_changes(struct archiver *a, const struct archiver_resumption *r)
{
	/* Marks without `lacks`, of release 0.3.0, come without the pages that new roots would need. */
	struct kv_slice cursor = r->whole && r->newest.lacks.known
					 ? kv_slice_of(r->newest.cursor, r->newest.cursor_size)
					 : kv_slice_of(NULL, 0);
	if (r->has_draft)
		cursor = kv_slice_of(r->draft.state.cursor, r->draft.state.cursor_size);
	buf_append_slice(&a->cursor, ctl_bytes(cursor));
	struct kv_error err;
	for (unsigned failures = 1; kv_changes_open(a->term->ctl->client, cursor, &a->changes, &err) != KV_OK;
	     failures++) {
		if (!term_retry_request(a->term, failures, "follow the changes", &err))
			return false;
	}
	return true;
}

/** Records the retention, and seals the identity with the first key. */
static bool store_identity(struct term *t)
{
	CLEANUP(buf_release) struct buf object = BUF_INIT;
	owner_wrap(t->archive, &t->identity, &object);
	return term_put(t, MANIFEST_IDENTITY, buf_slice(&object));
}

void archiver_run(struct term *t)
{
	struct archiver a = {.term = t};
	struct archiver_resumption r = {0};
	struct retention retention;
	if (resume(t, &r) && open_changes(&a, &r)) {
		size_t count = r.marks.count;
		/* Without a mark, `last` is zero, and all objects are orphans. */
		const struct object_id *last = r.readable || count == 0 ? &r.newest.last : NULL;
		retention_start(&retention, t, &r.marks, r.has_draft ? &r.draft.state.last : last);
		a.recorder = recorder_new(t, count > 0 ? &r.marks.ids[count - 1] : NULL, r.whole ? &r.newest : NULL,
					  r.has_draft ? &r.draft : NULL);
		mark_list_release(&r.marks);
		if (store_identity(t))
			follow_changes(&a);
		recorder_free(a.recorder);
		retention_stop(&retention, /* finish= */ t->once && t->first_stored != 0 && !interrupt_pending());
	}
	kv_changes_close(a.changes);
	mark_list_release(&r.marks);
	batch_release(&a.batch);
	buf_release(&a.catalog);
	buf_release(&a.cursor);
}
