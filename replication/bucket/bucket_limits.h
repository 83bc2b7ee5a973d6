/* SPDX-License-Identifier: Apache-2.0 */
/** Limits and time-outs of counting and sweeping buckets. */
#ifndef KV_REPLICATION_BUCKET_BUCKET_LIMITS_H
#define KV_REPLICATION_BUCKET_BUCKET_LIMITS_H

#include "base/types.h"

#define CENSUS_CLIENTS_MAX       64u                   /* requests for the size of buckets that wait in a node */
#define CENSUS_TIMEOUT_US        (250 * USEC_PER_MSEC) /* for the sums of other nodes */
#define CENSUS_CLIENT_TIMEOUT_US (2 * USEC_PER_SEC)    /* the same if a client asked */
#define CENSUS_NUMBERED_END      16u                   /* buckets below it are counted even without a name */
#define CENSUS_GAP_US            (2 * USEC_PER_MSEC)   /* between two rounds, for each core that was asked */
#define QUOTA_REFRESH_US         (1 * USEC_PER_SEC)    /* a core asks for the size of buckets with a quota */
#define SWEEP_INTERVAL_US        (2 * USEC_PER_SEC)    /* between two looks for records of dropped buckets */
#define SWEEP_LOOKS_MAX          32u                   /* partitions looked at in one step */
#define SWEEP_SMALL_PARTS                                                                                          \
	16u             /* a bucket with at most one in so many records of a partition is found by the indexes */
#define SWEEP_ROWS 512u /* records a page */

#endif
