/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A model of the locks of transactions on the three replicas of one key, beside ballots, strong reads, repair, restarts, a move and a
 * purge. A transaction's record is an atomic register. locks.hh has the state, the rules of a replica and the seeded bugs.
 *
 * A request that has been sent may arrive at any replica, at any later time, any number of times or never. Each replica answers at
 * its own time. A coordinator acts as soon as it has a quorum, which loses nothing, because its next requests may be late. A ballot
 * takes any place among the versions, so clocks may be wrong.
 *
 * The values that are returned or committed must form one chain. An operation must see the latest value as of its beginning, and a
 * transaction the latest as of its decision. Every key of a transaction then changes at that one instant, so one key is enough to show
 * strict serializability and atomicity. A version must have one value. And in every state, with all coordinators dead and any one
 * replica down, the others must be able to end their locks, and then have the latest value.
 *
 * usage: kvmodel_locks OPERATION... [OPTION...] [-mut NAME] [-max STATES | -sim WALKS [-seed N]]
 *   T, E, V   an attempt of a transaction that changes the key, deletes it, or only reads it
 *   P, D      a ballot that changes the key, or deletes it
 *   C         a ballot whose condition fails, or that of a strong read
 *   G         a strong read, with its write-back
 *   X         a move to a set with one other member
 *   -crash    replicas restart            -push    repair pushes any version that was ever stored
 *   -expire   records expire              -reuse   the attempts share one record
 *   -purge    one purge                   -whole   no write is a delta
 * Exit status: 0 no violation, 1 violation, 2 usage, 4 undecided.
 *
 * In a trace, "2w/p3/L1" is a replica with a weak copy of the version of operation 2, a promise to operation 3 and the lock of operation 1.
 */
#include "tests/model/locks.hh"

#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <map>

#include "tests/model/tracer.hh"

