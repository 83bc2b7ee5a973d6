/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The time by which kvctl judges expiry. If it used its own machine's clock, and that were an hour ahead, an export or a restore
 * would drop every key with less than an hour to live.
 *
 * Every client learns the cluster's clock from the nodes' responses. Usually this machine agrees with that. If it does not, and
 * no clock.offset explains that, one of the two is wrong, and the majority of the nodes decides. That needs the role monitor.
 *
 * A lone node, or one that the user cannot compare with others, may be the wrong one. The clocks are then in dispute. Whatever computes
 * a TTL gets the earlier time, which cuts none short, and the user gets a warning.
 *
 * The client is open. No call fails: while no node has responded, the time is this machine's, with a warning. For one thread.
 */
#ifndef KV_CLI_CLUSTER_CLUSTER_TIME_H
#define KV_CLI_CLUSTER_CLUSTER_TIME_H

#include "base/types.h"
#include "cli/ctl/ctl.h"

/** Zero-initialised, it asks the cluster at its first use, and now and then after that. Private; it owns nothing. */
struct cluster_time {
	usec_t read_us; /* by clock_boot_us; 0: never */
	uint64_t now_ms, wall_ms;
	uint64_t offset_ms; /* clock.offset, as far as it is known */
	int64_t dispute_ms; /* how far an unconfirmed clock of the nodes is ahead of this machine's; 0: no dispute */
};

/** The cluster's clock, which its expiry times and versions use. It includes clock.offset. */
uint64_t cluster_time_now_ms(struct cluster_time *t, struct ctl *ctl);

/** The time of day on the nodes, without clock.offset: for times that come from another cluster, or go to one. */
uint64_t cluster_time_wall_ms(struct cluster_time *t, struct ctl *ctl);

/** The same for turning an expiry time into a TTL. In a dispute it is the earlier time, with a warning. */
uint64_t cluster_time_earliest_wall_ms(struct cluster_time *t, struct ctl *ctl);

/** The TTL, at least 1, for a copy of a value that the cluster has just returned with EXPIRES_MS and VERSION. Warns of a dispute. */
uint64_t cluster_time_left_ms(struct cluster_time *t, struct ctl *ctl, uint64_t expires_ms,
			      struct kv_version version);

/** Warns if the clocks are in dispute, once for each run of a command. */
void cluster_time_warn_of_dispute(struct cluster_time *t, struct ctl *ctl);

#endif
