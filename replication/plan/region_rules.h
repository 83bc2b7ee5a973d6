/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the changes of regions do to the map, and when they are refused. Pure, and part of change_apply (membership_rules.h).
 *
 * Nodes of a new region join like any other, and hold nothing until the region is given replicas.
 */
#ifndef KV_REPLICATION_PLAN_REGION_RULES_H
#define KV_REPLICATION_PLAN_REGION_RULES_H

#include "replication/plan/membership_rules.h"

/** False, with KV_REFUSED in ERR, if the region of NODE does not fit MAP, or the node that it REPLACES (NODE_NONE: none). */
bool region_admits(const struct map_desc *map, const struct map_node *node, node_id replaces, struct error *err);

/** REGION_NAME, REGION_REPLICAS, and REGION_LEAVE or REGION_GONE. */
MUST_USE enum change_effect region_name(struct map_draft *d, const struct change_order *o, struct error *err);
MUST_USE enum change_effect region_stage_replicas(struct map_draft *d, const struct change_order *o,
						  struct error *err);
MUST_USE enum change_effect region_stage_removal(struct map_draft *d, const struct change_order *o,
						 struct error *err);

#endif
