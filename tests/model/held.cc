/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An exhaustive model of a held write (replication/held/held.h). The key is an atomic register under ballots, which kvmodel checks.
 *
 * A client puts with acks=any. Its first try and the landings may arrive at any time, and repeatedly. Afterwards the client writes
 * strongly, through the holder or through another node. Meanwhile others run a transaction, delete the key and flush its first value.
 * -purge adds the purge and a move that takes the holder out of the replica set. -session adds a session and a replica that lags.
 *
 * The specification is last-write-wins by the time at which each write was made.
 *
 * usage: kvmodel_held [-max STATES] [-purge] [-session] [-mut NAME]
 * Exit status: 0 no violation, 1 violation, 2 usage, 4 undecided.
 */
#include <algorithm>

#include "tests/model/explore.hh"

namespace
{

constexpr uint8_t TICK = 4, FLUSH_STEP = 2; /* origins just above a write lie below the next tick */

enum Phase : uint8_t { IDLE, RUNNING, DONE };
enum Kind : uint8_t { VALUE, TOMBSTONE, PURGED };

struct Record {
	Kind kind;
	uint8_t origin;
	uint8_t made; /* the specification: when its write was made */
};

struct State {
	Record key, lagging;
	uint8_t clock;
	uint8_t lock;  /* its ballot; 0: none */
	uint8_t ahead; /* a ballot that is promised ahead; 0: none */
	uint8_t seal, drop_floor;
	uint8_t origin; /* of the write with acks=any; 0: not made yet */
	Phase held, txn;
	bool reported, followed, promised, deleted, flushed, moved;
	uint8_t token, seen; /* of the session; `seen` is a Record.made */
};

class Model : public Explorer<State>
{
	void check(const State &s) override
	{
		require(s.held != DONE || s.key.made >= s.origin || s.reported, "a held write is lost in silence");
		require(!s.reported || s.moved, "a replica's held write is dropped");
		require((s.txn == RUNNING) == (s.lock != 0), "a lock is replaced");
	}

	static uint8_t tick(State &s) { return s.clock += TICK; }

	void store(State &s, Record next)
	{
		require(next.made > s.key.made, "a write takes effect twice, or over a later one");
		s.key = next;
		s.lock = s.ahead = 0;
	}

	/** Returns false if the write is too old to tell. */
	bool land(State &s, bool first_try)
	{
		const uint8_t floor = s.key.kind == VALUE ? 0 : mutant == "noseal" ? s.drop_floor : s.seal;
		const uint8_t origin = first_try && mutant == "twice" ? tick(s) : s.origin;
		s.ahead = 0;
		if (std::max(origin, s.key.origin) <= floor)
			return false;
		if (s.key.origin < origin)
			store(s, {VALUE, origin, s.origin});
		return true;
	}

	void write_any(const State &s)
	{
		State next = s;
		if (!s.origin) {
			next.origin = tick(next);
			add(next);
			return;
		}
		if (s.held == IDLE && s.seal < s.origin) {
			next.held = RUNNING;
			add(next);
		}
		if (s.held == RUNNING && mutant == "repair" && std::max(s.key.origin, s.lock) < s.origin) {
			store(next = s, {VALUE, s.origin, s.origin});
			add(next);
		}
		if (s.lock && mutant != "lock")
			return;
		land(next = s, /* first_try= */ true);
		add(next);
		if (s.held == RUNNING) {
			const bool decided = land(next = s, /* first_try= */ false);
			next.reported = !decided && mutant != "silent";
			next.held = DONE;
			add(next);
		}
	}

	/** The same client's next request, once its write is acknowledged. */
	void follow(State s)
	{
		if (s.held == IDLE || s.followed || s.lock)
			return;
		if (s.held == DONE || mutant == "nowait")
			require(s.key.made >= s.origin || s.reported,
				"a strong request through the holder misses the write");
		const uint8_t now = tick(s);
		const bool early = s.ahead && (s.ahead > s.origin || mutant == "ahead");
		store(s, {VALUE, early ? s.ahead : now, now});
		s.followed = true;
		add(s);
	}

	void transact(State s)
	{
		if (s.txn == IDLE) {
			s.txn = RUNNING;
			s.lock = tick(s);
			s.ahead = 0;
			add(s);
		} else if (s.txn == RUNNING) {
			const uint8_t ballot = s.lock;
			s.txn = DONE;
			s.lock = 0;
			add(s); /* it aborts, or has only read the key */
			store(s, {VALUE, ballot, ballot});
			add(s);
		}
	}

	void run_other_ballots(const State &s)
	{
		State next = s;
		if (!s.promised) {
			next.promised = true;
			next.ahead = tick(next);
			add(next);
		}
		if (!s.deleted) {
			const uint8_t now = tick(next = s);
			store(next, {TOMBSTONE, now, now});
			next.deleted = true;
			add(next);
		}
		if (!s.flushed && s.key.kind == VALUE) {
			next = s;
			next.key.origin = mutant == "flush" ? tick(next) : s.key.origin + FLUSH_STEP;
			next.flushed = true;
			next.ahead = 0;
			add(next);
		}
	}

	void purge_and_move(const State &s)
	{
		State next = s;
		const bool blocked = s.held == RUNNING && !s.moved && mutant != "purge";
		if (s.key.kind == TOMBSTONE && !s.lock && !blocked) {
			next.key = {PURGED, 0, s.key.made};
			next.seal = next.drop_floor = tick(next);
			next.ahead = 0;
			add(next);
		}
		next = s;
		next.moved = true;
		next.drop_floor = next.ahead = 0;
		if (s.held == RUNNING && mutant == "drain")
			next.held = DONE;
		add(next);
	}

	void read_in_session(State s, const Record &found, uint8_t token)
	{
		require(found.made >= s.seen, "a session goes back");
		s.seen = found.made;
		s.token = token;
		add(s);
	}

	void use_session(State s)
	{
		for (const Record &copy : {s.key, s.lagging}) {
			if (copy.origin >= s.token)
				read_in_session(s, copy, copy.origin);
			if (s.held == RUNNING && copy.origin < s.origin &&
			    (s.token <= s.origin || mutant == "anytoken"))
				read_in_session(s, {VALUE, s.origin, s.origin},
						mutant == "oldtoken" ? copy.origin : s.origin);
		}
		s.lagging = s.key;
		add(s);
	}

	void expand(const State &s) override
	{
		write_any(s);
		follow(s);
		transact(s);
		if (!s.lock)
			run_other_ballots(s);
		if (has("-purge"))
			purge_and_move(s);
		if (has("-session"))
			use_session(s);
	}
};

} // namespace

int main(int argc, char **argv)
{
	const std::set<std::string> mutants = {
		"nowait",   /* a strong request does not wait for its node's held write */
		"ahead",    /* a later write of the client may use a ballot from before the held write */
		"flush",    /* a flush gives the value its ballot as the origin */
		"twice",    /* the first try has its ballot as the origin */
		"repair",   /* a read pushes the held write to the replicas */
		"lock",     /* a landing does not wait for a lock */
		"anytoken", /* a session is shown the held write whatever its token */
		"oldtoken", /* a session that is shown the held write gets the token of the replica */
		"silent",   /* a write below a purge is dropped without a report */
		"noseal",   /* a landing looks only at the drop floor, which a move may lose */
		"purge",    /* a replica lets the purge pass its held write */
		"drain",    /* a node leaves with a held write */
	};
	return Model().run(argc, argv, {"-purge", "-session"}, mutants);
}
