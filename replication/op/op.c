/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/op.h"

#include "base/mutant.h"
#include "proto/keyhash.h"
#include "proto/request_facts.h"
#include "replication/core/actions.h"
#include "replication/core/room.h"
#include "replication/index/index.h"
#include "replication/model/intent.h"
#include "replication/model/regions.h"
#include "replication/op/hints.h"
#include "replication/op/level.h"
#include "replication/op/local.h"
#include "replication/op/op_offer.h"
#include "replication/op/op_trace.h"
#include "replication/op/paxos/retry_response.h"
#include "replication/op/paxos/turn.h"
#include "replication/op/receipt.h"
#include "replication/op/reservation.h"
#include "replication/op/staleness.h"
#include "replication/peers/detector.h"
#include "replication/peers/nearest.h"
#include "replication/peers/reply_clock.h"
#include "replication/replica/offer.h"
#include "replication/replica/rescue.h"

usec_t op_deadline(const struct node_core *core, const struct msg_request *r, usec_t arrived_us)
{
	usec_t ms = r->deadline_ms ? MIN(r->deadline_ms, DEADLINE_MAX_MS)
				   : DEADLINE_DEFAULT_AT_MS(distance_span_us(core));
	usec_t total_us = (MUTANT(nodeadline) ? DEADLINE_MAX_MS : ms) * USEC_PER_MSEC;
	/* Answer a little early, so that the client hears it before its own clock runs out. */
	return arrived_us + total_us - MIN(total_us / 10, ANSWER_MARGIN_MAX_US);
}

static void drop_value(struct node_core *core, struct op *op)
{
	if (op->counted)
		core->op_bytes -= op->write.value->size;
	op->counted = false;
	blob_unref(op->write.value);
	op->write.value = NULL;
}

static void op_rekey(struct node_core *core, struct op *op)
{
	if (op->offer.wait)
		op_offer_cancel(core, op);
	op->offer = (struct offer_state){0};

	if (op->id)
		hmap_remove(&core->ops, &op->node);
	op->id = core_next_id(core);
	hmap_add(&core->ops, &op->node, hash_u64(op->id));
}

void ops_init(struct node_core *core) { core->op_pool = POOL_INIT(sizeof(struct op), OP_SPARES_MAX); }

struct op *op_new(struct node_core *core, const struct op_class *class, const struct msg *m, usec_t arrived_us)
{
	const struct msg_request *r = &m->request;
	struct op *op = pool_take(&core->op_pool);
	struct blob *key = blob_new(r->key);
	bool has_value = opcode_has(m->opcode, HAS_VALUE);
	struct blob *value = has_value ? blob_new(r->value) : NULL;
	if (!op || !key || (has_value && !value)) {
		pool_give(&core->op_pool, op);
		blob_unref(key);
		blob_unref(value);
		return NULL;
	}
	memset(op, 0, offsetof(struct op, timeline.marks));
	memset(&op->paxos, 0, offsetof(struct paxos_state, attempts));
	op->class = class;
	op->opcode = m->opcode;
	op->level = request_level(m);
	op->acks = r->acks;
	op->read.replies = request_replies(m);
	op->region_id = r->region != 0 && request_is_local(m) ? r->region : 0;
	op->read.names_all = r->replies == REPLIES_ALL && op->read.replies == REPLIES_ALL;
	op->read.by_origin = op->read.names_all;
	op->no_sync = r->no_sync;
	op->room = r->local.room;
	op->receipt_wanted = r->receipt_wanted;
	op->read.for_feed = r->raw && r->forwarded && m->opcode == OP_GET;
	op->read.urgent = op->read.for_feed && !r->all_buckets;
	op->read.no_value = r->range.keys_only && m->opcode == OP_GET;
	op->paxos.defers = r->raw && m->opcode == OP_REWRITE;
	op->rid = r->rid;
	op->t0 = r->t0;
	op->window_ms = direct_window_ms(r);
	op->after = r->after ? r->after : r->t0;
	op->retry = request_is_retry(r) || m->opcode == OP_OUTCOME;
	write_init(&op->write, m->opcode, r, value);
	op->bucket = r->bucket;
	op->key = key;
	op->counted = value != NULL;
	if (has_value) /* a checksum that came with a value has been checked */
		op->value_hash = r->value.size > 0 && r->value_hash != 0 ? r->value_hash : hash64(r->value);
	level_take(op, r);
	if (r->chain.id != 0 && op->level == LEVEL_STRONG && opcode_has(m->opcode, IS_WRITE))
		op->chain = (struct chain_member){.place = r->chain, .op = op};
	op->started_us = core->now.mono_us;
	op->deadline_us = op_deadline(core, r, arrived_us);

