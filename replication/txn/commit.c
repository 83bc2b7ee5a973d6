/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/commit.h"

#include "base/feature.h"
#include "replication/bucket/quota.h"
#include "replication/core/page_loss.h"
#include "replication/op/reservation.h"
#include "replication/replica/slot.h"
#include "replication/txn/commit_queue.h"
#include "replication/txn/group.h"
#include "replication/txn/intent_locks.h"
#include "replication/txn/locks/acquire.h"
#include "replication/txn/page_load.h"
#include "replication/txn/parts.h"
#include "replication/txn/private_record.h"
#include "replication/txn/probe.h"
#include "replication/txn/release.h"
#include "replication/txn/reservation.h"
#include "replication/txn/roots.h"

#define HOLD_POLL_US (10 * USEC_PER_MSEC) /* a backup's hold usually ends long before its lease */

enum commit_stage {
	COMMIT_PAUSED,   /* before an attempt */
	COMMIT_LOCKING,  /* keys are locked, and members linked */
	COMMIT_LINKING,  /* parts are linked */
	COMMIT_PROPOSED, /* the attempt may be the decision */
};

struct part_call {
	struct txn_call call;
	struct txn_commit *commit;
};

struct txn_commit {
	struct ilink link;
	struct lock_order order; /* its keys are those of the one transaction, or `shared` */
	struct steps shared;
	struct commit_queue line;

	bool is_journalled;           /* otherwise its locks are intents */
	struct reused_record *reused; /* its record, if that is one; else NULL */
	bool has_left_doubt;          /* a member has left while an attempt was proposed */
	bool awaits_record;           /* which a client has named, and which may have no quorum */

	enum commit_stage stage;
	struct acquire *acquire;      /* of the attempt, or NULL */
	struct intent_locks *intents; /* the same */
	bool is_locked;
	uint32_t pending;     /* parts that have not responded */
	uint32_t linking;     /* members whose records have not */
	uint32_t refusals;    /* attempts that the replicas could not serve */
	uint32_t unreachable; /* those of them in which a key had no quorum */
	struct buf writes;    /* of the attempt, once its steps have run */
	struct probe_target probe_target;

	struct page_set pages;
	struct page_load load;
	uint64_t misses_before; /* see page_loss_note */
	struct txn_call record;
	struct txn_window window;
	struct part_call *calls; /* one for each part */
};

static void begin_attempt(struct node_core *core, struct txn_commit *c);
static timer_fn on_member_deadline;

/* ---- the end ---- */

static struct txn *first_member(const struct txn_commit *c) { return lock_order_first(&c->order); }

/** True if its record is that of its one transaction. Any other has the responses by the request IDs of the members. */
static bool has_named_record(const struct txn_commit *c)
{
	return !c->order.is_group && first_member(c) && txn_has_own_record(first_member(c));
}

static struct txn *next_member(const struct txn_commit *c, const struct txn *txn)
{
	return txn_of_queue(ilist_next(&c->order.members, &txn->queue_link));
}

/** Returns TXN, which the caller now has to answer or pass on. */
static struct txn *leave(struct node_core *core, struct txn_commit *c, struct txn *txn)
{
	KV_ASSERT(txn->commit == c && c->linking >= txn->linking);
	ilist_remove(&txn->queue_link);
	timer_cancel(core, &txn->deadline);
	txn_call_cancel(core, &txn->record);
	txn_unreserve(core, &txn->steps, /* committed= */ false);
	c->linking -= txn->linking;
	txn->linking = false;
	txn->commit = NULL;
	return txn;
}

static void cancel_calls(struct node_core *core, struct txn_commit *c)
{
	if (c->acquire)
		acquire_cancel(core, c->acquire);
	if (c->intents)
		intent_locks_cancel(core, c->intents);
	for (uint32_t i = 0; i < c->order.parts.count; i++)
		txn_call_cancel(core, &c->calls[i].call);
	txn_call_cancel(core, &c->record);
	page_load_cancel(core, &c->load);
}

/** Leaves them as they are. */
static void forget_locks(struct node_core *core, struct txn_commit *c)
{
	acquire_free(core, TAKE_PTR(c->acquire));
	intent_locks_free(core, TAKE_PTR(c->intents));
	c->is_locked = false;
}

