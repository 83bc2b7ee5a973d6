/* SPDX-License-Identifier: Apache-2.0 */
/* One page of one partition as this node has it: no quorum, no order but the disk's. */
#include "base/mutant.h"
#include "proto/scan_position.h"
#include "replication/core/actions.h"
#include "replication/core/page.h"
#include "replication/model/deletion_list.h"
#include "replication/model/intent.h"
#include "replication/model/page_set.h"
#include "replication/op/op_trace.h"
#include "replication/peers/detector.h"
#include "replication/replica/lock_table.h"
#include "replication/replica/partition.h"
#include "replication/replica/replica.h"
#include "replication/replica/rescue.h"
#include "replication/tree/tree.h"
#include "schema/stored.h"

/** What the page needs of the request; lives in op->write.value. */
struct scan_request {
	bool raw;
	bool all_buckets;
	bool keys_only;
	uint16_t leaf_end; /* the page covers only leaves below it; 0: all */
	uint32_t limit;
	uint32_t reads; /* of the disk, so far */
	bool lists_pages;
	uint32_t prefix_size, cursor_size;
	uint8_t bytes[]; /* of both */
};

static void keep_request(struct op *op, const struct msg_request *r)
{
	uint32_t limit = r->limit ? MIN(r->limit, SCAN_ITEMS_MAX) : SCAN_ITEMS_MAX;
	op->write.value = blob_new_uninit(sizeof(struct scan_request) + r->prefix.size + r->cursor.size);
	KV_ASSERT(op->write.value);
	struct scan_request *kept = (struct scan_request *)(void *)op->write.value->data;
	*kept = (struct scan_request){.raw = r->raw,
				      .all_buckets = r->all_buckets,
				      .keys_only = r->range.keys_only,
				      .lists_pages = request_lists_pages(OP_SCAN, r),
				      .limit = limit,
				      .prefix_size = (uint32_t)r->prefix.size,
				      .cursor_size = (uint32_t)r->cursor.size};
	if (r->prefix.size > 0)
		memcpy(kept->bytes, r->prefix.data, r->prefix.size);
	if (r->cursor.size > 0)
		memcpy(kept->bytes + r->prefix.size, r->cursor.data, r->cursor.size);
}

static disk_scan_fn op_scan_done;

/**
 * Skipping the rows of other buckets and prefixes costs up to two seeks a leaf, so a page of a large partition covers
 * only some leaves. Their number follows from the partition's rough size, and not from the rows that are skipped: the
 * client may not be allowed to know where those are.
 */
static uint16_t choose_leaf_end(const struct node_core *core, const struct disk_scan *scan)
{
	uint64_t size;
	uint32_t span =
		tree_totals(core, scan->partition, NULL, &size, NULL) ? LEAVES_PER_PARTITION : SCAN_LEAVES_MIN;
	for (; span > SCAN_LEAVES_MIN && size > SCAN_SPAN_SIZE; size /= 2)
		span /= 2;
	uint32_t end = (scan->has_after ? scan->after.leaf + 1u : 0) + span;
	return end < LEAVES_PER_PARTITION ? (uint16_t)end : 0;
}

static bool is_unarchived(uint32_t bucket, struct slice key)
{
	return stored_rules_of_key(bucket, key)->mark != ON_MARK_COVER;
}

static bool is_unlisted(uint32_t bucket, struct slice key)
{
	return stored_rules_of_key(bucket, key)->show != SHOW_LISTED;
}

/** SCAN says where the rows begin. */
static void read_rows(struct node_core *core, struct op *op, struct disk_scan scan, uint32_t rows_max)
{
	struct scan_request *want = (struct scan_request *)(void *)op->write.value->data;
	want->reads++;
	scan.rows_max = rows_max;
	scan.bytes_max = SCAN_SIZE_MAX;
	scan.heads = want->keys_only;
	scan.keeps_collections = true;
	scan.filter = (struct disk_filter){
		.on = true,
		.all_buckets = want->all_buckets,
		.bucket = op->bucket,
		.prefix = actions_copy_slice(core->out, slice_of(want->bytes, want->prefix_size)),
		.hides = want->lists_pages ? is_unarchived : is_unlisted,
		.leaf_end = want->leaf_end};
	core_scan(core, &scan, op_scan_done, op);
}

