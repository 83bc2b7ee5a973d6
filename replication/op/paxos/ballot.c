/* SPDX-License-Identifier: Apache-2.0 */
/* The two rounds of a ballot (paxos.h), for strong writes and for a strong read that found no stable record. */
#include "base/advice.h"
#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/model/life.h"
#include "replication/model/reaped_origin.h"
#include "replication/op/paxos/combine.h"
#include "replication/op/paxos/fairness.h"
#include "replication/op/paxos/fate.h"
#include "replication/op/paxos/large_value.h"
#include "replication/op/paxos/op_land.h"
#include "replication/op/paxos/op_rewrite.h"
#include "replication/op/paxos/paxos.h"
#include "replication/op/paxos/retry_response.h"
#include "replication/op/paxos/turn.h"
#include "replication/peers/nearest.h"
#include "replication/replica/slot.h"

/** A read takes no turn. Nor does the holder of a lock, since the write that has the turn may be waiting for it. */
static bool update_takes_turns(const struct op *op)
{
	return !update_is_read(op) && version_is_none(op->paxos.holder);
}

static void update_doubt(struct node_core *core, struct op *op, const char *text)
{
	doubt_keep(core, op);
	retry_response_keep(core, op);
	op_fail(core, op, KV_IN_DOUBT, /* in_doubt= */ true, text);
	/* A retry may end before it has made an attempt of its own: there is nothing to hint. */
	if (version_is_none(op->version))
		op_free(core, op);
	else
		op_finish_write(core, op);
}

/** OUTCOME found nothing and cannot rule anything out. */
static void update_expired(struct node_core *core, struct op *op)
{
	COVER(outcome_expired);
	struct msg *m = op_result(core, op, KV_OK);
	m->result.outcome = OUTCOME_EXPIRED;
	op_answer(core, op, m);
	op_free(core, op);
}

/** Why a ballot loop without an open attempt came to nothing. */
static enum kv_status update_excuse(const struct node_core *core, const struct op *op, const char **ret_text)
{
	bool majority = op_expects_majority(core, op);
	if (op->clock_refused && !op->rejected) {
		*ret_text =
			"the clock of this node or of a replica is wrong; see 'kvctl status' and correct it (NTP)";
		return KV_CLOCK;
	}
	if (op_is_locked_out(core, op)) {
		*ret_text = op_stuck_text;
		return KV_UNAVAILABLE;
	}
	if (op->no_room) {
		*ret_text = op_no_room_text;
		return KV_NO_SPACE;
	}
	if (majority && core->disk.state.stalled && !op->rejected) {
		*ret_text = OP_STALLED_TEXT;
		return KV_UNAVAILABLE;
	}
	if (majority && (op->rejected || op->phase == PHASE_QUEUED)) {
		*ret_text = "concurrent strong operations on the key kept preempting this one; retry";
		return KV_CONFLICT;
	}
	if (majority && op->paxos.promised) {
		*ret_text = "the deadline passed before a quorum of the replicas confirmed";
		return KV_DEADLINE;
	}
	*ret_text = "not enough replicas of the key responded; " ADVICE_SILENT_REPLICAS;
	return KV_UNAVAILABLE;
}

/** Ends a ballot loop that ran out of time, or that has nothing to hope for. */
static void update_give_up(struct node_core *core, struct op *op)
{
	if (op->opcode == OP_OUTCOME && op->paxos.unknowable) {
		update_expired(core, op);
		return;
	}
	/* A retry cannot know what the first coordinator still does. */
	if ((op->paxos.attempt_open || op->retry || op->paxos.unknowable) && !update_is_read(op) &&
	    op->opcode != OP_OUTCOME) {
		update_doubt(
			core, op,
			op->paxos.unknowable
				? "the request is too old for the replicas to know its outcome; read the key to find out"
			: core->disk.state.stalled
				? "the write may have been applied, but this node's disk is slow; query its outcome"
				: "the write may have been applied, but too few replicas confirmed it in time; query its "
				  "outcome");
		return;
	}
	const char *text;
	enum kv_status status = update_excuse(core, op, &text);
	op_fail(core, op, status, /* in_doubt= */ false, text);
	op_free(core, op);
}

