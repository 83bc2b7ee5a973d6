/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What would be left of a cluster once everything staged is committed. Pure; results borrow from the map.
 */
#ifndef KV_REPLICATION_PLAN_STAGED_H
#define KV_REPLICATION_PLAN_STAGED_H

#include "proto/msg.h"

/** The node staged to take the place of NODE, or NULL. */
const struct map_node *staged_replacement_of(const struct map_desc *map, node_id node);

/** What NODE will be. */
enum node_state staged_state(const struct map_desc *map, node_id node);

/** How many nodes of REGION could hold partitions. The name is empty in a map without regions. */
uint32_t staged_node_count(const struct map_desc *map, struct slice region);

/** False, with KV_REFUSED in ERR, if the cluster or a region would have fewer nodes than replicas. */
bool staged_nodes_suffice(const struct map_desc *map, struct error *err);

/** False, with KV_REFUSED in ERR, if the nodes that are given up would take the majority of some key, or of the map's voters. */
bool staged_majorities_stay(const struct map_desc *map, struct error *err);

#endif
