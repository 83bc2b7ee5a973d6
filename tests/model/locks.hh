/* SPDX-License-Identifier: Apache-2.0 */
/* The scenario and the state of the model of locks (locks.cc), and what one replica or one record does with a request. */
#ifndef KV_MODEL_LOCKS_HH
#define KV_MODEL_LOCKS_HH

#include <bit>
#include <cstdint>
#include <string>
#include <type_traits>

/* clang-format off */
#define MUTANTS(X) \
	X(volatile_lock)  /* a restart forgets locks */ \
	X(volatile_read)  /* a restart forgets the locks of keys that are only read */ \
	X(no_floor)       /* after a restart, the reply to a LOCK leaves out the boot floor */ \
	X(steal)          /* a LOCK replaces another holder */ \
	X(promise)        /* a locked replica promises */ \
	X(ride)           /* it gives the next ballot's promise when it acknowledges a version that it has */ \
	X(accept)         /* it stores an ACCEPT or a COPY */ \
	X(push)           /* it stores a PUSH */ \
	X(unequal)        /* a lock counts although the copies under it differ */ \
	X(weak_base)      /* a lock counts although a copy under it is weak */ \
	X(low)            /* the write's version is above the copies only */ \
	X(same_attempt)   /* a coordinator releases, and locks again for the same attempt */ \
	X(overrule)       /* a DECIDE replaces an ABORT */ \
	X(hasty)          /* APPLY is sent before the decision */ \
	X(any_base)       /* APPLY adds its delta to any lower copy */ \
	X(obedient)       /* APPLY stores nothing below a promise */ \
	X(any_holder)     /* a RELEASE or APPLY ends the lock of another attempt */ \
	X(early_release)  /* a key that is only read is released before the decision */ \
	X(doubt)          /* a coordinator releases although its DECIDE may still arrive */ \
	X(no_abort)       /* a replica releases an undecided holder without aborting it */ \
	X(passive)        /* a replica never ends its own lock */ \
	X(blind_read)     /* a READ ignores the lock */ \
	X(old_lookup)     /* a READ relies on a lookup that began before it arrived */ \
	X(finished_read)  /* a READ takes a finished holder for an undecided one */ \
	X(early_finish)   /* the record is finished when one replica has the write */ \
	X(old_read)       /* or after a strong read that began before the decision */ \
	X(no_catch_up)    /* a replica simply releases a finished holder */ \
	X(early_catch_up) /* it reads the quorum before it looks up the record */ \
	X(strong_catch_up) /* it stores what it finds as a strong copy, whatever it has promised */ \
	X(polite)         /* locked replicas do not answer that read */ \
	X(vanish)         /* an expired record looks like a new one */ \
	X(eager)          /* a record is reused before a quorum has the write */ \
	X(unsure)         /* or while a DECIDE may still arrive */ \
	X(lower)          /* a DECIDE or ABORT replaces a higher number */ \
	X(below)          /* a holder below the record's number counts as aborted */ \
	X(above)          /* a holder above it counts as finished */ \
	X(compare)        /* an old member answers the comparison under a lock */ \
	X(compare_lookup) /* or once it has found the holder undecided */ \
	X(old_epoch)      /* a LOCK of an older epoch is granted */ \
	X(half_joint)     /* in the joint epoch, a lock needs only the old members */ \
	X(leave)          /* an old member discards its locks when the move begins */ \
	X(seal)           /* a replica seals the attempt time of its lock */ \
	X(sealed_lock)    /* it grants a lock at or below its seal */ \
	X(undated)        /* a write's version may be below its attempt time */ \
	X(sealed_apply)   /* APPLY stores at or below the seal */ \
	X(purge)          /* a locked replica removes a tombstone */ \
	X(exact)          /* a write on an absent base is stored only where the key is absent */
/* clang-format on */

#define MUTANT_ENUMERATOR(name) name,
enum class Mutant : uint8_t { none, MUTANTS(MUTANT_ENUMERATOR) };

