/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Searches a model and prints the trace of a violation: breadth-first, which gives a shortest trace, or by seeded random walks.
 *
 * Unlike explore.hh it keeps only a 64-bit fingerprint of each state. The Model supplies:
 *   State                      plain bytes without padding
 *   start()                    the first state
 *   successors(state)          a vector of Successor, always in the same order, and valid until the next call
 *   fingerprint(state)         equal for states that are symmetric
 *   violation(state)           a description, or nullptr
 *   show(state)                prints one line
 */
#ifndef KV_MODEL_TRACER_HH
#define KV_MODEL_TRACER_HH

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <string_view>
#include <vector>

enum ExitStatus : uint8_t { NO_VIOLATION = 0, VIOLATION = 1, USAGE = 2, UNDECIDED = 4 };

/** How often a walk takes a step. If faults were as likely as progress, few operations would get far. */
enum Chance : uint8_t { USUAL, RARE };

struct Step {
	std::string_view what;
	int op = -1, replica = -1;
	Chance chance = USUAL;
};

template <typename State> struct Successor {
	State state;
	Step step;
};

/** The finalizer of SplitMix64. */
constexpr uint64_t mix(uint64_t x)
{
	x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
	x = (x ^ x >> 27) * 0x94d049bb133111eb;
	return x ^ x >> 31;
}

class Fingerprints
{
      public:
	/** False if it was there. */
	bool insert(uint64_t fingerprint)
	{
		if (2 * count >= slots.size())
			grow();
		fingerprint = std::max<uint64_t>(fingerprint, 1);
		uint64_t &slot = slot_of(fingerprint);
		if (slot)
			return false;
		slot = fingerprint;
		count++;
		return true;
	}

      private:
	std::vector<uint64_t> slots = std::vector<uint64_t>(1024);
	size_t count = 0;

	uint64_t &slot_of(uint64_t fingerprint)
	{
		size_t mask = slots.size() - 1, i = fingerprint & mask;
		while (slots[i] && slots[i] != fingerprint)
			i = (i + 1) & mask;
		return slots[i];
	}

	void grow()
	{
		std::vector<uint64_t> old(2 * slots.size());
		old.swap(slots);
		for (uint64_t fingerprint : old)
			if (fingerprint)
				slot_of(fingerprint) = fingerprint;
	}
};

template <typename Model> class Tracer
{
	using State = Model::State;

      public:
	ExitStatus search(size_t states_max)
	{
		struct Origin {
			uint32_t parent, choice;
		};
		std::vector<Origin> origins(1);
		std::deque<State> frontier{model.start()};
		Fingerprints seen;

		for (uint32_t parent = 0; !frontier.empty(); parent++, frontier.pop_front()) {
			if (origins.size() > states_max)
				return UNDECIDED;
			const auto &next = model.successors(frontier.front());
			for (uint32_t choice = 0; choice < next.size(); choice++) {
				const State &state = next[choice].state;
				if (!seen.insert(model.fingerprint(state)))
					continue;
				origins.push_back({parent, choice});
				frontier.push_back(state);
				const char *violation = model.violation(state);
				if (!violation)
					continue;

				std::vector<uint32_t> choices;
				for (size_t i = origins.size() - 1; i > 0; i = origins[i].parent)
					choices.push_back(origins[i].choice);
				std::ranges::reverse(choices);
				std::printf("%s after %zu states\n", violation, origins.size());
				return replay(choices);
			}
		}
		std::printf("no violation after %zu states\n", origins.size());
		return NO_VIOLATION;
	}

	ExitStatus walk(uint64_t walks, uint64_t seed)
	{
		for (uint64_t i = 0; i < walks; i++) {
			std::vector<uint32_t> choices;
			if (const char *violation = walk_once(mix(mix(seed) + i), choices)) {
				std::printf("%s after %ju walks\n", violation, uintmax_t(i + 1));
				return replay(choices);
			}
		}
		std::printf("no violation after %ju walks\n", uintmax_t(walks));
		return NO_VIOLATION;
	}

      private:
	static constexpr size_t WALK_STEPS_MAX = 100, WALK_BEGIN_MAX = 20;

	Model model;

	/** Each walk has its own slow kinds of step and slow links, and its own time for each operation to begin. */
	static uint64_t weight(uint64_t seed, size_t time, const Step &step)
	{
		if (step.op >= 0 && time < mix(seed - uint64_t(step.op)) % WALK_BEGIN_MAX)
			return 1;
		uint64_t kind = mix(seed + std::hash<std::string_view>()(step.what));
		uint64_t link = mix(seed + uint64_t(16 * step.op + step.replica));
		uint64_t usual = uint64_t(1) << (10 + 2 * (kind % 3) + 4 * (link % 2));
		return step.chance == RARE ? usual / 512 : usual;
	}

	const char *walk_once(uint64_t seed, std::vector<uint32_t> &choices)
	{
		State state = model.start();
		std::vector<uint64_t> sums;
		while (choices.size() < WALK_STEPS_MAX) {
			const auto &next = model.successors(state);
			if (next.empty())
				break;

			uint64_t total = 0;
			sums.clear();
			for (const auto &successor : next)
				sums.push_back(total += weight(seed, choices.size(), successor.step));
			uint64_t draw = mix(~seed + choices.size()) % total;
			choices.push_back(uint32_t(std::ranges::upper_bound(sums, draw) - sums.begin()));

			state = next[choices.back()].state;
			if (const char *violation = model.violation(state))
				return violation;
		}
		return nullptr;
	}

	ExitStatus replay(const std::vector<uint32_t> &choices)
	{
		State state = model.start();
		for (uint32_t choice : choices) {
			const auto [next, step] = model.successors(state)[choice];
			state = next;
			std::printf(step.op < 0 ? "    " : "op%d ", step.op);
			std::printf(step.replica < 0 ? "   " : "r%d ", step.replica);
			std::printf("%-20.*s", int(step.what.size()), step.what.data());
			model.show(state);
		}
		return VIOLATION;
	}
};

#endif
