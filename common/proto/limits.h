/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The limits of the wire protocols: what a frame may carry, and the times that a client and a node must agree on. Each
 * subsystem has its own header of limits. What an operator may change starts from these values in server/config/config.c.
 */
#ifndef KV_PROTO_LIMITS_H
#define KV_PROTO_LIMITS_H

#include "base/types.h"

/* Sizes of requests, in bytes. */
#define KEY_SIZE_MAX           4096u
#define VALUE_SIZE_DEFAULT_MAX (1u << 20) /* of a cluster whose stored map has no limit */
#define VALUE_SIZE_NEW_MAX     (8u << 20) /* of a new cluster; configurable up to VALUE_SIZE_MAX */
#define VALUE_SIZE_MAX         (16u << 20)
#define MEMORY_TRIFLE_SIZE                                                                                         \
	4096u /* a value or reply that takes no more than its request, so it never lacks memory */
#define META_SIZE_MAX            (64u << 10) /* protobuf part of a data frame */
#define META_SIZE_ADMIN_MAX      (1u << 20)  /* of map, scan and admin frames */
#define META_SIZE_TXN_MAX        (8u << 20)  /* of a transaction and of its results */
#define HELLO_SIZE_MAX           (16u << 10) /* any frame before HELLO is done */
#define BATCH_KEYS_MAX           1000u
#define BATCH_SIZE_MAX           (16u << 20)
#define SCAN_ITEMS_MAX           1000u
#define SCAN_SIZE_MAX            (256u << 10) /* bytes of keys and values a page; one item may pass it */
#define SESSION_TOKEN_SIZE_MAX   4096u
#define CURSOR_SIZE_MAX          (KEY_SIZE_MAX + 256u)
#define MESSAGE_SIZE_MAX         1024u /* text for a human in a reply */
#define AUTH_MECHANISMS_SIZE_MAX 256u
#define STATUS_COUNTERS_MAX      512u
#define PAGE_SIZE_MAX (VALUE_SIZE_MAX + (1u << 20)) /* records between nodes: one of any size and some more */
#define TTL_MS_MAX    (1ull << 47)                  /* the sum with any clock reading fits */

/* One transaction. */
#define TXN_KEYS_MAX      10000u /* distinct keys */
#define TXN_STEPS_MAX     20000u
#define TXN_SIZE_MAX      (16u << 20) /* bytes of the keys and values of all steps */
#define TXN_KEYS_SIZE_MAX (4u << 20)  /* of the keys alone, which travel in the meta part */
#define TXN_STEPS_PER_SEC 500u        /* the default deadline grows by a second for so many steps */
#define TXN_BYTES_PER_SEC (2u << 20)  /* and for so many bytes */

/* Cluster shape. */
#define PARTITIONS_MIN       16u
#define PARTITIONS_MAX       4096u
#define PARTITIONS_DEFAULT   1024u
#define PARTITION_META       0xFFFFu /* the cluster map's own register */
#define LEAVES_PER_PARTITION 1024u
#define NODES_MAX            256u      /* at a time */
#define TENURE_MAX           0xFFFFFFu /* nodes that may take over the index of a removed one */
#define REPLICAS_MAX         7u
#define REPLICAS_DEFAULT     3u
#define ROW_MAX              (2u * REPLICAS_MAX) /* old and new members together */
#define ADDRESS_SIZE_MAX     256u
#define REGIONS_MAX          (2u * REPLICAS_MAX) /* those that have replicas, and those that are staged to */
#define NAME_SIZE_MAX        64u
#define VOTERS_MAX           5u
#define TOKENS_MAX           16u /* join tokens at a time */
#define SHARDS_MAX           64u /* of a node */

/* The register. Times as in `docs/internals/consistency.md`. */
#define LIN_MAX             128u /* lineage entries in a record */
#define ATTEMPTS_MAX        16u  /* ballots one operation may try: further ones answer CONFLICT or IN_DOUBT */
#define CARRIERS_MAX        17u  /* copies that one replica names in a promise */
#define MAX_DRIFT_MS        500u /* a version further ahead of a replica's clock is refused */
#define HLC_LIMIT_AHEAD_MS  (MAX_DRIFT_MS + 500u)
#define CLOCK_OFFSET_MAX_MS (1000000ull * 3600 * 1000) /* clock.offset: more than a century */

/* Deadlines and time-outs. */
#define DEADLINE_DEFAULT_MS 1000u
#define DEADLINE_MIN_MS     1u
#define DEADLINE_MAX_MS     60000u
#define ROUND_TRIP_MAX_US   (500 * USEC_PER_MSEC) /* a longer one is a stall, and stretches no timeout further */

/* Distance between regions (replication/peers/distance.h, client/link/link_distance.c). */
#define RETRY_UNREADY_MS 20u                  /* the pause that a node asks for while it is starting */
#define FAR_US           (10 * USEC_PER_MSEC) /* shorter round trips, and smaller differences, count as none */
#define DISTANCE_SAMPLES 3u                   /* probes until the fastest one is believed */
#define DEADLINE_TRIPS   8u                   /* a default deadline grows by so many of the longest round trips */
#define DEADLINE_DEFAULT_AT_MS(trip_us) (DEADLINE_DEFAULT_MS + DEADLINE_TRIPS * (trip_us) / USEC_PER_MSEC)

