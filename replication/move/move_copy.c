/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/move/move_copy.h"

#include "proto/keyhash.h"
#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/core/page.h"
#include "replication/peers/detector.h"
#include "replication/peers/transfer.h"
#include "replication/replica/partition.h"
#include "replication/replica/replica.h"
#include "replication/tree/tree.h"

enum {
	BURST_ROWS = 2048,    /* no further page is begun in one step: the loop has clients to serve */
	SAVE_BYTES = 8 << 20, /* the cursor is saved so often */
	BUSY_US = 20 * 1000,  /* until rows that were refused for now are pushed again */
	PULL_TIMEOUT_US = 10 * 1000 * 1000,
};

static const char silent_text[] = "an old replica is not responding";
static const char no_room_text[] = "the new node's disk is nearly full";

/* ---- the source ---- */

static bool is_candidate(const struct node_core *core, const struct move *move, const struct row *row, uint32_t i)
{
	bool old = row->old & 1u << i, tried = move->tried & 1u << i;
	return old && !tried && row->nodes[i] != core->self && detector_state(core, row->nodes[i]) == PEER_UP;
}

/** True if the member at A is a better source than that at B: it leaves, or is nearer. */
static bool is_better(const struct node_core *core, const struct row *row, uint32_t a, uint32_t b)
{
	bool a_leaves = !(row->next & 1u << a), b_leaves = !(row->next & 1u << b);
	if (a_leaves != b_leaves)
		return a_leaves;
	const struct peer *peers = core->detector->peers;
	return peers[row->nodes[a]].round_trip_us < peers[row->nodes[b]].round_trip_us;
}

static bool choose_source(struct node_core *core, struct move *move)
{
	struct row row = cluster_map_row(core->map, move->partition);
	int best = -1;
	for (uint32_t i = 0; i < row.count; i++) {
		if (is_candidate(core, move, &row, i) && (best < 0 || is_better(core, &row, i, (uint32_t)best)))
			best = (int)i;
	}
	move->source = best >= 0 ? row.nodes[best] : NODE_NONE;
	return best >= 0;
}

/** The source gives nothing: another one, or all over again when every one has failed. */
static void source_fails(struct node_core *core, struct move *move, const char *why)
{
	struct row row = cluster_map_row(core->map, move->partition);
	int position = row_position(&row, move->source);
	if (position >= 0)
		move->tried |= 1u << position;
	call_cancel(core, &move->pull);
	if (COVER_IF(choose_source(core, move), move_source_changes))
		move->retries++;
	else
		move_fails(core, move, why);
	if (move->source == NODE_NONE)
		move->tried = 0;
}

/* ---- pages ---- */

static call_fn moves_pulled, moves_push_done;

static void pull(struct node_core *core, struct move *move, uint64_t size)
{
	if (move->source == NODE_NONE && !choose_source(core, move)) {
		move->tried = 0;
		move_fails(core, move, "cannot reach any old replica");
		return;
	}
	struct msg *m = core_msg(core, OP_MOVE_PULL, 0, /* reply= */ false);
	m->move.partition = move->partition;
	m->move.session = move->session;
	m->move.source = NODE_NONE;
	m->move.cursor = blob_slice(move->cursor);
	m->move.bytes = size;
	actions_hold(core->out, move->cursor);
	call_start(core, &move->pull, move->source, core->config.shard, m, PULL_TIMEOUT_US, moves_pulled);
	call_wait_while(&move->pull, transfer_delays_call);
}

static void page_free(struct node_core *core, struct move *move)
{
	call_cancel(core, &move->pushes);
	blob_unref(move->page);
	blob_unref(move->page_end);
	free(move->rows);
	move->page = move->page_end = NULL;
	move->rows = NULL;
	move->row_count = move->row_next = 0;
	move->page_last = false;
	KV_ASSERT(move->rows_out == 0);
}

void move_copy_release(struct node_core *core, struct move *move)
{
	call_cancel(core, &move->pull);
	move->rows_out = 0; /* answers that are still to come find no move */
	page_free(core, move);
	if (ilink_is_linked(&move->copy_link))
		ilist_remove(&move->copy_link);
	blob_unref(move->cursor);
	move->cursor = NULL;
}

void move_copy_begin(struct node_core *core, struct move *move)
{
	const struct partition *p = partition_at(core, move->partition);
	move->step = MOVE_IS_COPYING;
	ilist_push_back(&core->moves->copying, &move->copy_link);
	move->source = NODE_NONE;
	move->cursor = blob_ref(p->cursor);
	if (!COVER_IF(move->cursor, move_resumes) ||
	    !tree_totals(core, move->partition, &move->keys_done, &move->bytes_done, NULL))
		move->keys_done = move->bytes_done = 0;
	move->reported_us = core->now.mono_us;
	move->reported_bytes = move->bytes_done;
}

