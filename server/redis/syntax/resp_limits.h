/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The limits and time-outs that a user of the Redis port can meet. Those of proto/limits.h and of the configuration apply as well.
 * A constant that only tunes a mechanism is defined with that mechanism.
 */
#ifndef KV_SERVER_REDIS_LIMITS_H
#define KV_SERVER_REDIS_LIMITS_H

#include "proto/limits.h"

/* One command. */
#define RESP_ARGS_MAX            (1u << 20)
#define RESP_KEYLESS_ARGS_MAX    (1u << 16) /* of a command without keys, which runs without a pause */
#define RESP_ARG_SIZE_MAX        VALUE_SIZE_MAX
#define RESP_COMMAND_SIZE_MAX    (64u << 20)
#define RESP_INLINE_SIZE_MAX     (64u << 10)
#define RESP_GUEST_ARGS_MAX      10u /* before a login that is required; as in Redis */
#define RESP_GUEST_ARG_SIZE_MAX  (16u << 10)
#define RESP_LIST_SIZE_MAX       (16u << 20) /* the reply to MGET, SCAN or KEYS */
#define RESP_LIST_TOO_LARGE_TEXT "the values exceed 16 MiB; get fewer keys at a time"
#define RESP_KEYS_MAX            100000u /* keys in the reply to KEYS */

/* One connection. */
#define RESP_QUEUE_SIZE_MAX     (16u << 20)  /* bytes of commands and unsent replies from which on it is not read */
#define RESP_QUEUE_SIZE_WAITING (256u << 10) /* the same while it waits for admission */
#define RESP_QUEUE_SIZE_SHORT   (16u << 10)  /* and while the node is short of memory */
#define RESP_MULTI_SIZE_MAX     (48u << 20)  /* memory of the commands after MULTI, besides RESP_QUEUE_SIZE_MAX */
#define RESP_SILENCE_US         (3 * USEC_PER_SEC) /* after an EXEC that failed, until the connection is closed */

/* One request, with its retries. */
#define RESP_DEADLINE_US (10 * USEC_PER_SEC)  /* a large one has twice request_extra_ms more */
#define RESP_DOUBT_US    (300 * USEC_PER_SEC) /* if it may have removed what its reply returns */

/* Channels. */
#define RESP_CHANNEL_SIZE_MAX    1024u
#define RESP_SUBSCRIPTIONS_MAX   65536u             /* of a connection */
#define RESP_PATTERNS_COST_MAX   8192u              /* the sum of resp_glob_cost over a node's patterns */
#define RESP_TOPIC_ROWS_SIZE_MAX (4u << 20)         /* one node's part of the reply to PUBSUB */
#define RESP_PUBLISH_US          (5 * USEC_PER_SEC) /* for other nodes to confirm a message */

/* Scripts and other optimistic commits. Those of a transaction and of server/script/script_limits.h apply as well. */
#define RESP_SCRIPT_US        RESP_DEADLINE_US      /* then a script that still runs is stopped */
#define RESP_EVALUATION_US    (60 * USEC_PER_SEC)   /* of any operation on a view */
#define RESP_SLOW_US          (100 * USEC_PER_MSEC) /* then a script leaves its line, and SCRIPT KILL can end it */
#define RESP_LONG_LOSSES      4u /* conflicts that an operation on large inputs may meet, however long it takes */
#define RESP_REPLIES_SIZE_MAX (48u << 20) /* of a script or an EXEC, with the messages that it publishes */
#define RESP_VIEW_SIZE_MAX    (64u << 20) /* of the keys and values that a view holds, */
#define RESP_VIEW_FEW_KEYS    10u         /* unless it has no more keys than this, which limits.value_size bounds */
#define RESP_SCRIPTS_MAX      10000u      /* of a user in a node's cache */
#define RESP_SCRIPTS_SIZE_MAX (64u << 20) /* of their sources, */
#define RESP_SCRIPTS_SHARE    8u          /* and at most this fraction of limits.memory */

/* Scripts and blocks that delete or list many keys. */
#define RESP_DELETIONS_MAX   (1u << 20)          /* keys of a deletion list, and of the reply to KEYS in a script */
#define RESP_DELETION_US     (5 * USEC_PER_MSEC) /* by which each deleted key extends the time limits, */
#define RESP_LISTED_US       100u                /* and each item of its longest listing and collection, */
#define RESP_EXTRA_MAX_US    (600 * USEC_PER_SEC) /* up to this */
#define RESP_DELETION_LOSSES 8u /* conflicts after which an operation with a deletion list fails */

/* Keyspace notifications. */
#define RESP_NOTIFY_WATCHES_MAX 1024u /* subscriptions of a connection */
#define RESP_NOTIFY_COST_MAX    2048u /* the sum of resp_glob_cost over its patterns, which every write pays */

/* Client tracking. */
#define RESP_TRACKING_PREFIXES_MAX  256u         /* of a connection */
#define RESP_TRACKING_WATCHES_MAX   4096u        /* different buckets and prefixes on a shard */
#define RESP_TRACKING_SHARE         8u           /* the table of tracked keys has this fraction of limits.memory */
#define RESP_INVALIDATIONS_SIZE_MAX (512u << 10) /* of keys that wait for one reply; more become one flush */

/* Reports. */
#define RESP_DBSIZE_EXACT_MAX 100000u /* stored keys up to which DBSIZE visits each */
#define RESP_DATABASES        16u     /* as CONFIG GET reports it; SELECT accepts more */
#define RESP_SLOWLOG_ENTRIES  128u
#define RESP_SLOWLOG_WORD_MAX 128u /* bytes of a key in the slow log */

#endif
