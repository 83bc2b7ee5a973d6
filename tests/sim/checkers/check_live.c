/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/checkers/check_live.h"

#include <inttypes.h>

#include "replication/core/core.h"
#include "storage/store_mem.h"
#include "tests/support/live_rows.h"

#define REST_MAX_US  (120 * USEC_PER_SEC)
#define REST_STEP_US (250 * USEC_PER_MSEC)

struct table_count {
	struct live_rows rows;
	enum store_table table;
};

static bool count_row(void *arg, struct slice key, struct slice value)
{
	struct table_count *count = arg;
	live_rows_add(&count->rows, count->table, (struct store_row){key, value});
	return true;
}

static bool is_checked(const struct sim_node *n) { return n->up && sim_node_is_member(n); }

/** True if a lost node stays in the map. Its hints wait for it, and so do purges. */
static bool awaits_lost_node(const struct sim *sim) { return sim->lost_count > 0 && !sim->options.membership; }

static bool node_holds_live(const struct sim_node *n, uint64_t ended_ms, struct verdict *v)
{
	const struct sim_catalog *catalog = &n->sim->catalog;
	struct table_count count = {.rows = {.ended_ms = ended_ms, .shards = n->sim->options.core_count}};
	if (catalog->newest > 0) {
		count.rows.dropped = catalog->versions[catalog->newest]->dropped;
		count.rows.dropped_count = catalog->versions[catalog->newest]->dropped_count;
	}

	for (count.table = 0; count.table < STORE_TABLE_COUNT; count.table++)
		store_mem_foreach(n->store, count.table, count_row, &count);

	for (enum stored_kind kind = 0; kind <= STORED_UNKNOWN; kind++) {
		if (kind == STORED_HINT && awaits_lost_node(n->sim))
			continue;

		uint64_t excess = live_rows_excess(&count.rows, kind);
		if (excess > 0)
			return verdict_fail(v, "live", UINT32_MAX,
					    "node %u has %" PRIu64 " rows of the kind '%s', %" PRIu64 " too many",
					    n->index, count.rows.rows[kind],
					    kind < STORED_UNKNOWN ? stored_rules(kind)->name : "unknown", excess);
	}
	return true;
}

static bool all_hold_live(const struct sim *sim, uint64_t ended_ms, struct verdict *v)
{
	for (const struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++) {
		if (is_checked(n) && !node_holds_live(n, ended_ms, v))
			return false;
	}
	return true;
}

/** Shortens the pauses of upkeep, which would only cost time. Returns the time before which everything may be purged by now. */
static uint64_t begin_rest(struct sim *sim)
{
	uint64_t ended_ms = UINT64_MAX;
	for (struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++) {
		for (uint32_t i = 0; is_checked(n) && i < sim->options.core_count; i++) {
			struct node_core *core = n->cores[i].core;
			if (core->config.gc_interval_us == 0)
				core->config.gc_interval_us = REST_STEP_US;
			ended_ms = MIN(ended_ms, hlc_ms(core_ago(core, core->config.gc_grace_ms)));
		}
	}
	return awaits_lost_node(sim) ? 0 : ended_ms;
}

bool check_live(struct sim *sim)
{
	uint64_t ended_ms = begin_rest(sim);

	for (usec_t us = 0; us < REST_MAX_US && !sim->verdict.violated; us += REST_STEP_US) {
		if (all_hold_live(sim, ended_ms, &(struct verdict){0}))
			return true;
		sim_until(sim, NULL, REST_STEP_US);
	}
	return !sim->verdict.violated && all_hold_live(sim, ended_ms, &sim->verdict);
}
