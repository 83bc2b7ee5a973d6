/* SPDX-License-Identifier: Apache-2.0 */
#include "server/meter/process.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#include "proto/limits.h"

uint64_t process_resident_size(void) { return process_resident_size_of(0); }

uint64_t process_resident_size_of(pid_t pid)
{
	char line[128] = "", path[32] = "/proc/self/statm";
	if (pid != 0)
		snprintf(path, sizeof path, "/proc/%d/statm", (int)pid);
	FILE *file = fopen(path, "re");
	const char *second = file && fgets(line, sizeof line, file) ? strchr(line, ' ') : NULL;
	if (file)
		fclose(file);
	return second ? strtoull(second, NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE) : 0;
}

uint64_t process_private_size(void)
{
	char line[128];
	FILE *file = fopen("/proc/self/statm", "re");
	char *second = file && fgets(line, sizeof line, file) ? strchr(line, ' ') : NULL;
	if (file)
		fclose(file);
	if (!second)
		return 0;

	char *third;
	uint64_t resident = strtoull(second, &third, 10), shared = strtoull(third, NULL, 10);
	return (resident - shared) * (uint64_t)sysconf(_SC_PAGESIZE);
}

uint64_t process_open_files(void)
{
	DIR *directory = opendir("/proc/self/fd");
	if (!directory)
		return errno == EMFILE ? UINT64_MAX : 0;

	uint64_t count = 0;
	for (const struct dirent *entry; (entry = readdir(directory));) {
		if (entry->d_name[0] != '.')
			count++;
	}
	closedir(directory);
	return count;
}

void cpu_meter_turn(struct cpu_meter *m, usec_t now_us)
{
	struct rusage usage;
	if (now_us < m->since_us + CLIENT_WINDOW_US || getrusage(RUSAGE_SELF, &usage) != 0)
		return;
	usec_t used_us = (usec_t)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * USEC_PER_SEC +
			 (usec_t)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec);
	if (m->since_us != 0)
		atomic_store(&m->milli, (used_us - m->used_us) * 1000 / (now_us - m->since_us));
	m->since_us = now_us;
	m->used_us = used_us;
}
