/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Predicts how full each node's disk will be after a membership change.
 *
 * The plan counts partitions, and each node reports what its own take on its disk, after compression. A node loses its average for each
 * partition that it gives away, and gains the average of the givers for each that it receives. Garbage counts as free, because a node
 * compacts it when a move needs the space. Nodes that share a file system are predicted as if each were alone on it.
 */
#ifndef KV_CLI_DISK_FORECAST_H
#define KV_CLI_DISK_FORECAST_H

#include <kv/admin.h>

#include "cli/ctl/ctl.h"
#include "health/cluster_health.h"

/** One node's disk, in bytes. */
struct disk_report {
	uint64_t size;      /* 0: not known, because the node is down */
	uint64_t used;      /* by anything, kvd or not */
	uint64_t limit;     /* moves to the node wait while more is used */
	uint64_t held;      /* of USED: the partitions that it is a replica of */
	uint64_t transient; /* of USED: garbage, and what unfinished moves have copied */
};

struct disk_reports {
	struct disk_report of[HEALTH_NODES_MAX]; /* by node index */
};

/** Asks all nodes at once. One that does not respond within a few seconds stays unknown. */
void disk_reports_take(struct ctl *ctl, struct disk_reports *ret);

/** The bytes in use on the disk of NODE, one of PLAN's, after the change. Pure. It can exceed the disk's size. */
uint64_t disk_forecast_used(const struct disk_reports *disks, const struct kv_plan *plan,
			    const struct kv_plan_node *node);

/** The bytes that NODE lacks for its moves to finish. Pure. 0 if it receives no data, or if its disk is not known. */
uint64_t disk_forecast_missing(const struct disk_reports *disks, const struct kv_plan *plan,
			       const struct kv_plan_node *node);

#endif
