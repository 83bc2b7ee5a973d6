/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Spreads the partitions of each node over its shards, however many it has.
 *
 * The problem: a shard owns the partitions with `partition % shards == shard`. Two new nodes that take partitions in turn get the even
 * and the odd ones, so half of their shards have no work. The map does not know the number of shards, which may change at any restart.
 *
 * The algorithm: local search on a planned table. For each node and each number of shards, a shard that is well below an even share has a
 * cost. Two nodes swap two partitions if that lowers the sum of the costs, copies no more replicas than the table did, and brings no
 * zone mates together. So loads stay as they are, and a table that moves nothing stays too, however skewed it is.
 *
 * Pure and deterministic. The work for one table is bounded, since the planner runs on a shard for each new map.
 * Nothing is kept, and no call fails.
 */
#ifndef KV_REPLICATION_PLAN_SHARD_SPREAD_H
#define KV_REPLICATION_PLAN_SHARD_SPREAD_H

#include "proto/msg.h"

struct shard_spread_input {
	uint32_t partitions;
	uint32_t replicas;
	const uint8_t *zones;    /* of each node in the table, by index: a number */
	const node_id *old_rows; /* partitions x old_width; NULL for the first table */
	uint32_t old_width;
};

/** Improves ROWS (partitions x replicas, all filled) in place. */
void shard_spread(const struct shard_spread_input *in, node_id *rows);

#endif
