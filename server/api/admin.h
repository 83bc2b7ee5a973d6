/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The node as it sees itself: the answer to STATUS, put together from what all shards and the server count.
 *
 * Numbers are at most SHARD_PUBLISH_US old.
 */
#ifndef KV_SERVER_ADMIN_H
#define KV_SERVER_ADMIN_H

#include "base/arena.h"
#include "server/link/conn.h"
#include "server/shard/server_state.h"

/** Fills RET; slices and arrays live in ARENA or as long as the server. KV_OVERLOADED if ARENA's cap is too low. */
MUST_USE enum kv_status admin_status(struct server *server, struct arena *arena, struct msg_status *ret);

/** Answers a STATUS request. */
void admin_reply_status(struct server *server, struct conn *c, const struct msg *request);

/** Answers CONFIG_GET, with what the shard's map adds to the settings. */
void admin_reply_config(struct shard *shard, struct conn *c, const struct msg *request);

/**
 * Carries CONFIG_SET out and answers it. True if it is about a key of the whole cluster: then the cluster is to be asked for RET_CHANGE, and
 * nothing is answered yet.
 */
MUST_USE bool admin_change_config(struct server *server, struct conn *c, const struct msg *request,
				  struct msg_change *ret_change);

/** True if the client may ask for what CLUSTER_CHANGE says; else that is answered. */
MUST_USE bool admin_check_change(struct conn *c, const struct msg *request);

/** Answers BACKUP, from a thread of its own. */
void admin_reply_backup(struct shard *shard, struct conn *c, const struct msg *request);

/** Answers HOT_KEYS: what all shards counted in the last whole window. */
void admin_reply_hot_keys(struct server *server, struct conn *c, const struct msg *request);

/** Answers TRACES: of what all shards kept, the newest, or one trace. */
void admin_reply_traces(struct server *server, struct conn *c, const struct msg *request);

#endif
