/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/row_writer.h"

#include <pthread.h>

#include "base/clock.h"
#include "base/feature.h"
#include "base/hash.h"
#include "base/hmap.h"
#include "base/ilist.h"
#include "cli/cluster/cluster_time.h"
#include "cli/ctl/output.h"
#include "cli/ctl/progress.h"
#include "cli/ctl/rate_limit.h"
#include "cli/ctl/write.h"
#include "cli/data/bucket_list.h"
#include "cli/data/staging.h"
#include "cli/text/collection_text.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"
#include "cli/text/text.h"
#include "collection/stream_check.h"

enum { ERRORS_SHOWN = 20, KEY_SHOWN = 64, WAKE_MS = 100 };

#define INFLIGHT_BYTES_MAX ((size_t)64 << 20)

enum ticket_kind {
	TICKET_VALUE,
	TICKET_DELETE,
	TICKET_TOKEN,   /* only the fencing token of a deleted key */
	TICKET_EXPIRED, /* only that of an expired one */
};

/** A request in flight. */
struct ticket {
	struct row_writer *writer;
	struct ticket *next_free;
	struct hmap_node node; /* in writer.keys */
	struct ilink link;     /* in writer.delayed */
	enum ticket_kind kind;
	enum kv_type type;
	uint64_t line;
	usec_t taken_us, sent_us;
	uint64_t life_ms; /* from taken_us to the row's expiry time; 0 if it has only a TTL, or neither */
	bool timed_out;   /* its last try has, and is being repeated */
	bool in_doubt;    /* an earlier try may have been applied */
	struct kv_options options;
	struct buf key;
	struct buf value; /* the write may have to be sent again, or staged */
	size_t size;      /* bytes of key and value */
};

/** The collection whose parts are arriving. */
struct joined {
	struct row row; /* without a value; `part` is the last so far, and `more` is false if there is none */
	uint64_t line;  /* of its first part */
	uint64_t items; /* in the parts so far */
	size_t size;
	struct coll_builder builder;
	bool overflowed;       /* no put can take it */
	struct ticket *ticket; /* then, unless its items are not needed */
	struct staging staging;
	struct stream_check check;
};

struct row_writer {
	struct ctl *ctl;
	struct kv_options options; /* of each row */
	enum row_writer_mode mode; /* never ROW_WRITER_FOLLOW */
	bool has_summary;
	struct progress progress;
	uint64_t part, whole; /* of the source */
	struct bucket_list buckets;
	bool level_checked;
	bool has_local_times;
	uint64_t foreseen_size_max;
	struct cluster_time time;
	json_t *fields; /* for the summary; borrowed */
	struct ticket *tickets;
	size_t ticket_count;
	struct joined joined;
	_Atomic uint64_t held; /* rows that a node holds */

	pthread_mutex_t lock;
	pthread_cond_t changed;
	/* Under lock. */
	struct ticket *free_tickets;
	struct ticket *oversized; /* in flight: collections whose put was too large, linked by next_free */
	struct hmap keys;         /* tickets in flight, by the hash of their key; a collision only costs a wait */
	struct ilist delayed;     /* in flight: those that a rate limit has held up, oldest first */
	uint32_t inflight, delayed_count;
	uint32_t
		window; /* how many requests may be at the client; only a rate limit makes it less than ticket_count */
	uint32_t successes; /* since the window has changed */
	usec_t resume_us;   /* nothing delayed is sent before; 0 until a rate limit has refused a row */
	size_t inflight_bytes;
	uint64_t records, bytes; /* stored */
	uint64_t kept;           /* with if_absent: that had a value */
	uint64_t overwritten;    /* in a dry run without if_absent: records that have a value */
	uint64_t ended;          /* rows whose time to live is over */
	uint64_t failed, bad_lines;
	enum kv_status setback;
	int code; /* the worst so far */
};

/* ---- Responses ---- */

/** Tells what went wrong with a line (0: one that nobody knows). Under lock. */
static void say_line(struct row_writer *w, uint64_t line, const char *name, const char *message)
{
	uint64_t told = w->failed + w->bad_lines;
	if (told > ERRORS_SHOWN)
		return;
	progress_clear(&w->progress);
	if (told == ERRORS_SHOWN)
		ctl_say(w->ctl, "further errors are counted and not shown");
	else if (line == 0)
		ctl_say(w->ctl, "%s: %s", name, message);
	else
		ctl_say(w->ctl, "line %llu: %s: %s", (unsigned long long)line, name, message);
}

