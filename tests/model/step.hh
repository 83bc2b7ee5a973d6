/* SPDX-License-Identifier: Apache-2.0 */
/* The transition relation: each rule calls emit() with every state that it can lead to. */
#pragma once

#include <string>
#include <vector>

#include "tests/model/state.hh"

/* Says what a step did. Empty during the search, filled when a counter-example is replayed. */
using Label = std::string;

struct Step {
	State state;
	Label label;
};

/* All steps from STATE, in a fixed order. The next call overwrites them. */
std::vector<Step> &successors(const State &state, bool with_labels = false);

void emit(const State &state, const Label &label);

/* Formats a label. Write a replica as r%d: the trace undoes the sorting of replicas in such words. */
Label text(const char *format, ...) __attribute__((format(printf, 1, 2)));

void invocation_steps(const State &state, int op);  /* invoke.cc */
void coordinator_steps(const State &state, int op); /* coordinator.cc */
void late_request_steps(const State &state);        /* faults.cc */
void fault_steps(const State &state);               /* faults.cc */
void gc_steps(const State &state);                  /* gc.cc */
void membership_steps(const State &state);          /* membership.cc */
