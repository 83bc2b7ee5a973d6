/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Offers, by which a quorum request reads one disk.
 *
 * The problem: each replica needs its record of the key, to report or to replace it. Beyond the caches all would read the same bytes.
 *
 * The algorithm: the coordinator sends the head of its own record (all but the value) and the digest of the key's leaf (tree/digest.h),
 * both from one instant. That says "a leaf with this digest has this record", which stays true whatever happens to the coordinator or the
 * message. A replica with the same digest uses the head as if its cache had it. Any other reads its disk.
 *
 * A digest includes writes that are not durable. But a key with such a write has its record in its slot, and only a slot without a record
 * takes an offer. So a replica confirms only what is durable.
 *
 * A store that silently returns a wrong record would no longer be outvoted. So a sample of the offers is checked against the disk, and
 * one that is wrong switches them off (peers/one_read.h).
 */
#ifndef KV_REPLICATION_REPLICA_OFFER_H
#define KV_REPLICATION_REPLICA_OFFER_H

#include "replication/core/core.h"
#include "replication/peers/one_read.h"
#include "replication/replica/slot.h"

/** False while offers are off, or while all data may fit the record cache. Nothing below is needed then. */
static inline bool offers_are_useful(const struct node_core *core)
{
	return core->slots->cache.overflowed && core->one_read->on;
}

/** Follows the setting, the secret and the trust of peers/one_read.h. */
void offers_tick(struct node_core *core);

/** True if the key of the request M is so hot that the other replicas need no read for it. */
bool offer_is_needless(const struct node_core *core, const struct msg *m);

enum offer_outcome {
	OFFER_MADE,
	OFFER_NONE,
	OFFER_NEEDS_READ, /* one can be made once this node's record is in memory */
};

/** Fills r->offer for R's key, which lies in LEAF, if that helps. The head lives in the actions' memory. */
enum offer_outcome offer_make(struct node_core *core, uint16_t leaf, struct msg_replica *r);

/** True if OFFER has this replica's digest of the leaf. */
bool offer_matches(const struct node_core *core, uint16_t partition, uint16_t leaf, const struct msg_offer *offer);

/** Gives the cold SLOT the record of another node's OFFER, which is untrusted and may be none. False if the disk must be read. */
MUST_USE bool offer_take(struct node_core *core, struct slot *slot, const struct msg_offer *offer);

/** SLOT has its record from the disk. Compares it with the offer that was sampled, if there is one. */
void offer_check(struct node_core *core, struct slot *slot);

#endif
