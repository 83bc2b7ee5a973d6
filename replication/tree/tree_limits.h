/* SPDX-License-Identifier: Apache-2.0 */
/** Limits and time-outs of Merkle trees and scrubs. */
#ifndef KV_REPLICATION_TREE_TREE_LIMITS_H
#define KV_REPLICATION_TREE_TREE_LIMITS_H

#include "base/types.h"

#define USAGE_BUCKETS_MAX 4096u /* unnamed buckets that are counted in one partition */

/* Anti-entropy and tombstones. */
#define TREE_SCANS_MAX     8u                  /* partitions whose trees are loaded or built at a time */
#define TREE_QUIET_US      (10 * USEC_PER_SEC) /* without a change, until a tree's rows are written */
#define TREE_RESTS_MAX     4u                  /* trees whose rows are written at a time */
#define TREE_SAVE_CHANGES  2048u  /* deltas in the journal for each tree that is saved while it changes */
#define TREE_TRIM_CHANGES  65536u /* deltas that are removed at a time: that takes a sync of its own */
#define TREE_BUILD_ROWS    256u   /* records a page, while building a tree */
#define SCRUB_INTERVAL_MS  (14ull * 24 * 3600 * 1000)
#define SCRUB_ROWS         512u  /* records a page: finding the first costs as much as a hundred */
#define SCRUB_ROWS_HURRIED 1000u /* the same for a scrub that was asked for */
#define SCRUB_ROWS_PER_SEC 2000u

/* Digests. A build goes through so many records, or bytes, for the cost of reading one record by its key. */
#define DIGEST_KEYS_PER_READ  16u
#define DIGEST_BYTES_PER_READ (32u << 10)
#define DIGEST_BUILD_ROWS     512u /* records a page */

#endif
