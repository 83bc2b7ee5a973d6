/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/txn/archiver.h"

#include "base/hash.h"
#include "replication/txn/pause.h"
#include "tests/sim/txn/clients.h"
#include "tests/sim/txn/request.h"

#define FIRST_TURN                                                                                                 \
	(1u << 31) /* it shares the connection of client 0, whose turns and those of the movers stay below this */

enum {
	POLL_MS = 1500,
	PATIENCE_MS = 200,
	INTERVAL_MAX_MS = 100,
	ABSENCE_MAX_MS = 1500,
	MARKS_MAX = 200, /* while it is reckless */
	DEATH_PCT = 2,
	MOVE_PCT = 2,
	REBASE_PCT = 5,
	DRAFT_PARTITIONS = 3,
	BREAK_PCT = 20,
	BREAK_MS = 10000, /* after a calm start, so that marks can succeed in the end */
	STALL_PCT = 15,
	STALL_MAX_MS = 400,
};

static bool percent(struct sim_archiver *a, uint32_t pct) { return rng_below(&a->rng, 100) < pct; }

static bool is_slow(const struct sim_archiver *a) { return a->slow && a->reckless; }

static void on_timer(struct sim *sim, struct sim_event *event);

static void schedule(struct sim_archiver *a, usec_t in_us, bool asking)
{
	struct sim_event *event = sim_event_new(SIM_FAULT);
	event->fault = on_timer;
	event->token = ++a->turn;
	a->asking = asking;
	sim_at(a->sim, event, a->sim->now_us + in_us);
}

static void move(struct sim_archiver *a) { a->node = (uint16_t)rng_below(&a->rng, a->sim->options.node_count); }

static void restart(struct sim_archiver *a, usec_t in_us)
{
	a->now = a->has_draft ? a->draft : a->saved;
	a->based = !a->has_draft && a->saved.cursor_size > 0;
	a->listing = a->has_draft;
	a->partition = a->draft_partition;
	buf_clear(&a->scan_cursor);
	a->wanted = 0;
	a->watch_id++;
	move(a);
	schedule(a, in_us, /* asking= */ false);
}

/* --- requests --- */

static struct msg next_poll(struct sim_archiver *a)
{
	bool sated = a->reckless && a->mark_count >= MARKS_MAX;
	if (a->wanted == 0 && a->based && !a->listing && a->sim->now_us >= a->want_us && !sated) {
		a->wanted = ++a->number;
		a->began = ++a->history->order;
		a->had_token = a->token->seen > 0;
	}
	return (struct msg){.opcode = OP_WATCH,
			    .request = {.all_buckets = true,
					.cursor = slice_of(a->now.cursor, a->now.cursor_size),
					.limit = percent(a, a->slow || !a->reckless ? 80 : 10) ? 1 : 0,
					.deadline_ms = POLL_MS,
					.watch = {.id = a->watch_id, .mark = a->wanted}}};
}

static struct msg next_scan(const struct sim_archiver *a)
{
	return (struct msg){.opcode = OP_SCAN,
			    .request = {.all_buckets = true,
					.fences = true,
					.after = a->base_floor,
					.level = LEVEL_STRONG,
					.partition = a->partition,
					.cursor = buf_slice(&a->scan_cursor),
					.deadline_ms = POLL_MS}};
}

static void send_next(struct sim_archiver *a)
{
	struct msg m = a->listing && percent(a, 80) ? next_scan(a) : next_poll(a);
	schedule(a, (usec_t)(POLL_MS + PATIENCE_MS) * USEC_PER_MSEC, /* asking= */ true);
	m.id = a->turn;
	a->node = sim_node_left(a->sim, a->node);
	sim_send(a->sim, sim_client_end(a->sim, 0), a->node, &m, a->turn);
}

static void on_timer(struct sim *sim, struct sim_event *event)
{
	struct sim_txn_clients *all = sim->on_answer_arg;
	struct sim_archiver *a = all ? &all->archiver : NULL;
	if (!a || event->token != a->turn)
		return;
	if (a->asking || (a->reckless && percent(a, MOVE_PCT)))
		move(a);
	send_next(a);
}

/* --- responses --- */

