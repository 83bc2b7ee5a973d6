/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/survey_health.h"

#include <kv/admin.h>

#include "cli/cluster/archive_health.h"
#include "cli/cluster/background.h"
#include "health/skew.h"

/** Whose view counts, and of which member: every peer entry of every answer. */
static void add_views(const struct survey *s, struct node_health *nodes)
{
	for (size_t i = 0; i < s->node_count; i++) {
		const struct kv_node_status *answer = s->answers[i];
		for (size_t j = 0; answer && j < answer->peer_count; j++) {
			size_t position = survey_position(s, answer->peers[j].node);
			if (position == s->node_count)
				continue;
			nodes[position].hints_pending += answer->peers[j].hints_pending;
			nodes[position].partitions_dirty += answer->peers[j].partitions_dirty;
			nodes[position].seen_down_by += answer->peers[j].state == KV_PEER_DOWN;
			nodes[position].unreached_by += answer->peers[j].link_bad;
			/* A link to a node that has just died counts as bad for a moment. */
			if (answer->peers[j].link_bad && nodes[position].answers)
				nodes[i].has_bad_link = nodes[position].has_bad_link = true;
			nodes[position].disk_slow |= answer->peers[j].degraded;
			nodes[position].disk_low |= answer->peers[j].disk_low;
		}
	}
}

/** True if most of the others that answer in its region hold the node at place AT for down. */
static bool is_cut_off_locally(const struct survey *s, const struct node_health *nodes, size_t at)
{
	uint32_t others = 0, missed_by = 0;
	for (size_t i = 0; i < s->node_count; i++) {
		const struct kv_node_status *answer = s->answers[i];
		if (i == at || !answer || !nodes[i].member || !slice_equal(nodes[i].region, nodes[at].region))
			continue;
		others++;
		for (size_t j = 0; j < answer->peer_count; j++)
			missed_by += answer->peers[j].node == s->nodes[at].index &&
				     answer->peers[j].state == KV_PEER_DOWN;
	}
	return 2 * missed_by > others;
}

/** Who is held for down by most of the others that answer. */
static void find_cut_off(const struct survey *s, struct node_health *nodes)
{
	uint32_t answering = 0;
	for (size_t i = 0; i < s->node_count; i++)
		answering += nodes[i].member && nodes[i].answers && !nodes[i].out_of_reach;
	for (size_t i = 0; i < s->node_count; i++) {
		nodes[i].cut_off =
			nodes[i].answers && 2 * nodes[i].seen_down_by > answering - !nodes[i].out_of_reach;
		nodes[i].cut_off_locally = is_cut_off_locally(s, nodes, i);
	}
}

/** The fewest delays that another member reports for the node at place I, since any one of them may be at fault itself. */
static uint32_t link_delays(const struct survey *s, const struct node_health *nodes, size_t i)
{
	uint64_t least = UINT64_MAX;
	for (size_t k = 0; k < s->node_count; k++) {
		if (k != i && nodes[k].member && s->answers[k])
			least = MIN(least, survey_peer_counter(s, k, i, "link_delays"));
	}
	return least == UINT64_MAX ? 0 : (uint32_t)least;
}

static void find_slow(const struct survey *s, struct node_health *nodes)
{
	for (size_t i = 0; i < s->node_count; i++) {
		nodes[i].starved_intervals = (uint32_t)survey_counter(s->answers[i], "starved_intervals");
		nodes[i].link_delays = link_delays(s, nodes, i);
	}
	cluster_health_find_slow(nodes, s->node_count);
}

/** Which nodes still wait for the hints of the node at place HOLDER. */
static void find_backlogs(const struct survey *s, struct node_health *nodes, size_t holder)
{
	for (size_t i = 0; i < s->node_count; i++)
		nodes[i].awaits_hints = survey_peer_counter(s, holder, i, "backlog") != 0;
}

/** Which clocks are further from those of most nodes than strong requests allow. */
static void compare_clocks(const struct survey *s, struct node_health *nodes)
{
	CLEANUP(free_ptr) int64_t *clocks = xcalloc(s->node_count + 1, sizeof *clocks);
	size_t count = 0;
	int64_t clock_ms;
	uint64_t error_ms;
	for (size_t i = 0; i < s->node_count; i++) {
		if (nodes[i].member && survey_clock(s, i, &clock_ms, &error_ms))
			clocks[count++] = clock_ms;
	}
	if (count < 2)
		return;
	int64_t agreed_ms = skew_agreed(clocks, count, KV_CLOCK_DRIFT_MAX_MS, /* preferred_ms: this machine's */ 0);
	for (size_t i = 0; i < s->node_count; i++) {
		if (nodes[i].member && survey_clock(s, i, &clock_ms, &error_ms))
			nodes[i].clock_wrong =
				(uint64_t)llabs(clock_ms - agreed_ms) > KV_CLOCK_DRIFT_MAX_MS + error_ms;
	}
}

