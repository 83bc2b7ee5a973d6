/* SPDX-License-Identifier: Apache-2.0 */
/* export: what load reads. */
#include <kv/catalog.h>

#include "base/secret.h"
#include "cli/cluster/cluster_time.h"
#include "cli/cluster/survey.h"
#include "cli/ctl/output.h"
#include "cli/ctl/progress.h"
#include "cli/data/bucket_list.h"
#include "cli/data/commands.h"
#include "cli/data/redis_bucket.h"
#include "cli/data/scan_options.h"
#include "cli/data/snapshot.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"
#include "cli/text/rows.h"
#include "cli/text/text.h"
#include "collection/json.h"

enum { RETRIES = 5, BUCKETS_NAMED_MAX = 16, KEY_SHOWN = 64 };

struct export_run {
	struct ctl *ctl;
	struct kv_scan_options options;
	struct kv_scan *scan;
	enum rows_format format;
	struct row row;
	struct buf line;
	uint64_t count; /* rows written */
	int code;       /* of the collections that could not be written */
	struct cluster_time time;
	struct bucket_list named;
	/* What the format cannot hold. */
	uint64_t keys_left_out, fences_left_out, counters_left_out;
	uint32_t buckets[BUCKETS_NAMED_MAX];
	size_t bucket_count;
	bool more_buckets, names_missed;
};

/** A named bucket is written by name, because another cluster gives it another number. A database of the Redis port keeps its number. */
static void set_bucket(struct export_run *x, uint32_t bucket)
{
	x->row.bucket = bucket;
	x->row.bucket_name[0] = '\0';
	if (bucket == 0)
		return;
	const struct kv_bucket *named = bucket_list_find(&x->named, x->ctl, bucket);
	if (named && !redis_bucket_is_database(named->name, bucket))
		snprintf(x->row.bucket_name, sizeof x->row.bucket_name, "%s", named->name);
	x->names_missed = x->named.error.status != KV_OK;
}

/** True if ENTRY must say that it never expires, because loading it would give it its bucket's default TTL. */
static bool needs_no_expiry(struct export_run *x, const struct kv_entry *entry)
{
	uint32_t bucket = x->options.all_buckets ? kv_scan_bucket(x->scan) : x->options.bucket;
	return entry->expires_ms == 0 && !entry->tombstone && bucket_list_may_have_ttl(&x->named, x->ctl, bucket);
}

static void set_row(struct export_run *x, const struct kv_entry *entry)
{
	struct row *row = &x->row;
	buf_clear(&row->key);
	buf_clear(&row->value);
	buf_append_slice(&row->key, ctl_bytes(entry->key));
	buf_append_slice(&row->value, ctl_bytes(entry->value));
	row->tombstone = row->more = false;
	row->part = 0;
	row->type = (enum value_type)kv_scan_type(x->scan);
	row->no_expiry = needs_no_expiry(x, entry);
	row->ttl_ms =
		entry->expires_ms ? cluster_time_left_ms(&x->time, x->ctl, entry->expires_ms, entry->version) : 0;
}

/**
 * A replica's copy with its marks. What replicas in step may differ in is left out: whether a promise stood above the copy
 * when it came, and by which of the two kinds of write it came.
 */
static void write_raw(struct export_run *x, const struct kv_entry *entry, uint32_t bucket)
{
	json_t *row = json_object();
	char text[KV_VERSION_TEXT_SIZE];
	json_set_bytes(row, "key", ctl_bytes(entry->key));
	if (entry->tombstone)
		json_set_bool(row, "tombstone", true);
	else
		json_set_value(row, "value", "type", kv_scan_type(x->scan), ctl_bytes(entry->value));
	kv_version_format(entry->version, text);
	json_set_text(row, "version", text);
	kv_version_format(entry->copy, text);
	json_set_text(row, "copy", text);
	if (entry->expires_ms || needs_no_expiry(x, entry))
		json_set_number(row, "expires_ms", entry->expires_ms);
	json_set_number(row, "partition", entry->partition);
	if (bucket != 0)
		json_set_number(row, "bucket", bucket);
	output_one(OUTPUT_JSONL, NULL, 0, row);
}

