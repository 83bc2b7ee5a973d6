/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Feature levels. During a rolling upgrade, old nodes must be able to read whatever new nodes send and store. So each new format or
 * message has a level, and is used only once `kvctl upgrade finalize` has raised the cluster's map to it. A released level never changes.
 */
#ifndef KV_BASE_FEATURE_H
#define KV_BASE_FEATURE_H

#include <stdint.h>

#define LEVEL_LOWEST  11 /* that of the release before this one, and the lowest at which a cluster runs */
#define LEVEL_ADOPTED 12 /* no earlier release runs; it brings nothing else */

/** The level at which a map that was written at STORED runs. Every node applies the same rule, so they need no agreement. */
static inline uint64_t feature_level_raised(uint64_t stored)
{
	return stored < LEVEL_LOWEST ? LEVEL_ADOPTED : stored;
}

#define FEATURE_SETTINGS 2 /* the map has the cluster-wide settings */

#define FEATURE_CATALOG      3 /* named buckets, users and roles: the map names a version of the catalog */
#define FEATURE_CLOCK_OFFSET 3 /* the setting clock.offset */
#define FEATURE_COMBINE      3 /* several writes of a key share a ballot */
#define FEATURE_RANGE        3 /* the key index and ordered scans */
#define FEATURE_RESCUE       3 /* rescued eventual writes are stored */
#define FEATURE_SHAPE        3 /* the replication factor, weights and zones change by a commit */
#define FEATURE_TXN          3 /* TXN and TXN_OUTCOME */
#define FEATURE_UPDATE       3 /* UPDATE */
#define FEATURE_WATCH        3 /* watching and waiting */
#define FEATURE_WIDE_MOVES   3 /* a node takes over up to MOVES_WIDE_MAX partitions at a time */

#define FEATURE_ARCHIVE        4 /* archives, standbys and the role backup */
#define FEATURE_BLIND_CUT      4 /* replicas remember the ancestors that a blind write cuts off */
#define FEATURE_CHANNELS       4 /* the messages of publish and subscribe */
#define FEATURE_DATABASES      4 /* a database of the Redis port gets a name when it needs transactions */
#define FEATURE_FIRST_ADMIN    4 /* a first map may enable users */
#define FEATURE_LEAF_SPANS     4 /* an exchange lists a span of leaves in one request */
#define FEATURE_REHASH         4 /* CATALOG_USER_REHASH, and password hashes with several passes */
#define FEATURE_ROTATE         4 /* CATALOG_USER_ROTATE */
#define FEATURE_SAVED_IDS      4 /* every node takes each try of a REQUEST_SAVED write for a retry */
#define FEATURE_SCRIPTS        4 /* nodes share their scripts */
#define FEATURE_SPARE          4 /* the catalog may have a spare bucket */
#define FEATURE_SPLICE         4 /* a transaction moves a value only to replicas that lack it */
#define FEATURE_TENURE         4 /* a new node may get the index of a removed one */
#define FEATURE_TTL_NEVER      4 /* the longest TTL means that the key never expires (KV_TTL_NEVER) */
#define FEATURE_TXN_LINKS      4 /* transactions commit in groups and in parts, and may be large */
#define FEATURE_TYPES          4 /* a value may be a collection */
#define FEATURE_WATCH_LATE     4 /* cursors of format 2, which a client may take to any node */
#define FEATURE_PROGRESS_MARKS 4 /* nodes store and exchange progress marks */

#define FEATURE_DELETION_LISTS 5 /* every node stores and hides deletion lists, and raises its floors for them */
#define FEATURE_NODE_REPORT    5 /* a node reports its status to another */
#define FEATURE_PAGES          5 /* a collection may have pages */
#define FEATURE_READ_MANY      5 /* a replica reads many keys for one request */
#define FEATURE_RESTORE        5 /* CATALOG_RESTORE, and standby_state.exclusive */
#define FEATURE_STREAMS        5 /* streams */
#define FEATURE_TURNS          5 /* a waiter can claim the next turn at a key, which delays no write */

#define FEATURE_BITMAPS         6 /* bitmaps */
#define FEATURE_CONSUMER_GROUPS 6 /* consumer groups and XSETID */
#define FEATURE_DELETERS        6 /* every node carries out deletion lists, and knows REWRITE_DELETE */
#define FEATURE_DRAIN           6 /* every node knows msg_change.at_once */
#define FEATURE_HELD            6 /* ACKS_ANY in requests and policies, so a node may hold writes */
#define FEATURE_LAZY_NAMES  6 /* a transaction that only reads needs no named database; a taken name has a second */
#define FEATURE_PAGE_REPAIR 6 /* SWEEP, deletes.keep_pages, and reads of pages with COLL_STAMP_ANY */
#define FEATURE_REDIS_CLIENTS 6 /* REDIS_CLIENTS */
#define FEATURE_STAYS_ABSENT  6 /* INTENT_STAYS_ABSENT */
#define FEATURE_VALUE_DELTAS  6 /* a large value is sent as a difference */

#define FEATURE_AUDIENCE       7 /* `count` in TOPICS */
#define FEATURE_AVAILABLE      7 /* bucket_policy.available, and held writes that depend on a read */
#define FEATURE_EARLY_LOCKS    7 /* INTENT_EARLY */
#define FEATURE_REDIS_CONFIG   7 /* CONFIG in REDIS_CLIENTS */
#define FEATURE_SPLICED_WRITES 7 /* a spliced ACCEPT may also leave out the end of a value */

#define FEATURE_DUE   8 /* nodes keep an index of what expires or can be purged */
#define FEATURE_MERGE 8 /* held writes merge */

#define FEATURE_CHAINS             9 /* every node keeps the order of pipelined writes */
#define FEATURE_COLD_CHECKS        9 /* READ_MANY may wait for the disk, so scripts validate what they read */
#define FEATURE_DUE_TALLY          9 /* the due index stores how many rows a partition may have */
#define FEATURE_LOCK_SIZES         9 /* a LOCK may decline a large value, and report its size */
#define FEATURE_MERGE_DETAILS      9 /* held_write.detailed, and LIFE_SET_INTACT */
#define FEATURE_OWN_HINTS          9 /* a coordinator stores hints for its own replica */
#define FEATURE_RESTORE_END        9 /* the record of a restore says whether it is complete */
#define FEATURE_UNFINISHED_JOURNAL 9 /* a lock gets an entry in a journal instead of a due row */

#define FEATURE_COMPRESSED_ROWS 10 /* a node may store a large value compressed */
#define FEATURE_HELD_ARRIVALS   10 /* a held write stores when its node took it */
#define FEATURE_PROMPT_RETRIES  10 /* a retried or pipelined write is settled without waiting */

#define FEATURE_READ_APART 11 /* a TXN may carry independent gets */
#define FEATURE_REGIONS    11 /* regions in the map, even replica sets, and the quorums `local` and `each` */
#define FEATURE_REPLIES    11 /* `replies` in reads and policies */

#define FEATURE_TEXT_(level) #level
#define FEATURE_ADVICE       "; upgrade every node, then run 'kvctl upgrade finalize'"

/** The refusal of a feature below its level, as a string literal. WHAT ends with its verb: "streams need". */
#define FEATURE_REFUSAL(what, feature) what " feature level " FEATURE_TEXT_(feature) FEATURE_ADVICE

#endif
