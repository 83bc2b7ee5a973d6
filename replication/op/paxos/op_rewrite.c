/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/paxos/op_rewrite.h"

#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/op/paxos/paxos.h"
#include "replication/op/paxos/turn.h"

const char *op_rewrite_flaw(const struct msg_request *r)
{
	struct rewrite cmd;
	bool sound =
		rewrite_decode(r->value, &cmd) && rewrite_is_on_record(&cmd) == txn_record_is(r->bucket, r->key);
	return sound ? NULL : "the command of the transaction is malformed";
}

struct rewrite op_rewrite_command(const struct op *op)
{
	struct rewrite cmd;
	bool decoded = op->opcode == OP_REWRITE && rewrite_decode(blob_slice(op->write.value), &cmd);
	KV_ASSERT(decoded);
	return cmd;
}

void op_rewrite_start(struct node_core *core, struct op *op)
{
	struct rewrite cmd = op_rewrite_command(op);
	op->retry = false;
	if (cmd.kind == REWRITE_RENEW)
		op->paxos.holder = cmd.name.attempt;
	op->after = MUTANT(confirmlow) ? 0 : cmd.after;
	core_observe(core, op->after);
	if (cmd.kind == REWRITE_LOCK && !(cmd.tries & INTENT_UPKEEP) && op_lacks_room(core, op)) {
		op_fail(core, op, KV_NO_SPACE, /* in_doubt= */ false, op_no_room_text);
		op_free(core, op);
		return;
	}
	op_update_start(core, op);
}

static enum rewrite_verdict judge(const struct op *op, const struct record *m)
{
	struct rewrite cmd = op_rewrite_command(op);
	struct record present = {0};
	update_fill_same(op, m, &present);
	return rewrite_judge(&cmd, &present);
}

bool op_rewrite_changes(const struct op *op, const struct record *base)
{
	return judge(op, base) == VERDICT_CHANGES;
}

/** It is noted before the ballot ends, since another ballot may finish this one. A repeated ballot counts once. */
static void note_lost(struct core_stats *stats, const struct txn_write *write)
{
	const struct lost_write lost = {.version = write->version, .key = told_key_of(write->bucket, write->key)};
	for (const struct lost_write *l = stats->lost_writes; l != stats->lost_writes + LOST_WRITES_KEPT; l++) {
		if (version_equal(l->version, lost.version) && memcmp(&l->key, &lost.key, sizeof lost.key) == 0)
			return;
	}
	stats->lost_writes[stats->txn_writes_lost++ % LOST_WRITES_KEPT] = lost;
}

void op_rewrite_fill(struct node_core *core, struct op *op, const struct record *base, struct record *r)
{
	struct rewrite cmd = op_rewrite_command(op);
	/* A value that has expired still has its index row, which the unlock has to remove. */
	if (record_may_exist(base))
		cmd.tries &= ~INTENT_STAYS_ABSENT;
	op->paxos.unlisted = record_stays_absent(base);
	blob_unref(op->paxos.made);
	op->paxos.made = rewrite_apply(&cmd, r);
	struct txn_write lost;
	if (rewrite_has_lost(&cmd, base, r, &lost))
		note_lost(&core->stats, &lost);
	r->rid = txn_lineage_id(r->ver);
	/* UNLOCK or FINISH will follow, or the next decision of a reused record. */
	op->paxos.followed = (cmd.kind == REWRITE_LOCK || cmd.kind == REWRITE_DECIDE) && r->expires_ms == 0;
	/* An fsync of their own would delay the client's next request. */
	op->no_sync = (cmd.kind == REWRITE_UNLOCK || cmd.kind == REWRITE_FINISH) &&
		      ilist_is_empty(&op->paxos.turn->waiting);
}

void op_rewrite_hurry(struct node_core *core, struct op *op)
{
	if (op->opcode != OP_REWRITE || op->phase != PHASE_ACCEPTING || !op->no_sync)
		return;
	COVER(rewrite_hurries);
	op->no_sync = false;
	struct msg *m = op_message(core, op, OP_READ);
	m->id = core_next_id(core); /* nobody waits for the answer */
	op_send_all(core, op, op->asked, m);
}

