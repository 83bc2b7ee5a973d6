/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Every limit, time-out and default of the protocol and the replication core, in one place. What an operator may
 * change starts from these values in server/config/config.c; everything else is fixed.
 */
#ifndef KV_PROTO_LIMITS_H
#define KV_PROTO_LIMITS_H

#include "base/types.h"

/* Sizes of requests, in bytes. */
#define KEY_SIZE_MAX             4096u
#define VALUE_SIZE_DEFAULT_MAX   (1u << 20) /* of a cluster whose map has no limit: one that 0.1.0 formed */
#define VALUE_SIZE_NEW_MAX       (8u << 20) /* of a new cluster; configurable up to VALUE_SIZE_MAX */
#define VALUE_SIZE_MAX           (16u << 20)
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
#define PAGE_SIZE_MAX            (VALUE_SIZE_MAX + (1u << 20)) /* records between nodes: one of any size and some more */
#define TTL_MS_MAX               (1ull << 47)                  /* the sum with any clock reading fits */

/* One transaction. */
#define TXN_KEYS_MAX              10000u /* distinct keys */
#define TXN_STEPS_MAX             20000u
#define TXN_SIZE_MAX              (16u << 20) /* bytes of the keys and values of all steps */
#define TXN_KEYS_SIZE_MAX         (4u << 20)  /* of the keys alone, which travel in the meta part */
#define TXN_LEVEL_3_KEYS_MAX      100u        /* until the cluster has FEATURE_TXN_LINKS */
#define TXN_LEVEL_3_STEPS_MAX     1000u
#define TXN_LEVEL_3_SIZE_MAX      (4u << 20)
#define TXN_LEVEL_3_KEYS_SIZE_MAX (512u << 10)
#define TXN_STEPS_PER_SEC         500u       /* the default deadline grows by a second for so many steps */
#define TXN_BYTES_PER_SEC         (2u << 20) /* and for so many bytes */

/* Running transactions (replication/txn/). */
#define TXN_KEEP_MS          (10u * 60u * 1000u) /* after its t0, a transaction's outcome is known */
#define TXN_RESULTS_KEPT_MAX (64u << 10)         /* bytes of results that a record keeps for retries */
#define TXN_FOUND_MAX        VALUE_SIZE_MAX      /* of the values that one transaction looks at */
#define TXN_MADE_MAX         (64u << 20)         /* of the values that its steps make, one after the other */
#define TXN_OPS_SHARE        4u                  /* a core runs one for so many operations that it may have */
#define TXN_BYTES_MAX        (128u << 20)        /* of all that a core runs */
#define TXN_UNAVAILABLE_MAX  4u                  /* times that a key has no quorum, until a request gives up */
#define TXN_WOUND_US                                                                                               \
	(5 * USEC_PER_MSEC) /* a lock may keep an older transaction waiting, plus half of TXN_LOCK_TRIPS */
#define TXN_PATIENCE_US                                                                                            \
	(200 * USEC_PER_MSEC) /* and anything else, until its coordinator is asked; plus TXN_LOCK_TRIPS */
#define TXN_PATIENCE_DOUBLINGS                                                                                     \
	5u /* below FEATURE_TXN_LINKS, where nobody can be asked: once for each abort of the holder */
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
#define TXN_INQUIRY_KEEP_US  USEC_PER_SEC  /* a core keeps a committed record after it last needed it for a lock */
#define TXN_INQUIRY_KEEP_MIN 1024u         /* if it has so many bytes of writes */
#define TXN_CONTENDED_KEYS   4096u         /* hashes of keys that a core remembers other nodes to have locked */
#define TXN_CONTENDED_US     (10 * USEC_PER_SEC) /* for so long */
#define TXN_ORPHAN_US        (2 * USEC_PER_SEC)  /* longer still, at least, if nothing waits */
#define TXN_HELP_US          (2 * USEC_PER_SEC)  /* deadline of each request that cleans up */
#define TXN_SEARCH_ROWS      128u                /* records a tick, in the search for locks after a start */

/* Batch reads (replication/txn/batch_read.h). Beyond these, each key is read by itself. */
#define BATCH_READ_KEYS_MAX     1024u
#define BATCH_READ_SOURCES_MAX  64u
#define BATCH_READ_SIZE_MAX     (256u << 10)        /* of a request or a reply, roughly */
#define BATCH_READ_GRACE_US     (4 * USEC_PER_MSEC) /* a source has so much longer than for a single read */
#define BATCH_READ_FAILURES_MAX 8u                  /* in a row */
#define BATCH_READ_RETRY_ONE_IN 16u                 /* are tried after those */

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
#define NAME_SIZE_MAX        64u
#define VOTERS_MAX           5u
#define TOKENS_MAX           16u /* join tokens at a time */
#define SHARDS_MAX           64u /* of a node */

