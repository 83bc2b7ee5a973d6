/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Passwords from files and from the terminal. Functions that return false have told why.
 */
#ifndef KV_CLI_CTL_PASSWORD_H
#define KV_CLI_CTL_PASSWORD_H

#include "cli/ctl/ctl.h"

#define PASSWORD_ROOM 1025u /* the longest password, and its NUL */

/** How the library gets the password of --user. At most one is not empty. */
struct password_source {
	const char *file, *text;
};

/** A prompt or a pipe is read only once in a process, however many clients it opens. RET borrows. */
MUST_USE bool password_for_login(const struct ctl *ctl, struct password_source *ret);

/** The new password of USER: from its file, or asked for twice on a terminal. Empty if there is neither. */
MUST_USE bool password_choose(const struct ctl *ctl, const char *user, char ret[PASSWORD_ROOM]);

#endif
