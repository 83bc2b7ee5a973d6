/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/move/leaving.h"

#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/core/page.h"
#include "replication/held/waiting_writes.h"
#include "replication/index/due.h"
#include "replication/index/index.h"
#include "replication/index/index_limits.h"
#include "replication/model/quorum.h"
#include "replication/move/move.h"
#include "replication/op/hints.h"
#include "replication/op/op.h"
#include "replication/peers/detector.h"
#include "replication/peers/transfer.h"
#include "replication/repair/repair.h"
#include "replication/replica/losers.h"
#include "replication/replica/partition.h"
#include "replication/tree/tree.h"
#include "schema/stored.h"

enum { AGAIN_US = 1000 * 1000, PASSES_MAX = 3 };

#define LEAVING_WAIT_US (10 * USEC_PER_MINUTE) /* then nobody is waited for */
#define LATE_MS         (10ull * 60 * 1000)    /* what comes in older than that is late */
#define COMMON_MS       (LATE_MS + 60 * 1000)  /* what is so much older than a moment and not late was here then */

static void cancel_calls(struct node_core *core)
{
	struct leaving *l = core->leaving;
	call_cancel(core, &l->compare);
	while (l->push_count > 0)
		call_cancel(core, &l->pushes[--l->push_count].call);
}

void leaving_release(struct node_core *core)
{
	cancel_calls(core);
	free(core->leaving->items);
	blob_unref(core->leaving->cursor);
	*core->leaving = (struct leaving){0};
}

bool leaving_owes(const struct node_core *core, uint16_t partition)
{
	KV_ASSERT(partition < core->leaving->count);
	return core->leaving->items[partition].left;
}

bool leaving_is_done(const struct node_core *core)
{
	return core->leaving->items && core->leaving->left_count == 0;
}

/* ---- what is left over ---- */

static void set_left(struct node_core *core, struct leaving_partition *item, bool left)
{
	core->leaving->left_count += (uint32_t)left - (uint32_t)item->left;
	item->left = left;
	item->failures = 0;
}

/**
 * From when on this node may have writes that no other has seen: what a majority of a row has once is not lost by any change of members.
 * Nothing is known after a restart, nor of what came in late, from another node that had it alone.
 */
static hlc_t hand_over_from(const struct leaving_partition *item)
{
	if (COVER_IF(item->common <= item->late, leaving_hands_over_all))
		return 0;
	return item->common > hlc_from_ms(COMMON_MS) ? item->common - hlc_from_ms(COMMON_MS) : 0;
}

void leaving_note_stored(struct node_core *core, uint16_t partition, struct version ver)
{
	/* Before this node has looked at its ranges nothing is known of them that could become wrong. */
	if (!core->leaving->items)
		return;
	hlc_t now = core_clock(core);
	bool late = ver.hlc + hlc_from_ms(LATE_MS) < now;
	if (!late && now >= core->leaving->common_max) /* most are so, and the partition's memory is not needed */
		return;
	struct leaving_partition *item = &core->leaving->items[partition];
	/* A clock that was ahead and has been corrected makes everything late until others are compared with again. */
	if (late || now < item->common)
		item->late = MAX(now, item->common);
}

static void set_common(struct node_core *core, struct leaving_partition *item, hlc_t common)
{
	item->common = common;
	core->leaving->common_max = MAX(core->leaving->common_max, common);
}

void leaving_note_equal(struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	int own = row_position(&row, core->self);
	hlc_t equal[ROW_MAX] = {0};
	if (!core->leaving->items || own < 0 || row.move)
		return;
	struct leaving_partition *item = &core->leaving->items[partition];
	for (uint32_t i = 0; i < row.count; i++)
		equal[i] = repair_equal_at(core, partition, row.nodes[i]);
	for (uint32_t i = 0; i < row.count; i++) {
		uint32_t same = 1u << own;
		for (uint32_t j = 0; j < row.count; j++)
			same |= equal[j] >= equal[i] ? 1u << j : 0;
		if (row_majority(&row, same))
			set_common(core, item, MAX(item->common, equal[i]));
	}
}

