/* SPDX-License-Identifier: Apache-2.0 */
/** CLIENT_LIST and CLIENT_KILL. */
#ifndef KV_SERVER_API_CLIENT_ADMIN_H
#define KV_SERVER_API_CLIENT_ADMIN_H

#include "server/shard/shard.h"

/** Replies once the other shards have been visited. REQUEST has passed the access check, and is borrowed. */
void client_admin_serve(struct shard *shard, struct conn *c, const struct msg *request);

#endif
