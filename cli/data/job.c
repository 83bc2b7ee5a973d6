/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/job.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/text/child.h"
#include "cli/text/interrupt.h"

enum {
	POLL_MS = 50, /* while waiting for something that raises no signal */
	WAIT_MAX_MS = 60000,
	TRIPWIRE_FD_MIN = 100, /* in the command: clear of the numbers that scripts redirect */
};

static const int taken_signals[] = {SIGHUP,   SIGINT,  SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2,
				    SIGWINCH, SIGTSTP, SIGTTIN, SIGTTOU, SIGCONT, SIGCHLD};

/* ---- The terminal ---- */

static bool is_in_foreground(const struct job *job)
{
	return job->terminal_fd >= 0 && tcgetpgrp(job->terminal_fd) == getpgrp();
}

static void take_terminal(struct job *job)
{
	if (job->has_terminal)
		tcsetpgrp(job->terminal_fd, getpgrp());
	job->has_terminal = false;
}

/* Stops kvctl's own process group, so that the shell sees a stopped job. Returns when it is continued. */
static void stop_self(int number)
{
	sigset_t one;
	sigemptyset(&one);
	sigaddset(&one, number);
	kill(0, number);
	pthread_sigmask(SIG_UNBLOCK, &one, NULL);
	pthread_sigmask(SIG_BLOCK, &one, NULL);
}

static void command_stopped(struct job *job, int number)
{
	if (number == SIGSTOP && !job->has_terminal)
		return; /* not job control: whoever stopped it continues it */
	bool for_terminal = number == SIGTTIN || number == SIGTTOU;
	job->suspended = true;
	job->wants_terminal |= for_terminal;
	if (for_terminal && is_in_foreground(job))
		return;
	take_terminal(job);
	if (job->terminal_fd >= 0)
		stop_self(for_terminal ? number : SIGTSTP);
}

static void resume(struct job *job)
{
	if (job->wants_terminal && is_in_foreground(job))
		job->has_terminal = tcsetpgrp(job->terminal_fd, job->group) == 0;
	if (job->suspended)
		kill(-job->group, SIGCONT);
	job->suspended = false;
}

/* ---- Starting ---- */

/* The kernel kills the group when the last writer of the pipe is gone: kvctl and its guard. The command inherits the reading end. */
static void arm_tripwire(int fd)
{
	fcntl(fd, F_SETOWN, -getpid());
	fcntl(fd, F_SETSIG, SIGKILL);
	fcntl(fd, F_SETFL, O_ASYNC);
	if (fcntl(fd, F_DUPFD, TRIPWIRE_FD_MIN) < 0)
		fcntl(fd, F_SETFD, 0);
}

/* In the command's process, which has its own group by now. */
static void prepare_command(void *arg)
{
	const struct job *job = arg;
	arm_tripwire(job->trigger_fd);
	if (job->has_terminal)
		tcsetpgrp(job->terminal_fd, getpid());
	sigprocmask(SIG_SETMASK, &job->mask_before, NULL);
}

/* Returns 0 or an errno. Sets job->group if there is a process to wait for. */
static int spawn(struct job *job, const struct job_options *options)
{
	int tripwire[2];
	if (pipe2(tripwire, O_CLOEXEC) != 0)
		return errno;
	job->trigger_fd = tripwire[0];
	job->tripwire_fd = tripwire[1];

	const struct child_options child = {.argv = options->argv,
					    .environment = options->environment,
					    .input_fd = options->input_fd,
					    .has_own_group = true,
					    .guard = prepare_command,
					    .arg = job};
	int failed = child_start(&child, &job->group);
	if (failed == 0 && !job_guard_start(&job->guard, job->group, job->lease, job->linger_us, job->tripwire_fd))
		failed = errno;
	return failed;
}

bool job_start(struct job *job, const struct job_options *options)
{
	*job = (struct job){.lease = options->lease,
			    .linger_us = options->linger_us,
			    .linger_until_us = USEC_NEVER,
			    .may_leave_processes = options->may_leave_processes,
			    .tripwire_fd = -1,
			    .trigger_fd = -1,
			    .exit_code = -1};
	sigset_t taken;
	sigemptyset(&taken);
	for (size_t i = 0; i < ARRAY_SIZE(taken_signals); i++)
		sigaddset(&taken, taken_signals[i]);
	pthread_sigmask(SIG_BLOCK, &taken, &job->mask_before);
	/* Orphans become ours, so that their end is seen even where process 1 reaps nobody. */
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	job->terminal_fd = open("/dev/tty", O_RDWR | O_CLOEXEC | O_NONBLOCK);
	/* In a pipeline the other commands may need the terminal too: there it is lent only when the command asks for it. */
	job->wants_terminal = isatty(options->input_fd) && isatty(STDOUT_FILENO);
	job->has_terminal = job->wants_terminal && is_in_foreground(job);
	job->signal_fd = signalfd(-1, &taken, SFD_NONBLOCK | SFD_CLOEXEC);
	int failed = job->signal_fd < 0 ? errno : spawn(job, options);
	if (!failed)
		return true;
	if (job->group > 0) {
		kill(-job->group, SIGKILL);
		child_wait(job->group);
	}
	job_finish(job);
	errno = failed;
	return false;
}

/* ---- Running ---- */

/* SIGCONT, because a stopped process would not act on the signal. */
static void ask_to_end(struct job *job, int number)
{
	kill(-job->group, number);
	kill(-job->group, SIGCONT);
	job->terminated |= number == SIGTERM;
}

