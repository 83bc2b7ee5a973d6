/* SPDX-License-Identifier: Apache-2.0 */
#include "server/sys/budget.h"

enum { OVERDRAWN_DIVISOR = 4 };

/* In eighths of the limit. Refusing operations or messages costs their senders a retry, so they have more. */
static const unsigned reserves[BUDGET_USES] = {
	[BUDGET_REPLIES] = 1, [BUDGET_OPERATIONS] = 4, [BUDGET_TRANSACTIONS] = 1,
	[BUDGET_WRITES] = 1,  [BUDGET_PEER_INPUT] = 4,
};

void budget_init(struct budget *budget, uint64_t limit)
{
	*budget = (struct budget){.limit = limit, .mutex = PTHREAD_MUTEX_INITIALIZER};
	for (int stage = 0; stage < WORKSPACE_STAGES; stage++) {
		ilist_init(&budget->queues[stage].waiting);
		ilist_init(&budget->queues[stage].urgent);
	}
}

uint64_t budget_used(const struct budget *budget)
{
	uint64_t used = 0;
	for (enum budget_use use = 0; use < BUDGET_HISTORY; use++)
		used += budget_held(budget, use);
	return used;
}

static unsigned divisor_of(const struct budget *budget)
{
	return atomic_load_explicit(&budget->is_overdrawn, memory_order_relaxed) ? OVERDRAWN_DIVISOR : 1;
}

bool budget_is_within(const struct budget *budget, uint64_t size, unsigned eighths)
{
	uint64_t share = budget_limit(budget) / 8 * eighths / divisor_of(budget);
	uint64_t at_most = size;
#pragma GCC unroll 16
	for (enum budget_use use = 0; use < BUDGET_HISTORY; use++)
		at_most += striped_bound(&budget->held[use]);
	return at_most <= share || budget_used(budget) + size <= share;
}

bool budget_use_is_within(const struct budget *budget, enum budget_use use, uint64_t size, unsigned eighths)
{
	uint64_t share = budget_limit(budget) / 8 * eighths;
	return striped_bound(&budget->held[use]) + size <= share || budget_held(budget, use) + size <= share;
}

bool budget_allows(const struct budget *budget, enum budget_use use)
{
	if (use == BUDGET_HISTORY)
		return budget_is_within(budget, striped_bound(&budget->held[use]), 16);

	KV_ASSERT(reserves[use] > 0);
	return !budget_is_exhausted(budget) || budget_use_is_within(budget, use, 0, reserves[use]);
}
