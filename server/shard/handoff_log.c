/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/handoff_log.h"

#include "base/klog.h"
#include "replication/peers/detector.h"
#include "server/shard/shard.h"

#define LASTING_US (5 * USEC_PER_SEC) /* hints for a node that is up are logged after this long */

void handoff_log_count(struct handoff_log *log, const struct core_stats *shard)
{
	for (uint32_t i = 0; i < shard->peer_count; i++) {
		const struct status_peer *peer = &shard->peers[i];
		KV_ASSERT(peer->index < NODES_MAX);
		struct handoff_target *t = &log->targets[peer->index];
		t->hints += peer->hints_pending;
		t->partitions += peer->partitions_dirty;
		t->is_away |= peer->state == PEER_SUSPECT || peer->state == PEER_DOWN;
	}
}

static bool is_owed(const struct handoff_target *t) { return t->hints > 0 || t->partitions > 0; }

static void log_target(const struct handoff_target *t, struct server *server, node_id index, usec_t now_us)
{
	CLEANUP(arena_release) struct arena arena = ARENA_INIT(SIZE_MAX / 2);
	const struct map_desc *map = shard_map_copy(server->shards[0], &arena);
	if (!map || index >= map->node_count)
		return;

	const struct map_node *node = &map->nodes[index];
	if (is_owed(t))
		log_info("hints.kept", L_BYTES("target", node->name), L_U64("hints", t->hints),
			 L_U64("partitions", t->partitions));
	else if (node->state == NODE_REMOVED)
		log_info("hints.dropped", L_BYTES("target", node->name), L_U64("hints", t->hints_max));
	else
		log_info("hints.delivered", L_BYTES("target", node->name), L_U64("hints", t->hints_max),
			 L_U64("partitions", t->partitions_max), L_U64("kept_us", now_us - t->since_us));
}

void handoff_log_write(struct handoff_log *log, struct server *server, usec_t now_us)
{
	for (node_id i = 0; i < NODES_MAX; i++) {
		struct handoff_target *t = &log->targets[i];
		if (!is_owed(t)) {
			if (t->logged)
				log_target(t, server, i, now_us);
			*t = (struct handoff_target){0};
			continue;
		}

		if (t->since_us == 0)
			t->since_us = now_us;
		if (!t->logged && (t->is_away || now_us >= t->since_us + LASTING_US)) {
			log_target(t, server, i, now_us);
			t->logged = true;
		}

		t->hints_max = MAX(t->hints_max, t->hints);
		t->partitions_max = MAX(t->partitions_max, t->partitions);
		t->hints = t->partitions = 0;
		t->is_away = false;
	}
}
