/* SPDX-License-Identifier: Apache-2.0 */
/*
 * server/backup/backup_merge.h is a second strong read, so it is compared with the first.
 *
 * A run with faults loses its power at a random event. The disks of a bare quorum are merged, as a restore would. Only those nodes
 * then start again, so every strong read meets the same copies as the merge, and even writes in doubt must come out the same.
 *
 * KV_SIM_FIRST and KV_SIM_BACKUP_SEEDS choose other seeds.
 */
#include "tests/support/test.h"

#include <inttypes.h>

#include "replication/held/waiting_writes.h"
#include "replication/model/record.h"
#include "schema/stored.h"
#include "server/backup/backup_merge.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/held/run.h"
#include "tests/sim/pages/run.h"
#include "tests/sim/run/batch.h"
#include "tests/sim/txn/run.h"

enum { SEEDS_DEFAULT = 60, EVENTS_MIN = 500, EVENTS_MAX = 12000, KEYS_MAX = 512, FIRST_TOKEN = 1 << 30 };

#define PATIENCE_US (120 * USEC_PER_SEC)

/* The verdict that ends a run whose comparison has passed. */
static const char compared[] = "compared";

struct value {
	bool exists;
	struct version origin;
	uint64_t hash, expires_ms;
};

struct key {
	uint32_t bucket;
	struct blob *name;
	struct version stored; /* on the first disk that has it */
	struct value merged;
};

struct world {
	struct sim sim;
	uint64_t cut_at; /* the number of the event */
	struct backup_source sources[SIM_NODES_MAX];
	struct sim_node *quorum[SIM_NODES_MAX];
	uint32_t count;
	struct key keys[KEYS_MAX];
	uint32_t key_count;
	uint64_t token;
	enum kv_status status; /* of the last read; KV_AGAIN while it runs */
	struct value live;
};

/* What the comparisons of all seeds have met. */
static struct {
	uint64_t runs, values, differing, locks, waiting;
} met;

/* --- the disks --- */

static struct key *key_of(struct world *w, const struct keyspace_key *at)
{
	for (struct key *k = w->keys; k != w->keys + w->key_count; k++) {
		if (k->bucket == at->bucket && slice_equal(blob_slice(k->name), at->key))
			return k;
	}
	KV_ASSERT(w->key_count < KEYS_MAX);
	w->keys[w->key_count] = (struct key){.bucket = at->bucket, .name = blob_new(at->key)};
	return &w->keys[w->key_count++];
}

/** A key that the merge leaves out is read all the same. */
static void note_keys(struct world *w, struct store *store)
{
	CLEANUP(buf_release) struct buf aligned = BUF_INIT;
	CLEANUP(backup_waiting_release) struct backup_waiting waiting = {0};
	struct store_scan *scan;
	struct keyspace_key at;
	struct record rec;
	enum kv_status status = store_scan_open(store, STORE_DATA, slice_of(NULL, 0), slice_of(NULL, 0), &scan);
	assert_int_equal(status, KV_OK);
	for (struct store_row row; store_scan_next(store, scan, &row, &status);) {
		buf_clear(&aligned);
		buf_append_slice(&aligned, row.value);
		bool sound = keyspace_data_parse(row.key, &at) && record_decode(buf_slice(&aligned), &rec) == KV_OK;
		KV_ASSERT(sound);
		if (stored_rules_of_key(at.bucket, at.key)->restore != ON_RESTORE_WRITE)
			continue;
		struct key *k = key_of(w, &at);
		k->stored = version_is_none(k->stored) ? rec.ver : k->stored;
		met.differing += !version_equal(k->stored, rec.ver);
	}
	store_scan_close(store, scan);
	struct backup_locks locks = {0};
	assert_int_equal(backup_locks_load(&locks, store, w->sim.options.partitions), KV_OK);
	const struct backup_lock_range all = backup_locks_between(&locks, slice_of(NULL, 0), slice_of(NULL, 0));
	for (const struct backup_lock *lock = all.first; lock != all.end; lock++, met.locks++) {
		if (keyspace_data_parse(lock->row_key, &at) &&
		    stored_rules_of_key(at.bucket, at.key)->restore == ON_RESTORE_WRITE)
			key_of(w, &at);
	}
	backup_locks_release(&locks);

	status = backup_waiting_open(&waiting, store, w->sim.options.partitions, slice_of(NULL, 0),
				     slice_of(NULL, 0));
	for (; status == KV_OK && keyspace_data_parse(buf_slice(&waiting.key), &at); met.waiting++) {
		key_of(w, &at);
		status = backup_waiting_next(&waiting);
	}
	assert_int_equal(status, KV_OK);
}

/** Nothing has expired by this clock. The comparison allows for expiry. */
static uint64_t long_ago_ms(void *arg) { return 0; }

