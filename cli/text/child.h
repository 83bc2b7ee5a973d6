/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Starts the programs that kvctl runs for itself or its user, and learns how they ended. A child begins with the default action for
 * the signals that kvctl handles or ignores, and does not outlive kvctl. cli/data/job.h adds what a shell does for a job.
 *
 * The thread that starts a child must last until the child has ended.
 */
#ifndef KV_CLI_TEXT_CHILD_H
#define KV_CLI_TEXT_CHILD_H

#include <sys/types.h>

#include "base/base.h"

enum {
	CHILD_SIGNALLED = 128, /* plus the signal: the exit code of a child that it ended, as in a shell */
	CHILD_UNKNOWN = 125,   /* the exit code of a child that could not be waited for */
	CHILD_RUNS = -1,
};

struct child_options {
	char *const *argv;                 /* the program is searched in PATH */
	const char *program;               /* NULL: argv[0] */
	char *const *environment;          /* NULL: kvctl's */
	int input_fd, output_fd, error_fd; /* 0: kvctl's */
	bool has_own_group;                /* so that the terminal's signals miss it */

	/* Runs in the child before exec, so it makes system calls only. It then answers for the child's end. May be NULL. */
	void (*guard)(void *arg);
	void *arg;
};

/** Returns 0, or the errno for which nothing runs. */
MUST_USE int child_start(const struct child_options *options, pid_t *ret_pid);

/** The exit code, or CHILD_RUNS. After an exit code PID is invalid. */
MUST_USE int child_poll(pid_t pid);

/** Waits for the exit code. */
int child_wait(pid_t pid);

/** Kills the child and waits for it. */
void child_kill(pid_t pid);

/** The exit code for a STATUS of waitpid that reports an end. */
int child_exit_code(int status);

#endif
