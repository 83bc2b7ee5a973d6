/* SPDX-License-Identifier: Apache-2.0 */
/** The invariants of held writes (held.h). replication/invariants.h says how they are checked. */
#ifndef KV_REPLICATION_HELD_HELD_INVARIANTS_H
#define KV_REPLICATION_HELD_HELD_INVARIANTS_H

#include "replication/core/core.h"

/** Looks at the keys in use, and at the summaries. */
const char *held_broken_invariant(const struct node_core *core);

#endif
