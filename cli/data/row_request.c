/* SPDX-License-Identifier: Apache-2.0 */
/* Which request a row becomes: a put or a delete, with its time to live and its fencing token. */
#include "base/clock.h"
#include "cli/data/row_writer_inside.h"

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
		options.ttl_ms =
			kind == TICKET_VALUE && bucket_list_may_have_ttl(&w->buckets, w->ctl, options.bucket)
				? KV_TTL_NEVER
				: 0;
	if (row->fence) { /* only a strong write can carry a token */
		options.fence = row->fence;
		options.level = KV_LEVEL_STRONG;
		options.no_sync = false;
	}
	/* A token outlives its value. Deleting the key only if it is absent sets the token and harms no value. */
	options.if_absent |= kind == TICKET_TOKEN || kind == TICKET_EXPIRED;
	return options;
}

struct ticket *row_request_prepare(struct row_writer *w, const struct row *row, uint64_t line)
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
	struct ticket *ticket = row_ticket_take(w, row);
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

void row_request_send(struct ticket *ticket, const struct row *row)
{
	if (!ticket)
		return;
	buf_append_slice(&ticket->value, buf_slice(&row->value));
	row_ticket_submit(ticket);
}
