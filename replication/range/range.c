/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/range/range.h"

#include "base/advice.h"
#include "proto/request_flags.h"
#include "proto/scan_merge.h"
#include "replication/core/actions.h"
#include "replication/core/call.h"
#include "replication/index/index.h"
#include "replication/model/page_set.h"
#include "replication/model/regions.h"
#include "replication/op/level.h"
#include "replication/op/local.h"
#include "replication/peers/detector.h"
#include "replication/peers/map_spread.h"
#include "replication/peers/nearest.h"
#include "replication/range/range_held.h"
#include "replication/range/range_limits.h"
#include "replication/range/range_plan.h"

struct range_get {
	struct core_call call;
	struct range *range;
	uint32_t index; /* of the entry that it settles */
};

struct range {
	struct ilink link;
	struct op *op;
	struct arena texts;
	struct msg_request request; /* its slices are in `texts` */
	enum scan_order order;
	enum range_cover cover;
	const struct session_past
		*past; /* the operation's: a session's scan can do without some replicas; or NULL */
	uint8_t failures[NODES_MAX];
	uint32_t rows;        /* that a round reads: the limit, or more after dead ones */
	uint32_t dead_rounds; /* that found no live key; each has moved the request's cursor on */
	bool overlaid;        /* the first page of each round has this node's held writes */
	bool building;        /* a node has said that its index is not complete */

	/* The present round. The operation's timer ends it, so its calls have no timeouts of their own. */
	struct range_plan plan;
	struct range_held held;
	struct core_call pages;
	struct scan_merge merge;
	node_id page_nodes[NODES_MAX + 1]; /* who has sent each of its pages */
	size_t counted;                    /* of the merge's memory, in core->op_bytes */

	/* Entries before `taken` are on the page. Those before `asked` are settled or wait for a get. */
	uint32_t taken, asked;
	struct range_get reads[RANGE_GETS_MAX]; /* by the entry's index, modulo their number */
	uint32_t item_count;
	size_t size; /* of the items' keys and values */
};

void ranges_init(struct node_core *core) { ilist_init(&core->ranges->all); }

static bool is_ordered(const struct range *r) { return r->order != SCAN_BY_LEAF; }

static struct slice keep(struct range *r, struct slice bytes)
{
	if (bytes.size == 0)
		return slice_of(NULL, 0);
	struct slice copy = arena_copy(&r->texts, bytes);
	KV_ASSERT(copy.data); /* the arena has no limit */
	return copy;
}

static void count_memory(struct node_core *core, struct range *r)
{
	core->op_bytes = core->op_bytes - r->counted + r->merge.arena.used;
	r->counted = r->merge.arena.used;
}

static void forget_round(struct node_core *core, struct range *r)
{
	range_held_cancel(core, &r->held);
	call_cancel(core, &r->pages);
	for (uint32_t i = 0; i < RANGE_GETS_MAX; i++)
		call_cancel(core, &r->reads[i].call);
	range_plan_release(&r->plan);
	scan_merge_release(&r->merge);
	count_memory(core, r);
	r->taken = r->asked = r->item_count = 0;
	r->size = 0;
}

static void range_free(struct node_core *core, struct range *r)
{
	KV_ASSERT(core->ranges->ordered >= is_ordered(r));
	core->ranges->ordered -= is_ordered(r);
	ilist_remove(&r->link);
	forget_round(core, r);
	arena_release(&r->texts);
	free(r);
}

void ranges_release(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->ranges->all));)
		range_free(core, container_of(link, struct range, link));
}

static struct range *range_of(const struct node_core *core, const struct op *op)
{
	const struct ilist *all = &core->ranges->all;
	for (struct ilink *link = ilist_first(all); link; link = ilist_next(all, link)) {
		struct range *r = container_of(link, struct range, link);
		if (r->op == op)
			return r;
	}
	KV_UNREACHABLE("every operation of range_class has a range");
}

/* ---- ending ---- */

static const char no_index_text[] = "the bucket was created with --no-index, so it has no ordered scans";

static void fail(struct node_core *core, struct range *r, enum kv_status status, const char *text)
{
	op_fail(core, r->op, status, /* in_doubt= */ false, text);
	op_free(core, r->op);
	range_free(core, r);
}