/** In a row whose move has not begun here, this node has nothing but what an earlier membership left, if it was a member. */
static bool has_begun(struct node_core *core, const struct row *row, uint16_t partition)
{
	int own = row_position(row, core->self);
	if (own < 0 || row->old & 1u << own || !row->move)
		return own >= 0;
	return uuid_equal(&partition_at(core, partition)->session, &row->move->session);
}

static void note_partition(struct node_core *core, uint16_t partition, bool first)
{
	struct leaving_partition *item = &core->leaving->items[partition];
	struct row row = cluster_map_row(core->map, partition);
	bool begun = has_begun(core, &row, partition);
	if (!begun && !item->left && (first || item->member)) {
		item->failed_us = 0;
		/* What a member to be acknowledged counts only where old members did so too: they have it. */
		item->since = first || item->full ? hand_over_from(item) : UINT64_MAX;
		set_left(core, item, true);
	}
	if (begun)
		set_left(core, item, false);
	int own = row_position(&row, core->self);
	if (own >= 0 && !item->member)
		item->failures = 0; /* those were other members' */
	/* Who joins a row of one compares with it from then on; after a restart nobody knows what came in late since. */
	if (own >= 0 && row.old == 1u << own && !first && row.config_epoch != item->epoch)
		set_common(core, item, core_clock(core));
	item->epoch = row.config_epoch;
	item->member = own >= 0;
	item->full = own >= 0 && (!row.move || row.old & 1u << own);
}

void leaving_set_map(struct node_core *core)
{
	struct leaving *l = core->leaving;
	bool first = !l->items;
	if (first) {
		l->count = core->map->desc.partitions;
		l->items = xcalloc(l->count, sizeof l->items[0]);
		l->partition = (uint16_t)core->config.shard;
	}
	for (uint32_t p = core->config.shard; p < l->count; p += core->config.shard_count)
		note_partition(core, (uint16_t)p, first);
	if (l->phase == LEAVING_NOTHING || cluster_map_row(core->map, l->partition).config_epoch == l->epoch)
		return;
	l->outdated = true;
	if (l->phase == LEAVING_COMPARING || l->phase == LEAVING_PUSHING || l->phase == LEAVING_WAITING) {
		cancel_calls(core);
		op_stabilize_forget(core, l);
		l->phase = LEAVING_NOTHING; /* from the start, under the new row */
	}
}

/* ---- when ---- */

static bool is_known_everywhere(const struct node_core *core, uint64_t epoch)
{
	for (node_id i = 0; i < core->detector->peers_end; i++) {
		const struct peer *p = &core->detector->peers[i];
		if (p->known && p->state != PEER_DOWN && p->map_epoch < epoch)
			return false;
	}
	return true;
}

/** Whoever does not know the new row may send requests of the old one. A node that never takes the map is not waited for. */
static bool may_begin(struct node_core *core)
{
	struct leaving *l = core->leaving;
	if (is_known_everywhere(core, cluster_map_row(core->map, l->partition).config_epoch)) {
		l->lagging_us = 0;
		return true;
	}
	if (l->lagging_us == 0)
		l->lagging_us = core->now.mono_us;
	return core->now.mono_us >= l->lagging_us + LEAVING_WAIT_US;
}

static void drop_range(struct node_core *core)
{
	static const struct uuid none;
	struct leaving *l = core->leaving;
	struct row row = cluster_map_row(core->map, l->partition);
	if (row_position(&row, core->self) < 0) { /* else the move that waits empties it */
		COVER(range_left_is_removed);
		core->stats.ranges_removed++;
		(void)moves_empty(core, l->partition, &none);
	}
	set_left(core, &l->items[l->partition], false);
	l->phase = LEAVING_NOTHING;
}

