/* SPDX-License-Identifier: Apache-2.0 */
/* Late requests, restarts and lost memory. Lost replies and time-outs are in coordinator.cc. */
#include <algorithm>

#include "tests/model/replica.hh"
#include "tests/model/step.hh"

static void learn_epoch(Replica &replica, int epoch) { replica.epoch = std::max<int>(replica.epoch, epoch); }

static void late_accept(State state, int v, int r, int epoch)
{
	if (!mutant(Mutant::GCDUP))
		state.versions[v].late_accept[epoch] &= ~bit(r);
	learn_epoch(state.replicas[r], epoch);
	if (on_accept(state, r, v, Write::PLAIN))
		emit(state, text("late accept rank %d (value %d) at r%d", v, state.versions[v].value, r));
}

static void late_push(State state, int v, int r, int epoch)
{
	if (!mutant(Mutant::GCDUP))
		state.versions[v].late_push[epoch] &= ~bit(r);
	if (state.versions[v].strong)
		learn_epoch(state.replicas[r], epoch);
	on_push(state, r, v);
	emit(state, text("push rank %d (value %d) at r%d", v, state.versions[v].value, r));
}

static void late_prepare(State state, int v, int r)
{
	state.versions[v].late_prepare &= ~bit(r);
	const Replica &replica = state.replicas[r];
	if (v > replica.stored && (!scenario.membership || replica.epoch == OLD_EPOCH))
		on_prepare(state, r, v, 0);
	emit(state, text("late prepare rank %d at r%d", v, r));
}

void late_request_steps(const State &state)
{
	for (int v = 1; v < state.version_count; v++) {
		for (int r = 0; r < scenario.replicas; r++) {
			for (int epoch = 0; epoch < EPOCHS; epoch++) {
				if (has(state.versions[v].late_accept[epoch], r))
					late_accept(state, v, r, epoch);
				if (has(state.versions[v].late_push[epoch], r))
					late_push(state, v, r, epoch);
			}
			if (has(state.versions[v].late_prepare, r))
				late_prepare(state, v, r);
		}
	}
}

/* Mutants losedisk and losedisk2: the replica comes back empty under its old identity. */
static void lose_disk(State state, int r)
{
	Replica fresh = {};
	state.replicas[r] = fresh;
	if (!mutant(Mutant::LOSEDISK)) {
		for (const Replica &other : state.replicas) {
			fresh.stored = std::max(fresh.stored, other.stored);
			fresh.promise = std::max(fresh.promise, other.promise);
		}
		fresh.memory_floor = state.version_count - 1;
		fresh.weak = fresh.promise > fresh.stored;
		state.replicas[r] = fresh;
	}
	emit(state, text("r%d loses its disk and votes again", r));
}

/* Restart: promises are lost, and a floor anywhere above them takes their place. */
static void restart(State state, int r)
{
	state.restarts++;
	if (mutant(Mutant::CRASHPROM)) {
		if (!state.replicas[r].promise)
			return;
		state.replicas[r].promise = 0;
		return emit(state, text("r%d restarts, promise forgotten", r));
	}
	if (mutant(Mutant::LOSEDISK) || mutant(Mutant::LOSEDISK2))
		return lose_disk(state, r);
	for (int rank = state.replicas[r].promise + 1; rank <= state.version_count; rank++) {
		State next = state;
		insert_version(next, rank);
		next.replicas[r].promise = rank;
		emit(next, text("r%d restarts, promise floor rank %d", r, rank));
	}
}

/* Restart or eviction: the memory of attempts is lost, and its floor rises above them. */
static void lose_memory(State state, int r)
{
	state.memory_losses++;
	state.replicas[r].memory = 0;
	if (!mutant(Mutant::CRASHHIST)) {
		if (state.version_count == 1)
			return;
		state.replicas[r].memory_floor = state.version_count - 1;
	}
	emit(state, text("r%d forgets its attempt memory", r));
}

void fault_steps(const State &state)
{
	for (int r = 0; r < scenario.replicas && state.restarts < scenario.restarts; r++)
		restart(state, r);
	for (int r = 0; r < scenario.replicas && state.memory_losses < scenario.memory_losses; r++)
		lose_memory(state, r);
}
