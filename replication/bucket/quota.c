/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/bucket/quota.h"

#include "replication/bucket/census.h"

struct quota {
	uint32_t bucket;
	uint64_t limit;
	uint64_t total;             /* of the cluster, at the last census */
	int64_t growth;             /* of this core's partitions, which the total does not contain */
	int64_t counted;            /* the part of it that the next total will contain */
	uint64_t reserved;          /* by writes in flight */
	uint64_t landed;            /* the part of that which is taken to be in `growth` already */
	uint64_t committed;         /* by transactions, and neither in `growth` nor in the total */
	uint64_t committed_counted; /* the part of that which the next total will contain */
	int64_t unlanded;           /* this core's held writes and losers, as the total contains them, */
	int64_t unlanded_counted;   /* and as the next one will */
	usec_t tight_until_us;      /* a write has lately not fitted */
};

void quotas_release(struct node_core *core)
{
	free(core->quotas->items);
	*core->quotas = (struct quotas){0};
}

static struct quota *find(const struct quotas *all, uint32_t bucket)
{
	uint32_t low = 0, high = all->count;
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (all->items[middle].bucket == bucket)
			return &all->items[middle];
		if (all->items[middle].bucket < bucket)
			low = middle + 1;
		else
			high = middle;
	}
	return NULL;
}

/** The cluster holds at least what this core holds. */
static void take_own_share(struct node_core *core)
{
	struct quotas *all = core->quotas;
	const struct usage_sums *own = census_own(core);
	all->spread = core->map->desc.partitions / MAX(own->partitions, 1u);
	for (uint32_t i = 0; i < own->count; i++) {
		struct quota *q = find(all, own->rows[i].bucket);
		if (q && q->total == 0 && q->growth == 0)
			q->total = own->rows[i].bytes;
	}
}

void quotas_set_catalog(struct node_core *core)
{
	const struct catalog *c = core->catalog;
	KV_ASSERT(c && core->map);
	struct quotas *all = core->quotas, before = *all;
	bool added = false;
	all->items = xcalloc(c->bucket_count + 1, sizeof *all->items);
	all->count = 0;
	for (uint32_t i = 0; i < c->bucket_count; i++) {
		const struct catalog_bucket *bucket = catalog_bucket_in_order(c, i);
		if (bucket->policy.quota_bytes == 0)
			continue;
		const struct quota *known = find(&before, bucket->number);
		struct quota *q = &all->items[all->count++];
		*q = known ? *known : (struct quota){.bucket = bucket->number};
		q->limit = bucket->policy.quota_bytes;
		added |= !known;
	}
	free(before.items);
	core->hooks.reserve = all->count > 0 ? quota_reserve : NULL;
	if (!added)
		return;
	take_own_share(core);
	all->urgent = true;
	quotas_tick(core);
}

/** What this core has stored or holds, and the total does not contain. */
static int64_t uncounted(const struct node_core *core, const struct quota *q)
{
	return q->growth + tally_get(&core->unlanded, q->bucket) - q->unlanded;
}

/** Asks for a total soon if this core's growth, extrapolated to the cluster, has used half of the room. */
static void check_growth(struct node_core *core, const struct quota *q)
{
	uint64_t room = q->limit - MIN(q->limit, q->total);
	int64_t growth = uncounted(core, q);
	if (growth > 0 && (uint64_t)growth * core->quotas->spread > room / 2)
		core->quotas->urgent = true;
}

void quotas_tick(struct node_core *core)
{
	struct quotas *all = core->quotas;
	for (uint32_t i = 0; i < all->count && core->unlanded.entries.size > 0; i++)
		check_growth(core, &all->items[i]);

	bool due = core->now.mono_us >= all->asked_us + QUOTA_REFRESH_US;
	if (all->count == 0 || !(due || (all->urgent && !all->asking)))
		return;
	all->asked_us = core->now.mono_us;
	all->asking = true;
	all->urgent = false;
	census_ask_total(core);
}

