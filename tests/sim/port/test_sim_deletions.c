/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Deletion lists under the faults that each seed draws. KV_SIM_FIRST and KV_SIM_DELETION_SEEDS choose other seeds.
 * Without the latter, a build with seeded bugs hunts those.
 *
 * In each round a script deletes more keys than a view may hold, and sets a marker. Another client watches for the marker and writes
 * two of the keys, while the script's node or all nodes crash. The keys have to go if and only if the marker appears, and before the reply.
 * A write after the marker has to survive, no mark may be possible in between, and nothing of a list may stay on the disks.
 * Every third cluster has not finalized its upgrade.
 */
#include "tests/support/test.h"

#include "base/mutant.h"
#include "collection/limits.h"
#include "proto/keyhash.h"
#include "replication/model/deletion_list.h"
#include "replication/model/quorum.h"
#include "replication/txn/deleter.h"
#include "replication/txn/pause.h"
#include "server/redis/engine/resp_pipeline.h"
#include "server/redis/engine/resp_view.h"
#include "storage/keyspace.h"
#include "storage/store_mem.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/port/host.h"
#include "tests/sim/port/run.h"
#include "tests/sim/run/batch.h"
#include "tests/sim/txn/request.h"
#include "tests/sim/txn/run.h"

#define CHECK(w, condition, ...)                                                                                   \
	((void)((condition) || verdict_fail(&(w)->sim.verdict, "deletions", UINT32_MAX, __VA_ARGS__)))

#define PATIENCE_US (60 * USEC_PER_SEC)
#define PAUSE_US    (20 * USEC_PER_MSEC)

enum { SEEDS_DEFAULT = 12, HUNT_SEEDS = 50, ROUNDS = 5, LOOKS_MAX = 300, VIEW_KEYS = 20, KEYS = 48, MARKER = KEYS };
enum {
	HOT = 1,
	READ_FIRST = 40,
	UNTOUCHED = 44
}; /* keys: written all the time; read by the script and written after it; only read */

enum outcome { OUTCOME_RUNS, OUTCOME_DONE, OUTCOME_REFUSED, OUTCOME_UNKNOWN };

struct client {
	struct sim_host *host;
	struct resp_pipeline pipeline;
	struct resp_op op;
	struct txn_step steps[2 * KEYS];
	enum outcome outcome;
	struct error failure;
	uint32_t found; /* results with KV_OK */
};

struct round {
	char names[KEYS + 1][16];
	bool may_exist[KEYS], must_exist[KEYS]; /* after a commit */
	enum outcome outcome;
};

struct world {
	struct sim sim;
	struct client script, other;
	struct round rounds[ROUNDS];
};

static bool is_stored_at_first(uint32_t key) { return key % 7 != 6; }

/* ---- Clients ---- */

static struct client *client_of(struct resp_op *op) { return container_of(op, struct client, op); }

static struct txn_step step_at(struct resp_op *op, uint32_t index) { return client_of(op)->steps[index]; }

static bool take(struct resp_op *op, uint32_t index, const struct msg_result *result)
{
	client_of(op)->found += result->status == KV_OK;
	if (status_class(result->status) != STATUS_DONE)
		client_of(op)->found = UINT32_MAX;
	return true;
}

static void rewind_op(struct resp_op *op) { client_of(op)->found = 0; }

static void on_done(struct resp_op *op, const struct msg_result *failure)
{
	struct client *c = client_of(op);
	if (failure)
		(void)error_set(&c->failure, failure->status, "%.*s", (int)failure->message.size,
				failure->message.size > 0 ? (const char *)failure->message.data : "");
	if (c->found == UINT32_MAX || (failure && failure->in_doubt))
		c->outcome = OUTCOME_UNKNOWN;
	else
		c->outcome = failure ? OUTCOME_REFUSED : OUTCOME_DONE;
}

static enum resp_progress run(struct resp_op *op, struct resp_view *view) { return resp_view_run(view, op); }

static bool is_congested(const struct resp_pipeline *p) { return false; }

static void disconnect(struct client *c)
{
	if (TAKE_PTR(c->host))
		resp_pipeline_release(&c->pipeline);
	c->outcome = c->outcome == OUTCOME_RUNS ? OUTCOME_UNKNOWN : c->outcome;
}

static void close_all(struct sim_host *host)
{
	struct world *w = container_of(host->node->sim, struct world, sim);
	if (w->script.host == host)
		disconnect(&w->script);
	if (w->other.host == host)
		disconnect(&w->other);
}

