/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An exhaustive model of held writes that merge, on one key with three replicas.
 *
 * Two of the replicas hold writes at any time, on whatever their copy is, while others write with a quorum. A landing is a Paxos ballot.
 * It builds on the greatest record of any quorum, and that quorum accepts it, unless a competing proposer cuts it short after one
 * replica. A ballot is one step, because a replica that accepts it late has promised no other meanwhile. Any reply may be lost.
 *
 * The writes are increments, or with -sessions logins, write-backs and deletes of a value with a TTL. There are three, or four with -long.
 *
 *   -rivals  a ballot may be cut short, or two with -twice
 *   -purge   a purge, and a landing that arrives again after its row is gone
 *   -moved   holder 0 blocks no purge, as if it were no replica
 *   -fast    its clock is ahead until it reaches a quorum
 *   -slow    its clock is behind, and it never learns that
 *
 * usage: kvmodel_merge [-max STATES] [OPTION...] [-mut NAME]
 * Exit status: 0 no violation, 1 violation, 2 usage, 4 undecided.
 */
#include <algorithm>

#include "tests/model/explore.hh"

namespace
{

constexpr int REPLICAS = 3, HOLDERS = 2, WRITES = 4;
constexpr int TICK = 16, START = 2 * TICK, LEAD = 2 * TICK + TICK / 2, LAG = TICK + TICK / 2;
constexpr uint8_t MERGED = 128; /* in an origin's ID: the value is not the result of its row */

enum Kind : uint8_t { NONE, INCREMENT, LOGIN, WRITE_BACK, DELETE };

struct Origin {
	uint8_t time, id;
	bool operator==(const Origin &o) const { return time == o.time && id == o.id; }
};

struct Mark {
	uint8_t row;
	bool lost;
};

/** A value has two bits for each write: how often it counts, or that it is this session's login. 0 is no value. */
struct Record {
	uint8_t ballot; /* its rank among the replicas' */
	Origin origin;
	uint8_t value, born, set, deleted;
	Mark marks[HOLDERS];
};

struct Row {
	uint8_t number; /* rises at its holder; 0: there is no row */
	uint8_t id, holder;
	Origin base;
	uint8_t read, value, born, set, deleted;
	uint8_t floor; /* the drop floor when the copy was read */
	uint8_t last;  /* the time of its last write */
	bool born_here, frozen;
	uint8_t writes; /* the specification: a bit for each */
};

/** The specification. */
struct Write {
	Kind kind;
	uint8_t saw;
	bool in_doubt;
	uint8_t after; /* a bit for each delete that its node knew of */
};

struct State {
	Record replicas[REPLICAS];
	Row rows[HOLDERS][2], late;
	uint8_t numbers[HOLDERS];
	uint8_t floor, cuts, count;
	bool corrected;
	Write writes[WRITES];
	uint8_t listed, listed_in_doubt; /* bits of the losers, and of those among them that may have landed */
};

enum Verdict { LANDED, LOST, FORGOTTEN };

uint8_t byte(int n) { return static_cast<uint8_t>(n); }
uint8_t unit(int write) { return byte(1 << 2 * write); }
int times(uint8_t value, int write) { return value >> 2 * write & 3; }
uint8_t present(const State &s) { return byte(START + s.count * TICK); }

/** A quorum is named by the replica that it leaves out. */
const Record &greatest(const State &s, int without)
{
	const Record &a = s.replicas[(without + 1) % REPLICAS], &b = s.replicas[(without + 2) % REPLICAS];
	return a.ballot > b.ballot ? a : b;
}

void accept(State &s, Record r, int replicas)
{
	int used = 0;
	r.ballot = REPLICAS;
	for (int i = 0; i < REPLICAS; i++) {
		if (replicas >> i & 1)
			s.replicas[i] = r;
		used |= 1 << s.replicas[i].ballot;
	}
	for (Record &each : s.replicas)
		each.ballot = byte(__builtin_popcount(used & ((1 << each.ballot) - 1)));
}

class Model : public Explorer<State>
{
	/* ---- the specification ---- */

