/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/archive_ctl.h"

#include "cli/text/interrupt.h"
#include "cli/text/text.h"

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

void archive_ctl_warn_if_lacking(const struct ctl *ctl, const struct archive_mark *mark, const char *advice)
{
	CLEANUP(buf_release) struct buf names = BUF_INIT;
	text_escape_all(&names, slice_str(mark->lacks.names));
	if (names.size > 0)
		ctl_say(ctl,
			"warning: the mark was taken without %s, so it lacks the eventual writes that no other node had; %s",
			buf_cstr(&names), advice);
}

enum kv_status archive_ctl_check_strict(const struct ctl *ctl, const struct archive_mark *mark, struct error *err)
{
	if (!ctl->args.strict || (mark->lacks.known && !*mark->lacks.names))
		return KV_OK;
	return error_set(err, KV_CHECK_FAILED, "--strict: the mark %s; store another while every node is up",
			 mark->lacks.known ? "was taken without some nodes" : "does not say which nodes it lacks");
}
