/* SPDX-License-Identifier: Apache-2.0 */
/* Changes of the catalog: the calls of <kv/catalog.h> that write. The node validates them. */
#include "client/api/catalog.h"

#include <kv/catalog.h>

#include "base/rng.h"
#include "client/api/admin.h"

enum { PICKS_MAX = 8, NUMBER_DIGITS_MAX = 10 };

_Static_assert(KV_POLICY_LEVEL == (int)POLICY_LEVEL && KV_POLICY_ACKS == (int)POLICY_ACKS &&
		       KV_POLICY_TTL == (int)POLICY_TTL && KV_POLICY_QUOTA == (int)POLICY_QUOTA &&
		       KV_POLICY_RATE == (int)POLICY_RATE && KV_POLICY_RETENTION == (int)POLICY_RETENTION &&
		       KV_POLICY_RETENTION_SIZE == (int)POLICY_RETENTION_SIZE &&
		       KV_POLICY_REPLIES == (int)POLICY_REPLIES && KV_ACCESS_READ == (int)ACCESS_READ &&
		       KV_ACCESS_WRITE == (int)ACCESS_WRITE,
	       "the public header repeats the wire's numbers");

static struct slice text_of(const char *text) { return text ? slice_str(text) : slice_of(NULL, 0); }

enum kv_status catalog_send_change(struct kv_client *client, struct catalog_change change, const char *password,
				   unsigned timeout_ms, struct kv_error *err)
{
	if (password && (password[0] == '\0' || strlen(password) > PASSWORD_SIZE_MAX))
		return client_error(err, KV_INVALID, "a password has 1 to %u bytes", PASSWORD_SIZE_MAX);
	struct call call;
	enum kv_status status = admin_slow_call_init(client, &call, OP_CATALOG_CHANGE, RETRY_ONCE, timeout_ms, err);
	if (status != KV_OK)
		return status;
	call.request.msg.catalog_change =
		(struct msg_catalog_change){.change = change, .password = text_of(password)};
	call.request.msg.catalog_change.standby_token =
		change.kind == CATALOG_STANDBY_BEGIN ? change.number : client->engine.standby_token;
	status = call_run_many(client, (struct call *[]){&call}, 1, err);
	if (status != KV_OK)
		return status;
	struct request *r = &call.request;
	/* The commit decides who has the lock. An archiver does without a node that lags, as without one that is down. */
	if (change.kind == CATALOG_ARCHIVE_LOCK && r->reply && r->reply->msg.opcode == OP_CATALOG_CHANGE &&
	    r->reply->msg.result.outcome == OUTCOME_COMMITTED)
		r->error = (struct kv_error){.status = KV_OK};
	reply_unref(r->reply);
	if (err)
		*err = r->error;
	return r->error.status;
}

static enum kv_status change_named(struct kv_client *client, enum catalog_kind kind, const char *name,
				   struct catalog_change change, unsigned timeout_ms, struct kv_error *err)
{
	change.kind = kind;
	change.name = text_of(name);
	return catalog_send_change(client, change, /* password= */ NULL, timeout_ms, err);
}

/* ---- buckets ---- */

static enum kv_status take_policy(const struct kv_bucket_policy *policy, struct bucket_policy *ret,
				  struct kv_error *err)
{
	*ret = (struct bucket_policy){0};
	if (!policy)
		return KV_OK;
	if (policy->size != sizeof *policy && policy->size != POLICY_SHORT_SIZE)
		return client_error(err, KV_INVALID,
				    "initialize struct kv_bucket_policy with KV_BUCKET_POLICY_INIT");
	*ret = (struct bucket_policy){.level = (enum msg_level)policy->level,
				      .staleness_ms = policy->staleness_ms,
				      .acks = (enum msg_acks)policy->acks,
				      .ttl_ms = policy->ttl_ms,
				      .quota_bytes = policy->quota_bytes,
				      .retention_ms = policy->retention_ms,
				      .retention_bytes = policy->retention_bytes,
				      .rate = policy->rate,
				      .strong_writes = policy->strong_writes != 0,
				      .no_index = policy->no_index != 0};
	if (policy->size > POLICY_SHORT_SIZE)
		ret->replies = (enum msg_replies)policy->replies;
	if (policy->level != KV_LEVEL_AVAILABLE)
		return KV_OK;
	ret->level = LEVEL_EVENTUAL;
	ret->acks = ACKS_ANY;
	ret->available = true;
	return options_check_available(policy->level, policy->acks, err);
}

