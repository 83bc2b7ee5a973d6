/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Eventual put and delete: one version for ever, pushed to all replicas, answered when as many have stored it as the
 * client asked for, on disk or, if it wants no sync, in memory. The rest gets it as well, or a hint.
 *
 * A ballot that has not seen the write could still erase it. So the answer also waits until the write is settled: a quorum holds it, or a
 * later write, strongly. Where the pushes do not show that, op_finish_eventual brings it about. With acks=1 it is enough that one replica,
 * as a rule the coordinator's own, answers for the write until then (rescue.h). With acks=local a majority of the region does (local.h).
 */
#include "base/advice.h"
#include "base/mutant.h"
#include "replication/model/regions.h"
#include "replication/op/level.h"
#include "replication/op/local.h"
#include "replication/op/op.h"
#include "replication/op/staleness.h"
#include "replication/replica/rescue.h"
#include "replication/replica/slot.h"

const char op_ahead_text[] =
	"the write's timestamp is more than 500 ms ahead of this node's clock; check the clocks (NTP)";
const char op_no_clock_text[] = "the node's clock is not ready; try again shortly";
const char op_no_quorum_text[] = "not enough replicas of the key responded; " ADVICE_SILENT_REPLICAS;

enum kv_status op_put_version(struct node_core *core, const struct op *op, struct version *ret,
			      const char **ret_text)
{
	struct version seen = op->session.seen;
	/* A client that fixed time and id makes every retry, through any node, the same write. */
	if (op->t0 != 0 && !request_id_is_none(op->rid)) {
		*ret = version_of_request(op->t0, op->rid);
		/* The clock stays above every version that this core sends: the bound of a bucket relies on that. */
		*ret_text = op_ahead_text;
		if (core_is_ahead(core, *ret))
			return KV_CLOCK;
		core_observe(core, op->t0);
		*ret_text =
			"the write's timestamp is not later than the session token; read the cluster clock again";
		return op->level == LEVEL_SESSION && version_less(*ret, seen) ? KV_INVALID : KV_OK;
	}
	if (op->level == LEVEL_SESSION)
		core_observe(core, seen.hlc);
	*ret_text = op_no_clock_text;
	if (!core_fresh_version(core, ret))
		return KV_NOT_READY;
	*ret_text = "the session token has a timestamp that is ahead of this node's clock";
	return op->level == LEVEL_SESSION && version_less(*ret, seen) ? KV_CLOCK : KV_OK;
}

struct record op_put_record(const struct op *op, struct version version)
{
	struct record rec;
	write_blindly(&op->write, op->value_hash, version, &rec);
	rec.rid = op->rid;
	return rec;
}

static uint32_t own_bit(const struct node_core *core, const struct op *op)
{
	int own = row_position(&op->row, core->self);
	return own >= 0 ? 1u << own : 0;
}

/** True if OP needs a majority of each region, and that is more than a majority of all. */
static bool is_for_each_region(const struct node_core *core, const struct op *op)
{
	return op->acks == ACKS_EACH && core->map->desc.region_count > 0;
}

/** To all that have not answered: the same bytes under the same version, so that sending them again is harmless. */
static void put_send(struct node_core *core, struct op *op)
{
	struct msg *m = op_message(core, op, OP_PUSH);
	m->replica.record = op_put_record(op, op->version);
	m->replica.read_epoch = op->row.config_epoch;
	m->replica.no_sync = op->no_sync;
	core_lend_value(core, m, op->write.value);
	uint32_t to = op_everyone(op) & ~op->quorum.yes;

	/* A replica with a later attempt counts for its region, and must still show the write if that attempt is cancelled. */
	bool all_keep = is_for_each_region(core, op);
	if (!BUGGIFY(core, own_replica_apart)) {
		m->replica.keep = op->eventual.insists || all_keep;
		op_send_all(core, op, to & op->region & ~own_bit(core, op), m);
		m->replica.keep = false;
		op_send_all(core, op, to & ~op->region, m);
	}
	m->replica.keep = op->eventual.guards || all_keep;
	op_send_all(core, op, to & own_bit(core, op), m);
}

const char op_sealed_text[] =
	"the write's timestamp is so old that later tombstones may have been purged; read the "
	"cluster clock again";

/** True if this node's replica of the key refuses the version for good. */
static bool put_is_sealed(struct node_core *core, const struct op *op)
{
	return row_position(&op->row, core->self) >= 0 &&
	       version_at_most(op->version, slots_floors(core->slots, op->partition)->seal);
}

static void put_begin(struct node_core *core, struct op *op)
{
	KV_ASSERT(!version_is_none(op->version));
	op_forget_replies(core, op);
	op->eventual.keepers = op->eventual.shadowed = 0;
	op->eventual.insists |= op->eventual.guards && !op_reaches_majority(core, op);
	op_begin(core, op, PHASE_PUSHING, op_need(op));
	for (uint32_t i = 0; i < op->row.count; i++) {
		if (op->quorum.no & 1u << i)
			op_hint(core, op, i);
	}
	put_send(core, op);
}

