/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/confirm.h"

#include <poll.h>
#include <strings.h>
#include <unistd.h>

#include "cli/text/interrupt.h"

enum { ANSWER_SIZE = 64, WAKE_MS = 100 };

bool confirm_is_possible(void)
{
	pid_t foreground = tcgetpgrp(STDIN_FILENO);
	bool is_background = foreground > 0 && foreground != getpgrp();
	return isatty(STDIN_FILENO) && isatty(STDERR_FILENO) && !is_background;
}

bool confirm_ask(const char *question)
{
	fprintf(stderr, "%s [y/N] ", question);
	fflush(stderr);
	while (poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, WAKE_MS) <= 0) {
		if (interrupt_pending())
			return false;
	}

	char answer[ANSWER_SIZE] = "";
	if (read(STDIN_FILENO, answer, sizeof answer - 1) > 0)
		answer[strcspn(answer, "\r\n")] = '\0';
	return strcasecmp(answer, "y") == 0 || strcasecmp(answer, "yes") == 0;
}
