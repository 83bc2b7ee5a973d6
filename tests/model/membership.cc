/* SPDX-License-Identifier: Apache-2.0 */
/* One change of membership: the old epoch, the joint epoch with its transfer, the fence, the new epoch. */
#include <algorithm>

#include "tests/model/quorum.hh"
#include "tests/model/step.hh"

/* Fence: the new members promise the greatest version known to A and B, a majority of the old members. */
static void fence(State state, int a, int b, ReplicaSet ready)
{
	const Replica &first = state.replicas[a], &second = state.replicas[b];
	Rank floor = std::max({first.promise, first.stored, second.promise, second.stored});
	for (int r = 0; r < scenario.replicas; r++)
		if (has(ready, r))
			state.replicas[r].promise = std::max(state.replicas[r].promise, floor);
	emit(state, text("the new epoch begins, promise floor rank %d", floor));
}

/* The new members that get the fence: all, or in the mutant noallb the last that make a majority. */
static ReplicaSet ready_members(ReplicaSet joined)
{
	ReplicaSet ready = joined & NEW_MEMBERS;
	if (!mutant(Mutant::NOALLB))
		return ready == NEW_MEMBERS ? ready : 0;
	if (ready == NEW_MEMBERS)
		ready &= ready - 1;
	return is_majority(ready, NEW_MEMBERS) ? ready : 0;
}

/* The new epoch needs the transfer, and all new members and a majority of the old in the joint epoch. */
static void begin_new_epoch(State state)
{
	ReplicaSet joined = replicas_where([&](int r) { return state.replicas[r].epoch >= JOINT_EPOCH; });
	ReplicaSet ready = ready_members(joined);
	if (!(state.transferred || mutant(Mutant::NOXFER)) || !ready || !is_majority(joined, OLD_MEMBERS))
		return;
	state.epoch = NEW_EPOCH;
	if (mutant(Mutant::NOFLOOR))
		return emit(state, text("the new epoch begins"));
	for (int a = 0; a < scenario.replicas; a++)
		for (int b = a + 1; b < scenario.replicas; b++)
			if (has(joined & OLD_MEMBERS, a) && has(joined & OLD_MEMBERS, b))
				fence(state, a, b, ready);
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
