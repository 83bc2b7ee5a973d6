/* SPDX-License-Identifier: Apache-2.0 */
/* Ranks and the canonical form of a state. */
#include "tests/model/state.hh"

#include <algorithm>
#include <cstring>
#include <numeric>
#include <stdexcept>

#include "tests/model/quorum.hh"
#include "tests/model/spec.hh"

constexpr Rank DEAD = 0xff;
using RankMap = std::array<Rank, MAX_VERSIONS>;

static void renumber(State &state, const RankMap &to, int new_count)
{
	auto map_set = [&](RankSet &set) {
		RankSet mapped = 0;
		for (int v = 0; set >> v; v++)
			if (has(set, v) && to[v] != DEAD)
				mapped |= bit(to[v]);
		set = mapped;
	};
	Version versions[MAX_VERSIONS] = {};
	for (int v = 0; v < state.version_count; v++) {
		if (to[v] == DEAD)
			continue;
		versions[to[v]] = state.versions[v];
		map_set(versions[to[v]].lineage);
		versions[to[v]].origin = to[state.versions[v].origin];
		versions[to[v]].root = to[state.versions[v].root];
	}
	std::memcpy(state.versions, versions, sizeof versions);
	for (Replica &replica : state.replicas) {
		for (Rank *rank : {&replica.stored, &replica.promise, &replica.memory_floor, &replica.drop_floor,
				   &replica.rescued, &replica.owed})
			*rank = to[*rank];
		map_set(replica.memory);
	}
	for (Coordinator &op : state.ops) {
		if (!op.active())
			continue;
		for (Rank *rank : {&op.ballot, &op.base, &op.seen, &op.target, &op.witnessed})
			*rank = to[*rank];
		map_set(op.attempts);
		for (Answer &answer : op.from) {
			answer.stored = to[answer.stored];
			answer.drop_floor = to[answer.drop_floor];
			map_set(answer.carriers);
			map_set(answer.unknown);
		}
	}
	state.gc_floor = to[state.gc_floor];
	state.must_show = to[state.must_show];
	map_set(state.shared_attempts);
	map_set(state.acknowledged);
	map_set(state.settled);
	state.version_count = new_count;
}

void insert_version(State &state, int rank, bool strong)
{
	if (state.version_count == MAX_VERSIONS)
		throw std::runtime_error("too many versions are alive at once: use fewer operations or rounds");
	RankMap to = {};
	for (int v = 0; v < state.version_count; v++)
		to[v] = v >= rank ? v + 1 : v;
	renumber(state, to, state.version_count + 1);
	state.versions[rank].strong = strong;
	state.versions[rank].origin = scenario.acknowledges ? rank : 0;
	state.versions[rank].root = scenario.combines ? rank : 0;
}

/* The attempts that some coordinator may still ask about. */
static RankSet open_attempts(const State &state)
{
	RankSet attempts = state.shared_attempts;
	for (const Coordinator &op : state.ops)
		if (op.active())
			attempts |= op.attempts;
	return attempts;
}

static void forget_finished_operations(State &state)
{
	if (scenario.retry_op >= 0) {
		bool both_done =
			state.ops[0].phase == Phase::DONE && state.ops[scenario.retry_op].phase == Phase::DONE;
		if (both_done || state.first_try_answered)
			state.shared_attempts = 0;
	}
	for (int o = 0; o < scenario.op_count; o++) {
		Coordinator &op = state.ops[o];
		Phase phase = op.phase;
		if (!op.active())
			op = {};
		for (int r = 0; phase == Phase::DONE && r < scenario.replicas; r++) {
			state.replicas[r].runs &= ~bit(o);
			state.replicas[r].witnesses &= ~bit(o);
		}
		op.phase = phase;
		if (op.rounds >= round_limit(o))
			op.seen = 0;
	}
}

static void forget_closed_attempts(State &state)
{
	RankSet open = open_attempts(state), carriers = 0;
	for (int v = 0; v < state.version_count; v++) {
		Version &version = state.versions[v];
		version.lineage &= open;
		if (!has(open, v))
			version.result = 0;
		if (v && (has(open, v) || version.lineage))
			carriers |= bit(v);
	}
	for (Replica &replica : state.replicas) {
		if (replica.promise <= replica.stored)
			replica.promise = 0;
		if (!replica.stored)
			replica.weak = false;
		replica.memory &= carriers;
	}
}

/* Drops the late requests of version V that replica R will refuse whenever they arrive. */
static void drop_futile_requests(State &state, int v, int r)
{
	Version &version = state.versions[v];
	const Replica &replica = state.replicas[r];
	bool sealed =
		scenario.gc && state.gc_stage != GcStage::IDLE && replica.epoch == SEALED && v <= state.gc_floor;
	bool refused = sealed || v <= replica.stored;
	if (refused || v <= replica.promise)
		version.late_prepare &= ~bit(r);
	for (int epoch = 0; epoch < EPOCHS; epoch++) {
		bool old = scenario.membership && epoch < replica.epoch && !mutant(Mutant::NOEPOCH);
		if (refused || old || v < replica.promise)
			version.late_accept[epoch] &= ~bit(r);
		if (refused || (old && version.strong && !mutant(Mutant::PUSHEPOCH)))
			version.late_push[epoch] &= ~bit(r);
	}
}

static bool has_late_write(const Version &version)
{
	ReplicaSet targets = 0;
	for (int epoch = 0; epoch < EPOCHS; epoch++)
		targets |= version.late_accept[epoch] | version.late_push[epoch];
	return targets;
}

