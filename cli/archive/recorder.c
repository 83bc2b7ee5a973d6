/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/recorder.h"

#include "cli/archive/archive_ctl.h"
#include "cli/archive/base_copy.h"
#include "cli/archive/mark_report.h"
#include "cli/archive/segment.h"
#include "cli/text/text.h"
#include "cli/text/timestamp.h"

struct recorder {
	struct term *term;
	pthread_t thread;
	_Atomic bool restorable; /* mark.generation has a base, and all changes since */
	_Atomic bool marking;    /* a mark was submitted and is not stored yet */

	pthread_mutex_t lock;
	pthread_cond_t changed;
	struct recorder_batch waiting; /* under lock, like the next two */
	bool is_waiting, closing;

	/* Of the recorder's thread. */
	struct archive_mark mark; /* the last one, which becomes the next */
	struct generation next;   /* while `copy` runs */
	struct base_copy copy;
	uint64_t copies;
	bool lost;          /* changes since the last mark */
	struct buf catalog; /* the text of mark.catalog, if has_catalog */
	bool has_catalog;
	bool has_draft;       /* in the storage */
	uint64_t rows, bytes; /* of the changes that were stored since the last mark */
};

void batch_release(struct recorder_batch *batch)
{
	buf_release(&batch->rows);
	buf_release(&batch->cursor);
	buf_release(&batch->catalog);
	*batch = (struct recorder_batch){0};
}

/* ---- Bases ---- */

static void begin_base(struct recorder *r, struct object_id since, uint64_t time_ms, const char *reason)
{
	ctl_say(r->term->ctl, "taking a base, because %s", reason);
	r->next = (struct generation){
		.since = since, .began_ms = time_ms, .key_id = envelope_keys_id(r->term->archive->keys)};
	base_copy_start(&r->copy, r->term, ++r->copies, /* from= */ NULL);
}

static void adopt_base(struct recorder *r)
{
	CLEANUP(buf_release) struct buf size = BUF_INIT;
	base_copy_stop(&r->copy);
	r->next.base = r->copy.list;
	r->next.base_bytes = r->copy.bytes;
	r->mark.generation = r->next;
	r->has_catalog = false; /* it must be later than `since`, or retention would remove it */
	r->restorable = true;
	text_append_size(&size, r->copy.bytes);
	ctl_say(r->term->ctl, "the base is complete: %llu key%s, %s", (unsigned long long)r->copy.rows,
		text_plural(r->copy.rows), buf_cstr(&size));
}

/** All changes up to CURSOR are recorded. */
static void record_draft(struct recorder *r, const struct buf *cursor)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT, object = BUF_INIT;
	struct archive_draft draft = {.state = r->mark, .follows_mark = r->restorable};
	KV_ASSERT(cursor->size > 0 && cursor->size <= sizeof draft.state.cursor);
	draft.state.generation = r->next;
	if (!base_copy_draft(&r->copy, &draft))
		return;
	draft.state.last = term_last_id(r->term);
	draft.state.cursor_size = cursor->size;
	memcpy(draft.state.cursor, cursor->data, cursor->size);
	manifest_encode_draft(&draft, &text);
	envelope_wrap(r->term->archive->keys, MANIFEST_DRAFT, buf_slice(&text), &object);
	r->has_draft |= term_put(r->term, MANIFEST_DRAFT, buf_slice(&object));
}

static void continue_base(struct recorder *r, const struct archive_draft *draft)
{
	KV_ASSERT(r->restorable == draft->follows_mark);
	ctl_say(r->term->ctl, "continuing the base after %llu key%s", (unsigned long long)draft->rows,
		text_plural(draft->rows));
	r->next = draft->state.generation;
	r->lost = !draft->follows_mark;
	r->has_draft = true;
	base_copy_start(&r->copy, r->term, ++r->copies, draft);
}

/** NULL while the present base will do. */
static const char *reason_to_rebase(const struct recorder *r)
{
	const struct generation *g = &r->mark.generation;
	if (g->changes_bytes > MAX(g->base_bytes, (uint64_t)ARCHIVE_REBASE_SIZE_MIN))
		return "the changes have outgrown the last one";
	if (g->changes_bytes > 0 && r->mark.id.time_ms > g->began_ms + r->term->keep_ms)
		return "the last one is older than --keep";
	if (g->key_id != envelope_keys_id(r->term->archive->keys))
		return "the encryption key has changed";
	return NULL;
}

