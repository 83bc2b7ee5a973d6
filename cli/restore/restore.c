/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/restore/restore.h"

#include "cli/restore/archive_intent.h"
#include "cli/restore/restore_catalog.h"
#include "cli/restore/restore_lease.h"
#include "cli/restore/restore_login.h"
#include "cli/restore/restore_rows.h"
#include "cli/restore/restore_target.h"
#include "cli/text/confirm.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"

struct restore {
	struct ctl *ctl;
	const struct restore_source *source;
	struct kv_options options; /* of each row */
	bool partial;
	struct restore_target target;
	struct restore_lease lease;
	struct restore_progress progress;
	uint32_t pieces_left;                   /* to other shares, after this run */
	char identity[KV_ARCHIVE_NAME_MAX + 1]; /* of the source's state, in words */
	json_t *entries;
	struct restore_login login;
	struct restore_settings settings;
	struct restore_buckets buckets;
	uint64_t selected; /* values */
	uint64_t damaged;  /* collections */
	uint64_t expired;  /* selected rows that were left out */
	bool at_end;       /* of the source */
};

static int check_flags(struct restore *r)
{
	const struct args *args = &r->ctl->args;
	if (!r->partial && (args->into || args_given(args, FLAG_PREFIX)))
		return ctl_usage(r->ctl, "--%s needs --bucket; the default bucket is 0",
				 args->into ? "into" : "prefix");
	if (args->shares > 0 && (r->partial || args->dry_run))
		return ctl_usage(r->ctl, "--share is for a full restore, without --bucket and --dry-run");
	if (!ctl_write_options(r->ctl, /* strong_only= */ true, &r->options))
		return status_exit_code(KV_INVALID);
	r->options.if_absent = !args->overwrite;
	return 0;
}

/* ---- Before the keys ---- */

static int prepare_partial(struct restore *r)
{
	struct ctl *ctl = r->ctl;
	if (restore_catalog_has_auth(r->entries) && !r->login.required && !ctl->args.yes) {
		ctl_say(ctl,
			"these keys needed a login, and here anyone could read them; run kvctl auth enable first, or "
			"pass --yes");
		return status_exit_code(KV_REFUSED);
	}
	int code = restore_buckets_plan_one(&r->buckets, ctl, r->entries, r->target.same_cluster);
	if (code == 0)
		code = restore_buckets_create(&r->buckets, ctl);
	/* A drop removes the grants on its bucket. In another cluster, a role of the same name is another role. */
	if (code == 0 && r->buckets.created > 0 && r->target.same_cluster && !ctl->args.into)
		code = restore_catalog_grants(ctl, r->entries, r->buckets.items[0].name);
	if (code != 0 || (ctl->args.dry_run && r->buckets.created > 0))
		return code;
	r->lease = (struct restore_lease){
		.bucket = r->buckets.items[0].to, .identity = r->identity, .is_foreign = !r->target.same_cluster};
	return restore_lease_take(&r->lease, ctl);
}

/** A wrong context or -e is enough to aim a restore at a cluster in use, whose clients it may lock out. */
static int confirm_mix(const struct restore *r)
{
	struct ctl preview = *r->ctl;
	struct kv_cluster_info here;
	struct kv_error err;
	if (!r->target.needs_consent)
		return 0;
	if (kv_cluster_info(preview.client, &here, &err) != KV_OK)
		return ctl_fail(&preview, NULL, &err);

	preview.args.dry_run = true;
	ctl_say(&preview, "would add the keys of %s to the cluster \"%s\" at %s%s", r->identity, here.name,
		preview.args.endpoints, preview.args.overwrite ? ", and overwrite those that exist" : "");
	int code = restore_settings_apply(&(struct restore_settings){0}, &preview, r->entries);
	if (code != 0)
		return code;
	restore_catalog_preview(&preview, r->entries);
	if (restore_catalog_has_auth(r->entries) && !r->login.required)
		ctl_say(&preview,
			"would make this cluster require a login, which locks out every client that has none");

	if (confirm_ask("Restore into this cluster, which is in use?"))
		return 0;
	return interrupt_pending() ? INTERRUPT_EXIT_CODE : status_exit_code(KV_REFUSED);
}

