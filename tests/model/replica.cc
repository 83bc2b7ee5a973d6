/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/model/replica.hh"

#include "tests/model/rescue.hh"

/* SEAL: versions up to the floor of a tombstone collection are refused. */
static bool is_sealed(const State &state, int r, int version)
{
	return scenario.gc && state.replicas[r].epoch == SEALED && version <= state.gc_floor &&
	       !mutant(Mutant::GCNOSEAL);
}

/* The strong copies at R, present or overwritten, that are one of ATTEMPTS or descend from one. */
static RankSet carriers(const State &state, int r, RankSet attempts)
{
	const Replica &replica = state.replicas[r];
	RankSet copies = mutant(Mutant::NOHIST) ? 0 : replica.memory, found = 0;
	if (!replica.weak)
		copies |= bit(replica.stored);
	if (shrinks())
		copies &= ~(bit(replica.memory_floor + 1) - 1);
	for (int v = 1; v < state.version_count; v++)
		if (has(copies, v) && ((bit(v) | state.versions[v].lineage) & attempts))
			found |= bit(v);
	return found;
}

void store(Replica &replica, int version, bool weak)
{
	replica.stored = version;
	replica.weak = weak;
	if (!weak)
		replica.memory |= bit(version);
}

static Answer show_record(const Replica &replica)
{
	Answer answer = {};
	answer.reply = Reply::GRANTED;
	answer.stored = replica.stored;
	answer.flags = replica.weak ? WEAK : 0;
	return answer;
}

/* READ: the record, or the drop floor if there is none. */
Answer on_read(const State &state, int r)
{
	const Replica &replica = state.replicas[r];
	Answer answer = show_record(replica);
	if (!replica.stored)
		answer.drop_floor = replica.drop_floor;
	if (mutant(Mutant::SKETCHFAST) && replica.promise > replica.stored)
		answer.flags |= PROMISED_ABOVE;
	return answer;
}

/* PREPARE: promise a ballot above the promise and the record, and tell what became of ATTEMPTS here. */
Answer on_prepare(State &state, int r, int ballot, RankSet attempts)
{
	Replica &replica = state.replicas[r];
	if (ballot <= replica.promise || (ballot <= replica.stored && !mutant(Mutant::PREPVER)) ||
	    is_sealed(state, r, ballot)) {
		Answer rejection = {};
		rejection.reply = Reply::REJECTED;
		return rejection;
	}
	replica.promise = ballot;
	Answer answer = show_record(replica);
	if (!replica.stored && replica.drop_floor)
		answer.flags |= DROPPED;
	answer.carriers = carriers(state, r, attempts);
	answer.unknown = attempts & (bit(replica.memory_floor + 1) - 1);
	return answer;
}

/* ACCEPT and COPY: acknowledge what is or was a strong copy here; store what is above the record and not below the promise. */
bool on_accept(State &state, int r, int version, Write write)
{
	Replica &replica = state.replicas[r];
	bool own = write == Write::OWN_ATTEMPT, write_back = write == Write::WRITE_BACK;
	if (version && version == replica.stored && !replica.weak)
		return true;
	if (own && has(replica.memory, version) && !mutant(Mutant::NOHIST))
		return true;
	if (own && mutant(Mutant::LINACK) && carriers(state, r, bit(version)))
		return true;
	bool ignores_promise = mutant(Mutant::NOPROM) || (write_back && mutant(Mutant::WBPROM));
	if (is_sealed(state, r, version) || (version < replica.promise && !ignores_promise))
		return false;
	if (version < replica.stored && mutant(write_back ? Mutant::WBSUPER : Mutant::SUPER))
		return true;
	bool ignores_record = mutant(Mutant::NOVER) && !write_back;
	if (version == replica.stored || (version < replica.stored && !ignores_record))
		return false;
	rescue_overwritten(state, replica, version, false);
	store(replica, version, false);
	return true;
}

uint8_t rejection_flags(const State &state, int r, int version)
{
	const Replica &replica = state.replicas[r];
	bool out = version > replica.memory_floor && !carriers(state, r, bit(version));
	bool no_promise = replica.promise < version || replica.promise <= replica.stored;
	return (out ? OUT : 0) | (replica.stored > version ? ABOVE : 0) | (no_promise ? NO_PROMISE : 0);
}

/* The unsafe one-round CAS: store if the key was never written. */
bool on_one_round_cas(State &state, int r, int version)
{
	Replica &replica = state.replicas[r];
	if (!replica.stored && replica.promise < version)
		store(replica, version, false);
	return replica.stored == version;
}

/* PUSH: the newer version wins whatever was promised, but below a promise the copy is weak. */
void on_push(State &state, int r, int version)
{
	Replica &replica = state.replicas[r];
	if (version <= replica.stored || is_sealed(state, r, version))
		return;
	bool weak = version < replica.promise && !mutant(Mutant::PUSHSTRONG);
	rescue_overwritten(state, replica, version, weak);
	store(replica, version, weak);
}
