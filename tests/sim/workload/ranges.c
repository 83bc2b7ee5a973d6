/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/workload/ranges.h"

#include "replication/model/record.h"
#include "storage/keyspace.h"
#include "storage/store_mem.h"
#include "tests/sim/layouts/layout.h"
#include "tests/sim/regions/regions.h"
#include "tests/sim/sim.h"
#include "tests/sim/workload/value.h"

#define TOKENS (UINT64_C(1) << 44) /* of its requests begin here */

enum {
	PAGES_MAX = 400, /* of a run; each adds a get of every key to the history */
	DEADLINE_MS = 400,
	CLOSING_TRIES = 30,
	LOSE_INDEX_PPM = 300000,
};

static uint32_t deadline_ms(const struct sim *sim)
{
	return DEADLINE_MS + (uint32_t)(DEADLINE_TRIPS * sim_regions_span_us(&sim->options) / USEC_PER_MSEC);
}

void sim_options_add_ranges(struct sim_options *o)
{
	o->ranges = true;
	if (o->seed % 4 != 0 && o->slots_max == 0 && !o->mix.hot)
		o->key_count = SIM_KEYS_MAX;
}

static struct slice draw_name(struct sim *sim, uint32_t ppm)
{
	struct sim_ranges *s = &sim->ranges;
	return rng_chance(&s->rng, ppm) ? s->names[rng_below(&s->rng, SIM_KEYS_MAX)] : slice_of(NULL, 0);
}

static void draw_scan(struct sim *sim)
{
	struct sim_ranges *s = &sim->ranges;
	s->page = (struct range_page){.names = s->names, .client = sim_admin_client(sim)};
	s->page.prefix = draw_name(sim, 500000);
	s->page.prefix.size -= s->page.prefix.size > 0 && rng_chance(&s->rng, 800000);
	s->page.from = draw_name(sim, 150000);
	s->page.to = draw_name(sim, 150000);
	s->page.reverse = rng_chance(&s->rng, 400000);
	s->page.limit = (uint32_t)rng_below(&s->rng, 4);
	s->page.level = rng_chance(&s->rng, 800000) ? HISTORY_STRONG : HISTORY_EVENTUAL;
	s->ended = false;
}

static void ask(struct sim *sim)
{
	struct sim_ranges *s = &sim->ranges;
	struct range_page *page = &s->page;
	page->node = sim_node_left(sim, (uint16_t)rng_below(&s->rng, sim->options.node_count));
	page->replies = HISTORY_REPLIES_DEFAULT;
	if (page->level == HISTORY_EVENTUAL)
		page->replies = (enum history_replies)rng_below(&s->rng, HISTORY_REPLIES_ALL + 1);

	struct history_op get = {.index = (uint32_t)s->asked,
				 .client = page->client,
				 .level = page->level,
				 .replies = page->replies,
				 .node = page->node};
	sim_layout_draw(sim, sim->options.op_count + get.index, &get);
	page->replies = get.replies;
	page->region = get.region;
	page->node = get.node;

	range_page_begin(page, &sim->history, sim->now_us);
	s->waiting = true;
	struct msg m = {.opcode = OP_RANGE, .id = ++s->asked};
	m.request = (struct msg_request){
		.prefix = page->prefix,
		.cursor = page->cursor,
		.limit = page->limit,
		.level = page->level == HISTORY_STRONG ? LEVEL_STRONG : LEVEL_EVENTUAL,
		.replies = (enum msg_replies)page->replies,
		.region = sim_layout_request_region(sim, &get),
		.deadline_ms = deadline_ms(sim),
		.partition = (uint16_t)rng_below(&s->rng, sim->options.partitions),
		.range = {.from = page->from, .to = page->to, .reverse = page->reverse},
	};
	sim_send(sim, sim_client_end(sim, page->client), page->node, &m, TOKENS + s->asked);
}

static void scans(struct sim *sim, struct sim_event *event);

static void scan_at(struct sim *sim, usec_t at_us)
{
	struct sim_event *next = sim_event_new(SIM_FAULT);
	next->fault = scans;
	sim->ranges.next_us = at_us;
	sim_at(sim, next, at_us);
}

static void scans(struct sim *sim, struct sim_event *event)
{
	struct sim_ranges *s = &sim->ranges;
	if (sim->healed || s->asked >= PAGES_MAX || sim->now_us != s->next_us)
		return;
	if (s->ended)
		draw_scan(sim);
	ask(sim);
	scan_at(sim, sim->now_us + 2 * USEC_PER_MSEC * deadline_ms(sim));
}

void sim_ranges_start(struct sim *sim)
{
	struct sim_ranges *s = &sim->ranges;
	if (!sim->options.ranges)
		return;
	rng_init(&s->rng, hash_u64(sim->options.seed + TOKENS));
	for (uint32_t key = 0; key < SIM_KEYS_MAX; key++)
		s->names[key] = value_key(key, s->texts[key]);
	s->ended = true;
	scan_at(sim, sim->now_us);
}