enum kv_status kv_bucket_adopt(struct kv_client *client, const char *name, uint32_t number,
			       const struct kv_bucket_policy *policy, unsigned timeout_ms, struct kv_error *err)
{
	struct catalog_change change = {.number = number};
	enum kv_status status = take_policy(policy, &change.policy, err);
	change.policy.strong_writes |= change.policy.available;
	return status == KV_OK ? change_named(client, CATALOG_BUCKET_CREATE, name, change, timeout_ms, err)
			       : status;
}

/** KV_NOT_FOUND if bucket NUMBER has no key, KV_OK if it has. */
static enum kv_status find_key(struct kv_client *client, uint32_t number, unsigned timeout_ms, struct kv_error *err)
{
	struct kv_scan_options options = KV_SCAN_OPTIONS_INIT;
	options.bucket = number;
	options.level = KV_LEVEL_EVENTUAL;
	options.replies = KV_REPLIES_ONE;
	options.timeout_ms = MIN(timeout_ms, DEADLINE_MAX_MS);
	struct kv_scan *scan;
	struct kv_entry entry;
	enum kv_status status = kv_scan_open(client, &options, &scan, err);
	if (status != KV_OK)
		return status;
	status = kv_scan_next(scan, &entry, err);
	kv_scan_close(scan);
	return status;
}

/** After find_key was denied. An admin may scan every bucket, so a user who is logged in lacks that role. */
static void explain_denial(struct kv_client *client, const char *name, unsigned timeout_ms, struct kv_error *err)
{
	struct kv_login *login = NULL;
	if (kv_whoami(client, timeout_ms, &login, NULL) == KV_OK && login->user)
		(void)client_error(err, KV_DENIED,
				   "user %s needs the role admin to create bucket %.64s; ask an admin to create it",
				   login->user, name ? name : "");
	kv_login_free(login);
}

enum kv_status kv_bucket_create(struct kv_client *client, const char *name, const struct kv_bucket_policy *policy,
				unsigned timeout_ms, uint32_t *ret_number, struct kv_error *err)
{
	for (int i = 0; i < PICKS_MAX; i++) {
		uint32_t number =
			BUCKET_PICKED_FIRST + (uint32_t)(rng_entropy() % (BUCKET_PICKED_END - BUCKET_PICKED_FIRST));
		enum kv_status status = find_key(client, number, timeout_ms, err);
		if (status == KV_OK)
			continue;
		if (status == KV_DENIED)
			explain_denial(client, name, timeout_ms, err);
		if (status == KV_NOT_FOUND)
			status = kv_bucket_adopt(client, name, number, policy, timeout_ms, err);
		if (status == KV_OK && ret_number)
			*ret_number = number;
		return status;
	}
	return client_error(err, KV_REFUSED, "%d random bucket numbers all hold keys; choose the number yourself",
			    PICKS_MAX);
}

enum kv_status kv_bucket_set(struct kv_client *client, const char *name, const struct kv_bucket_policy *policy,
			     unsigned fields, unsigned timeout_ms, struct kv_error *err)
{
	if ((fields & KV_POLICY_REPLIES) && policy && policy->size == POLICY_SHORT_SIZE)
		return client_error(
			err, KV_INVALID,
			"the policy's size leaves out replies; initialize it with KV_BUCKET_POLICY_INIT");

	struct catalog_change change = {.fields = fields};
	enum kv_status status = take_policy(policy, &change.policy, err);
	change.policy.available &= (fields & KV_POLICY_LEVEL) != 0;
	change.fields |= change.policy.available ? POLICY_ACKS : 0;
	return status == KV_OK ? change_named(client, CATALOG_BUCKET_SET, name, change, timeout_ms, err) : status;
}

enum kv_status kv_bucket_drop(struct kv_client *client, const char *name, uint32_t number, unsigned timeout_ms,
			      struct kv_error *err)
{
	return change_named(client, CATALOG_BUCKET_DROP, name, (struct catalog_change){.number = number},
			    timeout_ms, err);
}

/* ---- users ---- */

enum kv_status kv_user_add(struct kv_client *client, const char *name, const char *password, unsigned timeout_ms,
			   struct kv_error *err)
{
	return catalog_send_change(client, (struct catalog_change){.kind = CATALOG_USER_ADD, .name = text_of(name)},
				   password, timeout_ms, err);
}

enum kv_status kv_user_import(struct kv_client *client, const char *name, const char *hash, unsigned timeout_ms,
			      struct kv_error *err)
{
	return change_named(client, CATALOG_USER_ADD, name, (struct catalog_change){.hash = text_of(hash)},
			    timeout_ms, err);
}

