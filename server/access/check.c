/* SPDX-License-Identifier: Apache-2.0 */
#include "server/access/check.h"

#include "server/access/audit_event.h"

/** What a request needs of its caller. */
struct need {
	enum opcode_permission permission;
	/* PERMIT_READ, PERMIT_WRITE, PERMIT_SCAN, and PERMIT_STEPS for one step */
	uint32_t access; /* ACCESS_* */
	bool all_buckets;
	uint32_t bucket;
	struct slice key; /* or the prefix of a scan */
};

/** True if the outcome or the reply of this write tells something about the stored value. */
static bool write_reads(const struct msg *m)
{
	const struct msg_request *r = &m->request;
	return opcode_has(m->opcode, IS_STRONG) || r->has_expected || r->has_expected_hash || r->if_present ||
	       r->fence != 0 || r->update.want_old || r->update.if_match;
}

static struct need need_of_keys(const struct msg *m, enum opcode_permission permission)
{
	const struct msg_request *r = &m->request;
	struct need need = {.permission = permission, .access = ACCESS_READ, .bucket = r->bucket, .key = r->key};
	if (permission == PERMIT_WRITE)
		need.access = write_reads(m) ? ACCESS_ALL : ACCESS_WRITE;
	if (permission != PERMIT_SCAN)
		return need;
	/* The ledger can be asked for one key. A scan ignores that field, so it must not count. */
	if (m->opcode != OP_LEDGER || r->key.size == 0)
		need.key = r->prefix;
	need.all_buckets = r->all_buckets;
	return need;
}

static bool sets_own_password(const struct caller *caller, const struct msg_catalog_change *c)
{
	return caller->proof == CALLER_PASSWORD && c->change.kind == CATALOG_USER_PASSWORD &&
	       c->password.size > 0 && slice_equal(c->change.name, slice_str(caller->name));
}

static struct need need_of(const struct caller *caller, const struct msg *m)
{
	enum opcode_permission permission = opcode_permission(m->opcode);
	if (m->opcode == OP_EXPLAIN && permission == PERMIT_READ)
		return (struct need){permission, ACCESS_READ, .bucket = m->explain.bucket, .key = m->explain.key};
	if (permission == PERMIT_READ || permission == PERMIT_WRITE || permission == PERMIT_SCAN) {
		KV_ASSERT(opcode_is_client(m->opcode));
		return need_of_keys(m, permission);
	}
	if (m->opcode == OP_CATALOG_LIST && m->catalog_list.section != CATALOG_BUCKETS)
		permission = PERMIT_MONITOR;
	if (m->opcode == OP_REPAIR && !m->repair.run && !m->repair.scrub)
		permission = PERMIT_MONITOR;
	if (m->opcode == OP_CATALOG_CHANGE && sets_own_password(caller, &m->catalog_change))
		permission = PERMIT_USER;
	return (struct need){.permission = permission};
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
	return user->admin;
}

static bool is_met(const struct catalog *catalog, const struct catalog_user *user, const struct need *need)
{
	switch (need->permission) {
	case PERMIT_ANYONE:
	case PERMIT_USER:
		return true;
	case PERMIT_READ:
	case PERMIT_WRITE:
	case PERMIT_SCAN:
	case PERMIT_STEPS:
		return need->all_buckets ? reads_all_buckets(catalog, user, need->key)
					 : catalog_allows(catalog, user, need->bucket, need->key, need->access);
	case PERMIT_MONITOR:
		return user->monitor || user->admin;
	case PERMIT_ADMIN:
		return user->admin;
	case PERMIT_NOBODY:
	case PERMIT_PEER:
		break;
	}
	return false;
}

static void explain_no_user(const struct caller *caller, struct error *err)
{
	if (caller->proof == CALLER_PASSWORD)
		error_set(err, KV_DENIED, "user %s was removed or has a new password; log in again", caller->name);
	else if (caller->proof == CALLER_CERTIFICATE)
		error_set(err, KV_DENIED, "the certificate names %s, who is not a user; add that user, or log in",
			  caller->name);
	else
		error_set(err, KV_DENIED, "this cluster requires a login; give a user and a password (--user)");
}

