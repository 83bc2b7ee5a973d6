/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/op_rescue.h"

#include "replication/op/op.h"
#include "replication/peers/distance.h"
#include "replication/replica/replica_limits.h"
#include "replication/replica/rescue.h"

#define LULL_US (1 * USEC_PER_SEC) /* without a rescue, until upkeep is taken to need none */

static void finished(struct node_core *core, const struct op *op, bool complete)
{
	/* A ballot takes two round trips. */
	const struct rescue *r = op->task.owner;
	if (complete)
		window_note(core, &core->rescues->window, 2 * distance_quorum_us(core, &op->row), r->bytes->size);

	/* A backlog does not wait for the next tick. */
	if (rescue_ended(core, op->task.owner, complete) && core->rescues->entries.count > RESCUE_RUNNING_MAX)
		op_rescue_tick(core);
}

/** The window stays below the share of the operations from which all upkeep yields to clients (core_yields). */
static bool has_room(const struct node_core *core)
{
	const struct rescues *all = core->rescues;
	if (all->running < RESCUE_RUNNING_MAX)
		return true;

	return all->running <
	       MIN(window_count(core, &all->window, RESCUE_RUNNING_MAX), (uint64_t)core->config.ops_max / 5);
}

void op_rescue_tick(struct node_core *core)
{
	struct rescue *r;
	while (has_room(core) && (r = rescue_next(core))) {
		struct op *op =
			op_finish_eventual(core, r->bucket, blob_slice(r->key), &r->rec, r->bytes, finished, r);
		if (!op)
			return;

		/* Local reads find the saved write here, so it stays until they would find its record. */
		op->task.for_region = core->map->desc.region_count > 0;
		rescue_begun(core, r);
	}
}

uint32_t op_rescue_spare_count(const struct node_core *core)
{
	if (core->rescues->entries.count == 0 && core->now.mono_us >= core->rescues->last_ended_us + LULL_US)
		return UINT32_MAX;

	size_t most = RESCUE_ENTRIES_MAX / 2;
	return (uint32_t)(most - MIN(core->rescues->entries.count, most));
}
