/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/row_writer.h"

#include "cli/ctl/output.h"
#include "cli/ctl/write.h"
#include "cli/data/row_writer_inside.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

enum { ERRORS_SHOWN = 20, KEY_SHOWN = 64 };

/* ---- Reporting ---- */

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

void row_writer_note_failure(struct row_writer *w, const struct ticket *ticket, const struct kv_error *err)
{
	CLEANUP(buf_release) struct buf what = BUF_INIT;
	text_escape_all(&what, slice_of(ticket->key.data, MIN(ticket->key.size, (size_t)KEY_SHOWN)));
	buf_printf(&what, "%s: %s", ticket->key.size > KEY_SHOWN ? "..." : "", kv_status_name(err->status));
	say_line(w, ticket->line, buf_cstr(&what), *err->message ? err->message : kv_status_text(err->status));
	ctl_advise_of_level(w->ctl, err);
	w->failed++;
	if (err->status != KV_TOO_LARGE && err->status != KV_INVALID)
		w->setback = err->status;
	w->code = ctl_worse(w->code, ctl_exit_code(err));
}

void row_writer_show_progress(struct row_writer *w)
{
	w->progress.items = w->joined.items;
	progress_update(&w->progress, w->records, w->part, w->whole);
}

void row_writer_progress(struct row_writer *w, uint64_t part, uint64_t whole)
{
	w->part = part;
	w->whole = whole;
	pthread_mutex_lock(&w->lock);
	row_writer_show_progress(w);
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

void row_writer_notice(struct row_writer *w, const char *message)
{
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
	row_parts_abandon(w);
	pthread_mutex_lock(&w->lock);
	while (w->inflight > 0)
		row_ticket_wait(w);
	pthread_mutex_unlock(&w->lock);
	progress_clear(&w->progress);
	return w->setback;
}

int row_writer_finish(struct row_writer *w)
{
	(void)row_writer_drain(w);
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
