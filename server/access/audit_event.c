/* SPDX-License-Identifier: Apache-2.0 */
#include "server/access/audit_event.h"

#include <ctype.h>

#include "proto/opcode.h"
#include "schema/restore_record.h"

static const char *const catalog_actions[] = {
	[CATALOG_BUCKET_CREATE] = "bucket.create", [CATALOG_BUCKET_SET] = "bucket.set",
	[CATALOG_BUCKET_DROP] = "bucket.drop",     [CATALOG_USER_ADD] = "user.add",
	[CATALOG_USER_REMOVE] = "user.remove",     [CATALOG_USER_PASSWORD] = "user.password",
	[CATALOG_USER_RATE] = "user.rate",         [CATALOG_USER_GRANT] = "user.grant",
	[CATALOG_USER_REVOKE] = "user.revoke",     [CATALOG_ROLE_ADD] = "role.add",
	[CATALOG_ROLE_REMOVE] = "role.remove",     [CATALOG_ROLE_GRANT] = "role.grant",
	[CATALOG_ROLE_REVOKE] = "role.revoke",     [CATALOG_AUTH_ENABLE] = "auth.enable",
	[CATALOG_AUTH_DISABLE] = "auth.disable",   [CATALOG_ADMIN_RESET] = "admin.reset",
	[CATALOG_USER_ROTATE] = "user.password",   [CATALOG_USER_REHASH] = "user.rehash",
	[CATALOG_ARCHIVE_LOCK] = "archive.lock",   [CATALOG_ARCHIVE_END] = "archive.end",
	[CATALOG_STANDBY_BEGIN] = "standby.begin", [CATALOG_STANDBY_END] = "standby.end",
	[CATALOG_RESTORE] = "restore.begin",
};
_Static_assert(ARRAY_SIZE(catalog_actions) == CATALOG_KINDS, "every change of the catalog has a name");

static const char *const cluster_actions[] = {
	[NODE_ADD] = "node.add",
	[NODE_LEAVE] = "node.leave",
	[NODE_GONE] = "node.gone",
	[NODE_KEEP] = "node.keep",
	[CHANGE_ADDRESS] = "node.address",
	[CHANGE_WEIGHT] = "node.weight",
	[CHANGE_COMMIT] = "cluster.commit",
	[CHANGE_DISCARD] = "cluster.discard",
	[CHANGE_PAUSE] = "cluster.pause",
	[CHANGE_RESUME] = "cluster.resume",
	[CHANGE_TOKEN] = "cluster.token",
	[CHANGE_FINALIZE] = "cluster.finalize",
	[CHANGE_SETTINGS] = "cluster.settings",
	[CHANGE_REPLICAS] = "cluster.replicas",
	[NODE_WEIGHT] = "node.weight",
	[NODE_ZONE] = "node.zone",
	[REGION_NAME] = "region.name",
	[REGION_REPLICAS] = "region.replicas",
	[REGION_LEAVE] = "region.remove",
	[REGION_GONE] = "region.gone",
};

static const char *const backup_actions[] = {
	[BACKUP_LIST] = "backup.list",         [BACKUP_CREATE] = "backup.create",
	[BACKUP_VERIFY] = "backup.verify",     [BACKUP_REMOVE] = "backup.remove",
	[BACKUP_FLUSH] = "backup.flush",       [BACKUP_HOLD] = "backup.hold",
	[BACKUP_CHECKPOINT] = "backup.create", [BACKUP_RELEASE] = "backup.release",
	[BACKUP_ABANDON] = "backup.abandon"};

static const char *const access_names[] = {
	[ACCESS_READ] = "read", [ACCESS_WRITE] = "write", [ACCESS_ALL] = "readwrite"};

static const char *const level_names[] = {[LEVEL_DEFAULT] = "none",
					  [LEVEL_EVENTUAL] = "eventual",
					  [LEVEL_SESSION] = "session",
					  [LEVEL_BOUNDED] = "bounded",
					  [LEVEL_STRONG] = "strong"};

