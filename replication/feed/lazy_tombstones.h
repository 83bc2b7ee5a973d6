/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Gives tombstones to the small expired values that active expiry (expiry.h) has left to the purge.
 *
 * The problem: such a value counts as a key and stays in the key index. A strong scan must write its tombstone before it may leave it
 * out, so the expired keys of a rate limiter would stall it. But a tombstone costs a ballot and frees no space, and many of these keys
 * are soon written again.
 *
 * For example, the counters `rate/ada` and `rate/bob` expire at 12:00:00. Ada's is written again at 12:00:02, and needs no tombstone.
 * Bob's gets one from 12:00:05 on.
 *
 * So this is a trickle. A partition's first replica follows its PURGE rows (index/due.h) at a distance of LAZY_TOMBSTONE_AGE_MS, and
 * reads the keys of the postponed ones by a ballot (op_expire), LAZY_TOMBSTONE_READS_MAX in a tick. It pauses while clients keep the
 * core busy or a replica is down. What it has not reached after half of deletes.keep is left to the purge, which a tombstone would put
 * off. A read that fails is repeated in a later pass. The core owns all memory.
 */
#ifndef KV_REPLICATION_FEED_LAZY_TOMBSTONES_H
#define KV_REPLICATION_FEED_LAZY_TOMBSTONES_H

#include "replication/core/core.h"

#define LAZY_TOMBSTONE_AGE_MS    5000u              /* since a value has expired */
#define LAZY_TOMBSTONE_READS_MAX 4u                 /* that start in one tick */
#define LAZY_TOMBSTONE_WINDOW    16u                /* reads in flight */
#define LAZY_TOMBSTONE_ROWS      256u               /* of one page */
#define LAZY_TOMBSTONE_LOOKS_MAX 64u                /* partitions that are looked at in one tick */
#define LAZY_TOMBSTONE_PASS_US   (1 * USEC_PER_SEC) /* between two passes over them */

struct lazy_tombstones;

/** For a core that has a due index. Never NULL. */
struct lazy_tombstones *lazy_tombstones_new(const struct node_core *core);

/** When the core is freed. NULL is allowed. */
void lazy_tombstones_free(struct lazy_tombstones *l);

/** A value of PARTITION has got a postponed PURGE row at MS, or none for DUE_NEVER. */
void lazy_tombstones_note(struct lazy_tombstones *l, uint16_t partition, uint64_t ms);

/** The caller trusts the clock. */
void lazy_tombstones_tick(struct node_core *core, struct lazy_tombstones *l);

#endif
