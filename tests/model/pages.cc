/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An exhaustive model of a large collection (replication/pages/pages.h). Keys are atomic registers and transactions are atomic
 * steps, which kvmodel and txn.cc check. A tree has one page, and a set of items is bits.
 *
 * Two writes, two flushes, a script, a reader, two renames, a delete and the sweeper run on two keys. Whoever reads first and
 * writes later may be delayed in between for any time.
 *
 * usage: kvmodel_pages [-max STATES] [-script] [-reader] [-mut NAME]
 * Exit status: 0 no violation, 1 violation, 2 usage, 4 undecided.
 */
#include "tests/model/explore.hh"

namespace
{

constexpr int KEYS = 2, WRITES = 2, FLUSHES = 2, RENAMES = 2, SCRIPT_ITEM = 1 << WRITES;

enum Phase : uint8_t { IDLE, HAS_READ, DONE };

struct Root {
	uint8_t tree;  /* 0: the key is absent */
	uint8_t stamp; /* of its page; 0: it has none */
	uint8_t buffer;
	uint8_t version; /* without the flushes */
	uint8_t truth;   /* the specification: what the collection holds */
};

struct Tree {
	uint8_t anchor; /* 1 + the owner's key; 0: none */
	uint8_t stamp, items;
	uint8_t suspect; /* the anchor, as the sweeper saw it when that key did not hold the tree */
};

struct Actor {
	Phase phase;
	uint8_t key;
	Root seen;
	uint8_t items; /* of the page */
};

struct State {
	Root roots[KEYS];
	Tree trees[1 + WRITES];
	Actor flushes[FLUSHES], script, reader;
	uint8_t writes, renames, deletes, clock;
};

class Model : public Explorer<State>
{
	void check(const State &s) override
	{
		for (const Root &r : s.roots) {
			const Tree &t = s.trees[r.tree];
			require(r.stamp == 0 || r.stamp == t.stamp, "a page is missing");
			require((r.buffer | (r.stamp ? t.items : 0)) == r.truth,
				"a collection has the wrong items");
		}
	}

	void write(State s, int key)
	{
		Root &r = s.roots[key];
		const uint8_t item = 1 << s.writes++;
		if (!r.tree)
			r.tree = mutant == "sameid" ? 1 : s.writes;
		r.buffer |= item;
		r.truth |= item;
		r.version = ++s.clock;
		add(s);
	}

	void rename(State s, int from)
	{
		Root &r = s.roots[1 - from] = s.roots[from];
		r.version = ++s.clock;
		if (r.stamp && mutant != "anchorstays")
			s.trees[r.tree].anchor = 2 - from;
		if (mutant != "shared")
			s.roots[from] = {};
		s.renames++;
		add(s);
	}

	static Actor read(const State &s, uint8_t key)
	{
		const Root &r = s.roots[key];
		return {HAS_READ, key, r, r.stamp ? s.trees[r.tree].items : uint8_t{}};
	}

	void flush(State s, int index)
	{
		const Actor a = s.flushes[index];
		Root &r = s.roots[a.key];
		s.flushes[index] = {DONE, 0, {}, 0};
		if (r.tree != a.seen.tree || (r.stamp != a.seen.stamp && mutant != "flushblind"))
			return;
		Tree &t = s.trees[r.tree];
		if (!r.stamp && mutant != "noanchor")
			t.anchor = 1 + a.key;
		r.stamp = t.stamp = 1 + index;
		t.items = a.items | a.seen.buffer;
		r.buffer &= mutant == "dropall" ? 0 : ~a.seen.buffer;
		add(s);
	}

	/** Stores the root that it has read, with one more change. */
	void commit(State s)
	{
		const Actor a = s.script;
		Root &r = s.roots[a.key];
		s.script = {DONE, 0, {}, 0};
		if (r.version != a.seen.version || (r.stamp != a.seen.stamp && mutant != "oldroot"))
			return;
		r = a.seen;
		r.buffer |= SCRIPT_ITEM;
		r.truth |= SCRIPT_ITEM;
		r.version = ++s.clock;
		add(s);
	}

	/** A read takes effect when it reads the root, however late it gets the page. */
	void finish_read(const State &s)
	{
		const Root &r = s.reader.seen;
		const Tree &t = s.trees[r.tree];
		if (r.stamp && (t.stamp == r.stamp || mutant == "anystamp"))
			require((r.buffer | t.items) == r.truth, "a read returns the wrong items");
	}

	void sweep(const State &s, int tree)
	{
		const Tree &t = s.trees[tree];
		State next = s;
		if (t.suspect) {
			if ((t.anchor == t.suspect || mutant == "sweepmoved") &&
			    (s.roots[t.suspect - 1].tree != tree || mutant == "sweepblind"))
				next.trees[tree].anchor = 0;
			next.trees[tree].suspect = 0;
		} else if (t.anchor) {
			next.trees[tree].suspect = t.anchor; /* renames can make any look at the owner fail */
		} else {
			next.trees[tree] = {};
		}
		add(next);
	}

	void begin(const State &s, uint8_t key)
	{
		State next = s;
		Actor *const actors[] = {&next.flushes[s.flushes[0].phase != IDLE],
					 has("-script") ? &next.script : nullptr,
					 has("-reader") ? &next.reader : nullptr};
		for (Actor *a : actors) {
			if (!a || a->phase != IDLE)
				continue;
			*a = read(s, key);
			add(next);
			*a = {};
		}
		next.roots[key] = {};
		if (next.deletes++ == 0)
			add(next);
		if (s.renames < RENAMES)
			rename(s, key);
	}

	void expand(const State &s) override
	{
		for (uint8_t key = 0; key < KEYS; key++) {
			if (s.writes < WRITES)
				write(s, key);
			if (s.roots[key].tree)
				begin(s, key);
		}
		for (int index = 0; index < FLUSHES; index++)
			if (s.flushes[index].phase == HAS_READ)
				flush(s, index);
		if (s.script.phase == HAS_READ)
			commit(s);
		finish_read(s);
		for (int tree = 1; tree <= WRITES; tree++)
			sweep(s, tree);
	}
};

} // namespace

int main(int argc, char **argv)
{
	const std::set<std::string> mutants = {
		"flushblind",  /* a flush commits after another one */
		"dropall",     /* a flush empties the buffer, with the changes that came after its plan */
		"sameid",      /* a new tree has the ID of an old one */
		"noanchor",    /* the first flush writes no anchor */
		"anchorstays", /* a rename leaves the anchor as it is */
		"shared",      /* a copy shares the tree */
		"oldroot",     /* a script stores a root from before a flush */
		"anystamp",    /* a reader takes a page with another stamp */
		"sweepblind",  /* the sweeper's transaction does not check the owner */
		"sweepmoved",  /* or the anchor */
	};
	return Model().run(argc, argv, {"-script", "-reader"}, mutants);
}
