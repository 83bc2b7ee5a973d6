/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Measures the resources of health/capacity.h.
 *
 * For example, a node with 900 open files and a limit of 1,024 reports both numbers, so that `kvctl doctor` can warn before it
 * runs out.
 *
 * Counting open files and grants takes time, so the thread of server_run does it now and then, and any thread reads the last result.
 * A zeroed struct is ready. No call fails: what cannot be measured has the maximum 0.
 */
#ifndef KV_SERVER_SHARD_CAPACITY_USAGE_H
#define KV_SERVER_SHARD_CAPACITY_USAGE_H

#include "base/types.h"
#include "health/capacity.h"

struct server;

/** Private. */
struct capacity_usage {
	_Atomic uint64_t used[CAPACITY_COUNT], max[CAPACITY_COUNT];
	usec_t next_us;
	uint64_t map_epoch; /* whose nodes are counted */
};

/** Measures again if that is due. The shards run. */
void capacity_usage_measure(struct capacity_usage *o, struct server *s, usec_t now_us);

struct capacity capacity_usage_get(const struct capacity_usage *o, enum capacity_kind kind);

#endif
