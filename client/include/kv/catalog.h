/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Named buckets, users and roles: the catalog API of libkvclient. The conventions of <kv/client.h> apply.
 *
 * The catalog is linearizable. A change needs a quorum of the cluster's voters. When it returns
 * KV_OK it is in force on every node that can be reached. TIMEOUT_MS 0 means 10 seconds. Every change can fail with:
 *
 *   KV_INVALID           a name or a policy is malformed
 *   KV_NOT_FOUND         there is no such bucket, user, role or grant
 *   KV_CONDITION_FAILED  the name or number is already taken
 *   KV_TOO_LARGE         a limit is reached, such as 1,000 buckets or 10,000 users
 *   KV_REFUSED           the change would remove the last admin
 *   KV_UNAVAILABLE       no quorum; nothing was changed
 *
 * If the error has in_doubt set, the change may have been made. It is not sent again; use kv_catalog_get to find out.
 */
#ifndef KV_CATALOG_H
#define KV_CATALOG_H

#include <kv/client.h>

#ifdef __cplusplus
extern "C" {
#endif

#pragma GCC visibility push(default)

/* ---- Buckets ------------------------------------------------------------------------------------------------- */

/**
 * Defaults and limits of a bucket. 0 means "none" in every field. Without a level, acks and replies, requests that
 * choose nothing are strong.
 *
 * KV_LEVEL_AVAILABLE also keeps Redis commands that read before they write working on the last node.
 * It sets acks to any, and strong_writes at creation; kv_bucket_set returns KV_REFUSED for a bucket without them.
 * Setting another level or other acks ends it. A listing reports it as eventual and any; see kv_bucket_is_available.
 */
struct kv_bucket_policy {
	uint32_t size;         /* sizeof(struct kv_bucket_policy) */
	enum kv_level level;   /* for requests that name no level */
	uint32_t staleness_ms; /* required with KV_LEVEL_BOUNDED, and only then */
	enum kv_acks acks;     /* KV_ACKS_ANY also allows such writes in a bucket with strong_writes */
	uint64_t ttl_ms;
	uint64_t quota_bytes;
	uint32_t rate;          /* requests a second, across the cluster */
	uint32_t strong_writes; /* nonzero: refuse eventual writes; only at creation */
	/* How long, and how much on each node, the change feed keeps for watches that resume from a cursor. With only a
	 * time, the size is 1 GiB. With neither, a bucket keeps 10 minutes, and only while it is watched. */
	uint64_t retention_ms;
	uint64_t retention_bytes;
	uint32_t no_index; /* nonzero: keep no key index, so a scan visits all partitions; only at creation */
	uint32_t padding;  /* ignored */
	/* For eventual reads that name none. The `size` of a listed policy ends before it,
	 * because earlier programs copy that policy and pass it back. Read it with kv_bucket_replies. */
	enum kv_replies replies;
	uint32_t reserved; /* 0 */
};

/* clang-format off */
#define KV_BUCKET_POLICY_INIT \
	{sizeof(struct kv_bucket_policy), KV_LEVEL_DEFAULT, 0, KV_ACKS_DEFAULT, 0, 0, 0, 0, 0, 0, 0, 0, \
	 KV_REPLIES_DEFAULT, 0}
/* clang-format on */

/** The parts of a policy, for kv_bucket_set. */
enum {
	KV_POLICY_LEVEL = 1,
	KV_POLICY_ACKS = 2,
	KV_POLICY_TTL = 4,
	KV_POLICY_QUOTA = 8,
	KV_POLICY_RATE = 16,
	KV_POLICY_RETENTION = 32,
	KV_POLICY_RETENTION_SIZE = 64,
	KV_POLICY_REPLIES = 128
};

/**
 * Creates an empty bucket. POLICY and RET_NUMBER may be NULL. Any bucket number may already hold keys, so the call
 * picks one at random and scans it first. That scan is not covered by TIMEOUT_MS and takes longer in a large cluster.
 */
enum kv_status kv_bucket_create(struct kv_client *client, const char *name, const struct kv_bucket_policy *policy,
				unsigned timeout_ms, uint32_t *ret_number, struct kv_error *err);

/** Gives the bucket NUMBER a name and a policy. It keeps the keys it has. */
enum kv_status kv_bucket_adopt(struct kv_client *client, const char *name, uint32_t number,
			       const struct kv_bucket_policy *policy, unsigned timeout_ms, struct kv_error *err);

/**
 * The number of BUCKET, which is a name or a decimal number, for the field `bucket` of the options of a request. One
 * node answers, so this needs no quorum. The number stays valid until the bucket is dropped; a new bucket of the same
 * name has another. TIMEOUT_MS 0 is the client's default. KV_NOT_FOUND: no bucket has that name.
 */
enum kv_status kv_bucket_find(struct kv_client *client, const char *bucket, unsigned timeout_ms,
			      uint32_t *ret_number, struct kv_error *err);

/** Runs as a kv_callback does. NUMBER is 0 after an error. */
typedef void (*kv_bucket_callback)(struct kv_client *client, const struct kv_error *error, uint32_t number,
				   void *arg);

/** Works like kv_bucket_find, and copies BUCKET. It uses kv_work_async, and can fail as that does. */
enum kv_status kv_bucket_find_async(struct kv_client *client, const char *bucket, unsigned timeout_ms,
				    kv_bucket_callback callback, void *arg, struct kv_error *err);

/** Replaces the parts of the policy that FIELDS names (KV_POLICY_*, or-ed). */
enum kv_status kv_bucket_set(struct kv_client *client, const char *name, const struct kv_bucket_policy *policy,
			     unsigned fields, unsigned timeout_ms, struct kv_error *err);

/**
 * Drops a bucket with its keys and the grants on it. Its number is never used again. NUMBER is the number that the
 * bucket must have, or 0 to skip that check.
 */
enum kv_status kv_bucket_drop(struct kv_client *client, const char *name, uint32_t number, unsigned timeout_ms,
			      struct kv_error *err);

/**
 * The keys of a bucket, and the size of those keys and their values, without replication. Expired keys count for some seconds in a
 * bucket with a quota, and in others until they are purged.
 */
struct kv_bucket_usage {
	uint32_t number;
	uint64_t keys, bytes;
};

struct kv_usage {
	bool estimated; /* some replicas were not counted, because they are down or still reading their data */
	size_t count;
	const struct kv_bucket_usage *buckets; /* the named buckets that are not empty, in order of number */
};

/** Asks all nodes; needs no quorum, but the role monitor. Free the result with kv_usage_free, which accepts NULL. */
enum kv_status kv_usage_get(struct kv_client *client, unsigned timeout_ms, struct kv_usage **ret_usage,
			    struct kv_error *err);
void kv_usage_free(struct kv_usage *usage);

/* ---- Users and roles ----------------------------------------------------------------------------------------- */

/** Adds a user. PASSWORD NULL: the user can log in only with a certificate. */
enum kv_status kv_user_add(struct kv_client *client, const char *name, const char *password, unsigned timeout_ms,
			   struct kv_error *err);

/** Adds a user with a password HASH that a cluster made earlier, as restoring a backup does. */
enum kv_status kv_user_import(struct kv_client *client, const char *name, const char *hash, unsigned timeout_ms,
			      struct kv_error *err);

enum kv_status kv_user_remove(struct kv_client *client, const char *name, unsigned timeout_ms,
			      struct kv_error *err);

/** PASSWORD NULL removes the password. */
enum kv_status kv_user_set_password(struct kv_client *client, const char *name, const char *password,
				    unsigned timeout_ms, struct kv_error *err);

/**
 * Sets the password, and keeps the present one valid for KEEP_OLD_MS (at most 30 days), with the logins that used it. A password that
 * was kept before ends at once.
 */
enum kv_status kv_user_rotate_password(struct kv_client *client, const char *name, const char *password,
				       uint64_t keep_old_ms, unsigned timeout_ms, struct kv_error *err);

/** RATE is in requests a second across the cluster; 0 removes the limit. */
enum kv_status kv_user_set_rate(struct kv_client *client, const char *name, uint32_t rate, unsigned timeout_ms,
				struct kv_error *err);

/** ROLE is a role that was added, "admin", "monitor" or "backup". Granting it twice is not an error. */
enum kv_status kv_user_grant(struct kv_client *client, const char *name, const char *role, unsigned timeout_ms,
			     struct kv_error *err);
enum kv_status kv_user_revoke(struct kv_client *client, const char *name, const char *role, unsigned timeout_ms,
			      struct kv_error *err);

/** Removing a role takes it from all users. */
enum kv_status kv_role_add(struct kv_client *client, const char *name, unsigned timeout_ms, struct kv_error *err);
enum kv_status kv_role_remove(struct kv_client *client, const char *name, unsigned timeout_ms,
			      struct kv_error *err);

enum { KV_ACCESS_READ = 1, KV_ACCESS_WRITE = 2 };

/**
 * Grants ACCESS (KV_ACCESS_*, or-ed) to the keys that begin with PREFIX (absent: all keys). BUCKET is a name, a decimal
 * number, or "*" for all buckets. A revocation must name the same bucket and prefix as the grant.
 */
enum kv_status kv_role_grant(struct kv_client *client, const char *name, unsigned access, const char *bucket,
			     struct kv_slice prefix, unsigned timeout_ms, struct kv_error *err);
enum kv_status kv_role_revoke(struct kv_client *client, const char *name, unsigned access, const char *bucket,
			      struct kv_slice prefix, unsigned timeout_ms, struct kv_error *err);

/** Enables or disables authentication. KV_REFUSED: no user has the role admin. */
enum kv_status kv_auth_set(struct kv_client *client, bool enabled, unsigned timeout_ms, struct kv_error *err);

/** Who a node takes the client for. */
struct kv_login {
	const char *user; /* NULL: anonymous */
	bool by_certificate;
	bool auth_enabled;
	size_t role_count;
	const char *const *roles;
};

/** Needs no permission. TIMEOUT_MS 0 is the client's default. Free the result with kv_login_free (NULL is fine). */
enum kv_status kv_whoami(struct kv_client *client, unsigned timeout_ms, struct kv_login **ret_login,
			 struct kv_error *err);
void kv_login_free(struct kv_login *login);

/* ---- Listing ------------------------------------------------------------------------------------------------- */

struct kv_bucket {
	const char *name;
	uint32_t number;
	const struct kv_bucket_policy *policy;
};

/**
 * True if BUCKET, from kv_catalog_get, has strong writes and some node has yet to confirm it. Until then transactions can only read
 * in it.
 */
bool kv_bucket_is_unconfirmed(const struct kv_bucket *bucket);

/** True if BUCKET, from kv_catalog_get, was given the level KV_LEVEL_AVAILABLE. */
bool kv_bucket_is_available(const struct kv_bucket *bucket);

/** The default replies of BUCKET, from kv_catalog_get. KV_REPLIES_DEFAULT: it has none. */
enum kv_replies kv_bucket_replies(const struct kv_bucket *bucket);

struct kv_user {
	const char *name;
	bool has_password;
	uint32_t rate;
	size_t role_count;
	const char *const *roles; /* built-in ones first */
};

struct kv_grant {
	unsigned access;
	const char *bucket; /* as for kv_role_grant */
	struct kv_slice prefix;
};

struct kv_role {
	const char *name;
	size_t grant_count;
	const struct kv_grant *grants;
};

/** Entries are sorted by name. The built-in roles are not listed. */
struct kv_catalog {
	uint64_t version; /* number of changes so far */
	bool auth_enabled;
	size_t bucket_count, user_count, role_count;
	const struct kv_bucket *buckets;
	const struct kv_user *users;
	const struct kv_role *roles;
};

enum {
	KV_CATALOG_BUCKETS = 1,
	KV_CATALOG_USERS = 2,
	KV_CATALOG_ROLES = 4,
	KV_CATALOG_LOCAL = 8 /* accept what one node knows; needs no quorum */
};

/**
 * Lists the sections that FLAGS names (KV_CATALOG_*, or-ed): all entries, or only those called NAME. A name that does
 * not exist gives an empty list. Long lists are read in pages, so a change made meanwhile may or may not show. No
 * password hash is ever returned. Free the result with kv_catalog_free, which accepts NULL.
 */
enum kv_status kv_catalog_get(struct kv_client *client, unsigned flags, const char *name, unsigned timeout_ms,
			      struct kv_catalog **ret_catalog, struct kv_error *err);
void kv_catalog_free(struct kv_catalog *catalog);

#pragma GCC visibility pop

#ifdef __cplusplus
}
#endif

#endif