static bool connect_client(struct sim *sim, struct client *c)
{
	struct sim_node *n =
		&sim->nodes[sim_node_left(sim, (uint16_t)rng_below(&sim->rng, sim->options.node_count))];
	uint64_t shard = rng_below(&sim->rng, sim->options.core_count);
	const struct catalog *catalog = sim_node_is_ready(n) ? node_core_catalog(n->cores[shard].core) : NULL;
	if (!catalog || !catalog_bucket_numbered(catalog, SIM_TXN_BUCKET))
		return false;
	c->host = sim_host_of(n, close_all);
	c->host->shards[shard].engine.keys_max = VIEW_KEYS;
	resp_pipeline_init(&c->pipeline, &c->host->shards[shard].engine, is_congested);
	return true;
}

static void submit(struct world *w, struct client *c, uint32_t step_count)
{
	static const struct resp_op_events fixed = {step_at, take, rewind_op, .done = on_done};
	static const struct resp_op_events program = {step_at, take, rewind_op, on_done, .run = run};
	c->outcome = OUTCOME_REFUSED;
	for (usec_t us = 0; !c->host && !connect_client(&w->sim, c); us += PAUSE_US) {
		if (us >= PATIENCE_US)
			return;
		sim_until(&w->sim, NULL, PAUSE_US);
	}
	c->outcome = OUTCOME_RUNS;
	c->found = 0;
	c->op = (struct resp_op){.events = step_count > 1 ? &program : &fixed,
				 .step_count = step_count,
				 .policy = {.level = LEVEL_STRONG, .strong_writes = true}};
	resp_pipeline_submit(&c->pipeline, &c->op);
	resp_pipeline_wake(&c->pipeline);
}

/** ACTION 0 reads. */
static struct txn_step step_on(const struct round *r, uint32_t key, enum update_action action)
{
	return (struct txn_step){action ? STEP_UPDATE : STEP_READ,
				 SIM_TXN_BUCKET,
				 slice_str(r->names[key]),
				 .update.action = action,
				 .if_present = action == UPDATE_DELETE,
				 .optional = action == UPDATE_DELETE};
}

static bool has_reply(const struct sim *sim)
{
	return container_of(sim, const struct world, sim)->other.outcome != OUTCOME_RUNS;
}

/** 1 if the key was found or written, 0 if it is absent, and -1 after an error. */
static int ask(struct world *w, const struct round *r, uint32_t key, enum update_action action)
{
	w->other.steps[0] = step_on(r, key, action);
	submit(w, &w->other, 1);
	sim_until(&w->sim, has_reply, PATIENCE_US);
	if (w->other.outcome == OUTCOME_DONE)
		return (int)w->other.found;
	disconnect(&w->other);
	return -1;
}

/* ---- A round ---- */

/** Returns how many of its steps have to give KV_OK. */
static uint32_t start_script(struct world *w, const struct round *r)
{
	uint32_t count = 0, expected = 1;
	for (uint32_t key = 0; key < KEYS; key++) {
		if (key % 4 == 0)
			w->script.steps[count++] = step_on(r, key, 0);
		w->script.steps[count++] = step_on(r, key, UPDATE_DELETE);
		expected += is_stored_at_first(key) ? 1u + (key % 4 == 0) : 0;
		if (key % 5 == 0)
			w->script.steps[count++] = step_on(r, key, key % 3 ? 0 : UPDATE_DELETE);
	}
	w->script.steps[count++] = step_on(r, MARKER, UPDATE_SET);
	submit(w, &w->script, count);
	return expected;
}

/** True if a quorum of PARTITION would tell an archiver that it has no lock. */
static bool is_unlocked(struct sim *sim, uint16_t partition)
{
	const struct row row = cluster_map_row(sim->maps.newest, partition);
	uint32_t clean = 0;
	for (struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++) {
		const struct node_core *core = n->cores[partition % sim->options.core_count].core;
		int position = sim_node_is_ready(n) ? row_position(&row, core->self) : -1;
		struct msg_mark report;
		if (position < 0)
			continue;
		pause_report(core, &report);
		clean |= (uint32_t)!report.locked << position;
	}
	return row_majority(&row, clean);
}

static bool note_head(void *has_head, struct slice name, struct slice value)
{
	struct keyspace_key at;
	struct deletion_name list;
	uint32_t number;
	if (keyspace_data_parse(name, &at) && deletion_key_parse(at.bucket, at.key, &list, &number))
		((bool *)has_head)[at.partition] |= number == DELETION_HEAD;
	return true;
}

