/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/held/waiting.h"

#include "base/mutant.h"
#include "replication/held/held_store.h"
#include "replication/replica/rescue.h"

bool waiting_write_exists(const struct node_core *core, const struct waiting_scope *scope)
{
	if (!scope)
		return !held_store_is_empty(core) || (!rescues_are_done(core) && !MUTANT(markrescue));
	KV_ASSERT(scope->partition < core->map->desc.partitions);
	return held_store_blocks_purge(core, scope->partition, scope->floor) ||
	       rescue_blocks_purge(core, scope->partition, scope->floor);
}