/* The register. Times as in `docs/internals/consistency.md`. */
#define LIN_MAX              128u   /* lineage entries in a record */
#define LIN_AGE_MS           60000u /* older ones are dropped into lin_floor */
#define LIN_BLIND_AGE_MS     1000u  /* the same, when a blind write replaces a stable record */
#define LIN_ANCHOR_MS        5000u  /* gap in a lineage that lanes may leave */
#define MEM_MAX              1024u  /* remembered overwritten copies a key */
#define MEM_AGE_US           (10 * USEC_PER_SEC)
#define ATTEMPTS_MAX         16u  /* ballots one operation may try: further ones answer CONFLICT or IN_DOUBT */
#define CARRIERS_MAX         17u  /* copies that one replica names in a promise */
#define MAX_DRIFT_MS         500u /* a version further ahead of a replica's clock is refused */
#define HLC_LIMIT_AHEAD_MS   (MAX_DRIFT_MS + 500u)
#define CLOCK_JUMP_MS        60000u             /* a wall clock that moves on by more at once may be wrong */
#define CLOCK_PROOF_US       (3 * USEC_PER_SEC) /* then the others are heard first */
#define CLOCK_SETBACK_MS     (HLC_LIMIT_AHEAD_MS + MAX_DRIFT_MS) /* a longer wait for the clock means it went back */
#define CLOCK_OFFSET_MAX_MS  (1000000ull * 3600 * 1000)          /* clock.offset: more than a century */
#define CLOCK_OFFSET_DROP_MS 60000u /* one change lowers it by this much at most: writes pause as long */
#define DIRECT_WINDOW_MS     300u   /* a put without a ballot has a version at most so far above its client's t0 */
#define CACHED_WINDOW_MS     50u    /* a ballot promised ahead is used at most so far below the client's t0 */
#define DIRECT_TRIES_MAX     2u     /* puts without a ballot that one operation may try */
#define PROMISES_MAX         4096u  /* keys whose next ballot a core holds promised */
#define PROMISE_VALUE_MAX    4096u  /* bytes of a value kept with one, unless a transaction is about to use it */
#define PROMISES_SIZE_MAX    (8u << 20) /* bytes of the records kept with all of them */
#define SPLICE_SIZE_MIN      1024u      /* a transaction moves a value of this size only to replicas that lack it */
#define PROMISE_AGE_US       (1 * USEC_PER_SEC)
#define PROMISE_AGE_TRIPS    64u                 /* and so many round trips to the farthest node */
#define BALLOT_WRITES_MAX    64u                 /* writes that one ballot combines */
#define BALLOT_BYTES_MAX     (4u << 20)          /* of the values in between them */
#define CONTENTION_US        (10 * USEC_PER_SEC) /* a preempted node delegates a busy key's updates for so long */

/* Deadlines and time-outs. */
#define DEADLINE_DEFAULT_MS  1000u
#define DEADLINE_MIN_MS      1u
#define DEADLINE_MAX_MS      60000u
#define REPLICA_TIMEOUT_US   (500 * USEC_PER_MSEC) /* a replica that has not answered by then gets a hint */
#define ROUND_TRIP_MAX_US    (500 * USEC_PER_MSEC) /* a longer one is a stall, and stretches no timeout further */
#define PHASE_TIMEOUT_MIN_US (10 * USEC_PER_MSEC)
#define ANSWER_MARGIN_MAX_US (50 * USEC_PER_MSEC) /* answer that much before the deadline, at most a tenth of it */
#define RETRY_BACKOFF_MIN_US (2 * USEC_PER_MSEC)  /* between two ballots of one operation, doubled each time */
#define RETRY_BACKOFF_MAX_US (100 * USEC_PER_MSEC)

/* Heartbeats. */
#define PING_INTERVAL_US (500 * USEC_PER_MSEC)
#define PING_SUSPECT_US  (1500 * USEC_PER_MSEC) /* silence until SUSPECT */
#define PING_DOWN_US     (2000 * USEC_PER_MSEC) /* silence until DOWN */
#define STRANDED_US      (1500 * USEC_PER_MSEC) /* a node cannot serve strong requests, until it sends clients away */
#define PING_UP_COUNT    2u                     /* answers in a row until UP again */

/* Distance between regions (replication/peers/distance.h, client/link/link_distance.c). */
#define FAR_US                          (10 * USEC_PER_MSEC) /* shorter round trips, and smaller differences, count as none */
#define DISTANCE_SAMPLES                3u                   /* probes until the fastest one is believed */
#define DISTANCE_WINDOW                 60u /* heartbeats; the fastest of one to two such windows counts */
#define OVERDUE_US                      (100 * USEC_PER_MSEC) /* a distant peer may take this and two round trips to respond */
#define OVERDUE_LARGE_SIZE              (64u << 10) /* from this size, a value adds the time that it may travel */
#define OVERDUE_CHECK_US                (50 * USEC_PER_MSEC) /* between two checks by what waits for one */
#define BALLOT_LEAD_MAX_US              (MAX_DRIFT_MS / 2 * USEC_PER_MSEC) /* a distant proposer dates a ballot ahead */
#define RIVAL_TRIPS                     4u /* a node that wrote a key within so many round trips is a rival */
#define DEADLINE_TRIPS                  8u /* a default deadline grows by so many of the longest round trips */
#define DEADLINE_DEFAULT_AT_MS(trip_us) (DEADLINE_DEFAULT_MS + DEADLINE_TRIPS * (trip_us) / USEC_PER_MSEC)
#define TXN_DELEGATED_STEPS_MAX         64u /* of a transaction that is passed to another region */
#define TXN_DELEGATED_SIZE_MAX          (32u << 10)

