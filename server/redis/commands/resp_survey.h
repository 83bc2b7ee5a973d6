/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Counts the keys of databases for INFO and DBSIZE, in a time that does not depend on the size of the store.
 *
 * The census (replication/bucket/census.h) has each bucket's number of stored keys, which includes expired ones until
 * they are purged. So a survey then reads two pages of each database that has keys. The first comes from the key index,
 * and if it holds all keys, the figures are exact. The other comes from one local partition, where keys are in hash order.
 * It is a random sample, and gives the shares of the keys that have expired and that will.
 *
 * No request is repeated or counts as the user's, and the figures are the best that the replies allow. For the shard's
 * thread.
 */
#ifndef KV_SERVER_REDIS_SURVEY_H
#define KV_SERVER_REDIS_SURVEY_H

#include "base/types.h"
#include "server/redis/shared/resp_stats.h"

struct resp_call;

/**
 * Fills in the tallies of WANTED, of which the caller sets the databases and buckets. No page is read unless the census
 * finds more than STORED_MIN keys in a database. CALL has no `work`, and keeps running until DONE has returned. DONE may
 * write the reply or start queries. It is not called if the connection closes.
 */
void resp_survey_start(struct resp_call *call, const struct resp_figures *wanted, uint64_t stored_min,
		       void (*done)(struct resp_call *call, const struct resp_figures *figures));

#endif
