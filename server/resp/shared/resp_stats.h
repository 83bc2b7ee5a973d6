/* SPDX-License-Identifier: Apache-2.0 */
/** What the commands of one shard have done since the node started, for INFO. That shard writes; any thread reads. */
#ifndef KV_SERVER_RESP_STATS_H
#define KV_SERVER_RESP_STATS_H

#include "server/sys/stats.h"

struct resp_command_stats {
	_Atomic uint64_t calls;    /* that ran, or were queued after MULTI */
	_Atomic uint64_t took_us;  /* from their arrival to their replies */
	_Atomic uint64_t failed;   /* of those calls */
	_Atomic uint64_t rejected; /* before they could run */
};

struct resp_stats {
	struct resp_command_stats *commands; /* one for each row of resp_commands */
	_Atomic uint64_t errors;             /* also for unknown commands */
	_Atomic uint64_t hits, misses;       /* of the reads of one key */
};

/** With one writer, no atomic addition is needed. */
static inline void resp_stats_add(_Atomic uint64_t *counter, uint64_t count)
{
	atomic_store_explicit(counter, stats_get(counter) + count, memory_order_relaxed);
}

#endif
