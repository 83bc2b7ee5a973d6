/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/child.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static bool redirect(int from, int to)
{
	if (from == 0)
		return true;
	return from == to ? fcntl(to, F_SETFD, 0) == 0 : dup2(from, to) == to;
}

/** Runs in the child of a process with threads, so it makes system calls only. Returns an errno. */
static int become_program(const struct child_options *o, pid_t parent)
{
	if (o->has_own_group && setpgid(0, 0) != 0)
		return errno;

	signal(SIGPIPE, SIG_DFL);
	signal(SIGINT, SIG_DFL);
	signal(SIGTERM, SIG_DFL);
	if (o->guard)
		o->guard(o->arg);
	else if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent)
		return ESRCH;

	if (redirect(o->input_fd, STDIN_FILENO) && redirect(o->output_fd, STDOUT_FILENO) &&
	    redirect(o->error_fd, STDERR_FILENO))
		execvpe(o->program ? o->program : o->argv[0], o->argv, o->environment ? o->environment : environ);
	return errno;
}

int child_start(const struct child_options *options, pid_t *ret_pid)
{
	KV_ASSERT(options->argv[0] != NULL);
	int report[2];
	if (pipe2(report, O_CLOEXEC) != 0)
		return errno;

	pid_t parent = getpid(), pid = fork();
	if (pid == 0) {
		int reason = become_program(options, parent);
		(void)!write(report[1], &reason, sizeof reason);
		_exit(EXIT_FAILURE);
	}

	int failure = pid < 0 ? errno : 0;
	close(report[1]);
	while (pid > 0 && read(report[0], &failure, sizeof failure) < 0 && errno == EINTR)
		continue; /* nothing comes if exec succeeds */
	close(report[0]);

	if (failure == 0)
		*ret_pid = pid;
	else if (pid > 0)
		child_wait(pid);
	return failure;
}

int child_exit_code(int status)
{
	KV_ASSERT(WIFEXITED(status) || WIFSIGNALED(status));
	return WIFEXITED(status) ? WEXITSTATUS(status) : CHILD_SIGNALLED + WTERMSIG(status);
}

static int reap(pid_t pid, int flags)
{
	KV_ASSERT(pid > 0);
	int status = 0;
	pid_t found;
	do
		found = waitpid(pid, &status, flags);
	while (found < 0 && errno == EINTR);

	if (found < 0)
		return CHILD_UNKNOWN;
	return found == 0 ? CHILD_RUNS : child_exit_code(status);
}

int child_poll(pid_t pid) { return reap(pid, WNOHANG); }

int child_wait(pid_t pid) { return reap(pid, 0); }

void child_kill(pid_t pid)
{
	KV_ASSERT(pid > 0);
	kill(pid, SIGKILL);
	child_wait(pid);
}
