/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What an exchange does with a span of leaves that differ: lists everyone's keys of it, compares, and moves records.
 *
 * Lists come in pages. A window is what all pages together tell of completely: the keys up to the least end of the pages that
 * have more behind them. The next window begins behind it.
 */
#include "base/mutant.h"
#include "proto/keyhash.h"
#include "replication/core/actions.h"
#include "replication/core/page.h"
#include "replication/model/regions.h"
#include "replication/op/op.h"
#include "replication/op/op_rescue.h"
#include "replication/peers/detector.h"
#include "replication/peers/health.h"
#include "replication/peers/reply_clock.h"
#include "replication/peers/transfer.h"
#include "replication/repair/exchange.h"
#include "replication/repair/exchange_inside.h"
#include "replication/repair/tree_serve.h"
#include "replication/replica/slot.h"
#include "replication/tree/tree.h"

/* ---- memory ---- */

static void drop_lists(struct exchange *x)
{
	for (uint32_t i = 0; i <= x->member_count; i++) {
		blob_unref(x->lists[i].page);
		x->lists[i] = (struct exchange_list){0};
	}
}

static struct exchange_flow *flow_of(const struct node_core *core, const struct exchange *x)
{
	return x->background ? &core->exchanges->of_repair : &core->exchanges->of_others;
}

static void key_free(struct node_core *core, struct exchange_key *k)
{
	struct exchange_flow *flow = flow_of(core, k->x);
	if (k->is_moving) {
		KV_ASSERT(flow->count > 0 && flow->size >= k->size);
		flow->count--;
		flow->size -= k->size;
	}

	call_cancel(core, &k->call);
	ilist_remove(&k->link);
	blob_unref(k->key);
	free(k);
}

void exchange_forget_keys(struct node_core *core, struct exchange *x)
{
	struct ilink *link;
	drop_lists(x);
	while ((link = ilist_first(&x->keys)))
		key_free(core, container_of(link, struct exchange_key, link));
	while ((link = ilist_first(&x->moving))) {
		struct exchange_key *k = container_of(link, struct exchange_key, link);
		if (x->way == EXCHANGE_STRONG)
			op_stabilize_forget(core, k);
		key_free(core, k);
	}
	core_scan_cancel(core, x->scan_token);
	x->scan_token = 0;
}

/* ---- listing ---- */

static disk_scan_fn exchange_scan_done;

static void list_own(struct node_core *core, struct exchange *x)
{
	struct disk_scan scan = {.table = DISK_DATA,
				 .chore = CHORE_REPAIR,
				 .heads = true,
				 .partition = x->partition,
				 .one_leaf = true,
				 .leaf = (uint16_t)x->leaf,
				 .filter.leaf_end = (uint16_t)x->leaf_end,
				 .has_after = x->cursor_key != NULL,
				 .after = x->cursor,
				 .rows_max = BUGGIFY(core, exchange_page_short) ? 1 : TREE_KEYS_MAX,
				 .bytes_max = SCAN_SIZE_MAX};
	actions_hold(core->out, x->cursor_key);
	x->scan_token = core_scan(core, &scan, exchange_scan_done, x);
}

static void list_window(struct node_core *core, struct exchange *x)
{
	x->phase = EXCHANGE_LISTING;
	struct msg m = {.opcode = OP_TREE_KEYS, .tree = {.partition = x->partition, .leaf = (uint16_t)x->leaf}};
	m.tree.more_leaves = (uint16_t)(x->leaf_end - x->leaf - 1);
	if (x->cursor_key)
		m.tree.cursor = page_cursor(core->out, &x->cursor);
	exchange_ask(core, x, &m);
	list_own(core, x);
}

/** Extends the span over the next leaves that differ, as long as the equal ones between them have few keys. */
static void widen_span(struct node_core *core, struct exchange *x)
{
	const struct tree_leaf *leaves = tree_leaves(core, x->partition);
	uint64_t gap_keys = 0;
	if (!leaves)
		return;
	for (uint32_t i = x->leaf_end; i < LEAVES_PER_PARTITION && gap_keys <= EXCHANGE_GAP_KEYS; i++) {
		bool differs = exchange_bit(x->second, i);
		gap_keys = differs ? 0 : gap_keys + leaves[i].keys;
		x->leaf_end = differs ? i + 1 : x->leaf_end;
		core->stats.exchange_leaves += differs;
	}
}

