/* SPDX-License-Identifier: Apache-2.0 */
#include "server/script/helper/confine.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "server/script/script_limits.h"

#if defined(__x86_64__) && defined(__LP64__)
#define NATIVE_ARCH AUDIT_ARCH_X86_64
#elif defined(__aarch64__)
#define NATIVE_ARCH AUDIT_ARCH_AARCH64
#elif defined(__powerpc64__)
#define NATIVE_ARCH AUDIT_ARCH_PPC64LE
#elif defined(__riscv) && defined(__LP64__)
#define NATIVE_ARCH AUDIT_ARCH_RISCV64
#endif

#define LOAD(field)           BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define RETURN(action)        BPF_STMT(BPF_RET | BPF_K, action)
#define SKIP_UNLESS(value, n) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 0, n)
#define ALLOW(call)           SKIP_UNLESS(call, 1), RETURN(SECCOMP_RET_ALLOW)
#define DENY(call)            SKIP_UNLESS(call, 1), RETURN(SECCOMP_RET_ERRNO | EPERM)
#define KILL(call)            SKIP_UNLESS(call, 1), RETURN(SECCOMP_RET_KILL_PROCESS)

static bool install_filter(void)
{
#ifdef NATIVE_ARCH
	struct sock_filter filter[] = {
		LOAD(arch),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, NATIVE_ARCH, 1, 0),
		RETURN(SECCOMP_RET_KILL_PROCESS),
		LOAD(nr),
		ALLOW(SYS_read),
		ALLOW(SYS_write),
		ALLOW(SYS_brk),
		ALLOW(SYS_munmap),
		ALLOW(SYS_mremap),
		ALLOW(SYS_getrandom), /* malloc's first call */
		ALLOW(SYS_exit_group),
		ALLOW(SYS_restart_syscall),
		DENY(SYS_openat),
		DENY(SYS_socket),
		/* Only an exploit asks for these, so it does not get to try something else. */
		KILL(SYS_execve),
		KILL(SYS_execveat),
		KILL(SYS_clone),
		KILL(SYS_clone3),
		KILL(SYS_ptrace),
		KILL(SYS_kill),
		KILL(SYS_tgkill),
		KILL(SYS_socketpair),
		KILL(SYS_prlimit64),
		/* Memory for data only. */
		SKIP_UNLESS(SYS_mmap, 6),
		LOAD(args[2]),
		ALLOW(PROT_READ | PROT_WRITE),
		BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, PROT_EXEC, 0, 1),
		RETURN(SECCOMP_RET_KILL_PROCESS),
		RETURN(SECCOMP_RET_ERRNO | EPERM),
		SKIP_UNLESS(SYS_mprotect, 3),
		LOAD(args[2]),
		BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, PROT_EXEC, 0, 1),
		RETURN(SECCOMP_RET_KILL_PROCESS),
		/* The C library copes with a kernel that lacks a call, so this suits whatever a later one adds, such as madvise. */
		RETURN(SECCOMP_RET_ERRNO | ENOSYS),
	};
	struct sock_fprog program = {.len = ARRAY_SIZE(filter), .filter = filter};
	/* Not seccomp(2), which the system call filter of the systemd unit does not allow. */
	return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program, 0, 0) == 0;
#else
	errno = ENOSYS;
	return false;
#endif
}

static bool lower_limit(int resource, rlim_t value)
{
	struct rlimit limit;
	if (getrlimit(resource, &limit) != 0)
		return false;
	limit.rlim_cur = limit.rlim_max = MIN(value, limit.rlim_max);
	return setrlimit(resource, &limit) == 0;
}

/** When memory runs out, the kernel should kill this process before the node, whose score it inherited. */
static void volunteer_for_oom(void)
{
	int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return;
	UNUSED ssize_t written = write(fd, "1000", 4);
	close(fd);
}

const char *confine_process(void)
{
	volunteer_for_oom();
	if (prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) != 0 || prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0)
		return "prctl";
	if (!lower_limit(RLIMIT_AS, SCRIPT_ADDRESS_SPACE_MAX) ||
	    !lower_limit(RLIMIT_STACK, SCRIPT_STACK_SIZE_MAX) || !lower_limit(RLIMIT_CORE, 0))
		return "setrlimit";
	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
		return "no_new_privs";
	if (!install_filter())
		return "seccomp";
	/* An emulator may accept a filter and ignore it. */
	if (open("/", O_RDONLY | O_CLOEXEC) >= 0 || errno != EPERM || socket(AF_UNIX, SOCK_STREAM, 0) >= 0 ||
	    errno != EPERM) {
		errno = ENOTSUP;
		return "seccomp";
	}
	return NULL;
}