/* Rollback detection (replication/peers/witness.h). */
#define WITNESS_TICK_US     (20 * USEC_PER_MSEC)
#define WITNESS_BUSY_US     (50 * USEC_PER_MSEC) /* least time between two marks, */
#define WITNESS_PER_PEER_US (5 * USEC_PER_MSEC)  /* or so much for each peer if that is more */
#define WITNESS_IDLE_US     (2 * USEC_PER_SEC)   /* between two marks while no record is stored */
#define WITNESS_GAP_US      (2 * USEC_PER_SEC)   /* a longer step of the wall clock begins a run */
#define WITNESS_RUNS_MAX    64u                  /* of its own that a node remembers */
#define WITNESS_GOSSIP_MAX  16u                  /* marks of other nodes in one PROGRESS */
#define HELLO_MARKS_MAX     3u                   /* the sender's own, and two of the receiver */
#define PROGRESS_MARKS_MAX  (HELLO_MARKS_MAX + WITNESS_GOSSIP_MAX)

/* Doubts about oneself and about links. */
#define HEALTH_MAX       7u                    /* worst */
#define HEALTH_POOR      3u                    /* from then on others are preferred */
#define HEALTH_LAG_US    (100 * USEC_PER_MSEC) /* a tick so late makes it worse */
#define PROBE_HELPERS    3u                    /* nodes asked about a silent one */
#define PROBE_TIMEOUT_US (500 * USEC_PER_MSEC)
#define PROBE_FRESH_US                                                                                             \
	(800 * USEC_PER_MSEC) /* a node heard within it is reached; below what PING_SUSPECT_US allows */
#define PROBE_AGAIN_US        (5 * USEC_PER_SEC) /* while it stays silent */
#define REQUEST_TIMEOUTS_MAX  5u                 /* requests in a row without an answer until SUSPECT */
#define REQUEST_TIMEOUTS_US   (5 * USEC_PER_SEC) /* and how long that is held against a node */
#define READ_EXPLORE_ONE_IN   16u /* reads sent to other replicas than the nearest, to see how they do */
#define READ_EXPLORE_PAUSE_US (10 * USEC_PER_MSEC)  /* between two strong ones of these */
#define READ_REFUSED_US       (100 * USEC_PER_MSEC) /* a replica that refused is asked after others for so long */
#define READ_HEDGE_MIN_US     (2 * USEC_PER_MSEC) /* the nearest replicas have that long before others are asked too */

/* Slow disks. */
#define DISK_WINDOW_US (1 * USEC_PER_SEC) /* over which commits are measured */
#define DISK_SLOW_US                                                                                               \
	(200 * USEC_PER_MSEC) /* the slowest hundredth of commits: above it for DISK_SLOW_FOR_US is degraded */
#define DISK_SLOW_FOR_US    (10 * USEC_PER_SEC)
#define DISK_STALL_US       (400 * USEC_PER_MSEC) /* a commit that takes so long makes others coordinate writes */
#define DISK_STALL_FOR_US   (2 * USEC_PER_SEC)    /* and for so long after it */
#define CERTIFICATE_LOOK_US (1 * USEC_PER_SEC)    /* between looks at the TLS files */
#define OLD_PASSWORD_MS_MAX (UINT64_C(30) * 86400 * 1000) /* for which a replaced password may stay valid */
#define DISK_STUCK_US       (20 * USEC_PER_SEC)           /* a commit that takes so long ends the process */

/* Full disks. */
#define DISK_RESERVE_MAX (1u << 30) /* bytes that stay free unless limits.disk_reserve says otherwise */

/* Traces. */
#define TRACE_SLOW_US      (100 * USEC_PER_MSEC) /* an operation that takes so long is told of */
#define TIMELINE_MARKS_MAX 64u                   /* events remembered of one operation */
#define TIMELINE_SPANS_MAX 160u                  /* of a timeline on the wire */

#define OVERLOAD_RETRY_MS 20u /* what a refused client is told to wait */

/* Forming a cluster. */
#define FORM_DEADLINE_MS 30000u
#define FORM_RESEND_US   (200 * USEC_PER_MSEC)
#define FORM_RESERVE_US  (70 * USEC_PER_SEC)   /* a node that agreed to one cluster refuses others that long */
#define FORM_OFFER_US    (1 * USEC_PER_SEC)    /* map offered to nodes that lack it */
#define FORM_PULL_US     (500 * USEC_PER_MSEC) /* between two requests for a newer map */
#define FORM_GUEST_US    (5 * USEC_PER_SEC)    /* link to an asker that is no node of the cluster */
#define FORM_PROBE_US    (500 * USEC_PER_MSEC) /* between two questions to the other initial nodes */
#define FORM_LISTEN_US   (3 * USEC_PER_SEC) /* an empty node waits for members of a cluster that it may belong to */

/* Changing the cluster. */
#define DRIVER_INTERVAL_US  (100 * USEC_PER_MSEC) /* between two maps that the same node proposes */
#define VOTE_TIMEOUT_US     (500 * USEC_PER_MSEC) /* of one phase of a vote on the map */
#define VOTE_LINGERS_US     (2 * USEC_PER_SEC) /* a voter that does not hear what came of its vote asks the others */
#define VOTE_RESEND_US      (100 * USEC_PER_MSEC)
#define VOTE_BACKOFF_MIN_US (10 * USEC_PER_MSEC) /* between two ballots on one map, doubled six times at most */
#define FAREWELL_US         (30 * USEC_PER_SEC)  /* a node that was removed is told so that long */
#define VOTER_SILENT_US                                                                                            \
	(30 * USEC_PER_SEC)      /* a voter that is silent for so long is replaced, if another can vote */
