/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How a transaction asks the quotas of its buckets for room (bucket/quota.h). Each bucket is judged by the sum over its keys, after
 * the steps have run. So a transaction may move a value in a full bucket.
 */
#ifndef KV_REPLICATION_TXN_RESERVATION_H
#define KV_REPLICATION_TXN_RESERVATION_H

#include "replication/txn/steps.h"

/** True if what STEPS have written fits. It replaces their earlier reservations. Whatever the result, call txn_unreserve in the end. */
MUST_USE bool txn_reserve(struct node_core *core, struct steps *steps);

/** Gives the reservations back. COMMITTED: the writes are about to be stored. */
void txn_unreserve(struct node_core *core, struct steps *steps, bool committed);

#endif