static const char *session_shortage_text(struct node_core *core, const struct range *r)
{
	if (!r->past)
		return "a session scan needs every replica, unless it names its session; " ADVICE_SILENT_REPLICAS;

	node_id source = watermark_missing_source(core, r->past);
	if (source != NODE_NONE)
		return level_lone_copy_text(core, source);
	return "too few replicas of a partition responded for this session; " ADVICE_SILENT_REPLICAS;
}

static void give_up(struct node_core *core, struct range *r)
{
	if (r->building)
		fail(core, r, KV_UNSUPPORTED, "the nodes are still building their key index; try again later");
	else if (r->request.replies == REPLIES_ALL)
		fail(core, r, KV_UNAVAILABLE,
		     "a scan with replies=all needs every replica of each partition; " ADVICE_SILENT_REPLICAS);
	else if (r->cover == COVER_LOCAL)
		fail(core, r, KV_UNAVAILABLE, local_shortage_text(core, r->op->region_id));
	else if (replies_are_several(r->request.replies))
		fail(core, r, KV_UNAVAILABLE,
		     "a scan with replies=majority needs a quorum of each partition; " ADVICE_SILENT_REPLICAS);
	else if (r->op->level == LEVEL_SESSION)
		fail(core, r, KV_UNAVAILABLE, session_shortage_text(core, r));
	else if (r->request.level == LEVEL_STRONG)
		fail(core, r, KV_UNAVAILABLE,
		     "a strong scan needs a quorum of each partition; " ADVICE_SILENT_REPLICAS);
	else
		fail(core, r, KV_UNAVAILABLE, "too few replicas of a partition responded; " ADVICE_SILENT_REPLICAS);
}

static bool is_listed(const struct range *r, const struct scan_item *item)
{
	return !item->tombstone || (r->request.fences && item->fence != 0);
}

/** Responds with the entries that are taken. The next page begins after CURSOR. */
static void answer(struct node_core *core, struct range *r, struct slice cursor)
{
	const struct scan_merge *merge = &r->merge;
	struct scan_item *items = actions_alloc(core->out, MAX(r->item_count, 1u) * sizeof *items);
	struct msg *m = op_result(core, r->op, KV_OK);
	m->result.items = items;
	for (uint32_t i = 0; i < r->taken; i++) {
		struct scan_item item = merge->entries[i].item;
		if (!is_listed(r, &item))
			continue;
		item.key = actions_copy_slice(core->out, item.key);
		item.value = item.tombstone ? slice_of(NULL, 0) : actions_copy_slice(core->out, item.value);
		item.bucket = r->request.all_buckets ? item.bucket : 0;
		items[m->result.item_count++] = item;
	}
	KV_ASSERT(m->result.item_count == r->item_count);
	m->result.cursor = actions_copy_slice(core->out, cursor);
	m->result.all_buckets = r->request.all_buckets;
	core->stats.range_pages += is_ordered(r);
	op_answer(core, r->op, m);
	op_free(core, r->op);
	range_free(core, r);
}

static void begin_round(struct node_core *core, struct range *r);

/** The round has taken what it can. If that is no live key, a larger round follows, which saves the client a request. */
static void end_page(struct node_core *core, struct range *r)
{
	CLEANUP(buf_release) struct buf cursor = BUF_INIT;
	scan_merge_cursor(&r->merge, r->taken, &cursor);
	/* Replicas that list nothing of a partition have skipped as many leaves as one page is meant to cover. */
	bool dead = r->item_count == 0 && cursor.size > 0 && (r->taken > 0 || is_ordered(r));
	if (!dead || ++r->dead_rounds == SCAN_READS_MAX || op_is_hurried(core, r->op)) {
		answer(core, r, buf_slice(&cursor));
		return;
	}
	r->request.cursor = keep(r, buf_slice(&cursor));
	r->rows = scan_rows_after_dead(r->rows);
	begin_round(core, r);
}

/** The round cannot go on. Any progress is a page; without that, another round begins after a pause. */
static void end_round(struct node_core *core, struct range *r)
{
	if (COVER_IF(r->taken > 0, range_ends_early)) {
		end_page(core, r);
		return;
	}
	if (r->dead_rounds > 0) {
		answer(core, r, r->request.cursor);
		return;
	}
	forget_round(core, r);
	/* The index of a new cluster is complete within a few ticks. A real build is not worth waiting for. */
	bool builds = r->building &&
		      core->now.mono_us >= r->op->started_us + distance_allow_us(core, RANGE_BUILD_WAIT_US, 1);
	if (builds || !op_back_off(core, r->op))
		give_up(core, r);
}

