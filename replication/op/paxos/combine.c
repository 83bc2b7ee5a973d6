/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/paxos/combine.h"

#include "base/mutant.h"
#include "replication/op/paxos/fate.h"
#include "replication/op/paxos/paxos.h"
#include "replication/op/paxos/retry_response.h"
#include "replication/op/paxos/turn.h"

_Static_assert(BALLOT_WRITES_MAX <= LIN_MAX / 2, "a ballot leaves room in the lineage for the one before it");
_Static_assert(BALLOT_WRITES_MAX <= UINT8_MAX, "op->paxos.below_ballot has bytes");
_Static_assert(2 * BALLOT_WRITES_MAX <= CLOCK_GAP_UNITS,
	       "the versions below a ballot that is dated ahead are its own");

/** A write of the combination, and what it makes of the value before it. */
struct combine_member {
	struct op *op;
	struct write_effect change;
	bool attempts; /* it gets a version, and the record names it */
};

struct members {
	uint32_t count;
	struct combine_member items[BALLOT_WRITES_MAX];
};

bool combine_fresh_ballot(struct node_core *core, struct op *op, usec_t lead_us, struct version *ret)
{
	if (!core_fresh_version(core, ret))
		return false;

	bool combines = op->paxos.turn != NULL;
	if (lead_us > 0 && core_version_ahead(core, lead_us, ret)) {
		if (combines)
			op->paxos.turn->reserving = *ret;
		return true;
	}

	hlc_t last = ret->hlc + BALLOT_WRITES_MAX - 1;
	if (!combines || last > core->clock.limit)
		return true;
	core_observe(core, last);
	if (core->clock.last == last) { /* else the clock is at the drift limit */
		ret->hlc = last;
		op->paxos.turn->reserving = *ret;
	}
	return true;
}

static struct version ballot_of(const struct op *op, uint32_t attempt)
{
	struct version v = op->paxos.attempts[attempt];
	return (struct version){.hlc = v.hlc + op->paxos.below_ballot[attempt], .id = v.id};
}

static bool has_attempt_in(const struct op *op, struct version ballot)
{
	for (uint32_t i = 0; i < op->paxos.attempt_count; i++) {
		if (version_equal(ballot_of(op, i), ballot))
			return true;
	}
	return false;
}

/**
 * True if no attempt of OP can take effect once LEADER's ballot on top of BASE is accepted. The leader has proved that of its own, and so of
 * all that were combined with them. For the others there is only the ancestry of BASE: a write that waits has no responses of replicas.
 */
static bool has_dead_past(const struct node_core *core, const struct op *leader, struct op *op,
			  const struct record *base)
{
	KV_ASSERT(op->phase == PHASE_QUEUED && op->noted == 0);
	uint32_t proved = 0;
	while (proved < op->paxos.attempt_count && has_attempt_in(leader, ballot_of(op, proved)))
		proved++;
	return fate_judge_unasked(core, op, base, proved).fate == FATE_DEAD || MUTANT(combineblind);
}

/** True if OP may write under the versions from LOWEST on. A ballot decides nothing about an attempt above it. */
static bool is_new_enough(const struct node_core *core, const struct op *op, hlc_t lowest)
{
	bool above_attempts =
		op->paxos.attempt_count == 0 || op->paxos.attempts[op->paxos.attempt_count - 1].hlc < lowest;
	return (above_attempts && turn_is_recent(core, op, lowest)) || MUTANT(combinelow);
}

/** True if ALL has OP's request already, or a later one of its lane. */
static bool is_superseded(const struct members *all, const struct op *op)
{
	for (uint32_t i = 0; i < all->count; i++) {
		struct request_id rid = all->items[i].op->rid;
		if (request_id_equal(rid, op->rid) || request_id_is_later(rid, op->rid))
			return true;
	}
	return false;
}

static bool may_join(const struct node_core *core, const struct members *all, struct op *op,
		     const struct record *base, hlc_t lowest)
{
	/* These do something else with the record than a write does. */
	if (op->opcode == OP_REWRITE || op->any.lands)
		return false;

	/* It keeps an attempt for a ballot of its own. */
	if (op_is_late(core, op) || op->paxos.attempt_count + 1 >= ATTEMPTS_MAX)
		return false;

	if (!is_new_enough(core, op, lowest) || lowest <= update_window_end(core, op))
		return false;

	return !is_superseded(all, op) && has_dead_past(core, all->items[0].op, op, base);
}

