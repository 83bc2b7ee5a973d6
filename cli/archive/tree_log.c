/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/tree_log.h"

#include "cli/archive/limits.h"
#include "cli/archive/replay.h"
#include "cli/ctl/rate_limit.h"
#include "cli/data/setting.h"
#include "cli/restore/restore_settings.h"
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

static enum kv_status get(struct redo_log *redo, uint64_t number, struct buf *value,
			  struct redo_version *ret_version)
{
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct tree_log *log = container_of(redo, struct tree_log, redo);
	uint8_t bytes[PAGE_KEY_SIZE];
	const struct kv_options options = strong(log->ctl);
	struct kv_slice key = ctl_slice(page_key_make(/* tree= */ 0, number, bytes));
	enum kv_status status =
		RATE_LIMIT_RETRY(&log->error, kv_get(log->ctl->client, &options, key, &item, &log->error));
	buf_clear(value);
	buf_append_slice(value, ctl_bytes(item.value));
	*ret_version = (struct redo_version){item.version.hlc, item.version.id};
	return status;
}

static enum kv_status set(struct redo_log *redo, uint64_t number, struct slice value, struct redo_version *version)
{
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct tree_log *log = container_of(redo, struct tree_log, redo);
	uint8_t bytes[PAGE_KEY_SIZE];
	struct kv_options options = strong(log->ctl);
	options.expected = &(struct kv_version){version->hlc, version->id};
	struct kv_slice key = ctl_slice(page_key_make(/* tree= */ 0, number, bytes));
	struct kv_client *client = log->ctl->client;
	enum kv_status status;
	if (value.size > 0)
		status = RATE_LIMIT_RETRY(&log->error,
					  kv_put(client, &options, key, ctl_slice(value), &item, &log->error));
	else
		status = RATE_LIMIT_RETRY(&log->error, kv_del(client, &options, key, NULL, &log->error));
	*version = (struct redo_version){item.version.hlc, item.version.id};
	if (status == KV_CONDITION_FAILED)
		log->error = (struct kv_error){.status = KV_UNAVAILABLE,
					       .message = "an earlier write has arrived late; try again"};
	return log->error.status;
}

static int exit_code(const struct tree_log *log, enum kv_status status)
{
	return status == KV_OK || log->code != 0 ? log->code : ctl_fail(log->ctl, log_name, &log->error);
}

/* ---- Writing ---- */

static void send_chunks(struct tree_log *log, size_t size_min)
{
	while (log->error.status == KV_OK && log->unsent.size >= size_min) {
		size_t size = MIN(log->unsent.size, (size_t)log->chunk_size);
		log->error.status = redo_log_append(&log->redo, slice_of(log->unsent.data, size));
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
	send_chunks(log, /* size_min= */ 1);
	return exit_code(log, log->error.status == KV_OK ? redo_log_commit(&log->redo) : log->error.status);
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

static enum kv_status apply(struct redo_log *redo, uint64_t count)
{
	CLEANUP(buf_release) struct buf chunk = BUF_INIT, bytes = BUF_INIT;
	struct tree_log *log = container_of(redo, struct tree_log, redo);
	struct ctl *ctl = log->ctl;
	const struct kv_options options = strong(ctl);
	struct restore_settings settings = {0};
	struct redo_version version;
	if ((log->code = restore_settings_apply(&settings, ctl, /* entries= */ NULL)) != 0)
		return KV_IO;
	struct row_writer *writer = row_writer_new(ctl, &options, ROW_WRITER_MIRROR, ROW_WRITER_WINDOW_WIDE);
	for (uint64_t i = 1;
	     i <= count && !row_writer_has_failed(writer) && get(redo, i, &chunk, &version) == KV_OK; i++) {
		buf_append_slice(&bytes, buf_slice(&chunk));
		send_rows(ctl, &settings, writer, &bytes);
	}
	log->code = row_writer_finish(writer);
	if (log->code == 0 && log->error.status == KV_OK && (bytes.size > 0 || count == 0))
		log->error = (struct kv_error){.status = KV_CORRUPT, .message = "it is malformed"};
	log->code = ctl_worse(log->code, restore_settings_finish(&settings, ctl));
	return log->code != 0 ? KV_IO : log->error.status;
}

struct tree_log tree_log_of(struct ctl *ctl, bool skips_pages)
{
	return (struct tree_log){
		.ctl = ctl, .skips_pages = skips_pages, .redo = {.get = get, .set = set, .apply = apply}};
}

int tree_log_settle(struct ctl *ctl)
{
	struct tree_log log = tree_log_of(ctl, /* skips_pages= */ false);
	return exit_code(&log, redo_log_settle(&log.redo));
}