/** The nodes of LOCATION in BITS, as positions in S. */
static struct health_row row_of(const struct survey *s, const struct kv_location *location, uint16_t bits,
				uint16_t storage[KV_ROW_MAX])
{
	struct health_row row = {.nodes = storage};
	for (uint16_t i = 0; i < location->node_count; i++) {
		size_t position = survey_position(s, location->nodes[i]);
		if ((bits >> i & 1) != 0 && position < s->node_count)
			storage[row.count++] = (uint16_t)position;
	}
	return row;
}

static enum kv_status add_partitions(struct ctl *ctl, const struct survey *s, struct cluster_health *h,
				     struct kv_error *err)
{
	for (uint32_t i = 0; i < s->cluster.partitions; i++) {
		struct kv_location at;
		uint16_t now[KV_ROW_MAX], next[KV_ROW_MAX];
		enum kv_status status = kv_locate_partition(ctl->client, i, &at, err);
		if (status != KV_OK)
			return status;
		bool moves = at.members_next != at.members;
		cluster_health_add_partition(h, row_of(s, &at, at.members, now),
					     row_of(s, &at, moves ? at.members_next : 0, next));
	}
	return KV_OK;
}

/** Whoever cannot tell of moves keeps nobody from being told of the rest. */
static void add_moves(struct ctl *ctl, struct cluster_health *h)
{
	struct kv_moves *moves;
	if (kv_moves_get(ctl->client, NULL, ctl_timeout_ms(ctl), &moves, NULL) != KV_OK)
		return;
	h->waiting = moves->waiting;
	h->paused = moves->paused;
	kv_moves_free(moves);
}

enum kv_status survey_health(struct ctl *ctl, const struct survey *s, struct node_health *nodes,
			     struct cluster_health *ret, struct kv_error *err)
{
	return survey_health_stopping(ctl, s, nodes, /* stopping= */ NULL, ret, err);
}

enum kv_status survey_health_stopping(struct ctl *ctl, const struct survey *s, struct node_health *nodes,
				      const struct node_health *stopping, struct cluster_health *ret,
				      struct kv_error *err)
{
	for (size_t i = 0; i < s->node_count; i++) {
		nodes[i].name = slice_str(s->nodes[i].name);
		nodes[i].region = slice_str(survey_region(s, i));
		nodes[i].zone = slice_str(s->nodes[i].zone);
		nodes[i].member = survey_is_member(&s->nodes[i]) && s->nodes[i].state != KV_NODE_STAGED;
		for (uint32_t k = 0; k < s->cluster.voter_count; k++)
			nodes[i].voter |= s->cluster.voters[k] == s->nodes[i].index;
		nodes[i].out_of_reach = s->out_of_reach[i];
		nodes[i].answers = s->answers[i] || s->out_of_reach[i] || s->errors[i].status == KV_NOT_READY;
		nodes[i].ready = s->answers[i] ? s->answers[i]->ready : s->out_of_reach[i];
		nodes[i].writes_stalled = survey_counter(s->answers[i], "writes_stalled") != 0;
		nodes[i].clock_wait_ms = survey_counter(s->answers[i], "clock_wait_ms");
		nodes[i].held_writes = survey_counter(s->answers[i], "held_writes");
		nodes[i].damaged = survey_counter(s->answers[i], "records_corrupt") != 0;
		nodes[i].insecure = survey_counter(s->answers[i], "insecure") != 0;
		nodes[i].unsure = s->out_of_reach[i] || survey_counter(s->answers[i], "starting") != 0 ||
				  survey_counter(s->answers[i], "disk_stalled") != 0;
		nodes[i].restart_obstacle = survey_counter(s->answers[i], "restart_obstacle");
		nodes[i].building = background_is_building(s->answers[i]);
		nodes[i].encrypts = survey_counter(s->answers[i], "encrypted_at_rest") != 0;
		nodes[i].stores_plain = s->answers[i] && !nodes[i].encrypts;
	}
	add_views(s, nodes);
	find_cut_off(s, nodes);
	find_slow(s, nodes);
	if (stopping)
		find_backlogs(s, nodes, (size_t)(stopping - nodes));
	compare_clocks(s, nodes);
	cluster_health_init(ret, nodes, s->node_count, s->cluster.replicas);
	ret->moving = s->cluster.move_count;
	ret->restore_incomplete = archive_health_of(s).restore_incomplete;
	ret->stopping = stopping;
	add_moves(ctl, ret);
	enum kv_status status = add_partitions(ctl, s, ret, err);
	if (status == KV_OK)
		cluster_health_judge(ret);
	return status;
}

int survey_exit_code(enum cluster_state state)
{
	bool good = state == CLUSTER_HEALTHY || state == CLUSTER_DEGRADED;
	return good ? 0 : status_exit_code(KV_UNAVAILABLE);
}