constexpr int OPS_MAX = 6, REPLICAS_MAX = 4;

/*
 * An operation makes at most one version, so its number, from 1, names that version and its attempt too.
 * Version 0 is a key that was never written. FLOOR is the purge's floor, and the copy of a replica that has removed its tombstone.
 */
using Id = uint8_t;
constexpr Id FLOOR = OPS_MAX + 1;

/** A value is the set of the writes that it was built on. Each write runs once, so a subset is an ancestor. */
using Value = uint8_t;

/** A set of replicas. A move replaces replica 0 with NEWCOMER. */
using Set = unsigned;
constexpr int NEWCOMER = 3;
constexpr Set OLD_SET = 0b0111, NEW_SET = 0b1110;

enum Epoch : uint8_t { OLD, JOINT, NEW };
enum Phase : uint8_t {
	IDLE,
	LOCKING,
	PROPOSED,
	DECIDED,
	ABANDONED,
	JOINING,
	COMPARING,
	READING,
	PREPARING,
	WRITING,
	DONE
};
enum Verdict : uint8_t { OPEN, ABORTED, COMMITTED, FINISHED, EXPIRED };
enum Fault : uint8_t { NO_FAULT, STALE, FORKED, UNCOMMITTED, TWO_VALUES };

struct Scenario {
	std::string kinds = " "; /* the letter of each operation, by Id */
	Mutant mutant = Mutant::none;
	bool crash = false, push = false, expire = false, reuse = false, purge = false, whole = false;
	bool moves = false;

	Id ops() const { return Id(kinds.size() - 1); }
	int replicas() const { return moves ? 4 : 3; }
};

inline Scenario scenario;

inline bool mutant(Mutant m) { return scenario.mutant == m; }
inline char kind(int o) { return scenario.kinds[size_t(o)]; }
inline bool is_txn(int o) { return kind(o) == 'T' || kind(o) == 'E' || kind(o) == 'V'; }
inline bool deletes(int o) { return kind(o) == 'D' || kind(o) == 'E'; }
inline bool writes(int o) { return kind(o) == 'T' || kind(o) == 'P' || deletes(o); }

constexpr uint8_t bit(int i) { return uint8_t(1 << i); }
constexpr bool includes(unsigned set, unsigned subset) { return (set & subset) == subset; }

constexpr Set members(int epoch) { return (epoch == NEW ? 0 : OLD_SET) | (epoch == OLD ? 0 : NEW_SET); }

constexpr bool is_quorum(int epoch, Set set)
{
	bool of_old = std::popcount(set & OLD_SET) >= 2, of_new = std::popcount(set & NEW_SET) >= 2;
	return (epoch == NEW || of_old) && (epoch == OLD || of_new);
}

/** What an operation has heard from one replica in its present round. It is kept in the Replica, so that replicas are symmetric. */
struct Reply {
	uint8_t given : 1, weak : 1;
	uint8_t copy : 3;
	uint8_t above : 3; /* LOCK: the highest of the copy and the promise */
	uint8_t due : 5;   /* the replica may answer the READ or the comparison, whatever lock it holds by then */
	uint8_t stored_in : 3; /* the epochs in which it could acknowledge the APPLY */
};

struct Replica {
	Id copy, promise, holder;
	uint8_t weak;
	Id latest; /* the lock that a restart may bring back */
	Id found;  /* 1 + the copy that the catch-up for the holder has found, or 0 */
	Epoch epoch;
	uint8_t sealed;
	uint8_t seen_open; /* old_lookup: a lookup has found the holder undecided */
	Id boot_floor;     /* no_floor */
	Reply replies[OPS_MAX + 1];
};

struct Version {
	uint8_t rank; /* the order of versions; a derived one may tie with another */
	Value value;
	uint8_t tombstone : 1;
	uint8_t stored : 7; /* by some replica at some time */
};

