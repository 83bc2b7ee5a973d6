/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/model/combine.hh"

#include <algorithm>

#include "tests/model/coordinator.hh"

static bool carries(const State &state, int version, int attempt)
{
	return version == attempt || has(state.versions[version].lineage, attempt);
}

/* The lineage of a write that is not the last of its ballot names the later ones. It is never stored, so nothing else looks there. */
static bool were_combined(const State &state, int a, int b)
{
	return a != b && has(state.versions[std::min(a, b)].lineage, std::max(a, b));
}

static bool was_combined_with_any(const State &state, int attempt, RankSet others)
{
	for (int other = 1; other < state.version_count; other++)
		if (has(others, other) && were_combined(state, attempt, other))
			return true;
	return false;
}

/* Every earlier attempt must be dead: it was combined with a dead one of the leader, or the lineage reaches back past it without it. */
static bool may_join(const State &state, int o, int leader, int base)
{
	int ballot = state.ops[leader].ballot;
	const Coordinator &op = state.ops[o];
	if (op.phase != Phase::WAITING || op.ballot == ballot)
		return false;
	bool has_other_try = shares_request_id(o) && state.ops[o == 0 ? scenario.retry_op : 0].ballot == ballot;
	if (has_other_try && !mutant(Mutant::COMBINETWICE))
		return false;
	if (op.attempts >> ballot && !mutant(Mutant::COMBINELOW))
		return false;
	if (path_of(o) == Path::RETRY && ballot <= op.seen)
		return false;
	RankSet attempts = op.attempts | (shares_request_id(o) ? state.shared_attempts : 0);
	for (int attempt = 1; attempt < state.version_count; attempt++) {
		bool covered = state.versions[base].root < attempt;
		bool dead = (covered && !carries(state, base, attempt)) ||
			    was_combined_with_any(state, attempt, state.ops[leader].attempts);
		if (has(attempts, attempt) && !dead && !mutant(Mutant::COMBINEBLIND))
			return false;
	}
	return true;
}

/* The last write so far gives up the ballot as its version, and takes the new one at RANK. */
static void move_into_lineage(State &state, int writer, int rank)
{
	insert_version(state, rank);
	Coordinator &op = state.ops[writer];
	auto move = [&](RankSet &set) { set = (set & ~bit(op.ballot)) | bit(rank); };
	state.versions[rank].result = state.versions[op.ballot].result;
	for (int earlier = 1; earlier < rank; earlier++)
		if (has(state.versions[earlier].lineage, op.ballot))
			state.versions[earlier].lineage |= bit(rank);
	state.versions[rank].lineage = bit(op.ballot);
	move(op.attempts);
	if (shares_request_id(writer))
		move(state.shared_attempts);
	if (!mutant(Mutant::COMBINENOLIN))
		state.versions[op.ballot].lineage |= bit(rank);
}

static Coordinator &join(State &state, int o, int leader, Purpose purpose, int result)
{
	Coordinator &op = state.ops[o];
	op.ballot = state.ops[leader].ballot;
	op.seen = std::max(op.seen, op.ballot);
	op.epoch = state.ops[leader].epoch;
	op.purpose = purpose;
	op.result = result;
	return op;
}

static bool is_refused_by(int o, int value) { return kind_of(o) == Kind::CAS && value != scenario.ops[o].expected; }

static void join_as_writer(State &state, int o, int leader)
{
	Version &record = state.versions[state.ops[leader].ballot];
	if (is_refused_by(o, record.value)) {
		record.result = record.value;
	} else {
		record.result = kind_of(o) == Kind::SWAP  ? record.value
				: kind_of(o) == Kind::CAS ? CAS_SUCCEEDED
							  : 0;
		record.value = value_written_by(o);
	}
	Coordinator &op = join(state, o, leader, Purpose::COMBINED, record.result);
	op.attempts |= bit(op.ballot);
	if (shares_request_id(o))
		state.shared_attempts |= bit(op.ballot);
}

/* The ballot so far. */
struct Combination {
	int leader;
	int base;
	int writer; /* the last write */
	int below;  /* the version before that write's */
};

// NOLINTNEXTLINE(misc-no-recursion): one level for each operation
static void add_writes(const State &state, Combination made, const Label &label)
{
	int ballot = state.ops[made.leader].ballot, value = state.versions[ballot].value;
	for (int o = 0; o < scenario.op_count; o++) {
		if (!may_join(state, o, made.leader, made.base))
			continue;
		bool records_refusal = path_of(o) == Path::RETRY && !mutant(Mutant::YFAIL);
		if (is_refused_by(o, value) && !records_refusal) {
			State next = state;
			Label joined = label + text("; op%d joins and fails", o);
			join(next, o, made.leader, Purpose::STABILIZE_FAILURE, value);
			if (mutant(Mutant::COMBINEEARLY))
				joined += note_response(next, o, value);
			emit(next, joined);
			add_writes(next, made, joined);
			continue;
		}
		for (int rank = made.below + 1; rank <= ballot; rank++) {
			State next = state;
			Label joined = label + text("; op%d takes rank %d and op%d joins", made.writer, rank, o);
			move_into_lineage(next, made.writer, rank);
			join_as_writer(next, o, made.leader);
			emit(next, joined);
			add_writes(next, {made.leader, made.base, o, rank}, joined);
		}
	}
}

void combine_waiting(const State &state, int leader, int base, const Label &label)
{
	State next = state;
	Coordinator &op = next.ops[leader];
	op.purpose = Purpose::COMBINED;
	op.result = state.versions[op.ballot].result;
	add_writes(next, {leader, base, leader, base}, label);
}

void combine_settle_retry(State state, int stable, const Label &label)
{
	int o = scenario.retry_op;
	if (o < 0 || state.ops[o].phase != Phase::WAITING)
		return;

	for (int attempt = 1; attempt < state.version_count; attempt++) {
		if (has(state.shared_attempts, attempt) && carries(state, stable, attempt))
			return respond(state, o, state.versions[attempt].result, label);
	}
}

Label combine_accepted(State &state, int leader)
{
	Label label;
	for (int o = 0; o < scenario.op_count; o++)
		if (state.ops[o].phase == Phase::WAITING && state.ops[o].ballot == state.ops[leader].ballot)
			label += note_response(state, o, state.ops[o].result);
	return label;
}

Label combine_found(State &state, int attempt)
{
	Label label;
	for (int o = 0; o < scenario.op_count; o++)
		for (int own = 1; own < state.version_count; own++)
			if (state.ops[o].phase == Phase::WAITING && has(state.ops[o].attempts, own) &&
			    were_combined(state, own, attempt))
				label += note_response(state, o, state.versions[own].result);
	return label;
}
