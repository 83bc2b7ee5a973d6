/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Claims: fairness on a hot key, between nodes and between shards.
 *
 * The problem: an optimistic commit loses to any write that comes after its read. The node that wrote last is always a
 * round trip ahead, so the others could lose for ever.
 *
 * A group (resp_group.h) that has lost claims the key on all nodes. Writes of the Redis port that arrived later then wait
 * until it ends the claim, or the claim expires. The oldest waits for nobody, so there is no deadlock. A claim is only advice:
 * correctness rests on the commit's conditions, and a lost message costs only time.
 */
#ifndef KV_SERVER_REDIS_CLAIMS_H
#define KV_SERVER_REDIS_CLAIMS_H

#include "server/redis/engine/resp_view.h"

#define RESP_CLAIM_KEYS     8u /* keys that a group claims */
#define RESP_CLAIM_ATTEMPTS 4u /* a claim lasts for this many attempts, plus RESP_CLAIM_MIN_US */
#define RESP_CLAIM_MIN_US   (200 * USEC_PER_MSEC)
#define RESP_CLAIM_MAX_US   (2 * USEC_PER_SEC)
#define RESP_WAIT_PARK_MS   10000u /* a waiter's WAIT request is renewed after this time */
#define RESP_TURN_US        (3 * USEC_PER_MSEC * RESP_WAIT_PARK_MS)

/** One node's table. Any thread. */
struct resp_claims *resp_claims_new(void);
void resp_claims_free(struct resp_claims *claims);

/** Takes the body of an OP_KEY_CLAIM. Beyond RESP_CLAIMS_MAX it is ignored. */
void resp_claims_hear(struct resp_claims *all, const struct msg_request *r, usec_t now_us);

/** False if there is no claim at all. Takes no lock. */
bool resp_claims_exist(const struct resp_claims *claims);

/** True if OP, which makes no claims, has to wait before it writes the key with HASH. */
bool resp_claims_delay(struct resp_op *op, uint64_t hash);

/** Claims it for RESP_TURN_US, for a waiter that arrived at SINCE. With 0 it ends the claim of OWNER. */
void resp_claims_announce_turn(struct resp_engine *e, uint64_t owner, uint32_t bucket, struct slice key,
			       hlc_t since);

/** True if an older waiter of another owner has the turn at the key with HASH. */
bool resp_claims_has_turn(struct resp_engine *e, uint64_t hash, hlc_t since, uint64_t owner);

#define RESP_LATCHES 1024u /* of a node, by the hash of a key */

/** Unlike a claim, a latch excludes the other shards (resp_local.h). False if it is taken. */
MUST_USE bool resp_claims_latch(struct resp_claims *all, uint32_t latch);
void resp_claims_unlatch(struct resp_claims *all, uint32_t latch);

/** Many can share a latch, but none begins to while it is taken: then this is false. Whoever takes it waits until it is not shared. */
MUST_USE bool resp_claims_share(struct resp_claims *all, uint32_t latch);
void resp_claims_unshare(struct resp_claims *all, uint32_t latch);
bool resp_claims_is_shared(const struct resp_claims *all, uint32_t latch);

/** When a quorum last committed the write of one who shared the latch; 0: never. */
void resp_claims_note_commit(struct resp_claims *all, uint32_t latch, usec_t now_us);
usec_t resp_claims_committed_us(const struct resp_claims *all, uint32_t latch);

/** The claims of one group. */
struct resp_claimant {
	hlc_t since;       /* when its oldest operation arrived */
	usec_t attempt_us; /* that its last attempt took; a claim lasts for several */

	/* private */
	struct resp_engine *engine;
	uint64_t owner;
	uint32_t key_count;
	struct claimed_key {
		uint32_t bucket;
		struct blob *key;
	} keys[RESP_CLAIM_KEYS];
};

void resp_claimant_init(struct resp_claimant *c, struct resp_engine *e);

/** Claims KEY, which may be NULL, and renews the earlier claims. */
void resp_claimant_claim(struct resp_claimant *c, const struct view_key *key);

/** Ends all claims. C then owns no memory. */
void resp_claimant_end(struct resp_claimant *c);

/** A key that VIEW would write, or ANY_KEY of it, that an older group has claimed. NULL if there is none. */
const struct view_key *resp_claimant_obstacle(const struct resp_claimant *c, const struct resp_view *view,
					      bool any_key);

#endif
