/* SPDX-License-Identifier: Apache-2.0 */
/* A row writer's requests in flight: their window, their responses and their retries. */
#include "base/clock.h"
#include "base/hash.h"
#include "cli/ctl/rate_limit.h"
#include "cli/ctl/write.h"
#include "cli/data/row_writer_inside.h"
#include "cli/text/interrupt.h"

enum { WAKE_MS = 100 };

#define INFLIGHT_BYTES_MAX ((size_t)64 << 20)

/* ---- Responses ---- */

void row_ticket_give_back(struct row_writer *w, struct ticket *ticket)
{
	KV_ASSERT(w->inflight > 0);
	hmap_remove(&w->keys, &ticket->node);
	buf_release(&ticket->value);
	w->inflight--;
	w->inflight_bytes -= ticket->size;
	ticket->next_free = w->free_tickets;
	w->free_tickets = ticket;
	pthread_cond_signal(&w->changed);
}

/** Counts the last response to TICKET, and frees that. Under lock. */
static void count_result(struct row_writer *w, struct ticket *ticket, const struct kv_error *err)
{
	bool reads = w->mode == ROW_WRITER_DRY_RUN;
	bool exists = err->status == (reads ? KV_OK : KV_CONDITION_FAILED);
	bool absent = err->status == (reads ? KV_NOT_FOUND : KV_OK); /* or overwritten */
	if ((ticket->kind == TICKET_TOKEN || ticket->kind == TICKET_EXPIRED) && (exists || absent)) {
		w->ended += ticket->kind == TICKET_EXPIRED;
	} else if (exists && w->options.if_absent) {
		w->kept++;
	} else if (absent || (exists && reads)) {
		w->records++;
		w->overwritten += exists;
		w->bytes += ticket->size;
	} else {
		struct kv_error failure = *err;
		failure.in_doubt |= ticket->in_doubt;
		row_writer_note_failure(w, ticket, &failure);
	}
	row_ticket_give_back(w, ticket);
}

static void settle(struct ticket *ticket, const struct kv_error *err)
{
	struct row_writer *w = ticket->writer;
	pthread_mutex_lock(&w->lock);
	count_result(w, ticket, err);
	pthread_mutex_unlock(&w->lock);
}

/* ---- Rate limits ---- */

/** True if a request that ends with STATUS has had its turn. */
static bool is_result(enum kv_status status)
{
	return status == KV_OK || status == KV_NOT_FOUND || status == KV_CONDITION_FAILED;
}

/** True if TICKET has ended with ERR only because it had to wait for a rate limit. Under lock. */
static bool is_held_up(const struct row_writer *w, const struct ticket *ticket, const struct kv_error *err)
{
	if (rate_limit_refused(err))
		return true;

	/* No limit has shown itself. */
	if (w->resume_us == 0)
		return false;

	if (err->status != KV_DEADLINE && err->status != KV_IN_DOUBT)
		return false;

	/*
	 * The library sends a refused row again and again, so its deadline may pass during a try. That can repeat while other rows
	 * get the turns. If none has, a second timeout in a row has another cause.
	 */
	return !ticket->timed_out || w->served_us > ticket->sent_us;
}

/** Queues TICKET for another try. As in TCP, the window halves here, and grows by one for each window of successes. Under lock. */
static void delay(struct row_writer *w, struct ticket *ticket, const struct kv_error *err)
{
	if (w->resume_us == 0) {
		progress_clear(&w->progress);
		ctl_say(w->ctl, "slowing down: %s", err->message);
	}

	if (rate_limit_refused(err)) {
		w->resume_us = MAX(w->resume_us, ticket->sent_us + RATE_LIMIT_PAUSE_US);
		w->window = MAX(w->window / 2, 1u);
		w->successes = 0;
	}

	ticket->timed_out = !rate_limit_refused(err);
	ticket->in_doubt |= err->in_doubt;
	ilist_push_back(&w->delayed, &ticket->link);
	w->delayed_count++;
}

static void widen_window(struct row_writer *w)
{
	if (w->window == w->ticket_count || ++w->successes < w->window)
		return;
	w->window++;
	w->successes = 0;
}

