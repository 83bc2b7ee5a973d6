/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The bytes of expired values that cannot get their tombstones, so that a quota (bucket/quota.h) does not count them.
 *
 * The problem: a tombstone needs a quorum. In a region that is alone, local writes go on, so a cache would fill with values that have
 * expired. There can be any number of them, and memory has only sums.
 *
 * The algorithm: active expiry (feed/expiry.h) meets each such value again and again by its row in the due index. Those visits are
 * grouped into rounds. A visit puts the row just behind the end of the round, so each round meets each value once, and its sum
 * replaces that of the round before. For example, a round ends at 12:00:10. A value of 1,000 bytes expires at 12:00:04, and is
 * subtracted at once. The next round meets it at 12:00:10.001, and counts it again.
 *
 * So an error lasts for one round, and nothing is stored. The rounds of a partition stop after one that has counted nothing. The core
 * owns all memory, and nothing fails. Times are milliseconds on the cluster's clock.
 */
#ifndef KV_REPLICATION_INDEX_EXPIRED_BYTES_H
#define KV_REPLICATION_INDEX_EXPIRED_BYTES_H

#include "replication/core/core.h"

/** Of one partition. Zeroed, it has no round. */
struct expired_bytes {
	uint64_t since_ms;      /* read-only: when its first round began */
	uint64_t end_ms;        /* read-only: of the present round */
	uint64_t latest_ms;     /* private, as is the rest: no value that expired later has been counted */
	struct tally counted;   /* what is subtracted */
	struct tally recounted; /* what the present round has met */
};

void expired_bytes_release(struct node_core *core);

/** NULL if PARTITION has no round. */
const struct expired_bytes *expired_bytes_round(const struct node_core *core, uint16_t partition);

/** Ends the round of PARTITION, if there is one: all its rows have been visited. Begins one that lasts until END_MS. */
void expired_bytes_begin_round(struct node_core *core, uint16_t partition, uint64_t now_ms, uint64_t end_ms);

/** The present round has met the expired REC. IS_FIRST: nothing has met it before. */
void expired_bytes_add(struct node_core *core, const struct disk_key *key, const struct record *rec, bool is_first);

/** The replica stores a record. */
void expired_bytes_stored(struct node_core *core, const struct stored_change *change);

/** How much less BUCKET has in PARTITION than its hash tree says. It may be too high for a round. */
uint64_t expired_bytes_of(const struct node_core *core, uint16_t partition, uint32_t bucket);

#endif
