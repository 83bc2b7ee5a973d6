/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/port/run.h"

#include "tests/sim/faults/faults.h"
#include "tests/sim/port/workers.h"
#include "tests/sim/txn/request.h"
#include "tests/sim/txn/run.h"

#define WORK_MAX_US (30 * USEC_PER_SEC)

enum { NODES = 5, CLIENTS_MIN = 4, CALM_COMMANDS = 40 };

void sim_options_make_port(struct sim_options *o)
{
	o->mix.port = true;
	o->core_count = SIM_CORES_MAX;
	o->client_count = MAX(o->client_count, (uint32_t)CLIENTS_MIN);
	o->slots_max = 0; /* that limit is checked against the plain workload's keys */
	if (o->nodes == 0 && !o->membership)
		o->node_count = NODES;
}

static bool is_idle(const struct sim *sim)
{
	for (uint32_t i = 0; i < sim->options.node_count; i++)
		if (!sim_host_is_idle(&sim->nodes[i]))
			return false;
	return true;
}

static bool closes(struct sim_port *r)
{
	for (uint32_t key = 0; key < SIM_PORT_KEYS; key++)
		sim_port_send(r, 0, key < SIM_QUEUES ? VERB_READ : VERB_POP, key, SIM_ALL_ITEMS);
	if (sim_port_finish_work(r) && !sim_until(r->sim, is_idle, SIM_PORT_CALM_MAX_US))
		verdict_fail(&r->sim->verdict, "leftovers", UINT32_MAX,
			     "an engine without commands keeps memory or work");
	return !r->sim->verdict.violated;
}

static bool works_and_recovers(struct sim_port *r, struct sim_workers *workers)
{
	struct sim *sim = r->sim;
	const struct catalog_change bucket = {.kind = CATALOG_BUCKET_CREATE,
					      .name = slice_str("port"),
					      .number = SIM_TXN_BUCKET,
					      .policy.strong_writes = r->plan.has_transactions};
	if (r->plan.has_transactions && sim_plan_percent(&r->plan, 50)) {
		sim->options.mix.page_size = 64u << rng_below(&sim->rng, 3);
		sim->options.ops_max = 0; /* a flush locks dozens of keys */
	}
	rng_init(&sim->catalog.rng, rng_next(&sim->rng));
	if (!sim_start(sim) || !sim_catalog_commit(sim, &bucket))
		return verdict_fail(&sim->verdict, "liveness", UINT32_MAX, "the cluster does not come up");
	faults_start(sim);
	sim_port_start_work(r, sim->options.op_count);
	if (r->plan.has_workers)
		sim_workers_start(workers);
	sim_until(sim, sim_port_is_done, WORK_MAX_US);
	r->wanted = r->drawn;
	if (sim->verdict.violated)
		return false;
	faults_heal(sim);
	/* Such disks, or so few operations, could use up a command's deadline. */
	sim->options.disk_max_us = MIN(sim->options.disk_max_us, sim->options.disk_min_us + 5 * USEC_PER_MSEC);
	sim_txn_lift_limit(sim);
	if (!sim_port_finish_work(r) || !sim_finish(sim))
		return false;
	r->is_calm = true;
	if (r->plan.has_workers &&
	    !(sim_workers_recover(workers) && sim_workers_race(workers) && sim_workers_compete(workers)))
		return false;
	sim_port_start_work(r, CALM_COMMANDS);
	return sim_port_finish_work(r) && closes(r) && sim_record_judge(&r->record);
}

bool sim_port_run(struct sim *sim, struct buf *explanation)
{
	struct sim_port r;
	sim_port_init(&r, sim);
	struct sim_workers *workers = sim_workers_new(&r);
	if (!works_and_recovers(&r, workers))
		serial_print_named(&r.record.history, &sim->verdict, explanation);
	sim_port_release(&r);
	free(workers);
	sim->cover.runs++;
	sim->cover.events += sim->handled;
	sim->cover.virtual_seconds += sim->now_us / USEC_PER_SEC;
	return !sim->verdict.violated;
}
