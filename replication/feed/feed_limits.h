/* SPDX-License-Identifier: Apache-2.0 */
/** Limits and time-outs of journals, watches, expiry and archive marks. */
#ifndef KV_REPLICATION_FEED_FEED_LIMITS_H
#define KV_REPLICATION_FEED_FEED_LIMITS_H

#include "base/types.h"

/* The change feed. Counts and sizes are those of one shard's core, unless they say otherwise. */
#define FEED_LINGER_US    (600 * USEC_PER_SEC)   /* history of a watched bucket; it outlasts the watchers as long */
#define FEED_LINGER_BYTES (64u << 20)            /* of that history, on a node */
#define FEED_RETENTION_BYTES (1u << 30)          /* on a node, if a bucket's retention names only a time */
#define FEED_GRACE_US        (60 * USEC_PER_SEC) /* after a restart, until notes are deleted for their age */
#define FEED_JOURNALS_MAX    4096u               /* buckets that are watched or have retention */
#define FEED_FOLLOWS_MAX     1024u               /* buckets that are watched through one core */
#define FEED_TAIL_SIZE       (256u << 10)        /* a journal's newest notes in memory */
#define FEED_TAILS_SIZE      (8u << 20)          /* of all journals */
#define FEED_TRIM_ROWS       2048u               /* notes deleted at a time */
#define FEED_SAVE_BYTES      (1u << 20)          /* of new notes, until a journal's size is stored */
#define FEED_PARKED_MAX      65536u              /* FEED requests that wait for a note */
#define FEED_SCANS_MAX       256u                /* and that wait for the disk */
#define FEED_READS_MAX       1024u               /* strong reads for watches and waits, in flight or queued */
#define FEED_LISTS_MAX       16u                 /* pages of the present state in flight */
#define FEED_READ_BYTES      (2u << 20)          /* that each of the two is expected to have in flight */
#define FEED_READS_MIN       2u                  /* in flight, however large */
#define FEED_PARK_US         (1 * USEC_PER_SEC)  /* a FEED request is answered by then, with or without notes */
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
#define EXPIRY_KEYS_SIZE_MAX (16u << 20)           /* memory of a core for the keys that will expire */
#define EXPIRY_NEAR_MS       60000u                /* keys that expire later get only half of it */
#define EXPIRY_SURVEY_PER_MS 4u                    /* leaves read for their TTLs after a start */
#define EXPIRY_SURVEY_MAX    64u                   /* trees searched for TTLs in one tick */
#define WATCHES_MAX          65536u
#define WATCH_IDLE_US        (30 * USEC_PER_SEC)   /* without a poll, until a node forgets a watch */
#define WATCH_GATHER_US      (20 * USEC_PER_MSEC)  /* a page with an event waits so long for slower reads */
#define WATCH_IMPAIRED_US    (1 * USEC_PER_SEC)    /* a poll is parked so long while no quorum is followed */
#define WATCH_LIST_US        (5 * USEC_PER_SEC)    /* for a page of the present state */
#define WATCH_DOUBT_US       (500 * USEC_PER_MSEC) /* for a quorum to note that a deleted key had no value */
#define WATCH_LATE_MS        250u /* a note that is so far behind those of other replicas makes no event */
#define WATCH_WINDOW_FIRST   16u  /* keys that a watch reads at a time, until it knows their size */
#define WATCH_WINDOW_MAX     256u
#define WATCH_DIRTY_MIN      4u /* changed keys that a watch can always hold */
#define WATCH_DIRTY_MAX      1024u
#define WATCH_STUCK_MAX      (WATCH_DIRTY_MAX / 4) /* of them, while they have no quorum */
#define WATCH_DIRTY_BYTES    (16u << 20)           /* of all watches, beyond their minimum */
#define WATCH_GIVEN_MAX      (1u << 18) /* events that are remembered, to drop the notes of other replicas */

/* The archive. */
#define ARCHIVE_RETENTION_MS                                                                                       \
	(24u * 3600u * 1000u)    /* of the journal of all buckets, unless the archiver names another */
#define ARCHIVE_DIRTY_MAX  4096u /* WATCH_DIRTY_MAX of the watch of all buckets */
#define ARCHIVE_WINDOW_MAX 768u  /* the same for WATCH_WINDOW_MAX */
#define ARCHIVE_GATHER_US  (250 * USEC_PER_MSEC) /* and WATCH_GATHER_US: a read that is cut off must be repeated */
#define ARCHIVE_NEWEST_MAX (1u << 17) /* keys whose delivered version is remembered, to drop their older notes */
#define MARK_NOTICE_US                                                                                             \
	(100 * USEC_PER_MSEC) /* an idle poll that wants no archive mark ends then, so that the next one can ask */
#define MARK_CATCH_UP_US (1 * USEC_PER_SEC) /* a watch that is further behind pauses no transactions */
#define MARK_PAUSE_US                                                                                              \
	(500 * USEC_PER_MSEC) /* longest pause of a first attempt; it doubles while that is too short */
#define MARK_UNPAUSED_US (60 * USEC_PER_SEC) /* for an attempt without a pause, by a watch that is behind */
#define MARK_TRIPS       16u /* round trips that distance adds to MARK_CATCH_UP_US and MARK_PAUSE_US */
#define MARK_ROUND_US    (1 * USEC_PER_MSEC)  /* between two rounds that wait for transactions to end */
#define MARK_GRACE_US    (10 * USEC_PER_MSEC) /* and a round trip: how long a quorum waits for the other nodes */
#define MARK_ORPHAN_US                                                                                             \
	(30 * USEC_PER_MSEC) /* and two round trips: how long a lock may stay while nobody works on it */
#define MARK_REST_US     (100 * USEC_PER_MSEC) /* least time after an attempt that failed */
#define MARK_REST_FACTOR 4u                    /* and so many times its pause */
#define MARK_BLOCKED_US                                                                                            \
	(10 * USEC_PER_SEC) /* missing notes prevent archive marks for so long, until the watch resyncs */
#define WAITS_MAX       65536u
#define WAIT_RECHECK_US (2 * USEC_PER_SEC) /* between two reads of a key whose own copy does not change */

#endif
