/* SPDX-License-Identifier: Apache-2.0 */
/** What bounds the loading, flushing and sweeping of pages. Those of a single command are in collection/limits.h. */
#ifndef KV_REPLICATION_MODEL_PAGE_LIMITS_H
#define KV_REPLICATION_MODEL_PAGE_LIMITS_H

#define PAGE_CACHE_SHARE     4u           /* the page cache takes up to this part of the record cache's size */
#define PAGE_LOAD_CALLS      16u          /* reads that one load has in flight */
#define PAGE_PINNED_MAX      (256u << 20) /* bytes of pages that one write or transaction may read */
#define PAGE_LOAD_SMALL_SIZE (1u << 20)   /* a write that holds no more goes on when memory is short */
#define PAGE_LISTING_SIZE    (4u << 20)   /* bytes of collections after which a page of a scan or watch ends */

#define EVALUATION_STARTS_MAX 3u /* of a command whose pages keep changing, until it runs without a pause */
#define EVALUATION_STEPS_MAX  8u /* the first steps of a transaction, which may pause. The others share a draft */

#define FLUSH_FULL_PAGES    4u    /* writers wait while a root is larger than so many pages */
#define FLUSH_LARGE_PAGES   64u   /* beyond so many, no flush begins while another node has one under way */
#define FLUSH_BUDGET_MAX    256u  /* pages of one flush of a very large root */
#define FLUSH_BUDGET_FIRST  3072u /* and of the first flush of a tree, which writes half as many */
#define FLUSHES_RUNNING_MAX 16u   /* on a core; other keys wait for their turn */
#define FLUSH_FAILURES_MAX  3u    /* in a row, until a key is left to its next write or the sweeper */
#define FLUSH_DEADLINE_US   (10 * USEC_PER_SEC)
#define FLUSH_YIELD_US      100u                 /* between two slices of a conversion */
#define FLUSH_REST_US       (50 * USEC_PER_MSEC) /* between flushes of a list, unless its root is half full */
#define FLUSH_BLOCKED_US    (1 * USEC_PER_SEC)   /* between attempts at a tree whose pages have no quorum */
#define FLUSH_DEFER_US      (20 * USEC_PER_MSEC) /* between looks at a root that another core is flushing, */
#define FLUSH_DEFER_SIZE    (256u << 10)         /* and once more for so many of its bytes */

#define SWEEPER_ROUND_US    (5 * USEC_PER_SEC)    /* between two passes over all trees */
#define SWEEPER_TREE_US     (20 * USEC_PER_MSEC)  /* after each live tree, and each bucket */
#define SWEEPER_ROWS        32u                   /* pages that a node deletes at once */
#define SWEEPER_WALKS       5u                    /* the patrol, and those that visit one reported tree each */
#define SWEEPER_DELAY_US    (200 * USEC_PER_MSEC) /* from a report to its visit, so that the delete has ended */
#define SWEEPER_TRIES_MAX   3u                    /* visits that may fail, until a tree is left to the patrol */
#define SWEEPER_REPORTS_MAX (1u << 18)            /* that wait on a node; further ones are left to it too */

#endif