/** The attempt never commits. */
static void abort_locks(struct node_core *core, struct txn_commit *c)
{
	if (c->acquire)
		acquire_abort(core, c->acquire);
	if (c->intents)
		intent_locks_release(core, c->intents, /* won= */ false);
	forget_locks(core, c);
}

static void commit_locks(struct node_core *core, struct txn_commit *c)
{
	if (c->reused)
		c->reused->last = c->order.name;
	if (c->reused && c->has_left_doubt && !MUTANT(recorddoubt))
		reused_record_drop(core, TAKE_PTR(c->reused));

	if (c->acquire)
		release_committed(core, &c->order, c->acquire, buf_slice(&c->writes), TAKE_PTR(c->reused));
	else
		intent_locks_release(core, c->intents, /* won= */ true);
}

/** Stops the attempt, and unlocks its keys if it is the decision (WON) or can never be. Otherwise the record decides, later. */
static void stop(struct node_core *core, struct txn_commit *c, bool won)
{
	cancel_calls(core, c);
	if (won)
		commit_locks(core, c);
	else if (c->stage != COMMIT_PROPOSED)
		abort_locks(core, c);
	forget_locks(core, c);

	bool is_in_doubt = c->stage == COMMIT_PROPOSED || c->has_left_doubt;
	if (c->reused && is_in_doubt)
		reused_record_drop(core, TAKE_PTR(c->reused));
	else if (c->reused)
		reused_record_return(core, TAKE_PTR(c->reused));

	c->order.keys = &c->shared; /* those of a transaction go with it */
}

static void commit_free(struct node_core *core, struct txn_commit *c, bool proceeds)
{
	KV_ASSERT(ilist_is_empty(&c->order.members) && c->linking == 0);
	forget_locks(core, c);
	txn_window_release(core, &c->window);
	probe_target_clear(core, &c->probe_target);
	steps_forget(core, &c->shared);
	steps_release(&c->shared);
	page_set_release(&c->pages);
	buf_release(&c->writes);
	ilist_remove(&c->link);
	commit_queue_close(core, &c->line, proceeds);
	free(c->calls);
	free(c);
}

void commit_free_all(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->txns->commits));) {
		struct txn_commit *c = container_of(link, struct txn_commit, link);
		cancel_calls(core, c);
		for (struct txn *txn; (txn = first_member(c));)
			leave(core, c, txn);
		commit_free(core, c, /* proceeds= */ false);
	}
}

/** TXN, which has left C, may or may not commit with the attempt that is proposed. */
static void give_up_in_doubt(struct node_core *core, struct txn_commit *c, struct txn *txn, enum kv_status status,
			     struct slice text)
{
	KV_ASSERT(c->stage == COMMIT_PROPOSED);

	if (txn->is_private) {
		txn->doubt = (struct msg_doubt){.record = c->order.name.rid, .attempt = c->order.name.attempt};
		c->has_left_doubt = true;
	}
	txn_give_up_in_doubt(core, txn, status, text);
}

static void fail(struct node_core *core, struct txn_commit *c, enum kv_status status, struct slice text)
{
	stop(core, c, /* won= */ false);
	for (struct txn *txn; (txn = first_member(c));) {
		leave(core, c, txn);
		if (c->stage == COMMIT_PROPOSED)
			give_up_in_doubt(core, c, txn, status, text);
		else if (COVER_IF(c->order.is_group && core->now.mono_us < txn->deadline_us, txn_group_dissolves))
			commit_start_alone(core, txn);
		else
			txn_give_up(core, txn, status, text);
	}
	commit_free(core, c, /* proceeds= */ true);
}

static void on_lingered(struct node_core *core, struct txn_call *call, const struct msg_result *none)
{
	commit_free(core, container_of(call, struct txn_commit, record), /* proceeds= */ true);
}

/**
 * Between distant nodes, the clients that were just answered get time to join the line, and so the next group. That costs nothing,
 * because the keys stay locked for a round trip in any case.
 */
static void linger(struct node_core *core, struct txn_commit *c)
{
	usec_t linger_us = core->detector->farthest_us / TXN_LINGER_SHARE;
	if (linger_us < TXN_LINGER_MIN_US || !commit_queue_has_waiters(&c->line)) {
		commit_free(core, c, /* proceeds= */ true);
		return;
	}
	probe_target_clear(core, &c->probe_target);
	txn_call_sleep(core, &c->record, core->now.mono_us + linger_us, on_lingered);
}

