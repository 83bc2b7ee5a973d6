/* SPDX-License-Identifier: Apache-2.0 */
/** Limits and time-outs of collecting tombstones. */
#ifndef KV_REPLICATION_GC_GC_LIMITS_H
#define KV_REPLICATION_GC_GC_LIMITS_H

#include "replication/core/core_limits.h"

#define GC_GRACE_MS     (4u * 3600u * 1000u) /* tombstones are at least so old: above HINT_AGE_MS */
#define GC_KEYS_MAX     1000u                /* tombstones of one message */
#define GC_SESSIONS_MAX 4u                   /* partitions that a core collects in at a time */
#define GC_TASKS_MAX    32u                  /* steps of others' sessions under way at a replica */
#define GC_WINDOW       64u                  /* keys of a step looked at at a time */
#define GC_RENEWALS_MAX 64u                  /* weak copies of one message that get a new version */
#define GC_RESEND_US    (1 * USEC_PER_SEC)   /* a step is sent again to who has not answered */
#define GC_STEP_US      (10 * USEC_PER_SEC)  /* and the session ends without it */
#define GC_REST_MAX_US  (900 * USEC_PER_SEC) /* at most, between two sessions that left nothing to do */

/* Pruning the due index. The ratios are rows for each record that needs one. */
#define PRUNE_COUNT_RATIO     3u
#define PRUNE_WALK_RATIO      2u
#define PRUNE_COUNT_ROWS      1024u /* names that are counted in a tick */
#define PRUNE_WALK_PAGES      4u    /* of a walk in a tick */
#define PRUNE_LOOKS_MAX       16u   /* partitions that are looked at in a tick */
#define PRUNE_STORED_ROWS_MIN 256u  /* a smaller tally is not stored */
#define PRUNE_MARGIN_PARTS    8u    /* a stored tally is too high by one part in so many */

_Static_assert(GC_GRACE_MS > HINT_AGE_MS, "a hint is delivered or given up before what it names is sealed off");

#endif