struct Record {
	Id number;
	Verdict verdict;
};

struct Op {
	Phase phase;
	Epoch epoch;
	Id target;                         /* a transaction's base, or the version in an ACCEPT or COPY */
	Value floor;                       /* the latest value when the operation began */
	uint8_t applies : 1, releases : 1; /* APPLY and RELEASE have been sent */
	uint8_t is_old : 1;                /* the attempt time is at or below FLOOR */
	uint8_t was_read : 1;              /* a strong read stands in for the acknowledgements of APPLY */
	uint8_t differs : 4;               /* the comparison has found a difference */
	Record record;
};

struct State {
	Replica replicas[REPLICAS_MAX];
	Version versions[FLOOR + 1];
	Op ops[OPS_MAX + 1];
	Value latest; /* the latest value that an operation has returned or committed */
	Epoch epoch;
	uint8_t joined;  /* the newcomer has its promise floor */
	uint8_t in_step; /* the purge may remove the tombstone */
	Fault fault;
	uint8_t unused[2];

	int rank(Id v) const { return versions[v].rank; }
	Value value(Id v) const { return versions[v].value; }
	Id higher(Id a, Id b) const { return rank(b) > rank(a) ? b : a; }

	void require(bool holds, Fault otherwise)
	{
		if (!holds && !fault)
			fault = otherwise;
	}
};

static_assert(std::has_unique_object_representations_v<State>);

/* The record of an attempt. Reused records are all that of operation 0, which does not exist. */

inline Record &record_of(State &s, Id t) { return s.ops[scenario.reuse ? 0 : t].record; }

inline Verdict look_up(const State &s, Id t)
{
	const Record &record = s.ops[scenario.reuse ? 0 : t].record;
	if (record.verdict == EXPIRED)
		return FINISHED;
	if (t < record.number)
		return mutant(Mutant::below) ? ABORTED : FINISHED;
	if (t > record.number)
		return mutant(Mutant::above) && record.number ? FINISHED : OPEN;
	return record.verdict;
}

/** DECIDE or ABORT. False if the record stays as it is. */
inline bool settle(State &s, Id t, Verdict verdict)
{
	Record &record = record_of(s, t);
	bool replaces = t > record.number || (t < record.number && mutant(Mutant::lower));
	bool overrules = t == record.number && record.verdict == ABORTED && mutant(Mutant::overrule);
	if (record.verdict == EXPIRED || (!replaces && !overrules))
		return false;
	record = {t, verdict};
	return true;
}

/* A replica. */

inline bool takes_part(const State &s, int r) { return r != NEWCOMER || s.joined; }

inline void learn_epoch(Replica &replica, int r, Epoch epoch)
{
	if (epoch <= replica.epoch)
		return;
	replica.epoch = epoch;
	if (r == 0 && (epoch == NEW || mutant(Mutant::leave)))
		replica.holder = replica.latest = replica.found = 0;
}

/** Whether replica R serves a request of EPOCH. */
inline bool admits(State &s, int r, Epoch epoch)
{
	if (!(members(epoch) & bit(r)) || !takes_part(s, r) || epoch < s.replicas[r].epoch)
		return false;
	learn_epoch(s.replicas[r], r, epoch);
	return true;
}

inline bool is_sealed(const State &s, const Replica &replica, Id v)
{
	return replica.sealed && s.rank(v) <= s.rank(FLOOR);
}

inline void store(State &s, Replica &replica, Id v, bool weak)
{
	for (Id other = 1; other <= OPS_MAX; other++)
		s.require(other == v || !s.versions[other].stored || s.rank(other) != s.rank(v), TWO_VALUES);
	s.versions[v].stored = true;
	replica.copy = v;
	replica.weak = weak;
	if (s.rank(replica.promise) <= s.rank(v))
		replica.promise = 0;
}

