/* SPDX-License-Identifier: Apache-2.0 */
/* What a coordinator does with the replies that it has. Emitting the state unchanged means waiting for more. */
#include <algorithm>

#include "tests/model/combine.hh"
#include "tests/model/coordinator.hh"
#include "tests/model/quorum.hh"
#include "tests/model/region.hh"

template <typename Predicate> static ReplicaSet granted_where(const Coordinator &op, Predicate holds)
{
	return replicas_where([&](int r) { return op.from[r].reply == Reply::GRANTED && holds(op.from[r]); });
}

static ReplicaSet granted(const Coordinator &op)
{
	return granted_where(op, [](const Answer &) { return true; });
}

static ReplicaSet rejected(const Coordinator &op, int with_flags = 0)
{
	return replicas_where([&](int r) {
		return op.from[r].reply == Reply::REJECTED && (op.from[r].flags & with_flags) == with_flags;
	});
}

static bool all_replied(const Coordinator &op) { return (granted(op) | rejected(op)) == members(op.epoch); }

static int newest_reported(const Coordinator &op)
{
	Rank newest = 0;
	for (const Answer &answer : op.from)
		if (answer.reply == Reply::GRANTED)
			newest = std::max(newest, answer.stored);
	return newest;
}

static ReplicaSet strong_holders(const Coordinator &op, int version)
{
	int unfit = PROMISED_ABOVE | (mutant(Mutant::NOWEAK) ? 0 : WEAK);
	return granted_where(
		op, [&](const Answer &answer) { return answer.stored == version && !(answer.flags & unfit); });
}

static bool is_older_than_target(const State &state, int o, int version)
{
	return state.versions[version].origin < state.ops[o].target;
}

/* With regions, a finish and a check need more than a stable record (region.hh). */
static bool is_task(int o) { return has_regions() && (kind_of(o) == Kind::FINISH || kind_of(o) == Kind::TRANSFER); }

/* ABD put: accept under a version above all that were read. */
static void write_above_read(const State &state, int o, const Label &label)
{
	for (int rank = state.ops[o].seen + 1; rank <= state.version_count; rank++) {
		State next = state;
		insert_version(next, rank);
		send_attempt(next, o, rank, Purpose::ATTEMPT);
		emit(next, label + text("; op%d accept at rank %d", o, rank));
	}
}

static void write_back(State state, int o, int version, ReplicaSet holders, const Label &label)
{
	Coordinator &op = state.ops[o];
	broadcast(op, Phase::WRITE_BACK);
	op.base = version;
	for (int r = 0; r < scenario.replicas; r++)
		if (has(holders, r))
			op.from[r].reply = Reply::GRANTED;
	emit(state, label + text("; op%d writes back rank %d", o, version));
}

static bool task_may_end(const State &state, int o, ReplicaSet holders)
{
	return is_quorum(state.ops[o].epoch, holders) && holders_suffice(state, o, holders);
}

static void after_task_read(const State &state, int o, const Label &label)
{
	const Coordinator &op = state.ops[o];
	if (!has_heard_witnesses(state, o, granted(op)))
		return emit(state, label);

	int newest = newest_reported(op);
	ReplicaSet holders = strong_holders(op, newest);
	if (is_older_than_target(state, o, newest))
		return start_ballot(state, o, label);
	if (task_may_end(state, o, holders))
		return end_task(state, o, newest, label);
	write_back(state, o, newest, holders, label);
}

