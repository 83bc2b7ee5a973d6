/* SPDX-License-Identifier: Apache-2.0 */
/** Where `load` puts the keys of a Redis database, so that clients of the Redis port find them under the same number. */
#ifndef KV_CLI_DATA_REDIS_BUCKET_H
#define KV_CLI_DATA_REDIS_BUCKET_H

#include "cli/ctl/ctl.h"
#include "cli/text/json.h"

enum {
	REDIS_BUCKET_DATABASES = 16,      /* that need no setup on the Redis port */
	REDIS_BUCKET_KEY_SIZE_MAX = 4096, /* as in any bucket */
};

/** Appends the name of the bucket of database 0: the setting redis.bucket, or its default if the user may not read settings. */
void redis_bucket_name(struct ctl *ctl, struct buf *ret);

/** That of --bucket, or else the bucket behind DATABASE. The errors of kv_bucket_find. The client is open. */
enum kv_status redis_bucket_find(struct ctl *ctl, uint32_t database, uint32_t *ret, struct kv_error *err);

/**
 * The same, but it names the bucket on standard error, and creates a missing one as the port would. The object CHOSEN remembers the
 * buckets by the numbers of their databases. KV_REFUSED: another database has the same one.
 */
enum kv_status redis_bucket_choose(struct ctl *ctl, json_t *chosen, uint32_t database, uint32_t *ret,
				   struct kv_error *err);

void redis_bucket_forget(json_t *chosen, uint32_t database);

/** After KEY was not found in the default bucket: if a person is watching, and database 0 has the key, says where it is. */
void redis_bucket_hint(struct ctl *ctl, const char *key);

/** Opens a strong scan of the keys of BUCKET, without their values. */
enum kv_status redis_bucket_scan(struct ctl *ctl, uint32_t bucket, struct kv_scan **ret, struct kv_error *err);

/** Why no bucket can hold this KEY of Redis (static storage), or NULL. */
const char *redis_bucket_key_flaw(struct slice key);

/** Gives the unnamed bucket NUMBER strong writes as the Redis port would, if it is one of its databases 1 to 15. True if it did. */
bool redis_bucket_adopt(struct kv_client *client, uint32_t number, unsigned timeout_ms);

/** True if the Redis port gives NAME to the database with NUMBER. */
bool redis_bucket_is_database(const char *name, uint32_t number);

#endif
