/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An exhaustive model of transactions (docs/internals/transactions.md). Each key, and each transaction's record, is an atomic register:
 * kvmodel checks that the replicas provide one.
 *
 * Two transactions increment both of two keys, and a third party increments or reads one key. A coordinator may stop for
 * ever at any point, and a client may retry through a second one. A request for a lock may arrive late, and more than once.
 * Anybody may abort the holder of a lock at any time, which covers every rule of age and patience.
 *
 * The specification is a pair of counters that a transaction changes at the instant of its decision. Every value that is
 * returned, or that a write is based on, must be the counter's value at some instant of that operation.
 *
 * A record stores deltas: whoever settles a lock by it increments the value under that lock. The coordinator sends whole values.
 *
 * With -early, an attempt that has its locks validates other keys, and if it commits, it has taken effect at that instant. The model
 * leaves those keys out (batch.cc has their read), and demands that no read which begins later returns the value before it.
 *
 * usage: kvmodel_txn [-max STATES] [-one] [-retry] [-late] [-expire] [-write] [-read] [-early] [-mut NAME]
 * Exit status: 0 no violation, 1 violation, 2 usage, 4 undecided.
 */
#include "tests/model/explore.hh"

namespace
{

constexpr int KEYS = 2, TXNS = 2, ATTEMPTS = 4;

/* Attempt 1 is of transaction 1. Attempt 2 is of transaction 0, and attempt 3 its retry. */
constexpr int txn_of(int attempt) { return attempt == 1 ? 1 : 0; }

const std::set<std::string> MUTANTS = {
	"steal",    /* a lock is removed without aborting its holder */
	"unfenced", /* an aborted attempt can still commit */
	"reapply",  /* a late lock applies its write again */
	"forget",   /* a record drops its writes before all keys have them */
	"blind",    /* a put overwrites a lock */
	"stale",    /* a read returns the locked value without asking the record */
	"revive",   /* an expired record can be decided again */
	"declined", /* a key that declines its lock counts as locked */
	"glassy",   /* a read does not wait for an early lock */
	"hasty",    /* it waits only until it is woken, even if the same lock is still there */
	"unlocked", /* an attempt validates before it has its locks */
};

struct Key {
	uint8_t value, version, lock; /* lock: an attempt, or 0 */
};

struct Record {
	uint8_t aborted; /* attempts up to this one can no longer commit */
	uint8_t winner;  /* the attempt that committed, or 0 */
	uint8_t finished, expired;
	uint8_t delta[KEYS], version[KEYS];
};

enum Phase : uint8_t { LOCKING, COMMITTED, GIVEN_UP, OVER };

struct Attempt {
	Phase phase;
	uint8_t locked, released; /* bits of keys */
	uint8_t value[KEYS], version[KEYS];
	uint8_t late;                 /* bits of keys for which a duplicate of the request has arrived */
	uint8_t validated, overtaken; /* the second: a later read has returned the value before it */
};

/** Whoever found a lock: has the verdict on it, and is about to rewrite the key. */
struct Helper {
	uint8_t attempt, writes, value, version;
	uint8_t is_delta;
};

struct Reader {
	uint8_t phase, lowest;
	Key saw;
	uint8_t after;   /* bits of attempts that had validated when it began, and were undecided */
	uint8_t awaited; /* an attempt, or 0 */
};

struct State {
	Key keys[KEYS];
	Record records[TXNS];
	Attempt attempts[ATTEMPTS];
	Helper helpers[KEYS];
	Reader reader;
	uint8_t written;
	uint8_t counters[KEYS], commits[TXNS]; /* the specification */
};

class Model : public Explorer<State>
{
	bool is_committed(const Record &r, int attempt) const { return !r.expired && r.winner == attempt; }

	/** What the holder of KEY's lock has made of it so far. */
	Key settled(const State &s, int k, Key key) const
	{
		const Record &r = s.records[txn_of(key.lock)];
		if (key.lock && is_committed(r, key.lock) && !r.finished && key.version < r.version[k])
			return Key{uint8_t(key.value + r.delta[k]), r.version[k], 0};
		return key;
	}

	void check(const State &s) override
	{
		for (int k = 0; k < KEYS; k++)
			require(settled(s, k, s.keys[k]).value == s.counters[k],
				"a key differs from the specification");
	}

	void unlock(Key &key, const Helper &h) const
	{
		if (key.lock != h.attempt)
			return;
		key.lock = 0;
		if (h.writes && (key.version < h.version || mutant == "reapply"))
			key = Key{uint8_t(h.value + (h.is_delta ? key.value : 0)), h.version, 0};
	}

	void lock(State s, int a, int k)
	{
		Attempt &at = s.attempts[a];
		Key &key = s.keys[k];
		if (key.lock != 0 && key.lock != a)
			return;
		key.lock = uint8_t(a);
		at.locked |= uint8_t(1 << k);
		at.value[k] = key.value;
		at.version[k] = uint8_t(key.version + 1);
		add(s);
	}

	void lock_late(State s, int a, int k)
	{
		if (s.keys[k].lock != 0 || s.attempts[a].late != 0)
			return;
		s.attempts[a].late |= uint8_t(1 << k);
		s.keys[k].lock = uint8_t(a);
		add(s);
	}

	void decide(State s, int a)
	{
		Attempt &at = s.attempts[a];
		Record &r = s.records[txn_of(a)];
		if (r.expired && mutant == "revive")
			r = Record{};
		bool open = !r.expired && r.winner == 0 && (r.aborted < a || mutant == "unfenced");
		at.phase = open ? COMMITTED : GIVEN_UP;
		for (int k = 0; open && k < KEYS; k++) {
			require(at.value[k] == s.counters[k], "a transaction commits on a value that is gone");
			r.delta[k] = 1;
			s.counters[k] = uint8_t(at.value[k] + 1);
			r.version[k] = at.version[k];
		}
		if (open) {
			require(!at.overtaken, "a read has missed a transaction that had taken effect");
			r.winner = uint8_t(a);
			require(++s.commits[txn_of(a)] == 1, "a transaction commits twice");
		}
		add(s);
	}

