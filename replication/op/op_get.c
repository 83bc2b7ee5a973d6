/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads. All ask replicas for their record and answer the greatest.
 *
 * A strong read answers only what a majority holds strongly, making it so first where needed: by copying the
 * greatest record to the others, or, where a ballot stands in the way, by a ballot of its own (paxos/ballot.c). It asks the nearest
 * majority, and the other replicas once that takes longer than it mostly does (docs/decisions/0054).
 *
 * An eventual read asks the nearest copy, mostly this node's own, and all others if that does not answer. A session read asks
 * this node's own copy and, if that is older than what the session has seen, all others, again and again until one has
 * it. For a key that the session has forgotten it asks all, and waits for those that must have its copy (watermark.h).
 * A bounded read asks all unless the own copy is known to be fresh enough. It needs a majority, and waits one phase for the others that are up.
 *
 * An eventual read with `replies` needs a majority or all, of both sets while the partition moves: the move may have ended elsewhere, and
 * a write since then may be on new members alone. It chooses its majority as a strong read does, but copies nothing before it answers.
 * A local read asks all replicas of its region, and no others (local.h).
 *
 * A node that knows it is behind (staleness.h) asks all replicas for an eventual or session read, and answers with the newest copy of a
 * quorum. If no quorum responds soon, any copy will do, so the read stays as available as it was.
 */
#include "base/advice.h"
#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/model/regions.h"
#include "replication/op/hints.h"
#include "replication/op/level.h"
#include "replication/op/local.h"
#include "replication/op/staleness.h"
#include "replication/peers/isolation.h"
#include "replication/peers/nearest.h"
#include "replication/peers/transfer.h"
#include "replication/replica/partition.h"

static void get_read(struct node_core *core, struct op *op);

static bool is_strong(const struct op *op) { return op->level == LEVEL_STRONG; }

static bool is_session(const struct op *op) { return op->level == LEVEL_SESSION; }

/** The session may have forgotten the key, and cannot say where its copy could be. */
static bool session_needs_all(const struct op *op)
{
	return is_session(op) && level_session_has_forgotten(op) && !op->past;
}

static bool is_eventual(const struct op *op) { return op->level == LEVEL_DEFAULT || op->level == LEVEL_EVENTUAL; }

static bool wants_several(const struct op *op) { return replies_are_several(op->read.replies); }

/** Any majority will do, whatever it holds. */
static bool reads_any_majority(const struct op *op)
{
	bool wants_majority =
		op->read.replies == REPLIES_MAJORITY || (op->read.replies == REPLIES_LOCAL && !op_is_local(op));
	return is_strong(op) || (is_eventual(op) && wants_majority);
}

/** Others are asked whether a copy is fresh: while the row changes both sets, since the old one may have been left behind. */
static bool asks_how_old(const struct op *op) { return op->level == LEVEL_BOUNDED && op->read.wide; }

/** Who is asked. New members do not have all that was acknowledged yet, so only what both sets decide asks them, or who repairs. */
static uint32_t get_asked(const struct op *op)
{
	if (wants_several(op))
		return op->region;
	return is_strong(op) || op_is_internal(op) || asks_how_old(op) || op->past ? op_everyone(op) : op->row.old;
}

static struct need get_need(const struct op *op)
{
	uint32_t old = quorum_count(op->row.old), majority = quorum_majority(old);
	if (op_is_for(op, FOR_HAND_OVER))
		return need_old(majority); /* members to be do not count, and may be waiting for this */
	if (is_strong(op) || op_is_for(op, FOR_LOCK))
		return op_majority(op);
	if (op_is_internal(op) || op->read.names_all)
		return need_all(&op->row);
	if (op->read.replies == REPLIES_ALL)
		return need_old(old);
	if (op_is_local(op))
		return need_local(&op->row, op->region);

	struct need need = need_old(1);
	if ((wants_several(op) && !MUTANT(repliesone)) || asks_how_old(op))
		need = op_majority(op);
	if (session_needs_all(op))
		need.old = old;
	return need;
}

/** This node's own copy answers, or all do. */
static bool needs_own_copy(const struct op *op) { return is_session(op) || op->level == LEVEL_BOUNDED; }

