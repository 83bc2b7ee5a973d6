/* SPDX-License-Identifier: Apache-2.0 */
/* archive restore --follow and archive promote. */
#include <kv/admin.h>

#include "cli/archive/archive_ctl.h"
#include "cli/archive/commands.h"
#include "cli/archive/standby.h"
#include "cli/archive/tree_log.h"
#include "cli/ctl/output.h"
#include "cli/objstore/backoff.h"
#include "cli/restore/archive_intent.h"
#include "cli/restore/restore_target.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"
#include "cli/text/timestamp.h"

/* Names the file with the temporary admin's password. A promotion cannot learn the real source before it has logged in. */
#define LOGIN_SOURCE "standby"

static void print_mark(const struct standby *s, enum output_format format)
{
	static const struct output_column columns[] = {
		{"MARK", "mark", COLUMN_RIGHT}, {"TIME", "time", 0}, {"RECORDS", "records", COLUMN_RIGHT}};
	json_t *row = json_object();
	json_set_number(row, "mark", s->at.id.number);
	json_set_text(row, "time", timestamp_of(s->at.id.time_ms).text);
	json_set_number(row, "records", s->rows);
	mark_lacks_describe(&s->at.lacks, row);
	output_one(format, columns, ARRAY_SIZE(columns), row);
	fflush(stdout);
}

/* ---- Following ---- */

static bool may_pass(int code)
{
	return code != status_exit_code(KV_INVALID) && code != status_exit_code(KV_REFUSED) &&
	       code != status_exit_code(KV_CONDITION_FAILED);
}

static int keep_following(struct standby *s)
{
	struct ctl *ctl = s->ctl;
	bool announced = false;
	for (unsigned failures = 0;;) {
		bool moved;
		int code = standby_step(s, &moved);
		if (code != 0 && !interrupt_pending())
			standby_check(s);
		if (s->deposed) {
			ctl_say(ctl, "the standby was promoted, or another kvctl has taken it over");
			return 0;
		}
		if (code != 0 && (s->stuck || !may_pass(code)))
			return code;
		if (code == status_exit_code(KV_DENIED) && failures == 0 && *ctl->args.user)
			ctl_say(ctl,
				"if the source has changed the password of %s, so has the standby; put the new one into the --password-file",
				ctl->args.user);
		if (code == 0 && s->placed && (!announced || failures > 0))
			ctl_say(ctl, "following %s; the standby has the mark of %s", s->archive.url,
				timestamp_of(s->at.id.time_ms).text);
		announced |= code == 0 && s->placed;
		if (moved && ctl->args.output != OUTPUT_TABLE)
			print_mark(s, OUTPUT_JSONL);
		failures = code == 0 ? 0 : failures + 1;
		if (!backoff_sleep(ARCHIVE_FOLLOW_POLL_MS + (failures > 0 ? backoff_ms(failures) : 0)))
			return 0;
	}
}

static int check_follow_flags(const struct ctl *ctl)
{
	static const enum flag excluded[] = {FLAG_AT,        FLAG_SOURCE_BUCKET, FLAG_PREFIX, FLAG_INTO,
					     FLAG_OVERWRITE, FLAG_DRY_RUN,       FLAG_STRICT, FLAG_NO_EXPIRY};
	for (size_t i = 0; i < ARRAY_SIZE(excluded); i++) {
		if (args_given(&ctl->args, excluded[i]))
			return ctl_usage(ctl, "--follow copies the whole cluster, and cannot be combined with --%s",
					 flag_info(excluded[i])->name);
	}
	return 0;
}

int cmd_archive_follow(struct ctl *ctl)
{
	struct standby s = {.ctl = ctl};
	int code = check_follow_flags(ctl);
	if (code == 0)
		code = archive_ctl_open(&s.archive, ctl, ctl->operands[0], NULL);
	if (code == 0 && !ctl_open(ctl, NULL))
		code = ctl_not_open();
	if (code == 0) {
		code = restore_login_begin(&s.login, ctl, LOGIN_SOURCE, /* needs_admin= */ true);
		interrupt_defer();
		interrupt_on_terminate();
		if (code == 0)
			code = standby_open(&s);
		if (code == 0)
			code = keep_following(&s);
		s.login.manages &= !s.deposed;
		code = ctl_worse(code, restore_login_end(&s.login, ctl, /* complete= */ false));
	}
	standby_release(&s);
	return code;
}

