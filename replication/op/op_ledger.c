/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One page of the conflict ledger of one partition, as this node has it; of one key, or of keys with one beginning, if
 * the request names it. op->write.value keeps that beginning, if any.
 *
 * The cursor is a position among the rows (replication/core/page.h), whose keys are as in ledger_row.h.
 */
#include "base/bytes.h"
#include "replication/core/actions.h"
#include "replication/core/page.h"
#include "replication/op/op_trace.h"
#include "replication/peers/detector.h"
#include "replication/replica/ledger_row.h"

_Static_assert(PAGE_CURSOR_HEADER_SIZE + KEY_SIZE_MAX + LEDGER_KEY_SUFFIX_SIZE <= CURSOR_SIZE_MAX,
	       "a cursor holds a row's key");

static bool parse_cursor(struct slice cursor, uint16_t partition, struct disk_scan *scan)
{
	struct reader in = reader_of(cursor);
	scan->after = (struct disk_key){.table = DISK_LEDGER, .partition = partition};
	scan->after.leaf = reader_le16(&in);
	scan->after.bucket = reader_le32(&in);
	scan->after.key = in.rest;
	scan->has_after = true;
	return !in.failed && in.rest.size > LEDGER_KEY_SUFFIX_SIZE &&
	       in.rest.size <= KEY_SIZE_MAX + LEDGER_KEY_SUFFIX_SIZE;
}

static disk_scan_fn one_bucket_done, all_buckets_done;

void op_ledger_start(struct node_core *core, struct op *op, const struct msg *m)
{
	const struct msg_request *r = &m->request;
	op->phase = PHASE_SCANNING;
	op_trace_phase(core, op);
	struct disk_scan scan = {.table = DISK_LEDGER,
				 .partition = op->partition,
				 .rows_max = r->limit ? MIN(r->limit, SCAN_ITEMS_MAX) : SCAN_ITEMS_MAX,
				 .bytes_max = SCAN_SIZE_MAX};
	/* The access check has covered the key if there is one, and otherwise the prefix. */
	scan.filter = (struct disk_filter){.on = true,
					   .all_buckets = r->all_buckets,
					   .bucket = op->bucket,
					   .prefix = r->key.size > 0 ? r->key : r->prefix,
					   .tail_size = LEDGER_KEY_SUFFIX_SIZE};
	if (r->cursor.size > 0 && !parse_cursor(r->cursor, op->partition, &scan)) {
		op_fail(core, op, KV_INVALID, false,
			"the cursor does not come from this partition's conflict ledger");
		op_free(core, op);
		return;
	}
	if (r->prefix.size > 0) {
		op->write.value = blob_new(r->prefix);
		KV_ASSERT(op->write.value);
	}
	core_scan(core, &scan, r->all_buckets ? all_buckets_done : one_bucket_done, op);
	/* No timer: the page ends the operation, late or not, because the disk answers in any case. */
}

static bool is_wanted(const struct op *op, struct slice key)
{
	struct slice begin = op->write.value ? blob_slice(op->write.value) : slice_of(NULL, 0);
	bool begins = begin.size == 0 || (key.size >= begin.size && memcmp(key.data, begin.data, begin.size) == 0);
	return begins && (op->key->size == 0 || slice_equal(key, blob_slice(op->key)));
}

/** Adds the entry if it is asked for and has not ended; false if its bytes are damaged. */
static bool add_item(struct node_core *core, const struct op *op, bool all_buckets, const struct disk_row *in,
		     struct scan_item *items, uint32_t *count)
{
	struct ledger_row row;
	struct slice key;
	struct version loser;
	if (!ledger_key_decode(in->key.key, &key, &loser) || ledger_row_decode(in->value, &row) != KV_OK)
		return false;
	bool is_listed = all_buckets ? !core_is_dropped(core, in->key.bucket) : in->key.bucket == op->bucket;
	if (!is_listed || !is_wanted(op, key) || row.ends_ms <= hlc_ms(detector_time(core)))
		return true;
	items[(*count)++] = (struct scan_item){
		.key = actions_copy_slice(core->out, key),
		.value = actions_copy_slice(core->out, row.value),
		.ver = loser,
		.org = row.winner,
		.expires_ms = row.ends_ms == UINT64_MAX ? 0 : row.ends_ms,
		.kept = row.kept,
		.read = row.read,
		.value_hash = row.value_hash,
		.type = row.type,
		.tombstone = row.tombstone,
		.cause = row.cause,
		.bucket = all_buckets ? in->key.bucket : 0,
	};
	return true;
}

static void answer_page(struct node_core *core, struct op *op, bool all_buckets, const struct disk_row *rows,
			uint32_t count, bool done)
{
	struct msg *m = op_result(core, op, KV_OK);
	m->result.all_buckets = all_buckets;
	struct scan_item *items = actions_alloc(core->out, MAX(count, 1u) * sizeof *items);
	uint32_t item_count = 0;
	for (uint32_t i = 0; i < count; i++) {
		if (add_item(core, op, all_buckets, &rows[i], items, &item_count))
			continue;
		core_stop(core, KV_CORRUPT, "a stored ledger entry does not match its checksum; replace this node");
		m->result.status = KV_CORRUPT;
		break;
	}
	m->result.items = items;
	m->result.item_count = m->result.status == KV_OK ? item_count : 0;
	if (!done && count > 0 && m->result.status == KV_OK)
		m->result.cursor = page_cursor(core->out, &rows[count - 1].key);
	op_answer(core, op, m);
	op_free(core, op);
}

static void one_bucket_done(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
			    bool done)
{
	answer_page(core, owner, /* all_buckets= */ false, rows, count, done);
}

static void all_buckets_done(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
			     bool done)
{
	answer_page(core, owner, /* all_buckets= */ true, rows, count, done);
}

static void ledger_on_timer(struct node_core *core, struct op *op) { KV_UNREACHABLE("a page sets no timer"); }

const struct op_class op_ledger_class = {.answer = NULL, .timer = ledger_on_timer};