/** Position of this node's own copy, -1 if there is none that can be asked. */
static int own_position(struct node_core *core, const struct op *op)
{
	int own = row_position(&op->row, core->self);
	return own >= 0 && (get_asked(op) & 1u << own) && partition_serves(core, op->partition) ? own : -1;
}

/** Position that is asked for the value: the nearest copy, this node's own if that is what the level is about. */
static uint32_t value_position(struct node_core *core, const struct op *op)
{
	int own = own_position(core, op);
	if (own >= 0 && needs_own_copy(op))
		return (uint32_t)own;
	uint32_t bits = op->row.old & op->region;
	for (uint32_t i = 0; i < op->row.count; i++) {
		if (op->row.nodes[i] == core->self && own < 0)
			bits &= ~(1u << i);
	}
	int nearest = nearest_reader(core, &op->row, bits);
	return (uint32_t)(nearest >= 0 ? nearest : __builtin_ctz(op->region));
}

/** One copy is asked, and there may be others. */
static bool is_narrow(const struct op *op)
{
	if (is_strong(op) || op_is_internal(op) || wants_several(op) || op->read.wide)
		return false;

	return !session_needs_all(op) || quorum_count(op->row.old) == 1;
}

/**
 * One copy is asked, and what it says is only shown: it is compared with none and repairs none, and no session or receipt tells of it. So
 * it may be what a crash can still take back.
 */
static bool needs_no_sync(const struct op *op)
{
	return is_eventual(op) && is_narrow(op) && !op->session_wanted && !op->receipt_wanted;
}

static const char *shortage_text(struct node_core *core, const struct op *op)
{
	if (op->region_id != 0 && core->map->desc.region_count > 0)
		return local_shortage_text(core, op->region_id);
	if (op_asked_replies(op) == REPLIES_ALL)
		return "replies=all needs every replica of the key, and not all responded; " ADVICE_SILENT_REPLICAS;
	if (op_asked_replies(op) == REPLIES_MAJORITY)
		return "replies=majority needs a quorum of the key, and too few replicas responded; " ADVICE_SILENT_REPLICAS;
	return "not enough replicas of the key responded; " ADVICE_SILENT_REPLICAS;
}

static void get_unavailable(struct node_core *core, struct op *op)
{
	if (is_session(op) && op->stuck == 0)
		level_fail_session(core, op);
	else
		op_fail(core, op, KV_UNAVAILABLE, /* in_doubt= */ false,
			op_unreachable_text(core, op, shortage_text(core, op)));
	op_free(core, op);
}

/** At level available, a quorum that is about to be reached is worth waiting for: this copy may lack all that it has. */
static bool awaits_quorum(const struct node_core *core, const struct op *op)
{
	return op->any.available && isolation_has_quorum(core, op->partition);
}

/** Tries again from the start, unless no quorum can be reached or time is up. */
static void get_again(struct node_core *core, struct op *op)
{
	if (COVER_IF(is_session(op) && !op->read.wide, session_asks_all) ||
	    COVER_IF(op->phase == PHASE_READING && is_narrow(op), read_asks_all)) {
		op->read.wide = true;
		get_read(core, op);
		return;
	}
	op->read.wide |= reads_any_majority(op);
	/* A session waits for a replica to come back as it waits for the write. */
	bool hopeless = !is_session(op) && !awaits_quorum(core, op) &&
			!row_meets(&op->row, op_reachable(core, op), get_need(op));
	if (hopeless || op_is_locked_out(core, op) || level_client_can_wait(core, op) || !op_back_off(core, op))
		get_unavailable(core, op);
}

void op_get_start(struct node_core *core, struct op *op)
{
	KV_ASSERT(op->opcode == OP_GET);
	op->class = &op_get_class;

	/* Even if the region now has all replicas: a local write may still be hidden from the time when there was another. */
	if (op->read.replies == REPLIES_LOCAL)
		op->read.by_origin = core->map->desc.region_count > 0 && !MUTANT(localversion);

	/* A bucket with locks has no eventual writes, and a read that waits for a lock has to see its release. */
	if (op->read.by_origin && !op_is_local(op) && op_may_meet_locks(core, op))
		op->read.by_origin = false;
	get_read(core, op);
}

static void get_advance(struct node_core *core, struct op *op);

/** True if the own copy is older than a bounded read allows. */
static bool is_too_old(const struct node_core *core, const struct op *op)
{
	bool fresh = op->read.known_us != 0 && core->now.mono_us - op->read.known_us <= op->read.staleness_max_us;
	return op->level == LEVEL_BOUNDED && !fresh;
}

