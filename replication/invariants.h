/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Checks what must hold of a core between two steps: the invariants of the acceptor, purges, moves, held writes and transactions.
 *
 * The simulator checks after every step, so that a fault shows where it is made, and also if no client ever sees it. To stay cheap,
 * a check looks at the work in progress, at the keys that were used last, and at one partition, each in turn.
 *
 * Each function returns the invariant that is broken, as static text, or NULL. None changes the core.
 */
#ifndef KV_REPLICATION_INVARIANTS_H
#define KV_REPLICATION_INVARIANTS_H

#include "replication/replica/acceptor_invariants.h"

/** What one check leaves for the next. The caller zeroes it for each new core. All private. */
struct invariants {
	uint32_t partition;
	struct acceptor_past acceptor;
};

const char *invariants_check(struct invariants *state, struct node_core *core);

#endif
