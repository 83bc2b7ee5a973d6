/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A command that may run only while a lease lasts: the COMMAND of `kvctl lock` and `elect`.
 *
 * The command gets a process group of its own, and the job is over only when that group is empty. Three things end the group in
 * time: kvctl, a watchdog process (job_guard.h) if kvctl is dead or stopped, and the kernel if both are killed, by way of a pipe
 * whose closing raises SIGKILL. A process that leaves the group (setsid, a shell's job control) is not followed.
 *
 * kvctl does for the group what a shell does for a job: it passes signals on, lends it the terminal, and stops and continues with
 * it. One job at a time, on the one thread that takes signals.
 */
#ifndef KV_CLI_JOB_H
#define KV_CLI_JOB_H

#include <signal.h>

#include "cli/data/job_guard.h"

struct job {
	bool expired; /* read-only: the lease ran out or was revoked while the group was running */

	/* Private. */
	pid_t group; /* also the ID of the command's first process */
	struct job_lease lease;
	struct job_guard guard;
	usec_t linger_us, linger_until_us;
	int signal_fd, terminal_fd, tripwire_fd;
	sigset_t mask_before;
	bool has_terminal;   /* lent to the group */
	bool wants_terminal; /* whenever kvctl is in the foreground */
	bool suspended;      /* by job control; kvctl is to continue it */
	bool terminated;     /* the group was sent SIGTERM */
	bool killed;         /* and SIGKILL */
	bool interrupted;    /* kvctl got SIGINT or SIGTERM */
	bool pass_interrupt; /* Ctrl-C ended the command */
	int exit_code;       /* -1: the first process runs */
};

/**
 * Starts ARGV, searched in PATH. What the first process leaves running gets SIGTERM, and SIGKILL after LINGER_US. False: errno
 * says why, and nothing runs.
 */
MUST_USE bool job_start(struct job *job, char *const *argv, struct job_lease lease, usec_t linger_us);

/** Replaces the lease, unless it has expired. A `term_us` in the past revokes it. */
void job_set_lease(struct job *job, struct job_lease lease);

/** Looks after the job for up to MS milliseconds. True: no process of the group is left. */
MUST_USE bool job_wait(struct job *job, uint64_t ms);

/** After job_wait has returned true: takes the terminal back and frees everything. Returns the exit code as a shell would. */
int job_finish(struct job *job);

#endif
