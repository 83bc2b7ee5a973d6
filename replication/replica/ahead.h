/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Memory of requests' keys, asked for before the requests are looked into.
 *
 * What a replica knows of a key lies anywhere in hundreds of megabytes, and each piece says where the next one is. One request would wait for
 * each in turn; many that take each step together wait hardly longer than one. Nothing changes by it: it may be left out, or done for any keys.
 */
#ifndef KV_REPLICATION_AHEAD_H
#define KV_REPLICATION_AHEAD_H

#include "replication/core/core.h"

enum { AHEAD_MANY = 16 };

/** For at most AHEAD_MANY requests that are about to come. Keys of other shards are passed over. */
void ahead_many(const struct node_core *core, const struct msg_glance *glances, size_t count);

#endif
