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

static bool is_calm(const struct budget *budget)
{
	return budget_used(budget) < BOUND_CALM_SIZE + budget_held(budget, BUDGET_KEPT);
}

static bool is_tight(const struct memory_bound *b) { return b->tight_until_us != 0; }

/** The node has RESIDENT_SIZE while requests hold nothing. Unless it is tight, some of that may be freed memory. */
static void note_surplus(struct memory_bound *b, uint64_t resident_size)
{
	uint64_t size = resident_size - MIN(resident_size, b->fixed_size);
	b->surplus_size = is_tight(b) ? size : MIN(b->surplus_size, size);
}

/** Where the account shrinks: above the bound by the surplus, as far as the machine has room. */
static uint64_t ceiling_size(const struct memory_bound *b, const struct budget *budget)
{
	uint64_t bound_size = memory_bound_size(b, budget);
	return MIN(bound_size + b->surplus_size, MAX(b->machine_size, bound_size));
}

void memory_bound_judge(struct memory_bound *b, struct budget *budget, uint64_t resident_size, usec_t now_us)
{
	if (is_calm(budget))
		note_surplus(b, resident_size);

	/* Script processes are not in the resident size. */
	uint64_t size = resident_size + budget_held(budget, BUDGET_KEPT);
	bool is_near = size > memory_bound_size(b, budget) - b->margin_size / 2;
	bool is_near_ceiling = size > ceiling_size(b, budget) - b->margin_size / 2;

	/* Large values can leave a hundred MiB behind between two calls. */
	bool grows_fast = size > b->fixed_size && budget_used(budget) > budget_limit(budget) / 8;

	budget->is_overdrawn = is_near_ceiling && is_tight(b);
	if (is_near || grows_fast)
		b->tight_until_us = now_us + BOUND_TIGHT_US;
	else if (now_us >= b->tight_until_us)
		b->tight_until_us = 0;
}

void memory_bound_enforce(struct memory_bound *b, struct budget *budget, usec_t now_us)
{
	/* Without requests that hold much, the size changes slowly. */
	if (now_us < b->due_us && is_calm(budget))
		return;
	b->due_us = now_us + BOUND_CALM_US;

	bool was_tight = is_tight(b);
	memory_bound_judge(b, budget, process_private_size(), now_us);
	if (was_tight != is_tight(b))
		shard_memory_keep_freed(/* keeps= */ was_tight);
}
