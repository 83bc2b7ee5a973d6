/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The Redis-protocol port. It plays the part of a client library inside the node: it turns commands into the requests
 * that native clients send, and retries them under one request ID. docs/reference/redis.md describes what clients
 * see.
 *
 *   resp_parse, resp_reply, resp_text   the syntax
 *   resp_session                        one connection: reads commands, and sends the replies in order
 *   resp_call                           one command, from its bytes to its reply
 *   resp_task                           a command's requests: order on a key, flow control and retries
 *   resp_level, resp_bucket             a connection's consistency level and database
 *   resp_cursors                        positions of SCANs that use the key index
 *   resp_notify                         a connection's subscriptions, and keyspace notifications
 *   resp_channel, channel_*             channels: their guards, a node's subscriptions, and the way between nodes
 *   resp_stats, resp_survey             the numbers of commands and of keys, for INFO and DBSIZE
 *   resp_run                            scripts and commands on several keys; it lists their files
 *   resp_commands                       the command table; the cmd_* files implement its rows
 */
#ifndef KV_SERVER_RESP_PORT_H
#define KV_SERVER_RESP_PORT_H

#include "base/rng.h"
#include "proto/lanes.h"
#include "server/config/config.h"
#include "server/link/conn.h"
#include "server/resp/commands/resp_survey.h"
#include "server/resp/session/resp_bucket.h"
#include "server/resp/shared/resp_cursors.h"
#include "server/resp/shared/resp_stats.h"

struct channel_hub;
struct resp_batches;
struct resp_claims;
struct resp_scripts;
struct script_pool;
struct server;

/** What the connections of one shard share. For that shard's thread. */
struct resp_shard {
	struct lanes lanes;
	struct rng rng;
	struct resp_creation creation;
	struct resp_stats stats;
	struct resp_figures figures;      /* for INFO */
	usec_t surveyed_us;               /* when its last survey began */
	struct resp_batches *batches;     /* NULL before the first run */
	struct script_pool *interpreters; /* NULL before the first script */
	struct ilist asks;                /* of resp_share.h */
	hlc_t run_time;                   /* the instant of the last run */
};

struct resp_port {
	struct conn_stream stream; /* for the door; the owner of its connections is their shard */
	_Atomic uint64_t last_id;  /* of a connection */
	uint32_t shard_count;
	struct resp_shard *shards;
	struct resp_cursors *cursors;
	struct channel_hub *channels;
	struct resp_scripts *scripts;
	struct resp_claims *claims;
};

/** True if the port may have to create the bucket of database 0, for which it takes the spare bucket. */
bool resp_port_needs_spare(const struct config *config);

/** The shards of SERVER exist, and do not run yet. */
struct resp_port *resp_port_new(struct server *server);

/** After the shards' threads have ended, and before the shards are freed. NULL is allowed. */
void resp_port_stop(struct resp_port *port);

/** After the shards and their connections are freed. NULL is allowed. */
void resp_port_free(struct resp_port *port);

#endif
