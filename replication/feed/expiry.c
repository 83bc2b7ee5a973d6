/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/feed/expiry.h"

#include "base/hash.h"
#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/feed/feed.h"
#include "replication/op/op.h"
#include "replication/tree/tree.h"

#define NOT_DUE UINT64_MAX

struct expiry_partition {
	struct iheap_item item; /* no later than the earliest leaf */
	uint16_t number;
	uint64_t due_ms[LEAVES_PER_PARTITION];
};

static void forget(struct expiry *e, struct expiry_partition *p)
{
	iheap_remove(&e->due, &p->item);
	e->of[p->number] = NULL;
	free(p);
}

void expiry_release(struct node_core *core)
{
	struct expiry *e = &core->feed->expiry;
	for (struct iheap_item *item; (item = iheap_first(&e->due));)
		forget(e, container_of(item, struct expiry_partition, item));
	iheap_release(&e->due);
	e->due = (struct iheap){0};
	free(TAKE_PTR(e->of));
	e->surveys = false;
}

static void set_due(struct node_core *core, uint16_t partition, uint16_t leaf, uint64_t due_ms)
{
	struct expiry *e = &core->feed->expiry;
	if (!e->of)
		return;
	struct expiry_partition *p = e->of[partition];
	if (!p) {
		p = e->of[partition] = xcalloc(1, sizeof *p);
		p->number = partition;
		memset(p->due_ms, 0xFF, sizeof p->due_ms);
		iheap_add(&e->due, &p->item, due_ms);
	}
	p->due_ms[leaf] = MIN(p->due_ms[leaf], due_ms);
	if (due_ms < p->item.key)
		iheap_set(&e->due, &p->item, due_ms);
}

/** This replica's position among those of PARTITION; -1 if it is none. */
static int position_in(const struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	return row_position(&row, core->self);
}

/** When this replica reads a key that expires at EXPIRES_MS. */
static uint64_t turn_ms(const struct node_core *core, uint16_t partition, uint64_t expires_ms)
{
	return expires_ms + (uint64_t)MAX(position_in(core, partition), 0) * EXPIRY_TURN_MS;
}

static bool has_quota(const struct node_core *core, uint32_t number)
{
	const struct catalog_bucket *bucket =
		core->feed->expiry.quotas != 0 ? catalog_bucket_numbered(core->catalog, number) : NULL;
	return bucket && bucket->policy.quota_bytes != 0;
}

void expiry_stored(struct node_core *core, const struct disk_key *key, uint64_t expires_ms)
{
	if (journal_find(core, key->bucket) || has_quota(core, key->bucket))
		set_due(core, key->partition, key->leaf, turn_ms(core, key->partition, expires_ms));
}

bool expiry_is_needed(const struct node_core *core)
{
	return core->feed->journals.active.count > 0 || core->feed->expiry.quotas != 0;
}

void expiry_set_catalog(struct node_core *core)
{
	const struct catalog *c = core->catalog;
	uint64_t before = core->feed->expiry.quotas, quotas = 0;
	for (uint32_t i = 0; i < c->bucket_count; i++) {
		if (c->buckets[i].policy.quota_bytes != 0)
			quotas = hash_u64(quotas + c->buckets[i].number) | 1;
	}
	core->feed->expiry.quotas = quotas;
	if (quotas != 0 && quotas != before)
		expiry_survey(core);
}

void expiry_survey(struct node_core *core)
{
	struct expiry *e = &core->feed->expiry;
	if (!e->of)
		e->of = xcalloc(core->map->desc.partitions, sizeof(struct expiry_partition *));
	e->surveys = !MUTANT(feedoldttl);
	e->survey_next = core->config.shard;
}

static void survey_some(struct node_core *core)
{
	struct expiry *e = &core->feed->expiry;
	for (uint32_t looked = 0; e->surveys && looked < EXPIRY_SURVEY_MAX; looked++) {
		e->surveys = e->survey_next < core->map->desc.partitions;
		uint16_t partition = (uint16_t)e->survey_next;
		if (e->surveys && position_in(core, partition) >= 0) {
			const struct tree_leaf *leaves = tree_leaves(core, partition);
			if (!leaves)
				return; /* it is being loaded */
			for (uint32_t leaf = 0; leaf < LEAVES_PER_PARTITION; leaf++) {
				/* Now, not 0: a TTL that has just ended must not wait for all of these. */
				if (leaves[leaf].ending > 0)
					set_due(core, partition, (uint16_t)leaf, hlc_ms(core_clock(core)));
			}
		}
		e->survey_next += core->config.shard_count;
	}
}

