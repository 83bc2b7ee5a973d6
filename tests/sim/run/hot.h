/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Runs with one hot key, in which updates wait for each other: they are combined into ballots, and delegated between replicas.
 */
#ifndef KV_SIM_HOT_H
#define KV_SIM_HOT_H

#include "tests/sim/run/options.h"

/** Replaces the clients of a drawn run. The cluster stays, and so do the kinds of faults. */
void sim_options_make_hot(struct sim_options *o);

#endif
