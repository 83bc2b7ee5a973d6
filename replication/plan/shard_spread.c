/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/plan/shard_spread.h"

#include "base/hash.h"
#include "replication/model/cluster_map.h"

enum {
	SHARE_MIN = 8,      /* from this even share on, each shard is to have half of it */
	STARVED_COST = 256, /* of each partition that a shard lacks of that half */
	SHARD_CELLS = SHARDS_MAX * (SHARDS_MAX + 1) / 2,
};

/* Work is counted in steps. A look at one partition is one, and takes some 20 ns. */
enum {
	PARTITION_STEPS = 2048, /* for each partition of the table; wishes get half */
	TRIAL_STEPS = 16,       /* of working out the gain of a swap */
	WISH_STEPS = 512,       /* for a shard that has its half, */
	WISH_OFFER_STEPS = 64,  /* and for each partition that it might take */
};

/** What a node holds, for each number of shards. */
struct holding {
	uint32_t load;
	uint32_t shards_max;             /* with more shards, nothing is asked; 0 unless it changes */
	uint16_t needed[SHARDS_MAX + 1]; /* of each shard */
	uint16_t wished[SHARDS_MAX + 1]; /* the same; no less */
	uint16_t counts[SHARD_CELLS];    /* by cell_of */
	uint16_t *partitions;            /* load of them, in any order */
	bool changes;                    /* it gains or loses a partition by the table */
};

struct spread {
	const struct shard_spread_input *in;
	node_id *rows;
	struct holding *of[NODES_MAX]; /* NULL: the node holds nothing */
	uint32_t steps;
};

/* ---- costs ---- */

static uint32_t cell_of(uint32_t shards, uint32_t partition)
{
	return shards * (shards - 1) / 2 + partition % shards;
}

/** The wish is 7/8 of the share less 2. That is more than half from SHARE_MIN on, which leaves a margin for later plans, which may have little choice. */
static void set_aims(struct holding *h)
{
	h->shards_max = h->load < 2 * SHARE_MIN ? 0 : MIN(h->load / (SHARE_MIN / 2), SHARDS_MAX);
	for (uint32_t shards = 2; shards <= h->shards_max; shards++) {
		if (h->load >= SHARE_MIN * shards)
			h->needed[shards] = (uint16_t)((h->load + 2 * shards - 1) / (2 * shards));
		h->wished[shards] = (uint16_t)((7 * h->load + 8 * shards - 1) / (8 * shards) - 2);
		KV_ASSERT(h->needed[shards] <= h->wished[shards]);
	}
}

/** By how much the cost of one of SHARDS falls when it grows from COUNT partitions by one. */
static int32_t worth_of_next(const struct holding *h, uint32_t shards, uint32_t count)
{
	if (count >= h->wished[shards])
		return 0;
	return (int32_t)(h->wished[shards] - count) + (count < h->needed[shards] ? STARVED_COST : 0);
}

/** By how much the costs of H fall if it takes one partition and gives another. */
static int32_t gain_of(const struct holding *h, uint32_t taken, uint32_t given)
{
	int32_t gain = 0;
	for (uint32_t shards = 2; shards <= h->shards_max; shards++) {
		uint32_t to = cell_of(shards, taken), from = cell_of(shards, given);
		if (to != from)
			gain += worth_of_next(h, shards, h->counts[to]) -
				worth_of_next(h, shards, h->counts[from] - 1u);
	}
	return gain;
}

/* ---- swaps ---- */

static node_id *row_at(const struct spread *s, uint32_t partition)
{
	return s->rows + (size_t)partition * s->in->replicas;
}

static bool had(const struct spread *s, node_id node, uint32_t partition)
{
	const struct shard_spread_input *in = s->in;
	return in->old_rows && row_has(in->old_rows + (size_t)partition * in->old_width, in->old_width, node);
}

/** How many more replicas are copied if TO gets the partition in place of FROM: -1, 0 or 1. */
static int32_t added_copies(const struct spread *s, uint32_t partition, node_id from, node_id to)
{
	if (had(s, from, partition) == had(s, to, partition))
		return 0;
	return had(s, from, partition) ? 1 : -1;
}

static bool may_pass(const struct spread *s, uint32_t partition, node_id from, node_id to)
{
	const node_id *row = row_at(s, partition);
	const uint8_t *zones = s->in->zones;
	uint32_t mates_of_from = 0, mates_of_to = 0;
	for (uint32_t i = 0; i < s->in->replicas; i++) {
		if (row[i] == to)
			return false;
		mates_of_from += row[i] != from && zones[row[i]] == zones[from];
		mates_of_to += row[i] != from && zones[row[i]] == zones[to];
	}
	return mates_of_to <= mates_of_from;
}

static void trade(struct spread *s, node_id node, uint32_t taken, uint32_t given, node_id other)
{
	struct holding *h = s->of[node];
	for (uint32_t shards = 2; shards <= h->shards_max; shards++) {
		h->counts[cell_of(shards, taken)]++;
		h->counts[cell_of(shards, given)]--;
	}

	uint32_t at = 0;
	while (h->partitions[at] != given)
		at++;
	KV_ASSERT(at < h->load);
	h->partitions[at] = (uint16_t)taken;

	node_id *cell = row_at(s, given);
	while (*cell != node)
		cell++;
	*cell = other;
}

