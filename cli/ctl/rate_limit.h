/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How a bulk command slows down to the rate limit of a bucket or a user.
 *
 * The library waits for a limit only within the timeout of one request. With 256 requests in flight at 10 a second, most of them need
 * longer. A refusal has changed nothing, so the command sends such a request again, until Ctrl-C.
 */
#ifndef KV_CLI_CTL_RATE_LIMIT_H
#define KV_CLI_CTL_RATE_LIMIT_H

#include <kv/client.h>

#include "base/types.h"

/** Between a refusal and the next try. A limit saves up for longer (server/access/rate.h), so the pause wastes none of it. */
#define RATE_LIMIT_PAUSE_US (100 * USEC_PER_MSEC)

/** True if only a rate limit has stopped the request, and it has changed nothing. */
static inline bool rate_limit_refused(const struct kv_error *err)
{
	return err->status == KV_THROTTLED && !err->in_doubt;
}

/**
 * True, after a pause, if the request that has just ended with STATUS and ERR is to be sent again. False at once for any other
 * result, and after Ctrl-C.
 */
MUST_USE bool rate_limit_wait(enum kv_status status, const struct kv_error *err);

/** Runs CALL, which fills in *ERR, until no rate limit refuses it. Gives its last status. ERR is not NULL. */
#define RATE_LIMIT_RETRY(err, call)                                                                                \
	({                                                                                                         \
		enum kv_status last_status;                                                                        \
		do                                                                                                 \
			last_status = (call);                                                                      \
		while (rate_limit_wait(last_status, (err)));                                                       \
		last_status;                                                                                       \
	})

#endif