static bool take(void *arg, const struct keyspace_key *at, const struct record *rec, uint64_t ttl_ms)
{
	key_of(arg, at)->merged = (struct value){.exists = !rec->tombstone,
						 .origin = rec->org,
						 .hash = rec->value_hash,
						 .expires_ms = rec->expires_ms};
	return true;
}

/** A held write may lose. The comparison shows whether it loses in the cluster too. */
static void lose(void *arg, const struct keyspace_key *at, const struct record *held)
{
	struct world *w = arg;
	if (!held)
		verdict_fail(&w->sim.verdict, "backup", UINT32_MAX, "a quorum lacks the value that a delta fits");
}

static bool begin(void *arg, uint32_t piece) { return true; }

/** False if too few disks are left, or the cluster has not formed. */
static bool merge(struct world *w)
{
	struct sim *sim = &w->sim;
	uint32_t nodes = sim->options.node_count, wanted = nodes / 2 + 1;
	struct error err;
	for (uint32_t i = 0; i < nodes && w->count < wanted; i++) {
		struct sim_node *n = &sim->nodes[(w->cut_at + i) % nodes];
		if (n->lost)
			continue;
		w->quorum[w->count] = n;
		w->sources[w->count] = (struct backup_source){.name = n->name, .store = n->store, .node = n->uuid};
		if (backup_source_open(&w->sources[w->count++], &err) != KV_OK)
			return false;
		note_keys(w, n->store);
	}
	if (w->count < wanted)
		return false;
	assert_int_equal(backup_merge_pieces(w->sources, w->count, "11", begin, long_ago_ms, take, lose, w, &err),
			 KV_OK);
	return true;
}

/* --- the live cluster --- */

static void on_answer(struct sim *sim, const struct sim_event *event, const struct msg *m)
{
	struct world *w = container_of(sim, struct world, sim);
	if (event->token != w->token)
		return;
	w->status = m->result.status;
	w->live = (struct value){.exists = w->status == KV_OK,
				 .origin = m->result.version,
				 .hash = m->result.value_hash,
				 .expires_ms = m->result.expires_ms};
}

static bool is_answered(const struct sim *sim) { return container_of(sim, struct world, sim)->status != KV_AGAIN; }

/** False if the key's bucket was dropped, which a restore learns from the catalog. */
static bool read_strongly(struct world *w, const struct key *k)
{
	struct sim *sim = &w->sim;
	for (usec_t end_us = sim->now_us + PATIENCE_US; sim->now_us < end_us && !sim->verdict.violated;) {
		const struct msg m = {.opcode = OP_GET,
				      .id = ++w->token,
				      .request = {.bucket = k->bucket,
						  .key = blob_slice(k->name),
						  .level = LEVEL_STRONG,
						  .deadline_ms = 4000,
						  .raw = true}};
		w->status = KV_AGAIN;
		sim_send(sim, sim_client_end(sim, 0), w->quorum[w->token % w->count]->index, &m, w->token);
		sim_until(sim, is_answered, 5 * USEC_PER_SEC);
		if (w->status == KV_OK || w->status == KV_NOT_FOUND || w->status == KV_REFUSED)
			return w->status != KV_REFUSED;
		sim_until(sim, NULL, 100 * USEC_PER_MSEC);
	}
	return verdict_fail(&sim->verdict, "liveness", UINT32_MAX, "a quorum serves no strong read: %s",
			    status_text(w->status));
}

static bool nothing_waits(const struct sim *sim)
{
	const struct world *w = container_of(sim, struct world, sim);
	for (uint32_t i = 0; i < w->count * sim->options.core_count; i++) {
		const struct node_core *core = w->quorum[i % w->count]->cores[i / w->count].core;
		if (waiting_write_exists(core, /* scope= */ NULL))
			return false;
	}
	return true;
}

static bool agree(const struct value *merged, const struct value *live, uint64_t now_ms)
{
	if (!merged->exists || !live->exists)
		return !live->exists &&
		       (!merged->exists || (merged->expires_ms != 0 && merged->expires_ms <= now_ms));
	/* A flush rewrites a collection under the origin of its last write. */
	bool flushed = !version_equal(merged->origin, live->origin);
	return merged->origin.hlc == live->origin.hlc && version_id_is_raised(live->origin, merged->origin) &&
	       merged->expires_ms == live->expires_ms && (flushed || merged->hash == live->hash);
}