/* Strong get: answer the newest version once a quorum holds it strongly. */
static void after_read(const State &state, int o, const Label &label)
{
	const Coordinator &op = state.ops[o];
	if (!is_quorum(op.epoch, granted(op)))
		return emit(state, label);
	if (scenario.reads_wait && !all_replied(op))
		emit(state, label);
	if (is_blind_write(o))
		return write_above_read(state, o, label);
	if (is_task(o))
		return after_task_read(state, o, label);
	int newest = newest_reported(op), value = state.versions[newest].value;
	/* An absent replica stands for an effective tombstone at its drop floor. */
	auto dropped = [&](const Answer &answer) { return answer.drop_floor >= newest; };
	if (newest && !mutant(Mutant::GCNOVIRT) && granted_where(op, dropped))
		return respond(state, o, ABSENT, label + text("; absent at or above its version"));
	ReplicaSet holders = strong_holders(op, newest);
	if (mutant(Mutant::GCABSENT) && newest && value == ABSENT)
		holders |= granted_where(op, [](const Answer &answer) { return !answer.stored; });
	if (is_quorum(op.epoch, holders) || mutant(Mutant::NOWB))
		return respond(state, o, value, label);
	write_back(state, o, newest, holders, label);
}

static void after_write_back(const State &state, int o, const Label &label)
{
	const Coordinator &op = state.ops[o];
	if (is_task(o) && task_may_end(state, o, granted(op)))
		return end_task(state, o, op.base, label);
	if (!is_task(o) && is_quorum(op.epoch, granted(op)))
		return respond(state, o, state.versions[op.base].value, label);
	if (!blocks_quorum(op.epoch, rejected(op)))
		emit(state, label);
	if (rejected(op))
		start_ballot(state, o, label);
}

/* The record that a ballot builds on. */
struct Base {
	int version;
	bool stable; /* a quorum holds it strongly */
};

static Base choose_base(const State &state, const Coordinator &op)
{
	int newest = newest_reported(op);
	auto dropped = [](const Answer &answer) { return answer.flags & DROPPED; };
	if (newest && newest <= state.gc_floor && !mutant(Mutant::GCNOVIRT) && granted_where(op, dropped))
		return {0, true};
	return {newest, is_quorum(op.epoch, strong_holders(op, newest))};
}

/* Identity round: the value of BASE is accepted again under the ballot, which makes it stable. */
static void identity_round(State state, int o, int base, Purpose purpose, int result, const Label &label)
{
	if (purpose != Purpose::STABILIZE_READ)
		state.ops[o].result = result;
	send_accept(state, o, base, purpose, state.versions[base].value, 0);
	emit(state, label + text("; op%d identity accept of rank %d", o, base));
}

static bool carries(const State &state, int version, int attempt)
{
	return version == attempt || has(state.versions[version].lineage, attempt);
}

enum class Fate { EFFECTIVE, DEAD, OPEN };

/* EFFECTIVE: one carrier was a strong copy at a quorum. DEAD: no carrier can ever be. */
static Fate fate_of(const State &state, const Coordinator &op, int attempt)
{
	ReplicaSet remembering =
		granted_where(op, [&](const Answer &answer) { return !has(answer.unknown, attempt); });
	auto rules_out = [&](ReplicaSet set) {
		return blocks_quorum(op.epoch, set) || (mutant(Mutant::TWOOUT) && set);
	};
	bool dead = rules_out(remembering);
	ReplicaSet any_carrier = 0;
	for (int v = 1; v < state.version_count; v++) {
		if (!carries(state, v, attempt))
			continue;
		ReplicaSet holders =
			granted_where(op, [&](const Answer &answer) { return has(answer.carriers, v); });
		any_carrier |= holders;
		if (is_quorum(op.epoch, mutant(Mutant::LINCOUNT) ? any_carrier : holders) ||
		    (mutant(Mutant::NOCOUNT) && holders))
			return Fate::EFFECTIVE;
		dead = dead && rules_out(remembering & ~holders);
	}
	return dead ? Fate::DEAD : Fate::OPEN;
}

static void respond_found(State state, int o, int attempt, const Label &label)
{
	Label others = combine_found(state, attempt);
	respond(state, o, state.versions[attempt].result, label + others);
}

static void adopt(State state, int o, int base, int attempt, const Label &label)
{
	Label others = mutant(Mutant::COMBINEFOUND) ? combine_found(state, attempt) : Label();
	identity_round(state, o, base, Purpose::FINISH_ATTEMPT, state.versions[attempt].result, label + others);
}