static uint32_t ms_left(const struct node_core *core, const struct op *op)
{
	usec_t left_us = op->deadline_us - MIN(op->deadline_us, core->now.mono_us);
	return (uint32_t)MAX(left_us / USEC_PER_MSEC, (usec_t)1);
}

/* ---- settling ---- */

static call_fn on_value;

/** Without a replica to ask, the entry stays unsettled until the timer ends the round. */
static void send_get(struct node_core *core, struct range *r, uint32_t index)
{
	const struct scan_entry *e = &r->merge.entries[index];
	struct row row = cluster_map_row(core->map, e->partition);
	uint32_t readers =
		r->cover == COVER_LOCAL ? row.old & row_region(core->map, &row, r->op->region_id) : row.old;
	/* No later note may tell an archive of a copy that its base has met, so the get has to include it. */
	bool for_base = r->request.after != 0 && !MUTANT(marksettle);
	int position = for_base ? row_position(&row, r->page_nodes[e->page]) : nearest_reader(core, &row, readers);
	if (position < 0)
		return;
	struct msg *m = core_msg(core, OP_GET, 0, /* reply= */ false);
	m->request = (struct msg_request){.bucket = e->item.bucket,
					  .key = actions_copy_slice(core->out, e->item.key),
					  .level = r->request.level,
					  .acks = r->request.acks,
					  .replies = r->op->read.names_all || r->request.replies == REPLIES_LOCAL
							     ? r->request.replies
							     : REPLIES_DEFAULT,
					  .region = r->op->region_id,
					  .deadline_ms = ms_left(core, r->op),
					  .forwarded = true};
	request_set_for_feed(m, for_base);
	if (r->past && !range_plan_asks_old_set(&r->plan, &row, e->partition)) {
		m->request.level = LEVEL_SESSION;
		m->request.acks = ACKS_DEFAULT;
		m->request.session = actions_copy_slice(core->out, r->request.session);
	}
	struct range_get *get = &r->reads[index % RANGE_GETS_MAX];
	get->range = r;
	get->index = index;
	core->stats.range_gets += is_ordered(r);
	call_start(core, &get->call, row.nodes[position], e->partition % core->config.shard_count, m, USEC_NEVER,
		   on_value);
}

static bool fits(const struct range *r, const struct scan_item *item)
{
	return !is_listed(r, item) || r->item_count == 0 ||
	       r->size + item->key.size + item->value.size <= SCAN_SIZE_MAX;
}

/** Puts settled entries on the page, and keeps gets in flight for the next few that are not. */
static void advance(struct node_core *core, struct range *r)
{
	const struct scan_merge *merge = &r->merge;
	for (; r->taken < merge->count && r->item_count < r->request.limit; r->taken++) {
		const struct scan_entry *e = &merge->entries[r->taken];
		if (!e->settled || !fits(r, &e->item))
			break;
		r->item_count += is_listed(r, &e->item);
		r->size += is_listed(r, &e->item) ? e->item.key.size + e->item.value.size : 0;
	}
	if (r->taken == merge->count || r->item_count == r->request.limit || merge->entries[r->taken].settled) {
		end_page(core, r);
		return;
	}
	for (; r->asked < MIN(merge->count, r->taken + RANGE_GETS_MAX); r->asked++) {
		if (!merge->entries[r->asked].settled)
			send_get(core, r, r->asked);
	}
}

static void on_value(struct node_core *core, struct core_call *call, const struct msg *m)
{
	const struct range_get *get = container_of(call, struct range_get, call);
	struct range *r = get->range;
	struct msg_result got = m->result;
	if (got.status != KV_OK && got.status != KV_NOT_FOUND) {
		end_round(core, r);
		return;
	}
	uint64_t full_size = listed_size(got.type, got.value, 0, r->request.range.keys_only);
	if (r->request.range.keys_only)
		got.value = slice_of(NULL, 0);
	if (r->overlaid && version_less(got.version, r->merge.entries[get->index].item.org))
		scan_merge_keep(&r->merge, get->index);
	else
		scan_merge_settle(&r->merge, get->index, got.status == KV_OK ? &got : NULL, full_size);
	count_memory(core, r);
	advance(core, r);
}

