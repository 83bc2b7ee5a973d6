/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/model/rescue.hh"

#include <algorithm>

#include "tests/model/quorum.hh"

static bool is_eventual(const State &state, int version) { return version && !state.versions[version].strong; }

static void rescue(Replica &replica, int version)
{
	if (!mutant(Mutant::NORESCUE))
		replica.rescued = std::max<int>(replica.rescued, version);
}

/* A quorum that has the same may hold it weakly. It would then keep the write, but not in this region. */
static bool is_always_unsure() { return has_regions() && !mutant(Mutant::KEEPEQUAL); }

void rescue_overwritten(const State &state, Replica &replica, int version, bool weak)
{
	if (!scenario.acknowledges || !is_eventual(state, replica.stored))
		return;
	bool was_weak = replica.weak && !mutant(Mutant::WEAKSAFE);
	if (is_eventual(state, version))
		replica.unsure |= was_weak && !weak && !is_always_unsure();
	else if (state.versions[version].origin < replica.stored || was_weak || is_always_unsure() ||
		 (replica.unsure && !mutant(Mutant::NOGUARD)))
		rescue(replica, replica.stored);
}

void become_keeper(State &state, int r, int version)
{
	Replica &replica = state.replicas[r];
	replica.unsure = !is_always_unsure();
	if (!is_eventual(state, replica.stored) && !mutant(Mutant::NOREFUSED))
		rescue(replica, version);
}

void acknowledge_one(State &state, int r, int version)
{
	become_keeper(state, r, version);
	state.acknowledged |= bit(version);
}

void note_finished(State &state, int o)
{
	int target = state.ops[o].target;
	if (kind_of(o) == Kind::MAJORITY_PUT)
		state.settled |= bit(target);
	for (Replica &replica : state.replicas)
		if (kind_of(o) == Kind::FINISH && replica.rescued == target)
			replica.rescued = 0;
}

void comparison_steps(const State &state)
{
	for (int r = 0; r < scenario.replicas; r++) {
		auto same = [&](int other) { return state.replicas[other].stored == state.replicas[r].stored; };
		if (!state.replicas[r].unsure || !is_quorum(OLD_EPOCH, replicas_where(same)))
			continue;
		State next = state;
		next.replicas[r].unsure = false;
		emit(next, text("r%d is found equal to a quorum", r));
	}
}

/* Whichever quorum the next ballot asks, it builds on WRITE or on a later write. */
static bool every_quorum_sees(const State &state, int write)
{
	for (unsigned set = 1; set <= all_replicas(); set++) {
		int newest = 0;
		for (int r = 0; r < scenario.replicas; r++)
			newest = has(set, r) ? std::max<int>(newest, state.replicas[r].stored) : newest;
		if (is_quorum(OLD_EPOCH, set) && state.versions[newest].origin < write)
			return false;
	}
	return true;
}

static bool some_replica_holds(const State &state, int write)
{
	return replicas_where([&](int r) {
		const Replica &replica = state.replicas[r];
		return replica.rescued >= write || (is_eventual(state, replica.stored) && replica.stored >= write);
	});
}

bool acknowledged_writes_are_kept(const State &state)
{
	for (int v = 1; v < state.version_count; v++) {
		bool may_be_held = !has(state.settled, v) && some_replica_holds(state, v);
		if (has(state.acknowledged | state.settled, v) && !may_be_held && !every_quorum_sees(state, v))
			return false;
	}
	return true;
}
