/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/txn.h"

#include "base/mutant.h"
#include "proto/request_flags.h"
#include "replication/core/actions.h"
#include "replication/core/room.h"
#include "replication/model/page_limits.h"
#include "replication/op/op.h"
#include "replication/op/paxos/turn.h"
#include "replication/peers/reply_clock.h"
#include "replication/txn/commit_queue.h"
#include "replication/txn/delegate.h"
#include "replication/txn/private_record.h"
#include "replication/txn/read_apart.h"
#include "replication/txn/snapshot.h"

/* ---- the end ---- */

static void txn_free(struct node_core *core, struct txn *txn)
{
	KV_ASSERT(!txn->commit && !ilink_is_linked(&txn->queue_link));
	chain_leave(core, &txn->chain);
	snapshot_free(core, txn);
	txn_call_cancel(core, &txn->record);
	call_cancel(core, &txn->delegation);
	timer_cancel(core, &txn->deadline);
	core->txns->count--;
	core->txns->bytes -= txn->size + txn->state_size + txn->reserved_size + txn->steps.found_size;
	ilist_remove(&txn->link);
	steps_release(&txn->steps);
	buf_release(&txn->results);
	buf_release(&txn->anchors);
	free(txn);
}

void txn_free_all(struct node_core *core)
{
	struct ilink *link;
	while ((link = ilist_first(&core->txns->running)))
		txn_free(core, container_of(link, struct txn, link));
}

static void finish(struct node_core *core, struct txn *txn, struct msg *m)
{
	if (txn->done) {
		txn->done(core, txn->owner, m->result.status == KV_OK ? &txn->steps.keys[0].now : NULL);
	} else if (txn->from == NODE_NONE) {
		core_reply(core, txn->client, m);
	} else {
		m->id = txn->from_id;
		m->shard = txn->from_shard;
		core_send(core, txn->from, m);
	}
	txn_free(core, txn);
}

void txn_relay(struct node_core *core, struct txn *txn, const struct msg_result *result)
{
	struct msg *m = core_msg(core, txn->opcode, 0, /* reply= */ true);
	m->result = *result;
	core->turns->completed_us = core->now.mono_us;
	finish(core, txn, m);
}

void txn_answer(struct node_core *core, struct txn *txn, const struct response *response)
{
	struct msg *m = core_msg(core, txn->opcode, 0, /* reply= */ true);
	if (txn->done)
		m->result.status = response->status;
	else if (txn->opcode == OP_TXN)
		response_fill(core, response, &m->result);
	else
		m->result.outcome = response->status == KV_OK ? OUTCOME_COMMITTED : OUTCOME_NOT_APPLIED;
	chain_note_decided(&txn->chain);
	core->turns->completed_us = core->now.mono_us;
	finish(core, txn, m);
}

void txn_answer_as_decided(struct node_core *core, struct txn *txn, const struct txn_record *record)
{
	KV_ASSERT(txn_record_is_decided(record));
	COVER(txn_decided_before);
	struct response response = response_decode(record->response);
	/* Grants were checked for the steps of this request only. */
	if (txn->opcode == OP_TXN && response.salt != 0 &&
	    response.digest != steps_digest(&txn->steps, response.salt))
		response = (struct response){
			.status = KV_INVALID,
			.message = slice_str(
				"the request id belongs to a transaction with other steps; use a new one")};
	txn_answer(core, txn, &response);
}

bool txn_has_room(struct node_core *core, struct txn *txn, size_t size)
{
	/* Nobody would send a flush or a sweep again. */
	if (txn->done)
		return true;

	/* A write that may have been applied has to find out. */
	if (txn->writes && txn->retry)
		return true;

	if (request_has_room(core, txn->room, txn->from != NODE_NONE ? USE_OPERATION : USE_CLIENT, size))
		return true;

	txn->lacked_size = (uint32_t)size;
	return false;
}