/** True if OUTCOME has not heard a replica that is up: it refused this ballot or was slow, and may hold the evidence. */
static bool update_misses_witness(const struct node_core *core, const struct op *op)
{
	return op->opcode == OP_OUTCOME && (op_reachable(core, op) & ~op->quorum.yes) != 0;
}

/** What can still be refused for certain does not wait for regions that seem to be cut off. */
static bool update_has_quorum(const struct node_core *core, const struct op *op)
{
	return op->paxos.attempt_open || op->retry ? op_reaches_majority(core, op) : op_expects_majority(core, op);
}

void update_again(struct node_core *core, struct op *op)
{
	bool hopeless = !update_has_quorum(core, op) || op->paxos.attempt_count == ATTEMPTS_MAX ||
			(op->paxos.defers && op->rejected) || op_is_locked_out(core, op);
	bool undecidable = op->paxos.unknowable && !update_misses_witness(core, op);
	core->stats.ballot_retries++;
	if (op->rejected)
		turn_note_contention(core, op);
	if (hopeless || undecidable || !op_back_off(core, op))
		update_give_up(core, op);
}

static bool update_is_lost(const struct node_core *core, const struct op *op)
{
	return quorum_verdict(&op->quorum) == QUORUM_IMPOSSIBLE || op_round_is_stuck(core, op);
}

/* ---- prepare ---- */

hlc_t update_window_end(const struct node_core *core, const struct op *op)
{
	if (!op->retry || op->t0 == 0 || MUTANT(ylow))
		return 0;

	bool has_first_try = request_id_label(op->rid) != REQUEST_SAVED;
	return has_first_try ? op->t0 + hlc_from_ms(op->window_ms) : 0;
}

/** Until the clock has passed TIME. */
static usec_t time_until_us(const struct node_core *core, hlc_t time)
{
	if (core_clock(core) > time)
		return 0;
	return (time - core_clock(core)) * USEC_PER_MSEC / HLC_UNITS_PER_MS + 1;
}

static usec_t update_wait_us(const struct node_core *core, const struct op *op)
{
	return time_until_us(core, update_window_end(core, op));
}

static void update_ask(struct node_core *core, struct op *op, uint32_t to)
{
	struct msg *m = op_message(core, op, OP_PREPARE);
	m->replica.ballot = op->paxos.ballot;
	if (!(op->retry && MUTANT(yblind)))
		m->replica.rid = op->rid;
	m->replica.attempt_count = op->paxos.attempt_count;
	m->replica.attempts =
		actions_copy(core->out, op->paxos.attempts, op->paxos.attempt_count * sizeof op->paxos.attempts[0]);
	m->replica.search = op->paxos.attempt_count > 0 || op->retry || op->paxos.late;
	m->replica.want_value = op->paxos.values_wanted || op->paxos.attempt_count > 0 ||
				write_needs_value(&op->write) || op->retry;
	large_value_ask(core, op, to, m);
}

/**
 * A write's first PREPARE goes to the nearest quorum only, as a strong read does. All replicas are asked if earlier attempts may have to be
 * traced, and between regions, where a promise also announces a rival (fairness.h).
 */
static uint32_t update_prepare_to(struct node_core *core, const struct op *op)
{
	bool first = op->rounds == 1 && op->paxos.attempt_count == 0 && !op->retry && !op->paxos.late;
	if (!first || op->row.old != op->row.next || distance_span_us(core) > 0 || op->receipt_wanted ||
	    nearest_explores(core))
		return op_everyone(op);
	int own = row_position(&op->row, core->self);
	return nearest_majority(core, &op->row, op_spared(op)) | (own >= 0 ? 1u << own : 0);
}

