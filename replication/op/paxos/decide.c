/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a ballot leads to once a majority has promised it: the operation has happened already, its change is written on top of the
 * greatest record, or it fails.
 *
 * A condition that does not hold is answered from a record that a majority holds strongly. If an attempt of the operation was
 * ever sent, that record is first written anew at the ballot, so that the attempt cannot come back below it; and if the
 * request may be at work elsewhere, the failure is written as its outcome.
 */
#include "base/decimal.h"
#include "base/mutant.h"
#include "replication/core/room.h"
#include "replication/model/reaped_origin.h"
#include "replication/op/local.h"
#include "replication/op/paxos/combine.h"
#include "replication/op/paxos/fairness.h"
#include "replication/op/paxos/fate.h"
#include "replication/op/paxos/large_value.h"
#include "replication/op/paxos/op_land.h"
#include "replication/op/paxos/op_rewrite.h"
#include "replication/op/paxos/paxos.h"
#include "replication/op/paxos/retry_response.h"
#include "replication/op/paxos/turn.h"

bool update_has_value(struct node_core *core, struct op *op, const struct record *m)
{
	if (version_is_none(m->ver) || m->tombstone || m->has_value || update_is_expired(op, m))
		return true;
	op->paxos.values_wanted = true;
	update_again(core, op);
	return false;
}

const struct coll_pages *update_pages(struct node_core *core, struct op *op, const struct record *m)
{
	if (!coll_is_root(m->type, m->value))
		return NULL;
	if (!op->paxos.pages) {
		op->paxos.pages = xmalloc(sizeof *op->paxos.pages);
		page_set_init(op->paxos.pages, core->page_cache);
	}
	page_set_rewind(op->paxos.pages);
	return page_set_source(op->paxos.pages, op->bucket);
}

static int64_t update_growth(const struct op *op, const struct record *m, bool visible,
			     const struct write_effect *e)
{
	struct slice made = blob_slice(write_stored(e));
	int64_t growth = op_key_bytes(op, !e->tombstone, made.size) - op_key_bytes(op, visible, m->value_size);
	return root_has_not_grown(root_of(m->type, m->value), root_of(e->type, made)) ? 0 : growth;
}

/** True if C has made a value that is larger than M and the operand together, as a write at a far offset does. */
static bool is_padded(const struct op *op, const struct record *m, const struct write_effect *c)
{
	if (c->status != KV_OK)
		return false;

	size_t given_size = m->value.size + blob_slice(op->write.value).size;
	return blob_slice(c->value).size > given_size + MEMORY_TRIFLE_SIZE;
}

bool update_change(struct node_core *core, struct op *op, const struct record *m, bool visible, uint64_t fence,
		   struct write_effect *ret)
{
	KV_ASSERT(!update_is_read(op));
	KV_ASSERT(!visible || !m->tombstone);
	bool is_command = op->write.update.action == UPDATE_COLLECTION;
	const struct write_context context = {.fence = fence,
					      .now_ms = hlc_ms(core_clock(core)),
					      .value_size_max = core->config.value_size_max,
					      .room = is_command ? core_collection_room(core, op->bucket) : 0,
					      .pages = update_pages(core, op, m),
					      .takes_any_root = core->catalog && core->catalog->standby.active};
	if (!write_apply(&op->write, visible ? m : NULL, &context, ret))
		return false;
	blob_unref(op->paxos.made);
	blob_unref(op->paxos.reply);
	op->paxos.made = ret->value;
	op->paxos.reply = ret->reply;

	/* The reserve of updates would not bound this value, since it is charged to the replica. */
	if (is_padded(op, m, ret) && op_lacks_memory(core, op, USE_CLIENT, ret->value->size)) {
		*ret = (struct write_effect){.status = KV_OVERLOADED,
					     .text = ROOM_LACKING_TEXT,
					     .lacked_size = (uint32_t)ret->value->size};
		blob_unref(TAKE_PTR(op->paxos.made));
	}