void txn_give_up(struct node_core *core, struct txn *txn, enum kv_status status, struct slice text)
{
	struct msg *m = core_msg(core, txn->opcode, 0, /* reply= */ true);
	m->result.status = status;
	m->result.message = actions_copy_slice(core->out, text);
	m->result.try_other = status == KV_UNAVAILABLE;
	m->result.value_size = status == KV_OVERLOADED ? txn->lacked_size : 0;
	m->result.in_doubt = txn->writes && (txn->retry || status == KV_IN_DOUBT);
	m->result.local.doubt = txn->doubt;
	m->result.busy = op_was_only_delayed(core, status, txn->started_us, txn->deadline_us, /* row= */ NULL);
	core->stats.txn_given_up += !txn->done;
	finish(core, txn, m);
}

void txn_give_up_in_doubt(struct node_core *core, struct txn *txn, enum kv_status status, struct slice text)
{
	if (txn->writes)
		txn_give_up(
			core, txn, KV_IN_DOUBT,
			slice_str(
				core->disk.state.stalled
					? "the transaction may have been applied, but this node's disk is slow; query its outcome"
					: "the transaction may have been applied, but too few replicas confirmed it in time; query its outcome"));
	else
		txn_give_up(core, txn, status, text);
}

void txn_end_too_old(struct node_core *core, struct txn *txn)
{
	if (txn->opcode == OP_TXN) {
		txn_give_up(
			core, txn, txn->writes ? KV_IN_DOUBT : KV_DEADLINE,
			slice_str(
				"the transaction is too old for its outcome to be known; read its keys to find out"));
		return;
	}
	struct msg *m = core_msg(core, txn->opcode, 0, /* reply= */ true);
	m->result.outcome = OUTCOME_EXPIRED;
	finish(core, txn, m);
}

/* ---- the record ---- */

/** True if the record keeps the results of TXN for a retry. */
static bool keeps_results(const struct txn *txn)
{
	/* Nobody retries a flush, and a read is simply repeated. */
	if (txn->done || !txn->writes)
		return txn->response.results.size == 0;

	if (txn->response.results.size <= steps_kept_max(&txn->steps))
		return true;

	/* No later read would find these. If they do not fit into the record, the transaction fails. */
	return !txn->anonymous && steps_take_results(&txn->steps);
}

void txn_append_response(struct node_core *core, const struct txn *txn, struct buf *out)
{
	struct response kept = txn->response;
	if (!keeps_results(txn))
		kept = (struct response){
			.status = kept.status, .lost = true, .failed = kept.failed, .message = kept.message};
	if (txn->opcode == OP_TXN && txn_has_own_record(txn)) {
		kept.salt = rng_next(&core->rng) | 1;
		kept.digest = steps_digest(&txn->steps, kept.salt);
	}
	response_append(out, &kept);
}

static void on_opened(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct txn *txn = container_of(call, struct txn, record);
	struct txn_record record = txn_record_decode(result->value);
	if (!txn_call_succeeded(result)) {
		txn_give_up(core, txn, result->status, result->message);
	} else if (txn_record_is_decided(&record)) {
		txn_answer_as_decided(core, txn, &record);
	} else {
		txn->dead = record.name.attempt;
		commit_queue_enter(core, txn);
	}
}

static void on_doubt_resolved(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct txn *txn = container_of(call, struct txn, record);
	const struct txn_name attempt = {.rid = txn->doubt.record, .attempt = txn->doubt.attempt};
	struct txn_record record = txn_record_decode(result->value);

	if (!txn_call_succeeded(result)) {
		txn_give_up(core, txn, result->status, result->message);
	} else if (result->status == KV_NOT_FOUND || txn_may_have_ended(core, &txn->name)) {
		txn_end_too_old(core, txn);
	} else if (txn_record_names(&record, &attempt) &&
		   txn_member_find(record.response, txn->name.rid, &record.response)) {
		txn_answer_as_decided(core, txn, &record);
	} else {
		COVER(txn_doubt_aborted);
		txn->retry = false;
		commit_queue_enter(core, txn);
	}
}

/** The record was not reused after the doubt, so a later attempt in it means that this one has not committed. */
static void resolve_doubt(struct node_core *core, struct txn *txn)
{
	const struct rewrite abort = {
		.kind = REWRITE_ABORT,
		.name = {.rid = txn->doubt.record, .t0 = txn->doubt.attempt.hlc, .attempt = txn->doubt.attempt}};

	if (request_id_is_none(txn->doubt.record))
		txn_end_too_old(core, txn);
	else
		txn_call_record(core, &txn->record, &abort, txn->deadline_us, on_doubt_resolved);
}