static int prepare_full(struct restore *r)
{
	struct ctl *ctl = r->ctl;
	int code = restore_buckets_plan_all(&r->buckets, ctl, r->entries);
	if (code == 0)
		code = restore_target_check(&r->target, ctl, r->identity);
	if (code == 0)
		code = confirm_mix(r);
	if (code == 0)
		code = restore_target_begin(&r->target, ctl, r->identity);
	if (code == 0)
		code = restore_settings_apply(&r->settings, ctl, r->entries);
	if (code == 0)
		code = restore_progress_check(&r->progress, ctl, &r->buckets);
	if (code == 0)
		code = restore_buckets_create(&r->buckets, ctl);
	if (code == 0)
		code = restore_catalog_access(ctl, r->entries);
	if (code == 0 && restore_catalog_has_auth(r->entries))
		code = restore_login_require(&r->login, ctl);
	return code == 0 ? restore_progress_begin(&r->progress, ctl) : code;
}

/* ---- The keys ---- */

/** True if this run has created the bucket of --into. Applications may be waiting for a dropped bucket's own name, but not for this. */
static bool fills_new_bucket(const struct restore *r)
{
	return r->partial && r->buckets.created > 0 && r->buckets.items[0].renamed;
}

/** A condition costs each write a second round. A rate limit would make the requests of a wide window time out. */
static struct row_writer *new_writer(const struct restore *r)
{
	struct kv_options options = r->options;
	bool is_new = fills_new_bucket(r);
	bool is_wide = !r->partial || (is_new && r->buckets.items[0].policy.rate == 0);
	options.if_absent &= !is_new;
	return row_writer_new(r->ctl, &options, r->ctl->args.dry_run ? ROW_WRITER_DRY_RUN : ROW_WRITER_RESTORE,
			      is_wide ? ROW_WRITER_WINDOW_WIDE : ROW_WRITER_WINDOW_NORMAL);
}

static int write_rows(struct restore *r, struct row_writer *writer)
{
	struct restore_rows rows = {.entries = r->entries,
				    .buckets = &r->buckets,
				    .settings = &r->settings,
				    .writer = writer,
				    .progress = &r->progress};
	struct error why;
	r->at_end = restore_rows_copy(&rows, r->ctl, r->source, &why) == KV_NOT_FOUND;
	r->selected = rows.values + rows.damaged;
	r->damaged = rows.damaged;
	if (!r->at_end && !interrupt_pending())
		row_writer_reject(writer, /* line= */ 0, 1, "the restore stops here", &why);
	(void)row_writer_drain(writer);
	r->expired = row_writer_expired(writer);
	return row_writer_exit_code(writer);
}

/* ---- After the keys ---- */

/** The last share takes them. So does a run that repeats a restore, because that share may have failed in them. */
static bool takes_last_steps(const struct restore *r) { return r->pieces_left == 0 || r->progress.repeats; }

/** All rows of this run are stored. */
static int finish_full(struct restore *r)
{
	int code = restore_progress_end(&r->progress, r->ctl, r->damaged, &r->pieces_left);
	if (code == 0 && takes_last_steps(r))
		code = restore_buckets_finish(&r->buckets, r->ctl);
	if (code == 0 && r->pieces_left == 0)
		code = restore_target_record(&r->target, r->ctl, r->identity);
	return code;
}

static bool would_refuse(const struct restore *r) { return r->target.would_refuse || r->lease.would_refuse; }

/** Prints the summary of a run that has come to the exit code CODE, and frees WRITER. */
static void report(const struct restore *r, struct row_writer *writer, int code)
{
	const struct args *args = &r->ctl->args;
	CLEANUP(json_release) json_t *fields = r->source->summary ? json_copy(r->source->summary) : json_object();
	if (args->dry_run)
		json_set_bool(fields, "would_be_refused", would_refuse(r));
	else
		json_set_bool(fields, "complete", code == 0 && r->pieces_left == 0);
	if (args->shares > 0 && code == 0)
		json_set_number(fields, "pieces_left", r->pieces_left);

	bool has_expired = r->expired > 0;
	row_writer_describe(writer, fields);
	row_writer_finish(writer);

	if (has_expired && args->no_expiry)
		ctl_say(r->ctl, "they had expired before %s; an earlier one may have them", r->source->state);
	else if (has_expired)
		ctl_say(r->ctl, "if their TTL was a mistake, --no-expiry restores the keys that were alive in %s",
			r->source->state);
}

