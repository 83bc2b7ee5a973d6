/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/pages/sweeper.h"

#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/pages/flusher.h"
#include "replication/pages/pages.h"
#include "replication/range/index_cleanup.h"
#include "replication/range/range_plan.h"

static txn_call_fn scan;
static void visit_reported(struct node_core *core);

static struct sweeper_walk *walk_of(struct txn_call *call) { return container_of(call, struct sweeper_walk, call); }

static bool is_paused(const struct node_core *core)
{
	return !core->map || core->map->desc.settings.keep_pages == SWITCH_ON;
}

static bool may_sweep(const struct node_core *core, uint32_t bucket)
{
	return !is_paused(core) && pages_are_kept(core, bucket);
}

/** Partition 0 stands for shard 0. */
static void send_report(struct node_core *core, node_id to, uint32_t bucket, uint64_t tree)
{
	uint8_t key[PAGE_KEY_SIZE];
	struct msg *m = core_msg(core, OP_SWEEP, core_next_id(core), /* reply= */ false);
	m->replica = (struct msg_replica){
		.bucket = bucket, .key = actions_copy_slice(core->out, page_key_make(tree, PAGE_ANCHOR, key))};
	core_send_shard(core, to, /* shard= */ 0, m);
}

static void queue_report(struct node_core *core, struct sweeper_report *report)
{
	report->due_us = core->now.mono_us + SWEEPER_DELAY_US;
	ilist_push_back(&core->sweeper->reports, &report->link);
	core->sweeper->report_count++;
}

/* ---- moving on ---- */

static void rest(struct node_core *core, struct sweeper_walk *s, usec_t us)
{
	txn_call_sleep(core, &s->call, core->now.mono_us + us, scan);
}

static void pass_key(struct sweeper_walk *s, struct slice key)
{
	buf_clear(&s->first);
	buf_append_slice(&s->first, key);
	buf_append_u8(&s->first, 0);
}

static void end_visit(struct node_core *core, struct sweeper_walk *s)
{
	struct sweeper_report *report = TAKE_PTR(s->report);
	KV_ASSERT(s->pending == 0);
	if (s->failed && ++report->tries < SWEEPER_TRIES_MAX)
		queue_report(core, report);
	else
		free(report);
	visit_reported(core);
}

static void pass_tree(struct node_core *core, struct sweeper_walk *s)
{
	uint8_t bytes[PAGE_KEY_SIZE];
	pass_key(s, page_key_make(s->tree, UINT64_MAX, bytes));
	if (s->report)
		end_visit(core, s);
	else
		rest(core, s, SWEEPER_TREE_US);
}

/** Each pass of the patrol begins with bucket 0. */
static void pass_bucket(struct node_core *core, struct sweeper_walk *s)
{
	if (s->report) {
		end_visit(core, s);
		return;
	}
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
	rest(core, s, next ? SWEEPER_TREE_US : round_us);
}

/* ---- is the tree dead? ---- */

static void found_dead(struct node_core *core, struct sweeper_walk *s)
{
	for (node_id to = 0; (!s->report || s->report->is_own) && to < core->map->desc.node_count; to++) {
		if (to != core->self && core->map->desc.nodes[to].state != NODE_REMOVED &&
		    detector_is_reachable(core, to))
			send_report(core, to, s->bucket, s->tree);
	}
	s->dead = true;
	rest(core, s, 0);
}

static bool has_given_up(struct key_value *owner, struct slice tree)
{
	return root_of(owner->type, blob_slice(owner->value)).tree != load_le64(tree.data);
}

static void on_anchor_deleted(struct node_core *core, void *walk, const struct key_value *owner)
{
	struct sweeper_walk *s = walk;
	s->failed = !owner;
	if (owner)
		found_dead(core, s);
	else
		pass_tree(core, s);
}

static void delete_anchor(struct node_core *core, struct sweeper_walk *s)
{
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
			 on_anchor_deleted, s);
}

