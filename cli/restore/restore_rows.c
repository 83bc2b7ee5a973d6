/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/restore/restore_rows.h"

#include "cli/data/setting.h"
#include "cli/text/interrupt.h"
#include "cli/text/text.h"
#include "collection/page.h"

/** Gives ROW its bucket in this cluster. False if it is not selected. */
static bool select_row(const struct restore_rows *r, const struct args *args, struct row *row)
{
	struct slice prefix = slice_str(args->prefix ? args->prefix : "");
	bool matches = slice_equal(slice_of(row->key.data, MIN(row->key.size, prefix.size)), prefix);
	const struct restore_bucket *bucket = restore_buckets_find(r->buckets, row->bucket);
	if ((args->source_bucket && !bucket) || !matches)
		return false;
	row->bucket = bucket ? bucket->to : row->bucket;
	row->has_bucket = true;
	row->no_expiry = true; /* unless it has a time: a restore applies no default TTL */
	return true;
}

static void report_damage(const struct ctl *ctl, const struct row *row)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	text_escape_all(&name, buf_slice(&row->key));
	ctl_say(ctl, "the collection \"%s\" in bucket %u %.*s", buf_cstr(&name), row->bucket, (int)row->value.size,
		(const char *)row->value.data);
}

/** The size above which a dry run foresees that a string is refused. A full restore raises the limit, and some users cannot read it. */
static uint64_t foreseen_size_max(struct ctl *ctl)
{
	uint64_t size_max;
	struct kv_error err;
	bool applies = ctl->args.dry_run && ctl->args.source_bucket;
	return applies && setting_value_size(ctl, &size_max, &err) == KV_OK ? size_max : UINT64_MAX;
}

enum kv_status restore_rows_copy(struct restore_rows *r, struct ctl *ctl, const struct restore_source *source,
				 struct error *why)
{
	CLEANUP(row_release) struct row row = {0};
	uint64_t ahead_ms = restore_settings_value(r->entries, "clock.ahead"); /* the source's clock.offset */
	enum kv_status status = KV_OK;
	KV_ASSERT(r->count == 0 && r->writer);
	row_writer_foresee_limit(r->writer, foreseen_size_max(ctl));
	while (!(r->stops_at_failure ? row_writer_has_failed(r->writer) : interrupt_pending()) &&
	       (status = source->read(source->arg, &row, why)) == KV_OK) {
		uint64_t part = 0, whole = 0;
		if (source->measure)
			source->measure(source->arg, &part, &whole);
		row_writer_progress(r->writer, part, whole);
		if (r->progress) {
			KV_ASSERT(row.piece < source->pieces);
			restore_progress_reach(r->progress, ctl, r->writer, source->pieces_read(source->arg),
					       r->damaged);
			if (r->progress->wanted[row.piece] != BACKUP_PIECE_WANTED)
				continue;
		}
		const struct row original = row;
		if (!select_row(r, &ctl->args, &row))
			continue;
		if (row.damage) {
			report_damage(ctl, &original);
			r->damaged++;
			continue;
		}
		if (source->put_aside && !ctl->args.dry_run && coll_is_root(row.type, buf_slice(&row.value))) {
			if ((status = source->put_aside(source->arg, &original, why)) != KV_OK)
				break;
			continue;
		}
		if (ctl->args.no_expiry && !row.tombstone && row.expires_ms > source->time_ms)
			row.expires_ms = 0;
		if (row.expires_ms > ahead_ms)
			row.expires_ms -= ahead_ms;
		if (r->progress && !row.tombstone)
			restore_sample_add(&r->progress->sample, row.bucket, buf_slice(&row.key), row.expires_ms);
		r->count++;
		r->values += !row.tombstone;
		if (r->divert && r->divert(source->arg, &row))
			continue;
		restore_settings_admit(r->settings, ctl, row.value.size);
		row_writer_send(r->writer, &row, /* line= */ 0);
	}
	return status;
}
