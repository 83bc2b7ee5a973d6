/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/model/step.hh"

#include <cstdarg>
#include <cstdio>

#include "tests/model/region.hh"
#include "tests/model/rescue.hh"
#include "tests/model/spec.hh"

static std::vector<Step> steps;
static bool labelling;

void emit(const State &state, const Label &label)
{
	steps.push_back({state, label});
	Step &step = steps.back();
	if (has_regions() && !local_reads_see_writes(step.state)) {
		step.state.history = spec::VIOLATION;
		step.label += text(" => a local read can miss an acknowledged write");
	} else if (scenario.acknowledges && !scenario.membership && !acknowledged_writes_are_kept(state)) {
		step.state.history = spec::VIOLATION;
		step.label += text(" => an acknowledged eventual write is lost");
	}
}

Label text(const char *format, ...)
{
	if (!labelling)
		return {};
	char buffer[256];
	va_list arguments;
	va_start(arguments, format);
	std::vsnprintf(buffer, sizeof buffer, format, arguments);
	va_end(arguments);
	return buffer;
}

std::vector<Step> &successors(const State &state, bool with_labels)
{
	steps.clear();
	labelling = with_labels;
	for (int op = 0; op < scenario.op_count; op++) {
		if (state.ops[op].phase == Phase::IDLE)
			invocation_steps(state, op);
		else if (state.ops[op].active())
			coordinator_steps(state, op);
	}
	late_request_steps(state);
	fault_steps(state);
	comparison_steps(state);
	if (scenario.gc)
		gc_steps(state);
	if (scenario.membership)
		membership_steps(state);
	return steps;
}