/**
 * The nearest majority is asked first. Now and then all are: how fast the others are must be known, and what they lack. A member to be may
 * have nothing yet, so all are asked while the row changes.
 */
static bool is_sparing(struct node_core *core, const struct op *op)
{
	return reads_any_majority(op) && !op_is_internal(op) && !op->read.urgent && !op->receipt_wanted &&
	       !op->read.wide && op->row.old == op->row.next && own_position(core, op) >= 0 &&
	       !nearest_explores(core);
}

/** A READ for the version only. The lineage of a hot key has kilobytes, and like the value it is needed only to copy the record. */
static struct msg *digest_read(struct node_core *core, struct op *op)
{
	struct msg *m = op_message(core, op, OP_READ);
	m->replica.keep = op->read.by_origin;
	if (!op_is_internal(op))
		m->replica.lineage_max = BUGGIFY(core, digest_lineage_short) ? 1 : LIN_DIGEST_MAX;
	return m;
}

/** Asks the replicas that were spared, if there are any. Only for their versions: one copy of the value is enough. */
static bool get_ask_spared(struct node_core *core, struct op *op)
{
	if (op->phase != PHASE_READING || op_spared(op) == 0)
		return false;
	COVER(get_hedges);
	core->stats.read_hedges++;
	uint32_t spared = op_hedge(core, op);
	op_send_all(core, op, spared, digest_read(core, op));
	return true;
}

/** Asks for records: the replica at position AT for the value too. */
static void get_ask(struct node_core *core, struct op *op, uint32_t asked, uint32_t at)
{
	struct msg *m = digest_read(core, op);
	m->replica.no_sync = needs_no_sync(op);
	m->replica.want_value = op->read.behind && !op->read.no_value && !op->session_ask.prefers_quorum;
	op_send_all(core, op, asked & ~(1u << at), m);
	m->replica.want_value = !op_is_for(op, FOR_HAND_OVER) && !op->read.no_value;
	m->replica.lineage_max = 0;
	op_send_all(core, op, asked & 1u << at, m);
	/* The archive reads in bursts, which wait for each other. */
	op_plan_hedge(core, op, op->read.for_feed ? ARCHIVE_HEDGE_US : 0);
	if (op->read.behind)
		op_set_timer(core, op,
			     MIN(timer_due_us(&op->timer),
				 core->now.mono_us + distance_allow_us(core, STALENESS_WAIT_US, 1)));
}

/** True if one copy might do, but a short wait for a quorum is worth it. */
static bool awaits_better_copies(struct node_core *core, const struct op *op)
{
	if (op->level == LEVEL_BOUNDED || (!is_narrow(op) && !op->past))
		return false;

	if (COVER_IF(staleness_lags_in(core, op->partition, &op->row), read_while_behind))
		return true;

	/* The session would have to remember where this copy is, unless a quorum shows it. */
	return !op->session_ask.has_source && !op->read.adopted && level_quorum_wait_us(core, op) != 0;
}

static void get_read(struct node_core *core, struct op *op)
{
	op_forget_replies(core, op);
	/* Hints, rescues and moves have nothing left to do for a key of a dropped bucket. */
	if (op_is_internal(op) && core_is_dropped(core, op->bucket)) {
		op_answer(core, op, op_result(core, op, KV_NOT_FOUND));
		op_free(core, op);
		return;
	}
	if (op_is_for(op, FOR_REAPING)) {
		op_update_identity(core, op);
		return;
	}
	op->holders = 0;
	op->read.read_us = core->now.mono_us;
	op->read.known_us = is_strong(op) || own_position(core, op) < 0 ? 0 : staleness_known_us(core, op);
	if (op->past) {
		op->read.wide = true;
		op->read.forgotten = watermark_need_of(core, op->past, &op->row);
	}
	op->read.behind = awaits_better_copies(core, op);
	op->read.wide |= op->read.behind || is_too_old(core, op);
	op->read.owing = asks_how_old(op) ? staleness_owing(core, op) : 0;
	op_begin(core, op, PHASE_READING, get_need(op));
	int position = row_position(&op->row, core->self);
	op->task.renews = false;
	op->read.wanted = (op_stabilizes(op) || op->read.for_feed) && position >= 0 ? 1u << position : 0;
	op->read.wanted |= op->task.witnesses & op_everyone(op);
	op->task.origin_max = VERSION_NONE;
	uint32_t at = value_position(core, op);
	uint32_t asked = is_narrow(op) ? 1u << at : get_asked(op);
	for (uint32_t i = 0; i < op->row.count; i++) {
		if (!(asked & 1u << i))
			quorum_add(&op->quorum, i, /* yes= */ false);
	}
	if (quorum_verdict(&op->quorum) == QUORUM_IMPOSSIBLE) {
		if (!awaits_quorum(core, op) || !op_back_off(core, op))
			get_unavailable(core, op);
		return;
	}
	if (is_sparing(core, op))
		asked = nearest_majority(core, &op->row, op_spared(op));
	get_ask(core, op, asked, at);
}

