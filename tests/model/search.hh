/* SPDX-License-Identifier: Apache-2.0 */
/* Explores the scenario. Visited states are known by a 64-bit hash, so a collision could hide one. */
#pragma once

#include <cstdint>
#include <string>
#include <vector>

enum class Verdict { OK, VIOLATION, CUT };

/* A run from the initial state: the index of each step among the successors. */
using Trace = std::vector<uint16_t>;

struct Outcome {
	Verdict verdict;
	std::string statistics;
	Trace counter_example;
};

/* Visits every state, breadth first: a counter-example is a shortest one. */
Outcome search_all();
Outcome walk_randomly();
void print_trace(const Trace &trace);
