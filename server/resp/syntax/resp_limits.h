/* SPDX-License-Identifier: Apache-2.0 */
/** The limits and time-outs of the Redis port. Those of proto/limits.h and of the configuration apply as well. */
#ifndef KV_SERVER_RESP_LIMITS_H
#define KV_SERVER_RESP_LIMITS_H

#include "proto/limits.h"

/* One command. */
#define RESP_ARGS_MAX           (1u << 20)
#define RESP_KEYLESS_ARGS_MAX   (1u << 16) /* of a command without keys, which runs without a pause */
#define RESP_ARG_SIZE_MAX       VALUE_SIZE_MAX
#define RESP_COMMAND_SIZE_MAX   (64u << 20)
#define RESP_INLINE_SIZE_MAX    (64u << 10)
#define RESP_GUEST_ARGS_MAX     10u /* before a login that is required; as in Redis */
#define RESP_GUEST_ARG_SIZE_MAX (16u << 10)
#define RESP_LIST_SIZE_MAX      (16u << 20) /* the reply to MGET, SCAN or KEYS */
#define RESP_KEYS_MAX           100000u     /* keys in the reply to KEYS */

/* One connection. */
#define RESP_QUEUE_SIZE_MAX     (16u << 20)  /* bytes of commands and unsent replies from which on it is not read */
#define RESP_QUEUE_SIZE_WAITING (256u << 10) /* the same while it waits for admission */
#define RESP_WINDOW_SIZE        (4u << 20)   /* bytes expected in the replies to requests in flight */
#define RESP_WINDOW_SIZE_MIN    (64u << 10)  /* the same when memory is short */
#define RESP_WINDOW_SHARE       16u /* a window takes this fraction of what is left of half of limits.memory */
#define RESP_REPLY_GUESS_FIRST  (256u << 10) /* the size expected of a reply before any was seen */
#define RESP_MULTI_SIZE_MAX     (48u << 20)  /* memory of the commands after MULTI, besides RESP_QUEUE_SIZE_MAX */
#define RESP_PAUSE_US           (10 * USEC_PER_MSEC) /* of a barrier that waits, or has worked for long */
#define RESP_SESSION_KEYS       256u                 /* keys whose version is remembered at level session */
#define RESP_SILENCE_US         (3 * USEC_PER_SEC)   /* after an EXEC that failed, until the connection is closed */

/* The engine. */
#define RESP_DEADLINE_US                                                                                           \
	(10 * USEC_PER_SEC) /* of a request, with retries; a large one has twice request_extra_ms more */
#define RESP_DOUBT_US        (300 * USEC_PER_SEC) /* the same if it may have removed what its reply returns */
#define RESP_SLICE_US        (5 * USEC_PER_MSEC)  /* of long work, */
#define RESP_YIELD_US        100u                 /* and the pause after it */
#define RESP_TURN_BATCHES    16u                  /* that a pipeline starts before others get a turn */
#define RESP_DIRECT_WINDOW   256u                 /* requests in flight for one operation or view */
#define RESP_BATCH_STEPS     1024u
#define RESP_BATCH_KEYS      TXN_RECORD_KEYS_MAX /* more would make a large transaction */
#define RESP_BATCH_SIZE      TXN_RECORD_SIZE
#define RESP_BATCH_RUN       8u   /* reads, or operations on one key, that are better off in a batch of their own */
#define RESP_BATCH_RUNS_MIN  3u   /* keys in a row from which a transaction is quicker than one request each */
#define RESP_BATCH_REPEATS   256u /* further steps on the same keys that a core is given to evaluate */
#define RESP_LARGE_SIZE      (64u << 10) /* of a collection that is read without a pause */
#define RESP_CORE_ARGS       4096u       /* of a write to a collection that a core is given to evaluate */
#define RESP_CROWD           32u /* busy pipelines that fill the messages and fsyncs of a shard, one short batch each */
#define RESP_CROWD_DEEP      128u /* among so many, a pipeline of up to twice their mean length counts as short */
#define RESP_HOT_WRITERS     2u   /* other batches that write a key which is hot */
#define RESP_WRITER_SLOTS    32768u
#define RESP_PATIENCE        2u                   /* lost commits after which a batch takes locks, */
#define RESP_CONTENDED_US    USEC_PER_SEC         /* as do those on its key for so long */
#define RESP_SPARED_MAX      3u                   /* commits lost to flushes that do not count for that */
#define RESP_FLUSH_PAUSE_US  (80 * USEC_PER_MSEC) /* of a commit that needs the room which a flush will make */
#define RESP_CONTENDED_SLOTS 1024u

