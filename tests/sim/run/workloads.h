/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The table of all that the simulator runs from a seed. It gives kvsim its flags, and scripts/seeds and scripts/soak their work, so a new
 * row is hunted with fresh seeds at once.
 *
 * A workload either changes the options that a seed draws, and is a flag of kvsim, or has a scenario of its own in a test program.
 */
#ifndef KV_SIM_WORKLOADS_H
#define KV_SIM_WORKLOADS_H

#include "tests/sim/run/options.h"

enum { SIM_WORKLOADS_MAX = 32 };

struct sim_workload {
	const char *name, *text;

	/* A flag. Several apply in the order of the table. */
	void (*apply)(struct sim_options *o);
	bool keeps_nodes; /* it is not hunted with --membership */

	/* Or the cases of tests/test_sim_NAME, as a KV_TEST_FILTER. They take KV_SIM_FIRST and KV_SIM_COUNT. */
	const char *cases;
};

/** Ends with a row without a name. */
extern const struct sim_workload sim_workloads[SIM_WORKLOADS_MAX];

/** Prints a line for each way to run a workload: its name, its program in the build directory, and the flags or the cases. */
void sim_workloads_list(FILE *to);

#endif
