/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Applies the rate limits of users and buckets to clients' requests, and exchanges their use with the other nodes.
 * server/access/rate.h has the algorithm.
 *
 * All shards of a node share one table, under a lock that only requests with a limit take. A request is charged on the
 * node that received it from the client. Limits exist only in the catalog, so no report is sent below its feature
 * level.
 */
#ifndef KV_SERVER_SHARD_THROTTLE_H
#define KV_SERVER_SHARD_THROTTLE_H

#include "server/access/caller.h"

struct shard;
struct throttle;

/** Never NULL. */
struct throttle *throttle_new(void);

/** NULL is allowed. */
void throttle_free(struct throttle *t);

/** Charges REQUEST. Otherwise KV_THROTTLED, with the reason and the time until a retry. On the thread of S. */
enum kv_status throttle_admit(struct shard *s, struct caller *caller, const struct catalog *catalog,
			      const struct msg *request, struct error *err, uint32_t *ret_wait_ms);

/** Charges one key to the user alone, for work that uses no bucket. */
enum kv_status throttle_admit_user(struct shard *s, struct caller *caller, const struct catalog *catalog,
				   struct error *err);

/** For a script that comes to use BUCKET: charges one key. The user's limit refuses it only if it IS_FIRST. */
enum kv_status throttle_enter(struct shard *s, struct caller *caller, const struct catalog *catalog,
			      uint32_t bucket, bool is_first, struct error *err);

/** Charges COUNT further keys, even if that runs up a debt. */
void throttle_charge(struct shard *s, struct caller *caller, const struct catalog *catalog, uint32_t bucket,
		     uint32_t count);

/** Sends this node's report. On shard 0, every RATE_REPORT_US. */
void throttle_report(struct shard *s);

/** Takes the report of another node. Any thread. */
void throttle_hear(struct throttle *t, const struct msg_rate_report *report);

#endif