static void ask_for_flushes(struct node_core *core, const struct steps *keys)
{
	for (const struct step_key *k = keys->keys; !keys->upkeep && k != keys->keys + keys->key_count; k++) {
		if (k->now.value && core_flush_is_due(core, k->now.type, blob_slice(k->now.value)))
			core->hooks.flush_due(core, k->bucket, k->key, k->now.value->size);
	}
}

static void succeed(struct node_core *core, struct txn_commit *c)
{
	ask_for_flushes(core, c->order.keys);
	stop(core, c, /* won= */ true);
	for (struct txn *txn; (txn = first_member(c));) {
		core->stats.txn_committed += txn->writes && !txn->done && txn->response.status == KV_OK;
		txn_unreserve(core, &txn->steps, /* committed= */ true);
		txn_answer(core, leave(core, c, txn), &txn->response);
	}
	linger(core, c);
}

/** Its record has another decision, which is RECORD, or has expired if that is NULL. */
static void lose(struct node_core *core, struct txn_commit *c, const struct txn_record *record)
{
	cancel_calls(core, c);
	c->stage = COMMIT_PAUSED;
	if (record && !has_named_record(c)) {
		fail(core, c, KV_CONFLICT, slice_str(TXN_PREEMPTED_TEXT));
		return;
	}
	stop(core, c, /* won= */ false);
	for (struct txn *txn; (txn = first_member(c));) {
		if (record)
			txn_answer_as_decided(core, leave(core, c, txn), record);
		else
			txn_end_too_old(core, leave(core, c, txn));
	}
	commit_free(core, c, /* proceeds= */ true);
}

/* ---- the decision ---- */

/** Has CALL propose RECORD to the register that it names. False if it is too large for one. */
static bool store(struct node_core *core, struct txn_call *call, const struct txn_record *record,
		  usec_t deadline_us, txn_call_fn *done)
{
	CLEANUP(buf_release) struct buf body = BUF_INIT;
	txn_record_append(&body, record);
	const struct rewrite decide = {.kind = REWRITE_DECIDE, .name = record->name, .body = buf_slice(&body)};
	if (body.size > TXN_RECORD_SIZE_MAX)
		return false;
	txn_call_record(core, call, &decide, deadline_us, done);
	return true;
}

static const char record_too_large_text[] =
	"the values that the steps make are too large for the transaction's record; split the transaction";

static void restart(struct node_core *core, struct txn_commit *c)
{
	COVER(txn_aborted);
	core->stats.txn_restarts++;
	cancel_calls(core, c);
	if (!c->order.is_group && first_member(c))
		timer_cancel(core, &first_member(c)->deadline);
	c->order.dead = version_max(c->order.dead, c->order.name.attempt);
	begin_attempt(core, c);
}

static void on_decided(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct txn_commit *c = container_of(call, struct txn_commit, record);
	struct txn_record record = txn_record_decode(result->value);
	if (!txn_call_succeeded(result)) {
		fail(core, c, result->status, result->message);
	} else if (result->status == KV_NOT_FOUND || txn_record_is_decided(&record)) {
		lose(core, c, result->status == KV_OK ? &record : NULL);
	} else if (result->value.size == 0) {
		succeed(core, c);
	} else {
		c->order.dead = version_max(c->order.dead, record.name.attempt);
		restart(core, c);
	}
}

static void propose(struct node_core *core, struct txn_commit *c)
{
	CLEANUP(buf_release) struct buf response = BUF_INIT;
	struct txn_record record = {.state = TXN_FINISHED, .name = c->order.name};

	if (has_named_record(c))
		txn_append_response(core, first_member(c), &response);
	else
		group_append_responses(core, &c->order.members, &response);
	record.response = buf_slice(&response);

	if (c->order.parts.count == 0) {
		parts_append_writes(&c->writes, c->order.keys, &(uint32_t){0});
		record.writes = buf_slice(&c->writes);
	}
	if (c->writes.size > 0) {
		record.state = TXN_DECIDED;
		record.parts = c->order.parts;
	}

	/* Otherwise every replica with a lock would ask the record, just when the nodes are too busy to keep a deadline. */
	usec_t overtime_us = c->acquire ? TXN_HELP_US : 0;
	if (!store(core, &c->record, &record, c->order.deadline_us + overtime_us, on_decided)) {
		fail(core, c, KV_TOO_LARGE, slice_str(record_too_large_text));
		return;
	}

	c->stage = COMMIT_PROPOSED;
	if (c->acquire && !c->order.is_group)
		timer_set(core, &first_member(c)->deadline, c->order.deadline_us, on_member_deadline);
}

