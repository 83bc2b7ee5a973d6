/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An exhaustive model of the archive's mark (replication/feed/archive_mark.c). Unlike txn.cc it shows the replicas, because a mark
 * counts them. There is no pause, since safety must not depend on it.
 *
 * One transaction changes two keys. Each replica stores a lock, and later the new value with its note, at any time or never. The
 * transaction is decided once a quorum has had each lock, and may be acknowledged from then on. A strong read shows the decision. The
 * mark asks the replicas in three rounds, any of which may miss any of them, and its watch may read any key until the last round.
 *
 * usage: kvmodel_mark [-max STATES] [-restart] [-mut NAME]
 * Exit status: 0 no violation, 1 violation, 2 usage, 4 undecided.
 */
#include <algorithm>

#include "tests/model/explore.hh"

namespace
{

constexpr int KEYS = 2, ALL_KEYS = (1 << KEYS) - 1, REPLICAS = 3, QUORUM = 2;

enum Phase : uint8_t { BEFORE, FIRST, SECOND, DRAIN, CHECK };

/** Sets of keys are bits. */
struct Replica {
	uint8_t locked;   /* keys whose lock it has stored, now or earlier */
	uint8_t noted;    /* keys whose new value it has stored */
	uint8_t holds;    /* locks that it knows of */
	uint8_t searches; /* it has restarted, and has yet to look for locks on its disk */
	uint8_t changed;  /* it has stored a lock, or restarted, since its first report */
	/* What the mark knows of it. */
	uint8_t clean_rounds;
	uint8_t owed; /* keys that it had noted at its position */
};

struct State {
	Replica replicas[REPLICAS];
	uint8_t decided;
	Phase phase;
	uint8_t acknowledged; /* before the mark began */
	uint8_t delivered;    /* keys whose new value the watch has read */
};

int count(const State &s, uint8_t Replica::*keys, int key)
{
	int n = 0;
	for (const Replica &r : s.replicas)
		n += r.*keys >> key & 1;
	return n;
}

class Model : public Explorer<State>
{
	void check(const State &s) override
	{
		int good = 0;
		for (const Replica &r : s.replicas)
			good += r.clean_rounds == 3 && ((r.owed & ~s.delivered) == 0 || mutant == "nodrain");
		if (good < (mutant == "minority" ? 1 : QUORUM))
			return;
		require(s.delivered == 0 || s.delivered == ALL_KEYS, "a mark has half a transaction");
		require(!s.acknowledged || s.delivered == ALL_KEYS, "a mark lacks an acknowledged transaction");
	}

	/** Replicas are interchangeable, and what can no longer matter is left out. */
	void visit(State s)
	{
		const int rounds_over = s.phase <= FIRST ? 0 : s.phase == SECOND ? 1 : 2;
		for (Replica &r : s.replicas) {
			if (s.decided)
				r.locked |= r.noted;
			if (r.clean_rounds < rounds_over)
				r.clean_rounds = r.owed = 0;
			r.owed &= ~s.delivered;
			r.changed &= r.clean_rounds % 3 != 0;
			if (r.clean_rounds == 3 || r.clean_rounds < rounds_over)
				r.holds = r.searches = 0;
		}
		std::sort(s.replicas, s.replicas + REPLICAS,
			  [](const Replica &a, const Replica &b) { return std::memcmp(&a, &b, sizeof a) < 0; });
		add(s);
	}

	void store(const State &s, int index, int key)
	{
		const uint8_t bit = 1 << key;
		const Replica &before = s.replicas[index];
		State next = s;
		Replica &r = next.replicas[index];
		if (!((before.locked | before.noted) & bit)) {
			r.locked |= bit;
			r.holds |= bit;
			r.changed = true;
			visit(next);
			r = before;
		}
		r.holds &= ~bit;
		if (count(s, &Replica::noted, key) >= QUORUM)
			visit(next); /* it learns that the lock has ended, without storing that */
		r.noted |= bit;
		if (s.decided)
			visit(next);
	}

	void restart(State s, int index)
	{
		Replica &r = s.replicas[index];
		r.holds = r.searches ? r.locked & ~r.noted : 0;
		if (!r.searches)
			r.changed = mutant != "sameboot";
		r.searches = !r.searches;
		visit(s);
	}

	/** A replica answers the present round, after it was clean in all earlier ones. */
	void report(State s, int index)
	{
		Replica &r = s.replicas[index];
		const int round = s.phase == FIRST ? 0 : s.phase == SECOND ? 1 : 2;
		if (s.phase == BEFORE || s.phase == DRAIN || r.clean_rounds != round)
			return;
		bool locked = (r.holds && mutant != "locked") || (r.searches && mutant != "nosearch");
		if ((locked || (round > 0 && r.changed)) && !(round == 2 && mutant == "nocheck"))
			return;
		if (round == (mutant == "early" ? 0 : 1))
			r.owed = r.noted;
		r.changed = false;
		r.clean_rounds++;
		visit(s);
	}

	void advance(State s)
	{
		if (s.phase == BEFORE)
			s.acknowledged = s.decided;
		s.phase = static_cast<Phase>(s.phase + 1);
		visit(s);
	}

	void expand(const State &s) override
	{
		for (int index = 0; index < REPLICAS; index++) {
			for (int key = 0; key < KEYS; key++)
				store(s, index, key);
			if (has("-restart"))
				restart(s, index);
			report(s, index);
		}
		State next = s;
		next.decided = true;
		if (count(s, &Replica::locked, 0) >= QUORUM && count(s, &Replica::locked, 1) >= QUORUM)
			visit(next);
		for (int key = 0; s.decided && (s.phase != CHECK || mutant == "lateread") && key < KEYS; key++) {
			next.delivered = s.delivered | 1 << key;
			visit(next);
		}
		if (s.phase != CHECK)
			advance(s);
	}
};

} // namespace

int main(int argc, char **argv)
{
	const std::set<std::string> mutants = {
		"nocheck",  /* the last round counts whatever it says */
		"locked",   /* a replica that knows of a lock counts as clean */
		"nodrain",  /* the notes up to the positions need not be delivered */
		"minority", /* one replica is enough */
		"early",    /* the positions are those of the first round */
		"lateread", /* the watch reads on during the last round */
		"nosearch", /* a replica that has restarted counts as clean before it has searched its disk */
		"sameboot", /* a restart hides the locks that were stored since the first report */
	};
	return Model().run(argc, argv, {"-restart"}, mutants);
}
