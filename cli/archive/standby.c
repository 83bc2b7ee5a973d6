/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/standby.h"

#include "cli/archive/archive_ctl.h"
#include "cli/archive/replay.h"
#include "cli/archive/tree_log.h"
#include "cli/restore/restore_catalog.h"
#include "cli/restore/restore_rows.h"
#include "cli/restore/restore_target.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"
#include "cli/text/timestamp.h"

/* ---- The cluster ---- */

const char *standby_url(const struct kv_archive_info *info)
{
	const char *space = strchr(info->source, ' ');
	return space ? space + 1 : "";
}

static int begin(struct standby *s)
{
	CLEANUP(buf_release) struct buf source = BUF_INIT;
	struct kv_error err;
	buf_append_str(&source, s->archive.cluster);
	if (source.size + 1 + strlen(s->archive.url) <= KV_ARCHIVE_NAME_MAX)
		buf_printf(&source, " %s", s->archive.url);
	return kv_standby_begin(s->ctl->client, buf_cstr(&source), &err) == KV_OK ? 0
										  : ctl_fail(s->ctl, NULL, &err);
}

/** Leaves ENTRIES empty if the archive has no mark yet. */
static enum kv_status read_newest_catalog(const struct standby *s, json_t *entries, struct error *err)
{
	CLEANUP(mark_list_release) struct mark_list marks = {0};
	CLEANUP(json_release) json_t *dropped = json_array();
	struct archive_mark mark;
	enum kv_status status = archive_list_marks(&s->archive, NULL, &marks, err);
	if (status != KV_OK || marks.count == 0)
		return status;
	status = archive_read_mark(&s->archive, marks.ids[marks.count - 1], &mark, err);
	return status == KV_OK ? archive_read_catalog(&s->archive, &mark.catalog, entries, dropped, err) : status;
}

static int check_new(struct ctl *ctl, struct restore_target *target, const json_t *entries)
{
	int code = restore_target_check(target, ctl, /* identity= */ NULL);
	return code == 0 ? restore_buckets_check_standby(ctl, entries) : code;
}

static int become_standby(struct standby *s, struct restore_target *target)
{
	CLEANUP(json_release) json_t *entries = json_array();
	struct error why;
	if (read_newest_catalog(s, entries, &why) != KV_OK)
		return archive_ctl_fail(s->ctl, &why);
	int code = check_new(s->ctl, target, entries);
	if (code == 0)
		code = begin(s);
	if (code != 0)
		return code;
	code = check_new(s->ctl, target, entries); /* a writer may have come between the two */
	struct kv_error err;
	if (code != 0 && kv_standby_end(s->ctl->client, &err) != KV_OK)
		ctl_say(s->ctl, "the cluster is still a standby, and refuses writes: %s", err.message);
	s->empty = code == 0 && target->empty;
	return code;
}

/**
 * An interrupted step may have applied the catalog of any of the MARKS from FIRST on. Most marks share theirs with the one before, so a
 * binary search finds those that differ. Damaged objects are passed over.
 */
static enum kv_status suspect_catalogs(struct standby *s, const struct mark_list *marks, size_t first,
				       struct error *err)
{
	struct object_ref catalog = s->placed ? s->at.catalog : (struct object_ref){0};
	for (size_t low = first; low < marks->count; low++) {
		CLEANUP(json_release) json_t *entries = json_array(), *dropped = json_array();
		struct object_id known = catalog.id;
		for (size_t high = marks->count; low < high;) {
			struct archive_mark mark;
			size_t middle = low + (high - low) / 2;
			enum kv_status status = archive_read_mark(&s->archive, marks->ids[middle], &mark, err);
			if (status != KV_OK && !archive_is_damage(status))
				return status;
			if (status == KV_OK && object_id_compare(mark.catalog.id, known) != 0) {
				catalog = mark.catalog;
				high = middle;
			} else {
				low = middle + 1;
			}
		}
		if (low == marks->count)
			break;
		enum kv_status status = archive_read_catalog(&s->archive, &catalog, entries, dropped, err);
		if (status != KV_OK && !archive_is_damage(status))
			return status;
		mirror_suspect(&s->mirror, entries);
	}
	return KV_OK;
}

