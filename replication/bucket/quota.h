/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Size quotas of named buckets. A write never waits for other nodes, so the limit is soft.
 *
 * Each core estimates the size of a bucket as the cluster's total at the last census (census.h) plus the growth of its
 * own partitions since. It refreshes the total every QUOTA_REFRESH_US. It does so at once when it has refused a write,
 * or when its own growth, extrapolated to the cluster, has used half of the room that was left. Until a total arrives,
 * the core's own share stands for it. The estimate lags behind growth, so a burst can overshoot the quota.
 *
 * The core owns all memory here. Without a quota in the catalog, nothing is kept or sent.
 */
#ifndef KV_REPLICATION_BUCKET_QUOTA_H
#define KV_REPLICATION_BUCKET_QUOTA_H

#include "replication/op/op.h"

struct quota;

/** All private. */
struct quotas {
	struct quota *items; /* in order of number */
	uint32_t count;
	uint32_t spread; /* partitions of the cluster for each of this core's */
	usec_t asked_us;
	bool asking; /* a total is awaited */
	bool urgent;
};

extern const char quota_full_text[];

void quotas_release(struct node_core *core);

/** core->catalog is another snapshot. */
void quotas_set_catalog(struct node_core *core);

/** Asks for totals when they are due. */
void quotas_tick(struct node_core *core);

/** A CENSUS message from this node: a total is taken, and a request for sums shows what the next total will contain. */
void quotas_hear(struct node_core *core, const struct msg *m);

/** The keys and values of BUCKET in PARTITION have changed by BYTES on this node. */
void quotas_grown(struct node_core *core, uint16_t partition, uint32_t bucket, int64_t bytes);

/** True if the write OP stores a value that does not fit its bucket's quota. */
bool quota_refuses(struct node_core *core, const struct op *op);

#endif