	if (COVER_IF(ret->is_full && visible && core_awaits_flush(core, op->bucket, m->type, m->value),
		     page_write_lacks_room))
		*ret = (struct write_effect){
			.status = KV_OVERLOADED,
			.text = "the collection's last changes are still being written to its pages; try again shortly"};
	if (ret->status == KV_OK && write_may_shrink(&op->write) && op_lacks_room(core, op) &&
	    update_growth(op, m, visible, ret) > 0)
		*ret = (struct write_effect){.status = KV_NO_SPACE, .text = op_no_room_text};
	if (core->hooks.reserve && ret->status == KV_OK &&
	    !op_reserve(core, op, update_growth(op, m, visible, ret)))
		*ret = (struct write_effect){.status = KV_NO_SPACE, .text = QUOTA_FULL_TEXT};
	/* A command may be refused because the value is full, so that asks for a flush too. */
	struct slice left = ret->status == KV_OK ? blob_slice(write_stored(ret)) : m->value;
	bool due = core_flush_is_due(core, ret->status == KV_OK ? ret->type : m->type, left);
	op->paxos.unflushed = due ? (uint32_t)left.size : 0;
	return true;
}

bool update_is_stable(const struct op *op, const struct record *m)
{
	return version_is_none(m->ver) || row_majority(&op->row, op_strong_holders(op, m->ver));
}

/** If a fence refuses the operation, a majority knows it; a minority could be out of sight the next time. */
static bool update_fence_is_stable(const struct op *op)
{
	uint32_t told = 0;
	if (op->write.fence >= op->fence_max)
		return true;
	for (uint32_t i = 0; i < op->row.count; i++)
		told |= op->replies[i].valid && op->replies[i].fence > op->write.fence ? 1u << i : 0;
	return op->write.fence == 0 || row_majority(&op->row, told);
}

/** The write happened by an earlier attempt: the replicas that answered are not counted as holders, so hints follow. */
static void update_finish_found(struct node_core *core, struct op *op, const struct record *m,
				const struct fate_of *f)
{
	KV_ASSERT(f->fate == FATE_EFFECTIVE || f->fate == FATE_ANCESTOR);
	op->holders = 0;
	combine_found(core, op, f->attempt);
	chain_note_decided(&op->chain);
	if (op->retry && update_is_stable(op, m))
		combine_settle_retries(core, op, m);
	op_answer_written(core, op, f->attempt, f->result);
	op_finish_write(core, op);
}

/** An attempt is in the greatest record: it happens once that record is stable. */
static void update_adopt(struct node_core *core, struct op *op, const struct record *m, const struct fate_of *f)
{
	KV_VERIFY_ASSERT(version_at_most(f->attempt, m->ver));
	if (update_is_stable(op, m)) {
		update_finish_found(core, op, m, f);
	} else if (update_has_value(core, op, m)) {
		COVER(update_adopts);
		if (MUTANT(combinefound))
			combine_found(core, op, f->attempt);
		op->version = f->attempt;
		op->paxos.result = f->result;
		update_accept(core, op, m, ACCEPT_ADOPT, NULL);
	}
}

/** The replicas that have promised so far leave the fate of OP open. */
static void update_seek_evidence(struct node_core *core, struct op *op)
{
	uint32_t unheard = op_everyone(op) & ~op->quorum.yes;
	bool awaits_silent = unheard != 0 && (unheard & standing_better(core, &op->row, STANDING_STALLED)) == 0;

	/* It may take seconds until they return, and the other writes of the key need not wait for that. */
	if (awaits_silent && !(op->paxos.unknowable && quorum_complete(&op->quorum)) &&
	    op_wait(core, op, RETRY_BACKOFF_MAX_US))
		turn_leave(core, op);
	else if (quorum_complete(&op->quorum))
		update_again(core, op);
	else
		update_ask_spared(core, op);
}

/** True if OP should try once to make the record stable. Until it is, each retry behind OP needs a PREPARE of its own (combine.h). */
static bool update_leads_retries(const struct op *op)
{
	if (!op->retry || !op->paxos.turn || op->retries > 0 || retry_response_needs_value(op))
		return false;

	const struct op *next = turn_first_waiting(op);
	return next && next->retry;
}

