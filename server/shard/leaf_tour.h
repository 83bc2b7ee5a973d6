/* SPDX-License-Identifier: Apache-2.0 */
/** Takes a sample (server/disk/leaf_sample.h) from shard to shard, since only its own thread may read a shard's Merkle trees. */
#ifndef KV_SERVER_SHARD_LEAF_TOUR_H
#define KV_SERVER_SHARD_LEAF_TOUR_H

#include "server/disk/leaf_sample.h"

/** Any thread. SERVER is a struct server. SAMPLE has begun, and lives as long as the shards run. It stays unfinished if they stop. */
void leaf_tour_start(void *server, struct leaf_sample *sample);

#endif
