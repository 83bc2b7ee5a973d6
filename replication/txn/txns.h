/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Transactions: two-phase locking with one decisive write, as a layer above the register
 * (docs/internals/consistency.md).
 *
 *   txn.h       coordinates one transaction; admit.h checks its request, steps.h computes it, response.h stores its result
 *   release.h   unlocks the keys once an attempt is over
 *   hold.h      queues the operations that meet a lock, and ends locks that are in the way or forgotten
 *   search.h    finds forgotten locks after a restart
 *   look.h      reads through a lock
 *   call.h      the requests to registers that all of them make
 *
 * This header has a core's state for all of them.
 */
#ifndef KV_REPLICATION_TXNS_H
#define KV_REPLICATION_TXNS_H

#include "replication/core/core.h"

struct txn_search {
	uint32_t passed; /* partitions of this core */
	bool scanning;
	struct blob *cursor; /* in the next one; NULL: its start */
};

struct txns {
	struct hmap holds; /* of struct hold, by bucket and key */
	struct buf woken;  /* IDs of operations that have stopped waiting for a lock, in the order they go on */
	struct ilist running, releases, looks;
	uint32_t count; /* of running */
	uint64_t bytes; /* of the values that they and the releases keep */
	struct txn_search search;
};

void txns_init(struct node_core *core);
void txns_release(struct node_core *core);

/** The hook of that name (core/hooks.h). */
void txns_locked(struct node_core *core, struct op *op, const struct record *rec);

#endif
