/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/restore_target.h"

#include <kv/catalog.h>

#include "base/feature.h"
#include "cli/admin/restore_buckets.h"

int restore_target_open(struct restore_target *t, struct ctl *ctl, enum restore_kind kind, const char *cluster)
{
	struct kv_cluster_info here;
	struct kv_error err;
	*t = (struct restore_target){.kind = kind, .info.size = sizeof t->info};
	if (kv_cluster_info(ctl->client, &here, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	t->same_cluster = strcmp(cluster, here.uuid) == 0;
	t->records = here.feature_level >= FEATURE_RESTORE;
	/* The user of a partial restore may have nothing but grants. */
	if (here.feature_level >= FEATURE_ARCHIVE && kv_archive_info(ctl->client, &t->info, &err) != KV_OK &&
	    kind != RESTORE_PARTIAL)
		return ctl_fail(ctl, NULL, &err);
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

enum kv_status restore_target_find_key(struct restore_target *t, const struct ctl *ctl, struct kv_error *err)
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

int restore_target_check(struct restore_target *t, struct ctl *ctl, const char *identity, bool tolerates_keys)
{
	const char *earlier = t->info.source, *holds = *earlier ? earlier : "keys";
	struct kv_error err;
	KV_ASSERT(t->kind == (identity ? RESTORE_FULL : RESTORE_STANDBY));
	if (identity && strcmp(earlier, identity) == 0)
		return 0;
	enum kv_status status = *earlier ? KV_OK : restore_target_find_key(t, ctl, &err);
	if (status != KV_OK)
		return status == KV_NOT_FOUND ? 0 : ctl_fail(ctl, NULL, &err);
	if (!identity) {
		ctl_say(ctl, "this cluster holds %s, which a standby would lose; use a new cluster", holds);
		return status_exit_code(KV_REFUSED);
	}
	if (ctl->args.yes || (tolerates_keys && !*earlier)) {
		ctl_say(ctl,
			"warning: this cluster holds %s, so the result is a mix of two states, and may have parts of transactions",
			holds);
		return 0;
	}
	ctl_say(ctl,
		"this cluster holds %s, which would be mixed with %s. Use a new cluster%s, or pass --yes to %s",
		holds, identity, *earlier ? ", complete the first restore with the same backup or --at" : "",
		t->records ? "accept parts of transactions" : "complete a restore of the same state");
	return ctl->args.dry_run ? 0 : status_exit_code(KV_REFUSED);
}

int restore_target_record(const struct restore_target *t, struct ctl *ctl, const char *identity)
{
	struct kv_error err;
	KV_ASSERT(t->kind == RESTORE_FULL && *identity);
	if (!t->records || ctl->args.dry_run ||
	    kv_restore_begin(ctl->client, t->info.source, identity, &err) == KV_OK)
		return 0;
	return ctl_fail(ctl, NULL, &err);
}
