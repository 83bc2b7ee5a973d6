/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An exhaustive model of a write whose notes the archive may have missed (docs/internals/archive-marks.md).
 *
 * One value spreads over three replicas, under its own version and under that of one later ballot. It may be acknowledged once a
 * quorum holds one version strongly. The watch begins at any time and misses all earlier notes. The base then reads a quorum, one
 * replica after the other, and settles the key if it has met the value. With -hole the base is over before the write begins; instead
 * the notes of replica 0 are missed until a mark of the two others has made up for them. A mark reads the notes of any quorum.
 *
 * usage: kvmodel_base [-max STATES] [-hole] [-mut NAME]
 * Exit status: 0 no violation, 1 violation, 2 usage, 4 undecided.
 */
#include "tests/model/explore.hh"

namespace
{

constexpr int REPLICAS = 3, QUORUM = 2;

enum Version : uint8_t { NONE, FIRST, BALLOT };
enum Phase : uint8_t { BEFORE, READING, SETTLING, FOLLOWING };

/** Sets of replicas are bits. */
struct State {
	Version holds[REPLICAS]; /* strongly; a weak copy counts for nothing, and is noted like any other */
	uint8_t promised;        /* refuse FIRST */
	Version missed;          /* the highest with a note that was missed; the floor lies above it */
	uint8_t notes;           /* have one that the watch will read */
	uint8_t read, met;       /* by the base or the healing mark; had the value then */
	uint8_t ballot, adopts;  /* it has found the value; and did not know it to be stable */
	uint8_t acknowledged, archived;
	Phase phase;
};

int count(int bits) { return __builtin_popcount(bits); }

int holders(const State &s, Version version)
{
	int bits = 0;
	for (int i = 0; i < REPLICAS; i++)
		bits |= (s.holds[i] == version) << i;
	return bits;
}

int valued(const State &s) { return holders(s, FIRST) | holders(s, BALLOT); }

class Model : public Explorer<State>
{
	/** A note is read through its replica, so one of any quorum is enough. */
	void check(const State &s) override
	{
		if (s.phase == FOLLOWING && s.acknowledged && !s.archived)
			require(count(s.notes) > REPLICAS - QUORUM, "a mark lacks an acknowledged write");
	}

	void store(State s, int index, Version version)
	{
		const int bit = 1 << index;
		const bool in_hole = s.phase == BEFORE && (!has("-hole") || index == 0);
		const bool below_floor = version <= s.missed && (s.read & bit) && mutant != "nofloor";
		if (s.holds[index] >= version || (version == FIRST && (s.promised & bit)) || below_floor)
			return;
		s.missed = in_hole && version > s.missed ? version : s.missed;
		if (!in_hole && (s.holds[index] == NONE || (s.adopts && mutant != "noadopt")))
			s.notes |= bit;
		s.holds[index] = version;
		s.acknowledged |= count(holders(s, version)) >= QUORUM;
		add(s);
	}

	void prepare(State s, int quorum)
	{
		if (s.ballot || !(valued(s) & quorum))
			return;
		s.ballot = true;
		s.adopts = (valued(s) & quorum) != quorum;
		s.promised |= quorum;
		add(s);
	}

	void read(State s, int index)
	{
		const int bit = 1 << index;
		if (s.phase != READING || (s.read & bit) || (has("-hole") && index == 0))
			return;
		s.read |= bit;
		s.met |= valued(s) & bit;
		s.phase = count(s.read) == QUORUM ? SETTLING : READING;
		add(s);
	}

	/** A strong read, which shows the value if one of its replicas has it. */
	void settle(State s, int quorum)
	{
		if (s.phase != SETTLING || (s.met && !(s.met & quorum) && mutant != "anyquorum"))
			return;
		s.archived = s.met && (valued(s) & quorum);
		s.phase = FOLLOWING;
		add(s);
	}

	void expand(const State &s) override
	{
		for (int index = 0; index < REPLICAS; index++) {
			const int quorum = ((1 << REPLICAS) - 1) & ~(1 << index);
			/* A write that begins after the watch is noted by all who store it. */
			if (s.phase == BEFORE || valued(s))
				store(s, index, FIRST);
			if (s.ballot)
				store(s, index, BALLOT);
			prepare(s, quorum);
			read(s, index);
			settle(s, quorum);
		}
		State next = s;
		next.phase = READING;
		if (s.phase == BEFORE)
			add(next);
	}
};

} // namespace

int main(int argc, char **argv)
{
	const std::set<std::string> mutants = {
		"nofloor",   /* the replicas that are read go on accepting older versions */
		"anyquorum", /* the key is settled without a replica that had the value */
		"noadopt",   /* a ballot that stores the same value again leaves no note */
	};
	return Model().run(argc, argv, {"-hole"}, mutants);
}
