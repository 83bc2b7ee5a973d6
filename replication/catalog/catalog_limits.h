/* SPDX-License-Identifier: Apache-2.0 */
/** Limits and time-outs of replicating the catalog. */
#ifndef KV_REPLICATION_CATALOG_CATALOG_LIMITS_H
#define KV_REPLICATION_CATALOG_CATALOG_LIMITS_H

#include "base/types.h"

#define CATALOG_LOG_MAX   64u                   /* changes stored after the image before it is rewritten */
#define CATALOG_CALLS_MAX 256u                  /* requests about the catalog that wait in a node */
#define CATALOG_PULL_US   (500 * USEC_PER_MSEC) /* between two requests for a whole catalog */
#define CATALOG_SETTLE_US (1 * USEC_PER_SEC)    /* a node that starts waits so long to hear of a newer one */
#define CATALOG_BEHIND_US (10 * USEC_PER_SEC)   /* and so long for one that it has heard of */
#define SPARE_TURN_US     (250 * USEC_PER_MSEC) /* nodes propose a spare bucket so far apart, in order of index */
#define CONFIRM_WAIT_US   (3 * USEC_PER_SEC)    /* the creation of a bucket waits so long for its confirmation */
#define CONFIRM_IDLE_US   (1 * USEC_PER_SEC)    /* between two reports for it while a node is down */

#define ARCHIVE_SYNC_US   (500 * USEC_PER_MSEC) /* between two exchanges of its progress with another node */
#define ARCHIVE_SETTLE_US (3 * USEC_PER_SEC)    /* after its start, a node may not have heard of the last report */

#endif
