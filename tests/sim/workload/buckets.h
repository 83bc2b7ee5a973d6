/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Uses the buckets that tests/sim/workload/catalog.h creates and drops, through any node and under all faults, and checks that:
 *  - a node that knew of a drop serves no request for that bucket;
 *  - a node that knew a bucket with strong writes acknowledges no eventual write to it;
 *  - a key that a strong put created is never reported absent, not even by a node that has not heard of its bucket's drop.
 *
 * At the end, check_settled.h checks that no record of a dropped bucket is left, and that each node's counts are right.
 */
#ifndef KV_SIM_BUCKETS_H
#define KV_SIM_BUCKETS_H

#include "replication/model/catalog.h"

struct sim;
struct sim_node;

#define SIM_BUCKET_USES_MAX 1024u
#define SIM_BUCKET_TOKENS   (UINT64_C(1) << 47) /* tokens of its requests begin here */

struct bucket_use {
	uint32_t bucket, key;
	uint16_t opcode;
	enum msg_level level;
	bool refusable; /* the node knew that the bucket was dropped, or that it refuses this write */
	bool exists;    /* a strong put of the key had been acknowledged when it was sent */
	bool created;   /* it is such a put, and was acknowledged */
};

struct sim_buckets {
	uint32_t count;
	struct bucket_use uses[SIM_BUCKET_USES_MAX];
};

/** Sends requests from now on, until the faults end. */
void sim_buckets_start(struct sim *sim);

/** A node replies to the request with TOKEN. */
void sim_buckets_replied(struct sim_node *n, uint64_t token, const struct msg *m);

#endif
