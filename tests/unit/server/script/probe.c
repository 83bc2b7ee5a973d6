/* SPDX-License-Identifier: Apache-2.0 */
/*
 * probe ATTEMPT: confines itself as kvd-script does, and then makes one system call that a script must not make. Exits
 * with 0 if the call is refused, and with 1 if it is not.
 * probe without-seccomp PROGRAM: runs PROGRAM as on a kernel without seccomp filters.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "server/script/helper/confine.h"
#include "server/script/script_limits.h"

enum { EXIT_BROKEN = 2 };

static int run_without_seccomp(char **argv)
{
	struct sock_filter filter[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_prctl, 0, 3),
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[0])),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, PR_SET_SECCOMP, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EINVAL),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};
	struct sock_fprog program = {.len = ARRAY_SIZE(filter), .filter = filter};
	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
	    prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program, 0, 0) == 0)
		execv(argv[0], argv);
	return EXIT_BROKEN;
}

static bool is_refused(const char *attempt, char *self, pid_t pid)
{
	int pair[2];
	if (strcmp(attempt, "file") == 0)
		return open(self, O_RDONLY) < 0 && errno == EPERM;
	if (strcmp(attempt, "socket") == 0)
		return socket(AF_INET, SOCK_STREAM, 0) < 0 && errno == EPERM;
	if (strcmp(attempt, "memory") == 0)
		return mmap(NULL, SCRIPT_ADDRESS_SPACE_MAX, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1,
			    0) == MAP_FAILED;
	static char page[1];
	if (strcmp(attempt, "advice") == 0)
		return madvise(page, sizeof page, MADV_HUGEPAGE) != 0 && errno == ENOSYS;
	if (strcmp(attempt, "protect") == 0)
		return mprotect(page, sizeof page, PROT_READ) != 0 && errno == ENOSYS;
	if (strcmp(attempt, "reserve") == 0)
		return mmap(NULL, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) == MAP_FAILED && errno == EPERM;
	if (strcmp(attempt, "other") == 0)
		return syscall(SYS_getppid) < 0 && errno == ENOSYS;
	if (strcmp(attempt, "unprotect") == 0)
		return mprotect(page, sizeof page, PROT_READ | PROT_EXEC) != 0;
	if (strcmp(attempt, "code") == 0)
		return mmap(NULL, 1, PROT_READ | PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) == MAP_FAILED;
	if (strcmp(attempt, "socketpair") == 0)
		return socketpair(AF_UNIX, SOCK_STREAM, 0, pair) != 0;
	if (strcmp(attempt, "exec") == 0)
		return execv(self, (char *[]){self, NULL}) != 0;
	if (strcmp(attempt, "fork") == 0)
		return fork() < 0;
	if (strcmp(attempt, "signal") == 0)
		return kill(pid, 0) != 0;
	if (strcmp(attempt, "limit") == 0)
		return setrlimit(RLIMIT_CORE, &(struct rlimit){0}) != 0;
	_exit(EXIT_BROKEN);
}

int main(int argc, char **argv)
{
	if (argc == 3 && strcmp(argv[1], "without-seccomp") == 0)
		return run_without_seccomp(argv + 2);
	pid_t pid = getpid();
	if (argc != 2 || confine_process())
		_exit(EXIT_BROKEN);
	_exit(is_refused(argv[1], argv[0], pid) ? 0 : 1);
}
