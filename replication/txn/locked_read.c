/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/locked_read.h"

#include "replication/peers/detector.h"
#include "replication/txn/lock_queue.h"
#include "replication/txn/record_lookup.h"

struct txn_look {
	struct ilink link;
	struct lookup_waiter lookup_waiter;
	uint64_t op_id;
};

static void look_free(struct txn_look *look)
{
	record_lookup_cancel(&look->lookup_waiter);
	ilist_remove(&look->link);
	free(look);
}

void locked_read_free_all(struct node_core *core)
{
	struct ilink *link;
	while ((link = ilist_first(&core->txns->looks)))
		look_free(container_of(link, struct txn_look, link));
}

/** True if RECORD cannot tell whether HOLDER wrote the key. */
static bool has_forgotten(const struct node_core *core, const struct txn_record *record,
			  const struct txn_name *holder)
{
	if (record->state == TXN_ABSENT)
		return txn_may_have_ended(core, holder);
	return record->state == TXN_FINISHED && txn_record_names(record, holder);
}

static bool awaits_decision(struct op *op, const struct txn_record *record)
{
	const struct intent intent = intent_decode(op->best.rec.value);
	if (op->level != LEVEL_STRONG || !(intent.tries & INTENT_EARLY) || txn_record_is_decided(record))
		return false;
	if (version_is_none(op->read.awaited))
		op->read.awaited = intent.holder.attempt;
	return version_equal(op->read.awaited, intent.holder.attempt);
}

static void answer(struct node_core *core, struct op *op, const struct txn_record *record)
{
	struct txn_name holder = intent_decode(op->best.rec.value).holder;
	CLEANUP(buf_release) struct buf made = BUF_INIT;
	struct record settled = op->best.rec;
	bool known = txn_settle(&settled, op->bucket, blob_slice(op->key), record, &made) &&
		     !has_forgotten(core, record, &holder);
	hlc_t now = MAX(core_clock(core), detector_time(core));
	/* Only a ballot may say that a value has expired. */
	if (COVER_IF(!known || record_expired(&settled, now), look_waits) ||
	    COVER_IF(awaits_decision(op, record), look_awaits_decision)) {
		op->level = LEVEL_STRONG; /* one replica might show the same lock again */
		lock_queue_wait(core, op, &op->best.rec);
		return;
	}
	if (op_take_best(core, op, &settled, op->best.value))
		op_answer_record(core, op, !settled.tombstone);
	else
		op_fail(core, op, KV_OVERLOADED, /* in_doubt= */ false, "out of memory for the value read");
	op_free(core, op);
}

static void on_record(struct node_core *core, struct lookup_waiter *lookup_waiter, const struct txn_record *record)
{
	struct txn_look *look = container_of(lookup_waiter, struct txn_look, lookup_waiter);
	struct op *op = op_find(core, look->op_id);
	look_free(look);
	if (!op)
		return;
	if (!record) {
		op_fail(core, op, KV_UNAVAILABLE, /* in_doubt= */ false,
			"a transaction has locked the key, and too few replicas of its record responded; see 'kvctl "
			"status'");
		op_free(core, op);
	} else if (!op->best.rec.intent) {
		op_get_start(core, op); /* its replicas have changed */
	} else {
		answer(core, op, record);
	}
}

void locked_read_start(struct node_core *core, struct op *op)
{
	KV_ASSERT(op->opcode == OP_GET && op->best.rec.intent);
	/* The age of this node's copy is known only as of now. */
	if (op->level == LEVEL_BOUNDED) {
		op->level = LEVEL_STRONG;
		op_get_start(core, op);
		return;
	}
	if (lock_queue_turns_away(core, op))
		return;
	op_pause(core, op, PHASE_QUEUED, op->deadline_us);
	struct txn_look *look = xcalloc(1, sizeof *look);
	look->op_id = op->id;
	ilist_push_back(&core->txns->looks, &look->link);
	const struct intent intent = intent_decode(op->best.rec.value);
	record_lookup_start(core, &look->lookup_waiter, &intent.holder, /* aborts= */ false, on_record);
}
