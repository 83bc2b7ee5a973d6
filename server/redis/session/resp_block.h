/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A command that blocks until its keys have something for it (engine/resp_wait.h). It is a barrier.
 *
 * It is described like any other, and its operation runs once for each attempt. An attempt that finds nothing leaves `tally`
 * at 0, and writes the reply for a time-out. In an EXEC or a script there is only that one attempt, as in Redis.
 * The wait also ends when the client is gone, a grant is revoked, or the node shuts down or is stranded.
 * Only the first ends an attempt.
 */
#ifndef KV_SERVER_REDIS_BLOCK_H
#define KV_SERVER_REDIS_BLOCK_H

#include "server/redis/session/resp_steps.h"

/**
 * Runs CALL, which is described, until it finds a value of TYPE in one of its first KEY_COUNT keys. A TIMEOUT_MS of 0 is for
 * ever. Does nothing if the call has failed or is queued. Its plan's `committed` is resp_block_attempted.
 * GROUP and QUESTIONS are as in resp_waiter. With many keys, the operation gets a `waiter`.
 */
void resp_block_start(struct resp_call *call, uint32_t key_count, enum value_type type, uint64_t group,
		      const uint64_t *questions, uint64_t timeout_ms);
void resp_block_attempted(struct resp_call *call, bool changed);

/** True if an earlier attempt has found nothing. A key of another type is then no error, but as good as absent. */
bool resp_block_has_waited(const struct resp_call *call);

/** For resp_call_free. NULL is allowed. */
void resp_block_free(struct resp_block *block);

#endif