	struct place place = {.partition = r->partition};
	if (op_is_page(m->opcode))
		place.row = cluster_map_row(core->map, r->partition);
	else
		place = core_locate(core, r->key);
	op->partition = place.partition;
	op->leaf = place.leaf;
	op_take_row(core, op, &place.row);
	op_rekey(core, op);
	op_trace_begin(core, op, m, arrived_us);
	core->op_count++;
	core->op_bytes += value ? value->size : 0;
	core->stats.ops_started++;
	core->stats.ops_strong += op->level == LEVEL_STRONG;
	return op;
}

void op_from_client(struct op *op, uint64_t client) { op->client = client; }

void op_from_node(struct op *op, node_id from, const struct msg *m)
{
	op->remote = true;
	op->from = from;
	op->from_id = m->id;
	op->from_shard = m->shard;
}

void op_forget_replies(struct node_core *core, struct op *op)
{
	for (uint32_t i = 0; op->noted >> i != 0; i++) {
		free(op->replies[i].carriers);
		op->replies[i] = (struct op_reply){0};
	}
	op->noted = 0;
	core->op_bytes -= op->best.rec.value.size;
	record_copy_release(&op->best);
	op->drop_max = VERSION_NONE;
	op->fence_max = 0;
	op->read.fetch_tried = 0;
	op->stuck = 0;
	op->rejected = 0;
}

void op_free(struct node_core *core, struct op *op)
{
	KV_ASSERT(op->answered);
	KV_ASSERT(!op->paxos.turn);
	if (op->offer.wait)
		op_offer_cancel(core, op);
	if (op->session_wanted)
		level_release(core, op);
	op_trace_ended(core, op);
	op_forget_replies(core, op);
	hmap_remove(&core->ops, &op->node);
	KV_ASSERT(core->op_count <= core->ops.count);
	timer_cancel(core, &op->timer);
	blob_unref(op->key);
	blob_unref(op->any.shown);
	blob_unref(op->any.head);
	core->op_bytes -= op->paxos.whole.rec.value.size;
	record_copy_release(&op->paxos.whole);
	blob_unref(op->paxos.made);
	blob_unref(op->paxos.reply);
	page_set_free(op->paxos.pages);
	free(op->forward_again);
	retry_response_release(core, op);
	drop_value(core, op);
	if (op->task.record) {
		record_copy_release(op->task.record);
		free(op->task.record);
	}
	if (op->partner) {
		op->partner->partner = NULL;
		op->partner->task.done = NULL;
	}
	if (op->eventual.guards)
		rescue_unguard(core, op->partition, op->leaf, op->eventual.settled);
	pool_give(&core->op_pool, op);
}

static void on_timer(struct node_core *core, struct core_timer *timer)
{
	struct op *op = container_of(timer, struct op, timer);
	op_note_silence(core, op);
	op->class->timer(core, op);
}

void op_set_timer(struct node_core *core, struct op *op, usec_t at_us)
{
	timer_set(core, &op->timer, at_us, on_timer);
}

/** The phases in which strong writes are counted. */
static bool phase_writes(enum op_phase phase) { return phase == PHASE_DIRECT || phase == PHASE_ACCEPTING; }

/** The time that replicas get for the largest value that OP is known to move. A new try or a hint would only send it again. */
static usec_t value_time_us(const struct op *op)
{
	size_t size = MAX(blob_slice(op->write.value).size, blob_slice(op->paxos.made).size);
	size = MAX(size, op->best.rec.value.size);
	return size < OVERDUE_LARGE_SIZE ? 0 : size * USEC_PER_SEC / TXN_BYTES_PER_SEC;
}

