/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/look.h"

#include "base/mutant.h"
#include "replication/txn/call.h"
#include "replication/txn/hold.h"

struct look {
	struct ilink link;
	struct txn_call call;
	uint64_t op_id;
	struct blob *child; /* the holder's record, while its parent is read; else NULL */
};

static void look_free(struct node_core *core, struct look *look)
{
	txn_call_cancel(core, &look->call);
	ilist_remove(&look->link);
	blob_unref(look->child);
	free(look);
}

void look_free_all(struct node_core *core)
{
	struct ilink *link;
	while ((link = ilist_first(&core->txns->looks)))
		look_free(core, container_of(link, struct look, link));
}

/** True if RECORD cannot tell whether HOLDER wrote the key. */
static bool has_forgotten(const struct node_core *core, const struct txn_record *record,
			  const struct txn_name *holder)
{
	if (record->state == TXN_ABSENT)
		return txn_end_ms(holder->t0) <= hlc_ms(core_clock(core)) + 2 * (uint64_t)MAX_DRIFT_MS;
	return record->state == TXN_FINISHED && txn_record_names(record, holder);
}

/** VALUE is the holder's record, or the parent of CHILD if there is one. */
static void answer(struct node_core *core, struct op *op, struct slice value, const struct blob *child)
{
	struct txn_name holder = intent_decode(op->best.rec.value).holder;
	struct txn_record record = txn_record_decode(value);
	if (child && record.state != TXN_ABSENT) {
		const struct txn_record linked = txn_record_decode(blob_slice(child));
		record = txn_record_follow(&linked, &record);
	}
	struct record settled = txn_settle(&op->best.rec, op->bucket, blob_slice(op->key), &record);
	/* Only a ballot may say that a value has expired. */
	if (COVER_IF(has_forgotten(core, &record, &holder) || record_expired(&settled, core_clock(core)),
		     look_waits)) {
		op->level = LEVEL_STRONG; /* one replica might show the same lock again */
		hold_wait(core, op, &op->best.rec);
		return;
	}
	if (op_take_best(core, op, &settled, op->best.value))
		op_answer_record(core, op, !settled.tombstone);
	else
		op_fail(core, op, KV_OVERLOADED, /* in_doubt= */ false, "out of memory for the value read");
	op_free(core, op);
}

static void on_record(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct look *look = container_of(call, struct look, call);
	struct op *op = op_find(core, look->op_id);
	struct txn_record record = txn_record_decode(result->value);
	if (op && !look->child && record.state == TXN_LINKED && !record.member && !MUTANT(txnshallow)) {
		COVER(look_follows);
		look->child = blob_new(result->value);
		KV_ASSERT(look->child);
		txn_call_get_record(core, call, record.parent.rid, op->deadline_us, on_record);
		return;
	}
	struct blob *child = TAKE_PTR(look->child);
	look_free(core, look);
	if (op && !txn_call_succeeded(result)) {
		op_fail(core, op, KV_UNAVAILABLE, /* in_doubt= */ false,
			"a transaction has locked the key, and too few replicas of its record responded; see 'kvctl "
			"status'");
		op_free(core, op);
	} else if (op && !op->best.rec.intent) {
		op_get_start(core, op); /* its replicas have changed */
	} else if (op) {
		answer(core, op, result->value, child);
	}
	blob_unref(child);
}

void look_start(struct node_core *core, struct op *op)
{
	KV_ASSERT(op->opcode == OP_GET && op->best.rec.intent);
	/* The age of this node's copy is known only as of now. */
	if (op->level == LEVEL_BOUNDED) {
		op->level = LEVEL_STRONG;
		op_get_start(core, op);
		return;
	}
	if (hold_turns_away(core, op))
		return;
	op_pause(core, op, PHASE_QUEUED, op->deadline_us);
	struct look *look = xcalloc(1, sizeof *look);
	look->op_id = op->id;
	ilist_push_back(&core->txns->looks, &look->link);
	txn_call_get_record(core, &look->call, intent_decode(op->best.rec.value).holder.rid, op->deadline_us,
			    on_record);
}
