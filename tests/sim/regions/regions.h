/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A cluster across three regions. Node N is in region N % 3, which is also its zone, unless the run has a layout (layouts/layout.h).
 * Each pair of regions has a round trip that lasts for the whole run, and whole regions are cut off or lose their power. With a layout
 * they are also slow or frozen. Clients are next to the node that they ask.
 */
#ifndef KV_SIM_REGIONS_H
#define KV_SIM_REGIONS_H

#include "tests/sim/run/options.h"

struct sim;

/** Makes O such a run, with round trips of up to 400 ms. Drawn from a stream of its own. */
void sim_options_add_regions(struct sim_options *o);

static inline uint32_t sim_region_of(const struct sim_options *o, uint32_t node)
{
	return o->layout.on ? o->layout.region_of[node] : node % SIM_REGIONS;
}

/** The round trip between two regions; 0 within one. */
usec_t sim_regions_trip_us(const struct sim_options *o, uint32_t a, uint32_t b);

/** The longest of them; 0 in a run without regions. */
usec_t sim_regions_span_us(const struct sim_options *o);

/** Gives the links of the network their lengths. */
void sim_regions_init(struct sim *sim);

/** Schedules the first loss of a region. */
void sim_regions_start(struct sim *sim);

/** Cuts the nodes of REGION off from all other nodes, or joins them again. */
void sim_regions_isolate(struct sim *sim, uint32_t region, bool cut);

/** The processes of REGION stand still for US. */
void sim_regions_freeze(struct sim *sim, uint32_t region, usec_t us);

#endif