#define CHANGES_MAX          16u /* changes of the cluster that a node carries out at a time */
#define JOIN_RETRY_US        (1 * USEC_PER_SEC)
#define JOIN_SEEDS_MAX       16u                /* addresses that a node tries one after the other */
#define JOIN_REACH_US        (3 * USEC_PER_SEC) /* a node that is to be added can be reached by then */
#define MOVES_NARROW_MAX     8u                 /* partitions that move into a node at a time, and out of it */
#define MOVES_WIDE_MAX       32u /* the same from FEATURE_WIDE_MOVES on, in a map with many partitions */
#define MOVE_PAGES_MAX       8u  /* pages that a shard has requested or is storing */
#define MOVE_STUCK_US        (600 * USEC_PER_SEC) /* a move without progress for so long is given up and planned anew */
#define MOVE_REPORT_US       (500 * USEC_PER_MSEC)
#define MOVE_SILENT_US       (10 * MOVE_REPORT_US) /* what a new replica told of its rate counts no longer */
#define MOVE_PAGE_SIZE       (256u << 10)
#define MOVE_MESSAGE_MAX     128u  /* bytes of a move's last error */
#define MOVE_LIST_MAX        2048u /* moves of one list */
#define CHANGE_DEADLINE_MS   10000u
#define PLAN_DEADLINE_MS     3000u /* the newest map is known by then, or whoever asked for a plan hears why not */
#define RECOVERY_EPOCHS      1000u /* that a map by kvd --unsafe-recover is above the one it was made of */
#define TOKEN_TTL_DEFAULT_MS (3600u * 1000u)
#define TOKEN_TTL_MAX_MS     (7u * 24u * 3600u * 1000u) /* whoever finds a token may join with it */
#define TOKEN_SIZE_MAX       128u
#define WEIGHT_MAX           10000u

/* The catalog of buckets, users and roles. */
#define BUCKETS_MAX              1000u       /* with a name */
#define BUCKET_NUMBERS_MAX       100000u     /* named and dropped buckets together */
#define BUCKET_PICKED_FIRST      0x80000000u /* new buckets get a random number from here to BUCKET_VERIFY_FIRST */
#define BUCKET_VERIFY_FIRST      0xF0000000u /* kvctl verify uses the numbers from here on */
#define USERS_MAX                10000u
#define ROLES_MAX                10000u
#define USER_ROLES_MAX           16u /* not counting the built-in ones */
#define ROLE_GRANTS_MAX          1000u
#define GRANT_PREFIX_MAX         512u /* bytes */
#define PASSWORD_SIZE_MAX        1024u
#define PASSWORD_HASH_MAX        256u
#define USAGE_BUCKETS_MAX        4096u                 /* unnamed buckets that are counted in one partition */
#define CENSUS_CLIENTS_MAX       64u                   /* requests for the size of buckets that wait in a node */
#define CENSUS_TIMEOUT_US        (250 * USEC_PER_MSEC) /* for the sums of other nodes */
#define CENSUS_CLIENT_TIMEOUT_US (2 * USEC_PER_SEC)    /* the same if a client asked */
#define CENSUS_NUMBERED_END      16u                   /* buckets below it are counted even without a name */
#define CENSUS_GAP_US            (2 * USEC_PER_MSEC)   /* between two rounds, for each core that was asked */
#define QUOTA_REFRESH_US         (1 * USEC_PER_SEC)    /* a core asks for the size of buckets with a quota */
#define SWEEP_INTERVAL_US        (2 * USEC_PER_SEC)    /* between two looks for records of dropped buckets */
#define SWEEP_LOOKS_MAX          32u                   /* partitions looked at in one step */
#define SWEEP_ROWS               512u                  /* records a page */

/* Scans. A read of rows that finds no live key is followed by a larger one, within the same page. */
#define SCAN_ROWS_GROWTH 32u /* by this factor, up to SCAN_ITEMS_MAX */
#define SCAN_READS_MAX   8u  /* for one page */

/* Scans in partition order. */
#define SCAN_SPAN_SIZE  (4u << 20) /* a page covers the leaves that hold about so many bytes, of all buckets */
#define SCAN_LEAVES_MIN 64u        /* but at least so many leaves */

/* The key index and ordered scans. */
#define INDEX_PAGE_ROWS     2048u /* records that the build, or the removal of a partition, reads at a time */
#define INDEX_PAGE_SIZE     (512u << 10)          /* and their bytes, for the build */
#define INDEX_YIELD_US      (100 * USEC_PER_MSEC) /* between two pages of the build while clients keep a core busy */
#define INDEX_TIDY_AGE_MS   1000u      /* a scan has the row of a key removed that was deleted so long ago */
#define TIDY_QUEUE_SIZE_MAX (8u << 20) /* bytes of such keys that wait in one core */
#define TIDY_READS_MAX      32u        /* and how many of them it reads at a time */
#define RANGES_MAX          256u       /* pages of ordered scans that a core coordinates at a time */
#define LISTINGS_MAX        256u       /* and that it reads at a time */
#define LISTINGS_AFTER_MISS 16u        /* do not try the record cache, after one that lacked a record */
#define RANGE_GETS_MAX      16u        /* in flight for one page */
#define RANGE_BUILD_WAIT_US (500 * USEC_PER_MSEC) /* a page waits so long for indexes to be complete */