static void explain_no_grant(const struct caller *caller, const struct catalog *catalog, const struct need *need,
			     struct error *err)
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
	if (need->permission == PERMIT_SCAN)
		error_set(
			err, KV_DENIED,
			"user %s may not read these keys in %s; access depends on the prefix alone, so give a prefix "
			"that is granted, or ask for a grant",
			caller->name, place);
	else if (need->permission == PERMIT_STEPS)
		error_set(err, KV_DENIED,
			  "user %s needs %s access to the key \"%.*s\" in %s; ask an admin for a grant",
			  caller->name, verbs[need->access], (int)MIN(need->key.size, (size_t)KEY_QUOTED_MAX),
			  (const char *)need->key.data, place);
	else
		error_set(err, KV_DENIED, "user %s needs %s access to this key in %s; ask an admin for a grant",
			  caller->name, verbs[need->access], place);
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
		[CATALOG_USER_RATE] = "set the rate limits of users",
		[CATALOG_USER_GRANT] = "grant roles",
		[CATALOG_USER_REVOKE] = "revoke roles",
		[CATALOG_ROLE_ADD] = "add roles",
		[CATALOG_ROLE_REMOVE] = "remove roles",
		[CATALOG_ROLE_GRANT] = "grant access to keys",
		[CATALOG_ROLE_REVOKE] = "revoke access to keys",
		[CATALOG_AUTH_ENABLE] = "enable logins",
		[CATALOG_AUTH_DISABLE] = "disable logins",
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
	case OP_TRACES:
		return "see traces";
	default:
		return NULL;
	}
}

/** Every denial ends here. REQUEST may be NULL. */
static enum kv_status deny(struct caller *caller, const struct catalog *catalog, const struct need *need,
			   const struct msg *request, const char *what, struct error *err)
{
	struct error own;
	const char *purpose = purpose_of(request);
	err = err ? err : &own;
	if (!caller_user(caller, catalog))
		explain_no_user(caller, err);
	else if (need->access != 0)
		explain_no_grant(caller, catalog, need, err);
	else if (need->permission == PERMIT_MONITOR || need->permission == PERMIT_ADMIN)
		error_set(err, KV_DENIED, "user %s needs the role %s %s %s; ask an admin to grant it", caller->name,
			  need->permission == PERMIT_ADMIN ? ROLE_ADMIN : ROLE_MONITOR, purpose ? "to" : "for",
			  purpose ? purpose : what);
	else
		error_set(err, KV_DENIED, "clients may not send %s", what);
	audit_denial(caller, catalog, request, what, err->message);
	return KV_DENIED;
}

static enum kv_status not_ready(struct error *err)
{
	return error_set(err, KV_NOT_READY, "the node is still loading its users and buckets; try again shortly");
}

static uint32_t access_of_step(const struct msg_txn *txn, uint32_t index)
{
	const struct txn_step *step = &txn->steps[index];
	bool is_copied = index + 1 < txn->count && txn->steps[index + 1].copies;
	if (step->kind != STEP_UPDATE)
		return ACCESS_READ;
	return txn_step_is_blind(step) && !is_copied ? ACCESS_WRITE : ACCESS_ALL;
}

/** The audit log gets the first step that is denied, as if it were the request's only key. */
static enum kv_status check_steps(struct caller *caller, const struct catalog *catalog, const struct msg *request,
				  struct error *err)
{
	const struct msg_txn *txn = &request->request.txn;
	const struct catalog_user *user = caller_user(caller, catalog);
	if (txn->count == 0)
		return deny(caller, catalog, &(struct need){.permission = PERMIT_NOBODY}, request, "an empty TXN",
			    err);
	for (uint32_t i = 0; i < txn->count; i++) {
		const struct txn_step *step = &txn->steps[i];
		const struct need need = {PERMIT_STEPS, access_of_step(txn, i), .bucket = step->bucket,
					  .key = step->key};
		if (user && is_met(catalog, user, &need))
			continue;
		const struct msg alone = {.opcode = OP_TXN, .request = {.bucket = step->bucket, .key = step->key}};
		return deny(caller, catalog, &need, &alone, opcode_name(OP_TXN), err);
	}
	return KV_OK;
}

enum kv_status access_check(struct caller *caller, const struct catalog *catalog, const struct msg *request,
			    struct error *err)
{
	if ((catalog && !catalog->auth_enabled) || opcode_permission(request->opcode) == PERMIT_ANYONE)
		return KV_OK;
	if (!catalog)
		return not_ready(err);
	if (opcode_permission(request->opcode) == PERMIT_STEPS)
		return check_steps(caller, catalog, request, err);
	const struct need need = need_of(caller, request);
	const struct catalog_user *user = caller_user(caller, catalog);
	if (user && is_met(catalog, user, &need))
		return KV_OK;
	return deny(caller, catalog, &need, request, opcode_name(request->opcode), err);
}

enum kv_status access_require(struct caller *caller, const struct catalog *catalog,
			      enum opcode_permission permission, const char *what, struct error *err)
{
	KV_ASSERT(permission == PERMIT_USER || permission == PERMIT_MONITOR || permission == PERMIT_ADMIN);
	if (!catalog)
		return not_ready(err);
	const struct need need = {.permission = permission};
	const struct catalog_user *user = caller_user(caller, catalog);
	if (!catalog->auth_enabled || (user && is_met(catalog, user, &need)))
		return KV_OK;
	return deny(caller, catalog, &need, NULL, what, err);
}
