/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/range/range_held.h"

#include "proto/key_range.h"
#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/model/held_row.h"
#include "replication/model/page_set.h"
#include "schema/stored.h"

enum { ORDERED_ROWS_MAX = 256, ORDERED_BYTES_MAX = 1 << 20 }; /* of all held writes, for a RANGE */

static bool is_ordered(const struct range_held *h) { return h->merge->order != SCAN_BY_LEAF; }

static disk_scan_fn on_rows;

/* ---- reading ---- */

static void read_after(struct node_core *core, struct range_held *h, struct slice name)
{
	CLEANUP(buf_release) struct buf end = BUF_INIT;
	if (is_ordered(h))
		buf_append_str(&end, META_END(META_HELD));
	else
		held_row_name(&end, &(struct held_row){.partition = h->partition, .leaf = (uint16_t)h->leaf_end});
	const struct disk_scan scan = {.table = DISK_META,
				       .has_after = true,
				       .after = {.table = DISK_META, .key = actions_copy_slice(core->out, name)},
				       .name_end = actions_copy_slice(core->out, buf_slice(&end)),
				       .rows_max =
					       is_ordered(h) ? ORDERED_ROWS_MAX : MAX(h->rows, SCAN_ROWS_GROWTH),
				       .bytes_max = is_ordered(h) ? ORDERED_BYTES_MAX : SCAN_SIZE_MAX};
	h->token = core_scan(core, &scan, on_rows, h);
}

void range_held_read(struct node_core *core, struct range_held *h)
{
	KV_ASSERT(h->token == 0 && h->merge->pages == 0 && h->rows > 0);
	KV_ASSERT(!h->request->all_buckets);
	if (is_ordered(h)) {
		read_after(core, h, slice_str(META_PREFIX(META_HELD)));
		return;
	}
	struct scan_position from = {0};
	bool continues = scan_position_parse(h->request->cursor, &from);
	KV_ASSERT(h->count > 0 && from.leaf < LEAVES_PER_PARTITION);
	/* So many leaves have about a page of held rows. That bounds the cost of skipping those of other buckets and prefixes. */
	uint64_t span = (uint64_t)h->rows * LEAVES_PER_PARTITION / h->count + 1;
	h->leaf_end = (uint32_t)MIN(from.leaf + continues + span, (uint64_t)LEAVES_PER_PARTITION);
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	held_row_name(&name, &(struct held_row){h->partition, from.leaf, from.bucket, from.key});
	read_after(core, h, buf_slice(&name));
}

/** Skips to the next wanted row after LAST, which is not wanted. One leaf may have any number of those, because of hash tags. */
static void read_beyond(struct node_core *core, struct range_held *h, const struct held_row *last)
{
	const struct scan_position at = {.bucket = last->bucket, .key = last->key};
	const struct scan_position first = {.bucket = h->request->bucket, .key = h->request->prefix};
	uint16_t leaf = (uint16_t)(last->leaf + (scan_position_compare(at, first) > 0));
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	held_row_name(&name, &(struct held_row){h->partition, leaf, first.bucket, first.key});
	/* The prefix may be a key itself, so the read begins after the last possible name before it. */
	if (first.key.size > 0 && name.data[name.size - 1]-- == 0)
		name.size--;
	else if (first.key.size > 0)
		memset(buf_extend(&name, KEY_SIZE_MAX), UINT8_MAX, KEY_SIZE_MAX);
	read_after(core, h, buf_slice(&name));
}

void range_held_cancel(struct node_core *core, struct range_held *h)
{
	core_scan_cancel(core, h->token);
	h->token = 0;
}

/* ---- the page ---- */

/** False if VALUE is damaged. RET lives as long as the actions. */
static bool item_of(struct node_core *core, const struct range_held *h, struct slice key, struct slice value,
		    struct scan_item *ret)
{
	struct held_write w;
	if (!held_row_decode(actions_copy_slice(core->out, value), &w)) /* aligned */
		return false;
	*ret = (struct scan_item){.key = key,
				  .value = h->request->range.keys_only ? slice_of(NULL, 0) : w.rec.value,
				  .type = w.rec.type,
				  .ver = w.rec.org,
				  .org = w.rec.org,
				  .expires_ms = w.rec.expires_ms,
				  .value_hash = w.rec.value_hash,
				  .full_size = listed_size(w.rec.type, w.rec.value, 0, h->request->range.keys_only),
				  .tombstone = w.rec.tombstone};
	return true;
}

/** Gives PAGE the wanted ones of ROWS, and *RET_LAST the name of the last of all. False if a row is damaged. */
static bool take_rows(struct node_core *core, const struct range_held *h, const struct disk_row *rows,
		      uint32_t count, struct msg_result *page, struct held_row *ret_last)
{
	const struct msg_request by_prefix = {.prefix = h->request->prefix};
	CLEANUP(key_range_release) struct key_range wanted = key_range_of(is_ordered(h) ? h->request : &by_prefix);
	struct scan_item *items = actions_alloc(core->out, MAX(count, 1u) * sizeof *items);
	page->items = items;
	for (uint32_t i = 0; i < count; i++) {
		if (!held_row_parse(rows[i].key.key, ret_last))
			return false;
		if (ret_last->bucket == h->request->bucket && key_range_has(&wanted, ret_last->key) &&
		    !item_of(core, h, ret_last->key, rows[i].value, &items[page->item_count++]))
			return false;
	}
	return true;
}

static void on_rows(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count, bool done)
{
	struct range_held *h = owner;
	struct msg page = {0};
	struct held_row last = {0};
	CLEANUP(buf_release) struct buf end = BUF_INIT;
	h->token = 0;
	done |= count == 0;
	if (is_ordered(h) && !done) {
		h->done(core, h, KV_UNSUPPORTED);
		return;
	}
	if (!take_rows(core, h, rows, count, &page.result, &last)) {
		core_stop(core, KV_CORRUPT, RECORD_CORRUPT_TEXT);
		return;
	}
	if (!done && page.result.item_count == 0) {
		read_beyond(core, h, &last);
		return;
	}
	if (!done)
		scan_position_append(&end, scan_position_of(&page.result.items[page.result.item_count - 1],
							    h->request, h->merge->partitions));
	else if (!is_ordered(h) && h->leaf_end < LEAVES_PER_PARTITION)
		scan_position_append_leaf(&end, h->leaf_end);
	page.result.cursor = buf_slice(&end);
	bool added = scan_merge_add(h->merge, &page, /* wanted= */ NULL);
	KV_ASSERT(added);
	h->done(core, h, KV_OK);
}