#define CATALOG_SIZE_MAX   (8u << 20)                      /* nothing is added to an image of this size */
#define CATALOG_IMAGE_MAX  (CATALOG_SIZE_MAX + (4u << 20)) /* leaves room for every password to grow */
#define CATALOG_CHANGE_MAX 1024u                           /* bytes of an encoded change */
#define CATALOG_RECENT     64u                             /* changes whose IDs a catalog remembers */
#define CATALOG_LOG_MAX    64u  /* changes stored after the image before it is rewritten */
#define CATALOG_CALLS_MAX  256u /* requests about the catalog that wait in a node */
#define CATALOG_PAGE_ITEMS 256u /* a page of a list ends with the entry that reaches this */
#define CATALOG_ITEMS_MAX  (CATALOG_PAGE_ITEMS + ROLE_GRANTS_MAX) /* of a page */
#define CATALOG_PULL_US    (500 * USEC_PER_MSEC)                  /* between two requests for a whole catalog */
#define CATALOG_SETTLE_US  (1 * USEC_PER_SEC)    /* a node that starts waits so long to hear of a newer one */
#define CATALOG_BEHIND_US  (10 * USEC_PER_SEC)   /* and so long for one that it has heard of */
#define SPARE_TURN_US      (250 * USEC_PER_MSEC) /* nodes propose a spare bucket so far apart, in order of index */
#define CONFIRM_WAIT_US    (3 * USEC_PER_SEC)    /* the creation of a bucket waits so long for its confirmation */
#define CONFIRM_IDLE_US    (1 * USEC_PER_SEC)    /* between two reports for it while a node is down */

/* The change feed. Counts and sizes are those of one shard's core, unless they say otherwise. */
#define FEED_LINGER_US       (600 * USEC_PER_SEC) /* history of a watched bucket; it outlasts the watchers as long */
#define FEED_LINGER_BYTES    (64u << 20)          /* of that history, on a node */
#define FEED_RETENTION_BYTES (1u << 30)           /* on a node, if a bucket's retention names only a time */
#define FEED_GRACE_US        (60 * USEC_PER_SEC)  /* after a restart, until notes are deleted for their age */
#define FEED_JOURNALS_MAX    4096u                /* buckets that are watched or have retention */
#define FEED_FOLLOWS_MAX     1024u                /* buckets that are watched through one core */
#define FEED_TAIL_SIZE       (256u << 10)         /* a journal's newest notes in memory */
#define FEED_TAILS_SIZE      (8u << 20)           /* of all journals */
#define FEED_NOTES_SIZE_MAX  (48u << 10)          /* of one message */
#define FEED_TRIM_ROWS       2048u                /* notes deleted at a time */
#define FEED_SAVE_BYTES      (1u << 20)           /* of new notes, until a journal's size is stored */
#define FEED_PARKED_MAX      65536u               /* FEED requests that wait for a note */
#define FEED_SCANS_MAX       256u                 /* and that wait for the disk */
#define FEED_READS_MAX       1024u                /* strong reads for watches and waits, in flight or queued */
#define FEED_LISTS_MAX       16u                  /* pages of the present state in flight */
#define FEED_READ_BYTES      (2u << 20)           /* that each of the two is expected to have in flight */
#define FEED_READS_MIN       2u                   /* in flight, however large */
#define FEED_PARK_US         (1 * USEC_PER_SEC)   /* a FEED request is answered by then, with or without notes */
#define FEED_RESEND_US       (250 * USEC_PER_MSEC) /* a reply that is so late is taken for lost */
#define FEED_CALL_US         (1 * USEC_PER_SEC)    /* the same for a read, or for old notes */
#define FEED_REST_US         (50 * USEC_PER_MSEC)  /* after a failure */
#define FEED_SILENT_US       (3 * USEC_PER_SEC)    /* a node whose journals have not answered counts as lost */
#define FEED_SETTLE_US       (400 * USEC_PER_MSEC) /* a new watch waits so long for a node that seems to be up */
#define FEED_FIRST_US        (700 * USEC_PER_MSEC) /* for a first cursor or read, however short the deadline */
#define FEED_JUDGE_US        (100 * USEC_PER_MSEC) /* between two checks that a quorum is followed */
#define EXPIRY_TURN_MS       300u                  /* between the replicas of an expired key */
#define EXPIRY_AGAIN_MS      1000u                 /* until a replica checks that the key has its tombstone */
#define EXPIRY_SCANS_MAX     16u                   /* leaves read at a time */
#define EXPIRY_AGAIN_MAX_MS  60000u                /* between two attempts at a key whose quorum is missing */
#define EXPIRY_READS_MAX     128u                  /* tombstones being written at a time */
#define EXPIRY_READ_SIZE_MAX (8u << 20)            /* of the values that they replace */
#define EXPIRY_VALUE_MIN     64u                   /* a tombstone frees next to nothing of a smaller value */
#define EXPIRY_KEYS_SIZE_MAX (16u << 20)           /* memory of a core for the keys that will expire */
#define EXPIRY_NEAR_MS       60000u                /* keys that expire later get only half of it */
#define EXPIRY_SURVEY_PER_MS 4u                    /* leaves read for their TTLs after a start */
#define EXPIRY_SURVEY_MAX    64u                   /* trees searched for TTLs in one tick */
#define WATCHES_MAX          65536u
#define WATCH_IDLE_US        (30 * USEC_PER_SEC)  /* without a poll, until a node forgets a watch */
#define WATCH_GATHER_US      (20 * USEC_PER_MSEC) /* a page with an event waits so long for slower reads */
#define WATCH_IMPAIRED_US    (1 * USEC_PER_SEC)   /* a poll is parked so long while no quorum is followed */
#define WATCH_LIST_US        (5 * USEC_PER_SEC)   /* for a page of the present state */
#define WATCH_LATE_MS        250u /* a note that is so far behind those of other replicas makes no event */
#define WATCH_WINDOW_FIRST   16u  /* keys that a watch reads at a time, until it knows their size */
#define WATCH_WINDOW_MAX     256u
#define WATCH_DIRTY_MIN      4u /* changed keys that a watch can always hold */
#define WATCH_DIRTY_MAX      1024u
#define WATCH_DIRTY_BYTES    (16u << 20) /* of all watches, beyond their minimum */
#define WATCH_GIVEN_MAX      (1u << 18)  /* events that are remembered, to drop the notes of other replicas */

