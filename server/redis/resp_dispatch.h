/* SPDX-License-Identifier: Apache-2.0 */
/** Reads the commands of a connection, decides when each may start, and calls its function. For the shard's thread. */
#ifndef KV_SERVER_REDIS_DISPATCH_H
#define KV_SERVER_REDIS_DISPATCH_H

#include "server/redis/session/resp_session.h"

/** conn_stream.take */
size_t resp_dispatch(struct resp_session *s, struct slice input);

#endif
