/* SPDX-License-Identifier: Apache-2.0 */
/** Draws the commands of the Redis port. Each seed has its own mix, in which most kinds are either common or absent. */
#ifndef KV_SIM_PORT_PLAN_H
#define KV_SIM_PORT_PLAN_H

#include "tests/sim/port/command.h"

struct sim_plan {
	struct rng *rng;
	bool has_transactions; /* the bucket; otherwise each command has one key */
	bool has_workers;
	uint32_t hot_key;
	uint32_t hot_pct, repeat_pct, queue_pct, read_pct, push_pct, failing_pct; /* of actions */
	uint32_t multi_pct, watch_pct, script_pct;                                /* of commands */
	uint32_t odd_pct;                                                         /* of scripts */
	uint32_t by_key_pct, crowd_pct; /* of connections; a crowd shares a shard */
	uint32_t close_pct, eager_pct;  /* of a client's turns */
	uint32_t burst_max;             /* commands that are sent together */
	uint32_t large_left;            /* items */
	uint32_t last_key;
};

void sim_plan_init(struct sim_plan *p, struct rng *rng);

static inline bool sim_plan_percent(struct sim_plan *p, uint32_t pct) { return rng_below(p->rng, 100) < pct; }

/** Fills in what C, which is zero, does. CLIENT puts only into its own register. */
void sim_plan_draw(struct sim_plan *p, uint32_t client, struct sim_command *c);

#endif
