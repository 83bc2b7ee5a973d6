/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/lock_queue.h"

#include "base/mutant.h"
#include "replication/core/room.h"
#include "replication/op/paxos/op_rewrite.h"
#include "replication/op/paxos/turn.h"
#include "replication/replica/lock_table.h"
#include "replication/replica/slot.h"
#include "replication/txn/deleter.h"
#include "replication/txn/probe.h"
#include "replication/txn/record_lookup.h"
#include "replication/txn/release.h"

struct lock_queue_waiter {
	uint64_t op_id;
	hlc_t t0;
	struct version attempt; /* of a transaction; its parts share it */
	bool wounds;            /* an older transaction, or a read */
	bool succeeds;          /* a later attempt of the holder: its unlock has overtaken its lock */
};

struct lock_queue {
	struct hmap_node node;
	uint32_t bucket;
	struct blob *key;
	struct version ver; /* of the newest record that showed it */
	struct txn_name holder;
	uint32_t tries;
	usec_t since_us;
	bool wounded; /* one of the waiters wounds */
	bool ending;  /* the call is under way; otherwise it is the timer, or the probe is */
	struct core_call probe;
	struct core_timer check; /* of a holder on another node, while somebody waits */
	struct lookup_waiter lookup_waiter;
	struct txn_call call;
	struct lock_queue_waiter *waiters; /* oldest first */
	uint32_t count, capacity;
};

static void arm(struct node_core *core, struct lock_queue *queue);

static struct lock_queue *find(const struct node_core *core, uint32_t bucket, struct slice key)
{
	if (core->txns->lock_queues.count == 0)
		return NULL;
	struct hmap_node *node = hmap_first_same(&core->txns->lock_queues, hash64_seeded(key, bucket));
	for (; node; node = hmap_next_same(node)) {
		struct lock_queue *queue = container_of(node, struct lock_queue, node);
		if (queue->bucket == bucket && slice_equal(blob_slice(queue->key), key))
			return queue;
	}
	return NULL;
}

static void wake(struct node_core *core, struct lock_queue *queue)
{
	for (uint32_t i = 0; i < queue->count; i++)
		txns_wake(core, queue->waiters[i].op_id);
	queue->count = 0;
}

static void lock_queue_free(struct node_core *core, struct lock_queue *queue)
{
	wake(core, queue);
	txn_call_cancel(core, &queue->call);
	call_cancel(core, &queue->probe);
	timer_cancel(core, &queue->check);
	record_lookup_cancel(&queue->lookup_waiter);
	hmap_remove(&core->txns->lock_queues, &queue->node);
	blob_unref(queue->key);
	free(queue->waiters);
	free(queue);
}

void lock_queue_free_all(struct node_core *core)
{
	struct hmap_node *node;
	while ((node = hmap_first(&core->txns->lock_queues)))
		lock_queue_free(core, container_of(node, struct lock_queue, node));
}

/** The waiters look again, and time counts from now. */
static void restart(struct node_core *core, struct lock_queue *queue)
{
	wake(core, queue);
	queue->since_us = core->now.mono_us;
	queue->wounded = queue->ending = false;
	call_cancel(core, &queue->probe);
	record_lookup_cancel(&queue->lookup_waiter);
	arm(core, queue);
}

/* ---- ending a lock ---- */

static void on_unlocked(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct lock_queue *queue = container_of(call, struct lock_queue, call);
	if (release_succeeded(result))
		lock_queue_free(core, queue);
	else
		restart(core, queue);
}

/** The thousands of locks that a large transaction may leave are ended a few at a time, unless somebody waits. */
static struct txn_call *idle_call(struct node_core *core, struct lock_queue *queue)
{
	txn_call_cancel(core, &queue->call);
	queue->call.window = queue->count == 0 ? core->txns->help : NULL;
	queue->call.lenient = true;
	return &queue->call;
}

static void on_aborted(struct node_core *core, struct lookup_waiter *lookup_waiter, const struct txn_record *record)
{
	struct lock_queue *queue = container_of(lookup_waiter, struct lock_queue, lookup_waiter);
	if (!record) {
		restart(core, queue);
		return;
	}
	struct txn_write write;
	bool writes = txn_record_find(record, &queue->holder, queue->bucket, blob_slice(queue->key), &write);
	if (writes)
		COVER(txn_helped_to_commit);
	release_call(core, idle_call(core, queue), (struct rewrite){.name = queue->holder}, queue->bucket,
		     queue->key, writes ? &write : NULL, on_unlocked);
}

static void on_record_read(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct lock_queue *queue = container_of(call, struct lock_queue, call);
	struct txn_record record = txn_record_decode(result->value);
	if (COVER_IF(record.state == TXN_DECIDED, txn_record_left))
		release_record(core, &record);
	if (txn_call_succeeded(result) && record.state != TXN_DECIDED)
		lock_queue_free(core, queue);
	else
		restart(core, queue);
}

