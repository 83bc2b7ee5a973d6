/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One node: the engine, the threads around it, the shards, the two doors (clients, nodes), from start to drained stop.
 *
 * Threads: one a shard, one commit thread, a few readers, two for backups; the thread that calls server_run waits for
 * signals and for the shards. server_open, server_run and server_close are for one thread.
 */
#ifndef KV_SERVER_SERVER_H
#define KV_SERVER_SERVER_H

#include "server/shard/server_state.h"

/**
 * Opens the data directory, checks the identity, binds the addresses and writes them to DATA_DIR/addresses. MOVED: it may
 * have another peer address than the cluster knows, and tells the others. CONFIG outlives the server. After an error, said
 * in ERR, the server is closed. Signals are blocked by the caller.
 */
enum kv_status server_open(struct server *s, const struct config *config, bool moved, struct error *err);

/** Where SIGHUP has the configuration read again; as config_load. Between server_open and server_start. */
void server_set_file(struct server *s, const char *file, const char *const *environment);

/* Exit codes of server_run besides 0. */
enum { SERVER_FAILED = 1, SERVER_REFUSED = 11 };

/** Starts the threads and opens the doors. FORM: also forms a cluster of this one node, if it is in none. */
void server_start(struct server *s, bool form);

/**
 * Serves until SIGTERM or SIGINT; SIGHUP has the configuration read again. Then drains: no new connections, running requests are answered as long as
 * limits.drain allows (a second signal ends that), all writes are durable. Returns the process's exit code.
 */
int server_run(struct server *s);

/** Ends all threads and closes the engine. Accepts a server that did not open or start. */
void server_close(struct server *s);

#endif