namespace
{

template <typename Predicate> Set replicas_where(Predicate holds)
{
	Set set = 0;
	for (int r = 0; r < scenario.replicas(); r++)
		if (holds(r))
			set |= bit(r);
	return set;
}

Set replied(const State &s, Id o)
{
	return replicas_where([&](int r) { return s.replicas[r].replies[o].given; });
}

void note_reply(State &s, int r, Id o)
{
	Replica &replica = s.replicas[r];
	replica.replies[o] = {};
	replica.replies[o].given = true;
	replica.replies[o].weak = replica.weak & 1;
	replica.replies[o].copy = replica.copy & 7;
}

void note_acknowledgement(State &s, int r, Id o)
{
	s.replicas[r].replies[o] = {};
	s.replicas[r].replies[o].given = true;
}

void enter(State &s, Id o, Phase phase)
{
	s.ops[o].phase = phase;
	for (Replica &replica : s.replicas)
		replica.replies[o] = {};
}

Id highest_reply(const State &s, Id o, Set set)
{
	Id highest = 0;
	for (int r = 0; r < REPLICAS_MAX; r++)
		if (set & bit(r))
			highest = s.higher(highest, s.replicas[r].replies[o].copy);
	return highest;
}

/** Those that have shown O a strong copy of V. Whatever is at or below a drop floor counts as the absent key. */
Set holders(const State &s, Id o, Id v)
{
	return replicas_where([&](int r) {
		const Reply &reply = s.replicas[r].replies[o];
		if (v == FLOOR)
			return reply.given && s.rank(reply.copy) <= s.rank(FLOOR);
		return reply.given && reply.copy == v && (!reply.weak || (is_txn(o) && mutant(Mutant::weak_base)));
	});
}

/** Calls VISIT with each state in which the version of O has a rank above ABOVE. Only ballots are unique. */
template <typename Visit> void for_each_rank(const State &s, Id o, int above, Visit visit)
{
	int top = 0;
	unsigned ties = 0;
	for (Id v = 1; v <= FLOOR; v++) {
		top = std::max(top, s.rank(v));
		if (v <= scenario.ops() && (is_txn(o) || is_txn(v)))
			ties |= bit(s.rank(v));
	}
	for (Id v = 1; v <= scenario.ops() && !is_txn(o); v++)
		if (!is_txn(v))
			ties &= ~unsigned(bit(s.rank(v)));

	for (int rank = above + 1; rank <= top + 1; rank++) {
		State n = s;
		n.versions[o].rank = uint8_t(rank);
		if (ties & bit(rank))
			visit(n);
		for (Id v = 1; v <= FLOOR; v++)
			if (v != o && n.rank(v) >= rank)
				n.versions[v].rank++;
		visit(n);
	}
}

void build_on(State &s, Id o, Id base)
{
	s.versions[o].value = writes(o) ? s.value(base) | bit(o) : s.value(base);
	s.versions[o].tombstone = writes(o) ? deletes(o) : s.versions[base].tombstone;
}

/* The specification. */

void observe(State &s, Value value, Value floor)
{
	s.require(includes(value, floor), STALE);
	s.require(includes(value, s.latest) || includes(s.latest, value), FORKED);
	for (Id t = 1; t <= scenario.ops(); t++)
		s.require(!is_txn(t) || !(value & bit(t)) || s.ops[t].phase == DECIDED, UNCOMMITTED);
	s.latest |= value;
}

void respond(State &s, Id o, Id v)
{
	Op &op = s.ops[o];
	observe(s, s.value(v), op.floor);

	for (Id t = 1; t <= scenario.ops(); t++) {
		bool began_after = op.floor & bit(t);
		if (is_txn(t) && look_up(s, t) == COMMITTED && (began_after || mutant(Mutant::old_read)))
			s.ops[t].was_read = true;
	}
	if (kind(o) == 'X')
		s.epoch = NEW;
	op.floor = 0;
	enter(s, o, DONE);
}

/** What the replicas in LIVE do when nobody else ends their locks. */
void end_own_locks(State &s, Set live)
{
	for (int r = 0; r < REPLICAS_MAX && !mutant(Mutant::passive); r++) {
		Replica &replica = s.replicas[r];
		Id t = replica.holder;
		if (!t || !(live & bit(r)))
			continue;

		settle(s, t, ABORTED);
		Set answer = live & replicas_where([&](int other) {
				     return other == r || !s.replicas[other].holder || !mutant(Mutant::polite);
			     });
		if (look_up(s, t) == ABORTED)
			on_release(replica, t);
		else if (look_up(s, t) == COMMITTED)
			on_apply(s, replica, t);
		else if (is_quorum(s.epoch, answer))
			catch_up(s, replica, highest_copy(s, answer));
	}
}

/* What the record and the replicas allow. */

bool has_write_on_quorum(const State &s, Id t)
{
	if (!writes(t) || s.ops[t].was_read)
		return true;
	for (int epoch = OLD; epoch <= s.epoch; epoch++) {
		Set stored = replicas_where([&](int r) { return s.replicas[r].replies[t].stored_in & bit(epoch); });
		if (is_quorum(epoch, stored) || (stored && mutant(Mutant::early_finish)))
			return true;
	}
	return false;
}

/** Whether the coordinator may send the first LOCK of the attempt after T. */
bool frees_record(const State &s, Id t)
{
	Phase phase = s.ops[t].phase;
	if (phase == DECIDED)
		return look_up(s, t) != COMMITTED || has_write_on_quorum(s, t) || mutant(Mutant::eager);
	if (phase == PROPOSED)
		return look_up(s, t) != OPEN || mutant(Mutant::unsure);
	return phase == ABANDONED;
}

bool may_begin(const State &s, Id o)
{
	for (Id earlier = 1; earlier < o; earlier++) {
		if (kind(earlier) == kind(o) && s.ops[earlier].phase == IDLE)
			return false;
		if (scenario.reuse && is_txn(o) && is_txn(earlier) && !frees_record(s, earlier))
			return false;
	}
	return true;
}

/** A READ that has arrived may be answered from the first instant at which there is no lock, or its holder is undecided. */
bool frees_read(const State &s, const Replica &replica)
{
	if (!replica.holder || replica.seen_open || mutant(Mutant::blind_read))
		return true;
	Verdict verdict = look_up(s, replica.holder);
	return verdict == OPEN || (verdict == FINISHED && mutant(Mutant::finished_read));
}

/** A comparison brings the joint epoch, and then waits for an instant without a lock. */
bool frees_comparison(const State &s, const Replica &replica)
{
	if (replica.epoch != JOINT)
		return false;
	if (!replica.holder || mutant(Mutant::compare))
		return true;
	return mutant(Mutant::compare_lookup) && look_up(s, replica.holder) == OPEN;
}

/** Whoever learns the verdict, the coordinator or a replica that has waited too long, may act on it at any later time. */
void announce(State &s, Id t)
{
	Op &op = s.ops[t];
	Verdict verdict = look_up(s, t);
	if (verdict == COMMITTED || (op.phase == PROPOSED && mutant(Mutant::hasty)))
		op.applies = true;
	if (verdict == ABORTED || op.phase == ABANDONED)
		op.releases = true;

	if (verdict == FINISHED && mutant(Mutant::no_catch_up))
		op.releases = true;
	if (verdict == OPEN && mutant(Mutant::no_abort))
		op.releases = true;
	if (op.phase == PROPOSED && (mutant(Mutant::doubt) || (!writes(t) && mutant(Mutant::early_release))))
		op.releases = true;

	/* A later or a weak copy counts as the write too. */
	bool collects = verdict == COMMITTED && writes(t);
	op.was_read &= collects;
	for (int r = 0; r < scenario.replicas(); r++) {
		Replica &replica = s.replicas[r];
		if (!collects)
			replica.replies[t].stored_in = 0;
		else if (takes_part(s, r) && s.rank(replica.copy) >= s.rank(t))
			replica.replies[t].stored_in = (replica.replies[t].stored_in | ~0u << replica.epoch) & 7;
	}
}

/** Takes the steps that only allow other steps, since to delay them would add states and no behaviour. */
void allow(State &s)
{
	for (Replica &replica : s.replicas)
		if (replica.holder && mutant(Mutant::old_lookup) && look_up(s, replica.holder) == OPEN)
			replica.seen_open = true;

	for (Id o = 1; o <= scenario.ops(); o++) {
		Phase phase = s.ops[o].phase;
		if (is_txn(o) && phase != IDLE)
			announce(s, o);
		for (int r = 0; r < scenario.replicas() && (phase == READING || phase == COMPARING); r++) {
			Replica &replica = s.replicas[r];
			if (!replica.replies[o].given &&
			    (phase == READING ? frees_read : frees_comparison)(s, replica))
				replica.replies[o].due = true;
		}
	}
}

uint64_t hash(const void *bytes, size_t size, uint64_t seed)
{
	for (size_t i = 0; i < size; i += sizeof seed) {
		uint64_t word;
		std::memcpy(&word, static_cast<const char *>(bytes) + i, sizeof word);
		seed = mix(seed + word + 1);
	}
	return seed;
}

static_assert(sizeof(Replica) % 8 == 0 && sizeof(State) % 8 == 0);

class Model
{
      public:
	using State = ::State;

