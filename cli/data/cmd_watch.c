/* SPDX-License-Identifier: Apache-2.0 */
/* watch. The cursor advances only past events that were printed, or whose COMMAND succeeded. */
#include <errno.h>
#include <kv/watch.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/clock.h"
#include "cli/ctl/output.h"
#include "cli/data/commands.h"
#include "cli/data/cursor_file.h"
#include "cli/data/job.h"
#include "cli/text/collection_text.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"

enum {
	LOOK_MS = 100,           /* between two looks at Ctrl-C */
	PAGE_ITEMS = 1000,       /* the most that the library allows */
	COMMAND_PAGE_ITEMS = 16, /* a restart repeats at most one page */
	LINGER_MS = 2000, /* from SIGTERM to SIGKILL, for what is left of a command that failed or has lost kvctl */
	GO_ON = -1,       /* in place of an exit code */
};

struct follower {
	struct ctl *ctl;
	struct kv_watch *watch;
	struct buf cursor; /* after the last event that was handled */
	uint64_t changes;  /* events with a key so far */
	usec_t event_us;   /* when the last event came */
	bool in_outage;    /* no node serves all of the watch */
	bool out_of_touch; /* the user was told so */
	bool dropped;      /* the bucket is gone, so no cursor is of use */
};

/** The index of the operand that would begin COMMAND. */
static int command_start(const struct ctl *ctl) { return args_given(&ctl->args, FLAG_PREFIX) ? 0 : 1; }

static bool has_command(const struct ctl *ctl) { return ctl->operand_count > command_start(ctl); }

/* ---- One event ---- */

static bool has_value(const struct ctl *ctl, const struct kv_event *event)
{
	return event->type == KV_EVENT_PUT && !ctl->args.keys_only;
}

static int print_event(const struct ctl *ctl, const struct kv_event *event, enum kv_type type, const char *cursor)
{
	static const struct output_column columns[] = {
		{"TYPE", "type", COLUMN_RAW}, {"KEY", "key", COLUMN_RAW}, {"VALUE", "value", COLUMN_RAW}};
	json_t *row = json_object();
	json_set_text(row, "type", kv_event_type_name(event->type));
	if (event->key.size > 0)
		json_set_bytes(row, "key", ctl_bytes(event->key));
	if (has_value(ctl, event))
		json_set_value(row, "value", "value_type", type, ctl_bytes(event->value));
	else if (type != KV_TYPE_STRING)
		json_set_text(row, "value_type", kv_type_name(type));
	if (event->key.size > 0) {
		char version[KV_VERSION_TEXT_SIZE];
		kv_version_format(event->version, version);
		json_set_text(row, "version", version);
	}
	if (event->expires_ms != 0 && event->type == KV_EVENT_PUT)
		json_set_number(row, "expires_ms", event->expires_ms);
	json_set_text(row, "cursor", cursor);
	output_one(ctl->args.output, columns, has_value(ctl, event) ? 3 : event->key.size > 0 ? 2 : 1, row);
	return fflush(stdout) == 0 ? GO_ON : 1;
}

/** The variables of COMMAND. They are passed in a copy of the environment, which the library's thread may be reading. */
static char **make_environment(const struct kv_event *event, const char *cursor, struct buf *texts)
{
	char version[KV_VERSION_TEXT_SIZE] = "";
	struct slice key = ctl_bytes(event->key);
	if (key.size > 0)
		kv_version_format(event->version, version);
	buf_printf(texts, "KVCTL_WATCH_TYPE=%s%cKVCTL_WATCH_VERSION=%s%cKVCTL_WATCH_CURSOR=%s%c",
		   kv_event_type_name(event->type), 0, version, 0, cursor, 0);
	bool has_nul = key.size > 0 && memchr(key.data, 0, key.size);
	buf_append_str(texts, has_nul ? "KVCTL_WATCH_KEY_B64=" : "KVCTL_WATCH_KEY=");
	if (has_nul)
		base64_encode(texts, key);
	else
		buf_append_slice(texts, key);
	buf_append_u8(texts, 0);

	enum { OWN_COUNT = 4 };
	size_t inherited = 0, count = 0;
	while (environ[inherited])
		inherited++;
	char **all = xcalloc(inherited + OWN_COUNT + 1, sizeof *all);
	for (char *text = (char *)texts->data; count < OWN_COUNT; text += strlen(text) + 1)
		all[count++] = text;
	for (size_t i = 0; i < inherited; i++) {
		if (strncmp(environ[i], "KVCTL_WATCH_", strlen("KVCTL_WATCH_")) != 0)
			all[count++] = environ[i];
	}
	return all;
}

