/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/redis/redis_sync.h"

#include <kv/update.h>
#include <semaphore.h>

#include "base/clock.h"
#include "base/hlc.h"
#include "cli/ctl/rate_limit.h"
#include "cli/data/redis_bucket.h"
#include "cli/redis/delta.h"
#include "cli/text/interrupt.h"

/** A row of the source, and what the bucket has under its key. */
struct redis_sync_pair {
	struct row row;
	sem_t *answered;
	struct kv_error error;
	bool same_value;
	bool omitted; /* it has the row's type, but is too large for a get */
	uint64_t expires_ms;
};

struct redis_sync_pass {
	struct redis_sync *sync;
	struct kv_options options;
	uint32_t database;
	int64_t ahead_ms; /* the cluster's clock, compared with this machine's */
	int64_t tolerance_ms;
	struct redis_sync_pair pairs[REDIS_SOURCE_BATCH];
	size_t count, size;
};

static uint64_t now_ms(void) { return clock_wall_us() / USEC_PER_MSEC; }

static enum kv_status cluster_failed(const struct kv_error *why, struct error *err)
{
	return error_set(err, why->status, "a request to kvd failed: %.200s",
			 *why->message ? why->message : kv_status_text(why->status));
}

/* ---- Differences ---- */

static bool has_expiry(const struct redis_sync_pass *p, const struct row *row, uint64_t expires_ms)
{
	if (row->expires_ms == 0 || expires_ms == 0)
		return row->expires_ms == expires_ms;
	return llabs((int64_t)(expires_ms - row->expires_ms) - p->ahead_ms) < p->tolerance_ms;
}

/** A check accepts that only one side still has such a key. */
static bool is_expiring(const struct redis_sync_pass *p, uint64_t expires_ms, int64_t ahead_ms)
{
	return !p->sync->writer && expires_ms != 0 && (int64_t)(expires_ms - now_ms()) - ahead_ms < p->tolerance_ms;
}

/** True if the difference is to be removed. */
static bool note_difference(struct redis_sync_pass *p, const struct row *row, const char *what)
{
	struct redis_sync *s = p->sync;
	s->extra += row->tombstone;
	s->different += !row->tombstone;
	if (!s->writer && s->extra + s->different <= REDIS_SYNC_SHOWN_MAX) {
		struct error why;
		(void)redis_source_blame(buf_slice(&row->key), what, &why);
		ctl_say(s->ctl, "database %u: %s", p->database, why.message);
	}
	return s->writer != NULL;
}

/** A row that has expired meanwhile must still replace the older value. */
static uint64_t ttl_ms(const struct row *row)
{
	return row->expires_ms ? (uint64_t)MAX((int64_t)(row->expires_ms - now_ms()), (int64_t)1) : 0;
}

static void write_row(const struct redis_sync_pass *p, struct row *row)
{
	row->bucket = p->options.bucket;
	row->has_bucket = row->no_expiry = true;
	row->ttl_ms = ttl_ms(row);
	row_writer_send(p->sync->writer, row, /* line= */ 0);
}

/* ---- Large collections ---- */

static enum kv_status patch(const struct redis_sync_pass *p, struct delta *d, const struct row *row,
			    struct error *err)
{
	enum kv_status status = d->same ? KV_OK : delta_patch(d, err);
	if (status != KV_OK || has_expiry(p, row, d->expires_ms))
		return status;
	const struct kv_update keep = KV_UPDATE_INIT(KV_UPDATE_KEEP);
	struct kv_options options = p->options;
	struct kv_error why;
	options.ttl_ms = ttl_ms(row);
	return RATE_LIMIT_RETRY(&why, kv_update(d->client, &options, ctl_slice(d->key), &keep, NULL, &why)) == KV_OK
		       ? KV_OK
		       : cluster_failed(&why, err);
}

/** ROW is a whole collection, or the first part of one whose others the source returns next. */
static enum kv_status settle_large(struct redis_sync_pass *p, struct row *row, struct error *err)
{
	struct redis_sync *s = p->sync;
	CLEANUP(delta_release)
	struct delta d = {.client = s->ctl->client, .options = &p->options, .type = row->type};
	usec_t began_us = clock_mono_us();
	enum kv_status status = delta_add(&d, buf_slice(&row->value), err);
	while (status == KV_OK && row->more && (status = redis_source_read(s->source, row, err)) == KV_OK)
		status = delta_add(&d, buf_slice(&row->value), err);
	d.key = buf_slice(&row->key);
	if (status != KV_OK || (status = delta_compare(&d, err)) != KV_OK)
		return status;
	bool done = (d.same && has_expiry(p, row, d.expires_ms)) || is_expiring(p, row->expires_ms, 0) ||
		    !note_difference(p, row, d.same ? "the expiry differs" : "the value differs");
	if (!done && (d.same || d.can_patch)) {
		status = patch(p, &d, row, err);
		done = status_class(status) != STATUS_FINAL && status != KV_CONDITION_FAILED;
	}
	if (done) {
		s->large_us += clock_mono_us() - began_us;
		return status;
	}
	for (row->part = 0, row->more = true; row->more; write_row(p, row)) {
		if (delta_next_part(&d, row, err) != KV_OK)
			return KV_IO;
	}
	return KV_OK;
}