	void check_counter(const State &s, uint8_t value)
	{
		require(!s.listed || has("-moved"), "the increment of a replica loses");
		for (int i = 0; i < s.count; i++) {
			require(times(value, i) <= 1, "an increment counts twice");
			if (!s.writes[i].in_doubt && !(s.listed_in_doubt >> i & 1))
				require(times(value, i) != (s.listed >> i & 1),
					times(value, i) ? "a loser has landed" : "an increment is missing");
		}
	}

	/** Whether the clocks can tell that write A came before write B. */
	bool precedes(int a, int b) const { return (b - a) * TICK > (has("-slow") ? LAG : 0); }

	void check_session(const State &s, uint8_t value)
	{
		for (int i = 0; i < s.count; i++) {
			const Write &login = s.writes[i];
			if (login.kind != LOGIN)
				continue;
			bool must_live = !login.in_doubt && !(s.listed_in_doubt >> i & 1);
			for (int j = 0; j < s.count; j++) {
				const Write &w = s.writes[j];
				if (w.kind == DELETE && !w.in_doubt && (precedes(i, j) || w.saw == unit(i)))
					require(value != unit(i), "a session outlives its delete");
				if (w.kind == DELETE)
					must_live &= precedes(j, i) || login.after >> j & 1;
				else if (!precedes(j, i) && j != i)
					must_live &= w.saw == unit(i);
			}
			require(!must_live || value, "a delete ends a session that was born after it");
		}
	}

	void check(const State &s) override
	{
		for (int without = 0; without < REPLICAS && !s.rows[0]->number && !s.rows[1]->number; without++) {
			if (has("-sessions"))
				check_session(s, greatest(s, without).value);
			else
				check_counter(s, greatest(s, without).value);
		}
	}

	/* ---- the merge ---- */

	void raise(Record &r, uint8_t time, uint8_t id) const
	{
		r.origin = {std::max(byte(r.origin.time + 1), time), mutant == "sameid" ? r.origin.id : id};
	}

	void apply_delete(Record &r, const Row &w, uint8_t floor) const
	{
		const bool ends = (mutant == "bytime" ? r.origin.time : r.born) <= w.deleted || mutant == "always";
		r.deleted = std::max(r.deleted, w.deleted);
		if (w.deleted && ends && (r.value || w.deleted > std::max(r.origin.time, floor))) {
			r.value = r.set = 0;
			raise(r, w.deleted, w.id | MERGED);
		}
	}

	Verdict merge(Record &r, const Row &w, bool untouched) const
	{
		if (!w.value)
			return LANDED;
		if (w.born <= r.deleted && mutant != "revive")
			return LOST;
		if (untouched || (w.set && (w.set > r.origin.time || !r.value)) || mutant == "replace") {
			r.value = w.value;
			r.born = w.born;
		} else if (!w.set) {
			r.born = r.value ? r.born : w.born;
			r.value = byte(r.value + w.value - w.read);
		} else if (r.set <= w.set && r.value == w.read) {
			r.value = w.value;
			r.born = std::max(r.born, w.born);
		} else {
			return LOST;
		}
		r.set = std::max(r.set, w.set);
		raise(r, w.set, r.value == w.value || mutant == "rowid" ? w.id : w.id | MERGED);
		return LANDED;
	}

	Verdict evaluate(Record &r, const Row &w, uint8_t floor) const
	{
		Mark &mark = r.marks[mutant == "onemark" ? 0 : w.holder];
		if (mutant == "lastmark" ? mark.row == w.number : mark.row >= w.number && mutant != "nomark")
			return mark.lost ? LOST : LANDED;
		const bool untouched = r.origin == w.base;
		apply_delete(r, w, floor);
		/* A purge takes no mark of a later write. It has taken no delete of a value that is still there, and counters have none. */
		const bool keeps_mark = w.last > floor || mutant == "oldmark";
		const bool lives_on = r.value && (!has("-sessions") || r.born == w.born);
		if (w.floor < floor && !(untouched && w.base.time) && !(keeps_mark && lives_on) &&
		    mutant != "nofloor")
			return mutant == "surelost" ? LOST : FORGOTTEN;
		const Verdict verdict = merge(r, w, untouched);
		mark = {w.number, verdict == LOST};
		return verdict;
	}

