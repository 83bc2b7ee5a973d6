/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How a full restore stays logged in once it has made the cluster require a login.
 *
 * A backup holds only password hashes, so kvctl cannot log in as one of its users. Unless the flags name an admin, the restore adds the
 * admin RESTORE_USER with a random password, and removes it when it is complete. Until then the password is in a private file under
 * $XDG_STATE_HOME, so that the same command can continue after any interruption.
 *
 * Functions return an exit code, and have reported their error. They may replace ctl->client until restore_login_end.
 */
#ifndef KV_CLI_RESTORE_RESTORE_LOGIN_H
#define KV_CLI_RESTORE_RESTORE_LOGIN_H

#include "cli/ctl/ctl.h"

#define RESTORE_USER "kvctl-restore"

struct restore_login {
	bool required;  /* read-only: the cluster requires a login */
	bool manages;   /* this restore may add and remove RESTORE_USER; cleared to leave that to a successor */
	bool temporary; /* read-only: ctl->client is logged in as RESTORE_USER */
	struct kv_client *first; /* private, and all below: ctl->client as it was; NULL: not replaced */
	struct buf folder, file; /* of the password; empty if the user has no home directory */
};

/**
 * Initialises L. With NEEDS_ADMIN, it logs in as RESTORE_USER if an earlier restore from the cluster SOURCE was interrupted, and fails
 * if the client is no admin. The client is open.
 */
int restore_login_begin(struct restore_login *l, struct ctl *ctl, const char *source, bool needs_admin);

/** Makes the cluster require a login, and ctl->client an admin. The users are restored. After an error, no login is required. */
int restore_login_require(struct restore_login *l, struct ctl *ctl);

/** Removes RESTORE_USER if the restore is COMPLETE, gives CTL its first client back, and releases L. */
int restore_login_end(struct restore_login *l, struct ctl *ctl, bool complete);

/** Removes RESTORE_USER, and the password that a restore from the cluster SOURCE has saved on this machine, if they exist. */
int restore_login_abandon(struct ctl *ctl, const char *source);

#endif
