/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How many replicas a new cluster has, and each of its regions. Pure.
 */
#ifndef KV_REPLICATION_PLAN_FIRST_LAYOUT_H
#define KV_REPLICATION_PLAN_FIRST_LAYOUT_H

#include "proto/msg.h"

/** What the operator has asked for, as in struct msg_cluster_init. */
struct layout_wish {
	uint32_t replicas;
	uint32_t region_count;
	struct map_region regions[REGIONS_MAX];
};

/**
 * Sets the replication factor and the regions of FIRST, which has its nodes. Their names borrow from those. KV_INVALID with the reason in
 * ERR if WISH does not fit the nodes' regions. Whether there are enough nodes is for the planner to say.
 */
enum kv_status first_layout_choose(struct map_desc *first, const struct layout_wish *wish, struct error *err);

#endif
