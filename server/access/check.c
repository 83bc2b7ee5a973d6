/* SPDX-License-Identifier: Apache-2.0 */
#include "server/access/check.h"

#include "proto/opcode.h"
#include "proto/request_facts.h"
#include "proto/request_id.h"
#include "server/access/audit_event.h"

/** Not with the old password, which could otherwise outlast its time. */
static bool sets_own_password(const struct caller *caller, const struct msg_catalog_change *c)
{
	bool sets = c->change.kind == CATALOG_USER_PASSWORD || c->change.kind == CATALOG_USER_ROTATE;
	return caller->proof == CALLER_PASSWORD && caller->until_ms == 0 && sets && c->password.size > 0 &&
	       slice_equal(c->change.name, slice_str(caller->name));
}

/** The permission of its row, except where the fields of M ask for more or less. */
static enum opcode_permission permission_of(const struct caller *caller, const struct msg *m)
{
	if (m->opcode == OP_CATALOG_LIST && m->catalog_list.section != CATALOG_BUCKETS)
		return PERMIT_MONITOR;
	if (m->opcode == OP_REPAIR && !m->repair.run && !m->repair.scrub)
		return PERMIT_MONITOR;
	if (m->opcode == OP_CATALOG_CHANGE && sets_own_password(caller, &m->catalog_change))
		return PERMIT_USER;
	if (m->opcode == OP_ARCHIVE && m->archive.work != ARCHIVE_REPORT && m->archive.work != ARCHIVE_UNLOCK)
		return m->archive.work == ARCHIVE_INFO ? PERMIT_MONITOR : PERMIT_ADMIN;
	if ((m->opcode == OP_CATALOG_CHANGE && m->catalog_change.change.kind == CATALOG_ARCHIVE_LOCK) ||
	    (m->opcode == OP_BACKUP && m->backup.work != BACKUP_REMOVE) ||
	    (m->opcode == OP_WATCH && m->request.all_buckets))
		return PERMIT_BACKUP;
	return opcode_permission(m->opcode);
}

static bool reads_all_buckets(const struct catalog *catalog, const struct catalog_user *user, struct slice prefix)
{
	for (uint32_t i = 0; i < user->role_count; i++) {
		const struct catalog_role *role = &catalog->roles[user->roles[i]];
		for (const struct catalog_grant *g = role->grants; g != role->grants + role->grant_count; g++) {
			if (g->all_buckets && (g->access & ACCESS_READ) && g->prefix.size <= prefix.size &&
			    slice_equal(g->prefix, slice_of(prefix.data, g->prefix.size)))
				return true;
		}
	}
	return user->admin || user->backup;
}

static bool has_grant(const struct catalog *catalog, const struct catalog_user *user, const struct request_key *k)
{
	return user && (k->all_buckets ? reads_all_buckets(catalog, user, k->key)
				       : catalog_allows(catalog, user, k->bucket, k->key, k->access));
}

static bool has_role(const struct catalog_user *user, enum opcode_permission permission)
{
	switch (user ? permission : PERMIT_NOBODY) {
	case PERMIT_USER:
		return true;
	case PERMIT_MONITOR:
		return user->admin || user->backup || user->monitor;
	case PERMIT_BACKUP:
		return user->admin || user->backup;
	case PERMIT_ADMIN:
		return user->admin;
	default:
		return false;
	}
}

/** The least role with PERMISSION, or NULL. */
static const char *role_for(const struct catalog *catalog, enum opcode_permission permission)
{
	if (permission == PERMIT_BACKUP)
		return catalog_role_named(catalog, slice_str(ROLE_BACKUP)) ? ROLE_ADMIN : ROLE_BACKUP;
	if (permission == PERMIT_MONITOR)
		return ROLE_MONITOR;
	return permission == PERMIT_ADMIN ? ROLE_ADMIN : NULL;
}

static void explain_no_user(const struct caller *caller, struct error *err)
{
	if (caller->proof == CALLER_PASSWORD)
		(void)error_set(err, KV_DENIED, "user %s was removed or has a new password; log in again",
				caller->name);
	else if (caller->proof == CALLER_CERTIFICATE)
		(void)error_set(err, KV_DENIED,
				"the certificate names %s, who is not a user; add that user, or log in",
				caller->name);
	else
		(void)error_set(err, KV_DENIED,
				"this cluster requires a login; give a user and a password (--user)");
}

