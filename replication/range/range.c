/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/range/range.h"

#include "replication/core/actions.h"
#include "replication/index/index.h"
#include "replication/peers/map_spread.h"
#include "replication/peers/nearest.h"
#include "replication/range/range_merge.h"

struct range {
	struct ilink link;
	struct op *op;
	struct arena texts;
	struct msg_request request; /* its slices are in `texts` */
	enum range_cover cover;
	uint8_t failures[NODES_MAX];
	bool building; /* a node has said that its index is not complete */

	/* The present round. */
	struct range_plan plan;
	struct range_merge merge;
	size_t counted;   /* of the merge's memory, in core->op_bytes */
	uint32_t missing; /* pages */
	hlc_t clock;      /* the latest reading among them */

	/* Entries before `taken` are on the page. Those before `asked` are settled or wait for a get. */
	uint32_t taken, asked;
	uint32_t item_count;
	size_t size; /* of the items' keys and values */
};

void ranges_init(struct node_core *core) { ilist_init(&core->ranges->all); }

static void count_memory(struct node_core *core, struct range *r, size_t size)
{
	core->op_bytes = core->op_bytes - r->counted + size;
	r->counted = size;
}

static void forget_round(struct node_core *core, struct range *r)
{
	count_memory(core, r, 0);
	range_plan_release(&r->plan);
	range_merge_release(&r->merge);
	range_merge_init(&r->merge, r->request.range.reverse);
	r->missing = r->taken = r->asked = r->item_count = 0;
	r->size = 0;
}