static void on_part_linked(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct txn_commit *c = container_of(call, struct part_call, call)->commit;
	KV_ASSERT(c->stage == COMMIT_LINKING);
	if (!txn_call_succeeded(result))
		fail(core, c, result->status, result->message);
	else if (result->status == KV_NOT_FOUND)
		lose(core, c, NULL);
	else if (result->value.size > 0)
		restart(core, c); /* only this commit uses the part, and it never proposes that attempt */
	else if (--c->pending == 0)
		propose(core, c);
}

/** Parts without writes are linked too: that proves that their locks are still held. */
static void link_parts(struct node_core *core, struct txn_commit *c)
{
	COVER(txn_in_parts);
	c->stage = COMMIT_LINKING;
	c->pending = c->order.parts.count;
	for (uint32_t i = 0, at = 0; i < c->order.parts.count; i++) {
		size_t start = c->writes.size;
		parts_append_writes(&c->writes, c->order.keys, &at);
		const struct slice writes = c->writes.size > start
						    ? slice_of(c->writes.data + start, c->writes.size - start)
						    : slice_of(NULL, 0);
		const struct txn_record link = {.state = TXN_LINKED,
						.name = txn_part_name(&c->order.name, c->order.parts, i),
						.writes = writes,
						.parent = c->order.name};
		if (!store(core, &c->calls[i].call, &link, c->order.deadline_us, on_part_linked)) {
			fail(core, c, KV_TOO_LARGE, slice_str(record_too_large_text));
			return;
		}
	}
}

/* ---- the steps ---- */

static void advance(struct node_core *core, struct txn_commit *c);

/** Unless the page is lost, a flush has taken the lock away. */
static void fail_without_page(struct node_core *core, struct txn_commit *c, const char *text)
{
	struct error err;
	(void)error_set(&err, KV_CONFLICT, "%s", text);
	for (const struct step_key *k = c->order.keys->keys; k != c->order.keys->keys + c->order.keys->key_count;
	     k++) {
		struct coll_root root = root_of(k->now.type, blob_slice(k->now.value));
		if (root.tree == c->load.missed_tree && page_loss_note(core, root, c->misses_before))
			err = page_loss_error(k->now.type, blob_slice(k->key));
	}
	fail(core, c, err.status, slice_str(err.message));
}

static void on_pages_loaded(struct node_core *core, struct page_load *load, enum kv_status status, const char *text)
{
	struct txn_commit *c = container_of(load, struct txn_commit, load);
	KV_ASSERT(c->stage == COMMIT_LOCKING && c->is_locked);
	if (status == KV_OK)
		advance(core, c);
	else if (status == KV_NOT_FOUND)
		fail_without_page(core, c, text);
	else
		fail(core, c, status, slice_str(text));
}

/** Ends a run that began with SAVED. True if it is void. */
static bool loads_pages(struct node_core *core, struct txn_commit *c, struct step_key *saved)
{
	bool lacks = page_set_waits(&c->pages);
	steps_unsave(c->order.keys, saved, /* restores= */ lacks && saved);
	if (lacks && !saved) /* a step has brought the root along, and no key has it */
		fail(core, c, KV_CONFLICT, slice_str(WRITE_OLD_ROOT_TEXT));
	else if (COVER_IF(lacks, txn_loads_pages))
		page_load_start(core, &c->load, &c->pages, c->order.deadline_us, on_pages_loaded);
	return lacks;
}

/** TXN renames a large collection, and begins again with more keys. */
static void add_anchors(struct node_core *core, struct txn_commit *c, struct txn *txn)
{
	roots_add_anchors(leave(core, c, txn));
	commit_queue_enter(core, txn);
}

/** True if TXN waits for no transaction of its chain but one that has run before it in C (op/chain.h). */
static bool is_in_order(const struct txn_commit *c, const struct txn *txn)
{
	if (chain_is_due(&txn->chain))
		return true;

	const struct chain_member *before = chain_predecessor(&txn->chain);
	while ((txn = txn_of_queue(ilist_prev(&c->order.members, &txn->queue_link)))) {
		if (COVER_IF(&txn->chain == before, chain_in_group))
			return true;
	}
	return false;
}

