/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/checkers/check_invariants.h"

#include "base/mutant.h"
#include "replication/invariants.h"
#include "tests/sim/sim.h"

struct checked_core {
	uint32_t life, boot;
	struct invariants state;
};

void check_invariants(struct sim *sim, const struct sim_node *n)
{
	uint32_t cores = sim->options.core_count;
	if (!n->up || (mutant_is_built() && !MUTANT(NONE)))
		return;
	if (!sim->checked_cores)
		sim->checked_cores = xcalloc((size_t)sim->options.node_count * cores, sizeof *sim->checked_cores);
	usec_t stepped_us = 0;
	for (uint32_t i = 0; i < cores; i++)
		stepped_us = MAX(stepped_us, n->cores[i].core->now.mono_us);
	for (uint32_t i = 0; i < cores; i++) {
		struct checked_core *c = &sim->checked_cores[n->index * cores + i];
		if (n->cores[i].core->now.mono_us < stepped_us)
			continue;
		if (c->life != n->life || c->boot != n->boot)
			*c = (struct checked_core){.life = n->life, .boot = n->boot};
		const char *broken = invariants_check(&c->state, n->cores[i].core);
		if (broken)
			verdict_fail(&sim->verdict, "invariant", UINT32_MAX, "node %u core %u: %s", n->index, i,
				     broken);
	}
}
