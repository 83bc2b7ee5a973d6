/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The table of a whole map. Each region is planned alone (placement.h), so a change in one moves no copy in another. Pure.
 */
#ifndef KV_REPLICATION_PLAN_LAYOUT_H
#define KV_REPLICATION_PLAN_LAYOUT_H

#include "proto/msg.h"

/**
 * Fills RET_ROWS (partitions x replicas, caller's memory) for the nodes and regions of MAP. ROWS is the table to start from, of the
 * map's width, or NULL for the first. KV_INVALID with the reason in ERR if the layout cannot be met.
 */
enum kv_status layout_plan(const struct map_desc *map, const node_id *rows, node_id *ret_rows, struct error *err);

#endif
