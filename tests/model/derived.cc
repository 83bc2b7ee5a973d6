/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An exhaustive model of derived writes (replication/model/held_row.h). The key is an atomic register under ballots, which kvmodel checks.
 *
 * Two connections of a node that is cut off each read the key and hold a write that depends on it. -blind lets a put come between them.
 * The quorum may flap: a landing is sent at any time, arrives later, and may be repeated. Meanwhile the key may expire. -others adds a
 * quorum that writes, deletes, locks and purges. -second adds another holder, whose blind delete lands at any time.
 *
 * -ttl gives the first value a TTL. A put or, with -logout, a delete of it then yields to no write that has not seen a delete.
 *
 * The specification gives each write a bit, and each record the bits of the writes that its value rests on.
 *
 * usage: kvmodel_derived [-max STATES] [-blind] [-others] [-second] [-ttl] [-logout] [-mut NAME]
 * Exit status: 0 no violation, 1 violation, 2 usage, 4 undecided.
 */
#include <algorithm>

#include "tests/model/explore.hh"

namespace
{

constexpr uint8_t TICK = 8; /* a chain stays below the next tick */

enum Write : uint8_t { FIRST = 1, DERIVED = 2 /* and 4 */, PUT = 8, UPDATE = 16, DELETE = 32, HELD_DELETE = 64 };
constexpr uint8_t CREATED = 128; /* a derived write has found no value */
enum Phase : uint8_t { IDLE, RUNNING, DONE };

struct Record {
	uint8_t time, id; /* the origin; 0 if there is no record. An ID is the bit of a write */
	bool raised;      /* by an expiry */
	bool deleted;
	uint8_t rests_on;
};

struct Row {
	Record rec; /* time 0: there is none */
	bool derived;
	uint8_t base;
	uint8_t put_time; /* the specification: of the blind write that it begins with, or 0 */
	uint8_t shared;   /* the origin of the value with a TTL that a blind write has replaced, or 0 */
	bool from_absent; /* and whether it begins with a key that had no value */
};

struct Connection {
	Phase phase;
	Record read;
	bool read_held;
	bool outdated; /* a row was removed since the read */
};

struct State {
	Record key, copy; /* the quorum's, and the holder's */
	Row row, sent;
	Connection connections[2];
	uint8_t clock, seal;
	uint8_t made;      /* bits of the writes that were acknowledged */
	uint8_t accounted; /* of those that have taken effect, were counted, or were replaced by a later put */
	uint8_t counted;
	uint8_t delete_time; /* of the second holder */
	bool updated_late;   /* the specification: the quorum's update came after the holder had reached it again */
	bool has_rejoined;
	bool replaced_session; /* the specification: the blind write has found the first value */
	bool delete_landed, locked, has_locked, purged;
};

class Model : public Explorer<State>
{
	static constexpr uint8_t HELD = DERIVED | 2 * DERIVED | PUT, ELSEWHERE = UPDATE | DELETE | HELD_DELETE;

	void check(const State &s) override
	{
		require(!(s.made & HELD & ~s.accounted & ~s.row.rec.rests_on), "a held write is lost in silence");
		require(!s.counted || (s.made & ELSEWHERE) || s.purged, "an outage loses a write");
		require(!s.delete_landed || (s.made & (PUT | UPDATE)) || s.key.deleted || !s.key.time ||
				(s.key.rests_on & CREATED),
			"a session that another holder has ended stays alive");
	}

	static uint8_t tick(State &s) { return s.clock += TICK; }

	void read(State s, int i)
	{
		Connection &c = s.connections[i];
		c.phase = RUNNING;
		c.read_held = s.row.rec.time > s.copy.time;
		c.read = c.read_held ? s.row.rec : s.copy;
		add(s);
	}

	void hold(State s, int i)
	{
		Connection &c = s.connections[i];
		const Record read = c.read;
		const uint8_t bit = static_cast<uint8_t>(DERIVED << i);
		const bool chains = c.read_held;
		const bool unchanged = (chains ? s.row.rec.time == read.time : s.row.rec.time <= read.time) &&
				       (!c.outdated || mutant == "noflap");
		c = {unchanged || mutant == "nocheck" ? DONE : IDLE, {}, false, false};
		if (c.phase == IDLE) {
			add(s);
			return;
		}
		Row next = {{static_cast<uint8_t>(read.time + 1), chains && mutant != "nochain" ? read.id : bit,
			     false, false, static_cast<uint8_t>(read.rests_on | bit)},
			    true,
			    chains && s.row.derived ? s.row.base : read.time,
			    chains ? s.row.put_time : uint8_t{0},
			    chains && !s.row.rec.deleted ? s.row.shared : uint8_t{0},
			    chains ? s.row.from_absent : read.deleted || !read.time};
		if (next.from_absent)
			next.rec.rests_on |= CREATED;
		if ((!chains && next.from_absent) || mutant == "fresh")
			next.rec.time = tick(s);
		if (!chains && unchanged && !stands(s.row, read) && mutant != "forget")
			count(s, s.row);
		s.row = next;
		s.made |= bit;
		add(s);
	}

	void put(State s)
	{
		const uint8_t now = tick(s);
		s.accounted |= s.row.rec.rests_on;
		const bool shares = has("-ttl") && s.copy.id == FIRST && mutant != "noshare";
		s.row = {{now, PUT, false, has("-logout"), PUT}, false, 0, now,
			 shares ? s.copy.time : uint8_t{0},      false};
		s.replaced_session = has("-ttl") && s.copy.id == FIRST;
		s.made |= PUT;
		add(s);
	}

	bool stands(const Row &row, const Record &found) const
	{
		if (!row.rec.time || mutant == "nobase")
			return true;
		return (found.time <= row.base && !(found.raised && mutant == "noexpiry")) ||
		       found.id == row.rec.id;
	}

