/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/model/search.hh"

#include <algorithm>
#include <cctype>
#include <cstdio>
#include <deque>
#include <numeric>
#include <xxhash.h>

#include "tests/model/spec.hh"
#include "tests/model/step.hh"

/* A set of hashes with linear probing; 0 marks a free slot. */
class Visited
{
      public:
	bool add(const State &state)
	{
		if (count * 4 > slots.size() * 3)
			grow();
		bool added = insert(std::max<uint64_t>(XXH3_64bits(&state, sizeof state), 1));
		count += added;
		return added;
	}

      private:
	static constexpr size_t FIRST_SIZE = 1 << 16;
	std::vector<uint64_t> slots = std::vector<uint64_t>(FIRST_SIZE);
	size_t count = 0;

	bool insert(uint64_t hash)
	{
		size_t mask = slots.size() - 1, i = hash & mask;
		for (; slots[i]; i = (i + 1) & mask)
			if (slots[i] == hash)
				return false;
		slots[i] = hash;
		return true;
	}

	void grow()
	{
		std::vector<uint64_t> old(slots.size() * 2);
		old.swap(slots);
		for (uint64_t hash : old)
			if (hash)
				insert(hash);
	}
};

/* How a state was first reached. States are numbered in the order of their discovery. */
struct Origin {
	uint32_t parent;
	uint16_t step;
};

static Trace trace_to(const std::vector<Origin> &origins, Origin last)
{
	Trace trace = {last.step};
	for (uint32_t state = last.parent; state; state = origins[state].parent)
		trace.push_back(origins[state].step);
	std::reverse(trace.begin(), trace.end());
	return trace;
}

Outcome search_all()
{
	std::deque<State> queue = {initial_state()};
	std::vector<Origin> origins(1);
	Visited visited;
	visited.add(queue.front());
	uint64_t transitions = 0;
	auto outcome = [&](Verdict verdict, const Trace &trace) {
		std::string statistics =
			"states=" + std::to_string(origins.size()) + " transitions=" + std::to_string(transitions);
		return Outcome{verdict, statistics + " histories=" + std::to_string(spec::history_count()), trace};
	};
	for (uint32_t number = 0; !queue.empty(); number++, queue.pop_front()) {
		Origin origin = {number, 0};
		for (Step &step : successors(queue.front())) {
			transitions++;
			if (step.state.history == spec::VIOLATION)
				return outcome(Verdict::VIOLATION, trace_to(origins, origin));
			canonicalize(step.state);
			if (visited.add(step.state)) {
				queue.push_back(step.state);
				origins.push_back(origin);
			}
			origin.step++;
		}
		if (origins.size() > scenario.max_states)
			return outcome(Verdict::CUT, {});
	}
	return outcome(Verdict::OK, {});
}

static uint64_t xorshift(uint64_t &random)
{
	random ^= random << 13;
	random ^= random >> 7;
	random ^= random << 17;
	return random >> 11;
}

/* Takes random steps until none is left. Returns whether one was a violation. */
static bool walk(uint64_t &random, Trace &trace)
{
	for (State state = initial_state(); state.history != spec::VIOLATION; canonicalize(state)) {
		const std::vector<Step> &steps = successors(state);
		if (steps.empty())
			return false;
		trace.push_back(xorshift(random) % steps.size());
		state = steps[trace.back()].state;
	}
	return true;
}

Outcome walk_randomly()
{
	constexpr uint64_t GOLDEN_RATIO = 0x9E3779B97F4A7C15;
	uint64_t random = scenario.seed * GOLDEN_RATIO | 1, walks = 0, steps = 0;
	Trace trace;
	bool violated = false;
	for (; walks < scenario.walks && !violated; walks++) {
		trace.clear();
		violated = walk(random, trace);
		steps += trace.size();
	}
	std::string statistics = "walks=" + std::to_string(walks) + " steps=" + std::to_string(steps);
	return violated ? Outcome{Verdict::VIOLATION, statistics, trace} : Outcome{Verdict::OK, statistics, {}};
}

/* Replicas change places from step to step. NAMES has the index that each had in the initial state. */
static Label name_replicas(Label label, const Permutation &names)
{
	for (size_t i = 0; i + 1 < label.size(); i++)
		if (label[i] == 'r' && std::isdigit(label[i + 1]) && (i == 0 || !std::isalpha(label[i - 1])))
			label[i + 1] = char('1' + names[label[i + 1] - '0']);
	return label;
}

static void print_replicas(const State &state, const Permutation &names)
{
	for (int name = 0; name < scenario.replicas; name++) {
		const Replica &replica =
			state.replicas[std::find(names.begin(), names.end(), name) - names.begin()];
		std::printf(" r%d:%d=%d%s", name + 1, replica.stored, state.versions[replica.stored].value,
			    replica.weak ? "w" : "");
		if (replica.promise)
			std::printf("/p%d", replica.promise);
		if (replica.rescued)
			std::printf("/s%d", replica.rescued);
		if (scenario.membership || scenario.gc)
			std::printf("/e%d", replica.epoch);
	}
	std::printf("\n");
}

void print_trace(const Trace &trace)
{
	State state = initial_state();
	Permutation names;
	std::iota(names.begin(), names.end(), 0);
	for (size_t i = 0; i < trace.size(); i++) {
		const Step &step = successors(state, true)[trace[i]];
		std::printf("%5zu. %-100s |", i + 1, name_replicas(step.label, names).c_str());
		state = step.state;
		Permutation former = canonicalize(state), old_names = names;
		for (int r = 0; r < scenario.replicas; r++)
			names[r] = old_names[former[r]];
		print_replicas(state, names);
	}
}
