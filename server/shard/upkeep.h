/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Periodic care of a node's store: the repair after a torn write, and the facts that server/disk/reclaim.h decides on. Both wait until all
 * Merkle trees are loaded. An empty initial node logs instead why it forms no cluster. A node whose files are gone is stopped.
 * It also drives the other periodic looks that it embeds.
 *
 * On the thread of server_run.
 */
#ifndef KV_SERVER_UPKEEP_H
#define KV_SERVER_UPKEEP_H

#include "base/types.h"
#include "server/disk/brake.h"
#include "server/shard/capacity_usage.h"
#include "server/shard/handoff_log.h"
#include "server/shard/restart_check.h"
#include "storage/rocks_presence.h"

struct server;

struct upkeep {
	/* Estimates of the disk space that records and their index take. Any thread may read them. */
	_Atomic uint64_t live_size, garbage_size;
	struct reclaim *reclaim;       /* read-only */
	struct brake brake;            /* public: initialized before the store opens */
	struct capacity_usage outlook; /* read-only */
	struct restart_check restart;  /* read-only */

	/* private */
	uint64_t replay_size; /* of the memtables, which a start writes to table files */
	struct handoff_log handoffs;
	struct rocks_presence presence;
	bool repair_due;
	const char *obstacle; /* that was logged last */
	usec_t next_us;
	usec_t rest_until_us; /* a store of many files is looked at less often, unless space is short */
};

/** The server's store has just been opened. Logs what was cut off its files. */
void upkeep_init(struct upkeep *u, struct server *s);

/** Does what is due. Returns when to call again, on the monotonic clock. The shards run. */
usec_t upkeep_tick(struct upkeep *u, struct server *s);

/** After the last write to the store. Accepts a zeroed struct. */
void upkeep_release(struct upkeep *u);

#endif
