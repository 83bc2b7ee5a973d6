/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A replica's side of an ordered scan: LIST returns the node's copies of the keys in a range, for the partitions that
 * the request names. One core serves it for the whole node, so it costs one seek. The only core of a node takes the records
 * from its memory, and reads the page again, with the records, if one of them is not there.
 *
 * As for a read, a node refuses with KV_STALE unless it has the same replica set as the coordinator for each of those
 * partitions. Other refusals are KV_NOT_READY (the index is not complete), KV_UNSUPPORTED (the bucket has none),
 * KV_REFUSED (the bucket is dropped) and KV_OVERLOADED.
 *
 * The rows of dead keys that it passes are reported for removal (index_cleanup.h).
 */
#ifndef KV_REPLICATION_RANGE_LISTING_H
#define KV_REPLICATION_RANGE_LISTING_H

#include "base/ilist.h"
#include "replication/core/step.h"

struct node_core;
struct listing;

/** All private. */
struct listings {
	struct ilist all; /* of struct listing: those that wait for the disk */
	uint32_t count;
	uint32_t uncached; /* so many of the next ones read their records from the disk */
};

void listings_init(struct node_core *core);
void listings_release(struct node_core *core);

/** A LIST request. */
void listing_asked(struct node_core *core, node_id from, const struct msg *m);

#endif
