/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/txn/run.h"

#include "base/hash.h"
#include "replication/core/core.h"
#include "replication/model/txn_record.h"
#include "replication/peers/detector.h"
#include "storage/keyspace.h"
#include "storage/store_mem.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/regions/regions.h"
#include "tests/sim/txn/clients.h"
#include "tests/sim/txn/request.h"
#include "verify/check_serial.h"

/* Longest parts of a run, in virtual time. */
#define WORK_MAX_US  (600 * USEC_PER_SEC)
#define CLEAN_MAX_US (120 * USEC_PER_SEC)
#define CALM_MAX_US  (30 * USEC_PER_SEC)
#define SETTLE_US    (200 * USEC_PER_MSEC) /* until no message of the old distance is under way */
#define MEASURE_US   (3 * USEC_PER_SEC)    /* until the nodes have measured a new distance */

enum { CLIENTS_MIN = 4, OPS_MOST = 200, DISTANT_TRIPS = 500 /* that a phase may take between regions */ };

enum { UPGRADES_ONE_IN = 3 };

void sim_options_make_txn(struct sim_options *o)
{
	o->mix.txn = true;
	o->upgrades = hash_u64(o->seed + 1) % UPGRADES_ONE_IN == 0;
	o->client_count = MAX(o->client_count, (uint32_t)CLIENTS_MIN);
	o->op_count = MIN(o->op_count, (uint32_t)OPS_MOST);
	o->slots_max = 0; /* that limit is checked against the plain workload's keys */
}

/* --- what the disks hold --- */

struct leftovers {
	uint32_t intents, unfinished, records;
	struct buf example;
	uint16_t node;
};

static bool count_row(void *arg, struct slice name, struct slice value)
{
	struct leftovers *l = arg;
	struct keyspace_key at;
	struct record rec;
	CLEANUP(buf_release) struct buf aligned = BUF_INIT;
	buf_append_slice(&aligned, value);
	bool read = keyspace_data_parse(name, &at) && record_decode(buf_slice(&aligned), &rec) == KV_OK;
	KV_ASSERT(read);
	bool is_record = txn_record_is(at.bucket, at.key) && !rec.tombstone;
	enum txn_state state = is_record ? txn_record_decode(rec.value).state : TXN_ABSENT;
	bool unfinished = is_record && (state == TXN_DECIDED || rec.expires_ms == 0);
	if (l->example.size == 0 && rec.intent)
		buf_printf(&l->example, "%.*s is locked by T%u on node %u", (int)at.key.size,
			   (const char *)at.key.data, (uint32_t)intent_decode(rec.value).holder.rid.seq - 1,
			   l->node);
	else if (l->example.size == 0 && unfinished)
		buf_printf(&l->example, "the record of T%u is in state %d on node %u",
			   (uint32_t)txn_record_decode(rec.value).name.rid.seq - 1, state, l->node);
	l->intents += rec.intent != INTENT_NONE;
	l->unfinished += unfinished;
	l->records += txn_record_is(at.bucket, at.key);
	return true;
}

/* The caller releases the example. */
static struct leftovers count_leftovers(struct sim *sim)
{
	struct leftovers l = {0};
	for (struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++) {
		l.node = n->index;
		if (sim_node_is_member(n))
			store_mem_foreach(n->store, STORE_DATA, count_row, &l);
	}
	return l;
}

uint32_t sim_txn_records(struct sim *sim)
{
	struct leftovers l = count_leftovers(sim);
	buf_release(&l.example);
	return l.records;
}

static bool cleans_up(struct sim *sim)
{
	for (usec_t us = 0; !sim->verdict.violated; us += USEC_PER_SEC) {
		struct leftovers l = count_leftovers(sim);
		bool clean = l.intents == 0 && l.unfinished == 0;
		if (!clean && us >= CLEAN_MAX_US)
			verdict_fail(&sim->verdict, "leftovers", UINT32_MAX,
				     "%u intents and %u unfinished records are left; %s", l.intents, l.unfinished,
				     buf_cstr(&l.example));
		buf_release(&l.example);
		if (clean)
			return true;
		sim_until(sim, NULL, USEC_PER_SEC);
	}
	return false;
}

/* --- the run --- */

static bool passes(struct sim_txn_clients *all, enum sim_txn_phase phase, usec_t us, const char *otherwise)
{
	us += DISTANT_TRIPS * sim_regions_span_us(&all->sim->options);
	if (sim_txn_clients_run(all, phase, us))
		return true;
	const struct sim_txn_client *last = &all->clients[0];
	for (uint32_t i = 0; phase == SIM_TXN_CONTEND && i < all->count; i++)
		last = all->clients[i].commits < last->commits ? &all->clients[i] : last;
	return verdict_fail(&all->sim->verdict, "liveness", UINT32_MAX, "%s; client %u is at T%u", otherwise,
			    last->index, last->txn);
}

/** A node keeps its shortest round trips for a minute, and would take the others for near until then. */
static void forget_distances(struct sim *sim)
{
	for (struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++)
		for (uint32_t i = 0; i < sim->options.core_count; i++)
			for (node_id peer = 0; n->cores[i].core && peer < NODES_MAX; peer++)
				n->cores[i].core->detector->peers[peer].distance = (struct distance){0};
}

static void set_distance(struct sim *sim, usec_t one_way_us)
{
	for (uint32_t from = 0; from < sim->options.node_count; from++)
		for (uint32_t to = 0; to < sim->options.node_count; to++)
			sim->net.links[from][to].distance_us = from != to ? one_way_us : 0;
	sim_until(sim, NULL, SETTLE_US);
	forget_distances(sim);
	sim_until(sim, NULL, MEASURE_US);
}

