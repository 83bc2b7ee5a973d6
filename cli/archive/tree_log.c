/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/tree_log.h"

#include "cli/admin/restore_settings.h"
#include "cli/archive/limits.h"
#include "cli/archive/replay.h"
#include "cli/data/setting.h"
#include "collection/page.h"
#include "collection/page_key.h"

static const char log_name[] = "the standby's log of large collections";

static struct kv_options strong(const struct ctl *ctl)
{
	struct kv_options options = ctl_options(ctl);
	options.bucket = 0;
	options.level = KV_LEVEL_STRONG;
	return options;
}

static enum kv_status get(struct ctl *ctl, uint64_t number, struct kv_item *item, struct kv_error *err)
{
	uint8_t bytes[PAGE_KEY_SIZE];
	const struct kv_options options = strong(ctl);
	kv_item_release(item);
	return kv_get(ctl->client, &options, ctl_slice(page_key_make(/* tree= */ 0, number, bytes)), item, err);
}

/** An empty VALUE deletes. */
static enum kv_status set(struct ctl *ctl, uint64_t number, struct slice value, struct kv_error *err)
{
	uint8_t bytes[PAGE_KEY_SIZE];
	const struct kv_options options = strong(ctl);
	struct kv_slice key = ctl_slice(page_key_make(/* tree= */ 0, number, bytes));
	return value.size > 0 ? kv_put(ctl->client, &options, key, ctl_slice(value), NULL, err)
			      : kv_del(ctl->client, &options, key, NULL, err);
}

/* ---- Writing ---- */

static void send_chunks(struct tree_log *log, size_t size_min)
{
	while (log->error.status == KV_OK && log->unsent.size >= size_min) {
		size_t size = MIN(log->unsent.size, (size_t)log->chunk_size);
		set(log->ctl, ++log->count, slice_of(log->unsent.data, size), &log->error);
		buf_consume(&log->unsent, size);
	}
}

bool tree_log_take(struct tree_log *log, const struct row *row)
{
	uint64_t tree = 0, number;
	bool is_page = page_key_parse(buf_slice(&row->key), &tree, &number);
	if (is_page && tree == 0)
		return true; /* this log as a sweep finds it, or that of a source that is a standby itself */
	if (is_page ? log->skips_pages : !coll_is_root(row->type, buf_slice(&row->value)))
		return false;
	if (log->error.status != KV_OK ||
	    (log->chunk_size == 0 && setting_value_size(log->ctl, &log->chunk_size, &log->error) != KV_OK))
		return true;
	log->chunk_size = MIN(log->chunk_size, (uint64_t)ARCHIVE_LOG_CHUNK_SIZE);
	segment_append(&log->unsent, &(struct segment_row){.key = buf_slice(&row->key),
							   .value = buf_slice(&row->value),
							   .expires_ms = row->expires_ms,
							   .fence = row->fence,
							   .bucket = row->bucket,
							   .type = (uint8_t)row->type,
							   .deleted = row->tombstone});
	send_chunks(log, log->chunk_size);
	return true;
}

int tree_log_commit(struct tree_log *log)
{
	uint8_t count[sizeof log->count];
	send_chunks(log, /* size_min= */ 1);
	store_le64(count, log->count);
	if (log->error.status == KV_OK && log->count > 0)
		set(log->ctl, PAGE_ANCHOR, slice_of(count, sizeof count), &log->error);
	if (log->error.status != KV_OK)
		return ctl_fail(log->ctl, log_name, &log->error);
	return log->count > 0 ? tree_log_settle(log->ctl) : 0;
}

void tree_log_release(struct tree_log *log) { buf_release(&log->unsent); }

/* ---- Applying ---- */

/** Takes the whole rows off the start of BYTES. */
static void send_rows(struct ctl *ctl, struct restore_settings *settings, struct row_writer *writer,
		      struct buf *bytes)
{
	CLEANUP(row_release) struct row row = {0};
	struct segment_row logged;
	size_t left = bytes->size;
	for (struct reader in = reader_of(buf_slice(bytes)); segment_next(&in, &logged); left = in.rest.size) {
		replay_copy_row(&logged, &row);
		row.has_bucket = row.no_expiry = true;
		restore_settings_admit(settings, ctl, row.value.size);
		row_writer_send(writer, &row, /* line= */ 0);
	}
	buf_consume(bytes, bytes->size - left);
}

static int apply(struct ctl *ctl, uint64_t count)
{
	CLEANUP(kv_item_release) struct kv_item chunk = {0};
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	const struct kv_options options = strong(ctl);
	struct restore_settings settings = {0};
	struct kv_error err = {0};
	int code = restore_settings_apply(&settings, ctl, /* entries= */ NULL);
	if (code != 0)
		return code;
	struct row_writer *writer = row_writer_new(ctl, &options, ROW_WRITER_MIRROR, ROW_WRITER_WINDOW_WIDE);
	for (uint64_t i = 1; i <= count && !row_writer_has_failed(writer) && get(ctl, i, &chunk, &err) == KV_OK;
	     i++) {
		buf_append_slice(&bytes, ctl_bytes(chunk.value));
		send_rows(ctl, &settings, writer, &bytes);
	}
	code = row_writer_finish(writer);
	if (code == 0 && err.status == KV_OK && (bytes.size > 0 || count == 0))
		err = (struct kv_error){.status = KV_CORRUPT, .message = "it is malformed"};
	if (err.status != KV_OK)
		code = ctl_fail(ctl, log_name, &err);
	return ctl_worse(code, restore_settings_finish(&settings, ctl));
}

int tree_log_settle(struct ctl *ctl)
{
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_error err;
	uint64_t count = 0;
	if (get(ctl, PAGE_ANCHOR, &item, &err) == KV_OK) {
		struct reader in = reader_of(ctl_bytes(item.value));
		count = reader_le64(&in);
		int code = apply(ctl, count);
		if (code != 0)
			return code;
		set(ctl, PAGE_ANCHOR, slice_of(NULL, 0), &err);
	} else if (err.status == KV_NOT_FOUND) {
		while (get(ctl, count + 1, &item, &err) == KV_OK)
			count++;
	}
	/* From the end, so that what an interruption leaves has no gap. */
	bool sound = err.status == KV_OK || err.status == KV_NOT_FOUND;
	for (; sound && count > 0; count--)
		sound = set(ctl, count, slice_of(NULL, 0), &err) == KV_OK;
	return sound ? 0 : ctl_fail(ctl, log_name, &err);
}
