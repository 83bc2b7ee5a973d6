/* SPDX-License-Identifier: Apache-2.0 */
/* load: reads rows from a file or a Redis server, and hands them to a row_writer. */
#include <errno.h>
#include <fcntl.h>
#include <kv/catalog.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/data/commands.h"
#include "cli/data/redis_bucket.h"
#include "cli/data/redis_source.h"
#include "cli/data/row_writer.h"
#include "cli/text/interrupt.h"
#include "cli/text/rows_reader.h"

struct load {
	struct ctl *ctl;
	struct row_writer *writer;
	struct rows_reader reader;
	struct redis_source *redis; /* read instead of `reader`; NULL: none */
	json_t *buckets;            /* by name: the number, or null if the cluster has no such bucket */
	uint64_t file_size;         /* 0: not known */
};

/** False, after a message, if the file is refused. */
static bool open_rows(struct load *load, int fd, const char *name)
{
	const struct args *args = &load->ctl->args;
	struct rows_file file = {.fd = fd,
				 .name = name,
				 .format = args->format,
				 .options = args->rows,
				 .on_notice = row_writer_notice,
				 .notice_arg = load->writer};
	struct error why;
	if (rows_reader_open(&load->reader, &file, &why) == KV_OK)
		return true;
	if (!interrupt_pending())
		row_writer_reject(load->writer, load->reader.input.row_line,
				  MAX(load->reader.bad_count, (uint64_t)1), "nothing was stored", &why);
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
	return status;
}

static void read_rows(struct load *load)
{
	CLEANUP(row_release) struct row row = {0};
	enum kv_status status = KV_OK;
	while ((status == KV_OK || status == KV_INVALID) && !interrupt_pending()) {
		struct error why;
		status = read_row(load, &row, &why);
		uint64_t line = load->reader.input.row_line;
		if (status == KV_OK)
			status = find_bucket(load, &row, &why);
		if (status == KV_OK)
			row_writer_send(load->writer, &row, line);
		else if (status != KV_NOT_FOUND && !interrupt_pending())
			row_writer_reject(load->writer, line, 1,
					  status == KV_INVALID ? "not stored" : "the load stops here", &why);
	}
}

static void init(struct load *load, struct ctl *ctl, const struct kv_options *options)
{
	*load = (struct load){.ctl = ctl,
			      .writer = row_writer_new(ctl, options, ROW_WRITER_LOAD, ROW_WRITER_WINDOW_NORMAL),
			      .buckets = json_object()};
}

/** Reports the result, releases LOAD and returns the exit code. */
static int finish(struct load *load)
{
	int code = row_writer_finish(load->writer, load->redis ? load->redis->skipped : NULL);
	rows_reader_release(&load->reader);
	json_decref(load->buckets);
	return code;
}

static int load_file(struct ctl *ctl, int fd, const char *name, const struct kv_options *options)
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
	if (source->groups > 0)
		ctl_say(ctl, "consumer groups skipped: %llu; kvd has none", (unsigned long long)source->groups);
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
	int code = ctl_open(ctl, NULL) ? load_file(ctl, fd, is_stream ? NULL : path, &options) : 1;
	if (!is_stream)
		close(fd);
	return code;
}