static void merge_pages(struct node_core *core, struct range *r)
{
	enum scan_rule rule = r->overlaid             ? SCAN_OVERLAID
			      : r->cover == COVER_ONE ? SCAN_ANY_COPY
						      : SCAN_SAME_COPIES;
	call_cancel(core, &r->pages);
	scan_merge_run(&r->merge, r->plan.copies, r->request.level == LEVEL_STRONG ? SCAN_STRONG : rule,
		       r->request.level == LEVEL_STRONG ? core_clock(core) : detector_time(core));
	r->building = false;
	op_await(core, r->op);
	advance(core, r);
}

/* ---- gathering ---- */

static void ask_page(struct node_core *core, const struct range *r, const struct range_share *share)
{
	struct msg *m = core_msg(core, is_ordered(r) ? OP_LIST : OP_SCAN, r->pages.id, /* reply= */ false);
	const struct msg_request *q = &r->request;
	m->request = (struct msg_request){
		.bucket = q->bucket,
		.prefix = actions_copy_slice(core->out, q->prefix),
		.cursor = actions_copy_slice(core->out, q->cursor),
		.limit = BUGGIFY(core, range_page_short) ? 1 : range_plan_rows(&r->plan, share, r->rows),
		.level = q->level, /* at strong, a node whose clock is off refuses a SCAN */
		.minds_locks = r->cover != COVER_ONE && r->cover != COVER_LOCAL,
	};
	if (is_ordered(r)) {
		struct slice partitions = slice_of(share->partitions.bits, (r->plan.partitions + 7) / 8);
		m->epoch = share->epoch; /* maps that differ elsewhere do no harm */
		m->request.range = q->range;
		m->request.range.from = actions_copy_slice(core->out, q->range.from);
		m->request.range.to = actions_copy_slice(core->out, q->range.to);
		m->request.range.partitions = actions_copy_slice(core->out, partitions);
	} else {
		m->request.partition = r->op->partition;
		m->request.all_buckets = q->all_buckets;
		m->request.after = q->after;
		m->request.fences = q->fences;
		m->request.deadline_ms = ms_left(core, r->op);
		m->request.forwarded = true;
		request_set_lists_copies(m, true);
	}
	core_send(core, share->node, m);
}

/** Until when the scan may wait for anything, and still respond in time. */
static usec_t latest_us(const struct node_core *core, const struct op *op)
{
	enum { SPARE_SHARE = 16 }; /* of the time that is left */
	return op->deadline_us - (op->deadline_us - MIN(op->deadline_us, core->now.mono_us)) / SPARE_SHARE;
}

/** A node that is asked again may be slow, as after a mass deletion. Further rounds would only add to its work. */
static void await_pages(struct node_core *core, struct range *r)
{
	struct op *op = r->op;
	bool asks_again = false;
	for (uint32_t i = 0; is_ordered(r) && i < r->plan.share_count; i++)
		asks_again |= r->failures[r->plan.shares[i].node] > 0;
	op_pause(core, op, PHASE_SCANNING, latest_us(core, op));
	if (!asks_again)
		op_await(core, op);
}

static call_fn on_page;

static void ask_pages(struct node_core *core, struct range *r)
{
	uint32_t partitions = core->map->desc.partitions, first = is_ordered(r) ? 0 : r->op->partition;
	if (!range_plan_make(&r->plan, core, first, is_ordered(r) ? partitions : first + 1, r->cover,
			     r->op->region_id, r->past, r->failures)) {
		r->building = false;
		give_up(core, r);
		return;
	}
	await_pages(core, r);
	r->op->rounds++;
	call_open(core, &r->pages, is_ordered(r) ? OP_LIST : OP_SCAN, USEC_NEVER, on_page);
	for (uint32_t i = 0; i < r->plan.share_count; i++)
		ask_page(core, r, &r->plan.shares[i]);
}

static void on_held(struct node_core *core, struct range_held *held, enum kv_status status)
{
	struct range *r = container_of(held, struct range, held);
	if (status == KV_OK)
		ask_pages(core, r);
	else
		fail(core, r, status,
		     "the key index lacks the many writes with acks=any that this node holds; scan by partition until they land");
}

static void begin_round(struct node_core *core, struct range *r)
{
	forget_round(core, r);
	r->merge = scan_merge_of(&r->request, r->order, core->map->desc.partitions);
	if (!r->overlaid) {
		ask_pages(core, r);
		return;
	}
	r->held = (struct range_held){.request = &r->request,
				      .merge = &r->merge,
				      .partition = r->op->partition,
				      .count = r->held.count,
				      .rows = r->rows,
				      .done = on_held};
	op_pause(core, r->op, PHASE_SCANNING, r->op->deadline_us);
	range_held_read(core, &r->held);
}

