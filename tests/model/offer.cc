/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An exhaustive model of an offer (replication/replica/offer.h): a coordinator, a replica, and one leaf with two keys.
 *
 * The register's model lets a replica answer from its durable record. So an offer changes nothing there if a replica that takes one
 * always gets that record, and this is what is checked. Both nodes write, sync and purge in any order. An offer is about key 0, and
 * arrives at any later time, any number of times. The replica also crashes, loses the partition, and builds its digest while it writes.
 *
 * A keyed hash is modelled as one bit for each key and record, so that no two leaves have the same XOR.
 *
 * usage: kvmodel_offer [-max STATES] [-mut NAME]
 * Exit status: 0 no violation, 1 violation, 2 usage, 4 undecided.
 */
#include "tests/model/explore.hh"

namespace
{

constexpr int KEYS = 2;

/** MARKED is NEW as a weak copy, or with a fencing token. Key 1 is only ever ABSENT or OLD. */
enum Record : uint8_t { ABSENT, OLD, NEW, MARKED };

const std::set<std::string> MUTANTS = {
	"blind",   /* the digests are not compared */
	"stored",  /* a digest outlives a crash */
	"dirty",   /* an offer is taken although the key has a write in flight */
	"unkeyed", /* a user finds a record whose hash cancels a change of another key */
	"late",    /* the digest is taken after the coordinator's own write */
	"marks",   /* the hash leaves out whether a copy is weak or fenced */
	"build",   /* a build misses the writes beside it */
	"early",   /* a digest is used before it is built */
	"drop",    /* a digest outlives the removal of its partition */
};

struct State {
	uint8_t own[KEYS]; /* the coordinator's records, durable or not */
	uint8_t offered, offered_head, offered_digest;
	uint8_t memory[KEYS], disk[KEYS]; /* the replica's */
	uint8_t built;                    /* the keys below it are in `digest` */
	uint8_t digest;
};

class Model : public Explorer<State>
{
	uint8_t hash(int key, uint8_t record) const
	{
		if (record == ABSENT)
			return 0;
		if (key == 1 && mutant == "unkeyed")
			return hash(0, OLD) ^ hash(0, NEW);
		if (record == MARKED && mutant == "marks")
			record = NEW;
		return uint8_t(1 << (key * MARKED + record));
	}

	bool takes_offer(const State &s) const
	{
		if (!s.offered || (s.built < KEYS && mutant != "early"))
			return false;
		if (s.memory[0] != s.disk[0] && mutant != "dirty")
			return false;
		return s.digest == s.offered_digest || mutant == "blind";
	}

	void check(const State &s) override
	{
		require(!takes_offer(s) || s.offered_head == s.disk[0], "the replica confirms what its disk lacks");
	}

	void offer(State s, uint8_t head)
	{
		s.offered = 1;
		s.offered_head = head;
		s.offered_digest = hash(0, s.own[0]) ^ hash(1, s.own[1]);
		add(s);
	}

	void coordinator_writes(State s, int key, uint8_t record)
	{
		uint8_t head = s.own[0];
		s.own[key] = record;
		add(s);
		if (mutant == "late")
			offer(s, head);
	}

	void replica_writes(State s, int key, uint8_t record)
	{
		bool missed = s.built < KEYS && mutant == "build";
		if (key < s.built && !missed)
			s.digest ^= hash(key, s.memory[key]) ^ hash(key, record);
		s.memory[key] = record;
		add(s);
	}

	void sync(State s, int key)
	{
		s.disk[key] = s.memory[key];
		add(s);
	}

	void build(State s)
	{
		s.digest ^= hash(s.built, s.memory[s.built]);
		s.built++;
		add(s);
	}

	void crash(State s)
	{
		std::memcpy(s.memory, s.disk, KEYS);
		if (mutant != "stored")
			s.built = s.digest = 0;
		add(s);
	}

	void drop(State s)
	{
		std::memset(s.memory, ABSENT, KEYS);
		std::memset(s.disk, ABSENT, KEYS);
		if (mutant != "drop")
			s.built = s.digest = 0;
		add(s);
	}

	void expand(const State &s) override
	{
		for (int key = 0; key < KEYS; key++) {
			for (uint8_t record = ABSENT; record <= (key == 0 ? MARKED : OLD); record++) {
				coordinator_writes(s, key, record);
				replica_writes(s, key, record);
			}
			sync(s, key);
		}

		if (s.built < KEYS)
			build(s);
		offer(s, s.own[0]);
		crash(s);
		drop(s);
	}
};

} // namespace

int main(int argc, char **argv) { return Model().run(argc, argv, {}, MUTANTS); }
