/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/disk_forecast.h"

#include "cli/cluster/each_node.h"
#include "cli/cluster/survey.h"

enum { ASK_MS = 3000 }; /* every plan that replaces a dead machine waits so long for it */

struct disk_forecast_asking {
	struct ctl *ctl;
	struct kv_node *nodes;
	struct kv_moves *moves; /* NULL: not known */
	struct disk_reports *disks;
};

/** BYTES times PART / WHOLE, and at most BYTES. */
static uint64_t share(uint64_t bytes, uint64_t part, uint64_t whole)
{
	if (part == 0)
		return 0;
	return part >= whole ? bytes : (uint64_t)((double)bytes * (double)part / (double)whole);
}

static void ask(void *arg, size_t i)
{
	const struct disk_forecast_asking *a = arg;
	const struct kv_node *node = &a->nodes[i];
	struct kv_node_status *answer;
	KV_ASSERT(node->index < ARRAY_SIZE(a->disks->of));
	if (node->state == KV_NODE_REMOVED ||
	    kv_status_get(a->ctl->client, node->uuid, ASK_MS, &answer, NULL) != KV_OK)
		return;
	uint64_t copied = 0;
	for (size_t k = 0; a->moves && k < a->moves->count; k++)
		copied += a->moves->moves[k].node == node->index ? a->moves->moves[k].bytes_done : 0;
	uint64_t size = survey_counter(answer, "disk_size_bytes"), live = survey_counter(answer, "disk_live_bytes");
	uint64_t arriving = share(live, copied, survey_counter(answer, "data_bytes"));
	a->disks->of[node->index] = (struct disk_report){
		.size = size,
		.used = size - MIN(size, survey_counter(answer, "disk_free_bytes")),
		.limit = size - MIN(size, survey_counter(answer, "disk_move_reserve_bytes")),
		.held = live - arriving,
		.transient = arriving + survey_counter(answer, "disk_garbage_bytes"),
	};
	kv_node_status_free(answer);
}

void disk_reports_take(struct ctl *ctl, struct disk_reports *ret)
{
	struct disk_forecast_asking asking = {.ctl = ctl, .disks = ret};
	size_t count;
	memset(ret, 0, sizeof *ret);
	if (kv_nodes(ctl->client, &asking.nodes, &count, NULL) != KV_OK)
		return;
	if (kv_moves_get(ctl->client, NULL, ASK_MS, &asking.moves, NULL) != KV_OK)
		asking.moves = NULL;
	each_node(count, ask, &asking);
	kv_moves_free(asking.moves);
	kv_nodes_free(asking.nodes);
}

/** The mean size of the partitions that are given away. That of all partitions if no node that gives any has reported. */
static uint64_t partition_size(const struct disk_reports *disks, const struct kv_plan *plan)
{
	uint64_t given_size = 0, given = 0, held_size = 0, held = 0;
	for (size_t i = 0; i < plan->node_count; i++) {
		const struct kv_plan_node *node = &plan->nodes[i];
		const struct disk_report *disk = &disks->of[node->node];
		if (disk->size == 0 || node->before == 0)
			continue;
		given_size += share(disk->held, node->moves_out, node->before);
		given += node->moves_out;
		held_size += disk->held;
		held += node->before;
	}
	if (given > 0)
		return given_size / given;
	return held > 0 ? held_size / held : 0;
}

uint64_t disk_forecast_used(const struct disk_reports *disks, const struct kv_plan *plan,
			    const struct kv_plan_node *node)
{
	KV_ASSERT(node->node < ARRAY_SIZE(disks->of));
	const struct disk_report *disk = &disks->of[node->node];
	if (node->moves_in == 0 && node->moves_out == 0)
		return disk->used;
	uint64_t freed = disk->transient + share(disk->held, node->moves_out, node->before);
	return disk->used - MIN(disk->used, freed) + node->moves_in * partition_size(disks, plan);
}

uint64_t disk_forecast_missing(const struct disk_reports *disks, const struct kv_plan *plan,
			       const struct kv_plan_node *node)
{
	uint64_t used = disk_forecast_used(disks, plan, node);
	const struct disk_report *disk = &disks->of[node->node];
	return disk->size == 0 || node->moves_in == 0 ? 0 : used - MIN(used, disk->limit);
}
