/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One page of a strong scan, coordinated by a node, which need not be a replica. It gathers the raw pages of a quorum,
 * merges them (proto/scan_merge.h), and settles each key that differs with a strong get. Replicas see only the SCAN
 * and GET requests that any release serves.
 *
 * A page counts only if the replica made it under the replica set that this node has. Otherwise the operation begins
 * again, once the newer map has spread.
 */
#include "base/arena.h"
#include "proto/scan_merge.h"
#include "replication/core/actions.h"
#include "replication/op/op_trace.h"
#include "replication/peers/map_spread.h"
#include "replication/peers/nearest.h"

struct gather {
	struct arena arena;         /* of everything below; counted in core->op_bytes */
	struct msg_request request; /* for the replicas */
	struct scan_merge merge;

	/* After the merge. Items before `kept` are the answer, and those from `next` on are yet to be looked at. */
	struct scan_item *items;
	uint32_t count, kept, next;
	size_t size;               /* of the keys and values that are kept */
	struct scan_position last; /* of the item before `next` */
	struct slice cursor;
};

static void *gather_alloc(struct node_core *core, struct gather *g, size_t size)
{
	size_t before = g->arena.used;
	void *memory = arena_alloc(&g->arena, MAX(size, (size_t)1));
	KV_ASSERT(memory); /* the arena has no limit */
	core->op_bytes += g->arena.used - before;
	return memory;
}

static struct slice gather_copy(struct node_core *core, struct gather *g, struct slice s)
{
	return s.size == 0 ? slice_of(NULL, 0)
			   : slice_of(memcpy(gather_alloc(core, g, s.size), s.data, s.size), s.size);
}

void op_gather_release(struct node_core *core, struct op *op)
{
	core->op_bytes -= op->gather->arena.used;
	arena_release(&op->gather->arena);
	free(TAKE_PTR(op->gather));
}

static void fail(struct node_core *core, struct op *op, enum kv_status status, const char *text)
{
	op_fail(core, op, status, /* in_doubt= */ false, text);
	op_free(core, op);
}

static void fail_unavailable(struct node_core *core, struct op *op)
{
	fail(core, op, KV_UNAVAILABLE,
	     "a strong scan needs a quorum of each partition; see 'kvctl status' for the nodes that are down");
}

static void send_request(struct node_core *core, struct op *op, node_id to, uint16_t opcode, struct msg_request r)
{
	struct msg *m = core_msg(core, opcode, op->id, /* reply= */ false);
	usec_t left_us = op->deadline_us - MIN(op->deadline_us, core->now.mono_us);
	m->request = r;
	m->request.key = actions_copy_slice(core->out, r.key);
	m->request.cursor = actions_copy_slice(core->out, r.cursor);
	m->request.prefix = actions_copy_slice(core->out, r.prefix);
	m->request.level = LEVEL_STRONG; /* a node whose clock is off refuses it */
	m->request.deadline_ms = (uint32_t)MAX(left_us / USEC_PER_MSEC, (usec_t)1);
	core_send(core, to, m);
}

/* ---- Settling and answering ---- */

/** Answers with the items that are kept. The page ends early if others are left. */
static void answer(struct node_core *core, struct op *op)
{
	const struct gather *g = op->gather;
	CLEANUP(buf_release) struct buf cursor = BUF_INIT;
	if (g->next < g->count)
		scan_position_append(&cursor, g->last);
	else
		buf_append_slice(&cursor, g->cursor);
	struct scan_item *items = actions_alloc(core->out, MAX(g->kept, 1u) * sizeof *items);
	for (uint32_t i = 0; i < g->kept; i++) {
		items[i] = g->items[i];
		items[i].key = actions_copy_slice(core->out, items[i].key);
		items[i].value = actions_copy_slice(core->out, items[i].value);
		items[i].bucket = g->request.all_buckets ? items[i].bucket : 0;
	}
	struct msg *m = op_result(core, op, KV_OK);
	m->result.items = items;
	m->result.item_count = g->kept;
	m->result.cursor = actions_copy_slice(core->out, buf_slice(&cursor));
	m->result.all_buckets = g->request.all_buckets;
	op_answer(core, op, m);
	op_free(core, op);
}

static bool is_page_full(const struct gather *g, const struct scan_item *item)
{
	return g->kept == g->request.limit ||
	       (g->kept > 0 && g->size + item->key.size + item->value.size > SCAN_SIZE_MAX);
}

/** Takes items up to the next one that needs a strong get. Gets use at most about half of the time. */
static void advance(struct node_core *core, struct op *op)
{
	struct gather *g = op->gather;
	bool hurried = 2 * core->now.mono_us > op->started_us + op->deadline_us;
	for (; g->next < g->count; g->next++) {
		const struct scan_item item = g->items[g->next];
		if (is_page_full(g, &item) || (item.weak && hurried && g->next > 0))
			break;
		if (item.weak) {
			op_pause(core, op, PHASE_SCANNING, op->deadline_us);
			send_request(core, op, core->self, OP_GET,
				     (struct msg_request){.bucket = item.bucket, .key = item.key});
			return;
		}
		g->last = scan_position_of(&item, &g->request, g->merge.partitions);
		if (!item.tombstone) {
			g->items[g->kept++] = item;
			g->size += item.key.size + item.value.size;
		}
	}
	answer(core, op);
}

