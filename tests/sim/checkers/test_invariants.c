/* SPDX-License-Identifier: Apache-2.0 */
/* The checks of replication/invariants.h can fail: each case damages a core in the middle of a run, and wants the run to end there. */
#include "tests/support/test.h"

#include "replication/gc/gc.h"
#include "replication/gc/gc_session.h"
#include "replication/held/held_store.h"
#include "replication/move/move.h"
#include "replication/replica/slot.h"
#include "replication/txn/txn.h"
#include "tests/sim/held/run.h"
#include "tests/sim/run/batch.h"

enum { SEEDS_MAX = 60 };

/** Damages CORE, unless it has nothing of that kind yet. Nothing here makes the core stop itself. */
typedef void damage_fn(struct node_core *core);

static damage_fn *damage;

static bool damage_cores(struct sim *sim, struct sim_event *event)
{
	const struct sim_node *n = &sim->nodes[event->kind == SIM_FRAME ? event->node : 0];
	for (uint32_t i = 0; n->up && i < sim->options.core_count; i++) {
		if (n->cores[i].core->map)
			damage(n->cores[i].core);
	}
	return false;
}

static void assert_noticed(damage_fn *how, const char *invariant)
{
	bool noticed = false;
	damage = how;
	for (uint64_t seed = 1; seed <= SEEDS_MAX && !noticed; seed++) {
		CLEANUP(buf_release) struct buf unused = BUF_INIT;
		CLEANUP(free_ptr) struct sim *sim = xcalloc(1, sizeof *sim);
		struct sim_options options;
		batch_options(seed, /* membership= */ true, &options);
		sim_options_make_held(&options);
		sim_init(sim, &options);
		sim->on_event = damage_cores;
		noticed = !sim_held_run(sim, &unused) && strcmp(sim->verdict.check, "invariant") == 0 &&
			  strstr(sim->verdict.message, invariant);
		sim_release(sim);
	}
	assert_true(noticed);
}

static void forget_promises(struct node_core *core)
{
	const struct ilist *all = &core->slots->by_age;
	for (struct ilink *l = ilist_first(all); l; l = ilist_next(all, l))
		container_of(l, struct slot, age_link)->key_state.promised = VERSION_NONE;
}

static void raise_purge_floors(struct node_core *core)
{
	for (uint32_t i = 0; i < GC_SESSIONS_MAX; i++) {
		struct gc_session *s = core->gc->sessions[i];
		if (s && s->phase > GC_SEALING)
			s->floor.hlc++;
	}
}

static void forget_old_replicas(struct node_core *core)
{
	struct ilink *first = ilist_first(&core->moves->in);
	if (first && container_of(first, struct move, link)->step >= MOVE_IS_JOINING)
		container_of(first, struct move, link)->opened = 0;
}

static void make_held_writes_younger(struct node_core *core)
{
	for (uint32_t p = 0; p < core->map->desc.partitions; p++)
		core->held_store->sums[p].oldest = UINT64_MAX;
}

static void raise_bounds(struct node_core *core)
{
	struct ilink *first = ilist_first(&core->txns->running);
	if (first && container_of(first, struct txn, link)->commit)
		container_of(first, struct txn, link)->bound += hlc_from_ms(1);
}

static void a_forgotten_promise_is_noticed(void **state) { assert_noticed(forget_promises, "never taken back"); }

static void a_purge_above_its_seal_is_noticed(void **state) { assert_noticed(raise_purge_floors, "a purge seals"); }

static void a_join_without_a_quorum_is_noticed(void **state)
{
	assert_noticed(forget_old_replicas, "floors of a quorum");
}

static void a_wrong_summary_is_noticed(void **state)
{
	assert_noticed(make_held_writes_younger, "older than its summary");
}

static void a_commit_below_its_bound_is_noticed(void **state) { assert_noticed(raise_bounds, "the highest bound"); }

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_forgotten_promise_is_noticed),
		cmocka_unit_test(a_purge_above_its_seal_is_noticed),
		cmocka_unit_test(a_join_without_a_quorum_is_noticed),
		cmocka_unit_test(a_wrong_summary_is_noticed),
		cmocka_unit_test(a_commit_below_its_bound_is_noticed),
	};
	return test_run("sim_invariants", tests);
}
