/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/pause.h"

#include "base/mutant.h"
#include "replication/replica/lock_table.h"
#include "replication/replica/partition.h"
#include "replication/txn/commit_queue.h"
#include "replication/txn/deleter.h"
#include "replication/txn/lock_queue.h"
#include "replication/txn/locks/fate.h"

static void resume(struct node_core *core, struct txn *txn)
{
	ilist_remove(&txn->queue_link);
	timer_cancel(core, &txn->deadline);
	commit_queue_enter(core, txn);
}

static void on_impatient(struct node_core *core, struct core_timer *timer)
{
	COVER(txn_breaks_pause);
	resume(core, container_of(timer, struct txn, deadline));
}

static void on_end(struct node_core *core, struct core_timer *timer)
{
	struct txn_pause *pause = &core->txns->pause;
	pause->active = false;
	for (struct ilink *link; (link = ilist_first(&pause->waiting));)
		resume(core, txn_of_queue(link));
}

void pause_set(struct node_core *core, usec_t time_us)
{
	struct txn_pause *pause = &core->txns->pause;
	pause->active |= time_us > 0;
	if (time_us > 0)
		fate_hurry_all(core);

	if (time_us > 0 && MUTANT(markstuck))
		return;
	timer_set(core, &pause->end, core->now.mono_us + time_us, on_end);
}

bool pause_holds(struct node_core *core, struct txn *txn)
{
	struct txn_pause *pause = &core->txns->pause;
	usec_t now_us = core->now.mono_us;
	if (!pause->active || txn->paused || txn->deadline_us <= now_us || BUGGIFY(core, pause_ignored))
		return false;
	txn->paused = true;
	ilist_push_back(&pause->waiting, &txn->queue_link);
	timer_set(core, &txn->deadline, now_us + (txn->deadline_us - now_us) / 2, on_impatient);
	return true;
}

void pause_report(const struct node_core *core, struct msg_mark *ret)
{
	const struct txns *all = core->txns;
	/* Until the search is over, the disk may have locks from before a restart. */
	bool searched =
		core->config.shard + all->search.passed * core->config.shard_count >= core->map->desc.partitions;
	ret->committing = !ilist_is_empty(&all->commits);
	ret->releasing = !ilist_is_empty(&all->releases) || fate_is_ending_any(core);
	ret->locked = !searched || !partitions_are_loaded(core) || lock_table_has_holder(core) ||
		      lock_queue_has_lock(core) || deleter_is_pending(core);
	ret->locks = core_span(core, all->pause.locks_stored);
}

void pause_release(struct node_core *core)
{
	timer_cancel(core, &core->txns->pause.end);
	while (ilist_pop_front(&core->txns->pause.waiting))
		continue;
}
