/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/model/coordinator.hh"

#include <algorithm>

#include "tests/model/quorum.hh"
#include "tests/model/region.hh"
#include "tests/model/replica.hh"
#include "tests/model/rescue.hh"
#include "tests/model/spec.hh"

void broadcast(Coordinator &op, Phase phase)
{
	op.phase = phase;
	op.base = 0;
	for (int r = 0; r < scenario.replicas; r++) {
		op.from[r] = {};
		op.from[r].reply = has(members(op.epoch), r) ? Reply::AWAITED : Reply::NOT_ASKED;
	}
}

/* The coordinator moves on; the requests that it has not heard of stay in the network. */
static void abandon_requests(State &state, int o)
{
	const Coordinator &op = state.ops[o];
	ReplicaSet awaited = replicas_where([&](int r) { return op.from[r].reply == Reply::AWAITED; });
	bool one_round_cas = op.purpose == Purpose::DIRECT && is_conditional(o);
	if (op.phase == Phase::ACCEPT && !one_round_cas)
		state.versions[op.ballot].late_accept[op.epoch] |= awaited;
	else if (op.phase == Phase::WRITE_BACK)
		state.versions[op.base].late_accept[op.epoch] |= awaited;
	else if (op.phase == Phase::PUSH)
		state.versions[op.target].late_push[OLD_EPOCH] |= awaited;
	else if (op.phase == Phase::PREPARE && scenario.late_prepares)
		state.versions[op.ballot].late_prepare |= awaited;
}

void give_up(State state, int o, const Label &label)
{
	abandon_requests(state, o);
	state.ops[o].phase = Phase::DONE;
	emit(state, label + text("; op%d gives up: outcome unknown", o));
}

Label note_response(State &state, int o, int result)
{
	abandon_requests(state, o);
	state.ops[o].phase = Phase::DONE;
	bool client_left = o == 0 && state.retry_started;
	if (kind_of(o) == Kind::TRANSFER) {
		state.transferred = true;
	} else if (state.ops[o].target) {
		note_finished(state, o);
	} else if (!client_left && kind_of(o) != Kind::RENEW && state.history != spec::VIOLATION) {
		state.first_try_answered |= o == 0 && shares_request_id(o);
		state.history = spec::respond(state.history, request_of(o), result);
	}
	return text(" => op%d answers %d", o, result);
}

void respond(State state, int o, int result, const Label &label)
{
	Label response = note_response(state, o, result);
	emit(state, label + response);
}

void end_task(State state, int o, int version, const Label &label)
{
	abandon_requests(state, o);
	note_task_done(state, o, version);
	state.ops[o].phase = Phase::DONE;
	emit(state, label + text(" => op%d ends on rank %d", o, version));
}

void wait_for_turn(State state, int o, const Label &label)
{
	abandon_requests(state, o);
	Coordinator &op = state.ops[o];
	op.phase = Phase::WAITING;
	op.purpose = Purpose::NONE;
	op.ballot = 0;
	std::fill(std::begin(op.from), std::end(op.from), Answer{});
	emit(state, label + text("; op%d waits for its turn", o));
}

void send_attempt(State &state, int o, int rank, Purpose purpose)
{
	Coordinator &op = state.ops[o];
	state.versions[rank].value = value_written_by(o);
	op.ballot = op.seen = rank;
	op.purpose = purpose;
	op.attempts |= bit(rank);
	broadcast(op, Phase::ACCEPT);
}