/** Asks a replica that has the greatest version for the whole record. */
static void get_fetch(struct node_core *core, struct op *op)
{
	for (uint32_t i = 0; i < op->row.count; i++) {
		const struct op_reply *r = &op->replies[i];
		if (!r->valid || !version_equal(r->ver, op->best.rec.ver) || op->read.fetch_tried & 1u << i)
			continue;
		COVER(get_fetches);
		op->read.fetch_tried |= 1u << i;
		struct msg *m = op_message(core, op, OP_READ);
		m->replica.want_value = true;
		m->replica.keep = op->read.by_origin;
		op_send(core, op, i, m);
		return;
	}
	/* All were asked: the timer starts over if none answers. */
}

static bool has_digest_only(const struct op *op)
{
	const struct record *m = &op->best.rec;
	return m->lacks_lineage || (!version_is_none(m->ver) && !m->tombstone && !m->has_value);
}

static void get_push(struct node_core *core, struct op *op, uint32_t position)
{
	op->read.pushed |= 1u << position;
	core->stats.read_repairs++;
	op->read.repaired = true;
	struct msg *m = op_message(core, op, OP_PUSH);
	m->replica.record = op->best.rec;
	m->replica.record.weak = false;
	m->replica.record.fence = op->fence_max;
	actions_copy_history(core->out, &m->replica.record);
	m->replica.read_epoch = op->row.config_epoch;
	m->replica.deadline_ms = 0;
	m->id = core_next_id(core); /* nobody waits for the answer */
	core_lend_value(core, m, op->best.value);
	op_send(core, op, position, m);
}

/** Pushes the greatest record to replicas that told an older one. Not on the way to the answer. */
static void get_repair(struct node_core *core, struct op *op)
{
	const struct record *best = &op->best.rec;
	if (version_is_none(best->ver) || has_digest_only(op) || version_at_most(best->ver, op->drop_max))
		return;
	for (uint32_t i = 0; i < op->row.count; i++) {
		const struct op_reply *r = &op->replies[i];
		bool told = (op->holders | op->read.pushed) & 1u << i;
		bool stale = r->valid && version_less(r->ver, best->ver) && !told;
		if (!stale || core->repair_tokens == 0)
			continue;
		core->repair_tokens--;
		get_push(core, op, i);
	}
}

/**
 * A node can answer for a copy only if it has it, or a quorum does (watermark.h). So it stores a copy that it has found on a minority,
 * and reads again as if the session had seen that one. False if there is no need, or no way.
 */
static bool get_adopts(struct node_core *core, struct op *op)
{
	if (!is_session(op) || op->read.adopted || !level_lacks_source(core, op) || has_digest_only(op))
		return false;

	/* The token of an eventual write asks for an origin, and a ballot's version would not. */
	if (version_is_of_request(op->session.seen) && !version_is_of_request(op->best.rec.ver))
		return false;

	int own = own_position(core, op);
	if (own < 0 || !(op->row.old & 1u << own) || core->disk.state.degraded || hints_disk_is_unfit(core))
		return false;

	get_push(core, op, (uint32_t)own);
	free(TAKE_PTR(op->past));
	op->session_ask.has_source = false;
	op->session.seen = op->best.rec.ver;
	op->read.adopted = true;
	op->read.wide = false;
	get_read(core, op);
	return true;
}

