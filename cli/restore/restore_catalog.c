/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/restore/restore_catalog.h"

#include <kv/catalog.h>

#include "base/base64.h"
#include "cli/restore/restore_login.h"
#include "cli/text/interrupt.h"
#include "cli/text/text.h"

const char *restore_noun(const struct ctl *ctl)
{
	return strcmp(ctl->command->name, "backup restore") == 0 ? "backup" : "archive";
}

bool restore_entries_parse(const char *text, json_t *entries)
{
	for (const char *line = text, *end; (end = strchr(line, '\n')); line = end + 1) {
		if (json_array_append_new(entries, json_loadb(line, (size_t)(end - line), 0, NULL)) != 0)
			return false;
	}
	return true;
}

const char *restore_entry_text(const json_t *entry, const char *field)
{
	const char *text = json_string_value(json_object_get(entry, field));
	return text ? text : "";
}

uint64_t restore_entry_number(const json_t *entry, const char *field)
{
	return (uint64_t)json_integer_value(json_object_get(entry, field));
}

bool restore_entry_is(const json_t *entry, const char *type)
{
	return strcmp(restore_entry_text(entry, "type"), type) == 0;
}

static size_t count_entries(const json_t *entries, const char *type)
{
	size_t count = 0;
	for (size_t i = 0; i < json_array_size(entries); i++)
		count += restore_entry_is(json_array_get(entries, i), type);
	return count;
}

bool restore_catalog_has_auth(const json_t *entries) { return count_entries(entries, "auth") > 0; }

static enum kv_status unless_exists(enum kv_status status)
{
	return status == KV_CONDITION_FAILED ? KV_OK : status;
}

static enum kv_status restore_user(struct kv_client *client, const char *name, const json_t *entry,
				   struct kv_error *err)
{
	uint32_t rate = (uint32_t)restore_entry_number(entry, "rate");
	enum kv_status status =
		unless_exists(kv_user_import(client, name, restore_entry_text(entry, "hash"), 0, err));
	return status == KV_OK && rate != 0 ? kv_user_set_rate(client, name, rate, 0, err) : status;
}

static enum kv_status restore_entry(struct kv_client *client, const json_t *entry, struct kv_error *err)
{
	CLEANUP(buf_release) struct buf prefix = BUF_INIT;
	const char *name = restore_entry_text(entry, "name");
	bool is_user = restore_entry_is(entry, "user"), is_user_grant = restore_entry_is(entry, "user_grant");
	if (restore_entry_is(entry, "setting") || restore_entry_is(entry, "bucket") ||
	    restore_entry_is(entry, "auth"))
		return KV_OK; /* other steps restore these */
	if ((is_user || is_user_grant) && strcmp(name, RESTORE_USER) == 0)
		return KV_OK; /* the source was made during a restore */
	if (is_user)
		return restore_user(client, name, entry, err);
	if (is_user_grant)
		return kv_user_grant(client, name, restore_entry_text(entry, "role"), 0, err);
	if (restore_entry_is(entry, "role"))
		return unless_exists(kv_role_add(client, name, 0, err));
	if (restore_entry_is(entry, "role_grant") &&
	    base64_decode(&prefix, slice_str(restore_entry_text(entry, "prefix_b64"))))
		return kv_role_grant(client, name, (unsigned)restore_entry_number(entry, "access"),
				     restore_entry_text(entry, "bucket"), ctl_slice(buf_slice(&prefix)), 0, err);
	*err = (struct kv_error){.status = KV_UNSUPPORTED};
	snprintf(err->message, sizeof err->message,
		 "kvctl does not know this entry; use the kvctl of the same release as kvd");
	return KV_UNSUPPORTED;
}

static int fail_entry(const struct ctl *ctl, const json_t *entry, const struct kv_error *err)
{
	CLEANUP(buf_release) struct buf what = BUF_INIT;
	buf_printf(&what, "%s %s", restore_entry_text(entry, "type"), restore_entry_text(entry, "name"));
	return ctl_fail(ctl, buf_cstr(&what), err);
}

static void preview_names(const struct ctl *ctl, const json_t *entries, const char *type, const char *role,
			  const char *words)
{
	CLEANUP(buf_release) struct buf names = BUF_INIT;
	for (size_t i = 0; i < json_array_size(entries); i++) {
		const json_t *entry = json_array_get(entries, i);
		if (!restore_entry_is(entry, type) || strcmp(restore_entry_text(entry, "role"), role) != 0)
			continue;
		buf_append_str(&names, names.size > 0 ? ", " : "");
		text_escape_all(&names, slice_str(restore_entry_text(entry, "name")));
	}
	if (names.size > 0)
		ctl_say(ctl, "would %s: %s", words, buf_cstr(&names));
}

void restore_catalog_preview(const struct ctl *ctl, const json_t *entries)
{
	preview_names(ctl, entries, "bucket", "", "restore these buckets and their policies");
	preview_names(ctl, entries, "role", "", "restore these roles and their grants");
	preview_names(ctl, entries, "user", "", "restore these users");
	preview_names(ctl, entries, "user_grant", "admin", "make these users admins");
}

int restore_catalog_access(struct ctl *ctl, const json_t *entries)
{
	for (size_t i = 0; i < json_array_size(entries) && !ctl->args.dry_run; i++) {
		struct kv_error err;
		if (interrupt_pending())
			return INTERRUPT_EXIT_CODE;
		if (restore_entry(ctl->client, json_array_get(entries, i), &err) != KV_OK)
			return fail_entry(ctl, json_array_get(entries, i), &err);
	}
	size_t roles = count_entries(entries, "role"), users = count_entries(entries, "user");
	if (roles + users > 0)
		ctl_say(ctl, "%s %zu role%s and %zu user%s", ctl->args.dry_run ? "would restore" : "restored",
			roles, text_plural(roles), users, text_plural(users));
	return 0;
}

int restore_catalog_grants(struct ctl *ctl, const json_t *entries, const char *bucket)
{
	for (size_t i = 0; i < json_array_size(entries); i++) {
		const json_t *entry = json_array_get(entries, i);
		const char *role = restore_entry_text(entry, "name");
		struct kv_error err;
		if (!restore_entry_is(entry, "role_grant") ||
		    strcmp(restore_entry_text(entry, "bucket"), bucket) != 0)
			continue;
		enum kv_status status = ctl->args.dry_run ? KV_OK : restore_entry(ctl->client, entry, &err);
		if (status == KV_NOT_FOUND)
			ctl_say(ctl, "role %s had a grant on bucket %s, but no longer exists", role, bucket);
		else if (status == KV_OK)
			ctl_say(ctl, "%s a grant on bucket %s to role %s",
				ctl->args.dry_run ? "would restore" : "restored", bucket, role);
		else
			return fail_entry(ctl, entry, &err);
	}
	return 0;
}
