/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The node's one account of memory, limits.memory: all that it holds for clients and other nodes, by use.
 *
 * Memory is charged when it is allocated and refunded when it is freed, so a charge never fails. What keeps the account within its limit is
 * that large things are asked for first: by a client's request through a workspace (workspace.h), and by all else through budget_allows.
 *
 * The problem: if every use stopped at the limit, memory that waits for another use would never be freed. So each use that others wait for
 * has a reserve, within which it goes on whatever the total is. Each of them empties by itself, as disks write and clients read.
 *
 * Shared by all shards; any thread.
 */
#ifndef KV_SERVER_BUDGET_H
#define KV_SERVER_BUDGET_H

#include <pthread.h>

#include "base/ilist.h"
#include "base/striped.h"

enum budget_use {
	BUDGET_INPUT,   /* what clients have sent, until it is answered */
	BUDGET_REPLIES, /* what requests gather and make, until the client has read it */
	BUDGET_KEPT, /* subscriptions, watches, blocked commands, scripts and their idle processes, and replies behind an unfinished one */
	BUDGET_MESSAGES,     /* published, until the subscribers have read them */
	BUDGET_OPERATIONS,   /* the values of the cores' operations */
	BUDGET_TRANSACTIONS, /* and of their transactions and commands on pages */
	BUDGET_WRITES,       /* on their way to the disk */
	BUDGET_PEER_INPUT,   /* messages of other nodes that have arrived in part */
	BUDGET_LINKS,        /* unsent messages to other nodes */
	/* What replicas remember of recent writes. It is not in the total: it uses what is free of twice the limit, and is dropped early. */
	BUDGET_HISTORY,
	BUDGET_USES,
};

enum workspace_stage { WORKSPACE_WORK, WORKSPACE_INPUT, WORKSPACE_STAGES };

struct budget {
	_Atomic uint64_t limit;    /* may change while in use */
	_Atomic bool is_overdrawn; /* the process is near its bound, so the total has only a part of the limit */
	struct striped held[BUDGET_USES]; /* private */

	/* Totals that server/link/ keeps for all shards. */
	_Atomic uint64_t silent_size; /* of the input, what clients have stopped in the middle of */
	_Atomic uint64_t
		windows_size; /* by which the kernel has widened their receive windows; it is not in the total */

	/* private to workspace.c */
	pthread_mutex_t mutex;
	struct budget_queue {
		struct ilist waiting; /* oldest first */
		struct ilist urgent;  /* those of them that will give up, soonest first */
		bool has_served_oldest;
		_Atomic uint32_t count;
		bool has_leader;
	} queues[WORKSPACE_STAGES];
	uint64_t last_age;
};

void budget_init(struct budget *budget, uint64_t limit);

static inline uint64_t budget_limit(const struct budget *budget)
{
	return atomic_load_explicit(&budget->limit, memory_order_relaxed);
}

static inline void budget_charge(struct budget *budget, enum budget_use use, size_t size)
{
	striped_add(&budget->held[use], (int64_t)size);
}

static inline void budget_refund(struct budget *budget, enum budget_use use, size_t size)
{
	striped_add(&budget->held[use], -(int64_t)size);
}

/** Something that was charged with *CHARGED bytes holds SIZE now. */
static inline void budget_settle(struct budget *budget, enum budget_use use, size_t *charged, size_t size)
{
	if (size != *charged)
		striped_add(&budget->held[use], (int64_t)size - (int64_t)*charged);
	*charged = size;
}

/** True if the total, with SIZE bytes more, is within so many EIGHTHS of the limit. */
bool budget_is_within(const struct budget *budget, uint64_t size, unsigned eighths);

/** The same for what USE alone holds. */
bool budget_use_is_within(const struct budget *budget, enum budget_use use, uint64_t size, unsigned eighths);

/** From here on, large requests of clients take turns. The last quarter is for small ones and for other nodes. */
static inline bool budget_is_full(const struct budget *budget, uint64_t size)
{
	return !budget_is_within(budget, size, 6);
}

static inline bool budget_is_exhausted(const struct budget *budget) { return !budget_is_within(budget, 0, 8); }

/** True if USE may grow: the account is not exhausted, or the use is within its reserve. */
bool budget_allows(const struct budget *budget, enum budget_use use);

/** True if SIZE bytes more may stay for as long as a client likes. Nothing frees those in time, so the excess is refused. */
static inline bool budget_may_keep(const struct budget *budget, uint64_t size)
{
	return budget_use_is_within(budget, BUDGET_KEPT, size, 6);
}

/** These read a cache line of every thread, so they are not for each request. */
uint64_t budget_used(const struct budget *budget);

static inline uint64_t budget_held(const struct budget *budget, enum budget_use use)
{
	return striped_sum(&budget->held[use]);
}

#endif
