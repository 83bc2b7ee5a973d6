/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/locks/fate.h"

#include "base/mutant.h"
#include "replication/txn/locks/apply_serve.h"
#include "replication/txn/locks/hold.h"
#include "replication/txn/locks/late_copy.h"
#include "replication/txn/locks/lock_serve.h"
#include "replication/txn/probe.h"

static timer_fn on_due, on_check;
static record_lookup_fn on_aborted, on_read;

void fate_init(struct fate *fate)
{
	ilist_init(&fate->served);
	ilist_init(&fate->waiting);
}

static void end_looks(struct node_core *core, struct ilist *looks, enum look_result result)
{
	for (struct ilink *link; (link = ilist_pop_front(looks));) {
		struct lock_look *look = container_of(link, struct lock_look, link);
		look->done(core, look, result);
	}
}

static void stop_asking(struct node_core *core, struct fate *fate)
{
	timer_cancel(core, &fate->timer);
	timer_cancel(core, &fate->check);
	call_cancel(core, &fate->probe);
	record_lookup_cancel(&fate->abort);
	record_lookup_cancel(&fate->read);
}

void fate_end(struct node_core *core, struct hold *hold)
{
	struct fate *fate = &hold->fate;
	KV_ASSERT(ilist_is_empty(&hold->holder.locks));

	stop_asking(core, fate);
	fate->stage = FATE_IDLE;
	fate->jobs = 0;
	end_looks(core, &fate->served, LOOK_SEEN);
	end_looks(core, &fate->waiting, LOOK_SEEN);
}

/* ---- waiting ---- */

static usec_t due_us(struct node_core *core, const struct hold *hold, enum hold_rival rival)
{
	const struct fate *fate = &hold->fate;
	usec_t patient_us = fate->since_us + TXN_PATIENCE_US + txns_lock_us(core);

	if (rival == RIVAL_NONE)
		return patient_us + rng_between(&core->rng, TXN_ORPHAN_US, 2 * TXN_ORPHAN_US);

	if (rival != RIVAL_OLDER && !hold->holder.is_abandoned && !BUGGIFY(core, txn_impatient))
		return rival == RIVAL_BALLOT ? fate->since_us + LOCK_BLOCKED_US + txns_lock_us(core) : patient_us;

	return fate->probed_us == 0 ? core->now.mono_us : fate->probed_us + TXN_WOUND_US + txns_lock_us(core) / 2;
}

static void watch_coordinator(struct node_core *core, struct hold *hold)
{
	struct fate *fate = &hold->fate;

	if (!iheap_contains(&fate->check.item) && attempt_node(hold->holder.name.attempt) != core->self)
		timer_set(core, &fate->check, core->now.mono_us, on_check);
}

static void rest(struct node_core *core, struct hold *hold, enum hold_rival rival)
{
	hold->fate.stage = FATE_RESTING;
	hold->fate.since_us = core->now.mono_us;
	if (rival != RIVAL_NONE || !MUTANT(txnorphan))
		timer_set(core, &hold->fate.timer, due_us(core, hold, rival), on_due);
}

void fate_note_rival(struct node_core *core, struct hold *hold, enum hold_rival rival)
{
	struct fate *fate = &hold->fate;

	if (fate->stage == FATE_IDLE)
		rest(core, hold, RIVAL_NONE);
	if (rival == RIVAL_NONE || fate->stage != FATE_RESTING)
		return;

	usec_t at_us = due_us(core, hold, rival);
	if (!iheap_contains(&fate->timer.item) || at_us < timer_due_us(&fate->timer))
		timer_set(core, &fate->timer, at_us, on_due);
	watch_coordinator(core, hold);
}

void fate_hurry_all(struct node_core *core)
{
	const struct ilist *holders = &core->lock_table->holders;

	for (struct ilink *link = ilist_first(holders); link; link = ilist_next(holders, link)) {
		struct hold *hold = container_of(link, struct hold, holder.link);
		if (!ilist_is_empty(&hold->holder.locks))
			fate_note_rival(core, hold, RIVAL_OLDER);
	}
}

bool fate_is_ending_any(const struct node_core *core)
{
	const struct ilist *holders = &core->lock_table->holders;

	for (struct ilink *link = ilist_first(holders); link; link = ilist_next(holders, link)) {
		const struct hold *hold = container_of(link, struct hold, holder.link);
		if (hold->fate.stage > FATE_RESTING && !hold->holder.is_abandoned)
			return true;
	}
	return false;
}

/* ---- ending the locks ---- */

static void abort_holder(struct node_core *core, struct hold *hold)
{
	struct fate *fate = &hold->fate;

	stop_asking(core, fate);
	fate->stage = FATE_ABORTING;
	core->stats.txn_helped++;
	record_lookup_start(core, &fate->abort, &hold->holder.name, /* aborts= */ true, on_aborted);
}

static void try_later(struct node_core *core, struct hold *hold, enum look_result result)
{
	hold->fate.probed_us = core->now.mono_us;
	rest(core, hold, hold_rival(hold));
	end_looks(core, &hold->fate.served, result);
	end_looks(core, &hold->fate.waiting, result);
}

void fate_note_job(struct node_core *core, const struct txn_name *holder)
{
	struct hold *hold = hold_find(core, holder);
	if (!hold || hold->fate.jobs == 0 || --hold->fate.jobs > 0)
		return;

	if (COVER_IF(!ilist_is_empty(&hold->holder.locks), lock_outlives_fate))
		try_later(core, hold, LOOK_FAILED);
}

