/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/objstore/s3_process.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/objstore/backoff.h"
#include "cli/objstore/limits.h"
#include "cli/text/child.h"
#include "cli/text/interrupt.h"
#include "cli/text/words.h"

enum { WAKE_MS = 10 };

/** Returns an errno. */
static int start(char **words, pid_t *ret_pid, int *ret_fd)
{
	int ends[2];
	if (pipe2(ends, O_CLOEXEC) != 0)
		return errno;
	fcntl(ends[0], F_SETFL, O_NONBLOCK);
	int failure = child_start(&(struct child_options){.argv = words, .output_fd = ends[1]}, ret_pid);
	close(ends[1]);
	if (failure != 0)
		close(ends[0]);
	*ret_fd = ends[0];
	return failure;
}

/** Reaps PID. It does not wait for the end of the pipe, which a daemon that the program has started may keep open. NULL: success. */
static const char *collect(pid_t pid, int fd, struct buf *out)
{
	KV_ASSERT(pid > 0);
	usec_t until_us = clock_mono_us() + S3_CREDENTIALS_PROCESS_MS * USEC_PER_MSEC;
	do {
		char chunk[BUFSIZ];
		int code = child_poll(pid);
		for (ssize_t got;
		     out->size <= S3_CREDENTIALS_SIZE_MAX && (got = read(fd, chunk, sizeof chunk)) > 0;)
			buf_append(out, chunk, (size_t)got);
		if (code != CHILD_RUNS)
			return code == 0 ? NULL : "failed";
	} while (out->size <= S3_CREDENTIALS_SIZE_MAX && clock_mono_us() < until_us && backoff_sleep(WAKE_MS));
	child_kill(pid);
	return out->size > S3_CREDENTIALS_SIZE_MAX ? "printed too much" : "did not finish in time";
}

enum kv_status s3_process_run(const char *command, struct buf *out, struct error *err)
{
	CLEANUP(words_release) struct words words = {0};
	CLEANUP(buf_release) struct buf why = BUF_INIT;
	pid_t pid = -1;
	int fd = -1;
	if (!words_split(&words, command, &why) || words.count == 0)
		return error_set(err, KV_INVALID, "credential_process is not a command; check its quotes");
	int failure = start(words.list, &pid, &fd);
	if (failure != 0)
		return error_set(err, KV_INVALID, "cannot start credential_process %.80s: %s", words.list[0],
				 strerror(failure));
	const char *fault = collect(pid, fd, out);
	close(fd);
	if (!fault)
		return KV_OK;
	return error_set(err, interrupt_pending() ? KV_CLOSED : KV_DENIED,
			 "credential_process %.80s %s; try it by hand", words.list[0], fault);
}