/** Finds where the rows begin; false if the bytes are no page. */
static bool parse_page(struct move *move)
{
	struct slice bytes = blob_slice(move->page);
	struct reader in = reader_of(bytes);
	struct page_record row;
	uint32_t capacity = 0;
	for (size_t at = 0; page_take_record(&in, &row); at = bytes.size - in.rest.size) {
		if (move->row_count == capacity) {
			capacity = MAX(capacity * 2, 64u);
			move->rows = xrealloc(move->rows, capacity * sizeof move->rows[0]);
		}
		move->rows[move->row_count++] = (struct move_row){.at = (uint32_t)at};
	}
	return !in.failed;
}

static struct blob *keep(struct slice bytes)
{
	struct blob *blob = bytes.size > 0 ? blob_new(bytes) : NULL;
	KV_ASSERT(blob || bytes.size == 0);
	return blob;
}

static void begin_pass(struct node_core *core, struct move *move)
{
	move->row_next = 0;
	move->rows_again = move->rows_lack_room = false;
	call_cancel(core, &move->pushes);
	call_open(core, &move->pushes, OP_PUSH, USEC_NEVER, moves_push_done);
}

static void take_page(struct node_core *core, struct move *move, const struct msg *m)
{
	const struct msg_move *r = &m->move;
	struct disk_scan scan = {.table = DISK_DATA, .partition = move->partition};
	/* Without a cursor the next page would be the first again. */
	bool ends = r->done || (r->cursor.size > 0 && page_seek(r->cursor, &scan));
	move->page = keep(r->page);
	if (!ends || !parse_page(move)) {
		page_free(core, move);
		source_fails(core, move, "a page from an old replica is corrupt");
		return;
	}
	core->stats.move_bytes_in += r->page.size;
	window_note(core, &core->moves->window, distance_us(core, move->source), r->page.size);
	move->page_end = keep(r->cursor);
	move->page_last = r->done;
	move->page_epoch = m->epoch;
	move->failed = 0;
	move->tried = 0;
	begin_pass(core, move);
	moves_copy(core);
}

static void moves_pulled(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct move *move = container_of(call, struct move, pull);
	KV_ASSERT(move->step == MOVE_IS_COPYING && !move->page);
	if (!m)
		source_fails(core, move, silent_text);
	else if (m->move.status == KV_OK)
		take_page(core, move, m);
	else if (m->move.status == KV_NOT_READY)
		source_fails(core, move, "an old replica is not ready to send its data");
	else
		source_fails(core, move, "an old replica does not know about the move");
}

/* ---- rows ---- */

static struct page_record row_at(const struct move *move, uint32_t i)
{
	struct slice bytes = blob_slice(move->page);
	struct reader in = reader_of(slice_of(bytes.data + move->rows[i].at, bytes.size - move->rows[i].at));
	struct page_record row;
	bool taken = page_take_record(&in, &row);
	KV_ASSERT(taken);
	return row;
}

/** Hands ROW, number I of the page, to this node's own replica, which merges it with what is there. */
static void push_row(struct node_core *core, struct move *move, uint32_t i, const struct page_record *row,
		     bool absent)
{
	struct msg m = {.opcode = OP_PUSH,
			.id = move->pushes.id,
			.shard = i,
			.epoch = core_epoch(core),
			.replica = {.partition = move->partition,
				    .bucket = row->bucket,
				    .key = row->key,
				    .hinted = true,
				    .read_epoch = move->page_epoch,
				    .transfer = true}};
	struct slice record = actions_copy_slice(core->out, row->record); /* aligned */
	pace_spend(core, PACE_IN, page_record_size(row));
	if (record_decode(record, &m.replica.record) != KV_OK || version_is_none(m.replica.record.ver)) {
		/* The check compares with others and finds that it is missing. */
		move->rows[i].state = ROW_IN;
		move->message = "an old replica has a corrupt record";
		return;
	}
	move->rows[i].state = ROW_PUSHED;
	move->rows_out++;
	replica_transfer(core, &m, absent);
}

/**
 * Pushes the rows of one Merkle tree leaf, which follow each other in a page. If the leaf is empty here, none of its keys is on
 * disk, so the replica need not look for them. That holds for this step only, which is why a leaf is never split.
 */
static void push_leaf(struct node_core *core, struct move *move)
{
	const struct tree_leaf *leaves = tree_leaves(core, move->partition);
	uint32_t partitions = core->map->desc.partitions;
	uint16_t leaf = hash_leaf(key_hash(row_at(move, move->row_next).key), partitions);
	bool absent = leaves && leaves[leaf].keys == 0;
	for (; move->row_next < move->row_count; move->row_next++) {
		struct page_record row = row_at(move, move->row_next);
		if (hash_leaf(key_hash(row.key), partitions) != leaf)
			return;
		if (move->rows[move->row_next].state != ROW_IN)
			push_row(core, move, move->row_next, &row, absent);
	}
}