/** The next entry; an error that may pass is tried again, as the scan goes on where it failed. */
static enum kv_status next_entry(struct kv_scan *scan, struct kv_entry *entry, struct kv_error *err)
{
	enum kv_status status = kv_scan_next(scan, entry, err);
	for (int i = 0; i < RETRIES && (status_class(status) == STATUS_RETRY || status == KV_DEADLINE); i++)
		status = kv_scan_next(scan, entry, err);
	return status;
}

static void note_bucket_left_out(struct export_run *x, uint32_t bucket)
{
	x->keys_left_out++;
	for (size_t i = 0; i < x->bucket_count; i++) {
		if (x->buckets[i] == bucket)
			return;
	}
	if (x->bucket_count < BUCKETS_NAMED_MAX)
		x->buckets[x->bucket_count++] = bucket;
	else
		x->more_buckets = true;
}

static void write_row(struct export_run *x)
{
	buf_clear(&x->line);
	if (x->format != ROWS_JSONL && x->row.type == VALUE_STREAM) {
		coll_json_write_counters(&JSONW_INIT(&x->line), NULL, x->row.type, buf_slice(&x->row.value));
		x->counters_left_out += x->line.size > 0;
		buf_clear(&x->line);
	}
	rows_format_row(x->format, &x->row, &x->line);
	output_bytes(buf_slice(&x->line));
}

/** Writes the collection whose value the scan has left out, as it is now. */
static enum kv_status write_large(struct export_run *x, struct kv_entry entry, struct error *why)
{
	CLEANUP(snapshot_release) struct snapshot s = {0};
	struct kv_options options = KV_OPTIONS_INIT;
	options.bucket = kv_scan_bucket(x->scan);
	options.level = x->options.level;
	options.replies = x->options.replies;
	options.timeout_ms = x->ctl->args.timeout_ms;
	enum kv_status status = snapshot_take(&s, x->ctl->client, &options, entry.key, why);
	if (status != KV_OK)
		return status;
	entry.value = s.item.value;
	entry.expires_ms = s.item.expires_ms;
	set_row(x, &entry);
	x->row.type = s.parts.type;
	do {
		if (coll_is_root(s.parts.type, s.parts.root) && !row_take_part(&x->row, &s.parts))
			return error_set(why, KV_CORRUPT, "a page of the collection is malformed");
		write_row(x);
	} while (x->row.more && !interrupt_pending() && !ferror(stdout));
	return KV_OK;
}

static void note_not_written(struct export_run *x, struct kv_slice key, const struct error *why)
{
	if (why->status == KV_NOT_FOUND || interrupt_pending())
		return;
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	text_escape_all(&name, slice_of(key.data, MIN(key.size, (size_t)KEY_SHOWN)));
	ctl_say(x->ctl, "%s was not written: %s", buf_cstr(&name), why->message);
	x->code = ctl_worse(x->code, status_exit_code(why->status));
}

/** Rows name their bucket only in an export of all buckets: those of one bucket can be loaded into any other. */
static void write_entry(struct export_run *x, const struct kv_entry *entry)
{
	uint32_t bucket = x->options.all_buckets ? kv_scan_bucket(x->scan) : 0;
	bool is_large = kv_scan_type(x->scan) != KV_TYPE_STRING && entry->value.size == 0;
	struct error why = {.status = KV_TOO_LARGE, .message = "--raw omits the items of a large collection"};
	if (x->options.raw) {
		write_raw(x, entry, bucket);
		if (is_large)
			note_not_written(x, entry->key, &why);
	} else if (x->format == ROWS_TSV && bucket != 0) {
		note_bucket_left_out(x, bucket);
		return;
	} else {
		set_row(x, entry);
		set_bucket(x, bucket);
		x->row.fence = kv_scan_fence(x->scan);
		x->fences_left_out += x->format == ROWS_TSV && x->row.fence != 0;
		if (!is_large) {
			write_row(x);
		} else if (write_large(x, *entry, &why) != KV_OK) {
			note_not_written(x, entry->key, &why);
			return;
		}
	}
	x->count++;
}

