/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/hold.h"

#include "base/mutant.h"
#include "replication/op/paxos/op_rewrite.h"
#include "replication/op/paxos/turn.h"
#include "replication/replica/slot.h"
#include "replication/txn/deleter.h"
#include "replication/txn/inquiry.h"
#include "replication/txn/probe.h"
#include "replication/txn/release.h"

struct waiter {
	uint64_t op_id;
	hlc_t t0;
	struct version attempt; /* of a transaction; its parts share it */
	bool wounds;            /* an older transaction, or a read */
	bool succeeds;          /* a later attempt of the holder: its unlock has overtaken its lock */
};

struct hold {
	struct hmap_node node;
	uint32_t bucket;
	struct blob *key;
	struct version ver; /* of the newest record that showed it */
	struct txn_name holder;
	uint32_t tries;
	usec_t since_us;
	bool wounded; /* one of the waiters wounds */
	bool ending;  /* the call is under way; otherwise it is the timer, or the probe is */
	struct call probe;
	struct timer check; /* of a holder on another node, while somebody waits */
	struct inquirer inquirer;
	struct txn_call call;
	struct waiter *waiters; /* oldest first */
	uint32_t count, capacity;
};

static void arm(struct node_core *core, struct hold *hold);

static struct hold *find(const struct node_core *core, uint32_t bucket, struct slice key)
{
	if (core->txns->holds.count == 0)
		return NULL;
	struct hmap_node *node = hmap_first_same(&core->txns->holds, hash64_seeded(key, bucket));
	for (; node; node = hmap_next_same(node)) {
		struct hold *hold = container_of(node, struct hold, node);
		if (hold->bucket == bucket && slice_equal(blob_slice(hold->key), key))
			return hold;
	}
	return NULL;
}

static void wake(struct node_core *core, struct hold *hold)
{
	for (uint32_t i = 0; i < hold->count; i++)
		txns_wake(core, hold->waiters[i].op_id);
	hold->count = 0;
}

static void hold_free(struct node_core *core, struct hold *hold)
{
	wake(core, hold);
	txn_call_cancel(core, &hold->call);
	call_cancel(core, &hold->probe);
	timer_cancel(core, &hold->check);
	inquiry_cancel(&hold->inquirer);
	hmap_remove(&core->txns->holds, &hold->node);
	blob_unref(hold->key);
	free(hold->waiters);
	free(hold);
}

void hold_free_all(struct node_core *core)
{
	struct hmap_node *node;
	while ((node = hmap_first(&core->txns->holds)))
		hold_free(core, container_of(node, struct hold, node));
}

/** The waiters look again, and time counts from now. */
static void restart(struct node_core *core, struct hold *hold)
{
	wake(core, hold);
	hold->since_us = core->now.mono_us;
	hold->wounded = hold->ending = false;
	call_cancel(core, &hold->probe);
	inquiry_cancel(&hold->inquirer);
	arm(core, hold);
}

/* ---- ending a lock ---- */

static void on_unlocked(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct hold *hold = container_of(call, struct hold, call);
	if (release_succeeded(result))
		hold_free(core, hold);
	else
		restart(core, hold);
}

/** The thousands of locks that a large transaction may leave are ended a few at a time, unless somebody waits. */
static struct txn_call *idle_call(struct node_core *core, struct hold *hold)
{
	txn_call_cancel(core, &hold->call);
	hold->call.window = hold->count == 0 ? core->txns->help : NULL;
	hold->call.lenient = true;
	return &hold->call;
}

static void on_aborted(struct node_core *core, struct inquirer *inquirer, const struct txn_record *record)
{
	struct hold *hold = container_of(inquirer, struct hold, inquirer);
	if (!record) {
		restart(core, hold);
		return;
	}
	struct txn_write write;
	bool writes = txn_record_find(record, &hold->holder, hold->bucket, blob_slice(hold->key), &write);
	if (writes)
		COVER(txn_helped_to_commit);
	release_call(core, idle_call(core, hold), (struct rewrite){.name = hold->holder}, hold->bucket, hold->key,
		     writes ? &write : NULL, on_unlocked);
}