/* ---- Promoting ---- */

static int catch_up_and_promote(struct standby *s)
{
	bool moved;
	int code = standby_open(s);
	if (code == 0)
		code = standby_step(s, &moved);
	if (s->deposed) {
		ctl_say(s->ctl, "another kvctl has taken the standby over; stop its --follow, and promote again");
		return status_exit_code(KV_CONDITION_FAILED);
	}
	if (code == 0 && !s->placed) {
		ctl_say(s->ctl, "the archive has no mark");
		return status_exit_code(KV_NOT_FOUND);
	}
	struct error why;
	if (code == 0 && archive_ctl_check_strict(s->ctl, &s->at, &why) != KV_OK)
		return archive_ctl_fail(s->ctl, &why);
	return code == 0 ? standby_promote(s) : code;
}

static int promote_as_it_is(struct ctl *ctl, const char *source)
{
	struct kv_error err;
	if (kv_standby_begin(ctl->client, source, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	int code = tree_log_settle(ctl);
	if (code != 0 && (!ctl->args.yes || interrupt_pending())) {
		ctl_say(ctl,
			"not promoted, because large collections may be half written. Try again, or pass --yes and repair them afterwards");
		return code;
	}
	if (code != 0 &&
	    kv_setting_set(ctl->client, NULL, "deletes.keep_pages", "true", ctl_timeout_ms(ctl), &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	if (code != 0)
		ctl_say(ctl, "large collections may lack pages: run kvctl repair collections after the promotion");
	if (kv_standby_end(ctl->client, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	ctl_say(ctl,
		"promoted without the archive: the cluster may hold part of a mark, and so half a transaction. "
		"Its buckets lack their quotas, rate limits and TTLs");
	return 0;
}

/** The login has begun. */
static int promote(struct standby *s)
{
	struct ctl *ctl = s->ctl;
	struct kv_archive_info info = {.size = sizeof info};
	struct kv_error err;
	if (kv_archive_info(ctl->client, &info, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	if (!info.standby) {
		ctl_say(ctl, "this cluster is not a standby");
		return status_exit_code(KV_CONDITION_FAILED);
	}
	if (ctl->args.without_archive)
		return promote_as_it_is(ctl, info.source);
	const char *url = ctl->operand_count > 0 ? ctl->operands[0] : standby_url(&info);
	if (!*url)
		return ctl_usage(ctl, "the standby does not know the URL of its archive; give it");
	int code = archive_ctl_open(&s->archive, ctl, url, NULL);
	if (code == 0)
		code = catch_up_and_promote(s);
	if (code == 0) {
		print_mark(s, ctl->args.output);
		ctl_say(ctl, "promoted: the cluster accepts writes");
		archive_ctl_warn_if_lacking(ctl, &s->at, "keep the old cluster's disks if you need them");
	} else {
		ctl_say(ctl,
			"the cluster was not promoted. If the archive is lost, --without-archive promotes it as it is");
	}
	s->archive.url = NULL; /* it may point into INFO */
	return code;
}

/** So that no restore mixes another state into it. */
static int record_promotion(struct ctl *ctl)
{
	struct restore_target target;
	int code = restore_target_open(&target, ctl, RESTORE_FULL, /* cluster= */ "");
	return code == 0 ? restore_target_record(&target, ctl, "keys from its time as a standby") : code;
}

int cmd_archive_promote(struct ctl *ctl)
{
	struct standby s = {.ctl = ctl};
	if (ctl->args.without_archive && (ctl->operand_count > 0 || ctl->args.strict))
		return ctl_usage(ctl, "--without-archive takes no URL and no --strict");
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	int code = restore_login_begin(&s.login, ctl, LOGIN_SOURCE, /* needs_admin= */ true);
	if (code == 0)
		code = promote(&s);
	bool promoted = code == 0;
	if (promoted)
		code = record_promotion(ctl);
	if (promoted)
		code = ctl_worse(code, archive_intent_declare(ctl));
	code = ctl_worse(code, restore_login_end(&s.login, ctl, /* complete= */ promoted));
	standby_release(&s);
	return code;
}
