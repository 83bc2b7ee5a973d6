/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Deletes the trees that have lost their root. A delete, an overwrite or an expiry touches only the root, and so takes constant time.
 *
 * Shard 0 of each node walks the page keys in its key index, in the partitions whose first reachable replica it is. It looks at one
 * key of each live tree, and skips the others.
 *
 *   an anchor whose owner holds something else   is deleted by a transaction that locks both, and so excludes a rename
 *   a page without an anchor                     is deleted by itself, because an anchor never comes back
 *
 * Nothing is stored about a pass, so any node may fail at any point. After an error, the tree is left to the next pass.
 */
#ifndef KV_REPLICATION_PAGES_SWEEPER_H
#define KV_REPLICATION_PAGES_SWEEPER_H

#include "replication/model/page_limits.h"
#include "replication/txn/call.h"

/** All private. */
struct sweeper {
	bool started;
	uint32_t bucket;
	struct buf first;      /* key at which the next scan begins */
	uint64_t tree, number; /* of the key that is examined */
	bool dead;             /* that tree has no anchor */
	struct blob *owner;
	struct txn_call call;
	uint32_t pending;
	struct txn_call deletes[SWEEPER_ROWS];
};

void sweeper_tick(struct node_core *core);

/** Before txns_release. */
void sweeper_release(struct node_core *core);

#endif
