/* SPDX-License-Identifier: Apache-2.0 */
/* One collection of tombstones: choose a floor, seal every replica, bring the records in step, drop. */
#include "tests/model/quorum.hh"
#include "tests/model/replica.hh"
#include "tests/model/step.hh"

static bool enough(ReplicaSet set)
{
	return mutant(Mutant::GCNOALL) ? is_majority(set, all_replicas()) : set == all_replicas();
}

static void choose_floor(State state)
{
	state.gc_stage = GcStage::SEALING;
	for (state.gc_floor = 1; state.gc_floor < state.version_count; state.gc_floor++)
		emit(state, text("GC floor chosen: rank %d", state.gc_floor));
}

/* SYNC: a push of a record up to the floor that the seal lets through. */
static void sync_records(const State &state)
{
	for (int from = 0; from < scenario.replicas; from++) {
		int version = state.replicas[from].stored;
		for (int to = 0; to < scenario.replicas; to++) {
			if (version <= state.replicas[to].stored || version > state.gc_floor)
				continue;
			State next = state;
			store(next.replicas[to], version, version < state.replicas[to].promise);
			emit(next, text("sync rank %d r%d->r%d", version, from, to));
		}
	}
}

/* The replicas that have a strong copy of the newest record up to the floor, or a record above the floor. */
static ReplicaSet in_step(const State &state)
{
	int newest = 0;
	for (const Replica &replica : state.replicas)
		if (replica.stored <= state.gc_floor && replica.stored > newest)
			newest = replica.stored;
	return replicas_where([&](int r) {
		const Replica &replica = state.replicas[r];
		return replica.stored > newest ||
		       (replica.stored == newest && (!replica.weak || mutant(Mutant::GCWEAK)));
	});
}

static void seal_and_sync(State state)
{
	ReplicaSet sealed = replicas_where([&](int r) { return state.replicas[r].epoch == SEALED; });
	for (int r = 0; r < scenario.replicas; r++) {
		if (has(sealed, r))
			continue;
		State next = state;
		next.replicas[r].epoch = SEALED;
		emit(next, text("r%d seals rank %d", r, state.gc_floor));
	}
	if (!enough(sealed))
		return;
	sync_records(state);
	if (enough(in_step(state)) || mutant(Mutant::GCNOSYNC)) {
		state.gc_stage = GcStage::DROPPING;
		emit(state, text("GC: in step up to rank %d", state.gc_floor));
	}
}

/* DROP: the tombstone and the memory of attempts go, and both floors rise. */
static void drop_tombstone(State state, int r)
{
	Replica &replica = state.replicas[r];
	if (!replica.stored || replica.stored > state.gc_floor || state.versions[replica.stored].value != ABSENT)
		return;
	if (replica.epoch != SEALED && !mutant(Mutant::GCNOALL))
		return;
	replica.stored = 0;
	replica.weak = false;
	replica.memory = 0;
	replica.memory_floor = replica.drop_floor = state.gc_floor;
	emit(state, text("r%d drops the tombstone", r));
}

void gc_steps(const State &state)
{
	if (state.gc_stage == GcStage::IDLE)
		return choose_floor(state);
	if (state.gc_stage == GcStage::SEALING)
		return seal_and_sync(state);
	for (int r = 0; r < scenario.replicas; r++)
		drop_tombstone(state, r);
}