static void read_first_rows(struct node_core *core, struct op *op)
{
	struct scan_request *want = (struct scan_request *)(void *)op->write.value->data;
	struct disk_scan scan = {.table = DISK_DATA, .partition = op->partition};
	const struct slice cursor = slice_of(want->bytes + want->prefix_size, want->cursor_size);

	bool is_position = page_seek(actions_copy_slice(core->out, cursor), &scan);
	KV_ASSERT(is_position);
	want->leaf_end = choose_leaf_end(core, &scan);
	read_rows(core, op, scan, want->limit);
}

/** Asks this core to store what the holders of the page's locks have committed. It always replies. */
static void look_at_locks(struct node_core *core, const struct op *op, const struct msg_request *r)
{
	struct msg *m = core_msg(core, OP_LOOK, op->id, /* reply= */ false);

	m->request = (struct msg_request){.bucket = r->bucket,
					  .all_buckets = r->all_buckets,
					  .prefix = actions_copy_slice(core->out, r->prefix),
					  .partition = op->partition,
					  .raw = true};
	core_send(core, core->self, m);
}

void op_scan_looked(struct node_core *core, node_id from, const struct msg *m)
{
	struct op *op = op_find(core, m->id);
	if (!op || op->class != &op_scan_class || from != core->self)
		return;

	if (m->result.status == KV_OK) {
		read_first_rows(core, op);
		return;
	}
	op_fail(core, op, KV_UNAVAILABLE, /* in_doubt= */ false, op_stuck_text);
	op_free(core, op);
}

void op_scan_start(struct node_core *core, struct op *op, const struct msg *m)
{
	const struct msg_request *r = &m->request;
	op->phase = PHASE_SCANNING;
	op_trace_phase(core, op);
	struct disk_scan scan = {.table = DISK_DATA, .partition = op->partition};
	if (!page_seek(r->cursor, &scan)) {
		op_fail(core, op, KV_INVALID, false, "the cursor does not come from a scan of this partition");
		op_free(core, op);
		return;
	}
	bool for_base = r->raw && r->all_buckets && op->level == LEVEL_STRONG && r->after != 0;
	if (for_base && !MUTANT(markbase) && !replica_raise_floor(core, op->partition, r->after)) {
		op_fail(core, op, KV_CLOCK, false, "the base begins at a time that is ahead of this node's clock");
		op_free(core, op);
		return;
	}
	keep_request(op, r);
	bool minds_locks = r->raw && (r->minds_locks || op->level == LEVEL_STRONG);
	if (minds_locks && (lock_table_has_holder(core) || !partitions_are_loaded(core)))
		look_at_locks(core, op, r);
	else
		read_first_rows(core, op);
	/* No timer: the page ends the operation, late or not, because the disk answers in any case. */
}