/** A replica has a higher version than the write that was shown, so no push would help. A read of all brings about the rescue. */
static void get_repair_hidden(struct node_core *core, const struct op *op)
{
	bool is_hidden = false;
	for (uint32_t i = 0; i < op->row.count; i++)
		is_hidden |= op->replies[i].valid && version_less(op->best.rec.ver, op->replies[i].ver);
	if (!is_hidden || core->repair_tokens == 0)
		return;

	core->repair_tokens--;
	(void)!op_repair(core, op->bucket, blob_slice(op->key), /* done= */ NULL, /* owner= */ NULL);
}

static void get_finish(struct node_core *core, struct op *op)
{
	staleness_read_over(core, op);
	get_repair(core, op);
	if (op->read.by_origin)
		get_repair_hidden(core, op);
	if (op->phase == PHASE_READING)
		op_note_abandoned(core, op);
	op_free(core, op);
}

/** The best record is a value whose life has ended, neither a tombstone nor gone. */
static bool has_expired(const struct op *op)
{
	const struct record *m = &op->best.rec;
	return !version_is_none(m->ver) && !m->tombstone && !version_at_most(m->ver, op->drop_max);
}

static void get_answer(struct node_core *core, struct op *op)
{
	enum op_sight sight = op_judge(core, op);
	if (sight == SIGHT_AGAIN) {
		get_read(core, op);
		return;
	}
	if (is_strong(op) && sight == SIGHT_HIDDEN && has_expired(op)) {
		/* A conditional write that saw the value alive may be under way: a ballot settles which of the two comes first. */
		COVER(get_expired);
		op_update_identity(core, op);
		return;
	}
	if (!op->read.wide && is_too_old(core, op)) {
		COVER(bounded_late);
		op->read.wide = true; /* it was fresh enough when it was asked, but the answer took too long */
		get_read(core, op);
		return;
	}
	if (op_meets_lock(core, op) || (op->session_wanted && get_adopts(core, op)))
		return;
	staleness_read_over(core, op);
	if (op->receipt_wanted)
		get_repair(core, op); /* the receipt tells of it */
	op_answer_record(core, op, sight == SIGHT_VISIBLE);
	if (op->phase == PHASE_READING && !op_heard_all(op) && op->best.rec.value.size <= LINGER_VALUE_MAX)
		op_linger(core, op);
	else
		get_finish(core, op);
}

/** Makes the greatest record stable at a majority. */
static void get_copy(struct node_core *core, struct op *op)
{
	struct version m_ver = op->best.rec.ver;
	hlc_t asked = op->asked_hlc;
	uint32_t holders = op_strong_holders(op, m_ver);
	COVER(get_copies);
	core->stats.copies++;
	op_begin(core, op, PHASE_COPYING, op_majority(op));
	op->asked_hlc = asked;
	op->holders = holders;
	op->version = m_ver;
	op->read.repaired = true;
	for (uint32_t i = 0; i < op->row.count; i++) {
		if (holders & 1u << i)
			quorum_add(&op->quorum, i, /* yes= */ true);
	}
	if (quorum_verdict(&op->quorum) == QUORUM_IMPOSSIBLE) {
		get_again(core, op);
		return;
	}
	struct msg *m = op_message(core, op, OP_COPY);
	m->replica.record = op->best.rec;
	m->replica.record.weak = false;
	m->replica.record.fence = op->fence_max;
	actions_copy_history(core->out, &m->replica.record);
	core_lend_value(core, m, op->best.value);
	op_send_all(core, op, op_everyone(op) & ~holders, m);
}

/** Some replica holds the greatest record weakly. */
static bool has_weak_copy(const struct op *op)
{
	for (uint32_t i = 0; i < op->row.count; i++) {
		const struct op_reply *r = &op->replies[i];
		if (r->valid && !r->strong && version_equal(r->ver, op->best.rec.ver))
			return true;
	}
	return false;
}

/**
 * This node's own copy is older than the greatest record, and its seal refuses that one: neither a copy nor a repair can bring it.
 * A majority elsewhere is not enough: a new member takes over a drop floor up to its seal, and with that claims to have whatever
 * is below it, or something newer. A ballot's new version is above the floor, wherever it gets to.
 */
static bool own_is_sealed_off(struct node_core *core, const struct op *op)
{
	int own = row_position(&op->row, core->self);
	if (!op_stabilizes(op) || own < 0 || !op->replies[own].valid)
		return false;
	struct version best = op->best.rec.ver;
	return version_less(op->replies[own].ver, best) &&
	       version_at_most(best, partition_at(core, op->partition)->seal);
}

