/* SPDX-License-Identifier: Apache-2.0 */
/** Limits of records, cluster maps and the catalog. */
#ifndef KV_REPLICATION_MODEL_MODEL_LIMITS_H
#define KV_REPLICATION_MODEL_MODEL_LIMITS_H

#include "base/types.h"

#define TXN_KEEP_MS          (10u * 60u * 1000u) /* after its t0, a transaction's outcome is known */
#define LIN_AGE_MS           60000u              /* older lineage entries are dropped into lin_floor */
#define LIN_DIGEST_MAX       8u                  /* entries in the reply to a read that only compares versions */
#define LIN_ANCHOR_MS        5000u               /* gap in a lineage that lanes may leave */
#define CLOCK_OFFSET_DROP_MS 60000u  /* one change lowers it by this much at most: writes pause as long */
#define BUCKET_NUMBERS_MAX   100000u /* named and dropped buckets together */
#define CATALOG_RECENT       64u     /* changes whose IDs a catalog remembers */

#endif
