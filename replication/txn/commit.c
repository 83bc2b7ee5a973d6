/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/commit.h"

#include "replication/bucket/quota.h"
#include "replication/core/page_loss.h"
#include "replication/core/room.h"
#include "replication/model/value_delta.h"
#include "replication/op/reservation.h"
#include "replication/replica/slot.h"
#include "replication/txn/batch_read.h"
#include "replication/txn/commit_queue.h"
#include "replication/txn/group.h"
#include "replication/txn/lock_plan.h"
#include "replication/txn/page_load.h"
#include "replication/txn/parts.h"
#include "replication/txn/probe.h"
#include "replication/txn/release.h"
#include "replication/txn/reservation.h"
#include "replication/txn/roots.h"

#define HOLD_POLL_US (10 * USEC_PER_MSEC) /* a backup's hold usually ends long before its lease */

enum { DELTA_PAGE_SHARE = 32 }; /* a collection below this part of a page goes into the record whole */

enum commit_stage {
	COMMIT_PAUSED,     /* before an attempt */
	COMMIT_LOCKING,    /* keys are locked, and members linked */
	COMMIT_VALIDATING, /* the unlocked keys are read */
	COMMIT_LINKING,    /* parts are linked */
	COMMIT_PROPOSED,   /* the attempt may be the decision */
};

struct commit_call {
	struct txn_call call;
	struct txn_commit *commit;
};

struct txn_commit {
	struct ilink link;
	struct ilist members; /* of struct txn; one, unless it is a group */
	bool is_group;
	struct steps *keys; /* of the one transaction, or `shared` */
	struct steps shared;
	struct txn_parts parts;
	struct commit_queue line;
	usec_t deadline_us; /* the latest of the members' */
	hlc_t bound;        /* the highest of theirs */

	enum commit_stage stage;
	struct txn_name name; /* its attempt is none before the first one */
	struct version dead;  /* the attempts up to this one cannot commit */
	uint32_t tries;
	uint32_t unlocked;  /* keys that are validated instead */
	bool is_validated;  /* in this attempt */
	uint32_t value_max; /* of its locks (lock_plan.h); 0 once it is known to need the large values */
	uint32_t declined;  /* keys that have a larger one */
	uint32_t pending;   /* keys or parts that have not responded */
	uint32_t linking;   /* members whose records have not */
	struct probe_target probe_target;

	struct page_set pages;
	struct page_load load;
	uint64_t misses_before; /* see page_loss_note */
	struct txn_call record;
	struct txn_window window;
	struct commit_call calls[]; /* one for each key; then the parts use the first ones */
};

static void begin_attempt(struct node_core *core, struct txn_commit *c);

/* ---- the end ---- */

static struct txn *first_member(const struct txn_commit *c) { return txn_of_queue(ilist_first(&c->members)); }

static struct txn *lone_member(const struct txn_commit *c) { return c->is_group ? NULL : first_member(c); }

static struct txn *next_member(const struct txn_commit *c, const struct txn *txn)
{
	return txn_of_queue(ilist_next(&c->members, &txn->queue_link));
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
	for (uint32_t i = 0; i < c->keys->key_count; i++)
		txn_call_cancel(core, &c->calls[i].call);
	txn_call_cancel(core, &c->record);
	page_load_cancel(core, &c->load);
	if (c->stage == COMMIT_VALIDATING)
		batch_read_free(core, first_member(c));
}

/** Stops the attempt, and unlocks its keys if it is the decision (WON) or can never be. Otherwise the record decides, later. */
static void stop(struct node_core *core, struct txn_commit *c, bool won)
{
	cancel_calls(core, c);
	if (!version_is_none(c->name.attempt) && (won || c->stage != COMMIT_PROPOSED))
		release_attempt(core, &c->name, c->dead, c->keys, c->parts, won);
	c->keys = &c->shared; /* those of a transaction go with it */
}