	static State start()
	{
		State s{};
		s.versions[FLOOR].rank = scenario.purge;
		s.versions[FLOOR].tombstone = scenario.purge;
		return s;
	}

	const std::vector<Successor<State>> &successors(const State &s)
	{
		from = &s;
		next.clear();
		for (Id o = 1; o <= scenario.ops(); o++) {
			if (s.ops[o].phase != IDLE)
				advance(s, o);
			else if (may_begin(s, o))
				begin(s, o);
		}
		for (int r = 0; r < scenario.replicas(); r++) {
			catch_up_steps(s, r);
			repair_steps(s, r);
			if (scenario.crash)
				restart(s, r);
			if (scenario.purge)
				purge_steps(s, r);
			if (s.replicas[r].epoch < s.epoch && takes_part(s, r)) {
				State n = s;
				learn_epoch(n.replicas[r], r, s.epoch);
				add(n, {"learns the epoch", -1, r});
			}
		}
		return next;
	}

	/** The replicas are symmetric, but for the two that a move exchanges. */
	static uint64_t fingerprint(const State &s)
	{
		uint64_t sum = 0;
		for (int r = 0; r < scenario.replicas(); r++) {
			bool is_exchanged = scenario.moves && (r == 0 || r == NEWCOMER);
			sum += hash(&s.replicas[r], sizeof(Replica), is_exchanged ? mix(uint64_t(r) + 1) : 0);
		}
		return hash(s.versions, sizeof s - offsetof(State, versions), sum);
	}