static void blame(struct range *r, node_id node)
{
	r->failures[node] = (uint8_t)MIN(r->failures[node] + 1, UINT8_MAX);
}

static void take_refusal(struct node_core *core, struct range *r, node_id from, enum kv_status status)
{
	if (status == KV_UNSUPPORTED && is_ordered(r)) {
		fail(core, r, KV_UNSUPPORTED, no_index_text);
		return;
	}
	if (status == KV_REFUSED) {
		fail(core, r, KV_REFUSED, "the bucket was dropped");
		return;
	}
	r->building = status == KV_NOT_READY && is_ordered(r);
	blame(r, from);
	end_round(core, r);
}

/**
 * A page counts only if its node had the plan's replica set from before the request until it responded. A node checks
 * that for a LIST. For a SCAN it only names its map, which is compared here with a map that is at least as new.
 */
static enum kv_status judge_page(const struct node_core *core, const struct range *r,
				 const struct range_share *share, const struct msg *m)
{
	if (m->result.status != KV_OK || is_ordered(r))
		return m->result.status;
	if (m->epoch < share->epoch || m->epoch > core_epoch(core) ||
	    cluster_map_row(core->map, r->op->partition).config_epoch != share->epoch)
		return KV_STALE;
	return KV_OK;
}

/** The round has to keep its pages until the others come, which are probably as large as the LAST. */
static void keep_pages(struct node_core *core, struct range *r, const struct msg_result *last)
{
	size_t size = 0;
	for (uint32_t i = 0; i < last->item_count; i++)
		size += last->items[i].key.size + last->items[i].value.size;

	if (op_ends_without_room(core, r->op, size * r->plan.share_count))
		range_free(core, r);
}

static void on_page(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct range *r = container_of(call, struct range, pages);
	struct range_share *share = range_plan_find(&r->plan, call->from);
	if (!share || share->answered)
		return;
	if (m->epoch > core_epoch(core))
		map_spread_pull(core, share->node);
	enum kv_status status = judge_page(core, r, share, m);
	if (status == KV_OK && !scan_merge_add(&r->merge, m, share->partitions.bits))
		status = KV_INVALID;
	if (status != KV_OK) {
		take_refusal(core, r, share->node, status);
		return;
	}
	share->answered = true;
	r->page_nodes[r->merge.pages - 1] = share->node;
	count_memory(core, r);
	if (r->merge.pages == r->plan.share_count + r->overlaid)
		merge_pages(core, r);
	else
		keep_pages(core, r, &m->result);
}

static void range_on_timer(struct node_core *core, struct op *op)
{
	struct range *r = range_of(core, op);
	if (op->phase == PHASE_BACKOFF) {
		begin_round(core, r);
		return;
	}
	for (uint32_t i = 0; i < r->plan.share_count; i++) {
		if (!r->plan.shares[i].answered)
			blame(r, r->plan.shares[i].node);
	}
	r->building = false;
	end_round(core, r);
}

const struct op_class range_class = {.timer = range_on_timer};

/* ---- starting ---- */

/** The gets that settle keys say it with `acks`, so that a node of any release can serve them. */
static void take_replies(struct range *r, enum msg_replies replies)
{
	r->request.replies = replies;
	if (replies == REPLIES_MAJORITY)
		r->request.acks = ACKS_MAJORITY;
	else if (replies == REPLIES_ALL)
		r->request.acks = ACKS_ALL;
}

/**
 * A bounded scan is served as a strong one. A session's scan asks all replicas. If its token sums up what it has seen, it can do without
 * those that are down, as its get of a forgotten key does.
 */
static void take_level(struct range *r, const struct msg_request *q)
{
	bool strong = q->level == LEVEL_STRONG || q->level == LEVEL_BOUNDED;
	r->request.level = strong ? LEVEL_STRONG : LEVEL_EVENTUAL;
	if (q->level == LEVEL_SESSION)
		r->request.acks = ACKS_ALL;
	else if (!strong)
		take_replies(r, r->op->read.replies);
	if (r->request.after != 0 && q->acks == ACKS_ALL && !q->fences)
		r->cover = COVER_ALL; /* a deletion list raises the floor of every replica */
	else if (strong && r->request.after != 0 && q->fences)
		r->cover =
			COVER_HEALTHY; /* a base: a replica that has crashed may have writes without even a hint */
	else if (r->request.replies == REPLIES_LOCAL)
		r->cover = r->op->region_id != 0 ? COVER_LOCAL : COVER_QUORUM;
	else if (strong || r->request.acks == ACKS_MAJORITY)
		r->cover = COVER_QUORUM;
	else if (r->op->read.names_all)
		r->cover = COVER_BOTH;
	else
		r->cover = r->request.acks == ACKS_ALL ? COVER_ALL : COVER_ONE;
}

