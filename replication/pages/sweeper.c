/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/pages/sweeper.h"

#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/pages/flusher.h"
#include "replication/pages/pages.h"
#include "replication/range/range_plan.h"
#include "replication/range/tidy.h"

static txn_call_fn scan;

static void rest(struct node_core *core, usec_t us)
{
	txn_call_sleep(core, &core->sweeper->call, core->now.mono_us + us, scan);
}

static void pass_key(struct sweeper *s, struct slice key)
{
	buf_clear(&s->first);
	buf_append_slice(&s->first, key);
	buf_append_u8(&s->first, 0);
}

static void pass_tree(struct node_core *core)
{
	uint8_t bytes[PAGE_KEY_SIZE];
	pass_key(core->sweeper, page_key_make(core->sweeper->tree, UINT64_MAX, bytes));
	rest(core, SWEEPER_TREE_US);
}

/** Each pass begins with bucket 0. */
static void pass_bucket(struct node_core *core)
{
	struct sweeper *s = core->sweeper;
	uint32_t next = 0;
	for (uint32_t i = 0; core->catalog && i < core->catalog->bucket_count; i++) {
		const struct catalog_bucket *b = &core->catalog->buckets[i];
		if (b->policy.strong_writes && b->number > s->bucket && (next == 0 || b->number < next))
			next = b->number;
	}
	s->bucket = next;
	s->dead = false;
	pass_key(s, slice_str(PAGE_KEY_PREFIX));
	usec_t round_us = core->config.sweep_round_us ? core->config.sweep_round_us : SWEEPER_ROUND_US;
	rest(core, next ? SWEEPER_TREE_US : round_us);
}

/* ---- is the tree dead? ---- */

static void found_dead(struct node_core *core)
{
	core->sweeper->dead = true;
	rest(core, 0);
}

static bool has_given_up(struct key_value *owner, struct slice tree)
{
	return root_of(owner->type, blob_slice(owner->value)).tree != load_le64(tree.data);
}

static void on_anchor_deleted(struct node_core *core, void *unused, const struct key_value *owner)
{
	if (owner)
		found_dead(core);
	else
		pass_tree(core);
}

static void delete_anchor(struct node_core *core)
{
	const struct sweeper *s = core->sweeper;
	uint8_t key[PAGE_KEY_SIZE], tree[sizeof s->tree];
	store_le64(tree, s->tree);
	const struct txn_step steps[] = {
		{STEP_CHECK, .bucket = s->bucket, .key = blob_slice(s->owner),
		 .value = slice_of(tree, sizeof tree)},
		{STEP_UPDATE, .bucket = s->bucket, .key = page_key_make(s->tree, PAGE_ANCHOR, key),
		 .value = blob_slice(s->owner),
		 .update = {.action = UPDATE_DELETE,
			    .if_match = !MUTANT(pagesweep),
			    .match_size = (uint32_t)s->owner->size}},
	};
	txn_start_upkeep(core, &(struct msg_txn){.count = ARRAY_SIZE(steps), .steps = steps}, has_given_up,
			 on_anchor_deleted, NULL);
}

static void on_owner(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct sweeper *s = core->sweeper;
	bool known = txn_call_succeeded(result) && pages_are_kept(core, s->bucket);
	if (known && root_of(result->type, result->value).tree != s->tree) {
		delete_anchor(core);
		return;
	}
	/* Its flusher may have failed. A root that is being written has one. */
	if (known && core_flush_is_due(core, result->type, result->value) &&
	    result->version.hlc < core_ago(core, SWEEPER_ROUND_US / USEC_PER_MSEC))
		flusher_note(core, s->bucket, s->owner, result->value.size);
	pass_tree(core);
}

static void on_anchor(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct sweeper *s = core->sweeper;
	bool has_owner = result->status == KV_OK && result->value.size > 0 && result->value.size <= KEY_SIZE_MAX;
	if (result->status == KV_NOT_FOUND && !MUTANT(pageorphan)) {
		found_dead(core);
	} else if (has_owner && s->number == PAGE_ANCHOR) {
		blob_unref(s->owner);
		s->owner = blob_new(result->value);
		txn_call_get(core, call, s->bucket, s->owner, core->now.mono_us + FLUSH_DEADLINE_US, on_owner);
	} else {
		pass_tree(core);
	}
}

