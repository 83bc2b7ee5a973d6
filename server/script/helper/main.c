/* SPDX-License-Identifier: Apache-2.0 */
/* kvd-script: the confined process in which a node runs Lua scripts (server/script/script.h). */
#include <errno.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "server/script/helper/channel.h"
#include "server/script/helper/confine.h"
#include "server/script/helper/run.h"

int main(void)
{
	struct stat input;
	if (fstat(STDIN_FILENO, &input) != 0 || !S_ISSOCK(input.st_mode)) {
		fputs("kvd-script: kvd starts this program to run Lua scripts; it has no other use\n", stderr);
		return 2;
	}
	/* A terminal and systemd signal the node's children too, and a draining node still needs them. */
	signal(SIGTERM, SIG_IGN);
	signal(SIGINT, SIG_IGN);
	signal(SIGHUP, SIG_IGN);
	const char *step = confine_process();
	if (step) {
		int error = errno;
		buf_printf(channel_begin(SCRIPT_MSG_REFUSED, 0), "it cannot be confined (%s: %s)", step,
			   strerror(error));
		channel_send();
		_exit(EXIT_FAILURE);
	}
	/* If the node died before this process asked to die with it, this write fails. */
	channel_begin(SCRIPT_MSG_READY, SCRIPT_PROTOCOL);
	channel_send();
	run_serve();
}
