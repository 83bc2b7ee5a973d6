/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Runs whose map has regions, each with its own number of replicas (docs/decisions/regions.md). Region N is called "rN", and a machine
 * stays in its region through all its identities. The distances and the outages are those of regions/regions.h.
 *
 * Each client has a home region. Some of its eventual requests use acks=local, acks=each and replies=local, among all other traffic.
 */
#ifndef KV_SIM_LAYOUT_H
#define KV_SIM_LAYOUT_H

#include "proto/msg.h"
#include "tests/sim/run/options.h"
#include "verify/history.h"

struct sim;
struct sim_node;

/** Makes O such a run, with a random layout. Drawn from a stream of its own. */
void sim_options_add_layout(struct sim_options *o);

/** Gives O just this layout: REPLICAS and MACHINES of each region, numbered region by region. */
void sim_options_set_layout(struct sim_options *o, const uint8_t replicas[SIM_REGIONS],
			    const uint8_t machines[SIM_REGIONS]);

void sim_layout_print(const struct sim_options *o, struct buf *out);

/** Static storage. */
struct slice sim_layout_name(uint32_t region);

/** The node.region of N; empty if it has none. */
struct slice sim_layout_configured(const struct sim_node *n);

/** Fills RET with the regions of the first map, and returns their number. */
uint32_t sim_layout_first(const struct sim_options *o, struct map_region ret[REGIONS_MAX]);

/** May turn OP, the NUMBER-th that was drawn, into a local one or one with acks=each. Uses no stream. */
void sim_layout_draw(const struct sim *sim, uint32_t number, struct history_op *op);

/** What a request of OP says of its region: at times nothing, if it enters there. */
uint32_t sim_layout_request_region(const struct sim *sim, const struct history_op *op);

/** A node is dead. Excuses the local writes of each region that has now lost a majority of a key's replicas. */
void sim_layout_note_loss(struct sim *sim);

#endif
