/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Decides how long a write waits, so that writers get what compactions can keep up with, evenly.
 *
 * Level 0 grows for seconds while it is compacted, and then loses most of its files at once. A limit that keeps falling for as long as
 * the level is too full, as RocksDB's does, therefore alternates between full speed and almost none.
 *
 * This is a proportional-integral controller in front of a token bucket. The limit is the recent rate of writes, times the square of
 * THROTTLE_AIM over the backlog. For example, after 100 MB/s, a backlog of 1.5 allows 178 MB/s and one of 3 allows 44. A backlog that stays
 * above the aim lowers the recent rate itself. That rate is averaged over bytes and not over time, so pauses do not count.
 *
 * A backlog is the number of files in level 0, divided by the number that starts a compaction.
 *
 * No clock, no I/O and no errors. For one thread.
 */
#ifndef KV_STORAGE_THROTTLE_POLICY_H
#define KV_STORAGE_THROTTLE_POLICY_H

#include "base/base.h"
#include "base/types.h"

#define THROTTLE_AIM   2.0
#define THROTTLE_FROM  3.0 /* a load whose backlog stays below this is never slowed */
#define THROTTLE_STEEP 4.0 /* above it the limit also halves with each unit, because the backlog takes disk space */
#define THROTTLE_RATE_MIN                                                                                          \
	4.0 /* bytes a microsecond: the recent rate of light writers says nothing about the disk */

#define THROTTLE_WAIT_MAX_US USEC_PER_SEC

/** All members are private. */
struct throttle_policy {
	uint64_t level_size;
	double rate, limit;      /* bytes a microsecond; a limit of 0 is none */
	usec_t engaged_until_us; /* the limit is lifted then */
	uint64_t recent_size;    /* written since the last look */
	usec_t looked_us;
	usec_t paid_until_us; /* the writes so far have used up the limit until then */
};

/** About LEVEL_SIZE bytes of writes raise the backlog by 1. */
void throttle_policy_init(struct throttle_policy *p, uint64_t level_size, usec_t now_us);

/** True if the backlog may have changed enough for another look. */
bool throttle_policy_wants_look(const struct throttle_policy *p, usec_t now_us);

void throttle_policy_look(struct throttle_policy *p, double backlog, usec_t now_us);

/** Counts a write of SIZE bytes, and returns how long it must wait. */
usec_t throttle_policy_admit(struct throttle_policy *p, uint64_t size, usec_t now_us);

#endif
