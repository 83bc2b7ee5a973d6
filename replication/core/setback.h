/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Clock setback: the wall clock is now well behind timestamps that this shard has already used or reserved.
 *
 * It happens when clocks that were ahead are corrected, while the node runs or before it starts. Versions must never go back, so
 * the hybrid logical clock stands still and the shard issues no versions and promises no ballots until the wall clock has caught
 * up. Reads need no new version and go on. The operator ends the wait with clock.offset in the cluster map, which every node adds
 * to its machine's clock. To the protocol that is one more step of the wall clock, which it must tolerate anyway.
 *
 * The state is computed from the clock; nothing is stored. For the shard's own thread.
 */
#ifndef KV_REPLICATION_SETBACK_H
#define KV_REPLICATION_SETBACK_H

#include "base/types.h"

struct node_core;

/** Milliseconds until the wall clock has caught up; 0 if there is no setback. The short wait after a start is none. */
uint64_t setback_wait_ms(const struct node_core *core);

/** The error message for a request that has to wait. Only during a step; it lives as long as the step's actions. */
const char *setback_text(const struct node_core *core);

/** clock.offset in force, in milliseconds; 0 without a map. */
uint64_t setback_offset_ms(const struct node_core *core);

/**
 * The highest clock.offset that moves the cluster's clock no further than it would be without the setback, to within three seconds.
 * A higher one would expire values and leases early.
 */
uint64_t setback_offset_max_ms(const struct node_core *core);

#endif