/* The versions whose value may still be read. The others are only positions in the order. */
static RankSet valued_ranks(const State &state)
{
	RankSet ranks = state.shared_attempts;
	for (int r = 0; r < scenario.replicas; r++)
		ranks |= bit(state.replicas[r].stored) | state.replicas[r].memory | bit(state.replicas[r].rescued);
	for (int v = 0; v < state.version_count; v++)
		if (has_late_write(state.versions[v]))
			ranks |= bit(v);
	for (const Coordinator &op : state.ops) {
		if (!op.active())
			continue;
		ranks |= bit(op.ballot) | bit(op.base) | bit(op.target) | op.attempts;
		for (const Answer &answer : op.from)
			ranks |= bit(answer.stored);
	}
	return ranks;
}

/* The versions that anything refers to. Lineages hold only open attempts, which are among the valued. */
static RankSet used_ranks(const State &state, RankSet valued)
{
	RankSet ranks = valued | bit(0) | bit(state.gc_floor) | state.acknowledged | state.settled;
	for (const Replica &replica : state.replicas)
		ranks |= bit(replica.promise) | bit(replica.drop_floor) | bit(replica.memory_floor) |
			 bit(replica.owed);
	for (int v = 0; v < state.version_count; v++) {
		if (state.versions[v].late_prepare)
			ranks |= bit(v);
		if (has(valued, v))
			ranks |= bit(state.versions[v].origin) | bit(state.versions[v].root);
	}
	for (const Coordinator &op : state.ops) {
		if (!op.active())
			continue;
		ranks |= bit(op.seen) | bit(op.witnessed);
		for (const Answer &answer : op.from)
			ranks |= answer.carriers | answer.unknown | bit(answer.drop_floor);
	}
	return ranks;
}

static void drop_dead_versions(State &state)
{
	RankSet valued = valued_ranks(state), used = used_ranks(state, valued);
	RankMap to = {};
	int count = 0;
	for (int v = 0; v < state.version_count; v++) {
		Version &version = state.versions[v];
		if (!has(valued, v))
			version.value = version.result = version.lineage = version.origin = version.root = 0;
		if (!has(valued, v) || !(scenario.membership || scenario.acknowledges))
			version.strong = false;
		to[v] = has(used, v) ? count++ : DEAD;
	}
	if (count != state.version_count)
		renumber(state, to, count);
}

/* Only replicas of one class may change places: leaving, staying, joining, and those outside the region. */
static int symmetry_class(int r)
{
	if (has(outside(), r))
		return 1;
	if (scenario.membership && !has(new_members(), r))
		return 0;
	return scenario.membership && !has(old_members(), r) ? 3 : 2;
}

static int late_requests_to(const Version &version, int r)
{
	int kinds = has(version.late_prepare, r);
	for (int epoch = 0; epoch < EPOCHS; epoch++)
		kinds |= has(version.late_accept[epoch], r) << (1 + epoch) | has(version.late_push[epoch], r)
										     << (1 + EPOCHS + epoch);
	return kinds;
}

static bool sorts_before(const State &state, int a, int b)
{
	int order = symmetry_class(a) - symmetry_class(b);
	if (!order)
		order = std::memcmp(&state.replicas[a], &state.replicas[b], sizeof(Replica));
	for (int o = 0; !order && o < scenario.op_count; o++)
		order = std::memcmp(&state.ops[o].from[a], &state.ops[o].from[b], sizeof(Answer));
	for (int v = 0; !order && v < state.version_count; v++)
		order = late_requests_to(state.versions[v], a) - late_requests_to(state.versions[v], b);
	return order ? order < 0 : a < b;
}

static void permute_replicas(State &state, const Permutation &former)
{
	const State before = state;
	for (int r = 0; r < scenario.replicas; r++) {
		state.replicas[r] = before.replicas[former[r]];
		for (int o = 0; o < scenario.op_count; o++)
			state.ops[o].from[r] = before.ops[o].from[former[r]];
	}
	auto permute = [&](ReplicaSet &set) {
		if (set)
			set = replicas_where([&](int r) { return has(set, former[r]); });
	};
	for (int v = 0; v < state.version_count; v++) {
		permute(state.versions[v].late_prepare);
		for (int epoch = 0; epoch < EPOCHS; epoch++) {
			permute(state.versions[v].late_accept[epoch]);
			permute(state.versions[v].late_push[epoch]);
		}
	}
}

Permutation canonicalize(State &state)
{
	forget_finished_operations(state);
	forget_closed_attempts(state);
	/* Without the seal, a request that is refused now may be stored once the tombstone is gone. */
	if (!(scenario.gc && (mutant(Mutant::GCNOSEAL) || mutant(Mutant::GCDUP))))
		for (int v = 0; v < state.version_count; v++)
			for (int r = 0; r < scenario.replicas; r++)
				drop_futile_requests(state, v, r);
	drop_dead_versions(state);

	Permutation former;
	std::iota(former.begin(), former.end(), 0);
	for (int r = 1; r < scenario.replicas; r++)
		for (int i = r; i > 0 && sorts_before(state, former[i], former[i - 1]); i--)
			std::swap(former[i], former[i - 1]);
	if (!std::is_sorted(former.begin(), former.end()))
		permute_replicas(state, former);
	return former;
}

State initial_state()
{
	State state = {};
	state.version_count = 1;
	state.history = spec::start();
	return state;
}