static void end_lock(struct node_core *core, struct lock_queue *queue)
{
	const struct rewrite open = {.kind = REWRITE_OPEN, .name = queue->holder};
	struct txn_call *call = idle_call(core, queue);
	queue->ending = true;
	core->stats.txn_helped++;
	if (txn_record_is(queue->bucket, blob_slice(queue->key)))
		txn_call_record(core, call, &open, release_deadline_us(core), on_record_read);
	else
		record_lookup_start(core, &queue->lookup_waiter, &queue->holder, /* aborts= */ true, on_aborted);
}

/** A waiter whose deadline has passed wounds nobody. */
static bool is_wounded(const struct node_core *core, const struct lock_queue *queue)
{
	for (uint32_t i = 0; i < queue->count; i++) {
		if (queue->waiters[i].wounds && op_find(core, queue->waiters[i].op_id))
			return true;
	}
	return false;
}

/** The holder has begun again, and waits for its own lock. No unlock may follow. */
static bool is_abandoned(const struct node_core *core, const struct lock_queue *queue)
{
	for (uint32_t i = 0; i < queue->count; i++) {
		if (queue->waiters[i].succeeds && op_find(core, queue->waiters[i].op_id))
			return true;
	}
	return false;
}

static void on_probed(struct node_core *core, struct core_call *probe, const struct msg *m)
{
	struct lock_queue *queue = container_of(probe, struct lock_queue, probe);
	if (!txn_probe_found(m)) {
		end_lock(core, queue);
		return;
	}
	COVER(txn_holder_at_work);
	queue->since_us = core->now.mono_us;
	arm(core, queue);
}

static void on_due(struct node_core *core, struct txn_call *call, const struct msg_result *none)
{
	struct lock_queue *queue = container_of(call, struct lock_queue, call);
	if (BUGGIFY(core, txn_impatient) || MUTANT(txnhasty) ||
	    !txn_probe(core, &queue->probe, queue->holder.attempt,
		       is_wounded(core, queue) ? WOUND_ALWAYS : WOUND_NONE, on_probed))
		end_lock(core, queue);
	queue->wounded = false;
}

static bool end_if_overdue(struct node_core *core, struct lock_queue *queue)
{
	bool is_first = (queue->tries & ~(INTENT_STAYS_ABSENT | INTENT_EARLY)) == 0;
	if (queue->ending || !attempt_is_overdue(core, queue->holder.attempt, is_first, queue->since_us))
		return false;
	call_cancel(core, &queue->probe);
	end_lock(core, queue);
	return true;
}

/** The waiters do not sit out their patience for a coordinator that hangs, or whose region seems to be cut off. */
static void on_check(struct node_core *core, struct core_timer *timer)
{
	struct lock_queue *queue = container_of(timer, struct lock_queue, check);
	node_id node = attempt_node(queue->holder.attempt);
	if (queue->count == 0 || queue->ending || node == core->self)
		return;
	if (COVER_IF(end_if_overdue(core, queue), txn_holder_overdue))
		return;
	standing_check(core, node);
	timer_set(core, timer, core->now.mono_us + OVERDUE_CHECK_US, on_check);
}

void lock_queue_end_if_overdue(struct node_core *core, uint32_t bucket, struct slice key)
{
	struct lock_queue *queue = find(core, bucket, key);
	if (queue)
		(void)end_if_overdue(core, queue);
}

static void arm(struct node_core *core, struct lock_queue *queue)
{
	if (queue->ending || call_is_running(&queue->probe))
		return;
	if (MUTANT(txnorphan) && queue->count == 0) {
		txn_call_cancel(core, &queue->call);
		return;
	}
	usec_t wait_us = TXN_PATIENCE_US;
	usec_t distance_us = MUTANT(txnhasty) ? 0 : txns_lock_us(core);
	if (queue->wounded || is_abandoned(core, queue) || BUGGIFY(core, txn_impatient))
		wait_us = TXN_WOUND_US + distance_us / 2;
	else if (queue->count == 0)
		wait_us += distance_us + rng_between(&core->rng, TXN_ORPHAN_US, 2 * TXN_ORPHAN_US);
	else
		wait_us += distance_us;
	txn_call_sleep(core, &queue->call, queue->since_us + wait_us, on_due);
}

/* ---- learning of locks ---- */