void op_await(struct node_core *core, struct op *op)
{
	usec_t left_us = op->deadline_us - MIN(op->deadline_us, core->now.mono_us);
	/*
	 * A lost message costs one phase, not the operation: keep time for another try. Each try has as long as all before it together:
	 * what takes replicas long, such as a large value, would never be done otherwise.
	 */
	usec_t spent_us = core->now.mono_us - MIN(op->started_us, core->now.mono_us);
	usec_t least_us = MAX(core->config.replica_timeout_us, 2 * core->detector->farthest_us);
	usec_t wait_us = MIN(MAX(least_us + value_time_us(op), spent_us), left_us / 2);
	/* A try that is shorter than its round trip cannot succeed. */
	wait_us = MAX(wait_us, MIN(distance_quorum_us(core, &op->row) * 3 / 2, left_us));
	if (BUGGIFY(core, phase_short))
		wait_us = 0;
	op_set_timer(core, op, core->now.mono_us + MAX(wait_us, MIN(left_us, PHASE_TIMEOUT_MIN_US)));
}

uint32_t op_hedge(struct node_core *core, struct op *op)
{
	KV_ASSERT(op_spared(op) != 0);
	op->hedged = op_spared(op);
	op->hedged_us = core->now.mono_us;
	op_await(core, op);
	return op->hedged;
}

void op_plan_hedge(struct node_core *core, struct op *op, usec_t extra_us)
{
	uint32_t spared = op_spared(op);
	if (spared == 0)
		return;

	if (op->offer.wait && !MUTANT(offerclock)) {
		op->offer.hedges = true;
		return;
	}

	usec_t patience_us = nearest_patience_us(core, &op->row, op->asked, spared);
	if (op->offer.possible)
		patience_us = MAX(patience_us, op_offer_patience_us(core, op));
	usec_t soon_us = core->now.mono_us + patience_us + extra_us;
	op_set_timer(core, op, MIN(timer_due_us(&op->timer), soon_us));
}

static void read_state_check(const struct op *op)
{
	KV_VERIFY_ASSERT((op->read.fetch_tried & ~op->noted) == 0);
	KV_VERIFY_ASSERT((op->read.pushed & ~op_everyone(op)) == 0);
	KV_VERIFY_ASSERT(op->opcode == OP_GET || (!op->read.for_feed && !op_is_internal(op)));
	KV_VERIFY_ASSERT((op->task.record != NULL) ==
			 (op_is_for(op, FOR_HAND_OVER) || op_is_for(op, FOR_EVENTUAL_WRITE)));
}

static void eventual_state_check(const struct op *op)
{
	const struct eventual_state *e = &op->eventual;
	KV_VERIFY_ASSERT(e->guards || (!e->insists && e->keepers == 0));
	KV_VERIFY_ASSERT(((e->keepers | e->shadowed) & ~op->noted) == 0);
	KV_VERIFY_ASSERT(op->level != LEVEL_STRONG || (!e->guards && !e->settled));
}

static void op_check(const struct op *op)
{
	read_state_check(op);
	eventual_state_check(op);
	paxos_state_check(&op->paxos);
}

void op_begin(struct node_core *core, struct op *op, enum op_phase phase, struct need need)
{
	op_check(op);
	op_rekey(core, op);
	op->phase = phase;
	op->phase_us = core->now.mono_us;
	op->rounds++;
	op_trace_phase(core, op);
	op->asked = op->hedged = 0;
	op->asked_hlc = core_clock(core);
	quorum_init(&op->quorum, &op->row, need);
	for (uint32_t i = 0; i < op->row.count; i++) {
		if (!detector_is_reachable(core, op->row.nodes[i]) || BUGGIFY(core, replica_unreachable))
			quorum_add(&op->quorum, i, MUTANT(hintcount) && phase_writes(phase));
	}
	op_await(core, op);
}

/** True if OP is a read that may not miss a transaction which has committed. */
static bool op_minds_locks(const struct op *op)
{
	if (op->opcode != OP_GET || MUTANT(txnstale))
		return false;

	if (op_is_internal(op))
		return op->level == LEVEL_STRONG;

	bool is_eventual = op->level == LEVEL_DEFAULT || op->level == LEVEL_EVENTUAL;
	return !is_eventual || (replies_are_several(op->read.replies) && !op_is_local(op));
}