/** True if that holds for each partition that has had the head of a list. */
static bool allows_mark(struct sim *sim)
{
	bool has_head[PARTITIONS_MAX] = {0};
	for (struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++) {
		if (sim_node_is_member(n))
			store_mem_foreach(n->store, STORE_DATA, note_head, has_head);
	}
	for (uint32_t partition = 0; partition < sim->maps.newest->desc.partitions; partition++) {
		if (has_head[partition] && !is_unlocked(sim, (uint16_t)partition))
			return false;
	}
	return true;
}

static void restart(struct sim *sim, const struct sim_node *only)
{
	for (struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++) {
		if (n->up && sim_node_is_member(n) && (!only || n == only)) {
			sim_node_crash(n);
			sim_node_start(n);
		}
	}
}

static void follow_commit(struct world *w, struct round *r)
{
	r->must_exist[HOT] = ask(w, r, HOT, UPDATE_SET) == 1;
	bool is_clean = allows_mark(&w->sim);
	CHECK(w, ask(w, r, UNTOUCHED, 0) != 1 || !is_clean, "a mark could have had %s", r->names[UNTOUCHED]);
	if (!w->sim.healed && w->script.host && rng_below(&w->sim.rng, 2) == 0)
		restart(&w->sim, rng_below(&w->sim.rng, 2) ? w->script.host->node : NULL);
	r->may_exist[READ_FIRST] = true;
	r->must_exist[READ_FIRST] = ask(w, r, READ_FIRST, UPDATE_SET) == 1;
}

static void check_keys(struct world *w, const struct round *r, bool has_committed)
{
	for (uint32_t key = 0; key < KEYS; key++) {
		int found = ask(w, r, key, 0);
		bool may = has_committed ? r->may_exist[key] : is_stored_at_first(key);
		bool must = has_committed ? r->must_exist[key] : may;
		CHECK(w,
		      found < 0 ? !w->sim.healed
		      : found   ? may
				: !must,
		      "reading %s gives %d, %s a commit", r->names[key], found,
		      has_committed ? "after" : "without");
		if (found < 0)
			return;
	}
}

static bool has_ended(const struct sim *sim)
{
	return container_of(sim, const struct world, sim)->script.outcome != OUTCOME_RUNS;
}

static void play(struct world *w, struct round *r)
{
	uint32_t expected = start_script(w, r);
	uint64_t crash_at = w->sim.healed ? LOOKS_MAX : rng_below(&w->sim.rng, LOOKS_MAX / 4);
	r->may_exist[HOT] = true;
	for (uint32_t i = 0; i < LOOKS_MAX && !has_ended(&w->sim); i++) {
		if (ask(w, r, MARKER, 0) == 1) {
			follow_commit(w, r);
			break;
		}
		if (i < crash_at / 4)
			ask(w, r, HOT, UPDATE_SET);
		if (i == crash_at && w->script.host)
			restart(&w->sim, w->script.host->node);
	}
	sim_until(&w->sim, has_ended, PATIENCE_US);
	disconnect(&w->script);
	r->outcome = w->script.outcome;
	CHECK(w, r->outcome == OUTCOME_DONE || !w->sim.healed, "the script fails without a fault: %s",
	      w->script.failure.message);
	if (r->outcome != OUTCOME_DONE)
		return;
	CHECK(w, w->script.found == expected, "the script found %u keys, not %u", w->script.found, expected);
	check_keys(w, r, /* has_committed= */ true);
}

/* ---- A run ---- */

static bool count_list_row(void *count, struct slice name, struct slice value)
{
	struct keyspace_key at;
	struct record rec;
	bool is_sound = keyspace_data_parse(name, &at) && record_peek(value, &rec) == KV_OK;
	*(uint32_t *)count +=
		!is_sound || (stored_kind_of_key(at.bucket, at.key) == STORED_DELETION_LIST && !rec.tombstone);
	return true;
}

static void await_no_lists(struct world *w)
{
	uint32_t count = 1;
	for (usec_t us = 0; count > 0 && us < 2 * DELETER_ABANDON_US; us += USEC_PER_SEC) {
		sim_until(&w->sim, NULL, USEC_PER_SEC);
		count = 0;
		for (struct sim_node *n = w->sim.nodes; n < w->sim.nodes + w->sim.options.node_count; n++) {
			if (!sim_node_is_member(n))
				continue;
			store_mem_foreach(n->store, STORE_DATA, count_list_row, &count);
			for (uint32_t i = 0; i < w->sim.options.core_count; i++)
				count += n->cores[i].core && !ilist_is_empty(&n->cores[i].core->txns->deleters);
		}
	}
	CHECK(w, count == 0, "%u rows or cores are left with deletion lists", count);
}