/** The present partition has to wait: others first. */
static void put_off(struct node_core *core)
{
	struct leaving *l = core->leaving;
	l->phase = LEAVING_NOTHING;
	uint32_t next = l->partition + core->config.shard_count;
	bool round = next >= l->count;
	l->partition = (uint16_t)(round ? core->config.shard : next);
	if (round)
		l->next_us = core->now.mono_us + AGAIN_US;
}

static void remove_range(struct node_core *core);

/** The range could not be handed over now: again later, but not for ever. */
static void pass_failed(struct node_core *core)
{
	struct leaving_partition *item = &core->leaving->items[core->leaving->partition];
	if (item->failed_us == 0)
		item->failed_us = core->now.mono_us;
	if (core->now.mono_us >= item->failed_us + LEAVING_WAIT_US)
		remove_range(core);
	else
		put_off(core);
}

static disk_scan_fn leaving_scan_done;

static void read_rows(struct node_core *core, enum leaving_phase phase, uint32_t rows_max)
{
	struct leaving *l = core->leaving;
	struct disk_scan scan = {.table = DISK_DATA,
				 .chore = CHORE_MOVE,
				 .partition = l->partition,
				 .rows_max = rows_max,
				 .bytes_max = MOVE_PAGE_SIZE};
	bool found = page_seek(blob_slice(l->cursor), &scan);
	KV_ASSERT(found);
	l->phase = phase;
	l->outdated = false;
	l->epoch = cluster_map_row(core->map, l->partition).config_epoch;
	actions_hold(core->out, l->cursor);
	core_scan(core, &scan, leaving_scan_done, NULL);
}

static void rewind_cursor(struct leaving *l)
{
	blob_unref(l->cursor);
	l->cursor = NULL;
	l->lacking = 0;
	l->compared = false;
	memset(l->holders, 0, sizeof l->holders);
}

/**
 * The index is in the order of keys, so only the records tell which of its rows are the partition's. They go first,
 * also if the partition has returned: the move that waits removes only the records.
 */
static void remove_range(struct node_core *core)
{
	rewind_cursor(core->leaving);
	read_rows(core, LEAVING_UNLISTING, INDEX_BATCH_ROWS);
}

static void unlist_page(struct node_core *core, const struct disk_row *rows, uint32_t count, bool done)
{
	struct leaving *l = core->leaving;
	index_remove_rows(core, rows, count);
	rewind_cursor(l);
	if (done) {
		drop_range(core);
		return;
	}
	l->cursor = blob_new(page_cursor(core->out, &rows[count - 1].key));
	KV_ASSERT(l->cursor);
	read_rows(core, LEAVING_UNLISTING, INDEX_BATCH_ROWS);
}

/* ---- comparing ---- */

static void found_rows(struct node_core *core);
static call_fn leaving_leaves_told, leaving_push_done;

/** Asks the old members for their leaves. False if that cannot spare any work. */
static bool begin_comparing(struct node_core *core)
{
	struct leaving *l = core->leaving;
	struct row row = cluster_map_row(core->map, l->partition);
	uint32_t up = 0;
	l->compared = true;
	if (l->items[l->partition].since == UINT64_MAX)
		return false; /* nothing is handed over */
	for (uint32_t i = 0; i < row.count; i++)
		up |= detector_state(core, row.nodes[i]) == PEER_UP ? 1u << i : 0;
	if (!tree_is_ready(core, l->partition) || !row_old_majority(&row, up) || BUGGIFY(core, leaving_uncompared))
		return false;
	l->phase = LEAVING_COMPARING;
	call_open(core, &l->compare, OP_TREE_LEAVES, detector_timeout_us(core), leaving_leaves_told);
	l->compare_waits = up & row.old;
	for (uint32_t i = 0; i < row.count; i++) {
		if (!(l->compare_waits & 1u << i))
			continue;
		struct msg *m = core_msg(core, OP_TREE_LEAVES, l->compare.id, /* reply= */ false);
		m->epoch = row.config_epoch; /* a member may lag behind in other rows */
		m->tree.partition = l->partition;
		core_send(core, row.nodes[i], m);
	}
	return true;
}