static void run_alone(struct node_core *core, struct txn_commit *c)
{
	struct txn *txn = first_member(c);
	if (!is_in_order(c, txn)) {
		fail(core, c, KV_CONFLICT, slice_str(CHAIN_BROKEN_TEXT));
		return;
	}
	struct step_key *saved = steps_save(c->order.keys);
	roots_run(core, txn, &c->pages);
	if (loads_pages(core, c, saved))
		return;
	if (txn->anchors.size > 0) {
		txn->dead = c->order.dead;
		stop(core, c, /* won= */ false);
		add_anchors(core, c, txn);
		commit_free(core, c, /* proceeds= */ true);
	} else if (!txn_reserve(core, &txn->steps)) {
		fail(core, c, KV_NO_SPACE, slice_str(QUOTA_FULL_TEXT));
	} else if (c->order.parts.count > 0) {
		link_parts(core, c);
	} else {
		propose(core, c);
	}
}

static void run_group(struct node_core *core, struct txn_commit *c)
{
	size_t size = 0;
	struct step_key *saved = steps_save(c->order.keys);
	for (struct txn *txn = first_member(c), *next; txn; txn = next) {
		next = next_member(c, txn);
		if (size > TXN_RECORD_SIZE || (size > 0 && BUGGIFY(core, txn_group_full)))
			commit_queue_enter(core, leave(core, c, txn));
		else if (!is_in_order(c, txn))
			txn_give_up(core, leave(core, c, txn), KV_CONFLICT, slice_str(CHAIN_BROKEN_TEXT));
		else if (!group_run(core, &c->shared, txn, &c->pages, &size))
			txn_give_up(core, leave(core, c, txn), KV_NO_SPACE, slice_str(QUOTA_FULL_TEXT));
		else if (txn->anchors.size > 0)
			add_anchors(core, c, txn);
	}
	if (!loads_pages(core, c, saved))
		propose(core, c);
}

/** The keys are locked, the record is open, or a member is linked or has left. */
static void advance(struct node_core *core, struct txn_commit *c)
{
	if (c->stage != COMMIT_PROPOSED && ilist_is_empty(&c->order.members)) {
		fail(core, c, KV_DEADLINE, slice_str(""));
		return;
	}
	if (c->stage != COMMIT_LOCKING || !c->is_locked || c->awaits_record || page_load_is_running(&c->load))
		return;

	page_set_rewind(&c->pages);
	if (!c->order.is_group)
		run_alone(core, c);
	else if (c->linking == 0)
		run_group(core, c);
}

/* ---- members of a group ---- */

static void on_member_linked(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct txn *txn = container_of(call, struct txn, record);
	struct txn_commit *c = txn->commit;
	struct txn_record record = txn_record_decode(result->value);
	KV_ASSERT(txn->linking && c->stage <= COMMIT_LOCKING);
	txn->linking = false;
	c->linking--;
	if (!txn_call_succeeded(result)) {
		txn_give_up(core, leave(core, c, txn), result->status, result->message);
	} else if (result->status == KV_NOT_FOUND) {
		txn_end_too_old(core, leave(core, c, txn));
	} else if (txn_record_is_decided(&record)) {
		txn_answer_as_decided(core, leave(core, c, txn), &record);
	} else if (result->value.size > 0) {
		txn->dead = version_max(txn->dead, record.name.attempt);
		core_observe(core, txn->dead.hlc);
		commit_queue_enter(core, leave(core, c, txn));
	}
	advance(core, c);
}

static void link_members(struct node_core *core, struct txn_commit *c)
{
	for (struct txn *txn = first_member(c); txn; txn = next_member(c, txn)) {
		struct txn_record link = {
			.state = TXN_LINKED, .name = txn->name, .parent = c->order.name, .member = true};
		link.name.attempt = c->order.name.attempt;
		c->linking -= txn->linking; /* for an attempt that has yielded */
		txn->linking = txn_has_own_record(txn) &&
			       store(core, &txn->record, &link, txn->deadline_us, on_member_linked);
		c->linking += txn->linking;
	}
}

