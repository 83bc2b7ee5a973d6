/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/admission.h"

void admission_init(struct admission *a, uint32_t count_max)
{
	KV_ASSERT(count_max > 0);
	*a = (struct admission){.count_max = count_max};
	for (int i = 0; i < ADMISSION_CLASSES; i++) {
		struct admission_window *w = &a->windows[i];
		w->limit = ADMISSION_WINDOW_MIN;
		w->count_min = i < ADMISSION_WIDE_READ ? ADMISSION_COUNT_MIN : ADMISSION_WIDE_COUNT_MIN;

		/* A window that it has not earned would let in seconds of wide work at once. */
		w->starting = i < ADMISSION_WIDE_READ;
		w->base_us = w->least_us = USEC_NEVER;
		for (int lane = 0; lane < ADMISSION_LANES; lane++)
			ilist_init(&w->queues[lane].tickets);
	}
}

void admission_release(struct admission *a)
{
	KV_ASSERT(a->expiries.count == 0);
	KV_ASSERT(a->waiting == 0);
	iheap_release(&a->expiries);
}

/* ---- The window ---- */

static bool is_full(const struct admission_window *w)
{
	return w->used - w->outsize >= w->limit && w->count >= w->count_min;
}

bool admission_has_room(const struct admission *a, enum admission_class class)
{
	return !is_full(&a->windows[class]) && a->count < a->count_max && a->round_count < ADMISSION_ROUND_MAX;
}

static uint32_t cost_of(size_t size, uint32_t key_count)
{
	size_t keys_cost = (size_t)MIN(MAX(key_count, 1u), ADMISSION_ROUND_KEYS) * ADMISSION_REQUEST_COST;
	return (uint32_t)MIN(keys_cost + size, (size_t)UINT32_MAX);
}

static uint16_t rounds_of(uint32_t key_count)
{
	return (uint16_t)MAX((key_count + ADMISSION_ROUND_KEYS - 1) / ADMISSION_ROUND_KEYS, 1u);
}

bool admission_is_too_late(const struct admission *a, enum admission_class class, uint32_t key_count,
			   usec_t left_us, usec_t now_us)
{
	const struct admission_window *w = &a->windows[class];

	/* A refusal must not leave the node idle. So the estimate also keeps being corrected. */
	if (now_us >= w->queued_until_us || w->count < w->count_min || w->used < w->limit / 2)
		return false;

	return left_us < ADMISSION_MARGIN * w->usual_us * rounds_of(key_count);
}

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

struct admission_pass admission_enter(struct admission *a, enum admission_class class, size_t size,
				      uint32_t key_count, usec_t now_us)
{
	KV_ASSERT(admission_has_room(a, class));
	struct admission_window *w = &a->windows[class];
	struct admission_pass pass = {
		.entered_us = now_us, .cost = cost_of(size + w->reply_size, key_count), .class = class};
	pass.round_count = rounds_of(key_count);
	pass.backlog_ms = backlog_ms(w, now_us);
	if (pass.backlog_ms > 0)
		w->queued_until_us = now_us + ADMISSION_MEMORY_US;
	if (w->count == 0 && w->completed == 0)
		w->since_us = now_us; /* idle time says nothing about the rate */
	pass.is_outsize = pass.cost >= ADMISSION_WINDOW_MIN && w->outsize == 0;
	if (pass.is_outsize)
		w->outsize = pass.cost;
	w->used += pass.cost;
	w->count++;
	a->count++;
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
	limit = MIN(MAX(limit, w->limit / 8), w->limit * 3 / 2) + ADMISSION_WINDOW_MIN / 16;
	w->limit = MIN(MAX(limit, (uint64_t)ADMISSION_WINDOW_MIN), (uint64_t)ADMISSION_WINDOW_MAX);
}