inline bool is_below_promise(const State &s, const Replica &replica, Id v)
{
	return s.rank(v) < s.rank(s.higher(replica.promise, replica.boot_floor));
}

inline bool on_prepare(State &s, Replica &replica, Id ballot)
{
	bool rides = mutant(Mutant::ride) && replica.copy && !replica.weak && !is_txn(replica.copy);
	if (replica.holder && !mutant(Mutant::promise) && !rides)
		return false;
	if (is_sealed(s, replica, ballot) || is_below_promise(s, replica, ballot) ||
	    s.rank(ballot) <= s.rank(replica.copy))
		return false;
	replica.promise = ballot;
	return true;
}

/** ACCEPT and COPY. */
inline bool on_accept(State &s, Replica &replica, Id v)
{
	if (replica.copy == v)
		return !replica.weak;
	if (replica.holder && !mutant(Mutant::accept))
		return false;
	if (is_sealed(s, replica, v) || is_below_promise(s, replica, v) || s.rank(v) <= s.rank(replica.copy))
		return false;
	store(s, replica, v, false);
	return true;
}

/** The newer version wins, but below a promise the copy is weak. */
inline void store_newer(State &s, Replica &replica, Id v)
{
	if (s.rank(v) > s.rank(replica.copy))
		store(s, replica, v, is_below_promise(s, replica, v));
}

inline void on_push(State &s, Replica &replica, Id v)
{
	if ((!replica.holder || mutant(Mutant::push)) && !is_sealed(s, replica, v))
		store_newer(s, replica, v);
}

inline bool on_lock(const State &s, Replica &replica, Id t)
{
	if (replica.holder && replica.holder != t && !mutant(Mutant::steal))
		return false;
	if (replica.sealed && s.ops[t].is_old && !mutant(Mutant::sealed_lock))
		return false;
	replica.holder = t;
	replica.latest = scenario.crash ? t : 0;
	return true;
}

inline void on_release(Replica &replica, Id t)
{
	if (replica.holder == t || mutant(Mutant::any_holder))
		replica.holder = replica.found = replica.seen_open = 0;
}

inline void store_write(State &s, Replica &replica, Id t)
{
	Id base = s.ops[t].target;
	bool is_absent = replica.copy == 0 || replica.copy == FLOOR;
	bool is_lower = is_absent || s.rank(replica.copy) < s.rank(t);
	bool is_on_absent = scenario.purge && (base == 0 || base == FLOOR);
	if (is_sealed(s, replica, t) && !mutant(Mutant::sealed_apply))
		return;
	if (is_below_promise(s, replica, t) && mutant(Mutant::obedient))
		return;

	if (is_on_absent && mutant(Mutant::exact)) {
		if (is_absent)
			store(s, replica, t, false);
	} else if (is_on_absent || scenario.whole) {
		if (is_lower)
			store(s, replica, t, false);
	} else if (replica.copy == base || (is_lower && mutant(Mutant::any_base))) {
		s.require((s.value(replica.copy) | bit(t)) == s.value(t), TWO_VALUES);
		store(s, replica, t, false);
	}
}

inline void on_apply(State &s, Replica &replica, Id t)
{
	if (writes(t))
		store_write(s, replica, t);
	on_release(replica, t);
}

/** The highest copy in SET. */
inline Id highest_copy(const State &s, Set set)
{
	Id highest = 0;
	for (int r = 0; r < REPLICAS_MAX; r++)
		if (set & bit(r))
			highest = s.higher(highest, s.replicas[r].copy);
	return highest;
}

/** Ends the lock of a finished holder, after a read of a quorum has FOUND that copy. */
inline void catch_up(State &s, Replica &replica, Id found)
{
	Id before = replica.copy;
	if (!is_sealed(s, replica, found))
		store_newer(s, replica, found);
	if (replica.copy != before && mutant(Mutant::strong_catch_up))
		replica.weak = false;
	on_release(replica, replica.holder);
}

#endif