/** QUEUE is the key's, or NULL. REC is locked, or an unfinished transaction record. */
static struct lock_queue *take_record(struct node_core *core, struct lock_queue *queue, uint32_t bucket,
				      struct slice key, const struct record *rec)
{
	struct intent intent = rec->intent ? intent_decode(rec->value)
					   : (struct intent){.holder = txn_record_decode(rec->value).name};
	bool same = queue && txn_name_equal(&queue->holder, &intent.holder);
	if (!queue) {
		queue = xcalloc(1, sizeof *queue);
		queue->bucket = bucket;
		queue->key = blob_new(key);
		KV_ASSERT(queue->key);
		hmap_add(&core->txns->lock_queues, &queue->node, hash64_seeded(key, bucket));
	}
	queue->ver = rec->ver;
	queue->holder = intent.holder;
	queue->tries = intent.tries;
	if (!same)
		restart(core, queue);
	return queue;
}

void lock_queue_note(struct node_core *core, uint32_t bucket, struct slice key, const struct record *rec)
{
	struct lock_queue *queue = find(core, bucket, key);
	core->txns->pause.locks_stored += rec->intent != 0;
	deleter_note(core, bucket, key, rec);
	if (queue && version_at_most(rec->ver, queue->ver))
		return;
	if (rec->intent || (txn_record_is(bucket, key) && !rec->tombstone && rec->expires_ms == 0))
		take_record(core, queue, bucket, key, rec);
	else if (queue)
		lock_queue_free(core, queue);
}

bool lock_queue_has_lock(const struct node_core *core)
{
	const struct hmap *queues = &core->txns->lock_queues;
	for (struct hmap_node *node = hmap_first(queues); node; node = hmap_next(queues, node)) {
		const struct lock_queue *queue = container_of(node, struct lock_queue, node);
		if (!txn_record_is(queue->bucket, blob_slice(queue->key)))
			return true;
	}
	return false;
}

bool lock_queue_is_foreign_upkeep(const struct node_core *core, uint32_t bucket, struct slice key)
{
	const struct lock_holder *holder = lock_table_holder(core, bucket, key);
	if (holder)
		return holder->is_upkeep && attempt_node(holder->name.attempt) != core->self;

	const struct lock_queue *queue = find(core, bucket, key);
	return queue && (queue->tries & INTENT_UPKEEP) && attempt_node(queue->holder.attempt) != core->self;
}

/* ---- waiting ---- */

static bool is_older(const struct lock_queue_waiter *a, const struct lock_queue_waiter *b)
{
	if (a->t0 != b->t0)
		return a->t0 < b->t0;
	return version_less(a->attempt, b->attempt);
}

static struct lock_queue_waiter waiter_of(const struct node_core *core, const struct op *op)
{
	if (op->opcode == OP_REWRITE) {
		struct txn_name name = op_rewrite_command(op).name;
		return (struct lock_queue_waiter){.op_id = op->id, .t0 = name.t0, .attempt = name.attempt};
	}
	hlc_t started = core_ago(core, (core->now.mono_us - op->started_us) / USEC_PER_MSEC);
	return (struct lock_queue_waiter){.op_id = op->id, .t0 = op->t0 ? op->t0 : started};
}

bool lock_queue_turns_away(struct node_core *core, struct op *op)
{
	uint32_t room = MAX(core->config.ops_max / TXN_OPS_SHARE, 1u);
	size_t size = blob_slice(op->write.value).size + op->best.rec.value.size;
	bool has_memory = size <= MEMORY_TRIFLE_SIZE || core_has_room(core, USE_LOCK_WAIT, size);
	if (core->op_count + room <= core->config.ops_max && has_memory)
		return false;
	core->stats.ops_overloaded++;
	op_fail(core, op, KV_OVERLOADED, /* in_doubt= */ op->retry || op->paxos.attempt_open,
		"too many requests wait for transactions on this node; slow down or use another node");
	op_free(core, op);
	return true;
}

/**
 * Until when OP waits for a lock that it has not met itself. What may have taken effect already can find that out without the lock. But
 * the PREPAREs of many retries would keep preempting the unlock, so these first wait for half of their time.
 */
static usec_t unasked_wait_end_us(const struct op *op)
{
	if (op->paxos.attempt_count > 0)
		return 0;
	if (!op->retry)
		return USEC_NEVER;

	/* Neither has a write to make once the lock is gone. */
	if (op->opcode == OP_OUTCOME || op->opcode == OP_REWRITE)
		return 0;

	return (op->started_us + op->deadline_us) / 2;
}

static void park(struct node_core *core, struct op *op, usec_t end_us)
{
	/* Later writes go to the key's preferred coordinator, where locks are handed on in order of age. */
	if (op->opcode != OP_REWRITE)
		turn_note_contention(core, op);
	turn_leave(core, op);
	op_pause(core, op, PHASE_QUEUED, MIN(end_us, op->deadline_us));
}