	/* ---- ballots ---- */

	static int quorum(int without) { return 7 & ~(1 << without); }

	void cut_short(const State &s, const Record &r)
	{
		for (int i = 0; i < REPLICAS && has("-rivals") && s.cuts < (has("-twice") ? 2 : 1); i++) {
			State next = s;
			next.cuts++;
			accept(next, r, 1 << i);
			add(next);
		}
	}

	/** Adds the states in which the holder learns nothing, and leaves in S the one in which the ballot was accepted. */
	Verdict propose(State &s, const Row &w, int without)
	{
		Record r = greatest(s, without);
		const bool marked = r.marks[w.holder].row >= w.number;
		const Verdict verdict = evaluate(r, w, s.floor);
		cut_short(s, r);
		if (!marked || mutant != "unstable")
			accept(s, r, quorum(without));
		add(s);
		return verdict;
	}

	void correct_clock(State &s) const
	{
		s.corrected = true;
		Row &w = s.rows[0][0];
		if (mutant == "nolead")
			return;
		for (uint8_t *time : {&w.set, &w.deleted, &w.born}) {
			if (*time && (time != &w.born || w.born_here || mutant == "leadborn"))
				*time = byte(*time - LEAD);
		}
	}

	void land(State s, int holder, int without)
	{
		Row *rows = s.rows[holder];
		if (holder == 0 && has("-fast") && !s.corrected)
			correct_clock(s);
		rows[0].frozen = mutant != "nofreeze";
		const Row w = rows[0];
		const Verdict verdict = propose(s, w, without);
		s.listed |= verdict != LANDED ? w.writes : 0;
		s.listed_in_doubt |= verdict == FORGOTTEN ? w.writes : 0;
		rows[0] = rows[1];
		rows[1] = {};
		if (has("-purge") && !s.late.number)
			s.late = w;
		add(s);
	}

	/* ---- clients ---- */

	/** Notes the next write, which finds VALUE and the time DELETED, and changes VALUE. */
	Kind begin(State &s, uint8_t &value, uint8_t deleted, bool deletes) const
	{
		const Kind kind = !has("-sessions") ? INCREMENT : deletes ? DELETE : value ? WRITE_BACK : LOGIN;
		const bool follows = kind == LOGIN && s.count > 0 && deleted == present(s);
		s.writes[s.count] = {kind, kind == INCREMENT ? byte(0) : value, false,
				     byte(follows ? 1 << (s.count - 1) : 0)};
		value = byte(kind == DELETE ? 0 : kind == WRITE_BACK ? value : value + unit(s.count));
		s.count++;
		return kind;
	}

	void write_strongly(State s, int without, bool deletes)
	{
		Record r = greatest(s, without);
		const Kind kind = begin(s, r.value, r.deleted, deletes);
		const uint8_t now = std::max(present(s), byte(r.origin.time + 1));
		r.origin = {now, s.count};
		r.born = kind == WRITE_BACK && mutant != "reborn" ? r.born : now;
		r.set = kind == LOGIN || kind == WRITE_BACK ? now : r.set;
		r.deleted = kind == DELETE ? now : mutant == "dropdeleted" ? byte(0) : r.deleted;
		if (mutant == "dropmarks")
			r.marks[0] = r.marks[1] = {};
		State doubted = s;
		doubted.writes[s.count - 1].in_doubt = true;
		cut_short(doubted, r);
		accept(s, r, quorum(without));
		add(s);
	}

	static Row &open_row(State &s, int holder)
	{
		const Record &copy = s.replicas[holder];
		const Row first = s.rows[holder][0];
		Row &w = s.rows[holder][first.frozen];
		if (w.number)
			return w;
		w.holder = byte(holder);
		w.base = first.number ? Origin{std::max(byte(first.base.time + 1), first.set), first.id}
				      : copy.origin;
		w.read = w.value = first.number ? first.value : copy.value;
		w.born = first.number ? first.born : copy.born;
		w.floor = first.number ? first.floor : s.floor;
		return w;
	}

