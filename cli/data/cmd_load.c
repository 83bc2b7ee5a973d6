/* SPDX-License-Identifier: Apache-2.0 */
/*
 * load: one thread reads rows and sends them, the client's thread counts what becomes of them. A window of requests bounds
 * what is under way, in number and bytes. A row waits while an earlier row of its key is in flight, so the last one wins.
 */
#include <errno.h>
#include <fcntl.h>
#include <kv/catalog.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/hmap.h"
#include "cli/ctl/output.h"
#include "cli/ctl/progress.h"
#include "cli/data/commands.h"
#include "cli/data/redis_bucket.h"
#include "cli/data/redis_source.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"
#include "cli/text/rows_reader.h"
#include "cli/text/text.h"

enum { INFLIGHT_DEFAULT = 256, ERRORS_SHOWN = 20, KEY_SHOWN = 64, WAKE_MS = 100 };

#define INFLIGHT_BYTES_MAX ((size_t)64 << 20)

struct load;

/** A request under way. */
struct ticket {
	struct load *load;
	struct ticket *next_free;
	struct hmap_node node; /* in load.keys */
	uint64_t line;
	struct buf key;
	size_t size;  /* bytes of key and value */
	bool expired; /* the row's value has expired, and only its fencing token is written */
};

struct load {
	struct ctl *ctl;
	struct kv_options options; /* of each row */
	struct rows_reader reader;
	struct redis_source *redis; /* read instead of `reader`; NULL: none */
	struct progress progress;
	json_t *buckets;    /* by name: the number, or null if the cluster has no such bucket */
	uint64_t file_size; /* 0: not known */
	struct ticket *tickets;
	size_t ticket_count;

	pthread_mutex_t lock;
	pthread_cond_t changed;
	/* Under lock. */
	struct ticket *free_tickets;
	struct hmap keys; /* tickets in flight, by the hash of their key; a collision only costs a wait */
	uint32_t inflight;
	size_t inflight_bytes;
	uint64_t records, bytes; /* stored */
	uint64_t kept;           /* with if_absent: that had a value */
	uint64_t ended;          /* rows whose time to live is over */
	uint64_t failed, bad_lines;
	int code; /* the worst so far */
};

/** Tells what went wrong with a line (0: one that nobody knows). Under lock. */
static void say_line(struct load *load, uint64_t line, const char *name, const char *message)
{
	uint64_t told = load->failed + load->bad_lines;
	if (told > ERRORS_SHOWN)
		return;
	progress_clear(&load->progress);
	if (told == ERRORS_SHOWN)
		ctl_say(load->ctl, "further errors are counted and not shown");
	else if (line == 0)
		ctl_say(load->ctl, "%s: %s", name, message);
	else
		ctl_say(load->ctl, "line %llu: %s: %s", (unsigned long long)line, name, message);
}

static void note_failure(struct load *load, const struct ticket *ticket, const struct kv_error *err)
{
	CLEANUP(buf_release) struct buf what = BUF_INIT;
	text_escape_all(&what, slice_of(ticket->key.data, MIN(ticket->key.size, (size_t)KEY_SHOWN)));
	buf_printf(&what, "%s: %s", ticket->key.size > KEY_SHOWN ? "..." : "", kv_status_name(err->status));
	/* Whoever restores never sees the lines. */
	say_line(load, load->options.if_absent ? 0 : ticket->line, buf_cstr(&what),
		 *err->message ? err->message : kv_status_text(err->status));
	load->failed++;
	load->code = ctl_worse(load->code, ctl_exit_code(err));
}

static void give_back(struct load *load, struct ticket *ticket)
{
	KV_ASSERT(load->inflight > 0);
	hmap_remove(&load->keys, &ticket->node);
	load->inflight--;
	load->inflight_bytes -= ticket->size;
	ticket->next_free = load->free_tickets;
	load->free_tickets = ticket;
	pthread_cond_signal(&load->changed);
}

static void on_answer(struct kv_client *client, const struct kv_error *err, const struct kv_item *item, void *arg)
{
	(void)client, (void)item;
	struct ticket *ticket = arg;
	struct load *load = ticket->load;
	pthread_mutex_lock(&load->lock);
	if (ticket->expired && (err->status == KV_OK || err->status == KV_CONDITION_FAILED)) {
		load->ended++;
	} else if (err->status == KV_OK) {
		load->records++;
		load->bytes += ticket->size;
	} else if (err->status == KV_CONDITION_FAILED && load->options.if_absent) {
		load->kept++;
	} else {
		note_failure(load, ticket, err);
	}
	give_back(load, ticket);
	pthread_mutex_unlock(&load->lock);
}

