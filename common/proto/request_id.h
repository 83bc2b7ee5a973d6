/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Labelled request IDs. An ID outlives the process that made it, and whoever presents it later must be held to the terms of
 * its first try. Nothing is stored about a write that has not arrived yet, so the ID itself carries those terms in `seq`:
 *
 *   bits 63, 62  REQUEST_LANE and REQUEST_LANE_SETTLED
 *   61 to 46     LABEL_MAGIC; without it an ID has no label, and none of this applies
 *   45 to 28     the owner tag: a hash of the user's name and `client`; 0: the ID belongs to nobody
 *   27 to 2      rises with each write of the lane
 *   1, 0         enum request_label
 *
 * A label is part of the ID, so whoever changes it names another write. It needs no secret for that reason, and nodes that
 * know no labels still agree on which write is meant. Pure.
 */
#ifndef KV_PROTO_REQUEST_ID_H
#define KV_PROTO_REQUEST_ID_H

#include "base/hash.h"
#include "proto/msg.h"

enum request_label {
	REQUEST_STRONG = 0, /* its tries are strong, unless the caller names another level */
	REQUEST_WEAK = 1,   /* it was sent at a weaker level, and a strong try may not find that one */
	REQUEST_SAVED =
		2, /* made in advance, so no try can know that it is the first; otherwise as REQUEST_STRONG */
	REQUEST_UNLABELLED = 4,
};

enum {
	LABEL_KIND_BITS = 2,
	LABEL_COUNT_BITS = 26,
	LABEL_TAG_BITS = 18,
	LABEL_TAG_SHIFT = LABEL_KIND_BITS + LABEL_COUNT_BITS,
	LABEL_MAGIC_SHIFT = LABEL_TAG_SHIFT + LABEL_TAG_BITS,
	LABEL_MAGIC = 0xEC75,
};

/* An owner is one of these, or request_owner of a user. */
#define OWNER_NONE UINT64_C(0) /* any user may use the ID */
#define OWNER_NODE UINT64_C(2) /* a node made it for a request that had none */

/** NAME is empty for an anonymous client. */
static inline uint64_t request_owner(struct slice name) { return name.size > 0 ? hash64(name) | 1 : OWNER_NONE; }

static inline uint64_t label_tag(uint64_t owner, uint64_t client)
{
	return owner == OWNER_NONE ? 0 : hash_u64(owner ^ client) % ((1u << LABEL_TAG_BITS) - 1) + 1;
}

/**
 * The ID of the write PLAIN, whose seq is a count and the lane bits. Each owner gets lanes of its own, and new ones when
 * the count no longer fits, so that seq rises within every lane.
 */
static inline struct request_id request_id_make(struct request_id plain, uint64_t owner, enum request_label label)
{
	KV_ASSERT(label <= REQUEST_SAVED);
	uint64_t lane_bits = plain.seq & (REQUEST_LANE | REQUEST_LANE_SETTLED), count = plain.seq ^ lane_bits;
	uint64_t client = plain.client + hash_u64(owner + (count >> LABEL_COUNT_BITS));
	client += client == 0;
	count &= (1u << LABEL_COUNT_BITS) - 1;
	return (struct request_id){.client = client,
				   .seq = lane_bits | (uint64_t)LABEL_MAGIC << LABEL_MAGIC_SHIFT |
					  label_tag(owner, client) << LABEL_TAG_SHIFT | count << LABEL_KIND_BITS |
					  label};
}

static inline enum request_label request_id_label(struct request_id rid)
{
	bool labelled = (uint16_t)(rid.seq >> LABEL_MAGIC_SHIFT) == LABEL_MAGIC;
	return labelled ? (enum request_label)(rid.seq & ((1u << LABEL_KIND_BITS) - 1)) : REQUEST_UNLABELLED;
}

/** 0 if RID belongs to nobody. */
static inline uint64_t request_id_tag(struct request_id rid)
{
	bool labelled = request_id_label(rid) != REQUEST_UNLABELLED;
	return labelled ? rid.seq >> LABEL_TAG_SHIFT & ((1u << LABEL_TAG_BITS) - 1) : 0;
}

/** True if RID belongs to someone other than the user NAME. For one ID in 2^18 a given other user passes as its owner. */
static inline bool request_id_is_foreign(struct request_id rid, struct slice name)
{
	uint64_t tag = request_id_tag(rid);
	return tag != 0 && tag != label_tag(request_owner(name), rid.client);
}

/** True if an earlier try of R may have had an effect. */
static inline bool request_is_retry(const struct msg_request *r)
{
	return r->attempt > 0 || request_id_label(r->rid) == REQUEST_SAVED;
}

#endif