bool update_ask_spared(struct node_core *core, struct op *op)
{
	if (op->phase != PHASE_PREPARING || op_spared(op) == 0 || MUTANT(nohedge))
		return false;
	COVER(prepare_hedges);
	op_note_abandoned(core, op);
	update_ask(core, op, op_hedge(core, op));
	return true;
}

static void update_prepare(struct node_core *core, struct op *op)
{
	struct version ballot;
	usec_t wait_us = update_wait_us(core, op);
	if (wait_us == 0 && (wait_us = fairness_yield_us(core, op)) > 0)
		turn_note_contention(core, op);
	if (wait_us > 0) {
		if (!op_wait(core, op, wait_us))
			update_give_up(core, op);
		return;
	}
	if (update_is_read(op) && fairness_read_yields(core, op)) {
		op->class = &op_get_class;
		if (!op_back_off(core, op))
			update_give_up(core, op);
		return;
	}
	if (!combine_fresh_ballot(core, op, fairness_lead_us(core, op), &ballot)) {
		update_again(core, op);
		return;
	}
	op_forget_replies(core, op);
	op->paxos.unknowable = op->paxos.ballot_is_early = false;
	op->paxos.late = op_is_overtaken(core, op);
	op_begin(core, op, PHASE_PREPARING, op_majority(op));
	op->paxos.ballot = ballot;
	op->asked_hlc = ballot.hlc;
	core->stats.ballots++;
	if (quorum_verdict(&op->quorum) == QUORUM_IMPOSSIBLE || !update_has_quorum(core, op)) {
		update_give_up(core, op);
		return;
	}
	update_ask(core, op, update_prepare_to(core, op));
	op_plan_hedge(core, op, /* extra_us= */ 0);
}

/* ---- accept ---- */

bool update_is_expired(const struct op *op, const struct record *m)
{
	return !version_is_none(m->ver) && !m->tombstone && record_expired(m, op->asked_hlc);
}

/**
 * The origin of the tombstone that a ballot writes for M, which is absent or has expired. It lies just above what was there, and not at the
 * ballot, so that it displaces no eventual write.
 */
static struct version origin_of_gone(const struct op *op, const struct record *m)
{
	struct version before = version_max(m->org, op->drop_max);
	if (MUTANT(goneorigin))
		return op->paxos.ballot;
	if (version_is_none(before))
		return version_floor(1);
	return version_of_expiry(before);
}

void update_fill_same(const struct op *op, const struct record *m, struct record *r)
{
	bool gone = version_is_none(m->ver) || update_is_expired(op, m);
	r->org = gone ? origin_of_gone(op, m) : m->org;
	r->tombstone = gone || m->tombstone;
	if (r->tombstone)
		return;
	r->has_value = m->has_value;
	r->value = m->value;
	r->value_size = m->value_size;
	r->value_hash = m->value_hash;
	r->type = m->type;
	r->expires_ms = m->expires_ms;
	r->intent = m->intent;
}

static void update_fill_reaped(const struct op *op, const struct record *m, struct record *r)
{
	update_fill_same(op, m, r);
	KV_ASSERT(!r->tombstone && !r->intent && op->paxos.reaped > 0);
	r->org = reaped_origin(m->org, op->paxos.reaped);
	r->value = blob_slice(op->paxos.made);
	r->value_size = (uint32_t)r->value.size;
	r->value_hash = hash64(r->value);
}

void update_note_attempt(struct node_core *core, struct op *op, const struct write_effect *c,
			 struct version version)
{
	KV_ASSERT(op->paxos.attempt_count < ATTEMPTS_MAX);
	op->paxos.result = c->result;
	op->paxos.below_ballot[op->paxos.attempt_count] = (uint8_t)(op->paxos.ballot.hlc - version.hlc);
	op->paxos.attempts[op->paxos.attempt_count++] = version;
	op->paxos.attempt_open = true;
	op->version = version;
	if (retry_response_covers(op, c->result))
		retry_response_note(core, op, c);
}