/** The delayed ticket whose turn it is, or NULL. After Ctrl-C they all fail instead. Under lock. */
static struct ticket *take_delayed(struct row_writer *w)
{
	static const struct kv_error interrupted = {.status = KV_THROTTLED,
						    .message = "interrupted while it waited for a rate limit"};
	KV_ASSERT(w->delayed_count <= w->inflight);
	while (w->delayed_count > 0) {
		bool has_turn = w->inflight - w->delayed_count < w->window && clock_mono_us() >= w->resume_us;
		if (!has_turn && !interrupt_pending())
			return NULL;

		struct ticket *ticket = container_of(ilist_pop_front(&w->delayed), struct ticket, link);
		w->delayed_count--;
		if (!interrupt_pending())
			return ticket;
		count_result(w, ticket, &interrupted);
	}
	return NULL;
}

static void resend(struct ticket *ticket)
{
	/* The wait does not put off a row's expiry time. */
	uint64_t waited_ms = (clock_mono_us() - ticket->taken_us) / USEC_PER_MSEC;
	if (ticket->life_ms != 0 && ticket->writer->mode != ROW_WRITER_DRY_RUN)
		ticket->options.ttl_ms = ticket->life_ms - MIN(ticket->life_ms - 1, waited_ms);
	row_ticket_submit(ticket);
}

/** Counts or delays TICKET, and passes its place on. The sending thread cannot be relied on for that: it may be waiting for input. */
static void end_try(struct ticket *ticket, const struct kv_error *err)
{
	struct row_writer *w = ticket->writer;
	pthread_mutex_lock(&w->lock);
	if (is_held_up(w, ticket, err)) {
		delay(w, ticket, err);
	} else {
		if (is_result(err->status))
			w->served_us = clock_mono_us();
		widen_window(w);
		count_result(w, ticket, err);
	}
	struct ticket *next = take_delayed(w);
	pthread_mutex_unlock(&w->lock);

	if (next)
		resend(next);
}

/** Under lock, which it leaves meanwhile. False if there was nothing to do. */
static bool resend_delayed(struct row_writer *w)
{
	uint32_t before = w->delayed_count;
	struct ticket *ticket = take_delayed(w);
	if (!ticket)
		return w->delayed_count != before;

	pthread_mutex_unlock(&w->lock);
	resend(ticket);
	pthread_mutex_lock(&w->lock);
	return true;
}

/* ---- Requests ---- */

static bool may_drop_token(const struct ticket *ticket)
{
	enum row_writer_mode mode = ticket->writer->mode;
	return (mode == ROW_WRITER_MIRROR || (mode == ROW_WRITER_RESTORE && ticket->kind == TICKET_VALUE)) &&
	       ticket->options.fence != 0;
}

bool row_ticket_may_stage(const struct ticket *ticket)
{
	enum row_writer_mode mode = ticket->writer->mode;
	return ticket->kind == TICKET_VALUE && ticket->type != KV_TYPE_STRING &&
	       (mode == ROW_WRITER_LOAD || mode == ROW_WRITER_RESTORE);
}

static void on_answer(struct kv_client *client, const struct kv_error *err, const struct kv_item *item, void *arg)
{
	struct ticket *ticket = arg;
	if (err->status == KV_OK && write_is_held(item))
		ticket->writer->held++;
	if (err->status == KV_TOO_LARGE && ticket->writer->mode == ROW_WRITER_DRY_RUN) {
		/* The key has a collection that no reply can hold. */
		end_try(ticket, &(struct kv_error){.status = KV_OK});
		return;
	}
	if (err->status == KV_TOO_LARGE && row_ticket_may_stage(ticket)) {
		struct row_writer *w = ticket->writer;
		pthread_mutex_lock(&w->lock);
		ticket->next_free = w->oversized;
		w->oversized = ticket;
		pthread_cond_signal(&w->changed);
		pthread_mutex_unlock(&w->lock);
		return;
	}
	if (err->status != KV_CONDITION_FAILED || !may_drop_token(ticket)) {
		end_try(ticket, err);
		return;
	}
	/* The key may have seen a higher token since, which a write without one leaves in place. */
	ticket->options.fence = 0;
	row_ticket_submit(ticket);
}

/* ---- Staging ---- */

struct slice row_ticket_items_of(const struct buf *value)
{
	KV_ASSERT(value->size > COLL_HEADER_SIZE);
	return slice_of(value->data + COLL_HEADER_SIZE, value->size - COLL_HEADER_SIZE);
}

