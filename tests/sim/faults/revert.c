/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/faults/revert.h"

#include "replication/hello.h"
#include "replication/peers/revert_detector.h"
#include "schema/stored.h"
#include "storage/keyspace.h"
#include "storage/store_mem.h"
#include "tests/sim/faults/faults_inside.h"
#include "tests/sim/node/node_inside.h"

#define SNAPSHOT_EVERY_US (1 * USEC_PER_SEC)
#define REVERT_EVERY_US   (300 * USEC_PER_MSEC)

static struct revert_node *state_of(const struct sim_node *n) { return &n->sim->revert.nodes[n->index]; }

/* --- the fault --- */

struct copying {
	struct store *to;
	enum store_table table;
};

static bool copy_row(void *arg, struct slice key, struct slice value)
{
	const struct copying *c = arg;
	const struct store_op op = {.table = c->table, .key = key, .value = value};
	enum kv_status status = store_write(c->to, &op, 1, /* sync: */ true);
	KV_ASSERT(status == KV_OK);
	return true;
}

static bool is_detectable(const struct sim *sim)
{
	for (uint32_t i = 0; i < sim->options.node_count; i++) {
		if (!sim->nodes[i].lost && !sim->revert.nodes[i].saved)
			return false;
	}
	return true;
}

/* Every other time all witnesses restart too. */
static void revert_now(struct sim *sim, struct sim_event *event)
{
	struct sim_revert *r = &sim->revert;
	if (sim->healed || r->victim->lost || !faults_may_lose(sim))
		return;
	if (!is_detectable(sim)) {
		fault_repeat(sim, revert_now, REVERT_EVERY_US);
		return;
	}
	bool all = rng_chance(&sim->fault_rng, 500000);
	for (uint32_t i = 0; i < sim->options.node_count; i++) {
		struct sim_node *n = &sim->nodes[i];
		if (!n->up || (n != r->victim && !all))
			continue;
		sim_node_crash(n);
		faults_restart_later(sim, n);
	}
	store_close(r->victim->store);
	r->victim->store = TAKE_PTR(r->snapshot);
	r->victim->epoch = 0;
	r->boot = r->victim->boot;
	sim->cover.reverts++;
	trace_add(&sim->trace, sim->now_us, TRACE_revert, r->victim->index, 0, 0, 0);
}

static void take_snapshot(struct sim *sim, struct sim_event *event)
{
	struct sim_revert *r = &sim->revert;
	r->victim = fault_pick_node(sim);
	r->deaf = fault_pick_node(sim);
	r->snapshot = store_mem_new(rng_next(&sim->fault_rng));
	for (enum store_table table = 0; table < STORE_TABLE_COUNT; table++)
		store_mem_foreach(r->victim->store, table, copy_row, &(struct copying){r->snapshot, table});
	fault_repeat(sim, revert_now, REVERT_EVERY_US);
}

void revert_start(struct sim *sim)
{
	/* A node that joins later is no witness yet, and in a large cluster the marks take turns. */
	const struct sim_options *o = &sim->options;
	if (o->reverts && !o->membership && o->node_count <= WITNESS_GOSSIP_MAX)
		fault_repeat(sim, take_snapshot, SNAPSHOT_EVERY_US);
}

void revert_release(struct sim *sim)
{
	store_close(sim->revert.snapshot);
	for (uint32_t i = 0; i < sim->options.node_count; i++)
		free(sim->revert.nodes[i].witness);
}

bool revert_has_hit(const struct sim_node *n, uint32_t boot)
{
	const struct sim_revert *r = &n->sim->revert;
	return n == r->victim && r->boot != 0 && boot > r->boot;
}

/* --- the host --- */

void revert_node_starts(struct sim_node *n)
{
	struct revert_node *s = state_of(n);
	if (!n->sim->options.reverts)
		return;
	CLEANUP(buf_release) struct buf row = BUF_INIT;
	enum kv_status status =
		store_get(n->store, STORE_META, slice_str(META_PROGRESS), /* cache_only: */ false, &row);
	KV_ASSERT(status == KV_OK || status == KV_NOT_FOUND);
	if (!s->witness)
		s->witness = xmalloc(sizeof *s->witness);
	bool intact = revert_detector_init(s->witness, buf_slice(&row), rng_next(&n->sim->disk_rng));
	KV_ASSERT(intact);
	s->knows = s->saving = s->saved;
}

void revert_node_ticks(struct sim_node *n)
{
	struct revert_node *s = state_of(n);
	if (!s->witness || n->dying)
		return;
	CLEANUP(buf_release) struct buf row = BUF_INIT;
	if (revert_detector_tick(s->witness, n->cores[0].core, sim_node_now(n), s->stored, &row)) {
		s->saving = s->knows || n == n->sim->revert.victim;
		node_write_progress(n, buf_slice(&row));
	}
	s->stored = false;
}

static void send_progress(void *arg, node_id to, const struct msg *m)
{
	struct revert_node *s = state_of(arg);
	if (s->saving && !s->saved)
		s->tells_from = m->progress.marks.items[0].count;
	s->saved = s->saving;
	links_send(arg, to, m);
}

void revert_node_wrote(struct sim_node *n)
{
	if (!n->dying)
		revert_detector_written(state_of(n)->witness, n->cores[0].core, send_progress, n);
}

static bool passes(struct sim_node *n, struct sim_node *from, enum revert_verdict verdict, const struct error *err)
{
	if (verdict != REVERT_NONE && verdict != REVERT_DISPUTED)
		sim_node_stop(verdict == REVERT_OF_SENDER ? from : n, KV_IDENTITY, slice_str(err->message));
	return verdict == REVERT_NONE;
}

static bool passes_hello(struct sim_node *n, struct sim_node *from, struct msg_hello hello, bool reply)
{
	struct progress_mark room[HELLO_MARKS_MAX];
	struct error err;
	node_id to = node_core_index(n->cores[0].core);
	hello.marks = revert_detector_greet(state_of(from)->witness, from->cores[0].core, to, reply, room);
	return passes(n, from, revert_detector_judge(state_of(n)->witness, n->cores[0].core, &hello, reply, &err),
		      &err);
}

bool revert_greet(struct sim_node *n, struct sim_node *from, const struct msg_hello *hello)
{
	if (!n->sim->options.reverts)
		return true;
	struct msg_hello reply;
	hello_fill(n->cores[0].core, &reply);
	reply.status = passes_hello(n, from, *hello, /* reply: */ false) ? KV_OK : KV_NOT_READY;
	return from->up && !from->dying && passes_hello(from, n, reply, /* reply: */ true) && reply.status == KV_OK;
}

bool revert_takes(struct sim_node *n, const struct sim_node *sender, uint32_t boot, node_id from,
		  const struct msg *m)
{
	struct sim *sim = n->sim;
	if (n != sender && (revert_has_hit(n, n->boot) || revert_has_hit(sender, boot)))
		verdict_fail(&sim->verdict, "revert", UINT32_MAX,
			     "node %u took %s from node %u after node %u was reverted", n->index,
			     opcode_name(m->opcode), sender->index, sim->revert.victim->index);
	if (m->opcode != OP_PROGRESS)
		return false;
	if (n->dying || (n == sim->revert.deaf && sender == sim->revert.victim))
		return true;
	struct error err;
	const struct revert_node *theirs = state_of(sender);
	if (passes(n, NULL, revert_detector_hear(state_of(n)->witness, n->cores[0].core, from, &m->progress, &err),
		   &err))
		state_of(n)->knows |= theirs->saved && m->progress.marks.items[0].count >= theirs->tells_from;
	return true;
}
