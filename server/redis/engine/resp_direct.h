/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The direct method: one request for each step of an operation, at the operation's level.
 *
 * The steps run in a sliding window, which narrows as results grow, and their results are taken in order. Steps on one key
 * wait for each other. After a failure nothing more is sent, and the operation ends when no request is in flight.
 */
#ifndef KV_SERVER_REDIS_DIRECT_H
#define KV_SERVER_REDIS_DIRECT_H

#include "server/redis/engine/resp_op.h"

void resp_direct_start(struct resp_op *op);
void resp_direct_cancel(struct resp_op *op);

#endif