/** The index of ITEM's key in a struct sim_archive, or SIM_ARCHIVE_KEYS. */
static uint32_t index_of(const struct scan_item *item)
{
	uint32_t key = sim_txn_key_number(item->key);
	if (item->bucket != SIM_TXN_BUCKET)
		return SIM_ARCHIVE_KEYS;
	return key < MARK_KEYS_MAX ? key : MARK_KEYS_MAX + sim_token_place_of(item->key);
}

static void take_row(struct sim_archiver *a, const struct scan_item *item, bool changed)
{
	struct serial_history *h = a->history;
	uint32_t key = index_of(item);
	if (key == SIM_ARCHIVE_KEYS || (a->now.changed[key] && !changed))
		return;
	a->now.changed[key] = changed;
	if (key >= MARK_KEYS_MAX) {
		a->now.rows[key] = item->value.size > 0;
		return;
	}
	uint32_t txn = serial_invoke(h, a->sim->options.client_count);
	struct serial_step *read = serial_add(h, SERIAL_READ, key);
	h->txns[txn].single = h->txns[txn].weak = true;
	serial_saw(h, read, item->value, (struct stamp){.hi = item->org.hlc, .lo = item->org.id});
	serial_complete(h, txn, HISTORY_DONE);
	a->now.rows[key] = h->step_count;
}

static void begin_base(struct sim_archiver *a)
{
	memset(a->now.rows, 0, sizeof a->now.rows);
	memset(a->now.changed, 0, sizeof a->now.changed);
	a->listing = true;
	a->has_draft = false;
	a->partition = 0;
	a->wanted = 0;
	buf_clear(&a->scan_cursor);
}

static void take_scan(struct sim_archiver *a, const struct msg_result *page)
{
	for (uint32_t i = 0; i < page->item_count; i++)
		take_row(a, &page->items[i], /* changed= */ false);
	buf_clear(&a->scan_cursor);
	buf_append_slice(&a->scan_cursor, page->cursor);
	if (page->cursor.size == 0)
		a->partition++;
	a->listing = a->partition < a->sim->maps.newest->desc.partitions;
	a->based = a->based || !a->listing;
	if (a->listing && page->cursor.size == 0 && a->partition % DRAFT_PARTITIONS == 0) {
		a->has_draft = true;
		a->draft = a->now;
		a->draft_partition = a->partition;
	}
}

static void take_mark(struct sim_archiver *a)
{
	uint32_t tokens = 0;
	for (uint32_t i = MARK_KEYS_MAX; i < SIM_ARCHIVE_KEYS; i++)
		tokens += a->now.rows[i];
	if (tokens > 1 || (tokens == 0 && a->had_token))
		verdict_fail(&a->sim->verdict, "mark", UINT32_MAX, "a mark has %u tokens", tokens);
	a->marks = xrealloc(a->marks, (a->mark_count + 1) * sizeof *a->marks);
	struct seen_mark *mark = &a->marks[a->mark_count++];
	*mark = (struct seen_mark){.began = a->began, .ended = ++a->history->order};
	memcpy(mark->reads, a->now.rows, sizeof mark->reads);
	a->saved = a->now;
	a->has_draft = false;
	a->wanted = 0;
	a->want_us = a->sim->now_us + rng_below(&a->rng, INTERVAL_MAX_MS * USEC_PER_MSEC);
	if (a->reckless && percent(a, REBASE_PCT))
		begin_base(a);
}

static void take_events(struct sim_archiver *a, const struct msg_result *page)
{
	KV_ASSERT(page->all_buckets && page->cursor.size > 0);
	memcpy(a->now.cursor, page->cursor.data, page->cursor.size);
	a->now.cursor_size = page->cursor.size;
	for (const struct scan_item *item = page->items; item < page->items + page->item_count; item++) {
		if (watch_event_has_key(item->event)) {
			take_row(a, item, /* changed= */ true);
		} else if (item->event == WATCH_SYNCED) {
			a->based = false;
			a->base_floor = item->org.hlc;
			begin_base(a);
		} else if (item->event == WATCH_MARK && item->org.id == a->wanted) {
			KV_ASSERT(item + 1 == page->items + page->item_count); /* or the cursor would be past it */
			take_mark(a);
		}
	}
}

