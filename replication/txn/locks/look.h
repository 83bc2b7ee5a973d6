/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Lets reads and scans see through this replica's locks.
 *
 * For example, k is 1, and T has locked it to write 2. A READ of k waits while the replica looks up T's record (fate.h). If T has
 * not committed, it had not when the read began, so the read gets 1. If it has, the replica stores 2 first. The read waits for no lock, and
 * aborts nobody. Usually APPLY ends its wait even sooner. A ballot's copy waits in the same way before it is refused.
 *
 * A scan reads the disk, where a key that T creates has no trace yet. So it first sends LOOK, which does the same for all locks in its range,
 * and waits until the disk has those writes.
 *
 * A read or a scan that cannot learn the holder's fate is refused. Everything here frees itself.
 */
#ifndef KV_REPLICATION_TXN_LOCKS_LOOK_H
#define KV_REPLICATION_TXN_LOCKS_LOOK_H

#include "replication/txn/locks/hold.h"

/** The hook lock_met (core/hooks.h). */
void look_for_read(struct node_core *core, struct key_lock *lock, struct parked *read);

/** LOOK. */
void look_asked(struct node_core *core, node_id from, const struct msg *m);

void look_free_all(struct node_core *core);

#endif
