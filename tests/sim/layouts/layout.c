/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/layouts/layout.h"

#include "proto/region.h"
#include "replication/model/regions.h"
#include "tests/sim/regions/regions.h"
#include "tests/sim/sim.h"
#include "tests/sim/workload/value.h"

#define STREAM UINT64_C(0x6c61796f7574)

/* A region without replicas has only spare machines. */
static const uint8_t layouts[][SIM_REGIONS] = {
	{3, 3}, {3, 3}, {3, 3}, {3, 2},    {3, 2}, {2, 2, 1}, {2, 2, 1}, {3, 3, 1}, {2, 2}, {2, 2},
	{1, 1}, {2, 1}, {3, 1}, {1, 1, 1}, {4, 3}, {2, 2, 2}, {3},       {3},       {2},    {1},
};

static bool percent(struct rng *r, uint32_t pct) { return rng_below(r, 100) < pct; }

/* --- options --- */

void sim_options_set_layout(struct sim_options *o, const uint8_t replicas[SIM_REGIONS],
			    const uint8_t machines[SIM_REGIONS])
{
	o->regions = true;
	o->layout = (struct sim_layout){.on = true};
	o->node_count = o->replicas = 0;
	for (uint8_t region = 0; region < SIM_REGIONS; region++) {
		KV_ASSERT(replicas[region] <= machines[region]);
		o->layout.replicas[region] = replicas[region];
		o->replicas += replicas[region];
		for (uint32_t i = 0; i < machines[region]; i++)
			o->layout.region_of[o->node_count++] = region;
	}
}

static void draw_machines(struct rng *r, struct sim_options *o)
{
	const uint8_t *replicas = layouts[rng_below(r, ARRAY_SIZE(layouts))];
	uint32_t used = 0;
	while (used < SIM_REGIONS && replicas[used] > 0)
		used++;
	sim_options_set_layout(o, replicas, /* machines= */ replicas);

	uint32_t first_count = o->nodes ? o->nodes : o->node_count + (uint32_t)rng_below(r, 3) + o->rows_move;
	while (o->node_count < MAX(first_count, 2u)) /* clients retry through another machine */
		o->layout.region_of[o->node_count++] = (uint8_t)rng_below(r, used);

	bool has_new_region = used < SIM_REGIONS && (used == 1 || percent(r, 50));
	o->spare_count = MIN(o->spare_count, SIM_SPARES_MAX);
	for (uint32_t i = 0; i < o->spare_count; i++)
		o->layout.region_of[o->node_count++] = (uint8_t)(has_new_region ? used : rng_below(r, used));

	o->layout.unnamed = o->membership && used == 1 && o->replicas % 2 == 1 && percent(r, 70);
}

/** Local requests meet ballots on the first key. Old readings of the clock put writes below those ballots. */
static void draw_clients(struct rng *r, struct sim_options *o)
{
	o->layout.local_pct = (uint32_t)rng_between(r, 40, 95);
	o->strong_pct = MIN(o->strong_pct, (uint32_t)rng_between(r, 10, 60));
	o->no_sync_pct = MIN(o->no_sync_pct, 20u);
	o->mix.session_pct = MIN(o->mix.session_pct, 25u);
	o->mix.roles[0] = SIM_ROLE_ANY;
	o->mix.expiring_keys &= ~1u;
	if (percent(r, 40))
		o->lag_max_ms = MAX(o->lag_max_ms, (uint32_t)rng_between(r, 20, 200));

	/* A missed write shows only if no later one covers it up. */
	if (percent(r, 50))
		o->get_pct = (uint32_t)rng_between(r, 60, 85);

	o->scans |= percent(r, 25);
	if (percent(r, 25))
		sim_options_add_ranges(o);
}

void sim_options_add_layout(struct sim_options *o)
{
	struct rng r;
	rng_init(&r, hash_u64(o->seed + STREAM));
	draw_machines(&r, o);
	draw_clients(&r, o);

	/* Close regions let a run keep its pace, and with it the races that its options were drawn for. */
	uint32_t zone_count = o->zone_count;
	if (percent(&r, 30)) {
		sim_options_add_regions(o);
	} else {
		for (uint32_t i = 0; i < SIM_REGIONS; i++)
			o->trips_us[i] = rng_between(&r, 0, 5 * USEC_PER_MSEC);
		o->region_loss_every_us = percent(&r, 70) ? rng_between(&r, 1, 10) * USEC_PER_SEC : 0;
	}
	o->zone_count = zone_count;

	if (o->membership) {
		o->layout.change_pct = percent(&r, 75) ? (uint32_t)rng_between(&r, 20, 70) : 0;
		o->change_count += o->spare_count;
		o->shape_pct = 0;
	}
}

