/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Keeps the due index (index/due.h) proportional to the records that need it: garbage collection, triggered by allocation.
 *
 * The problem: extending a TTL writes no row, so a later delete does not know where the key's row is. Such stale rows would stay until
 * they are due, which can take years.
 *
 * A partition's tally is its rows at the last count plus those added since. Its tree tells how many records have a TTL or are tombstones.
 * Once the tally exceeds PRUNE_COUNT_RATIO times those, the rows are counted by their names. If they exceed PRUNE_WALK_RATIO times, a walk
 * reads their records and leaves one row for each (replica/due_walk.h). So the work is proportional to the rows added and the keys
 * removed. A count also follows the drop of a bucket, and removes its rows.
 *
 * A partition without a stored tally is counted after each restart. Only large tallies are stored.
 * A stop forgets what was added since the last pass, which delays the next
 * count by as many rows. The core owns all memory, and nothing fails.
 */
#ifndef KV_REPLICATION_GC_PRUNE_H
#define KV_REPLICATION_GC_PRUNE_H

#include "base/types.h"

struct node_core;
struct pruner;

/** Goes on with the pass over this core's partitions, or begins one INTERVAL_US after the last. */
void prune_tick(struct node_core *core, usec_t interval_us);

void prune_release(struct node_core *core);

#endif