/** The holder's fate is final. RECORD has its writes if it has committed. */
static void end_locks(struct node_core *core, struct hold *hold, enum txn_fate verdict,
		      const struct txn_record *record)
{
	struct fate *fate = &hold->fate;

	stop_asking(core, fate);
	lock_serve_refuse_all(core, hold);
	fate->stage = FATE_ENDING;
	fate->stuck_until_us = 0;
	hold->holder.is_abandoned = false;

	if (verdict == TXN_FATE_COMMITTED) {
		COVER(lock_ends_by_record);
		fate->jobs = 1;
		apply_serve_record(core, hold, record);
		return;
	}

	/* A slow read may have an old answer from a replica that has stored the write since, so this one must not give another. */
	if (verdict != TXN_FATE_OPEN && !MUTANT(lockforgotten)) {
		fate->jobs = late_copy_start(core, hold);
		if (fate->jobs == 0 && !ilist_is_empty(&hold->holder.locks))
			try_later(core, hold, LOOK_FAILED);
		return;
	}

	hold_end_locks(core, hold);
}

static void on_aborted(struct node_core *core, struct lookup_waiter *waiter, const struct txn_record *record)
{
	struct hold *hold = container_of(waiter, struct hold, fate.abort);

	if (record) {
		end_locks(core, hold, txn_record_fate(record, &hold->holder.name), record);
		return;
	}

	COVER(lock_is_stuck);
	hold->holder.is_abandoned = true;
	hold->fate.stuck_until_us = core->now.mono_us + LOCK_STUCK_US;
	hold_turn_away(core, hold);
	try_later(core, hold, LOOK_STUCK);
}

/* ---- asking the coordinator ---- */

static void on_probed(struct node_core *core, struct core_call *probe, const struct msg *m)
{
	struct hold *hold = container_of(probe, struct hold, fate.probe);

	if (txn_probe_found(m))
		rest(core, hold, hold_rival(hold));
	else
		abort_holder(core, hold);
}

static void on_due(struct node_core *core, struct core_timer *timer)
{
	struct hold *hold = container_of(timer, struct hold, fate.timer);
	struct fate *fate = &hold->fate;
	enum hold_rival rival = hold_rival(hold);
	enum probe_wound wound = rival == RIVAL_BALLOT ? WOUND_IF_BLOCKED : WOUND_NONE;
	if (COVER_IF(rival == RIVAL_OLDER, lock_wounds))
		wound = WOUND_ALWAYS;

	fate->stage = FATE_PROBING;
	fate->probed_us = core->now.mono_us;
	if (BUGGIFY(core, txn_impatient) || MUTANT(txnhasty) ||
	    !txn_probe(core, &fate->probe, hold->holder.name.attempt, wound, on_probed))
		abort_holder(core, hold);
}

/** The waiters do not sit out their patience for a coordinator that hangs, or whose region seems to be cut off. */
static void on_check(struct node_core *core, struct core_timer *timer)
{
	struct hold *hold = container_of(timer, struct hold, fate.check);
	const struct version attempt = hold->holder.name.attempt;

	/* Such a holder is asked for at each wait in any case. */
	if (hold_rival(hold) == RIVAL_NONE || hold->holder.is_abandoned || attempt_node(attempt) == NODE_NONE)
		return;

	if (attempt_is_overdue(core, attempt, !hold->is_repeated && !hold->holder.is_upkeep, hold->fate.since_us)) {
		abort_holder(core, hold);
		return;
	}

	standing_check(core, attempt_node(attempt));
	timer_set(core, timer, core->now.mono_us + OVERDUE_CHECK_US, on_check);
}

/* ---- looks ---- */

static void read_record(struct node_core *core, struct hold *hold)
{
	struct fate *fate = &hold->fate;

	/* Those stages end all looks. */
	if (fate->stage == FATE_ABORTING || fate->stage == FATE_ENDING)
		return;

	/* A read that is under way may miss a commit that the later looks must see. */
	if (ilist_is_empty(&fate->waiting) || ilink_is_linked(&fate->read.link))
		return;

	for (struct ilink *link; (link = ilist_pop_front(&fate->waiting));)
		ilist_push_back(&fate->served, link);
	record_lookup_start(core, &fate->read, &hold->holder.name, /* aborts= */ false, on_read);
}

static void on_read(struct node_core *core, struct lookup_waiter *waiter, const struct txn_record *record)
{
	struct hold *hold = container_of(waiter, struct hold, fate.read);
	struct fate *fate = &hold->fate;
	const struct txn_name *name = &hold->holder.name;

	/* Whether the lock is stuck depends on its coordinator, which may be about to release it. */
	if (!record) {
		fate_note_rival(core, hold, RIVAL_OLDER);
		end_looks(core, &fate->served, fate_is_stuck(core, fate) ? LOOK_STUCK : LOOK_FAILED);
		read_record(core, hold);
		return;
	}

	enum txn_fate verdict = txn_record_fate(record, name);
	if (verdict == TXN_FATE_COMMITTED || verdict == TXN_FATE_OVER) {
		end_locks(core, hold, verdict, record);
		return;
	}

	/* Only a ballot can tell a record that has expired from one that is yet to be written. */
	if (verdict == TXN_FATE_UNKNOWN && txn_may_have_ended(core, name)) {
		abort_holder(core, hold);
		return;
	}

	COVER(lock_seen_through);
	fate->stuck_until_us = 0;
	end_looks(core, &fate->served, LOOK_SEEN);
	read_record(core, hold);
}

void fate_look(struct node_core *core, struct hold *hold, struct lock_look *look, look_fn *done)
{
	KV_ASSERT(!ilist_is_empty(&hold->holder.locks));

	look->done = done;
	ilist_push_back(&hold->fate.waiting, &look->link);
	read_record(core, hold);
}
