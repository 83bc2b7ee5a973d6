/* SPDX-License-Identifier: Apache-2.0 */
/** What the commands of one shard have done since the node started, for INFO. That shard writes; any thread reads. */
#ifndef KV_SERVER_REDIS_STATS_H
#define KV_SERVER_REDIS_STATS_H

#include "server/redis/syntax/resp_limits.h"
#include "server/sys/stats.h"

struct resp_command_stats {
	_Atomic uint64_t calls;    /* that ran, or were queued after MULTI */
	_Atomic uint64_t took_us;  /* from their arrival to their replies */
	_Atomic uint64_t failed;   /* of those calls */
	_Atomic uint64_t rejected; /* before they could run */
};

struct resp_stats {
	struct resp_command_stats *commands; /* one for each row of resp_commands */
	_Atomic uint64_t blocked;            /* clients, now */
	_Atomic uint64_t hits, misses;       /* of the reads of one key */

	/* Client tracking, now. */
	_Atomic uint64_t tracking_clients, tracking_keys, tracking_entries, tracking_prefixes;
};

/** The keys of one database (commands/resp_survey.h). */
struct resp_tally {
	uint32_t database, bucket;
	uint64_t stored; /* by the census */
	uint64_t keys;   /* that have not expired */
	uint64_t expires, mean_ttl_ms;
};

struct resp_figures {
	bool counted;    /* the census replied; otherwise all numbers are 0 */
	uint64_t stored; /* in all buckets that it counts */
	uint32_t count;
	struct resp_tally tallies[RESP_DATABASES];
};

/** A counter of the node, and how fast it rose between the last two samples. */
struct resp_rate {
	uint64_t total;
	double per_second;
};

/** What INFO measures once a second at most. */
struct resp_sample {
	usec_t taken_us; /* 0: never */
	struct resp_rate commands, input, output;
	bool runs_scripts;
	uint64_t lua_size;
};

/** With one writer, no atomic addition is needed. */
static inline void resp_stats_add(_Atomic uint64_t *counter, uint64_t count)
{
	atomic_store_explicit(counter, stats_get(counter) + count, memory_order_relaxed);
}

static inline void resp_stats_subtract(_Atomic uint64_t *gauge, uint64_t count)
{
	atomic_store_explicit(gauge, stats_get(gauge) - count, memory_order_relaxed);
}

#endif