static enum kv_status place_at(struct standby *s, struct mark_id id, struct error *err)
{
	CLEANUP(json_release) json_t *entries = json_array(), *dropped = json_array();
	enum kv_status status = archive_read_mark(&s->archive, id, &s->at, err);
	if (status == KV_OK)
		status = archive_read_catalog(&s->archive, &s->at.catalog, entries, dropped, err);
	if (status != KV_OK)
		return status;
	s->placed = true;
	s->mirror.entries = TAKE_PTR(entries);
	s->mirror.dropped = TAKE_PTR(dropped);
	return KV_OK;
}

/**
 * Finds the mark that the cluster has, and with it the catalog. One that is gone or damaged leaves the standby to be filled again.
 * MARK_MS is 0 if the first fill was interrupted.
 */
static int find_place(struct standby *s, uint64_t mark_ms)
{
	CLEANUP(mark_list_release) struct mark_list marks = {0};
	struct error why;
	enum kv_status status = archive_list_marks(&s->archive, NULL, &marks, &why);
	if (marks.count > 0 && marks.ids[marks.count - 1].time_ms < mark_ms) {
		ctl_say(s->ctl,
			"the archive ends before the standby's mark of %s; it is a stale copy, or has lost its newest "
			"marks. Use the current archive, or wait until this one has caught up",
			timestamp_of(mark_ms).text);
		return status_exit_code(KV_REFUSED);
	}
	size_t count = mark_list_count_until(&marks, mark_ms);
	if (status == KV_OK && mark_ms != 0)
		status = count > 0 ? place_at(s, marks.ids[count - 1], &why) : KV_NOT_FOUND;
	if (archive_is_damage(status))
		return mirror_assume_present(&s->mirror, s->ctl);
	if (status == KV_OK)
		status = suspect_catalogs(s, &marks, count, &why);
	return status == KV_OK ? 0 : archive_ctl_fail(s->ctl, &why);
}

int standby_open(struct standby *s)
{
	struct restore_target target;
	int code = restore_target_open(&target, s->ctl, RESTORE_STANDBY, s->archive.cluster);
	if (code != 0)
		return code;
	if (!target.info.standby)
		return become_standby(s, &target);
	code = find_place(s, target.info.standby_mark_ms);
	return code == 0 ? begin(s) : code;
}

static enum kv_status report(struct standby *s, struct kv_error *err)
{
	enum kv_status status = kv_standby_report(s->ctl->client, s->placed ? s->at.id.time_ms : 0, err);
	/* A promotion also removes the temporary admin. */
	s->deposed = status == KV_CONDITION_FAILED || (status == KV_DENIED && s->login.temporary);
	return status;
}

void standby_check(struct standby *s) { (void)report(s, NULL); }

/* ---- The catalog ---- */

/** Requiring a login may replace the client, and the new one must become the standby's writer. */
static int require_login(struct standby *s)
{
	struct kv_error err;
	const struct kv_client *client = s->ctl->client;
	if (report(s, &err) != KV_OK)
		return ctl_fail(s->ctl, NULL, &err);
	int code = restore_login_require(&s->login, s->ctl);
	if (code == 0 && s->ctl->client != client)
		code = begin(s);
	s->stuck = code != 0;
	return code;
}

static int apply_catalog(struct standby *s, const struct object_ref *catalog)
{
	CLEANUP(json_release) json_t *entries = json_array();
	struct error why;
	int code = 0;
	if (!s->mirror.applied || memcmp(&s->catalog, &catalog->digest, sizeof s->catalog) != 0) {
		json_decref(s->dropped);
		s->dropped = json_array();
		s->catalog = (struct digest){0};
		if (archive_read_catalog(&s->archive, catalog, entries, s->dropped, &why) != KV_OK)
			return archive_ctl_fail(s->ctl, &why);
		code = mirror_apply(&s->mirror, s->ctl, entries, s->dropped);
		s->catalog = catalog->digest;
	}
	return code == 0 && !s->login.required && restore_catalog_has_auth(s->mirror.entries) ? require_login(s)
											      : code;
}

/* ---- The keys ---- */

struct standby_sweep {
	struct standby *standby;
	struct row_writer *writer;
	struct tree_log *log;
};