/* ---- Batches ---- */

static void take_answer(struct redis_sync_pair *pair, const struct kv_error *err, const struct kv_item *item)
{
	pair->error = *err;
	if (err->status == KV_OK) {
		bool same_type = (enum value_type)kv_item_type(item) == pair->row.type;
		pair->same_value = same_type && slice_equal(ctl_bytes(item->value), buf_slice(&pair->row.value));
		pair->omitted = same_type && pair->row.type != VALUE_STRING && item->value.size == 0;
		pair->expires_ms = item->expires_ms;
	}
}

static void on_answer(struct kv_client *client, const struct kv_error *err, const struct kv_item *item, void *arg)
{
	struct redis_sync_pair *pair = arg;
	take_answer(pair, err, item);
	sem_post(pair->answered);
}

/** Reads the keys that a rate limit has held up, one at a time. Some of them have timed out, because their turn came too late. */
static void read_held_up(struct redis_sync_pass *p)
{
	bool is_limited = false;
	for (size_t i = 0; i < p->count; i++)
		is_limited |= rate_limit_refused(&p->pairs[i].error);
	if (!is_limited)
		return;

	for (struct redis_sync_pair *pair = p->pairs; pair < p->pairs + p->count && !interrupt_pending(); pair++) {
		if (!rate_limit_refused(&pair->error) && pair->error.status != KV_DEADLINE)
			continue;

		CLEANUP(kv_item_release) struct kv_item item = {0};
		struct kv_slice key = ctl_slice(buf_slice(&pair->row.key));
		struct kv_error err;
		RATE_LIMIT_RETRY(&err, kv_get(p->sync->ctl->client, &p->options, key, &item, &err));
		take_answer(pair, &err, &item);

		/* The pass fails, so the other keys need not wait for their timeouts. */
		if (err.status != KV_OK && err.status != KV_NOT_FOUND)
			return;
	}
}

/** NULL if there is none. */
static const char *difference(const struct redis_sync_pass *p, const struct redis_sync_pair *pair)
{
	const struct row *row = &pair->row;
	if (pair->error.status != KV_OK)
		return row->tombstone || is_expiring(p, row->expires_ms, 0) ? NULL : "only Redis has it";
	if (row->tombstone)
		return is_expiring(p, pair->expires_ms, p->ahead_ms) ? NULL : "only kvd has it";
	if (!pair->same_value)
		return "the value differs";
	return has_expiry(p, row, pair->expires_ms) ? NULL : "the expiry differs";
}

static enum kv_status settle_pair(struct redis_sync_pass *p, struct redis_sync_pair *pair, struct error *err)
{
	if (pair->error.status != KV_OK && pair->error.status != KV_NOT_FOUND)
		return cluster_failed(&pair->error, err);
	if (pair->omitted)
		return settle_large(p, &pair->row, err);
	const char *what = difference(p, pair);
	if (what && note_difference(p, &pair->row, what))
		write_row(p, &pair->row);
	return KV_OK;
}

static bool deletes_any(const struct redis_sync_pass *p)
{
	for (size_t i = 0; p->sync->writer && i < p->count; i++) {
		if (p->pairs[i].row.tombstone && p->pairs[i].error.status == KV_OK)
			return true;
	}
	return false;
}

static enum kv_status confirm_source(struct redis_sync *s, struct error *err)
{
	CLEANUP(redis_info_release) struct redis_info now = {0};
	if (!redis_link_is_open(s->witness) || redis_info_read(&now, s->witness, err) != KV_OK) {
		redis_link_release(s->witness); /* the server may close an idle connection */
		if (redis_link_open(s->witness, s->url, err) != KV_OK ||
		    redis_info_read(&now, s->witness, err) != KV_OK) {
			redis_link_release(s->witness);
			return KV_IO;
		}
	}
	if (now.is_stale || now.run != s->run)
		return error_set(err, KV_IO, "Redis has lost or changed its primary");
	return KV_OK;
}

static enum kv_status settle_batch(struct redis_sync_pass *p, struct error *err)
{
	sem_t answered;
	size_t waiting = 0;
	sem_init(&answered, 0, 0);
	for (struct redis_sync_pair *pair = p->pairs; pair < p->pairs + p->count; pair++) {
		struct kv_error refusal;
		pair->answered = &answered;
		if (kv_get_async(p->sync->ctl->client, &p->options, ctl_slice(buf_slice(&pair->row.key)), on_answer,
				 pair, &refusal) == KV_OK)
			waiting++;
		else
			pair->error = refusal;
	}
	while (waiting > 0)
		waiting -= sem_wait(&answered) == 0;
	sem_destroy(&answered);
	read_held_up(p);
	enum kv_status status = deletes_any(p) ? confirm_source(p->sync, err) : KV_OK;
	for (size_t i = 0; i < p->count; i++) {
		if (status == KV_OK)
			status = settle_pair(p, &p->pairs[i], err);
		row_release(&p->pairs[i].row);
	}
	p->count = p->size = 0;
	return status;
}