static void examine(struct node_core *core, uint64_t tree, uint64_t number)
{
	struct sweeper *s = core->sweeper;
	uint8_t key[PAGE_KEY_SIZE];
	s->tree = tree;
	s->number = number;
	s->dead = false;
	txn_call_plain(core, &s->call, CALL_GET, s->bucket, page_key_make(tree, PAGE_ANCHOR, key),
		       core->now.mono_us + FLUSH_DEADLINE_US, on_anchor);
}

/* ---- the walk ---- */

static void on_deleted(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	COVER(page_swept);
	KV_ASSERT(core->sweeper->pending > 0);
	if (--core->sweeper->pending == 0)
		rest(core, core_yields(core) ? SWEEPER_TREE_US : 0);
}

/** A key that is only locked does not count: the transaction that makes its anchor may still commit. */
static bool has_value(struct node_core *core, const struct disk_row *row)
{
	struct record rec;
	if (row->value.size == 0 || record_peek(row->value, &rec) != KV_OK)
		return false;
	if (rec.tombstone && rec.ver.hlc <= core_ago(core, INDEX_TIDY_AGE_MS))
		tidy_report(core, &row->key);
	return !record_is_deleted(&rec);
}

static void on_rows(struct node_core *core, void *unused, const struct disk_row *rows, uint32_t count, bool done)
{
	struct sweeper *s = core->sweeper;
	KV_ASSERT(s->pending == 0 && count <= SWEEPER_ROWS);
	for (uint32_t i = 0; i < count; i++) {
		uint64_t tree = 0, number = 0;
		bool exists = page_key_parse(rows[i].key.key, &tree, &number) && has_value(core, &rows[i]);
		if (exists && !(s->dead && tree == s->tree)) {
			if (s->pending == 0)
				examine(core, tree, number);
			return;
		}
		if (exists)
			txn_call_plain(core, &s->deletes[s->pending++], CALL_DELETE, s->bucket, rows[i].key.key,
				       core->now.mono_us + FLUSH_DEADLINE_US, on_deleted);
		pass_key(s, rows[i].key.key);
	}
	if (s->pending == 0 && done)
		pass_bucket(core);
	else if (s->pending == 0)
		rest(core, 0);
}

static bool is_in_charge(const struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	for (uint32_t i = 0; i < row.count; i++) {
		if (row.old & 1u << i && detector_is_reachable(core, row.nodes[i]))
			return row.nodes[i] == core->self;
	}
	return false;
}

static void scan(struct node_core *core, struct txn_call *call, const struct msg_result *none)
{
	const struct sweeper *s = core->sweeper;
	struct partition_set own = {0};
	if (!pages_are_kept(core, s->bucket)) {
		pass_bucket(core);
		return;
	}
	for (uint32_t p = 0; p < core->map->desc.partitions; p++) {
		if (is_in_charge(core, (uint16_t)p))
			own.bits[p / 8] |= (uint8_t)(1u << p % 8);
	}
	const struct disk_scan rows = {
		.table = DISK_INDEX,
		.index = {.bucket = s->bucket,
			  .first = actions_copy_slice(core->out, buf_slice(&s->first)),
			  .end = slice_str(PAGE_KEY_END),
			  .partitions = actions_copy_slice(core->out, slice_of(own.bits, sizeof own.bits))},
		.rows_max = s->dead ? SWEEPER_ROWS : 1,
		.bytes_max = SCAN_SIZE_MAX};
	core_scan(core, &rows, on_rows, NULL);
}

void sweeper_tick(struct node_core *core)
{
	if (core->sweeper->started || core->config.shard != 0 || core->config.page_size == 0)
		return;
	core->sweeper->started = true;
	pass_key(core->sweeper, slice_str(PAGE_KEY_PREFIX));
	rest(core, 0);
}

void sweeper_release(struct node_core *core)
{
	struct sweeper *s = core->sweeper;
	txn_call_cancel(core, &s->call);
	for (uint32_t i = 0; i < SWEEPER_ROWS; i++)
		txn_call_cancel(core, &s->deletes[i]);
	blob_unref(s->owner);
	buf_release(&s->first);
}