/** OP keeps its turn while the reply is read, and then prepares again. */
static void update_recall_reply(struct node_core *core, struct op *op, const struct fate_of *f)
{
	op->paxos.attempt_open = true;
	op_pause(core, op, PHASE_BACKOFF, op->deadline_us);
	core->hooks.recall_reply(core, op, retry_response_ballot(f->attempt, f->result), f->attempt);
}

/** Looks at what became of earlier attempts; true if there is none or all are dead. */
static bool update_past_is_settled(struct node_core *core, struct op *op, const struct record *m)
{
	op->paxos.collected = core_gc_horizon(core);
	struct fate_of f = fate_judge(op, m);
	op->paxos.traced = f.traced;
	if (f.fate >= FATE_ANCESTOR && retry_response_is_missing(core, op, f.attempt, f.result)) {
		update_recall_reply(core, op, &f);
		return false;
	}

	switch (f.fate) {
	case FATE_EFFECTIVE:
		if (update_leads_retries(op) && !update_is_stable(op, m))
			update_adopt(core, op, m, &f);
		else
			update_finish_found(core, op, m, &f);
		return false;
	case FATE_ANCESTOR:
		update_adopt(core, op, m, &f);
		return false;
	case FATE_OPEN:
		op->paxos.attempt_open = true;
		op->paxos.unknowable = f.expired || f.over;
		update_seek_evidence(core, op);
		return false;
	case FATE_DEAD:
		/* For as long as this ballot holds: a higher one may still find an attempt alive and finish it. */
		op->paxos.attempt_open = op->paxos.attempt_count > 0;
		op->paxos.unknowable = false;
		return true;
	}
	KV_UNREACHABLE("fates are these");
}

void update_answer_failed(struct node_core *core, struct op *op)
{
	const struct record *rec = &op->best.rec;
	KV_ASSERT(op->paxos.failure.status != KV_OK);
	bool visible = op_judge(core, op) != SIGHT_HIDDEN;
	struct msg *m = op_result(core, op, op->paxos.failure.status);
	m->result.message = slice_str(op->paxos.failure.text);
	m->result.update = op->paxos.failure.update;
	if (op->write.update.action == UPDATE_COLLECTION) {
		core_lend_value(core, m, op->paxos.reply);
		m->result.version = visible ? rec->org : VERSION_NONE;
		m->result.value = blob_slice(op->paxos.reply);
		m->result.value_hash = hash64(m->result.value);
	} else if (visible) {
		core_lend_value(core, m, op->best.value);
		m->result.version = rec->org;
		m->result.value = rec->has_value ? rec->value : slice_of(NULL, 0);
		m->result.value_hash = rec->value_hash;
		m->result.type = rec->type;
		m->result.expires_ms = rec->expires_ms;
	}
	op_answer(core, op, m);
}

bool update_records_refusal(const struct op *op, const struct write_effect *e)
{
	KV_ASSERT(e->status != KV_OK);
	if (op->retry && !MUTANT(yfail))
		return true;
	return chain_has(&op->chain) && chain_is_decision(e->status, e->update.refusal) && !MUTANT(chainforget);
}

/** The condition does not hold on M. */
static void update_refuse(struct node_core *core, struct op *op, const struct record *m, struct write_effect *c)
{
	KV_ASSERT(!m->intent); /* the holder of a lock may yet make the condition hold */
	bool sent = op->paxos.attempt_count > 0 || op->paxos.traced;
	bool stable = update_is_stable(op, m) && update_fence_is_stable(op) && !update_is_expired(op, m);
	update_note_failure(op, c);
	c->result = RESULT_FAILED;
	if (update_records_refusal(op, c)) {
		if (update_has_value(core, op, m))
			update_accept(core, op, m, ACCEPT_MINE, c);
	} else if ((stable && (!sent || MUTANT(failshort))) || MUTANT(casfail)) {
		update_answer_failed(core, op);
		op_free(core, op);
	} else if (update_has_value(core, op, m)) {
		COVER(update_failed_written);
		update_accept(core, op, m, ACCEPT_FAILED, NULL);
	}
}

const struct write_effect update_cancellation = {.status = KV_CONDITION_FAILED, .result = RESULT_CANCELLED};

