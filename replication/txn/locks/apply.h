/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Sends the writes of an attempt that has committed to all their replicas, and so ends its locks (locks.h).
 *
 * Nothing is sent twice. A replica that misses its APPLY gets the write from the record if it has the lock (fate.h), and otherwise by a hint
 * (debt.h). If that leaves a key without a quorum, the record keeps its writes until its replicas have finished it (txn/release.h).
 *
 * It frees itself, and needs nothing of its arguments once it has started.
 */
#ifndef KV_REPLICATION_TXN_LOCKS_APPLY_H
#define KV_REPLICATION_TXN_LOCKS_APPLY_H

#include "replication/txn/locks/acquire.h"

/** Called once unless the core is freed first, and never within lock_apply_start. IS_STORED: a quorum has each write. */
typedef void lock_apply_fn(struct node_core *core, void *owner, bool is_stored);

/** ACQUIRE holds the keys of ORDER. WRITES has what the records have, in the order of the keys. */
void lock_apply_start(struct node_core *core, const struct lock_order *order, const struct acquire *acquire,
		      struct slice writes, lock_apply_fn *done, void *owner);

void lock_apply_free_all(struct node_core *core);

#endif
