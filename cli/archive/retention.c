/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/retention.h"

#include <kv/archive.h>

#include "base/clock.h"
#include "cli/text/interrupt.h"
#include "cli/text/text.h"
#include "cli/text/timestamp.h"

struct archive_identity retention_with_flags(struct archive_identity identity, const struct args *args)
{
	identity.keep_ms = args->keep_ms ? MIN(args->keep_ms, TIMESTAMP_MS_MAX) : identity.keep_ms;
	identity.backlog_ms = args->backlog_ms ? args->backlog_ms : identity.backlog_ms;
	identity.backlog_bytes = args->backlog_bytes ? args->backlog_bytes : identity.backlog_bytes;
	return identity;
}

/**
 * Returns how many marks have expired. The last one before the horizon stays, so that every time within the retention has one. One clock
 * that jumps ahead must expire nothing.
 */
static size_t choose_first(struct term *t, const struct mark_list *marks)
{
	struct kv_archive_info info = {.size = sizeof info};
	if (marks->count == 0)
		return 0;
	if (kv_archive_info(t->ctl->client, &info, NULL) != KV_OK)
		info.now_ms = marks->ids[marks->count - 1].time_ms;
	uint64_t now_ms = MIN(info.now_ms, clock_wall_us() / USEC_PER_MSEC);
	size_t old = now_ms > t->keep_ms ? mark_list_count_until(marks, now_ms - t->keep_ms) : 0;
	if (old == 0)
		return 0;
	t->first_wanted = MAX((uint64_t)t->first_wanted, marks->ids[old - 1].number);
	return old - 1;
}

static void report_change(const struct term *t, uint64_t before_ms, const struct mark_list *marks, size_t expired)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	if (t->identity.keep_ms == 0)
		ctl_say(t->ctl,
			"warning: the archive does not record its retention, so nothing is removed; pass --keep once to set it");
	if (t->identity.keep_ms == before_ms)
		return;
	buf_append_str(&text, "--keep changes the archive's retention");
	if (before_ms != 0) {
		buf_append_str(&text, " from ");
		text_append_ms(&text, before_ms);
	}
	buf_append_str(&text, " to ");
	text_append_ms(&text, t->keep_ms);
	if (expired > 0)
		buf_printf(&text, "; this removes %zu mark%s, from %s to %s", expired, text_plural(expired),
			   timestamp_of(marks->ids[0].time_ms).text,
			   timestamp_of(marks->ids[expired - 1].time_ms).text);
	ctl_say(t->ctl, "%s%s", buf_cstr(&text), expired > 0 ? "" : "; this removes no mark now");
}

static bool is_ours(const char *name)
{
	struct mark_id mark;
	struct object_id object;
	return mark_id_parse(name, &mark) || object_id_parse(name, &object);
}

/** A term that ends with --once is over when it removes objects. Any other stops at its end. */
static bool must_stop(const struct term *t) { return t->once ? interrupt_pending() : term_is_over(t); }

static enum kv_status remove_range(const struct term *t, const struct objstore_range *range, struct error *err)
{
	CLEANUP(objstore_listing_release) struct objstore_listing listing = {0};
	enum kv_status status = objstore_list(t->archive->store, range, &listing, err);
	for (size_t i = 0; status == KV_OK && i < listing.count; i++) {
		if (must_stop(t))
			return KV_CLOSED;
		if (is_ours(listing.entries[i].name))
			status = objstore_delete(t->archive->store, listing.entries[i].name, err);
	}
	return status;
}

static enum kv_status remove_orphans(struct retention *r, struct error *err)
{
	struct object_name after = object_id_name(r->orphans_after),
			   own = object_id_name((struct object_id){r->term->token, 0});
	const struct objstore_range range = {.folder = MANIFEST_DATA, .after = after.text, .before = own.text};
	enum kv_status status = remove_range(r->term, &range, err);
	r->has_orphans = status != KV_OK;
	return status;
}

/** KV_OK if all objects of the mark ID exist. */
static enum kv_status inspect_mark(const struct term *t, struct mark_id id, struct error *err)
{
	CLEANUP(segment_list_release) struct segment_list segments = {0};
	CLEANUP(buf_release) struct buf catalog = BUF_INIT;
	struct archive_mark mark;
	enum kv_status status = archive_read_mark(t->archive, id, &mark, err);
	if (status == KV_OK)
		status = archive_read(t->archive, &mark.catalog, &catalog, err);
	return status == KV_OK ? archive_list_segments(t->archive, &mark, NULL, &segments, err) : status;
}