static void on_owner(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct sweeper_walk *s = walk_of(call);
	s->failed = !txn_call_succeeded(result);
	bool known = !s->failed && may_sweep(core, s->bucket);
	if (known && root_of(result->type, result->value).tree != s->tree) {
		delete_anchor(core, s);
		return;
	}
	/* Its flusher may have failed. A root that is being written has one. */
	if (known && core_flush_is_due(core, result->type, result->value) &&
	    result->version.hlc < core_ago(core, SWEEPER_ROUND_US / USEC_PER_MSEC))
		flusher_note(core, s->bucket, s->owner, result->value.size);
	pass_tree(core, s);
}

static void on_anchor(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct sweeper_walk *s = walk_of(call);
	s->failed = !txn_call_succeeded(result);
	bool has_owner = result->status == KV_OK && result->value.size > 0 && result->value.size <= KEY_SIZE_MAX;
	if (result->status == KV_NOT_FOUND && !MUTANT(pageorphan)) {
		found_dead(core, s);
	} else if (has_owner && s->number == PAGE_ANCHOR) {
		blob_unref(s->owner);
		s->owner = blob_new(result->value);
		txn_call_get(core, call, s->bucket, s->owner, core->now.mono_us + FLUSH_DEADLINE_US, on_owner);
	} else {
		pass_tree(core, s);
	}
}

static void examine(struct node_core *core, struct sweeper_walk *s, uint64_t tree, uint64_t number)
{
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
	struct sweeper_walk *s = container_of(call, struct sweeper_delete, call)->walk;
	s->failed |= !txn_call_succeeded(result);
	COVER(page_swept);
	KV_ASSERT(s->pending > 0);
	if (--s->pending == 0)
		rest(core, s, core_yields(core) ? SWEEPER_TREE_US : 0);
}

/** A key that is only locked does not count: the transaction that makes its anchor may still commit. */
static bool has_value(struct node_core *core, const struct disk_row *row)
{
	struct record rec;
	if (row->value.size == 0 || record_peek(row->value, &rec) != KV_OK)
		return false;
	if (rec.tombstone && rec.ver.hlc <= core_ago(core, INDEX_CLEANUP_AGE_MS))
		index_cleanup_report(core, &row->key);
	return !record_is_deleted(&rec);
}

static void on_rows(struct node_core *core, void *walk, const struct disk_row *rows, uint32_t count, bool done)
{
	struct sweeper_walk *s = walk;
	KV_ASSERT(s->pending == 0 && count <= SWEEPER_ROWS);
	for (uint32_t i = 0; i < count; i++) {
		uint64_t tree = 0, number = 0;
		bool exists = page_key_parse(rows[i].key.key, &tree, &number) && has_value(core, &rows[i]);
		if (exists && !(s->dead && tree == s->tree)) {
			if (s->pending == 0)
				examine(core, s, tree, number);
			return;
		}
		if (exists)
			txn_call_plain(core, &s->deletes[s->pending++].call, CALL_DELETE, s->bucket,
				       rows[i].key.key, core->now.mono_us + FLUSH_DEADLINE_US, on_deleted);
		pass_key(s, rows[i].key.key);
	}
	if (s->pending == 0 && done)
		pass_bucket(core, s);
	else if (s->pending == 0)
		rest(core, s, 0);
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
	struct sweeper_walk *s = walk_of(call);
	uint8_t last[PAGE_KEY_SIZE];
	struct partition_set own = {0};
	if (!may_sweep(core, s->bucket)) {
		pass_bucket(core, s);
		return;
	}
	for (uint32_t p = 0; p < core->map->desc.partitions; p++) {
		if (is_in_charge(core, (uint16_t)p))
			own.bits[p / 8] |= (uint8_t)(1u << p % 8);
	}
	const struct disk_scan rows = {
		.table = DISK_INDEX,
		.chore = CHORE_SWEEP,
		.index = {.bucket = s->bucket,
			  .first = actions_copy_slice(core->out, buf_slice(&s->first)),
			  .end = s->report ? actions_copy_slice(core->out, page_key_make(s->tree, UINT64_MAX, last))
					   : slice_str(PAGE_KEY_END),
			  .partitions = actions_copy_slice(core->out, slice_of(own.bits, sizeof own.bits))},
		.rows_max = s->dead ? SWEEPER_ROWS : 1,
		.bytes_max = SCAN_SIZE_MAX};
	core_scan(core, &rows, on_rows, s);
}