static void on_member_deadline(struct node_core *core, struct core_timer *timer)
{
	struct txn *txn = container_of(timer, struct txn, deadline);
	struct txn_commit *c = txn->commit;
	leave(core, c, txn);

	if (COVER_IF(!c->order.is_group, txn_outlives_client)) {
		KV_ASSERT(c->stage == COMMIT_PROPOSED);
		c->shared = txn->steps;
		c->order.keys = &c->shared;
		txn->steps = (struct steps){0};
	}

	if (c->stage == COMMIT_PROPOSED)
		give_up_in_doubt(core, c, txn, KV_DEADLINE, slice_str(TXN_LATE_TEXT));
	else
		txn_give_up(core, txn, KV_CONFLICT, slice_str(TXN_PREEMPTED_TEXT));
	advance(core, c);
}

/* ---- the locks ---- */

static const char record_unreachable_text[] =
	"not enough replicas of the transaction's record responded; send it again under a new request ID";

static void on_opened(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct txn_commit *c = container_of(call, struct txn_commit, record);
	struct txn_record record = txn_record_decode(result->value);

	if (txn_record_is_decided(&record) && !c->reused) {
		lose(core, c, &record);
		return;
	}

	/* The record has the replicas of a key, so a failure only costs the decision a round. */
	if (!c->awaits_record)
		return;

	/* A decision that no quorum confirms would leave the keys locked. */
	if (COVER_IF(!txn_call_succeeded(result), txn_record_unreachable)) {
		fail(core, c, result->status,
		     result->status == KV_UNAVAILABLE ? slice_str(record_unreachable_text) : result->message);
		return;
	}

	c->awaits_record = false;
	advance(core, c);
}

/** Gets the promise for the decision while the keys are locked. */
static void open_record(struct node_core *core, struct txn_commit *c)
{
	/* Its last decision has left one. */
	if (c->reused && !version_is_none(c->reused->last.attempt))
		return;

	/* A retry has just looked for a decision. */
	if (c->order.tries == 0 && has_named_record(c) && first_member(c)->retry)
		return;

	txn_call_record(core, &c->record, &(struct rewrite){.kind = REWRITE_OPEN, .name = c->order.name},
			c->order.deadline_us, on_opened);
}

static void on_paused(struct node_core *core, struct txn_call *call, const struct msg_result *none)
{
	begin_attempt(core, container_of(call, struct txn_commit, record));
}

static void pause_until(struct node_core *core, struct txn_commit *c, usec_t until_us)
{
	abort_locks(core, c);
	probe_target_clear(core, &c->probe_target);
	c->stage = COMMIT_PAUSED;
	txn_call_sleep(core, &c->record, MIN(until_us, c->order.deadline_us), on_paused);
}

/** The replicas could not serve the attempt, for the reason STATUS and TEXT. */
static void back_off(struct node_core *core, struct txn_commit *c, enum kv_status status, struct slice text)
{
	usec_t span_us = MIN(RETRY_BACKOFF_MIN_US << MIN(c->refusals, 10u), RETRY_BACKOFF_MAX_US);
	usec_t until_us = core->now.mono_us + rng_between(&core->rng, span_us / 4, span_us);
	c->refusals++;

	if (until_us >= c->order.deadline_us || c->unreachable >= TXN_UNAVAILABLE_MAX) {
		fail(core, c, status, text);
		return;
	}
	cancel_calls(core, c);
	pause_until(core, c, until_us);
}

static void on_locked(struct node_core *core, struct lock_order *order, enum lock_outcome outcome,
		      enum kv_status status, struct slice text)
{
	struct txn_commit *c = container_of(order, struct txn_commit, order);
	KV_ASSERT(c->stage == COMMIT_LOCKING && !c->is_locked);

	switch (outcome) {
	case LOCKS_HELD:
		c->is_locked = true;
		c->probe_target.yield = NULL;
		advance(core, c);
		break;
	case LOCKS_RENEWED:
		core->stats.txn_restarts++;
		cancel_calls(core, c);
		begin_attempt(core, c);
		break;
	case LOCKS_UNREACHABLE:
		c->unreachable++;
		back_off(core, c, status, text);
		break;
	case LOCKS_REFUSED:
		back_off(core, c, status, text);
		break;
	case LOCKS_FAILED:
		fail(core, c, status, text);
		break;
	}
}

