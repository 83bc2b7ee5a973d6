/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finishes the eventual writes that this replica has saved (replication/replica/rescue.h), oldest first, with one
 * per-key Paxos round each. A round that fails is repeated after RESCUE_RETRY_US.
 */
#ifndef KV_REPLICATION_OP_OP_RESCUE_H
#define KV_REPLICATION_OP_OP_RESCUE_H

#include "base/types.h"

struct node_core;

/** Starts operations for the saved writes that are due. */
void op_rescue_tick(struct node_core *core);

/**
 * How many more records upkeep may replace now. Each may need a rescue, and a full list makes clients wait, so half of it is kept for
 * them. UINT32_MAX if there has been no rescue lately, since most upkeep needs none.
 */
uint32_t op_rescue_spare_count(const struct node_core *core);

#endif