struct msg *op_message(struct node_core *core, struct op *op, uint16_t opcode)
{
	struct msg *m = core_msg(core, opcode, op->id, /* reply= */ false);
	actions_hold(core->out, op->key);
	m->epoch = op->row.config_epoch; /* replicas judge the row, and maps that differ elsewhere do no harm */
	m->replica.partition = op->partition;
	m->replica.bucket = op->bucket;
	m->replica.key = blob_slice(op->key);
	m->replica.minds_locks = opcode == OP_READ && op_minds_locks(op);
	m->replica.holder = op->paxos.holder;
	usec_t left_us = op->deadline_us - MIN(op->deadline_us, core->now.mono_us);
	m->replica.deadline_ms = (uint32_t)MAX(left_us / USEC_PER_MSEC, (usec_t)1);
	return m;
}

void op_send(struct node_core *core, struct op *op, uint32_t position, struct msg *m)
{
	KV_ASSERT(position < op->row.count);
	op->asked |= 1u << position;
	op_trace_sent(core, op, op->row.nodes[position], m);
	core_send(core, op->row.nodes[position], m);
	standing_asked(core, op->row.nodes[position], m->replica.record.value.size);
}

void op_send_all(struct node_core *core, struct op *op, uint32_t bits, const struct msg *m)
{
	if (bits == 0)
		return;

	if (offers_are_useful(core) && !m->replica.want_value) /* an offer has no value */
		bits &= ~op_offer_send(core, op, bits, m);

	for (uint32_t i = 0; i < op->row.count; i++) {
		if ((bits & 1u << i) && !(op->quorum.no & 1u << i))
			op_send(core, op, i, actions_copy(core->out, m, sizeof *m));
	}
}

void op_pause(struct node_core *core, struct op *op, enum op_phase phase, usec_t at_us)
{
	op_rekey(core, op);
	op->phase = phase;
	op_trace_phase(core, op);
	op_set_timer(core, op, at_us);
}

bool op_wait(struct node_core *core, struct op *op, usec_t us)
{
	usec_t at_us = core->now.mono_us + us;
	if (at_us >= op->deadline_us)
		return false;
	op_pause(core, op, PHASE_BACKOFF, at_us);
	return true;
}

bool op_back_off(struct node_core *core, struct op *op)
{
	uint32_t doublings = MIN(op->retries, 10u);
	usec_t span_us = MIN(RETRY_BACKOFF_MIN_US << doublings, RETRY_BACKOFF_MAX_US);
	usec_t at_us = core->now.mono_us + rng_between(&core->rng, span_us / 4, span_us);
	op->retries++;

	/* The replicas keep the key free for a moment only. */
	if (op->is_woken)
		at_us = core->now.mono_us;
	op->is_woken = false;

	return op_wait(core, op, at_us - core->now.mono_us);
}

uint32_t op_reachable(const struct node_core *core, const struct op *op)
{
	uint32_t bits = 0;
	for (uint32_t i = 0; i < op->row.count; i++)
		bits |= detector_is_reachable(core, op->row.nodes[i]) ? 1u << i : 0;
	return bits;
}

const char op_stuck_text[] =
	"a transaction has locked the key, and its outcome is unknown until a quorum of its other keys returns; "
	"bring the missing nodes back, and see 'kvctl explain'";

const char op_no_room_text[] =
	"too many replicas have nearly full disks and refuse writes that need more space; free "
	"disk space or add nodes (see 'kvctl doctor')";

bool op_lacks_room(const struct node_core *core, const struct op *op)
{
	uint32_t low = 0;
	for (uint32_t i = 0; i < op->row.count; i++)
		low |= detector_disk_is_low(core, op->row.nodes[i]) ? 1u << i : 0;
	/* For a write that needs no more space than the key has, each replica decides. */
	if (low == 0 || op->opcode == OP_GET || op->opcode == OP_OUTCOME || write_never_grows(&op->write))
		return false;
	uint32_t reachable = op_reachable(core, op);
	return row_meets(&op->row, reachable, op_need(op)) && !row_meets(&op->row, reachable & ~low, op_need(op));
}