	void hold(State s, int holder, bool deletes)
	{
		Row &w = open_row(s, holder);
		const uint8_t deleted = std::max({s.replicas[holder].deleted, s.rows[holder]->deleted, w.deleted});
		const bool was_absent = !w.value;
		w.writes |= byte(1 << s.count);
		const Kind kind = begin(s, w.value, deleted, deletes);
		const int skew = holder != 0 ? 0 : has("-slow") ? -LAG : has("-fast") && !s.corrected ? LEAD : 0;
		const uint8_t wall = byte(present(s) + skew);
		const uint8_t now =
			mutant == "walltime" ? wall : std::max(wall, byte(std::max(w.born, deleted) + 1));
		w.id = s.count;
		w.last = now;
		w.number = mutant == "wallnumber" ? wall : ++s.numbers[holder];
		if (was_absent || mutant == "heldreborn") {
			w.born = now;
			w.born_here = true;
		}
		if (kind == DELETE) {
			w.deleted = now;
			w.set = w.read = 0;
		} else if (kind != INCREMENT) {
			w.set = now;
		}
		add(s);
	}

	void purge(State s, int without)
	{
		Record r = greatest(s, without);
		if (!r.value)
			r = {};
		r.deleted = 0;
		r.marks[0] = r.marks[1] = {};
		s.floor = byte(present(s) + TICK / 2);
		accept(s, r, 7);
		add(s);
	}

	void expand(const State &s) override
	{
		const bool goes_on = s.count < (has("-long") ? WRITES : WRITES - 1);
		const bool blocks = s.rows[1]->number || (s.rows[0]->number && !has("-moved"));
		for (int deletes = 0; goes_on && deletes <= has("-sessions"); deletes++) {
			for (int holder = 0; holder < HOLDERS; holder++)
				hold(s, holder, deletes);
			for (int without = 0; without < REPLICAS; without++)
				write_strongly(s, without, deletes);
		}
		for (int without = 0; without < REPLICAS; without++) {
			for (int holder = 0; holder < HOLDERS; holder++) {
				if (s.rows[holder]->number)
					land(s, holder, without);
			}
			if (State next = s; s.late.number)
				propose(next, s.late, without);
			if (has("-purge") && !s.floor && (!blocks || mutant == "noblock"))
				purge(s, without);
		}
	}
};

} // namespace

int main(int argc, char **argv)
{
	const std::set<std::string> mutants = {
		"replace",     /* a row's result replaces what others have written */
		"nomark",      /* a row that has landed is merged again */
		"onemark",     /* the holders share a mark */
		"lastmark",    /* a mark stops only its own row, and not the earlier ones */
		"dropmarks",   /* a strong write does not carry the marks on */
		"unstable",    /* a mark's verdict is repeated although no quorum may have that record */
		"nofreeze",    /* a write joins a row that was sent */
		"sameid",      /* a merge raises only the time of the origin */
		"rowid",       /* a merged value gets the origin that the row's own result would have */
		"noblock",     /* a replica's row does not block the purge */
		"nofloor",     /* a row from before a purge lands as usual */
		"oldmark",     /* it does so if its value lives on, although its mark may be gone */
		"surelost",    /* such a row is listed as one that has certainly not landed */
		"bytime",      /* a delete spares a value that was written after it */
		"always",      /* a delete also ends a value that was born after it */
		"revive",      /* a row lands although its value was born before a delete */
		"reborn",      /* a strong write-back is a birth */
		"heldreborn",  /* a held one is */
		"dropdeleted", /* a strong write does not carry the time of the last delete on */
		"nolead",      /* a holder whose clock was ahead does not correct its rows */
		"leadborn",    /* it also corrects a birth that it has only read */
		"wallnumber",  /* rows are numbered by a clock that can be set back */
		"walltime",    /* a held write may be dated before the birth or the delete that it has seen */
	};
	return Model().run(argc, argv,
			   {"-sessions", "-long", "-rivals", "-twice", "-purge", "-moved", "-fast", "-slow"},
			   mutants);
}
