/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Confirms new buckets with strong writes, in which transactions cannot lock keys until then, and the spare bucket
 * (catalog_spare.h). Runs on shard 0.
 *
 * A node that has not heard of such a bucket still writes to its number without a ballot, and one of those versions could replace a
 * lock. So while the catalog has an unconfirmed bucket, each core reports a bound: a clock reading above every version that it has
 * issued, sent or stored. From then on it admits no such write, also after a restart, because the catalog is durable. Each node sends the
 * highest bound of its cores to the lowest node of the map. Once that one has all bounds, it proposes the highest as CATALOG_CONFIRM.
 * Locks take ballots above it, so hints, repair and moves cannot bring anything that replaces a lock.
 *
 * A bound counts only if it was reported under a map with the same nodes and unconfirmed buckets as the one that the proposal follows.
 * So a removed node can have handed nothing to the others since. A node that joins later can only fetch a catalog that has the bucket.
 *
 * Nothing here is durable: reports are repeated until the catalog shows the result.
 */
#ifndef KV_REPLICATION_CATALOG_CONFIRM_H
#define KV_REPLICATION_CATALOG_CONFIRM_H

#include "proto/msg.h"

struct node_core;

struct reported_bound {
	uint64_t epoch; /* of the map that it was reported under; 0: none */
	hlc_t bound;
};

struct catalog_confirm {
	struct reported_bound cores[SHARDS_MAX]; /* since this node's last report */
	struct reported_bound nodes[NODES_MAX];  /* on the lowest node */
	uint64_t subject;                        /* hash of the map's nodes and the unconfirmed buckets */
	uint64_t first_epoch, last_epoch;        /* of the maps in which it was seen */
	usec_t asked_us;                         /* when the cores were last asked */
};

/** Any OP_CATALOG_SYNC or its reply, from a core of this node or from another node. */
void catalog_confirm_heard(struct node_core *core, node_id from, const struct msg *m);

void catalog_confirm_tick(struct node_core *core);

#endif