/** Searches begin anywhere. Otherwise the same nodes would come to share the same partitions. */
static uint32_t any_below(const struct spread *s, uint32_t count) { return (uint32_t)(hash_u64(s->steps) % count); }

/** Looks for a partition that NODE can give to OTHER for WANTED, until the steps reach STEPS_END. True if they have swapped. */
static bool swap_for(struct spread *s, node_id node, uint32_t wanted, node_id other, uint32_t steps_end)
{
	const struct holding *h = s->of[node];
	if (!s->of[other]->changes || !may_pass(s, wanted, other, node))
		return false;

	int32_t copies = added_copies(s, wanted, other, node);
	uint32_t first = any_below(s, h->load);
	for (uint32_t i = 0; i < h->load && s->steps < steps_end; i++) {
		uint32_t given = h->partitions[(first + i) % h->load];
		s->steps++;
		if (copies + added_copies(s, given, node, other) > 0 || !may_pass(s, given, node, other))
			continue;

		s->steps += TRIAL_STEPS;
		if (gain_of(h, wanted, given) + gain_of(s->of[other], given, wanted) <= 0)
			continue;

		trade(s, node, wanted, given, other);
		trade(s, other, given, wanted, node);
		return true;
	}
	return false;
}

/** Gets one more partition for SHARD of NODE's SHARDS. False if no swap was found. Only a THOROUGH search tries them all. */
static bool feed(struct spread *s, node_id node, uint32_t shards, uint32_t shard, bool thorough)
{
	uint32_t steps_max = s->in->partitions * PARTITION_STEPS;
	uint32_t steps_end = thorough ? steps_max : MIN(s->steps + WISH_STEPS, steps_max / 2);
	uint32_t replicas = s->in->replicas, cells = (s->in->partitions - shard + shards - 1) / shards * replicas;
	uint32_t first = any_below(s, cells);
	for (uint32_t i = 0; i < cells && s->steps < steps_end; i++) {
		uint32_t cell = (first + i) % cells, wanted = shard + cell / replicas * shards;
		node_id other = row_at(s, wanted)[cell % replicas];

		/* A node gives away partitions that are neighbours on its disk. A mere wish of another node does not scatter them. */
		s->steps++;
		if (!thorough && added_copies(s, wanted, other, node) > 0)
			continue;

		if (swap_for(s, node, wanted, other, thorough ? steps_end : s->steps + WISH_OFFER_STEPS))
			return true;
	}
	return false;
}

static bool feed_all(struct spread *s, node_id node, uint32_t shards, bool thorough)
{
	const struct holding *h = s->of[node];
	uint32_t aim = thorough ? h->needed[shards] : h->wished[shards];
	bool has_swapped = false;
	for (uint32_t shard = 0; shard < shards; shard++) {
		while (h->counts[cell_of(shards, shard)] < aim && feed(s, node, shards, shard, thorough))
			has_swapped = true;
	}
	return has_swapped;
}

/** Aims at what the shards need if THOROUGH, and else at what they wish. Few shards are the most common, and come first. True if it swapped. */
static bool improve(struct spread *s, bool thorough)
{
	bool has_swapped = false;
	for (uint32_t shards = 2; shards <= SHARDS_MAX; shards++) {
		for (node_id node = 0; node < NODES_MAX; node++) {
			const struct holding *h = s->of[node];
			if (h && shards <= h->shards_max)
				has_swapped |= feed_all(s, node, shards, thorough);
		}
	}
	return has_swapped;
}

/* ---- the table ---- */

static void find_holdings(struct spread *s)
{
	const struct shard_spread_input *in = s->in;
	for (uint32_t cell = 0; cell < in->partitions * in->replicas; cell++) {
		node_id node = s->rows[cell];
		uint32_t partition = cell / in->replicas;
		KV_ASSERT(node < NODES_MAX);
		if (!s->of[node]) {
			s->of[node] = xcalloc(1, sizeof *s->of[node]);
			s->of[node]->partitions = xmalloc(in->partitions * sizeof(uint16_t));
		}

		struct holding *h = s->of[node];
		h->partitions[h->load++] = (uint16_t)partition;
		h->changes |= !had(s, node, partition);
	}

	for (uint32_t cell = 0; in->old_rows && cell < in->partitions * in->old_width; cell++) {
		node_id node = in->old_rows[cell];
		if (node < NODES_MAX && s->of[node])
			s->of[node]->changes |= !row_has(row_at(s, cell / in->old_width), in->replicas, node);
	}
}

static void count_shards(struct holding *h)
{
	set_aims(h);
	for (uint32_t shards = 2; shards <= h->shards_max; shards++) {
		for (uint32_t i = 0; i < h->load; i++)
			h->counts[cell_of(shards, h->partitions[i])]++;
	}
}

void shard_spread(const struct shard_spread_input *in, node_id *rows)
{
	struct spread s = {.in = in, .rows = rows};
	find_holdings(&s);
	for (node_id node = 0; node < NODES_MAX; node++) {
		if (s.of[node] && s.of[node]->changes)
			count_shards(s.of[node]);
	}

	(void)improve(&s, /* thorough= */ false);
	while (improve(&s, /* thorough= */ true))
		;

	for (node_id node = 0; node < NODES_MAX; node++) {
		if (s.of[node])
			free(s.of[node]->partitions);
		free(s.of[node]);
	}
}
