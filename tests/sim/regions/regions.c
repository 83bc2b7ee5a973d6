/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/regions/regions.h"

#include "base/hash.h"
#include "tests/sim/faults/faults_inside.h"

void sim_options_add_regions(struct sim_options *o)
{
	static const uint32_t longest_ms[] = {30, 90, 90, 200, 400};
	struct rng r;
	rng_init(&r, hash_u64(o->seed + 0x726567));
	uint32_t most_ms = longest_ms[rng_below(&r, ARRAY_SIZE(longest_ms))];
	o->regions = true;
	o->zone_count = SIM_REGIONS;
	for (uint32_t i = 0; i < SIM_REGIONS; i++)
		o->trips_us[i] = rng_between(&r, most_ms / 5, most_ms) * USEC_PER_MSEC;
	o->region_loss_every_us = rng_chance(&r, 700000) ? rng_between(&r, 3, 20) * USEC_PER_SEC : 0;
	o->deadline_max_ms += DEADLINE_TRIPS * most_ms;
	o->op_count = MIN(o->op_count, 300u);
	o->replica_timeout_us = 0; /* the distances are not known before the first heartbeats */
}

usec_t sim_regions_trip_us(const struct sim_options *o, uint32_t a, uint32_t b)
{
	KV_ASSERT(a < SIM_REGIONS && b < SIM_REGIONS);
	return a == b ? 0 : o->trips_us[a + b - 1];
}

usec_t sim_regions_span_us(const struct sim_options *o)
{
	return MAX(MAX(o->trips_us[0], o->trips_us[1]), o->trips_us[2]);
}

void sim_regions_init(struct sim *sim)
{
	const struct sim_options *o = &sim->options;
	for (uint32_t from = 0; o->regions && from < o->node_count; from++)
		for (uint32_t to = 0; to < o->node_count; to++)
			sim->net.links[from][to].length_us =
				sim_regions_trip_us(o, sim_region_of(o, from), sim_region_of(o, to)) / 2;
}

static bool is_in(const struct sim *sim, uint32_t node, uint32_t region)
{
	return sim_region_of(&sim->options, node) == region;
}

void sim_regions_isolate(struct sim *sim, uint32_t region, bool cut)
{
	uint64_t inside = 0, outside = 0;
	for (uint32_t from = 0; from < sim->options.node_count; from++) {
		*(is_in(sim, from, region) ? &inside : &outside) |= UINT64_C(1) << from % 64;
		for (uint32_t to = 0; to < sim->options.node_count; to++)
			if (is_in(sim, from, region) != is_in(sim, to, region))
				net_cut(&sim->net, from, to, cut);
	}
	trace_add(&sim->trace, sim->now_us, cut ? TRACE_cut : TRACE_join, inside, outside, 0, 0);
	trace_add(&sim->trace, sim->now_us, cut ? TRACE_cut : TRACE_join, outside, inside, 0, 0);
}

static void isolation_ends(struct sim *sim, struct sim_event *event)
{
	if (!sim->healed)
		sim_regions_isolate(sim, (uint32_t)event->a, /* cut= */ false);
}

static void lose_power(struct sim *sim, uint32_t region)
{
	for (uint32_t i = 0; i < sim->options.node_count; i++) {
		if (!is_in(sim, i, region) || !sim->nodes[i].up)
			continue;
		sim_node_crash(&sim->nodes[i]);
		faults_restart_later(sim, &sim->nodes[i]);
	}
}

void sim_regions_freeze(struct sim *sim, uint32_t region, usec_t us)
{
	for (struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++) {
		if (!is_in(sim, n->index, region) || !n->up || n->paused_until_us > sim->now_us)
			continue;
		n->paused_until_us = sim->now_us + us;
		trace_add(&sim->trace, sim->now_us, TRACE_pause, n->index, n->paused_until_us, 0, 0);
	}
}

static void set_delay(struct sim *sim, uint32_t region, usec_t us)
{
	for (uint32_t from = 0; from < sim->options.node_count; from++)
		for (uint32_t to = 0; to < sim->options.node_count; to++)
			if (is_in(sim, from, region) != is_in(sim, to, region))
				sim->net.links[from][to].distance_us = us;
}

static void delay_ends(struct sim *sim, struct sim_event *event) { set_delay(sim, (uint32_t)event->a, 0); }

/* Its links are slow, or its processes stand still. */
static void slow_down(struct sim *sim, uint32_t region)
{
	usec_t us = rng_between(&sim->fault_rng, 100, 5000) * USEC_PER_MSEC;
	sim->cover.regions_slow++;
	if (rng_chance(&sim->fault_rng, 300000)) {
		sim_regions_freeze(sim, region, us);
		return;
	}
	set_delay(sim, region, rng_between(&sim->fault_rng, 20, 1000) * USEC_PER_MSEC);
	fault_after(sim, delay_ends, us)->a = region;
}

/* Sometimes its processes die as well. */
static void cut_off(struct sim *sim, uint32_t region)
{
	sim_regions_isolate(sim, region, /* cut= */ true);
	fault_after(sim, isolation_ends, rng_between(&sim->fault_rng, 100, 5000) * USEC_PER_MSEC)->a = region;
	if (rng_chance(&sim->fault_rng, 300000))
		lose_power(sim, region);
	sim->cover.regions_lost++;
}

static void loss_begins(struct sim *sim, struct sim_event *event)
{
	if (sim->healed)
		return;
	uint32_t region = (uint32_t)rng_below(&sim->fault_rng, SIM_REGIONS);
	if (sim->options.layout.on && rng_chance(&sim->fault_rng, 300000))
		slow_down(sim, region);
	else
		cut_off(sim, region);
	fault_repeat(sim, loss_begins, sim->options.region_loss_every_us);
}

void sim_regions_start(struct sim *sim) { fault_repeat(sim, loss_begins, sim->options.region_loss_every_us); }
