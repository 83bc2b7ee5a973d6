/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/model/region.hh"

#include <algorithm>

#include "tests/model/coordinator.hh"
#include "tests/model/quorum.hh"
#include "tests/model/replica.hh"
#include "tests/model/rescue.hh"

static int origin_of_record(const State &state, int r) { return state.versions[state.replicas[r].stored].origin; }

/* ---- writes ---- */

void push_to_regions(State &state, int o)
{
	Coordinator &op = state.ops[o];
	broadcast(op, Phase::PUSH);
	if (kind_of(o) == Kind::EACH_PUT)
		return;

	state.versions[op.target].late_push[OLD_EPOCH] |= outside();
	for (int r = 0; r < scenario.replicas; r++)
		if (has(outside(), r))
			op.from[r].reply = Reply::NOT_ASKED;
}

void regional_write(const State &state, int o)
{
	for (int epoch = OLD_EPOCH; epoch <= state.epoch; epoch++) {
		if (kind_of(o) == Kind::LOCAL_PUT && !home_serves(epoch))
			continue;
		for (int rank = 1; rank <= state.version_count; rank++) {
			State next = state;
			insert_version(next, rank, false);
			next.versions[rank].value = value_written_by(o);
			next.ops[o].target = rank;
			next.ops[o].epoch = epoch;
			push_to_regions(next, o);
			deliver_first_request(next, o);
		}
	}
}

Answer keep_write(State &state, int o, int r)
{
	int write = state.ops[o].target;
	if (!mutant(Mutant::NOKEEP))
		become_keeper(state, r, write);

	/* acks=each does not count a replica that shows an older value. */
	bool counts = kind_of(o) == Kind::LOCAL_PUT || origin_of_record(state, r) >= write;
	Answer answer = {};
	answer.reply = counts ? Reply::GRANTED : Reply::REJECTED;
	return answer;
}

static bool has_enough_keepers(const State &state, int o)
{
	const Coordinator &op = state.ops[o];
	ReplicaSet keepers = replicas_where([&](int r) { return op.from[r].reply == Reply::GRANTED; });
	if (kind_of(o) == Kind::LOCAL_PUT)
		return mutant(Mutant::LOCALONE) ? keepers != 0 : is_local_quorum(op.epoch, keepers, home());

	if (!has(state.settled, op.target))
		return false;
	if (mutant(Mutant::EACHMAJORITY))
		return is_quorum(op.epoch, keepers);
	return is_local_quorum(op.epoch, keepers, home()) && is_local_quorum(op.epoch, keepers, outside());
}

void after_regional_push(const State &state, int o, const Label &label)
{
	if (!has_enough_keepers(state, o))
		return emit(state, label);

	/* Reads that began before this moment are explored where the acknowledgement comes later. */
	State next = state;
	int write = state.ops[o].target;
	next.acknowledged |= bit(write);
	if (write > state.must_show) {
		next.must_show = write;
		for (Replica &replica : next.replicas)
			replica.missed = 0;
	}
	respond(next, o, 0, label);
}

/* The replies to its pushes may show that, or those to any ballot, so the model looks at the replicas themselves. */
void settling_steps(const State &state, int o)
{
	const Coordinator &op = state.ops[o];
	for (int v = 1; v < state.version_count && !has(state.settled, op.target); v++) {
		ReplicaSet holders = replicas_where([&](int r) {
			const Replica &replica = state.replicas[r];
			return replica.stored == v && !replica.weak && replica.epoch <= op.epoch;
		});
		if (state.versions[v].origin < op.target || !is_quorum(op.epoch, holders))
			continue;
		State next = state;
		next.settled |= bit(op.target);
		after_regional_push(next, o, text("op%d finds rank %d stable", o, v));
	}
}

/* ---- finishing and checking ---- */

