/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A request that the Redis port sends for several connections at once, so that it must outlive any of them.
 *
 * It waits for admission and is retried like the request of a task (resp_task.h), under one request ID. It passes no
 * access check and no rate limit: the commands for which it is sent have. For the shard's thread.
 */
#ifndef KV_SERVER_RESP_ERRAND_H
#define KV_SERVER_RESP_ERRAND_H

#include "server/resp/resp_port.h"
#include "server/resp/session/resp_task.h"
#include "server/shard/shard.h"

struct resp_errand;

/**
 * Takes the last result, possibly from inside resp_errand_start. IN_DOUBT: the write may have been applied. It may free the
 * errand, but may not call a core.
 */
typedef void resp_errand_fn(struct resp_errand *errand, const struct msg_result *result, bool in_doubt);

struct resp_errand {
	struct msg m;   /* passes msg_check; what it points to outlives the errand */
	uint64_t owner; /* request_owner, for a write */
	hlc_t floor;    /* a write is ordered after this time */
	resp_errand_fn *done;

	/* private */
	struct shard *shard;
	struct node_waiter waiter;
	struct admission_ticket ticket;
	struct loop_timer timer;
	struct resp_attempts attempts;
};

/** The public fields of ERRAND are set, and the others are zero. Not from inside a reply. */
void resp_errand_start(struct resp_errand *errand, struct shard *shard);

/** Forgets an errand that is not done. Only when the loop has ended. */
void resp_errand_abandon(struct resp_errand *errand);

#endif
