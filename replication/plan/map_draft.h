/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A map that is being changed: a deep copy of one in force, with room for more, and the changes that keep its rules.
 *
 * Memory comes from one arena; map_draft_release frees all of it. desc is good for cluster_map_check and cluster_map_new at
 * any time. Its epoch is one above that of the map it was made from.
 */
#ifndef KV_REPLICATION_MAP_DRAFT_H
#define KV_REPLICATION_MAP_DRAFT_H

#include "base/arena.h"
#include "proto/msg.h"

struct map_draft {
	struct map_desc desc;   /* read-only but for voters, tokens and paused */
	struct arena arena;     /* private */
	struct map_node *nodes; /* desc.nodes: may be changed */
	node_id *rows;          /* desc.rows, with room for rows of any size */
	uint64_t *epochs;
	struct map_move *moves; /* room for one a partition */
	uint16_t *move_of;      /* private: of each partition, one above its move's number; 0 none */
};

void map_draft_init(struct map_draft *d, const struct map_desc *from);
void map_draft_release(struct map_draft *d);

/** Adds NODE under its index, which tenure_next_index has given. Its texts are copied. */
void map_draft_add(struct map_draft *d, const struct map_node *node);

/** Changes the addresses of a node; texts are copied. */
void map_draft_address(struct map_draft *d, node_id node, struct slice peer, struct slice client);

/** Stages ZONE, which is copied, as the zone of a node. */
void map_draft_stage_zone(struct map_draft *d, node_id node, struct slice zone);

/** Puts all nodes of a map without regions into the region NAME, which is copied. */
void map_draft_name_region(struct map_draft *d, struct slice name);

/** Stages the REPLICAS of a region, whose NAME is copied. The staged total has to stay from 1 to REPLICAS_MAX. */
void map_draft_stage_region(struct map_draft *d, struct slice name, uint32_t replicas);

/** Forgets the staged replication factor, and those of the regions. */
void map_draft_unstage_replicas(struct map_draft *d);

/** Starts a move of a partition that has none to NEW_ROW, another set of desc.replicas nodes. */
void map_draft_move(struct map_draft *d, uint32_t partition, const node_id *new_row, const struct uuid *session);

/** Ends the partition's move: with its new row, or given up with its old one. */
void map_draft_end(struct map_draft *d, uint32_t partition, bool arrived);

/** The move of a partition, or NULL. */
const struct map_move *map_draft_move_of(const struct map_draft *d, uint32_t partition);

/**
 * What was staged begins: JOINING, LEAVING, REMOVED, weights, zones and the replication factor; who is kept gives nothing more
 * away. Returns how many nodes changed their state.
 */
uint32_t map_draft_commit(struct map_draft *d);

#endif