/** True if a majority has made durable the very versions that this node has in LEAF, so none of them can be lost. */
static bool is_covered(const struct leaving *l, const struct row *row, uint32_t leaf)
{
	KV_ASSERT(leaf < LEAVES_PER_PARTITION);
	return row_old_majority(row, l->holders[leaf]);
}

/** Notes the leaves that need not be given to the member at POSITION, whose leaves are PAGE. True if all are covered now. */
static bool note_leaves(struct node_core *core, const struct row *row, uint32_t position, struct slice page)
{
	struct leaving *l = core->leaving;
	const struct tree_leaf *own = tree_leaves(core, l->partition);
	if (!own || page.size != TREE_LEAVES_SIZE)
		return false;
	const uint8_t *weak = page.data + LEAVES_PER_PARTITION * sizeof(uint64_t);
	bool all = true;
	for (uint32_t i = 0; i < LEAVES_PER_PARTITION; i++) {
		/* A weak copy counts towards no quorum. */
		bool same =
			load_le64(page.data + i * sizeof(uint64_t)) == own[i].hash && !(weak[i / 8] & 1u << i % 8);
		if (same || own[i].keys == 0)
			l->holders[i] = (uint16_t)(l->holders[i] | 1u << position);
		all = all && is_covered(l, row, i);
	}
	return all;
}

static void leaving_leaves_told(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct leaving *l = core->leaving;
	KV_ASSERT(l->phase == LEAVING_COMPARING);
	if (!m) {
		found_rows(core);
		return;
	}
	struct row row = cluster_map_row(core->map, l->partition);
	int position = row_position(&row, call->from);
	if (position < 0 || !(l->compare_waits & 1u << position) || m->tree.partition != l->partition)
		return;
	l->compare_waits &= ~(1u << position);
	bool all = m->tree.status == KV_OK && note_leaves(core, &row, (uint32_t)position, m->tree.page);
	if (!all && l->compare_waits != 0)
		return;
	call_cancel(core, call);
	if (COVER_IF(all, leaving_is_covered))
		remove_range(core);
	else
		found_rows(core);
}

/** Something is there. */
static void found_rows(struct node_core *core)
{
	struct leaving *l = core->leaving;
	if (MUTANT(dropearly)) {
		remove_range(core);
	} else if (!may_begin(core)) {
		put_off(core);
	} else if (!l->compared && begin_comparing(core)) {
		return;
	} else if (!pace_allows(core, PACE_OUT)) {
		l->phase = LEAVING_WAITING;
	} else {
		read_rows(core, LEAVING_READING, LEAVING_PAGE_ROWS);
	}
}

/* ---- handing over ---- */

/** Reads a row if it is to be handed over, a strong operation's or an eventual write. What is damaged here has to come from elsewhere. */
static bool take_row(struct node_core *core, const struct disk_row *in, bool strong, struct record *ret)
{
	hlc_t since = core->leaving->items[core->leaving->partition].since;
	struct row row = cluster_map_row(core->map, core->leaving->partition);
	if (in->key.leaf < LEAVES_PER_PARTITION && is_covered(core->leaving, &row, in->key.leaf))
		return false;
	return record_peek(in->value, ret) == KV_OK && ret->strong == strong && since <= ret->ver.hlc &&
	       record_decode(actions_copy_slice(core->out, in->value), ret) == KV_OK;
}

static void push(struct node_core *core, node_id to, uint64_t id, const struct disk_key *key,
		 const struct record *rec)
{
	struct msg *m = core_msg(core, OP_PUSH, id, /* reply= */ false);
	m->replica.partition = key->partition;
	m->replica.bucket = key->bucket;
	m->replica.key = key->key;
	m->replica.record = *rec;
	m->replica.hinted = true;
	core_send(core, to, m);
}