static void take_totals(struct node_core *core, const struct msg_usage *usage)
{
	struct quotas *all = core->quotas;
	all->asking = false;
	for (uint32_t i = 0; i < all->count; i++) {
		struct quota *q = &all->items[i];
		q->growth -= q->counted;
		q->committed -= MIN(q->committed, q->committed_counted);
		q->committed_counted = 0;
		q->counted = 0;
		q->unlanded = q->unlanded_counted;
		q->total = 0;
	}
	struct reader in = reader_of(usage->rows);
	struct usage_row row;
	while (usage_row_take(&in, &row)) {
		struct quota *q = find(all, row.bucket);
		if (q)
			q->total = MIN(row.bytes, (uint64_t)INT64_MAX / 2);
	}

	/* Held deletes make a bucket smaller. */
	for (in = reader_of(usage->unlanded); usage_row_take(&in, &row);) {
		struct quota *q = find(all, row.bucket);
		int64_t bytes = MIN((int64_t)row.bytes, INT64_MAX / 4);
		if (q)
			q->total = (uint64_t)MAX((int64_t)q->total + bytes, (int64_t)0);
	}
}

void quotas_hear(struct node_core *core, const struct msg *m)
{
	struct quotas *all = core->quotas;
	KV_ASSERT(m->opcode == OP_CENSUS);
	if (all->count == 0 || m->reply != m->usage.total)
		return;
	if (m->reply) {
		take_totals(core, &m->usage);
		return;
	}
	all->spread = core->map->desc.partitions / MAX(census_own(core)->partitions, 1u);
	for (uint32_t i = 0; i < all->count; i++) {
		all->items[i].counted = all->items[i].growth;
		all->items[i].committed_counted = all->items[i].committed;
		all->items[i].unlanded_counted = tally_get(&core->unlanded, all->items[i].bucket);
	}
}

/** BYTES more are stored, which as a rule this core has admitted. They must not count twice. */
static void land(struct quota *q, uint64_t bytes)
{
	uint64_t unlocked = MIN(q->committed, bytes);
	q->committed -= unlocked;
	q->landed = MIN(q->reserved, q->landed + (bytes - unlocked));
}

void quotas_grown(struct node_core *core, uint16_t partition, uint32_t bucket, int64_t bytes)
{
	struct quotas *all = core->quotas;
	struct quota *q = find(all, bucket);
	if (!q || !core_holds_whole(core, partition)) /* what a move copies is in the total already */
		return;
	q->growth += bytes;
	land(q, (uint64_t)MAX(bytes, (int64_t)0));
	check_growth(core, q);
}

bool quotas_are_tight(const struct node_core *core)
{
	const struct quotas *all = core->quotas;
	for (uint32_t i = 0; i < all->count; i++) {
		const struct quota *q = &all->items[i];
		if (q->total > q->limit / 2 || core->now.mono_us < q->tight_until_us)
			return true;
	}
	return false;
}

uint64_t quota_used(const struct node_core *core, uint32_t bucket)
{
	const struct quota *q = find(core->quotas, bucket);
	return q ? q->total : 0;
}

bool quota_is_set(const struct node_core *core, uint32_t bucket) { return find(core->quotas, bucket) != NULL; }

bool quota_reserve(struct node_core *core, uint32_t bucket, int64_t bytes, uint32_t *held)
{
	struct quota *q = find(core->quotas, bucket);
	uint64_t returned = *held;
	*held = 0;
	if (!q)
		return true;
	/* The quota may have been removed and set again since the reservation. */
	q->reserved -= MIN(q->reserved, returned);
	q->landed -= MIN(q->landed, returned);
	KV_ASSERT(q->landed <= q->reserved && bytes <= UINT32_MAX);
	if (bytes <= 0)
		return true;
	uint64_t stored = (uint64_t)MAX((int64_t)q->total + uncounted(core, q), (int64_t)0);
	if (stored + q->committed + (q->reserved - q->landed) + (uint64_t)bytes > q->limit) {
		core->quotas->urgent = true; /* others may have deleted keys */
		q->tight_until_us = core->now.mono_us + QUOTA_REFRESH_US;
		return false;
	}
	*held = (uint32_t)bytes;
	q->reserved += *held;
	return true;
}

void quota_committed(struct node_core *core, uint32_t bucket, int64_t bytes)
{
	struct quota *q = find(core->quotas, bucket);
	if (q)
		q->committed = (uint64_t)MAX((int64_t)q->committed + bytes, (int64_t)0);
}
