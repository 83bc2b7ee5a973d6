/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The planner: which nodes hold which partition. A pure function of the nodes and the present rows; everyone who runs it
 * on the same input gets the same table.
 *
 * Rows are balanced by weight, spread over zones where that is possible, and moved as little as possible. A node shares
 * its partitions with many others, so its replacement copies from many. The first node of a row is the preferred coordinator;
 * firsts are spread evenly too. The partitions that a node gives away are neighbours on its disk, so removing them rewrites little else.
 * Among the tables that move equally little, it looks for one that gives all shards of a node work (shard_spread.h).
 */
#ifndef KV_REPLICATION_PLACEMENT_H
#define KV_REPLICATION_PLACEMENT_H

#include "proto/msg.h"

/** Input: nodes (only JOINING and NORMAL ones get partitions) and, if not NULL, the present table. */
struct placement_input {
	uint32_t partitions;
	uint32_t replicas;
	uint32_t node_count;
	const struct map_node *nodes;
	struct slice region; /* only its nodes count, and only their cells of the present table */
	const node_id *rows; /* partitions x replicas, or NULL for none */
	bool resizing; /* rows is partitions x REPLICAS_MAX instead: sets of any size, filled up with NODE_NONE */
};

/**
 * Fills ret_rows (partitions x replicas, caller's memory). KV_INVALID with the reason in ERR if there are fewer usable
 * nodes than replicas or a size is out of its limits; ret_rows is then untouched.
 */
enum kv_status placement_plan(const struct placement_input *in, node_id *ret_rows, struct error *err);

/** Returns STATUS, and says in ERR that REGION has too few NODES for its REPLICAS. */
enum kv_status placement_refuse_region(struct slice region, uint32_t replicas, uint32_t nodes,
				       enum kv_status status, struct error *err);

#endif
