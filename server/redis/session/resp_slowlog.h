/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A node's last RESP_SLOWLOG_ENTRIES commands that took trace.slow or longer, with their clients.
 *
 * A command may be many requests to cores, or share one with other connections, so the cores' traces cannot tell this. The role
 * monitor may see keys but no values, so an entry has a command only up to its first key.
 *
 * Under overload every command is slow. Each shard therefore writes a ring of its own, whose lock only readers contend for.
 */
#ifndef KV_SERVER_REDIS_SESSION_RESP_SLOWLOG_H
#define KV_SERVER_REDIS_SESSION_RESP_SLOWLOG_H

#include "server/redis/session/resp_call.h"

struct resp_slowlog *resp_slowlog_new(uint32_t shard_count);
void resp_slowlog_free(struct resp_slowlog *log);

/** Records CALL and logs it, unless it is meant to take long. For its shard's thread; the others are for any thread. */
void resp_slowlog_add(const struct resp_call *call, usec_t took_us);

/** Appends the newest entries to OUT, at most COUNT_MAX, as the elements of the reply to SLOWLOG GET. Returns their number. */
size_t resp_slowlog_read(struct resp_slowlog *log, size_t count_max, struct buf *out);

void resp_slowlog_reset(struct resp_slowlog *log);

#endif