static void enqueue(struct node_core *core, struct lock_queue *queue, struct op *op, usec_t end_us)
{
	node_id asker = op->remote ? op->from : core->self;
	if (COVER_IF(op->paxos.defers && attempt_node(queue->holder.attempt) != asker, txn_lock_defers)) {
		op_fail(core, op, KV_CONFLICT, /* in_doubt= */ false,
			"a transaction of another node has locked the key");
		op_free(core, op);
		return;
	}
	park(core, op, end_us);
	struct lock_queue_waiter w = waiter_of(core, op),
				 holder = {.t0 = queue->holder.t0, .attempt = queue->holder.attempt};
	/* A plain write holds no lock, so it cannot be part of a deadlock. */
	w.wounds = op->opcode == OP_GET || (op->opcode == OP_REWRITE && is_older(&w, &holder));
	w.succeeds = op->opcode == OP_REWRITE && w.attempt.id == holder.attempt.id &&
		     request_id_equal(op_rewrite_command(op).name.rid, queue->holder.rid);
	if (queue->count == queue->capacity) {
		queue->capacity = MAX(2 * queue->capacity, 4u);
		queue->waiters = xrealloc(queue->waiters, queue->capacity * sizeof *queue->waiters);
	}
	uint32_t at = queue->count++;
	for (; at > 0 && is_older(&w, &queue->waiters[at - 1]); at--)
		queue->waiters[at] = queue->waiters[at - 1];
	queue->waiters[at] = w;
	queue->wounded |= COVER_IF(w.wounds, txn_wounds);
	if (txn_call_awaits_window(&queue->call))
		end_lock(core, queue);
	else if (w.wounds || w.succeeds || queue->count == 1)
		arm(core, queue);
	if (queue->count == 1)
		timer_set(core, &queue->check, core->now.mono_us, on_check);
	(void)lock_queue_turns_away(core, op); /* it has asked for the end of the lock all the same */
}

void lock_queue_wait(struct node_core *core, struct op *op, const struct record *rec)
{
	KV_ASSERT(rec->intent && rec->has_value);
	struct slice key = blob_slice(op->key);
	struct lock_queue *queue = find(core, op->bucket, key);
	const struct slot *slot = slots_find(core->slots, op->bucket, key);
	/* This replica has something newer already, and would never report the end of that lock: OP looks again. */
	if (slot && version_less(rec->ver, slot->key_state.rec.ver) && op_back_off(core, op))
		return;
	if (!queue || version_less(queue->ver, rec->ver))
		queue = take_record(core, queue, op->bucket, key, rec);
	enqueue(core, queue, op, USEC_NEVER);
}

/** ATTEMPT is over, so a lock for it would only be left behind. */
static void dismiss(struct node_core *core, const struct lock_queue *queue, struct version attempt)
{
	for (uint32_t i = 0; i < queue->count; i++) {
		struct op *op = version_equal(queue->waiters[i].attempt, attempt)
					? op_find(core, queue->waiters[i].op_id)
					: NULL;
		if (!COVER_IF(op, txn_waiter_dismissed))
			continue;
		op_fail(core, op, KV_CONFLICT, /* in_doubt= */ false, "the attempt of the transaction is over");
		op_free(core, op);
	}
}

/** Answers the UNLOCK OP, and returns true, if another transaction has the key: a ballot would only delay that one. */
static bool spares_unlock(struct node_core *core, const struct lock_queue *queue, struct op *op,
			  const struct rewrite *cmd)
{
	dismiss(core, queue, cmd->name.attempt);
	if (cmd->body.size > 0 || request_id_equal(queue->holder.rid, cmd->name.rid))
		return false;
	op_answer(core, op, op_result(core, op, KV_OK));
	op_free(core, op);
	return true;
}

bool lock_queue_wait_if_known(struct node_core *core, struct op *op)
{
	/* It waits for a journalled lock by its ballots. */
	if (lock_table_holder(core, op->bucket, blob_slice(op->key)) && lock_queue_turns_away(core, op))
		return true;

	struct lock_queue *queue = find(core, op->bucket, blob_slice(op->key));
	if (!queue || core->now.mono_us >= unasked_wait_end_us(op))
		return false;
	if (op->opcode == OP_REWRITE) {
		struct rewrite cmd = op_rewrite_command(op);
		if (cmd.kind == REWRITE_UNLOCK)
			return spares_unlock(core, queue, op, &cmd);
		if (!rewrite_waits_for(&cmd, &queue->holder))
			return false;
	}
	enqueue(core, queue, op, unasked_wait_end_us(op));
	return true;
}

void lock_queues_resume(struct node_core *core)
{
	CLEANUP(buf_release) struct buf woken = core->txns->woken;
	core->txns->woken = BUF_INIT;
	for (size_t at = 0; at < woken.size; at += sizeof(uint64_t)) {
		struct op *op = op_find(core, load_le64(woken.data + at));
		if (!op)
			continue;
		KV_ASSERT(op->phase == PHASE_QUEUED && !op->paxos.turn);
		op_forget_replies(core, op);
		if (op->opcode == OP_GET)
			op_get_start(core, op);
		else
			op_update_start(core, op);
	}
}