static void simulate(struct world *w)
{
	struct sim *sim = &w->sim;
	rng_init(&sim->catalog.rng, rng_next(&sim->rng));
	assert_true(sim_start(sim) && sim_catalog_create_strong(sim, SIM_TXN_BUCKET));
	for (uint32_t i = 0; i < ROUNDS * (KEYS + 1); i++) {
		uint32_t round = i / (KEYS + 1), key = i % (KEYS + 1);
		snprintf(w->rounds[round].names[key], sizeof w->rounds->names[0], "r%u/%u", round, key);
		if (key != MARKER && is_stored_at_first(key) && ask(w, &w->rounds[round], key, UPDATE_SET) != 1)
			return; /* a few seeds begin with full disks or wrong clocks */
	}
	faults_start(sim);
	for (uint32_t i = 1; i < ROUNDS; i++)
		play(w, &w->rounds[i]);
	faults_heal(sim);
	disconnect(&w->other);
	sim->options.disk_max_us = MIN(sim->options.disk_max_us, sim->options.disk_min_us + 5 * USEC_PER_MSEC);
	sim_txn_lift_limit(sim);
	await_no_lists(w);
	if (sim->verdict.violated || !sim_finish(sim))
		return;
	play(w, &w->rounds[0]);
	await_no_lists(w);
	for (const struct round *r = w->rounds; r < w->rounds + ROUNDS; r++) {
		int marker = ask(w, r, MARKER, 0);
		CHECK(w, marker >= 0 && r->outcome != (marker ? OUTCOME_REFUSED : OUTCOME_DONE),
		      "%s contradicts the reply", r->names[MARKER]);
		check_keys(w, r, marker == 1);
	}
}

static bool fails(uint64_t seed)
{
	struct world *w = xcalloc(1, sizeof *w);
	struct sim_options options;
	batch_options(seed, /* membership= */ seed % 4 == 0, &options);
	sim_options_make_port(&options);
	options.ops_max = 0;
	options.mix.page_size = COLL_PAGE_SIZE; /* then the cluster never becomes a standby */
	sim_init(&w->sim, &options);
	simulate(w);
	for (uint32_t i = 0; i < options.node_count; i++)
		sim_host_stop(&w->sim.nodes[i]);
	if (w->sim.verdict.violated)
		printf("# seed %llu: %s\n", (unsigned long long)seed, w->sim.verdict.message);
	bool violated = w->sim.verdict.violated;
	sim_release(&w->sim);
	free(w);
	return violated;
}

static void a_batch_of_seeds_deletes_all_keys_or_none(void **state)
{
	uint64_t first = batch_number("KV_SIM_FIRST", 1),
		 count = batch_length("KV_SIM_DELETION_SEEDS", SEEDS_DEFAULT);
	uint32_t failures = 0;
	for (uint64_t seed = first; seed < first + count; seed++)
		failures += fails(seed);
	assert_int_equal(failures, 0);
	if (count == 1)
		return;
	assert_true(batch_hit("deletion_guessed_wrongly") && batch_hit("deletion_list_finished"));
	assert_true(count < SEEDS_DEFAULT || batch_hit("deletion_lacks_floors"));
}

static void seeded_bugs_are_noticed(void **state)
{
	static const enum mutant bugs[] = {MUTANT_listblind, MUTANT_listmark, MUTANT_listguess};
	for (size_t i = 0; i < ARRAY_SIZE(bugs); i++) {
		uint64_t seed = 1;
		assert_true(mutant_switch(bugs[i]));
		while (seed <= HUNT_SEEDS && !fails(seed))
			seed++;
		assert_true(mutant_switch(MUTANT_NONE));
		assert_true(seed <= HUNT_SEEDS && !fails(seed));
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {cmocka_unit_test(a_batch_of_seeds_deletes_all_keys_or_none)};
	static const struct CMUnitTest hunts[] = {cmocka_unit_test(seeded_bugs_are_noticed)};
	if (mutant_is_built() && !getenv("KV_SIM_DELETION_SEEDS"))
		return test_run("sim_deletions", hunts);
	return test_run("sim_deletions", tests);
}