static const char *const acks_names[] = {[ACKS_DEFAULT] = "none", [ACKS_ONE] = "one", [ACKS_MAJORITY] = "majority",
					 [ACKS_ALL] = "all",      [ACKS_ANY] = "any", [ACKS_LOCAL] = "local",
					 [ACKS_EACH] = "each"};

/** NUMBER comes from a client. */
#define NAME_IN(names, number) ((size_t)(number) < ARRAY_SIZE(names) ? (names)[number] : NULL)

static void put_text(struct jsonw *w, const char *name, struct slice text)
{
	if (text.size > 0)
		jsonw_bytes(w, name, slice_of(text.data, MIN(text.size, (size_t)AUDIT_TEXT_MAX)));
}

static void put_name(struct jsonw *w, const char *field, const char *name)
{
	jsonw_str(w, field, name ? name : "unknown");
}

static void put_number(struct jsonw *w, const char *name, uint64_t number)
{
	if (number != 0)
		jsonw_u64(w, name, number);
}

static void put_bucket(struct jsonw *w, const struct catalog *catalog, uint32_t number)
{
	const struct catalog_bucket *named = catalog ? catalog_bucket_numbered(catalog, number) : NULL;
	if (named)
		put_text(w, "bucket", named->name);
	jsonw_u64(w, "bucket_number", number);
}

static void put_policy(struct jsonw *w, const struct bucket_policy *p, uint32_t fields)
{
	if (fields & POLICY_LEVEL) {
		put_name(w, "level", NAME_IN(level_names, p->level));
		put_number(w, "staleness_ms", p->staleness_ms);
	}
	if (p->available)
		jsonw_bool(w, "available", true);
	if (fields & POLICY_ACKS)
		put_name(w, "acks", NAME_IN(acks_names, p->acks));
	if (fields & POLICY_REPLIES)
		put_name(w, "replies", replies_text(p->replies));
	if (fields & POLICY_TTL)
		jsonw_u64(w, "ttl_ms", p->ttl_ms);
	if (fields & POLICY_QUOTA)
		jsonw_u64(w, "quota_bytes", p->quota_bytes);
	if (fields & POLICY_RETENTION)
		jsonw_u64(w, "retention_ms", p->retention_ms);
	if (fields & POLICY_RETENTION_SIZE)
		jsonw_u64(w, "retention_bytes", p->retention_bytes);
	if (fields & POLICY_RATE)
		jsonw_u64(w, "rate", p->rate);
}

static void put_catalog_change(struct jsonw *w, const struct catalog_change *c)
{
	bool abandons = c->kind == CATALOG_RESTORE && restore_record_has(c->prefix, RESTORE_RECORD_ABANDONED);
	put_name(w, "action", abandons ? "restore.abandon" : NAME_IN(catalog_actions, c->kind));
	put_text(w, "name", catalog_kind_is_archival(c->kind) ? c->prefix : c->name);
	put_text(w, "role", c->role);
	if (c->kind == CATALOG_BUCKET_CREATE) {
		jsonw_u64(w, "bucket_number", c->number);
		put_policy(w, &c->policy,
			   catalog_change_has_replies(c) ? POLICY_ALL : POLICY_ALL & ~POLICY_REPLIES);
		jsonw_bool(w, "strong_writes", c->policy.strong_writes);
		if (c->policy.no_index)
			jsonw_bool(w, "no_index", true);
	} else if (c->kind == CATALOG_BUCKET_SET) {
		put_policy(w, &c->policy, c->fields);
	} else if (c->kind == CATALOG_ROLE_GRANT || c->kind == CATALOG_ROLE_REVOKE) {
		put_name(w, "access", NAME_IN(access_names, c->access));
		put_text(w, "bucket", c->all_buckets ? slice_str("*") : c->bucket);
		if (!c->all_buckets && c->bucket.size == 0)
			jsonw_u64(w, "bucket_number", c->number);
		put_text(w, "prefix", c->prefix);
	} else if (catalog_kind_is_archival(c->kind)) {
		jsonw_u64(w, "token", c->number);
	} else if (c->kind == CATALOG_USER_ROTATE) {
		jsonw_u64(w, "keep_old_ms", c->policy.ttl_ms);
	} else if (c->kind == CATALOG_USER_RATE || c->rate != 0) {
		jsonw_u64(w, "rate", c->rate);
	}
}