/** Starts ARGV with INPUT on its standard input. Returns 0 or an errno. */
static int spawn(char *const *argv, char *const *environment, struct slice input, struct job *job)
{
	errno = ENOSPC; /* what a short write means */
	int fd = memfd_create("value", MFD_CLOEXEC);
	if (fd < 0)
		return errno;
	int failure = input.size == 0 || pwrite(fd, input.data, input.size, 0) == (ssize_t)input.size ? 0 : errno;
	const struct job_options options = {.argv = argv,
					    .environment = environment,
					    .input_fd = fd,
					    .lease = JOB_NO_LEASE,
					    .linger_us = LINGER_MS * USEC_PER_MSEC,
					    .may_leave_processes = true};
	if (failure == 0 && !job_start(job, &options))
		failure = errno;
	close(fd);
	return failure;
}

static int run_command(const struct ctl *ctl, const struct kv_event *event, enum kv_type type, const char *cursor)
{
	CLEANUP(buf_release) struct buf texts = BUF_INIT;
	CLEANUP(free_ptr) char **environment = make_environment(event, cursor, &texts);
	CLEANUP(free_ptr) char **argv = xcalloc((size_t)ctl->operand_count + 1, sizeof *argv);
	memcpy(argv, ctl->operands + command_start(ctl),
	       (size_t)(ctl->operand_count - command_start(ctl)) * sizeof *argv);
	struct job job;
	CLEANUP(buf_release) struct buf described = BUF_INIT;
	if (type != KV_TYPE_STRING && has_value(ctl, event))
		collection_text_describe((enum value_type)type, ctl_bytes(event->value), &described);
	int failure = spawn(argv, environment, described.size > 0 ? buf_slice(&described) : ctl_bytes(event->value),
			    &job);
	if (failure != 0) {
		ctl_say(ctl, "cannot run %s: %s", argv[0], strerror(failure));
		return failure == ENOENT ? 127 : 126;
	}
	while (!job_wait(&job, LOOK_MS))
		continue;
	int code = job_finish(&job);

	/* Many programs exit with 0 when they are told to stop, whether or not their work is done. */
	if (job.stopped) {
		ctl_say(ctl, "%s was interrupted, so the watch stops before this event", argv[0]);
		return INTERRUPT_EXIT_CODE;
	}
	if (code != 0)
		ctl_say(ctl, "%s failed with exit code %d, so the watch stops before this event", argv[0], code);
	return code == 0 ? GO_ON : code;
}

static int advance(struct follower *f, struct slice cursor)
{
	const char *path = f->ctl->args.cursor_file;
	struct error err;
	if (slice_equal(cursor, buf_slice(&f->cursor)))
		return GO_ON;
	buf_clear(&f->cursor);
	buf_append_slice(&f->cursor, cursor);
	if (!path || cursor_file_save(path, cursor, &err) == KV_OK)
		return GO_ON;
	ctl_say(f->ctl, "%s", err.message);
	return 1;
}

static int take_event(struct follower *f, const struct kv_event *event)
{
	const struct ctl *ctl = f->ctl;
	int code = GO_ON;
	if (event->type != KV_EVENT_PROGRESS) {
		CLEANUP(buf_release) struct buf cursor = BUF_INIT;
		base64_encode(&cursor, ctl_bytes(event->cursor));
		code = (has_command(ctl) ? run_command : print_event)(ctl, event, kv_watch_type(f->watch),
								      buf_cstr(&cursor));
		f->event_us = clock_mono_us();
	}
	f->changes += event->key.size > 0;
	return code == GO_ON ? advance(f, ctl_bytes(event->cursor)) : code;
}

/** The last page of a listing has `synced` on top of its keys, and only that event moves the cursor past them. */
static int take_up_to_limit(struct follower *f, const struct kv_event *event)
{
	bool ends_page = !slice_equal(ctl_bytes(event->cursor), buf_slice(&f->cursor));
	int code = take_event(f, event);
	if (code != GO_ON || f->ctl->args.limit == 0 || f->changes < f->ctl->args.limit)
		return code;
	struct kv_event next;
	if (!ends_page && kv_watch_next(f->watch, 0, &next, NULL) == KV_OK && next.type == KV_EVENT_SYNCED)
		code = take_event(f, &next);
	return code == GO_ON ? 0 : code;
}

/* ---- The watch ---- */

static void report_outage(struct follower *f, const char *why)
{
	if (f->in_outage && !f->out_of_touch)
		ctl_say(f->ctl, "%s", why);
	f->out_of_touch = f->in_outage;
}