void op_rewrite_answer(struct node_core *core, struct op *op)
{
	const struct record *rec = &op->best.rec;
	struct rewrite cmd = op_rewrite_command(op);
	struct msg *m = op_result(core, op, KV_OK);
	core_lend_value(core, m, op->best.value);
	if (cmd.kind == REWRITE_LOCK) {
		KV_ASSERT(rec->intent && rec->has_value);
		size_t skipped = cmd.want_value ? 0 : rec->value.size - INTENT_SIZE;
		m->result.value = slice_of(rec->value.data + skipped, rec->value.size - skipped);
		m->result.version = rec->org;
		m->result.type = rec->type;
		m->result.update.existed = rec->intent == INTENT_ON_VALUE;
	} else if (rewrite_is_on_record(&cmd) && cmd.kind != REWRITE_FINISH) {
		struct txn_record record = txn_record_decode(rec->value);
		if (record.state == TXN_ABSENT || version_at_most(rec->ver, op->drop_max))
			m->result.status = KV_NOT_FOUND;
		else if (cmd.kind != REWRITE_DECIDE ||
			 !(txn_record_names(&record, &cmd.name) || txn_record_links(&record, &cmd.name)))
			m->result.value = rec->value;
	}
	op_answer(core, op, m);
	if ((cmd.kind == REWRITE_UNLOCK || cmd.kind == REWRITE_DELETE) && rec->tombstone &&
	    !COVER_IF(op->paxos.unlisted, txn_key_stays_absent))
		op_unlist(core, op, rec->org);
}

/** The command changes nothing, and a majority holds M. */
static void answer_unchanged(struct node_core *core, struct op *op, const struct record *m)
{
	enum rewrite_kind kind = op_rewrite_command(op).kind;
	if (kind == REWRITE_OPEN && version_is_none(m->ver) && turn_plan(core, op, m, /* value_in= */ NULL))
		turn_keep(op, op->paxos.ballot);
	op->version = m->ver;
	op->holders = op_strong_holders(op, m->ver);
	op_rewrite_answer(core, op);
	/* Bounded reads count on a hint for each replica that may lack the lock or the deletion. */
	if (kind == REWRITE_LOCK || (kind == REWRITE_DELETE && !version_is_none(m->ver)))
		op_finish_write(core, op);
	else
		op_free(core, op);
}

static bool declines(const struct op *op, const struct record *m)
{
	if (m->value_size == 0 || update_is_expired(op, m))
		return false;

	/* The lock may be that of this transaction, which sends no UNLOCK to a key that has declined. */
	if (m->intent && !MUTANT(lockdeclined))
		return false;

	uint32_t value_max = op_rewrite_command(op).value_max;
	return value_max != 0 && m->value_size > value_max;
}

static void answer_declined(struct node_core *core, struct op *op, uint32_t value_size)
{
	struct msg *m = op_result(core, op, KV_CONDITION_FAILED);
	uint8_t *size = actions_alloc(core->out, sizeof value_size);

	store_le32(size, value_size);
	m->result.value = slice_of(size, sizeof value_size);
	op_answer(core, op, m);
	op_free(core, op);
}

void op_rewrite_evaluate(struct node_core *core, struct op *op, const struct record *m)
{
	if (COVER_IF(declines(op, m), txn_lock_declined)) {
		answer_declined(core, op, m->value_size);
		return;
	}

	if (!update_has_value(core, op, m))
		return;
	enum rewrite_verdict verdict = judge(op, m);
	if (op->paxos.ballot.hlc <= op->after) {
		update_again(core, op); /* this node's clock is behind the bound of the bucket */
	} else if (verdict == VERDICT_WAITS) {
		core->hooks.locked(core, op, m);
	} else if (verdict == VERDICT_TOO_LARGE) {
		op_fail(core, op, KV_TOO_LARGE, /* in_doubt= */ false,
			"a value that is within 84 bytes of 16 MiB cannot be part of a transaction");
		op_free(core, op);
	} else if (verdict == VERDICT_SAME && update_is_stable(op, m) && !update_is_expired(op, m)) {
		answer_unchanged(core, op, m);
	} else {
		update_accept(core, op, m, ACCEPT_REWRITE, NULL);
	}
}
