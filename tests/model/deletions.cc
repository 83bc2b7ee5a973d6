/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An exhaustive model of a deletion list (server/redis/engine/resp_deletions.c, replication/txn/deleter.c) above atomic registers.
 *
 * A script lists two keys in a chunk each, and may stop for ever after any step. Two deleters work at once, and start again at any
 * time. A client writes the first key twice, with a clock that is ahead or behind. A backup copies the records one by one, while no
 * transaction is decided. With -down no floor can be raised. With -upgrade a deleter reads a key and deletes that version.
 *
 * usage: kvmodel_deletions [-max STATES] [-down] [-upgrade] [-backup] [-mut NAME]
 * Exit status: 0 no violation, 1 violation, 2 usage, 4 undecided.
 */
#include <algorithm>

#include "tests/model/explore.hh"

namespace
{

constexpr int KEYS = 2, DELETERS = 2, WRITES = 2, SCRIPT_CLOCK = 2, SKEW = 3;
constexpr int ALL_KEYS = (1 << KEYS) - 1, HEAD_BIT = 1 << KEYS, CHUNKS_BIT = 2 * HEAD_BIT,
	      ALL_COPIED = 2 * CHUNKS_BIT - 1;

enum Head : uint8_t { ABSENT, OPEN, COMMITTED };
enum Script : uint8_t { READ, STORE_FIRST, STORE_SECOND, RAISE, COMMIT, DONE };
enum Step : uint8_t { LOOK, ABANDON, SWEEP, FETCH, CHECK, DELETE, FINISH };

/** When a value was written: before the script read the key, before its commit, or after that. */
enum Age : uint8_t { OLD, CONCURRENT, LATE };

struct Key {
	uint8_t deleted, version;
	Age age;
};

struct Deleter {
	Step step;
	uint8_t key, expected;
};

struct Backup {
	uint8_t copied; /* bits */
	uint8_t old;    /* keys whose old value it has */
	uint8_t has_head, has_chunks;
};

struct State {
	Key keys[KEYS];
	uint8_t newest[KEYS]; /* version that the list deletes */
	uint8_t floor, writes, has_chunks;
	Head head;
	Script script;
	Deleter deleters[DELETERS];
	Backup backup;
};

bool is_old(const Key &k) { return !k.deleted && k.age == OLD; }

class Model : public Explorer<State>
{
	void check(const State &s) override
	{
		for (const Key &k : s.keys) {
			require(!k.deleted || s.script == DONE, "a key is deleted without a commit");
			require(!k.deleted || k.age != LATE, "a write after the commit is lost");
			require(!is_old(k) || s.script != DONE || s.head == COMMITTED,
				"the reply or a mark can come before a deletion");
		}
		const Backup &b = s.backup;
		require(b.copied != ALL_COPIED || s.script != DONE || b.old == 0 || (b.has_head && b.has_chunks),
			"a backup lacks a deletion");
	}

	void write(State s, int ahead)
	{
		Key &k = s.keys[0];
		k.version = std::max(k.version, s.floor) + ahead;
		k.deleted = false;
		k.age = s.script == READ ? OLD : s.script == DONE ? LATE : CONCURRENT;
		s.writes++;
		add(s);
	}

	void choose_cutoff(State &s)
	{
		const int read = *std::max_element(s.newest, s.newest + KEYS);
		const uint8_t cutoff = mutant == "lowcutoff" ? SCRIPT_CLOCK : std::max(SCRIPT_CLOCK, read);
		if (!has("-down"))
			s.floor = cutoff;
		if (!has("-down") || mutant == "nofloor")
			std::fill(s.newest, s.newest + KEYS, cutoff);
	}

	void run_script(State s)
	{
		if (s.script == READ) {
			for (int key = 0; key < KEYS; key++)
				s.newest[key] = s.keys[key].version;
		} else if (s.script == (mutant == "chunksfirst" ? STORE_SECOND : STORE_FIRST)) {
			s.head = OPEN;
		} else if (s.script < RAISE) {
			s.has_chunks = true;
		} else if (s.script == RAISE) {
			choose_cutoff(s);
		} else if (s.script == COMMIT && !s.backup.copied && (s.head == OPEN || mutant == "blindcommit")) {
			s.head = COMMITTED;
		} else {
			return;
		}
		s.script = static_cast<Script>(s.script + 1);
		add(s);
	}

	static Deleter after_key(const Deleter &d)
	{
		return d.key + 1 < KEYS ? Deleter{FETCH, static_cast<uint8_t>(d.key + 1), 0}
					: Deleter{FINISH, 0, 0};
	}

	/** A replica looks only once it has stored a part of the list. */
	Step look(const State &s) const
	{
		if (s.head == ABSENT)
			return s.has_chunks ? SWEEP : LOOK;
		return s.head == COMMITTED || mutant == "early" ? FETCH : ABANDON;
	}

	/** One request of D, which changes S. Returns what D does next. */
	Deleter step(State &s, const Deleter d) const
	{
		Key &k = s.keys[d.key];
		const bool is_covered = !k.deleted && k.version <= s.newest[d.key];
		switch (d.step) {
		case LOOK:
			return {look(s), 0, 0};
		case ABANDON:
			s.head = s.head == OPEN || mutant == "blindabandon" ? ABSENT : s.head;
			break;
		case SWEEP:
			s.has_chunks = false;
			break;
		case FETCH:
			return s.has_chunks ? Deleter{CHECK, d.key, 0} : after_key(d);
		case CHECK:
			if (is_covered && has("-upgrade"))
				return {DELETE, d.key, k.version};
			k.deleted |= is_covered;
			return after_key(d);
		case DELETE:
			if (k.version != d.expected && mutant != "blinddelete")
				return {CHECK, d.key, 0};
			k.deleted = true;
			return after_key(d);
		case FINISH:
			s.head = !s.backup.copied || mutant == "plainfinish" ? ABSENT : s.head;
			break;
		}
		return {};
	}

	void copy(State s, int bit)
	{
		Backup &b = s.backup;
		b.copied |= bit;
		b.has_head |= bit == HEAD_BIT && s.head == COMMITTED;
		b.has_chunks |= bit == CHUNKS_BIT && s.has_chunks;
		if ((bit & ALL_KEYS) && is_old(s.keys[__builtin_ctz(bit)]))
			b.old |= bit;
		add(s);
	}

	void expand(const State &s) override
	{
		run_script(s);
		if (s.writes < WRITES) {
			write(s, 1);
			write(s, SKEW);
		}
		for (int i = 0; i < DELETERS; i++) {
			State next = s;
			next.deleters[i] = {};
			add(next);
			next.deleters[i] = step(next, s.deleters[i]);
			add(next);
		}
		for (int bit = 1; has("-backup") && bit < ALL_COPIED; bit *= 2) {
			if (!(s.backup.copied & bit))
				copy(s, bit);
		}
	}
};

} // namespace

int main(int argc, char **argv)
{
	const std::set<std::string> mutants = {
		"lowcutoff",    /* the cutoff ignores the versions that were read */
		"nofloor",      /* the cutoff is used although a replica has not raised its floor */
		"chunksfirst",  /* the chunks are stored before the head */
		"blindcommit",  /* the commit does not check the head */
		"early",        /* a list is carried out before its commit */
		"blindabandon", /* a head that was seen without a commit is deleted whatever it has become */
		"blinddelete",  /* a key is deleted although it has changed since the deleter read it */
		"plainfinish",  /* the head is deleted without a transaction */
	};
	return Model().run(argc, argv, {"-down", "-upgrade", "-backup"}, mutants);
}
