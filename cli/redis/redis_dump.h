/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Serves an RDB file through a private redis-server or valkey-server, so that kvctl needs no parser for a format that changes with
 * their releases. The server listens only on a Unix socket in a private directory, saves nothing, and ends with kvctl.
 */
#ifndef KV_CLI_REDIS_REDIS_DUMP_H
#define KV_CLI_REDIS_REDIS_DUMP_H

#include <sys/types.h>

#include "cli/redis/redis_url.h"

/** Zero-initialised is valid. */
struct redis_dump {
	struct redis_url url; /* read-only */
	struct buf dir;       /* private, and all below */
	pid_t pid;
};

/** True if FD is a file that begins like an RDB file. Its position stays. */
bool redis_dump_is(int fd);

/**
 * Waits until a server has read the file FD. KV_UNSUPPORTED: none is installed. KV_INVALID: none can read it. KV_CLOSED: Ctrl-C. KV_IO.
 * DUMP is to be released in any case.
 */
enum kv_status redis_dump_serve(struct redis_dump *dump, int fd, struct error *err);

/** Ends the server and removes its directory. Fits CLEANUP. */
void redis_dump_release(struct redis_dump *dump);

#endif
