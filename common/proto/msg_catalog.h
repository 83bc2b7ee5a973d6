/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Messages about the catalog of buckets, users and roles. Included by proto/msg.h.
 */
#ifndef KV_PROTO_MSG_CATALOG_H
#define KV_PROTO_MSG_CATALOG_H

#include "proto/msg_types.h"

/** Defaults and limits of a named bucket. 0 means "none" in every field. */
struct bucket_policy {
	enum msg_level level;  /* for requests that name no level */
	uint32_t staleness_ms; /* set exactly when level is LEVEL_BOUNDED */
	enum msg_acks acks;
	enum msg_replies replies; /* for eventual reads that name none */
	uint64_t ttl_ms;
	uint64_t quota_bytes;
	uint64_t retention_ms, retention_bytes; /* of the change feed; the size is that on each node */
	uint32_t rate;                          /* requests a second, across the cluster */
	bool strong_writes;                     /* fixed at creation */
	bool promotes; /* a write at another level runs as a strong one, and is not refused; see catalog_database_name */
	bool no_index; /* fixed at creation: its keys are not indexed, so it has no ordered scans */
	/* A node that is cut off evaluates Redis commands on what it has. Needs LEVEL_EVENTUAL, ACKS_ANY and strong_writes. */
	bool available;
};

/** The parts of a policy that CATALOG_BUCKET_SET replaces. */
enum {
	POLICY_LEVEL = 1, /* with staleness_ms and available */
	POLICY_ACKS = 2,  /* a value other than ACKS_ANY also clears available */
	POLICY_TTL = 4,
	POLICY_QUOTA = 8,
	POLICY_RATE = 16,
	POLICY_RETENTION = 32,
	POLICY_RETENTION_SIZE = 64,
	POLICY_REPLIES = 128,
	POLICY_ALL = 255,
};

/** What a grant allows. Neither includes the other. */
enum { ACCESS_READ = 1, ACCESS_WRITE = 2, ACCESS_ALL = 3 };

/** Numbers never change. The comments name the fields of struct catalog_change that each kind uses. */
enum catalog_kind {
	CATALOG_BUCKET_CREATE = 1, /* name, number, policy */
	CATALOG_BUCKET_SET = 2,    /* name, fields, policy */
	CATALOG_BUCKET_DROP = 3,   /* name; a number other than 0 must be the bucket's */
	CATALOG_USER_ADD = 4,      /* name, hash (empty: no password), rate */
	CATALOG_USER_REMOVE = 5,   /* name */
	CATALOG_USER_PASSWORD = 6, /* name, hash */
	CATALOG_USER_RATE = 7,     /* name, rate */
	CATALOG_USER_GRANT = 8,    /* name, role */
	CATALOG_USER_REVOKE = 9,   /* name, role */
	CATALOG_ROLE_ADD = 10,     /* name */
	CATALOG_ROLE_REMOVE = 11,  /* name */
	CATALOG_ROLE_GRANT = 12,   /* name, access, prefix, and all_buckets or bucket or else number */
	CATALOG_ROLE_REVOKE = 13,  /* the same */
	CATALOG_AUTH_ENABLE = 14,
	CATALOG_AUTH_DISABLE = 15,
	CATALOG_ADMIN_RESET = 16, /* name, hash: adds the user if necessary, sets the password, grants admin */
	CATALOG_USER_REHASH = 17, /* name, hash, and in `prefix` the hash that it replaces; logins stay valid */
	/* These four have a token in `number`: the next one to begin, and the present one to end. */
	CATALOG_ARCHIVE_LOCK =
		18, /* prefix: the archiver's name; rate: ms between archive marks; the policy's retention; bound: now */
	CATALOG_ARCHIVE_END = 19,
	CATALOG_STANDBY_BEGIN = 20, /* prefix: the source; in a map, fields: 1 if it is exclusive */
	CATALOG_STANDBY_END = 21,
	CATALOG_USER_ROTATE =
		22,            /* name, hash; the old password stays valid for the policy's ttl_ms from `bound` */
	CATALOG_RESTORE = 23,  /* number: the next token of a standby; prefix: what is restored */
	CATALOG_KINDS,         /* clients may ask for those below */
	CATALOG_CONFIRM = 128, /* bound: for every bucket with strong writes that has none yet */
	CATALOG_SPARE = 129,   /* number (0: none) and bound of the spare bucket */
	CATALOG_FIRST_ADMIN =
		130, /* in a first map. name, hash: adds an admin and enables users; also as CATALOG_SPARE */
};