/** Returns the exit code. */
static int report_left_out(const struct export_run *x)
{
	CLEANUP(buf_release) struct buf names = BUF_INIT;
	for (size_t i = 0; i < x->bucket_count; i++)
		buf_printf(&names, "%s%u", i ? ", " : "", x->buckets[i]);
	if (x->keys_left_out)
		ctl_say(x->ctl,
			"TSV has no column for the bucket: left out %llu key%s of bucket%s %s%s. Use --format jsonl, or "
			"export each with --bucket N",
			(unsigned long long)x->keys_left_out, x->keys_left_out > 1 ? "s" : "",
			x->bucket_count > 1 ? "s" : "", buf_cstr(&names), x->more_buckets ? " and others" : "");
	if (x->fences_left_out)
		ctl_say(x->ctl,
			"TSV has no column for fencing tokens: left out those of %llu key%s. Use --format jsonl",
			(unsigned long long)x->fences_left_out, x->fences_left_out > 1 ? "s" : "");
	if (x->counters_left_out)
		ctl_say(x->ctl,
			"only JSON counts the entries that a stream has lost: left that out for %llu stream%s. Use --format jsonl",
			(unsigned long long)x->counters_left_out, text_plural(x->counters_left_out));
	if (x->names_missed)
		ctl_say(x->ctl, "buckets are written by number, because their names are not available: %s",
			x->named.error.message);

	bool is_whole = x->keys_left_out + x->fences_left_out + x->counters_left_out == 0 && !x->names_missed;
	if (is_whole || x->ctl->args.rows.lossy)
		return 0;
	ctl_say(x->ctl, "the export is incomplete; --lossy accepts that");
	return status_exit_code(KV_REFUSED);
}

static int run_export(struct export_run *x)
{
	struct progress progress;
	struct kv_error err;
	enum kv_status status = KV_OK;
	rows_format_header(x->format, &x->line);
	if (x->line.size > 0)
		output_bytes(buf_slice(&x->line));
	progress_start(&progress, "export", "records");
	while (status == KV_OK && !interrupt_pending() && !ferror(stdout)) {
		struct kv_entry entry;
		status = next_entry(x->scan, &entry, &err);
		if (status == KV_OK)
			write_entry(x, &entry);
		if (!output_is_terminal())
			progress_update(&progress, x->count, 0, 0);
	}
	progress_clear(&progress);
	int code = ctl_worse(x->code, report_left_out(x));
	if (status != KV_OK && status != KV_NOT_FOUND) {
		code = ctl_fail(x->ctl, "not everything was written", &err);
		if (x->options.level == KV_LEVEL_STRONG && status != KV_DENIED)
			ctl_say(x->ctl,
				"-c eventual needs only one replica of each partition, but may miss writes");
	}
	ctl_say(x->ctl, "%llu record%s%s", (unsigned long long)x->count, text_plural(x->count),
		interrupt_pending() ? ", interrupted" : "");
	return interrupt_pending() ? INTERRUPT_EXIT_CODE : code;
}

int cmd_export(struct ctl *ctl)
{
	struct export_run x = {.ctl = ctl, .format = ctl->args.format};
	if (x.format == ROWS_JSON || x.format == ROWS_MAP)
		return ctl_usage(ctl, "json and map can only be loaded; give --format jsonl, tsv or csv");
	if (ctl->args.raw && x.format != ROWS_JSONL && args_typed(&ctl->args, FLAG_FORMAT))
		return ctl_usage(ctl,
				 "--raw writes JSON lines only: other formats cannot hold deletions and versions");
	if (args_typed(&ctl->args, FLAG_CONSISTENCY) &&
	    (ctl->args.level == KV_LEVEL_SESSION || ctl->args.level == KV_LEVEL_BOUNDED))
		return ctl_usage(ctl,
				 "session and bounded do not apply to an export: use -c strong or -c eventual");
	if (ctl->args.raw || x.format == ROWS_GUESS)
		x.format = ROWS_JSONL;
	bool prefers_strong = !args_typed(&ctl->args, FLAG_REPLIES);
	int code = scan_options_from_flags(ctl, prefers_strong, &x.options);
	if (code != 0)
		return code;
	x.options.all_buckets = !args_given(&ctl->args, FLAG_BUCKET);
	x.options.prefix = kv_slice_str(ctl->args.prefix);
	struct kv_error err;
	if (kv_scan_open(ctl->client, &x.options, &x.scan, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	if (x.options.level == KV_LEVEL_STRONG)
		survey_warn_of_lone_writes(ctl);
	secret_protect_output(fileno(stdout));
	interrupt_defer();
	code = run_export(&x);
	kv_scan_close(x.scan);
	row_release(&x.row);
	bucket_list_release(&x.named);
	buf_release(&x.line);
	return code;
}