/** OUTCOME found no trace of the request and proof that there is none: writes down that it never happens. */
static void update_cancel(struct node_core *core, struct op *op, const struct record *m)
{
	COVER(update_cancels);
	KV_ASSERT(!op->paxos.unknowable);
	if (update_has_value(core, op, m))
		update_accept(core, op, m, ACCEPT_MINE, &update_cancellation);
}

static void update_write(struct node_core *core, struct op *op, const struct record *m)
{
	struct write_effect c;
	KV_ASSERT(!op->paxos.unknowable); /* an earlier attempt may then take effect as well */
	KV_ASSERT(!op->answered);
	KV_VERIFY_ASSERT(chain_is_due(&op->chain));
	if (m->intent) {
		if (update_has_value(core, op, m))
			core->hooks.locked(core, op, m);
		return;
	}
	enum op_sight sight = op_judge(core, op);
	if (sight == SIGHT_AGAIN) {
		update_again(core, op);
		return;
	}
	bool visible = sight == SIGHT_VISIBLE;
	bool may_hash_root = op->write.condition.has_hash && m->type != VALUE_STRING;
	if ((write_needs_value(&op->write) || may_hash_root) && visible && !update_has_value(core, op, m))
		return;
	if (!update_change(core, op, m, visible, op->fence_max, &c)) {
		op_fail(core, op, KV_OVERLOADED, /* in_doubt= */ op->retry || op->paxos.attempt_open,
			"out of memory for the new value");
		op_free(core, op);
		return;
	}

	if (c.status == KV_OK) {
		update_accept(core, op, m, ACCEPT_MINE, &c);
	} else if (c.lacked_size > 0) {
		op_end_for_memory(core, op, c.lacked_size);
	} else if (c.lacks_pages) {
		combine_fetch(core, op, m);
	} else if (write_is_turned_away(&c)) {
		op_fail(core, op, c.status, /* in_doubt= */ op->retry || op->paxos.attempt_open, c.text);
		op_free(core, op);
	} else {
		update_refuse(core, op, m, &c);
	}
}

void update_answer_read(struct node_core *core, struct op *op)
{
	KV_ASSERT(update_is_read(op));
	enum op_sight sight = op_judge(core, op);
	if (sight == SIGHT_AGAIN) {
		update_again(core, op);
		return;
	}

	fairness_note_success(core, op);
	if (op_meets_lock(core, op))
		return;
	op_answer_record(core, op, sight == SIGHT_VISIBLE);
	op_free(core, op);
}

/** True if the read OP may end with M under the version that it has. */
static bool update_may_leave(const struct node_core *core, const struct op *op, const struct record *m)
{
	/* Only a new version reaches the replicas of the region that have promised more, or makes a witness rescue its write. */
	if (op->task.for_region && !local_task_is_complete(core, op))
		return false;

	/* No replica has a record, so there is nothing to make stable. */
	if (version_is_none(op->best.rec.ver))
		return true;

	return update_is_stable(op, m) && !update_is_expired(op, m) && !op_is_for(op, FOR_RENEWAL) &&
	       !op->task.renews;
}

/** The number of fields that the effect E of op_reap has removed. */
static uint32_t update_count_reaped(const struct write_effect *e)
{
	enum { FRAMING_SIZE = sizeof ":\r\n" - 1 };
	int64_t count;
	if (e->status != KV_OK || e->tombstone)
		return 0;

	const struct slice reply = write_returned(e);
	bool is_number = decimal_parse(slice_of(reply.data + 1, reply.size - FRAMING_SIZE), &count);
	KV_ASSERT(is_number);
	return (uint32_t)count;
}

