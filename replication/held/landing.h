/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Hands held writes over to their replicas (held.h).
 *
 * A landing is the original put or delete, sent to a replica with `raw` set. The replica runs it under a ballot
 * (op/paxos/op_land.h). The row is removed once that has succeeded, unless a later write has replaced it. Landings of one key may
 * overlap, since each takes effect at most once.
 *
 * A merging write is sent as a LAND instead. It is frozen first, durably, so that every try has the same changes. If a second
 * write follows it, that lands next. A write that loses becomes a loser (replica/losers.h) before its row is removed.
 *
 * A derived write names its base. So does a write that this node made while its clock was ahead: the base is its origin less that
 * lead. Its origin cannot change, because a try with that origin may have taken effect.
 *
 * In the background, the core walks over the rows of the partitions whose quorum it reaches, with a window of landings in flight. A
 * request that waits for a key (held_gate.h) asks with HELD_WAIT, and that key lands at once. A standby lands nothing.
 */
#ifndef KV_REPLICATION_HELD_LANDING_H
#define KV_REPLICATION_HELD_LANDING_H

#include "replication/core/timer.h"

/** All private. */
struct landings {
	struct ilist running;
	uint32_t count; /* of those that the walk has started and that are not answered */
	size_t bytes;   /* of their records */
	uint32_t partition;
	struct buf cursor; /* the name of the last row seen there; empty: none */
	usec_t rest_us;    /* the walk pauses until then */
};

void landings_init(struct node_core *core);
void landings_release(struct node_core *core);

/** Continues the walk. */
void landings_tick(struct node_core *core);

/**
 * HELD_WAIT from any core. The reply is KV_OK once the write that is held for the key has landed, KV_UNAVAILABLE without a
 * quorum, and anything else to be asked again. Without a key, it tells whether all have landed.
 */
void landing_asked(struct node_core *core, node_id from, const struct msg *m);

#endif