/** An event alone does not end an outage, because the keys that have a quorum go on. The reason for one comes with the next wait. */
static void take_outage(struct follower *f, enum kv_event_type type)
{
	f->in_outage = type == KV_EVENT_UNAVAILABLE;
	if (!f->in_outage && f->out_of_touch)
		ctl_say(f->ctl, "the watch has resumed");
	f->out_of_touch = false;
}

static int step(struct follower *f)
{
	const struct ctl *ctl = f->ctl;
	struct kv_event event;
	struct kv_error err;
	if (interrupt_pending())
		return INTERRUPT_EXIT_CODE;
	enum kv_status status = kv_watch_next(f->watch, LOOK_MS, &event, &err);
	f->dropped = status == KV_REFUSED;
	if (status != KV_OK && status != KV_DEADLINE && status != KV_UNAVAILABLE)
		return ctl_fail(ctl, NULL, &err);
	if (status == KV_OK && (event.type == KV_EVENT_UNAVAILABLE || event.type == KV_EVENT_RESUMED)) {
		take_outage(f, event.type);
		return GO_ON;
	}

	report_outage(f, status == KV_OK ? "some keys have no quorum, and their events wait; see 'kvctl status'"
					 : err.message);
	if (status == KV_OK)
		return take_up_to_limit(f, &event);
	if (ctl->args.within_ms == 0 || (clock_mono_us() - f->event_us) / USEC_PER_MSEC < ctl->args.within_ms)
		return GO_ON;
	ctl_say(ctl, "no event within %s", ctl->args.texts[FLAG_WITHIN]);
	return ctl_exit_code(&err);
}

static int read_cursor(struct follower *f)
{
	const struct args *args = &f->ctl->args;
	struct error err;
	if (args->cursor && args->cursor_file)
		return ctl_usage(f->ctl, "give either --cursor or --cursor-file");
	if (args->cursor && (!*args->cursor || !base64_decode(&f->cursor, slice_str(args->cursor))))
		return ctl_usage(f->ctl, "--cursor needs a cursor printed by an earlier watch");
	if (!args->cursor_file || cursor_file_load(args->cursor_file, &f->cursor, &err) == KV_OK)
		return GO_ON;
	ctl_say(f->ctl, "%s", err.message);
	return err.status == KV_INVALID ? 2 : 1;
}

static int establish(struct follower *f)
{
	struct ctl *ctl = f->ctl;
	const struct args *args = &ctl->args;
	struct kv_error err;
	struct kv_watch_options options = KV_WATCH_OPTIONS_INIT;
	options.bucket = args->bucket;
	options.prefix = kv_slice_str(command_start(ctl) > 0 ? ctl->operands[0] : args->prefix);
	options.cursor = ctl_slice(buf_slice(&f->cursor));
	options.timeout_ms = ctl_timeout_ms(ctl);
	options.one_key = args->one_key;
	options.initial = args->initial;
	options.keys_only = args->keys_only;
	options.progress = true;
	options.outages = true;
	/* Only a whole page moves the cursor, so a run that stops at --limit must get through one. */
	options.page_items = has_command(ctl) ? COMMAND_PAGE_ITEMS : PAGE_ITEMS;
	if (args->limit != 0)
		options.page_items = (uint32_t)MIN(args->limit, (uint64_t)options.page_items);
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (kv_watch_open(ctl->client, &options, &f->watch, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	interrupt_defer();
	interrupt_on_terminate();
	ctl_say(ctl, "waiting for changes");
	f->event_us = clock_mono_us();
	return GO_ON;
}

int cmd_watch(struct ctl *ctl)
{
	struct follower f = {.ctl = ctl};
	if (ctl->operand_count < command_start(ctl))
		return ctl_usage(ctl, "missing argument");
	if (args_given(&ctl->args, FLAG_PREFIX) && ctl->args.one_key)
		return ctl_usage(ctl, "give either --prefix, or --key with the key as the argument");
	if (ctl->operand_count - ctl->args.after_dashes > command_start(ctl))
		return ctl_usage(ctl, "unexpected argument \"%s\": a watch has one prefix; put -- before a command",
				 ctl->operands[command_start(ctl)]);
	int code = read_cursor(&f);
	if (code == GO_ON)
		code = establish(&f);
	while (code == GO_ON)
		code = step(&f);
	if (f.watch && !f.dropped && f.cursor.size > 0 && !ctl->args.cursor_file) {
		CLEANUP(buf_release) struct buf text = BUF_INIT;
		base64_encode(&text, buf_slice(&f.cursor));
		ctl_say(ctl, "continue with --cursor %s", buf_cstr(&text));
	}
	kv_watch_close(f.watch);
	buf_release(&f.cursor);
	return code;
}