/**
 * Replicas that hold the same may have seen different fences, and a new member copies from any of them: a majority could be left that
 * knows nothing of the highest. A ballot's new version has it everywhere.
 */
static bool fences_differ(const struct op *op)
{
	for (uint32_t i = 0; op_stabilizes(op) && i < op->row.count; i++) {
		if (op->replies[i].valid && op->replies[i].fence < op->fence_max)
			return true;
	}
	return false;
}

/** Enough replicas have told their record: can it be answered? */
static void get_evaluate(struct node_core *core, struct op *op)
{
	struct version m = op->best.rec.ver;
	bool gone = version_at_most(m, op->drop_max);
	bool stable = !is_strong(op) || gone || MUTANT(nowb) || row_majority(&op->row, op_strong_holders(op, m));
	if (op->task.for_region)
		stable &= gone || local_holders_suffice(core, op, op_strong_holders(op, m));

	if (op_hands_over_newer(op) || op_finishes_newer(core, op))
		op_update_identity(core, op);
	else if (op_is_for(op, FOR_HAND_OVER))
		op_handed_over(core, op);
	else if (op->read.no_value && stable && !op->best.rec.intent) /* a lock is part of the value */
		get_answer(core, op);
	else if (!gone && has_digest_only(op))
		get_fetch(core, op);
	else if (op_is_for(op, FOR_RENEWAL) && COVER_IF(has_weak_copy(op), stabilize_weak))
		op_update_identity(core,
				   op); /* one below a drop floor, too: it is kept until it has a new version */
	else if (!gone && (own_is_sealed_off(core, op) || COVER_IF(fences_differ(op), stabilize_fence))) {
		op->task.renews = true;
		op_update_identity(core, op);
	} else if (stable && !(is_strong(op) && !gone && BUGGIFY(core, strong_get_copies)))
		get_answer(core, op);
	else if (is_strong(op) && BUGGIFY(core, strong_get_ballot))
		op_update_identity(core, op);
	else
		get_copy(core, op);
}

/** Who makes a record stable looks at this node's own copy in any case, or at all. */
static bool get_heard_enough(const struct op *op)
{
	return (op->read.wanted & ~op->quorum.yes) == 0 &&
	       (!op_is_for(op, FOR_RENEWAL) || quorum_complete(&op->quorum));
}

/** A quorum has responded to a bounded read, but the only copy of a write with acks=1 may be on another replica. */
static bool get_awaits_owing(const struct op *op)
{
	return op->phase == PHASE_READING && (op->read.owing & ~(op->quorum.yes | op->quorum.no)) != 0 &&
	       quorum_verdict(&op->quorum) == QUORUM_REACHED;
}

/** A session needs one replica that has what it has seen. */
static enum quorum_verdict get_verdict(const struct node_core *core, const struct op *op)
{
	enum quorum_verdict verdict = quorum_verdict(&op->quorum);
	if (verdict == QUORUM_REACHED && op->phase == PHASE_READING && !get_heard_enough(op))
		return quorum_complete(&op->quorum) ? QUORUM_IMPOSSIBLE : QUORUM_PENDING;
	if (verdict == QUORUM_REACHED && op->task.for_region && op->phase == PHASE_COPYING &&
	    !local_holders_suffice(core, op, op->holders))
		return quorum_complete(&op->quorum) ? QUORUM_IMPOSSIBLE : QUORUM_PENDING;
	if (op->read.behind && !row_old_majority(&op->row, op->quorum.yes) && !quorum_complete(&op->quorum))
		return QUORUM_PENDING;
	if (get_awaits_owing(op))
		return QUORUM_PENDING;
	if (verdict != QUORUM_REACHED || !is_session(op))
		return verdict;
	if (op->past ? watermark_need_is_met(&op->read.forgotten, &op->row, op->quorum.yes)
		     : level_session_is_met(op))
		return QUORUM_REACHED;
	return quorum_complete(&op->quorum) ? QUORUM_IMPOSSIBLE : QUORUM_PENDING;
}

