/* SPDX-License-Identifier: Apache-2.0 */
/* What this node hears of the others, as health/cluster_health.h wants to know it. */
#include "server/status/status.h"

#include "health/skew.h"

_Static_assert(sizeof(node_id) == sizeof(uint16_t), "rows of the map are rows of health");
_Static_assert(NODES_MAX <= HEALTH_NODES_MAX, "every node can be judged");

/** Clocks as far as heartbeats tell: a hybrid clock may run ahead of the node's own by the drift it allows, hence twice that. */
static void compare_clocks(struct status *s)
{
	int64_t clocks[NODES_MAX];
	size_t count = 0;
	for (uint32_t i = 0; i < s->core.peer_count; i++) {
		const struct node_health *node = &s->nodes[s->core.peers[i].index];
		if (node->answers && node->ready)
			clocks[count++] = s->core.peer_ahead_ms[i];
	}
	if (count < 2)
		return;
	int64_t agreed_ms = skew_agreed(clocks, count, 2 * MAX_DRIFT_MS, /* preferred_ms: this node's */ 0);
	for (uint32_t i = 0; i < s->core.peer_count; i++)
		s->nodes[s->core.peers[i].index].clock_wrong =
			llabs(s->core.peer_ahead_ms[i] - agreed_ms) > 2 * MAX_DRIFT_MS;
}

static void fill_nodes(struct status *s)
{
	memset(s->nodes, 0, sizeof s->nodes);
	for (uint32_t i = 0; i < s->core.peer_count; i++) {
		const struct status_peer *peer = &s->core.peers[i];
		bool myself = peer->state == STATUS_PEER_MYSELF;
		/* Who is silent for a moment only is not down, nor is one of whom others hear. */
		bool silent = peer->state == STATUS_PEER_DOWN;
		s->nodes[peer->index] = (struct node_health){
			.answers = !silent || peer->link_bad,
			.ready = myself ? s->ready : true,
			.hints_pending = peer->hints_pending + s->core.peer_hints_elsewhere[i],
			.partitions_dirty = peer->partitions_dirty,
			.seen_down_by = silent && peer->link_bad,
			.unreached_by = peer->link_bad,
			.has_bad_link = peer->link_bad || s->core.peer_has_bad_link[i],
			.cut_off = silent,
			.cut_off_locally = silent,
			.disk_slow = peer->degraded,
			.disk_low = peer->disk_low,
			.unsure = s->core.peer_unsure[i],
			.building = s->core.peer_building[i],
			.awaits_hints = s->core.peer_backlog[i],
		};
	}
	for (uint32_t i = 0; s->map && i < s->map->node_count; i++) {
		enum node_state state = s->map->nodes[i].state;
		s->nodes[i].name = s->map->nodes[i].name;
		s->nodes[i].region = s->map->nodes[i].region;
		s->nodes[i].zone = s->map->nodes[i].zone;
		s->nodes[i].member = state != NODE_REMOVED && state != NODE_STAGED;
	}
	for (uint32_t i = 0; s->map && i < s->map->voter_count; i++)
		s->nodes[s->map->voters[i]].voter = true;
	if (s->index != NODE_NONE) { /* of the others only they know */
		for (uint32_t i = 0; i < s->core.peer_count; i++)
			s->nodes[s->index].has_bad_link |= s->core.peers[i].link_bad;
		s->nodes[s->index].insecure = s->numbers.insecure != 0;
		s->nodes[s->index].clock_wait_ms = s->numbers.clock_wait_ms;
		s->nodes[s->index].held_writes = s->core.held_writes;
		s->nodes[s->index].writes_stalled = s->numbers.writes_stalled != 0;
		s->nodes[s->index].restart_obstacle = s->numbers.restart_obstacle;
		s->nodes[s->index].damaged = s->core.records_corrupt != 0;
	}
	compare_clocks(s);
}

static const struct map_move *move_of(const struct map_desc *map, uint32_t partition)
{
	for (uint32_t i = 0; i < map->move_count; i++) {
		if (map->moves[i].partition == partition)
			return &map->moves[i];
	}
	return NULL;
}

static void add_partition(struct cluster_health *h, const struct map_desc *map, uint32_t partition)
{
	const struct map_move *move = move_of(map, partition);
	struct health_row row = {.nodes = map_row(map, partition), .count = map_row_size(map, partition)};
	struct health_row next = {0};
	if (move)
		next = (struct health_row){.nodes = move->new_row, .count = move->new_count};
	cluster_health_add_partition(h, row, next);
}

void status_judge(struct status *s)
{
	const struct map_desc *map = s->map;
	struct cluster_health *h = &s->health;
	fill_nodes(s);
	cluster_health_init(h, s->nodes, map ? map->node_count : 0, map ? map->replicas : 0);
	if (map) {
		h->stopping = s->index != NODE_NONE ? &s->nodes[s->index] : NULL;
		h->moving = map->move_count;
		h->waiting = s->moves.waiting;
		h->paused = s->moves.paused;
		h->restore_incomplete = s->core.restore_incomplete != 0;
		for (uint32_t i = 0; i < map->partitions; i++)
			add_partition(h, map, i);
	}
	cluster_health_judge(h);
}