/** True if it pays to keep R, the record of OP's ballot, with a promise for the next one. */
static bool update_wants_next(const struct node_core *core, const struct op *op, const struct record *r)
{
	if (op->paxos.followed)
		return true;
	if (!turn_wants_promise(op))
		return false;

	/* More puts are likely to follow, which would each take one round outside a chain. */
	if (chain_has(&op->chain) && write_is_blind(&op->write))
		return true;

	/* No other write could build on it without a PREPARE. */
	if (r->expires_ms != 0)
		return false;
	if (r->value.size <= PROMISE_VALUE_MAX)
		return true;

	/* The next command on a collection needs its value in any case, and a PREPARE would only fetch it. */
	return r->type != VALUE_STRING && !core_root_is_full(core, r->value.size);
}

/** Asks for the promise of the ballot after this one, where that pays. */
static void update_plan_next(struct node_core *core, struct op *op, struct msg *req)
{
	struct version next;
	const struct record *r = &req->replica.record;
	bool small = r->value.size <= PROMISE_VALUE_MAX;
	if (!update_wants_next(core, op, r))
		return;
	if (combine_fresh_ballot(core, op, /* lead_us= */ 0, &next) &&
	    turn_plan(core, op, r, small ? NULL : req->value_in))
		op->paxos.next = req->replica.next = next;
}

/** Whom an accept goes to: everyone; in simulations sometimes only the own replica, as if all links broke just then. */
static uint32_t update_accept_to(struct node_core *core, const struct op *op)
{
	int own = row_position(&op->row, core->self);
	return own >= 0 && BUGGIFY(core, own_replica_apart) ? 1u << own : op_everyone(op);
}

/** True if the ballot's base M is known to be stable. That of a ballot which was promised ahead always is. */
static bool update_builds_on_stable(const struct op *op, const struct record *m)
{
	return op->noted == 0 || update_is_stable(op, m);
}

/**
 * A blind write needs no lineage of its own, and others need it only for attempts that may still be open. A quorum remembers the
 * stable record M with its lineage (replica/memory.h), so the ancestors that no rival is still asking about are cut off.
 */
static void update_cut_lineage(const struct op *op, const struct record *m, struct record *r)
{
	if (!write_is_blind(&op->write) || !update_builds_on_stable(op, m))
		return;

	/* Only the replicas' memories decide an attempt that a one-round write has replaced, and a cut would weaken their word. */
	bool begins_without_ballot = version_is_none(r->lin_floor);
	uint64_t age_ms = begins_without_ballot ? MEM_AGE_US / USEC_PER_MSEC : LIN_BLIND_AGE_MS;

	uint32_t kept = r->lin_count;
	while (kept > 0 && r->lin[kept - 1].ver.hlc + hlc_from_ms(age_ms) < r->ver.hlc)
		kept--;
	if (COVER_IF(kept < r->lin_count, lineage_cut_blind))
		record_lineage_shorten(r, kept);
}

/** Gives R the expanded life of M, if held writes may ever need it. */
static void update_carry_life(struct node_core *core, const struct op *op, const struct record *m, struct record *r)
{
	if (m->life.born == 0 && !core_merges(core, op->bucket))
		return;
	r->life = life_of(m);
	if (r->life.deleted != 0 || r->life.marks.size > 0)
		life_lapse(&r->life, slots_floors(core->slots, op->partition)->drop.hlc,
			   actions_alloc(core->out, MAX(r->life.marks.size, (size_t)1)));
}

/** Puts C, the effect of OP on M, into MADE, and then those of the writes that can share the ballot. */
static void update_fill_attempts(struct node_core *core, struct op *op, const struct record *m,
				 const struct write_effect *c, struct combination *made)
{
	struct record *r = made->rec;
	r->rid = op->rid;

	made->changes = c->status == KV_OK;
	if (made->changes) {
		r->org = op->paxos.ballot;
		write_fill(&op->write, c, r);
		made->value = write_stored(c);
	} else if (!m->intent) { /* OUTCOME cancels a request under a lock too */
		update_fill_same(op, m, r);
		made->value = op->best.value;
	}
	r->result = retry_response_stored(core, op, c);

	bool keeps_lock = !made->changes && m->intent;
	update_note_attempt(core, op, c, keeps_lock ? op->paxos.ballot : combine_waiting(core, op, m, made));
}

