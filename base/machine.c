/* SPDX-License-Identifier: Apache-2.0 */
#include "base/machine.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/base.h"

#define CGROUP_ROOT "/sys/fs/cgroup"

enum { TEXT_SIZE = 512 };

uint64_t machine_memory_within(uint64_t physical, const char *limit)
{
	char *end;
	errno = 0;
	unsigned long long bytes = strtoull(limit, &end, 10);
	if (errno != 0 || end == limit || bytes == 0 || bytes > physical)
		return physical;
	return bytes;
}

/** The first line of the file that begins with PREFIX, without it and its newline; false if there is none. */
static bool read_line(const char *path, const char *prefix, char ret[TEXT_SIZE])
{
	FILE *file = fopen(path, "re");
	bool found = false;
	while (file && !found && fgets(ret, TEXT_SIZE, file))
		found = strncmp(ret, prefix, strlen(prefix)) == 0;
	if (file)
		fclose(file);
	if (found)
		memmove(ret, ret + strlen(prefix), strlen(ret) - strlen(prefix) + 1);
	ret[found ? strcspn(ret, "\n") : 0] = '\0';
	return found;
}

/** Takes a limit of LEFT into account; TEXT is what a file of the control group says. */
typedef uint64_t (*within_fn)(uint64_t left, const char *text);

/** LEFT within the limits in the files NAME of the control group and of all above it. */
static uint64_t within_groups(uint64_t left, const char *name, within_fn within)
{
	char group[TEXT_SIZE], path[2 * TEXT_SIZE], limit[TEXT_SIZE];
	if (!read_line("/proc/self/cgroup", "0::", group))
		return left;
	for (char *end = group + strlen(group); end; end = strrchr(group, '/')) {
		*end = '\0';
		snprintf(path, sizeof path, CGROUP_ROOT "%s/%s", group, name);
		if (read_line(path, "", limit))
			left = within(left, limit);
	}
	return left;
}

uint64_t machine_memory(void)
{
	uint64_t bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
	char limit[TEXT_SIZE];
	/* Version 1, as a container sees it. */
	if (read_line(CGROUP_ROOT "/memory/memory.limit_in_bytes", "", limit))
		bytes = machine_memory_within(bytes, limit);
	return within_groups(bytes, "memory.max", machine_memory_within);
}

uint64_t machine_cores_within(uint64_t cores, const char *limit)
{
	unsigned long long time_us, period_us;
	if (sscanf(limit, "%llu %llu", &time_us, &period_us) != 2 || time_us == 0 || period_us == 0)
		return cores;
	return MIN(cores, time_us / period_us + (time_us % period_us > 0));
}

uint64_t machine_cores(void)
{
	cpu_set_t allowed;
	long online = sysconf(_SC_NPROCESSORS_ONLN);
	/* More processors than the set has room for: it is not filled. */
	uint64_t cores = sched_getaffinity(0, sizeof allowed, &allowed) == 0 ? (uint64_t)CPU_COUNT(&allowed)
									     : (uint64_t)MAX(online, 1L);
	char time_us[TEXT_SIZE], period_us[TEXT_SIZE], limit[2 * TEXT_SIZE + 1];
	if (read_line(CGROUP_ROOT "/cpu/cpu.cfs_quota_us", "", time_us) &&
	    read_line(CGROUP_ROOT "/cpu/cpu.cfs_period_us", "", period_us)) {
		snprintf(limit, sizeof limit, "%s %s", time_us, period_us);
		cores = machine_cores_within(cores, limit);
	}
	return within_groups(cores, "cpu.max", machine_cores_within);
}

const char *machine_ca_file(void)
{
	static const char *const paths[] = {
		"/etc/ssl/certs/ca-certificates.crt", /* Debian, Ubuntu, Arch */
		"/etc/pki/tls/certs/ca-bundle.crt",   /* Red Hat, Amazon Linux */
		"/etc/ssl/ca-bundle.pem",             /* SUSE */
	};
	for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
		if (access(paths[i], R_OK) == 0)
			return paths[i];
	}
	return NULL;
}

const char *machine_ca_file_for(const char *built_in)
{
	bool is_chosen = getenv("SSL_CERT_FILE") || getenv("SSL_CERT_DIR");
	return is_chosen || access(built_in, F_OK) == 0 ? NULL : machine_ca_file();
}
