/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A watchdog process that ends a process group before a lease runs out. kvctl cannot promise that itself: it may be killed,
 * stopped, or waiting for the cluster.
 *
 * The guard reads the lease from a pipe, again after each renewal. It sends SIGTERM at `term_us`, or as soon as the pipe is
 * closed. It sends SIGKILL at `kill_us`, or `linger_us` after the pipe is closed. It has a process group and a name of its own and blocks
 * all signals, so that what is aimed at kvctl misses it.
 */
#ifndef KV_CLI_JOB_GUARD_H
#define KV_CLI_JOB_GUARD_H

#include <sys/types.h>

#include "base/types.h"

/** Times of the monotonic clock; term_us <= kill_us. */
struct job_lease {
	usec_t term_us, kill_us;
};

struct job_guard {
	pid_t pid; /* private, all */
	int fd;
};

/** Starts the guard of GROUP. Of the caller's descriptors it keeps only KEEP_FD open. False: errno says why. */
MUST_USE bool job_guard_start(struct job_guard *guard, pid_t group, struct job_lease lease, usec_t linger_us,
			      int keep_fd);

/** Replaces the lease. Never blocks. */
void job_guard_update(struct job_guard *guard, struct job_lease lease);

/** Ends the guard and waits for it. The group gets no further signal. */
void job_guard_stop(struct job_guard *guard);

#endif
