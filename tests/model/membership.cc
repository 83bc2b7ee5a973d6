/* SPDX-License-Identifier: Apache-2.0 */
/* One change of membership: the old epoch, the joint epoch with its transfer, the fence, the new epoch. */
#include <algorithm>

#include "tests/model/quorum.hh"
#include "tests/model/region.hh"
#include "tests/model/step.hh"

/*
 * Fence: the new members promise the greatest version known to KNOWERS, a majority of the old members. What a smaller set
 * remembers of attempts up to it says nothing about a majority of the old set, so it is forgotten.
 */
static void fence(State state, ReplicaSet knowers, ReplicaSet ready)
{
	Rank floor = 0;
	for (int r = 0; r < scenario.replicas; r++)
		if (has(knowers, r))
			floor = std::max({floor, state.replicas[r].promise, state.replicas[r].stored});
	for (int r = 0; r < scenario.replicas; r++) {
		Replica &replica = state.replicas[r];
		if (!has(ready, r))
			continue;
		replica.promise = std::max(replica.promise, floor);
		if (shrinks())
			replica.memory_floor = std::max(replica.memory_floor, floor);
	}
	emit(state, text("the new epoch begins, promise floor rank %d", floor));
}

/* The new members that get the fence: all, or in the mutant noallb the last that make a majority. */
static ReplicaSet ready_members(ReplicaSet joined)
{
	ReplicaSet ready = joined & new_members();
	if (!mutant(Mutant::NOALLB))
		return ready == new_members() ? ready : 0;
	if (ready == new_members())
		ready &= ready - 1;
	return is_majority(ready, new_members()) ? ready : 0;
}

/* The new epoch needs the transfer, and all new members and a majority of the old in the joint epoch. */
static void begin_new_epoch(State state)
{
	ReplicaSet joined = replicas_where([&](int r) { return state.replicas[r].epoch >= JOINT_EPOCH; });
	ReplicaSet ready = ready_members(joined);
	if (!(state.transferred || mutant(Mutant::NOXFER)) || !ready || !is_majority(joined, old_members()))
		return;
	if (has_regions() && !region_is_ready(state))
		return;
	state.epoch = NEW_EPOCH;
	if (mutant(Mutant::NOFLOOR))
		return emit(state, text("the new epoch begins"));
	for (ReplicaSet set = 1; set <= old_members(); set++)
		if (!(set & ~joined) && __builtin_popcount(set) == scenario.old_size / 2 + 1)
			fence(state, set, ready);
}

void membership_steps(const State &state)
{
	if (state.epoch == OLD_EPOCH) {
		State next = state;
		next.epoch = JOINT_EPOCH;
		emit(next, text("the joint epoch begins"));
	}
	for (int r = 0; r < scenario.replicas; r++) {
		int epoch = state.replicas[r].epoch + 1;
		if (epoch > state.epoch || !has(members(epoch), r))
			continue;
		State next = state;
		next.replicas[r].epoch = epoch;
		emit(next, text("r%d learns epoch %d", r, epoch));
	}
	if (state.epoch == JOINT_EPOCH)
		begin_new_epoch(state);
}