static void record_resync(struct recorder *r, const struct recorder_batch *batch)
{
	const char *reason = "the archive has none";
	if (r->restorable || r->copy.serial != 0)
		reason = "the cluster no longer has all changes since the last mark; the archive will have a gap";
	else if (r->mark.id.number > 0)
		reason = "the last mark is damaged; the archive will have a gap";
	r->restorable = false;
	r->lost = true;
	base_copy_stop(&r->copy);
	/* A new ID is later than every mark's `last`, which tells a standby that it cannot continue. */
	begin_base(r, term_next_id(r->term), batch->time_ms, reason);
}

/* ---- Changes ---- */

static bool add_changes(struct recorder *r, struct generation *g, const struct object_ref *ref, size_t bytes)
{
	g->changes_bytes += bytes;
	return term_link(r->term, &g->changes, ref);
}

static bool record_rows(struct recorder *r, struct buf *rows)
{
	struct object_ref ref;
	if (rows->size == 0)
		return true;
	uint64_t count = segment_compact(rows);
	if (!term_store(r->term, buf_slice(rows), &ref))
		return false;
	ref.rows = count;
	r->rows += count;
	r->bytes += ref.size;
	return (!r->restorable || add_changes(r, &r->mark.generation, &ref, rows->size)) &&
	       (r->copy.serial == 0 || add_changes(r, &r->next, &ref, rows->size));
}

/* ---- Marks ---- */

static bool record_catalog(struct recorder *r, const struct recorder_batch *batch)
{
	if (r->has_catalog && slice_equal(buf_slice(&r->catalog), buf_slice(&batch->catalog)))
		return true;
	buf_clear(&r->catalog);
	buf_append_slice(&r->catalog, buf_slice(&batch->catalog));
	r->has_catalog = true;
	return term_store(r->term, buf_slice(&r->catalog), &r->mark.catalog);
}

static struct mark_id next_id(const struct recorder *r, uint64_t time_ms)
{
	const struct mark_id *last = &r->mark.id;
	struct mark_id id = {
		.token = r->term->token, .number = last->number + 1, .time_ms = MAX(time_ms, last->time_ms + 1)};
	uint64_t pause_ms = MAX(ARCHIVE_GAP_INTERVALS * r->term->interval_ms, (uint64_t)ARCHIVE_GAP_MS_MIN);
	if (last->number > 0 && r->lost)
		id.gap = MARK_GAP_RESYNC;
	else if (last->number > 0 && id.time_ms - last->time_ms > pause_ms)
		id.gap = MARK_GAP_PAUSED;
	return id;
}

static bool store_mark(struct recorder *r, const struct recorder_batch *batch)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT, object = BUF_INIT;
	struct archive_mark *mark = &r->mark;
	KV_ASSERT(batch->cursor.size > 0 && batch->cursor.size <= sizeof mark->cursor);
	mark->id = next_id(r, batch->time_ms);
	mark->first = MAX(mark->first, (uint64_t)r->term->first_wanted);
	mark->last = term_last_id(r->term);
	mark->lacks = batch->lacks;
	mark->cursor_size = batch->cursor.size;
	memcpy(mark->cursor, batch->cursor.data, batch->cursor.size);
	struct object_name name = mark_id_name(mark->id);
	manifest_encode_mark(mark, &text);
	envelope_wrap(r->term->archive->keys, name.text, buf_slice(&text), &object);
	return term_put(r->term, name.text, buf_slice(&object));
}

