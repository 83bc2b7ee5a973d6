/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An exhaustive model of a retry beside a derived write with a foreign base (replication/model/derived.h, replication/op/paxos/fate.c).
 *
 * The first try of an increment reaches some of three replicas. A holder reads one copy, and holds a write that is derived from it.
 * That write lands, further updates and puts follow, and the increment is retried, in any order. The retry must not apply the
 * increment again if the landing has brought it to a quorum.
 *
 * With -ask, OUTCOME may cancel the increment, and reads may store a value again. No landing may then bring the increment to a quorum.
 *
 * Ballots follow each other, since kvmodel checks how they overlap. Each reads any quorum, and any replicas accept it. A record names one
 * ancestor, and a replica remembers the copies that it has accepted. With -forget, it may drop the oldest of them.
 *
 * usage: kvmodel_foreign [-max STATES] [-put] [-forget] [-ask] [-mut NAME]
 * Exit status: 0 no violation, 1 violation, 2 usage, 4 undecided.
 */
#include <algorithm>

#include "tests/model/explore.hh"

namespace
{

constexpr int REPLICAS = 3;
constexpr int EVERY_REPLICA = (1 << REPLICAS) - 1;
constexpr int QUORUMS[] = {0b011, 0b101, 0b110};

constexpr uint8_t FIRST_VALUE = 1; /* versions */
constexpr uint8_t ATTEMPT = 2;
constexpr uint8_t LAST_VERSION = 6;

struct Record {
	uint8_t parent;       /* the ancestor that it names; 0 for a put */
	uint8_t foreign;      /* of a landing: its base, if the quorum lacked that */
	bool counts;          /* the specification: its value rests on the first try */
	uint8_t origin = 0;   /* of a record that keeps an earlier value: the version that has made it */
	bool cancels = false; /* OUTCOME has written it */
};

struct Replica {
	uint8_t version;
	uint8_t memories;  /* a bit for each version */
	uint8_t forgotten; /* the highest version that it has dropped */
};

struct State {
	Record records[LAST_VERSION + 1];
	Replica replicas[REPLICAS];
	uint8_t newest; /* version */
	uint8_t base;   /* of the held write, or 0 */
	bool has_landed;
	bool has_counted; /* the specification: a quorum has accepted a value that rests on the first try */
	bool is_denied;   /* and OUTCOME has said that the increment was not applied */
};

bool is_in(int set, int member) { return set >> member & 1; }

class Model : public Explorer<State>
{
	void check(const State &s) override
	{
		require(!(s.is_denied && s.has_counted), "a write that was not applied takes effect");
	}

	static uint8_t origin_of(const State &s, uint8_t version)
	{
		return s.records[version].origin ? s.records[version].origin : version;
	}

	static uint8_t newest_of(const State &s, int quorum)
	{
		uint8_t version = 0;
		for (int i = 0; i < REPLICAS; i++) {
			if (is_in(quorum, i))
				version = std::max(version, s.replicas[i].version);
		}
		return version;
	}

	/** Adds a state for each set of replicas that may accept RECORD. */
	void propose(const State &s, Record record)
	{
		for (int accepting = 1; accepting <= EVERY_REPLICA; accepting++) {
			State next = s;
			const uint8_t version = ++next.newest;
			next.records[version] = record;
			const bool is_quorum = __builtin_popcount(accepting) > REPLICAS / 2;
			next.has_counted |= record.counts && is_quorum;
			next.is_denied |= record.cancels && is_quorum;

			for (int i = 0; i < REPLICAS; i++) {
				if (!is_in(accepting, i))
					continue;
				next.replicas[i].version = version;
				next.replicas[i].memories |= 1 << version;
			}
			add(next);
		}
	}

	/** True if a cancellation since the base is in the lineage of FOUND, or may have been cut off. */
	bool may_be_denied(const State &s, uint8_t found) const
	{
		if (lineage_floor(s, found) > s.base && mutant != "nocut")
			return true;

		for (uint8_t version : {found, s.records[found].parent}) {
			if (version > s.base && s.records[version].cancels && mutant != "nodenial")
				return true;
		}
		return false;
	}

	/** A landing replaces nothing that is newer than its base. Its ancestor is what the quorum had, and not that base. */
	void land(State s, uint8_t found)
	{
		if (origin_of(s, found) > s.base)
			return;

		const bool lacks_base = origin_of(s, found) < s.base;
		if (lacks_base && may_be_denied(s, found))
			return;

		const bool is_foreign = lacks_base && mutant != "nonote";
		s.has_landed = true;
		propose(s, {found, is_foreign ? s.base : uint8_t{0}, s.records[s.base].counts});
	}