	static const char *violation(const State &s)
	{
		static const char *const FAULTS[] = {nullptr, "an operation missed an earlier write",
						     "the key has two histories", "an uncommitted write was seen",
						     "a version has two values"};
		if (s.fault)
			return FAULTS[s.fault];

		for (int down = 0; down < scenario.replicas(); down++) {
			Set live = members(s.epoch) & ~Set(bit(down));
			State n = s;
			end_own_locks(n, live);
			if (n.fault)
				return FAULTS[n.fault];
			if (live & replicas_where([&](int r) { return n.replicas[r].holder; }))
				return "the key stays locked if a replica is down";
			if (!includes(n.value(highest_copy(n, live)), s.latest))
				return "a write is lost if a replica is down";
		}
		return nullptr;
	}

	static void show(const State &s)
	{
		static const char *const VERDICTS[] = {"open", "aborted", "committed", "finished"};
		for (int r = 0; r < scenario.replicas(); r++) {
			const Replica &replica = s.replicas[r];
			std::printf(" %d%c/p%d/L%d%c", replica.copy, replica.weak ? 'w' : ' ', replica.promise,
				    replica.holder, replica.sealed ? 's' : ' ');
		}
		for (Id o = 1; o <= scenario.ops(); o++) {
			if (s.ops[o].phase == IDLE)
				continue;
			std::printf(" | %c%d", kind(o), o);
			if (s.rank(o))
				std::printf(" rank %d", s.rank(o));
			if (scenario.moves)
				std::printf(" epoch %d", s.ops[o].epoch);
			if (is_txn(o))
				std::printf(" %s", VERDICTS[look_up(s, o)]);
			if (s.ops[o].phase == DONE)
				std::printf(" done");
		}
		if (scenario.purge)
			std::printf(" | floor rank %d", s.rank(FLOOR));
		std::printf("\n");
	}

      private:
	const State *from = nullptr;
	std::vector<Successor<State>> next;

	void add(State s, const Step &step)
	{
		if (std::memcmp(&s, from, sizeof s) == 0)
			return;
		allow(s);
		next.push_back({s, step});
	}

	/** An operation begins with its first request to arrive, because to begin earlier would only allow it more results. */
	void begin(State s, Id o)
	{
		Op &op = s.ops[o];
		if (kind(o) == 'X') {
			s.epoch = op.epoch = JOINT;
			op.phase = JOINING;
			return add(s, {"the move begins", o});
		}

		op.floor = is_txn(o) ? 0 : s.latest;
		for (int epoch = OLD; epoch <= s.epoch; epoch++) {
			op.epoch = Epoch(epoch);
			if (is_txn(o)) {
				op.phase = LOCKING;
				for (int is_old = 0; is_old <= int(scenario.purge); is_old++) {
					op.is_old = is_old & 1;
					for (int r = 0; r < scenario.replicas(); r++)
						lock(s, o, r);
				}
			} else if (kind(o) == 'G') {
				op.phase = READING;
				add(s, {"begins", o});
			} else {
				op.phase = PREPARING;
				for_each_rank(s, o, 0, [&](const State &n) { advance(n, o); });
			}
		}
	}

	void advance(const State &s, Id o)
	{
		const Op &op = s.ops[o];
		if (is_txn(o))
			return transaction_steps(s, o);
		for (int r = 0; r < scenario.replicas(); r++) {
			if (s.rank(o))
				prepare(s, o, r);
			if (op.target)
				accept(s, o, r);
			if (op.phase == JOINING && r != NEWCOMER)
				take_floor(s, o, r);
			if (op.phase == READING && s.replicas[r].replies[o].due)
				read(s, o, r);
			if (op.phase == COMPARING && s.replicas[r].replies[o].due && r != NEWCOMER)
				compare(s, o, r);
		}
	}

	/* Ballots and strong reads. */

	void prepare(State s, Id o, int r)
	{
		Op &op = s.ops[o];
		if (!admits(s, r, op.epoch) || !on_prepare(s, s.replicas[r], o))
			return;
		add(s, {"PREPARE, no reply", o, r, RARE});
		if (op.phase != PREPARING || s.replicas[r].replies[o].given)
			return;

		note_reply(s, r, o);
		if (is_quorum(op.epoch, replied(s, o))) {
			Id base = highest_reply(s, o, replied(s, o));
			if (!writes(o) && is_quorum(op.epoch, holders(s, o, base))) {
				respond(s, o, base);
			} else {
				build_on(s, o, base);
				op.target = o;
				enter(s, o, WRITING);
			}
		}
		add(s, {"PREPARE", o, r});
	}

