/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Active expiry. A value whose TTL ends stays on disk until something reads it strongly, which writes a tombstone. This module
 * does that read on time, so that the space is freed, a quota stops counting it, and a journal notes it. That needs a quorum, whereas
 * a purge needs all replicas and waits for deletes.keep. Without a journal or a quota, values below EXPIRY_VALUE_MIN are left to the purge,
 * except the roots of large collections. They get their tombstones later if there is time (lazy_tombstones.h).
 *
 * The schedule has two levels, like a hierarchical timing wheel. Keys are kept by name in a heap of bounded size, so that an expiry
 * reads no other key. The due index (index/due.h) brings the others into the heap when their time has come. Its row is postponed until a
 * visit finds the tombstone. Where that index is not complete, the earliest time of each leaf stands in for it: a leaf that is due is
 * scanned, and after a start the hash trees show which leaves have TTLs.
 *
 * A hash whose fields expire is due with the first of them. Its read then reaps some (op_reap), and the value that this stores is scheduled
 * like any other. A key has one such read in flight.
 *
 * The replicas of a key take turns by their position in the row, so normally only the first one reads. A read that fails is
 * repeated later. Clients queue behind the reads in flight, so these are few at first, and more the later the keys are.
 * While a key with a quota has no quorum, it is not read, but counted (index/expired_bytes.h). The core owns all memory here.
 */
#ifndef KV_REPLICATION_FEED_EXPIRY_H
#define KV_REPLICATION_FEED_EXPIRY_H

#include "replication/core/core.h"
#include "replication/feed/feed_limits.h"

#define EXPIRY_READS_MIN 4u    /* in flight while keys are on time */
#define EXPIRY_HASTE_MS  1000u /* that doubles each time that they are so much later, up to EXPIRY_READS_MAX */
#define EXPIRY_PACE_MS   4u    /* one may start so often anyway, for slow disks and distant regions */

#define EXPIRY_LAG_MS    100u /* until a row is visited: a key that was in the heap has its tombstone by then */
#define EXPIRY_GATHER_MS 100u /* until a field is reaped, with those that have expired meanwhile */
#define EXPIRY_WALKS_MAX 8u   /* of the due index at a time */

struct expiry_walk {
	struct due_walk *walk; /* NULL: none */
	uint16_t partition;
	bool paused;
};

struct expiry_scan {
	bool running;
	uint16_t partition, leaf;
};

/** All private. */
struct expiry_schedule {
	struct expiry_partition **of; /* for each partition of the map, or NULL; NULL before the first survey */
	struct iheap due;             /* of struct expiry_partition, by milliseconds on the cluster's clock */
	struct hmap keys;             /* of struct expiry_key */
	struct iheap keys_due;        /* the same, by that clock */
	size_t keys_size;
	uint32_t surveyed;    /* leaves that the survey has found */
	uint32_t survey_next; /* partition whose tree is looked at next */
	bool surveys;
	uint64_t quotas;    /* hash of the buckets that have a quota; 0: there are none */
	uint32_t reads;     /* in flight */
	size_t read_size;   /* about so much of values is in them */
	uint64_t behind_ms; /* when it last read a key of its own late */
	uint64_t paced_ms;  /* when the next read may start by EXPIRY_PACE_MS */
	struct expiry_scan scans[EXPIRY_SCANS_MAX];
	struct expiry_walk walks[EXPIRY_WALKS_MAX];
	uint32_t walk_last;  /* partition whose cursor was looked at last, less this core's number */
	uint32_t walk_looks; /* so many more are looked at before the next tick */
	uint64_t review_ms;  /* the survey looks again at the values left to the purge since then; 0: at none */
	bool has_catalog;
	struct lazy_tombstones *lapsed; /* NULL until the first tick with a due index */
};

void expiry_release(struct node_core *core);

/** A journal became active: looks for the TTLs that are already stored, and those that have just ended. */
void expiry_survey(struct node_core *core);

/** core->catalog is another snapshot. */
void expiry_set_catalog(struct node_core *core);

/** The replica stores a record, and that or the one before it has a TTL, or fields with one. */
void expiry_stored(struct node_core *core, const struct stored_change *change);

void expiry_tick(struct node_core *core);

#endif