/** Applies OP to the record so far; false if memory or the quota is short. */
static bool apply(struct node_core *core, struct op *op, struct combination *made, struct write_effect *ret)
{
	if (op->opcode == OP_OUTCOME) {
		*ret = update_cancellation;
		return true;
	}

	struct record *r = made->rec;
	if (!update_change(core, op, r, !r->tombstone, r->fence, ret) || write_is_turned_away(ret))
		return false;
	if (ret->status != KV_OK)
		return ret->lacks_pages || op_take_best(core, op, r, made->value);
	r->org = r->ver;
	made->changes = true;
	write_fill(&op->write, ret, r);
	made->value = write_stored(ret);
	return true;
}

/** NEXT has replaced the value that WRITER made. That is freed at once, unless a response may point into it. */
static void drop_replaced(struct op *writer, const struct op *next)
{
	if (writer && writer->write.update.action != UPDATE_INCR_FLOAT && !next->write.update.want_old)
		blob_unref(TAKE_PTR(writer->paxos.made));
}

/** True if OP waits for no write of its chain but those in ALL. */
static bool is_in_order(const struct members *all, const struct op *op)
{
	if (chain_is_due(&op->chain))
		return true;

	const struct chain_member *before = chain_predecessor(&op->chain);
	for (uint32_t i = all->count; i-- > 0;) {
		if (&all->items[i].op->chain == before)
			return all->items[i].attempts || MUTANT(chainforget);
	}
	return false;
}

/** OP cannot follow its predecessor into this ballot. That one may be loading pages of ROOT, so OP loads its own meanwhile. */
static void set_aside(struct node_core *core, struct op *op, const struct record *root)
{
	const struct coll_pages *pages = update_pages(core, op, root);
	if (pages && write_lacks_pages(&op->write, root->type, root->value, pages, hlc_ms(core_clock(core))))
		core->hooks.lacks_pages(core, op, root);
	else
		update_step_back(core, op);
}

static void gather(struct node_core *core, const struct record *base, hlc_t lowest, struct combination *made,
		   struct members *all)
{
	size_t bytes = 0;
	struct op *op = turn_first_waiting(all->items[0].op), *writer = NULL;
	for (struct op *next; op && all->count < BALLOT_WRITES_MAX; op = next) {
		next = turn_next_waiting(op);
		struct combine_member *member = &all->items[all->count];
		bytes += made->rec->value.size;
		/* Whoever finds a value expired first has to make that so, with a ballot of its own. */
		if (bytes > (made->rec->type == VALUE_STRING ? BALLOT_BYTES_MAX : BALLOT_ROOTS_MAX) ||
		    record_expired(made->rec, core_clock(core)))
			return;
		if (!is_in_order(all, op)) {
			set_aside(core, op, made->rec);
			continue;
		}
		if (!may_join(core, all, op, base, lowest) || !apply(core, op, made, &member->change))
			return;
		if (member->change.lacks_pages) {
			core->hooks.lacks_pages(core, op, made->rec);
			continue;
		}
		member->op = op;
		all->count++;
		if (op->opcode == OP_OUTCOME) {
			member->attempts = true;
			continue;
		}
		if (member->change.status != KV_OK) {
			member->change.result = RESULT_FAILED;
			member->attempts = update_records_refusal(op, &member->change);
			continue;
		}
		member->attempts = true;
		drop_replaced(writer, op);
		writer = op;
	}
}

void combine_fetch(struct node_core *core, struct op *leader, const struct record *root)
{
	struct op *op = turn_first_waiting(leader);
	for (size_t bytes = 0; op && bytes <= BALLOT_ROOTS_MAX;
	     bytes += root->value.size, op = turn_first_waiting(leader)) {
		if (!write_lacks_pages(&op->write, root->type, root->value, update_pages(core, op, root),
				       hlc_ms(core_clock(core))))
			break;
		core->hooks.lacks_pages(core, op, root);
	}
	core->hooks.lacks_pages(core, leader, root);
}