static void start_ordered(struct node_core *core, struct range *r, const struct msg *m)
{
	const struct msg_request *q = &m->request;
	core->ranges->ordered++;
	r->order = q->range.reverse ? SCAN_DESCENDING : SCAN_ASCENDING;
	r->request.range.from = keep(r, q->range.from);
	r->request.range.to = keep(r, q->range.to);
	r->request.range.reverse = q->range.reverse;
	r->request.range.keys_only = q->range.keys_only;
	if (request_lists_copies(m) || q->all_buckets)
		fail(core, r, KV_INVALID,
		     "an ordered scan lists the live keys of one bucket; use SCAN for anything else");
	else if (!index_covers(core, q->bucket))
		fail(core, r, KV_UNSUPPORTED, no_index_text);
	else if (core->ranges->ordered > RANGES_MAX)
		fail(core, r, KV_OVERLOADED,
		     "too many ordered scans in flight on this node; slow down or use another node");
	else
		begin_round(core, r);
}

static struct range *range_new(struct node_core *core, struct op *op, const struct msg *m)
{
	const struct msg_request *q = &m->request;
	struct range *r = xcalloc(1, sizeof *r);
	ilist_push_back(&core->ranges->all, &r->link);
	r->op = op;
	r->order = SCAN_BY_LEAF;
	r->texts = ARENA_INIT(SIZE_MAX);
	r->request = (struct msg_request){.bucket = q->bucket,
					  .all_buckets = q->all_buckets,
					  .after = q->all_buckets && q->level == LEVEL_STRONG ? q->after : 0,
					  .fences = q->fences && m->opcode == OP_SCAN,
					  .prefix = keep(r, q->prefix),
					  .cursor = keep(r, q->cursor),
					  .limit = q->limit ? MIN(q->limit, SCAN_ITEMS_MAX) : SCAN_ITEMS_MAX};
	r->rows = r->request.limit;
	take_level(r, q);
	if (op->past && r->request.after == 0) {
		r->past = op->past;
		r->request.session = keep(r, q->session);
	}
	op->phase = PHASE_SCANNING;
	return r;
}

static void begin(struct node_core *core, struct range *r, const struct msg *m)
{
	struct slice cursor = m->request.cursor;
	struct scan_position start;
	if (m->opcode == OP_RANGE)
		start_ordered(core, r, m);
	else if (cursor.size > 0 && (!scan_position_parse(cursor, &start) || start.leaf >= LEAVES_PER_PARTITION))
		fail(core, r, KV_INVALID, "the cursor does not come from a scan of this partition");
	else
		begin_round(core, r);
}

void range_start(struct node_core *core, struct op *op, const struct msg *m)
{
	KV_ASSERT(op->class == &range_class);
	bool compares = m->request.level == LEVEL_STRONG || m->request.level == LEVEL_SESSION ||
			replies_are_several(op->read.replies);
	KV_ASSERT(m->opcode == OP_RANGE || (compares && !request_lists_copies(m)));
	begin(core, range_new(core, op, m), m);
}

bool range_start_with_held(struct node_core *core, struct op *op, const struct msg *m, uint64_t held)
{
	const struct msg_request *q = &m->request;
	if (replies_are_several(op->read.replies))
		return false;

	bool reads_one = m->opcode == OP_SCAN ? held > 0 && !q->fences : m->opcode == OP_RANGE;
	if (!reads_one || (q->level != LEVEL_DEFAULT && q->level != LEVEL_EVENTUAL) || request_lists_copies(m) ||
	    q->all_buckets || core->catalog->standby.active)
		return false;
	op->class = &range_class;
	struct range *r = range_new(core, op, m);
	r->overlaid = true;
	r->cover = COVER_ONE;
	r->held.count = held;
	/* A client may have chosen this node for its copy, so a SCAN reads that one even if it is behind. */
	for (uint32_t i = 0; m->opcode == OP_SCAN && i < op->row.count; i++)
		r->failures[op->row.nodes[i]] = op->row.nodes[i] != core->self;
	begin(core, r, m);
	return true;
}
