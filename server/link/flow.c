/* SPDX-License-Identifier: Apache-2.0 */
#include "server/link/flow.h"

bool flow_in_partial(struct flow_in *f, usec_t now_us)
{
	if (f->partial_us == 0)
		f->partial_us = now_us;
	return now_us >= f->partial_us + FLOW_SLOW_US;
}

void flow_out_mark(struct flow_out *f, size_t queued, usec_t now_us)
{
	KV_ASSERT(f->marked_us == 0);
	f->mark = f->written + queued;
	f->marked_us = now_us;
}

bool flow_out_sample(struct flow_out *f, size_t unacked, size_t queued, usec_t now_us)
{
	KV_ASSERT(f->marked_us != 0);

	/* With TLS, the socket has a little more than was written. */
	uint64_t acked = f->written - MIN(f->written, (uint64_t)unacked);
	bool has_moved = acked > f->acked;
	f->acked = MAX(f->acked, acked);

	if (f->acked < f->mark)
		return has_moved && now_us >= f->marked_us + FLOW_SLOW_US;

	f->marked_us = 0;
	if (flow_out_has_burst(f, queued))
		flow_out_mark(f, queued, now_us);
	return false;
}

void flow_publish(struct server_stats *stats, node_id node, usec_t now_us)
{
	if (node >= NODES_MAX)
		return;
	atomic_store(&stats->transfer_us[node], now_us);
	atomic_fetch_add(&stats->transfer_changes, 1);
}

bool flow_collect(const struct server_stats *stats, uint64_t *known, usec_t ret_seen_us[NODES_MAX])
{
	uint64_t changes = atomic_load(&stats->transfer_changes);
	if (changes == *known)
		return false;

	*known = changes;
	for (node_id node = 0; node < NODES_MAX; node++)
		ret_seen_us[node] = atomic_load(&stats->transfer_us[node]);
	return true;
}
