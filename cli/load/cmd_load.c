/* SPDX-License-Identifier: Apache-2.0 */
/* load: reads rows from a file or a Redis server, and hands them to a row_writer. */
#include <errno.h>
#include <fcntl.h>
#include <kv/catalog.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/data/redis_bucket.h"
#include "cli/data/row_writer.h"
#include "cli/load/commands.h"
#include "cli/load/repeats.h"
#include "cli/redis/redis_check.h"
#include "cli/redis/redis_dump.h"
#include "cli/redis/redis_follow.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"
#include "cli/text/rows_reader.h"
#include "cli/text/words.h"

struct load {
	struct ctl *ctl;
	struct row_writer *writer;
	struct rows_reader reader;
	struct repeats repeats;     /* among its rows */
	struct redis_source *redis; /* read instead of `reader`; NULL: none */
	uint32_t redis_bucket;
	json_t *buckets;    /* by name: the number, or flags_to_create if it is missing */
	uint64_t file_size; /* 0: not known */
	uint64_t
		begun_line; /* of the latest row that is no later part of a collection; all rows above it were sent */
};

/** A chosen column that is not unique would lose all but the last row of each key. */
static bool needs_unique_keys(const struct args *args) { return rows_are_picked(&args->rows) && !args->rows.lossy; }

static enum kv_status check_unique(void *arg, const struct row *row, uint64_t line, struct error *err)
{
	struct load *load = arg;
	repeats_note(&load->repeats, row, load->ctl->args.bucket, line);
	if (load->repeats.count == 0)
		return KV_OK;
	return error_set(
		err, KV_REFUSED,
		"an earlier row has the same key; choose a unique column with --key-column, or keep only the last "
		"row of each key with --lossy");
}

/** False, after a message, if the file is refused. */
static bool open_rows(struct load *load, int fd, const char *name)
{
	const struct args *args = &load->ctl->args;
	const struct rows_reader *reader = &load->reader;
	struct rows_file file = {.fd = fd,
				 .name = name,
				 .format = args->format,
				 .options = args->rows,
				 .check = needs_unique_keys(args) ? check_unique : NULL,
				 .arg = load};
	struct error why;
	enum kv_status status = rows_reader_open(&load->reader, &file, &why);
	if (status == KV_OK && reader->notice[0])
		row_writer_notice(load->writer, reader->notice);
	if (status == KV_OK || interrupt_pending())
		return status == KV_OK;

	row_writer_reject(load->writer, reader->input.row_line, MAX(reader->bad_count, (uint64_t)1),
			  "nothing was stored", &why);
	bool is_doubt = status == KV_REFUSED || status == KV_CORRUPT;
	bool may_be_tsv = reader->format == ROWS_TSV || reader->format == ROWS_GUESS;
	if (is_doubt && may_be_tsv && reader->input.may_be_export && !rows_are_picked(&args->rows))
		row_writer_notice(load->writer,
				  "if kvctl export wrote this file, load it with " ROWS_TSV_EXPORT_FLAGS);
	return false;
}

/** Those of `bucket create` for the missing bucket NAME. Strong writes cannot be added later. */
static json_t *flags_to_create(struct ctl *ctl, const char *name)
{
	CLEANUP(buf_release) struct buf redis = BUF_INIT;
	redis_bucket_name(ctl, &redis);
	return json_string(strcmp(name, buf_cstr(&redis)) == 0 ? " --strong-writes -c strong" : "");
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
		json_object_set_new(load->buckets, name,
				    status == KV_OK ? json_integer(number) : flags_to_create(load->ctl, name));
	}
	const json_t *number = json_object_get(load->buckets, name);
	if (!json_is_integer(number) && !words_is_plain(name))
		return error_set(why, KV_INVALID, "no bucket can have the name \"%s\"; change it in the file",
				 name);
	if (!json_is_integer(number))
		return error_set(why, KV_INVALID,
				 "there is no bucket \"%s\"; run 'kvctl bucket create %s%s' and load again", name,
				 name, json_string_value(number));
	row->bucket = (uint32_t)json_integer_value(number);
	row->has_bucket = true;
	return KV_OK;
}

static enum kv_status read_row(struct load *load, struct row *row, struct error *why)
{
	if (!load->redis) {
		row_writer_progress(load->writer, load->reader.input.size, load->file_size);
		return rows_read(&load->reader, row, why);
	}
	row_writer_progress(load->writer, MIN(load->redis->seen, load->redis->total), load->redis->total);
	enum kv_status status = redis_source_read(load->redis, row, why);
	/* A persistent key of Redis gets the TTL of --ttl, but not the default of its bucket. */
	row->no_expiry = load->ctl->args.ttl_ms == 0;
	row->bucket = load->redis_bucket;
	row->has_bucket = true;
	return status;
}