void send_accept(State &state, int o, int base, Purpose purpose, int value, int result)
{
	Coordinator &op = state.ops[o];
	abandon_requests(state, o);
	Version &version = state.versions[op.ballot];
	version.value = value;
	version.result = result;
	bool recorded_failure = kind_of(o) == Kind::CAS && result != CAS_SUCCEEDED;
	if (purpose != Purpose::ATTEMPT || recorded_failure)
		version.origin = state.versions[base].origin;
	version.lineage = mutant(Mutant::NOLIN) ? 0 : state.versions[base].lineage | bit(base);
	version.root = state.versions[base].root;
	op.seen = std::max(op.seen, op.ballot);
	op.purpose = purpose;
	broadcast(op, Phase::ACCEPT);
	if (purpose != Purpose::ATTEMPT)
		return;
	op.attempts |= bit(op.ballot);
	if (shares_request_id(o))
		state.shared_attempts |= bit(op.ballot);
	if (path_of(o) == Path::CACHED_PROMISE && !op.invoked_late) {
		op.invoked_late = true;
		state.history = spec::invoke(state.history, o);
	}
}

void learn_shared_attempts(State &state, int o)
{
	if (shares_request_id(o) && !(o == scenario.retry_op && mutant(Mutant::YBLIND)))
		state.ops[o].attempts |= state.shared_attempts;
}

static State next_round(State state, int o, int rank)
{
	abandon_requests(state, o);
	insert_version(state, rank);
	state.ops[o].rounds++;
	return state;
}

/* Clock rule: a new ballot is anywhere above all that the operation has seen. */
void start_ballot(const State &state, int o, const Label &label)
{
	if (state.ops[o].rounds >= round_limit(o))
		return give_up(state, o, label);
	for (int rank = state.ops[o].seen + 1; rank <= state.version_count; rank++) {
		State next = next_round(state, o, rank);
		next.ops[o].ballot = rank;
		next.ops[o].purpose = Purpose::NONE;
		broadcast(next.ops[o], Phase::PREPARE);
		emit(next, label + text("; op%d prepares ballot at rank %d", o, rank));
	}
}

/* DIRECT again: the last attempt is forgotten. Once the client has retried elsewhere the direct window is over. */
void retry_direct(const State &state, int o, const Label &label)
{
	bool window_over = o == 0 && state.retry_started && !mutant(Mutant::YLOW);
	if (window_over || state.ops[o].rounds >= round_limit(o))
		return start_ballot(state, o, label);
	for (int rank = state.ops[o].seen + 1; rank <= state.version_count; rank++) {
		State next = next_round(state, o, rank);
		next.ops[o].attempts = 0;
		send_attempt(next, o, rank, Purpose::DIRECT);
		emit(next, label + text("; op%d sends direct accept at rank %d", o, rank));
	}
}

/* Mutant phasemix: the accept keeps its acknowledgements in a newer epoch. */
static void mix_epochs(const State &state, int o, const Label &label)
{
	for (int epoch = state.ops[o].epoch + 1; epoch <= state.epoch; epoch++) {
		State next = state;
		next.ops[o].epoch = epoch;
		for (int r = 0; r < scenario.replicas; r++) {
			Reply &reply = next.ops[o].from[r].reply;
			if (!has(members(epoch), r))
				reply = Reply::NOT_ASKED;
			else if (reply == Reply::NOT_ASKED)
				reply = Reply::AWAITED;
		}
		emit(next, label + text("; goes on in the new epoch"));
	}
}

/* An operation told of a newer epoch starts again there, unless it has sent an attempt. */
static void restart_in_epoch(State state, int o, int epoch, const Label &label)
{
	Coordinator &op = state.ops[o];
	if (mutant(Mutant::PHASEMIX) && op.phase == Phase::ACCEPT)
		return mix_epochs(state, o, label);
	if (op.rounds >= scenario.write_rounds || op.attempts)
		return give_up(state, o, label);
	abandon_requests(state, o);
	op.epoch = epoch;
	share_epoch_with_owner(state, o);
	if (is_regional_write(o)) {
		push_to_regions(state, o);
		return emit(state, label + text("; pushes again"));
	}
	if (!is_read(o))
		return start_ballot(state, o, label + text("; restarts"));
	op.rounds++;
	broadcast(op, Phase::READ);
	emit(state, label + text("; restarts"));
}

