/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Recovery of a lost admin password by someone who can write to a node's data directory.
 *
 * The file DATA_DIR/reset-admin has a user name on its first line and a password on its second. A node that starts
 * with it submits an ordinary change of the catalog, which makes that user an admin with that password. It tries until
 * a quorum answers, and then removes the file. Authentication stays enabled throughout. Problems are logged and never
 * stop the node.
 */
#ifndef KV_SERVER_ADMIN_RESET_H
#define KV_SERVER_ADMIN_RESET_H

#include "proto/msg.h"

struct server;

struct admin_reset {
	char name[NAME_SIZE_MAX + 1];
	char hash[PASSWORD_HASH_MAX + 1];
};

/** Main thread, once the shards run. Does nothing without the file. */
void admin_reset_start(struct server *server);

/** Shard 0: the reply to that change. */
void admin_reset_answered(struct server *server, const struct msg_result *result);

#endif
