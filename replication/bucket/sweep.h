/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Removes the records of dropped buckets from this core's partitions.
 *
 * A dropped bucket's number is never used again, and every node refuses it from the moment it knows of the drop. So its
 * records need no tombstones and no agreement: each replica removes its own, and discards whatever is pushed to it
 * later (replica.c).
 *
 * The counts of each partition (tree_usage.h) show where such records are. The key index names the values of a small bucket, and
 * the due index its tombstones. If any record is left after that, the sweep reads the partition page by page.
 * It removes each record through its slot, which keeps the caches and the hash tree right. It keeps nothing on disk.
 * It looks at the counts again every SWEEP_INTERVAL_US, so it resumes after a restart and also finds records that came
 * before the node knew of the drop. A store of an earlier release has no counts; the sweep has a scrub make them.
 */
#ifndef KV_REPLICATION_BUCKET_SWEEP_H
#define KV_REPLICATION_BUCKET_SWEEP_H

#include "base/buf.h"
#include "replication/core/call.h"

struct node_core;

/** Where the sweep looks for the records of a partition, in this order. */
enum sweep_source { SWEEP_KEY_INDEX, SWEEP_DUE_INDEX, SWEEP_RECORDS, SWEEP_THROUGH };

/** All private. */
struct sweep {
	uint32_t passed; /* partitions of this core that the present pass is through with */
	usec_t pass_us;  /* earliest start of the next pass */
	bool uncounted;  /* the pass has met a tree without counts */
	bool scanning;   /* a page is being read */
	bool passing;    /* a pass is under way */
	enum sweep_source source;
	struct buf cursor; /* behind the page; empty: the source is not begun */
	struct buf
		listed; /* the buckets whose key index this pass has read, for all partitions; the present one last */
	struct core_call removals; /* of the page */
	uint32_t in_flight;
};

void sweep_release(struct node_core *core);

/** core->catalog is another snapshot: the next pass does not wait. */
void sweep_set_catalog(struct node_core *core);

void sweep_tick(struct node_core *core);

#endif
