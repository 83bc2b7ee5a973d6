/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The node as it sees itself: the answer to STATUS, put together from what all shards and the server count.
 *
 * Numbers are at most SHARD_PUBLISH_US old.
 */
#ifndef KV_SERVER_ADMIN_H
#define KV_SERVER_ADMIN_H

#include "base/arena.h"
#include "server/access/audit.h"
#include "server/link/conn.h"
#include "server/shard/server_state.h"

/** Fills RET; slices and arrays live in ARENA or as long as the server. KV_OVERLOADED if ARENA's cap is too low. */
enum kv_status admin_status(struct server *server, struct arena *arena, struct msg_status *ret);

/** Serves a request with ROUTE_SERVER (proto/opcodes.h) on the thread of SHARD. C gets one reply, now or later. */
void admin_serve(struct shard *shard, struct conn *c, const struct msg *request);

/** Hands REQUEST to the core that serves it, which answers C. The answer ends AUDIT, which may be NULL. */
void admin_submit(struct shard *shard, struct conn *c, const struct msg *request, struct audit_line *audit);

/** True if the client may ask for what CLUSTER_CHANGE says; else that is answered. */
MUST_USE bool admin_check_change(struct conn *c, const struct msg *request);

#endif
