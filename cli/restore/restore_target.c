/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/restore/restore_target.h"

#include <kv/catalog.h>

#include "cli/restore/restore_buckets.h"
#include "cli/restore/restore_login.h"
#include "cli/text/confirm.h"
#include "schema/restore_record.h"

int restore_target_open(struct restore_target *t, struct ctl *ctl, enum restore_kind kind, const char *cluster)
{
	struct kv_cluster_info here;
	struct kv_error err;
	*t = (struct restore_target){.kind = kind, .info.size = sizeof t->info};
	if (kv_cluster_info(ctl->client, &here, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	t->same_cluster = strcmp(cluster, here.uuid) == 0;
	/* The user of a partial restore may have nothing but grants. */
	if (kv_archive_info(ctl->client, &t->info, &err) != KV_OK && kind != RESTORE_PARTIAL)
		return ctl_fail(ctl, NULL, &err);
	t->would_refuse = t->info.standby && kind != RESTORE_STANDBY;
	if (t->same_cluster && kind == RESTORE_STANDBY)
		ctl_say(ctl, "a cluster cannot follow its own archive; name the standby's nodes with -e");
	else if (t->same_cluster && kind == RESTORE_FULL)
		ctl_say(ctl,
			"cannot restore everything into the cluster that was backed up, because keys deleted since then "
			"would reappear. Restore into a new cluster, or select keys with --bucket and --prefix");
	else if (t->info.standby && kind != RESTORE_STANDBY && !ctl->args.dry_run)
		ctl_say(ctl,
			"this cluster is a read-only standby; restore into another, or run kvctl archive promote");
	else if (t->info.standby && kind == RESTORE_STANDBY &&
		 strncmp(t->info.source, cluster, strlen(cluster)) != 0)
		ctl_say(ctl, "this is a standby of cluster %.*s, but the archive is of cluster %s",
			(int)strlen(cluster), t->info.source, cluster);
	else
		return 0;
	return status_exit_code(KV_REFUSED);
}

static enum kv_status scan_keys(const struct ctl *ctl, struct kv_scan **ret, struct kv_error *err)
{
	struct kv_scan_options options = KV_SCAN_OPTIONS_INIT;
	options.level = KV_LEVEL_STRONG;
	options.all_buckets = options.keys_only = true;
	options.timeout_ms = ctl_timeout_ms(ctl);
	return kv_scan_open(ctl->client, &options, ret, err);
}

/** KV_NOT_FOUND if there are no keys but those that kvctl verify has left, with which operators try a new cluster. Sets t->empty. */
static enum kv_status find_key(struct restore_target *t, const struct ctl *ctl, struct kv_error *err)
{
	struct kv_scan *scan = NULL;
	struct kv_entry entry;
	uint32_t of_verify;
	if (kv_bucket_find(ctl->client, VERIFY_TXN_BUCKET, ctl_timeout_ms(ctl), &of_verify, NULL) != KV_OK)
		of_verify = RESTORE_VERIFY_FIRST;
	enum kv_status status = scan_keys(ctl, &scan, err);
	t->empty = true;
	while (status == KV_OK && (status = kv_scan_next(scan, &entry, err)) == KV_OK) {
		t->empty = false;
		if (kv_scan_bucket(scan) != of_verify && kv_scan_bucket(scan) < RESTORE_VERIFY_FIRST)
			break;
	}
	kv_scan_close(scan);
	return status;
}

/** The state that RECORD names, whether or not its restore is complete. */
static const char *identity_in(const char *record)
{
	if (restore_record_is_incomplete(slice_str(record)))
		return record + strlen(RESTORE_RECORD_INCOMPLETE);
	if (restore_record_has(slice_str(record), RESTORE_RECORD_ABANDONED))
		return record + strlen(RESTORE_RECORD_ABANDONED);
	return record;
}

static bool records(const struct restore_target *t, const char *identity)
{
	return identity && strcmp(identity_in(t->info.source), identity) == 0;
}

int restore_target_check(struct restore_target *t, struct ctl *ctl, const char *identity)
{
	struct kv_error err;
	KV_ASSERT(t->kind == (identity ? RESTORE_FULL : RESTORE_STANDBY));
	if (!*t->info.source) {
		enum kv_status status = find_key(t, ctl, &err);
		if (status == KV_NOT_FOUND)
			return 0;

		/* The keys may be those of another share, which has begun since the record was read. */
		if (status != KV_OK || (identity && kv_archive_info(ctl->client, &t->info, &err) != KV_OK))
			return ctl_fail(ctl, NULL, &err);
	}
	if (records(t, identity))
		return 0;

	const char *earlier = t->info.source, *holds = *earlier ? earlier : "keys";
	if (!identity) {
		ctl_say(ctl, "this cluster holds %s, which a standby would lose; use a new cluster", holds);
		return status_exit_code(KV_REFUSED);
	}

	t->needs_consent = !ctl->args.yes && !ctl->args.dry_run && !*earlier && confirm_is_possible();
	if (ctl->args.yes || t->needs_consent) {
		ctl_say(ctl,
			"warning: this cluster holds %s, so the result is a mix of two states, and may have parts of transactions",
			holds);
		return 0;
	}
	ctl_say(ctl,
		"this cluster holds %s, which would be mixed with %s. Use a new cluster%s, or pass --yes to mix them, which can leave parts of transactions",
		holds, identity, *earlier ? ", complete the first restore with the same backup or --at" : "");
	t->would_refuse = true;
	return ctl->args.dry_run ? 0 : status_exit_code(KV_REFUSED);
}

static bool is_recorded(struct ctl *ctl, const char *record)
{
	struct kv_archive_info info = {.size = sizeof info};
	return kv_archive_info(ctl->client, &info, NULL) == KV_OK && !info.standby &&
	       strcmp(info.source, record) == 0;
}

int restore_target_record(struct restore_target *t, struct ctl *ctl, const char *identity)
{
	KV_ASSERT(t->kind == RESTORE_FULL && *identity);
	if (ctl->args.dry_run || strcmp(t->info.source, identity) == 0)
		return 0;

	/* Another share may have made the same change first. */
	struct kv_error err;
	if (kv_restore_begin(ctl->client, t->info.source, identity, &err) != KV_OK && !is_recorded(ctl, identity))
		return ctl_fail(ctl, NULL, &err);

	snprintf(t->info.source, sizeof t->info.source, "%s", identity);
	return 0;
}

int restore_target_begin(struct restore_target *t, struct ctl *ctl, const char *identity)
{
	CLEANUP(buf_release) struct buf record = BUF_INIT;
	buf_printf(&record, RESTORE_RECORD_INCOMPLETE "%s", identity);
	return restore_target_record(t, ctl, buf_cstr(&record));
}

int restore_target_abandon(struct ctl *ctl)
{
	struct kv_archive_info info = {.size = sizeof info};
	struct kv_error err;
	if (kv_archive_info(ctl->client, &info, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);

	if (!info.standby && restore_record_is_incomplete(slice_str(info.source))) {
		CLEANUP(buf_release) struct buf record = BUF_INIT;
		buf_printf(&record, RESTORE_RECORD_ABANDONED "%s", identity_in(info.source));
		if (kv_restore_begin(ctl->client, info.source, buf_cstr(&record), &err) != KV_OK)
			return ctl_fail(ctl, NULL, &err);
		ctl_say(ctl, "this cluster keeps %s, and no longer warns of it", info.source);
	} else {
		ctl_say(ctl, "this cluster has no incomplete restore");
	}

	/* A standby's writer needs the temporary admin. Otherwise it goes, also if an earlier run of this command has left it. */
	const char *source_id = strrchr(info.source, ' ');
	return info.standby || !source_id || strchr(source_id, '/') ? 0 : restore_login_abandon(ctl, source_id + 1);
}
