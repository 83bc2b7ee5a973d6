/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An exhaustive model of linked transaction records (replication/model/txn_record.h). As in txn.cc, each key and each record is an
 * atomic register, and any process may stop for ever at any point.
 *
 * A coordinator increments two keys for one client, in up to two attempts. It locks each key under the record of a part, links both
 * parts and the client's record to its own record, and then decides that. This covers a large transaction and a group at once. The
 * client may retry through a second coordinator, which locks the keys under the client's record and decides there. Anybody may abort
 * the holder of a lock, or resolve a linked record, at any time.
 *
 * The specification is a counter for each key, which changes at the instant of a decision. The client's request commits at most once.
 *
 * usage: kvmodel_link [-max STATES] [-retry] [-restart] [-expire] [-read] [-mut NAME]
 * Exit status: 0 no violation, 1 violation, 2 usage, 4 undecided.
 */
#include "tests/model/explore.hh"

namespace
{

constexpr int KEYS = 2, ALL_KEYS = (1 << KEYS) - 1;

/* The record of part K has the index K. */
constexpr int CLIENT = KEYS, PARENT = KEYS + 1, RECORDS = KEYS + 2, ALL_LINKS = (1 << PARENT) - 1;

/* Attempts 1 and 3 are the coordinator's, and attempt 2 is the retry. */
constexpr int RETRY = 2, ATTEMPTS = 4;

constexpr int record_of(int attempt, int k) { return attempt == RETRY ? CLIENT : k; }

enum Stage : uint8_t { OPEN, LINKED, DECIDED, FINISHED, EXPIRED };

struct Record {
	Stage stage;
	uint8_t attempt; /* OPEN: those up to it are aborted. Otherwise the one that it is about */
	uint8_t value[KEYS];
};

struct Key {
	uint8_t value, lock;
};

enum Phase : uint8_t { LOCKING, COMMITTED, GIVEN_UP };

struct Attempt {
	Phase phase;
	uint8_t locked, linked, released; /* bits of keys and records */
	uint8_t value[KEYS];
};

/** Whoever has found a linked record, and then the parent's verdict on it. */
struct Resolver {
	uint8_t step, record, attempt, committed;
};

struct Reader {
	uint8_t step, lowest;
	Key key;
	Record record;
};

struct State {
	Key keys[KEYS];
	Record records[RECORDS];
	Attempt attempts[ATTEMPTS];
	Resolver resolver;
	Reader reader;
	uint8_t counters[KEYS], commits; /* the specification */
};

bool names(const Record &r, int attempt)
{
	return (r.stage == DECIDED || r.stage == FINISHED) && r.attempt == attempt;
}

/** The value of KEY, whose lock has the record R. */
uint8_t settled(Key key, int k, const Record &r, const Record &parent)
{
	bool writes =
		r.attempt == key.lock && (r.stage == DECIDED || (r.stage == LINKED && names(parent, key.lock)));
	return key.lock && writes ? r.value[k] : key.value;
}

void abort_at(Record &r, int attempt)
{
	if (r.stage == OPEN && r.attempt < attempt)
		r.attempt = uint8_t(attempt);
}

class Model : public Explorer<State>
{
	void check(const State &s) override
	{
		for (int k = 0; k < KEYS; k++) {
			const Record &r = s.records[record_of(s.keys[k].lock, k)];
			require(settled(s.keys[k], k, r, s.records[PARENT]) == s.counters[k],
				"a key differs from the specification");
		}
	}

	/** Stores a link or a decision, unless the attempt is aborted or the record is taken. */
	bool store(State &s, int index, int a, Stage stage) const
	{
		Record &r = s.records[index];
		bool renews = a == RETRY ? mutant == "overwrite" : r.attempt < a;
		bool taken = r.stage != OPEN && !(r.stage == LINKED && renews);
		if (taken || (r.stage == OPEN && r.attempt >= a))
			return false;
		r = Record{stage, uint8_t(a), {}};
		for (int k = 0; k < KEYS; k++)
			r.value[k] = index == k || a == RETRY ? uint8_t(s.attempts[a].value[k] + 1) : 0;
		return true;
	}

	void decide(State s, int a)
	{
		Attempt &at = s.attempts[a];
		at.phase = store(s, a == RETRY ? CLIENT : PARENT, a, DECIDED) ? COMMITTED : GIVEN_UP;
		for (int k = 0; at.phase == COMMITTED && k < KEYS; k++) {
			require(at.value[k] == s.counters[k], "a transaction commits on a value that is gone");
			s.counters[k]++;
		}
		if (at.phase == COMMITTED)
			require(++s.commits == 1, "a request commits twice");
		add(s);
	}

	/** A later attempt of the coordinator takes over the locks of the one that it has given up. */
	void lock(State s, int a, int k)
	{
		if (s.keys[k].lock != 0 && !(a == 3 && s.keys[k].lock == 1))
			return;
		s.keys[k].lock = uint8_t(a);
		s.attempts[a].locked |= uint8_t(1 << k);
		s.attempts[a].value[k] = s.keys[k].value;
		add(s);
	}

	void link(State s, int a, int index)
	{
		if (store(s, index, a, LINKED))
			s.attempts[a].linked |= uint8_t(1 << index);
		add(s);
	}

