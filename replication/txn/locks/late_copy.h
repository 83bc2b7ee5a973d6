/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Ends the locks of a holder whose record no longer tells what it wrote.
 *
 * A quorum has all those writes by then. Still, the replica cannot just drop a lock. Suppose that T has committed with locks on A and B,
 * and that a read then gets the old value from C. B and C store the write, and the record drops it. If A now dropped its lock, it would give
 * the same read a second old answer.
 *
 * So the replica first reads the key from a quorum, past all locks, and stores the highest copy as a repair would.
 *
 * Each key is a job that frees itself. One that fails leaves its lock.
 */
#ifndef KV_REPLICATION_TXN_LOCKS_LATE_COPY_H
#define KV_REPLICATION_TXN_LOCKS_LATE_COPY_H

#include "replication/txn/locks/hold.h"

/** Returns the number of jobs that it has started. Each calls fate_note_job, never within this call. */
uint32_t late_copy_start(struct node_core *core, struct hold *hold);

/** After the operations are freed. */
void late_copy_free_all(struct node_core *core);

#endif
