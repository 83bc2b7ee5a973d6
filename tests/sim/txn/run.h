/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A run of the simulator with transactions (kvsim --txn), on the cluster and with the faults that the seed draws.
 *
 * After the faults have ended, it checks that:
 *  - the nodes remove every intent and finish every transaction record by themselves, with no client to meet them;
 *  - every transaction in doubt gets an outcome;
 *  - nobody starves: when all clients transfer between a few accounts without a pause, each of them commits;
 *  - a watcher receives the final state;
 *  - the token of tests/sim/txn/token.h still exists exactly once;
 *  - the whole history is strictly serializable (verify/check_serial.h).
 */
#ifndef KV_SIM_TXN_RUN_H
#define KV_SIM_TXN_RUN_H

#include "tests/sim/sim.h"

/** Gives a drawn run the clients of transactions. */
void sim_options_make_txn(struct sim_options *o);

/** Like sim_run. On a violation, the transactions that it names are appended to EXPLANATION. */
bool sim_txn_run(struct sim *sim, struct buf *explanation);

/** Gives the cores the usual limit of operations in flight. */
void sim_txn_lift_limit(struct sim *sim);

/** After a run: the number of transaction records on the disks, expired or not. */
uint32_t sim_txn_records(struct sim *sim);

#endif