struct need op_need(const struct op *op)
{
	/* A majority in each region is a majority of all, and op_put.c checks the rest. */
	if (op->level == LEVEL_STRONG || op->acks == ACKS_MAJORITY || op->acks == ACKS_EACH || op->any.lands)
		return op_majority(op);
	if (op->acks == ACKS_LOCAL && !MUTANT(localone))
		return need_local(&op->row, op->region);
	return op->acks == ACKS_ALL ? need_all(&op->row) : need_old(1);
}

bool op_take_best(struct node_core *core, struct op *op, const struct record *rec, struct blob *value_in)
{
	core->op_bytes -= op->best.rec.value.size;
	bool copied = record_copy_set(&op->best, rec, value_in);
	core->op_bytes += op->best.rec.value.size;
	return copied;
}

static bool is_better(const struct op *op, const struct record *rec)
{
	const struct record *best = &op->best.rec;
	if (op->read.by_origin && !version_equal(rec->org, best->org))
		return version_less(best->org, rec->org);

	int order = version_compare(rec->ver, best->ver);
	if (order != 0)
		return order > 0;
	return (rec->has_value && !best->has_value) || (best->lacks_lineage && !rec->lacks_lineage);
}

bool op_note_record(struct node_core *core, struct op *op, uint32_t position, const struct msg *m)
{
	struct op_reply *reply = &op->replies[position];
	const struct msg_replica_reply *answer = &m->answer;
	const struct record *rec = &answer->record;
	/* A duplicate of an older answer must not take back what is known. */
	if (!reply->valid || version_less(reply->ver, rec->ver)) {
		op->noted |= 1u << position;
		reply->valid = true;
		reply->ver = rec->ver;
		reply->strong = !rec->weak;
		reply->drop = answer->drop_floor;
		reply->fence = rec->fence;
	}
	if (!MUTANT(gcnovirt))
		op->drop_max = version_max(op->drop_max, reply->drop);
	op->fence_max = MAX(op->fence_max, rec->fence);
	op->task.sealed |= op_is_for(op, FOR_HAND_OVER) && answer->answer == ANSWER_PROMISE &&
			   version_at_most(op->task.record->rec.ver, answer->promise);
	if (!is_better(op, rec))
		return true;
	return op_take_best(core, op, rec, m->value_in);
}

uint32_t op_strong_holders(const struct op *op, struct version ver)
{
	uint32_t bits = 0;
	for (uint32_t i = 0; i < op->row.count; i++) {
		const struct op_reply *r = &op->replies[i];
		if (r->valid && (r->strong || MUTANT(noweak)) && version_equal(r->ver, ver))
			bits |= 1u << i;
		if (r->valid && MUTANT(gcabsent) && op->best.rec.tombstone && version_is_none(r->ver))
			bits |= 1u << i;
	}
	return bits;
}

struct msg *op_result(struct node_core *core, const struct op *op, enum kv_status status)
{
	struct msg *m = core_msg(core, op->opcode, op->remote ? op->from_id : 0, /* reply= */ true);
	m->shard = op->from_shard;
	m->result.status = status;
	return m;
}

void op_unlist(struct node_core *core, const struct op *op, struct version deleted)
{
	if (!index_covers_key(core, op->bucket, blob_slice(op->key)))
		return;
	actions_hold(core->out, op->key);
	for (uint32_t i = 0; i < op->row.count; i++) {
		if (!detector_is_reachable(core, op->row.nodes[i]))
			continue;
		struct msg *m = core_msg(core, OP_UNLIST, core_next_id(core), /* reply= */ false);
		m->epoch = op->row.config_epoch;
		m->replica = (struct msg_replica){.partition = op->partition,
						  .bucket = op->bucket,
						  .key = blob_slice(op->key),
						  .ballot = deleted};
		core_send(core, op->row.nodes[i], m);
	}
}

/** True if OP ends with STATUS because its replicas have responded. */
static bool has_heard_replicas(const struct op *op, enum kv_status status)
{
	if (status_class(status) == STATUS_DONE)
		return op->level == LEVEL_STRONG || op->holders != 0;

	/* A refusal that took a ballot has kept others waiting too. */
	return op->paxos.promised && (status == KV_NO_SPACE || status_class(status) == STATUS_FINAL);
}

