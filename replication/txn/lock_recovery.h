/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finds the locks and the unfinished transaction records that were on the disk when this core started.
 *
 * For example, the power fails while a transaction has locked k. After the restart the lock is found and ended, although no
 * client asks for k.
 *
 * Lock wait queues live in memory (lock_queue.h). If all replicas of a key restart, nobody would end its lock until a client meets it. So a core
 * visits its partitions once after each start, and skips those without keys of a bucket that can have transactions. The due index names
 * what is unfinished (index/due.h). A partition whose index is not complete is read whole, a short page each tick.
 */
#ifndef KV_REPLICATION_TXN_LOCK_RECOVERY_H
#define KV_REPLICATION_TXN_LOCK_RECOVERY_H

#include "replication/core/core.h"

void lock_recovery_tick(struct node_core *core);

#endif
