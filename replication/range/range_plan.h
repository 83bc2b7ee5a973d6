/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Which nodes a scan asks, and for which partitions: enough replicas of each partition for the scan's level.
 *
 * The nodes are ranked once, and each partition takes its best replicas, so that few nodes are asked. A plan keeps no
 * pointer into the map. Its owner releases it; a zeroed plan is empty.
 */
#ifndef KV_REPLICATION_RANGE_RANGE_PLAN_H
#define KV_REPLICATION_RANGE_RANGE_PLAN_H

#include "proto/msg.h"

struct node_core;
struct row;
struct session_past;

struct partition_set {
	uint8_t bits[PARTITIONS_MAX / 8]; /* lowest bit first, as in a LIST request */
};

static inline bool partition_set_has(const struct partition_set *s, uint32_t partition)
{
	return partition < PARTITIONS_MAX && s->bits[partition / 8] >> partition % 8 & 1;
}

/** How many replicas of each partition are asked. */
enum range_cover {
	COVER_ONE,     /* of the old set */
	COVER_QUORUM,  /* of both sets */
	COVER_LOCAL,   /* a quorum of both sets in one region */
	COVER_HEALTHY, /* a quorum, and every other replica of the old set that is up and has not failed */
	COVER_ALL,     /* of the old set */
	COVER_BOTH,    /* all of both sets */
};

/** What one node is asked for. */
struct range_share {
	node_id node;
	bool answered;  /* for the plan's owner */
	uint64_t epoch; /* of the newest replica set among the partitions */
	uint32_t count; /* of the partitions */
	struct partition_set partitions;
};

struct range_plan {
	struct range_share *shares;
	uint32_t share_count;
	uint32_t partitions; /* how many it covers */
	uint8_t *copies;     /* for each partition of the cluster, how many replicas are asked */
};

/**
 * Replaces PLAN by one for the partitions from FIRST up to END, which is excluded. FAILURES has a count for each node;
 * nodes with fewer are preferred. False if too few replicas of some partition can be reached.
 * REGION_ID is that of COVER_LOCAL.
 * With the PAST of a session, which may be NULL, the reachable replicas are enough if they have all of that.
 */
MUST_USE bool range_plan_make(struct range_plan *plan, const struct node_core *core, uint32_t first, uint32_t end,
			      enum range_cover cover, uint32_t region_id, const struct session_past *past,
			      const uint8_t failures[NODES_MAX]);

void range_plan_release(struct range_plan *plan);

/** NULL if NODE is not asked. */
struct range_share *range_plan_find(const struct range_plan *plan, node_id node);

/** True if PLAN asks every full replica of PARTITION, whose replica set is ROW. */
bool range_plan_asks_old_set(const struct range_plan *plan, const struct row *row, uint16_t partition);

/** How many rows to ask of SHARE, so that the shares most likely fill a page of LIMIT keys and not much more. */
uint32_t range_plan_rows(const struct range_plan *plan, const struct range_share *share, uint32_t limit);

#endif