/* Blocking commands. */
#define RESP_WAIT_PARK_MS      10000u
#define RESP_WAIT_PAUSE_US     (100 * USEC_PER_MSEC) /* after a WAIT has failed */
#define RESP_WAIT_BLIND_US     (2 * USEC_PER_SEC)    /* of such failures, until the waiters try for themselves */
#define RESP_WAIT_LOSSES       2u                    /* after which a waiter claims the next turn, */
#define RESP_TURN_US           (3 * USEC_PER_MSEC * RESP_WAIT_PARK_MS) /* for so long */
#define RESP_HEAD_START_US     (20 * USEC_PER_MSEC)                    /* that it gets, plus some round trips */
#define RESP_HEAD_START_LAPSES 4u                                      /* times that it is doubled */
#define RESP_BLOCK_CHECK_US    (500 * USEC_PER_MSEC) /* between looks at a waiter's connection and grants */

/* Channels. */
#define RESP_CHANNEL_SIZE_MAX  1024u
#define RESP_SUBSCRIPTIONS_MAX 65536u /* of a connection */
#define RESP_PATTERNS_COST_MAX                                                                                     \
	8192u /* the sum of resp_glob_cost over a node's patterns, which every message pays */
#define RESP_TOPIC_ROWS_SIZE_MAX (4u << 20) /* one node's part of the reply to PUBSUB */
#define RESP_PUBLISH_WINDOW_SIZE (8u << 20) /* bytes of a node's messages that other nodes have yet to confirm */
#define RESP_PUBLISH_US          (5 * USEC_PER_SEC) /* for that confirmation */
#define RESP_LISTEN_US           USEC_PER_SEC       /* between two LISTENs */
#define RESP_LISTEN_LEASE_US     (10 * USEC_PER_SEC)
#define RESP_LISTEN_IDLE_US      (60 * USEC_PER_SEC) /* a node listens for so long after its last subscriber has left */
#define RESP_CHANNEL_TICK_US     (100 * USEC_PER_MSEC) /* between checks while requests wait for other nodes */

/* Scripts and other optimistic commits. Those of a transaction and of server/script/script_limits.h apply as well. */
#define RESP_SMALL_SIZE                                                                                            \
	4096u /* a call or a view that is never refused for memory: limits.inflight bounds their number */
