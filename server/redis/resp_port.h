/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The Redis-protocol port. It plays the part of a client library inside the node: it turns commands into the requests
 * that native clients send. docs/reference/redis.md describes what clients see. Its layers, lowest first:
 *
 *   syntax/    parsing, and the port's limits
 *   engine/    orders, executes and retries operations on keys; resp_engine.h explains its concepts
 *   shared/    what connections share: each shard's engine with its host, scripts, cursors and counters
 *   channels/  a node's subscriptions, and the way of a message between nodes
 *   session/   a connection's state; a command from its arguments to its reply; the gate
 *   program/   scripts, alone or in an EXEC, as operations of the engine
 *   commands/  the command table and its functions
 *
 * At the top, resp_dispatch reads a connection's commands and starts them.
 */
#ifndef KV_SERVER_REDIS_PORT_H
#define KV_SERVER_REDIS_PORT_H

#include "server/redis/shared/resp_shared.h"

/** True if the port may have to create the bucket of database 0, for which it takes the spare bucket. */
bool resp_port_needs_spare(const struct config *config);

/** The shards of SERVER exist, and do not run yet. */
struct resp_port *resp_port_new(struct server *server);

/** After the shards' threads have ended, and before the shards are freed. NULL is allowed. */
void resp_port_stop(struct resp_port *port);

/** After the shards and their connections are freed. NULL is allowed. */
void resp_port_free(struct resp_port *port);

#endif
