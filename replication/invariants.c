/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/invariants.h"

#include "replication/gc/gc_invariants.h"
#include "replication/held/held_invariants.h"
#include "replication/move/move_invariants.h"
#include "replication/replica/partition.h"
#include "replication/txn/txn_invariants.h"

const char *invariants_check(struct invariants *state, struct node_core *core)
{
	if (!core->map || !partitions_are_loaded(core))
		return NULL;
	state->partition += core->config.shard_count;
	if (state->partition + core->config.shard >= core->map->desc.partitions)
		state->partition = 0;
	uint16_t partition = (uint16_t)(state->partition + core->config.shard);
	const char *broken = acceptor_broken_invariant(core, &state->acceptor);
	broken = broken ? broken : held_broken_invariant(core);
	broken = broken ? broken : txns_broken_invariant(core);
	if (partition >= core->map->desc.partitions) /* there are more cores than partitions */
		return broken;
	broken = broken ? broken : gc_broken_invariant(core, partition);
	return broken ? broken : moves_broken_invariant(core, partition);
}
