/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A run of the simulator with held writes (kvsim --held), with the faults that the seed draws. --membership adds moves and purges.
 *
 * Clients put and delete with acks=any, in a bucket with transactions and in an ordinary one, and repeat those writes through other
 * nodes. Some values are collections that get flushed. They also read strongly and in sessions, and run transactions on the same
 * keys. Besides the rules of judge.h, a session never goes back behind a held write, and a client's transaction lies above its
 * earlier writes. After the faults, every node must hand over all that it holds.
 */
#ifndef KV_SIM_HELD_RUN_H
#define KV_SIM_HELD_RUN_H

#include "tests/sim/sim.h"

void sim_options_make_held(struct sim_options *o);

/** Like sim_run. On a violation, the writes of its key are appended to EXPLANATION. */
bool sim_held_run(struct sim *sim, struct buf *explanation);

#endif