/* Only requests that entered after the last adjustment had taken effect show what it did. */
static void take_sample(const struct admission *a, struct admission_window *w, usec_t entered_us, usec_t took_us,
			usec_t now_us)
{
	if (entered_us < w->since_us + ADMISSION_INTERVAL_US / 4)
		return;
	if (w->least_us == USEC_NEVER)
		w->until_us = MAX(w->since_us + ADMISSION_INTERVAL_US, now_us + ADMISSION_INTERVAL_US / 2);
	w->least_us = MIN(w->least_us, took_us);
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
	usec_t took_us = (now_us - pass->entered_us) / pass->round_count;
	if (served) {
		w->base_us = MIN(w->base_us, took_us);
		note_reply_size(a, w, reply_size, took_us);
	}
	/* A quick error is no sign of a short queue, but a time-out is one of a long queue. */
	if (served || took_us > target_us(a, w)) {
		w->completed += pass->cost;
		w->usual_us = (w->usual_us * 15 + took_us) / 16;
		take_sample(a, w, pass->entered_us, took_us, now_us);
	}
	if (pass->is_outsize)
		w->outsize = 0;
	w->used -= pass->cost;
	w->count--;
	a->count--;
}

/* ---- The queues ---- */

void admission_wait(struct admission *a, struct admission_ticket *ticket)
{
	KV_ASSERT(!admission_is_waiting(ticket));
	struct admission_window *w = &a->windows[ticket->class];
	ilist_push_back(&w->queues[ticket->lane].tickets, &ticket->link);
	w->queues[ticket->lane].cost += cost_of(ticket->size, ticket->key_count);
	w->waiting++;
	a->waiting++;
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
	KV_ASSERT(q->cost >= cost_of(ticket->size, ticket->key_count));
	ilist_remove(&ticket->link);
	q->cost -= cost_of(ticket->size, ticket->key_count);
	q->newest_first &= q->cost > 0;
	w->waiting--;
	a->waiting--;
}

void admission_desert(struct admission *a, struct admission_ticket *ticket, usec_t now_us)
{
	if (now_us >= ticket->arrived_us + ADMISSION_BURST_US)
		a->windows[ticket->class].deserted_until_us = now_us + ADMISSION_MEMORY_US;
	admission_cancel(a, ticket);
}

static struct admission_ticket *choose_stream(const struct admission_window *w, struct admission_queue *q,
					      usec_t now_us)
{
	struct admission_ticket *oldest = ticket_of(ilist_first(&q->tickets));
	bool is_stale = now_us < w->deserted_until_us && now_us >= oldest->arrived_us + ADMISSION_BURST_US;
	if (is_stale && ++q->passed_count < ADMISSION_TURN)
		return ticket_of(ilist_last(&q->tickets));

	q->passed_count = 0;
	return oldest;
}

static struct admission_ticket *choose(const struct admission_window *w, struct admission_queue *q, usec_t now_us)
{
	struct admission_ticket *oldest = ticket_of(ilist_first(&q->tickets));
	if (oldest->lane == ADMISSION_CHAINED || oldest->lane == ADMISSION_RETRY)
		return oldest;

	if (oldest->lane == ADMISSION_STREAM)
		return choose_stream(w, q, now_us);

	bool standing = q->cost + (uint64_t)w->reply_size * w->waiting > w->burst;
	q->newest_first = standing && (q->newest_first || now_us >= oldest->stale_us);
	return q->newest_first ? ticket_of(ilist_last(&q->tickets)) : oldest;
}

/** The class whose turn it is, of those in which a ticket can start; or ADMISSION_CLASSES. */
static enum admission_class next_class(const struct admission *a)
{
	for (unsigned i = 1; a->waiting > 0 && i <= ADMISSION_CLASSES; i++) {
		enum admission_class class = (a->last + i) % ADMISSION_CLASSES;
		if (a->windows[class].waiting > 0 && admission_has_room(a, class))
			return class;
	}
	return ADMISSION_CLASSES;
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
	enum admission_class class = next_class(a);
	if (class == ADMISSION_CLASSES)
		return NULL;

	a->last = class;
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
	if (next_class(a) != ADMISSION_CLASSES)
		return 0;
	const struct iheap_item *first = iheap_first(&a->expiries);
	return first ? first->key : USEC_NEVER;
}
