/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Strong writes of the workload in the form of UPDATE requests, and what their responses add to the history.
 *
 * A put, delete, addition or append means the same in either form, so every checker judges it. The form also has what
 * only UPDATE offers: the previous value, exact comparison, and changes of the time to live. On a counter that is kept in a
 * hash, an addition is a command on a collection.
 */
#ifndef KV_SIM_UPDATE_H
#define KV_SIM_UPDATE_H

#include "proto/msg.h"
#include "verify/history.h"

struct sim;

/** True if OP is sent as an UPDATE. */
bool update_is_used(const struct sim *sim, const struct history_op *op);

/** Turns M, the plain request for OP, into an UPDATE. VALUE holds M's value, and may grow. */
void update_request(struct sim *sim, const struct history_op *op, struct buf *value, struct msg *m);

/** Records the previous value or the number in R, the successful response to OP. */
void update_done(struct sim *sim, struct history_op *op, const struct msg_result *r);

#endif