/* ---- reports ---- */

static void visit_reported(struct node_core *core)
{
	struct sweeper *all = core->sweeper;
	uint8_t key[PAGE_KEY_SIZE];
	for (struct sweeper_walk *s = all->walks + 1;
	     s != all->walks + SWEEPER_WALKS && all->report_count > 0 && !is_paused(core); s++) {
		struct sweeper_report *report =
			container_of(ilist_first(&all->reports), struct sweeper_report, link);
		if (s->report || report->due_us > core->now.mono_us)
			continue;
		COVER(page_tree_reported);
		ilist_remove(&report->link);
		all->report_count--;
		s->report = report;
		s->bucket = report->bucket;
		pass_key(s, page_key_make(report->tree, PAGE_ANCHOR, key));
		examine(core, s, report->tree, PAGE_ANCHOR);
	}
}

void sweeper_asked(struct node_core *core, node_id from, const struct msg *m)
{
	uint64_t tree, number;
	if (!core->sweeper->walks || core->sweeper->report_count >= SWEEPER_REPORTS_MAX ||
	    !pages_are_kept(core, m->replica.bucket) || !page_key_parse(m->replica.key, &tree, &number))
		return;
	struct sweeper_report *report = xmalloc(sizeof *report);
	*report = (struct sweeper_report){.bucket = m->replica.bucket, .tree = tree, .is_own = from == core->self};
	queue_report(core, report);
}

/* A locked record begins with its committed value. So the anchor of a tree that a replica has seen was written. */
void sweeper_stored(struct node_core *core, const struct stored_change *change)
{
	uint64_t tree = root_of(change->before->type, change->before->value).tree;
	if (tree != 0 && tree != root_of(change->after->type, change->after->value).tree &&
	    is_in_charge(core, change->key->partition))
		send_report(core, core->self, change->key->bucket, tree);
}

/* ---- life ---- */

static void start(struct node_core *core)
{
	struct sweeper_walk *walks = core->sweeper->walks = xcalloc(SWEEPER_WALKS, sizeof *walks);
	ilist_init(&core->sweeper->reports);
	for (struct sweeper_walk *s = walks; s != walks + SWEEPER_WALKS; s++) {
		for (uint32_t i = 0; i < SWEEPER_ROWS; i++)
			s->deletes[i].walk = s;
	}
	pass_key(walks, slice_str(PAGE_KEY_PREFIX));
	rest(core, walks, 0);
}

void sweeper_tick(struct node_core *core)
{
	if (core->sweeper->walks)
		visit_reported(core);
	else if (core->config.shard == 0 && core->config.page_size != 0)
		start(core);
}

void sweeper_release(struct node_core *core)
{
	struct sweeper *all = core->sweeper;
	if (!all->walks)
		return;
	for (struct sweeper_walk *s = all->walks; s != all->walks + SWEEPER_WALKS; s++) {
		txn_call_cancel(core, &s->call);
		for (uint32_t i = 0; i < SWEEPER_ROWS; i++)
			txn_call_cancel(core, &s->deletes[i].call);
		blob_unref(s->owner);
		buf_release(&s->first);
		free(s->report);
	}
	for (struct ilink *link; (link = ilist_pop_front(&all->reports));)
		free(container_of(link, struct sweeper_report, link));
	free(TAKE_PTR(all->walks));
}