	void count(State &s, const Row &row) const
	{
		s.counted |= row.rec.rests_on & HELD & ~s.accounted;
		if (mutant != "silent")
			s.accounted |= row.rec.rests_on;
	}

	/** The landing that was sent arrives. Its reply may be lost. */
	void land(State s)
	{
		const Row row = s.sent;
		const bool has_base = s.key.time && s.key.time == row.base;
		const bool below_purge = (!s.key.time || s.key.deleted) && !has_base &&
					 std::max(row.rec.time, s.key.time) <= s.seal && mutant != "noseal";
		const bool was_deleted =
			row.shared && s.key.deleted && s.key.time > row.shared && s.key.time < row.rec.time;
		if (below_purge || was_deleted || (row.derived && !stands(row, s.key))) {
			count(s, row);
		} else if (s.key.time < row.rec.time) {
			const uint8_t unseen = s.key.rests_on & ~row.rec.rests_on;
			const bool is_absent = !s.key.time && row.from_absent;
			require(!unseen || is_absent || s.key.time < row.put_time,
				"a derived write replaces a write that it has not seen");
			require(!s.locked, "a lock is replaced");
			require(!s.replaced_session || has("-logout") || s.key.id != DELETE ||
					!(row.rec.rests_on & PUT),
				"a put revives a session that the quorum has ended");
			s.key = s.copy = row.rec;
			s.accounted |= row.rec.rests_on;
		} else if (!row.derived || s.key.id == row.rec.id) {
			s.accounted |= row.rec.rests_on;
		}
		add(s);
		if (s.row.rec.time == row.rec.time && s.row.rec.id == row.rec.id) {
			s.row = {};
			for (Connection &c : s.connections)
				c.outdated = c.phase == RUNNING;
		}
		s.sent = {};
		add(s);
	}

	void write_elsewhere(State s, Write write)
	{
		const uint8_t rests_on = write == UPDATE ? s.key.rests_on | write : write;
		s.key = {tick(s), write, false, write != UPDATE, rests_on};
		s.made |= write;
		s.updated_late |= write == UPDATE && s.has_rejoined;
		add(s);
	}

	void run_others(const State &s)
	{
		State next = s;
		if (s.locked || !s.has_locked) {
			next.locked = !s.locked;
			next.has_locked = true;
			add(next);
		}
		if (s.locked)
			return;
		for (Write write : {UPDATE, DELETE}) {
			if (!(s.made & write))
				write_elsewhere(s, write);
		}
		/* The holder is no replica, so it does not hold the purge back. */
		if (s.key.deleted && !s.purged) {
			next = s;
			next.key = {0, 0, false, false, s.key.raised ? uint8_t{0} : s.key.rests_on};
			next.seal = tick(next);
			next.purged = true;
			add(next);
		}
		next = s;
		next.copy = s.key.time ? s.key : s.copy;
		add(next);
	}

	void run_second_holder(State s)
	{
		if (!s.delete_time) {
			s.delete_time = tick(s);
			s.made |= HELD_DELETE;
		} else if (!s.locked) {
			s.delete_landed = true;
			if (s.key.time < s.delete_time && s.seal < s.delete_time)
				s.key = {s.delete_time, HELD_DELETE, false, true, HELD_DELETE};
		}
		add(s);
	}

	/** The key may begin with a value, or without a record. */
	void begin(State s)
	{
		s.clock = TICK;
		add(s);
		s.key = s.copy = {TICK, FIRST, false, false, FIRST};
		add(s);
	}

	void expand(const State &s) override
	{
		State next = s;
		if (!s.clock) {
			begin(s);
			return;
		}
		for (int i = 0; i < 2; i++) {
			if (s.connections[i].phase == IDLE)
				read(s, i);
			else if (s.connections[i].phase == RUNNING)
				hold(s, i);
		}
		if (has("-blind") && !(s.made & PUT))
			put(s);
		if (s.row.shared && s.row.rec.deleted) { /* the quorum is back */
			next.row.rec.time = next.row.put_time = tick(next);
			next.row.shared = 0;
			next.has_rejoined = true;
			add(next);
		} else if (s.row.rec.time) {
			require(!s.replaced_session || !s.row.rec.deleted || s.key.time < s.row.rec.time ||
					s.key.id != UPDATE || s.updated_late,
				"an update during the cut keeps a session that the holder has ended");
			next.sent = s.row;
			add(next);
		}
		if (s.sent.rec.time && (!s.locked || mutant == "lock"))
			land(s);
		if (s.key.id == FIRST && !s.key.deleted && !s.locked) {
			next = s;
			next.key.deleted = next.key.raised = true;
			add(next);
		}
		if (has("-others"))
			run_others(s);
		if (has("-second"))
			run_second_holder(s);
	}
};

} // namespace

int main(int argc, char **argv)
{
	const std::set<std::string> mutants = {
		"nocheck",  /* a write is held although the row has changed since it was read */
		"noflap",   /* or although a row has come and gone since then */
		"nobase",   /* a derived write wins or loses by its time */
		"fresh",    /* a write that is derived from a value has the time at which it was made */
		"nochain",  /* each write of a chain has an ID of its own */
		"noexpiry", /* an expiry counts as a write */
		"noseal",   /* a derived write lands on a key whose deletion was purged */
		"noshare",  /* a put or delete of a value with a TTL wins or loses by its time alone */
		"silent",   /* a conflict is not counted */
		"forget",   /* nor is a row that a write on a later copy replaces */
		"lock",     /* a landing does not wait for a lock */
	};
	return Model().run(argc, argv, {"-blind", "-others", "-second", "-ttl", "-logout"}, mutants);
}