	void release(State s, int a, int k)
	{
		Attempt &at = s.attempts[a];
		if (s.keys[k].lock == a)
			s.keys[k] = Key{at.phase == COMMITTED ? uint8_t(at.value[k] + 1) : s.keys[k].value, 0};
		at.released |= uint8_t(1 << k);
		Record &r = s.records[record_of(a, k)];
		if (at.phase == COMMITTED && (a != RETRY || at.released == ALL_KEYS) && r.stage != EXPIRED)
			r = Record{FINISHED, uint8_t(a), {}};
		add(s);
	}

	void coordinate(const State &s, int a)
	{
		const Attempt &at = s.attempts[a];
		for (int k = 0; k < KEYS; k++) {
			if (at.phase == LOCKING && !(at.locked & 1 << k))
				lock(s, a, k);
			if (at.phase != LOCKING && !(at.released & 1 << k))
				release(s, a, k);
		}
		if (at.phase != LOCKING)
			return;
		/* The client is linked beside the locks, and the parts once their writes are known. */
		for (int index = 0; a != RETRY && index < PARENT; index++) {
			if (!(at.linked & 1 << index) && (index == CLIENT || at.locked == ALL_KEYS))
				link(s, a, index);
		}
		if (at.locked == ALL_KEYS && (a == RETRY || at.linked == ALL_LINKS || mutant == "unlinked"))
			decide(s, a);
		State n = s;
		n.attempts[a].phase = GIVEN_UP;
		add(n);
	}

	/** Aborts the holder of a lock, or applies its write. A linked record has to be resolved first. */
	void help(State s, int k)
	{
		Key &key = s.keys[k];
		Record &r = s.records[record_of(key.lock, k)];
		if (key.lock == 0 || r.stage == LINKED)
			return;
		abort_at(r, key.lock);
		key = Key{settled(key, k, r, Record{}), 0};
		add(s);
	}

	void resolve(State s, int index)
	{
		Resolver &v = s.resolver;
		Record &r = s.records[index];
		if (v.step == 0 && r.stage == LINKED) {
			v = Resolver{1, uint8_t(index), r.attempt, 0};
		} else if (v.step == 1 && v.record == index) {
			if (mutant != "guess")
				abort_at(s.records[PARENT], v.attempt);
			v.step = 2;
			v.committed = names(s.records[PARENT], v.attempt);
			if (index == CLIENT && s.records[PARENT].stage == EXPIRED && mutant != "amnesia")
				v = Resolver{}; /* its outcome is unknown */
		} else if (v.step == 2 && v.record == index) {
			if (r.stage == LINKED && r.attempt == v.attempt)
				r.stage = !v.committed ? OPEN : index == CLIENT ? FINISHED : DECIDED;
			v = Resolver{};
		}
		add(s);
	}

	/** The parent is finished, and may then expire, once no part depends on it. */
	void expire(State s)
	{
		Record &parent = s.records[PARENT];
		for (int k = 0; k < KEYS; k++) {
			if (parent.stage == DECIDED && s.records[k].stage == LINKED && mutant != "orphan")
				return;
		}
		parent = Record{EXPIRED, 0, {}};
		add(s);
	}

	/** Reads key 0, the record of its lock, and that record's parent. It begins again if they cannot tell. */
	void read(State s)
	{
		Reader &rd = s.reader;
		if (rd.step == 0) {
			rd = Reader{1, s.counters[0], s.keys[0], {}};
		} else if (rd.step == 1) {
			rd.step = 2;
			rd.record = s.records[record_of(rd.key.lock, 0)];
		} else {
			const Record parent = mutant == "shallow" ? Record{} : s.records[PARENT];
			bool forgotten = rd.record.stage == FINISHED ||
					 (rd.record.stage == LINKED && parent.stage == EXPIRED);
			uint8_t value = settled(rd.key, 0, rd.record, parent);
			require((rd.key.lock && forgotten) || (rd.lowest <= value && value <= s.counters[0]),
				"a read is not linearizable");
			rd = Reader{};
		}
		add(s);
	}

	void expand(const State &s) override
	{
		coordinate(s, 1);
		if (has("-retry"))
			coordinate(s, RETRY);
		if (has("-restart") && s.attempts[1].phase == GIVEN_UP)
			coordinate(s, 3);
		for (int k = 0; k < KEYS; k++)
			help(s, k);
		for (int index = 0; index < PARENT; index++)
			resolve(s, index);
		if (has("-expire"))
			expire(s);
		if (has("-read"))
			read(s);
	}
};

} // namespace

int main(int argc, char **argv)
{
	const std::set<std::string> mutants = {
		"unlinked",  /* the parent is decided before all links are stored */
		"guess",     /* a link is resolved without aborting the parent */
		"overwrite", /* a retry decides a record that is linked */
		"orphan",    /* the parent expires while a part is linked to it */
		"amnesia",   /* a parent that has expired counts as aborted for a client's record */
		"shallow",   /* a read takes a linked record for undecided */
	};
	return Model().run(argc, argv, {"-retry", "-restart", "-expire", "-read"}, mutants);
}