/* Rollback detection (replication/peers/revert_detector.h). */
#define WITNESS_GOSSIP_MAX 16u /* marks of other nodes in one PROGRESS */
#define HELLO_MARKS_MAX    3u  /* the sender's own, and two of the receiver */
#define PROGRESS_MARKS_MAX (HELLO_MARKS_MAX + WITNESS_GOSSIP_MAX)

/* Changing the cluster. */
#define MOVE_MESSAGE_MAX   128u  /* bytes of a move's last error */
#define MOVE_LIST_MAX      2048u /* moves of one list */
#define CHANGE_DEADLINE_MS 10000u
#define TOKEN_SIZE_MAX     128u
#define WEIGHT_MAX         10000u

/* The catalog of buckets, users and roles. */
#define BUCKETS_MAX         1000u       /* with a name */
#define BUCKET_PICKED_FIRST 0x40000000u /* new buckets get a random number from here */
#define BUCKET_PICKED_END   0x80000000u /* to below this, since many Redis clients hold a database in an int */
#define BUCKET_VERIFY_FIRST 0xF0000000u /* kvctl verify uses the numbers from here on */
#define USERS_MAX           10000u
#define ROLES_MAX           10000u
#define USER_ROLES_MAX      16u /* not counting the built-in ones */
#define ROLE_GRANTS_MAX     1000u
#define GRANT_PREFIX_MAX    512u /* bytes */
#define PASSWORD_SIZE_MAX   1024u
#define OLD_PASSWORD_MS_MAX (UINT64_C(30) * 86400 * 1000) /* for which a replaced password may stay valid */
#define PASSWORD_HASH_MAX   256u

#define SCAN_ROWS_GROWTH 32u /* a read of rows that finds no live key is followed by one so much larger */

#define CATALOG_SIZE_MAX   (8u << 20)                      /* nothing is added to an image of this size */
#define CATALOG_IMAGE_MAX  (CATALOG_SIZE_MAX + (4u << 20)) /* leaves room for every password to grow */
#define CATALOG_CHANGE_MAX 1024u                           /* bytes of an encoded change */
#define CATALOG_PAGE_ITEMS 256u /* a page of a list ends with the entry that reaches this */
#define CATALOG_ITEMS_MAX  (CATALOG_PAGE_ITEMS + ROLE_GRANTS_MAX) /* of a page */

#define FEED_NOTES_SIZE_MAX (48u << 10) /* of one message of the change feed */

/* The archive. */
#define ARCHIVE_NAME_MAX         200u   /* of an archiver, and of a standby's source */
#define ARCHIVE_LEASE_MS         10000u /* without a report, until another archiver may take the lock */
#define ARCHIVE_INTERVAL_MS      10000u /* between marks, unless the archiver names another time */
#define CATALOG_EXPORT_PAGE_SIZE (512u << 10)
#define MARK_PAUSE_MAX_US        (8 * USEC_PER_SEC) /* for which a mark pauses transactions */

#define TREE_LEAVES_SIZE (LEAVES_PER_PARTITION * 8u + LEAVES_PER_PARTITION / 8u) /* of a page: hashes, weak bits */
#define REPAIR_PAIRS_MAX 64u

/* Looking into a node. */
#define EXPLAIN_HINTS_MAX  16u /* nodes that one node owes a key: told in one answer */
#define CONFIG_ENTRIES_MAX 128u
#define CONFIG_VALUE_MAX   4096u /* bytes of a setting as text */
#define HOT_KEYS_MAX       32u   /* told */
#define BACKUPS_MAX        64u   /* that a node keeps */
#define TIMELINE_SPANS_MAX 160u  /* of a timeline on the wire */
#define TRACES_TOLD_MAX    1000u /* of a node, without their spans */

/* Lists of clients. */
#define CLIENT_NAME_SIZE_MAX 256u
#define CLIENT_TEXT_SIZE_MAX 64u                /* of its address, its user and its last command */
#define CLIENT_LABEL_SIZE    200u               /* "user@address (name)" with its NUL; a long name is cut */
#define CLIENT_ROWS_MAX      1000u              /* on one page */
#define CLIENT_WINDOW_US     (2 * USEC_PER_SEC) /* over which the rates of clients are measured */
#define CLIENTS_BUSIEST      10u                /* on the status page */

#define HELLO_TIMEOUT_US  (5 * USEC_PER_SEC)
#define CONN_INFLIGHT_MAX 256u /* requests a connection may have unanswered */

_Static_assert(KEY_SIZE_MAX < META_SIZE_MAX, "a key travels in the meta part");
_Static_assert(TXN_KEYS_SIZE_MAX + TXN_STEPS_MAX * 200u + META_SIZE_MAX <= META_SIZE_TXN_MAX,
	       "the other fields of a step take less than 200 bytes");
_Static_assert(DEADLINE_DEFAULT_MS +
			       (TXN_STEPS_MAX / TXN_STEPS_PER_SEC + TXN_SIZE_MAX / TXN_BYTES_PER_SEC) * 1000u <=
		       DEADLINE_MAX_MS,
	       "the largest transaction has a valid default deadline");
_Static_assert(VALUE_SIZE_NEW_MAX <= VALUE_SIZE_MAX, "default within the hard limit");
_Static_assert(HLC_LIMIT_AHEAD_MS > MAX_DRIFT_MS,
	       "the durable clock limit covers every version that is not refused");
_Static_assert(PARTITIONS_MAX < PARTITION_META, "the meta partition is none of the data partitions");

#endif
