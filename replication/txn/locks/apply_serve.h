/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Stores committed writes at this core's replica, and ends their locks: for APPLY, or from the record if no APPLY has come (fate.h).
 *
 * A lock ends with its write, or if the replica has another base and so was not of the lock's quorum. A replica that cannot store the write
 * now keeps the lock. A message ends only the locks that it names, since its sender may not know how this node divides its keys.
 *
 * A job frees itself. It replies when its writes are durable, and lets those wait for another fsync. A malformed request gets no reply.
 */
#ifndef KV_REPLICATION_TXN_LOCKS_APPLY_SERVE_H
#define KV_REPLICATION_TXN_LOCKS_APPLY_SERVE_H

#include "replication/txn/locks/hold.h"

/** APPLY. */
void apply_serve_asked(struct node_core *core, node_id from, const struct msg *m);

/** RECORD has the writes of HOLD. It calls fate_note_job, never within this call. */
void apply_serve_record(struct node_core *core, struct hold *hold, const struct txn_record *record);

void apply_serve_free_all(struct node_core *core);

#endif