/** A mistyped prefix or number must not look like a success. A named bucket may well be empty. */
static int check_selection(const struct restore *r)
{
	const struct args *args = &r->ctl->args;
	bool has_prefix = args->prefix && *args->prefix;
	if (r->selected > 0 || (!has_prefix && r->buckets.items[0].named_in_source))
		return 0;
	ctl_say(r->ctl, "the %s has %s keys%s in bucket %s", restore_noun(r->ctl),
		r->expired > 0 ? "only expired" : "no", has_prefix ? " with that prefix" : "", args->source_bucket);
	return status_exit_code(KV_NOT_FOUND);
}

/** Everything between opening the source and logging out. */
static int restore_opened(struct restore *r)
{
	struct ctl *ctl = r->ctl;
	interrupt_defer();
	snprintf(r->identity, sizeof r->identity, "%s of cluster %s", r->source->state, r->source->cluster);
	int code = r->partial ? prepare_partial(r) : prepare_full(r);
	if (code != 0) {
		r->source->close(r->source->arg, /* at_end= */ false);
		ctl_say(ctl, "no key was restored");
		return code;
	}

	struct row_writer *writer = new_writer(r);
	code = write_rows(r, writer);
	restore_lease_end(&r->lease, ctl);
	code = ctl_worse(code, r->source->close(r->source->arg, r->at_end));
	code = ctl_worse(code, restore_settings_finish(&r->settings, ctl));
	if (code == 0 && !r->partial)
		code = finish_full(r);
	report(r, writer, code);

	if (code != 0 && !ctl->args.dry_run)
		ctl_say(ctl, "the restore is incomplete%s; %srun it again to restore the rest",
			!r->partial && r->buckets.count > 0
				? ", and its buckets lack their quotas, rate limits and TTLs"
				: "",
			code == INTERRUPT_EXIT_CODE ? "" : "fix the cause and ");
	if (code == 0 && takes_last_steps(r) && !r->partial && !ctl->args.dry_run &&
	    (r->source->archived || archive_intent_in(r->entries)))
		code = archive_intent_declare(ctl);
	return code == 0 && r->partial ? check_selection(r) : code;
}

int restore_run(struct ctl *ctl, const struct restore_source *source)
{
	CLEANUP(json_release) json_t *entries = json_array();
	struct restore r = {
		.ctl = ctl, .source = source, .partial = ctl->args.source_bucket != NULL, .entries = entries};
	int code = check_flags(&r);
	if (code != 0)
		return code;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	code = restore_login_begin(&r.login, ctl, source->cluster, /* needs_admin= */ !r.partial);
	if (code == 0)
		code = restore_target_open(&r.target, ctl, r.partial ? RESTORE_PARTIAL : RESTORE_FULL,
					   source->cluster);
	if (code == 0)
		code = restore_progress_open(&r.progress, ctl, source, !r.partial && !ctl->args.dry_run);
	if (code == 0)
		code = source->open(source->arg, r.progress.wanted, entries);
	if (code == 0)
		code = restore_opened(&r);
	code = ctl_worse(code, restore_login_end(&r.login, ctl, code == 0 && takes_last_steps(&r)));
	if (code == 0 && ctl->args.dry_run)
		ctl_say(ctl, "this was a dry run; nothing was changed");
	if (code == 0 && would_refuse(&r))
		ctl_say(ctl, "warning: the restore itself would be refused, because the target %s",
			r.target.info.standby ? "is a standby" : "holds other data");
	if (code == 0 && r.damaged > 0) {
		ctl_say(ctl,
			"collections that lack pages: %llu. They get the items that are left, and all other keys are complete",
			(unsigned long long)r.damaged);
		code = status_exit_code(KV_CHECK_FAILED);
	}
	restore_progress_release(&r.progress);
	restore_buckets_release(&r.buckets);
	return code;
}