/** Under lock. */
static void show_progress(struct load *load)
{
	if (load->redis)
		progress_update(&load->progress, load->records, MIN(load->redis->seen, load->redis->total),
				load->redis->total);
	else
		progress_update(&load->progress, load->records, load->reader.input.size, load->file_size);
}

/** Waits for a change, a moment at most, and shows how far it is. Under lock. */
static void wait_a_moment(struct load *load)
{
	struct timespec until;
	usec_t at_us = clock_mono_us() + WAKE_MS * USEC_PER_MSEC;
	until.tv_sec = (time_t)(at_us / USEC_PER_SEC);
	until.tv_nsec = (long)(at_us % USEC_PER_SEC * 1000);
	pthread_cond_timedwait(&load->changed, &load->lock, &until);
	show_progress(load);
}

/** A ticket for ROW, when there is room and no other row of its key is in flight. NULL after Ctrl-C. */
static struct ticket *take_ticket(struct load *load, const struct row *row)
{
	size_t size = row->key.size + row->value.size;
	uint64_t hash = hash64(buf_slice(&row->key));
	pthread_mutex_lock(&load->lock);
	while (!interrupt_pending() && (!load->free_tickets || hmap_first_same(&load->keys, hash) ||
					(load->inflight > 0 && load->inflight_bytes + size > INFLIGHT_BYTES_MAX)))
		wait_a_moment(load);
	struct ticket *ticket = interrupt_pending() ? NULL : load->free_tickets;
	if (ticket) {
		load->free_tickets = ticket->next_free;
		load->inflight++;
		load->inflight_bytes += size;
		hmap_add(&load->keys, &ticket->node, hash);
		ticket->line = load->reader.input.row_line;
		ticket->size = size;
		show_progress(load);
	}
	pthread_mutex_unlock(&load->lock);
	return ticket;
}

/** How long the row's value has to live; 0: for ever. False if that is over. */
static bool time_left(const struct row *row, uint64_t *ret_ttl_ms)
{
	*ret_ttl_ms = row->ttl_ms;
	if (row->expires_ms == 0 || row->ttl_ms != 0)
		return true;
	uint64_t now_ms = clock_wall_us() / USEC_PER_MSEC;
	*ret_ttl_ms = row->expires_ms - MIN(now_ms, row->expires_ms);
	return *ret_ttl_ms > 0;
}

static void send_row(struct load *load, const struct row *row)
{
	uint64_t ttl_ms = 0;
	bool expired = !row->tombstone && !time_left(row, &ttl_ms);
	if (expired && !row->fence) {
		pthread_mutex_lock(&load->lock);
		load->ended++;
		pthread_mutex_unlock(&load->lock);
		return;
	}
	struct ticket *ticket = take_ticket(load, row);
	if (!ticket)
		return;
	buf_clear(&ticket->key);
	buf_append_slice(&ticket->key, buf_slice(&row->key));
	struct kv_options options = load->options;
	if (ttl_ms || row->no_expiry)
		options.ttl_ms = ttl_ms;
	if (row->has_bucket)
		options.bucket = row->bucket;
	if (row->fence) { /* only a strong write can carry a token */
		options.fence = row->fence;
		options.level = KV_LEVEL_STRONG;
		options.no_sync = false;
	}
	/* A token outlives its value. Deleting the key only if it is absent sets the token and harms no value. */
	ticket->expired = expired;
	options.if_absent |= expired;
	struct kv_slice key = ctl_slice(buf_slice(&row->key)), value = ctl_slice(buf_slice(&row->value));
	struct kv_error err;
	enum kv_status status =
		row->tombstone || expired
			? kv_del_async(load->ctl->client, &options, key, on_answer, ticket, &err)
			: kv_put_async(load->ctl->client, &options, key, value, on_answer, ticket, &err);
	if (status == KV_OK)
		return;
	pthread_mutex_lock(&load->lock);
	note_failure(load, ticket, &err);
	give_back(load, ticket);
	pthread_mutex_unlock(&load->lock);
}

static void note_bad_line(struct load *load, const char *outcome, const struct error *why)
{
	pthread_mutex_lock(&load->lock);
	say_line(load, load->reader.input.row_line, outcome, why->message);
	load->bad_lines++;
	load->code = ctl_worse(load->code, why->status == KV_IO ? 1 : 2);
	pthread_mutex_unlock(&load->lock);
}