/** A mark must be safe without the pause. It ends with the next step of each core. */
static void break_pause(struct sim_archiver *a)
{
	for (struct sim_node *n = a->sim->nodes; n < a->sim->nodes + a->sim->options.node_count; n++) {
		for (uint32_t i = 0; n->up && i < a->sim->options.core_count; i++) {
			struct node_core *core = n->cores[i].core;
			if (core && core->txns->pause.active)
				pause_set(core, /* time_us= */ 0);
		}
	}
}

bool sim_archiver_on_answer(struct sim_archiver *a, const struct sim_event *event, const struct msg *m)
{
	const struct msg_result *r = &m->result;
	if (event->token < FIRST_TURN || event->token != a->turn)
		return event->token >= FIRST_TURN;
	if (r->status == KV_INVALID || r->status == KV_UNSUPPORTED || r->status == KV_REFUSED)
		verdict_fail(&a->sim->verdict, "mark", UINT32_MAX, "the archiver was rejected: %.*s",
			     (int)r->message.size, (const char *)r->message.data);
	if (r->status != KV_OK) {
		move(a);
		schedule(a, PATIENCE_MS * USEC_PER_MSEC, /* asking= */ false);
		return true;
	}
	if (m->opcode == OP_SCAN)
		take_scan(a, r);
	else
		take_events(a, r);
	if (!a->reckless && a->sim->now_us < a->started_us + BREAK_MS * USEC_PER_MSEC && percent(a, BREAK_PCT))
		break_pause(a);
	if (a->reckless && percent(a, DEATH_PCT))
		restart(a, rng_below(&a->rng, ABSENCE_MAX_MS * USEC_PER_MSEC));
	else if (is_slow(a) && percent(a, STALL_PCT))
		schedule(a, rng_below(&a->rng, STALL_MAX_MS * USEC_PER_MSEC), /* asking= */ false);
	else
		schedule(a, rng_below(&a->rng, percent(a, a->reckless ? 10 : 60) ? 20 * USEC_PER_MSEC : 100),
			 /* asking= */ false);
	return true;
}

/* --- life --- */

void sim_archiver_init(struct sim_archiver *a, struct sim *sim, struct serial_history *h,
		       const struct sim_token *token)
{
	*a = (struct sim_archiver){
		.sim = sim, .history = h, .token = token, .turn = FIRST_TURN, .watch_id = FIRST_TURN};
	rng_init(&a->rng, hash_u64(sim->options.seed + FIRST_TURN));
	a->exists = percent(a, 50);
	a->slow = percent(a, 40);
}

void sim_archiver_release(struct sim_archiver *a)
{
	buf_release(&a->scan_cursor);
	free(a->marks);
}

bool sim_archiver_lock(struct sim_archiver *a)
{
	uint64_t retention_ms = percent(a, 25) ? rng_between(&a->rng, 200, ABSENCE_MAX_MS) : 0;
	const struct catalog_change lock = {
		.kind = CATALOG_ARCHIVE_LOCK, .number = 1, .policy.retention_ms = retention_ms};
	return !a->exists || sim_catalog_commit(a->sim, &lock);
}

void sim_archiver_start(struct sim_archiver *a, bool reckless)
{
	a->reckless = reckless;
	a->started_us = a->sim->now_us;
	if (a->exists)
		restart(a, rng_below(&a->rng, INTERVAL_MAX_MS * USEC_PER_MSEC));
}

void sim_archiver_stop(struct sim_archiver *a) { a->turn++; }

static bool nothing_is_paused(const struct sim *sim)
{
	for (const struct sim_node *n = sim->nodes; n < sim->nodes + sim->options.node_count; n++) {
		for (uint32_t i = 0; n->up && i < sim->options.core_count; i++) {
			if (n->cores[i].core && n->cores[i].core->txns->pause.active)
				return false;
		}
	}
	return true;
}

bool sim_archiver_judge(struct sim_archiver *a)
{
	struct sim *sim = a->sim;
	for (uint32_t i = 0; i < a->mark_count; i++) {
		if (!check_mark(a->history, &a->marks[i], &sim->verdict))
			return false;
	}
	return sim_until(sim, nothing_is_paused, 2 * MARK_PAUSE_MAX_US) ||
	       verdict_fail(&sim->verdict, "mark", UINT32_MAX,
			    "transactions stay paused after the archiver's death");
}
