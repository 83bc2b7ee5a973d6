/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/lock_recovery.h"

#include "base/feature.h"
#include "replication/core/actions.h"
#include "replication/core/page.h"
#include "replication/model/deletion_list.h"
#include "replication/model/intent.h"
#include "replication/replica/due_walk.h"
#include "replication/replica/replica.h"
#include "replication/tree/tree.h"
#include "replication/txn/lock_queue.h"
#include "replication/txn/txns.h"

static bool may_have_locks(const struct node_core *core, uint32_t number)
{
	const struct catalog_bucket *bucket = catalog_bucket_numbered(core->catalog, number);
	return number == TXN_BUCKET || (bucket && bucket->policy.strong_writes);
}

/** USAGE is NULL if the partition's buckets were not counted. */
static bool is_worth_reading(const struct node_core *core, const struct tree_usage *usage)
{
	for (uint32_t i = 0; usage && i < usage->count; i++) {
		if (may_have_locks(core, usage->entries[i].bucket))
			return true;
	}
	return !usage;
}

static disk_scan_fn txn_search_scan_done;

/** Continues at the cursor. LEAF is NULL for the whole partition. */
static void read_rows(struct node_core *core, uint16_t partition, const uint16_t *leaf)
{
	struct lock_recovery *s = &core->txns->search;
	struct disk_scan scan = {.table = DISK_DATA,
				 .chore = CHORE_SWEEP,
				 .partition = partition,
				 .rows_max = TXN_SEARCH_ROWS,
				 .bytes_max = SCAN_SIZE_MAX};
	bool found = page_seek(blob_slice(s->cursor), &scan);
	KV_ASSERT(found);
	if (leaf) {
		scan.one_leaf = true;
		scan.leaf = *leaf;
	}
	actions_hold(core->out, s->cursor);
	s->scanning = true;
	core_scan(core, &scan, txn_search_scan_done, NULL);
}

/** The next leaf that may have heads: that of the common tag, and then one in each partition of this core (deletion_list.h). */
static struct place leaf_of_heads(const struct node_core *core)
{
	uint32_t passed = core->txns->search.leaves_passed;
	if (passed == 0)
		return core_locate(core, slice_str(DELETION_HEAD_PREFIX));
	return (struct place){.partition = (uint16_t)(core->config.shard + (passed - 1) * core->config.shard_count),
			      .leaf = DELETION_LEAF};
}

static bool may_have_heads(const struct node_core *core, struct place place)
{
	if (place.partition % core->config.shard_count != core->config.shard)
		return false;
	const struct tree_leaf *leaves = tree_leaves(core, place.partition);
	return !leaves ||
	       (leaves[place.leaf].keys > 0 && is_worth_reading(core, tree_usage_of(core, place.partition)));
}

/**
 * No request meets a deletion list, as one meets a lock, so its keys would stay until the search came by. These leaves are about a
 * thousandth of the data, so one read follows another, without waiting for a tick or a tree.
 */
static void search_heads(struct node_core *core)
{
	struct lock_recovery *s = &core->txns->search;
	for (;; s->leaves_passed++) {
		const struct place place = leaf_of_heads(core);
		s->has_heads = place.partition >= core->map->desc.partitions ||
			       (s->leaves_passed > 0 && core->map->desc.feature_level < FEATURE_PLACED_KEYS);
		if (s->has_heads)
			return;
		if (s->cursor || may_have_heads(core, place)) {
			read_rows(core, place.partition, &place.leaf);
			return;
		}
	}
}

static void on_unfinished(struct node_core *core, void *owner, const struct due_visit *visit)
{
	if (COVER_IF(may_have_locks(core, visit->key->bucket), txn_found_in_index))
		lock_queue_note(core, visit->key->bucket, visit->key->key, visit->rec);
}

static uint32_t current_partition(const struct node_core *core)
{
	return core->config.shard + core->txns->search.passed * core->config.shard_count;
}

/** If the walk was cut short or has met a damaged row, the next tick begins again. */
static void on_walk_paused(struct node_core *core, void *owner, bool more, uint64_t next_ms)
{
	struct lock_recovery *s = &core->txns->search;
	bool is_complete = due_is_complete(core, (uint16_t)current_partition(core));
	if (more && is_complete) {
		due_walk_on(core, s->walk);
		return;
	}
	due_walk_end(core, TAKE_PTR(s->walk));
	s->scanning = false;
	s->passed += is_complete && next_ms != 0;
}

static void search_partition(struct node_core *core, uint16_t partition)
{
	struct lock_recovery *s = &core->txns->search;
	bool serves = replica_may_inspect(core, partition);
	if (serves && due_is_complete(core, partition)) {
		const struct due_walk_plan plan = {.partition = partition,
						   .kind = DUE_UNFINISHED,
						   .visit = on_unfinished,
						   .paused = on_walk_paused};
		blob_unref(TAKE_PTR(s->cursor));
		s->scanning = true;
		s->walk = due_walk_start(core, &plan);
	} else if (!serves || !due_is_loading(core, partition)) {
		read_rows(core, partition, /* leaf= */ NULL);
	}
}

void lock_recovery_tick(struct node_core *core)
{
	struct lock_recovery *s = &core->txns->search;
	uint32_t partition = current_partition(core);
	if (partition >= core->map->desc.partitions || s->scanning || !core->catalog || core_yields(core))
		return;
	/* No transaction has run before the first start, or without a named bucket. */
	if (core->config.incarnation == 1 || core->map->desc.catalog_version == 0) {
		s->passed = PARTITIONS_MAX;
		return;
	}
	if (core->catalog->version < core->map->desc.catalog_version)
		return;
	if (!s->has_heads)
		search_heads(core);
	if (!s->has_heads || trees_building(core) > 0)
		return;
	if (!tree_is_ready(core, (uint16_t)partition) ||
	    !is_worth_reading(core, tree_usage_of(core, (uint16_t)partition))) {
		blob_unref(TAKE_PTR(s->cursor));
		s->passed++;
		return;
	}
	search_partition(core, (uint16_t)partition);
}

/** Damaged records are the scrub's business. */
static void look_at(struct node_core *core, const struct disk_row *row)
{
	struct record rec;
	if (!may_have_locks(core, row->key.bucket) || record_peek(row->value, &rec) != KV_OK)
		return;
	if (COVER_IF(due_is_unfinished(&row->key, &rec), txn_found_on_disk) &&
	    record_decode(actions_copy_slice(core->out, row->value), &rec) == KV_OK)
		lock_queue_note(core, row->key.bucket, row->key.key, &rec);
}

static void txn_search_scan_done(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
				 bool done)
{
	struct lock_recovery *s = &core->txns->search;
	KV_ASSERT(s->scanning && (done || count > 0));
	for (uint32_t i = 0; i < count; i++)
		look_at(core, &rows[i]);
	s->scanning = false;
	s->passed += done && s->has_heads;
	s->leaves_passed += done && !s->has_heads;
	blob_unref(s->cursor);
	s->cursor = done ? NULL : blob_new(page_cursor(core->out, &rows[count - 1].key));
	if (!s->has_heads)
		search_heads(core);
}
