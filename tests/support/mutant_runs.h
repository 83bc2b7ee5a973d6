/* SPDX-License-Identifier: Apache-2.0 */
/** For a unit test that shows that it notices seeded bugs. It takes "--mutant NAME", and exits with 1 if a test fails. */
#ifndef KV_SUPPORT_MUTANT_RUNS_H
#define KV_SUPPORT_MUTANT_RUNS_H

#include <sys/wait.h>
#include <unistd.h>

#include "base/mutant.h"

/** Runs this program once with each of the mutants NAMES, and reports as TAP. Returns 1 if one was not noticed. */
static inline int mutant_runs(const char *const *names, size_t count)
{
	static const char self[] = "/proc/self/exe";
	int survivors = 0;
	printf("1..%zu\n", count);
	for (size_t i = 0; i < count; i++) {
		fflush(stdout);
		pid_t child = fork();
		if (child == 0) {
			if (!freopen("/dev/null", "w", stdout) || !freopen("/dev/null", "w", stderr))
				_exit(2);
			execl(self, self, "--mutant", names[i], (char *)NULL);
			_exit(2);
		}
		int status = 0;
		bool ended = child > 0 && waitpid(child, &status, 0) == child;
		bool noticed = ended && WIFEXITED(status) && WEXITSTATUS(status) == 1;
		printf("%sok %zu - %s\n", noticed ? "" : "not ", i + 1, names[i]);
		survivors += !noticed;
	}
	return survivors > 0;
}

#endif