static void range_free(struct node_core *core, struct range *r)
{
	KV_ASSERT(core->ranges->count > 0);
	core->ranges->count--;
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

static void give_up(struct node_core *core, struct range *r)
{
	if (r->building)
		fail(core, r, KV_UNSUPPORTED, "the nodes are still building their key index; try again later");
	else
		fail(core, r, KV_UNAVAILABLE,
		     "too few replicas of a partition responded (a strong scan needs a quorum, a session scan all); "
		     "see 'kvctl status' for the nodes that are down");
}

static void answer(struct node_core *core, struct range *r)
{
	const struct range_merge *merge = &r->merge;
	KV_ASSERT(r->taken > 0 || merge->count == 0);
	struct scan_item *items = actions_alloc(core->out, MAX(r->item_count, 1u) * sizeof *items);
	struct msg *m = op_result(core, r->op, KV_OK);
	m->result.items = items;
	for (uint32_t i = 0; i < r->taken; i++) {
		struct scan_item item = merge->entries[i].item;
		if (item.tombstone)
			continue;
		item.key = actions_copy_slice(core->out, item.key);
		item.value = actions_copy_slice(core->out, item.value);
		items[m->result.item_count++] = item;
	}
	KV_ASSERT(m->result.item_count == r->item_count);
	struct slice cursor = r->taken < merge->count ? merge->entries[r->taken - 1].item.key : merge->end;
	m->result.cursor = actions_copy_slice(core->out, cursor);
	core->stats.range_pages++;
	op_answer(core, r->op, m);
	op_free(core, r->op);
	range_free(core, r);
}

/** The round cannot go on. What it has settled is a page; without that, another round begins after a pause. */
static void end_round(struct node_core *core, struct range *r)
{
	if (COVER_IF(r->taken > 0, range_ends_early)) {
		answer(core, r);
		return;
	}
	forget_round(core, r);
	/* The index of a new cluster is complete within a few ticks. A real build is not worth waiting for. */
	bool builds = r->building && core->now.mono_us >= r->op->started_us + RANGE_BUILD_WAIT_US;
	if (builds || !op_back_off(core, r->op))
		give_up(core, r);
}

static uint32_t ms_left(const struct node_core *core, const struct op *op)
{
	usec_t left_us = op->deadline_us - MIN(op->deadline_us, core->now.mono_us);
	return (uint32_t)MAX(left_us / USEC_PER_MSEC, (usec_t)1);
}

/* ---- settling ---- */

/** Without a replica to ask, the entry stays unsettled until the timer ends the round. */
static void send_get(struct node_core *core, struct range *r, struct range_entry *e)
{
	struct row row = cluster_map_row(core->map, e->partition);
	int position = nearest_reader(core, &row, row.old);
	if (position < 0)
		return;
	e->get_id = core_next_id(core);
	struct msg *m = core_msg(core, OP_GET, e->get_id, /* reply= */ false);
	m->request = (struct msg_request){.bucket = r->request.bucket,
					  .key = actions_copy_slice(core->out, e->item.key),
					  .level = r->request.level,
					  .acks = r->request.acks,
					  .deadline_ms = ms_left(core, r->op),
					  .forwarded = true};
	core->stats.range_gets++;
	core_send_shard(core, row.nodes[position], e->partition % core->config.shard_count, m);
}

static bool fits(const struct range *r, const struct scan_item *item)
{
	return item->tombstone || r->item_count == 0 ||
	       r->size + item->key.size + item->value.size <= SCAN_SIZE_MAX;
}

/** Puts settled entries on the page, and keeps gets in flight for the next few that are not. */
static void advance(struct node_core *core, struct range *r)
{
	struct range_merge *merge = &r->merge;
	for (; r->taken < merge->count && r->item_count < r->request.limit; r->taken++) {
		const struct range_entry *e = &merge->entries[r->taken];
		if (!e->settled || !fits(r, &e->item))
			break;
		r->item_count += !e->item.tombstone;
		r->size += e->item.tombstone ? 0 : e->item.key.size + e->item.value.size;
	}
	if (r->taken == merge->count || r->item_count == r->request.limit || merge->entries[r->taken].settled) {
		answer(core, r);
		return;
	}
	for (; r->asked < MIN(merge->count, r->taken + RANGE_GETS_MAX); r->asked++) {
		if (!merge->entries[r->asked].settled)
			send_get(core, r, &merge->entries[r->asked]);
	}
}

static void take_value(struct node_core *core, struct range *r, struct range_entry *e, const struct msg_result *got)
{
	if (got->status != KV_OK && got->status != KV_NOT_FOUND) {
		end_round(core, r);
		return;
	}
	struct scan_item *item = &e->item;
	e->settled = true;
	item->tombstone = got->status == KV_NOT_FOUND;
	item->value = r->request.range.keys_only ? slice_of(NULL, 0) : range_merge_copy(&r->merge, got->value);
	item->value_hash = got->value_hash;
	item->ver = item->org = got->version;
	item->expires_ms = got->expires_ms;
	count_memory(core, r, r->merge.arena.used);
	advance(core, r);
}

bool range_got(struct node_core *core, const struct msg *m)
{
	const struct ilist *all = &core->ranges->all;
	for (struct ilink *link = ilist_first(all); link; link = ilist_next(all, link)) {
		struct range *r = container_of(link, struct range, link);
		for (uint32_t i = r->taken; i < r->asked; i++) {
			struct range_entry *e = &r->merge.entries[i];
			if (e->settled || e->get_id == 0 || e->get_id != m->id)
				continue;
			take_value(core, r, e, &m->result);
			return true;
		}
	}
	return false;
}

/**
 * At level strong a value expires by a ballot, which a get runs. So a value is left to a get as soon as any clock in
 * the cluster may have reached its end.
 */
static void judge_expiry(const struct node_core *core, const struct range *r, struct range_entry *e)
{
	if (e->item.expires_ms == 0 || e->item.tombstone)
		return;
	hlc_t end = hlc_from_ms(e->item.expires_ms), now = MAX(r->clock, core_clock(core));
	if (r->request.level != LEVEL_STRONG)
		e->item.tombstone = end <= now;
	else if (end <= now + hlc_from_ms(2 * (uint64_t)MAX_DRIFT_MS) && !MUTANT(rangeexpired))
		e->settled = false;
}

static void merge_pages(struct node_core *core, struct range *r)
{
	range_merge_run(&r->merge, &r->plan, /* trusting= */ r->cover == COVER_ONE);
	for (uint32_t i = 0; i < r->merge.count; i++)
		judge_expiry(core, r, &r->merge.entries[i]);
	r->building = false;
	op_await(core, r->op);
	advance(core, r);
}

/* ---- gathering ---- */

static void send_list(struct node_core *core, const struct range *r, const struct range_share *share)
{
	struct msg *m = core_msg(core, OP_LIST, r->op->id, /* reply= */ false);
	const struct msg_request *q = &r->request;
	struct slice partitions = slice_of(share->partitions.bits, (r->plan.partitions + 7) / 8);
	m->epoch = share->epoch; /* maps that differ elsewhere do no harm */
	m->request = (struct msg_request){
		.bucket = q->bucket,
		.prefix = actions_copy_slice(core->out, q->prefix),
		.cursor = actions_copy_slice(core->out, q->cursor),
		.limit = BUGGIFY(core, range_page_short) ? 1 : range_plan_rows(&r->plan, share, q->limit),
		.range = {.from = actions_copy_slice(core->out, q->range.from),
			  .to = actions_copy_slice(core->out, q->range.to),
			  .reverse = q->range.reverse,
			  .keys_only = q->range.keys_only,
			  .partitions = actions_copy_slice(core->out, partitions)},
	};
	core_send(core, share->node, m);
}

static void begin_round(struct node_core *core, struct range *r)
{
	forget_round(core, r);
	if (!range_plan_make(&r->plan, core, r->cover, r->failures)) {
		r->building = false;
		give_up(core, r);
		return;
	}
	op_pause(core, r->op, PHASE_SCANNING, r->op->deadline_us);
	op_await(core, r->op);
	r->op->rounds++;
	r->missing = r->plan.share_count;
	for (uint32_t i = 0; i < r->plan.share_count; i++)
		send_list(core, r, &r->plan.shares[i]);
}

static void blame(struct range *r, node_id node)
{
	r->failures[node] = (uint8_t)MIN(r->failures[node] + 1, UINT8_MAX);
}

static void take_refusal(struct node_core *core, struct range *r, node_id from, enum kv_status status)
{
	if (status == KV_UNSUPPORTED) {
		fail(core, r, KV_UNSUPPORTED, no_index_text);
		return;
	}
	if (status == KV_REFUSED) {
		fail(core, r, KV_REFUSED, "the bucket was dropped");
		return;
	}
	r->building = status == KV_NOT_READY;
	blame(r, from);
	end_round(core, r);
}

void range_listed(struct node_core *core, node_id from, const struct msg *m)
{
	KV_ASSERT(m->opcode == OP_LIST && m->reply);
	if (m->epoch > core_epoch(core))
		map_spread_pull(core, from);
	struct op *op = op_find(core, m->id);
	if (!op || op->class != &range_class)
		return;
	struct range *r = range_of(core, op);
	struct range_share *share = range_plan_find(&r->plan, from);
	if (!share || share->answered)
		return;
	if (m->result.status != KV_OK) {
		take_refusal(core, r, from, m->result.status);
		return;
	}
	share->answered = true;
	r->clock = MAX(r->clock, m->hlc);
	range_merge_add(&r->merge, &r->plan, share, &m->result);
	count_memory(core, r, r->merge.arena.used);
	if (--r->missing == 0)
		merge_pages(core, r);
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

static struct slice keep(struct range *r, struct slice bytes)
{
	if (bytes.size == 0)
		return slice_of(NULL, 0);
	struct slice copy = arena_copy(&r->texts, bytes);
	KV_ASSERT(copy.data); /* the arena has no limit */
	return copy;
}

/**
 * A bounded scan is served as a strong one. A session's token is about single keys, so its scan asks all replicas, as
 * its get does for a key that the token has forgotten.
 */
static void take_level(struct range *r, const struct msg_request *q)
{
	bool strong = q->level == LEVEL_STRONG || q->level == LEVEL_BOUNDED;
	r->request.level = strong ? LEVEL_STRONG : LEVEL_EVENTUAL;
	if (!strong)
		r->request.acks = q->level == LEVEL_SESSION ? ACKS_ALL : q->acks;
	if (strong || r->request.acks == ACKS_MAJORITY)
		r->cover = COVER_QUORUM;
	else
		r->cover = r->request.acks == ACKS_ALL ? COVER_ALL : COVER_ONE;
}

void range_start(struct node_core *core, struct op *op, const struct msg *m)
{
	const struct msg_request *q = &m->request;
	KV_ASSERT(op->class == &range_class);
	struct range *r = xcalloc(1, sizeof *r);
	ilist_push_back(&core->ranges->all, &r->link);
	core->ranges->count++;
	r->op = op;
	r->texts = ARENA_INIT(SIZE_MAX);
	r->request = (struct msg_request){.bucket = q->bucket,
					  .prefix = keep(r, q->prefix),
					  .cursor = keep(r, q->cursor),
					  .limit = q->limit ? MIN(q->limit, SCAN_ITEMS_MAX) : SCAN_ITEMS_MAX,
					  .range = {.from = keep(r, q->range.from),
						    .to = keep(r, q->range.to),
						    .reverse = q->range.reverse,
						    .keys_only = q->range.keys_only}};
	take_level(r, q);
	op->phase = PHASE_SCANNING;
	if (q->raw || q->all_buckets)
		fail(core, r, KV_INVALID,
		     "an ordered scan lists the live keys of one bucket; use SCAN for anything else");
	else if (!index_is_kept(core))
		fail(core, r, KV_UNSUPPORTED,
		     "ordered scans need feature level 3; upgrade every node, then run 'kvctl upgrade finalize'");
	else if (!index_covers(core, q->bucket))
		fail(core, r, KV_UNSUPPORTED, no_index_text);
	else if (core->ranges->count > RANGES_MAX)
		fail(core, r, KV_OVERLOADED,
		     "too many ordered scans in flight on this node; slow down or use another node");
	else
		begin_round(core, r);
}