/* The archive. */
#define ARCHIVE_NAME_MAX     200u                  /* of an archiver, and of a standby's source */
#define ARCHIVE_LEASE_MS     10000u                /* without a report, until another archiver may take the lock */
#define ARCHIVE_INTERVAL_MS  10000u                /* between marks, unless the archiver names another time */
#define ARCHIVE_RETENTION_MS (24u * 3600u * 1000u) /* of the journal of all buckets, in the same way */
#define ARCHIVE_SYNC_US      (500 * USEC_PER_MSEC) /* between two exchanges of its progress with another node */
#define ARCHIVE_SETTLE_US    (3 * USEC_PER_SEC) /* after its start, a node may not have heard of the last report */
#define ARCHIVE_DIRTY_MAX    4096u              /* WATCH_DIRTY_MAX of the watch of all buckets */
#define ARCHIVE_WINDOW_MAX   768u               /* the same for WATCH_WINDOW_MAX */
#define ARCHIVE_GATHER_US    (250 * USEC_PER_MSEC) /* and WATCH_GATHER_US: a read that is cut off must be repeated */
#define ARCHIVE_HEDGE_US                                                                                           \
	(50 * USEC_PER_MSEC) /* that its reads wait longer than others before they ask more replicas */
#define ARCHIVE_NEWEST_MAX       (1u << 17) /* keys whose delivered version is remembered, to drop their older notes */
#define CATALOG_EXPORT_PAGE_SIZE (512u << 10)
#define MARK_NOTICE_US                                                                                             \
	(100 * USEC_PER_MSEC) /* an idle poll that wants no mark ends then, so that the next one can ask */
#define MARK_CATCH_UP_US (1 * USEC_PER_SEC) /* a watch that is further behind pauses no transactions */
#define MARK_PAUSE_US                                                                                              \
	(500 * USEC_PER_MSEC) /* longest pause of a first attempt; it doubles while that is too short */
#define MARK_PAUSE_MAX_US (8 * USEC_PER_SEC)
#define MARK_UNPAUSED_US  (60 * USEC_PER_SEC) /* for an attempt without a pause, by a watch that is behind */
#define MARK_TRIPS        16u /* round trips that distance adds to MARK_CATCH_UP_US and MARK_PAUSE_US */
#define MARK_ROUND_US     (1 * USEC_PER_MSEC)  /* between two rounds that wait for transactions to end */
#define MARK_GRACE_US     (10 * USEC_PER_MSEC) /* and a round trip: how long a quorum waits for the other nodes */
#define MARK_ORPHAN_US                                                                                             \
	(30 * USEC_PER_MSEC) /* and two round trips: how long a lock may stay while nobody works on it */
#define MARK_REST_US     (100 * USEC_PER_MSEC) /* least time after an attempt that failed */
#define MARK_REST_FACTOR 4u                    /* and so many times its pause */
#define MARK_BLOCKED_US  (10 * USEC_PER_SEC) /* missing notes prevent marks for so long, until the watch resyncs */
#define WAITS_MAX        65536u
#define WAIT_RECHECK_US  (2 * USEC_PER_SEC) /* between two reads of a key whose own copy does not change */

/* Anti-entropy and tombstones. */
#define EXCHANGE_INTERVAL_US (60 * USEC_PER_SEC) /* two nodes compare what they share so often */
#define REPAIR_MISSED_US                                                                                           \
	(10 * USEC_PER_SEC) /* at least between comparisons that a node wants because it missed writes */
#define EXCHANGE_SETTLE_US      (2 * USEC_PER_SEC)    /* leaves that differ now and then again are looked into */
#define EXCHANGE_SETTLE_MOVE_US (100 * USEC_PER_MSEC) /* the same for a partition that moves */
#define EXCHANGE_TIMEOUT_US     (5 * USEC_PER_SEC)    /* of one question, or one key */
#define EXCHANGES_MAX           16u                   /* that moves and purges run on a core at a time */
#define EXCHANGE_WINDOW         16u                   /* keys that one of them moves at a time */
#define EXCHANGE_GAP_KEYS       64u  /* of equal leaves that are listed with their neighbours, to save a request */
#define REPAIR_EXCHANGES        8u   /* that anti-entropy runs on a core at a time */
#define REPAIR_EXCHANGES_MAX    128u /* while a node catches up */
#define REPAIR_EXCHANGES_PER_MS 3u   /* are then added for each millisecond of its distance */
#define REPAIR_KEYS_SHARE       16u  /* keys in flight for each exchange that may run */
#define REPAIR_WINDOW_SIZE                                                                                         \
	(2 * HINT_WINDOW_SIZE)                 /* their bytes, rounded up to powers of two; one key may pass it */