static Reply reply_of(bool granted) { return granted ? Reply::GRANTED : Reply::REJECTED; }

static Reply serve_accept(State &state, int o, int r)
{
	Coordinator &op = state.ops[o];
	bool direct = op.purpose == Purpose::DIRECT;
	if (direct && is_conditional(o) && (mutant(Mutant::CAS1) || mutant(Mutant::CAS1ALL)))
		return reply_of(on_one_round_cas(state, r, op.ballot));
	bool own = direct || op.purpose == Purpose::ATTEMPT || op.purpose == Purpose::COMBINED;
	if (on_accept(state, r, op.ballot, own ? Write::OWN_ATTEMPT : Write::PLAIN))
		return Reply::GRANTED;
	op.from[r].flags = rejection_flags(state, r, op.ballot);
	return Reply::REJECTED;
}

static Label serve(State &state, int o, int r)
{
	Coordinator &op = state.ops[o];
	Answer &answer = op.from[r];
	if (!is_regional_write(o)) /* it has no ballots */
		op.seen = std::max({op.seen, state.replicas[r].stored, state.replicas[r].promise});
	switch (op.phase) {
	case Phase::READ:
		answer = on_read(state, r);
		note_witness(state, o, r);
		return text("op%d read at r%d (rank %d%s)", o, r, answer.stored,
			    answer.flags & WEAK ? " weak" : "");
	case Phase::WRITE_BACK:
		answer.reply = reply_of(on_accept(state, r, op.base, Write::WRITE_BACK));
		return text("op%d write-back rank %d at r%d", o, op.base, r);
	case Phase::PUSH:
		on_push(state, r, op.target);
		answer = is_regional_write(o) ? keep_write(state, o, r) : on_read(state, r);
		return text("op%d push rank %d at r%d", o, op.target, r);
	case Phase::PREPARE:
		learn_shared_attempts(state, o);
		answer = on_prepare(state, r, op.ballot, op.attempts);
		return text("op%d prepare rank %d at r%d", o, op.ballot, r);
	default:
		answer.reply = serve_accept(state, o, r);
		return text("op%d accept rank %d (value %d) at r%d", o, op.ballot, state.versions[op.ballot].value,
			    r);
	}
}

void deliver(const State &state, int o, int r, const Label &prefix)
{
	int epoch = state.ops[o].epoch, replica_epoch = state.replicas[r].epoch;
	if (scenario.membership && epoch < replica_epoch && !mutant(Mutant::NOEPOCH))
		return restart_in_epoch(state, o, replica_epoch, prefix + text("op%d at r%d: old epoch", o, r));
	State next = state;
	next.replicas[r].epoch = std::max(epoch, replica_epoch);
	Label label = prefix + serve(next, o, r);
	if (next.ops[o].from[r].reply == Reply::REJECTED)
		label += text(" REJECTED");
	if (next.lost_replies < scenario.lost_replies) {
		State lost = next;
		lost.lost_replies++;
		lost.ops[o] = state.ops[o];
		emit(lost, label + text(" [reply lost]"));
	}
	decide(next, o, label);
}

void coordinator_steps(const State &state, int o)
{
	const Coordinator &op = state.ops[o];
	for (int r = 0; r < scenario.replicas; r++)
		if (op.from[r].reply == Reply::AWAITED)
			deliver(state, o, r, {});
	if (kind_of(o) == Kind::EACH_PUT)
		settling_steps(state, o);
	if (op.phase == Phase::WAITING)
		start_ballot(state, o, text("op%d has its turn", o));
	if (scenario.timeouts && scenario.combines && op.purpose == Purpose::DIRECT)
		wait_for_turn(state, o, text("op%d times out", o));
	bool writing = op.phase == Phase::ACCEPT || op.phase == Phase::WRITE_BACK;
	if (scenario.timeouts && writing && op.rounds < round_limit(o))
		start_ballot(state, o, text("op%d times out", o));
}