static void kill_group(struct job *job)
{
	kill(-job->group, SIGKILL);
	job->killed = true;
}

static bool asks_to_stop(int number)
{
	if (number != SIGHUP && number != SIGQUIT)
		return number == SIGINT || number == SIGTERM;

	/* A blocked signal arrives even if it is ignored, as under nohup. */
	struct sigaction action;
	return sigaction(number, NULL, &action) != 0 || action.sa_handler != SIG_IGN;
}

static void take_signal(struct job *job, int number)
{
	job->stopped |= asks_to_stop(number);
	switch (number) {
	case SIGINT:
	case SIGTERM:
		if (job->interrupted) { /* as everywhere in kvctl, the second one ends it at once */
			job->exit_code = INTERRUPT_EXIT_CODE;
			kill_group(job);
		}
		job->interrupted = true;
		ask_to_end(job, number);
		return;
	case SIGHUP:
	case SIGQUIT:
		ask_to_end(job, number);
		return;
	case SIGTTIN:
	case SIGTTOU: /* another command of kvctl's pipeline needs the terminal */
		if (job->has_terminal) {
			job->wants_terminal = false;
			take_terminal(job);
			kill(0, SIGCONT);
		}
		return;
	case SIGCHLD:
	case SIGCONT:
		return;
	default:
		kill(-job->group, number);
	}
}

static void command_ended(struct job *job, int status)
{
	if (job->exit_code < 0)
		job->exit_code = child_exit_code(status);
	job->linger_until_us = clock_mono_us() + job->linger_us;
	/* Ctrl-C went to the group alone; a script that runs kvctl expects to get it too. */
	job->pass_interrupt =
		job->has_terminal && !job->interrupted && WIFSIGNALED(status) && WTERMSIG(status) == SIGINT;

	job->is_released = job->may_leave_processes && job->exit_code == 0 && !job->stopped;
	if (!job->terminated && !job->is_released)
		ask_to_end(job, SIGTERM);
}

static void reap(struct job *job)
{
	int status;
	pid_t pid;
	while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
		if (pid == job->group && WIFSTOPPED(status))
			command_stopped(job, WSTOPSIG(status));
		else if (pid == job->group)
			command_ended(job, status);
	}
}

static bool is_over(const struct job *job)
{
	if (job->linger_until_us == USEC_NEVER)
		return false;
	if (job->is_released || (kill(-job->group, 0) != 0 && errno == ESRCH))
		return true;
	/* What remains after SIGKILL and is not ours to wait for is a zombie of a parent that left the group. */
	siginfo_t info;
	return job->killed && waitid(P_PGID, (id_t)job->group, &info, WEXITED | WNOHANG | WNOWAIT) != 0;
}

/* Returns when it has to look again. The guard sends the lease's SIGTERM, so that the command gets only one. */
static usec_t enforce(struct job *job, usec_t now_us)
{
	job->expired |= now_us >= job->lease.term_us;
	job->terminated |= job->expired;
	if (now_us >= MIN(job->lease.kill_us, job->linger_until_us))
		kill_group(job);
	bool ending = job->expired || job->linger_until_us != USEC_NEVER;
	return ending ? now_us + POLL_MS * USEC_PER_MSEC : job->lease.term_us;
}

void job_set_lease(struct job *job, struct job_lease lease)
{
	job->expired |= clock_mono_us() >= job->lease.term_us;
	if (job->expired)
		return;
	job->lease = lease;
	job_guard_update(&job->guard, lease);
}

bool job_wait(struct job *job, uint64_t ms)
{
	usec_t now_us = clock_mono_us();
	usec_t left_ms = (enforce(job, now_us) - now_us) / USEC_PER_MSEC + 1;
	if (job->suspended) {
		/* Where kvctl cannot be stopped, a command that is refused the terminal stops again at once: do not spin. */
		poll(NULL, 0, is_in_foreground(job) ? 0 : POLL_MS);
		enforce(job, clock_mono_us());
	}
	resume(job);
	struct pollfd signalled = {.fd = job->signal_fd, .events = POLLIN};
	poll(&signalled, 1, (int)MIN(MIN(ms, left_ms), (uint64_t)WAIT_MAX_MS));
	enforce(job, clock_mono_us());
	struct signalfd_siginfo info;
	while (read(job->signal_fd, &info, sizeof info) == sizeof info)
		take_signal(job, (int)info.ssi_signo);
	reap(job);
	return is_over(job);
}

int job_finish(struct job *job)
{
	if (job->guard.pid > 0)
		job_guard_stop(&job->guard);
	take_terminal(job);
	if (job->pass_interrupt)
		kill(0, SIGINT);
	struct signalfd_siginfo info;
	while (read(job->signal_fd, &info, sizeof info) == sizeof info)
		job->stopped |= asks_to_stop((int)info.ssi_signo); /* nothing is left to pass it to */

	if (job->is_released)
		fcntl(job->trigger_fd, F_SETFL, 0); /* disarms the tripwire */
	const int fds[] = {job->signal_fd, job->terminal_fd, job->tripwire_fd, job->trigger_fd};
	for (size_t i = 0; i < ARRAY_SIZE(fds); i++) {
		if (fds[i] >= 0)
			close(fds[i]);
	}
	prctl(PR_SET_CHILD_SUBREAPER, 0);
	pthread_sigmask(SIG_SETMASK, &job->mask_before, NULL);
	return job->exit_code;
}