/** The number in the source of the bucket that has NUMBER here. */
static uint32_t source_bucket(const struct restore_buckets *buckets, uint32_t number)
{
	const struct restore_bucket *same = restore_buckets_find(buckets, number);
	for (size_t i = 0; i < buckets->count && !(same && same->to == number); i++) {
		if (buckets->items[i].to == number)
			return buckets->items[i].from;
	}
	return number;
}

static enum kv_status delete_other_keys(void *arg, const struct replay *replay, struct error *why)
{
	const struct standby_sweep *sweep = arg;
	CLEANUP(row_release) struct row row = {.tombstone = true, .has_bucket = true};
	struct kv_base *base = NULL; /* unlike a scan, it has the pages of collections */
	const struct kv_change *entry;
	struct kv_error err;
	enum kv_status status = kv_base_open(sweep->standby->ctl->client, &base, &err);
	while (status == KV_OK && !row_writer_has_failed(sweep->writer) &&
	       (status = kv_base_next(base, &entry, &err)) == KV_OK) {
		row.bucket = entry->bucket;
		if (entry->kind != KV_CHANGE_PUT ||
		    !replay_lacks(replay, source_bucket(&sweep->standby->mirror.buckets, row.bucket),
				  ctl_bytes(entry->key)))
			continue;
		buf_clear(&row.key);
		buf_append_slice(&row.key, ctl_bytes(entry->key));
		if (!tree_log_take(sweep->log, &row))
			row_writer_send(sweep->writer, &row, /* line= */ 0);
	}
	kv_base_close(base);
	if (status == KV_OK || status == KV_NOT_FOUND)
		return KV_OK;
	return error_set(why, status, "cannot scan the standby: %.200s", err.message);
}

struct standby_reading {
	struct replay *replay;
	uint64_t rows;
	struct tree_log *log;
};

static bool log_row(void *arg, const struct row *row)
{
	const struct standby_reading *r = arg;
	return tree_log_take(r->log, row);
}

static enum kv_status read_row(void *arg, struct row *row, struct error *why)
{
	const struct standby_reading *r = arg;
	return replay_next(r->replay, row, why);
}

static void measure(void *arg, uint64_t *ret_part, uint64_t *ret_whole)
{
	const struct standby_reading *r = arg;
	*ret_part = replay_rows_done(r->replay);
	*ret_whole = r->rows;
}

/** With SWEEPS it also deletes the keys that SEGMENTS lack. */
static int write_rows(struct standby *s, const struct segment_list *segments, bool sweeps)
{
	struct kv_options options = ctl_options(s->ctl);
	options.level = KV_LEVEL_STRONG;
	struct row_writer *writer = row_writer_new(s->ctl, &options, ROW_WRITER_MIRROR, ROW_WRITER_WINDOW_WIDE);
	struct replay *replay = replay_new(&s->archive, segments, s->dropped, ARCHIVE_REPLAY_MEMORY);
	CLEANUP(tree_log_release) struct tree_log log = tree_log_of(s->ctl, /* skips_pages= */ s->empty);
	struct standby_sweep sweep = {.standby = s, .writer = writer, .log = &log};
	if (sweeps)
		replay_set_sweep(replay, delete_other_keys, &sweep);
	s->empty = false;
	struct error why;
	struct standby_reading reading = {.replay = replay, .rows = segments->rows, .log = &log};
	const struct restore_source source = {.arg = &reading, .read = read_row, .measure = measure};
	struct restore_rows rows = {.entries = s->mirror.entries,
				    .buckets = &s->mirror.buckets,
				    .settings = &s->mirror.settings,
				    .writer = writer,
				    .divert = log_row,
				    .stops_at_failure = true};
	enum kv_status status = restore_rows_copy(&rows, s->ctl, &source, &why);
	s->rows = rows.count;
	int code = row_writer_finish(writer);
	replay_free(replay);
	if (code == 0 && status != KV_NOT_FOUND)
		code = archive_ctl_fail(s->ctl, &why);
	code = ctl_worse(code, restore_settings_finish(&s->mirror.settings, s->ctl));
	if (code == 0)
		code = tree_log_commit(&log);
	s->settled = code == 0;
	return code;
}

/* ---- A step ---- */

static int settle(struct standby *s)
{
	int code = s->settled ? 0 : tree_log_settle(s->ctl);
	s->settled = code == 0;
	return code;
}