/** Some runs allow a core four operations, which is less than the queue that is measured. */
void sim_txn_lift_limit(struct sim *sim)
{
	sim->options.ops_max = 0;
	for (struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++)
		for (uint32_t i = 0; i < sim->options.core_count; i++)
			if (n->cores[i].core)
				node_core_set_ops_max(n->cores[i].core, OPS_MAX);
}

/** Virtual time for each commit in PHASE; 0 if it fails. */
static usec_t commit_us(struct sim_txn_clients *all, enum sim_txn_phase phase)
{
	usec_t began_us = all->sim->now_us;
	uint32_t commits = 0;
	if (!passes(all, phase, 2 * CALM_MAX_US, "a client starves"))
		return 0;
	for (uint32_t i = 0; i < all->count; i++)
		commits += all->clients[i].commits;
	KV_ASSERT(commits > 0);
	return (all->sim->now_us - began_us) / commits + 1;
}

/** Clients that want the same keys must together reach half the rate of one, however far apart the nodes are. */
static bool queues(struct sim_txn_clients *all)
{
	struct sim *sim = all->sim;
	usec_t one_way_us = rng_between(&sim->rng, 20, 60) * USEC_PER_MSEC;
	sim_txn_lift_limit(sim);
	set_distance(sim, one_way_us);
	usec_t alone_us = commit_us(all, SIM_TXN_ALONE);
	usec_t together_us = alone_us ? commit_us(all, SIM_TXN_CONTEND) : 0;
	set_distance(sim, 0);
	if (together_us <= 2 * alone_us)
		return together_us > 0;
	return verdict_fail(
		&sim->verdict, "liveness", UINT32_MAX,
		"with nodes %u ms apart, one client commits every %u ms, and %u together only every %u ms",
		(uint32_t)(one_way_us / USEC_PER_MSEC), (uint32_t)(alone_us / USEC_PER_MSEC), all->count,
		(uint32_t)(together_us / USEC_PER_MSEC));
}

/** Crashes as many members as every partition can do without, and returns them as bits. */
static uint32_t crash_minority(struct sim *sim)
{
	uint32_t crashed = 0, left = (sim->maps.newest->desc.replicas - 1) / 2;
	left -= MIN(left, maps_dead_left(&sim->maps));
	uint32_t first = (uint32_t)rng_below(&sim->rng, sim->options.node_count);
	for (uint32_t i = 0; i < sim->options.node_count && left > 0; i++) {
		struct sim_node *n = &sim->nodes[(first + i) % sim->options.node_count];
		if (!n->up || !sim_node_is_member(n))
			continue;
		sim_node_crash(n);
		crashed |= 1u << n->index;
		left--;
	}
	return crashed;
}

static bool all_are_ready(const struct sim *sim)
{
	for (const struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++)
		if (n->up && sim_node_is_member(n) && !sim_node_is_ready(n))
			return false;
	return true;
}

/** The archiver gets marks among continuous transfers while a minority of the nodes is down. */
static bool marks_go_on(struct sim_txn_clients *all)
{
	struct sim *sim = all->sim;
	if (!all->archiver.exists)
		return true;
	if (!sim_archiver_judge(&all->archiver))
		return false;
	sim_txn_lift_limit(sim);
	uint32_t crashed = crash_minority(sim);
	if (!passes(all, SIM_TXN_MARKS, 2 * CALM_MAX_US, "the archiver gets no marks"))
		return false;
	for (uint32_t i = 0; i < sim->options.node_count; i++)
		if (crashed & 1u << i)
			sim_node_start(&sim->nodes[i]);
	sim_until(sim, all_are_ready, CALM_MAX_US);
	return sim_archiver_judge(&all->archiver) && cleans_up(sim);
}

static bool works_and_recovers(struct sim_txn_clients *all)
{
	struct sim *sim = all->sim;
	if (!sim_start(sim) || !sim_catalog_create_strong(sim, SIM_TXN_BUCKET) ||
	    !sim_archiver_lock(&all->archiver))
		return verdict_fail(&sim->verdict, "liveness", UINT32_MAX, "the cluster does not come up");
	faults_start(sim);
	return passes(all, SIM_TXN_WORK, WORK_MAX_US, "the clients do not finish") &&
	       check_serial(&all->history, &sim->verdict) && sim_finish(sim) && cleans_up(sim) &&
	       marks_go_on(all) && passes(all, SIM_TXN_OUTCOMES, CALM_MAX_US, "a transaction gets no outcome") &&
	       queues(all) && passes(all, SIM_TXN_CLOSE, CALM_MAX_US, "the closing reads fail") &&
	       passes(all, SIM_TXN_CATCH_UP, CALM_MAX_US, "the watcher never gets the final state") &&
	       check_serial(&all->history, &sim->verdict) && cleans_up(sim);
}

bool sim_txn_run(struct sim *sim, struct buf *explanation)
{
	struct sim_txn_clients all;
	sim_txn_clients_init(&all, sim);
	if (!works_and_recovers(&all))
		serial_print_named(&all.history, &sim->verdict, explanation);
	sim_txn_clients_release(&all);
	sim->on_answer_arg = NULL;
	sim->cover.runs++;
	sim->cover.events += sim->handled;
	sim->cover.virtual_seconds += sim->now_us / USEC_PER_SEC;
	return !sim->verdict.violated;
}
