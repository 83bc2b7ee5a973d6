/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The time by which kvctl judges expiry. If it used its own machine's clock, and that were an hour ahead, an export or a restore
 * would drop every key with less than an hour to live.
 *
 * Every client learns the cluster's clock from the nodes' responses. Usually this machine agrees with that. If not, one of the two
 * is wrong or the cluster has a clock.offset, and the majority of the nodes decides. That needs the role monitor.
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
};

/** The cluster's clock, which its expiry times and versions use. It includes clock.offset. */
uint64_t cluster_time_now_ms(struct cluster_time *t, struct ctl *ctl);

/** The time of day on the nodes, without clock.offset: for times that come from another cluster, or go to one. */
uint64_t cluster_time_wall_ms(struct cluster_time *t, struct ctl *ctl);

/** The TTL, at least 1, of a value that the cluster has just returned with EXPIRES_MS. */
uint64_t cluster_time_left_ms(struct cluster_time *t, struct ctl *ctl, uint64_t expires_ms);

#endif