/** A replica of a region in which BITS lack the majority that acks=each needs; NODE_NONE if there is none, and for other writes. */
static node_id region_short_of(const struct node_core *core, const struct op *op, uint32_t bits)
{
	if (!is_for_each_region(core, op) || MUTANT(eachmajority))
		return NODE_NONE;
	return row_region_short_of(core->map, &op->row, bits);
}

/** Why the replicas in BITS are too few for OP: TEXT, unless a region is to blame. NULL if they are enough. */
static const char *shortage_text(struct node_core *core, const struct op *op, uint32_t bits, const char *text)
{
	node_id node = region_short_of(core, op, bits);
	if (node != NODE_NONE)
		return local_shortage_text(core, core->map->region_of[node]);
	if (row_meets(&op->row, bits, op_need(op)))
		return NULL;
	return op_is_local(op) ? local_shortage_text(core, op->region_id) : text;
}

void op_put_start(struct node_core *core, struct op *op)
{
	KV_ASSERT(op->opcode == OP_PUT || op->opcode == OP_DEL);

	/* The local majority is one of all replicas. Should a move add a region meanwhile, `each` still includes it. */
	if (op->acks == ACKS_LOCAL && !op_is_local(op)) {
		op->acks = ACKS_EACH;
		op->region_id = 0;
	}

	const char *shortage =
		shortage_text(core, op, op_reachable(core, op),
			      "fewer replicas are reachable than acks requires; lower acks or see 'kvctl status'");
	if (shortage) {
		op_fail(core, op, KV_UNAVAILABLE, /* in_doubt= */ false, shortage);
		op_free(core, op);
		return;
	}
	const char *text;
	enum kv_status status = op_put_version(core, op, &op->version, &text);
	if (status != KV_OK) {
		op_fail(core, op, status, /* in_doubt= */ op->sent_before, text);
		op_free(core, op);
		return;
	}
	if (COVER_IF(put_is_sealed(core, op), put_sealed)) {
		op_fail(core, op, KV_INVALID, /* in_doubt= */ op->sent_before, op_sealed_text);
		op_free(core, op);
		return;
	}
	op->eventual.guards = op->acks != ACKS_MAJORITY && op->acks != ACKS_ALL && op->acks != ACKS_EACH;
	op->eventual.insists = op->acks == ACKS_LOCAL;
	if (op->eventual.guards)
		rescue_guard(core, op->partition, op->leaf);
	put_begin(core, op);
}

/** The copies already sent may be stored at any time, so a failure is always in doubt. */
static void put_give_up(struct node_core *core, struct op *op)
{
	enum kv_status status = op->clock_refused ? KV_CLOCK : KV_DEADLINE;
	const char *late_text = "fewer replicas than acks requires responded in time";
	const char *text = shortage_text(core, op, op->quorum.yes, late_text) ?: late_text;
	if (op->clock_refused)
		text = "replicas refused the write because its timestamp is ahead of their clocks; check the clocks (NTP)";
	if (op->no_room) {
		status = KV_NO_SPACE;
		text = op_no_room_text;
	}
	if (op->rejected) {
		status = KV_INVALID;
		text = op_sealed_text;
	}
	op_fail(core, op, status, /* in_doubt= */ true, text);
	op_finish_write(core, op);
}

/** The replicas that lacked it are asked again, now that a ballot has told them. */
static void put_finished(struct node_core *core, const struct op *finisher, bool complete)
{
	struct op *op = finisher->task.owner;
	op->eventual.settled |= complete;
	if (complete && !op->answered)
		op_set_timer(core, op, core->now.mono_us);
}

/** Starts op_finish_eventual, unless that is running. If it fails, the timer comes back here. */
static void put_settle(struct node_core *core, struct op *op)
{
	if (op->partner || !op_reaches_majority(core, op))
		return;
	COVER(put_settles);
	const struct record rec = op_put_record(op, op->version);
	op->partner =
		op_finish_eventual(core, op->bucket, blob_slice(op->key), &rec, op->write.value, put_finished, op);
	if (op->partner)
		op->partner->partner = op;
}

/** Enough replicas have the write, and no ballot can erase it. */
static bool put_is_done(const struct node_core *core, const struct op *op)
{
	/* A local read also finds what a keeper has only rescued. */
	if (op->acks == ACKS_LOCAL)
		return row_meets(&op->row, op->eventual.keepers, op_need(op));

	bool reached = quorum_verdict(&op->quorum) == QUORUM_REACHED &&
		       region_short_of(core, op, op->quorum.yes) == NODE_NONE;
	if (reached && (op->eventual.settled || MUTANT(anyack)))
		return true;
	/* A keeper that shows an older value has only rescued it: that has to do when no quorum comes. */
	return (op->eventual.keepers & op->row.old & ~(op->eventual.insists ? 0 : op->eventual.shadowed)) != 0;
}

