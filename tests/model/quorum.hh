/* SPDX-License-Identifier: Apache-2.0 */
/* Who counts in which epoch. A change of membership goes from replicas {0, 1, 2} to {1, 2, 3}. */
#pragma once

#include "tests/model/state.hh"

constexpr int MEMBERSHIP_REPLICAS = 4;
constexpr ReplicaSet OLD_MEMBERS = 0b0111;
constexpr ReplicaSet NEW_MEMBERS = 0b1110;

template <typename Predicate> ReplicaSet replicas_where(Predicate holds)
{
	ReplicaSet set = 0;
	for (int r = 0; r < scenario.replicas; r++)
		if (holds(r))
			set |= bit(r);
	return set;
}

inline ReplicaSet all_replicas() { return bit(scenario.replicas) - 1; }

inline ReplicaSet members(int epoch)
{
	if (!scenario.membership || epoch == JOINT_EPOCH)
		return all_replicas();
	return epoch == OLD_EPOCH ? OLD_MEMBERS : NEW_MEMBERS;
}

inline bool is_majority(ReplicaSet set, ReplicaSet of)
{
	return 2 * __builtin_popcount(set & of) > __builtin_popcount(of);
}

/* The joint epoch needs a majority of the old members and one of the new. */
inline bool is_quorum(int epoch, ReplicaSet set)
{
	if (epoch != JOINT_EPOCH)
		return is_majority(set, members(epoch));
	return is_majority(set, OLD_MEMBERS) && (mutant(Mutant::NOJOINT) || is_majority(set, NEW_MEMBERS));
}

/* Whether no quorum can be had without SET. */
inline bool blocks_quorum(int epoch, ReplicaSet set) { return !is_quorum(epoch, members(epoch) & ~set); }