static void take_page(struct sim *sim, const struct msg_result *r)
{
	struct sim_ranges *s = &sim->ranges;
	struct range_item *items = xcalloc(r->item_count + 1, sizeof *items);
	for (uint32_t i = 0; i < r->item_count; i++) {
		const struct scan_item *item = &r->items[i];
		uint32_t key = 0;
		while (key < SIM_KEYS_MAX && !slice_equal(s->names[key], item->key))
			key++;
		items[i] =
			(struct range_item){.key = item->key,
					    .content = value_content(&sim->history, item->type, item->value, key),
					    .version = {.hi = item->org.hlc, .lo = item->org.id},
					    .expires = item->expires_ms != 0};
		if (items[i].content == CONTENT_FOREIGN)
			verdict_fail(&sim->verdict, "value", UINT32_MAX, "a scan saw bytes that no client wrote");
	}
	range_page_end(&s->page, &sim->history, items, r->item_count, r->cursor, sim->now_us, &sim->verdict);
	free(items);
	KV_ASSERT(r->cursor.size <= sizeof s->cursor);
	s->ended = r->cursor.size == 0;
	if (!s->ended)
		s->page.cursor = slice_of(memcpy(s->cursor, r->cursor.data, r->cursor.size), r->cursor.size);
}

void sim_ranges_replied(struct sim *sim, uint64_t token, const struct msg *m)
{
	struct sim_ranges *s = &sim->ranges;
	if (!s->waiting || token != TOKENS + s->asked)
		return;
	s->waiting = false;
	if (m->result.status == KV_OK)
		take_page(sim, &m->result);
	/* At about the pace of the other clients, so that the pages last as long as their requests. */
	scan_at(sim, sim->now_us + 1 + rng_below(&s->rng, 2 * sim->options.think_us + 4 * USEC_PER_MSEC));
}

void sim_ranges_restart(struct sim_node *n)
{
	static const uint8_t first[] = {0xFF, 0x00}, end[] = {0xFF, 0x02};
	struct sim *sim = n->sim;
	if (!sim->options.ranges || sim->ranges.asked == 0 || !rng_chance(&sim->ranges.rng, LOSE_INDEX_PPM))
		return;
	enum kv_status status =
		store_remove_range(n->store, STORE_TREE, slice_of(first, sizeof first), slice_of(end, sizeof end));
	KV_ASSERT(status == KV_OK);
}

/* ---- the end ---- */

static bool is_answered(const struct sim *sim) { return !sim->ranges.waiting; }

static bool are_built(const struct sim *sim)
{
	const struct keyspace_key mark = {.target = DISK_INDEX_BUILD, .key = slice_str("complete")};
	CLEANUP(buf_release) struct buf name = BUF_INIT, value = BUF_INIT;
	keyspace_index_key(&name, &mark);
	for (uint32_t i = 0; i < sim->options.node_count; i++) {
		const struct sim_node *n = &sim->nodes[i];
		if (sim_node_is_member(n) &&
		    store_get(n->store, STORE_TREE, buf_slice(&name), /* cache_only= */ false, &value) != KV_OK)
			return false;
	}
	return true;
}

static void check_rows(struct sim *sim, const struct sim_node *n)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT, value = BUF_INIT;
	node_id self = maps_find(&sim->maps, &n->uuid)->index;
	for (uint32_t key = 0; key < sim->options.key_count; key++) {
		struct row row = cluster_map_row(sim->maps.newest, value_partition(key, sim->options.partitions));
		struct replica_copy copy = sim_copy(sim, n, key);
		if (row_position(&row, self) < 0 || stamp_is_none(copy.ver) || copy.tombstone)
			continue;
		buf_clear(&name);
		keyspace_index_key(&name, &(struct keyspace_key){.key = sim->ranges.names[key]});
		if (store_get(n->store, STORE_TREE, buf_slice(&name), /* cache_only= */ false, &value) != KV_OK)
			verdict_fail(&sim->verdict, "index", key, "node %u holds a value that is not in its index",
				     n->index);
	}
}

void sim_ranges_close(struct sim *sim)
{
	struct sim_ranges *s = &sim->ranges;
	if (!sim->options.ranges)
		return;
	s->page = (struct range_page){.names = s->names, .client = sim_admin_client(sim), .level = HISTORY_STRONG};
	s->ended = false;
	for (uint32_t i = 0; i < CLOSING_TRIES && !s->ended; i++) {
		ask(sim);
		sim_until(sim, is_answered, 2 * USEC_PER_MSEC * deadline_ms(sim));
	}
	if (!s->ended || !sim_until(sim, are_built, 10 * USEC_PER_SEC))
		verdict_fail(&sim->verdict, "liveness", UINT32_MAX, "%s",
			     s->ended ? "an index is never complete" : "the closing scan failed");
	for (uint32_t i = 0; i < sim->options.node_count; i++) {
		if (sim_node_is_member(&sim->nodes[i]))
			check_rows(sim, &sim->nodes[i]);
	}
}
