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

/** The first line of the file NAME in DIRECTORY; false if there is none. */
static bool read_line(const char *directory, const char *name, char ret[TEXT_SIZE])
{
	char path[3 * TEXT_SIZE];
	snprintf(path, sizeof path, "%s/%s", directory, name);
	FILE *file = fopen(path, "re");
	bool found = file && fgets(ret, TEXT_SIZE, file);
	if (file)
		fclose(file);
	return found;
}

/** The group of this process in the version 1 hierarchy of CONTROLLER, or in version 2 if that is "". The root if none is listed. */
static void find_group(const char *controller, char ret[TEXT_SIZE])
{
	char line[TEXT_SIZE], wanted[TEXT_SIZE], listed[TEXT_SIZE + 2];
	snprintf(wanted, sizeof wanted, ",%s,", controller);
	ret[0] = '\0';
	FILE *file = fopen("/proc/self/cgroup", "re");
	while (file && fgets(line, sizeof line, file)) { /* 4:cpu,cpuacct:/system.slice/kvd.service */
		const char *names = strchr(line, ':'), *group = names ? strchr(names + 1, ':') : NULL;
		if (!group)
			continue;
		snprintf(listed, sizeof listed, ",%.*s,", (int)(group - names - 1), names + 1);
		if (strstr(listed, wanted))
			snprintf(ret, TEXT_SIZE, "%.*s", (int)strcspn(group + 1, "\n"), group + 1);
	}
	if (file)
		fclose(file);
}

/** Takes the limit of the control group in DIRECTORY into account, if it has one. */
typedef uint64_t (*within_fn)(uint64_t left, const char *directory);

/** LEFT within the limits of the process's control groups and of all above them. A container sees its own group as the root. */
static uint64_t within_groups(uint64_t left, const char *controller, within_fn within)
{
	const char *const hierarchies[] = {controller, ""};
	char group[TEXT_SIZE], directory[2 * TEXT_SIZE];
	for (size_t i = 0; i < ARRAY_SIZE(hierarchies); i++) {
		find_group(hierarchies[i], group);
		for (char *end = group + strlen(group); end; end = strrchr(group, '/')) {
			*end = '\0';
			snprintf(directory, sizeof directory, CGROUP_ROOT "/%s%s", hierarchies[i], group);
			left = within(left, directory);
		}
	}
	return left;
}

static uint64_t memory_within_group(uint64_t bytes, const char *directory)
{
	char limit[TEXT_SIZE];
	bool found =
		read_line(directory, "memory.max", limit) || read_line(directory, "memory.limit_in_bytes", limit);
	return found ? machine_memory_within(bytes, limit) : bytes;
}

uint64_t machine_memory(void)
{
	uint64_t bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
	return within_groups(bytes, "memory", memory_within_group);
}

uint64_t machine_cores_within(uint64_t cores, const char *limit)
{
	unsigned long long time_us, period_us;
	if (sscanf(limit, "%llu %llu", &time_us, &period_us) != 2 || time_us == 0 || period_us == 0)
		return cores;
	return MIN(cores, time_us / period_us + (time_us % period_us > 0));
}

static uint64_t cores_within_group(uint64_t cores, const char *directory)
{
	char time_us[TEXT_SIZE], period_us[TEXT_SIZE], limit[2 * TEXT_SIZE + 1];
	if (read_line(directory, "cpu.cfs_quota_us", time_us) &&
	    read_line(directory, "cpu.cfs_period_us", period_us))
		snprintf(limit, sizeof limit, "%s %s", time_us, period_us);
	else if (!read_line(directory, "cpu.max", limit))
		return cores;
	return machine_cores_within(cores, limit);
}

uint64_t machine_cores(void)
{
	cpu_set_t allowed;
	long online = sysconf(_SC_NPROCESSORS_ONLN);
	/* More processors than the set has room for: it is not filled. */
	uint64_t cores = sched_getaffinity(0, sizeof allowed, &allowed) == 0 ? (uint64_t)CPU_COUNT(&allowed)
									     : (uint64_t)MAX(online, 1L);
	return within_groups(cores, "cpu", cores_within_group);
}

const char *machine_ca_file(void)
{
	static const char *const paths[] = {
		"/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Arch */
		"/etc/pki/tls/certs/ca-bundle.crt",                  /* Red Hat, Amazon Linux */
		"/etc/ssl/ca-bundle.pem",                            /* SUSE */
		"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora 44 */
		"/etc/ssl/cert.pem",                                 /* Alpine */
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
