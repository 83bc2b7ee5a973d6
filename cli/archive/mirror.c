/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/mirror.h"

#include <kv/archive.h>

#include "base/base64.h"
#include "cli/cluster/cluster_time.h"
#include "cli/restore/restore_catalog.h"
#include "cli/restore/restore_login.h"
#include "cli/text/json.h"

/* ---- Comparing catalogs ---- */

/** A user is the same one whatever its password and rate limit. The caller frees the text. */
static char *identity_of(const json_t *entry)
{
	CLEANUP(json_release) json_t *copy = json_deep_copy(entry);
	json_object_del(copy, "hash");
	json_object_del(copy, "rate");
	char *text = json_dumps(copy, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY);
	KV_ASSERT(text);
	return text;
}

static json_t *index_of(const json_t *entries)
{
	json_t *index = json_object();
	for (size_t i = 0; i < json_array_size(entries); i++) {
		CLEANUP(free_ptr) char *identity = identity_of(json_array_get(entries, i));
		json_object_set(index, identity, json_array_get(entries, i));
	}
	return index;
}

static const json_t *find(const json_t *index, const json_t *entry)
{
	CLEANUP(free_ptr) char *identity = identity_of(entry);
	return json_object_get(index, identity);
}

static bool is_of_user(const json_t *entry, const char *user)
{
	return (restore_entry_is(entry, "user") || restore_entry_is(entry, "user_grant")) &&
	       strcmp(restore_entry_text(entry, "name"), user) == 0;
}

/* ---- Roles and users ---- */

static enum kv_status remove_entry(struct kv_client *client, const json_t *entry, struct kv_error *err)
{
	CLEANUP(buf_release) struct buf prefix = BUF_INIT;
	const char *name = restore_entry_text(entry, "name");
	if (restore_entry_is(entry, "user"))
		return kv_user_remove(client, name, 0, err);
	if (restore_entry_is(entry, "user_grant"))
		return kv_user_revoke(client, name, restore_entry_text(entry, "role"), 0, err);
	if (restore_entry_is(entry, "role"))
		return kv_role_remove(client, name, 0, err);
	if (!base64_decode(&prefix, slice_str(restore_entry_text(entry, "prefix_b64"))))
		return KV_NOT_FOUND;
	return kv_role_revoke(client, name, (unsigned)restore_entry_number(entry, "access"),
			      restore_entry_text(entry, "bucket"), ctl_slice(buf_slice(&prefix)), 0, err);
}

/** Removes the entries of TYPE that BEFORE has and the index AFTER lacks. */
static int remove_gone(struct ctl *ctl, const json_t *before, const json_t *after, const char *type)
{
	for (size_t i = 0; i < json_array_size(before); i++) {
		const json_t *entry = json_array_get(before, i);
		struct kv_error err;
		if (!restore_entry_is(entry, type) || is_of_user(entry, RESTORE_USER) || find(after, entry))
			continue;
		enum kv_status status = remove_entry(ctl->client, entry, &err);
		if (status != KV_OK && status != KV_NOT_FOUND)
			return ctl_fail(ctl, restore_entry_text(entry, "name"), &err);
	}
	return 0;
}

static int update_rate(struct ctl *ctl, const json_t *before, const json_t *after)
{
	const char *name = restore_entry_text(after, "name");
	uint64_t rate = restore_entry_number(after, "rate");
	struct kv_error err;
	if (rate == restore_entry_number(before, "rate"))
		return 0;
	enum kv_status status = kv_user_set_rate(ctl->client, name, (uint32_t)rate, 0, &err);
	return status == KV_OK || status == KV_NOT_FOUND ? 0 : ctl_fail(ctl, name, &err);
}