static void take_value(struct node_core *core, struct op *op, const struct msg_result *result)
{
	struct gather *g = op->gather;
	KV_ASSERT(g->next < g->count);
	struct scan_item *item = &g->items[g->next];
	if (result->status != KV_OK && result->status != KV_NOT_FOUND) {
		fail_unavailable(core, op);
		return;
	}
	item->weak = false;
	item->tombstone = result->status == KV_NOT_FOUND;
	item->value = gather_copy(core, g, result->value);
	item->value_hash = result->value_hash;
	item->ver = item->org = result->version;
	item->expires_ms = result->expires_ms;
	advance(core, op);
}

/* ---- Gathering ---- */

static void ask(struct node_core *core, struct op *op, uint32_t bits)
{
	for (uint32_t i = 0; i < op->row.count; i++) {
		if (bits & ~op->asked & ~op->quorum.no & 1u << i)
			send_request(core, op, op->row.nodes[i], OP_SCAN, op->gather->request);
	}
	op->asked |= bits;
}

static void begin(struct node_core *core, struct op *op)
{
	struct row row = cluster_map_row(core->map, op->partition);
	op_take_row(core, op, &row);
	op->gather->merge.reply_count = 0;
	op_begin(core, op, PHASE_SCANNING, op_majority(op));
	if (quorum_verdict(&op->quorum) == QUORUM_IMPOSSIBLE)
		fail_unavailable(core, op);
	else
		ask(core, op, nearest_majority(core, &op->row, op_everyone(op) & ~op->quorum.no));
}

static void keep_page(struct node_core *core, struct gather *g, const struct msg *m)
{
	const struct msg_result *page = &m->result;
	struct msg *kept = gather_alloc(core, g, sizeof *kept);
	struct scan_item *items = gather_alloc(core, g, page->item_count * sizeof *items);
	for (uint32_t i = 0; i < page->item_count; i++) {
		items[i] = page->items[i];
		items[i].key = gather_copy(core, g, items[i].key);
		items[i].value = gather_copy(core, g, items[i].value);
	}
	*kept = (struct msg){.hlc = m->hlc,
			     .result = {.items = items,
					.item_count = page->item_count,
					.cursor = gather_copy(core, g, page->cursor)}};
	KV_ASSERT(g->merge.reply_count < ROW_MAX);
	g->merge.replies[g->merge.reply_count++] = kept;
}

/** True if M counts towards the quorum: the replica had this replica set from before the request until it answered. */
static bool is_usable(const struct op *op, const struct msg *m)
{
	const struct msg_result *page = &m->result;
	struct scan_position end;
	return page->status == KV_OK && m->epoch >= op->row.config_epoch &&
	       page->all_buckets == op->gather->request.all_buckets &&
	       (page->cursor.size == 0 || scan_position_parse(page->cursor, &end));
}

static void take_page(struct node_core *core, struct op *op, uint32_t position, const struct msg *m)
{
	struct gather *g = op->gather;
	bool behind = m->epoch > core_epoch(core);
	if (behind)
		map_spread_pull(core, op->row.nodes[position]);
	if (behind || cluster_map_row(core->map, op->partition).config_epoch != op->row.config_epoch) {
		if (!op_back_off(core, op))
			fail_unavailable(core, op);
		return;
	}
	bool usable = is_usable(op, m);
	if (!quorum_add(&op->quorum, position, usable))
		return;
	if (usable)
		keep_page(core, g, m);
	enum quorum_verdict verdict = quorum_verdict(&op->quorum);
	if (verdict == QUORUM_REACHED) {
		g->items = gather_alloc(core, g, scan_merge_capacity(&g->merge) * sizeof *g->items);
		g->count = scan_merge_run(&g->merge, g->items, &g->cursor);
		advance(core, op);
	} else if (verdict == QUORUM_IMPOSSIBLE) {
		fail_unavailable(core, op);
	} else if (!usable) {
		ask(core, op, op_everyone(op));
	}
}

void op_gather_answer(struct node_core *core, struct op *op, node_id from, const struct msg *m)
{
	int position = row_position(&op->row, from);
	if (op->gather->items && m->opcode == OP_GET && from == core->self)
		take_value(core, op, &m->result);
	else if (!op->gather->items && m->opcode == OP_SCAN && position >= 0)
		take_page(core, op, (uint32_t)position, m);
}

void op_gather_start(struct node_core *core, struct op *op, const struct msg *m)
{
	const struct msg_request *r = &m->request;
	struct scan_position start;
	if (r->cursor.size > 0 && !scan_position_parse(r->cursor, &start)) {
		fail(core, op, KV_INVALID, "the cursor does not come from a scan of this partition");
		return;
	}
	struct gather *g = op->gather = xcalloc(1, sizeof *g);
	g->arena = ARENA_INIT(SIZE_MAX);
	g->request = (struct msg_request){
		.bucket = r->bucket,
		.all_buckets = r->all_buckets,
		.partition = r->partition,
		.cursor = gather_copy(core, g, r->cursor),
		.prefix = gather_copy(core, g, r->prefix),
		.limit = r->limit ? MIN(r->limit, SCAN_ITEMS_MAX) : SCAN_ITEMS_MAX,
		.raw = true,
		.forwarded = true,
	};
	g->merge = (struct scan_merge){.request = &g->request, .partitions = core->map->desc.partitions};
	begin(core, op);
}

static void gather_on_timer(struct node_core *core, struct op *op)
{
	if (op_is_late(core, op)) {
		fail_unavailable(core, op);
	} else if (op->phase == PHASE_BACKOFF) {
		begin(core, op);
	} else {
		ask(core, op, op_everyone(op));
		op_set_timer(core, op, op->deadline_us);
	}
}

const struct op_class op_gather_class = {.answer = NULL, .timer = gather_on_timer};