static void update_send_accept(struct node_core *core, struct op *op, struct msg *accept, struct msg_splice splice)
{
	hlc_t asked = op->asked_hlc;
	op_begin(core, op, PHASE_ACCEPTING, op_majority(op));
	accept->id = op->id;
	op->asked_hlc = asked;
	large_value_send(core, op, update_accept_to(core, op), accept, splice);
	if (quorum_verdict(&op->quorum) == QUORUM_IMPOSSIBLE)
		update_again(core, op);
}

/**
 * True if ACCEPT waits until the replies of its attempts are stored, or the ballot has failed. To Paxos, that is a slow network: the
 * attempts are open from now on, and the replicas refuse them if they have promised more meanwhile.
 */
static bool update_stores_replies(struct node_core *core, struct op *op, const struct msg *accept,
				  struct msg_splice splice)
{
	struct attempt_reply replies[BALLOT_WRITES_MAX];
	uint32_t count = combine_replies(op, replies);
	if (count == 0)
		return false;

	if (!large_value_keep_whole(core, op, accept)) {
		update_again(core, op);
		return true;
	}
	op->paxos.splice = splice;
	op_pause(core, op, PHASE_STORING, op->deadline_us);
	core->hooks.store_replies(core, op, replies, count);
	return true;
}

void op_replies_stored(struct node_core *core, struct op *op)
{
	KV_ASSERT(op->phase == PHASE_STORING && op->paxos.accept_kind == ACCEPT_MINE);
	update_send_accept(core, op, large_value_whole_accept(core, op), op->paxos.splice);
}

void update_accept(struct node_core *core, struct op *op, const struct record *m, enum accept_kind kind,
		   const struct write_effect *c)
{
	KV_ASSERT((kind == ACCEPT_MINE) == (c != NULL));
	struct msg *req = op_message(core, op, OP_ACCEPT);
	struct record *r = &req->replica.record;
	struct combination made = {.rec = r, .lin = actions_alloc(core->out, LIN_MAX * sizeof *made.lin)};
	struct msg_splice splice = {0};
	op->holders = 0;
	op->paxos.next = VERSION_NONE;
	op->paxos.next_holders = 0;
	r->ver = op->paxos.ballot;
	r->strong = true;
	r->fence = MAX(op->fence_max, m->fence);
	update_carry_life(core, op, m, r);
	if (c)
		update_fill_attempts(core, op, m, c, &made);
	bool changes = made.changes;
	record_lineage_after(m, op->paxos.ballot.hlc, made.lin, made.lin_count, r);
	if (changes || kind == ACCEPT_LANDING)
		update_cut_lineage(op, m, r);
	else
		req->replica.adopts = !update_builds_on_stable(op, m);
	if (BUGGIFY(core, lineage_short))
		record_lineage_shorten(r, (uint32_t)rng_below(&core->rng, 2));
	if (changes) {
		if (r->life.born != 0)
			life_note_touch(r, m);
		if (r->life.born != 0)
			doubt_draft(core, op, m, r, made.value);
		splice = large_value_splice(core, op, m, r);
		core_lend_value(core, req, made.value);
		update_plan_next(core, op, req);
	} else if (kind == ACCEPT_REWRITE) {
		update_fill_same(op, m, r);
		op_rewrite_fill(core, op, m, r);
		if (r->life.born != 0)
			life_note_touch(r, m);
		splice = large_value_splice(core, op, m, r);
		req->replica.no_sync = op->no_sync;
		core_lend_value(core, req, op->paxos.made);
		update_plan_next(core, op, req);
	} else if (kind == ACCEPT_LANDING) {
		op_land_fill(core, op, m, req);
	} else if (kind == ACCEPT_EVENTUAL) {
		update_fill_same(op, &op->task.record->rec, r);
		life_note(r, LIFE_FOUND_NOTHING, /* manner= */ 0);
		core_lend_value(core, req, op->task.record->value);
	} else if (kind == ACCEPT_REAPED) {
		update_fill_reaped(op, m, r);
		core_lend_value(core, req, op->paxos.made);
	} else {
		update_fill_same(op, m, r);
		core_lend_value(core, req, op->best.value);
	}
	if (r->life.born != 0)
		life_shorten(r);
	if (kind == ACCEPT_REWRITE && !op_take_best(core, op, r, op->paxos.made)) {
		update_again(core, op);
		return;
	}
	op->paxos.accept_kind = kind;
	op->rejected = 0;
	if (!changes || !update_stores_replies(core, op, req, splice))
		update_send_accept(core, op, req, splice);
}