void exchange_next_span(struct node_core *core, struct exchange *x)
{
	x->leaf = x->leaf_end;
	while (x->leaf < LEAVES_PER_PARTITION && !exchange_bit(x->second, x->leaf))
		x->leaf++;
	blob_unref(x->cursor_key);
	x->cursor_key = NULL;
	x->cursor = (struct disk_key){0};
	x->leaf_end = x->leaf;
	if (x->leaf < LEAVES_PER_PARTITION) {
		core->stats.exchange_leaves++;
		x->leaf_end++;
		widen_span(core, x);
		list_window(core, x);
	} else if (x->moving_count == 0) {
		exchange_flush(core, x);
	}
}

/* ---- comparing ---- */

/** A listed key. Pages are in the order of the disk, which begins with the leaf. */
struct name {
	struct page_key row;
	uint16_t leaf;
};

static int compare_names(const struct name *a, const struct name *b)
{
	if (a->leaf != b->leaf)
		return a->leaf < b->leaf ? -1 : 1;
	if (a->row.bucket != b->row.bucket)
		return a->row.bucket < b->row.bucket ? -1 : 1;
	return slice_compare(a->row.key, b->row.key);
}

/** One participant's page, being gone through. */
struct head {
	struct reader in;
	struct name key;
	bool valid; /* key is there */
	bool more;  /* keys that the page does not show are behind it */
};

/** Takes the next key; false if the page is none, not in order, or of other leaves. */
static bool advance(const struct node_core *core, const struct exchange *x, struct head *h)
{
	struct name before = h->key;
	bool had = h->valid;
	h->valid = page_take_key(&h->in, &h->key.row);
	if (!h->valid)
		return !h->in.failed;
	h->key.leaf = hash_leaf(key_hash(h->key.row.key), core->map->desc.partitions);
	return h->key.leaf >= x->leaf && h->key.leaf < x->leaf_end && (!had || compare_names(&before, &h->key) < 0);
}

static uint32_t size_of(const struct page_key *row)
{
	uint32_t bits = row->flags >> PAGE_SIZE_SHIFT;
	return (uint32_t)row->key.size + (bits == 0 ? REPAIR_SIZE_GUESS : MIN(1u << bits, PAGE_SIZE_MAX));
}

static node_id participant(const struct node_core *core, const struct exchange *x, uint32_t i)
{
	return i < x->member_count ? x->members[i] : core->self;
}

/** Adds KEY, the least name among the heads, if the versions are not all the same; goes past it. False as advance. */
static bool take_name(struct node_core *core, struct exchange *x, struct head *heads, const struct name *name)
{
	uint32_t count = x->member_count + 1;
	struct exchange_key k = {.x = x, .bucket = name->row.bucket};
	struct version vers[ROW_MAX + 1];
	bool weak = false;
	for (uint32_t i = 0; i < count; i++) {
		bool has = heads[i].valid && compare_names(&heads[i].key, name) == 0;
		vers[i] = has ? heads[i].key.row.ver : VERSION_NONE;
		weak |= has && (heads[i].key.row.flags & PAGE_WEAK);
		bool better = MUTANT(exchangeold)
				      ? has && (version_is_none(k.best) || version_less(vers[i], k.best))
				      : version_less(k.best, vers[i]);
		if (better) {
			k.best = vers[i];
			k.size = size_of(&heads[i].key.row);
			k.holder = participant(core, x, i);
		}
	}
	for (uint32_t i = 0; i < count; i++) {
		if (!version_equal(vers[i], k.best))
			k.lack[k.lack_count++] = participant(core, x, i);
	}
	bool differs = k.lack_count > 0 || (x->way == EXCHANGE_STRONG && weak);
	if (differs && exchange_bit(x->second, name->leaf) && !core_is_dropped(core, k.bucket)) {
		struct exchange_key *added = xcalloc(1, sizeof *added);
		*added = k;
		added->key = blob_new(name->row.key);
		KV_ASSERT(added->key);
		ilist_push_back(&x->keys, &added->link);
	}
	bool good = true;
	struct name taken = *name;
	for (uint32_t i = 0; i < count; i++) {
		if (heads[i].valid && compare_names(&heads[i].key, &taken) == 0)
			good &= advance(core, x, &heads[i]);
	}
	return good;
}

