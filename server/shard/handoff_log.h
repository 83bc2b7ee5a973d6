/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Hinted handoff as lines of the log: one when this node begins to keep hints for a node, and one when it has none left.
 *
 * It samples the counters of all shards, so a node logs once however many shards it has. Contended keys leave hints that are delivered
 * within a second; those are not logged. One thread. A zeroed struct is ready, and no call fails.
 */
#ifndef KV_SERVER_SHARD_HANDOFF_LOG_H
#define KV_SERVER_SHARD_HANDOFF_LOG_H

#include "proto/limits.h"

struct core_stats;
struct server;

/** Private. */
struct handoff_target {
	uint64_t hints, partitions; /* of the present sample */
	bool is_away;               /* the same */
	uint64_t hints_max, partitions_max;
	usec_t since_us; /* every sample since then had some; 0: the last had none */
	bool logged;
};

struct handoff_log {
	struct handoff_target targets[NODES_MAX];
};

/** Adds one shard to the present sample. */
void handoff_log_count(struct handoff_log *log, const struct core_stats *shard);

/** Ends the sample, and logs what has changed. */
void handoff_log_write(struct handoff_log *log, struct server *server, usec_t now_us);

#endif