static void put_cluster_change(struct jsonw *w, const struct msg_change *c)
{
	put_name(w, "action", NAME_IN(cluster_actions, c->kind));
	if (!NAME_IN(cluster_actions, c->kind))
		jsonw_u64(w, "kind", c->kind);
	if (c->node != NODE_NONE)
		jsonw_u64(w, "node_index", c->node);
	if (c->at_once)
		jsonw_bool(w, "committed", true);
	put_text(w, "address", c->address);
	put_number(w, "weight", c->weight);
	put_number(w, "replicas", c->replicas);
	put_text(w, "region", c->region);
	put_text(w, "zone", c->zone);
	put_number(w, "ttl_ms", c->ttl_ms);
	put_number(w, "deletes_keep_ms", c->settings.deletes_keep_ms);
	put_number(w, "value_size_max", c->settings.value_size_max);
	if (c->settings.has_clock_offset)
		jsonw_u64(w, "clock_offset_ms", c->settings.clock_offset_ms);
	if (c->settings.keep_pages != SWITCH_UNSET)
		jsonw_bool(w, "keep_pages", c->settings.keep_pages == SWITCH_ON);
}

/** CLUSTER_INIT becomes cluster.init. To users, an ordered scan is a scan. */
static void put_opcode(struct jsonw *w, uint16_t opcode)
{
	char name[32];
	snprintf(name, sizeof name, "%s", opcode_name(opcode == OP_RANGE ? OP_SCAN : opcode));
	for (char *at = name; *at; at++)
		*at = (char)(*at == '_' ? '.' : tolower((unsigned char)*at));
	jsonw_str(w, "action", name);
}

static void put_arguments(struct jsonw *w, const struct catalog *catalog, const struct msg *m)
{
	if (opcode_row(m->opcode).traits & (IS_OPERATION | IS_POLL)) {
		if (m->request.all_buckets && opcode_has(m->opcode, HAS_PAGE))
			jsonw_str(w, "bucket", "*");
		else
			put_bucket(w, catalog, m->request.bucket);
		put_text(w, "key", m->request.key);
		put_text(w, "prefix", m->request.prefix);
	} else if (m->opcode == OP_EXPLAIN) {
		put_bucket(w, catalog, m->explain.bucket);
		put_text(w, "key", m->explain.key);
	} else if (m->opcode == OP_CONFIG_SET) {
		put_text(w, "name", m->config_set.name);
		put_text(w, "value", m->config_set.value);
	} else if (m->opcode == OP_CLIENT_KILL) {
		put_number(w, "client_id", m->client_query.id);
		put_text(w, "client_address", m->client_query.address);
		put_text(w, "client_name", m->client_query.name);
		put_text(w, "client_user", m->client_query.user);
	} else if (m->opcode == OP_CLUSTER_INIT) {
		put_text(w, "name", m->cluster_init.name);
	} else if (m->opcode == OP_REPAIR) {
		jsonw_u64(w, "shard", m->repair.shard);
		jsonw_bool(w, "scrub", m->repair.scrub);
	}
}

static void put_request(struct jsonw *w, const struct catalog *catalog, const struct msg *m)
{
	KV_ASSERT(!m->reply);
	if (m->opcode == OP_CATALOG_CHANGE) {
		put_catalog_change(w, &m->catalog_change.change);
	} else if (m->opcode == OP_CLUSTER_CHANGE) {
		put_cluster_change(w, &m->change);
	} else if (m->opcode == OP_BACKUP) {
		put_name(w, "action", NAME_IN(backup_actions, m->backup.work));
		put_text(w, "name", m->backup.name);
	} else if (m->opcode == OP_REPAIR && m->repair.rebuilt.size > 0) {
		jsonw_str(w, "action", "repair.collection");
		put_bucket(w, catalog, m->repair.bucket);
		put_text(w, "key", m->repair.rebuilt);
	} else if (m->opcode == OP_DISMISS) {
		jsonw_str(w, "action", "ledger.dismiss");
		put_bucket(w, catalog, m->request.bucket);
		put_text(w, "key", m->request.key);
	} else {
		put_opcode(w, m->opcode);
		put_arguments(w, catalog, m);
	}
}

