/* SPDX-License-Identifier: Apache-2.0 */
/** The invariants of tombstone purges (gc.h). replication/invariants.h says how they are checked. */
#ifndef KV_REPLICATION_GC_GC_INVARIANTS_H
#define KV_REPLICATION_GC_GC_INVARIANTS_H

#include "replication/core/core.h"

/** Looks at all sessions, and at the floors of PARTITION. */
const char *gc_broken_invariant(struct node_core *core, uint16_t partition);

#endif