/** A majority is behind the session: the rest is not worth a whole time-out, the own copy may have caught up by then. */
static void get_hurry(struct node_core *core, struct op *op)
{
	usec_t soon_us = MIN(core->now.mono_us + RETRY_BACKOFF_MAX_US, op->deadline_us);
	if (is_session(op) && row_old_majority(&op->row, op->quorum.yes) && !level_session_has_forgotten(op))
		op_set_timer(core, op, soon_us);
}

static void get_advance(struct node_core *core, struct op *op)
{
	switch (op_round_is_stuck(core, op) ? QUORUM_IMPOSSIBLE : get_verdict(core, op)) {
	case QUORUM_PENDING:
		if (row_majority(&op->row, op->asked & ~op->quorum.no) || !get_ask_spared(core, op))
			get_hurry(core, op);
		return;
	case QUORUM_IMPOSSIBLE:
		if (op->phase == PHASE_COPYING && op->rejected && op_reaches_majority(core, op))
			op_update_identity(core, op);
		else
			get_again(core, op);
		return;
	case QUORUM_REACHED:
		if (op->phase == PHASE_COPYING)
			get_answer(core, op);
		else
			get_evaluate(core, op);
		return;
	}
}

static void get_record_told(struct node_core *core, struct op *op, uint32_t position, const struct msg *m)
{
	bool told = m->answer.answer == ANSWER_RECORD;
	if (told && op_ends_without_room(core, op, m->answer.record.value.size))
		return;
	if (told && !op_note_record(core, op, position, m)) {
		if (!op->answered)
			op_fail(core, op, KV_OVERLOADED, false, "out of memory for the value read");
		op_free(core, op);
		return;
	}
	if (told && op->task.for_region)
		op->task.origin_max = version_max(op->task.origin_max, m->answer.record.org);
	quorum_add(&op->quorum, position, told);
	if (!op->answered)
		get_advance(core, op);
	else if (op_heard_all(op))
		get_finish(core, op);
}

static void get_on_answer(struct node_core *core, struct op *op, uint32_t position, const struct msg *m)
{
	if (op->phase == PHASE_READING) {
		get_record_told(core, op, position, m);
	} else if (op->phase == PHASE_COPYING) {
		bool acked = m->answer.answer == ANSWER_ACK;
		op->holders |= acked ? 1u << position : 0;
		op->rejected |= m->answer.answer == ANSWER_REJECT ? 1u << position : 0;
		quorum_add(&op->quorum, position, acked);
		get_advance(core, op);
	}
}

/** Stops waiting for replicas that the read can do without. */
static void get_accept_any_copy(struct node_core *core, struct op *op)
{
	op->read.behind = false;
	op->read.owing = 0;
	op_await(core, op);
	get_advance(core, op);
}

/** True if OP works for a move or a purge, and a slow link holds up a replica's answer. A new try would only send the value again. */
static bool get_is_delayed(const struct node_core *core, const struct op *op)
{
	if (!op_stabilizes(op) || op_spared(op) != 0 || (op->phase != PHASE_READING && op->phase != PHASE_COPYING))
		return false;

	for (uint32_t i = 0; i < op->row.count; i++) {
		bool is_silent = (op->asked & 1u << i) && !quorum_has(&op->quorum, i);
		if (is_silent && transfer_delays(core, &op->row.nodes[i], 1, op->started_us))
			return true;
	}
	return false;
}

static void get_wait_longer(struct node_core *core, struct op *op)
{
	op->deadline_us = op_deadline(core, &(struct msg_request){0}, core->now.mono_us);
	op_await(core, op);
}

static void get_on_timer(struct node_core *core, struct op *op)
{
	if (op->answered)
		get_finish(core, op);
	else if (get_is_delayed(core, op))
		get_wait_longer(core, op);
	else if (get_awaits_owing(op) || (op->read.behind && op->phase == PHASE_READING && !op_is_late(core, op)))
		get_accept_any_copy(core, op);
	else if (op_is_late(core, op))
		get_unavailable(core, op);
	else if (get_ask_spared(core, op))
		return;
	else if (op->phase == PHASE_BACKOFF)
		get_read(core, op);
	else if (op->phase == PHASE_COPYING && op->rejected)
		op_update_identity(core, op); /* others are silent, and the promise will stay */
	else
		get_again(core, op);
}

const struct op_class op_get_class = {
	.answer = get_on_answer, .timer = get_on_timer, .restart = op_get_start, .is_stuck = op_round_is_stuck};