static void on_cancelled(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct txn *txn = container_of(call, struct txn, record);
	struct txn_record record = txn_record_decode(result->value);
	if (result->status == KV_NOT_FOUND)
		txn_end_too_old(core, txn);
	else if (result->status != KV_OK)
		txn_give_up(core, txn, result->status, result->message);
	else if (txn_record_is_decided(&record))
		txn_answer_as_decided(core, txn, &record);
	else
		txn_answer(core, txn, &txn->response); /* no abort can rule out its attempt */
}

static void cancel(struct node_core *core, struct txn *txn)
{
	CLEANUP(buf_release) struct buf response = BUF_INIT;
	CLEANUP(buf_release) struct buf body = BUF_INIT;
	struct rewrite decide = {.kind = REWRITE_DECIDE, .name = txn->name};
	decide.name.attempt = version_floor(UINT64_MAX);
	txn->response =
		(struct response){.status = KV_CONDITION_FAILED,
				  .message = slice_str("cancelled: its outcome was queried before it was applied")};
	txn_append_response(core, txn, &response);
	txn_record_append(
		&body,
		&(struct txn_record){.state = TXN_FINISHED, .name = decide.name, .response = buf_slice(&response)});
	decide.body = buf_slice(&body);
	txn_call_record(core, &txn->record, &decide, txn->deadline_us, on_cancelled);
}

/* ---- the start ---- */

/** The port's retry names the record that its last try in doubt has used. */
static void take_private_wish(struct txn *txn, const struct msg_request *r)
{
	txn->doubt = r->local.doubt;
	txn->is_private = request_id_is_none(txn->doubt.record) || !version_is_none(txn->doubt.attempt);
	if (!txn->is_private)
		txn->name.rid = txn->doubt.record;
}

static struct txn *txn_new(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us)
{
	const struct msg_request *r = &m->request;
	struct txn *txn = xcalloc(1, sizeof *txn);
	txn->client = client;
	txn->opcode = m->opcode;
	txn->started_us = arrived_us;
	txn->deadline_us =
		op_deadline(core, r, arrived_us) + (r->deadline_ms ? 0 : txn_extra_ms(&r->txn) * USEC_PER_MSEC);
	txn->writes = txn_writes(&r->txn);
	if (txn->writes)
		txn->chain.place = r->chain;
	/* Each try of a read stands for itself. */
	txn->anonymous = m->opcode == OP_TXN && (!txn->writes || request_id_is_none(r->rid));
	txn->retry = !txn->anonymous && request_is_retry(r);
	txn->name = (struct txn_name){.rid = txn->anonymous ? private_id_new(core) : r->rid,
				      .t0 = r->t0 ? r->t0 : core_clock(core)};
	if ((r->local.wishes & WISH_PRIVATE) && !txn->anonymous)
		take_private_wish(txn, r);
	if (r->txn.count > 0)
		steps_init(&txn->steps, &r->txn);
	if (request_validates(m))
		steps_spare_values(&txn->steps);
	txn->wishes = r->local.wishes;
	txn->room = r->local.room;
	txn->is_apart = r->apart;
	txn->steps.typed = r->typed;
	txn->steps.whole = r->typed && r->large == LARGE_WHOLE;
	txn->steps.recallable = r->recallable;
	/* Its locks have to lie above the client's held writes, or those would land on top of it. */
	txn->bound = MUTANT(heldahead) ? 0 : MIN(r->after, core_clock(core));
	/* A lock's ballot becomes the origin of the write, by which the held writes of other clients are ordered too. */
	txn->bound = MAX(txn->bound, MUTANT(oldlock) ? 0 : core_ago(core, CACHED_WINDOW_MS));
	for (uint32_t i = 0; i < txn->steps.key_count; i++) {
		const struct catalog_bucket *bucket =
			catalog_bucket_numbered(core->catalog, txn->steps.keys[i].bucket);
		hlc_t bound = bucket ? bucket->bound : 0;
		KV_ASSERT(bound != 0 || !txn->writes); /* txn_admit */
		txn->unconfirmed |= bound == 0;
		txn->bound = MAX(txn->bound, bound);
	}
	txn->size = txn_size(&r->txn);
	txn->state_size = (size_t)r->txn.count * TXN_STEP_MEMORY;
	core->txns->bytes += txn->size + txn->state_size;
	core->txns->count++;
	ilist_push_back(&core->txns->running, &txn->link);
	return txn;
}