static void note_failure(struct row_writer *w, const struct ticket *ticket, const struct kv_error *err)
{
	CLEANUP(buf_release) struct buf what = BUF_INIT;
	text_escape_all(&what, slice_of(ticket->key.data, MIN(ticket->key.size, (size_t)KEY_SHOWN)));
	buf_printf(&what, "%s: %s", ticket->key.size > KEY_SHOWN ? "..." : "", kv_status_name(err->status));
	say_line(w, ticket->line, buf_cstr(&what), *err->message ? err->message : kv_status_text(err->status));
	w->failed++;
	if (err->status != KV_TOO_LARGE && err->status != KV_INVALID)
		w->setback = err->status;
	w->code = ctl_worse(w->code, ctl_exit_code(err));
}

static void give_back(struct row_writer *w, struct ticket *ticket)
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
		note_failure(w, ticket, &failure);
	}
	give_back(w, ticket);
}

static void settle(struct ticket *ticket, const struct kv_error *err)
{
	struct row_writer *w = ticket->writer;
	pthread_mutex_lock(&w->lock);
	count_result(w, ticket, err);
	pthread_mutex_unlock(&w->lock);
}

/* ---- Rate limits ---- */

/** True if TICKET has ended with ERR only because it had to wait for a rate limit. Under lock. */
static bool is_held_up(const struct row_writer *w, const struct ticket *ticket, const struct kv_error *err)
{
	if (rate_limit_refused(err))
		return true;

	/* No limit has shown itself. */
	if (w->resume_us == 0)
		return false;

	/* A row whose turn comes just before its deadline times out. A second timeout in a row has another cause. */
	return (err->status == KV_DEADLINE || err->status == KV_IN_DOUBT) && !ticket->timed_out;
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

static void submit(struct ticket *ticket);

static void resend(struct ticket *ticket)
{
	/* The wait does not put off a row's expiry time. */
	uint64_t waited_ms = (clock_mono_us() - ticket->taken_us) / USEC_PER_MSEC;
	if (ticket->life_ms != 0 && ticket->writer->mode != ROW_WRITER_DRY_RUN)
		ticket->options.ttl_ms = ticket->life_ms - MIN(ticket->life_ms - 1, waited_ms);
	submit(ticket);
}

/** Counts or delays TICKET, and passes its place on. The sending thread cannot be relied on for that: it may be waiting for input. */
static void end_try(struct ticket *ticket, const struct kv_error *err)
{
	struct row_writer *w = ticket->writer;
	pthread_mutex_lock(&w->lock);
	if (is_held_up(w, ticket, err)) {
		delay(w, ticket, err);
	} else {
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

static bool may_stage(const struct ticket *ticket)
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
	if (err->status == KV_TOO_LARGE && may_stage(ticket)) {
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
	submit(ticket);
}

/* ---- Staging ---- */

static struct slice items_of(const struct buf *value)
{
	KV_ASSERT(value->size > COLL_HEADER_SIZE);
	return slice_of(value->data + COLL_HEADER_SIZE, value->size - COLL_HEADER_SIZE);
}

static void begin_staging(struct staging *s, const struct ticket *ticket, struct slice items)
{
	staging_begin(s, ticket->writer->ctl->client, &ticket->options, buf_slice(&ticket->key),
		      (enum value_type)ticket->type);
	staging_add(s, items);
}

static void commit_staging(struct staging *s, struct ticket *ticket)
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
	begin_staging(&staging, ticket, items_of(&ticket->value));
	commit_staging(&staging, ticket);
	pthread_mutex_lock(&w->lock);
	return true;
}

/* ---- Sending ---- */

/** Under lock. */
static void show_progress(struct row_writer *w)
{
	w->progress.items = w->joined.items;
	progress_update(&w->progress, w->records, w->part, w->whole);
}

/** Waits for a change, a moment at most, and shows how far it is. Under lock. */
static void wait_a_moment(struct row_writer *w)
{
	struct timespec until;
	usec_t at_us = clock_mono_us() + WAKE_MS * USEC_PER_MSEC;
	until.tv_sec = (time_t)(at_us / USEC_PER_SEC);
	until.tv_nsec = (long)(at_us % USEC_PER_SEC * 1000);
	if (!stage_oversized(w) && !resend_delayed(w))
		pthread_cond_timedwait(&w->changed, &w->lock, &until);
	show_progress(w);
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

/** A ticket for ROW, when there is room and no other row of its key is in flight. NULL after Ctrl-C. */
static struct ticket *take_ticket(struct row_writer *w, const struct row *row)
{
	size_t size = row->key.size + row->value.size;
	uint64_t hash = hash64(buf_slice(&row->key));
	pthread_mutex_lock(&w->lock);
	while (!interrupt_pending() && (!has_room(w, size) || hmap_first_same(&w->keys, hash)))
		wait_a_moment(w);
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

/** How long the row's value has to live; 0: for ever. False if that is over. */
static bool time_left(struct row_writer *w, const struct row *row, uint64_t *ret_ttl_ms)
{
	*ret_ttl_ms = row->ttl_ms;
	if (row->expires_ms == 0 || row->ttl_ms != 0)
		return true;
	uint64_t now_ms = w->has_local_times ? clock_wall_us() / USEC_PER_MSEC
					     : cluster_time_earliest_wall_ms(&w->time, w->ctl);
	*ret_ttl_ms = row->expires_ms - MIN(now_ms, row->expires_ms);
	return *ret_ttl_ms > 0;
}

/** The TTL of a value that must not expire in BUCKET. */
static uint64_t no_ttl_ms(struct row_writer *w, uint32_t bucket)
{
	struct kv_cluster_info cluster;
	if (!bucket_list_may_have_ttl(&w->buckets, w->ctl, bucket))
		return 0;
	if (!w->level_checked && kv_cluster_info(w->ctl->client, &cluster, NULL) == KV_OK &&
	    cluster.feature_level < FEATURE_TTL_NEVER)
		row_writer_notice(
			w, "until the upgrade is finalized, a key without expiry gets a TTL of 4,459 years in "
			   "a bucket with a default TTL");
	w->level_checked = true;
	return KV_TTL_NEVER;
}

static struct kv_options options_of(struct row_writer *w, const struct row *row, enum ticket_kind kind,
				    uint64_t ttl_ms)
{
	struct kv_options options = w->options;
	/* Only a receipt says whether a row is held. */
	options.receipt |= options.level == KV_LEVEL_AVAILABLE || options.acks == KV_ACKS_ANY ||
			   w->ctl->policy.acks == KV_ACKS_ANY;
	if (row->has_bucket)
		options.bucket = row->bucket;
	if (w->mode == ROW_WRITER_DRY_RUN) {
		options.if_absent = false;
		return options;
	}
	if (ttl_ms != 0)
		options.ttl_ms = ttl_ms;
	else if (row->no_expiry)
		options.ttl_ms = kind == TICKET_VALUE ? no_ttl_ms(w, options.bucket) : 0;
	if (row->fence) { /* only a strong write can carry a token */
		options.fence = row->fence;
		options.level = KV_LEVEL_STRONG;
		options.no_sync = false;
	}
	/* A token outlives its value. Deleting the key only if it is absent sets the token and harms no value. */
	options.if_absent |= kind == TICKET_TOKEN || kind == TICKET_EXPIRED;
	return options;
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

static void submit(struct ticket *ticket)
{
	struct kv_error err;
	ticket->sent_us = clock_mono_us();
	if (start_request(ticket, &err) != KV_OK)
		settle(ticket, &err);
}

/** NULL if nothing is to be sent for ROW. */
static struct ticket *ticket_for(struct row_writer *w, const struct row *row, uint64_t line)
{
	uint64_t ttl_ms = 0;
	enum ticket_kind kind = w->mode == ROW_WRITER_LOAD ? TICKET_DELETE : TICKET_TOKEN;
	if (!row->tombstone)
		kind = time_left(w, row, &ttl_ms) ? TICKET_VALUE : TICKET_EXPIRED;
	else if (kind == TICKET_TOKEN && row->expires_ms != 0)
		kind = TICKET_EXPIRED;
	if (w->mode == ROW_WRITER_MIRROR && kind != TICKET_VALUE)
		kind = TICKET_DELETE;
	if (kind == TICKET_EXPIRED && !row->fence) {
		pthread_mutex_lock(&w->lock);
		w->ended++;
		pthread_mutex_unlock(&w->lock);
		return NULL;
	}
	struct ticket *ticket = take_ticket(w, row);
	if (!ticket)
		return NULL;
	ticket->taken_us = clock_mono_us();
	ticket->life_ms = kind == TICKET_VALUE && row->expires_ms != 0 ? ttl_ms : 0;
	ticket->timed_out = ticket->in_doubt = false;
	ticket->kind = kind;
	ticket->type = (enum kv_type)row->type;
	ticket->line = line;
	ticket->options = options_of(w, row, kind, ttl_ms);
	buf_clear(&ticket->key);
	buf_append_slice(&ticket->key, buf_slice(&row->key));
	return ticket;
}

/** TICKET may be NULL. */
static void send_whole(struct ticket *ticket, const struct row *row)
{
	if (!ticket)
		return;
	buf_append_slice(&ticket->value, buf_slice(&row->value));
	submit(ticket);
}

/* ---- Collections in parts ---- */

static void release_parts(struct joined *j)
{
	coll_builder_release(&j->builder);
	stream_check_release(&j->check);
	row_release(&j->row);
	*j = (struct joined){0};
}

/** Drops the collection whose parts were arriving. */
static void refuse_parts(struct row_writer *w, const char *why)
{
	struct joined *j = &w->joined;
	struct kv_error err = {.status = KV_INVALID};
	snprintf(err.message, sizeof err.message, "%.*s", (int)sizeof err.message - 1, why);
	if (j->ticket)
		staging_end(&j->staging);
	pthread_mutex_lock(&w->lock);
	if (!interrupt_pending())
		note_failure(w, &(struct ticket){.key = j->row.key, .line = j->line}, &err);
	if (j->ticket)
		give_back(w, j->ticket);
	pthread_mutex_unlock(&w->lock);
	release_parts(j);
}

static void abandon_parts(struct row_writer *w)
{
	struct error why;
	if (!w->joined.row.more)
		return;
	error_set(&why, KV_INVALID, "part %u of the collection is missing, so none of it was stored",
		  w->joined.row.part + 1);
	refuse_parts(w, why.message);
}

/** Adds ROW, from LINE, to CHECK. False if it ends a stream whose groups do not fit together. Only a file can have been edited. */
static bool is_sound(struct stream_check *check, const struct row *row, uint64_t line, struct error *why)
{
	if (line == 0 || row->type != VALUE_STREAM || row->tombstone)
		return true;
	stream_check_add(check, buf_slice(&row->value));
	return row->more || stream_check_finish(check, why) == KV_OK;
}

static void add_part(struct row_writer *w, const struct row *row)
{
	struct joined *j = &w->joined;
	struct coll_item item;
	if (j->ticket) {
		staging_add(&j->staging, items_of(&row->value));
		j->size += row->value.size;
	}
	if (j->overflowed)
		return;
	for (struct coll_iter it = coll_iter_of(row->type, buf_slice(&row->value)); coll_iter_next(&it, &item);)
		coll_builder_add(&j->builder, &item);
	j->size = j->builder.items.size;
	j->overflowed = COLL_HEADER_SIZE + j->size > COLLECTION_SIZE_MAX;
	j->ticket = j->overflowed ? ticket_for(w, &j->row, j->line) : NULL;
	if (j->ticket && may_stage(j->ticket))
		begin_staging(&j->staging, j->ticket, buf_slice(&j->builder.items));
	else
		send_whole(TAKE_PTR(j->ticket), &j->row); /* a dry run, or only a token */
}

static void end_parts(struct row_writer *w)
{
	struct joined *j = &w->joined;
	if (j->ticket) {
		pthread_mutex_lock(&w->lock);
		j->ticket->size += j->size;
		w->inflight_bytes += j->size;
		pthread_mutex_unlock(&w->lock);
		commit_staging(&j->staging, j->ticket);
	} else if (!j->overflowed) {
		if (coll_builder_finish(&j->builder, &j->row.value) < j->builder.count &&
		    j->row.type == VALUE_STREAM)
			row_writer_reject(w, j->line, 1, "not stored",
					  &(struct error){.status = KV_INVALID, .message = COLL_REPEATED_ID_TEXT});
		else
			send_whole(ticket_for(w, &j->row, j->line), &j->row);
	}
	release_parts(j);
}

void row_writer_send(struct row_writer *w, const struct row *row, uint64_t line)
{
	struct joined *j = &w->joined;
	struct error why;
	KV_ASSERT(row->part == 0 || (w->mode != ROW_WRITER_MIRROR && !row->tombstone));
	if (row->part != j->row.part + 1 || row->type != j->row.type || row->bucket != j->row.bucket ||
	    !slice_equal(buf_slice(&row->key), buf_slice(&j->row.key)))
		abandon_parts(w);
	if (row->part == 0) {
		CLEANUP(stream_check_release) struct stream_check check = {0};
		if (is_sound(&check, row, line, &why))
			send_whole(ticket_for(w, row, line), row);
		else
			row_writer_reject(w, line, 1, "not stored", &why);
		return;
	}
	if (row->part == 1) {
		*j = (struct joined){.row = *row, .line = line, .builder = coll_builder_of(row->type)};
		j->row.key = j->row.value = BUF_INIT;
		buf_append_slice(&j->row.key, buf_slice(&row->key));
	} else if (!j->row.more) {
		row_writer_reject(w, line, 1, "not stored",
				  &(struct error){.status = KV_INVALID,
						  .message = "an earlier part of this collection is missing"});
		return;
	}
	j->row.part = row->part;
	if (!is_sound(&j->check, row, line, &why)) {
		refuse_parts(w, why.message);
		return;
	}
	add_part(w, row);
	struct coll_item item;
	for (struct coll_iter it = coll_iter_of(row->type, buf_slice(&row->value)); coll_iter_next(&it, &item);)
		j->items++;
	if (!row->more)
		end_parts(w);
}

/* ---- Reporting ---- */

void row_writer_progress(struct row_writer *w, uint64_t part, uint64_t whole)
{
	w->part = part;
	w->whole = whole;
	pthread_mutex_lock(&w->lock);
	show_progress(w);
	pthread_mutex_unlock(&w->lock);
}

void row_writer_reject(struct row_writer *w, uint64_t line, uint64_t count, const char *outcome,
		       const struct error *why)
{
	KV_ASSERT(count > 0);
	pthread_mutex_lock(&w->lock);
	say_line(w, line, outcome, why->message);
	w->bad_lines += count;
	w->code = ctl_worse(w->code, why->status == KV_IO ? 1 : 2);
	pthread_mutex_unlock(&w->lock);
}

void row_writer_notice(void *writer, const char *message)
{
	struct row_writer *w = writer;
	pthread_mutex_lock(&w->lock);
	progress_clear(&w->progress);
	ctl_say(w->ctl, "%s", message);
	pthread_mutex_unlock(&w->lock);
}

bool row_writer_has_failed(struct row_writer *w)
{
	pthread_mutex_lock(&w->lock);
	bool failed = w->code != 0;
	pthread_mutex_unlock(&w->lock);
	return failed || interrupt_pending();
}

uint64_t row_writer_failures(struct row_writer *w)
{
	pthread_mutex_lock(&w->lock);
	uint64_t count = w->failed + w->bad_lines;
	pthread_mutex_unlock(&w->lock);
	return count;
}

uint64_t row_writer_expired(const struct row_writer *w) { return w->ended; }

int row_writer_exit_code(const struct row_writer *w) { return interrupt_pending() ? INTERRUPT_EXIT_CODE : w->code; }

void row_writer_describe(struct row_writer *w, json_t *fields) { w->fields = fields; }

static void summarise(const struct row_writer *w)
{
	static const struct output_column columns[] = {
		{"RECORDS", "records", COLUMN_RIGHT},     {"FAILED", "failed", COLUMN_RIGHT},
		{"BAD_LINES", "bad_lines", COLUMN_RIGHT}, {"BYTES", "bytes", COLUMN_RIGHT},
		{"SECONDS", "seconds", COLUMN_RIGHT},     {"RECORDS/S", "records_per_second", COLUMN_RIGHT}};
	double seconds = (double)progress_elapsed_us(&w->progress) / (double)USEC_PER_SEC;
	json_t *row = json_object();
	json_set_number(row, "records", w->records);
	if (w->mode != ROW_WRITER_LOAD) {
		json_set_number(row, "kept", w->kept);
		json_set_number(row, "expired", w->ended);
	}
	if (w->mode == ROW_WRITER_DRY_RUN) {
		json_set_bool(row, "dry_run", true);
		json_set_number(row, "overwritten", w->overwritten);
	}
	json_set_number(row, "failed", w->failed);
	json_set_number(row, "bad_lines", w->bad_lines);
	json_set_number(row, "bytes", w->bytes);
	json_set(row, "seconds", json_real(seconds));
	json_set(row, "records_per_second", json_real(seconds > 0 ? (double)w->records / seconds : 0));
	json_set_bool(row, "interrupted", interrupt_pending());
	if (w->fields)
		json_object_update(row, w->fields);
	output_one(w->ctl->args.output, columns, ARRAY_SIZE(columns), row);
}

/* ---- Life cycle ---- */

struct row_writer *row_writer_new(struct ctl *ctl, const struct kv_options *options, enum row_writer_mode mode,
				  enum row_writer_window window)
{
	uint32_t count = ctl->args.inflight ? ctl->args.inflight : (uint32_t)window;
	struct row_writer *w = xmalloc(sizeof *w);
	*w = (struct row_writer){.ctl = ctl,
				 .options = *options,
				 .mode = mode == ROW_WRITER_FOLLOW ? ROW_WRITER_LOAD : mode,
				 .foreseen_size_max = UINT64_MAX,
				 .has_local_times = mode == ROW_WRITER_FOLLOW,
				 .has_summary = mode != ROW_WRITER_FOLLOW && mode != ROW_WRITER_MIRROR};
	w->tickets = xcalloc(count, sizeof *w->tickets);
	w->ticket_count = w->window = count;
	ilist_init(&w->delayed);
	for (uint32_t i = 0; i < count; i++) {
		w->tickets[i] = (struct ticket){.writer = w, .next_free = w->free_tickets};
		w->free_tickets = &w->tickets[i];
	}
	pthread_condattr_t attributes;
	pthread_condattr_init(&attributes);
	pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
	pthread_mutex_init(&w->lock, NULL);
	pthread_cond_init(&w->changed, &attributes);
	pthread_condattr_destroy(&attributes);
	interrupt_defer();
	progress_start(&w->progress, w->mode == ROW_WRITER_LOAD ? "load" : "restore", "records");
	return w;
}

void row_writer_use_local_times(struct row_writer *w) { w->has_local_times = true; }

void row_writer_foresee_limit(struct row_writer *w, uint64_t size_max) { w->foreseen_size_max = size_max; }

enum kv_status row_writer_drain(struct row_writer *w)
{
	abandon_parts(w);
	pthread_mutex_lock(&w->lock);
	while (w->inflight > 0)
		wait_a_moment(w);
	pthread_mutex_unlock(&w->lock);
	progress_clear(&w->progress);
	return w->setback;
}

int row_writer_finish(struct row_writer *w)
{
	row_writer_drain(w);
	if (w->has_summary)
		summarise(w);
	if (w->mode == ROW_WRITER_DRY_RUN)
		ctl_say(w->ctl,
			"keys that would be written: %llu, of which %llu have a value that would be overwritten",
			(unsigned long long)w->records, (unsigned long long)w->overwritten);
	write_say_held(w->ctl, w->held);
	if (w->kept > 0)
		ctl_say(w->ctl, "keys that have a value already, and keep it: %llu", (unsigned long long)w->kept);
	if (w->ended > 0)
		ctl_say(w->ctl, "rows left out because their time to live is over: %llu",
			(unsigned long long)w->ended);
	for (size_t i = 0; i < w->ticket_count; i++)
		buf_release(&w->tickets[i].key);
	free(w->tickets);
	bucket_list_release(&w->buckets);
	hmap_release(&w->keys);
	pthread_cond_destroy(&w->changed);
	pthread_mutex_destroy(&w->lock);
	int code = row_writer_exit_code(w);
	free(w);
	return code;
}