static void compare(struct world *w)
{
	struct sim *sim = &w->sim;
	/* A read may start a rescue, so the second one counts. */
	for (const struct key *k = w->keys; k != w->keys + w->key_count; k++)
		read_strongly(w, k);
	if (!sim_until(sim, nothing_waits, PATIENCE_US))
		verdict_fail(&sim->verdict, "liveness", UINT32_MAX, "held or rescued writes do not land");
	for (const struct key *k = w->keys; k != w->keys + w->key_count && !sim->verdict.violated; k++) {
		if (!read_strongly(w, k))
			continue;
		const struct sim_node *n = w->quorum[0];
		uint64_t now_ms = hlc_ms(node_core_clock(n->cores[0].core, sim_node_now(n).wall_us)) + MAX_DRIFT_MS;
		met.values += w->live.exists;
		if (!agree(&k->merged, &w->live, now_ms))
			verdict_fail(&sim->verdict, "backup", UINT32_MAX,
				     "of %.*s, the merge has %s %" PRIx64 " and a strong read %s %" PRIx64,
				     (int)k->name->size, (const char *)k->name->data,
				     k->merged.exists ? "value" : "no value", k->merged.origin.hlc,
				     w->live.exists ? "value" : "no value", w->live.origin.hlc);
	}
	met.runs++;
}

/* --- a run --- */

static void crash_all_but(struct sim *sim, struct sim_node *const *kept, uint32_t count)
{
	for (struct sim_node *n = sim->nodes; n != sim->nodes + sim->options.node_count; n++) {
		bool keeps = false;
		for (uint32_t i = 0; i < count; i++)
			keeps |= kept[i] == n;
		if (n->up && !keeps)
			sim_node_crash(n);
	}
}

/** The run's own clients and faults never go on. */
static bool cut_power(struct sim *sim, struct sim_event *event)
{
	struct world *w = container_of(sim, struct world, sim);
	if (sim->handled < w->cut_at || event->kind != SIM_FRAME)
		return false;
	sim_event_free(event);
	sim->on_event = NULL;
	sim->on_answer = on_answer;
	crash_all_but(sim, NULL, 0);
	for (struct iheap_item *item; (item = iheap_first(&sim->queue));) {
		iheap_remove(&sim->queue, item);
		sim_event_free(container_of(item, struct sim_event, item));
	}
	if (merge(w)) {
		faults_heal(sim);
		crash_all_but(sim, w->quorum, w->count);
		compare(w);
	}
	verdict_fail(&sim->verdict, compared, UINT32_MAX, "the run is over");
	return true;
}

static bool agrees_at(uint64_t seed)
{
	CLEANUP(buf_release) struct buf unused = BUF_INIT;
	struct world *w = xcalloc(1, sizeof *w);
	struct sim *sim = &w->sim;
	struct sim_options o;
	sim_options_draw(seed, /* nodes= */ 3, &o);
	o.replicas = o.node_count;
	uint64_t kind = hash_u64(seed) % 4;
	void (*const make[])(struct sim_options *o) = {NULL, sim_options_make_held, sim_options_make_pages,
						       sim_options_make_txn};
	if (make[kind])
		make[kind](&o);
	w->cut_at = EVENTS_MIN + hash_u64(~seed) % (EVENTS_MAX - EVENTS_MIN);
	w->token = FIRST_TOKEN;
	sim_init(sim, &o);
	sim->on_event = cut_power;
	bool clean = kind == 0   ? sim_run(sim)
		     : kind == 1 ? sim_held_run(sim, &unused)
		     : kind == 2 ? sim_pages_run(sim)
				 : sim_txn_run(sim, &unused);
	clean |= sim->verdict.check == compared;
	if (!clean)
		printf("# seed %" PRIu64 " violates %s: %s\n", seed, sim->verdict.check, sim->verdict.message);
	for (uint32_t i = 0; i < w->count; i++)
		backup_source_release(&w->sources[i]);
	for (uint32_t i = 0; i < w->key_count; i++)
		blob_unref(w->keys[i].name);
	sim_release(sim);
	free(w);
	return clean;
}

static void a_batch_of_seeds_merges_what_strong_reads_find(void **state)
{
	uint64_t first = batch_number("KV_SIM_FIRST", 1),
		 count = batch_length("KV_SIM_BACKUP_SEEDS", SEEDS_DEFAULT);
	uint32_t failures = 0;
	for (uint64_t seed = first; seed < first + count; seed++)
		failures += !agrees_at(seed);
	printf("# %" PRIu64 " runs: %" PRIu64 " values, %" PRIu64 " differing copies, %" PRIu64 " locks, %" PRIu64
	       " waiting writes\n",
	       met.runs, met.values, met.differing, met.locks, met.waiting);
	assert_int_equal(failures, 0);
	assert_true(count < SEEDS_DEFAULT ||
		    (met.values > count && met.differing > 0 && met.locks > 0 && met.waiting > 0));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_batch_of_seeds_merges_what_strong_reads_find),
	};
	return test_run("sim_backup", tests);
}
