/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Chooses the next batch of a queue, and its method. Any prefix of the queue would be correct, so this is about cost, but
 * for one rule: an operation that returns what it removed does not run directly, where a failover could lose its reply.
 * A batch grows until one of the rules in resp_batch.c ends it. By default a single step runs directly, operations on one key
 * run optimistically, and those on several keys take locks.
 */
#ifndef KV_SERVER_REDIS_BATCH_H
#define KV_SERVER_REDIS_BATCH_H

#include "server/redis/engine/resp_pipeline.h"

#define RESP_BATCH_STEPS 1024u
#define RESP_PATIENCE    2u /* lost commits after which a batch takes locks */

struct resp_batch {
	uint32_t count; /* at least 1 */
	enum resp_method method;
	uint32_t patience; /* see resp_op */
};

/** Q runs nothing, and is not empty. Sets `counted` in the operations of the batch. */
struct resp_batch resp_batch_form(struct resp_queue *q);

/** True if another method might succeed where that of OP has met FAILURE. */
bool resp_batch_has_fallback(struct resp_op *op, const struct msg_result *failure);

/** OP has lost its patience with optimism. So will others on its key, for a while. */
void resp_batch_note_contention(struct resp_op *op);

#endif