#define REPAIR_SIZE_GUESS  (16u << 10)         /* of a record whose node does not tell its size */
#define TREE_SCANS_MAX     8u                  /* partitions whose trees are loaded or built at a time */
#define TREE_QUIET_US      (10 * USEC_PER_SEC) /* without a change, until a tree's rows are written */
#define TREE_RESTS_MAX     4u                  /* trees whose rows are written at a time */
#define TREE_BUILD_ROWS    256u                /* records a page, while building a tree */
#define TREE_KEYS_MAX      1000u               /* keys of one page */
#define TREE_SERVED_MAX    256u                /* questions of others that a core answers at a time */
#define TREE_LEAVES_SIZE   (LEAVES_PER_PARTITION * 8u + LEAVES_PER_PARTITION / 8u) /* of a page: hashes, weak bits */
#define SCRUB_INTERVAL_MS  (14ull * 24 * 3600 * 1000)
#define SCRUB_ROWS         512u  /* records a page: finding the first costs as much as a hundred */
#define SCRUB_ROWS_HURRIED 1000u /* the same for a scrub that was asked for */
#define SCRUB_ROWS_PER_SEC 2000u
#define GC_INTERVAL_US     (30 * USEC_PER_SEC)  /* a partition is looked at for tombstones so often */
#define GC_GRACE_MS        (4u * 3600u * 1000u) /* tombstones are at least so old: above HINT_AGE_MS */
#define GC_KEYS_MAX        1000u                /* tombstones of one message */
#define GC_SESSIONS_MAX    4u                   /* partitions that a core collects in at a time */
#define GC_TASKS_MAX       32u                  /* steps of others' sessions under way at a replica */
#define GC_WINDOW          64u                  /* keys of a step looked at at a time */
#define GC_RENEWALS_MAX    64u                  /* weak copies of one message that get a new version */
#define GC_RESEND_US       (1 * USEC_PER_SEC)   /* a step is sent again to who has not answered */
#define GC_STEP_US         (10 * USEC_PER_SEC)  /* and the session ends without it */
#define GC_REST_MAX_US     (900 * USEC_PER_SEC) /* at most, between two sessions that left nothing to do */
#define REPAIR_PAIRS_MAX   64u

/* Looking into a node. */
#define EXPLAIN_HINTS_MAX  16u /* nodes that one node owes a key: told in one answer */
#define EXPLAINS_MAX       64u /* under way at a time in a core */
#define CONFIG_ENTRIES_MAX 128u
#define CONFIG_VALUE_MAX   4096u /* bytes of a setting as text */
#define HOT_KEYS_MAX       32u   /* told */
#define BACKUPS_MAX        64u   /* that a node keeps */
#define BACKUP_CALLS_MAX   64u   /* requests about them under way in a node */
#define TRACES_TOLD_MAX    1000u /* of a node, without their spans */
#define TRACES_WHOLE_MAX   32u   /* of one trace on a node, with them */

/* Lists of clients. */
#define CLIENT_NAME_SIZE_MAX 256u
#define CLIENT_TEXT_SIZE_MAX 64u                /* of its address, its user and its last command */
#define CLIENT_LABEL_SIZE    200u               /* "user@address (name)" with its NUL; a long name is cut */
#define CLIENT_ROWS_MAX      1000u              /* on one page */
#define CLIENTS_BUSIEST      10u                /* on the status page */
#define CLIENT_WINDOW_US     (2 * USEC_PER_SEC) /* over which their rates are measured */

/* Hinted handoff and moves together, in bytes a second and in each direction. */
#define TRANSFER_RATE_DEFAULT (256u << 20) /* ceiling of a node: limits.transfer_rate */
#define TRANSFER_RATE_MAX     (64ull << 30)
#define TRANSFER_RATE_MIN     (256u << 10) /* what a shard keeps under any load, unless the ceiling is lower */

/* Hinted handoff. */
#define HINT_KEYS_MAX        1000000u /* a target; beyond it the partition is marked dirty instead */
#define HINT_AGE_MS          (3u * 3600u * 1000u)
#define HINT_REPLAY_DELAY_US (1 * USEC_PER_SEC) /* after the target came up, plus as much jitter */
#define HINT_PAGE_ITEMS      512u       /* hints of a page, and the largest grant; two pages may be in flight */
#define HINT_GRANT_MIN       32u        /* a sender's page, however many share the receiver */
#define HINT_READS_MAX       64u        /* records being read for a target */
#define HINT_WINDOW_SIZE     (2u << 20) /* bytes in flight to a target */
#define HINT_PACE_SHORT_MS   5u         /* until a sender that has used up its share asks for credit again */
#define HINT_PACE_MS         100u       /* the same after a refusal */
#define HINT_PACE_MAX_MS     10000u     /* and the longest a receiver may put it off */
#define HINT_PASS_US         (1 * USEC_PER_SEC)    /* between passes that leave something undelivered */
#define HINT_SENDER_US       (1 * USEC_PER_SEC)    /* a sender that asked within it shares the budget */
#define HINT_BUSY_US         (100 * USEC_PER_MSEC) /* a receiver whose requests wait so long grants nothing */
#define HINT_HAND_US         (1 * USEC_PER_SEC) /* between two tries to hand on what a node that is down is owed */