/* ---- a majority has promised ---- */

static void update_note_promise(struct op *op, uint32_t position, const struct msg_replica_reply *a)
{
	struct op_reply *reply = &op->replies[position];
	reply->memory_floor = a->memory_floor;
	reply->searched = a->searched;
	reply->later = a->above;
	reply->carrier_count = a->carrier_count;
	reply->carriers = xcalloc(a->carrier_count, sizeof a->carriers[0]);
	if (a->carrier_count > 0)
		memcpy(reply->carriers, a->carriers, a->carrier_count * sizeof a->carriers[0]);
}

/** A quorum has promised. A ballot that is dated ahead (fairness.h) decides nothing before its time. */
static void update_evaluate_when_due(struct node_core *core, struct op *op)
{
	usec_t wait_us = time_until_us(core, op->paxos.ballot.hlc);
	if (COVER_IF(wait_us > 0, ballot_awaits_its_time)) {
		op->paxos.ballot_is_early = true;
		op_set_timer(core, op, MIN(core->now.mono_us + wait_us, op->deadline_us));
		return;
	}

	/* It may have to wait for further promises. */
	if (op->paxos.ballot_is_early)
		op_await(core, op);
	op->paxos.ballot_is_early = false;
	update_evaluate(core, op);
}

static void update_promised(struct node_core *core, struct op *op, uint32_t position, const struct msg *m)
{
	const struct msg_replica_reply *a = &m->answer;
	bool promised = a->answer == ANSWER_PROMISE;
	op->rejected |= a->answer == ANSWER_REJECT ? 1u << position : 0;
	op->clock_refused |= a->answer == ANSWER_CLOCK;
	if (!quorum_add(&op->quorum, position, promised))
		return;
	if (promised) {
		if (op_ends_without_room(core, op, a->record.value.size))
			return;
		if (!op_note_record(core, op, position, m)) {
			update_again(core, op);
			return;
		}
		update_note_promise(op, position, a);
	}
	if (quorum_verdict(&op->quorum) == QUORUM_REACHED)
		update_evaluate_when_due(core, op);
	else if (update_is_lost(core, op))
		update_again(core, op);
	else if (!promised)
		update_ask_spared(core, op);
}

/* ---- a majority has accepted ---- */

static void update_done(struct node_core *core, struct op *op)
{
	if (row_majority(&op->row, op->paxos.next_holders))
		turn_keep(op, op->paxos.next);
	fairness_note_success(core, op);

	if (op->any.lands) {
		op_land_accepted(core, op);
		return;
	}
	if (op->paxos.accept_kind == ACCEPT_IDENTITY || op->paxos.accept_kind == ACCEPT_REAPED) {
		if (update_is_expired(op, &op->best.rec))
			op_unlist(core, op, origin_of_gone(op, &op->best.rec));
		update_answer_read(core, op);
		return;
	}
	if (op->paxos.accept_kind == ACCEPT_EVENTUAL || op->paxos.accept_kind == ACCEPT_REWRITE)
		op->version = op->paxos.ballot; /* what hints are about */
	if (op->paxos.accept_kind == ACCEPT_ADOPT)
		combine_found(core, op, op->version);
	else
		combine_accepted(core, op);
	bool failed = op->paxos.accept_kind == ACCEPT_MINE && op->paxos.result == RESULT_FAILED;
	if (failed || op->paxos.accept_kind == ACCEPT_FAILED)
		update_answer_failed(core, op);
	else if (op->paxos.accept_kind == ACCEPT_REWRITE)
		op_rewrite_answer(core, op);
	else
		op_answer_written(core, op, op->version, op->paxos.result);
	if (op->paxos.accept_kind == ACCEPT_MINE)
		op->version = op->paxos.ballot; /* hints cover the writes that were combined with this one */
	if (op->paxos.accept_kind == ACCEPT_FAILED)
		op_free(core, op);
	else if (quorum_complete(&op->quorum))
		op_finish_write(core, op);
	else
		op_linger(core, op);
}

