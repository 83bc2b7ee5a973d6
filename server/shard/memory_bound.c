/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/memory_bound.h"

#include "base/machine.h"
#include "server/meter/process.h"
#include "server/shard/shard_memory.h"

struct memory_bound memory_bound_of(const struct config *config)
{
	uint64_t machine_size = machine_memory();
	uint64_t storage_size = config_storage_memory(config) + config_record_cache(config);
	uint64_t threads_size =
		config->shards * BOUND_SHARD_SIZE + config->storage_reader_threads * BOUND_READER_SIZE;

	return (struct memory_bound){.fixed_size = BOUND_BASE_SIZE + storage_size + threads_size,
				     .machine_size = machine_size,
				     .margin_size =
					     MIN(machine_size / BOUND_MARGIN_SHARE, (uint64_t)BOUND_MARGIN_MAX)};
}

uint64_t memory_bound_size(const struct memory_bound *b, const struct budget *budget)
{
	return b->fixed_size + budget_limit(budget) + b->margin_size;
}

void memory_bound_enforce(struct memory_bound *b, struct budget *budget, usec_t now_us)
{
	/* Without requests that hold much, the size changes slowly. */
	if (now_us < b->due_us && budget_used(budget) < BOUND_CALM_SIZE + budget_held(budget, BUDGET_KEPT))
		return;
	b->due_us = now_us + BOUND_CALM_US;

	/* Script processes are not in the resident size. */
	uint64_t size = process_private_size() + budget_held(budget, BUDGET_KEPT);
	bool is_near = size > memory_bound_size(b, budget) - b->margin_size / 2;

	/* Large values can leave a hundred MiB behind between two calls. */
	bool grows_fast = size > b->fixed_size && budget_used(budget) > budget_limit(budget) / 8;

	bool was_tight = b->tight_until_us != 0;
	if (is_near || grows_fast)
		b->tight_until_us = now_us + BOUND_TIGHT_US;
	else if (now_us >= b->tight_until_us)
		b->tight_until_us = 0;

	if (was_tight != (b->tight_until_us != 0))
		shard_memory_keep_freed(/* keeps= */ was_tight);
	budget->is_overdrawn = is_near && was_tight;
}
