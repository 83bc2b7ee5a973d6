/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/leaf_tour.h"

#include "server/shard/shard.h"

struct leaf_tour {
	struct loop_item item;
	struct shard *shard; /* that it is posted to */
	struct leaf_sample *sample;
};

static void offer_trees(const struct shard *s, struct leaf_sample *sample)
{
	for (uint32_t p = s->index; p < PARTITIONS_MAX; p += s->server->shard_count) {
		uint64_t keys, bytes;
		if (tree_totals(s->node.core, (uint16_t)p, &keys, &bytes, NULL))
			leaf_sample_offer(sample, (uint16_t)p, tree_leaves(s->node.core, (uint16_t)p), keys, bytes);
	}
}

static void visit(struct loop_item *item, bool live)
{
	CLEANUP(free_ptr) struct leaf_tour *tour = container_of(item, struct leaf_tour, item);
	if (!live)
		return;

	const struct shard *s = tour->shard;
	offer_trees(s, tour->sample);
	if (s->index + 1 == s->server->shard_count) {
		leaf_sample_finish(tour->sample);
		return;
	}

	struct shard *next = s->server->shards[s->index + 1];
	tour->shard = next;
	loop_post(&next->loop, &TAKE_PTR(tour)->item);
}

void leaf_tour_start(void *server, struct leaf_sample *sample)
{
	struct shard *first = ((struct server *)server)->shards[0];
	struct leaf_tour *tour = xmalloc(sizeof *tour);
	*tour = (struct leaf_tour){.item.run = visit, .shard = first, .sample = sample};
	loop_post(&first->loop, &tour->item);
}