void op_answer(struct node_core *core, struct op *op, struct msg *m)
{
	KV_ASSERT(!op->answered);
	KV_ASSERT(core->op_count > 0);
	op_check(op);
	op->answered = true;
	core->op_count--;
	turn_leave(core, op);
	if (chain_has(&op->chain)) {
		if (chain_is_decision(m->result.status, m->result.update.refusal))
			chain_note_decided(&op->chain);
		chain_leave(core, &op->chain);
	}
	op_unreserve(core, op);
	if (op->paxos.unflushed > 0)
		core->hooks.flush_due(core, op->bucket, op->key, op->paxos.unflushed);
	if (op_is_internal(op)) {
		bool complete = m->result.status == KV_OK || m->result.status == KV_NOT_FOUND;
		if (op->task.done)
			op->task.done(core, op,
				      complete && (!op->task.for_region || local_task_is_complete(core, op)));
		return;
	}
	if (has_heard_replicas(op, m->result.status))
		core->turns->completed_us = core->now.mono_us;
	if (m->result.status == KV_OK)
		staleness_write_answered(core, op);
	level_answer(core, op, &m->result);
	if (op->receipt_wanted && !op->relayed)
		receipt_fill(core, op, &m->result);
	bool deferred = (op->any.may_hold || op->any.shown) && core->hooks.answering(core, op, m);
	op_trace_answered(core, op, m->result.timeline, m);
	if (deferred)
		return;
	core->stats.ops_unavailable += m->result.status == KV_UNAVAILABLE;
	core->stats.ops_deadline += m->result.status == KV_DEADLINE;
	core->stats.ops_in_doubt += m->result.in_doubt;
	if (op->remote)
		core_send(core, op->from, m);
	else
		core_reply(core, op->client, m);
	bool deleted = m->result.status == KV_OK && write_deletes(&op->write) && op->phase != PHASE_FORWARDING;
	if (deleted && op->level == LEVEL_STRONG)
		op_unlist(core, op, m->result.version);
}

/** True if a quorum has left the fate of OP open, and a slow replica that is not down may yet decide it. */
static bool awaits_deciding_replica(const struct node_core *core, const struct op *op, enum kv_status status)
{
	bool is_open = status == KV_IN_DOUBT && op->paxos.attempt_open && !op->paxos.unknowable;
	if (!is_open || !row_majority(&op->row, op->quorum.yes))
		return false;

	uint32_t slow = op_reachable(core, op) & ~standing_better(core, &op->row, STANDING_SLOW);
	return (slow & ~op->quorum.yes) != 0;
}

/** True if another try would learn no more about the fate of OP. */
static bool is_undecidable(const struct node_core *core, const struct op *op)
{
	return op->paxos.unknowable && (op_reachable(core, op) & ~op->quorum.yes) == 0;
}

void op_fail(struct node_core *core, struct op *op, enum kv_status status, bool in_doubt, const char *text)
{
	struct msg *m = op_result(core, op, status);
	m->result.in_doubt = in_doubt;
	m->result.message = actions_copy_slice(core->out, slice_str(text));
	m->result.version = in_doubt ? op->version : VERSION_NONE;
	m->result.try_other = status == KV_UNAVAILABLE || status == KV_CLOCK;
	m->result.value_size = op->lacked_size;

	/* A lock may be waiting for any other key. */
	bool needs_row_only = (op->phase != PHASE_QUEUED || op->paxos.turn) && !op_is_page(op->opcode);
	bool needs_all = op->acks == ACKS_ALL || op->read.replies == REPLIES_ALL;
	bool needs_region = op->acks == ACKS_EACH || op_is_local(op);
	bool needs_quorum_only =
		!needs_all && !needs_region && op->level != LEVEL_SESSION && !is_undecidable(core, op);
	m->result.busy = needs_quorum_only && op_was_only_delayed(core, status, op->started_us, op->deadline_us,
								  needs_row_only ? &op->row : NULL);
	m->result.busy |= needs_quorum_only && awaits_deciding_replica(core, op, status);
	op_answer(core, op, m);
}

