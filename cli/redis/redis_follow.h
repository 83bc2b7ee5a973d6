/* SPDX-License-Identifier: Apache-2.0 */
/**
 * load --follow: keeps buckets equal to the databases of a running Redis server.
 *
 * Each round takes the names of the keys that have changed (redis_changes.h), and then reads those keys (redis_sync.h). A key that changes
 * again is named again, so after a round the copy has every change from before its start. Where names are lacking, the round
 * covers all keys: at first, and after a flush, a SWAPDB or a lost connection. A round that fails is repeated.
 */
#ifndef KV_CLI_REDIS_REDIS_FOLLOW_H
#define KV_CLI_REDIS_REDIS_FOLLOW_H

#include "cli/ctl/ctl.h"
#include "cli/redis/redis_url.h"

enum {
	REDIS_FOLLOW_REPORT_MS = 2000, /* between two lines with the lag */
	REDIS_FOLLOW_RETRY_MS = 1000,
	REDIS_FOLLOW_REST_MS_MAX = 10000, /* after large collections: reading one blocks Redis */
	REDIS_FOLLOW_LAST_TRIES = 3,      /* after Ctrl-C */
};

/** Runs until Ctrl-C or SIGTERM, catches up, compares, reports and returns the exit code. The client is open. OPTIONS are strong. */
int redis_follow(struct ctl *ctl, const struct redis_url *url, const struct kv_options *options);

#endif