/** True if the read OP goes on to remove expired fields of M. If it fails to, it is a read like any other. */
static bool update_reaps(struct node_core *core, struct op *op, const struct record *m)
{
	if (!op_is_for(op, FOR_REAPING) || !record_has_field_expiry(m) || update_is_expired(op, m))
		return false;

	/* Each removal makes a root larger. */
	if (coll_is_root(m->type, m->value) && core_awaits_flush(core, op->bucket, m->type, m->value)) {
		op->paxos.unflushed = m->value_size;
		return false;
	}

	struct write_effect e;
	const struct write_context context = {.now_ms = hlc_ms(op->asked_hlc),
					      .value_size_max = core->config.value_size_max,
					      .pages = update_pages(core, op, m)};
	if (!write_apply(&op->write, m, &context, &e))
		return false;
	if (e.lacks_pages) {
		core->hooks.lacks_pages(core, op, m);
		return true;
	}

	op->paxos.reaped = update_count_reaped(&e);
	blob_unref(op->paxos.made);
	op->paxos.made = TAKE_PTR(e.value);
	write_effect_release(&e);
	if (op->paxos.reaped == 0 || !version_less(reaped_origin(m->org, op->paxos.reaped), op->paxos.ballot))
		return false;

	const struct slice left = blob_slice(op->paxos.made);
	op->paxos.unflushed = core_flush_is_due(core, m->type, left) ? (uint32_t)left.size : 0;
	update_accept(core, op, m, ACCEPT_REAPED, NULL);
	return true;
}

static void update_read(struct node_core *core, struct op *op, const struct record *m)
{
	/* A weak copy keeps what was dropped everywhere else: it goes once a new deletion has taken its place. */
	bool dropped = version_is_none(m->ver) && !version_is_none(op->best.rec.ver);
	if (op_finishes_newer(core, op) && (op->task.record->rec.org.hlc >= op->paxos.ballot.hlc || m->intent))
		update_again(core, op); /* this node's clock has not reached the write yet, or the key is locked */
	else if (COVER_IF(op_finishes_newer(core, op), eventual_by_ballot))
		update_accept(core, op, m, ACCEPT_EVENTUAL, NULL);
	else if (dropped && !op_is_for(op, FOR_RENEWAL))
		update_answer_read(core, op);
	else if (!update_has_value(core, op, m) || update_reaps(core, op, m))
		return;
	else if (update_may_leave(core, op, m))
		update_answer_read(core, op);
	else
		update_accept(core, op, m, ACCEPT_IDENTITY, NULL);
}

void update_evaluate(struct node_core *core, struct op *op)
{
	KV_ASSERT(op->phase == PHASE_PREPARING);
	KV_ASSERT(quorum_verdict(&op->quorum) == QUORUM_REACHED);
	KV_ASSERT(!version_is_none(op->paxos.ballot));
	/* A replica promises only ballots above its record. */
	KV_VERIFY_ASSERT(version_less(op->best.rec.ver, op->paxos.ballot) || MUTANT(prepver));
	if (op_is_for(op, FOR_HAND_OVER) && !op_hands_over_newer(op)) {
		op_handed_over(core, op);
		return;
	}
	/* Else a member to be has something newer, which this ballot brings to the others. */
	bool is_greatest =
		op_is_for(op, FOR_HAND_OVER) && !version_less(op->task.record->rec.ver, op->best.rec.ver);
	if (COVER_IF(is_greatest, update_hands_over) &&
	    !op_take_best(core, op, &op->task.record->rec, op->task.record->value)) {
		update_again(core, op);
		return;
	}
	bool gone = version_at_most(op->best.rec.ver, op->drop_max);
	/* What was dropped may have been built on, or have been, an attempt that someone asks for later. */
	struct version dropped = MUTANT(gclin) ? VERSION_NONE : op->drop_max;
	/* A floor also distinguishes a ballot that found no record from a blind write, which did not look. */
	struct record absent = {.lin_floor = version_max(dropped, VERSION_LEAST)};
	const struct record *m = gone ? &absent : &op->best.rec;
	op->paxos.promised = true;
	if (large_value_is_awaited(core, op, m))
		return;
	if (update_is_read(op))
		update_read(core, op, m);
	else if (op->opcode == OP_REWRITE)
		op_rewrite_evaluate(core, op, m);
	else if (op->any.lands)
		op_land_evaluate(core, op, m);
	else if (!update_past_is_settled(core, op, m))
		return;
	else if (op->opcode == OP_OUTCOME)
		update_cancel(core, op, m);
	else
		update_write(core, op, m);
}