bool op_lacks_memory(struct node_core *core, const struct op *op, enum core_use use, size_t size)
{
	if (size <= op->best.rec.value.size || op->answered)
		return false;

	/* Upkeep has its own windows. */
	if (op_is_internal(op))
		return false;

	/* An attempt of its own may have been applied, and it has to find out. */
	if (op->paxos.attempt_open)
		return false;

	/* What an earlier try has popped or replaced is kept for seconds only. */
	if (op->retry && !write_is_recoverable(&op->write))
		return false;

	/* A put or a delete meets a value only after a conflict, and its node keeps no copy to send again. */
	if (op->opcode == OP_PUT || op->opcode == OP_DEL)
		return false;

	/* Replicas remember an earlier try only for seconds, so its retry does not queue behind new requests. */
	bool ends_doubt = op->retry && op->opcode != OP_GET;
	return !request_has_room(core, op->room, op->remote || ends_doubt ? USE_OPERATION : use, size);
}

void op_end_for_memory(struct node_core *core, struct op *op, size_t size)
{
	op->lacked_size = (uint32_t)MIN(size, (size_t)UINT32_MAX);
	op_fail(core, op, KV_OVERLOADED, /* in_doubt= */ false, ROOM_LACKING_TEXT);
	op_free(core, op);
}

static enum core_use use_of_stored(const struct op *op, size_t size)
{
	/* A trifle needs no reserve, which spares parsing the command. */
	if (size <= MEMORY_TRIFLE_SIZE || !opcode_has(op->opcode, IS_WRITE))
		return USE_CLIENT;

	bool returns_data = !write_is_recoverable(&op->write);
	return returns_data ? USE_CLIENT : USE_UPDATE;
}

bool op_ends_without_room(struct node_core *core, struct op *op, size_t size)
{
	if (!op_lacks_memory(core, op, use_of_stored(op, size), size))
		return false;

	op_end_for_memory(core, op, size);
	return true;
}

/** This node's replica, at POSITION, has not confirmed the write. */
static bool own_copy_needs_hint(const struct node_core *core, const struct op *op, uint32_t position)
{
	/* It may have shown the write in another round, as is common on a contended key. */
	const struct op_reply *shown = &op->replies[position];
	return !shown->valid || version_less(shown->ver, op->version);
}

void op_hint(struct node_core *core, struct op *op, uint32_t position)
{
	KV_ASSERT(!version_is_none(op->version));
	struct row now = cluster_map_row(core->map, op->partition);
	bool gone = row_position(&now, op->row.nodes[position]) < 0;
	if (op->hinted & 1u << position || gone)
		return;
	if (op->row.nodes[position] == core->self && !own_copy_needs_hint(core, op, position))
		return;

	op->hinted |= 1u << position;
	staleness_hinted(core, op->row.nodes[position], op->started_us);
	hints_add(core, op->row.nodes[position], op->partition, op->leaf, op->bucket, blob_slice(op->key),
		  op->version, op->level == LEVEL_STRONG || op->any.lands, write_deletes(&op->write));
}

void op_finish_write(struct node_core *core, struct op *op)
{
	staleness_write_over(core, op);
	int own = row_position(&op->row, core->self);
	bool missed = op->holders != 0 && own >= 0 && !(op->holders & 1u << own);
	for (uint32_t i = 0; i < op->row.count; i++) {
		if (!(op->holders & 1u << i))
			op_hint(core, op, i);
	}
	/* Others have what this node's own replica missed. A repair now is sooner than the replay of its hint. */
	if (missed && core->repair_tokens > 0 && !core->disk.state.low) {
		core->repair_tokens--;
		(void)!op_repair(core, op->bucket, blob_slice(op->key), /* done= */ NULL, /* owner= */ NULL);
	}
	if (op->eventual.settled && write_deletes(&op->write) && row_majority(&op->row, op->holders))
		op_unlist(core, op, op->version);
	if (missed)
		core->hooks.missed(core, &op->row);
	op_free(core, op);
}

void op_linger(struct node_core *core, struct op *op)
{
	KV_ASSERT(op->answered);
	usec_t wait_us = detector_timeout_us(core) + value_time_us(op);
	drop_value(core, op);
	blob_unref(TAKE_PTR(op->paxos.made));
	blob_unref(TAKE_PTR(op->paxos.reply));
	usec_t asked_us = op->hedged ? op->hedged_us : op->phase_us;
	op_set_timer(core, op, asked_us + wait_us);
}

