/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/archive_ctl.h"

#include "cli/text/interrupt.h"

int archive_ctl_fail(const struct ctl *ctl, const struct error *why)
{
	if (interrupt_pending())
		return INTERRUPT_EXIT_CODE;
	ctl_say(ctl, "%s", why->message);
	return status_exit_code(archive_is_damage(why->status) ? KV_CHECK_FAILED : why->status);
}

int archive_ctl_init(struct archive *a, const struct ctl *ctl, const char *url)
{
	struct error why;
	enum kv_status status = archive_init(a, url, ctl->args.encryption_key_files, ctl_timeout_ms(ctl), &why);
	if (status == KV_INVALID)
		return ctl_usage(ctl, "%s", why.message);
	return status == KV_OK ? 0 : archive_ctl_fail(ctl, &why);
}

int archive_ctl_open(struct archive *a, const struct ctl *ctl, const char *url, struct mark_list *marks)
{
	struct error why;
	int code = archive_ctl_init(a, ctl, url);
	if (code != 0)
		return code;
	enum kv_status status = archive_identify(a, &why);
	if (status == KV_OK && marks)
		status = archive_list_marks(a, NULL, marks, &why);
	if (status == KV_OK && marks && marks->count == 0)
		status = error_set(&why, KV_NOT_FOUND,
				   "the archive has no mark yet; the first follows its first base");
	if (status != KV_NOT_FOUND)
		return status == KV_OK ? 0 : archive_ctl_fail(ctl, &why);
	ctl_say(ctl, "%s", why.message);
	return status_exit_code(status);
}

enum kv_status archive_ctl_scan(const struct ctl *ctl, struct kv_scan **ret, struct kv_error *err)
{
	struct kv_scan_options options = KV_SCAN_OPTIONS_INIT;
	options.level = KV_LEVEL_STRONG;
	options.all_buckets = options.keys_only = true;
	options.timeout_ms = ctl_timeout_ms(ctl);
	return kv_scan_open(ctl->client, &options, ret, err);
}

int archive_ctl_check_empty(const struct ctl *ctl, const char *consequence)
{
	struct kv_scan *scan = NULL;
	struct kv_entry entry;
	struct kv_error err;
	enum kv_status status = archive_ctl_scan(ctl, &scan, &err);
	if (status == KV_OK)
		status = kv_scan_next(scan, &entry, &err);
	kv_scan_close(scan);
	if (status != KV_OK)
		return status == KV_NOT_FOUND ? 0 : ctl_fail(ctl, NULL, &err);
	ctl_say(ctl, "this cluster holds keys, %s", consequence);
	return status_exit_code(KV_REFUSED);
}