/** Adds the row if a reader wants to see it; false if its bytes are damaged. */
static bool add_item(struct node_core *core, const struct op *op, const struct disk_row *row,
		     struct scan_item *items, uint32_t *count)
{
	const struct scan_request *want = (const struct scan_request *)(const void *)op->write.value->data;
	/* Raw pages at level strong, or for another node, are merged into a scan that must not list a dropped bucket. */
	bool shows_dropped = want->raw && op->level != LEVEL_STRONG && !op->remote;
	if (is_unarchived(row->key.bucket, row->key.key) ||
	    (!shows_dropped && core_is_dropped(core, row->key.bucket)))
		return true;
	struct record rec;
	struct slice bytes = actions_copy_slice(core->out, row->value); /* aligned */
	if (!bytes.data || record_decode(bytes, &rec) != KV_OK)
		return false;
	/* The holder of a lock may have committed, which the get that settles a weak copy finds out. */
	rec.weak |= want->raw && rec.intent;
	/* So does the get find a write that this record hides. */
	rec.weak |= want->raw && rescue_may_be_hidden(core, row->key.bucket, row->key.key, op->started_us);
	rec = record_committed(&rec);
	rec.expires_ms = record_expiry_ms(&rec, core_clock(core));
	if (!want->raw && record_hidden(&rec, detector_time(core)))
		return true;
	items[(*count)++] = (struct scan_item){
		.key = actions_copy_slice(core->out, row->key.key),
		.value = want->keys_only ? slice_of(NULL, 0) : rec.value,
		.type = rec.type,
		.ver = rec.ver,
		.org = rec.org,
		.expires_ms = rec.expires_ms,
		.value_hash = rec.value_hash,
		.tombstone = rec.tombstone,
		.weak = rec.weak,
		.strong = rec.strong,
		.bucket = want->all_buckets ? row->key.bucket : 0,
		.fence = rec.fence,
		.full_size = listed_size(rec.type, rec.value, row->left_out, want->keys_only),
	};
	return true;
}

/** The disk stops after the row that fills a page. If that row is very large, no frame holds it and those before it. */
static bool overflows_frame(const struct disk_row *rows, uint32_t count)
{
	size_t size = 0;
	for (uint32_t i = 0; i < count; i++)
		size += rows[i].value.size;
	return count > 1 && size > VALUE_SIZE_MAX;
}

/** The cursor after every possible row of the leaves below END. */
static struct slice cursor_before_leaf(struct node_core *core, uint16_t end)
{
	CLEANUP(buf_release) struct buf cursor = BUF_INIT;
	scan_position_append_leaf(&cursor, end);
	return actions_copy_slice(core->out, buf_slice(&cursor));
}

static void op_scan_done(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
			 bool done)
{
	struct op *op = owner;
	if (overflows_frame(rows, count)) {
		count--;
		done = false;
	}
	struct msg *m = op_result(core, op, KV_OK);
	const struct scan_request *want = (const struct scan_request *)(const void *)op->write.value->data;
	m->result.all_buckets = want->all_buckets;
	struct scan_item *items = actions_alloc(core->out, MAX(count, 1u) * sizeof *items);
	uint32_t item_count = 0;
	for (uint32_t i = 0; i < count; i++) {
		if (item_count == want->limit) {
			count = i;
			done = false;
			break;
		}
		if (add_item(core, op, &rows[i], items, &item_count))
			continue;
		core_stop(core, KV_CORRUPT, "a stored record does not match its checksum; replace this node");
		m->result.status = KV_CORRUPT;
		break;
	}
	bool dead = item_count == 0 && !done && m->result.status == KV_OK;
	if (dead && want->reads < SCAN_READS_MAX && !op_is_hurried(core, op)) {
		KV_ASSERT(count > 0);
		struct disk_scan next = {.table = DISK_DATA,
					 .partition = op->partition,
					 .has_after = true,
					 .after = rows[count - 1].key};
		read_rows(core, op, next, scan_rows_after_dead(count));
		return;
	}
	m->result.items = items;
	m->result.item_count = m->result.status == KV_OK ? item_count : 0;
	if (!done && count > 0)
		m->result.cursor = page_cursor(core->out, &rows[count - 1].key);
	else if (want->leaf_end > 0)
		m->result.cursor = cursor_before_leaf(core, want->leaf_end);
	op_answer(core, op, m);
	op_free(core, op);
}

static void scan_on_timer(struct node_core *core, struct op *op) { KV_UNREACHABLE("a scan sets no timer"); }

const struct op_class op_scan_class = {.answer = NULL, .timer = scan_on_timer};