/** MEMBER waits for LEADER's ballot from now on. VERSION is that of its attempt, and FOUND that of the value before it. */
static void join(struct node_core *core, const struct op *leader, const struct combine_member *member,
		 struct version version, struct version found)
{
	struct op *op = member->op;
	op->paxos.ballot = leader->paxos.ballot;
	op->asked_hlc = leader->asked_hlc;
	op->rounds++;
	op->rejected = 0;
	core->stats.ballots_combined++;
	if (COVER_IF(member->change.status != KV_OK && op->opcode != OP_OUTCOME, combine_refuses)) {
		op->paxos.accept_kind = ACCEPT_FAILED;
		update_note_failure(op, &member->change);
		op->best.rec.org = found;
		if (COVER_IF(member->attempts, combine_records_refusal))
			update_note_attempt(core, op, &member->change, version);
		return;
	}
	if (op->paxos.attempt_count > 0)
		COVER(combine_again);
	op->paxos.accept_kind = ACCEPT_MINE;
	update_note_attempt(core, op, &member->change, version);
	if (MUTANT(combineforget))
		op->paxos.attempt_open = false;
}

/** A new value has the ballot as its version, so its write has to be the last attempt. Later ones wait for the next ballot. */
static void end_with_last_change(struct members *all)
{
	for (uint32_t i = all->count - 1; all->items[i].change.status != KV_OK; i--) {
		KV_ASSERT(i > 0);
		if (all->items[i].attempts)
			all->count = i;
	}
}

static uint32_t count_attempts(const struct members *all)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < all->count; i++) {
		if (all->items[i].attempts)
			count++;
	}
	return count;
}

/** Names MEMBER in the record. LATER attempts follow it. */
static void record_attempt(const struct node_core *core, struct combination *made,
			   const struct combine_member *member, struct version version, uint32_t later)
{
	uint64_t result = retry_response_stored(core, member->op, &member->change);
	if (later > 0) {
		made->lin[later - 1] =
			(struct lineage){.ver = version,
					 .rid = member->op->rid,
					 .result = retry_response_combined(member->op, result, later)};
		return;
	}
	made->rec->rid = member->op->rid;
	made->rec->result = result;
}

struct version combine_waiting(struct node_core *core, struct op *leader, const struct record *base,
			       struct combination *made)
{
	struct version ballot = leader->paxos.ballot;
	hlc_t lowest = ballot.hlc - (BALLOT_WRITES_MAX - 1);
	KV_ASSERT(leader->paxos.turn && leader->paxos.turn->running == leader && made->lin_count == 0);
	if (!turn_first_waiting(leader) || !version_equal(leader->paxos.turn->reserving, ballot))
		return ballot;
	if (lowest <= MAX(base->ver.hlc, base->lin_floor.hlc) || !is_new_enough(core, leader, lowest))
		return ballot;

	struct version found = made->rec->org;
	struct members all;
	all.count = 1;
	all.items[0] = (struct combine_member){
		.op = leader,
		.change = {.status = made->changes ? KV_OK : KV_CONDITION_FAILED, .result = made->rec->result},
		.attempts = true};
	gather(core, base, lowest, made, &all);
	if (made->changes)
		end_with_last_change(&all);

	uint32_t attempts = count_attempts(&all);
	uint32_t later = attempts; /* after the one at hand */
	struct version version = ballot;
	for (uint32_t i = 0; i < all.count; i++) {
		const struct combine_member *member = &all.items[i];
		if (member->attempts) {
			version.hlc = ballot.hlc - --later;
			record_attempt(core, made, member, version, later);
		}
		if (i > 0)
			join(core, leader, member, MUTANT(combinesame) ? ballot : version, found);
		if (member->change.status == KV_OK)
			found = version;
	}
	KV_ASSERT(later == 0 && version_equal(version, ballot));

	made->lin_count = MUTANT(combinenolin) ? 0 : attempts - 1;
	if (MUTANT(combineearly))
		combine_accepted(core, leader);
	return (struct version){.hlc = ballot.hlc - (attempts - 1), .id = ballot.id};
}