/** True if it has reached the end. */
static bool read_rows(struct load *load)
{
	CLEANUP(row_release) struct row row = {0};
	enum kv_status status = KV_OK;
	while ((status == KV_OK || status == KV_INVALID) && !interrupt_pending()) {
		struct error why;
		status = read_row(load, &row, &why);
		uint64_t line = load->reader.input.row_line;
		if (status == KV_OK)
			status = find_bucket(load, &row, &why);
		if (status == KV_OK && row.part <= 1)
			load->begun_line = line;
		if (status == KV_OK && !load->redis && !needs_unique_keys(&load->ctl->args))
			repeats_note(&load->repeats, &row, load->ctl->args.bucket, line);
		if (status == KV_OK)
			row_writer_send(load->writer, &row, line);
		else if (status != KV_NOT_FOUND && !interrupt_pending())
			row_writer_reject(load->writer, line, 1,
					  status == KV_INVALID ? "not stored" : "the load stops here", &why);
	}
	return status == KV_NOT_FOUND && !interrupt_pending();
}

static void init(struct load *load, struct ctl *ctl, const struct kv_options *options)
{
	*load = (struct load){.ctl = ctl,
			      .writer = row_writer_new(ctl, options, ROW_WRITER_LOAD, ROW_WRITER_WINDOW_NORMAL),
			      .buckets = json_object()};
}

static void say_how_to_go_on(struct load *load)
{
	struct ctl *ctl = load->ctl;
	(void)row_writer_drain(load->writer);
	if (!load->redis && load->begun_line == 0)
		ctl_say(ctl,
			"interrupted, and nothing was stored; the input is checked to its end before the first write");
	else if (load->begun_line > 1 && row_writer_failures(load->writer) == 0)
		ctl_say(ctl, "interrupted; to go on, load the same input again with --from-line %ju",
			(uintmax_t)MAX(load->begun_line, ctl->args.rows.from_line));
	else
		ctl_say(ctl,
			"interrupted; to go on, run the same command again, which overwrites the keys that are stored so far");
}

/** Reports the result, releases LOAD and returns the exit code. */
static int finish(struct load *load)
{
	if (interrupt_pending())
		say_how_to_go_on(load);
	int code = row_writer_finish(load->writer);
	rows_reader_release(&load->reader);
	repeats_release(&load->repeats);
	json_decref(load->buckets);
	return code;
}

static void report_repeats(struct load *load, json_t *summary)
{
	if (load->repeats.count == 0)
		return;
	json_set_number(summary, "repeated", load->repeats.count);

	CLEANUP(buf_release) struct buf text = BUF_INIT;
	buf_append_str(&text, "warning: ");
	repeats_describe(&load->repeats, &text);
	row_writer_notice(load->writer, buf_cstr(&text));
}

static int load_file(struct ctl *ctl, int fd, const char *name, const struct kv_options *options)
{
	struct load load;
	struct stat info;
	init(&load, ctl, options);
	if (fstat(fd, &info) == 0 && S_ISREG(info.st_mode))
		load.file_size = (uint64_t)info.st_size;

	CLEANUP(json_release) json_t *summary = json_object();
	if (open_rows(&load, fd, name)) {
		read_rows(&load);
		report_repeats(&load, summary);
	}
	row_writer_describe(load.writer, summary);
	return finish(&load);
}

static int copy_databases(struct ctl *ctl, struct redis_source *source, json_t *databases,
			  const struct kv_options *options)
{
	CLEANUP(json_release) json_t *buckets = json_object();
	const char *name;
	json_t *value;
	json_object_foreach(databases, name, value)
	{
		struct kv_error err;
		if (redis_bucket_choose(ctl, buckets, redis_info_database(name), &(uint32_t){0}, &err) != KV_OK)
			return ctl_fail(ctl, NULL, &err);
	}
	struct load load;
	init(&load, ctl, options);
	load.redis = source;
	row_writer_use_local_times(load.writer);
	json_object_foreach(buckets, name, value)
	{
		struct error why;
		load.redis_bucket = (uint32_t)json_integer_value(value);
		bool begun = redis_source_begin(source, redis_info_database(name), /* keys= */ NULL, &why) == KV_OK;
		if (!begun)
			row_writer_reject(load.writer, /* line= */ 0, 1, "the load stops here", &why);
		if (!begun || !read_rows(&load))
			break;
		if (source->seen == 0)
			ctl_say(ctl, "database %s of this server has no keys", name);
	}
	(void)row_writer_drain(load.writer);
	CLEANUP(json_release) json_t *left = redis_source_say_left(source, ctl, buckets);
	row_writer_describe(load.writer, left);
	int code = finish(&load);
	if (code != 0 || ctl->args.rows.lossy || !redis_source_is_lossy(source))
		return code;
	ctl_say(ctl, "the copy is incomplete; --lossy accepts that");
	return status_exit_code(KV_CHECK_FAILED);
}

