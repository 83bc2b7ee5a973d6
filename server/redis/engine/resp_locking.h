/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The locking method: the steps of a batch as one OP_TXN, which this node coordinates.
 *
 * The transaction's record keeps its results for a retry, but only up to steps_kept_max. So the request is
 * `recallable`: with larger results, or if it reads a collection with pages, it is refused, and the batch runs optimistically instead.
 */
#ifndef KV_SERVER_REDIS_LOCKING_H
#define KV_SERVER_REDIS_LOCKING_H

#include "server/redis/engine/resp_op.h"

/** FIRST heads its queue. None of the COUNT operations is a program. */
void resp_locking_start(struct resp_op *first, uint32_t count);

/** For each operation of the batch, beginning with the first. */
void resp_locking_cancel(struct resp_op *op);

#endif
