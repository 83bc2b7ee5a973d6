/* SPDX-License-Identifier: Apache-2.0 */
/** Limits and time-outs of a core as a whole, and those that several of its subsystems share. */
#ifndef KV_REPLICATION_CORE_CORE_LIMITS_H
#define KV_REPLICATION_CORE_CORE_LIMITS_H

#include "proto/limits.h"

#define CLOCK_GAP_UNITS    128u   /* the last 2 microseconds of each millisecond are kept for core_version_ahead */
#define CLOCK_JUMP_MS      60000u /* a wall clock that moves on by more at once may be wrong */
#define CLOCK_PROOF_US     (3 * USEC_PER_SEC)                  /* then the others are heard first */
#define CLOCK_SETBACK_MS   (HLC_LIMIT_AHEAD_MS + MAX_DRIFT_MS) /* a longer wait for the clock means it went back */
#define REPLICA_TIMEOUT_US (500 * USEC_PER_MSEC) /* a replica that has not answered by then gets a hint */

/* Slow disks. */
#define DISK_WINDOW_US (1 * USEC_PER_SEC) /* over which commits are measured */
#define DISK_SLOW_US                                                                                               \
	(200 * USEC_PER_MSEC) /* the slowest hundredth of commits: above it for DISK_SLOW_FOR_US is degraded */
#define DISK_SLOW_FOR_US  (10 * USEC_PER_SEC)
#define DISK_STALL_US     (400 * USEC_PER_MSEC) /* a commit that takes so long makes others coordinate writes */
#define DISK_STALL_FOR_US (2 * USEC_PER_SEC)    /* and for so long after it */

#define TRACE_SLOW_US      (100 * USEC_PER_MSEC) /* an operation that takes so long is told of */
#define TIMELINE_MARKS_MAX 64u                   /* events remembered of one operation */
#define OVERLOAD_RETRY_MS  20u                   /* what a refused client is told to wait */

/* Changing the cluster. */
#define JOIN_SEEDS_MAX 16u                  /* addresses that a node tries one after the other */
#define MOVE_PAGES_MAX 8u                   /* pages that a shard has requested or is storing */
#define MOVE_STUCK_US  (600 * USEC_PER_SEC) /* a move without progress for so long is given up and planned anew */
#define MOVE_REPORT_US (500 * USEC_PER_MSEC)
#define MOVE_SILENT_US (10 * MOVE_REPORT_US) /* what a new replica told of its rate counts no longer */
#define MOVE_PAGE_SIZE (256u << 10)

#define GC_INTERVAL_US (30 * USEC_PER_SEC) /* a partition is looked at for tombstones so often */
#define EXPLAINS_MAX   64u                 /* EXPLAIN requests under way in a core */
#define TRANSFER_RATE_DEFAULT                                                                                      \
	(256u << 20) /* bytes a second of hints and moves, in each direction: limits.transfer_rate */
#define TRANSFER_RATE_MAX (64ull << 30)
#define TRANSFER_RATE_MIN (256u << 10) /* what a shard keeps under any load, unless the ceiling is lower */
#define HINT_AGE_MS       (3u * 3600u * 1000u)

/* Limits of one shard's core. */
#define OPS_MAX          4096u       /* client operations in flight */
#define WRITE_BYTES_BUSY (32u << 20) /* not durable yet; from then on, background work waits */
#define UNSYNCED_WAIT_MS 5           /* a write that nobody waits for gathers others */
#define TICK_US          (10 * USEC_PER_MSEC)

_Static_assert(MOVE_PAGE_SIZE + KEY_SIZE_MAX + (64u << 10) < PAGE_SIZE_MAX - VALUE_SIZE_MAX,
	       "a page that is nearly full takes one more record of any size");

#endif