	/** A large value only reports its size. That changes nothing, so the attempt asks again or gives up. */
	void decline(State s, int a, int k)
	{
		if (mutant != "declined")
			return;
		s.attempts[a].locked |= uint8_t(1 << k);
		add(s);
	}

	void coordinate(const State &s, int a)
	{
		const Attempt &at = s.attempts[a];
		constexpr int all = (1 << KEYS) - 1;
		for (int k = 0; k < KEYS; k++) {
			if (at.phase == LOCKING && !(at.locked & 1 << k))
				lock(s, a, k);
			if (at.phase == LOCKING && !(at.locked & 1 << k))
				decline(s, a, k);
			if (has("-late") && at.locked & 1 << k)
				lock_late(s, a, k);
			if ((at.phase == COMMITTED || at.phase == GIVEN_UP) && !(at.released & 1 << k)) {
				State n = s;
				unlock(n.keys[k], Helper{uint8_t(a), at.phase == COMMITTED,
							 uint8_t(at.value[k] + 1), at.version[k], 0});
				n.attempts[a].released |= uint8_t(1 << k);
				add(n);
			}
		}
		State n = s;
		if (at.phase == LOCKING) {
			/* An attempt that locks the other keys after all is one that validates just before its decision. */
			if (at.locked == all && (at.validated || !has("-early")))
				decide(s, a);
			if ((at.locked == all || mutant == "unlocked") && has("-early")) {
				State v = s;
				v.attempts[a].validated = 1;
				add(v);
			}
			n.attempts[a].phase = GIVEN_UP;
		} else if (at.phase == COMMITTED && (at.released == all || mutant == "forget")) {
			n.records[txn_of(a)].finished = 1;
			n.attempts[a].phase = OVER;
		}
		add(n);
	}

	void help(State s, int k)
	{
		Helper &h = s.helpers[k];
		int a = s.keys[k].lock;
		Record &r = s.records[txn_of(a)];
		if (h.attempt != 0) {
			unlock(s.keys[k], h);
			h = Helper{};
		} else if (a != 0) {
			if (r.winner == 0 && r.aborted < a && mutant != "steal")
				r.aborted = uint8_t(a);
			h.attempt = uint8_t(a);
			if (is_committed(r, a) && !r.finished)
				h = Helper{uint8_t(a), 1, r.delta[k], r.version[k], 1};
		}
		add(s);
	}

	/** A record that holds writes has no time to live. */
	void expire(State s, int t)
	{
		if (s.records[t].winner != 0 && !s.records[t].finished)
			return;
		s.records[t] = Record{};
		s.records[t].expired = 1;
		add(s);
	}

	void write(State s)
	{
		Key &key = s.keys[0];
		if (s.written || (key.lock != 0 && mutant != "blind"))
			return;
		key = Key{++s.counters[0], uint8_t(key.version + 1), 0};
		s.written = 1;
		add(s);
	}

	bool awaits_decision(const State &s) const
	{
		const Reader &rd = s.reader;
		if (!has("-early") || rd.saw.lock == 0 || s.records[txn_of(rd.saw.lock)].winner != 0 ||
		    mutant == "glassy")
			return false;
		return rd.awaited == 0 || (rd.awaited == rd.saw.lock && mutant != "hasty");
	}

	/** Reads the key, and then the record of its lock. If that has dropped the writes, it begins again. */
	void read(State s)
	{
		Reader &rd = s.reader;
		if (rd.phase == 0) {
			rd = Reader{1, s.counters[0], s.keys[0], 0, 0};
			for (int a = 1; a < ATTEMPTS; a++)
				rd.after |=
					uint8_t((s.attempts[a].validated && s.attempts[a].phase == LOCKING) << a);
		} else if (rd.phase == 2) {
			rd.phase = 1;
			rd.saw = s.keys[0];
		} else if (awaits_decision(s)) {
			rd.phase = 2;
			rd.awaited = rd.saw.lock;
		} else {
			const Record &r = s.records[txn_of(rd.saw.lock)];
			bool again = rd.saw.lock != 0 && (r.expired || (r.finished && r.winner == rd.saw.lock));
			uint8_t value = (mutant == "stale" ? rd.saw : settled(s, 0, rd.saw)).value;
			require(again || (rd.lowest <= value && value <= s.counters[0]),
				"a read is not linearizable");
			for (int a = 1; a < ATTEMPTS && !again; a++) {
				Attempt &at = s.attempts[a];
				if (!(rd.after & 1 << a) || (at.locked & 1 && value > at.value[0]))
					continue;
				require(at.phase == LOCKING || at.phase == GIVEN_UP,
					"a read has missed a transaction that had taken effect");
				at.overtaken = 1;
			}
			rd = Reader{};
		}
		add(s);
	}

	void expand(const State &s) override
	{
		for (int a = has("-one") ? 2 : 1; a <= (has("-retry") ? 3 : 2); a++)
			coordinate(s, a);
		for (int k = 0; k < KEYS; k++)
			help(s, k);
		if (has("-expire"))
			expire(s, 0);
		if (has("-write"))
			write(s);
		if (has("-read"))
			read(s);
	}
};

} // namespace

int main(int argc, char **argv)
{
	return Model().run(argc, argv, {"-one", "-retry", "-late", "-expire", "-write", "-read", "-early"},
			   MUTANTS);
}
