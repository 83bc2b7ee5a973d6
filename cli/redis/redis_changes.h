/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The names of the keys that change in a Redis server, from client tracking in broadcast mode (Redis 6 and later). Unlike keyspace
 * notifications, that needs no change of the server's configuration. It does not name the database, and it misses SWAPDB.
 *
 * Redis disconnects a slow subscriber, so a thread reads all the time. It also sends PINGs. Redis broadcasts at the end of each
 * turn of its event loop, so a change has arrived once two PINGs that were sent after it are answered. One owner.
 */
#ifndef KV_CLI_REDIS_REDIS_CHANGES_H
#define KV_CLI_REDIS_REDIS_CHANGES_H

#include "cli/redis/redis_url.h"
#include "cli/text/json.h"

enum {
	REDIS_CHANGES_MAJOR_MIN = 6,
	REDIS_CHANGES_PING_MS = 50,
	REDIS_CHANGES_MEMORY = 256 << 20, /* for names; beyond it, all keys count as changed */
};

struct redis_changes;

/** KV_IO. */
enum kv_status redis_changes_open(const struct redis_url *url, struct redis_changes **ret, struct error *err);

/**
 * Waits for all changes made before this call, and returns those that no earlier call has. The caller owns *RET_KEYS, an object whose
 * keys are the names. It is NULL if any key may have changed, as after FLUSHDB. KV_IO: the connection is lost, and changes with it.
 */
enum kv_status redis_changes_take(struct redis_changes *c, json_t **ret_keys, struct error *err);

/** NULL is allowed. */
void redis_changes_free(struct redis_changes *c);

#endif
