/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/held/waiting_writes.h"

#include "base/mutant.h"
#include "replication/held/held_store.h"
#include "replication/replica/rescue.h"
#include "schema/stored.h"

_Static_assert(STORED_WAITING == (STORED_BIT(HELD) | STORED_BIT(RESCUE)), "each kind needs a case below");

static bool kind_waits(const struct node_core *core, enum stored_kind kind, const struct waiting_scope *scope)
{
	switch (kind) {
	case STORED_HELD:
		return scope ? held_store_blocks_purge(core, scope->partition, scope->floor)
			     : !held_store_is_empty(core);
	case STORED_RESCUE:
		return scope ? rescue_blocks_purge(core, scope->partition, scope->floor)
			     : !rescues_are_done(core) && !MUTANT(markrescue);
	default:
		KV_UNREACHABLE("a kind that is no waiting write");
	}
}

bool waiting_write_exists(const struct node_core *core, const struct waiting_scope *scope)
{
	KV_ASSERT(!scope || scope->partition < core->map->desc.partitions);
	for (enum stored_kind kind = 0; kind < STORED_UNKNOWN; kind++) {
		const struct stored_rules *rules = stored_rules(kind);
		bool matters = scope ? rules->purge == ON_PURGE_AWAIT : rules->mark == ON_MARK_NAME;
		if (matters && kind_waits(core, kind, scope))
			return true;
	}
	return false;
}
