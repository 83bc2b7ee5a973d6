/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Reads this node's held writes (replication/held/held.h) as one more page of an eventual scan (range.h).
 *
 * The problem: a get through a holder shows its held writes. A cache that invalidates by scanning would miss those keys.
 *
 * The algorithm: held rows are stored in the order of the data (model/held_row.h), so a SCAN reads the part of them that its page
 * can cover. They are read before the replicas' pages, because a write that lands between the two reads would otherwise be in neither.
 * No index lists them by key, so each page of a RANGE reads them all, which it does only while they are few.
 *
 * A page never ends at a row of another bucket or prefix, because its cursor would reveal that key. A damaged row stops the node.
 */
#ifndef KV_REPLICATION_RANGE_RANGE_HELD_H
#define KV_REPLICATION_RANGE_RANGE_HELD_H

#include "proto/scan_merge.h"

struct node_core;
struct range_held;

/** STATUS is KV_OK, or KV_UNSUPPORTED if a RANGE finds more held writes than it reads. */
typedef void range_held_fn(struct node_core *core, struct range_held *held, enum kv_status status);

/** The caller embeds one, and sets the public fields. What they point to stays valid until `done` runs or the read is cancelled. */
struct range_held {
	const struct msg_request *request;
	struct scan_merge *merge; /* empty; it gets the held writes as page 0 */
	uint16_t partition;       /* of a SCAN, */
	uint64_t count;           /* and about how many held writes that has */
	uint32_t rows;            /* that the page is meant to have */
	range_held_fn *done;
	/* Private. */
	uint64_t token;
	uint32_t leaf_end;
};

/** `done` runs in a later step. The request's cursor is valid. */
void range_held_read(struct node_core *core, struct range_held *held);

/** `done` will not run. Accepts a HELD that is zeroed or idle. */
void range_held_cancel(struct node_core *core, struct range_held *held);

#endif
