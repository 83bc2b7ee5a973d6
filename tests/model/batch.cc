/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An exhaustive model of a batch read (replication/txn/batch_read.h) of two keys on three replicas.
 *
 * Each key gets two writes, which reach any replicas in any order, perhaps as weak copies. A crash takes back what is not durable. A key's
 * value is the greatest version that a quorum has held strongly and durably. The reader must return the values of one instant of its run.
 *
 * The reader is on replica 0. It asks replica 1 for both keys or, with -apart, replica 2 for the second one.
 *
 * With -cold, the copies of replica 1 enter and leave its memory at any time, and it replies only while it has them all.
 *
 * With -gaps, a copy that does not count leaves only its key unsettled. After the round that key is read strongly, and then one more
 * round confirms the other key.
 *
 * usage: kvmodel_batch [-max STATES] [-apart] [-weak] [-crash] [-cold] [-gaps] [-mut NAME]
 * Exit status: 0 no violation, 1 violation, 2 usage, 4 undecided.
 */
#include "tests/model/explore.hh"

namespace
{

constexpr int KEYS = 2, REPLICAS = 3, VERSIONS = 3;

const std::set<std::string> MUTANTS = {
	"one",         /* only the own copies are read */
	"once",        /* there is no second round */
	"skip",        /* the second round leaves out several sources */
	"weak",        /* weak copies count */
	"dirty",       /* copies that are not durable count */
	"absent",      /* a key that is not in memory counts as absent */
	"piecemeal",   /* a key is reported as it was when it was loaded */
	"unconfirmed", /* no round follows the strong read */
	"alone",       /* that round reads only the own copy */
};

int pair_bit(const uint8_t values[KEYS]) { return 1 << (values[0] * VERSIONS + values[1]); }

struct Copy {
	uint8_t version, weak;
	uint8_t unsynced; /* a newer version in memory, or 0 */
};

struct State {
	Copy copies[KEYS][REPLICAS];
	uint8_t holders[KEYS][VERSIONS]; /* bits of replicas, for the versions above the value */
	uint8_t values[KEYS];
	uint8_t round, pending; /* pending: bits of replicas */
	uint8_t cold;           /* bits of keys that replica 1 has only on its disk */
	uint8_t reported;       /* "piecemeal": bits of keys that it has put into its reply */
	uint8_t unsettled;      /* bits of keys */
	uint8_t confirms;       /* the unsettled key has been read strongly */
	uint8_t seen[KEYS];
	uint16_t were_true; /* bits of the pairs of values that the keys have had since the reader began */
};

class Model : public Explorer<State>
{
	void check(const State &s) override
	{
		require(s.round < 3 || s.were_true & pair_bit(s.seen), "the keys never had these values together");
	}

	bool may_return(const State &s, const uint8_t pair[KEYS]) const
	{
		int other = (pair[0] != s.seen[0]) + (pair[1] != s.seen[1]);
		return other == 0 || (other == 1 && has("-gaps") && !s.confirms);
	}

	void note(State s)
	{
		if (s.round > 0)
			s.were_true |= uint16_t(pair_bit(s.values));

		/* A settled key keeps its value, so other pairs would only multiply the states. */
		for (uint8_t a = 0; a < VERSIONS; a++) {
			for (uint8_t b = 0; b < VERSIONS; b++) {
				const uint8_t pair[KEYS] = {a, b};
				if (!may_return(s, pair))
					s.were_true &= uint16_t(~pair_bit(pair));
			}
		}
		add(s);
	}

	void store(State s, int k, int r, uint8_t version, bool weak)
	{
		s.copies[k][r] = Copy{version, weak, 0};
		if (!weak && version > s.values[k])
			s.holders[k][version] |= uint8_t(1 << r);
		if (__builtin_popcount(s.holders[k][version]) > REPLICAS / 2) {
			s.values[k] = version;
			std::memset(s.holders[k], 0, version + 1u);
		}
		note(s);
	}

	/** Only the first key has faults, which keeps the states few. */
	void write(const State &s, int k, int r)
	{
		for (uint8_t version = uint8_t(s.copies[k][r].version + 1); version < VERSIONS; version++) {
			store(s, k, r, version, false);
			if (k == 0 && has("-weak"))
				store(s, k, r, version, true);
			if (k == 0 && has("-crash")) {
				State n = s;
				n.copies[k][r].unsynced = s.copies[k][r].unsynced ? 0 : version;
				add(n);
			}
		}
	}

	int other_of(int k) const { return has("-apart") ? 1 + k : 1; }

	/** False if the reader gives up. */
	bool read(State &s, int r) const
	{
		for (int k = 0; k < KEYS; k++) {
			const Copy &copy = s.copies[k][r];
			uint8_t version = copy.unsynced ? copy.unsynced : copy.version;
			if (r != 0 && r != other_of(k))
				continue;
			if ((r == 1 && s.reported & 1 << k) || s.unsettled & 1 << k)
				continue;

			bool is_cold = r == 1 && s.cold & 1 << k;
			if (is_cold)
				version = 0;
			if (s.round == 0)
				s.seen[k] = version;

			bool counts = version == s.seen[k] && (!is_cold || mutant == "absent") &&
				      (!copy.weak || mutant == "weak") && (!copy.unsynced || mutant == "dirty");
			if (counts)
				continue;

			/* Two unsettled keys are a double collect of strong reads, which txn.cc explores. */
			if (!has("-gaps") || s.unsettled)
				return false;
			s.unsettled = uint8_t(1 << k);
		}
		return true;
	}

	void load_or_evict(State s, int k)
	{
		bool loads_for_reader = s.cold & 1 << k && s.pending & 1 << 1;
		if (mutant == "piecemeal" && loads_for_reader && s.copies[k][1].version == s.seen[k])
			s.reported |= uint8_t(1 << k);
		s.cold ^= uint8_t(1 << k);
		add(s);
	}

	void read_strongly(State s)
	{
		int k = __builtin_ctz(s.unsettled);
		s.seen[k] = s.values[k];
		s.confirms = true;
		s.round = mutant == "unconfirmed" ? 3 : 2;
		s.pending = uint8_t(mutant == "alone" ? 1 << 0 : 1 << 0 | 1 << other_of(1 - k));
		note(s);
	}

	void next_round(State s)
	{
		if (s.unsettled && !s.confirms) {
			read_strongly(s);
			return;
		}

		bool ends = s.confirms || s.round == (mutant == "once" ? 1 : 2);
		if (!ends && !read(s, 0))
			return;
		ends |= mutant == "one" || (s.round == 1 && (!has("-apart") || mutant == "skip"));
		s.pending = uint8_t(1 << other_of(0) | 1 << other_of(1));

		/* The own copies have left a key unsettled, so the other has had its round. */
		if (s.round > 0 && s.unsettled && !s.confirms)
			s.pending = 0;
		else
			s.round = ends ? 3 : uint8_t(s.round + 1);
		note(s);
	}

	void expand(const State &s) override
	{
		if (s.round == 3)
			return;
		if (s.pending == 0)
			next_round(s);
		for (int k = 0; k < KEYS && has("-cold"); k++)
			load_or_evict(s, k);
		for (int r = 0; r < REPLICAS; r++) {
			for (int k = 0; k < KEYS; k++)
				write(s, k, r);
			State n = s;
			n.pending &= uint8_t(~(1 << r));
			if (n.pending != s.pending && read(n, r))
				add(n);
		}
	}
};

} // namespace

int main(int argc, char **argv)
{
	return Model().run(argc, argv, {"-apart", "-weak", "-crash", "-cold", "-gaps"}, MUTANTS);
}