static inline bool catalog_kind_is_archival(enum catalog_kind kind)
{
	return (kind >= CATALOG_ARCHIVE_LOCK && kind <= CATALOG_STANDBY_END) || kind == CATALOG_RESTORE;
}

/** In place of a standby's token, on the CATALOG_ADMIN_RESET that a node makes of its file reset-admin. */
#define STANDBY_TOKEN_RESET UINT32_MAX

/** One change of the catalog. */
struct catalog_change {
	enum catalog_kind kind;
	struct slice name; /* of the bucket, user or role */
	uint32_t number;
	uint32_t fields; /* POLICY_* */
	struct bucket_policy policy;
	struct slice hash; /* of a password; opaque text */
	uint32_t rate;
	struct slice role;
	uint32_t access; /* ACCESS_* */
	bool all_buckets;
	struct slice bucket; /* a name */
	struct slice prefix;
	bool has_password; /* lists only, in place of the hash */
	bool unconfirmed;  /* lists only: a bucket with strong writes has no bound yet */
	hlc_t bound;       /* only in maps and on disk */
};

/** True if CHANGE gives or resets a bucket's `replies`. */
static inline bool catalog_change_has_replies(const struct catalog_change *change)
{
	return change->policy.replies != REPLIES_DEFAULT ||
	       (change->kind == CATALOG_BUCKET_SET && (change->fields & POLICY_REPLIES));
}

/** OP_CATALOG_CHANGE. The reply is a msg_result. */
struct msg_catalog_change {
	struct catalog_change change;
	struct slice password;  /* clear text, which the server turns into change.hash before the core sees it */
	uint32_t deadline_ms;   /* 0 = CHANGE_DEADLINE_MS */
	uint32_t standby_token; /* as in a write; of CATALOG_STANDBY_BEGIN: the one that it asks for */
};

enum catalog_section { CATALOG_BUCKETS = 1, CATALOG_USERS = 2, CATALOG_ROLES = 3 };

/**
 * OP_CATALOG_LIST and its reply: one page of a section, in order of name. An entry is listed as the changes that
 * would create it, such as a USER_ADD followed by a USER_GRANT for each role. A page never splits an entry.
 */
struct msg_catalog_list {
	enum catalog_section section;
	struct slice name;  /* only this entry; empty: all */
	struct slice after; /* only names above this one */
	bool latest;        /* confirm with a quorum that this node's catalog is the newest */
	uint32_t deadline_ms;
	/* reply */
	enum kv_status status;
	struct slice message;
	uint64_t version;
	bool auth_enabled;
	bool more;
	uint32_t count;
	const struct catalog_change *items;
};

/** OP_CATALOG_SYNC, OP_CATALOG_PULL and their replies, between nodes. */
struct msg_catalog_sync {
	uint64_t version;   /* SYNC: wanted; its reply: in force on all shards. PULL: what the sender has */
	uint32_t core;      /* SYNC reply from a shard to shard 0 of its own node: which shard */
	hlc_t bound;        /* SYNC reply: above every version that the sender has used; 0: not told */
	uint32_t written;   /* SYNC from a shard to shard 0 of its own node: a client writes to this spare bucket */
	struct slice image; /* PULL reply: a newer catalog; travels as the frame's value */
};

#define RATE_USES_MAX 256u /* in one report */

/** What one node has admitted under one rate limit (server/access/rate.h). */
struct rate_use {
	uint64_t id;
	uint32_t rate;   /* requests a second; not 0 */
	uint32_t used;   /* requests admitted since the sender's last report */
	int64_t balance; /* of the sender's token bucket, in millionths of a request */
};

/** OP_RATE_REPORT, between nodes. It has no reply, and the server takes it before any core. */
struct msg_rate_report {
	uint32_t count;
	const struct rate_use *uses;
};

#endif