static void update_accepted(struct node_core *core, struct op *op, uint32_t position, const struct msg *m)
{
	bool acked = m->answer.answer == ANSWER_ACK;
	bool next = acked && !version_is_none(op->paxos.next) && version_equal(m->answer.promise, op->paxos.next);
	op->holders |= acked ? 1u << position : 0;
	op->paxos.next_holders |= next ? 1u << position : 0;
	op->rejected |= m->answer.answer == ANSWER_REJECT ? 1u << position : 0;
	if (!quorum_add(&op->quorum, position, acked))
		return;
	if (op->answered) {
		if (quorum_complete(&op->quorum))
			op_finish_write(core, op);
		return;
	}
	if (quorum_verdict(&op->quorum) == QUORUM_REACHED)
		update_done(core, op);
	else if (update_is_lost(core, op))
		update_again(core, op);
}

/* ---- life ---- */

/** The next ballot is promised already: accepts at once. True if it did. */
static bool update_by_promise(struct node_core *core, struct op *op)
{
	const struct record *base;
	struct write_effect c;
	if (op->paxos.attempt_count > 0 || !turn_use(core, op, &op->paxos.ballot, &base))
		return false;
	/* A ballot that was promised ahead lies below the origin of a write that lands. */
	if (!op_expects_majority(core, op) || op->any.lands)
		return false;
	/* Whoever comes late has to rule out the attempts of a retry. */
	if (op_is_overtaken(core, op) && fate_judge_unasked(core, op, base, /* dead= */ 0).fate != FATE_DEAD)
		return false;
	/* Only a quorum's clocks can say whether a value has expired. A blind write replaces it either way. */
	bool is_blind = op->opcode != OP_REWRITE && write_is_blind(&op->write);
	if ((base->expires_ms != 0 && !is_blind) || record_expired(base, core_clock(core)))
		return false;
	/* A failed condition may not be answered from here: someone else may have taken the promise back. */
	bool rewrites = op->opcode == OP_REWRITE;
	if (rewrites ? !op_rewrite_changes(op, base)
		     : base->intent || !update_change(core, op, base, !base->tombstone, base->fence, &c) ||
			       c.status != KV_OK)
		return false;
	op->asked_hlc = op->paxos.ballot.hlc;
	COVER(update_by_promise);
	core->stats.ballots_ahead++;
	update_accept(core, op, base, rewrites ? ACCEPT_REWRITE : ACCEPT_MINE, rewrites ? NULL : &c);
	return true;
}

void update_step_back(struct node_core *core, struct op *op)
{
	COVER(chain_steps_back);
	turn_leave(core, op);
	op_pause(core, op, PHASE_QUEUED, core->now.mono_us);
}

/** True if the chained write OP may not queue for its turn. It then sleeps, or has ended. */
static bool update_awaits_chain(struct node_core *core, struct op *op)
{
	op->chain.sleeps = false;
	chain_enter(core, &op->chain);
	if (chain_is_due(&op->chain))
		return false;

	const struct chain_member *before = chain_predecessor(&op->chain);
	if (COVER_IF(!before, chain_broken)) {
		op_fail(core, op, KV_CONFLICT, /* in_doubt= */ op->retry || op->paxos.attempt_open,
			CHAIN_BROKEN_TEXT);
		op_free(core, op);
		return true;
	}

	/* Behind its predecessor, it can share that one's ballot. */
	if (before->op && turn_is_shared(before->op, op))
		return false;

	COVER(chain_sleeps);
	op->chain.sleeps = true;
	op_pause(core, op, PHASE_QUEUED, op->deadline_us);
	return true;
}

