/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Rate limits that hold across a cluster: a token bucket of which every node keeps a replica.
 *
 * A request may arrive at any node and must not wait for the others, and fixed shares would punish uneven load. So
 * each replica refills at the whole rate, and loses a token for every request admitted anywhere: at once for its own
 * node's, and with their next report for those of the others. Between two reports a node spends at most 1/N of the
 * tokens it sees, so N nodes that act at once do not overdraw the bucket. The bucket holds N report intervals plus
 * RATE_BURST_US, which lets one node alone reach the whole rate.
 *
 * A transaction may cost more than the bucket holds. It is admitted on credit, and all nodes refuse further requests
 * until the debt is repaid.
 *
 * Lost and late reports make replicas drift apart, and the node with the lowest balance would starve. Each report
 * therefore also pulls the receiver's balance a little towards the sender's. Nodes that cannot reach each other
 * enforce the whole limit each.
 *
 * Deterministic: no clock, I/O or lock. Time never goes back. A limit takes memory only while it is in use.
 */
#ifndef KV_SERVER_ACCESS_RATE_H
#define KV_SERVER_ACCESS_RATE_H

#include "base/hmap.h"
#include "proto/msg.h"

#define RATE_REPORT_US    (100 * USEC_PER_MSEC)
#define RATE_BURST_US     (200 * USEC_PER_MSEC)
#define RATE_RETRY_MIN_MS 10u                /* so that clients that obey the retry time do not spin */
#define RATE_LIMITS_MAX   (1u + BUCKETS_MAX) /* of one request: its user's and those of its named buckets */

/** One limit that applies to a request. */
struct rate_limit {
	uint64_t id;   /* the same on all nodes */
	uint32_t rate; /* requests a second; 0: there is no limit */
	uint32_t more; /* the request counts as 1 + more; it needs one token, and the rest may become a debt */
};

/** A zeroed struct is an empty table. */
struct rates {
	uint32_t peers;      /* public: the other nodes that may be admitting requests */
	struct hmap buckets; /* private */
};

void rates_release(struct rates *r);

/**
 * Admits a request that is subject to the COUNT LIMITS and returns 0. Otherwise it is charged to none of them, and
 * the result is the time to wait, because of the limit with the index *ret_which.
 */
MUST_USE usec_t rates_admit(struct rates *r, const struct rate_limit *limits, size_t count, usec_t now_us,
			    size_t *ret_which);

/** Charges a request that is part of one that was admitted. What the limits lack becomes a debt. */
void rates_charge(struct rates *r, const struct rate_limit *limits, size_t count, usec_t now_us);

/**
 * Call every RATE_REPORT_US. Returns what the other nodes need to know, for the caller to free, or NULL if
 * *ret_count is 0.
 */
struct rate_use *rates_report(struct rates *r, usec_t now_us, size_t *ret_count);

/** Takes one item of another node's report. */
void rates_hear(struct rates *r, const struct rate_use *use, usec_t now_us);

#endif
