/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Measures the resources of health/capacity.h.
 *
 * Counting open files and grants takes time, so the thread of server_run does it now and then, and any thread reads the last result.
 * A zeroed struct is ready. No call fails: what cannot be measured has the maximum 0.
 */
#ifndef KV_SERVER_SHARD_OUTLOOK_H
#define KV_SERVER_SHARD_OUTLOOK_H

#include "base/types.h"
#include "health/capacity.h"

struct server;

/** Private. */
struct outlook {
	_Atomic uint64_t used[CAPACITY_COUNT], max[CAPACITY_COUNT];
	usec_t next_us;
	uint64_t map_epoch; /* whose nodes are counted */
};

/** Measures again if that is due. The shards run. */
void outlook_look(struct outlook *o, struct server *s, usec_t now_us);

struct capacity outlook_get(const struct outlook *o, enum capacity_kind kind);

#endif
