/* SPDX-License-Identifier: Apache-2.0 */
#include "server/backup/backup_catalog.h"

#include "base/base64.h"
#include "base/jsonw.h"
#include "replication/model/catalog_entry.h"
#include "server/disk/catalog_store.h"

enum kv_status backup_catalog_load(const struct backup_source *sources, size_t count, const struct catalog **ret,
				   struct error *err)
{
	const struct catalog *newest = NULL;
	enum kv_status status = KV_NOT_FOUND;
	for (size_t i = 0; i < count; i++) {
		const struct catalog *c = NULL;
		status = catalog_store_load(sources[i].store, &c, err);
		bool newer = c && (!newest || c->version > newest->version);
		catalog_unref(newer ? newest : c);
		newest = newer ? c : newest;
	}
	*ret = newest;
	return newest ? KV_OK : status;
}

struct backup_catalog_listing {
	const struct catalog *catalog;
	struct buf *out;
};

static void write_bucket(struct jsonw *w, const struct catalog *c, const struct catalog_change *change)
{
	const struct bucket_policy *p = &change->policy;
	jsonw_u64(w, "number", change->number);
	jsonw_u64(w, "level", p->level);
	jsonw_u64(w, "staleness_ms", p->staleness_ms);
	jsonw_u64(w, "acks", p->acks);
	jsonw_u64(w, "ttl_ms", p->ttl_ms);
	jsonw_u64(w, "quota_bytes", MIN(p->quota_bytes, (uint64_t)INT64_MAX)); /* JSON readers stop there */
	jsonw_u64(w, "retention_ms", p->retention_ms);
	jsonw_u64(w, "retention_bytes", p->retention_bytes);
	jsonw_u64(w, "rate", p->rate);
	jsonw_bool(w, "strong_writes", p->strong_writes);
	if (p->replies != REPLIES_DEFAULT)
		jsonw_u64(w, "replies", p->replies);
	if (p->no_index)
		jsonw_bool(w, "no_index", true);
	if (p->available)
		jsonw_bool(w, "available", true);
	for (uint32_t database = 1; database <= DATABASES_MAX; database++) {
		if (database != change->number && catalog_database_bucket(c, database) == change->number)
			jsonw_u64(w, "database", database);
	}
}

/** They are an entry of their own, apart from the users'. */
static void write_old_passwords(struct jsonw *w, const struct catalog *c)
{
	size_t count = 0;
	for (const struct catalog_user *user = c->users; user != c->users + c->user_count; user++) {
		if (user->old.hash.size == 0)
			continue;
		if (count++ == 0)
			jsonw_array(w, "old_passwords");
		jsonw_object(w, NULL);
		jsonw_text(w, "name", user->name);
		jsonw_text(w, "hash", user->old.hash);
		jsonw_u64(w, "until_ms", user->old.until_ms);
		jsonw_object_end(w);
	}
	if (count > 0)
		jsonw_array_end(w);
}

static void write_grant(struct jsonw *w, const struct catalog_change *change)
{
	CLEANUP(buf_release) struct buf number = BUF_INIT, prefix = BUF_INIT;
	buf_printf(&number, "%u", change->number);
	base64_encode(&prefix, change->prefix);
	struct slice bucket = change->bucket.size > 0 ? change->bucket : buf_slice(&number);
	jsonw_text(w, "bucket", change->all_buckets ? slice_str("*") : bucket);
	jsonw_u64(w, "access", change->access);
	jsonw_str(w, "prefix_b64", buf_cstr(&prefix));
}

static void write_change(void *arg, const struct catalog_change *change)
{
	static const char *const types[CATALOG_KINDS] = {
		[CATALOG_BUCKET_CREATE] = "bucket",  [CATALOG_ROLE_ADD] = "role",
		[CATALOG_ROLE_GRANT] = "role_grant", [CATALOG_USER_ADD] = "user",
		[CATALOG_USER_GRANT] = "user_grant", [CATALOG_AUTH_ENABLE] = "auth"};
	const struct backup_catalog_listing *l = arg;
	struct jsonw w = JSONW_INIT(l->out);
	KV_ASSERT(types[change->kind]);
	jsonw_object(&w, NULL);
	jsonw_str(&w, "type", types[change->kind]);
	if (change->name.size > 0)
		jsonw_text(&w, "name", change->name);
	if (change->kind == CATALOG_BUCKET_CREATE)
		write_bucket(&w, l->catalog, change);
	if (change->kind == CATALOG_AUTH_ENABLE)
		write_old_passwords(&w, l->catalog);
	if (change->kind == CATALOG_ROLE_GRANT)
		write_grant(&w, change);
	if (change->kind == CATALOG_USER_GRANT)
		jsonw_text(&w, "role", change->role);
	if (change->hash.size > 0)
		jsonw_text(&w, "hash", change->hash);
	if (change->rate != 0)
		jsonw_u64(&w, "rate", change->rate);
	jsonw_object_end(&w);
	buf_append_str(l->out, "\n");
}

void backup_catalog_write(const struct catalog *c, struct buf *out)
{
	static const enum catalog_section order[] = {CATALOG_BUCKETS, CATALOG_ROLES, CATALOG_USERS};
	struct backup_catalog_listing listing = {.catalog = c, .out = out};
	for (size_t s = 0; s < ARRAY_SIZE(order); s++) {
		for (uint32_t i = 0; i < catalog_entry_count(c, order[s]); i++)
			catalog_entry_changes(c, order[s], i, write_change, &listing);
	}
	if (c->auth_enabled)
		write_change(&listing, &(struct catalog_change){.kind = CATALOG_AUTH_ENABLE});
}

static void write_setting(const char *name, uint64_t value, struct buf *out)
{
	struct jsonw w = JSONW_INIT(out);
	if (value == 0)
		return;
	jsonw_object(&w, NULL);
	jsonw_str(&w, "type", "setting");
	jsonw_str(&w, "name", name);
	jsonw_u64(&w, "value", value);
	jsonw_object_end(&w);
	buf_append_str(out, "\n");
}

void backup_catalog_write_settings(const struct map_settings *settings, struct buf *out)
{
	write_setting("deletes.keep", settings->deletes_keep_ms, out);
	write_setting("limits.value_size", settings->value_size_max, out);
}
