/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Size quotas of named buckets. A write never waits for other nodes, so the limit is soft.
 *
 * A write is judged by how much it makes its bucket grow, so one that does not grow always passes. All writes ask quota_reserve: a ballot
 * once it knows the old value and the new one, a transaction for the sum of its keys (txn/reservation.h). A put without a ballot does not
 * know the old value, and reserves its whole size. If that does not fit, a strong put takes a ballot, and an eventual one reads this
 * node's copy (overwrite.h). Expired keys stop counting when feed/expiry.h has replaced them with tombstones. Without a quorum,
 * index/expired_bytes.h and held/held_expiry.h subtract them.
 *
 * Each core estimates the size of a bucket as the cluster's total at the last census (census.h), plus the growth of its own
 * partitions, held writes and losers since, plus what it has admitted and not seen stored. It refreshes the total every QUOTA_REFRESH_US. It does so at once
 * when a reservation has failed, or when its own growth, extrapolated to the cluster, has used half of the room that was left. Until a total
 * arrives, the core's own share stands for it. Cores do not see each other's reservations, so a burst through several can overshoot the quota.
 *
 * The core owns all memory here. Without a quota in the catalog, nothing is kept or sent.
 */
#ifndef KV_REPLICATION_BUCKET_QUOTA_H
#define KV_REPLICATION_BUCKET_QUOTA_H

#include "replication/core/core.h"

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

void quotas_release(struct node_core *core);

/** core->catalog is another snapshot. */
void quotas_set_catalog(struct node_core *core);

/** Asks for totals when they are due. */
void quotas_tick(struct node_core *core);

/** A CENSUS message from this node: a total is taken, and a request for sums shows what the next total will contain. */
void quotas_hear(struct node_core *core, const struct msg *m);

/** The keys and values of BUCKET in PARTITION have changed by BYTES on this node. */
void quotas_grown(struct node_core *core, uint16_t partition, uint32_t bucket, int64_t bytes);

bool quota_is_set(const struct node_core *core, uint32_t bucket);

/** True if some bucket has used more than half of its quota, or a write has just not fitted. */
bool quotas_are_tight(const struct node_core *core);

/** The size of BUCKET in the cluster at the last census; 0 if it has no quota. */
uint64_t quota_used(const struct node_core *core, uint32_t bucket);

/**
 * True if a write may make BUCKET grow by BYTES, which is always so unless they are above 0. They then count until the next call
 * with the same HELD, which is 0 at first. A write that ends must give its reservation back, by reserving 0.
 */
MUST_USE bool quota_reserve(struct node_core *core, uint32_t bucket, int64_t bytes, uint32_t *held);

/** A transaction has committed a growth of BYTES, which other cores may store. It counts until a census has it. */
void quota_committed(struct node_core *core, uint32_t bucket, int64_t bytes);

#endif
