/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The working memory of one command: what it holds while it waits for pages or lets others run.
 *
 * The problem: a command learns its size only as it goes. If all went on, a few dozen unions would exhaust the machine. If all that
 * find the memory full waited or failed, none might finish, and one that is larger than limits.memory never could.
 *
 * So commands grow only until a third of the budget is in use. The first that needs more becomes the node's leader, which works outside
 * the budget, within the limits of one command (collection/limits.h). Any other frees what it holds, waits, and starts again.
 * No waiter holds memory, so there is no deadlock. A workspace is for one thread; zeroed, it is empty.
 */
#ifndef KV_SERVER_SYS_WORKSPACE_H
#define KV_SERVER_SYS_WORKSPACE_H

#include "base/types.h"
#include "server/sys/budget.h"

#define WORKSPACE_SHARE      3u
#define WORKSPACE_SMALL_SIZE (256u << 10)        /* is charged, but never waits: a command on a few items */
#define WORKSPACE_POLL_US    (5 * USEC_PER_MSEC) /* between two calls of workspace_resume */
#define WORKSPACE_FULL_TEXT  "the node has reached limits.memory; retry later"

struct workspace {
	bool leads; /* read-only. The rest is private */
	size_t taken, reserved, refused;
};

/** Gives back the memory and the lead. */
static inline void workspace_release(struct workspace *w, struct budget *budget)
{
	if (w->taken > 0)
		budget_give(budget, w->taken);
	if (w->leads)
		atomic_store(&budget->has_leader, false);
	*w = (struct workspace){.refused = w->refused};
}

/** The command holds SIZE bytes now. If this returns false, it has to free them and release W. */
MUST_USE static inline bool workspace_resize(struct workspace *w, struct budget *budget, size_t size)
{
	size = MAX(size, w->reserved);
	if (w->leads || size == w->taken)
		return true;
	if (size < w->taken) {
		budget_give(budget, w->taken - size);
	} else if (size <= WORKSPACE_SMALL_SIZE) {
		budget_take_always(budget, size - w->taken);
	} else if (!budget_take_within(budget, size - w->taken, budget_limit(budget) / WORKSPACE_SHARE)) {
		w->refused = size;
		if (atomic_exchange(&budget->has_leader, true))
			return false;
		workspace_release(w, budget);
		return w->leads = true;
	}
	w->taken = size;
	return true;
}

/** True if a command that was refused may start again: as the leader, or with twice as much, so that it repeats little work. */
MUST_USE static inline bool workspace_resume(struct workspace *w, struct budget *budget)
{
	KV_ASSERT(w->refused > 0 && w->taken == 0 && !w->leads);
	if (budget_passes(budget, 2 * w->refused, budget_limit(budget) / WORKSPACE_SHARE))
		return w->leads = !atomic_exchange(&budget->has_leader, true);
	w->taken = w->reserved = 2 * w->refused;
	budget_take_always(budget, w->taken);
	return true;
}

#endif