void op_update_run(struct node_core *core, struct op *op)
{
	KV_ASSERT(op->paxos.turn);
	if (op_is_late(core, op))
		update_give_up(core, op);
	else if (chain_has(&op->chain) && !chain_is_due(&op->chain))
		update_step_back(core, op);
	else if (!core->hooks.held(core, op) && !update_by_promise(core, op))
		update_prepare(core, op);
}

/** Takes its turn, but not before it may use it: a retry that waits for its time keeps nobody waiting. */
static void update_queue(struct node_core *core, struct op *op)
{
	if (chain_has(&op->chain) && update_awaits_chain(core, op))
		return;
	usec_t wait_us = update_wait_us(core, op);
	if (COVER_IF(wait_us > 0, retry_waits)) {
		if (!op_wait(core, op, wait_us))
			update_give_up(core, op);
		return;
	}
	if (op->noted != 0) /* a write that waits has no responses (combine.h) */
		op_forget_replies(core, op);
	if (core->hooks.held(core, op))
		return;
	if (chain_has(&op->chain))
		chain_wake_successor(core, &op->chain);
	if (turn_take(core, op)) {
		op_update_run(core, op);
		return;
	}
	COVER(update_queued);
	core->stats.ballots_queued++;
	op_pause(core, op, PHASE_QUEUED, op->deadline_us);
	op_rewrite_hurry(core, op->paxos.turn->running);
}

void op_update_start(struct node_core *core, struct op *op)
{
	KV_ASSERT(!update_is_read(op) && !op_is_page(op->opcode));
	op->class = &op_update_class;
	if (update_takes_turns(op))
		update_queue(core, op);
	else
		update_prepare(core, op);
}

void op_update_identity(struct node_core *core, struct op *op)
{
	KV_ASSERT(update_is_read(op));
	op->class = &op_update_class;
	op->paxos.values_wanted = true;
	COVER(get_by_ballot);
	core->stats.identity_rounds++;
	update_prepare(core, op);
}

static void update_on_answer(struct node_core *core, struct op *op, uint32_t position, const struct msg *m)
{
	if (op->phase == PHASE_PREPARING)
		update_promised(core, op, position, m);
	else if (op->phase == PHASE_ACCEPTING && m->answer.no_base)
		large_value_send_whole(core, op, position);
	else if (op->phase == PHASE_ACCEPTING)
		update_accepted(core, op, position, m);
}

static void update_on_timer(struct node_core *core, struct op *op)
{
	if (op->answered)
		op_finish_write(core, op);
	else if (op_is_late(core, op))
		update_give_up(core, op);
	else if ((op->phase == PHASE_BACKOFF || op->phase == PHASE_QUEUED) && !op->paxos.turn &&
		 update_takes_turns(op))
		update_queue(core, op);
	else if (op->phase == PHASE_BACKOFF)
		update_prepare(core, op);
	else if (op->phase == PHASE_PREPARING && op->paxos.ballot_is_early)
		update_evaluate_when_due(core, op);
	else if (op_round_is_stuck(core, op) || !update_ask_spared(core, op))
		update_again(core, op);
}

/** A ballot of the new row looks for what became of the attempts. */
static void update_restart(struct node_core *core, struct op *op)
{
	if (update_is_read(op))
		op_get_start(core, op);
	else if (op->paxos.attempt_count == ATTEMPTS_MAX)
		update_give_up(core, op);
	else
		update_prepare(core, op);
}

const struct op_class op_update_class = {.answer = update_on_answer,
					 .timer = update_on_timer,
					 .restart = update_restart,
					 .is_stuck = op_round_is_stuck};