static int load_redis(struct ctl *ctl, const struct redis_url *url, bool all, const struct kv_options *options)
{
	CLEANUP(redis_source_release) struct redis_source source = {0};
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	struct error why;
	enum kv_status status = redis_source_open(&source, url, &why);
	if (status == KV_OK && all && !source.info.known)
		status = error_set(
			&why, KV_IO,
			"Redis refuses INFO, which lists its databases; allow it, or load each with redis://HOST/DATABASE");
	if (status != KV_OK) {
		ctl_say(ctl, "%s", why.message);
		return 1;
	}
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	buf_printf(&name, "%u", url->database);
	CLEANUP(json_release) json_t *databases = NULL;
	databases =
		all && source.info.keys > 0 ? json_copy(source.info.databases) : json_pack("{sn}", buf_cstr(&name));
	if (ctl->args.dry_run)
		return redis_check(ctl, &source, databases);

	if (ctl->args.rows.lossy || redis_source_foresee_loss(&source, url, databases, &why) == KV_OK)
		return copy_databases(ctl, &source, databases, options);
	ctl_say(ctl, "%s", why.message);
	return status_exit_code(why.status);
}

static int load_url(struct ctl *ctl, const char *text, const struct kv_options *options)
{
	CLEANUP(redis_url_release) struct redis_url url = {0};
	struct error why;
	if (redis_url_parse(text, &url, &why) != KV_OK)
		return ctl_usage(ctl, "%s", why.message);
	if (ctl->args.all_databases && url.database != 0)
		return ctl_usage(ctl, "--all-databases takes a URL without a database");
	if (!ctl->args.follow)
		return load_redis(ctl, &url, ctl->args.all_databases, options);
	return ctl_open(ctl, NULL) ? redis_follow(ctl, &url, options) : ctl_not_open();
}

static int load_dump(struct ctl *ctl, int fd, const struct kv_options *options)
{
	CLEANUP(redis_dump_release) struct redis_dump dump = {0};
	struct error why;
	interrupt_defer();
	if (redis_dump_serve(&dump, fd, &why) == KV_OK)
		return load_redis(ctl, &dump.url, /* all= */ !args_given(&ctl->args, FLAG_BUCKET), options);
	ctl_say(ctl, "%s", why.message);
	return interrupt_pending() ? INTERRUPT_EXIT_CODE : status_exit_code(why.status);
}

/** NULL if the flags fit together. */
static const char *flags_flaw(const struct args *args, bool is_url)
{
	if (args->all_databases && args_given(args, FLAG_BUCKET))
		return "--all-databases gives each database its own bucket; omit --bucket, also from the context";
	if (args->rows.row_as_json && args->rows.value_column)
		return "give either --value-column or --row-as-json";
	if (rows_are_picked(&args->rows) && args->rows.ttl_column == ROWS_YES)
		return "with chosen columns, no column is a TTL; use --ttl in place of --ttl-column";
	if (is_url && (rows_are_picked(&args->rows) || args->rows.skip_comments || args->rows.from_line))
		return "--key-column, --value-column, --row-as-json, --skip-comments and --from-line apply only to files of rows";
	if (!args->follow)
		return args->overwrite ? "--overwrite applies only to --follow; any other load overwrites anyway"
				       : NULL;
	if (!is_url)
		return "--follow needs a running server, like redis://HOST";
	if (args->dry_run || args->ttl_ms != 0 || args->no_sync || args_typed(args, FLAG_ACKS))
		return "--follow makes an exact copy with strong writes; omit --dry-run, --ttl, --acks and --no-sync";
	return NULL;
}

int cmd_load(struct ctl *ctl)
{
	const char *path = ctl->operands[0], *flaw = flags_flaw(&ctl->args, redis_url_is(path));
	struct kv_options options;
	if (flaw)
		return ctl_usage(ctl, "%s", flaw);
	if (!ctl_write_options(ctl, /* strong_only= */ ctl->args.follow, &options))
		return 2;
	if (redis_url_is(path))
		return load_url(ctl, path, &options);
	bool is_stream = strcmp(path, "-") == 0;
	if (is_stream && !ctl_may_read_stdin(ctl))
		return 2;
	int fd = is_stream ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0) {
		ctl_say(ctl, "%s: %s", path, strerror(errno));
		return 1;
	}
	int code;
	if (redis_dump_is(fd))
		code = load_dump(ctl, fd, &options);
	else if (ctl->args.dry_run || ctl->args.all_databases)
		code = ctl_usage(ctl, "--dry-run and --all-databases apply only to a Redis server or its dump");
	else
		code = ctl_open(ctl, NULL) ? load_file(ctl, fd, is_stream ? NULL : path, &options) : 1;
	if (!is_stream)
		close(fd);
	return code;
}
