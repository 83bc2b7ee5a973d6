/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Deletes the trees that have lost their root. A delete, an overwrite or an expiry touches only the root, and so takes constant time.
 *
 * Shard 0 of each node walks the page keys in its key index, in the partitions whose first reachable replica it is:
 *
 *   an anchor whose owner holds something else   is deleted by a transaction that locks both, and so excludes a rename
 *   a page without an anchor                     is deleted by itself, because an anchor never comes back
 *
 * A replica that replaces a root reports the tree with SWEEP, and the node that finds it dead reports it to all others. Each report leads
 * to a walk over that one tree, so the time does not depend on the number of live trees. Reports are only hints, and may be lost.
 * So one more walk, the patrol, slowly looks at one key of every tree. Nothing is stored, and any node may fail at any point.
 *
 * Both rules trust strong reads. An unsafe recovery may have lost the anchor of a live tree, so nothing is swept while deletes.keep_pages is on.
 */
#ifndef KV_REPLICATION_PAGES_SWEEPER_H
#define KV_REPLICATION_PAGES_SWEEPER_H

#include "replication/model/page_limits.h"
#include "replication/txn/call.h"

/* All three structs are private. */

struct sweeper_report {
	struct ilink link;
	uint32_t bucket, tries;
	uint64_t tree;
	usec_t due_us;
	bool is_own; /* no other node knows of it */
};

struct sweeper_walk {
	struct sweeper_report *report; /* NULL: it is the patrol, or idle */
	uint32_t bucket;
	struct buf first;      /* key at which the next scan begins */
	uint64_t tree, number; /* of the key that is examined */
	bool dead;             /* that tree has no anchor */
	bool failed;           /* a request about it */
	struct blob *owner;
	struct txn_call call;
	uint32_t pending;
	struct sweeper_delete {
		struct txn_call call;
		struct sweeper_walk *walk;
	} deletes[SWEEPER_ROWS];
};

struct sweeper {
	struct sweeper_walk *walks; /* SWEEPER_WALKS, the patrol first; NULL if this core does not sweep */
	struct ilist reports;
	uint32_t report_count;
};

/** The replica replaces a collection. */
void sweeper_stored(struct node_core *core, const struct stored_change *change);

/** A SWEEP request. */
void sweeper_asked(struct node_core *core, node_id from, const struct msg *m);

void sweeper_tick(struct node_core *core);

/** Before txns_release. */
void sweeper_release(struct node_core *core);

#endif