enum kv_status kv_user_remove(struct kv_client *client, const char *name, unsigned timeout_ms, struct kv_error *err)
{
	return change_named(client, CATALOG_USER_REMOVE, name, (struct catalog_change){0}, timeout_ms, err);
}

enum kv_status kv_user_set_password(struct kv_client *client, const char *name, const char *password,
				    unsigned timeout_ms, struct kv_error *err)
{
	return catalog_send_change(client,
				   (struct catalog_change){.kind = CATALOG_USER_PASSWORD, .name = text_of(name)},
				   password, timeout_ms, err);
}

enum kv_status kv_user_rotate_password(struct kv_client *client, const char *name, const char *password,
				       uint64_t keep_old_ms, unsigned timeout_ms, struct kv_error *err)
{
	const struct catalog_change change = {
		.kind = CATALOG_USER_ROTATE, .name = text_of(name), .policy.ttl_ms = keep_old_ms};
	return catalog_send_change(client, change, password, timeout_ms, err);
}

enum kv_status kv_user_set_rate(struct kv_client *client, const char *name, uint32_t rate, unsigned timeout_ms,
				struct kv_error *err)
{
	return change_named(client, CATALOG_USER_RATE, name, (struct catalog_change){.rate = rate}, timeout_ms,
			    err);
}

enum kv_status kv_user_grant(struct kv_client *client, const char *name, const char *role, unsigned timeout_ms,
			     struct kv_error *err)
{
	return change_named(client, CATALOG_USER_GRANT, name, (struct catalog_change){.role = text_of(role)},
			    timeout_ms, err);
}

enum kv_status kv_user_revoke(struct kv_client *client, const char *name, const char *role, unsigned timeout_ms,
			      struct kv_error *err)
{
	return change_named(client, CATALOG_USER_REVOKE, name, (struct catalog_change){.role = text_of(role)},
			    timeout_ms, err);
}

/* ---- roles ---- */

enum kv_status kv_role_add(struct kv_client *client, const char *name, unsigned timeout_ms, struct kv_error *err)
{
	return change_named(client, CATALOG_ROLE_ADD, name, (struct catalog_change){0}, timeout_ms, err);
}

enum kv_status kv_role_remove(struct kv_client *client, const char *name, unsigned timeout_ms, struct kv_error *err)
{
	return change_named(client, CATALOG_ROLE_REMOVE, name, (struct catalog_change){0}, timeout_ms, err);
}

static enum kv_status change_grant(struct kv_client *client, enum catalog_kind kind, const char *name,
				   unsigned access, const char *bucket, struct kv_slice prefix, unsigned timeout_ms,
				   struct kv_error *err)
{
	struct catalog_change change = {.access = access, .prefix = slice_of(prefix.data, prefix.size)};
	if (!bucket || bucket[0] == '\0')
		return client_error(err, KV_INVALID, "a grant needs a bucket: a name, a number or \"*\"");
	size_t digits = strspn(bucket, "0123456789");
	unsigned long long number = strtoull(bucket, NULL, 10);
	if (strcmp(bucket, "*") == 0)
		change.all_buckets = true;
	else if (bucket[digits] != '\0')
		change.bucket = slice_str(bucket);
	else if (digits <= NUMBER_DIGITS_MAX && number <= UINT32_MAX)
		change.number = (uint32_t)number;
	else
		return client_error(err, KV_INVALID, "a bucket number is at most %u", UINT32_MAX);
	return change_named(client, kind, name, change, timeout_ms, err);
}

enum kv_status kv_role_grant(struct kv_client *client, const char *name, unsigned access, const char *bucket,
			     struct kv_slice prefix, unsigned timeout_ms, struct kv_error *err)
{
	return change_grant(client, CATALOG_ROLE_GRANT, name, access, bucket, prefix, timeout_ms, err);
}

enum kv_status kv_role_revoke(struct kv_client *client, const char *name, unsigned access, const char *bucket,
			      struct kv_slice prefix, unsigned timeout_ms, struct kv_error *err)
{
	return change_grant(client, CATALOG_ROLE_REVOKE, name, access, bucket, prefix, timeout_ms, err);
}

enum kv_status kv_auth_set(struct kv_client *client, bool enabled, unsigned timeout_ms, struct kv_error *err)
{
	return change_named(client, enabled ? CATALOG_AUTH_ENABLE : CATALOG_AUTH_DISABLE, /* name= */ NULL,
			    (struct catalog_change){0}, timeout_ms, err);
}