enum op_sight op_judge(const struct node_core *core, const struct op *op)
{
	const struct record *m = &op->best.rec;
	bool by_estimate = (m->expires_ms != 0 || record_has_field_expiry(m)) && op->level != LEVEL_STRONG;
	if (record_hidden(m, by_estimate ? detector_time(core) : op->asked_hlc) ||
	    version_at_most(m->ver, op->drop_max))
		return SIGHT_HIDDEN;
	/* Expired between the question and now: someone else may or may not have seen it gone. Ask again. */
	return !by_estimate && record_expired(m, core_clock(core)) ? SIGHT_AGAIN : SIGHT_VISIBLE;
}

void op_answer_written(struct node_core *core, struct op *op, struct version version, uint64_t result)
{
	struct msg *m = op_result(core, op, KV_OK);
	bool refused =
		result == RESULT_FAILED || result == RESULT_CANCELLED || retry_response_is_unchanged(op, result);
	bool numbered = op->opcode == OP_ADD || op->opcode == OP_APPEND;
	op->version = version;
	m->result.version = version;
	if (op->opcode == OP_OUTCOME) {
		m->result.outcome = refused ? OUTCOME_NOT_APPLIED : OUTCOME_COMMITTED;
	} else if (refused) {
		m->result.status = KV_CONDITION_FAILED;
		m->result.version = VERSION_NONE;
		m->result.update.refusal = REFUSAL_UNKNOWN;
		/* The reason is unknown here, so the text avoids the words that name one (model/write.c). */
		m->result.message =
			slice_str(result == RESULT_CANCELLED
					  ? "cancelled: its outcome was queried before it was applied"
					  : "the first attempt was refused by a condition, a fence or a limit");
	}
	if (!refused && (numbered || op->opcode == OP_OUTCOME)) {
		char text[WRITE_NUMBER_SIZE];
		struct slice number = write_number((int64_t)result, text);
		m->result.value = actions_copy_slice(core->out, number);
		m->result.value_hash = hash64(m->result.value);
	}
	if (retry_response_covers(op, result))
		retry_response_fill(core, op, version, result, m);
	op_answer(core, op, m);
}

bool op_meets_lock(struct node_core *core, struct op *op)
{
	const struct record *rec = &op->best.rec;
	if (!rec->intent || op_is_internal(op) || version_at_most(rec->ver, op->drop_max) || !op_minds_locks(op))
		return false;
	core->hooks.locked(core, op, rec);
	return true;
}

void op_answer_record(struct node_core *core, struct op *op, bool visible)
{
	const struct record *rec = &op->best.rec;
	struct record committed;
	if (rec->intent) {
		committed = record_committed(rec);
		rec = &committed;
		visible &= !record_hidden(rec, detector_time(core));
	}
	struct msg *m = op_result(core, op, visible ? KV_OK : KV_NOT_FOUND);
	/* A drop floor above a value tells of a deletion that nobody has any more: the version is that of the value, not of it. */
	bool was_forgotten = !visible && !rec->tombstone && version_at_most(rec->ver, op->drop_max);
	m->result.version = was_forgotten ? VERSION_NONE : rec->org;
	m->result.fence = op->read.for_feed ? rec->fence : 0;
	m->result.type = visible ? rec->type : VALUE_STRING;
	if (visible && op->read.no_value) {
		m->result.value_size = rec->value_size;
		m->result.expires_ms = rec->expires_ms;
	} else if (visible) {
		KV_ASSERT(rec->has_value);
		core_lend_value(core, m, op->best.value);
		m->result.value = rec->value;
		m->result.value_hash = rec->value_hash;
		m->result.expires_ms = rec->expires_ms;
	} else if (op->read.for_feed && !was_forgotten && !rec->tombstone) {
		m->result.expires_ms = record_expiry_ms(rec, core_clock(core));
	}
	op_answer(core, op, m);
}

struct op *op_find(const struct node_core *core, uint64_t id)
{
	struct hmap_node *node = hmap_first_same(&core->ops, hash_u64(id));
	for (; node; node = hmap_next_same(node)) {
		struct op *op = container_of(node, struct op, node);
		if (op->id == id)
			return op;
	}
	return NULL;
}
