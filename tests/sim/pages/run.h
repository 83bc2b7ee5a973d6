/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A run of the simulator with large collections and tiny pages (kvsim --pages), with the faults that the seed draws.
 *
 * clients.h checks each reply. After the faults, and with no client to help, the disks must come to a state in which:
 *  - every page that a root names exists with its stamp, and the tree's anchor names that root;
 *  - there is no other page or anchor, no lock, and no root that is due for a flush;
 *  - each collection exists once, with exactly the items that its clients were told.
 */
#ifndef KV_SIM_PAGES_RUN_H
#define KV_SIM_PAGES_RUN_H

#include "tests/sim/sim.h"

void sim_options_make_pages(struct sim_options *o);

/** Like sim_run. */
bool sim_pages_run(struct sim *sim);

#endif