/** FIRST is the number of the oldest mark to keep. */
static enum kv_status remove_expired(struct retention *r, const struct mark_list *marks, uint64_t first,
				     struct error *err)
{
	struct archive_mark oldest;
	size_t at = 0;
	while (at < marks->count && marks->ids[at].number < first)
		at++;
	if (first <= r->removed || at == marks->count)
		return KV_OK;
	struct object_name end = mark_id_name(marks->ids[at]);
	enum kv_status status = first > r->term->first_stored ? inspect_mark(r->term, marks->ids[at], err) : KV_OK;
	if (status == KV_OK)
		status = remove_range(r->term,
				      &(struct objstore_range){.folder = MANIFEST_MARKS, .before = end.text}, err);
	if (status == KV_OK)
		status = archive_read_mark(r->term->archive, marks->ids[at], &oldest, err);
	if (status != KV_OK)
		return status;
	struct object_id since = oldest.generation.since;
	end = object_id_name((struct object_id){since.token, since.number + 1});
	status = remove_range(r->term, &(struct objstore_range){.folder = MANIFEST_DATA, .before = end.text}, err);
	if (status == KV_OK)
		r->removed = first;
	return status;
}

/** Ends the term if ID lacks an object, since every later mark would lack it too. Other failures wait for the next check. */
static void check_mark(struct term *t, struct mark_id id)
{
	struct error damage, why;
	if (!archive_is_damage(inspect_mark(t, id, &damage)))
		return;
	(void)error_set(&why, KV_CORRUPT, "the newest mark cannot be restored: %.200s", damage.message);
	t->damaged = true;
	term_end(t, &why);
}

static void run_once(struct retention *r, bool needs_room)
{
	CLEANUP(mark_list_release) struct mark_list marks = {0};
	struct term *t = r->term;
	struct archive_identity identity;
	struct error why;
	pthread_mutex_lock(&r->running);
	uint64_t first = t->first_stored; /* as it was before the marks are listed */
	enum kv_status status = owner_check(t->archive, &identity, &why);
	if (status == KV_OK || archive_is_damage(status))
		status = archive_list_marks(t->archive, NULL, &marks, &why);
	if (status == KV_OK)
		status = owner_check_marks(t->archive, &marks, &why);
	if (term_is_refusal(status))
		term_end(t, &why);
	if (status == KV_OK && !t->once) /* no later mark would record another choice */
		choose_first(t, &marks);
	if (status == KV_OK)
		status =
			remove_expired(r, &marks, needs_room ? MAX(first, (uint64_t)t->first_wanted) : first, &why);
	if (status == KV_OK && r->has_orphans)
		status = remove_orphans(r, &why);
	if (status != KV_OK && status != KV_CLOSED)
		ctl_say(r->term->ctl, "old objects were not removed: %s", why.message);
	if (++r->runs % ARCHIVE_RETENTION_RUNS_PER_CHECK == 0 && marks.count > 0 && !r->term->once &&
	    marks.ids[marks.count - 1].token == r->term->token)
		check_mark(r->term, marks.ids[marks.count - 1]);
	pthread_mutex_unlock(&r->running);
}

static void make_room(void *arg) { run_once(arg, /* needs_room= */ true); }

static void *keep_running(void *arg)
{
	struct retention *r = arg;
	uint64_t period_ms = MAX(r->term->keep_ms / 10, (uint64_t)ARCHIVE_RETENTION_MS_MIN);
	do
		run_once(r, r->term->failing);
	while (term_sleep(r->term, MIN(period_ms, (uint64_t)ARCHIVE_RETENTION_MS_MAX)));
	return NULL;
}

void retention_start(struct retention *r, struct term *t, const struct mark_list *marks,
		     const struct object_id *orphans_after)
{
	*r = (struct retention){.term = t, .has_orphans = orphans_after != NULL};
	if (orphans_after)
		r->orphans_after = *orphans_after;
	t->first_wanted = marks->count > 0 ? marks->ids[0].number : 1;
	uint64_t before_ms = t->identity.keep_ms;
	t->identity = retention_with_flags(t->identity, &t->ctl->args);
	t->keep_ms = t->identity.keep_ms ? t->identity.keep_ms : TIMESTAMP_MS_MAX;
	report_change(t, before_ms, marks, choose_first(t, marks));
	t->make_room = make_room;
	t->make_room_arg = r;
	pthread_mutex_init(&r->running, NULL);
	int failure = pthread_create(&r->thread, NULL, keep_running, r);
	KV_ASSERT(failure == 0);
}

void retention_stop(struct retention *r, bool finish)
{
	KV_ASSERT(term_is_over(r->term));
	pthread_join(r->thread, NULL);
	if (finish)
		run_once(r, /* needs_room= */ false);
	pthread_mutex_destroy(&r->running);
}
