/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The catalog of buckets, users and roles, as an immutable snapshot.
 *
 * Every request consults the catalog, so reading it takes no lock and no I/O: a change makes a new snapshot
 * (catalog_rules.h), and all shards of a node share it. Lookups are binary searches. Everything that a snapshot
 * points to lives as long as a reference to it is held. Any thread may read it, take a reference or give one back.
 */
#ifndef KV_REPLICATION_CATALOG_H
#define KV_REPLICATION_CATALOG_H

#include "base/arena.h"
#include "proto/msg.h"
#include "replication/model/model_limits.h"

#define ROLE_ADMIN   "admin"
#define ROLE_MONITOR "monitor"
#define ROLE_BACKUP  "backup" /* built in, unless the catalog has a role of that name */

/** For clients of a node that does not know the catalog yet. */
#define CATALOG_UNKNOWN_TEXT "the node is still fetching the catalog of buckets and users; try again shortly"

struct catalog_bucket {
	struct slice name;
	uint32_t number; /* never given to another bucket */
	struct bucket_policy policy;
	hlc_t bound; /* of a bucket with strong writes: above all its versions without a ballot; 0: not confirmed yet */
};

static inline bool catalog_bucket_is_unconfirmed(const struct catalog_bucket *b)
{
	return b->policy.strong_writes && b->bound == 0;
}

/** Databases 1 to DATABASES_MAX of the Redis port get a name when they need transactions. */
enum { DATABASES_MAX = 15, DATABASE_NAME_SIZE = sizeof "redis-database15" };

/**
 * That name, in TEXT; empty for other numbers. Native clients have always been free to write to these numbers at any level, so a
 * bucket with strong writes that has such a number and its name promotes their writes. The name alone says so, and backups keep it.
 */
struct slice catalog_database_name(uint32_t number, char text[DATABASE_NAME_SIZE]);
struct slice catalog_database_second_name(uint32_t number, char text[DATABASE_NAME_SIZE]);

/** A number without a name that is confirmed in advance for the bucket that will get it (catalog/catalog_spare.h). */
struct spare_bucket {
	uint32_t number; /* 0: there is none */
	hlc_t bound;     /* as of a bucket with strong writes */
};

static inline bool spare_bucket_is_unconfirmed(const struct spare_bucket *s)
{
	return s->number != 0 && s->bound == 0;
}

/** Whether the cluster is archived, and by whom. Once that has ended, only the token remains. */
struct archive_state {
	uint32_t token; /* counts the archivers */
	bool active;
	uint32_t interval_ms;
	uint64_t retention_ms, retention_bytes; /* of the journal of all buckets */
	uint64_t since_ms, locked_ms;           /* when the first archiver, and this one, took the lock */
	struct slice name;
};

/** The same for a standby. A full restore also takes a token, and leaves its source here while `active` is false. */
struct standby_state {
	uint32_t token; /* counts its writers */
	bool active;
	bool exclusive; /* only its writer may change the catalog. Not set if the standby began without a token */
	uint32_t first; /* the token of the first writer for this source */
	struct slice source;
};

struct catalog_grant {
	bool all_buckets;
	uint32_t bucket; /* a number, which need not have a name; 0 with all_buckets */
	uint32_t access; /* ACCESS_*, not 0 */
	struct slice prefix;
};

struct catalog_role {
	struct slice name;
	uint32_t grant_count;
	const struct catalog_grant *grants;
};

/** A password that was replaced and is still accepted for a while. */
struct old_password {
	struct slice hash; /* empty: there is none, and the rest is 0 */
	uint64_t since;    /* what catalog_user.since was */
	uint64_t until_ms; /* since 1970, by the machines' clocks */
};

struct catalog_user {
	struct slice name;
	struct slice hash; /* empty: the user has no password */
	uint64_t since;    /* catalog version that added the user or last set the password */
	struct old_password old;
	uint32_t rate; /* requests a second, across the cluster; 0: no limit */
	bool admin;    /* the built-in roles */
	bool monitor;
	bool backup;
	uint16_t role_count;
	uint16_t roles[USER_ROLES_MAX]; /* indexes into catalog.roles, ascending */
};

struct catalog {
	uint64_t version; /* counts the changes; 0: there has been none */
	bool auth_enabled;
	uint32_t bucket_count, user_count, role_count, dropped_count;
	uint32_t unconfirmed_count; /* of the buckets and the spare one */
	struct spare_bucket spare;
	struct archive_state archive;
	struct standby_state standby;
	const struct catalog_bucket *buckets; /* these three are sorted by name */
	const struct catalog_user *users;
	const struct catalog_role *roles; /* without the built-in ones */
	const uint32_t *dropped;          /* numbers of dropped buckets, ascending */
	uint64_t recent[CATALOG_RECENT];  /* ID of the change that made version V, at V % CATALOG_RECENT */
	struct slice image;               /* all of the above, encoded (catalog_image.h) */

	/* private */
	const struct catalog_bucket **by_number;
	struct arena memory;
	_Atomic uint32_t refs;
};

/** The catalog of version 0. Static storage; references to it are allowed and not needed. */
const struct catalog *catalog_empty(void);

/** Takes a reference and returns C; gives one back. NULL is allowed. */
const struct catalog *catalog_ref(const struct catalog *c);
void catalog_unref(const struct catalog *c);

/** Lookups. NULL: there is none. A number without a name is an ordinary bucket that has no policy. */
const struct catalog_bucket *catalog_bucket_named(const struct catalog *c, struct slice name);
const struct catalog_bucket *catalog_bucket_numbered(const struct catalog *c, uint32_t number);
const struct catalog_user *catalog_user_named(const struct catalog *c, struct slice name);
const struct catalog_role *catalog_role_named(const struct catalog *c, struct slice name);

/** The bucket with the INDEX-th lowest number. */
static inline const struct catalog_bucket *catalog_bucket_in_order(const struct catalog *c, uint32_t index)
{
	KV_ASSERT(index < c->bucket_count);
	return c->by_number[index];
}

static inline bool catalog_is_spare(const struct catalog *c, uint32_t number)
{
	return number != 0 && number == c->spare.number;
}

/** A number for a new bucket, made of random BITS. */
static inline uint32_t catalog_pick_number(uint64_t bits)
{
	return BUCKET_PICKED_FIRST + (uint32_t)(bits % (BUCKET_PICKED_END - BUCKET_PICKED_FIRST));
}

/**
 * The number of the bucket behind DATABASE, which is not 0. It is the same number, unless that was dropped and another bucket has the
 * database's name now, as after a restore. C may be NULL.
 */
uint32_t catalog_database_bucket(const struct catalog *c, uint32_t database);

/** True if NUMBER belonged to a bucket that was dropped. This is permanent. */
bool catalog_is_dropped(const struct catalog *c, uint32_t number);

/**
 * True if USER, an entry of C, has all of ACCESS to KEY in BUCKET. Given a prefix as KEY, it answers for every key
 * with that prefix. An admin has all access, and the role backup reads. It does not look at auth_enabled.
 */
bool catalog_allows(const struct catalog *c, const struct catalog_user *user, uint32_t bucket, struct slice key,
		    uint32_t access);

/** True if USER has ACCESS to at least one prefix of BUCKET. */
bool catalog_allows_some(const struct catalog *c, const struct catalog_user *user, uint32_t bucket,
			 uint32_t access);

/** In COUNT entries of SIZE bytes, each beginning with its name: the index of the first that is not below NAME. */
uint32_t catalog_position(const void *entries, uint32_t count, size_t size, struct slice name);

#endif
