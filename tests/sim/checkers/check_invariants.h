/* SPDX-License-Identifier: Apache-2.0 */
/** Checks the invariants of the cores (replication/invariants.h) after each event. */
#ifndef KV_SIM_CHECK_INVARIANTS_H
#define KV_SIM_CHECK_INVARIANTS_H

struct sim;
struct sim_node;

/** N has handled an event. A seeded bug turns this off, because it is meant to test the checkers of what clients see. */
void check_invariants(struct sim *sim, const struct sim_node *n);

#endif