static void on_wounded(struct node_core *core, struct probe_target *probe_target, enum probe_wound wound)
{
	struct txn_commit *c = container_of(probe_target, struct txn_commit, probe_target);
	KV_ASSERT(c->stage == COMMIT_LOCKING && !c->is_locked);
	if (wound == WOUND_IF_BLOCKED && !(c->acquire && acquire_is_blocked(core, c->acquire)))
		return;

	core->stats.txn_restarts++;
	cancel_calls(core, c);
	abort_locks(core, c);
	begin_attempt(core, c);
}

/** The attempt before may still have its locks. This one takes them over, and ends those that it does not ask for. */
static void lock_keys(struct node_core *core, struct txn_commit *c)
{
	struct acquire *before = TAKE_PTR(c->acquire);
	forget_locks(core, c);
	steps_forget(core, c->order.keys);
	buf_clear(&c->writes);

	if (c->is_journalled)
		c->acquire = acquire_start(core, &c->order);
	else
		c->intents = intent_locks_start(core, &c->order);

	if (before)
		acquire_abort(core, before);
	acquire_free(core, before);
}

static void begin_attempt(struct node_core *core, struct txn_commit *c)
{
	struct lock_order *order = &c->order;
	bool has_tried = !version_is_none(order->name.attempt);
	c->stage = COMMIT_PAUSED;

	if (core->now.mono_us >= order->deadline_us || ilist_is_empty(&order->members)) {
		fail(core, c, has_tried ? KV_CONFLICT : KV_DEADLINE,
		     slice_str(
			     "the deadline passed before the transaction had all its keys; retry, or allow more time"));
		return;
	}

	/* During a backup's hold a lock could be neither decided nor aborted, and would stop other writes too. */
	if (core->now.mono_us < core->slots->held_until_us) {
		pause_until(core, c, core->now.mono_us + HOLD_POLL_US);
		return;
	}

	struct version attempt;
	core_observe(core, order->dead.hlc);
	if (!attempt_fresh(core, &attempt) || attempt.hlc <= order->dead.hlc) {
		pause_until(core, c, core->now.mono_us + RETRY_BACKOFF_MIN_US);
		return;
	}
	if (c->reused)
		attempt.id |= ATTEMPT_REUSES;

	c->stage = COMMIT_LOCKING;
	if (has_tried)
		order->tries++;
	order->replaced = order->name.attempt;
	order->name.attempt = attempt;
	probe_target_set(core, &c->probe_target, attempt, on_wounded);

	lock_keys(core, c);
	if (order->is_group)
		link_members(core, c);
	open_record(core, c);
}

/* ---- the start ---- */

static struct txn_commit *commit_new(struct node_core *core)
{
	struct txn_commit *c = xcalloc(1, sizeof *c);

	ilist_init(&c->order.members);
	c->order.done = on_locked;
	c->is_journalled = core->map->desc.feature_level >= FEATURE_LOCK_JOURNAL;
	c->misses_before = page_loss_misses(core);
	txn_window_init(&c->window);
	page_set_init(&c->pages, core->page_cache);
	ilist_push_back(&core->txns->commits, &c->link);
	return c;
}

static void join(struct txn_commit *c, struct txn *txn)
{
	KV_ASSERT(!txn->commit);
	txn->commit = c;
	ilist_push_back(&c->order.members, &txn->queue_link);
	c->order.deadline_us = MAX(c->order.deadline_us, txn->deadline_us);
	c->order.bound = MAX(c->order.bound, txn->bound);
}

/** A record to which others link has to outlive those links, so it is not reused. */
static bool may_reuse_record(const struct txn_commit *c)
{
	if (!c->is_journalled || c->order.parts.count > 0)
		return false;

	for (const struct txn *txn = first_member(c); txn; txn = next_member(c, txn)) {
		if (txn_has_own_record(txn))
			return false;
	}
	return true;
}

static void choose_record(struct node_core *core, struct txn_commit *c)
{
	if (has_named_record(c)) {
		const struct txn *txn = first_member(c);
		c->order.name.rid = txn->name.rid;
		c->order.dead = txn->dead;
		c->awaits_record = !txn->retry;
	} else if (may_reuse_record(c)) {
		c->reused = reused_record_take(core, c->order.keys);
		c->order.name.rid = c->reused->rid;
	} else {
		c->order.name.rid = private_record_new(core, c->order.keys);
	}
}

