/* SPDX-License-Identifier: Apache-2.0 */
/** Limits and time-outs of ordered scans. */
#ifndef KV_REPLICATION_RANGE_RANGE_LIMITS_H
#define KV_REPLICATION_RANGE_RANGE_LIMITS_H

#include "base/types.h"

#define INDEX_CLEANUP_AGE_MS         1000u /* a scan has the row of a key removed that was deleted so long ago */
#define INDEX_CLEANUP_QUEUE_SIZE_MAX (8u << 20) /* bytes of such keys that wait in one core */
#define INDEX_CLEANUP_READS_MAX      32u        /* and how many of them it reads at a time */
#define RANGES_MAX                   256u       /* pages of ordered scans that a core coordinates at a time */
#define LISTINGS_MAX                 256u       /* and that it reads at a time */
#define LISTINGS_AFTER_MISS          16u        /* do not try the record cache, after one that lacked a record */
#define RANGE_GETS_MAX               16u        /* in flight for one page */
#define RANGE_BUILD_WAIT_US          (500 * USEC_PER_MSEC) /* a page waits so long for indexes to be complete */

#endif