static void on_record_read(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct hold *hold = container_of(call, struct hold, call);
	struct txn_record record = txn_record_decode(result->value);
	if (COVER_IF(record.state == TXN_DECIDED, txn_record_left))
		release_record(core, &record);
	if (txn_call_succeeded(result) && record.state != TXN_DECIDED)
		hold_free(core, hold);
	else
		restart(core, hold);
}

static void end_lock(struct node_core *core, struct hold *hold)
{
	const struct rewrite open = {.kind = REWRITE_OPEN, .name = hold->holder};
	struct txn_call *call = idle_call(core, hold);
	hold->ending = true;
	core->stats.txn_helped++;
	if (txn_record_is(hold->bucket, blob_slice(hold->key)))
		txn_call_record(core, call, &open, release_deadline_us(core), on_record_read);
	else
		inquire(core, &hold->inquirer, &hold->holder, /* aborts= */ true, on_aborted);
}

/** A waiter whose deadline has passed wounds nobody. */
static bool is_wounded(const struct node_core *core, const struct hold *hold)
{
	for (uint32_t i = 0; i < hold->count; i++) {
		if (hold->waiters[i].wounds && op_find(core, hold->waiters[i].op_id))
			return true;
	}
	return false;
}

/** The holder has begun again, and waits for its own lock. No unlock may follow. */
static bool is_abandoned(const struct node_core *core, const struct hold *hold)
{
	for (uint32_t i = 0; i < hold->count && txns_can_link(core); i++) {
		if (hold->waiters[i].succeeds && op_find(core, hold->waiters[i].op_id))
			return true;
	}
	return false;
}

static void on_probed(struct node_core *core, struct call *probe, const struct msg *m)
{
	struct hold *hold = container_of(probe, struct hold, probe);
	if (!txn_probe_found(m)) {
		end_lock(core, hold);
		return;
	}
	COVER(txn_holder_at_work);
	hold->since_us = core->now.mono_us;
	arm(core, hold);
}

static void on_due(struct node_core *core, struct txn_call *call, const struct msg_result *none)
{
	struct hold *hold = container_of(call, struct hold, call);
	if (BUGGIFY(core, txn_impatient) || MUTANT(txnhasty) ||
	    !txn_probe(core, &hold->probe, hold->holder.attempt, is_wounded(core, hold), on_probed))
		end_lock(core, hold);
	hold->wounded = false;
}

static bool end_if_overdue(struct node_core *core, struct hold *hold)
{
	node_id node = attempt_node(hold->holder.attempt);
	if (hold->ending || !(distance_is_overdue(core, node) || distance_is_hung(core, node)))
		return false;
	call_cancel(core, &hold->probe);
	end_lock(core, hold);
	return true;
}

/** The waiters do not sit out their patience for a coordinator that hangs, or whose region seems to be cut off. */
static void on_check(struct node_core *core, struct timer *timer)
{
	struct hold *hold = container_of(timer, struct hold, check);
	node_id node = attempt_node(hold->holder.attempt);
	if (hold->count == 0 || hold->ending || node == core->self)
		return;
	if (COVER_IF(end_if_overdue(core, hold), txn_holder_overdue))
		return;
	detector_check(core, node);
	timer_set(core, timer, core->now.mono_us + OVERDUE_CHECK_US, on_check);
}

void hold_end_if_overdue(struct node_core *core, uint32_t bucket, struct slice key)
{
	struct hold *hold = find(core, bucket, key);
	if (hold)
		(void)end_if_overdue(core, hold);
}

static void arm(struct node_core *core, struct hold *hold)
{
	if (hold->ending || call_is_running(&hold->probe))
		return;
	if (MUTANT(txnorphan) && hold->count == 0) {
		txn_call_cancel(core, &hold->call);
		return;
	}
	usec_t wait_us = TXN_PATIENCE_US << (txns_can_link(core) ? 0 : MIN(hold->tries, TXN_PATIENCE_DOUBLINGS));
	usec_t distance_us = MUTANT(txnhasty) ? 0 : txns_lock_us(core);
	if (hold->wounded || is_abandoned(core, hold) || BUGGIFY(core, txn_impatient))
		wait_us = TXN_WOUND_US + (txns_can_link(core) ? distance_us / 2 : distance_us);
	else if (hold->count == 0)
		wait_us += distance_us + rng_between(&core->rng, TXN_ORPHAN_US, 2 * TXN_ORPHAN_US);
	else
		wait_us += distance_us;
	txn_call_sleep(core, &hold->call, hold->since_us + wait_us, on_due);
}

