/* SPDX-License-Identifier: Apache-2.0 */
/** The invariants of transactions at their coordinator (txns.h). replication/invariants.h says how they are checked. */
#ifndef KV_REPLICATION_TXN_TXN_INVARIANTS_H
#define KV_REPLICATION_TXN_TXN_INVARIANTS_H

#include "replication/core/core.h"

/** Looks at all transactions and commits. */
const char *txns_broken_invariant(const struct node_core *core);

#endif