static void on_read(struct node_core *core, const struct op *op, bool complete)
{
	(void)complete; /* the next scan of the leaf tells */
	core->feed->expiry.reads--;
}

static void look_at(struct node_core *core, const struct disk_key *key, const struct record *rec)
{
	struct expiry *e = &core->feed->expiry;
	if (rec->tombstone || rec->expires_ms == 0)
		return;
	const struct journal *j = journal_find(core, key->bucket);
	if (!(j && journal_covers_expiry(j, rec->expires_ms)) && !has_quota(core, key->bucket))
		return;
	uint64_t now_ms = hlc_ms(core_clock(core)), due_ms = turn_ms(core, key->partition, rec->expires_ms);
	if (due_ms <= now_ms) {
		due_ms = now_ms + EXPIRY_AGAIN_MS;
		if (e->reads < 2 * EXPIRY_READS_MAX &&
		    op_stabilize(core, key->bucket, key->key, /* every= */ false, on_read, e))
			e->reads++;
	}
	set_due(core, key->partition, key->leaf, due_ms);
}

static disk_scan_fn on_leaf;
static void start_due(struct node_core *core);

static void scan_leaf(struct node_core *core, struct expiry_scan *s, const struct disk_key *after)
{
	struct disk_scan scan = {.table = DISK_DATA,
				 .partition = s->partition,
				 .one_leaf = true,
				 .leaf = s->leaf,
				 .has_after = after != NULL,
				 .rows_max = TREE_BUILD_ROWS,
				 .bytes_max = SCAN_SIZE_MAX};
	if (after) {
		scan.after = *after;
		scan.after.key = actions_copy_slice(core->out, after->key);
	}
	s->running = true;
	core_scan(core, &scan, on_leaf, s);
}

static void on_leaf(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count, bool done)
{
	struct expiry_scan *s = owner;
	s->running = false;
	for (uint32_t i = 0; i < count; i++) {
		struct record rec;
		if (record_peek(rows[i].value, &rec) != KV_OK) {
			core_stop(core, KV_CORRUPT, RECORD_CORRUPT_TEXT);
			return;
		}
		look_at(core, &rows[i].key, &rec);
	}
	if (!done && count > 0)
		scan_leaf(core, s, &rows[count - 1].key);
	else
		start_due(core);
}

/** Takes a leaf that is due into S. False if there is none. */
static bool take_due(struct node_core *core, struct expiry_scan *s)
{
	struct expiry *e = &core->feed->expiry;
	uint64_t now_ms = hlc_ms(core_clock(core));
	struct iheap_item *item;
	while ((item = iheap_first(&e->due)) && item->key <= now_ms) {
		struct expiry_partition *p = container_of(item, struct expiry_partition, item);
		uint32_t first = 0;
		for (uint32_t leaf = 1; leaf < LEAVES_PER_PARTITION; leaf++)
			first = p->due_ms[leaf] < p->due_ms[first] ? leaf : first;
		if (p->due_ms[first] == NOT_DUE || position_in(core, p->number) < 0) {
			forget(e, p);
		} else if (p->due_ms[first] > item->key) {
			iheap_set(&e->due, item, p->due_ms[first]);
		} else {
			p->due_ms[first] = NOT_DUE;
			s->partition = p->number;
			s->leaf = (uint16_t)first;
			return true;
		}
	}
	return false;
}

static void start_due(struct node_core *core)
{
	struct expiry *e = &core->feed->expiry;
	if (e->reads >= EXPIRY_READS_MAX || !core_is_ready(core))
		return;
	for (uint32_t i = 0; i < EXPIRY_SCANS_MAX; i++) {
		if (e->scans[i].running)
			continue;
		if (!take_due(core, &e->scans[i]))
			return;
		scan_leaf(core, &e->scans[i], NULL);
	}
}

void expiry_tick(struct node_core *core)
{
	if (!core->feed->expiry.of)
		return;
	if (!expiry_is_needed(core)) {
		expiry_release(core);
		return;
	}
	survey_some(core);
	start_due(core);
}
