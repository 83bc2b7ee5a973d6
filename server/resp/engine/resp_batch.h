/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Chooses the next batch of a queue, and its method. Any prefix of the queue would be correct, so this is about cost, but
 * for one rule: an operation that returns what it removed does not run directly, where a failover could lose its reply.
 *
 *   - Consecutive operations on one key run optimistically, and so share one ballot. Under contention they lock.
 *     A lone write to a collection joins those that already run so on its key.
 *   - Operations on several keys form one transaction, if their bucket has transactions.
 *     But many short pipelines in one data centre share round trips anyway, and write more cheaply one key at a time.
 *   - A hot key gets a batch of its own. A transaction would hold its lock for several round trips, while single requests
 *     of many connections share ballots.
 *   - Many consecutive reads get a batch of their own, which needs no locks.
 */
#ifndef KV_SERVER_RESP_BATCH_H
#define KV_SERVER_RESP_BATCH_H

#include "server/resp/engine/resp_pipeline.h"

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

/** OP has lost its patience with optimism. So will others on its key, for RESP_CONTENDED_US. */
void resp_batch_note_contention(struct resp_op *op);

#endif
