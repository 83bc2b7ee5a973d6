/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/redis/redis_dump.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include "cli/redis/redis_info.h"
#include "cli/text/child.h"
#include "cli/text/interrupt.h"
#include "cli/text/rows_input.h"

enum { POLL_MS = 20, TMPDIR_SIZE_MAX = 70 /* the path of a socket is short */ };

#define DATABASES "4096"

bool redis_dump_is(int fd)
{
	uint8_t start[ROWS_DUMP_MAGIC_SIZE];
	return pread(fd, start, sizeof start, 0) == sizeof start &&
	       rows_is_redis_dump(slice_of(start, sizeof start));
}

/** The caller frees it. */
static char *path_of(struct redis_dump *dump, const char *name)
{
	struct buf path = BUF_INIT;
	buf_printf(&path, "%s/%s", buf_cstr(&dump->dir), name);
	buf_cstr(&path);
	return (char *)path.data;
}

/** Returns 0 or an errno. */
static int start(struct redis_dump *dump, const char *program, int fd)
{
	CLEANUP(free_ptr) char *log_path = path_of(dump, "log");
	int log = open(log_path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (log < 0)
		return errno;

	const char *const argv[] = {program,
				    "--port",
				    "0",
				    "--unixsocket",
				    dump->url.host,
				    "--dir",
				    buf_cstr(&dump->dir),
				    "--save",
				    "",
				    "--databases",
				    DATABASES,
				    NULL};
	const struct child_options options = {.argv = (char *const *)(uintptr_t)argv,
					      .input_fd = fd,
					      .output_fd = log,
					      .error_fd = log,
					      .has_own_group = true};
	int failure = child_start(&options, &dump->pid);
	close(log);
	return failure;
}

static bool is_ready(const struct redis_dump *dump)
{
	CLEANUP(redis_link_release) struct redis_link link = {0};
	CLEANUP(redis_info_release) struct redis_info info = {0};
	struct error why;
	return redis_link_open(&link, &dump->url, &why) == KV_OK && redis_info_read(&info, &link, &why) == KV_OK;
}

/** Quotes the first warning that is no advice on the machine. */
static void explain_exit(struct redis_dump *dump, const char *program, struct error *err)
{
	CLEANUP(free_ptr) char *path = path_of(dump, "log"), *line = NULL;
	FILE *log = fopen(path, "re");
	const char *reason = NULL;
	bool initialized = false;
	for (size_t room = 0; log && !reason && getline(&line, &room, log) > 0;) {
		reason = initialized && !strstr(line, "WARNING") ? strstr(line, " # ") : NULL;
		initialized |= strstr(line, "Server initialized") != NULL;
	}
	reason = reason ? reason + strlen(" # ") : "it exited";
	(void)error_set(
		err, KV_INVALID,
		"%s cannot read this dump (%.*s); it must be whole, and the server as new as the one that wrote it",
		program, (int)MIN(strcspn(reason, "\n"), (size_t)110), reason);
	if (log)
		fclose(log);
}

/** Leaves ERR as it is if PROGRAM is not installed. */
static bool try_server(struct redis_dump *dump, const char *program, int fd, struct error *err)
{
	int failure = start(dump, program, fd);
	if (failure != 0) {
		/* EACCES may be that of any directory in PATH. */
		if (failure != ENOENT && failure != EACCES)
			(void)error_set(err, KV_IO, "cannot start %s: %s", program, strerror(failure));
		return false;
	}
	for (; child_poll(dump->pid) == CHILD_RUNS; poll(NULL, 0, POLL_MS)) {
		if (interrupt_pending() || is_ready(dump))
			return true;
	}
	dump->pid = 0;
	explain_exit(dump, program, err);
	return false;
}

enum kv_status redis_dump_serve(struct redis_dump *dump, int fd, struct error *err)
{
	const char *parent = getenv("TMPDIR");
	if (!parent || *parent != '/' || strlen(parent) > TMPDIR_SIZE_MAX)
		parent = "/tmp";
	buf_printf(&dump->dir, "%s/kvctl-dump-XXXXXX", parent);
	buf_cstr(&dump->dir);
	if (!mkdtemp((char *)dump->dir.data))
		return error_set(err, KV_IO, "cannot create a directory in %s: %s; set TMPDIR", parent,
				 strerror(errno));
	dump->url = (struct redis_url){.host = path_of(dump, "socket"), .is_private = true};
	CLEANUP(free_ptr) char *link = path_of(dump, "dump.rdb");
	/* A server that finds no file would start empty. */
	if (access("/proc/self/fd", X_OK) != 0 || symlink("/proc/self/fd/0", link) != 0)
		return error_set(err, KV_IO, "cannot link %s to /proc/self/fd: %s", link, strerror(errno));
	(void)error_set(
		err, KV_UNSUPPORTED,
		"reading a Redis dump needs redis-server or valkey-server in PATH. Install one, or start one "
		"on this file elsewhere and run 'kvctl load redis://HOST --all-databases'");
	if (!try_server(dump, "redis-server", fd, err) && !try_server(dump, "valkey-server", fd, err))
		return err->status;
	return interrupt_pending() ? error_set(err, KV_CLOSED, "interrupted") : KV_OK;
}

void redis_dump_release(struct redis_dump *dump)
{
	static const char *const names[] = {"dump.rdb", "log", "socket", ""};
	if (dump->pid > 0)
		child_kill(dump->pid);
	for (size_t i = 0; dump->url.host && i < ARRAY_SIZE(names); i++) {
		CLEANUP(free_ptr) char *path = path_of(dump, names[i]);
		remove(path);
	}
	redis_url_release(&dump->url);
	buf_release(&dump->dir);
}