	void accept(State s, Id o, int r)
	{
		Op &op = s.ops[o];
		if (!admits(s, r, op.epoch) || !on_accept(s, s.replicas[r], op.target))
			return;
		if (op.phase == WRITING) {
			note_acknowledgement(s, r, o);
			if (is_quorum(op.epoch, replied(s, o)))
				respond(s, o, op.target);
		}
		add(s, {op.target == o ? "ACCEPT" : "COPY", o, r});
	}

	void read(State s, Id o, int r)
	{
		Op &op = s.ops[o];
		if (!admits(s, r, op.epoch))
			return;
		note_reply(s, r, o);
		if (!is_quorum(op.epoch, replied(s, o)))
			return add(s, {"READ", o, r});

		Id highest = highest_reply(s, o, replied(s, o));
		Set have = holders(s, o, highest);
		if (is_quorum(op.epoch, have)) {
			respond(s, o, highest);
		} else {
			op.target = highest;
			enter(s, o, WRITING);
			for (int other = 0; other < REPLICAS_MAX; other++)
				if (have & bit(other))
					note_acknowledgement(s, other, o);
		}
		add(s, {"READ", o, r});
	}

	/* Transactions. */

	void transaction_steps(const State &s, Id t)
	{
		const Op &op = s.ops[t];
		for (int r = 0; r < scenario.replicas(); r++) {
			lock(s, t, r);
			if (op.applies && takes_part(s, r)) {
				State n = s;
				on_apply(n, n.replicas[r], t);
				add(n, {"APPLY", t, r});
			}
			if (op.releases && s.replicas[r].holder) {
				State n = s;
				on_release(n.replicas[r], t);
				add(n, {"RELEASE", t, r});
			}
		}
		if (op.phase == LOCKING) {
			State n = s;
			enter(n, t, mutant(Mutant::same_attempt) ? LOCKING : ABANDONED);
			n.ops[t].releases = true;
			add(n, {"gives up", t, -1, RARE});
		}
		record_steps(s, t);
	}

	void lock(State s, Id t, int r)
	{
		Replica &replica = s.replicas[r];
		Epoch epoch = s.ops[t].epoch;
		if (mutant(Mutant::old_epoch) && epoch == OLD && r != NEWCOMER && replica.epoch == JOINT)
			epoch = JOINT;
		if (!admits(s, r, epoch) || !on_lock(s, replica, t))
			return;
		add(s, {"LOCK, no reply", t, r, RARE});
		if (s.ops[t].phase != LOCKING)
			return;

		note_reply(s, r, t);
		if (writes(t))
			replica.replies[t].above =
				s.higher(replica.copy, mutant(Mutant::low) ? 0 : replica.promise) & 7;
		if (!propose(s, t, r))
			add(s, {"LOCK", t, r});
	}

	/** False if the replies do not hold the key yet. */
	bool propose(State s, Id t, int r)
	{
		Op &op = s.ops[t];
		int epoch = op.epoch == JOINT && mutant(Mutant::half_joint) ? OLD : op.epoch;
		Id base = s.replicas[r].replies[t].copy;
		if (mutant(Mutant::unequal) || highest_reply(s, t, replied(s, t)) == FLOOR)
			base = highest_reply(s, t, replied(s, t));
		Set quorum = mutant(Mutant::unequal) ? replied(s, t) : holders(s, t, base);
		if (!is_quorum(epoch, quorum))
			return false;

		Id above = op.is_old || mutant(Mutant::undated) ? base : s.higher(base, FLOOR);
		for (int other = 0; other < REPLICAS_MAX; other++)
			if (quorum & bit(other))
				above = s.higher(above, s.replicas[other].replies[t].above);
		op.target = base;
		build_on(s, t, base);
		enter(s, t, PROPOSED);
		if (writes(t))
			for_each_rank(s, t, s.rank(above),
				      [&](const State &n) { add(n, {"LOCK, proposes", t, r}); });
		else
			add(s, {"LOCK, proposes", t, r});
		return true;
	}

