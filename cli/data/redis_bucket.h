/* SPDX-License-Identifier: Apache-2.0 */
/** Where `load` puts the keys of a Redis database, so that clients of the Redis port find them under the same number. */
#ifndef KV_CLI_DATA_REDIS_BUCKET_H
#define KV_CLI_DATA_REDIS_BUCKET_H

#include "cli/ctl/ctl.h"

/** Appends the name of the bucket of database 0: the setting redis.bucket, or its default if the user may not read settings. */
void redis_bucket_name(struct ctl *ctl, struct buf *ret);

/**
 * The bucket behind DATABASE, which is named on standard error. A missing bucket for database 0 is created as the port
 * would create it. The client is open.
 */
MUST_USE enum kv_status redis_bucket_choose(struct ctl *ctl, uint32_t database, uint32_t *ret,
					    struct kv_error *err);

/** Gives the unnamed bucket NUMBER strong writes as the Redis port would, if it is one of its databases 1 to 15. True if it did. */
bool redis_bucket_adopt(struct kv_client *client, uint32_t number, unsigned timeout_ms);

#endif