/** The least name, or NULL if a page that has more behind it is at its end, or all are. */
static const struct name *least_name(const struct head *heads, uint32_t count)
{
	const struct name *least = NULL;
	for (uint32_t i = 0; i < count; i++) {
		if (!heads[i].valid && heads[i].more)
			return NULL;
		if (heads[i].valid && (!least || compare_names(&heads[i].key, least) < 0))
			least = &heads[i].key;
	}
	return least;
}

static void move_cursor(struct exchange *x, const struct name *last)
{
	struct blob *name = blob_new(last->row.key);
	KV_ASSERT(name);
	blob_unref(x->cursor_key);
	x->cursor_key = name;
	x->cursor = (struct disk_key){.table = DISK_DATA,
				      .partition = x->partition,
				      .leaf = last->leaf,
				      .bucket = last->row.bucket,
				      .key = blob_slice(name)};
}

/** All pages of the window are here. False if one of them is damaged. */
static bool compare_window(struct node_core *core, struct exchange *x)
{
	uint32_t count = x->member_count + 1;
	struct head heads[ROW_MAX + 1] = {0};
	bool good = true, more = false;
	for (uint32_t i = 0; i < count; i++) {
		heads[i].in = reader_of(blob_slice(x->lists[i].page));
		heads[i].more = !x->lists[i].done;
		more |= heads[i].more;
		good &= advance(core, x, &heads[i]) && (heads[i].valid || !heads[i].more);
	}
	const struct name *least;
	struct name last = {0};
	while (good && (least = least_name(heads, count))) {
		last = *least;
		good = take_name(core, x, heads, &last);
	}
	x->last_window = !COVER_IF(more, exchange_large_leaf);
	if (good && last.row.key.size > 0)
		move_cursor(x, &last);
	return good && (x->last_window || last.row.key.size > 0);
}

static void list_came(struct node_core *core, struct exchange *x)
{
	if (x->waiting || x->scan_token != 0)
		return;
	bool good = compare_window(core, x);
	drop_lists(x);
	if (!COVER_IF(!good, exchange_bad_page)) {
		x->phase = EXCHANGE_MOVING;
		call_cancel(core, &x->question);
		exchange_move_keys(core, x);
	} else {
		exchange_finish(core, x, /* complete= */ false);
	}
}

void exchange_listed(struct node_core *core, struct exchange *x, uint32_t member, const struct msg *m)
{
	x->lists[member].page = blob_new(m->tree.page);
	x->lists[member].done = m->tree.done;
	x->waiting &= ~(1u << member);
	if (!x->lists[member].page)
		exchange_finish(core, x, /* complete= */ false);
	else
		list_came(core, x);
}

static void exchange_scan_done(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
			       bool done)
{
	struct exchange *x = owner;
	x->scan_token = 0;
	struct exchange_list *own = &x->lists[x->member_count];
	if (!page_of_keys(rows, count, &own->page)) {
		core->stats.records_corrupt++;
		core_stop(core, KV_CORRUPT, RECORD_CORRUPT_TEXT);
		return;
	}
	own->done = done;
	list_came(core, x);
}

/* ---- moving ---- */

/** A key is read and then written, and unless a ballot does that, one of the two is local. */
static usec_t trip_us(const struct node_core *core, const struct exchange *x)
{
	usec_t farthest_us = 0;
	for (uint32_t i = 0; i < x->member_count; i++)
		farthest_us = MAX(farthest_us, distance_us(core, x->members[i]));
	return x->way == EXCHANGE_STRONG ? 2 * farthest_us : farthest_us;
}

static void key_over(struct node_core *core, struct exchange_key *k, bool moved)
{
	struct exchange *x = k->x;
	if (moved)
		window_note(core, &flow_of(core, x)->window, trip_us(core, x), k->size);

	x->failed |= !moved;
	x->moving_count--;
	key_free(core, k);
}

