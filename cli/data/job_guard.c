/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/job_guard.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"

enum {
	ORPHAN_POLL_MS = 50, /* without kvctl: how often to look whether the group has ended */
	WAIT_MAX_MS = 60000,
};

/* Runs in the child of a process with threads, so it makes system calls only. */
static _Noreturn void watch(pid_t group, struct job_lease lease, usec_t linger_us, int fd)
{
	bool asked = false;
	for (;;) {
		struct job_lease next;
		ssize_t size = -1;
		while (fd >= 0 && (size = read(fd, &next, sizeof next)) == sizeof next)
			lease = next;
		usec_t now_us = clock_mono_us();
		if (size == 0) { /* kvctl is gone */
			fd = -1;
			lease.kill_us = MIN(lease.kill_us, now_us + linger_us);
		}
		if (now_us >= lease.kill_us) {
			kill(-group, SIGKILL);
			_exit(0);
		}
		if (!asked && (fd < 0 || now_us >= lease.term_us)) {
			asked = true;
			kill(-group, SIGTERM);
			kill(-group, SIGCONT);
		}
		if (fd < 0 && kill(-group, 0) != 0 && errno == ESRCH)
			_exit(0);
		usec_t left_ms = ((asked ? lease.kill_us : lease.term_us) - now_us) / USEC_PER_MSEC + 1;
		struct pollfd news = {.fd = fd, .events = POLLIN};
		poll(&news, 1, (int)MIN(left_ms, (usec_t)(fd < 0 ? ORPHAN_POLL_MS : WAIT_MAX_MS)));
	}
}

/* Whoever reads kvctl's output must see its end when kvctl and the command are gone. */
static void close_all_but(int one, int other)
{
	int last = MAX(one, other);
	for (int fd = 0; fd < last; fd++) {
		if (fd != one && fd != other)
			close(fd);
	}
	closefrom(last + 1);
}

bool job_guard_start(struct job_guard *guard, pid_t group, struct job_lease lease, usec_t linger_us, int keep_fd)
{
	KV_ASSERT(group > 1);
	KV_ASSERT(lease.term_us <= lease.kill_us);
	int ends[2];
	if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0)
		return false;
	pid_t pid = fork();
	if (pid == 0) {
		sigset_t all;
		sigfillset(&all);
		sigprocmask(SIG_SETMASK, &all, NULL);
		setpgid(0, 0);
		prctl(PR_SET_NAME, "kv-lock-guard");
		close_all_but(ends[0], keep_fd);
		watch(group, lease, linger_us, ends[0]);
	}
	int failed = errno;
	close(ends[0]);
	if (pid < 0) {
		close(ends[1]);
		errno = failed;
		return false;
	}
	setpgid(pid, pid); /* whichever of the two runs first */
	*guard = (struct job_guard){.pid = pid, .fd = ends[1]};
	return true;
}

void job_guard_update(struct job_guard *guard, struct job_lease lease)
{
	KV_ASSERT(lease.term_us <= lease.kill_us);
	(void)!write(guard->fd, &lease, sizeof lease); /* without a guard kvctl still enforces the lease itself */
}

void job_guard_stop(struct job_guard *guard)
{
	/* 0: it is still our child, so its ID is not another process's. */
	if (waitpid(guard->pid, NULL, WNOHANG) == 0) {
		kill(guard->pid, SIGKILL);
		while (waitpid(guard->pid, NULL, 0) < 0 && errno == EINTR)
			;
	}
	close(guard->fd);
}