void audit_login(const struct caller *caller, const char *user, enum caller_proof proof, enum kv_status status,
		 const char *message)
{
	struct audit_line *line = audit_begin(status == KV_OK ? AUDIT_LOGIN : AUDIT_LOGIN_FAILED, caller, user);
	if (!line)
		return;
	jsonw_str(&line->json, "method", proof == CALLER_CERTIFICATE ? "certificate" : "password");
	audit_end(line, status, slice_str(message));
}

void audit_denial(const struct caller *caller, const struct catalog *catalog, const struct msg *request,
		  const char *what, const char *why)
{
	struct audit_line *line = audit_begin(AUDIT_DENIED, caller, caller->name);
	if (!line)
		return;
	if (request)
		put_request(&line->json, catalog, request);
	else
		jsonw_str(&line->json, "action", what);
	audit_end(line, KV_DENIED, slice_str(why));
}

/** While users are disabled, every caller is an admin. The acts of the role backup are never left out either. */
static enum audit_kind kind_of_acts(struct caller *caller, const struct catalog *catalog)
{
	if (catalog && !catalog->auth_enabled)
		return AUDIT_ADMIN;
	const struct catalog_user *user = caller_user(caller, catalog);
	return user && (user->admin || user->backup) ? AUDIT_ADMIN : AUDIT_ACT;
}

bool audit_admits_act(struct caller *caller, const struct catalog *catalog)
{
	return kind_of_acts(caller, catalog) != AUDIT_ADMIN || audit_has_room(caller->access->audit);
}

static struct audit_line *begin_act(enum audit_kind kind, const struct caller *caller,
				    const struct catalog *catalog, const struct msg *request)
{
	struct audit_line *line = audit_is_act(request) ? audit_begin(kind, caller, caller->name) : NULL;
	if (line)
		put_request(&line->json, catalog, request);
	return line;
}

struct audit_line *audit_act(const struct caller *caller, const struct msg *request)
{
	return begin_act(AUDIT_ADMIN, caller, /* catalog= */ NULL, request);
}

struct audit_line *audit_act_of_user(struct caller *caller, const struct catalog *catalog,
				     const struct msg *request)
{
	return begin_act(kind_of_acts(caller, catalog), caller, catalog, request);
}

struct audit_line *audit_act_on_bucket(struct caller *caller, const struct catalog *catalog, const char *action,
				       uint32_t bucket)
{
	struct audit_line *line = audit_begin(kind_of_acts(caller, catalog), caller, caller->name);
	if (line) {
		jsonw_str(&line->json, "action", action);
		put_bucket(&line->json, catalog, bucket);
	}
	return line;
}

void audit_act_done(const struct caller *caller, const char *action)
{
	struct audit_line *line = audit_begin(AUDIT_ADMIN, caller, caller->name);
	if (line)
		jsonw_str(&line->json, "action", action);
	audit_end(line, KV_OK, slice_of(NULL, 0));
}

void audit_kill_ended(struct audit_line *line, uint64_t count)
{
	if (line)
		jsonw_u64(&line->json, "closed", count);
	audit_end(line, KV_OK, slice_of(NULL, 0));
}

void audit_act_answered(struct audit_line *line, const struct msg *reply)
{
	if (!line)
		return;
	enum msg_body body = opcode_body(reply->opcode, /* reply= */ true);
	if (body == BODY_BACKUPS) {
		audit_end(line, reply->backups.status, reply->backups.message);
	} else if (body == BODY_CATALOG_EXPORT) {
		audit_end(line, reply->catalog_export.status, reply->catalog_export.message);
	} else if (body == BODY_REPAIR) {
		audit_end(line, reply->repair.status, slice_of(NULL, 0));
	} else {
		KV_ASSERT(body == BODY_RESULT);
		audit_end(line, reply->result.in_doubt ? KV_IN_DOUBT : reply->result.status, reply->result.message);
	}
}