	void record_steps(const State &s, Id t)
	{
		if (State n = s; s.ops[t].phase == PROPOSED && settle(n, t, COMMITTED)) {
			n.ops[t].phase = DECIDED;
			n.require(includes(n.value(n.ops[t].target), n.latest), STALE);
			observe(n, n.value(t), n.latest);
			add(n, {"DECIDE", t});
		}
		if (State n = s; settle(n, t, ABORTED))
			add(n, {"ABORT", t, -1, RARE});

		State n = s;
		Record &record = record_of(n, t);
		if (look_up(s, t) == COMMITTED && has_write_on_quorum(s, t)) {
			record.verdict = FINISHED;
			add(n, {"FINISH", t});
		} else if (scenario.expire && record.verdict != COMMITTED) {
			record = {0, mutant(Mutant::vanish) ? OPEN : EXPIRED};
			add(n, {"the record expires", t, -1, RARE});
		}
	}

	/** The replica's own copy counts when it stores, so one other replica at one instant stands for every read of a quorum of three. */
	void catch_up_steps(const State &s, int r)
	{
		const Replica &replica = s.replicas[r];
		if (!replica.holder)
			return;

		bool is_finished = look_up(s, replica.holder) == FINISHED;
		if (replica.found && is_finished) {
			State n = s;
			catch_up(n, n.replicas[r], Id(replica.found - 1));
			add(n, {"catches up", replica.holder, r});
		}
		if (replica.found || (!is_finished && !mutant(Mutant::early_catch_up)))
			return;

		Set answer = members(replica.epoch) & replicas_where([&](int other) {
				     return takes_part(s, other) && s.replicas[other].epoch <= replica.epoch;
			     });
		unsigned tried = 0;
		for (Set set = answer; set; set = (set - 1) & answer) {
			Id found = s.higher(replica.copy, highest_copy(s, set));
			if (!is_quorum(replica.epoch, set) || tried & bit(found))
				continue;
			tried |= bit(found);
			State n = s;
			n.replicas[r].found = Id(found + 1);
			add(n, {"reads a quorum", replica.holder, r});
		}
	}

	/* The environment. */

	/** A newcomer copies the records as if they were pushed. */
	void repair_steps(const State &s, int r)
	{
		if (r == NEWCOMER ? !s.joined : !scenario.push)
			return;
		for (Id v = 1; v <= scenario.ops(); v++) {
			if (!s.versions[v].stored || s.rank(v) <= s.rank(s.replicas[r].copy))
				continue;
			State n = s;
			on_push(n, n.replicas[r], v);
			add(n, {"PUSH", v, r});
		}
	}

	/** The boot floor is the promise, or is above all versions. The latest lock may return although it had ended. */
	void restart(State s, int r)
	{
		Replica &replica = s.replicas[r];
		if (mutant(Mutant::volatile_lock) ||
		    (replica.holder && !writes(replica.holder) && mutant(Mutant::volatile_read)))
			replica.holder = replica.latest = 0;
		if (mutant(Mutant::no_floor)) {
			replica.boot_floor = s.higher(replica.boot_floor, replica.promise);
			replica.promise = 0;
		}
		replica.found = 0;

		Id top = replica.promise;
		for (Id v = 1; v <= scenario.ops() && !mutant(Mutant::no_floor); v++)
			if (s.rank(v) > s.rank(replica.copy))
				top = s.higher(top, v);
		for (Id floor : {replica.promise, top}) {
			State n = s;
			n.replicas[r].promise = floor;
			add(n, {"restarts", -1, r, RARE});
			n.replicas[r].holder = replica.latest;
			add(n, {"restarts, locked", -1, r, RARE});
		}
	}

	/* A move. */

	void take_floor(State s, Id o, int r)
	{
		Replica &newcomer = s.replicas[NEWCOMER];
		if (s.replicas[r].replies[o].given || !admits(s, r, JOINT))
			return;
		newcomer.promise = s.higher(newcomer.promise, s.higher(s.replicas[r].promise, s.replicas[r].copy));
		note_acknowledgement(s, r, o);
		if (is_quorum(OLD, replied(s, o))) {
			s.joined = true;
			newcomer.epoch = JOINT;
			enter(s, o, COMPARING);
		}
		add(s, {"gives its floor", o, r});
	}