/* At most once: a write runs again only if all its earlier attempts are dead. Returns false in that case. */
static bool settle_attempts(const State &state, int o, Base base, const Label &label)
{
	const Coordinator &op = state.ops[o];
	int effective = 0, ancestor = 0;
	bool open = false;
	for (int attempt = 1; attempt < state.version_count; attempt++) {
		if (!has(op.attempts, attempt))
			continue;
		Fate fate = fate_of(state, op, attempt);
		open |= fate == Fate::OPEN;
		if (fate == Fate::EFFECTIVE)
			effective = attempt;
		if (carries(state, base.version, attempt))
			ancestor = attempt;
	}
	if (effective)
		respond_found(state, o, effective, label + text("; attempt at rank %d is effective", effective));
	else if (ancestor && base.stable)
		respond_found(state, o, ancestor, label);
	else if (ancestor)
		adopt(state, o, base.version, ancestor, label);
	else if (open && all_replied(op))
		give_up(state, o, label);
	else if (open)
		emit(state, label);
	return effective || ancestor || open;
}

static void propose(State state, int o, int base, int value, int result, const Label &label)
{
	send_accept(state, o, base, Purpose::ATTEMPT, value, result);
	Label proposed = label + text("; op%d proposes value %d on rank %d", o, value, base);
	emit(state, proposed);
	if (scenario.combines && (kind_of(o) != Kind::CAS || result == CAS_SUCCEEDED))
		combine_waiting(state, o, base, proposed);
}

/* A condition fails at once only on a stable record and with no attempt sent. A retry records its failure. */
static void fail_condition(const State &state, int o, Base base, const Label &label)
{
	int value = state.versions[base.version].value;
	if (path_of(o) == Path::RETRY && !mutant(Mutant::YFAIL))
		return propose(state, o, base.version, value, value, label);
	bool nothing_sent = !state.ops[o].attempts || mutant(Mutant::FAILSHORT);
	if ((base.stable && nothing_sent) || mutant(Mutant::CASFAIL))
		return respond(state, o, value, label);
	identity_round(state, o, base.version, Purpose::STABILIZE_FAILURE, value, label);
}

/* acks=majority: one version that is not older is a strong copy at a quorum. Otherwise a ballot finishes the write. */
static void after_push(const State &state, int o, const Label &label)
{
	const Coordinator &op = state.ops[o];
	if (!is_quorum(op.epoch, granted(op)))
		return emit(state, label);
	for (int v = 1; v < state.version_count; v++)
		if ((is_quorum(op.epoch, strong_holders(op, v)) && !is_older_than_target(state, o, v)) ||
		    mutant(Mutant::ANYACK))
			return respond(state, o, 0, label);
	if (!all_replied(op))
		emit(state, label);
	start_ballot(state, o, label);
}

/* The write keeps its origin, and origins only rise, so it takes effect at most once however many finish it. */
static void finish_eventual(State state, int o, Base base, const Label &label)
{
	const Coordinator &op = state.ops[o];
	if (!is_older_than_target(state, o, base.version) && !mutant(Mutant::REFINISH))
		return base.stable ? respond(state, o, 0, label)
				   : identity_round(state, o, base.version, Purpose::STABILIZE_READ, 0, label);
	send_accept(state, o, base.version, Purpose::STABILIZE_READ, state.versions[op.target].value, 0);
	state.versions[op.ballot].origin = op.target;
	emit(state, label + text("; op%d writes rank %d again", o, op.target));
}

static void stabilize_for_task(const State &state, int o, int base, const Label &label)
{
	if (task_may_end(state, o, strong_holders(state.ops[o], base)))
		return end_task(state, o, base, label);
	identity_round(state, o, base, Purpose::STABILIZE_READ, 0, label);
}

