/* SPDX-License-Identifier: Apache-2.0 */
/** Limits and time-outs of transactions and batch reads. */
#ifndef KV_REPLICATION_TXN_TXN_LIMITS_H
#define KV_REPLICATION_TXN_TXN_LIMITS_H

#include "proto/limits.h"

/* Running transactions (replication/txn/). */
#define TXN_RESULTS_KEPT_MAX (64u << 10)    /* bytes of results that a record keeps for retries */
#define TXN_FOUND_MAX        VALUE_SIZE_MAX /* of the values that one transaction looks at */
#define TXN_MADE_MAX         (64u << 20)    /* of the values that its steps make, one after the other */
#define TXN_OPS_SHARE        4u             /* a core runs one for so many operations that it may have */
#define TXN_UNAVAILABLE_MAX  4u             /* times that a key has no quorum, until a request gives up */
#define TXN_WOUND_US                                                                                               \
	(5 * USEC_PER_MSEC) /* a lock may keep an older transaction waiting, plus half of TXN_LOCK_TRIPS */
#define TXN_PATIENCE_US                                                                                            \
	(200 * USEC_PER_MSEC)          /* and anything else, until its coordinator is asked; plus TXN_LOCK_TRIPS */
#define TXN_LOCK_TRIPS      4u         /* round trips that a request for a free lock may take */
#define TXN_RECORD_KEYS_MAX 128u       /* keys of one part of a large transaction, and of a group */
#define TXN_RECORD_SIZE     (1u << 20) /* bytes of their steps; one key may pass it */
#define TXN_RECORD_SIZE_MAX                                                                                        \
	(VALUE_SIZE_MAX - 1024u)           /* of a record with all that its steps make, and the command around it */
#define TXN_GROUP_MAX        64u           /* transactions that commit together */
#define TXN_LINGER_SHARE     4u            /* a group waits this part of a round trip for more members */
#define TXN_LINGER_MIN_US    USEC_PER_MSEC /* unless that is less */
#define TXN_WINDOW_CALLS     128u          /* requests to registers that one transaction has in flight */
#define TXN_WINDOW_CALLS_MIN 8u            /* when the nodes are slow to respond */
#define TXN_WINDOW_GROWTH    8u            /* prompt responses that add one request */
#define TXN_WINDOW_SIZE      (2u << 20)    /* bytes of their commands; one may pass it */
#define TXN_LOOKUP_KEEP_US   USEC_PER_SEC  /* a core keeps a committed record after it last needed it for a lock */
#define TXN_LOOKUP_KEEP_MIN  1024u         /* if it has so many bytes of writes */
#define TXN_CONTENDED_KEYS   4096u         /* hashes of keys that a core remembers other nodes to have locked */
#define TXN_CONTENDED_US     (10 * USEC_PER_SEC) /* for so long */
#define TXN_ORPHAN_US        (2 * USEC_PER_SEC)  /* longer still, at least, if nothing waits */
#define TXN_HELP_US          (2 * USEC_PER_SEC)  /* deadline of each request that cleans up */
#define TXN_SEARCH_ROWS      128u                /* records a tick, in the search for locks after a start */

/* Replies that are stored for retries (replication/txn/stored_reply.h). */
#define REPLY_RECORD_SIZE (4u << 20)          /* bytes of them in one record */
#define REPLY_BULKY_SIZE  256u                /* a record with more is deleted, rather than left to the purge, */
#define REPLY_BULKY_US    (60 * USEC_PER_SEC) /* after this time */
#define REPLY_BULKY_MAX   (128u << 10)        /* records that wait for that on one core */

/* Records that a node names by itself (replication/txn/private_record.h). */
#define TXN_RECORD_IDLE_US USEC_PER_SEC /* in the pool; its replicas would finish it after TXN_ORPHAN_US */
#define TXN_HOME_KEYS_MAX  16u          /* that are looked at for one that this node has */

/* Journalled locks (replication/txn/locks/). */
#define LOCK_HEDGE_US        (2 * USEC_PER_MSEC)   /* the nearest quorums have so much longer than usual, */
#define LOCK_HEDGE_KEY_US    10u                   /* and so much more for each key */
#define LOCK_CHECK_MAX_US    (50 * USEC_PER_MSEC)  /* between looks at the replicas that have not responded */
#define LOCK_APPLY_KEY_US    200u                  /* that a replica has for each write, beyond its usual timeout */
#define LOCK_PAUSE_US        (2 * USEC_PER_MSEC)   /* a key stays free for a ballot so long, */
#define LOCK_PAUSE_TRIPS     3u                    /* and for so many round trips */
#define LOCK_PAUSE_DOUBLINGS 5u                    /* of the first, while no ballot comes */
#define LOCK_STUCK_US        (100 * USEC_PER_MSEC) /* after a failed abort, nobody waits for the lock */
#define LOCK_BLOCKED_US      (20 * USEC_PER_MSEC)  /* a ballot waits so long for a holder that waits itself */
#define LOCK_LOADS_MIN       8u                    /* records that a core reads from its disk at a time, */
#define LOCK_LOADS_MAX       128u                  /* and while they are small, */
#define LOCK_LOAD_LARGE_SIZE (128u << 10)          /* which is below this */
#define LOCK_LATE_COPIES_MAX 16u  /* keys that a core reads from their quorums at a time, to end their locks */
#define LOCK_ENDED_KEPT      256u /* attempts that a core remembers as over, in case a LOCK of theirs is late */
#define LOCK_JOURNAL_SIZE    (1u << 20)   /* at which a journal is closed */
#define LOCK_JOURNAL_OPEN_US USEC_PER_SEC /* after which a lock gets a row */

/* Batch reads (replication/txn/batch_read.h). Beyond these, each key is read by itself. */
#define BATCH_READ_SOURCES_MAX  64u
#define BATCH_READ_GRACE_US     (4 * USEC_PER_MSEC) /* a source has so much longer than for a single read */
#define BATCH_READ_KEY_GRACE_US 10u                 /* and so much more for each key */
#define BATCH_READ_LOAD_MS      40u                 /* and at most so much more if it may read its disk: */
#define BATCH_READ_LOAD_MIN_MS  4u                  /* this, */
#define BATCH_READ_LOAD_KEYS    4u                  /* and 1 ms for so many keys; checked keys get the most */
#define BATCH_READ_DISK_US      100u                /* reads that take so long on average miss the page cache */
#define BATCH_READ_LOADS_MAX    TXN_KEYS_MAX        /* keys that a core reads from its disk for them at a time */
#define BATCH_READ_FAILURES_MAX 8u                  /* in a row */
#define BATCH_READ_RETRY_ONE_IN 16u                 /* are tried after those */

#define TXN_DELEGATED_STEPS_MAX 64u /* of a transaction that is passed to another region */
#define TXN_DELEGATED_SIZE_MAX  (32u << 10)

#define TXN_STEP_MEMORY  1024u /* about what a node holds for each step, apart from its key and value */
#define TXN_VALUE_COPIES 2u    /* that a node holds of a locked value, in its lock and in the transaction */

#endif