#define RESP_SCRIPT_US        RESP_DEADLINE_US      /* then a script that still runs is stopped */
#define RESP_EVALUATION_US    (60 * USEC_PER_SEC)   /* of any operation on a view */
#define RESP_SLOW_US          (100 * USEC_PER_MSEC) /* then a script leaves its line, and SCRIPT KILL can end it */
#define RESP_REPLIES_SIZE_MAX (48u << 20)          /* of a script or an EXEC, with the messages that it publishes */
#define RESP_VIEW_SIZE_MAX    (64u << 20)          /* of the keys and values that a view holds */
#define RESP_PREFETCH_KEYS    1024u                /* declared keys that are read before a script starts */
#define RESP_GROUP_PROGRAMS   128u                 /* that share a commit */
#define RESP_GROUP_US         (20 * USEC_PER_MSEC) /* after its first member has ended, a group starts others for so long */
#define RESP_GROUP_WARY       8u   /* attempts that wait for each script to end, after one has not ended as usual */
#define RESP_CLAIM_KEYS       8u   /* keys that a group claims */
#define RESP_CLAIMS_MAX       256u /* that a node knows */
#define RESP_CLAIM_MIN_US     (200 * USEC_PER_MSEC) /* a claim lasts this long, */
#define RESP_CLAIM_ATTEMPTS   4u                    /* plus the time of so many attempts, */
#define RESP_CLAIM_MAX_US     (2 * USEC_PER_SEC)    /* and at most this long */
#define RESP_POLL_US          (USEC_PER_MSEC / 2)   /* between looks at another's claim */
#define RESP_SCRIPTS_MAX      10000u                /* of a user in a node's cache */
#define RESP_SCRIPTS_SIZE_MAX (64u << 20)           /* of their sources, */
#define RESP_SCRIPTS_SHARE    8u                    /* and at most this fraction of limits.memory */
#define RESP_SHARE_US         USEC_PER_SEC          /* to wait for other nodes about a script */

/* Scripts and blocks that delete or list many keys. */
#define RESP_DELETIONS_MAX (1u << 20)           /* keys of a deletion list, and of the reply to KEYS in a script */
#define RESP_DELETION_US   (5 * USEC_PER_MSEC)  /* by which each deleted key extends the time limits, */
#define RESP_LISTED_US     100u                 /* and each item of its longest listing and collection, */
#define RESP_EXTRA_MAX_US  (600 * USEC_PER_SEC) /* up to this */
#define RESP_DELETION_KEPT_SHARE                                                                                   \
	10u /* this fraction of TXN_KEYS_MAX is validated by the commit even if it is deleted */
#define RESP_DELETION_LOSSES     8u /* conflicts after which an operation with a deletion list fails */
#define RESP_DELETION_CHUNK_SIZE (512u << 10)
#define RESP_DELETION_POLL_US    (20 * USEC_PER_MSEC) /* between looks at whether the list is finished */
#define RESP_DELETION_RUN        256u /* deletes in a row after MULTI that are stored as one command */

/* Keyspace notifications. */
#define RESP_NOTIFY_WATCHES_MAX 1024u /* subscriptions of a connection */
#define RESP_NOTIFY_COST_MAX    2048u /* the sum of resp_glob_cost over its patterns, which every write pays */
#define RESP_NOTIFY_PAGE_ITEMS  256u  /* events of one poll */
#define RESP_NOTIFY_TRIES       8u    /* failed polls, over at least RESP_DEADLINE_US, that end a connection */
#define RESP_NOTIFY_PARK_MS     10000u
#define RESP_NOTIFY_PAUSE_US    (100 * USEC_PER_MSEC) /* after a poll failed or had to wait */

/* Counting keys. */
#define RESP_DBSIZE_EXACT_MAX 100000u /* stored keys up to which DBSIZE visits each */
#define RESP_SURVEY_PAGE_MS   1000u
#define RESP_SURVEY_FRESH_US  USEC_PER_SEC /* INFO reuses its figures for so long */

/* Walks over a bucket. */
#define RESP_WALKERS           32u                   /* partitions that KEYS, DBSIZE or FLUSHDB reads at a time */
#define RESP_SCAN_US           (100 * USEC_PER_MSEC) /* SCAN returns what it has found by then */
#define RESP_SCAN_ROWS_MIN     128u                  /* rows that SCAN reads at a time */
#define RESP_CURSORS           1024u                 /* SCANs with a prefix whose position a node remembers */
#define RESP_DATABASES         16u                   /* as CONFIG GET reports it; SELECT accepts more */
#define RESP_CREATION_CLAIM_US USEC_PER_SEC          /* a silent connection keeps its turn at creating database 0 */

#define RESP_SLOWLOG_ENTRIES  128u
#define RESP_SLOWLOG_WORD_MAX 128u /* bytes of a key in the slow log */

#endif