static void save_cursor(struct node_core *core, struct move *move)
{
	struct partition *p = partition_at(core, move->partition);
	blob_unref(p->cursor);
	p->cursor = blob_ref(move->cursor);
	move->unsaved = 0;
	partition_save(core, move->partition);
}

static void page_done(struct node_core *core, struct move *move)
{
	bool last = move->page_last;
	size_t size = move->page ? move->page->size : 0;
	move->keys_done += move->row_count;
	move->bytes_done += size;
	move->unsaved += size;
	if (move->message == no_room_text)
		move->message = NULL; /* there is room again */
	blob_unref(move->cursor);
	move->cursor = blob_ref(move->page_end);
	page_free(core, move);
	if (last) {
		move_copied(core, move);
		return;
	}
	ilist_remove(&move->copy_link);
	ilist_push_back(&core->moves->copying, &move->copy_link);
	if (move->unsaved >= SAVE_BYTES || BUGGIFY(core, move_page_short))
		save_cursor(core, move);
}

/** Every row of the page has been pushed and answered. */
static void end_pass(struct node_core *core, struct move *move)
{
	KV_ASSERT(move->row_next == move->row_count && move->rows_out == 0);
	if (!COVER_IF(move->rows_again, move_rows_again)) {
		page_done(core, move);
		return;
	}
	if (move->rows_lack_room)
		move_fails(core, move, no_room_text); /* that may take hours to change */
	else
		move->next_us = core->now.mono_us + BUSY_US;
	begin_pass(core, move);
}

/** Returns the number of rows that it went through. */
static uint32_t push_rows(struct node_core *core, struct move *move)
{
	if (core->disk.state.tight && move->row_next < move->row_count) {
		move_fails(core, move, no_room_text);
		return 0;
	}
	uint32_t first = move->row_next;
	actions_hold(core->out, move->page);
	while (move->row_next < move->row_count && pace_allows(core, PACE_IN))
		push_leaf(core, move);
	uint32_t count = move->row_next - first;
	if (move->row_next == move->row_count && move->rows_out == 0)
		end_pass(core, move);
	return count;
}

/* ---- turns ---- */

static bool is_paged(const struct move *move)
{
	return move->rows || move->page || move->page_end || move->page_last;
}

static bool has_turn(const struct move *move) { return call_is_running(&move->pull) || is_paged(move); }

static void pull_pages(struct node_core *core)
{
	const struct ilist *copying = &core->moves->copying;
	uint32_t count = 0, turns = 0;
	for (struct ilink *l = ilist_first(copying); l; l = ilist_next(copying, l)) {
		count++;
		turns += has_turn(container_of(l, struct move, copy_link));
	}

	const struct window *window = &core->moves->window;
	uint64_t size_max = window_size(core, window, (uint64_t)MOVE_PAGES_MAX * MOVE_PAGE_SIZE);
	uint64_t page_size = MAX(size_max / MAX(count, MOVE_PAGES_MAX), (uint64_t)MOVE_PAGE_SIZE);
	uint64_t turns_max = MIN(window_count(core, window, MOVE_PAGES_MAX), WINDOW_SIZE_MAX / page_size);
	KV_ASSERT(turns_max >= MOVE_PAGES_MAX);

	for (struct ilink *l = ilist_first(copying); l && turns < turns_max; l = ilist_next(copying, l)) {
		struct move *move = container_of(l, struct move, copy_link);
		if (has_turn(move) || core->now.mono_us < move->next_us)
			continue;
		pull(core, move, page_size);
		turns += has_turn(move);
	}
}

void moves_copy(struct node_core *core)
{
	uint32_t rows = 0;
	struct ilink *link = ilist_first(&core->moves->copying);
	while (link) {
		struct move *move = container_of(link, struct move, copy_link);
		link = ilist_next(&core->moves->copying, link); /* a move that finishes its page goes to the back */
		KV_ASSERT(move->step == MOVE_IS_COPYING);
		if (call_is_running(&move->pull)) {
			if (detector_state(core, move->source) == PEER_DOWN)
				source_fails(core, move, silent_text);
		} else if (is_paged(move) && core->now.mono_us >= move->next_us && rows < BURST_ROWS) {
			rows += push_rows(core, move);
		}
	}
	pull_pages(core);
}

static void moves_push_done(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct move *move = container_of(call, struct move, pushes);
	if (call->from != core->self)
		return;
	KV_ASSERT(m->shard < move->row_count && move->rows[m->shard].state == ROW_PUSHED && move->rows_out > 0);
	bool in = m->answer.answer == ANSWER_STORED || m->answer.answer == ANSWER_OLD;
	move->rows[m->shard].state = in ? ROW_IN : ROW_WAITS;
	move->rows_again |= !in;
	move->rows_lack_room |= m->answer.no_room;
	if (--move->rows_out == 0 && move->row_next == move->row_count) {
		end_pass(core, move);
		pull_pages(core);
	}
}