static void explain_no_grant(const struct caller *caller, const struct catalog *catalog,
			     enum opcode_permission permission, const struct request_key *need, struct error *err)
{
	enum { KEY_QUOTED_MAX = 48 };
	static const char *const verbs[] = {
		[ACCESS_READ] = "read", [ACCESS_WRITE] = "write", [ACCESS_ALL] = "read and write"};
	const struct catalog_bucket *named = catalog_bucket_numbered(catalog, need->bucket);
	char place[NAME_SIZE_MAX + sizeof "bucket "] = "all buckets";
	if (!need->all_buckets && named)
		snprintf(place, sizeof place, "bucket %.*s", (int)named->name.size, (const char *)named->name.data);
	else if (!need->all_buckets)
		snprintf(place, sizeof place, "bucket %u", need->bucket);
	if (permission == PERMIT_SCAN)
		(void)error_set(
			err, KV_DENIED,
			"user %s may not read these keys in %s; access depends on the prefix alone, so give a prefix "
			"that is granted, or ask for a grant",
			caller->name, place);
	else if (permission == PERMIT_STEPS)
		(void)error_set(err, KV_DENIED,
				"user %s needs %s access to the key \"%.*s\" in %s; ask an admin for a grant",
				caller->name, verbs[need->access], (int)MIN(need->key.size, (size_t)KEY_QUOTED_MAX),
				(const char *)need->key.data, place);
	else
		(void)error_set(err, KV_DENIED,
				"user %s needs %s access to this key in %s; ask an admin for a grant", caller->name,
				verbs[need->access], place);
}

static const char *purpose_of_catalog_change(enum catalog_kind kind)
{
	static const char *const purposes[CATALOG_KINDS] = {
		[CATALOG_BUCKET_CREATE] = "create buckets",
		[CATALOG_BUCKET_SET] = "change buckets",
		[CATALOG_BUCKET_DROP] = "drop buckets",
		[CATALOG_USER_ADD] = "add users",
		[CATALOG_USER_REMOVE] = "remove users",
		[CATALOG_USER_PASSWORD] = "set this password",
		[CATALOG_USER_ROTATE] = "set this password",
		[CATALOG_USER_RATE] = "set the rate limits of users",
		[CATALOG_USER_GRANT] = "grant roles",
		[CATALOG_USER_REVOKE] = "revoke roles",
		[CATALOG_ROLE_ADD] = "add roles",
		[CATALOG_ROLE_REMOVE] = "remove roles",
		[CATALOG_ROLE_GRANT] = "grant access to keys",
		[CATALOG_ROLE_REVOKE] = "revoke access to keys",
		[CATALOG_AUTH_ENABLE] = "enable logins",
		[CATALOG_AUTH_DISABLE] = "disable logins",
		[CATALOG_ARCHIVE_LOCK] = "archive the cluster",
		[CATALOG_ARCHIVE_END] = "end archiving",
		[CATALOG_STANDBY_BEGIN] = "make the cluster a standby",
		[CATALOG_STANDBY_END] = "promote a standby",
		[CATALOG_RESTORE] = "restore a cluster",
	};
	return (size_t)kind < CATALOG_KINDS && purposes[kind] ? purposes[kind] : "change buckets, users or roles";
}

static const char *purpose_of_backup(enum backup_work work)
{
	switch (work) {
	case BACKUP_LIST:
		return "see or manage backups"; /* the other commands begin with a list */
	case BACKUP_VERIFY:
		return "verify backups";
	case BACKUP_REMOVE:
		return "remove backups";
	default:
		return "create backups";
	}
}

/** The purpose of a request that needs a role, in the words of its users. NULL for all others. */
static const char *purpose_of(const struct msg *request)
{
	switch (request ? request->opcode : 0) {
	case OP_STATUS:
		return "see the status of nodes";
	case OP_CLUSTER_INIT:
	case OP_CLUSTER_CHANGE:
		return "change the cluster";
	case OP_CLUSTER_PLAN:
	case OP_CHANGE_PLAN:
	case OP_MOVE_LIST:
		return "see plans and moves";
	case OP_CONFIG_GET:
		return "see settings";
	case OP_CONFIG_SET:
		return "change settings";
	case OP_HOT_KEYS:
		return "see hot keys";
	case OP_REPAIR:
		return request->repair.run || request->repair.scrub ? "start a repair" : "see the status of repair";
	case OP_BACKUP:
		return purpose_of_backup(request->backup.work);
	case OP_CATALOG_CHANGE:
		return purpose_of_catalog_change(request->catalog_change.change.kind);
	case OP_CATALOG_LIST:
		return request->catalog_list.section == CATALOG_ROLES ? "see roles" : "see users";
	case OP_BUCKET_USAGE:
		return "see the size of buckets";
	case OP_ARCHIVE:
		if (request->archive.work == ARCHIVE_STANDBY_REPORT)
			return "write to a standby";
		return request->archive.work == ARCHIVE_INFO ? "see the state of the archive"
							     : "archive the cluster";
	case OP_WATCH:
		return "follow all buckets";
	case OP_CATALOG_EXPORT:
		return "export the catalog";
	case OP_TRACES:
		return "see traces";
	case OP_CLIENT_LIST:
		return "see clients";
	case OP_CLIENT_KILL:
		return "close the connections of clients";
	default:
		return NULL;
	}
}