static void keep_cursor(struct node_core *core, const struct disk_key *key)
{
	struct leaving *l = core->leaving;
	struct blob *cursor = blob_new(page_cursor(core->out, key));
	KV_ASSERT(cursor);
	blob_unref(l->cursor);
	l->cursor = cursor;
}

/**
 * A move waits for this node, and no ballot about the partition comes to an end although a majority of its members is up: those wait for their own
 * handing over, and for this node.
 */
static bool is_hopeless(const struct node_core *core)
{
	const struct leaving *l = core->leaving;
	struct row row = cluster_map_row(core->map, l->partition);
	return l->items[l->partition].failures >= PASSES_MAX && row_position(&row, core->self) >= 0;
}

/** A ballot that is lost ends the pass over the range, so that failures of a page and successes of those before it are not mixed up. */
static void judge_ballots(struct node_core *core)
{
	struct leaving *l = core->leaving;
	if (l->ballots_lost == 0)
		return;
	struct row row = cluster_map_row(core->map, l->partition);
	uint32_t up = 0, others = 0;
	for (uint32_t i = 0; i < row.count; i++) {
		others |= row.nodes[i] != core->self ? 1u << i : 0;
		up |= detector_state(core, row.nodes[i]) == PEER_UP ? 1u << i : 0;
	}
	/* This node itself takes part in nothing until it has handed over. */
	l->items[l->partition].failures += up == others || row_majority(&row, up);
	if (!is_hopeless(core))
		l->lacking = UINT32_MAX;
}

static void page_done(struct node_core *core)
{
	struct leaving *l = core->leaving;
	struct row row = cluster_map_row(core->map, l->partition);
	cancel_calls(core);
	judge_ballots(core);
	bool handed_over = row_old_majority(&row, row.old & ~l->lacking);
	l->lacking = 0; /* another majority may have the next page */
	if (handed_over && !l->page_last) {
		found_rows(core);
		return;
	}
	rewind_cursor(l);
	if (handed_over)
		remove_range(core);
	else
		pass_failed(core);
}

/** Who has not answered lacks the page, and a majority may have it nevertheless. */
static void give_up_page(struct node_core *core)
{
	struct leaving *l = core->leaving;
	uint32_t pushes = 0;
	for (uint32_t i = 0; i < l->push_count; i++) {
		l->lacking |= l->pushes[i].waits;
		pushes += (uint32_t)__builtin_popcount(l->pushes[i].waits);
	}
	KV_ASSERT(pushes <= l->left);
	l->ballots_lost += l->left - pushes;
	l->left = 0;
	op_stabilize_forget(core, l);
	page_done(core);
}

/** One row less is on its way. */
static void row_done(struct node_core *core)
{
	KV_ASSERT(core->leaving->left > 0);
	if (--core->leaving->left == 0)
		page_done(core);
}

/** A member has a record that a strong operation wrote, or a newer one; or no majority could be asked. */
static void strong_done(struct node_core *core, const struct op *op, bool complete)
{
	struct leaving *l = op->task.owner;
	KV_ASSERT(l->phase == LEAVING_PUSHING);
	l->ballots_lost += !complete;
	row_done(core);
}

/** Has strong operations' records of a page looked after. Returns how many rows it came to: others have to wait. */
static uint32_t hand_over_strong(struct node_core *core, const struct disk_row *rows, uint32_t count)
{
	struct leaving *l = core->leaving;
	struct record rec;
	if (COVER_IF(is_hopeless(core), leaving_without_ballots))
		return count;
	for (uint32_t i = 0; i < count; i++) {
		const struct disk_key *key = &rows[i].key;
		if (!take_row(core, &rows[i], /* strong= */ true, &rec))
			continue;
		if (!op_hand_over(core, key->bucket, key->key, &rec, strong_done, l))
			return i;
		l->left++;
		pace_spend(core, PACE_OUT, rows[i].value.size);
	}
	return count;
}