static void begin_task(State state, int o, int owner, int epoch)
{
	state.replicas[owner].runs |= bit(o);
	state.ops[o].epoch = epoch;
	broadcast(state.ops[o], Phase::READ);
	deliver_first_request(state, o);
}

void begin_finish(const State &state, int o)
{
	for (int r = 0; r < scenario.replicas; r++) {
		State next = state;
		next.ops[o].target = next.ops[o].seen = state.replicas[r].rescued;
		if (state.replicas[r].rescued)
			begin_task(next, o, r, state.replicas[r].epoch);
	}
}

/* The members that are new in the region, or all of them if it shrinks. */
static ReplicaSet awaited_members()
{
	ReplicaSet before = home() & old_members(), after = home() & new_members();
	return __builtin_popcount(after) < __builtin_popcount(before) ? after : after & ~before;
}

/* True if MEMBER may compare its copy with PEERS. One that stays is among its own peers. */
static bool may_compare(int member, ReplicaSet peers)
{
	if (has(old_members(), member) && !has(peers, member))
		return false;
	if (!is_majority(peers, old_members()))
		return false;
	return mutant(Mutant::REGIONBLIND) || is_local_quorum(OLD_EPOCH, peers, home());
}

/* The move waits until the witness has finished what it has rescued so far. */
static void ask_for_confirmation(State &state, int r)
{
	Replica &witness = state.replicas[r];
	if (!witness.rescued || mutant(Mutant::NOCONFIRM))
		return;

	int writer = state.versions[witness.rescued].value - 1;
	if (mutant(Mutant::CONFIRMOLD) && kind_of(writer) != Kind::LOCAL_PUT)
		return;
	witness.owed = witness.rescued;
}

/* MEMBER has copied a record, and the trees show that all PEERS hold it strongly: there is nothing to read. */
static void find_equal(State state, int o, int member, ReplicaSet peers)
{
	int version = state.replicas[__builtin_ctz(peers)].stored;
	on_push(state, member, version);
	ReplicaSet compared = peers | bit(member);
	for (int r = 0; r < scenario.replicas; r++) {
		if (!has(compared, r))
			continue;
		if (state.replicas[r].stored != version || state.replicas[r].weak)
			return;
		state.replicas[r].epoch = JOINT_EPOCH;
		if (has(peers & home(), r))
			ask_for_confirmation(state, r);
	}

	state.replicas[member].checked = state.transferred = true;
	state.ops[o].phase = Phase::DONE;
	emit(state, text("op%d: r%d finds its peers equal at rank %d", o, member, version));
}

static void read_difference(State state, int o, int member, ReplicaSet witnesses)
{
	for (int r = 0; r < scenario.replicas; r++)
		if (has(witnesses, r))
			state.replicas[r].witnesses |= bit(o);
	begin_task(state, o, member, JOINT_EPOCH);
}

void begin_check(const State &state, int o)
{
	for (int member = 0; member < scenario.replicas && state.epoch == JOINT_EPOCH; member++) {
		if (!has(awaited_members(), member) || state.replicas[member].checked)
			continue;
		std::bitset<bit(MAX_REPLICAS)> tried;
		for (ReplicaSet peers = 1; peers <= old_members(); peers++) {
			if (!may_compare(member, peers))
				continue;
			find_equal(state, o, member, peers);
			if (!tried[peers & home()])
				read_difference(state, o, member, peers & home());
			tried.set(peers & home());
		}
	}
}

static ReplicaSet owner_of(const State &state, int o)
{
	return replicas_where([&](int r) { return has(state.replicas[r].runs, o); });
}

void share_epoch_with_owner(State &state, int o)
{
	for (Replica &replica : state.replicas)
		if (has(replica.runs, o))
			replica.epoch = std::max<int>(replica.epoch, state.ops[o].epoch);
}

void note_witness(State &state, int o, int r)
{
	if (!has(state.replicas[r].witnesses, o))
		return;
	state.replicas[r].witnesses &= ~bit(o);
	state.ops[o].witnessed = std::max<int>(state.ops[o].witnessed, origin_of_record(state, r));
	ask_for_confirmation(state, r);
}