/** Explains and audits a denial. KEY and REQUEST may be NULL. */
static enum kv_status deny(struct caller *caller, const struct catalog *catalog, enum opcode_permission permission,
			   const struct request_key *key, const struct msg *request, const char *what,
			   struct error *err)
{
	struct error own;
	const char *purpose = purpose_of(request);
	err = err ? err : &own;
	if (!caller_user(caller, catalog))
		explain_no_user(caller, err);
	else if (key)
		explain_no_grant(caller, catalog, permission, key, err);
	else if (role_for(catalog, permission))
		(void)error_set(err, KV_DENIED, "user %s needs the role %s %s %s; ask an admin to grant it",
				caller->name, role_for(catalog, permission), purpose ? "to" : "for",
				purpose ? purpose : what);
	else
		(void)error_set(err, KV_DENIED, "clients may not send %s", what);
	/* The audit log gets the step that is denied, as if it were the request's only key. */
	struct msg step;
	if (key && permission == PERMIT_STEPS) {
		step = (struct msg){.opcode = request->opcode, .request = {.bucket = key->bucket, .key = key->key}};
		request = &step;
	}
	audit_denial(caller, catalog, request, what, err->message);
	return KV_DENIED;
}

static enum kv_status not_ready(struct error *err)
{
	return error_set(err, KV_NOT_READY, "the node is still loading its users and buckets; try again shortly");
}

/** An ID lets its holder cancel a write and see its result. Admins may, to resolve what a user has left in doubt. */
static bool borrows_id(const struct catalog_user *user, const struct msg *request)
{
	return user && !user->admin && opcode_body(request->opcode, /* reply= */ false) == BODY_REQUEST &&
	       request_id_is_foreign(request->request.rid, user->name);
}

static enum kv_status deny_id(struct caller *caller, const struct catalog *catalog, const struct msg *request,
			      struct error *err)
{
	struct error own;
	err = err ? err : &own;
	(void)error_set(err, KV_DENIED,
			"the request ID does not belong to user %s; log in as its user, or as an admin",
			caller->name);
	audit_denial(caller, catalog, request, opcode_name(request->opcode), err->message);
	return KV_DENIED;
}

enum kv_status access_check(struct caller *caller, const struct catalog *catalog, const struct msg *request,
			    struct error *err)
{
	if ((catalog && !catalog->auth_enabled) || opcode_permission(request->opcode) == PERMIT_ANYONE)
		return KV_OK;
	if (!catalog)
		return not_ready(err);
	const struct catalog_user *user = caller_user(caller, catalog);
	if (borrows_id(user, request))
		return deny_id(caller, catalog, request, err);
	enum opcode_permission permission = permission_of(caller, request);
	bool by_grant = permission == PERMIT_READ || permission == PERMIT_WRITE || permission == PERMIT_SCAN ||
			permission == PERMIT_STEPS;
	uint32_t count = by_grant ? request_key_count(request) : 0;
	for (uint32_t i = 0; i < count; i++) {
		const struct request_key key = request_key_at(request, i);
		if (has_grant(catalog, user, &key))
			continue;

		/* A library cannot know its user's grants. This reveals no more than those, and the user has attempted nothing. */
		if (user && request->opcode == OP_OUTCOME && request->request.searching)
			return error_set(err, KV_DENIED, "user %s cannot write this key in bucket %u", caller->name,
					 key.bucket);

		return deny(caller, catalog, permission, &key, request, opcode_name(request->opcode), err);
	}
	if (count > 0 || has_role(user, permission))
		return KV_OK;
	return deny(caller, catalog, permission, NULL, request, opcode_name(request->opcode), err);
}

bool access_has(struct caller *caller, const struct catalog *catalog, enum opcode_permission permission)
{
	return catalog && (!catalog->auth_enabled || has_role(caller_user(caller, catalog), permission));
}

enum kv_status access_require(struct caller *caller, const struct catalog *catalog,
			      enum opcode_permission permission, const char *what, struct error *err)
{
	KV_ASSERT(permission == PERMIT_USER || permission == PERMIT_MONITOR || permission == PERMIT_ADMIN);
	if (!catalog)
		return not_ready(err);
	if (access_has(caller, catalog, permission))
		return KV_OK;
	return deny(caller, catalog, permission, NULL, NULL, what, err);
}
