/* SPDX-License-Identifier: Apache-2.0 */
/* A test program starts without its caller's KVCTL_* and KVD_* variables (tests/support/test.h). */
#include "tests/support/test.h"

#include <spawn.h>
#include <sys/wait.h>

static char *program;

static void the_callers_settings_are_dropped_and_other_variables_stay(void **state)
{
	char *const arguments[] = {program, (char[]){"--inspect"}, NULL};
	char *const variables[] = {(char[]){"KVCTL_OUTPUT=json"}, (char[]){"KVD_SHARDS=many"},
				   (char[]){"KV_SIM_SEEDS=3"}, (char[]){"KVD_MUTANT=nover"}, NULL};
	pid_t child;
	int status;
	assert_int_equal(posix_spawn(&child, program, NULL, NULL, arguments, variables), 0);
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_int_equal(status, 0);
}

int main(int argc, char **argv)
{
	if (argc == 2)
		return getenv("KVCTL_OUTPUT") || getenv("KVD_SHARDS") || getenv("KVD_MUTANT") ||
		       !getenv("KV_SIM_SEEDS");
	program = argv[0];
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_callers_settings_are_dropped_and_other_variables_stay),
	};
	return test_run("environment", tests);
}