/* ---- learning of locks ---- */

/** HOLD is the key's, or NULL. REC is locked, or an unfinished transaction record. */
static struct hold *take_record(struct node_core *core, struct hold *hold, uint32_t bucket, struct slice key,
				const struct record *rec)
{
	struct intent intent = rec->intent ? intent_decode(rec->value)
					   : (struct intent){.holder = txn_record_decode(rec->value).name};
	bool same = hold && txn_name_equal(&hold->holder, &intent.holder);
	if (!hold) {
		hold = xcalloc(1, sizeof *hold);
		hold->bucket = bucket;
		hold->key = blob_new(key);
		KV_ASSERT(hold->key);
		hmap_add(&core->txns->holds, &hold->node, hash64_seeded(key, bucket));
	}
	hold->ver = rec->ver;
	hold->holder = intent.holder;
	hold->tries = intent.tries;
	if (!same)
		restart(core, hold);
	return hold;
}

void hold_note(struct node_core *core, uint32_t bucket, struct slice key, const struct record *rec)
{
	struct hold *hold = find(core, bucket, key);
	core->txns->pause.locks_stored += rec->intent != 0;
	deleter_note(core, bucket, key, rec);
	if (hold && version_at_most(rec->ver, hold->ver))
		return;
	if (rec->intent || (txn_record_is(bucket, key) && !rec->tombstone && rec->expires_ms == 0))
		take_record(core, hold, bucket, key, rec);
	else if (hold)
		hold_free(core, hold);
}

bool hold_has_lock(const struct node_core *core)
{
	const struct hmap *holds = &core->txns->holds;
	for (struct hmap_node *node = hmap_first(holds); node; node = hmap_next(holds, node)) {
		const struct hold *hold = container_of(node, struct hold, node);
		if (!txn_record_is(hold->bucket, blob_slice(hold->key)))
			return true;
	}
	return false;
}

bool hold_is_foreign_upkeep(const struct node_core *core, uint32_t bucket, struct slice key)
{
	const struct hold *hold = find(core, bucket, key);
	return hold && (hold->tries & INTENT_UPKEEP) && attempt_node(hold->holder.attempt) != core->self;
}

/* ---- waiting ---- */

static bool is_older(const struct waiter *a, const struct waiter *b)
{
	if (a->t0 != b->t0)
		return a->t0 < b->t0;
	return version_less(a->attempt, b->attempt);
}

static struct waiter waiter_of(const struct node_core *core, const struct op *op)
{
	if (op->opcode == OP_REWRITE) {
		struct txn_name name = op_rewrite_command(op).name;
		return (struct waiter){.op_id = op->id, .t0 = name.t0, .attempt = name.attempt};
	}
	hlc_t started = core_ago(core, (core->now.mono_us - op->started_us) / USEC_PER_MSEC);
	return (struct waiter){.op_id = op->id, .t0 = op->t0 ? op->t0 : started};
}

bool hold_turns_away(struct node_core *core, struct op *op)
{
	uint32_t room = MAX(core->config.ops_max / TXN_OPS_SHARE, 1u);
	if (core->op_count + room <= core->config.ops_max && core->op_bytes < OP_BYTES_MAX / 2)
		return false;
	core->stats.ops_overloaded++;
	op_fail(core, op, KV_OVERLOADED, /* in_doubt= */ op->retry || op->paxos.attempt_open,
		"too many requests wait for transactions on this node; slow down or use another node");
	op_free(core, op);
	return true;
}

static void park(struct node_core *core, struct op *op)
{
	/* Later writes go to the key's preferred coordinator, where locks are handed on in order of age. */
	if (op->opcode != OP_REWRITE)
		turn_note_contention(core, op);
	turn_leave(core, op);
	op_pause(core, op, PHASE_QUEUED, op->deadline_us);
}

