/* SPDX-License-Identifier: Apache-2.0 */
/** Limits and time-outs of anti-entropy. */
#ifndef KV_REPLICATION_REPAIR_REPAIR_LIMITS_H
#define KV_REPLICATION_REPAIR_REPAIR_LIMITS_H

#include "base/types.h"

/* Anti-entropy and tombstones. */
#define EXCHANGE_INTERVAL_US (60 * USEC_PER_SEC) /* two nodes compare what they share so often */
#define REPAIR_MISSED_US                                                                                           \
	(10 * USEC_PER_SEC) /* at least between comparisons that a node wants because it missed writes */
#define EXCHANGE_SETTLE_US      (2 * USEC_PER_SEC)    /* leaves that differ now and then again are looked into */
#define EXCHANGE_SETTLE_MOVE_US (100 * USEC_PER_MSEC) /* the same for a partition that moves */
#define EXCHANGE_TIMEOUT_US     (5 * USEC_PER_SEC)    /* of one question, or one key */
#define EXCHANGES_MAX           16u                   /* that moves and purges run on a core at a time */
#define EXCHANGE_WINDOW         16u                   /* keys that one of them moves at a time nearby */
#define EXCHANGE_GAP_KEYS       64u  /* of equal leaves that are listed with their neighbours, to save a request */
#define REPAIR_EXCHANGES        8u   /* that anti-entropy runs on a core at a time */
#define REPAIR_EXCHANGES_MAX    128u /* while a node catches up */
#define REPAIR_EXCHANGES_PER_MS 3u   /* are then added for each millisecond of its distance */
#define REPAIR_WINDOW           128u /* keys that those exchanges move at a time nearby (peers/window.h) */
#define REPAIR_WINDOW_SIZE                                                                                         \
	(2 * HINT_WINDOW_SIZE)        /* their bytes, rounded up to powers of two; one key may pass it */
#define REPAIR_SIZE_GUESS (16u << 10) /* of a record whose node does not tell its size */
#define TREE_KEYS_MAX     1000u       /* keys of one page */
#define TREE_SERVED_MAX   256u        /* questions of others that a core answers at a time */

#define HINT_PAGE_ITEMS  512u               /* hints of a page, and the largest grant nearby */
#define HINT_WINDOW_SIZE (2u << 20)         /* bytes in flight to a target nearby */
#define HINT_SENDER_US   (1 * USEC_PER_SEC) /* a sender that asked within it shares the budget */

#endif
