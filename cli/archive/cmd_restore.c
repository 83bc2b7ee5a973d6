/* SPDX-License-Identifier: Apache-2.0 */
/* archive restore: one mark is the source of a restore (cli/restore/restore.h). --follow is in cmd_standby.c. */
#include "base/clock.h"
#include "cli/archive/archive_ctl.h"
#include "cli/archive/commands.h"
#include "cli/archive/large_rows.h"
#include "cli/cluster/cluster_time.h"
#include "cli/restore/restore.h"
#include "cli/restore/restore_progress.h"
#include "cli/text/json.h"
#include "cli/text/text.h"
#include "cli/text/timestamp.h"
#include "collection/page.h"
#include "schema/stored.h"

/** Large collections are written last, as one piece. The others are equal runs of the rows. */
enum { LARGE_PIECE = BACKUP_PIECES_MAX - 1 };

struct archive_restore_source {
	struct ctl *ctl;
	struct archive archive;
	struct mark_id id;
	struct segment_list segments;
	struct replay *replay; /* NULL after its last row */
	struct large_rows *large;
	enum kv_status status; /* of the last read */
	json_t *summary;
	bool has_rows; /* some were read */
};

/** Leaves *AT_MS alone without --at. False after a usage error. */
static bool read_at(const struct ctl *ctl, uint64_t now_ms, uint64_t *at_ms)
{
	if (!ctl->args.at || timestamp_parse(ctl->args.at, now_ms, at_ms))
		return true;
	ctl_usage(ctl,
		  "--at %.60s: expected a time with its zone, like 2026-03-01T12:00:00Z or "
		  "2026-03-01T13:00:00+01:00, or a time ago, like -1h30m",
		  ctl->args.at);
	return false;
}

static int choose_mark(struct archive_restore_source *s, const struct mark_list *marks, uint64_t wall_ms)
{
	CLEANUP(buf_release) struct buf early = BUF_INIT;
	struct ctl *ctl = s->ctl;
	uint64_t at_ms = TIMESTAMP_MS_MAX;
	if (!read_at(ctl, wall_ms, &at_ms))
		return status_exit_code(KV_INVALID);

	/* The marks of a cluster with a clock.offset are ahead of the time of day. */
	uint64_t now_ms = MAX(wall_ms, marks->ids[marks->count - 1].time_ms);
	if (ctl->args.at && at_ms > now_ms + ARCHIVE_FUTURE_MS_MAX) {
		ctl_say(ctl,
			"--at %s is in the future: it is %s now. Z means UTC, so give a local time with its offset, like +01:00. "
			"For the newest mark, leave --at out",
			timestamp_of(at_ms).text, timestamp_of(now_ms).text);
		return status_exit_code(KV_REFUSED);
	}
	size_t count = mark_list_count_until(marks, at_ms);
	if (count == 0) {
		ctl_say(ctl, "the archive has no mark before %s; its oldest is of %s", timestamp_of(at_ms).text,
			timestamp_of(marks->ids[0].time_ms).text);
		return status_exit_code(KV_NOT_FOUND);
	}
	s->id = marks->ids[count - 1];
	if (count < marks->count && marks->ids[count].number != s->id.number + 1 && at_ms > s->id.time_ms) {
		ctl_say(ctl,
			"marks after %s are missing from the archive; pass that time with --at to restore its mark",
			timestamp_of(s->id.time_ms).text);
		return status_exit_code(KV_CHECK_FAILED);
	}
	uint64_t reference_ms = ctl->args.at ? at_ms : wall_ms;
	if (reference_ms > s->id.time_ms) {
		buf_append_str(&early, ", ");
		text_append_ms(&early, reference_ms - s->id.time_ms);
		buf_append_str(&early, ctl->args.at ? " before that time" : " ago");
	}
	ctl_say(ctl, "restoring the mark of %s%s", timestamp_of(s->id.time_ms).text, buf_cstr(&early));
	return 0;
}

static int open_mark(void *arg, const char *wanted, json_t *entries)
{
	CLEANUP(json_release) json_t *dropped = json_array();
	struct archive_restore_source *s = arg;
	struct archive_mark mark;
	struct error why;
	if (archive_read_mark(&s->archive, s->id, &mark, &why) != KV_OK ||
	    archive_ctl_check_strict(s->ctl, &mark, &why) != KV_OK ||
	    archive_read_catalog(&s->archive, &mark.catalog, entries, dropped, &why) != KV_OK ||
	    archive_list_segments(&s->archive, &mark, NULL, &s->segments, &why) != KV_OK) {
		int code = archive_ctl_fail(s->ctl, &why);
		ctl_say(s->ctl, "nothing was restored");
		return code;
	}
	mark_lacks_describe(&mark.lacks, s->summary);
	archive_ctl_warn_if_lacking(s->ctl, &mark, "a later mark may have them");
	s->replay = replay_new(&s->archive, &s->segments, dropped, ARCHIVE_REPLAY_MEMORY);
	s->large = large_rows_new(&s->archive, &s->segments, dropped);
	return 0;
}