uint32_t combine_replies(const struct op *leader, struct attempt_reply ret[BALLOT_WRITES_MAX])
{
	uint32_t count = 0;
	const struct op *op = leader;
	while (op && version_equal(op->paxos.ballot, leader->paxos.ballot)) {
		struct blob *value =
			op == leader || op->paxos.accept_kind == ACCEPT_MINE ? retry_response_to_store(op) : NULL;
		if (value) {
			KV_ASSERT(count < BALLOT_WRITES_MAX);
			ret[count++] = (struct attempt_reply){.attempt = op->version, .value = blob_slice(value)};
		}
		op = op == leader ? turn_first_waiting(leader) : turn_next_waiting(op);
	}
	return count;
}

/** The receipt of a failed condition names the replicas that hold what it was judged on. */
static void note_holders(struct op *op)
{
	op->noted = op->holders;
	for (uint32_t i = 0; i < op->row.count; i++) {
		if (op->holders & 1u << i)
			op->replies[i] = (struct op_reply){.valid = true, .strong = true, .ver = op->paxos.ballot};
	}
}

/* The leader stays to see which replicas miss the record. Its hints cover these writes too. */
void combine_accepted(struct node_core *core, struct op *leader)
{
	struct op *op = leader->paxos.turn ? turn_first_waiting(leader) : NULL, *next;
	for (; op && version_equal(op->paxos.ballot, leader->paxos.ballot); op = next) {
		next = turn_next_waiting(op);
		if (MUTANT(combineearly) && leader->holders == 0 && op->paxos.accept_kind != ACCEPT_FAILED)
			continue;
		COVER(combine_answers);
		op->holders = leader->holders;
		if (op->paxos.accept_kind == ACCEPT_FAILED) {
			note_holders(op);
			update_answer_failed(core, op);
		} else {
			op_answer_written(core, op, op->version, op->paxos.result);
		}
		op_free(core, op);
	}
}

/** The replicas that LEADER knows to hold BALLOT or something newer. */
static uint32_t holders_of(const struct op *leader, struct version ballot)
{
	uint32_t bits = leader->holders;
	for (uint32_t i = 0; i < leader->row.count; i++)
		bits |= leader->replies[i].valid && version_at_most(ballot, leader->replies[i].ver) ? 1u << i : 0;
	return bits;
}

void combine_found(struct node_core *core, struct op *leader, struct version attempt)
{
	uint32_t own = 0;
	while (own < leader->paxos.attempt_count && !version_equal(leader->paxos.attempts[own], attempt))
		own++;
	if (own == leader->paxos.attempt_count || !leader->paxos.turn)
		return;
	struct version ballot = ballot_of(leader, own);
	struct op *op = turn_first_waiting(leader), *next;
	for (uint32_t i = 0; op && i < BALLOT_WRITES_MAX; i++, op = next) {
		next = turn_next_waiting(op);
		if (op->paxos.attempt_count == 0 ||
		    !version_equal(ballot_of(op, op->paxos.attempt_count - 1), ballot))
			continue;
		COVER(combine_finds);
		op->holders = holders_of(leader, ballot);
		op_answer_written(core, op, op->version, op->paxos.result);
		op_finish_write(core, op);
	}
}

void combine_settle_retries(struct node_core *core, struct op *leader, const struct record *m)
{
	KV_ASSERT(update_is_stable(leader, m));
	struct op *op = leader->paxos.turn ? turn_first_waiting(leader) : NULL;
	for (struct op *next; op; op = next) {
		next = turn_next_waiting(op);
		if (!op->retry || op->opcode == OP_REWRITE || op->any.lands || !chain_is_due(&op->chain))
			continue;

		/* Only a PREPARE of its own gets it the value that its response may need. */
		if (retry_response_needs_value(op))
			continue;

		struct fate_of f = fate_judge_unasked(core, op, m, /* dead= */ 0);
		if (f.fate < FATE_ANCESTOR || f.result == write_pack_sum(INT64_MIN))
			continue;
		if (retry_response_is_missing(core, op, f.attempt, f.result))
			continue;

		op->holders = op_strong_holders(leader, m->ver);
		op_answer_written(core, op, f.attempt, f.result);
		op_finish_write(core, op);
	}
}