/* The conflict ledger (docs/internals/consistency.md), of one shard's core. */
#define LEDGER_WINDOW_MS   1000u /* a write that follows another client's so closely has not seen it */
#define LEDGER_AGE_MS      (24u * 3600u * 1000u)
#define LEDGER_ENTRIES_MAX 1024u
#define LEDGER_BYTES_MAX   (16u << 20)
#define LEDGER_VALUE_MAX   (64u << 10) /* of a larger value only hash and size are kept */
#define LEDGER_SWEEP_ITEMS 32u         /* removed a tick */
#define LEDGER_LOAD_ITEMS  128u        /* a page at start */

/* Rescued eventual writes, a core. When the list is full, whatever needs another rescue is answered BUSY. */
#define RESCUE_ENTRIES_MAX 4096u
#define RESCUE_BYTES_MAX   (32u << 20)
#define RESCUE_RUNNING_MAX 64u /* being finished at one time; rows of a page at start */
#define RESCUE_RETRY_US    (100 * USEC_PER_MSEC)
#define RESCUE_CELLS       4096u /* groups of leaves whose doubts are kept apart */

/* Limits of one shard's core. */
#define OPS_MAX                  4096u        /* client operations in flight */
#define OP_BYTES_MAX             (256u << 20) /* values of client operations in flight */
#define LINGER_VALUE_MAX         4096u /* a read that was answered waits for late replicas only with a value so small */
#define WRITE_BYTES_MAX          (256u << 20) /* handed to the disk and not durable yet */
#define UNSYNCED_BYTES_MAX       (16u << 20)  /* then writes without sync wait for the disk, too */
#define UNSYNCED_WAIT_MS         5            /* a write that nobody waits for gathers others */
#define MEMORY_BYTES_MAX         (64u << 20)  /* remembered overwritten copies of all keys */
#define PARKED_BYTES_MAX         (64u << 20)  /* requests that wait for a key's disk read */
#define SLOTS_MAX                65536u       /* keys with volatile state */
#define SLOT_VALUE_KEEP          1024u        /* bytes of a value kept in memory beside a promise or memory */
#define SLOT_VALUES_SHARE        4u           /* larger ones are kept within this part of the record cache's size */
#define SLOT_QUEUE_MAX           1024u        /* requests waiting for one key's disk read */
#define SLOT_SPARES_MAX          1024u        /* memory of slots that went, kept for the next */
#define OP_SPARES_MAX            256u         /* the same of operations */
#define ANSWER_SPARES_MAX        256u         /* and of answers that waited for the disk */
#define READ_REPAIR_RATE_PER_SEC 1000u
#define TICK_US                  (10 * USEC_PER_MSEC)

/* Connections. */
#define CONNECTIONS_DEFAULT_MAX 12000u
#define CONN_INFLIGHT_MAX       256u        /* requests a connection may have unanswered */
#define CONN_OUTPUT_MAX         (32u << 20) /* unsent bytes before a client that does not read is closed */
#define HELLO_TIMEOUT_US        (5 * USEC_PER_SEC)
/* Encrypted connections of a door without HELLO, up to 145 KiB each: one more ends the oldest. */
#define HANDSHAKES_MAX 1024u

_Static_assert(KEY_SIZE_MAX < META_SIZE_MAX, "a key travels in the meta part");
_Static_assert(TXN_KEYS_SIZE_MAX + TXN_STEPS_MAX * 200u + META_SIZE_MAX <= META_SIZE_TXN_MAX,
	       "the other fields of a step take less than 200 bytes");
_Static_assert(DEADLINE_DEFAULT_MS +
			       (TXN_STEPS_MAX / TXN_STEPS_PER_SEC + TXN_SIZE_MAX / TXN_BYTES_PER_SEC) * 1000u <=
		       DEADLINE_MAX_MS,
	       "the largest transaction has a valid default deadline");
_Static_assert(VALUE_SIZE_NEW_MAX <= VALUE_SIZE_MAX, "default within the hard limit");
_Static_assert(MOVE_PAGE_SIZE + KEY_SIZE_MAX + (64u << 10) < PAGE_SIZE_MAX - VALUE_SIZE_MAX,
	       "a page that is nearly full takes one more record of any size");
_Static_assert(MOVE_LIST_MAX >= MOVES_NARROW_MAX * NODES_MAX, "a list has room for every move at a time");
_Static_assert(HLC_LIMIT_AHEAD_MS > MAX_DRIFT_MS,
	       "the durable clock limit covers every version that is not refused");
_Static_assert(LEDGER_VALUE_MAX + KEY_SIZE_MAX < LEDGER_BYTES_MAX / 2, "one entry does not push out all others");
_Static_assert(GC_GRACE_MS > HINT_AGE_MS, "a hint is delivered or given up before what it names is sealed off");
_Static_assert(PING_SUSPECT_US < PING_DOWN_US, "suspicion comes first");
_Static_assert(PROBE_FRESH_US < PING_SUSPECT_US - PING_INTERVAL_US,
	       "what is silent to us has been silent to a helper for at least the difference");
_Static_assert(PARTITIONS_MAX < PARTITION_META, "the meta partition is none of the data partitions");

#endif