/** Appends the entries of the standby's own catalog. */
static int read_present(struct ctl *ctl, json_t *entries)
{
	CLEANUP(free_ptr) char *text = NULL;
	struct kv_error err;
	if (kv_archive_catalog(ctl->client, &text, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	if (restore_entries_parse(text, entries))
		return 0;
	ctl_say(ctl, "this cluster's catalog is malformed; use the kvctl of the same release as kvd");
	return 1;
}

/** The passwords that --keep-old has kept, by the names of their users. */
static json_t *old_passwords_in(const json_t *entries)
{
	json_t *index = json_object();
	for (size_t i = 0; i < json_array_size(entries); i++) {
		const json_t *all = json_object_get(json_array_get(entries, i), "old_passwords");
		for (size_t k = 0; k < json_array_size(all); k++)
			json_object_set(index, restore_entry_text(json_array_get(all, k), "name"),
					json_array_get(all, k));
	}
	return index;
}

/** The hashes of one user's passwords. */
struct passwords {
	const char *before, *after, *old; /* in the source: at the last catalog, now, and still accepted now */
	uint64_t keep_ms;                 /* of `old`; 0: there is none */
	const char *here;
	bool old_here; /* the standby keeps one already */
};

static enum kv_status set_password(struct kv_client *client, const char *name, const struct passwords *p,
				   struct kv_error *err)
{
	bool same = strcmp(p->here, p->after) == 0;
	if (same ? p->keep_ms == 0 || p->old_here : strcmp(p->before, p->after) == 0)
		return KV_OK;
	if (p->keep_ms == 0)
		return kv_user_import_password(client, name, p->after, 0, err);
	/* A rotation keeps the present password, so one that the standby has missed must become that first. */
	enum kv_status status = KV_OK;
	if (same || (strcmp(p->here, p->old) != 0 && strcmp(p->before, p->old) != 0))
		status = kv_user_import_rotation(client, name, p->old, p->keep_ms, 0, err);
	return status == KV_OK ? kv_user_import_rotation(client, name, p->after, p->keep_ms, 0, err) : status;
}

/** Setting a password again would end its logins, among them perhaps the follower's. So this looks at what the standby has. */
static int update_passwords(struct ctl *ctl, const json_t *before, const json_t *after)
{
	CLEANUP(json_release) json_t *present = json_array();
	struct cluster_time now = {0};
	int code = read_present(ctl, present);
	CLEANUP(json_release)
	json_t *here = index_of(present), *old_here = old_passwords_in(present), *olds = old_passwords_in(after);
	for (size_t i = 0; i < json_array_size(after) && code == 0; i++) {
		const json_t *user = json_array_get(after, i);
		if (!restore_entry_is(user, "user") || is_of_user(user, RESTORE_USER) || !find(here, user))
			continue;
		const char *name = restore_entry_text(user, "name");
		const json_t *known = find(before, user), *old = json_object_get(olds, name);
		uint64_t until_ms = restore_entry_number(old, "until_ms"),
			 now_ms = old ? cluster_time_wall_ms(&now, ctl) : 0;
		const struct passwords p = {.before = restore_entry_text(known ? known : user, "hash"),
					    .after = restore_entry_text(user, "hash"),
					    .old = restore_entry_text(old, "hash"),
					    .keep_ms = until_ms - MIN(until_ms, now_ms),
					    .here = restore_entry_text(find(here, user), "hash"),
					    .old_here = json_object_get(old_here, name) != NULL};
		struct kv_error err;
		if (set_password(ctl->client, name, &p, &err) != KV_OK)
			code = ctl_fail(ctl, name, &err);
	}
	return code;
}

/** With ALL it also restores what the index BEFORE has. */
static int add_new(struct ctl *ctl, const json_t *before, const json_t *after, bool all)
{
	CLEANUP(json_release) json_t *added = json_array();
	int code = 0;
	for (size_t i = 0; i < json_array_size(after) && code == 0; i++) {
		json_t *entry = json_array_get(after, i);
		const json_t *known = find(before, entry);
		if (all || !known)
			json_array_append(added, entry);
		if (known && restore_entry_is(entry, "user") && !is_of_user(entry, RESTORE_USER))
			code = update_rate(ctl, known, entry);
	}
	return code == 0 ? restore_catalog_access(ctl, added) : code;
}

/** Grants go first, since one that has changed overlaps its successor. Users go last, so that an admin is always left. */
static int mirror_access(struct ctl *ctl, const json_t *before, const json_t *after, bool all)
{
	static const char *const last[] = {"user_grant", "user", "role"};
	CLEANUP(json_release) json_t *before_index = index_of(before), *after_index = index_of(after);
	int code = remove_gone(ctl, before, after_index, "role_grant");
	if (code == 0)
		code = add_new(ctl, before_index, after, all);
	if (code == 0)
		code = update_passwords(ctl, before_index, after);
	for (size_t i = 0; i < ARRAY_SIZE(last) && code == 0; i++)
		code = remove_gone(ctl, before, after_index, last[i]);
	return code;
}

void mirror_suspect(struct mirror *m, const json_t *entries)
{
	CLEANUP(json_release) json_t *known = index_of(m->entries);
	if (!m->entries)
		m->entries = json_array();
	for (size_t i = 0; i < json_array_size(entries); i++) {
		const json_t *entry = json_array_get(entries, i);
		if (restore_entry_is(entry, "setting") || json_equal(find(known, entry), entry))
			continue;
		json_t *copy = json_deep_copy(entry);
		if (restore_entry_is(entry, "user")) { /* values that no user has, so that both are set */
			json_set_text(copy, "hash", "unknown");
			json_object_set_new(copy, "rate", json_integer(-1));
		}
		if (!json_equal(find(known, entry), copy))
			json_array_append(m->entries, copy);
		json_decref(copy);
	}
}

/* ---- Buckets ---- */

static bool has_number(const json_t *numbers, const json_t *number)
{
	for (size_t i = 0; i < json_array_size(numbers); i++) {
		if (json_equal(json_array_get(numbers, i), number))
			return true;
	}
	return false;
}

/** Only a named bucket can be dropped. The source may have named one and dropped it between two catalogs. */
static int name_dropped(const struct mirror *m, struct ctl *ctl, const json_t *dropped)
{
	for (size_t i = 0; m->dropped && i < json_array_size(dropped); i++) {
		CLEANUP(buf_release) struct buf name = BUF_INIT;
		struct kv_error err;
		if (has_number(m->dropped, json_array_get(dropped, i)))
			continue;
		uint32_t number = (uint32_t)json_integer_value(json_array_get(dropped, i));
		buf_printf(&name, "number-%u", number);
		enum kv_status status = kv_bucket_adopt(ctl->client, buf_cstr(&name), number, NULL, 0, &err);
		if (status != KV_OK && status != KV_CONDITION_FAILED) /* it has a name, or is dropped */
			return ctl_fail(ctl, buf_cstr(&name), &err);
	}
	return 0;
}

/* ---- The whole catalog ---- */

int mirror_assume_present(struct mirror *m, struct ctl *ctl)
{
	CLEANUP(json_release) json_t *all = json_array();
	struct kv_login *login = NULL;
	struct kv_error err;
	KV_ASSERT(!m->entries);
	if (kv_whoami(ctl->client, ctl_timeout_ms(ctl), &login, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	int code = read_present(ctl, all);
	m->entries = json_array();
	for (size_t i = 0; i < json_array_size(all); i++) {
		if (!login->user || !is_of_user(json_array_get(all, i), login->user))
			json_array_append(m->entries, json_array_get(all, i));
	}
	kv_login_free(login);
	return code;
}

int mirror_apply(struct mirror *m, struct ctl *ctl, json_t *entries, json_t *dropped)
{
	struct restore_buckets buckets = {.mirrors = true};
	int code = name_dropped(m, ctl, dropped);
	if (code == 0)
		code = restore_buckets_drop(ctl, dropped);
	if (code == 0)
		code = restore_buckets_plan_all(&buckets, ctl, entries);
	if (code == 0 && m->entries)
		code = restore_settings_update(ctl, m->entries, entries);
	if (code == 0)
		code = restore_settings_apply(&m->settings, ctl, entries);
	if (code == 0)
		code = restore_buckets_create(&buckets, ctl);
	/* A drop removes the grants on its bucket, which a new bucket of that name may have again. */
	if (code == 0)
		code = mirror_access(ctl, m->entries, entries, /* all= */ !m->applied || buckets.created > 0);
	m->applied = code == 0;
	if (code != 0) {
		mirror_suspect(m, entries);
		restore_buckets_release(&buckets);
		return code;
	}
	restore_buckets_release(&m->buckets);
	m->buckets = buckets;
	json_incref(entries);
	json_decref(m->entries);
	m->entries = entries;
	json_incref(dropped);
	json_decref(m->dropped);
	m->dropped = dropped;
	return 0;
}

void mirror_release(struct mirror *m)
{
	restore_buckets_release(&m->buckets);
	json_decref(m->entries);
	json_decref(m->dropped);
}