void row_ticket_begin_staging(struct staging *s, const struct ticket *ticket, struct slice items)
{
	staging_begin(s, ticket->writer->ctl->client, &ticket->options, buf_slice(&ticket->key),
		      (enum value_type)ticket->type);
	staging_add(s, items);
}

void row_ticket_commit_staging(struct staging *s, struct ticket *ticket)
{
	struct kv_options *options = &ticket->options;
	if (options->ttl_ms != 0 && options->ttl_ms != KV_TTL_NEVER)
		options->ttl_ms -=
			MIN(options->ttl_ms - 1, (uint64_t)((clock_mono_us() - ticket->taken_us) / USEC_PER_MSEC));
	staging_commit(s, options);
	if (s->error.status == KV_CONDITION_FAILED && may_drop_token(ticket)) {
		options->fence = 0;
		staging_commit(s, options);
	}
	staging_end(s);
	settle(ticket, &s->error);
}

/** Under lock, which it leaves meanwhile. False if there was nothing to do. */
static bool stage_oversized(struct row_writer *w)
{
	struct ticket *ticket = w->oversized;
	struct staging staging;
	if (!ticket)
		return false;
	w->oversized = ticket->next_free;
	pthread_mutex_unlock(&w->lock);
	row_ticket_begin_staging(&staging, ticket, row_ticket_items_of(&ticket->value));
	row_ticket_commit_staging(&staging, ticket);
	pthread_mutex_lock(&w->lock);
	return true;
}

/* ---- Sending ---- */

void row_ticket_wait(struct row_writer *w)
{
	struct timespec until;
	usec_t at_us = clock_mono_us() + WAKE_MS * USEC_PER_MSEC;
	until.tv_sec = (time_t)(at_us / USEC_PER_SEC);
	until.tv_nsec = (long)(at_us % USEC_PER_SEC * 1000);
	if (!stage_oversized(w) && !resend_delayed(w))
		pthread_cond_timedwait(&w->changed, &w->lock, &until);
	row_writer_show_progress(w);
}

/** Under lock. */
static bool has_room(const struct row_writer *w, size_t size)
{
	/* Earlier rows go first. */
	if (w->oversized || w->delayed_count > 0)
		return false;

	if (w->inflight >= w->window)
		return false;

	return w->inflight == 0 || w->inflight_bytes + size <= INFLIGHT_BYTES_MAX;
}

struct ticket *row_ticket_take(struct row_writer *w, const struct row *row)
{
	size_t size = row->key.size + row->value.size;
	uint64_t hash = hash64(buf_slice(&row->key));
	pthread_mutex_lock(&w->lock);
	while (!interrupt_pending() && (!has_room(w, size) || hmap_first_same(&w->keys, hash)))
		row_ticket_wait(w);
	struct ticket *ticket = interrupt_pending() ? NULL : w->free_tickets;
	if (ticket) {
		w->free_tickets = ticket->next_free;
		w->inflight++;
		w->inflight_bytes += size;
		hmap_add(&w->keys, &ticket->node, hash);
		ticket->size = size;
	}
	pthread_mutex_unlock(&w->lock);
	return ticket;
}

static enum kv_status start_request(struct ticket *ticket, struct kv_error *err)
{
	struct slice value = buf_slice(&ticket->value);
	struct kv_client *client = ticket->writer->ctl->client;
	struct kv_slice key = ctl_slice(buf_slice(&ticket->key));
	if (ticket->kind == TICKET_VALUE && ticket->type == KV_TYPE_STRING &&
	    value.size > ticket->writer->foreseen_size_max) {
		*err = (struct kv_error){
			.status = KV_TOO_LARGE,
			.message = "the value exceeds limits.value_size; raise that with kvctl config set"};
		return KV_TOO_LARGE;
	}
	if (ticket->writer->mode == ROW_WRITER_DRY_RUN)
		return kv_get_async(client, &ticket->options, key, on_answer, ticket, err);
	if (ticket->kind == TICKET_VALUE)
		return kv_put_typed_async(client, &ticket->options, key, ticket->type, ctl_slice(value), on_answer,
					  ticket, err);
	return kv_del_async(client, &ticket->options, key, on_answer, ticket, err);
}

void row_ticket_submit(struct ticket *ticket)
{
	struct kv_error err;
	ticket->sent_us = clock_mono_us();
	if (start_request(ticket, &err) != KV_OK)
		settle(ticket, &err);
}