static void enqueue(struct node_core *core, struct hold *hold, struct op *op)
{
	node_id asker = op->remote ? op->from : core->self;
	if (COVER_IF(op->paxos.defers && attempt_node(hold->holder.attempt) != asker, txn_lock_defers)) {
		op_fail(core, op, KV_CONFLICT, /* in_doubt= */ false,
			"a transaction of another node has locked the key");
		op_free(core, op);
		return;
	}
	park(core, op);
	struct waiter w = waiter_of(core, op), holder = {.t0 = hold->holder.t0, .attempt = hold->holder.attempt};
	/* A plain write holds no lock, so it cannot be part of a deadlock. */
	w.wounds = op->opcode == OP_GET || (op->opcode == OP_REWRITE && is_older(&w, &holder));
	w.succeeds = op->opcode == OP_REWRITE && w.attempt.id == holder.attempt.id &&
		     request_id_equal(op_rewrite_command(op).name.rid, hold->holder.rid);
	if (hold->count == hold->capacity) {
		hold->capacity = MAX(2 * hold->capacity, 4u);
		hold->waiters = xrealloc(hold->waiters, hold->capacity * sizeof *hold->waiters);
	}
	uint32_t at = hold->count++;
	for (; at > 0 && is_older(&w, &hold->waiters[at - 1]); at--)
		hold->waiters[at] = hold->waiters[at - 1];
	hold->waiters[at] = w;
	hold->wounded |= COVER_IF(w.wounds, txn_wounds);
	if (txn_call_awaits_window(&hold->call))
		end_lock(core, hold);
	else if (w.wounds || w.succeeds || hold->count == 1)
		arm(core, hold);
	if (hold->count == 1)
		timer_set(core, &hold->check, core->now.mono_us, on_check);
	(void)hold_turns_away(core, op); /* it has asked for the end of the lock all the same */
}

void hold_wait(struct node_core *core, struct op *op, const struct record *rec)
{
	KV_ASSERT(rec->intent && rec->has_value);
	struct slice key = blob_slice(op->key);
	struct hold *hold = find(core, op->bucket, key);
	const struct slot *slot = slots_find(core->slots, op->bucket, key);
	/* This replica has something newer already, and would never report the end of that lock: OP looks again. */
	if (slot && version_less(rec->ver, slot->key_state.rec.ver) && op_back_off(core, op))
		return;
	if (!hold || version_less(hold->ver, rec->ver))
		hold = take_record(core, hold, op->bucket, key, rec);
	enqueue(core, hold, op);
}

/** ATTEMPT is over, so a lock for it would only be left behind. */
static void dismiss(struct node_core *core, const struct hold *hold, struct version attempt)
{
	for (uint32_t i = 0; i < hold->count; i++) {
		struct op *op = version_equal(hold->waiters[i].attempt, attempt)
					? op_find(core, hold->waiters[i].op_id)
					: NULL;
		if (!COVER_IF(op, txn_waiter_dismissed))
			continue;
		op_fail(core, op, KV_CONFLICT, /* in_doubt= */ false, "the attempt of the transaction is over");
		op_free(core, op);
	}
}

/** Answers the UNLOCK OP, and returns true, if another transaction has the key: a ballot would only delay that one. */
static bool spares_unlock(struct node_core *core, const struct hold *hold, struct op *op, const struct rewrite *cmd)
{
	dismiss(core, hold, cmd->name.attempt);
	if (cmd->body.size > 0 || request_id_equal(hold->holder.rid, cmd->name.rid))
		return false;
	op_answer(core, op, op_result(core, op, KV_OK));
	op_free(core, op);
	return true;
}

bool hold_wait_if_known(struct node_core *core, struct op *op)
{
	struct hold *hold = find(core, op->bucket, blob_slice(op->key));
	/* What may have taken effect already finds that out without the lock. */
	if (!hold || op->retry || op->paxos.attempt_count > 0)
		return false;
	if (op->opcode == OP_REWRITE) {
		struct rewrite cmd = op_rewrite_command(op);
		if (cmd.kind == REWRITE_UNLOCK)
			return spares_unlock(core, hold, op, &cmd);
		if (!rewrite_waits_for(&cmd, &hold->holder))
			return false;
	}
	enqueue(core, hold, op);
	return true;
}

void holds_resume(struct node_core *core)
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
