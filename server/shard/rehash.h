/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Replaces a cheap password hash after its user has logged in, which is the only time that a node knows the password.
 *
 * The change of the catalog names the hash that it replaces. So of two nodes that try at once one succeeds, and a
 * password that was changed meanwhile stays. It ends no login. Its outcome goes to the audit log; after a failure a
 * later login tries again (server/access/login.h).
 */
#ifndef KV_SERVER_SHARD_REHASH_H
#define KV_SERVER_SHARD_REHASH_H

#include "server/shard/server_state.h"

/** Once the shards exist. */
void rehash_start(struct server *server);

#endif