static void stabilized(struct node_core *core, const struct op *op, bool complete)
{
	struct exchange_key *k = op->task.owner;
	struct exchange *x = k->x;
	core->stats.records_repaired += complete;
	x->keys_over += complete;
	key_over(core, k, complete);
	exchange_move_keys(core, x);
}

static struct msg *key_message(struct node_core *core, const struct exchange_key *k, uint16_t opcode)
{
	struct msg *m = core_msg(core, opcode, k->call.id, /* reply= */ false);
	m->replica.partition = k->x->partition;
	m->replica.bucket = k->bucket;
	m->replica.key = blob_slice(k->key);
	actions_hold(core->out, k->key);
	return m;
}

static call_fn record_told, push_answered;

/** The members of X whose local writes this node has to get, as positions in the row. */
static uint32_t witnesses_of(const struct node_core *core, const struct exchange *x)
{
	struct row row = cluster_map_row(core->map, x->partition);
	uint32_t members = 0;
	for (uint32_t i = 0; i < row.count; i++)
		members |= row_has(x->members, x->member_count, row.nodes[i]) ? 1u << i : 0;

	uint32_t taken_over = row.move ? map_move_witnesses(&core->map->desc, row.move, core->self) : 0;
	return members & (taken_over | row_region(core->map, &row, core->map->region_of[core->self]));
}

/** False if it cannot begin now. */
static bool begin_key(struct node_core *core, struct exchange_key *k)
{
	struct exchange *x = k->x;
	if (x->way == EXCHANGE_STRONG && core->map->desc.region_count > 0)
		return op_stabilize_for_region(core, k->bucket, blob_slice(k->key), witnesses_of(core, x),
					       stabilized, k);
	if (x->way == EXCHANGE_STRONG)
		return op_stabilize(core, k->bucket, blob_slice(k->key), /* every= */ false, stabilized, k);
	k->read_epoch = core->map->desc.epoch;
	struct msg *m = key_message(core, k, OP_READ);
	m->replica.want_value = true;
	call_start(core, &k->call, k->holder, core->config.shard, m, EXCHANGE_TIMEOUT_US, record_told);
	call_wait_while(&k->call, transfer_delays_call);
	return true;
}

static enum pace_way way_of(const struct node_core *core, const struct exchange_key *k)
{
	return k->holder == core->self ? PACE_OUT : PACE_IN;
}

static bool fits(const struct node_core *core, const struct exchange_key *k, uint32_t nearby_count)
{
	const struct exchange_flow *flow = flow_of(core, k->x);
	return flow->count < window_count(core, &flow->window, nearby_count) &&
	       flow->size + k->size <= window_size(core, &flow->window, REPAIR_WINDOW_SIZE);
}

static bool has_room(const struct node_core *core, const struct exchange_key *k)
{
	/* Something waits for this exchange, so it neither yields nor keeps to the rate. */
	if (!k->x->background)
		return k->x->moving_count < EXCHANGE_WINDOW || fits(core, k, /* nearby_count= */ 0);

	if (core_yields(core) || !pace_allows(core, way_of(core, k)))
		return false;

	if (way_of(core, k) == PACE_IN && op_rescue_spare_count(core) == 0 && k->x->moving_count > 0)
		return false;

	node_id peer = k->x->members[0];
	bool troubled = core->disk.state.degraded || detector_is_degraded(core, peer) ||
			core->detector->peers[peer].health >= HEALTH_POOR;
	if (troubled && k->x->moving_count > 0)
		return false;

	return flow_of(core, k->x)->count == 0 || fits(core, k, REPAIR_WINDOW);
}

static void count_moving(struct node_core *core, struct exchange_key *k)
{
	struct exchange *x = k->x;
	KV_ASSERT(!k->is_moving);
	k->is_moving = true;
	ilist_remove(&k->link);
	ilist_push_back(&x->moving, &k->link);
	x->moving_count++;

	flow_of(core, x)->count++;
	flow_of(core, x)->size += k->size;
	if (x->background)
		pace_spend(core, way_of(core, k), k->size);
}

