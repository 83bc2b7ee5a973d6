/* SPDX-License-Identifier: Apache-2.0 */
/* Depth-first search of all states of a model whose State is plain bytes without padding, and its command line. */
#ifndef KV_MODEL_EXPLORE_HH
#define KV_MODEL_EXPLORE_HH

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <set>
#include <string>
#include <unordered_set>
#include <vector>

template <typename State> class Explorer
{
      public:
	virtual ~Explorer() = default;

	/** The exit status: 0 no violation, 1 violation, 2 usage, 4 undecided. */
	int run(int argc, char **argv, const std::set<std::string> &known, const std::set<std::string> &mutants)
	{
		size_t states_max = SIZE_MAX;
		for (int i = 1; i < argc; i++) {
			if (std::strcmp(argv[i], "-max") == 0 && i + 1 < argc) {
				states_max = std::strtoull(argv[++i], nullptr, 10);
			} else if (std::strcmp(argv[i], "-mut") == 0 && i + 1 < argc &&
				   mutants.count(argv[i + 1])) {
				mutant = argv[++i];
			} else if (known.count(argv[i])) {
				options.insert(argv[i]);
			} else {
				std::fprintf(stderr, "unknown option or mutant: %s\n", argv[i]);
				return 2;
			}
		}
		return search(states_max);
	}

      protected:
	std::string mutant;

	/** Requires what must hold in every state. */
	virtual void check(const State &s) = 0;

	/** Adds the successors of S. */
	virtual void expand(const State &s) = 0;

	bool has(const char *option) const { return options.count(option) > 0; }

	void require(bool holds, const char *what)
	{
		if (!holds && !violation)
			violation = what;
	}

	void add(const State &s)
	{
		check(s);
		if (seen.emplace(reinterpret_cast<const char *>(&s), sizeof s).second)
			todo.push_back(s);
	}

      private:
	std::set<std::string> options;
	std::unordered_set<std::string> seen;
	std::vector<State> todo;
	const char *violation = nullptr;

	int search(size_t states_max)
	{
		add(State{});
		while (!todo.empty() && !violation) {
			if (seen.size() > states_max)
				return 4;
			State s = todo.back();
			todo.pop_back();
			expand(s);
		}
		std::printf("%s after %zu states\n", violation ? violation : "no violation", seen.size());
		return violation != nullptr;
	}
};

#endif
