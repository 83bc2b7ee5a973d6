/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Checks the bound on repeated events (kvsim --watches): a watch that resumes repeats at most one page, also when a node returns.
 *
 * Random faults delay several nodes at once, where the bound does not hold, and the workload has fewer keys than a page. So the check
 * is a last act on the run's healed cluster, with its own keys. One node crashes before or after they are written. A consumer reads
 * them all, the node returns, and the consumer resumes several times. It must get every key, and no more repeats than fit a page.
 */
#ifndef KV_SIM_REPEATS_H
#define KV_SIM_REPEATS_H

struct sim;

/** Runs after the other checkers have judged. Sets sim->verdict on a violation. */
void sim_repeats_check(struct sim *sim);

#endif