void exchange_move_keys(struct node_core *core, struct exchange *x)
{
	KV_ASSERT(x->phase == EXCHANGE_MOVING || (x->phase == EXCHANGE_LISTING && ilist_is_empty(&x->keys)));
	struct ilink *link;
	while ((link = ilist_first(&x->keys))) {
		struct exchange_key *k = container_of(link, struct exchange_key, link);
		if (!has_room(core, k) || !begin_key(core, k))
			return;
		count_moving(core, k);
	}
	if (x->phase == EXCHANGE_LISTING)
		return;
	if (x->last_window)
		exchange_next_span(core, x);
	else
		list_window(core, x);
}

static struct slice sync_page(struct node_core *core, const struct exchange_key *k, const struct record *rec)
{
	struct blob *bytes = record_encode(rec);
	KV_ASSERT(bytes);
	struct page_record row = {.bucket = k->bucket, .key = blob_slice(k->key), .record = blob_slice(bytes)};
	size_t size = page_record_size(&row);
	uint8_t *page = actions_alloc(core->out, size);
	page_put_record(page, &row);
	blob_unref(bytes);
	return slice_of(page, size);
}

static bool push_is_delayed(const struct node_core *core, const struct core_call *call)
{
	const struct exchange_key *k = container_of(call, const struct exchange_key, call);
	return transfer_delays(core, k->lack, k->lack_count, call->due_us);
}

static void send_record(struct node_core *core, struct exchange_key *k, const struct record *rec)
{
	bool sync = k->x->way == EXCHANGE_SYNC;
	struct slice page = sync ? sync_page(core, k, rec) : slice_of(NULL, 0);
	k->best = rec->ver;
	k->waiting = (1u << k->lack_count) - 1;
	call_open(core, &k->call, sync ? OP_GC : OP_PUSH, EXCHANGE_TIMEOUT_US, push_answered);
	call_wait_while(&k->call, push_is_delayed);
	for (uint32_t i = 0; i < k->lack_count; i++) {
		struct msg *m;
		if (sync) {
			m = core_msg(core, OP_GC, k->call.id, /* reply= */ false);
			m->gc.partition = k->x->partition;
			m->gc.step = GC_SYNC;
			m->gc.floor = slots_floors(core->slots, k->x->partition)->seal;
			m->gc.page = page;
		} else {
			m = key_message(core, k, OP_PUSH);
			m->replica.record = *rec;
			m->replica.read_epoch = k->read_epoch;
		}
		m->epoch = k->read_epoch;
		core_send(core, k->lack[i], m);
	}
}

static void record_told(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct exchange_key *k = container_of(call, struct exchange_key, call);
	if (!m || !reply_take_clocks(core, m)) {
		key_over(core, k, /* moved= */ false);
		return;
	}
	const struct record *rec = &m->answer.record;
	bool told = m->answer.answer == ANSWER_RECORD && (rec->has_value || rec->tombstone);
	bool gone = m->answer.answer == ANSWER_RECORD && version_is_none(rec->ver);
	if (told) {
		send_record(core, k, rec);
		return;
	}
	struct exchange *x = k->x;
	key_over(core, k, COVER_IF(gone, exchange_key_gone)); /* dropped meanwhile */
	exchange_move_keys(core, x);
}

/** True if the one that answers has the record now, or a newer one. */
static bool is_moved(const struct exchange_key *k, const struct msg *m)
{
	if (m->opcode == OP_GC)
		return m->gc.status == KV_OK;
	bool answered = m->answer.answer == ANSWER_STORED || m->answer.answer == ANSWER_OLD;
	return answered && version_at_most(k->best, m->answer.stored);
}

static void push_answered(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct exchange_key *k = container_of(call, struct exchange_key, call);
	if (!m) {
		key_over(core, k, /* moved= */ false);
		return;
	}
	uint32_t i = 0;
	while (i < k->lack_count && k->lack[i] != call->from)
		i++;
	if (i == k->lack_count || !(k->waiting & 1u << i))
		return;
	struct exchange *x = k->x;
	bool moved = (m->opcode == OP_GC || reply_take_clocks(core, m)) && is_moved(k, m);
	core->stats.records_repaired += moved;
	if (x->background)
		x->background->repaired |= moved && m->answer.answer == ANSWER_STORED;
	k->waiting &= ~(1u << i);
	x->failed |= !moved;
	if (k->waiting)
		return;
	key_over(core, k, /* moved= */ true);
	exchange_move_keys(core, x);
}