static void after_prepare(const State &state, int o, const Label &label)
{
	const Coordinator &op = state.ops[o];
	if (!is_quorum(op.epoch, granted(op)))
		return blocks_quorum(op.epoch, rejected(op)) ? start_ballot(state, o, label) : emit(state, label);
	Base base = choose_base(state, op);
	int value = state.versions[base.version].value;
	if (base.stable && scenario.combines)
		combine_settle_retry(state, base.version, label);
	if (is_task(o) && !is_older_than_target(state, o, base.version))
		return stabilize_for_task(state, o, base.version, label);
	if (kind_of(o) == Kind::RENEW)
		return identity_round(state, o, base.version, Purpose::STABILIZE_READ, value, label);
	if (op.target)
		return finish_eventual(state, o, base, label);
	if (is_read(o) && base.stable)
		return respond(state, o, value, label);
	if (is_read(o))
		return identity_round(state, o, base.version, Purpose::STABILIZE_READ, value, label);
	if (!mutant(is_conditional(o) ? Mutant::NAIVECAS : Mutant::NAIVE) && settle_attempts(state, o, base, label))
		return;
	if (kind_of(o) == Kind::CAS && value != scenario.ops[o].expected)
		return fail_condition(state, o, base, label);
	int result = kind_of(o) == Kind::SWAP ? value : kind_of(o) == Kind::CAS ? CAS_SUCCEEDED : 0;
	propose(state, o, base.version, value_written_by(o), result, label);
}

static int accepted_result(const State &state, const Coordinator &op)
{
	if (op.purpose == Purpose::ATTEMPT || op.purpose == Purpose::DIRECT)
		return state.versions[op.ballot].result;
	return op.purpose == Purpose::STABILIZE_READ ? state.versions[op.ballot].value : op.result;
}

/* A direct attempt may be forgotten if it is nowhere, or if newer records keep it from every quorum. */
static bool direct_attempt_is_dead(const Coordinator &op)
{
	int proof = OUT | ABOVE | (mutant(Mutant::DEADPROM) ? 0 : NO_PROMISE);
	return rejected(op, OUT) == members(op.epoch) || blocks_quorum(op.epoch, rejected(op, proof));
}

static void accepted(State state, int o, const Label &label)
{
	const Coordinator &op = state.ops[o];
	if (is_task(o))
		return task_may_end(state, o, granted(op)) ? end_task(state, o, op.ballot, label)
							   : emit(state, label);

	Label others = op.purpose == Purpose::COMBINED ? combine_accepted(state, o) : Label();
	for (int attempt = 1; op.purpose == Purpose::FINISH_ATTEMPT && attempt < state.version_count; attempt++)
		if (has(op.attempts, attempt) && carries(state, op.ballot, attempt))
			others += combine_found(state, attempt);
	respond(state, o, accepted_result(state, op), label + others);
}

static void after_accept(const State &state, int o, const Label &label)
{
	const Coordinator &op = state.ops[o];
	bool direct = op.purpose == Purpose::DIRECT;
	if (direct && op.needs_all ? granted(op) == members(op.epoch) : is_quorum(op.epoch, granted(op)))
		return accepted(state, o, label);
	if (!blocks_quorum(op.epoch, rejected(op)) && !(op.needs_all && rejected(op)))
		return emit(state, label);
	if (direct && is_blind_write(o) && (mutant(Mutant::NAIVE) || direct_attempt_is_dead(op)))
		return retry_direct(state, o, label);
	if (direct && scenario.combines)
		wait_for_turn(state, o, label);
	if (!all_replied(op))
		emit(state, label);
	start_ballot(state, o, label);
}

void decide(State state, int o, const Label &label)
{
	learn_shared_attempts(state, o);
	switch (state.ops[o].phase) {
	case Phase::READ:
		return after_read(state, o, label);
	case Phase::WRITE_BACK:
		return after_write_back(state, o, label);
	case Phase::PUSH:
		return is_regional_write(o) ? after_regional_push(state, o, label) : after_push(state, o, label);
	case Phase::PREPARE:
		return after_prepare(state, o, label);
	default:
		return after_accept(state, o, label);
	}
}
