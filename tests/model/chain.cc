/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An exhaustive model of chains (replication/op/chain.h). The key is an atomic register that remembers request IDs.
 *
 * A client pipelines three writes. At any time it may send those without a response again, as a new chain at another coordinator, while the old
 * ones go on. Any request or response may be lost, a coordinator may give any write up and take it again, and any condition may fail.
 * A ballot is one step for each of its writes, which allows more than the real one does.
 *
 * The specification: a write is evaluated after all earlier ones, and never after a later one.
 *
 * usage: kvmodel_chain [-max STATES] [-retry] [-mut NAME]
 * Exit status: 0 no violation, 1 violation, 2 usage, 4 undecided.
 */
#include "tests/model/explore.hh"

namespace
{

constexpr int WRITES = 3, CHAINS = 3;

enum Try : uint8_t { UNSENT, SENT, ARRIVED, DECIDED, ENDED };

struct State {
	Try tries[CHAINS][WRITES];
	uint8_t chains;
	uint8_t heard, recorded; /* bits of writes */
	uint8_t evaluated;       /* the specification: how many are */
};

class Model : public Explorer<State>
{
	void check(const State &s) override
	{
		require(s.heard >> s.evaluated == 0, "a write has a response without an evaluation");
	}

	void begin_chain(State s)
	{
		for (int w = 0; w < WRITES; w++)
			s.tries[s.chains][w] = s.heard & 1 << w ? UNSENT : SENT;
		s.chains++;
		add(s);
	}

	bool is_due(const State &s, int c, int w) const
	{
		int before = w - 1;
		while (before >= 0 && s.tries[c][before] == UNSENT)
			before--;
		if (before < 0)
			return true;

		switch (s.tries[c][before]) {
		case SENT:
			return mutant == "gap";
		case ARRIVED:
			return mutant == "early";
		case ENDED:
			return mutant == "broken";
		default:
			return true;
		}
	}

	void decide(State s, int c, int w, bool holds)
	{
		if (!(s.recorded & 1 << w)) {
			require(s.evaluated >= w, "a write overtakes an earlier one");
			require(s.evaluated <= w + 1, "a write is evaluated after a later one");
			s.evaluated = uint8_t(w + 1);
		}
		if (holds || mutant != "forget")
			s.recorded |= uint8_t(1 << w);
		move(s, c, w, DECIDED);
	}

	void move(State s, int c, int w, Try to)
	{
		s.tries[c][w] = to;
		add(s);
	}

	void advance(State s, int c, int w)
	{
		if (s.tries[c][w] == SENT || s.tries[c][w] == ENDED) {
			move(s, c, w, ARRIVED);
		} else if (s.tries[c][w] == DECIDED) {
			s.heard |= uint8_t(1 << w);
			add(s);
		} else if (s.tries[c][w] == ARRIVED) {
			move(s, c, w, ENDED);
			if (is_due(s, c, w)) {
				decide(s, c, w, /* holds= */ true);
				decide(s, c, w, /* holds= */ false);
			}
		}
	}

	void expand(const State &s) override
	{
		if (s.chains < (has("-retry") ? CHAINS : 1))
			begin_chain(s);
		for (int c = 0; c < s.chains; c++) {
			for (int w = 0; w < WRITES; w++)
				advance(s, c, w);
		}
	}
};

} // namespace

int main(int argc, char **argv)
{
	const std::set<std::string> mutants = {
		"gap",    /* a write runs although its predecessor has not come */
		"early",  /* or is still open */
		"broken", /* or has ended undecided */
		"forget", /* a failed condition is not recorded */
	};
	return Model().run(argc, argv, {"-retry"}, mutants);
}