static void on_notice(void *arg, const char *message)
{
	struct load *load = arg;
	pthread_mutex_lock(&load->lock);
	progress_clear(&load->progress);
	ctl_say(load->ctl, "%s", message);
	pthread_mutex_unlock(&load->lock);
}

/** False, after a message, if the file is refused. */
static bool open_rows(struct load *load, int fd, const char *name)
{
	const struct args *args = &load->ctl->args;
	struct rows_file file = {.fd = fd,
				 .name = name,
				 .format = args->format,
				 .options = args->rows,
				 .on_notice = on_notice,
				 .notice_arg = load};
	struct error why;
	if (rows_reader_open(&load->reader, &file, &why) == KV_OK)
		return true;
	if (!interrupt_pending())
		note_bad_line(load, "nothing was stored", &why);
	load->bad_lines = MAX(load->bad_lines, load->reader.bad_count);
	return false;
}

/** Gives ROW the number of the bucket that it names, if any. KV_INVALID: there is no such bucket. */
static enum kv_status find_bucket(struct load *load, struct row *row, struct error *why)
{
	const char *name = row->bucket_name;
	if (!name[0])
		return KV_OK;
	if (!json_object_get(load->buckets, name)) {
		struct kv_error err;
		uint32_t number = 0;
		enum kv_status status =
			kv_bucket_find(load->ctl->client, name, ctl_timeout_ms(load->ctl), &number, &err);
		if (status != KV_OK && status != KV_NOT_FOUND)
			return error_set(why, KV_IO, "cannot look up bucket \"%s\": %.150s", name, err.message);
		json_object_set_new(load->buckets, name, status == KV_OK ? json_integer(number) : json_null());
	}
	const json_t *number = json_object_get(load->buckets, name);
	if (!json_is_integer(number))
		return error_set(why, KV_INVALID,
				 "there is no bucket \"%s\"; run 'kvctl bucket create %s' and load again", name,
				 name);
	row->bucket = (uint32_t)json_integer_value(number);
	row->has_bucket = true;
	return KV_OK;
}

static void read_rows(struct load *load)
{
	CLEANUP(row_release) struct row row = {0};
	enum kv_status status = KV_OK;
	while ((status == KV_OK || status == KV_INVALID) && !interrupt_pending()) {
		struct error why;
		status = load->redis ? redis_source_read(load->redis, &row, &why)
				     : rows_read(&load->reader, &row, &why);
		if (status == KV_OK)
			status = find_bucket(load, &row, &why);
		if (status == KV_OK)
			send_row(load, &row);
		else if (status != KV_NOT_FOUND && !interrupt_pending())
			note_bad_line(load, status == KV_INVALID ? "not stored" : "the load stops here", &why);
	}
	pthread_mutex_lock(&load->lock);
	while (load->inflight > 0)
		wait_a_moment(load);
	pthread_mutex_unlock(&load->lock);
}

static void summarise(const struct load *load)
{
	static const struct output_column columns[] = {
		{"RECORDS", "records", COLUMN_RIGHT},     {"FAILED", "failed", COLUMN_RIGHT},
		{"BAD_LINES", "bad_lines", COLUMN_RIGHT}, {"BYTES", "bytes", COLUMN_RIGHT},
		{"SECONDS", "seconds", COLUMN_RIGHT},     {"RECORDS/S", "records_per_second", COLUMN_RIGHT}};
	double seconds = (double)progress_elapsed_us(&load->progress) / (double)USEC_PER_SEC;
	json_t *row = json_object();
	json_set_number(row, "records", load->records);
	if (load->options.if_absent)
		json_set_number(row, "kept", load->kept);
	json_set_number(row, "failed", load->failed);
	json_set_number(row, "bad_lines", load->bad_lines);
	if (load->redis)
		json_set(row, "skipped", json_incref(load->redis->skipped));
	json_set_number(row, "bytes", load->bytes);
	json_set(row, "seconds", json_real(seconds));
	json_set(row, "records_per_second", json_real(seconds > 0 ? (double)load->records / seconds : 0));
	json_set_bool(row, "interrupted", interrupt_pending());
	output_one(load->ctl->args.output, columns, ARRAY_SIZE(columns), row);
}

