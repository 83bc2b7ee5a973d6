/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finds the locks and the unfinished transaction records that were on the disk when this core started.
 *
 * Lock wait queues live in memory (lock_queue.h). If all replicas of a key restart, nobody would end its lock until a client meets it. So a core
 * reads its partitions once after each start, a short page each tick, and skips those without keys of a bucket that can have
 * transactions.
 */
#ifndef KV_REPLICATION_TXN_SEARCH_H
#define KV_REPLICATION_TXN_SEARCH_H

#include "replication/core/core.h"

void txn_search_tick(struct node_core *core);

#endif
