/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/admission.h"

void admission_init(struct admission *a, uint32_t count_max)
{
	KV_ASSERT(count_max > 0);
	*a = (struct admission){.count_max = count_max};
	for (int i = 0; i < ADMISSION_CLASSES; i++) {
		struct admission_window *w = &a->windows[i];
		w->limit = ADMISSION_WINDOW_MIN;
		w->starting = true;
		w->base_us = w->least_us = USEC_NEVER;
		for (int lane = 0; lane < ADMISSION_LANES; lane++)
			ilist_init(&w->queues[lane].tickets);
	}
}

void admission_release(struct admission *a)
{
	KV_ASSERT(a->expiries.count == 0);
	KV_ASSERT(a->windows[ADMISSION_READ].waiting + a->windows[ADMISSION_WRITE].waiting == 0);
	iheap_release(&a->expiries);
}

/* ---- The window ---- */

static bool is_full(const struct admission_window *w)
{
	return w->used - w->outsize >= w->limit && w->count >= ADMISSION_COUNT_MIN;
}

bool admission_has_room(const struct admission *a, enum admission_class class)
{
	uint32_t count = a->windows[ADMISSION_READ].count + a->windows[ADMISSION_WRITE].count;
	return !is_full(&a->windows[class]) && count < a->count_max && a->round_count < ADMISSION_ROUND_MAX;
}

static uint32_t cost_of(size_t size) { return (uint32_t)MIN(ADMISSION_REQUEST_COST + size, (size_t)UINT32_MAX); }

static struct admission_ticket *ticket_of(struct ilink *link)
{
	return container_of(link, struct admission_ticket, link);
}

/* Streams are left out: they never send less, so those who do would yield everything to them. */
static uint32_t backlog_ms(const struct admission_window *w, usec_t now_us)
{
	usec_t oldest_us = now_us;
	for (int lane = 0; w->waiting > 0 && lane < ADMISSION_LANES; lane++) {
		if (lane != ADMISSION_STREAM && !ilist_is_empty(&w->queues[lane].tickets))
			oldest_us = MIN(oldest_us, ticket_of(ilist_first(&w->queues[lane].tickets))->arrived_us);
	}
	return now_us - oldest_us < ADMISSION_WARN_US ? 0 : (uint32_t)((now_us - oldest_us) / USEC_PER_MSEC);
}

struct admission_pass admission_enter(struct admission *a, enum admission_class class, size_t size, usec_t now_us)
{
	KV_ASSERT(admission_has_room(a, class));
	struct admission_window *w = &a->windows[class];
	struct admission_pass pass = {.entered_us = now_us, .cost = cost_of(size + w->reply_size), .class = class};
	pass.backlog_ms = backlog_ms(w, now_us);
	if (w->count == 0 && w->completed == 0)
		w->since_us = now_us; /* idle time says nothing about the rate */
	pass.is_outsize = pass.cost >= ADMISSION_WINDOW_MIN && w->outsize == 0;
	if (pass.is_outsize)
		w->outsize = pass.cost;
	w->used += pass.cost;
	w->count++;
	w->limiting |= is_full(w);
	a->round_count++;
	w->turn_count++;
	return pass;
}

static usec_t target_us(const struct admission *a, const struct admission_window *w)
{
	/* The base may stem from a request that stayed in its region, so the distance is added to it. */
	return MIN(w->base_us, ADMISSION_BASE_MAX_US) * 3 / 2 + ADMISSION_DELAY_US +
	       ADMISSION_BASE_TRIPS * a->span_us;
}

/*
 * With a standing queue latency is proportional to the window, so scaling it by target / latency reaches the target in
 * one step. The constant increase makes shards that share replicas converge to equal windows.
 */
static void adjust(const struct admission *a, struct admission_window *w)
{
	if (w->limit == ADMISSION_WINDOW_MIN && w->base_us < w->least_us)
		w->base_us +=
			(w->least_us - w->base_us) / 4; /* so few requests build no queue: the path is slower */
	uint64_t limit = w->limit * target_us(a, w) / MAX(w->least_us, (usec_t)1);
	w->starting &= limit >= w->limit && w->limit < ADMISSION_WINDOW_IDLE;
	if (limit >= w->limit && !w->limiting && !w->starting)
		return;
	limit = MIN(MAX(limit, w->limit / 2), w->limit * 3 / 2) + ADMISSION_WINDOW_MIN / 16;
	w->limit = MIN(MAX(limit, (uint64_t)ADMISSION_WINDOW_MIN), (uint64_t)ADMISSION_WINDOW_MAX);
}

/* Only requests that entered after the last adjustment had taken effect show what it did. */
static void take_sample(const struct admission *a, struct admission_window *w, usec_t entered_us, usec_t now_us)
{
	if (entered_us < w->since_us + ADMISSION_INTERVAL_US / 4)
		return;
	if (w->least_us == USEC_NEVER)
		w->until_us = MAX(w->since_us + ADMISSION_INTERVAL_US, now_us + ADMISSION_INTERVAL_US / 2);
	w->least_us = MIN(w->least_us, now_us - entered_us);
	if (now_us < w->until_us)
		return;
	adjust(a, w);
	w->burst = w->completed * ADMISSION_BURST_US / (now_us - w->since_us);
	w->since_us = now_us;
	w->least_us = USEC_NEVER;
	w->completed = 0;
	w->limiting = is_full(w);
}

/*
 * The estimate is charged to reads that may be in flight for a whole span. A large reply that was served at once has hardly been among
 * them, and must not shut them out. So it raises the estimate only by its share of that time.
 */