/** With acks=1 and no answer from the own replica, any other that has the write is asked to answer for it. */
static void put_insist(struct node_core *core, struct op *op)
{
	COVER(put_insists);
	op->eventual.insists = true;
	put_begin(core, op);
}

/** The write is done, but its session would rather hear that it is on a quorum. */
static bool put_awaits_quorum(const struct node_core *core, const struct op *op)
{
	return !op->eventual.settled && !quorum_complete(&op->quorum) &&
	       core->now.mono_us < level_quorum_wait_us(core, op);
}

static void put_advance(struct node_core *core, struct op *op)
{
	if (put_is_done(core, op) && put_awaits_quorum(core, op)) {
		op_set_timer(core, op, level_quorum_wait_us(core, op));
	} else if (put_is_done(core, op)) {
		struct msg *m = op_result(core, op, KV_OK);
		m->result.version = op->version;
		op_answer(core, op, m);
		if (quorum_complete(&op->quorum))
			op_finish_write(core, op);
		else
			op_linger(core, op);
	} else if (quorum_verdict(&op->quorum) == QUORUM_IMPOSSIBLE ||
		   region_short_of(core, op, ~op->quorum.no) != NODE_NONE) {
		put_give_up(core, op);
	} else if (op->eventual.guards ? (op->eventual.shadowed & op->eventual.keepers) != 0
				       : row_majority(&op->row, op->noted)) {
		if (!op->eventual.settled || op->eventual.shadowed)
			put_settle(core, op);
	} else if (op->eventual.guards && !op->eventual.insists && quorum_complete(&op->quorum)) {
		put_insist(core, op);
	}
}

/** A limit, or a map that is not there yet: nothing was done, and it may go better in a moment. */
static void put_soon_again(struct node_core *core, struct op *op)
{
	usec_t soon_us = core->now.mono_us + RETRY_BACKOFF_MAX_US;
	if (soon_us < op->deadline_us && soon_us < timer_due_us(&op->timer))
		op_set_timer(core, op, soon_us);
}

/** The replica at POSITION has stored the write or holds a newer version. */
static void put_note_record(struct node_core *core, struct op *op, uint32_t position,
			    const struct msg_replica_reply *a)
{
	uint32_t bit = 1u << position;
	op->noted |= bit;
	op->replies[position] = (struct op_reply){.valid = true, .ver = a->stored, .strong = !a->out && !a->above};
	op->eventual.settled |= row_majority(&op->row, op_strong_holders(op, a->stored));
	op->eventual.keepers |=
		op->eventual.guards && (op->eventual.insists || bit == own_bit(core, op)) ? bit & op->region : 0;
	op->eventual.shadowed =
		COVER_IF(a->above, put_shadowed) ? op->eventual.shadowed | bit : op->eventual.shadowed & ~bit;
	op->holders |= a->above ? 0 : bit;
}

static void put_on_answer(struct node_core *core, struct op *op, uint32_t position, const struct msg *m)
{
	/* Old because of what is there now, or because the time of such versions is over? */
	bool old = m->answer.answer == ANSWER_OLD;
	bool sealed = old && version_less(m->answer.stored, op->version);
	bool stored = m->answer.answer == ANSWER_STORED || (old && !sealed);
	if (m->answer.answer == ANSWER_BUSY && !op->answered) {
		put_soon_again(core, op);
		return;
	}
	if (stored)
		put_note_record(core, op, position, &m->answer);
	op->rejected |= sealed ? 1u << position : 0;
	op->clock_refused |= m->answer.answer == ANSWER_CLOCK;
	/* A replica that shows an older value is asked again. */
	if (!stored || !m->answer.above || op->answered)
		quorum_add(&op->quorum, position, stored && !m->answer.above);
	if (!op->answered)
		put_advance(core, op);
	else if (!quorum_complete(&op->quorum))
		staleness_write_over(core, op);
	else
		op_finish_write(core, op);
}

static void put_on_timer(struct node_core *core, struct op *op)
{
	if (op->answered) {
		op_finish_write(core, op);
	} else if (put_is_done(core, op)) {
		put_advance(core, op);
	} else if (op_is_late(core, op)) {
		put_give_up(core, op);
	} else if (op->eventual.guards && !op->eventual.insists && !op->eventual.settled) {
		put_insist(core, op);
	} else {
		put_send(core, op);
		op_set_timer(core, op, op->deadline_us);
		if (!op->eventual.settled && row_majority(&op->row, op->noted)) {
			put_settle(core, op);
			op_await(core, op);
		}
	}
}

const struct op_class op_put_class = {.answer = put_on_answer, .timer = put_on_timer, .restart = put_begin};