static void record_mark(struct recorder *r, const struct recorder_batch *batch)
{
	struct term *t = r->term;
	if (batch->base != 0 && batch->base == r->copy.finished)
		adopt_base(r);
	/* If the lock is still held, every mark of a successor is later than this one. */
	if (!r->restorable || !record_catalog(r, batch) || !term_check_marks(t, &r->mark.id) || !term_renew(t) ||
	    !store_mark(r, batch))
		return;
	if (r->mark.id.gap != MARK_GAP_NONE)
		ctl_say(t->ctl, "marks continue at %s, after a gap", timestamp_of(r->mark.id.time_ms).text);
	t->mark_ms = r->mark.id.time_ms;
	if (t->first_stored == 0 && !t->once) /* deploy waits for these words */
		ctl_say(t->ctl, "a mark is stored, of %s", timestamp_of(r->mark.id.time_ms).text);
	t->first_stored = r->mark.first;
	term_renew(t);
	record_draft(r, &batch->cursor);
	if (r->has_draft && r->copy.serial == 0) { /* the mark has made it void */
		struct error why;
		if (objstore_delete(t->archive->store, MANIFEST_DRAFT, &why) != KV_OK)
			ctl_say(t->ctl, "old objects were not removed: %s", why.message);
		r->has_draft = false;
	}
	/* With --once, a base that is due is taken, but not a second one. */
	const char *reason = r->copy.serial == 0 && !(t->once && r->copies > 0) ? reason_to_rebase(r) : NULL;
	if (reason)
		begin_base(r, r->mark.last, r->mark.id.time_ms, reason);
	/* With --once, only the last mark is the result. */
	if (!t->once || r->copy.serial == 0)
		mark_report(t, &r->mark, r->rows, r->bytes);
	r->lost = false;
	r->rows = r->bytes = 0;
	struct error why;
	if (t->once && r->copy.serial == 0)
		term_end(t, archive_ctl_check_strict(t->ctl, &r->mark, &why) == KV_OK ? NULL : &why);
}

/* ---- The thread ---- */

static bool take_batch(struct recorder *r, struct recorder_batch *ret)
{
	pthread_mutex_lock(&r->lock);
	while (!r->is_waiting && !r->closing)
		pthread_cond_wait(&r->changed, &r->lock);
	bool taken = r->is_waiting;
	*ret = r->waiting;
	r->waiting = (struct recorder_batch){0};
	r->is_waiting = false;
	pthread_cond_broadcast(&r->changed);
	pthread_mutex_unlock(&r->lock);
	return taken;
}

static void *record(void *arg)
{
	struct recorder *r = arg;
	for (struct recorder_batch batch; take_batch(r, &batch); batch_release(&batch)) {
		if (term_is_over(r->term) || !record_rows(r, &batch.rows))
			continue;
		if (batch.end == BATCH_RESYNC)
			record_resync(r, &batch);
		if (batch.end == BATCH_DRAFT && !r->restorable)
			record_draft(r, &batch.cursor);
		if (batch.end == BATCH_MARK) {
			record_mark(r, &batch);
			r->marking = false;
		}
	}
	base_copy_stop(&r->copy);
	return NULL;
}

struct recorder *recorder_new(struct term *t, const struct mark_id *newest, const struct archive_mark *resumed,
			      const struct archive_draft *draft)
{
	struct recorder *r = xcalloc(1, sizeof *r);
	r->term = t;
	if (resumed)
		r->mark = *resumed;
	else if (newest)
		r->mark.id = *newest;
	r->restorable = resumed != NULL;
	memcpy(r->mark.cluster, t->archive->cluster, UUID_TEXT_SIZE);
	pthread_mutex_init(&r->lock, NULL);
	pthread_cond_init(&r->changed, NULL);
	if (draft)
		continue_base(r, draft);
	int failure = pthread_create(&r->thread, NULL, record, r);
	KV_ASSERT(failure == 0);
	return r;
}

void recorder_submit(struct recorder *r, struct recorder_batch *batch)
{
	if (batch->end == BATCH_MARK)
		r->marking = true;
	pthread_mutex_lock(&r->lock);
	while (r->is_waiting)
		pthread_cond_wait(&r->changed, &r->lock);
	r->waiting = *batch;
	r->is_waiting = true;
	pthread_cond_broadcast(&r->changed);
	pthread_mutex_unlock(&r->lock);
	*batch = (struct recorder_batch){0};
}

bool recorder_may_mark(struct recorder *r, uint64_t *ret_base)
{
	if (r->marking)
		return false;
	*ret_base = r->copy.finished;
	return r->restorable || *ret_base != 0;
}

bool recorder_wants_draft(struct recorder *r) { return !r->restorable && r->copy.has_progress; }

void recorder_free(struct recorder *r)
{
	KV_ASSERT(term_is_over(r->term));
	pthread_mutex_lock(&r->lock);
	r->closing = true;
	pthread_cond_broadcast(&r->changed);
	pthread_mutex_unlock(&r->lock);
	pthread_join(r->thread, NULL);
	pthread_cond_destroy(&r->changed);
	pthread_mutex_destroy(&r->lock);
	buf_release(&r->catalog);
	free(r);
}