static void push_row(struct node_core *core, const struct row *row, const struct disk_row *in)
{
	struct leaving *l = core->leaving;
	struct record rec;
	if (!take_row(core, in, /* strong= */ false, &rec))
		return;
	struct disk_key key = in->key;
	key.key = actions_copy_slice(core->out, in->key.key);
	struct leaving_push *p = &l->pushes[l->push_count++];
	uint64_t id = call_open(core, &p->call, OP_PUSH, USEC_NEVER, leaving_push_done);
	p->waits = 0;
	for (uint32_t i = 0; i < row->count; i++) {
		if (row->nodes[i] == core->self)
			continue;
		if (detector_state(core, row->nodes[i]) != PEER_UP) {
			l->lacking |= 1u << i;
			continue;
		}
		l->left++;
		p->waits |= 1u << i;
		push(core, row->nodes[i], id, &key, &rec);
		pace_spend(core, PACE_OUT, in->value.size);
	}
}

/** A move that waits for this is not stuck, unless the same rows come again. */
static void tell_progress(struct node_core *core, const struct row *row, uint32_t rows)
{
	const struct leaving *l = core->leaving;
	struct move *move = row->move ? moves_find(core, l->partition, &row->move->session) : NULL;
	if (move && l->items[l->partition].failed_us == 0)
		move->keys_done += rows;
}

static void push_page(struct node_core *core, const struct disk_row *rows, uint32_t count, bool done)
{
	struct leaving *l = core->leaving;
	struct row row = cluster_map_row(core->map, l->partition);
	KV_ASSERT(l->push_count == 0);
	l->left = l->ballots_lost = 0;
	l->push_us =
		core->now.mono_us + MAX(detector_timeout_us(core), (usec_t)DEADLINE_DEFAULT_MS * USEC_PER_MSEC);
	l->phase = LEAVING_PUSHING;
	uint32_t taken = hand_over_strong(core, rows, count);
	if (taken == 0 && count > 0) {
		l->phase = LEAVING_WAITING;
		return;
	}
	l->page_last = done && taken == count;
	tell_progress(core, &row, taken);
	for (uint32_t i = 0; i < taken; i++)
		push_row(core, &row, &rows[i]);
	if (taken > 0)
		keep_cursor(core, &rows[taken - 1].key);
	if (COVER_IF(l->left > 0, leaving_hands_over))
		return;
	page_done(core);
}

static void leaving_push_done(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct leaving *l = core->leaving;
	struct leaving_push *p = container_of(call, struct leaving_push, call);
	struct row row = cluster_map_row(core->map, l->partition);
	int position = row_position(&row, call->from);
	KV_ASSERT(l->phase == LEAVING_PUSHING);
	if (position < 0 || !(p->waits & 1u << position))
		return; /* it comes twice */
	p->waits &= ~(1u << position);
	bool has = m->answer.answer == ANSWER_STORED || m->answer.answer == ANSWER_OLD;
	if (!has)
		l->lacking |= 1u << position;
	row_done(core);
}

/* ---- what a range without records may still have ---- */

static uint16_t partition_of_item(const struct node_core *core, const struct leaving_partition *item)
{
	return (uint16_t)(item - core->leaving->items);
}

static void drop_remains(struct node_core *core, const struct leaving_partition *item)
{
	uint16_t partition = partition_of_item(core, item);
	struct row row = cluster_map_row(core->map, partition);

	/* This node has been a member again since the range was found empty. */
	if (row_position(&row, core->self) >= 0 || item->left)
		return;

	tree_clear(core, partition);
	due_clear(core, partition);
	core_drop(core, partition);
}

/** A tree's mark alone is not worth a drop. It is the last of its rows. */
static void on_tree_remains(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
			    bool done)
{
	if (count > 0 && rows[0].key.leaf != TREE_MARK_LEAF)
		drop_remains(core, owner);
}