	static bool names_attempt(const State &s, uint8_t version)
	{
		return version == ATTEMPT || s.records[version].parent == ATTEMPT;
	}

	static uint8_t foreign_base(const State &s, uint8_t version)
	{
		return std::max(s.records[version].foreign, s.records[s.records[version].parent].foreign);
	}

	/** The newest ancestor that the record has cut off. */
	static uint8_t lineage_floor(const State &s, uint8_t version)
	{
		return s.records[s.records[version].parent].parent;
	}

	/** True if the replica knows that none of its copies rests on the first try. */
	bool rules_out(const State &s, const Replica &replica) const
	{
		uint8_t floor = replica.forgotten;
		for (uint8_t version = FIRST_VALUE; version <= s.newest; version++) {
			if (!is_in(replica.memories, version))
				continue;
			if (names_attempt(s, version))
				return false;

			const uint8_t cut_off = lineage_floor(s, version);
			if (!is_in(replica.memories, cut_off) && mutant != "nogap")
				floor = std::max(floor, cut_off);
			if (mutant != "nofloor")
				floor = std::max(floor, foreign_base(s, version));
		}
		return floor < ATTEMPT;
	}

	/** True if the retry finds the first try dead, and so applies the increment. Otherwise it reports that try, or ends in doubt. */
	bool finds_dead(const State &s, int quorum) const
	{
		const uint8_t found = newest_of(s, quorum);
		if (names_attempt(s, found) || foreign_base(s, found) >= ATTEMPT)
			return false;

		const uint8_t parent = s.records[found].parent;
		const bool lineage_covers = found < ATTEMPT || (parent != 0 && parent < ATTEMPT);
		if (lineage_covers)
			return true;

		for (int i = 0; i < REPLICAS; i++) {
			if (is_in(quorum, i) && !rules_out(s, s.replicas[i]))
				return false;
		}
		return true;
	}

	void retry(const State &s, int quorum)
	{
		const bool has_effect = s.has_counted || s.records[newest_of(s, quorum)].counts;
		require(!(has_effect && finds_dead(s, quorum)), "a retry applies its write a second time");
	}

	void forget(State s, int i)
	{
		Replica &replica = s.replicas[i];
		const int oldest = __builtin_ctz(replica.memories);
		if (oldest == replica.version)
			return;

		replica.memories &= ~(1 << oldest);
		replica.forgotten = mutant == "noforgotten" ? 0 : oldest;
		add(s);
	}

	void hold(State s, int i)
	{
		s.base = s.replicas[i].version;
		add(s);
	}

	void begin(State s)
	{
		s.newest = FIRST_VALUE;
		for (Replica &replica : s.replicas)
			replica = {FIRST_VALUE, 1 << FIRST_VALUE, 0};
		propose(s, {FIRST_VALUE, 0, true});
	}

	void write(const State &s)
	{
		for (int quorum : QUORUMS) {
			const uint8_t found = newest_of(s, quorum);
			/* Reads finish what updates would, and leave a landing possible. */
			if (!has("-ask"))
				propose(s, {found, 0, s.records[found].counts});
			if (s.base && !s.has_landed)
				land(s, found);
			if (has("-ask"))
				propose(s, {found, 0, s.records[found].counts, origin_of(s, found), false});
			if (has("-ask") && finds_dead(s, quorum))
				propose(s, {found, 0, s.records[found].counts, origin_of(s, found), true});
		}
		if (has("-put"))
			propose(s, {0, 0, false});
	}

	void expand(const State &s) override
	{
		if (!s.newest) {
			begin(s);
			return;
		}

		for (int quorum : QUORUMS)
			retry(s, quorum);
		/* Forgetting multiplies the states, so it takes the place of one write. */
		if (s.newest < (has("-forget") ? LAST_VERSION - 1 : LAST_VERSION))
			write(s);

		for (int i = 0; i < REPLICAS; i++) {
			if (!s.base && s.newest == ATTEMPT)
				hold(s, i);
			if (has("-forget"))
				forget(s, i);
		}
	}
};

} // namespace

int main(int argc, char **argv)
{
	const std::set<std::string> mutants = {
		"nonote",      /* a landing does not record that the quorum lacked its base */
		"nofloor",     /* only the lineage of the newest record shows that, and no replica's memory */
		"nogap",       /* a replica rules out ancestors that it has never seen */
		"noforgotten", /* or those of copies that it has dropped */
		"nodenial",    /* a landing ignores that its base may have been cancelled */
		"nocut",       /* or that the lineage no longer shows whether it was */
	};
	return Model().run(argc, argv, {"-put", "-forget", "-ask"}, mutants);
}
