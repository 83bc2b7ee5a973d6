/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/run/workloads.h"

#include "tests/sim/held/run.h"
#include "tests/sim/layouts/layout.h"
#include "tests/sim/pages/run.h"
#include "tests/sim/port/run.h"
#include "tests/sim/regions/regions.h"
#include "tests/sim/run/hot.h"
#include "tests/sim/txn/run.h"
#include "tests/sim/workload/ranges.h"

#define BATCH "a_batch_of_seeds_*"

static void keep_as_drawn(struct sim_options *o) {}

static void add_scans(struct sim_options *o) { o->scans = true; }

static void add_watches(struct sim_options *o) { o->watches = true; }

static void add_reverts(struct sim_options *o) { o->reverts = true; }

const struct sim_workload sim_workloads[SIM_WORKLOADS_MAX] = {
	{"plain", "strong and eventual requests for a few keys; the default", .apply = keep_as_drawn},
	{"hot", "all clients update one key without a pause", .apply = sim_options_make_hot},
	{"port", "the clients send pipelines through the engine of the Redis port", .apply = sim_options_make_port,
	 .keeps_nodes = true},
	{"txn", "the clients run transfers and list appends as transactions", .apply = sim_options_make_txn},
	{"pages", "the clients change, rename and delete collections with tiny pages",
	 .apply = sim_options_make_pages},
	{"held", "the clients write with acks=any, among transactions and flushes", .apply = sim_options_make_held},
	{"regions", "the nodes are in three distant regions, and whole regions are lost",
	 .apply = sim_options_add_regions},
	{"layouts", "regions have their own replicas, and clients make local requests",
	 .apply = sim_options_add_layout},
	{"scans", "half of the gets of a quorum are sent as scans", .apply = add_scans},
	{"watches", "consumers follow the keys by watches and waiting gets", .apply = add_watches},
	{"reverts", "nodes detect rollbacks, and one disk is reverted to a snapshot", .apply = add_reverts},
	{"ranges", "a further client runs ordered scans, and nodes rebuild their indexes",
	 .apply = sim_options_add_ranges},

	{"available", "sessions and updates without a quorum, where held writes do not merge", .cases = BATCH},
	{"backup", "a restore of a quorum's disks is compared with strong reads", .cases = BATCH},
	{"chains", "pipelined writes of one key keep their order", .cases = "a_batch_of_seeds_keeps_the_order"},
	{"deletions", "scripts delete many keys at once", .cases = BATCH},
	{"founding", "empty nodes form a cluster by themselves", .cases = "no_order_of_faults_*"},
	{"groups", "consumer groups share the jobs of a stream", .cases = BATCH},
	{"merge", "a shop's held writes merge after outages", .cases = BATCH},
	{"redo_log", "a standby's follower applies redo logs", .cases = BATCH},
	{"stalls", "clients of all nodes write one key while a node is paused", .cases = "*_does_not_stall"},
};

void sim_workloads_list(FILE *to)
{
	for (const struct sim_workload *w = sim_workloads; w->name; w++) {
		if (w->cases) {
			fprintf(to, "%s tests/test_sim_%s %s\n", w->name, w->name, w->cases);
			continue;
		}

		fprintf(to, "%s kvsim --%s\n", w->name, w->name);
		if (!w->keeps_nodes)
			fprintf(to, "%s kvsim --%s --membership\n", w->name, w->name);
	}
}