static enum kv_status next_row(struct archive_restore_source *s, struct row *row, struct error *why)
{
	while (s->replay) {
		enum kv_status status = replay_next(s->replay, row, why);
		if (status == KV_NOT_FOUND)
			replay_free(TAKE_PTR(s->replay));
		else if (status != KV_OK ||
			 ((!row->tombstone || row->fence != 0) &&
			  stored_rules_of_key(row->bucket, buf_slice(&row->key))->restore == ON_RESTORE_WRITE))
			return status;
	}
	return large_rows_next(s->large, row, why);
}

static enum kv_status put_aside(void *arg, const struct row *row, struct error *why)
{
	struct archive_restore_source *s = arg;
	return large_rows_add(s->large, row, why);
}

static uint32_t present_piece(const struct archive_restore_source *s)
{
	if (!s->replay)
		return LARGE_PIECE;
	uint64_t place = replay_place(s->replay);
	return (uint32_t)(place * LARGE_PIECE / MAX(s->segments.rows, place + 1));
}

static uint32_t pieces_read(void *arg)
{
	const struct archive_restore_source *s = arg;
	return !s->replay || replay_is_last_pass(s->replay) ? present_piece(s) : 0;
}

static enum kv_status read_row(void *arg, struct row *row, struct error *why)
{
	struct archive_restore_source *s = arg;
	s->status = next_row(s, row, why);
	s->has_rows |= s->status == KV_OK;
	if (s->status == KV_OK)
		row->piece = s->replay && coll_is_root(row->type, buf_slice(&row->value)) ? LARGE_PIECE
											  : present_piece(s);
	if (s->status != KV_OK && s->status != KV_NOT_FOUND)
		why->status = KV_IO; /* not the user's input; close_mark gives the exit code */
	return s->status;
}

static void measure(void *arg, uint64_t *ret_part, uint64_t *ret_whole)
{
	const struct archive_restore_source *s = arg;
	*ret_part = s->replay ? replay_rows_done(s->replay) : s->segments.rows;
	*ret_whole = s->segments.rows;
}

static int close_mark(void *arg, bool at_end)
{
	struct archive_restore_source *s = arg;
	replay_free(s->replay);
	large_rows_free(s->large);
	if (s->status != KV_CORRUPT)
		return at_end ? 0 : status_exit_code(s->status);
	ctl_say(s->ctl,
		"the archive is damaged; kvctl archive verify shows what else is, and --at selects another mark");
	return status_exit_code(KV_CHECK_FAILED);
}

static int restore_mark(struct archive_restore_source *s)
{
	CLEANUP(json_release) json_t *summary = s->summary = json_object();
	CLEANUP(buf_release) struct buf state = BUF_INIT;
	buf_printf(&state, "the mark of %s", timestamp_of(s->id.time_ms).text);
	json_set_number(summary, "mark", s->id.number);
	json_set_text(summary, "time", timestamp_of(s->id.time_ms).text);
	const struct restore_source source = {.cluster = s->archive.cluster,
					      .state = buf_cstr(&state),
					      .archived = true,
					      .pieces = BACKUP_PIECES_MAX,
					      .variant = s->id.token,
					      .time_ms = s->id.time_ms,
					      .arg = s,
					      .summary = summary,
					      .open = open_mark,
					      .read = read_row,
					      .pieces_read = pieces_read,
					      .put_aside = put_aside,
					      .measure = measure,
					      .close = close_mark};
	int code = restore_run(s->ctl, &source);
	bool is_complete = s->status == KV_NOT_FOUND && code == status_exit_code(KV_CHECK_FAILED);
	if (code != 0 && !is_complete && s->has_rows && !s->ctl->args.dry_run &&
	    code != status_exit_code(KV_NOT_FOUND))
		ctl_say(s->ctl, "to continue with the same mark, pass --at %s", timestamp_of(s->id.time_ms).text);
	return code;
}

int cmd_archive_restore(struct ctl *ctl)
{
	CLEANUP(mark_list_release) struct mark_list marks = {0};
	struct archive_restore_source s = {.ctl = ctl};
	if (ctl->args.shares > 0 && (ctl->args.follow || !ctl->args.at))
		return ctl_usage(
			ctl,
			"--share needs --at, so that all shares restore one mark, and cannot be used with --follow");
	if (ctl->args.follow)
		return cmd_archive_follow(ctl);
	if (!read_at(ctl, clock_wall_us() / USEC_PER_MSEC, &(uint64_t){0})) /* only for its syntax */
		return status_exit_code(KV_INVALID);
	int code = archive_ctl_open(&s.archive, ctl, ctl->operands[0], &marks);
	if (code == 0)
		code = ctl_open(ctl, NULL)
			       ? choose_mark(&s, &marks, cluster_time_wall_ms(&(struct cluster_time){0}, ctl))
			       : ctl_not_open();
	if (code == 0)
		code = restore_mark(&s);
	segment_list_release(&s.segments);
	archive_release(&s.archive);
	return code;
}
