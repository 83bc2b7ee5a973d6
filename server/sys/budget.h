/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How much memory the buffers of all connections, the links to other nodes, the requests that wait for admission and
 * the commands at work (workspace.h) may take together. Shared by all shards; any thread.
 */
#ifndef KV_SERVER_BUDGET_H
#define KV_SERVER_BUDGET_H

#include <stdatomic.h>

#include "base/striped.h"

struct budget {
	struct striped used;     /* private */
	struct striped links;    /* private: the part of it that links to other nodes hold */
	_Atomic uint64_t limit;  /* may change while in use */
	_Atomic bool has_leader; /* private to workspace.h */
};

static inline uint64_t budget_limit(const struct budget *budget)
{
	return atomic_load_explicit(&budget->limit, memory_order_relaxed);
}

/** Takes SIZE bytes if all that is taken stays within SHARE; false and nothing taken otherwise. */
MUST_USE static inline bool budget_take_within(struct budget *budget, size_t size, uint64_t share)
{
	striped_add(&budget->used, (int64_t)size);
	if (!striped_exceeds(&budget->used, share))
		return true;
	striped_add(&budget->used, -(int64_t)size);
	return false;
}

/** The same within the limit. */
MUST_USE static inline bool budget_take(struct budget *budget, size_t size)
{
	return budget_take_within(budget, size, budget_limit(budget));
}

/**
 * The same for a client, whose input may take three quarters of the limit at most: what other nodes send always finds room, or values
 * would no longer reach this replica while clients are slow.
 */
MUST_USE static inline bool budget_take_client(struct budget *budget, size_t size)
{
	return budget_take_within(budget, size, budget_limit(budget) / 4 * 3);
}

/** The same for a request that waits for admission: half of the limit, so that newer ones can still be read. */
MUST_USE static inline bool budget_take_waiting(struct budget *budget, size_t size)
{
	return budget_take_within(budget, size, budget_limit(budget) / 2);
}

/** Takes SIZE bytes even beyond the limit: for answers, which free more than they take. False if now over it. */
static inline bool budget_take_always(struct budget *budget, size_t size)
{
	striped_add(&budget->used, (int64_t)size);
	return !striped_exceeds(&budget->used, budget_limit(budget));
}

static inline void budget_give(struct budget *budget, size_t size) { striped_add(&budget->used, -(int64_t)size); }

/** Links to other nodes take what they have queued, and queue no more once they hold a quarter of the limit. */
static inline void budget_take_link(struct budget *budget, size_t size)
{
	striped_add(&budget->links, (int64_t)size);
	budget_take_always(budget, size);
}

static inline void budget_give_link(struct budget *budget, size_t size)
{
	striped_add(&budget->links, -(int64_t)size);
	budget_give(budget, size);
}

static inline bool budget_links_are_full(const struct budget *budget)
{
	return budget_limit(budget) < 4 || striped_exceeds(&budget->links, budget_limit(budget) / 4 - 1);
}

/** True if SIZE bytes more would pass SHARE. */
static inline bool budget_passes(const struct budget *budget, uint64_t size, uint64_t share)
{
	return size > share || striped_exceeds(&budget->used, share - size);
}

/** Reads a cache line of every thread, so not for each request. */
static inline uint64_t budget_used(const struct budget *budget) { return striped_sum(&budget->used); }

#endif