bool has_heard_witnesses(const State &state, int o, ReplicaSet replied)
{
	ReplicaSet unheard = replicas_where([&](int r) { return has(state.replicas[r].witnesses, o); });
	return kind_of(o) != Kind::TRANSFER || !(unheard | (owner_of(state, o) & ~replied));
}

bool holders_suffice(const State &state, int o, ReplicaSet holders)
{
	int epoch = state.ops[o].epoch;
	ReplicaSet owner = owner_of(state, o) & members(epoch);
	if (!owner)
		return true;

	if (kind_of(o) == Kind::TRANSFER)
		return (holders & owner) || mutant(Mutant::CHECKOWN);

	if (!(holders & owner) && !mutant(Mutant::DROPEARLY))
		return false;
	if (epoch != JOINT_EPOCH || mutant(Mutant::DROPJOINT))
		return true;
	return is_local_quorum(NEW_EPOCH, holders, owner & home() ? home() : outside());
}

void note_task_done(State &state, int o, int version)
{
	const Coordinator &op = state.ops[o];
	Replica &owner = state.replicas[__builtin_ctz(owner_of(state, o))];
	if (kind_of(o) == Kind::FINISH) {
		if (owner.rescued == op.target)
			owner.rescued = 0;
		if (owner.owed <= op.target)
			owner.owed = 0;
		return;
	}

	/* A witness has a later write, which it has yet to rescue. The next check waits for that. */
	bool is_exempt = mutant(Mutant::CHECKHIDDEN) || (mutant(Mutant::CHECKBALLOT) && op.rounds > 0);
	if (state.versions[version].origin >= op.witnessed || is_exempt)
		owner.checked = state.transferred = true;
}

bool region_is_ready(const State &state)
{
	ReplicaSet checked = replicas_where([&](int r) { return state.replicas[r].checked; });
	ReplicaSet owing = replicas_where([&](int r) { return state.replicas[r].owed; });
	return checked == awaited_members() && !owing;
}

/* ---- reads ---- */

static int shown_by(const State &state, int r)
{
	const Replica &replica = state.replicas[r];
	bool shows_rescued = replica.rescued > origin_of_record(state, r) && !mutant(Mutant::LOCALUNSAVED);
	return shows_rescued ? replica.rescued : replica.stored;
}

/* Mutant localversion: the highest version that a local quorum among ASKED shows has an older origin. */
static bool highest_version_is_old(const State &state, int epoch, ReplicaSet asked)
{
	for (int r = 0; r < scenario.replicas; r++) {
		int version = shown_by(state, r);
		ReplicaSet lower = replicas_where([&](int other) { return shown_by(state, other) <= version; });
		if (has(asked, r) && state.versions[version].origin < state.must_show &&
		    is_local_quorum(epoch, asked & lower, home()))
			return true;
	}
	return false;
}

bool local_reads_see_writes(State &state)
{
	for (int epoch = OLD_EPOCH; epoch <= state.epoch && state.must_show; epoch++) {
		if (!home_serves(epoch))
			continue;

		/* A replica refuses reads of an epoch that it has left. */
		ReplicaSet asked = replicas_where([&](int r) { return state.replicas[r].epoch <= epoch; });
		asked &= home() & members(epoch);
		for (int r = 0; r < scenario.replicas; r++)
			if (has(asked, r) && state.versions[shown_by(state, r)].origin < state.must_show)
				state.replicas[r].missed |= bit(epoch);

		ReplicaSet missed = replicas_where([&](int r) { return has(state.replicas[r].missed, epoch); });
		if (is_local_quorum(epoch, missed, home()))
			return false;
		if (mutant(Mutant::LOCALVERSION) && highest_version_is_old(state, epoch, asked))
			return false;
	}
	return true;
}