void txn_run(struct node_core *core, struct txn *txn)
{
	const struct rewrite open = {.kind = REWRITE_OPEN, .name = txn->name};
	KV_ASSERT(txn->writes);
	chain_enter(core, &txn->chain);
	if (!chain_is_due(&txn->chain) && !chain_predecessor(&txn->chain))
		txn_give_up(core, txn, KV_CONFLICT, slice_str(CHAIN_BROKEN_TEXT));
	else if (txn->retry && txn->is_private && !MUTANT(txntwice))
		resolve_doubt(core, txn);
	else if (txn->retry && !MUTANT(txntwice))
		txn_call_record(core, &txn->record, &open, txn->deadline_us, on_opened);
	else if (!core->hooks.txn_held(core, txn))
		commit_queue_enter(core, txn);
}

void txn_start_upkeep(struct node_core *core, const struct msg_txn *steps, upkeep_fn *upkeep, upkeep_done_fn *done,
		      void *owner)
{
	const struct msg m = {.opcode = OP_TXN,
			      .request = {.txn = *steps,
					  .typed = true,
					  .deadline_ms = FLUSH_DEADLINE_US / USEC_PER_MSEC + txn_extra_ms(steps)}};
	struct txn *txn = txn_new(core, /* client= */ 0, &m, core->now.mono_us);
	KV_ASSERT(txn->writes && txn->anonymous);
	txn->from = NODE_NONE;
	txn->done = done;
	txn->owner = owner;
	txn->steps.upkeep = upkeep;
	txn->steps.keys[0].wants_value = true;
	commit_queue_enter(core, txn);
}

/** A transaction learns the size of its values only by locking them, which stores them again. So it asks for what recent ones have found. */
static bool reserve_values(struct node_core *core, struct txn *txn)
{
	size_t size =
		MIN(core->txns->locked_size * txn->steps.key_count, (size_t)VALUE_SIZE_MAX) * TXN_VALUE_COPIES;
	if (core->txns->locked_size <= MEMORY_TRIFLE_SIZE || txn->from != NODE_NONE)
		return true;

	if (txn->room == 0 && !txn_has_room(core, txn, size))
		return false;

	/* Its sender holds the memory of one that has waited. */
	txn->reserved_size = txn->room == 0 ? size : 0;
	core->txns->bytes += txn->reserved_size;
	return true;
}

static bool has_room_to_start(struct node_core *core, struct txn *txn)
{
	/* The state of a few keys is bounded by the number of transactions. */
	if (txn->steps.count > TXN_RECORD_KEYS_MAX && !txn_has_room(core, txn, txn->state_size))
		return false;

	return txn->is_apart || !txn->writes || reserve_values(core, txn);
}

void txn_start(struct node_core *core, uint64_t client, node_id from, const struct msg *m, usec_t arrived_us)
{
	struct txn *txn = txn_new(core, client, m, arrived_us);
	txn->from = from;
	txn->from_id = m->id;
	txn->from_shard = m->shard;
	core->stats.txn_started += m->opcode == OP_TXN && from == NODE_NONE;
	if (core->now.mono_us >= txn->deadline_us)
		txn_give_up(core, txn, KV_DEADLINE,
			    slice_str("the deadline passed before the request was processed"));
	else if (m->opcode == OP_TXN_OUTCOME)
		cancel(core, txn);
	else if (!has_room_to_start(core, txn))
		txn_give_up(core, txn, KV_OVERLOADED, slice_str(ROOM_LACKING_TEXT));
	else if (txn->is_apart)
		read_apart_start(core, txn);
	else if (!txn->writes)
		snapshot_start(core, txn);
	else if (!txn_delegate(core, txn, m))
		txn_run(core, txn);
}