static void on_due_remains(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
			   bool done)
{
	if (count > 0) {
		drop_remains(core, owner);
		return;
	}

	const struct disk_scan scan = {.table = DISK_TREE,
				       .chore = CHORE_MOVE,
				       .partition = partition_of_item(core, owner),
				       .rows_max = 1,
				       .bytes_max = SCAN_SIZE_MAX};
	core_scan(core, &scan, on_tree_remains, owner);
}

/** Stale due rows, and the rows of a tree that was not saved again, outlive the last record. Nothing waits for their removal. */
static void look_for_remains(struct node_core *core, uint16_t partition)
{
	struct disk_scan scan =
		due_scan(core, partition, (struct due_time){DUE_EXPIRY, 0},
			 (struct due_time){DUE_UNFINISHED, DUE_NEVER}, slice_of(NULL, 0), /* rows_max= */ 1);
	scan.chore = CHORE_MOVE;
	core_scan(core, &scan, on_due_remains, &core->leaving->items[partition]);
}

/* ---- going through the ranges ---- */

static void leaving_scan_done(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
			      bool done)
{
	struct leaving *l = core->leaving;
	KV_ASSERT(l->phase == LEAVING_LOOKING || l->phase == LEAVING_READING || l->phase == LEAVING_UNLISTING);
	if (l->outdated) {
		l->phase = LEAVING_NOTHING;
		return;
	}
	if (l->phase == LEAVING_READING) {
		push_page(core, rows, count, done);
	} else if (l->phase == LEAVING_UNLISTING) {
		unlist_page(core, rows, count, done);
	} else if (count > 0) {
		found_rows(core);
	} else {
		set_left(core, &l->items[l->partition], false);
		l->phase = LEAVING_NOTHING;
		look_for_remains(core, l->partition);
		leaving_tick(core); /* after a start, moves wait until every other range was found empty */
	}
}

static void look_for_one(struct node_core *core)
{
	struct leaving *l = core->leaving;
	for (uint32_t i = 0; i < l->count && core->now.mono_us >= l->next_us; i += core->config.shard_count) {
		if (l->items[l->partition].left) {
			rewind_cursor(l);
			read_rows(core, LEAVING_LOOKING, 1);
			return;
		}
		put_off(core);
	}
}

static bool pushes_are_late(const struct node_core *core)
{
	const struct leaving *l = core->leaving;
	const struct row row = cluster_map_row(core->map, l->partition);
	return core->now.mono_us >= l->push_us && !transfer_delays(core, row.nodes, row.count, l->push_us);
}

void leaving_tick(struct node_core *core)
{
	struct leaving *l = core->leaving;
	if (l->phase == LEAVING_PUSHING && pushes_are_late(core))
		give_up_page(core);
	else if (l->phase == LEAVING_WAITING)
		found_rows(core);
	else if (l->phase == LEAVING_NOTHING && l->left_count > 0)
		look_for_one(core);
}

static bool has_partitions(const struct node_core *core)
{
	uint32_t shards = core->config.shard_count;
	for (uint32_t p = core->config.shard; p < core->map->desc.partitions; p += shards) {
		struct row row = cluster_map_row(core->map, (uint16_t)p);
		if (row_position(&row, core->self) >= 0)
			return true;
	}
	return false;
}

_Static_assert(STORED_DRAINED == (STORED_WAITING | STORED_BIT(HINT) | STORED_BIT(LOSER)),
	       "each kind needs a check here");

bool leaving_is_drained(const struct node_core *core)
{
	const struct map_node *self = core->map ? cluster_map_node(core->map, core->self) : NULL;
	if (!self || self->state != NODE_LEAVING || has_partitions(core) || !leaving_is_done(core) ||
	    losers_may_exist(core) || (waiting_write_exists(core, /* scope= */ NULL) && !MUTANT(helddrain)))
		return false;
	for (node_id i = 0; i < core->hints->targets_end; i++) {
		if (core->hints->targets[i] && !hints_are_delivered(core, i))
			return false;
	}
	return true;
}