	/** A difference is settled by a strong read, or by its ballot. */
	void compare(State s, Id o, int r)
	{
		Op &op = s.ops[o];
		if (s.replicas[r].copy != s.replicas[NEWCOMER].copy)
			op.differs = true;
		note_acknowledgement(s, r, o);
		if (!is_quorum(OLD, replied(s, o)))
			return add(s, {"compares", o, r});

		if (!op.differs) {
			s.epoch = NEW;
			enter(s, o, DONE);
			return add(s, {"compares, moved", o, r});
		}
		op.differs = false;
		op.floor = s.latest;
		enter(s, o, READING);
		add(s, {"compares, reads", o, r});
		op.phase = PREPARING;
		for_each_rank(s, o, 0, [&](const State &n) { add(n, {"compares, prepares", o, r}); });
	}

	/* A purge. */

	void purge_steps(const State &s, int r)
	{
		const Replica &replica = s.replicas[r];
		State n = s;
		if (!replica.sealed) {
			n.replicas[r].sealed = true;
			if (!replica.holder || !s.ops[replica.holder].is_old || mutant(Mutant::seal))
				add(n, {"seals", -1, r});
			return;
		}
		if (!s.in_step)
			return bring_in_step(n, r);

		bool is_due = s.versions[replica.copy].tombstone && s.rank(replica.copy) < s.rank(FLOOR);
		if (is_due && (!replica.holder || mutant(Mutant::purge))) {
			n.versions[FLOOR].value = s.value(replica.copy);
			n.replicas[r].copy = FLOOR;
			add(n, {"removes the tombstone", -1, r});
		}
	}

	/** Once all are sealed, each replica needs a strong copy of the newest version up to the floor, or a later one. */
	void bring_in_step(State s, int r)
	{
		if (replicas_where([&](int other) { return s.replicas[other].sealed; }) != OLD_SET)
			return;
		Id newest = highest_copy(s, replicas_where([&](int other) {
						 return s.rank(s.replicas[other].copy) < s.rank(FLOOR);
					 }));
		Set in_step = replicas_where([&](int other) {
			const Replica &replica = s.replicas[other];
			return s.rank(replica.copy) > s.rank(newest) || (replica.copy == newest && !replica.weak);
		});

		if (in_step == OLD_SET) {
			s.in_step = true;
			add(s, {"all are in step"});
		} else if (!s.replicas[r].holder) {
			store_newer(s, s.replicas[r], newest);
			add(s, {"the purge copies", newest, r});
		}
	}
};

struct Limits {
	uint64_t states = UINT32_MAX, walks = 0, seed = 1;
};

#define MUTANT_ENTRY(name) {#name, Mutant::name},

bool parse(int argc, char **argv, Limits &limits)
{
	const std::map<std::string_view, Mutant> mutants = {MUTANTS(MUTANT_ENTRY)};
	const std::map<std::string_view, uint64_t *> numbers = {
		{"-max", &limits.states}, {"-sim", &limits.walks}, {"-seed", &limits.seed}};
	const std::map<std::string_view, bool *> flags = {
		{"-crash", &scenario.crash}, {"-push", &scenario.push},   {"-expire", &scenario.expire},
		{"-reuse", &scenario.reuse}, {"-purge", &scenario.purge}, {"-whole", &scenario.whole}};

	for (int i = 1; i < argc; i++) {
		std::string_view word = argv[i];
		if (word.size() == 1 && std::string_view("TEVPDCGX").contains(word)) {
			scenario.kinds += word;
		} else if (flags.contains(word)) {
			*flags.at(word) = true;
		} else if (numbers.contains(word) && i + 1 < argc) {
			*numbers.at(word) = std::strtoull(argv[++i], nullptr, 10);
		} else if (word == "-mut" && i + 1 < argc && mutants.contains(argv[i + 1])) {
			scenario.mutant = mutants.at(argv[++i]);
		} else {
			std::fprintf(stderr, "unknown operation, option or mutant: %s\n", argv[i]);
			return false;
		}
	}

	scenario.moves = scenario.kinds.contains('X');
	if (scenario.kinds.size() < 2 || scenario.kinds.size() > OPS_MAX + 1 ||
	    std::ranges::count(scenario.kinds, 'X') + scenario.purge > 1) {
		std::fprintf(stderr, "a scenario has 1 to %d operations, and at most one move or purge\n", OPS_MAX);
		return false;
	}
	return true;
}

} // namespace

int main(int argc, char **argv)
{
	Limits limits;
	if (!parse(argc, argv, limits))
		return USAGE;
	Tracer<Model> tracer;
	return limits.walks ? tracer.walk(limits.walks, limits.seed) : tracer.search(limits.states);
}
