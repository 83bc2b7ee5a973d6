/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/search.h"

#include "proto/scan_position.h"
#include "replication/core/actions.h"
#include "replication/core/page.h"
#include "replication/model/deletion_list.h"
#include "replication/model/intent.h"
#include "replication/tree/tree.h"
#include "replication/txn/lock_queue.h"
#include "replication/txn/txns.h"
#include "schema/stored.h"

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

static void read_rows(struct node_core *core, uint16_t partition)
{
	struct txn_search *s = &core->txns->search;
	struct disk_scan scan = {.table = DISK_DATA,
				 .chore = CHORE_SWEEP,
				 .partition = partition,
				 .rows_max = TXN_SEARCH_ROWS,
				 .bytes_max = SCAN_SIZE_MAX};
	bool found = page_seek(blob_slice(s->cursor), &scan);
	KV_ASSERT(found);
	actions_hold(core->out, s->cursor);
	s->scanning = true;
	core_scan(core, &scan, txn_search_scan_done, NULL);
}

/** No request meets a deletion list, as one meets a lock, so its keys would stay until the search came by. */
static void search_heads(struct node_core *core)
{
	CLEANUP(buf_release) struct buf cursor = BUF_INIT;
	struct txn_search *s = &core->txns->search;
	const struct slice prefix = slice_str(DELETION_HEAD_PREFIX);
	const struct place place = core_locate(core, prefix);
	s->has_heads = place.partition % core->config.shard_count != core->config.shard;
	if (s->has_heads || (!tree_takes(core, place.partition) && trees_building(core) > 0))
		return;
	const struct tree_leaf *leaves = tree_leaves(core, place.partition);
	s->has_heads = !s->cursor && leaves && leaves[place.leaf].keys == 0;
	if (s->has_heads)
		return;
	scan_position_append(&cursor, (struct scan_position){.leaf = place.leaf, .key = prefix});
	s->cursor = s->cursor ? s->cursor : blob_new(buf_slice(&cursor));
	read_rows(core, place.partition);
}

void txn_search_tick(struct node_core *core)
{
	struct txn_search *s = &core->txns->search;
	uint32_t partition = core->config.shard + s->passed * core->config.shard_count;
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
	read_rows(core, (uint16_t)partition);
}

/** Damaged records are the scrub's business. */
static void look_at(struct node_core *core, const struct disk_row *row)
{
	struct record rec;
	if (!may_have_locks(core, row->key.bucket) || record_peek(row->value, &rec) != KV_OK)
		return;
	bool unfinished = stored_rules_of_key(row->key.bucket, row->key.key)->mark == ON_MARK_AWAIT &&
			  !rec.tombstone && rec.expires_ms == 0;
	if (COVER_IF(rec.intent || unfinished, txn_found_on_disk) &&
	    record_decode(actions_copy_slice(core->out, row->value), &rec) == KV_OK)
		lock_queue_note(core, row->key.bucket, row->key.key, &rec);
}

static void txn_search_scan_done(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
				 bool done)
{
	struct txn_search *s = &core->txns->search;
	KV_ASSERT(s->scanning && (done || count > 0));
	for (uint32_t i = 0; i < count; i++)
		look_at(core, &rows[i]);
	s->scanning = false;
	done = done || (!s->has_heads &&
			rows[count - 1].key.leaf > core_locate(core, slice_str(DELETION_HEAD_PREFIX)).leaf);
	s->passed += done && s->has_heads;
	s->has_heads |= done;
	blob_unref(s->cursor);
	s->cursor = done ? NULL : blob_new(page_cursor(core->out, &rows[count - 1].key));
}
