/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A user's command, which may run only while kvctl lives and a lease lasts: the COMMAND of `kvctl lock`, `elect` and `watch`.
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

#define JOB_NO_LEASE ((struct job_lease){USEC_NEVER, USEC_NEVER})

struct job_options {
	char *const *argv;        /* the program is searched in PATH */
	char *const *environment; /* NULL: kvctl's */
	int input_fd;             /* 0: kvctl's */
	struct job_lease lease;

	/* When the first process or kvctl has ended, the group gets SIGTERM, and this much later SIGKILL. */
	usec_t linger_us;
	bool may_leave_processes; /* unless the first process succeeds and nobody has asked it to stop */
};

struct job {
	bool expired; /* read-only: the lease ran out or was revoked while the group was running */
	bool stopped; /* read-only: kvctl got a signal that asks it to end */

	/* Private. */
	pid_t group; /* also the ID of the command's first process */
	struct job_lease lease;
	struct job_guard guard;
	usec_t linger_us, linger_until_us;
	int signal_fd, terminal_fd, tripwire_fd;
	int trigger_fd; /* the reading end of the tripwire */
	sigset_t mask_before;
	bool may_leave_processes;
	bool is_released;    /* what is left of the group may run on */
	bool has_terminal;   /* lent to the group */
	bool wants_terminal; /* whenever kvctl is in the foreground */
	bool suspended;      /* by job control; kvctl is to continue it */
	bool terminated;     /* the group was sent SIGTERM */
	bool killed;         /* and SIGKILL */
	bool interrupted;    /* kvctl got SIGINT or SIGTERM */
	bool pass_interrupt; /* Ctrl-C ended the command */
	int exit_code;       /* -1: the first process runs */
};

/** False: errno says why, and nothing runs. */
MUST_USE bool job_start(struct job *job, const struct job_options *options);

/** Replaces the lease, unless it has expired. A `term_us` in the past revokes it. */
void job_set_lease(struct job *job, struct job_lease lease);

/** Looks after the job for up to MS milliseconds. True: no process of the group is left, or those may stay. */
MUST_USE bool job_wait(struct job *job, uint64_t ms);

/** After job_wait has returned true: takes the terminal back and frees everything. Returns the exit code as a shell would. */
int job_finish(struct job *job);

#endif
