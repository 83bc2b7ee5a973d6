/* SPDX-License-Identifier: Apache-2.0 */
/* Who counts in which epoch. The old members are the first replicas and the new ones the last, like {0, 1, 2} and {1, 2, 3}. */
#pragma once

#include "tests/model/state.hh"

template <typename Predicate> ReplicaSet replicas_where(Predicate holds)
{
	ReplicaSet set = 0;
	for (int r = 0; r < scenario.replicas; r++)
		if (holds(r))
			set |= bit(r);
	return set;
}

inline ReplicaSet all_replicas() { return bit(scenario.replicas) - 1; }

inline ReplicaSet old_members() { return bit(scenario.old_size) - 1; }
inline ReplicaSet new_members() { return all_replicas() & ~(bit(scenario.replicas - scenario.new_size) - 1); }

inline ReplicaSet members(int epoch)
{
	if (!scenario.membership || epoch == JOINT_EPOCH)
		return all_replicas();
	return epoch == OLD_EPOCH ? old_members() : new_members();
}

inline bool is_majority(ReplicaSet set, ReplicaSet of)
{
	int count = __builtin_popcount(set & of), size = __builtin_popcount(of);
	return 2 * count > size || (2 * count == size && mutant(Mutant::HALF));
}

/* The joint epoch needs a majority of the old members and one of the new. */
inline bool is_quorum(int epoch, ReplicaSet set)
{
	if (epoch != JOINT_EPOCH)
		return is_majority(set, members(epoch));
	return is_majority(set, old_members()) && (mutant(Mutant::NOJOINT) || is_majority(set, new_members()));
}

/* Whether no quorum can be had without SET. */
inline bool blocks_quorum(int epoch, ReplicaSet set) { return !is_quorum(epoch, members(epoch) & ~set); }

/* The replicas of the other region are the first that stay. */
inline ReplicaSet outside()
{
	int leaving = scenario.membership ? scenario.replicas - scenario.new_size : 0;
	return (bit(scenario.outside) - 1) << leaving;
}

inline ReplicaSet home() { return all_replicas() & ~outside(); }

/* A new region serves local requests only once the move has ended. */
inline bool home_serves(int epoch) { return home() & members(epoch == JOINT_EPOCH ? OLD_EPOCH : epoch); }

/* A majority of REGION in each set of the epoch that has any of it. */
inline bool is_local_quorum(int epoch, ReplicaSet set, ReplicaSet region)
{
	if (epoch == JOINT_EPOCH)
		return is_local_quorum(OLD_EPOCH, set, region) &&
		       (mutant(Mutant::NOJOINT) || is_local_quorum(NEW_EPOCH, set, region));
	ReplicaSet asked = region & members(epoch);
	return !asked || is_majority(set, asked);
}