static void note_reply_size(const struct admission *a, struct admission_window *w, size_t size, usec_t took_us)
{
	uint64_t counted = size;
	if (size > w->reply_size && took_us < a->span_us)
		counted = w->reply_size + (size - w->reply_size) * took_us / a->span_us;

	w->reply_size = (uint32_t)(((uint64_t)w->reply_size * 15 + counted) / 16);
}

void admission_leave(struct admission *a, const struct admission_pass *pass, bool served, size_t reply_size,
		     usec_t now_us)
{
	struct admission_window *w = &a->windows[pass->class];
	KV_ASSERT(w->count > 0);
	KV_ASSERT(w->used >= pass->cost);
	KV_ASSERT(now_us >= pass->entered_us);
	usec_t took_us = now_us - pass->entered_us;
	if (served) {
		w->base_us = MIN(w->base_us, took_us);
		note_reply_size(a, w, reply_size, took_us);
	}
	/* A quick error is no sign of a short queue, but a time-out is one of a long queue. */
	if (served || took_us > target_us(a, w)) {
		w->completed += pass->cost;
		take_sample(a, w, pass->entered_us, now_us);
	}
	if (pass->is_outsize)
		w->outsize = 0;
	w->used -= pass->cost;
	w->count--;
}

/* ---- The queues ---- */

void admission_wait(struct admission *a, struct admission_ticket *ticket)
{
	KV_ASSERT(!admission_is_waiting(ticket));
	struct admission_window *w = &a->windows[ticket->class];
	ilist_push_back(&w->queues[ticket->lane].tickets, &ticket->link);
	w->queues[ticket->lane].cost += cost_of(ticket->size);
	w->waiting++;
}

void admission_expire_at(struct admission *a, struct admission_ticket *ticket, usec_t at_us)
{
	iheap_set(&a->expiries, &ticket->expiry, at_us);
}

void admission_cancel(struct admission *a, struct admission_ticket *ticket)
{
	if (iheap_contains(&ticket->expiry))
		iheap_remove(&a->expiries, &ticket->expiry);
	if (!admission_is_waiting(ticket))
		return;
	struct admission_window *w = &a->windows[ticket->class];
	struct admission_queue *q = &w->queues[ticket->lane];
	KV_ASSERT(w->waiting > 0);
	KV_ASSERT(q->cost >= cost_of(ticket->size));
	ilist_remove(&ticket->link);
	q->cost -= cost_of(ticket->size);
	q->newest_first &= q->cost > 0;
	w->waiting--;
}

static struct admission_ticket *choose(const struct admission_window *w, struct admission_queue *q, usec_t now_us)
{
	struct admission_ticket *oldest = ticket_of(ilist_first(&q->tickets));
	if (oldest->lane == ADMISSION_CHAINED || oldest->lane == ADMISSION_RETRY)
		return oldest;

	bool standing = q->cost + (uint64_t)w->reply_size * w->waiting > w->burst;
	q->newest_first = standing && (q->newest_first || now_us >= oldest->stale_us);
	return q->newest_first ? ticket_of(ilist_last(&q->tickets)) : oldest;
}

static bool can_start(const struct admission *a, enum admission_class class)
{
	return a->windows[class].waiting > 0 && admission_has_room(a, class);
}

static bool wants_turn(const struct admission_window *w, uint32_t lane)
{
	const struct admission_queue *fresh = &w->queues[ADMISSION_PIPELINED];
	bool yields =
		lane == ADMISSION_LATE && fresh->cost > 0 && (fresh->newest_first || w->queues[lane].newest_first);
	return !yields && !ilist_is_empty(&w->queues[lane].tickets);
}

/** The queue whose turn it is. One of them has a ticket. */
static struct admission_queue *take_turn(struct admission_window *w)
{
	while (w->turn_count >= ADMISSION_TURN || !wants_turn(w, w->turn)) {
		w->turn = (w->turn + 1) % ADMISSION_LANES;
		w->turn_count = 0;
	}
	return &w->queues[w->turn];
}

struct admission_ticket *admission_next(struct admission *a, usec_t now_us)
{
	bool reads = can_start(a, ADMISSION_READ), writes = can_start(a, ADMISSION_WRITE);
	if (!reads && !writes)
		return NULL;
	a->last = writes && (!reads || a->last == ADMISSION_READ) ? ADMISSION_WRITE : ADMISSION_READ;
	struct admission_window *w = &a->windows[a->last];
	struct admission_ticket *ticket = choose(w, take_turn(w), now_us);
	admission_cancel(a, ticket);
	return ticket;
}

struct admission_ticket *admission_follower(const struct admission *a, const struct admission_ticket *ticket)
{
	const struct admission_queue *q = &a->windows[ticket->class].queues[ticket->lane];
	const struct ilink *at = admission_is_waiting(ticket) ? &ticket->link : &q->tickets.head;
	struct ilink *next = q->newest_first ? at->prev : at->next;
	return next == &q->tickets.head ? NULL : ticket_of(next);
}

struct admission_ticket *admission_expired(struct admission *a, usec_t now_us)
{
	struct iheap_item *first = iheap_first(&a->expiries);
	if (!first || first->key > now_us)
		return NULL;
	struct admission_ticket *ticket = container_of(first, struct admission_ticket, expiry);
	admission_cancel(a, ticket);
	return ticket;
}

usec_t admission_due_us(const struct admission *a)
{
	if (can_start(a, ADMISSION_READ) || can_start(a, ADMISSION_WRITE))
		return 0;
	const struct iheap_item *first = iheap_first(&a->expiries);
	return first ? first->key : USEC_NEVER;
}