static void init(struct load *load, struct ctl *ctl, const struct kv_options *options)
{
	uint32_t count = ctl->args.inflight ? ctl->args.inflight : INFLIGHT_DEFAULT;
	*load = (struct load){.ctl = ctl, .options = *options, .buckets = json_object()};
	load->tickets = xcalloc(count, sizeof *load->tickets);
	load->ticket_count = count;
	for (uint32_t i = 0; i < count; i++) {
		load->tickets[i] = (struct ticket){.load = load, .next_free = load->free_tickets};
		load->free_tickets = &load->tickets[i];
	}
	pthread_condattr_t attributes;
	pthread_condattr_init(&attributes);
	pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
	pthread_mutex_init(&load->lock, NULL);
	pthread_cond_init(&load->changed, &attributes);
	pthread_condattr_destroy(&attributes);
	interrupt_defer();
	progress_start(&load->progress, "load", "records");
}

/** Reports the result, releases LOAD and returns the exit code. */
static int finish(struct load *load)
{
	progress_clear(&load->progress);
	summarise(load);
	if (load->kept > 0)
		ctl_say(load->ctl, "keys that have a value already, and keep it: %llu",
			(unsigned long long)load->kept);
	if (load->ended > 0)
		ctl_say(load->ctl, "rows left out because their time to live is over: %llu",
			(unsigned long long)load->ended);
	rows_reader_release(&load->reader);
	for (size_t i = 0; i < load->ticket_count; i++)
		buf_release(&load->tickets[i].key);
	free(load->tickets);
	json_decref(load->buckets);
	hmap_release(&load->keys);
	pthread_cond_destroy(&load->changed);
	pthread_mutex_destroy(&load->lock);
	return interrupt_pending() ? INTERRUPT_EXIT_CODE : load->code;
}

int ctl_load(struct ctl *ctl, int fd, const char *name, const struct kv_options *options)
{
	struct load load;
	struct stat info;
	init(&load, ctl, options);
	if (fstat(fd, &info) == 0 && S_ISREG(info.st_mode))
		load.file_size = (uint64_t)info.st_size;
	if (open_rows(&load, fd, name))
		read_rows(&load);
	return finish(&load);
}

/** Reports what the copy lacks, or may lack. */
static void say_skipped(struct ctl *ctl, const struct redis_source *source)
{
	const char *type;
	json_t *count;
	json_object_foreach(source->skipped, type, count)
		ctl_say(ctl, "keys of type %s skipped: %lld", type, (long long)json_integer_value(count));
	if (source->is_cluster)
		ctl_say(ctl, "this server holds only its share of a Redis Cluster; load from each primary");
	if (source->is_stale)
		ctl_say(ctl,
			"this server is a replica without a link to its primary, so its keys may be out of date");
	if (source->evicted > 0)
		ctl_say(ctl, "keys that Redis evicted during the load, which the copy may lack: %llu",
			(unsigned long long)source->evicted);
}

static int load_redis(struct ctl *ctl, const char *text, struct kv_options *options)
{
	CLEANUP(redis_url_release) struct redis_url url = {0};
	CLEANUP(redis_source_release) struct redis_source source = {0};
	struct error why;
	struct kv_error err;
	if (redis_url_parse(text, &url, &why) != KV_OK)
		return ctl_usage(ctl, "%s", why.message);
	if (redis_source_open(&source, &url, &why) != KV_OK) {
		ctl_say(ctl, "%s", why.message);
		return 1;
	}
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (!args_given(&ctl->args, FLAG_BUCKET) &&
	    redis_bucket_choose(ctl, url.database, &options->bucket, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	struct load load;
	init(&load, ctl, options);
	load.redis = &source;
	read_rows(&load);
	int code = finish(&load);
	say_skipped(ctl, &source);
	if (code == 0 && source.seen == 0)
		ctl_say(ctl, "database %u of this server has no keys", url.database);
	return code;
}

int cmd_load(struct ctl *ctl)
{
	const char *path = ctl->operands[0];
	struct kv_options options;
	if (!ctl_write_options(ctl, /* strong_only= */ false, &options))
		return 2;
	if (redis_url_is(path))
		return load_redis(ctl, path, &options);
	bool is_stream = strcmp(path, "-") == 0;
	if (is_stream && !ctl_may_read_stdin(ctl))
		return 2;
	int fd = is_stream ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0) {
		ctl_say(ctl, "%s: %s", path, strerror(errno));
		return 1;
	}
	int code = ctl_open(ctl, NULL) ? ctl_load(ctl, fd, is_stream ? NULL : path, &options) : 1;
	if (!is_stream)
		close(fd);
	return code;
}
