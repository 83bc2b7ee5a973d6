/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a change of the cluster will cost, told before it begins.
 *
 * Applies what is staged to a copy of the map and compares the rows planned for it with those in force. Sizes are estimates: what
 * this core holds of its partitions, taken for all.
 */
#ifndef KV_REPLICATION_PREDICTION_H
#define KV_REPLICATION_PREDICTION_H

#include "proto/msg.h"

struct node_core;
struct change_order;

/**
 * Answers CLIENT's OP_CLUSTER_PLAN from the map in force, or its OP_CHANGE_PLAN from a copy to which ORDER is applied, unless that
 * is NULL. The reply has only MESSAGE if STATUS is not KV_OK.
 */
void prediction_answer(struct node_core *core, uint64_t client, const struct change_order *order,
		       enum kv_status status, const char *message);

#endif