/** Counts a key that kvd cannot store. */
static void reject(struct redis_sync_pass *p, const struct error *why)
{
	struct redis_sync *s = p->sync;
	if (s->writer)
		row_writer_reject(s->writer, /* line= */ 0, 1, "not stored", why);
	else if (++s->different + s->extra <= REDIS_SYNC_SHOWN_MAX)
		ctl_say(s->ctl, "database %u: %s", p->database, why->message);
}

static enum kv_status take_row(struct redis_sync_pass *p, struct row *row, struct error *err)
{
	const char *flaw = redis_bucket_key_flaw(buf_slice(&row->key));
	p->sync->keys += !row->tombstone && row->part <= 1;
	if (flaw && !row->tombstone && row->part <= 1) {
		(void)redis_source_blame(buf_slice(&row->key), flaw, err);
		reject(p, err);
	}
	if (flaw)
		return KV_OK;
	if (row->more || (row->type != VALUE_STRING && row->value.size >= REDIS_SOURCE_PIPELINE_SIZE))
		return settle_large(p, row, err);
	KV_ASSERT(p->count < ARRAY_SIZE(p->pairs));
	p->size += row->value.size;
	p->pairs[p->count++] = (struct redis_sync_pair){.row = *row};
	*row = (struct row){0};
	return p->count == ARRAY_SIZE(p->pairs) || p->size > REDIS_SYNC_BATCH_SIZE ? settle_batch(p, err) : KV_OK;
}

/* ---- Passes ---- */

static enum kv_status settle_keys(struct redis_sync_pass *p, json_t *keys, bool only_absent, struct error *err)
{
	CLEANUP(row_release) struct row row = {0};
	struct redis_sync *s = p->sync;
	enum kv_status status = redis_source_begin(s->source, p->database, keys, err);
	s->source->only_absent = only_absent;
	while (status == KV_OK) {
		if (s->writer && !keys)
			row_writer_progress(s->writer, MIN(s->source->seen, s->source->total), s->source->total);
		status = redis_source_read(s->source, &row, err);
		if (status == KV_OK) {
			status = take_row(p, &row, err);
		} else if (status == KV_INVALID) {
			s->keys++;
			reject(p, err);
			status = KV_OK;
		}
	}
	if (interrupt_pending())
		return error_set(err, KV_CLOSED, "interrupted");
	return status == KV_NOT_FOUND ? settle_batch(p, err) : status;
}

/** Asks the source for each key of the bucket. */
static enum kv_status settle_extra_keys(struct redis_sync_pass *p, struct error *err)
{
	CLEANUP(json_release) json_t *keys = json_object();
	struct kv_scan *scan = NULL;
	struct kv_entry entry;
	struct kv_error why;
	enum kv_status status = KV_OK, listing = redis_bucket_scan(p->sync->ctl, p->options.bucket, &scan, &why);
	while (status == KV_OK && listing == KV_OK) {
		json_object_clear(keys);
		while (json_object_size(keys) < REDIS_SOURCE_BATCH &&
		       (listing = kv_scan_next(scan, &entry, &why)) == KV_OK)
			json_object_setn_new_nocheck(keys, entry.key.data, entry.key.size, json_null());
		status = settle_keys(p, keys, /* only_absent= */ true, err);
	}
	kv_scan_close(scan);
	return status != KV_OK || listing == KV_NOT_FOUND ? status : cluster_failed(&why, err);
}

enum kv_status redis_sync_run(struct redis_sync *s, uint32_t database, uint32_t bucket, json_t *keys,
			      struct error *err)
{
	struct kv_write_id id; /* for the cluster's time */
	struct kv_error why;
	if (kv_write_id_new(s->ctl->client, s->options.timeout_ms, &id, &why) != KV_OK)
		return cluster_failed(&why, err);
	CLEANUP(free_ptr) struct redis_sync_pass *p = xcalloc(1, sizeof *p);
	p->sync = s;
	p->options = s->options;
	p->options.bucket = bucket;
	p->database = database;
	p->ahead_ms = (int64_t)(hlc_ms(id.t0) - now_ms());
	p->tolerance_ms = !s->writer ? REDIS_SYNC_TOLERANCE_MS : keys ? 0 : REDIS_SYNC_REWRITE_MS;
	enum kv_status status = keys ? KV_OK : settle_extra_keys(p, err);
	if (status == KV_OK)
		status = settle_keys(p, keys, /* only_absent= */ false, err);
	for (size_t i = 0; i < p->count; i++)
		row_release(&p->pairs[i].row);
	return status;
}
