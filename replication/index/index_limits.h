/* SPDX-License-Identifier: Apache-2.0 */
/** Limits of building the key index. */
#ifndef KV_REPLICATION_INDEX_INDEX_LIMITS_H
#define KV_REPLICATION_INDEX_INDEX_LIMITS_H

#include "base/types.h"

#define INDEX_BATCH_ROWS 2048u        /* records that the build, or the removal of a partition, reads at a time */
#define INDEX_BATCH_SIZE (512u << 10) /* and their bytes, for the build */
#define INDEX_YIELD_US   (100 * USEC_PER_MSEC) /* between two pages of the build while clients keep a core busy */

#endif