static void commit_free(struct node_core *core, struct txn_commit *c, bool proceeds)
{
	KV_ASSERT(ilist_is_empty(&c->members) && c->linking == 0);
	txn_window_release(core, &c->window);
	probe_target_clear(core, &c->probe_target);
	steps_forget(core, &c->shared);
	steps_release(&c->shared);
	page_set_release(&c->pages);
	ilist_remove(&c->link);
	commit_queue_close(core, &c->line, proceeds);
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

static void fail(struct node_core *core, struct txn_commit *c, enum kv_status status, struct slice text)
{
	stop(core, c, /* won= */ false);
	for (struct txn *txn; (txn = first_member(c));) {
		leave(core, c, txn);
		if (c->stage == COMMIT_PROPOSED)
			txn_give_up_in_doubt(core, txn, status, text);
		else if (COVER_IF(c->is_group && core->now.mono_us < txn->deadline_us, txn_group_dissolves))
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
	ask_for_flushes(core, c->keys);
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
	if (c->is_group && record) {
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
	c->dead = version_max(c->dead, c->name.attempt);
	c->tries++;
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
		c->dead = version_max(c->dead, record.name.attempt);
		restart(core, c);
	}
}

static void propose(struct node_core *core, struct txn_commit *c)
{
	CLEANUP(buf_release) struct buf response = BUF_INIT;
	CLEANUP(buf_release) struct buf writes = BUF_INIT;
	struct txn_record record = {.state = TXN_FINISHED, .name = c->name};
	uint32_t at = 0;
	if (c->is_group)
		group_append_responses(core, &c->members, &response);
	else
		txn_append_response(core, first_member(c), &response);
	if (c->parts.count == 0)
		parts_append_writes(&writes, c->keys, &at);
	for (uint32_t i = 0; i < c->keys->key_count; i++)
		record.state = c->keys->keys[i].now.written ? TXN_DECIDED : record.state;
	record.response = buf_slice(&response);
	record.writes = buf_slice(&writes);
	record.parts = record.state == TXN_DECIDED ? c->parts : (struct txn_parts){0};
	if (store(core, &c->record, &record, c->deadline_us, on_decided))
		c->stage = COMMIT_PROPOSED;
	else
		fail(core, c, KV_TOO_LARGE, slice_str(record_too_large_text));
}

static void on_part_linked(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct txn_commit *c = container_of(call, struct commit_call, call)->commit;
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
	c->pending = c->parts.count;
	for (uint32_t i = 0, at = 0; i < c->parts.count; i++) {
		CLEANUP(buf_release) struct buf writes = BUF_INIT;
		parts_append_writes(&writes, c->keys, &at);
		const struct txn_record link = {.state = TXN_LINKED,
						.name = txn_part_name(&c->name, c->parts, i),
						.writes = buf_slice(&writes),
						.parent = c->name};
		if (!store(core, &c->calls[i].call, &link, c->deadline_us, on_part_linked)) {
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
	for (const struct step_key *k = c->keys->keys; k != c->keys->keys + c->keys->key_count; k++) {
		struct coll_root root = root_of(k->now.type, blob_slice(k->now.value));
		if (root.tree == c->load.missed_tree && page_loss_note(core, root, c->misses_before))
			err = page_loss_error(k->now.type, blob_slice(k->key));
	}
	fail(core, c, err.status, slice_str(err.message));
}

static void on_pages_loaded(struct node_core *core, struct page_load *load, enum kv_status status, const char *text)
{
	struct txn_commit *c = container_of(load, struct txn_commit, load);
	KV_ASSERT(c->stage == COMMIT_LOCKING && c->pending == 0);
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
	steps_unsave(c->keys, saved, /* restores= */ lacks && saved);
	if (lacks && !saved) /* a step has brought the root along, and no key has it */
		fail(core, c, KV_CONFLICT, slice_str(WRITE_OLD_ROOT_TEXT));
	else if (COVER_IF(lacks, txn_loads_pages))
		page_load_start(core, &c->load, &c->pages, c->deadline_us, on_pages_loaded);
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
	while ((txn = txn_of_queue(ilist_prev(&c->members, &txn->queue_link)))) {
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
	struct step_key *saved = steps_save(c->keys);
	roots_run(core, txn, &c->pages);
	if (loads_pages(core, c, saved))
		return;
	if (txn->anchors.size > 0) {
		txn->dead = c->dead;
		stop(core, c, /* won= */ false);
		add_anchors(core, c, txn);
		commit_free(core, c, /* proceeds= */ true);
	} else if (!txn_reserve(core, &txn->steps)) {
		fail(core, c, KV_NO_SPACE, slice_str(QUOTA_FULL_TEXT));
	} else if (c->parts.count > 0) {
		link_parts(core, c);
	} else {
		propose(core, c);
	}
}

static void run_group(struct node_core *core, struct txn_commit *c)
{
	size_t size = 0;
	struct step_key *saved = steps_save(c->keys);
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

static batch_read_fn on_validated;
static void meet_large_values(struct node_core *core, struct txn_commit *c);

/** A key is locked, or a member is linked or has left. */
static void advance(struct node_core *core, struct txn_commit *c)
{
	if (c->stage != COMMIT_PROPOSED && ilist_is_empty(&c->members)) {
		fail(core, c, KV_DEADLINE, slice_str(""));
		return;
	}
	if (c->stage != COMMIT_LOCKING || c->pending > 0 || page_load_is_running(&c->load))
		return;
	if (c->declined > 0 && !MUTANT(lockskipped)) {
		meet_large_values(core, c);
		return;
	}
	if (c->unlocked > 0 && !c->is_validated) {
		c->stage = COMMIT_VALIDATING;
		batch_read_start(core, first_member(c), on_validated);
		return;
	}
	c->probe_target.yield = NULL;
	page_set_rewind(&c->pages);
	if (!c->is_group)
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
			.state = TXN_LINKED, .name = txn->name, .parent = c->name, .member = true};
		link.name.attempt = c->name.attempt;
		c->linking -= txn->linking; /* for an attempt that has yielded */
		txn->linking =
			!txn->anonymous && store(core, &txn->record, &link, txn->deadline_us, on_member_linked);
		c->linking += txn->linking;
	}
}

static void on_member_deadline(struct node_core *core, struct core_timer *timer)
{
	struct txn *txn = container_of(timer, struct txn, deadline);
	struct txn_commit *c = txn->commit;
	if (c->stage == COMMIT_PROPOSED)
		txn_give_up_in_doubt(core, leave(core, c, txn), KV_DEADLINE, slice_str(TXN_LATE_TEXT));
	else
		txn_give_up(core, leave(core, c, txn), KV_CONFLICT, slice_str(TXN_PREEMPTED_TEXT));
	advance(core, c);
}

/* ---- the locks ---- */

/** A command usually leaves most of a collection as it is, whereas a string is replaced. */
static bool deserves_delta(const struct node_core *core, const struct key_value *found)
{
	return found->type != VALUE_STRING &&
	       blob_slice(found->value).size >= core_page_size(core) / DELTA_PAGE_SHARE;
}

/** Giving up wastes the locks, each of which has stored its value again. So TXN asks at most once, and for all of its keys. */
static bool may_take_value(struct node_core *core, const struct txn_commit *c, struct txn *txn, size_t size)
{
	core->txns->locked_size = (3 * core->txns->locked_size + size) / 4;

	/* It has had its turn, or has come here to wait for one busy key. */
	if (txn->room > 0 || txn->reserved_size > 0 || txn->from != NODE_NONE)
		return true;

	size_t found_size = c->keys->found_size + size;
	if (size == 0 || txn_has_room(core, txn, found_size))
		return true;

	txn->lacked_size = (uint32_t)MIN(found_size + size * c->pending, (size_t)VALUE_SIZE_MAX) * TXN_VALUE_COPIES;
	return false;
}

static void on_locked(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct commit_call *k = container_of(call, struct commit_call, call);
	struct txn_commit *c = k->commit;
	struct step_key *key = &c->keys->keys[k - c->calls];
	KV_ASSERT(c->stage == COMMIT_LOCKING && c->pending > 0);

	if (result->status == KV_CONDITION_FAILED && c->value_max != 0 && result->value.size == sizeof(uint32_t)) {
		key->has_declined = true;
		key->large_size = load_le32(result->value.data);
		c->declined++;
		c->pending--;
		advance(core, c);
		return;
	}

	if (result->status != KV_OK || result->value.size < INTENT_SIZE) {
		fail(core, c, txn_call_succeeded(result) ? KV_CORRUPT : result->status, result->message);
		return;
	}
	struct intent intent = intent_decode(result->value);
	struct slice value = slice_of(result->value.data, result->value.size - INTENT_SIZE);
	const struct key_value found = {.exists = result->update.existed,
					.version = result->version,
					.next = intent.version,
					.type = result->type,
					.expires_ms = intent.expires_ms,
					.fence = intent.fence};
	key->found_bytes = found.exists ? (uint32_t)(key->key->size + value.size) : 0;
	c->pending--;
	struct txn *first = first_member(c);
	if (first && !may_take_value(core, c, first, value.size)) {
		fail(core, c, KV_OVERLOADED, slice_str(ROOM_LACKING_TEXT));
		return;
	}
	if (!steps_take(core, c->keys, key, found, value)) {
		fail(core, c, KV_TOO_LARGE, slice_str(steps_found_too_large_text));
		return;
	}
	KV_ASSERT(!key->base);
	key->base = deserves_delta(core, &key->now) ? blob_ref(key->now.value) : NULL;
	advance(core, c);
}

static void lock_key(struct node_core *core, struct txn_commit *c, uint32_t index)
{
	struct step_key *key = &c->keys->keys[index];
	struct txn_call *call = &c->calls[index].call;
	struct rewrite lock = {.kind = REWRITE_LOCK,
			       .name = parts_holder(c->parts, &c->name, key),
			       .dead = c->dead,
			       .after = c->bound,
			       .tries = c->tries,
			       .value_max = c->value_max};
	KV_ASSERT(c->stage == COMMIT_LOCKING && !key->is_unlocked);

	if (c->keys->upkeep)
		lock.tries |= INTENT_UPKEEP;
	if (c->unlocked > 0 && !(MUTANT(earlyparts) && c->parts.count > 0))
		lock.tries |= INTENT_EARLY;
	if (key->gets_no_value)
		lock.tries |= INTENT_STAYS_ABSENT;
	lock.want_value = key->wants_value || quota_is_set(core, key->bucket); /* for its size */

	key->has_declined = false;
	call->stored_size = key->large_size;
	c->pending++;
	txn_call_key(core, call, key->bucket, key->key, &lock, c->deadline_us, on_locked);
}

static void lock_large_values(struct node_core *core, struct txn_commit *c)
{
	struct txn *lone = lone_member(c);

	c->deadline_us += lock_plan_extra_us(c->keys, lone);
	if (lone)
		lone->deadline_us = c->deadline_us;

	c->value_max = c->declined = 0;
	for (uint32_t i = 0; i < c->keys->key_count; i++) {
		if (c->keys->keys[i].has_declined)
			lock_key(core, c, i);
	}
	KV_ASSERT(c->pending > 0);
}

static void meet_large_values(struct node_core *core, struct txn_commit *c)
{
	KV_ASSERT(c->pending == 0 && c->declined > 0);

	switch (lock_plan_large_fate(core, c->keys, lone_member(c), c->value_max)) {
	case LARGE_LOCKED:
		lock_large_values(core, c);
		break;
	case LARGE_BEYOND_LIMIT:
		fail(core, c, KV_TOO_LARGE, slice_str(steps_found_too_large_text));
		break;
	case LARGE_DIVIDED:
		COVER(txn_divided);
		fail(core, c, KV_REFUSED, slice_str("the values are large, so the steps cost less one by one"));
		break;
	}
}

/** An attempt does not wait for this: a failure only costs it a round. */
static void on_opened(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct txn_commit *c = container_of(call, struct txn_commit, record);
	struct txn_record record = txn_record_decode(result->value);
	if (txn_record_is_decided(&record))
		lose(core, c, &record);
}

static void on_paused(struct node_core *core, struct txn_call *call, const struct msg_result *none)
{
	begin_attempt(core, container_of(call, struct txn_commit, record));
}

/** The record has not ruled the attempt out, so the next one cannot take over its locks. */
static void drop_attempt(struct node_core *core, struct txn_commit *c)
{
	core->stats.txn_restarts++;
	cancel_calls(core, c);
	release_attempt(core, &c->name, c->dead, c->keys, c->parts, /* won= */ false);
	probe_target_clear(core, &c->probe_target);
	c->name.attempt = VERSION_NONE;
	c->tries++;
}

static void on_wounded(struct node_core *core, struct probe_target *probe_target)
{
	struct txn_commit *c = container_of(probe_target, struct txn_commit, probe_target);
	KV_ASSERT(c->stage == COMMIT_VALIDATING || (c->stage == COMMIT_LOCKING && c->pending > 0));
	drop_attempt(core, c);
	begin_attempt(core, c);
}

/** Decides which keys of the one transaction get a lock, and which records take their writes. */
static void choose_locks(struct node_core *core, struct txn_commit *c)
{
	struct steps *keys = c->keys;
	bool validates = lock_plan_validates(core, first_member(c));

	c->unlocked = 0;
	for (struct step_key *k = keys->keys; k != keys->keys + keys->key_count; k++) {
		k->is_unlocked = validates && lock_plan_spares(first_member(c), k);
		if (k->is_unlocked)
			c->unlocked++;
		k->has_declined = false;
		k->part = 0;
	}

	c->parts = parts_split(core, keys);
	c->value_max = lock_plan_value_max(core, keys, first_member(c));
}

static void on_validated(struct node_core *core, struct txn *txn, bool succeeded)
{
	struct txn_commit *c = txn->commit;
	KV_ASSERT(c->stage == COMMIT_VALIDATING && c->pending == 0);

	c->stage = COMMIT_LOCKING;
	c->is_validated = succeeded || MUTANT(earlyfailed);
	if (COVER_IF(c->is_validated, txn_validated)) {
		COVER_IF(!txn->writes, txn_reads_validated);
		advance(core, c);
		return;
	}

	/* The attempt keeps its locks, and goes on as two-phase locking. That they are early only makes some reads wait. */
	COVER(txn_locks_after_all);
	c->unlocked = 0;
	for (uint32_t i = 0; i < c->keys->key_count; i++) {
		if (c->keys->keys[i].is_unlocked) {
			c->keys->keys[i].is_unlocked = false;
			lock_key(core, c, i);
		}
	}
}

static void lock_keys(struct node_core *core, struct txn_commit *c)
{
	steps_forget(core, c->keys);
	c->pending = c->declined = 0;
	c->is_validated = false;

	for (uint32_t i = 0; i < c->keys->key_count; i++) {
		if (!c->keys->keys[i].is_unlocked)
			lock_key(core, c, i);
	}
}

static void begin_attempt(struct node_core *core, struct txn_commit *c)
{
	struct version attempt;
	c->stage = COMMIT_PAUSED;
	if (core->now.mono_us >= c->deadline_us || ilist_is_empty(&c->members)) {
		fail(core, c, c->tries > 0 ? KV_CONFLICT : KV_DEADLINE,
		     slice_str(
			     "the deadline passed before the transaction had all its keys; retry, or allow more time"));
		return;
	}
	/* During a backup's hold a lock could be neither decided nor aborted, and would stop other writes too. */
	if (core->now.mono_us < core->slots->held_until_us) {
		txn_call_sleep(core, &c->record, MIN(core->now.mono_us + HOLD_POLL_US, c->deadline_us), on_paused);
		return;
	}
	core_observe(core, c->dead.hlc);
	if (!attempt_fresh(core, &attempt) || attempt.hlc <= c->dead.hlc) {
		txn_call_sleep(core, &c->record, core->now.mono_us + RETRY_BACKOFF_MIN_US, on_paused);
		return;
	}
	c->stage = COMMIT_LOCKING;
	c->name.attempt = attempt;
	probe_target_set(core, &c->probe_target, attempt, on_wounded);
	lock_keys(core, c);
	if (c->is_group)
		link_members(core, c);
	if (c->tries > 0 || c->is_group || !first_member(c)->retry)
		txn_call_record(core, &c->record, &(struct rewrite){.kind = REWRITE_OPEN, .name = c->name},
				c->deadline_us, on_opened);
}

/* ---- the start ---- */

static struct txn_commit *commit_new(struct node_core *core, uint32_t key_count)
{
	struct txn_commit *c = xcalloc(1, sizeof *c + key_count * sizeof c->calls[0]);
	ilist_init(&c->members);
	c->misses_before = page_loss_misses(core);
	txn_window_init(&c->window);
	page_set_init(&c->pages, core->page_cache);
	for (uint32_t i = 0; i < key_count; i++) {
		c->calls[i].commit = c;
		c->calls[i].call.window = &c->window;
	}
	ilist_push_back(&core->txns->commits, &c->link);
	return c;
}

static void join(struct txn_commit *c, struct txn *txn)
{
	KV_ASSERT(!txn->commit);
	txn->commit = c;
	ilist_push_back(&c->members, &txn->queue_link);
	c->deadline_us = MAX(c->deadline_us, txn->deadline_us);
	c->bound = MAX(c->bound, txn->bound);
}

static void start_alone(struct node_core *core, struct txn *txn, struct ilist *waiting)
{
	struct txn_commit *c = commit_new(core, txn->steps.key_count);
	timer_cancel(core, &txn->deadline);
	join(c, txn);
	c->keys = &txn->steps;
	c->name = txn->name;
	c->dead = txn->dead;
	choose_locks(core, c);
	commit_queue_open(core, &c->line, c->keys, waiting);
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
	struct txn_commit *c = commit_new(core, shared.key_count);
	c->is_group = true;
	c->shared = shared;
	c->keys = &c->shared;
	c->value_max = lock_plan_value_max(core, c->keys, /* lone= */ NULL);
	c->name = (struct txn_name){.rid = txn_private_id(core), .t0 = core_clock(core)};
	while (count-- > 0) {
		struct txn *txn = txn_of_queue(ilist_pop_front(waiting));
		join(c, txn);
		/* The group's record has to outlive the links to it. */
		c->name.t0 = MAX(c->name.t0, txn->name.t0);
		timer_set(core, &txn->deadline, txn->deadline_us, on_member_deadline);
	}
	commit_queue_open(core, &c->line, c->keys, waiting);
	begin_attempt(core, c);
}

/* ---- invariants ---- */

static const char *broken_in_members(const struct txn_commit *c)
{
	uint32_t count = 0, linking = 0;
	for (const struct txn *txn = first_member(c); txn; txn = next_member(c, txn)) {
		if (txn->commit != c || (!c->is_group && c->keys != &txn->steps))
			return "a transaction is a member of the commit that has its keys";
		if (txn->deadline_us > c->deadline_us || txn->bound > c->bound)
			return "a commit has the latest deadline and the highest bound of its members";
		count++;
		linking += txn->linking;
	}
	if (linking != c->linking || (!c->is_group && (count > 1 || linking > 0)))
		return "only a group has several members, and it counts those that are being linked";
	return NULL;
}

static const char *broken_in_attempt(const struct txn_commit *c)
{
	if (c->stage == COMMIT_PAUSED || ilist_is_empty(&c->members))
		return NULL;
	if (version_at_most(c->name.attempt, c->dead))
		return "an attempt is above those that cannot commit";
	if (c->stage == COMMIT_LOCKING)
		return NULL;
	if (c->linking > 0 || c->declined > 0 || (c->stage == COMMIT_PROPOSED && c->pending > 0))
		return "a decision is proposed only when all keys are locked, and all parts and members linked";
	if (c->probe_target.yield && c->stage != COMMIT_VALIDATING)
		return "an attempt that has all its locks yields to no other";
	if (c->stage != COMMIT_VALIDATING && c->unlocked > 0 && !c->is_validated)
		return "a decision is proposed only when the keys without a lock are validated";
	const struct step_key *last = c->keys->key_count > 0 ? &c->keys->keys[c->keys->key_count - 1] : NULL;
	if (last && !last->is_unlocked && last->now.next.hlc <= c->bound)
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
