/* SPDX-License-Identifier: Apache-2.0 */
/** Limits of the key index and the due index. */
#ifndef KV_REPLICATION_INDEX_INDEX_LIMITS_H
#define KV_REPLICATION_INDEX_INDEX_LIMITS_H

#include "base/types.h"

#define INDEX_BATCH_ROWS 2048u        /* records that the build, or the removal of a partition, reads at a time */
#define INDEX_BATCH_SIZE (512u << 10) /* and their bytes, for the build */
#define INDEX_YIELD_US   (100 * USEC_PER_MSEC) /* between two pages of the build while clients keep a core busy */

#define DUE_ROWS_FIRST   4u     /* of a walk's first page: mostly few are due */
#define DUE_ROWS         32u    /* of its later pages, whose records are read at the same time */
#define DUE_READS_MAX    64u    /* build marks that are read in one tick after a start */
#define DUE_RECENT_COUNT 32768u /* keys whose row a core remembers */
#define DUE_EARLY_PARTS  8u /* the row of a changed TTL is early by up to one part in so many of the time left */

#define DUE_HORIZON_MS     4000u /* an expiry walk looks at least so far ahead for the next row, */
#define DUE_HORIZON_FACTOR 16u   /* or so many times as far as the last due row lies back */

#define EXPIRY_VALUE_MIN 64u /* a tombstone frees next to nothing of a smaller value */

#define UNFINISHED_JOURNAL_SIZE (1u << 20) /* at which a journal is closed: that takes a sync of its own */

#endif
