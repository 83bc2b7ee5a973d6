/* SPDX-License-Identifier: Apache-2.0 */
/* How operations begin. An invocation is one step with its first request, which makes its interval as tight as can be. */
#include "tests/model/coordinator.hh"
#include "tests/model/quorum.hh"
#include "tests/model/region.hh"
#include "tests/model/replica.hh"
#include "tests/model/rescue.hh"
#include "tests/model/spec.hh"

/* Eventual put or delete: any version, pushed to one replica now and to the others at any time or never. */
static void eventual_write(const State &state, int o)
{
	for (int rank = 1; rank <= state.version_count; rank++) {
		for (int r = 0; r < scenario.replicas; r++) {
			if (!has(members(state.epoch), r))
				continue;
			State next = state;
			insert_version(next, rank, false);
			next.versions[rank].value = value_written_by(o);
			next.versions[rank].late_push[OLD_EPOCH] = all_replicas() & ~bit(r);
			next.ops[o].phase = Phase::DONE;
			on_push(next, r, rank);
			if (kind_of(o) == Kind::ONE_PUT)
				acknowledge_one(next, r, rank);
			emit(next, text("invoke op%d: eventual write rank %d (value %d) at r%d", o, rank,
					value_written_by(o), r));
		}
	}
}

/* Read repair and anti-entropy: the record of any replica is pushed to the others, tagged with that replica's epoch. */
static void repair(const State &state, int o)
{
	RankSet copied = bit(0);
	for (int r = 0; r < scenario.replicas; r++) {
		const Replica &source = state.replicas[r];
		if (has(copied, source.stored))
			continue;
		copied |= bit(source.stored);
		State next = state;
		next.versions[source.stored].late_push[scenario.membership ? source.epoch : 0] |=
			all_replicas() & ~bit(r);
		next.ops[o].phase = Phase::DONE;
		emit(next, text("op%d copies rank %d from r%d", o, source.stored, r));
	}
}

void deliver_first_request(const State &state, int o)
{
	for (int r = 0; r < scenario.replicas; r++)
		if (state.ops[o].from[r].reply == Reply::AWAITED)
			deliver(state, o, r, text("invoke op%d; ", o));
}

static void begin_write(State state, int o, int rank)
{
	insert_version(state, rank);
	Coordinator &op = state.ops[o];
	op.ballot = op.seen = rank;
	op.rounds = 1;
	if (path_of(o) == Path::ONE_ROUND_CAS) {
		send_attempt(state, o, rank, Purpose::DIRECT);
		state.versions[rank].result = CAS_SUCCEEDED;
		op.needs_all = mutant(Mutant::CAS1ALL);
	} else if (path_of(o) == Path::DIRECT) {
		send_attempt(state, o, rank, Purpose::DIRECT);
		if (shares_request_id(o))
			state.shared_attempts |= bit(rank);
	} else {
		broadcast(op, Phase::PREPARE);
	}
	deliver_first_request(state, o);
}

/* Eventual put with acks=majority: its coordinator collects the responses. */
static void majority_write(const State &state, int o)
{
	for (int rank = 1; rank <= state.version_count; rank++) {
		State next = state;
		insert_version(next, rank, false);
		next.versions[rank].value = value_written_by(o);
		next.ops[o].target = next.ops[o].seen = rank;
		broadcast(next.ops[o], Phase::PUSH);
		deliver_first_request(next, o);
	}
}

/* A replica has a ballot finish the write that it rescued. Its clock has passed that write. */
static void finish_rescued(const State &state, int o)
{
	for (int r = 0; r < scenario.replicas; r++) {
		State next = state;
		int target = next.ops[o].target = state.replicas[r].rescued;
		for (int rank = target + 1; target && rank <= state.version_count; rank++)
			begin_write(next, o, rank);
	}
}

static void begin_strong(State state, int o, int epoch)
{
	state.ops[o].epoch = epoch;
	if (is_read(o) || path_of(o) == Path::READ_FIRST) {
		broadcast(state.ops[o], Phase::READ);
		return deliver_first_request(state, o);
	}
	/* A retry's ballot is above the attempts of the first try. The direct window ensures that, whatever its length. */
	bool above_first_try = path_of(o) == Path::RETRY && !mutant(Mutant::YLOW);
	for (int rank = 1; rank <= state.version_count; rank++)
		if (!above_first_try || !(state.shared_attempts >> rank))
			begin_write(state, o, rank);

	if (path_of(o) == Path::RETRY && scenario.combines) {
		while (above_first_try && state.shared_attempts >> (state.ops[o].seen + 1))
			state.ops[o].seen++;
		wait_for_turn(state, o, text("invoke op%d", o));
	}
}

/* Symmetry: equal operations begin in their order, unless a CAS tells their values apart. */
static bool waits_for_twin(const State &state, int o)
{
	for (const Operation &op : scenario.ops)
		if (op.kind == Kind::CAS && op.expected != ABSENT)
			return false;
	for (int twin = 0; twin < o; twin++)
		if (kind_of(twin) == kind_of(o) && path_of(twin) == path_of(o) &&
		    state.ops[twin].phase == Phase::IDLE)
			return true;
	return false;
}

void invocation_steps(const State &state, int o)
{
	if (waits_for_twin(state, o))
		return;
	if (kind_of(o) == Kind::REPAIR)
		return repair(state, o);
	if (kind_of(o) == Kind::FINISH)
		return has_regions() ? begin_finish(state, o) : finish_rescued(state, o);
	if (kind_of(o) == Kind::TRANSFER && has_regions())
		return begin_check(state, o);
	if (kind_of(o) == Kind::TRANSFER) { /* a strong get in the joint epoch that no client sees */
		if (state.epoch >= JOINT_EPOCH)
			begin_strong(state, o, JOINT_EPOCH);
		return;
	}
	State next = state;
	if (path_of(o) == Path::RETRY) {
		if (state.ops[0].phase == Phase::IDLE || state.first_try_answered)
			return;
		next.retry_started = true;
	} else if (path_of(o) != Path::CACHED_PROMISE && kind_of(o) != Kind::RENEW) {
		next.history = spec::invoke(state.history, o);
	}
	if (kind_of(o) == Kind::EVENTUAL_PUT || kind_of(o) == Kind::EVENTUAL_DELETE || kind_of(o) == Kind::ONE_PUT)
		return eventual_write(next, o);
	if (path_of(o) == Path::WAITING)
		return wait_for_turn(next, o, text("invoke op%d", o));
	if (kind_of(o) == Kind::MAJORITY_PUT)
		return majority_write(next, o);
	if (is_regional_write(o))
		return regional_write(next, o);
	for (int epoch = OLD_EPOCH; epoch <= state.epoch; epoch++) /* the coordinator may know any epoch so far */
		begin_strong(next, o, epoch);
}