void sim_layout_print(const struct sim_options *o, struct buf *out)
{
	const struct sim_layout *l = &o->layout;
	if (!l->on)
		return;

	buf_printf(out, " layout=%u+%u+%u%s local=%u%% region_change=%u%% machines=", l->replicas[0],
		   l->replicas[1], l->replicas[2], l->unnamed ? " (unnamed)" : "", l->local_pct, l->change_pct);
	for (uint32_t i = 0; i < o->node_count; i++)
		buf_printf(out, "%u", l->region_of[i]);
}

/* --- the cluster --- */

struct slice sim_layout_name(uint32_t region)
{
	static const char *const names[SIM_REGIONS] = {"r0", "r1", "r2"};
	KV_ASSERT(region < SIM_REGIONS);
	return slice_str(names[region]);
}

struct slice sim_layout_configured(const struct sim_node *n)
{
	const struct sim_options *o = &n->sim->options;
	bool is_first = n->life == 1 && n->index < o->node_count - o->spare_count;
	if (!o->layout.on || (o->layout.unnamed && is_first))
		return slice_of(NULL, 0);
	return sim_layout_name(o->layout.region_of[n->index]);
}

uint32_t sim_layout_first(const struct sim_options *o, struct map_region ret[REGIONS_MAX])
{
	uint32_t count = 0;
	for (uint32_t i = 0; !o->layout.unnamed && i < SIM_REGIONS; i++) {
		uint32_t replicas = o->layout.replicas[i];
		if (replicas > 0)
			ret[count++] = (struct map_region){sim_layout_name(i), replicas, replicas};
	}
	return count;
}

/* --- clients --- */

static uint32_t history_region_of(const struct sim *sim, uint32_t machine)
{
	return 1 + sim_region_of(&sim->options, machine);
}

/** A member in the region of OP, if there is one. */
static uint16_t draw_entry(const struct sim *sim, struct rng *r, const struct history_op *op)
{
	uint32_t count = sim->options.node_count, start = (uint32_t)rng_below(r, count);
	for (uint32_t i = 0; i < count; i++) {
		const struct sim_node *n = &sim->nodes[(start + i) % count];
		if (history_region_of(sim, n->index) == op->region && sim_node_is_member(n))
			return n->index;
	}
	return op->node;
}

void sim_layout_draw(const struct sim *sim, uint32_t number, struct history_op *op)
{
	const struct sim_options *o = &sim->options;
	bool is_read = op->kind == HISTORY_GET && op->level == HISTORY_EVENTUAL;
	bool is_write = history_is_write(op) && !history_is_strong(op);
	if (!o->layout.on || !(is_read || is_write))
		return;

	struct rng r;
	rng_init(&r, hash_u64(o->seed + STREAM) + hash_u64(number));
	if (!percent(&r, o->layout.local_pct))
		return;

	if (is_write && percent(&r, 25)) {
		op->acks = HISTORY_ACKS_EACH;
		return;
	}
	op->acks = is_write ? HISTORY_ACKS_LOCAL : HISTORY_ACKS_DEFAULT;
	op->replies = is_read ? HISTORY_REPLIES_LOCAL : HISTORY_REPLIES_DEFAULT;

	uint32_t home = (uint32_t)(hash_u64(o->seed + op->client) % o->node_count);
	op->region = history_region_of(sim, percent(&r, 70) ? home : op->node);
	if (percent(&r, 60))
		op->node = draw_entry(sim, &r, op);
}

uint32_t sim_layout_request_region(const struct sim *sim, const struct history_op *op)
{
	if (op->region == 0)
		return 0;

	/* Odd operations may be scans. */
	bool enters_there = history_region_of(sim, op->node) == op->region;
	return enters_there && op->index % 4 < 2 ? 0 : region_id(sim_layout_name(op->region - 1));
}

/* --- losses --- */

static bool has_lost_majority(const struct sim *sim, const struct row *row, uint32_t members)
{
	uint32_t dead = 0;
	for (uint32_t i = 0; i < row->count; i++) {
		const struct map_node *node = &sim->maps.newest->desc.nodes[row->nodes[i]];
		dead += members & 1u << i && maps_is_dead(&sim->maps, &node->uuid);
	}
	return members != 0 && dead >= quorum_majority(quorum_count(members));
}

void sim_layout_note_loss(struct sim *sim)
{
	const struct cluster_map *map = sim->maps.newest;
	for (uint32_t key = 0; sim->options.layout.on && map && key < sim->options.key_count; key++) {
		struct row row = cluster_map_row(map, value_partition(key, sim->options.partitions));
		for (uint32_t i = 0; i < SIM_REGIONS; i++) {
			uint32_t members = row_region(map, &row, region_id(sim_layout_name(i)));
			if (has_lost_majority(sim, &row, members & row.old))
				history_lose_region(&sim->history, key, 1 + i);
		}
	}
}
