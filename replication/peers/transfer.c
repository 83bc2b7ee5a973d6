/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/peers/transfer.h"

#include "replication/peers/detector.h"

void transfer_note(struct node_core *core, const usec_t *seen_us)
{
	for (node_id node = 0; node < core->detector->peers_end; node++)
		core->detector->peers[node].transfer_us = MIN(seen_us[node], core->now.mono_us);
}

bool transfer_delays(const struct node_core *core, const node_id *nodes, uint32_t count, usec_t due_us)
{
	/* The message may have been dropped, on a link that never gets idle. */
	if (core->now.mono_us >= due_us + TRANSFER_DELAY_MAX_US)
		return false;

	for (uint32_t i = 0; i < count; i++) {
		KV_ASSERT(nodes[i] < NODES_MAX);
		usec_t seen_us = core->detector->peers[nodes[i]].transfer_us;
		if (seen_us != 0 && core->now.mono_us < seen_us + TRANSFER_QUIET_US)
			return true;
	}
	return false;
}

bool transfer_delays_call(const struct node_core *core, const struct core_call *call)
{
	return transfer_delays(core, &call->from, 1, call->due_us);
}