static void start_alone(struct node_core *core, struct txn *txn, struct ilist *waiting)
{
	struct txn_commit *c = commit_new(core);
	timer_cancel(core, &txn->deadline);
	join(c, txn);
	c->order.keys = &txn->steps;
	c->order.name.t0 = txn->name.t0;

	c->order.parts = parts_split(core, c->order.keys);
	if (c->order.parts.count > 0)
		c->calls = xcalloc(c->order.parts.count, sizeof *c->calls);
	for (uint32_t i = 0; i < c->order.parts.count; i++)
		c->calls[i] = (struct part_call){.call.window = &c->window, .commit = c};

	choose_record(core, c);
	commit_queue_open(core, &c->line, c->order.keys, waiting);
	begin_attempt(core, c);
}

void commit_start_alone(struct node_core *core, struct txn *txn) { start_alone(core, txn, NULL); }

void commit_start_group(struct node_core *core, struct ilist *waiting)
{
	struct steps shared;
	uint32_t count = group_choose(waiting, &shared);
	if (count == 1) {
		steps_release(&shared);
		start_alone(core, txn_of_queue(ilist_pop_front(waiting)), waiting);
		return;
	}
	COVER(txn_in_group);
	core->stats.txn_grouped += count;
	struct txn_commit *c = commit_new(core);
	c->order.is_group = true;
	c->shared = shared;
	c->order.keys = &c->shared;
	c->order.name.t0 = core_clock(core);
	while (count-- > 0) {
		struct txn *txn = txn_of_queue(ilist_pop_front(waiting));
		join(c, txn);
		/* The group's record has to outlive the links to it. */
		c->order.name.t0 = MAX(c->order.name.t0, txn->name.t0);
		timer_set(core, &txn->deadline, txn->deadline_us, on_member_deadline);
	}
	choose_record(core, c);
	commit_queue_open(core, &c->line, c->order.keys, waiting);
	begin_attempt(core, c);
}

/* ---- invariants ---- */

static const char *broken_in_members(const struct txn_commit *c)
{
	uint32_t count = 0, linking = 0;
	for (const struct txn *txn = first_member(c); txn; txn = next_member(c, txn)) {
		if (txn->commit != c || (!c->order.is_group && c->order.keys != &txn->steps))
			return "a transaction is a member of the commit that has its keys";
		if (txn->deadline_us > c->order.deadline_us || txn->bound > c->order.bound)
			return "a commit has the latest deadline and the highest bound of its members";
		count++;
		linking += txn->linking;
	}
	if (linking != c->linking || (!c->order.is_group && (count > 1 || linking > 0)))
		return "only a group has several members, and it counts those that are being linked";
	return NULL;
}

static const char *broken_in_attempt(const struct txn_commit *c)
{
	if (c->stage == COMMIT_PAUSED || ilist_is_empty(&c->order.members))
		return NULL;
	if (version_at_most(c->order.name.attempt, c->order.dead))
		return "an attempt is above those that cannot commit";
	if (c->stage == COMMIT_LOCKING)
		return NULL;
	if (c->linking > 0 || !c->is_locked || (c->stage == COMMIT_PROPOSED && c->pending > 0))
		return "a decision is proposed only when all keys are locked, and all parts and members linked";
	if (c->awaits_record)
		return "a decision is proposed to a client's record only when that is known to have a quorum";
	if (c->probe_target.yield)
		return "an attempt that has all its locks yields to no other";
	const struct steps *keys = c->order.keys;
	if (keys->key_count > 0 && keys->keys[keys->key_count - 1].now.next.hlc <= c->order.bound)
		return "a lock is above the bound of its transaction";
	return NULL;
}

const char *commits_broken_invariant(const struct node_core *core)
{
	const struct ilist *all = &core->txns->commits;
	const char *broken = NULL;
	size_t busy = 0;
	for (struct ilink *l = ilist_first(all); l && !broken; l = ilist_next(all, l)) {
		const struct txn_commit *c = container_of(l, struct txn_commit, link);
		broken = broken_in_members(c);
		broken = broken ? broken : broken_in_attempt(c);
		busy += c->line.key_count;
	}
	return broken || busy == core->txns->busy.count ? broken : "each busy key has a commit that will free it";
}
