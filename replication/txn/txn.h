/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The coordinator of a transaction. Any core can be one, and a retry may run on another at the same time.
 *
 * An attempt locks all keys at once, which also returns their values. It runs the steps on these, and proposes the response and
 * the writes to the transaction's record. That succeeds only if nobody has aborted the attempt, which proves that it still holds
 * every lock. The client gets its response then, and the keys are rewritten afterwards (release.h). An aborted attempt is followed
 * by another of the same age, which takes over the locks that are left.
 *
 * A transaction that only reads first reads all keys twice. If nothing has changed, they all held these values in between, and
 * nothing is locked or stored. Otherwise it locks them, or, where a bucket is not confirmed yet, reads on until two rounds agree.
 *
 * TXN_OUTCOME proposes a cancellation to the record, and reports whichever decision stands.
 */
#ifndef KV_REPLICATION_TXN_TXN_H
#define KV_REPLICATION_TXN_TXN_H

#include "replication/core/core.h"

/** TXN or TXN_OUTCOME from CLIENT, which txn_admit has let in. It is answered exactly once. */
void txn_start(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us);

void txn_free_all(struct node_core *core);

#endif
