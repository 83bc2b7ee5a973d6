/* SPDX-License-Identifier: Apache-2.0 */
/** The invariants of partition moves (move.h, leaving.h). replication/invariants.h says how they are checked. */
#ifndef KV_REPLICATION_MOVE_MOVE_INVARIANTS_H
#define KV_REPLICATION_MOVE_MOVE_INVARIANTS_H

#include "replication/core/core.h"

/** Looks at the move of PARTITION, which belongs to this core. */
const char *moves_broken_invariant(struct node_core *core, uint16_t partition);

#endif
