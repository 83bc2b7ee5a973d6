/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A slow disk, for LD_PRELOAD: it serves one pread at a time, and takes a given time for each.
 *
 * A process creates the file $KV_SLOW_READS/PID. Its four bytes are that time in microseconds, and may be changed at any moment.
 */
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { MILLION = 1000000, NS_PER_US = 1000 };

static const _Atomic uint32_t *read_us;
static _Atomic int64_t busy_until_us;

__attribute__((constructor)) static void map_file(void)
{
	const char *folder = getenv("KV_SLOW_READS");
	if (!folder)
		return;

	char path[PATH_MAX];
	snprintf(path, sizeof path, "%s/%d", folder, getpid());
	int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0 || ftruncate(fd, sizeof *read_us) != 0)
		abort();

	void *mapped = mmap(NULL, sizeof *read_us, PROT_READ, MAP_SHARED, fd, 0);
	if (mapped == MAP_FAILED)
		abort();
	read_us = mapped;
	close(fd);
}

static void wait_for_disk(uint32_t us)
{
	struct timespec time;
	clock_gettime(CLOCK_MONOTONIC, &time);
	int64_t now_us = time.tv_sec * MILLION + time.tv_nsec / NS_PER_US, busy_us = busy_until_us, done_us;
	do {
		done_us = (busy_us > now_us ? busy_us : now_us) + us;
	} while (!atomic_compare_exchange_weak(&busy_until_us, &busy_us, done_us));

	time = (struct timespec){.tv_sec = done_us / MILLION, .tv_nsec = done_us % MILLION * NS_PER_US};
	clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &time, NULL);
}

/* RocksDB calls it under this name, which the headers turn into pread64. */
__attribute__((visibility("default"))) ssize_t slow_pread(int fd, void *data, size_t size,
							  off_t at) __asm__("pread");

ssize_t slow_pread(int fd, void *data, size_t size, off_t at)
{
	uint32_t us = read_us ? *read_us : 0;
	if (us > 0)
		wait_for_disk(us);
	return syscall(SYS_pread64, fd, data, size, at);
}