/**
 * Lists the changes from the standby's mark to NEWEST, which is the last of the LATER marks. Where a new base began, they continue in the
 * mark after which it began. KV_AGAIN: there is no such mark, so some changes are not in the archive.
 */
static enum kv_status list_changes(const struct standby *s, const struct mark_list *later,
				   const struct archive_mark *newest, struct segment_list *out, struct error *err)
{
	struct archive_mark mark = *newest;
	while (object_id_compare(mark.generation.since, s->at.last) > 0) {
		struct object_id since = mark.generation.since;
		size_t count = mark_list_count_until(later, MIN(mark.generation.began_ms, mark.id.time_ms - 1));
		enum kv_status status =
			count > 0 ? archive_list_segments(&s->archive, &mark, &since, out, err) : KV_AGAIN;
		if (status == KV_OK)
			status = archive_read_mark(&s->archive, later->ids[count - 1], &mark, err);
		if (status != KV_OK)
			return archive_is_damage(status) ? KV_AGAIN : status;
		if (object_id_compare(mark.last, since) != 0)
			return KV_AGAIN;
	}
	return archive_list_segments(&s->archive, &mark, &s->at.last, out, err);
}

static int fill(struct standby *s, const struct archive_mark *newest)
{
	CLEANUP(segment_list_release) struct segment_list segments = {0};
	struct error why;
	if (archive_list_segments(&s->archive, newest, NULL, &segments, &why) != KV_OK)
		return archive_ctl_fail(s->ctl, &why);
	ctl_say(s->ctl, "%sfilling the standby from the mark of %s",
		s->placed ? "the archive lacks changes that the standby needs; " : "",
		timestamp_of(newest->id.time_ms).text);
	int code = apply_catalog(s, &newest->catalog);
	return code == 0 ? write_rows(s, &segments, /* sweeps= */ !s->empty) : code;
}

static int advance(struct standby *s, const struct mark_list *later, const struct archive_mark *newest)
{
	CLEANUP(segment_list_release) struct segment_list segments = {0};
	struct error why;
	enum kv_status status = s->placed ? list_changes(s, later, newest, &segments, &why) : KV_AGAIN;
	if (status == KV_AGAIN)
		return fill(s, newest);
	if (status != KV_OK)
		return archive_ctl_fail(s->ctl, &why);
	int code = apply_catalog(s, &newest->catalog);
	if (code == 0)
		code = write_rows(s, &segments, /* sweeps= */ false);
	/* A newer base does without the damaged changes. */
	if (code == status_exit_code(KV_CHECK_FAILED) &&
	    object_id_compare(newest->generation.since, s->at.last) > 0 && (code = settle(s)) == 0)
		code = fill(s, newest);
	return code;
}

int standby_step(struct standby *s, bool *ret_moved)
{
	CLEANUP(mark_list_release) struct mark_list later = {0};
	struct archive_mark newest;
	struct error why;
	struct kv_error err;
	*ret_moved = false;
	if (archive_list_marks(&s->archive, s->placed ? &s->at.id : NULL, &later, &why) != KV_OK ||
	    (later.count > 0 && archive_read_mark(&s->archive, later.ids[later.count - 1], &newest, &why) != KV_OK))
		return archive_ctl_fail(s->ctl, &why);
	/* The nodes would not stop a deposed writer from changing their settings. */
	if (report(s, &err) != KV_OK)
		return s->deposed ? status_exit_code(KV_CONDITION_FAILED) : ctl_fail(s->ctl, NULL, &err);
	int code = settle(s);
	if (code != 0 || later.count == 0)
		return code;
	code = advance(s, &later, &newest);
	if (code != 0)
		return code;
	s->at = newest;
	s->placed = *ret_moved = true;
	standby_check(s); /* a report that fails is made again by the next step */
	return 0;
}

int standby_promote(struct standby *s)
{
	struct kv_error err;
	KV_ASSERT(s->placed);
	int code = apply_catalog(s, &s->at.catalog);
	if (code == 0)
		code = restore_buckets_finish(&s->mirror.buckets, s->ctl);
	if (code == 0 && kv_standby_end(s->ctl->client, &err) != KV_OK)
		code = ctl_fail(s->ctl, NULL, &err);
	return code;
}

void standby_release(struct standby *s)
{
	mirror_release(&s->mirror);
	json_decref(s->dropped);
	archive_release(&s->archive);
}
