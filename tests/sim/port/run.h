/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A run of the simulator whose clients are connections of the Redis port (kvsim --port).
 *
 * They send pipelines under the faults that the seed draws, stop reading, and close with commands in flight. Once the faults
 * have ended, every command has to end, and further ones have to succeed. Then all keys are read, the engines have to be idle,
 * and the history is judged (record.h).
 */
#ifndef KV_SIM_PORT_RUN_H
#define KV_SIM_PORT_RUN_H

#include "tests/sim/sim.h"

/** Gives a drawn run those clients and two shards a node. There are five nodes, unless a number was asked for. */
void sim_options_make_port(struct sim_options *o);

/** Like sim_run. On a violation, the commands that it names are appended to EXPLANATION. */
bool sim_port_run(struct sim *sim, struct buf *explanation);

#endif
