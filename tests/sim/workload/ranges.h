/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A client that runs ordered scans over the workload's keys, with options.ranges: any bounds, direction, page size and
 * level, and each page through another node. verify/check_range.h judges the pages.
 *
 * Some nodes lose their index when they start, as a store does that an earlier release or a salvage wrote, so builds run
 * under the same faults. At the end a strong scan must succeed, and every value on every disk must have its index row.
 */
#ifndef KV_SIM_RANGES_H
#define KV_SIM_RANGES_H

#include "base/rng.h"
#include "proto/msg.h"
#include "tests/sim/run/options.h"
#include "verify/check_range.h"

struct sim;
struct sim_node;

#define SIM_RANGE_NAME_SIZE 16u

struct sim_ranges {
	struct rng rng;
	char texts[SIM_KEYS_MAX][SIM_RANGE_NAME_SIZE];
	struct slice names[SIM_KEYS_MAX];
	uint8_t cursor[SIM_RANGE_NAME_SIZE];
	struct range_page page;
	uint32_t asked; /* pages; the last one's is the only response that counts */
	bool waiting;
	bool ended; /* the last page had no cursor */
	usec_t next_us;
};

/** Turns the scans on. Most such runs get all keys, so that pages have something to merge. */
void sim_options_add_ranges(struct sim_options *o);

/** Scans from now on, until the faults end. */
void sim_ranges_start(struct sim *sim);

/** N is about to start. */
void sim_ranges_restart(struct sim_node *n);

/** A node replies to the RANGE with TOKEN. */
void sim_ranges_replied(struct sim *sim, uint64_t token, const struct msg *m);

/** After the faults: the closing scan and the look at the disks. */
void sim_ranges_close(struct sim *sim);

#endif
