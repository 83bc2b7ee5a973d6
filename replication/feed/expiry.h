/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Makes expiry a change that is noted. A value whose TTL ends stays on disk until something reads it strongly, which
 * writes a tombstone. For buckets with a journal, this module does that read on time. It does the same for buckets with a
 * quota, in which a value counts until it has its tombstone. That needs a quorum, whereas a purge needs all replicas.
 *
 * It keeps no keys, only the earliest end of a TTL for each leaf of a partition, and scans a leaf when that is due.
 * Values from before the journal or the quota are found through the hash trees, which count the TTLs of each leaf. The replicas of
 * a key take turns by their position in the row, so normally only the first one reads.
 */
#ifndef KV_REPLICATION_FEED_EXPIRY_H
#define KV_REPLICATION_FEED_EXPIRY_H

#include "replication/core/core.h"

struct expiry_scan {
	bool running;
	uint16_t partition, leaf;
};

/** All private. */
struct expiry {
	struct expiry_partition **of; /* for each partition of the map, or NULL; NULL while no bucket needs it */
	struct iheap due;             /* of struct expiry_partition, by milliseconds on the cluster's clock */
	uint32_t survey_next;         /* partition whose tree is looked at next */
	bool surveys;
	uint64_t quotas; /* hash of the buckets that have a quota; 0: there are none */
	uint32_t reads;  /* in flight */
	struct expiry_scan scans[EXPIRY_SCANS_MAX];
};

void expiry_release(struct node_core *core);

/** A journal became active: looks for the TTLs that are already stored. */
void expiry_survey(struct node_core *core);

/** core->catalog is another snapshot. Call feed_update_hook afterwards. */
void expiry_set_catalog(struct node_core *core);

/** True while a bucket has a journal or a quota. */
bool expiry_is_needed(const struct node_core *core);

/** The replica stores a value with a TTL. */
void expiry_stored(struct node_core *core, const struct disk_key *key, uint64_t expires_ms);

void expiry_tick(struct node_core *core);

#endif
